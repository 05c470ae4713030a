//! The input of a rollout's summary, from an observed state.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_aggregator::summary::{Goal, Report, Summary, summarize};
use windlass_aggregator::{Mode, reachable};
use windlass_api::conditions::RunCondition;
use windlass_api::names::master_snapshot_index;
use windlass_api::placement::RolloutStrategyType;
use windlass_api::run::ClusterStatus;
use windlass_api::scoped::{Binding, UpdateRun};
use windlass_status::runs;

use super::bindings::{Digests, behind};
use super::gates::report::target::{CurrentTarget, TargetKind};
use super::observed_state::ObservedState;
use crate::removal::selected;
use crate::snapshots::LatestSnapshot;

/// The selected clusters that lack the latest snapshot or overrides. `held` names the bindings for which a rolling
/// update has no room yet.
pub(super) fn outdated_clusters<'a>(
    observed: &'a ObservedState,
    latest: &LatestSnapshot,
    held: &BTreeSet<String>,
) -> HashSet<&'a str> {
    let lack_overrides = match observed.uses_runs() {
        true => &behind(&observed.bindings, latest, &observed.overrides, None),
        false => held,
    };
    let outdated = selected(&observed.bindings).filter(|binding| {
        binding.spec.resource_snapshot_name != latest.name
            || lack_overrides.contains(&binding.name_any())
    });
    outdated
        .map(|binding| binding.spec.target_cluster.as_str())
        .collect()
}

/// Summarizes the selected clusters.
pub(super) fn summarize_selected_clusters(
    observed: &ObservedState,
    latest: &LatestSnapshot,
    outdated: &HashSet<&str>,
) -> Summary {
    summarize_bindings(observed, latest, selected(&observed.bindings), outdated)
}

/// Summarizes the selected clusters on their way to another version than the one on the hub.
pub(super) fn summarize_towards(
    observed: &ObservedState,
    latest: &LatestSnapshot,
    target: &CurrentTarget,
) -> Summary {
    let outdated = target.outdated.iter().map(String::as_str).collect();
    summarize_selected_clusters(observed, latest, &outdated).towards(match &target.kind {
        TargetKind::Index(index) => Goal::Index(*index),
        TargetKind::Rollback(rollback) => Goal::Rollback(rollback.index.filter(|index| {
            rollback.is_latest_everywhere || have_index_once_back(observed, &outdated, *index)
        })),
    })
}

/// Whether exactly the clusters that are back have this index. It doesn't tell them apart if only overrides go back, or
/// if a cluster keeps an even earlier version.
fn have_index_once_back(observed: &ObservedState, outdated: &HashSet<&str>, index: u64) -> bool {
    let placement = observed.key().name;
    selected(&observed.bindings).all(|binding| {
        let has = master_snapshot_index(&placement, &binding.spec.resource_snapshot_name);
        has.is_none_or(|has| (has == index) != outdated.contains(&*binding.spec.target_cluster))
    })
}

/// What blocks the clusters that a run is updating or rolling back.
pub(super) fn run_blockers_message(
    observed: &ObservedState,
    latest: &LatestSnapshot,
    run: &UpdateRun,
) -> Option<String> {
    let status = run.status.as_ref()?;
    let stages = status
        .rollback_status
        .as_ref()
        .or(status.stages_status.as_ref())?;
    let clusters = stages.iter().flat_map(|stage| &stage.clusters);
    let names: HashSet<&str> = clusters
        .filter(|cluster| is_in_progress(cluster))
        .map(|cluster| cluster.cluster_name.as_str())
        .collect();
    let bindings = selected(&observed.bindings)
        .filter(|binding| names.contains(&*binding.spec.target_cluster));
    summarize_bindings(observed, latest, bindings, &HashSet::new()).blocked_by_any()
}

pub(super) fn is_in_progress(cluster: &ClusterStatus) -> bool {
    runs::is(&cluster.conditions, RunCondition::Started)
        && !runs::is(&cluster.conditions, RunCondition::Skipped)
        && runs::find(&cluster.conditions, RunCondition::Succeeded).is_none()
}

fn summarize_bindings<'a>(
    observed: &ObservedState,
    latest: &LatestSnapshot,
    bindings: impl Iterator<Item = &'a Arc<Binding>>,
    outdated: &HashSet<&str>,
) -> Summary {
    let unreachable = reachable::unreachable(&observed.clusters);
    let mut digests = Digests::default();
    let clusters = bindings.map(|binding| {
        let name = binding.spec.target_cluster.as_str();
        let desired = digests.of(binding, &observed.groups, latest, &observed.overrides);
        let since = unreachable.get(name).copied();
        (
            name,
            Report::of(binding, desired).progress(!outdated.contains(name), since),
        )
    });
    let apply = observed.apply_strategy();
    let strategy = match observed.uses_runs() {
        true => RolloutStrategyType::External,
        false => RolloutStrategyType::RollingUpdate,
    };
    summarize(Mode::of(apply), strategy, clusters)
}
