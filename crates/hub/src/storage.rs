//! Metrics of how much of etcd the hub's objects take. A full etcd refuses new data.

use kube::Resource;
use parking_lot::Mutex;
use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;
use prometheus::{IntGauge, IntGaugeVec, Opts, Registry};
use windlass_api::scoped::{Scope, Snapshot};
use windlass_cluster::CacheSet;

use crate::contents::Contents;

/// The default of etcd's `--quota-backend-bytes`, and of the hub's `--etcd-quota`.
pub(crate) const DEFAULT_QUOTA: u64 = 2 << 30;

/// Registers the metrics. They cost no request.
pub(crate) fn register(
    registry: &Registry,
    caches: CacheSet,
    contents: Contents,
    quota: u64,
) -> Result<(), prometheus::Error> {
    let limit = IntGauge::new("windlass_etcd_quota_bytes", "The hub's flag --etcd-quota.")?;
    limit.set(quota.try_into().unwrap_or(i64::MAX));
    registry.register(Box::new(limit))?;
    let about = "Estimated size of the hub's current objects in etcd.";
    registry.register(Box::new(Storage {
        gauges: IntGaugeVec::new(Opts::new("windlass_stored_bytes", about), &["resource"])?,
        scrape: Mutex::default(),
        caches,
        contents,
    }))
}

struct Storage {
    gauges: IntGaugeVec,
    /// Keeps two scrapes from mixing their values.
    scrape: Mutex<()>,
    caches: CacheSet,
    contents: Contents,
}

impl Collector for Storage {
    fn desc(&self) -> Vec<&Desc> {
        self.gauges.desc()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let mut all = self.caches.bytes();
        // The hub watches only the metadata of snapshots.
        for (placement, bytes) in self.contents.stored_bytes() {
            let scope = Scope::of_namespace(Some(&placement.namespace));
            *all.entry(Snapshot::plural(&scope).into_owned())
                .or_default() += bytes;
        }
        let _scrape = self.scrape.lock();
        self.gauges.reset();
        for (resource, bytes) in all.into_iter().filter(|(_, bytes)| *bytes > 0) {
            let gauge = self.gauges.with_label_values(&[resource]);
            gauge.set(bytes.try_into().unwrap_or(i64::MAX));
        }
        self.gauges.collect()
    }
}
