//! OAuth 2.0's client credentials grant (RFC 6749, section 4.4). The Secret itself names the token endpoint, so no
//! class can send the client's secret elsewhere.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, Method};
use serde_json::Value;
use tokio::sync::Mutex;
use url::{Url, form_urlencoded};
use windlass_cluster::clock::{self, Instant};

use super::{EndpointClient, EndpointError, EndpointRequest, ExpectedBody, sensitive_header_value};

const KEYS: [&str; 3] = ["tokenURL", "clientID", "clientSecret"];
const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_ANSWER: usize = 1 << 16;
/// The life of a token whose answer names none.
const UNKNOWN_LIFE: u64 = 300;
/// How long a failure or a rejected token is kept, so that a measurement of many clusters asks only once.
const SHORTEST: Duration = Duration::from_secs(5);

/// The token of one version of a Secret.
#[derive(Default)]
pub(super) struct OAuthTokenCache(Mutex<Option<CachedOAuthToken>>);

struct CachedOAuthToken {
    header: Result<HeaderValue, String>,
    received: Instant,
    until: Instant,
}

/// Where the client's secret goes in a request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ClientAuthStyle {
    Header,
    Body,
}

impl EndpointClient {
    /// Whether the Secret has any of OAuth's keys.
    pub(crate) fn has_oauth(&self) -> bool {
        KEYS.iter().any(|key| self.secret_value(key).is_some())
    }

    /// The header with a current token.
    pub(crate) async fn oauth_header(&self) -> Result<HeaderValue, String> {
        let mut cached = self.oauth.0.lock().await;
        if let Some(cached) = cached.as_ref().filter(|it| clock::monotonic() < it.until) {
            return cached.header.clone();
        }
        let token = self.fetch_token().await;
        let received = clock::monotonic();
        let life = token.as_ref().map_or(SHORTEST, |(_, life)| *life * 9 / 10);
        let header = token.map(|(header, _)| header);
        *cached = Some(CachedOAuthToken {
            header: header.clone(),
            received,
            until: received + life,
        });
        header
    }

    /// Reports that a server has answered 401 to this header.
    pub(crate) async fn on_oauth_unauthorized(&self, header: &HeaderValue) {
        let mut cached = self.oauth.0.lock().await;
        if let Some(cached) = cached
            .as_mut()
            .filter(|it| it.header.as_ref() == Ok(header))
        {
            cached.until = cached.until.min(cached.received + SHORTEST);
        }
    }

    /// The standard requires servers to accept the secret in a header, but some read only the body.
    async fn fetch_token(&self) -> Result<(HeaderValue, Duration), String> {
        let mut answer = self
            .send_without_secret_headers(self.build_token_request(ClientAuthStyle::Header)?)
            .await;
        if matches!(answer, Err(EndpointError::Status { code, .. }) if matches!(code.as_u16(), 400 | 401 | 403))
        {
            answer = self
                .send_without_secret_headers(self.build_token_request(ClientAuthStyle::Body)?)
                .await;
        }
        let body = answer.map_err(|error| {
            format!("requesting a token from the Secret's tokenURL failed: {error}")
        })?;
        let body: Value = serde_json::from_slice(&body).unwrap_or_default();
        let token = body["access_token"].as_str().filter(|it| !it.is_empty());
        let header = token.and_then(|token| sensitive_header_value(&format!("Bearer {token}")));
        let header = header.ok_or("the answer from the Secret's tokenURL has no access_token")?;
        // Microsoft's older endpoint writes the number as a text.
        let seconds = &body["expires_in"];
        let seconds = seconds.as_u64().or_else(|| seconds.as_str()?.parse().ok());
        Ok((
            header,
            Duration::from_secs(seconds.unwrap_or(UNKNOWN_LIFE).clamp(1, 86_400)),
        ))
    }

    fn build_token_request(&self, style: ClientAuthStyle) -> Result<EndpointRequest, String> {
        let [url, id, secret] = KEYS.map(|key| {
            self.secret_text(key)
                .ok_or(format!("the Secret has no key {key}; add it"))
        });
        let url = Url::parse(&url?)
            .map_err(|_| "the Secret's tokenURL is not a valid URL; correct it")?;
        let (id, secret) = (&*id?, &*secret?);
        let mut form = form_urlencoded::Serializer::new(String::new());
        form.append_pair("grant_type", "client_credentials");
        if let Some(scopes) = self.secret_text("scopes") {
            let scopes = scopes.replace(',', " ");
            form.append_pair(
                "scope",
                &scopes.split_whitespace().collect::<Vec<_>>().join(" "),
            );
        }
        form.extend_pairs(form_urlencoded::parse(
            self.secret_text("endpointParams")
                .unwrap_or_default()
                .as_bytes(),
        ));
        let mut headers = HeaderMap::new();
        headers.insert(ACCEPT, HeaderValue::from_static("application/json"));
        headers.insert(
            CONTENT_TYPE,
            HeaderValue::from_static("application/x-www-form-urlencoded"),
        );
        if style == ClientAuthStyle::Body {
            form.append_pair("client_id", id)
                .append_pair("client_secret", secret);
        } else {
            let [id, secret] = [id, secret]
                .map(|it| form_urlencoded::byte_serialize(it.as_bytes()).collect::<String>());
            let basic = sensitive_header_value(&format!(
                "Basic {}",
                STANDARD.encode(format!("{id}:{secret}"))
            ));
            headers.extend(basic.map(|value| (AUTHORIZATION, value)));
        }
        Ok(EndpointRequest {
            method: Method::POST,
            url,
            headers,
            body: form.finish().into_bytes(),
            timeout: TIMEOUT,
            answer: ExpectedBody::Whole(MAX_ANSWER),
        })
    }
}
