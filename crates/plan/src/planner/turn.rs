//! What keeps a rolling update from its next cluster, if neither a gate nor the bake time does.

use windlass_api::Condition;
use windlass_api::conditions::Stage;
use windlass_rollout::{Readiness, RollingPlan, resolve};
use windlass_status::conditions::find;

use super::gates::hold::RolloutHold;
use super::gates::report::TurnWait;
use super::observed_state::ObservedState;
use crate::binding_status::first_status::period_of;

/// A cluster of a rolling update.
#[derive(Clone, Copy)]
pub(super) struct TurnCandidate<'a> {
    pub name: &'a str,
    pub readiness: Readiness,
    /// It lacks the version, and no hold keeps it from getting that.
    pub is_due: bool,
    pub waits_for: &'a [RolloutHold],
    /// Those of its binding.
    pub conditions: &'a [Condition],
}

impl TurnWait {
    /// None if no cluster waits, or if this plan updates one.
    pub(super) fn of<'a>(
        observed: &ObservedState,
        mut clusters: impl Iterator<Item = TurnCandidate<'a>> + Clone,
        plan: &RollingPlan,
    ) -> Option<Self> {
        if plan.held.is_empty() || !plan.update.is_empty() || !plan.bind.is_empty() {
            return None;
        }
        let mut due = clusters.clone().filter(|it| it.is_due).peekable();
        let message = if due.peek().is_none() {
            clusters.find_map(describe_hold)
        } else if has_no_budget(observed) && due.any(|it| it.readiness == Readiness::Ready) {
            let message = "maxUnavailable is 0, so no available cluster can be updated; raise it";
            return Some(Self {
                message: message.to_owned(),
                is_endless: true,
            });
        } else {
            describe_untracked(observed, clusters)
        };
        message.map(|message| Self {
            message,
            is_endless: false,
        })
    }
}

fn has_no_budget(observed: &ObservedState) -> bool {
    let rolling = observed.rolling_update();
    let limit = rolling.and_then(|it| it.max_unavailable.as_ref());
    resolve(limit, observed.bindings.len().max(1)) == 0
}

/// Names the period that ends last. So the message stays the same while the others end.
fn describe_untracked<'a>(
    observed: &ObservedState,
    clusters: impl Iterator<Item = TurnCandidate<'a>>,
) -> Option<String> {
    let periods = clusters.filter_map(|it| match it.readiness {
        Readiness::ReadyAt(until) if until > observed.now => Some((until, it)),
        _ => None,
    });
    let (until, cluster) = periods.max_by_key(|(until, it)| (*until, it.name))?;
    let available = find(cluster.conditions, Stage::Available.as_str());
    let report = available.filter(|it| !it.message.is_empty());
    Some(format!(
        "Waiting until {until:.0} at the latest, because some objects can't be tracked, so {} counts as available \
         after {} s (unavailablePeriodSeconds){}",
        cluster.name,
        period_of(&observed.placement).as_secs(),
        report.map_or_else(String::new, |it| format!(". It reports: {}", it.message))
    ))
}

/// Describes the holds that have no condition of their own.
fn describe_hold(cluster: TurnCandidate<'_>) -> Option<String> {
    let name = cluster.name;
    cluster.waits_for.iter().find_map(|hold| match hold {
        RolloutHold::Settling => Some("Waiting a few seconds for related changes".to_owned()),
        RolloutHold::Overrides => Some("Waiting until a changed override is stored".to_owned()),
        RolloutHold::Move => Some(format!(
            "Waiting for a move that relies on the version on {name}"
        )),
        RolloutHold::FirstTry => Some(format!(
            "Waiting for the new copy on {name} to become available"
        )),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use jiff::Timestamp;
    use serde_json::json;

    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    /// The wait of a cluster `c` that lacks the version, at this second. The others have these periods.
    fn wait(limit: &str, now: i64, ends: &[i64], holds: &[RolloutHold]) -> Option<TurnWait> {
        let strategy = json!({"rollingUpdate": {"maxUnavailable": limit}});
        let placement =
            json!({"metadata": {}, "spec": {"resourceSelectors": [], "strategy": strategy}});
        let placement = Arc::new(serde_json::from_value(placement).unwrap());
        let available = json!({"type": "Available", "status": "True", "reason": "R", "lastTransitionTime": at(0),
            "message": "All objects are applied; the first is Ingress shop/web"});
        let conditions = [serde_json::from_value(available).unwrap()];
        let waiting = TurnCandidate {
            name: "c",
            readiness: Readiness::Ready,
            is_due: holds.is_empty(),
            waits_for: holds,
            conditions: &conditions,
        };
        let updated = ends
            .iter()
            .zip(["a", "b"])
            .map(|(end, name)| TurnCandidate {
                name,
                readiness: Readiness::ReadyAt(at(*end)),
                is_due: false,
                waits_for: &[],
                ..waiting
            });
        let plan = RollingPlan {
            held: vec!["c".to_owned()],
            ..RollingPlan::default()
        };
        let observed = ObservedState::of(placement, at(now));
        TurnWait::of(&observed, updated.chain([waiting]), &plan)
    }

    #[test]
    fn period_of_untracked_objects_is_named_with_an_end_that_does_not_move() {
        let expected = "Waiting until 1970-01-01T00:01:10Z at the latest, because some objects can't be tracked, so b \
                        counts as available after 60 s (unavailablePeriodSeconds). It reports: All objects are \
                        applied; the first is Ingress shop/web";
        for (now, expected) in [(10, Some(expected)), (65, Some(expected)), (70, None)] {
            let message = wait("25%", now, &[60, 70], &[]).map(|it| it.message);
            assert_eq!(message.as_deref(), expected, "{now}");
        }
    }

    #[test]
    fn only_a_budget_of_zero_never_ends() {
        use RolloutHold::{FirstTry, Move, Overrides, Paused, Settling};
        for (limit, holds, words, is_endless) in [
            ("0%", &[][..], "maxUnavailable is 0", true),
            ("1%", &[], "can't be tracked", false),
            ("0%", &[Settling], "related changes", false),
            ("25%", &[Overrides], "changed override", false),
            ("25%", &[Move], "a move", false),
            ("25%", &[FirstTry], "new copy on c", false),
        ] {
            let found = wait(limit, 0, &[60], holds).unwrap();
            assert!(found.message.contains(words), "{found:?}");
            assert_eq!(found.is_endless, is_endless, "{found:?}");
        }
        assert!(wait("25%", 0, &[60], &[Paused]).is_none());
    }
}
