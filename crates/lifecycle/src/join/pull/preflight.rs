//! Checks the user's rights before anything is written, so that one message names all that are missing.

use futures::future::join_all;
use k8s_openapi::api::authorization::v1::ResourceAttributes;
use k8s_openapi::api::core::v1::{Namespace, ServiceAccount};
use k8s_openapi::api::rbac::v1::ClusterRole;
use kube::api::DynamicObject;
use kube::core::ApiResource;
use serde_json::Value;
use windlass_api::names::{AGENTS_NAMESPACE, HUB_NAMESPACE};
use windlass_api::{CLUSTER_GROUP, PLACEMENT_GROUP};
use windlass_cluster::{ApiError, Writer};
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::is_denied;

use super::AgentInstallRequest;
use super::manifests::{RBAC, cluster_role};

/// API group, resource, namespace (empty for all) and verbs.
type RequiredPermission = (
    &'static str,
    &'static str,
    &'static str,
    &'static [&'static str],
);

const APPLY: &[&str] = &["create", "patch"];
const GET_AND_APPLY: &[&str] = &["get", "create", "patch"];

const ON_HUB: [RequiredPermission; 8] = [
    (
        CLUSTER_GROUP,
        "memberclusters",
        "",
        &["get", "list", "create", "update"],
    ),
    (CLUSTER_GROUP, "internalmemberclusters", "", &["get"]),
    ("", "namespaces", "", &["get"]),
    ("", "configmaps", HUB_NAMESPACE, &["get"]),
    // The user must have the rights that the account and the hub get.
    (
        "",
        "serviceaccounts",
        AGENTS_NAMESPACE,
        &["get", "create", "patch", "delete"],
    ),
    ("", "serviceaccounts/token", AGENTS_NAMESPACE, &["create"]),
    (RBAC, "roles", AGENTS_NAMESPACE, GET_AND_APPLY),
    (RBAC, "rolebindings", AGENTS_NAMESPACE, GET_AND_APPLY),
];

const ON_MEMBER: [RequiredPermission; 10] = [
    ("", "namespaces", "", APPLY),
    (
        "apiextensions.k8s.io",
        "customresourcedefinitions",
        "",
        APPLY,
    ),
    (PLACEMENT_GROUP, "appliedworks", "", &["get", "list"]),
    (RBAC, "clusterroles", "", GET_AND_APPLY),
    (RBAC, "clusterrolebindings", "", APPLY),
    (RBAC, "roles", HUB_NAMESPACE, APPLY),
    (RBAC, "rolebindings", HUB_NAMESPACE, APPLY),
    ("", "serviceaccounts", HUB_NAMESPACE, APPLY),
    ("", "secrets", HUB_NAMESPACE, APPLY),
    (
        "apps",
        "deployments",
        HUB_NAMESPACE,
        &["get", "list", "create", "patch"],
    ),
];

/// Fails if the user lacks a right on the hub or on the member. `rules` are the agent's rights on the member.
pub(super) async fn check_permissions(
    request: &AgentInstallRequest<'_>,
    member: Option<&Writer>,
    rules: &Value,
) -> Result<(), Failure> {
    let mut problems = Vec::new();
    let mut on_hub = missing_permissions(request.hub, &ON_HUB).await;
    on_hub.extend(account_dry_run_error(request.hub, request.name).await);
    problems.extend(on_hub.iter().map(|right| format!("on the hub: {right}")));
    if let Some(member) = member {
        let mut on_member = missing_permissions(member, &ON_MEMBER).await;
        if on_member.is_empty() {
            on_member.extend(role_dry_run_error(member, rules).await);
        }
        problems.extend(
            on_member
                .iter()
                .map(|right| format!("on the member: {right}")),
        );
    }
    if problems.is_empty() {
        return Ok(());
    }
    Err(format!(
        "you lack rights to install the agent of {}, so nothing was changed; use an administrator's kubeconfig, or ask \
         for these:\n  {}",
        request.name,
        problems.join("\n  ")
    )
    .into())
}

async fn missing_permissions(server: &Writer, needs: &[RequiredPermission]) -> Vec<String> {
    let mut missing = Vec::new();
    for &(group, resource, namespace, verbs) in needs {
        let (plural, subresource) = resource.split_once('/').unwrap_or((resource, ""));
        let some = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let right = |verb: &str| ResourceAttributes {
            group: some(group),
            resource: some(plural),
            subresource: some(subresource),
            namespace: some(namespace),
            verb: some(verb),
            ..ResourceAttributes::default()
        };
        let reviews = Vec::from_iter(verbs.iter().map(|verb| is_denied(server, right(verb))));
        let answers = verbs.iter().zip(join_all(reviews).await);
        let denied: Vec<&str> = answers
            .filter_map(|(verb, no)| no.then_some(*verb))
            .collect();
        let denied = denied.join(", ");
        match namespace {
            _ if denied.is_empty() => {}
            "" => missing.push(format!("{denied} {resource}")),
            _ => missing.push(format!("{denied} {resource} in namespace {namespace}")),
        }
    }
    missing
}

/// Tries the first write for the account in a dry run, because only that also asks the guard rails.
async fn account_dry_run_error(hub: &Writer, name: &str) -> Option<String> {
    let namespace = hub.get::<Namespace>(None, AGENTS_NAMESPACE).await.ok()?;
    let (kind, name, what) = match namespace {
        None => (
            ApiResource::erase::<Namespace>(&()),
            AGENTS_NAMESPACE,
            "create",
        ),
        Some(_) => (ApiResource::erase::<ServiceAccount>(&()), name, "write in"),
    };
    let mut object = DynamicObject::new(name, &kind);
    object.metadata.namespace = namespace.and_then(|it| it.metadata.name);
    match hub.check_create_dyn(&kind, &object).await {
        Err(ApiError::Rejected(why)) => {
            Some(format!("{what} namespace {AGENTS_NAMESPACE} ({why})"))
        }
        _ => None,
    }
}

/// Tries the agent's ClusterRole in a dry run, because users can grant only rights that they have.
async fn role_dry_run_error(member: &Writer, rules: &Value) -> Option<String> {
    let role = serde_json::from_value(cluster_role(rules)).ok()?;
    let kind = ApiResource::erase::<ClusterRole>(&());
    match member.check_apply_dyn(&kind, &role, true).await {
        Err(ApiError::Rejected(why)) => Some(format!("grant the agent its rights ({why})")),
        _ => None,
    }
}
