//! The content of a resource snapshot.

use std::sync::Arc;

use serde_json::Value;
use windlass_api::ObjectKey;
use windlass_api::placement::ResourceIdentifier;
use windlass_api::registry::keys;
use windlass_api::scoped::Snapshot;
use windlass_migrate::snapshot::ResourceHashes;
use windlass_objects::manifest::{Manifest, Source};
use windlass_objects::secret_values::concealed_manifest;

use crate::identifier::{id_of, identifier_in};
use crate::selection::order;
use crate::snapshots::per_object;

/// A complete snapshot group with its manifests.
#[derive(Debug)]
pub struct Content {
    /// The placement that the snapshot belongs to.
    pub placement: ObjectKey,
    /// Name of the group's master snapshot.
    pub name: String,
    /// Index of the group.
    pub index: u64,
    /// Hash of the content, as recorded in the snapshot.
    pub hash: String,
    /// The content's hash in each supported format.
    pub hashes: ResourceHashes,
    /// Every manifest, in order, with envelopes opened. One that can't be read is present as its error.
    pub manifests: Arc<[Arc<Manifest>]>,
    /// The selected objects. Envelopes are listed as envelopes.
    pub selected: Vec<ResourceIdentifier>,
    /// Errors in envelopes. If there are any, nothing is placed.
    pub problems: Vec<String>,
}

impl Content {
    /// With references in place of the values of Secrets. Anybody can compare versions in that form.
    #[must_use]
    pub fn concealed(mut self) -> Self {
        self.manifests = self.manifests.iter().map(concealed_manifest).collect();
        self
    }
}

/// Hashes of objects in any order.
#[must_use]
pub fn hashes_of(objects: &[Value]) -> ResourceHashes {
    let mut sorted: Vec<&Value> = objects.iter().collect();
    sorted.sort_by_cached_key(|object| order::key(&id_of(&identifier_in(object))));
    ResourceHashes::of(sorted.iter().copied())
}

/// The hub's objects from which the objects of a part were made, according to its annotation. An annotation that does
/// not match the part is ignored.
#[must_use]
pub fn sources_of(part: &Snapshot) -> Vec<Option<Source>> {
    per_object(part, keys::SOURCE_UIDS, |uid| Source::new(uid, None))
}
