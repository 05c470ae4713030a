//! Records in the status what the class holds back, so that removing the class releases nothing. An annotation would
//! not do: a tool that replaces the placement drops it together with the name of the class.

use jiff::SignedDuration;
use windlass_api::class::{GateReason, class_of};
use windlass_api::placement::GatedRollout;
use windlass_gates::Class;

use super::cluster::ClusterPlan;
use super::context::PlanContext;
use super::draft::PlanDraft;
use super::gates::report::GateNote;
use super::output::sooner;

/// When to plan again after the record has ended. The hub's own status triggers no plan.
const AFTER_STATUS: SignedDuration = SignedDuration::from_secs(1);

/// Call this when the gates that clusters wait for are known.
pub(super) fn record_gated_rollout(context: &PlanContext<'_>, draft: &mut PlanDraft<'_>) {
    let observed = context.observed;
    if observed.class.is_none() && observed.gated == GatedRollout::default() {
        return;
    }
    let next = GatedRollout {
        version_for_runs: version_for_runs(context, draft),
        waiting_version: waiting_version(context, draft),
        waiting_run: waiting_run(context, draft),
    };
    let had_runs = observed.gated.version_for_runs.is_some();
    if had_runs && next.version_for_runs.is_none() && !observed.status_waits {
        let again = observed.now.checked_add(AFTER_STATUS).ok();
        draft.plan.recheck_at = sooner(draft.plan.recheck_at, again);
    }
    let lacks_run = observed.auto_run_settings().is_none()
        && observed.class_problem().is_none()
        && observed.runs.is_empty()
        && context.is_latest_known();
    if next.version_for_runs.is_some() && lacks_run {
        draft.plan.report.auto_run = Some(lacking_run_note(context));
    }
    draft.plan.report.gated = Some(next).filter(|it| *it != GatedRollout::default());
}

fn version_for_runs(context: &PlanContext<'_>, draft: &PlanDraft<'_>) -> Option<String> {
    let observed = context.observed;
    let known = observed.gated.version_for_runs.as_ref();
    let is_unfinished = || {
        observed.class_problem().is_some()
            || !observed.runs.is_empty()
            || may_lack_latest(context, draft)
    };
    let needs_runs = observed.auto_run_settings().is_some() || known.is_some() && is_unfinished();
    (needs_runs && !observed.placement.has_external_strategy()).then(|| latest_hash(context, known))
}

fn waiting_version(context: &PlanContext<'_>, draft: &PlanDraft<'_>) -> Option<String> {
    let (observed, held) = (context.observed, &draft.plan.report.held);
    let known = observed.gated.waiting_version.as_ref();
    if observed.uses_runs() {
        return None;
    }
    if !context.is_latest_known() {
        return known.cloned();
    }
    let is_closed = observed.class_problem().is_some()
        || held.by_window.is_some()
        || held.by_time_zone.is_some();
    (is_closed && may_lack_latest(context, draft)).then(|| latest_hash(context, known))
}

fn waiting_run(context: &PlanContext<'_>, draft: &PlanDraft<'_>) -> Option<String> {
    let observed = context.observed;
    let has_gates = observed.class_problem().is_some()
        || observed.has_windows()
        || observed.class().is_some_and(Class::has_deciding_checks);
    let active = draft.plan.runs.rolling.clone().filter(|_| has_gates)?;
    // Whoever starts a run after the removal has opened the gate.
    let applies = class_of(&*observed.placement).is_some()
        || observed.gated.waiting_run.as_ref() == Some(&active);
    applies.then_some(active)
}

/// `known` stays while a change has no version yet.
fn latest_hash(context: &PlanContext<'_>, known: Option<&String>) -> String {
    let kept = known.filter(|_| !context.is_latest_known());
    kept.unwrap_or(&context.latest_version().hash).clone()
}

fn may_lack_latest(context: &PlanContext<'_>, draft: &PlanDraft<'_>) -> bool {
    let lacks_it = |cluster: &ClusterPlan<'_>| {
        let latest = context.versions.latest(&cluster.spec());
        let has = cluster.version_before_plan();
        cluster.role.is_selected() && !has.is_some_and(|it| it.has_content_of(&latest))
    };
    !context.is_latest_known() || draft.clusters.iter().any(lacks_it)
}

fn lacking_run_note(context: &PlanContext<'_>) -> GateNote {
    let message = format!(
        "Version {} needs an update run, but the placement no longer has a class with autoRun; name one, change \
         the objects, or start a run: windlass run retry {}",
        context.latest.index,
        context.observed.key()
    );
    GateNote::new(GateReason::VersionNotRolledOut, &message)
}
