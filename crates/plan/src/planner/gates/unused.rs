//! The parts of a valid class that can't apply to a placement.

use windlass_api::class::{ClassSpec, GateReason};
use windlass_api::moves::MoveState;
use windlass_gates::Class;
use windlass_status::defaults::EffectiveApply;

use crate::planner::observed_state::ObservedState;
use crate::planner::scheduled_copies::is_pick_n;

const USE_EXTERNAL: &str = "to use all of it, set spec.strategy.type to External";

/// The parts of a class that need strategy External, in words.
#[must_use]
pub fn parts_that_need_runs(spec: &ClassSpec) -> Option<&'static str> {
    match (spec.auto_run.is_some(), spec.checks.is_empty()) {
        (true, false) => Some("its autoRun and checks"),
        (true, true) => Some("its autoRun"),
        (false, false) => Some("its checks"),
        (false, true) => {
            let has_stages = spec
                .windows
                .iter()
                .any(|it| it.stages.as_ref().is_some_and(|all| !all.is_empty()));
            has_stages.then_some("the stages of its windows (all must be open at once)")
        }
    }
}

fn unused_by_strategy(class: &Class, observed: &ObservedState) -> Option<&'static str> {
    parts_that_need_runs(class.spec()).filter(|_| !observed.is_external())
}

/// Why the placement could never fail over. If the class has `replicas`, the condition ReplicasDivided says that.
fn why_no_failover(class: &Class, observed: &ObservedState) -> Option<&'static str> {
    class.failover()?;
    if EffectiveApply::of(observed.apply_strategy()).reports_diff() {
        return Some("the placement only reports differences");
    }
    (!is_pick_n(observed) && class.spec().replicas.is_none())
        .then_some("only PickN placements and divided replicas fail over")
}

/// The message of ClassReady for a valid class.
pub(super) fn class_applies_message(class: &Class, observed: &ObservedState) -> String {
    let name = class.name();
    match unused_by_strategy(class, observed) {
        None => format!("PlacementClass {name} applies"),
        Some(unused) => {
            format!("PlacementClass {name} applies, except for {unused}; {USE_EXTERNAL}")
        }
    }
}

/// What the condition ClassApplied says.
#[derive(Debug)]
pub(super) struct UnusedClassParts {
    pub reason: &'static str,
    pub message: String,
}

impl UnusedClassParts {
    /// None if the whole class applies.
    pub(super) fn of(observed: &ObservedState) -> Option<Self> {
        let class = observed.class()?;
        let name = class.name();
        let runs = unused_by_strategy(class, observed).map(|unused| Self {
            reason: GateReason::StrategyNotExternal.as_str(),
            message: format!(
                "PlacementClass {name} can't apply {unused} to a rolling update; {USE_EXTERNAL}"
            ),
        });
        let failover = why_no_failover(class, observed).map(|why| Self {
            reason: MoveState::NotApplicable.as_str(),
            message: format!("PlacementClass {name} can't apply its failover, because {why}"),
        });
        runs.into_iter().chain(failover).reduce(|first, next| Self {
            message: format!("{}. {}", first.message, next.message),
            ..first
        })
    }
}
