//! Objects that stay on the hub although their kind is placed.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube_core::GroupVersionKind;
use windlass_api::names::SERVICE_ACCOUNT;
use windlass_api::registry::keys;
use windlass_api::{CLUSTER_GROUP, PLACEMENT_GROUP};
use windlass_objects::added::{self, AutoCreatedObject};

use super::left_out::Reason;
use super::rules::ApiFilter;

/// Label of an EndpointSlice: who maintains it. People who write a slice set a value of their own.
const SLICE_MANAGER: &str = "endpointslice.kubernetes.io/managed-by";
/// The suffix of the [`SLICE_MANAGER`] values that Kubernetes' own controllers use.
const OF_KUBERNETES: &str = "-controller.k8s.io";

impl ApiFilter {
    /// Whether an object is skipped if nothing but its metadata is known. The metadata does not show whether
    /// Endpoints belong to a Service: see [`super::rules::is_endpoints`].
    #[must_use]
    pub fn passes_over(&self, kind: &GroupVersionKind, meta: &ObjectMeta) -> bool {
        self.skips(kind, meta).is_some() || needs_author(kind, meta).is_some()
    }

    /// Why an object is skipped, regardless of who wrote it.
    #[must_use]
    pub fn skips(&self, kind: &GroupVersionKind, meta: &ObjectMeta) -> Option<Reason> {
        if meta.deletion_timestamp.is_some() {
            return Some(Reason::Deleting);
        }
        let name = meta.name.as_deref().unwrap_or_default();
        let (is_skipped, reason) = match (kind.group.as_str(), kind.kind.as_str()) {
            ("apps", "ReplicaSet" | "ControllerRevision") => {
                let owners = meta.owner_references.as_deref().unwrap_or_default();
                (!owners.is_empty(), Reason::ByController)
            }
            ("", kind)
                if added::classify_auto_created(kind, meta) == Some(AutoCreatedObject::Always) =>
            {
                (true, Reason::Everywhere)
            }
            // The hub's own rights and kinds on a member, so that a placement can't remove them.
            ("rbac.authorization.k8s.io", "ClusterRole" | "ClusterRoleBinding") => {
                (name == SERVICE_ACCOUNT, Reason::HubsOwn)
            }
            ("apiextensions.k8s.io", "CustomResourceDefinition") => {
                let group = name.split_once('.').unwrap_or_default().1;
                let is_own = [CLUSTER_GROUP, PLACEMENT_GROUP].contains(&group);
                (is_own, Reason::HubsOwn)
            }
            ("", "Secret") if label(meta, keys::VALUES_FOR).is_some() => (true, Reason::Values),
            // Credentials of member clusters (docs/development/design.md#cluster-credentials).
            ("", "Secret") => {
                let cluster = label(meta, keys::CLUSTER);
                (cluster.is_some(), Reason::Credentials)
            }
            ("", "PersistentVolumeClaim") => (self.hub_runs_workloads, Reason::HubWorkloads),
            ("", "Endpoints") => {
                let manager = label(meta, "endpoints.kubernetes.io/managed-by");
                (manager == Some("endpoint-controller"), Reason::ByController)
            }
            ("discovery.k8s.io", "EndpointSlice") => {
                let manager = label(meta, SLICE_MANAGER).unwrap_or_default();
                (manager.ends_with(OF_KUBERNETES), Reason::ByController)
            }
            _ => return None,
        };
        is_skipped.then_some(reason)
    }
}

/// Why an object is skipped unless a person has written it.
#[must_use]
pub fn needs_author(kind: &GroupVersionKind, meta: &ObjectMeta) -> Option<Reason> {
    let managed = |key| label(meta, key).map(|_| Reason::ByController);
    match (kind.group.as_str(), kind.kind.as_str()) {
        ("", kind)
            if added::classify_auto_created(kind, meta) == Some(AutoCreatedObject::AsDefault) =>
        {
            Some(Reason::Everywhere)
        }
        ("", "Endpoints") => managed("endpoints.kubernetes.io/managed-by"),
        ("discovery.k8s.io", "EndpointSlice") => managed(SLICE_MANAGER),
        _ => None,
    }
}

/// Whether an object is Helm's record of a release. It contains all values and all manifests of the release.
#[must_use]
pub fn is_helm_release(kind: &GroupVersionKind, meta: &ObjectMeta) -> bool {
    let name = meta.name.as_deref().unwrap_or_default();
    kind.group.is_empty()
        && matches!(kind.kind.as_str(), "Secret" | "ConfigMap")
        && name.starts_with("sh.helm.release.v1.")
        && label(meta, "owner") == Some("helm")
}

fn label<'a>(meta: &'a ObjectMeta, key: &str) -> Option<&'a str> {
    meta.labels.as_ref()?.get(key).map(String::as_str)
}
