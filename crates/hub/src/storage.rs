//! Metrics of how much of etcd the hub's objects take. A full etcd refuses new data.

use std::collections::HashMap;

use kube::{Resource, ResourceExt};
use prometheus::{IntGauge, IntGaugeVec, Registry};
use windlass_api::ObjectKey;
use windlass_api::names::member_namespace;
use windlass_api::scoped::{Scope, Snapshot};
use windlass_cluster::CacheSet;
use windlass_plan::works::names::name_of;

use crate::caches::{BY_CLUSTER, BY_PLACEMENT};
use crate::contents::Contents;
use crate::members::{DeliveryKind, Members};
use crate::observe::gauges::{ScrapedGauges, gauge_value, set_gauge};
use crate::pull::packs::COMPRESSION;
use crate::world::World;

/// A smaller app fills etcd so slowly that its stored Works warn early enough. Scrapes skip its bindings.
const LARGE: usize = 64 << 10;

/// What the metrics are computed from. They cost no request.
pub(crate) struct StorageMetricSource {
    pub caches: CacheSet,
    pub world: World,
    pub contents: Contents,
    pub members: Members,
}

impl StorageMetricSource {
    /// Registers the metrics.
    pub(crate) fn register(self, registry: &Registry, quota: u64) -> Result<(), prometheus::Error> {
        let limit = IntGauge::new("windlass_etcd_quota_bytes", "The hub's flag --etcd-quota.")?;
        limit.set(quota.try_into().unwrap_or(i64::MAX));
        registry.register(Box::new(limit))?;
        let about = "Estimated size of the hub's current objects in etcd.";
        let mut gauges = ScrapedGauges::default();
        let stored = gauges.add("windlass_stored_bytes", about, &["resource"])?;
        let expected = gauges.add_single(
            "windlass_expected_bytes",
            "Estimated size of the hub's objects in etcd once large apps have all their Works.",
        )?;
        gauges.register(registry, move || self.fill(&stored, &expected))
    }

    fn fill(&self, stored: &IntGaugeVec, expected: &IntGauge) {
        let mut all = self.caches.bytes_by_resource();
        let sizes = self.contents.version_bytes();
        // The hub watches only the metadata of snapshots. It assumes that those of one placement have the same size.
        for (placement, bytes) in &sizes {
            let scope = Scope::of_namespace(Some(&placement.namespace));
            let versions = self.world.groups_of(placement).iter().count();
            *all.entry(Snapshot::plural(&scope).into_owned())
                .or_default() += bytes * versions;
        }
        let total = all.values().sum::<usize>() + self.unwritten_work_bytes(sizes);
        expected.set(gauge_value(total));
        for (resource, bytes) in all.into_iter().filter(|(_, bytes)| *bytes > 0) {
            set_gauge(stored, &[&resource], bytes);
        }
    }

    /// The bytes of the Works that large apps still lack on their clusters.
    fn unwritten_work_bytes(&self, mut sizes: HashMap<ObjectKey, usize>) -> usize {
        sizes.retain(|_, bytes| *bytes > LARGE);
        if sizes.is_empty() {
            return 0;
        }
        let (divisors, bindings) = (self.compression_ratios(), &self.world.bindings);
        let of_placement = |(placement, bytes): (&ObjectKey, &usize)| -> usize {
            let on = |cluster: String| {
                let divisor = divisors.get(&cluster)?;
                let work = ObjectKey::namespaced(member_namespace(&cluster), name_of(placement));
                (!self.world.pull.works.contains(&work)).then_some(bytes / divisor)
            };
            let keys = bindings.keys_by_parent(BY_PLACEMENT, placement).into_iter();
            let clusters = keys.filter_map(|key| bindings.index_value(&key, BY_CLUSTER));
            clusters.filter_map(on).sum()
        };
        sizes.iter().map(of_placement).sum()
    }

    /// For each cluster with an agent, how many times smaller than a large app its Works are.
    fn compression_ratios(&self) -> HashMap<String, usize> {
        let clusters = self.world.clusters.list();
        let divisors = clusters.iter().filter_map(|cluster| {
            let name = cluster.name_any();
            let divisor = match self.members.delivery_kind(cluster) {
                DeliveryKind::Push => return None,
                DeliveryKind::WindlassAgent => COMPRESSION,
                DeliveryKind::KubeFleetAgent => 1,
            };
            Some((name, divisor))
        });
        divisors.collect()
    }
}
