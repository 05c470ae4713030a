//! The hub's records of what Argo CD and Flux manage. A deleted object can't be asked, and the caches have no field
//! managers.

use std::collections::BTreeSet;

use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::gitops::GitOpsTool;
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement, SnapshotMeta};
use windlass_render::manifest::ManifestId;
use windlass_status::digest::Digest;

use super::{abandons, confirm, note_orphaning};
use crate::owner::placement_of;

/// The most objects that a snapshot lists. The hub caches the annotations of all snapshots.
const MAX_LISTED: usize = 1_000;
/// Stands for all objects. Like a collision of hashes, it only makes more data wait.
const ALL: &str = "*";
const HASH_DIGITS: usize = 8;
/// In the record of a deleted placement, the hashes of the objects that had a keep mark.
const KEPT_OBJECTS: &str = "kept-objects";

/// Whether a placement is being deleted, and that counts as a tool's deletion.
#[must_use]
pub fn is_deleted_by_tool(placement: &Placement) -> bool {
    let (noted, metadata) = (
        placement.annotations().get(keys::DELETED_BY_TOOL),
        &placement.metadata,
    );
    metadata.deletion_timestamp.is_some()
        && (noted.is_some() && noted == metadata.uid.as_ref() || GitOpsTool::of(metadata).is_some())
}

/// Records a tool's deletion on a placement. The UID keeps the record from counting for a restored one.
pub fn note_tool_deletion(placement: &mut Placement) {
    let uid = placement.uid().unwrap_or_default();
    placement
        .annotations_mut()
        .insert(keys::DELETED_BY_TOOL.to_owned(), uid);
}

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
    for key in [keys::DELETION_PROTECTION, keys::SKIP_DELETE_HOOKS] {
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
    note_tool_deletion(&mut placement);
    Some(placement).filter(is_deleted_by_tool)
}

/// Whether the placement from [`deleted_placement_of`] had a keep mark on an object.
#[must_use]
pub fn was_kept(placement: &Placement, id: &ManifestId) -> bool {
    let hashes = placement.annotations().get(KEPT_OBJECTS);
    hashes.is_some_and(|it| it.contains(&short_hash(id)))
}

/// Whether one of a placement's snapshots records that a tool has managed an object.
pub fn was_managed_by_tool<'a>(
    id: &ManifestId,
    snapshots: impl Iterator<Item = &'a SnapshotMeta>,
) -> bool {
    let hash = short_hash(id);
    snapshots
        .flat_map(listed_hashes)
        .any(|it| it == hash || it == ALL)
}

/// The record of a snapshot with these objects added; none if it has them all.
#[must_use]
pub fn extended_managed_objects(snapshot: &SnapshotMeta, ids: &[ManifestId]) -> Option<String> {
    let mut hashes = BTreeSet::new();
    hashes.extend(listed_hashes(snapshot).map(str::to_owned));
    if hashes.contains(ALL) {
        return None;
    }
    let before = hashes.len();
    hashes.extend(ids.iter().map(short_hash));
    (hashes.len() > before).then(|| match hashes.len() > MAX_LISTED {
        true => ALL.to_owned(),
        false => Vec::from_iter(hashes).join(" "),
    })
}

fn listed_hashes(snapshot: &SnapshotMeta) -> impl Iterator<Item = &str> {
    let text = snapshot.annotations().get(keys::MANAGED_BY_TOOLS);
    text.map_or("", String::as_str).split_whitespace()
}

pub(crate) fn short_hash(id: &ManifestId) -> String {
    Digest::of_json(&json!([id.group, id.kind, id.namespace, id.name])).short(HASH_DIGITS)
}

#[cfg(test)]
mod tests {
    use windlass_api::Time;

    use super::*;
    use crate::snapshots::meta_of;

    #[test]
    fn a_note_counts_only_for_its_deleted_placement() {
        let mut placement = Placement::default();
        placement.metadata.uid = Some("first".to_owned());
        note_tool_deletion(&mut placement);
        assert!(!is_deleted_by_tool(&placement));
        placement.metadata.deletion_timestamp = Some(Time(jiff::Timestamp::UNIX_EPOCH));
        assert!(is_deleted_by_tool(&placement));
        placement.metadata.uid = Some("restored".to_owned());
        assert!(!is_deleted_by_tool(&placement));
    }

    #[test]
    fn a_record_never_loses_an_object_and_covers_all_if_there_are_many() {
        let id = |number: usize| ManifestId::of_namespace(&number.to_string());
        for (count, covers_others) in [(2, false), (MAX_LISTED + 1, true)] {
            let mut snapshot = meta_of(kube_core::ObjectMeta::default());
            let ids = Vec::from_iter((0..count).map(id));
            let text = extended_managed_objects(&snapshot, &ids).unwrap();
            snapshot
                .annotations_mut()
                .insert(keys::MANAGED_BY_TOOLS.to_owned(), text);
            assert_eq!(extended_managed_objects(&snapshot, &ids[1..]), None);
            let found =
                [0, count].map(|it| was_managed_by_tool(&id(it), std::iter::once(&snapshot)));
            assert_eq!(found, [true, covers_others]);
        }
    }
}
