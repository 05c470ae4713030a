//! Creates and revokes the hub's tokens that don't expire ([`token_secrets`]), and the rights to replace them.

use k8s_openapi::api::core::v1::{Secret, ServiceAccount};
use k8s_openapi::api::rbac::v1::{Role, RoleBinding};
use kube::ResourceExt;
use windlass_api::names::{HUB_NAMESPACE, SERVICE_ACCOUNT};
use windlass_cluster::{ApiError, Writer, clock};
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::wait;
use windlass_frontend::stdio::print_line;
use windlass_member::{install, token_secrets};

use super::{POLL_INTERVAL, READY_TIMEOUT, apply};

/// A new token, and its Secret on the member.
pub(super) struct PermanentToken {
    pub token: String,
    secret: Secret,
}

impl PermanentToken {
    /// Warns and returns `None` on failure. `role` is the UID of the hub's ClusterRole.
    pub(super) async fn create_or_warn(member: &Writer, role: &str) -> Option<Self> {
        let warn = |error: &Failure| {
            print_line(&format!(
                "warning: the member issues only short-lived tokens, and creating a permanent one failed: {error}; \
                 if the hub is down for longer than a token lasts, join the cluster again"
            ));
        };
        Self::create(member, role).await.inspect_err(warn).ok()
    }

    async fn create(member: &Writer, role: &str) -> Result<Self, Failure> {
        let namespace = Some(HUB_NAMESPACE);
        let account: Option<ServiceAccount> = member.get(namespace, SERVICE_ACCOUNT).await?;
        let account = account.and_then(|it| it.uid());
        let account = account.ok_or("the hub's ServiceAccount no longer exists")?;
        for object in install::token_rights(role) {
            apply(member, object).await?;
        }
        let secret = token_secrets::new(&account, clock::now());
        let secret = member.create(&secret).await?;
        let until = clock::monotonic() + READY_TIMEOUT;
        let token = wait::poll(until, POLL_INTERVAL / 5, async || {
            let filled: Option<Secret> = member.get(namespace, &secret.name_any()).await?;
            Ok(filled.as_ref().and_then(token_secrets::token))
        });
        let token = token.await?;
        let token = token.ok_or("the member did not add a token to the Secret")?;
        Ok(Self { token, secret })
    }

    /// Revokes a token that the hub will not get, so that repeated attempts don't pile them up.
    pub(super) async fn discard(&self, member: &Writer) {
        // If this fails, the next `join` or the hub revokes it.
        drop(member.delete(&self.secret).await);
    }
}

/// Revokes all tokens except the one that the hub has stored, and returns whether there were any. If none remains, the
/// hub loses the rights to replace it.
pub(super) async fn revoke_others(member: &Writer, stored: Option<&str>) -> Result<bool, ApiError> {
    let is_stored = |it: &Secret| stored.is_some() && token_secrets::token(it).as_deref() == stored;
    let all = token_secrets::list(member.client()).await?;
    let (kept, others): (Vec<_>, Vec<_>) = all.into_iter().partition(is_stored);
    for secret in &others {
        member.delete(secret).await?;
    }
    let (namespace, name) = (Some(HUB_NAMESPACE), install::TOKEN_ROLE);
    if kept.is_empty()
        && let Some(role) = member.get::<Role>(namespace, name).await?
    {
        if let Some(binding) = member.get::<RoleBinding>(namespace, name).await? {
            member.delete(&binding).await?;
        }
        member.delete(&role).await?;
    }
    Ok(!others.is_empty())
}
