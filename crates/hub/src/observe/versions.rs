//! The metric that names the versions that run. It is read from the cached statuses on each request.

use std::sync::Arc;

use prometheus::Registry;
use windlass_api::ObjectKey;
use windlass_api::placement::VersionStatus;
use windlass_api::scoped::Placement;

use super::Observer;
use super::gauges::{ScrapedGauges, set_gauge};

impl Observer {
    /// Adds the metric to a registry. The caches start after the observer, so [`Self::new`] can't do that.
    pub(crate) fn register_versions(
        &self,
        registry: &Registry,
        list_placements: impl Fn() -> Vec<Arc<Placement>> + Send + 'static,
    ) -> prometheus::Result<()> {
        let mut gauges = ScrapedGauges::default();
        let series = gauges.add(
            "windlass_placement_version_info",
            "1 for each version of a placement that may still run on a cluster, with its name.",
            &["placement", "index", "revision", "chart_version"],
        )?;
        gauges.register_for_leader(registry, Arc::clone(&self.leads), move || {
            let runs = |it: &&VersionStatus| it.clusters > 0 || it.remaining > 0;
            for placement in list_placements() {
                for version in placement.versions().iter().filter(runs) {
                    let labels = [
                        &ObjectKey::of(&*placement).to_string(),
                        &version.index.to_string(),
                        version.name.revision.as_deref().unwrap_or_default(),
                        version.name.chart_version.as_deref().unwrap_or_default(),
                    ];
                    set_gauge(&series, &labels, 1);
                }
            }
        })
    }
}
