//! Moves on request.

use kube_core::ResourceExt;
use serde_json::{Value, json};
use windlass_api::moves::Route;
use windlass_api::registry::keys;
use windlass_api::registry::keys::REBALANCE;

use super::world::{World, claim, parse, pick};
use crate::planner::moves::rebalance;

/// A placement on the last clusters, whose class has no failover. Then `best` get the label that it prefers.
fn outdated(number: u32, strategy: Value, best: &[&str]) -> World {
    let mut policy = pick(number);
    policy["affinity"] = json!({"clusterAffinity": {"preferredDuringSchedulingIgnoredDuringExecution":
        [{"weight": 10, "preference": {"labelSelector": {"matchLabels": {"best": "yes"}}}}]}});
    let mut world = World::new(json!({"policy": policy, "strategy": strategy}), json!({}));
    world.converge();
    for name in best {
        world
            .cluster(name)
            .labels_mut()
            .insert("best".to_owned(), "yes".to_owned());
    }
    world.settle();
    world
}

/// Requests the moves that the hub proposes, as the command does.
fn request(world: &mut World, allow_volumes: bool) -> Result<String, String> {
    let bindings = world.observed.bindings.clone();
    bindings
        .iter()
        .for_each(|it| world.load(&it.spec.resource_snapshot_name));
    let moves = rebalance(&world.observed, allow_volumes)?;
    world.annotate(
        REBALANCE,
        &json!({"moves": moves, "allowVolumes": allow_volumes}).to_string(),
    );
    world.settle();
    let shown = moves.iter().map(|it| format!("{}>{}", it.from, it.to));
    Ok(shown.collect::<Vec<_>>().join(" "))
}

fn state(world: &World) -> (String, String) {
    (world.copies(), world.condition("Rebalance").0)
}

fn is(copies: &str, state: &str) -> (String, String) {
    (copies.to_owned(), state.to_owned())
}

#[test]
fn rebalance_adds_before_it_removes_and_keeps_to_max_surge() {
    let mut world = outdated(2, json!({}), &["a", "b"]);
    assert_eq!(request(&mut world, false).unwrap(), "d>a e>b");
    world.pass(1_000_000);
    assert_eq!(state(&world), is("a0 d0 e0", "True Moving"));
    world.report("a");
    world.settle();
    assert_eq!(state(&world), is("a0 b0 e0", "True Moving"));
    world.converge();
    assert_eq!(state(&world), is("a0 b0", ""));
    assert!(
        !world
            .observed
            .placement
            .annotations()
            .contains_key(REBALANCE)
    );
    let steps = [
        "Started Rebalance d>a",
        "Finished Rebalance d>a",
        "Started Rebalance e>b",
        "Finished Rebalance e>b",
    ];
    assert_eq!(world.steps, steps);
}

/// #7717
#[test]
fn only_better_clusters_are_proposed() {
    for (best, expected) in [
        (&[][..], ""),
        (&["d"], ""),
        (&["a"], "d>a"),
        (&["a", "d"], "e>a"),
    ] {
        let mut world = outdated(2, json!({}), best);
        assert_eq!(request(&mut world, false).unwrap(), expected, "{best:?}");
    }
}

#[test]
fn rebalance_under_external_needs_no_run_and_brings_no_new_version() {
    let mut world = outdated(1, json!({"type": "External"}), &["a"]);
    world.start_run(&[&["e"]], json!({}));
    world.converge();
    world.edit();
    request(&mut world, false).unwrap();
    world.converge();
    assert_eq!(state(&world), is("a0", ""));
}

#[test]
fn rebalance_leaves_an_unhealthy_cluster_and_removes_its_copy_when_it_is_back() {
    let mut world = outdated(1, json!({}), &[]);
    world.set_health("e", false);
    assert_eq!(request(&mut world, false).unwrap(), "e>d");
    world.converge();
    assert_eq!(state(&world), is("d0 e0", "True Moving"));
    assert!(
        !world
            .observed
            .placement
            .annotations()
            .contains_key(REBALANCE)
    );
    world.recover("e");
    assert_eq!(state(&world), is("d0", ""));
}

#[test]
fn withdrawn_request_cancels_a_move_that_has_not_arrived() {
    let mut world = outdated(1, json!({}), &["a"]);
    request(&mut world, false).unwrap();
    world.annotate(REBALANCE, r#"{"moves": []}"#);
    world.settle();
    assert_eq!(state(&world), is("e0", ""));
    assert_eq!(
        world.steps,
        ["Started Rebalance e>a", "Cancelled Rebalance e>a"]
    );
}

#[test]
fn volumes_need_consent_and_the_old_copy_stays() {
    let mut world = outdated(1, json!({}), &["a"]);
    world.select(claim());
    world.converge();
    assert!(
        request(&mut world, false)
            .unwrap_err()
            .contains("--allow-volumes")
    );
    world.annotate(
        REBALANCE,
        &json!({"moves": [Route::new("e", "a")]}).to_string(),
    );
    world.settle();
    assert_eq!(state(&world), is("e1", "False HasVolumes"));
    request(&mut world, true).unwrap();
    world.converge();
    assert_eq!(state(&world), is("a1 e1", "False HasVolumes"));
}

#[test]
fn request_cannot_bypass_the_policy() {
    for (text, expected, why) in [
        (
            r#"{"moves": [{"from": "e", "to": "a"}]}"#,
            "False NoCandidate",
            "taint",
        ),
        (
            r#"{"moves": [{"from": "e", "to": "z"}]}"#,
            "False NoCandidate",
            "not in the fleet",
        ),
        (
            r#"{"moves": [{"from": "e", "to": "d"}]}"#,
            "False NoCandidate",
            "already has a binding",
        ),
        ("now", "False Blocked", "is invalid"),
    ] {
        let mut world = outdated(2, json!({}), &[]);
        world.cluster("a").spec.taints =
            Some(vec![parse(json!({"key": "k", "effect": "NoSchedule"}))]);
        world.annotate(REBALANCE, text);
        world.settle();
        assert_eq!(state(&world), is("d0 e0", expected), "{text}");
        world.says(why);
    }
}

#[test]
fn only_pick_n_can_be_rebalanced() {
    let mut world = World::new(json!({}), json!({}));
    world.converge();
    assert!(
        request(&mut world, false)
            .unwrap_err()
            .contains("only a PickN")
    );
}

#[test]
fn protected_copies_stay_without_holding_up_the_other_moves() {
    let mut world = outdated(2, json!({}), &["a", "b"]);
    world.annotate(keys::DELETION_PROTECTION, "all");
    request(&mut world, false).unwrap();
    world.converge();
    assert_eq!(state(&world), is("a0 b0 d0 e0", "False RemovalBlocked"));
}
