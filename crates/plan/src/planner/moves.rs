//! Failover, the way back, and rebalancing (docs/reference/failover.md).
//!
//! A move adds a copy to a slot, and removes another one later. The records of the bindings are its only state,
//! and each plan decides again from them, so any subset of its writes is a valid state.
//!
//! | step | module |
//! |---|---|
//! | an unhealthy copy is lost, and gets a replacement | `timers`, `failover`, `additions`, `working` |
//! | a replacement does not work, and the next cluster is tried | `attempts` |
//! | other clusters take over its replicas instead, and give them back | `sharing` |
//! | a user requests other clusters | `rebalance` |
//! | one copy stays, and the others are marked | `way_back`, `catch_up` |
//! | a marked copy is deleted | `removal` |
//! | the status says whether anything serves | `result` |

mod additions;
mod attempts;
mod catch_up;
mod failover;
mod rebalance;
mod removal;
mod result;
mod sharing;
mod slot;
mod timers;
mod volumes;
mod way_back;
mod working;

use std::cell::OnceCell;

use jiff::{SignedDuration, Timestamp};
use kube_core::ResourceExt;
use windlass_api::class::class_of;
use windlass_api::moves::{MoveCondition, MoveState, REBALANCE, Route};
use windlass_api::names::master_snapshot;
use windlass_rollout::run::holder;
use windlass_scheduler::Schedule;
use windlass_status::defaults::EffectiveApply;
use windlass_status::duration;
use windlass_status::ready::Readiness;
use windlass_status::runs::index_used;

pub(super) use self::result::verify;
use self::slot::{Slot, SlotCopy, plus};
use super::cluster::{ClusterPlan, Clusters, Role};
use super::context::{Context, Input};
use super::draft::Draft;
use super::gates::Gates;
use super::gates::hold::Hold;
use super::gates::move_report::MoveReport;
use super::output::sooner;
use super::picture::Picture;
use super::slots;
use crate::move_plan::{MovePlan, Step};

/// How long a rollout lets a new copy try the version that it started with, without failover settings.
const FIRST_TRY: SignedDuration = SignedDuration::from_mins(5);

/// What the moves of a placement decide besides the values of its clusters.
#[derive(Debug, Default)]
struct Moves {
    plan: MovePlan,
    report: MoveReport,
    wake_at: Option<Timestamp>,
    /// A snapshot whose content the decisions need.
    missing: Option<String>,
    /// Computed once, because it reads all bindings.
    is_covered: OnceCell<bool>,
}

impl Moves {
    fn wake(&mut self, at: Timestamp) {
        self.wake_at = sooner(self.wake_at, Some(at));
    }

    fn note_failover(&mut self, state: MoveState, sentence: String) {
        self.report.note(MoveCondition::Failover, state, sentence);
    }

    fn are_replicas_covered(&self, context: &Context<'_>) -> bool {
        *self
            .is_covered
            .get_or_init(|| result::are_replicas_covered(context))
    }

    fn take(&mut self, step: Step) {
        self.plan.steps.push(step);
    }
}

/// The moves that bring a PickN placement to the clusters that its policy would choose now. The picture must have the
/// whole fleet, and the contents of the snapshots that its bindings use.
///
/// # Errors
/// Why the placement can't be rebalanced, with the next step.
pub fn rebalance(
    picture: &Picture,
    gates: &Gates,
    allow_volumes: bool,
) -> Result<Vec<Route>, String> {
    let input = Input::new(picture, gates);
    let latest = picture.groups.newest().unwrap_or_default();
    let context = &Context::new(&input, &latest, "");
    if !slots::is_pick_n(picture) {
        return Err(rebalance::ONLY_PICK_N.to_owned());
    } else if let Some(obstacle) = obstacle(context) {
        return Err(obstacle.why);
    }
    let mut clusters = Clusters::of(context);
    rebalance::propose(context, &Slot::all(context, &mut clusters), allow_volumes)
}

/// Decides the moves. It adds new copies to the schedule, and takes out those that it deletes.
pub(super) fn decide<'a>(context: &'a Context<'a>, draft: &mut Draft<'a>) {
    if is_unused(context) {
        return;
    }
    let (mut moves, is_decided) = (Moves::default(), context.picture.unselected.is_none());
    let mut slots = Slot::all(context, &mut draft.clusters);
    slots.retain(|slot| slot.copies.iter().any(|it| needs_decision(context, it)));
    if is_decided && context.rebalance.is_none() && has_request(context) {
        let example = r#"{"moves": [{"from": "CLUSTER", "to": "CLUSTER"}]}"#;
        let why = format!(
            "the annotation {REBALANCE} is invalid; remove it, or give it the form {example}"
        );
        rebalance::blocked(&mut moves, MoveState::Blocked, &why);
    }
    match obstacle(context) {
        Some(obstacle) => report_obstacle(context, &mut slots, &obstacle, &mut moves),
        None => take_steps(context, &mut slots, &mut draft.schedule, &mut moves),
    }
    if is_decided {
        let added = slots
            .into_iter()
            .filter_map(|slot| finish(context, slot, &mut moves));
        for cluster in Vec::from_iter(added) {
            // A copy without a version gets one from the rollout.
            draft.continues |= cluster.given().is_none();
            draft.clusters.add(cluster);
        }
        if let Some(settings) = context
            .failover()
            .filter(|_| !moves.report.has(MoveCondition::Failover))
        {
            let after = duration::show(settings.after());
            let sentence =
                format!("No failover is needed. An unhealthy cluster fails over after {after}");
            moves.note_failover(MoveState::NotNeeded, sentence);
        }
    }
    draft.need_content(moves.missing);
    draft.gates.wake_at = sooner(draft.gates.wake_at, moves.wake_at);
    (draft.gates.moves, draft.gates.report.moves) = (moves.plan, moves.report);
}

fn take_steps(
    context: &Context<'_>,
    slots: &mut [Slot<'_, '_>],
    schedule: &mut Schedule,
    moves: &mut Moves,
) {
    let mut needs = Vec::new();
    sharing::finish(context, slots, moves);
    for (at, slot) in slots.iter_mut().enumerate() {
        volumes::remember(slot);
        way_back::note_arrivals(context, slot, moves);
        needs.extend(failover::find_loss(context, at, slot, moves));
    }
    failover::replace(context, slots, needs, schedule, moves);
    rebalance::start(context, slots, schedule, moves);
    way_back::fill_vacancy(context, slots, schedule, moves);
    let is_serving = |name: &str| {
        let mut copies = slots.iter().filter_map(|slot| slot.find(name));
        context.is_healthy(name) && copies.all(|it| it.record.is_in_service())
    };
    let has_others = schedule
        .selected
        .iter()
        .any(|it| is_serving(&it.cluster_name));
    for slot in slots.iter_mut() {
        way_back::settle(context, slot, has_others, moves);
        set_aside(slot);
    }
    removal::remove(context, slots, schedule, moves);
}

/// Whether the placement neither has moves nor can get any. Most placements end here.
fn is_unused(context: &Context<'_>) -> bool {
    context.failover().is_none()
        && !has_lost_settings(context)
        && !has_request(context)
        && !context.stored.iter().any(|it| it.record.is_moving())
}

fn has_request(context: &Context<'_>) -> bool {
    context
        .picture
        .placement
        .annotations()
        .contains_key(REBALANCE)
}

/// Whether the placement could fail over until its class became unusable.
fn has_lost_settings(context: &Context<'_>) -> bool {
    let status = context.picture.placement.status.iter();
    let mut conditions = status.flat_map(|it| it.conditions.iter().flatten());
    context.gates.class_problem().is_some()
        && conditions.any(|it| it.type_ == MoveCondition::Failover.as_str())
}

/// Whether anything about the slot of a copy may change.
fn needs_decision(context: &Context<'_>, copy: &SlotCopy<'_, '_>) -> bool {
    let mut routes = context.rebalance.iter().flat_map(|it| &it.moves);
    copy.record.is_moving() || !copy.is_healthy() || routes.any(|route| route.from == copy.name)
}

/// Why nothing moves. The copies and their marks stay as they are.
struct Obstacle {
    state: MoveState,
    why: String,
}

fn obstacle(context: &Context<'_>) -> Option<Obstacle> {
    let (picture, mut state) = (context.picture, MoveState::Blocked);
    let why = if let Some(problem) = context.gates.obstacle_to_moves() {
        problem.message.clone()
    } else if class_of(&*picture.placement).is_some() && context.gates.class().is_none() {
        "the placement's class is not known".to_owned()
    } else if let Some(why) = &picture.unselected {
        format!("can't determine what the placement selects: {why}")
    } else if EffectiveApply::of(picture.apply()).reports_diff() {
        state = MoveState::NotApplicable;
        "the placement only reports differences, so it runs nothing that could move".to_owned()
    } else {
        return None;
    };
    Some(Obstacle { state, why })
}

fn report_obstacle(
    context: &Context<'_>,
    slots: &mut [Slot<'_, '_>],
    obstacle: &Obstacle,
    moves: &mut Moves,
) {
    if context.rebalance.is_some() {
        rebalance::blocked(moves, obstacle.state, &obstacle.why);
    }
    let is_needed = |slot: &Slot<'_, '_>| {
        slot.copies.len() > 1
            || context.failover().is_some() && slot.copies.iter().any(|it| !it.is_healthy())
    };
    if has_lost_settings(context) || slots.iter().any(is_needed) {
        moves.note_failover(obstacle.state, format!("Nothing moves: {}", obstacle.why));
    }
    slots.iter_mut().for_each(set_aside);
}

/// Sets aside the unhealthy or given-up copies of a slot whose work another copy does, or whose replicas other clusters
/// run.
fn set_aside(slot: &mut Slot<'_, '_>) {
    let is_covered = slot.added.is_some() || slot.copies.iter().any(|it| it.record.is_in_service());
    for copy in slot.copies.iter_mut().filter(|it| it.role.is_selected()) {
        let is_out = !copy.is_healthy() || copy.is_given_up();
        let is_away = is_out && !copy.record.is_in_service() && !copy.is_evicting();
        if is_away && (is_covered || copy.is_divided()) {
            copy.role = Role::SetAside;
        }
    }
}

/// Lets a slot count once in the rollout, and makes its last copy its home. Returns the copy that it gets.
fn finish(
    context: &Context<'_>,
    mut slot: Slot<'_, '_>,
    moves: &mut Moves,
) -> Option<ClusterPlan<'static>> {
    let is_alone = slot.copies.len() == 1 && slot.added.is_none();
    for copy in &mut slot.copies {
        if let Some(until) = first_try(context, copy) {
            moves.wake(until);
            copy.holds.push(Hold::FirstTry);
        }
        // A failover goes on until it has worked, even if the lost cluster has left the fleet.
        if is_alone && !(copy.is_arriving_failover() && context.failover().is_some()) {
            copy.record.forget_origin();
        }
    }
    let roles = slot.copies.iter_mut().map(|it| &mut it.role);
    let roles = roles.chain(slot.added.iter_mut().map(|it| &mut it.role));
    let (counted, mut others): (Vec<_>, Vec<_>) = roles.partition(|it| **it == Role::Selected);
    if let Some(first) = others
        .first_mut()
        .filter(|it| counted.is_empty() && it.is_set_aside())
    {
        **first = Role::Absent;
    }
    for role in counted.into_iter().skip(1) {
        *role = Role::Extra;
    }
    slot.added
}

/// Until when rollouts leave a new copy alone. Otherwise it would get the latest version before anything serves there.
/// A version that is newer than the copy may be a fix, and does not wait.
fn first_try(context: &Context<'_>, copy: &SlotCopy<'_, '_>) -> Option<Timestamp> {
    if !copy.is_arriving() || !copy.has_version() {
        return None;
    }
    let (picture, created) = (context.picture, copy.stored.binding.creation_timestamp()?.0);
    let runs = Vec::from_iter(picture.runs.iter().map(|it| &*it.run));
    let of_run = holder(&runs)
        .and_then(|run| Some(master_snapshot(&run.spec.placement_name, index_used(run)?)));
    let (_, next) = picture
        .groups
        .by_name(of_run.as_ref().unwrap_or(&context.latest.name))?;
    let is_older = next.master.as_ref()?.creation_timestamp()?.0 <= created;
    let is_trying = match copy.readiness {
        Readiness::InProgress | Readiness::ReadyAt(_) => true,
        // The cluster has not answered the first delivery yet.
        Readiness::Unreachable => copy.is_healthy(),
        _ => false,
    };
    let until = attempts::deadline(context, copy).unwrap_or_else(|| plus(created, FIRST_TRY));
    (is_trying && is_older && until > picture.now).then_some(until)
}
