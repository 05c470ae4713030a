//! The texts in a manifest, by JSON pointer. The API stores some of them in base64.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};
use windlass_api::PLACEMENT_GROUP;
use windlass_api::registry::keys;

use crate::object::ObjectId;
use crate::pointer;

/// The value of an annotation.
#[must_use]
pub fn annotation<'a>(object: &'a Value, key: &str) -> Option<&'a str> {
    object["metadata"]["annotations"][key].as_str()
}

/// The value of a label.
#[must_use]
pub fn label<'a>(object: &'a Value, key: &str) -> Option<&'a str> {
    object["metadata"]["labels"][key].as_str()
}

/// Sets an annotation. An object whose metadata is malformed stays as it is.
pub fn annotate(object: &mut Value, key: &str, text: &str) {
    set_in_metadata(object, "annotations", key, text);
}

/// As [`annotate`], for a label.
pub(crate) fn set_label(object: &mut Value, key: &str, text: &str) {
    set_in_metadata(object, "labels", key, text);
}

fn set_in_metadata(object: &mut Value, field: &str, key: &str, text: &str) {
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        let map = metadata.entry(field).or_insert(Value::Null);
        if map.is_null() || map.is_object() {
            map[key] = text.into();
        }
    }
}

/// Removes an annotation, and the map if it is empty then.
pub fn unannotate(object: &mut Value, key: &str) {
    let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) else {
        return;
    };
    if let Some(Value::Object(annotations)) = metadata.get_mut("annotations") {
        annotations.remove(key);
    }
    let is_empty = |it: &Value| it.is_null() || it.as_object().is_some_and(Map::is_empty);
    if metadata.get("annotations").is_some_and(is_empty) {
        metadata.remove("annotations");
    }
}

/// Whether the hub vouches for an envelope: it is from an Addon, or an administrator's `windlass place`. Only the hub can
/// set the annotation that says so.
#[must_use]
pub fn is_vouched(object: &Value) -> bool {
    let annotations = object.pointer("/metadata/annotations");
    annotations.is_some_and(|all| all.get(keys::ADDON_VOUCHED).is_some())
}

/// The app of an envelope from `windlass place`.
#[must_use]
pub fn app_of(object: &Value) -> Option<&str> {
    let app = label(object, keys::APP)?;
    let id = ObjectId::of(object);
    (id.group == PLACEMENT_GROUP && id.kind.ends_with("ResourceEnvelope")).then_some(app)
}

#[must_use]
pub fn is_secret(object: &Value) -> bool {
    object["apiVersion"] == "v1" && object["kind"] == "Secret"
}

/// Moves the `stringData` of a Secret to `data`, as the API server does.
pub fn move_string_data_to_data(object: &mut Value) {
    let fits = object["data"].is_null() || object["data"].is_object();
    if is_secret(object)
        && fits
        && let Some(Value::Object(texts)) = object
            .as_object_mut()
            .and_then(|it| it.remove("stringData"))
    {
        for (key, value) in texts {
            object["data"][key] = value
                .as_str()
                .map_or(value.clone(), |it| encode_base64(it).into());
        }
    }
}

#[must_use]
pub fn encode_base64(text: &str) -> String {
    STANDARD.encode(text)
}

/// None unless the text is base64 of UTF-8. The API server ignores line breaks in it.
#[must_use]
pub fn decode_base64_text(text: &str) -> Option<String> {
    String::from_utf8(decode_base64_bytes(text)?).ok()
}

#[must_use]
pub fn decode_base64_bytes(text: &str) -> Option<Vec<u8>> {
    STANDARD.decode(text.replace(['\r', '\n'], "")).ok()
}

fn is_base64_field(object: &Value, pointer: &str) -> bool {
    is_secret(object) && pointer.starts_with("/data/") || pointer.ends_with("/caBundle")
}

/// The text of a field, decoded if possible.
#[must_use]
pub fn decoded_text(object: &Value, pointer: &str) -> Option<String> {
    let stored = object.pointer(pointer)?.as_str()?;
    let decoded = is_base64_field(object, pointer).then(|| decode_base64_text(stored));
    Some(decoded.flatten().unwrap_or_else(|| stored.to_owned()))
}

/// Changes the text of a field, in the form that [`decoded_text`] returns.
pub fn edit_text(object: &mut Value, pointer: &str, change: &dyn Fn(&str) -> String) {
    let is_encoded = is_base64_field(object, pointer);
    let Some(Value::String(stored)) = object.pointer_mut(pointer) else {
        return;
    };
    match is_encoded.then(|| decode_base64_text(stored)).flatten() {
        None => *stored = change(stored),
        Some(decoded) => {
            let changed = change(&decoded);
            if changed != decoded {
                *stored = encode_base64(&changed);
            }
        }
    }
}

/// All values that are neither maps nor lists, by pointer.
#[must_use]
pub fn leaves(object: &Value) -> BTreeMap<String, &Value> {
    let mut found = BTreeMap::new();
    collect_leaves(object, String::new(), &mut found);
    found
}

fn collect_leaves<'a>(value: &'a Value, pointer: String, found: &mut BTreeMap<String, &'a Value>) {
    match value {
        Value::Object(fields) => {
            for (key, field) in fields {
                collect_leaves(field, pointer::child(&pointer, key), found);
            }
        }
        Value::Array(items) => {
            for (at, item) in items.iter().enumerate() {
                collect_leaves(item, format!("{pointer}/{at}"), found);
            }
        }
        _ => drop(found.insert(pointer, value)),
    }
}

/// Whether a field is an annotation of a Pod template. Charts put checksums there, to restart Pods.
#[must_use]
pub fn is_pod_annotation(pointer: &str) -> bool {
    pointer.contains("/template/metadata/annotations/")
}
