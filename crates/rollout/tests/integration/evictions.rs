//! Tests evictions and disruption budgets. This module has the shared fixtures.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

mod model;
mod verdicts;

use jiff::Timestamp;
use serde_json::{Value, json};
use windlass_api::binding::BindingState::Bound;
use windlass_api::eviction::{ClusterResourcePlacementEviction as Eviction, DisruptionBudgetSpec};
use windlass_api::placement::PlacementPolicy;
use windlass_rollout::Readiness;
use windlass_rollout::{EvictionBinding, EvictionTarget, EvictionView, Verdict, plan_evictions};

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

const NOW: i64 = 1_000;

fn binding(cluster: &str, readiness: Readiness) -> EvictionBinding<'_> {
    EvictionBinding {
        uid: cluster,
        cluster,
        state: Bound,
        previously_bound: false,
        deleting: false,
        readiness,
        diff_reported: false,
    }
}

fn eviction(cluster: &str, waits: bool) -> Eviction {
    let retry = if waits { "WhenAllowed" } else { "Never" };
    serde_json::from_value(json!({
        "metadata": { "name": format!("evict-{cluster}"), "generation": 1 },
        "spec": { "placementName": "web", "clusterName": cluster, "retry": retry },
    }))
    .unwrap()
}

fn policy(of: Value) -> PlacementPolicy {
    serde_json::from_value(of).unwrap()
}

fn pick_n(number: usize) -> PlacementPolicy {
    policy(json!({ "placementType": "PickN", "numberOfClusters": number }))
}

fn pick_all() -> PlacementPolicy {
    policy(json!({ "placementType": "PickAll" }))
}

fn budget(of: Value) -> DisruptionBudgetSpec {
    serde_json::from_value(of).unwrap()
}

/// The verdicts on the evictions of a placement that is not being deleted.
fn plan(
    policy: &PlacementPolicy,
    bindings: &[EvictionBinding<'_>],
    budget: Option<&DisruptionBudgetSpec>,
    evictions: &[&Eviction],
) -> Vec<Verdict> {
    let view = EvictionView {
        placement: EvictionTarget::Stays(Some(policy)),
        bindings,
        budget,
        evictions,
    };
    plan_evictions(&view, at(NOW)).verdicts
}
