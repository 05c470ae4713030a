//! Proposes the moves of a rebalance, and starts those that a user has requested.

use std::collections::BTreeSet;

use windlass_api::moves::{MoveCondition, MoveReason, MoveState, Replacement, Route};
use windlass_api::registry::keys::REBALANCE;
use windlass_rollout::resolve;
use windlass_scheduler::{ClusterView, Schedule};

use super::MoveDecisions;
use super::additions::{NewCopy, NewCopyRequirements, add_new_copy, validate_target_cluster};
use super::scheduled_copy::{ScheduledCopy, active_run_name};
use super::volumes::{UNREAD, detect_volumes, may_have_volumes};
use crate::planner::context::PlanContext;
use crate::planner::protection::is_kept_if_deselected;
use crate::planner::scheduled_copies::is_pick_n;
use crate::planner::scheduling::{
    cluster_views, existing_binding_for, mark_unschedulable, schedule_with_policy,
};

pub(super) const ONLY_PICK_N: &str = "only a PickN placement can be rebalanced, because the others already have all clusters that their policy chooses";
const VOLUMES: &str = "the app has persistent volumes, and their data can't move. To add copies without the data, \
    add the flag --allow-volumes; the old copies then stay until you remove them";

/// Pairs the scheduled copies that the policy would not choose now with the clusters that it would choose instead. On a
/// tie, the placement stays where it is.
pub(super) fn propose_moves(
    context: &PlanContext<'_>,
    scheduled_copies: &[ScheduledCopy<'_, '_>],
    allow_volumes: bool,
) -> Result<Vec<Route>, String> {
    let observed = context.observed;
    let copies = || {
        scheduled_copies
            .iter()
            .flat_map(|scheduled_copy| &scheduled_copy.copies)
    };
    let bound: BTreeSet<&str> = copies().map(|copy| copy.name).collect();
    let mut views: Vec<ClusterView<'_>> = cluster_views(observed).collect();
    let needs = NewCopyRequirements::of(context);
    for view in &mut views {
        if !context.is_healthy(view.name)
            || !bound.contains(view.name) && needs.why_ineligible(view.name).is_some()
        {
            mark_unschedulable(view);
        }
    }
    let existing: Vec<_> = bound
        .iter()
        .filter(|it| context.is_healthy(it))
        .map(|it| existing_binding_for(it, false))
        .collect();
    let chosen = schedule_with_policy(observed, observed.policy(), &views, &existing).selected;
    let chosen: BTreeSet<&str> = chosen.iter().map(|it| &*it.cluster_name).collect();
    let must_stay = |name: &str| {
        let pause = context.cluster_pause(name);
        pause.is_some_and(|it| !it.is_for_labels())
    };
    let misplaced = scheduled_copies.iter().filter(|scheduled_copy| {
        scheduled_copy
            .copies
            .iter()
            .all(|it| !chosen.contains(it.name) && !must_stay(it.name))
    });
    let from = misplaced.filter_map(|scheduled_copy| {
        scheduled_copy
            .copies
            .iter()
            .min_by_key(|it| !it.record.is_in_service())
    });
    let pairs: Vec<_> = from.zip(chosen.difference(&bound)).collect();
    let moves = &mut MoveDecisions::default();
    if !allow_volumes
        && pairs
            .iter()
            .any(|(from, _)| may_have_volumes(context, from, moves))
    {
        return Err(VOLUMES.to_owned());
    }
    Ok(pairs
        .iter()
        .map(|(from, to)| Route::new(from.name, to))
        .collect())
}

/// Starts the requested moves, as many at a time as `maxSurge` allows, but at least one. Ends a request whose moves
/// are over.
pub(super) fn start_requested_moves(
    context: &PlanContext<'_>,
    scheduled_copies: &mut [ScheduledCopy<'_, '_>],
    schedule: &mut Schedule,
    moves: &mut MoveDecisions,
) {
    let Some(request) = &context.rebalance else {
        return;
    };
    if !is_pick_n(context.observed) {
        return report_blocked(moves, MoveState::NotApplicable, ONLY_PICK_N);
    }
    let (mut under_way, mut is_waiting, mut open) = (0, false, Vec::new());
    for route in &request.moves {
        let mut all = scheduled_copies.iter().enumerate();
        let found = all.find_map(|(at, it)| Some((at, it, it.find(&route.from)?)));
        let Some((at, scheduled_copy, from)) = found else {
            continue;
        };
        match scheduled_copy.find(&route.to) {
            // An unhealthy cluster may never return, so the request does not wait for its removal.
            Some(to)
                if to.is_failed_over() || !from.is_healthy() && !to.is_pending_replacement() => {}
            Some(to) if to.move_reason() != Some(MoveReason::Rebalance) => {}
            // Copies with volumes and protected copies stay, and must not keep the other moves from starting.
            Some(to) if to.has_recorded_volumes() && !to.is_pending_replacement() => {}
            Some(to)
                if !to.is_pending_replacement()
                    && is_kept_if_deselected(&context.observed.placement, from.stored.binding) => {}
            // It ends by itself when the dependent has left.
            Some(to)
                if !to.is_pending_replacement()
                    && context.observed.dependents.contains_key(from.name) =>
            {
                is_waiting = true;
            }
            Some(_) => under_way += 1,
            None => open.push((route, at)),
        }
    }
    moves.plan.ends_rebalance = under_way == 0 && !is_waiting && open.is_empty();
    let rolling = context.observed.rolling_update();
    let wanted = context.observed.number_of_clusters().unwrap_or_default();
    let limit = resolve(rolling.and_then(|it| it.max_surge.as_ref()), wanted).max(1);
    for (route, at) in open {
        let scheduled_copy = &mut scheduled_copies[at];
        // The new copy would be outside the run, and its rollback.
        if let Some(run) = active_run_name(context) {
            let sentence = format!("The rebalance waits until update run {run} ends");
            moves
                .report
                .add_message(MoveCondition::Rebalance, MoveState::Waiting, sentence);
        } else if under_way >= limit || scheduled_copy.added.is_some() {
            let sentence = format!(
                "The move from cluster {} to {} waits for its turn",
                route.from, route.to
            );
            moves
                .report
                .add_message(MoveCondition::Rebalance, MoveState::Waiting, sentence);
        } else if try_start_move(context, route, scheduled_copy, schedule, moves) {
            under_way += 1;
        }
    }
}

/// Adds the new copy of a move. Returns whether that is possible.
fn try_start_move(
    context: &PlanContext<'_>,
    route: &Route,
    scheduled_copy: &mut ScheduledCopy<'_, '_>,
    schedule: &mut Schedule,
    moves: &mut MoveDecisions,
) -> bool {
    let (to, mut copies) = (&route.to, scheduled_copy.copies.iter().enumerate());
    let Some((source, from)) = copies.find(|(_, it)| it.name == route.from) else {
        return false;
    };
    // Anybody who can edit the placement can name a cluster.
    let decision = match validate_target_cluster(context, schedule, to) {
        Ok(decision) => decision,
        Err(why) => {
            let why = format!(
                "cluster {to} can't take the placement: {why}. Request another rebalance, or remove the annotation {REBALANCE}"
            );
            report_blocked(moves, MoveState::NoCandidate, &why);
            return false;
        }
    };
    let mut record = Replacement::new(MoveReason::Rebalance);
    let Some(has_volumes) = detect_volumes(context, from, moves) else {
        report_blocked(moves, MoveState::Waiting, UNREAD);
        return false;
    };
    record.has_volumes = has_volumes;
    if record.has_volumes
        && !context
            .rebalance
            .as_ref()
            .is_some_and(|it| it.allow_volumes)
    {
        report_blocked(moves, MoveState::HasVolumes, VOLUMES);
        return false;
    }
    let sentence = format!(
        "Moving from cluster {} to {to}, whose copy is not available yet",
        from.name
    );
    moves
        .report
        .add_message(MoveCondition::Rebalance, MoveState::Moving, sentence);
    let addition = NewCopy {
        source,
        decision,
        record,
        cause: format!("a rebalance moves the placement there from {}", from.name),
    };
    add_new_copy(context, scheduled_copy, addition, schedule, moves);
    true
}

pub(super) fn report_blocked(moves: &mut MoveDecisions, state: MoveState, why: &str) {
    let sentence = format!("The rebalance can't continue: {why}");
    moves
        .report
        .add_message(MoveCondition::Rebalance, state, sentence);
}
