//! Copies the header `Retry-After` into the Status of an answer, because kube's client drops the headers of errors.
//! An overloaded API server sends only the header, with a plain text.

use futures::FutureExt;
use futures::future::BoxFuture;
use http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use http::{HeaderValue, Response};
use http_body_util::{BodyExt, Full};
use kube::client::DynBody;
use serde_json::{Value, json};
use tower::BoxError;

use crate::exchange::retry_after;

type BoxedResponse = Response<Box<DynBody>>;

pub(super) fn copy_header_into_status(
    response: BoxedResponse,
) -> BoxFuture<'static, Result<BoxedResponse, BoxError>> {
    async move {
        let code = response.status().as_u16();
        let hint = retry_after(response.headers()).filter(|_| code == 429 || code >= 500);
        let Some(hint) = hint else {
            return Ok(response);
        };
        let (mut head, body) = response.into_parts();
        let status =
            status_with_retry_after(code, &body.collect().await?.to_bytes(), hint.as_secs());
        head.headers.remove(CONTENT_LENGTH);
        head.headers
            .insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        let body = Full::from(status.to_string()).map_err(BoxError::from);
        Ok(Response::from_parts(head, Box::new(body) as Box<DynBody>))
    }
    .boxed()
}

fn status_with_retry_after(code: u16, body: &[u8], seconds: u64) -> Value {
    let sent = serde_json::from_slice::<Value>(body).ok();
    let mut status = sent
        .filter(|sent| sent["kind"] == "Status")
        .unwrap_or_else(|| {
            let message = String::from_utf8_lossy(body);
            json!({"kind": "Status", "status": "Failure", "code": code, "message": message.trim()})
        });
    if !status["details"].is_object() {
        status["details"] = json!({});
    }
    let hint = &mut status["details"]["retryAfterSeconds"];
    *hint = hint.as_u64().unwrap_or(seconds).into();
    status
}
