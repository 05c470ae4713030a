//! Prepares a manifest for sending, and reads the hub's marks from a live object.

mod owners;

use k8s_openapi::ByteString;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ManagedFieldsEntry, ObjectMeta};
use kube::core::{DynamicObject, ResourceExt};
use serde_json::{Map, Value, json};
use windlass_api::gitops::{is_tracking_mark, remove_tracking_marks_from};
use windlass_api::labels;
use windlass_api::registry::keys;
use windlass_api::work::AppliedWork;
use windlass_files::fill_empty_texts;
use windlass_migrate::placed_object::OBSOLETE_ANNOTATION;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_status::digest::Digest;

use crate::rules::released::ReleaseRecord;

pub use owners::is_ours;
pub(crate) use owners::{OWNER_KIND, is_owned_by, owner_reference, works_of};
pub(crate) use owners::{
    OwnerVersion, co_owner, has_lost_its_work, has_replaced_owners, interested_owners,
    is_placed_by, keep_owner_versions, lacks_work, owning_works, replace_owner_patch,
};

/// Field manager of every write on a member. KubeFleet's agents use the same one, so the hub still owns what they
/// have applied.
pub const FIELD_MANAGER: &str = "work-api-agent";

/// The manager name for fields that existed before the server tracked managers.
pub(crate) const BEFORE_FIRST_APPLY: &str = "before-first-apply";

/// Fields of metadata that the server sets.
const SERVER_SET: [&str; 10] = [
    "resourceVersion",
    "generation",
    "uid",
    "selfLink",
    "creationTimestamp",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "managedFields",
    "ownerReferences",
    "generateName",
];

/// Annotations that record how somebody else applied an object. They are not sent.
pub(crate) const UNSENT_ANNOTATIONS: [&str; 4] = [
    labels::SPEC_HASH,
    labels::LAST_APPLIED,
    labels::KUBECTL_LAST_APPLIED,
    "deployment.kubernetes.io/revision",
];

/// Whether an annotation of a manifest is not sent. A manifest that was copied from a cluster must not bring the
/// records of an apply or a release along.
pub(crate) fn is_unsent_annotation(key: &str) -> bool {
    UNSENT_ANNOTATIONS.contains(&key)
        || [keys::APPLIED_VALUES, OBSOLETE_ANNOTATION, keys::RELEASED].contains(&key)
}

/// Whether a label or annotation never counts as a difference from the manifest.
pub(crate) fn is_uncompared(key: &str) -> bool {
    is_unsent_annotation(key) || is_tracking_mark(key)
}

/// The step of a JSON patch that fails if the object has changed since it was read.
pub(crate) fn precondition_op(live: &DynamicObject) -> Value {
    json!({"op": "test", "path": "/metadata/resourceVersion", "value": live.metadata.resource_version})
}

/// The object in the form in which it is applied: the manifest with marks and owner; none if its metadata is
/// malformed.
#[must_use]
pub(crate) fn prepared(manifest: &Manifest, work: &AppliedWork) -> Option<DynamicObject> {
    let digest = manifest.digest.to_string();
    let marks = Marks {
        labels: &[(keys::PLACED, labels::PLACED_VALUE)],
        annotations: &[(labels::SPEC_HASH, &digest)],
        owner: Some(owner_reference(work)),
    };
    prepare_for_apply(manifest, &marks)
}

/// As [`marked`], with `stringData` as `data`. Nobody would own the keys otherwise, so no apply would remove them.
/// Tracking marks are dropped only here, so that overrides still find them and no digest changes.
pub(crate) fn prepare_for_apply(manifest: &Manifest, marks: &Marks<'_>) -> Option<DynamicObject> {
    let mut sent = match manifest.object["stringData"].is_object() {
        true => marked(
            &normalize_string_data(&manifest.id, manifest.object.clone()),
            marks,
        ),
        false => marked(&manifest.object, marks),
    }?;
    remove_tracking_marks_from(&mut sent.metadata);
    Some(sent)
}

/// The name for a dry run that creates an object's successor while the object exists.
pub(crate) fn dry_run_name(id: &ManifestId) -> String {
    let digest = Digest::of_bytes(id.name.as_bytes()).to_string();
    format!("windlass-{}", &digest[..16])
}

/// The labels, annotations and owner reference that are added to an object before it is sent.
#[derive(Default)]
pub struct Marks<'a> {
    /// The labels to add.
    pub labels: &'a [(&'a str, &'a str)],
    /// The annotations to add.
    pub annotations: &'a [(&'a str, &'a str)],
    /// The owner reference to add.
    pub owner: Option<Value>,
}

/// An object in the form in which it is sent: without the status, the fields that the server sets, and records of how
/// others applied it, but with marks. None if its metadata is malformed.
#[must_use]
pub fn marked(object: &Value, marks: &Marks<'_>) -> Option<DynamicObject> {
    let mut object = object.as_object()?.clone();
    object.remove("status");
    let metadata = object.get_mut("metadata")?.as_object_mut()?;
    for field in SERVER_SET {
        metadata.remove(field);
    }
    let annotations = ensure_child_map(metadata, "annotations")?;
    annotations.retain(|key, _| !is_unsent_annotation(key));
    fill_empty_texts(annotations);
    for (key, value) in marks.annotations {
        annotations.insert((*key).to_owned(), json!(value));
    }
    let labels = ensure_child_map(metadata, "labels")?;
    fill_empty_texts(labels);
    for (key, value) in marks.labels {
        labels.insert((*key).to_owned(), json!(value));
    }
    if let Some(owner) = &marks.owner {
        metadata.insert("ownerReferences".to_owned(), json!([owner]));
    }
    // Decoding the whole object would copy its content twice.
    let head = ["apiVersion", "kind", "metadata"].map(|field| object.remove_entry(field));
    let head = Value::Object(head.into_iter().flatten().collect());
    let mut marked: DynamicObject = serde_json::from_value(head).ok()?;
    marked.data.as_object_mut()?.append(&mut object);
    Some(marked)
}

/// The object with the `stringData` of a Secret moved to `data`, as the server stores it.
pub(crate) fn normalize_string_data(id: &ManifestId, mut object: Value) -> Value {
    if id.group.is_empty()
        && id.kind == "Secret"
        && let Some(fields) = object.as_object_mut()
        && let Some(Value::Object(mut texts)) = fields.remove("stringData")
        && let Some(data) = ensure_child_map(fields, "data")
    {
        fill_empty_texts(&mut texts);
        data.extend(texts.into_iter().map(|(key, value)| match value {
            Value::String(text) => (key, json!(ByteString(text.into_bytes()))),
            invalid => (key, invalid),
        }));
    }
    object
}

/// A map inside a map. It is created if it is missing or null.
fn ensure_child_map<'a>(
    parent: &'a mut Map<String, Value>,
    field: &str,
) -> Option<&'a mut Map<String, Value>> {
    let value = parent.entry(field).or_insert_with(|| json!({}));
    if value.is_null() {
        *value = json!({});
    }
    value.as_object_mut()
}

/// Whether an object has the hash of that manifest.
#[must_use]
pub fn has_hash_of(live: &DynamicObject, manifest: &Manifest) -> bool {
    annotation(live, labels::SPEC_HASH).is_some_and(|hash| manifest.digest.is(hash))
}

/// Whether an object has the hash of another manifest, or had it when it was released.
pub(crate) fn is_outdated(live: &DynamicObject, manifest: &Manifest) -> bool {
    let released = ReleaseRecord::read(&live.metadata).and_then(|it| it.spec_hash);
    let hash = annotation(live, labels::SPEC_HASH).or(released.as_deref());
    hash.is_some_and(|hash| !manifest.digest.is(hash))
}

/// Whether an object has the label by which the hub watches it.
pub(crate) fn has_watch_label(live: &DynamicObject) -> bool {
    let value = live.labels().get(keys::PLACED);
    value.is_some_and(|value| value == labels::PLACED_VALUE)
}

/// An annotation of an object.
#[must_use]
pub fn annotation<'a>(live: &'a DynamicObject, key: &str) -> Option<&'a str> {
    live.annotations().get(key).map(String::as_str)
}

/// Whether an object is being deleted.
#[must_use]
pub fn is_going(live: &DynamicObject) -> bool {
    live.metadata.deletion_timestamp.is_some()
}

/// The finalizers that an object waits for, as messages name them. Empty if there are none.
#[must_use]
pub fn finalizers(live: &DynamicObject) -> String {
    match live.metadata.finalizers.as_deref().unwrap_or_default() {
        [] => String::new(),
        list => format!(" (finalizers: {})", list.join(", ")),
    }
}

/// The UID and resourceVersion, which identify one version of an object even if its name is reused.
#[must_use]
pub(crate) fn state_of(live: &DynamicObject) -> (String, String) {
    state_of_meta(&live.metadata)
}

/// As [`state_of`], from the metadata.
#[must_use]
pub(crate) fn state_of_meta(metadata: &ObjectMeta) -> (String, String) {
    let text = |field: &Option<String>| field.clone().unwrap_or_default();
    (text(&metadata.uid), text(&metadata.resource_version))
}

/// Removes the hub's marks from an object, so that it has no owner. This also removes the hub as the manager of its
/// fields. Otherwise, another placement that takes the object over would delete the fields that its manifest lacks.
/// The tracking marks of Argo CD and Flux go too, or a tool on the cluster could prune the object.
pub fn release(live: &mut DynamicObject, work_uid: &str) {
    let metadata = &mut live.metadata;
    remove_tracking_marks_from(metadata);
    if let Some(owners) = &mut metadata.owner_references {
        owners.retain(|owner| owner.uid != work_uid);
    }
    if let Some(labels) = &mut metadata.labels {
        labels.remove(keys::PLACED);
        labels.remove(keys::RELEASED_BY);
    }
    if let Some(annotations) = &mut metadata.annotations {
        annotations.remove(labels::SPEC_HASH);
        annotations.remove(labels::LAST_APPLIED);
        annotations.remove(OBSOLETE_ANNOTATION);
        annotations.remove(keys::RELEASED);
        annotations.remove(keys::APPLIED_VALUES);
    }
    if let Some(managers) = &mut metadata.managed_fields {
        managers.retain(|entry| !is_own_entry(entry));
        // For the server, an empty list means "unchanged", and one empty entry means "none".
        if managers.is_empty() {
            managers.push(ManagedFieldsEntry::default());
        }
    }
}

/// Whether an entry has the fields that the hub has written to the object itself.
pub(crate) fn is_own_entry(entry: &ManagedFieldsEntry) -> bool {
    entry.manager.as_deref() == Some(FIELD_MANAGER) && !is_subresource(entry)
}

pub(crate) fn is_subresource(entry: &ManagedFieldsEntry) -> bool {
    entry
        .subresource
        .as_deref()
        .is_some_and(|subresource| !subresource.is_empty())
}

/// Whether somebody else may have created an object. A controller that only reports its status has not: another
/// placement may have created it a moment ago. `live` has its managedFields.
pub(crate) fn is_written_by_others(live: &DynamicObject) -> bool {
    let entries = live.metadata.managed_fields.iter().flatten();
    let entries = entries.filter(|entry| !is_subresource(entry));
    let mut managers = entries.filter_map(|entry| entry.manager.as_deref());
    managers.any(|manager| manager != FIELD_MANAGER && manager != BEFORE_FIRST_APPLY)
}

/// Whether only that field manager, or nobody known, owns fields of an object. `live` has its managedFields.
#[must_use]
pub(crate) fn is_managed_only_by(live: &DynamicObject, field_manager: &str) -> bool {
    let managers = live.metadata.managed_fields.iter().flatten();
    managers
        .filter_map(|entry| entry.manager.as_deref())
        .all(|manager| manager == field_manager || manager == BEFORE_FIRST_APPLY)
}

/// An object as JSON.
#[must_use]
pub fn as_json(object: &DynamicObject) -> Value {
    serde_json::to_value(object).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use windlass_api::work::AppliedWorkSpec;

    fn work() -> AppliedWork {
        let mut work = AppliedWork::new("w", AppliedWorkSpec::default());
        work.metadata.uid = Some("u".into());
        work
    }

    #[test]
    fn only_new_objects_of_a_large_inventory_name_the_preferred_version() {
        let manifest = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}});
        let manifest = Manifest::of_snapshot(manifest);
        let sent = |entries: usize| {
            let mut work = work();
            let status = work.status.get_or_insert_default();
            status.applied_resources = Some(vec![Default::default(); entries]);
            prepared(&manifest, &work).unwrap()
        };
        let version = |it: &DynamicObject| it.owner_references()[0].api_version.clone();
        assert_eq!(version(&sent(100)), "placement.kubernetes-fleet.io/v1beta1");
        assert_eq!(version(&sent(101)), "placement.kubernetes-fleet.io/v1");
        for (before, now) in [(100, 101), (101, 100)] {
            let mut update = sent(now);
            keep_owner_versions(&mut update, &sent(before));
            assert_eq!(version(&update), version(&sent(before)));
        }
    }

    #[test]
    fn prepared_object_drops_server_fields_and_gains_an_owner() {
        let manifest = Manifest::of_snapshot(json!({
            "apiVersion": "v1", "kind": "ConfigMap", "data": {"k": "v"}, "status": {"x": 1},
            "metadata": {"name": "a", "namespace": "n", "uid": "1", "resourceVersion": "1", "labels": null,
                "annotations": {"mine": "1", "kubectl.kubernetes.io/last-applied-configuration": "{}"},
                "ownerReferences": [{"kind": "X", "name": "x", "uid": "x", "apiVersion": "v1"}],
                "finalizers": ["f"]},
        }));
        let sent = prepared(&manifest, &work()).unwrap();
        assert_eq!(
            as_json(&sent),
            json!({
                "apiVersion": "v1", "kind": "ConfigMap", "data": {"k": "v"},
                "metadata": {"name": "a", "namespace": "n", "finalizers": ["f"],
                    "labels": {"windlass.dev/placed": "true"},
                    "annotations": {"mine": "1", "kubernetes-fleet.io/spec-hash": manifest.digest.to_string()},
                    "ownerReferences": [{"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "AppliedWork",
                        "name": "w", "uid": "u", "blockOwnerDeletion": true}]},
            })
        );
        assert!(
            is_owned_by(&sent, "u") && !is_owned_by(&sent, "v") && has_hash_of(&sent, &manifest)
        );
        assert_eq!(works_of(&sent).collect::<Vec<_>>(), ["w"]);
    }

    #[test]
    fn malformed_metadata_is_not_sent() {
        for metadata in [
            json!({"name": "a", "labels": "x"}),
            json!({"name": "a", "annotations": [1]}),
        ] {
            let manifest = Manifest::of_snapshot(
                json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}),
            );
            assert!(prepared(&manifest, &work()).is_none());
        }
    }

    #[test]
    fn orphaning_removes_the_hubs_owner_label_and_field_manager() {
        let manifest = Manifest::of_snapshot(json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "labels": {"l": "1"}}}));
        let mut live = prepared(&manifest, &work()).unwrap();
        let managers = json!([{"manager": "work-api-agent", "operation": "Apply"}]);
        live.metadata.managed_fields = serde_json::from_value(managers).unwrap();
        assert!(is_managed_only_by(&live, FIELD_MANAGER));
        release(&mut live, "u");
        assert_eq!(
            as_json(&live)["metadata"],
            json!({"name": "a", "labels": {"l": "1"}, "annotations": {}, "ownerReferences": [], "managedFields": [{}]})
        );
        live.metadata.managed_fields =
            serde_json::from_value(json!([{"manager": "kubectl"}])).unwrap();
        assert!(!is_managed_only_by(&live, FIELD_MANAGER));
    }
}
