//! The facts about a binding that metrics need. They are small enough to store, so that counters can change by the
//! difference.

use std::sync::Arc;

use windlass_aggregator::Mode;
use windlass_api::conditions::{Stage, Status};
use windlass_api::names::master_snapshot_index;
use windlass_api::registry::condition_types::WORKLOAD_FAILING;
use windlass_api::scoped::Binding;
use windlass_plan::owner::placement_of;
use windlass_plan::removal::is_selected;
use windlass_status::conditions::{find, is_true, status};
use windlass_status::transitions::failing;

/// The state of one placement on one cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Summary {
    /// Name of the placement.
    pub placement: Arc<str>,
    /// Name of the cluster.
    pub cluster: Arc<str>,
    /// Index of the snapshot that the cluster last reported.
    pub index: Option<u64>,
    /// Status by stage, in the order of the mode's stages. A stage without a report for the current desired state is
    /// Unknown.
    pub stages: Vec<(Stage, Status)>,
    /// The first stage that has failed.
    pub failing: Option<Stage>,
    /// Whether the cluster has not reported on the binding's desired state yet.
    pub is_behind: bool,
}

impl Summary {
    /// Summarizes a binding; none if it places nothing, or no longer does.
    #[must_use]
    pub(crate) fn of(binding: &Binding) -> Option<Self> {
        let placement = placement_of(binding)?;
        if !is_selected(binding) {
            return None;
        }
        let stated = binding.status.as_ref();
        let conditions = binding.conditions();
        let generation = binding.metadata.generation;
        let wanted = &binding.spec.resource_snapshot_name;
        let snapshot = stated.and_then(|stated| stated.observed_resource_snapshot_name.as_ref());
        // If nothing is applied, the status names the snapshot that the cluster ran before.
        let is_applied = is_true(conditions, Stage::Applied.as_str());
        // Each report has the generation that it is about, even if the digest is the same.
        let is_present = conditions
            .iter()
            .any(|condition| condition.observed_generation >= generation)
            && (!is_applied || snapshot.is_none_or(|snapshot| snapshot == wanted));
        let stages = Mode::of(binding.spec.apply_strategy.as_ref()).chain();
        let stage_state = |stage: &Stage| {
            let known = find(conditions, stage.as_str()).filter(|_| is_present);
            (*stage, known.map_or(Status::Unknown, status))
        };
        let objects = stated.and_then(|stated| stated.failed_placements.as_deref());
        let reported = snapshot.or_else(|| Some(wanted).filter(|_| is_present && is_applied));
        Some(Self {
            index: reported.and_then(|name| master_snapshot_index(&placement.name, name)),
            placement: placement.to_string().into(),
            cluster: binding.spec.target_cluster.as_str().into(),
            stages: stages.iter().map(stage_state).collect(),
            failing: failing(conditions, objects.unwrap_or_default())
                .map(|(stage, _)| stage)
                .or_else(|| is_true(conditions, WORKLOAD_FAILING).then_some(Stage::Available))
                .filter(|_| is_present),
            is_behind: !wanted.is_empty() && !is_present,
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn summary(spec: &Value, status: Value) -> Option<Summary> {
        let mut binding: Binding = serde_json::from_value(json!({
            "metadata": { "name": "b", "generation": 2, "labels": { "kubernetes-fleet.io/parent-CRP": "web" } },
            "spec": { "state": "Bound", "resourceSnapshotName": "web-4-snapshot", "targetCluster": "east",
                      "schedulingPolicySnapshotName": "web-0",
                      "clusterDecision": { "clusterName": "east", "selected": true, "reason": "" } },
        }))
        .unwrap();
        let mut whole = serde_json::to_value(&binding.spec).unwrap();
        for (key, value) in spec.as_object().unwrap() {
            whole[key] = value.clone();
        }
        binding.spec = serde_json::from_value(whole).unwrap();
        binding.status = serde_json::from_value(status).unwrap();
        Summary::of(&binding)
    }

    fn stated(snapshot: &str, generation: i64, applied: &str) -> Value {
        json!({ "observedResourceSnapshotName": snapshot, "observedDigest": "d", "conditions": [{
            "type": "Applied", "status": applied, "reason": "R", "message": "", "observedGeneration": generation,
            "lastTransitionTime": "2026-01-01T00:00:00Z" }] })
    }

    #[test]
    fn summary_counts_only_reports_on_the_current_desired_state() {
        let rows = [
            // Columns: status, index, Applied, failing stage, whether the cluster is behind.
            (
                stated("web-4-snapshot", 2, "True"),
                Some(4),
                Status::True,
                None,
                false,
            ),
            (
                stated("web-4-snapshot", 2, "False"),
                Some(4),
                Status::False,
                Some(Stage::Applied),
                false,
            ),
            (
                stated("web-3-snapshot", 1, "False"),
                Some(3),
                Status::Unknown,
                None,
                true,
            ),
            (
                stated("web-4-snapshot", 1, "True"),
                Some(4),
                Status::Unknown,
                None,
                true,
            ),
            (
                stated("other-4-snapshot", 2, "True"),
                None,
                Status::Unknown,
                None,
                true,
            ),
            (Value::Null, None, Status::Unknown, None, true),
        ];
        for (status, index, applied, failing, is_behind) in rows {
            let found = summary(&json!({}), status.clone()).unwrap();
            assert_eq!(
                (
                    found.index,
                    found.stages[3].1,
                    found.failing,
                    found.is_behind
                ),
                (index, applied, failing, is_behind),
                "{status}"
            );
            assert_eq!((&*found.placement, &*found.cluster), ("web", "east"));
        }
    }

    #[test]
    fn report_without_a_snapshot_name_is_matched_by_generation() {
        let mut status = stated("", 2, "True");
        status
            .as_object_mut()
            .unwrap()
            .remove("observedResourceSnapshotName");
        let found = summary(&json!({}), status).unwrap();
        assert_eq!((found.index, found.is_behind), (Some(4), false));
    }

    #[test]
    fn summary_depends_on_binding_state_snapshot_and_apply_strategy() {
        assert_eq!(
            summary(&json!({ "state": "Unscheduled" }), Value::Null),
            None
        );
        let waiting = summary(&json!({ "resourceSnapshotName": "" }), Value::Null).unwrap();
        assert!(!waiting.is_behind, "nothing is asked for yet");
        let reports = summary(
            &json!({ "applyStrategy": { "type": "ReportDiff" } }),
            Value::Null,
        );
        assert_eq!(reports.unwrap().stages[3].0, Stage::DiffReported);
    }
}
