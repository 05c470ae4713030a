//! The copies of a placement that count as one of its N clusters.
//!
//! A *slot* has the binding that the scheduler chose, its *home*, and the bindings that replace it. All replacements
//! name the home's cluster, also after the home is gone. So one write adds a copy, and no write can split a slot.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::health::unhealthy;
use windlass_api::placement::PlacementType;
use windlass_api::scoped::Binding;
use windlass_api::snapshot::ClusterDecision;

use super::picture::Picture;
use crate::record::{EVICTING, FAILED_OVER, MOVES_TO, REPLACES, replacement_of};

/// The copies of each slot, by the name of the home's cluster. The home is first, then the oldest replacement.
pub(super) type Slots<'a> = BTreeMap<String, Vec<&'a Arc<Binding>>>;

pub(super) fn is_pick_n(picture: &Picture) -> bool {
    picture.policy().and_then(|it| it.placement_type) == Some(PlacementType::PickN)
}

/// Whether a binding is a copy of a slot. A move marks a binding as Unscheduled and then deletes it. If the hub stops
/// in between, the move decides again.
pub(super) fn is_copy(binding: &Binding) -> bool {
    binding.metadata.deletion_timestamp.is_none()
        && (binding.spec.state != BindingState::Unscheduled || MOVES_TO.is_set(binding))
}

/// Whether a copy does the work of its slot, and no move or eviction is about to end that.
pub(super) fn is_in_service(binding: &Binding) -> bool {
    !(FAILED_OVER.is_set(binding) || MOVES_TO.is_set(binding) || EVICTING.is_set(binding))
}

/// All slots of a placement. Only PickN has slots with more than one copy.
pub(super) fn all(picture: &Picture) -> Slots<'_> {
    let (mut slots, is_pick_n) = (Slots::new(), is_pick_n(picture));
    let mut seen = BTreeSet::new();
    for binding in picture.bindings.iter().filter(|it| is_copy(it)) {
        let cluster = binding.spec.target_cluster.as_str();
        if seen.insert(cluster) {
            let home = REPLACES.get(binding).filter(|_| is_pick_n);
            let home = home.unwrap_or_else(|| cluster.to_owned());
            slots.entry(home).or_default().push(binding);
        }
    }
    for copies in slots.values_mut().filter(|copies| copies.len() > 1) {
        copies.sort_unstable_by_key(|it| {
            let cluster = it.spec.target_cluster.clone();
            (REPLACES.is_set(it), it.creation_timestamp(), cluster)
        });
    }
    slots
}

/// The slots that have more than one copy.
pub(super) fn shared(picture: &Picture) -> Slots<'_> {
    if picture.bindings.iter().all(|it| !REPLACES.is_set(it)) {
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
        for copy in &copies {
            let is_evicting = EVICTING.is_set(copy);
            if FAILED_OVER.is_set(copy)
                || is_evicting
                || MOVES_TO.is_set(copy) && is_down(picture, copy)
            {
                found.insert(copy.spec.target_cluster.as_str(), *serving);
            }
        }
    }
    found
}

fn is_down(picture: &Picture, binding: &Binding) -> bool {
    let name = &binding.spec.target_cluster;
    let mut own = picture
        .clusters
        .iter()
        .filter(|it| it.metadata.name.as_ref() == Some(name));
    picture.unreachable.contains(name) || own.any(|it| unhealthy(it).is_some())
}

/// Appends each copy's part in a move to the reason that its entry in the status shows.
pub(super) fn add_roles(bindings: &[Arc<Binding>], decisions: &mut [ClusterDecision]) {
    for binding in bindings.iter().filter(|it| is_copy(it)) {
        let replaces = REPLACES.get(binding).zip(replacement_of(binding));
        let roles = [
            replaces.map(|(home, it)| format!("; replaces cluster {home} (reason {})", it.reason)),
            FAILED_OVER
                .text(binding)
                .map(|at| format!("; failed over at {at}")),
            MOVES_TO
                .get(binding)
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
