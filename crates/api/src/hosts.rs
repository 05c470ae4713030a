//! Lists of the hosts that credentials may go to (docs/reference/credential-providers.md#allowed-hosts).

use std::net::IpAddr;

/// A list of allowed hosts. An empty one allows none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AllowedHosts(Vec<AllowedHostEntry>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct AllowedHostEntry {
    hosts: HostPattern,
    /// `None` allows all ports.
    port: Option<u16>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum HostPattern {
    Name(String),
    /// All names below a domain. The text begins with a dot.
    Below(String),
    Range(IpAddr, u8),
}

impl AllowedHosts {
    /// Reads names, names that begin with `*.`, IP addresses and CIDR ranges. All but ranges can have a port.
    pub fn new(entries: &[String]) -> Result<Self, String> {
        let read = |text: &String| {
            AllowedHostEntry::new(&text.trim().to_ascii_lowercase()).ok_or_else(|| {
                format!(
                    "allowedHosts has {text:?}; use a host such as api.example.com:6443, *.example.com or 10.0.0.0/16"
                )
            })
        };
        entries.iter().map(read).collect::<Result<_, _>>().map(Self)
    }

    /// Whether the list has a host, which is written as in a URL.
    #[must_use]
    pub fn allows(&self, host: &str, port: u16) -> bool {
        let address = parse_ip(host);
        let name = host.trim_end_matches('.').to_ascii_lowercase();
        self.0.iter().any(|entry| {
            let has_host = match (&entry.hosts, address) {
                (HostPattern::Range(range, bits), Some(address)) => {
                    is_in_cidr(*range, *bits, address)
                }
                (HostPattern::Name(own), None) => name == *own,
                (HostPattern::Below(domain), None) => name.ends_with(domain) && is_name(&name),
                _ => false,
            };
            has_host && entry.port.is_none_or(|own| own == port)
        })
    }
}

impl AllowedHostEntry {
    fn new(text: &str) -> Option<Self> {
        if let Some((range, bits)) = text.split_once('/') {
            let (range, bits) = (parse_ip(range)?, bits.parse().ok()?);
            let hosts = (1..=address_bits(range)).contains(&bits);
            let hosts = hosts.then_some(HostPattern::Range(range, bits))?;
            return Some(Self { hosts, port: None });
        }
        let (host, port) = match text.rsplit_once(':').filter(|_| parse_ip(text).is_none()) {
            Some((host, port)) => (host, Some(port.parse().ok()?)),
            None => (text, None),
        };
        let name = host.trim_end_matches('.');
        let hosts = match (parse_ip(host), name.strip_prefix("*.")) {
            (Some(address), _) => HostPattern::Range(address, address_bits(address)),
            (None, Some(domain)) if is_name(domain) => HostPattern::Below(format!(".{domain}")),
            (None, None) if is_name(name) => HostPattern::Name(name.to_owned()),
            _ => return None,
        };
        Some(Self { hosts, port })
    }
}

/// The IP address that a host is, if it is one.
#[must_use]
pub fn parse_ip(host: &str) -> Option<IpAddr> {
    let bare = host.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
    bare.unwrap_or(host).parse().ok()
}

const fn address_bits(address: IpAddr) -> u8 {
    if address.is_ipv4() { 32 } else { 128 }
}

/// Whether a text is one label of a host name.
#[must_use]
pub fn is_dns_label(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    !text.is_empty() && text.bytes().all(is_allowed)
}

/// Whether a text is a host name or an IPv4 address.
#[must_use]
pub fn is_name(text: &str) -> bool {
    text.split('.').all(is_dns_label)
}

/// Whether the first bits of two addresses are equal.
#[must_use]
pub fn is_in_cidr(range: IpAddr, bits: u8, address: IpAddr) -> bool {
    let differ = |differing: u128, all: u32| {
        all.checked_sub(bits.into())
            .is_none_or(|rest| differing.checked_shr(rest).unwrap_or(0) != 0)
    };
    match (range, address) {
        (IpAddr::V4(range), IpAddr::V4(address)) => {
            !differ((u32::from(range) ^ u32::from(address)).into(), 32)
        }
        (IpAddr::V6(range), IpAddr::V6(address)) => {
            !differ(u128::from(range) ^ u128::from(address), 128)
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_allows_only_its_hosts() {
        for (entry, host, port, expected) in [
            ("api.example.com", "API.example.com.", 443, true),
            ("api.example.com", "api.example.com.other.test", 443, false),
            ("api.example.com", "xapi.example.com", 443, false),
            (" Api.example.com:6443", "api.example.com", 6443, true),
            ("api.example.com:6443", "api.example.com", 443, false),
            ("*.example.com", "a.b.example.com", 443, true),
            ("*.example.com", "example.com", 443, false),
            ("*.example.com", "badexample.com", 443, false),
            ("*.example.com", "other.test/.example.com", 443, false),
            ("*.0.0.1", "10.0.0.1", 443, false),
            ("10.1.0.0/16", "10.1.200.3", 443, true),
            ("10.1.0.0/16", "10.2.0.3", 443, false),
            ("10.1.0.0/16", "10.1.0.3.example.com", 443, false),
            ("127.0.0.1:80", "127.0.0.1", 80, true),
            ("127.0.0.1", "127.0.0.2", 80, false),
            ("fd00::1", "[fd00:0::1]", 443, true),
            ("[fd00::1]:6443", "[fd00::1]", 443, false),
            ("fd00::/8", "[fd12::1]", 443, true),
        ] {
            let hosts = AllowedHosts::new(&[entry.to_owned()]).unwrap();
            assert_eq!(hosts.allows(host, port), expected, "{entry} {host}:{port}");
        }
        assert!(!AllowedHosts::default().allows("example.com", 443));
    }

    #[test]
    fn an_entry_that_allows_everything_or_is_no_host_is_refused() {
        for entry in [
            "",
            "*",
            "*.",
            "0.0.0.0/0",
            "10.0.0.0/33",
            "a.*.example.com",
            "*example.com",
            "https://example.com",
            "example.com/path",
            "example.com:port",
            "ann@example.com",
        ] {
            assert!(AllowedHosts::new(&[entry.to_owned()]).is_err(), "{entry}");
        }
    }
}
