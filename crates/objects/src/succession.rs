//! Whether a dropped workload holds what a workload of the new version needs. Then it must go first, or a rename
//! would never finish.
//!
//! | why the new workload is not available | the old one is in its way if |
//! |---|---|
//! | no node has free ports | both have the same host port |
//! | no node has enough of a resource, or room for a Pod | its Pods request at least half as much as one new Pod |
//! | anti-affinity | the new Pods avoid the old ones, or the other way round |
//! | a quota is exceeded | it is in the same namespace, and a new Pod alone would fit into the quota |
//! | a claim is in use, or a volume can't be attached | both mount a claim that only one may use |
//! | its containers crash, or fail their probes | they share such a claim, a writable host path, or the host's network |
//! | unknown | both have the same host port, or mount such a claim |
//! | any other cause | never |
//!
//! Without a Pod template, only the message of the new workload can tell ([`message_blames_old_workload`]).

use serde::Deserialize;
use serde_json::Value;
use windlass_api::LabelSelector;
use windlass_api::cause::Cause;
use windlass_api::quantity::nanos;
use windlass_scheduler::selector::selects;

use crate::cause::Finding;
use crate::manifest::ManifestId;
use crate::pods::{containers, items, spec_of};

/// An object with its content, from the cluster or its manifest.
pub type ObjectWithId<'a> = (&'a ManifestId, &'a Value);

/// A dropped workload, and one of the new version that is not available.
pub struct WorkloadSuccession<'a> {
    old: WorkloadPods<'a>,
    new: WorkloadPods<'a>,
    /// The objects of the new version.
    version: &'a [ObjectWithId<'a>],
}

#[derive(Clone, Copy)]
struct WorkloadPods<'a> {
    id: &'a ManifestId,
    object: &'a Value,
    spec: &'a Value,
}

impl<'a> WorkloadSuccession<'a> {
    /// Compares two workloads; none unless both have a Pod template.
    #[must_use]
    pub fn of(
        old: ObjectWithId<'a>,
        new: ObjectWithId<'a>,
        version: &'a [ObjectWithId<'a>],
    ) -> Option<Self> {
        let pods = |(id, object): ObjectWithId<'a>| {
            let spec = spec_of(id, object)?;
            Some(WorkloadPods { id, object, spec })
        };
        let (old, new) = (pods(old)?, pods(new)?);
        Some(Self { old, new, version })
    }

    /// Whether the two can't run on the same node, or can't both run.
    #[must_use]
    pub fn may_conflict(&self) -> bool {
        self.has_host_port_conflict() || self.has_volume_claim_conflict()
    }

    /// Whether a quota of the version counts the Pods of both.
    #[must_use]
    pub fn has_shared_quota(&self) -> bool {
        let is_theirs = |(id, _): &ObjectWithId<'_>| {
            id.kind == "ResourceQuota" && id.namespace == self.new.id.namespace
        };
        self.has_same_namespace() && self.version.iter().any(is_theirs)
    }

    /// Whether the old workload explains why the new one is not available. Findings quote Kubernetes' messages, which
    /// have no fields for these facts.
    #[must_use]
    pub fn explains_finding(&self, finding: &Finding) -> bool {
        let says = |words: &str| finding.text.contains(words);
        match finding.cause {
            Cause::Unschedulable => {
                says("free ports") && self.has_host_port_conflict()
                    || says("anti-affinity") && self.has_anti_affinity_conflict()
                    || (says("available disk") || says("ReadWriteOncePod"))
                        && self.has_volume_claim_conflict()
                    || says("Too many pods")
                    || self.frees_enough_resources(&finding.text)
            }
            Cause::PodRejected => {
                says("exceeded quota") && self.has_same_namespace() && fits_quota(&finding.text)
            }
            Cause::ClaimNotBound => says("ReadWriteOncePod") && self.has_volume_claim_conflict(),
            Cause::StartFailed => self.may_conflict(),
            Cause::CrashLoop | Cause::ProbeFailed => {
                self.has_volume_claim_conflict() || self.has_host_resource_conflict()
            }
            _ => false,
        }
    }

    fn has_same_namespace(&self) -> bool {
        self.old.id.namespace == self.new.id.namespace
    }

    fn has_host_port_conflict(&self) -> bool {
        let mut ports = self.old.host_ports();
        ports.any(|old| self.new.host_ports().any(|new| new == old))
    }

    fn has_volume_claim_conflict(&self) -> bool {
        let is_for_many = |name: &str| {
            let mut claims = self.version.iter().filter(|(id, _)| {
                id.kind == "PersistentVolumeClaim"
                    && id.name == name
                    && id.namespace == self.new.id.namespace
            });
            claims.any(|(_, claim)| {
                let mut modes = items(&claim["spec"]["accessModes"]);
                modes.any(|mode| mode == "ReadWriteMany" || mode == "ReadOnlyMany")
            })
        };
        let mut shared = self.old.claims();
        self.has_same_namespace()
            && shared.any(|old| self.new.claims().any(|new| new == old) && !is_for_many(old))
    }

    fn has_host_resource_conflict(&self) -> bool {
        let mut paths = self.old.writable_host_paths();
        self.old.spec["hostNetwork"] == true && self.new.spec["hostNetwork"] == true
            || paths.any(|old| self.new.writable_host_paths().any(|new| new == old))
    }

    fn has_anti_affinity_conflict(&self) -> bool {
        self.has_same_namespace()
            && (self.new.has_anti_affinity_to(self.old) || self.old.has_anti_affinity_to(self.new))
    }

    /// Whether the old Pods have enough of a resource that the scheduler misses. A mistyped request must not end them.
    fn frees_enough_resources(&self, message: &str) -> bool {
        let replicas = self.old.object["spec"]["replicas"].as_i64().unwrap_or(1);
        message.split("Insufficient ").skip(1).any(|rest| {
            let word = rest.split([',', ' ']).next().unwrap_or_default();
            let resource = word.trim_end_matches('.');
            let freed = self
                .old
                .resource_request(resource)
                .saturating_mul(replicas.into());
            // Nodes have some room, and several old workloads may go. A LimitRange may set the requests of both.
            freed.saturating_mul(2) >= self.new.resource_request(resource)
        })
    }
}

/// Whether the message of an unavailable workload or custom resource shows that a dropped one is in its way.
#[must_use]
pub fn message_blames_old_workload(new: &ManifestId, message: &str, old: &ManifestId) -> bool {
    const HELD: [&str; 5] = [
        "free ports",
        "multi-attach",
        "already in use",
        "owned by another",
        "managed by another",
    ];
    const TAKEN: [&str; 5] = ["already", "conflict", "duplicate", "owned by", "in use"];
    let text = message.to_lowercase();
    let says = |words: &[&str]| words.iter().any(|it| text.contains(it));
    let mut names = text.split(|it: char| !it.is_alphanumeric() && it != '-');
    let (is_beside, is_alike) = (new.namespace == old.namespace, new.kind == old.kind);
    is_beside && says(&["exceeded quota"]) && fits_quota(message)
        || is_beside && is_alike && says(&HELD)
        || is_alike && says(&TAKEN) && names.any(|name| name == old.name)
}

impl<'a> WorkloadPods<'a> {
    fn host_ports(self) -> impl Iterator<Item = (i64, &'a str)> {
        let field = match self.spec["hostNetwork"] == true {
            true => "containerPort",
            false => "hostPort",
        };
        let ports = containers(self.spec).flat_map(|container| items(&container["ports"]));
        ports.filter_map(move |port| {
            let number = port[field].as_i64().filter(|number| *number > 0)?;
            Some((number, port["protocol"].as_str().unwrap_or("TCP")))
        })
    }

    fn claims(self) -> impl Iterator<Item = &'a str> {
        let volumes = items(&self.spec["volumes"]);
        volumes.filter_map(|volume| volume["persistentVolumeClaim"]["claimName"].as_str())
    }

    fn writable_host_paths(self) -> impl Iterator<Item = &'a str> {
        let is_written = move |volume: &&Value| {
            let mut mounts = containers(self.spec).flat_map(|it| items(&it["volumeMounts"]));
            mounts.any(|mount| mount["name"] == volume["name"] && mount["readOnly"] != true)
        };
        let written = items(&self.spec["volumes"]).filter(is_written);
        written.filter_map(|volume| volume["hostPath"]["path"].as_str())
    }

    /// What one Pod requests of a resource. A limit stands for a missing request.
    fn resource_request(self, resource: &str) -> i128 {
        let amounts = items(&self.spec["containers"]).filter_map(|container| {
            let of = |list: &str| container["resources"][list].get(resource);
            match of("requests").or_else(|| of("limits"))? {
                Value::String(text) => nanos(text),
                number => nanos(&number.to_string()),
            }
        });
        amounts.fold(0, i128::saturating_add)
    }

    /// Whether a required anti-affinity of these Pods matches the labels of the others.
    fn has_anti_affinity_to(self, other: Self) -> bool {
        let template = other.object.pointer("/spec/template");
        let labels = &template.unwrap_or(other.object)["metadata"]["labels"];
        let rules = &self.spec["affinity"]["podAntiAffinity"];
        items(&rules["requiredDuringSchedulingIgnoredDuringExecution"]).any(|term| {
            // A term without a selector matches no Pod.
            LabelSelector::deserialize(&term["labelSelector"])
                .is_ok_and(|it| selects(&it, |key| labels[key].as_str()))
        })
    }
}

/// Whether what a rejected Pod requests is within the limits in the same message.
fn fits_quota(message: &str) -> bool {
    let amounts = |after: &str| -> Vec<(&str, i128)> {
        let rest = message.split_once(after).map_or("", |(_, rest)| rest);
        let list = rest.split(' ').next().unwrap_or_default().split(',');
        let pairs = list.filter_map(|pair| pair.split_once('='));
        pairs
            .filter_map(|(name, it)| Some((name, nanos(it)?)))
            .collect()
    };
    let limits = amounts("limited: ");
    let exceeds = |(name, amount): &(&str, i128)| {
        limits
            .iter()
            .any(|(of, limit)| of == name && amount > limit)
    };
    !amounts("requested: ").iter().any(exceeds)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::manifest::Manifest;

    fn deployment(spec: &Value) -> Manifest {
        Manifest::of_snapshot(json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": "web", "namespace": "shop"},
            "spec": {"replicas": 2, "template": {"metadata": {"labels": {"app": "web"}}, "spec": spec}}}))
    }

    #[test]
    fn a_custom_resource_goes_first_if_its_successor_names_the_conflict() {
        let id = |name: &str| ManifestId {
            kind: "Database".to_owned(),
            name: name.to_owned(),
            ..ManifestId::default()
        };
        for (message, expected) in [
            ("the host is already used by shop/main", true),
            ("target is owned by another Database", true),
            (
                "pods is forbidden: exceeded quota: q, requested: pods=1, limited: pods=1",
                true,
            ),
            ("the host is already used by shop/main-2", false),
            ("main is starting", false),
        ] {
            assert_eq!(
                message_blames_old_workload(&id("new"), message, &id("main")),
                expected,
                "{message}"
            );
        }
    }

    #[test]
    fn an_old_workload_goes_first_only_if_it_explains_the_failure() {
        use Cause::{ClaimNotBound, CrashLoop, ImagePull, PodRejected, StartFailed, Unschedulable};
        let port = |port: u16| json!({"containers": [{"ports": [{"containerPort": 80, "hostPort": port}]}]});
        let host =
            || json!({"hostNetwork": true, "containers": [{"ports": [{"containerPort": 80}]}]});
        let claim =
            |name: &str| json!({"volumes": [{"persistentVolumeClaim": {"claimName": name}}]});
        let gpus = |count: u8| json!({"containers": [{"resources": {"limits": {"example.com/gpu": count}}}]});
        let avoid = |app: &str| {
            json!({"affinity": {"podAntiAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": [{"labelSelector": {"matchLabels": {"app": app}}}]}}})
        };
        let (ports, none) = (
            "1 node(s) didn't have free ports for the requested pod ports",
            || json!({}),
        );
        let no_selector = json!({"affinity": {"podAntiAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "zone"}]}}});
        let lacks = "0/2 nodes are available: 2 Insufficient example.com/gpu";
        #[rustfmt::skip]
        let rows = [
            (port(80), port(80), Unschedulable, ports, true),
            (host(), port(80), Unschedulable, ports, true),
            (port(81), port(80), Unschedulable, ports, false),
            (port(80), port(80), Unschedulable, "didn't match Pod's node affinity/selector", false),
            (port(80), port(80), ImagePull, "", false),
            (claim("data"), claim("data"), StartFailed, "", true),
            (claim("data"), claim("data"), CrashLoop, "", true),
            (claim("data"), claim("data"), ClaimNotBound, "with the same name and ReadWriteOncePod access mode", true),
            (claim("data"), claim("other"), StartFailed, "", false),
            (claim("many"), claim("many"), CrashLoop, "", false),
            (host(), host(), CrashLoop, "", true),
            (none(), none(), CrashLoop, "", false),
            (gpus(1), gpus(2), Unschedulable, lacks, true),
            (gpus(1), gpus(3), Unschedulable, lacks, true),
            (none(), none(), Unschedulable, lacks, true),
            (gpus(1), gpus(100), Unschedulable, lacks, false),
            (none(), gpus(1), Unschedulable, lacks, false),
            (none(), avoid("web"), Unschedulable, "didn't match pod anti-affinity rules", true),
            (none(), avoid("db"), Unschedulable, "didn't match pod anti-affinity rules", false),
            (none(), no_selector, Unschedulable, "didn't match pod anti-affinity rules", false),
            (none(), none(), PodRejected, "exceeded quota: q, requested: pods=1, limited: pods=2", true),
            (none(), none(), PodRejected, "exceeded quota: q, requested: cpu=10,pods=1, limited: cpu=2,pods=2", false),
            (none(), none(), PodRejected, "violates PodSecurity", false),
        ];
        let many = Manifest::of_snapshot(
            json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
            "metadata": {"name": "many", "namespace": "shop"}, "spec": {"accessModes": ["ReadWriteMany"]}}),
        );
        let version = [(&many.id, &many.object)];
        for (old, new, cause, text, expected) in rows {
            let (a, b) = (deployment(&old), deployment(&new));
            let pair =
                WorkloadSuccession::of((&a.id, &a.object), (&b.id, &b.object), &version).unwrap();
            let found = pair.explains_finding(&Finding::new(cause, text));
            assert_eq!(found, expected, "{old} and {new}: {text}");
        }
    }
}
