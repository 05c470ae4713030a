//! Manifests as YAML, without the values of Secrets.

use serde_json::{Value, json};
use windlass_objects::app_overrides::may_set_secret_values;
use windlass_objects::differences::is_secret;
use windlass_objects::manifest::ManifestId;

/// Formats two versions of an object as YAML, without secret values. A null version gives an empty text.
pub fn versions(id: &ManifestId, before: &Value, after: &Value) -> [String; 2] {
    [(before, after, "before"), (after, before, "after")]
        .map(|(value, other, mark)| yaml(id, mask_secret_values(id, "", value, other, mark)))
}

/// Masks the secret values of one version, and marks the values that differ from the `other` version.
fn mask_secret_values(
    id: &ManifestId,
    path: &str,
    value: &Value,
    other: &Value,
    mark: &str,
) -> Value {
    // Envelopes and lists can contain whole Secrets.
    let is_inner_secret = !path.is_empty()
        && value["kind"] == "Secret"
        && value["apiVersion"] == "v1"
        && (value["data"].is_object() || value["stringData"].is_object());
    let is_hidden = is_inner_secret || is_secret(&id.group, &id.kind, path);
    match value {
        _ if may_set_secret_values(value) => {
            let mut masked = value.clone();
            masked["spec"]["policy"] =
                mask(&value["spec"]["policy"], &other["spec"]["policy"], mark);
            masked
        }
        Value::Array(items) if !is_hidden => {
            let each = items.iter().enumerate().map(|(at, value)| {
                mask_secret_values(id, &format!("{path}/{at}"), value, &other[at], mark)
            });
            Value::Array(each.collect())
        }
        Value::Object(fields) if !is_inner_secret => {
            let fields = fields.iter().filter(|(_, value)| !value.is_null());
            let each = fields.map(|(key, value)| {
                (
                    key.clone(),
                    mask_secret_values(id, &format!("{path}/{key}"), value, &other[key], mark),
                )
            });
            Value::Object(each.collect())
        }
        _ if value.is_null() || !is_hidden => value.clone(),
        _ => mask(value, other, mark),
    }
}

fn mask(value: &Value, other: &Value, mark: &str) -> Value {
    match value == other || other.is_null() {
        true => json!("***"),
        false => json!(format!("*** ({mark})")),
    }
}

fn yaml(id: &ManifestId, mut object: Value) -> String {
    let Some(Value::Object(metadata)) = object.get_mut("metadata") else {
        return String::new();
    };
    metadata.retain(|_, map| *map != json!({}));
    metadata.insert("name".to_owned(), json!(id.name));
    metadata.extend(
        id.namespace
            .iter()
            .map(|name| ("namespace".to_owned(), json!(name))),
    );
    object["apiVersion"] = json!(id.api_version());
    object["kind"] = json!(id.kind);
    object.sort_all_objects();
    windlass_files::yaml::write(&object).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn override_shows_its_values_unless_they_may_be_a_secrets() {
        for (kind, path, is_shown) in [
            ("Secret", "/data/key", false),
            ("Namespace", "/stringData", false),
            ("Secret", "/metadata/labels/a", true),
            ("ConfigMap", "/data/key", true),
        ] {
            let [before, after] = ["value-1", "value-2"].map(|value| {
                json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceOverride", "metadata": {},
                    "spec": {"resourceSelectors": [{"kind": kind}],
                        "policy": {"overrideRules": [{"jsonPatchOverrides": [{"path": path, "value": value}]}]}}})
            });
            let texts = versions(&ManifestId::default(), &before, &after);
            assert_ne!(texts[0], texts[1]);
            assert_eq!(texts.concat().contains("value-"), is_shown, "{kind} {path}");
        }
    }
}
