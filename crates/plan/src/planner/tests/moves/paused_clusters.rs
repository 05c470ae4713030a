//! A paused cluster is left alone, and catches up afterwards.

use std::sync::Arc;

use kube_core::ResourceExt;
use serde_json::{Value, json};
use windlass_api::binding::Progress;
use windlass_api::member::AGENT_PROTOCOL;
use windlass_api::registry::keys;
use windlass_status::runs::has_succeeded;

use super::replicas::{counts, divided};
use super::world::{World, frozen, pick, pick_among};
use crate::planner::ledger::Outcome;
use crate::planner::observed_state::decided::Decided;

impl World {
    fn set_paused(&mut self, cluster: &str, is_paused: bool) {
        let values = [
            (keys::PAUSE, &*is_paused.to_string()),
            (keys::PAUSE_BY, "alice"),
            (keys::PAUSE_REASON, "new disks"),
        ]
        .map(|(key, value)| (key.to_owned(), value.to_owned()));
        self.cluster(cluster).annotations_mut().extend(values);
        self.settle();
    }

    /// The copies, and the status and reason of Ready.
    #[track_caller]
    fn is_at(&self, copies: &str, ready: &str) {
        let (found, message) = self.condition("Ready");
        assert_eq!(self.copies(), copies, "{message}");
        assert!(found.starts_with(ready), "{found}: {message}");
    }

    fn roll_out(&mut self, stages: &[&[&str]]) {
        self.edit();
        self.settle();
        self.start_run(stages, json!({}));
    }
}

fn fixed(names: &[&str]) -> Value {
    json!({"placementType": "PickFixed", "clusterNames": names})
}

/// Version 0 on `a`, `b` and `c`, which are updated one by one.
fn rolling() -> World {
    let strategy = json!({"rollingUpdate": {"maxUnavailable": 1, "maxSurge": 0}});
    let spec = json!({"policy": fixed(&["a", "b", "c"]), "strategy": strategy});
    let mut world = World::new(spec, json!({}));
    world.converge();
    world
}

/// Version 0 on `a` to `d`, from a run.
fn staged() -> World {
    let all = ["a", "b", "c", "d"];
    let spec = json!({"policy": fixed(&all), "strategy": {"type": "External"}});
    let mut world = World::new(spec, json!({}));
    world.settle();
    world.start_run(&[&all], json!({}));
    world.converge();
    world
}

#[test]
fn a_rolling_update_goes_on_without_a_paused_cluster_and_is_not_ready_until_it_catches_up() {
    let mut world = rolling();
    world.set_paused("a", true);
    world.is_at("a0 b0 c0", "True");
    world.edit();
    world.converge();
    world.is_at("a0 b1 c1", "False ClusterPaused");
    let cause = "Cluster a is paused by alice (new disks); to continue: windlass resume cluster/a.";
    assert!(world.condition("Ready").1.starts_with(cause));
    assert!(!world.condition("Stalled").0.starts_with("True"));
    world.set_paused("a", false);
    world.converge();
    world.is_at("a1 b1 c1", "True");
}

#[test]
fn a_paused_cluster_that_is_down_uses_the_budget_except_for_its_last_place() {
    for (budget, first_batch) in [
        (1, "a0 b1 c0 d0 e0"),
        (2, "a0 b1 c0 d0 e0"),
        (3, "a0 b1 c1 d0 e0"),
    ] {
        let strategy = json!({"rollingUpdate": {"maxUnavailable": budget}});
        let mut world = World::new(json!({"strategy": strategy}), json!({}));
        world.converge();
        world.set_paused("a", true);
        world.set_health("a", false);
        world.edit();
        world.settle();
        assert_eq!(world.copies(), first_batch);
        world.converge();
        world.is_at("a0 b1 c1 d1 e1", "False");
    }
}

#[test]
fn the_only_copy_that_serves_gets_no_version_while_a_paused_cluster_is_down() {
    let mut world = World::new(json!({"policy": fixed(&["a", "b"])}), json!({}));
    world.converge();
    world.set_paused("a", true);
    world.set_health("a", false);
    world.edit();
    world.converge();
    world.is_at("a0 b0", "False");
    assert!(world.condition("Ready").1.contains("Cluster a is paused"));
}

#[test]
fn resumed_clusters_catch_up_within_the_budget() {
    let mut world = rolling();
    world.set_paused("a", true);
    world.set_paused("b", true);
    world.edit();
    world.converge();
    world.set_paused("a", false);
    world.set_paused("b", false);
    assert_eq!(world.copies(), "a1 b0 c1");
}

#[test]
fn a_paused_cluster_that_lacks_the_app_gets_none_and_uses_no_budget() {
    let mut world = rolling();
    world.set_paused("d", true);
    world.set_policy(fixed(&["a", "b", "c", "d"]));
    world.edit();
    world.converge();
    world.is_at("a1 b1 c1 d-", "False ClusterPaused");
}

#[test]
fn a_deselected_cluster_keeps_the_app_during_its_pause_and_does_not_delay_its_replacement() {
    let mut world = rolling();
    world.set_paused("a", true);
    world.set_policy(fixed(&["b", "c", "d"]));
    world.converge();
    assert_eq!(world.copies(), "a0 b0 c0 d0");
    let (_, scheduled) = world.condition("ClusterResourcePlacementScheduled");
    assert!(
        scheduled.contains("a (the cluster is paused by alice"),
        "{scheduled}"
    );
    world.set_paused("a", false);
    assert_eq!(world.copies(), "b0 c0 d0");
}

#[test]
fn pick_n_chooses_a_paused_cluster_last() {
    for (number, expected) in [(1, "c0"), (2, "c0 e-"), (3, "c0 d- e-")] {
        let mut world = World::new(
            json!({"policy": pick_among(number, &["c", "d", "e"])}),
            json!({}),
        );
        for name in ["d", "e"] {
            let annotations = world.cluster(name).annotations_mut();
            annotations.insert(keys::PAUSE.to_owned(), "true".to_owned());
        }
        world.converge();
        assert_eq!(world.copies(), expected);
    }
}

#[test]
fn a_run_succeeds_without_paused_clusters_and_they_catch_up_one_by_one() {
    let mut world = staged();
    world.set_paused("a", true);
    world.set_paused("b", true);
    world.roll_out(&[&["a", "b", "c"], &["d"]]);
    world.converge();
    assert!(world.ended.iter().all(|it| has_succeeded(it)) && world.observed.runs.is_empty());
    world.is_at("a0 b0 c1 d1", "False ClusterPaused");
    world.set_paused("a", false);
    world.set_paused("b", false);
    world.is_at("a1 b0 c1 d1", "False Progressing");
    world.converge();
    world.is_at("a1 b1 c1 d1", "True");
    let mut annotations = world.observed.bindings.iter().map(|it| it.annotations());
    assert!(annotations.all(|it| !it.contains_key(keys::PAUSED_SINCE)));
}

#[test]
fn a_cluster_whose_version_cannot_be_built_does_not_hold_back_a_resumed_one() {
    for (progress, expected) in [
        (Progress::Applying, "a0 b2 c1 d1"),
        (Progress::OverrideFailed, "a1 b2 c1 d1"),
        (Progress::SyncFailed, "a1 b2 c1 d1"),
    ] {
        let mut world = staged();
        world.set_paused("a", true);
        world.roll_out(&[&["a", "b", "c"], &["d"]]);
        world.converge();
        world.roll_out(&[&["a", "b", "c"], &["d"]]);
        world.observed.runs.clear();
        world.report("b");
        let mut bindings = world.observed.bindings.iter_mut();
        let binding = bindings.find(|it| it.spec.target_cluster == "b").unwrap();
        let status = Arc::make_mut(binding).status.as_mut().unwrap();
        (status.state.progress, status.state.serving_since) = (progress, None);
        world.set_paused("a", false);
        assert_eq!(world.copies(), expected, "{progress:?}");
    }
}

#[test]
fn a_stage_whose_clusters_are_all_paused_waits_for_any_time() {
    for is_updated_first in [false, true] {
        let mut world = staged();
        world.set_paused("a", !is_updated_first);
        world.edit();
        world.settle();
        let threshold = json!({"maxFailures": 0, "onExceeded": "Rollback"});
        world.start_run(
            &[&["a"], &["b", "c", "d"]],
            json!({"failureThreshold": threshold}),
        );
        world.set_paused("a", true);
        world.converge();
        world.pass(86_400);
        let copies = format!("a{} b0 c0 d0", u8::from(is_updated_first));
        world.is_at(&copies, "False ClusterPaused");
        assert!(world.condition("Ready").1.contains("Stage s0 waits"));
        world.set_paused("a", false);
        world.converge();
        world.is_at("a1 b1 c1 d1", "True");
    }
}

#[test]
fn a_pause_frees_a_run_from_a_cluster_that_does_not_answer() {
    let mut world = staged();
    world.set_health("a", false);
    world.roll_out(&[&["a", "b"], &["c", "d"]]);
    world.converge();
    assert_eq!(world.copies(), "a1 b0 c0 d0");
    world.set_paused("a", true);
    world.converge();
    assert_eq!(world.copies(), "a1 b1 c1 d1");
}

#[test]
fn an_open_run_returns_to_the_stage_of_a_resumed_cluster() {
    let mut world = staged();
    for name in ["a", "c", "d"] {
        world.set_paused(name, true);
    }
    world.roll_out(&[&["a", "b"], &["c", "d"]]);
    world.converge();
    world.set_paused("a", false);
    world.converge();
    world.is_at("a1 b1 c0 d0", "False ClusterPaused");
}

#[test]
fn a_run_stays_with_a_later_stage_that_it_has_changed() {
    let mut world = staged();
    world.set_paused("a", true);
    world.set_paused("d", true);
    world.roll_out(&[&["a", "b"], &["c"], &["d"]]);
    world.converge();
    world.set_paused("a", false);
    assert_eq!(world.copies(), "a0 b1 c1 d0");
    world.set_paused("d", false);
    world.converge();
    assert_eq!(world.copies(), "a1 b1 c1 d1");
}

#[test]
fn an_aborted_run_takes_a_resumed_cluster_to_the_version_that_it_has_missed() {
    let mut world = staged();
    world.set_paused("b", true);
    world.roll_out(&[&["a", "b", "c", "d"]]);
    world.converge();
    world.roll_out(&[&["a", "b", "c", "d"]]);
    world.set_paused("b", false);
    world.report("a");
    world.settle();
    assert_eq!(world.copies(), "a2 b2 c1 d1");
    let annotations = Arc::make_mut(&mut world.observed.runs[0].run).annotations_mut();
    annotations.insert(keys::ABORT_BY.to_owned(), "alice".to_owned());
    world.converge();
    assert_eq!(world.copies(), "a1 b1 c1 d1");
}

#[test]
fn a_resumed_cluster_gets_nothing_that_has_not_passed_its_stage() {
    type Change = fn(&mut World);
    let rows: [(&str, Change); 3] = [
        ("it is in another stage now", |world| {
            world
                .cluster("a")
                .labels_mut()
                .insert("name".to_owned(), "e".to_owned());
        }),
        ("the windows are closed", |world| world.set_class(frozen())),
        ("the version is rejected", |world| {
            world.observed.ledger.versions.last_mut().unwrap().outcome = Outcome::Rejected;
        }),
    ];
    for (what, change) in rows {
        let mut world = staged();
        world.set_paused("a", true);
        world.roll_out(&[&["a", "b"], &["c", "d"]]);
        world.converge();
        change(&mut world);
        world.set_paused("a", false);
        assert_eq!(world.copies(), "a0 b1 c1 d1", "{what}");
    }
}

#[test]
fn an_old_run_takes_back_no_later_change_after_another_pause() {
    let mut world = staged();
    world.set_paused("a", true);
    for _ in 0..2 {
        world.roll_out(&[&["a", "b", "c", "d"]]);
        world.converge();
        world.set_paused("a", false);
        world.converge();
        world.pass(60);
    }
    world.ended.pop();
    world.set_paused("a", true);
    world.set_paused("a", false);
    assert_eq!(world.copies(), "a2 b2 c2 d2");
}

#[test]
fn a_run_removes_nothing_from_a_paused_cluster() {
    let mut world = staged();
    world.set_paused("a", true);
    world.set_policy(fixed(&["b", "c", "d"]));
    world.roll_out(&[&["b", "c", "d"]]);
    world.converge();
    assert!(world.observed.runs.is_empty());
    assert_eq!(world.copies(), "a0 b1 c1 d1");
}

#[test]
fn a_failover_chooses_no_paused_cluster_and_returns_to_none() {
    let mut world = World::running(1, json!({"onReturn": "Return"}));
    world.set_paused("d", true);
    world.set_paused("e", true);
    world.lose("e");
    world.converge();
    assert_eq!(world.copies(), "c0 e0");
    world.recover("e");
    assert_eq!(world.copies(), "c0 e0");
    world.says("but paused by alice");
    world.set_paused("c", true);
    world.set_paused("e", false);
    world.converge();
    assert_eq!(world.copies(), "c0 e0");
    world.set_paused("c", false);
    world.converge();
    assert_eq!(world.copies(), "e0");
}

#[test]
fn a_paused_cluster_keeps_its_replicas_and_the_others_divide_the_rest() {
    let mut world = divided(json!({"policy": pick(3)}), json!({}), 12);
    world.set_paused("e", true);
    world.converge();
    assert_eq!(counts(&world), "c2 d4 e6");
    world.set_policy(pick_among(2, &["c", "d"]));
    world.converge();
    assert_eq!(counts(&world), "c2 d4 e6");
    world.set_paused("e", false);
    world.converge();
    assert_eq!(counts(&world), "c4 d8");
}

#[test]
fn no_copy_goes_in_favour_of_one_whose_agent_has_another_protocol() {
    for (protocol, expected) in [(AGENT_PROTOCOL, "d0"), (0, "d0 e0")] {
        let mut world = World::failed_over(1, json!({"onReturn": "Stay"}));
        let agents = world
            .cluster("d")
            .status
            .as_mut()
            .unwrap()
            .agent_status
            .as_mut();
        agents.unwrap()[0].protocol = Some(protocol);
        world.recover("e");
        assert_eq!(world.copies(), expected, "{protocol}");
    }
}

#[test]
fn version_of_a_rollbacks_pause_ends_with_that_pause() {
    for (pause, expected) in [("true", None), ("false", Some(String::new()))] {
        let mut world = rolling();
        world.annotate(keys::PAUSE, pause);
        world.annotate(keys::PAUSED_FOR, "0");
        world.observed.decided = Decided::of(&world.observed);
        let mut written = world.plan().annotations.into_iter();
        let found = written.find_map(|(key, value)| (key == keys::PAUSED_FOR).then_some(value));
        assert_eq!(found, expected, "{pause}");
    }
}
