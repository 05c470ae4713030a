//! Sends one request and reads its answer. This does not use kube's client, for three reasons: that client drops the
//! Retry-After header; it logs answers that it can't decode, which may contain a Secret; and it does not distinguish
//! an error answer from no answer, which is necessary to settle lost writes.

use std::time::Duration;

use http::{HeaderMap, Request};
use jiff::fmt::rfc2822::DateTimeParser;
use kube::Client;
use kube::client::Body;
use kube::core::Status;
use serde::Deserialize;

use crate::clock;
use crate::error::ApiError;

/// The longest accepted `Retry-After`. A misconfigured proxy must not stop a controller for hours.
pub(crate) const LONGEST_HINT: Duration = Duration::from_secs(300);

/// How a request failed.
#[derive(Debug)]
pub(crate) enum ExchangeFailure {
    /// Nothing was sent.
    Unsent(ApiError),
    /// The server rejected the request, and changed nothing.
    Refused(Box<Status>, Option<Duration>),
    /// It is unknown whether the server executed the request.
    Lost(ApiError),
}

impl ExchangeFailure {
    /// Converts the failure to an error. Use this only for requests that are safe to repeat.
    pub(crate) fn into_error(self) -> ApiError {
        match self {
            Self::Refused(status, hint) => ApiError::from_status(&status).with_retry_hint(hint),
            Self::Unsent(error) | Self::Lost(error) => error,
        }
    }
}

/// Sends a request and reads its whole answer within `limit`.
pub(crate) async fn exchange(
    client: &Client,
    request: Request<Vec<u8>>,
    limit: Duration,
) -> Result<String, ExchangeFailure> {
    tokio::time::timeout(limit, send_and_read(client, request))
        .await
        .unwrap_or_else(|_| {
            Err(ExchangeFailure::Lost(ApiError::transient(format!(
                "no answer within {limit:?}"
            ))))
        })
}

async fn send_and_read(
    client: &Client,
    request: Request<Vec<u8>>,
) -> Result<String, ExchangeFailure> {
    let lost = |error| ExchangeFailure::Lost(ApiError::from_kube(error));
    let response = client
        .send(request.map(Body::from))
        .await
        .map_err(|error| match ApiError::from_kube(error) {
            refused @ ApiError::Rejected(_) => ExchangeFailure::Unsent(refused),
            other => ExchangeFailure::Lost(other),
        })?;
    let (head, body) = response.into_parts();
    let bytes = body.collect_bytes().await.map_err(lost)?;
    if head.status.is_success() {
        return String::from_utf8(bytes.into()).map_err(|error| {
            ExchangeFailure::Lost(ApiError::transient(format!(
                "the answer is not UTF-8 text: {error}"
            )))
        });
    }
    let text = String::from_utf8_lossy(&bytes);
    let mut status = decode::<Status>(&text).unwrap_or_else(|_| Status::failure(text.trim(), ""));
    status.code = head.status.as_u16();
    let hint = retry_after(&head.headers);
    Err(if is_outcome_unknown(&status) {
        ExchangeFailure::Lost(ApiError::from_status(&status).with_retry_hint(hint))
    } else {
        ExchangeFailure::Refused(Box::new(status), hint)
    })
}

/// Caches decode texts, too. With the same input type, there is only one decoder per type.
pub(crate) fn decode<'a, T: Deserialize<'a>>(text: &'a str) -> Result<T, ApiError> {
    serde_json::from_str(text).map_err(|error| ApiError::from_decode_error(&error))
}

/// Whether the server itself does not know if a write was executed, because its storage did not answer in time.
fn is_outcome_unknown(status: &Status) -> bool {
    match status.code {
        408 | 504 => true,
        500 => status.message.contains("etcdserver") && !status.message.contains("too large"),
        _ => false,
    }
}

/// The pause that an answer asks for, up to a limit. API servers send seconds; a proxy may send a date.
pub(crate) fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = headers
        .get(http::header::RETRY_AFTER)?
        .to_str()
        .ok()?
        .trim();
    let seconds = text.parse().ok().or_else(|| {
        let until = DateTimeParser::new().parse_timestamp(text).ok()?;
        u64::try_from(until.duration_since(clock::now()).as_secs()).ok()
    })?;
    Some(Duration::from_secs(seconds).min(LONGEST_HINT))
}
