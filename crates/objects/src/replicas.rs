//! The replica count in a workload's manifest, and who else may set it.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use windlass_api::binding::ReplicaConflict;
use windlass_api::registry::keys;
use windlass_api::registry::keys::{DIVIDE_REPLICAS, DIVIDED_FIELD};

use crate::fields::{annotation, set_label};
use crate::manifest::{Manifest, ManifestId};
use crate::object::ObjectId;
use crate::pointer;

/// What a cluster runs of a placement's workloads.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ReplicaReport {
    /// The divided workloads that exist on the cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub divided: Vec<(ManifestId, RunningReplicas)>,
    /// Whether any other workload has an available Pod; none if all of them are available.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub others_serve: Option<bool>,
    /// Some workloads lack at most half of their Pods, as while they scale up. Nothing else is wrong.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub only_lacks_pods: bool,
    /// The workloads are known to want Pods, and to have none available.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_down: bool,
}

/// The replicas of a divided workload on a cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RunningReplicas {
    /// The count in the cluster's object.
    pub replicas: u32,
    /// How many of them are available; none if the object does not say.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub available: Option<u32>,
    /// Who else has a say about the count.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rival: Option<ReplicaConflict>,
    /// All replicas are available, but containers have crashed a moment ago.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_between_crashes: bool,
}

/// JSON pointer to the count in a cluster's copy of a divided workload. None for any other object.
#[must_use]
pub fn divided_field(object: &Value) -> Option<&str> {
    object["metadata"]["annotations"][DIVIDED_FIELD].as_str()
}

/// The place of a field, which is null if the field was missing. Missing parents are added. None if the pointer is
/// empty, or leads through something other than an object.
pub fn entry<'a>(object: &'a mut Value, pointer: &str) -> Option<&'a mut Value> {
    let mut names = pointer.strip_prefix('/')?.split('/');
    names.try_fold(object, |parent, name| {
        if parent.is_null() {
            *parent = Value::Object(Map::new());
        }
        let fields = parent.as_object_mut()?;
        Some(fields.entry(pointer::unescape(name)).or_insert(Value::Null))
    })
}

/// Labels a divided workload in an app's envelope. The label is part of the versions that clusters run.
pub(crate) fn label_if_divided(object: &mut Value, app: &str) {
    if annotation(object, DIVIDE_REPLICAS).is_some_and(|it| it != "false") {
        set_label(object, keys::APP, app);
    }
}

/// Whether a manifest of an opened snapshot can have a share.
#[must_use]
pub const fn may_be_divided(manifest: &Manifest) -> bool {
    manifest.envelope.is_none() || manifest.is_in_divisible_envelope
}

/// Gives a field the value that it has in another object, or removes it if it has none there.
pub fn copy(pointer: &str, from: &Value, to: &mut Value) {
    if let Some(value) = from.pointer(pointer) {
        if let Some(place) = entry(to, pointer) {
            place.clone_from(value);
        }
    } else if let Some((parent, name)) = pointer.rsplit_once('/')
        && let Some(Value::Object(fields)) = to.pointer_mut(parent)
    {
        fields.remove(&pointer::unescape(name));
    }
}

/// Whether the pointer of an ignore rule names a field or one of its parents.
#[must_use]
pub fn covers(ignored: &str, field: &str) -> bool {
    let mut names = field.split('/');
    let matches = |wanted: &str| {
        let name = names.next();
        name.is_some_and(|name| wanted == name || wanted == "*")
    };
    !ignored.is_empty() && ignored.split('/').all(matches)
}

/// The target of a HorizontalPodAutoscaler or of KEDA's ScaledObject, in any version. None for other objects.
#[must_use]
pub fn autoscaler_target(object: &Value) -> Option<ManifestId> {
    let id = ObjectId::of(object);
    match (id.group, id.kind) {
        ("autoscaling", "HorizontalPodAutoscaler") => target_of(id.namespace, object),
        ("keda.sh", "ScaledObject") => keda_scale_target(id.namespace, object),
        _ => None,
    }
}

/// The target of a ScaledObject. Its reference has defaults.
#[must_use]
pub fn keda_scale_target(namespace: Option<&str>, scaler: &Value) -> Option<ManifestId> {
    let mut target = json!({"apiVersion": "apps/v1", "kind": "Deployment"});
    let written = scaler["spec"]["scaleTargetRef"].as_object()?;
    for (field, value) in written.iter().filter(|it| it.1 != "") {
        target[field] = value.clone();
    }
    target_of(namespace, &json!({"spec": {"scaleTargetRef": target}}))
}

/// The target of an autoscaler, in any version.
#[must_use]
pub fn target_of(namespace: Option<&str>, autoscaler: &Value) -> Option<ManifestId> {
    let target = autoscaler.pointer("/spec/scaleTargetRef")?;
    let text = |field: &str| target.get(field).and_then(Value::as_str);
    let version = text("apiVersion").unwrap_or_default();
    Some(ManifestId {
        group: version
            .split_once('/')
            .map_or("", |(group, _)| group)
            .to_owned(),
        version: String::new(),
        kind: text("kind")?.to_owned(),
        namespace: namespace.map(str::to_owned),
        name: text("name")?.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn ignore_rule_covers_the_field_and_its_parents() {
        for (ignored, expected) in [
            ("/spec/replicas", true),
            ("/spec", true),
            ("/spec/*", true),
            ("/spec/replica", false),
            ("/spec/replicas/x", false),
            ("/spec/template", false),
            ("", false),
        ] {
            assert_eq!(covers(ignored, "/spec/replicas"), expected, "{ignored}");
        }
    }

    #[test]
    fn copy_adds_parents_and_removes_missing_fields() {
        let set = json!({"a": {"b/c": 1}});
        for (from, mut to, expected) in [
            (set.clone(), json!({}), set.clone()),
            (set.clone(), json!({"a": {"b/c": 2}}), set.clone()),
            (set.clone(), json!({"a": 3}), json!({"a": 3})),
            (json!({}), set.clone(), json!({"a": {}})),
        ] {
            copy("/a/b~1c", &from, &mut to);
            assert_eq!(to, expected);
        }
    }
}
