//! What an update run changes, for those who approve it.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use windlass_api::names::master_snapshot_index;
use windlass_api::scoped::{Placement, UpdateRun};
use windlass_status::runs::{clusters, index_used};
use windlass_views::placement::entries;
use windlass_views::run::has_ended;

/// How many diffs a run's page links to.
const MAX_DIFFS: usize = 3;

/// The versions that a run replaces, the most common first. A run records a cluster's version only when it gets
/// there, so the placement's status has those of the others.
pub(crate) fn replaced_versions(run: &UpdateRun, placement: Option<&Placement>) -> Vec<u64> {
    let listed = placement.filter(|_| !has_ended(run)).map(entries);
    let mut now = BTreeMap::new();
    now.extend(listed.unwrap_or_default().iter().filter_map(|entry| {
        let index: u64 = entry.observed_resource_index.as_ref()?.parse().ok()?;
        Some((entry.cluster_name.as_deref()?, index))
    }));
    let before = clusters(run).filter_map(|cluster| match &cluster.previous {
        Some(had) => master_snapshot_index(
            &run.spec.placement_name,
            had.resource_snapshot_name.as_deref()?,
        ),
        None => now.get(&*cluster.cluster_name).copied(),
    });
    let (target, mut counts) = (index_used(run), BTreeMap::<u64, usize>::new());
    for index in before.filter(|it| Some(*it) != target) {
        *counts.entry(index).or_default() += 1;
    }
    let mut all = Vec::from_iter(counts.keys().rev().copied());
    all.sort_by_cached_key(|index| Reverse(counts.get(index)));
    all.truncate(MAX_DIFFS);
    all
}
