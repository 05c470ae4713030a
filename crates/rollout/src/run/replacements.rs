//! Adds the cluster that replaces one of a run's clusters, in the same stage, and takes skipped clusters back.

use std::collections::BTreeSet;

use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::run::{ClusterStatus, StageStatus, UpdateRunStatus};
use windlass_status::ready::Readiness;
use windlass_status::runs::{self, clusters_in, is_changed_by_run, is_skipped_for_pause};

use super::clusters::RunParticipation;
use super::reconcile::RunReconcile;
use super::view::is_bound_to;
use super::walk::{finished_at, is_done, is_started, is_unfinished};
use super::{back, paused, stamp};

/// Adds the replacements to the stages that have not succeeded. The run updates and checks them there.
pub(super) fn add_to_unfinished_stages(reconcile: &RunReconcile<'_>, status: &mut UpdateRunStatus) {
    reopen_stages_of_resumed_clusters(reconcile, status);
    let mut listed = clusters_in_run(reconcile, status);
    let stages = status.stages_status.iter_mut().flatten();
    for stage in stages.filter(|it| !runs::is(&it.conditions, RunCondition::Succeeded)) {
        insert_replacements(reconcile, stage, &mut listed, &|_| true);
        reopen_recovered_clusters(reconcile, stage, true);
        reopen_reused_names(reconcile, stage);
        skip_paused_finished_clusters(reconcile, stage);
    }
}

/// A cluster under maintenance says nothing about the version, so neither a check nor a waiting time may rely on it.
fn skip_paused_finished_clusters(reconcile: &RunReconcile<'_>, stage: &mut StageStatus) {
    for entry in stage.clusters.iter_mut().filter(|it| is_done(it)) {
        if reconcile
            .clusters
            .get(&entry.cluster_name)
            .is_passed_over(true)
        {
            paused::skip(reconcile.stamp, entry);
        }
    }
}

/// Whether a cluster was skipped because it was paused, and no longer needs that.
fn is_resumed(reconcile: &RunReconcile<'_>, entry: &ClusterStatus, is_forward: bool) -> bool {
    let own = reconcile.clusters.get(&entry.cluster_name);
    is_skipped_for_pause(entry) && !own.is_passed_over(is_forward)
}

/// Returns to the stages that have succeeded without a cluster that is now resumed, because the run may wait for days.
/// While a cluster is in progress, two stages would add up their limits. One that doesn't answer would hold the others.
/// Once a later stage has changed a cluster, its checks must keep measuring, so the cluster catches up after the run.
fn reopen_stages_of_resumed_clusters(reconcile: &RunReconcile<'_>, status: &mut UpdateRunStatus) {
    if !reconcile.may_begin || clusters_in(status).any(|it| is_started(it) && is_unfinished(it)) {
        return;
    }
    let can_catch_up = |entry: &ClusterStatus| {
        is_resumed(reconcile, entry, true)
            && matches!(
                reconcile.clusters.participation(&entry.cluster_name),
                RunParticipation::Bound(it) if it.readiness != Readiness::Unreachable
            )
    };
    let stages = status.stages_status.as_deref_mut().unwrap_or_default();
    let last_changed = stages
        .iter()
        .rposition(|it| it.clusters.iter().any(is_changed_by_run));
    for stage in stages.iter_mut().skip(last_changed.unwrap_or(0)) {
        if runs::is(&stage.conditions, RunCondition::Succeeded)
            && stage.clusters.iter().any(can_catch_up)
        {
            stamp::remove_condition(&mut stage.conditions, RunCondition::Succeeded);
            stage.end_time = None;
        }
    }
}

/// Takes back the success of a cluster whose name another one has taken since. That one must prove the version itself.
fn reopen_reused_names(reconcile: &RunReconcile<'_>, stage: &mut StageStatus) {
    for entry in &mut stage.clusters {
        let since = reconcile.clusters.get(&entry.cluster_name).reports_since;
        if since.is_some()
            && is_done(entry)
            && finished_at(entry) <= since
            && let RunParticipation::Bound(binding) =
                reconcile.clusters.participation(&entry.cluster_name)
            && is_bound_to(binding.spec, reconcile.assignment(entry))
        {
            stamp::remove_condition(&mut entry.conditions, RunCondition::Succeeded);
            restart_timeout(reconcile, entry);
        }
    }
}

/// Keeps the time so far from counting against a cluster that was started.
fn restart_timeout(reconcile: &RunReconcile<'_>, entry: &mut ClusterStatus) {
    let (list, reason) = (&mut entry.conditions, RunReason::ClusterUnreachable);
    reconcile
        .stamp
        .set(list, RunCondition::InReach, Status::False, reason, "");
}

/// Takes back the clusters that were skipped after a failover or during a pause, and can do their work again.
fn reopen_recovered_clusters(
    reconcile: &RunReconcile<'_>,
    stage: &mut StageStatus,
    is_forward: bool,
) {
    for entry in &mut stage.clusters {
        let skipped = runs::find(&entry.conditions, RunCondition::Skipped);
        let has_recovered = skipped
            .is_some_and(|it| it.reason == RunReason::ClusterUnreachable.as_str())
            && !reconcile.clusters.get(&entry.cluster_name).is_absent;
        let is_back = match reconcile.clusters.participation(&entry.cluster_name) {
            RunParticipation::Bound(_) if has_recovered => true,
            // A paused cluster may also leave. It is then skipped for that reason, and its stage no longer waits.
            RunParticipation::Out(..) => is_skipped_for_pause(entry),
            _ => is_resumed(reconcile, entry, is_forward),
        };
        if is_back {
            stamp::remove_condition(&mut entry.conditions, RunCondition::Skipped);
            if is_started(entry) {
                restart_timeout(reconcile, entry);
            }
        }
    }
}

/// Adds the replacements that have taken the run's version from a cluster, so that the rollback reaches them.
pub(super) fn add_to_rollback(reconcile: &RunReconcile<'_>, status: &mut UpdateRunStatus) {
    let stages = status.rollback_status.iter_mut().flatten();
    for stage in stages.filter(|it| !runs::is(&it.conditions, RunCondition::Succeeded)) {
        reopen_recovered_clusters(reconcile, stage, false);
    }
    let mut listed = clusters_in_run(reconcile, status);
    for stage in status.stages_status.iter_mut().flatten() {
        let added = insert_replacements(reconcile, stage, &mut listed, &|it| it.previous.is_some());
        for entry in &mut stage.clusters {
            if !added.contains(&entry.cluster_name) {
                continue;
            }
            let message = "The cluster got this version from a cluster that it replaces";
            let reason = RunReason::ClusterChangedByOthers;
            reconcile.stamp.set_true(
                &mut entry.conditions,
                RunCondition::Skipped,
                reason,
                message,
            );
            let mut stages = status.rollback_status.iter_mut().flatten();
            if let Some(stage) = stages.find(|it| it.stage_name == stage.stage_name) {
                stage.clusters.push(back::rollback_entry(reconcile, entry));
                stamp::remove_condition(&mut stage.conditions, RunCondition::Succeeded);
            }
        }
    }
}

/// The entries for replacements, each after the name of the cluster that it replaces.
fn replacement_entries<'a>(
    reconcile: &RunReconcile<'a>,
) -> impl Iterator<Item = (&'a str, &'a ClusterStatus)> {
    let all = reconcile.clusters.input.clusters.iter();
    all.filter_map(|(name, it)| Some((*name, it.replacement.as_deref()?)))
}

/// The clusters of a run. Without replacements, nothing needs them.
fn clusters_in_run(reconcile: &RunReconcile<'_>, status: &UpdateRunStatus) -> BTreeSet<String> {
    if replacement_entries(reconcile).next().is_none() {
        return BTreeSet::new();
    }
    clusters_in(status)
        .map(|it| it.cluster_name.clone())
        .collect()
}

/// Inserts each replacement after the cluster that it replaces. Returns their names.
fn insert_replacements(
    reconcile: &RunReconcile<'_>,
    stage: &mut StageStatus,
    listed: &mut BTreeSet<String>,
    is_wanted: &dyn Fn(&ClusterStatus) -> bool,
) -> Vec<String> {
    let mut added = Vec::new();
    for (lost, entry) in replacement_entries(reconcile) {
        let at = stage.clusters.iter().position(|it| it.cluster_name == lost);
        if let Some(at) = at.filter(|_| is_wanted(entry))
            && listed.insert(entry.cluster_name.clone())
        {
            stage.clusters.insert(at + 1, entry.clone());
            added.push(entry.cluster_name.clone());
        }
    }
    added
}
