//! Deletion of an Addon. The API server then deletes what the Addon owns: its envelopes and its placement, and with
//! the placement all its resources on the clusters. That is right if somebody deleted the Addon. It is wrong if the
//! CustomResourceDefinition of Addons was deleted, or if a placement was restored from a backup before its Addon.
//!
//! So a finalizer holds the Addon until the hub has recorded on the placement that somebody wants its deletion. If a
//! placement is deleted without this record, its resources stay on the clusters (`placement::deletion`). The
//! finalizer then stays until the resources have left the clusters, so that `kubectl delete` returns when they have.

use std::sync::Arc;
use std::time::Duration;

use super::status::update_conditions;
use kube::ResourceExt;
use windlass_addons::placed::{Outcome, Placed, Why};
use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::addon::Addon;
use windlass_api::conditions::placement_deleting;
use windlass_api::registry::{keys, reasons};
use windlass_api::scoped::{Placement, Scope};
use windlass_api::{ObjectKey, finalizers, text};
use windlass_cluster::ApiError;
use windlass_cluster::worker::Next;
use windlass_plan::removal::{ORPHAN, confirm};
use windlass_status::conditions::find;

use super::addon::AddonActor;
use super::envelopes::{envelope_api_resource, status_entry_without_digest};
use super::gates;
use super::owner::{has_hub_finalizer, is_owned_by, remove_owner_reference};
use super::wording::PlacementSubject;
use crate::caches::addons::addon_placement_name;
use crate::caches::scoped::get_live;
use crate::installed::{crd_of, is_kind_deleted};
use crate::secret_values;

/// The status of a large placement omits details, so it may not change when a binding has finished its deletions.
/// Nor does any event tell a waiting Addon that its CustomResourceDefinition is being deleted.
const RECHECK: Duration = Duration::from_secs(20);
/// How much of the placement's message the Addon repeats.
const DETAIL: usize = 2048;

impl AddonActor {
    /// Adds the finalizer to the Addon. If the hub lacks permission to do so, deleting the CustomResourceDefinition
    /// also deletes the placed resources.
    pub(super) async fn ensure_finalizer(&self, addon: Arc<Addon>) -> Result<Arc<Addon>, ApiError> {
        let finalizer = keys::ADDON_CLEANUP;
        match self.writer.add_finalizer(&*addon, finalizer).await {
            Ok(None) => Ok(addon),
            Ok(Some(live)) => {
                self.world.addons.observe(&live);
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

    /// Removes the resources of a deleted Addon, or the owner references if the CustomResourceDefinition is being
    /// deleted. Lets the Addon go when nothing is left to wait for.
    pub(super) async fn reconcile_deletion(&self, mut addon: Arc<Addon>) -> Result<Next, ApiError> {
        if !has_hub_finalizer(&addon) {
            return Ok(Next::Event);
        }
        let placement = self.placement_of(&addon).await?;
        let is_own = |it: &Placement| is_owned_by(it, &addon);
        let mut known = addon.status.clone().unwrap_or_default();
        let is_uninstalled = is_kind_deleted(&self.writer, &crd_of::<Addon>(&())).await?;
        let awaited = if is_uninstalled {
            self.remove_owner_references(&addon, placement.filter(is_own).as_ref())
                .await?;
            None
        } else {
            match placement.filter(|_| !finalizers::has(&*addon, ORPHAN)) {
                Some(own) if is_own(&own) => {
                    self.update_last_render(&addon).await?;
                    self.delete_placement(&addon, own).await?
                }
                // A user's placement stays. Protection, a window or a run can hold its rollout for good, so nothing waits.
                _ => None,
            }
        };
        if let Some(placement) = awaited {
            update_conditions(
                &mut known,
                &addon,
                Outcome::Rendered(Placed::Waits(deletion_wait_reason(&placement))),
            );
            addon = self.write_status(&addon, &known).await?;
            tracing::debug!(
                name = addon.name_any(),
                "the deletion of the Addon waits for its clusters"
            );
            return Ok(Next::After(RECHECK));
        }
        // An orphaned placement goes on delivering.
        if !is_uninstalled && !finalizers::has(&*addon, ORPHAN) {
            secret_values::delete_own_renders(&self.writer, &addon.name_any()).await?;
        }
        let ours = [keys::ADDON_CLEANUP];
        if let Some(live) = self.writer.remove_finalizers(&*addon, &ours).await? {
            self.world.addons.observe(&live);
        }
        Ok(Next::Event)
    }

    /// Returns the placement if the Addon must wait for it.
    async fn delete_placement(
        &self,
        addon: &Addon,
        mut placement: Placement,
    ) -> Result<Option<Placement>, ApiError> {
        let mut changed = placement.clone();
        confirm(&mut changed);
        gates::copy_gate_annotations(addon, &mut changed);
        if changed != placement {
            placement = self.writer.replace(&changed).await?;
            self.world.placements.observe(placement.clone());
        }
        if placement.metadata.deletion_timestamp.is_none() {
            match self.writer.delete(&placement).await {
                Err(ApiError::Rejected(why)) => {
                    tracing::warn!(
                        why,
                        "the hub can't delete the Addon's placement, so it leaves that to garbage collection; apply \
                         the current deploy/base/rights.yaml"
                    );
                    return Ok(None);
                }
                other => other?,
            }
        }
        Ok(Some(placement))
    }

    /// The placement of an Addon. The watch of placements may lag behind that of Addons.
    async fn placement_of(&self, addon: &Addon) -> Result<Option<Placement>, ApiError> {
        let name = addon_placement_name(addon);
        if let Some(known) = self.world.placements.get(&ObjectKey::cluster(&name)) {
            return Ok(Some(Placement::clone(&known)));
        }
        get_live(self.writer.client(), "", &name).await
    }

    /// Removes the owner references to an Addon, so that the next Addon of that name can take over its envelopes and
    /// placement.
    async fn remove_owner_references(
        &self,
        addon: &Addon,
        placement: Option<&Placement>,
    ) -> Result<(), ApiError> {
        for (namespaced, meta) in self.world.addons.envelopes_of(&addon.name_any()) {
            let kind = envelope_api_resource(&status_entry_without_digest(namespaced, &meta));
            let (namespace, name) = (meta.namespace(), meta.name_any());
            let read = self.writer.get_dyn(&kind, namespace.as_deref(), &name);
            let Some(mut live) = read.await? else {
                continue;
            };
            remove_owner_reference(&mut live, addon);
            self.writer.replace_dyn(&kind, &live).await?;
        }
        if let Some(placement) = placement {
            let mut changed = placement.clone();
            remove_owner_reference(&mut changed, addon);
            let live = self.writer.replace(&changed).await?;
            self.world.placements.observe(live);
        }
        Ok(())
    }
}

fn deletion_wait_reason(placement: &Placement) -> Why {
    let name = placement.name_any();
    let unfinished = Readiness::reported(placement).filter(|it| it.state != State::Ready);
    let deleting = find(placement.conditions(), placement_deleting(Scope::Cluster));
    let detail = deleting
        .map(|it| &it.message)
        .or(unfinished.as_ref().map(|it| &it.message))
        .map(|it| format!(": {}", text::shortened(it.trim_end_matches('.'), DETAIL)))
        .unwrap_or_default();
    let message = format!(
        "Waiting until ClusterResourcePlacement {name} has removed the Addon's objects from its clusters{detail}"
    );
    let message = PlacementSubject::of(placement).with_hint(&message.into());
    Why::new(reasons::DELETING, message)
}
