//! Digests of the current envelopes, by version.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use windlass_api::addon::RenderedEnvelope;
use windlass_status::digest::Digest;

/// Digests of the content of envelopes, by Addon, kind and name, with their resourceVersion.
#[derive(Clone, Default)]
pub(crate) struct EnvelopeDigestCache(Arc<Mutex<HashMap<String, DigestsByEnvelope>>>);

impl EnvelopeDigestCache {
    pub(crate) fn forget(&self, addon: &str) {
        self.0.lock().remove(addon);
    }

    pub(super) fn get(
        &self,
        addon: &str,
        listed: &RenderedEnvelope,
        version: &str,
    ) -> Option<Digest> {
        let all = self.0.lock();
        let key = (listed.namespace.clone(), listed.name.clone());
        let (of, digest) = all.get(addon)?.get(&key)?;
        (of == version).then_some(*digest)
    }

    pub(super) fn put(
        &self,
        addon: &str,
        listed: &RenderedEnvelope,
        version: &str,
        digest: Digest,
    ) {
        let key = (listed.namespace.clone(), listed.name.clone());
        let mut all = self.0.lock();
        let versions = all.entry(addon.to_owned()).or_default();
        versions.insert(key, (version.to_owned(), digest));
    }
}

type DigestsByEnvelope = HashMap<(Option<String>, String), (String, Digest)>;
