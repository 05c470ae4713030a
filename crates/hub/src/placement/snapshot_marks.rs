//! Marks on snapshots: which one is the latest, and which ones were rolled out.

use std::collections::BTreeMap;

use kube::ResourceExt;
use serde_json::{Value, json};
use windlass_api::labels;
use windlass_api::raw::stored_size;
use windlass_api::registry::keys;
use windlass_api::scoped::{Scope, Snapshot, SnapshotMeta};
use windlass_cluster::{ApiError, Writer};
use windlass_objects::manifest::Manifest;
use windlass_objects::pointer;
use windlass_plan::snapshots::meta_of;

/// Names the largest object in the API server's rejection of a snapshot, so that the user can fix it.
#[must_use]
pub(crate) fn refused(snapshot: &Snapshot, error: ApiError) -> ApiError {
    let ApiError::Rejected(why) = error else {
        return error;
    };
    let objects = &snapshot.spec.selected_resources;
    let largest = objects
        .iter()
        .map(|object| (stored_size(&object.0), object))
        .max_by_key(|(size, _)| *size)
        .map(|(size, object)| {
            let id = Manifest::of_snapshot(object.0.clone()).id;
            format!(
                "; its largest object, {id}, has {} KiB as JSON",
                size.div_ceil(1024)
            )
        })
        .unwrap_or_default();
    ApiError::Rejected(format!(
        "the API server rejected resource snapshot {}: {why}{largest}",
        snapshot.name_any()
    ))
}

/// Sets or removes the latest label of a master without sending its content. Fails if the master has changed in the
/// meantime.
///
/// # Errors
/// See [`ApiError`].
pub(crate) async fn relabel(
    writer: &Writer,
    snapshot: &SnapshotMeta,
    latest: bool,
) -> Result<SnapshotMeta, ApiError> {
    patch_snapshot_mark(
        writer,
        snapshot,
        "labels",
        labels::IS_LATEST_SNAPSHOT,
        &latest.to_string(),
    )
    .await
}

/// Marks a master snapshot as rolled out, because a binding refers to it.
///
/// # Errors
/// See [`ApiError`].
pub(crate) async fn note_rolled_out(
    writer: &Writer,
    snapshot: &SnapshotMeta,
) -> Result<SnapshotMeta, ApiError> {
    patch_snapshot_mark(writer, snapshot, "annotations", keys::ROLLED_OUT, "true").await
}

/// Replaces the annotations of a master.
pub(super) async fn set_annotations(
    writer: &Writer,
    snapshot: &SnapshotMeta,
    all: &BTreeMap<String, String>,
) -> Result<SnapshotMeta, ApiError> {
    patch_snapshot(writer, snapshot, "/metadata/annotations", json!(all)).await
}

async fn patch_snapshot_mark(
    writer: &Writer,
    snapshot: &SnapshotMeta,
    field: &str,
    key: &str,
    value: &str,
) -> Result<SnapshotMeta, ApiError> {
    let path = format!("/metadata/{field}/{}", pointer::escape(key));
    patch_snapshot(writer, snapshot, &path, json!(value)).await
}

async fn patch_snapshot(
    writer: &Writer,
    snapshot: &SnapshotMeta,
    path: &str,
    value: Value,
) -> Result<SnapshotMeta, ApiError> {
    let kind = kube::core::ApiResource::erase::<Snapshot>(&Scope::of(snapshot));
    let patch = serde_json::from_value(json!([
        {"op": "test", "path": "/metadata/resourceVersion", "value": snapshot.resource_version()},
        {"op": "add", "path": path, "value": value},
    ]))
    .map_err(|error| ApiError::Rejected(error.to_string()))?;
    let live = writer
        .json_patch_dyn(
            &kind,
            snapshot.metadata.namespace.as_deref(),
            &snapshot.name_any(),
            &patch,
        )
        .await?;
    Ok(meta_of(live.metadata))
}
