//! Tests the basic rules of the roll-up. Most tests use two clusters under RollingUpdate: one has the latest snapshot
//! and is not available yet; the other has the previous snapshot and waits for its turn.

use crate::common::{World, check};

fn example() -> World {
    World::rolling("3")
        .bound("member1 snap=3 RS=T OV=T WS=T AP=T AV=F failed")
        .bound("member2 snap=2 RS=T OV=T WS=T AP=T AV=T")
}

#[test]
fn each_cluster_reports_its_own_snapshot_index() {
    let result = check(
        "observed form",
        &example(),
        "idx=3 res=r3 | Sch=T RS=F/RolloutNotStartedYet",
        &[
            "member1 idx=3 | Sch=T RS=T OV=T WS=T AP=T AV=F/NotAllWorkAreAvailable | failed=a,b",
            "member2 idx=2 | Sch=T RS=T OV=T WS=T AP=T AV=T",
        ],
    );
    assert!(!result.completed);
    let conditions = result.status.conditions.unwrap_or_default();
    assert_eq!(
        conditions[1].message,
        "The rollout has not started yet on 1 cluster: member2"
    );
}

/// KubeFleet's form shows the latest index everywhere, and Unknown takes precedence over False.
#[test]
fn kubefleet_form_shows_a_waiting_cluster_as_not_started() {
    check(
        "KubeFleet form",
        &example().in_kubefleets_form(),
        "idx=3 res=r3 | Sch=T RS=F/RolloutNotStartedYet",
        &[
            "member1 idx=3 | Sch=T RS=T OV=T WS=T AP=T AV=F/NotAllWorkAreAvailable | failed=a,b",
            "member2 idx=3 | Sch=T RS=F/RolloutNotStartedYet",
        ],
    );
    check(
        "one is not bound yet",
        &example().chosen("member3").in_kubefleets_form(),
        "idx=3 res=r3 | Sch=T RS=U/RolloutStartedUnknown",
        &[
            "member1 idx=3 | Sch=T RS=T OV=T WS=T AP=T AV=F/NotAllWorkAreAvailable | failed=a,b",
            "member2 idx=3 | Sch=T RS=F/RolloutNotStartedYet",
            "member3 idx= | Sch=T RS=U/RolloutStartedUnknown",
        ],
    );
}

#[test]
fn pick_fixed_without_names_is_pending() {
    let world = World::rolling("0").pick_fixed("");
    let expected = "idx=0 res=r0 | Sch=U/SchedulePending";
    let result = check("nobody is named", &world, expected, &[]);
    let conditions = result.status.conditions.unwrap_or_default();
    assert_eq!(
        conditions[0].message,
        "spec.policy.clusterNames does not name a cluster yet"
    );
}

/// 4 is the latest index, and the clusters are at 2, 2 and 3.
#[test]
fn external_strategy_reports_no_index_while_snapshots_differ() {
    let mut world = World::external("4");
    for (name, index) in [("a", 2), ("b", 2), ("c", 3)] {
        world = world.bound(&format!("{name} snap={index} RS=T OV=T WS=T AP=T AV=T"));
    }
    let status = world.run(1).status;
    assert_eq!(status.observed_resource_index, None);
    assert_eq!(status.selected_resources, None);
    let conditions = status.conditions.unwrap_or_default();
    assert_eq!(conditions.len(), 6);
    assert!(
        conditions[1..]
            .iter()
            .all(|condition| condition.status == "Unknown")
    );
}

#[test]
fn external_strategy_ranks_unknown_over_false_over_true() {
    let rows = [
        ("T", "T", "True"),
        ("T", "F", "False"),
        ("F", "U", "Unknown"),
        ("T", "U", "Unknown"),
    ];
    for (one, other, expected) in rows {
        let world = World::external("3")
            .bound(&format!("a snap=2 RS=T OV=T WS=T AP=T AV={one}"))
            .bound(&format!("b snap=2 RS=T OV=T WS=T AP=T AV={other}"));
        let status = world.run(1).status;
        assert_eq!(status.observed_resource_index.as_deref(), Some("2"));
        let conditions = status.conditions.unwrap_or_default();
        assert_eq!(conditions[5].status, expected, "{one} and {other}");
    }
}
