//! Finds the kind of each manifest on the cluster.

use std::sync::Arc;

use serde_json::Value;
use windlass_api::conditions::ManifestReason;
use windlass_cluster::{ApiError, Discovery, clock};
use windlass_objects::manifest::{Manifest, ManifestId, Problem};

use crate::sync::facts::SyncContext;
use crate::sync::item::SyncItem;
use crate::sync::order::Desired;
use crate::watch::memory::Memory;

/// The desired manifests, without the namespace that the hub has guessed for a kind that is cluster-scoped here.
///
/// # Errors
/// The cluster did not answer.
pub(crate) async fn resolve_scopes(
    discovery: &Discovery,
    desired: &Desired,
) -> Result<Arc<[Arc<Manifest>]>, ApiError> {
    let mut manifests = Arc::clone(&desired.manifests);
    // A tenant may select an Addon's envelope, but stays in its namespace.
    if !desired.parent.placement.namespace.is_empty() {
        return Ok(manifests);
    }
    for (at, manifest) in desired.manifests.iter().enumerate() {
        let Some(id) = manifest
            .id_if_cluster_scoped()
            .filter(|_| manifest.problem.is_none())
        else {
            continue;
        };
        if discovery
            .kind(&id.gvk())
            .await?
            .is_some_and(|it| !it.namespaced)
        {
            let mut object = manifest.object.clone();
            if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
                metadata.remove("namespace");
            }
            Arc::make_mut(&mut manifests)[at] = Arc::new(Manifest {
                id,
                ..manifest.with_object(object)
            });
        }
    }
    Ok(manifests)
}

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
            None if crds.iter().any(|crd| crd_defines_kind(&crd.object, &id)) => {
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
                        "{} is cluster-scoped; remove the namespace from the manifest. If it is from a chart, install \
                         its CustomResourceDefinition on the hub",
                        id.kind
                    )
                };
                // The kind may have appeared since the scopes were resolved.
                let reason = ManifestReason::ManifestApplyFailed;
                match item.manifest.id_if_cluster_scoped() {
                    Some(_) => skip_with_backoff(memory, item, facts, Problem { reason, message }),
                    None => item.skip_with_problem(reason, message, None),
                }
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

/// Whether an object is the CustomResourceDefinition of that kind in that version.
pub(crate) fn crd_defines_kind(crd: &Value, id: &ManifestId) -> bool {
    let text = |pointer: &str| crd.pointer(pointer).and_then(Value::as_str);
    let versions = crd.pointer("/spec/versions").and_then(Value::as_array);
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
        let crd = json!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": "things.example.com"},
            "spec": {"group": "example.com", "names": {"kind": "Thing"},
                     "versions": [{"name": "v1", "served": true}, {"name": "v2", "served": false}]}});
        assert!(crd_defines_kind(&crd, &id_for("example.com/v1", "Thing")));
        assert!(!crd_defines_kind(&crd, &id_for("example.com/v2", "Thing")));
        assert!(!crd_defines_kind(&crd, &id_for("example.com/v3", "Thing")));
        assert!(!crd_defines_kind(&crd, &id_for("example.org/v1", "Thing")));
        assert!(!crd_defines_kind(&crd, &id_for("example.com/v1", "Other")));
    }
}
