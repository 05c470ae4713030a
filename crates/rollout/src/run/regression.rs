//! Judges the finished clusters of a run again, because a version can fail after it was available.
//!
//! | the cluster | the run |
//! |---|---|
//! | is available, or no longer has the run's version | goes on |
//! | is unavailable, or its binding is being replaced | starts no other cluster, and doesn't succeed |
//! | has been so for `unavailableAfter`, or a health rule reports a final failure | counts it as failed |
//! | reports a failure, and the run goes back by default | counts it as failed, unless a threshold applies |
//! | is paused | never counts it as failed, and waits only if its stage has no other finished cluster |

use jiff::Timestamp;
use windlass_api::run::{ClusterStatus, FailureKind, FailureThreshold, StageStatus};
use windlass_status::duration;
use windlass_status::ready::Readiness;

use super::clusters::RunParticipation;
use super::gates::Wait;
use super::reconcile::{NAMED, RunReconcile};
use super::room;
use super::threshold::{
    SETTLES, counts_failure_kind, default_failure, pending_message, unavailability_timeout,
};
use super::view::{RunBinding, RunPlan, is_bound_to};
use super::walk;

/// Fails the clusters that have been unavailable for too long. Returns the waits for the other unavailable ones.
pub(super) fn check_regressions(
    reconcile: &RunReconcile<'_>,
    stages: &mut [StageStatus],
    plan: &mut RunPlan,
) -> Vec<Wait> {
    if !reconcile.clusters.has_unavailable() {
        return Vec::new();
    }
    let mut waits = Vec::new();
    for (stage, config) in stages.iter_mut().zip(reconcile.stages) {
        let has_witness = reconcile.clusters.has_unpaused_witness(stage);
        for cluster in stage.clusters.iter_mut().filter(|it| walk::is_done(it)) {
            if has_witness
                && reconcile
                    .clusters
                    .get(&cluster.cluster_name)
                    .paused
                    .is_some()
            {
                continue;
            }
            waits.extend(check_cluster_regression(
                reconcile,
                reconcile.threshold_of(config),
                cluster,
                plan,
            ));
        }
    }
    waits.sort_by_key(|wait| !wait.is_stuck);
    if waits.len() > NAMED {
        let more = waits.split_off(NAMED).len();
        waits.push(Wait::expected(format!("for {more} more")));
    }
    waits
}

fn check_cluster_regression(
    reconcile: &RunReconcile<'_>,
    threshold: Option<&FailureThreshold>,
    cluster: &mut ClusterStatus,
    plan: &mut RunPlan,
) -> Option<Wait> {
    let name = cluster.cluster_name.as_str();
    let own = reconcile.clusters.get(name);
    let unavailable = own.unavailable?;
    let binding = match reconcile.clusters.participation(name) {
        RunParticipation::Bound(binding) => binding,
        RunParticipation::Coming => {
            return Some(Wait::expected(format!(
                "for the new binding of cluster {name}"
            )));
        }
        RunParticipation::Out(..) => return None,
    };
    if own.is_absent || !is_bound_to(binding.spec, reconcile.assignment(cluster)) {
        return None;
    }
    if let Some(paused) = &own.paused {
        return Some(paused.wait(name));
    }
    let (why, now) = (pending_message(binding), reconcile.stamp.now);
    let what = format!("for cluster {name} to be available again ({why})");
    let Some(since) = unavailable
        .since
        .max(unavailable.since.and(walk::finished_at(cluster)))
    else {
        // The hub finds out within seconds whether a cluster answers.
        return Some(match binding.readiness {
            Readiness::Unreachable => Wait::stuck(what),
            _ => Wait::expected(what),
        });
    };
    let failure = match threshold {
        Some(threshold) => failure_time_and_reason(binding, threshold, since),
        None => default_failure(own, cluster, since).map(|(at, why)| (at, why.to_owned())),
    };
    if let Some((at, message)) = failure {
        if at <= now {
            walk::fail(
                reconcile.stamp,
                room::max_cluster_message_size(reconcile.total),
                cluster,
                &message,
            );
            return None;
        }
        plan.requeue_at(at);
    }
    let stuck_at = walk::stuck_at(since);
    if stuck_at <= now {
        return Some(Wait::stuck(what));
    }
    plan.requeue_at(stuck_at);
    Some(Wait::expected(what))
}

/// When the cluster counts as failed, and why; none if the threshold doesn't count this kind of failure.
fn failure_time_and_reason(
    binding: &RunBinding<'_>,
    threshold: &FailureThreshold,
    since: Timestamp,
) -> Option<(Timestamp, String)> {
    let is_unapplied = binding.readiness != Readiness::InProgress;
    if !(counts_failure_kind(threshold, FailureKind::Unavailable)
        || is_unapplied && counts_failure_kind(threshold, FailureKind::ApplyFailed))
    {
        return None;
    }
    let (length, why) = (unavailability_timeout(threshold), pending_message(binding));
    let (length, message) = match binding.final_failure_since().is_some() {
        true => (SETTLES, why.to_owned()),
        false => (
            length,
            format!("unavailable for {}: {why}", duration::show(length)),
        ),
    };
    Some((since.checked_add(length).ok()?, message))
}
