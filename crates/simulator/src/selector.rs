//! Parses and evaluates the label and field selectors of lists and watches.

use serde_json::Value;
use windlass_api::LabelSelector;
use windlass_scheduler::selector::{selects, syntax};

use crate::kinds::{JsonObjectExt, text};
use crate::refusal::StatusError;

#[derive(Clone, Debug, Default)]
pub(crate) struct Selector {
    labels: LabelSelector,
    /// The field selector's terms: a JSON pointer, a value, and true for `=` or false for `!=`.
    fields: Vec<(String, String, bool)>,
}

impl Selector {
    /// Parses the selectors. `selectable` lists the fields that the kind supports besides name and namespace.
    pub(crate) fn parse(
        labels: &str,
        fields: &str,
        selectable: &[&str],
    ) -> Result<Self, StatusError> {
        let fields = fields
            .split(',')
            .filter(|part| !part.is_empty())
            .map(|part| {
                let (key, value, equal) = match part.split_once("!=") {
                    Some((key, value)) => (key, value, false),
                    None => {
                        let (key, value) = part.split_once('=').unwrap_or((part, ""));
                        (key, value.trim_start_matches('='), true)
                    }
                };
                let known = [&["metadata.name", "metadata.namespace"], selectable].concat();
                if !known.contains(&key) {
                    let known: Vec<String> =
                        known.iter().map(|field| format!("{field:?}")).collect();
                    let known = known.join(", ");
                    let why = format!("{key:?} is not a known field selector: only {known}");
                    return Err(StatusError::bad_request(why));
                }
                Ok((
                    format!("/{}", key.replace('.', "/")),
                    value.to_owned(),
                    equal,
                ))
            });
        Ok(Self {
            labels: syntax::parse(labels)
                .map_err(|_| StatusError::bad_request("unable to parse requirement"))?,
            fields: fields.collect::<Result<_, _>>()?,
        })
    }

    pub(crate) fn matches(&self, object: &Value) -> bool {
        let labels = object.field("/metadata/labels");
        selects(&self.labels, |key| labels?.get(key)?.as_str())
            && self.fields.iter().all(|(path, value, equal)| {
                let found = match object.pointer(path) {
                    Some(Value::Bool(found)) => value.parse() == Ok(*found),
                    Some(Value::Number(found)) => found.to_string() == *value,
                    _ => text(object, path) == value,
                };
                found == *equal
            })
    }
}

/// Formats each label as `key=value`.
pub(crate) fn label_pairs(labels: &Value) -> Vec<String> {
    let pair = |(key, value): (_, &Value)| format!("{key}={}", value.as_str().unwrap_or_default());
    labels.entries().map(pair).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn label_and_field_selectors_match_objects_and_reject_bad_input() {
        let object = json!({"metadata": {"name": "a", "labels": {"app": "web", "tier": "1"}}, "spec": {"node": "n"}});
        for (labels, fields, expected) in [
            ("", "", true),
            ("app=web", "", true),
            ("app==web,tier=1", "", true),
            ("app!=web", "", false),
            ("other!=x", "", true),
            ("app in (web, api),tier", "", true),
            ("app notin (web)", "", false),
            ("!app", "", false),
            ("!other", "", true),
            ("", "metadata.name=a", true),
            ("", "metadata.name!=a", false),
            ("", "spec.node=n,metadata.name=b", false),
        ] {
            let selector = Selector::parse(labels, fields, &["spec.node"]).unwrap();
            assert_eq!(selector.matches(&object), expected, "{labels} {fields}");
        }
        assert!(Selector::parse("", "spec.x=1", &[]).is_err());
        assert!(Selector::parse("a b c", "", &[]).is_err());
    }
}
