//! What the status of a placement leaves out to limit its size. `status.omitted` has the numbers, and notes in the
//! message of Scheduled repeat them for users.

use windlass_api::conditions::Status;
use windlass_api::extension::placement::{OmittedEntries, PlacementExtension};
use windlass_api::placement::PlacementStatus;
use windlass_api::registry::condition_types;
use windlass_api::{Condition, text};

use crate::conditions::{NewCondition, find, remove};
use crate::legacy;

/// What a written status omits.
#[must_use]
pub fn omitted_entries(status: &PlacementStatus, extension: &PlacementExtension) -> OmittedEntries {
    let conditions = status.conditions.as_deref().unwrap_or_default();
    let Some(truncated) = find(conditions, condition_types::STATUS_TRUNCATED) else {
        return legacy::parse_omissions_from_notes(status);
    };
    let is_current = |it: &OmittedEntries| legacy::format_omissions_reason(*it) == truncated.reason;
    let field = extension.omitted.filter(is_current);
    field.unwrap_or_else(|| legacy::parse_omissions_reason(&truncated.reason))
}

/// Whether a written status omits a cluster or a resource.
#[must_use]
pub fn is_truncated(status: &PlacementStatus) -> bool {
    let conditions = status.conditions.as_deref().unwrap_or_default();
    if find(conditions, condition_types::STATUS_TRUNCATED).is_some() {
        return true;
    }
    let noted = legacy::parse_omissions_from_notes(status);
    noted.clusters > 0 || noted.resources > 0
}

/// Removes the condition that says what a status omits.
pub fn clear(status: &mut PlacementStatus) {
    if let Some(list) = &mut status.conditions {
        remove(list, condition_types::STATUS_TRUNCATED);
    }
}

/// Adds the condition that says what a status omits, after [`clear`]. `previous` has the conditions of the last status.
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
        reason: &legacy::format_omissions_reason(omitted),
        message: "Entries are omitted to limit the size".to_owned(),
        observed_generation: Some(generation),
    };
    let list = status.conditions.get_or_insert_default();
    list.push(new.build(previous, now));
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
    omitted_entries(status, &PlacementExtension::default()).clusters
}

/// How many selected resources are not in the list of a written status.
#[must_use]
pub fn omitted_resources(status: &PlacementStatus) -> usize {
    omitted_entries(status, &PlacementExtension::default()).resources
}

/// How many of the omitted clusters are available and reachable. `None` if the status does not say so, because the
/// placement is complete or an earlier release wrote the status.
#[must_use]
pub fn omitted_available(status: &PlacementStatus) -> Option<usize> {
    omitted_entries(status, &PlacementExtension::default()).available
}

/// How many clusters are selected, with or without an entry.
#[must_use]
pub fn selected_clusters(status: &PlacementStatus) -> usize {
    let entries = status.placement_statuses.iter().flatten();
    entries.filter(|entry| entry.cluster_name.is_some()).count() + omitted_clusters(status)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn truncation_is_recognized_whatever_the_reason_says() {
        for (type_, message, expected) in [
            (condition_types::STATUS_TRUNCATED, String::new(), true),
            ("Scheduled", omitted_note(2, "cluster"), true),
            ("Scheduled", omitted_note(1, "resource"), true),
            ("Scheduled", String::new(), false),
        ] {
            let status = json!({"conditions": [{"type": type_, "status": "True", "reason": "Any",
                "message": message, "lastTransitionTime": "2026-01-01T00:00:00Z"}]});
            let status: PlacementStatus = serde_json::from_value(status).unwrap();
            assert_eq!(is_truncated(&status), expected, "{type_} {message}");
        }
    }
}
