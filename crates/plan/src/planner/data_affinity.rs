//! A PickN placement returns to the clusters that still have its data. After a mistyped policy is corrected, the
//! scheduler would otherwise break ties by name, or keep the clusters that the mistake has chosen.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::scoped::Binding;
use windlass_objects::data::DataRecord;
use windlass_scheduler::{ExistingBinding, Schedule};

use super::observed_state::ObservedState;
use super::scheduled_copies;
use crate::record::{EVICTED, MOVES_TO};

/// The bindings of clusters that a policy has given up, and that still have the app or its data.
pub(super) fn given_up_bindings(observed: &ObservedState) -> impl Iterator<Item = &Binding> {
    let is_pick_n = scheduled_copies::is_pick_n(observed);
    observed
        .bindings
        .iter()
        .map(|it| &**it)
        .filter(move |binding| {
            is_pick_n
                && binding.spec.state == BindingState::Unscheduled
                && !EVICTED.is_set(binding)
                && !MOVES_TO.is_set(binding)
                && (binding.metadata.deletion_timestamp.is_none() || has_data(binding))
        })
}

fn has_data(binding: &Binding) -> bool {
    DataRecord::of(binding).has_volumes
}

/// Schedules so that a cluster with the placement's data wins ties against clusters that the placement got later. It
/// never displaces a cluster that the current policy has chosen. Data that is `left` may be old, so it only breaks ties
/// between new picks.
pub(super) fn schedule_with_data_affinity<'a>(
    observed: &'a ObservedState,
    left: &[&'a str],
    existing: &[ExistingBinding<'a>],
    schedule: impl Fn(&[ExistingBinding<'_>]) -> Schedule,
) -> Schedule {
    let plain = schedule(existing);
    let with_data = Vec::from_iter(given_up_bindings(observed).filter(|it| has_data(it)));
    if with_data.is_empty() && left.is_empty() {
        return plain;
    }
    let oldest = with_data.iter().map(|it| creation_time(it)).min();
    let is_established = |binding: &&ExistingBinding<'_>| {
        !binding.deleting
            && binding.state != BindingState::Unscheduled
            && (binding.current_policy
                || oldest.is_none_or(|it| had_app_by(observed, binding.cluster, it)))
            && plain
                .selected
                .iter()
                .any(|it| it.cluster_name == binding.cluster)
    };
    let entry = |cluster, current_policy, score| ExistingBinding {
        cluster,
        state: BindingState::Bound,
        deleting: false,
        current_policy,
        score,
    };
    let established = existing.iter().filter(is_established);
    let mut trial: Vec<_> = established
        .map(|it| entry(it.cluster, true, it.score))
        .collect();
    if trial.len() == plain.selected.len() {
        return plain;
    }
    let mut names: BTreeSet<&str> = with_data
        .iter()
        .map(|it| &*it.spec.target_cluster)
        .chain(left.iter().copied())
        .collect();
    names.retain(|name| trial.iter().all(|it| it.cluster != *name));
    trial.extend(names.iter().map(|name| entry(name, false, None)));
    let winners = schedule(&trial).selected;
    let winners = winners.iter().filter_map(|it| {
        let name = names.get(&*it.cluster_name)?;
        Some(entry(name, true, it.cluster_score))
    });
    let mut all: Vec<_> = winners.collect();
    let won: BTreeSet<&str> = all.iter().map(|it| it.cluster).collect();
    all.extend(
        existing
            .iter()
            .filter(|it| !won.contains(it.cluster))
            .cloned(),
    );
    schedule(&all)
}

fn had_app_by(observed: &ObservedState, cluster: &str, time: Timestamp) -> bool {
    observed.bindings.iter().any(|it| {
        it.spec.target_cluster == cluster
            && !it.spec.resource_snapshot_name.is_empty()
            && creation_time(it) <= time
    })
}

fn creation_time(binding: &Binding) -> Timestamp {
    binding
        .creation_timestamp()
        .map_or(Timestamp::MAX, |it| it.0)
}
