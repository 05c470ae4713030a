//! A failover that can't apply to a placement.

use windlass_gates::Class;
use windlass_status::defaults::EffectiveApply;

use crate::planner::observed_state::ObservedState;
use crate::planner::scheduled_copies::is_pick_n;

/// Why the placement could never fail over. If the class has `replicas`, the condition ReplicasDivided says that.
fn why_no_failover(class: &Class, observed: &ObservedState) -> Option<&'static str> {
    class.failover()?;
    if EffectiveApply::of(observed.apply_strategy()).reports_diff() {
        return Some("the placement only reports differences");
    }
    (!is_pick_n(observed) && class.spec().replicas.is_none())
        .then_some("only PickN placements and divided replicas fail over")
}

/// The message of the condition ClassApplied; none if the whole class applies.
pub(super) fn unused_failover_message(observed: &ObservedState) -> Option<String> {
    let class = observed.class()?;
    let why = why_no_failover(class, observed)?;
    Some(format!(
        "PlacementClass {} can't apply its failover, because {why}",
        class.name()
    ))
}
