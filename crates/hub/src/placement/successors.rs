//! What a placement passes on when it is deleted: the clusters with its data, and its unfinished removals.

use std::collections::BTreeSet;
use std::sync::Arc;

use kube::ResourceExt;
use windlass_aggregator::reachable::unreachable_since;
use windlass_api::ObjectKey;
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement};
use windlass_cluster::ApiError;
use windlass_cluster::error::none_if_refused;
use windlass_objects::deletion::Cause;
use windlass_plan::left_apps::{self, AppIdentity};
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::removal::{self, deleted_placement};

use super::actor::Actor;

impl Actor {
    /// Call it before a removal begins, which changes what the bindings say about data.
    pub(super) async fn record_clusters_with_data(
        &self,
        placement: &Placement,
        bindings: &[Arc<Binding>],
    ) -> Result<(), ApiError> {
        let Some(deleted) = &placement.metadata.deletion_timestamp else {
            return Ok(());
        };
        let has_begun = removal::is_confirmed(placement)
            && bindings
                .iter()
                .all(|it| it.metadata.deletion_timestamp.is_some());
        let deletes_data =
            |it: &Arc<Binding>| removal::deletes_data(Cause::PlacementDeleted, placement, it, None);
        if has_begun || !left_apps::picks_some(placement) || bindings.iter().any(deletes_data) {
            return Ok(());
        }
        for (cluster, app) in self.copies_with_data(&ObjectKey::of(placement)).await? {
            let cluster = self.world.cluster(&cluster);
            let changed = cluster.and_then(|it| app.recorded_on(&it, deleted.0.as_second()));
            // A policy that refuses the record must not stop the deletion.
            if let Some(changed) = changed
                && let Some(live) = none_if_refused(self.writer.replace(&changed).await)?
            {
                self.world.clusters.observe(live);
            }
        }
        Ok(())
    }

    /// For the first picks of a placement: the clusters on which its predecessor has data, or has left some.
    pub(super) async fn clusters_of_predecessor(
        &self,
        observed: &ObservedState,
    ) -> Result<BTreeSet<String>, ApiError> {
        let placement = &observed.placement;
        // A predecessor of the same name may have left a deleted binding.
        let mut bindings = observed.bindings.iter();
        if !left_apps::picks_some(placement)
            || bindings.any(|it| it.metadata.deletion_timestamp.is_none())
        {
            return Ok(BTreeSet::new());
        }
        let mut others = self.world.placements.list();
        others.retain(|it| left_apps::may_replace(placement, it));
        let mut copies = Vec::new();
        for other in others {
            copies.extend(self.copies_with_data(&ObjectKey::of(&*other)).await?);
        }
        // A record precedes the end of its bindings, so it is read after them.
        let mut recording = self.world.clusters.list();
        recording.retain(|it| it.annotations().contains_key(keys::LEFT_APPS));
        if copies.is_empty() && recording.is_empty() {
            return Ok(BTreeSet::new());
        }
        let own = AppIdentity::of(
            &self
                .contents
                .catalog_of(&observed.key(), &observed.manifests),
        );
        copies.retain(|(_, app)| app.overlaps(&own));
        let mut clusters = BTreeSet::from_iter(copies.into_iter().map(|(cluster, _)| cluster));
        let recorded = own.clusters_in(&recording, observed.now);
        // A record of other clusters is from before the app has moved.
        if clusters.is_empty() || clusters.is_subset(&recorded) {
            clusters = recorded;
        }
        Ok(clusters)
    }

    async fn copies_with_data(
        &self,
        placement: &ObjectKey,
    ) -> Result<Vec<(String, AppIdentity)>, ApiError> {
        let mut copies = Vec::new();
        for binding in self.world.bindings_of(placement) {
            if left_apps::has_data(&binding) {
                let snapshot = &binding.spec.resource_snapshot_name;
                let version = self.contents.catalog(placement, snapshot).await?;
                copies.push((
                    binding.spec.target_cluster.clone(),
                    AppIdentity::of(&version),
                ));
            }
        }
        Ok(copies)
    }

    /// Lets the bindings finish a deletion alone if all their clusters are unreachable, and returns whether it
    /// has. A GitOps tool may create the successor only after the deletion, and until then the app is down everywhere.
    pub(super) async fn leave_removals_to_bindings(
        &self,
        placement: &Placement,
        bindings: &[Arc<Binding>],
    ) -> Result<bool, ApiError> {
        let can_wait_alone = |binding: &Arc<Binding>| {
            let cluster = self.world.cluster(&binding.spec.target_cluster);
            binding.metadata.deletion_timestamp.is_some()
                && cluster.is_some_and(|it| unreachable_since(&it).is_some())
                // A successor would start an empty copy elsewhere, while this one may still serve.
                && !(left_apps::picks_some(placement) && left_apps::has_data(binding))
        };
        if !bindings.iter().all(can_wait_alone) {
            return Ok(false);
        }
        let key = ObjectKey::of(placement);
        let newest = self.world.groups_of(&key).newest().unwrap_or_default();
        let latest = self.contents.catalog(&key, &newest.name).await?;
        let kept = latest.kept_objects();
        // One that has the record may be from an earlier placement of this name.
        let unrecorded = bindings
            .iter()
            .filter(|it| deleted_placement::deleted_placement_of(it).is_none());
        for binding in unrecorded {
            let changed = deleted_placement::with_deleted_placement(binding, placement, &kept);
            self.world
                .bindings
                .observe(self.writer.replace(&changed).await?);
        }
        Ok(true)
    }
}
