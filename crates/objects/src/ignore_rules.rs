//! Matches `ignoreDifferences` rules against objects, and explains rules that have no effect.

use serde_json::Value;
use windlass_api::placement::IgnoredDifferences;

use crate::envelope::envelopes;
use crate::object::ObjectId;
use crate::pointer;

/// The maximum number of ineffective rules to report.
const NAMED: usize = 5;

/// Whether a rule applies to an object. `*` matches any group, kind, namespace or name.
#[must_use]
pub fn matches(rule: &IgnoredDifferences, id: &ObjectId<'_>) -> bool {
    equals_or_wildcard(rule.group.as_deref().unwrap_or_default(), id.group)
        && matches_in_any_group(rule, id)
}

fn matches_in_any_group(rule: &IgnoredDifferences, id: &ObjectId<'_>) -> bool {
    equals_or_wildcard(&rule.kind, id.kind)
        && equals_or_wildcard(rule.name.as_deref().unwrap_or("*"), id.name)
        && equals_or_wildcard(
            rule.namespace.as_deref().unwrap_or("*"),
            id.namespace.unwrap_or_default(),
        )
}

fn equals_or_wildcard(named: &str, found: &str) -> bool {
    named == "*" || named == found
}

/// A message for each rule that has no effect on the selected objects, or on the contents of selected envelopes.
#[must_use]
pub fn without_effect(rules: &[IgnoredDifferences], selected: &[&Value]) -> Vec<String> {
    let mut objects = Vec::new();
    for object in selected.iter().copied() {
        match object["data"].as_object() {
            Some(contents) if envelopes(std::iter::once(object)) > 0 => {
                objects.extend(contents.values());
            }
            _ => objects.push(object),
        }
    }
    let mistakes = rules.iter().enumerate().filter_map(|(index, rule)| {
        Some(format!(
            "ignoreDifferences[{index}] {}",
            why_rule_has_no_effect(rule, &objects)?
        ))
    });
    mistakes.take(NAMED).collect()
}

fn why_rule_has_no_effect(rule: &IgnoredDifferences, objects: &[&Value]) -> Option<String> {
    let matching = objects
        .iter()
        .filter(|object| matches(rule, &ObjectId::of(object)));
    let matching: Vec<&Value> = matching.copied().collect();
    if matching.is_empty() {
        let mut ids = objects.iter().map(|object| ObjectId::of(object));
        return Some(match ids.find(|id| matches_in_any_group(rule, id)) {
            Some(id) => format!(
                "matches no object: for {} {}, set group to {:?}",
                id.kind, id.name, id.group
            ),
            None => "matches no object: check its kind, namespace and name".to_owned(),
        });
    }
    rule.json_pointers.iter().find_map(|pointer| {
        let names: Vec<&str> = pointer.split('/').skip(1).collect();
        let advice = matching.iter().map(|object| pointer_advice(&names, object));
        let advice = advice.collect::<Option<Vec<_>>>()?.pop()?;
        Some(format!("matches no field with {pointer}: {advice}"))
    })
}

/// Returns advice if a JSON pointer can never match a field. A field that is only missing from the manifest gets no
/// advice, because it may exist on a cluster.
fn pointer_advice(names: &[&str], value: &Value) -> Option<&'static str> {
    match (names, value) {
        (["metadata", "labels" | "annotations", _, _, ..], _) => {
            Some("write a / inside a key as ~1")
        }
        ([] | ["*"], _) | (_, Value::Null) => None,
        (["*", rest @ ..], Value::Array(items)) => {
            let advice = items.iter().map(|item| pointer_advice(rest, item));
            advice.collect::<Option<Vec<_>>>()?.pop()
        }
        ([name, rest @ ..], Value::Array(items)) => match name.parse::<usize>() {
            Ok(index) => pointer_advice(rest, items.get(index)?),
            Err(_) => Some("name an item of a list by its index, or all items by *"),
        },
        ([name, rest @ ..], Value::Object(fields)) => {
            pointer_advice(rest, fields.get(&pointer::unescape(name))?)
        }
        _ => Some("it continues below a single value"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn ignore_rule_without_effect_reports_the_reason() {
        let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "d", "namespace": "n"},
            "spec": {"replicas": 1, "containers": [{"name": "c"}]}});
        let envelope = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceEnvelope",
            "metadata": {"name": "e", "namespace": "n"}, "data": {"d": deployment}});
        let at = |pointer: &str| json!({"group": "*", "kind": "*", "jsonPointers": [pointer]});
        let rows = [
            (
                json!({"group": "apps", "kind": "Deployment", "name": "*", "namespace": "n"}),
                None,
            ),
            (
                json!({"kind": "Deployment"}),
                Some(r#"no object: for Deployment d, set group to "apps""#),
            ),
            (
                json!({"group": "apps", "kind": "deployments"}),
                Some("no object: check its kind"),
            ),
            (
                json!({"group": "*", "kind": "*", "name": "other"}),
                Some("no object: check its kind"),
            ),
            (at("/spec/containers/*/image"), None),
            (at("/spec/onlyOnTheCluster/0"), None),
            (at("/spec/containers/c/image"), Some("by its index")),
            (at("/metadata/annotations/example.com/a"), Some("as ~1")),
            (at("/spec/replicas/0"), Some("below a single value")),
        ];
        for (rule, expected) in rows {
            let rules = [serde_json::from_value(rule.clone()).unwrap()];
            for selected in [&deployment, &envelope] {
                let found = without_effect(&rules, &[selected]).pop();
                match expected {
                    Some(words) => assert!(
                        found.as_ref().is_some_and(|found| found.contains(words)),
                        "{rule}: {found:?}"
                    ),
                    None => assert_eq!(found, None, "{rule}"),
                }
            }
        }
    }
}
