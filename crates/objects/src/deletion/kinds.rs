//! What the kind of an object says about its deletion.

use serde_json::Value;
use windlass_api::gitops::objects::group_of;

use crate::manifest::ManifestId;

/// Whether deleting an object may delete data that the hub can't restore. The cluster may know of more such objects
/// ([`crate::volumes`]).
#[must_use]
pub fn holds_data(id: &ManifestId, object: &Value) -> bool {
    match (id.group.as_str(), id.kind.as_str()) {
        ("", "PersistentVolumeClaim" | "PersistentVolume") => true,
        ("apps", "StatefulSet") => {
            object["spec"]["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] == "Delete"
        }
        _ => is_volume_snapshot(id) || is_container(id),
    }
}

fn is_volume_snapshot(id: &ManifestId) -> bool {
    id.group == "snapshot.storage.k8s.io"
        && matches!(id.kind.as_str(), "VolumeSnapshot" | "VolumeSnapshotContent")
}

/// Whether deleting an object may delete data although it owns no claim. A cluster's own Argo CD or Flux prunes all that
/// a deleted applier has applied.
#[must_use]
pub fn may_hold_data_without_claims(id: &ManifestId) -> bool {
    let appliers = [
        "Kustomization",
        "HelmRelease",
        "Application",
        "ApplicationSet",
    ];
    is_volume_snapshot(id)
        || appliers.contains(&id.kind.as_str()) && group_of(&id.kind) == Some(&id.group)
}

/// Whether an object contains others that are deleted with it.
#[must_use]
pub fn is_container(id: &ManifestId) -> bool {
    is_crd(id) || id.group.is_empty() && id.kind == "Namespace"
}

/// Whether the deletion of an object depends on what is in it. The content of a volume is its claim.
#[must_use]
pub fn has_contents(id: &ManifestId) -> bool {
    is_container(id) || id.group.is_empty() && id.kind == "PersistentVolume"
}

/// Whether an object is in this Namespace, or is an instance of this CustomResourceDefinition.
#[must_use]
pub fn contains(container: &ManifestId, object: &Value, id: &ManifestId) -> bool {
    let spec = &object["spec"];
    match container.kind.as_str() {
        "Namespace" => id.namespace.as_ref() == Some(&container.name),
        _ => spec["group"] == id.group && spec["names"]["kind"] == id.kind,
    }
}

/// Whether the object is a CustomResourceDefinition.
#[must_use]
pub fn is_crd(id: &ManifestId) -> bool {
    id.group == "apiextensions.k8s.io" && id.kind == "CustomResourceDefinition"
}

/// Whether the object is a Job of the `batch` group.
#[must_use]
pub fn is_job(id: &ManifestId) -> bool {
    id.group == "batch" && id.kind == "Job"
}

/// Whether the availability of an object shows that the Pods of the earlier version are gone. Custom resources count,
/// because many of them run Pods.
#[must_use]
pub fn is_workload(id: &ManifestId) -> bool {
    match id.group.as_str() {
        "" => matches!(id.kind.as_str(), "Pod" | "ReplicationController"),
        "apps" | "batch" => true,
        "autoscaling" | "policy" => false,
        group => !group.ends_with(".k8s.io"),
    }
}

/// Whether a Pod that refers to the object can't start without it.
#[must_use]
pub fn is_pod_dependency(id: &ManifestId) -> bool {
    id.group.is_empty() && matches!(id.kind.as_str(), "ConfigMap" | "Secret" | "ServiceAccount")
}

/// Whether an object serves users, or is needed by a workload that does.
pub(super) fn is_needed_for_serving(id: &ManifestId) -> bool {
    let is_needed = matches!(
        (id.group.as_str(), id.kind.as_str()),
        ("", "Service" | "Endpoints")
            | ("discovery.k8s.io", "EndpointSlice")
            | ("rbac.authorization.k8s.io" | "gateway.networking.k8s.io", _)
            | ("networking.k8s.io", "Ingress" | "IngressClass")
            | ("autoscaling", "HorizontalPodAutoscaler")
            | ("scheduling.k8s.io", "PriorityClass")
            | ("node.k8s.io", "RuntimeClass")
    );
    (is_workload(id) || is_pod_dependency(id) || is_needed) && !can_block_other_objects(id)
}

/// Whether an object can keep others from working, so that a revert must be able to remove it. Of a custom resource,
/// only the name of its kind or group tells that.
#[must_use]
pub fn can_block_other_objects(id: &ManifestId) -> bool {
    const ENDINGS: [&str; 8] = [
        "Policy",
        "PolicyBinding",
        "Quota",
        "LimitRange",
        "DisruptionBudget",
        "WebhookConfiguration",
        "Constraints",
        "Authentication",
    ];
    const GROUPS: [&str; 6] = [
        "admissionregistration.k8s.io",
        "apiregistration.k8s.io",
        "gatekeeper.sh",
        "kyverno.io",
        "policies.kubewarden.io",
        "security.istio.io",
    ];
    let is_in = |group: &&str| {
        let rest = id.group.strip_suffix(*group);
        rest.is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
    };
    // KEDA's scalers need these to log in.
    let is_credential = id.group == "keda.sh";
    ENDINGS.iter().any(|it| id.kind.ends_with(it)) && !is_credential || GROUPS.iter().any(is_in)
}
