//! What a placement's status says about a rollback.

use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::Condition;
use windlass_api::registry::reasons;
use windlass_api::registry::reasons::READY_WHERE_REACHABLE;
use windlass_api::scoped::Placement;
use windlass_status::decisions::rollback_condition;

use super::selected;

/// The condition RollbackComplete, while the rollback is why the clusters lack the version on the hub.
pub(super) fn condition(placement: &Placement) -> Option<&Condition> {
    let is_ready = Readiness::reported(placement).is_some_and(|it| it.state == State::Ready);
    rollback_condition(placement).filter(|it| {
        !is_ready
            && it.reason != reasons::ON_LATEST_VERSION
            && placement.metadata.deletion_timestamp.is_none()
    })
}

/// The number of the version on the hub, if a user or a run has rolled that back.
pub(crate) fn undone_index(placement: &Placement) -> Option<u64> {
    condition(placement)?;
    Some(placement.rollback()?.undoes.as_ref()?.index)
}

/// `RollingBack`, `RolledBack` or `RollbackFailed`.
#[must_use]
pub(crate) fn state(placement: &Placement) -> Option<&str> {
    Some(match &*condition(placement)?.reason {
        READY_WHERE_REACHABLE => reasons::ROLLING_BACK,
        reason => reason,
    })
}

/// The index for a table. The status of a rolling update names the one on the hub, even if no cluster is to get it.
pub(super) fn shown_index(placement: &Placement) -> Option<&str> {
    if condition(placement).is_none() {
        return super::observed_index(placement);
    }
    let mut all = selected(placement)
        .into_iter()
        .filter_map(|it| it.observed_resource_index.as_deref());
    let first = all.next()?;
    all.all(|it| it == first).then_some(first)
}
