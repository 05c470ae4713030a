//! What divided replicas mean for `windlass wait`. Scaling makes no snapshot and changes no generation of the
//! placement, so only the counts on the bindings show whether the hub has seen it.

use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::registry::condition_types::REPLICAS_DIVIDED;
use windlass_api::scoped::Placement;
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::record::{FAILED_OVER, shares_of};
use windlass_plan::workloads::{Workload, Workloads};
use windlass_views::placement::condition;

/// Whether the division needs a user's action.
pub(crate) fn is_stalled_by_division(placement: &Placement, found: &Readiness) -> bool {
    let condition = condition(placement, REPLICAS_DIVIDED);
    found.state == State::Stalled && condition.is_some_and(|it| it.reason == found.reason)
}

/// A workload whose counts don't add up to its total. Unreachable clusters may keep more than their share.
pub(crate) fn find_count_mismatch<'a>(
    observed: &ObservedState,
    workloads: &'a Workloads,
) -> Option<&'a Workload> {
    let bindings = observed.bindings.iter();
    let bindings = bindings.filter(|binding| binding.metadata.deletion_timestamp.is_none());
    let records = Vec::from_iter(bindings.filter_map(|binding| {
        let may_keep =
            FAILED_OVER.is_set(binding) || observed.is_unknown(&binding.spec.target_cluster);
        Some((shares_of(binding)?, may_keep))
    }));
    workloads.divided.iter().find(|workload| {
        let (mut least, mut most) = (0, 0);
        for (shares, may_keep) in &records {
            let count = shares.workloads.get(&workload.key).map_or(0, |it| it.count);
            most += u64::from(count);
            least += if *may_keep { 0 } else { u64::from(count) };
        }
        !(least..=most).contains(&u64::from(workload.total))
    })
}
