//! The steps of a plan. A new rule about rollouts is one more entry in [`STEPS`].
//!
//! A step reads the [`PlanContext`], and refines the values of the clusters in the [`PlanDraft`]. It never builds a
//! binding.

use super::context::PlanContext;
use super::draft::PlanDraft;
use super::{
    auto_run, decisions, division, evictions, found, holds, lag, last_copy, moves, paused_clusters,
    recording, rolling, runs, scheduling,
};

pub(crate) type PlannerStep = for<'a> fn(&'a PlanContext<'a>, &mut PlanDraft<'a>);

/// The steps in their order, in two parts.
pub(crate) const STEPS: &[&[PlannerStep]] = &[
    &[
        // Selects and deselects clusters.
        scheduling::assign_roles,
        // Notes what would hold a change back. Later steps ask `VersionRules`, or `ClusterPlan::request_change`.
        holds::add_cluster_holds,
        // Fails over, returns and rebalances: adds copies, sets them aside, and removes them.
        moves::plan_moves,
        // Gives a binding the version that its cluster already runs.
        found::restore_records,
        // Notes the deselected copy that serves until its replacement is available.
        last_copy::hold_last_copy,
        // Under strategy RollingUpdate, gives clusters the latest version, and removes deselected ones.
        rolling::advance_rolling_update,
    ],
    &[
        // Does the same for the next step of each update run.
        runs::advance_runs,
        // Gives clusters the target that they have missed.
        paused_clusters::catch_up_after_pause,
        // Writes down what these steps have done to versions.
        recording::record_versions,
        // Asks for automatic runs, and gives new clusters the last version that has passed their stage.
        auto_run::plan_auto_run,
        // Asks for the write of the ledger.
        recording::store_ledger,
        // Records and reports what people have decided with commands.
        decisions::record_user_decisions,
        // Tells the placements that depend on this one which clusters lack its latest version.
        lag::report_lag_to_dependents,
        // Marks the copies that must be replaced before their eviction.
        evictions::mark_evicting_clusters,
        // Gives each cluster its share of the replicas. That depends on its role and version, so it comes late.
        division::divide_replicas,
        // Corrects the report of a failover that has not worked.
        moves::verify_failovers,
        // Notes what progress counts towards during a rollback, or a run of an earlier index.
        decisions::target::report_current_target,
    ],
];

/// The first part, which chooses clusters and rolls out without update runs. The first round of a forecast uses
/// only this.
pub(crate) const ROLLOUT: &[&[PlannerStep]] = &[STEPS[0]];
