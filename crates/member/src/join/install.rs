//! The objects that `join` installs on a member, and how the hub removes them when the cluster has left.
//!
//! The hub can't remove its own rights one by one: with the first, it loses the right to remove the next. So the
//! ClusterRole owns the ServiceAccount and the ClusterRoleBinding, and the cluster's garbage collector removes all
//! three when the hub deletes the ClusterRole. The ClusterRole itself is deleted last (foreground), so that a later
//! `join` can see whether the removal has finished.

use serde_json::{Value, json};
use windlass_api::PLACEMENT_GROUP;
use windlass_api::names::{GUARD, HUB_NAMESPACE, PROPERTIES, SERVICE_ACCOUNT};

/// The rules of `--rights all`: read and write everything that can be placed, including roles with any rights. They
/// omit verbs that are not needed for that, above all impersonation.
#[must_use]
pub fn all_rights() -> Value {
    json!([
        { "apiGroups": ["*"], "resources": ["*"],
          "verbs": ["get", "list", "watch", "create", "update", "patch", "delete"] },
        { "apiGroups": ["rbac.authorization.k8s.io"], "resources": ["roles", "clusterroles"],
          "verbs": ["escalate", "bind"] },
        { "nonResourceURLs": ["/readyz", "/version", "/api", "/api/*", "/apis", "/apis/*"], "verbs": ["get"] },
    ])
}

/// The minimum rights that the hub always needs: for its own inventory and token, for the properties of the cluster,
/// to check whether a namespace or a CRD exists and which objects hold data, and to find out why a workload is not
/// available.
#[must_use]
pub fn own_rights() -> Value {
    let read = json!(["get", "list", "watch"]);
    json!([
        { "apiGroups": [PLACEMENT_GROUP],
          "resources": ["appliedworks", "appliedworks/status", "appliedworks/finalizers"], "verbs": ["*"] },
        { "apiGroups": [""], "resources": ["serviceaccounts/token"], "resourceNames": [SERVICE_ACCOUNT],
          "verbs": ["create"] },
        { "apiGroups": [""], "resources": ["nodes", "pods", "namespaces"], "verbs": read },
        { "apiGroups": [""], "resources": ["configmaps"], "resourceNames": [PROPERTIES], "verbs": read },
        { "apiGroups": ["apiextensions.k8s.io"], "resources": ["customresourcedefinitions"], "verbs": read },
        { "apiGroups": [""], "resources": ["events"], "verbs": ["list"] },
        { "apiGroups": [""], "resources": ["persistentvolumeclaims", "persistentvolumes"], "verbs": ["list", "watch"] },
        { "apiGroups": ["apps"], "resources": ["replicasets", "controllerrevisions"], "verbs": ["list"] },
        { "apiGroups": ["autoscaling"], "resources": ["horizontalpodautoscalers"], "verbs": ["list", "watch"] },
        { "apiGroups": ["rbac.authorization.k8s.io"], "resources": ["clusterroles"],
          "resourceNames": [SERVICE_ACCOUNT], "verbs": ["get", "delete"] },
        { "nonResourceURLs": ["/readyz", "/version", "/api", "/api/*", "/apis", "/apis/*"], "verbs": ["get"] },
    ])
}

/// The progress of [`crate::Member::remove_rights`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rights {
    /// The hub's permissions are being removed. Its ClusterRole still exists.
    Going,
    /// The hub's permissions are removed.
    Gone,
}

/// The objects to apply first, in this order. The ClusterRole is last, because it will own the others.
#[must_use]
pub fn objects(rules: &Value) -> Vec<Value> {
    vec![
        json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": HUB_NAMESPACE } }),
        json!({ "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
                "metadata": { "name": SERVICE_ACCOUNT }, "rules": rules }),
    ]
}

/// An owner reference to the ClusterRole with that UID.
fn cluster_role_owner_refs(role_uid: &str) -> Value {
    json!([{ "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
             "name": SERVICE_ACCOUNT, "uid": role_uid, "blockOwnerDeletion": true }])
}

/// The objects that the ClusterRole with that UID owns, so that they are deleted with it.
#[must_use]
pub fn dependents(role_uid: &str) -> Vec<Value> {
    let owners = cluster_role_owner_refs(role_uid);
    vec![
        json!({ "apiVersion": "v1", "kind": "ServiceAccount",
                "metadata": { "name": SERVICE_ACCOUNT, "namespace": HUB_NAMESPACE, "ownerReferences": owners } }),
        json!({ "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding",
                "metadata": { "name": SERVICE_ACCOUNT, "ownerReferences": owners },
                "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": SERVICE_ACCOUNT },
                "subjects": [{ "kind": "ServiceAccount", "name": SERVICE_ACCOUNT, "namespace": HUB_NAMESPACE }] }),
    ]
}

/// The name of the Role and the RoleBinding of [`token_rights`].
pub const TOKEN_ROLE: &str = "windlass-hub-tokens";

/// The rights to replace a token that does not expire. RBAC can't limit them to those Secrets, whose names vary. So
/// they are not in the ClusterRole, where they would give the hub a token of any account in the cluster.
#[must_use]
pub fn token_rights(role_uid: &str) -> [Value; 2] {
    let metadata = json!({ "name": TOKEN_ROLE, "namespace": HUB_NAMESPACE,
                           "ownerReferences": cluster_role_owner_refs(role_uid) });
    [
        json!({ "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": metadata,
                "rules": [{ "apiGroups": [""], "resources": ["secrets"], "verbs": ["list", "create", "delete"] }] }),
        json!({ "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": metadata,
                "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": TOKEN_ROLE },
                "subjects": [{ "kind": "ServiceAccount", "name": SERVICE_ACCOUNT, "namespace": HUB_NAMESPACE }] }),
    ]
}

/// Policies that stop people from deleting an AppliedWork with everything that it owns, or the CRD with all
/// AppliedWorks. Controllers are exempt: the hub, an agent, and the garbage collector. They require Kubernetes 1.30
/// or newer.
#[must_use]
pub fn guard(role_uid: &str) -> [Value; 2] {
    let metadata = json!({ "name": GUARD, "ownerReferences": cluster_role_owner_refs(role_uid) });
    let of = |group: &str, resource: &str| json!({ "apiGroups": [group], "apiVersions": ["*"], "operations": ["DELETE"], "resources": [resource] });
    let policy = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingAdmissionPolicy", "metadata": metadata,
        "spec": {
            // A policy that can't be evaluated must not block a deletion.
            "failurePolicy": "Ignore",
            "matchConstraints": { "resourceRules": [
                of(PLACEMENT_GROUP, "appliedworks"), of("apiextensions.k8s.io", "customresourcedefinitions"),
            ] },
            "matchConditions": [
                { "name": "by-a-person", "expression": BY_A_PERSON },
                { "name": "of-the-fleet", "expression": format!(
                    "request.resource.resource == 'appliedworks' || request.name == 'appliedworks.{PLACEMENT_GROUP}'") },
            ],
            "validations": [
                { "expression": LETS_GO, "reason": "Forbidden", "messageExpression": format!("'{OWNS}'") },
                { "expression": "request.resource.resource == 'appliedworks'", "reason": "Forbidden",
                  "messageExpression": format!("'{KIND}'") },
            ],
        },
    });
    let binding = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingAdmissionPolicyBinding",
        "metadata": metadata, "spec": { "policyName": GUARD, "validationActions": ["Deny"] },
    });
    [policy, binding]
}

const BY_A_PERSON: &str = "!request.userInfo.username.startsWith('system:serviceaccount:') && \
    request.userInfo.username != 'system:kube-controller-manager'";
/// A CEL expression that allows deleting an AppliedWork if it owns nothing, or if its objects are kept.
const LETS_GO: &str = "request.resource.resource != 'appliedworks' || \
    !has(oldObject.status) || !has(oldObject.status.appliedResources) || \
    size(oldObject.status.appliedResources) == 0 || \
    has(request.options.propagationPolicy) && request.options.propagationPolicy == 'Orphan'";
const OWNS: &str = "deleting this AppliedWork also deletes the objects that a hub placed on this cluster; to keep the \
    objects, add --cascade=orphan; to delete them, delete the placement on the hub";
const KIND: &str = "deleting this CustomResourceDefinition also deletes all AppliedWorks and the objects that hubs \
                    placed on this cluster; first remove the cluster from the fleet: windlass leave NAME; to delete it \
                    anyway, first delete ValidatingAdmissionPolicy windlass-appliedworks";

#[cfg(test)]
mod tests {
    use windlass_objects::manifest::Manifest;

    use windlass_objects::manifest::is_own;

    use super::*;

    #[test]
    fn hubs_own_account_policy_and_crds_are_reserved() {
        const RBAC: &str = "rbac.authorization.k8s.io/v1";
        const CRD: &str = "apiextensions.k8s.io/v1";
        const ADMISSION: &str = "admissionregistration.k8s.io/v1";
        #[rustfmt::skip]
        let rows = [
            (RBAC, "ClusterRole", None, "windlass-hub", true),
            (RBAC, "ClusterRoleBinding", None, "windlass-hub", true),
            (RBAC, "ClusterRole", None, "windlass-hub-2", false),
            (ADMISSION, "ValidatingAdmissionPolicy", None, "windlass-appliedworks", true),
            (ADMISSION, "ValidatingAdmissionPolicyBinding", None, "theirs", false),
            (RBAC, "Role", Some("web"), "windlass-hub", false),
            ("example.com/v1", "ClusterRole", None, "windlass-hub", false),
            ("v1", "ServiceAccount", Some("fleet-system"), "windlass-hub", true),
            ("v1", "ServiceAccount", Some("web"), "windlass-hub", false),
            ("v1", "ServiceAccount", Some("fleet-system"), "other", false),
            (CRD, "CustomResourceDefinition", None, "appliedworks.placement.kubernetes-fleet.io", true),
            (CRD, "CustomResourceDefinition", None, "memberclusters.cluster.kubernetes-fleet.io", true),
            (CRD, "CustomResourceDefinition", None, "things.example.com", false),
            (CRD, "CustomResourceDefinition", None, "a.x.placement.kubernetes-fleet.io", false),
        ];
        for (api, kind, namespace, name, expected) in rows {
            let object = json!({"apiVersion": api, "kind": kind, "metadata": {"name": name, "namespace": namespace}});
            let id = Manifest::of_snapshot(object).id;
            assert_eq!(is_own(&id), expected, "{api} {kind} {namespace:?} {name}");
        }
    }
}
