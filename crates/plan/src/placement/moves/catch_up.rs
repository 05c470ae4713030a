//! Keeps a copy that has failed over at the version of the one that does its work.

use super::copy::{Context, Copy};
use crate::placement::gates::holds::{Change, Held};
use crate::placement::stand_in::Taken;

/// Returns whether `copy` asks for the version of `keeper`. A rolling update brings it there. Update runs skip it, so
/// it takes that version here, also while its cluster is unhealthy: it may have to serve as soon as it is back.
///
/// | the keeper's version is | the copy takes it |
/// |---|---|
/// | older, as after a rollback | at once |
/// | otherwise | when it is available, no run is under way, and the gates are open |
pub(super) fn catch_up(
    context: &Context<'_>,
    (keeper, copy): (&Copy<'_>, &mut Copy<'_>),
    held: &mut Held,
) -> bool {
    let (holds, wanted, has) = (context.holds, &keeper.binding.spec, &copy.binding.spec);
    if !holds.picture.is_external() {
        let has = &has.resource_snapshot_name;
        return *has == wanted.resource_snapshot_name || *has == context.latest.name;
    }
    let version = Taken::following(holds, wanted, has);
    let Some(version) = version.filter(|it| !it.is_asked_by(has)) else {
        return true;
    };
    let index = |name: &str| holds.picture.groups.by_name(name).map(|(index, _)| index);
    let is_older = index(&wanted.resource_snapshot_name) < index(&has.resource_snapshot_name);
    let is_proven = keeper.is_available() && context.open_run().is_none();
    let change = if is_older {
        Change::Revert
    } else {
        Change::Update
    };
    if (is_older || is_proven) && !holds.holds(copy.name, change, held) {
        copy.record.version = Some(version);
    }
    false
}
