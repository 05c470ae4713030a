//! A binding comes back after a rebuilt hub has given its snapshot's name to other content.

use std::sync::Arc;

use kube_core::ResourceExt;
use serde_json::{Value, json};
use windlass_api::registry::keys;

use super::world::{World, claim, frozen, pick};
use crate::record::SNAPSHOT_HASH;

/// Cluster `e` has run a claim as index 0. The new hub has a config map there.
fn rebuilt(strategy: &str, class: Value) -> World {
    let spec = json!({"policy": pick(1), "strategy": {"type": strategy, "rollingUpdate": {"maxUnavailable": 1}}});
    let mut old = World::new(spec.clone(), json!({}));
    old.select(claim());
    roll_out(&mut old);
    old.converge();
    let mut binding = old.binding("e").clone();
    binding.status = None;
    let mut new = World::new(spec, class);
    new.settle();
    new.observed.bindings = vec![Arc::new(binding)];
    new
}

fn roll_out(world: &mut World) {
    world.settle();
    if world.observed.uses_runs() {
        world.start_run(&[&["e"]], json!({}));
    }
}

#[test]
fn a_restored_binding_follows_its_content_and_gets_no_other_during_a_freeze() {
    for strategy in ["RollingUpdate", "External"] {
        let mut world = rebuilt(strategy, frozen());
        world.settle();
        assert_eq!(world.copies(), "e0", "{strategy}");
        world.select(claim());
        world.settle();
        assert_eq!(world.copies(), "e2", "{strategy}");
    }
}

#[test]
fn the_latest_version_reaches_a_restored_binding_that_has_its_name() {
    for strategy in ["RollingUpdate", "External"] {
        let mut world = rebuilt(strategy, json!({}));
        roll_out(&mut world);
        assert_eq!(world.copies(), "e1", "{strategy}");
    }
}

#[test]
fn the_name_decides_in_push_mode_and_without_a_hash_for_it() {
    fn record(world: &mut World, text: &str) {
        let all = Arc::make_mut(&mut world.observed.bindings[0]).annotations_mut();
        all.insert(SNAPSHOT_HASH.annotation.to_owned(), text.to_owned());
    }
    let changes: [fn(&mut World); 3] = [
        |it| record(it, "web-0-snapshot/"),
        |it| record(it, "web-7-snapshot/0123456789abcdef"),
        |it| {
            it.cluster("e")
                .annotations_mut()
                .insert(keys::DELIVERY.into(), "push".into());
        },
    ];
    for (row, change) in changes.into_iter().enumerate() {
        let mut world = rebuilt("External", json!({}));
        change(&mut world);
        world.settle();
        world.select(claim());
        world.settle();
        assert_eq!(world.copies(), "e0", "{row}");
        assert_eq!(world.observed.groups.complete(), [0, 1], "{row}");
    }
}
