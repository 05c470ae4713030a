//! Moves of a placement between clusters (docs/reference/failover.md): what the hub records about them, and how users
//! ask for them.

use kube_core::ResourceExt;
use serde::{Deserialize, Serialize};

use crate::registry::keys;
use crate::scoped::Placement;
use crate::words::words;

words! {
    /// Why a placement moves from one cluster to another.
    MoveReason {
        /// The cluster is unhealthy.
        Failover = "Failover",
        /// The cluster that failed is healthy again.
        Return = "Return",
        /// A user has asked for the clusters that the policy would choose now.
        Rebalance = "Rebalance",
        /// An eviction waits until another cluster has the divided replicas.
        Eviction = "Eviction",
    }
}

/// What a binding records about the move that has created it.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Replacement {
    /// Why the binding was created.
    pub reason: MoveReason,
    /// Whether the copy has ever been available. Until then, the move can be cancelled.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_available: bool,
    /// Whether the app had persistent volumes when the move began, or a copy has reported any since.
    /// Their claims may outlast that version.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_volumes: bool,
}

impl Replacement {
    /// The record of a new binding.
    #[must_use]
    pub const fn new(reason: MoveReason) -> Self {
        Self {
            reason,
            was_available: false,
            has_volumes: false,
        }
    }
}

/// A user's request to move a PickN placement.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Rebalance {
    /// The moves that the user has seen and asked for.
    pub moves: Vec<Route>,
    /// The user accepts that new copies start without the data of persistent volumes. The old copies then stay.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_volumes: bool,
}

impl Rebalance {
    /// The request on a placement; none if it has none.
    #[must_use]
    pub fn of(placement: &Placement) -> Option<Result<Self, serde_json::Error>> {
        Some(serde_json::from_str(
            placement.annotations().get(keys::REBALANCE)?,
        ))
    }
}

/// The two clusters of a move.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
pub struct Route {
    /// The cluster that loses its copy.
    pub from: String,
    /// The cluster that gets a copy.
    pub to: String,
}

impl Route {
    /// A move between two clusters.
    #[must_use]
    pub fn new(from: &str, to: &str) -> Self {
        Self {
            from: from.to_owned(),
            to: to.to_owned(),
        }
    }
}

words! {
    /// Condition types of a placement that can move, or that divides replicas.
    MoveCondition {
        /// Present if the class has `failover`. False if a move is needed and can't happen.
        Failover = "Failover",
        /// Present while a rebalance is requested. False if a move can't continue.
        Rebalance = "Rebalance",
    }
}

words! {
    /// Reasons of a [`MoveCondition`].
    MoveState {
        /// No cluster needs a failover.
        NotNeeded = "NotNeeded",
        /// A cluster is unhealthy, but not for long enough.
        Waiting = "Waiting",
        /// The new copy is not available yet, or the old one is not removed yet.
        Moving = "Moving",
        /// Other clusters do the work of a cluster that is or was unhealthy.
        FailedOver = "FailedOver",
        /// The placement can't fail over, because of its type or its apply strategy.
        NotApplicable = "NotApplicable",
        /// Most clusters are unhealthy, so the hub moves nothing.
        FleetUnhealthy = "FleetUnhealthy",
        /// No other cluster can take the placement.
        NoCandidate = "NoCandidate",
        /// The app has persistent volumes.
        HasVolumes = "HasVolumes",
        /// A disruption budget, a window or protection keeps a copy that the move would remove.
        RemovalBlocked = "RemovalBlocked",
        /// The placement, its class or the request has a mistake.
        Blocked = "Blocked",
    }
}
