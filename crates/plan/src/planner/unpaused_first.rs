//! PickN chooses a paused cluster only if it finds no other, because the app could not start there.

use std::collections::BTreeSet;

use windlass_api::binding::BindingState;
use windlass_api::decisions::Pause;
use windlass_scheduler::{ClusterView, ExistingBinding, Schedule};

use super::observed_state::ObservedState;
use super::scheduled_copies::is_pick_n;

/// Schedules without the paused clusters that lack the placement, and then fills up with them.
pub(super) fn schedule(
    observed: &ObservedState,
    clusters: &[ClusterView<'_>],
    existing: &[ExistingBinding<'_>],
    schedule: impl Fn(&[ClusterView<'_>], &[ExistingBinding<'_>]) -> Schedule,
) -> Schedule {
    let plain = schedule(clusters, existing);
    if !is_pick_n(observed) {
        return plain;
    }
    let paused = observed
        .clusters
        .iter()
        .filter(|it| Pause::of(it).is_some());
    let mut avoided = BTreeSet::from_iter(paused.filter_map(|it| it.metadata.name.as_deref()));
    // A cluster whose binding the hub is deleting has lost the placement.
    for binding in existing
        .iter()
        .filter(|it| !it.deleting || it.state != BindingState::Unscheduled)
    {
        avoided.remove(binding.cluster);
    }
    if plain
        .selected
        .iter()
        .all(|it| !avoided.contains(&*it.cluster_name))
    {
        return plain;
    }
    let mut others = clusters.to_vec();
    for cluster in others.iter_mut().filter(|it| avoided.contains(it.name)) {
        cluster.membership.joined = false;
    }
    let first = schedule(&others, existing).selected;
    let chosen = BTreeSet::from_iter(first.iter().map(|it| &*it.cluster_name));
    let fixed = first.iter().map(|it| ExistingBinding {
        cluster: &it.cluster_name,
        state: BindingState::Bound,
        deleting: false,
        current_policy: true,
        score: it.cluster_score,
    });
    let rest = existing.iter().filter(|it| !chosen.contains(it.cluster));
    schedule(clusters, &Vec::from_iter(fixed.chain(rest.cloned())))
}
