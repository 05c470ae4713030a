//! The condition Serving: what makes a cluster unhealthy although it answers ([`windlass_api::health`]).

use kube::ResourceExt;
use windlass_api::conditions::Status;
use windlass_api::health::is_declared_lost;
use windlass_api::member::{MemberCluster, MemberClusterStatus};
use windlass_api::moves::MoveCondition;
use windlass_api::registry::keys::LOST;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::{Binding, Placement};
use windlass_cluster::clock;
use windlass_member::properties::NODE_COUNT;
use windlass_plan::binding_status::kept::kept_record;
use windlass_plan::binding_status::refused::is_refused;
use windlass_plan::binding_status::replicas::has_waiting_pods;
use windlass_plan::owner::placement_of;
use windlass_plan::record::shares_of;
use windlass_status::conditions::find;
use windlass_status::health::is_custom;

use super::Members;
use super::status::condition_setter;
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
        } else if lacks_nodes && bindings().iter().any(|it| self.needs_nodes(it)) {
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

    /// Whether the Pods of a binding wait if its cluster has no node. Nothing reports on a copy while its next version
    /// is withheld, so there the placement's workloads decide. Only a failover is worth that guess.
    fn needs_nodes(&self, binding: &Binding) -> bool {
        let placement = || self.world.placements.get(&placement_of(binding)?);
        has_waiting_pods(binding)
            || is_untracked(binding) && placement().is_some_and(|it| fails_over_workloads(&it))
    }
}

/// Whether a cluster keeps running an earlier or unknown version, with any replicas.
fn is_untracked(binding: &Binding) -> bool {
    let mut status = binding.status.iter();
    let has_copy = status.any(|it| it.observed_resource_snapshot_name.is_some());
    let is_idle =
        shares_of(binding).is_some_and(|it| it.workloads.values().all(|it| it.count == 0));
    kept_record(binding).is_some() || is_refused(binding) && has_copy && !is_idle
}

/// An envelope or another custom resource may stand for Pods, too.
fn fails_over_workloads(placement: &Placement) -> bool {
    placement.status.as_ref().is_some_and(|status| {
        let selected = status.selected_resources.iter().flatten();
        let mut groups = selected.filter_map(|it| it.group.as_deref());
        find(placement.conditions(), MoveCondition::Failover.as_str()).is_some()
            && groups.any(|it| it == "apps" || is_custom(it))
    })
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
