//! Decides which binding of a scheduled copy stays. The first matching row applies:
//!
//! | the scheduled copy has | the binding that stays |
//! |---|---|
//! | a binding that a rebalance has added, and that has been available | that one |
//! | a replacement that has never been available, and is no longer needed | the other one |
//! | `onReturn: Both`, or no failover settings | all |
//! | `onReturn: Return`, and an original that has recovered | the original |
//! | otherwise | the oldest replacement that does the work |
//!
//! This only marks the other bindings. `removal` deletes them in a later plan, when that is safe.

use windlass_api::class::OnReturn;
use windlass_api::moves::{MoveCondition, MoveReason, MoveState};
use windlass_api::registry::keys::DELETION_PROTECTION;
use windlass_status::ready::Readiness;

use super::additions::is_tainted;
use super::catch_up::catch_up_with_active_copy;
use super::failover::replacement_pending_message;
use super::scheduled_copy::{ClusterCopy, ScheduledCopy, active_run_name, copy_removal_advice};
use super::timers::{ClusterRecoveryState, cluster_recovery_state, failover_limit_message};
use super::volumes::may_have_volumes;
use super::{MoveDecisions, sharing};
use crate::move_plan::{Phase, Step};
use crate::planner::context::PlanContext;
use crate::planner::gates::hold::RolloutChange;
use crate::planner::protection::is_kept_if_deselected;

/// Records which replacements have become available.
pub(super) fn record_available_replacements(
    context: &PlanContext<'_>,
    scheduled_copy: &mut ScheduledCopy<'_, '_>,
    moves: &mut MoveDecisions,
) {
    let lost = scheduled_copy
        .copies
        .iter()
        .filter(|it| it.is_failed_over() && !it.is_pending_replacement());
    let lost = lost.max_by_key(|it| it.record.failed_over);
    let from = lost.map_or(&*scheduled_copy.original, |copy| copy.name);
    for copy in &mut scheduled_copy.copies {
        if let Readiness::ReadyAt(at) = copy.readiness {
            moves.requeue_at(at);
        }
        let has_arrived =
            copy.is_pending_replacement() && copy.is_available() && copy.record.moves_to.is_none();
        // Without replicas, it proves nothing. It may still get those that the others can't run.
        let is_untested = copy.is_pending_failover_replacement()
            && copy.stored.has_any_zero_share()
            && copy.stored.has_only_zero_shares();
        let has_arrived = has_arrived && (!is_untested || moves.are_replicas_covered(context));
        let Some(record) = copy.record.replacement.as_mut().filter(|_| has_arrived) else {
            continue;
        };
        record.was_available = true;
        let reason = record.reason;
        // A rebalance ends with the removal of the old copy.
        if reason != MoveReason::Rebalance {
            let message = format!(
                "The copy on cluster {}, which replaces {from}, is available",
                copy.name
            );
            moves.add_step(Step {
                from: from.to_owned(),
                ..copy.new_move_step(Phase::Finished, reason, Some(copy.name), message)
            });
        }
    }
}

/// Decides the marks of a scheduled copy's bindings. `has_others`: a healthy cluster outside the scheduled copy can run
/// its replicas.
pub(super) fn reconcile_copies(
    context: &PlanContext<'_>,
    scheduled_copy: &mut ScheduledCopy<'_, '_>,
    has_others: bool,
    moves: &mut MoveDecisions,
) {
    clear_stale_move_targets(scheduled_copy);
    if scheduled_copy.added.is_none()
        && scheduled_copy
            .copies
            .iter()
            .all(|it| !it.record.is_in_service())
    {
        reactivate_recovered_copy(context, scheduled_copy, has_others, moves);
    }
    let Some(at) = copy_to_keep(context, scheduled_copy) else {
        return;
    };
    let condition = scheduled_copy.condition();
    if let [copy] = &scheduled_copy.copies[..]
        && copy.is_pending_failover_replacement()
        && context.failover_settings().is_some()
    {
        moves.report_failover(
            MoveState::Moving,
            replacement_pending_message(copy.name, &scheduled_copy.original),
        );
    }
    for other_at in (0..scheduled_copy.copies.len()).filter(|other| *other != at) {
        let Ok([keeper, other]) = scheduled_copy.copies.get_disjoint_mut([at, other_at]) else {
            continue;
        };
        let mut pair = CopyPair {
            context,
            keeper,
            other,
            moves,
        };
        if let Some((state, sentence)) = pair.reconcile_other_copy() {
            // A cluster may be lost during a rebalance.
            if condition != MoveCondition::Failover
                && scheduled_copy
                    .copies
                    .get(other_at)
                    .is_some_and(ClusterCopy::is_failed_over)
            {
                moves.report_failover(state, sentence.clone());
            }
            moves.report.add_message(condition, state, sentence);
        }
    }
}

/// A copy no longer moves to one that is gone, or that no longer does the work.
fn clear_stale_move_targets(scheduled_copy: &mut ScheduledCopy<'_, '_>) {
    let serving = scheduled_copy
        .copies
        .iter()
        .filter(|it| it.record.is_in_service());
    let serving: Vec<&str> = serving.map(|it| it.name).collect();
    for copy in &mut scheduled_copy.copies {
        copy.record
            .moves_to
            .take_if(|to| !serving.contains(&to.as_str()));
    }
}

/// Puts a recovered binding back into service, in a scheduled copy where none is. It waits for `returnAfter` only if
/// other clusters run its replicas.
fn reactivate_recovered_copy(
    context: &PlanContext<'_>,
    scheduled_copy: &mut ScheduledCopy<'_, '_>,
    has_others: bool,
    moves: &mut MoveDecisions,
) {
    let copies = scheduled_copy
        .copies
        .iter_mut()
        .filter(|it| !it.is_evicting());
    let Some(copy) = copies.min_by_key(|it| !it.is_healthy()) else {
        return;
    };
    if has_others && copy.is_divided() {
        return sharing::fail_back_replicas(context, copy, moves);
    }
    if copy.is_healthy() {
        copy.record.failed_over = None;
    }
}

fn failback_policy(context: &PlanContext<'_>) -> OnReturn {
    context
        .failover_settings()
        .map_or(OnReturn::Both, |it| it.on_return)
}

/// The copy that stays, among those in service.
fn copy_to_keep(
    context: &PlanContext<'_>,
    scheduled_copy: &ScheduledCopy<'_, '_>,
) -> Option<usize> {
    let serving = scheduled_copy
        .copies
        .iter()
        .enumerate()
        .filter(|(_, it)| it.record.is_in_service());
    let rank = |(at, copy): &(usize, &ClusterCopy<'_, '_>)| {
        let rank = match copy.move_reason() {
            Some(MoveReason::Rebalance) if !copy.is_pending_replacement() => 0,
            _ if copy.is_pending_replacement() => 4,
            Some(MoveReason::Failover) if failback_policy(context) == OnReturn::Stay => 1,
            None => 2,
            Some(_) => 3,
        };
        // Of two rebalances, the later one counts.
        (rank, if rank == 0 { usize::MAX - at } else { *at })
    };
    serving.min_by_key(rank).map(|(at, _)| at)
}

/// A state for the status, with its sentence.
type MoveNote = Option<(MoveState, String)>;

/// The binding that does the work of a scheduled copy, and one other binding.
struct CopyPair<'a, 'b, 'c> {
    context: &'c PlanContext<'c>,
    keeper: &'c mut ClusterCopy<'a, 'b>,
    other: &'c mut ClusterCopy<'a, 'b>,
    moves: &'c mut MoveDecisions,
}

impl CopyPair<'_, '_, '_> {
    fn reconcile_other_copy(&mut self) -> MoveNote {
        let (keeper, other) = (&*self.keeper, &*self.other);
        if other.is_evicting() {
            return None;
        }
        if other.record.moves_to.is_some() {
            let is_wanted = failback_policy(self.context) != OnReturn::Both
                || other.is_pending_replacement()
                || other.move_reason() == Some(MoveReason::Eviction)
                || keeper.move_reason() == Some(MoveReason::Rebalance);
            if is_wanted && self.why_other_is_kept().is_none() {
                return None;
            }
            self.other.record.moves_to = None;
        }
        match self.other.is_failed_over() {
            true if self.other.is_abandoned_replacement() && self.other.can_be_tried() => {
                self.handle_abandoned_replacement()
            }
            true => self.handle_failed_over_copy(),
            false => self.handle_both_in_service(),
        }
    }

    /// The other copy is a replacement that has not worked.
    fn handle_abandoned_replacement(&mut self) -> MoveNote {
        if self.keeper.is_pending_replacement() || !self.keeper.is_healthy() {
            let sentence = format!(
                "The copy on cluster {} has not become available, and stays until another one has",
                self.other.name
            );
            return Some((MoveState::Moving, sentence));
        }
        self.why_other_is_kept()
            .or_else(|| self.mark_other_for_removal(MoveReason::Failover))
    }

    /// The other copy has failed over.
    fn handle_failed_over_copy(&mut self) -> MoveNote {
        // This cancels the move, so the copy keeps its version.
        if self.other.is_healthy() && self.keeper.is_pending_failover_replacement() {
            self.other.record.failed_over = None;
            std::mem::swap(self.keeper, self.other);
            let note = self.handle_both_in_service();
            std::mem::swap(self.keeper, self.other);
            return note;
        }
        let (keeper, other) = (self.keeper.name, self.other.name);
        let replaces = format!("Cluster {keeper} replaces {other}");
        let is_arriving = self.keeper.is_pending_replacement();
        let has_caught_up = catch_up_with_active_copy(self.context, self.keeper, self.other);
        if !self.other.is_healthy() {
            return Some(match is_arriving {
                true if !self.keeper.has_version() && self.context.observed.uses_runs() => (
                    MoveState::Moving,
                    format!(
                        "{replaces}, but has no version that it may run; roll one out with an update run"
                    ),
                ),
                true => (
                    MoveState::Moving,
                    replacement_pending_message(keeper, other),
                ),
                false => (
                    MoveState::FailedOver,
                    format!("{replaces}, which is unhealthy"),
                ),
            });
        }
        let waits = |what: &str| {
            Some((
                MoveState::FailedOver,
                format!("{replaces}, which is healthy again, {what}"),
            ))
        };
        if let Some(pause) = self.other.pause() {
            return waits(&format!("but {pause}; {}", pause.advice(other)));
        }
        if let Some(run) = active_run_name(self.context) {
            return waits(&format!("until update run {run} ends"));
        }
        let is_original = self.other.move_reason().is_none()
            && self.keeper.move_reason() != Some(MoveReason::Rebalance);
        let returns = is_original && failback_policy(self.context) == OnReturn::Return;
        let stays = returns
            || failback_policy(self.context) == OnReturn::Both
                && self.keeper.move_reason() != Some(MoveReason::Rebalance);
        match cluster_recovery_state(self.context, self.other) {
            ClusterRecoveryState::Done => {}
            ClusterRecoveryState::At(at) => {
                self.moves.requeue_at(at);
                return waits(&format!("at least until {at:.0}"));
            }
            ClusterRecoveryState::RateLimited => {
                return Some((
                    MoveState::FleetUnhealthy,
                    failover_limit_message(self.context),
                ));
            }
            ClusterRecoveryState::Unhealthy => return None,
        }
        if !stays && self.why_other_is_kept().is_none() {
            return self.mark_other_for_removal(MoveReason::Return);
        }
        if is_tainted(self.context, self.other) {
            return waits("until it has no taint that the placement does not tolerate");
        }
        if !has_caught_up || !self.other.is_available() {
            return waits("until the same version is available there");
        }
        // The next plan sees two copies in service.
        self.other.record.failed_over = None;
        self.moves.requeue_at(self.context.observed.now);
        waits("but its return has not started yet")
    }

    /// Both copies are in service.
    fn handle_both_in_service(&mut self) -> MoveNote {
        let (keeper, other) = (self.keeper.name, self.other.name);
        let reason = match (self.keeper.move_reason(), self.other.move_reason()) {
            (_, Some(MoveReason::Rebalance))
                if self.other.is_pending_replacement() && self.is_other_rebalance_target() =>
            {
                let sentence = format!(
                    "Moving from cluster {keeper} to {other}, whose copy is not available yet"
                );
                return Some((MoveState::Moving, sentence));
            }
            (Some(MoveReason::Rebalance), _) => MoveReason::Rebalance,
            (_, Some(reason))
                if self.other.is_pending_replacement() || reason == MoveReason::Eviction =>
            {
                reason
            }
            _ if failback_policy(self.context) == OnReturn::Both => {
                let sentence = format!(
                    "The copies on clusters {keeper} and {other} both stay, and count as one; to remove one, {}",
                    copy_removal_advice(self.context)
                );
                return Some((MoveState::FailedOver, sentence));
            }
            _ => MoveReason::Return,
        };
        if !self.keeper.is_healthy() {
            let sentence = format!("Cluster {other} keeps its copy while {keeper} is unhealthy");
            return Some((MoveState::Waiting, sentence));
        }
        match self.why_other_is_kept() {
            Some(note) => Some(note),
            None => self.mark_other_for_removal(reason),
        }
    }

    fn is_other_rebalance_target(&self) -> bool {
        let mut routes = self.context.rebalance.iter().flat_map(|it| &it.moves);
        routes.any(|route| route.to == self.other.name)
    }

    /// Why no move removes the other copy.
    fn why_other_is_kept(&mut self) -> MoveNote {
        let (context, keeper, other) = (self.context, self.keeper.name, self.other.name);
        if !self.other.has_version() {
            return None;
        }
        let remove = copy_removal_advice(context);
        let stay = format!("The copies on clusters {keeper} and {other} both stay");
        if is_kept_if_deselected(&context.observed.placement, self.other.stored.binding) {
            let sentence = format!(
                "{stay}, because the annotation {DELETION_PROTECTION} is all; to remove one, {remove}"
            );
            return Some((MoveState::RemovalBlocked, sentence));
        }
        // The app must not move to a paused cluster either, unless that only cancels a move.
        let keeper_pause = self
            .keeper
            .pause()
            .filter(|_| !self.other.is_pending_replacement());
        let paused = self.other.pause_against_removal().map(|it| (other, it));
        if let Some((name, pause)) = paused.or(keeper_pause.map(|it| (keeper, it))) {
            let sentence = format!("{stay}, because {name} is {pause}; {}", pause.advice(name));
            return Some((MoveState::Waiting, sentence));
        }
        if let Some(dependent) = context.observed.dependents.get(other) {
            let sentence = format!(
                "{stay}, because placement {dependent} depends on the one on {other}; move that placement, too"
            );
            return Some((MoveState::RemovalBlocked, sentence));
        }
        let recorded = self.keeper.has_recorded_volumes();
        (recorded || may_have_volumes(context, self.other, self.moves)).then(|| {
            let sentence = format!(
                "{stay}, because they have persistent volumes; save the data of one, and then {remove}"
            );
            (MoveState::HasVolumes, sentence)
        })
    }

    /// Marks the other copy for removal.
    fn mark_other_for_removal(&mut self, reason: MoveReason) -> MoveNote {
        let (from, to) = (self.other.name, self.keeper.name);
        let is_cancelled = self.other.is_pending_replacement();
        if let Some(run) = active_run_name(self.context).filter(|_| !is_cancelled) {
            let sentence = format!("Cluster {from} keeps its copy until update run {run} ends");
            return Some((MoveState::Waiting, sentence));
        }
        if !is_cancelled && !self.other.request_change(RolloutChange::Removal) {
            let sentence = format!(
                "Cluster {from} keeps its copy until the placement's gates allow a removal"
            );
            return Some((MoveState::Waiting, sentence));
        }
        self.other.record.moves_to = Some(to.to_owned());
        self.moves.requeue_at(self.context.observed.now);
        if reason == MoveReason::Return {
            let message = format!(
                "Removing the copy on cluster {from}, because only the one on {to} is needed now"
            );
            self.moves.add_step(self.other.new_move_step(
                Phase::Started,
                reason,
                Some(to),
                message,
            ));
        }
        None
    }
}
