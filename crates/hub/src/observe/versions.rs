//! The metric that names the versions that run. It is read from the cached statuses on each request.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;
use prometheus::{IntGaugeVec, Registry};
use windlass_api::ObjectKey;
use windlass_api::placement::VersionStatus;

use super::Observer;
use super::collector::{new_gauge_vec, set_gauge};

/// Lists the versions in the status of each placement.
type VersionsReader = Box<dyn Fn() -> Vec<(ObjectKey, Vec<VersionStatus>)> + Send + Sync>;

struct VersionMetric {
    /// The lock keeps a concurrent scrape from resetting the series.
    read: Mutex<VersionsReader>,
    leads: Arc<AtomicBool>,
    series: IntGaugeVec,
}

impl Observer {
    /// Adds the metric to a registry. The caches start after the observer, so [`Self::new`] can't do that.
    pub(crate) fn register_versions(
        &self,
        registry: &Registry,
        read: VersionsReader,
    ) -> prometheus::Result<()> {
        registry.register(Box::new(VersionMetric {
            read: Mutex::new(read),
            leads: Arc::clone(&self.leads),
            series: new_gauge_vec(
                "windlass_placement_version_info",
                "1 for each version of a placement that may still run on a cluster, with its name.",
                &["placement", "index", "revision", "chart_version"],
            )?,
        }))
    }
}

impl Collector for VersionMetric {
    fn desc(&self) -> Vec<&Desc> {
        self.series.desc()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let read = self.read.lock();
        self.series.reset();
        let all = self.leads.load(Ordering::Relaxed).then(&*read);
        for (key, versions) in all.unwrap_or_default() {
            let runs = |it: &&VersionStatus| it.clusters > 0 || it.remaining > 0;
            for version in versions.iter().filter(runs) {
                let labels = [
                    &key.to_string(),
                    &version.index.to_string(),
                    version.name.revision.as_deref().unwrap_or_default(),
                    version.name.chart_version.as_deref().unwrap_or_default(),
                ];
                set_gauge(&self.series, &labels, 1);
            }
        }
        self.series.collect()
    }
}
