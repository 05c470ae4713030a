//! Tests rolling plans with tables. This module has the notation for their rows.

mod blocked;
mod kubefleet;
mod removals;
mod updates;

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use windlass_api::binding::BindingState::{self, Bound, Scheduled, Unscheduled};
use windlass_rollout::Readiness::InProgress;
use windlass_rollout::{Readiness, RollingPlan, RollingView, RolloutBinding, plan_rolling};

const NOW: Timestamp = Timestamp::constant(1_750_000_000, 0);
const LATER: Timestamp = Timestamp::constant(1_750_000_060, 0);

/// A binding whose cluster has the same name as the binding.
fn binding(name: &str, state: BindingState, readiness: Readiness) -> RolloutBinding<'_> {
    RolloutBinding {
        name,
        cluster: name,
        previously_bound: state == Unscheduled,
        state,
        deleting: false,
        on_target: false,
        settings_only: false,
        waits: false,
        readiness,
        is_down: false,
        is_left_alone: false,
    }
}

/// Marks a binding whose cluster has no available Pod.
fn down(binding: RolloutBinding<'_>) -> RolloutBinding<'_> {
    RolloutBinding {
        is_down: true,
        ..binding
    }
}

/// Marks a binding whose desired content is not known yet.
fn waiting(binding: RolloutBinding<'_>) -> RolloutBinding<'_> {
    RolloutBinding {
        waits: true,
        ..binding
    }
}

/// A Bound binding with outdated content.
fn old(name: &str, readiness: Readiness) -> RolloutBinding<'_> {
    binding(name, Bound, readiness)
}

/// A Bound binding with the desired content.
fn current(name: &str, readiness: Readiness) -> RolloutBinding<'_> {
    RolloutBinding {
        on_target: true,
        ..old(name, readiness)
    }
}

fn scheduled(name: &str) -> RolloutBinding<'_> {
    binding(name, Scheduled, InProgress)
}

fn unscheduled(name: &str, readiness: Readiness) -> RolloutBinding<'_> {
    binding(name, Unscheduled, readiness)
}

fn deleting(binding: RolloutBinding<'_>) -> RolloutBinding<'_> {
    RolloutBinding {
        deleting: true,
        ..binding
    }
}

fn on<'a>(cluster: &'a str, binding: RolloutBinding<'a>) -> RolloutBinding<'a> {
    RolloutBinding { cluster, ..binding }
}

fn percent(text: &str) -> IntOrString {
    IntOrString::String(text.to_owned())
}

const fn number(value: i32) -> IntOrString {
    IntOrString::Int(value)
}

struct Limits {
    target: usize,
    max_unavailable: IntOrString,
    max_surge: IntOrString,
}

const fn limits(target: usize, max_unavailable: IntOrString, max_surge: IntOrString) -> Limits {
    Limits {
        target,
        max_unavailable,
        max_surge,
    }
}

fn plan(limits: &Limits, bindings: &[RolloutBinding<'_>]) -> RollingPlan {
    let view = RollingView {
        bindings,
        target: limits.target,
        max_unavailable: Some(&limits.max_unavailable),
        max_surge: Some(&limits.max_surge),
    };
    plan_rolling(&view, NOW)
}

/// Plans with a target, maxUnavailable, maxSurge and bindings, and checks the lists `update`, `bind`, `remove` and
/// `held`.
#[track_caller]
#[allow(clippy::needless_pass_by_value, reason = "the rows are shorter")]
fn row(
    name: &str,
    limits: Limits,
    bindings: &[RolloutBinding<'_>],
    [update, bind, remove, held]: [&[&str]; 4],
) {
    let actual = plan(&limits, bindings);
    let lists = [&actual.update, &actual.bind, &actual.remove, &actual.held];
    assert_eq!(
        lists.map(Vec::as_slice),
        [update, bind, remove, held],
        "{name}"
    );
}

fn quarter(target: usize) -> Limits {
    limits(target, percent("25%"), percent("25%"))
}
