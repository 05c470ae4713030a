//! Deletes the copies that a move has marked. No timeout overrides any of these conditions.

use std::collections::HashSet;

use jiff::SignedDuration;
use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::eviction::ClusterResourcePlacementEviction as Eviction;
use windlass_api::moves::{MoveReason, MoveState};
use windlass_rollout::{
    EvictionBinding, EvictionTarget, EvictionView, Outcome, Readiness, plan_evictions,
};
use windlass_scheduler::Schedule;
use windlass_status::duration::saturating_add;

use super::MoveDecisions;
use super::scheduled_copy::{ClusterCopy, ScheduledCopy, active_run_name};
use super::timers::{ClusterRecoveryState, cluster_recovery_state, failover_limit_message};
use crate::move_plan::{Phase, Step};
use crate::planner::cluster::RoleInPlacement;
use crate::planner::context::PlanContext;
use crate::planner::evidence::Evidence;
use crate::planner::gates::hold::{RolloutChange, RolloutHold};
use crate::planner::inherited_version::{has_latest_version, has_version_of_source};

/// The cluster that stays must have answered within this time. Its health alone may be minutes old.
const RECENT: SignedDuration = SignedDuration::from_secs(10);

/// Deletes the marked copies, or reports what they wait for.
pub(super) fn remove_marked_copies(
    context: &PlanContext<'_>,
    scheduled_copies: &mut [ScheduledCopy<'_, '_>],
    schedule: &mut Schedule,
    moves: &mut MoveDecisions,
) {
    let copies = scheduled_copies
        .iter()
        .flat_map(|scheduled_copy| &scheduled_copy.copies);
    let mut uncounted: HashSet<&str> = copies
        .filter(|it| it.role.is_set_aside())
        .map(|it| it.name)
        .collect();
    let mut is_blocked = false;
    for scheduled_copy in scheduled_copies {
        for at in 0..scheduled_copy.copies.len() {
            let (to, condition) = (
                scheduled_copy.copies[at].record.moves_to.as_deref(),
                scheduled_copy.condition(),
            );
            let kept = scheduled_copy
                .copies
                .iter()
                .position(|it| Some(it.name) == to);
            let Some(Ok([copy, keeper])) =
                kept.map(|kept| scheduled_copy.copies.get_disjoint_mut([at, kept]))
            else {
                continue;
            };
            let (from, to) = (copy.name, keeper.name);
            let wait =
                why_removal_waits(context, copy, keeper, moves).map(|it| (MoveState::Moving, it));
            let budget = || {
                Some((
                    MoveState::RemovalBlocked,
                    disruption_budget_blocker(context, copy, &uncounted)?,
                ))
            };
            if let Some((state, what)) = wait.or_else(budget) {
                let sentence = format!(
                    "The copy on cluster {to} stays, and the one on {from} is removed {what}"
                );
                moves.report.add_message(condition, state, sentence);
                is_blocked |= state == MoveState::RemovalBlocked;
                continue;
            }
            copy.role = RoleInPlacement::Removed;
            keeper.holds.push(RolloutHold::Move);
            uncounted.insert(from);
            schedule.selected.retain(|it| it.cluster_name != from);
            moves.add_step(final_move_step(copy, keeper));
        }
    }
    // Objects that can't be tracked count for the budget after a period, and no event says so.
    for stored in context.stored.iter().filter(|_| is_blocked) {
        if let windlass_status::ready::Readiness::ReadyAt(at) = stored.served.readiness {
            moves.requeue_at(at);
        }
    }
}

fn final_move_step(copy: &ClusterCopy<'_, '_>, keeper: &ClusterCopy<'_, '_>) -> Step {
    let (from, to) = (copy.name, keeper.name);
    let Some(cancelled) = copy.move_reason().filter(|_| copy.is_pending_replacement()) else {
        let message = format!("The copy on cluster {from} is removed, and the one on {to} stays");
        return copy.new_move_step(Phase::Finished, move_reason(keeper), Some(to), message);
    };
    if copy.is_abandoned_replacement() {
        let message =
            format!("The copy on cluster {from} is removed, because it has never become available");
        return copy.new_move_step(Phase::Cancelled, cancelled, Some(to), message);
    }
    let message = format!(
        "The move from cluster {to} to {from} is cancelled, because it is no longer needed"
    );
    Step {
        binding: copy.binding_name.clone(),
        ..keeper.new_move_step(Phase::Cancelled, cancelled, Some(from), message)
    }
}

fn move_reason(keeper: &ClusterCopy<'_, '_>) -> MoveReason {
    match keeper.move_reason() {
        Some(MoveReason::Rebalance) => MoveReason::Rebalance,
        _ => MoveReason::Return,
    }
}

/// What a removal waits for, as the end of a sentence.
fn why_removal_waits(
    context: &PlanContext<'_>,
    copy: &mut ClusterCopy<'_, '_>,
    keeper: &ClusterCopy<'_, '_>,
    moves: &mut MoveDecisions,
) -> Option<String> {
    let (observed, to) = (context.observed, keeper.name);
    // The stored mark tells the next hub that a move has unscheduled the binding.
    if copy.stored.record.moves_to.is_none() {
        return Some("in a moment".to_owned());
    } else if copy.role == RoleInPlacement::Evicting {
        return Some("when its eviction has ended".to_owned());
    } else if !copy.has_version() {
        return None;
    } else if !copy.can_be_tried() || observed.is_unknown(copy.name) {
        return Some("when that cluster is healthy again".to_owned());
    } else if let Some(run) = active_run_name(context).filter(|_| !copy.is_pending_replacement()) {
        return Some(format!("when update run {run} ends"));
    } else if !keeper.is_available() || context.are_replicas_still_needed(copy.stored) {
        return Some(format!("when the app is available on {to}"));
    } else if context
        .cluster_pause(to)
        .is_some_and(|it| it.agent_protocol.is_some())
    {
        // The status of its binding is no longer updated.
        return Some(format!("when the agent of {to} has the hub's protocol"));
    }
    if !copy.is_pending_replacement() {
        // Update runs skip a copy that has failed over, so its version is not the one to keep.
        // Nor is one that is rejected.
        let has_failed = || {
            copy.version_before_plan()
                .is_some_and(|it| Evidence::new(context).is_rejected(copy.name, it))
        };
        let is_skipped = observed.uses_runs() && (copy.is_failed_over() || has_failed());
        if !(is_skipped
            || has_version_of_source(context, keeper.stored, copy.stored)
            || has_latest_version(context, keeper.stored))
        {
            return Some(format!("when {to} has the same version"));
        } else if !copy.request_change(RolloutChange::Removal) {
            return Some("when the placement's gates allow it".to_owned());
        }
        // After a crash, the mark may be older than the cluster's recovery.
        if keeper.move_reason() == Some(MoveReason::Failover)
            && let ClusterRecoveryState::At(at) = cluster_recovery_state(context, copy)
        {
            moves.requeue_at(at);
            return Some(format!("at {at:.0}, if {} stays healthy", copy.name));
        }
    }
    why_keeper_is_unproven(context, copy, keeper, moves)
}

/// Why the report of the cluster that stays can't be trusted yet, as the end of a sentence.
fn why_keeper_is_unproven(
    context: &PlanContext<'_>,
    copy: &ClusterCopy<'_, '_>,
    keeper: &ClusterCopy<'_, '_>,
    moves: &mut MoveDecisions,
) -> Option<String> {
    let (observed, to) = (context.observed, keeper.name);
    // After a power cut, a cluster shows its old Pods as ready until its nodes report. So a replacement with only some
    // of its Pods may be all that serves.
    let serves_in_part = copy.is_pending_failover_replacement()
        && keeper.move_reason().is_none()
        && copy.stored.serves_for_move(observed);
    if !copy.is_pending_replacement() || serves_in_part {
        match cluster_recovery_state(context, keeper) {
            _ if move_reason(keeper) != MoveReason::Return => {}
            ClusterRecoveryState::RateLimited => {
                return Some(format!(
                    "when the brake is released. {}",
                    failover_limit_message(context)
                ));
            }
            ClusterRecoveryState::At(at) if keeper.move_reason().is_none() => {
                moves.requeue_at(at);
                return Some(format!("at {at:.0}, if {to} stays healthy"));
            }
            _ => {}
        }
    }
    let contact = observed.heartbeats.get(to);
    let is_recent = contact.is_some_and(|at| saturating_add(*at, RECENT) >= observed.now);
    if !is_recent && !observed.skips_delay {
        moves.plan.awaits_contact.insert(to.to_owned());
        return Some(format!("after the next heartbeat of {to}"));
    }
    None
}

/// Why the disruption budget keeps a copy. It decides as for an eviction, but without the copies that have been
/// replaced and are unhealthy. A copy that has never been available costs nothing.
fn disruption_budget_blocker(
    context: &PlanContext<'_>,
    copy: &ClusterCopy<'_, '_>,
    uncounted: &HashSet<&str>,
) -> Option<String> {
    let observed = context.observed;
    let budget = observed
        .evictions
        .budget
        .as_ref()
        .filter(|_| !copy.is_pending_replacement())?;
    let counted = context
        .stored
        .iter()
        .filter(|it| !uncounted.contains(it.cluster));
    let bindings = counted.map(|stored| EvictionBinding {
        uid: stored.name,
        cluster: stored.cluster,
        state: BindingState::Bound,
        previously_bound: true,
        deleting: stored.is_deleting(),
        readiness: Readiness::of(stored.served.readiness, false),
        diff_reported: false,
    });
    let mut eviction = Eviction::default();
    eviction.spec.placement_name = observed.placement.name_any();
    copy.name.clone_into(&mut eviction.spec.cluster_name);
    let view = EvictionView {
        placement: EvictionTarget::Stays(observed.policy()),
        bindings: &bindings.collect::<Vec<_>>(),
        budget: Some(&budget.spec),
        evictions: &[&eviction],
    };
    let verdicts = plan_evictions(&view, observed.now).verdicts;
    let is_allowed = verdicts
        .iter()
        .all(|it| matches!(it.outcome, Outcome::Evict(_)));
    let name = budget.name_any();
    (!is_allowed)
        .then(|| format!("when ClusterResourcePlacementDisruptionBudget {name} allows an eviction"))
}
