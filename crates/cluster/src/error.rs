//! The meaning of an API server's errors.

use std::time::Duration;

use kube::core::Status;
use windlass_api::text;

/// Maximum bytes of a stored message, because a proxy may answer with a whole page.
const LONGEST_MESSAGE: usize = 1024;

/// An error of one request, classified by what the caller must do.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ApiError {
    /// The object, or its kind, does not exist.
    #[error("not found: {0}")]
    NotFound(String),
    /// An object with that name already exists.
    #[error("already exists: {0}")]
    AlreadyExists(String),
    /// The object has changed since it was read, or a field belongs to another manager. Read it again.
    #[error("conflict: {0}")]
    Conflict(String),
    /// The server rejects the request permanently (invalid, forbidden, too large). Somebody must act.
    #[error("refused: {0}")]
    Rejected(String),
    /// The server does not accept the credentials.
    #[error("not authorized: {0}")]
    Unauthorized(String),
    /// An outage. Try again later.
    #[error("{message}")]
    Transient {
        /// What happened.
        message: String,
        /// How long the server asked to wait.
        retry_after: Option<Duration>,
    },
}

/// Whether a message reports one of the two size limits: that of etcd, or that of the API server's etcd client.
fn is_too_large(message: &str) -> bool {
    ["request is too large", "send message larger than max"]
        .iter()
        .any(|fragment| message.contains(fragment))
}

impl ApiError {
    /// Classifies an error of the client.
    #[must_use]
    pub fn from_kube(error: kube::Error) -> Self {
        use kube::Error;
        match error {
            // kube's own message would repeat the status in debug format.
            Error::Api(status) => Self::from_status(&status),
            // The decoder's message may quote the content, which may be a secret.
            Error::SerdeError(error) => Self::from_decode_error(&error),
            // Nothing was sent, and nothing will be until the request or the configuration changes.
            error @ (Error::BuildRequest(_)
            | Error::HttpError(_)
            | Error::TlsRequired
            | Error::RustlsTls(_)
            | Error::ProxyProtocolUnsupported { .. }
            | Error::ProxyProtocolDisabled { .. }
            | Error::InferConfig(_)
            | Error::InferKubeconfig(_)) => Self::Rejected(format_error_chain(&error)),
            // The outer error contains no information.
            Error::Service(error) => Self::transient(format_error_chain(error.as_ref())),
            other => Self::transient(format_error_chain(&other)),
        }
    }

    /// Classifies an API status. The first matching row applies:
    ///
    /// | status | class |
    /// |---|---|
    /// | any, because the namespace is being deleted | transient: that ends without any action |
    /// | 500, the object is too large for etcd | rejected |
    /// | 401 | unauthorized |
    /// | 404 | not found |
    /// | 409 AlreadyExists | already exists |
    /// | 409 | conflict |
    /// | 408, 410, 429, 5xx | transient, with the server's hint |
    /// | anything else | rejected |
    #[must_use]
    pub fn from_status(status: &Status) -> Self {
        let details = status.details.as_ref();
        let message = message_of(status);
        let transient = |message| Self::Transient {
            message,
            retry_after: details
                .map(|details| details.retry_after_seconds)
                .filter(|seconds| *seconds > 0)
                .map(|seconds| Duration::from_secs(seconds.into())),
        };
        let caused_by = |reason| {
            details.is_some_and(|details| details.causes.iter().any(|cause| cause.reason == reason))
        };
        match status.code {
            _ if caused_by("NamespaceTerminating") => transient(message),
            500 if is_too_large(&message) => Self::Rejected(message),
            401 => Self::Unauthorized(message),
            404 => Self::NotFound(message),
            409 if status.reason == "AlreadyExists" => Self::AlreadyExists(message),
            409 => Self::Conflict(message),
            408 | 410 | 429 | 500..=599 => transient(message),
            _ => Self::Rejected(message),
        }
    }

    /// Creates a transient error without a retry delay.
    #[must_use]
    pub fn transient(message: impl Into<String>) -> Self {
        Self::Transient {
            message: message.into(),
            retry_after: None,
        }
    }

    /// The answer has an unexpected format. The message contains the position but not the content, which may be a
    /// secret.
    pub(crate) fn from_decode_error(error: &serde_json::Error) -> Self {
        Self::transient(format!(
            "can't read the server's answer ({:?} error at line {}, column {})",
            error.classify(),
            error.line(),
            error.column()
        ))
    }

    /// Adds a retry delay from outside the status, such as a header. A delay in the status takes precedence.
    pub(crate) fn with_retry_hint(mut self, hint: Option<Duration>) -> Self {
        if let Self::Transient { retry_after, .. } = &mut self {
            *retry_after = retry_after.or(hint);
        }
        self
    }

    /// Whether a retry can succeed without any action by a user.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        matches!(
            self,
            Self::Transient { .. } | Self::Conflict(_) | Self::AlreadyExists(_)
        )
    }

    /// Whether the server was unreachable or did not accept the credentials.
    #[must_use]
    pub fn is_outage(&self) -> bool {
        matches!(self, Self::Transient { .. } | Self::Unauthorized(_))
    }

    /// How long the server asked to wait.
    #[must_use]
    pub fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::Transient { retry_after, .. } => *retry_after,
            _ => None,
        }
    }

    /// The server's message.
    #[must_use]
    pub fn message(&self) -> &str {
        match self {
            Self::NotFound(message)
            | Self::AlreadyExists(message)
            | Self::Conflict(message)
            | Self::Rejected(message)
            | Self::Unauthorized(message)
            | Self::Transient { message, .. } => message,
        }
    }
}

fn message_of(status: &Status) -> String {
    if status.message.is_empty() {
        return format!("{} {}", status.code, status.reason)
            .trim_end()
            .to_owned();
    }
    let mut message = status.message.clone();
    text::drop_dumps(&mut message);
    text::fit_middle(&mut message, LONGEST_MESSAGE);
    message
}

/// An error and its causes in one line, without repetitions.
pub(crate) fn format_error_chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let fragment = cause.to_string();
        if !text.contains(&fragment) {
            text.push_str(": ");
            text.push_str(&fragment);
        }
        source = cause.source();
    }
    text
}

/// Whether a server's message says that an applied object doesn't match its schema. The status code is 500, so only
/// the text tells this from an outage.
#[must_use]
pub fn is_schema_mismatch(message: &str) -> bool {
    message.contains("typed patch object")
}

/// The result of a read; none if the server refuses it.
///
/// # Errors
/// Any other error, because it says nothing about the object.
pub fn none_if_refused<T>(read: Result<T, ApiError>) -> Result<Option<T>, ApiError> {
    match read {
        Err(ApiError::Rejected(_)) => Ok(None),
        other => other.map(Some),
    }
}

/// As [`none_if_refused`]; also none if the object or its kind does not exist.
///
/// # Errors
/// Any other error.
pub fn none_if_refused_or_missing<T>(read: Result<T, ApiError>) -> Result<Option<T>, ApiError> {
    match read {
        Err(ApiError::NotFound(_)) => Ok(None),
        other => none_if_refused(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kube::core::response::{StatusCause, StatusDetails};

    fn status(code: u16, reason: &str) -> Status {
        Status {
            code,
            reason: reason.into(),
            message: "m".into(),
            ..Default::default()
        }
    }

    fn no_details() -> StatusDetails {
        serde_json::from_str("{}").unwrap()
    }

    #[test]
    fn status_code_determines_the_error_class() {
        let class = |code, reason: &str| ApiError::from_status(&status(code, reason));
        let m = || "m".to_owned();
        assert_eq!(class(404, "NotFound"), ApiError::NotFound(m()));
        assert_eq!(class(409, "AlreadyExists"), ApiError::AlreadyExists(m()));
        assert_eq!(class(409, "Conflict"), ApiError::Conflict(m()));
        assert_eq!(class(401, "Unauthorized"), ApiError::Unauthorized(m()));
        for code in [302, 400, 403, 405, 413, 415, 422] {
            assert_eq!(class(code, ""), ApiError::Rejected(m()), "{code}");
        }
        for code in [408, 410, 429, 500, 503, 504] {
            assert_eq!(class(code, ""), ApiError::transient("m"), "{code}");
        }
    }

    #[test]
    fn terminating_namespace_is_a_transient_error() {
        let cause = StatusCause {
            reason: "NamespaceTerminating".into(),
            message: String::new(),
            field: String::new(),
        };
        let details = StatusDetails {
            causes: vec![cause],
            ..no_details()
        };
        let error = ApiError::from_status(&status(403, "Forbidden").with_details(details));
        assert_eq!(error, ApiError::transient("m"));
    }

    #[test]
    fn object_too_large_for_etcd_is_a_permanent_error() {
        for message in [
            "etcdserver: request is too large",
            "rpc error: code = ResourceExhausted desc = trying to send message larger than max (2100000 vs. 2097152)",
        ] {
            let mut status = status(500, "");
            status.message = message.into();
            let error = ApiError::from_status(&status);
            assert!(matches!(error, ApiError::Rejected(_)), "{error}");
        }
    }

    #[test]
    fn retry_delay_in_the_status_overrides_the_header() {
        let details = StatusDetails {
            retry_after_seconds: 3,
            ..no_details()
        };
        let with = ApiError::from_status(&status(429, "").with_details(details));
        let hint = Some(Duration::from_secs(9));
        assert_eq!(
            with.with_retry_hint(hint).retry_after(),
            Some(Duration::from_secs(3))
        );
        assert_eq!(
            ApiError::from_status(&status(429, ""))
                .with_retry_hint(hint)
                .retry_after(),
            hint
        );
        assert_eq!(
            ApiError::Conflict("m".into())
                .with_retry_hint(hint)
                .retry_after(),
            None
        );
    }

    #[test]
    fn error_message_is_never_empty_or_over_the_limit() {
        let mut status = status(503, "ServiceUnavailable");
        status.message.clear();
        assert_eq!(
            ApiError::from_status(&status).message(),
            "503 ServiceUnavailable"
        );
        status.message = "é".repeat(5000);
        // The limit is in bytes, and no character is split.
        assert_eq!(
            ApiError::from_status(&status).message().len(),
            LONGEST_MESSAGE - 1
        );
    }

    #[test]
    fn decode_error_never_quotes_the_response() {
        let error = serde_json::from_str::<u8>("\"hunter2\"").unwrap_err();
        let error = ApiError::from_kube(kube::Error::SerdeError(error));
        assert!(
            error.is_transient() && !error.message().contains("hunter2"),
            "{error}"
        );
    }

    #[test]
    fn shortened_message_keeps_its_cause() {
        let said = |message: String| {
            let status = Status {
                message,
                ..status(422, "Invalid")
            };
            ApiError::from_status(&status).message().to_owned()
        };
        for length in [300, 30_000] {
            let long = "x".repeat(length);
            assert_eq!(
                said(format!(
                    r#"spec: Invalid value: {{"a":"{long}"}}: field is immutable"#
                )),
                "spec: Invalid value: …: field is immutable"
            );
        }
        let denied = said(format!(
            "the webhook denied {}: add a label",
            "é".repeat(3000)
        ));
        assert!(
            denied.starts_with("the webhook denied é") && denied.ends_with("é: add a label"),
            "{denied}"
        );
        assert!(denied.len() <= LONGEST_MESSAGE);
    }

    #[test]
    fn only_a_refused_or_missing_read_counts_as_none() {
        for (error, expected) in [
            (ApiError::Rejected("m".into()), [true, true]),
            (ApiError::NotFound("m".into()), [false, true]),
            (ApiError::Unauthorized("m".into()), [false, false]),
            (ApiError::transient("m"), [false, false]),
        ] {
            let read = || Err::<(), _>(error.clone());
            let results = [none_if_refused(read()), none_if_refused_or_missing(read())];
            assert_eq!(results.map(|it| it == Ok(None)), expected, "{error}");
        }
    }
}
