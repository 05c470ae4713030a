//! One plan covers snapshots, runs, bindings and the status, so its later parts must take its earlier writes into
//! account.

use std::sync::Arc;

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use windlass_api::binding::BindingState;
use windlass_render::deletion::Cause;

use crate::placement::plan::{Missing, PlacementPlan, plan};
use crate::planner::PlannerInput;
use crate::planner::gates::Gates;
use crate::planner::open::OpenRun;
use crate::planner::picture::{Picture, Writes};
use crate::planner::runs::is_initialized_by;
use crate::record::EVICTED;
use crate::removal::{give_up, mark_for_removal};
use crate::selection::error::SelectError;
use crate::snapshots::{Groups, meta_of};

const NOW: Timestamp = Timestamp::constant(1_750_000_000, 0);

fn parse<T: DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).unwrap()
}

/// A new placement, and one healthy cluster.
fn picture(strategy: &str) -> Picture {
    let conditions = ["Joined", "Healthy"].map(|type_| {
        json!({"type": type_, "status": "True", "reason": "R", "message": "", "lastTransitionTime": NOW})
    });
    let cluster = json!({"metadata": {"name": "east"}, "spec": {"identity": {"kind": "User", "name": "x"}},
        "status": {"agentStatus": [{"type": "MemberAgent", "lastReceivedHeartbeat": NOW, "conditions": conditions}]}});
    let placement = json!({"metadata": {"name": "web", "uid": "u", "generation": 1},
        "spec": {"resourceSelectors": [], "strategy": {"type": strategy}}});
    Picture {
        clusters: vec![Arc::new(parse(cluster))],
        ..Picture::of(Arc::new(parse(placement)), NOW)
    }
}

/// Like [`picture`], under strategy External and with a new run.
fn with_run(index: Option<&str>) -> Picture {
    let run = json!({"metadata": {"name": "first", "uid": "r", "generation": 1}, "spec": {"placementName": "web",
        "resourceSnapshotIndex": index, "stagedRolloutStrategyName": "all", "state": "Run"}});
    let strategy = json!({"metadata": {"name": "all"}, "spec": {"stages": [{"name": "all", "labelSelector": {}}]}});
    let mut picture = picture("External");
    picture.runs.push(OpenRun {
        run: Arc::new(parse(run)),
        requests: Vec::new(),
        strategy: Some(parse(strategy)),
        overrides: None,
        is_stuck: false,
    });
    picture
}

fn starts(plan: &PlacementPlan) -> bool {
    is_initialized_by(&plan.runs.steps[0].plan.status)
}

#[test]
fn a_run_can_name_the_snapshot_that_the_same_plan_creates() {
    for (index, expected) in [("0", true), ("1", false)] {
        let plan = plan(&with_run(Some(index)));
        assert_eq!((starts(&plan), plan.missing), (expected, None), "{index}");
    }
}

#[test]
fn run_starts_only_if_the_latest_snapshot_is_current() {
    let mut picture = with_run(None);
    assert_eq!(plan(&picture).missing, Some(Missing::Current));
    for is_current in [true, false] {
        picture.is_current = Some(is_current);
        let plan = plan(&picture);
        assert_eq!((starts(&plan), plan.missing), (is_current, None));
    }
}

#[test]
fn run_requeues_only_if_it_has_a_next_step() {
    let mut picture = with_run(Some("0"));
    for (step, continues) in [
        ("it is initialized", true),
        ("it waits for its binding", false),
    ] {
        let runs = plan(&picture).runs;
        let status = Some(runs.steps[0].plan.status.clone());
        assert_ne!(picture.runs[0].run.status, status, "{step}");
        assert_eq!(runs.continues, continues, "{step}");
        Arc::make_mut(&mut picture.runs[0].run).status = status;
    }
}

#[test]
fn the_status_counts_new_bindings_unless_their_writes_fail() {
    let mut picture = picture("RollingUpdate");
    let first = plan(&picture);
    assert_eq!(first.bindings.create.len(), 1);
    picture.writes = Writes::Failed;
    assert_ne!(plan(&picture).status, first.status);
    // After all writes, the next reconcile finds the same status.
    let snapshots = first.snapshots.unwrap().create.into_iter();
    let snapshots: Vec<_> = snapshots
        .map(|new| Arc::new(meta_of(new.metadata)))
        .collect();
    picture.groups = Groups::of(&snapshots);
    picture.policies.extend(first.policy.create.map(Arc::new));
    picture.bindings = first.bindings.after(&[], NOW);
    assert_eq!(plan(&picture).status, first.status);
}

#[test]
fn unknown_selection_changes_only_bindings_of_leaving_clusters() {
    let mut picture = picture("RollingUpdate");
    picture.bindings = plan(&picture).bindings.after(&[], NOW);
    picture.unselected = Some(SelectError::User("no such kind".to_owned()));
    let held = plan(&picture);
    assert!(held.snapshots.is_none() && held.policy.create.is_none() && held.bindings.is_empty());
    picture.clusters.clear();
    assert_eq!(plan(&picture).bindings.delete, picture.bindings);
}

#[test]
fn binding_that_an_eviction_has_marked_is_left_to_that_eviction() {
    let mut picture = picture("RollingUpdate");
    picture.bindings = plan(&picture).bindings.after(&[], NOW);
    let binding = Arc::make_mut(&mut picture.bindings[0]);
    binding.metadata.uid = Some("b".to_owned());
    give_up(binding);
    for (evicting, expected) in [
        ("b", BindingState::Unscheduled),
        ("other", BindingState::Bound),
    ] {
        let mut gates = Gates::default();
        gates.evicting.insert(evicting.to_owned());
        let planned = crate::planner::plan(PlannerInput::new(&picture, &gates));
        assert!(planned.placement.bindings.delete.is_empty(), "{evicting}");
        let after = planned.placement.bindings.after(&picture.bindings, NOW);
        let states = Vec::from_iter(after.iter().map(|it| it.spec.state.clone()));
        assert_eq!(states, [expected], "{evicting}");
    }
}

/// Like [`picture`], with a binding `b` that an eviction has marked, on a cluster that the policy no longer selects.
fn marked_and_deselected(mut picture: Picture) -> Picture {
    picture.bindings = plan(&self::picture("RollingUpdate"))
        .bindings
        .after(&[], NOW);
    let binding = Arc::make_mut(&mut picture.bindings[0]);
    binding.metadata.uid = Some("b".to_owned());
    mark_for_removal(binding, Cause::Evicted, &picture.clusters[0]);
    let policy = json!({"placementType": "PickN", "numberOfClusters": 0});
    Arc::make_mut(&mut picture.placement).spec.policy = Some(parse(policy));
    picture
}

#[test]
fn run_does_not_remove_a_binding_that_an_eviction_has_marked() {
    for (evicting, deletions) in [("b", 0), ("other", 1)] {
        let mut picture = marked_and_deselected(with_run(Some("1")));
        let mut gates = Gates::default();
        gates.evicting.insert(evicting.to_owned());
        let mut most = 0;
        // The run is initialized, passes its empty stage, and begins to remove.
        for _ in 0..3 {
            let planned = crate::planner::plan(PlannerInput::new(&picture, &gates)).placement;
            most = most.max(planned.bindings.delete.len());
            let status = planned.runs.steps[0].plan.status.clone();
            Arc::make_mut(&mut picture.runs[0].run).status = Some(status);
        }
        let status = json!(picture.runs[0].run.status);
        assert_eq!(most, deletions, "{evicting}: {status}");
    }
}

#[test]
fn eviction_that_was_not_executed_leaves_no_mark_on_a_deselected_cluster() {
    let picture = marked_and_deselected(picture("External"));
    assert!(EVICTED.is_set(&picture.bindings[0]));
    let after = plan(&picture).bindings.after(&picture.bindings, NOW);
    assert!(!EVICTED.is_set(&after[0]), "if the binding stays");
    let mut deleted = (*picture.bindings[0]).clone();
    mark_for_removal(&mut deleted, Cause::Deselected, &picture.clusters[0]);
    assert!(!EVICTED.is_set(&deleted), "if the same plan deletes it");
}

#[test]
fn binding_that_an_eviction_has_marked_counts_against_the_surge() {
    let mut picture = marked_and_deselected(picture("RollingUpdate"));
    let mut west = (*picture.clusters[0]).clone();
    west.metadata.name = Some("west".to_owned());
    picture.clusters.push(Arc::new(west));
    let mut gates = Gates::default();
    gates.evicting.insert("b".to_owned());
    for (surge, expected) in [(0, BindingState::Scheduled), (1, BindingState::Bound)] {
        Arc::make_mut(&mut picture.placement).spec = parse(json!({"resourceSelectors": [],
            "policy": {"placementType": "PickFixed", "clusterNames": ["west"]},
            "strategy": {"rollingUpdate": {"maxSurge": surge, "maxUnavailable": 1}}}));
        let planned = crate::planner::plan(PlannerInput::new(&picture, &gates)).placement;
        assert_eq!(planned.bindings.create[0].spec.state, expected, "{surge}");
        assert!(planned.bindings.delete.is_empty(), "{surge}");
    }
}
