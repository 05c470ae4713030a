//! The step that records and reports what people have decided with commands.
//!
//! | situation | the placement's annotations |
//! |---|---|
//! | a tool has dropped a decision | get it back |
//! | a skip is new, and the rollback of a rolling update waits at its gate | name that rollback, until it is over |
//! | a skip is for the latest version | name that version, once the API server confirms the selection |
//! | the version of a skip is replaced, or all clusters have it | say that the skip has ended |
//! | a user's rollback is about to start, and an automatic run could undo it | pause the placement |
//! | the same, during the pause for a rollback to another version | name the new target and its user |

pub(super) mod target;

use kube_core::ResourceExt;
use windlass_api::conditions::RunCondition;
use windlass_api::decisions::{
    SKIP_ENDED, SKIP_LATEST, SkippableGate, by_user_suffix, rollback_reason,
};
use windlass_api::registry::keys;
use windlass_api::run::RunState;
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::is_initialized;
use windlass_status::runs::{clusters, find, index_used};

use super::cluster::admission::{
    is_paused_for_other_target, is_requested_rollback, unproven_clusters,
};
use super::cluster::{ClusterPlan, RoleInPlacement};
use super::context::PlanContext;
use super::draft::PlanDraft;
use super::gates::automatic::{AutoRunIntent, is_automatic};
use super::gates::hold::{RolloutChange, RolloutHold};
use super::gates::is_rollback;
use super::holds::confirm_selection;
use super::wanted::newer_version_message;

pub(super) fn record_user_decisions<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    let mut next = context.observed.decided.clone();
    let mut skipped = Vec::new();
    for gate in SkippableGate::ALL {
        let Some(version) = gate_skip_after_plan(context, gate, draft) else {
            continue;
        };
        if version != SKIP_ENDED {
            let which = match version == SKIP_LATEST || version == context.latest_version().digest {
                true => format!("Version {}", context.latest.index),
                false if !context.observed.uses_runs() => "The rollback".to_owned(),
                false => "The version of the active run".to_owned(),
            };
            let user = by_user_suffix(next.get(gate.skipped_by_annotation()));
            skipped.push(format!(
                "{which} passes the {}, as decided{user}",
                gate.display_name()
            ));
        }
        next.0.insert(gate.skip_annotation(), version);
    }
    // A resume with kubectl leaves the number, which would let that rollback pass the next pause.
    if !next.is_paused() && next.get(keys::PAUSED_FOR).is_some() {
        next.0.insert(keys::PAUSED_FOR, String::new());
    }
    let mut runs = context.observed.runs.iter().map(|open| &*open.run);
    if let Some(run) = runs.find(|run| needs_pause(context, run)) {
        let user = run.annotations().get(keys::REQUESTED_BY).cloned();
        let index = index_used(run).unwrap_or_default();
        let pause = [
            (keys::PAUSE, "true".to_owned()),
            (keys::PAUSE_BY, user.unwrap_or_default()),
            (keys::PAUSE_REASON, rollback_reason(index)),
            (keys::PAUSED_FOR, index.to_string()),
        ];
        next.0.extend(pause);
    }
    let stored = context.observed.placement.annotations();
    let changed = next
        .0
        .into_iter()
        .filter(|(key, value)| stored.get(*key) != Some(value));
    draft.plan.annotations.extend(changed);
    draft.plan.report.skipped = (!skipped.is_empty()).then(|| skipped.join(". "));
    let is_held = |it: &ClusterPlan<'_>| it.waits_for.contains(&RolloutHold::Paused);
    if context.observed.rollback_target().is_some() && draft.clusters.iter().any(is_held) {
        draft.plan.report.newer = Some(newer_version_message(context));
    }
}

/// The value of a skip after this plan; none if there has never been one.
fn gate_skip_after_plan(
    context: &PlanContext<'_>,
    gate: SkippableGate,
    draft: &mut PlanDraft<'_>,
) -> Option<String> {
    let (observed, value) = (
        context.observed,
        context.observed.decided.get(gate.skip_annotation())?,
    );
    if let Some(rollback) = observed.rollback_digest().filter(|_| !observed.uses_runs()) {
        let mut waits = draft.clusters.iter().flat_map(|it| &it.waits_for);
        if value == rollback || value == SKIP_LATEST && waits.any(|it| it.is_skipped(&[gate])) {
            return Some(rollback);
        }
    }
    if value == SKIP_ENDED || !context.is_latest_known() {
        return Some(value.to_owned());
    }
    let latest = &context.latest_version().digest;
    if value == SKIP_LATEST {
        // The user may have applied the version a moment ago.
        let is_known = confirm_selection(context, draft);
        return Some(if is_known { latest } else { value }.to_owned());
    }
    let waits = |cluster: &ClusterPlan<'_>| {
        let latest = context.versions.latest(&cluster.spec());
        matches!(
            cluster.role,
            RoleInPlacement::Deselected | RoleInPlacement::Draining
        ) || cluster.role.is_selected()
            && !cluster
                .version_before_plan()
                .is_some_and(|it| it.has_content_of(&latest))
    };
    let mut runs = observed.runs.iter();
    let is_needed = value == latest && draft.clusters.iter().any(waits)
        || runs.any(|open| has_version(context, &open.run, value));
    Some(if is_needed { value } else { SKIP_ENDED }.to_owned())
}

/// Whether a run rolls out the version with this digest.
fn has_version(context: &PlanContext<'_>, run: &UpdateRun, digest: &str) -> bool {
    match AutoRunIntent::of(run) {
        Some(intent) => intent.version.digest == digest,
        None => {
            context.latest_version().digest == digest
                && index_used(run) == Some(context.latest.index)
        }
    }
}

/// The gates that a run passes.
pub(super) fn gates_skipped_by_run(
    context: &PlanContext<'_>,
    run: &UpdateRun,
) -> Vec<SkippableGate> {
    let is_skipped = |gate: &SkippableGate| {
        let version = context.observed.decided.get(gate.skip_annotation());
        run.annotations().contains_key(gate.skipped_by_annotation())
            || version.is_some_and(|it| has_version(context, run, it))
    };
    SkippableGate::ALL.into_iter().filter(is_skipped).collect()
}

/// Whether a run is a user's rollback that has not begun, and the placement would roll forward by itself afterwards.
/// Once the run has begun, a user can resume the placement. The pause of an earlier rollback needs a new reason.
pub(super) fn needs_pause(context: &PlanContext<'_>, run: &UpdateRun) -> bool {
    let observed = context.observed;
    let is_about_to_begin = run.spec.state == Some(RunState::Run)
        && is_initialized(run)
        && run
            .status
            .iter()
            .all(|it| find(&it.conditions, RunCondition::Progressing).is_none());
    let rolls_forward = observed.auto_run_settings().is_some()
        || observed.class_problem().is_some() && context.ledger.started.is_some();
    let differs = |entry| {
        let version = context.version_from_run(run, entry);
        version.is_none_or(|it| {
            !it.has_content_of(
                &context
                    .versions
                    .latest(&super::bindings::on(&entry.cluster_name)),
            )
        })
    };
    is_about_to_begin
        && !is_automatic(run)
        && is_rollback(run, &observed.bindings)
        && (is_paused_for_other_target(context, run)
            || rolls_forward
                && observed.allows_change(RolloutChange::NewTarget)
                && clusters(run).any(differs))
        && (is_requested_rollback(run) || unproven_clusters(context, run).is_empty())
}
