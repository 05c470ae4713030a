//! Decides which unhealthy copies have failed over, and adds their replacements.

use std::collections::BTreeSet;

use windlass_api::moves::{MoveReason, MoveState, Replacement};
use windlass_gates::Failover;
use windlass_scheduler::Schedule;
use windlass_status::duration;

use super::additions::{Addition, add, candidates};
use super::slot::{Slot, SlotCopy};
use super::timers::{Loss, braked, loss};
use super::volumes::{UNREAD, volumes};
use super::{Moves, sharing};
use crate::move_plan::Phase;
use crate::planner::context::Context;
use crate::planner::replicas;
use crate::planner::slots::is_pick_n;

/// A slot in which no copy can do the work.
pub(super) struct Need {
    slot: usize,
    /// The copy that did it last.
    source: usize,
    record: Replacement,
}

/// Marks the lost copies of a slot whose work another copy can do. Otherwise returns what the slot needs.
pub(super) fn find_loss(
    context: &Context<'_>,
    at: usize,
    slot: &mut Slot<'_, '_>,
    moves: &mut Moves,
) -> Option<Need> {
    let mut lost = BTreeSet::new();
    if let Some(settings) = context.failover() {
        for copy in slot.copies.iter().filter(|copy| !copy.is_healthy()) {
            if is_lost(context, settings, copy, moves) {
                lost.insert(copy.name);
            }
        }
    }
    let can_serve = |copy: &&SlotCopy<'_, '_>| {
        let is_away = copy.is_failed_over() || copy.record.moves_to.is_some();
        !copy.is_evicting() && !lost.contains(copy.name) && (copy.is_healthy() || !is_away)
    };
    let serving = slot.copies.iter().filter(can_serve);
    if let Some(other) =
        serving.min_by_key(|copy| (!copy.is_healthy(), !copy.record.is_in_service()))
    {
        // The addition of a new copy has already been reported.
        let (other, is_arriving) = (other.name, other.is_arriving());
        for copy in slot.copies.iter_mut().filter(|it| lost.contains(it.name)) {
            let is_news = copy.record.is_in_service() && !is_arriving;
            copy.record.failed_over.get_or_insert(context.picture.now);
            if is_news {
                let message = format!("Cluster {other} takes over, because {}", cause(copy));
                moves.take(copy.step(Phase::Started, MoveReason::Failover, Some(other), message));
            }
        }
        return None;
    }
    let copies = slot.copies.iter().enumerate();
    let wanted = copies.filter(|(_, it)| it.is_evicting() || lost.contains(it.name));
    let (source, copy) = wanted.max_by_key(|(_, it)| {
        (
            it.is_evicting(),
            it.record.is_in_service(),
            it.record.failed_over,
        )
    })?;
    let mut record = Replacement::new(MoveReason::Eviction);
    if !copy.is_evicting() {
        record.reason = MoveReason::Failover;
        let known: Option<Vec<bool>> = slot
            .copies
            .iter()
            .map(|it| volumes(context, it, moves))
            .collect();
        let Some(known) = known else {
            moves.note_failover(
                MoveState::Waiting,
                format!("{}, but {UNREAD}", unhealthy(copy)),
            );
            return None;
        };
        record.has_volumes = known.contains(&true);
    }
    if record.has_volumes && !context.failover().is_some_and(Failover::allows_volumes) {
        let sentence = format!(
            "{}, but the app has persistent volumes, and their data can't move. To start it elsewhere without the \
             data, set spec.failover.allowVolumes in its PlacementClass",
            unhealthy(copy)
        );
        moves.note_failover(MoveState::HasVolumes, sentence);
        return None;
    }
    Some(Need {
        slot: at,
        source,
        record,
    })
}

/// Whether an unhealthy copy's time is up. If not, reports what it waits for.
fn is_lost(
    context: &Context<'_>,
    settings: &Failover,
    copy: &SlotCopy<'_, '_>,
    moves: &mut Moves,
) -> bool {
    let unhealthy = unhealthy(copy);
    if !is_pick_n(context.picture) && !copy.is_divided() {
        // A new binding gets its counts in this plan.
        if replicas::workloads(context.gates).is_some_and(|it| !it.divided.is_empty()) {
            moves.note_failover(
                MoveState::Waiting,
                format!("{unhealthy}, and has no share of the replicas"),
            );
            return false;
        }
        let sentence =
            format!("{unhealthy}, but only PickN placements and divided replicas fail over");
        moves.note_failover(MoveState::NotApplicable, sentence);
        return false;
    }
    if !copy.is_failed_over() {
        moves.plan.unhealthy.insert(copy.name.to_owned());
    }
    let (state, sentence) = match loss(context, settings, copy) {
        Loss::Now => return true,
        Loss::Braked => (MoveState::FleetUnhealthy, braked(context)),
        Loss::At(at) => {
            moves.wake(at);
            (
                MoveState::Waiting,
                format!("{unhealthy}; it fails over at {at:.0}"),
            )
        }
        Loss::Queued => {
            let after = duration::show(settings.after());
            let sentence = format!(
                "{unhealthy}; it waits for the fleet's rate limit, and fails over {after} later"
            );
            (MoveState::Waiting, sentence)
        }
    };
    moves.note_failover(state, sentence);
    false
}

fn unhealthy(copy: &SlotCopy<'_, '_>) -> String {
    let since = copy.unhealthy_since.unwrap_or_default();
    format!("Cluster {} has been unhealthy since {since:.0}", copy.name)
}

fn cause(copy: &SlotCopy<'_, '_>) -> String {
    match copy.is_evicting() {
        true => format!("an eviction removes the copy on cluster {}", copy.name),
        false => format!("cluster {} is unhealthy", copy.name),
    }
}

/// Adds a replacement to each slot that needs one. Without a replacement, other clusters take over divided replicas.
pub(super) fn replace(
    context: &Context<'_>,
    slots: &mut [Slot<'_, '_>],
    needs: Vec<Need>,
    schedule: &mut Schedule,
    moves: &mut Moves,
) {
    if needs.is_empty() {
        return;
    }
    let staying = staying(schedule, slots, &needs);
    let has_others = staying.iter().any(|name| context.is_healthy(name));
    let candidates =
        is_pick_n(context.picture).then(|| candidates(context, schedule, &staying, needs.len()));
    let (found, why_not) = candidates.map(|it| (it.found, it.why_not)).unzip();
    let mut found = found.into_iter().flatten();
    for need in needs {
        let Some(slot) = slots.get_mut(need.slot) else {
            continue;
        };
        let Some(source) = slot.copies.get(need.source) else {
            continue;
        };
        let is_failover = need.record.reason == MoveReason::Failover;
        let replacement = found.next();
        let is_replaced = replacement.is_some();
        if let Some(decision) = replacement {
            let sentence = format!(
                "Cluster {} replaces {}, and is not available yet",
                decision.cluster_name, source.name
            );
            let addition = Addition {
                source: need.source,
                decision,
                record: need.record,
                cause: cause(source),
            };
            add(context, slot, addition, schedule, moves);
            if is_failover {
                moves.note_failover(MoveState::Moving, sentence);
            }
        } else if !is_failover || !share(source, has_others, why_not.as_deref(), moves) {
            continue;
        }
        let source = slot.copies.get_mut(need.source).filter(|_| is_failover);
        if let Some(source) = source {
            if !is_replaced && !source.is_failed_over() {
                sharing::start(source, MoveReason::Failover, moves);
            }
            source.record.failed_over.get_or_insert(context.picture.now);
        }
    }
}

/// The selected clusters that go on doing the work, one for each slot.
fn staying<'a>(
    schedule: &'a Schedule,
    slots: &[Slot<'_, '_>],
    needs: &[Need],
) -> BTreeSet<&'a str> {
    let selected = schedule.selected.iter();
    let mut staying: BTreeSet<&str> = selected.map(|it| &*it.cluster_name).collect();
    let needy: BTreeSet<usize> = needs.iter().map(|need| need.slot).collect();
    for (at, slot) in slots.iter().enumerate() {
        let first = slot
            .copies
            .iter()
            .min_by_key(|it| !it.record.is_in_service());
        let first = first.filter(|_| !needy.contains(&at)).map(|it| it.name);
        for copy in slot.copies.iter().filter(|it| Some(it.name) != first) {
            staying.remove(copy.name);
        }
    }
    staying
}

/// Reports a lost copy without a replacement. Returns whether the other clusters take over its replicas.
fn share(
    copy: &SlotCopy<'_, '_>,
    has_others: bool,
    why_not: Option<&str>,
    moves: &mut Moves,
) -> bool {
    let is_shared = has_others && copy.is_divided();
    if let Some(why) = why_not {
        let sentence = format!("{}, but no cluster can replace it: {why}", unhealthy(copy));
        moves.note_failover(MoveState::NoCandidate, sentence);
    } else if !is_shared {
        let sentence = format!(
            "{}, but no healthy cluster can take over its replicas",
            unhealthy(copy)
        );
        moves.note_failover(MoveState::NoCandidate, sentence);
    }
    is_shared
}
