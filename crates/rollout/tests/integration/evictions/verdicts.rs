//! Tests the verdict on each eviction, with KubeFleet's cases and others.

use serde_json::{Value, json};
use windlass_api::Time;
use windlass_api::binding::BindingState::{self, Bound, Scheduled, Unscheduled};
use windlass_api::eviction::{ClusterResourcePlacementEviction as Eviction, DisruptionBudgetSpec};
use windlass_api::placement::PlacementPolicy;
use windlass_api::registry::keys;
use windlass_rollout::Readiness::{
    DiffReported, Failed, InProgress, Ready, ReadyAt, Refused, Unreachable, Withheld,
};
use windlass_rollout::{
    EvictionBinding, EvictionTarget, EvictionView, Outcome, Verdict, is_over, plan_evictions,
};

use super::{NOW, at, binding, budget, eviction, pick_all, pick_n, plan, policy};

/// The verdict on one eviction from cluster `a`.
fn one(
    policy: &PlacementPolicy,
    bindings: &[EvictionBinding<'_>],
    budget: Option<&DisruptionBudgetSpec>,
    waits: bool,
) -> Verdict {
    plan(policy, bindings, budget, &[&eviction("a", waits)])
        .pop()
        .unwrap()
}

#[test]
fn eviction_that_can_never_succeed_is_invalid() {
    let fixed = policy(json!({ "placementType": "PickFixed", "clusterNames": ["a"] }));
    let (all, there) = (pick_all(), [binding("a", Ready)]);
    let twice = [binding("a", Ready), binding("a", Ready)];
    let mut leaving = twice.clone();
    leaving[0].deleting = true;
    use EvictionTarget::{Deleting, Missing, Stays};
    for (target, bindings, words) in [
        (
            Missing,
            &there[..],
            "Failed to find ClusterResourcePlacement",
        ),
        (Deleting, &there[..], "Found deleting"),
        (
            Stays(Some(&fixed)),
            &there[..],
            "remove a from spec.policy.clusterNames",
        ),
        (Stays(Some(&all)), &twice[..], "2 bindings"),
        (Stays(None), &leaving[..], "2 bindings"),
        (Stays(Some(&all)), &[], "nothing to evict"),
        (
            Stays(Some(&all)),
            &[binding("b", Ready)],
            "nothing to evict",
        ),
    ] {
        for waits in [false, true] {
            let view = EvictionView {
                placement: target,
                bindings,
                budget: None,
                evictions: &[&eviction("a", waits)],
            };
            let verdict = plan_evictions(&view, at(NOW)).verdicts.pop().unwrap();
            assert_eq!(verdict.outcome, Outcome::Invalid, "{words}");
            let said = verdict.why.to_string();
            assert!(said.contains(words), "{said}");
            let conditions = verdict.conditions(Some(1));
            assert_eq!(conditions.len(), 1);
            assert_eq!(conditions[0].type_, "Valid");
            assert_eq!(conditions[0].status.as_str(), "False");
        }
    }
}

/// The hub records the UID of each eviction that it reads, and a restored eviction has a new UID.
#[test]
fn eviction_restored_from_a_backup_is_invalid() {
    let marked = |uid: &str, mark: Option<&str>| {
        let mut eviction = eviction("a", true);
        eviction.metadata.uid = Some(uid.to_owned());
        let mark = mark.map(|mark| (keys::EVICTION_UID.to_owned(), mark.to_owned()));
        eviction.metadata.annotations = Some(mark.into_iter().collect());
        eviction
    };
    let evicted = Outcome::Evict("a".to_owned());
    for (mark, expected) in [
        (None, &evicted),
        (Some("new"), &evicted),
        (Some("old"), &Outcome::Invalid),
    ] {
        let there = [binding("a", Ready)];
        let verdicts = plan(&pick_all(), &there, None, &[&marked("new", mark)]);
        assert_eq!(&verdicts[0].outcome, expected, "{mark:?}");
    }
}

#[test]
fn budget_counts_serving_clusters_and_exempts_failed_ones() {
    // With this budget, only clusters that don't count towards it can be evicted.
    let none = budget(json!({ "maxUnavailable": 0 }));
    for (readiness, evicted) in [
        (Ready, false),
        (ReadyAt(at(NOW)), false),
        (ReadyAt(at(NOW + 1)), false),
        (Withheld, false),
        // Neither a cluster in progress nor an unreachable one has failed.
        (InProgress, false),
        (Unreachable, false),
        (Failed, true),
        (Refused, true),
        (DiffReported, true),
    ] {
        let bindings = [binding("a", readiness)];
        let outcome = one(&pick_n(1), &bindings, Some(&none), false).outcome;
        let expected = if evicted {
            Outcome::Evict("a".to_owned())
        } else {
            Outcome::NotExecuted
        };
        assert_eq!(outcome, expected, "{readiness:?}");
    }
    // The cluster to evict is available, and the other one has this state.
    let one_left = budget(json!({ "minAvailable": 1 }));
    for (readiness, available) in [
        (Ready, true),
        (ReadyAt(at(NOW)), true),
        (ReadyAt(at(NOW + 1)), false),
        (Withheld, true),
        (InProgress, false),
        (Unreachable, false),
        (Failed, false),
        (Refused, false),
        (DiffReported, false),
    ] {
        let bindings = [binding("a", Ready), binding("b", readiness)];
        let outcome = one(&pick_all(), &bindings, Some(&one_left), false).outcome;
        let is_evicted = matches!(outcome, Outcome::Evict(_));
        assert_eq!(is_evicted, available, "{readiness:?}");
    }
}

#[test]
fn only_bindings_that_were_bound_can_be_evicted() {
    for (state, previously_bound, evicted) in [
        (Bound, false, true),
        (Unscheduled, true, true),
        (Unscheduled, false, false),
        (Scheduled, false, false),
        (BindingState::Other("Odd".to_owned()), false, false),
    ] {
        let mut there = binding("a", InProgress);
        there.state = state.clone();
        there.previously_bound = previously_bound;
        let there = [there];
        for waits in [false, true] {
            let verdict = one(&pick_all(), &there, None, waits);
            let expected = match (evicted, waits) {
                (true, _) => Outcome::Evict("a".to_owned()),
                (false, true) => Outcome::Waiting,
                (false, false) => Outcome::NotExecuted,
            };
            assert_eq!(verdict.outcome, expected, "{state:?}");
        }
    }
    let mut leaving = binding("a", Ready);
    leaving.deleting = true;
    let none = budget(json!({ "maxUnavailable": 0 }));
    let verdict = one(&pick_n(1), &[leaving], Some(&none), false);
    assert_eq!(verdict.outcome, Outcome::Executed);
    let mut differs = binding("a", InProgress);
    differs.diff_reported = true;
    let verdict = one(&pick_n(1), &[differs], Some(&none), false);
    assert_eq!(verdict.outcome, Outcome::Evict("a".to_owned()));
}

#[test]
fn budget_limits_the_number_of_evictions() {
    // Columns: N for PickN, or `None` for PickAll; ready bindings; other bindings; budget; allowed evictions.
    let rows = [
        (Some(4), 4, 0, json!({ "maxUnavailable": 1 }), 1),
        (Some(4), 3, 1, json!({ "maxUnavailable": 1 }), 0),
        (Some(4), 4, 0, json!({ "maxUnavailable": 0 }), 0),
        (Some(4), 4, 0, json!({ "maxUnavailable": 9 }), 9),
        (Some(5), 5, 0, json!({ "maxUnavailable": "25%" }), 2),
        (Some(5), 3, 2, json!({ "maxUnavailable": "25%" }), 0),
        (Some(4), 4, 0, json!({ "maxUnavailable": "0%" }), 0),
        // More bindings than desired: all of them count.
        (Some(2), 2, 2, json!({ "maxUnavailable": 2 }), 0),
        (Some(2), 4, 0, json!({ "maxUnavailable": 2 }), 2),
        // Fewer bindings than desired: the missing ones count as unavailable.
        (Some(4), 3, 0, json!({ "maxUnavailable": 1 }), 0),
        (Some(4), 3, 0, json!({ "maxUnavailable": 2 }), 1),
        (Some(4), 4, 0, json!({ "minAvailable": 3 }), 1),
        (Some(4), 4, 0, json!({ "minAvailable": 4 }), 0),
        (Some(4), 3, 1, json!({ "minAvailable": 3 }), 0),
        (Some(5), 5, 0, json!({ "minAvailable": "50%" }), 2),
        (Some(4), 4, 0, json!({ "minAvailable": "100%" }), 0),
        (Some(4), 4, 0, json!({ "minAvailable": 0 }), 4),
        (Some(4), 4, 0, json!({}), 0),
        (None, 4, 0, json!({ "minAvailable": 3 }), 1),
        (None, 3, 1, json!({ "minAvailable": 3 }), 0),
        (None, 4, 0, json!({}), 0),
    ];
    for (row, (number, ready, other, allowed, expected)) in rows.into_iter().enumerate() {
        let policy = number.map_or_else(pick_all, pick_n);
        let names: Vec<String> = (0..ready + other).map(|i| format!("c{i}")).collect();
        let all: Vec<_> = names
            .iter()
            .enumerate()
            .map(|(i, name)| binding(name, if i < ready { Ready } else { InProgress }))
            .collect();
        let allowed = budget(allowed);
        let evictions: Vec<Eviction> = names.iter().map(|name| eviction(name, true)).collect();
        let refs: Vec<&Eviction> = evictions.iter().collect();
        let first = &plan(&policy, &all, Some(&allowed), &refs[..1])[0];
        let says = format!(
            "availablePlacements: {ready}, totalPlacements: {}",
            ready + other
        );
        assert!(
            first.why.to_string().contains(&says),
            "row {row}: {}",
            first.why
        );
        assert_eq!(
            first.outcome == Outcome::Waiting,
            expected == 0,
            "row {row}"
        );
        // One plan decides on all evictions, and still allows only this number.
        let verdicts = plan(&policy, &all, Some(&allowed), &refs);
        let gone = verdicts
            .iter()
            .filter(|v| matches!(v.outcome, Outcome::Evict(_)));
        assert_eq!(gone.count(), expected.min(ready), "row {row}");
    }
}

#[test]
fn pick_all_rejects_max_unavailable_and_percentage_budgets() {
    let there = [binding("a", Ready), binding("b", Ready)];
    for unfit in [
        json!({ "maxUnavailable": 1 }),
        json!({ "maxUnavailable": "50%" }),
        json!({ "minAvailable": "50%" }),
    ] {
        let budget = budget(unfit);
        let verdict = one(&pick_all(), &there, Some(&budget), false);
        assert_eq!(verdict.outcome, Outcome::NotExecuted);
        assert!(verdict.why.message.contains("misconfigured"));
        // A placement without a policy has PickAll.
        let view = EvictionView {
            placement: EvictionTarget::Stays(None),
            bindings: &there,
            budget: Some(&budget),
            evictions: &[&eviction("a", true)],
        };
        let verdict = plan_evictions(&view, at(NOW)).verdicts.pop().unwrap();
        assert_eq!(verdict.outcome, Outcome::Waiting);
        let verdict = one(&pick_n(2), &there, Some(&budget), false);
        assert!(matches!(verdict.outcome, Outcome::Evict(_)));
    }
}

#[test]
fn oldest_eviction_is_executed_first() {
    let made = |cluster: &str, second: i64| {
        let mut eviction = eviction(cluster, true);
        eviction.metadata.creation_timestamp = Some(Time(at(second)));
        eviction
    };
    let there = [
        binding("a", Ready),
        binding("b", Ready),
        binding("c", Ready),
    ];
    let budget = budget(json!({ "minAvailable": 2 }));
    let (a, b, c) = (made("a", 9), made("b", 5), made("c", 9));
    let verdicts = plan(&pick_all(), &there, Some(&budget), &[&c, &a, &b]);
    let told: Vec<_> = verdicts
        .iter()
        .map(|v| (v.eviction.as_str(), &v.outcome))
        .collect();
    let expected = [
        ("evict-b", &Outcome::Evict("b".to_owned())),
        ("evict-a", &Outcome::Waiting),
        ("evict-c", &Outcome::Waiting),
    ];
    assert_eq!(told, expected);
    // Two evictions from one cluster delete one binding.
    let mut again = made("b", 6);
    again.metadata.name = Some("again".to_owned());
    let verdicts = plan(&pick_all(), &there, Some(&budget), &[&b, &again]);
    assert_eq!(verdicts[1].outcome, Outcome::Executed);
}

#[test]
fn finished_eviction_is_never_executed_again() {
    let said = |conditions: Value| {
        let mut over = eviction("a", true);
        let list: Vec<Value> = conditions
            .as_object()
            .unwrap()
            .iter()
            .map(|(type_, status)| {
                json!({ "type": type_, "status": status, "reason": "R", "message": "Evicted: so it was",
                        "lastTransitionTime": "2026-01-01T00:00:00Z", "observedGeneration": 7 })
            })
            .collect();
        over.status = serde_json::from_value(json!({ "conditions": list })).unwrap();
        over
    };
    for (conditions, over) in [
        (json!({}), false),
        (json!({ "Valid": "True" }), false),
        (json!({ "Valid": "True", "Executed": "Unknown" }), false),
        (json!({ "Valid": "False" }), true),
        (json!({ "Valid": "True", "Executed": "False" }), true),
        (json!({ "Valid": "True", "Executed": "True" }), true),
    ] {
        let eviction = said(conditions.clone());
        assert_eq!(is_over(&eviction), over, "{conditions}");
        let there = [binding("a", Ready)];
        let told = plan(&pick_all(), &there, None, &[&eviction]);
        assert_eq!(told.is_empty(), over, "{conditions}");
    }
    // The eviction recorded the binding before the hub died. That binding has since been deleted and replaced.
    let mut noted = said(json!({ "Valid": "True", "Executed": "Unknown" }));
    noted.status.as_mut().unwrap().evicting = Some("first".to_owned());
    let verdict = &plan(&pick_all(), &[binding("a", Ready)], None, &[&noted])[0];
    assert_eq!(verdict.outcome, Outcome::Executed);
    assert_eq!(verdict.why.message, "Evicted: so it was");
    // If the recorded binding still exists, its deletion was never requested, so the decision is made again.
    noted.status.as_mut().unwrap().evicting = Some("a".to_owned());
    let none = budget(json!({ "maxUnavailable": 0 }));
    let verdict = &plan(&pick_n(1), &[binding("a", Ready)], Some(&none), &[&noted])[0];
    assert_eq!(verdict.outcome, Outcome::Waiting);
}

#[test]
fn only_a_waiting_eviction_schedules_a_wake_up() {
    let there = [binding("a", Ready), binding("b", ReadyAt(at(NOW + 5)))];
    let budget = budget(json!({ "minAvailable": 1 }));
    for (waits, expected) in [(false, None), (true, Some(at(NOW + 5)))] {
        let view = EvictionView {
            placement: EvictionTarget::Stays(None),
            bindings: &there,
            budget: Some(&budget),
            evictions: &[&eviction("a", waits)],
        };
        assert_eq!(plan_evictions(&view, at(NOW)).wake_at, expected);
        let later = plan_evictions(&view, at(NOW + 5)).verdicts.pop().unwrap();
        assert!(matches!(later.outcome, Outcome::Evict(_)));
    }
}
