//! Finds where an app runs whose placement was restored without its bindings. The hub sees that only in push mode.

use std::collections::BTreeSet;
use std::time::Duration;

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::health::healthy_since;
use windlass_api::placement::PlacementType;
use windlass_api::scoped::Placement;
use windlass_cluster::clock;
use windlass_plan::works::names::parent;

use super::{DeliveryKind, Members};
use crate::caches::BY_PLACEMENT;

/// How long a cluster may take to list its AppliedWorks after it has joined, or after the start of the hub.
const FIRST_LIST: Duration = Duration::from_secs(5);

impl Members {
    /// The clusters that run the app of an earlier placement with this name.
    pub(crate) fn clusters_with_orphan(&self, placement: &Placement) -> BTreeSet<String> {
        let parent = parent(ObjectKey::of(placement), |key| {
            self.world.placements.get(key).is_some()
        });
        let uid = placement.uid().unwrap_or_default();
        let all = self.connections.iter();
        all.filter(|it| it.member.runs_earlier_placement(&parent, &uid))
            .map(|it| it.key().clone())
            .collect()
    }

    /// Whether a placement must wait with its first picks. It would otherwise get the clusters that connect first.
    pub(crate) fn may_find_orphan_soon(&self, placement: &Placement) -> bool {
        let policy = placement.spec.policy.as_ref();
        if policy.and_then(|it| it.placement_type) != Some(PlacementType::PickN)
            || self
                .world
                .bindings
                .count_by_parent(BY_PLACEMENT, &ObjectKey::of(placement))
                > 0
        {
            return false;
        }
        let is_starting = clock::monotonic() < self.started + FIRST_LIST;
        self.world.clusters.list().iter().any(|cluster| {
            let created = cluster.creation_timestamp();
            let is_new = created
                .is_some_and(|it| clock::now().duration_since(it.0).unsigned_abs() < FIRST_LIST);
            let is_listed = || {
                self.get(&cluster.name_any())
                    .is_some_and(|it| it.has_listed_works())
            };
            (is_starting || is_new)
                && self.delivery_kind(cluster) == DeliveryKind::Push
                && !(is_listed() && healthy_since(cluster).is_some())
        })
    }
}
