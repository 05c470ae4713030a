//! What ends `Ready`, although every binding still reports that it is available.

use std::sync::Arc;

use serde_json::{Value, json};

use super::replicas::divided;
use super::world::{World, frozen, parse, pick};
use crate::planner::observed_state::Writes;
use crate::planner::tests::overrides::{cro, rule};
use crate::selection::error::SelectError;

#[test]
fn ready_is_true_only_if_the_hubs_version_is_known_to_run_everywhere() {
    type Change = fn(&mut World);
    let rows: [(Change, &str); 7] = [
        (
            |world| world.observed.snapshot_waits = true,
            "SnapshotPending",
        ),
        (
            |world| {
                world.observed.snapshot_waits = true;
                world.observed.refused = Some("it is too large".to_owned());
            },
            "SnapshotRejected",
        ),
        (
            |world| world.observed.manifests.clear(),
            "NoResourceSelected",
        ),
        (|world| world.set_health("e", false), "ReadyWhereReachable"),
        (World::edit, "Progressing"),
        (
            |world| {
                world.set_class(frozen());
                world.edit();
            },
            "WindowClosed",
        ),
        (
            |world| {
                world.set_policy(pick(6));
                world.converge();
            },
            "SchedulingPolicyUnfulfilled",
        ),
    ];
    for (change, reason) in rows {
        let mut world = World::new(json!({"policy": pick(2)}), json!({}));
        world.converge();
        assert!(world.condition("Ready").0.starts_with("True"));
        change(&mut world);
        world.settle();
        let (found, message) = world.condition("Ready");
        assert_eq!(found, format!("False {reason}"), "{message}");
    }
}

#[test]
fn sync_ends_ready_and_does_not_report_a_failover_as_blocked() {
    let mut world = World::running(2, json!({}));
    world.set_health("e", false);
    world.settle();
    let before = world.condition("Failover");
    world.observed.snapshot_waits = true;
    world.observed.unselected = Some(SelectError::Unwritten("Flux is syncing".to_owned()));
    world.settle();
    assert_eq!(world.condition("Ready").0, "False SnapshotPending");
    assert_eq!(world.condition("Failover"), before);
}

#[test]
fn change_that_cannot_be_written_to_a_binding_ends_ready() {
    type Change = fn(&mut World);
    let rows: [(Change, &str); 4] = [
        (|_| {}, "True"),
        (
            |world| world.set_overrides(&[cro("o-0", &[rule(&["e"], "1")])]),
            "False Progressing",
        ),
        (
            |world| {
                let strategy = parse(json!({"applyStrategy": {"whenToTakeOver": "Never"}}));
                Arc::make_mut(&mut world.observed.placement).spec.strategy = Some(strategy);
            },
            "False Progressing",
        ),
        (
            |world| {
                world.observed.workloads = divided(json!({"policy": pick(1)}), Value::Null, 8)
                    .observed
                    .workloads;
            },
            "False ReplicaCountsKept",
        ),
    ];
    for (row, (change, expected)) in rows.into_iter().enumerate() {
        for writes in [
            Writes::Failed,
            Writes::Rejected("a webhook denies it".to_owned()),
        ] {
            let mut world = divided(json!({"policy": pick(1)}), Value::Null, 5);
            change(&mut world);
            world.observed.writes = writes;
            world.step(&mut || false);
            let (found, message) = world.condition("Ready");
            assert!(found.starts_with(expected), "row {row}: {found}: {message}");
            world.observed.writes = Writes::Expected;
            world.converge();
            assert!(world.condition("Ready").0.starts_with("True"), "row {row}");
        }
    }
}
