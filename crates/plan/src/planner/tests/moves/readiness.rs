//! What ends `Ready`, although every binding still reports that it is available.

use serde_json::json;

use super::world::{World, frozen, pick};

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
