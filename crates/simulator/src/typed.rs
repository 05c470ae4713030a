//! Compares, merges and prunes values according to their types, for server-side apply.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map as Object, Value};

use crate::fields::{self, ManagedFieldSet};
use crate::kinds::JsonObjectExt;
use crate::shape::MergeStrategy;
use crate::types::{ListSchema, MapSchema, Scalar, Type};

/// The fields that differ between two values.
#[derive(Debug, Default)]
pub(crate) struct FieldSetDiff {
    pub(crate) added: ManagedFieldSet,
    pub(crate) modified: ManagedFieldSet,
    pub(crate) removed: ManagedFieldSet,
}

impl FieldSetDiff {
    fn set_children(&mut self, element: &str, below: Self) {
        self.added.set_children(element.to_owned(), below.added);
        self.modified
            .set_children(element.to_owned(), below.modified);
        self.removed.set_children(element.to_owned(), below.removed);
    }

    /// Returns the added and modified fields.
    pub(crate) fn added_and_modified(&self) -> ManagedFieldSet {
        let mut all = self.added.clone();
        all.union_with(&self.modified);
        all
    }
}

/// Compares two values of a type. `None` means that the field is absent.
pub(crate) fn compare(type_: &Type, old: Option<&Value>, new: Option<&Value>) -> FieldSetDiff {
    let mut found = FieldSetDiff::default();
    if old == new {
        return found;
    }
    let null = Value::Null;
    // If one side is null or absent, use the other's shape.
    let model = [new, old]
        .into_iter()
        .flatten()
        .find(|value| !value.is_null());
    let differs =
        |a: &Value, b: &Value| !a.is_null() && !b.is_null() && json_type_tag(a) != json_type_tag(b);
    if let (Some(before), Some(after)) = (old, new)
        && differs(before, after)
    {
        found.modified.member = true;
        return found;
    }
    let is_empty = |value: Option<&Value>| value.is_none_or(is_empty);
    let shape = match type_.merge_strategy(model.unwrap_or(&null)) {
        _ if is_empty(old) && is_empty(new) => MergeStrategy::Leaf,
        shape => shape,
    };
    match shape {
        MergeStrategy::Map(map) => compare_maps(map, old, new, &mut found),
        MergeStrategy::List(list) => compare_lists(list, old, new, &mut found),
        MergeStrategy::Leaf => {
            match (old, new) {
                (None, _) => found.added.member = true,
                (_, None) => found.removed.member = true,
                _ => found.modified.member = true,
            }
            return found;
        }
    }
    found.added.member |= old.is_none();
    found.removed.member |= new.is_none();
    found
}

fn json_type_tag(value: &Value) -> u8 {
    match value {
        Value::Object(_) => 0,
        Value::Array(_) => 1,
        _ => 2,
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Object(map) => map.is_empty(),
        Value::Array(list) => list.is_empty(),
        _ => false,
    }
}

fn compare_maps(
    map: &MapSchema,
    old: Option<&Value>,
    new: Option<&Value>,
    found: &mut FieldSetDiff,
) {
    let [old, new] = [old, new].map(|side| side.and_then(Value::as_object));
    let keys: BTreeSet<&String> = [old, new]
        .into_iter()
        .flatten()
        .flat_map(Object::keys)
        .collect();
    for key in keys {
        let type_ = map.type_of(key).unwrap_or(&Type::Any);
        let [before, after] = [old, new].map(|side| side.and_then(|side| side.get(key)));
        found.set_children(&format!("f:{key}"), compare(type_, before, after));
    }
}

fn compare_lists(
    list: &ListSchema,
    old: Option<&Value>,
    new: Option<&Value>,
    found: &mut FieldSetDiff,
) {
    let (old, new) = (
        items_by_path_element(list, old),
        items_by_path_element(list, new),
    );
    let elements: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    for element in elements {
        let [before, after] =
            [&old, &new].map(|side| side.get(element).map_or(&[][..], Vec::as_slice));
        let below = match (before, after) {
            ([] | [_], [] | [_]) => {
                let [before, after] = [before, after].map(|side| side.first().copied());
                compare(&list.items, before, after)
            }
            // Items with duplicate keys are compared as a single value.
            _ if before == after => FieldSetDiff::default(),
            ([_, _, ..], [_, _, ..]) => FieldSetDiff {
                modified: ManagedFieldSet::leaf(true),
                ..FieldSetDiff::default()
            },
            _ => FieldSetDiff {
                added: ManagedFieldSet::leaf(after.len() > 1),
                removed: ManagedFieldSet::leaf(before.len() > 1),
                ..FieldSetDiff::default()
            },
        };
        found.set_children(element, below);
    }
}

fn items_by_path_element<'a>(
    list: &ListSchema,
    value: Option<&'a Value>,
) -> BTreeMap<String, Vec<&'a Value>> {
    let mut items = BTreeMap::<String, Vec<&Value>>::new();
    for item in value.and_then(Value::as_array).into_iter().flatten() {
        if let Some(element) = list.path_element(item) {
            items.entry(element).or_default().push(item);
        }
    }
    items
}

/// Returns the fields that a manager owns after applying `value`.
pub(crate) fn fields_of(type_: &Type, value: &Value) -> ManagedFieldSet {
    let mut fields = ManagedFieldSet::default();
    match type_.merge_strategy(value) {
        MergeStrategy::Leaf => fields.member = true,
        MergeStrategy::Map(map) => {
            for (key, value) in value.entries() {
                let mut below = fields_of(map.type_of(key).unwrap_or(&Type::Any), value);
                let empty = value.is_null() || value.as_object().is_some_and(Object::is_empty);
                below.member |= empty || !map.fields.contains_key(key);
                fields.set_children(format!("f:{key}"), below);
            }
        }
        MergeStrategy::List(list) => {
            for (element, items) in items_by_path_element(list, Some(value)) {
                let mut below = match items.as_slice() {
                    [item] => fields_of(&list.items, item),
                    _ => ManagedFieldSet::default(),
                };
                below.member = true;
                fields.set_children(element, below);
            }
        }
    }
    fields
}

/// Merges an applied value into a live one. `None` means that the field is absent.
pub(crate) fn merge(type_: &Type, live: Option<&Value>, applied: Option<&Value>) -> Option<Value> {
    let (Some(before), Some(after)) = (live, applied) else {
        return applied.or(live).cloned();
    };
    if is_empty(before) && is_empty(after) || json_type_tag(before) != json_type_tag(after) {
        return Some(after.clone());
    }
    match type_.merge_strategy(after) {
        MergeStrategy::Map(map) => {
            let mut merged = before.as_object()?.clone();
            for (key, value) in after.as_object()? {
                let type_ = map.type_of(key).unwrap_or(&Type::Any);
                if let Some(value) = merge(type_, merged.get(key), Some(value)) {
                    merged.insert(key.clone(), value);
                }
            }
            Some(Value::Object(merged))
        }
        MergeStrategy::List(list) => Some(Value::Array(merge_lists(
            list,
            before.as_array()?,
            after.as_array()?,
        ))),
        MergeStrategy::Leaf => Some(after.clone()),
    }
}

/// Merges lists in the order of the applied items. An item that is only in the live list stays before the next item
/// that is in both.
fn merge_lists(list: &ListSchema, live: &[Value], applied: &[Value]) -> Vec<Value> {
    let names = |items: &[Value]| -> Vec<Option<String>> {
        items.iter().map(|item| list.path_element(item)).collect()
    };
    let (live_names, applied_names) = (names(live), names(applied));
    let (mut merged, mut l, mut a) = (Vec::with_capacity(live.len()), 0, 0);
    while l < live.len() || a < applied.len() {
        let next_shared = applied_names
            .iter()
            .skip(a)
            .find(|name| live_names.contains(name));
        if let Some(name) = live_names.get(l) {
            if !applied_names.contains(name) {
                merged.push(live[l].clone());
                l += 1;
                continue;
            }
            if next_shared != Some(name) {
                l += 1;
                continue;
            }
        }
        if let (Some(item), Some(name)) = (applied.get(a), applied_names.get(a)) {
            let twins = live_names
                .iter()
                .enumerate()
                .filter(|(_, other)| *other == name);
            let mut twins = twins.map(|(place, _)| &live[place]);
            let twin = twins.next().filter(|_| twins.next().is_none());
            merged.extend(merge(&list.items, twin, Some(item)));
            a += 1;
        }
    }
    merged
}

/// Removes the fields in `gone` from a value. Returns `None` if a list or map becomes empty.
pub(crate) fn remove(type_: &Type, value: &Value, gone: &ManagedFieldSet) -> Option<Value> {
    match type_.merge_strategy(value) {
        MergeStrategy::Map(map) => {
            let mut left = Object::new();
            for (key, value) in value.as_object()? {
                let type_ = map.type_of(key).unwrap_or(&Type::Any);
                match gone.below.get(&format!("f:{key}")) {
                    Some(below) if below.member => {}
                    Some(below) => {
                        left.extend(remove(type_, value, below).map(|value| (key.clone(), value)));
                    }
                    None => drop(left.insert(key.clone(), value.clone())),
                }
            }
            (!left.is_empty()).then_some(Value::Object(left))
        }
        MergeStrategy::List(list) => {
            let mut left = Vec::new();
            for item in value.as_array()? {
                match list
                    .path_element(item)
                    .and_then(|element| gone.below.get(&element))
                {
                    Some(below) if below.member => {}
                    Some(below) => left.extend(remove(&list.items, item, below)),
                    None => left.push(item.clone()),
                }
            }
            (!left.is_empty()).then_some(Value::Array(left))
        }
        MergeStrategy::Leaf => Some(value.clone()),
    }
}

/// Adds the parents of the set's fields to the set, if the schema declares these parents as named fields.
pub(crate) fn add_named_parents(type_: &Type, fields: &ManagedFieldSet) -> ManagedFieldSet {
    let mut all = fields.clone();
    for (element, below) in &mut all.below {
        let Some(inner) = child_type(type_, element) else {
            continue;
        };
        *below = add_named_parents(inner, below);
        let named = element.strip_prefix("f:").is_some_and(|name| {
            let map = type_.as_map();
            map.is_some_and(|map| map.fields.contains_key(name))
        });
        below.member |= named;
    }
    all
}

fn child_type<'a>(type_: &'a Type, element: &str) -> Option<&'a Type> {
    match type_.resolved() {
        Type::Map(map) => map.type_of(element.strip_prefix("f:")?),
        Type::List(list) => Some(&list.items),
        Type::Any => Some(&Type::Any),
        _ => None,
    }
}

/// Returns why an applied value is invalid: an unknown field, a value of the wrong type, or duplicate list keys.
pub(crate) fn validation_error(type_: &Type, value: &Value, path: &str) -> Option<String> {
    if value.is_null() {
        return None;
    }
    match (type_.resolved(), value) {
        (Type::Map(map), Value::Object(object)) => object.iter().find_map(|(key, value)| {
            let path = format!("{path}.{key}");
            match map.type_of(key) {
                Some(type_) => validation_error(type_, value, &path),
                None => Some(format!("{path}: field not declared in schema")),
            }
        }),
        (Type::List(list), Value::Array(items)) => {
            let mut seen = BTreeSet::new();
            items.iter().enumerate().find_map(|(place, item)| {
                let element = list.path_element(item);
                let shown = element
                    .as_deref()
                    .map_or(format!("[{place}]"), fields::format_path_element);
                if element.is_some_and(|element| !seen.insert(element)) {
                    return Some(format!("{path}: duplicate entries for key {shown}"));
                }
                validation_error(&list.items, item, &format!("{path}{shown}"))
            })
        }
        (Type::Scalar(scalar), value) => {
            let (expected, fits) = match scalar {
                Scalar::Text | Scalar::Bytes => ("string", value.is_string()),
                Scalar::Integer | Scalar::Number => ("numeric (int or float)", value.is_number()),
                Scalar::Bool => ("boolean", value.is_boolean()),
                Scalar::Time | Scalar::Quantity | Scalar::Either => {
                    ("scalar", !value.is_object() && !value.is_array())
                }
            };
            (!fits).then(|| format!("{path}: expected {expected}, got {value}"))
        }
        (Type::Map(_), value) => Some(format!("{path}: expected map, got {value}")),
        (Type::List(_), value) => Some(format!("{path}: expected list, got {value}")),
        _ => None,
    }
}
