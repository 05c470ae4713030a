//! Removes data from an object before it is stored, regardless of who wrote it. [`super::authored`] puts back what
//! people have chosen.

use serde_json::{Map, Value};
use windlass_api::labels;
use windlass_api::registry::keys;
use windlass_status::kubefleet::is_namespace;

use super::rules::asks_for_token;

pub(super) const METADATA: [&str; 8] = [
    "resourceVersion",
    "generation",
    "uid",
    "selfLink",
    "deletionTimestamp",
    "creationTimestamp",
    "managedFields",
    "ownerReferences",
];
pub(super) const ANNOTATIONS: [&str; 6] = [
    keys::ADDON_OWNED,
    // Only the hub may set these two, and it does so later.
    keys::ADDON_VOUCHED,
    keys::AUTHOR_CHECKED,
    labels::KUBECTL_LAST_APPLIED,
    "deployment.kubernetes.io/revision",
    "kubernetes.io/service-account.uid",
];
/// Labels that Velero adds to each restored object. They do not change the app.
pub(super) const RESTORED: [&str; 2] = ["velero.io/backup-name", "velero.io/restore-name"];
const CONTROLLER_UIDS: [&str; 2] = ["controller-uid", "batch.kubernetes.io/controller-uid"];

/// Removes the data that is valid only on the hub from an object in an envelope. For a Namespace this includes the
/// spec, because the API server adds its own finalizer.
pub fn sanitise(object: &mut Value) {
    selected(object);
    if is_namespace(object)
        && let Some(map) = object.as_object_mut()
    {
        map.remove("spec");
    }
}

/// Removes the data that is valid only on the hub from a selected object. A Namespace keeps its spec, as in
/// KubeFleet's snapshots, so that both hubs recognize each other's snapshots by hash.
pub fn selected(object: &mut Value) {
    let asks_for_token = asks_for_token(object);
    let Some(map) = object.as_object_mut() else {
        return;
    };
    if asks_for_token {
        map.remove("data");
    }
    map.remove("status");
    if let Some(metadata) = map.get_mut("metadata").and_then(Value::as_object_mut) {
        for field in METADATA {
            metadata.remove(field);
        }
        remove_keys(metadata, "annotations", |it| ANNOTATIONS.contains(&it));
        remove_keys(metadata, "labels", |it| RESTORED.contains(&it));
    }
    let kind = (
        map.get("apiVersion").and_then(Value::as_str),
        map.get("kind").and_then(Value::as_str),
    );
    match kind {
        (Some("v1"), Some("Service")) => sanitise_service(map),
        (Some("batch/v1"), Some("Job")) => sanitise_job(map),
        _ => {}
    }
}

/// Removes keys from a map field, and the field itself if it is empty afterwards.
pub(super) fn remove_keys(
    parent: &mut Map<String, Value>,
    field: &str,
    goes: impl Fn(&str) -> bool,
) {
    let Some(map) = parent.get_mut(field).and_then(Value::as_object_mut) else {
        return;
    };
    map.retain(|key, _| !goes(key));
    if map.is_empty() {
        parent.remove(field);
    }
}

fn sanitise_service(map: &mut Map<String, Value>) {
    let Some(spec) = map.get_mut("spec").and_then(Value::as_object_mut) else {
        return;
    };
    if spec.get("clusterIP").and_then(Value::as_str) != Some("None") {
        spec.remove("clusterIP");
        spec.remove("clusterIPs");
    }
    spec.remove("healthCheckNodePort");
    for port in spec
        .get_mut("ports")
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
    {
        if let Some(port) = port.as_object_mut() {
            port.remove("nodePort");
        }
    }
}

fn sanitise_job(map: &mut Map<String, Value>) {
    let Some(spec) = map.get_mut("spec").and_then(Value::as_object_mut) else {
        return;
    };
    if spec.get("manualSelector").and_then(Value::as_bool) == Some(true) {
        return;
    }
    if let Some(selector) = spec.get_mut("selector").and_then(Value::as_object_mut) {
        remove_keys(selector, "matchLabels", |it| CONTROLLER_UIDS.contains(&it));
        if selector.is_empty() {
            spec.remove("selector");
        }
    }
    let metadata = spec
        .get_mut("template")
        .and_then(|t| t.get_mut("metadata"))
        .and_then(Value::as_object_mut);
    if let Some(metadata) = metadata {
        remove_keys(metadata, "labels", |it| CONTROLLER_UIDS.contains(&it));
        metadata.remove("creationTimestamp");
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_namespace_that_is_selected_keeps_its_spec() {
        let clean = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"},
                           "spec": {"finalizers": ["kubernetes"]}});
        let mut object = clean.clone();
        object["status"] = json!({"phase": "Active"});
        selected(&mut object);
        assert_eq!(object, clean);
    }

    #[test]
    fn sanitise_removes_fields_that_are_valid_only_on_the_hub() {
        let rows = [
            (
                json!({"apiVersion": "v1", "kind": "ConfigMap", "status": {},
                       "metadata": {"name": "a", "uid": "u", "resourceVersion": "1", "managedFields": [],
                                    "annotations": {"kubectl.kubernetes.io/last-applied-configuration": "x"},
                                    "finalizers": ["f"], "labels": {"l": "1"}}}),
                json!({"apiVersion": "v1", "kind": "ConfigMap",
                       "metadata": {"name": "a", "finalizers": ["f"], "labels": {"l": "1"}}}),
            ),
            (
                json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a",
                    "labels": {"velero.io/backup-name": "b", "velero.io/restore-name": "r"}}}),
                json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}}),
            ),
            (
                json!({"apiVersion": "v1", "kind": "Service",
                       "spec": {"clusterIP": "10.0.0.1", "clusterIPs": ["10.0.0.1"], "ports": [{"port": 80, "nodePort": 30000}]}}),
                json!({"apiVersion": "v1", "kind": "Service", "spec": {"ports": [{"port": 80}]}}),
            ),
            (
                json!({"apiVersion": "v1", "kind": "Service", "spec": {"clusterIP": "None", "clusterIPs": ["None"]}}),
                json!({"apiVersion": "v1", "kind": "Service", "spec": {"clusterIP": "None", "clusterIPs": ["None"]}}),
            ),
            (
                json!({"apiVersion": "batch/v1", "kind": "Job", "spec": {
                    "selector": {"matchLabels": {"controller-uid": "u"}},
                    "template": {"metadata": {"labels": {"controller-uid": "u", "a": "b"}, "creationTimestamp": null}}}}),
                json!({"apiVersion": "batch/v1", "kind": "Job", "spec": {"template": {"metadata": {"labels": {"a": "b"}}}}}),
            ),
            (
                json!({"apiVersion": "batch/v1", "kind": "Job", "spec": {
                    "selector": {"matchLabels": {"batch.kubernetes.io/controller-uid": "u", "a": "b"}},
                    "template": {"metadata": {"labels": {"batch.kubernetes.io/controller-uid": "u"}}}}}),
                json!({"apiVersion": "batch/v1", "kind": "Job", "spec": {
                    "selector": {"matchLabels": {"a": "b"}}, "template": {"metadata": {}}}}),
            ),
            (
                json!({"apiVersion": "batch/v1", "kind": "Job", "spec": {"manualSelector": true,
                    "selector": {"matchLabels": {"controller-uid": "u"}},
                    "template": {"metadata": {"labels": {"controller-uid": "u"}}}}}),
                json!({"apiVersion": "batch/v1", "kind": "Job", "spec": {"manualSelector": true,
                    "selector": {"matchLabels": {"controller-uid": "u"}},
                    "template": {"metadata": {"labels": {"controller-uid": "u"}}}}}),
            ),
            (
                json!({"apiVersion": "v1", "kind": "Service", "spec": {"healthCheckNodePort": 30001, "type": "LoadBalancer"}}),
                json!({"apiVersion": "v1", "kind": "Service", "spec": {"type": "LoadBalancer"}}),
            ),
            (
                json!({"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token",
                    "data": {"token": "x"}, "metadata": {"name": "t", "annotations": {
                        "kubernetes.io/service-account.name": "ci", "kubernetes.io/service-account.uid": "u"}}}),
                json!({"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token",
                    "metadata": {"name": "t", "annotations": {"kubernetes.io/service-account.name": "ci"}}}),
            ),
            // A Service of another API group is a different kind.
            (
                json!({"apiVersion": "serving.example.com/v1", "kind": "Service", "spec": {"clusterIP": "x"}}),
                json!({"apiVersion": "serving.example.com/v1", "kind": "Service", "spec": {"clusterIP": "x"}}),
            ),
            (
                json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"deletionGracePeriodSeconds": 3,
                    "annotations": {"deployment.kubernetes.io/revision": "2", "mine": "1"}}}),
                json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"deletionGracePeriodSeconds": 3,
                    "annotations": {"mine": "1"}}}),
            ),
            (
                json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"}, "spec": {"finalizers": ["kubernetes"]}}),
                json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"}}),
            ),
        ];
        for (mut object, expected) in rows {
            sanitise(&mut object);
            assert_eq!(object, expected);
            sanitise(&mut object);
            assert_eq!(object, expected, "once is enough");
        }
    }

    fn an_object() -> impl Strategy<Value = Value> {
        let field = proptest::sample::select(
            METADATA
                .iter()
                .chain(&["name", "labels", "finalizers"])
                .copied()
                .collect::<Vec<_>>(),
        );
        let metadata = proptest::collection::btree_map(field, Just(json!([{"k": "v"}])), 0..8);
        let annotation = proptest::sample::select(vec![ANNOTATIONS[0], ANNOTATIONS[1], "mine"]);
        let annotations = proptest::collection::btree_map(annotation, Just("v"), 0..3);
        let api = proptest::sample::select(vec![
            ("v1", "Service"),
            ("batch/v1", "Job"),
            ("apps/v1", "Deployment"),
        ]);
        (api, metadata, annotations).prop_map(|((version, kind), metadata, annotations)| {
            let mut object = json!({"apiVersion": version, "kind": kind, "metadata": metadata,
                "spec": {"clusterIP": "1.2.3.4", "selector": {"matchLabels": {"controller-uid": "u", "a": "b"}}},
                "status": {}});
            object["metadata"]["annotations"] = json!(annotations);
            object
        })
    }

    proptest! {
        #[test]
        fn sanitise_keeps_user_metadata_and_is_idempotent(object in an_object()) {
            let mut clean = object.clone();
            sanitise(&mut clean);
            for field in METADATA {
                prop_assert!(clean["metadata"].get(field).is_none());
            }
            for field in ["name", "labels", "finalizers"] {
                prop_assert_eq!(clean["metadata"].get(field), object["metadata"].get(field));
            }
            let mine = object["metadata"]["annotations"].get("mine").map(|_| json!({"mine": "v"}));
            prop_assert_eq!(clean["metadata"].get("annotations"), mine.as_ref());
            prop_assert!(clean.get("status").is_none());
            let mut again = clean.clone();
            sanitise(&mut again);
            prop_assert_eq!(again, clean);
        }
    }
}
