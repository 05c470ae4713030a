//! Messages that explain scheduling decisions.

use windlass_api::placement::TopologySpreadConstraint;
use windlass_api::snapshot::{ClusterDecision, ClusterScore};
use windlass_api::text;

use crate::unselected::Obstacle;

const PICKED: &str = "picked by scheduling policy";

pub(crate) fn score(affinity: i32, spread: i32) -> ClusterScore {
    ClusterScore {
        affinity_score: Some(affinity),
        topology_spread_score: Some(spread),
    }
}

fn affinity_and_spread_scores(score: ClusterScore) -> (i32, i32) {
    (
        score.affinity_score.unwrap_or_default(),
        score.topology_spread_score.unwrap_or_default(),
    )
}

/// The decision for a cluster that PickAll or PickN selected.
pub(crate) fn picked_decision(cluster: &str, cluster_score: ClusterScore) -> ClusterDecision {
    let (affinity, spread) = affinity_and_spread_scores(cluster_score);
    ClusterDecision {
        cluster_name: cluster.to_owned(),
        selected: true,
        cluster_score: Some(score(affinity, spread)),
        reason: format!(
            "Successfully scheduled resources for placement in \"{cluster}\" (affinity score: {affinity}, topology spread score: {spread}): {PICKED}"
        ),
    }
}

/// The decision for a cluster that PickFixed selected.
pub(crate) fn picked_by_name_decision(cluster: &str) -> ClusterDecision {
    ClusterDecision {
        cluster_name: cluster.to_owned(),
        selected: true,
        cluster_score: None,
        reason: format!(
            "Successfully scheduled resources for placement in \"{cluster}\": {PICKED}"
        ),
    }
}

/// The decision for a selected cluster with a short reason, for the status of a placement.
#[must_use]
pub fn with_short_reason(decision: &ClusterDecision) -> ClusterDecision {
    let reason = match decision
        .cluster_score
        .map_or((0, 0), affinity_and_spread_scores)
    {
        (0, 0) => "Picked by policy".to_owned(),
        (affinity, spread) => {
            format!("Picked with affinity score {affinity}, topology spread score {spread}")
        }
    };
    ClusterDecision {
        cluster_name: decision.cluster_name.clone(),
        reason,
        ..*decision
    }
}

/// The cluster announces a report of its namespaces, but there is none yet.
pub(crate) fn unreported_namespaces() -> Obstacle {
    let text = "has not reported its namespaces, so the placement's namespace may be missing";
    Obstacle::Other(text.to_owned())
}

pub(crate) fn missing_namespace(namespace: &str) -> Obstacle {
    Obstacle::Other(format!(
        "does not have the placement's namespace {namespace:?}; place the namespace first"
    ))
}

pub(crate) fn spread_violation(constraint: &TopologySpreadConstraint) -> Obstacle {
    Obstacle::Other(format!(
        "would break the topology spread constraint on {:?} (max skew {})",
        constraint.topology_key,
        constraint.max_skew.unwrap_or(1)
    ))
}

/// Exactly KubeFleet's text, so that a hub that takes over from KubeFleet does not rewrite its snapshots.
pub(crate) fn fulfilled_message(found: usize) -> String {
    format!(
        "found all cluster needed as specified by the scheduling policy, found {found} cluster(s)"
    )
}

pub(crate) fn unfulfilled_message(found: usize, wanted: usize) -> String {
    format!(
        "could not find all clusters needed as specified by the scheduling policy, found {found} of {}",
        text::count(wanted, "cluster")
    )
}

pub(crate) fn missing_cluster_count_message(found: usize) -> String {
    format!(
        "the policy PickN has no valid numberOfClusters, so set one; the {} selected so far {} kept",
        text::count(found, "cluster"),
        text::agree(found, "is", "are")
    )
}
