//! The stages of an automatic run that would start.

use serde::Serialize;
use windlass_api::IntOrString;
use windlass_api::class::CheckLimits;
use windlass_api::run::{FailureThreshold, OnExceeded, StageConfig, StageStatus, StageTask};
use windlass_api::scoped::UpdateRun;
use windlass_gates::check::Check as ClassCheck;
use windlass_scheduler::Schedule;
use windlass_status::duration;
use windlass_status::runs::index_used;

use crate::planner::cluster::admission::unproven_clusters;
use crate::planner::context::PlanContext;
use crate::planner::gates::automatic::{default_action, is_catch_up};
use crate::planner::gates::is_rollback;
use crate::planner::runs::pass_over::{StageGates, gates_of_stages};
use crate::planner::runs::{RunFacts, RunPlanner};

/// An automatic run that would start.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Run {
    /// Index of the snapshot that it rolls out.
    pub index: u64,
    /// Whether it only brings some clusters to the last version that succeeded, or removes clusters.
    pub catch_up: bool,
    /// Name of its strategy.
    pub strategy: String,
    /// How many clusters of the whole run may fail.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure_threshold: Option<FailureThreshold>,
    /// What the run does if a cluster to which no threshold applies reports a failure. With `Stop`, it waits.
    pub on_failure: OnExceeded,
    /// The stages, in order.
    pub stages: Vec<Stage>,
    /// The clusters that lose the placement after the last stage.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub removes: Vec<String>,
}

/// A stage of a run.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Stage {
    /// Name of the stage.
    pub name: String,
    /// The clusters, in the order of their updates.
    pub clusters: Vec<String>,
    /// How many clusters are updated at once.
    pub max_concurrency: IntOrString,
    /// Approvals before the stage.
    pub before: Vec<StageTask>,
    /// Metric checks that must pass after the stage.
    pub checks: Vec<Check>,
    /// Approvals and waits after the stage.
    pub after: Vec<StageTask>,
    /// How many clusters of the stage may fail.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure_threshold: Option<FailureThreshold>,
}

/// A metric check of a stage.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Check {
    /// Name of the check.
    pub name: String,
    /// Its limits.
    #[serde(flatten)]
    pub limits: CheckLimits,
    /// Time from when the stage's clusters are available to the first measurement.
    pub initial_delay: String,
    /// Time between measurements.
    pub interval: String,
    /// What the run does if the check fails.
    pub on_failure: OnExceeded,
}

/// A run that a plan creates, with its first status.
pub(super) fn initialized(
    run: &UpdateRun,
    context: &PlanContext<'_>,
    schedule: &Schedule,
) -> UpdateRun {
    let (observed, strategy) = (
        context.observed,
        context.observed.auto_run_strategy.as_deref(),
    );
    let facts = RunFacts::decided(context, schedule);
    let result = RunPlanner::new(context, &facts).initialize(run, strategy, &observed.overrides);
    let mut run = run.clone();
    run.status = Some(result.into_status());
    run
}

impl Run {
    pub(super) fn of(
        run: &UpdateRun,
        context: &PlanContext<'_>,
        schedule: &Schedule,
    ) -> Option<Self> {
        let (class, strategy) = (
            context.observed.class()?,
            context.observed.auto_run_strategy.as_deref(),
        );
        let run = &initialized(run, context, schedule);
        let status = run.status.as_ref()?;
        let is_gated = !is_rollback(run, &[]) || !unproven_clusters(context, run).is_empty();
        let checks = if is_gated { class.checks() } else { &[] };
        let stages = strategy?
            .spec
            .stages
            .iter()
            .zip(status.stages_status.as_ref()?);
        Some(Self {
            index: index_used(run)?,
            catch_up: is_catch_up(run),
            strategy: run.spec.staged_rollout_strategy_name.clone(),
            failure_threshold: with_action(
                run.spec.failure_threshold.as_ref(),
                default_action(run),
            ),
            on_failure: default_action(run),
            stages: stages
                .zip(gates_of_stages(context, run))
                .map(|((config, status), gates)| {
                    Stage::of(run, checks, config, status).with_only(gates)
                })
                .collect(),
            removes: status
                .deletion_stage_status
                .iter()
                .flat_map(stage_cluster_names)
                .collect(),
        })
    }
}

impl Stage {
    fn with_only(mut self, gates: StageGates) -> Self {
        self.checks.retain(|_| gates == StageGates::All);
        for tasks in [&mut self.before, &mut self.after] {
            tasks.retain(|it| gates.keeps(it.type_));
        }
        self
    }

    fn of(
        run: &UpdateRun,
        checks: &[ClassCheck],
        config: &StageConfig,
        status: &StageStatus,
    ) -> Self {
        // A stage without clusters is skipped, with its tasks and checks.
        let is_used = !status.clusters.is_empty();
        let tasks =
            |all: &Option<Vec<StageTask>>| all.clone().filter(|_| is_used).unwrap_or_default();
        let mut thresholds = config
            .failure_threshold
            .iter()
            .chain(&run.spec.failure_threshold);
        let on_failure = thresholds.find_map(|threshold| threshold.on_exceeded);
        let on_failure = on_failure.unwrap_or_else(|| default_action(run));
        let of_stage = match default_action(run) {
            OnExceeded::Stop => OnExceeded::Stop,
            OnExceeded::Rollback => on_failure,
        };
        let checks = checks
            .iter()
            .filter(|check| is_used && check.applies_to(&config.name) && !check.is_dry_run());
        let checks = checks.map(|check| Check {
            name: check.name().to_owned(),
            limits: check.limits(),
            initial_delay: duration::show(check.initial_delay()),
            interval: duration::show(check.interval()),
            on_failure,
        });
        Self {
            name: config.name.clone(),
            clusters: stage_cluster_names(status),
            max_concurrency: config
                .max_concurrency
                .clone()
                .unwrap_or(IntOrString::Int(1)),
            before: tasks(&config.before_stage_tasks),
            checks: checks.collect(),
            after: tasks(&config.after_stage_tasks),
            failure_threshold: with_action(config.failure_threshold.as_ref(), of_stage),
        }
    }
}

fn with_action(
    threshold: Option<&FailureThreshold>,
    default: OnExceeded,
) -> Option<FailureThreshold> {
    threshold.map(|it| FailureThreshold {
        on_exceeded: it.on_exceeded.or(Some(default)),
        ..it.clone()
    })
}

fn stage_cluster_names(stage: &StageStatus) -> Vec<String> {
    let clusters = stage.clusters.iter();
    clusters.map(|it| it.cluster_name.clone()).collect()
}
