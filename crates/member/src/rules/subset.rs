//! Checks whether a live object contains everything in a manifest.
//!
//! Additional fields of the live object don't matter, because the server fills in defaults, and others may own
//! fields. The rules depend on the value in the manifest:
//!
//! | manifest | equal if the live object has |
//! |---|---|
//! | null | anything |
//! | an empty list or map | the same, or nothing |
//! | a map | every field of it, equal by these rules; for an atomic map, no other fields |
//! | a list with merge keys | an equal item for each, in any order |
//! | another list | the same number of items, equal in order |
//! | a quantity | the same amount |
//! | anything else | the same value |
//!
//! Only labels and annotations count of the metadata; there, a null is an empty text. The status never counts. The
//! `stringData` of a Secret is compared with `data`. If the server writes a value in a form that no rule covers, this
//! reports a difference, and an apply that changes nothing then settles it.

use k8s_openapi::ByteString;
use kube::core::DynamicObject;
use serde_json::{Map, Value};
use windlass_api::quantity;
use windlass_files::stored_text;
use windlass_objects::manifest::Manifest;
use windlass_objects::pointer;

use crate::rules::marks::{has_hash_of, is_uncompared};
use crate::rules::schema::{Schema, identities, identity, is_empty};

/// Maximum number of reported differences.
pub(crate) const LIMIT: usize = 100;

/// The JSON pointers of the manifest's fields that the live object lacks or has another value in; in order, and at most
/// [`LIMIT`].
#[must_use]
pub fn differing_paths(manifest: &Manifest, live: &DynamicObject) -> Vec<String> {
    differences(manifest, live, LIMIT)
}

/// The first difference, if there is one.
#[must_use]
pub fn first_difference(manifest: &Manifest, live: &DynamicObject) -> Option<String> {
    differences(manifest, live, 1).pop()
}

/// The first difference among labels and annotations.
#[must_use]
pub fn metadata_difference(manifest: &Manifest, live: &DynamicObject) -> Option<String> {
    let mut walk = SubsetComparer::new(manifest, 1);
    walk.compare_metadata(manifest.object.get("metadata"), live);
    walk.found.pop()
}

/// Whether a CRD on the cluster defines everything that a manifest does. Labels name the release, so they don't count.
pub(crate) fn covers_spec(manifest: &Manifest, live: &DynamicObject) -> bool {
    let differs = || {
        let mut spec = manifest.object["spec"].clone();
        // The server omits this default.
        if let Some(fields) = spec
            .as_object_mut()
            .filter(|it| it.get("preserveUnknownFields") == Some(&false.into()))
        {
            fields.remove("preserveUnknownFields");
        }
        first_difference(
            &manifest.with_object(serde_json::json!({ "spec": spec })),
            live,
        )
        .is_some()
    };
    has_hash_of(live, manifest) || !differs()
}

/// Whether a list is not exactly the same in both. The rules of this module accept additions and another order,
/// although an apply reverts them in some lists.
pub(crate) fn lists_differ(desired: &Value, live: &Value) -> bool {
    match desired {
        Value::Object(fields) => fields
            .iter()
            .any(|(key, value)| lists_differ(value, &live[key])),
        Value::Array(_) => live.is_array() && desired != live,
        _ => false,
    }
}

fn differences(manifest: &Manifest, live: &DynamicObject, limit: usize) -> Vec<String> {
    let mut walk = SubsetComparer::new(manifest, limit);
    walk.compare_metadata(manifest.object.get("metadata"), live);
    let empty = Map::new();
    let secrets = manifest
        .object
        .get("stringData")
        .and_then(Value::as_object)
        .unwrap_or(&empty);
    for (field, wanted) in manifest.object.as_object().unwrap_or(&empty) {
        match field.as_str() {
            "apiVersion" | "kind" | "metadata" | "status" => {}
            "stringData" => walk.compare_string_data(secrets, live.data.get("data")),
            // stringData takes precedence over data.
            "data" if !secrets.is_empty() => {
                let mut wanted = wanted.clone();
                if let Some(map) = wanted.as_object_mut() {
                    map.retain(|key, _| !secrets.contains_key(key));
                }
                walk.descend_into(field, |walk| {
                    walk.compare_value(field, &wanted, live.data.get(field), false);
                });
            }
            _ => walk.descend_into(field, |walk| {
                walk.compare_value(field, wanted, live.data.get(field), false);
            }),
        }
    }
    walk.found
}

/// The state of one comparison between a manifest and a live object.
struct SubsetComparer<'a> {
    schema: Schema<'a>,
    limit: usize,
    path: String,
    found: Vec<String>,
}

impl<'a> SubsetComparer<'a> {
    fn new(manifest: &'a Manifest, limit: usize) -> Self {
        Self {
            schema: Schema::of(&manifest.id),
            limit,
            path: String::new(),
            found: Vec::new(),
        }
    }

    fn record_difference(&mut self) {
        if self.found.len() < self.limit {
            self.found.push(self.path.clone());
        }
    }

    fn descend_into(&mut self, key: &str, visit: impl FnOnce(&mut Self)) {
        if self.found.len() >= self.limit {
            return;
        }
        let length = self.path.len();
        pointer::push(&mut self.path, key);
        visit(self);
        self.path.truncate(length);
    }

    fn compare_metadata(&mut self, wanted: Option<&Value>, live: &DynamicObject) {
        let maps = [
            ("labels", &live.metadata.labels),
            ("annotations", &live.metadata.annotations),
        ];
        self.descend_into("metadata", |walk| {
            for (field, found) in maps {
                let Some(map) = wanted
                    .and_then(|wanted| wanted.get(field))
                    .and_then(Value::as_object)
                else {
                    continue;
                };
                walk.descend_into(field, |walk| {
                    for (key, value) in map.iter().filter(|(key, _)| !is_uncompared(key)) {
                        let found = found.as_ref().and_then(|found| found.get(key));
                        if found.is_none_or(|found| stored_text(value) != Some(found)) {
                            walk.descend_into(key, Self::record_difference);
                        }
                    }
                });
            }
        });
    }

    fn compare_string_data(&mut self, wanted: &Map<String, Value>, data: Option<&Value>) {
        self.descend_into("stringData", |walk| {
            for (key, value) in wanted {
                let bytes = stored_text(value).map(|text| ByteString(text.as_bytes().to_vec()));
                let encoded = bytes.and_then(|bytes| serde_json::to_value(bytes).ok());
                if encoded.as_ref() != data.and_then(|data| data.get(key)) {
                    walk.descend_into(key, Self::record_difference);
                }
            }
        });
    }

    fn compare_value(&mut self, field: &str, wanted: &Value, found: Option<&Value>, amount: bool) {
        if wanted.is_null() || self.schema.is_assigned(field, wanted) {
            return;
        }
        let Some(found) = found.filter(|found| !found.is_null()) else {
            if !self.schema.may_be_absent(field, wanted) {
                self.record_difference();
            }
            return;
        };
        let amount = amount || self.schema.is_quantity(field);
        match (wanted, found) {
            (Value::Object(wanted), Value::Object(found)) => {
                self.compare_map(field, wanted, found, amount);
            }
            (Value::Array(wanted), Value::Array(found)) => {
                self.compare_list(field, wanted, found, amount);
            }
            _ if same_scalar(wanted, found, amount) => {}
            _ => self.record_difference(),
        }
    }

    fn compare_map(
        &mut self,
        field: &str,
        wanted: &Map<String, Value>,
        found: &Map<String, Value>,
        amount: bool,
    ) {
        if self.schema.is_atomic(field) {
            let extra = found
                .iter()
                .find(|(key, value)| !wanted.contains_key(*key) && !is_empty(value));
            if let Some((key, _)) = extra {
                self.descend_into(key, Self::record_difference);
            }
        }
        for (key, value) in wanted {
            self.descend_into(key, |walk| {
                walk.compare_value(key, value, found.get(key), amount);
            });
        }
    }

    fn compare_list(&mut self, field: &str, wanted: &[Value], found: &[Value], amount: bool) {
        let keyed = self
            .schema
            .keys(field, wanted)
            .and_then(|keys| Some((keys, identities(wanted, keys)?)));
        if let Some((keys, identities)) = keyed {
            for (position, (item, wanted_identity)) in wanted.iter().zip(identities).enumerate() {
                let twin = found
                    .iter()
                    .find(|other| identity(other, keys).as_ref() == Some(&wanted_identity));
                self.descend_into(&position.to_string(), |walk| match twin {
                    Some(twin) => walk.compare_value("", item, Some(twin), amount),
                    None => walk.record_difference(),
                });
            }
            return;
        }
        if wanted.len() != found.len() {
            self.record_difference();
            return;
        }
        for (position, (item, found)) in wanted.iter().zip(found).enumerate() {
            self.descend_into(&position.to_string(), |walk| {
                walk.compare_value("", item, Some(found), amount);
            });
        }
    }
}

pub(crate) fn same_scalar(wanted: &Value, found: &Value, amount: bool) -> bool {
    if wanted == found {
        return true;
    }
    if let (Some(wanted), Some(found)) = (wanted.as_f64(), found.as_f64()) {
        return wanted == found;
    }
    let nanos = |value: &Value| match value {
        Value::String(text) => quantity::nanos(text),
        Value::Number(number) => quantity::nanos(&number.to_string()),
        _ => None,
    };
    amount && nanos(wanted).is_some_and(|amount| Some(amount) == nanos(found))
}

#[cfg(test)]
mod tests;
