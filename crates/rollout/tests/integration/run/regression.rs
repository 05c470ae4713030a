//! Clusters that become unavailable after the run has finished them.

use jiff::SignedDuration;
use serde_json::{Value, json};
use windlass_api::conditions::RunCondition::{Progressing, RolledBack, Succeeded};
use windlass_api::run::OnExceeded;
use windlass_rollout::run::{ClusterUnavailability, ReportedFailure, Stability, is_over};

use super::fleet::{Fleet, NEW};

/// A run whose canary has finished, and that waits a minute before the next stage.
fn soaking(threshold: &Value) -> Fleet {
    let wait = json!({"afterStageTasks": [{"type": "TimedWait", "waitTime": "1m"}]});
    let mut fleet = Fleet::new(&[("a", 1, wait), ("b", 2, json!({}))]);
    fleet.spec(&json!({ "failureThreshold": threshold }));
    let mut fleet = fleet.begun();
    fleet.pass();
    fleet.works(&["a1"]);
    fleet.pass();
    fleet
}

fn rolls_back() -> Value {
    json!({"maxFailures": 0, "unavailableAfter": "2m", "onExceeded": "Rollback"})
}

impl Fleet {
    fn relapses(&mut self, cluster: &'static str) {
        self.hangs(cluster, "0 of 2");
        let since = Some(self.now);
        self.input.cluster_mut(cluster).unavailable = Some(ClusterUnavailability { since });
    }

    fn recovers(&mut self, cluster: &'static str) {
        self.works(&[cluster]);
        self.input.cluster_mut(cluster).unavailable = None;
    }
}

#[test]
fn canary_that_stays_unavailable_holds_the_run_and_then_fails_it() {
    let mut fleet = soaking(&rolls_back());
    fleet.relapses("a1");
    fleet.later(119);
    assert!(fleet.pass().is_empty());
    let message = fleet.message(Progressing);
    assert!(
        message.contains("for cluster a1 to be available again"),
        "{message}"
    );
    fleet.later(1);
    assert_eq!(fleet.pass(), ["b-a1"]);
    let message = fleet.message(RolledBack);
    assert!(
        message.starts_with("cluster a1 failed: unavailable for 2m"),
        "{message}"
    );
    assert_eq!(fleet.asking(NEW), [""; 0]);
}

#[test]
fn short_interruptions_do_not_add_up() {
    let mut fleet = soaking(&rolls_back());
    for _ in 0..3 {
        fleet.relapses("a1");
        fleet.later(100);
        assert!(fleet.pass().is_empty());
    }
    fleet.recovers("a1");
    assert_eq!(fleet.pass(), ["b-b1"]);
}

#[test]
fn unavailable_cluster_holds_the_next_one_of_its_stage_and_the_end_of_the_run() {
    let mut fleet = soaking(&rolls_back());
    fleet.later(60);
    for next in ["b1", "b2"] {
        assert_eq!(fleet.pass(), [format!("b-{next}")]);
        fleet.works(&[next]);
        fleet.relapses("a1");
        assert!(fleet.pass().is_empty() && !is_over(&fleet.run));
        fleet.recovers("a1");
    }
    fleet.pass();
    assert_eq!(fleet.says(Succeeded), "True UpdateRunSucceeded");
}

#[test]
fn threshold_decides_what_a_lasting_relapse_does() {
    for (threshold, moves) in [
        (json!(null), &[][..]),
        (json!({"maxFailures": 0, "count": ["ApplyFailed"]}), &[]),
        (json!({"maxFailures": 1}), &["b-b1"]),
    ] {
        let mut fleet = soaking(&threshold);
        fleet.relapses("a1");
        fleet.later(60);
        assert!(fleet.pass().is_empty());
        fleet.later(3600);
        assert_eq!(fleet.pass(), moves, "{threshold}");
        assert!(!is_over(&fleet.run), "{threshold}");
    }
}

#[test]
fn rollback_that_fails_does_not_bring_back_the_rejected_version() {
    let mut fleet = soaking(&rolls_back());
    fleet.input.is_rollback = true;
    fleet.relapses("a1");
    fleet.later(120);
    assert!(fleet.pass().is_empty());
    assert_eq!(fleet.says(Succeeded), "False UpdateRunFailed");
    assert_eq!(fleet.asking(NEW), ["a1"]);
}

#[test]
fn waiting_time_ends_a_minute_after_the_canary_has_recovered() {
    let mut fleet = soaking(&Value::Null);
    fleet.input.cluster_mut("a1").stability = Stability::Unavailable;
    fleet.later(90);
    assert!(fleet.pass().is_empty());
    fleet.input.cluster_mut("a1").stability = Stability::AvailableSince(fleet.now);
    fleet.later(59);
    assert!(fleet.pass().is_empty());
    fleet.later(1);
    assert_eq!(fleet.pass(), ["b-b1"]);
}

#[test]
fn reported_failure_counts_by_default_if_it_began_with_the_update_and_lasts() {
    let stops = json!({"maxFailures": 0, "count": ["ApplyFailed"]});
    // Columns: the run's threshold, whether the canary had finished, when its failure began, and the result.
    for (threshold, has_finished, began, goes_back) in [
        (Value::Null, false, 0, true),
        (Value::Null, true, 0, true),
        (Value::Null, false, -60, false),
        (stops.clone(), false, 0, false),
        (stops, true, 0, false),
    ] {
        let row = format!("{threshold} {has_finished} {began}");
        let mut fleet = soaking(&threshold);
        fleet.input.on_failure = OnExceeded::Rollback;
        let cluster = if has_finished { "a1" } else { "b1" };
        if has_finished {
            fleet.relapses(cluster);
        } else {
            fleet.later(60);
            assert_eq!(fleet.pass(), ["b-b1"], "{row}");
            fleet.hangs(cluster, "0 of 2");
        }
        let failure = |began| ReportedFailure {
            since: fleet.now + SignedDuration::from_secs(began),
            counts_after: SignedDuration::from_secs(15),
            message: "keeps crashing".to_owned(),
        };
        // An earlier failure hides no later one.
        fleet.input.cluster_mut(cluster).failures = vec![failure(-3600), failure(began)];
        fleet.later(14);
        assert!(fleet.pass().is_empty(), "{row}");
        fleet.later(1);
        fleet.pass();
        let has_version = fleet.asking(NEW).contains(&cluster);
        assert_eq!(has_version, !goes_back, "{row}");
    }
}
