//! What the clusters report about data: claims that no manifest names, and retained objects.

use std::sync::Arc;

use kube_core::ResourceExt;
use serde_json::{Value, json};
use windlass_api::moves::Route;
use windlass_api::registry::keys;
use windlass_api::registry::keys::{MOVES_TO, REBALANCE};
use windlass_render::data::is_only_retaining_data;
use windlass_status::runs::clusters;

use super::world::{RETURN_AFTER, World, parse, pick, pick_among};
use crate::planner::moves::rebalance;
use crate::planner::observed_state::OtherClusters;
use crate::planner::retention::message;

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

fn retained(name: &str, second: u8) -> Value {
    json!({"id": {"group": "x.io", "version": "v1", "kind": "Database", "namespace": "n", "name": name},
        "since": format!("2030-01-01T00:00:{second:02}Z"), "until": format!("2030-01-02T00:00:{second:02}Z")})
}

/// Makes a cluster's binding outlive its deletion.
fn will_retain(world: &mut World, cluster: &str) {
    let data = json!({"retained": [retained("main", 0)], "remains": "Retained"});
    record(world, cluster, data);
}

fn fixed(clusters: &[&str]) -> Value {
    json!({"placementType": "PickFixed", "clusterNames": clusters})
}

/// The clusters that have the app, each with its index.
fn running(world: &mut World) -> String {
    let all = world.observed.bindings.clone();
    world
        .observed
        .bindings
        .retain(|it| !is_only_retaining_data(it));
    let copies = world.copies();
    world.observed.bindings = all;
    copies
}

/// Runs on `d`, after `e` was deselected and only retains an object.
fn left_e(strategy: Value, class: Value) -> World {
    let spec = json!({"policy": fixed(&["d", "e"]), "strategy": strategy});
    let mut world = World::new(spec, class);
    let run = |world: &mut World| {
        world.converge();
        if world.observed.is_external() {
            world.start_run(&[&["d", "e"]], json!({}));
            world.converge();
        }
    };
    run(&mut world);
    will_retain(&mut world, "e");
    world.set_policy(fixed(&["d"]));
    run(&mut world);
    assert!(is_only_retaining_data(world.binding("e")));
    world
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

#[test]
fn a_retention_is_reported_and_the_placement_is_ready() {
    let mut world = left_e(json!({}), json!({}));
    let (state, text) = world.condition(RETAINED);
    assert_eq!(state, "True DeletionScheduled");
    for part in [
        "Database n/main on e, at 2030-01-02T00:00:00Z",
        "windlass.dev/keep=true",
        "windlass.dev/delete-retained=2030-01-01T00:00:00Z",
    ] {
        assert!(text.contains(part), "{text}");
    }
    assert!(world.condition("Ready").0.starts_with("True"));
    let (_, scheduled) = world.condition("ClusterResourcePlacementScheduled");
    assert!(!scheduled.contains("removed"), "{scheduled}");
    let plan = world.plan();
    assert_eq!(plan.status, world.observed.placement.status);
    let others = OtherClusters::of(&world.observed, &plan, &Default::default()).unwrap();
    assert_eq!(others.needed(&world.observed), Some(["d"].into()));

    world
        .observed
        .bindings
        .retain(|it| !is_only_retaining_data(it));
    world.settle();
    assert_eq!(world.condition(RETAINED).0, "");
}

#[test]
fn the_message_groups_clusters_and_confirms_the_latest_retention() {
    let mut world = World::running(2, json!({}));
    record(&mut world, "d", json!({"retained": [retained("main", 7)]}));
    let many = (0..12).map(|at| retained(&format!("other-{at}"), 3));
    let many = Vec::from_iter(many.chain([retained("main", 1)]));
    record(&mut world, "e", json!({"retained": many}));
    let text = message(&world.observed.bindings).unwrap();
    for part in [
        ": Database n/main on d, e, between 2030-01-02T00:00:01Z and 2030-01-02T00:00:07Z; ",
        "; and 3 more. ",
        "delete-retained=2030-01-01T00:00:07Z",
    ] {
        assert!(text.contains(part), "{text}");
    }
}

#[test]
fn a_retaining_cluster_takes_no_surge_and_pins_no_snapshot() {
    let strategy = json!({"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}});
    let mut world = left_e(strategy, json!({}));
    world.set_policy(fixed(&["c", "d"]));
    world.converge();
    assert_eq!(running(&mut world), "c0 d0");
    Arc::make_mut(&mut world.observed.placement)
        .spec
        .revision_history_limit = Some(1);
    world.edit();
    world.converge();
    let expired = world.plan().snapshots.unwrap().expired;
    assert_eq!(
        Vec::from_iter(expired.iter().map(|it| it.name_any())),
        ["web-0-snapshot"]
    );
}

#[test]
fn a_run_ends_while_a_cluster_retains_and_the_next_does_not_list_it() {
    let mut world = left_e(json!({"type": "External"}), json!({}));
    assert_eq!(world.ended.len(), 2);
    world.edit();
    world.settle();
    world.start_run(&[&["d"]], json!({}));
    world.converge();
    let listed = clusters(&world.ended[2]).map(|it| it.cluster_name.as_str());
    assert_eq!(Vec::from_iter(listed), ["d"]);
}

#[test]
fn a_cluster_that_is_selected_again_gets_a_new_binding() {
    for (strategy, expected) in [(json!({}), "d0 e0"), (json!({"type": "External"}), "d0 e-")] {
        let mut world = left_e(strategy, json!({}));
        world.set_policy(fixed(&["d", "e"]));
        world.settle();
        assert_eq!(running(&mut world), expected);
        let names = world.observed.bindings.iter().map(|it| it.name_any());
        assert_eq!(std::collections::BTreeSet::from_iter(names).len(), 3);
    }
}

/// A mistake has moved the app from `a` to `b`, and is corrected while `a` is down.
fn corrected_during_outage() -> World {
    let mut world = World::new(json!({"policy": fixed(&["a"])}), json!({}));
    world.converge();
    will_retain(&mut world, "a");
    world.pass(1);
    world.set_policy(fixed(&["b"]));
    // Only an interrupted deletion marks the binding as Unscheduled here, as the hub always does.
    world.step(&mut || false);
    world.converge();
    world.set_health("a", false);
    world.pass(1);
    world.set_policy(pick(1));
    world.converge();
    world
}

#[test]
fn a_copy_serves_until_the_cluster_with_the_retained_data_is_back() {
    let mut world = corrected_during_outage();
    // After a restart, the hub knows only the cluster's status.
    world.observed.unreachable.clear();
    world.settle();
    assert_eq!(running(&mut world), "a0 b0");
    let (_, message) = world.condition("ClusterResourcePlacementScheduled");
    assert!(
        message
            .contains("stays on b until its replacement on a is available, but a is not healthy"),
        "{message}"
    );
    world.set_health("a", true);
    world.converge();
    assert_eq!(running(&mut world), "a0");
}

#[test]
fn excluding_the_cluster_with_the_retained_data_ends_the_wait_for_it() {
    let mut world = corrected_during_outage();
    world.set_policy(pick_among(1, &["c"]));
    world.converge();
    assert_eq!(running(&mut world), "c0");
}

#[test]
fn a_retaining_cluster_can_replace_a_lost_one() {
    let mut world = World::running(2, json!({}));
    will_retain(&mut world, "d");
    world.set_policy(pick(1));
    world.converge();
    assert!(is_only_retaining_data(world.binding("d")));
    world.lose("e");
    assert_eq!(running(&mut world), "d0 e0");
}

#[test]
fn a_budget_does_not_count_a_retaining_cluster() {
    let mut world = World::running(3, json!({}));
    will_retain(&mut world, "c");
    world.set_policy(pick(2));
    world.converge();
    assert!(is_only_retaining_data(world.binding("c")));
    world.set_budget(Some(json!({"maxUnavailable": 1})));
    let verdict = |world: &mut World, cluster: &str| {
        let eviction = json!({"metadata": {"name": "x"}, "spec": {"placementName": "web", "clusterName": cluster}});
        world.observed.evictions.all = vec![Arc::new(parse(eviction))];
        format!("{:?}", world.plan().evictions.verdicts[0].outcome)
    };
    assert!(verdict(&mut world, "e").starts_with("Evict"));
    assert_eq!(verdict(&mut world, "c"), "Invalid");
}
