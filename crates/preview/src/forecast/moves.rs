//! Failovers, other moves and divided replicas in a preview.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::Client;
use serde::Serialize;
use windlass_api::moves::{MoveReason, Route};
use windlass_api::scoped::Binding;
use windlass_api::text;
use windlass_cluster::ApiError;
use windlass_plan::move_plan::Step;
use windlass_plan::planner::moves;
use windlass_plan::record::shares_of;

use super::gates::GateState;
use super::{HubState, stored};

/// The moves that would happen if the health of all clusters stays as it is, and the replicas after them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Moves {
    /// The steps of the moves, in order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub moves: Vec<Move>,
    /// The divided workloads, sorted by key.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub replicas: Vec<Replicas>,
}

/// The start or the end of a move.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Move {
    /// `Started`, `Finished` or `Cancelled`.
    pub phase: &'static str,
    /// Why the placement moves.
    pub reason: MoveReason,
    /// The cluster that it moves from.
    pub from: String,
    /// The cluster that it moves to; none if the other clusters share the replicas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// How long timers delay the step. The time that clusters need to become ready is unknown.
    pub in_seconds: i64,
    /// The sentence that its event would have.
    pub message: String,
}

/// The replicas of a divided workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Replicas {
    /// The workload's [`windlass_api::division::workload_key`].
    pub workload: String,
    /// The clusters that have a share before or after.
    pub clusters: Vec<Count>,
}

/// The share of one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Count {
    /// Name of the cluster.
    pub name: String,
    /// Its share now; none if it has none, also if it runs the workload undivided.
    pub before: Option<u32>,
    /// Its share at the end.
    pub after: Option<u32>,
    /// Whether the cluster doesn't answer, so that its replicas may not run.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unhealthy: bool,
}

impl Move {
    pub(super) fn of(step: Step, in_seconds: i64) -> Self {
        Self {
            phase: step.phase.as_str(),
            reason: step.reason,
            from: step.from,
            to: step.to,
            in_seconds,
            message: step.message,
        }
    }
}

/// The counts that a binding asks its cluster to run, by workload.
pub(super) fn replica_counts(binding: &Binding) -> BTreeMap<String, u32> {
    let runs = binding.metadata.deletion_timestamp.is_none()
        && !binding.spec.resource_snapshot_name.is_empty();
    let shares = shares_of(binding).filter(|_| runs);
    let all = shares.into_iter().flat_map(|shares| shares.workloads);
    all.map(|(key, share)| (key, share.count)).collect()
}

/// Compares the shares in two states of a placement's bindings.
pub(super) fn replica_changes(
    before: &[Arc<Binding>],
    after: &[Arc<Binding>],
    unhealthy: &BTreeSet<String>,
) -> Vec<Replicas> {
    let mut all: BTreeMap<String, BTreeMap<&String, Count>> = BTreeMap::new();
    let earlier = before.iter().map(|binding| (binding, false));
    for (binding, is_after) in earlier.chain(after.iter().map(|binding| (binding, true))) {
        let cluster = &binding.spec.target_cluster;
        for (workload, number) in replica_counts(binding) {
            let count = all.entry(workload).or_default().entry(cluster).or_default();
            count.name.clone_from(cluster);
            count.unhealthy = unhealthy.contains(cluster);
            match is_after {
                true => count.after = Some(number),
                false => count.before = Some(number),
            }
        }
    }
    let sorted = |(workload, counts): (String, BTreeMap<&String, Count>)| {
        let mut clusters: Vec<Count> = counts.into_values().collect();
        clusters.sort_by(|a, b| text::natural_order(&a.name, &b.name));
        Replicas { workload, clusters }
    };
    all.into_iter().map(sorted).collect()
}

/// The moves to the clusters that the placement's policy would choose now, or why it can't be rebalanced.
///
/// # Errors
/// The hub did not answer.
pub async fn rebalance(
    client: &Client,
    live: &mut HubState,
    gates: &GateState,
    allow_volumes: bool,
) -> Result<Result<Vec<Route>, String>, ApiError> {
    stored::read_move_inputs(client, live).await?;
    live.picture.read_gates(gates);
    Ok(moves::rebalance(&live.picture, allow_volumes))
}
