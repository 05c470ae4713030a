//! Which classes are valid, and who may use them.

use std::sync::Arc;

use serde_json::{Value, json};
use windlass_api::ObjectKey;
use windlass_gates::{Class, Problem};

pub(crate) fn class(spec: &Value) -> Result<Class, Problem> {
    let object = json!({"metadata": {"name": "c"}, "spec": spec});
    Class::new(Arc::new(serde_json::from_value(object).unwrap()))
}

#[test]
fn allowed_namespaces_limit_only_resource_placements() {
    for (allowed, namespace, expected) in [
        (json!(null), "web", true),
        (json!([]), "web", false),
        (json!([]), "", true),
        (json!(["web"]), "web", true),
        (json!(["web"]), "web-2", false),
        (json!(["a", "team-*"]), "team-a", true),
        (json!(["team-*"]), "team", false),
        (json!(["*"]), "web", true),
    ] {
        let class = class(&json!({"allowedNamespaces": allowed})).unwrap();
        let found = class.admits(&ObjectKey::namespaced(namespace, "p"));
        assert_eq!(found.is_ok(), expected, "{allowed} {namespace}");
    }
}

#[test]
fn invalid_class_error_names_the_field() {
    let window = |mut fields: Value| {
        fields["kind"] = json!("Deny");
        json!({"windows": [fields]})
    };
    for (spec, expected) in [
        (window(json!({})), "spec.windows[0]: set either"),
        (window(json!({"from": "09:00"})), "set either"),
        (
            window(json!({"start": "2027-01-01", "days": ["Mon"]})),
            "set either",
        ),
        (
            window(json!({"from": "25:00", "duration": "1h"})),
            "from \"25:00\"",
        ),
        (
            window(json!({"from": "09:00", "duration": "0s"})),
            "duration \"0s\"",
        ),
        (
            window(json!({"from": "09:00", "duration": "169h"})),
            "duration \"169h\"",
        ),
        (window(json!({"start": "tomorrow"})), "start \"tomorrow\""),
        (window(json!({"end": "2027-02-30"})), "end \"2027-02-30\""),
        (
            window(json!({"end": "2027-01-01T00:00[Asia/Tokyo]"})),
            "end \"2027",
        ),
        (
            window(json!({"start": "2027-01-02", "end": "2027-01-02"})),
            "later than start",
        ),
        (
            window(json!({"end": "2027-01-01", "timeZone": "Local"})),
            "timeZone \"Local\"",
        ),
        (
            json!({"autoRun": {"strategyName": "s", "failureThreshold": {"maxFailures": -1}}}),
            "maxFailures must not be negative",
        ),
    ] {
        let message = class(&spec).unwrap_err().message;
        assert!(
            message.starts_with("PlacementClass c is invalid: "),
            "{message}"
        );
        assert!(message.contains(expected), "{spec}: {message}");
    }
}
