//! Deletion of an Addon. The API server then deletes what the Addon owns: its envelopes and its placement, and with
//! the placement all its resources on the clusters. That is right if somebody deleted the Addon. It is wrong if the
//! CustomResourceDefinition of Addons was deleted, or if a placement was restored from a backup before its Addon.
//!
//! So a finalizer holds the Addon until the hub has recorded on the placement that somebody wants its deletion. If a
//! placement is deleted without this record, its resources stay on the clusters (`placement::deletion`).

use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::addon::Addon;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, finalizers, labels};
use windlass_cluster::ApiError;
use windlass_plan::removal::{ORPHAN, confirm};

use super::addon::AddonActor;
use super::envelopes::{resource, unlisted};
use super::owner::{disown, is_held, is_owned_by};
use crate::caches::addons::name_of;
use crate::caches::scoped::get_live;
use crate::installed::{crd_of, is_kind_deleted};

impl AddonActor {
    /// Adds the finalizer to the Addon. If the hub lacks permission to do so, deleting the CustomResourceDefinition
    /// also deletes the placed resources.
    pub(super) async fn hold(&self, addon: Arc<Addon>) -> Result<Arc<Addon>, ApiError> {
        let finalizer = labels::ADDON_FINALIZER;
        match self.writer.add_finalizer(&*addon, finalizer).await {
            Ok(None) => Ok(addon),
            Ok(Some(live)) => {
                self.world.addons.addons.observe(live.clone());
                Ok(Arc::new(live))
            }
            Err(ApiError::Rejected(why)) => {
                tracing::warn!(
                    why,
                    "the hub has no right to set its finalizer on the Addon; apply the current \
                     deploy/base/rights.yaml"
                );
                Ok(addon)
            }
            Err(error) => Err(error),
        }
    }

    /// Before an Addon is deleted, confirms the deletion on its placement, or removes the owner references if the
    /// CustomResourceDefinition is being deleted.
    pub(super) async fn end(&self, addon: &Addon) -> Result<(), ApiError> {
        if !is_held(addon) {
            return Ok(());
        }
        let placement = self
            .placement_of(addon)
            .await?
            .filter(|placement| is_owned_by(placement, addon));
        if is_kind_deleted(&self.writer, &crd_of::<Addon>(&())).await? {
            self.disown_all(addon, placement.as_ref()).await?;
        } else if let Some(placement) = placement
            && !finalizers::has(addon, ORPHAN)
        {
            let mut changed = placement;
            confirm(&mut changed);
            let live = self.writer.replace(&changed).await?;
            self.world.placements.observe(live);
        }
        let ours = [labels::ADDON_FINALIZER];
        if let Some(live) = self.writer.remove_finalizers(addon, &ours).await? {
            self.world.addons.addons.observe(live);
        }
        Ok(())
    }

    /// The placement of an Addon. The watch of placements may lag behind that of Addons.
    async fn placement_of(&self, addon: &Addon) -> Result<Option<Placement>, ApiError> {
        let name = name_of(addon);
        if let Some(known) = self.world.placements.get(&ObjectKey::cluster(&name)) {
            return Ok(Some(Placement::clone(&known)));
        }
        get_live(self.writer.client(), "", &name).await
    }

    /// Removes the owner references to an Addon, so that the next Addon of that name can take over its envelopes and
    /// placement.
    async fn disown_all(
        &self,
        addon: &Addon,
        placement: Option<&Placement>,
    ) -> Result<(), ApiError> {
        for (namespaced, meta) in self.world.addons.envelopes_of(&addon.name_any()) {
            let kind = resource(&unlisted(namespaced, &meta));
            let (namespace, name) = (meta.namespace(), meta.name_any());
            let read = self.writer.get_dyn(&kind, namespace.as_deref(), &name);
            let Some(mut live) = read.await? else {
                continue;
            };
            disown(&mut live, addon);
            self.writer.replace_dyn(&kind, &live).await?;
        }
        if let Some(placement) = placement {
            let mut changed = placement.clone();
            disown(&mut changed, addon);
            let live = self.writer.replace(&changed).await?;
            self.world.placements.observe(live);
        }
        Ok(())
    }
}
