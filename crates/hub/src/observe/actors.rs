//! Metrics about the work of the hub's actors, for every loop of [`crate::worker`].

use std::sync::LazyLock;
use std::time::Duration;

use prometheus::{
    Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, Opts, Registry,
};
use windlass_api::registry::reasons;
use windlass_api::scoped::Scope;

static ACTORS: LazyLock<Result<ActorMetrics, prometheus::Error>> = LazyLock::new(ActorMetrics::new);

struct ActorMetrics {
    duration: HistogramVec,
    errors: IntCounterVec,
    skipped: IntCounterVec,
    selections: IntCounter,
    roll_ups: IntCounter,
    rollouts: Histogram,
    kept: IntCounterVec,
}

impl ActorMetrics {
    fn new() -> Result<Self, prometheus::Error> {
        let counters = |name: &str, help: &str, label: &str| {
            IntCounterVec::new(Opts::new(name, help), &[label])
        };
        let actors = Self {
            duration: HistogramVec::new(
                HistogramOpts::new(
                    "windlass_reconcile_duration_seconds",
                    "Duration of one reconcile.",
                )
                .buckets(vec![0.001, 0.005, 0.02, 0.1, 0.5, 2.0, 10.0, 60.0]),
                &["actor"],
            )?,
            errors: counters(
                "windlass_reconcile_errors_total",
                "Reconciles that failed and are retried.",
                "actor",
            )?,
            skipped: counters(
                "windlass_writes_skipped_total",
                "Reconciles that had nothing to write.",
                "kind",
            )?,
            kept: counters(
                "windlass_kept_total",
                "Number of times the hub kept resources on a cluster because it has no record that somebody wants \
                 them changed or removed.",
                "reason",
            )?,
            selections: IntCounter::new(
                "windlass_selections_total",
                "Number of times the selectors of a placement were evaluated.",
            )?,
            roll_ups: IntCounter::new(
                "windlass_status_rollups_total",
                "Number of times the status of a placement was computed from its bindings.",
            )?,
            rollouts: Histogram::with_opts(
                HistogramOpts::new(
                    "windlass_rollout_duration_seconds",
                    "Time from a new version of a placement until it is available on all its clusters.",
                )
                .buckets(vec![
                    1.0, 5.0, 15.0, 60.0, 300.0, 900.0, 3600.0, 14_400.0, 86_400.0,
                ]),
            )?,
        };
        // Creates all series at the start.
        for actor in [
            "addon",
            "binding",
            "cluster",
            "override",
            "placement",
            "repository",
        ] {
            actors.duration.with_label_values(&[actor]);
            actors.errors.with_label_values(&[actor]);
        }
        let of_scope = |scope| [Skipped::Placement(scope), Skipped::Binding(scope)];
        let kinds = Scope::BOTH.into_iter().flat_map(of_scope);
        for kind in kinds.chain([Skipped::Cluster]) {
            actors.skipped.with_label_values(&[kind.as_str()]);
        }
        for reason in [
            reasons::UNKNOWN_VERSION,
            reasons::OTHER_PLACEMENT,
            reasons::STILL_SELECTED,
            reasons::NO_PLACEMENT,
            reasons::PLACEMENT_MISSING,
            reasons::PLACEMENT_KIND_DELETED,
            reasons::ADDON_MISSING,
        ] {
            actors.kept.with_label_values(&[reason]);
        }
        Ok(actors)
    }
}

/// An unnecessary write that was skipped. The names match those of the counted requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Skipped {
    /// Status of a placement.
    Placement(Scope),
    /// Status of a binding.
    Binding(Scope),
    /// Status of a member cluster.
    Cluster,
}

impl Skipped {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Placement(Scope::Cluster) => "clusterresourceplacements/status",
            Self::Placement(Scope::Namespaced) => "resourceplacements/status",
            Self::Binding(Scope::Cluster) => "clusterresourcebindings/status",
            Self::Binding(Scope::Namespaced) => "resourcebindings/status",
            Self::Cluster => "memberclusters/status",
        }
    }
}

/// Adds the process' counters to a registry.
///
/// # Errors
/// The registry already has metrics of the same names.
pub(crate) fn register(registry: &Registry) -> Result<(), prometheus::Error> {
    let actors = match &*ACTORS {
        Ok(actors) => actors,
        Err(error) => return Err(prometheus::Error::Msg(error.to_string())),
    };
    registry.register(Box::new(actors.duration.clone()))?;
    registry.register(Box::new(actors.errors.clone()))?;
    registry.register(Box::new(actors.skipped.clone()))?;
    registry.register(Box::new(actors.selections.clone()))?;
    registry.register(Box::new(actors.roll_ups.clone()))?;
    registry.register(Box::new(actors.kept.clone()))?;
    registry.register(Box::new(actors.rollouts.clone()))
}

/// Counts that resources were kept on a cluster for `reason`.
pub(crate) fn kept(reason: &str) {
    if let Ok(actors) = &*ACTORS {
        actors.kept.with_label_values(&[reason]).inc();
    }
}

/// Records the duration and the result of a reconcile.
pub(crate) fn reconciled(actor: &str, took: Duration, has_failed: bool) {
    let Ok(actors) = &*ACTORS else { return };
    actors
        .duration
        .with_label_values(&[actor])
        .observe(took.as_secs_f64());
    let errors = actors.errors.with_label_values(&[actor]);
    if has_failed {
        errors.inc();
    }
}

/// Counts a write that was skipped as unnecessary.
pub(crate) fn skipped(what: Skipped) {
    if let Ok(actors) = &*ACTORS {
        actors.skipped.with_label_values(&[what.as_str()]).inc();
    }
}

/// Counts an evaluation of a placement's selectors.
pub(crate) fn selects() {
    if let Ok(actors) = &*ACTORS {
        actors.selections.inc();
    }
}

/// Counts a computation of a placement's status from its bindings.
pub(crate) fn rolled_up() {
    if let Ok(actors) = &*ACTORS {
        actors.roll_ups.inc();
    }
}

/// Records the duration of a completed rollout.
pub(crate) fn rolled_out(took: Duration) {
    if let Ok(actors) = &*ACTORS {
        actors.rollouts.observe(took.as_secs_f64());
    }
}
