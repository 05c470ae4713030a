//! The kinds that an API server of each Kubernetes version lists by default, including those of subresources.

/// A group version, the minor version of Kubernetes that added the kinds, the one that removed them, and the kinds. The
/// source is the Kubernetes API deprecation guide.
type BuiltInKinds = (&'static str, u64, u64, &'static [&'static str]);

const ALWAYS: u64 = 0;
const STILL: u64 = u64::MAX;

#[rustfmt::skip]
const KINDS: &[BuiltInKinds] = &[
    ("v1", ALWAYS, STILL, &["Binding", "ConfigMap", "Endpoints", "Event", "LimitRange", "Namespace", "Node",
        "PersistentVolume", "PersistentVolumeClaim", "Pod", "PodTemplate", "ReplicationController", "ResourceQuota",
        "Secret", "Service", "ServiceAccount"]),
    ("v1", ALWAYS, STILL, &["ComponentStatus", "Eviction", "NodeProxyOptions", "PodAttachOptions", "PodExecOptions",
        "PodPortForwardOptions", "PodProxyOptions", "Scale", "ServiceProxyOptions", "TokenRequest"]),
    ("admissionregistration.k8s.io/v1", 16, STILL, &["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"]),
    ("admissionregistration.k8s.io/v1", 30, STILL, &["ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"]),
    ("admissionregistration.k8s.io/v1", 36, STILL, &["MutatingAdmissionPolicy", "MutatingAdmissionPolicyBinding"]),
    ("admissionregistration.k8s.io/v1beta1", ALWAYS, 22, &["MutatingWebhookConfiguration",
        "ValidatingWebhookConfiguration"]),
    ("apiextensions.k8s.io/v1", 16, STILL, &["CustomResourceDefinition"]),
    ("apiextensions.k8s.io/v1beta1", ALWAYS, 22, &["CustomResourceDefinition"]),
    ("apiregistration.k8s.io/v1", ALWAYS, STILL, &["APIService"]),
    ("apiregistration.k8s.io/v1beta1", ALWAYS, 22, &["APIService"]),
    ("apps/v1", ALWAYS, STILL, &["ControllerRevision", "DaemonSet", "Deployment", "ReplicaSet", "Scale",
        "StatefulSet"]),
    ("authentication.k8s.io/v1", ALWAYS, STILL, &["TokenReview"]),
    ("authentication.k8s.io/v1", 28, STILL, &["SelfSubjectReview"]),
    ("authentication.k8s.io/v1beta1", ALWAYS, 22, &["TokenReview"]),
    ("authorization.k8s.io/v1beta1", ALWAYS, 22, &["LocalSubjectAccessReview", "SelfSubjectAccessReview",
        "SelfSubjectRulesReview", "SubjectAccessReview"]),
    ("authorization.k8s.io/v1", ALWAYS, STILL, &["LocalSubjectAccessReview", "SelfSubjectAccessReview",
        "SelfSubjectRulesReview", "SubjectAccessReview"]),
    ("autoscaling/v1", ALWAYS, STILL, &["HorizontalPodAutoscaler"]),
    ("autoscaling/v2", 23, STILL, &["HorizontalPodAutoscaler"]),
    ("autoscaling/v2beta1", ALWAYS, 25, &["HorizontalPodAutoscaler"]),
    ("autoscaling/v2beta2", ALWAYS, 26, &["HorizontalPodAutoscaler"]),
    ("batch/v1", ALWAYS, STILL, &["Job"]),
    ("batch/v1", 21, STILL, &["CronJob"]),
    ("batch/v1beta1", ALWAYS, 25, &["CronJob"]),
    ("certificates.k8s.io/v1", 19, STILL, &["CertificateSigningRequest"]),
    ("certificates.k8s.io/v1", 37, STILL, &["ClusterTrustBundle", "PodCertificateRequest"]),
    ("certificates.k8s.io/v1beta1", ALWAYS, 22, &["CertificateSigningRequest"]),
    ("coordination.k8s.io/v1", ALWAYS, STILL, &["Lease"]),
    ("coordination.k8s.io/v1beta1", ALWAYS, 22, &["Lease"]),
    ("discovery.k8s.io/v1", 21, STILL, &["EndpointSlice"]),
    ("discovery.k8s.io/v1beta1", ALWAYS, 25, &["EndpointSlice"]),
    ("events.k8s.io/v1", 19, STILL, &["Event"]),
    ("events.k8s.io/v1beta1", ALWAYS, 25, &["Event"]),
    ("extensions/v1beta1", ALWAYS, 22, &["Ingress"]),
    ("flowcontrol.apiserver.k8s.io/v1", 29, STILL, &["FlowSchema", "PriorityLevelConfiguration"]),
    ("flowcontrol.apiserver.k8s.io/v1beta1", 20, 26, &["FlowSchema", "PriorityLevelConfiguration"]),
    ("flowcontrol.apiserver.k8s.io/v1beta2", 23, 29, &["FlowSchema", "PriorityLevelConfiguration"]),
    ("flowcontrol.apiserver.k8s.io/v1beta3", 26, 32, &["FlowSchema", "PriorityLevelConfiguration"]),
    ("networking.k8s.io/v1", ALWAYS, STILL, &["NetworkPolicy"]),
    ("networking.k8s.io/v1", 19, STILL, &["Ingress", "IngressClass"]),
    ("networking.k8s.io/v1", 33, STILL, &["IPAddress", "ServiceCIDR"]),
    ("networking.k8s.io/v1beta1", ALWAYS, 22, &["Ingress", "IngressClass"]),
    ("node.k8s.io/v1", 20, STILL, &["RuntimeClass"]),
    ("node.k8s.io/v1beta1", ALWAYS, 25, &["RuntimeClass"]),
    ("policy/v1", 21, STILL, &["PodDisruptionBudget"]),
    ("policy/v1beta1", ALWAYS, 25, &["PodDisruptionBudget", "PodSecurityPolicy"]),
    ("rbac.authorization.k8s.io/v1", ALWAYS, STILL, &["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"]),
    ("rbac.authorization.k8s.io/v1beta1", ALWAYS, 22, &["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"]),
    ("resource.k8s.io/v1", 34, STILL, &["DeviceClass", "ResourceClaim", "ResourceClaimTemplate", "ResourceSlice"]),
    ("resource.k8s.io/v1", 37, STILL, &["DeviceTaintRule"]),
    ("scheduling.k8s.io/v1", ALWAYS, STILL, &["PriorityClass"]),
    ("scheduling.k8s.io/v1beta1", ALWAYS, 22, &["PriorityClass"]),
    ("storage.k8s.io/v1", ALWAYS, STILL, &["CSIDriver", "CSINode", "StorageClass", "VolumeAttachment"]),
    ("storage.k8s.io/v1", 24, STILL, &["CSIStorageCapacity"]),
    ("storage.k8s.io/v1", 34, STILL, &["VolumeAttributesClass"]),
    ("storage.k8s.io/v1beta1", ALWAYS, 22, &["CSIDriver", "CSINode", "StorageClass", "VolumeAttachment"]),
    ("storage.k8s.io/v1beta1", 21, 27, &["CSIStorageCapacity"]),
    ("storagemigration.k8s.io/v1", 37, STILL, &["StorageVersionMigration"]),
];

/// The newest Kubernetes version that the table covers. Charts are rendered for it unless the Addon sets another.
pub(crate) const NEWEST: &str = "1.37";

/// Returns the built-in kinds of a minor version of Kubernetes, as `group/version/Kind`.
pub(crate) fn built_in_kinds(minor: u64) -> Vec<String> {
    let rows = KINDS
        .iter()
        .filter(|(_, from, until, _)| (*from..*until).contains(&minor));
    rows.flat_map(|(api, _, _, kinds)| kinds.iter().map(move |kind| format!("{api}/{kind}")))
        .collect()
}

/// An API version that has or had a built-in kind.
pub struct KindVersion {
    pub api_version: &'static str,
    pub kind: &'static str,
    /// The minor version of Kubernetes that added it.
    pub added: u64,
    /// The minor version of Kubernetes that removed it.
    pub removed: Option<u64>,
}

/// All versions of the built-in kinds.
pub fn kind_versions() -> impl Iterator<Item = KindVersion> {
    KINDS
        .iter()
        .flat_map(|&(api_version, added, until, kinds)| {
            kinds.iter().map(move |kind| KindVersion {
                api_version,
                kind,
                added,
                removed: Some(until).filter(|it| *it != STILL),
            })
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn built_in_kinds_depend_on_the_kubernetes_version() {
        for (version, kind, expected) in [
            (37, "policy/v1/PodDisruptionBudget", true),
            (37, "policy/v1beta1/PodDisruptionBudget", false),
            (37, "v1/Pod", true),
            (37, "certificates.k8s.io/v1/ClusterTrustBundle", true),
            (37, "certificates.k8s.io/v1/PodCertificateRequest", true),
            (37, "resource.k8s.io/v1/DeviceTaintRule", true),
            (
                37,
                "storagemigration.k8s.io/v1/StorageVersionMigration",
                true,
            ),
            (36, "resource.k8s.io/v1/DeviceTaintRule", false),
            (20, "policy/v1/PodDisruptionBudget", false),
            (24, "policy/v1beta1/PodDisruptionBudget", true),
            (25, "policy/v1beta1/PodDisruptionBudget", false),
            (34, "resource.k8s.io/v1/ResourceClaim", true),
            (33, "resource.k8s.io/v1/ResourceClaim", false),
        ] {
            let has = built_in_kinds(version).iter().any(|known| known == kind);
            assert_eq!(has, expected, "{version} {kind}");
        }
    }
}
