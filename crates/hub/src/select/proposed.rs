//! Puts the objects that a preview treats as applied into its caches, so that it selects as the hub would.

use windlass_api::ObjectKey;
use windlass_plan::selection::chosen::Meta;
use windlass_plan::selection::proposed::{VERSION, is_prunable, meta_of};

use super::Resources;

impl Resources {
    /// Stops the placement's complete watches, and edits their content. Returns whether that has changed anything.
    pub fn put_proposed(&self, placement: &ObjectKey) -> bool {
        let (proposed, mut is_changed) = (self.inner.filter.proposed(), false);
        let is_proposed = |it: &Meta| it.metadata.resource_version.as_deref() == Some(VERSION);
        for (kind, _, cache) in self.inner.watches.used_by(placement) {
            if proposed.is_empty() || !cache.is_synced() {
                continue;
            }
            cache.stop();
            for object in proposed.objects_of_kind(&kind.group, &kind.kind) {
                if !cache
                    .get(&ObjectKey::of(object))
                    .is_some_and(|it| is_proposed(&it))
                {
                    cache.observe(meta_of(object));
                    is_changed = true;
                }
            }
            let others = cache
                .list()
                .into_iter()
                .filter(|it| !is_proposed(it) && is_prunable(it));
            for other in others.filter(|_| proposed.prunes_kind(&kind.kind)) {
                let mut last = Meta::clone(&other);
                (last.metadata.finalizers, last.metadata.resource_version) =
                    (None, Some(VERSION.to_owned()));
                cache.observe_deleted(&last);
                is_changed = true;
            }
        }
        is_changed
    }
}
