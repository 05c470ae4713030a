//! Clusters with different versions, or none.

use std::sync::Arc;

use serde_json::json;
use windlass_api::ObjectKey;
use windlass_api::binding::BindingState;

use super::fleet::{Fleet, parse};
use crate::overrides::resolved::Resolved;
use crate::overrides::version::Version;

fn external(weights: &[u32], total: u32) -> Fleet {
    let mut fleet = Fleet::new(weights, total);
    let strategy = parse(json!({"type": "External"}));
    Arc::make_mut(&mut fleet.observed.placement).spec.strategy = Some(strategy);
    fleet
}

/// Gives a cluster a version, as an update run would.
fn roll_out(fleet: &mut Fleet, cluster: &str, index: u64) -> Vec<String> {
    let spec = &mut fleet.binding(cluster).spec;
    (spec.state, spec.resource_snapshot_name) =
        (BindingState::Bound, format!("web-{index}-snapshot"));
    fleet.settle()
}

#[test]
fn first_canary_gets_only_its_share() {
    let mut fleet = external(&[1, 3], 8);
    assert_eq!(fleet.settle(), ["-/-"]);
    assert_eq!(roll_out(&mut fleet, "a", 0), ["2/-"]);
    fleet.total = 16;
    assert_eq!(fleet.settle(), ["4/-"]);
    let message = fleet.condition("ReplicasDivided").2;
    assert!(
        message.ends_with("12 on b will start with the rollout"),
        "{message}"
    );
    assert_eq!(roll_out(&mut fleet, "b", 0), ["4/12"]);
}

#[test]
fn cluster_that_is_selected_later_takes_no_part_until_it_has_a_version() {
    let mut fleet = external(&[1, 1], 8);
    fleet.select(&["a"]);
    fleet.settle();
    roll_out(&mut fleet, "a", 0);
    fleet.select(&["a", "b"]);
    assert_eq!(fleet.settle(), ["8/-"]);
    fleet.total = 12;
    assert_eq!(fleet.settle(), ["12/-"]);
    fleet.select(&["b"]);
    assert_eq!(fleet.settle(), ["12/-"]);
    assert_eq!(
        fleet.condition("ReplicasDivided").1,
        "ReplicasWaitForClusters"
    );
    assert_eq!(roll_out(&mut fleet, "b", 0), ["12/12", "0/12"]);
}

#[test]
fn rollout_turns_division_on_and_off_cluster_by_cluster() {
    let mut fleet = Fleet::new(&[1, 1], 8);
    fleet.annotation = "false";
    assert_eq!(fleet.settle(), ["-/-"]);
    assert_eq!(fleet.condition("ReplicasDivided").1, "NoDividedWorkload");
    assert_eq!(fleet.condition("Ready").0, "True");
    fleet.annotation = "true";
    assert_eq!(fleet.settle(), ["4/-", "4/4"]);
    fleet.annotation = "false";
    assert_eq!(fleet.settle(), ["-/4", "-/-"]);
}

#[test]
fn class_turns_division_on_at_once_and_the_counts_outlast_its_rules() {
    let mut fleet = external(&[1, 1], 8);
    let class = std::mem::replace(&mut fleet.class, json!({}));
    fleet.settle();
    roll_out(&mut fleet, "a", 0);
    fleet.image = 2;
    fleet.settle();
    assert_eq!(roll_out(&mut fleet, "b", 1), ["-/-"]);
    fleet.class = class;
    assert_eq!(fleet.settle(), ["4/4"]);
    fleet.class = json!({});
    assert_eq!(fleet.settle(), ["4/4"]);
    assert_eq!(roll_out(&mut fleet, "a", 1), ["4/4"]);
    assert_eq!(fleet.condition("ReplicasDivided").1, "NoReplicaRules");
    fleet.total = 2;
    assert_eq!(fleet.settle(), ["4/4"]);
    assert_eq!(fleet.condition("ReplicasDivided").1, "ReplicaCountsKept");
    fleet.annotation = "false";
    fleet.settle();
    assert_eq!(roll_out(&mut fleet, "a", 2), ["-/4"]);
}

/// Karmada #386 and #1273
#[test]
fn workload_that_becomes_refused_is_rolled_out_undivided() {
    let mut fleet = Fleet::settled(&[1, 1], 8);
    fleet.is_autoscaled = true;
    assert_eq!(fleet.settle(), ["-/4", "-/-"]);
    let (_, reason, message) = fleet.condition("Stalled");
    assert_eq!(reason, "WorkloadNotDivisible");
    assert!(message.contains("HorizontalPodAutoscaler"), "{message}");
}

#[test]
fn cluster_on_which_an_override_deletes_the_workload_has_no_share() {
    let mut fleet = Fleet::new(&[1, 1, 1], 12);
    let on_a = json!({"clusterSelectorTerms": [{"labelSelector": {"matchLabels": {"name": "a"}}}]});
    let snapshot = json!({"metadata": {"namespace": "shop", "name": "not-on-a-0"}, "spec": {"overrideHash": "",
        "overrideSpec": {"resourceSelectors": [{"group": "apps", "version": "v1", "kind": "Deployment", "name": "web"}],
            "policy": {"overrideRules": [{"clusterSelector": on_a, "overrideType": "Delete"}]}}}});
    let current = vec![Version::Namespaced(Arc::new(parse(snapshot)))];
    let clusters = fleet.observed.clusters.clone();
    fleet.observed.overrides =
        Resolved::new(ObjectKey::cluster("web"), current, [], clusters, Vec::new());
    assert_eq!(fleet.settle(), ["-/6/6"]);
}

#[test]
fn version_that_its_own_autoscaler_scales_gets_no_share() {
    let mut fleet = external(&[1, 1], 8);
    fleet.is_autoscaled = true;
    fleet.settle();
    roll_out(&mut fleet, "a", 0);
    roll_out(&mut fleet, "b", 0);
    fleet.is_autoscaled = false;
    assert_eq!(fleet.settle(), ["-/-"]);
    assert_eq!(roll_out(&mut fleet, "a", 1), ["4/-"]);
}

#[test]
fn earlier_version_stays_divided_with_the_last_total() {
    let mut fleet = external(&[1, 3], 4);
    fleet.settle();
    roll_out(&mut fleet, "a", 0);
    roll_out(&mut fleet, "b", 0);
    fleet.total = 16;
    fleet.settle();
    fleet.annotation = "false";
    fleet.settle();
    assert_eq!(roll_out(&mut fleet, "a", 1), ["-/12"]);
    assert_eq!(roll_out(&mut fleet, "a", 0), ["4/12"]);
    fleet.weigh("a", 3);
    assert_eq!(fleet.settle(), ["8/12", "8/8"]);
}

#[test]
fn canary_keeps_its_share_when_the_annotation_is_reverted_on_the_hub() {
    let mut fleet = external(&[1, 1, 1], 9);
    fleet.settle();
    roll_out(&mut fleet, "a", 0);
    fleet.annotation = "false";
    assert_eq!(fleet.settle(), ["3/-/-"]);
}
