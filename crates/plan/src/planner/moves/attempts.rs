//! Replacements that don't become available. The hub gives such a copy up, and tries the next cluster.
//!
//! A copy is given up with the same mark as a lost one, once it has a successor. It stays until another copy is
//! available, because it may still be the first.

use std::collections::BTreeSet;

use jiff::Timestamp;
use windlass_api::moves::{MoveReason, Replacement};
use windlass_status::duration;
use windlass_status::duration::saturating_add;

use super::MoveDecisions;
use super::scheduled_copy::ClusterCopy;
use crate::binding_status::replicas::is_unschedulable;
use crate::planner::context::PlanContext;

/// The most bindings of a scheduled copy. An app that can run nowhere must not spread over the fleet, and no move
/// removes a binding with volumes.
pub(super) const fn max_copies(record: &Replacement) -> usize {
    if record.has_volumes { 3 } else { 10 }
}

/// When a new copy must be available; none without failover settings.
pub(super) fn availability_deadline(
    context: &PlanContext<'_>,
    copy: &ClusterCopy<'_, '_>,
) -> Option<Timestamp> {
    Some(saturating_add(
        copy.record.tried_since?,
        context.failover_settings()?.timeout,
    ))
}

/// Why a replacement on a cluster that answers does not work, as the end of a sentence about that cluster. The binding
/// of a rebalance or an eviction may take its time, unless another one of its scheduled copy is lost.
pub(super) fn replacement_failure_message(
    context: &PlanContext<'_>,
    lost: &BTreeSet<&str>,
    copy: &ClusterCopy<'_, '_>,
    moves: &mut MoveDecisions,
) -> Option<String> {
    let is_needed = copy.move_reason() == Some(MoveReason::Failover)
        || !lost.is_empty()
        || copy.is_failed_over();
    let is_trying = copy.is_pending_replacement()
        && is_needed
        && copy.has_version()
        && copy.record.tried_since.is_some();
    let settings = context
        .failover_settings()
        .filter(|_| is_trying && copy.can_be_tried() && !copy.is_evicting())?;
    if !copy.is_healthy() {
        return Some("has no ready node".to_owned());
    } else if is_unschedulable(copy.stored.binding) {
        return Some("can't schedule the Pods".to_owned());
    } else if copy.is_failed_over() {
        return Some("has not become available".to_owned());
    }
    // A copy whose objects can't be tracked only waits for a period.
    let at = availability_deadline(context, copy)
        .filter(|_| !copy.stored.has_been_available(context.observed))?;
    if at > context.observed.now {
        moves.requeue_at(at);
        return None;
    }
    // After a restart, the stored status may be outdated.
    (!context.observed.is_unknown(copy.name)).then(|| {
        format!(
            "has not become available within {}",
            duration::show(settings.timeout)
        )
    })
}
