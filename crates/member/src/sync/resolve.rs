//! Finds the kind of each manifest on the cluster.

use serde_json::Value;
use windlass_api::conditions::ManifestReason;
use windlass_cluster::{ApiError, Discovery, clock};
use windlass_render::manifest::{Manifest, ManifestId, Problem};

use crate::sync::facts::SyncContext;
use crate::sync::item::SyncItem;
use crate::watch::memory::Memory;

/// Looks up the API resources of the kinds.
///
/// # Errors
/// The cluster did not answer.
pub(crate) async fn resolve_kinds(
    discovery: &Discovery,
    memory: &Memory,
    items: &mut [SyncItem<'_>],
    facts: &SyncContext,
) -> Result<(), ApiError> {
    let crds: Vec<&Manifest> = items
        .iter()
        .map(|item| item.manifest)
        .filter(|m| m.id.kind == "CustomResourceDefinition")
        .collect();
    for item in items.iter_mut().filter(|item| item.problem.is_none()) {
        let id = item.manifest.id.clone();
        match discovery.kind(&id.gvk()).await? {
            None if crds.iter().any(|crd| crd_defines_kind(crd, &id)) => {
                item.mark_waiting(format!(
                    "waiting for the kind {} to be established on the cluster",
                    id.kind
                ));
            }
            None => {
                let version = id.api_version();
                let message = format!(
                    "this cluster has no kind {} in {version}; install it there, or place its \
                     CustomResourceDefinition too",
                    id.kind
                );
                let reason = ManifestReason::DecodingErred;
                skip_with_backoff(memory, item, facts, Problem { reason, message });
            }
            Some(known) if known.namespaced != id.namespace.is_some() => {
                let message = if known.namespaced {
                    format!(
                        "{} is namespaced, but the manifest has no namespace",
                        id.kind
                    )
                } else {
                    format!(
                        "{} is cluster-scoped; remove the namespace from the manifest",
                        id.kind
                    )
                };
                item.skip_with_problem(ManifestReason::ManifestApplyFailed, message, None);
            }
            Some(known) => item.kind = Some(known),
        }
    }
    Ok(())
}

/// Skips an item that only another change can fix, and retries it with backoff.
pub(crate) fn skip_with_backoff(
    memory: &Memory,
    item: &mut SyncItem<'_>,
    facts: &SyncContext,
    problem: Problem,
) {
    let about = item.manifest.digest;
    let now = clock::monotonic();
    let work = facts.work_name();
    let wait = match memory.held(work, item.id(), about, now) {
        Some((_, left)) => left,
        None => memory.failed(work, item.id(), about, &problem, None, now),
    };
    item.skip_with_problem(problem.reason, problem.message, Some(wait));
}

/// Whether a manifest is the CustomResourceDefinition of that kind in that version.
pub(crate) fn crd_defines_kind(crd: &Manifest, id: &ManifestId) -> bool {
    let text = |pointer: &str| crd.object.pointer(pointer).and_then(Value::as_str);
    let versions = crd
        .object
        .pointer("/spec/versions")
        .and_then(Value::as_array);
    text("/spec/group") == Some(&id.group)
        && text("/spec/names/kind") == Some(&id.kind)
        && versions
            .into_iter()
            .flatten()
            .any(|version| version["name"] == id.version.as_str() && version["served"] != false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::id_for;
    use serde_json::json;

    #[test]
    fn crd_defines_a_kind_only_in_served_versions() {
        let crd = Manifest::of_snapshot(json!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": "things.example.com"},
            "spec": {"group": "example.com", "names": {"kind": "Thing"},
                     "versions": [{"name": "v1", "served": true}, {"name": "v2", "served": false}]}}));
        assert!(crd_defines_kind(&crd, &id_for("example.com/v1", "Thing")));
        assert!(!crd_defines_kind(&crd, &id_for("example.com/v2", "Thing")));
        assert!(!crd_defines_kind(&crd, &id_for("example.com/v3", "Thing")));
        assert!(!crd_defines_kind(&crd, &id_for("example.org/v1", "Thing")));
        assert!(!crd_defines_kind(&crd, &id_for("example.com/v1", "Other")));
    }
}
