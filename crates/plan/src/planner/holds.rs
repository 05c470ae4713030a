//! The step that notes what would hold back each cluster, and the report of what does.

use std::collections::HashSet;

use jiff::SignedDuration;
use windlass_api::binding::BindingState;
use windlass_api::class::GateReason;
use windlass_api::decisions::SkippableGate;
use windlass_gates::SETTLE_TIME;
use windlass_status::decisions::paused_condition;

use super::cluster::{ClusterPlan, ClusterPlans};
use super::context::PlanContext;
use super::desired::version_for_vacancy;
use super::draft::PlanDraft;
use super::evidence::Evidence;
use super::gates::hold::{BlockingGates, RolloutHold};
use super::gates::report::GateNote;
use super::observed_state::Due;
use super::output::{Missing, sooner};
use super::scheduled_copies;
use super::stored::StoredBinding;

pub(crate) fn add_cluster_holds<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    let observed = context.observed;
    let (skipped, is_settling) = match observed.uses_runs() {
        true => (Vec::new(), false),
        false => (
            skipped_gates(context),
            is_within_settle_time(context, draft),
        ),
    };
    let is_resuming = is_resuming(context, draft);
    draft.plan.report.keeps_pause = is_resuming;
    for cluster in draft.clusters.iter_mut() {
        let has_version = cluster.version_before_plan().is_some();
        cluster.holds = own_holds(context, cluster, has_version);
        cluster
            .holds
            .extend((is_settling && has_version).then_some(RolloutHold::Settling));
        cluster.holds.retain(|hold| !hold.is_skipped(&skipped));
        cluster
            .holds
            .extend(is_resuming.then_some(RolloutHold::Settling));
        // An update run waits for overrides before it starts.
        if !observed.uses_runs() && observed.overrides.waits(&cluster.spec()) {
            cluster.holds.push(RolloutHold::Overrides);
        }
    }
    if observed.fills_vacancies() {
        mark_lost_binding_successors(context, &mut draft.clusters);
    }
}

/// A pause for labels doesn't hold a removal, so it must not hide the gates that do.
fn own_holds(
    context: &PlanContext<'_>,
    cluster: &ClusterPlan<'_>,
    has_version: bool,
) -> Vec<RolloutHold> {
    let is_deselected = cluster.role.is_decided() && !cluster.role.is_selected();
    let gates = || context.gate_holds(&cluster.name, has_version);
    match context.cluster_pause(&cluster.name) {
        Some(pause) if pause.is_for_labels() && is_deselected => gates(),
        Some(pause) if pause.is_for_labels() && cluster.record.moves_to.is_some() => {
            [gates(), vec![RolloutHold::ClusterPaused(pause)]].concat()
        }
        _ => context.cluster_holds(&cluster.name, has_version),
    }
}

/// When to ask again whether the watches have caught up.
const LAG_RETRY: SignedDuration = SignedDuration::from_millis(200);

/// Whether a user has just resumed a rolling update, and the hub may not have stored the fix that came before that.
fn is_resuming(context: &PlanContext<'_>, draft: &mut PlanDraft<'_>) -> bool {
    let (observed, decided) = (context.observed, &context.observed.decided);
    let has_ended = !decided.is_paused() && paused_condition(&observed.placement).is_some();
    if !has_ended
        || observed.uses_runs()
        || observed.unselected.is_some()
        || observed.refused.is_some()
    {
        return false;
    }
    observed.snapshot_waits
        || observed.overrides.has_pending_snapshot()
        || !confirm_selection(context, draft)
}

/// Whether the API server confirms that the hub has seen all changes. If not, the hub asks, or asks again.
pub(super) fn confirm_selection(context: &PlanContext<'_>, draft: &mut PlanDraft<'_>) -> bool {
    let observed = context.observed;
    let is_current = observed.is_current.or(observed.skips_delay.then_some(true));
    match is_current {
        Some(true) => {}
        Some(false) => {
            let again = observed.now.checked_add(LAG_RETRY).ok();
            draft.plan.recheck_at = sooner(draft.plan.recheck_at, again);
        }
        None => drop(draft.plan.missing.get_or_insert(Missing::Current)),
    }
    is_current == Some(true)
}

/// The gates that the target of a rolling update passes: that of its rollback, or else the latest version.
fn skipped_gates(context: &PlanContext<'_>) -> Vec<SkippableGate> {
    let decided = &context.observed.decided;
    let target = || {
        context
            .observed
            .rollback_digest()
            .unwrap_or_else(|| context.latest_version().digest.clone())
    };
    let is_skipped = |gate: &SkippableGate| {
        decided.get(gate.skip_annotation()).is_some() && decided.skips_gate(*gate, &target())
    };
    SkippableGate::ALL.into_iter().filter(is_skipped).collect()
}

/// Whether a rolling update with dependencies has only just got its latest version.
fn is_within_settle_time(context: &PlanContext<'_>, draft: &mut PlanDraft<'_>) -> bool {
    let (observed, now) = (context.observed, context.observed.now);
    if observed.dependencies.is_none() || observed.skips_delay {
        return false;
    }
    let due = Due::for_digest(
        observed.due.as_ref(),
        context.latest_version().digest.clone(),
        now,
    );
    let end = due.settle_deadline(SETTLE_TIME).filter(|end| *end > now);
    draft.plan.due = Some(due);
    draft.plan.recheck_at = sooner(draft.plan.recheck_at, end);
    end.is_some()
}

/// Marks the new bindings that follow one that was evicted or deleted, or whose cluster leaves. They need no window
/// and no run. A lost binding has only one successor, so that a placement can't grow during a freeze.
fn mark_lost_binding_successors(context: &PlanContext<'_>, clusters: &mut ClusterPlans<'_>) {
    let (observed, stored) = (context.observed, context.stored.iter());
    let mut new = clusters
        .iter_mut()
        .filter(|it| it.stored.is_none())
        .peekable();
    if new.peek().is_none() {
        return;
    }
    let followed = stored.clone().filter_map(|it| it.record.lost_uid.as_ref());
    let followed: HashSet<&String> = followed.collect();
    let is_lost = |old: &&StoredBinding<'_>| {
        let (spec, uid) = (&old.binding.spec, old.binding.metadata.uid.as_ref());
        let ends = old.is_deleting() || context.is_leaving(old.cluster);
        (old.record.evicted.is_some() || ends && spec.state == BindingState::Bound)
            && old.version.is_some()
            && !uid.is_some_and(|uid| followed.contains(uid))
    };
    let (mut lost, evidence) = (
        Vec::from_iter(stored.filter(is_lost)),
        Evidence::new(context),
    );
    for cluster in new {
        let fits = |old: &&StoredBinding<'_>| {
            scheduled_copies::is_pick_n(observed) || old.cluster == cluster.name
        };
        if let Some(old) = lost.iter().position(fits).map(|at| lost.swap_remove(at)) {
            let served = version_for_vacancy(&evidence, old, &cluster.name);
            cluster.record.lost_version = served.map(|it| it.to_record());
            cluster.record.lost_uid = Some(old.binding.metadata.uid.clone().unwrap_or_default());
        }
    }
}

/// Reports the gates that clusters wait for after all steps.
pub(super) fn report_blocking_gates(context: &PlanContext<'_>, draft: &mut PlanDraft<'_>) {
    let mut held = BlockingGates::default();
    for cluster in draft.clusters.iter() {
        for hold in &cluster.waits_for {
            held.add(&cluster.name, hold);
        }
    }
    if held.by_window.is_some() || !context.observed.runs.is_empty() {
        draft.plan.recheck_at = sooner(draft.plan.recheck_at, context.windows.next_change());
    }
    draft.plan.report.rejection = held.by_rejection.then(|| {
        let message = format!(
            "Version {} stays off the clusters; place a fix, or try it again: windlass run retry {}",
            context.latest.index,
            context.observed.key()
        );
        GateNote::new(GateReason::VersionNotRolledOut, &message)
    });
    draft.plan.report.add_gate_notes(context.observed, held);
}
