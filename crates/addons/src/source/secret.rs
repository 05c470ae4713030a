//! Parses the Secrets of a repository. Error messages name keys, but never values.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use rustls::{InconsistentKeys, RootCertStore};
use serde::Deserialize;
use std::collections::BTreeMap;
use url::Url;

use super::{Credentials, DOCKER_HUB, Hidden, SecretData, Tls, authorization};
use crate::failure::{Failure, Fault};

const DOCKER: &str = ".dockerconfigjson";

/// Reads the credentials. The order of preference is `username` and `password`, then `token`, then the entry for the
/// URL's host in `.dockerconfigjson`.
pub(super) fn parse_credentials(data: &SecretData, url: &Url) -> Result<Credentials, Failure> {
    if let Some(found) = optional_credentials(data)? {
        return Ok(found);
    }
    let Some(config) = trimmed_value(data, DOCKER)? else {
        return Err(invalid_secret_failure(
            "the Secret has neither username and password, nor token, nor .dockerconfigjson",
        ));
    };
    let found = docker_config_credentials(&config, url)?;
    authorization(&found)?;
    Ok(found)
}

/// Reads `username` and `password`, or else `token`, if the Secret has them.
///
/// # Errors
///
/// InvalidCredentials if they are incomplete, or can't be sent in a header.
pub fn optional_credentials(data: &SecretData) -> Result<Option<Credentials>, Failure> {
    let found = match (
        trimmed_value(data, "username")?,
        trimmed_value(data, "password")?,
    ) {
        (Some(username), Some(password)) => Some(basic_credentials(username, password)?),
        (Some(_), None) => {
            return Err(invalid_secret_failure(
                "the Secret has username but no password",
            ));
        }
        (None, Some(_)) => {
            return Err(invalid_secret_failure(
                "the Secret has password but no username",
            ));
        }
        (None, None) => {
            trimmed_value(data, "token")?.map(|token| Credentials::Token(Hidden::new(token)))
        }
    };
    found.as_ref().map(authorization).transpose()?;
    Ok(found)
}

/// Like [`optional_tls`], but the Secret must have one of the two.
pub(super) fn required_tls(data: &SecretData) -> Result<Tls, Failure> {
    let tls = optional_tls(data)?;
    if tls.ca.is_none() && tls.identity.is_none() {
        return Err(invalid_secret_failure(
            "the Secret has neither ca.crt nor tls.crt and tls.key",
        ));
    }
    Ok(tls)
}

/// Reads the CAs from `ca.crt`, and the client certificate from `tls.crt` and `tls.key`, if the Secret has them.
///
/// # Errors
///
/// InvalidCredentials if they are incomplete or unusable.
pub fn optional_tls(data: &SecretData) -> Result<Tls, Failure> {
    let ca = trimmed_value(data, "ca.crt")?;
    if let Some(ca) = &ca {
        check_ca_certificates(ca)?;
    }
    let identity = match (
        trimmed_value(data, "tls.crt")?,
        trimmed_value(data, "tls.key")?,
    ) {
        (Some(certificate), Some(key)) => {
            check_key_pair(&certificate, &key)?;
            Some((certificate, Hidden::new(key)))
        }
        (Some(_), None) => {
            return Err(invalid_secret_failure(
                "the Secret has tls.crt but no tls.key",
            ));
        }
        (None, Some(_)) => {
            return Err(invalid_secret_failure(
                "the Secret has tls.key but no tls.crt",
            ));
        }
        (None, None) => None,
    };
    Ok(Tls {
        ca,
        identity,
        skip_verify: false,
    })
}

fn invalid_secret_failure(message: impl Into<String>) -> Failure {
    Failure::terminal(Fault::InvalidCredentials, message)
}

/// Returns a key's value without trailing newlines, which `echo` adds. Returns `None` if it is absent or empty.
fn trimmed_value(data: &SecretData, key: &str) -> Result<Option<String>, Failure> {
    let Some(bytes) = data.get(key) else {
        return Ok(None);
    };
    let Ok(text) = str::from_utf8(bytes) else {
        return Err(invalid_secret_failure(format!(
            "{key} of the Secret is not text"
        )));
    };
    let text = text.trim_end_matches(['\r', '\n']);
    Ok((!text.is_empty()).then(|| text.to_owned()))
}

fn basic_credentials(username: String, password: String) -> Result<Credentials, Failure> {
    if username.contains(':') {
        return Err(invalid_secret_failure("username must not contain a colon"));
    }
    Ok(Credentials::Basic {
        username,
        password: Hidden::new(password),
    })
}

#[derive(Deserialize)]
struct DockerConfig {
    #[serde(default)]
    auths: BTreeMap<String, RegistryLogin>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct RegistryLogin {
    auth: Option<String>,
    username: Option<String>,
    password: Option<String>,
    registrytoken: Option<String>,
    identitytoken: Option<String>,
}

fn docker_config_credentials(config: &str, url: &Url) -> Result<Credentials, Failure> {
    // Drop serde_json's error, because it could quote a secret.
    let config: DockerConfig = serde_json::from_str(config).map_err(|_| {
        invalid_secret_failure(".dockerconfigjson of the Secret does not have Docker's format")
    })?;
    let fitting = config.auths.into_iter().filter_map(|(key, entry)| {
        let length = matching_path_length(&key, url)?;
        Some((length, entry))
    });
    let Some((_, entry)) = fitting.max_by_key(|(length, _)| *length) else {
        return Err(invalid_secret_failure(
            ".dockerconfigjson of the Secret has no entry for the url's host",
        ));
    };
    let set = |text: &Option<String>| text.as_ref().is_some_and(|text| !text.is_empty());
    if let Some(pair) = entry.auth.as_ref().filter(|auth| !auth.is_empty()) {
        let undecodable =
            || invalid_secret_failure("auth in .dockerconfigjson is not a user name and password");
        let pair = STANDARD.decode(pair.trim()).map_err(|_| undecodable())?;
        let pair = String::from_utf8(pair).map_err(|_| undecodable())?;
        let (username, password) = pair.split_once(':').ok_or_else(undecodable)?;
        if !password.is_empty() {
            return basic_credentials(username.to_owned(), password.to_owned());
        }
    }
    match (entry.username, entry.password) {
        (Some(username), Some(password)) if !username.is_empty() && !password.is_empty() => {
            basic_credentials(username, password)
        }
        _ if set(&entry.registrytoken) => Ok(Credentials::Token(Hidden::new(
            entry.registrytoken.unwrap_or_default(),
        ))),
        _ if set(&entry.identitytoken) => Err(invalid_secret_failure(
            ".dockerconfigjson has only an identity token for the url's host; give username and password",
        )),
        _ => Err(invalid_secret_failure(
            ".dockerconfigjson has neither auth nor username and password for the url's host",
        )),
    }
}

/// Matches a key of `.dockerconfigjson` against a URL. Keys look like `host`, `https://host/v1/` or `host/path`.
/// Returns the length of the matching path, so that the longest match can win.
fn matching_path_length(key: &str, url: &Url) -> Option<usize> {
    let key = key.split_once("://").map_or(key, |(_, rest)| rest);
    let (host, path) = key.split_once('/').unwrap_or((key, ""));
    let path = path.trim_end_matches('/');
    let path = if matches!(path, "v1" | "v2") {
        ""
    } else {
        path
    };
    let ours = url.path().trim_start_matches('/');
    let rest = ours.strip_prefix(path)?;
    let whole = path.is_empty() || rest.is_empty() || rest.starts_with('/');
    (whole && matches_url_host(host, url)).then_some(path.len())
}

fn matches_url_host(host: &str, url: &Url) -> bool {
    let name = url.host_str().unwrap_or_default();
    let port = url.port_or_known_default();
    let is_hub = |host: &str| DOCKER_HUB.contains(&&*host.to_ascii_lowercase());
    let same = |host: &str| host.eq_ignore_ascii_case(name) || is_hub(host) && is_hub(name);
    let (before, given) = match host.rsplit_once(':') {
        Some((before, port)) => (before, port.parse().ok()),
        None => (host, None),
    };
    (same(host) && url.port().is_none()) || (same(before) && given.is_some() && given == port)
}

fn check_ca_certificates(ca: &str) -> Result<(), Failure> {
    let bad = || invalid_secret_failure("ca.crt of the Secret is not a list of PEM certificates");
    let mut store = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(ca.as_bytes()) {
        store
            .add(certificate.map_err(|_| bad())?)
            .map_err(|_| bad())?;
    }
    if store.is_empty() { Err(bad()) } else { Ok(()) }
}

fn check_key_pair(certificate: &str, key: &str) -> Result<(), Failure> {
    let certificates: Result<Vec<_>, _> =
        CertificateDer::pem_slice_iter(certificate.as_bytes()).collect();
    let certificates = certificates
        .ok()
        .filter(|certificates| !certificates.is_empty())
        .ok_or_else(|| invalid_secret_failure("tls.crt of the Secret is not a PEM certificate"))?;
    let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).ok();
    let key = key
        .and_then(|key| any_supported_type(&key).ok())
        .ok_or_else(|| {
            invalid_secret_failure("tls.key of the Secret is not an unencrypted PEM private key")
        })?;
    match CertifiedKey::new(certificates, key).keys_match() {
        Ok(()) | Err(rustls::Error::InconsistentKeys(InconsistentKeys::Unknown)) => Ok(()),
        Err(rustls::Error::InconsistentKeys(_)) => Err(invalid_secret_failure(
            "tls.key of the Secret is not the key of tls.crt",
        )),
        Err(_) => Err(invalid_secret_failure(
            "tls.crt of the Secret can't be read",
        )),
    }
}
