//! Whether a custom resource stands for Pods. Only its operator knows, so this goes by the names of its fields.

use serde_json::Value;
use windlass_status::health::is_custom;

/// Parts of a field's name, as in `imageName`, `numberOfInstances` and `chartRef`.
const SIGNS: [&str; 8] = [
    "image",
    "Image",
    "replicas",
    "Replicas",
    "instances",
    "Instances",
    "chart",
    "Chart",
];

/// Whether an object is a custom resource for which an operator probably runs Pods.
#[must_use]
pub fn stands_for_pods(object: &Value) -> bool {
    let version = object["apiVersion"].as_str().unwrap_or_default();
    let spec = &object["spec"];
    version.split_once('/').is_some_and(|it| is_custom(it.0))
        && (spec["template"].is_object() || has_sign(spec))
}

fn has_sign(value: &Value) -> bool {
    match value {
        Value::Object(fields) => fields.iter().any(|(name, value)| {
            // A label's key is the user's own.
            let is_sign = !name.contains('/') && SIGNS.iter().any(|it| name.contains(it));
            is_sign || has_sign(value)
        }),
        Value::Array(items) => items.iter().any(has_sign),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    #[rustfmt::skip]
    fn a_custom_resource_stands_for_pods_if_a_field_says_so() {
        for (version, spec, expected) in [
            ("postgresql.cnpg.io/v1", json!({"imageName": "postgres:17"}), true),
            ("acid.zalan.do/v1", json!({"numberOfInstances": 2}), true),
            ("kafka.strimzi.io/v1", json!({"kafka": {"replicas": 3}}), true),
            ("helm.toolkit.fluxcd.io/v2", json!({"chartRef": {"name": "web"}}), true),
            ("example.com/v1", json!({"pools": [{"image": {"tag": "1"}}]}), true),
            ("example.com/v1", json!({"template": {}}), true),
            ("cert-manager.io/v1", json!({"secretName": "tls", "dnsNames": ["image"]}), false),
            ("monitoring.coreos.com/v1", json!({"selector": {"matchLabels": {"helm.sh/chart": "web"}}}), false),
            ("grafana.integreatly.org/v1beta1", json!({"instanceSelector": {}}), false),
            ("autoscaling/v2", json!({"maxReplicas": 3}), false),
        ] {
            let object = json!({"apiVersion": version, "spec": spec});
            assert_eq!(stands_for_pods(&object), expected, "{object}");
        }
    }
}
