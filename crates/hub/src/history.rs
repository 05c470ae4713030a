//! Looks up objects in the stored versions of a placement. Each snapshot is read at most once for this.

use std::collections::HashMap;
use std::sync::Arc;

use dashmap::DashMap;
use kube::core::ApiResource;
use windlass_api::ObjectKey;
use windlass_cluster::error::none_if_refused;
use windlass_cluster::{ApiError, Writer};
use windlass_objects::deletion::has_keep_mark;
use windlass_objects::manifest::ManifestId;
use windlass_plan::catalog::{Catalog, Listed};

/// The cached lookups of one placement.
#[derive(Default)]
pub(crate) struct HistoryCacheEntry {
    /// The objects of each snapshot, by the snapshot's UID.
    pub catalogs: HashMap<String, Arc<Catalog>>,
    /// After the placement's deletion: whether each object on the hub has an annotation that keeps it.
    kept: HashMap<ManifestId, bool>,
    /// The state of the placement for which the cache of placements was last checked against the API server.
    pub checked: String,
}

/// Caches the lookups of each placement. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct ObjectHistory(
    Arc<DashMap<ObjectKey, Arc<tokio::sync::Mutex<HistoryCacheEntry>>>>,
);

impl ObjectHistory {
    /// Locks the placement's entry. All its clusters need the same data at the same time, so the first one reads it
    /// while the others wait.
    pub(crate) async fn lock(
        &self,
        placement: &ObjectKey,
    ) -> tokio::sync::OwnedMutexGuard<HistoryCacheEntry> {
        let remembered = Arc::clone(&self.0.entry(placement.clone()).or_default());
        remembered.lock_owned().await
    }

    pub(crate) fn forget(&self, placement: &ObjectKey) {
        self.0.remove(placement);
    }

    /// Whether the hub's object has an annotation that prevents its deletion. A deleted placement makes no more
    /// snapshots, so its snapshots may lack an annotation that was just added.
    pub(crate) async fn is_kept_on_hub(
        &self,
        writer: &Writer,
        placement: &ObjectKey,
        id: &ManifestId,
    ) -> Result<bool, ApiError> {
        let mut remembered = self.lock(placement).await;
        if let Some(known) = remembered.kept.get(id) {
            return Ok(*known);
        }
        let kind = ApiResource::from_gvk(&id.gvk());
        let read = writer.get_dyn(&kind, id.namespace.as_deref(), &id.name);
        let object = none_if_refused(read.await)?.flatten();
        let is_kept = object.is_some_and(|it| has_keep_mark(&it.metadata));
        remembered.kept.insert(id.clone(), is_kept);
        Ok(is_kept)
    }
}

/// An object in a stored version.
pub(crate) struct StoredObjectVersion {
    pub snapshot: ObjectKey,
    pub listed: Listed,
}
