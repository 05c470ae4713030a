//! Keeps a copy that has failed over at the version of the one that does its work.

use super::slot::{SlotCopy, open_run};
use super::working::has_failed;
use crate::planner::cluster::Origin;
use crate::planner::context::Context;
use crate::planner::gates::hold::Change;
use crate::planner::stand_in::{follows, has_latest, version_for};

/// Returns whether `copy` asks for the version of `keeper`. A rolling update brings it there. Update runs skip it, so
/// it takes that version here, also while its cluster is unhealthy: it may have to serve as soon as it is back.
///
/// | the keeper's version is | the copy takes it |
/// |---|---|
/// | older, as after a rollback | at once |
/// | otherwise | when it is available and has not failed its run, no run is under way, and the gates are open |
pub(super) fn catch_up(
    context: &Context<'_>,
    keeper: &SlotCopy<'_, '_>,
    copy: &mut SlotCopy<'_, '_>,
) -> bool {
    if !context.picture.is_external() {
        return follows(context, copy.stored, keeper.stored) || has_latest(context, copy.stored);
    }
    let has = copy.had();
    let version = version_for(context, keeper.stored, copy.name, has);
    let Some(version) =
        version.filter(|it| has.is_none_or(|has| has.assignment() != it.assignment()))
    else {
        return true;
    };
    let index = |name: &str| context.picture.groups.by_name(name).map(|(index, _)| index);
    let is_older = index(&version.snapshot) < has.and_then(|it| index(&it.snapshot));
    let is_proven = keeper.is_available()
        && open_run(context).is_none()
        && !keeper
            .had()
            .is_some_and(|it| has_failed(context, keeper.name, it));
    let change = if is_older {
        Change::Revert
    } else {
        Change::Follow
    };
    let has_content = has.is_some_and(|it| it.has_content_of(&version));
    if (is_older || is_proven) && copy.may(change) {
        copy.give(version, Origin::Inherited);
    }
    has_content
}
