//! What the status of a placement leaves out to limit its size. The reason of the condition `StatusTruncated` has the
//! numbers, and notes in the message of Scheduled repeat them for users.

use windlass_api::conditions::Status;
use windlass_api::placement::PlacementStatus;
use windlass_api::{Condition, text};

use crate::conditions::{NewCondition, find, number};
use crate::legacy;

/// Condition of a placement whose status omits clusters or resources.
#[doc(hidden)]
pub const STATUS_TRUNCATED: &str = "StatusTruncated";

/// What a status has no entries for.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Omitted {
    pub clusters: usize,
    /// How many of those clusters are available, unless the placement's conditions show that.
    pub available: Option<usize>,
    pub resources: usize,
}

impl Omitted {
    fn of(status: &PlacementStatus) -> Self {
        let list = status.conditions.as_deref().unwrap_or_default();
        match find(list, STATUS_TRUNCATED) {
            Some(found) => Self {
                clusters: number(found, "Clusters").unwrap_or(0),
                available: number(found, "Available"),
                resources: number(found, "Resources").unwrap_or(0),
            },
            None => Self {
                clusters: legacy::omitted(status, "cluster"),
                available: legacy::omitted_available(status),
                resources: legacy::omitted(status, "resource"),
            },
        }
    }

    /// The condition that records this; none if nothing is omitted.
    #[must_use]
    pub fn condition(
        self,
        generation: i64,
        previous: &[Condition],
        now: jiff::Timestamp,
    ) -> Option<Condition> {
        let available = self.available.map(|count| format!(",Available:{count}"));
        let new = NewCondition {
            type_: STATUS_TRUNCATED,
            status: Status::True,
            reason: &format!(
                "Clusters:{}{},Resources:{}",
                self.clusters,
                available.unwrap_or_default(),
                self.resources
            ),
            message: "Entries are omitted to limit the size".to_owned(),
            observed_generation: Some(generation),
        };
        (self != Self::default()).then(|| new.build(previous, now))
    }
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
    Omitted::of(status).clusters
}

/// How many selected resources are not in the list of a written status.
#[must_use]
pub fn omitted_resources(status: &PlacementStatus) -> usize {
    Omitted::of(status).resources
}

/// How many of the omitted clusters are available and reachable. `None` if the status does not say so, because the
/// placement is complete or an earlier release wrote the status.
#[must_use]
pub fn omitted_available(status: &PlacementStatus) -> Option<usize> {
    Omitted::of(status).available
}

/// How many clusters are selected, with or without an entry.
#[must_use]
pub fn selected_clusters(status: &PlacementStatus) -> usize {
    let entries = status.placement_statuses.iter().flatten();
    entries.filter(|entry| entry.cluster_name.is_some()).count() + omitted_clusters(status)
}
