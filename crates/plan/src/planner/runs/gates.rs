//! The gates of one update run, and the metric checks that it needs.

use std::cell::LazyCell;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use kube_core::ResourceExt;
use windlass_api::class::{CheckPhase, GateReason, MetricCheckSpec};
use windlass_api::conditions::RunCondition;
use windlass_api::decisions::SkippableGate;
use windlass_api::labels;
use windlass_api::run::{DELETION_STAGE, StageStatus, UpdateRunStatus};
use windlass_api::scoped::{MetricCheck, UpdateRun};
use windlass_gates::Class;
use windlass_gates::check::{Check, STUCK_AFTER, StageCoverage, Standing};
use windlass_gates::windows::Closed;
use windlass_rollout::run::{
    RunGates, Wait, available_since, first_change_available_at, measured_stages,
};
use windlass_status::runs;

use super::measured::{
    MeasuredPlacement, MeasuredStages, StageEffect, find_metric_check, metric_check_object_name,
};
use crate::owner::run_reference;
use crate::planner::cluster::admission::{asked_change, gated_change, unproven_clusters};
use crate::planner::cluster::{ClusterPlan, ClusterPlans};
use crate::planner::context::PlanContext;
use crate::planner::decisions::gates_skipped_by_run;
use crate::planner::gates::hold::{HoldScope, RolloutChange, RolloutHold};
use crate::planner::gates::report::GateNote;
use crate::planner::gates::runs::unknown_stage_error;
use crate::planner::output::sooner;
use crate::planner::succeeded::LastSucceededVersion;
use crate::planner::wanted::{self, RunDisposition};

/// Clusters that have started together finish within moments. One measurement then serves them all.
const TOGETHER: SignedDuration = SignedDuration::from_secs(5);

/// When the first measurement of a stage is due, if all its clusters have started and only some have finished.
fn early_measurement_time(stage: &StageStatus) -> Option<Timestamp> {
    let has_started = stage.clusters.iter().all(|it| it.conditions.is_some());
    let first = first_change_available_at(stage)
        .filter(|_| has_started && available_since(stage).is_none());
    first?.checked_add(TOGETHER).ok()
}

/// An update run to which gates apply.
pub(super) struct GatedRun<'a> {
    context: &'a PlanContext<'a>,
    run: &'a UpdateRun,
    /// The gates that a user lets it pass.
    skipped: Vec<SkippableGate>,
    /// The windows, if they are closed, and the same for all clusters.
    closed: Option<Closed>,
    asked: RolloutChange,
    /// In a rollback, the clusters that wait for their gates.
    pub unproven: BTreeSet<&'a str>,
    /// In a catch-up run, the clusters that wait for the end of a pause.
    paused: BTreeSet<&'a str>,
}

impl<'a> GatedRun<'a> {
    /// None if the run is a rollback for all its clusters.
    pub(super) fn of(context: &'a PlanContext<'a>, run: &'a UpdateRun) -> Option<Self> {
        let asked = asked_change(context, run);
        let (unproven, closed) = match asked {
            RolloutChange::Rollback => (
                Some(unproven_clusters(context, run)).filter(|it| !it.is_empty())?,
                None,
            ),
            _ => (BTreeSet::new(), context.windows.common_closed_window()),
        };
        let mut paused = BTreeSet::new();
        if asked == RolloutChange::CatchUp
            && context.observed.decided.is_paused()
            && let Some(last) = LastSucceededVersion::of(context)
        {
            let updated = context
                .selected_bindings()
                .filter(|it| last.is_update_for(it));
            paused.extend(updated.map(|it| it.cluster));
        }
        Some(Self {
            context,
            run,
            skipped: gates_skipped_by_run(context, run),
            closed,
            asked,
            unproven,
            paused,
        })
    }

    /// If so, each cluster waits by itself, so that the others can go back.
    pub(crate) fn asks_for_rollback(&self) -> bool {
        self.asked == RolloutChange::Rollback
    }

    /// The change that the run makes on a cluster of its stages.
    pub(crate) fn change_on(&self, cluster: &str) -> RolloutChange {
        match self.unproven.contains(cluster) {
            true => gated_change(self.context, self.run, self.asked),
            false if self.paused.contains(cluster) => RolloutChange::Update,
            false => self.asked,
        }
    }

    /// What one cluster waits for before the run makes this change.
    pub(crate) fn wait_for_cluster(
        &self,
        cluster: &ClusterPlan<'_>,
        change: RolloutChange,
    ) -> Option<Wait> {
        // The common wait has the wider holds, but only those that stop updates.
        self.blocking_holds(cluster, change)
            .filter(|it| {
                it.scope() == HoldScope::Cluster
                    || change == RolloutChange::Removal
                    || it.scope() == HoldScope::Placement
                        && (self.asks_for_rollback() || change != self.asked)
            })
            .filter(|it| !(self.closed.is_some() && it.is_window()))
            .find_map(|it| it.to_run_wait(self.context.observed, &cluster.name))
    }

    /// The holds that stop a change of the run on a cluster.
    fn blocking_holds<'c>(
        &self,
        cluster: &'c ClusterPlan<'_>,
        change: RolloutChange,
    ) -> impl Iterator<Item = &'c RolloutHold> {
        cluster
            .holds
            .iter()
            .filter(move |it| it.blocks_change(change) && !it.is_skipped(&self.skipped))
    }

    /// The first thing that all clusters wait for.
    fn common_wait(&self, status: &UpdateRunStatus, clusters: &ClusterPlans<'_>) -> Option<Wait> {
        if self.asks_for_rollback() {
            return self.superseded_wait();
        }
        let change = self.asked;
        let first = |scope: HoldScope, counts: &dyn Fn(&ClusterPlan<'_>) -> bool| {
            clusters.iter().find_map(|cluster| {
                let mut holds = self
                    .blocking_holds(cluster, change)
                    .filter(|it| it.scope() == scope && counts(cluster));
                holds.find_map(|it| it.to_run_wait(self.context.observed, &cluster.name))
            })
        };
        let started = LazyCell::new(|| {
            let started = runs::clusters_in(status).filter(|it| it.conditions.is_some());
            started.map(|it| &*it.cluster_name).collect::<HashSet<_>>()
        });
        let is_ahead =
            |it: &ClusterPlan<'_>| it.has_binding_after_plan() && !started.contains(&*it.name);
        first(HoldScope::Placement, &|_| true)
            .or_else(|| self.superseded_wait())
            .or_else(|| self.common_window_wait())
            .or_else(|| first(HoldScope::Run, &is_ahead))
    }

    /// The gates of the run and its stages, and when they change even if no object does.
    pub(super) fn gates(
        &self,
        status: &UpdateRunStatus,
        clusters: &ClusterPlans<'_>,
    ) -> (RunGates, Option<Timestamp>) {
        let (context, mut gates) = (self.context, RunGates::default());
        let strategy = &self.run.spec.staged_rollout_strategy_name;
        let unknown = context
            .observed
            .class()
            .zip(status.strategy_snapshot.as_ref());
        let unknown =
            unknown.and_then(|(class, stages)| unknown_stage_error(class, strategy, stages));
        let because = |why: &String| Wait::stuck(format!("because {why}"));
        // The checks are unknown, so no stage may end either.
        let broken = context.observed.class_problem().map(|it| &it.message);
        let broken = broken.or(unknown.as_ref()).map(because);
        gates.all = broken
            .clone()
            .filter(|_| !self.asks_for_rollback() || context.observed.class_problem().is_none())
            .or_else(|| self.common_wait(status, clusters));
        gates.failed = self.failed_check();
        let stages = status.stages_status.iter().flatten();
        for stage in stages.filter(|_| context.observed.has_gates()) {
            gates
                .checks
                .insert(stage.stage_name.clone(), Vec::from_iter(broken.clone()));
        }
        let wake_at = self.add_checks(status, &mut gates);
        (gates, wake_at)
    }

    /// The wait of a run that a newer version replaces.
    fn superseded_wait(&self) -> Option<Wait> {
        let is_replaced =
            wanted::run_disposition(self.context, self.run) == RunDisposition::Replaced;
        is_replaced
            .then(|| Wait::expected("for the run of a newer version to take over".to_owned()))
    }

    /// The wait for windows that are the same for all clusters.
    fn common_window_wait(&self) -> Option<Wait> {
        let closed = self
            .closed
            .filter(|_| !self.skipped.contains(&SkippableGate::Windows))?;
        Some(Wait::expected(closed.awaited()))
    }

    /// Adds the checks that hold stages. Returns when one of them is stuck.
    fn add_checks(&self, status: &UpdateRunStatus, gates: &mut RunGates) -> Option<Timestamp> {
        self.class_checks().next()?;
        let (now, measured) = (self.context.observed.now, measured_stages(status));
        let (stages, mut wake_at) = (self.stages(status), None);
        for (at, &(stage, effect)) in stages.all.iter().enumerate() {
            let name = &stage.stage_name;
            wake_at = sooner(
                wake_at,
                early_measurement_time(stage).filter(|at| *at > now),
            );
            for check in self
                .checks_for_stage(&stages, at)
                .filter(|it| !it.is_dry_run())
            {
                let has_substitute = stages.has_substitute_stage(check, at);
                // A version that has changed a cluster must not succeed unmeasured because that cluster has left.
                let is_needed = !check.stages().is_empty()
                    || stage.clusters.iter().any(runs::is_changed_by_run);
                *gates.checked.entry(name.clone()).or_default() |= is_needed && !has_substitute;
                if effect == StageEffect::Gone && has_substitute {
                    continue;
                }
                let available = available_since(stage);
                let early = StageCoverage::Early(first_change_available_at(stage).unwrap_or(now));
                let early =
                    Some(early).filter(|_| effect == StageEffect::Changed && available.is_none());
                let complete = StageCoverage::Complete(available.unwrap_or(now));
                for (coverage, waits) in [
                    (early, &mut gates.early_checks),
                    (Some(complete), &mut gates.checks),
                ] {
                    let Some((wait, stuck_at)) =
                        coverage.and_then(|it| self.wait_for_check(name, check, it))
                    else {
                        continue;
                    };
                    waits.entry(name.clone()).or_default().push(wait);
                    if stuck_at > now && measured.iter().any(|it| std::ptr::eq(*it, stage)) {
                        wake_at = sooner(wake_at, Some(stuck_at));
                    }
                }
            }
        }
        wake_at
    }

    fn stages<'s>(&self, status: &'s UpdateRunStatus) -> MeasuredStages<'s>
    where
        'a: 's,
    {
        let context = self.context;
        let unchanged = LazyCell::new(|| unchanged_clusters(context, self.run));
        let placed = MeasuredPlacement {
            placement: &context.observed.placement,
            bindings: &context.observed.bindings,
            checks: &context.observed.checks,
            health: &|cluster| context.health(cluster),
            is_unchanged: &|cluster| unchanged.contains(cluster),
        };
        MeasuredStages::of(&placed, self.run, status)
    }

    fn class_checks(&self) -> impl Iterator<Item = &'a Check> + use<'a> {
        self.context
            .observed
            .class()
            .into_iter()
            .flat_map(Class::checks)
    }

    /// The checks that measure the stage at this position.
    fn checks_for_stage(
        &self,
        stages: &MeasuredStages<'_>,
        at: usize,
    ) -> impl Iterator<Item = &'a Check> {
        self.class_checks()
            .filter(move |check| stages.is_measured_by(check, at))
    }

    fn metric_check_objects(&self) -> impl Iterator<Item = &'a Arc<MetricCheck>> {
        let all = self.context.observed.checks.iter();
        all.filter(|object| self.run.metadata.uid.as_ref() == Some(&object.spec.run_uid))
    }

    fn find_metric_check(&self, stage: &str, check: &Check) -> Option<&'a MetricCheck> {
        find_metric_check(&self.context.observed.checks, self.run, stage, check)
    }

    /// A recorded failure counts even if the class has changed or disappeared since.
    fn failed_check(&self) -> Option<(String, String)> {
        let failed = self
            .metric_check_objects()
            .filter(|it| !it.spec.dry_run)
            .filter_map(|object| {
                let status = object.status.as_ref();
                let status = status.filter(|status| status.phase == CheckPhase::Failed)?;
                let (stage, check) = (&object.spec.stage_name, &object.spec.check_name);
                let why = format!(
                    "check \"{check}\" of stage {stage} failed: {}",
                    status.message
                );
                Some((stage.clone(), why))
            });
        failed.min()
    }

    /// The wait for a check, and from when it is stuck; none if the check releases the stage.
    fn wait_for_check(
        &self,
        name: &str,
        check: &Check,
        coverage: StageCoverage,
    ) -> Option<(Wait, Timestamp)> {
        let (now, available) = (self.context.observed.now, coverage.since());
        let object = self.find_metric_check(name, check);
        let (why, mut stuck_at) = match check.standing(object, coverage, now) {
            Standing::Released => return None,
            Standing::Waits { why, stuck_at } => (why, stuck_at),
            _ => (None, Timestamp::MAX),
        };
        let unwritten = self
            .context
            .observed
            .gate_write_error
            .clone()
            .filter(|_| object.is_none());
        if unwritten.is_some() {
            stuck_at = available.checked_add(STUCK_AFTER).unwrap_or(stuck_at);
        }
        let why = unwritten.or(why).map(|why| format!(" ({why})"));
        let why = why.unwrap_or_default();
        let what = format!("for check \"{}\" of stage {name}{why}", check.name());
        let wait = match stuck_at <= now {
            true => Wait::stuck(what),
            false => Wait::expected(what),
        };
        Some((wait, stuck_at))
    }

    /// The checks that measure now, each with its stage. A dry run holds no stage, so it goes on after the stage's end.
    fn active_checks<'s>(&self, status: &'s UpdateRunStatus) -> Vec<(&'s str, &'a Check)>
    where
        'a: 's,
    {
        if self.class_checks().next().is_none() {
            return Vec::new();
        }
        let (stages, measured) = (self.stages(status), measured_stages(status));
        let mut active = Vec::new();
        for (at, &(stage, effect)) in stages.all.iter().enumerate() {
            let is_measured = measured.iter().any(|it| std::ptr::eq(*it, stage))
                && early_measurement_time(stage).is_none_or(|at| at <= self.context.observed.now);
            let has_succeeded =
                effect != StageEffect::Gone && runs::is(&stage.conditions, RunCondition::Succeeded);
            let checks = self
                .checks_for_stage(&stages, at)
                .filter(|it| is_measured || it.is_dry_run() && has_succeeded);
            active.extend(checks.map(|check| (&*stage.stage_name, check)));
        }
        active
    }

    /// The metric checks that the run with this status needs and lacks.
    pub(crate) fn missing_checks(&self, status: &UpdateRunStatus) -> Vec<MetricCheck> {
        let missing = self
            .active_checks(status)
            .into_iter()
            .filter(|(stage, check)| self.find_metric_check(stage, check).is_none());
        missing
            .map(|(stage, check)| new_check(self.run, stage, check))
            .collect()
    }

    /// The clusters whose checks have not passed yet.
    pub(crate) fn unverified_clusters<'s>(&self, status: &'s UpdateRunStatus) -> Vec<&'s str>
    where
        'a: 's,
    {
        if self.class_checks().next().is_none() {
            return Vec::new();
        }
        let (stages, mut names) = (self.stages(status), Vec::new());
        for (at, &(stage, _)) in stages.all.iter().enumerate() {
            let all = StageCoverage::Complete(
                available_since(stage).unwrap_or(self.context.observed.now),
            );
            let mut checks = self
                .checks_for_stage(&stages, at)
                .filter(|it| !it.is_dry_run());
            if !runs::is(&stage.conditions, RunCondition::Succeeded)
                && checks.any(|check| self.wait_for_check(&stage.stage_name, check, all).is_some())
            {
                let changed = stage
                    .clusters
                    .iter()
                    .filter(|it| runs::is_changed_by_run(it));
                names.extend(changed.map(|it| &*it.cluster_name));
            }
        }
        names
    }

    /// A note about a run whose checks measure, so that it may still fail.
    pub(crate) fn measuring_note(&self, status: &UpdateRunStatus) -> Option<GateNote> {
        // The checks of a class that can't be used are unknown, and hold the run, too.
        let is_checked = self.context.observed.class_problem().is_some()
            || self
                .active_checks(status)
                .iter()
                .any(|(_, check)| !check.is_dry_run());
        let progressing =
            runs::find(&status.conditions, RunCondition::Progressing).filter(|_| is_checked)?;
        let message = format!(
            "Update run {}: {}",
            self.run.name_any(),
            progressing.message
        );
        Some(GateNote::new(GateReason::RunInProgress, &message))
    }

    /// Lets the clusters of its current stage wait for their gates.
    pub(crate) fn mark_waiting_clusters(
        &self,
        status: &UpdateRunStatus,
        clusters: &mut ClusterPlans<'_>,
    ) {
        let is_open =
            |it: &&StageStatus| runs::find(&it.conditions, RunCondition::Succeeded).is_none();
        let stage = runs::stages(status).find(is_open);
        let Some(stage) = stage.filter(|_| status.rollback_status.is_none()) else {
            return;
        };
        for entry in stage.clusters.iter().filter(|it| it.conditions.is_none()) {
            let change = match stage.stage_name == DELETION_STAGE {
                true => RolloutChange::Removal,
                false => self.change_on(&entry.cluster_name),
            };
            if let Some(cluster) = clusters.get_mut(&entry.cluster_name) {
                cluster.request_change_skipping_gates(change, &self.skipped);
            }
        }
    }
}

/// The clusters whose bindings have the content that the run gives them.
fn unchanged_clusters<'a>(context: &PlanContext<'a>, run: &UpdateRun) -> HashSet<&'a str> {
    let entries: HashMap<&str, _> = runs::clusters(run)
        .map(|it| (&*it.cluster_name, it))
        .collect();
    let found = context.stored.iter().filter(|stored| {
        let entry = entries.get(stored.cluster);
        entry.is_some_and(|it| context.is_unchanged_by(run, it, stored))
    });
    found.map(|it| it.cluster).collect()
}

fn new_check(run: &UpdateRun, stage: &str, check: &Check) -> MetricCheck {
    let spec = MetricCheckSpec {
        run_name: run.name_any(),
        run_uid: run.uid().unwrap_or_default(),
        stage_name: stage.to_owned(),
        check_name: check.name().to_owned(),
        dry_run: check.is_dry_run(),
        ..MetricCheckSpec::default()
    };
    let namespace = run.metadata.namespace.as_deref().unwrap_or_default();
    let mut object =
        MetricCheck::new(&metric_check_object_name(run, stage, check), spec).within(namespace);
    object.labels_mut().extend([
        (labels::TARGET_RUN.to_owned(), run.name_any()),
        (labels::TARGET_STAGE.to_owned(), stage.to_owned()),
    ]);
    object.metadata.owner_references = Some(vec![run_reference(run)]);
    object
}
