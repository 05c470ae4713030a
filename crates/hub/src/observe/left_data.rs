//! The metric about the data that apps have left. It comes from the statuses of the clusters.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;
use prometheus::Registry;
use windlass_api::member::{LeftData, MemberCluster};

use super::gauges::{ScrapedGauges, set_gauge};

/// Only the clusters with left data have an entry. Clones share their state.
#[derive(Clone, Default)]
pub(super) struct LeftDataMetric(Arc<Mutex<BTreeMap<String, Vec<LeftData>>>>);

impl LeftDataMetric {
    /// Adds the metric to a registry.
    pub(super) fn new(registry: &Registry, leads: Arc<AtomicBool>) -> prometheus::Result<Self> {
        let mut gauges = ScrapedGauges::default();
        let counts = gauges.add(
            "windlass_placement_retained_objects",
            "Claims, volumes and other objects with data that a placement has left on a cluster. The placement may no \
             longer exist.",
            &["placement", "cluster"],
        )?;
        let this = Self::default();
        let known = this.clone();
        gauges.register_for_leader(registry, leads, move || {
            for (cluster, all) in &*known.0.lock() {
                for left in all {
                    let count = usize::try_from(left.count).unwrap_or_default();
                    set_gauge(&counts, &[&left.placement, cluster], count);
                }
            }
        })?;
        Ok(this)
    }

    /// Records the current state of a cluster; none if it was deleted.
    pub(super) fn record(&self, name: &str, cluster: Option<&MemberCluster>) {
        match cluster.map(LeftData::on).filter(|it| !it.is_empty()) {
            None => self.0.lock().remove(name),
            Some(left) => self.0.lock().insert(name.to_owned(), left.to_vec()),
        };
    }
}
