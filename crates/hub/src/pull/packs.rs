//! Remembers packs, so that the hub compresses each one once and not once per cluster.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use serde_json::Value;
use windlass_api::raw::stored_size;
use windlass_objects::manifest::Manifest;
use windlass_objects::secret_values::concealed_manifest;
use windlass_plan::works::packs::pack;
use windlass_status::digest::Digest;

/// A pack is about this many times smaller than its objects.
pub(crate) const COMPRESSION: usize = 8;
/// All packs are forgotten when they exceed this size. Those of a current rollout are compressed again.
const MAX_BYTES: usize = 16 << 20;

/// The recent packs. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct PackCache(Arc<Mutex<RecentPacks>>);

#[derive(Default)]
struct RecentPacks {
    by_digest: HashMap<Digest, Arc<OnceLock<Value>>>,
    bytes: usize,
}

impl PackCache {
    /// The pack of these manifests, without the values of Secrets. `digest` is that of their Work.
    pub(crate) fn get(&self, digest: Digest, manifests: &[Arc<Manifest>]) -> Value {
        let known = {
            let mut recent = self.0.lock();
            if recent.bytes > MAX_BYTES {
                *recent = RecentPacks::default();
            }
            Arc::clone(recent.by_digest.entry(digest).or_default())
        };
        let compress = || {
            let packed = pack(&Vec::from_iter(manifests.iter().map(concealed_manifest)));
            let bytes = stored_size(&packed);
            self.0.lock().bytes += bytes;
            packed
        };
        known.get_or_init(compress).clone()
    }
}
