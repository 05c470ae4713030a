//! The update runs of a placement: the next step of each, and what it changes in bindings.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::scoped::{ApprovalRequest, Binding, UpdateRun, UpdateStrategy};
use windlass_rollout::run::{Init, RunBinding, RunPlan};

use crate::overrides::resolved::{Lists, Resolved};
use crate::planner::PlannerInput;
use crate::planner::bindings::BindingPlan;
pub use crate::planner::bindings::on;
use crate::planner::cluster::ClusterPlans;
use crate::planner::context::PlanContext;
use crate::planner::gates::Gates;
pub use crate::planner::output::{RunStep, RunsPlan, sooner};
pub use crate::planner::runs::{
    RunFacts, ended, first_unmet_condition, grace, hold, is_initialized_by, members, named_index,
    request, unfit, unfulfilled, unknown_strategy, unresolved, wants_latest, with_labels,
};
use crate::planner::runs::{RunPlanner, plan_run_steps, to_run_binding};
use crate::record::{OVERRIDES_MAY, UPDATE_RUN};

/// Calls `what` with the context of a placement that has no gates.
fn in_context<'a, T>(facts: &RunFacts<'a>, what: impl FnOnce(&PlanContext<'a>) -> T) -> T {
    static NONE: std::sync::LazyLock<Gates> = std::sync::LazyLock::new(Gates::default);
    let input = PlannerInput::new(facts.picture, &NONE);
    what(&PlanContext::with_observed_state(
        &input,
        facts.picture,
        facts.latest,
        "",
    ))
}

/// The next step of every run of a placement.
#[must_use]
pub fn plan(facts: &RunFacts<'_>) -> RunsPlan {
    in_context(facts, |context| {
        plan_run_steps(&RunPlanner::new(context, facts), &ClusterPlans::of(context))
    })
}

/// The bindings in the form that runs need.
#[must_use]
pub fn bindings_for_runs<'a>(facts: &RunFacts<'a>) -> Vec<RunBinding<'a>> {
    in_context(facts, |context| {
        context
            .stored
            .iter()
            .map(|it| to_run_binding(context, it))
            .collect()
    })
}

/// The bindings and clusters of a placement, in the form that its runs need.
pub struct Views<'a>(&'a RunFacts<'a>);

impl<'a> Views<'a> {
    /// The views for all runs of a placement.
    #[must_use]
    pub const fn of(facts: &'a RunFacts<'a>) -> Self {
        Self(facts)
    }

    /// Initializes a run, or says what it waits for. `overrides` apply to the snapshot that it rolls out.
    #[must_use]
    pub fn initialize(
        &self,
        run: &UpdateRun,
        strategy: Option<&UpdateStrategy>,
        overrides: &Resolved,
    ) -> Init {
        in_context(self.0, |context| {
            RunPlanner::new(context, self.0).initialize(run, strategy, overrides)
        })
    }

    /// The next step of a run.
    #[must_use]
    pub fn advance(
        &self,
        run: &UpdateRun,
        requests: &[Arc<ApprovalRequest>],
        superseded_by: Option<&str>,
    ) -> RunPlan {
        in_context(self.0, |context| {
            RunPlanner::new(context, self.0).advance(
                &ClusterPlans::of(context),
                run,
                requests,
                superseded_by,
            )
        })
    }
}

/// The override snapshots that a binding to a cluster refers to.
#[must_use]
pub fn lists(overrides: &Resolved, cluster: &str) -> Lists {
    overrides.lists(&on(cluster))
}

/// Adds the changes that a run makes to the bindings that are written.
pub fn apply(
    plan: &mut BindingPlan,
    bindings: &[Arc<Binding>],
    run: &UpdateRun,
    decided: &RunPlan,
) {
    let live: HashMap<_, _> = bindings.iter().map(|it| (it.name_any(), it)).collect();
    let mut gone: HashSet<String> = plan.delete.iter().map(|it| it.name_any()).collect();
    let removed = decided
        .remove
        .iter()
        .filter(|name| gone.insert((*name).clone()));
    plan.delete
        .extend(removed.filter_map(|name| live.get(name).copied().cloned()));
    plan.replace.retain(|it| !gone.contains(&it.name_any()));
    let known = plan.replace.iter().enumerate();
    let mut positions: HashMap<_, _> = known.map(|(at, it)| (it.name_any(), at)).collect();
    for change in decided
        .moves
        .iter()
        .filter(|it| !gone.contains(&it.binding))
    {
        let Some(binding) = live.get(&change.binding) else {
            continue;
        };
        let at = *positions.entry(change.binding.clone()).or_insert_with(|| {
            plan.replace.push(Binding::clone(binding));
            plan.replace.len() - 1
        });
        let next = &mut plan.replace[at];
        change.target.set(&mut next.spec);
        OVERRIDES_MAY.set(next, None);
        UPDATE_RUN.set(next, Some(&run.uid().unwrap_or_default()));
    }
}
