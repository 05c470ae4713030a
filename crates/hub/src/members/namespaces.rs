//! Collects the namespaces of the clusters for the scheduler, from the first ResourcePlacement on. A fleet without one
//! would pay for a watch per cluster, and for a write of its status with each new namespace.

use std::time::Duration;

use kube::ResourceExt;
use windlass_aggregator::reachable::unreachable_since;
use windlass_api::member::{MemberCluster, MemberClusterStatus};
use windlass_api::registry::condition_types;
use windlass_cluster::clock;
use windlass_member::properties::HostingState;
use windlass_scheduler::Namespaces;
use windlass_status::conditions::{find, is_true};

use super::status::conditions_of;
use super::{DeliveryKind, Members};

/// How long the first ResourcePlacement waits for the reports.
const FIRST_REPORTS: Duration = Duration::from_secs(5);
/// How long after it has become healthy an agent may still send its first list. It may have reported before the hub
/// asked for the list.
const AGENT_REPORT: Duration = Duration::from_secs(10);

fn has_reported_namespaces(cluster: &MemberCluster) -> bool {
    matches!(
        cluster.status.as_ref().map(Namespaces::of),
        Some(Namespaces::Known(_))
    )
}

/// Whether the scheduler passes a cluster over for the placements of a namespace.
fn report_lacks(cluster: &MemberCluster, namespace: &str) -> bool {
    match cluster.status.as_ref().map(Namespaces::of) {
        Some(Namespaces::Known(all)) => !all.contains_key(namespace),
        other => other == Some(Namespaces::Missing),
    }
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
        report_lacks(cluster, namespace) && self.reports_promptly(cluster)
    }

    /// Whether a cluster has yet to report the namespace of an object that is about to be deleted there. The apply
    /// engine deletes only what it has read, so the namespace exists. With KubeFleet's agent, it may be gone for good.
    pub(crate) fn owes_namespace_report(&self, cluster: &MemberCluster, namespace: &str) -> bool {
        report_lacks(cluster, namespace)
            && cluster.metadata.deletion_timestamp.is_none()
            && self.delivery_kind(cluster) != DeliveryKind::KubeFleetAgent
    }

    /// KubeFleet's agent reports only with its heartbeats.
    fn reports_promptly(&self, cluster: &MemberCluster) -> bool {
        cluster.status.is_some()
            && unreachable_since(cluster).is_none()
            && self.delivery_kind(cluster) != DeliveryKind::KubeFleetAgent
    }

    /// A list that was once reported must stay up to date.
    pub(super) fn wants_namespaces(&self, cluster: &MemberCluster) -> bool {
        self.world.placements.has_namespaced()
            || find(
                conditions_of(cluster),
                condition_types::NAMESPACE_COLLECTION_SUCCEEDED,
            )
            .is_some()
    }

    /// Announces the first list of namespaces for an agent of ours that has not done so. Returns when that ends.
    pub(super) fn expect_agent_namespaces(
        &self,
        cluster: &MemberCluster,
        next: &mut MemberClusterStatus,
    ) -> Option<Duration> {
        let conditions = next.conditions.as_mut()?;
        if find(conditions, condition_types::NAMESPACE_COLLECTION_SUCCEEDED).is_some()
            || !self.wants_namespaces(cluster)
            || self.delivery_kind(cluster) != DeliveryKind::WindlassAgent
        {
            return None;
        }
        let since = find(conditions, condition_types::HEALTHY)?
            .last_transition_time
            .0;
        let left = AGENT_REPORT.saturating_sub(clock::now().duration_since(since).unsigned_abs());
        let left = Some(left).filter(|it| !it.is_zero());
        if left.is_some() || !is_true(conditions, condition_types::HEALTHY) {
            let stored = find(
                conditions_of(cluster),
                condition_types::NAMESPACE_COLLECTION_SUCCEEDED,
            );
            let since = stored.map_or(since, |it| it.last_transition_time.0);
            HostingState::announce_namespaces(conditions, cluster.metadata.generation, since);
        }
        left
    }
}
