//! Deletion of a placement: first its bindings, each with the objects that it placed, then its snapshots, then the
//! placement itself.
//!
//! | why it is deleted | what happens to the placed objects |
//! |---|---|
//! | somebody deleted it | deleteStrategy decides. Its data stays for a successor, and with protection everything; the placement goes, also while a cluster is unreachable ([`super::successors`]) |
//! | somebody deleted it with `--cascade=orphan` | they stay, as with Abandon |
//! | its CustomResourceDefinition is being deleted: the API server then deletes all placements, but nobody asked to remove the apps | they stay, with the bindings ([`super::missing`]); the placement's finalizer is removed |
//! | it belongs to an Addon that does not exist, and the hub has no record that somebody deleted the Addon (`addons::end`) | they stay in the same way |

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::{Api, ResourceExt};
use windlass_aggregator::readiness::is_summary;
use windlass_api::addon::Addon;
use windlass_api::conditions::{Stage, placement_data_retained};
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_api::scoped::{Binding, Placement, PolicySnapshot, Scope};
use windlass_api::{ObjectKey, finalizers, labels, names, text};
use windlass_cluster::worker::Next;
use windlass_cluster::{ApiError, clock};
use windlass_plan::owner::owner_reference;
use windlass_plan::planner::waiting::waiting;
use windlass_plan::record::{AbandonMarker, DELETE_STRATEGY};
use windlass_plan::removal;
use windlass_status::conditions::set;
use windlass_status::transitions::Transition;

use super::actor::Actor;
use crate::caches::BY_PLACEMENT;
use crate::caches::scoped::{api_in, get_live};
use crate::installed::{crd_of, is_kind_deleted};
use crate::observe::actors::kept;
use crate::secret_values;

/// The hub's finalizers, and KubeFleet's.
const FINALIZERS: [&str; 2] = [labels::PLACEMENT_FINALIZER, labels::SCHEDULER_FINALIZER];
impl Actor {
    /// Takes the next step in deleting a placement. Every step is safe to repeat.
    pub(super) async fn advance_deletion(&self, placement: &Placement) -> Result<Next, ApiError> {
        let key = ObjectKey::of(placement);
        self.forget_content(&key);
        if !placement
            .finalizers()
            .iter()
            .any(|f| FINALIZERS.contains(&&**f))
        {
            return Ok(Next::Event);
        }
        let bindings = self.world.bindings_of(&key);
        if !bindings.is_empty()
            && !removal::is_confirmed(placement)
            && let Some(transition) = self
                .unproven_deletion_warning(placement, bindings.len())
                .await?
        {
            self.mark_bindings_abandoned(&bindings).await?;
            secret_values::delete_for_snapshots(&self.writer, &key, &[]).await?;
            let next = self.remove_finalizers(placement).await?;
            kept(&transition.reason);
            self.world.observer.record_event(placement, transition);
            return Ok(next);
        }
        let is_handed_over = !bindings.is_empty()
            && removal::is_confirmed(placement)
            && self
                .leave_removals_to_bindings(placement, &bindings)
                .await?;
        if !bindings.is_empty() && !is_handed_over {
            self.record_clusters_with_data(placement, &bindings).await?;
            let placement = self.confirm_deletion(placement).await?;
            self.delete_bindings(&bindings).await?;
            let held = self.report_wait_reason(&placement, &bindings).await?;
            return Ok(held.map_or(Next::Event, Next::After));
        }
        secret_values::delete_for_snapshots(&self.writer, &key, &[]).await?;
        for snapshot in self.world.snapshots.under(BY_PLACEMENT, &key) {
            self.writer.delete(&*snapshot).await?;
            self.world.snapshots.observe_deleted(&snapshot);
        }
        for policy in self.world.policies.under(BY_PLACEMENT, &key) {
            self.writer.delete(&*policy).await?;
            self.world.policies.observe_deleted(&policy);
        }
        self.remove_finalizers(placement).await
    }

    /// A warning if the hub has no record that somebody requested the deletion.
    async fn unproven_deletion_warning(
        &self,
        placement: &Placement,
        clusters: usize,
    ) -> Result<Option<Transition>, ApiError> {
        if is_kind_deleted(&self.writer, &crd_of::<Placement>(&Scope::of(placement))).await? {
            return Ok(Some(crd_deleted_event(placement, clusters)));
        }
        let Some(owner) = addon_awaiting_confirmation(placement) else {
            return Ok(None);
        };
        // The watch of Addons may lag behind that of placements.
        let is_there = self.world.addons.is_there(owner)
            || self
                .writer
                .get::<Addon>(None, &owner.name)
                .await?
                .is_some_and(|addon| addon.uid().as_ref() == Some(&owner.uid));
        Ok((!is_there).then(|| addon_missing_event(&owner.name, clusters)))
    }

    /// Records that somebody has deleted the placement. Before that, nothing is removed, even if somebody deletes the
    /// bindings.
    async fn confirm_deletion(&self, placement: &Placement) -> Result<Placement, ApiError> {
        let mut changed = placement.clone();
        if removal::is_confirmed(placement) {
            return Ok(changed);
        }
        removal::confirm(&mut changed);
        if self.is_orphaning(placement).await? {
            removal::note_orphaning(&mut changed);
        }
        self.put_placement(&changed).await
    }

    /// Restores the owner reference of the latest policy snapshot. A restore from a backup may drop it, which would
    /// later look like a deletion with `--cascade=orphan`.
    pub(super) async fn ensure_policy_owner_reference(
        &self,
        key: &ObjectKey,
        policy: &str,
    ) -> Result<(), ApiError> {
        let policy = self
            .world
            .policies
            .get(&ObjectKey::namespaced(&key.namespace, policy));
        let Some(policy) = policy.filter(|policy| policy.owner_references().is_empty()) else {
            return Ok(());
        };
        // Ask the API server, because the cache may not show an orphaning deletion yet.
        let api: Api<Placement> = api_in(self.writer.client().clone(), &key.namespace);
        let live = api
            .get_metadata_opt(&key.name)
            .await
            .map_err(ApiError::from_kube)?;
        let Some(live) = live.filter(|live| live.metadata.deletion_timestamp.is_none()) else {
            return Ok(());
        };
        let mut changed = PolicySnapshot::clone(&policy);
        changed.metadata.owner_references =
            Some(vec![owner_reference(key, &live.uid().unwrap_or_default())]);
        self.world
            .policies
            .observe(self.writer.replace(&changed).await?);
        Ok(())
    }

    /// Whether somebody deleted the placement with `--cascade=orphan`. The garbage collector removes the finalizer that
    /// shows this within moments, even if the hub is down. Before that, it removes the owner of the policy snapshots.
    async fn is_orphaning(&self, placement: &Placement) -> Result<bool, ApiError> {
        if finalizers::has(placement, removal::ORPHAN) {
            return Ok(true);
        }
        let key = ObjectKey::of(placement);
        let policies = self.world.policies.under(BY_PLACEMENT, &key);
        let latest = policies
            .iter()
            .map(|policy| policy.name_any())
            .max_by_key(|name| names::snapshot_index(&key.name, name));
        let Some(latest) = latest else {
            return Ok(false);
        };
        // The watch of policy snapshots may lag behind that of placements.
        let live =
            get_live::<PolicySnapshot>(self.writer.client(), &key.namespace, &latest).await?;
        Ok(live.is_some_and(|policy| policy.owner_references().is_empty()))
    }

    /// Removes the hub's and KubeFleet's finalizers.
    async fn remove_finalizers(&self, placement: &Placement) -> Result<Next, ApiError> {
        let released = self.writer.remove_finalizers(placement, &FINALIZERS).await;
        released.map(|_| Next::Event)
    }

    /// Records on the bindings that their objects stay if the bindings are deleted, too.
    async fn mark_bindings_abandoned(&self, bindings: &[Arc<Binding>]) -> Result<(), ApiError> {
        for binding in bindings {
            let mut changed = Binding::clone(binding);
            DELETE_STRATEGY.set(&mut changed, Some(&AbandonMarker));
            if changed.metadata != binding.metadata {
                let live = self.writer.replace(&changed).await?;
                self.world.bindings.observe(live);
            }
        }
        Ok(())
    }

    /// Requests the deletion of bindings. Their objects are removed before the bindings disappear. If one request is
    /// rejected, the others are still sent.
    pub(super) async fn delete_bindings(&self, bindings: &[Arc<Binding>]) -> Result<(), ApiError> {
        let mut all = Ok(());
        for binding in bindings
            .iter()
            .filter(|b| b.metadata.deletion_timestamp.is_none())
        {
            let deleted = self.writer.delete(&**binding).await;
            all = all.and(deleted.map(drop));
        }
        all
    }

    /// Reports what the deletion waits for, or returns how long that write is delayed. A status is always written
    /// whole, and it changes whenever a cluster is done (docs/development/design.md#size-of-a-status).
    async fn report_wait_reason(
        &self,
        placement: &Placement,
        bindings: &[Arc<Binding>],
    ) -> Result<Option<Duration>, ApiError> {
        let mut changed = placement.clone();
        let status = changed.status.get_or_insert_default();
        // Nothing updates the entries of clusters during a deletion, so they would name a version that is gone.
        let entries = status.placement_statuses.as_mut().map(std::mem::take);
        let drops_clusters = entries.is_some_and(|it| !it.is_empty());
        let list = status.conditions.get_or_insert_default();
        // Availability and readiness are not updated during deletion, so the old conditions would mislead.
        let available = Stage::Available.placement_type(Scope::of(placement));
        let was = list.len();
        let left = placement_data_retained(Scope::of(placement));
        let outdated = [available, left, condition_types::CHANGE_REQUIRED];
        list.retain(|it| !outdated.contains(&it.type_.as_str()) && !is_summary(it));
        let drops = drops_clusters || list.len() < was;
        if set(list, waiting(placement, bindings), clock::now()) || drops {
            let key = ObjectKey::of(placement);
            if let Some(wait) = self.status_write_delay(&key) {
                return Ok(Some(wait));
            }
            let size = serde_json::to_vec(&changed.status).map_or(0, |text| text.len());
            let own = &self.world.queues.own;
            let _own = changed
                .status
                .as_ref()
                .map(|status| own.begin_write(placement, status));

            let live = self.writer.replace_status(&changed).await?;
            let new = live.status.as_ref();
            self.world.observer.placement_status(placement, new);
            self.world.placements.observe(live);
            self.record_status_write(&key, size, Duration::ZERO);
        }
        Ok(None)
    }
}

/// The Addon whose deletion must be confirmed before the deletion of its placement counts.
fn addon_awaiting_confirmation(placement: &Placement) -> Option<&OwnerReference> {
    let notes = placement.annotations();
    if !notes.contains_key(keys::DELETION_CONFIRMED) || removal::is_confirmed(placement) {
        return None;
    }
    let mut owners = placement.owner_references().iter();
    owners.find(|owner| owner.kind == "Addon")
}

/// The event that a placement is deleted together with its CustomResourceDefinition.
fn crd_deleted_event(placement: &Placement, clusters: usize) -> Transition {
    let clusters = text::count(clusters, "cluster");
    let note = format!(
        "CustomResourceDefinition {} is being deleted, together with all its placements. The resources of this \
         placement stay on {clusters}. To manage them again, install the CustomResourceDefinition and \
         recreate the placement",
        crd_of::<Placement>(&Scope::of(placement))
    );
    Transition::warning(reasons::PLACEMENT_KIND_DELETED, "Keep", note)
}

/// The event that a placement is deleted because its Addon is missing.
fn addon_missing_event(addon: &str, clusters: usize) -> Transition {
    let clusters = text::count(clusters, "cluster");
    let note = format!(
        "The placement belongs to Addon {addon}, which does not exist, and the hub has no record that somebody \
         deleted the Addon. The placed resources stay on {clusters}. To manage them again, recreate the \
         Addon. To delete them and their data: windlass orphans"
    );
    Transition::warning(reasons::ADDON_MISSING, "Keep", note)
}
