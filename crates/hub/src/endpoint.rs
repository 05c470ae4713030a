//! Sends requests to the servers that classes name: Prometheus and webhooks.
//!
//! * Each request has a time limit, and each answer a size limit.
//! * The client follows no redirect and verifies TLS. Like the client for chart repositories, it refuses link-local
//!   addresses, and takes its proxies from the environment.
//! * An error contains neither the URL nor text from the answer. Users who can't read the class can read its errors.
//! * In a simulation, a request uses the wire of the URL's origin.

mod headers;
mod oauth;
mod secret;
#[cfg(test)]
mod tests;

use std::sync::OnceLock;
use std::time::Duration;

use http::{HeaderMap, HeaderValue, Method, Response, StatusCode};
use http_body_util::BodyExt;
use url::Url;
use windlass_addons::http as transport;
use windlass_addons::source::{self, SecretData, Tls};
use windlass_cluster::clock;
use windlass_cluster::proxy::Proxies;
use windlass_cluster::simulated::{self, Wire};

pub(crate) use self::headers::sensitive_header_value;
use self::oauth::OAuthTokenCache;
pub(crate) use self::secret::{
    EndpointSecrets, SecretError, client_from_secret, unusable_secret_reason,
};

/// Connecting may take half of this time, unless the request has a shorter limit.
const LONGEST_REQUEST: Duration = Duration::from_secs(20);
/// How long the hub waits for a body that it does not need.
const START_OF_BODY: Duration = Duration::from_secs(2);

/// A request. It has no `Debug`, because the URL of a webhook is a secret.
pub(crate) struct EndpointRequest {
    pub method: Method,
    pub url: Url,
    pub headers: HeaderMap,
    pub body: Vec<u8>,
    /// The limit for the whole exchange, including the answer's body.
    pub timeout: Duration,
    pub answer: ExpectedBody,
}

/// What a request needs of the answer's body.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ExpectedBody {
    /// All of it, up to this many bytes. Only the status 200 promises that.
    Whole(usize),
    /// Whatever arrives at once, up to about this many bytes. The status alone says that the request has arrived.
    Start(usize),
}

/// Why a request has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum EndpointError {
    #[error("the URL must begin with http:// or https://, and have no user name or password")]
    InvalidUrl,
    #[error("the server has a link-local address, which the hub does not contact")]
    LinkLocal,
    #[error("the hub can't create an HTTP client; check its proxy variables")]
    NoClient,
    #[error("the server can't be reached")]
    Unreachable,
    #[error("the TLS connection failed; check ca.crt, tls.crt and tls.key in the Secret")]
    Tls,
    #[error("the server did not answer in time")]
    Timeout,
    #[error("the server's answer is incomplete")]
    Incomplete,
    #[error("the server answered HTTP 200 with more than {0} bytes")]
    TooLarge(usize),
    /// The status is not 2xx, or a body is needed and the status is not 200.
    #[error("the server answered HTTP {}{}", .code.as_u16(), status_code_hint(*.code))]
    Status {
        code: StatusCode,
        retry_after: Option<Duration>,
    },
}

fn status_code_hint(code: StatusCode) -> &'static str {
    match code.as_u16() {
        300..=399 => "; the hub follows no redirect, so use the final URL",
        401 | 403 => "; check the credentials",
        404 | 405 => "; check the URL",
        _ => "",
    }
}

/// The credentials and TLS settings for a server, and the connections that use them. The default has none of them.
#[derive(Default)]
pub(crate) struct EndpointClient {
    data: SecretData,
    headers: HeaderMap,
    oauth: OAuthTokenCache,
    tls: Tls,
    client: OnceLock<Option<(reqwest::Client, Proxies)>>,
}

impl EndpointClient {
    /// Reads `headers`, `ca.crt`, `tls.crt` and `tls.key`. All are optional.
    pub(crate) fn new(data: SecretData) -> Result<Self, String> {
        let words = |failure: windlass_addons::Failure| failure.to_string();
        Ok(Self {
            headers: headers::parse(data.get("headers").map_or(&[], Vec::as_slice))?,
            oauth: OAuthTokenCache::default(),
            tls: source::optional_tls(&data).map_err(words)?,
            data,
            client: OnceLock::new(),
        })
    }

    /// The value of a key of the Secret, without the trailing newline that `echo` adds. An empty value is absent.
    pub(crate) fn secret_value(&self, key: &str) -> Option<&[u8]> {
        let value = self.data.get(key)?;
        let last = value.iter().rposition(|byte| !b"\r\n".contains(byte))?;
        value.get(..=last)
    }

    /// The value of a key as text, without white space around it.
    pub(crate) fn secret_text(&self, key: &str) -> Option<String> {
        let text = windlass_files::text(self.data.get(key)?);
        Some(text.trim().to_owned()).filter(|it| !it.is_empty())
    }

    /// Whether the key `headers` has this header.
    pub(crate) fn has_header(&self, name: &str) -> bool {
        self.headers.contains_key(name)
    }

    /// The header for `token`, or for `username` and `password`.
    pub(crate) fn authorization(&self) -> Result<Option<HeaderValue>, String> {
        let words = |failure: windlass_addons::Failure| failure.to_string();
        let credentials = source::optional_credentials(&self.data).map_err(words)?;
        credentials
            .as_ref()
            .map(source::authorization)
            .transpose()
            .map_err(words)
    }

    /// Sends a request once, with the Secret's headers, which replace those of the request. Returns the body of an
    /// answer whose status is 2xx.
    pub(crate) async fn send(
        &self,
        mut request: EndpointRequest,
    ) -> Result<Vec<u8>, EndpointError> {
        request.headers.extend(self.headers.clone());
        self.send_without_secret_headers(request).await
    }

    /// Like [`Self::send`], but uses only the TLS settings of the Secret.
    async fn send_without_secret_headers(
        &self,
        request: EndpointRequest,
    ) -> Result<Vec<u8>, EndpointError> {
        check_url(&request.url)?;
        let timeout = request.timeout;
        let exchange = async {
            match simulated::wire_to(&request.url.origin().ascii_serialization()) {
                Some(wire) => send_simulated(&wire, request).await,
                None => self.send_on_network(request).await,
            }
        };
        tokio::select! {
            biased;
            answer = exchange => answer,
            () = clock::sleep(timeout) => Err(EndpointError::Timeout),
        }
    }

    async fn send_on_network(&self, request: EndpointRequest) -> Result<Vec<u8>, EndpointError> {
        let client = self.client.get_or_init(|| {
            let proxies = Proxies::from_env();
            let client = transport::client(&self.tls, &proxies, LONGEST_REQUEST);
            client.ok().map(|client| (client, proxies))
        });
        let (client, proxies) = client.as_ref().ok_or(EndpointError::NoClient)?;
        transport::proxy_of(proxies, &request.url).map_err(|_| EndpointError::NoClient)?;
        let sent = client.request(request.method, request.url);
        let sent = sent.headers(request.headers).body(request.body);
        let response = sent.send().await.map_err(|error| classify(&error))?;
        read_response_body(Response::from(response), request.answer).await
    }
}

fn check_url(url: &Url) -> Result<(), EndpointError> {
    let has_user = !url.username().is_empty() || url.password().is_some();
    if !matches!(url.scheme(), "http" | "https") || has_user {
        return Err(EndpointError::InvalidUrl);
    }
    if transport::is_link_local(url) {
        return Err(EndpointError::LinkLocal);
    }
    Ok(())
}

fn classify(error: &reqwest::Error) -> EndpointError {
    if transport::resolved_to_link_local(error) {
        EndpointError::LinkLocal
    } else if transport::failed_in_tls(error) {
        EndpointError::Tls
    } else if error.is_timeout() {
        EndpointError::Timeout
    } else {
        EndpointError::Unreachable
    }
}

async fn send_simulated(wire: &Wire, request: EndpointRequest) -> Result<Vec<u8>, EndpointError> {
    let mut sent = http::Request::new(request.body.into());
    *sent.method_mut() = request.method;
    *sent.uri_mut() = request
        .url
        .as_str()
        .parse()
        .map_err(|_| EndpointError::InvalidUrl)?;
    *sent.headers_mut() = request.headers;
    let response = wire(sent).await.map_err(|_| EndpointError::Unreachable)?;
    read_response_body(response, request.answer).await
}

async fn read_response_body<B>(
    response: Response<B>,
    expected: ExpectedBody,
) -> Result<Vec<u8>, EndpointError>
where
    B: BodyExt<Data: AsRef<[u8]>> + Unpin,
{
    let code = response.status();
    if !code.is_success() || matches!(expected, ExpectedBody::Whole(_)) && code != StatusCode::OK {
        let retry_after = transport::retry_after(response.headers(), clock::now());
        return Err(EndpointError::Status { code, retry_after });
    }
    let (ExpectedBody::Whole(max) | ExpectedBody::Start(max)) = expected;
    let (mut frames, mut body) = (response.into_body(), Vec::new());
    let whole = async {
        while let Some(frame) = frames.frame().await {
            let frame = frame.map_err(|_| EndpointError::Incomplete)?;
            let data = frame.data_ref().map(AsRef::as_ref).unwrap_or_default();
            if body.len() + data.len() > max {
                return Err(EndpointError::TooLarge(max));
            }
            body.extend_from_slice(data);
        }
        Ok(())
    };
    match expected {
        ExpectedBody::Whole(_) => whole.await?,
        ExpectedBody::Start(_) => drop(tokio::time::timeout(START_OF_BODY, whole).await),
    }
    Ok(body)
}
