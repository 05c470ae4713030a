//! The failover of divided replicas without a replacement: the other clusters take over a share, and give it back.
//! These functions only mark the copy. The division moves the replicas.

use windlass_api::moves::{MoveReason, MoveState};
use windlass_api::names::master_snapshot;
use windlass_api::scoped::UpdateRun;
use windlass_status::assignment::Assignment;
use windlass_status::runs::{clusters, index_used};

use super::MoveDecisions;
use super::scheduled_copy::{ClusterCopy, ScheduledCopy};
use super::timers::{ClusterRecoveryState, cluster_recovery_state, failover_limit_message};
use crate::move_plan::Phase;
use crate::planner::context::PlanContext;
use crate::planner::inherited_version::{has_latest_version, has_version_of_source};
use crate::planner::stored::StoredBinding;

/// Starts to move the replicas of a copy to the other clusters, or back to it.
pub(super) fn start_replica_move(
    copy: &mut ClusterCopy<'_, '_>,
    reason: MoveReason,
    moves: &mut MoveDecisions,
) {
    let name = copy.name;
    if let Some(earlier) = copy.record.moving_replicas.replace(reason) {
        let message = format!("The earlier move of the replicas of cluster {name} is cancelled");
        moves.add_step(copy.new_move_step(Phase::Cancelled, earlier, None, message));
    }
    let message = match reason {
        MoveReason::Return => {
            format!("Cluster {name} is healthy again, and takes back its replicas")
        }
        _ => format!("The other clusters take over replicas, because cluster {name} is unhealthy"),
    };
    moves.add_step(copy.new_move_step(Phase::Started, reason, None, message));
}

/// Ends the moves of replicas once no cluster waits for additional ones, and those of a failover are available.
pub(super) fn finish_replica_moves(
    context: &PlanContext<'_>,
    scheduled_copies: &mut [ScheduledCopy<'_, '_>],
    moves: &mut MoveDecisions,
) {
    let is_growing = |stored: &StoredBinding<'_>| {
        let shares = stored
            .record
            .shares()
            .filter(|_| stored.record.failed_over.is_none());
        shares.is_some_and(|it| it.workloads.values().any(|share| share.from.is_some()))
    };
    let is_pending = std::cell::LazyCell::new(|| context.selected_bindings().any(is_growing));
    for copy in scheduled_copies
        .iter_mut()
        .flat_map(|scheduled_copy| &mut scheduled_copy.copies)
    {
        let (Some(reason), name) = (copy.record.moving_replicas, copy.name) else {
            continue;
        };
        if *is_pending || reason == MoveReason::Failover && !moves.are_replicas_covered(context) {
            let sentence = match reason {
                MoveReason::Return => {
                    format!("Cluster {name} takes back its replicas, which are not available yet")
                }
                _ => replicas_pending_message(name),
            };
            moves.report_failover(MoveState::Moving, sentence);
            continue;
        }
        copy.record.moving_replicas = None;
        let message = match reason {
            MoveReason::Return => {
                format!("The replicas of cluster {name} are available there again")
            }
            _ => format!("The other clusters have taken over the replicas of cluster {name}"),
        };
        moves.add_step(copy.new_move_step(Phase::Finished, reason, None, message));
    }
}

pub(super) fn replicas_pending_message(cluster: &str) -> String {
    format!("The replicas that replace those of cluster {cluster} are not available yet")
}

/// Gives a failed-over copy its share back when its cluster has recovered and caught up, or reports what it waits for.
pub(super) fn fail_back_replicas(
    context: &PlanContext<'_>,
    copy: &mut ClusterCopy<'_, '_>,
    moves: &mut MoveDecisions,
) {
    let is_covered = moves.are_replicas_covered(context);
    let recovery = match cluster_recovery_state(context, copy) {
        // The others have never taken over.
        ClusterRecoveryState::At(_) if !is_covered && copy.record.moving_replicas.is_some() => {
            ClusterRecoveryState::Done
        }
        recovery => recovery,
    };
    let until = match recovery {
        ClusterRecoveryState::Unhealthy => "it is healthy again".to_owned(),
        ClusterRecoveryState::RateLimited => {
            return moves
                .report_failover(MoveState::FleetUnhealthy, failover_limit_message(context));
        }
        ClusterRecoveryState::At(at) => {
            moves.requeue_at(at);
            format!("{at:.0}")
        }
        ClusterRecoveryState::Done if !has_caught_up(context, copy) => {
            "a rollout has brought it their version".to_owned()
        }
        ClusterRecoveryState::Done => {
            copy.record.failed_over = None;
            return start_replica_move(copy, MoveReason::Return, moves);
        }
    };
    if !is_covered {
        return moves.report_failover(MoveState::Moving, replicas_pending_message(copy.name));
    }
    let sentence = format!(
        "The other clusters run the replicas of cluster {} until {until}",
        copy.name
    );
    moves.report_failover(MoveState::FailedOver, sentence);
}

/// Whether a copy asks for a version that serves elsewhere, or that is being rolled out. Rollouts have passed it over
/// while it was away.
fn has_caught_up(context: &PlanContext<'_>, copy: &ClusterCopy<'_, '_>) -> bool {
    let (observed, stored) = (context.observed, copy.stored);
    let is_rolled_out_by = |run: &UpdateRun| {
        let snapshot = master_snapshot(&run.spec.placement_name, index_used(run)?);
        let entry = clusters(run).find(|it| it.cluster_name == copy.name)?;
        let apply = run.status.as_ref()?.applied_strategy.as_ref();
        let version = context
            .versions
            .with_current_labels(copy.name, Assignment::new(&snapshot, entry.into(), apply));
        Some(
            copy.version_before_plan()?
                .matches_ignoring_labels(&version),
        )
    };
    let mut serving = context
        .selected_bindings()
        .filter(|it| it.record.is_in_service());
    let is_latest = has_latest_version(context, stored);
    // Another cluster's version shows nothing about the overrides that concern only this one.
    let has_version_of = |other| match has_latest_version(context, other) {
        true => is_latest,
        false => has_version_of_source(context, stored, other),
    };
    !observed.uses_runs() && is_latest
        || observed
            .runs
            .iter()
            .any(|open| is_rolled_out_by(&open.run) == Some(true))
        || serving.any(has_version_of)
}
