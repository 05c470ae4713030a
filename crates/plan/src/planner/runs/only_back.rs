//! A rollback whose target nobody has named gives no cluster a later index than it has, and takes the app into no new
//! stage.

use std::collections::HashSet;

use windlass_api::conditions::{RunCondition, RunReason};
use windlass_api::decisions::RollbackRequest;
use windlass_api::names::master_snapshot_index;
use windlass_api::run::UpdateRunStatus;
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::ConditionStamp;
use windlass_status::runs::emptied_clusters;

use crate::planner::context::PlanContext;
use crate::planner::succeeded::LastSucceededVersion;

pub(in crate::planner) fn is_only_back(run: &UpdateRun) -> bool {
    RollbackRequest::of_run(run).is_some_and(|it| it.only_back)
}

/// Skips the clusters that have an earlier index or wait for their stage, in the first status of such a run.
pub(super) fn skip_earlier_clusters(
    context: &PlanContext<'_>,
    run: &UpdateRun,
    status: &mut UpdateRunStatus,
) {
    if !is_only_back(run) {
        return;
    }
    let used = status.resource_snapshot_index_used.as_deref();
    let target = used.and_then(|it| it.parse::<u64>().ok());
    // A run that empties clusters needs the new ones. Otherwise a catch-up run follows, with their stage's gates.
    let succeeded = LastSucceededVersion::of(context).filter(|_| {
        context.observed.auto_run_settings().is_some() && emptied_clusters(status).next().is_none()
    });
    let earlier = context.selected_bindings().filter(|it| {
        let has = it
            .version
            .as_ref()
            .map(|it| &*it.snapshot)
            .or(it.served.snapshot);
        let index = has.and_then(|it| master_snapshot_index(&run.spec.placement_name, it));
        let index = index.or_else(|| it.found_index(context.observed));
        index.is_some() && index < target
            || !it.has_copy()
                && succeeded
                    .as_ref()
                    .is_some_and(|last| last.is_first_in_stage(it))
    });
    let earlier: HashSet<&str> = earlier.map(|it| it.cluster).collect();
    let stages = status.stages_status.iter_mut().flatten();
    let entries = stages.flat_map(|it| &mut it.clusters);
    for entry in entries.filter(|it| earlier.contains(&*it.cluster_name)) {
        ConditionStamp::of(run, context.observed.now).set_true(
            &mut entry.conditions,
            RunCondition::Skipped,
            RunReason::NothingToGoBackTo,
            "The cluster has an earlier version or none, and stays as it is",
        );
    }
}
