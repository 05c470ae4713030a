//! Paths to fields of an object, from JSON pointers or from managed fields, and how to copy a field from the live
//! object into its manifest. Pure.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use windlass_objects::pointer;
use windlass_status::managed_fields::{Fields, lookup};

use crate::rules::schema::{Schema, identity};

/// One step from a value to a part of it.
#[derive(Clone, Debug)]
pub(crate) enum FieldPathSegment {
    /// A field of a map, or a position in a list of the manifest.
    Name(String),
    /// An item of a list, as managed fields name it.
    Item(String),
}

/// The path of a JSON pointer.
pub(crate) fn parse_pointer(pointer: &str) -> Vec<FieldPathSegment> {
    let names = pointer.split('/').skip(1);
    names
        .map(|name| FieldPathSegment::Name(pointer::unescape(name)))
        .collect()
}

/// Expands each `*` in a JSON pointer to all items that a list has in the manifest, or to all keys that a map has in
/// the manifest or in the live object.
pub(crate) fn expand_wildcards(pointer: &str, manifest: &Value, live: &Value) -> Vec<String> {
    let Some((parent, rest)) = pointer.split_once("/*/") else {
        // A trailing `*` selects the whole value, including parts that only the cluster has.
        let whole = pointer
            .strip_suffix("/*")
            .filter(|parent| !parent.is_empty());
        return whole.map_or_else(
            || vec![pointer.to_owned()],
            |whole| expand_wildcards(whole, manifest, live),
        );
    };
    let names: BTreeSet<String> = match manifest.pointer(parent) {
        Some(Value::Array(items)) => (0..items.len()).map(|index| index.to_string()).collect(),
        ours => {
            let maps = [ours, live.pointer(parent)].into_iter().flatten();
            let keys = maps.filter_map(Value::as_object).flat_map(|map| map.keys());
            // A key named `*` would be expanded again.
            keys.filter(|key| *key != "*")
                .map(|key| pointer::escape(key))
                .collect()
        }
    };
    let pointers = names.iter().map(|name| format!("{parent}/{name}/{rest}"));
    pointers
        .flat_map(|pointer| expand_wildcards(&pointer, manifest, live))
        .collect()
}

/// Which fields of a set count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FieldSelection {
    /// Only the fields that the manifest also sets. An apply doesn't change the others anyway.
    InManifest,
    /// All fields of the set.
    All,
}

/// The paths of a set of managed fields. `all` are the fields of all managers.
pub(crate) fn managed_field_paths(
    fields: &Fields,
    all: &Value,
    manifest: &Value,
    live: &Value,
    extent: FieldSelection,
) -> Vec<Vec<FieldPathSegment>> {
    let mut elements: Vec<_> = fields.iter().filter(|(key, _)| *key != ".").collect();
    // Items are inserted at their positions, so they must be in the order of the live list.
    elements.sort_by_cached_key(|(element, _)| item_position(element, live));
    let mut paths = Vec::new();
    for (element, below) in elements {
        let (Some(below), Some(live)) = (below.as_object(), lookup(element, live)) else {
            continue;
        };
        let desired = lookup(element, manifest);
        if desired.is_none() && extent == FieldSelection::InManifest {
            continue;
        }
        let step = match element.strip_prefix("f:") {
            Some(name) => FieldPathSegment::Name(name.to_owned()),
            None => FieldPathSegment::Item(element.clone()),
        };
        let is_whole = match step {
            // A manager can own a map without its entries.
            FieldPathSegment::Name(_) => all[element] == json!({}) && *live != json!({}),
            FieldPathSegment::Item(_) => {
                desired.is_none() && (below.is_empty() || below.contains_key("."))
            }
        };
        let rests = match is_whole {
            true => vec![Vec::new()],
            false => managed_field_paths(
                below,
                &all[element],
                desired.unwrap_or(&Value::Null),
                live,
                extent,
            ),
        };
        paths.extend(
            rests
                .into_iter()
                .map(|rest| [vec![step.clone()], rest].concat()),
        );
    }
    paths
}

/// Gives a field of the manifest the value that it has in the live object. `parent` is the name of the field that
/// has these two values. Null stands for a missing value.
pub(crate) fn copy_live_value(
    schema: Schema<'_>,
    parent: &str,
    path: &[FieldPathSegment],
    manifest: &mut Value,
    live: &Value,
) {
    let Some((step, rest)) = path.split_first() else {
        return manifest.clone_from(live);
    };
    let positions = item_positions(schema, parent, step, rest.first(), manifest, live);
    match (&mut *manifest, step) {
        (Value::Null, _) => {
            let empty = if live.is_array() {
                json!([])
            } else {
                json!({})
            };
            let mut filled = empty.clone();
            copy_live_value(schema, parent, path, &mut filled, live);
            if filled != empty {
                *manifest = filled;
            }
        }
        (Value::Object(fields), FieldPathSegment::Name(name)) => {
            let field = fields.entry(name).or_insert(Value::Null);
            copy_live_value(schema, name, rest, field, &live[name]);
            if field.is_null() {
                fields.remove(name);
            }
        }
        (Value::Array(items), _) => match positions {
            (Some(ours), Some(theirs)) => {
                copy_live_value(schema, "", rest, &mut items[ours], &live[theirs]);
            }
            (None, Some(theirs)) if rest.is_empty() => {
                items.insert(theirs.min(items.len()), live[theirs].clone());
            }
            _ => {}
        },
        _ => {}
    }
}

/// Where an item is in the manifest's list and in the live one. The cluster may have added items before it, so its
/// keys count if it has any.
fn item_positions(
    schema: Schema<'_>,
    parent: &str,
    step: &FieldPathSegment,
    next: Option<&FieldPathSegment>,
    manifest: &Value,
    live: &Value,
) -> (Option<usize>, Option<usize>) {
    let name = match step {
        FieldPathSegment::Item(element) => {
            return (
                item_position(element, manifest),
                item_position(element, live),
            );
        }
        FieldPathSegment::Name(name) => name,
    };
    let (Ok(index), Some(ours), Some(theirs)) =
        (name.parse::<usize>(), manifest.as_array(), live.as_array())
    else {
        return (None, None);
    };
    let twin = |item: &Value, among: &[Value]| {
        let keys = schema.keys(parent, theirs)?;
        let key = identity(item, keys)?;
        let has_key = |other: &Value| identity(other, keys).as_ref() == Some(&key);
        // A list may repeat a key.
        let in_place = among.get(index).is_some_and(has_key).then_some(index);
        in_place.or_else(|| among.iter().position(has_key))
    };
    let by_key = ours.get(index).and_then(|item| twin(item, theirs));
    // An item with another key is another item, unless the key itself is the field that the cluster may change.
    let is_key = |keys: &[&str]| matches!(next, Some(FieldPathSegment::Name(name)) if keys.contains(&name.as_str()));
    let by_index = index >= ours.len() || schema.keys(parent, theirs).is_none_or(is_key);
    let is_unmatched = by_index
        && theirs
            .get(index)
            .is_some_and(|item| twin(item, ours).is_none());
    (
        (index < ours.len()).then_some(index),
        by_key.or(is_unmatched.then_some(index)),
    )
}

pub(crate) fn item_position(element: &str, list: &Value) -> Option<usize> {
    let (items, item) = (list.as_array()?, lookup(element, list)?);
    items.iter().position(|other| std::ptr::eq(other, item))
}
