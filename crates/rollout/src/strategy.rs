//! Changes of the apply strategy that need no rollout.

use windlass_api::placement::{ApplyStrategy, ApplyStrategyType, WhenToTakeOver};
use windlass_status::defaults::EffectiveApply;

/// Whether a change of the apply strategy can't affect any object on a member.
///
/// A change of the apply strategy is rolled out like any other change, within the same budgets, because it may
/// rewrite every object everywhere. (KubeFleet applies it to all clusters at once.) Only changes that can't affect
/// objects are exempt:
///
/// | field | harmless if |
/// |---|---|
/// | any | it was missing and is now set to the default, or the other way round |
/// | `serverSideApplyConfig` | server-side apply is not used |
/// | `comparisonOption` | neither drift nor takeovers are checked |
/// | `whenToTakeOver` | it becomes Never: objects that the placement already owns stay |
#[must_use]
pub fn touches_no_object(old: Option<&ApplyStrategy>, new: Option<&ApplyStrategy>) -> bool {
    let (old, new) = (EffectiveApply::of(old), EffectiveApply::of(new));
    let same_force = old.force_conflicts == new.force_conflicts
        || old.type_ != ApplyStrategyType::ServerSideApply;
    let same_comparison = old.comparison == new.comparison
        || !compares_live_objects(old) && !compares_live_objects(new);
    let same_takeover = old.when_to_take_over == new.when_to_take_over
        || new.when_to_take_over == WhenToTakeOver::Never;
    old.type_ == new.type_
        && old.when_to_apply == new.when_to_apply
        && old.allow_co_ownership == new.allow_co_ownership
        && same_force
        && same_comparison
        && same_takeover
}

/// Whether objects on the member are compared with their manifests.
fn compares_live_objects(apply: EffectiveApply) -> bool {
    apply.reports_diff()
        || apply.keeps_drift()
        || apply.when_to_take_over == WhenToTakeOver::IfNoDiff
}
