//! The condition RollbackComplete. `Ready` stays about the version on the hub, so that no tool takes a rollback for a
//! success. The first matching row applies:
//!
//! | situation | status | reason |
//! |---|---|---|
//! | its run has failed, its target is lost, or a cluster has timed out on it | False | RollbackFailed |
//! | its run has succeeded without a cluster that answers, and was not paused | False | RollbackFailed |
//! | a paused cluster has not gone back | False | RollingBack |
//! | a cluster that answers lacks the target, or doesn't have it available | False | RollingBack |
//! | a cluster is unreachable | False | ReadyWhereReachable |
//! | its run has not ended | False | RollingBack |
//! | the target is the version on the hub | True | OnLatestVersion |
//! | otherwise | True | RolledBack |
//!
//! A cluster that lacks the app has nothing to take back, so nothing waits for it.

use std::collections::HashSet;

use kube_core::ResourceExt;
use windlass_aggregator::reachable;
use windlass_aggregator::summary::Summary;
use windlass_api::conditions::{RunCondition, Status};
use windlass_api::placement::{PlacementStatus, RollbackStatus};
use windlass_api::registry::reasons::READY_WHERE_REACHABLE;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::Scope;
use windlass_api::text;
use windlass_status::conditions::{NewCondition, remove, set};

use crate::mismatch::pause_of;
use crate::planner::gates::report::Report;
use crate::planner::gates::report::target::{
    CurrentTarget, RollbackDriver, RollbackInForce, TargetKind,
};
use crate::planner::observed_state::ObservedState;
use crate::planner::summary::summarize_towards;
use crate::record::PAUSED_SINCE;
use crate::snapshots::LatestSnapshot;

/// Maximum number of clusters that the message names.
const NAMED: usize = 3;

/// Sets or removes the condition and `status.rollback`.
pub(super) fn report_rollback(
    observed: &ObservedState,
    latest: &LatestSnapshot,
    gates: &Report,
    status: &mut PlacementStatus,
) {
    let list = status.conditions.get_or_insert_default();
    let Some(
        target @ CurrentTarget {
            kind: TargetKind::Rollback(rollback),
            ..
        },
    ) = &gates.target
    else {
        remove(list, condition_types::ROLLBACK_COMPLETE);
        status.rollback = None;
        return;
    };
    let summary = summarize_towards(observed, latest, target);
    let unreachable = reachable::unreachable(&observed.clusters);
    let mut lacking = Vec::from_iter(target.outdated.iter().map(String::as_str));
    lacking.retain(|it| !unreachable.contains_key(it));
    lacking.sort_unstable();
    let catching_up = observed
        .bindings
        .iter()
        .filter(|it| PAUSED_SINCE.is_set(it));
    let catching_up = HashSet::<&str>::from_iter(catching_up.map(|it| &*it.spec.target_cluster));
    let is_left_out = lacking.iter().any(|it| !catching_up.contains(it));
    let mut new = condition(rollback, &summary, &lacking, is_left_out);
    let outdated = observed
        .clusters
        .iter()
        .filter(|it| target.outdated.contains(&it.name_any()));
    let mut paused =
        outdated.filter_map(|it| Some((it.name_any(), pause_of(&observed.placement, it)?)));
    if let Some((name, pause)) = paused.next() {
        new.message += &format!(" Cluster {name} is {pause}; {}", pause.advice(&name));
    }
    new.observed_generation = observed.placement.metadata.generation;
    set(list, new, observed.now);
    windlass_aggregator::order(Scope::of(&*observed.placement), list);
    let (counts, number) = (summary.counts(), |it| u32::try_from(it).unwrap_or(u32::MAX));
    status.rollback = Some(RollbackStatus {
        id: rollback.id.clone(),
        index: rollback.index,
        selected: number(counts.total),
        back: number(counts.updated),
        unreachable: number(counts.unreachable),
        undoes: rollback.undoes.clone(),
    });
}

/// `lacking` names the clusters that answer, and have not been given the target. `is_left_out`: one of them
/// will not catch up with a run that has ended.
fn condition(
    rollback: &RollbackInForce,
    summary: &Summary,
    lacking: &[&str],
    is_left_out: bool,
) -> NewCondition<'static> {
    let counts = summary.counts();
    let failure = match &rollback.driver {
        RollbackDriver::Failed(why) => Some(why.clone()),
        RollbackDriver::SucceededRun(run) if is_left_out => Some(format!(
            "Update run {run} has left out {}",
            text::some_of(lacking, NAMED)
        )),
        _ => summary
            .has_timed_out()
            .then(|| "A cluster has timed out".to_owned()),
    };
    let (status, reason) = match rollback.driver {
        _ if failure.is_some() => (Status::False, reasons::ROLLBACK_FAILED),
        _ if lacking.len() + counts.failing + counts.updating > 0 => {
            (Status::False, reasons::ROLLING_BACK)
        }
        _ if counts.unreachable > 0 => (Status::False, READY_WHERE_REACHABLE),
        RollbackDriver::OpenRun => (Status::False, reasons::ROLLING_BACK),
        _ if rollback.is_latest_everywhere => (Status::True, reasons::ON_LATEST_VERSION),
        _ => (Status::True, RunCondition::RolledBack.as_str()),
    };
    let failure = failure.map(|why| format!(" {why}")).unwrap_or_default();
    NewCondition {
        type_: condition_types::ROLLBACK_COMPLETE,
        status,
        reason,
        message: summary.counts_sentence() + &failure,
        observed_generation: None,
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use windlass_aggregator::Mode;
    use windlass_aggregator::summary::{Progress, summarize};
    use windlass_api::cause::Cause;
    use windlass_api::placement::RolloutStrategyType;

    use super::*;

    #[test]
    fn a_rollback_is_complete_only_when_its_run_and_its_clusters_are() {
        use RollbackDriver::{Failed, OpenRun, RollingUpdate, SucceededRun};
        let failing = |is_final| Progress::Failing {
            cause: Cause::ApplyFailed,
            text: String::new(),
            is_final,
        };
        let away = Progress::Unreachable {
            since: Timestamp::UNIX_EPOCH,
            is_awaited: true,
        };
        let run = || SucceededRun("r".to_owned());
        // Columns: what moves the clusters, the state of the second cluster, whether it has the bad version, and the reason.
        for (driver, second, lacks_target, expected) in [
            (RollingUpdate, Progress::Updated, false, "RolledBack"),
            (RollingUpdate, Progress::Waiting, true, "RollingBack"),
            (RollingUpdate, Progress::Waiting, false, "RolledBack"),
            (
                RollingUpdate,
                Progress::Updating(String::new()),
                false,
                "RollingBack",
            ),
            (RollingUpdate, failing(false), false, "RollingBack"),
            (RollingUpdate, failing(true), false, "RollbackFailed"),
            (RollingUpdate, away.clone(), false, "ReadyWhereReachable"),
            (OpenRun, away, false, "ReadyWhereReachable"),
            (OpenRun, Progress::Updated, false, "RollingBack"),
            (run(), Progress::Updated, false, "RolledBack"),
            (run(), Progress::Waiting, true, "RollbackFailed"),
            (
                Failed("why".to_owned()),
                Progress::Updated,
                false,
                "RollbackFailed",
            ),
        ] {
            let row = format!("{driver:?} {second:?} {lacks_target}");
            let summary = summarize(
                Mode::Apply,
                RolloutStrategyType::External,
                [("a", Progress::Updated), ("b", second)],
            );
            let rollback = RollbackInForce {
                id: String::new(),
                index: Some(0),
                driver,
                undoes: None,
                is_latest_everywhere: false,
            };
            let found = condition(
                &rollback,
                &summary,
                &["b"][..usize::from(lacks_target)],
                lacks_target,
            );
            assert_eq!(
                (found.reason, found.status == Status::True),
                (expected, expected == "RolledBack"),
                "{row}"
            );
        }
    }
}
