//! The record with which a binding finishes a removal after its placement is gone.

use std::collections::BTreeSet;

use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement};
use windlass_objects::manifest::ManifestId;
use windlass_status::digest::Digest;

use super::{abandons, confirm, note_orphaning};
use crate::owner::placement_of;

const HASH_DIGITS: usize = 8;
/// In the record of a deleted placement, the hashes of the objects that had a keep mark.
const KEPT_OBJECTS: &str = "kept-objects";

/// A deleted binding that outlives its placement, with all that its removal needs to know about that. The cluster may
/// have missed the keep marks of the `marked` objects.
#[must_use]
pub fn with_deleted_placement(
    binding: &Binding,
    placement: &Placement,
    marked: &[ManifestId],
) -> Binding {
    let mut kept = Placement::default();
    kept.metadata.uid = placement.uid();
    kept.metadata.creation_timestamp = placement.creation_timestamp();
    kept.metadata
        .deletion_timestamp
        .clone_from(&placement.metadata.deletion_timestamp);
    for key in [
        keys::DELETION_PROTECTION,
        keys::SKIP_DELETE_HOOKS,
        keys::DISPOSABLE_DATA,
        keys::DELETE_DATA,
    ] {
        let value = placement.annotations().get(key);
        kept.annotations_mut()
            .extend(value.map(|it| (key.to_owned(), it.clone())));
    }
    let hashes = Vec::from_iter(BTreeSet::from_iter(marked.iter().map(short_hash)));
    kept.annotations_mut()
        .insert(KEPT_OBJECTS.to_owned(), hashes.join(" "));
    if abandons(placement) {
        note_orphaning(&mut kept);
    }
    let mut changed = binding.clone();
    let text = json!(kept.metadata).to_string();
    changed
        .annotations_mut()
        .insert(keys::DELETED_PLACEMENT.to_owned(), text);
    // A foreground deletion waits for all that the placement owns.
    changed.metadata.owner_references = None;
    changed
}

/// The placement that [`with_deleted_placement`] has recorded.
#[must_use]
pub fn deleted_placement_of(binding: &Binding) -> Option<Placement> {
    let text = binding.annotations().get(keys::DELETED_PLACEMENT)?;
    let mut placement = Placement {
        metadata: serde_json::from_str(text).ok()?,
        ..Placement::default()
    };
    placement.metadata.name = Some(placement_of(binding)?.name);
    placement.metadata.namespace = binding.namespace();
    confirm(&mut placement);
    Some(placement).filter(|it| it.metadata.deletion_timestamp.is_some())
}

/// Whether the placement from [`deleted_placement_of`] had a keep mark on an object.
#[must_use]
pub fn was_kept(placement: &Placement, id: &ManifestId) -> bool {
    let hashes = placement.annotations().get(KEPT_OBJECTS);
    hashes.is_some_and(|it| it.contains(&short_hash(id)))
}

pub(crate) fn short_hash(id: &ManifestId) -> String {
    Digest::of_json(&json!([id.group, id.kind, id.namespace, id.name])).short(HASH_DIGITS)
}
