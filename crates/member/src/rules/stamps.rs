//! Removes from the answer to a dry run what a webhook adds to every write, such as the time or the user. Pure.
//!
//! A second dry run, which changes nothing, shows these fields: they are the only ones that differ in its answer.

use serde_json::Value;

use crate::rules::schema::{Schema, identity};

/// The same value in several versions of an object. Null stands for a missing one.
#[derive(Clone, Copy)]
pub(crate) struct ValueVersions<'a> {
    pub manifest: &'a Value,
    pub live: &'a Value,
    /// The value after a write that changes nothing. If it is unknown, a webhook may have set any field.
    pub touched: Option<&'a Value>,
}

impl<'a> ValueVersions<'a> {
    fn select_child(self, of: impl Fn(&'a Value) -> &'a Value) -> Self {
        Self {
            manifest: of(self.manifest),
            live: of(self.live),
            touched: self.touched.map(&of),
        }
    }
}

/// Resets fields that webhooks set on every write to their live values. `parent` and `field` end the value's path.
pub(crate) fn reset_webhook_stamps(
    schema: Schema<'_>,
    parent: &str,
    field: &str,
    answer: &Value,
    versions: ValueVersions<'_>,
) -> Value {
    let ValueVersions {
        manifest,
        live,
        touched,
    } = versions;
    match answer {
        _ if answer == live || touched == Some(live) => answer.clone(),
        Value::Object(fields) if live.is_object() || !manifest.is_null() => {
            let fields = fields.iter().filter_map(|(name, value)| {
                let kept = reset_webhook_stamps(
                    schema,
                    field,
                    name,
                    value,
                    versions.select_child(|of| &of[name]),
                );
                (value.is_null() || !kept.is_null()).then(|| (name.clone(), kept))
            });
            Value::Object(fields.collect())
        }
        Value::Array(items) if live.is_array() => {
            let keys = schema.keys(field, items);
            let items = items.iter().enumerate().map(|(index, item)| {
                let versions =
                    versions.select_child(|list| matching_list_item(list, keys, index, item));
                reset_webhook_stamps(schema, field, "", item, versions)
            });
            items.filter(|item| !item.is_null()).collect()
        }
        _ if manifest.is_null() => live.clone(),
        // A manifest that was copied from a cluster has an old value from the webhook.
        _ if matches!(parent, "labels" | "annotations") && answer != manifest => live.clone(),
        _ => answer.clone(),
    }
}

/// The item of another version of a list that has the same keys, or else the same index.
fn matching_list_item<'a>(
    list: &'a Value,
    keys: Option<&[&str]>,
    index: usize,
    item: &Value,
) -> &'a Value {
    let Some(keys) = keys else {
        return &list[index];
    };
    let mut items = list.as_array().into_iter().flatten();
    let found = items.find(|other| identity(other, keys) == identity(item, keys));
    found.unwrap_or(&Value::Null)
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_objects::manifest::ManifestId;

    use super::*;

    #[test]
    fn dry_run_ignores_only_fields_that_every_write_changes() {
        let at = |time: &str| json!({"annotations": {"at": time}});
        let env = |time: &str| json!({"env": [{"name": "AT", "value": time}, {"name": "A"}]});
        let image = |name: &str| json!({"image": name});
        // Columns: manifest, live object, after a no-op write, after the apply, and the expected result.
        #[rustfmt::skip]
        let rows = [
            (json!({}), at("1"), at("2"), at("3"), at("1")),
            (json!({}), json!({}), at("2"), at("3"), json!({})),
            (at("0"), at("1"), at("2"), at("3"), at("1")),
            (json!({"env": [{"name": "A"}]}), env("1"), env("2"), env("3"), env("1")),
            (json!({}), json!({"replicas": 3}), json!({"replicas": 3}), json!({"replicas": 1}), json!({"replicas": 1})),
            (image("2"), image("1"), image("mirror/1"), image("mirror/2"), image("mirror/2")),
            (json!({}), json!({"annotations": {"at": "1", "gone": "1"}}), at("2"), at("3"), at("1")),
        ];
        let id = ManifestId::default();
        for (manifest, live, touched, answer, expected) in rows {
            let versions = ValueVersions {
                manifest: &manifest,
                live: &live,
                touched: Some(&touched),
            };
            assert_eq!(
                reset_webhook_stamps(Schema::of(&id), "", "", &answer, versions),
                expected,
                "{live}"
            );
        }
    }
}
