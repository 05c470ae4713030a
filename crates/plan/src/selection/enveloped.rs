//! Objects that an envelope must not contain although their kind can be placed. The same objects are never selected
//! outside an envelope.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use kube_core::GroupVersionKind;
use serde_json::Value;
use windlass_migrate::snapshot::Edition;
use windlass_objects::ObjectId;
use windlass_objects::manifest::is_own;

use super::authored::has_content;
use super::rules::ApiFilter;
use crate::identifier::{id_of, identifier_in};

impl ApiFilter {
    /// Why a manifest in an envelope is not placed.
    #[must_use]
    pub fn refuses_enveloped(&self, manifest: &Value) -> Option<String> {
        self.why_refused_in_envelope(Edition::Latest, manifest)
    }

    /// Why a manifest in an envelope of a snapshot is not placed.
    pub(crate) fn why_refused_in_envelope(
        &self,
        edition: Edition,
        manifest: &Value,
    ) -> Option<String> {
        let id = ObjectId::of(manifest);
        let kind = GroupVersionKind::gvk(id.group, id.version, id.kind);
        if id.group.is_empty() && id.kind == "Namespace" && self.is_reserved(id.name) {
            return Some(format!("{id} is reserved"));
        }
        if self.is_left_out(&kind) {
            return Some(format!(
                "the hub's flags --skipped-propagating-apis or --allowed-propagating-apis exclude the kind of {id}"
            ));
        }
        if is_own(&id_of(&identifier_in(manifest))) {
            return Some(format!(
                "the hub itself uses {id} on member clusters, so it can't be placed"
            ));
        }
        // A claim in an envelope is not bound to a volume on the hub.
        let is_claim = id.group.is_empty() && id.kind == "PersistentVolumeClaim";
        let meta = meta_of(&id, manifest);
        // An author has written everything that an envelope contains.
        let is_skipped = match edition.places_what_authors_wrote() && has_content(manifest) {
            true => self.skips(&kind, &meta).is_some(),
            false => self.passes_over(&kind, &meta),
        };
        (!is_claim && is_skipped).then(|| {
            format!("each cluster, or the hub, creates {id} itself, so it can't be placed")
        })
    }
}

/// The metadata that the rules need. The rest is not read, because it may be malformed.
fn meta_of(id: &ObjectId<'_>, manifest: &Value) -> ObjectMeta {
    let field = |pointer| manifest.pointer(pointer);
    let labels = field("/metadata/labels").and_then(Value::as_object);
    let owners = field("/metadata/ownerReferences").and_then(Value::as_array);
    ObjectMeta {
        name: Some(id.name.to_owned()),
        labels: labels.map(|labels| {
            labels
                .iter()
                .map(|(key, value)| (key.clone(), value.as_str().unwrap_or_default().to_owned()))
                .collect()
        }),
        owner_references: owners.map(|owners| vec![OwnerReference::default(); owners.len()]),
        ..ObjectMeta::default()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn objects_that_are_never_placed_are_rejected_in_envelopes() {
        let filter = ApiFilter::default()
            .reserving("infra")
            .with_hub_workloads(true);
        let rbac = "rbac.authorization.k8s.io/v1";
        let crd = "apiextensions.k8s.io/v1";
        let hub = "windlass-hub";
        for (api_version, kind, namespace, name, more, why) in [
            (
                "v1",
                "Namespace",
                None,
                "kube-system",
                json!({}),
                "is reserved",
            ),
            ("v1", "Namespace", None, "infra", json!({}), "is reserved"),
            ("v1", "Namespace", None, "web", json!({}), ""),
            ("example.com/v1", "Namespace", None, "infra", json!({}), ""),
            (
                "v1",
                "ConfigMap",
                Some("web"),
                "kube-root-ca.crt",
                json!({}),
                "each cluster, or the hub,",
            ),
            ("v1", "ConfigMap", Some("web"), "settings", json!({}), ""),
            (
                "v1",
                "ServiceAccount",
                Some("web"),
                "default",
                json!({}),
                "each cluster, or the hub,",
            ),
            ("v1", "ServiceAccount", Some("web"), "app", json!({}), ""),
            (
                "v1",
                "Secret",
                Some("web"),
                "t",
                json!({"type": "kubernetes.io/service-account-token"}),
                "",
            ),
            (
                "v1",
                "Secret",
                Some("web"),
                "s",
                json!({"type": "Opaque"}),
                "",
            ),
            (
                "v1",
                "Secret",
                Some("web"),
                "c",
                json!({"labels": {"windlass.dev/cluster": 1}}),
                "or the hub,",
            ),
            (
                "apps/v1",
                "ReplicaSet",
                Some("web"),
                "r",
                json!({"owners": [{}]}),
                "each cluster, or the hub,",
            ),
            ("apps/v1", "ReplicaSet", Some("web"), "r", json!({}), ""),
            (
                "v1",
                "PersistentVolumeClaim",
                Some("web"),
                "c",
                json!({}),
                "",
            ),
            (
                rbac,
                "ClusterRole",
                None,
                hub,
                json!({}),
                "the hub itself uses",
            ),
            (
                rbac,
                "ClusterRoleBinding",
                None,
                hub,
                json!({}),
                "the hub itself uses",
            ),
            (rbac, "ClusterRole", None, "app", json!({}), ""),
            (
                "v1",
                "ServiceAccount",
                Some("fleet-system"),
                hub,
                json!({}),
                "the hub itself uses",
            ),
            (
                crd,
                "CustomResourceDefinition",
                None,
                "works.placement.kubernetes-fleet.io",
                json!({}),
                "the hub itself uses",
            ),
            (
                crd,
                "CustomResourceDefinition",
                None,
                "things.example.com",
                json!({}),
                "",
            ),
        ] {
            let manifest = json!({
                "apiVersion": api_version, "kind": kind, "type": more["type"],
                "metadata": {"name": name, "namespace": namespace, "labels": more["labels"],
                    "ownerReferences": more["owners"]}});
            let refusal = filter.refuses_enveloped(&manifest);
            assert_eq!(
                refusal.is_some(),
                !why.is_empty(),
                "{manifest}: {refusal:?}"
            );
            assert!(refusal.unwrap_or_default().contains(why), "{manifest}");
        }
    }

    #[test]
    fn kinds_excluded_by_flags_are_rejected_in_envelopes() {
        let skipping = ApiFilter::new("v1/Secret;networking.k8s.io", "").unwrap();
        let only = ApiFilter::new("", "v1/ConfigMap,Service;apps/v1").unwrap();
        let default = ApiFilter::default();
        let network = "networking.k8s.io/v1";
        for (filter, api_version, kind, is_placed) in [
            (&skipping, "v1", "Secret", false),
            (&skipping, "v1", "ConfigMap", true),
            (&skipping, network, "NetworkPolicy", false),
            (&only, "v1", "Secret", false),
            (&only, "v1", "Service", true),
            (&only, "apps/v1", "Deployment", true),
            (&only, network, "NetworkPolicy", false),
            // Pods are skipped by default, but one in an envelope was put there on purpose.
            (&default, "v1", "Pod", true),
            (&default, "v1", "Secret", true),
        ] {
            let manifest = json!({"apiVersion": api_version, "kind": kind,
                "metadata": {"name": "x", "namespace": "web"}});
            let refusal = filter.refuses_enveloped(&manifest);
            assert_eq!(refusal.is_none(), is_placed, "{kind}: {refusal:?}");
        }
    }
}
