//! Remembers the sizes of manifests. Measuring a large app would take longer than the rest of a delivery.

use std::sync::Arc;

use dashmap::DashMap;
use windlass_api::raw::stored_size;
use windlass_objects::manifest::Manifest;
use windlass_status::digest::Digest;

/// All sizes are forgotten when there are more than this.
const MAX_KNOWN: usize = 100_000;

/// The sizes by digest. Clones share them.
#[derive(Clone, Default)]
pub(super) struct ManifestSizes(Arc<DashMap<Digest, usize>>);

impl ManifestSizes {
    /// The bytes of a manifest's JSON.
    pub(crate) fn json_size(&self, manifest: &Manifest) -> usize {
        if let Some(known) = self.0.get(&manifest.digest) {
            return *known;
        }
        if self.0.len() >= MAX_KNOWN {
            self.0.clear();
        }
        let bytes = stored_size(&manifest.object);
        self.0.insert(manifest.digest, bytes);
        bytes
    }
}
