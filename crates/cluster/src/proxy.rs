//! Selects the proxy for a server, with the rules of kubectl and all Go programs.
//!
//! | | |
//! |---|---|
//! | `HTTPS_PROXY`, `https_proxy` | the proxy for `https://` servers; the first one that is set counts |
//! | `HTTP_PROXY`, `http_proxy` | the same for `http://` |
//! | `NO_PROXY`, `no_proxy` | servers without a proxy, separated by commas |
//! | `localhost`, loopback addresses | never use a proxy |
//!
//! An entry of `NO_PROXY` is an address (`10.0.0.1`), a range (`10.0.0.0/8`), a domain with its subdomains
//! (`example.com`), only the subdomains (`.example.com`, `*.example.com`), or `*` for everything. All except ranges
//! can have a port (`example.com:6443`). Names are not resolved.

use std::net::IpAddr;

use http::Uri;
use windlass_api::hosts::is_in_cidr;

/// The proxy settings in an environment.
#[derive(Clone, Default)]
pub struct Proxies {
    https: Option<ProxyEnvVar>,
    http: Option<ProxyEnvVar>,
    direct: Vec<NoProxyRule>,
}

/// A variable and its value, which may contain a password.
#[derive(Clone)]
struct ProxyEnvVar {
    variable: &'static str,
    value: String,
}

/// Servers without a proxy.
#[derive(Clone, Debug, PartialEq)]
enum NoProxyRule {
    All,
    Range(IpAddr, u8),
    Address(IpAddr, Option<u16>),
    /// Names with this ending. `itself`: whether this includes the name without the leading dot.
    Names {
        end: String,
        itself: bool,
        port: Option<u16>,
    },
}

impl Proxies {
    /// The settings in the environment of this process.
    #[must_use]
    pub fn from_env() -> Self {
        Self::new(|name| std::env::var(name).ok())
    }

    /// The settings in an environment.
    #[must_use]
    pub fn new(variable: impl Fn(&str) -> Option<String>) -> Self {
        let first = |names: [&'static str; 2]| {
            names.into_iter().find_map(|name| {
                let value = variable(name)?.trim().to_owned();
                (!value.is_empty()).then_some(ProxyEnvVar {
                    variable: name,
                    value,
                })
            })
        };
        let direct = first(["NO_PROXY", "no_proxy"]).map_or_else(String::new, |found| found.value);
        Self {
            https: first(["HTTPS_PROXY", "https_proxy"]),
            http: first(["HTTP_PROXY", "http_proxy"]),
            direct: direct.split(',').filter_map(NoProxyRule::parse).collect(),
        }
    }

    /// The proxy for a server; none if it needs none.
    ///
    /// # Errors
    /// The variable does not contain the URL of a proxy. The message does not quote it.
    pub fn of(&self, scheme: &str, host: &str, port: Option<u16>) -> Result<Option<Uri>, String> {
        let (setting, usual) = match scheme {
            "https" => (&self.https, 443),
            "http" => (&self.http, 80),
            _ => return Ok(None),
        };
        match setting {
            Some(setting) if !self.is_direct(host, port.unwrap_or(usual)) => {
                let proxy = parse(&setting.value);
                proxy
                    .map(Some)
                    .map_err(|why| format!("{} {why}", setting.variable))
            }
            _ => Ok(None),
        }
    }

    fn is_direct(&self, host: &str, port: u16) -> bool {
        let host = host.trim_matches(['[', ']']).to_ascii_lowercase();
        let address = host
            .parse()
            .ok()
            .map(|address: IpAddr| address.to_canonical());
        host == "localhost"
            || address.is_some_and(|address| address.is_loopback())
            || self
                .direct
                .iter()
                .any(|direct| direct.matches(&host, address, port))
    }
}

impl NoProxyRule {
    fn parse(entry: &str) -> Option<Self> {
        let entry = entry.trim().to_ascii_lowercase();
        if entry == "*" {
            return Some(Self::All);
        }
        if let Some((address, bits)) = entry.split_once('/') {
            return Some(Self::Range(address.parse().ok()?, bits.parse().ok()?));
        }
        let (host, port) = match entry.rsplit_once(':') {
            Some((host, port)) if !host.contains(':') || host.ends_with(']') => {
                (host, Some(port.parse().ok()?))
            }
            _ => (entry.as_str(), None),
        };
        let host = host.trim_matches(['[', ']']);
        if let Ok(address) = host.parse() {
            return Some(Self::Address(address, port));
        }
        let host = host.strip_prefix('*').unwrap_or(host);
        let itself = !host.starts_with('.');
        let end = if itself {
            format!(".{host}")
        } else {
            host.to_owned()
        };
        (end.len() > 1).then_some(Self::Names { end, itself, port })
    }

    fn matches(&self, host: &str, address: Option<IpAddr>, port: u16) -> bool {
        match (self, address) {
            (Self::All, _) => true,
            (Self::Range(range, bits), Some(address)) => is_in_cidr(*range, *bits, address),
            (Self::Address(known, only), Some(address)) => {
                *known == address && only.is_none_or(|only| only == port)
            }
            (
                Self::Names {
                    end,
                    itself,
                    port: only,
                },
                None,
            ) => {
                (host.ends_with(end) || (*itself && host == &end[1..]))
                    && only.is_none_or(|only| only == port)
            }
            _ => false,
        }
    }
}

/// The URL of a proxy. Without a scheme, it uses plain HTTP. The error does not quote the text.
///
/// # Errors
/// The text is not such a URL.
pub(crate) fn parse(text: &str) -> Result<Uri, String> {
    let text = match text.split_once("://") {
        None => format!("http://{text}"),
        // `socks5h` makes the proxy resolve names. Our `socks5` does that too, so the two are equivalent.
        Some(("socks5h", rest)) => format!("socks5://{rest}"),
        Some(_) => text.to_owned(),
    };
    let parsed: Option<Uri> = text.parse().ok();
    let Some(uri) = parsed.filter(|uri| uri.host().is_some_and(|host| !host.is_empty())) else {
        return Err("is not a proxy URL such as http://proxy.example.com:3128".to_owned());
    };
    let has_password = uri
        .authority()
        .is_some_and(|authority| authority.as_str().contains('@'));
    match uri.scheme_str() {
        Some("socks5") if has_password => {
            Err("has credentials for a SOCKS proxy, which is not supported".to_owned())
        }
        Some("http" | "https" | "socks5") => Ok(uri),
        _ => Err("uses none of http, https and socks5".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxies(variables: &[(&str, &str)]) -> Proxies {
        Proxies::new(|name| {
            let found = variables.iter().find(|(known, _)| *known == name);
            found.map(|(_, value)| (*value).to_owned())
        })
    }

    fn chosen(variables: &[(&str, &str)], server: &str) -> String {
        let server: Uri = server.parse().unwrap();
        let proxies = proxies(variables);
        match proxies.of(
            server.scheme_str().unwrap(),
            server.host().unwrap(),
            server.port_u16(),
        ) {
            Ok(Some(proxy)) => proxy.to_string(),
            Ok(None) => "direct".to_owned(),
            Err(why) => why,
        }
    }

    #[test]
    fn proxy_variable_is_chosen_by_scheme_and_uppercase_wins() {
        for (variables, server, expected) in [
            (&[][..], "https://a", "direct"),
            (&[("HTTPS_PROXY", "http://p:1")], "https://a", "http://p:1/"),
            (&[("HTTPS_PROXY", "http://p:1")], "http://a", "direct"),
            (&[("http_proxy", "p:1")], "http://a", "http://p:1/"),
            (
                &[("https_proxy", "http://low"), ("HTTPS_PROXY", "http://up")],
                "https://a",
                "http://up/",
            ),
            (
                &[("https_proxy", "http://low"), ("HTTPS_PROXY", "")],
                "https://a",
                "http://low/",
            ),
            (
                &[("HTTPS_PROXY", "socks5h://p:1")],
                "https://a",
                "socks5://p:1/",
            ),
            (
                &[("HTTPS_PROXY", "ftp://u:hunter2@p")],
                "https://a",
                "HTTPS_PROXY uses none of http, https and socks5",
            ),
            (
                &[("https_proxy", "http://u:hunter2 @p")],
                "https://a",
                "https_proxy is not a proxy URL such as http://proxy.example.com:3128",
            ),
            (
                &[("HTTPS_PROXY", "http://u:hunter2 @p")],
                "https://127.0.0.1",
                "direct",
            ),
        ] {
            assert_eq!(chosen(variables, server), expected, "{server}");
        }
    }

    #[test]
    fn loopback_and_no_proxy_hosts_bypass_the_proxy() {
        for (entries, server, direct) in [
            ("", "localhost", true),
            ("", "127.8.0.1:6443", true),
            ("", "[::1]:6443", true),
            ("", "10.0.0.1", false),
            ("*", "a.example.com", true),
            ("10.0.0.0/8, 192.168.0.0/16,", "10.200.0.1:6443", true),
            ("10.0.0.0/8,192.168.0.0/16", "11.0.0.1", false),
            ("0.0.0.0/0", "11.0.0.1", true),
            ("10.0.0.1/32", "10.0.0.1", true),
            ("10.0.0.1/32", "10.0.0.2", false),
            ("10.0.0.1/33", "10.0.0.1", false),
            ("fd00::/8", "[fd12::1]:6443", true),
            ("fd00::/8", "[fe12::1]:6443", false),
            ("10.0.0.1", "10.0.0.1:6443", true),
            ("10.0.0.1:6443", "10.0.0.1:6443", true),
            ("10.0.0.1:6443", "10.0.0.1", false),
            ("fd00::1", "[fd00::1]", true),
            ("[fd00::1]:443", "[fd00::1]", true),
            ("[fd00::1]:80", "[fd00::1]", false),
            ("example.com", "example.com", true),
            ("Example.com", "api.EXAMPLE.com", true),
            ("example.com", "notexample.com", false),
            (".example.com", "api.example.com", true),
            (".example.com", "example.com", false),
            ("*.example.com", "api.example.com", true),
            ("*.example.com", "example.com", false),
            ("example.com:6443", "api.example.com:6443", true),
            ("example.com:6443", "api.example.com", false),
            (",,:80, no/host ,.,a b", "example.com", false),
        ] {
            let variables = [("HTTPS_PROXY", "http://p"), ("NO_PROXY", entries)];
            let chosen = chosen(&variables, &format!("https://{server}"));
            assert_eq!(
                chosen == "direct",
                direct,
                "{server} with {entries:?}: {chosen}"
            );
        }
    }
}
