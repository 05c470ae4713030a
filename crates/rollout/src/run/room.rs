//! Checks whether a run will fit into one object, whatever happens.
//!
//! etcd rejects objects over 1.5 MiB. A run that exceeds that in the middle could record nothing more, so such a run
//! is not started.

use std::collections::BTreeMap;

use jiff::Timestamp;
use windlass_api::binding::BindingSpec;
use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::raw::stored_size;
use windlass_api::run::{
    ClusterStatus, FailureThreshold, OnExceeded, UpdateRunStatus, compressed_size,
};
use windlass_api::scoped::UpdateRun;
use windlass_status::runs::stages;

use super::stamp::{ConditionStamp, RunConditionList};
use super::view::version_of;

/// Maximum number of clusters, including those that the run removes. Each step rewrites all their entries.
const CLUSTERS: usize = 4_500;
/// Maximum size of the entries of clusters without their messages, compressed, in bytes. The rest of the 1.5 MiB is for
/// messages, for clusters that join, and for data that exists only once.
const ENTRIES: usize = 1_000_000;
/// Maximum total size of messages about single clusters in one direction, in bytes.
const MESSAGES: usize = 130_000;
/// How many bytes timestamps and differing conditions add to a compressed entry.
const VARIETY: usize = 24;
/// Below this size, entries fit even if they don't shrink, so there is no need to compress them.
const SMALL: usize = 100_000;

/// Maximum length of a message about one cluster in a run with `total` clusters, in bytes of JSON.
pub(crate) fn max_cluster_message_size(total: usize) -> usize {
    (MESSAGES / total.max(1)).clamp(32, 256)
}

/// Whether a run's status has room for all possible results of its clusters. `has` returns what the cluster of that
/// name asks for now.
pub(crate) fn fits_in_one_object(
    run: &UpdateRun,
    status: &UpdateRunStatus,
    has: &BTreeMap<&str, &BindingSpec>,
) -> bool {
    let entries = [final_cluster_entries(status, has)];
    let clusters = entries[0].len();
    let needed =
        || max_entries_per_cluster(run, status) * (compressed_size(&entries) + VARIETY * clusters);
    clusters <= CLUSTERS && (stored_size(&entries) <= SMALL || needed() <= ENTRIES)
}

/// The entries of all clusters after their update.
fn final_cluster_entries(
    status: &UpdateRunStatus,
    has: &BTreeMap<&str, &BindingSpec>,
) -> Vec<ClusterStatus> {
    let apply = status.applied_strategy.clone().unwrap_or_default();
    let conditions = updated_cluster_conditions();
    let updated = |cluster: &ClusterStatus| ClusterStatus {
        previous: has
            .get(&*cluster.cluster_name)
            .map(|has| version_of(has, &apply)),
        conditions: conditions.clone(),
        ..cluster.clone()
    };
    stages(status)
        .flat_map(|stage| &stage.clusters)
        .map(updated)
        .collect()
}

/// How many entries a cluster may get. An entry in a rollback has at most the same content.
fn max_entries_per_cluster(run: &UpdateRun, status: &UpdateRunStatus) -> usize {
    if may_roll_back(run, status) { 2 } else { 1 }
}

/// The conditions of a cluster that was updated.
fn updated_cluster_conditions() -> RunConditionList {
    let stamp = ConditionStamp {
        generation: Some(1),
        now: Timestamp::UNIX_EPOCH,
    };
    let mut list = None;
    for (type_, reason) in [
        (RunCondition::Started, RunReason::ClusterUpdatingStarted),
        (RunCondition::Succeeded, RunReason::ClusterUpdatingSucceeded),
    ] {
        stamp.set(&mut list, type_, Status::True, reason, "");
    }
    list
}

/// Whether clusters may be rolled back.
fn may_roll_back(run: &UpdateRun, status: &UpdateRunStatus) -> bool {
    let strategy = status.strategy_snapshot.iter();
    let stages = strategy.flat_map(|strategy| &strategy.stages);
    let mut thresholds = stages
        .filter_map(|stage| stage.failure_threshold.as_ref())
        .chain(&run.spec.failure_threshold);
    thresholds
        .any(|threshold: &FailureThreshold| threshold.on_exceeded == Some(OnExceeded::Rollback))
}
