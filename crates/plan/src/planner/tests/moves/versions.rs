//! What a plan knows about the versions of a cluster: which ones are the same, and which one last worked.

use serde_json::json;

use super::super::overrides::{cro, rule};
use super::replicas::{counts, divided};
use super::world::{World, pick};
use crate::record::LAST_AVAILABLE;

const ALL: &[&str] = &["a", "b", "c", "d", "e"];

/// Starts the rollout of what is on the hub, to the only cluster.
fn roll_out(world: &mut World) {
    world.settle();
    if world.observed.uses_runs() {
        // The user deletes a run that has not ended.
        let open = world.observed.runs.drain(..);
        world.ended.extend(open.map(|it| it.run));
        world.start_run(&[ALL], json!({}));
    }
}

/// The snapshot and the overrides that the binding of `e` records as the last available ones.
fn last_available(world: &World) -> String {
    let version = LAST_AVAILABLE.get(world.binding("e")).unwrap_or_default();
    let overrides = version.cluster_resource_override_snapshots.into_iter();
    let names = version.resource_snapshot_name.into_iter();
    Vec::from_iter(names.chain(overrides.flatten())).join(" ")
}

fn single(strategy: &str) -> World {
    let rolling = json!({"maxUnavailable": 1});
    let spec = json!({"policy": pick(1), "strategy": {"type": strategy, "rollingUpdate": rolling}});
    let mut world = World::new(spec, json!({}));
    world.set_overrides(&[cro("image-0", &[rule(ALL, "old")])]);
    roll_out(&mut world);
    world
}

#[test]
fn a_cluster_remembers_its_last_available_version_until_another_one_works() {
    for strategy in ["RollingUpdate", "External"] {
        let mut world = single(strategy);
        world.converge();
        assert_eq!(last_available(&world), "", "{strategy}");
        // Versions 1 and 2 never become available.
        for _ in 0..2 {
            world.edit();
            roll_out(&mut world);
            assert_eq!(
                last_available(&world),
                "web-0-snapshot image-0",
                "{strategy}"
            );
        }
        assert_eq!(world.copies(), "e2", "{strategy}");
        world.converge();
        world.set_overrides(&[cro("image-1", &[rule(ALL, "new")])]);
        roll_out(&mut world);
        assert_eq!(
            last_available(&world),
            "web-2-snapshot image-0",
            "{strategy}"
        );
    }
}

#[test]
fn a_version_that_was_never_available_is_not_remembered() {
    let mut world = single("RollingUpdate");
    world.edit();
    world.settle();
    assert_eq!((&*world.copies(), &*last_available(&world)), ("e1", ""));
}

#[test]
fn a_cluster_without_replicas_proves_no_version() {
    let mut world = divided(json!({"policy": pick(2)}), json!(null), 1);
    let mut next = world.observed.manifests[0].object.clone();
    next["spec"]["paused"] = json!(false);
    world.select(next);
    world.converge();
    assert_eq!((&*world.copies(), &*counts(&world)), ("d1 e1", "d0 e1"));
    assert_eq!(last_available(&world), "web-0-snapshot");
    assert!(!LAST_AVAILABLE.is_set(world.binding("d")));
}

#[test]
fn replicas_return_to_a_cluster_only_with_the_overrides_that_it_has_missed() {
    for overridden in [ALL, &["e"]] {
        let policy = json!({"placementType": "PickFixed", "clusterNames": ["d", "e"]});
        let spec = json!({"policy": policy, "strategy": {"type": "External"}});
        let mut world = divided(spec, json!({}), 10);
        let run = |world: &mut World| {
            world.start_run(&[&["d", "e"]], json!({}));
            world.converge();
        };
        world.set_overrides(&[cro("image-0", &[rule(overridden, "old")])]);
        run(&mut world);
        world.lose("e");
        world.converge();
        world.set_overrides(&[cro("image-1", &[rule(overridden, "new")])]);
        run(&mut world);
        world.recover("e");
        assert_eq!(counts(&world), "d10 e6", "{overridden:?}");
        world.says("until a rollout has brought it their version");
        run(&mut world);
        assert_eq!(counts(&world), "d4 e6", "{overridden:?}");
    }
}
