//! Reads the version of a placement on a pull cluster from its Works on the hub.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::{Api, Client, ResourceExt};
use serde_json::Value;
use windlass_api::pull::Work;
use windlass_api::{labels, names};
use windlass_client::objects::list;
use windlass_render::manifest::Manifest;

use super::compare::{Differences, LiveObject, between};
use crate::kubernetes::placement_selector;
use crate::restore::kept::Kept;

/// The manifests in the Works of a placement for a cluster.
///
/// # Errors
/// The Works can't be listed.
pub async fn manifests(hub: &Client, kept: &Kept) -> Result<Vec<Value>, String> {
    let namespace = names::member_namespace(kept.cluster());
    let api: Api<Work> = Api::namespaced(hub.clone(), &namespace);
    let label = placement_selector(&kept.placement.name);
    let works = list(&api, Some(&label)).await.map_err(|error| {
        format!(
            "reading the Works in namespace {namespace} failed: {}",
            error.message()
        )
    })?;
    let is_of = |work: &Work| {
        let parent = work.labels().get(labels::PARENT_NAMESPACE);
        parent.map_or("", String::as_str) == kept.placement.namespace
    };
    Ok(works
        .into_iter()
        .filter(is_of)
        .filter_map(|work| work.spec.workload?.manifests)
        .flatten()
        .map(|manifest| manifest.0)
        .collect())
}

/// Compares the hub's version with the manifests in the Works.
pub async fn differences(
    hub: &Client,
    kept: &Kept,
    wanted: &[Arc<Manifest>],
) -> Result<Differences, String> {
    let objects = manifests(hub, kept).await?;
    let mut had = BTreeMap::new();
    for object in objects {
        let Ok(live) = serde_json::from_value(object.clone()) else {
            continue;
        };
        let id = Manifest::of_snapshot(object.clone()).id;
        let applied = Some(object);
        had.insert(id, LiveObject { live, applied });
    }
    let names: Vec<_> = had.keys().cloned().collect();
    let mut found = between(wanted, &names, &had);
    found.deleted = std::mem::take(&mut found.released);
    Ok(found)
}
