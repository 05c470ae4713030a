//! Field sets, in the format of `metadata.managedFields`: which fields of an object a manager has set.

use serde_json::{Map, Value};

/// A set of fields in that format.
pub type Fields = Map<String, Value>;

/// Whether a field manager sends only what people have written.
#[must_use]
pub fn is_user_tool(manager: &str) -> bool {
    let tools = [
        "kubectl",
        "helm",
        "argocd",
        "kustomize",
        "terraform",
        "pulumi",
    ];
    let lower = manager.to_ascii_lowercase();
    tools.iter().any(|tool| lower.starts_with(tool))
}

/// Adds fields to a set of fields.
pub fn unite(into: &mut Fields, more: &Fields) {
    for (key, value) in more {
        match (into.get_mut(key), value) {
            (Some(Value::Object(into)), Value::Object(more)) => unite(into, more),
            (Some(_), _) => {}
            (None, _) => {
                into.insert(key.clone(), value.clone());
            }
        }
    }
}

/// The value of a path element of a field set: `f:name` is a field, `k:{…}` the item with those keys, `v:…` the item
/// with that value, and `.` the object itself.
pub fn lookup<'a>(element: &str, object: &'a Value) -> Option<&'a Value> {
    if element == "." {
        return Some(object);
    }
    let (kind, rest) = element.split_once(':')?;
    match kind {
        "f" => object.get(rest),
        "k" => {
            let keys: Fields = serde_json::from_str(rest).ok()?;
            let is_it = |item: &&Value| {
                keys.iter().all(|(key, value)| match item.get(key) {
                    None => key == "protocol" && value == "TCP",
                    Some(found) => found == value,
                })
            };
            object.as_array()?.iter().find(is_it)
        }
        "v" => {
            let value: Value = serde_json::from_str(rest).ok()?;
            object.as_array()?.iter().find(|item| **item == value)
        }
        "i" => object.as_array()?.get(rest.parse::<usize>().ok()?),
        _ => None,
    }
}

/// The fields of a set that another set does not contain.
#[must_use]
pub fn without(fields: &Fields, other: &Fields) -> Fields {
    let mut left = Map::new();
    for (key, below) in fields {
        let Some(gone) = other.get(key) else {
            left.insert(key.clone(), below.clone());
            continue;
        };
        if let (Value::Object(below), Value::Object(gone)) = (below, gone) {
            let below = without(below, gone);
            if !below.is_empty() {
                left.insert(key.clone(), Value::Object(below));
            }
        }
    }
    left
}
