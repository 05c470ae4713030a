//! The steps of a plan. A new rule about rollouts is one more entry in [`STEPS`].
//!
//! A step reads the [`Context`], and refines the values of the clusters in the [`Draft`]. It never builds a binding.

use super::context::Context;
use super::draft::Draft;
use super::{
    auto_run, decisions, division, evictions, holds, lag, moves, rolling, runs, scheduling,
};

pub(crate) type Step = for<'a> fn(&'a Context<'a>, &mut Draft<'a>);

/// The steps in their order, in two parts.
pub(crate) const STEPS: &[&[Step]] = &[
    &[
        // Selects and deselects clusters.
        scheduling::assign_roles,
        // Notes what would hold a change back. Later steps ask `ClusterPlan::may`.
        holds::note,
        // Fails over, returns and rebalances: adds copies, sets them aside, and removes them.
        moves::decide,
        // Under strategy RollingUpdate, gives clusters the latest version, and removes deselected ones.
        rolling::update,
    ],
    &[
        // Does the same for the next step of each update run.
        runs::advance,
        // Asks for automatic runs, and gives new clusters the last version that succeeded.
        auto_run::decide,
        // Records and reports what people have decided with commands.
        decisions::record,
        // Tells the placements that depend on this one which clusters lack its latest version.
        lag::note,
        // Marks the copies whose replicas must move before their eviction.
        evictions::mark,
        // Gives each cluster its share of the replicas. That depends on its role and version, so it comes late.
        division::divide,
        // Corrects the report of a failover that has not worked.
        moves::verify,
    ],
];

/// The first part, which chooses clusters and rolls out without update runs. A released wrapper and the first round of
/// a forecast use only this.
pub(crate) const ROLLOUT: &[&[Step]] = &[STEPS[0]];
