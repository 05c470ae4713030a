//! Data that software other than Kubernetes writes into objects and that is valid only on its own cluster.
//!
//! | what stays on the hub | how the hub recognizes it |
//! |---|---|
//! | the CA certificates that cert-manager or OpenShift puts into an object | the annotation that requests them |
//! | the user IDs and SELinux labels that OpenShift gives a namespace | managed fields |
//! | the project of a namespace in Rancher | the names of its labels and annotations |
//! | the Secret of a certificate | cert-manager's annotation names a Certificate that is selected, too |
//! | ConfigMaps with CA certificates that Istio and OpenShift put into each namespace | [`windlass_objects::added`] |

use std::collections::HashSet;

use kube_core::{GroupVersionKind, ResourceExt};
use serde_json::Value;
use windlass_objects::added::{self, AutoCreatedObject};
use windlass_status::kubefleet::is_namespace;

use super::chosen::{Chosen, Meta};
use super::sanitise::remove_keys;
use super::written::{Written, take_off};

/// Annotations that request a CA certificate from a controller. Each cluster has its own CA.
const ASK_FOR_CA: [&str; 4] = [
    "cert-manager.io/inject-ca-from",
    "cert-manager.io/inject-ca-from-secret",
    "cert-manager.io/inject-apiserver-ca",
    OPENSHIFT_CA,
];
/// OpenShift's annotation that requests a CA certificate. It also applies to ConfigMaps.
const OPENSHIFT_CA: &str = "service.beta.openshift.io/inject-cabundle";
/// Prefixes of Rancher's labels and annotations on a Namespace.
const RANCHER: [&str; 3] = [
    "field.cattle.io/projectId",
    "lifecycle.cattle.io/",
    "cattle.io/status",
];

/// Whether an object may contain cluster-specific data from cert-manager, OpenShift or Rancher.
pub(crate) fn has_any(object: &Value, written: &Written) -> bool {
    let asks = ASK_FOR_CA.iter().any(|name| has_annotation(object, name));
    asks || !written.by_others.is_empty() || (is_namespace(object) && has_rancher_metadata(object))
}

/// Removes the cluster-specific data of cert-manager, OpenShift and Rancher.
pub(crate) fn forget(object: &mut Value, written: &Written) {
    if ASK_FOR_CA.iter().any(|name| has_annotation(object, name)) {
        strip_injected_ca(object);
    }
    if let Some(map) = object.as_object_mut() {
        take_off(map, &written.by_others);
    }
    if is_namespace(object)
        && let Some(Value::Object(metadata)) = object.get_mut("metadata")
    {
        remove_keys(metadata, "labels", is_rancher_key);
        remove_keys(metadata, "annotations", is_rancher_key);
    }
}

fn is_rancher_key(name: &str) -> bool {
    RANCHER.iter().any(|start| name.starts_with(start))
}

fn has_rancher_metadata(object: &Value) -> bool {
    ["/metadata/labels", "/metadata/annotations"]
        .iter()
        .filter_map(|field| object.pointer(field)?.as_object())
        .any(|names| names.keys().any(|name| is_rancher_key(name)))
}

fn has_annotation(object: &Value, name: &str) -> bool {
    let annotations = object.pointer("/metadata/annotations");
    annotations.is_some_and(|annotations| annotations.get(name).is_some())
}

fn strip_injected_ca(object: &mut Value) {
    let of_config = has_annotation(object, OPENSHIFT_CA).then_some(("/data", "service-ca.crt"));
    let bundles = ["/spec", "/spec/conversion/webhook/clientConfig"];
    let places = bundles.map(|parent| (parent, "caBundle"));
    for (parent, field) in places.into_iter().chain(of_config) {
        remove(object.pointer_mut(parent), field);
    }
    let webhooks = object.get_mut("webhooks").and_then(Value::as_array_mut);
    for webhook in webhooks.into_iter().flatten() {
        remove(webhook.get_mut("clientConfig"), "caBundle");
    }
}

fn remove(parent: Option<&mut Value>, field: &str) {
    if let Some(parent) = parent.and_then(Value::as_object_mut) {
        parent.remove(field);
    }
}

/// The selected Certificates of cert-manager: their namespaces and names.
pub struct Certificates(HashSet<(Option<String>, String)>);

impl Certificates {
    /// Collects the Certificates among the selected objects.
    #[must_use]
    pub fn among(chosen: &[Chosen]) -> Self {
        let is =
            |kind: &GroupVersionKind| kind.group == "cert-manager.io" && kind.kind == "Certificate";
        let of_kind = chosen.iter().filter(|chosen| is(&chosen.kind));
        let metas = of_kind.flat_map(|chosen| &chosen.metas);
        Self(
            metas
                .map(|meta| (meta.namespace(), meta.name_any()))
                .collect(),
        )
    }

    /// Whether each cluster creates an object by itself once all selected objects exist.
    pub fn make(&self, kind: &GroupVersionKind, meta: &Meta) -> bool {
        if !kind.group.is_empty() {
            return false;
        }
        match added::classify_auto_created(&kind.kind, &meta.metadata) {
            Some(AutoCreatedObject::WithLocalTrust) => true,
            Some(AutoCreatedObject::FromSource) => meta
                .annotations()
                .get(added::CERTIFICATE)
                .is_some_and(|name| self.0.contains(&(meta.namespace(), name.clone()))),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn certificates_that_a_controller_injects_stay_on_the_hub() {
        let client = |ca: Value| {
            let mut client = json!({"service": {"name": "s", "namespace": "n"}});
            if !ca.is_null() {
                client["caBundle"] = ca;
            }
            client
        };
        let hook = |ca: Value| json!({"webhooks": [{"name": "a", "clientConfig": client(ca)}]});
        let conversion = |ca: Value| {
            json!({"spec": {"conversion": {"strategy": "Webhook",
            "webhook": {"clientConfig": client(ca), "conversionReviewVersions": ["v1"]}}}})
        };
        let service = json!({"spec": {"group": "g", "caBundle": "x"}});
        let config = json!({"data": {"service-ca.crt": "x", "mine": "y"}});
        let rows = [
            (
                "cert-manager.io/inject-ca-from",
                hook(json!("x")),
                hook(json!(null)),
            ),
            (
                "cert-manager.io/inject-ca-from-secret",
                conversion(json!("x")),
                conversion(json!(null)),
            ),
            (
                "cert-manager.io/inject-apiserver-ca",
                service,
                json!({"spec": {"group": "g"}}),
            ),
            (OPENSHIFT_CA, config.clone(), json!({"data": {"mine": "y"}})),
            // Nothing is removed: cert-manager does not inject into ConfigMaps, and the last annotation requests no CA.
            ("cert-manager.io/inject-ca-from", config.clone(), config),
            ("example.com/note", hook(json!("x")), hook(json!("x"))),
        ];
        for (annotation, mut object, mut expected) in rows {
            let metadata = json!({"name": "a", "annotations": {annotation: "n/s"}});
            object["metadata"] = metadata.clone();
            expected["metadata"] = metadata;
            let written = Written::default();
            if has_any(&object, &written) {
                forget(&mut object, &written);
            }
            assert_eq!(object, expected, "{annotation}");
        }
    }

    #[test]
    fn rancher_and_openshift_metadata_is_removed_from_namespaces() {
        let mut object = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a",
            "labels": {"field.cattle.io/projectId": "p-1"},
            "annotations": {"field.cattle.io/projectId": "c-1:p-1", "openshift.io/sa.scc.mcs": "s0:c1,c2", "mine": "1"}}});
        let entry = json!({"manager": "cluster-policy-controller", "operation": "Update",
            "fieldsV1": {"f:metadata": {"f:annotations": {"f:openshift.io/sa.scc.mcs": {}}}}});
        let mut live = object.clone();
        live["metadata"]["managedFields"] = json!([entry]);
        let written = Written::of(&serde_json::from_value(live).unwrap());
        assert!(has_any(&object, &written));
        forget(&mut object, &written);
        let metadata = json!({"name": "a", "annotations": {"mine": "1"}});
        assert_eq!(object["metadata"], metadata);
        assert!(!has_any(&object, &Written::default()));
    }
}
