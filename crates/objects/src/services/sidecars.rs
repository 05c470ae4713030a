//! Before Kubernetes 1.33, a named `targetPort` doesn't lead to a native sidecar.

use super::topology::{PodSource, ServicePort, ServiceSpec, TargetPort, Topology};
use crate::manifest::ManifestId;

/// The first minor version that finds the names of a sidecar's ports.
const RESOLVED_SINCE: u32 = 33;

/// Whether a cluster finds them, given a version such as `v1.32.3+k3s1`. An unreadable version counts as recent.
#[must_use]
pub fn resolves_sidecar_ports(version: &str) -> bool {
    let rest = version.trim_start_matches('v').strip_prefix("1.");
    let minor = rest.and_then(|it| {
        it.split(|c: char| !c.is_ascii_digit())
            .next()?
            .parse::<u32>()
            .ok()
    });
    minor.is_none_or(|it| it >= RESOLVED_SINCE)
}

/// A port of a Service whose named target only sidecars have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SidecarPort {
    pub service: ManifestId,
    /// Why it is cut off on a cluster that doesn't resolve such names.
    pub why: String,
}

impl Topology<'_> {
    /// The first such port of each Service.
    #[must_use]
    pub fn sidecar_ports(&self) -> Vec<SidecarPort> {
        let first = |service: &ServiceSpec| {
            service
                .ports
                .iter()
                .find_map(|port| self.sidecar_port(service, port))
        };
        self.services.iter().filter_map(first).collect()
    }

    fn sidecar_port(&self, service: &ServiceSpec, port: &ServicePort) -> Option<SidecarPort> {
        let TargetPort::Name(name) = &port.target else {
            return None;
        };
        let selected = || {
            let all = self.workloads_beside(service);
            all.filter(|it| it.is_active && it.pods.matches(&service.selector))
        };
        let has_own = |it: &PodSource<'_>| port.resolve(&it.ports_without_sidecars()).is_some();
        let (source, target) =
            selected().find_map(|it| Some((it, port.resolve(&it.pods.ports)?)))?;
        (!selected().any(has_own)).then(|| SidecarPort {
            service: service.id.clone(),
            why: format!(
                "port {} leads to no Pod: its targetPort {name:?} is in a sidecar of {}, where Kubernetes finds no \
                 names before 1.{RESOLVED_SINCE}; set targetPort to {}, or upgrade the cluster",
                port.exposed.number, source.pods.owner, target.number
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::{Value, json};

    use super::*;
    use crate::manifest::Manifest;

    #[test]
    fn names_in_sidecars_work_from_1_33() {
        for (version, expected) in [
            ("v1.9.0", false),
            ("v1.32.13-eks-1", false),
            ("1.32+", false),
            ("v1.33.0+k3s1", true),
            ("v1.100.0", true),
            ("v2.0.0", true),
            ("", true),
        ] {
            assert_eq!(resolves_sidecar_ports(version), expected, "{version}");
        }
    }

    fn workload(list: &str, label: &str, replicas: u32) -> Value {
        let mut pod = json!({"containers": [{}]});
        pod[list] = json!([{"restartPolicy": "Always", "ports": [{"name": "https", "containerPort": 8443}]}]);
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": list},
            "spec": {"replicas": replicas, "template": {"metadata": {"labels": {"app": label}}, "spec": pod}}})
    }

    #[test]
    fn port_is_cut_off_only_if_no_selected_container_has_its_name() {
        let sidecar = || workload("initContainers", "web", 1);
        #[rustfmt::skip]
        let rows = [
            (json!("https"), vec![sidecar()], 1),
            (json!("https"), vec![sidecar(), workload("containers", "other", 1)], 1),
            (json!("https"), vec![sidecar(), workload("containers", "web", 0)], 1),
            (json!("https"), vec![sidecar(), workload("containers", "web", 1)], 0),
            (json!("https"), vec![workload("initContainers", "web", 0)], 0),
            (json!("other"), vec![sidecar()], 0),
            (json!(8443), vec![sidecar()], 0),
        ];
        for (target, mut objects, expected) in rows {
            objects.push(json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"},
                "spec": {"selector": {"app": "web"}, "ports": [{"port": 443, "targetPort": target}]}}));
            let manifests = objects.iter().cloned().map(Manifest::of_snapshot);
            let manifests = Vec::from_iter(manifests.map(Arc::new));
            let found = Topology::of(&manifests).sidecar_ports();
            assert_eq!(found.len(), expected, "{objects:?}");
        }
    }
}
