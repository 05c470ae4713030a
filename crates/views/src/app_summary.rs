//! The default text of an app's status: its state, what it waits for, and its clusters in groups. The states are
//! those of the dashboard. [`placement::of_clusters`] has the conditions of each cluster.

mod addon;
mod clusters;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use windlass_aggregator::reachable::mark_of;
use windlass_aggregator::readiness::State;
use windlass_api::registry::reasons;
use windlass_api::scoped::{Binding, Placement, UpdateRun};
use windlass_api::{Condition, ObjectKey, text};

pub use self::addon::{addon_badge, addon_heading, addon_list, addon_row, of_addon};
use crate::overview::{Badge, CopyState, placement_badge};
use crate::placement::gates::Gates;
use crate::placement::replicas::Replicas;
use crate::placement::{self, entries, rollback};
use crate::scheduling::why_not_picked;
use crate::table::line;
use crate::timeouts::Clocks;
use crate::tone::Tone;

/// How many different reasons for a lack of clusters are shown.
const REASONS: usize = 3;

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

/// The state of a placement as a whole.
pub(crate) struct AppState<'a> {
    pub badge: Badge,
    /// The condition whose age is that of the state.
    pub cause: Option<&'a Condition>,
    /// What the placement waits for; empty if nothing.
    pub message: String,
}

impl<'a> AppState<'a> {
    pub fn of(placement: &'a Placement) -> Self {
        let ((badge, waits_for), (_, cause)) =
            (placement_badge(placement), placement::headline(placement));
        let silence = entries(placement).iter().find_map(mark_of);
        // A status in KubeFleet's form stays ready while a cluster is silent.
        let silence = silence.filter(|_| badge.1 == State::Ready.as_str());
        let badge = match rollback::state(placement) {
            Some(reasons::ROLLING_BACK) => Badge(Tone::Busy, "Rolling back"),
            Some(reasons::ROLLBACK_FAILED) => Badge(Tone::Bad, "Rollback failed"),
            Some(_) => Badge(Tone::Waiting, "Rolled back"),
            None if silence.is_some() => CopyState::Unreachable.badge(),
            None => badge,
        };
        let parts = waits_for
            .into_iter()
            .chain(silence.map(|it| it.message.clone()));
        Self {
            badge,
            cause,
            message: Vec::from_iter(parts).join(". "),
        }
    }
}

/// The default text of `windlass status NAME`.
#[must_use]
pub fn of_placement(
    placement: &Placement,
    evidence: &ClusterEvidence,
    now: Timestamp,
) -> AppSummary {
    let state = AppState::of(placement);
    let mut text = format!("{}: {}", ObjectKey::of(placement), state.badge.1);
    if state.cause.is_some() {
        text += &format!(" for {}", placement::age_cell(state.cause, now));
    }
    text += &format!("{}\n", extent(placement));
    text += &placement::warning_lines(placement);
    text += &note_lines(placement, &[&state.message], evidence);
    let table = clusters::table(placement, evidence, now);
    AppSummary {
        text: text + &table.text,
        ..table
    }
}

/// Such as `; version 2, available on 3/4 clusters`.
fn extent(placement: &Placement) -> String {
    if placement.metadata.deletion_timestamp.is_some() {
        return String::new();
    }
    let versions = match placement::versions_cell(placement) {
        none if none == "-" => String::new(),
        all if all.contains(',') => format!("versions {all}, "),
        one => format!("version {one}, "),
    };
    let available = placement::available_cell(placement);
    format!("; {versions}available on {available} clusters")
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
        lines.extend(gates.text().into_iter().chain(evidence.replicas.sums()));
    }
    lines.retain(|it| !it.is_empty());
    lines.iter().map(|it| format!("  {}\n", line(it))).collect()
}

/// Why other clusters don't fill the places that the policy has left.
fn unpicked_line(placement: &Placement) -> Option<String> {
    let unfilled = entries(placement).iter();
    let unfilled = unfilled.filter(|it| it.cluster_name.is_none());
    let reasons = unfilled.filter_map(placement::cluster_summary_condition);
    let reasons = BTreeSet::from_iter(reasons.map(|it| why_not_picked(&it.message, "")));
    (!reasons.is_empty()).then(|| format!("not picked: {}", text::some_of(reasons, REASONS)))
}
