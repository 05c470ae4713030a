//! Lets a second copy count as a cluster of its own, if the policy asks for more clusters than the scheduler finds.
//!
//! No timer and no run delays that. It removes nothing, and the run that would end a stuck move waits for N clusters.

use std::collections::BTreeSet;

use windlass_scheduler::Schedule;

use super::MoveDecisions;
use super::failover::remaining_active_clusters;
use super::scheduled_copy::{ClusterCopy, ScheduledCopy, active_run_name};
use crate::move_plan::Phase;
use crate::planner::context::PlanContext;
use crate::planner::scheduled_copies::has_topology_spread;
use crate::planner::scheduling::{
    existing_binding_for, mark_unschedulable, schedule_with_policy, views_for_selection,
};

/// Takes one replacement out of a scheduled copy that has two healthy clusters. The next plan sees if that was enough.
pub(super) fn promote_extra_copy(
    context: &PlanContext<'_>,
    scheduled_copies: &mut [ScheduledCopy<'_, '_>],
    schedule: &Schedule,
    moves: &mut MoveDecisions,
) {
    if schedule.fulfilled {
        return;
    }
    let counted = remaining_active_clusters(schedule, scheduled_copies, &[]);
    let spare = scheduled_copies.iter_mut().find_map(|it| {
        let at = find_spare_copy(context, it, &counted)?;
        Some(it.copies.remove(at))
    });
    let Some(mut copy) = spare else {
        return;
    };
    if let Some(reason) = copy.move_reason().filter(|_| copy.is_pending_replacement()) {
        let message = format!(
            "The copy on cluster {} no longer replaces another one, because the policy needs both",
            copy.name
        );
        moves.add_step(copy.new_move_step(Phase::Cancelled, reason, None, message));
    }
    // The marks of a failover stay, so that divided replicas return only after `returnAfter`.
    copy.record.promote_to_original();
    copy.record.moves_to = None;
    // The rollback of a run finds the copy by this record.
    if active_run_name(context).is_none() {
        copy.record.stage_of = None;
    }
    moves.requeue_at(context.observed.now);
}

/// The position of a replacement that its scheduled copy can do without. `counted` has one cluster of each.
fn find_spare_copy(
    context: &PlanContext<'_>,
    scheduled_copy: &ScheduledCopy<'_, '_>,
    counted: &BTreeSet<&str>,
) -> Option<usize> {
    let can_stay = |it: &ClusterCopy<'_, '_>| {
        scheduled_copy.added.is_none()
            && it.is_healthy()
            && it.role.is_selected()
            && !it.is_evicting()
    };
    let copies = &scheduled_copy.copies;
    let is_spare = |spare: &ClusterCopy<'_, '_>| {
        let mut others = copies
            .iter()
            .filter(|it| it.name != spare.name && can_stay(it));
        others.any(|other| {
            let rest = counted
                .iter()
                .copied()
                .filter(|it| scheduled_copy.find(it).is_none());
            !has_topology_spread(context.observed)
                || fits_policy(
                    context,
                    &Vec::from_iter(rest.chain([other.name])),
                    spare.name,
                )
        })
    };
    copies
        .iter()
        .rposition(|it| it.name != scheduled_copy.original && can_stay(it) && is_spare(it))
}

/// Whether the scheduler would keep a cluster in addition to those that stay.
fn fits_policy(context: &PlanContext<'_>, staying: &[&str], cluster: &str) -> bool {
    let observed = context.observed;
    let mut views = views_for_selection(observed);
    let others = views.iter_mut().filter(|it| it.name != cluster);
    others.for_each(mark_unschedulable);
    let fixed = staying.iter().map(|it| existing_binding_for(it, true));
    let existing = Vec::from_iter(fixed.chain([existing_binding_for(cluster, false)]));
    let result = schedule_with_policy(observed, observed.policy(), &views, &existing);
    result.selected.iter().any(|it| it.cluster_name == cluster)
}
