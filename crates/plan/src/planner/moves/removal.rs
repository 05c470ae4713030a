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

use super::Moves;
use super::slot::{Slot, SlotCopy, open_run, plus};
use super::timers::{Recovery, braked, recovery};
use super::working::has_failed;
use crate::move_plan::{Phase, Step};
use crate::planner::cluster::Role;
use crate::planner::context::Context;
use crate::planner::gates::hold::{Change, Hold};
use crate::planner::stand_in::{follows, has_latest};

/// The cluster that stays must have answered within this time. Its health alone may be minutes old.
const RECENT: SignedDuration = SignedDuration::from_secs(10);

/// Deletes the marked copies, or reports what they wait for.
pub(super) fn remove(
    context: &Context<'_>,
    slots: &mut [Slot<'_, '_>],
    schedule: &mut Schedule,
    moves: &mut Moves,
) {
    let copies = slots.iter().flat_map(|slot| &slot.copies);
    let mut uncounted: HashSet<&str> = copies
        .filter(|it| it.role.is_set_aside())
        .map(|it| it.name)
        .collect();
    let mut is_blocked = false;
    for slot in slots {
        for at in 0..slot.copies.len() {
            let (to, condition) = (slot.copies[at].record.moves_to.as_deref(), slot.condition());
            let kept = slot.copies.iter().position(|it| Some(it.name) == to);
            let Some(Ok([copy, keeper])) =
                kept.map(|kept| slot.copies.get_disjoint_mut([at, kept]))
            else {
                continue;
            };
            let (from, to) = (copy.name, keeper.name);
            let wait = wait(context, copy, keeper, moves).map(|it| (MoveState::Moving, it));
            let budget = || {
                Some((
                    MoveState::RemovalBlocked,
                    budget(context, copy, &uncounted)?,
                ))
            };
            if let Some((state, what)) = wait.or_else(budget) {
                let sentence = format!(
                    "The copy on cluster {to} stays, and the one on {from} is removed {what}"
                );
                moves.report.note(condition, state, sentence);
                is_blocked |= state == MoveState::RemovalBlocked;
                continue;
            }
            copy.role = Role::Removed;
            keeper.holds.push(Hold::Move);
            uncounted.insert(from);
            schedule.selected.retain(|it| it.cluster_name != from);
            moves.take(last_step(copy, keeper));
        }
    }
    // Objects that can't be tracked count for the budget after a period, and no event says so.
    for stored in context.stored.iter().filter(|_| is_blocked) {
        if let windlass_status::ready::Readiness::ReadyAt(at) = stored.served.readiness {
            moves.wake(at);
        }
    }
}

fn last_step(copy: &SlotCopy<'_, '_>, keeper: &SlotCopy<'_, '_>) -> Step {
    let (from, to) = (copy.name, keeper.name);
    let Some(cancelled) = copy.reason().filter(|_| copy.is_arriving()) else {
        let message = format!("The copy on cluster {from} is removed, and the one on {to} stays");
        return copy.step(Phase::Finished, reason(keeper), Some(to), message);
    };
    if copy.is_given_up() {
        let message =
            format!("The copy on cluster {from} is removed, because it has never become available");
        return copy.step(Phase::Cancelled, cancelled, Some(to), message);
    }
    let message = format!(
        "The move from cluster {to} to {from} is cancelled, because it is no longer needed"
    );
    Step {
        binding: copy.binding_name.clone(),
        ..keeper.step(Phase::Cancelled, cancelled, Some(from), message)
    }
}

fn reason(keeper: &SlotCopy<'_, '_>) -> MoveReason {
    match keeper.reason() {
        Some(MoveReason::Rebalance) => MoveReason::Rebalance,
        _ => MoveReason::Return,
    }
}

/// What a removal waits for, as the end of a sentence.
fn wait(
    context: &Context<'_>,
    copy: &mut SlotCopy<'_, '_>,
    keeper: &SlotCopy<'_, '_>,
    moves: &mut Moves,
) -> Option<String> {
    let (picture, to) = (context.picture, keeper.name);
    // The stored mark tells the next hub that a move has unscheduled the binding.
    if copy.stored.record.moves_to.is_none() {
        return Some("in a moment".to_owned());
    } else if copy.role == Role::Evicting {
        return Some("when its eviction has ended".to_owned());
    } else if !copy.has_version() {
        return None;
    } else if !copy.can_be_tried() || picture.is_unknown(copy.name) {
        return Some("when that cluster is healthy again".to_owned());
    } else if let Some(run) = open_run(context).filter(|_| !copy.is_arriving()) {
        return Some(format!("when update run {run} ends"));
    } else if !keeper.is_available() || context.keeps_replicas(copy.stored) {
        return Some(format!("when the app is available on {to}"));
    }
    if !copy.is_arriving() {
        // Update runs skip a copy that has failed over, so its version is not the one to keep.
        // Nor is one that has failed its run.
        let has_failed = || {
            copy.had()
                .is_some_and(|it| has_failed(context, copy.name, it))
        };
        let is_skipped = picture.is_external() && (copy.is_failed_over() || has_failed());
        if !(is_skipped
            || follows(context, keeper.stored, copy.stored)
            || has_latest(context, keeper.stored))
        {
            return Some(format!("when {to} has the same version"));
        } else if !copy.may(Change::Removal) {
            return Some("when the placement's gates allow it".to_owned());
        }
        match recovery(context, keeper) {
            _ if reason(keeper) != MoveReason::Return => {}
            Recovery::Braked => {
                return Some(format!("when the brake is released. {}", braked(context)));
            }
            Recovery::At(at) if keeper.reason().is_none() => {
                moves.wake(at);
                return Some(format!("at {at:.0}, if {to} stays healthy"));
            }
            _ => {}
        }
    }
    let contact = picture.heartbeats.get(to);
    let is_recent = contact.is_some_and(|at| plus(*at, RECENT) >= picture.now);
    if !is_recent && !context.gates.skips_delay {
        moves.plan.awaits_contact.insert(to.to_owned());
        return Some(format!("after the next heartbeat of {to}"));
    }
    None
}

/// Why the disruption budget keeps a copy. It decides as for an eviction, but without the copies that have been
/// replaced and are unhealthy. A copy that has never been available costs nothing.
fn budget(
    context: &Context<'_>,
    copy: &SlotCopy<'_, '_>,
    uncounted: &HashSet<&str>,
) -> Option<String> {
    let picture = context.picture;
    let budget = picture
        .evictions
        .budget
        .as_ref()
        .filter(|_| !copy.is_arriving())?;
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
    eviction.spec.placement_name = picture.placement.name_any();
    copy.name.clone_into(&mut eviction.spec.cluster_name);
    let view = EvictionView {
        placement: EvictionTarget::Stays(picture.policy()),
        bindings: &bindings.collect::<Vec<_>>(),
        budget: Some(&budget.spec),
        evictions: &[&eviction],
    };
    let verdicts = plan_evictions(&view, picture.now).verdicts;
    let is_allowed = verdicts
        .iter()
        .all(|it| matches!(it.outcome, Outcome::Evict(_)));
    let name = budget.name_any();
    (!is_allowed)
        .then(|| format!("when ClusterResourcePlacementDisruptionBudget {name} allows an eviction"))
}
