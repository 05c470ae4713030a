//! What the status of a placement leaves out to limit its size. Notes in the message of Scheduled record it.

use windlass_api::placement::PlacementStatus;
use windlass_api::text;

/// Follows a number and a noun.
const OMITTED: &str = " omitted to limit the size of the status";
/// Follows a number.
const AVAILABLE: &str = " of the omitted clusters available";

/// The note that `count` clusters or resources have no entry.
#[must_use]
pub fn omitted_note(count: usize, noun: &str) -> String {
    format!("{}{OMITTED}", text::count(count, noun))
}

/// The note that `count` of the clusters without an entry are available.
#[must_use]
pub fn available_note(count: usize) -> String {
    format!("{count}{AVAILABLE}")
}

fn notes(status: &PlacementStatus) -> impl Iterator<Item = &str> {
    let scheduled = status.conditions.iter().flatten().next();
    scheduled.into_iter().flat_map(|c| c.message.rsplit("; "))
}

/// How many selected clusters have no entry in a written status.
#[must_use]
pub fn omitted_clusters(status: &PlacementStatus) -> usize {
    omitted(status, "cluster")
}

/// How many selected resources are not in the list of a written status.
#[must_use]
pub fn omitted_resources(status: &PlacementStatus) -> usize {
    omitted(status, "resource")
}

fn omitted(status: &PlacementStatus, singular: &str) -> usize {
    let count = |note: &str| {
        let (number, noun) = note.strip_suffix(OMITTED)?.split_once(' ')?;
        // Earlier releases wrote the plural in another way.
        noun.starts_with(singular).then(|| number.parse().ok())?
    };
    notes(status).find_map(count).unwrap_or(0)
}

/// How many of the omitted clusters are available and reachable. `None` if the status does not say so, because the
/// placement is complete or an earlier release wrote the status.
#[must_use]
pub fn omitted_available(status: &PlacementStatus) -> Option<usize> {
    notes(status).find_map(|note| note.strip_suffix(AVAILABLE)?.parse().ok())
}

/// How many clusters are selected, with or without an entry.
#[must_use]
pub fn selected_clusters(status: &PlacementStatus) -> usize {
    let entries = status.placement_statuses.iter().flatten();
    entries.filter(|entry| entry.cluster_name.is_some()).count() + omitted_clusters(status)
}
