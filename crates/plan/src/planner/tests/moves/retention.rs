//! What the clusters report about data: claims that no manifest names, and data that is left.

use std::sync::Arc;

use kube_core::ResourceExt;
use serde_json::{Value, json};
use windlass_api::ObjectKey;
use windlass_api::moves::Route;
use windlass_api::registry::keys;
use windlass_api::registry::keys::{MOVES_TO, REBALANCE};

use super::world::{AFTER, RETURN_AFTER, World, pick};
use crate::planner::left_data::{Cleanup, LeftOnCluster};
use crate::planner::moves::rebalance;

const RETAINED: &str = "ClusterResourcePlacementDataRetained";

fn record(world: &mut World, cluster: &str, record: Value) {
    let mut bindings = world.observed.bindings.iter_mut();
    let binding = bindings.find(|it| it.spec.target_cluster == cluster);
    let annotations = Arc::make_mut(binding.unwrap()).annotations_mut();
    annotations.insert(keys::DATA.to_owned(), record.to_string());
}

fn report_claim(world: &mut World, cluster: &str) {
    record(world, cluster, json!({"hasVolumes": true}));
}

#[test]
fn a_reported_claim_needs_consent_to_fail_over_but_a_namespace_does_not() {
    let namespace = json!({"group": "", "version": "v1", "kind": "Namespace", "name": "n"});
    let foreign = json!({"holders": [{"id": namespace, "volumes": "Bound"}]});
    for (data, copies, state) in [
        (json!({"hasVolumes": true}), "e0", "False HasVolumes"),
        (foreign, "d0 e0", "False Moving"),
    ] {
        let mut world = World::running(1, json!({}));
        record(&mut world, "e", data);
        world.lose("e");
        world.expect(copies, state);
    }
}

#[test]
fn a_claim_that_appears_on_either_copy_keeps_both() {
    for mode in ["Return", "Stay"] {
        for cluster in ["d", "e"] {
            let mut world = World::failed_over(1, json!({"onReturn": mode}));
            report_claim(&mut world, cluster);
            world.recover("e");
            world.expect("d0 e0", "False HasVolumes");
        }
    }
}

#[test]
fn a_claim_that_appears_after_the_mark_calls_the_removal_off() {
    let mut world = World::failed_over(1, json!({}));
    world.set_health("e", true);
    world.converge();
    world.silent.insert("e".to_owned());
    world.pass(RETURN_AFTER);
    assert!(world.binding("d").annotations().contains_key(MOVES_TO));
    report_claim(&mut world, "d");
    world.silent.clear();
    world.converge();
    world.expect("d0 e0", "False HasVolumes");
    assert!(!world.binding("d").annotations().contains_key(MOVES_TO));
}

#[test]
fn a_rebalance_ends_with_both_copies_if_a_claim_appears_during_it() {
    for cluster in ["a", "e"] {
        let mut world = World::running(1, json!({}));
        let request = json!({"moves": [Route::new("e", "a")]});
        world.annotate(REBALANCE, &request.to_string());
        world.settle();
        report_claim(&mut world, cluster);
        world.converge();
        assert_eq!(world.copies(), "a0 e0");
        assert_eq!(world.condition("Rebalance").0, "False HasVolumes");
        assert!(
            !world
                .observed
                .placement
                .annotations()
                .contains_key(REBALANCE)
        );
    }
}

#[test]
fn a_rebalance_of_a_reported_claim_needs_consent() {
    let mut policy = pick(1);
    policy["affinity"] = json!({"clusterAffinity": {"preferredDuringSchedulingIgnoredDuringExecution":
        [{"weight": 10, "preference": {"labelSelector": {"matchLabels": {"best": "yes"}}}}]}});
    let mut world = World::new(json!({"policy": policy}), json!({}));
    world.converge();
    let labels = world.cluster("a").labels_mut();
    labels.insert("best".to_owned(), "yes".to_owned());
    world.load("web-0-snapshot");
    assert!(rebalance(&world.observed, false).is_ok());
    report_claim(&mut world, "e");
    let error = rebalance(&world.observed, false).unwrap_err();
    assert!(error.contains("--allow-volumes"), "{error}");
}

fn leave_data(world: &mut World, cluster: &str) {
    leave_data_with(world, cluster, Cleanup::Orphans);
}

fn leave_data_with(world: &mut World, cluster: &str, cleanup: Cleanup) {
    let objects = ["PersistentVolumeClaim n/data".to_owned()].into();
    let left = LeftOnCluster::expected(&ObjectKey::cluster("web"), cluster, objects, cleanup);
    let all = &mut world.observed.left_data;
    all.insert(cluster.to_owned(), left.unwrap());
}

#[test]
fn advice_names_a_command_that_works_on_the_cluster() {
    for (cleanup, command) in [
        (Cleanup::Orphans, "orphans delete web --cluster a"),
        (Cleanup::ThroughApp, "remove web --delete-data"),
    ] {
        let mut world = World::running(1, json!({}));
        leave_data_with(&mut world, "a", cleanup);
        world.settle();
        let (_, text) = world.condition(RETAINED);
        assert!(text.ends_with(command), "{text}");
    }
}

#[test]
fn left_data_is_reported_and_the_placement_is_ready() {
    let mut world = World::running(1, json!({}));
    leave_data(&mut world, "a");
    leave_data(&mut world, "b");
    world.settle();
    let (state, text) = world.condition(RETAINED);
    assert_eq!(state, "True DataLeft");
    assert!(
        text.contains("PersistentVolumeClaim n/data on a, b"),
        "{text}"
    );
    assert!(world.condition("Ready").0.starts_with("True"));
    world.observed.left_data.clear();
    world.settle();
    assert_eq!(world.condition(RETAINED).0, "");
}

#[test]
fn left_data_breaks_ties_between_new_picks_and_displaces_no_copy() {
    for (number, is_healthy, expected) in [(1, true, "e0"), (2, true, "a0 e0"), (2, false, "d0 e0")]
    {
        let mut world = World::running(1, json!({}));
        leave_data(&mut world, "a");
        if !is_healthy {
            // The scheduler still picks a cluster that has only just failed.
            world.lose("a");
            world.pass(AFTER);
        }
        world.set_policy(pick(number));
        world.converge();
        assert_eq!(world.copies(), expected);
    }
}
