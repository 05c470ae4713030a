//! Converts a registry's error response into a [`Failure`]. The status code decides the kind of failure, and the body
//! adds the cause.

use jiff::Timestamp;
use serde::Deserialize;
use windlass_api::text::shortened;

use crate::failure::Failure;
use crate::http::{self, Answer};

/// Maximum number of bytes read from an error body.
const MOST: usize = 64 << 10;
/// Maximum length of the registry's text in a message, in bytes.
const SHOWN: usize = 200;
/// Shorter secrets are not redacted, because they would match ordinary text.
const SHORTEST_SECRET: usize = 4;

/// Error codes that are transient regardless of the HTTP status.
const TRANSIENT_CODES: [&str; 3] = ["TOOMANYREQUESTS", "UNAVAILABLE", "UNKNOWN"];

/// Secrets to redact from messages, in case a server echoes them.
#[derive(Clone, Default)]
pub(crate) struct SecretRedactor(Vec<String>);

impl SecretRedactor {
    pub(super) fn add(&mut self, secret: &str) {
        if secret.len() >= SHORTEST_SECRET {
            self.0.push(secret.to_owned());
        }
    }

    fn redact(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for secret in &self.0 {
            text = text.replace(secret.as_str(), "(hidden)");
        }
        text
    }
}

#[derive(Deserialize)]
struct RegistryErrorBody {
    errors: Vec<RegistryErrorEntry>,
}

#[derive(Deserialize)]
struct RegistryErrorEntry {
    #[serde(default)]
    code: String,
    #[serde(default)]
    message: Option<String>,
}

/// The registry error in the body of a failed response, if there is one.
fn parse_error(body: &[u8]) -> Option<RegistryErrorEntry> {
    let body: RegistryErrorBody = serde_json::from_slice(body).ok()?;
    body.errors.into_iter().next()
}

/// Converts an error response into a failure. The message has the URL, the status, and the registry's error code and
/// text.
pub(crate) async fn failure(answer: Answer, now: Timestamp, secrets: &SecretRedactor) -> Failure {
    let base = answer.failure().unwrap_or_else(|| {
        let message = format!(
            "{} answered {}, which is unexpected",
            answer.shown(),
            answer.status()
        );
        Failure::transient(message)
    });
    let wait = http::retry_after(answer.headers(), now);
    let body = answer.whole(MOST).await.unwrap_or_default();
    add_registry_details(base, wait, &body, secrets)
}

fn add_registry_details(
    base: Failure,
    wait: Option<std::time::Duration>,
    body: &[u8],
    secrets: &SecretRedactor,
) -> Failure {
    let Some(one) = parse_error(body) else {
        return base;
    };
    let message = match one.message.as_deref().unwrap_or_default() {
        "" => one.code.clone(),
        detail => format!("{}: {detail}", one.code),
    };
    let message = format!("{base}: {}", one_line(&secrets.redact(&message)));
    match base {
        Failure::Terminal { fault, .. } if !TRANSIENT_CODES.contains(&one.code.as_str()) => {
            Failure::Terminal { fault, message }
        }
        _ => Failure::Transient {
            message,
            retry_after: wait,
        },
    }
}

/// A server's message as one short line, for a condition.
fn one_line(text: &str) -> String {
    let plain = text.replace(char::is_control, " ");
    shortened(&plain, SHOWN).trim().to_owned()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde_json::json;

    use super::*;
    use crate::Fault;

    #[test]
    fn only_transient_error_codes_override_the_http_status() {
        let cases = [
            (404, "NAME_UNKNOWN", Some(Fault::SourceNotFound)),
            (401, "UNAUTHORIZED", Some(Fault::AuthenticationFailed)),
            (403, "DENIED", Some(Fault::AuthenticationFailed)),
            (400, "NAME_INVALID", Some(Fault::SourceRejectedRequest)),
            (405, "UNSUPPORTED", Some(Fault::SourceRejectedRequest)),
            (429, "TOOMANYREQUESTS", None),
            (403, "TOOMANYREQUESTS", None),
            (404, "UNAVAILABLE", None),
            (400, "UNKNOWN", None),
            (500, "UNKNOWN", None),
            (503, "NAME_UNKNOWN", None),
        ];
        for (status, code, fault) in cases {
            let base = Failure::of_status(status, None, format!("answered {status}")).unwrap();
            let body = json!({"errors": [{"code": code, "message": "why", "detail": {"a": 1}}]});
            let wait = Some(Duration::from_secs(7));
            let found = add_registry_details(
                base,
                wait,
                body.to_string().as_bytes(),
                &SecretRedactor::default(),
            );
            assert_eq!(found.fault(), fault, "{status} {code}");
            assert_eq!(found.to_string(), format!("answered {status}: {code}: why"));
            assert_eq!(found.retry_after().is_some(), fault.is_none());
        }
    }

    #[test]
    fn unparseable_registry_error_keeps_the_original_error() {
        for body in ["", "<html>", "{}", r#"{"errors":[]}"#, r#"{"errors":"x"}"#] {
            let base = Failure::of_status(404, None, "answered 404".to_owned()).unwrap();
            let found = add_registry_details(
                base.clone(),
                None,
                body.as_bytes(),
                &SecretRedactor::default(),
            );
            assert_eq!(found, base, "{body}");
        }
    }

    #[test]
    fn registry_error_text_is_shortened_and_redacted() {
        let mut secrets = SecretRedactor::default();
        secrets.add("hunter22");
        secrets.add("ok");
        let detail = format!(
            "no\r\n\u{7}hunter22 is not ok {}",
            "é".repeat(300) + ": ask for access"
        );
        let body = json!({"errors": [{"code": "DENIED", "message": detail}]});
        let base = Failure::of_status(403, None, "x".to_owned()).unwrap();
        let text =
            add_registry_details(base, None, body.to_string().as_bytes(), &secrets).to_string();
        assert!(
            text.starts_with("x: DENIED: no   (hidden) is not ok é"),
            "{text}"
        );
        assert!(
            text.contains("é…é") && text.ends_with("é: ask for access"),
            "{text}"
        );
        assert!(text.len() <= "x: ".len() + SHOWN, "{text}");
    }
}
