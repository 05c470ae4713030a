//! The step that tells the placements that depend on this one which clusters lack its latest version.

use windlass_api::class::GateReason;
use windlass_api::conditions::RunCondition;
use windlass_api::run::RunState;
use windlass_api::scoped::UpdateRun;
use windlass_status::runs::{index_used, is};

use super::cluster::ClusterPlan;
use super::context::PlanContext;
use super::draft::PlanDraft;
use super::gates::automatic::is_catch_up;
use super::observed_state::RolloutLag;
use super::runs;
use super::stored::StoredBinding;
use crate::selection::error::SelectError;

pub(super) fn report_lag_to_dependents<'a>(
    context: &'a PlanContext<'a>,
    draft: &mut PlanDraft<'a>,
) {
    let observed = context.observed;
    if !observed.has_dependents {
        return;
    }
    let lag = match context.is_latest_known() {
        // Users may have applied a version that the hub can't store.
        false => RolloutLag {
            has_failed: observed.refused.is_some()
                || matches!(observed.unselected, Some(SelectError::User(_))),
            ..RolloutLag::unknown()
        },
        true => {
            // The plan's writes may or may not happen, so a cluster needs the version before and after them.
            let lacks_it = |cluster: &&ClusterPlan<'_>| {
                let latest = context.versions.latest(&cluster.spec());
                let both = [cluster.version_before_plan(), cluster.version_after_plan()];
                !both
                    .iter()
                    .all(|it| it.is_some_and(|it| it.has_content_of(&latest)))
            };
            let is_unproven = has_run_without_success(context, draft);
            let behind = draft
                .clusters
                .iter()
                .filter(|it| it.role.is_selected())
                .filter(|it| is_unproven || lacks_it(it));
            let unverified = runs::unverified_clusters(context, &draft.plan.runs);
            RolloutLag {
                is_unknown: false,
                clusters: behind
                    .map(|it| &*it.name)
                    .chain(unverified)
                    .map(str::to_owned)
                    .collect(),
                has_failed: has_failed(context, draft),
            }
        }
    };
    draft.plan.lag = Some(lag);
}

/// Whether the latest version has had its run, and has not succeeded. Clusters may keep it all the same.
fn has_run_without_success(context: &PlanContext<'_>, draft: &PlanDraft<'_>) -> bool {
    let observed = context.observed;
    if observed.auto_run_settings().is_none() {
        return observed.uses_runs() && has_failed(context, draft);
    }
    let is_attempt = |run: &UpdateRun| {
        !is_catch_up(run) && run.spec.state.unwrap_or_default() != RunState::Initialize
    };
    context.has_latest_had_run()
        && !context.is_latest_last_success()
        && !observed.runs.iter().any(|open| is_attempt(&open.run))
}

fn has_failed(context: &PlanContext<'_>, draft: &PlanDraft<'_>) -> bool {
    let observed = context.observed;
    if !observed.uses_runs() {
        let is_broken = |it: &StoredBinding<'_>| it.served.readiness.has_failed();
        return observed.rollback_target().is_some()
            || observed.is_latest_rejected
            || context
                .selected_bindings()
                .any(|it| is_broken(it) && context.has_latest_content(it));
    }
    if observed.auto_run_settings().is_some() {
        let note = draft.plan.report.auto_run.as_ref();
        return note.is_some_and(|it| it.reason == GateReason::VersionNotRolledOut);
    }
    let own = observed
        .all_runs
        .iter()
        .filter(|run| index_used(run) == Some(context.latest.index));
    let mut statuses = own.filter_map(|run| run.status.as_ref()).peekable();
    observed.runs.is_empty()
        && statuses.peek().is_some()
        && statuses.all(|it| !is(&it.conditions, RunCondition::Succeeded))
}
