//! The stored objects that a protected placement keeps.

use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::scoped::Placement;
use windlass_cluster::ApiError;
use windlass_plan::placement::protection::Protected;
use windlass_plan::placement::protection::is_protected;
use windlass_plan::placement::protection::manifests;
use windlass_plan::selection::outcome::Selection;
use windlass_plan::snapshots::Group;
use windlass_render::manifest::Manifest;

use super::actor::Actor;

impl Actor {
    /// The objects to place, from those that the selectors find. The latest snapshot is read only if its content is
    /// not known: after a restart, if something has changed since then.
    ///
    /// # Errors
    /// The snapshot can't be read. Then nothing may be decided.
    pub(super) async fn protect(
        &self,
        placement: &Placement,
        found: Arc<Selection>,
    ) -> Result<Protected, ApiError> {
        let key = ObjectKey::of(placement);
        let groups = self.world.groups_of(&key);
        let latest = groups.latest().filter(|_| is_protected(placement));
        let Some((hash, group)) = latest.and_then(|(_, group)| Some((group.hash()?, group))) else {
            if let Some(mut memory) = self.memory.get_mut(&key) {
                memory.stored.clear();
            }
            return Ok(Protected::nothing(found));
        };
        let protected = if hash == found.hash.to_string() {
            Protected::nothing(found)
        } else {
            let stored = self.stored_objects(&key, hash, group).await?;
            Protected::of(found, &stored)
        };
        let next = &protected.selection;
        let mut memory = self.memory.entry(key).or_default();
        memory.stored.retain(|known, _| known == hash);
        let known = memory.stored.entry(next.hash.to_string());
        known.or_insert_with(|| next.manifests.clone());
        Ok(protected)
    }

    async fn stored_objects(
        &self,
        key: &ObjectKey,
        hash: &str,
        group: &Group,
    ) -> Result<Vec<Arc<Manifest>>, ApiError> {
        let known = self.memory.get(key);
        if let Some(objects) = known.and_then(|memory| memory.stored.get(hash).cloned()) {
            return Ok(objects);
        }
        let objects = manifests(self.contents.objects(group).await?);
        let mut memory = self.memory.entry(key.clone()).or_default();
        memory.stored.insert(hash.to_owned(), objects.clone());
        Ok(objects)
    }
}
