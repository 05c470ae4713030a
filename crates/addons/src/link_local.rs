//! Blocks link-local addresses, where cloud metadata services hand out the machine's credentials.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use url::{Host, Url};

/// The host is a link-local address, or resolves only to such addresses.
#[derive(Debug, thiserror::Error)]
#[error("its host has a link-local address, which the hub does not contact")]
pub(crate) struct LinkLocalError;

/// The IPv6 address of the AWS metadata service. It is not link-local, but is blocked too.
const METADATA: Ipv6Addr = Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254);

/// Whether a URL's host is a literal link-local address.
#[must_use]
pub fn is_link_local(url: &Url) -> bool {
    match url.host() {
        Some(Host::Ipv4(address)) => is_forbidden_address(IpAddr::V4(address)),
        Some(Host::Ipv6(address)) => is_forbidden_address(IpAddr::V6(address)),
        Some(Host::Domain(_)) | None => false,
    }
}

fn is_forbidden_address(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => match address.to_ipv4_mapped() {
            Some(address) => address.is_link_local(),
            None => address.is_unicast_link_local() || address == METADATA,
        },
    }
}

/// The system resolver, with link-local addresses removed from its results.
pub(crate) struct NoLinkLocalResolver;

impl Resolve for NoLinkLocalResolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let found = tokio::net::lookup_host((name.as_str(), 0)).await?;
            let (bad, good): (Vec<SocketAddr>, Vec<_>) =
                found.partition(|address| is_forbidden_address(address.ip()));
            if good.is_empty() && !bad.is_empty() {
                return Err(LinkLocalError.into());
            }
            Ok(Box::new(good.into_iter()) as Addrs)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn resolver_rejects_link_local_addresses() {
        // The system resolver accepts IP addresses as names.
        let rows = [
            ("127.0.0.1", true),
            ("169.253.255.255", true),
            ("169.254.169.254", false),
            ("fe80::1", false),
            ("febf::1", false),
            ("fec0::1", true),
            ("fd00:ec2::254", false),
            ("fd00:ec2::253", true),
        ];
        for (name, allowed) in rows {
            let found = NoLinkLocalResolver.resolve(name.parse().unwrap()).await;
            let refused = found.err().map(|error| error.is::<LinkLocalError>());
            assert_eq!(refused, (!allowed).then_some(true), "{name}");
        }
    }
}
