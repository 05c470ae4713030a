//! Label selectors.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use serde_json::json;
use windlass_scheduler::selector::{self, SelectorError};

fn labels(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs
        .iter()
        .map(|(k, v)| ((*k).to_owned(), (*v).to_owned()))
        .collect()
}

#[test]
fn label_selectors_follow_kubernetes_semantics() {
    let set = labels(&[("env", "prod"), ("zone", "a")]);
    let rows = [
        (json!({}), true),
        (json!({"matchLabels": {}}), true),
        (json!({"matchLabels": {"env": "prod"}}), true),
        (json!({"matchLabels": {"env": "prod", "zone": "b"}}), false),
        (json!({"matchLabels": {"other": "x"}}), false),
        (
            json!({"matchExpressions": [{"key": "env", "operator": "In", "values": ["dev", "prod"]}]}),
            true,
        ),
        (
            json!({"matchExpressions": [{"key": "env", "operator": "In", "values": ["dev"]}]}),
            false,
        ),
        (
            json!({"matchExpressions": [{"key": "no", "operator": "In", "values": ["dev"]}]}),
            false,
        ),
        (
            json!({"matchExpressions": [{"key": "env", "operator": "NotIn", "values": ["dev"]}]}),
            true,
        ),
        (
            json!({"matchExpressions": [{"key": "env", "operator": "NotIn", "values": ["prod"]}]}),
            false,
        ),
        (
            json!({"matchExpressions": [{"key": "no", "operator": "NotIn", "values": ["prod"]}]}),
            true,
        ),
        (
            json!({"matchExpressions": [{"key": "env", "operator": "Exists"}]}),
            true,
        ),
        (
            json!({"matchExpressions": [{"key": "no", "operator": "Exists"}]}),
            false,
        ),
        (
            json!({"matchExpressions": [{"key": "env", "operator": "DoesNotExist"}]}),
            false,
        ),
        (
            json!({"matchExpressions": [{"key": "no", "operator": "DoesNotExist"}]}),
            true,
        ),
        (
            json!({"matchLabels": {"env": "prod"}, "matchExpressions": [{"key": "no", "operator": "Exists"}]}),
            false,
        ),
    ];
    for (text, expected) in rows {
        let parsed: LabelSelector = serde_json::from_value(text.clone()).unwrap();
        assert_eq!(selector::matches(&parsed, &set), Ok(expected), "{text}");
    }
}

#[test]
fn invalid_selector_is_an_error_for_any_labels() {
    let key = || "env".to_owned();
    let rows = [
        (
            "Is",
            json!(["x"]),
            SelectorError::UnknownOperator {
                key: key(),
                operator: "Is".to_owned(),
            },
        ),
        (
            "in",
            json!(["x"]),
            SelectorError::UnknownOperator {
                key: key(),
                operator: "in".to_owned(),
            },
        ),
        ("In", json!([]), SelectorError::ValuesMissing { key: key() }),
        (
            "NotIn",
            json!(null),
            SelectorError::ValuesMissing { key: key() },
        ),
        (
            "Exists",
            json!(["x"]),
            SelectorError::ValuesNotAllowed { key: key() },
        ),
    ];
    for (operator, values, expected) in rows {
        let parsed: LabelSelector = serde_json::from_value(json!({
            "matchLabels": {"never": "there"},
            "matchExpressions": [{"key": "env", "operator": operator, "values": values}],
        }))
        .unwrap();
        for set in [labels(&[]), labels(&[("env", "x")])] {
            assert_eq!(selector::matches(&parsed, &set), Err(expected.clone()));
        }
        assert!(!expected.to_string().is_empty());
    }
}
