//! Reads the ClusterProfiles of SIG Multicluster.

use std::collections::BTreeMap;

use kube::ResourceExt;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind};
use serde_json::{Value, json};
use windlass_api::profile::CLUSTER_MANAGER;
use windlass_api::registry::reasons;

use super::outcome::SourceState;
use super::source::{self, ClusterSource, OfferedAccess, SourcePhase, fingerprint};

/// The versions of the kind, in the order in which they are tried.
pub(crate) fn resources() -> Vec<ApiResource> {
    let kind = |version| GroupVersionKind::gvk("multicluster.x-k8s.io", version, "ClusterProfile");
    let resource = |version| ApiResource::from_gvk(&kind(version));
    ["v1alpha1", "v1alpha2"].map(resource).into()
}

/// A profile that is being deleted counts as gone: its manager may only have let go of the cluster.
pub(crate) fn parse_source(profile: &DynamicObject) -> Option<ClusterSource> {
    if profile.metadata.deletion_timestamp.is_some() {
        return None;
    }
    let clusters = clusters(profile);
    let phase = if profile.data["spec"]["clusterManager"]["name"] == CLUSTER_MANAGER {
        let why = "a hub has published this profile for one of its members";
        SourcePhase::Excluded(SourceState::Skipped.to_outcome(reasons::PUBLISHED_BY_HUB, why))
    } else if clusters.is_empty() {
        let why = "the profile has no entry with a server in status.accessProviders yet";
        SourcePhase::Excluded(SourceState::Waiting.to_outcome(reasons::WAITING_FOR_ACCESS, why))
    } else {
        SourcePhase::Ready
    };
    Some(ClusterSource {
        version: Some(fingerprint(&json!([profile.uid(), clusters]).to_string())),
        ..ClusterSource::of(profile, &profile.name_any(), phase)
    })
}

/// The `cluster` of each provider. `accessProviders` wins over the deprecated `credentialProviders`.
fn clusters(profile: &DynamicObject) -> BTreeMap<&str, &Value> {
    let lists = ["credentialProviders", "accessProviders"]
        .map(|key| profile.data["status"][key].as_array());
    let mut clusters = BTreeMap::new();
    for entry in lists.into_iter().flatten().flatten() {
        let has_server = entry["cluster"]["server"]
            .as_str()
            .is_some_and(|it| !it.is_empty());
        clusters.extend(
            entry["name"]
                .as_str()
                .filter(|_| has_server)
                .map(|name| (name, &entry["cluster"])),
        );
    }
    clusters
}

pub(crate) fn offered_access(profile: &DynamicObject) -> Result<OfferedAccess, String> {
    let mut all = BTreeMap::new();
    for (name, cluster) in clusters(profile) {
        let config = source::build_kubeconfig(cluster, &json!({}));
        let config =
            config.map_err(|_| format!("a field of access provider {name} has the wrong type"))?;
        all.insert(name.to_owned(), config);
    }
    Ok(OfferedAccess::Providers(all))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn profile(manager: &str, status: &Value) -> DynamicObject {
        let spec = json!({ "clusterManager": { "name": manager } });
        serde_json::from_value(
            json!({ "metadata": { "name": "east" }, "spec": spec, "status": status }),
        )
        .unwrap()
    }

    #[test]
    fn only_foreign_profiles_with_a_server_are_ready_and_only_their_access_is_their_version() {
        let entry = |server: &str| json!([{ "name": "a", "cluster": { "server": server } }]);
        let read = |manager, status: Value| parse_source(&profile(manager, &status)).unwrap();
        let ready = read("other", json!({ "accessProviders": entry("new") }));
        assert_eq!(ready.phase, SourcePhase::Ready);
        let both = json!({ "accessProviders": entry("new"), "credentialProviders": entry("old"), "conditions": [] });
        assert_eq!(read("other", both).version, ready.version);
        let moved = read("other", json!({ "credentialProviders": entry("old") }));
        assert!(moved.phase == SourcePhase::Ready && moved.version != ready.version);
        for (manager, server, reason) in [
            ("other", "", "WaitingForAccess"),
            ("KubeFleet", "new", "PublishedByHub"),
        ] {
            let phase = read(manager, json!({ "accessProviders": entry(server) })).phase;
            assert!(
                matches!(phase, SourcePhase::Excluded(it) if it.reason == reason),
                "{reason}"
            );
        }
    }
}
