//! Divides the replicas of workloads among the bindings of a placement (docs/replicas.md).

use windlass_api::scoped::Binding;

use super::gates::division_report::DivisionReport;
use super::gates::holds::Holds;
use super::writes::PlacementPlan;

/// Adds the replica counts to the bindings of a plan that is otherwise complete.
pub(super) fn plan(_holds: &Holds<'_>, _plan: &mut PlacementPlan) -> DivisionReport {
    DivisionReport::default()
}

/// Whether a binding that is to be removed must stay until other clusters have its replicas.
pub(super) fn keeps_replicas(_holds: &Holds<'_>, _binding: &Binding) -> bool {
    false
}
