//! Prunes and defaults custom resources according to their CRD's schema, as an API server does.

use serde_json::Value;

/// Fields that every object may have, even if its schema omits them.
const META: [&str; 3] = ["apiVersion", "kind", "metadata"];

/// Whether a schema sets a keyword to true.
#[must_use]
pub fn is_enabled(schema: &Value, key: &str) -> bool {
    schema.get(key) == Some(&Value::Bool(true))
}

/// The path of a field in messages, such as `spec.policy`.
#[must_use]
pub fn join_field_path(path: &str, key: &str) -> String {
    if path.is_empty() {
        key.to_owned()
    } else {
        format!("{path}.{key}")
    }
}

/// Removes fields that are not in the schema, and adds their paths to `unknown`.
pub fn prune(
    schema: &Value,
    value: &mut Value,
    path: &str,
    is_root: bool,
    unknown: &mut Vec<String>,
) {
    let keeps = is_enabled(schema, "x-kubernetes-preserve-unknown-fields");
    let embedded = is_root || is_enabled(schema, "x-kubernetes-embedded-resource");
    let others = schema.get("additionalProperties");
    match value {
        Value::Object(map) => map.retain(|key, value| {
            if embedded && META.contains(&&**key) {
                return true;
            }
            let path = join_field_path(path, key);
            match schema["properties"].get(key).or(others) {
                Some(Value::Bool(allowed)) => *allowed,
                Some(schema) => {
                    prune(schema, value, &path, false, unknown);
                    true
                }
                None if keeps => true,
                None => {
                    unknown.push(path);
                    false
                }
            }
        }),
        Value::Array(items) => {
            if let Some(schema) = schema.get("items") {
                for (place, item) in items.iter_mut().enumerate() {
                    prune(schema, item, &format!("{path}[{place}]"), false, unknown);
                }
            }
        }
        _ => {}
    }
}

/// Applies the schema's defaults, and drops nulls from fields that are not nullable.
pub fn apply_defaults(schema: &Value, value: &mut Value) {
    match value {
        Value::Object(map) => {
            let others = Some(&schema["additionalProperties"]).filter(|others| others.is_object());
            let known = schema.get("properties").and_then(Value::as_object);
            let of = |key: &str| known.and_then(|known| known.get(key)).or(others);
            map.retain(|key, value| {
                let drops = |schema: &Value| {
                    !is_enabled(schema, "nullable") && schema.get("default").is_none()
                };
                !value.is_null() || of(key).is_none_or(|schema| !drops(schema))
            });
            for (key, schema) in known.into_iter().flatten() {
                let Some(default) = schema.get("default") else {
                    continue;
                };
                let nothing = |value: &Value| value.is_null() && !is_enabled(schema, "nullable");
                if map.get(key).is_none_or(nothing) {
                    map.insert(key.clone(), default.clone());
                }
            }
            for (key, value) in map.iter_mut() {
                if let Some(schema) = of(key) {
                    self::apply_defaults(schema, value);
                }
            }
        }
        Value::Array(items) => {
            if let Some(schema) = schema.get("items") {
                items
                    .iter_mut()
                    .for_each(|item| self::apply_defaults(schema, item));
            }
        }
        _ => {}
    }
}
