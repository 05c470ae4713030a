//! What the waiting clusters of a rolling update are about to get. A cluster that fails without any of that says nothing
//! against it, and must not keep a fix from them.

use std::collections::HashSet;

use windlass_api::ObjectKey;

use super::cluster::ClusterPlan;
use super::gates::hold::RolloutHold;
use super::version::ResolvedVersion;

#[derive(Default)]
pub(super) struct PendingChanges<'a> {
    /// The digest of the latest version, with all its overrides.
    latest: &'a str,
    snapshots: HashSet<&'a str>,
    added_overrides: HashSet<ObjectKey>,
    removed_overrides: HashSet<ObjectKey>,
    /// A cluster gets another apply strategy, or has a copy whose version is unknown.
    has_others: bool,
    /// A waiting cluster may serve.
    has_something_to_lose: bool,
}

impl<'a> PendingChanges<'a> {
    /// From each waiting cluster, and its next version.
    pub(super) fn of<'c: 'a>(
        latest: &'a str,
        waiting: impl Iterator<Item = (&'a ClusterPlan<'c>, &'a ResolvedVersion)>,
    ) -> Self {
        let mut all = Self {
            latest,
            ..Self::default()
        };
        for (cluster, next) in waiting {
            all.has_something_to_lose |= cluster.stored.is_some_and(|it| !it.is_down());
            match cluster.version_after_plan() {
                Some(has) => all.add(has, next),
                None => all.has_others |= cluster.has_found_copy(),
            }
        }
        all
    }

    fn add(&mut self, has: &ResolvedVersion, next: &'a ResolvedVersion) {
        if has.snapshot != next.snapshot {
            self.snapshots.insert(&next.snapshot);
        }
        let (before, after) = (has.overrides.keys(), next.overrides.keys());
        let added = after.iter().filter(|it| !before.contains(it));
        self.added_overrides.extend(added.cloned());
        // An edited override has a new snapshot, which counts as added.
        if after.len() < before.len() {
            let removed = before.into_iter().filter(|it| !after.contains(it));
            self.removed_overrides.extend(removed);
        }
        self.has_others |= has.apply != next.apply;
    }

    /// One change can be a different override or label for each cluster. So a cluster counts as trying it if it was
    /// updated in this rollout, or has not been available since its last update.
    fn is_on_trial(&self, cluster: &ClusterPlan<'_>) -> bool {
        let Some((turn, stored)) = cluster.record.bake.as_ref().zip(cluster.stored) else {
            return false;
        };
        let has_broken_later = stored.binding.state().was_available && stored.is_status_current();
        self.has_something_to_lose && (turn.version == self.latest || !has_broken_later)
    }

    /// Whether a cluster may have got any of these changes. During a pause, clusters only go back.
    pub(super) fn are_tried_by(&self, cluster: &ClusterPlan<'_>) -> bool {
        let has_stayed =
            cluster.holds.contains(&RolloutHold::Paused) && cluster.record.rolled_back.is_none();
        let Some(has) = cluster.version_after_plan().filter(|_| !has_stayed) else {
            return false;
        };
        self.has_others
            || self.is_on_trial(cluster)
            || self.snapshots.contains(has.snapshot.as_str())
            || self.has_changed_override(&has.overrides.keys())
    }

    fn has_changed_override(&self, own: &[ObjectKey]) -> bool {
        own.iter().any(|it| self.added_overrides.contains(it))
            || self.removed_overrides.iter().any(|it| !own.contains(it))
    }
}
