//! Formats the status of placements.

pub mod gates;
pub mod progress;
pub mod replicas;
pub(crate) mod rollback;
pub mod view;

use std::collections::BTreeSet;
use std::iter::once;

use jiff::Timestamp;
use windlass_aggregator::reachable::mark_of;
use windlass_aggregator::readiness::{Readiness, State, is_summary};
use windlass_aggregator::unlisted_objects;
use windlass_api::conditions::{Stage, placement_deleting, placement_scheduled};
use windlass_api::placement::PerClusterPlacementStatus;
use windlass_api::registry::condition_types;
use windlass_api::registry::condition_types::{DELIVERY_FAILING, SCHEDULED, WORKLOAD_FAILING};
use windlass_api::registry::reasons::READY_WHERE_REACHABLE;
use windlass_api::scoped::{Placement, Scope};
use windlass_api::{Condition, ObjectKey, text};
use windlass_plan::planner::status::selected_before;
use windlass_status::conditions::{find, is_true};
use windlass_status::defaults::{placement_type, rollout_type};
use windlass_status::omissions::{omitted_available, omitted_clusters};
use windlass_status::transitions::placement_deletion_held;

use self::gates::Gates;
use self::replicas::Replicas;
use crate::naming::fleet_name;
use crate::table::{self, cells, line, table};
use crate::timeouts::{self, Clocks};

const UNREACHABLE: &str = "Unreachable";

/// The heading of the wide table of placements.
pub(crate) fn heading() -> Vec<String> {
    cells([
        "PLACEMENT",
        "VERSION",
        "AVAILABLE",
        "STATE",
        "REASON",
        "AGE",
        "POLICY",
        "STRATEGY",
        "MESSAGE",
    ])
}

/// A placement's row in the wide table of placements.
pub(crate) fn list_row(placement: &Placement, now: Timestamp) -> Vec<String> {
    let (state, shown) = headline(placement);
    let mut row = cells([
        &ObjectKey::of(placement).to_string(),
        index_cell(rollback::shown_index(placement)),
        &available_cell(placement),
        &state,
        reason_cell(shown),
        &age_cell(shown, now),
    ]);
    row.extend(policy_and_strategy(placement));
    row.push(list_message(placement, shown.map_or("", |it| &it.message)));
    row
}

/// The last cell of a placement's row: the left data, the message, and what else holds the placement back.
pub(crate) fn list_message(placement: &Placement, message: &str) -> String {
    let message = Gates::of(placement).append_blockers_to(message);
    let left = crate::left_data::condition(placement).map(|condition| &*condition.message);
    let parts = left.into_iter().chain([&*message]);
    let parts = Vec::from_iter(parts.filter(|part| !part.is_empty()));
    line(&parts.join("; "))
}

/// The placement type and the rollout type, as the spec spells them.
pub fn policy_and_strategy(placement: &Placement) -> [String; 2] {
    let policy = placement_type(placement.spec.policy.as_ref());
    let strategy = rollout_type(placement.spec.strategy.as_ref());
    [format!("{policy:?}"), format!("{strategy:?}")]
}

/// The index of the resource snapshot in the placement's status.
pub fn observed_index(placement: &Placement) -> Option<&str> {
    let status = placement.status.as_ref()?;
    status.observed_resource_index.as_deref()
}

pub fn condition<'a>(placement: &'a Placement, type_: &str) -> Option<&'a Condition> {
    find(placement.conditions(), type_)
}

/// The readiness that the hub reports, or else the one that follows from the placement's other conditions.
pub fn readiness(placement: &Placement) -> Readiness {
    let none = Default::default();
    let status = placement.status.as_ref().unwrap_or(&none);
    Readiness::reported(placement).unwrap_or_else(|| Readiness::of(placement, status))
}

/// The placement's name for `--output name`.
pub fn name(placement: &Placement) -> String {
    fleet_name(placement.kind_text(), &ObjectKey::of(placement).name)
}

/// The objects that the placement selects.
pub fn resources(placement: &Placement) -> String {
    let mut rows = vec![cells(["KIND", "NAMESPACE", "NAME"])];
    rows.extend(selected_before(placement).iter().map(|object| {
        cells([
            &object.kind,
            object.namespace.as_deref().unwrap_or("-"),
            &line(&object.name),
        ])
    }));
    table(&rows)
}

/// One line about the placement, then one per cluster. With a limit, unfinished clusters come first. Without `clocks`,
/// the columns WAITING and TIMES OUT are omitted.
/// Divided replicas add their sums and the column REPLICAS.
#[must_use]
pub fn of_clusters(
    placement: &Placement,
    now: Timestamp,
    limit: Option<usize>,
    clocks: Option<&Clocks>,
    replicas: &Replicas,
) -> String {
    let (state, shown) = headline(placement);
    let mut text = format!(
        "{}: version {}, available on {}, {state} ({}) for {}\n",
        ObjectKey::of(placement),
        index_cell(rollback::shown_index(placement)),
        available_cell(placement),
        reason_cell(shown),
        age_cell(shown, now)
    );
    text += &warning_lines(placement);
    let message = shown.map(|condition| condition.message.as_str());
    for detail in message.into_iter().chain(notes(placement, shown)) {
        text += &format!("  {}\n", line(detail));
    }
    text += &gate_lines(placement, message.unwrap_or_default(), now);
    if placement.metadata.deletion_timestamp.is_some() {
        // Omit the per-cluster entries, because they date from before the deletion.
        return text;
    }
    text.extend(replicas.sums().map(|sum| format!("  {}\n", line(&sum))));
    let mut entries = sorted_entries(placement);
    if entries.is_empty() {
        return text + "no cluster has been selected\n";
    }
    if limit.is_some_and(|limit| limit < entries.len()) {
        entries.sort_by_cached_key(|entry| {
            mark_of(entry).is_none()
                && cluster_summary_condition(entry).is_some_and(|c| c.status == "True")
        });
    }
    let mut head = cells(["CLUSTER", "VERSION"]);
    head.extend((!replicas.is_empty()).then(|| replicas.heading("REPLICAS")));
    head.extend(cells(["STATE", "REASON", "AGE"]));
    head.extend(clocks.iter().flat_map(|_| cells(["WAITING", "TIMES OUT"])));
    head.push("MESSAGE".to_owned());
    let rows = entries
        .into_iter()
        .map(|entry| cluster_row(entry, now, clocks, replicas));
    text + "\n" + &table::truncated_table(head, rows, limit)
}

/// The warnings about left data, and about objects that another tool tracks.
pub(crate) fn warning_lines(placement: &Placement) -> String {
    let tracked = find(placement.conditions(), condition_types::TRACKED_ON_CLUSTER);
    let all = crate::left_data::condition(placement)
        .into_iter()
        .chain(tracked)
        .chain(mismatch(placement));
    all.map(|it| format!("  WARNING: {}\n", line(&it.message)))
        .collect()
}

/// The condition about clusters whose labels no longer match.
#[must_use]
pub fn mismatch(placement: &Placement) -> Option<&Condition> {
    find(placement.conditions(), condition_types::LABELS_MISMATCHED)
        .filter(|_| placement.metadata.deletion_timestamp.is_none())
}

/// The class and the dependencies, and a line for each closed gate and each kind of move. A message is left out if
/// `shown` has it.
fn gate_lines(placement: &Placement, shown: &str, now: Timestamp) -> String {
    let gates = Gates::of(placement);
    let closed = gates.closed.iter().chain(&gates.moves).map(|gate| {
        let (state, age) = (state_cell(Some(gate)), age_cell(Some(gate), now));
        let head = match gate.status == "True" {
            // The condition stays True through the steps of a move, so its age says nothing about the reason.
            true => format!("{state} ({})", gate.reason),
            false => format!("{state} ({}) for {age}", gate.reason),
        };
        match shown.contains(&gate.message) {
            true => head,
            false => format!("{head}: {}", gate.message),
        }
    });
    let decisions = gates
        .decisions
        .iter()
        .filter(|it| !shown.contains(&it.message));
    let all = gates
        .text()
        .into_iter()
        .chain(decisions.map(|it| it.message.clone()))
        .chain(closed);
    all.map(|text| format!("  {}\n", line(&text))).collect()
}

/// Notes that matter even if all clusters are ready: the hub's additions to the Scheduled message, such as why the
/// current content can't roll out, and the objects that deletion protection keeps.
pub fn notes<'a>(placement: &'a Placement, shown: Option<&Condition>) -> Vec<&'a str> {
    let scope = Scope::of(placement);
    placement
        .conditions()
        .iter()
        .filter(|condition| shown.is_none_or(|shown| shown.type_ != condition.type_))
        .filter_map(|condition| match &*condition.type_ {
            type_ if type_ == placement_scheduled(scope) => {
                placement.status.as_ref()?.scheduling_notes.as_deref()
            }
            type_ if type_ == placement_deletion_held(scope) && condition.status == "True" => {
                Some(&*condition.message)
            }
            condition_types::RESOURCES_MISSING
            | condition_types::PODS_OUTDATED
            | condition_types::CRDS_KEPT
            | condition_types::VALUES_KEPT => Some(&*condition.message),
            _ => None,
        })
        .collect()
}

fn cluster_row(
    entry: &PerClusterPlacementStatus,
    now: Timestamp,
    clocks: Option<&Clocks>,
    replicas: &Replicas,
) -> Vec<String> {
    let shown = cluster_summary_condition(entry);
    let (cluster, silence) = (entry.cluster_name.as_deref(), mark_of(entry));
    let mut row = cells([
        cluster.unwrap_or("(none found)"),
        index_cell(entry.observed_resource_index.as_deref()),
    ]);
    row.extend((!replicas.is_empty()).then(|| replicas.cell(cluster.unwrap_or_default())));
    row.extend(cells([
        &silence.map_or_else(|| state_cell(shown), |_| UNREACHABLE.to_owned()),
        reason_cell(silence.or(shown)),
        &age_cell(silence.or(shown), now),
    ]));
    if let Some(clocks) = clocks {
        let running = cluster.and_then(|cluster| clocks.get(cluster));
        row.extend(timeouts::clock_cells(running, now));
    }
    let silence = silence.map(|silence| {
        let since = silence.last_transition_time.0;
        let last = shown.map(|_| format!("; last report: {}", state_cell(shown)));
        format!("unreachable since {since}{}", last.unwrap_or_default())
    });
    row.push(Vec::from_iter(silence.into_iter().chain(cluster_details(entry))).join("; "));
    row
}

/// What a cluster reports beyond its state: what it waits for, its drift, and what it has not deleted.
pub(crate) fn cluster_details(entry: &PerClusterPlacementStatus) -> impl Iterator<Item = String> {
    let shows_message = |shown: &&Condition| {
        shown.status != "True"
            || has_failing_workload(entry)
            || shown.type_ == Stage::DiffReported.as_str()
            || entry.scaled_to_zero
    };
    let message = lasting_error(entry)
        .or_else(|| cluster_summary_condition(entry).filter(shows_message))
        .map(|shown| line(&shown.message));
    let message = unlisted_objects(entry).map(str::to_owned).or(message);
    let leftovers = entry.leftover_placements.as_deref().unwrap_or_default();
    let left = leftovers.first().map(|first| match leftovers.len() - 1 {
        0 => format!("not deleted yet: {}", line(&first.message)),
        more => format!("not deleted yet: {}, and {more} more", line(&first.message)),
    });
    let drifted = entry.drifted_placements.as_ref().map(Vec::len);
    let drifted = drifted.filter(|number| *number > 0).map(|number| {
        format!(
            "{} {} drifted",
            text::count(number, "object"),
            text::agree(number, "has", "have")
        )
    });
    [message, drifted, left].into_iter().flatten()
}

/// Whether the hub has diagnosed a failing workload on the cluster.
pub fn has_failing_workload(entry: &PerClusterPlacementStatus) -> bool {
    let conditions = entry.conditions.as_deref().unwrap_or_default();
    is_true(conditions, WORKLOAD_FAILING)
}

/// The condition that says why the delivery to a cluster keeps failing.
pub(crate) fn lasting_error(entry: &PerClusterPlacementStatus) -> Option<&Condition> {
    find(entry.conditions.as_deref()?, DELIVERY_FAILING)
}

/// The condition that summarizes the state of a cluster.
pub fn cluster_summary_condition(entry: &PerClusterPlacementStatus) -> Option<&Condition> {
    let conditions = entry.conditions.as_deref().unwrap_or_default();
    summary_condition(
        conditions,
        once(SCHEDULED).chain(stage_condition_types(Stage::as_str)),
    )
}

/// The state of a placement in a word, and the condition that explains it. While a rollout is unfinished, that is
/// the hub's summary.
pub(crate) fn headline(placement: &Placement) -> (String, Option<&Condition>) {
    let Some((readiness, ready)) = not_ready_condition(placement) else {
        let shown = of_placement(placement);
        let is_done = shown.is_some_and(|shown| shown.status == "True")
            && placement.metadata.deletion_timestamp.is_none();
        if let Some(silence) = entries(placement)
            .iter()
            .find_map(mark_of)
            .filter(|_| is_done)
        {
            return (UNREACHABLE.to_owned(), Some(silence));
        }
        return (state_cell(shown).replace(placement.kind_text(), ""), shown);
    };
    let word = match readiness.state {
        State::Reconciling if readiness.is_blocked() => "Blocked",
        State::Reconciling if readiness.reason == READY_WHERE_REACHABLE => UNREACHABLE,
        state => state.as_str(),
    };
    (
        rollback::state(placement).unwrap_or(word).to_owned(),
        Some(ready),
    )
}

/// The Ready condition if it is False, unless it only repeats a scheduling problem.
fn not_ready_condition(placement: &Placement) -> Option<(Readiness, &Condition)> {
    let readiness = Readiness::reported(placement).filter(|found| found.state != State::Ready)?;
    let conditions = placement.conditions();
    let is_scheduled = is_true(conditions, placement_scheduled(Scope::of(placement)));
    let ready = find(conditions, State::Ready.as_str())?;
    let counts =
        placement.metadata.deletion_timestamp.is_none() && (is_scheduled || readiness.is_blocked());
    counts.then_some((readiness, ready))
}

/// The condition that summarizes the state of a placement.
pub(crate) fn of_placement(placement: &Placement) -> Option<&Condition> {
    let (conditions, scope) = (placement.conditions(), Scope::of(placement));
    if placement.metadata.deletion_timestamp.is_some() {
        let deleting = find(conditions, placement_deleting(scope));
        return deleting.or_else(|| conditions.iter().rfind(|condition| !is_summary(condition)));
    }
    let stages = stage_condition_types(move |stage| stage.placement_type(scope));
    summary_condition(conditions, once(placement_scheduled(scope)).chain(stages))
}

/// The per-cluster entries in the status.
pub fn entries(placement: &Placement) -> &[PerClusterPlacementStatus] {
    placement
        .status
        .as_ref()
        .and_then(|status| status.placement_statuses.as_deref())
        .unwrap_or_default()
}

/// The per-cluster entries, sorted by cluster name. Entries without a cluster come last.
fn sorted_entries(placement: &Placement) -> Vec<&PerClusterPlacementStatus> {
    let mut sorted = Vec::from_iter(entries(placement));
    sorted.sort_by_cached_key(|entry| {
        let name = entry.cluster_name.as_deref();
        (name.is_none(), name.map(text::natural))
    });
    sorted
}

/// The cell of the column AVAILABLE.
pub(crate) fn available_cell(placement: &Placement) -> String {
    if placement.metadata.deletion_timestamp.is_some() {
        return "-".to_owned();
    }
    let (available, selected) = count_available_and_selected(placement);
    format!("{available}/{selected}")
}

/// How many clusters have everything available, and how many are selected. This includes the clusters that a large
/// status omits.
fn count_available_and_selected(placement: &Placement) -> (usize, usize) {
    let selected = selected(placement);
    let holds = |entry: &&&PerClusterPlacementStatus| {
        let mut conditions = entry.conditions.iter().flatten();
        conditions.any(|c| c.type_ == Stage::Available.as_str() && c.status == "True")
            && mark_of(entry).is_none()
    };
    let omitted = placement.status.as_ref().map_or(0, omitted_clusters);
    let everywhere = Stage::Available.placement_type(Scope::of(placement));
    let is_everywhere =
        of_placement(placement).is_some_and(|c| c.type_ == everywhere && c.status == "True");
    let noted = placement.status.as_ref().and_then(omitted_available);
    let unlisted = noted.unwrap_or(if is_everywhere { omitted } else { 0 });
    let available = selected.iter().filter(holds).count() + unlisted;
    (available, selected.len() + omitted)
}

/// The status entries that name a cluster.
pub fn selected(placement: &Placement) -> Vec<&PerClusterPlacementStatus> {
    let named = |entry: &&PerClusterPlacementStatus| entry.cluster_name.is_some();
    entries(placement).iter().filter(named).collect()
}

/// The condition types of the stages, in order.
fn stage_condition_types(
    name: impl Fn(Stage) -> &'static str + Clone,
) -> impl DoubleEndedIterator<Item = &'static str> + Clone {
    Stage::APPLY
        .into_iter()
        .chain([Stage::DiffReported])
        .map(name)
}

/// The first condition that is not True, or else the last one.
fn summary_condition(
    conditions: &[Condition],
    types: impl DoubleEndedIterator<Item = &'static str> + Clone,
) -> Option<&Condition> {
    let mut known = types.filter_map(|type_| find(conditions, type_));
    let last = known.clone().next_back();
    known.find(|condition| condition.status != "True").or(last)
}

/// The condition's type, followed by its status unless that is True.
pub(crate) fn state_cell(shown: Option<&Condition>) -> String {
    match shown {
        None => "Pending".to_owned(),
        Some(condition) if condition.status == "True" => condition.type_.clone(),
        Some(condition) => format!("{}={}", condition.type_, condition.status),
    }
}

pub(crate) fn reason_cell(shown: Option<&Condition>) -> &str {
    shown.map_or("-", |condition| &condition.reason)
}

/// The placement's version, or those of its clusters while they differ.
pub(crate) fn versions_cell(placement: &Placement) -> String {
    if let Some(index) = rollback::shown_index(placement).filter(|it| !it.is_empty()) {
        return index.to_owned();
    }
    let all = entries(placement).iter();
    let all = all.filter_map(|it| it.observed_resource_index.as_deref());
    let all = BTreeSet::from_iter(all.filter(|it| !it.is_empty()));
    index_cell(Some(&text::some_of(all, 3))).to_owned()
}

/// What a cluster waits for that has the latest version, and is still to change.
#[must_use]
pub fn pending_change(placement: &Placement) -> &'static str {
    match rollback::condition(placement) {
        Some(back) if back.status != "True" => "the rollback",
        _ => "changed overrides or a changed apply strategy",
    }
}

fn index_cell(observed: Option<&str>) -> &str {
    observed.filter(|index| !index.is_empty()).unwrap_or("-")
}

/// The time since the condition's last transition.
pub(crate) fn age_cell(shown: Option<&Condition>, now: Timestamp) -> String {
    table::age_or_dash(shown.map(|condition| &condition.last_transition_time), now)
}

#[cfg(test)]
mod tests;
