//! Implements the `scale` subresource for built-in and custom kinds.

use serde_json::{Value, json};

use crate::kinds::text;
use crate::refusal::{FieldError, StatusError};
use crate::selector::label_pairs;
use crate::state::RequestTarget;

/// Returns the JSON pointers to the desired replicas, the current replicas and the selector.
fn field_pointers(at: &RequestTarget<'_>) -> [String; 3] {
    let custom = at
        .version
        .custom
        .as_ref()
        .and_then(|custom| custom.scale.as_ref());
    let path = |key: &str, default: &str| {
        let given = custom.map_or("", |scale| text(scale, &format!("/{key}")));
        if given.is_empty() {
            default.to_owned()
        } else {
            given.replace('.', "/")
        }
    };
    [
        path("specReplicasPath", "/spec/replicas"),
        path("statusReplicasPath", "/status/replicas"),
        path("labelSelectorPath", "/spec/selector/matchLabels"),
    ]
}

/// Builds the Scale of an object.
pub(crate) fn from_object(at: &RequestTarget<'_>, object: &Value) -> Value {
    let [wanted, present, selector] = field_pointers(at);
    let metadata = &object["metadata"];
    let mut scale = json!({
        "kind": "Scale", "apiVersion": "autoscaling/v1",
        "metadata": { "name": metadata["name"], "namespace": metadata["namespace"], "uid": metadata["uid"],
            "resourceVersion": metadata["resourceVersion"], "creationTimestamp": metadata["creationTimestamp"] },
        "spec": {},
        "status": { "replicas": object.pointer(&present).cloned().unwrap_or(json!(0)) },
    });
    if let Some(wanted) = object.pointer(&wanted).filter(|wanted| **wanted != 0) {
        scale["spec"]["replicas"] = wanted.clone();
    }
    let selector = match object.pointer(&selector) {
        Some(labels @ Value::Object(_)) => label_pairs(labels).join(","),
        Some(Value::String(selector)) => selector.clone(),
        _ => String::new(),
    };
    if !selector.is_empty() {
        scale["status"]["selector"] = json!(selector);
    }
    scale
}

/// Returns the object with the replica count of `scale`.
pub(crate) fn apply_to_object(
    at: &RequestTarget<'_>,
    object: &Value,
    scale: &Value,
) -> Result<Value, StatusError> {
    let replicas = scale["spec"].get("replicas").cloned().unwrap_or(json!(0));
    if replicas.as_i64().is_none_or(|replicas| replicas < 0) {
        let cause = FieldError::invalid(
            "spec.replicas",
            &replicas,
            "must be greater than or equal to 0",
        );
        return Err(StatusError::invalid(at.kind, at.name, &[cause]));
    }
    let mut object = object.clone();
    let [wanted, ..] = field_pointers(at);
    let (parent, field) = wanted.rsplit_once('/').unwrap_or(("", "replicas"));
    if let Some(parent) = object.pointer_mut(parent).and_then(Value::as_object_mut) {
        parent.insert(field.to_owned(), replicas);
    }
    Ok(object)
}
