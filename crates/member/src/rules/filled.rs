//! Fields that clusters fill in, and that are left to them without a rule. Pure.
//!
//! | field of the manifest | what is sent |
//! |---|---|
//! | a placeholder in one of the fields in [`FILLED`] | nothing, so that the hub doesn't own the field |
//! | the rules of an aggregated ClusterRole | nothing |
//! | an empty certificate or key in a Secret or ConfigMap | the cluster's value, because some types need the key; but not the value of an earlier manifest |
//! | what can only go [`forward`] | the cluster's value |
//! | the `namespaceSelector` of a webhook | the selector with the expressions that AKS or Knative has added |
//! | what [`completed`] leaves to an app's controller | nothing |
//!
//! Every other empty value is meant as it is: a Role with `rules: []` grants nothing.

use std::borrow::Cow;

use kube::core::DynamicObject;
use serde_json::{Value, json};
use windlass_objects::manifest::Manifest;
use windlass_status::managed_fields::lookup;

use crate::rules::admission::{SELECTORS, has_webhooks};
use crate::rules::field_path::{self, FieldSelection};
use crate::rules::marks::{FIELD_MANAGER, is_outdated, normalize_string_data};
use crate::rules::ownership::owned_fields;
use crate::rules::schema::{Schema, is_empty};
use crate::rules::{completed, forward};

/// By group and kind, the fields that an API server or a controller fills in if they are empty.
const FILLED: [(&str, &str, &[&str]); 7] = [
    ("route.openshift.io", "Route", &["/spec/host"]),
    ("", "Endpoints", &["/subsets"]),
    ("", "PersistentVolume", &["/spec/claimRef"]),
    ("", "PersistentVolumeClaim", &["/spec/volumeName"]),
    ("", "Pod", &["/spec/nodeName"]),
    (
        "",
        "Service",
        &[
            "/spec/clusterIP",
            "/spec/clusterIPs",
            "/spec/healthCheckNodePort",
            "/spec/ports/*/nodePort",
        ],
    ),
    ("", "ServiceAccount", &["/secrets", "/imagePullSecrets"]),
];

/// The field manager that edits all webhooks on AKS.
const ENFORCER: &str = "admissionsenforcer";
/// The keys of the selector expressions that AKS adds. Only AKS uses the first key.
const ENFORCED: [&str; 2] = ["kubernetes.azure.com/managedby", "control-plane"];

/// Whether the result of [`omit_cluster_filled_fields`] depends on the managedFields of the live object.
pub(crate) fn needs_managed_fields(manifest: &Manifest) -> bool {
    completed::needs_managed_fields(manifest) || empty_certificate_keys(manifest).next().is_some()
}

/// The manifest without the values that the cluster fills in. With [`FieldSelection::All`], it has the live values of
/// the fields that are not sent. Its digest stays that of the original manifest.
pub(crate) fn omit_cluster_filled_fields<'a>(
    manifest: &'a Manifest,
    live: Option<&DynamicObject>,
    extent: FieldSelection,
) -> Cow<'a, Manifest> {
    let mut result = Cow::Borrowed(manifest);
    let values = live
        .filter(|_| extent == FieldSelection::All)
        .map_or(&Value::Null, |live| &live.data);
    for pointer in placeholder_pointers(manifest) {
        let object = &mut result.to_mut().object;
        if let Some((parent, name)) = pointer.rsplit_once('/')
            && let Some(Value::Object(fields)) = object.pointer_mut(parent)
        {
            fields.remove(name);
        }
        if !values.is_null() {
            let path = field_path::parse_pointer(&pointer);
            field_path::copy_live_value(Schema::of(&manifest.id), "", &path, object, values);
        }
    }
    completed::leave_to_controller(&mut result, live, extent);
    if let Some(live) = live {
        keep_certificates(&mut result, live);
        forward::keep(&mut result, live);
        if has_webhooks(&manifest.id) {
            for selector in SELECTORS {
                keep_added_expressions(&mut result, live, selector);
            }
        }
    }
    result
}

fn placeholder_pointers(Manifest { id, object, .. }: &Manifest) -> Vec<String> {
    if id.group == "rbac.authorization.k8s.io" && !object["aggregationRule"].is_null() {
        return vec!["/rules".to_owned()];
    }
    let of_kind = FILLED
        .iter()
        .filter(|(group, kind, _)| id.group == *group && id.kind == *kind);
    let is_placeholder = |value: &Value| is_empty(value) || value == "" || value == 0;
    of_kind
        .flat_map(|(_, _, pointers)| *pointers)
        .flat_map(|pointer| field_path::expand_wildcards(pointer, object, &Value::Null))
        .filter(|pointer| object.pointer(pointer).is_some_and(is_placeholder))
        .collect()
}

/// The keys of a Secret or ConfigMap that are for a certificate or its key, and empty.
fn empty_certificate_keys(Manifest { id, object, .. }: &Manifest) -> impl Iterator<Item = &String> {
    let has_keys = id.group.is_empty() && matches!(id.kind.as_str(), "Secret" | "ConfigMap");
    let entries = ["data", "stringData"]
        .into_iter()
        .filter_map(move |field| object[field].as_object().filter(|_| has_keys));
    entries
        .flat_map(|entries| entries.keys())
        .filter(|key| key.ends_with(".crt") || ["tls.key", "ca.key"].contains(&key.as_str()))
        .filter(|key| {
            let value = object["stringData"]
                .get(key)
                .unwrap_or(&object["data"][key]);
            value.is_null() || value == ""
        })
}

fn keep_certificates(manifest: &mut Cow<'_, Manifest>, live: &DynamicObject) {
    let is_outdated = is_outdated(live, manifest);
    let keys: Vec<String> = empty_certificate_keys(manifest)
        .filter(|key| !(is_outdated && is_written_only_by_hub(live, key)))
        .cloned()
        .collect();
    if keys.is_empty() {
        return;
    }
    let Manifest { id, object, .. } = manifest.to_mut();
    *object = normalize_string_data(id, object.take());
    for key in keys {
        let sent = object.get_mut("data").and_then(|data| data.get_mut(&key));
        if let (Some(sent), Some(found)) = (sent, live.data["data"].get(&key)) {
            sent.clone_from(found);
        }
    }
}

/// Whether nobody but the hub has written a key, so that its value is from an earlier manifest.
fn is_written_only_by_hub(live: &DynamicObject, key: &str) -> bool {
    let element = format!("f:{key}");
    let is_owned = |by_hub: bool| {
        let owned = Value::from(owned_fields(live, |entry| {
            (entry.manager.as_deref() == Some(FIELD_MANAGER)) == by_hub
        }));
        !owned["f:data"][&element].is_null() || !owned["f:stringData"][&element].is_null()
    };
    is_owned(true) && !is_owned(false)
}

/// A selector has only one owner, so the managed fields don't say which expressions AKS has added. While the manifest
/// stays the same, those are all that it lacks. A new manifest may have dropped some, so then only the known ones stay.
fn keep_added_expressions(manifest: &mut Cow<'_, Manifest>, live: &DynamicObject, field: &str) {
    let owned = Value::from(owned_fields(live, |entry| {
        entry.manager.as_deref() == Some(ENFORCER)
    }));
    let is_outdated = is_outdated(live, manifest);
    for index in 0..array_or_empty(&manifest.object["webhooks"]).len() {
        let webhook = &manifest.object["webhooks"][index];
        let element = format!("k:{}", json!({"name": webhook["name"]}));
        let selector = &webhook[field];
        let Some(twin) = lookup(&element, &live.data["webhooks"]).filter(|_| selector.is_object())
        else {
            continue;
        };
        let wanted = array_or_empty(&selector["matchExpressions"]);
        let found = array_or_empty(&twin[field]["matchExpressions"]);
        let is_owner = !owned["f:webhooks"][&element][format!("f:{field}")].is_null();
        let is_aks = is_owner
            || found
                .iter()
                .any(|expression| expression["key"] == ENFORCED[0]);
        let is_added = |expression: &&Value| {
            let is_known = ENFORCED.iter().any(|key| expression["key"] == *key);
            !wanted.contains(expression)
                && (is_owner && !is_outdated || is_aks && is_known || is_knatives(expression))
        };
        let added: Vec<&Value> = found.iter().filter(is_added).collect();
        if added.is_empty() {
            continue;
        }
        // The same expressions in another order would be a change.
        let all: Value = match wanted.len() + added.len() == found.len()
            && wanted.iter().all(|one| found.contains(one))
        {
            true => found.into(),
            false => wanted.iter().chain(added).cloned().collect(),
        };
        manifest.to_mut().object["webhooks"][index][field]["matchExpressions"] = all;
    }
}

/// Whether an expression lets a label of Knative exempt something from a webhook.
fn is_knatives(expression: &Value) -> bool {
    let key = expression["key"].as_str().unwrap_or_default();
    key.ends_with(".knative.dev/exclude")
        && matches!(
            expression["operator"].as_str(),
            Some("DoesNotExist" | "NotIn")
        )
}

fn array_or_empty(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

#[cfg(test)]
mod tests {
    use windlass_api::labels;

    use super::*;

    fn sent(kind: &str, mut object: Value, mut live: Value, extent: FieldSelection) -> Value {
        let (version, kind) = kind.split_once(' ').unwrap();
        (object["apiVersion"], object["kind"]) = (json!(version), json!(kind));
        live["metadata"]["name"] = json!("a");
        let (manifest, live) = (
            Manifest::of_snapshot(object),
            serde_json::from_value(live).unwrap(),
        );
        let mut sent = omit_cluster_filled_fields(&manifest, Some(&live), extent)
            .object
            .clone();
        sent.as_object_mut()
            .unwrap()
            .retain(|field, _| field != "apiVersion" && field != "kind");
        sent
    }

    const WEBHOOKS: &str = "admissionregistration.k8s.io/v1 MutatingWebhookConfiguration";

    #[test]
    fn placeholders_are_omitted_but_other_empty_values_are_sent() {
        let role = "rbac.authorization.k8s.io/v1 ClusterRole";
        let hook = |config: Value| json!({"webhooks": [{"name": "a", "clientConfig": config}]});
        let ca = |value: Value| hook(json!({"caBundle": value}));
        // kind, manifest, live object; what is sent
        #[rustfmt::skip]
        let rows = [
            (WEBHOOKS, ca(json!("")), ca(json!("x")), hook(json!({}))),
            (WEBHOOKS, ca(json!(null)), ca(json!("x")), hook(json!({}))),
            (WEBHOOKS, ca(json!("Cg==")), ca(json!("x")), hook(json!({}))),
            (WEBHOOKS, ca(json!("y")), ca(json!("x")), ca(json!("y"))),
            (role, json!({"aggregationRule": {}, "rules": []}), json!({"rules": [1]}), json!({"aggregationRule": {}})),
            (role, json!({"rules": []}), json!({"rules": [1]}), json!({"rules": []})),
            ("v1 ServiceAccount", json!({"imagePullSecrets": []}), json!({}), json!({})),
            (
                "v1 Secret",
                json!({"stringData": {"tls.crt": "", "api.key": ""}}),
                json!({"data": {"tls.crt": "eA==", "api.key": "eA=="}}),
                json!({"data": {"tls.crt": "eA==", "api.key": ""}}),
            ),
        ];
        for (kind, manifest, live, expected) in rows {
            assert_eq!(
                sent(kind, manifest.clone(), live, FieldSelection::InManifest),
                expected,
                "{manifest}"
            );
        }
        assert_eq!(
            sent(WEBHOOKS, ca(json!("")), ca(json!("x")), FieldSelection::All),
            ca(json!("x"))
        );
    }

    #[test]
    fn an_empty_certificate_replaces_only_the_value_of_an_earlier_manifest() {
        // owners of the key, the manifest is new; value that is sent
        let rows: [(&[&str], bool, &str); 5] = [
            (&[FIELD_MANAGER], true, ""),
            (&[FIELD_MANAGER], false, "x"),
            (&[FIELD_MANAGER, "injector"], true, "x"),
            (&["kubectl-patch"], true, "x"),
            (&[], true, "x"),
        ];
        let with = |value: &str| json!({"data": {"ca.crt": value}});
        for (owners, is_new, expected) in rows {
            let fields = json!({"f:data": {"f:ca.crt": {}}});
            let entry = |manager| json!({"manager": manager, "fieldsV1": fields});
            let mut live = with("x");
            live["metadata"]["managedFields"] = owners.iter().map(entry).collect();
            if is_new {
                live["metadata"]["annotations"] = json!({labels::SPEC_HASH: "other"});
            }
            let sent = sent("v1 ConfigMap", with(""), live, FieldSelection::InManifest);
            assert_eq!(sent, with(expected), "{owners:?} {is_new}");
        }
    }

    #[test]
    fn webhook_selector_keeps_expressions_added_by_aks() {
        let hooks = |keys: &[&str]| {
            let expressions: Vec<Value> = keys.iter().map(|key| json!({"key": key})).collect();
            json!({"webhooks": [{"name": "a", "namespaceSelector": {"matchExpressions": expressions}}]})
        };
        let aks = ENFORCED[0];
        // owner of the selector, the manifest is new, keys on the cluster; keys that are sent for `ours`
        let rows: [(&str, bool, &[&str], &[&str]); 6] = [
            (ENFORCER, false, &["any", "ours"], &["any", "ours"]),
            (ENFORCER, false, &["any"], &["ours", "any"]),
            (ENFORCER, true, &["former", aks], &["ours", aks]),
            ("kubectl-edit", false, &["ours", "any", aks], &["ours", aks]),
            ("kubectl-edit", false, &["ours", "any"], &["ours"]),
            ("kubectl-edit", false, &["ours", "control-plane"], &["ours"]),
        ];
        for (manager, is_new, found, expected) in rows {
            let mut live = hooks(found);
            let fields = json!({"f:webhooks": {r#"k:{"name":"a"}"#: {"f:namespaceSelector": {}}}});
            live["metadata"]["managedFields"] = json!([{"manager": manager, "fieldsV1": fields}]);
            if is_new {
                live["metadata"]["annotations"] = json!({labels::SPEC_HASH: "other"});
            }
            assert_eq!(
                sent(WEBHOOKS, hooks(&["ours"]), live, FieldSelection::InManifest),
                hooks(expected),
                "{manager} {found:?}"
            );
        }
    }
}
