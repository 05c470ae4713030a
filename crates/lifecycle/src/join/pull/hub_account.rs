//! The agent's account on the hub. The hub gives it rights in the cluster's namespace, and deletes it in the end.
//!
//! The account has no owner: after a restore with new UIDs, the garbage collector would delete it. It owns its roles.

use k8s_openapi::api::core::v1::{Namespace, Secret, ServiceAccount};
use kube::ResourceExt;
use kube::api::DynamicObject;
use serde_json::{Value, json};
use windlass_api::names::{AGENT, AGENTS_NAMESPACE, HUB_NAMESPACE, SERVICE_ACCOUNT};
use windlass_api::registry::keys;
use windlass_cluster::{ApiError, Propagation, Writer, clock};
use windlass_frontend::kubernetes::{ApiErrorContext, resource_of, wait};
use windlass_frontend::{Failure, api_failure, suggest};
use windlass_hub::members::pull::account;
use windlass_member::{credentials, lifetime, token_secrets};

use super::super::{FIELD_MANAGER, POLL_INTERVAL, READY_TIMEOUT};
use super::AgentInstallRequest;
use super::hub_address::{HubAddress, HubAddressOverrides};
use super::manifests::RBAC;

pub(super) async fn read(hub: &Writer, name: &str) -> Result<Option<ServiceAccount>, Failure> {
    let found = hub.get(Some(AGENTS_NAMESPACE), name).await;
    found.context("reading the agent's account on the hub")
}

/// Deletes an account, which invalidates all its tokens.
pub(super) async fn revoke(hub: &Writer, account: &ServiceAccount) -> Result<(), Failure> {
    let deleted = hub.delete(account).await;
    deleted.context("deleting the agent's account on the hub")
}

pub(super) fn uses_short_lived_token(account: &ServiceAccount) -> bool {
    account.annotations().contains_key(keys::SHORT_LIVED_TOKEN)
}

/// The Secret with the agent's token that never expires.
async fn permanent_token_secret(
    request: &AgentInstallRequest<'_>,
) -> Result<Option<Secret>, Failure> {
    let name = format!("{AGENT}-{}", request.name);
    let found = request.hub.get(Some(AGENTS_NAMESPACE), &name).await;
    found.context("reading the agent's earlier token")
}

/// Call this when the agent runs with its short-lived token.
pub(super) async fn revoke_permanent_token(
    request: &AgentInstallRequest<'_>,
) -> Result<(), Failure> {
    if let Some(secret) = permanent_token_secret(request).await? {
        let deleted = request.hub.delete(&secret).await;
        deleted.context("deleting the agent's earlier token")?;
        request.report_step("hub: the agent's token that never expires is revoked");
    }
    Ok(())
}

/// Call this instead if the agent may still need its earlier token.
pub(super) async fn warn_of_permanent_token(
    request: &AgentInstallRequest<'_>,
) -> Result<(), Failure> {
    if let Some(secret) = permanent_token_secret(request).await? {
        request.print(&format!(
            "warning: the agent's earlier token never expires; when the agent runs with the new one, revoke it: \
             kubectl delete secret {} -n {AGENTS_NAMESPACE}{}",
            secret.name_any(),
            suggest::flags()
        ));
    }
    Ok(())
}

pub(super) struct HubAccount<'a> {
    /// The name of the cluster, and of the account.
    pub name: &'a str,
    pub cluster_uid: Option<&'a str>,
    pub address: &'a HubAddress,
    /// The name of the hub's own ServiceAccount.
    pub hub_account: &'a str,
    pub is_short_lived: bool,
}

impl HubAccount<'_> {
    /// Creates or updates the account, and returns a new token. An account that a user has made is used unchanged.
    pub(crate) async fn ensure_and_issue_token(
        &self,
        request: &AgentInstallRequest<'_>,
        live: Option<&ServiceAccount>,
    ) -> Result<String, Failure> {
        let hub = &shared_manager_writer(request.hub);
        let name = self.name;
        let foreign = live.filter(|live| !account::is_made_by_join(live));
        let uid = if let Some(foreign) = foreign {
            request.print(&format!(
                "warning: the agent uses ServiceAccount {AGENTS_NAMESPACE}/{name}, which Windlass did not create; it \
                 is not deleted when {name} leaves, so its tokens stay valid until you delete it"
            ));
            foreign.uid()
        } else {
            create_namespace(hub).await?;
            apply_object(
                hub,
                self.account_manifest(live, &HubAddress::recorded_overrides(live)),
            )
            .await?
            .uid()
        };
        let uid = uid.unwrap_or_default();
        for object in self.rbac_manifests(&uid, foreign.is_none()) {
            apply_dependent(hub, object, &uid).await?;
        }
        let (token, valid) = self.issue_token(request, hub, &uid).await?;
        request.report_step(&format!(
            "hub: ServiceAccount {AGENTS_NAMESPACE}/{name} is in place; the agent's token {valid}"
        ));
        Ok(token)
    }

    /// Records the address for the next `join`. Call this after its test, so that a mistake is not kept.
    pub(crate) async fn record_address(
        &self,
        hub: &Writer,
        live: Option<&ServiceAccount>,
    ) -> Result<(), Failure> {
        let chosen = &self.address.chosen;
        if *chosen == HubAddress::recorded_overrides(live)
            || live.is_some_and(|it| !account::is_made_by_join(it))
        {
            return Ok(());
        }
        apply_object(
            &shared_manager_writer(hub),
            self.account_manifest(live, chosen),
        )
        .await
        .map(drop)
    }

    fn account_manifest(
        &self,
        live: Option<&ServiceAccount>,
        address: &HubAddressOverrides,
    ) -> Value {
        let mut annotations = json!(address);
        let recorded = || Some(live?.annotations().get(keys::CLUSTER_UID)?.as_str());
        if let Some(uid) = self.cluster_uid.or_else(recorded) {
            annotations[keys::CLUSTER_UID] = json!(uid);
        }
        if self.is_short_lived {
            annotations[keys::SHORT_LIVED_TOKEN] = json!("true");
        }
        json!({
            "apiVersion": "v1", "kind": "ServiceAccount", "automountServiceAccountToken": false,
            "metadata": { "name": self.name, "namespace": AGENTS_NAMESPACE, "annotations": annotations,
                          "labels": { (keys::AGENT_ACCOUNT): self.name } },
        })
    }

    /// The metadata of an object that is deleted with the account.
    fn dependent_metadata(&self, prefix: &str, uid: &str) -> Value {
        json!({
            "name": format!("{prefix}-{}", self.name), "namespace": AGENTS_NAMESPACE,
            "ownerReferences": [{ "apiVersion": "v1", "kind": "ServiceAccount", "name": self.name, "uid": uid }],
        })
    }

    /// The agent may renew its own token. The hub may delete this one account, so it needs no right to delete others.
    fn rbac_manifests(&self, uid: &str, is_ours: bool) -> Vec<Value> {
        let grant = |prefix, resource: &str, verbs: &[&str], (namespace, user): (&str, &str)| {
            let (metadata, version) = (self.dependent_metadata(prefix, uid), format!("{RBAC}/v1"));
            let rule = json!({ "apiGroups": [""], "resources": [resource], "resourceNames": [self.name], "verbs": verbs });
            [
                json!({ "apiVersion": version, "kind": "Role", "metadata": metadata, "rules": [rule] }),
                json!({ "apiVersion": version, "kind": "RoleBinding", "metadata": metadata,
                        "roleRef": { "apiGroup": RBAC, "kind": "Role", "name": metadata["name"] },
                        "subjects": [{ "kind": "ServiceAccount", "name": user, "namespace": namespace }] }),
            ]
        };
        let (agent, hub) = (
            (AGENTS_NAMESPACE, self.name),
            (HUB_NAMESPACE, self.hub_account),
        );
        let mut all = grant(AGENT, "serviceaccounts/token", &["create"], agent).to_vec();
        if is_ours {
            all.extend(grant(
                SERVICE_ACCOUNT,
                "serviceaccounts",
                &["get", "delete"],
                hub,
            ));
        }
        all
    }

    /// A token, and the words for its lifetime. Unless the user wants a short one, it does not expire if the hub
    /// grants only short lifetimes.
    async fn issue_token(
        &self,
        request: &AgentInstallRequest<'_>,
        hub: &Writer,
        uid: &str,
    ) -> Result<(String, String), Failure> {
        let now = clock::now();
        let life = if self.is_short_lived {
            lifetime::SHORT
        } else {
            lifetime::LONG
        };
        let token =
            credentials::request_token(hub.client(), AGENTS_NAMESPACE, self.name, life, now).await;
        let token = token.context("requesting a token for the agent")?;
        if !self.is_short_lived && !credentials::is_lasting(&token, now) {
            match self.issue_permanent_token(hub, uid).await {
                Ok(lasting) => {
                    request.print(
                        "warning: the hub issues only short-lived tokens, so the agent has a token that never \
                         expires; to replace it, run this command again with --short-lived-token",
                    );
                    return Ok((lasting, "does not expire".to_owned()));
                }
                Err(error) => request.print(&format!(
                    "warning: the hub issues only short-lived tokens, and creating a permanent one failed: {error}; \
                     if the agent is off for longer than a token lasts, run this command again"
                )),
            }
        }
        let expires = token.expires.strftime("%F %R UTC");
        let valid = format!("is valid until {expires}, and the agent renews it");
        Ok((token.secret, valid))
    }

    async fn issue_permanent_token(&self, hub: &Writer, uid: &str) -> Result<String, Failure> {
        let mut metadata = self.dependent_metadata(AGENT, uid);
        metadata["annotations"] = json!({ "kubernetes.io/service-account.name": self.name });
        let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata,
                             "type": "kubernetes.io/service-account-token" });
        let name = apply_dependent(hub, secret, uid).await?.name_any();
        let until = clock::monotonic() + READY_TIMEOUT;
        let token = wait::poll(until, POLL_INTERVAL / 5, async || {
            let secret: Option<Secret> = hub.get(Some(AGENTS_NAMESPACE), &name).await?;
            Ok(secret.as_ref().and_then(token_secrets::token))
        });
        let token = token.await?;
        token.ok_or_else(|| "the hub did not add a token to the Secret".into())
    }
}

/// All commands apply as one manager, so that each can remove what another has set.
fn shared_manager_writer(hub: &Writer) -> Writer {
    Writer::new(hub.client().clone(), FIELD_MANAGER)
}

async fn create_namespace(hub: &Writer) -> Result<(), Failure> {
    let found = hub.get::<Namespace>(None, AGENTS_NAMESPACE).await;
    if found.context("reading the agents' namespace")?.is_some() {
        return Ok(());
    }
    let mut namespace = Namespace::default();
    namespace.metadata.name = Some(AGENTS_NAMESPACE.to_owned());
    namespace
        .labels_mut()
        .insert(keys::AGENT_ACCOUNTS.to_owned(), "true".to_owned());
    match hub.create(&namespace).await {
        Ok(_) | Err(ApiError::AlreadyExists(_)) => Ok(()),
        Err(error) => Err(api_failure("creating the agents' namespace", &error)),
    }
}

async fn apply_object(hub: &Writer, object: Value) -> Result<DynamicObject, Failure> {
    let object: DynamicObject = serde_json::from_value(object)?;
    let kind = resource_of(&object)?;
    let doing = format!("applying {} {} to the hub", kind.kind, object.name_any());
    hub.apply_dyn(&kind, &object, true).await.context(&doing)
}

/// Like [`apply_object`], but first deletes the object of an earlier account, which the garbage collector is about to
/// delete.
async fn apply_dependent(hub: &Writer, object: Value, uid: &str) -> Result<DynamicObject, Failure> {
    let wanted: DynamicObject = serde_json::from_value(object.clone())?;
    let (kind, name, namespace) = (
        resource_of(&wanted)?,
        wanted.name_any(),
        Some(AGENTS_NAMESPACE),
    );
    let doing = format!("replacing {} {name} on the hub", kind.kind);
    let live = hub.get_dyn(&kind, namespace, &name).await.context(&doing)?;
    if let Some(live) = live.filter(|it| it.owner_references().iter().any(|owner| owner.uid != uid))
    {
        let old = live.uid();
        let deleted = hub.delete_dyn(
            &kind,
            namespace,
            &name,
            old.as_deref(),
            Propagation::Background,
        );
        deleted.await.context(&doing)?;
    }
    apply_object(hub, object).await
}
