//! Checks that the cache of placements is not behind the API server. Each scope has a watch of its own, so the hub may
//! see the deletion of one placement before the creation of the one that replaces it.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use windlass_api::ObjectKey;
use windlass_api::scoped::{Placement, Scope};
use windlass_cluster::{ApiError, clock};

use crate::decisions::LogicalTime;
use crate::delivery::Delivery;

/// Delays between checks while the watch catches up. Its events usually arrive before the list does.
const PAUSES: [Duration; 3] = [
    Duration::ZERO,
    Duration::from_millis(20),
    Duration::from_millis(200),
];

/// When the last successful check began. Clones share it.
#[derive(Clone, Default)]
pub(in crate::delivery) struct LastPlacementCacheCheck(Arc<tokio::sync::Mutex<LogicalTime>>);

impl Delivery {
    /// Checks that the cache has all placements, unless that was checked since this placement last changed.
    pub(super) async fn ensure_placements_cached(&self, key: &ObjectKey) -> Result<(), ApiError> {
        let Some(placement) = self.world.placements.get(key) else {
            return self.compare_cache_with_server().await;
        };
        let latest = self
            .world
            .groups_of(key)
            .newest()
            .map(|latest| latest.index);
        let state = format!(
            "{:?}",
            (placement.uid(), placement.metadata.generation, latest)
        );
        let mut remembered = self.world.history.lock(key).await;
        if remembered.checked != state {
            self.compare_cache_with_server().await?;
            remembered.checked = state;
        }
        Ok(())
    }

    /// Compares the cached placements with the API server's. One comparison serves all callers that asked before it.
    async fn compare_cache_with_server(&self) -> Result<(), ApiError> {
        let asked = self.world.decisions.tick();
        let mut last = self.watched.0.lock().await;
        if *last > asked {
            return Ok(());
        }
        let (began, params) = (self.world.decisions.tick(), ListParams::default());
        let client = self.writer.client();
        let apis = [Scope::Cluster, Scope::Namespaced]
            .map(|scope| Api::<Placement>::all_with(client.clone(), &scope));
        let mut unseen = Vec::new();
        for list in join_all(apis.iter().map(|api| api.list_metadata(&params))).await {
            match list.map_err(ApiError::from_kube) {
                Ok(list) => unseen.extend(list.items.into_iter().map(|item| item.metadata)),
                // The CustomResourceDefinition of this kind of placement is deleted.
                Err(ApiError::NotFound(_)) => {}
                Err(error) => return Err(error),
            }
        }
        let (placements, unreadable) = (&self.world.placements, self.world.placements.unreadable());
        for pause in PAUSES {
            clock::sleep(pause).await;
            unseen.retain(|listed| {
                let (namespace, name) = (listed.namespace.clone(), listed.name.clone());
                let key =
                    ObjectKey::namespaced(namespace.unwrap_or_default(), name.unwrap_or_default());
                let is_seen = placements.get(&key).is_some_and(|seen| {
                    seen.metadata.uid == listed.uid && seen.metadata.generation >= listed.generation
                });
                !is_seen
                    && listed.deletion_timestamp.is_none()
                    && unreadable.iter().all(|object| object.key != key)
            });
            if unseen.is_empty() {
                *last = began;
                return Ok(());
            }
        }
        Err(ApiError::transient("the watch of placements is behind"))
    }
}
