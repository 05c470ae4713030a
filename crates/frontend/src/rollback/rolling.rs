//! Plans the rollback of a rolling update.

use windlass_api::decisions::RollbackRequest;
use windlass_api::registry::reasons;
use windlass_api::scoped::Placement;
use windlass_cluster::Writer;
use windlass_plan::planner::ledger::{Entry, Ledger};
use windlass_plan::planner::rollback::rollback_in_force;
use windlass_status::decisions::rollback_condition;

use super::departures::Departures;
use super::{Request, running_indexes, target};
use crate::{Failure, objects};

/// The rollback of a rolling update.
pub struct RollingUpdateRollback {
    pub target: RollbackRequest,
    /// The snapshot indexes that clusters leave, in order. Only the target, if only overrides change.
    pub from: Vec<u64>,
    /// The clusters that leave these indexes.
    pub clusters: Vec<String>,
    /// The placement already has this target, and some clusters are not back yet.
    pub is_under_way: bool,
}

/// Chooses the target. Writes nothing.
pub async fn plan(
    hub: &Writer,
    placement: &Placement,
    request: &Request,
) -> Result<RollingUpdateRollback, Failure> {
    let key = &request.placement;
    if request.strategy.is_some() {
        return Err(format!(
            "placement {key} uses RollingUpdate, which has no stages; omit --strategy"
        )
        .into());
    }
    let (bindings, ledger) = (
        objects::bindings(hub.client(), key).await?,
        Ledger::of(placement),
    );
    let rollback = |target: RollbackRequest, is_under_way| {
        let leaving = Departures::of(&key.name, &bindings, target.index, target.only_back);
        RollingUpdateRollback {
            target,
            from: leaving.versions,
            clusters: leaving.clusters,
            is_under_way,
        }
    };
    let unfinished = unfinished_target(placement, &ledger);
    if let Some(target) = unfinished.filter(|it| request.to.is_none_or(|to| to == it.index)) {
        return Ok(rollback(target, true));
    }
    let target = target::choose(hub, placement, request, &bindings).await?;
    let (index, running) = (target.index, running_indexes(&key.name, &bindings));
    if ledger.with_resources(&target.hash).is_none() && running.last() < Some(&index) {
        return Err(format!(
            "version {index} is later than what the clusters of placement {key} run, so it is no rollback; to see the versions: \
             windlass history {key}"
        )
        .into());
    }
    Ok(rollback(target, false))
}

/// The target of an earlier rollback, if a cluster lacks it. A repeated command must not go further back then.
fn unfinished_target(placement: &Placement, ledger: &Ledger) -> Option<RollbackRequest> {
    let target = rollback_in_force(placement)?;
    let is_open = rollback_condition(placement).is_some_and(|it| {
        it.reason == reasons::ROLLING_BACK || it.reason == reasons::READY_WHERE_REACHABLE
    });
    let is_unseen = ledger.rollback.as_ref() != Some(&target);
    (is_open || is_unseen || ledger.running().is_some_and(Entry::is_rejected)).then_some(target)
}
