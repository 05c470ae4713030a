//! The objects that clusters add to a namespace by themselves. Selection leaves them on the hub, and they don't keep a
//! Namespace from being deleted.

use std::collections::BTreeMap;

/// Annotation on the Secret of a cert-manager Certificate: the Certificate's name.
pub const CERTIFICATE: &str = "cert-manager.io/certificate-name";

/// Which clusters add an object. This decides whether the hub's own copy is placed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AutoCreatedObject {
    /// Every cluster has its own, so it is never placed.
    Always,
    /// Every cluster has one, but people edit it. It is placed if somebody has.
    AsDefault,
    /// It has the CA certificates of a platform or mesh on its own cluster, so it is never placed.
    WithLocalTrust,
    /// A controller makes it from another object, and leaves it behind. It is not placed together with that object.
    FromSource,
    /// Only some clusters add it, and on others a person may write the same. So it is placed like any object.
    OnSomeClusters,
}

/// How an object is recognized.
enum ObjectMatcher {
    Name(&'static str),
    Label(&'static str),
    Annotation(&'static str),
    Any,
}

use AutoCreatedObject::{Always, AsDefault, FromSource, OnSomeClusters, WithLocalTrust};
use ObjectMatcher::{Annotation, Any, Label, Name};

/// The first matching row applies. Rows have no group, because OpenShift serves RoleBindings in two.
#[rustfmt::skip]
const TABLE: [(&str, ObjectMatcher, AutoCreatedObject); 20] = [
    // Kubernetes
    ("ConfigMap", Name("kube-root-ca.crt"), Always),
    ("ServiceAccount", Name("default"), AsDefault),
    ("Secret", Annotation("kubernetes.io/service-account.uid"), OnSomeClusters),
    // Istio
    ("ConfigMap", Name("istio-ca-root-cert"), WithLocalTrust),
    ("ConfigMap", Name("istio-ca-crl"), OnSomeClusters),
    // OpenShift
    ("ConfigMap", Name("openshift-service-ca.crt"), WithLocalTrust),
    ("ServiceAccount", Name("builder"), OnSomeClusters),
    ("ServiceAccount", Name("deployer"), OnSomeClusters),
    ("Secret", Annotation("openshift.io/internal-registry-auth-token.service-account"), OnSomeClusters),
    ("RoleBinding", Name("system:image-pullers"), OnSomeClusters),
    ("RoleBinding", Name("system:image-builders"), OnSomeClusters),
    ("RoleBinding", Name("system:deployers"), OnSomeClusters),
    // OpenShift Pipelines
    ("ServiceAccount", Name("pipeline"), OnSomeClusters),
    ("ConfigMap", Name("config-service-cabundle"), OnSomeClusters),
    ("ConfigMap", Name("config-trusted-cabundle"), OnSomeClusters),
    // Operator Lifecycle Manager
    ("ClusterServiceVersion", Label("olm.copiedFrom"), OnSomeClusters),
    ("PackageManifest", Any, OnSomeClusters),
    // cert-manager and trust-manager
    ("Secret", Annotation(CERTIFICATE), FromSource),
    ("ConfigMap", Label("trust.cert-manager.io/bundle"), OnSomeClusters),
    ("Secret", Label("trust.cert-manager.io/bundle"), OnSomeClusters),
];

/// Which clusters add an object by themselves; none if a person or a placement must have created it.
#[must_use]
pub fn classify_auto_created(
    kind: &str,
    metadata: &kube_core::ObjectMeta,
) -> Option<AutoCreatedObject> {
    let has = |map: &Option<BTreeMap<String, String>>, key: &str| {
        map.as_ref().is_some_and(|map| map.contains_key(key))
    };
    let shows = |sign: &ObjectMatcher| match sign {
        Name(name) => metadata.name.as_deref() == Some(name),
        Label(key) => has(&metadata.labels, key),
        Annotation(key) => has(&metadata.annotations, key),
        Any => true,
    };
    let row = TABLE.iter().find(|row| row.0 == kind && shows(&row.1));
    row.map(|row| row.2)
}

/// Whether controllers of the cluster maintain all objects of a kind, whatever users do.
#[must_use]
pub fn is_controller_managed_kind(group: &str, kind: &str) -> bool {
    matches!(
        (group, kind),
        ("", "Event" | "Endpoints")
            | (
                "events.k8s.io" | "coordination.k8s.io" | "metrics.k8s.io",
                _
            )
            | ("discovery.k8s.io", "EndpointSlice")
    )
}
