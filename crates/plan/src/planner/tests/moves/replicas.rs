//! Moves of placements whose replicas are divided.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};
use windlass_api::moves::Route;
use windlass_api::registry::keys::REBALANCE;
use windlass_status::runs::clusters;

use super::world::{RETURN_AFTER, World, all_among, parse, pick, pick_among, selector};
use crate::record::shares_of;
use crate::workloads::{Scale, Workloads};

/// An available placement of one divided Deployment. The weights of `e`, `d` and the others are 3, 2 and 1.
pub(crate) fn divided(spec: Value, failover: Value, total: u32) -> World {
    let rules = json!([{"labelSelector": selector(&["e"]), "weight": 3},
        {"labelSelector": selector(&["d"]), "weight": 2}, {}]);
    let mut world = World::new(
        spec,
        json!({"failover": failover, "replicas": {"clusters": rules}}),
    );
    world.select(json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"replicas": total},
        "metadata": {"name": "web", "namespace": "web", "annotations": {"windlass.dev/divide-replicas": "true"}}}));
    let observed = &world.observed;
    let workloads = Workloads::of(&observed.placement, &observed.manifests, &|_| Scale::Absent);
    world.observed.workloads = Some(Arc::new(workloads));
    world.converge();
    world
}

/// Each cluster with its count, such as `d4 e6`.
pub(crate) fn counts(world: &World) -> String {
    let counts = world.observed.bindings.iter().map(|binding| {
        let shares = shares_of(binding).unwrap_or_default();
        let count: u32 = shares.workloads.values().map(|it| it.count).sum();
        format!("{}{count}", binding.spec.target_cluster)
    });
    Vec::from_iter(counts.collect::<BTreeSet<_>>()).join(" ")
}

/// #1189
#[test]
fn healthy_clusters_take_over_the_share_and_give_it_back_for_every_placement_type() {
    let names = ["c", "d", "e"];
    let mut all = pick_among(3, &names);
    all["placementType"] = json!("PickAll");
    all["numberOfClusters"] = Value::Null;
    for policy in [
        all,
        json!({"placementType": "PickFixed", "clusterNames": names}),
        pick_among(3, &names),
    ] {
        let mut world = divided(json!({"policy": policy}), json!({"onReturn": "Stay"}), 12);
        assert_eq!(counts(&world), "c2 d4 e6");
        world.lose("e");
        world.converge();
        assert_eq!(counts(&world), "c4 d8 e6", "{policy}");
        world.set_health("e", true);
        world.converge();
        world.pass(RETURN_AFTER - 1);
        assert_eq!(counts(&world), "c4 d8 e6", "{policy}");
        world.pass(1);
        world.converge();
        assert_eq!(counts(&world), "c2 d4 e6", "{policy}");
        assert_eq!(
            world.steps,
            [
                "Started Failover e>",
                "Finished Failover e>",
                "Started Return e>",
                "Finished Return e>"
            ]
        );
    }
}

#[test]
fn replacement_gets_its_own_share_and_on_return_decides_who_keeps_one() {
    for (mode, expected) in [("Return", "d4 e6"), ("Stay", "c3 d7"), ("Both", "c2 d3 e5")] {
        let mut world = divided(json!({"policy": pick(2)}), json!({"onReturn": mode}), 10);
        world.lose("e");
        assert_eq!(counts(&world), "c3 d7 e6");
        world.converge();
        world.recover("e");
        assert_eq!(counts(&world), expected, "{mode}");
    }
}

#[test]
fn rebalance_moves_the_replicas_before_it_removes_the_copy() {
    let mut world = divided(json!({"policy": pick(1)}), Value::Null, 5);
    world.annotate(
        REBALANCE,
        &json!({"moves": [Route::new("e", "a")]}).to_string(),
    );
    world.settle();
    assert!(counts(&world).ends_with("e5"), "{}", counts(&world));
    world.converge();
    assert_eq!(counts(&world), "a5");
}

fn evict(world: &mut World, cluster: &str) {
    let eviction = json!({"metadata": {"name": "out"},
        "spec": {"placementName": "web", "clusterName": cluster}});
    world.observed.evictions.all.push(Arc::new(parse(eviction)));
}

#[test]
fn eviction_of_the_only_cluster_waits_for_a_replacement() {
    let mut world = divided(json!({"policy": pick(1)}), Value::Null, 5);
    evict(&mut world, "e");
    world.settle();
    assert_eq!(counts(&world), "d5 e5");
    world.converge();
    assert_eq!(counts(&world), "d5 e0");
    // The user withdraws it at the last moment.
    world.observed.evictions.all.clear();
    world.converge();
    assert_eq!(counts(&world), "e5");
}

#[test]
fn cluster_that_is_lost_during_its_eviction_needs_a_failover() {
    for (policy, expected) in [
        (pick_among(1, &["e"]), "no cluster can replace it"),
        (
            all_among(&["e"]),
            "no healthy cluster can take over its replicas",
        ),
        (all_among(&["d", "e"]), "are not available yet"),
    ] {
        let mut world = divided(json!({"policy": policy}), json!({"onReturn": "Stay"}), 5);
        evict(&mut world, "e");
        world.settle();
        world.lose("e");
        world.says(expected);
    }
}

#[test]
fn deselected_cluster_keeps_its_replicas_only_while_another_one_can_take_them() {
    for (policy, first, last) in [(pick_among(1, &["a"]), "a5 e5", "a5"), (pick(0), "", "")] {
        let mut world = divided(json!({"policy": pick(1)}), Value::Null, 5);
        world.set_policy(policy);
        world.settle();
        assert_eq!(counts(&world), first);
        world.converge();
        assert_eq!(counts(&world), last);
    }
}

#[test]
fn run_says_that_a_cluster_without_replicas_has_tested_nothing() {
    let mut world = divided(
        json!({"policy": pick(2), "strategy": {"type": "External"}}),
        Value::Null,
        1,
    );
    world.start_run(&[&["d"], &["e"]], json!({}));
    world.converge();
    assert_eq!(counts(&world), "d0 e1");
    let says = clusters(&world.ended[0])
        .map(|it| json!(it.conditions).to_string().contains("no replicas"));
    assert_eq!(says.collect::<Vec<_>>(), [true, false]);
}

#[test]
fn run_gives_no_cluster_a_divided_workload_while_its_count_is_unknown() {
    let mut world = divided(
        json!({"policy": pick(2), "strategy": {"type": "External"}}),
        Value::Null,
        10,
    );
    world.start_run(&[&["d"], &["e"]], json!({}));
    let workloads = world.observed.workloads.take();
    world.converge();
    assert_eq!(world.copies(), "d0 e-");
    world.observed.workloads = workloads;
    world.converge();
    assert_eq!(counts(&world), "d4 e6");
}

#[test]
fn rollback_to_a_workload_that_is_gone_divides_the_count_in_its_snapshot() {
    let mut world = divided(
        json!({"policy": pick(2), "strategy": {"type": "External"}}),
        Value::Null,
        10,
    );
    world.edit();
    world.observed.workloads = Some(Arc::default());
    for (index, expected) in [("1", "d0 e0"), ("0", "d4 e6")] {
        world.settle();
        world.start_run(&[&["d"], &["e"]], json!({"resourceSnapshotIndex": index}));
        world.converge();
        assert_eq!(counts(&world), expected);
    }
}

#[test]
fn invalid_selector_makes_the_class_unusable_so_that_no_cluster_gets_the_total() {
    let mut world = divided(json!({"policy": pick(1)}), Value::Null, 10);
    let selector = json!({"matchExpressions": [{"key": "site", "operator": "In"}]});
    world.set_class(json!({"replicas": {"clusters": [{"labelSelector": selector}]}}));
    world.set_policy(pick(2));
    world.converge();
    assert_eq!(
        (world.copies(), counts(&world)),
        ("d- e0".to_owned(), "d0 e10".to_owned())
    );
    assert!(
        world
            .condition("ClassReady")
            .1
            .contains("spec.replicas.clusters[0]")
    );
}

#[test]
fn takeover_has_finished_only_when_the_additional_replicas_are_available() {
    let mut world = divided(json!({}), json!({}), 16);
    world.lose("e");
    assert_eq!(world.condition("Failover").0, "True Moving");
    assert_eq!(world.steps, ["Started Failover e>"]);
    world.converge();
    assert_eq!(world.condition("Failover").0, "True FailedOver");
    assert_eq!(world.steps.last().unwrap(), "Finished Failover e>");
}

#[test]
fn rollouts_pass_over_a_cluster_whose_replicas_others_run_and_it_catches_up_before_they_return() {
    let names = ["c", "d", "e"];
    let fixed = json!({"placementType": "PickFixed", "clusterNames": names});
    let mut all = pick_among(3, &names);
    all["placementType"] = json!("PickAll");
    for (policy, strategy) in [
        (&fixed, "RollingUpdate"),
        (&all, "RollingUpdate"),
        (&all, "External"),
    ] {
        let mut world = divided(
            json!({"policy": policy, "strategy": {"type": strategy}}),
            json!({}),
            12,
        );
        let roll_out = |world: &mut World| {
            world.settle();
            if strategy == "External" {
                world.start_run(&[&["e"], &["c", "d"]], json!({}));
            }
            world.converge();
        };
        roll_out(&mut world);
        world.lose("e");
        world.converge();
        let mut next = world.observed.manifests[0].object.clone();
        next["spec"]["paused"] = json!(false);
        world.select(next);
        roll_out(&mut world);
        assert_eq!(world.copies(), "c1 d1 e0", "{policy} {strategy}");
        world.recover("e");
        if strategy == "External" {
            world.says("until a rollout has brought it their version");
            roll_out(&mut world);
        }
        assert_eq!(
            (&*world.copies(), &*counts(&world)),
            ("c1 d1 e1", "c2 d4 e6")
        );
    }
}

#[test]
fn status_says_why_the_class_does_not_divide_as_its_author_meant() {
    let mut world = divided(json!({"policy": pick(2)}), Value::Null, 10);
    world.set_class(
        json!({"replicas": {"clusters": [{"labelSelector": selector(&["typo"]), "max": 2}]}}),
    );
    world.converge();
    assert!(
        world
            .condition("ReplicasDivided")
            .1
            .contains("no rule of the class matches")
    );
    world.set_class(json!({}));
    world.converge();
    assert_eq!(world.condition("ReplicasDivided").0, "False NoReplicaRules");
}

#[test]
fn canary_that_is_ahead_of_the_others_gets_its_share_back_during_the_run() {
    let mut world = divided(
        json!({"policy": pick_among(2, &["d", "e"]), "strategy": {"type": "External"}}),
        json!({}),
        10,
    );
    world.start_run(&[&["e"], &["d"]], json!({}));
    world.converge();
    let mut next = world.observed.manifests[0].object.clone();
    next["spec"]["paused"] = json!(false);
    world.select(next);
    world.start_run(&[&["e"], &["d"]], json!({}));
    Arc::make_mut(&mut world.observed.runs[0].run).spec.state = Some(parse(json!("Stop")));
    world.converge();
    world.lose("e");
    world.converge();
    world.recover("e");
    assert_eq!((&*world.copies(), &*counts(&world)), ("d0 e1", "d4 e6"));
}
