//! Parses and evaluates the label and field selectors of lists and watches.

use serde_json::Value;

use crate::kinds::{Lookup, text};
use crate::refusal::Refusal;

#[derive(Clone, Debug, Default)]
pub(crate) struct Selector {
    labels: Vec<Requirement>,
    /// The field selector's terms: a JSON pointer, a value, and true for `=` or false for `!=`.
    fields: Vec<(String, String, bool)>,
}

#[derive(Clone, Debug, PartialEq)]
struct Requirement {
    key: String,
    test: Test,
}

#[derive(Clone, Debug, PartialEq)]
enum Test {
    In(Vec<String>),
    NotIn(Vec<String>),
    Exists,
    Absent,
}

impl Selector {
    /// Parses the selectors. `selectable` lists the fields that the kind supports besides name and namespace.
    pub(crate) fn parse(labels: &str, fields: &str, selectable: &[&str]) -> Result<Self, Refusal> {
        let labels = split(labels).into_iter().map(|part| requirement(&part));
        let labels: Option<Vec<Requirement>> = labels.collect();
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
                    return Err(Refusal::bad_request(why));
                }
                Ok((
                    format!("/{}", key.replace('.', "/")),
                    value.to_owned(),
                    equal,
                ))
            });
        Ok(Self {
            labels: labels.ok_or_else(|| Refusal::bad_request("unable to parse requirement"))?,
            fields: fields.collect::<Result<_, _>>()?,
        })
    }

    pub(crate) fn matches(&self, object: &Value) -> bool {
        let labels = object.field("/metadata/labels");
        let fits = |requirement: &Requirement| {
            let value = labels
                .and_then(|labels| labels.get(&requirement.key))
                .and_then(Value::as_str);
            let is_in = |values: &[String]| values.iter().any(|other| Some(&**other) == value);
            match &requirement.test {
                Test::In(values) => is_in(values),
                Test::NotIn(values) => !is_in(values),
                Test::Exists => value.is_some(),
                Test::Absent => value.is_none(),
            }
        };
        self.labels.iter().all(fits)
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

/// Splits a selector at the commas outside parentheses.
fn split(text: &str) -> Vec<String> {
    let (mut parts, mut depth) = (vec![String::new()], 0);
    for character in text.chars() {
        match character {
            '(' => depth += 1,
            ')' => depth -= 1,
            _ => {}
        }
        if character == ',' && depth == 0 {
            parts.push(String::new());
        } else if let Some(part) = parts.last_mut() {
            part.push(character);
        }
    }
    parts
        .iter()
        .map(|part| part.trim().to_owned())
        .filter(|part| !part.is_empty())
        .collect()
}

/// Formats each label as `key=value`.
pub(crate) fn label_pairs(labels: &Value) -> Vec<String> {
    let pair = |(key, value): (_, &Value)| format!("{key}={}", value.as_str().unwrap_or_default());
    labels.entries().map(pair).collect()
}

fn requirement(part: &str) -> Option<Requirement> {
    let one = |key: &str, value: &str, test: fn(Vec<String>) -> Test| Requirement {
        key: key.trim().to_owned(),
        test: test(vec![value.trim_start_matches('=').trim().to_owned()]),
    };
    if let Some(key) = part.strip_prefix('!') {
        return Some(Requirement {
            key: key.trim().to_owned(),
            test: Test::Absent,
        });
    }
    if let Some((head, values)) = part.split_once('(') {
        let values = values
            .strip_suffix(')')?
            .split(',')
            .map(|value| value.trim().to_owned())
            .collect();
        let mut words = head.split_whitespace();
        let key = words.next()?.to_owned();
        let test = match words.next()? {
            "in" => Test::In(values),
            "notin" => Test::NotIn(values),
            _ => return None,
        };
        return Some(Requirement { key, test });
    }
    if let Some((key, value)) = part.split_once("!=") {
        return Some(one(key, value, Test::NotIn));
    }
    if let Some((key, value)) = part.split_once('=') {
        return Some(one(key, value, Test::In));
    }
    (!part.contains(' ')).then(|| Requirement {
        key: part.to_owned(),
        test: Test::Exists,
    })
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
