//! Variables for a cluster's name, labels and values, in overrides and in an Addon's `clusterValues`.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use windlass_api::registry::keys;
use windlass_api::values;

use crate::Cluster;

const NAME: &str = "{MEMBER-CLUSTER-NAME}";
const LABEL: &str = "{MEMBER-CLUSTER-LABEL-KEY-";
const VALUE: &str = "{MEMBER-CLUSTER-VALUE-";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ClusterVariable {
    Name,
    Label(String),
    Value(String),
}

impl fmt::Display for ClusterVariable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name => write!(f, "${NAME}"),
            Self::Label(key) => write!(f, "${LABEL}{key}}}"),
            Self::Value(key) => write!(f, "${VALUE}{key}}}"),
        }
    }
}

impl ClusterVariable {
    /// The variable's text for a cluster, whose labels include its values ([`values::labels_and_values`]).
    ///
    /// # Errors
    /// The cluster has no such label or value.
    pub fn value_for_cluster<'a>(&self, cluster: Cluster<'a>) -> Result<&'a str, String> {
        let (found, source) = match self {
            Self::Name => return Ok(cluster.name),
            Self::Label(key) => (cluster.labels.get(key), format!("label {key}")),
            Self::Value(key) => (
                cluster.labels.get(&values::label_key(key)),
                format!("annotation {}{key}", keys::VALUE_PREFIX),
            ),
        };
        found
            .map(String::as_str)
            .ok_or_else(|| format!("the variable {self} has no value: the cluster has no {source}"))
    }
}

/// Returns the text for a variable.
pub type VariableResolver<'a> = dyn FnMut(&ClusterVariable) -> Result<String, String> + 'a;

/// Replaces the variables in every string of a value, including keys. Inserted values are not searched for variables.
///
/// | text | becomes |
/// |---|---|
/// | `${MEMBER-CLUSTER-NAME}` | the cluster's name |
/// | `${MEMBER-CLUSTER-LABEL-KEY-key}` | the value of the cluster's label `key` |
/// | `${MEMBER-CLUSTER-VALUE-key}` | the value of the cluster's annotation `values.windlass.dev/key` |
/// | `$$` before one of them | a literal `$`: `$${…}` is the text `${…}`, `$$${…}` is `$` and the value |
/// | any other `$` | itself |
///
/// # Errors
/// The cluster has no such label or value, or the closing brace is missing.
pub(crate) fn substitute(value: &Value, cluster: Cluster<'_>) -> Result<Value, String> {
    substitute_with(value, &mut |variable| {
        variable.value_for_cluster(cluster).map(str::to_owned)
    })
}

/// As [`substitute`], with any texts.
///
/// # Errors
/// `resolve` has failed, or a closing brace is missing.
pub fn substitute_with(value: &Value, resolve: &mut VariableResolver<'_>) -> Result<Value, String> {
    Ok(match value {
        Value::String(text) => Value::String(substitute_in_text(text, resolve)?),
        Value::Array(items) => Value::Array(
            items
                .iter()
                .map(|item| substitute_with(item, resolve))
                .collect::<Result<_, _>>()?,
        ),
        Value::Object(fields) => {
            let mut replaced = Map::new();
            for (key, field) in fields {
                replaced.insert(
                    substitute_in_text(key, resolve)?,
                    substitute_with(field, resolve)?,
                );
            }
            Value::Object(replaced)
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => value.clone(),
    })
}

fn substitute_in_text(text: &str, resolve: &mut VariableResolver<'_>) -> Result<String, String> {
    let mut done = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('$') {
        done.push_str(&rest[..at]);
        let after = rest[at..].trim_start_matches('$');
        let dollars = rest.len() - at - after.len();
        rest = after;
        if ![NAME, LABEL, VALUE].iter().any(|it| rest.starts_with(it)) {
            done.extend(std::iter::repeat_n('$', dollars));
            continue;
        }
        // `$$` is a literal `$`. An odd `$` that remains starts the variable.
        done.extend(std::iter::repeat_n('$', dollars / 2));
        if dollars % 2 == 1 {
            let (variable, after) = parse_variable(rest)?;
            done.push_str(&resolve(&variable)?);
            rest = after;
        }
    }
    done.push_str(rest);
    Ok(done)
}

/// Returns the variable at the start of `text`, and the text after it.
fn parse_variable(text: &str) -> Result<(ClusterVariable, &str), String> {
    if let Some(after) = text.strip_prefix(NAME) {
        return Ok((ClusterVariable::Name, after));
    }
    let (prefix, variable): (_, fn(String) -> ClusterVariable) = match text.starts_with(LABEL) {
        true => (LABEL, ClusterVariable::Label),
        false => (VALUE, ClusterVariable::Value),
    };
    let (key, after) = text
        .strip_prefix(prefix)
        .and_then(|text| text.split_once('}'))
        .ok_or_else(|| format!("the variable ${prefix}… lacks its closing brace"))?;
    Ok((variable(key.to_owned()), after))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use proptest::prelude::*;
    use serde_json::json;

    fn on_east(value: &Value) -> Result<Value, String> {
        let labels = BTreeMap::from([
            ("env".to_owned(), "prod".to_owned()),
            ("example.com/zone".to_owned(), "z1".to_owned()),
        ]);
        substitute(
            value,
            Cluster {
                name: "east",
                labels: &labels,
            },
        )
    }

    #[test]
    fn variables_are_substituted_unless_escaped() {
        for (text, expected) in [
            ("${MEMBER-CLUSTER-NAME}", "east"),
            (
                "a-${MEMBER-CLUSTER-NAME}-${MEMBER-CLUSTER-NAME}.",
                "a-east-east.",
            ),
            ("${MEMBER-CLUSTER-LABEL-KEY-env}", "prod"),
            ("${MEMBER-CLUSTER-LABEL-KEY-example.com/zone}!", "z1!"),
            ("$", "$"),
            ("$$", "$$"),
            ("cost: 5$ each", "cost: 5$ each"),
            (
                "${HOME} $(POD) ${MEMBER-CLUSTER-NAMES}",
                "${HOME} $(POD) ${MEMBER-CLUSTER-NAMES}",
            ),
            ("${MEMBER-CLUSTER-NAME", "${MEMBER-CLUSTER-NAME"),
            ("$${MEMBER-CLUSTER-NAME}", "${MEMBER-CLUSTER-NAME}"),
            (
                "$${MEMBER-CLUSTER-LABEL-KEY-none}",
                "${MEMBER-CLUSTER-LABEL-KEY-none}",
            ),
            ("$$${MEMBER-CLUSTER-NAME}", "$east"),
            ("$$$${MEMBER-CLUSTER-NAME}", "$${MEMBER-CLUSTER-NAME}"),
            ("$${HOME}", "$${HOME}"),
        ] {
            assert_eq!(on_east(&json!(text)), Ok(json!(expected)), "{text}");
        }
    }

    #[test]
    fn variables_are_substituted_in_keys_and_nested_strings() {
        let value =
            json!({"${MEMBER-CLUSTER-NAME}": ["${MEMBER-CLUSTER-LABEL-KEY-env}", 1, true, null]});
        assert_eq!(
            on_east(&value),
            Ok(json!({"east": ["prod", 1, true, null]}))
        );
    }

    #[test]
    fn missing_label_or_brace_error_names_the_variable() {
        for (text, expected) in [
            (
                "${MEMBER-CLUSTER-LABEL-KEY-none}",
                "the variable ${MEMBER-CLUSTER-LABEL-KEY-none} has no value: the cluster has no label none",
            ),
            (
                "${MEMBER-CLUSTER-LABEL-KEY-env",
                "the variable ${MEMBER-CLUSTER-LABEL-KEY-… lacks its closing brace",
            ),
        ] {
            assert_eq!(on_east(&json!(text)), Err(expected.to_owned()), "{text}");
        }
    }

    proptest! {
        #[test]
        fn text_without_variables_is_unchanged(text in "[$a-z{}\\-A-L]{0,20}") {
            prop_assert_eq!(on_east(&json!(text)), Ok(json!(text)));
        }

        /// Builds an expected text and its escaped form from the same random pieces.
        #[test]
        fn escaping_can_express_any_literal_text(parts in proptest::collection::vec(0..5usize, 0..6)) {
            let pieces = ["$", "x", "{MEMBER-CLUSTER-NAME}", "{MEMBER-CLUSTER-LABEL-KEY-", "east"];
            let (mut meant, mut written) = (String::new(), String::new());
            let mut dollars = 0;
            for part in parts.iter().map(|at| pieces[*at]) {
                let reserved = part.starts_with('{');
                if part == "$" {
                    dollars += 1;
                    continue;
                }
                // Double every `$` before a reserved name. A variable adds one more `$`.
                let variable = part == "east";
                let times = if reserved || variable { 2 * dollars } else { dollars };
                meant.push_str(&"$".repeat(dollars));
                meant.push_str(part);
                written.push_str(&"$".repeat(times));
                written.push_str(if variable { "${MEMBER-CLUSTER-NAME}" } else { part });
                dollars = 0;
            }
            meant.push_str(&"$".repeat(dollars));
            written.push_str(&"$".repeat(dollars));
            prop_assert_eq!(on_east(&json!(written)), Ok(json!(meant)));
        }
    }
}
