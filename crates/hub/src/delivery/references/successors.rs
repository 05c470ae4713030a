//! Gives all objects of an app that leaves a cluster to the placement that continues it there
//! (docs/reference/deletion.md#renames).

use std::collections::BTreeSet;

use windlass_api::ObjectKey;
use windlass_cluster::ApiError;
use windlass_member::wants::Wants;
use windlass_objects::deletion::Want;
use windlass_objects::deletion::facts::HubFacts;
use windlass_objects::manifest::ManifestId;
use windlass_plan::works::agent::DeliveryKind;
use windlass_plan::{removal, renames};

use super::{DropTrigger, HubWants, placement_key_of};
use crate::caches::BY_CLUSTER;

impl HubWants {
    /// Lets the successor want the objects that nobody else does, and continue the log of a deleted placement.
    pub(super) async fn add_successor(
        &self,
        ids: &[ManifestId],
        all: &mut [HubFacts],
    ) -> Result<(), ApiError> {
        if !matches!(self.occasion, DropTrigger::Removal(_)) {
            return Ok(());
        }
        let successors = self.successors().await?;
        if let Some(old) = &self.deleted {
            let log = &self.delivery.world.queues.log;
            successors.iter().for_each(|new| log.add_rename(old, new));
        }
        // KubeFleet's agent would never delete an object that no Work of the successor has had.
        let kind = self.delivery.delivery_kind_of(&self.binding);
        let can_inherit = kind.is_some_and(|it| it != DeliveryKind::KubeFleetAgent);
        let Some(successor) = successors.first().filter(|_| can_inherit) else {
            return Ok(());
        };
        for (id, facts) in ids.iter().zip(all) {
            if renames::goes_to_successor(id, facts, self.protection()) {
                facts.wants.push(Want::Wanted(successor.clone()));
            }
        }
        Ok(())
    }

    /// The placements that select this cluster, and have the same app. A tenant succeeds only within its namespace.
    async fn successors(&self) -> Result<BTreeSet<ObjectKey>, ApiError> {
        let (world, contents) = (&self.delivery.world, &self.delivery.contents);
        let old = contents
            .catalog(&self.placement, &self.last_snapshot())
            .await?;
        let bindings = world.bindings.by_index(BY_CLUSTER, self.cluster());
        let continues = |key: &ObjectKey| {
            let placement = world.placements.get(key);
            placement.filter(|it| renames::may_continue(it, &old))?;
            let new = contents.selected_objects(key, &*world.decisions.last(key)?)?;
            Some(renames::is_same_app(&new, &old))
        };
        let mut found =
            BTreeSet::from_iter(removal::selected(&bindings).map(|it| placement_key_of(it)));
        found.retain(|key| {
            *key != self.placement
                && key.namespace == self.placement.namespace
                && continues(key) == Some(true)
        });
        Ok(found)
    }

    /// A cluster that still waits for its first version may have objects from an earlier hand-over.
    fn last_snapshot(&self) -> String {
        let newest = || self.delivery.world.groups_of(&self.placement).newest();
        match self.binding.spec.resource_snapshot_name.as_str() {
            "" => newest().unwrap_or_default().name.to_string(),
            name => name.to_owned(),
        }
    }
}
