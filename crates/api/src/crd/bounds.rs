//! Default limits for the length of strings, and for the size of lists and maps. The Kubernetes types for Pods have no
//! limits of their own.

use serde_json::{Map, Value, json};

/// Maximum length of a string: a qualified name, with room to spare.
const TEXT: u64 = 1024;
/// Maximum number of entries in a list or map.
const ENTRIES: u64 = 32;

/// Adds a limit to each string, list and map at or below `node` that has none.
pub(crate) fn add(node: &mut Value) {
    let Value::Object(map) = node else { return };
    match map.get("type").and_then(Value::as_str) {
        Some("string") if !map.contains_key("enum") => set_default_limit(map, "maxLength", TEXT),
        Some("array") => set_default_limit(map, "maxItems", ENTRIES),
        Some("object")
            if map
                .get("additionalProperties")
                .is_some_and(Value::is_object) =>
        {
            set_default_limit(map, "maxProperties", ENTRIES);
        }
        _ => {}
    }
    if let Some(Value::Object(properties)) = map.get_mut("properties") {
        properties.values_mut().for_each(add);
    }
    for key in ["items", "additionalProperties"] {
        if let Some(inner) = map.get_mut(key) {
            add(inner);
        }
    }
}

fn set_default_limit(map: &mut Map<String, Value>, key: &str, most: u64) {
    map.entry(key).or_insert_with(|| json!(most));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_limits_are_added_and_existing_ones_are_kept() {
        let mut schema = json!({"type": "object", "properties": {
            "word": {"type": "string", "enum": ["a"]},
            "short": {"type": "string", "maxLength": 3},
            "text": {"type": "string"},
            "list": {"type": "array", "items": {"type": "object", "properties": {"name": {"type": "string"}}}},
            "map": {"type": "object", "additionalProperties": {"type": "string"}},
            "number": {"type": "integer"}}});
        add(&mut schema);
        let expected = json!({"type": "object", "properties": {
            "word": {"type": "string", "enum": ["a"]},
            "short": {"type": "string", "maxLength": 3},
            "text": {"type": "string", "maxLength": 1024},
            "list": {"type": "array", "maxItems": 32, "items":
                {"type": "object", "properties": {"name": {"type": "string", "maxLength": 1024}}}},
            "map": {"type": "object", "maxProperties": 32,
                "additionalProperties": {"type": "string", "maxLength": 1024}},
            "number": {"type": "integer"}}});
        assert_eq!(schema, expected);
    }
}
