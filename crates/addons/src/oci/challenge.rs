//! Parses a registry's `WWW-Authenticate` header (RFC 9110, 11.6.1), and decides which token endpoints are allowed.

use std::net::IpAddr;

use url::{Host, Url};

use crate::http;

/// An authentication scheme that a registry offers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Challenge {
    /// User name and password.
    Basic,
    /// A token from the given endpoint.
    Bearer(Bearer),
}

/// The parameters of a Bearer challenge.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub(crate) struct Bearer {
    /// The URL of the token endpoint, as the registry sent it.
    pub realm: String,
    /// The registry's name, to pass to the token endpoint.
    pub service: Option<String>,
    /// The scope that the registry requires.
    pub scope: Option<String>,
}

/// Picks a challenge from all `WWW-Authenticate` values, or returns `None` if none is supported. Prefers Bearer to
/// Basic, because a token has a narrower scope.
pub(crate) fn choose<'a>(headers: impl Iterator<Item = &'a str>) -> Option<Challenge> {
    let mut basic = false;
    for header in headers {
        for (scheme, params) in parse_schemes(header) {
            if scheme.eq_ignore_ascii_case("basic") {
                basic = true;
            } else if scheme.eq_ignore_ascii_case("bearer")
                && let Some(bearer) = parse_bearer(params)
            {
                return Some(Challenge::Bearer(bearer));
            }
        }
    }
    basic.then_some(Challenge::Basic)
}

type Params = Vec<(String, String)>;

fn parse_bearer(params: Params) -> Option<Bearer> {
    let mut found = Bearer::default();
    for (name, value) in params {
        match name.to_ascii_lowercase().as_str() {
            "realm" => found.realm = value,
            "service" => found.service = Some(value),
            "scope" => found.scope = Some(value),
            _ => {}
        }
    }
    (!found.realm.is_empty()).then_some(found)
}

/// Parses a header into schemes and their parameters. Skips malformed parts.
fn parse_schemes(header: &str) -> Vec<(&str, Params)> {
    let mut found: Vec<(&str, Params)> = Vec::new();
    let mut rest = header;
    loop {
        rest = rest.trim_start_matches([' ', '\t', ',']);
        if rest.is_empty() {
            return found;
        }
        let (name, after) = split_token(rest);
        if name.is_empty() {
            // Skip an invalid token, up to the next comma.
            rest = rest.find(',').map_or("", |at| rest.get(at..).unwrap_or(""));
            continue;
        }
        match after.trim_start().strip_prefix('=') {
            Some(value) => {
                let (value, after) = split_param_value(value.trim_start());
                if let Some((_, params)) = found.last_mut() {
                    params.push((name.to_owned(), value));
                }
                rest = after;
            }
            None => {
                found.push((name, Params::new()));
                rest = after;
            }
        }
    }
}

fn split_token(text: &str) -> (&str, &str) {
    let end = text.find(|c: char| !(c.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(c)));
    text.split_at(end.unwrap_or(text.len()))
}

fn split_param_value(text: &str) -> (String, &str) {
    let Some(quoted) = text.strip_prefix('"') else {
        let end = text.find([',', ' ']).unwrap_or(text.len());
        let (value, rest) = text.split_at(end);
        return (value.to_owned(), rest);
    };
    let mut value = String::new();
    let mut chars = quoted.chars();
    while let Some(next) = chars.next() {
        match next {
            '"' => break,
            '\\' => value.extend(chars.next()),
            other => value.push(other),
        }
    }
    (value, chars.as_str())
}

/// Parses the URL of a token endpoint, or returns the reason why it is not allowed.
///
/// The endpoint may be on any host, because registries commonly use a separate one. It must use https unless the
/// registry uses plain HTTP. It must not be link-local (cloud metadata), and may be a loopback address only if the
/// registry is one.
pub(crate) fn realm(text: &str, registry: &Url) -> Result<Url, &'static str> {
    let url = Url::parse(text).map_err(|_| "is not valid")?;
    if !url.username().is_empty() || url.password().is_some() {
        return Err("contains a user name");
    }
    match (url.scheme(), registry.scheme()) {
        ("https", _) | ("http", "http") => {}
        ("http", _) => return Err("does not use https"),
        _ => return Err("uses neither https nor http"),
    }
    reachable(&url, registry)?;
    Ok(url)
}

/// Checks a URL that `server` has supplied. Rejects link-local hosts, and loopback hosts unless `server` is one too.
pub(crate) fn reachable(url: &Url, server: &Url) -> Result<(), &'static str> {
    if url.host().is_none() {
        return Err("has no host");
    }
    if http::is_link_local(url) {
        return Err("is a link-local address");
    }
    if is_loopback(url) && !is_loopback(server) {
        return Err("is a loopback address");
    }
    Ok(())
}

fn host_ip(url: &Url) -> Option<IpAddr> {
    match url.host()? {
        Host::Ipv4(address) => Some(IpAddr::V4(address)),
        Host::Ipv6(address) => Some(address.to_canonical()),
        Host::Domain(_) => None,
    }
}

/// Whether a URL's host is a loopback address or `localhost`.
#[must_use]
pub(crate) fn is_loopback(url: &Url) -> bool {
    match host_ip(url) {
        Some(address) => address.is_loopback(),
        None => matches!(url.host_str(), Some("localhost")),
    }
}

/// Builds the scope for a token request: `pull`, plus `metadata_read` if the registry requires it. Azure does so for
/// listing tags. The scope never includes write access.
#[must_use]
pub(crate) fn scope(repository: &str, wanted: Option<&str>) -> String {
    let mut actions = vec!["pull"];
    for scope in wanted.unwrap_or_default().split(' ') {
        let parts = scope
            .strip_prefix("repository:")
            .and_then(|rest| rest.rsplit_once(':'));
        if let Some((name, wanted)) = parts
            && name == repository
        {
            let extra = wanted
                .split(',')
                .filter(|action| *action == "metadata_read");
            actions.extend(extra);
        }
    }
    actions.dedup();
    format!("repository:{repository}:{}", actions.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bearer(realm: &str, service: Option<&str>, scope: Option<&str>) -> Option<Challenge> {
        Some(Challenge::Bearer(Bearer {
            realm: realm.to_owned(),
            service: service.map(str::to_owned),
            scope: scope.map(str::to_owned),
        }))
    }

    #[test]
    fn usable_bearer_challenge_is_preferred_to_basic() {
        let hub = "https://auth.docker.io/token";
        let cases: &[(&[&str], Option<Challenge>)] = &[
            (&[], None),
            (&[""], None),
            (&["Basic realm=\"Registry Realm\""], Some(Challenge::Basic)),
            (&["basic"], Some(Challenge::Basic)),
            (&["Digest realm=\"x\", nonce=\"Basic\""], None),
            (
                &[
                    "Bearer realm=\"https://auth.docker.io/token\",service=\"registry.docker.io\",scope=\"repository:a/b:pull\"",
                ],
                bearer(hub, Some("registry.docker.io"), Some("repository:a/b:pull")),
            ),
            (
                &["BEARER Service=s , REALM = \"https://auth.docker.io/token\""],
                bearer(hub, Some("s"), None),
            ),
            (
                &["Basic realm=\"x\", Bearer realm=\"https://auth.docker.io/token\""],
                bearer(hub, None, None),
            ),
            (
                &[
                    "Basic realm=\"x\"",
                    "Bearer realm=https://auth.docker.io/token",
                ],
                bearer(hub, None, None),
            ),
            (
                &["Negotiate YWJj==, Basic realm=\"x\""],
                Some(Challenge::Basic),
            ),
            (
                &["Bearer realm=\"a \\\"b\\\", c\", scope=\"repository:a:pull,push\""],
                bearer("a \"b\", c", None, Some("repository:a:pull,push")),
            ),
            // A Bearer challenge without a realm is unusable.
            (&["Bearer service=\"x\""], None),
            (&["Bearer service=\"x\", Basic"], Some(Challenge::Basic)),
            (
                &["\"\"\", ;;, Basic realm=\"unfinished"],
                Some(Challenge::Basic),
            ),
        ];
        for (headers, expected) in cases {
            assert_eq!(choose(headers.iter().copied()), *expected, "{headers:?}");
        }
    }

    #[test]
    fn unsafe_token_endpoints_are_rejected() {
        let cases = [
            ("https://ghcr.io", "https://ghcr.io/token", Ok(())),
            (
                "https://registry-1.docker.io",
                "https://auth.docker.io/token",
                Ok(()),
            ),
            (
                "https://harbor.corp",
                "http://harbor.corp/service/token",
                Err("does not use https"),
            ),
            (
                "http://127.0.0.1:5000",
                "http://127.0.0.1:5001/token",
                Ok(()),
            ),
            ("http://registry.corp", "http://auth.corp/token", Ok(())),
            (
                "https://registry.corp",
                "ftp://auth.corp/token",
                Err("uses neither https nor http"),
            ),
            ("https://registry.corp", "/token", Err("is not valid")),
            (
                "https://registry.corp",
                "https://u:p@auth.corp/",
                Err("contains a user name"),
            ),
            (
                "https://registry.corp",
                "https://169.254.169.254/",
                Err("is a link-local address"),
            ),
            (
                "http://registry.corp",
                "http://[fe80::1]/",
                Err("is a link-local address"),
            ),
            (
                "http://registry.corp",
                "http://[::ffff:169.254.169.254]/",
                Err("is a link-local address"),
            ),
            (
                "http://registry.corp",
                "http://[fd00:ec2::254]/",
                Err("is a link-local address"),
            ),
            (
                "http://registry.corp",
                "http://127.0.0.1/",
                Err("is a loopback address"),
            ),
            (
                "https://registry.corp",
                "https://localhost/",
                Err("is a loopback address"),
            ),
            // 169.254.169.254 in hexadecimal.
            (
                "http://registry.corp",
                "http://0xa9fea9fe/",
                Err("is a link-local address"),
            ),
        ];
        for (registry, text, expected) in cases {
            let registry = Url::parse(registry).unwrap();
            assert_eq!(realm(text, &registry).map(drop), expected, "{text}");
        }
    }

    #[test]
    fn token_scope_requests_only_read_access() {
        let cases = [
            (None, "repository:a/b:pull"),
            (Some("repository:a/b:pull"), "repository:a/b:pull"),
            (
                Some("repository:a/b:pull,push,delete"),
                "repository:a/b:pull",
            ),
            (Some("repository:other:pull"), "repository:a/b:pull"),
            (Some("registry:catalog:*"), "repository:a/b:pull"),
            (
                Some("repository:a/b:metadata_read"),
                "repository:a/b:pull,metadata_read",
            ),
        ];
        for (wanted, expected) in cases {
            assert_eq!(scope("a/b", wanted), expected);
        }
    }

    proptest::proptest! {
        #[test]
        fn challenge_is_found_after_a_malformed_header(before in "[a-z=\"\\\\ ,;]{0,40}") {
            // An unclosed quote swallows the rest of its header, but must not affect the next header.
            let headers = [before.as_str(), "Bearer realm=\"https://auth.example/\""];
            let found = choose(headers.into_iter());
            proptest::prop_assert!(matches!(found, Some(Challenge::Bearer(_))));
        }
    }
}
