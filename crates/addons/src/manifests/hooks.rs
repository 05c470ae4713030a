//! Translates Helm's hooks into those of a placement (docs/reference/hooks.md).

use serde_json::{Value, json};
use windlass_api::addon::render::HookPolicy;
use windlass_api::hooks::HELM_HOOK;
use windlass_api::registry::keys;
use windlass_objects::ObjectId;
use windlass_objects::fields::{annotate, annotation, unannotate};
use windlass_objects::hooks::{
    HookPhase, HookTrigger, is_runnable_kind, split_annotation_list, unique_name,
};
use windlass_objects::manifest::Manifest;

use super::RenderedObjectKey;

/// Hook events that only `helm test` runs.
const TEST_HOOKS: [&str; 3] = ["test", "test-success", "test-failure"];
/// Helm's annotations besides the events, and ours.
const SETTINGS: [(&str, &str); 2] = [
    ("helm.sh/hook-weight", keys::HOOK_WEIGHT),
    ("helm.sh/hook-delete-policy", keys::HOOK_DELETE_POLICY),
];

pub struct HookTranslation {
    pub is_placed: bool,
    /// The hook and its events that don't run, as `Kind/name (events)`.
    pub skipped: Option<String>,
}

/// Gives a hook our annotations for the events that run. `source` is its template.
pub fn translate(object: &mut Value, policy: HookPolicy, source: &str) -> HookTranslation {
    let events = Vec::from_iter(split_annotation_list(
        annotation(object, HELM_HOOK).unwrap_or_default(),
    ));
    let is_ordinary = events.is_empty();
    let does_run = |event: &String| match (policy, HookTrigger::parse(event)) {
        (HookPolicy::Skip, _) | (_, None) | (HookPolicy::Run, Some(HookTrigger::PRE_DELETE)) => {
            false
        }
        (HookPolicy::Run | HookPolicy::RunWithDelete, Some(_)) => true,
    };
    let steps = events
        .into_iter()
        .filter(|it| !TEST_HOOKS.contains(&it.as_str()));
    let (run, skipped): (Vec<_>, Vec<_>) = steps.partition(does_run);
    let id = ObjectId::of(object);
    let prefix = object["metadata"]["generateName"]
        .as_str()
        .filter(|_| id.name.is_empty());
    let name = prefix.unwrap_or(id.name);
    let skipped =
        (!skipped.is_empty()).then(|| format!("{}/{name} ({})", id.kind, skipped.join(", ")));
    if !run.is_empty() {
        // The name must not depend on values, because they differ between clusters.
        if let Some(name) = prefix.map(|it| unique_name(it, &json!([source, run]))) {
            object["metadata"]["name"] = name.into();
        }
        annotate(object, keys::HOOK, &run.join(","));
        for (helms, ours) in SETTINGS {
            if let Some(text) = annotation(object, helms).map(str::to_owned) {
                annotate(object, ours, &text);
            }
        }
    }
    HookTranslation {
        is_placed: is_ordinary || !run.is_empty(),
        skipped,
    }
}

/// Adds an object to a render. Helm lets hooks share a name with each other and with an ordinary object, because they
/// exist at different times. A placement has one object per name.
pub(super) fn add_or_merge_object(objects: &mut Vec<Value>, mut new: Value) {
    let key = RenderedObjectKey::of(&new);
    let is_twin = |it: &Value| (is_hook(it) || is_hook(&new)) && RenderedObjectKey::of(it) == key;
    let Some(at) = objects.iter().position(is_twin) else {
        return objects.push(new);
    };
    let ordinal = objects.len();
    let old = &mut objects[at];
    if is_runnable_kind(&Manifest::of_snapshot(new.clone()).id) {
        let hook = if is_hook(&new) { &mut new } else { old };
        let seed = json!([annotation(hook, keys::HOOK), ordinal]);
        hook["metadata"]["name"] = unique_name(&format!("{}-", key.name), &seed).into();
        return objects.push(new);
    }
    match (is_hook(old), is_hook(&new)) {
        (false, _) => inherit_hook_timing(old, &new),
        (_, false) => {
            inherit_hook_timing(&mut new, old);
            *old = new;
        }
        _ if strip_hook_annotations(old) == strip_hook_annotations(&new) => {
            let events = [&*old, &new]
                .map(|it| annotation(it, keys::HOOK).unwrap_or_default())
                .join(",");
            annotate(old, keys::HOOK, &events);
        }
        // Packing reports the conflict.
        _ => objects.push(new),
    }
}

fn is_hook(object: &Value) -> bool {
    annotation(object, HELM_HOOK).is_some() && annotation(object, keys::HOOK).is_some()
}

/// Applies an ordinary object at the time of its twin, which other hooks need.
fn inherit_hook_timing(ordinary: &mut Value, hook: &Value) {
    let is_early = |it: HookTrigger| it.phase == HookPhase::Pre && it != HookTrigger::PRE_DELETE;
    let events = split_annotation_list(annotation(hook, keys::HOOK).unwrap_or_default());
    let events = Vec::from_iter(events.filter(|it| HookTrigger::parse(it).is_some_and(is_early)));
    if !events.is_empty() {
        annotate(ordinary, keys::HOOK, &events.join(","));
        annotate(
            ordinary,
            keys::HOOK_WEIGHT,
            annotation(hook, keys::HOOK_WEIGHT).unwrap_or("0"),
        );
    }
}

fn strip_hook_annotations(hook: &Value) -> Value {
    let mut hook = hook.clone();
    for key in SETTINGS
        .into_iter()
        .flat_map(<[&str; 2]>::from)
        .chain([HELM_HOOK, keys::HOOK])
    {
        unannotate(&mut hook, key);
    }
    hook
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The name and the events of what is placed, if a chart renders one name twice.
    fn twins(kind: &str, events: [&str; 2]) -> Vec<(bool, String)> {
        let mut objects = Vec::new();
        for events in events {
            let version = if kind == "Job" { "batch/v1" } else { "v1" };
            let mut object = json!({"apiVersion": version, "kind": kind, "metadata": {"name": "a", "annotations": {HELM_HOOK: events}}});
            assert!(translate(&mut object, HookPolicy::RunWithDelete, "a.yaml").is_placed);
            add_or_merge_object(&mut objects, object);
        }
        let summary = |it: &Value| {
            (
                it["metadata"]["name"] == "a",
                annotation(it, keys::HOOK).unwrap_or_default().to_owned(),
            )
        };
        objects.iter().map(summary).collect()
    }

    #[test]
    fn objects_that_share_a_name_in_helm_become_distinct_or_one() {
        for (kind, events, expected) in [
            (
                "Secret",
                ["", "pre-install"],
                json!([[true, "pre-install"]]),
            ),
            (
                "Secret",
                ["post-install,pre-delete", ""],
                json!([[true, ""]]),
            ),
            (
                "Secret",
                ["pre-install", "pre-upgrade"],
                json!([[true, "pre-install,pre-upgrade"]]),
            ),
            (
                "Job",
                ["pre-install", "pre-upgrade"],
                json!([[true, "pre-install"], [false, "pre-upgrade"]]),
            ),
            (
                "Job",
                ["pre-install", ""],
                json!([[false, "pre-install"], [true, ""]]),
            ),
        ] {
            assert_eq!(json!(twins(kind, events)), expected, "{kind} {events:?}");
        }
    }
}
