//! Reads what earlier releases stored only in messages. Never change these words.

use windlass_api::placement::PlacementStatus;

/// Follows a number and a noun.
const OMITTED: &str = " omitted to limit the size of the status";
/// Follows a number.
const AVAILABLE: &str = " of the omitted clusters available";

fn notes(status: &PlacementStatus) -> impl Iterator<Item = &str> {
    let scheduled = status.conditions.iter().flatten().next();
    scheduled.into_iter().flat_map(|c| c.message.rsplit("; "))
}

/// How many clusters or resources have no entry, according to the message of Scheduled.
pub fn omitted(status: &PlacementStatus, singular: &str) -> usize {
    let count = |note: &str| {
        let (number, noun) = note.strip_suffix(OMITTED)?.split_once(' ')?;
        // The form of the plural has changed.
        noun.starts_with(singular).then(|| number.parse().ok())?
    };
    notes(status).find_map(count).unwrap_or(0)
}

/// How many of the omitted clusters are available, according to the message of Scheduled.
pub fn omitted_available(status: &PlacementStatus) -> Option<usize> {
    notes(status).find_map(|note| note.strip_suffix(AVAILABLE)?.parse().ok())
}
