//! Checks the overrides among an app's files, which no API server sees.

use serde_json::{Value, json};
use windlass_api::{ObjectKey, PLACEMENT_GROUP, STORAGE_VERSION, crd};
use windlass_objects::app_overrides::{AppOverride, is_override};
use windlass_objects::{ObjectId, certain_failure};

/// A snapshot has the outlines in an annotation, and the hub caches those of all snapshots.
const LARGEST_OUTLINES: usize = 64 * 1024;

/// Whether a value is an override that may be for this app.
pub(crate) fn is_override_for(value: &Value, app: &str) -> bool {
    let named = value["spec"]["placement"]["name"].as_str();
    is_override(value) && named.is_none_or(|it| it == app)
}

/// Brings an override into the form that an envelope stores. `usual` is the namespace of one that has none.
pub(super) fn admit(
    object: &mut Value,
    app: &ObjectKey,
    usual: &str,
    crds: &[Value],
) -> Result<AppOverride, String> {
    let id = ObjectId::of(object);
    let mut stored = json!({
        "apiVersion": format!("{PLACEMENT_GROUP}/{STORAGE_VERSION}"),
        "kind": id.kind, "metadata": {"name": id.name}, "spec": object["spec"],
    });
    // Kustomize gives a namespace to every kind that it doesn't know.
    if id.kind == "ResourceOverride" {
        stored["metadata"]["namespace"] = json!(id.namespace.unwrap_or(usual));
    }
    let id = ObjectId::of(&stored).to_string();
    if !is_override_for(object, &app.name) {
        return Err(format!(
            "{id} is for another placement than {}; correct or remove spec.placement",
            app.name
        ));
    }
    let admitted = crd::admit(crds, &mut stored).unwrap_or_default();
    let unknown = admitted
        .unknown
        .iter()
        .map(|it| format!("{it}: it is unknown"));
    let mut problems = admitted.refused.iter().cloned().chain(unknown);
    if let Some(why) = problems.next().or_else(|| broken_rule(&stored["spec"])) {
        return Err(format!("{id}: {why}"));
    }
    // The app may get another name.
    if let Some(spec) = stored["spec"].as_object_mut() {
        spec.remove("placement");
    }
    *object = stored;
    let limit = Some(app.namespace.as_str()).filter(|it| !it.is_empty());
    AppOverride::read(object, limit, limit.is_none())
}

/// The mistakes with which an override would silently do nothing. The CEL rules of the CRDs refuse most of them.
fn broken_rule(spec: &Value) -> Option<String> {
    let items = |list: &'_ Value| list.as_array().cloned().unwrap_or_default();
    let lacks_name = |it: &Value| it["name"].as_str().is_none_or(str::is_empty);
    if items(&spec["clusterResourceSelectors"])
        .iter()
        .any(lacks_name)
    {
        return Some("objects are overridden by name; give each selector a name".to_owned());
    }
    let rules = items(&spec["policy"]["overrideRules"]);
    rules.iter().enumerate().find_map(|(at, rule)| {
        let terms = items(&rule["clusterSelector"]["clusterSelectorTerms"]);
        let is_by_labels =
            |it: &Value| it["labelSelector"].is_object() && it["propertySelector"].is_null();
        let why = if (rule["overrideType"] == "Delete") != rule["jsonPatchOverrides"].is_null() {
            "it needs either jsonPatchOverrides or overrideType Delete"
        } else if rule["clusterSelector"].is_null() {
            "without a clusterSelector, it applies to no cluster; for all clusters, add \
             clusterSelector: {clusterSelectorTerms: []}"
        } else if !terms.iter().all(is_by_labels) {
            "each of its clusterSelectorTerms needs a labelSelector, and can't select by properties"
        } else {
            return None;
        };
        Some(format!("overrideRules[{at}]: {why}"))
    })
}

pub(super) fn check_total_size(all: &[AppOverride]) -> Result<(), String> {
    let size = |it: &AppOverride| json!(it.clone().into_outline()).to_string().len();
    match all.iter().map(size).sum() {
        0..=LARGEST_OUTLINES => Ok(()),
        total => Err(format!(
            "the selectors of the overrides have {} KiB, but at most {} KiB are allowed; merge rules, or apply some \
             overrides on the hub",
            total / 1024,
            LARGEST_OUTLINES / 1024
        )),
    }
}

/// Why an override fails on every cluster that its rule is for.
pub(super) fn failure(one: &AppOverride, all: &[AppOverride], objects: &[Value]) -> Option<String> {
    let view = one.as_override();
    let all = Vec::from_iter(all.iter().map(AppOverride::as_override));
    let mut failures = objects.iter();
    let why = failures.find_map(|it| certain_failure(&view, &all, it))?;
    Some(format!("{one}: {why}"))
}

/// Says that an override selects none of the objects.
pub(super) fn idle_reason(one: &AppOverride, objects: &[Value]) -> Option<String> {
    let view = one.as_override();
    let is_idle = !objects.iter().any(|it| view.selects(&ObjectId::of(it)));
    is_idle.then(|| {
        format!(
            "{one} selects no object in the files; check its namespace, and the group, version, kind and name. If \
             Kustomize renames the object, use the final name"
        )
    })
}
