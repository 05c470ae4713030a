//! View models of Addons, their repositories and their charts.

use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::addon::{Addon, AddonChart, AddonRepository};
use windlass_api::registry::condition_types;
use windlass_api::{Condition, text};
use windlass_status::conditions::{find, is_true};
use windlass_views::addon::clock;
use windlass_views::app_summary::{addon_badge, addon_conditions};
use windlass_views::timeouts::Running;
use windlass_views::tone::{Badge, Tone};

/// The lists on the add-ons page. A list is `None` if the viewer can't read it.
pub(crate) struct Addons<'a> {
    pub installed: Option<Vec<AddonRow<'a>>>,
    pub repositories: Option<Vec<RepositoryRow<'a>>>,
    pub charts: Option<Vec<AddonChartRow<'a>>>,
}

pub(crate) struct AddonRow<'a> {
    pub addon: &'a Addon,
    pub state: Badge,
    pub message: &'a str,
    pub clock: Option<Running>,
}

pub(crate) struct RepositoryRow<'a> {
    pub repository: &'a AddonRepository,
    pub state: Badge,
    pub message: &'a str,
}

pub(crate) struct AddonChartRow<'a> {
    pub chart: &'a AddonChart,
    /// The state of the chart's latest version.
    pub state: Badge,
    pub versions: usize,
}

/// The rows of the objects whose name contains `search`, sorted by name.
pub(crate) fn matching_rows<'a, K: ResourceExt, T>(
    all: Option<&'a [Arc<K>]>,
    search: &str,
    row: fn(&'a K) -> T,
) -> Option<Vec<T>> {
    let mut all = Vec::from_iter(all?);
    all.retain(|object| object.name_any().contains(search));
    all.sort_by_cached_key(|object| text::natural(&object.name_any()));
    Some(all.into_iter().map(|object| row(object)).collect())
}

/// Derives an object's state from its Ready and Stalled conditions, and returns why it is not ready.
fn readiness_badge<'a>(object: &impl ResourceExt, conditions: &'a [Condition]) -> (Badge, &'a str) {
    let ready = find(conditions, condition_types::READY)
        .filter(|ready| ready.observed_generation >= object.meta().generation);
    match ready {
        _ if object.meta().deletion_timestamp.is_some() => (Badge(Tone::Busy, "Deleting"), ""),
        None => (Badge(Tone::Waiting, "Pending"), ""),
        Some(ready) if ready.status == "True" => (Badge(Tone::Good, "Ready"), ""),
        Some(ready) if is_true(conditions, condition_types::STALLED) => {
            (Badge(Tone::Bad, "Stalled"), &ready.message)
        }
        Some(ready) => (Badge(Tone::Busy, "Progressing"), &ready.message),
    }
}

pub(crate) fn addon_row(addon: &Addon) -> AddonRow<'_> {
    let (_, message) = readiness_badge(addon, addon_conditions(addon));
    AddonRow {
        addon,
        state: addon_badge(addon),
        message,
        clock: clock(addon),
    }
}

pub(crate) fn repository_row(repository: &AddonRepository) -> RepositoryRow<'_> {
    let conditions = repository
        .status
        .as_ref()
        .and_then(|status| status.conditions.as_deref());
    let conditions = conditions.unwrap_or_default();
    let unsynced =
        find(conditions, condition_types::SYNCED).filter(|synced| synced.status == "False");
    let (state, message) = match (readiness_badge(repository, conditions), unsynced) {
        _ if repository.spec.suspend == Some(true) => (Badge(Tone::Waiting, "Suspended"), ""),
        // The repository's charts from an earlier sync still work.
        ((Badge(Tone::Good, _), _), Some(synced)) => {
            (Badge(Tone::Unknown, "Not synced"), &*synced.message)
        }
        (state, _) => state,
    };
    RepositoryRow {
        repository,
        state,
        message,
    }
}

pub(crate) fn chart_row(chart: &AddonChart) -> AddonChartRow<'_> {
    let spec = &chart.spec;
    let latest = spec
        .versions
        .iter()
        .find(|version| Some(&version.version) == spec.latest.as_ref());
    AddonChartRow {
        chart,
        state: match latest.filter(|version| version.unavailable.is_none()) {
            None => Badge(Tone::Bad, "Unavailable"),
            Some(version) if version.deprecated == Some(true) => Badge(Tone::Unknown, "Deprecated"),
            Some(version) if version.library == Some(true) => Badge(Tone::Waiting, "Library"),
            Some(_) => Badge(Tone::Good, "Available"),
        },
        versions: spec.versions.len()
            + usize::try_from(spec.omitted_versions.unwrap_or(0)).unwrap_or(0),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::model::testing::{conditions, object};

    #[test]
    fn repository_state_follows_conditions_and_suspension() {
        for (words, generation, suspend, expected) in [
            ("Ready Synced", 1, false, ("Ready", "")),
            ("Ready Synced", 2, false, ("Pending", "")),
            ("Ready Synced", 1, true, ("Suspended", "")),
            (
                "Ready Synced=False",
                1,
                false,
                ("Not synced", "about Synced"),
            ),
            (
                "Ready=False Reconciling",
                1,
                false,
                ("Progressing", "about Ready"),
            ),
            ("Ready=False Stalled", 1, false, ("Stalled", "about Ready")),
        ] {
            let stored = object(json!({ "metadata": { "generation": generation },
                "spec": { "url": "oci://a", "suspend": suspend }, "status": { "conditions": conditions(words) } }));
            let shown = repository_row(&stored);
            assert_eq!((shown.state.1, shown.message), expected, "{words}");
        }
    }

    #[test]
    fn the_state_of_a_chart_is_that_of_its_latest_version() {
        for (latest, expected) in [
            (json!({ "version": "2.0.0" }), "Available"),
            (
                json!({ "version": "2.0.0", "deprecated": true }),
                "Deprecated",
            ),
            (json!({ "version": "2.0.0", "library": true }), "Library"),
            (
                json!({ "version": "2.0.0", "unavailable": "RemovedFromRepository" }),
                "Unavailable",
            ),
        ] {
            let stored = object(
                json!({ "metadata": {}, "spec": { "repository": "r", "chart": "c", "latest": "2.0.0",
                "omittedVersions": 3, "versions": [{ "version": "3.0.0-rc.1" }, latest] } }),
            );
            let shown = chart_row(&stored);
            assert_eq!((shown.state.1, shown.versions), (expected, 5));
        }
    }
}
