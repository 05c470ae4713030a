//! Finds the patches that fail on every cluster, so that a command can refuse them without knowing any cluster.

use serde_json::{Value, json};
use windlass_api::overrides::{JsonPatchOperator, JsonPatchOverride, OverrideRule, OverrideType};

use super::{checked_path, execute};
use crate::object::ObjectId;
use crate::overrides::Override;
use crate::variables::substitute_with;

/// Why a rule of `one` fails on an object wherever it applies. `all` are the overrides that may apply beside it.
#[must_use]
pub fn certain_failure(one: &Override<'_>, all: &[Override<'_>], object: &Value) -> Option<String> {
    let id = ObjectId::of(object);
    if !one.selects(&id) {
        return None;
    }
    one.rules.iter().enumerate().find_map(|(position, rule)| {
        let (path, why) = first_failure(rule, object)?;
        let selecting = all.iter().filter(|it| it.selects(&id));
        let rules = selecting.flat_map(|it| it.rules);
        let mut others = rules.filter(|it| *it != rule);
        (!others.any(|it| may_prepare(it, path)))
            .then(|| format!("overrideRules[{position}] fails on {id}, path {path:?}: {why}"))
    })
}

/// The path and the error of the first patch that fails if only this rule applies.
fn first_failure<'a>(rule: &'a OverrideRule, object: &Value) -> Option<(&'a str, String)> {
    let mut object = object.clone();
    let mut apply = |patch: &JsonPatchOverride| {
        let written = patch.value.as_ref().map_or(json!(null), |it| it.0.clone());
        let value = substitute_with(&written, &mut |_| Ok(String::new()))?;
        execute(&checked_path(patch)?, patch.op, value, &mut object)
    };
    let mut patches = rule.json_patch_overrides.iter().flatten();
    patches.find_map(|patch| Some((patch.path.as_str(), apply(patch).err()?)))
}

/// Whether a rule may create what a patch of this path needs, or leave the object out before that patch.
fn may_prepare(rule: &OverrideRule, path: &str) -> bool {
    let is_below = |parent: &str| {
        let rest = path.strip_prefix(parent);
        rest.is_some_and(|it| it.starts_with('/'))
    };
    let prepares = |patch: &JsonPatchOverride| {
        let (parent, last) = patch.path.rsplit_once('/').unwrap_or_default();
        let shifts_list = (last == "-" || last.parse::<usize>().is_ok()) && is_below(parent);
        match patch.op {
            JsonPatchOperator::Add => patch.path == path || is_below(&patch.path) || shifts_list,
            JsonPatchOperator::Replace => is_below(&patch.path),
            JsonPatchOperator::Remove => shifts_list,
        }
    };
    rule.override_type == Some(OverrideType::Delete)
        || rule.json_patch_overrides.iter().flatten().any(prepares)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_patch_fails_for_certain_unless_another_rule_may_prepare_it() {
        let object = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "namespace": "n"},
            "spec": {"count": 1, "list": [{}]}});
        // Each text is a rule.
        for (rules, fails) in [
            (&["replace /spec/count"][..], false),
            (&["add /spec/new, replace /spec/new"], false),
            (&["replace /spec/cuont"], true),
            (
                &["replace /spec/cuont", "replace /spec/cuont, add /a"],
                true,
            ),
            (&["remove /spec/list/1"], true),
            (&["add /spec/new/key"], true),
            (&["replace /metadata/name"], true),
            (&["add /spec/new", "add /spec/new/key"], false),
            (&["add /spec/newer", "add /spec/new/key"], true),
            (&["add /spec/list/-", "replace /spec/list/1"], false),
        ] {
            let patch = |text: &str| {
                let (op, path) = text.split_once(' ').unwrap();
                json!({"op": op, "path": path, "value": {"a": "${MEMBER-CLUSTER-LABEL-KEY-a}"}})
            };
            let rule = |it: &&str| json!({"jsonPatchOverrides": Vec::from_iter(it.split(", ").map(patch))});
            let spec = json!({"policy": {"overrideRules": Vec::from_iter(rules.iter().map(rule))},
                "resourceSelectors": [{"group": "", "version": "v1", "kind": "Pod", "name": "a"}]});
            let spec = serde_json::from_value(spec).unwrap();
            let all = [Override::of_namespace("n", "o", &spec)];
            let found = certain_failure(&all[0], &all, &object);
            assert_eq!(found.is_some(), fails, "{rules:?}: {found:?}");
        }
    }
}
