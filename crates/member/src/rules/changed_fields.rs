//! Lists the fields in which two versions of an object differ, with their values. Pure.
//!
//! | part of the object | compared |
//! |---|---|
//! | the status, and metadata other than labels and annotations | no |
//! | the hub's marks, tracking marks, and records of how the object was applied | no |
//! | labels and annotations of Kubernetes, KubeFleet and Windlass | only if the manifest sets them |
//! | lists | by position; items that only the cluster has get the index `-` |
//! | quantities | by amount |
//! | null | like a missing field |
//!
//! Paths and values have the form that KubeFleet's agent uses, so a status reads the same in both modes.

use std::collections::BTreeSet;

use kube::core::DynamicObject;
use serde_json::{Value, json};
use windlass_api::placement::PatchDetail;
use windlass_api::registry::keys;
use windlass_api::text::cut_counted;
use windlass_objects::differences::{FieldDiffs, hide_values, redact};
use windlass_objects::generated::GeneratedFields;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::pointer;
use windlass_status::kubefleet::is_reserved;

use crate::rules::marks::{as_json, is_uncompared, normalize_string_data};
use crate::rules::merge::three_way;
use crate::rules::schema::Schema;
use crate::rules::subset::{LIMIT, first_difference, same_scalar};

/// Maximum length of a reported value, in bytes.
pub(crate) const VALUE_BYTES: usize = 200;

/// Labels and annotations that only tell the hub how to treat an object.
const MARKS: [&str; 5] = [
    keys::KEPT_KEYS,
    keys::PLACED,
    keys::CREATED_BY,
    keys::IGNORE_FIELDS,
    keys::IGNORE_FIELD_MANAGERS,
];

/// Reduces the hub's or the cluster's version of an object to the parts that are compared.
#[must_use]
pub(crate) fn comparable(manifest: &Manifest, object: &Value) -> Value {
    let counted = |field: &str| {
        let map = object["metadata"][field].as_object();
        let mut map = map.cloned().unwrap_or_default();
        map.retain(|key, _| {
            let is_set = manifest.object["metadata"][field].get(key).is_some();
            let is_system = is_reserved(key) || key.starts_with("windlass.dev/");
            let is_mark = MARKS.contains(&key.as_str()) || is_uncompared(key);
            !is_mark && (is_set || !is_system)
        });
        map
    };
    let mut fields = object.as_object().cloned().unwrap_or_default();
    fields.retain(|field, _| !["apiVersion", "kind", "status"].contains(&field.as_str()));
    let metadata = json!({"labels": counted("labels"), "annotations": counted("annotations")});
    fields.insert("metadata".to_owned(), metadata);
    normalize_string_data(&manifest.id, Value::Object(fields))
}

/// Estimates the result of an apply, for a cluster that rejects the dry run.
pub(crate) fn estimate_apply_result(manifest: &Manifest, live: &DynamicObject) -> Value {
    if first_difference(manifest, live).is_none() {
        return as_json(live);
    }
    let schema = Schema::of(&manifest.id);
    let mut merged = three_way(schema, None, &as_json(live), &manifest.object);
    replace_atomic_maps(schema, &mut merged, &manifest.object);
    merged
}

/// Replaces atomic maps as a whole, as an apply does. A merge would combine them.
fn replace_atomic_maps(schema: Schema<'_>, merged: &mut Value, desired: &Value) {
    for (field, desired) in desired.as_object().into_iter().flatten() {
        match merged.get_mut(field) {
            Some(merged) if schema.is_atomic(field) => merged.clone_from(desired),
            Some(merged) => replace_atomic_maps(schema, merged, desired),
            None => {}
        }
    }
}

/// The differences between two [`comparable`] versions: at most [`LIMIT`], and without secret or generated values.
#[must_use]
pub fn between(id: &ManifestId, hub: &Value, member: &Value) -> FieldDiffs {
    let mut walk = FieldDiffer::new(id, hub);
    walk.diff_value("", hub, member, false);
    walk.found
}

pub(super) struct FieldDiffer<'a> {
    id: &'a ManifestId,
    generated: GeneratedFields,
    pub found: FieldDiffs,
}

impl<'a> FieldDiffer<'a> {
    pub(super) fn new(id: &'a ManifestId, hub: &Value) -> Self {
        Self {
            id,
            generated: GeneratedFields::of(hub).unwrap_or_default(),
            found: FieldDiffs::default(),
        }
    }

    fn diff_value(&mut self, path: &str, hub: &Value, member: &Value, is_amount: bool) {
        match (hub, member) {
            _ if same_scalar(hub, member, is_amount) => {}
            (Value::Object(ours), Value::Object(theirs)) => {
                for key in ours.keys().chain(theirs.keys()).collect::<BTreeSet<_>>() {
                    let is_amount = is_amount || Schema::of(self.id).is_quantity(key);
                    let path = pointer::child(path, key);
                    self.diff_value(&path, &hub[key], &member[key], is_amount);
                }
            }
            (Value::Array(ours), Value::Array(theirs)) => {
                for (index, item) in ours.iter().enumerate() {
                    self.diff_value(&format!("{path}/{index}"), item, &member[index], is_amount);
                }
                for item in theirs.iter().skip(ours.len()) {
                    self.record_difference(&format!("{path}/-"), &Value::Null, item);
                }
            }
            _ => self.record_difference(path, hub, member),
        }
    }

    pub(super) fn record_difference(&mut self, path: &str, hub: &Value, member: &Value) {
        if self.found.listed.len() >= LIMIT {
            self.found.omitted += 1;
            return;
        }
        let shown = |value: &Value| {
            let mut text = (!value.is_null()).then(|| format_like_go(value))?;
            cut_counted(&mut text, VALUE_BYTES);
            Some(text)
        };
        let mut detail = PatchDetail {
            path: path.to_owned(),
            value_in_hub: shown(hub),
            value_in_member: shown(member),
        };
        redact(&self.id.group, &self.id.kind, &mut detail);
        if self.generated.overlaps(path) {
            hide_values(&mut detail);
        }
        self.found.listed.push(detail);
    }
}

/// A value as Go prints it.
fn format_like_go(value: &Value) -> String {
    match value {
        Value::Null => "<nil>".to_owned(),
        Value::String(text) => text.clone(),
        Value::Array(items) => {
            format!(
                "[{}]",
                items
                    .iter()
                    .map(format_like_go)
                    .collect::<Vec<_>>()
                    .join(" ")
            )
        }
        Value::Object(fields) => {
            let keys: BTreeSet<_> = fields.keys().collect();
            let pairs = keys
                .into_iter()
                .map(|key| format!("{key}:{}", format_like_go(&value[key])));
            format!("map[{}]", pairs.collect::<Vec<_>>().join(" "))
        }
        Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}

#[cfg(test)]
mod tests;
