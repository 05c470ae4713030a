//! Failover, failback, and rebalancing (docs/reference/failover.md).
//!
//! A move adds a binding to a scheduled copy, and removes another one later. The records of the bindings are its only
//! state, and each plan decides again from them, so any subset of its writes is a valid state.
//!
//! | step | module |
//! |---|---|
//! | an unhealthy binding is lost, and gets a replacement | `timers`, `failover`, `additions` |
//! | a replacement does not work, and the next cluster is tried | `attempts` |
//! | other clusters take over its replicas instead, and give them back | `sharing` |
//! | a user requests other clusters | `rebalance` |
//! | the policy needs both clusters | `promotion` |
//! | one binding stays, and the others are marked | `failback`, `catch_up` |
//! | a marked binding is deleted | `removal` |
//! | the status says whether anything serves | `result` |

mod additions;
mod attempts;
mod catch_up;
mod failback;
mod failover;
mod promotion;
mod rebalance;
mod removal;
mod result;
mod scheduled_copy;
mod sharing;
mod timers;
mod volumes;

use std::cell::OnceCell;

use jiff::{SignedDuration, Timestamp};
use kube_core::ResourceExt;
use windlass_api::class::class_of;
use windlass_api::moves::{MoveCondition, MoveState, Route};
use windlass_api::names::master_snapshot;
use windlass_api::registry::keys::REBALANCE;
use windlass_rollout::run::holder;
use windlass_scheduler::Schedule;
use windlass_status::defaults::EffectiveApply;
use windlass_status::duration;
use windlass_status::duration::saturating_add;
use windlass_status::ready::Readiness;
use windlass_status::runs::index_used;

pub(super) use self::result::verify_failovers;
use self::scheduled_copy::{ClusterCopy, ScheduledCopy};
pub(super) use self::volumes::manifests_have_volumes;
use super::cluster::{ClusterPlan, ClusterPlans, RoleInPlacement};
use super::context::PlanContext;
use super::draft::PlanDraft;
use super::gates::hold::RolloutHold;
use super::gates::move_report::MoveReport;
use super::observed_state::ObservedState;
use super::output::sooner;
use super::scheduled_copies;
use crate::move_plan::{MovePlan, Step};

/// How long a rollout lets a new copy try the version that it started with, without failover settings.
const FIRST_TRY: SignedDuration = SignedDuration::from_mins(5);

/// What the moves of a placement decide besides the values of its clusters.
#[derive(Debug, Default)]
struct MoveDecisions {
    plan: MovePlan,
    report: MoveReport,
    wake_at: Option<Timestamp>,
    /// A snapshot whose content the decisions need.
    missing: Option<String>,
    /// Computed once, because it reads all bindings.
    is_covered: OnceCell<bool>,
}

impl MoveDecisions {
    fn requeue_at(&mut self, at: Timestamp) {
        self.wake_at = sooner(self.wake_at, Some(at));
    }

    fn report_failover(&mut self, state: MoveState, sentence: String) {
        self.report
            .add_message(MoveCondition::Failover, state, sentence);
    }

    fn are_replicas_covered(&self, context: &PlanContext<'_>) -> bool {
        *self
            .is_covered
            .get_or_init(|| result::are_replicas_covered(context))
    }

    fn add_step(&mut self, step: Step) {
        self.plan.steps.push(step);
    }
}

/// The moves that bring a PickN placement to the clusters that its policy would choose now. The observed state must
/// have the whole fleet, and the contents of the snapshots that its bindings use.
///
/// # Errors
/// Why the placement can't be rebalanced, with the next step.
pub fn rebalance(observed: &ObservedState, allow_volumes: bool) -> Result<Vec<Route>, String> {
    let latest = observed.groups.newest().unwrap_or_default();
    let context = &PlanContext::new(observed, &latest, "");
    if !scheduled_copies::is_pick_n(observed) {
        return Err(rebalance::ONLY_PICK_N.to_owned());
    } else if let Some(obstacle) = find_move_blocker(context) {
        return Err(obstacle.why);
    }
    let mut clusters = ClusterPlans::of(context);
    rebalance::propose_moves(
        context,
        &ScheduledCopy::all(context, &mut clusters),
        allow_volumes,
    )
}

/// Decides the moves. It adds new copies to the schedule, and takes out those that it deletes.
pub(super) fn plan_moves<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    if can_skip_moves(context) {
        return;
    }
    let (mut moves, is_decided) = (
        MoveDecisions::default(),
        context.observed.unselected.is_none(),
    );
    let mut scheduled_copies = ScheduledCopy::all(context, &mut draft.clusters);
    scheduled_copies.retain(|scheduled_copy| {
        scheduled_copy
            .copies
            .iter()
            .any(|it| needs_decision(context, it))
    });
    if is_decided && context.rebalance.is_none() && has_rebalance_request(context) {
        let example = r#"{"moves": [{"from": "CLUSTER", "to": "CLUSTER"}]}"#;
        let why = format!(
            "the annotation {REBALANCE} is invalid; remove it, or give it the form {example}"
        );
        rebalance::report_blocked(&mut moves, MoveState::Blocked, &why);
    }
    match find_move_blocker(context) {
        Some(obstacle) => {
            // A sync ends by itself. A report would notify people, and end `windlass rebalance`.
            if !context.observed.awaits_sync() {
                report_move_blocker(context, &scheduled_copies, &obstacle, &mut moves);
            }
            scheduled_copies
                .iter_mut()
                .for_each(set_aside_replaced_copies);
        }
        None => advance_moves(
            context,
            &mut scheduled_copies,
            &mut draft.plan.schedule,
            &mut moves,
        ),
    }
    if is_decided {
        let added = scheduled_copies.into_iter().filter_map(|scheduled_copy| {
            finalize_scheduled_copy(context, scheduled_copy, &mut moves)
        });
        for cluster in Vec::from_iter(added) {
            // A copy without a version gets one from the rollout.
            draft.continues |= cluster.version_after_plan().is_none();
            draft.clusters.add(cluster);
        }
        if let Some(settings) = context
            .failover_settings()
            .filter(|_| !moves.report.has_condition(MoveCondition::Failover))
        {
            let after = duration::show(settings.after);
            let sentence =
                format!("No failover is needed. An unhealthy cluster fails over after {after}");
            moves.report_failover(MoveState::NotNeeded, sentence);
        }
    }
    draft.request_snapshot_content(moves.missing);
    draft.plan.recheck_at = sooner(draft.plan.recheck_at, moves.wake_at);
    (draft.plan.moves, draft.plan.report.moves) = (moves.plan, moves.report);
}

fn advance_moves(
    context: &PlanContext<'_>,
    scheduled_copies: &mut [ScheduledCopy<'_, '_>],
    schedule: &mut Schedule,
    moves: &mut MoveDecisions,
) {
    let mut needs = Vec::new();
    sharing::finish_replica_moves(context, scheduled_copies, moves);
    for (at, scheduled_copy) in scheduled_copies.iter_mut().enumerate() {
        volumes::record_reported_volumes(scheduled_copy);
        failback::record_available_replacements(context, scheduled_copy, moves);
        needs.extend(failover::handle_lost_copies(
            context,
            at,
            scheduled_copy,
            moves,
        ));
    }
    failover::add_replacements(context, scheduled_copies, needs, schedule, moves);
    rebalance::start_requested_moves(context, scheduled_copies, schedule, moves);
    promotion::promote_extra_copy(context, scheduled_copies, schedule, moves);
    let is_serving = |name: &str| {
        let mut copies = scheduled_copies
            .iter()
            .filter_map(|scheduled_copy| scheduled_copy.find(name));
        context.is_healthy(name) && copies.all(|it| it.record.is_in_service())
    };
    let has_others = schedule
        .selected
        .iter()
        .any(|it| is_serving(&it.cluster_name));
    for scheduled_copy in scheduled_copies.iter_mut() {
        failback::reconcile_copies(context, scheduled_copy, has_others, moves);
        set_aside_replaced_copies(scheduled_copy);
    }
    removal::remove_marked_copies(context, scheduled_copies, schedule, moves);
}

/// Whether the placement neither has moves nor can get any. Most placements end here.
fn can_skip_moves(context: &PlanContext<'_>) -> bool {
    context.failover_settings().is_none()
        && !has_lost_failover_settings(context)
        && !has_rebalance_request(context)
        && !context.stored.iter().any(|it| it.record.is_moving())
}

fn has_rebalance_request(context: &PlanContext<'_>) -> bool {
    context
        .observed
        .placement
        .annotations()
        .contains_key(REBALANCE)
}

/// Whether the placement could fail over until its class became unusable.
fn has_lost_failover_settings(context: &PlanContext<'_>) -> bool {
    let status = context.observed.placement.status.iter();
    let mut conditions = status.flat_map(|it| it.conditions.iter().flatten());
    context.observed.class_problem().is_some()
        && conditions.any(|it| it.type_ == MoveCondition::Failover.as_str())
}

/// Whether anything about the scheduled copy of a binding may change.
fn needs_decision(context: &PlanContext<'_>, copy: &ClusterCopy<'_, '_>) -> bool {
    let mut routes = context.rebalance.iter().flat_map(|it| &it.moves);
    copy.record.is_moving() || !copy.is_healthy() || routes.any(|route| route.from == copy.name)
}

/// Why nothing moves. The copies and their marks stay as they are.
struct MoveBlocker {
    state: MoveState,
    why: String,
}

fn find_move_blocker(context: &PlanContext<'_>) -> Option<MoveBlocker> {
    let (observed, mut state) = (context.observed, MoveState::Blocked);
    let why = if let Some(problem) = observed.problem_blocking_moves() {
        problem.message.clone()
    } else if class_of(&*observed.placement).is_some() && observed.class().is_none() {
        "the placement's class is not known".to_owned()
    } else if let Some(why) = &observed.unselected {
        format!("can't determine what the placement selects: {why}")
    } else if EffectiveApply::of(observed.apply_strategy()).reports_diff() {
        state = MoveState::NotApplicable;
        "the placement only reports differences, so it runs nothing that could move".to_owned()
    } else {
        return None;
    };
    Some(MoveBlocker { state, why })
}

fn report_move_blocker(
    context: &PlanContext<'_>,
    scheduled_copies: &[ScheduledCopy<'_, '_>],
    obstacle: &MoveBlocker,
    moves: &mut MoveDecisions,
) {
    if context.rebalance.is_some() {
        rebalance::report_blocked(moves, obstacle.state, &obstacle.why);
    }
    let is_needed = |scheduled_copy: &ScheduledCopy<'_, '_>| {
        scheduled_copy.copies.len() > 1
            || context.failover_settings().is_some()
                && scheduled_copy.copies.iter().any(|it| !it.is_healthy())
    };
    if has_lost_failover_settings(context) || scheduled_copies.iter().any(is_needed) {
        moves.report_failover(obstacle.state, format!("Nothing moves: {}", obstacle.why));
    }
}

/// Sets aside the unhealthy or given-up bindings of a scheduled copy whose work another binding does, or whose replicas
/// other clusters run.
fn set_aside_replaced_copies(scheduled_copy: &mut ScheduledCopy<'_, '_>) {
    let is_covered = scheduled_copy.added.is_some()
        || scheduled_copy
            .copies
            .iter()
            .any(|it| it.record.is_in_service());
    for copy in scheduled_copy
        .copies
        .iter_mut()
        .filter(|it| it.role.is_selected())
    {
        let is_out = !copy.is_healthy() || copy.is_abandoned_replacement();
        let is_away = is_out && !copy.record.is_in_service() && !copy.is_evicting();
        if is_away && (is_covered || copy.is_divided()) {
            copy.role = RoleInPlacement::SetAside;
        }
    }
}

/// Lets a scheduled copy count once in the rollout, and makes its last binding its original. Returns the binding that
/// it gets.
fn finalize_scheduled_copy(
    context: &PlanContext<'_>,
    mut scheduled_copy: ScheduledCopy<'_, '_>,
    moves: &mut MoveDecisions,
) -> Option<ClusterPlan<'static>> {
    let is_alone = scheduled_copy.copies.len() == 1 && scheduled_copy.added.is_none();
    for copy in &mut scheduled_copy.copies {
        if let Some(until) = first_attempt_deadline(context, copy) {
            moves.requeue_at(until);
            copy.holds.push(RolloutHold::FirstTry);
        }
        // A failover goes on until it has worked, even if the lost cluster has left the fleet.
        if is_alone
            && !(copy.is_pending_failover_replacement() && context.failover_settings().is_some())
        {
            copy.record.promote_to_original();
        }
    }
    let roles = scheduled_copy.copies.iter_mut().map(|it| &mut it.role);
    let roles = roles.chain(scheduled_copy.added.iter_mut().map(|it| &mut it.role));
    let (counted, mut others): (Vec<_>, Vec<_>) =
        roles.partition(|it| **it == RoleInPlacement::Selected);
    if let Some(first) = others
        .first_mut()
        .filter(|it| counted.is_empty() && it.is_set_aside())
    {
        **first = RoleInPlacement::Absent;
    }
    for role in counted.into_iter().skip(1) {
        *role = RoleInPlacement::Extra;
    }
    scheduled_copy.added
}

/// Until when rollouts leave a new copy alone. Otherwise it would get the latest version before anything serves there.
/// A version that is newer than the copy may be a fix, and does not wait.
fn first_attempt_deadline(
    context: &PlanContext<'_>,
    copy: &ClusterCopy<'_, '_>,
) -> Option<Timestamp> {
    if !copy.is_pending_replacement() || !copy.has_version() {
        return None;
    }
    let (observed, created) = (
        context.observed,
        copy.stored.binding.creation_timestamp()?.0,
    );
    let runs = Vec::from_iter(observed.runs.iter().map(|it| &*it.run));
    let of_run = holder(&runs)
        .and_then(|run| Some(master_snapshot(&run.spec.placement_name, index_used(run)?)));
    let (_, next) = observed
        .groups
        .by_name(of_run.as_ref().unwrap_or(&context.latest.name))?;
    let is_older = next.master.as_ref()?.creation_timestamp()?.0 <= created;
    let is_trying = match copy.readiness {
        Readiness::InProgress | Readiness::ReadyAt(_) => true,
        // The cluster has not answered the first delivery yet.
        Readiness::Unreachable => copy.is_healthy(),
        _ => false,
    };
    let until = attempts::availability_deadline(context, copy)
        .unwrap_or_else(|| saturating_add(created, FIRST_TRY));
    (is_trying && is_older && until > observed.now).then_some(until)
}
