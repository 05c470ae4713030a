//! Plans the snapshots, bindings, update runs and status of one placement.

pub mod bindings;
pub mod plan;
pub mod runs;
mod source;

use std::borrow::Cow;

use crate::planner::observed_state::ObservedState;

/// The plans of a rollout alone have always ignored that the selection is unknown.
fn selected(observed: &ObservedState) -> Cow<'_, ObservedState> {
    let mut observed = Cow::Borrowed(observed);
    if observed.unselected.is_some() {
        observed.to_mut().unselected = None;
    }
    observed
}

/// Which evictions of a placement can be carried out now, and what is reported for the others.
pub mod evictions {
    pub use crate::planner::evictions::{
        is_final, of_missing, plan as plan_gated, verdicts as plan,
    };
}

/// What the gates of a placement would do with a change.
pub mod forecast {
    pub use super::source::{gates, settle};
    pub use crate::planner::forecast::{
        Check, ClosedWindow, Forecast, NewClusters, Notice, Run, Settled, Stage, UsedClass,
        Waiting, add_snapshots, can_move, next_opening,
    };
    use crate::planner::gates::Gates;
    use crate::planner::observed_state::ObservedState;
    use crate::planner::output::PlacementPlan;
    use crate::planner::steps::ROLLOUT;
    use crate::planner::{PlannerInput, execute_steps};

    /// As [`super::plan::rollout`], with the placement's gates.
    #[must_use]
    pub fn rollout(observed: &ObservedState, gates: &Gates) -> PlacementPlan {
        let mut plan = execute_steps(
            &PlannerInput::new(&super::selected(observed), gates),
            ROLLOUT,
        )
        .placement;
        plan.policy.status = None;
        plan
    }
}

/// What a placement's class and dependencies add to its observed state and to its plan.
pub mod gates {
    pub use super::source::Source;
    pub use crate::planner::gates::{Due, GatePlan, Gates, check_name, is_rollback};
}

/// What the clusters of a placement ran earlier.
pub mod history {
    pub use crate::planner::history::{History, OVERRIDES_BEFORE, Ran, overrides_for};
}

/// Failover, failback, and rebalancing.
pub mod moves {
    pub use crate::planner::moves::rebalance;
}

/// Update runs and evictions of a placement that have not finished.
pub mod open {
    pub use crate::planner::open::{OpenEvictions, OpenRun};
}

/// What the scheduler has found about the clusters that a placement did not select.
pub mod other_clusters {
    pub use crate::planner::other_clusters::OtherClusters;
}

/// Everything that is known about a placement at one moment.
pub mod picture {
    pub use crate::planner::observed_state::{ObservedState as Picture, Writes};
}

/// The policy snapshots of a placement.
pub mod policy {
    pub use crate::planner::policy::{
        PolicyPlan, decided_generation, decisions, latest_index, plan, verdict,
    };
}

/// Deletion protection.
pub mod protection {
    pub use crate::planner::protection::{
        Protected, holds, holds_deselected, is_protected, level, manifests, missing, protects_all,
    };
}

/// When a placement is ready.
pub mod readiness {
    pub use crate::planner::readiness::{SNAPSHOT_REJECTED, of};
}

/// The status of a placement.
pub mod status {
    pub use crate::planner::status::{
        Outcome, contents_shown, pause_after, roll_up, selected_before, standing,
    };
}

/// The copy of a placement's status in its namespace.
pub mod status_copy {
    use windlass_api::scoped::Placement;

    pub use crate::planner::status_copy::{Target, content, problem, target};

    /// The former name of [`problem`].
    #[deprecated(note = "use `problem`")]
    #[must_use]
    pub fn trouble(placement: &Placement, copied: Option<&str>) -> Option<String> {
        problem(placement, copied)
    }
}

/// Whether the version that is on the hub has had its automatic run.
pub mod tried {
    pub use crate::planner::tried::is_latest_tried;
}

/// The resource snapshots of a placement.
pub mod versions {
    pub use crate::planner::resource_snapshots::{SnapshotPlan, plan};
}

/// What a deletion waits for.
pub mod waiting {
    use windlass_api::scoped::Binding;

    pub use crate::planner::waiting::{wait_reason, waiting};

    /// The former name of [`wait_reason`].
    #[deprecated(note = "use `wait_reason`")]
    #[must_use]
    pub fn trouble(binding: &Binding) -> Option<&str> {
        wait_reason(binding)
    }
}
