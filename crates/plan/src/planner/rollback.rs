//! What the hub and `windlass rollback` must agree on.

use kube_core::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::decisions::{RollbackTarget, is_pausing_value};
use windlass_api::registry::keys;
use windlass_api::scoped::Placement;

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
