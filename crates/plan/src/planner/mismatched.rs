//! What a plan does about clusters whose labels no longer match ([`crate::mismatch`]). Their pause is a hold like any
//! other. This module has what differs: the report, a version under way, and the removal that a user asks for.

use std::collections::{BTreeMap, BTreeSet};

use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::conditions::Stage;
use windlass_api::decisions::Pause;
use windlass_api::member::MemberCluster;
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement};
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;
use windlass_status::ready::only_drifted;

use super::choice::is_chosen_by;
use super::gates::report::paused_clusters_message;
use super::observed_state::ObservedState;
use super::protection::is_kept_if_deselected;
use super::scheduled_copies::is_copy;
use crate::mismatch::{self, requested_removals};
use crate::removal::is_selected;

/// The pauses of the chosen clusters whose labels don't match the policy in force.
#[must_use]
pub fn pauses(observed: &ObservedState) -> BTreeMap<&str, Pause> {
    let policy = observed.policy();
    let Some(policy) = policy.filter(|it| !mismatch::required_terms(it).is_empty()) else {
        return BTreeMap::new();
    };
    let copies = observed.bindings.iter().filter(|it| is_copy(it));
    let chosen = BTreeSet::from_iter(copies.map(|it| it.spec.target_cluster.as_str()));
    let clusters = observed.clusters.iter();
    let staying = clusters.filter(|it| it.metadata.deletion_timestamp.is_none());
    let paused = staying.filter_map(|cluster| {
        let name = cluster.metadata.name.as_deref();
        let name = name.filter(|it| chosen.contains(it))?;
        let pause = mismatch::of_policy(&observed.placement, policy, cluster)?;
        Some((name, pause))
    });
    paused.collect()
}

/// Names the clusters, with the first one's labels and its command. None if there is no such cluster.
#[must_use]
pub fn message(pauses: &BTreeMap<&str, Pause>) -> Option<String> {
    paused_clusters_message(pauses.iter().map(|(name, pause)| (*name, pause)))
}

/// The pause that keeps a binding's version from its cluster, because that has not applied all of it. What blocks the
/// version, such as another app's object, may go away long after the labels have changed.
#[must_use]
pub fn withholding_pause(
    placement: &Placement,
    binding: &Binding,
    cluster: &MemberCluster,
    digest: Digest,
) -> Option<Pause> {
    let pause = mismatch::of_placement(placement, cluster).filter(|_| is_selected(binding))?;
    let observed = binding
        .status
        .as_ref()
        .and_then(|it| it.observed_digest.as_deref());
    let has_version = observed.is_none_or(|it| digest.is(it)) && has_applied(binding);
    let reports_diff = EffectiveApply::of(binding.spec.apply_strategy.as_ref()).reports_diff();
    // An edit of the policy that the hub holds, or has not seen yet, pauses nothing.
    let is_in_force = is_chosen_by(binding, placement.spec.policy.as_ref());
    (is_in_force && !has_version && !reports_diff).then_some(pause)
}

/// Whether the last report says that a cluster has all objects, even if some have drifted since.
#[must_use]
pub fn has_applied(binding: &Binding) -> bool {
    binding.state().progress.has_passed(Stage::Applied) || only_drifted(binding).is_some()
}

/// The clusters that lose the app because a user has named them. A request doesn't count for a cluster that the policy
/// would choose again, nor against protection.
pub(super) fn dismissed(observed: &ObservedState) -> BTreeSet<&str> {
    let requested = requested_removals(&observed.placement);
    if requested.is_empty() {
        return requested;
    }
    let paused = pauses(observed);
    let bindings = observed.bindings.iter().filter(|binding| {
        let cluster = binding.spec.target_cluster.as_str();
        requested.contains(cluster)
            && binding.metadata.deletion_timestamp.is_none()
            && (paused.contains_key(cluster) || binding.spec.state == BindingState::Unscheduled)
            && !is_kept_if_deselected(&observed.placement, binding)
    });
    bindings.map(|it| &*it.spec.target_cluster).collect()
}

/// Whether the placement has a request that leaves nothing to do. If it stayed, the next wrong label would remove the app.
#[must_use]
pub fn is_request_over(observed: &ObservedState) -> bool {
    let annotations = observed.placement.annotations();
    annotations.contains_key(keys::REMOVE_FROM) && dismissed(observed).is_empty()
}
