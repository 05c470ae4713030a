//! The order in which kinds are applied: kinds that others depend on come first.

use windlass_objects::manifest::ManifestId;

/// Groups whose kinds have a wave. Kinds of the same name in other groups are last.
const GROUPS: [&str; 12] = [
    "",
    "networking.k8s.io",
    "scheduling.k8s.io",
    "policy",
    "storage.k8s.io",
    "apiextensions.k8s.io",
    "rbac.authorization.k8s.io",
    "apps",
    "autoscaling",
    "apiregistration.k8s.io",
    "admissionregistration.k8s.io",
    "batch",
];

/// Wave of all other kinds, including custom resources.
pub(crate) const LAST: u16 = 999;

/// Wave of webhook configurations and APIServices.
pub(crate) const WEBHOOKS: u16 = 6;

/// The wave of a kind; lower ones are applied first and removed last.
#[must_use]
pub(crate) fn wave(id: &ManifestId) -> u16 {
    if !GROUPS.contains(&id.group.as_str()) {
        return LAST;
    }
    match id.kind.as_str() {
        "Namespace" | "PriorityClass" => 0,
        // A Secret that requests a token is deleted if its ServiceAccount does not exist.
        "ServiceAccount" => 1,
        "NetworkPolicy"
        | "ResourceQuota"
        | "LimitRange"
        | "PodDisruptionBudget"
        | "Secret"
        | "ConfigMap"
        | "StorageClass"
        | "PersistentVolume"
        | "PersistentVolumeClaim"
        | "CustomResourceDefinition"
        | "IngressClass" => 2,
        "ClusterRole" | "Role" => 3,
        "ClusterRoleBinding" | "RoleBinding" => 4,
        "Service"
        | "DaemonSet"
        | "Pod"
        | "ReplicationController"
        | "ReplicaSet"
        | "Deployment"
        | "HorizontalPodAutoscaler"
        | "StatefulSet"
        | "Job"
        | "CronJob"
        | "Ingress" => 5,
        "APIService" | "ValidatingWebhookConfiguration" | "MutatingWebhookConfiguration" => {
            WEBHOOKS
        }
        _ => LAST,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::id_for;

    #[test]
    fn kinds_are_applied_after_their_dependencies() {
        for (group, kind, expected) in [
            ("", "Namespace", 0),
            ("", "ServiceAccount", 1),
            ("", "ConfigMap", 2),
            ("apiextensions.k8s.io", "CustomResourceDefinition", 2),
            ("rbac.authorization.k8s.io", "Role", 3),
            ("rbac.authorization.k8s.io", "RoleBinding", 4),
            ("apps", "Deployment", 5),
            ("apiregistration.k8s.io", "APIService", 6),
            ("example.com", "Service", LAST),
            ("", "Unheard", LAST),
        ] {
            let id = id_for(&format!("{group}/v1"), kind);
            assert_eq!(wave(&id), expected, "{group}/{kind}");
        }
    }
}
