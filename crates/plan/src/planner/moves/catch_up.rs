//! Keeps a copy that has failed over at the version of the one that does its work.

use super::scheduled_copy::{ClusterCopy, active_run_name};
use crate::planner::context::PlanContext;
use crate::planner::desired::{Keeper, Turn, VersionRules};
use crate::planner::inherited_version::{
    has_latest_version, has_version_of_source, inherited_version,
};

/// Returns whether `copy` asks for the version of `keeper`. A rolling update brings it there. Update runs skip it, so
/// it has its turn here.
pub(super) fn catch_up_with_active_copy(
    context: &PlanContext<'_>,
    keeper: &ClusterCopy<'_, '_>,
    copy: &mut ClusterCopy<'_, '_>,
) -> bool {
    if !context.observed.uses_runs() {
        return has_version_of_source(context, copy.stored, keeper.stored)
            || has_latest_version(context, copy.stored);
    }
    let turn = Turn::FailedOver(Keeper {
        stored: keeper.stored,
        is_settled: keeper.is_available() && active_run_name(context).is_none(),
    });
    VersionRules::new(context).apply(copy, turn);
    let has = copy.version_before_plan();
    inherited_version(context, keeper.stored, copy.name, has)
        .is_none_or(|it| has.is_some_and(|has| has.matches_ignoring_labels(&it)))
}
