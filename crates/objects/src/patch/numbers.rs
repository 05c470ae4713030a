//! Labels and values are text. Where a patch puts one into a field that takes a number or a boolean, it becomes that.
//! The hub knows no schemas of the clusters, so the first matching row decides:
//!
//! | the field | the text becomes |
//! |---|---|
//! | is in a map of texts, such as `labels` or `data` | stays text |
//! | is an integer in every built-in kind | an integer, or an error |
//! | is in a built-in kind, and can be an integer or has a boolean | that, if it is one |
//! | is patched by an override whose snapshot has other rules, such as KubeFleet's | stays text |
//! | has a number or a boolean, or is called like `replicas` | that, if it is one |
//! | any other | stays text |

use serde_json::{Number, Value};
use windlass_migrate::snapshot::Edition;
use windlass_status::health::is_custom;

use crate::object::ObjectId;

use crate::pointer;

const MAPS_OF_TEXTS: [&str; 13] = [
    "annotations",
    "binaryData",
    "data",
    "hard",
    "labels",
    "limits",
    "matchLabels",
    "nodeSelector",
    "options",
    "parameters",
    "selector",
    "stringData",
    "volumeAttributes",
];
const INTEGERS: [&str; 15] = [
    "averageUtilization",
    "backoffLimit",
    "completions",
    "containerPort",
    "fsGroup",
    "hostPort",
    "maxSkew",
    "nodePort",
    "number",
    "parallelism",
    "partition",
    "replicas",
    "runAsGroup",
    "runAsUser",
    "weight",
];
const ENDINGS_OF_INTEGERS: [&str; 4] = ["HistoryLimit", "Replicas", "Seconds", "Threshold"];
/// These also take a name or a percentage, but no number in quotes.
const INTEGERS_OR_TEXTS: [&str; 5] = [
    "maxSurge",
    "maxUnavailable",
    "minAvailable",
    "port",
    "targetPort",
];

/// Converts the texts in `filled` that variables of `written` have made. The patch puts it at `path` of `object`.
///
/// # Errors
/// A field needs an integer, and gets other text.
pub(super) fn convert_variables(
    written: &Value,
    filled: &mut Value,
    path: &str,
    object: &Value,
    edition: Edition,
) -> Result<(), String> {
    match filled {
        _ if *filled == *written => {}
        Value::Array(items) => {
            for (at, item) in items.iter_mut().enumerate() {
                convert_variables(&written[at], item, &format!("{path}/{at}"), object, edition)?;
            }
        }
        Value::Object(fields) => {
            // A key with a variable is in a map of texts.
            for (key, field) in fields.iter_mut().filter(|it| written.get(it.0).is_some()) {
                let path = format!("{path}/{}", pointer::escape(key));
                convert_variables(&written[key], field, &path, object, edition)?;
            }
        }
        Value::String(text) => {
            if let Some(converted) = convert_text(text, path, object, edition)? {
                *filled = converted;
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
    Ok(())
}

fn convert_text(
    text: &str,
    path: &str,
    object: &Value,
    edition: Edition,
) -> Result<Option<Value>, String> {
    let mut names = path.rsplit('/');
    let (name, parent) = (names.next().unwrap_or_default(), names.next());
    let (is_built_in, old) = (!is_custom(ObjectId::of(object).group), object.pointer(path));
    if parent.is_some_and(|it| MAPS_OF_TEXTS.contains(&it)) && (is_built_in || old.is_none()) {
        return Ok(None);
    }
    // A version such as 1.10 or 007 must keep its digits.
    let number = text
        .parse::<Number>()
        .ok()
        .filter(|it| it.to_string() == text);
    let number = number.map(Value::Number);
    let integer = number.clone().filter(Value::is_i64);
    let is_integer =
        INTEGERS.contains(&name) || ENDINGS_OF_INTEGERS.iter().any(|it| name.ends_with(it));
    Ok(match old {
        _ if is_built_in && is_integer => Some(integer.ok_or_else(|| {
            format!("{name} needs a whole number; correct the cluster's label or value")
        })?),
        _ if is_built_in && INTEGERS_OR_TEXTS.contains(&name) => integer,
        _ if !(edition.converts_in_any_field()
            || is_built_in && old.is_some_and(Value::is_boolean)) =>
        {
            None
        }
        // In a built-in kind, a quantity such as 0.5 is valid as text.
        Some(Value::Number(_)) if is_built_in => integer,
        Some(Value::Number(_)) => number,
        Some(Value::Bool(_)) => text.parse().ok().map(Value::Bool),
        None if name == "replicas" || name.ends_with("Replicas") => integer,
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn converted(object: &Value, path: &str, text: &str) -> Result<Value, String> {
        let mut filled = json!(text);
        convert_variables(&json!("${}"), &mut filled, path, object, Edition::Latest)
            .map(|()| filled)
    }

    #[test]
    fn variable_takes_the_type_of_its_field() {
        let built_in = json!({"apiVersion": "apps/v1", "spec": {"replicas": 1, "paused": false, "targetPort": "http"}});
        let custom = json!({"apiVersion": "example.com/v1", "spec": {"size": 1, "minReplicas": "1", "limits": {"rate": 1}}});
        for (object, path, text, expected) in [
            (&built_in, "/spec/replicas", "2", json!(2)),
            (&built_in, "/spec/maxReplicas", "12", json!(12)),
            (&built_in, "/spec/minReadySeconds", "0", json!(0)),
            (&built_in, "/spec/targetPort", "8080", json!(8080)),
            (&built_in, "/spec/targetPort", "https", json!("https")),
            (&built_in, "/spec/paused", "true", json!(true)),
            (&built_in, "/spec/env/0/value", "2", json!("2")),
            (&built_in, "/metadata/labels/replicas", "2", json!("2")),
            (&built_in, "/data/port", "80", json!("80")),
            (&custom, "/spec/size", "3", json!(3)),
            (&custom, "/spec/size", "0.5", json!(0.5)),
            (&custom, "/spec/size", "1.10", json!("1.10")),
            (&custom, "/spec/size", "007", json!("007")),
            (&custom, "/spec/limits/rate", "3", json!(3)),
            (&custom, "/spec/replicas", "3", json!(3)),
            (&custom, "/spec/minReplicas", "3", json!("3")),
            (&custom, "/spec/port", "80", json!("80")),
        ] {
            assert_eq!(converted(object, path, text), Ok(expected), "{path}");
        }
        let error = converted(&built_in, "/spec/replicas", "many").unwrap_err();
        assert!(
            error.starts_with("replicas needs a whole number"),
            "{error}"
        );
    }

    #[test]
    fn snapshot_with_earlier_rules_converts_only_what_no_cluster_accepts_as_text() {
        for (version, name, old, expected) in [
            ("apps/v1", "replicas", json!(1), json!(2)),
            ("apps/v1", "paused", json!(false), json!(true)),
            ("apps/v1", "cpu", json!(1), json!("2")),
            ("example.com/v1", "replicas", json!(1), json!("2")),
            ("example.com/v1", "paused", json!(false), json!("true")),
        ] {
            let object = json!({"apiVersion": version, name: old});
            let mut filled = json!(expected.to_string().trim_matches('"'));
            convert_variables(
                &json!("${}"),
                &mut filled,
                &format!("/{name}"),
                &object,
                Edition::Fifth,
            )
            .unwrap();
            assert_eq!(filled, expected, "{version} {name}");
        }
    }

    #[test]
    fn only_variables_are_converted_within_a_larger_value() {
        let written = json!([{"containerPort": "${}", "hostPort": "80", "name": "${}"}]);
        let mut filled = json!([{"containerPort": "80", "hostPort": "80", "name": "80"}]);
        convert_variables(
            &written,
            &mut filled,
            "/ports",
            &json!({"apiVersion": "v1"}),
            Edition::Fifth,
        )
        .unwrap();
        assert_eq!(
            filled,
            json!([{"containerPort": 80, "hostPort": "80", "name": "80"}])
        );
    }
}
