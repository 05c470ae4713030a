//! Validates a repository's spec and Secrets, and turns them into a URL, credentials and TLS settings.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use reqwest::header::HeaderValue;
use serde_json::{Map, Value, json};
use url::{Host, Url};
use windlass_api::addon::RepositorySpec;
use windlass_status::{Digest, duration};

use crate::failure::{Failure, Fault};
use crate::link_local::is_link_local;

mod secret;
#[cfg(test)]
mod tests;

pub use self::secret::{optional_credentials, optional_tls};

/// The timeout of one read if the spec sets none.
pub(crate) const DEFAULT_TIMEOUT: Duration = Duration::from_mins(1);
/// The number of versions kept per chart if the spec sets no limit.
pub(crate) const DEFAULT_VERSIONS: usize = 250;

const TIMEOUTS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_mins(10));
/// Docker Hub's API host, followed by its aliases in URLs and in the config that `docker login` writes.
const DOCKER_HUB: [&str; 3] = ["registry-1.docker.io", "docker.io", "index.docker.io"];
const MOST_VERSIONS: i32 = 1000;

/// A secret string that never appears in logs, events, conditions or errors.
#[derive(Clone, PartialEq, Eq)]
pub struct Hidden(String);

impl Hidden {
    /// Wraps a secret.
    #[must_use]
    pub fn new(text: String) -> Self {
        Self(text)
    }

    /// Returns the secret, to send it to a server.
    #[must_use]
    pub(crate) fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Hidden {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(hidden)")
    }
}

/// The protocol of a repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// A classic repository: an `index.yaml` over HTTP.
    Helm,
    /// An OCI registry.
    Oci,
}

/// The credentials for a repository.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Credentials {
    /// HTTP basic authentication.
    Basic {
        /// The user name. It must not contain a colon.
        username: String,
        /// The password.
        password: Hidden,
    },
    /// A bearer token.
    Token(Hidden),
}

/// Builds the Authorization header. It is marked as sensitive, so that debug output hides it.
///
/// # Errors
///
/// InvalidCredentials if a token has characters that are not allowed in a header.
pub fn authorization(credentials: &Credentials) -> Result<HeaderValue, Failure> {
    let text = match credentials {
        Credentials::Basic { username, password } => {
            let pair = format!("{username}:{}", password.reveal());
            format!("Basic {}", STANDARD.encode(pair))
        }
        Credentials::Token(token) => format!("Bearer {}", token.reveal()),
    };
    let mut value = HeaderValue::from_str(&text).map_err(|_| {
        Failure::terminal(
            Fault::InvalidCredentials,
            "token contains characters that can't be sent in a header",
        )
    })?;
    value.set_sensitive(true);
    Ok(value)
}

/// The TLS settings for a repository.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Tls {
    /// CA certificates in PEM format, which replace the system's.
    pub ca: Option<String>,
    /// The client certificate and its key, both in PEM format.
    pub identity: Option<(String, Hidden)>,
    /// Whether to skip the verification of the server's certificate.
    pub skip_verify: bool,
}

/// The validated settings for reading a repository.
#[derive(Clone, PartialEq, Eq)]
pub struct Source {
    /// The repository's URL. Its scheme is http or https, even for a registry.
    pub url: Url,
    /// Whether the repository is classic or OCI.
    pub protocol: Protocol,
    /// The credentials, or `None` for anonymous access.
    pub credentials: Option<Credentials>,
    /// The CAs and the client certificate.
    pub tls: Tls,
    /// The charts to read. `None` means all charts (classic), or the chart in the URL (OCI).
    pub charts: Option<Vec<String>>,
    /// The timeout of one read.
    pub timeout: Duration,
    /// The number of versions to keep per chart, in addition to those in use.
    pub max_versions: usize,
    /// The digest of the URL, the chart list, the TLS settings and the Secrets.
    pub digest: Digest,
}

impl fmt::Debug for Source {
    /// Omits the URL's query, which may contain a token.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Source")
            .field("url", &shown(&self.url))
            .field("protocol", &self.protocol)
            .field("credentials", &self.credentials)
            .field("charts", &self.charts)
            .finish_non_exhaustive()
    }
}

/// Formats a URL for messages, without its query, fragment, user name and password.
#[must_use]
pub fn shown(url: &Url) -> String {
    let mut url = url.clone();
    url.set_query(None);
    url.set_fragment(None);
    // Clearing the credentials fails only for URLs that can't have any.
    let _ = url.set_username("");
    let _ = url.set_password(None);
    url.into()
}

/// The data of a Secret, decoded.
pub type SecretData = BTreeMap<String, Vec<u8>>;

impl Source {
    /// Builds a source from a spec and the Secrets that its `secretRef` and `certSecretRef` name.
    ///
    /// # Errors
    ///
    /// Terminal: UnsupportedRepositoryType, InvalidRepositoryUrl or InvalidCredentials. Messages never quote the URL or
    /// a Secret's values.
    pub fn of(
        spec: &RepositorySpec,
        credentials: Option<&SecretData>,
        certificates: Option<&SecretData>,
    ) -> Result<Self, Failure> {
        let (protocol, url) = read_url(spec)?;
        let credentials_of = |data| secret::parse_credentials(data, &url);
        let mut tls = certificates
            .map(secret::required_tls)
            .transpose()?
            .unwrap_or_default();
        tls.skip_verify = spec.insecure_skip_verify.unwrap_or(false);
        Ok(Self {
            credentials: credentials.map(credentials_of).transpose()?,
            tls,
            charts: spec.charts.clone(),
            timeout: timeout(spec),
            max_versions: max_versions(spec),
            digest: digest(spec, &url, credentials, certificates),
            protocol,
            url,
        })
    }
}

fn read_url(spec: &RepositorySpec) -> Result<(Protocol, Url), Failure> {
    let (scheme, rest) = spec.url.split_once("://").unwrap_or(("", &spec.url));
    let protocol = match scheme.to_ascii_lowercase().as_str() {
        "http" | "https" => Protocol::Helm,
        "oci" => Protocol::Oci,
        _ => {
            return Err(Failure::terminal(
                Fault::UnsupportedRepositoryType,
                "url must begin with https://, http:// or oci://",
            ));
        }
    };
    let text = match protocol {
        Protocol::Helm => spec.url.clone(),
        Protocol::Oci => format!("https://{rest}"),
    };
    if has_embedded_credentials(rest) {
        return Err(invalid_url_failure(
            "url contains a user name or password; put them in the Secret that secretRef names (if the path itself \
             has an @, write %40)",
        ));
    }
    let mut url = Url::parse(&text)
        .map_err(|error| invalid_url_failure(&format!("url is not valid: {error}")))?;
    if url.host_str().is_none_or(str::is_empty) {
        return Err(invalid_url_failure("url has no host"));
    }
    if is_link_local(&url) {
        return Err(invalid_url_failure(
            "url's host is a link-local address, which the hub does not contact",
        ));
    }
    url.set_fragment(None);
    match protocol {
        Protocol::Helm => Ok((protocol, url)),
        Protocol::Oci => Ok((protocol, registry_url(spec, url)?)),
    }
}

/// Whether the text after `://` seems to contain credentials. A slash in a password moves the `@` into the path. So an
/// `@` in the path is accepted only after a host name that has a dot and no port.
fn has_embedded_credentials(rest: &str) -> bool {
    let end = rest.find(['/', '?', '#', '\\']).unwrap_or(rest.len());
    let (authority, behind) = rest.split_at(end);
    let behind = behind.split(['?', '#']).next().unwrap_or_default();
    let plain = authority.contains('.') && !authority.contains(':');
    authority.contains('@') || (behind.contains('@') && !plain)
}

/// Validates an OCI URL, and chooses between https and plain HTTP.
fn registry_url(spec: &RepositorySpec, mut url: Url) -> Result<Url, Failure> {
    if url.query().is_some() {
        return Err(invalid_url_failure("an oci url can't have a query"));
    }
    let path = url.path().trim_matches('/').to_owned();
    if path.is_empty() && spec.charts.is_none() {
        return Err(invalid_url_failure(
            "url names no chart: use oci://host/path/chart, or list the charts in spec.charts",
        ));
    }
    if !path.is_empty() && !is_repository_name(&path) {
        return Err(invalid_url_failure(
            "url's path is not a valid repository name: use lower-case letters and digits, with single separators",
        ));
    }
    url.set_path(&path);
    // Docker Hub's API is not served at `docker.io`.
    if url
        .host_str()
        .is_some_and(|host| DOCKER_HUB.contains(&host))
    {
        let _ = url.set_host(Some(DOCKER_HUB[0]));
    }
    if spec.plain_http.unwrap_or_else(|| is_loopback(&url)) {
        // Changing https to http can't fail.
        let _ = url.set_scheme("http");
    }
    Ok(url)
}

/// Whether `name` is a valid repository name according to the OCI distribution specification.
#[must_use]
pub(crate) fn is_repository_name(name: &str) -> bool {
    name.len() <= 255 && name.split('/').all(is_valid_path_component)
}

fn is_valid_path_component(component: &str) -> bool {
    let alphanumeric = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let plain = |c: char| alphanumeric(c) || matches!(c, '.' | '_' | '-');
    let separators = component
        .split(alphanumeric)
        .filter(|text| !text.is_empty());
    component.starts_with(alphanumeric)
        && component.ends_with(alphanumeric)
        && component.chars().all(plain)
        && separators
            .into_iter()
            .all(|text| matches!(text, "." | "_" | "__") || text.bytes().all(|byte| byte == b'-'))
}

fn is_loopback(url: &Url) -> bool {
    match url.host() {
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        Some(Host::Domain(name)) => name == "localhost",
        None => false,
    }
}

fn invalid_url_failure(message: &str) -> Failure {
    Failure::terminal(Fault::InvalidRepositoryUrl, message)
}

fn timeout(spec: &RepositorySpec) -> Duration {
    let given = spec.timeout.as_deref().and_then(duration::parse);
    let given = given.and_then(|given| Duration::try_from(given).ok());
    let (least, most) = TIMEOUTS;
    given.map_or(DEFAULT_TIMEOUT, |given| given.clamp(least, most))
}

fn max_versions(spec: &RepositorySpec) -> usize {
    let given = spec.max_versions.map(|given| given.clamp(1, MOST_VERSIONS));
    given
        .and_then(|given| usize::try_from(given).ok())
        .unwrap_or(DEFAULT_VERSIONS)
}

fn digest(
    spec: &RepositorySpec,
    url: &Url,
    credentials: Option<&SecretData>,
    certificates: Option<&SecretData>,
) -> Digest {
    let charts: Option<BTreeSet<&String>> =
        spec.charts.as_ref().map(|charts| charts.iter().collect());
    let content = |data: &SecretData| {
        let hashed = |(key, value): (&String, &Vec<u8>)| {
            (key.clone(), json!(Digest::of_bytes(value).to_string()))
        };
        Value::Object(data.iter().map(hashed).collect::<Map<_, _>>())
    };
    Digest::of_json(&json!({
        "url": spec.url,
        "charts": charts,
        "insecureSkipVerify": spec.insecure_skip_verify.unwrap_or(false),
        // Use the resulting scheme, because the default of plainHTTP depends on the host.
        "scheme": url.scheme(),
        "credentials": credentials.map(content),
        "certificates": certificates.map(content),
    }))
}
