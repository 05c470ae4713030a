//! Which copy stays after a recovery, and when the other one is removed.

use kube_core::ResourceExt;
use serde_json::json;

use super::world::{AFTER, RETURN_AFTER, World, parse};
use crate::removal::give_up;
use windlass_api::registry::keys::{DELETION_PROTECTION, FAILED_OVER, MOVES_TO, REPLACES};

#[test]
fn on_return_decides_which_copy_stays_once_the_cluster_has_been_healthy_for_long_enough() {
    for (mode, copies, state, steps) in [
        (
            "Return",
            "e0",
            "True NotNeeded",
            &["Started Return d>e", "Finished Return d>e"][..],
        ),
        (
            "Stay",
            "d0",
            "True NotNeeded",
            &["Started Return e>d", "Finished Return e>d"],
        ),
        ("Both", "d0 e0", "True FailedOver", &[]),
    ] {
        let mut world = World::failed_over(1, json!({"onReturn": mode}));
        world.set_health("e", true);
        world.pass(RETURN_AFTER - 1);
        world.expect("d0 e0", "True FailedOver");
        world.pass(1);
        world.expect(copies, state);
        assert_eq!(world.steps, steps, "{mode}");
        let marks = world
            .observed
            .bindings
            .iter()
            .flat_map(|it| it.annotations().keys());
        let marks = marks.filter(|key| [REPLACES, FAILED_OVER, MOVES_TO].contains(&key.as_str()));
        assert_eq!(marks.count(), usize::from(mode == "Both"), "{mode}");
    }
}

#[test]
fn cluster_that_flaps_causes_one_move_and_no_return() {
    let mut world = World::failed_over(1, json!({}));
    for _ in 0..10 {
        world.set_health("e", true);
        world.pass(RETURN_AFTER - 1);
        world.lose("e");
    }
    world.expect("d0 e0", "True FailedOver");
    assert!(world.steps.is_empty(), "{:?}", world.steps);
}

/// #5803
#[test]
fn recovery_before_the_replacement_is_available_cancels_the_move() {
    for mode in ["Return", "Stay", "Both"] {
        let mut world = World::running(1, json!({"onReturn": mode}));
        world.lose("e");
        world.set_health("e", true);
        world.settle();
        world.expect("e0", "True NotNeeded");
        assert_eq!(
            world.steps,
            ["Started Failover e>d", "Cancelled Failover e>d"]
        );
        world.edit();
        world.converge();
        assert_eq!(world.copies(), "e1");
    }
}

#[test]
fn cancelled_replacement_with_some_pods_stays_until_the_cluster_has_been_healthy_for_long_enough() {
    for (pods, meanwhile) in [
        (r#"{"undividedServing": false}"#, "e0"),
        (r#"{"undividedServing": true}"#, "d0 e0"),
    ] {
        let mut world = World::running(1, json!({}));
        world.lose("e");
        world.report_unavailable("d", &[("ReplicasAvailable", pods)]);
        world.set_health("e", true);
        world.pass(RETURN_AFTER - 1);
        assert_eq!(world.copies(), meanwhile, "{pods}");
        world.pass(1);
        world.expect("e0", "True NotNeeded");
    }
}

/// #3736
#[test]
fn no_timeout_removes_a_copy_while_the_other_one_is_not_available() {
    for (mode, last) in [("Return", "e"), ("Stay", "d")] {
        let mut world = World::failed_over(1, json!({"onReturn": mode}));
        let mut bindings = world.observed.bindings.iter_mut();
        let binding = bindings.find(|it| it.spec.target_cluster == last).unwrap();
        std::sync::Arc::make_mut(binding).status = None;
        world.set_health("e", true);
        world.pass(1_000_000);
        assert_eq!(world.copies(), "d0 e0", "{mode}");
        world.says("is available");
        world.converge();
        assert_eq!(world.copies(), format!("{last}0"));
    }
}

#[test]
fn removal_waits_for_a_recent_heartbeat_of_the_cluster_that_stays() {
    let mut world = World::failed_over(1, json!({}));
    world.set_health("e", true);
    world.pass(RETURN_AFTER - 11);
    world.silent.insert("e".to_owned());
    world.pass(11);
    world.expect("d0 e0", "True Moving");
    assert!(world.plan().moves.awaits_contact.contains("e"));
    world.silent.clear();
    world.settle();
    world.expect("e0", "True NotNeeded");
}

#[test]
fn disruption_budget_limits_the_removal_but_not_the_addition() {
    for (budget, is_allowed) in [
        (json!({"minAvailable": 3}), false),
        (json!({"maxUnavailable": 0}), false),
        (json!({"minAvailable": 2}), true),
        (json!({"minAvailable": "100%"}), true),
        (json!({"maxUnavailable": 1}), true),
    ] {
        let mut world = World::running(2, json!({}));
        world.set_budget(Some(budget));
        world.lose("e");
        world.converge();
        world.recover("e");
        if !is_allowed {
            world.expect("c0 d0 e0", "False RemovalBlocked");
            world.set_budget(None);
            world.settle();
        }
        world.expect("d0 e0", "True NotNeeded");
    }
}

#[test]
fn removal_waits_for_an_interrupted_eviction_of_the_copy() {
    let mut world = World::failed_over(1, json!({}));
    world.set_budget(Some(json!({"minAvailable": 2})));
    world.recover("e");
    world.expect("d0 e0", "False RemovalBlocked");
    let mut bindings = world.observed.bindings.iter_mut();
    let binding = bindings.find(|it| it.spec.target_cluster == "d").unwrap();
    give_up(std::sync::Arc::make_mut(binding));
    world.observed.evicting.extend(binding.uid());
    world.set_budget(None);
    world.settle();
    world.expect("d0 e0", "True Moving");
    world.says("when its eviction has ended");

    world.observed.evicting.clear();
    world.settle();
    world.expect("e0", "True NotNeeded");
}

#[test]
fn replacement_serves_again_if_the_original_cluster_fails_while_the_removal_waits() {
    let mut world = World::failed_over(1, json!({}));
    world.set_budget(Some(json!({"minAvailable": 2})));
    world.recover("e");
    world.set_budget(None);
    world.set_health("e", false);
    world.pass(1);
    world.set_health("e", true);
    world.pass(RETURN_AFTER - 1);
    world.expect("d0 e0", "True Moving");
    world.lose("e");
    world.expect("d0 e0", "True FailedOver");
    assert!(!world.binding("d").annotations().contains_key(MOVES_TO));
}

/// #4990
#[test]
fn recovered_original_cluster_takes_over_at_once_when_its_replacement_is_lost() {
    for mode in ["Return", "Stay"] {
        let mut world = World::failed_over(1, json!({"onReturn": mode}));
        world.set_health("e", true);
        world.lose("d");
        world.expect("d0 e0", "True FailedOver");
        world.says("Cluster e replaces d");
        world.recover("d");
        world.expect("e0", "True NotNeeded");
    }
}

#[test]
fn protection_or_a_class_without_failover_keeps_both_copies() {
    let mut world = World::failed_over(1, json!({}));
    world.annotate(DELETION_PROTECTION, "all");
    world.recover("e");
    world.expect("d0 e0", "False RemovalBlocked");

    let mut world = World::failed_over(1, json!({}));
    world.set_class(json!({}));
    world.recover("e");
    world.expect("d0 e0", "True FailedOver");
    world.says("evict it");
}

#[test]
fn failover_limit_delays_the_return_and_a_new_hub_does_not() {
    let mut world = World::failed_over(1, json!({}));
    for name in ["a", "b", "c"] {
        world.set_health(name, false);
    }
    world.recover("e");
    world.expect("d0 e0", "False FleetUnhealthy");
    world.set_health("a", true);
    world.observed.brake.released = Some(world.observed.now);
    world.pass(AFTER);
    world.observed.brake.since = Some(world.observed.now);
    world.expect("d0 e0", "True FailedOver");
    world.pass(RETURN_AFTER - AFTER);
    world.expect("e0", "True NotNeeded");
}

#[test]
fn app_does_not_return_to_a_cordoned_cluster() {
    let mut world = World::failed_over(1, json!({}));
    world.cluster("e").spec.taints = Some(vec![parse(json!({"key": "k", "effect": "NoSchedule"}))]);
    world.recover("e");
    world.expect("d0 e0", "True FailedOver");
    world.says("taint");
    world.cluster("e").spec.taints = None;
    world.settle();
    world.expect("e0", "True NotNeeded");
}
