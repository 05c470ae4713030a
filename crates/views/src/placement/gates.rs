//! A placement's class and dependencies, and what they hold back. Only the hub evaluates them; this reads its status.

use serde::Serialize;
use windlass_aggregator::readiness::Readiness;
use windlass_api::Condition;
use windlass_api::class::{GateCondition, GateReason, class_of, dependencies_of};
use windlass_api::moves::MoveCondition;
use windlass_api::registry::condition_types::REPLICAS_DIVIDED;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::Placement;
use windlass_status::conditions::find;

/// Reasons of Ready while the hub has not decided about a new version.
const UNDECIDED: [&str; 2] = [reasons::ROLLOUT_PENDING, reasons::SNAPSHOT_PENDING];

/// The gates of a placement. Without a class and dependencies, all fields are empty.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Gates<'a> {
    /// Name of the PlacementClass.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub class: Option<&'a str>,
    /// The placements and Addons that the placement depends on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub depends_on: Vec<&'a str>,
    /// The conditions of the gates that are closed.
    #[serde(rename = "closedGates", skip_serializing_if = "Vec::is_empty")]
    pub closed: Vec<&'a Condition>,
    /// The conditions about failovers, rebalancing and divided replicas, whatever their status.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub moves: Vec<&'a Condition>,
    /// The conditions about a pause and about skipped gates, while those last.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub decisions: Vec<&'a Condition>,
}

impl<'a> Gates<'a> {
    /// Reads the annotations and the status.
    pub fn of(placement: &'a Placement) -> Self {
        let is_closed = |condition: &&Condition| {
            condition.status == "False"
                && GateCondition::parse(&condition.type_).is_some()
                && !is_outdated_condition(placement, condition)
        };
        let is_move = |condition: &&Condition| {
            condition.type_ == REPLICAS_DIVIDED || MoveCondition::parse(&condition.type_).is_some()
        };
        let is_decision = |it: &&Condition| {
            it.status == "True"
                && [condition_types::PAUSED, condition_types::GATES_SKIPPED].contains(&&*it.type_)
        };
        Self {
            decisions: conditions(placement).iter().filter(is_decision).collect(),
            moves: conditions(placement).iter().filter(is_move).collect(),
            class: class_of(placement),
            depends_on: dependencies_of(placement).collect(),
            closed: conditions(placement).iter().filter(is_closed).collect(),
        }
    }

    /// The closed gates and blocked moves that a message doesn't already report.
    fn blockers_not_in(&self, message: &str) -> impl Iterator<Item = &'a Condition> {
        let blocked = self.moves.iter().filter(|it| it.status == "False");
        let closed = self
            .decisions
            .iter()
            .chain(&self.closed)
            .chain(blocked)
            .copied();
        closed.filter(move |condition| !message.contains(&condition.message))
    }

    /// Adds the messages of the closed gates and blocked moves to a message.
    pub(super) fn append_blockers_to(&self, message: &str) -> String {
        let gates = self.blockers_not_in(message).map(|it| it.message.as_str());
        let parts = [message].into_iter().chain(gates);
        let parts = parts.filter(|part| !part.is_empty()).map(str::to_owned);
        let joined = parts.reduce(|all, next| format!("{}; {next}", all.trim_end_matches('.')));
        joined.unwrap_or_default()
    }

    /// The class and the dependencies in words, if there are any.
    pub(crate) fn text(&self) -> Option<String> {
        let class = self.class.map(|name| format!("class {name}"));
        let names = self.depends_on.join(", ");
        let dependencies = (!names.is_empty()).then(|| format!("depends on {names}"));
        let parts = Vec::from_iter(class.into_iter().chain(dependencies));
        (!parts.is_empty()).then(|| parts.join("; "))
    }
}

/// The conditions in the status. Empty during a deletion, when the gates no longer apply.
fn conditions(placement: &Placement) -> &[Condition] {
    let status = placement.status.as_ref();
    let status = status.filter(|_| placement.metadata.deletion_timestamp.is_none());
    let conditions = status.and_then(|status| status.conditions.as_deref());
    conditions.unwrap_or_default()
}

/// The hub keeps AutoRun while a change settles. Its advice to create a run is wrong then, because the hub will.
fn is_outdated_condition(placement: &Placement, condition: &Condition) -> bool {
    condition.reason == GateReason::VersionNotRolledOut.as_str()
        && Readiness::reported(placement).is_some_and(|ready| UNDECIDED.contains(&&*ready.reason))
}

/// The condition AutoRun, if it has this reason.
pub fn auto_run(placement: &Placement, reason: GateReason) -> Option<&Condition> {
    find(conditions(placement), GateCondition::AutoRun.as_str())
        .filter(|condition| condition.reason == reason.as_str())
}

/// Whether the hub will change clusters by itself, or is still checking the version that they have.
pub(super) fn has_pending_rollout(placement: &Placement) -> bool {
    let list = conditions(placement);
    let reason =
        find(list, condition_types::READY).and_then(|ready| GateReason::parse(&ready.reason));
    auto_run(placement, GateReason::RunInProgress).is_some()
        || find(list, GateCondition::WindowOpen.as_str()).is_some()
        || reason.is_some_and(|reason| reason != GateReason::VersionNotRolledOut)
}

#[cfg(test)]
mod tests;
