//! The rollback of a run on which too many clusters have failed.

use serde_json::{Value, json};
use windlass_api::conditions::RunCondition::{
    Progressing, RolledBack, Skipped, Started, Succeeded, Superseded,
};
use windlass_api::conditions::{RunReason, Status};
use windlass_api::placement::ApplyStrategyType;
use windlass_api::run::RunState::{Run, Stop};
use windlass_rollout::run::is_over;

use super::fleet::{Fleet, NEW, OLD, message, says};

fn none_may(concurrency: &Value) -> Value {
    json!({
        "maxConcurrency": concurrency,
        "failureThreshold": {"maxFailures": 0, "onExceeded": "Rollback"},
    })
}

/// Stage a has finished, two of three clusters of b were updated, and b2 has failed.
fn failed() -> Fleet {
    let stages = [
        ("a", 3, none_may(&json!(2))),
        ("b", 3, none_may(&json!(2))),
        ("c", 2, json!({})),
    ];
    let mut fleet = Fleet::new(&stages).begun();
    for _ in 0..4 {
        fleet.pass();
        for binding in &mut fleet.bindings {
            if binding.spec.target_cluster.starts_with('a') {
                binding.readiness = windlass_status::ready::Readiness::Ready;
            }
        }
    }
    assert_eq!(fleet.asking(NEW), ["a1", "a2", "a3", "b1", "b2"]);
    fleet.works(&["b1"]);
    fleet.fails("b2", "no such kind");
    fleet
}

const WHY: &str = "cluster b2 failed: no such kind; 1 of 3 clusters of stage b failed, but at most 0 may fail: b2";

#[test]
fn rollback_reverts_stages_and_clusters_in_reverse_order() {
    let mut fleet = failed();
    // The cluster that was never started is left alone.
    assert_eq!(fleet.pass(), ["b-b2", "b-b1"]);
    fleet.expect(Status::True, RunReason::UpdateRunRollingBack);
    assert_eq!(
        fleet.message(Progressing),
        "Rolling back stage b: 2 clusters in progress, 0 waiting"
    );
    assert_eq!(fleet.says(RolledBack), "Unknown UpdateRunRollingBack");
    assert_eq!(fleet.message(RolledBack), WHY);
    let b = fleet.stage("b").conditions.as_ref();
    assert_eq!(says(b, Succeeded), "False StageUpdatingFailed");
    let way: Vec<(String, Vec<String>)> = fleet
        .status()
        .rollback_status
        .iter()
        .flatten()
        .map(|stage| {
            let clusters = stage.clusters.iter();
            let names = clusters.map(|c| c.cluster_name.clone()).collect();
            (stage.stage_name.clone(), names)
        })
        .collect();
    let names = |list: &[&str]| list.iter().map(|name| (*name).to_owned()).collect();
    assert_eq!(
        way,
        [
            ("b".to_owned(), names(&["b2", "b1"])),
            ("a".to_owned(), names(&["a3", "a2", "a1"]))
        ]
    );
    fleet.works(&["b2"]);
    assert!(fleet.pass().is_empty());
    let list = fleet.back("b").clusters[0].conditions.as_ref();
    assert_eq!(says(list, Succeeded), "True ClusterUpdatingSucceeded");
    // The next stage starts only when this one is rolled back, with its own concurrency.
    fleet.works(&["b1"]);
    assert_eq!(fleet.pass(), ["b-a3", "b-a2"]);
    fleet.works(&["a2"]);
    assert_eq!(fleet.pass(), ["b-a1"]);
    fleet.works(&["a1"]);
    assert!(fleet.pass().is_empty());
    fleet.works(&["a3"]);
    fleet.pass();
    assert!(is_over(&fleet.run));
    assert_eq!(fleet.says(RolledBack), "True UpdateRunRolledBack");
    assert_eq!(fleet.says(Succeeded), "False UpdateRunFailed");
    assert_eq!(
        fleet.message(Succeeded),
        format!("{WHY}; 5 clusters run their previous version again")
    );
    assert_eq!(fleet.asking(OLD).len(), 8);
}

#[test]
fn rollback_concurrency_is_a_percentage_of_the_whole_stage() {
    let mut fleet = Fleet::new(&[("a", 10, none_may(&json!("30%")))]).begun();
    assert_eq!(fleet.pass().len(), 3);
    fleet.fails("a2", "x");
    assert_eq!(fleet.pass().len(), 3);
    let mut fleet = Fleet::new(&[("a", 4, none_may(&json!("50%")))]).begun();
    fleet.pass();
    fleet.works(&["a1", "a2"]);
    fleet.pass();
    fleet.fails("a3", "x");
    assert_eq!(fleet.pass(), ["b-a4", "b-a3"]);
}

#[test]
fn rollback_restores_snapshot_overrides_and_apply_strategy() {
    let mut fleet = Fleet::new(&[("a", 2, none_may(&json!(2)))]);
    fleet.overrides.insert("a1".into(), vec!["o-2".into()]);
    let spec = &mut fleet.binding("a1").spec;
    spec.cluster_resource_override_snapshots = Some(vec!["o-1".into()]);
    spec.apply_strategy = Some(serde_json::from_value(json!({"type": "ServerSideApply"})).unwrap());
    fleet.binding("a2").spec.apply_strategy = None;
    let before: Vec<_> = fleet.bindings.iter().map(|b| b.spec.clone()).collect();
    let mut fleet = fleet.begun();
    fleet.pass();
    fleet.fails("a1", "x");
    fleet.pass();
    let a1 = fleet.binding("a1").spec.clone();
    assert_eq!(a1.resource_snapshot_name, OLD);
    assert_eq!(
        a1.cluster_resource_override_snapshots,
        before[0].cluster_resource_override_snapshots
    );
    assert_eq!(a1.resource_override_snapshots, None);
    assert_eq!(
        a1.apply_strategy.unwrap().type_,
        Some(ApplyStrategyType::ServerSideApply)
    );
    let a2 = fleet.binding("a2").spec.clone();
    assert_eq!(
        a2.apply_strategy.unwrap().type_,
        Some(ApplyStrategyType::ClientSideApply)
    );
}

#[test]
fn rollback_skips_a_cluster_without_a_previous_version() {
    let mut fleet = Fleet::new(&[("a", 2, none_may(&json!(2)))]);
    let spec = &mut fleet.binding("a2").spec;
    spec.resource_snapshot_name = String::new();
    spec.state = windlass_api::binding::BindingState::Scheduled;
    let mut fleet = fleet.begun();
    fleet.pass();
    fleet.fails("a1", "x");
    assert_eq!(fleet.pass(), ["b-a1"]);
    let list = fleet.back("a").clusters[0].conditions.as_ref();
    assert_eq!(says(list, Skipped), "True NothingToGoBackTo");
    fleet.works(&["a1"]);
    fleet.pass();
    assert_eq!(fleet.says(RolledBack), "False NothingToGoBackTo");
    let message = fleet.message(RolledBack);
    assert!(
        message.ends_with("1 cluster keeps this version, because it had no other: a2"),
        "{message}"
    );
    assert_eq!(fleet.asking(NEW), ["a2"]);
}

/// The cluster already had the version before the run, so the run only waited for it.
#[test]
fn rollback_ignores_a_cluster_that_the_run_did_not_change() {
    let mut fleet = Fleet::new(&[("a", 2, none_may(&json!(2)))]).begun();
    fleet.binding("a2").spec.resource_snapshot_name = NEW.into();
    fleet.hangs("a2", "coming");
    fleet.pass();
    fleet.fails("a1", "x");
    assert_eq!(fleet.pass(), ["b-a1"]);
    assert_eq!(fleet.back("a").clusters.len(), 1);
}

#[test]
fn cluster_whose_update_was_lost_counts_as_rolled_back() {
    let mut fleet = Fleet::new(&[("a", 2, none_may(&json!(2)))]).begun();
    let plan = fleet.plan();
    let writes = fleet.writes(&plan);
    for write in writes.into_iter().take(2) {
        fleet.write(write);
    }
    assert_eq!(fleet.asking(NEW), ["a1"]);
    fleet.fails("a1", "x");
    assert_eq!(fleet.pass(), ["b-a1"]);
    let list = fleet.back("a").clusters[0].conditions.as_ref();
    assert_eq!(says(list, Succeeded), "True ClusterUpdatingSucceeded");
    fleet.works(&["a1"]);
    fleet.pass();
    assert_eq!(fleet.says(RolledBack), "True UpdateRunRolledBack");
}

/// The version that somebody else has rolled out stays.
#[test]
fn rollback_skips_a_binding_that_somebody_else_changed() {
    let mut fleet = failed();
    fleet.binding("a1").spec.resource_snapshot_name = "p-2-snapshot".into();
    fleet.binding("a2").spec.resource_snapshot_name = "p-2-snapshot".into();
    fleet.run_until_back();
    assert_eq!(fleet.says(RolledBack), "True UpdateRunRolledBack");
    assert_eq!(fleet.asking("p-2-snapshot"), ["a1", "a2"]);
    let list = fleet.back("a").clusters[1].conditions.as_ref();
    assert_eq!(says(list, Skipped), "True ClusterChangedByOthers");
    assert_eq!(
        message(list, Skipped),
        "Somebody else has changed the cluster's binding since then, so it stays as it is"
    );
}

#[test]
fn editing_a_binding_during_its_rollback_fails_the_rollback() {
    let mut fleet = failed();
    fleet.pass();
    fleet.binding("b2").spec.resource_snapshot_name = "p-2-snapshot".into();
    assert!(fleet.pass().is_empty());
    assert_eq!(fleet.says(RolledBack), "False UpdateRunRollbackFailed");
    assert_eq!(
        fleet.message(Succeeded),
        format!(
            "{WHY}; the rollback failed, too: stage b, cluster b2: Somebody else changed binding b-b2 while the run \
             was updating the cluster"
        )
    );
    assert!(is_over(&fleet.run));
}

#[test]
fn rollback_stops_if_a_cluster_fails_with_its_previous_version() {
    let mut fleet = failed();
    fleet.pass();
    // A rollback has no time limit: a slow cluster makes it stuck, not failed.
    fleet.hangs("b1", "0 of 2");
    fleet.later(10_000);
    fleet.pass();
    fleet.expect(Status::False, RunReason::UpdateRunStuck);
    fleet.fails("b2", "that neither");
    assert!(fleet.pass().is_empty());
    assert_eq!(fleet.says(RolledBack), "False UpdateRunRollbackFailed");
    assert_eq!(
        fleet.message(Succeeded),
        format!("{WHY}; the rollback failed, too: stage b, cluster b2: that neither")
    );
    let back = fleet.back("b").conditions.as_ref();
    assert_eq!(says(back, Succeeded), "False StageUpdatingFailed");
    assert_eq!(fleet.asking(NEW), ["a1", "a2", "a3"]);
    fleet.works(&["b1", "b2"]);
    assert!(fleet.writes(&fleet.plan()).is_empty());
}

#[test]
fn failure_at_the_end_of_a_slow_delivery_counts_after_five_seconds() {
    let mut fleet = failed();
    fleet.pass();
    fleet.fails("b2", "not yet");
    fleet.later(30);
    fleet.input.cluster_mut("b2").unapplied_since = Some(fleet.now);
    fleet.later(4);
    fleet.pass();
    assert_eq!(fleet.says(RolledBack), "Unknown UpdateRunRollingBack");
    fleet.later(1);
    fleet.pass();
    assert_eq!(fleet.says(RolledBack), "False UpdateRunRollbackFailed");
}

#[test]
fn rollback_skips_clusters_that_leave() {
    let mut fleet = failed();
    fleet.pass();
    fleet.unselect("b2");
    fleet.members.remove("a2");
    fleet.run_until_back();
    assert_eq!(fleet.says(RolledBack), "True UpdateRunRolledBack");
    let of = |stage: &str, at: usize| {
        let list = fleet.back(stage).clusters[at].conditions.clone();
        says(list.as_ref(), Skipped)
    };
    assert_eq!(of("b", 0), "True ClusterNotSelected");
    assert_eq!(of("a", 1), "True ClusterLeft");
}

/// A cluster that was evicted and selected again has a new, empty binding.
#[test]
fn rollback_gives_a_recreated_binding_its_previous_version() {
    for begun in [false, true] {
        let mut fleet = failed();
        if begun {
            fleet.pass();
        }
        fleet.bindings.retain(|b| b.name != "b-b1");
        fleet.pass();
        fleet.bind("b1", "");
        fleet.run_until_back();
        assert_eq!(
            fleet.says(RolledBack),
            "True UpdateRunRolledBack",
            "{begun}"
        );
        assert_eq!(fleet.asking(OLD).len(), 8, "{begun}");
    }
}

#[test]
fn rollback_can_be_stopped_and_resumed() {
    let mut fleet = failed();
    fleet.state(Stop);
    assert!(fleet.pass().is_empty());
    fleet.expect(Status::False, RunReason::UpdateRunStopped);
    assert_eq!(fleet.says(RolledBack), "Unknown UpdateRunRollingBack");
    fleet.state(Run);
    assert_eq!(fleet.pass(), ["b-b2", "b-b1"]);
    fleet.state(Stop);
    fleet.pass();
    fleet.expect(Status::Unknown, RunReason::UpdateRunStopping);
    let back = fleet.back("b").conditions.as_ref();
    assert_eq!(says(back, Progressing), "Unknown StageUpdatingStopping");
    fleet.works(&["b1", "b2"]);
    assert!(fleet.pass().is_empty());
    fleet.expect(Status::False, RunReason::UpdateRunStopped);
    fleet.state(Run);
    assert_eq!(fleet.pass(), ["b-a3", "b-a2"]);
    let back = fleet.back("a").clusters[0].conditions.as_ref();
    assert_eq!(says(back, Started), "True ClusterUpdatingStarted");
}

#[test]
fn takeover_by_another_run_fails_the_rollback() {
    let mut fleet = failed();
    fleet.pass();
    fleet.superseded_by = Some("r2".into());
    assert!(fleet.pass().is_empty());
    assert_eq!(fleet.says(Superseded), "True UpdateRunSuperseded");
    assert_eq!(fleet.says(RolledBack), "False UpdateRunRollbackFailed");
    assert_eq!(
        fleet.message(RolledBack),
        format!("{WHY}; the rollback was stopped: Update run r2 has taken over placement p")
    );
    let back = fleet.back("b").conditions.as_ref();
    assert_eq!(says(back, Succeeded), "False StageUpdatingFailed");
}

#[test]
fn exceeding_the_run_threshold_rolls_back_all_stages() {
    let mut fleet = Fleet::new(&[("a", 1, json!({})), ("b", 1, json!({}))]);
    fleet.spec(&json!({"failureThreshold": {"maxFailures": 0, "onExceeded": "Rollback"}}));
    let mut fleet = fleet.begun();
    fleet.pass();
    fleet.works(&["a1"]);
    fleet.pass();
    fleet.times_out("b1");
    assert_eq!(fleet.pass(), ["b-b1"]);
    fleet.works(&["b1"]);
    assert_eq!(fleet.pass(), ["b-a1"]);
    fleet.works(&["a1"]);
    fleet.pass();
    let message = fleet.message(RolledBack);
    let end = "; 1 of 2 clusters of the run failed, but at most 0 may fail: b1; 2 clusters run their previous \
               version again";
    assert!(
        message.starts_with("cluster b1 failed: ") && message.ends_with(end),
        "{message}"
    );
}

#[test]
fn rollback_finishes_at_once_if_no_binding_was_changed() {
    let mut fleet = Fleet::new(&[("a", 1, none_may(&json!(1)))]).begun();
    fleet.binding("a1").spec.resource_snapshot_name = NEW.into();
    fleet.fails("a1", "x");
    fleet.pass();
    fleet.later(65);
    assert!(fleet.pass().is_empty());
    assert_eq!(fleet.says(RolledBack), "False NothingToGoBackTo");
}

impl Fleet {
    /// Reconciles, and lets clusters in the rollback become ready, until the run is over.
    fn run_until_back(&mut self) {
        for _ in 0..50 {
            self.pass();
            for binding in &mut self.bindings {
                if binding.spec.resource_snapshot_name == OLD {
                    binding.readiness = windlass_status::ready::Readiness::Ready;
                }
            }
            if is_over(&self.run) {
                return;
            }
        }
        panic!("no end: {:#?}", self.run.status);
    }
}

/// The run waits for the unreachable cluster at the end.
#[test]
fn unreachable_cluster_does_not_block_the_rollback_of_others() {
    let stages = [("a", 2, json!({})), ("b", 1, none_may(&json!(1)))];
    let mut fleet = Fleet::new(&stages).begun();
    for cluster in ["a1", "a2"] {
        fleet.pass();
        fleet.works(&[cluster]);
    }
    fleet.pass();
    fleet.fails("b1", "x");
    assert_eq!(fleet.pass(), ["b-b1"]);
    fleet.works(&["b1"]);
    assert_eq!(fleet.pass(), ["b-a2"]);
    fleet.unreachable("a2");
    assert_eq!(fleet.pass(), ["b-a1"]);
    fleet.works(&["a1"]);
    fleet.pass();
    assert!(!is_over(&fleet.run));
    fleet.works(&["a2"]);
    fleet.pass();
    assert_eq!(fleet.says(RolledBack), "True UpdateRunRolledBack");
}

#[test]
fn returning_cluster_waits_while_another_stage_goes_back() {
    let stages = [("a", 2, json!({})), ("b", 2, none_may(&json!(1)))];
    let mut fleet = Fleet::new(&stages).begun();
    for cluster in ["a1", "a2", "b1"] {
        fleet.pass();
        fleet.works(&[cluster]);
    }
    fleet.pass();
    fleet.fails("b2", "x");
    assert_eq!(fleet.pass(), ["b-b2"]);
    fleet.unreachable("b1");
    fleet.works(&["b2"]);
    assert_eq!(fleet.pass(), ["b-a2"]);
    fleet.works(&["b1"]);
    assert!(fleet.pass().is_empty());
    fleet.works(&["a2"]);
    assert_eq!(fleet.pass(), ["b-b1"]);
    fleet.works(&["b1"]);
    assert_eq!(fleet.pass(), ["b-a1"]);
    fleet.works(&["a1"]);
    fleet.pass();
    assert_eq!(fleet.says(RolledBack), "True UpdateRunRolledBack");
}

/// A membership change ends a strict run, but not its rollback.
#[test]
fn strict_run_finishes_its_rollback_when_a_cluster_joins() {
    let mut fleet = Fleet::new(&[("a", 2, none_may(&json!(2)))]);
    fleet.spec(&json!({"membershipChanges": "Fail"}));
    let mut fleet = fleet.begun();
    fleet.pass();
    fleet.fails("a1", "x");
    fleet.pass();
    fleet.join("a3", "a");
    fleet.pass();
    fleet.works(&["a1", "a2"]);
    fleet.pass();
    assert_eq!(fleet.says(RolledBack), "True UpdateRunRolledBack");
}
