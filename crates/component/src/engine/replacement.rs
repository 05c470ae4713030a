//! Preserves selected fields of an object when the update policy Replace overwrites it.

use kube::ResourceExt;
use kube::core::DynamicObject;
use serde_json::{Value, json};
use windlass_member::manifest::ManifestId;

/// Builds the replacement for a live object. Preserves finalizers, owner references, and fields that the cluster
/// manages.
pub(super) fn build_replacement(
    mut object: DynamicObject,
    id: &ManifestId,
    live: &DynamicObject,
) -> DynamicObject {
    object.metadata.resource_version = live.resource_version();
    let annotations = object.annotations_mut();
    for (key, value) in live.annotations() {
        if is_system_annotation(key) && !annotations.contains_key(key) {
            annotations.insert(key.clone(), value.clone());
        }
    }
    if let (Some(spec), Some(mut whole)) = (
        object.data.get_mut("spec"),
        immutable_fields(id, &live.data["spec"]),
    ) {
        json_patch::merge(&mut whole, spec);
        *spec = whole;
    }
    object
        .metadata
        .owner_references
        .clone_from(&live.metadata.owner_references);
    let finalizers = object.metadata.finalizers.get_or_insert_default();
    for finalizer in live.finalizers() {
        if !finalizers.contains(finalizer) {
            finalizers.push(finalizer.clone());
        }
    }
    object
}

/// The immutable spec fields that the server has filled in.
fn immutable_fields(id: &ManifestId, spec: &Value) -> Option<Value> {
    let some = |from: &Value, keys: &[&str]| -> Value {
        let given = keys.iter().filter_map(|key| Some((*key, from.get(key)?)));
        given
            .map(|(key, value)| (key.to_owned(), value.clone()))
            .collect()
    };
    match (id.group.as_str(), id.kind.as_str()) {
        ("", "PersistentVolumeClaim") => Some(some(
            spec,
            &[
                "volumeName",
                "storageClassName",
                "volumeMode",
                "dataSource",
                "dataSourceRef",
            ],
        )),
        ("batch", "Job") => {
            let names = [
                "batch.kubernetes.io/controller-uid",
                "batch.kubernetes.io/job-name",
                "controller-uid",
                "job-name",
            ];
            let labels = some(&spec["template"]["metadata"]["labels"], &names);
            let mut whole = some(spec, &["selector"]);
            whole["template"] = json!({"metadata": {"labels": labels}});
            Some(whole)
        }
        _ => None,
    }
}

/// Whether the cluster's controllers manage an annotation and restore it after its removal.
fn is_system_annotation(annotation: &str) -> bool {
    let domain = annotation.split_once('/').map_or("", |parts| parts.0);
    annotation == "deployment.kubernetes.io/revision"
        || matches!(domain, "pv.kubernetes.io" | "volume.kubernetes.io")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Uses objects without apiVersion and kind, like the items of a list.
    #[test]
    fn replacement_keeps_only_immutable_fields_that_the_server_set() {
        let of = |group: &str, kind: &str, wanted: Value, live: Value| {
            let object = |spec: Value| -> DynamicObject {
                let metadata =
                    json!({"annotations": {"pv.kubernetes.io/x": spec["a"], "theirs": "1"}});
                serde_json::from_value(json!({"metadata": metadata, "spec": spec})).unwrap()
            };
            let id = ManifestId {
                group: group.into(),
                kind: kind.into(),
                ..ManifestId::default()
            };
            let made = build_replacement(object(wanted), &id, &object(live));
            assert_eq!(
                made.annotations()["pv.kubernetes.io/x"],
                "new",
                "what is asked for counts"
            );
            made.data["spec"].clone()
        };
        let claim =
            json!({"a": "old", "volumeName": "disk", "storageClassName": "fast", "more": 1});
        let wanted = json!({"a": "new", "storageClassName": "slow"});
        assert_eq!(
            of("", "PersistentVolumeClaim", wanted.clone(), claim.clone()),
            json!({"a": "new", "volumeName": "disk", "storageClassName": "slow"})
        );
        assert_eq!(
            of(
                "example.com",
                "PersistentVolumeClaim",
                wanted.clone(),
                claim
            ),
            wanted
        );
        let job = json!({"a": "old", "suspend": true, "selector": {"x": 1},
            "template": {"metadata": {"labels": {"job-name": "j", "old": "x"}}, "spec": {"nodeName": "n"}}});
        assert_eq!(
            of(
                "batch",
                "Job",
                json!({"a": "new", "template": {"spec": {}}}),
                job
            ),
            json!({"a": "new", "selector": {"x": 1},
                "template": {"metadata": {"labels": {"job-name": "j"}}, "spec": {}}})
        );
    }
}
