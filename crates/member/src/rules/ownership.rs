//! Moves fields that others own to the hub's apply entry, once. Otherwise a field that is removed from the manifest
//! would stay on the object forever: the server removes only fields that the same manager applied before and nobody
//! else owns.
//!
//! Which fields move, from the entries for the object itself:
//!
//! | manager | operation | fields that move |
//! |---|---|---|
//! | the hub (for placed objects, `work-api-agent`) | Update | all |
//! | `before-first-apply`, on an object with a last-applied annotation of the agent | Update | the fields in the annotation |
//! | any other, if the hub takes the object over | any | the fields in the manifest, and those that the hub applied before |
//! | any other | any | none |

use std::collections::BTreeSet;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry;
use kube::core::{DynamicObject, ResourceExt};
use serde_json::{Map, Value, json};
use windlass_api::labels;

use windlass_status::managed_fields::{Fields, lookup, unite, without};

use crate::rules::marks::{BEFORE_FIRST_APPLY, annotation, precondition_op};

/// The patch that prepares an object for an apply: it moves the ownership of fields, and removes owners that no
/// longer exist. None if there is nothing to do. `live` has its managedFields.
#[must_use]
pub fn migration(
    live: &DynamicObject,
    field_manager: &str,
    dead_owners: &BTreeSet<String>,
) -> Option<json_patch::Patch> {
    let entries = managed_fields_after_move(live, field_manager, &|_, _| Map::new());
    patch(
        live,
        ownership_patch_ops(live, entries.as_deref(), dead_owners),
    )
}

/// As [`migration`], for an existing object that is taken over. Other managers lose the manifest's fields, so that a
/// field is deleted when it is removed from the manifest. Fields that the manifest never had stay as they are.
/// The `ignored` managers keep all their fields.
pub(crate) fn takeover_fields_except(
    live: &DynamicObject,
    field_manager: &str,
    dead_owners: &BTreeSet<String>,
    manifest: &Value,
    ignored: &BTreeSet<String>,
) -> Option<json_patch::Patch> {
    let applied = fields_applied_by(live, field_manager);
    let entries = managed_fields_after_move(live, field_manager, &|manager, fields| {
        if ignored.contains(manager) {
            return Map::new();
        }
        let mut taken = fields_present_in(fields, manifest);
        unite(&mut taken, &without(fields, &without(fields, &applied)));
        taken
    });
    patch(
        live,
        ownership_patch_ops(live, entries.as_deref(), dead_owners),
    )
}

/// The fields that a manager owns by apply.
pub(crate) fn fields_applied_by(live: &DynamicObject, field_manager: &str) -> Fields {
    owned_fields(live, |entry| {
        entry.manager.as_deref() == Some(field_manager)
            && entry.operation.as_deref() == Some("Apply")
    })
}

/// The union of the matching entries of an object's managedFields.
pub(crate) fn owned_fields(
    live: &DynamicObject,
    matches: impl Fn(&ManagedFieldsEntry) -> bool,
) -> Fields {
    let entries = live.metadata.managed_fields.iter().flatten();
    let matching = entries.filter(|entry| matches(entry));
    let mut all = Map::new();
    for fields in matching.filter_map(|entry| entry.fields_v1.as_ref()?.0.as_object()) {
        unite(&mut all, fields);
    }
    all
}

fn ownership_patch_ops(
    live: &DynamicObject,
    entries: Option<&[Value]>,
    dead_owners: &BTreeSet<String>,
) -> Vec<Value> {
    let mut steps: Vec<Value> = entries.map(managed_fields_op).into_iter().collect();
    let owners = live.owner_references();
    if owners.iter().any(|owner| dead_owners.contains(&owner.uid)) {
        let alive: Vec<_> = owners
            .iter()
            .filter(|owner| !dead_owners.contains(&owner.uid))
            .collect();
        steps.push(json!({"op": "replace", "path": "/metadata/ownerReferences", "value": alive}));
    }
    steps
}

/// The patch that moves, besides the fields of [`migration`], those of other managers for which `takes` returns true.
/// None if there is nothing to do. `live` has its managedFields.
#[must_use]
pub fn reclaim(
    live: &DynamicObject,
    field_manager: &str,
    takes: impl Fn(&str) -> bool,
) -> Option<json_patch::Patch> {
    let entries = managed_fields_after_move(live, field_manager, &all_fields_selector(takes))?;
    patch(live, vec![managed_fields_op(&entries)])
}

/// The patch that moves all fields of all managers, and replaces a value as a whole. Fields that a webhook has added
/// have no owner, and would survive each apply. `live` has its managedFields.
#[must_use]
pub fn force_replace(
    live: &DynamicObject,
    field_manager: &str,
    path: &str,
    value: &Value,
) -> Option<json_patch::Patch> {
    let entries = managed_fields_after_move(live, field_manager, &all_fields_selector(|_| true));
    let mut steps: Vec<Value> = entries.iter().map(|all| managed_fields_op(all)).collect();
    steps.push(json!({"op": "replace", "path": path, "value": value}));
    patch(live, steps)
}

/// A patch that moves the hub's applied fields to the given API version. None if they already have that version. `live`
/// must have its managedFields.
#[must_use]
pub(crate) fn in_version(
    live: &DynamicObject,
    field_manager: &str,
    api_version: &str,
) -> Option<json_patch::Patch> {
    api_version_patch(live, api_version, |entry| {
        entry.manager.as_deref() == Some(field_manager)
            && entry.operation.as_deref() == Some("Apply")
    })
}

/// A patch that gives the matching entries of the managed fields an API version. None if that changes nothing.
pub(crate) fn api_version_patch(
    live: &DynamicObject,
    api_version: &str,
    matches: impl Fn(&ManagedFieldsEntry) -> bool,
) -> Option<json_patch::Patch> {
    let mut entries = live.metadata.managed_fields.clone()?;
    let mut changes = false;
    for entry in &mut entries {
        if matches(entry) && entry.api_version.as_deref() != Some(api_version) {
            entry.api_version = Some(api_version.to_owned());
            changes = true;
        }
    }
    if !changes {
        return None;
    }
    let entries = serde_json::to_value(entries).ok()?;
    patch(live, vec![managed_fields_op(entries.as_array()?)])
}

/// A patch after which a manager no longer owns a field of the spec, so that its applies leave the field alone. With
/// `value`, it also sets the field. `live` has its managedFields.
pub(crate) fn disown_field_patch(
    live: &DynamicObject,
    field_manager: &str,
    field: &str,
    value: Option<&Value>,
) -> Option<json_patch::Patch> {
    let mut entries = serde_json::to_value(live.metadata.managed_fields.as_ref()?).ok()?;
    let entries = entries.as_array_mut()?;
    for entry in entries
        .iter_mut()
        .filter(|it| it["manager"] == field_manager)
    {
        if let Some(Value::Object(spec)) = entry.pointer_mut("/fieldsV1/f:spec") {
            spec.remove(&format!("f:{field}"));
        }
        // An empty set would mean that the manager owns the spec as a whole.
        if let Some(fields) = entry["fieldsV1"].as_object_mut() {
            fields.retain(|name, below| name != "f:spec" || *below != json!({}));
        }
    }
    let set = value.map(|it| json!({"op": "add", "path": format!("/spec/{field}"), "value": it}));
    patch(
        live,
        [managed_fields_op(entries)]
            .into_iter()
            .chain(set)
            .collect(),
    )
}

/// All fields of the matching managers.
fn all_fields_selector(takes: impl Fn(&str) -> bool) -> impl Fn(&str, &Fields) -> Fields {
    move |manager, fields| match takes(manager) {
        true => fields.clone(),
        false => Map::new(),
    }
}

fn managed_fields_op(entries: &[Value]) -> Value {
    json!({"op": "replace", "path": "/metadata/managedFields", "value": entries})
}

/// A patch of these steps that applies only if the object has not changed since it was read; none without steps.
fn patch(live: &DynamicObject, mut steps: Vec<Value>) -> Option<json_patch::Patch> {
    if steps.is_empty() {
        return None;
    }
    steps.insert(0, precondition_op(live));
    serde_json::from_value(Value::Array(steps)).ok()
}

/// The managedFields after the move; none if nothing moves. `takes` selects the fields of another manager that move.
fn managed_fields_after_move(
    live: &DynamicObject,
    field_manager: &str,
    takes: &dyn Fn(&str, &Fields) -> Fields,
) -> Option<Vec<Value>> {
    let entries = serde_json::to_value(live.metadata.managed_fields.as_ref()?).ok()?;
    let last = annotation(live, labels::LAST_APPLIED)
        .and_then(|text| serde_json::from_str::<Value>(text).ok());
    let (mut ours, mut kept) = (Map::new(), Vec::new());
    let mut template: Option<Value> = None;
    let mut any = false;
    for entry in entries.as_array()? {
        let of_object = entry
            .get("subresource")
            .is_none_or(|subresource| subresource == "");
        let fields = entry.get("fieldsV1").and_then(Value::as_object);
        let (Some(manager), Some(fields), true) = (entry["manager"].as_str(), fields, of_object)
        else {
            kept.push(entry.clone());
            continue;
        };
        let is_applied = manager == field_manager && entry["operation"] == "Apply";
        let taken = match &last {
            _ if manager == field_manager => fields.clone(),
            Some(last) if manager == BEFORE_FIRST_APPLY => {
                let mut taken = takes(manager, fields);
                unite(&mut taken, &fields_present_in(fields, last));
                taken
            }
            _ => takes(manager, fields),
        };
        any |= !taken.is_empty() && !is_applied;
        // There is one Apply entry per manager, in the version that was applied last.
        if is_applied || template.is_none() && !taken.is_empty() {
            template = Some(entry.clone());
        }
        unite(&mut ours, &taken);
        let left = without(fields, &taken);
        if !left.is_empty() {
            let mut entry = entry.clone();
            entry["fieldsV1"] = Value::Object(left);
            kept.push(entry);
        }
    }
    let mut entry = template.filter(|_| any)?;
    entry["manager"] = json!(field_manager);
    entry["operation"] = json!("Apply");
    entry["fieldsV1"] = Value::Object(ours);
    kept.push(entry);
    Some(kept)
}

/// The fields of a set that exist in an object.
fn fields_present_in(fields: &Fields, object: &Value) -> Fields {
    let mut found = Map::new();
    for (key, below) in fields {
        let Some(value) = lookup(key, object) else {
            continue;
        };
        match below.as_object().filter(|below| !below.is_empty()) {
            None => {
                found.insert(key.clone(), json!({}));
            }
            Some(below) => {
                let below = fields_present_in(below, value);
                if !below.is_empty() {
                    found.insert(key.clone(), Value::Object(below));
                }
            }
        }
    }
    found
}

#[cfg(test)]
#[allow(
    clippy::needless_pass_by_value,
    reason = "rows read better with values in place"
)]
mod tests {
    use super::*;
    use crate::rules::marks::FIELD_MANAGER;
    use proptest::prelude::*;

    fn object(entries: Value) -> DynamicObject {
        serde_json::from_value(json!({"apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": "a", "resourceVersion": "7", "managedFields": entries}}))
        .unwrap()
    }

    fn entry(manager: &str, operation: &str, fields: Value) -> Value {
        json!({"manager": manager, "operation": operation, "apiVersion": "v1", "fieldsType": "FieldsV1",
               "time": "2026-01-01T00:00:00Z", "fieldsV1": fields})
    }

    fn data(field: &str) -> Value {
        json!({"f:data": {field: {}}})
    }

    fn patch(live: &DynamicObject) -> Option<Value> {
        migration(live, FIELD_MANAGER, &BTreeSet::new())
            .map(|patch| serde_json::to_value(patch).unwrap())
    }

    #[test]
    fn migration_merges_the_agents_updates_into_one_apply_entry() {
        let mut status = entry(FIELD_MANAGER, "Update", json!({"f:status": {}}));
        status["subresource"] = json!("status");
        let live = object(json!([
            entry("kubectl", "Update", data("f:k")),
            entry(FIELD_MANAGER, "Update", data("f:a")),
            entry(FIELD_MANAGER, "Apply", data("f:b")),
            status,
        ]));
        let patch = patch(&live).unwrap();
        assert_eq!(
            patch[0],
            json!({"op": "test", "path": "/metadata/resourceVersion", "value": "7"})
        );
        let entries = patch[1]["value"].as_array().unwrap();
        assert_eq!(entries.len(), 3);
        assert_eq!(entries[0]["manager"], "kubectl");
        assert_eq!(entries[1]["subresource"], "status");
        assert_eq!(
            (&entries[2]["operation"], &entries[2]["manager"]),
            (&json!("Apply"), &json!(FIELD_MANAGER))
        );
        assert_eq!(
            entries[2]["fieldsV1"],
            json!({"f:data": {"f:a": {}, "f:b": {}}})
        );
    }

    #[test]
    fn migration_moves_only_last_applied_fields_from_before_first_apply() {
        let fields = json!({
            "f:data": {".": {}, "f:mine": {}, "f:other": {}},
            "f:list": {"k:{\"name\":\"a\"}": {".": {}, "f:name": {}, "f:x": {}}, "k:{\"name\":\"b\"}": {".": {}}},
            "f:metadata": {"f:finalizers": {"v:\"keep\"": {}}},
        });
        let mut live = object(json!([entry(BEFORE_FIRST_APPLY, "Update", fields)]));
        assert_eq!(
            patch(&live),
            None,
            "without the annotation nothing tells what the agent applied"
        );
        let last = json!({"data": {"mine": "1"}, "list": [{"name": "a", "x": 1}]});
        live.metadata.annotations =
            Some([(labels::LAST_APPLIED.to_owned(), last.to_string())].into());
        let patch = patch(&live).unwrap();
        assert_eq!(
            patch[1]["value"][0]["fieldsV1"],
            json!({"f:data": {"f:other": {}}, "f:list": {"k:{\"name\":\"b\"}": {".": {}}},
                   "f:metadata": {"f:finalizers": {"v:\"keep\"": {}}}})
        );
        assert_eq!(
            patch[1]["value"][1]["fieldsV1"],
            json!({"f:data": {".": {}, "f:mine": {}},
                   "f:list": {"k:{\"name\":\"a\"}": {".": {}, "f:name": {}, "f:x": {}}}})
        );
    }

    #[test]
    fn takeover_moves_the_manifests_fields_to_the_hub() {
        let manifest = json!({"data": {"a": "1", "b": "1"}});
        let mut scale = entry("autoscaler", "Update", json!({"f:data": {"f:a": {}}}));
        scale["subresource"] = json!("scale");
        let live = object(json!([
            entry(
                "kubectl-client-side-apply",
                "Update",
                json!({"f:data": {".": {}, "f:a": {}, "f:x": {}}})
            ),
            entry("argocd-controller", "Apply", json!({"f:data": {"f:b": {}}})),
            entry(FIELD_MANAGER, "Apply", data("f:gone")),
            entry("other", "Update", data("f:gone")),
            scale,
        ]));
        let none = BTreeSet::new();
        let patch = takeover_fields_except(&live, FIELD_MANAGER, &none, &manifest, &none).unwrap();
        let patch = serde_json::to_value(patch).unwrap();
        let owned: Vec<_> = patch[1]["value"]
            .as_array()
            .unwrap()
            .iter()
            .map(|entry| {
                (
                    entry["manager"].clone(),
                    entry["fieldsV1"]["f:data"].clone(),
                )
            })
            .collect();
        assert_eq!(
            owned,
            [
                (json!("kubectl-client-side-apply"), json!({"f:x": {}})),
                (json!("autoscaler"), json!({"f:a": {}})),
                (
                    json!(FIELD_MANAGER),
                    json!({".": {}, "f:a": {}, "f:b": {}, "f:gone": {}})
                ),
            ]
        );
        let ours = object(json!([entry(FIELD_MANAGER, "Apply", data("f:a"))]));
        assert!(takeover_fields_except(&ours, FIELD_MANAGER, &none, &manifest, &none).is_none());
    }

    #[test]
    fn migration_removes_references_to_deleted_owners() {
        let mut live = object(json!([]));
        let owners = json!([{"apiVersion": "v1", "kind": "AppliedWork", "name": "w", "uid": "dead"},
                            {"apiVersion": "v1", "kind": "Thing", "name": "t", "uid": "alive"}]);
        live.metadata.owner_references = serde_json::from_value(owners).unwrap();
        let patch = migration(&live, FIELD_MANAGER, &BTreeSet::from(["dead".to_owned()])).unwrap();
        let patch = serde_json::to_value(patch).unwrap();
        assert_eq!(patch[1]["path"], "/metadata/ownerReferences");
        assert_eq!(patch[1]["value"].as_array().unwrap().len(), 1);
        assert_eq!(patch[1]["value"][0]["uid"], "alive");
    }

    #[test]
    fn reclaim_takes_the_fields_of_the_selected_managers() {
        let live = object(json!([
            entry("kubectl-edit", "Update", data("f:a")),
            entry(FIELD_MANAGER, "Apply", data("f:b")),
            entry("other", "Apply", data("f:c")),
        ]));
        let taken = |manager: &str| manager.starts_with("kubectl");
        let patch = serde_json::to_value(reclaim(&live, FIELD_MANAGER, taken).unwrap()).unwrap();
        let entries = patch[1]["value"].as_array().unwrap();
        let managers: Vec<&Value> = entries.iter().map(|entry| &entry["manager"]).collect();
        assert_eq!(managers, [&json!("other"), &json!(FIELD_MANAGER)]);
        assert_eq!(
            entries[1]["fieldsV1"],
            json!({"f:data": {"f:a": {}, "f:b": {}}})
        );
        assert_eq!(reclaim(&live, FIELD_MANAGER, |_| false), None);
    }

    #[test]
    fn migration_returns_no_patch_if_no_field_moves() {
        let applied = entry(FIELD_MANAGER, "Apply", data("f:a"));
        assert_eq!(
            patch(&object(json!([applied, entry("x", "Update", data("f:b"))]))),
            None
        );
        assert_eq!(patch(&object(json!([]))), None);
    }

    fn fields() -> impl Strategy<Value = Map<String, Value>> {
        let leaf = Just(json!({}));
        leaf.prop_recursive(3, 24, 4, |inner| {
            proptest::collection::btree_map("f:[a-e]", inner, 0..4)
                .prop_map(|map| Value::Object(map.into_iter().collect()))
        })
        .prop_map(|value| value.as_object().cloned().unwrap_or_default())
    }

    fn united(a: &Map<String, Value>, b: &Map<String, Value>) -> Map<String, Value> {
        let mut sum = a.clone();
        unite(&mut sum, b);
        sum
    }

    proptest! {
        #[test]
        fn field_set_union_is_idempotent_commutative_and_associative(a in fields(), b in fields(), c in fields()) {
            prop_assert_eq!(united(&a, &a), a.clone());
            prop_assert_eq!(united(&a, &b), united(&b, &a));
            prop_assert_eq!(united(&united(&a, &b), &c), united(&a, &united(&b, &c)));
        }
    }
}
