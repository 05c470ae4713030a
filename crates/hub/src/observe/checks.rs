//! Metrics and events about metric checks.

use std::time::Duration;

use prometheus::{Histogram, HistogramOpts, IntCounter, IntCounterVec, Opts, Registry};
use windlass_api::class::{CheckPhase, MetricCheckStatus, Outcome};
use windlass_api::registry::reasons;
use windlass_api::scoped::{MetricCheck, UpdateRun};
use windlass_status::transitions::Transition;

use super::Observer;

const OUTCOMES: [(Outcome, &str); 4] = [
    (Outcome::Pass, "pass"),
    (Outcome::Fail, "fail"),
    (Outcome::NoData, "no_data"),
    (Outcome::Error, "error"),
];

/// The metrics of all checks. Clones share their state.
#[derive(Clone)]
pub(crate) struct CheckMetrics {
    measurements: IntCounterVec,
    queries: IntCounterVec,
    duration: Histogram,
}

/// The series of one check of a class.
#[derive(Clone)]
pub(crate) struct CheckSeries {
    measurements: [(Outcome, IntCounter); 4],
    queries: IntCounter,
    duration: Histogram,
}

impl CheckMetrics {
    pub(crate) fn new(registry: &Registry) -> Result<Self, prometheus::Error> {
        let measurements = Opts::new(
            "windlass_check_measurements_total",
            "Measurements of metric checks. One measurement covers all clusters of a stage.",
        );
        let queries = Opts::new(
            "windlass_check_queries_total",
            "Queries that metric checks have sent.",
        );
        let duration = HistogramOpts::new(
            "windlass_check_query_duration_seconds",
            "Duration of one query of a metric check.",
        );
        let buckets = vec![0.005, 0.02, 0.1, 0.5, 2.0, 5.0, 9.0];
        let metrics = Self {
            measurements: IntCounterVec::new(measurements, &["class", "check", "outcome"])?,
            queries: IntCounterVec::new(queries, &["class", "check"])?,
            duration: Histogram::with_opts(duration.buckets(buckets))?,
        };
        registry.register(Box::new(metrics.measurements.clone()))?;
        registry.register(Box::new(metrics.queries.clone()))?;
        registry.register(Box::new(metrics.duration.clone()))?;
        Ok(metrics)
    }

    /// Creates all series of a check at once, because `increase` misses the first value of a series.
    pub(crate) fn series_for(&self, class: &str, check: &str) -> CheckSeries {
        let counter = |outcome| {
            self.measurements
                .with_label_values(&[class, check, outcome])
        };
        CheckSeries {
            measurements: OUTCOMES.map(|(outcome, label)| (outcome, counter(label))),
            queries: self.queries.with_label_values(&[class, check]),
            duration: self.duration.clone(),
        }
    }
}

impl CheckSeries {
    pub(crate) fn query_sent(&self) {
        self.queries.inc();
    }

    pub(crate) fn query_ended(&self, took: Duration) {
        self.duration.observe(took.as_secs_f64());
    }

    /// Counts the last measurement of a status.
    pub(crate) fn record_measurement(&self, status: &MetricCheckStatus) {
        let last = status.measurements.last().map(|last| last.outcome);
        let mut counters = self.measurements.iter();
        if let Some((_, counter)) = counters.find(|(outcome, _)| Some(*outcome) == last) {
            counter.inc();
        }
    }
}

impl Observer {
    /// Reports on its run that a check has just failed or was skipped. Other phases have no event.
    pub(crate) fn report_check_phase(&self, run: &UpdateRun, check: &MetricCheck) {
        let Some(status) = &check.status else { return };
        let (name, stage) = (&check.spec.check_name, &check.spec.stage_name);
        let message = &status.message;
        let mut transition = match status.phase {
            CheckPhase::Failed => {
                let dry = if check.spec.dry_run {
                    " in a dry run"
                } else {
                    ""
                };
                let note = format!("The check \"{name}\" of stage {stage} failed{dry}: {message}");
                Transition {
                    cluster: status.measurements.last().and_then(|it| it.cluster.clone()),
                    ..Transition::warning(reasons::CHECK_FAILED, "Measure", note)
                }
            }
            CheckPhase::Skipped => {
                let note = format!("The check \"{name}\" of stage {stage} was {message}");
                Transition::normal(reasons::CHECK_SKIPPED, "Skip", note)
            }
            _ => return,
        };
        transition.index = format!("{stage}/{name}");
        self.record_event(run, transition);
    }
}
