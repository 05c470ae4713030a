//! Moves under strategy External, between and during update runs.

use std::sync::Arc;

use kube_core::ResourceExt;
use serde_json::{Value, json};
use windlass_api::binding::ClusterState;
use windlass_api::moves::Route;
use windlass_api::registry::keys;
use windlass_api::registry::keys::REBALANCE;
use windlass_status::runs::clusters;

use super::super::overrides::{cro, rule};
use super::world::{World, parse, pick, pick_among};

/// The stages name only `d` and `e`, so a replacement has none of its own.
const STAGES: &[&[&str]] = &[&["e"], &["d"]];

fn external() -> World {
    let spec = json!({"policy": pick(2), "strategy": {"type": "External"}});
    let mut world = World::new(spec, json!({"failover": {}}));
    world.settle();
    world
}

fn run(world: &mut World, spec: Value) {
    world.start_run(STAGES, spec);
    world.converge();
}

/// Clusters `d` and `e` run index 0, and index 1 waits for a run.
fn waiting() -> World {
    let mut world = external();
    run(&mut world, json!({}));
    world.edit();
    world.settle();
    world
}

/// Each cluster of the last run with its last condition, and the run's message.
fn outcome(world: &World) -> (String, String) {
    assert!(
        world.observed.runs.is_empty(),
        "{:#?}",
        world.observed.runs[0].run.status
    );
    let run = world.ended.last().unwrap();
    let all = clusters(run).map(|it| {
        let last = it.conditions.iter().flatten().last();
        format!(
            "{} {}",
            it.cluster_name,
            last.map_or("Open", |it| &it.type_)
        )
    });
    let conditions = run.status.as_ref().unwrap().conditions.as_ref().unwrap();
    let end = conditions
        .iter()
        .find(|it| it.type_ == "Succeeded")
        .unwrap();
    (all.collect::<Vec<_>>().join(", "), end.message.clone())
}

fn overrides(world: &World, cluster: &str) -> String {
    let named = &world
        .binding(cluster)
        .spec
        .cluster_resource_override_snapshots;
    named.clone().unwrap_or_default().join(" ")
}

#[test]
fn replacement_gets_the_lost_version_without_a_run() {
    let mut world = waiting();
    world.lose("e");
    world.converge();
    world.expect("c0 d0 e0", "True FailedOver");
    world.recover("e");
    world.expect("d0 e0", "True NotNeeded");
}

#[test]
fn replacement_gets_its_own_overrides_in_the_versions_that_were_rolled_out() {
    let mut world = external();
    let version = |name: &str, clusters: &[&str]| cro(name, &[rule(clusters, name)]);
    let (all, peer) = (&["c", "d", "e"], &["c", "d"]);
    let fixed = [version("home-0", &["e"]), version("own-0", &["c"])];
    let rolled_out = [version("all-0", all), version("peer-0", peer)];
    world.set_overrides(&[&fixed[..], &rolled_out].concat());
    run(&mut world, json!({}));
    let pending = [
        version("all-1", all),
        version("peer-1", peer),
        version("new-0", all),
    ];
    world.set_overrides(&[&fixed[..], &pending].concat());
    world.lose("e");
    assert_eq!(overrides(&world, "c"), "all-0 own-0 peer-0");
    world.converge();
    world.recover("e");
    world.expect("d0 e0", "True NotNeeded");
    assert_eq!(overrides(&world, "e"), "all-0 home-0");
}

#[test]
fn run_updates_the_replacement_in_the_stage_of_the_lost_cluster() {
    for is_lost_before in [true, false] {
        let mut world = waiting();
        world.set_health("e", false);
        if !is_lost_before {
            run(&mut world, json!({}));
        }
        world.pass(300);
        if is_lost_before {
            world.converge();
            world.start_run(STAGES, json!({}));
        } else {
            // The run's version may be broken, so the replacement starts to serve first.
            assert!(world.copies().starts_with("c0 d0"), "{}", world.copies());
            world.report("c");
            world.settle();
        }
        assert!(world.copies().starts_with("c1 d0"), "{}", world.copies());
        world.converge();
        let (clusters, message) = outcome(&world);
        assert!(
            clusters.contains("e Skipped") && clusters.contains("c Succeeded"),
            "{clusters}"
        );
        assert_eq!(message, "2 clusters updated, 1 skipped");
        world.recover("e");
        world.expect("d1 e1", "True NotNeeded");
    }
}

#[test]
fn nothing_returns_while_a_run_is_under_way() {
    let mut world = waiting();
    world.lose("e");
    world.converge();
    world.set_health("e", true);
    world.start_run(STAGES, json!({}));
    world.pass(10_000);
    world.expect("c1 d0 e0", "True FailedOver");
    world.says("until update run run-1 ends");
    world.converge();
    world.expect("d1 e1", "True NotNeeded");
}

#[test]
fn rollback_reaches_a_replacement_that_took_the_bad_version_from_a_finished_stage() {
    let mut world = waiting();
    let threshold = json!({"maxFailures": 0, "onExceeded": "Rollback", "count": ["ApplyFailed"]});
    world.start_run(STAGES, json!({"failureThreshold": threshold}));
    world.report("e");
    world.settle();
    world.lose("e");
    assert_eq!(world.copies(), "c1 d1 e1");
    world.report("c");
    world.report("d");
    let mut bindings = world.observed.bindings.iter_mut();
    let failed = Arc::make_mut(bindings.find(|it| it.spec.target_cluster == "d").unwrap());
    let applied = json!({"type": "Applied", "status": "False", "reason": "NotAllWorkHaveBeenApplied", "message": "",
        "observedGeneration": failed.metadata.generation, "lastTransitionTime": world.observed.now});
    let status = failed.status.as_mut().unwrap();
    (status.conditions, status.state) = (Some(vec![parse(applied)]), ClusterState::default());
    windlass_migrate::upgrade(failed);
    world.pass(120);
    world.converge();
    // The lost cluster must not start the bad version when it is back.
    assert_eq!(world.copies(), "c0 d0 e0");
    assert!(
        outcome(&world)
            .1
            .contains("2 clusters run their previous version again")
    );
}

#[test]
fn original_cluster_that_takes_over_again_has_the_version_of_the_last_run() {
    let mut world = waiting();
    world.lose("e");
    run(&mut world, json!({}));
    world.set_health("c", false);
    world.set_health("e", true);
    world.pass(300);
    world.expect("c1 d1 e1", "True FailedOver");
    world.says("Cluster e replaces c");
}

#[test]
fn original_cluster_does_not_take_a_version_that_is_not_available_on_its_replacement() {
    let mut world = waiting();
    world.lose("e");
    world.converge();
    world.start_run(STAGES, json!({}));
    world.observed.runs.clear();
    world.settle();
    assert_eq!(world.copies(), "c1 d0 e0");
}

#[test]
fn cancelled_move_gives_the_original_cluster_its_place_in_the_run_back() {
    let mut world = waiting();
    world.lose("e");
    world.start_run(STAGES, json!({}));
    assert_eq!(world.copies(), "c0 d0 e0");
    world.set_health("e", true);
    world.settle();
    world.expect("d0 e1", "True NotNeeded");
    world.converge();
    assert_eq!(outcome(&world).0, "c Skipped, e Succeeded, d Succeeded");
}

#[test]
fn second_replacement_knows_the_version_before_the_run() {
    let mut world = waiting();
    world.lose("e");
    world.converge();
    world.start_run(STAGES, json!({}));
    world.lose("c");
    world.report("b");
    world.settle();
    let entry = clusters(&world.observed.runs[0].run).find(|it| it.cluster_name == "b");
    let previous = entry
        .unwrap()
        .previous
        .clone()
        .unwrap()
        .resource_snapshot_name;
    assert_eq!(
        previous.unwrap(),
        world.binding("e").spec.resource_snapshot_name
    );
}

#[test]
fn replacement_that_stays_beside_its_original_cluster_is_in_its_own_stage() {
    let mut world = waiting();
    world.set_class(json!({"failover": {"onReturn": "Both"}}));
    world.lose("e");
    world.converge();
    world.recover("e");
    world.start_run(&[&["e"], &["c", "d"]], json!({}));
    assert_eq!(world.copies(), "c0 d0 e1");
}

#[test]
fn rebalance_waits_for_the_end_of_a_run() {
    let mut world = waiting();
    world.start_run(STAGES, json!({}));
    world.annotate(
        REBALANCE,
        &json!({"moves": [Route::new("e", "a")]}).to_string(),
    );
    world.settle();
    assert_eq!(world.copies(), "d0 e1");
    world.says("until update run run-1 ends");
    world.converge();
    assert_eq!(world.copies(), "a1 d1");
}

#[test]
fn outage_does_not_count_against_a_cluster_that_gets_its_place_back() {
    let mut world = waiting();
    let threshold = json!({"maxFailures": 0, "unavailableAfter": "2m"});
    world.start_run(STAGES, json!({"failureThreshold": threshold}));
    world.lose("e");
    world.set_health("e", true);
    world.settle();
    world.converge();
    assert_eq!(outcome(&world).0, "e Succeeded, c Skipped, d Succeeded");
}

#[test]
fn version_that_waits_for_a_later_run_does_not_end_the_first_try_of_a_replacement() {
    let mut world = waiting();
    world.lose("e");
    world.start_run(STAGES, json!({}));
    world.pass(1);
    world.edit();
    world.settle();
    assert_eq!(world.copies(), "c0 d0 e0");
}

#[test]
fn run_does_not_pass_over_a_replacement_that_is_starting() {
    let mut world = waiting();
    world.lose("e");
    world.start_run(&[&["e", "d"]], json!({}));
    assert_eq!(world.copies(), "c0 d0 e0");
    world.converge();
    assert_eq!(world.copies(), "c1 d1 e1");
}

#[test]
fn lost_cluster_keeps_the_version_of_a_run_that_goes_on() {
    let mut world = waiting();
    world.start_run(STAGES, json!({}));
    world.lose("e");
    assert_eq!(world.copies(), "c0 d0 e1");
    world.observed.runs.clear();
    world.settle();
    assert_eq!(world.copies(), "c0 d0 e0");
}

#[test]
fn run_that_changes_only_overrides_updates_the_replacement() {
    for (before, after) in [("all-0", "all-1"), ("", "all-0"), ("all-0", "")] {
        let set = |world: &mut World, name: &str| {
            let all = (!name.is_empty()).then(|| cro(name, &[rule(&["c", "d", "e"], name)]));
            world.set_overrides(all.as_slice());
        };
        let mut world = external();
        set(&mut world, before);
        run(&mut world, json!({}));
        set(&mut world, after);
        world.start_run(STAGES, json!({}));
        world.lose("e");
        assert_eq!(overrides(&world, "c"), before);
        world.converge();
        assert_eq!(overrides(&world, "c"), after);
    }
}

#[test]
fn rollback_reaches_a_replacement_that_counts_on_its_own_by_now() {
    for (has_left, expected) in [(true, "c0 d0"), (false, "c0 d0 e0")] {
        let mut world = waiting();
        world.start_run(STAGES, json!({}));
        world.report("e");
        world.settle();
        world.lose("e");
        world.report("c");
        assert_eq!(world.copies(), "c1 d1 e1");
        if has_left {
            world.observed.clusters.retain(|it| it.name_any() != "e");
        } else {
            world.set_health("e", true);
            world.set_policy(pick_among(3, &["c", "d", "e"]));
        }
        world.settle();
        let annotations = Arc::make_mut(&mut world.observed.runs[0].run).annotations_mut();
        annotations.insert(keys::ABORT_BY.to_owned(), "ann".to_owned());
        world.converge();
        assert_eq!(world.copies(), expected);
    }
}

#[test]
fn aborted_run_does_not_go_back_to_a_snapshot_that_never_ran() {
    for (has_run, expected) in [(false, "d0 e1"), (true, "d0 e0")] {
        let mut world = external();
        world.edit();
        world.settle();
        // Bindings from a backup name the snapshot that a rebuilt hub has made of the first objects.
        for binding in &mut world.observed.bindings {
            let spec = &mut Arc::make_mut(binding).spec;
            (spec.state, spec.resource_snapshot_name) =
                (parse(json!("Bound")), "web-0-snapshot".to_owned());
        }
        if has_run {
            world.report("e");
        }
        world.start_run(STAGES, json!({}));
        world.report_unavailable("e", &[]);
        let annotations = Arc::make_mut(&mut world.observed.runs[0].run).annotations_mut();
        annotations.insert(keys::ABORT_BY.to_owned(), "ann".to_owned());
        world.settle();
        assert_eq!(world.copies(), expected);
    }
}
