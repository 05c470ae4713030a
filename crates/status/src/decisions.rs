//! Reads what a placement's status says about the decisions of users.

use windlass_api::Condition;
use windlass_api::conditions::Status;
use windlass_api::registry::condition_types;
use windlass_api::scoped::Placement;

use crate::conditions::{find, status};

/// The condition Paused, while it is True.
#[must_use]
pub fn paused_condition(placement: &Placement) -> Option<&Condition> {
    find(placement.conditions(), condition_types::PAUSED).filter(|it| status(it) == Status::True)
}

/// The condition RollbackComplete, during and after a rollback.
#[must_use]
pub fn rollback_condition(placement: &Placement) -> Option<&Condition> {
    find(placement.conditions(), condition_types::ROLLBACK_COMPLETE)
        .filter(|it| it.observed_generation >= placement.metadata.generation)
}
