//! The view model of a placement. `-o json` prints it, and the dashboard draws it.

use serde::Serialize;
use windlass_aggregator::reachable::mark_of;
use windlass_api::conditions::{Stage, placement_scheduled};
use windlass_api::placement::{PerClusterPlacementStatus, VersionStatus};
use windlass_api::scoped::{Placement, Scope};
use windlass_api::{Condition, Time};

use super::gates::{Gates, has_pending_rollout};
use super::replicas::Replicas;
use super::{
    cluster_summary_condition, count_available_and_selected, entries, has_failing_workload,
    lasting_error, not_ready_condition, observed_index, of_placement, sorted_entries,
};
use crate::left_data;
use crate::running::{ClusterRunning, RunningByCluster};
use crate::timeouts::{Clocks, Running};

/// A placement's status in JSON and YAML output.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct View<'a> {
    placement: &'a str,
    /// The placement's namespace. Absent for a ClusterResourcePlacement.
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<&'a str>,
    /// Index of the resource snapshot; null while clusters have different ones.
    index: Option<&'a str>,
    /// Whether the current spec is available, or its diff is reported, on every cluster.
    complete: bool,
    available_clusters: usize,
    selected_clusters: usize,
    /// The condition that summarizes the placement.
    #[serde(flatten)]
    summary: Option<ConditionView<'a>>,
    /// The Ready condition while the rollout is unfinished. It has the progress and any blocker.
    #[serde(skip_serializing_if = "Option::is_none")]
    rollout: Option<ConditionView<'a>>,
    /// The condition RollbackComplete, during and after a rollback.
    #[serde(skip_serializing_if = "Option::is_none")]
    rollback: Option<ConditionView<'a>>,
    #[serde(flatten)]
    gates: Gates<'a>,
    /// The placement's clusters, sorted by name.
    clusters: Vec<Cluster<'a>>,
    /// The counts of divided workloads. Absent unless the caller has read the bindings.
    #[serde(skip_serializing_if = "Replicas::is_empty")]
    pub replicas: Replicas,
    /// The condition that names the data that the placement has left on clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    data_retained: Option<ConditionView<'a>>,
    /// The names and images of its versions. Absent unless the caller has read them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    versions: Vec<VersionStatus>,
}

impl View<'_> {
    /// Adds the versions, and what each cluster runs.
    #[must_use]
    pub fn with_running(
        mut self,
        versions: Vec<VersionStatus>,
        mut running: RunningByCluster,
    ) -> Self {
        for cluster in &mut self.clusters {
            cluster.running = cluster.cluster.and_then(|it| running.remove(it));
        }
        Self { versions, ..self }
    }
}

/// The placement on one cluster.
#[derive(Serialize)]
struct Cluster<'a> {
    /// The cluster's name. Null if the scheduler found no cluster for this entry.
    cluster: Option<&'a str>,
    /// Index of the snapshot that the cluster has.
    index: Option<&'a str>,
    /// The condition that summarizes the cluster.
    #[serde(flatten)]
    summary: Option<ConditionView<'a>>,
    /// When the cluster became unreachable. If set, the other fields show its last report.
    #[serde(rename = "unreachableSince", skip_serializing_if = "Option::is_none")]
    unreachable_since: Option<&'a Time>,
    /// The cluster's processing clock. Absent if the caller passed no clocks.
    #[serde(flatten)]
    clock: Option<Clock<'a>>,
    /// What the cluster runs. Absent unless the caller has read the bindings.
    #[serde(skip_serializing_if = "Option::is_none")]
    running: Option<ClusterRunning>,
}

impl<'a> Cluster<'a> {
    /// Builds the view of an entry in the status.
    fn of(entry: &'a PerClusterPlacementStatus, clocks: Option<&'a Clocks>) -> Self {
        let cluster = entry.cluster_name.as_deref();
        Self {
            cluster,
            index: entry.observed_resource_index.as_deref(),
            summary: cluster_summary_condition(entry).map(ConditionView::of),
            unreachable_since: mark_of(entry).map(|mark| &mark.last_transition_time),
            clock: clocks.map(|clocks| Clock::of(cluster.and_then(|cluster| clocks.get(cluster)))),
            running: None,
        }
    }
}

/// The processing clock of a cluster or an object.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Clock<'a> {
    /// When processing began. Null while the clock is stopped.
    processing_since: Option<Time>,
    processing_digest: Option<&'a str>,
    /// When processing times out. Null if the clock is stopped, is paused or has no timeout.
    processing_deadline: Option<Time>,
}

impl<'a> Clock<'a> {
    pub(crate) fn of(running: Option<&'a Running>) -> Self {
        Self {
            processing_since: running.map(|running| Time(running.since)),
            processing_digest: running.and_then(|running| running.digest.as_deref()),
            processing_deadline: running
                .and_then(|running| running.ends.deadline())
                .map(Time),
        }
    }
}

/// The condition that summarizes a status.
#[derive(Serialize)]
struct ConditionView<'a> {
    condition: &'a str,
    /// `True`, `False` or `Unknown`.
    status: &'a str,
    reason: &'a str,
    /// The condition's message.
    message: &'a str,
    /// When the status last changed.
    since: &'a Time,
}

impl<'a> ConditionView<'a> {
    /// Borrows the fields of a condition.
    fn of(condition: &'a Condition) -> Self {
        Self {
            condition: &condition.type_,
            status: &condition.status,
            reason: &condition.reason,
            message: &condition.message,
            since: &condition.last_transition_time,
        }
    }
}

/// Builds the view of a placement.
pub fn of<'a>(placement: &'a Placement, clocks: Option<&'a Clocks>) -> View<'a> {
    let (available_clusters, selected_clusters) = count_available_and_selected(placement);
    let sorted = sorted_entries(placement).into_iter();
    View {
        placement: placement.metadata.name.as_deref().unwrap_or_default(),
        namespace: placement.metadata.namespace.as_deref(),
        index: observed_index(placement),
        complete: is_complete(placement),
        available_clusters,
        selected_clusters,
        summary: of_placement(placement).map(ConditionView::of),
        rollout: not_ready_condition(placement).map(|(_, ready)| ConditionView::of(ready)),
        rollback: super::rollback::condition(placement).map(ConditionView::of),
        gates: Gates::of(placement),
        replicas: Replicas::default(),
        data_retained: left_data::condition(placement).map(ConditionView::of),
        versions: Vec::new(),
        clusters: sorted.map(|entry| Cluster::of(entry, clocks)).collect(),
    }
}

/// Whether every cluster answers and has no failing workload, no gate holds a change back, and
/// [`is_reported_complete`].
pub fn is_complete(placement: &Placement) -> bool {
    let is_well = |entry| {
        mark_of(entry).is_none() && !has_failing_workload(entry) && lasting_error(entry).is_none()
    };
    is_reported_complete(placement)
        && entries(placement).iter().all(is_well)
        && !has_pending_rollout(placement)
}

/// Whether the placement's index is available, or compared, on every cluster according to their last reports. The
/// status must be about the current generation.
pub(crate) fn is_reported_complete(placement: &Placement) -> bool {
    let generation = placement.metadata.generation;
    let scope = Scope::of(placement);
    let holds = |type_: &str| {
        placement.conditions().iter().any(|condition| {
            condition.type_ == type_
                && condition.status == "True"
                && condition.observed_generation >= generation
        })
    };
    placement.metadata.deletion_timestamp.is_none()
        && observed_index(placement).is_some_and(|index| !index.is_empty())
        && holds(placement_scheduled(scope))
        && [Stage::Available, Stage::DiffReported]
            .into_iter()
            .any(|stage| holds(stage.placement_type(scope)))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::testing::placements::{placement, rolling};
    use crate::timeouts::Ends;

    #[test]
    fn placement_json_has_counts_conditions_and_timeouts() {
        let running = Running {
            since: "2026-01-01T00:02:00Z".parse().unwrap(),
            digest: Some("ed14".into()),
            ends: Ends::At("2026-01-01T00:12:00Z".parse().unwrap()),
        };
        let clocks = Clocks::from([("east".to_owned(), running)]);
        let stated: Value =
            serde_json::from_str(&serde_json::to_string(&of(&rolling(), Some(&clocks))).unwrap())
                .unwrap();
        for (pointer, expected) in [
            ("/placement", json!("web")),
            ("/index", json!("3")),
            ("/complete", json!(false)),
            ("/availableClusters", json!(1)),
            ("/selectedClusters", json!(2)),
            (
                "/condition",
                json!("ClusterResourcePlacementRolloutStarted"),
            ),
            ("/status", json!("False")),
            ("/clusters/0/cluster", json!("east")),
            ("/clusters/0/condition", json!("Available")),
            ("/clusters/0/status", json!("False")),
            ("/clusters/0/since", json!("2026-01-01T00:00:00Z")),
            ("/clusters/0/processingSince", json!("2026-01-01T00:02:00Z")),
            ("/clusters/0/processingDigest", json!("ed14")),
            (
                "/clusters/0/processingDeadline",
                json!("2026-01-01T00:12:00Z"),
            ),
            ("/clusters/1/index", json!("2")),
            ("/clusters/1/processingSince", json!(null)),
            ("/clusters/2/cluster", json!(null)),
            ("/clusters/2/reason", json!("ScheduleFailed")),
        ] {
            assert_eq!(stated.pointer(pointer), Some(&expected), "{pointer}");
        }
        let new = serde_json::to_value(of(&placement("new", &json!({})), None)).unwrap();
        assert_eq!(
            new,
            json!({ "placement": "new", "index": null, "complete": false,
                    "availableClusters": 0, "selectedClusters": 0, "clusters": [] })
        );
    }
}
