//! Deletes the copies that a move has marked. No timeout overrides any of these conditions.

use jiff::SignedDuration;
use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::eviction::ClusterResourcePlacementEviction as Eviction;
use windlass_api::moves::{MoveReason, MoveState, is_moving_away};
use windlass_rollout::{EvictionBinding, EvictionTarget, EvictionView, Outcome, plan_evictions};
use windlass_status::ready::Readiness;

use super::Moves;
use super::copy::{Context, Copy, Slot, plus};
use super::timers::{Recovery, braked, recovery};
use crate::move_plan::Phase;
use crate::placement::bindings::Digests;
use crate::placement::gates::holds::Held;
use crate::placement::replicas::keeps_replicas;

/// The cluster that stays must have answered within this time. Its health alone may be minutes old.
const RECENT: SignedDuration = SignedDuration::from_secs(10);

/// Deletes the marked copies of a slot, or reports what they wait for.
pub(super) fn remove(context: &Context<'_>, slot: &Slot<'_>, held: &mut Held, moves: &mut Moves) {
    for copy in &slot.copies {
        let to = copy.record.moves_to.as_deref();
        let Some(keeper) = to.and_then(|to| slot.find(to)) else {
            continue;
        };
        let (from, to) = (copy.name, keeper.name);
        let wait = wait(context, (copy, keeper), held, moves).map(|it| (MoveState::Moving, it));
        if let Some((state, what)) = wait.or_else(|| budget(context, copy, moves)) {
            let sentence =
                format!("The copy on cluster {to} stays, and the one on {from} is removed {what}");
            moves.report.note(slot.condition(), state, sentence);
            continue;
        }
        moves.edits.removed.insert(from.to_owned());
        moves.edits.pinned.insert(to.to_owned());
        let binding = copy.binding.name_any();
        match copy.reason().filter(|_| copy.is_arriving()) {
            Some(reason) => {
                let message = format!(
                    "The move from cluster {to} to {from} is cancelled, because it is no longer needed"
                );
                moves.step(
                    (Phase::Cancelled, reason),
                    (to, Some(from)),
                    binding,
                    message,
                );
            }
            None => {
                let message =
                    format!("The copy on cluster {from} is removed, and the one on {to} stays");
                moves.step(
                    (Phase::Finished, reason(keeper)),
                    (from, Some(to)),
                    binding,
                    message,
                );
            }
        }
    }
}

fn reason(keeper: &Copy<'_>) -> MoveReason {
    match keeper.reason() {
        Some(MoveReason::Rebalance) => MoveReason::Rebalance,
        _ => MoveReason::Return,
    }
}

/// What a removal waits for, as the end of a sentence.
fn wait(
    context: &Context<'_>,
    (copy, keeper): (&Copy<'_>, &Copy<'_>),
    held: &mut Held,
    moves: &mut Moves,
) -> Option<String> {
    let (picture, to) = (context.picture, keeper.name);
    // The stored mark tells the next hub that a move has unscheduled the binding.
    if !is_moving_away(copy.binding) {
        return Some("in a moment".to_owned());
    } else if !copy.has_version() {
        return None;
    } else if !copy.is_healthy() || picture.is_unknown(copy.name) {
        return Some("when that cluster is healthy again".to_owned());
    } else if let Some(run) = context.open_run().filter(|_| !copy.is_arriving()) {
        return Some(format!("when update run {run} ends"));
    } else if !keeper.is_available() || keeps_replicas(context.holds, copy.binding) {
        return Some(format!("when the app is available on {to}"));
    }
    if !copy.is_arriving() {
        let has = &keeper.binding.spec.resource_snapshot_name;
        if *has != copy.binding.spec.resource_snapshot_name && *has != context.latest.name {
            return Some(format!("when {to} has the same version"));
        } else if context.holds.holds_removal(held) {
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
    if !is_recent && !context.holds.gates.skips_delay {
        moves.plan.awaits_contact.insert(to.to_owned());
        return Some(format!("after the next heartbeat of {to}"));
    }
    None
}

/// Why the disruption budget keeps a copy. It decides as for an eviction, but without the copies that have been
/// replaced and are unhealthy. A copy that has never been available costs nothing.
fn budget(context: &Context<'_>, copy: &Copy<'_>, moves: &Moves) -> Option<(MoveState, String)> {
    let picture = context.picture;
    let budget = picture
        .evictions
        .budget
        .as_ref()
        .filter(|_| !copy.is_arriving())?;
    let (mut digests, edits) = (Digests::default(), &moves.edits);
    let counted = picture.bindings.iter().filter(|binding| {
        let cluster = &binding.spec.target_cluster;
        !edits.set_aside.contains(cluster) && !edits.removed.contains(cluster)
    });
    let counted: Vec<_> = counted.map(|it| (it, it.name_any())).collect();
    let bindings = counted.iter().map(|(binding, name)| {
        let digest = digests.of(binding, &picture.groups, context.latest, &picture.overrides);
        let readiness: Readiness = picture.classify(binding, digest);
        EvictionBinding {
            uid: name,
            cluster: &binding.spec.target_cluster,
            state: BindingState::Bound,
            previously_bound: true,
            deleting: binding.metadata.deletion_timestamp.is_some(),
            readiness: windlass_rollout::Readiness::of(readiness, false),
            diff_reported: false,
        }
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
    (!is_allowed).then(|| {
        let name = budget.name_any();
        let what =
            format!("when ClusterResourcePlacementDisruptionBudget {name} allows an eviction");
        (MoveState::RemovalBlocked, what)
    })
}
