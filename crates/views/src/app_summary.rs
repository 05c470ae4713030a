//! The default text of an app's status: its state, what it waits for, and its clusters in groups. The states are
//! those of the dashboard. [`placement::of_clusters`] has the conditions of each cluster.

mod addon;
mod clusters;
mod since;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::iter::repeat_n;
use std::sync::Arc;

use jiff::Timestamp;
use windlass_aggregator::reachable::mark_of;
use windlass_aggregator::readiness::State;
use windlass_api::class::GateReason;
use windlass_api::conditions::placement_scheduled;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::{Binding, Placement, Scope, UpdateRun};
use windlass_api::{ObjectKey, text};
use windlass_status::conditions::find;

pub(crate) use self::addon::addon_fault;
pub use self::addon::{
    addon_badge, addon_conditions, addon_heading, addon_list, addon_row, of_addon,
};
use self::since::Since;
use crate::overview::{ClusterContext, CopyState, Overview, PlacementWithEntries, placement_badge};
use crate::placement::gates::Gates;
use crate::placement::replicas::Replicas;
use crate::placement::{self, entries, rollback};
use crate::table::line;
use crate::timeouts::Clocks;
use crate::tone::{Badge, Tone};

/// How many different reasons for a lack of clusters are shown.
const REASONS: usize = 3;
/// Reasons of a wait that doesn't end by itself. Not every status has the condition ChangeRequired for them.
const DEAD_ENDS: [&str; 6] = [
    reasons::NO_CLUSTER_SELECTED,
    reasons::NO_RESOURCE_SELECTED,
    GateReason::ClassNotFound.as_str(),
    GateReason::ClassUnreadable.as_str(),
    GateReason::DependencyNotFound.as_str(),
    GateReason::RunNotStarted.as_str(),
];

/// What a placement's status doesn't say about its clusters. A part that the user can't read is empty.
#[derive(Default)]
pub struct ClusterEvidence {
    pub bindings: Vec<Arc<Binding>>,
    pub runs: Vec<Arc<UpdateRun>>,
    pub clocks: Option<Clocks>,
    pub replicas: Replicas,
}

/// A default text.
#[derive(Default)]
pub struct AppSummary {
    pub text: String,
    /// Whether it leaves out the names or the details of some clusters.
    pub is_abridged: bool,
}

/// The state of a placement as a whole, in every view that names one.
pub(crate) struct AppState {
    pub badge: Badge,
    pub since: Since,
    /// What the placement waits for; empty if nothing.
    pub message: String,
}

impl AppState {
    pub(crate) fn of(placement: &Placement) -> Self {
        let (badge, waits_for) = placement_badge(placement);
        let silence = entries(placement).iter().find_map(mark_of);
        // A status in KubeFleet's form stays ready while a cluster is silent.
        let silence = silence.filter(|_| badge.1 == State::Ready.as_str());
        let badge = match rollback::state(placement) {
            Some(reasons::ROLLING_BACK) => Badge(Tone::Busy, "Rolling back"),
            Some(reasons::ROLLBACK_FAILED) => Badge(Tone::Bad, "Rollback failed"),
            Some(_) => Badge(Tone::Waiting, "Rolled back"),
            None if silence.is_some() => CopyState::Unreachable.badge(),
            None if badge.0 == Tone::Busy && is_dead_end(placement) => Badge(Tone::Bad, "Blocked"),
            None => badge,
        };
        let parts = waits_for
            .into_iter()
            .chain(silence.map(|it| it.message.clone()));
        // A status in KubeFleet's form has no condition Ready. Its last stage tells only since when it is ready.
        let last_stage = || placement::of_placement(placement).filter(|it| it.status == "True");
        let ready = find(placement.conditions(), condition_types::READY);
        let ready = ready.or(silence).or_else(last_stage);
        Self {
            badge,
            since: Since::of(&placement.metadata, badge, ready),
            message: Vec::from_iter(parts).join(". "),
        }
    }
}

/// The state of a placement as a whole, as [`AppState`] has it.
#[must_use]
pub fn app_badge(placement: &Placement) -> Badge {
    AppState::of(placement).badge
}

/// Whether the policy lacks clusters, or waiting doesn't help for another reason.
pub(crate) fn is_dead_end(placement: &Placement) -> bool {
    if placement.status.is_none() || placement.metadata.deletion_timestamp.is_some() {
        return false;
    }
    let readiness = placement::readiness(placement);
    let conditions = placement.conditions().iter();
    let mut current =
        conditions.filter(|it| it.observed_generation >= placement.metadata.generation);
    DEAD_ENDS.contains(&readiness.reason.as_str())
        || current.any(|it| {
            it.type_ == placement_scheduled(Scope::of(placement)) && it.status == "False"
                || it.type_ == condition_types::CHANGE_REQUIRED && it.status == "True"
        })
}

/// The default text of `windlass status NAME`.
#[must_use]
pub fn of_placement(
    placement: &Placement,
    evidence: &ClusterEvidence,
    now: Timestamp,
) -> AppSummary {
    let state = AppState::of(placement);
    let (key, since) = (ObjectKey::of(placement), state.since.words(now));
    let heading = format!("{key}: {}{since}", state.badge.1);
    with_clusters(heading, placement, &[&state.message], evidence, now)
}

/// Completes the first line of a summary, and adds the notes and the table of clusters.
fn with_clusters(
    mut text: String,
    placement: &Placement,
    messages: &[&str],
    evidence: &ClusterEvidence,
    now: Timestamp,
) -> AppSummary {
    let shared = Arc::new(placement.clone());
    let placed = PlacementWithEntries::new(shared, &evidence.bindings, &evidence.runs);
    let context = ClusterContext::default();
    let overview = placed.overview(&context);
    text += &format!("{}\n", extent(&overview));
    text += &placement::warning_lines(placement);
    text += &note_lines(placement, messages, evidence);
    let table = clusters::table(&overview, evidence, now);
    AppSummary {
        text: text + &table.text,
        ..table
    }
}

/// Such as `; version 2, available on 3/4 clusters`.
fn extent(overview: &Overview<'_>) -> String {
    let placement = overview.placement;
    if placement.metadata.deletion_timestamp.is_some() {
        return String::new();
    }
    let (shown, available) = (
        placement::versions_cell(placement),
        placement::available_cell(placement),
    );
    if let Some(progress) = shown.parse().ok().and_then(|it| progress(overview, it)) {
        return format!("; {progress}, and the app is available on {available}");
    }
    let versions = match shown {
        none if none == "-" => String::new(),
        all if all.contains(',') => format!("versions {all}, "),
        one => format!("version {one}, "),
    };
    format!("; {versions}available on {available} clusters")
}

/// How far a version has got. None unless a cluster runs another one, which also counts as available.
fn progress(overview: &Overview<'_>, version: u64) -> Option<String> {
    let staying = overview
        .clusters
        .iter()
        .filter(|it| it.state != CopyState::Leaving);
    let unlisted = repeat_n(overview.unlisted.version, overview.unlisted.count);
    let all = Vec::from_iter(staying.map(|it| it.version).chain(unlisted));
    let reached = all.iter().filter(|it| **it == Some(version)).count();
    let has_others = all.iter().flatten().any(|it| *it != version);
    has_others.then(|| format!("version {version} is on {reached}/{} clusters", all.len()))
}

/// A line for each message, note, gate and move, unless an earlier line has it.
fn note_lines(placement: &Placement, messages: &[&str], evidence: &ClusterEvidence) -> String {
    let gates = Gates::of(placement);
    let conditions = gates.decisions.iter().chain(&gates.closed);
    let conditions = conditions.chain(&gates.moves).map(|it| &*it.message);
    let notes = messages
        .iter()
        .copied()
        .chain(placement::notes(placement, None));
    let mut lines = Vec::<String>::new();
    for note in notes.chain(conditions) {
        if !lines.iter().any(|it| it.contains(note)) {
            lines.push(note.to_owned());
        }
    }
    if placement.metadata.deletion_timestamp.is_none() {
        lines.extend(unpicked_line(placement));
        // The condition ReplicasDivided has the sums for the selected clusters.
        lines.extend(
            gates
                .text()
                .into_iter()
                .chain(evidence.replicas.sums_with_leftovers()),
        );
    }
    lines.retain(|it| !it.is_empty());
    lines.iter().map(|it| format!("  {}\n", line(it))).collect()
}

/// Why other clusters don't fill the places that the policy has left.
fn unpicked_line(placement: &Placement) -> Option<String> {
    let reasons = entries(placement)
        .iter()
        .filter_map(|it| it.not_picked.as_deref());
    let reasons = BTreeSet::from_iter(reasons.map(line));
    (!reasons.is_empty()).then(|| format!("not picked: {}", text::some_of(reasons, REASONS)))
}
