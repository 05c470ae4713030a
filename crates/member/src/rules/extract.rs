//! Reconstructs the manifest of a live object from the fields that this manager owns, and their values.
//!
//! | owned field | in the manifest |
//! |---|---|
//! | a field of a map | the field |
//! | an item of a list that merges by keys, or of a set | the item, in the order of the live list |
//! | a list or a map that has only one owner | the complete value |
//! | an empty map that others have filled | an empty map |
//! | fields that the server sets, owners, and the hub's marks | nothing |
//! | the policy of a new webhook that fails open for now | `Fail` |

use kube::core::DynamicObject;
use serde_json::{Map, Value, json};
use windlass_api::labels;
use windlass_api::registry::keys;
use windlass_objects::config;
use windlass_status::managed_fields::{is_user_tool, lookup};

use crate::rules::marks::{
    annotation, as_json, is_own_entry, is_subresource, is_unsent_annotation,
};
use crate::rules::ownership::owned_fields;
use crate::rules::webhooks::restore_failure_policies;

/// The manifest from which an object was applied; none if this manager owns nothing in it. `live` has its
/// managedFields.
#[must_use]
pub fn manifest_of(live: &DynamicObject) -> Option<Value> {
    let ours = owned_fields(live, is_own_entry);
    let theirs = owned_fields(live, |entry| !is_own_entry(entry));
    if ours.is_empty() {
        return None;
    }
    let mut whole = as_json(live);
    restore_failure_policies(&mut whole);
    let mut manifest = extract_owned_fields(&ours, &theirs, &whole);
    config::remove_marks(&mut manifest);
    let map = manifest.as_object_mut()?;
    map.remove("status");
    for field in ["apiVersion", "kind"] {
        map.insert(field.to_owned(), whole[field].clone());
    }
    let owned = map.remove("metadata").unwrap_or_default();
    map.insert(
        "metadata".to_owned(),
        extract_metadata(&owned, &whole["metadata"]),
    );
    Some(manifest)
}

/// What people's tools have last applied of an object, as far as it records that. `live` has its managedFields.
#[must_use]
pub fn last_applied_by_tools(live: &DynamicObject) -> Option<Value> {
    let fields = |of_tools: bool| {
        owned_fields(live, |entry| {
            let is_apply = entry.operation.as_deref() == Some("Apply") && !is_subresource(entry);
            (is_apply && entry.manager.as_deref().is_some_and(is_user_tool)) == of_tools
        })
    };
    let applied = fields(true);
    match applied.is_empty() {
        true => serde_json::from_str(annotation(live, labels::KUBECTL_LAST_APPLIED)?).ok(),
        false => Some(extract_owned_fields(
            &applied,
            &fields(false),
            &as_json(live),
        )),
    }
}

/// The metadata that a manifest contains.
fn extract_metadata(owned: &Value, live: &Value) -> Value {
    let mut kept = Map::new();
    for field in ["name", "namespace"] {
        if let Some(value) = live.get(field) {
            kept.insert(field.to_owned(), value.clone());
        }
    }
    let is_mark = |key: &str| {
        [keys::PLACED, keys::KEPT_KEYS, keys::HAD_PODS].contains(&key) || is_unsent_annotation(key)
    };
    for field in ["labels", "annotations"] {
        let mut map = owned.get(field).and_then(Value::as_object).cloned();
        if let Some(map) = &mut map {
            map.retain(|key, _| !is_mark(key));
        }
        if let Some(map) = map.filter(|map| !map.is_empty()) {
            kept.insert(field.to_owned(), map.into());
        }
    }
    if let Some(finalizers) = owned.get("finalizers") {
        kept.insert("finalizers".to_owned(), finalizers.clone());
    }
    Value::Object(kept)
}

/// The parts of a value that are in a set of fields. `theirs` are the fields below it that others own.
fn extract_owned_fields(
    fields: &Map<String, Value>,
    theirs: &Map<String, Value>,
    value: &Value,
) -> Value {
    let is_parent = |fields: &Map<String, Value>| fields.keys().any(|key| key != ".");
    if !is_parent(fields) {
        return match value {
            Value::Object(_) if is_parent(theirs) => json!({}),
            whole => whole.clone(),
        };
    }
    let none = Map::new();
    let below = fields.iter().filter(|(key, _)| *key != ".");
    let found = below.filter_map(|(key, below)| {
        let value = lookup(key, value)?;
        let theirs = theirs.get(key).and_then(Value::as_object).unwrap_or(&none);
        let below = below.as_object().unwrap_or(&none);
        Some((key, value, extract_owned_fields(below, theirs, value)))
    });
    match value {
        Value::Array(list) => {
            let mut items: Vec<(usize, Value)> = found
                .filter_map(|(_, item, owned)| {
                    let place = list.iter().position(|other| std::ptr::eq(other, item))?;
                    Some((place, owned))
                })
                .collect();
            items.sort_by_key(|(place, _)| *place);
            items.into_iter().map(|(_, item)| item).collect()
        }
        _ => {
            let named = found.filter_map(|(key, _, owned)| {
                let name = key.strip_prefix("f:")?;
                Some((name.to_owned(), owned))
            });
            Value::Object(named.collect())
        }
    }
}

#[cfg(test)]
#[allow(
    clippy::needless_pass_by_value,
    reason = "rows read better with values in place"
)]
mod tests {
    use super::*;
    use crate::rules::marks::FIELD_MANAGER;

    fn entry(manager: &str, subresource: Option<&str>, fields: &Value) -> Value {
        json!({"manager": manager, "operation": "Apply", "apiVersion": "v1", "fieldsType": "FieldsV1",
               "subresource": subresource, "fieldsV1": fields})
    }

    fn live(mut object: Value, entries: Value) -> DynamicObject {
        object["apiVersion"] = json!("v1");
        object["kind"] = json!("Thing");
        object["metadata"]["name"] = json!("a");
        object["metadata"]["managedFields"] = entries;
        serde_json::from_value(object).unwrap()
    }

    #[test]
    fn extracted_manifest_contains_only_fields_that_the_hub_owns() {
        // Columns: description, our fields, other managers' fields, the live object, the expected manifest.
        let rows = [
            (
                "a field of ours among those of others",
                json!({"f:data": {".": {}, "f:a": {}}}),
                json!({"f:data": {"f:b": {}}}),
                json!({"data": {"a": "1", "b": "2", "c": "3"}}),
                json!({"data": {"a": "1"}}),
            ),
            (
                "items by their keys, in the order of the list",
                json!({"f:l": {"k:{\"name\":\"b\"}": {".": {}, "f:name": {}, "f:x": {}},
                               "k:{\"name\":\"a\"}": {".": {}, "f:name": {}}}}),
                json!({"f:l": {"k:{\"name\":\"c\"}": {".": {}, "f:name": {}}, "k:{\"name\":\"a\"}": {"f:x": {}}}}),
                json!({"l": [{"name": "b", "x": 1}, {"name": "c"}, {"name": "a", "x": 2}]}),
                json!({"l": [{"name": "b", "x": 1}, {"name": "a"}]}),
            ),
            (
                "two keys, one of them filled in by the server",
                json!({"f:p": {"k:{\"port\":80,\"protocol\":\"TCP\"}": {".": {}, "f:port": {}}}}),
                json!({}),
                json!({"p": [{"port": 80, "protocol": "UDP"}, {"port": 80}]}),
                json!({"p": [{"port": 80}]}),
            ),
            (
                "members of a set",
                json!({"f:s": {"v:\"y\"": {}, "v:\"x\"": {}}}),
                json!({"f:s": {"v:\"z\"": {}}}),
                json!({"s": ["x", "z", "y"]}),
                json!({"s": ["x", "y"]}),
            ),
            (
                "a list and a map that are one value",
                json!({"f:args": {}, "f:selector": {}}),
                json!({}),
                json!({"args": ["b", "a", "b"], "selector": {"app": "web"}}),
                json!({"args": ["b", "a", "b"], "selector": {"app": "web"}}),
            ),
            (
                "empty maps: one is empty still, others have filled the other",
                json!({"f:v": {"f:emptyDir": {}}, "f:resources": {}}),
                json!({"f:resources": {"f:limits": {}}}),
                json!({"v": {"emptyDir": {}}, "resources": {"limits": {"cpu": "1"}}}),
                json!({"v": {"emptyDir": {}}, "resources": {}}),
            ),
            (
                "null, and what is gone",
                json!({"f:t": {"f:creationTimestamp": {}, "f:gone": {}}}),
                json!({}),
                json!({"t": {"creationTimestamp": null}}),
                json!({"t": {"creationTimestamp": null}}),
            ),
            (
                "no status",
                json!({"f:data": {}, "f:status": {"f:x": {}}}),
                json!({}),
                json!({"data": {"a": "1"}, "status": {"x": 1}}),
                json!({"data": {"a": "1"}}),
            ),
        ];
        for (about, ours, theirs, object, mut expected) in rows {
            let ours = entry(FIELD_MANAGER, None, &ours);
            let live = live(object, json!([entry("kubectl", None, &theirs), ours]));
            expected["apiVersion"] = json!("v1");
            expected["kind"] = json!("Thing");
            expected["metadata"] = json!({"name": "a"});
            assert_eq!(manifest_of(&live), Some(expected), "{about}");
        }
    }

    #[test]
    fn extracted_metadata_omits_the_hubs_labels_and_annotations() {
        let fields = json!({"f:data": {}, "f:metadata": {
            "f:labels": {"f:app": {}, "f:windlass.dev/placed": {}},
            "f:annotations": {"f:kubernetes-fleet.io/spec-hash": {}},
            "f:finalizers": {"v:\"mine\"": {}},
            "f:ownerReferences": {"k:{\"uid\":\"u\"}": {}},
        }});
        let object = json!({"data": {}, "metadata": {"namespace": "n", "uid": "1", "resourceVersion": "7",
            "labels": {"app": "web", keys::PLACED: "true", "other": "1"},
            "annotations": {"kubernetes-fleet.io/spec-hash": "h"},
            "finalizers": ["theirs", "mine"],
            "ownerReferences": [{"apiVersion": "g/v1", "kind": "AppliedWork", "name": "w", "uid": "u"}]}});
        let live = live(object, json!([entry(FIELD_MANAGER, None, &fields)]));
        let expected = json!({"name": "a", "namespace": "n", "labels": {"app": "web"}, "finalizers": ["mine"]});
        assert_eq!(manifest_of(&live).unwrap()["metadata"], expected);
    }

    #[test]
    fn object_not_applied_by_the_hub_yields_no_manifest() {
        let data = json!({"f:data": {}});
        let (others, status) = (
            entry("kubectl", None, &data),
            entry(FIELD_MANAGER, Some("status"), &data),
        );
        for entries in [json!([]), json!([others]), json!([status])] {
            let live = live(json!({"data": {}}), entries);
            assert_eq!(manifest_of(&live), None);
        }
    }
}
