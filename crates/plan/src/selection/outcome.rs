//! What a placement selects, or why that is unknown.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use windlass_migrate::snapshot::Former;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_status::digest::Digest;
use windlass_status::kubefleet::resource_hash;

/// What a placement selects.
#[derive(Clone, Debug)]
pub struct Selection {
    /// The objects, sanitised, in order.
    pub manifests: Vec<Arc<Manifest>>,
    /// Hash of all manifests, including their order: the hash of a new snapshot of them. Use the hub's
    /// `Resources::hash_in` to check whether an existing snapshot contains them.
    pub hash: Digest,
    /// Messages about selectors that match nothing, and about kinds that can't be listed.
    pub idle: Vec<String>,
    /// When to select again even if nothing changes, because there is no watch for some kind.
    pub again: Option<Duration>,
    /// The forms of some objects in snapshots with other rules.
    pub former: BTreeMap<ManifestId, Former>,
}

/// Hash of the manifests to place, in their order.
pub fn hash_of(manifests: &[Arc<Manifest>]) -> Digest {
    resource_hash(manifests.iter().map(|manifest| &manifest.object))
}
