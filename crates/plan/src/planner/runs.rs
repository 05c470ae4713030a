//! The update runs of a placement: the next step of each, and what it changes in bindings.

mod facts;
mod failures;
mod fallback;
mod found;
mod gates;
mod input;
pub mod measured;
mod notes;
mod only_back;
mod overrides;
pub(super) mod pass_over;
mod planner;
mod replacements;

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::conditions::RunCondition;
use windlass_api::labels;
use windlass_api::registry::{condition_types, keys};
use windlass_api::run::{ApprovalRequestSpec, UpdateRunStatus};
use windlass_api::scoped::{ApprovalRequest, UpdateRun};
use windlass_rollout::run::{self, Ask, Init, RunPlan, holder, is_initialized, is_over, refuse};
use windlass_status::runs::{clusters_in, find, find_custom_condition};

use self::facts::needs_user_action;
pub(crate) use self::facts::{RunFacts, is_initialized_by, unresolved};
pub use self::facts::{ended, grace, is_run_of, named_index, wants_latest};
use self::gates::GatedRun;
pub(super) use self::only_back::is_only_back;
pub use self::overrides::overrides_for;
pub(super) use self::overrides::version_of_rollback;
pub(crate) use self::planner::RunPlanner;
pub(crate) use self::planner::to_run_binding;
use super::cluster::admission::asked_change;
use super::cluster::{ClusterPlans, RoleInPlacement, RunDirection, RunOrigin};
use super::context::PlanContext;
use super::decisions::{gates_skipped_by_run, needs_pause};
use super::desired::{Turn, VersionRules};
use super::draft::PlanDraft;
use super::gates::automatic::RunAdmission;
use super::gates::hold::RolloutChange;
use super::gates::is_rollback;
use super::observed_state::ObservedState;
use super::open::OpenRun;
use super::output::{Missing, RunStep, RunsPlan, sooner};
use crate::overrides::pinned;
use crate::overrides::resolved::Resolved;
use crate::owner::run_reference;
use crate::selection::error::SelectError;

/// Why a copy of an automatic run doesn't start.
const STRAY: &str = "the run has the label windlass.dev/auto-run, but is not the placement's current automatic run; it \
    may come from a backup. To roll out its version, create a run without that label";

impl RunStep {
    /// Whether it must wait until the ledger is written. Clusters go back without that.
    #[must_use]
    pub fn needs_ledger(&self, observed: &ObservedState) -> bool {
        let status = &self.plan.status;
        let goes_back =
            status.rollback_status.is_some() || is_rollback(&self.run, &observed.bindings);
        !goes_back || find(&status.conditions, RunCondition::Succeeded).is_some()
    }

    /// A step that only changes the status.
    fn status_only(run: &Arc<UpdateRun>, status: UpdateRunStatus) -> Self {
        let plan = RunPlan {
            status,
            ..RunPlan::default()
        };
        Self {
            run: Arc::clone(run),
            plan,
            taken_over_by: None,
        }
    }
}

/// The clusters that a run has changed, and whose checks may still take the version back.
pub(super) fn unverified_clusters<'a>(
    context: &'a PlanContext<'a>,
    plan: &'a RunsPlan,
) -> Vec<&'a str> {
    let of = |step: &'a RunStep| {
        Some(GatedRun::of(context, &step.run)?.unverified_clusters(&step.plan.status))
    };
    plan.steps.iter().filter_map(of).flatten().collect()
}

/// Takes the next step of each update run.
pub(super) fn advance_runs<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    let (observed, latest) = (context.observed, context.latest);
    if observed.runs.is_empty() {
        return;
    }
    let plan =
        |facts: RunFacts<'_>| plan_run_steps(&RunPlanner::new(context, &facts), &draft.clusters);
    draft.plan.runs = match &observed.unselected {
        None => plan(RunFacts::decided(context, &draft.plan.schedule)),
        Some(why) => {
            RunFacts::undecided(observed, why, latest).map_or_else(|| hold(observed, why), plan)
        }
    };
    for step in &draft.plan.runs.steps {
        apply_step_to_clusters(context, step, &mut draft.clusters);
        let (status, report) = (&step.plan.status, &mut draft.plan.report);
        let gated = GatedRun::of(context, &step.run);
        draft
            .plan
            .checks
            .extend(gated.iter().flat_map(|it| it.missing_checks(status)));
        if step.run.metadata.name != draft.plan.runs.rolling {
            continue;
        }
        report.is_going_back = gated.as_ref().is_none_or(GatedRun::asks_for_rollback)
            || status.rollback_status.is_some();
        if let Some(gated) = gated {
            report.measuring = gated.measuring_note(status);
            gated.mark_waiting_clusters(status, &mut draft.clusters);
        }
    }
    let missing = draft
        .plan
        .runs
        .steps
        .iter()
        .find_map(|it| fallback::missing_content(context, it));
    draft.request_snapshot_content(missing);
    if draft.plan.runs.needs_current {
        draft.plan.missing.get_or_insert(Missing::Current);
    }
}

/// Updates and removes the clusters that a run's step names.
fn apply_step_to_clusters(
    context: &PlanContext<'_>,
    step: &RunStep,
    clusters: &mut ClusterPlans<'_>,
) {
    if step.plan.moves.is_empty() && step.plan.remove.is_empty() {
        return;
    }
    let stored = clusters
        .iter_mut()
        .filter_map(|it| Some((it.stored?.name, it)));
    let mut by_binding: HashMap<&str, _> = stored.collect();
    for name in &step.plan.remove {
        if let Some(cluster) = by_binding.get_mut(&**name)
            && cluster.role != RoleInPlacement::Evicting
            && cluster.pause().is_none()
        {
            cluster.role = RoleInPlacement::Removed;
        }
    }
    let mut recorded = pinned::run_pinned_labels(&step.run);
    let direction = match asked_change(context, &step.run) {
        _ if step.plan.status.rollback_status.is_some() => RunDirection::Undoing,
        RolloutChange::Rollback => RunDirection::Back,
        _ => RunDirection::Forward,
    };
    let rules = VersionRules::for_run(context, &step.run, gates_skipped_by_run(context, &step.run));
    for change in &step.plan.moves {
        let Some(cluster) = by_binding.get_mut(&*change.binding) else {
            continue;
        };
        let labels = recorded.remove(&cluster.name);
        let run = RunOrigin {
            uid: step.run.uid().unwrap_or_default(),
            direction,
            labels: labels.unwrap_or_else(|| context.labels_and_values(&cluster.name).into_owned()),
        };
        rules.apply(cluster, Turn::Run(&step.run, &change.target, run));
    }
}

/// The next step of every run of a placement: new runs are initialized, then runs that were taken over end, then the
/// others continue.
pub(crate) fn plan_run_steps(planner: &RunPlanner<'_>, clusters: &ClusterPlans<'_>) -> RunsPlan {
    let observed = planner.facts.picture;
    let mut plan = RunsPlan::default();
    if planner.facts.may_begin {
        initialize_new_runs(planner, &mut plan);
    }
    let now_open = unfinished_runs_after_plan(observed, &plan);
    let refs: Vec<&UpdateRun> = now_open.iter().map(|run| &**run).collect();
    let yields = run::superseded(&refs);
    let by = |run: &UpdateRun| {
        let mut known = yields.iter();
        let found = known.find(|(name, _)| run.metadata.name.as_deref() == Some(name));
        found.map(|(_, by)| *by)
    };
    // A run that has just been initialized continues once its status is written.
    let running = observed.runs.iter();
    let running = running.filter(|open| is_initialized(&open.run) && !open.is_stuck);
    let (last, first): (Vec<_>, Vec<_>) = running.partition(|open| by(&open.run).is_none());
    for open in first {
        let successor = by(&open.run);
        plan.continues = true;
        plan.steps.push(RunStep {
            run: Arc::clone(&open.run),
            plan: planner.advance(clusters, &open.run, &open.requests, successor),
            taken_over_by: successor.map(str::to_owned),
        });
    }
    let must_yield = |open: &OpenRun| open.is_stuck && by(&open.run).is_some();
    // A run that takes over waits until the superseded run has ended.
    if !observed.runs.iter().any(must_yield) {
        // A rollback starts after the pause is written, so that no crash lets an automatic run undo it.
        let is_writable = planner.context.observed.gate_write_error.is_none();
        for open in last
            .into_iter()
            .filter(|it| !(is_writable && needs_pause(planner.context, &it.run)))
        {
            let decided = planner.advance(clusters, &open.run, &open.requests, None);
            plan.wake_at = sooner(plan.wake_at, decided.wake_at);
            plan.continues |= has_next_step(planner, clusters, open, &decided);
            plan.steps.push(RunStep {
                run: Arc::clone(&open.run),
                plan: decided,
                taken_over_by: None,
            });
        }
    }
    plan.rolling = controlling_run_name(observed, &plan);
    plan
}

/// Whether work remains after a step in which only the run's status changes. The end of a run releases snapshots,
/// and may let another run start.
fn has_next_step(
    planner: &RunPlanner<'_>,
    clusters: &ClusterPlans<'_>,
    open: &OpenRun,
    step: &RunPlan,
) -> bool {
    if open.run.status.as_ref() == Some(&step.status) {
        return false;
    }
    let mut run = UpdateRun::clone(&open.run);
    run.status = Some(step.status.clone());
    is_over(&run) || planner.advance(clusters, &run, &open.requests, None) != *step
}

/// The plan for runs whose placement has never been scheduled: they wait, and report why.
#[must_use]
pub(crate) fn hold(observed: &ObservedState, why: &SelectError) -> RunsPlan {
    let mut plan = RunsPlan::default();
    if needs_user_action(why) {
        let open = observed.runs.iter().filter(|open| !open.is_stuck);
        let held = open.map(|open| {
            let status = run::hold(&open.run, &why.to_string(), observed.now);
            RunStep::status_only(&open.run, status)
        });
        plan.steps = held.collect();
    }
    plan.rolling = controlling_run_name(observed, &plan);
    plan
}

fn initialize_new_runs(planner: &RunPlanner<'_>, plan: &mut RunsPlan) {
    let observed = planner.facts.picture;
    let new = observed.runs.iter();
    for open in new.filter(|open| !is_initialized(&open.run) && !open.is_stuck) {
        let overrides = open.overrides.as_ref().unwrap_or(&observed.overrides);
        let strategy = planner
            .shared_strategy(&open.run)
            .or(open.strategy.as_ref());
        let initialized = match planner.context.ledger.admission(observed, &open.run) {
            RunAdmission::Next(_) => continue,
            RunAdmission::Stray => Init::Status(Box::new(refuse(&open.run, STRAY, observed.now))),
            RunAdmission::Admitted => {
                let initialized = planner.initialize(&open.run, strategy, overrides);
                fail_if_labels_too_large(initialized, &open.run, overrides, observed.now)
            }
        };
        let is_latest = wants_latest(&open.run);
        match &initialized {
            Init::Waits(_) => {
                let end = grace(&open.run).filter(|end| *end > observed.now);
                plan.wake_at = sooner(plan.wake_at, end);
                if is_latest && observed.is_current == Some(false) {
                    // The watch catches up in a moment, but its event may not trigger a reconcile.
                    plan.wake_at = Some(observed.now);
                }
            }
            Init::Status(status) => {
                plan.continues |= open.run.status.as_ref() != Some(&**status);
                plan.needs_current |=
                    is_latest && observed.is_current.is_none() && is_initialized_by(status);
            }
        }
        let step = RunStep::status_only(&open.run, initialized.into_status());
        plan.steps.push(step);
    }
}

/// A run that can't record its clusters' labels would roll out whatever they are later.
fn fail_if_labels_too_large(
    initialized: Init,
    run: &UpdateRun,
    overrides: &Resolved,
    now: Timestamp,
) -> Init {
    let refusal = match &initialized {
        Init::Status(status) if is_initialized_by(status) => {
            pinned_labels_record(status, overrides).err()
        }
        _ => None,
    };
    refusal.map_or(initialized, |why| {
        Init::Status(Box::new(refuse(run, &why, now)))
    })
}

fn pinned_labels_record(
    status: &UpdateRunStatus,
    overrides: &Resolved,
) -> Result<Option<String>, String> {
    let clusters = clusters_in(status).map(|cluster| &*cluster.cluster_name);
    pinned::encode_run_labels(overrides.relevant_labels(clusters))
}

/// The runs that are unfinished after the steps of a plan.
fn unfinished_runs_after_plan<'a>(
    observed: &'a ObservedState,
    plan: &RunsPlan,
) -> Vec<Cow<'a, UpdateRun>> {
    let all = observed.runs.iter().map(|it| plan.after_step(&it.run));
    all.filter(|run| !is_over(run)).collect()
}

fn controlling_run_name(observed: &ObservedState, plan: &RunsPlan) -> Option<String> {
    let open = unfinished_runs_after_plan(observed, plan);
    let refs: Vec<&UpdateRun> = open.iter().map(|run| &**run).collect();
    holder(&refs).map(ResourceExt::name_any)
}

/// An approval request belongs to its run, and is deleted with it.
pub fn request(run: &UpdateRun, ask: &Ask) -> ApprovalRequest {
    let name = run.name_any();
    let mut request = ApprovalRequest::new(
        &ask.name,
        ApprovalRequestSpec {
            parent_stage_rollout: name.clone(),
            target_stage: ask.stage.clone(),
        },
    )
    .within(run.metadata.namespace.as_deref().unwrap_or_default());
    let task = if ask.before {
        "beforeStage"
    } else {
        "afterStage"
    };
    let known = [
        (labels::TARGET_RUN, name.as_str()),
        (labels::TARGET_STAGE, &ask.stage),
        (labels::TASK_TYPE, task),
        (labels::IS_LATEST_APPROVAL, "true"),
    ];
    let pair = |(key, value): (&str, &str)| (key.to_owned(), value.to_owned());
    request.metadata.labels = Some(known.into_iter().map(pair).collect());
    let note = |type_| Some(&*find_custom_condition(run.status.as_ref()?, type_)?.message);
    let notes = [condition_types::VERSION, condition_types::CHANGES].map(note);
    let notes = Vec::from_iter(notes.into_iter().flatten()).join(". ");
    request.metadata.annotations =
        (!notes.is_empty()).then(|| [(keys::CHANGES.to_owned(), notes)].into());
    request.metadata.owner_references = Some(vec![run_reference(run)]);
    request
}

/// The run with the cluster labels that it will roll out, if this step initializes it and they must be written. That
/// write comes before the status.
#[must_use]
pub fn with_labels(observed: &ObservedState, step: &RunStep) -> Option<UpdateRun> {
    if is_initialized(&step.run) || !is_initialized_by(&step.plan.status) {
        return None;
    }
    let mut runs = observed.runs.iter();
    let open = runs.find(|open| open.run.metadata.uid == step.run.metadata.uid)?;
    let overrides = open.overrides.as_ref().unwrap_or(&observed.overrides);
    pinned::run_with_pinned_labels(
        &step.run,
        pinned_labels_record(&step.plan.status, overrides).ok()?,
    )
}
