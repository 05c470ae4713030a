//! Why each cluster was chosen or not.
//!
//! The hub records its decision for the chosen clusters and for 20 others. For the rest, this runs the hub's scheduler
//! on the same objects.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use kube::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::snapshot::ClusterDecision;
use windlass_api::text;
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::planner::scheduling;
use windlass_plan::snapshots::policy_index;
use windlass_preview::forecast::with_assumed_heartbeats;

pub(crate) struct SchedulingTabView {
    /// The scheduler's message about how many clusters match the policy.
    pub message: Option<String>,
    /// The decision for each cluster, sorted with chosen clusters first, then by score and name.
    pub decisions: Vec<ClusterDecision>,
}

/// Explains the scheduling. `observed` must contain the clusters, the bindings and the policy snapshots.
pub(crate) fn explain_scheduling(mut observed: ObservedState, search: &str) -> SchedulingTabView {
    let latest = observed.policies.iter().max_by_key(|it| policy_index(it));
    let (name, status) = latest
        .map(|policy| (policy.name_any(), policy.status.clone()))
        .unwrap_or_default();
    let status = status.unwrap_or_default();
    observed.clusters = with_assumed_heartbeats(&observed.clusters, observed.now);
    // Use only the rejections of this computation. A cluster is shown as chosen only if the hub has recorded that.
    let computed = scheduling::select(&observed, &name).unselected;
    let bindings = observed.bindings.iter().filter(|binding| {
        binding.metadata.deletion_timestamp.is_none()
            && binding.spec.state != BindingState::Unscheduled
    });
    let bound = bindings.map(|binding| binding.spec.cluster_decision.clone());
    let all = computed
        .into_iter()
        .map(|it| it.decision)
        .chain(bound)
        .chain(status.cluster_decisions.unwrap_or_default());
    let matching = all.filter(|decision| decision.cluster_name.contains(search));
    let by_name: BTreeMap<_, _> = matching
        .map(|decision| (decision.cluster_name.clone(), decision))
        .collect();
    let mut decisions: Vec<ClusterDecision> = by_name.into_values().collect();
    decisions.sort_by_cached_key(|decision| {
        let score = decision
            .cluster_score
            .map(|score| (score.topology_spread_score, score.affinity_score));
        (
            Reverse((decision.selected, score)),
            text::natural(&decision.cluster_name),
        )
    });
    let scheduled = status.conditions.unwrap_or_default().into_iter().next();
    SchedulingTabView {
        message: scheduled.map(|condition| condition.message),
        decisions,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::model::testing::{cluster, object};

    #[test]
    fn clusters_without_a_recorded_decision_get_the_schedulers_reason() {
        let required = json!({ "clusterSelectorTerms": [{ "labelSelector": { "matchLabels": { "env": "prod" } } }] });
        let placement = object(
            json!({ "metadata": { "name": "web" }, "spec": { "resourceSelectors": [], "policy": {
            "affinity": { "clusterAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": required } } } } }),
        );
        let mut observed = ObservedState::of(placement, "2026-01-01T00:00:00Z".parse().unwrap());
        observed.clusters = [
            ("a", "dev"),
            ("b", "dev"),
            ("c", "prod"),
            ("undecided", "prod"),
        ]
        .map(|(name, env)| cluster(name, &json!({ "env": env }), "Joined Healthy"))
        .to_vec();
        observed.policies = vec![object(json!({
            "metadata": { "name": "web-0" }, "spec": { "policyHash": "" },
            "status": { "observedCRPGeneration": 1, "targetClusters": [
                { "clusterName": "c", "selected": true, "reason": "picked" },
                { "clusterName": "a", "selected": false, "reason": "recorded" },
            ] },
        }))];
        let decisions = explain_scheduling(observed, "").decisions;
        let found: Vec<_> = decisions
            .iter()
            .map(|of| (&*of.cluster_name, of.selected, &*of.reason))
            .collect();
        assert_eq!(
            found[..2],
            [("c", true, "picked"), ("a", false, "recorded")]
        );
        assert!(
            matches!(found[2..], [("b", false, why)] if why.contains("affinity")),
            "{found:?}"
        );
    }
}
