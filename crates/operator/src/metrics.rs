//! The operator's own metrics.

use std::time::Duration;

use kube::core::DeserializeGuard;
use prometheus::{Histogram, HistogramOpts, IntCounter, IntGaugeVec, Opts, Registry};
use windlass_api::conditions::Status;
use windlass_api::runtime::Runtime;
use windlass_status::conditions::{find, is_true, status};

use crate::reasons::Type;

/// The counters and gauges. Clones share them.
#[derive(Clone)]
pub(crate) struct Metrics {
    runtimes: IntGaugeVec,
    duration: Histogram,
    errors: IntCounter,
}

/// The values of the label `state`.
const STATES: [&str; 5] = ["ready", "degraded", "progressing", "unknown", UNREADABLE];
/// The state of a stored object that is not a valid Runtime.
const UNREADABLE: &str = "unreadable";

impl Metrics {
    pub(crate) fn new(registry: &Registry) -> Result<Self, prometheus::Error> {
        let metrics = Self {
            runtimes: IntGaugeVec::new(
                Opts::new("windlass_runtimes", "Number of Runtimes, by state."),
                &["state"],
            )?,
            duration: Histogram::with_opts(
                HistogramOpts::new(
                    "windlass_runtime_reconcile_duration_seconds",
                    "Duration of one reconciliation of a Runtime.",
                )
                .buckets(vec![0.001, 0.005, 0.02, 0.1, 0.5, 2.0, 10.0, 60.0]),
            )?,
            errors: IntCounter::new(
                "windlass_runtime_reconcile_errors_total",
                "Failed reconciliations of a Runtime, which are retried.",
            )?,
        };
        for state in STATES {
            metrics.runtimes.with_label_values(&[state]);
        }
        registry.register(Box::new(metrics.runtimes.clone()))?;
        registry.register(Box::new(metrics.duration.clone()))?;
        registry.register(Box::new(metrics.errors.clone()))?;
        Ok(metrics)
    }

    /// Updates the number of Runtimes per state after a change.
    pub(crate) fn on_runtime_change(
        &self,
        old: Option<&DeserializeGuard<Runtime>>,
        new: Option<&DeserializeGuard<Runtime>>,
    ) {
        if let Some(old) = old {
            self.runtimes.with_label_values(&[state_label(old)]).dec();
        }
        if let Some(new) = new {
            self.runtimes.with_label_values(&[state_label(new)]).inc();
        }
    }

    #[cfg(test)]
    pub(crate) fn runtime_count(&self, state: &str) -> i64 {
        self.runtimes.with_label_values(&[state]).get()
    }

    /// Records a finished reconcile.
    pub(crate) fn record_reconcile(&self, took: Duration, has_failed: bool) {
        self.duration.observe(took.as_secs_f64());
        if has_failed {
            self.errors.inc();
        }
    }

    /// Records a reconcile that reported a failure in the status.
    pub(crate) fn record_failure(&self) {
        self.errors.inc();
    }
}

fn state_label(guarded: &DeserializeGuard<Runtime>) -> &'static str {
    let Ok(runtime) = &guarded.0 else {
        return UNREADABLE;
    };
    let conditions = runtime.status.as_ref();
    let list = conditions.and_then(|status| status.conditions.as_deref());
    let list = list.unwrap_or_default();
    let is_known =
        find(list, Type::Ready.as_str()).is_some_and(|one| status(one) != Status::Unknown);
    if is_true(list, Type::Ready.as_str()) {
        "ready"
    } else if is_true(list, Type::Degraded.as_str()) {
        "degraded"
    } else if is_known {
        "progressing"
    } else {
        "unknown"
    }
}
