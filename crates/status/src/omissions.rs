//! What the status of a placement leaves out to limit its size. `status.omitted` has the numbers, and notes in the
//! message of Scheduled repeat them for users.

use windlass_api::conditions::Status;
use windlass_api::placement::{OmittedEntries, PlacementStatus};
use windlass_api::registry::{condition_types, reasons};
use windlass_api::{Condition, text};

use crate::conditions::{NewCondition, remove};

/// What a written status omits.
#[must_use]
pub fn omitted_entries(status: &PlacementStatus) -> OmittedEntries {
    status.omitted.unwrap_or_default()
}

/// Whether a written status omits a cluster or a resource.
#[must_use]
pub const fn is_truncated(status: &PlacementStatus) -> bool {
    status.omitted.is_some()
}

/// Removes the record of what a status omits.
pub fn clear(status: &mut PlacementStatus) {
    status.omitted = None;
    if let Some(list) = &mut status.conditions {
        remove(list, condition_types::STATUS_TRUNCATED);
    }
}

/// Records what a status omits, after [`clear`]. `previous` has the conditions of the last status.
pub fn record(
    status: &mut PlacementStatus,
    omitted: OmittedEntries,
    generation: i64,
    previous: &[Condition],
    now: jiff::Timestamp,
) {
    let new = NewCondition {
        type_: condition_types::STATUS_TRUNCATED,
        status: Status::True,
        reason: reasons::SIZE_LIMIT,
        message: "Entries are omitted to limit the size".to_owned(),
        observed_generation: Some(generation),
    };
    let list = status.conditions.get_or_insert_default();
    list.push(new.build(previous, now));
    status.omitted = Some(omitted);
}

/// The note that `count` clusters or resources have no entry.
#[must_use]
pub fn omitted_note(count: usize, noun: &str) -> String {
    let entries = text::count(count, noun);
    format!("{entries} omitted to limit the size of the status")
}

/// The note that `count` of the clusters without an entry are available.
#[must_use]
pub fn available_note(count: usize) -> String {
    format!("{count} of the omitted clusters available")
}

/// How many selected clusters have no entry in a written status.
#[must_use]
pub fn omitted_clusters(status: &PlacementStatus) -> usize {
    omitted_entries(status).clusters
}

/// How many of the omitted clusters are available and reachable. `None` if the status does not say so, because the
/// placement is complete or only reports differences.
#[must_use]
pub fn omitted_available(status: &PlacementStatus) -> Option<usize> {
    omitted_entries(status).available
}

/// How many clusters are selected, with or without an entry.
#[must_use]
pub fn selected_clusters(status: &PlacementStatus) -> usize {
    let entries = status.placement_statuses.iter().flatten();
    entries.filter(|entry| entry.cluster_name.is_some()).count() + omitted_clusters(status)
}
