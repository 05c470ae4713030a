//! How a class and dependencies limit a rolling update. Windows don't limit two kinds of change: a return to the
//! version that a cluster had before, and a new binding that replaces a lost one.

use std::collections::BTreeSet;
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::labels;
use windlass_api::scoped::Binding;
use windlass_rollout::RolloutBinding;
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;
use windlass_status::ready::Readiness;

use super::{Digests, Inputs, Wanted, apply_strategy, leaves, target_of};
use crate::overrides::resolved::Lists;
use crate::placement::gates::holds::{Change, Held, REPLACES};
use crate::placement::slots;
use crate::snapshots::LatestSnapshot;

/// Annotation on a binding: the digest of the last version that was available before its current one, or `none` if the
/// current one is its first, or is a return to an earlier one.
const PREVIOUS_DIGEST: &str = "windlass.dev/previous-digest";
/// Annotation on a binding that replaces a lost one: the UID of the lost one.
const REPLACED_UID: &str = "windlass.dev/replaces-uid";

/// Makes the bindings wait that a gate holds back. Returns by how many clusters the rollout's target shrinks: a
/// cluster that waits for its first version must not use up the budget of the others, unless it replaces one.
pub(super) fn hold(
    inputs: &Inputs<'_>,
    bindings: &mut [RolloutBinding<'_>],
    wanted: &[&Wanted],
    held: &mut Held,
) -> usize {
    let apply = inputs
        .picture
        .strategy()
        .and_then(|it| it.apply_strategy.as_ref());
    // A report of differences changes nothing on a cluster.
    if inputs.holds.is_empty() || EffectiveApply::of(apply).reports_diff() {
        return 0;
    }
    let (mut digests, mut without_version, mut deselected) = (Digests::default(), 0_usize, 0);
    for (binding, wanted) in bindings.iter_mut().zip(wanted) {
        if binding.state == BindingState::Unscheduled {
            deselected += usize::from(binding.previously_bound && !binding.deleting);
        } else if !(binding.deleting || binding.on_target || binding.waits || binding.settings_only)
        {
            let change = change(inputs, &mut digests, &wanted.next);
            binding.waits = inputs.holds.holds(binding.cluster, change, held);
            without_version += usize::from(binding.waits && !binding.previously_bound);
        }
    }
    without_version.saturating_sub(deselected)
}

/// Keeps the resources on deselected clusters while no update may start.
pub(super) fn hold_removals(
    inputs: &Inputs<'_>,
    bindings: &[RolloutBinding<'_>],
    remove: &mut Vec<String>,
    held: &mut Held,
) {
    if inputs.holds.is_empty() {
        return;
    }
    let bound = bindings.iter().filter(|binding| binding.previously_bound);
    let bound: BTreeSet<&str> = bound.map(|binding| binding.name).collect();
    remove.retain(|name| !bound.contains(name.as_str()) || !inputs.holds.holds_removal(held));
}

/// The snapshot that a new binding gets instead of the latest one, because it replaces a lost one outside a window.
pub(super) fn lost_snapshot(inputs: &Inputs<'_>, binding: &Binding) -> Option<LatestSnapshot> {
    let is_new = binding.spec.resource_snapshot_name.is_empty();
    let name = binding.annotations().get(REPLACES);
    let name = name.filter(|_| is_new && inputs.holds.closed.is_some())?;
    let (index, group) = inputs.picture.groups.by_name(name)?;
    Some(LatestSnapshot {
        name: name.clone(),
        index,
        hash: group.hash().filter(|_| group.is_complete())?.to_owned(),
    })
}

fn change(inputs: &Inputs<'_>, digests: &mut Digests, binding: &Binding) -> Change {
    let (picture, latest) = (inputs.picture, inputs.desired.latest);
    if binding.spec.resource_snapshot_name.is_empty() {
        return match lost_snapshot(inputs, binding) {
            Some(_) => Change::Replacement,
            None => Change::Update,
        };
    }
    let target = target_of(inputs, &apply_strategy(picture.strategy()), binding);
    let is_revert = match binding.annotations().get(PREVIOUS_DIGEST) {
        Some(previous) => digest(inputs, digests, &target).is_some_and(|it| it.is(previous)),
        // The binding got its version before the class had windows.
        None => {
            let has = picture.groups.by_name(&binding.spec.resource_snapshot_name);
            let earlier = picture
                .groups
                .iter()
                .filter(|(at, _)| has.is_some_and(|(has, _)| **at < has));
            earlier.last().and_then(|(_, group)| group.hash()) == Some(&latest.hash)
                && Lists::of(&binding.spec) == Lists::of(&target.spec)
        }
    };
    if is_revert {
        Change::Revert
    } else {
        Change::Update
    }
}

/// The digest without replica counts, because a cluster that was scaled in between still returns to the same version.
fn digest(inputs: &Inputs<'_>, digests: &mut Digests, binding: &Binding) -> Option<Digest> {
    let (picture, latest) = (inputs.picture, inputs.desired.latest);
    digests.of_version(binding, &picture.groups, latest, &picture.overrides)
}

/// Records on a binding that is about to get the latest version what it can return to.
pub(super) fn note_previous(inputs: &Inputs<'_>, digests: &mut Digests, binding: &mut Wanted) {
    let next = &mut binding.next;
    if inputs.holds.is_empty() {
        if let Some(annotations) = &mut next.metadata.annotations {
            annotations.remove(PREVIOUS_DIGEST);
        }
        return;
    }
    let current = digest(inputs, digests, next);
    let target = target_of(inputs, &apply_strategy(inputs.picture.strategy()), next);
    // If only the names of the snapshots change, the cluster keeps its version and the one that it can return to.
    if current.is_some() && current == digest(inputs, digests, &target) {
        return;
    }
    let readiness = binding.live.as_ref().map(|live| {
        inputs
            .picture
            .classify(live, current.map(|it| crate::shares::digest(it, live)))
    });
    let is_available = matches!(readiness, Some(Readiness::Ready | Readiness::ReadyAt(_)));
    let previous = match change(inputs, digests, next) {
        Change::Revert => Some("none".to_owned()),
        // Without the annotation, the snapshot before the first one would count as a return.
        _ if next.spec.resource_snapshot_name.is_empty() => Some("none".to_owned()),
        _ => current.filter(|_| is_available).map(|it| it.to_string()),
    };
    if let Some(previous) = previous {
        next.annotations_mut()
            .insert(PREVIOUS_DIGEST.to_owned(), previous);
    }
}

/// Marks the new bindings that replace one that was evicted or deleted, or whose cluster leaves. A lost binding has
/// only one replacement, so that a placement can't grow during a freeze.
pub(super) fn note_replacements(inputs: &Inputs<'_>, all: &mut [Wanted]) {
    if !inputs.holds.has_windows() || all.iter().all(|binding| binding.live.is_some()) {
        return;
    }
    let picture = inputs.picture;
    let is_pick_n = slots::is_pick_n(picture);
    let replaced: BTreeSet<&String> = picture
        .bindings
        .iter()
        .filter_map(|binding| binding.annotations().get(REPLACED_UID))
        .collect();
    let lost = picture.bindings.iter().filter(|old| {
        let ends = old.metadata.deletion_timestamp.is_some() || leaves(old, &inputs.members);
        let is_lost = old.annotations().contains_key(labels::EVICTED)
            || ends && old.spec.state == BindingState::Bound;
        // A replacement gets the current overrides in a rolling update, and they may be waiting for a window.
        let has_version = !old.spec.resource_snapshot_name.is_empty()
            && (picture.is_external()
                || Lists::of(&old.spec) == picture.overrides.lists(&old.spec));
        is_lost && has_version && !old.uid().is_some_and(|uid| replaced.contains(&uid))
    });
    let mut lost = Vec::from_iter(lost);
    let is_new =
        |it: &&mut Wanted| it.live.is_none() && it.next.spec.resource_snapshot_name.is_empty();
    for new in all.iter_mut().filter(is_new) {
        let cluster = &new.next.spec.target_cluster;
        let fits = |old: &&Arc<Binding>| is_pick_n || old.spec.target_cluster == *cluster;
        if let Some(old) = lost.iter().position(fits).map(|at| lost.swap_remove(at)) {
            new.next.annotations_mut().extend([
                (REPLACES.to_owned(), old.spec.resource_snapshot_name.clone()),
                (REPLACED_UID.to_owned(), old.uid().unwrap_or_default()),
            ]);
        }
    }
}
