//! The addresses that a process listens on.

use std::net::{Ipv4Addr, SocketAddr};

use crate::flags::values;

/// An address to listen on, or none.
#[derive(Clone, Copy)]
pub(crate) struct ListenAddress(Option<SocketAddr>);

impl ListenAddress {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        values::parse_listen_address(text).map(Self)
    }
}

/// The given address, or the default. In a Pod, the default is every interface, as in KubeFleet, so that Services and
/// probes can reach it.
pub(crate) fn address_or_default(
    asked: Option<ListenAddress>,
    pod: u16,
    outside: Option<u16>,
) -> Option<SocketAddr> {
    match asked {
        Some(ListenAddress(address)) => address,
        None if is_in_pod() => Some((Ipv4Addr::UNSPECIFIED, pod).into()),
        None => outside.map(|port| (Ipv4Addr::LOCALHOST, port).into()),
    }
}

fn is_in_pod() -> bool {
    std::env::var_os("KUBERNETES_SERVICE_HOST").is_some()
}
