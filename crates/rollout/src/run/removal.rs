//! The stage that removes resources that are no longer placed. It removes all of them at once.

use std::collections::BTreeMap;

use windlass_api::conditions::{RunCondition, RunReason};
use windlass_api::run::{ClusterStatus, StageStatus};
use windlass_status::runs;

use super::reconcile::{RunReconcile, RunVerdict};
use super::stage::{advance_unfinished_stage, finish_stage, mark_stopped};
use super::view::{RunBinding, RunPlan};
use super::walk::{
    StageReconcileResult, is_started, is_unfinished, mark_started, report_stuck_or_requeue,
};

/// The next step of the deletion stage. If the run is stopped before the stage begins, the stop is complete at once.
pub(crate) fn advance_deletion_stage(
    reconcile: &RunReconcile<'_>,
    stage: &mut StageStatus,
    plan: &mut RunPlan,
) -> RunVerdict {
    if runs::is(&stage.conditions, RunCondition::Succeeded) {
        return RunVerdict::Done;
    }
    if stage.clusters.is_empty() {
        return finish_stage(reconcile.stamp, stage);
    }
    // Remove nothing while the selection is unknown.
    let found = if reconcile.view.is_settled {
        remove_bindings(reconcile, stage, plan)
    } else {
        StageReconcileResult {
            unfinished: stage.clusters.iter().filter(|c| is_unfinished(c)).count(),
            ..StageReconcileResult::default()
        }
    };
    match (found.unfinished, reconcile.may_begin) {
        (0, true) => finish_stage(reconcile.stamp, stage),
        (0, false) => mark_stopped(reconcile.stamp, stage),
        _ => {
            let doing = "Resources that are no longer placed are being removed";
            advance_unfinished_stage(reconcile, stage, found, doing)
        }
    }
}

fn remove_bindings(
    reconcile: &RunReconcile<'_>,
    stage: &mut StageStatus,
    plan: &mut RunPlan,
) -> StageReconcileResult {
    let mut doomed: BTreeMap<&str, Vec<&RunBinding<'_>>> = BTreeMap::new();
    for binding in reconcile.view.bindings {
        let cluster = binding.spec.target_cluster.as_str();
        // If this reconcile has selected the cluster again, its resources stay, whatever its binding still says.
        if binding.deleting || !reconcile.view.selected.contains(cluster) {
            doomed.entry(cluster).or_default().push(binding);
        }
    }
    let mut found = StageReconcileResult::default();
    for cluster in stage
        .clusters
        .iter_mut()
        .filter(|cluster| is_unfinished(cluster))
    {
        let own = reconcile.clusters.get(&cluster.cluster_name);
        if let Some(message) = why_it_stays(reconcile, &cluster.cluster_name) {
            let reason = RunReason::ClusterNotSelected;
            let list = &mut cluster.conditions;
            reconcile
                .stamp
                .set_true(list, RunCondition::Skipped, reason, message);
            continue;
        }
        let Some(bindings) = doomed.get(cluster.cluster_name.as_str()) else {
            finish_cluster_entry(reconcile, cluster);
            continue;
        };
        found.unfinished += 1;
        let goes_anyway = bindings.iter().all(|binding| binding.deleting);
        if !is_started(cluster) {
            let common = reconcile.clusters.input.gates.all.as_ref();
            let closed = common.or(own.removal_wait.as_ref()).cloned();
            if (!reconcile.may_begin || closed.is_some()) && !goes_anyway {
                found.held = closed.into_iter().collect();
                continue;
            }
            mark_started(reconcile.stamp, cluster);
            let now = windlass_status::conditions::time(reconcile.stamp.now);
            stage.start_time.get_or_insert(now);
        }
        found.under_way += 1;
        if own.is_draining {
            let why = "other clusters have not taken over its replicas";
            report_stuck_or_requeue(reconcile.stamp, cluster, why, plan, &mut found);
            continue;
        }
        report_stuck_or_requeue(
            reconcile.stamp,
            cluster,
            "its removal has not finished",
            plan,
            &mut found,
        );
        let left = bindings.iter().filter(|binding| !binding.deleting);
        plan.remove
            .extend(left.map(|binding| binding.name.to_owned()));
    }
    found
}

/// Why this run can't remove a cluster.
fn why_it_stays(reconcile: &RunReconcile<'_>, cluster: &str) -> Option<&'static str> {
    let own = reconcile.clusters.get(cluster);
    if own.is_protected {
        return Some(
            "The placement no longer selects the cluster, but protection keeps its resources",
        );
    }
    if own.paused.is_some() && !reconcile.view.selected.contains(cluster) {
        return Some(
            "The cluster is paused, so it keeps the app until an update run after its resume",
        );
    }
    if own.lacks_replacement {
        return Some(
            "The cluster stays until the next update run, because it has the last serving copy, and its replacement is not available",
        );
    }
    // The stages are over, so this run gives no further cluster a version. Waiting would hold the next one back.
    let is_left = own.is_draining
        && reconcile.clusters.input.needs_new_cluster
        && !reconcile.view.selected.contains(cluster);
    is_left.then_some("The cluster stays until the next update run, because its replicas need a cluster that joined later")
}

/// Finishes the entry of a cluster that has no binding left to delete.
fn finish_cluster_entry(reconcile: &RunReconcile<'_>, cluster: &mut ClusterStatus) {
    let (type_, reason, message) = if reconcile.clusters.is_bound(&cluster.cluster_name) {
        (
            RunCondition::Skipped,
            RunReason::ClusterSelectedAgain,
            "The placement selects the cluster again",
        )
    } else {
        let reason = RunReason::ClusterUpdatingSucceeded;
        (RunCondition::Succeeded, reason, "")
    };
    reconcile
        .stamp
        .set_true(&mut cluster.conditions, type_, reason, message);
}
