//! Reads the Clusters of Cluster API.

use kube::ResourceExt;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind};

use super::source::{ClusterSource, SourcePhase};

/// A Cluster's Secret has the Cluster's name and this suffix.
pub(crate) const SECRET_SUFFIX: &str = "-kubeconfig";
/// The key of the kubeconfig in that Secret.
pub(crate) const SECRET_KEY: &str = "value";
/// `clusterctl move` deletes a Cluster here after it has created it on another management cluster. The cluster itself
/// stays, as it does while its Cluster is paused.
const NOT_TORN_DOWN: [&str; 2] = [
    "clusterctl.cluster.x-k8s.io/delete-for-move",
    "cluster.x-k8s.io/paused",
];

/// The versions of the kind, newest first.
pub(crate) fn resources() -> Vec<ApiResource> {
    let kind = |version| GroupVersionKind::gvk("cluster.x-k8s.io", version, "Cluster");
    let resource = |version| ApiResource::from_gvk(&kind(version));
    ["v1beta2", "v1beta1"].map(resource).into()
}

/// Returns `None` if only the object is being deleted, and not the cluster.
pub(crate) fn parse_source(cluster: &DynamicObject) -> Option<ClusterSource> {
    let is_marked = |key: &&str| cluster.annotations().contains_key(*key);
    let stays = cluster.data["spec"]["paused"] == true || NOT_TORN_DOWN.iter().any(is_marked);
    let phase = match cluster.metadata.deletion_timestamp {
        // A Cluster that never came up is not the member that may have its name.
        Some(_) if stays || !accepts_requests(cluster) => return None,
        Some(_) => SourcePhase::Deleting,
        None if accepts_requests(cluster) => SourcePhase::Ready,
        None => SourcePhase::Starting,
    };
    Some(ClusterSource::of(cluster, &cluster.name_any(), phase))
}

/// Does not wait until nodes are ready: they need a network plugin, which may come from the fleet.
fn accepts_requests(cluster: &DynamicObject) -> bool {
    let status = &cluster.data["status"];
    let mut conditions = status["conditions"].as_array().into_iter().flatten();
    status["initialization"]["controlPlaneInitialized"] == true
        || status["controlPlaneReady"] == true
        || conditions.any(|one| one["type"] == "ControlPlaneInitialized" && one["status"] == "True")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn phase_follows_the_control_plane_and_real_deletions() {
        let initialized = |status| {
            format!(
                "status: {{conditions: [{{type: ControlPlaneInitialized, status: '{status}'}}]}}"
            )
        };
        let deleted = "deletionTimestamp: '2026-01-01T00:00:00Z'";
        let marked = |key| format!("{deleted}, annotations: {{{key}: ''}}");
        let paused = |is: bool| format!("spec: {{paused: {is}}}, {}", initialized("True"));
        let (starting, ready) = (Some(SourcePhase::Starting), Some(SourcePhase::Ready));
        for (metadata, rest, expected) in [
            ("", "", &starting),
            ("", "status: {phase: Provisioned}", &starting),
            ("", "status: {conditions: null}", &starting),
            ("", &initialized("False"), &starting),
            ("", &initialized("True"), &ready),
            ("", "status: {controlPlaneReady: true}", &ready),
            (
                "",
                "status: {initialization: {controlPlaneInitialized: true}}",
                &ready,
            ),
            (deleted, &paused(false), &Some(SourcePhase::Deleting)),
            (deleted, &paused(true), &None),
            (deleted, &initialized("False"), &None),
            (&marked(NOT_TORN_DOWN[0]), &paused(false), &None),
            (&marked(NOT_TORN_DOWN[1]), &paused(false), &None),
        ] {
            let text = format!("{{metadata: {{name: a, {metadata}}}, {rest}}}");
            let phase = parse_source(
                &serde_json::from_value(windlass_files::yaml::read(&text).unwrap()).unwrap(),
            )
            .map(|source| source.phase);
            assert_eq!(phase, *expected, "{text}");
        }
    }
}
