//! Recognizes the statuses that this process writes, so that they don't trigger their own writer.

use std::any::{Any, TypeId};
use std::sync::Arc;

use dashmap::DashMap;
use kube::Resource;
use windlass_api::ObjectKey;
use windlass_cluster::Change;

/// The kind of an object, and its key.
type KindAndKey = (TypeId, ObjectKey);

/// The statuses that this process is writing at the moment. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct OwnStatusWrites(Arc<DashMap<KindAndKey, Box<dyn Any + Send + Sync>>>);

impl OwnStatusWrites {
    /// Records a status write. Call this before the request, because the watch event may precede the response. Drop the
    /// guard once the response is in the cache.
    #[must_use]
    pub(crate) fn begin_write<K, S>(&self, object: &K, status: &S) -> StatusWriteGuard
    where
        K: Resource + 'static,
        S: Clone + Send + Sync + 'static,
    {
        let id = (TypeId::of::<K>(), ObjectKey::of(object));
        self.0.insert(id.clone(), Box::new(status.clone()));
        StatusWriteGuard(self.clone(), id)
    }

    /// Whether the new state has a status that this process is writing.
    pub(crate) fn has_own_status<K: 'static, S: PartialEq + 'static>(
        &self,
        change: &Change<K>,
        status: fn(&K) -> Option<&S>,
    ) -> bool {
        let own = self.0.get(&(TypeId::of::<K>(), change.key.clone()));
        let new = change.new.as_deref().and_then(status);
        own.zip(new)
            .is_some_and(|(own, new)| own.value().downcast_ref() == Some(new))
    }

    /// Whether a change consists only of this process's status write. After a relist, it can contain several writes.
    pub(crate) fn is_only_own_write<K, S>(
        &self,
        change: &Change<K>,
        status: fn(&K) -> Option<&S>,
    ) -> bool
    where
        K: Resource + 'static,
        S: PartialEq + 'static,
    {
        let (Some(old), Some(new)) = (&change.old, &change.new) else {
            return false;
        };
        let (old, new) = (old.meta(), new.meta());
        self.has_own_status(change, status)
            && old.uid == new.uid
            && old.generation == new.generation
            && old.deletion_timestamp == new.deletion_timestamp
            && old.finalizers == new.finalizers
            && old.labels == new.labels
            && old.annotations == new.annotations
            && old.owner_references == new.owner_references
    }
}

/// Guard for a status write in progress.
pub(crate) struct StatusWriteGuard(OwnStatusWrites, KindAndKey);

impl Drop for StatusWriteGuard {
    fn drop(&mut self) {
        self.0.0.remove(&self.1);
    }
}
