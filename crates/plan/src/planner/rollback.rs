//! What the hub and `windlass rollback` must agree on.

use kube_core::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::conditions::Stage;
use windlass_api::decisions::{RollbackTarget, is_pausing_value};
use windlass_api::names::master_snapshot_index;
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement};
use windlass_status::conditions::is_true;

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
#[must_use]
pub fn reported_index(binding: &Binding) -> Option<u64> {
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
