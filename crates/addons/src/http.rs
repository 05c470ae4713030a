//! The HTTP client for repositories: TLS trust, redirects, credentials and error classification.
//!
//! * The client follows up to ten redirects itself. It rejects a redirect from https to http, to any other scheme, or
//!   to a link-local address. After a redirect to another origin (scheme, host or port), it sends neither credentials
//!   nor the client certificate.
//! * Link-local addresses are rejected both in URLs and in DNS results, because cloud metadata services hand out the
//!   machine's credentials there.
//! * Proxies come from the environment, as `windlass_cluster::proxy` describes. A proxy resolves names itself, so only
//!   literal addresses in URLs are checked when one is used.
//! * The client stores no cookies.

use std::error::Error;
use std::fmt;
use std::sync::OnceLock;
use std::time::Duration;

use jiff::Timestamp;
use jiff::fmt::rfc2822;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderValue, LOCATION, RETRY_AFTER};
use reqwest::{
    Certificate, Client, ClientBuilder, Identity, Method, Proxy, Response, StatusCode, redirect,
};
use tokio::time::timeout_at;
use url::Url;
use windlass_api::backoff;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::proxy::Proxies;

use crate::failure::{Failure, Fault};
pub use crate::link_local::is_link_local;
use crate::link_local::{LinkLocalError, NoLinkLocalResolver};
pub use crate::source::authorization;
pub(crate) use crate::source::shown;
use crate::source::{Source, Tls};

/// Maximum number of redirects per request.
pub(crate) const MAX_REDIRECTS: usize = 10;
/// Maximum number of attempts for a request that fails transiently.
pub(crate) const TRIES: u32 = 3;
/// The delay before the first retry. It doubles for the second retry.
pub(crate) const PAUSE: Duration = Duration::from_secs(1);

const LONGEST_CONNECT: Duration = Duration::from_secs(10);
const AGENT: &str = concat!("windlass/", env!("CARGO_PKG_VERSION"));

/// The HTTP client for one read of a source. All its requests share one deadline: the source's timeout, counted from
/// the client's creation.
pub struct Http {
    client: Client,
    foreign: OnceLock<Client>,
    tls: Tls,
    proxies: Proxies,
    origin: Url,
    timeout: Duration,
    deadline: Instant,
    pause: Duration,
}

/// An HTTP request.
#[derive(Clone)]
pub struct Ask {
    /// GET or HEAD.
    pub method: Method,
    /// The request URL.
    pub url: Url,
    /// All headers except Authorization. They are also sent after a redirect.
    pub headers: HeaderMap,
    /// The Authorization header, as built by [`authorization`]. It is sent only to the origin of `url`.
    pub authorization: Option<HeaderValue>,
}

impl Ask {
    /// Creates a GET request without headers or credentials.
    #[must_use]
    pub fn get(url: Url) -> Self {
        Self {
            method: Method::GET,
            url,
            headers: HeaderMap::new(),
            authorization: None,
        }
    }
}

/// Whether scheme, host and port are the same.
#[must_use]
pub(crate) fn same_origin(one: &Url, other: &Url) -> bool {
    one.origin() == other.origin()
}

impl Http {
    /// Creates a client for one read of a source. The timeout starts now.
    ///
    /// # Errors
    ///
    /// InvalidCredentials if a certificate or key is unusable.
    pub fn new(source: &Source) -> Result<Self, Failure> {
        Self::behind(Proxies::from_env(), source)
    }

    /// Like [`Self::new`], but uses the given proxies instead of those in the environment.
    ///
    /// # Errors
    ///
    /// The same as [`Self::new`].
    pub fn behind(proxies: Proxies, source: &Source) -> Result<Self, Failure> {
        Ok(Self {
            client: client(&source.tls, &proxies, source.timeout)?,
            foreign: OnceLock::new(),
            tls: source.tls.clone(),
            proxies,
            origin: source.url.clone(),
            timeout: source.timeout,
            deadline: clock::monotonic() + source.timeout,
            pause: PAUSE,
        })
    }

    /// Sets the delay before the first retry.
    #[must_use]
    pub(crate) fn with_pause(self, pause: Duration) -> Self {
        Self { pause, ..self }
    }

    /// Returns the deadline for all requests.
    #[must_use]
    pub fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Sends a request once and follows redirects. An error status is returned as `Ok`; check [`Answer::failure`].
    ///
    /// # Errors
    ///
    /// Terminal if a redirect is not allowed. Transient if there is no response.
    pub async fn send(&self, ask: &Ask) -> Result<Answer, Failure> {
        let mut url = ask.url.clone();
        for _ in 0..=MAX_REDIRECTS {
            refuse_link_local(&url)?;
            let response = self.send_request(ask, &url).await?;
            match redirect_target(&response, &url)? {
                Some(next) => url = next,
                None => return Ok(self.wrap_response(ask, response)),
            }
        }
        Err(Failure::transient(format!(
            "{} redirected more than {MAX_REDIRECTS} times, last to {}",
            shown(&ask.url),
            shown(&url)
        )))
    }

    /// Runs `attempt` up to [`TRIES`] times while it fails transiently and the deadline allows. Doesn't retry if the
    /// server sent `Retry-After`.
    ///
    /// # Errors
    ///
    /// The last failure. If the deadline has passed, the message also includes the previous failure.
    pub async fn retrying<T, F, O>(&self, mut attempt: F) -> Result<T, Failure>
    where
        F: FnMut() -> O,
        O: Future<Output = Result<T, Failure>>,
    {
        let mut earlier = None;
        for retry in 0..TRIES - 1 {
            let failure = match attempt().await {
                Ok(done) => return Ok(done),
                Err(failure) => failure,
            };
            let wait = clock::jitter(backoff::delay(self.pause, retry, Duration::MAX), 0.2);
            let again = clock::monotonic() + wait;
            if failure.fault().is_some()
                || failure.retry_after().is_some()
                || again >= self.deadline
            {
                return Err(self.final_failure(failure, earlier));
            }
            earlier = Some(failure);
            clock::sleep_until(again).await;
        }
        attempt()
            .await
            .map_err(|failure| self.final_failure(failure, earlier))
    }

    fn final_failure(&self, failure: Failure, earlier: Option<Failure>) -> Failure {
        match earlier {
            Some(earlier) if clock::monotonic() >= self.deadline => {
                Failure::transient(format!("{earlier}; the retry failed, too: {failure}"))
            }
            _ => failure,
        }
    }

    async fn send_request(&self, ask: &Ask, url: &Url) -> Result<Response, Failure> {
        proxy_of(&self.proxies, url).map_err(|why| {
            let shown = shown(url);
            Failure::transient(format!("{shown} can't be reached: the hub's {why}"))
        })?;
        let client = if same_origin(url, &self.origin) {
            &self.client
        } else {
            self.cross_origin_client()?
        };
        let mut request = client
            .request(ask.method.clone(), url.clone())
            .headers(ask.headers.clone());
        if let Some(authorization) = &ask.authorization
            && same_origin(url, &ask.url)
        {
            request = request.header(AUTHORIZATION, authorization);
        }
        match timeout_at(self.deadline, request.send()).await {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(error)) => Err(connection_failure(url, &error)),
            Err(_) => Err(Failure::transient(format!(
                "{} did not answer within {:?}",
                shown(url),
                self.timeout
            ))),
        }
    }

    /// Returns the client for other origins. It trusts the same CAs, but has no client certificate.
    fn cross_origin_client(&self) -> Result<&Client, Failure> {
        if let Some(client) = self.foreign.get() {
            return Ok(client);
        }
        let tls = Tls {
            identity: None,
            ..self.tls.clone()
        };
        let client = client(&tls, &self.proxies, self.timeout)?;
        Ok(self.foreign.get_or_init(|| client))
    }

    fn wrap_response(&self, ask: &Ask, response: Response) -> Answer {
        let access = match &ask.authorization {
            None => CredentialUse::Anonymous,
            Some(_) if same_origin(response.url(), &ask.url) => CredentialUse::Given,
            Some(_) => CredentialUse::Withheld,
        };
        Answer {
            response,
            access,
            timeout: self.timeout,
            deadline: self.deadline,
            received: 0,
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum CredentialUse {
    Anonymous,
    Given,
    Withheld,
}

/// An HTTP response whose body has not been read yet.
pub struct Answer {
    response: Response,
    access: CredentialUse,
    timeout: Duration,
    deadline: Instant,
    received: u64,
}

impl Answer {
    /// Marks the request as anonymous, for error messages. Use it if the request had only a registry's anonymous token.
    #[must_use]
    pub(crate) fn sent_to_stranger(mut self) -> Self {
        if matches!(self.access, CredentialUse::Given) {
            self.access = CredentialUse::Anonymous;
        }
        self
    }

    /// Returns the status code.
    #[must_use]
    pub fn status(&self) -> u16 {
        self.response.status().as_u16()
    }

    /// Returns the response headers.
    #[must_use]
    pub fn headers(&self) -> &HeaderMap {
        self.response.headers()
    }

    /// Returns a header's value, if it is present and ASCII text.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers().get(name)?.to_str().ok()
    }

    /// Returns the final URL, after redirects.
    #[must_use]
    pub fn url(&self) -> &Url {
        self.response.url()
    }

    /// Returns the final URL in a form that is safe to show in messages.
    #[must_use]
    pub fn shown(&self) -> String {
        shown(self.url())
    }

    /// Returns the number of body bytes received so far.
    #[must_use]
    pub fn received(&self) -> u64 {
        self.received
    }

    /// Classifies the status code. Returns `None` for 2xx and 304.
    #[must_use]
    pub fn failure(&self) -> Option<Failure> {
        let status = self.response.status();
        if status.is_success() || status == StatusCode::NOT_MODIFIED {
            return None;
        }
        let name = status.canonical_reason().unwrap_or("(unknown)");
        let mut message = format!("{} answered {} {name}", self.shown(), status.as_u16());
        let hint = match status.as_u16() {
            401 | 403 => self.access.hint(),
            404 => "; it does not exist",
            300..=399 => "; the hub can't follow this redirect",
            _ => "",
        };
        message.push_str(hint);
        let wait = retry_after(self.headers(), clock::now());
        Failure::of_status(status.as_u16(), wait, message.clone())
            .or_else(|| Some(Failure::transient(message)))
    }

    /// Returns the next chunk of the body, or `None` at the end.
    ///
    /// # Errors
    ///
    /// Transient if the connection breaks or the deadline passes.
    pub(crate) async fn chunk(&mut self) -> Result<Option<Vec<u8>>, Failure> {
        match timeout_at(self.deadline, self.response.chunk()).await {
            Ok(Ok(chunk)) => Ok(chunk.map(|chunk| {
                self.received += chunk.len() as u64;
                chunk.into()
            })),
            Ok(Err(error)) => Err(Failure::transient(format!(
                "the response of {} ended early, after {} bytes: {}",
                self.shown(),
                self.received,
                cause(&error)
            ))),
            Err(_) => Err(Failure::transient(format!(
                "{} sent only {} bytes within {:?}",
                self.shown(),
                self.received,
                self.timeout
            ))),
        }
    }

    /// Reads the whole body.
    ///
    /// # Errors
    ///
    /// The same as [`Answer::chunk`]. Also transient if the body is larger than `most` bytes.
    pub async fn whole(mut self, most: usize) -> Result<Vec<u8>, Failure> {
        let mut body = Vec::new();
        while let Some(chunk) = self.chunk().await? {
            if body.len() + chunk.len() > most {
                let shown = self.shown();
                return Err(Failure::transient(format!(
                    "{shown} answered with more than {most} bytes"
                )));
            }
            body.extend_from_slice(&chunk);
        }
        Ok(body)
    }
}

impl CredentialUse {
    fn hint(self) -> &'static str {
        match self {
            Self::Anonymous => "; it may need credentials (spec.secretRef), or it may not exist",
            Self::Given => "; the credentials may be wrong or lack rights, or it may not exist",
            Self::Withheld => {
                "; the request was redirected there, and the hub does not send credentials to another host"
            }
        }
    }
}

impl fmt::Debug for Http {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Http").field(&shown(&self.origin)).finish()
    }
}

impl fmt::Debug for Ask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Ask").field(&shown(&self.url)).finish()
    }
}

impl fmt::Debug for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (status, url) = (self.status(), self.shown());
        f.debug_tuple("Answer").field(&status).field(&url).finish()
    }
}

/// Parses the `Retry-After` header, which holds either seconds or an HTTP date.
#[must_use]
pub fn retry_after(headers: &HeaderMap, now: Timestamp) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return Some(Duration::from_secs(text.parse().unwrap_or(u64::MAX)));
    }
    let until = rfc2822::parse(text).ok()?.timestamp();
    Some(Duration::try_from(until.duration_since(now)).unwrap_or_default())
}

/// Returns the target of a redirect, or `None` if the response is not a redirect.
fn redirect_target(response: &Response, from: &Url) -> Result<Option<Url>, Failure> {
    if !matches!(response.status().as_u16(), 301 | 302 | 303 | 307 | 308) {
        return Ok(None);
    }
    let Some(location) = response.headers().get(LOCATION) else {
        return Ok(None);
    };
    let next = location.to_str().ok().and_then(|to| from.join(to).ok());
    let Some(mut next) = next else {
        let message = format!("{} redirects to an invalid URL", shown(from));
        return Err(Failure::transient(message));
    };
    let allowed = match next.scheme() {
        "https" => true,
        "http" => from.scheme() == "http",
        _ => false,
    };
    if !allowed || next.host().is_none() {
        let message = format!(
            "{} redirects to {}; the hub does not follow redirects from https to http, or to another scheme",
            shown(from),
            shown(&next)
        );
        return Err(Failure::terminal(Fault::SourceRejectedRequest, message));
    }
    // Never use credentials that come from a redirect.
    let _ = next.set_username("");
    let _ = next.set_password(None);
    Ok(Some(next))
}

/// Creates a client that follows no redirects and connects to no name that resolves to a link-local address. Before
/// each request, the caller must check [`is_link_local`] and [`proxy_of`]. Connecting may take half of `timeout`.
///
/// # Errors
///
/// InvalidCredentials if a certificate or key is unusable.
pub fn client(tls: &Tls, proxies: &Proxies, timeout: Duration) -> Result<Client, Failure> {
    // reqwest panics without a crypto provider. Installing one twice is harmless.
    clock::install_crypto();
    let built = client_builder(tls, proxies, timeout)?.build();
    let built = match built {
        // Plain HTTP should work in an image without CA certificates, so fall back to an empty trust store.
        Err(error) if tls.ca.is_none() => {
            tracing::warn!("the system's certificates can't be used: {}", cause(&error));
            client_builder(tls, proxies, timeout)?
                .tls_certs_only([])
                .build()
        }
        built => built,
    };
    built.map_err(|error| {
        Failure::transient(format!("can't create an HTTP client: {}", cause(&error)))
    })
}

fn client_builder(
    tls: &Tls,
    proxies: &Proxies,
    timeout: Duration,
) -> Result<ClientBuilder, Failure> {
    let invalid = |key: &str| {
        let message = format!("{key} can't be used");
        Failure::terminal(Fault::InvalidCredentials, message)
    };
    let proxies = proxies.clone();
    // `Http::send_request` reports an invalid proxy before it sends a request, so the error can be ignored here.
    let proxy = Proxy::custom(move |url| proxy_of(&proxies, url).ok().flatten());
    let mut builder = Client::builder()
        .user_agent(AGENT)
        .no_proxy()
        .proxy(proxy)
        .referer(false)
        .redirect(redirect::Policy::none())
        .dns_resolver(NoLinkLocalResolver)
        .connect_timeout(LONGEST_CONNECT.min(timeout / 2))
        .tls_danger_accept_invalid_certs(tls.skip_verify);
    if let Some((certificate, key)) = &tls.identity {
        let both = format!("{certificate}\n{}", key.reveal());
        let identity = Identity::from_pem(both.as_bytes());
        builder = builder.identity(identity.map_err(|_| invalid("tls.crt with tls.key"))?);
    }
    if let Some(ca) = &tls.ca {
        let authorities = Certificate::from_pem_bundle(ca.as_bytes());
        builder = builder.tls_certs_only(authorities.map_err(|_| invalid("ca.crt"))?);
    }
    Ok(builder)
}

/// Returns the proxy for a URL.
///
/// # Errors
///
/// The error names the invalid environment variable.
pub fn proxy_of(proxies: &Proxies, url: &Url) -> Result<Option<String>, String> {
    let host = url.host_str().unwrap_or_default();
    match proxies.of(url.scheme(), host, url.port())? {
        Some(proxy) if proxy.scheme_str() == Some("socks5") => {
            Err("proxy is a SOCKS proxy, which works only for API servers".to_owned())
        }
        proxy => Ok(proxy.map(|proxy| proxy.to_string())),
    }
}

/// Whether a request has failed because its host resolves only to link-local addresses.
#[must_use]
pub fn resolved_to_link_local(error: &reqwest::Error) -> bool {
    error_chain(error).any(<dyn Error>::is::<LinkLocalError>)
}

/// Whether a request has failed in the TLS protocol, for example because a certificate is not trusted.
#[must_use]
pub fn failed_in_tls(error: &reqwest::Error) -> bool {
    error_chain(error).any(|mut error| {
        // `source` skips the error that an I/O error wraps.
        while let Some(inner) = error.downcast_ref().and_then(std::io::Error::get_ref) {
            error = inner;
        }
        error.is::<rustls::Error>()
    })
}

fn connection_failure(url: &Url, error: &reqwest::Error) -> Failure {
    let shown = shown(url);
    if resolved_to_link_local(error) {
        let message = format!("{shown}: {LinkLocalError}");
        return Failure::terminal(Fault::SourceRejectedRequest, message);
    }
    let why = if error.is_timeout() {
        "it took too long to connect".to_owned()
    } else {
        cause(error)
    };
    Failure::transient(format!("{shown} can't be reached: {why}"))
}

/// Returns the innermost non-empty error message. The outer errors are too generic to help.
#[must_use]
pub(crate) fn cause(error: &(dyn Error + 'static)) -> String {
    let texts = error_chain(error).map(ToString::to_string);
    let last = texts.filter(|text| !text.is_empty()).last();
    last.unwrap_or_else(|| "unknown error".to_owned())
}

fn error_chain<'a>(
    error: &'a (dyn Error + 'static),
) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |error: &&'a (dyn Error + 'static)| {
        (*error).source()
    })
}

fn refuse_link_local(url: &Url) -> Result<(), Failure> {
    if is_link_local(url) {
        let message = format!("{}: {LinkLocalError}", shown(url));
        return Err(Failure::terminal(Fault::SourceRejectedRequest, message));
    }
    Ok(())
}
