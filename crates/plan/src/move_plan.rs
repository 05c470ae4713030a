//! What a plan decides about failovers and other moves, besides its bindings.

use std::collections::BTreeSet;

use windlass_api::moves::MoveReason;

/// The moves of a placement in one plan.
#[derive(Clone, Debug, Default)]
pub struct MovePlan {
    /// The steps that the plan's writes of bindings take.
    pub steps: Vec<Step>,
    /// The unhealthy clusters that need the condition `condition_types::FAILOVER_ALLOWED`.
    pub unhealthy: BTreeSet<String>,
    /// The clusters whose next heartbeat must trigger a plan.
    pub awaits_contact: BTreeSet<String>,
    /// Whether the annotation `keys::REBALANCE` must be removed from the placement.
    pub ends_rebalance: bool,
}

/// The start or the end of a move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// What happens to the move.
    pub phase: Phase,
    /// Why the placement moves.
    pub reason: MoveReason,
    /// The cluster that the placement moves from.
    pub from: String,
    /// The cluster that it moves to; none if the other clusters share the replicas.
    pub to: Option<String>,
    /// Name of the binding whose write takes the step.
    pub binding: String,
    /// A sentence for events and notifications.
    pub message: String,
}

/// What happens to a move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// The move starts.
    Started,
    /// The move has reached its goal.
    Finished,
    /// The move is no longer needed.
    Cancelled,
}

impl Phase {
    /// The word in metrics and previews.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Started => "Started",
            Self::Finished => "Finished",
            Self::Cancelled => "Cancelled",
        }
    }
}
