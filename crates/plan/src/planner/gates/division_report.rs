//! What the status of a placement says about divided replicas.

use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::conditions::Status;
use windlass_api::placement::PlacementStatus;
use windlass_api::registry::condition_types::REPLICAS_DIVIDED;
use windlass_api::registry::reasons;
use windlass_api::text;
use windlass_status::conditions::find;

use crate::planner::observed_state::ObservedState;

/// Maximum length of the message, in bytes.
const LONGEST: usize = 2048;

/// The reasons of the condition ReplicasDivided, with the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reason {
    /// A workload asks for division, but can't be divided.
    WorkloadRefused,
    /// An autoscaler on a cluster or an override sets a count, too.
    CountConflict,
    /// The rules leave replicas over.
    NoRoom,
    /// Replicas are left over until a cluster recovers or gets a version.
    WaitingForClusters,
    /// Clusters keep replicas until others are available.
    Moving,
    /// The workloads, the class or its rules are unknown, or a write has failed, so counts stay.
    CountsKept,
    /// No replica is available, or a cluster can't run its share.
    Unavailable,
    /// A PodDisruptionBudget allows no disruption of a cluster's share.
    BudgetTooStrict,
    /// No workload asks for division.
    NoWorkload,
    /// A workload asks for division, but the placement has no class with `replicas`.
    NoRules,
    Divided,
}

/// Each reason with its name, the status of the condition, and the state of a placement that is otherwise ready.
const REASONS: [(Reason, &str, Status, Option<State>); 11] = [
    (
        Reason::CountConflict,
        reasons::REPLICA_COUNT_CONFLICT,
        Status::False,
        Some(State::Stalled),
    ),
    (
        Reason::Unavailable,
        reasons::REPLICAS_UNAVAILABLE,
        Status::False,
        Some(State::Reconciling),
    ),
    (
        Reason::BudgetTooStrict,
        reasons::DISRUPTION_BUDGET_NOT_DIVIDED,
        Status::False,
        None,
    ),
    (
        Reason::WorkloadRefused,
        reasons::WORKLOAD_NOT_DIVISIBLE,
        Status::False,
        Some(State::Stalled),
    ),
    (
        Reason::NoRoom,
        reasons::REPLICAS_UNPLACED,
        Status::False,
        Some(State::Stalled),
    ),
    (
        Reason::WaitingForClusters,
        reasons::REPLICAS_WAIT_FOR_CLUSTERS,
        Status::False,
        Some(State::Reconciling),
    ),
    (
        Reason::Moving,
        reasons::REPLICAS_MOVING,
        Status::False,
        Some(State::Reconciling),
    ),
    (
        Reason::CountsKept,
        reasons::REPLICA_COUNTS_KEPT,
        Status::Unknown,
        Some(State::Reconciling),
    ),
    (
        Reason::NoWorkload,
        reasons::NO_DIVIDED_WORKLOAD,
        Status::False,
        None,
    ),
    (
        Reason::NoRules,
        reasons::NO_REPLICA_RULES,
        Status::False,
        None,
    ),
    (
        Reason::Divided,
        reasons::REPLICAS_DIVIDED,
        Status::True,
        None,
    ),
];

/// The state of a placement's division. By default it divides nothing, and has no condition.
#[derive(Debug, Default)]
pub(crate) struct DivisionReport {
    note: Option<(Reason, String)>,
    /// The workloads with replicas that no cluster can run, and their number.
    pub missing: Vec<(String, u32)>,
}

impl DivisionReport {
    pub(crate) fn new(reason: Reason, message: &str) -> Self {
        Self {
            note: Some((reason, text::shortened(message, LONGEST))),
            missing: Vec::new(),
        }
    }

    pub(crate) fn reason(&self) -> Option<Reason> {
        self.note.as_ref().map(|(reason, _)| *reason)
    }

    /// Whether it has a condition with which the placement can be ready.
    pub(crate) fn allows_ready(&self) -> bool {
        REASONS
            .iter()
            .any(|(reason, .., state)| Some(*reason) == self.reason() && state.is_none())
    }

    /// Sets or removes the condition.
    pub(crate) fn write_to(&self, observed: &ObservedState, status: &mut PlacementStatus) {
        let mut list = observed.conditions(status);
        let row = REASONS.iter().find(|row| Some(row.0) == self.reason());
        let Some(((_, reason, status, _), (_, message))) = row.zip(self.note.as_ref()) else {
            return list.remove(REPLICAS_DIVIDED);
        };
        list.put(REPLICAS_DIVIDED, *status, reason, message);
    }
}

/// Why its replicas keep a placement from being ready, according to the condition in its status.
pub(crate) fn readiness_blocker(status: &PlacementStatus) -> Option<Readiness> {
    let condition = find(status.conditions.as_deref()?, REPLICAS_DIVIDED)?;
    let (_, reason, _, state) = REASONS.iter().find(|row| row.1 == condition.reason)?;
    Some(Readiness::new((*state)?, reason, &condition.message))
}
