//! The account on the hub that `join --pull` creates for a cluster's agent. A stolen token can renew itself, so the hub
//! deletes the account when the agent is no longer needed. `join` grants it the right for that one account.

use k8s_openapi::api::core::v1::ServiceAccount;
use kube::ResourceExt;
use windlass_api::member::{Identity, MemberCluster};
use windlass_api::names::AGENTS_NAMESPACE;
use windlass_api::registry::{keys, reasons};
use windlass_cluster::ApiError;
use windlass_cluster::error::none_if_refused;

use super::super::Members;
use crate::installed::{crd_of, is_kind_deleted};

/// The identity of a cluster's Windlass agent.
#[must_use]
pub fn identity(cluster: &str) -> Identity {
    Identity {
        api_group: None,
        kind: "ServiceAccount".to_owned(),
        name: cluster.to_owned(),
        namespace: Some(AGENTS_NAMESPACE.to_owned()),
    }
}

/// Whether a cluster has the identity that [`identity`] returns.
#[must_use]
pub fn is_identity_of(cluster: &MemberCluster) -> bool {
    let without_group = Identity {
        api_group: None,
        ..cluster.spec.identity.clone()
    };
    without_group == identity(&cluster.name_any())
}

/// Whether `join` has created an account. Users may create one with the same name for KubeFleet's agent.
#[must_use]
pub fn is_made_by_join(account: &ServiceAccount) -> bool {
    account.labels().get(keys::AGENT_ACCOUNT) == account.metadata.name.as_ref()
}

impl Members {
    /// Deletes the account of a cluster's agent, if `join` has created it. Call this only after the agent has left, or
    /// the hub has given it up. A rejection is reported, and does not keep the cluster from leaving.
    pub(in crate::members) async fn revoke_agent(
        &self,
        cluster: &MemberCluster,
    ) -> Result<(), ApiError> {
        let name = cluster.name_any();
        if !is_identity_of(cluster) {
            return Ok(());
        }
        // The hub's right to read the account is deleted with it.
        let account = none_if_refused(self.writer.get(Some(AGENTS_NAMESPACE), &name).await)?;
        let Some(account) = account.flatten().filter(is_made_by_join) else {
            return Ok(());
        };
        // Nobody has asked such a cluster to leave, and its agent must be able to join again.
        if is_kind_deleted(&self.writer, &crd_of::<MemberCluster>(&())).await? {
            return Ok(());
        }
        match self.writer.delete(&account).await {
            Err(ApiError::Rejected(why)) => {
                let note = format!(
                    "ServiceAccount {AGENTS_NAMESPACE}/{name} is left behind on the hub, so the agent's tokens stay \
                     valid: {why}; to revoke them: kubectl delete serviceaccount {name} -n {AGENTS_NAMESPACE}"
                );
                let observer = &self.world.observer;
                observer.cluster_left_behind(cluster, reasons::MEMBER_CLUSTER_LEFT_BEHIND, &note);
                Ok(())
            }
            result => result,
        }
    }
}
