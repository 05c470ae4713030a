//! The marks by which a cluster's own Argo CD or Flux would prune an object. Pure.

use kube::core::{DynamicObject, ResourceExt};
use serde_json::{Value, json};
use windlass_api::gitops::is_tracking_mark;
use windlass_objects::pointer;

use crate::rules::marks::{BEFORE_FIRST_APPLY, FIELD_MANAGER};
use crate::rules::ownership::owned_fields;

/// The field of the metadata and the key of each tracking mark.
fn tracking_marks(live: &DynamicObject) -> impl Iterator<Item = (&'static str, &String)> {
    let labels = live.labels().keys().map(|key| ("labels", key));
    let annotations = live.annotations().keys().map(|key| ("annotations", key));
    labels
        .chain(annotations)
        .filter(|(_, key)| is_tracking_mark(key))
}

pub(crate) fn has_tracking_mark(live: &DynamicObject) -> bool {
    tracking_marks(live).next().is_some()
}

/// Whether a tracking mark was written on the cluster. KubeFleet's agent applies those of the hub's object, and both
/// may have the same value. `live` has its managedFields.
pub(crate) fn is_tracked_by_others(live: &DynamicObject) -> bool {
    let theirs = Value::from(owned_fields(live, |entry| {
        !matches!(
            entry.manager.as_deref(),
            Some(FIELD_MANAGER | BEFORE_FIRST_APPLY)
        )
    }));
    tracking_marks(live).any(|(field, key)| {
        theirs["f:metadata"][format!("f:{field}")][format!("f:{key}")].is_object()
    })
}

/// The patch that removes the tracking marks. It fails after an edit of the spec, because the inventory takes the
/// generation in its answer as proof that the object matches its manifest.
pub(crate) fn untracking_patch(live: &DynamicObject) -> json_patch::Patch {
    let generation = live.metadata.generation;
    let mut steps =
        vec![json!({"op": "test", "path": "/metadata/uid", "value": live.metadata.uid})];
    steps.extend(
        generation.map(|it| json!({"op": "test", "path": "/metadata/generation", "value": it})),
    );
    for (field, key) in tracking_marks(live) {
        let path = pointer::child(&format!("/metadata/{field}"), key);
        // A cached object may still have the mark, and removing a missing one would fail.
        steps.push(json!({"op": "add", "path": path, "value": ""}));
        steps.push(json!({"op": "remove", "path": path}));
    }
    serde_json::from_value(steps.into()).unwrap_or_default()
}
