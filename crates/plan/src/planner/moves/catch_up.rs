//! Keeps a copy that has failed over at the version of the one that does its work.

use windlass_status::runs::{clusters, has_started_rollback};

use super::scheduled_copy::{ClusterCopy, active_run_name};
use crate::planner::cluster::VersionOrigin;
use crate::planner::cluster::admission::Admission;
use crate::planner::context::PlanContext;
use crate::planner::evidence::Evidence;
use crate::planner::gates::hold::RolloutChange;
use crate::planner::inherited_version::{
    has_latest_version, has_version_of_source, inherited_version,
};

/// Returns whether `copy` asks for the version of `keeper`. A rolling update brings it there. Update runs skip it, so
/// it takes that version here, also while its cluster is unhealthy: it may have to serve as soon as it is back.
///
/// | the keeper's version is | the copy takes it |
/// |---|---|
/// | older, and the copy has run it, as after a rollback | at once, unless a run is still rolling out the copy's version |
/// | otherwise | when it is available and its run has succeeded, no run is under way, and the gates are open |
pub(super) fn catch_up_with_active_copy(
    context: &PlanContext<'_>,
    keeper: &ClusterCopy<'_, '_>,
    copy: &mut ClusterCopy<'_, '_>,
) -> bool {
    if !context.observed.uses_runs() {
        return has_version_of_source(context, copy.stored, keeper.stored)
            || has_latest_version(context, copy.stored);
    }
    let has = copy.version_before_plan();
    let version = inherited_version(context, keeper.stored, copy.name, has);
    let Some(version) =
        version.filter(|it| has.is_none_or(|has| has.assignment() != it.assignment()))
    else {
        return true;
    };
    let index = |name: &str| context.observed.groups.index_of(name);
    let is_older = index(&version.snapshot) < has.and_then(|it| index(&it.snapshot));
    if is_older && is_being_rolled_out(context, copy) {
        return false;
    }
    let is_proven = keeper.is_available()
        && active_run_name(context).is_none()
        && !keeper
            .version_before_plan()
            .is_some_and(|it| Evidence::new(context).is_unverified(keeper.name, it));
    let has_content = has.is_some_and(|it| it.has_content_of(&version));
    let admission = Admission::new(context);
    let asked = [
        is_older.then_some(RolloutChange::Revert),
        is_proven.then_some(RolloutChange::Follow),
    ];
    let mut asked = asked.into_iter().flatten();
    if let Some(permit) = asked.find_map(|it| copy.request_version(&admission, version.clone(), it))
    {
        copy.assign_version(permit, VersionOrigin::Inherited);
    }
    has_content
}

/// Whether the run that has given a copy its version goes on. Its replacement is then merely behind.
fn is_being_rolled_out(context: &PlanContext<'_>, copy: &ClusterCopy<'_, '_>) -> bool {
    let mut runs = context.observed.runs.iter();
    runs.any(|it| {
        // A run records the start of a cluster before it writes the binding.
        let has_started =
            clusters(&it.run).any(|it| it.cluster_name == copy.name && it.previous.is_some());
        (has_started || copy.stored.is_updated_by(&it.run)) && !has_started_rollback(&it.run)
    })
}
