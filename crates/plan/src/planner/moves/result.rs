//! Checks whether a failover has worked, by what the clusters report.

use windlass_api::health::{Cause, unhealthy_state};
use windlass_api::moves::{MoveCondition, MoveState};
use windlass_api::registry::condition_types::REPLICAS_DIVIDED;

use crate::planner::context::PlanContext;
use crate::planner::draft::PlanDraft;
use crate::planner::replicas;
use crate::planner::stored::StoredBinding;

/// Whether the healthy clusters that have not failed over have all divided replicas available.
pub(super) fn are_replicas_covered(context: &PlanContext<'_>) -> bool {
    let working = context.stored.iter().filter(|it| {
        it.record.failed_over.is_none() && !it.is_deleting() && context.is_healthy(it.cluster)
    });
    let mut all = replicas::workloads_to_divide(context.observed)
        .into_iter()
        .flat_map(|it| &it.divided);
    all.all(|workload| {
        // A cluster whose version does not divide the workload yet has no part in this.
        let counts = working
            .clone()
            .filter_map(|it| it.available_replicas(context.observed, &workload.key));
        let has_share = |it: &StoredBinding<'_>| {
            it.record
                .shares()
                .is_some_and(|it| it.workloads.contains_key(&workload.key))
        };
        counts.map(u64::from).sum::<u64>() >= workload.total.into()
            || !context.stored.iter().any(has_share)
    })
}

/// Reports replicas that no cluster can take over, and an app that no cluster serves.
pub(in crate::planner) fn verify_failovers<'a>(
    context: &'a PlanContext<'a>,
    draft: &mut PlanDraft<'a>,
) {
    let report = &mut draft.plan.report;
    if context.failover_settings().is_none() || !report.moves.has_condition(MoveCondition::Failover)
    {
        return;
    }
    let mut clusters = draft.clusters.iter();
    if clusters.any(|it| it.has_binding_after_plan() && it.record.failed_over.is_some()) {
        for (workload, missing) in &report.division.missing {
            let sentence = format!(
                "No other cluster can run {missing} of the replicas of {workload}; see the condition {REPLICAS_DIVIDED}"
            );
            report
                .moves
                .add_message(MoveCondition::Failover, MoveState::NoCandidate, sentence);
        }
    }
    let answers = |it: &&StoredBinding<'_>| {
        context
            .member(it.cluster)
            .is_some_and(|it| unhealthy_state(it).is_none_or(|it| it.cause == Cause::Lost))
    };
    let mut copies = context
        .stored
        .iter()
        .filter(|it| !it.is_deleting())
        .filter(answers);
    let divided = replicas::workloads_to_divide(context.observed).map_or(&[][..], |it| &it.divided);
    let is_scaled_to_zero = !divided.is_empty() && divided.iter().all(|it| it.total == 0);
    report.moves.serves_nothing =
        !is_scaled_to_zero && !copies.any(|it| it.serves_for_move(context.observed));
}
