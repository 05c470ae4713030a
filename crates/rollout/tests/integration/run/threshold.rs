//! How many clusters may fail, and what counts as failed.

use serde_json::{Value, json};
use windlass_api::conditions::RunCondition::{InReach, Succeeded};
use windlass_api::conditions::{RunReason, Stage, Status};
use windlass_rollout::run::is_over;
use windlass_status::ready::Readiness;

use super::fleet::{Fleet, condition, message, says};

fn with(threshold: &Value) -> Value {
    json!({"maxConcurrency": "100%", "failureThreshold": threshold})
}

/// Columns: the clusters in the stage, the threshold, the number of failures, and whether that is too many.
#[test]
fn stage_fails_only_when_failures_exceed_max_failures() {
    let rows = [
        (3, json!(0), 0, false),
        (3, json!(0), 1, true),
        (3, json!(1), 1, false),
        (3, json!(1), 2, true),
        (3, json!(9), 3, false),
        (10, json!("0%"), 1, true),
        (10, json!("20%"), 2, false),
        (10, json!("20%"), 3, true),
        // Percentages are rounded down, which may give 0.
        (3, json!("33%"), 1, true),
        (9, json!("25%"), 2, false),
        (9, json!("25%"), 3, true),
        (4, json!("100%"), 4, false),
        // With an invalid number, none may fail.
        (4, json!("50"), 1, true),
    ];
    for (size, max, failures, too_many) in rows {
        let threshold = with(&json!({"maxFailures": max}));
        let mut fleet = Fleet::new(&[("a", size, threshold)]).begun();
        fleet.pass();
        for number in 1..=failures {
            fleet.fails(&format!("a{number}"), "no such kind");
        }
        fleet.pass();
        let failed = fleet.says(Succeeded) == "False UpdateRunFailed";
        assert_eq!(failed, too_many, "{failures} of {size}, {max} may");
        if !too_many {
            fleet.run_on();
            assert_eq!(fleet.says(Succeeded), "True UpdateRunSucceeded");
        }
    }
}

#[test]
fn exceeded_threshold_message_names_the_failed_clusters() {
    let threshold = json!({"maxConcurrency": 5, "failureThreshold": {"maxFailures": 1}});
    let mut fleet = Fleet::new(&[("a", 7, threshold)]).begun();
    fleet.pass();
    for cluster in ["a5", "a1", "a3", "a2"] {
        fleet.fails(cluster, "no such kind");
    }
    // No more clusters are started.
    assert!(fleet.pass().is_empty());
    let why = "cluster a1 failed: no such kind; 4 of 7 clusters of stage a failed, but at most 1 may fail: a1, a2, a3 and 1 more";
    fleet.expect(Status::False, RunReason::UpdateRunFailed);
    assert_eq!(fleet.message(Succeeded), why);
    let stage = fleet.stage("a").conditions.as_ref();
    assert_eq!(says(stage, Succeeded), "False StageUpdatingFailed");
    assert_eq!(message(stage, Succeeded), why);
    let list = fleet.cluster("a1").conditions.as_ref();
    assert_eq!(says(list, Succeeded), "False ClusterUpdatingFailed");
    assert_eq!(message(list, Succeeded), "no such kind");
    let list = fleet.cluster("a4").conditions.as_ref();
    assert_eq!(says(list, Succeeded), "none");
    assert!(fleet.status().rollback_status.is_none());
}

#[test]
fn allowed_failure_frees_its_slot_and_is_reported() {
    let threshold = json!({"failureThreshold": {"maxFailures": 1}});
    let mut fleet = Fleet::new(&[("a", 2, threshold)]).begun();
    fleet.pass();
    fleet.fails("a1", "no such kind");
    assert_eq!(fleet.pass(), ["b-a2"]);
    // The cluster stays failed, even if it recovers later.
    fleet.works(&["a1"]);
    fleet.pass();
    fleet.works(&["a2"]);
    fleet.pass();
    assert_eq!(
        fleet.message(Succeeded),
        "1 cluster updated, 1 failed within the threshold"
    );
}

#[test]
fn failures_never_end_a_run_without_a_threshold() {
    let mut fleet = Fleet::new(&[("a", 2, json!({"maxConcurrency": 2}))]).begun();
    fleet.pass();
    fleet.fails("a1", "no such kind");
    fleet.times_out("a2");
    fleet.later(100_000);
    fleet.pass();
    fleet.expect(Status::False, RunReason::UpdateRunStuck);
    fleet.run_on();
    assert!(!is_over(&fleet.run));
    fleet.works(&["a1", "a2"]);
    fleet.pass();
    assert_eq!(fleet.says(Succeeded), "True UpdateRunSucceeded");
}

/// The cluster already had the version before the run, and had failed with it.
#[test]
fn failure_from_before_the_run_counts_only_after_a_retry() {
    let threshold = json!({"failureThreshold": {"maxFailures": 0}});
    let mut fleet = Fleet::new(&[("a", 2, threshold)]).begun();
    fleet.binding("a1").spec.resource_snapshot_name = super::fleet::NEW.into();
    fleet.fails("a1", "no such kind");
    assert!(fleet.pass().is_empty());
    // The failure from before the run does not count at once, because the apply is retried within a minute.
    assert!(fleet.pass().is_empty());
    fleet.later(64);
    assert!(fleet.pass().is_empty());
    assert!(!is_over(&fleet.run));
    fleet.later(1);
    assert!(fleet.pass().is_empty());
    assert_eq!(
        fleet.message(Succeeded),
        "cluster a1 failed: no such kind; 1 of 2 clusters of stage a failed, but at most 0 may fail: a1"
    );
}

/// A failure that disappears with the next attempt does not count.
#[test]
fn apply_failure_counts_only_after_five_seconds() {
    let threshold = json!({"failureThreshold": {"maxFailures": 0}});
    let mut fleet = Fleet::new(&[("a", 1, threshold)]).begun();
    fleet.pass();
    fleet.fails("a1", "no answer");
    let now = windlass_api::Time(fleet.now);
    fleet
        .binding("a1")
        .why
        .as_mut()
        .unwrap()
        .last_transition_time = now;
    assert_eq!(
        fleet.plan().wake_at,
        Some(fleet.now + jiff::SignedDuration::from_secs(5))
    );
    fleet.pass();
    assert!(!is_over(&fleet.run));
    fleet.later(5);
    fleet.pass();
    assert!(is_over(&fleet.run));
}

#[test]
fn run_threshold_counts_all_stages_and_stage_threshold_only_one() {
    let all = json!({"maxConcurrency": "100%"});
    let mut fleet = Fleet::new(&[("a", 2, all.clone()), ("b", 2, all)]);
    fleet.spec(&json!({"failureThreshold": {"maxFailures": "25%"}}));
    let mut fleet = fleet.begun();
    fleet.pass();
    fleet.fails("a1", "x");
    fleet.works(&["a2"]);
    assert_eq!(fleet.pass(), ["b-b1", "b-b2"]);
    fleet.fails("b2", "x");
    fleet.pass();
    assert_eq!(
        fleet.message(Succeeded),
        "cluster a1 failed: x; 2 of 4 clusters of the run failed, but at most 1 may fail: a1, b2"
    );

    let none = with(&json!({"maxFailures": 0}));
    let mut fleet = Fleet::new(&[("a", 2, json!({})), ("b", 2, none)]);
    fleet.spec(&json!({"failureThreshold": {"maxFailures": 3, "onExceeded": "Rollback"}}));
    let mut fleet = fleet.begun();
    for cluster in ["a1", "a2"] {
        fleet.pass();
        fleet.fails(cluster, "x");
    }
    assert_eq!(fleet.pass(), ["b-b1", "b-b2"]);
    fleet.fails("b1", "x");
    fleet.pass();
    // The stage's own threshold determines what happens then.
    assert_eq!(
        fleet.message(Succeeded),
        "cluster b1 failed: x; 1 of 2 clusters of stage b failed, but at most 0 may fail: b1"
    );
    assert!(is_over(&fleet.run));
}

/// Without `count`, every kind of failure counts.
#[test]
fn threshold_counts_only_the_listed_kinds_of_failure() {
    use Readiness::{Failed, InProgress, Undisturbed, Unreachable, Withheld};
    let timeout = "Timeout";
    let other = "NotAllWorkHaveBeenApplied";
    // Class, reason, seconds since it was started, and the kinds for which it counts as failed.
    let apply: &[&str] = &["ApplyFailed"];
    let rows: &[(Readiness, &str, i64, &[&str])] = &[
        (Failed(Stage::Applied), other, 4, &[]),
        (Failed(Stage::Applied), other, 5, apply),
        (Failed(Stage::Applied), other, 299, apply),
        // After five minutes, any failure also counts as Unavailable.
        (
            Failed(Stage::Applied),
            other,
            300,
            &["ApplyFailed", "Unavailable"],
        ),
        (Failed(Stage::Overridden), "OverriddenFailed", 5, apply),
        (Failed(Stage::WorkSynchronized), "SyncWorkFailed", 5, apply),
        (Undisturbed, "OverriddenFailed", 5, apply),
        (Withheld, "SyncWorkFailed", 5, apply),
        (Failed(Stage::Available), timeout, 0, &["Timeout"]),
        (Failed(Stage::Available), timeout, 299, &["Timeout"]),
        (
            Failed(Stage::Available),
            timeout,
            300,
            &["Timeout", "Unavailable"],
        ),
        (InProgress, "NotAllWorkAreAvailable", 299, &[]),
        (InProgress, "NotAllWorkAreAvailable", 300, &["Unavailable"]),
        (Unreachable, timeout, 100_000, &[]),
        (Unreachable, other, 100_000, &[]),
    ];
    for (readiness, reason, seconds, kinds) in rows {
        for counted in [
            None,
            Some("ApplyFailed"),
            Some("Unavailable"),
            Some("Timeout"),
        ] {
            let mut threshold = json!({"maxFailures": 0});
            if let Some(kind) = counted {
                threshold["count"] = json!([kind]);
            }
            let mut fleet = Fleet::new(&[("a", 1, with(&threshold))]).begun();
            fleet.pass();
            let binding = fleet.binding("a1");
            binding.readiness = *readiness;
            binding.why = Some(condition("Applied", Status::False, reason, ""));
            fleet.later(*seconds);
            fleet.pass();
            let expected = match counted {
                Some(kind) => kinds.contains(&kind),
                None => !kinds.is_empty(),
            };
            let row = format!("{readiness:?} {reason} after {seconds} s, {counted:?} counted");
            assert_eq!(is_over(&fleet.run), expected, "{row}");
        }
    }
}

#[test]
fn unavailable_cluster_fails_after_the_configured_time() {
    let threshold = json!({"maxFailures": 0, "unavailableAfter": "1m30s"});
    let mut fleet = Fleet::new(&[("a", 1, with(&threshold))]).begun();
    fleet.pass();
    fleet.hangs("a1", "0 of 2");
    let at = fleet.now + jiff::SignedDuration::from_secs(90);
    assert_eq!(fleet.plan().wake_at, Some(at));
    fleet.now = at;
    fleet.pass();
    let list = fleet.cluster("a1").conditions.as_ref();
    assert_eq!(
        message(list, Succeeded),
        "not available 1m30s after it was updated: 0 of 2"
    );
}

/// A cluster that was unreachable gets its full time after it is back, because it could not become available before.
#[test]
fn unreachable_time_does_not_count_as_unavailable() {
    let threshold = with(&json!({"maxFailures": 0}));
    let mut fleet = Fleet::new(&[("a", 2, threshold)]).begun();
    fleet.pass();
    fleet.works(&["a2"]);
    fleet.unreachable("a1");
    fleet.pass();
    let list = fleet.cluster("a1").conditions.as_ref();
    assert_eq!(says(list, InReach), "False ClusterUnreachable");
    fleet.later(3600);
    fleet.pass();
    fleet.expect(Status::False, RunReason::UpdateRunStuck);
    fleet.hangs("a1", "coming");
    fleet.pass();
    assert!(!is_over(&fleet.run));
    let list = fleet.cluster("a1").conditions.as_ref();
    assert_eq!(says(list, InReach), "True ClusterInReach");
    fleet.later(299);
    assert!(!is_over(&fleet.run));
    let mut late = fleet.clone();
    late.later(1);
    late.pass();
    assert!(is_over(&late.run));
    fleet.works(&["a1"]);
    fleet.pass();
    assert_eq!(fleet.says(Succeeded), "True UpdateRunSucceeded");
    // InReach is removed from a finished cluster.
    let list = fleet.cluster("a1").conditions.as_ref();
    assert_eq!(says(list, InReach), "none");
}

/// The time does not count while the hub is down between recording and writing a binding, or while the cluster has no
/// binding.
#[test]
fn time_before_the_binding_is_written_does_not_count_as_unavailable() {
    for evicted in [false, true] {
        let threshold = with(&json!({"maxFailures": 0, "onExceeded": "Rollback"}));
        let mut fleet = Fleet::new(&[("a", 1, threshold)]).begun();
        fleet.run.status = Some(fleet.plan().status);
        if evicted {
            fleet.pass();
            fleet.bindings.clear();
            fleet.pass();
        }
        fleet.later(3600);
        if evicted {
            fleet.bind("a1", "");
        }
        assert_eq!(fleet.pass(), ["b-a1"]);
        fleet.hangs("a1", "coming");
        fleet.pass();
        fleet.later(299);
        fleet.pass();
        assert!(fleet.status().rollback_status.is_none(), "{evicted}");
        fleet.later(1);
        assert_eq!(fleet.pass(), ["b-a1"], "{evicted}");
        assert!(fleet.status().rollback_status.is_some(), "{evicted}");
    }
}

/// Skipped clusters have neither finished nor failed.
#[test]
fn a_cluster_that_leaves_has_not_failed() {
    let threshold = with(&json!({"maxFailures": 0}));
    let mut fleet = Fleet::new(&[("a", 2, threshold)]).begun();
    fleet.pass();
    fleet.fails("a1", "x");
    fleet.members.remove("a1");
    fleet.selected.remove("a1");
    fleet.run_on();
    assert_eq!(fleet.says(Succeeded), "True UpdateRunSucceeded");
}

#[test]
fn long_failure_message_is_shortened_in_the_middle() {
    let mut fleet = Fleet::new(&[("a", 1, with(&json!({"maxFailures": 0})))]).begun();
    fleet.pass();
    fleet.fails("a1", &"ä".repeat(400));
    fleet.pass();
    let text = message(fleet.cluster("a1").conditions.as_ref(), Succeeded);
    assert_eq!(text, format!("{0}…{0}", "ä".repeat(63)));
}

#[test]
fn wait_for_a_hand_over_is_no_failure_and_uses_none_of_the_clusters_time() {
    let threshold = with(&json!({"maxFailures": 0, "unavailableAfter": "1m"}));
    let mut fleet = Fleet::new(&[("a", 1, threshold)]).begun();
    fleet.pass();
    let state = |fleet: &mut Fleet, seconds| {
        fleet.later(seconds);
        fleet.pass();
        let list = fleet.cluster("a1").conditions.as_ref();
        (
            says(list, InReach),
            fleet.says(Succeeded).starts_with("False"),
        )
    };
    fleet.input.cluster_mut("a1").awaits_hand_over = true;
    fleet.fails("a1", "another placement also places it");
    assert_eq!(
        state(&mut fleet, 60),
        ("False AwaitingHandOver".into(), false)
    );
    fleet.times_out("a1");
    assert_eq!(
        state(&mut fleet, 3600),
        ("False AwaitingHandOver".into(), false)
    );
    fleet.input.cluster_mut("a1").awaits_hand_over = false;
    assert_eq!(state(&mut fleet, 1), ("True HandedOver".into(), false));
    assert_eq!(state(&mut fleet, 59), ("True HandedOver".into(), false));
    assert!(state(&mut fleet, 1).1);
}
