//! What holds a cluster back, and what tells dependent placements to wait.

use std::cell::RefCell;

use serde_json::json;
use windlass_api::names::master_snapshot;

use super::super::overrides::{cro, rule};
use super::world::{World, frozen, pick};
use crate::planner::cluster::admission::Admission;
use crate::planner::context::PlanContext;
use crate::planner::desired::{Keeper, Turn, VersionRules};
use crate::planner::draft::PlanDraft;
use crate::planner::entry::execute_steps;
use crate::planner::gates::hold::{DependencyUpgrade, RolloutChange, RolloutHold};
use crate::planner::gates::windows::WindowStates;
use crate::planner::observed_state::ObservedState;
use crate::planner::steps::{PlannerStep, STEPS};
use crate::record::Labels;

fn hold_e<'a>(_: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    let hold = RolloutHold::Dependency("for the new rule".to_owned());
    draft.clusters.get_mut("e").unwrap().holds.push(hold);
}

#[test]
fn a_step_that_adds_a_hold_keeps_every_rollout_from_the_cluster() {
    let mut with_rule: Vec<PlannerStep> = STEPS.concat();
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
        let updated = |steps: &[&[PlannerStep]]| {
            let plan = execute_steps(&without_class(&world), steps);
            plan.bindings.replace.len()
        };
        assert_eq!(
            (updated(STEPS), updated(&[&with_rule])),
            (1, 0),
            "{strategy}"
        );
    }
}

fn without_class(world: &World) -> ObservedState {
    ObservedState {
        class: None,
        ..world.observed.clone()
    }
}

thread_local! {
    /// A step is a plain function, so it can't capture its hold.
    static HOLD: RefCell<Option<RolloutHold>> = const { RefCell::new(None) };
}

fn hold_d<'a>(_: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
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
    let window = WindowStates::new(&world.observed).hold_for_cluster("d", &Labels::new());
    let upgrade = DependencyUpgrade {
        dependency: "db".to_owned(),
        has_failed: false,
    };
    let mut steps = STEPS.concat();
    steps.insert(2, hold_d);
    for hold in [
        RolloutHold::ClassProblem,
        RolloutHold::DependencyProblem,
        RolloutHold::Paused,
        RolloutHold::ClusterPaused(Default::default()),
        window.unwrap(),
        RolloutHold::TimeZone("a zone".to_owned()),
        RolloutHold::Dependency("for db".to_owned()),
        RolloutHold::Upgrade(upgrade),
        RolloutHold::Rejected,
        RolloutHold::Settling,
        RolloutHold::Overrides,
        RolloutHold::Move,
        RolloutHold::FirstTry,
        RolloutHold::Turn,
        RolloutHold::Stage,
        RolloutHold::Count,
    ] {
        // A new variant also belongs in the list above.
        let expected = match hold {
            RolloutHold::ClassProblem
            | RolloutHold::DependencyProblem
            | RolloutHold::Paused
            | RolloutHold::FirstTry => "",
            RolloutHold::ClusterPaused(_)
            | RolloutHold::Window(_)
            | RolloutHold::TimeZone(_)
            | RolloutHold::Dependency(_)
            | RolloutHold::Upgrade(_) => "e",
            RolloutHold::Rejected
            | RolloutHold::Settling
            | RolloutHold::Overrides
            | RolloutHold::Move
            | RolloutHold::Turn
            | RolloutHold::Stage
            | RolloutHold::Count => "d",
        };
        HOLD.set(Some(hold.clone()));
        let plan = execute_steps(&without_class(&world), &[&steps]);
        let written = plan.bindings.replace.iter().map(|it| &it.spec);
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
    world.observed.has_dependents = true;
    let behind = |world: &mut World| {
        let lag = world.plan().lag.unwrap();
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
        world.observed.has_dependents = true;
        let has_failed = refused.is_some();
        (world.observed.snapshot_waits, world.observed.refused) = (true, refused);
        let lag = world.plan().lag.unwrap();
        assert_eq!((lag.is_unknown, lag.has_failed), (true, has_failed));
    }
}

/// Cluster e has run index 0, and runs 1. Index 2 has never left the hub.
fn ask_for_each_shortcut<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    let (admission, cluster) = (
        Admission::new(context),
        &*draft.clusters.get_mut("e").unwrap(),
    );
    for (asked, expected) in [
        (RolloutChange::Rollback, [true, true, false]),
        (RolloutChange::Revert, [true, true, false]),
        (RolloutChange::Settings, [false, true, false]),
        (RolloutChange::Update, [false; 3]),
        (RolloutChange::CatchUp, [false; 3]),
    ] {
        let admitted = [0, 1, 2].map(|index| {
            let snapshot = master_snapshot(&context.observed.key().name, index);
            let version = context
                .versions
                .with_current_settings(&snapshot, &cluster.spec());
            admission.admit(cluster, version, asked).is_ok()
        });
        assert_eq!(admitted, expected, "{asked:?}");
    }
}

#[test]
fn a_shortcut_passes_a_freeze_only_with_its_proof() {
    let mut world = World::running(1, json!({}));
    world.edit();
    world.converge();
    world.set_class(frozen());
    world.edit();
    world.converge();
    assert_eq!(world.copies(), "e1");
    let mut steps = STEPS.concat();
    steps.push(ask_for_each_shortcut);
    drop(execute_steps(&world.observed, &[&steps]));
}

/// Cluster d has index 1 with the override `both-0`, and e has index 0. Index 2 and `both-1` have never left the hub.
fn ask_to_follow<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    let (rules, cluster) = (
        VersionRules::new(context),
        draft.clusters.get_mut("e").unwrap(),
    );
    let stored = context.stored.iter().find(|it| it.cluster == "d").unwrap();
    let dependency = RolloutHold::Dependency("for db".to_owned());
    for (is_settled, hold, expected) in [
        (true, RolloutHold::Paused, true),
        (false, RolloutHold::Paused, false),
        (true, RolloutHold::ClassProblem, false),
        (true, RolloutHold::TimeZone(String::new()), false),
        (true, dependency, false),
    ] {
        (cluster.holds, cluster.update) = (vec![hold.clone()], None);
        rules.apply(cluster, Turn::FailedOver(Keeper { stored, is_settled }));
        let given = cluster.update.as_ref().map(|it| it.permit.version());
        assert_eq!(given.is_some(), expected, "{hold:?}");
        if let Some(given) = given {
            assert_eq!(given.snapshot, master_snapshot("web", 1));
            assert_eq!(given.overrides.cluster, Some(vec!["both-0".to_owned()]));
        }
    }
}

#[test]
fn a_copy_follows_during_a_pause_only_with_the_version_and_overrides_of_another() {
    let mut world = World::running(2, json!({}));
    let both = |name: &str| cro(name, &[rule(&["d", "e"], name)]);
    world.set_overrides(&[both("both-0")]);
    world.converge();
    world.edit();
    world.settle();
    world.set_class(frozen());
    world.set_overrides(&[both("both-1")]);
    world.edit();
    world.converge();
    assert_eq!(world.copies(), "d1 e0");
    let mut steps = STEPS.concat();
    steps.push(ask_to_follow);
    drop(execute_steps(&world.observed, &[&steps]));
}
