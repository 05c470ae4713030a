//! How clusters are updated, stage by stage.

use serde_json::{Value, json};
use windlass_api::binding::BindingState;
use windlass_api::conditions::RunCondition::{
    InReach, Progressing, Started, Succeeded, Superseded,
};
use windlass_api::conditions::{RunReason, Status};
use windlass_api::run::{RunState, UpdateRunStatus};
use windlass_rollout::run::is_over;
use windlass_status::ready::Readiness;

use super::fleet::{Fleet, NEW, OLD, START, find, says};

/// Columns: the stage's fields, its number of clusters, and how many of them are started at once.
#[test]
fn max_concurrency_limits_the_clusters_started_at_once() {
    let rows: &[(Value, usize, usize)] = &[
        (json!({"maxConcurrency": 3}), 10, 3),
        (json!({"maxConcurrency": 15}), 10, 10),
        (json!({"maxConcurrency": "50%"}), 10, 5),
        (json!({"maxConcurrency": "10%"}), 1, 1),
        (json!({"maxConcurrency": "33%"}), 10, 3),
        (json!({"maxConcurrency": "25%"}), 7, 1),
        (json!({"maxConcurrency": "10%"}), 3, 1),
        (json!({"maxConcurrency": "100%"}), 7, 7),
        (json!({"maxConcurrency": 0}), 7, 1),
        (json!({}), 7, 1),
    ];
    for (fields, size, expected) in rows {
        let mut fleet = Fleet::new(&[("a", *size, fields.clone())]).begun();
        assert_eq!(fleet.pass().len(), *expected, "{fields} of {size}");
        assert!(fleet.pass().is_empty(), "{fields} of {size}");
    }
}

#[test]
fn next_cluster_starts_when_another_one_finishes() {
    let mut fleet = Fleet::new(&[("a", 5, json!({"maxConcurrency": 2}))]).begun();
    assert_eq!(fleet.pass(), ["b-a1", "b-a2"]);
    assert_eq!(
        fleet.message(Progressing),
        "Updating stage a: 2 clusters in progress, 3 waiting"
    );
    fleet.works(&["a2"]);
    assert_eq!(fleet.pass(), ["b-a3"]);
    fleet.works(&["a1", "a3"]);
    assert_eq!(fleet.pass(), ["b-a4", "b-a5"]);
    fleet.works(&["a4", "a5"]);
    assert!(fleet.pass().is_empty());
    fleet.expect(Status::False, RunReason::UpdateRunSucceeded);
    assert_eq!(fleet.says(Succeeded), "True UpdateRunSucceeded");
    assert_eq!(fleet.message(Succeeded), "5 clusters updated");
}

#[test]
fn stage_starts_only_after_the_previous_one_finishes() {
    let all = json!({"maxConcurrency": "100%"});
    let mut fleet = Fleet::new(&[("a", 2, all.clone()), ("b", 0, all.clone()), ("c", 2, all)]);
    fleet.join("gone", "none");
    fleet.unselect("gone");
    let mut fleet = fleet.begun();
    assert_eq!(fleet.pass(), ["b-a1", "b-a2"]);
    fleet.works(&["a1"]);
    assert!(fleet.pass().is_empty());
    let a = fleet.stage("a").conditions.as_ref();
    assert_eq!(says(a, Progressing), "True StageUpdatingStarted");
    fleet.later(10);
    fleet.works(&["a2"]);
    assert_eq!(fleet.pass(), ["b-c1", "b-c2"]);
    for (stage, reason) in [
        ("a", "StageUpdatingSucceeded"),
        ("b", "StageUpdatingSkippedNoClusters"),
    ] {
        let list = fleet.stage(stage).conditions.as_ref();
        assert_eq!(says(list, Progressing), format!("False {reason}"));
        assert_eq!(says(list, Succeeded), format!("True {reason}"));
    }
    let a = fleet.stage("a");
    assert_eq!(a.start_time.as_ref().unwrap().0, START);
    assert_eq!(a.end_time.as_ref().unwrap().0, fleet.now);
    assert!(fleet.stage("b").start_time.is_none());
    fleet.works(&["c1", "c2"]);
    assert_eq!(fleet.pass(), ["-b-gone"]);
    assert!(fleet.pass().is_empty());
    fleet.expect(Status::True, RunReason::UpdateRunProgressing);
    fleet.bindings.retain(|binding| !binding.deleting);
    fleet.pass();
    assert_eq!(fleet.says(Succeeded), "True UpdateRunSucceeded");
    assert_eq!(fleet.asking(NEW), ["a1", "a2", "c1", "c2"]);
}

#[test]
fn cluster_gets_the_version_recorded_at_initialization() {
    let mut fleet = Fleet::new(&[("a", 1, json!({}))]);
    fleet.overrides.insert("a1".into(), vec!["o-1".into()]);
    fleet.apply = serde_json::from_value(json!({"type": "ServerSideApply"})).unwrap();
    let mut fleet = fleet.begun();
    // Overrides, strategy and the placement's apply strategy change in the meantime.
    fleet.overrides.clear();
    fleet.strategy = None;
    fleet.apply = windlass_api::placement::ApplyStrategy::default();
    fleet.pass();
    let spec = fleet.binding("a1").spec.clone();
    assert_eq!(spec.state, BindingState::Bound);
    assert_eq!(spec.resource_snapshot_name, NEW);
    let cluster_wide = spec.cluster_resource_override_snapshots.unwrap();
    assert_eq!(cluster_wide, ["o-1"]);
    assert_eq!(spec.resource_override_snapshots.unwrap()[0].name, "o-1");
    let type_ = spec.apply_strategy.unwrap().type_;
    assert_eq!(
        type_,
        Some(windlass_api::placement::ApplyStrategyType::ServerSideApply)
    );
    let previous = fleet.cluster("a1").previous.clone().unwrap();
    assert_eq!(previous.resource_snapshot_name.as_deref(), Some(OLD));
    assert!(previous.apply_strategy.is_some(), "it was another one");
    fleet.works(&["a1"]);
    fleet.pass();
    assert_eq!(fleet.says(Succeeded), "True UpdateRunSucceeded");
}

#[test]
fn cluster_is_done_only_when_ready_with_the_new_version() {
    use Readiness::{Failed, InProgress, Ready, ReadyAt, Undisturbed, Unreachable, Withheld};
    let later = START + jiff::SignedDuration::from_mins(1);
    let rows = [
        (Ready, true),
        // Resources whose readiness can't be tracked count as ready at once.
        (ReadyAt(later), true),
        (InProgress, false),
        (Failed(windlass_api::conditions::Stage::Applied), false),
        (Undisturbed, false),
        (Withheld, false),
        (Unreachable, false),
    ];
    for (readiness, done) in rows {
        let mut fleet = Fleet::new(&[("a", 1, json!({}))]).begun();
        fleet.binding("a1").readiness = readiness;
        // The cluster's state with the old version does not count.
        assert_eq!(fleet.pass(), ["b-a1"], "{readiness:?}");
        assert!(!is_over(&fleet.run), "{readiness:?}");
        fleet.binding("a1").readiness = readiness;
        fleet.pass();
        assert_eq!(is_over(&fleet.run), done, "{readiness:?}");
    }
}

#[test]
fn cluster_that_already_has_the_version_is_not_written() {
    let mut fleet = Fleet::new(&[("a", 4, json!({}))]).begun();
    for cluster in ["a1", "a2", "a4"] {
        fleet.binding(cluster).spec.resource_snapshot_name = NEW.to_owned();
    }
    fleet.hangs("a2", "coming");
    // a1 and a4 finish at once; a2 is started, and uses the only slot; a3 waits.
    assert!(fleet.pass().is_empty());
    let started = |fleet: &Fleet, cluster: &str| {
        let list = fleet.cluster(cluster).conditions.clone();
        [Started, Succeeded].map(|type_| says(list.as_ref(), type_))
    };
    let (begun, done) = (
        "True ClusterUpdatingStarted",
        "True ClusterUpdatingSucceeded",
    );
    assert_eq!(started(&fleet, "a1"), [begun, done]);
    assert_eq!(started(&fleet, "a2"), [begun, "none"]);
    assert_eq!(started(&fleet, "a3"), ["none", "none"]);
    assert_eq!(started(&fleet, "a4"), [begun, done]);
    assert!(fleet.cluster("a2").previous.is_none());
    fleet.works(&["a2"]);
    assert_eq!(fleet.pass(), ["b-a3"]);
}

#[test]
fn binding_is_written_only_if_it_differs_from_the_target() {
    type Change = fn(&mut windlass_api::binding::BindingSpec);
    let rows: &[(&str, Change)] = &[
        ("state", |spec| spec.state = BindingState::Scheduled),
        ("snapshot", |spec| spec.resource_snapshot_name = OLD.into()),
        ("overrides", |spec| {
            spec.cluster_resource_override_snapshots = Some(vec!["other".into()]);
        }),
        ("apply strategy", |spec| {
            spec.apply_strategy =
                Some(serde_json::from_value(json!({"type": "ReportDiff"})).unwrap());
        }),
    ];
    for (name, change) in rows {
        let mut fleet = Fleet::new(&[("a", 1, json!({}))]).begun();
        let spec = &mut fleet.binding("a1").spec;
        spec.resource_snapshot_name = NEW.into();
        change(spec);
        assert_eq!(fleet.pass(), ["b-a1"], "{name}");
    }
    // A default that is written out equals a missing field.
    let mut fleet = Fleet::new(&[("a", 1, json!({}))]).begun();
    let spec = &mut fleet.binding("a1").spec;
    spec.resource_snapshot_name = NEW.into();
    spec.cluster_resource_override_snapshots = Some(Vec::new());
    spec.apply_strategy = Some(serde_json::from_value(json!({"type": "ClientSideApply"})).unwrap());
    assert!(fleet.pass().is_empty());
    assert!(is_over(&fleet.run));
}

/// A write may be lost after it was recorded. The retry must not look like an edit by somebody else.
#[test]
fn lost_binding_write_is_retried() {
    let mut fleet = Fleet::new(&[("a", 2, json!({}))]).begun();
    let plan = fleet.plan();
    fleet.run.status = Some(plan.status.clone());
    let again = fleet.plan();
    assert_eq!(again.moves, plan.moves);
    let in_reach = |fleet: &Fleet| says(fleet.cluster("a1").conditions.as_ref(), InReach);
    fleet.pass();
    assert_eq!(in_reach(&fleet), "False BindingUnwritten");
    assert!(fleet.pass().is_empty());
    assert_eq!(in_reach(&fleet), "True ClusterInReach");
    assert!(fleet.writes(&fleet.plan()).is_empty());
}

/// Somebody else changes the binding of a cluster that was started, so the run no longer controls it.
#[test]
fn editing_the_binding_of_a_started_cluster_fails_the_run() {
    // The binding is changed to another version, or back to the previous one.
    for to in ["p-2-snapshot", OLD] {
        let mut fleet = Fleet::new(&[("a", 2, json!({}))]).begun();
        fleet.pass();
        fleet.binding("a1").spec.resource_snapshot_name = to.into();
        assert!(fleet.pass().is_empty());
        let why = "stage a: cluster a1: Somebody else changed binding b-a1 while the run was updating the cluster";
        assert_eq!(fleet.says(Succeeded), "False UpdateRunFailed");
        assert_eq!(fleet.message(Succeeded), why);
        let stage = fleet.stage("a").conditions.as_ref();
        assert_eq!(says(stage, Succeeded), "False StageUpdatingFailed");
        let cluster = fleet.cluster("a1").conditions.as_ref();
        assert_eq!(says(cluster, Succeeded), "False ClusterUpdatingFailed");
        assert!(fleet.pass().is_empty());
    }
}

/// The run overwrites neither an edit after it has recorded the binding's version, nor an edit of a binding that it did
/// not need to change.
#[test]
fn editing_a_binding_before_the_run_writes_it_fails_the_run() {
    let mut fleet = Fleet::new(&[("a", 1, json!({}))]).begun();
    let plan = fleet.plan();
    fleet.run.status = Some(plan.status);
    fleet.binding("a1").spec.resource_snapshot_name = "p-2-snapshot".into();
    assert!(fleet.pass().is_empty());
    assert_eq!(fleet.says(Succeeded), "False UpdateRunFailed");

    let mut fleet = Fleet::new(&[("a", 1, json!({}))]).begun();
    fleet.binding("a1").spec.resource_snapshot_name = NEW.into();
    fleet.hangs("a1", "coming");
    fleet.pass();
    fleet.binding("a1").spec.resource_snapshot_name = OLD.into();
    assert!(fleet.pass().is_empty());
    assert_eq!(fleet.says(Succeeded), "False UpdateRunFailed");
}

/// After an eviction during the run, the run waits for the cluster's new binding.
#[test]
fn recreated_binding_gets_the_new_version() {
    let mut fleet = Fleet::new(&[("a", 2, json!({}))]).begun();
    fleet.pass();
    fleet.binding("a1").deleting = true;
    assert!(fleet.pass().is_empty());
    fleet.bindings.remove(0);
    assert!(fleet.pass().is_empty());
    fleet.expect(Status::True, RunReason::UpdateRunProgressing);
    fleet.bind("a1", "");
    assert_eq!(fleet.pass(), ["b-a1"]);
    fleet.works(&["a1"]);
    assert_eq!(fleet.pass(), ["b-a2"]);
    // The next cluster also doesn't wait for a cluster that loses its binding before it is started.
    let mut fleet = Fleet::new(&[("a", 2, json!({}))]).begun();
    fleet.bindings.remove(0);
    assert_eq!(fleet.pass(), ["b-a2"]);
    fleet.bind("a1", "");
    fleet.works(&["a2"]);
    assert_eq!(fleet.pass(), ["b-a1"]);
    fleet.works(&["a1"]);
    fleet.pass();
    assert_eq!(fleet.says(Succeeded), "True UpdateRunSucceeded");
}

/// The order in which the bindings are listed does not matter.
#[test]
fn run_updates_the_live_binding_if_a_cluster_has_two() {
    let states = [
        (BindingState::Unscheduled, false),
        (BindingState::Bound, true),
        (BindingState::Scheduled, false),
    ];
    for (state, deleting) in states {
        for first in [false, true] {
            let mut fleet = Fleet::new(&[("a", 1, json!({}))]).begun();
            let mut other = fleet.bindings[0].clone();
            other.name = "a-first-by-name".into();
            other.spec.state = state.clone();
            other.deleting = deleting;
            fleet.bindings.insert(usize::from(!first), other);
            assert_eq!(fleet.pass(), ["b-a1"], "{state:?} {first}");
        }
    }
}

#[test]
fn run_with_only_empty_stages_still_removes_clusters() {
    let mut fleet = Fleet::new(&[("a", 0, json!({})), ("b", 0, json!({}))]);
    for cluster in ["y", "x"] {
        fleet.join(cluster, "none");
        fleet.unselect(cluster);
    }
    let mut fleet = fleet.begun();
    // All bindings are removed at once, in the order of their clusters.
    assert_eq!(fleet.pass(), ["-b-x", "-b-y"]);
    for stage in ["a", "b"] {
        let list = fleet.stage(stage).conditions.as_ref();
        assert_eq!(says(list, Succeeded), "True StageUpdatingSkippedNoClusters");
    }
    fleet.bindings.retain(|binding| !binding.deleting);
    fleet.pass();
    assert_eq!(fleet.says(Succeeded), "True UpdateRunSucceeded");
    assert_eq!(
        fleet.message(Succeeded),
        "0 clusters updated; the app was removed from 2 clusters: x, y"
    );
}

#[test]
fn cluster_that_is_selected_again_is_not_removed() {
    let mut fleet = Fleet::new(&[("a", 1, json!({}))]);
    for cluster in ["x", "y", "z"] {
        fleet.join(cluster, "none");
        fleet.unselect(cluster);
    }
    let mut fleet = fleet.begun();
    fleet.pass();
    fleet.works(&["a1"]);
    // x is selected again; so is y, whose old binding is still being removed; z has disappeared by itself.
    fleet.binding("x").spec.state = BindingState::Bound;
    fleet.binding("y").deleting = true;
    fleet.bind("y", "");
    fleet.selected.extend(["x".to_owned(), "y".to_owned()]);
    fleet.bindings.retain(|b| b.spec.target_cluster != "z");
    assert!(fleet.pass().is_empty());
    let removed = |fleet: &Fleet| -> Vec<String> {
        let stage = fleet.status().deletion_stage_status.clone().unwrap();
        let says = |c: &windlass_api::run::ClusterStatus| {
            let list = c.conditions.as_ref();
            let skipped = says(list, windlass_api::conditions::RunCondition::Skipped);
            format!("{} {skipped} {}", c.cluster_name, says(list, Succeeded))
        };
        stage.clusters.iter().map(says).collect()
    };
    assert_eq!(
        removed(&fleet),
        [
            "x True ClusterSelectedAgain none",
            "y none none",
            "z none True ClusterUpdatingSucceeded"
        ]
    );
    fleet.bindings.retain(|binding| !binding.deleting);
    fleet.pass();
    assert_eq!(removed(&fleet)[1], "y True ClusterSelectedAgain none");
    assert_eq!(fleet.says(Succeeded), "True UpdateRunSucceeded");
}

/// A cluster counts as stuck after 5 minutes. All stuck clusters are reported in one line of limited length.
#[test]
fn run_is_reported_as_stuck_after_five_minutes() {
    let mut fleet = Fleet::new(&[("a", 6, json!({"maxConcurrency": 5}))]).begun();
    fleet.pass();
    let at = START + jiff::SignedDuration::from_mins(5);
    assert_eq!(fleet.plan().wake_at, Some(at));
    fleet.fails("a1", "no such kind");
    fleet.unreachable("a2");
    fleet.hangs("a3", "0 of 2 replicas");
    fleet.later(294);
    fleet.pass();
    fleet.expect(Status::True, RunReason::UpdateRunProgressing);
    assert_eq!(fleet.plan().wake_at, Some(at));
    fleet.later(1);
    fleet.pass();
    fleet.expect(Status::False, RunReason::UpdateRunStuck);
    assert_eq!(
        fleet.message(Progressing),
        "Updating stage a takes longer than expected: a1 (no such kind), a2 (the cluster is not reachable), a3 (0 \
         of 2 replicas), 2 more"
    );
    assert_eq!(fleet.plan().wake_at, None);
    // The stage and the run continue.
    let stage = fleet.stage("a").conditions.as_ref();
    assert_eq!(says(stage, Progressing), "True StageUpdatingStarted");
    fleet.works(&["a1", "a2", "a3", "a4", "a5"]);
    assert_eq!(fleet.pass(), ["b-a6"]);
    fleet.expect(Status::True, RunReason::UpdateRunProgressing);
    // Each cluster's time counts from its own start.
    let a6 = find(fleet.cluster("a6").conditions.as_ref(), Started).unwrap();
    assert_eq!(a6.last_transition_time.0, fleet.now);
}

#[test]
fn run_does_nothing_until_its_state_is_run() {
    for state in [None, Some(RunState::Initialize)] {
        let mut fleet = Fleet::new(&[("a", 1, json!({}))]);
        fleet.run.spec.state = state;
        let mut fleet = fleet.begun();
        assert!(fleet.writes(&fleet.plan()).is_empty());
        fleet.state(RunState::Run);
        assert_eq!(fleet.pass(), ["b-a1"]);
    }
}

#[test]
fn deleted_placement_fails_the_run_in_any_state() {
    for state in [RunState::Initialize, RunState::Run, RunState::Stop] {
        let mut fleet = Fleet::new(&[("a", 2, json!({}))]).begun();
        fleet.pass();
        fleet.run.spec.state = Some(state);
        fleet.unfit = Some("placement p is gone".into());
        assert!(fleet.pass().is_empty());
        fleet.expect(Status::False, RunReason::UpdateRunFailed);
        assert_eq!(fleet.message(Succeeded), "placement p is gone");
        let stage = fleet.stage("a").conditions.as_ref();
        assert_eq!(says(stage, Succeeded), "False StageUpdatingFailed");
    }
}

#[test]
fn superseded_run_fails_and_stays_failed() {
    let mut fleet = Fleet::new(&[("a", 2, json!({}))]).begun();
    fleet.pass();
    fleet.superseded_by = Some("r2".into());
    assert!(fleet.pass().is_empty());
    assert_eq!(fleet.says(Superseded), "True UpdateRunSuperseded");
    assert_eq!(fleet.says(Succeeded), "False UpdateRunFailed");
    assert_eq!(
        fleet.message(Superseded),
        "Update run r2 has taken over placement p"
    );
    // The run stays failed when the other run is deleted.
    fleet.superseded_by = None;
    assert!(fleet.writes(&fleet.plan()).is_empty());
}

#[test]
fn deletion_stage_fails_together_with_its_run() {
    let mut fleet = Fleet::new(&[("a", 0, json!({}))]);
    fleet.join("x", "none");
    fleet.unselect("x");
    let mut fleet = fleet.begun();
    fleet.pass();
    fleet.unfit = Some("placement p is gone".into());
    fleet.pass();
    let removal = fleet.status().deletion_stage_status.as_ref().unwrap();
    let list = removal.conditions.as_ref();
    assert_eq!(says(list, Succeeded), "False StageUpdatingFailed");
}

#[test]
fn a_status_that_cannot_be_read_ends_the_run() {
    type Change = fn(&mut UpdateRunStatus);
    let rows: &[(Change, &str)] = &[
        (
            |status| status.resource_snapshot_index_used = Some("x".into()),
            "status.resourceSnapshotIndexUsed is not a number; start another run",
        ),
        (
            |status| status.strategy_snapshot = None,
            "status.stagedUpdateStrategySnapshot lacks a stage",
        ),
    ];
    for (change, message) in rows {
        let mut fleet = Fleet::new(&[("a", 1, json!({}))]).begun();
        change(fleet.run.status.as_mut().unwrap());
        assert!(fleet.pass().is_empty());
        assert_eq!(&fleet.message(Succeeded), message);
    }
}

#[test]
fn conditions_follow_the_generation_and_keep_their_times() {
    let tasks = json!({"afterStageTasks": [{"type": "TimedWait", "waitTime": "1h"}]});
    let mut fleet = Fleet::new(&[("a", 1, tasks), ("b", 2, json!({}))]).begun();
    fleet.pass();
    fleet.works(&["a1"]);
    fleet.pass();
    let before = fleet.status().clone();
    fleet.later(60);
    fleet.run.metadata.generation = Some(7);
    fleet.pass();
    let text = serde_json::to_string(fleet.status()).unwrap();
    assert!(text.contains("\"observedGeneration\":7"));
    let old = serde_json::to_string(&before).unwrap();
    assert_eq!(
        text,
        old.replace("\"observedGeneration\":1", "\"observedGeneration\":7")
    );
}

/// Planning is also deterministic, and independent of the order of its input.
#[test]
fn second_reconcile_writes_nothing() {
    let tasks = json!({
        "maxConcurrency": 2,
        "beforeStageTasks": [{"type": "Approval"}],
        "afterStageTasks": [{"type": "TimedWait", "waitTime": "1h"}, {"type": "Approval"}],
    });
    let mut fleet = Fleet::new(&[("a", 3, tasks)]).begun();
    let calm = |fleet: &mut Fleet| {
        assert_eq!(fleet.plan(), fleet.plan());
        fleet.pass();
        fleet.later(1);
        let plan = fleet.plan();
        assert_eq!(fleet.writes(&plan), []);
        fleet.bindings.reverse();
        fleet.requests.reverse();
        assert_eq!(fleet.plan(), plan);
    };
    calm(&mut fleet);
    fleet.approve("r-before-a");
    calm(&mut fleet);
    fleet.unreachable("a1");
    fleet.works(&["a2"]);
    calm(&mut fleet);
    fleet.works(&["a1", "a3"]);
    calm(&mut fleet);
    fleet.later(3600);
    calm(&mut fleet);
    fleet.approve("r-after-a");
    calm(&mut fleet);
    assert!(is_over(&fleet.run));
}

/// The binding changes, the state changes, the placement is deleted, and another run takes over.
#[test]
fn finished_run_ignores_later_changes() {
    let mut fleet = Fleet::new(&[("a", 1, json!({}))]).begun();
    fleet.run_on();
    assert!(is_over(&fleet.run));
    fleet.state(RunState::Stop);
    fleet.binding("a1").spec.resource_snapshot_name = OLD.into();
    fleet.unfit = Some("gone".into());
    fleet.superseded_by = Some("r2".into());
    fleet.later(1000);
    let plan = fleet.plan();
    assert!(fleet.writes(&plan).is_empty());
    assert_eq!(plan.wake_at, None);
}
