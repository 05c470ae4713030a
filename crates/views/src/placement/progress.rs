//! The progress of a rollout in one line.

use windlass_api::ObjectKey;
use windlass_api::class::GateReason;
use windlass_api::conditions::Stage;
use windlass_api::placement::PerClusterPlacementStatus;
use windlass_api::scoped::Placement;
use windlass_api::text::{count, natural};

use super::gates::{Gates, auto_run};
use super::view::is_complete;
use super::{
    cluster_summary_condition, count_available_and_selected, entries, not_ready_condition,
    observed_index, of_placement, selected,
};
use crate::table::line;

/// Why a cluster has not finished this version, according to the placement's status.
pub(crate) fn why_unfinished(
    placement: &Placement,
    cluster: &str,
    index: Option<&str>,
) -> Option<String> {
    let mut entries = entries(placement).iter();
    let entry = entries.find(|entry| entry.cluster_name.as_deref() == Some(cluster))?;
    let reported = cluster_summary_condition(entry).filter(|reported| reported.status != "True")?;
    // Until a version is applied, the cluster shows the index that it ran before.
    let is_applied =
        reported.type_ == Stage::Available.as_str() || entry.failed_placements.is_some();
    (!is_applied || entry.observed_resource_index.as_deref() == index)
        .then(|| reported.message.clone())
}

/// The progress of a placement's rollout, in one line.
pub fn progress(placement: &Placement) -> String {
    let (available, total) = count_available_and_selected(placement);
    if let Some(rollback) = super::rollback::condition(placement) {
        let ready = not_ready_condition(placement).map(|(_, ready)| ready);
        let message = Gates::of(placement).append_blockers_to(&ready.unwrap_or(rollback).message);
        return format!(
            "{} available {available}/{total}; {}",
            ObjectKey::of(placement),
            line(&message)
        );
    }
    let latest = rollout_index(placement);
    let (on, rest) = if is_complete(placement) {
        // The total includes the clusters that a large status omits.
        (total, "complete".to_owned())
    } else {
        let listed = selected(placement).into_iter();
        let on = listed.filter(|entry| entry.observed_resource_index == latest);
        (on.count(), first_problem(placement))
    };
    format!(
        "{} {on}/{} on version {}; available {available}/{total}; {}",
        ObjectKey::of(placement),
        count(total, "cluster"),
        latest.as_deref().unwrap_or("-"),
        line(&Gates::of(placement).append_blockers_to(&rest)),
    )
}

/// The snapshot index that is rolling out. If the clusters have different indexes, returns the highest.
fn rollout_index(placement: &Placement) -> Option<String> {
    let own = observed_index(placement).map(str::to_owned);
    own.filter(|index| !index.is_empty()).or_else(|| {
        let indexes = selected(placement).into_iter();
        let indexes = indexes.filter_map(|entry| entry.observed_resource_index.clone());
        indexes.max_by_key(|index| index.parse::<u64>().ok())
    })
}

/// Returns the hub's summary, or else the first failing or unfinished cluster, or else the placement's condition.
fn first_problem(placement: &Placement) -> String {
    if let Some((readiness, _)) = not_ready_condition(placement) {
        return line(&readiness.message);
    }
    let mut open: Vec<&PerClusterPlacementStatus> = selected(placement)
        .into_iter()
        .filter(|entry| cluster_summary_condition(entry).is_none_or(|shown| shown.status != "True"))
        .collect();
    open.sort_by_cached_key(|entry| {
        let is_wrong =
            cluster_summary_condition(entry).is_some_and(|shown| shown.status == "False");
        (!is_wrong, entry.cluster_name.as_deref().map(natural))
    });
    let first = open.first();
    if let Some(run) = auto_run(placement, GateReason::RunInProgress).filter(|_| first.is_none()) {
        return line(&run.message);
    }
    let shown = first.map_or_else(
        || of_placement(placement),
        |entry| cluster_summary_condition(entry),
    );
    let message = shown
        .map(|it| line(&it.message))
        .filter(|it| !it.is_empty());
    let detail = message.unwrap_or_else(|| "no report yet".to_owned());
    match first.and_then(|entry| entry.cluster_name.as_deref()) {
        Some(cluster) => format!("{cluster}: {detail}"),
        None => detail,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::testing::placements::{condition, placement, rolling};

    fn at(generation: i64, status: &Value) -> Placement {
        let mut placement = placement("web", status);
        placement.metadata.generation = Some(generation);
        placement
    }

    fn observed(type_: &str, status: &str, generation: i64) -> Value {
        let mut condition = condition(&format!("ClusterResourcePlacement{type_}"), status, "R", "");
        condition["observedGeneration"] = json!(generation);
        condition
    }

    #[test]
    fn a_complete_rollout_includes_omitted_clusters() {
        let conditions = [
            observed("Scheduled", "True", 1),
            observed("Available", "True", 1),
        ];
        let status = json!({ "observedResourceIndex": "3", "conditions": conditions,
            "omitted": { "clusters": 4, "resources": 0 } });
        assert_eq!(
            progress(&at(1, &status)),
            "web 4/4 clusters on version 3; available 4/4; complete"
        );
    }

    #[test]
    fn completion_requires_true_conditions_of_the_current_generation() {
        let scheduled = || observed("Scheduled", "True", 2);
        let rows = [
            (
                Some("3"),
                vec![scheduled(), observed("Available", "True", 2)],
                true,
            ),
            (
                Some("3"),
                vec![scheduled(), observed("DiffReported", "True", 2)],
                true,
            ),
            (
                Some("3"),
                vec![scheduled(), observed("Available", "True", 1)],
                false,
            ),
            (
                Some("3"),
                vec![scheduled(), observed("Available", "False", 2)],
                false,
            ),
            (
                Some("3"),
                vec![
                    observed("Scheduled", "False", 2),
                    observed("Available", "True", 2),
                ],
                false,
            ),
            (
                Some(""),
                vec![scheduled(), observed("Available", "True", 2)],
                false,
            ),
            (
                None,
                vec![scheduled(), observed("Available", "True", 2)],
                false,
            ),
            (Some("3"), vec![], false),
        ];
        for (index, conditions, expected) in rows {
            let status = json!({ "observedResourceIndex": index, "conditions": conditions });
            let mut placement = at(2, &status);
            assert_eq!(is_complete(&placement), expected, "{status}");
            placement.metadata.deletion_timestamp =
                serde_json::from_value(json!("2026-01-01T00:00:00Z")).unwrap();
            assert!(!is_complete(&placement), "not while it is being deleted");
        }
    }

    #[test]
    fn progress_shows_counts_and_the_first_problem() {
        assert_eq!(
            progress(&rolling()),
            "web 1/2 clusters on version 3; available 1/2; \
             east: Deployment web/app is not ready"
        );
        assert_eq!(
            progress(&placement("new", &json!({}))),
            "new 0/0 clusters on version -; available 0/0; no report yet"
        );
        let done = at(
            1,
            &json!({ "observedResourceIndex": "3",
                     "conditions": [observed("Scheduled", "True", 1), observed("Available", "True", 1)] }),
        );
        assert_eq!(
            progress(&done),
            "web 0/0 clusters on version 3; available 0/0; complete"
        );
        // With strategy External, a placement has no index while its clusters differ.
        let entry = |name: &str, index: &str| {
            json!({ "clusterName": name, "observedResourceIndex": index,
                    "conditions": [condition("Applied", "Unknown", "Wait", "")] })
        };
        let external = placement(
            "web",
            &json!({ "placementStatuses": [entry("a", "9"), entry("b", "10")] }),
        );
        assert_eq!(
            progress(&external),
            "web 1/2 clusters on version 10; available 0/2; a: no report yet"
        );
    }
}
