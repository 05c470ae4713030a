//! Metrics of update runs that have not ended, and of the last run of each placement, so that a failed run is visible
//! until there is another one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;
use prometheus::{Histogram, HistogramOpts, IntGaugeVec, Registry};
use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::registry::condition_types;
use windlass_api::run::{ClusterStatus, TaskStatus, UpdateRunStatus};
use windlass_api::scoped::UpdateRun;
use windlass_api::{Condition, ObjectKey, Time};
use windlass_cluster::Change;
use windlass_plan::owner::placement_of_run;
use windlass_rollout::run::is_over;
use windlass_status::conditions::status;
use windlass_status::runs::{clusters_in, find, tasks};

use super::gauges::{ScrapedGauges, set_gauge};

/// Records the state of runs. Clones share their state.
#[derive(Clone)]
pub(crate) struct RunObserver {
    known: Arc<Mutex<BTreeMap<ObjectKey, RunMetricValues>>>,
    approvals: Histogram,
    stages: Histogram,
}

/// The values of an update run that the metrics expose.
struct RunMetricValues {
    placement: String,
    created: Option<Time>,
    is_over: bool,
    state: &'static str,
    /// Since when the run has been waiting for an approval or a timed wait, in Unix seconds.
    waits_since: Option<i64>,
    clusters: [(&'static str, usize); 5],
}

impl RunObserver {
    /// Adds its metrics to a registry.
    ///
    /// # Errors
    /// The registry already has metrics of the same names.
    pub(super) fn new(
        registry: &Registry,
        leads: Arc<AtomicBool>,
    ) -> Result<Self, prometheus::Error> {
        let histogram = |name: &str, help: &str, buckets: &[f64]| {
            Histogram::with_opts(HistogramOpts::new(name, help).buckets(buckets.to_vec()))
        };
        let this = Self {
            known: Arc::default(),
            approvals: histogram(
                "windlass_update_run_approval_latency_seconds",
                "Time from an approval request to its approval.",
                &[
                    60.0, 300.0, 900.0, 1800.0, 3600.0, 7200.0, 21_600.0, 43_200.0, 86_400.0,
                ],
            )?,
            stages: histogram(
                "windlass_update_run_stage_duration_seconds",
                "Time from the first cluster of a stage of an update run to the end of the stage.",
                &[15.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1800.0, 3600.0],
            )?,
        };
        registry.register(Box::new(this.approvals.clone()))?;
        registry.register(Box::new(this.stages.clone()))?;
        let mut gauges = ScrapedGauges::default();
        let (series, known) = (RunSeries::new(&mut gauges)?, Arc::clone(&this.known));
        gauges.register_for_leader(registry, leads, move || fill_series(&series, &known.lock()))?;
        Ok(this)
    }

    /// Updates the metrics of a run that has changed.
    pub(crate) fn on_run_change(&self, change: &Change<UpdateRun>) {
        let mut known = self.known.lock();
        match &change.new {
            Some(run) => known.insert(change.key.clone(), RunMetricValues::of(run)),
            None => known.remove(&change.key),
        };
    }

    /// Records the durations of the steps that finished between a run's old and new status.
    pub(crate) fn record_step_durations(
        &self,
        old: Option<&UpdateRunStatus>,
        new: &UpdateRunStatus,
    ) {
        let before = old.and_then(|old| old.stages_status.as_deref());
        for (at, stage) in new.stages_status.iter().flatten().enumerate() {
            let was = before.and_then(|before| before.get(at));
            let is_new = was.is_none_or(|was| was.end_time.is_none());
            if let (true, Some(begin), Some(end)) = (is_new, &stage.start_time, &stage.end_time) {
                self.stages.observe(seconds_between(begin, end));
            }
            for (at, task) in tasks(stage).enumerate() {
                let was = was.and_then(|was| approval_condition(tasks(was).nth(at)?));
                let asked = find(&task.conditions, RunCondition::ApprovalRequestCreated);
                if let (None, Some(asked), Some(approved)) = (was, asked, approval_condition(task))
                {
                    let (from, to) = (&asked.last_transition_time, &approved.last_transition_time);
                    self.approvals.observe(seconds_between(from, to));
                }
            }
        }
    }
}

fn approval_condition(task: &TaskStatus) -> Option<&Condition> {
    find(&task.conditions, RunCondition::ApprovalRequestApproved)
}

fn seconds_between(from: &Time, to: &Time) -> f64 {
    to.0.duration_since(from.0).as_secs_f64().max(0.0)
}

impl RunMetricValues {
    fn of(run: &UpdateRun) -> Self {
        let empty = UpdateRunStatus::default();
        let reported = run.status.as_ref().unwrap_or(&empty);
        let progressing = find(&reported.conditions, RunCondition::Progressing);
        let state = state_label(reported, progressing);
        Self {
            placement: placement_of_run(run).to_string(),
            created: run.metadata.creation_timestamp.clone(),
            is_over: is_over(run),
            state,
            waits_since: progressing
                .filter(|_| state == "waiting")
                .map(|since| {
                    approval_requested_at(reported).unwrap_or(since.last_transition_time.0)
                })
                .map(jiff::Timestamp::as_second),
            clusters: cluster_counts_by_result(reported),
        }
    }
}

/// When the pending approval was requested, if there is one.
fn approval_requested_at(reported: &UpdateRunStatus) -> Option<jiff::Timestamp> {
    let stages = reported.stages_status.iter().flatten();
    let open = stages
        .flat_map(tasks)
        .filter(|task| approval_condition(task).is_none());
    let asked =
        open.filter_map(|task| find(&task.conditions, RunCondition::ApprovalRequestCreated));
    asked.map(|asked| asked.last_transition_time.0).min()
}

/// Whether a user or a revert has ended a run, and its rollback has not failed.
fn is_aborted(reported: &UpdateRunStatus) -> bool {
    let back = find(&reported.conditions, RunCondition::RolledBack);
    windlass_status::runs::find_custom_condition(reported, condition_types::ABORTED).is_some()
        && back.is_none_or(|it| it.reason != RunReason::UpdateRunRollbackFailed.as_str())
}

/// A run's state in one word.
fn state_label(reported: &UpdateRunStatus, progressing: Option<&Condition>) -> &'static str {
    let status_of = |type_| find(&reported.conditions, type_).map(status);
    match (
        status_of(RunCondition::Initialized),
        status_of(RunCondition::Succeeded),
    ) {
        (_, Some(Status::True)) => return "succeeded",
        (_, Some(Status::False)) if is_aborted(reported) => return "aborted",
        (_, Some(Status::False)) | (Some(Status::False), _) => return "failed",
        (None | Some(Status::Unknown), _) => return "initializing",
        (Some(Status::True), _) => {}
    }
    let Some(reported) = progressing else {
        return "initialized";
    };
    match RunReason::parse(&reported.reason) {
        Some(RunReason::UpdateRunWaiting) => "waiting",
        Some(RunReason::UpdateRunStuck) => "stuck",
        Some(RunReason::UpdateRunStopping) => "stopping",
        Some(RunReason::UpdateRunStopped) => "stopped",
        Some(RunReason::UpdateRunRollingBack) => "rolling-back",
        _ => "running",
    }
}

/// The number of a run's clusters with each result.
fn cluster_counts_by_result(reported: &UpdateRunStatus) -> [(&'static str, usize); 5] {
    let mut counts = [
        ("waiting", 0),
        ("updating", 0),
        ("done", 0),
        ("failed", 0),
        ("skipped", 0),
    ];
    for cluster in clusters_in(reported) {
        counts[result_index(cluster)].1 += 1;
    }
    counts
}

fn result_index(cluster: &ClusterStatus) -> usize {
    let status_of = |type_| find(&cluster.conditions, type_).map(status);
    match status_of(RunCondition::Succeeded) {
        Some(Status::True) => 2,
        Some(Status::False) => 3,
        _ if status_of(RunCondition::Skipped) == Some(Status::True) => 4,
        _ => usize::from(status_of(RunCondition::Started) == Some(Status::True)),
    }
}

struct RunSeries {
    state: IntGaugeVec,
    waits: IntGaugeVec,
    clusters: IntGaugeVec,
}

impl RunSeries {
    fn new(gauges: &mut ScrapedGauges) -> Result<Self, prometheus::Error> {
        Ok(Self {
            state: gauges.add(
                "windlass_update_run_state",
                "1 for the current state of an update run.",
                &["placement", "run", "state"],
            )?,
            waits: gauges.add(
                "windlass_update_run_waiting_since_timestamp_seconds",
                "Unix time since which an update run has been waiting for an approval or a wait time.",
                &["placement", "run"],
            )?,
            clusters: gauges.add(
                "windlass_update_run_clusters",
                "Clusters of an update run by result.",
                &["placement", "run", "outcome"],
            )?,
        })
    }
}

fn fill_series(series: &RunSeries, known: &BTreeMap<ObjectKey, RunMetricValues>) {
    let mut last: BTreeMap<&str, (&Option<Time>, &ObjectKey)> = BTreeMap::new();
    for (key, facts) in known {
        let newest = last
            .entry(&facts.placement)
            .or_insert((&facts.created, key));
        if newest.0.as_ref().map(|time| time.0) < facts.created.as_ref().map(|time| time.0) {
            *newest = (&facts.created, key);
        }
    }
    for (key, facts) in known {
        let is_last = last
            .get(facts.placement.as_str())
            .is_some_and(|last| last.1 == key);
        if facts.is_over && !is_last {
            continue;
        }
        let labels = [facts.placement.as_str(), key.name.as_str()];
        let [placement, run] = labels;
        let state = [placement, run, facts.state];
        series.state.with_label_values(&state).set(1);
        if let Some(since) = facts.waits_since {
            series.waits.with_label_values(&labels).set(since);
        }
        for (outcome, count) in facts.clusters {
            if count > 0 {
                set_gauge(&series.clusters, &[placement, run, outcome], count);
            }
        }
    }
}
