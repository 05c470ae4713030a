//! Strategic merge patches. They work like JSON merge patches, but merge the items of lists that have a merge key.

use serde_json::{Map as Object, Value};

use crate::kinds::text;
use crate::types::Type;

/// Merges a patch into a value of a built-in type.
pub(crate) fn merge(type_: &Type, value: &mut Value, patch: &Value) {
    let (Some(fields), Some(map)) = (patch.as_object(), type_.as_map()) else {
        json_patch::merge(value, patch);
        return;
    };
    if text(patch, "/$patch") == "replace" {
        let rest = fields.iter().filter(|(key, _)| *key != "$patch");
        *value = Value::Object(
            rest.map(|(key, value)| (key.clone(), value.clone()))
                .collect(),
        );
        return;
    }
    if !value.is_object() {
        *value = Value::Object(Object::new());
    }
    let Some(object) = value.as_object_mut() else {
        return;
    };
    if let Some(kept) = fields.get("$retainKeys").and_then(Value::as_array) {
        object.retain(|key, _| kept.iter().any(|kept| kept == key));
    }
    for (key, patch) in fields {
        if let Some(name) = key.strip_prefix("$deleteFromPrimitiveList/") {
            let gone = patch.as_array().map_or(&[][..], Vec::as_slice);
            if let Some(list) = object.get_mut(name).and_then(Value::as_array_mut) {
                list.retain(|item| !gone.contains(item));
            }
        } else if key.starts_with('$') {
            // Ignore other directives. `$setElementOrder` would only reorder items.
        } else if patch.is_null() {
            object.remove(key);
        } else {
            let type_ = map.type_of(key).unwrap_or(&Type::Any);
            let value = object.entry(key.clone()).or_insert(Value::Null);
            merge_field(type_, value, patch);
        }
    }
}

fn merge_field(type_: &Type, value: &mut Value, patch: &Value) {
    let (Type::List(list), Some(patches)) = (type_.resolved(), patch.as_array()) else {
        return merge(type_, value, patch);
    };
    let Some(by) = &list.patch else {
        *value = patch.clone();
        return;
    };
    let mut items = value.as_array().cloned().unwrap_or_default();
    if patches
        .iter()
        .any(|patch| text(patch, "/$patch") == "replace")
    {
        items.clear();
    }
    for patch in patches {
        let same = |item: &Value| {
            if by.is_empty() {
                item == patch
            } else {
                item.get(by) == patch.get(by)
            }
        };
        match text(patch, "/$patch") {
            "delete" => items.retain(|item| !same(item)),
            "replace" => {}
            _ => match items.iter_mut().find(|item| same(item)) {
                Some(item) if !by.is_empty() => merge(&list.items, item, patch),
                Some(_) => {}
                None => {
                    let mut item = Value::Null;
                    merge(&list.items, &mut item, patch);
                    items.push(item);
                }
            },
        }
    }
    *value = Value::Array(items);
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn strategic_patch_merges_list_items_by_key() {
        let pods = crate::builtin::kinds()
            .iter()
            .find(|kind| kind.is_resource("", "pods"))
            .unwrap();
        let type_ = &pods.versions[0].type_;
        let of = |containers: Value| json!({"spec": {"containers": containers}});
        let live = of(json!([{"name": "a", "image": "x"}, {"name": "b", "args": ["1"]}]));
        for (patch, expected) in [
            (
                json!([{"name": "b", "args": ["2"]}]),
                json!([{"name": "a", "image": "x"}, {"name": "b", "args": ["2"]}]),
            ),
            (
                json!([{"name": "c"}]),
                json!([{"name": "a", "image": "x"}, {"name": "b", "args": ["1"]}, {"name": "c"}]),
            ),
            (
                json!([{"name": "a", "$patch": "delete"}]),
                json!([{"name": "b", "args": ["1"]}]),
            ),
            (
                json!([{"name": "a", "image": null}]),
                json!([{"name": "a"}, {"name": "b", "args": ["1"]}]),
            ),
        ] {
            let mut value = live.clone();
            merge(type_, &mut value, &of(patch));
            assert_eq!(value, of(expected));
        }
    }
}
