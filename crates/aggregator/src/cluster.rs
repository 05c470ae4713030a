//! The entry of one cluster (docs/development/design.md#versions-per-cluster).
//!
//! | binding | index | conditions |
//! |---|---|---|
//! | no relevant binding | none | RolloutStarted Unknown |
//! | refers to no snapshot | none | a fresh RolloutStarted False is copied, otherwise RolloutStarted Unknown |
//! | refers to a snapshot | the one that the cluster runs | copied in order while fresh and True; the first other one is the last |
//!
//! This applies to both strategies, also to a snapshot that is not the latest. [`StatusForm::KubeFleet`] differs.

use jiff::Timestamp;
use windlass_api::Condition;
use windlass_api::binding::BindingStatus;
use windlass_api::conditions::{AWAITS_CHANGE, Reason, Stage, Status};
use windlass_api::placement::{
    OmittedDetail, PerClusterPlacementStatus, ResourceIdentifier, RolloutStrategyType,
};
use windlass_api::registry::condition_types::SCHEDULED;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::Binding;
use windlass_api::snapshot::ClusterDecision;
use windlass_status::freshness::{self, Freshness};
use windlass_status::{NewCondition, conditions};

use crate::view::{AggregateView, BindingView, StatusForm};
use crate::words::{self, UnknownStatusCause};

/// Longest detail list that the API accepts.
const LIST_LIMIT: usize = 100;

/// A cluster's entry, and the facts that the roll-up needs.
pub(crate) struct ClusterStatusEntry<'a> {
    /// Name of the cluster.
    pub name: &'a str,
    /// The entry in the status.
    pub entry: PerClusterPlacementStatus,
    /// Index of the snapshot that the cluster runs.
    pub index: Option<&'a str>,
    /// Name of the snapshot that the cluster runs.
    pub snapshot: Option<&'a str>,
    /// The cluster's state relative to the latest desired state.
    pub target: ClusterVersionState,
    statuses: [Option<Status>; 6],
}

/// The state of a cluster relative to the latest desired state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClusterVersionState {
    /// There is no binding, or no latest snapshot.
    Unknown,
    /// The cluster waits for its turn in the rollout.
    Waiting,
    /// The cluster's binding asks for the latest desired state.
    Current,
}

impl ClusterStatusEntry<'_> {
    /// Returns the status of a stage's condition, or `None` if the chain ended before that stage.
    pub(crate) const fn status(&self, stage: Stage) -> Option<Status> {
        self.statuses[stage as usize]
    }

    /// Whether any condition has this status.
    pub(crate) fn has_condition_with_status(&self, status: Status) -> bool {
        self.statuses.contains(&Some(status))
    }

    /// Whether overrides apply. Only the condition shows an app's own.
    pub(crate) fn is_overridden(&self) -> bool {
        let mut conditions = self.entry.conditions.iter().flatten();
        self.entry.applicable_resource_overrides.is_some()
            || self.entry.applicable_cluster_resource_overrides.is_some()
            || conditions.any(|it| it.reason == reasons::APP_OVERRIDES_APPLIED)
    }
}

/// The entry of a selected cluster. `previous` is its entry in the last status.
pub(crate) fn selected_cluster_entry<'a>(
    view: &AggregateView<'a>,
    decision: &'a ClusterDecision,
    previous: Option<&PerClusterPlacementStatus>,
    now: Timestamp,
) -> ClusterStatusEntry<'a> {
    let name = decision.cluster_name.as_str();
    let mut builder = StatusEntryBuilder {
        generation: view.generation,
        previous: previous_conditions(previous),
        now,
        entry: PerClusterPlacementStatus {
            cluster_name: Some(name.to_owned()),
            ..PerClusterPlacementStatus::default()
        },
        conditions: Vec::with_capacity(1 + view.mode.chain().len()),
        statuses: [None; 6],
    };
    let (reason, message) = (Reason::Scheduled.as_str(), decision.reason.clone());
    let scheduled = builder.build_condition(SCHEDULED, Status::True, reason, message);
    builder.conditions.push(scheduled);
    let binding = view.bindings.get(name).filter(|found| found.is_live());
    let target = cluster_version_state(view, binding);
    // KubeFleet's hub reports only the latest version.
    let latest = view.latest.filter(|_| {
        view.status_form == StatusForm::KubeFleet
            && view.strategy == RolloutStrategyType::RollingUpdate
    });
    match binding {
        None => builder.add_unknown_condition(Stage::RolloutStarted, UnknownStatusCause::Unbound),
        Some(_) if latest.is_some() && target == ClusterVersionState::Waiting => {
            builder.add_rollout_not_started();
        }
        Some(found) => builder.copy_binding_conditions(found, view.mode.chain()),
    }
    let has_latest = |found: &BindingView<'_>| {
        let snapshot = &found.binding.spec.resource_snapshot_name;
        view.latest.is_some_and(|latest| latest.name == snapshot)
    };
    if binding.is_some_and(|found| found.held_back && has_latest(found)) {
        builder.add_change_pending();
    }
    builder.entry.conditions = Some(builder.conditions);
    let runs = binding
        .and_then(|found| found.snapshot_index)
        .filter(|index| !index.is_empty());
    let index = runs.filter(|_| {
        binding.is_some_and(|found| !found.binding.spec.resource_snapshot_name.is_empty())
    });
    let index = binding.and(latest).map(|latest| latest.index).or(index);
    // A cluster whose binding has no version yet may run one from an earlier binding.
    builder.entry.observed_resource_index = index.or(runs).map(str::to_owned);
    ClusterStatusEntry {
        name,
        entry: builder.entry,
        index,
        snapshot: binding
            .zip(index)
            .map(|(found, index)| snapshot_name_for_index(found.binding, index)),
        target,
        statuses: builder.statuses,
    }
}

/// Adds a condition that KubeFleet lacks. It goes before the last condition, which scripts read as the result.
pub(crate) fn insert_extra_condition(entry: &mut PerClusterPlacementStatus, condition: Condition) {
    let list = entry.conditions.get_or_insert_default();
    list.insert(list.len().saturating_sub(1), condition);
}

/// Builds the nameless entry for a slot that has no cluster. `decision` explains why a cluster was not selected.
pub(crate) fn unfilled_entry(
    view: &AggregateView<'_>,
    decision: &ClusterDecision,
    previous: Option<&PerClusterPlacementStatus>,
    now: Timestamp,
) -> PerClusterPlacementStatus {
    let scheduled = NewCondition {
        type_: SCHEDULED,
        status: Status::False,
        reason: Reason::ScheduleFailed.as_str(),
        message: decision.reason.clone(),
        observed_generation: Some(view.generation),
    };
    PerClusterPlacementStatus {
        conditions: Some(vec![scheduled.build(previous_conditions(previous), now)]),
        ..PerClusterPlacementStatus::default()
    }
}

/// Whether a cluster has the latest snapshot, but waits for a rollback, changed overrides or a changed apply strategy.
#[must_use]
pub fn is_change_pending(entry: &PerClusterPlacementStatus) -> bool {
    let all = entry.conditions.as_deref().unwrap_or_default();
    entry.omits == Some(OmittedDetail::Change)
        || conditions::is_true(all, condition_types::CHANGE_PENDING)
}

/// Name of the snapshot with the given index, from the binding's spec or else from its status.
fn snapshot_name_for_index<'a>(binding: &'a Binding, index: &str) -> &'a str {
    let wanted = binding.spec.resource_snapshot_name.as_str();
    let before_index = wanted
        .strip_suffix("-snapshot")
        .and_then(|rest| rest.strip_suffix(index));
    if before_index.is_some_and(|rest| rest.ends_with('-')) {
        return wanted;
    }
    let status = binding.status.as_ref();
    let runs = status.and_then(|status| status.observed_resource_snapshot_name.as_deref());
    runs.unwrap_or(wanted)
}

fn previous_conditions(previous: Option<&PerClusterPlacementStatus>) -> &[Condition] {
    previous
        .and_then(|entry| entry.conditions.as_deref())
        .unwrap_or_default()
}

fn cluster_version_state(
    view: &AggregateView<'_>,
    binding: Option<&BindingView<'_>>,
) -> ClusterVersionState {
    match (view.latest, binding) {
        (None, _) | (_, None) => ClusterVersionState::Unknown,
        (Some(latest), Some(found)) => {
            if found.held_back || found.binding.spec.resource_snapshot_name != latest.name {
                ClusterVersionState::Waiting
            } else {
                ClusterVersionState::Current
            }
        }
    }
}

struct StatusEntryBuilder<'p> {
    generation: i64,
    previous: &'p [Condition],
    now: Timestamp,
    entry: PerClusterPlacementStatus,
    conditions: Vec<Condition>,
    statuses: [Option<Status>; 6],
}

impl StatusEntryBuilder<'_> {
    fn build_condition(
        &self,
        type_: &str,
        status: Status,
        reason: &str,
        message: String,
    ) -> Condition {
        let new = NewCondition {
            type_,
            status,
            reason,
            message,
            observed_generation: Some(self.generation),
        };
        new.build(self.previous, self.now)
    }

    /// Adds the condition of a stage that is not copied from the binding.
    fn add_condition(&mut self, stage: Stage, status: Status, message: String) {
        let reason = words::condition_reason(stage, status).as_str();
        let condition = self.build_condition(stage.as_str(), status, reason, message);
        self.conditions.push(condition);
        self.statuses[stage as usize] = Some(status);
    }

    fn add_rollout_not_started(&mut self) {
        let message = "The rollout of the latest version has not started on the cluster yet";
        self.add_condition(Stage::RolloutStarted, Status::False, message.to_owned());
    }

    fn add_change_pending(&mut self) {
        let is_started = |condition: &Condition| {
            condition.type_ == Stage::RolloutStarted.as_str()
                && conditions::status(condition) == Status::True
        };
        if let Some(at) = self.conditions.iter().position(is_started) {
            self.conditions[at].message += AWAITS_CHANGE;
            let pending = self.build_condition(
                condition_types::CHANGE_PENDING,
                Status::True,
                condition_types::CHANGE_PENDING,
                String::new(),
            );
            self.conditions.insert(at + 1, pending);
        }
    }

    fn add_unknown_condition(&mut self, stage: Stage, gap: UnknownStatusCause) {
        self.add_condition(stage, Status::Unknown, gap.message(stage));
    }

    fn copy_binding_conditions(&mut self, view: &BindingView<'_>, chain: &[Stage]) {
        let fresh = Freshness::of(view.binding, view.desired_digest);
        let rolled_out = !view.binding.spec.resource_snapshot_name.is_empty();
        for stage in chain {
            let known = freshness::condition(view.binding, fresh, *stage)
                .map(|condition| (condition, conditions::status(condition)));
            match known {
                Some((_, Status::True)) if !rolled_out => {
                    return self.add_unknown_condition(*stage, UnknownStatusCause::NotRolledOut);
                }
                None | Some((_, Status::Unknown)) => {
                    let gap = match (rolled_out, view.unreachable) {
                        (false, _) => UnknownStatusCause::NotRolledOut,
                        (true, false) => UnknownStatusCause::Unreported,
                        (true, true) => UnknownStatusCause::Unreachable,
                    };
                    return self.add_unknown_condition(*stage, gap);
                }
                Some((condition, status)) => {
                    self.copy_condition(*stage, status, condition);
                    self.copy_condition_details(*stage, status, view.binding);
                    if status == Status::False {
                        return;
                    }
                }
            }
        }
    }

    fn copy_condition(&mut self, stage: Stage, status: Status, condition: &Condition) {
        let new = NewCondition {
            type_: stage.as_str(),
            status,
            reason: &condition.reason,
            message: condition.message.clone(),
            observed_generation: Some(self.generation),
        };
        // If an entry was omitted for its size and comes back, it gets the time from the binding.
        let since = condition.last_transition_time.0;
        self.conditions
            .push(new.build_since(self.previous, since, self.now));
        self.statuses[stage as usize] = Some(status);
    }

    /// The details that accompany a condition:
    ///
    /// | condition | overrides | failed | diffed | drifted, leftovers, scaled to zero |
    /// |---|---|---|---|---|
    /// | RolloutStarted True | yes | | | |
    /// | Applied or Available True | | | | yes |
    /// | Applied or Available False | | yes | yes | yes |
    /// | DiffReported True | | | yes | |
    fn copy_condition_details(&mut self, stage: Stage, status: Status, binding: &Binding) {
        let entry = &mut self.entry;
        let none = BindingStatus::default();
        let reported = binding.status.as_ref().unwrap_or(&none);
        match (stage, status) {
            (Stage::RolloutStarted, Status::True) => {
                let spec = &binding.spec;
                entry.applicable_resource_overrides =
                    clone_if_not_empty(spec.resource_override_snapshots.as_ref());
                entry.applicable_cluster_resource_overrides =
                    clone_if_not_empty(spec.cluster_resource_override_snapshots.as_ref());
            }
            (Stage::Applied | Stage::Available, Status::True | Status::False) => {
                let drifted = reported.drifted_placements.as_ref();
                entry.drifted_placements = sort_and_truncate(drifted, |item| &item.identifier);
                let leftovers = reported.leftover_placements.as_ref();
                entry.leftover_placements = sort_and_truncate(leftovers, |item| &item.identifier);
                entry.scaled_to_zero = reported.scaled_to_zero;
                if status == Status::False {
                    let failed = reported.failed_placements.as_ref();
                    entry.failed_placements = sort_and_truncate(failed, |item| &item.identifier);
                    let diffed = reported.diffed_placements.as_ref();
                    entry.diffed_placements = sort_and_truncate(diffed, |item| &item.identifier);
                }
            }
            (Stage::DiffReported, Status::True) => {
                let diffed = reported.diffed_placements.as_ref();
                entry.diffed_placements = sort_and_truncate(diffed, |item| &item.identifier);
            }
            _ => {}
        }
    }
}

fn clone_if_not_empty<T: Clone>(list: Option<&Vec<T>>) -> Option<Vec<T>> {
    list.filter(|items| !items.is_empty()).cloned()
}

/// Sorts by identity and then truncates, so that the same items remain every time. Clones only those items.
fn sort_and_truncate<T: Clone>(
    list: Option<&Vec<T>>,
    identity: impl Fn(&T) -> &ResourceIdentifier,
) -> Option<Vec<T>> {
    let mut items: Vec<&T> = list.filter(|items| !items.is_empty())?.iter().collect();
    items.sort_by(|a, b| identity(a).cmp(identity(b)));
    Some(items.into_iter().take(LIST_LIMIT).cloned().collect())
}
