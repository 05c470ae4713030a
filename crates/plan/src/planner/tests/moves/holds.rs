//! A rule that is one more step in the list.

use serde_json::json;

use super::world::{World, frozen, pick};
use crate::planner::context::Context;
use crate::planner::draft::Draft;
use crate::planner::gates::Gates;
use crate::planner::gates::hold::Hold;
use crate::planner::steps::{STEPS, Step};
use crate::planner::{Input, decide};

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
            let plan = decide(Input::new(&world.picture, &gates), steps);
            plan.placement.bindings.replace.len()
        };
        assert_eq!(
            (updated(STEPS), updated(&[&with_rule])),
            (1, 0),
            "{strategy}"
        );
    }
}
