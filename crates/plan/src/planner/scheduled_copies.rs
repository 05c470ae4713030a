//! The bindings of a placement that count as one of its N clusters.
//!
//! A *scheduled copy* has the binding that the scheduler chose, its *original*, and the bindings that replace it. All
//! replacements name the original cluster, also after the original is gone. So one write adds a binding, and no write
//! can split a scheduled copy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::health::unhealthy_state;
use windlass_api::member::MemberCluster;
use windlass_api::placement::PlacementType;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::snapshot::ClusterDecision;

use super::observed_state::ObservedState;
use crate::record::{BindingRecord, EVICTING, FAILED_OVER, MOVES_TO, REPLACES, replacement_of};

/// The bindings of each scheduled copy, by the name of the original cluster. The original is first, then the oldest
/// replacement.
pub(super) type ScheduledCopies<'a> = BTreeMap<String, Vec<&'a Arc<Binding>>>;

/// Whether a cluster can run its copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyHealth {
    Healthy,
    /// It doesn't answer, but its status still says that it is healthy.
    Unreachable,
    Unhealthy,
    /// It is not in the fleet.
    Missing,
}

impl CopyHealth {
    #[must_use]
    pub fn of(member: Option<&MemberCluster>, is_unreachable: bool) -> Self {
        match member.map(|it| unhealthy_state(it).is_none()) {
            Some(true) if is_unreachable => Self::Unreachable,
            Some(true) => Self::Healthy,
            None if !is_unreachable => Self::Missing,
            _ => Self::Unhealthy,
        }
    }

    const fn is_down(self) -> bool {
        matches!(self, Self::Unreachable | Self::Unhealthy)
    }
}

/// The health of the cluster with this name.
pub(super) type ClusterHealthLookup<'a> = &'a dyn Fn(&str) -> CopyHealth;

/// Whether a copy's cluster is down, and other clusters run its replicas.
pub(super) fn is_down_with_replicas_moved(
    record: &BindingRecord,
    health: impl FnOnce() -> CopyHealth,
) -> bool {
    record.failed_over.is_some() && record.replicas.is_some() && health().is_down()
}

pub(super) fn is_pick_n(observed: &ObservedState) -> bool {
    has_pick_n_policy(&observed.placement)
}

pub(super) fn has_topology_spread(observed: &ObservedState) -> bool {
    let spread = observed
        .policy()
        .and_then(|it| it.topology_spread_constraints.as_ref());
    spread.is_some_and(|it| !it.is_empty())
}

fn has_pick_n_policy(placement: &Placement) -> bool {
    let policy = placement.spec.policy.as_ref();
    policy.and_then(|it| it.placement_type) == Some(PlacementType::PickN)
}

/// Whether a binding belongs to a scheduled copy. A move marks a binding as Unscheduled and then deletes it. If the hub
/// stops in between, the move decides again.
pub(super) fn is_copy(binding: &Binding) -> bool {
    binding.metadata.deletion_timestamp.is_none()
        && (binding.spec.state != BindingState::Unscheduled || MOVES_TO.is_set(binding))
}

/// Whether a binding does the work of its scheduled copy, and no move or eviction is about to end that.
pub(super) fn is_in_service(binding: &Binding) -> bool {
    !(FAILED_OVER.is_set(binding) || MOVES_TO.is_set(binding) || EVICTING.is_set(binding))
}

/// All scheduled copies of a placement. Only PickN has scheduled copies with more than one binding.
pub(super) fn scheduled_copies(observed: &ObservedState) -> ScheduledCopies<'_> {
    group_by_original_cluster(&observed.placement, &observed.bindings)
}

fn group_by_original_cluster<'a>(
    placement: &Placement,
    bindings: &'a [Arc<Binding>],
) -> ScheduledCopies<'a> {
    let (mut scheduled_copies, is_pick_n) = (ScheduledCopies::new(), has_pick_n_policy(placement));
    let mut seen = BTreeSet::new();
    for binding in bindings.iter().filter(|it| is_copy(it)) {
        let cluster = binding.spec.target_cluster.as_str();
        if seen.insert(cluster) {
            let original = REPLACES.get(binding).filter(|_| is_pick_n);
            let original = original.unwrap_or_else(|| cluster.to_owned());
            scheduled_copies.entry(original).or_default().push(binding);
        }
    }
    for copies in scheduled_copies
        .values_mut()
        .filter(|copies| copies.len() > 1)
    {
        copies.sort_unstable_by_key(|it| {
            let cluster = it.spec.target_cluster.clone();
            (REPLACES.is_set(it), it.creation_timestamp(), cluster)
        });
    }
    scheduled_copies
}

/// The scheduled copies that have more than one binding.
pub(super) fn multi_copy_groups(observed: &ObservedState) -> ScheduledCopies<'_> {
    multi_copy_groups_among(&observed.placement, &observed.bindings)
}

fn multi_copy_groups_among<'a>(
    placement: &Placement,
    bindings: &'a [Arc<Binding>],
) -> ScheduledCopies<'a> {
    if bindings.iter().all(|it| !REPLACES.is_set(it)) {
        return ScheduledCopies::new();
    }
    let mut scheduled_copies = group_by_original_cluster(placement, bindings);
    scheduled_copies.retain(|_, copies| copies.len() > 1);
    scheduled_copies
}

/// For each cluster whose work another copy has taken over, that copy. Update runs update it instead.
pub(super) fn replacements_by_cluster<'a>(
    placement: &Placement,
    bindings: &'a [Arc<Binding>],
    health: ClusterHealthLookup<'_>,
) -> BTreeMap<&'a str, &'a Arc<Binding>> {
    let mut found = BTreeMap::new();
    for copies in multi_copy_groups_among(placement, bindings).into_values() {
        let Some(serving) = copies.iter().find(|it| is_in_service(it)) else {
            continue;
        };
        for copy in &copies {
            let is_evicting = EVICTING.is_set(copy);
            if FAILED_OVER.is_set(copy)
                || is_evicting
                || MOVES_TO.is_set(copy) && health(&copy.spec.target_cluster).is_down()
            {
                found.insert(copy.spec.target_cluster.as_str(), *serving);
            }
        }
    }
    found
}

/// Appends each copy's part in a move to the reason that its entry in the status shows.
pub(super) fn append_move_roles_to_reasons(
    bindings: &[Arc<Binding>],
    decisions: &mut [ClusterDecision],
) {
    for binding in bindings.iter().filter(|it| is_copy(it)) {
        let replaces = REPLACES.get(binding).zip(replacement_of(binding));
        let roles = [
            replaces.map(|(original, it)| {
                format!("; replaces cluster {original} (reason {})", it.reason)
            }),
            FAILED_OVER
                .raw_value(binding)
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
