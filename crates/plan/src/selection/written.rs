//! Separates what people have written into an object from what the hub's own cluster has added: its controllers,
//! defaults and admission. The latter is valid only on the hub, and stays there.
//!
//! | what stays on the hub | how the hub recognizes it |
//! |---|---|
//! | an object that a controller has created | its owner is selected, too; or Kubernetes' own controllers have written all but its metadata |
//! | a field that one of these controllers has set | managed fields |
//! | finalizers | the controllers that remove them run on the hub |
//! | `volumeName` of a PersistentVolumeClaim, and annotations about its volume | they refer to the hub's volumes; [`crate::selection::authored`] puts back a volume that people have chosen |
//! | the storage class of a claim, and the IP families of a Service, unless people have chosen them | managed fields, or what `kubectl apply` has recorded |
//!
//! [`crate::selection::local`] handles what other software writes for its own cluster.
//!
//! A placement keeps what it contained before these rules: a claim that leaves the placement would be deleted with
//! its data.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube_core::DynamicObject;
use serde_json::{Map, Value};
use windlass_api::labels::KUBECTL_LAST_APPLIED;
use windlass_status::managed_fields::{Fields, is_user_tool, lookup, unite, without};

use super::sanitise::remove_keys;

/// Field managers of Kubernetes' own controllers. Some distributions run them in one program.
const CONTROLLERS: [&str; 6] = [
    "kube-controller-manager",
    "kube-scheduler",
    "kubelet",
    "clusterrole-aggregation-controller",
    "k3s",
    "kubelite",
];
/// Cloud providers add their own prefix to this name.
const CLOUD: &str = "cloud-controller-manager";
/// OpenShift's controller that gives each namespace its own user IDs and SELinux labels.
const OPENSHIFT: &str = "cluster-policy-controller";
/// Annotations about the volume of a claim.
const OF_A_VOLUME: [&str; 4] = [
    "pv.kubernetes.io/",
    "volume.kubernetes.io/storage-provisioner",
    "volume.beta.kubernetes.io/storage-provisioner",
    "volume.kubernetes.io/selected-node",
];
/// Field managers that are not authors: the API server, and its placeholder for fields that predate managed fields.
const SERVER: [&str; 2] = ["kube-apiserver", "before-first-apply"];

/// Managers that send the stored object with changes, and so also send what the server has allocated.
const EDITORS: [&str; 2] = ["kubectl-edit", "kubectl-patch"];

/// Managers that record what they send in the annotation of `kubectl apply`, unless they apply on the server.
pub(super) const CLIENT_SIDE: [&str; 2] = ["kubectl-client-side-apply", "argocd-controller"];

/// One element of the path to a field.
#[derive(Clone, Copy)]
pub(super) enum ObjectPathSegment<'a> {
    Field(&'a str),
    Item(usize),
}

/// Evidence that an author wrote a field. Values that the API server allocates have no manager.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum AuthorshipEvidence {
    None,
    /// An author has applied the field, but perhaps with an empty value that the server has replaced.
    Applied,
    /// An author has sent this value.
    Sent,
}

/// Who has written which fields of an object.
#[derive(Default)]
pub struct Written {
    by_controllers: Fields,
    /// Fields set by server-side apply.
    applied: Fields,
    /// Fields set by requests other than server-side apply. They include the server's defaults.
    updated: Fields,
    /// Fields set by controllers that distributions add. `applied` and `updated` include them.
    pub by_others: Fields,
    last_applied: Option<Value>,
    /// Fields that managers other than the cluster's own have set by requests other than server-side apply.
    sent: Fields,
    /// Fields that managers other than the cluster's own have set by server-side apply.
    authors_applied: Fields,
    /// Fields that people's tools have set.
    by_tools: Fields,
    /// Fields that [`EDITORS`] have set.
    edited: Fields,
    /// Fields that any request but a client-side apply has set.
    unrecorded: Fields,
}

impl Written {
    /// Reads the managed fields of an object.
    #[must_use]
    pub fn of(live: &DynamicObject) -> Self {
        let mut written = Self::default();
        for entry in live.metadata.managed_fields.iter().flatten() {
            let of_object = entry.subresource.as_deref().unwrap_or_default().is_empty();
            let fields = entry
                .fields_v1
                .as_ref()
                .and_then(|fields| fields.0.as_object());
            let (Some(fields), true) = (fields, of_object) else {
                continue;
            };
            let manager = entry.manager.as_deref().unwrap_or_default();
            if manager == OPENSHIFT {
                unite(&mut written.by_others, fields);
            }
            if is_user_tool(manager) {
                unite(&mut written.by_tools, fields);
            }
            if EDITORS.contains(&manager) {
                unite(&mut written.edited, fields);
            }
            let is_author = !(SERVER.contains(&manager) || manager.starts_with("openshift"));
            let is_apply = entry.operation.as_deref() == Some("Apply");
            if is_apply || !CLIENT_SIDE.contains(&manager) {
                unite(&mut written.unrecorded, fields);
            }
            let into = if CONTROLLERS.contains(&manager) || manager.ends_with(CLOUD) {
                &mut written.by_controllers
            } else if is_author && is_apply {
                unite(&mut written.authors_applied, fields);
                &mut written.applied
            } else if is_apply {
                &mut written.applied
            } else if is_author {
                unite(&mut written.sent, fields);
                &mut written.updated
            } else {
                &mut written.updated
            };
            unite(into, fields);
        }
        let annotations = live.metadata.annotations.as_ref();
        written.last_applied = annotations
            .and_then(|annotations| annotations.get(KUBECTL_LAST_APPLIED))
            .and_then(|text| serde_json::from_str(text).ok());
        written
    }

    /// Whether Kubernetes' own controllers have written everything except the metadata.
    pub fn is_by_controllers(&self) -> bool {
        let has_content = |fields: &Fields| {
            fields
                .keys()
                .any(|field| field.starts_with("f:") && field != "f:metadata")
        };
        has_content(&self.by_controllers)
            && !has_content(&self.applied)
            && !has_content(&self.updated)
    }

    /// Whether anybody but the cluster has written any field.
    pub(super) fn has_author(&self) -> bool {
        !self.sent.is_empty() || !self.authors_applied.is_empty() || self.last_applied.is_some()
    }

    /// The evidence that an author wrote a field of an object, if there is any.
    pub(super) fn authorship_evidence(
        &self,
        object: &Value,
        path: &[ObjectPathSegment<'_>],
    ) -> AuthorshipEvidence {
        if self.matches_last_applied(object, path) || contains_field(&self.sent, object, path) {
            AuthorshipEvidence::Sent
        } else if contains_field(&self.authors_applied, object, path) {
            AuthorshipEvidence::Applied
        } else {
            AuthorshipEvidence::None
        }
    }

    /// Whether any request has set a field, as opposed to admission.
    pub(super) fn is_authored(&self, object: &Value, path: &[ObjectPathSegment<'_>]) -> bool {
        self.matches_last_applied(object, path)
            || contains_field(&self.applied, object, path)
            || contains_field(&self.updated, object, path)
    }

    /// Whether an author still sets a field. A client-side apply goes on owning one that the server has restored.
    pub(super) fn is_still_set(&self, object: &Value, path: &[ObjectPathSegment<'_>]) -> bool {
        match self.last_applied {
            Some(_) => {
                self.matches_last_applied(object, path)
                    || contains_field(&self.unrecorded, object, path)
            }
            None => self.is_authored(object, path),
        }
    }

    /// Whether a field comes from a tool that people use, and not from some operator.
    pub(super) fn is_set_by_user_tool(
        &self,
        object: &Value,
        path: &[ObjectPathSegment<'_>],
    ) -> bool {
        self.matches_last_applied(object, path) || contains_field(&self.by_tools, object, path)
    }

    /// Whether a node port may only belong to an editor because that changed the port's number or protocol. These
    /// identify the port, so the editor then owns all its fields.
    pub(super) fn is_carried_over_node_port(
        &self,
        object: &Value,
        path: &[ObjectPathSegment<'_>],
    ) -> bool {
        let [port @ .., ObjectPathSegment::Field("nodePort")] = path else {
            return false;
        };
        let number = [port, &[ObjectPathSegment::Field("port")]].concat();
        contains_field(&self.edited, object, &number) && !self.matches_last_applied(object, path)
    }

    /// Whether `kubectl apply` has recorded the value that a field has now.
    fn matches_last_applied(&self, object: &Value, path: &[ObjectPathSegment<'_>]) -> bool {
        let recorded = self
            .last_applied
            .as_ref()
            .and_then(|last| value_at_path(last, path));
        recorded.is_some() && recorded == value_at_path(object, path)
    }

    /// Removes the fields that no person wrote from an object.
    pub fn keep(&self, object: &mut Value) {
        let Some(map) = object.as_object_mut() else {
            return;
        };
        let mut others = self.applied.clone();
        unite(&mut others, &self.updated);
        take_off(map, &without(&self.by_controllers, &others));
        let is_core = map.get("apiVersion").and_then(Value::as_str) == Some("v1");
        let is = |kind: &str| is_core && map.get("kind").and_then(Value::as_str) == Some(kind);
        let (is_claim, is_service) = (is("PersistentVolumeClaim"), is("Service"));
        let left: &[&str] = if is_claim && self.is_user_chosen("storageClassName") == Some(false) {
            &["volumeName", "storageClassName"]
        } else if is_claim {
            &["volumeName"]
        } else if is_service && self.is_user_chosen("ipFamilies") == Some(false) {
            &["ipFamilies"]
        } else {
            &[]
        };
        if let Some(spec) = map.get_mut("spec").and_then(Value::as_object_mut) {
            left.iter().for_each(|field| drop(spec.remove(*field)));
        }
        if let Some(metadata) = map.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.remove("finalizers");
            if is_claim {
                let is_of_volume = |key: &str| OF_A_VOLUME.iter().any(|it| key.starts_with(it));
                remove_keys(metadata, "annotations", is_of_volume);
            }
        }
    }

    /// Whether people have chosen the value of a field of the spec. None if that is unknown: after `kubectl create`,
    /// managed fields attribute some of the server's defaults to kubectl. IP families are not among these.
    fn is_user_chosen(&self, field: &str) -> Option<bool> {
        let has = |fields: &Fields| {
            let spec = fields.get("f:spec");
            spec.is_some_and(|spec| spec.get(format!("f:{field}")).is_some())
        };
        match &self.last_applied {
            _ if has(&self.applied) => Some(true),
            Some(last) => Some(last["spec"].get(field).is_some()),
            None if has(&self.updated) => None,
            None => Some(false),
        }
    }
}

fn value_at_path<'a>(object: &'a Value, path: &[ObjectPathSegment<'_>]) -> Option<&'a Value> {
    path.iter().try_fold(object, |parent, step| match step {
        ObjectPathSegment::Field(name) => parent.get(name),
        ObjectPathSegment::Item(at) => parent.get(at),
    })
}

/// Whether a set contains a field of an object.
fn contains_field(fields: &Fields, object: &Value, path: &[ObjectPathSegment<'_>]) -> bool {
    let Some((step, rest)) = path.split_first() else {
        return true;
    };
    let Some(value) = value_at_path(object, &[*step]) else {
        return false;
    };
    let is_it = |element: &str| lookup(element, object).is_some_and(|it| std::ptr::eq(it, value));
    let below = fields.iter().find(|(element, _)| is_it(element));
    let below = below.and_then(|(_, below)| below.as_object());
    below.is_some_and(|below| contains_field(below, value, rest))
}

/// Whether a controller created an object for an owner whose UID `is_one` accepts.
pub fn is_created_for(owners: &[OwnerReference], is_one: impl Fn(&str) -> bool) -> bool {
    owners
        .iter()
        .any(|owner| owner.controller == Some(true) && is_one(&owner.uid))
}

/// Removes fields from an object. The content of lists stays.
pub(crate) fn take_off(map: &mut Map<String, Value>, fields: &Fields) {
    for (element, below) in fields {
        let Some(field) = element.strip_prefix("f:") else {
            continue;
        };
        let is_empty = match below.as_object().filter(|below| !below.is_empty()) {
            None => true,
            Some(below) => match map.get_mut(field) {
                Some(Value::Object(inner)) => {
                    take_off(inner, below);
                    inner.is_empty() && below.contains_key(".")
                }
                _ => false,
            },
        };
        if is_empty {
            map.remove(field);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn live(api_version: &str, kind: &str, object: Value, entries: &Value) -> DynamicObject {
        let mut object = object;
        object["apiVersion"] = json!(api_version);
        object["kind"] = json!(kind);
        object["metadata"]["managedFields"] = entries.clone();
        serde_json::from_value(object).unwrap()
    }

    fn entry(manager: &str, operation: &str, fields: Value) -> Value {
        let mut entry = json!({"manager": manager, "operation": operation});
        entry["fieldsV1"] = fields;
        entry
    }

    #[test]
    fn managed_fields_identify_objects_created_by_controllers() {
        let spec = || json!({"f:spec": {"f:resources": {}}});
        let label = || json!({"f:metadata": {"f:labels": {}}});
        let mut status = entry("kubectl", "Update", spec());
        status["subresource"] = json!("status");
        for (entries, expected) in [
            (json!([]), false),
            (json!([entry("kubectl", "Update", spec())]), false),
            (
                json!([entry("kube-controller-manager", "Update", spec())]),
                true,
            ),
            (json!([entry("k3s", "Update", spec())]), true),
            (
                json!([entry("kube-controller-manager", "Update", label())]),
                false,
            ),
            // A user has added a label since.
            (
                json!([
                    entry("kube-controller-manager", "Update", spec()),
                    entry("kubectl-label", "Update", label()),
                    status
                ]),
                true,
            ),
            // A user's claim that the controller has bound.
            (
                json!([
                    entry("kubectl", "Apply", spec()),
                    entry("kube-controller-manager", "Update", spec())
                ]),
                false,
            ),
        ] {
            let live = live(
                "v1",
                "PersistentVolumeClaim",
                json!({"metadata": {"name": "a"}}),
                &entries,
            );
            assert_eq!(
                Written::of(&live).is_by_controllers(),
                expected,
                "{entries}"
            );
        }
    }

    #[test]
    fn hub_defaults_are_removed_and_chosen_values_are_kept() {
        let claim = json!({
            "metadata": {"name": "c", "finalizers": ["kubernetes.io/pvc-protection"],
                "annotations": {"pv.kubernetes.io/bind-completed": "yes", "volume.kubernetes.io/selected-node": "n"}},
            "spec": {"storageClassName": "standard", "volumeName": "pvc-1", "resources": {}},
        });
        let service =
            json!({"metadata": {"name": "s"}, "spec": {"ipFamilies": ["IPv4"], "ports": []}});
        let both = |extra: &str| json!({"f:spec": {"f:resources": {}, "f:ports": {}, format!("f:{extra}"): {}}});
        let applied = |object: &Value, spec: Value| {
            let mut object = object.clone();
            object["metadata"]["annotations"][KUBECTL_LAST_APPLIED] =
                json!(json!({"spec": spec}).to_string());
            object
        };
        for (what, kind, object, entries, expected) in [
            (
                "the class is the hub's default",
                "PersistentVolumeClaim",
                claim.clone(),
                json!([entry("kubectl", "Apply", both("x"))]),
                json!({"resources": {}}),
            ),
            (
                "the class is chosen",
                "PersistentVolumeClaim",
                claim.clone(),
                json!([entry("kubectl", "Apply", both("storageClassName"))]),
                json!({"resources": {}, "storageClassName": "standard"}),
            ),
            (
                "nothing tells",
                "PersistentVolumeClaim",
                claim.clone(),
                json!([entry("kubectl-create", "Update", both("storageClassName"))]),
                json!({"resources": {}, "storageClassName": "standard"}),
            ),
            (
                "kubectl has recorded that it is not chosen",
                "PersistentVolumeClaim",
                applied(&claim, json!({"resources": {}})),
                json!([entry(
                    "kubectl-client-side-apply",
                    "Update",
                    both("storageClassName")
                )]),
                json!({"resources": {}}),
            ),
            (
                "the hub's families",
                "Service",
                service.clone(),
                json!([entry("kubectl-create", "Update", both("x"))]),
                json!({"ports": []}),
            ),
            (
                "families that were created",
                "Service",
                service.clone(),
                json!([entry("kubectl-create", "Update", both("ipFamilies"))]),
                json!({"ports": [], "ipFamilies": ["IPv4"]}),
            ),
            (
                "chosen families",
                "Service",
                applied(&service, json!({"ipFamilies": ["IPv4"]})),
                json!([entry(
                    "kubectl-client-side-apply",
                    "Update",
                    both("ipFamilies")
                )]),
                json!({"ports": [], "ipFamilies": ["IPv4"]}),
            ),
        ] {
            let live = live("v1", kind, object, &entries);
            let mut object = serde_json::to_value(&live).unwrap();
            Written::of(&live).keep(&mut object);
            assert_eq!(object["spec"], expected, "{what}");
            assert_eq!(object["metadata"].get("finalizers"), None, "{what}");
            let annotations = object["metadata"]["annotations"].to_string();
            assert!(
                !annotations.contains("volume") && !annotations.contains("pv."),
                "{annotations}"
            );
        }
    }

    #[test]
    fn fields_set_only_by_controllers_are_removed() {
        let controllers = json!({"f:metadata": {"f:annotations": {".": {}, "f:theirs": {}}, "f:labels": {"f:both": {}}},
                                 "f:rules": {}, "f:list": {"k:{\"name\":\"a\"}": {"f:x": {}}}});
        let people = json!({"f:metadata": {"f:labels": {"f:both": {}}}, "f:aggregationRule": {}});
        let object = json!({"metadata": {"name": "a", "annotations": {"theirs": "1"}, "labels": {"both": "1"}},
                            "rules": [], "aggregationRule": {}, "list": [{"name": "a", "x": 1}]});
        let entries = json!([
            entry("kube-controller-manager", "Update", controllers),
            entry("kubectl", "Apply", people)
        ]);
        let live = live(
            "rbac.authorization.k8s.io/v1",
            "ClusterRole",
            object,
            &entries,
        );
        let mut object = serde_json::to_value(&live).unwrap();
        object["metadata"]["managedFields"].take();
        Written::of(&live).keep(&mut object);
        assert_eq!(
            object,
            json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "aggregationRule": {},
                   "metadata": {"name": "a", "labels": {"both": "1"}, "managedFields": null},
                   "list": [{"name": "a", "x": 1}]})
        );
    }

    #[test]
    fn object_is_generated_only_if_its_controlling_owner_is_selected() {
        let owner = |uid: &str, controller: Option<bool>| OwnerReference {
            uid: uid.to_owned(),
            controller,
            ..OwnerReference::default()
        };
        for (owners, expected) in [
            (vec![], false),
            (vec![owner("selected", Some(true))], true),
            (vec![owner("selected", None)], false),
            (
                vec![owner("other", Some(true)), owner("selected", Some(false))],
                false,
            ),
        ] {
            assert_eq!(
                is_created_for(&owners, |uid| uid == "selected"),
                expected,
                "{owners:?}"
            );
        }
    }
}
