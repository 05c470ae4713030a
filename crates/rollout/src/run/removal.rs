//! The stage that removes resources that are no longer placed. It removes all of them at once.

use std::collections::BTreeMap;

use windlass_api::conditions::{RunCondition, RunReason};
use windlass_api::run::{ClusterStatus, StageStatus};

use super::pass::{Pass, Verdict};
use super::stage::{finish, mark_stopped, under_way};
use super::stamp;
use super::view::{RunBinding, RunPlan};
use super::walk::{Found, is_open, is_started, note_time, start};

/// The next step of the deletion stage. If the run is stopped before the stage begins, the stop is complete at once.
pub fn step(pass: &Pass<'_>, stage: &mut StageStatus, plan: &mut RunPlan) -> Verdict {
    if stamp::is(&stage.conditions, RunCondition::Succeeded) {
        return Verdict::Done;
    }
    if stage.clusters.is_empty() {
        finish(pass.stamp, stage, RunReason::StageUpdatingSucceeded, "");
        return Verdict::Done;
    }
    // Remove nothing while the selection is unknown.
    let found = if pass.view.is_settled {
        remove(pass, stage, plan)
    } else {
        Found {
            unfinished: stage.clusters.iter().filter(|c| is_open(c)).count(),
            ..Found::default()
        }
    };
    match (found.unfinished, pass.may_begin) {
        (0, true) => {
            finish(pass.stamp, stage, RunReason::StageUpdatingSucceeded, "");
            Verdict::Done
        }
        (0, false) => mark_stopped(pass.stamp, stage),
        _ => {
            let doing = "Resources that are no longer placed are being removed";
            under_way(pass, stage, found, doing)
        }
    }
}

fn remove(pass: &Pass<'_>, stage: &mut StageStatus, plan: &mut RunPlan) -> Found {
    let mut doomed: BTreeMap<&str, Vec<&RunBinding<'_>>> = BTreeMap::new();
    for binding in pass.view.bindings {
        let cluster = binding.spec.target_cluster.as_str();
        // If this reconcile has selected the cluster again, its resources stay, whatever its binding still says.
        if binding.deleting || !pass.view.selected.contains(cluster) {
            doomed.entry(cluster).or_default().push(binding);
        }
    }
    let mut found = Found::default();
    for cluster in stage.clusters.iter_mut().filter(|cluster| is_open(cluster)) {
        let own = pass.clusters.get(&cluster.cluster_name);
        if own.is_protected {
            let message =
                "The placement no longer selects the cluster, but protection keeps its resources";
            let reason = RunReason::ClusterNotSelected;
            let list = &mut cluster.conditions;
            pass.stamp
                .set_true(list, RunCondition::Skipped, reason, message);
            continue;
        }
        let Some(bindings) = doomed.get(cluster.cluster_name.as_str()) else {
            close(pass, cluster);
            continue;
        };
        found.unfinished += 1;
        let goes_anyway = bindings.iter().all(|binding| binding.deleting);
        if !is_started(cluster) {
            let common = pass.clusters.input.gates.all.as_ref();
            let closed = common.or(own.removal_wait.as_ref()).cloned();
            if (!pass.may_begin || closed.is_some()) && !goes_anyway {
                found.held = closed.into_iter().collect();
                continue;
            }
            start(pass.stamp, cluster);
            let now = windlass_status::conditions::time(pass.stamp.now);
            stage.start_time.get_or_insert(now);
        }
        found.under_way += 1;
        if own.is_draining {
            let why = "other clusters have not taken over its replicas";
            note_time(pass.stamp, cluster, why, plan, &mut found);
            continue;
        }
        note_time(
            pass.stamp,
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

/// Finishes the entry of a cluster that has no binding left to delete.
fn close(pass: &Pass<'_>, cluster: &mut ClusterStatus) {
    let (type_, reason, message) = if pass.clusters.is_bound(&cluster.cluster_name) {
        (
            RunCondition::Skipped,
            RunReason::ClusterSelectedAgain,
            "The placement selects the cluster again",
        )
    } else {
        let reason = RunReason::ClusterUpdatingSucceeded;
        (RunCondition::Succeeded, reason, "")
    };
    pass.stamp
        .set_true(&mut cluster.conditions, type_, reason, message);
}
