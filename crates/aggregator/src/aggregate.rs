//! Assembles the status of a placement.

use std::collections::BTreeMap;

use jiff::Timestamp;
use windlass_api::conditions::{Reason, Stage, Status, placement_scheduled};
use windlass_api::placement::{
    OmittedEntries, PerClusterPlacementStatus, PlacementPolicy, PlacementStatus, PlacementType,
    ResourceIdentifier, RolloutStrategyType,
};
use windlass_api::raw::stored_size;
use windlass_api::registry::condition_types::{DELIVERY_FAILING, WORKLOAD_FAILING};
use windlass_api::scoped::Scope;
use windlass_api::snapshot::ClusterDecision;
use windlass_api::{Condition, text};
use windlass_status::omissions::{self, available_note, omitted_note};
use windlass_status::transitions::failing_entry;
use windlass_status::{NewCondition, conditions};

use crate::budget::{self, EntryPriority, PrioritizedEntry};
use crate::cluster::{self, ClusterStatusEntry, ClusterVersionState};
use crate::reachable::{self, Unreachable};
use crate::rollup::{self, Rollup};
use crate::short;
use crate::summary::Report;
use crate::view::{AggregateView, Mode, Scheduling, StatusForm, unfilled_slots};

/// Bytes reserved for the field, the condition and the notes about omissions, and for field names.
const RESERVE: usize = 800;
/// Maximum length of the notes about scheduling, in bytes. A condition has the same limit.
const LONGEST_NOTES: usize = 32_768;

/// The result of the roll-up.
#[derive(Clone, Debug, PartialEq)]
pub struct Aggregate {
    /// The status to write. An empty list or text is omitted, as the API returns it.
    pub status: PlacementStatus,
    /// Selected clusters without an entry, to limit the size.
    pub omitted_clusters: usize,
    /// Selected resources without an entry, to limit the size.
    pub omitted_resources: usize,
    /// Whether every condition of the chain is True, so that the desired state runs everywhere.
    pub completed: bool,
}

/// Computes the status of a placement.
///
/// | scheduling | index, resources | entries | conditions |
/// |---|---|---|---|
/// | invalid selectors, a held policy, or undecided | of the roll-up | clusters by name, slots unchanged | Scheduled False, or Unknown; those of the roll-up |
/// | the same, and nothing was decided before | unchanged | unchanged | Scheduled False, or Unknown; others unchanged |
/// | pending | latest (External: no index) | none | Scheduled Unknown; others unchanged |
/// | decided, and PickFixed names no cluster yet | latest (External: no index) | none | Scheduled Unknown |
/// | decided, no cluster selected | latest (External: no index) | slots | Scheduled |
/// | decided | of the roll-up | clusters by name, slots | Scheduled, and those of the roll-up |
///
/// The observedGeneration of unchanged conditions shows that they are about an older generation. This also applies to
/// the conditions of the current state while the selectors are not usable: only Scheduled is about the current
/// generation. Conditions of types that the roll-up does not use always stay.
///
/// The entries of unreachable clusters are marked. That does not change the roll-up.
#[must_use]
pub fn aggregate(
    view: &AggregateView<'_>,
    unreachable: &Unreachable<'_>,
    now: Timestamp,
) -> Aggregate {
    match view.scheduling {
        Scheduling::InvalidSelectors(message) => {
            let message = format!("The resource selectors are invalid: {message}");
            aggregate_while_scheduling(view, unreachable, Status::False, &message, now)
        }
        Scheduling::HeldPolicy(message) => {
            aggregate_while_scheduling(view, unreachable, Status::False, message, now)
        }
        Scheduling::Undecided(message) => {
            aggregate_while_scheduling(view, unreachable, Status::Unknown, message, now)
        }
        Scheduling::Pending => {
            let kept = PlacementStatus {
                observed_resource_index: latest_index(view).map(str::to_owned),
                conditions: view.previous.and_then(|old| old.conditions.clone()),
                ..PlacementStatus::default()
            };
            let message = format!(
                "Scheduling has not finished for generation {} yet",
                view.generation
            );
            let mut out = mark_not_scheduled(view, kept, Status::Unknown, message, now);
            out.fill_resources(view, view.latest.map(|latest| latest.resources), &[]);
            out.record_omissions(view, None, now)
        }
        Scheduling::Decided { notes, .. } if lacks_cluster_names(view.policy) => {
            let message = with_notes(
                "spec.policy.clusterNames does not name a cluster yet",
                notes,
            );
            aggregate_decisions(
                view,
                unreachable,
                not_scheduled_condition(view, Status::Unknown, message),
                now,
            )
        }
        Scheduling::Decided {
            fulfilled,
            reason,
            message,
            notes,
            ..
        } => {
            let scheduled = NewCondition {
                type_: placement_scheduled(view.scope),
                status: if fulfilled {
                    Status::True
                } else {
                    Status::False
                },
                reason,
                message: with_notes(message, notes),
                observed_generation: Some(view.generation),
            };
            aggregate_decisions(view, unreachable, scheduled, now)
        }
    }
}

fn with_notes(message: &str, notes: &[String]) -> String {
    let notes = notes.iter().flat_map(|note| ["; ", note]);
    std::iter::once(message).chain(notes).collect()
}

/// The notes of the scheduler and the planner, for `status.schedulingNotes`.
fn scheduling_notes(view: &AggregateView<'_>) -> Option<String> {
    let Scheduling::Decided { advice, notes, .. } = view.scheduling else {
        return None;
    };
    let all = Vec::from_iter(advice.into_iter().chain(notes.iter().map(String::as_str)));
    (!all.is_empty()).then(|| text::shortened(&all.join("; "), LONGEST_NOTES))
}

/// Whether a policy must name its clusters but does not name one yet.
fn lacks_cluster_names(policy: Option<&PlacementPolicy>) -> bool {
    policy.is_some_and(|policy| {
        policy.placement_type == Some(PlacementType::PickFixed)
            && policy.cluster_names.as_ref().is_none_or(Vec::is_empty)
    })
}

/// The status while scheduling is incomplete. It still reports the current state, per cluster and in total.
fn aggregate_while_scheduling(
    view: &AggregateView<'_>,
    unreachable: &Unreachable<'_>,
    scheduled: Status,
    message: &str,
    now: Timestamp,
) -> Aggregate {
    let Some(generation) = view.in_force else {
        let kept = view.previous.cloned().unwrap_or_default();
        return mark_not_scheduled(view, kept, scheduled, message.to_owned(), now);
    };
    let scheduled = not_scheduled_condition(view, scheduled, message.to_owned());
    let view = AggregateView {
        generation,
        ..*view
    };
    aggregate_decisions(&view, unreachable, scheduled, now)
}

fn not_scheduled_condition<'a>(
    view: &AggregateView<'_>,
    status: Status,
    message: String,
) -> NewCondition<'a> {
    let reason = match status {
        Status::False => Reason::InvalidResourceSelectors,
        Status::True | Status::Unknown => Reason::SchedulePending,
    };
    NewCondition {
        type_: placement_scheduled(view.scope),
        status,
        reason: reason.as_str(),
        message,
        observed_generation: Some(view.generation),
    }
}

fn mark_not_scheduled(
    view: &AggregateView<'_>,
    mut status: PlacementStatus,
    scheduled: Status,
    message: String,
    now: Timestamp,
) -> Aggregate {
    let new = not_scheduled_condition(view, scheduled, message);
    status.scheduling_notes = None;
    conditions::set(status.conditions.get_or_insert_default(), new, now);
    order(view.scope, status.conditions.get_or_insert_default());
    Aggregate::new(status)
}

fn aggregate_decisions(
    view: &AggregateView<'_>,
    unreachable: &Unreachable<'_>,
    scheduled: NewCondition<'_>,
    now: Timestamp,
) -> Aggregate {
    let (chosen, refused) = partition_by_selected(view.decisions);
    let previous = PreviousStatusEntries::of(view.previous);
    let clusters: Vec<ClusterStatusEntry<'_>> = chosen
        .iter()
        .map(|decision| {
            let old = previous.named.get(decision.cluster_name.as_str()).copied();
            let mut cluster = cluster::selected_cluster_entry(view, decision, old, now);
            if view.status_form != StatusForm::KubeFleet {
                short::trim_redundant_messages(&mut cluster.entry);
            }
            add_failure_causes(view, &mut cluster);
            reachable::mark(&mut cluster.entry, unreachable, view.generation);
            cluster
        })
        .collect();
    let slots = match view.scheduling {
        Scheduling::Decided { .. } => {
            unfilled_entries(view, chosen.len(), &refused, &previous, now)
        }
        _ => previous.nameless.iter().copied().cloned().collect(),
    };

    let rollup = if clusters.is_empty() {
        Rollup {
            index: latest_index(view),
            snapshot: view.latest.map(|latest| latest.name),
            verdicts: Vec::new(),
        }
    } else {
        match view.strategy {
            RolloutStrategyType::RollingUpdate => rollup::rolling_update_rollup(view, &clusters),
            RolloutStrategyType::External => rollup::external_strategy_rollup(view, &clusters),
        }
    };
    let resources = snapshot_resources(view, rollup.snapshot);
    let mut out = Aggregate::new(PlacementStatus {
        observed_resource_index: rollup
            .index
            .filter(|index| !index.is_empty())
            .map(str::to_owned),
        scheduling_notes: scheduling_notes(view),
        ..PlacementStatus::default()
    });
    out.completed = scheduled.status == Status::True
        && !clusters.is_empty()
        && rollup
            .verdicts
            .iter()
            .all(|verdict| verdict.status == Status::True);
    out.status.conditions = Some(build_placement_conditions(view, scheduled, rollup, now));
    let entries = clusters
        .into_iter()
        .map(|cluster| prioritize(view, cluster));
    let slots = slots
        .into_iter()
        .map(|slot| PrioritizedEntry::new(EntryPriority::Unfilled, slot));
    let entries: Vec<PrioritizedEntry> = entries.chain(slots).collect();
    out.fill_resources(view, resources, &entries);
    let available = out.fill_entries(view, entries);
    out.record_omissions(view, available, now)
}

/// A cluster's entry with its importance.
fn prioritize(view: &AggregateView<'_>, cluster: ClusterStatusEntry<'_>) -> PrioritizedEntry {
    let rolling = view.strategy == RolloutStrategyType::RollingUpdate;
    let class = if cluster.has_condition_with_status(Status::False) {
        // During a large rollout, most False conditions only say that something is in progress.
        match failing_entry(&cluster.entry) {
            Some(_) => EntryPriority::Failing,
            None => EntryPriority::Changing,
        }
    } else if cluster.has_condition_with_status(Status::Unknown)
        || rolling && cluster.target != ClusterVersionState::Current
    {
        EntryPriority::Changing
    } else {
        EntryPriority::Settled
    };
    let entry = cluster.entry;
    let list = entry.conditions.as_deref().unwrap_or_default();
    let class = if conditions::is_true(list, WORKLOAD_FAILING)
        || conditions::is_true(list, DELIVERY_FAILING)
    {
        EntryPriority::Failing
    } else if reachable::mark_of(&entry).is_some() {
        class.min(EntryPriority::Changing)
    } else if short::listed_objects(&entry).is_some() {
        class.min(EntryPriority::Differing)
    } else {
        class
    };
    PrioritizedEntry::new(class, entry)
}

/// Copies the conditions that say why a workload is not available, and why the delivery keeps failing.
fn add_failure_causes(view: &AggregateView<'_>, cluster: &mut ClusterStatusEntry<'_>) {
    let binding = view.bindings.get(cluster.name);
    let Some(found) = binding.filter(|_| view.status_form != StatusForm::KubeFleet) else {
        return;
    };
    let workload = Report::of(found.binding, found.desired_digest)
        .workload_failing_condition()
        .filter(|_| cluster.status(Stage::Available).is_some());
    let delivery = conditions::find(found.binding.conditions(), DELIVERY_FAILING);
    for cause in workload.into_iter().chain(delivery) {
        let copy = Condition {
            observed_generation: Some(view.generation),
            ..cause.clone()
        };
        cluster::insert_extra_condition(&mut cluster.entry, copy);
    }
}

/// Entries of the slots that found no cluster. They have no identity, so the n-th entry continues the previous n-th
/// one.
fn unfilled_entries(
    view: &AggregateView<'_>,
    chosen: usize,
    refused: &[&ClusterDecision],
    previous: &PreviousStatusEntries<'_>,
    now: Timestamp,
) -> Vec<PerClusterPlacementStatus> {
    let count = unfilled_slots(view.policy, chosen, refused.len());
    let entry = |(at, decision): (usize, &&ClusterDecision)| {
        cluster::unfilled_entry(view, decision, previous.nameless.get(at).copied(), now)
    };
    refused.iter().take(count).enumerate().map(entry).collect()
}

/// The placement's conditions: new ones, and unchanged ones of other types.
fn build_placement_conditions(
    view: &AggregateView<'_>,
    scheduled: NewCondition<'_>,
    rollup: Rollup<'_>,
    now: Timestamp,
) -> Vec<Condition> {
    let previous = view
        .previous
        .and_then(|status| status.conditions.as_deref())
        .unwrap_or_default();
    let mut list = vec![scheduled.build(previous, now)];
    list.extend(rollup.verdicts.into_iter().map(|verdict| {
        let new = NewCondition {
            type_: verdict.stage.placement_type(view.scope),
            status: verdict.status,
            reason: verdict.reason.as_str(),
            message: verdict.message,
            observed_generation: Some(view.generation),
        };
        new.build(previous, now)
    }));
    let others = previous
        .iter()
        .filter(|old| condition_position(view.scope, &old.type_).is_none());
    list.extend(others.cloned());
    order(view.scope, &mut list);
    list
}

/// Position of the roll-up's own condition types; none for other types.
pub(crate) fn condition_position(scope: Scope, type_: &str) -> Option<usize> {
    if type_ == placement_scheduled(scope) {
        return Some(0);
    }
    let stages = Stage::APPLY.into_iter().chain([Stage::DiffReported]);
    stages
        .enumerate()
        .find(|(_, stage)| stage.placement_type(scope) == type_)
        .map(|(at, _)| at + 1)
}

/// Sorts the conditions of a placement as the roll-up does: its own first, then the others by type.
pub fn order(scope: Scope, list: &mut [Condition]) {
    list.sort_by(|a, b| {
        let place = |condition: &Condition| {
            condition_position(scope, &condition.type_).unwrap_or(usize::MAX)
        };
        place(a).cmp(&place(b)).then_with(|| a.type_.cmp(&b.type_))
    });
}

/// The latest snapshot's index. None under External, where the index comes from the clusters.
fn latest_index<'a>(view: &AggregateView<'a>) -> Option<&'a str> {
    match view.strategy {
        RolloutStrategyType::RollingUpdate => view.latest.map(|latest| latest.index),
        RolloutStrategyType::External => None,
    }
}

fn snapshot_resources<'a>(
    view: &AggregateView<'a>,
    snapshot: Option<&str>,
) -> Option<&'a [ResourceIdentifier]> {
    let name = snapshot?;
    match view.latest {
        Some(latest) if latest.name == name => Some(latest.resources),
        _ => (view.resources_of)(name),
    }
}

/// Decisions for selected and for other clusters, each sorted by the cluster's name.
fn partition_by_selected(
    decisions: &[ClusterDecision],
) -> (Vec<&ClusterDecision>, Vec<&ClusterDecision>) {
    let (mut chosen, mut refused): (Vec<_>, Vec<_>) =
        decisions.iter().partition(|decision| decision.selected);
    for list in [&mut chosen, &mut refused] {
        list.sort_by(|a, b| (&a.cluster_name, &a.reason).cmp(&(&b.cluster_name, &b.reason)));
    }
    chosen.dedup_by(|a, b| a.cluster_name == b.cluster_name);
    (chosen, refused)
}

/// The entries of the previous status, for lookups.
struct PreviousStatusEntries<'a> {
    named: BTreeMap<&'a str, &'a PerClusterPlacementStatus>,
    nameless: Vec<&'a PerClusterPlacementStatus>,
}

impl<'a> PreviousStatusEntries<'a> {
    fn of(status: Option<&'a PlacementStatus>) -> Self {
        let mut found = Self {
            named: BTreeMap::new(),
            nameless: Vec::new(),
        };
        let entries = status.and_then(|status| status.placement_statuses.as_deref());
        for entry in entries.unwrap_or_default() {
            match entry.cluster_name.as_deref() {
                None | Some("") => found.nameless.push(entry),
                Some(name) => {
                    found.named.insert(name, entry);
                }
            }
        }
        found
    }
}

impl Aggregate {
    fn new(status: PlacementStatus) -> Self {
        Self {
            status,
            omitted_clusters: 0,
            omitted_resources: 0,
            completed: false,
        }
    }

    /// How many bytes of the size budget the status has not used yet.
    fn remaining_bytes(&self, view: &AggregateView<'_>) -> usize {
        let used = view.budget.rest + stored_size(&self.status) + RESERVE;
        view.budget.total.saturating_sub(used)
    }

    fn fill_resources(
        &mut self,
        view: &AggregateView<'_>,
        list: Option<&[ResourceIdentifier]>,
        entries: &[PrioritizedEntry],
    ) {
        // The previous record of omissions must not take up room.
        omissions::clear(&mut self.status);
        let list = list.unwrap_or_default();
        let kept = &list[..budget::fitting_prefix_len(
            list,
            budget::bytes_for_resources(entries, self.remaining_bytes(view)),
        )];
        self.omitted_resources = list.len() - kept.len();
        self.status.selected_resources = (!kept.is_empty()).then(|| kept.to_vec());
    }

    /// Adds the entries that fit, and notes in the Scheduled message what was left out. Returns how many of the omitted
    /// clusters are available, unless that is evident.
    fn fill_entries(
        &mut self,
        view: &AggregateView<'_>,
        entries: Vec<PrioritizedEntry>,
    ) -> Option<usize> {
        let fitted = budget::fit_entries(entries, self.remaining_bytes(view));
        let mut notes = Vec::new();
        if fitted.shortened > 0 {
            let clusters = text::count(fitted.shortened, "cluster");
            notes.push(format!(
                "{clusters} listed without details, which the bindings have"
            ));
        }
        let is_evident = self.completed && fitted.omitted_available == fitted.omitted;
        let available = (fitted.omitted > 0 && view.mode == Mode::Apply && !is_evident)
            .then_some(fitted.omitted_available);
        if fitted.omitted > 0 {
            notes.push(omitted_note(fitted.omitted, "cluster"));
        }
        notes.extend(available.map(available_note));
        if self.omitted_resources > 0 {
            notes.push(omitted_note(self.omitted_resources, "resource"));
        }
        if let Some(scheduled) = self.status.conditions.iter_mut().flatten().next() {
            scheduled
                .message
                .extend(notes.iter().flat_map(|note| ["; ", note]));
        }
        if !notes.is_empty() {
            let all = self.status.scheduling_notes.take().into_iter().chain(notes);
            self.status.scheduling_notes = Some(Vec::from_iter(all).join("; "));
        }
        self.omitted_clusters = fitted.omitted;
        self.status.placement_statuses = (!fitted.entries.is_empty()).then_some(fitted.entries);
        available
    }

    fn record_omissions(
        mut self,
        view: &AggregateView<'_>,
        available: Option<usize>,
        now: Timestamp,
    ) -> Self {
        let omitted = OmittedEntries {
            clusters: self.omitted_clusters,
            available,
            resources: self.omitted_resources,
        };
        let previous = view
            .previous
            .and_then(|status| status.conditions.as_deref());
        if omitted != OmittedEntries::default() {
            let previous = previous.unwrap_or_default();
            omissions::record(&mut self.status, omitted, view.generation, previous, now);
            order(view.scope, self.status.conditions.get_or_insert_default());
        }
        self
    }
}
