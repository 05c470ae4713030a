//! Moves of placements whose replicas are divided.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};
use windlass_api::division::Shares;
use windlass_api::moves::{REBALANCE, Route};
use windlass_status::runs::clusters;

use super::world::{RETURN_AFTER, World, parse, pick, pick_among, selector};
use crate::workloads::{Scale, Workloads};

/// An available placement of one divided Deployment. The weights of `e`, `d` and the others are 3, 2 and 1.
fn divided(spec: Value, failover: Value, total: u32) -> World {
    let rules = json!([{"labelSelector": selector(&["e"]), "weight": 3},
        {"labelSelector": selector(&["d"]), "weight": 2}, {}]);
    let mut world = World::new(
        spec,
        json!({"failover": failover, "replicas": {"clusters": rules}}),
    );
    world.select(json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"replicas": total},
        "metadata": {"name": "web", "namespace": "web", "annotations": {"windlass.dev/divide-replicas": "true"}}}));
    let picture = &world.picture;
    let workloads = Workloads::of(&picture.placement, &picture.manifests, &|_| Scale::Absent);
    world.gates.workloads = Some(Arc::new(workloads));
    world.converge();
    world
}

/// Each cluster with its count, such as `d4 e6`.
fn counts(world: &World) -> String {
    let counts = world.picture.bindings.iter().map(|binding| {
        let shares = Shares::of(binding).map(Result::unwrap).unwrap_or_default();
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
        assert_eq!(world.steps, ["Started Failover e>", "Finished Return e>"]);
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

#[test]
fn eviction_of_the_only_cluster_waits_for_a_replacement() {
    let mut world = divided(json!({"policy": pick(1)}), Value::Null, 5);
    let eviction =
        json!({"metadata": {"name": "out"}, "spec": {"placementName": "web", "clusterName": "e"}});
    world.picture.evictions.all.push(Arc::new(parse(eviction)));
    world.settle();
    assert_eq!(counts(&world), "d5 e5");
    world.converge();
    assert_eq!(counts(&world), "d5 e0");
    // The user withdraws it at the last moment.
    world.picture.evictions.all.clear();
    world.converge();
    assert_eq!(counts(&world), "e5");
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
    let workloads = world.gates.workloads.take();
    world.converge();
    assert_eq!(world.copies(), "d0 e-");
    world.gates.workloads = workloads;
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
    world.gates.workloads = Some(Arc::default());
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
