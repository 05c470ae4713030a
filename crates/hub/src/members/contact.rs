//! Tracks the last contact with each cluster, and wakes placements when a silent cluster reports again.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use kube::ResourceExt;
use windlass_api::member::MemberCluster;
use windlass_scheduler::ClusterView;

use super::Members;
use crate::heartbeat::ends_silence;

impl Members {
    /// The time of the last contact with a cluster. This is newer than its status, which is written rarely.
    #[must_use]
    pub(crate) fn last_contact(&self, cluster: &str) -> Option<Timestamp> {
        let Some(connection) = self.connections.get(cluster) else {
            return self
                .world
                .pull
                .last_heartbeat(cluster)
                .at()
                .map(|last_heartbeat| last_heartbeat.time);
        };
        let answered = connection.state.lock().answered;
        answered.map(|(_, at)| at)
    }

    /// The time of the last contact with each of these clusters.
    #[must_use]
    pub(crate) fn heartbeats(
        &self,
        clusters: &[Arc<MemberCluster>],
    ) -> BTreeMap<String, Timestamp> {
        let names = clusters.iter().map(|cluster| cluster.name_any());
        names
            .filter_map(|name| Some((self.last_contact(&name)?, name)))
            .map(|(at, name)| (name, at))
            .collect()
    }

    /// Reconciles a cluster's bindings again when the cluster next answers or its agent reports. Delivery uses this to
    /// learn whether the cluster is still alive.
    pub(crate) fn requeue_on_contact(&self, cluster: &str) {
        self.awaiting_contact.insert(cluster.to_owned());
        if self.connections.contains_key(cluster) {
            // Reconciling the cluster probes it.
            self.world.queues.clusters.add(cluster.to_owned());
        }
    }

    /// The last contact with a cluster that placements know of. It defaults to the heartbeat in the cluster's status.
    pub(super) fn last_known_contact(&self, name: &str) -> Option<Timestamp> {
        let known = self.contacts.get(name).map(|known| *known);
        known.or_else(|| {
            let cluster = self.world.cluster(name)?;
            ClusterView::of(&cluster).membership.last_heartbeat
        })
    }

    /// Records a contact with a cluster. If that ends a silence, wakes all placements, since any may select it.
    pub(super) fn record_contact(&self, name: &str, before: Option<Timestamp>) {
        let Some(now) = self.last_contact(name) else {
            return;
        };
        let known = self.contacts.insert(name.to_owned(), now);
        if known.is_none_or(|known| known < now) {
            self.world.triggers.on_cluster_contact(name);
            if self.awaiting_contact.remove(name).is_some() {
                self.world.triggers.overdue(name, &self.world.bindings);
            }
        }
        if ends_silence(before, now) {
            tracing::debug!(cluster = name, "the cluster reports again after a silence");
            self.world.triggers.silence_ended(&self.world.placements);
        }
    }
}
