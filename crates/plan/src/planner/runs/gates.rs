//! The gates of one update run, and the metric checks that it needs.

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube_core::{Resource, ResourceExt};
use windlass_api::class::{CheckPhase, GateReason, MetricCheckSpec};
use windlass_api::conditions::RunCondition;
use windlass_api::labels;
use windlass_api::run::{DELETION_STAGE, StageStatus, UpdateRunStatus};
use windlass_api::scoped::{MetricCheck, Scope, UpdateRun};
use windlass_gates::Class;
use windlass_gates::check::{Check, STUCK_AFTER, Standing};
use windlass_rollout::run::{Gates, Wait, available_since, measured_stages};
use windlass_status::runs;

use crate::planner::cluster::Clusters;
use crate::planner::context::Context;
use crate::planner::gates::auto_run_record::is_catch_up;
use crate::planner::gates::hold::Change;
use crate::planner::gates::report::Note;
use crate::planner::gates::runs::{check_name, is_rollback, unknown_stage};

/// An update run to which gates apply.
pub(super) struct GatedRun<'a> {
    context: &'a Context<'a>,
    run: &'a UpdateRun,
}

impl<'a> GatedRun<'a> {
    /// None if the placement has no gates, or the run is a rollback.
    pub fn of(context: &'a Context<'a>, run: &'a UpdateRun) -> Option<Self> {
        let applies = !context.gates.is_empty() && !is_rollback(run, &context.picture.bindings);
        applies.then_some(Self { context, run })
    }

    /// The gates for all its clusters, and when they change even if no object does.
    pub fn gates(&self, status: &UpdateRunStatus) -> (Gates<'static>, Option<Timestamp>) {
        let (run, mut gates) = (self.run, Gates::default());
        let class = self.context.gates.class();
        let strategy = &run.spec.staged_rollout_strategy_name;
        let unknown = class.zip(status.strategy_snapshot.as_ref());
        let unknown = unknown.and_then(|(class, stages)| unknown_stage(class, strategy, stages));
        let because = |why: &String| Wait::stuck(format!("because {why}"));
        // The checks are unknown, so no stage may end either.
        let broken = self.context.gates.class_problem().map(|it| &it.message);
        let broken = broken.or(unknown.as_ref()).map(because);
        let problem = self
            .context
            .gates
            .problem()
            .map(|problem| because(&problem.message));
        let window = self
            .context
            .closed
            .map(|closed| Wait::expected(closed.awaited()));
        gates.all = broken.clone().or(problem).or(window);
        gates.failed = self.failed_check();
        let mut wake_at = self.context.closed.and_then(|closed| closed.until);
        let measured = measured_stages(status);
        for stage in status.stages_status.iter().flatten() {
            let mut waits = Vec::from_iter(broken.clone());
            for check in self.checks_of(stage) {
                let is_required = !check.stages().is_empty() && !is_catch_up(run);
                *gates.checked.entry(stage.stage_name.clone()).or_default() |= is_required;
                let Some((wait, stuck_at)) = self.wait_for(stage, check) else {
                    continue;
                };
                waits.push(wait);
                if stuck_at > self.context.picture.now
                    && measured.iter().any(|it| std::ptr::eq(*it, stage))
                {
                    wake_at = wake_at.into_iter().chain([stuck_at]).min();
                }
            }
            gates.checks.insert(stage.stage_name.clone(), waits);
        }
        (gates, wake_at)
    }

    fn checks_of(&self, stage: &StageStatus) -> impl Iterator<Item = &'a Check> {
        let checks = self
            .context
            .gates
            .class()
            .into_iter()
            .flat_map(Class::checks);
        checks.filter(|check| check.applies_to(&stage.stage_name))
    }

    fn objects(&self) -> impl Iterator<Item = &'a Arc<MetricCheck>> {
        let all = self.context.gates.checks.iter();
        all.filter(|object| self.run.metadata.uid.as_ref() == Some(&object.spec.run_uid))
    }

    fn object(&self, stage: &str, check: &str) -> Option<&'a MetricCheck> {
        let name = check_name(self.run, stage, check);
        let found = self.objects().find(|it| it.name_any() == name);
        found.map(|object| &**object)
    }

    /// A recorded failure counts even if the class has changed or disappeared since.
    fn failed_check(&self) -> Option<(String, String)> {
        let failed = self.objects().filter_map(|object| {
            let status = object.status.as_ref();
            let status = status.filter(|status| status.phase == CheckPhase::Failed)?;
            let (stage, check) = (&object.spec.stage_name, &object.spec.check_name);
            let why = format!("check {check} of stage {stage} failed: {}", status.message);
            Some((stage.clone(), why))
        });
        failed.min()
    }

    /// The wait for a check, and from when it is stuck; none if the check releases the stage.
    fn wait_for(&self, stage: &StageStatus, check: &Check) -> Option<(Wait, Timestamp)> {
        let (now, name) = (self.context.picture.now, &stage.stage_name);
        let object = self.object(name, check.name());
        let available = available_since(stage).unwrap_or(now);
        let (why, mut stuck_at) = match check.standing(object, available, now) {
            Standing::Released => return None,
            Standing::Waits { why, stuck_at } => (why, stuck_at),
            _ => (None, Timestamp::MAX),
        };
        let unwritten = self
            .context
            .gates
            .write_error
            .clone()
            .filter(|_| object.is_none());
        if unwritten.is_some() {
            stuck_at = available.checked_add(STUCK_AFTER).unwrap_or(stuck_at);
        }
        let why = unwritten.or(why).map(|why| format!(" ({why})"));
        let why = why.unwrap_or_default();
        let what = format!("for check {} of stage {name}{why}", check.name());
        let wait = match stuck_at <= now {
            true => Wait::stuck(what),
            false => Wait::expected(what),
        };
        Some((wait, stuck_at))
    }

    /// The metric checks that the run with this status needs and lacks.
    pub fn missing_checks(&self, status: &UpdateRunStatus) -> Vec<MetricCheck> {
        let mut missing = Vec::new();
        for stage in measured_stages(status) {
            let name = &stage.stage_name;
            let checks = self.checks_of(stage).map(Check::name);
            let checks = checks.filter(|check| self.object(name, check).is_none());
            missing.extend(checks.map(|check| new_check(self.run, name, check)));
        }
        missing
    }

    /// A note about a run whose checks measure, so that it may still fail.
    pub fn measuring(&self, status: &UpdateRunStatus) -> Option<Note> {
        let mut stages = measured_stages(status).into_iter();
        // The checks of a class that can't be used are unknown, and hold the run, too.
        let is_checked = self.context.gates.class_problem().is_some()
            || stages.any(|stage| self.checks_of(stage).next().is_some());
        let progressing =
            runs::find(&status.conditions, RunCondition::Progressing).filter(|_| is_checked)?;
        let message = format!(
            "Update run {}: {}",
            self.run.name_any(),
            progressing.message
        );
        Some(Note::new(GateReason::RunInProgress, &message))
    }

    /// Lets the clusters of its current stage wait for their gates.
    pub fn note_waits(status: &UpdateRunStatus, clusters: &mut Clusters<'_>) {
        let is_open =
            |it: &&StageStatus| runs::find(&it.conditions, RunCondition::Succeeded).is_none();
        let stage = runs::stages(status).find(is_open);
        let Some(stage) = stage.filter(|_| status.rollback_status.is_none()) else {
            return;
        };
        let change = match stage.stage_name == DELETION_STAGE {
            true => Change::Removal,
            false => Change::Update,
        };
        for entry in stage.clusters.iter().filter(|it| it.conditions.is_none()) {
            if let Some(cluster) = clusters.get_mut(&entry.cluster_name) {
                cluster.may(change);
            }
        }
    }
}

fn new_check(run: &UpdateRun, stage: &str, check: &str) -> MetricCheck {
    let mut spec = MetricCheckSpec::default();
    spec.run_name = run.name_any();
    spec.run_uid = run.uid().unwrap_or_default();
    stage.clone_into(&mut spec.stage_name);
    check.clone_into(&mut spec.check_name);
    let scope = Scope::of(run);
    let owner = OwnerReference {
        api_version: UpdateRun::api_version(&scope).into_owned(),
        kind: UpdateRun::kind(&scope).into_owned(),
        name: run.name_any(),
        uid: spec.run_uid.clone(),
        ..OwnerReference::default()
    };
    let namespace = run.metadata.namespace.as_deref().unwrap_or_default();
    let mut object = MetricCheck::new(&check_name(run, stage, check), spec).within(namespace);
    object.labels_mut().extend([
        (labels::TARGET_RUN.to_owned(), run.name_any()),
        (labels::TARGET_STAGE.to_owned(), stage.to_owned()),
    ]);
    object.metadata.owner_references = Some(vec![owner]);
    object
}
