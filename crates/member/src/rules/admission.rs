//! Whether a change on the cluster leaves an admission webhook switched on. Pure.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry;
use kube::core::DynamicObject;
use serde_json::{Value, json};
use windlass_objects::manifest::ManifestId;
use windlass_objects::pods::items;
use windlass_status::managed_fields::{is_user_tool, lookup};

use crate::rules::marks::FIELD_MANAGER;

pub(crate) const SELECTORS: [&str; 2] = ["namespaceSelector", "objectSelector"];

pub(crate) fn has_webhooks(id: &ManifestId) -> bool {
    id.group == "admissionregistration.k8s.io" && id.kind.ends_with("WebhookConfiguration")
}

pub(crate) fn webhooks(object: &Value) -> impl Iterator<Item = &Value> {
    items(&object["webhooks"])
}

/// How managed fields name an item of a list that merges by names.
fn named_element(item: &Value) -> String {
    format!("k:{}", json!({"name": item["name"]}))
}

/// The path of a webhook in managed fields.
pub(crate) fn webhook_path(webhook: &Value) -> Vec<String> {
    vec!["f:webhooks".to_owned(), named_element(webhook)]
}

/// The entries of an object's managedFields that have a path.
pub(crate) fn owners_of<'a>(
    live: &'a DynamicObject,
    path: &'a [String],
) -> impl Iterator<Item = &'a ManagedFieldsEntry> {
    let entries = live.metadata.managed_fields.iter().flatten();
    entries.filter(|entry| {
        let fields = entry.fields_v1.as_ref().map(|it| &it.0);
        fields.is_some_and(|all| !path.iter().fold(all, |it, name| &it[name]).is_null())
    })
}

/// An addition that switches a webhook off.
pub(crate) struct OffSwitch {
    /// Its path in managed fields.
    pub path: Vec<String>,
    /// Whether it switches the webhook off for certain. Otherwise it might just narrow the webhook's scope.
    pub is_certain: bool,
}

/// The additions that switch a webhook of a manifest off. Only those count whose entry `counts` accepts.
///
/// | addition | written by |
/// |---|---|
/// | `failurePolicy: Ignore`, where the default is `Fail` | anybody |
/// | a match condition that is always false, or a selector that no Namespace matches | anybody |
/// | any other match condition | a person's tool |
/// | a selector that leaves out everything without some label | a person's tool |
pub(crate) fn off_switches(
    manifest: &Value,
    live: &DynamicObject,
    counts: impl Fn(&ManagedFieldsEntry) -> bool,
) -> Vec<OffSwitch> {
    let mut switches = Vec::new();
    for wanted in webhooks(manifest) {
        let found = lookup(&named_element(wanted), &live.data["webhooks"]);
        let found = found.unwrap_or(&Value::Null);
        let mut check = |below: &[String], is_certain: bool| {
            let path = [&webhook_path(wanted), below].concat();
            let is_written = owners_of(live, &path).any(|entry| {
                let manager = entry.manager.as_deref().unwrap_or_default();
                manager != FIELD_MANAGER && (is_certain || is_user_tool(manager)) && counts(entry)
            });
            switches.extend(is_written.then_some(OffSwitch { path, is_certain }));
        };
        if wanted["failurePolicy"].is_null() && found["failurePolicy"] == "Ignore" {
            check(&["f:failurePolicy".to_owned()], true);
        }
        for name in SELECTORS {
            let is_certain = name == SELECTORS[0] && excludes_all_namespaces(&found[name]);
            if wanted[name].is_null() && (is_certain || requires_a_label(&found[name])) {
                check(&[format!("f:{name}")], is_certain);
            }
        }
        for condition in items(&found["matchConditions"]) {
            let element = named_element(condition);
            if lookup(&element, &wanted["matchConditions"]).is_none() {
                let is_false = condition["expression"].as_str().map(str::trim) == Some("false");
                check(&["f:matchConditions".to_owned(), element], is_false);
            }
        }
    }
    switches
}

fn excludes_all_namespaces(selector: &Value) -> bool {
    items(&selector["matchExpressions"])
        .any(|it| it["key"] == "kubernetes.io/metadata.name" && it["operator"] == "DoesNotExist")
}

fn requires_a_label(selector: &Value) -> bool {
    let labels = selector["matchLabels"].as_object();
    labels.is_some_and(|it| !it.is_empty())
        || items(&selector["matchExpressions"])
            .any(|it| it["operator"] == "In" || it["operator"] == "Exists")
}

/// Whether the rules on a cluster still name each group and each resource of a manifest's rules, with all their
/// operations, and no other group. Knative rewrites its rules like that: one per kind, with the version that it serves.
pub(crate) fn covers_rules(found: &Value, wanted: &Value) -> bool {
    let is_wanted_group = |group| items(wanted).any(|rule| names(rule, "apiGroups", group));
    items(found).all(|rule| items(&rule["apiGroups"]).all(is_wanted_group))
        && items(wanted).all(|rule| covers_rule(found, rule))
}

fn covers_rule(found: &Value, wanted: &Value) -> bool {
    let is_heir = |rule: &&Value| {
        let is_named = |list, item| names(rule, list, item);
        items(&wanted["operations"]).all(|it| is_named("operations", it))
            && items(&wanted["apiVersions"]).all(|it| it == "*" || is_named("apiVersions", it))
            && items(&wanted["apiGroups"]).any(|it| is_named("apiGroups", it))
            && items(&wanted["resources"]).any(|it| is_named("resources", it))
            && [&Value::Null, &json!("*"), &wanted["scope"]].contains(&&rule["scope"])
    };
    let heirs: Vec<&Value> = items(found).filter(is_heir).collect();
    let is_inherited =
        |list| items(&wanted[list]).all(|item| heirs.iter().any(|rule| names(rule, list, item)));
    is_inherited("apiGroups") && is_inherited("resources")
}

/// Whether a list of a rule has an item, or a wildcard for it. That for resources leaves out subresources.
fn names(rule: &Value, list: &str, item: &Value) -> bool {
    let is_subresource = item.as_str().is_some_and(|it| it.contains('/'));
    items(&rule[list]).any(|it| it == item || it == "*" && !is_subresource)
}
