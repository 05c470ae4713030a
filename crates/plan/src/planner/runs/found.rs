//! What a run does when a cluster that it took for empty turns out to run the app.
//!
//! | the copy has | the run |
//! |---|---|
//! | a later index than a catch-up run, or an earlier one than a rollback without a named target | skips the cluster |
//! | another version that the hub has | records that for its rollback, and updates the cluster |
//! | any other version | updates the cluster |

use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::HashMap;

use windlass_api::conditions::{RunCondition, RunReason};
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::ConditionStamp;
use windlass_status::runs::{find, has_started_rollback, index_used, is};

use super::only_back::is_only_back;
use crate::planner::cluster::{ClusterPlan, ClusterPlans};
use crate::planner::context::PlanContext;
use crate::planner::gates::automatic::is_catch_up;

/// The run with the entries that it would have if it had known these copies from the start.
pub(super) fn with_found_copies<'r>(
    context: &PlanContext<'_>,
    run: &'r UpdateRun,
    clusters: &ClusterPlans<'_>,
) -> Cow<'r, UpdateRun> {
    let found = clusters
        .iter()
        .filter(|it| it.has_found_copy() && it.role.is_selected());
    let found: HashMap<&str, _> = found.map(|it| (&*it.name, it)).collect();
    if found.is_empty() || has_started_rollback(run) {
        return Cow::Borrowed(run);
    }
    let mut next = run.clone();
    let status = next.status.get_or_insert_default();
    let apply = status.applied_strategy.clone().unwrap_or_default();
    for entry in status
        .stages_status
        .iter_mut()
        .flatten()
        .flat_map(|it| &mut it.clusters)
    {
        let is_open = !is(&entry.conditions, RunCondition::Skipped)
            && find(&entry.conditions, RunCondition::Succeeded).is_none()
            && entry
                .previous
                .as_ref()
                .is_none_or(|it| it.resource_snapshot_name.is_none());
        let Some(cluster) = found.get(&*entry.cluster_name).filter(|_| is_open) else {
            continue;
        };
        if let Some(why) = reason_to_skip(context, run, cluster) {
            (entry.previous, entry.conditions) = (None, None);
            ConditionStamp::of(run, context.observed.now).set_true(
                &mut entry.conditions,
                RunCondition::Skipped,
                RunReason::NothingToGoBackTo,
                why,
            );
        } else if let Some(version) = &cluster.found_version
            && is(&entry.conditions, RunCondition::Started)
        {
            entry.previous = Some(version.assignment().to_record(&apply));
        }
    }
    Cow::Owned(next)
}

fn reason_to_skip(
    context: &PlanContext<'_>,
    run: &UpdateRun,
    cluster: &ClusterPlan<'_>,
) -> Option<&'static str> {
    match cluster
        .stored?
        .found_index(context.observed)?
        .cmp(&index_used(run)?)
    {
        Ordering::Less if is_only_back(run) => {
            Some("The cluster has an earlier version, and stays as it is")
        }
        Ordering::Greater if is_catch_up(run) => Some(
            "The cluster has a later version, and keeps it until a rollback or the next version",
        ),
        _ => None,
    }
}
