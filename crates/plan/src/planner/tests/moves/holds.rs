//! What holds a cluster back, and what tells dependent placements to wait.

use std::cell::RefCell;

use serde_json::json;

use super::world::{World, frozen, pick};
use crate::planner::context::Context;
use crate::planner::draft::Draft;
use crate::planner::gates::Gates;
use crate::planner::gates::hold::{Hold, Upgrade};
use crate::planner::gates::windows::WindowStates;
use crate::planner::steps::{STEPS, Step};
use crate::planner::{Input, decide};
use crate::record::Labels;

fn hold_e<'a>(_: &'a Context<'a>, draft: &mut Draft<'a>) {
    let hold = Hold::Dependency("for the new rule".to_owned());
    draft.clusters.get_mut("e").unwrap().holds.push(hold);
}

#[test]
fn a_step_that_adds_a_hold_keeps_every_rollout_from_the_cluster() {
    let mut with_rule: Vec<Step> = STEPS.concat();
    with_rule.insert(2, hold_e);
    for strategy in ["RollingUpdate", "External"] {
        let mut world = World::new(
            json!({"policy": pick(1), "strategy": {"type": strategy}}),
            json!({}),
        );
        world.settle();
        world.edit();
        if strategy == "External" {
            // A closed window lets the run initialize, and nothing else.
            world.set_class(frozen());
            world.start_run(&[&["e"]], json!({}));
        }
        let updated = |steps: &[&[Step]]| {
            let gates = Gates::default();
            let plan = decide(&Input::new(&world.picture, &gates), steps);
            plan.placement.bindings.replace.len()
        };
        assert_eq!(
            (updated(STEPS), updated(&[&with_rule])),
            (1, 0),
            "{strategy}"
        );
    }
}

thread_local! {
    /// A step is a plain function, so it can't capture its hold.
    static HOLD: RefCell<Option<Hold>> = const { RefCell::new(None) };
}

fn hold_d<'a>(_: &'a Context<'a>, draft: &mut Draft<'a>) {
    let hold = HOLD.with_borrow(Clone::clone);
    draft.clusters.get_mut("d").unwrap().holds.extend(hold);
}

/// The gates are empty, so the run can learn of each hold only from the plan of its first cluster.
#[test]
fn an_update_run_follows_every_hold_that_a_step_adds() {
    let spec = json!({"policy": pick(2), "strategy": {"type": "External"}});
    let mut world = World::new(spec, json!({}));
    world.settle();
    // A closed window lets the run initialize, and nothing else.
    world.set_class(frozen());
    world.start_run(&[&["d", "e"]], json!({}));
    let window = WindowStates::new(&world.picture, &world.gates).hold("d", &Labels::new());
    let upgrade = Upgrade {
        dependency: "db".to_owned(),
        has_failed: false,
    };
    let (gates, mut steps) = (Gates::default(), STEPS.concat());
    steps.insert(2, hold_d);
    for hold in [
        Hold::ClassProblem,
        Hold::DependencyProblem,
        Hold::Paused,
        window.unwrap(),
        Hold::TimeZone("a zone".to_owned()),
        Hold::Dependency("for db".to_owned()),
        Hold::Upgrade(upgrade),
        Hold::Settling,
        Hold::Overrides,
        Hold::Move,
        Hold::FirstTry,
        Hold::Turn,
        Hold::Count,
    ] {
        // A new variant also belongs in the list above.
        let expected = match hold {
            Hold::ClassProblem | Hold::DependencyProblem | Hold::Paused | Hold::FirstTry => "",
            Hold::Window(_) | Hold::TimeZone(_) | Hold::Dependency(_) | Hold::Upgrade(_) => "e",
            Hold::Settling | Hold::Overrides | Hold::Move | Hold::Turn | Hold::Count => "d",
        };
        HOLD.set(Some(hold.clone()));
        let plan = decide(&Input::new(&world.picture, &gates), &[&steps]);
        let written = plan.placement.bindings.replace.iter().map(|it| &it.spec);
        let updated = written.filter(|it| !it.resource_snapshot_name.is_empty());
        let updated: String = updated.map(|it| &*it.target_cluster).collect();
        assert_eq!(updated, expected, "{hold:?}");
    }
}

#[test]
fn a_rolling_update_removes_no_deselected_cluster_during_a_freeze() {
    let mut world = World::running(2, json!({}));
    world.set_class(frozen());
    world.set_policy(pick(1));
    world.converge();
    assert_eq!(world.copies(), "d0 e0");
    world.set_class(json!({}));
    world.converge();
    assert_eq!(world.copies(), "e0");
}

/// A write may fail. The binding then still reports that the earlier version is available.
#[test]
fn dependents_wait_on_a_cluster_until_its_binding_has_the_latest_version() {
    let mut world = World::running(2, json!({}));
    world.gates.has_dependents = true;
    let behind = |world: &mut World| {
        let lag = world.plan().1.lag.unwrap();
        assert!(!lag.is_unknown && !lag.has_failed);
        Vec::from_iter(lag.clusters).join(" ")
    };
    assert_eq!(behind(&mut world), "");
    world.edit();
    assert_eq!(behind(&mut world), "d e");
    world.settle();
    assert_eq!(world.copies(), "d1 e0");
    assert_eq!(behind(&mut world), "e");
    world.report("d");
    assert_eq!(behind(&mut world), "e");
    world.settle();
    assert_eq!(behind(&mut world), "");
}

#[test]
fn dependents_wait_everywhere_while_the_latest_version_has_no_snapshot() {
    for refused in [None, Some("it is too large".to_owned())] {
        let mut world = World::running(2, json!({}));
        world.gates.has_dependents = true;
        let has_failed = refused.is_some();
        (world.picture.snapshot_waits, world.picture.refused) = (true, refused);
        let lag = world.plan().1.lag.unwrap();
        assert_eq!((lag.is_unknown, lag.has_failed), (true, has_failed));
    }
}
