//! Releases an object so that its placement can take it back, and decides what is still the placement's then. Pure.
//!
//! The fields of a released object have no manager, so that other tools can apply it without conflicts. A
//! [`ReleaseRecord`] lists them instead. Whoever changes a field later becomes its manager, and so keeps it.

use std::borrow::Cow;
use std::collections::BTreeSet;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{FieldsV1, ManagedFieldsEntry};
use kube::core::{DynamicObject, ResourceExt};
use serde_json::{Value, json};
use windlass_api::registry::keys;
use windlass_api::{gitops, labels};
use windlass_objects::deletion::{has_keep_mark, holds_data};
use windlass_objects::manifest::ManifestId;
use windlass_status::digest::Digest;
use windlass_status::managed_fields::{Fields, lookup, unite};

use crate::rules::marks::{
    FIELD_MANAGER, annotation, has_watch_label, is_going, is_own_entry, is_owned_by,
    is_subresource, release,
};
use crate::rules::ownership::{fields_applied_by, owned_fields};
use crate::rules::released::{Lineage, ReleaseRecord, ReleasedKind};
use crate::rules::schema::Schema;
use crate::rules::tracking::is_tracked_by_others;

/// A record lists no fields if they would bring the annotations above this size. API servers allow twice as much.
const MAX_ANNOTATION_BYTES: usize = 128 * 1024;

/// The annotations with which tools take an object over, even if they change nothing else.
const TAKEOVER_ANNOTATIONS: [&str; 3] = [
    labels::KUBECTL_LAST_APPLIED,
    "meta.helm.sh/release-name",
    gitops::ARGO_CD_TRACKING_ID,
];

/// Field managers that only complete an object, such as a claim with the name of its volume.
const CONTROL_PLANE: [&str; 2] = [
    "kube-controller-manager",
    "clusterrole-aggregation-controller",
];

/// What a release writes on an object.
#[derive(Default)]
pub(crate) struct ReleaseMarks {
    pub annotations: Vec<(String, String)>,
    /// The placement's version on the cluster, if the placement may get the object back.
    pub version: Option<String>,
    /// Name of the AppliedWork.
    pub work: String,
    /// The kinds of all objects that are released together.
    pub kinds: BTreeSet<ReleasedKind>,
    /// UID of the placement, if it must find the object even after it has dropped it.
    pub released_by: Option<String>,
    /// The placement has created the object, so its values stay recognizable even without a record.
    pub is_created: bool,
}

impl ReleaseMarks {
    /// The object after its release. Releasing that again changes nothing. `live` has its managedFields.
    pub(crate) fn released(self, live: &DynamicObject, work_uid: &str) -> DynamicObject {
        let mut next = live.clone();
        next.annotations_mut().extend(self.annotations);
        next.metadata.annotations.take_if(|it| it.is_empty());
        let earlier = ReleaseRecord::read(&live.metadata);
        let is_released = !has_watch_label(live) && !is_owned_by(live, work_uid);
        if earlier.is_some() && is_released {
            return next;
        }
        release(&mut next, work_uid);
        let Some(version) = self.version else {
            if self.is_created && is_released {
                next.metadata
                    .managed_fields
                    .clone_from(&live.metadata.managed_fields);
            } else if self.is_created {
                keep_tracking_managers(&mut next);
            }
            return next;
        };
        let earlier = earlier.unwrap_or_default();
        let mut record = ReleaseRecord {
            uid: live.uid().unwrap_or_default(),
            version,
            work: self.work,
            spec_hash: live
                .annotations()
                .get(labels::SPEC_HASH)
                .cloned()
                .or(earlier.spec_hash),
            kinds: self.kinds,
            others: digest_of_others(&next),
            fields: earlier.fields,
        };
        unite(&mut record.fields, &fields_applied_by(live, FIELD_MANAGER));
        if let Some(Value::Object(metadata)) = record.fields.get_mut("f:metadata") {
            metadata.remove("f:ownerReferences");
        }
        write_record(&mut next, record);
        if let Some(placement_uid) = self.released_by {
            next.labels_mut()
                .insert(keys::RELEASED_BY.to_owned(), placement_uid);
        }
        next
    }
}

fn write_record(object: &mut DynamicObject, mut record: ReleaseRecord) {
    if json!([object.annotations(), record]).to_string().len() > MAX_ANNOTATION_BYTES {
        record.fields.clear();
    }
    object
        .annotations_mut()
        .insert(keys::RELEASED.to_owned(), json!(record).to_string());
    keep_tracking_managers(object);
}

/// A server stops tracking the managers of an object that has none. This entry also lets the next apply remove the
/// marks, and shows a takeover that the values without a manager are a placement's leftovers.
fn keep_tracking_managers(object: &mut DynamicObject) {
    let field = |key: &str| format!("f:{key}");
    let marks = json!({"f:metadata": {
        "f:annotations": {field(keys::RELEASED): {}},
        "f:labels": {field(keys::RELEASED_BY): {}},
    }});
    let entries = object.metadata.managed_fields.get_or_insert_default();
    entries.retain(|entry| entry.manager.is_some());
    entries.push(ManagedFieldsEntry {
        manager: Some(FIELD_MANAGER.to_owned()),
        operation: Some("Update".to_owned()),
        api_version: object.types.as_ref().map(|it| it.api_version.clone()),
        fields_type: Some("FieldsV1".to_owned()),
        fields_v1: Some(FieldsV1(marks)),
        ..ManagedFieldsEntry::default()
    });
}

/// Changes when somebody takes an object over. Controllers also write labels, finalizers and statuses, so those don't
/// count.
fn digest_of_others(live: &DynamicObject) -> String {
    let mut fields = owned_fields(live, |entry| {
        let manager = entry.manager.as_deref().unwrap_or_default();
        !is_own_entry(entry) && !is_subresource(entry) && !CONTROL_PLANE.contains(&manager)
    });
    fields.retain(|name, _| name != "f:metadata" && name != "f:status");
    let annotations = TAKEOVER_ANNOTATIONS.map(|key| annotation(live, key));
    Digest::of_json(&json!([fields, annotations])).to_string()
}

/// Whether a placement may take an object back in order to delete it. `live` has its managedFields.
pub(crate) fn is_reclaimable(live: &DynamicObject, record: &ReleaseRecord) -> bool {
    live.owner_references().is_empty()
        && !is_going(live)
        && !has_keep_mark(&live.metadata)
        && !is_tracked_by_others(live)
        && is_untouched(live, record)
}

/// Whether an object of a predecessor must stay. A custom resource may stand for data anywhere.
pub(crate) fn may_hold_data(id: &ManifestId, live: &DynamicObject) -> bool {
    holds_data(id, &live.data) || !Schema::of(id).is_builtin()
}

/// Whether an object that a predecessor has created counts as created by this placement. `live` has its managedFields.
pub(crate) fn inherits_creation(
    id: &ManifestId,
    live: &DynamicObject,
    placement: &Lineage,
) -> bool {
    live.labels().contains_key(keys::RELEASED_BY)
        && !may_hold_data(id, live)
        && ReleaseRecord::of(&live.metadata, placement).is_some_and(|it| is_reclaimable(live, &it))
}

/// Whether nobody has applied an object since its release, or has set a field outside its metadata and status.
pub(crate) fn is_untouched(live: &DynamicObject, record: &ReleaseRecord) -> bool {
    live.managed_fields().iter().any(is_own_entry) && record.others == digest_of_others(live)
}

/// The object with the hub as the manager of the fields in the record of its release, except those that others have
/// set since.
pub(crate) fn with_reclaimed_fields<'a>(
    live: &'a DynamicObject,
    record: Option<ReleaseRecord>,
    manifest: &Value,
) -> Cow<'a, DynamicObject> {
    let Some(record) = record else {
        return Cow::Borrowed(live);
    };
    let others = owned_fields(live, |entry| !is_own_entry(entry));
    let mut live = live.clone();
    // Without the entry of the release, somebody has reset the managers, and their changes are unknown.
    let own = live
        .managed_fields_mut()
        .iter_mut()
        .find(|it| is_own_entry(it));
    if let Some(FieldsV1(Value::Object(own))) = own.and_then(|it| it.fields_v1.as_mut()) {
        unite(own, &untouched_fields(&record.fields, &others, manifest));
    }
    Cow::Owned(live)
}

/// The released fields that others don't manage. A dropped item of a list is theirs as a whole if any part of it is.
fn untouched_fields(released: &Fields, others: &Fields, manifest: &Value) -> Fields {
    let mut untouched = Fields::new();
    for (element, below) in released {
        let wanted = lookup(element, manifest).unwrap_or(&Value::Null);
        match (below, others.get(element)) {
            (_, None) => drop(untouched.insert(element.clone(), below.clone())),
            (Value::Object(below), Some(Value::Object(theirs)))
                if element.starts_with("f:") || !wanted.is_null() =>
            {
                let mut below = untouched_fields(below, theirs, wanted);
                below.remove(".");
                if !below.is_empty() {
                    untouched.insert(element.clone(), below.into());
                }
            }
            _ => {}
        }
    }
    untouched
}

#[cfg(test)]
mod tests {
    use windlass_objects::revision::{Known, Record, Revision};

    use super::*;

    fn released(live: &DynamicObject) -> DynamicObject {
        let revision = Revision {
            placement_uid: "own".into(),
            ..Revision::default()
        };
        let marks = ReleaseMarks {
            version: Some(Record::new(None, &revision).to_string()),
            ..ReleaseMarks::default()
        };
        marks.released(live, "work")
    }

    fn config(keys: usize) -> DynamicObject {
        let data: Value = (0..keys).map(|it| (format!("f:{it}"), json!({}))).collect();
        let entry =
            json!({"manager": FIELD_MANAGER, "operation": "Apply", "fieldsV1": {"f:data": data}});
        let metadata = json!({"name": "c", "uid": "1", "managedFields": [entry]});
        serde_json::from_value(
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}),
        )
        .unwrap()
    }

    #[test]
    fn a_record_counts_only_for_its_object_and_its_placement() {
        let placement = |uid: &str| {
            let mut known = Known::default();
            known.wanted.placement_uid = uid.into();
            Lineage::new("", &known)
        };
        let mut live = released(&config(1));
        assert_eq!(released(&live), live);
        assert!(ReleaseRecord::of(&live.metadata, &placement("own")).is_some());
        assert!(ReleaseRecord::of(&live.metadata, &placement("other")).is_none());
        live.metadata.uid = Some("copy".into());
        assert!(ReleaseRecord::of(&live.metadata, &placement("own")).is_none());
    }

    #[test]
    fn a_release_removes_tracking_marks_and_their_return_is_a_takeover() {
        for (field, key) in [
            ("annotations", gitops::ARGO_CD_TRACKING_ID),
            ("labels", gitops::FLUX_NAME),
        ] {
            let tracked = |live: &DynamicObject| -> DynamicObject {
                let mut live = json!(live);
                live["metadata"][field][key] = json!("shop");
                let fields =
                    json!({"f:metadata": {format!("f:{field}"): {format!("f:{key}"): {}}}});
                let entries = live["metadata"]["managedFields"].as_array_mut().unwrap();
                entries.push(json!({"manager": "tool", "fieldsV1": fields}));
                serde_json::from_value(live).unwrap()
            };
            let live = released(&tracked(&config(1)));
            let record = ReleaseRecord::read(&live.metadata).unwrap();
            assert!(!gitops::has_tracking_marks(&json!(live)), "{key}");
            assert!(is_reclaimable(&live, &record), "{key}");
            assert!(!is_reclaimable(&tracked(&live), &record), "{key}");
        }
    }

    #[test]
    fn a_record_omits_fields_that_would_not_fit() {
        for (keys, fits) in [(5_000, true), (30_000, false)] {
            let record = ReleaseRecord::read(&released(&config(keys)).metadata).unwrap();
            assert_eq!(record.fields.contains_key("f:data"), fits);
        }
    }

    #[test]
    fn only_fields_that_nobody_has_touched_are_taken_back() {
        let item = |fields: Value| json!({r#"k:{"name":"a"}"#: fields});
        let all = item(json!({".": {}, "f:name": {}, "f:value": {}}));
        let edited = item(json!({"f:value": {}}));
        // Columns: the fields of others, the list in the manifest, and the result.
        let rows = [
            (json!({}), json!([]), all.clone()),
            (json!({r#"k:{"name":"b"}"#: {}}), json!([]), all.clone()),
            (edited.clone(), json!([]), json!({})),
            (edited, json!([{"name": "a"}]), item(json!({"f:name": {}}))),
        ];
        for (others, manifest, expected) in rows {
            let found = untouched_fields(
                all.as_object().unwrap(),
                others.as_object().unwrap(),
                &manifest,
            );
            assert_eq!(Value::from(found), expected, "{others} {manifest}");
        }
    }
}
