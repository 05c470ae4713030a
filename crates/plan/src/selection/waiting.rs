//! Objects that the hub places, and that the latest snapshot lacks because it has other rules, such as KubeFleet's.
//! They wait for the next version, because a change of the hub alone rolls nothing out.

use windlass_migrate::snapshot::Edition;
use windlass_objects::manifest::Manifest;

use super::authored;
use super::left_out::{LeftOut, Reason};
use super::outcome::Selection;

/// The selected objects that a snapshot of this edition lacks, wholly or in part.
pub fn objects(selection: &Selection, edition: Edition) -> impl Iterator<Item = &Manifest> {
    let manifests = selection.manifests.iter().map(|manifest| &**manifest);
    manifests.filter(move |manifest| {
        let former = selection.former.get(&manifest.id);
        former.is_some_and(|former| former.is_incomplete_in(edition))
    })
}

/// Like [`objects`], including the objects in envelopes.
#[must_use]
pub fn left_out(selection: &Selection, edition: Edition) -> Vec<LeftOut> {
    if edition.places_what_authors_wrote() {
        return Vec::new();
    }
    let selected = objects(selection, edition).map(|manifest| manifest.id.clone());
    let manifests = selection.manifests.iter();
    let enveloped = manifests.flat_map(|manifest| authored::objects_with_restored_fields(manifest));
    let ids = selected.chain(enveloped);
    ids.map(|id| LeftOut::object(id, Reason::EarlierRules))
        .collect()
}
