//! The gates of a class in a run: checks, windows and dependencies.

use serde_json::{Value, json};
use windlass_api::conditions::RunCondition::{Progressing, RolledBack, Succeeded};
use windlass_api::conditions::{RunReason, Status};
use windlass_api::run::RunState;
use windlass_rollout::run::{Wait, measured_stages};

use super::fleet::{Fleet, NEW, OLD, Write, says};

/// The stages `a` and `b`, with a check on `a` that has not passed.
fn checked(b: Value) -> Fleet {
    let mut fleet = Fleet::new(&[("a", 1, json!({})), ("b", 2, b)]).begun();
    measuring(&mut fleet);
    fleet
}

fn measuring(fleet: &mut Fleet) {
    let wait = Wait::expected("for check c".to_owned());
    fleet.input.gates.checks.insert("a".to_owned(), vec![wait]);
}

fn close(fleet: &mut Fleet) {
    fleet.input.gates.all = Some(Wait::expected("for a window".to_owned()));
}

fn measured(fleet: &Fleet) -> Vec<&str> {
    let stages = measured_stages(fleet.status()).into_iter();
    stages.map(|stage| stage.stage_name.as_str()).collect()
}

fn approval() -> Value {
    json!({"beforeStageTasks": [{"type": "Approval"}]})
}

#[test]
fn stage_is_measured_from_its_last_cluster_until_the_next_change() {
    let mut fleet = checked(approval());
    fleet.pass();
    assert!(measured(&fleet).is_empty());
    fleet.run_on();
    assert_eq!(fleet.message(Progressing), "Stage a waits for check c");
    assert_eq!(measured(&fleet), ["a"]);
    fleet.input.gates.checks.clear();
    fleet.run_on();
    assert_eq!(measured(&fleet), ["a"], "while b waits for its approval");
    fleet.approve("r-before-b");
    assert_eq!(fleet.pass().len(), 1);
    assert!(measured(&fleet).is_empty());
}

#[test]
fn revoked_pass_holds_the_next_stage_despite_its_approval() {
    let mut fleet = checked(approval());
    fleet.input.gates.checks.clear();
    fleet.run_on();
    measuring(&mut fleet);
    fleet.approve("r-before-b");
    fleet.run_on();
    assert_eq!(fleet.asking(NEW), ["a1"]);
    assert_eq!(fleet.message(Progressing), "Stage b waits for check c");
}

#[test]
fn stage_without_changes_passes_the_checks_on_to_the_next() {
    let mut fleet = Fleet::new(&[
        ("a", 1, json!({})),
        ("b", 1, json!({})),
        ("c", 1, approval()),
    ]);
    fleet
        .bindings
        .retain(|binding| binding.spec.target_cluster != "b1");
    fleet.bind("b1", NEW);
    let mut fleet = fleet.begun();
    fleet.run_on();
    assert_eq!(measured(&fleet), ["a", "b"]);
}

#[test]
fn failed_check_triggers_the_threshold_of_its_stage_or_else_of_the_run() {
    let threshold =
        |then: Option<&str>| json!({"failureThreshold": {"maxFailures": 5, "onExceeded": then}});
    for (of_stage, of_run, rolls_back) in [
        (None, None, false),
        (None, Some("Rollback"), true),
        (Some("Rollback"), None, true),
        (Some("Stop"), Some("Rollback"), false),
    ] {
        let mut fleet = Fleet::new(&[("a", 1, threshold(of_stage)), ("b", 2, approval())]);
        fleet.spec(&threshold(of_run));
        let mut fleet = fleet.begun();
        fleet.run_on();
        close(&mut fleet);
        fleet.input.cluster_mut("a1").update_wait = Some(Wait::on_cluster("for d", "a1"));
        fleet.input.gates.failed = Some(("a".to_owned(), "check c failed".to_owned()));
        fleet.run_on();
        assert!(fleet.message(Succeeded).starts_with("check c failed"));
        let stage = says(fleet.stage("a").conditions.as_ref(), Succeeded);
        assert_eq!(stage, "False StageUpdatingFailed");
        assert_eq!(fleet.says(RolledBack).starts_with("True"), rolls_back);
        assert_eq!(fleet.asking(OLD).len(), if rolls_back { 3 } else { 2 });
    }
}

#[test]
fn closed_window_lets_started_clusters_finish_and_is_never_stuck() {
    let mut fleet = Fleet::new(&[("a", 2, json!({}))]).begun();
    fleet.pass();
    close(&mut fleet);
    fleet.run_on();
    fleet.later(86_400);
    fleet.run_on();
    assert_eq!(fleet.asking(NEW), ["a1"]);
    fleet.expect(Status::False, RunReason::UpdateRunWaiting);
    fleet.input.gates.all = None;
    fleet.run_on();
    assert_eq!(fleet.says(Succeeded), "True UpdateRunSucceeded");
}

#[test]
fn start_that_was_recorded_before_a_crash_waits_for_a_window() {
    let mut fleet = Fleet::new(&[("a", 1, json!({}))]).begun();
    fleet.write(Write::Status(Box::new(fleet.plan().status)));
    close(&mut fleet);
    fleet.later(3600);
    assert!(fleet.pass().is_empty());
    fleet.expect(Status::False, RunReason::UpdateRunWaiting);
}

#[test]
fn start_that_was_recorded_before_a_crash_needs_a_fresh_pass() {
    let mut fleet = checked(json!({"maxConcurrency": 2}));
    fleet.run_on();
    fleet.input.gates.checks.clear();
    fleet.write(Write::Status(Box::new(fleet.plan().status)));
    assert!(measured(&fleet).is_empty());
    fleet.later(3600);
    measuring(&mut fleet);
    assert!(fleet.pass().is_empty());
    assert_eq!(fleet.message(Progressing), "Stage b waits for check c");
    assert_eq!(measured(&fleet), ["a"]);
    fleet.input.gates.checks.clear();
    assert_eq!(fleet.pass().len(), 2);
    measuring(&mut fleet);
    fleet.run_on();
    assert_eq!(fleet.says(Succeeded), "True UpdateRunSucceeded");
}

#[test]
fn closed_window_holds_the_removal_from_deselected_clusters() {
    let mut fleet = Fleet::new(&[("a", 1, json!({}))]);
    fleet.unselect("a1");
    let mut fleet = fleet.begun();
    close(&mut fleet);
    assert!(fleet.pass().is_empty());
    fleet.input.gates.all = None;
    assert_eq!(fleet.pass().len(), 1);
}

#[test]
fn wait_that_needs_attention_makes_the_run_stuck() {
    let mut fleet = checked(json!({}));
    let wait = Wait::stuck("for check c".to_owned());
    fleet.input.gates.checks.insert("a".to_owned(), vec![wait]);
    fleet.run_on();
    fleet.expect(Status::False, RunReason::UpdateRunStuck);
}

#[test]
fn run_fails_if_a_checked_stage_has_no_cluster_to_measure() {
    // Columns: whether a check names the stage, what happens to its only cluster, and whether the run fails.
    for (is_named, event, fails) in [
        (true, "leaves", true),
        (false, "leaves", false),
        (true, "fails", true),
        (false, "fails", true),
        (true, "works", false),
    ] {
        let tolerant = json!({"failureThreshold": {"maxFailures": 1}});
        let mut fleet = Fleet::new(&[("a", 1, tolerant), ("b", 2, json!({}))]).begun();
        fleet.input.gates.checked.insert("a".to_owned(), is_named);
        fleet.pass();
        match event {
            "leaves" => fleet.unselect("a1"),
            "fails" => fleet.fails("a1", "denied"),
            _ => fleet.run_on(),
        }
        for _ in 0..3 {
            fleet.pass();
            fleet.later(600);
        }
        fleet.run_on();
        let why = fleet.message(Succeeded);
        assert_eq!(why.contains("can't be measured"), fails, "{event}: {why}");
        assert_eq!(fleet.asking(NEW).contains(&"b1"), !fails, "{event}");
    }
}

#[test]
fn stopped_run_reports_a_failed_check() {
    let rollback = json!({"failureThreshold": {"maxFailures": 0, "onExceeded": "Rollback"}});
    let mut fleet = Fleet::new(&[("a", 1, rollback), ("b", 1, approval())]).begun();
    fleet.run_on();
    fleet.state(RunState::Stop);
    fleet.input.gates.failed = Some(("a".to_owned(), "check c failed".to_owned()));
    fleet.run_on();
    assert_eq!(
        fleet.message(Progressing),
        "The run is stopped, and check c failed; to roll back, set its state to Run"
    );
}
