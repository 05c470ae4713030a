//! A workload whose author drops `replicas` gets the default of 1 on the hub. The placement keeps the earlier count, so
//! that the clusters don't scale down before an autoscaler takes over.

use std::collections::HashSet;
use std::sync::Arc;

use kube_core::{DynamicObject, ResourceExt};
use serde_json::Value;
use windlass_api::labels::KUBECTL_LAST_APPLIED;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::replicas::{autoscaler_target, copy};

use super::written::CLIENT_SIDE;

const REPLICAS: &str = "/spec/replicas";

/// Whether an object on the hub has one replica only because nobody has set a count.
#[must_use]
pub fn has_defaulted_replicas(live: &DynamicObject) -> bool {
    let Some(entries) = live
        .metadata
        .managed_fields
        .as_ref()
        .filter(|_| live.data["spec"]["replicas"] == 1)
    else {
        return false;
    };
    let is_unapplied = || {
        let last = live.annotations().get(KUBECTL_LAST_APPLIED);
        let last = last.and_then(|it| serde_json::from_str::<Value>(it).ok());
        last.is_some_and(|it| it["spec"]["replicas"].is_null())
    };
    let mut owners = entries.iter().filter(|entry| {
        entry
            .fields_v1
            .as_ref()
            .is_some_and(|it| !it.0["f:spec"]["f:replicas"].is_null())
    });
    // A client-side apply also owns the default that results from it.
    owners.all(|it| {
        CLIENT_SIDE.contains(&it.manager.as_deref().unwrap_or_default()) && is_unapplied()
    })
}

/// Gives the `defaulted` workloads their `stored` counts. Returns a note for each that has no autoscaler.
pub fn keep(
    selected: &mut [Arc<Manifest>],
    stored: &[Arc<Manifest>],
    defaulted: &HashSet<ManifestId>,
) -> Vec<String> {
    let scaled: HashSet<_> = selected
        .iter()
        .filter_map(|it| autoscaler_target(&it.object))
        .collect();
    let mut notes = Vec::new();
    for workload in selected.iter_mut().filter(|it| defaulted.contains(&it.id)) {
        let earlier = stored
            .iter()
            .find(|it| it.id == workload.id)
            .map(|it| &it.object);
        let Some((earlier, count)) = earlier.and_then(|it| Some((it, it.pointer(REPLICAS)?)))
        else {
            continue;
        };
        if *count == 1 {
            continue;
        }
        if !scaled.contains(&workload.id.any_version()) {
            notes.push(format!(
                "{} no longer sets replicas, so it keeps {count}",
                workload.id
            ));
        }
        let mut object = workload.object.clone();
        copy(REPLICAS, earlier, &mut object);
        *workload = Arc::new(Manifest::of_snapshot(object).made_from(workload.source.clone()));
    }
    notes
}
