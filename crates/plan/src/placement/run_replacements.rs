//! What an update run needs to know about clusters that have failed over, and about divided replicas.

use std::collections::BTreeMap;

use kube_core::ResourceExt;
use windlass_api::division::Shares;
use windlass_api::moves::MoveReason;
use windlass_api::names::master_snapshot;
use windlass_api::run::{ClusterStatus, ClusterVersion};
use windlass_api::scoped::{Binding, UpdateRun};
use windlass_rollout::run::{Exceptions, Member};
use windlass_status::runs::{clusters, index_used};

use super::gates::holds::Holds;
use super::picture::Picture;
use super::replicas::keeps_replicas;
use super::slots;
use super::stand_in::overrides_for;
use crate::overrides::resolved::Lists;

/// Gives a replacement the labels of its home, so that it is in the same stage. A rebalance is for good, so its copies
/// keep their own.
pub(super) fn relabel<'a>(picture: &'a Picture, members: &mut [Member<'a>]) {
    for (home, copies) in slots::shared(picture) {
        let home = members.iter().find(|it| it.name == home);
        let Some(labels) = home.map(|it| it.labels) else {
            continue;
        };
        for copy in copies {
            let reason = slots::replacement_of(copy).map(|it| it.reason);
            let member = members
                .iter_mut()
                .find(|it| it.name == copy.spec.target_cluster);
            if let Some(member) = member.filter(|_| reason != Some(MoveReason::Rebalance)) {
                member.labels = labels;
            }
        }
    }
}

/// Adds the clusters that are replaced, that still have replicas to hand over, or that have none.
pub(super) fn note<'a>(holds: &Holds<'a>, run: &UpdateRun, exceptions: &mut Exceptions<'a>) {
    let picture = holds.picture;
    let snapshot =
        index_used(run).map(|index| master_snapshot(&picture.placement.name_any(), index));
    for (lost, replacement) in slots::replaced(picture) {
        let name = replacement.spec.target_cluster.as_str();
        exceptions.replaced.insert(lost);
        let has_version = Some(&replacement.spec.resource_snapshot_name) == snapshot.as_ref();
        if has_version {
            exceptions.updated.insert(name);
        }
        let listed: BTreeMap<&str, _> = clusters(run).map(|it| (&*it.cluster_name, it)).collect();
        if let Some(old) = listed.get(lost).filter(|_| !listed.contains_key(name)) {
            let entry = entry(holds, run, (old, replacement), has_version);
            exceptions.replacements.insert(lost, entry);
        }
    }
    for binding in &picture.bindings {
        let cluster = binding.spec.target_cluster.as_str();
        let Some(Ok(shares)) = Shares::of(binding) else {
            continue;
        };
        if shares.workloads.values().any(|share| share.count == 0) {
            exceptions.without_replicas.insert(cluster);
        }
        if keeps_replicas(holds, binding) {
            exceptions.draining.insert(cluster);
        }
    }
}

/// The entry of a replacement in a run. If it has taken the run's version from the old cluster, its rollback also
/// follows from that cluster.
fn entry(
    holds: &Holds<'_>,
    run: &UpdateRun,
    (old, replacement): (&ClusterStatus, &Binding),
    has_version: bool,
) -> ClusterStatus {
    let route = (&*old.cluster_name, &*replacement.spec.target_cluster);
    let lists_of = |it: &ClusterStatus| Lists {
        cluster: it.cluster_resource_override_snapshots.clone(),
        namespaced: it.resource_override_snapshots.clone(),
    };
    let previous_of = |it: &ClusterVersion| Lists {
        cluster: it.cluster_resource_override_snapshots.clone(),
        namespaced: it.resource_override_snapshots.clone(),
    };
    let previous = old
        .previous
        .as_ref()
        .filter(|_| has_version)
        .map(|previous| {
            let earlier = clusters(run).filter_map(|it| it.previous.as_ref());
            let earlier: Vec<_> = earlier.flat_map(|it| previous_of(it).keys()).collect();
            let lists = overrides_for(holds, &previous_of(previous), route, &earlier);
            ClusterVersion {
                cluster_resource_override_snapshots: lists.cluster,
                resource_override_snapshots: lists.namespaced,
                ..previous.clone()
            }
        });
    let lists = if previous.is_some() {
        Lists::of(&replacement.spec)
    } else {
        let others: Vec<_> = clusters(run).flat_map(|it| lists_of(it).keys()).collect();
        overrides_for(holds, &lists_of(old), route, &others)
    };
    ClusterStatus {
        cluster_name: replacement.spec.target_cluster.clone(),
        cluster_resource_override_snapshots: lists.cluster,
        resource_override_snapshots: lists.namespaced,
        previous,
        ..ClusterStatus::default()
    }
}
