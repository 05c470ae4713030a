//! What a placement's class changes about a rollback.

use std::collections::BTreeSet;

use kube::Client;
use windlass_api::class::{PlacementClass, class_of};
use windlass_api::names::master_snapshot_index;
use windlass_api::scoped::{Placement, Scope, UpdateRun};
use windlass_plan::planner::gates::is_rollback;
use windlass_status::runs::{self, clusters, index_used};
use windlass_views::run::state::AutoRun;

use crate::checks;

/// The indexes that runs began to roll out, although none of these runs succeeded. A rollback has no gates, so by
/// default it must not spread a version that has failed a check on the canary, or never passed it.
pub(crate) fn never_succeeded_indexes(placement: &Placement, all: &[UpdateRun]) -> BTreeSet<u64> {
    if class_of(placement).is_none() {
        return BTreeSet::new();
    }
    let proven = |run: &UpdateRun| {
        all.iter()
            .filter(|it| runs::has_succeeded(it))
            .any(|it| index_used(it) == index_used(run))
    };
    let tried = all
        .iter()
        .filter(|run| introduces_new_version(run) && !proven(run));
    tried.filter_map(index_used).collect()
}

/// The indexes that a rollback or a revert has taken off the clusters, and that have not succeeded again since. `all` has
/// the newest run last.
pub(crate) fn rolled_back_indexes(all: &[UpdateRun]) -> BTreeSet<u64> {
    let mut rejected = BTreeSet::new();
    for run in all.iter().filter(|run| runs::has_succeeded(run)) {
        if is_rollback(run, &[]) {
            rejected.extend(previous_indexes(run));
        }
        rejected.retain(|index| Some(*index) != index_used(run));
    }
    rejected
}

/// The versions that the run's clusters had before it.
pub(super) fn previous_indexes(run: &UpdateRun) -> impl Iterator<Item = u64> {
    clusters(run).filter_map(|it| {
        let snapshot = it.previous.as_ref()?.resource_snapshot_name.as_deref()?;
        master_snapshot_index(&run.spec.placement_name, snapshot)
    })
}

/// Whether a run brought its index to clusters as a new version. The failure of a catch-up run, a rollback or a change
/// of overrides says nothing about the index.
fn introduces_new_version(run: &UpdateRun) -> bool {
    let mut previous = clusters(run).filter_map(|cluster| cluster.previous.as_ref());
    AutoRun::of(run) != Some(AutoRun::CatchUp)
        && previous.any(|had| {
            let had = had.resource_snapshot_name.as_deref().unwrap_or_default();
            master_snapshot_index(&run.spec.placement_name, had) < index_used(run)
        })
}

/// The strategy of the automatic runs of a placement, if the user can read its class.
pub(crate) async fn read_class_strategy(client: &Client, placement: &Placement) -> Option<String> {
    strategy_of(checks::class(client, placement).await?)
}

fn strategy_of(class: PlacementClass) -> Option<String> {
    Some(class.spec.auto_run?.strategy_name)
}

/// Whether the hub may use the ClusterStagedUpdateStrategy of this name for a run of a ResourcePlacement. It does so
/// for the strategy of the class. If the user can't read the class, the hub decides later.
pub(crate) async fn can_use_cluster_strategy(
    client: &Client,
    placement: &Placement,
    name: &str,
) -> bool {
    if Scope::of(placement) != Scope::Namespaced || class_of(placement).is_none() {
        return false;
    }
    let class = checks::class(client, placement).await;
    class.is_none_or(|class| strategy_of(class).is_some_and(|own| own == name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_api::registry::keys::{AUTO_RUN, CLASS};

    use super::*;

    /// A run that took a cluster from one index to another.
    fn run(from: u64, to: u64, succeeded: &str, origin: &str) -> UpdateRun {
        let previous = json!({ "resourceSnapshotName": format!("web-{from}-snapshot") });
        serde_json::from_value(json!({
            "metadata": { "name": "r", "labels": { AUTO_RUN: origin } },
            "spec": { "placementName": "web", "stagedRolloutStrategyName": "s" },
            "status": {
                "resourceSnapshotIndexUsed": to.to_string(),
                "stagesStatus": [{ "stageName": "a", "clusters": [{ "clusterName": "c", "previous": previous }] }],
                "conditions": [{ "type": "Succeeded", "status": succeeded, "reason": "R", "message": "",
                                 "lastTransitionTime": "2026-01-01T00:00:00Z" }],
            },
        }))
        .unwrap()
    }

    #[test]
    fn an_index_is_unproven_if_only_failed_runs_introduced_it() {
        let placement = json!({ "metadata": { "annotations": { CLASS: "c" } }, "spec": { "resourceSelectors": [] } });
        let placement: Placement = serde_json::from_value(placement).unwrap();
        let failed = |from, to| run(from, to, "False", "version");
        for (what, runs, expected) in [
            ("a failed version", vec![failed(0, 1)], vec![1]),
            ("a good version", vec![run(0, 1, "True", "version")], vec![]),
            (
                "a second try",
                vec![failed(0, 1), run(0, 1, "True", "version")],
                vec![],
            ),
            ("a failed change of overrides", vec![failed(1, 1)], vec![]),
            ("a failed rollback", vec![failed(2, 1)], vec![]),
            (
                "a failed catch-up",
                vec![run(0, 1, "False", "catch-up")],
                vec![],
            ),
        ] {
            assert_eq!(
                Vec::from_iter(never_succeeded_indexes(&placement, &runs)),
                expected,
                "{what}"
            );
            assert!(
                never_succeeded_indexes(&Placement::default(), &runs).is_empty(),
                "{what}"
            );
        }
    }
}
