//! Validates custom resources according to their CRD's schema.

use std::cell::RefCell;
use std::collections::BTreeMap;

use regex::Regex;
use serde_json::{Map, Value};
use windlass_api::crd::structural::{is_enabled, join_field_path};
use windlass_api::text::agree;

use crate::jsonpath;
use crate::kinds::JsonObjectExt;
use crate::refusal::FieldError;

/// Adds schema violations to `causes`. Values that are unchanged from `old` are not validated (ratcheting).
pub(crate) fn validate(
    schema: &Value,
    value: &Value,
    old: Option<&Value>,
    path: &str,
    causes: &mut Vec<FieldError>,
) {
    if old == Some(value) || value.is_null() && is_enabled(schema, "nullable") {
        return;
    }
    let before = causes.len();
    check_type(schema, value, path, causes);
    if causes.len() > before {
        return;
    }
    check_enum(schema, value, path, causes);
    match value {
        Value::Object(map) => check_map(schema, map, old, path, causes),
        Value::Array(items) => check_list(schema, items, old, path, causes),
        Value::String(text) => check_text(schema, text, path, causes),
        Value::Number(_) => check_number(schema, value, path, causes),
        _ => {}
    }
    check_alternatives(schema, value, path, causes);
}

fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

fn check_type(schema: &Value, value: &Value, path: &str, causes: &mut Vec<FieldError>) {
    let found = type_name(value);
    let whole = || value.as_f64().is_some_and(|number| number.fract() == 0.0);
    if is_enabled(schema, "x-kubernetes-int-or-string") {
        if !["integer", "string"].contains(&found) && !whole() {
            add_type_error(path, "integer,string", found, causes);
        }
        return;
    }
    let Some(wanted) = schema.get("type").and_then(Value::as_str) else {
        return;
    };
    let fits = wanted == found
        || wanted == "number" && found == "integer"
        || wanted == "integer" && found == "number" && whole();
    if !fits {
        add_type_error(path, wanted, found, causes);
    }
}

fn add_type_error(path: &str, wanted: &str, found: &str, causes: &mut Vec<FieldError>) {
    let message =
        format!("Invalid value: {found:?}: {path} in body must be of type {wanted}: {found:?}");
    causes.push(FieldError::new("FieldValueTypeInvalid", path, message));
}

fn check_enum(schema: &Value, value: &Value, path: &str, causes: &mut Vec<FieldError>) {
    let Some(allowed) = schema.get("enum").and_then(Value::as_array) else {
        return;
    };
    if allowed.contains(value) {
        return;
    }
    let texts: Vec<String> = allowed.iter().map(jsonpath::format_value).collect();
    causes.push(FieldError::not_supported(path, value, &texts));
}

fn schema_limit(schema: &Value, key: &str) -> Option<usize> {
    usize::try_from(schema.get(key)?.as_u64()?).ok()
}

fn add_invalid_value_error(path: &str, value: &Value, why: &str, causes: &mut Vec<FieldError>) {
    causes.push(FieldError::invalid(
        path,
        value,
        &format!("{path} in body {why}"),
    ));
}

fn check_map(
    schema: &Value,
    map: &Map<String, Value>,
    old: Option<&Value>,
    path: &str,
    causes: &mut Vec<FieldError>,
) {
    for key in schema["required"].strings() {
        if !map.contains_key(key) {
            causes.push(FieldError::required(join_field_path(path, key), ""));
        }
    }
    if let Some(most) = schema_limit(schema, "maxProperties")
        && map.len() > most
    {
        causes.push(too_many_error(path, map.len(), most));
    }
    if let Some(least) = schema_limit(schema, "minProperties")
        && map.len() < least
    {
        let why = format!("should have at least {least} properties");
        add_invalid_value_error(path, &Value::Object(map.clone()), &why, causes);
    }
    let others = Some(&schema["additionalProperties"]).filter(|others| others.is_object());
    for (key, value) in map {
        let known = schema["properties"].get(key);
        if let Some(schema) = known.or(others) {
            let old = old.and_then(|old| old.get(key));
            validate(schema, value, old, &join_field_path(path, key), causes);
        }
    }
}

fn too_many_error(path: &str, found: usize, most: usize) -> FieldError {
    let items = agree(most, "item", "items");
    let message = format!("Too many: {found}: must have at most {most} {items}");
    FieldError::new("FieldValueTooMany", path, message)
}

fn check_list(
    schema: &Value,
    items: &[Value],
    old: Option<&Value>,
    path: &str,
    causes: &mut Vec<FieldError>,
) {
    if let Some(most) = schema_limit(schema, "maxItems")
        && items.len() > most
    {
        causes.push(too_many_error(path, items.len(), most));
    }
    if let Some(least) = schema_limit(schema, "minItems")
        && items.len() < least
    {
        let why = format!("should have at least {least} items");
        add_invalid_value_error(path, &Value::Array(items.to_vec()), &why, causes);
    }
    let keys: Vec<&str> = schema["x-kubernetes-list-map-keys"].strings().collect();
    let same = |a: &Value, b: &Value| keys.iter().all(|key| a.get(key) == b.get(key));
    let is_set = schema["x-kubernetes-list-type"] == "set";
    let old = old.and_then(Value::as_array);
    for (place, item) in items.iter().enumerate() {
        let path = format!("{path}[{place}]");
        let twin = |other: &&Value| {
            if keys.is_empty() {
                is_set && *other == item
            } else {
                same(other, item)
            }
        };
        if items[..place].iter().any(|other| twin(&other)) {
            let shown = match keys.as_slice() {
                [] => item.clone(),
                keys => keys
                    .iter()
                    .filter_map(|key| Some(((*key).to_owned(), item.get(key)?.clone())))
                    .collect(),
            };
            causes.push(FieldError::new(
                "FieldValueDuplicate",
                &path,
                format!("Duplicate value: {shown}"),
            ));
        }
        if let Some(schema) = schema.get("items") {
            let before = old.and_then(|old| {
                old.iter()
                    .find(|other| !keys.is_empty() && same(other, item))
            });
            validate(schema, item, before, &path, causes);
        }
    }
}

thread_local! {
    /// Caches compiled patterns. The cache is per thread to keep simulations deterministic: a Regex creates hash maps
    /// when several threads use it, and a hash map's order depends on how many maps its thread has created.
    static PATTERNS: RefCell<BTreeMap<String, Option<Regex>>> = const { RefCell::new(BTreeMap::new()) };
}

/// Whether `text` matches a pattern. An invalid pattern matches everything.
fn matches(pattern: &str, text: &str) -> bool {
    PATTERNS.with_borrow_mut(|known| {
        if !known.contains_key(pattern) {
            known.insert(pattern.to_owned(), Regex::new(pattern).ok());
        }
        let regex = known.get(pattern).and_then(Option::as_ref);
        regex.is_none_or(|regex| regex.is_match(text))
    })
}

fn check_text(schema: &Value, text: &str, path: &str, causes: &mut Vec<FieldError>) {
    let length = text.chars().count();
    if let Some(most) = schema_limit(schema, "maxLength")
        && length > most
    {
        let bytes = agree(most, "byte", "bytes");
        let message = format!("Too long: may not be more than {most} {bytes}");
        causes.push(FieldError::new("FieldValueTooLong", path, message));
        return;
    }
    let value = Value::from(text);
    if let Some(least) = schema_limit(schema, "minLength")
        && length < least
    {
        add_invalid_value_error(
            path,
            &value,
            &format!("should be at least {least} chars long"),
            causes,
        );
        return;
    }
    if let Some(pattern) = schema.get("pattern").and_then(Value::as_str)
        && !matches(pattern, text)
    {
        add_invalid_value_error(path, &value, &format!("should match '{pattern}'"), causes);
    }
    if schema["format"] == "date-time" && text.parse::<jiff::Timestamp>().is_err() {
        let message =
            format!("Invalid value: {value}: {path} in body must be of type date-time: {value}");
        causes.push(FieldError::new("FieldValueInvalid", path, message));
    }
}

fn check_number(schema: &Value, value: &Value, path: &str, causes: &mut Vec<FieldError>) {
    let Some(number) = value.as_f64() else {
        return;
    };
    let limit = |key: &str| schema[key].as_f64();
    let or_equal = |exclusive| if exclusive { "" } else { " or equal to" };
    if let Some(least) = limit("minimum") {
        let exclusive = is_enabled(schema, "exclusiveMinimum");
        if number < least || exclusive && number <= least {
            let why = format!("should be greater than{} {least}", or_equal(exclusive));
            add_invalid_value_error(path, value, &why, causes);
        }
    }
    if let Some(most) = limit("maximum") {
        let exclusive = is_enabled(schema, "exclusiveMaximum");
        if number > most || exclusive && number >= most {
            let why = format!("should be less than{} {most}", or_equal(exclusive));
            add_invalid_value_error(path, value, &why, causes);
        }
    }
}

fn check_alternatives(schema: &Value, value: &Value, path: &str, causes: &mut Vec<FieldError>) {
    let fits = |schema: &Value| {
        let mut causes = Vec::new();
        validate(schema, value, None, path, &mut causes);
        causes.is_empty()
    };
    let list = |key: &str| schema.get(key).and_then(Value::as_array);
    for schema in schema["allOf"].items() {
        validate(schema, value, None, path, causes);
    }
    let shown = Value::from("");
    if list("anyOf").is_some_and(|any| !any.iter().any(fits)) {
        add_invalid_value_error(
            path,
            &shown,
            "must validate at least one schema (anyOf)",
            causes,
        );
    }
    if let Some(one) = list("oneOf") {
        let found = one.iter().filter(|schema| fits(schema)).count();
        if found != 1 {
            let found = if found == 0 {
                "none".to_owned()
            } else {
                found.to_string()
            };
            let why = format!("must validate one and only one schema (oneOf). Found {found} valid");
            add_invalid_value_error(path, &shown, &why, causes);
        }
    }
    if schema.get("not").is_some_and(fits) {
        add_invalid_value_error(path, &shown, "must not validate the schema (not)", causes);
    }
}
