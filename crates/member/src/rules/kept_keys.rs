//! Keys that a controller on the cluster has added to an atomic map, such as the selector of a Service. Pure.
//!
//! An apply replaces such a map as a whole, so the hub sends these keys, too. The map has one owner, so the managed
//! fields don't say who added a key. The annotation `windlass.dev/kept-keys` records it.
//!
//! | key that the manifest lacks | stays |
//! |---|---|
//! | the annotation lists it | yes |
//! | a controller owns the map, and the object has this manifest | yes |
//! | a controller alone owns the map, and the object has an earlier manifest | only if it is the only such key; any of several may be one that the manifest has dropped |
//! | a person's tool owns the map | no |

use std::borrow::Cow;
use std::collections::BTreeSet;

use kube::core::DynamicObject;
use serde_json::Value;
use windlass_api::registry::keys;
use windlass_api::text;
use windlass_objects::fields::annotate;
use windlass_objects::manifest::Manifest;
use windlass_objects::pointer;
use windlass_objects::replicas::copy;
use windlass_status::managed_fields::is_user_tool;

use crate::rules::marks::{FIELD_MANAGER, annotation, has_hash_of, is_outdated, is_subresource};
use crate::rules::ownership::owned_fields;
use crate::rules::schema::{Schema, is_empty};

/// Whether a built-in kind has such a key that is not recorded, so that the owner of its map matters.
pub(crate) fn needs_managed_fields(manifest: &Manifest, live: &DynamicObject) -> bool {
    let (schema, mut found) = (Schema::of(&manifest.id), false);
    if schema.is_builtin() {
        visit_common_maps(&manifest.object, &live.data, &mut Vec::new(), &mut |map| {
            let is_atomic = map.path.last().is_some_and(|it| schema.is_atomic(it));
            found |= is_atomic && !map.added_pointers().is_subset(&recorded_pointers(live));
            !is_atomic
        });
    }
    found
}

/// The pointers of the keys that stay. With ignore rules, a controller may own a map without having added to it.
pub(crate) fn pointers_to_keep(
    manifest: &Manifest,
    live: &DynamicObject,
    has_rules: bool,
) -> BTreeSet<String> {
    let mut kept = recorded_pointers(live);
    kept.retain(|it| live.data.pointer(it).is_some() && manifest.object.pointer(it).is_none());
    let is_same = has_hash_of(live, manifest);
    let can_tell = is_same || is_outdated(live, manifest) && !has_rules;
    if !can_tell || live.metadata.managed_fields.is_none() {
        return kept;
    }
    let fields = |of_controllers: bool| {
        Value::from(owned_fields(live, |entry| {
            let manager = entry.manager.as_deref().unwrap_or_default();
            let is_controller = manager != FIELD_MANAGER && !is_user_tool(manager);
            !is_subresource(entry) && is_controller == of_controllers
        }))
    };
    let (controllers, others) = (fields(true), fields(false));
    visit_common_maps(&manifest.object, &live.data, &mut Vec::new(), &mut |map| {
        let Some(owned) = map.managed_fields_subtree(&controllers).as_object() else {
            return false;
        };
        if owned.is_empty() && map.managed_fields_subtree(&others).is_null() {
            let added = map.added_pointers();
            if is_same || added.len() == 1 {
                kept.extend(added);
            }
        }
        !owned.is_empty()
    });
    kept
}

/// Gives a manifest the live values of these keys, and the record of them.
pub(crate) fn copy_into_manifest(
    kept: &BTreeSet<String>,
    manifest: &mut Cow<'_, Manifest>,
    live: &DynamicObject,
) {
    if kept.is_empty() {
        return;
    }
    let object = &mut manifest.to_mut().object;
    for pointer in kept {
        copy(pointer, &live.data, object);
    }
    annotate(object, keys::KEPT_KEYS, &text::list(kept));
}

/// Whether the object has another record than its manifest has got from [`copy_into_manifest`]. The apply that removes
/// a record also takes the map back from its controller.
pub(crate) fn is_record_outdated(sent: &Manifest, live: &DynamicObject) -> bool {
    windlass_objects::fields::annotation(&sent.object, keys::KEPT_KEYS)
        != annotation(live, keys::KEPT_KEYS)
}

fn recorded_pointers(live: &DynamicObject) -> BTreeSet<String> {
    let all = annotation(live, keys::KEPT_KEYS)
        .unwrap_or_default()
        .split(", ");
    let pointers = all.filter(|it| it.starts_with('/'));
    pointers.map(str::to_owned).collect()
}

/// A map that both the manifest and the live object have.
struct CommonMap<'a> {
    path: &'a [&'a str],
    wanted: &'a Value,
    found: &'a Value,
}

impl CommonMap<'_> {
    /// The part of a set of managed fields that is about this map.
    fn managed_fields_subtree<'f>(&self, fields: &'f Value) -> &'f Value {
        let names = self.path.iter();
        names.fold(fields, |fields, name| &fields[format!("f:{name}")])
    }

    /// The pointers of the values in the live map, at any depth, that the manifest lacks.
    fn added_pointers(&self) -> BTreeSet<String> {
        let pointer = self
            .path
            .iter()
            .fold(String::new(), |it, name| pointer::child(&it, name));
        let mut added = BTreeSet::new();
        collect_added(&pointer, self.wanted, self.found, &mut added);
        added
    }
}

fn collect_added(pointer: &str, wanted: &Value, found: &Value, added: &mut BTreeSet<String>) {
    for (name, value) in found.as_object().into_iter().flatten() {
        if value.is_object() {
            collect_added(&pointer::child(pointer, name), &wanted[name], value, added);
        } else if wanted[name].is_null() && !is_empty(value) {
            added.insert(pointer::child(pointer, name));
        }
    }
}

/// Visits the maps outside of lists, from the top. `visit` returns whether to go on below a map.
fn visit_common_maps<'a>(
    wanted: &'a Value,
    found: &Value,
    path: &mut Vec<&'a str>,
    visit: &mut dyn FnMut(CommonMap<'_>) -> bool,
) {
    for (name, wanted) in wanted.as_object().into_iter().flatten() {
        let found = &found[name];
        if wanted.is_object() && found.is_object() {
            path.push(name);
            if visit(CommonMap {
                path,
                wanted,
                found,
            }) {
                visit_common_maps(wanted, found, path, visit);
            }
            path.pop();
        }
    }
}
