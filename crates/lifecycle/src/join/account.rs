//! Removes the hub's account from a member after a failed first `join`. Nothing else would: the cluster is not in the
//! fleet, so it can't leave.

use k8s_openapi::api::core::v1::{Secret, ServiceAccount};
use k8s_openapi::api::rbac::v1::{ClusterRole, ClusterRoleBinding};
use kube::ResourceExt;
use kube::core::ApiResource;
use windlass_api::member::MemberCluster;
use windlass_api::names::{HUB_NAMESPACE, SERVICE_ACCOUNT};
use windlass_cluster::{ApiError, Propagation, Writer};
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::ApiErrorContext;

use super::identity::stored_secret;
use super::ownership_lock::JoinContext;
use super::{check_role_not_terminating, retry_on_any_error};

/// The hub's account on a member.
pub(crate) struct Account {
    member: Writer,
    /// Whether no part of the account existed before this command.
    is_new: bool,
}

impl Account {
    /// Checks whether the account exists. Call this before installing it.
    pub(super) async fn find(member: &Writer) -> Result<Self, Failure> {
        let is_new = is_absent(member).await;
        Ok(Self {
            member: member.clone(),
            is_new: is_new.context("reading the hub's account on the member")?,
        })
    }

    /// Removes the account if it is new. Returns `failure` with a note about the account.
    pub(super) async fn remove_if_new(&self, joining: &JoinContext, failure: Failure) -> Failure {
        if !self.is_new {
            return failure;
        }
        match self.remove(joining).await {
            Ok(false) => failure,
            Ok(true) => {
                format!("{failure}\nThe account that this command created on the member is removed")
                    .into()
            }
            Err(error) => account_left_behind_error(&failure, error.message()),
        }
    }

    /// Like [`Self::remove_if_new`], after a failed write to the hub. The hub may have stored the credentials anyway.
    pub(crate) async fn remove_if_new_and_unused(
        &self,
        hub: &Writer,
        name: &str,
        secret: &Secret,
        joining: &JoinContext,
        failure: Failure,
    ) -> Failure {
        if !self.is_new {
            return failure;
        }
        match delete_unused_credentials(hub, name, secret).await {
            Ok(true) => self.remove_if_new(joining, failure).await,
            Ok(false) => failure,
            Err(error) => account_left_behind_error(&failure, &error.to_string()),
        }
    }

    /// Deletes the ClusterRole, which owns the rest of the account. Returns whether it deleted anything.
    async fn remove(&self, joining: &JoinContext) -> Result<bool, ApiError> {
        let member = &self.member;
        let Some(role) = member.get::<ClusterRole>(None, SERVICE_ACCOUNT).await? else {
            return Ok(false);
        };
        // All hubs share the account, and another one may have joined the cluster in the meantime.
        if joining.is_locked_by_other_hub(member).await? {
            return Ok(false);
        }
        let (kind, uid) = (ApiResource::erase::<ClusterRole>(&()), role.uid());
        let foreground = Propagation::Foreground;
        member
            .delete_dyn(&kind, None, SERVICE_ACCOUNT, uid.as_deref(), foreground)
            .await?;
        retry_on_any_error(|| check_role_not_terminating(member)).await?;
        Ok(true)
    }
}

/// Whether the account is missing. A terminating account counts as missing, because `join` waits until it is gone.
async fn is_absent(member: &Writer) -> Result<bool, ApiError> {
    if let Some(role) = member.get::<ClusterRole>(None, SERVICE_ACCOUNT).await? {
        return Ok(role.metadata.deletion_timestamp.is_some());
    }
    let account: Option<ServiceAccount> = member.get(Some(HUB_NAMESPACE), SERVICE_ACCOUNT).await?;
    let binding: Option<ClusterRoleBinding> = member.get(None, SERVICE_ACCOUNT).await?;
    Ok(account.is_none() && binding.is_none())
}

/// Deletes these credentials on the hub, unless a MemberCluster uses them. Returns false if they remain.
async fn delete_unused_credentials(
    hub: &Writer,
    name: &str,
    secret: &Secret,
) -> Result<bool, Failure> {
    let stored = stored_secret(hub, name).await?;
    let Some(stored) = stored.filter(|stored| stored.data == secret.data) else {
        return Ok(true);
    };
    if hub.get::<MemberCluster>(None, name).await?.is_some() {
        return Ok(false);
    }
    hub.delete_unchanged(&stored).await?;
    Ok(true)
}

fn account_left_behind_error(failure: &Failure, why: &str) -> Failure {
    format!(
        "{failure}\nThe account that this command created may still be on the member: {why}. Run this command again, \
         or remove the account there with: kubectl delete clusterrole {SERVICE_ACCOUNT}"
    )
    .into()
}
