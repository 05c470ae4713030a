//! Decides from its headers whether a request comes from the dashboard's own pages.

use http::header::{COOKIE, HOST, ORIGIN};
use http::uri::Authority;
use http::{HeaderMap, Method};
use windlass_api::names::is_object_name;
use windlass_status::digest::Digest;

const LOOPBACK: [&str; 3] = ["localhost", "127.0.0.1", "[::1]"];

/// Why a request is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// Another site may have pointed its own name at this address (DNS rebinding).
    UnknownHost,
    CrossSite,
}

/// Parses one host name of `--dashboard-hosts`.
pub fn host_name(text: &str) -> Result<String, String> {
    let name = text.trim().to_ascii_lowercase();
    match is_object_name(&name) {
        true => Ok(name),
        false => {
            Err("use a host name without a scheme or port, such as fleet.example.com".to_owned())
        }
    }
}

/// A header's value, if it is text.
pub(crate) fn header(headers: &HeaderMap, name: impl http::header::AsHeaderName) -> Option<&str> {
    headers.get(name)?.to_str().ok()
}

pub(crate) fn cookie<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let lines = headers
        .get_all(COOKIE)
        .iter()
        .filter_map(|line| line.to_str().ok());
    let mut pairs = lines.flat_map(|line| line.split(';'));
    let value = pairs.find_map(|pair| pair.trim().strip_prefix(name)?.strip_prefix('='));
    value.filter(|value| !value.is_empty())
}

pub(crate) fn authority(headers: &HeaderMap) -> Option<Authority> {
    header(headers, HOST)?.parse().ok()
}

/// The host's name without the port, which port forwarding may change.
fn host(headers: &HeaderMap) -> Option<String> {
    Some(authority(headers)?.host().to_ascii_lowercase())
}

pub(crate) fn is_loopback(headers: &HeaderMap) -> bool {
    host(headers).is_some_and(|host| LOOPBACK.contains(&host.as_str()))
}

/// Rejects unknown hosts, and cross-site requests except links. `hosts` are allowed in addition to loopback names.
pub(crate) fn check_host_and_origin(
    method: &Method,
    headers: &HeaderMap,
    hosts: &[String],
) -> Result<(), Refusal> {
    if !is_loopback(headers) && !host(headers).is_some_and(|host| hosts.contains(&host)) {
        return Err(Refusal::UnknownHost);
    }
    let is_link = method == Method::GET && header(headers, "sec-fetch-dest") == Some("document");
    let is_own = match (header(headers, "sec-fetch-site"), header(headers, ORIGIN)) {
        (Some(site), _) => is_link || ["same-origin", "none"].contains(&site),
        // Browsers omit the Sec-Fetch headers on plain HTTP to other machines.
        (None, Some(origin)) => {
            origin.split_once("://").map(|(_, host)| host) == header(headers, HOST)
        }
        (None, None) => true,
    };
    is_own.then_some(()).ok_or(Refusal::CrossSite)
}

/// Derives the CSRF token for forms from a secret, so that no replica has to store the token.
pub(crate) fn form_token(secret: &[u8]) -> String {
    Digest::of_bytes(&[b"windlass dashboard form\0", secret].concat()).to_string()
}

/// Compares digests, so that the time of the comparison reveals nothing about the token.
pub(crate) fn is_same_token(expected: &str, given: &str) -> bool {
    Digest::of_bytes(expected.as_bytes()) == Digest::of_bytes(given.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::Refusal::{CrossSite, UnknownHost};
    use super::*;

    fn headers(lines: &str) -> HeaderMap {
        let pairs = lines.split(" | ").filter_map(|line| line.split_once(": "));
        pairs
            .map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()))
            .collect()
    }

    #[test]
    fn unknown_hosts_and_cross_site_requests_are_rejected() {
        for (method, lines, expected) in [
            ("GET", "host: 127.0.0.1:8082", Ok(())),
            ("GET", "host: LocalHost:9000", Ok(())),
            ("GET", "host: [::1]:8082", Ok(())),
            ("GET", "host: fleet.example.com", Ok(())),
            ("GET", "", Err(UnknownHost)),
            ("GET", "host: other.example.com:8082", Err(UnknownHost)),
            ("GET", "host: localhost.example.com", Err(UnknownHost)),
            (
                "GET",
                "host: localhost | sec-fetch-site: cross-site | sec-fetch-dest: document",
                Ok(()),
            ),
            (
                "GET",
                "host: localhost | sec-fetch-site: cross-site | sec-fetch-dest: iframe",
                Err(CrossSite),
            ),
            (
                "GET",
                "host: localhost | sec-fetch-site: same-site | sec-fetch-dest: empty",
                Err(CrossSite),
            ),
            (
                "POST",
                "host: localhost | sec-fetch-site: same-origin",
                Ok(()),
            ),
            (
                "POST",
                "host: localhost | sec-fetch-site: same-site | sec-fetch-dest: document",
                Err(CrossSite),
            ),
            (
                "POST",
                "host: localhost:8082 | origin: http://localhost:8082",
                Ok(()),
            ),
            (
                "POST",
                "host: localhost:8082 | origin: http://localhost:3000",
                Err(CrossSite),
            ),
            ("POST", "host: localhost | origin: null", Err(CrossSite)),
        ] {
            let hosts = ["fleet.example.com".to_owned()];
            assert_eq!(
                check_host_and_origin(&method.parse().unwrap(), &headers(lines), &hosts),
                expected,
                "{method} {lines}"
            );
        }
    }

    #[test]
    fn cookies_are_found_by_their_whole_name() {
        let headers = headers("cookie: ab=1; a=x=y | cookie: c=3; d=");
        for (name, expected) in [
            ("a", Some("x=y")),
            ("c", Some("3")),
            ("b", None),
            ("d", None),
        ] {
            assert_eq!(cookie(&headers, name), expected, "{name}");
        }
    }
}
