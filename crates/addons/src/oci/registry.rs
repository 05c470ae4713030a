//! Sends authenticated requests to a registry, with token renewal and an anonymous fallback.

use std::time::Duration;

use parking_lot::MutexGuard;
use reqwest::Method;
use reqwest::header::{ACCEPT, HeaderValue, WWW_AUTHENTICATE};
use serde::Deserialize;
use tokio::sync::{Mutex, Semaphore};
use url::Url;
use windlass_cluster::clock::{self, Instant};
use windlass_status::Digest;

use super::challenge::{self, Bearer, Challenge};
use super::errors::{self, SecretRedactor};
use crate::failure::{Failure, Fault};
use crate::http::{self, Answer, Ask, Http};
use crate::source::{Credentials, Hidden};

/// Maximum number of concurrent requests.
pub(crate) const AT_ONCE: usize = 8;
/// Maximum size of a token response, in bytes.
const TOKEN_BYTES: usize = 1 << 20;
/// The default and minimum lifetime of a token in seconds, from the distribution token specification.
const TOKEN_LIFE: u64 = 60;
/// Maximum number of times that a request is sent: with the credentials, with a renewed token, anonymously, with a
/// renewed anonymous token, and once more if a concurrent request has changed the token.
const SENDS: usize = 5;

/// A client for one registry.
pub(crate) struct Registry<'a> {
    http: &'a Http,
    root: Url,
    credentials: Option<&'a Credentials>,
    challenge: Option<Challenge>,
    secrets: parking_lot::Mutex<SecretRedactor>,
    permits: Semaphore,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RegistryIdentity {
    Given,
    Anonymous,
}

/// The authentication state of one repository.
struct RepositoryAuthState {
    identity: RegistryIdentity,
    challenge: Option<Challenge>,
    /// The Authorization header to send. The outer `None` means that it has not been computed yet.
    authorization: Option<Option<HeaderValue>>,
    until: Option<Instant>,
    /// Incremented on each change, so that only one of several concurrently rejected requests renews the token.
    round: u32,
    /// The error with which the credentials were rejected.
    refused: Option<String>,
    /// Whether an anonymous request has succeeded.
    open: bool,
}

/// A client for one repository of a registry. A repository holds one chart.
pub(crate) struct Repository<'a> {
    registry: &'a Registry<'a>,
    name: String,
    access: Mutex<RepositoryAuthState>,
}

#[derive(Deserialize)]
struct RegistryTokenResponse {
    token: Option<String>,
    access_token: Option<String>,
    expires_in: Option<u64>,
}

impl<'a> Registry<'a> {
    /// Requests `/v2/` to get the registry's authentication challenge.
    ///
    /// # Errors
    ///
    /// Transient if the registry is unreachable or returns a transient error. Other error responses are ignored,
    /// because some registries serve repositories but not `/v2/`.
    pub(crate) async fn open(
        http: &'a Http,
        url: &Url,
        credentials: Option<&'a Credentials>,
    ) -> Result<Self, Failure> {
        let mut root = url.clone();
        root.set_query(None);
        root.set_fragment(None);
        root.set_path("/v2/");
        let mut registry = Self {
            http,
            root,
            credentials,
            challenge: None,
            secrets: parking_lot::Mutex::new(secrets_to_redact(credentials)),
            permits: Semaphore::new(AT_ONCE),
        };
        let ask = Ask::get(registry.root.clone());
        registry.challenge = http
            .retrying(async || {
                let answer = http.send(&ask).await?;
                match answer.failure() {
                    Some(failure) if failure.fault().is_none() => {
                        Err(registry.failure(answer).await)
                    }
                    _ => Ok(registry.challenge_of(&answer)),
                }
            })
            .await?;
        Ok(registry)
    }

    /// Returns the challenge in a response from the registry. Ignores a challenge from a redirect target, which could
    /// otherwise choose where the credentials are sent.
    fn challenge_of(&self, answer: &Answer) -> Option<Challenge> {
        if !http::same_origin(answer.url(), &self.root) {
            return None;
        }
        let headers = answer.headers().get_all(WWW_AUTHENTICATE).iter();
        challenge::choose(headers.filter_map(|value| value.to_str().ok()))
    }

    /// Converts an error response into a failure, with secrets redacted.
    pub(crate) async fn failure(&self, answer: Answer) -> Failure {
        let secrets = self.secrets().clone();
        errors::failure(answer, clock::now(), &secrets).await
    }

    fn secrets(&self) -> MutexGuard<'_, SecretRedactor> {
        self.secrets.lock()
    }

    /// Returns a client for the repository `name`.
    #[must_use]
    pub(crate) fn repository(&'a self, name: &str) -> Repository<'a> {
        let identity = match self.credentials {
            Some(_) => RegistryIdentity::Given,
            None => RegistryIdentity::Anonymous,
        };
        Repository {
            registry: self,
            name: name.to_owned(),
            access: Mutex::new(RepositoryAuthState {
                identity,
                challenge: self.challenge.clone(),
                authorization: None,
                until: None,
                round: 0,
                refused: None,
                open: false,
            }),
        }
    }
}

/// Collects the secrets to redact from messages, in case a server echoes them.
fn secrets_to_redact(credentials: Option<&Credentials>) -> SecretRedactor {
    let mut secrets = SecretRedactor::default();
    match credentials {
        Some(Credentials::Basic { password, .. }) => secrets.add(password.reveal()),
        Some(Credentials::Token(token)) => secrets.add(token.reveal()),
        None => {}
    }
    if let Some(header) = credentials.and_then(|given| http::authorization(given).ok())
        && let Some((_, value)) = header.to_str().unwrap_or_default().split_once(' ')
    {
        secrets.add(value);
    }
    secrets
}

enum TokenExchangeError {
    /// The token endpoint denied access.
    Refused(String),
    Failed(Failure),
}

impl From<Failure> for TokenExchangeError {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

struct RequestAuth {
    authorization: Option<HeaderValue>,
    identity: RegistryIdentity,
    round: u32,
}

impl Repository<'_> {
    /// Returns the URL of a path in the repository, such as `tags/list`.
    ///
    /// # Errors
    ///
    /// InvalidRepositoryURL if the result is not a valid URL.
    pub(crate) fn url(&self, path: &str) -> Result<Url, Failure> {
        let path = format!("{}/{path}", self.name);
        self.registry.root.join(&path).map_err(|_| {
            let message = format!("{path} does not make a valid URL");
            Failure::terminal(Fault::InvalidRepositoryUrl, message)
        })
    }

    /// Sends a request with the credentials, and retries anonymously if they are rejected.
    ///
    /// # Errors
    ///
    /// AuthenticationFailed if both attempts are rejected; the message has both errors. Other error responses are
    /// returned as `Ok`.
    pub(crate) async fn send(
        &self,
        method: Method,
        url: Url,
        accept: &'static str,
    ) -> Result<Answer, Failure> {
        let mut ask = Ask::get(url);
        ask.method = method;
        ask.headers.insert(ACCEPT, HeaderValue::from_static(accept));
        let _permit = self.registry.permits.acquire().await;
        let mut renewed = None;
        for _ in 0..SENDS {
            let ticket = self.current_auth().await?;
            ask.authorization = ticket.authorization.clone();
            let mut answer = self.registry.http.send(&ask).await?;
            if ticket.identity == RegistryIdentity::Anonymous {
                answer = answer.sent_to_stranger();
            }
            if self.accept_response(&answer, &ticket).await {
                return Ok(answer);
            }
            // Renew the token at most once per identity, and only after a 401.
            let renew = answer.status() == 401 && renewed != Some(ticket.identity);
            renewed = Some(ticket.identity);
            self.handle_auth_rejection(answer, &ticket, renew).await?;
        }
        let message = format!(
            "{} rejects every token that it issues",
            http::shown(&ask.url)
        );
        Err(Failure::terminal(Fault::AuthenticationFailed, message))
    }

    /// Converts an error response into a failure, with secrets redacted.
    pub(crate) async fn failure(&self, answer: Answer) -> Failure {
        self.registry.failure(answer).await
    }

    /// Downloads a blob of at most `most` bytes, and verifies its digest.
    ///
    /// # Errors
    ///
    /// Transient if the blob is too large or has another digest. An error response is classified by its status.
    pub(crate) async fn blob(&self, digest: &str, most: usize) -> Result<Vec<u8>, Failure> {
        let Some(wanted) = sha256(digest) else {
            let message = format!("{}: a blob has no SHA-256 digest", self.name);
            return Err(Failure::transient(message));
        };
        let url = self.url(&format!("blobs/sha256:{wanted}"))?;
        let shown = http::shown(&url);
        let answer = self.send(Method::GET, url, "*/*").await?;
        if answer.status() != 200 {
            return Err(self.failure(answer).await);
        }
        let body = answer.whole(most).await?;
        if Digest::of_bytes(&body) != wanted {
            let message = format!("{shown}: the response has a different digest");
            return Err(Failure::Mismatch(message));
        }
        Ok(body)
    }

    pub(crate) async fn request_manifest(
        &self,
        method: Method,
        reference: &str,
    ) -> Result<Answer, Failure> {
        let url = self.url(&format!("manifests/{reference}"))?;
        self.send(method, url, super::manifest::ACCEPT).await
    }

    /// Whether the response is final. Returns false if access was denied.
    async fn accept_response(&self, answer: &Answer, ticket: &RequestAuth) -> bool {
        // A redirect target got no credentials, so its 401 or 403 doesn't mean that they are wrong.
        let ours = http::same_origin(answer.url(), &self.registry.root);
        let refused = ours && matches!(answer.status(), 401 | 403);
        if ticket.identity == RegistryIdentity::Given {
            return !refused;
        }
        let mut access = self.access.lock().await;
        if answer.failure().is_none() {
            access.open = true;
        }
        // If the credentials were rejected and no anonymous request has succeeded, blame the credentials. Registries
        // may hide a private repository behind other errors, such as 404.
        let hidden = answer.failure().is_some_and(|why| why.fault().is_some())
            && access.refused.is_some()
            && !access.open;
        !refused && !hidden
    }

    async fn current_auth(&self) -> Result<RequestAuth, Failure> {
        let mut access = self.access.lock().await;
        let expired = access
            .until
            .is_some_and(|until| clock::monotonic() >= until);
        if access.authorization.is_none() || expired {
            self.authorize(&mut access).await?;
        }
        Ok(RequestAuth {
            authorization: access.authorization.clone().flatten(),
            identity: access.identity,
            round: access.round,
        })
    }

    /// Handles a rejected request: renews the token, or else falls back to anonymous access, or else fails.
    async fn handle_auth_rejection(
        &self,
        answer: Answer,
        ticket: &RequestAuth,
        renew: bool,
    ) -> Result<(), Failure> {
        let fresh = self.registry.challenge_of(&answer);
        let mut access = self.access.lock().await;
        if access.round != ticket.round {
            return Ok(());
        }
        if fresh.is_some() {
            access.challenge = fresh;
        }
        let exchanges = matches!(access.challenge, Some(Challenge::Bearer(_)));
        if renew && exchanges && !self.uses_static_token(&access) {
            return self.authorize(&mut access).await;
        }
        let failure = self.failure(answer).await;
        if failure.fault().is_none() {
            return Err(failure);
        }
        self.fall_back_to_anonymous(&mut access, failure.to_string())?;
        self.authorize(&mut access).await
    }

    /// Switches to anonymous access, or fails if access is already anonymous.
    fn fall_back_to_anonymous(
        &self,
        access: &mut RepositoryAuthState,
        why: String,
    ) -> Result<(), Failure> {
        let message = match (access.identity, &access.refused) {
            (RegistryIdentity::Given, _) => {
                access.identity = RegistryIdentity::Anonymous;
                access.refused = Some(why);
                return Ok(());
            }
            (RegistryIdentity::Anonymous, Some(before)) => {
                format!(
                    "the registry rejected the credentials ({before}), and the request also failed without them \
                     ({why})"
                )
            }
            (RegistryIdentity::Anonymous, None) => why,
        };
        Err(Failure::terminal(Fault::AuthenticationFailed, message))
    }

    /// Whether the credentials are a token from the user's Secret. Such a token can't be exchanged at a token endpoint.
    fn uses_static_token(&self, access: &RepositoryAuthState) -> bool {
        access.identity == RegistryIdentity::Given
            && matches!(self.registry.credentials, Some(Credentials::Token(_)))
    }

    /// Recomputes the Authorization header, and fetches a new token if needed.
    async fn authorize(&self, access: &mut RepositoryAuthState) -> Result<(), Failure> {
        loop {
            access.round += 1;
            access.until = None;
            let given = self
                .registry
                .credentials
                .filter(|_| access.identity == RegistryIdentity::Given);
            let header = match (&access.challenge, given) {
                (Some(Challenge::Bearer(bearer)), given) if !self.uses_static_token(access) => {
                    match self.fetch_token(bearer, given).await {
                        Ok((header, life)) => {
                            access.until = Some(clock::monotonic() + life);
                            Some(header)
                        }
                        Err(TokenExchangeError::Failed(failure)) => return Err(failure),
                        Err(TokenExchangeError::Refused(why)) => {
                            self.fall_back_to_anonymous(access, why)?;
                            continue;
                        }
                    }
                }
                (_, Some(given)) => Some(http::authorization(given)?),
                (_, None) => None,
            };
            access.authorization = Some(header);
            return Ok(());
        }
    }

    /// Fetches a token. Returns its Authorization header and its lifetime.
    async fn fetch_token(
        &self,
        bearer: &Bearer,
        given: Option<&Credentials>,
    ) -> Result<(HeaderValue, Duration), TokenExchangeError> {
        let mut url = challenge::realm(&bearer.realm, &self.registry.root).map_err(|why| {
            let message = format!(
                "{} requires a token from an endpoint that the hub does not contact, because its URL {why}",
                http::shown(&self.registry.root)
            );
            Failure::terminal(Fault::SourceRejectedRequest, message)
        })?;
        let scope = challenge::scope(&self.name, bearer.scope.as_deref());
        url.query_pairs_mut().append_pair("scope", &scope);
        if let Some(service) = &bearer.service {
            url.query_pairs_mut().append_pair("service", service);
        }
        let mut ask = Ask::get(url);
        ask.authorization = given.map(http::authorization).transpose()?;
        let answer = self.registry.http.send(&ask).await?;
        if answer.status() != 200 {
            let status = answer.status();
            let failure = self.failure(answer).await;
            return Err(match (status, failure.fault()) {
                (400 | 401 | 403, Some(_)) => TokenExchangeError::Refused(failure.to_string()),
                _ => TokenExchangeError::Failed(failure),
            });
        }
        let shown = answer.shown();
        let body = answer.whole(TOKEN_BYTES).await?;
        let unusable = || Failure::transient(format!("{shown} did not return a usable token"));
        let (token, life) = read_token(&body).ok_or_else(unusable)?;
        self.registry.secrets().add(token.reveal());
        let header = http::authorization(&Credentials::Token(token)).map_err(|_| unusable())?;
        Ok((header, life))
    }
}

fn read_token(body: &[u8]) -> Option<(Hidden, Duration)> {
    let token: RegistryTokenResponse = serde_json::from_slice(body).ok()?;
    let life = token.expires_in.unwrap_or(TOKEN_LIFE).max(TOKEN_LIFE);
    let text = [token.token, token.access_token]
        .into_iter()
        .flatten()
        .find(|text| !text.is_empty())?;
    // Renew 5 seconds early, so that the token doesn't expire during a request.
    Some((Hidden::new(text), Duration::from_secs(life.min(86_400) - 5)))
}

/// Parses a digest of the form `sha256:HEX`.
#[must_use]
pub(crate) fn sha256(text: &str) -> Option<Digest> {
    text.strip_prefix("sha256:")?.parse().ok()
}
