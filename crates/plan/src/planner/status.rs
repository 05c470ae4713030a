//! The status of a placement: aggregated from its bindings, and written only if it changed and not too often
//! (docs/development/design.md#size-of-a-status).

mod aggregation;
mod conditions;
mod notes;

use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use windlass_aggregator::{Aggregate, Scheduling, StatusForm};
use windlass_api::placement::{PlacementStatus, PlacementType, ResourceIdentifier};
use windlass_api::registry::condition_types::SCHEDULED;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::snapshot::ClusterDecision;
use windlass_scheduler::{Schedule, with_short_reason};
use windlass_status::conditions::find;

use self::aggregation::aggregate;
use self::conditions::{set_deletion_held, set_from_bindings, set_left_data};
use self::notes::scheduling_notes;
use super::bindings::behind;
use super::observed_state::ObservedState;
use super::output::PlacementPlan;
use super::policy::{decided_generation, verdict};
use super::{readiness, replicas, scheduled_copies};
use crate::identifier::identifier;
use crate::removal::is_selected;
use crate::selection::error::SelectError;
use crate::snapshots::LatestSnapshot;

/// Maximum write rate for the status of one placement, in bytes per second.
const RATE: u64 = 256 * 1024;
/// The longest time for which a status is delayed.
const LONGEST: Duration = Duration::from_secs(10);

/// A status, which may be incomplete.
pub(super) struct StatusDraft {
    pub(super) status: PlacementStatus,
    /// Name of a snapshot whose content the status shows, and that is missing in the observed state.
    pub(super) missing: Option<String>,
}

/// Snapshots whose content the next status probably shows. Reading them first saves a second plan.
#[must_use]
pub fn contents_shown(observed: &ObservedState) -> BTreeSet<String> {
    let is_pending = matches!(observed.unselected, Some(SelectError::Pending(_)));
    let latest = observed.groups.newest();
    let Some(latest) = latest.filter(|_| !observed.status_waits && !is_pending) else {
        return BTreeSet::new();
    };
    let shared = shared_snapshot(observed, None, &latest).map(str::to_owned);
    let is_stored = observed.snapshot_waits || observed.unselected.is_some();
    shared
        .into_iter()
        .chain(is_stored.then_some(latest.name))
        .collect()
}

/// Under External, the snapshot that all selected clusters use, unless it is the latest.
fn shared_snapshot<'a>(
    observed: &'a ObservedState,
    policy: Option<&str>,
    latest: &LatestSnapshot,
) -> Option<&'a str> {
    if !observed.placement.has_external_strategy() {
        return None;
    }
    let names = snapshots_in_use(&observed.bindings, policy);
    let only = names.first().copied().filter(|_| names.len() == 1);
    only.filter(|name| !name.is_empty() && *name != latest.name)
}

/// The status after a decision, from the bindings in the observed state.
#[must_use]
pub(super) fn status_after_decision(observed: &ObservedState, plan: &PlacementPlan) -> StatusDraft {
    let (schedule, latest) = (&plan.schedule, &plan.latest);
    let mut contents = SnapshotResourceLookup::of(observed);
    let resources = match observed.snapshot_waits {
        true => contents.get(&latest.name).unwrap_or_default(),
        false => {
            let manifests = observed.manifests.iter();
            manifests.map(|manifest| identifier(manifest)).collect()
        }
    };
    let others = contents.shared_snapshot_resources(Some(&plan.policy.latest), latest);
    let selected = schedule
        .selected
        .iter()
        .map(|one| decision_for_display(observed, one));
    let mut decisions: Vec<_> = selected
        .chain(schedule.shown().iter().map(|it| it.decision.clone()))
        .collect();
    scheduled_copies::append_move_roles_to_reasons(&observed.bindings, &mut decisions);
    replicas::append_counts_to_reasons(&observed.bindings, &mut decisions);
    let mut notes = scheduling_notes(observed);
    notes.extend(plan.report.last_copy.iter().map(|it| it.message.clone()));
    notes.extend(schedule.trouble.iter().cloned());
    notes.extend(observed.overrides.notes(&observed.bindings));
    let refused = observed.refused.as_ref();
    notes.extend(refused.map(|why| format!("{} stays in use: {why}", latest.name)));
    let outcome = Outcome {
        scheduling: Scheduling::Decided {
            fulfilled: schedule.fulfilled,
            reason: verdict(schedule).1.as_str(),
            message: &schedule.message,
            advice: schedule.advice.as_deref(),
            notes: &notes,
        },
        in_force: None,
        decisions: &decisions,
        policy_snapshot: Some(&plan.policy.latest),
        held: &held_bindings(observed, plan),
        latest,
        resources: &resources,
        others: &others,
        status_form: observed.status_form,
        run: plan.runs.rolling.as_deref(),
    };
    let mut status = aggregate(observed, &outcome, &plan.report.versions).status;
    explain_unfilled_entries(observed, schedule, &mut status);
    set_from_bindings(observed, &mut status);
    set_deletion_held(observed, &mut status);
    set_left_data(observed, &mut status);
    readiness::add_gate_and_ready_conditions(observed, plan, &mut status);
    StatusDraft {
        status,
        missing: contents.missing,
    }
}

/// The roll-up of a rolling update must know which clusters wait for overrides, also if runs bring them.
fn held_bindings<'a>(
    observed: &ObservedState,
    plan: &'a PlacementPlan,
) -> Cow<'a, BTreeSet<String>> {
    if !observed.uses_runs() || observed.placement.has_external_strategy() {
        return Cow::Borrowed(&plan.bindings.held);
    }
    let overrides = &observed.overrides;
    Cow::Owned(behind(&observed.bindings, &plan.latest, overrides, None))
}

/// The n-th entry without a cluster is about the n-th cluster that is not selected.
fn explain_unfilled_entries(
    observed: &ObservedState,
    schedule: &Schedule,
    status: &mut PlacementStatus,
) {
    let is_by_name =
        observed.policy().and_then(|it| it.placement_type) == Some(PlacementType::PickFixed);
    let entries = status.placement_statuses.iter_mut().flatten();
    let unfilled = entries.filter(|it| it.cluster_name.is_none());
    for (entry, unselected) in unfilled.zip(schedule.shown()) {
        let why = unselected.obstacle.summary();
        entry.not_picked = Some(match is_by_name {
            true => format!("\"{}\" {why}", unselected.cluster_name),
            false => why,
        });
    }
}

/// The decision for a selected cluster, as its entry shows it.
fn decision_for_display(observed: &ObservedState, decision: &ClusterDecision) -> ClusterDecision {
    match observed.status_form {
        StatusForm::KubeFleet => decision.clone(),
        StatusForm::Observed(_) => with_short_reason(decision),
    }
}

/// The status while nothing can be decided: why, and the state of what runs, according to the last decision.
#[must_use]
pub(super) fn status_without_decision(
    observed: &ObservedState,
    scheduling: Scheduling<'_>,
    plan: &PlacementPlan,
) -> StatusDraft {
    let (placement, latest) = (&observed.placement, &plan.latest);
    let generation = decided_generation(&observed.policies);
    let Some(generation) = generation.filter(|_| !latest.name.is_empty()) else {
        let mut status = standing(placement, scheduling, observed.status_form, observed.now);
        set_left_data(observed, &mut status);
        readiness::add_gate_and_ready_conditions(observed, plan, &mut status);
        return StatusDraft {
            status,
            missing: None,
        };
    };
    let mut contents = SnapshotResourceLookup::of(observed);
    // If the snapshot's content is unavailable, keep the resources from the previous status.
    let resources = contents.get(&latest.name);
    let resources = resources.unwrap_or_else(|| selected_before(placement).to_vec());
    let others = contents.shared_snapshot_resources(None, latest);
    let strategy = observed.strategy();
    let known = (placement.metadata.generation == Some(generation)).then_some(strategy);
    let held = match placement.has_external_strategy() {
        false => behind(&observed.bindings, latest, &observed.overrides, known),
        true => BTreeSet::new(),
    };
    let outcome = Outcome {
        scheduling,
        in_force: Some(generation),
        decisions: &decisions_from_bindings(observed),
        policy_snapshot: None,
        held: &held,
        latest,
        resources: &resources,
        others: &others,
        status_form: observed.status_form,
        run: plan.runs.rolling.as_deref(),
    };
    let mut status = aggregate(observed, &outcome, &plan.report.versions).status;
    set_from_bindings(observed, &mut status);
    // Without a selection, the hub can't tell whether objects are still held, so it never clears the condition.
    if observed.kept.is_some() {
        set_deletion_held(observed, &mut status);
    }
    set_left_data(observed, &mut status);
    readiness::add_gate_and_ready_conditions(observed, plan, &mut status);
    StatusDraft {
        status,
        missing: contents.missing,
    }
}

/// The contents of snapshots that a status shows.
struct SnapshotResourceLookup<'a> {
    observed: &'a ObservedState,
    missing: Option<String>,
}

impl<'a> SnapshotResourceLookup<'a> {
    const fn of(observed: &'a ObservedState) -> Self {
        Self {
            observed,
            missing: None,
        }
    }

    /// The objects in a snapshot; none if it does not exist, or is missing in the observed state.
    fn get(&mut self, snapshot: &str) -> Option<Vec<ResourceIdentifier>> {
        let known = self.observed.contents.get(snapshot);
        if known.is_none() {
            self.missing = Some(snapshot.to_owned());
        }
        Some(known?.as_ref()?.selected.clone())
    }

    /// Under External, all selected clusters may share a snapshot that is not the latest. The status then shows its
    /// content.
    fn shared_snapshot_resources(
        &mut self,
        policy: Option<&str>,
        latest: &LatestSnapshot,
    ) -> HashMap<String, Vec<ResourceIdentifier>> {
        let name = shared_snapshot(self.observed, policy, latest);
        let content = name.and_then(|name| Some((name.to_owned(), self.get(name)?)));
        content.into_iter().collect()
    }
}

/// The inputs of a status that are not in the observed state.
#[derive(Clone, Copy)]
pub struct Outcome<'a> {
    /// The result of scheduling.
    pub scheduling: Scheduling<'a>,
    /// While scheduling is incomplete: the generation of the decisions that still apply, if any.
    pub in_force: Option<i64>,
    /// The scheduler's decisions for selected and unselected clusters.
    pub decisions: &'a [ClusterDecision],
    /// Name of the latest policy snapshot; if none, the bindings of all policy snapshots count.
    pub policy_snapshot: Option<&'a str>,
    /// Names of the bindings that are held back.
    pub held: &'a BTreeSet<String>,
    /// The latest snapshot.
    pub latest: &'a LatestSnapshot,
    /// The resources in the latest snapshot.
    pub resources: &'a [ResourceIdentifier],
    /// The resources in other snapshots that all clusters may share.
    pub others: &'a HashMap<String, Vec<ResourceIdentifier>>,
    /// The form of the status under strategy External while clusters have different versions.
    pub status_form: StatusForm,
    /// Name of the update run that rolls out at present, if one does.
    pub run: Option<&'a str>,
}

/// Aggregates the bindings into the placement's status.
#[must_use]
pub fn roll_up(observed: &ObservedState, outcome: &Outcome<'_>) -> Aggregate {
    aggregate(observed, outcome, observed.placement.versions())
}

/// How long to wait before the next write after a status of that size.
#[must_use]
pub fn pause_after(size: usize) -> Duration {
    Duration::from_micros(size as u64 * 1_000_000 / RATE).min(LONGEST)
}

/// The status of a placement for which only scheduling was decided.
#[must_use]
pub fn standing(
    placement: &Arc<Placement>,
    scheduling: Scheduling<'_>,
    status_form: StatusForm,
    now: Timestamp,
) -> PlacementStatus {
    let outcome = Outcome {
        scheduling,
        in_force: None,
        decisions: &[],
        policy_snapshot: None,
        held: &BTreeSet::new(),
        latest: &LatestSnapshot::default(),
        resources: &[],
        others: &HashMap::new(),
        status_form,
        run: None,
    };
    let observed = ObservedState::of(Arc::clone(placement), now);
    aggregate(&observed, &outcome, placement.versions()).status
}

/// Whether a binding belongs to a selected cluster: selected by the current policy, or by any policy if none is
/// given.
fn is_selected_by_policy(binding: &Binding, policy: Option<&str>) -> bool {
    is_selected(binding)
        && policy.is_none_or(|policy| binding.spec.scheduling_policy_snapshot_name == policy)
}

/// The current decisions according to the bindings, with the last reported reasons.
fn decisions_from_bindings(observed: &ObservedState) -> Vec<ClusterDecision> {
    let entries = observed
        .placement
        .status
        .iter()
        .flat_map(|status| status.placement_statuses.iter().flatten());
    let reported: HashMap<&str, &str> = entries
        .filter_map(|entry| {
            let conditions = entry.conditions.as_deref().unwrap_or_default();
            let scheduled = find(conditions, SCHEDULED)?;
            Some((entry.cluster_name.as_deref()?, scheduled.message.as_str()))
        })
        .collect();
    let decision = |binding: &Arc<Binding>| {
        let cluster = &binding.spec.target_cluster;
        let mut decision = decision_for_display(observed, &binding.spec.cluster_decision);
        decision.cluster_name.clone_from(cluster);
        decision.selected = true;
        if let Some(reason) = reported.get(cluster.as_str()) {
            (*reason).clone_into(&mut decision.reason);
        }
        decision
    };
    let counted = observed
        .bindings
        .iter()
        .filter(|binding| is_selected_by_policy(binding, None));
    counted.map(decision).collect()
}

/// The snapshots that the bindings of currently selected clusters use.
fn snapshots_in_use<'a>(bindings: &'a [Arc<Binding>], policy: Option<&str>) -> BTreeSet<&'a str> {
    bindings
        .iter()
        .filter(|binding| is_selected_by_policy(binding, policy))
        .map(|binding| {
            let status = binding.status.as_ref();
            let runs = status.and_then(|status| status.observed_resource_snapshot_name.as_deref());
            runs.unwrap_or(&binding.spec.resource_snapshot_name)
        })
        .collect()
}

/// The selected resources according to the status.
#[must_use]
pub fn selected_before(placement: &Placement) -> &[ResourceIdentifier] {
    placement
        .status
        .as_ref()
        .and_then(|status| status.selected_resources.as_deref())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests;
