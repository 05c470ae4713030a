//! The facts that earlier releases have only in messages and reasons. Never change these words.

use windlass_api::extension::placement::OmittedEntries;
use windlass_api::placement::PlacementStatus;

/// Follows a number and a noun.
const OMITTED: &str = " omitted to limit the size of the status";
/// Follows a number.
const AVAILABLE: &str = " of the omitted clusters available";

fn scheduled_message_notes(status: &PlacementStatus) -> impl Iterator<Item = &str> {
    let scheduled = status.conditions.iter().flatten().next();
    scheduled.into_iter().flat_map(|c| c.message.rsplit("; "))
}

/// How many clusters or resources have no entry, according to the message of Scheduled.
fn omitted_count(status: &PlacementStatus, singular: &str) -> usize {
    let count = |note: &str| {
        let (number, noun) = note.strip_suffix(OMITTED)?.split_once(' ')?;
        // The form of the plural has changed.
        noun.starts_with(singular).then(|| number.parse().ok())?
    };
    scheduled_message_notes(status).find_map(count).unwrap_or(0)
}

/// What a status omits, according to the message of Scheduled.
pub fn parse_omissions_from_notes(status: &PlacementStatus) -> OmittedEntries {
    OmittedEntries {
        clusters: omitted_count(status, "cluster"),
        available: scheduled_message_notes(status)
            .find_map(|note| note.strip_suffix(AVAILABLE)?.parse().ok()),
        resources: omitted_count(status, "resource"),
    }
}

/// The reason of `StatusTruncated`, such as `Clusters:40,Available:38,Resources:0`.
pub fn format_omissions_reason(omitted: OmittedEntries) -> String {
    let available = omitted.available.map(|count| format!(",Available:{count}"));
    format!(
        "Clusters:{}{},Resources:{}",
        omitted.clusters,
        available.unwrap_or_default(),
        omitted.resources
    )
}

/// Parses an [`format_omissions_reason`].
pub fn parse_omissions_reason(reason: &str) -> OmittedEntries {
    let number = |name: &str| {
        reason
            .split(',')
            .find_map(|it| it.strip_prefix(name)?.parse().ok())
    };
    OmittedEntries {
        clusters: number("Clusters:").unwrap_or(0),
        available: number("Available:"),
        resources: number("Resources:").unwrap_or(0),
    }
}
