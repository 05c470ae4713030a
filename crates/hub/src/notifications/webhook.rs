//! One attempt to send a notification.

use std::time::Duration;

use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, Method};
use ring::hmac;
use tracing::Dispatch;
use tracing::instrument::WithSubscriber;
use url::Url;
use windlass_api::class::NotificationFormat;
use windlass_gates::notification::{Body, retry};

use super::slack;
use crate::endpoint::{
    EndpointClient, EndpointError, EndpointRequest, ExpectedBody, SecretError,
    sensitive_header_value,
};

const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_ANSWER: usize = 1 << 16;
const SIGNATURE: &str = "x-signature";

/// Why an attempt has failed.
#[derive(Debug)]
pub(crate) struct WebhookFailure {
    /// Contains neither the URL nor text from the answer.
    pub why: String,
    pub is_temporary: bool,
    pub retry_after: Option<Duration>,
}

impl WebhookFailure {
    fn permanent(why: &str) -> Self {
        Self {
            why: why.to_owned(),
            is_temporary: false,
            retry_after: None,
        }
    }
}

impl From<SecretError> for WebhookFailure {
    fn from(error: SecretError) -> Self {
        Self {
            // A Secret often arrives shortly after the class that names it.
            is_temporary: !matches!(error, SecretError::Unusable(..)),
            ..Self::permanent(&error.to_string())
        }
    }
}

impl From<EndpointError> for WebhookFailure {
    fn from(error: EndpointError) -> Self {
        use EndpointError::{InvalidUrl, LinkLocal, NoClient, Status};
        let (is_temporary, retry_after) = match error {
            Status { code, retry_after } => (retry::is_temporary(code.as_u16()), retry_after),
            InvalidUrl | LinkLocal | NoClient => (false, None),
            _ => (true, None),
        };
        Self {
            why: error.to_string(),
            is_temporary,
            retry_after,
        }
    }
}

/// Sends a body to the webhook in a Secret.
pub(crate) async fn post(access: &EndpointClient, body: &Body) -> Result<(), WebhookFailure> {
    let mut url = url_of(access)?;
    let receiver = if slack::is_api(&url) {
        ReceiverKind::SlackApi
    } else {
        ReceiverKind::Webhook
    };
    let json = match (body.format, receiver) {
        (NotificationFormat::Slack, _) => slack::add_channel_and_username(&body.json, access, &url)
            .map_err(WebhookFailure::permanent)?,
        (_, ReceiverKind::SlackApi) => {
            return Err(WebhookFailure::permanent(
                "Slack's API needs the format Slack; set it in the class",
            ));
        }
        _ => body.json.clone(),
    };
    // Without this parameter, Discord answers before it knows whether it has stored the message.
    if body.format == NotificationFormat::Discord
        && !url.query_pairs().any(|(name, _)| name == "wait")
    {
        url.query_pairs_mut().append_pair("wait", "true");
    }
    let request = EndpointRequest {
        method: Method::POST,
        url,
        headers: headers(access, receiver, body.content_type, json.as_bytes())?,
        body: json.into_bytes(),
        timeout: TIMEOUT,
        answer: match receiver {
            ReceiverKind::SlackApi => ExpectedBody::Whole(MAX_ANSWER),
            ReceiverKind::Webhook => ExpectedBody::Start(MAX_ANSWER),
        },
    };
    // The HTTP libraries log where they connect to.
    let answer = access
        .send(request)
        .with_subscriber(Dispatch::none())
        .await?;
    match slack::parse_api_error(&answer) {
        Ok(Some(refusal)) => Err(WebhookFailure {
            is_temporary: refusal.is_temporary,
            ..WebhookFailure::permanent(&refusal.why)
        }),
        Err(why) if receiver == ReceiverKind::SlackApi => Err(WebhookFailure::permanent(why)),
        Ok(None) | Err(_) => Ok(()),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ReceiverKind {
    Webhook,
    SlackApi,
}

/// The keys `address` and `token` are those of Flux's providers.
pub(crate) fn url_of(access: &EndpointClient) -> Result<Url, WebhookFailure> {
    let value = access
        .secret_value("url")
        .or_else(|| access.secret_value("address"));
    let value =
        value.ok_or_else(|| WebhookFailure::permanent("the Secret has no key url; add it"))?;
    let text = std::str::from_utf8(value).ok();
    let url = text.and_then(|text| Url::parse(text.trim()).ok());
    url.ok_or_else(|| WebhookFailure::permanent("the Secret's url is not a valid URL; correct it"))
}

/// As in Flux, `token` is a bot's token for Slack's API, and otherwise a signing key, which must never be sent.
fn headers(
    access: &EndpointClient,
    receiver: ReceiverKind,
    content_type: &'static str,
    body: &[u8],
) -> Result<HeaderMap, WebhookFailure> {
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    let (bearer, key) = match receiver {
        ReceiverKind::SlackApi => (access.secret_text("token"), None),
        ReceiverKind::Webhook => (None, access.secret_value("token")),
    };
    if let Some(token) = access.secret_text("bearerToken").or(bearer) {
        let value = sensitive_header_value(&format!("Bearer {token}"));
        let value = value.ok_or_else(|| {
            WebhookFailure::permanent("the Secret's token must be on one line; correct it")
        })?;
        headers.insert(AUTHORIZATION, value);
    } else if access.secret_value("password").is_some() {
        let basic = access
            .authorization()
            .map_err(|why| WebhookFailure::permanent(&why))?;
        headers.extend(basic.map(|value| (AUTHORIZATION, value)));
    }
    let key = access.secret_value("signingKey").or(key);
    // A signature is ASCII, so it is always a valid value.
    if let Some(Ok(value)) = key.map(|key| HeaderValue::try_from(signature(key, body))) {
        headers.insert(SIGNATURE, value);
    }
    Ok(headers)
}

fn signature(key: &[u8], body: &[u8]) -> String {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), body);
    let digits = tag.as_ref().iter().map(|byte| format!("{byte:02x}"));
    format!("sha256={}", digits.collect::<String>())
}

#[cfg(test)]
mod tests {
    use http::StatusCode;

    use super::*;

    fn access(data: &[(&str, &str)]) -> EndpointClient {
        let entry = |(key, value): &(&str, &str)| ((*key).to_owned(), value.as_bytes().to_vec());
        EndpointClient::new(data.iter().map(entry).collect()).unwrap()
    }

    #[test]
    fn the_signature_is_the_hmac_of_the_body_if_the_secret_has_a_key() {
        // Test case 2 of RFC 4231.
        let body = b"what do ya want for nothing?";
        let signed = "sha256=5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843";
        let rows: [(&[(&str, &str)], _); 6] = [
            (&[("signingKey", "Jefe")], Some(signed)),
            (&[("signingKey", "Jefe\n")], Some(signed)),
            (&[("token", "Jefe")], Some(signed)),
            (&[("signingKey", "Jefe"), ("token", "other")], Some(signed)),
            (&[("signingKey", "")], None),
            (&[], None),
        ];
        for (data, expected) in rows {
            let headers = headers(
                &access(data),
                ReceiverKind::Webhook,
                "application/json",
                body,
            )
            .unwrap();
            let found = headers.get(SIGNATURE).map(|value| value.to_str().unwrap());
            assert_eq!(found, expected, "{data:?}");
        }
    }

    #[test]
    fn a_token_is_sent_only_to_slacks_api() {
        use ReceiverKind::{SlackApi, Webhook};
        let rows: [(&[(&str, &str)], _, _); 6] = [
            (&[("token", "a\n")], SlackApi, Some("Bearer a")),
            (&[("token", "a")], Webhook, None),
            (
                &[("token", "a"), ("bearerToken", "b")],
                Webhook,
                Some("Bearer b"),
            ),
            (
                &[("token", "a"), ("bearerToken", "b")],
                SlackApi,
                Some("Bearer b"),
            ),
            (&[("username", "a")], Webhook, None),
            (
                &[("username", "a"), ("password", "b")],
                Webhook,
                Some("Basic YTpi"),
            ),
        ];
        for (data, receiver, expected) in rows {
            let headers = headers(&access(data), receiver, "application/json", b"").unwrap();
            let found = headers
                .get(AUTHORIZATION)
                .map(|value| value.to_str().unwrap());
            assert_eq!(found, expected, "{data:?}");
        }
    }

    #[test]
    fn the_url_is_trimmed_and_errors_do_not_quote_it() {
        let url = "https://chat.example.com/hooks/abc";
        let missing = Err("the Secret has no key url; add it");
        let invalid = Err("the Secret's url is not a valid URL; correct it");
        let rows: [(&[(&str, &str)], _); 7] = [
            (&[("url", url)], Ok(url)),
            (&[("url", &format!(" {url} \r\n"))], Ok(url)),
            (&[("address", url)], Ok(url)),
            (&[("url", url), ("address", "https://b.example")], Ok(url)),
            (&[("url", "\n")], missing),
            (&[("URL", url)], missing),
            (&[("url", "chat.example.com/hooks/abc")], invalid),
        ];
        for (data, expected) in rows {
            let found = url_of(&access(data));
            let found = found.as_ref().map(Url::as_str).map_err(|it| &*it.why);
            assert_eq!(found, expected, "{data:?}");
        }
    }

    #[test]
    fn only_failures_that_can_pass_by_themselves_are_retried() {
        let status = |code| {
            WebhookFailure::from(EndpointError::Status {
                code: StatusCode::from_u16(code).unwrap(),
                retry_after: None,
            })
        };
        let name = || "chat".to_owned();
        for (failure, is_retried) in [
            (status(503), true),
            (status(404), false),
            (EndpointError::Timeout.into(), true),
            (EndpointError::Unreachable.into(), true),
            (EndpointError::Tls.into(), true),
            (EndpointError::InvalidUrl.into(), false),
            (EndpointError::LinkLocal.into(), false),
            (SecretError::Missing(name()).into(), true),
            (SecretError::Unreadable(name()).into(), true),
            (SecretError::Unusable(name(), String::new()).into(), false),
        ] {
            assert_eq!(failure.is_temporary, is_retried, "{failure:?}");
        }
    }
}
