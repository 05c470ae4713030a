//! The Services that a cluster cuts off because of its version, for those who can't ask the cluster itself.

use windlass_api::member::MemberCluster;
use windlass_member::properties::VERSION;
use windlass_objects::services::{SidecarPort, Topology, resolves_sidecar_ports};

/// Empty if the cluster has not reported its version.
pub fn cut_off_sidecar_ports(cluster: &MemberCluster, app: &Topology<'_>) -> Vec<SidecarPort> {
    let properties = cluster
        .status
        .as_ref()
        .and_then(|it| it.properties.as_ref());
    match properties.and_then(|it| it.get(VERSION)) {
        Some(version) if !resolves_sidecar_ports(&version.value) => app.sidecar_ports(),
        _ => Vec::new(),
    }
}
