//! The condition Serving: what makes a cluster unhealthy although it answers ([`windlass_api::health`]).

use kube::ResourceExt;
use windlass_api::conditions::Status;
use windlass_api::health::is_declared_lost;
use windlass_api::member::{MemberCluster, MemberClusterStatus};
use windlass_api::moves::LOST;
use windlass_api::registry::{condition_types, reasons};
use windlass_cluster::clock;
use windlass_plan::binding_status::replicas::has_waiting_pods;
use windlass_status::conditions::find;

use super::Members;
use super::status::{NODE_COUNT, condition_setter};
use crate::caches::BY_CLUSTER;

impl Members {
    /// Adds to a status whether the cluster serves.
    pub(super) fn set_serving_condition(
        &self,
        cluster: &MemberCluster,
        next: &mut MemberClusterStatus,
    ) {
        let (name, lacks_nodes) = (cluster.name_any(), lacks_nodes(next));
        self.world
            .queues
            .failovers
            .set_lacks_nodes(&name, lacks_nodes);
        let bindings = || self.world.bindings.by_index(BY_CLUSTER, &name);
        let list = next.conditions.get_or_insert_default();
        let was_reported = find(list, condition_types::SERVING).is_some();
        let mut put = condition_setter(list, cluster.metadata.generation, clock::now());
        if is_declared_lost(cluster) {
            let message = format!(
                "The cluster is declared lost. To use it again: kubectl annotate membercluster {name} {LOST}-"
            );
            put(
                condition_types::SERVING,
                Status::False,
                reasons::DECLARED_LOST,
                &message,
            );
        } else if lacks_nodes && bindings().iter().any(|it| has_waiting_pods(it)) {
            let message =
                "The cluster has no ready node, and placed Pods wait for one; check its node pools";
            put(
                condition_types::SERVING,
                Status::False,
                reasons::NO_READY_NODES,
                message,
            );
        } else if was_reported {
            let message =
                "The cluster is not declared lost, and no placed Pod waits for its first node";
            put(
                condition_types::SERVING,
                Status::True,
                condition_types::SERVING,
                message,
            );
        }
    }
}

fn lacks_nodes(status: &MemberClusterStatus) -> bool {
    let count = status.properties.as_ref().and_then(|it| it.get(NODE_COUNT));
    count.is_some_and(|it| it.value == "0")
        || find(
            status.conditions.as_deref().unwrap_or_default(),
            condition_types::NODES_READY,
        )
        .is_some()
}
