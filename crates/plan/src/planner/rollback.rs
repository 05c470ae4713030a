//! What the hub and `windlass rollback` must agree on.

use std::collections::{BTreeMap, BTreeSet};

use kube_core::ResourceExt;
use windlass_api::conditions::Stage;
use windlass_api::decisions::{RollbackTarget, is_pausing_value};
use windlass_api::names::master_snapshot_index;
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement, SnapshotMeta, UpdateRun};
use windlass_api::{ObjectKey, labels};
use windlass_status::conditions::is_true;
use windlass_status::runs::index_used;

use crate::owner::placement_of;

/// The version that a rolling update goes back to, according to the placement's own annotations.
#[must_use]
pub fn rollback_target_of(placement: &Placement) -> Option<RollbackTarget> {
    let all = placement.annotations();
    let is_paused = is_pausing_value(all.get(keys::PAUSE)?);
    serde_json::from_str(all.get(keys::ROLLBACK_TO).filter(|_| is_paused)?).ok()
}

/// Orders the snapshots of one override.
#[must_use]
pub fn snapshot_sort_key(key: &ObjectKey) -> (usize, String) {
    (key.name.len(), key.name.clone())
}

/// The index that a binding's cluster runs. The spec alone proves nothing: a binding from a backup may name a snapshot
/// that the hub has made of a half-restored app.
pub(super) fn reported_index(binding: &Binding) -> Option<u64> {
    let status = binding.status.as_ref()?;
    // KubeFleet's statuses name no snapshot.
    let is_applied = is_true(
        status.conditions.as_deref().unwrap_or_default(),
        Stage::Applied.as_str(),
    );
    let applied = is_applied.then_some(&binding.spec.resource_snapshot_name);
    let snapshot = status
        .observed_resource_snapshot_name
        .as_ref()
        .or(applied)?;
    master_snapshot_index(&placement_of(binding)?.name, snapshot)
}

/// The indexes that a later one has replaced while no cluster ran them, and that have no cluster or run now. They may
/// be drafts, or lack the objects that a restore had not brought back yet.
#[must_use]
pub fn unused_indexes<'a>(
    snapshots: impl IntoIterator<Item = &'a SnapshotMeta>,
    bindings: impl IntoIterator<Item = &'a Binding>,
    runs: impl IntoIterator<Item = &'a UpdateRun>,
) -> BTreeSet<u64> {
    let masters = snapshots.into_iter().filter(|it| {
        it.annotations()
            .contains_key(labels::NUMBER_OF_RESOURCE_SNAPSHOTS)
    });
    let gaps = BTreeMap::from_iter(masters.filter_map(|it| {
        let index: u64 = it.labels().get(labels::RESOURCE_INDEX)?.parse().ok()?;
        let first = it
            .annotations()
            .get(keys::FIRST_UNUSED_INDEX)
            .and_then(|it| it.parse().ok());
        Some((index, first.unwrap_or(index)..index))
    }));
    // A cluster has run the index before a gap, even if that lies in another gap.
    let mut used = BTreeSet::from_iter(gaps.values().filter_map(|it| it.start.checked_sub(1)));
    used.extend(bindings.into_iter().filter_map(reported_index));
    used.extend(runs.into_iter().filter_map(index_used));
    let is_unused =
        |index: &u64| !used.contains(index) && gaps.values().any(|it| it.contains(index));
    gaps.keys().copied().filter(is_unused).collect()
}
