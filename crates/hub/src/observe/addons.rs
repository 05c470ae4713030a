//! Metrics of add-on repositories and Addons: a few series for each, which disappear with their objects.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;
use prometheus::{IntGaugeVec, Registry};
use windlass_api::addon::{Addon, AddonRepository};
use windlass_api::registry::condition_types;
use windlass_api::{Condition, Time};
use windlass_cluster::Change;
use windlass_status::conditions::is_true;

use super::gauges::{ScrapedGauges, set_gauge};

/// Records the state of repositories and Addons. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct AddonObserver(Arc<Mutex<AddonMetricValues>>);

#[derive(Default)]
struct AddonMetricValues {
    repositories: BTreeMap<String, RepositoryMetricValues>,
    /// Whether each Addon is ready, and the name of its placement.
    addons: BTreeMap<String, (bool, Option<String>)>,
}

struct RepositoryMetricValues {
    is_ready: bool,
    is_synced: bool,
    failures: i64,
    charts: Option<i64>,
    last: Option<i64>,
    next: Option<i64>,
}

impl AddonObserver {
    /// Adds its metrics to a registry.
    ///
    /// # Errors
    /// The registry already has metrics of the same names.
    pub(super) fn new(registry: &Registry, leads: Arc<AtomicBool>) -> prometheus::Result<Self> {
        let (this, mut gauges) = (Self::default(), ScrapedGauges::default());
        let (series, known) = (AddonSeries::new(&mut gauges)?, Arc::clone(&this.0));
        gauges.register_for_leader(registry, leads, move || series.fill(&known.lock()))?;
        Ok(this)
    }

    /// Updates the metrics of a repository that has changed.
    pub(crate) fn on_repository_change(&self, change: &Change<AddonRepository>) {
        let name = change.key.name.clone();
        let Some(new) = &change.new else {
            self.0.lock().repositories.remove(&name);
            return;
        };
        let status = new.status.clone().unwrap_or_default();
        let conditions = status.conditions.as_deref().unwrap_or_default();
        let facts = RepositoryMetricValues {
            is_ready: is_true(conditions, condition_types::READY),
            is_synced: is_true(conditions, condition_types::SYNCED),
            failures: status.consecutive_fetch_failures.unwrap_or(0).into(),
            charts: status.chart_count.map(i64::from),
            last: status.last_successful_sync_time.as_ref().map(unix_seconds),
            next: status.next_sync_time.as_ref().map(unix_seconds),
        };
        self.0.lock().repositories.insert(name, facts);
    }

    /// Updates the metrics of an Addon that has changed.
    pub(crate) fn on_addon_change(&self, change: &Change<Addon>) {
        let name = change.key.name.clone();
        let mut known = self.0.lock();
        match change.new.as_deref() {
            None => drop(known.addons.remove(&name)),
            Some(new) => {
                let is_ready = is_true(conditions_of(new), condition_types::READY);
                let placement = new.status.as_ref().and_then(|it| it.placement.clone());
                known.addons.insert(name, (is_ready, placement));
            }
        }
    }
}

fn conditions_of(addon: &Addon) -> &[Condition] {
    let status = addon.status.as_ref();
    status
        .and_then(|status| status.conditions.as_deref())
        .unwrap_or_default()
}

fn unix_seconds(time: &Time) -> i64 {
    time.0.as_second()
}

/// Exposes the state that the observer has recorded.
struct AddonSeries {
    ready: IntGaugeVec,
    synced: IntGaugeVec,
    failures: IntGaugeVec,
    charts: IntGaugeVec,
    last: IntGaugeVec,
    next: IntGaugeVec,
    addons: IntGaugeVec,
    placements: IntGaugeVec,
}

impl AddonSeries {
    fn new(gauges: &mut ScrapedGauges) -> Result<Self, prometheus::Error> {
        let mut of = |name: &str, help: &str| gauges.add(name, help, &["repository"]);
        Ok(Self {
            ready: of(
                "windlass_addon_repository_ready",
                "1 if Addons can use the repository, else 0.",
            )?,
            synced: of(
                "windlass_addon_repository_synced",
                "1 if the last attempt read the repository and wrote its AddonCharts, else 0.",
            )?,
            failures: of(
                "windlass_addon_repository_failures",
                "Consecutive failed attempts to read the repository, at most 5.",
            )?,
            charts: of(
                "windlass_addon_repository_charts",
                "Number of charts in the repository; absent until it has been read.",
            )?,
            last: of(
                "windlass_addon_repository_last_sync_timestamp_seconds",
                "Unix time of the last successful sync of the repository; absent until the first one.",
            )?,
            next: of(
                "windlass_addon_repository_next_sync_timestamp_seconds",
                "Unix time of the next attempt; absent if none is planned.",
            )?,
            addons: gauges.add(
                "windlass_addon_ready",
                "1 if the Addon is rendered and available on all its clusters, else 0.",
                &["addon"],
            )?,
            placements: gauges.add(
                "windlass_addon_placement_info",
                "1 for the placement of an Addon; absent until it has one.",
                &["addon", "placement"],
            )?,
        })
    }

    fn fill(&self, known: &AddonMetricValues) {
        for (name, facts) in &known.repositories {
            for (gauge, value) in [
                (&self.ready, Some(i64::from(facts.is_ready))),
                (&self.synced, Some(i64::from(facts.is_synced))),
                (&self.failures, Some(facts.failures)),
                (&self.charts, facts.charts),
                (&self.last, facts.last),
                (&self.next, facts.next),
            ] {
                if let Some(value) = value {
                    gauge.with_label_values(&[name]).set(value);
                }
            }
        }
        for (name, (is_ready, placement)) in &known.addons {
            set_gauge(&self.addons, &[name], usize::from(*is_ready));
            if let Some(placement) = placement {
                set_gauge(&self.placements, &[name, placement], 1);
            }
        }
    }
}
