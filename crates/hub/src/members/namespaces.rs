//! Collects the namespaces of the clusters for the scheduler, from the first ResourcePlacement on. A fleet without one
//! would pay for a watch per cluster, and for a write of its status with each new namespace.

use std::time::Duration;

use kube::ResourceExt;
use windlass_aggregator::reachable::unreachable_since;
use windlass_api::member::{MemberCluster, MemberClusterStatus};
use windlass_cluster::clock;
use windlass_member::properties::Collector;
use windlass_scheduler::{NAMESPACES_COLLECTED, Namespaces};
use windlass_status::conditions::find;

use super::status::conditions_of;
use super::{DeliveryKind, Members};

/// How long the first ResourcePlacement waits for the reports. A cluster without one counts as having every namespace.
const FIRST_REPORTS: Duration = Duration::from_secs(5);

fn has_reported_namespaces(cluster: &MemberCluster) -> bool {
    find(conditions_of(cluster), NAMESPACES_COLLECTED).is_some()
}

impl Members {
    /// Asks all clusters for their namespaces. Returns how long a new ResourcePlacement should wait for them.
    pub(crate) fn ask_for_namespaces(&self) -> Option<Duration> {
        let mut is_first = false;
        let asked = *self.namespaces_asked.get_or_init(|| {
            is_first = true;
            clock::monotonic()
        });
        let left =
            FIRST_REPORTS.saturating_sub(clock::monotonic().saturating_duration_since(asked));
        if left.is_zero() {
            return None;
        }
        let mut awaited = self.world.clusters.list();
        awaited.retain(|it| !has_reported_namespaces(it) && self.reports_promptly(it));
        for cluster in awaited.iter().filter(|_| is_first) {
            self.world.queues.clusters.add(cluster.name_any());
        }
        (!awaited.is_empty()).then_some(left)
    }

    /// Whether the last report of a cluster lacks a namespace, and the next one would come at once.
    pub(crate) fn may_report_namespace_soon(
        &self,
        cluster: &MemberCluster,
        namespace: &str,
    ) -> bool {
        let reported = cluster.status.as_ref().map(Namespaces::of);
        matches!(reported, Some(Namespaces::Known(all)) if !all.contains_key(namespace))
            && self.reports_promptly(cluster)
    }

    /// KubeFleet's agent reports only with its heartbeats.
    fn reports_promptly(&self, cluster: &MemberCluster) -> bool {
        cluster.status.is_some()
            && unreachable_since(cluster).is_none()
            && self.delivery_kind(cluster) != DeliveryKind::KubeFleetAgent
    }

    /// A list that was once reported must stay up to date.
    pub(super) fn wants_namespaces(&self, cluster: &MemberCluster) -> bool {
        self.namespaces_asked.get().is_some() || has_reported_namespaces(cluster)
    }

    /// Adds the state of the nodes to a status, and the namespaces if a placement needs them.
    pub(super) fn add_nodes_and_namespaces(
        &self,
        cluster: &MemberCluster,
        next: &mut MemberClusterStatus,
        collector: &Collector,
    ) {
        if self.wants_namespaces(cluster) {
            collector.watch_namespaces();
        }
        let (conditions, generation) = (
            next.conditions.get_or_insert_default(),
            cluster.metadata.generation,
        );
        collector.hosting_state().write_to_status(
            conditions,
            &mut next.namespaces,
            generation,
            clock::now(),
        );
    }
}
