//! One plan covers snapshots, runs, bindings and the status, so its later parts must take its earlier writes into
//! account.

use std::sync::Arc;

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use windlass_api::binding::BindingState;
use windlass_objects::deletion::Cause;

use crate::planner::observed_state::{ObservedState, Writes};
use crate::planner::open::OpenRun;
use crate::planner::output::{Missing, PlacementPlan};
use crate::planner::plan;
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
fn observed_state(strategy: &str) -> ObservedState {
    let conditions = ["Joined", "Healthy"].map(|type_| {
        json!({"type": type_, "status": "True", "reason": "R", "message": "", "lastTransitionTime": NOW})
    });
    let cluster = json!({"metadata": {"name": "east"}, "spec": {"identity": {"kind": "User", "name": "x"}},
        "status": {"agentStatus": [{"type": "MemberAgent", "lastReceivedHeartbeat": NOW, "conditions": conditions}]}});
    let placement = json!({"metadata": {"name": "web", "uid": "u", "generation": 1},
        "spec": {"resourceSelectors": [], "strategy": {"type": strategy}}});
    ObservedState {
        clusters: vec![Arc::new(parse(cluster))],
        ..ObservedState::of(Arc::new(parse(placement)), NOW)
    }
}

/// Like [`observed_state`], under strategy External and with a new run.
fn with_run(index: Option<&str>) -> ObservedState {
    let run = json!({"metadata": {"name": "first", "uid": "r", "generation": 1}, "spec": {"placementName": "web",
        "resourceSnapshotIndex": index, "stagedRolloutStrategyName": "all", "state": "Run"}});
    let strategy = json!({"metadata": {"name": "all"}, "spec": {"stages": [{"name": "all", "labelSelector": {}}]}});
    let mut observed = observed_state("External");
    observed.runs.push(OpenRun {
        run: Arc::new(parse(run)),
        requests: Vec::new(),
        strategy: Some(parse(strategy)),
        overrides: None,
        is_stuck: false,
    });
    observed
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
    let mut observed = with_run(None);
    assert_eq!(plan(&observed).missing, Some(Missing::Current));
    for is_current in [true, false] {
        observed.is_current = Some(is_current);
        let plan = plan(&observed);
        assert_eq!((starts(&plan), plan.missing), (is_current, None));
    }
}

#[test]
fn run_requeues_only_if_it_has_a_next_step() {
    let mut observed = with_run(Some("0"));
    for (step, continues) in [
        ("it is initialized", true),
        ("it waits for its binding", false),
    ] {
        let runs = plan(&observed).runs;
        let status = Some(runs.steps[0].plan.status.clone());
        assert_ne!(observed.runs[0].run.status, status, "{step}");
        assert_eq!(runs.continues, continues, "{step}");
        Arc::make_mut(&mut observed.runs[0].run).status = status;
    }
}

#[test]
fn the_status_counts_new_bindings_unless_their_writes_fail() {
    let mut observed = observed_state("RollingUpdate");
    let first = plan(&observed);
    assert_eq!(first.bindings.create.len(), 1);
    observed.writes = Writes::Failed;
    assert_ne!(plan(&observed).status, first.status);
    // After all writes, the next reconcile finds the same status.
    let snapshots = first.snapshots.unwrap().create.into_iter();
    let snapshots: Vec<_> = snapshots
        .map(|new| Arc::new(meta_of(new.metadata)))
        .collect();
    observed.groups = Groups::of(&snapshots);
    observed.policies.extend(first.policy.create.map(Arc::new));
    observed.bindings = first.bindings.after(&[], NOW);
    assert_eq!(plan(&observed).status, first.status);
}

#[test]
fn unknown_selection_changes_only_bindings_of_leaving_clusters() {
    let mut observed = observed_state("RollingUpdate");
    observed.bindings = plan(&observed).bindings.after(&[], NOW);
    observed.unselected = Some(SelectError::User("no such kind".to_owned()));
    let held = plan(&observed);
    assert!(held.snapshots.is_none() && held.policy.create.is_none() && held.bindings.is_empty());
    observed.clusters.clear();
    assert_eq!(plan(&observed).bindings.delete, observed.bindings);
}

#[test]
fn binding_that_an_eviction_has_marked_is_left_to_that_eviction() {
    let mut observed = observed_state("RollingUpdate");
    observed.bindings = plan(&observed).bindings.after(&[], NOW);
    let binding = Arc::make_mut(&mut observed.bindings[0]);
    binding.metadata.uid = Some("b".to_owned());
    give_up(binding);
    for (evicting, expected) in [
        ("b", BindingState::Unscheduled),
        ("other", BindingState::Bound),
    ] {
        observed.evicting = [evicting.to_owned()].into();
        let planned = plan(&observed);
        assert!(planned.bindings.delete.is_empty(), "{evicting}");
        let after = planned.bindings.after(&observed.bindings, NOW);
        let states = Vec::from_iter(after.iter().map(|it| it.spec.state.clone()));
        assert_eq!(states, [expected], "{evicting}");
    }
}

/// Like [`observed_state`], with a binding `b` that an eviction has marked, on a cluster that the policy no longer
/// selects.
fn marked_and_deselected(mut observed: ObservedState) -> ObservedState {
    observed.bindings = plan(&self::observed_state("RollingUpdate"))
        .bindings
        .after(&[], NOW);
    let binding = Arc::make_mut(&mut observed.bindings[0]);
    binding.metadata.uid = Some("b".to_owned());
    mark_for_removal(binding, Cause::Evicted, &observed.clusters[0]);
    let policy = json!({"placementType": "PickN", "numberOfClusters": 0});
    Arc::make_mut(&mut observed.placement).spec.policy = Some(parse(policy));
    observed
}

#[test]
fn run_does_not_remove_a_binding_that_an_eviction_has_marked() {
    for (evicting, deletions) in [("b", 0), ("other", 1)] {
        let mut observed = marked_and_deselected(with_run(Some("1")));
        observed.evicting = [evicting.to_owned()].into();
        let mut most = 0;
        // The run is initialized, passes its empty stage, and begins to remove.
        for _ in 0..3 {
            let planned = plan(&observed);
            most = most.max(planned.bindings.delete.len());
            let status = planned.runs.steps[0].plan.status.clone();
            Arc::make_mut(&mut observed.runs[0].run).status = Some(status);
        }
        let status = json!(observed.runs[0].run.status);
        assert_eq!(most, deletions, "{evicting}: {status}");
    }
}

#[test]
fn eviction_that_was_not_executed_leaves_no_mark_on_a_deselected_cluster() {
    let observed = marked_and_deselected(observed_state("External"));
    assert!(EVICTED.is_set(&observed.bindings[0]));
    let after = plan(&observed).bindings.after(&observed.bindings, NOW);
    assert!(!EVICTED.is_set(&after[0]), "if the binding stays");
    let mut deleted = (*observed.bindings[0]).clone();
    mark_for_removal(&mut deleted, Cause::Deselected, &observed.clusters[0]);
    assert!(!EVICTED.is_set(&deleted), "if the same plan deletes it");
}

#[test]
fn binding_that_an_eviction_has_marked_counts_against_the_surge() {
    let mut observed = marked_and_deselected(observed_state("RollingUpdate"));
    let mut west = (*observed.clusters[0]).clone();
    west.metadata.name = Some("west".to_owned());
    observed.clusters.push(Arc::new(west));
    observed.evicting.insert("b".to_owned());
    for (surge, expected) in [(0, BindingState::Scheduled), (1, BindingState::Bound)] {
        Arc::make_mut(&mut observed.placement).spec = parse(json!({"resourceSelectors": [],
            "policy": {"placementType": "PickFixed", "clusterNames": ["west"]},
            "strategy": {"rollingUpdate": {"maxSurge": surge, "maxUnavailable": 1}}}));
        let planned = plan(&observed);
        assert_eq!(planned.bindings.create[0].spec.state, expected, "{surge}");
        assert!(planned.bindings.delete.is_empty(), "{surge}");
    }
}
