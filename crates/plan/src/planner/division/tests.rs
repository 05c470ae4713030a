//! Whole plans for a placement with one divided Deployment. Counts are written as `a/b/c`, with `-` for a binding
//! without a count, and `.` for a cluster without a binding.

mod fleet;
mod laws;
mod moves;
mod versions;

use std::sync::Arc;

use serde_json::json;
use windlass_api::registry::keys;
use windlass_status::conditions::find;

use self::fleet::Fleet;
use crate::selection::error::SelectError;

#[test]
fn bindings_are_created_with_their_counts() {
    let mut fleet = Fleet::new(&[3, 2, 1], 12);
    let plan = fleet.step();
    assert_eq!((plan.bindings.create.len(), &*fleet.counts()), (3, "6/4/2"));
    assert_eq!(fleet.settle(), ["6/4/2"]);
    assert_eq!(fleet.condition("Ready").0, "True");
    let expected = "Deployment shop/web has 12 of 12 replicas on 3 clusters";
    assert_eq!(fleet.condition("ReplicasDivided").2, expected);
    let entries = fleet.status().placement_statuses.as_ref().unwrap();
    let scheduled = find(entries[1].conditions.as_deref().unwrap(), "Scheduled").unwrap();
    let suffix = "; replicas of Deployment shop/web: 4";
    assert!(scheduled.message.ends_with(suffix), "{scheduled:?}");
}

#[test]
fn scaling_writes_only_the_bindings_that_change_and_each_only_once() {
    let mut fleet = Fleet::settled(&[170, 110, 60], 5);
    for (total, expected, writes) in [(6, "3/2/1", 1), (8, "4/3/1", 2), (0, "0/0/0", 3)] {
        (fleet.total, fleet.writes) = (total, 0);
        assert_eq!(fleet.settle(), [expected]);
        assert_eq!(fleet.writes, writes, "{total}");
    }
}

#[test]
fn scaling_ignores_windows_and_reaches_clusters_on_older_versions() {
    let mut fleet = Fleet::settled(&[1, 1], 4);
    fleet.class["windows"] = json!([{"kind": "Deny",
        "start": "2000-01-01T00:00:00Z", "end": "2100-01-01T00:00:00Z"}]);
    (fleet.image, fleet.total) = (2, 8);
    assert_eq!(fleet.settle(), ["4/4"]);
    assert_eq!(
        fleet.binding("a").spec.resource_snapshot_name,
        "web-0-snapshot"
    );
}

/// Karmada #6333
#[test]
fn replicas_without_room_are_reported_and_stall_the_placement() {
    let mut fleet = Fleet::settled(&[3, 1], 8);
    fleet.limit("a", 4);
    assert_eq!(fleet.settle(), ["6/4", "4/4"]);
    fleet.limit("b", 3);
    assert_eq!(fleet.settle(), ["4/3"]);
    let (status, reason, message) = fleet.condition("ReplicasDivided");
    assert_eq!((status, reason), ("False", "ReplicasUnplaced"));
    assert!(message.contains("7 of 8 replicas"), "{message}");
    assert!(message.contains("room for 1: select more"), "{message}");
    assert_eq!(fleet.condition("Stalled").1, "ReplicasUnplaced");
}

#[test]
fn clusters_without_a_rule_get_nothing_unless_none_has_one() {
    let mut fleet = Fleet::new(&[1, 1], 4);
    fleet.class["replicas"]["clusters"] =
        json!([{"labelSelector": {"matchLabels": {"name": "a"}}}]);
    assert_eq!(fleet.settle(), ["4/0"]);
    fleet.class["replicas"]["clusters"][0]["labelSelector"]["matchLabels"]["name"] = json!("z");
    assert_eq!(fleet.settle(), ["4/2", "2/2"]);
}

#[test]
fn counts_stay_while_their_inputs_are_unknown() {
    type Cause = fn(&mut Fleet);
    let cases: [(Cause, &str); 4] = [
        (|fleet| fleet.knows_workloads = false, "ReplicaCountsKept"),
        (|fleet| fleet.class = json!(null), "ReplicaCountsKept"),
        (|fleet| fleet.annotation = "yes", "WorkloadNotDivisible"),
        (
            |fleet| fleet.observed.unselected = Some(SelectError::User("no such kind".to_owned())),
            "ReplicaCountsKept",
        ),
    ];
    for (cause, reason) in cases {
        let mut fleet = Fleet::settled(&[1, 1], 4);
        cause(&mut fleet);
        fleet.total = 8;
        assert_eq!(fleet.settle(), ["2/2"], "{reason}");
        assert_eq!(fleet.condition("ReplicasDivided").1, reason);
        fleet.select(&["a"]);
        assert_eq!(fleet.settle(), ["2/2"], "{reason}");
    }
}

#[test]
fn unreadable_record_is_written_again() {
    let mut fleet = Fleet::settled(&[1, 1], 4);
    fleet.annotate("a", keys::REPLICAS, Some("{"));
    assert_eq!(fleet.settle(), ["2/2"]);
}

#[test]
fn placement_without_division_has_no_record_and_no_condition() {
    let mut fleet = Fleet::new(&[1, 1], 4);
    (fleet.class, fleet.annotation) = (json!({}), "false");
    assert_eq!(fleet.settle(), ["-/-"]);
    assert_eq!(fleet.condition("ReplicasDivided").0, "");
}

#[test]
fn report_of_differences_waits_for_nothing() {
    let mut fleet = Fleet::new(&[1, 1], 4);
    let strategy = json!({"applyStrategy": {"type": "ReportDiff"}});
    Arc::make_mut(&mut fleet.observed.placement).spec.strategy = Some(fleet::parse(strategy));
    assert_eq!(fleet.settle(), ["2/2"]);
    fleet.weigh("a", 3);
    assert_eq!(fleet.settle(), ["3/1"]);
}
