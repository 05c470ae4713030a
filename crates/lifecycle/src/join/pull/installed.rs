//! An agent that is installed on a member: whose it is, and how to uninstall it.
//!
//! The agent never uninstalls itself. A hub also tells it to leave by accident, for example if somebody deletes the
//! CRD of MemberClusters, and it must then be able to join again.

use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::api::rbac::v1::ClusterRole;
use kube::ResourceExt;
use kube::api::{Api, GroupVersionKind, ListParams};
use kube::core::ApiResource;
use serde_json::{Value, json};
use windlass_api::member::MemberCluster;
use windlass_api::names::{AGENT, GUARD, HUB_NAMESPACE};
use windlass_api::registry::keys;
use windlass_api::registry::keys::{HUB_UID, WORK_COPY};
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::{ApiError, Propagation, Writer};
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::stdio::print_line;
use windlass_plan::works::agent::AgentKind;

use super::super::FIELD_MANAGER;
use super::super::identity::{JoinCandidate, second_name_error};
use crate::fleet;

/// The Secret in which the agent stores its renewed token.
const TOKEN_SECRET: &str = "windlass-agent-token";

const RBAC: &str = "rbac.authorization.k8s.io";
const ADMISSION: &str = "admissionregistration.k8s.io";
/// The objects to delete first, as group, kind, namespace and name. Without its account, a Pod that is still ending
/// can't create anything again.
const PARTS: [(&str, &str, Option<&str>, &str); 8] = [
    ("apps", "Deployment", Some(HUB_NAMESPACE), AGENT),
    (RBAC, "ClusterRoleBinding", None, AGENT),
    (RBAC, "RoleBinding", Some(HUB_NAMESPACE), AGENT),
    ("", "ServiceAccount", Some(HUB_NAMESPACE), AGENT),
    (RBAC, "Role", Some(HUB_NAMESPACE), AGENT),
    ("", "Secret", Some(HUB_NAMESPACE), AGENT),
    ("", "Secret", Some(HUB_NAMESPACE), TOKEN_SECRET),
    ("coordination.k8s.io", "Lease", Some(HUB_NAMESPACE), AGENT),
];

/// Whose agent it is. The record is on the agent's ClusterRole, which is created first and deleted last.
pub(crate) struct AgentOwner {
    pub(super) cluster: String,
    /// The UID of the hub's namespace `kube-system`.
    pub(super) hub_uid: String,
    pub(super) hub_server: String,
}

impl AgentOwner {
    pub(super) async fn read(member: &Writer) -> Result<Option<Self>, Failure> {
        let role = member.get::<ClusterRole>(None, AGENT).await;
        let role = role.context("checking whether the member has an agent")?;
        Ok(role.and_then(|role| {
            let annotation = |key: &str| role.annotations().get(key).cloned();
            Some(Self {
                cluster: annotation(keys::CLUSTER_NAME)?,
                hub_uid: annotation(HUB_UID)?,
                hub_server: annotation(keys::HUB_SERVER)?,
            })
        }))
    }

    /// The address of the hub that a member's agent works for, if the record shows that its UID is not `hub_uid`.
    pub(crate) async fn other_hub_address(member: &Writer, hub_uid: &str) -> Option<String> {
        let record = Self::read(member).await.ok()??;
        (record.hub_uid != hub_uid).then_some(record.hub_server)
    }

    pub(super) fn annotations(&self) -> Value {
        json!({ keys::CLUSTER_NAME: self.cluster, HUB_UID: self.hub_uid, keys::HUB_SERVER: self.hub_server })
    }

    /// Fails if the agent works for another hub, or for this hub (`is_ours`) under another name.
    pub(super) async fn refuse_other_owner(
        &self,
        hub: &Writer,
        name: &str,
        is_ours: bool,
        take_over: bool,
    ) -> Result<(), Failure> {
        let other = &self.cluster;
        if !is_ours && !take_over {
            return Err(format!(
                "{name} has the agent of another hub, {} (UID {} of its namespace kube-system), where its name is \
                 {other}; nothing was changed there. To let this hub manage {name} instead, run this command again \
                 with --take-over: the other hub then reports the cluster as unreachable",
                self.hub_server, self.hub_uid
            )
            .into());
        }
        if is_ours && other != name && fleet::get_cluster(hub, other).await?.is_some() {
            return Err(second_name_error(other));
        }
        Ok(())
    }
}

/// Whether a member that joins in push mode has an agent, which must be uninstalled. Fails if it is still in use.
pub(in crate::join) async fn has_leftover_agent(
    hub: &Writer,
    member: &Writer,
    name: &str,
    take_over: bool,
) -> Result<bool, Failure> {
    let Some(record) = AgentOwner::read(member).await? else {
        return Ok(false);
    };
    let is_ours = record.hub_uid == fleet::hub_uid(hub).await?;
    record
        .refuse_other_owner(hub, name, is_ours, take_over)
        .await?;
    Ok(true)
}

/// Checks that a cluster that changes to push mode is the one with the agent. After `--print`, the hub has no UID for it.
pub(crate) async fn check_for_push(
    hub: &Writer,
    candidate: &mut JoinCandidate,
    known: &MemberCluster,
    take_over: bool,
    replace: bool,
) -> Result<(), Failure> {
    let name = known.name_any();
    let has_agent = has_leftover_agent(hub, &candidate.member, &name, take_over).await?;
    let agents = known
        .status
        .as_ref()
        .and_then(|it| it.agent_status.as_deref());
    if has_agent || AgentKind::of(agents) != Some(AgentKind::Windlass) {
        return Ok(());
    }
    candidate
        .check_without_installed_agent(hub, known, replace)
        .await
}

/// Uninstalls the agent that this hub has installed for `name`. Returns false if the member has no such agent.
pub(crate) async fn uninstall_if_ours(
    hub: &Writer,
    member: &Files,
    name: &str,
) -> Result<bool, Failure> {
    let member = &Writer::new(
        windlass_frontend::connect(member.read()?).await?,
        FIELD_MANAGER,
    );
    let (record, hub_uid) = (AgentOwner::read(member).await?, fleet::hub_uid(hub).await?);
    if !record.is_some_and(|record| record.cluster == name && record.hub_uid == hub_uid) {
        return Ok(false);
    }
    uninstall_if_present(member, name).await
}

/// Uninstalls the agent from a member whose identity is checked. Returns false if it has none.
pub(crate) async fn uninstall_if_present(member: &Writer, name: &str) -> Result<bool, Failure> {
    if AgentOwner::read(member).await?.is_none() {
        return Ok(false);
    }
    uninstall(member).await?;
    print_line(&format!("{name}: the agent is uninstalled"));
    Ok(true)
}

/// Deletes the agent's objects. The namespace, the CRD, the AppliedWorks and the placed objects stay.
pub(in crate::join) async fn uninstall(member: &Writer) -> Result<(), Failure> {
    for (group, kind, namespace, name) in PARTS {
        delete(member, &resource(group, kind), namespace, name).await?;
    }
    let secrets: Api<Secret> = Api::namespaced(member.client().clone(), HUB_NAMESPACE);
    let only_copies = ListParams::default().labels(WORK_COPY);
    let copies = secrets.list_metadata(&only_copies).await;
    let copies = copies.map_err(ApiError::from_kube);
    for copy in copies.context("listing the agent's copies of Works")? {
        let (kind, name) = (resource("", "Secret"), copy.name_any());
        delete(member, &kind, Some(HUB_NAMESPACE), &name).await?;
    }
    for kind in [
        "ValidatingAdmissionPolicyBinding",
        "ValidatingAdmissionPolicy",
    ] {
        let kind = resource(ADMISSION, kind);
        let live = member.get_dyn(&kind, None, GUARD).await;
        // In push mode, the hub's ClusterRole owns the policy.
        if live.is_ok_and(|live| live.is_some_and(|it| it.owner_references().is_empty())) {
            delete(member, &kind, None, GUARD).await?;
        }
    }
    delete(member, &resource(RBAC, "ClusterRole"), None, AGENT).await
}

fn resource(group: &str, kind: &str) -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk(group, "v1", kind))
}

async fn delete(
    member: &Writer,
    kind: &ApiResource,
    namespace: Option<&str>,
    name: &str,
) -> Result<(), Failure> {
    let deleted = member.delete_dyn(kind, namespace, name, None, Propagation::Background);
    match deleted.await {
        Err(ApiError::NotFound(_)) => Ok(()),
        result => result.context(&format!("deleting {} {name} on the member", kind.kind)),
    }
}

/// The commands that uninstall the agent. They delete no app.
pub(crate) fn uninstall_commands() -> String {
    format!(
        "  kubectl delete deployment,serviceaccount,role,rolebinding,secret,lease {AGENT} -n {HUB_NAMESPACE} \
         --ignore-not-found\n  \
         kubectl delete secret {TOKEN_SECRET} -n {HUB_NAMESPACE} --ignore-not-found\n  \
         kubectl delete secret -l {WORK_COPY} -n {HUB_NAMESPACE}\n  \
         kubectl delete clusterrolebinding,clusterrole {AGENT}"
    )
}

/// The warning about the agent on a replaced cluster.
pub(crate) fn replaced_cluster_warning(name: &str) -> String {
    format!(
        "warning: {name} was another cluster before. Its agent has lost its access to the hub, and nothing was changed \
         there: its apps keep running. If it still exists, uninstall the agent and release the apps there with:\n{}\n  \
         kubectl delete appliedworks --all --cascade=orphan",
        uninstall_commands()
    )
}
