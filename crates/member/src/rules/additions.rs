//! Decides which fields of a live object an apply must remove because the manifest lacks them. Pure.
//!
//! Server-side apply removes only fields that the hub alone owns, so the result would depend on the object's history.
//!
//! | addition | result |
//! |---|---|
//! | an ignored manager or a subresource owns a part of it | stays |
//! | the server has made it of a key without a value, as in `emptyDir:` | stays, unless the cluster rejects the manifest because of it |
//! | an earlier manifest had it | obsolete, even if authors own it, too |
//! | an item that an author has put in the place of one of the manifest's items | obsolete |
//! | the `aggregationRule` of a ClusterRole whose manifest has rules | obsolete, because it would overwrite them |
//! | a new one that switches a webhook off | obsolete |
//! | a label, an annotation, or a key of a ConfigMap or Secret | stays |
//! | anything else | stays, unless the cluster rejects the manifest because of it |
//!
//! An author is kubectl, or a manager that owns fields of the manifest. To remove an addition, the hub makes itself
//! its only owner. The next apply then removes it, in the same write that sets the manifest's fields.

use std::collections::BTreeSet;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry;
use kube::core::DynamicObject;
use serde_json::{Value, json};
use windlass_objects::manifest::Manifest;
use windlass_status::managed_fields::{Fields, lookup, unite};

use crate::rules::admission::has_webhooks;
use crate::rules::completed::new_off_switches;
use crate::rules::field_path::item_position;
use crate::rules::marks::{FIELD_MANAGER, as_json, is_outdated, is_subresource, is_uncompared};
use crate::rules::ownership::owned_fields;
use crate::rules::schema::{Schema, identities};

/// The path to a field, in the notation of managed fields.
pub(crate) type ManagedFieldPath = Vec<String>;

/// Top-level fields whose entries are independent of each other, and may be somebody's data.
const ENTRIES: [&str; 3] = ["f:metadata", "f:data", "f:binaryData"];

/// A manifest together with the live object that it is applied to.
pub(crate) struct AddedFields<'a> {
    schema: Schema<'a>,
    manifest: Value,
    live: Value,
    /// The fields of all managers.
    managed: Value,
    /// The hub has applied another manifest, so an item that is missing may just be new.
    is_outdated: bool,
    /// Additions that an apply must remove.
    pub obsolete: Vec<ManagedFieldPath>,
    /// Additions that may be removed if the cluster rejects the apply.
    pub removable: Vec<ManagedFieldPath>,
    /// Whether there are any additions.
    pub exist: bool,
}

/// Who owns a value and its parts.
#[derive(Clone, Copy)]
struct FieldOwnerSets<'a> {
    all: &'a Value,
    hub: &'a Value,
    others: &'a Value,
    authors: &'a Value,
    protected: &'a Value,
}

impl FieldOwnerSets<'_> {
    fn child(self, element: &str) -> Self {
        Self {
            all: &self.all[element],
            hub: &self.hub[element],
            others: &self.others[element],
            authors: &self.authors[element],
            protected: &self.protected[element],
        }
    }
}

impl<'a> AddedFields<'a> {
    /// `sent` is the manifest as it is sent. Without the managedFields of `live`, nobody owns anything.
    pub(crate) fn of(
        manifest: &'a Manifest,
        sent: &DynamicObject,
        live: &DynamicObject,
        ignored: &BTreeSet<String>,
    ) -> Self {
        let (wanted, found) = (settable_content(sent), settable_content(live));
        let fields = |of: &dyn Fn(&ManagedFieldsEntry) -> bool| Value::from(owned_fields(live, of));
        let all = fields(&|_| true);
        let mut hub = owned_fields(live, is_hub_entry);
        // The server stores stringData as data, but records no owner for these keys.
        if let Some(keys) = hub.get("f:stringData").cloned() {
            unite(
                &mut hub,
                &[("f:data".to_owned(), keys)].into_iter().collect(),
            );
        }
        let protected = fields(&|entry| {
            let manager = entry.manager.as_deref().unwrap_or_default();
            // Placements that share a Namespace add to it with updates under the hub's name.
            let is_sharer = manager == FIELD_MANAGER && !is_hub_entry(entry);
            is_subresource(entry) || is_sharer || ignored.contains(manager)
        });
        let owners = FieldOwnerSets {
            all: &all,
            hub: &hub.into(),
            others: &fields(&|entry| !is_hub_entry(entry)),
            authors: &fields(&|entry| !is_hub_entry(entry) && is_author_entry(entry, &wanted)),
            protected: &protected,
        };
        let mut additions = Self {
            schema: Schema::of(&manifest.id),
            manifest: Value::Null,
            live: Value::Null,
            managed: Value::Null,
            is_outdated: is_outdated(live, manifest),
            obsolete: Vec::new(),
            removable: Vec::new(),
            exist: false,
        };
        additions.collect_fields(&[], &wanted, &found, owners);
        let aggregation = vec!["f:aggregationRule".to_owned()];
        if manifest.id.kind == "ClusterRole"
            && wanted["rules"].is_array()
            && additions.removable.contains(&aggregation)
        {
            additions.obsolete.push(aggregation);
        }
        if has_webhooks(&manifest.id) {
            let mut switches = new_off_switches(sent, live, ignored);
            switches.retain(|it| !additions.obsolete.contains(it));
            additions.obsolete.extend(switches);
        }
        (additions.manifest, additions.live, additions.managed) = (wanted, found, all);
        additions
    }

    fn collect_fields(
        &mut self,
        path: &[String],
        manifest: &Value,
        live: &Value,
        owners: FieldOwnerSets<'_>,
    ) {
        let Some([wanted, found]) =
            managed_children(self.schema, path, [manifest, live], owners.all)
        else {
            return;
        };
        let among = |parts: &[ManagedChild<'_>], element: &str| {
            parts.iter().position(|part| part.0 == element)
        };
        let lacks_an_item = live.is_array()
            && !self.is_outdated
            && wanted.iter().any(|part| among(&found, &part.0).is_none());
        for (element, value) in &found {
            let (path, owners) = (
                [path, std::slice::from_ref(element)].concat(),
                owners.child(element),
            );
            let has_entries = ENTRIES.contains(&path[0].as_str());
            if let Some(twin) = among(&wanted, element) {
                self.collect_fields(&path, wanted[twin].1, value, owners);
                continue;
            }
            self.exist = true;
            let name = element.strip_prefix("f:");
            let is_sent_empty = name.is_some_and(|it| manifest.get(it).is_some())
                && self.is_made_of_null(value, owners);
            if has_entries && value.is_object() {
                self.collect_fields(&path, &Value::Null, value, owners);
            } else if !owners.protected.is_null() {
                continue;
            } else if !is_sent_empty && self.is_dropped(owners, live.is_array())
                || lacks_an_item && !owners.authors["."].is_null()
            {
                self.obsolete.push(path);
            } else {
                self.collect_fields(&path, &Value::Null, value, owners);
                if !has_entries && !manifest.is_null() {
                    self.removable.push(path);
                }
            }
        }
    }

    /// Whether the server has made a value of a key that is sent without one. The hub then owns only the key. After a
    /// change of the manifest, a value that isn't empty may be that of the earlier one.
    fn is_made_of_null(&self, value: &Value, owners: FieldOwnerSets<'_>) -> bool {
        *owners.hub == json!({}) && (!self.is_outdated || *value == json!({}) || value == "")
    }

    /// Whether an earlier manifest had a part. The hub also sends the values of ignored fields, so its ownership alone
    /// proves nothing if the manifest is the same, or if a controller owns the part, too.
    fn is_dropped(&self, owners: FieldOwnerSets<'_>, is_item: bool) -> bool {
        let creator = |fields: &Value| !(if is_item { &fields["."] } else { fields }).is_null();
        let is_ours = !creator(owners.others) || self.is_outdated && creator(owners.authors);
        !owners.hub.is_null()
            && is_ours
            && (is_item || is_field_superset(owners.hub, owners.others))
    }

    /// Removes the obsolete additions from the answer to a dry run.
    pub(crate) fn remove_obsolete(&self, object: &mut Value) {
        for path in &self.obsolete {
            remove_at_path(object, path);
        }
    }

    /// The patch that does what an apply would do, if it also removed `more`. Unlike the apply, it doesn't depend on
    /// who owns them, so a dry run can try it.
    pub(crate) fn dry_run_patch(&self, more: &[ManagedFieldPath]) -> json_patch::Patch {
        let mut merged = self.live.clone();
        for path in self.obsolete.iter().chain(more) {
            remove_at_path(&mut merged, path);
        }
        let merged = overlay_manifest(self.schema, &[], [&self.manifest, &merged], &self.managed);
        json_patch::diff(&self.live, &merged)
    }

    /// New managedFields in which only the hub owns the obsolete additions and `more`; none if nothing changes.
    pub(crate) fn managed_fields_after_takeover(
        &self,
        entries: &[Value],
        more: &[ManagedFieldPath],
        api_version: &str,
    ) -> Option<Vec<Value>> {
        let is_hubs = |entry: &&Value| {
            serde_json::from_value((*entry).clone()).is_ok_and(|entry| is_hub_entry(&entry))
        };
        let (hub, others): (Vec<&Value>, Vec<&Value>) = entries.iter().partition(is_hubs);
        let mut others: Vec<Value> = others.into_iter().cloned().collect();
        let mut hub = hub.first().copied().cloned().unwrap_or_else(|| {
            json!({"manager": FIELD_MANAGER, "operation": "Apply", "apiVersion": api_version,
                "fieldsType": "FieldsV1", "fieldsV1": {}})
        });
        let mut changes = false;
        for path in self.obsolete.iter().chain(more) {
            let (mut taken, mut is_shared) = (Fields::new(), false);
            for entry in &mut others {
                if let Some(Value::Object(fields)) =
                    take_from_field_set(&mut entry["fieldsV1"], path)
                {
                    unite(&mut taken, &fields);
                    is_shared = true;
                }
            }
            let owned = path
                .iter()
                .fold(&mut hub["fieldsV1"], |fields, element| &mut fields[element]);
            if !is_shared && !owned.is_null() {
                continue;
            }
            unite(&mut taken, owned.as_object().unwrap_or(&Fields::new()));
            if !taken.is_empty() {
                taken.insert(".".to_owned(), json!({}));
            }
            (*owned, changes) = (taken.into(), true);
        }
        others.retain(|entry| entry["fieldsV1"] != json!({}));
        others.push(hub);
        changes.then_some(others)
    }
}

/// The parts of an object that a manifest can set.
fn settable_content(object: &DynamicObject) -> Value {
    let mut content = as_json(object);
    if let Some(fields) = content.as_object_mut() {
        fields.retain(|name, _| !["apiVersion", "kind", "status"].contains(&name.as_str()));
    }
    if let Some(metadata) = content["metadata"].as_object_mut() {
        metadata.retain(|name, _| name == "labels" || name == "annotations");
        for map in metadata.values_mut().filter_map(Value::as_object_mut) {
            map.retain(|key, _| !is_uncompared(key));
        }
    }
    content
}

fn is_hub_entry(entry: &ManagedFieldsEntry) -> bool {
    entry.manager.as_deref() == Some(FIELD_MANAGER)
        && entry.operation.as_deref() == Some("Apply")
        && !is_subresource(entry)
}

fn is_author_entry(entry: &ManagedFieldsEntry, manifest: &Value) -> bool {
    let manager = entry.manager.as_deref().unwrap_or_default();
    let fields = entry.fields_v1.as_ref();
    manager.starts_with("kubectl")
        || fields.is_some_and(|fields| has_any_manifest_field(&fields.0, manifest))
}

/// Whether a set of fields has a value of the manifest. A controller that adds to a container owns its name, too.
fn has_any_manifest_field(fields: &Value, manifest: &Value) -> bool {
    let elements = fields.as_object().into_iter().flatten();
    elements
        .filter(|(element, _)| ![".", "f:name", "f:metadata"].contains(&element.as_str()))
        .any(|(element, below)| {
            lookup(element, manifest)
                .is_some_and(|value| *below == json!({}) || has_any_manifest_field(below, value))
        })
}

/// Whether a set of fields has all fields of another one.
fn is_field_superset(fields: &Value, other: &Value) -> bool {
    let mut elements = other.as_object().into_iter().flatten();
    elements.all(|(element, below)| {
        element == "."
            || fields
                .get(element)
                .is_some_and(|fields| is_field_superset(fields, below))
    })
}

/// A field of a map or an item of a list, with its name in managed fields.
type ManagedChild<'a> = (String, &'a Value);

/// The parts of a value of the manifest and of the live one; none if an apply replaces the value as a whole.
fn managed_children<'v>(
    schema: Schema<'_>,
    path: &[String],
    [manifest, live]: [&'v Value; 2],
    managed: &Value,
) -> Option<[Vec<ManagedChild<'v>>; 2]> {
    let field = path.last().and_then(|last| last.strip_prefix("f:"));
    let field = field.unwrap_or_default();
    let fields = |map: &'v Value| {
        let all = map.as_object().into_iter().flatten();
        let set = all.filter(|(_, value)| !value.is_null());
        set.map(|(name, value)| (format!("f:{name}"), value))
            .collect()
    };
    match (manifest, live) {
        (Value::Object(_) | Value::Null, Value::Object(_)) if !schema.is_atomic(field) => {
            Some([fields(manifest), fields(live)])
        }
        (Value::Array(_) | Value::Null, Value::Array(found)) => {
            let named: Option<Fields> = managed.as_object().and_then(|elements| {
                let mut keys = elements.keys();
                keys.find_map(|element| serde_json::from_str(element.strip_prefix("k:")?).ok())
            });
            let keys: Vec<&str> = match &named {
                Some(named) => named.keys().map(String::as_str).collect(),
                None if managed.is_null() => schema.keys(field, found)?.to_vec(),
                None => return None,
            };
            let wanted = manifest.as_array().map_or(&[][..], Vec::as_slice);
            Some([
                keyed_list_items(wanted, &keys)?,
                keyed_list_items(found, &keys)?,
            ])
        }
        _ => None,
    }
}

fn keyed_list_items<'v>(list: &'v [Value], keys: &[&str]) -> Option<Vec<ManagedChild<'v>>> {
    let elements = identities(list, keys)?.into_iter().map(|values| {
        let names = keys.iter().map(|key| (*key).to_owned());
        format!("k:{}", Value::Object(names.zip(values).collect()))
    });
    Some(elements.zip(list).collect())
}

/// The live value with everything that the manifest sets.
fn overlay_manifest(
    schema: Schema<'_>,
    path: &[String],
    [manifest, live]: [&Value; 2],
    managed: &Value,
) -> Value {
    let Some([wanted, found]) = managed_children(schema, path, [manifest, live], managed) else {
        return manifest.clone();
    };
    let mut merged: Vec<(&String, Value)> = Vec::new();
    for (element, value) in &wanted {
        let twin = found.iter().find(|part| part.0 == *element);
        let values = [*value, twin.map_or(&Value::Null, |twin| twin.1)];
        merged.push((
            element,
            overlay_manifest(
                schema,
                std::slice::from_ref(element),
                values,
                &managed[element],
            ),
        ));
    }
    let added = found
        .iter()
        .filter(|part| wanted.iter().all(|other| other.0 != part.0));
    merged.extend(added.map(|(element, value)| (element, (*value).clone())));
    let merged = merged.into_iter();
    match live.is_array() {
        true => merged.map(|(_, item)| item).collect(),
        false => {
            let named = merged.filter_map(|(element, value)| {
                Some((element.strip_prefix("f:")?.to_owned(), value))
            });
            Value::Object(named.collect())
        }
    }
}

/// Removes a part of an object, if it has it.
fn remove_at_path(value: &mut Value, path: &[String]) {
    let Some((element, rest)) = path.split_first() else {
        return;
    };
    let index = item_position(element, value);
    match (value, element.strip_prefix("f:"), index) {
        (Value::Object(fields), Some(name), _) if rest.is_empty() => drop(fields.remove(name)),
        (Value::Object(fields), Some(name), _) => {
            if let Some(field) = fields.get_mut(name) {
                remove_at_path(field, rest);
            }
        }
        (Value::Array(items), _, Some(index)) if rest.is_empty() => drop(items.remove(index)),
        (Value::Array(items), _, Some(index)) => remove_at_path(&mut items[index], rest),
        _ => {}
    }
}

/// Takes a field out of a set of fields. An empty parent would stand for the whole parent, so it is removed, too.
fn take_from_field_set(fields: &mut Value, path: &[String]) -> Option<Value> {
    let (element, rest) = path.split_first()?;
    let fields = fields.as_object_mut()?;
    if rest.is_empty() {
        return fields.remove(element);
    }
    let taken = take_from_field_set(fields.get_mut(element)?, rest)?;
    if fields[element] == json!({}) {
        fields.remove(element);
    }
    Some(taken)
}

#[cfg(test)]
mod tests;
