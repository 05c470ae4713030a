//! Lets a placement that Argo CD renames have its predecessor's objects ([`windlass_plan::renames`]).
//!
//! The apply engine takes them itself. KubeFleet's agent takes only those of a Work that no longer exists, so there the
//! predecessor gives up its Works.

use std::collections::{BTreeSet, HashSet};

use windlass_api::ObjectKey;
use windlass_api::gitops::{GitOpsTool, SyncUnit};
use windlass_api::placement::WhenToTakeOver;
use windlass_api::scoped::{Binding, Placement};
use windlass_cluster::{ApiError, clock};
use windlass_objects::parent::Parent;
use windlass_plan::{removal, renames};
use windlass_status::defaults::EffectiveApply;

use super::{Delivery, PreparedDelivery, placement_key_of};
use crate::caches::BY_CLUSTER;
use crate::caches::scoped::get_live;

impl Delivery {
    /// The placements on a binding's cluster that Argo CD is renaming to this one.
    pub(super) async fn predecessors(
        &self,
        binding: &Binding,
        placement: &Placement,
    ) -> Result<Vec<Parent>, ApiError> {
        if !renames::may_have_predecessors(&placement.metadata, binding, clock::now()) {
            return Ok(Vec::new());
        }
        let (own, cluster) = (ObjectKey::of(placement), &binding.spec.target_cluster);
        let mut found = BTreeSet::new();
        for other in self.world.bindings.by_index(BY_CLUSTER, cluster) {
            let key = placement_key_of(&other);
            let older = self.world.placements.get(&key);
            if older.is_some_and(|it| {
                renames::may_succeed(&placement.metadata, &it.metadata)
                    && renames::has_same_rules(placement, &it)
            }) {
                let new = self
                    .contents
                    .catalog(&own, &binding.spec.resource_snapshot_name)
                    .await?;
                let old = self
                    .contents
                    .catalog(&key, &other.spec.resource_snapshot_name)
                    .await?;
                found.extend(renames::is_same_app(&new, &old).then_some(key));
            }
        }
        // The cache has no field managers.
        if !found.is_empty() && GitOpsTool::of(&placement.metadata) != Some(GitOpsTool::ArgoCd) {
            let live =
                get_live::<Placement>(self.writer.client(), &own.namespace, &own.name).await?;
            if live.and_then(|it| GitOpsTool::of(&it.metadata)) != Some(GitOpsTool::ArgoCd) {
                found.clear();
            }
        }
        for old in found.iter().filter_map(|it| self.world.placements.get(it)) {
            self.world.queues.log.add_rename(&old, &own);
        }
        Ok(found
            .into_iter()
            .map(|it| self.parent_of(cluster, it))
            .collect())
    }

    /// With KubeFleet's agent: deletes the Works without their objects while a successor is about to take those, and
    /// returns the successor.
    pub(super) async fn yield_to_successor(
        &self,
        sending: &PreparedDelivery<'_>,
    ) -> Result<Option<ObjectKey>, ApiError> {
        let (own, cluster) = (
            &sending.content.placement,
            &sending.binding.spec.target_cluster,
        );
        for predecessor in &sending.predecessors {
            for binding in self.world.bindings_to(&predecessor.placement, cluster) {
                self.world.queues.bindings.add(ObjectKey::of(&*binding));
            }
        }
        let successor = self.unchanged_successor(sending).await?;
        let works = self.world.pull.works_of(cluster, own);
        if successor.is_some() && !works.is_empty() {
            self.pull.abandon_all(&works).await?;
            self.wake_other_bindings(cluster, own);
        }
        Ok(successor)
    }

    /// A successor that has all objects as they are. With this agent, a change would reach all clusters at once.
    async fn unchanged_successor(
        &self,
        sending: &PreparedDelivery<'_>,
    ) -> Result<Option<ObjectKey>, ApiError> {
        let (own, spec) = (&sending.content.placement, &sending.binding.spec);
        let takes_over = EffectiveApply::of(spec.apply_strategy.as_ref()).when_to_take_over;
        if SyncUnit::presumed_application(&sending.placement.metadata).is_none()
            || takes_over == WhenToTakeOver::Never
        {
            return Ok(None);
        }
        let all = self
            .world
            .bindings
            .by_index(BY_CLUSTER, &spec.target_cluster);
        for other in removal::selected(&all) {
            let key = placement_key_of(other);
            let placement = self.world.placements.get(&key);
            let Some(placement) = placement.filter(|it| it.metadata.deletion_timestamp.is_none())
            else {
                continue;
            };
            let predecessors = self.predecessors(other, &placement).await?;
            if predecessors.iter().any(|it| it.placement == *own)
                && self.places_same(other, sending).await?
            {
                return Ok(Some(key));
            }
        }
        Ok(None)
    }

    /// Whether another binding places all objects of a version as they are.
    pub(super) async fn places_same(
        &self,
        other: &Binding,
        sending: &PreparedDelivery<'_>,
    ) -> Result<bool, ApiError> {
        let namespace = placement_key_of(other).namespace;
        let master = ObjectKey::namespaced(&namespace, &other.spec.resource_snapshot_name);
        let content = self.contents.get(&master).await?;
        let Some(Ok(theirs)) = content.map(|it| self.apply_overrides(other, &it).manifests) else {
            return Ok(false);
        };
        let digests: HashSet<_> = theirs.iter().map(|it| it.digest).collect();
        Ok(sending
            .manifests
            .iter()
            .all(|it| digests.contains(&it.digest)))
    }
}
