//! The last serving copy stays until its replacement is available.

use std::sync::Arc;

use kube_core::ResourceExt;
use serde_json::{Value, json};
use windlass_api::Time;
use windlass_api::names::drain_eviction;
use windlass_rollout::Outcome;

use super::world::{World, all_among, claim, frozen, parse, pick, pick_among};

const NO_PODS: &[(&str, &str)] = &[("ReplicasAvailable", r#"{"undividedServing": false}"#)];
const SOME_PODS: &[(&str, &str)] = &[("ReplicasAvailable", r#"{"undividedServing": true}"#)];

fn fixed(names: &[&str]) -> Value {
    json!({"placementType": "PickFixed", "clusterNames": names})
}

fn placed(policy: Value, rolling: Value) -> World {
    let spec = json!({"policy": policy, "strategy": {"rollingUpdate": rolling}});
    let mut world = World::new(spec, json!({}));
    world.converge();
    world.pass(10);
    world
}

fn moved(world: &mut World, policy: Value) -> String {
    world.set_policy(policy);
    world.settle();
    world.copies()
}

fn add_eviction(world: &mut World, name: &str, cluster: &str) {
    let taints = json!([{"key": "cordon-key", "effect": "NoSchedule"}]);
    world.cluster(cluster).spec.taints = parse(taints);
    let eviction = json!({"metadata": {"name": name},
        "spec": {"placementName": "web", "clusterName": cluster, "retry": "WhenAllowed"}});
    world.observed.evictions.all.push(Arc::new(parse(eviction)));
}

fn drain(world: &mut World, cluster: &str) {
    add_eviction(world, &drain_eviction("web", cluster, "12345678"), cluster);
}

/// Carries out plans and their evictions until nothing changes.
fn evicted(world: &mut World) -> String {
    for _ in 0..10 {
        let verdicts = world.plan().evictions.verdicts;
        world.step(&mut || true);
        for verdict in verdicts.iter().filter(|it| it.outcome != Outcome::Waiting) {
            let observed = &mut world.observed;
            observed
                .evictions
                .all
                .retain(|it| it.name_any() != verdict.eviction);
            if let Outcome::Evict(uid) = &verdict.outcome {
                observed
                    .bindings
                    .retain(|it| it.metadata.uid.as_ref() != Some(uid));
            }
        }
    }
    world.copies()
}

#[test]
fn a_change_between_any_policies_adds_before_it_removes() {
    let policies: [fn(&[&str]) -> Value; 3] = [fixed, all_among, |it| pick_among(1, it)];
    for (from, to) in policies
        .iter()
        .flat_map(|from| policies.map(|to| (from, to)))
    {
        let mut world = placed(from(&["a"]), json!({}));
        assert_eq!(moved(&mut world, to(&["b"])), "a0 b0");
        world.report_unavailable("b", SOME_PODS);
        let (_, message) = world.condition("Ready");
        assert!(
            message.contains("stays on a until its replacement on b"),
            "{message}"
        );
        world.converge();
        assert_eq!(world.copies(), "b0");
    }
}

#[test]
fn one_copy_stays_unless_max_surge_is_zero_or_nothing_replaces_it() {
    let loose = || json!({"maxUnavailable": "100%"});
    for (from, to, rolling, expected) in [
        (&["a", "b", "c"][..], &["e"][..], json!({}), "c0 e0"),
        (&["a"], &["c", "d", "e"], loose(), "a0 c0 d0 e0"),
        (&["a", "b"], &["d", "e"], loose(), "b0 d0 e0"),
        (&["a", "b"], &["b", "e"], json!({}), "b0 e0"),
        (&["a"], &["b"], json!({"maxSurge": 0}), "b0"),
        (&["a"], &["b"], json!({"maxSurge": "0%"}), "b0"),
        (&["a"], &[], json!({}), ""),
        (&["a"], &["not-in-the-fleet"], json!({}), ""),
    ] {
        let mut world = placed(fixed(from), rolling);
        assert_eq!(moved(&mut world, fixed(to)), expected, "{from:?} {to:?}");
    }
}

#[test]
fn a_copy_in_an_update_stays_only_if_it_has_pods() {
    for (report, expected) in [(SOME_PODS, "a1 b1"), (&[], "a1 b1"), (NO_PODS, "b1")] {
        let mut world = placed(fixed(&["a"]), json!({}));
        world.edit();
        world.settle();
        world.report_unavailable("a", report);
        assert_eq!(moved(&mut world, fixed(&["b"])), expected, "{report:?}");
    }
}

#[test]
fn a_copy_that_is_restored_without_its_status_stays() {
    let changes: [fn(&mut World); 2] = [|it| it.set_policy(fixed(&["d"])), |it| drain(it, "e")];
    for change in changes {
        let mut world = placed(pick(1), json!({}));
        Arc::make_mut(&mut world.observed.bindings[0]).status = None;
        change(&mut world);
        assert_eq!(evicted(&mut world), "d0 e0");
        world.report("d");
        assert_eq!(evicted(&mut world), "d0");
    }
}

#[test]
fn an_unreachable_copy_does_not_count_as_serving() {
    for (to, expected) in [
        (&["b", "c"][..], "a0 b0 c0"),
        (&["b"], "a0 b0"),
        (&["c"], "a0 c0"),
    ] {
        let mut world = placed(fixed(&["a", "b"]), json!({"maxUnavailable": "100%"}));
        world.set_health("b", false);
        assert_eq!(moved(&mut world, fixed(to)), expected, "{to:?}");
    }
}

#[test]
fn shrinking_waits_unless_the_copy_that_stays_is_no_worse() {
    for (old, staying, expected) in [
        (None, NO_PODS, "a1 b1"),
        (None, SOME_PODS, "a1 b1"),
        (Some(SOME_PODS), NO_PODS, "a1 b1"),
        (Some(SOME_PODS), SOME_PODS, "b1"),
    ] {
        let mut world = placed(fixed(&["a", "b"]), json!({}));
        world.edit();
        world.converge();
        world.report_unavailable("b", staying);
        if let Some(old) = old {
            world.report_unavailable("a", old);
        }
        assert_eq!(
            moved(&mut world, fixed(&["b"])),
            expected,
            "{old:?} {staying:?}"
        );
        world.converge();
        assert_eq!(world.copies(), "b1");
    }
}

#[test]
fn an_app_that_has_never_been_available_moves_once_the_new_copy_has_pods() {
    let mut world = World::new(json!({"policy": fixed(&["a"])}), json!({}));
    world.pass(10);
    world.report_unavailable("a", SOME_PODS);
    assert_eq!(moved(&mut world, fixed(&["b"])), "a0 b0");
    world.report_unavailable("b", NO_PODS);
    assert_eq!(world.copies(), "a0 b0");
    world.report_unavailable("b", SOME_PODS);
    assert_eq!(world.copies(), "b0");
}

#[test]
fn the_status_names_a_removal_that_uses_up_max_surge() {
    let mut world = placed(fixed(&["a", "b"]), json!({}));
    let mut stuck = world.binding("a").clone();
    stuck.spec.state = parse(json!("Unscheduled"));
    stuck.metadata.deletion_timestamp = Some(Time(world.observed.now));
    world.set_policy(fixed(&["c"]));
    world.step(&mut || true);
    world.observed.bindings.push(Arc::new(stuck));
    world.step(&mut || true);
    let (_, message) = world.condition("Ready");
    assert!(
        message.contains("c waits for the removal from a"),
        "{message}"
    );
}

#[test]
fn the_copy_outlasts_a_restart_and_a_replacement_that_is_given_up() {
    let mut world = placed(fixed(&["a"]), json!({}));
    moved(&mut world, fixed(&["b"]));
    world.report_unavailable("b", SOME_PODS);
    world.observed.unanswered.insert("a".to_owned());
    assert_eq!(moved(&mut world, fixed(&["c"])), "a0 c0");
}

#[test]
fn the_copy_waits_for_a_cluster_that_is_down_for_too_long_to_be_selected() {
    for policy in [fixed(&["b"]), all_among(&["b"]), pick_among(1, &["b"])] {
        let mut world = placed(fixed(&["a"]), json!({}));
        world.set_health("b", false);
        world.pass(900);
        assert_eq!(moved(&mut world, policy), "a0");
        world.recover("b");
        assert_eq!(world.copies(), "b0");
    }
}

#[test]
fn the_copy_of_a_tenant_waits_for_a_cluster_that_lacks_its_namespace() {
    let mut world = World::new(json!({"policy": all_among(&["a"])}), json!({}));
    Arc::make_mut(&mut world.observed.placement)
        .metadata
        .namespace = Some("team".to_owned());
    world.converge();
    let mut status = json!(world.cluster("b").status);
    let mut collected = status["conditions"][0].clone();
    collected["type"] = json!("NamespaceCollectionSucceeded");
    status["conditions"].as_array_mut().unwrap().push(collected);
    status["namespaces"] = json!({"default": ""});
    world.cluster("b").status = parse(status);
    assert_eq!(moved(&mut world, all_among(&["b"])), "a0");
    let (_, message) = world.condition("Ready");
    assert!(message.contains("b lacks the namespace team"), "{message}");
}

#[test]
fn a_run_leaves_the_copy_to_the_run_that_brings_its_replacement() {
    let spec = json!({"policy": fixed(&["a"]), "strategy": {"type": "External"}});
    let mut world = World::new(spec, json!({}));
    let run = |world: &mut World| world.start_run(&[&["a", "b", "c"]], json!({}));
    world.settle();
    run(&mut world);
    world.converge();
    moved(&mut world, fixed(&["b"]));
    run(&mut world);
    assert_eq!(moved(&mut world, fixed(&["c"])), "a0 b0 c-");
    assert!(world.observed.runs.is_empty());
    run(&mut world);
    world.converge();
    assert_eq!(world.copies(), "c0");
}

#[test]
fn a_drain_waits_only_for_the_last_copy_and_only_if_a_cluster_replaces_it() {
    for (policy, drained, meanwhile, in_the_end) in [
        (pick(1), &["e"][..], "d0 e0", "d0"),
        (pick(2), &["e"], "c0 d0", "c0 d0"),
        (pick(2), &["d", "e"], "b0 c0 d0 e0", "b0 c0"),
        (
            pick_among(2, &["c", "d", "e"]),
            &["d", "e"],
            "c0 d0 e0",
            "c0",
        ),
        (pick_among(1, &["e"]), &["e"], "", ""),
        (all_among(&["d", "e"]), &["d", "e"], "", ""),
    ] {
        let mut world = placed(policy.clone(), json!({}));
        for cluster in drained {
            drain(&mut world, cluster);
        }
        assert_eq!(evicted(&mut world), meanwhile, "{policy}");
        world.converge();
        assert_eq!(evicted(&mut world), in_the_end, "{policy}");
    }
}

#[test]
fn a_drain_brings_the_version_that_serves_despite_a_freeze_and_tight_budgets() {
    let mut world = placed(pick(1), json!({"maxSurge": 0}));
    world.set_class(frozen());
    world.set_budget(Some(json!({"maxUnavailable": 1})));
    world.edit();
    world.settle();
    drain(&mut world, "e");
    assert_eq!(evicted(&mut world), "d0 e0");
    let why = world.plan().evictions.verdicts.remove(0).why;
    assert!(why.message.contains("replacement on d"), "{why}");
    world.converge();
    assert_eq!(evicted(&mut world), "d0");
}

#[test]
fn a_drain_adds_the_copy_that_its_budget_needs_unless_data_would_be_lost() {
    for (budget, volume, meanwhile, in_the_end) in [
        (json!({"minAvailable": 1}), None, "d0 e0", "d0"),
        (json!({"minAvailable": "100%"}), None, "d0 e0", "d0"),
        (json!({"minAvailable": 1}), Some(claim()), "e1", "e1"),
        (json!({"minAvailable": 2}), None, "e0", "e0"),
        (json!({"maxUnavailable": 0}), None, "e0", "e0"),
    ] {
        let mut world = placed(pick(1), json!({}));
        if let Some(volume) = volume {
            world.select(volume);
            world.converge();
        }
        world.set_budget(Some(budget.clone()));
        drain(&mut world, "e");
        assert_eq!(evicted(&mut world), meanwhile, "{budget}");
        world.converge();
        assert_eq!(evicted(&mut world), in_the_end, "{budget}");
    }
}

#[test]
fn each_way_out_of_a_waiting_drain_works() {
    let ways: [fn(&mut World); 5] = [
        |it| add_eviction(it, "now", "e"),
        |it| it.observed.evictions.all.clear(),
        |it| it.set_policy(pick_among(1, &["a", "e"])),
        |it| drain(it, "d"),
        |it| it.report_unavailable("e", NO_PODS),
    ];
    for (way, expected) in ways.into_iter().zip(["d0", "e0", "a0 e0", "c0 e0", "d0"]) {
        let mut world = placed(pick(1), json!({}));
        drain(&mut world, "e");
        assert_eq!(evicted(&mut world), "d0 e0");
        way(&mut world);
        assert_eq!(evicted(&mut world), expected);
    }
}

#[test]
fn a_drain_waits_for_the_replacement_that_the_policy_has_chosen() {
    let mut world = placed(all_among(&["a"]), json!({}));
    moved(&mut world, all_among(&["b"]));
    drain(&mut world, "a");
    assert_eq!(evicted(&mut world), "a0 b0");
}

#[test]
fn an_eviction_by_hand_does_not_wait() {
    let mut world = placed(pick(1), json!({}));
    add_eviction(&mut world, "web-from-e", "e");
    assert_eq!(evicted(&mut world), "d0");
}
