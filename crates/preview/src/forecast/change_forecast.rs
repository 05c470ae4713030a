//! How a change would proceed: the rollout, the next steps of update runs, the gates, and the status at the end.

use windlass_api::Condition;
use windlass_plan::planner::forecast::{self, Forecast};
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::planner::output::PlacementPlan;
use windlass_scheduler::Schedule;

use super::HubState;
use super::division::{self, ReplicaCountsByCluster};
use super::gates::GateState;
use super::moves::{self, Moves};
use super::runs::{self, RunStep};
use super::simulate::{self, Broken, Rollout};

/// The parts of a preview that gates can change.
pub(super) struct ChangeForecast {
    pub rollout: Rollout,
    pub update_runs: Vec<RunStep>,
    /// The placement's conditions after the rollout, if every cluster becomes ready. Update runs don't advance.
    pub conditions: Vec<Condition>,
    pub forecast: Forecast,
    pub moves: Moves,
    /// The selected clusters and their shares of replicas at the end, if the placement can move.
    pub end: Option<(Schedule, ReplicaCountsByCluster)>,
}

impl ChangeForecast {
    pub(super) fn of(live: &HubState, broken: &Broken, source: &GateState) -> Self {
        let observed = source.observe(live);
        let ended = simulate::simulate_gated_rollout(&observed, broken);
        let moves = Moves {
            replicas: moves::replica_changes(
                &live.picture.bindings,
                &ended.observed.bindings,
                &ended.observed.unreachable,
            ),
            moves: ended.moves,
        };
        let next = forecast::settle(live.picture.clone(), source);
        let end = forecast::settle(state_without_runs(ended.observed), source);
        // A run starts from the present state. A rolling update continues until a gate stops it.
        let decisive = if observed.uses_runs() { &next } else { &end };
        Self {
            rollout: ended.rollout,
            moves,
            end: forecast::can_move(&observed).then(|| {
                let (observed, plan) = (&end.observed, &end.plan);
                let bindings = plan.bindings.after(&observed.bindings, observed.now);
                (
                    plan.schedule.clone(),
                    division::current_replica_counts(&bindings),
                )
            }),
            update_runs: runs::next_run_steps(&next.observed, &next.plan.runs),
            conditions: planned_conditions(&end.plan),
            forecast: decisive.forecast(),
        }
    }
}

fn state_without_runs(mut observed: ObservedState) -> ObservedState {
    observed.runs.clear();
    observed
}

fn planned_conditions(plan: &PlacementPlan) -> Vec<Condition> {
    let conditions = plan.status.as_ref().and_then(|it| it.conditions.clone());
    conditions.unwrap_or_default()
}
