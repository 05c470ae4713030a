//! Handles the deletion of the CustomResourceDefinition of MemberClusters. The API server then deletes all
//! MemberClusters, but nobody asked the clusters to leave. So the hub changes nothing on the clusters, and keeps its
//! rights and credentials there. It manages a cluster again after somebody recreates its MemberCluster. An agent
//! leaves as after any deletion, which does not change what runs either, and joins again by itself.

use kube::ResourceExt;
use windlass_api::member::MemberCluster;
use windlass_api::names;
use windlass_api::registry::reasons;
use windlass_cluster::ApiError;
use windlass_cluster::worker::Next;

use super::Members;
use crate::installed::{crd_of, is_kind_deleted};

impl Members {
    /// Whether a user has deleted a cluster's MemberCluster, as far as the hub knows. Until then, nothing on the
    /// cluster is released.
    #[must_use]
    pub(crate) fn is_asked_to_leave(&self, cluster: &str) -> bool {
        self.asked_to_leave.contains(cluster)
    }

    /// Finds out whether somebody has deleted the MemberCluster itself, and not its CustomResourceDefinition.
    pub(super) async fn detect_leave_request(
        &self,
        cluster: &MemberCluster,
    ) -> Result<bool, ApiError> {
        let name = cluster.name_any();
        if self.is_asked_to_leave(&name) {
            return Ok(true);
        }
        if is_kind_deleted(&self.writer, &crd_of::<MemberCluster>(&())).await? {
            return Ok(false);
        }
        self.asked_to_leave.insert(name.clone());
        self.world.triggers.leaving(&name, &self.world.bindings);
        Ok(true)
    }

    /// Releases a MemberCluster that is deleted with its CustomResourceDefinition, and changes nothing on the
    /// cluster.
    pub(super) async fn finalize_on_crd_deletion(
        &self,
        cluster: &MemberCluster,
    ) -> Result<Next, ApiError> {
        let name = cluster.name_any();
        self.disconnect(&name);
        self.remove_metrics(&name);
        self.remove_finalizer(cluster).await?;
        let note = format!(
            "CustomResourceDefinition {} is being deleted, together with all MemberClusters. Nothing changes on \
             cluster {name}, and the hub's credentials for it stay in Secret {}/{}. To manage the cluster again, \
             install the CustomResourceDefinition and recreate the MemberCluster",
            crd_of::<MemberCluster>(&()),
            names::HUB_NAMESPACE,
            names::credentials_secret(&name)
        );
        self.world.observer.cluster_left_behind(
            cluster,
            reasons::MEMBER_CLUSTER_KIND_DELETED,
            &note,
        );
        Ok(Next::Event)
    }
}
