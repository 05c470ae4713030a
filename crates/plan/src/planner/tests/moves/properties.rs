//! Random histories, in which any write of a binding may be lost (PR 7302).

use std::collections::BTreeSet;

use jiff::SignedDuration;
use kube_core::ResourceExt;
use proptest::prelude::*;
use serde_json::json;
use windlass_api::moves::Route;
use windlass_api::registry::keys::REBALANCE;
use windlass_status::ready::Readiness;

use super::world::World;
use crate::planner::bindings::Digests;
use crate::planner::scheduled_copies;

const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];

#[derive(Clone, Debug)]
enum Event {
    Toggle(&'static str),
    Report(&'static str),
    Pass(i64),
    Edit,
    Rebalance(&'static str, &'static str),
    /// One plan. Each bit says whether one of its writes succeeds.
    Plan(u8),
}

fn event() -> impl Strategy<Value = Event> {
    let name = || prop::sample::select(&NAMES[..]);
    prop_oneof![
        3 => name().prop_map(Event::Toggle),
        5 => name().prop_map(Event::Report),
        3 => prop::sample::select(&[1, 300, 600][..]).prop_map(Event::Pass),
        1 => Just(Event::Edit),
        1 => (name(), name()).prop_map(|(from, to)| Event::Rebalance(from, to)),
        4 => any::<u8>().prop_map(Event::Plan),
        5 => Just(Event::Plan(u8::MAX)),
    ]
}

fn is_available(world: &World, cluster: &str) -> bool {
    let (observed, binding) = (&world.observed, world.binding(cluster));
    let latest = observed.groups.newest().unwrap();
    let digest = Digests::default().of(binding, &observed.groups, &latest, &observed.overrides);
    observed.binding_readiness(binding, digest) == Readiness::Ready
}

/// Carries out a plan, and checks each deletion.
fn checked_step(world: &mut World, mut written: u8) {
    let plan = world.plan();
    let deleted = plan
        .bindings
        .delete
        .iter()
        .map(|it| &*it.spec.target_cluster);
    let deleted: BTreeSet<&str> = deleted.collect();
    for copies in scheduled_copies::scheduled_copies(&world.observed).values() {
        let names = copies.iter().map(|it| &*it.spec.target_cluster);
        let (gone, left): (Vec<_>, Vec<_>) = names.partition(|it| deleted.contains(it));
        assert!(
            gone.iter()
                .all(|it| !world.observed.unreachable.contains(*it))
        );
        assert!(gone.is_empty() || left.iter().any(|it| is_available(world, it)));
    }
    world.step(&mut || {
        written = written.rotate_right(1);
        written % 2 == 1
    });
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn copy_is_removed_only_for_an_available_one_and_everything_comes_to_rest(
        number in 1..=2_u32,
        mode in prop::sample::select(&["Return", "Stay", "Both"][..]),
        events in prop::collection::vec(event(), 60..120),
    ) {
        let mut world = World::running(number, json!({"onReturn": mode}));
        for event in events {
            match event {
                Event::Toggle(name) => world.set_health(name, world.observed.unreachable.contains(name)),
                Event::Report(name) if world.observed.unreachable.contains(name) => {}
                Event::Report(name) => drop(world.report(name)),
                Event::Pass(seconds) => world.observed.now += SignedDuration::from_secs(seconds),
                Event::Edit => world.edit(),
                Event::Rebalance(from, to) => {
                    world.annotate(REBALANCE, &json!({"moves": [Route::new(from, to)]}).to_string());
                }
                Event::Plan(written) => checked_step(&mut world, written),
            }
            prop_assert_eq!(scheduled_copies::scheduled_copies(&world.observed).len(), number as usize);
        }
        world.annotate(REBALANCE, r#"{"moves": []}"#);
        for name in NAMES {
            world.set_health(name, true);
        }
        world.recover("a");
        let bindings = &world.observed.bindings;
        let latest = world.observed.groups.newest().unwrap().name;
        prop_assert!(mode == "Both" || bindings.len() == number as usize, "{:?}", world.condition("Failover"));
        for binding in bindings {
            prop_assert!(scheduled_copies::is_in_service(binding), "{:?}", binding.annotations());
            prop_assert_eq!(&binding.spec.resource_snapshot_name, &latest);
        }
    }
}
