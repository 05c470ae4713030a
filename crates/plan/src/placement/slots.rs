//! The copies of a placement that count as one of its N clusters.
//!
//! A *slot* has the binding that the scheduler chose, its *home*, and the bindings that replace it. All replacements
//! name the home's cluster, also after the home is gone. So one write adds a copy, and no write can split a slot.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::division::{EVICTING, REPLICAS};
use windlass_api::moves::{
    FAILED_OVER, MOVES_TO, MOVING_REPLICAS, MoveReason, REPLACEMENT, REPLACES, Replacement,
    is_failed_over, is_moving_away,
};
use windlass_api::placement::PlacementType;
use windlass_api::scoped::Binding;
use windlass_api::snapshot::ClusterDecision;

use super::picture::Picture;

/// The copies of each slot, by the name of the home's cluster. The home is first, then the oldest replacement.
pub(super) type Slots<'a> = BTreeMap<&'a str, Vec<&'a Arc<Binding>>>;

pub(super) fn is_pick_n(picture: &Picture) -> bool {
    picture.policy().and_then(|it| it.placement_type) == Some(PlacementType::PickN)
}

/// The cluster that a binding replaces.
pub(super) fn home_of(binding: &Binding) -> Option<&str> {
    binding.annotations().get(REPLACES).map(String::as_str)
}

/// The record of a replacement. If it is unreadable, the copy counts as one that has served.
pub(super) fn replacement_of(binding: &Binding) -> Option<Replacement> {
    home_of(binding)?;
    let text = binding.annotations().get(REPLACEMENT);
    let record = text.and_then(|text| serde_json::from_str(text).ok());
    Some(record.unwrap_or_else(|| {
        let mut record = Replacement::new(MoveReason::Failover);
        record.was_available = true;
        record
    }))
}

/// Whether a binding is a copy of a slot. A move marks a binding as Unscheduled and then deletes it. If the hub stops
/// in between, the move decides again.
pub(super) fn is_copy(binding: &Binding) -> bool {
    binding.metadata.deletion_timestamp.is_none()
        && (binding.spec.state != BindingState::Unscheduled || is_moving_away(binding))
}

/// Whether a copy does the work of its slot, and no move or eviction is about to end that.
pub(super) fn is_in_service(binding: &Binding) -> bool {
    !(is_failed_over(binding)
        || is_moving_away(binding)
        || binding.annotations().contains_key(EVICTING))
}

/// All slots of a placement. Only PickN has slots with more than one copy.
pub(super) fn all(picture: &Picture) -> Slots<'_> {
    let (mut slots, is_pick_n) = (Slots::new(), is_pick_n(picture));
    let mut seen = BTreeSet::new();
    for binding in picture.bindings.iter().filter(|it| is_copy(it)) {
        let cluster = binding.spec.target_cluster.as_str();
        if seen.insert(cluster) {
            let home = home_of(binding).filter(|_| is_pick_n).unwrap_or(cluster);
            slots.entry(home).or_default().push(binding);
        }
    }
    for copies in slots.values_mut().filter(|copies| copies.len() > 1) {
        copies.sort_unstable_by_key(|it| {
            let cluster = it.spec.target_cluster.clone();
            (home_of(it).is_some(), it.creation_timestamp(), cluster)
        });
    }
    slots
}

/// The slots that have more than one copy.
pub(super) fn shared(picture: &Picture) -> Slots<'_> {
    if picture.bindings.iter().all(|it| home_of(it).is_none()) {
        return Slots::new();
    }
    let mut slots = all(picture);
    slots.retain(|_, copies| copies.len() > 1);
    slots
}

/// For each cluster whose work another copy has taken over, that copy. Update runs update it instead.
pub(super) fn replaced(picture: &Picture) -> BTreeMap<&str, &Arc<Binding>> {
    let mut found = BTreeMap::new();
    for copies in shared(picture).into_values() {
        let Some(serving) = copies.iter().find(|it| is_in_service(it)) else {
            continue;
        };
        let is_silent = |it: &Binding| picture.unreachable.contains(&it.spec.target_cluster);
        for copy in &copies {
            let is_evicting = copy.annotations().contains_key(EVICTING);
            if is_failed_over(copy) || is_evicting || is_moving_away(copy) && is_silent(copy) {
                found.insert(copy.spec.target_cluster.as_str(), *serving);
            }
        }
    }
    found
}

/// Whether a binding's cluster is unhealthy, and other clusters run its replicas. Update runs skip it.
pub(super) fn is_absent(picture: &Picture, binding: &Binding) -> bool {
    is_failed_over(binding)
        && binding.annotations().contains_key(REPLICAS)
        && picture.unreachable.contains(&binding.spec.target_cluster)
}

/// Appends each copy's part in a move to the reason that its entry in the status shows.
pub(super) fn add_roles(bindings: &[Arc<Binding>], decisions: &mut [ClusterDecision]) {
    for binding in bindings.iter().filter(|it| is_copy(it)) {
        let annotations = binding.annotations();
        let replaces = home_of(binding).zip(replacement_of(binding));
        let roles = [
            replaces.map(|(home, it)| format!("; replaces cluster {home} (reason {})", it.reason)),
            annotations
                .get(FAILED_OVER)
                .map(|at| format!("; failed over at {at}")),
            annotations
                .get(MOVES_TO)
                .map(|to| format!("; moves to cluster {to}")),
        ];
        for role in roles.into_iter().flatten() {
            let mut selected = decisions.iter_mut().filter(|it| it.selected);
            if let Some(decision) =
                selected.find(|it| it.cluster_name == binding.spec.target_cluster)
            {
                decision.reason += &role;
            }
        }
    }
}

/// Removes the records of moves from a binding that the policy no longer selects.
pub(super) fn forget(binding: &mut Binding) {
    if let Some(annotations) = &mut binding.metadata.annotations {
        for key in [
            REPLACES,
            REPLACEMENT,
            FAILED_OVER,
            MOVES_TO,
            MOVING_REPLICAS,
        ] {
            annotations.remove(key);
        }
    }
}
