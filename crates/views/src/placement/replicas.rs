//! The replicas that a placement's clusters are asked to run and have available, from their bindings.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use windlass_aggregator::reachable::mark_of;
use windlass_api::binding::BindingState;
use windlass_api::registry::condition_types::REPLICAS_DIVIDED;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::text;
use windlass_plan::binding_status::replicas::Reported;
use windlass_plan::record::{self, shares_of};
use windlass_status::conditions::find;

/// The divided workloads of a placement, sorted by key. It is empty if the placement has none.
#[derive(Serialize, Clone, Debug, Default)]
pub struct Replicas(Vec<WorkloadReplicaCounts>);

#[derive(Serialize, Clone, Debug, Default)]
#[serde(rename_all = "camelCase")]
struct WorkloadReplicaCounts {
    /// The key in the bindings' records.
    workload: String,
    sum: u64,
    /// The part of the sum on clusters whose work others have taken over.
    on_failed_clusters: u64,
    /// The part of the sum on other clusters that are no longer selected.
    on_deselected_clusters: u64,
    clusters: BTreeMap<String, u32>,
    /// The available replicas of the clusters that report them.
    available: BTreeMap<String, u32>,
}

/// Whether the status of a placement says that its bindings may have counts.
#[must_use]
pub fn is_divided(placement: &Placement) -> bool {
    find(placement.conditions(), REPLICAS_DIVIDED).is_some()
}

impl Replicas {
    /// Reads the bindings of one placement. Those that are being deleted or have no version yet run nothing. One with
    /// an unreadable record reports that in its status.
    /// It leaves out the outdated numbers of the clusters that the placement reports as unreachable.
    #[must_use]
    pub fn of_placement<'a>(
        placement: &Placement,
        bindings: impl IntoIterator<Item = &'a Binding>,
    ) -> Self {
        let silent = super::entries(placement)
            .iter()
            .filter(|it| mark_of(it).is_some())
            .filter_map(|it| it.cluster_name.as_deref());
        let silent = BTreeSet::from_iter(silent);
        let mut all: BTreeMap<String, WorkloadReplicaCounts> = BTreeMap::new();
        for binding in bindings {
            let runs = binding.metadata.deletion_timestamp.is_none()
                && !binding.spec.resource_snapshot_name.is_empty();
            let Some(shares) = shares_of(binding).filter(|_| runs) else {
                continue;
            };
            let reported =
                Reported::of(binding).filter(|_| !silent.contains(&*binding.spec.target_cluster));
            for (key, share) in shares.workloads {
                let available = reported.as_ref().and_then(|it| it.get(&key)?.available);
                let (workload, count) = (all.entry(key).or_default(), u64::from(share.count));
                workload.sum += count;
                if record::FAILED_OVER.is_set(binding) {
                    workload.on_failed_clusters += count;
                } else if binding.spec.state == BindingState::Unscheduled {
                    workload.on_deselected_clusters += count;
                }
                let cluster = binding.spec.target_cluster.clone();
                workload
                    .available
                    .extend(available.map(|it| (cluster.clone(), it)));
                workload.clusters.insert(cluster, share.count);
            }
        }
        let named = all
            .into_iter()
            .map(|(workload, rest)| WorkloadReplicaCounts { workload, ..rest });
        Self(named.collect())
    }

    /// Whether no cluster has a count.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// One sentence with the sum of each workload.
    pub fn sums(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(WorkloadReplicaCounts::text)
    }

    /// Those of [`Self::sums`] that include clusters which have failed over or are no longer selected.
    pub(crate) fn sums_with_leftovers(&self) -> impl Iterator<Item = String> {
        let all = self.0.iter();
        all.filter(|it| it.on_failed_clusters + it.on_deselected_clusters > 0)
            .map(WorkloadReplicaCounts::text)
    }

    /// The heading of the column. It names the workloads if there are several.
    #[must_use]
    pub fn heading(&self, title: &str) -> String {
        let names = self
            .0
            .iter()
            .filter_map(|it| it.workload.rsplit('/').next());
        match self.0.len() {
            0 | 1 => title.to_owned(),
            _ => format!("{title} ({})", Vec::from_iter(names).join(", ")),
        }
    }

    /// The available and the assigned replicas of a cluster, in the order of [`Self::sums`].
    #[must_use]
    pub fn cell(&self, cluster: &str) -> String {
        let count = |workload: &WorkloadReplicaCounts| match (
            workload.clusters.get(cluster),
            workload.available.get(cluster),
        ) {
            (Some(count), Some(available)) => format!("{available}/{count}"),
            (Some(count), None) => count.to_string(),
            (None, _) => "-".to_owned(),
        };
        Vec::from_iter(self.0.iter().map(count)).join(", ")
    }
}

impl WorkloadReplicaCounts {
    fn text(&self) -> String {
        let (kind, name) = self.workload.split_once('/').unwrap_or_default();
        let kind = kind.split_once('.').map_or(kind, |(kind, _)| kind);
        let used = self.clusters.values().filter(|count| **count > 0).count();
        let sum = format!(
            "{kind} {}: {} on {}",
            name.trim_start_matches('/'),
            text::count(usize::try_from(self.sum).unwrap_or(usize::MAX), "replica"),
            text::count(used, "cluster")
        );
        let parts = [
            (self.on_failed_clusters, "have failed over"),
            (self.on_deselected_clusters, "are no longer selected"),
        ];
        let parts = parts.into_iter().filter(|(count, _)| *count > 0);
        let parts = parts.map(|(count, state)| format!("{count} of them on clusters that {state}"));
        let available: u64 = self.available.values().map(|it| u64::from(*it)).sum();
        let least = if self.available.len() < self.clusters.len() {
            "at least "
        } else {
            ""
        };
        let available =
            (!self.available.is_empty()).then(|| format!("{least}{available} available"));
        Vec::from_iter(std::iter::once(sum).chain(parts).chain(available)).join(", ")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::placement::of_clusters;
    use crate::testing::placements::{condition, rolling};
    use windlass_api::registry::keys::{FAILED_OVER, REPLICAS};

    fn binding(cluster: &str, count: u32, state: BindingState, mark: &str) -> Binding {
        let record =
            json!({"serial": 1, "workloads": {"Deployment.apps/shop/web": {"count": count}}});
        let mut binding = Binding::new(cluster, windlass_api::binding::BindingSpec::default());
        binding.spec.target_cluster = cluster.to_owned();
        binding.spec.resource_snapshot_name = "web-0-snapshot".to_owned();
        binding.spec.state = state;
        let annotations = [(REPLICAS, record.to_string()), (mark, String::new())];
        binding.metadata.annotations = Some(annotations.map(|(k, v)| (k.to_owned(), v)).into());
        binding
    }

    #[test]
    fn status_shows_counts_their_sum_and_the_conditions_of_moves() {
        let bindings = [
            binding("east", 6, BindingState::Bound, FAILED_OVER),
            binding("west", 10, BindingState::Bound, ""),
            binding("north", 2, BindingState::Unscheduled, ""),
            binding("south", 0, BindingState::Bound, ""),
        ];
        let mut placement = rolling();
        let conditions = placement.status.as_mut().unwrap().conditions.as_mut();
        let failover = condition("Failover", "False", "NoCandidate", "no cluster fits");
        conditions
            .unwrap()
            .push(serde_json::from_value(failover).unwrap());
        let now = "2026-01-01T00:05:00Z".parse().unwrap();
        let text = of_clusters(
            &placement,
            now,
            None,
            None,
            &Replicas::of_placement(&placement, &bindings),
        );
        for expected in [
            "  Failover=False (NoCandidate) for 5m: no cluster fits\n",
            "  Deployment shop/web: 18 replicas on 3 clusters, 6 of them on clusters that have failed over, \
             2 of them on clusters that are no longer selected\n",
            "CLUSTER        VERSION   REPLICAS   STATE",
            "west           2         10         Available",
            "(none found)   -         -          Scheduled=False",
        ] {
            assert!(text.contains(expected), "{expected}\n{text}");
        }
    }
}
