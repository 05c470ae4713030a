//! Replicas that move between clusters.

use std::sync::Arc;

use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::registry::keys::{EVICTING, REBALANCE};
use windlass_rollout::Outcome;

use super::fleet::{Fleet, parse};

/// Karmada #3272
#[test]
fn move_grows_first_and_shrinks_once_the_growth_is_available() {
    let mut fleet = Fleet::settled(&[1, 0], 10);
    fleet.weigh("b", 1);
    fleet.stuck.insert("b");
    assert_eq!(fleet.settle(), ["10/5"]);
    let (status, reason, message) = fleet.condition("ReplicasDivided");
    assert_eq!((status, reason), ("False", "ReplicasMoving"));
    assert!(
        message.ends_with("waiting for b to be available"),
        "{message}"
    );
    fleet.stuck.clear();
    assert_eq!(fleet.settle(), ["5/5"]);
    assert_eq!(fleet.condition("Ready").0, "True");
}

#[test]
fn stuck_move_can_be_scaled_down_and_called_off() {
    let mut fleet = Fleet::settled(&[1, 0], 10);
    fleet.weigh("b", 1);
    fleet.stuck.insert("b");
    fleet.settle();
    fleet.total = 8;
    assert_eq!(fleet.settle(), ["8/4"]);
    fleet.weigh("b", 0);
    assert_eq!(fleet.settle(), ["8/0"]);
}

/// Karmada #7109
#[test]
fn deselected_cluster_stays_until_the_others_have_its_replicas() {
    let mut fleet = Fleet::settled(&[1, 1, 1], 12);
    fleet.select(&["b", "c"]);
    fleet.stuck.extend(["b", "c"]);
    assert_eq!(fleet.settle(), ["4/6/6"]);
    fleet.stuck.remove("b");
    assert_eq!(
        fleet.settle(),
        ["4/6/6"],
        "nothing shows that any replica on c is available"
    );
    fleet.stuck.clear();
    assert_eq!(fleet.settle(), ["0/6/6", "./6/6"]);
}

#[test]
fn deselected_cluster_keeps_what_has_no_other_room() {
    let mut fleet = Fleet::settled(&[1, 1], 8);
    fleet.limit("b", 5);
    fleet.select(&["b"]);
    assert_eq!(fleet.settle(), ["4/5", "3/5"]);
    assert_eq!(fleet.condition("Stalled").1, "ReplicasUnplaced");
    fleet.select(&["z"]);
    assert_eq!(fleet.settle(), ["3/5"]);
    fleet.total = 0;
    assert_eq!(fleet.settle().last().unwrap(), "./.");
}

/// Karmada #1640
#[test]
fn unhealthy_cluster_keeps_its_count() {
    for (total, ill, recovered) in [
        (10, "5/5", &["5/5"][..]),
        (20, "5/15", &["10/15", "10/10"]),
        // The healthy cluster keeps the total, because the other replicas may not exist.
        (4, "5/4", &["2/2"]),
    ] {
        let mut fleet = Fleet::settled(&[1, 1], 10);
        fleet.set_ill("a", true);
        fleet.total = total;
        assert_eq!(fleet.settle(), [ill]);
        fleet.set_ill("a", false);
        assert_eq!(fleet.settle(), recovered);
    }
    let mut fleet = Fleet::settled(&[1, 1], 5);
    let before = fleet.counts();
    fleet.set_ill("a", true);
    fleet.total = 10;
    let expected = if before == "3/2" { "3/7" } else { "2/8" };
    assert_eq!(fleet.settle(), [expected]);
}

#[test]
fn cluster_that_recovers_during_a_move_shrinks_only_once_the_growth_is_available() {
    let mut fleet = Fleet::settled(&[1, 0], 10);
    fleet.set_ill("a", true);
    fleet.stuck.insert("b");
    fleet.weigh("b", 1);
    assert_eq!(fleet.settle(), ["10/5"]);
    fleet.set_ill("a", false);
    assert_eq!(fleet.settle(), ["10/5"]);
}

#[test]
fn rebalance_leaves_the_other_clusters_alone() {
    let mut fleet = Fleet::new(&[1, 1, 1], 12);
    let policy = parse(json!({"placementType": "PickN", "numberOfClusters": 2}));
    Arc::make_mut(&mut fleet.observed.placement).spec.policy = Some(policy);
    assert_eq!(fleet.settle(), ["./6/6"]);
    let request = json!({"moves": [{"from": "b", "to": "a"}]}).to_string();
    let annotations = Arc::make_mut(&mut fleet.observed.placement).annotations_mut();
    annotations.insert(REBALANCE.to_owned(), request);
    assert_eq!(fleet.settle(), ["6/6/6", "6/0/6"]);
}

fn evict(fleet: &mut Fleet, cluster: &str) {
    let eviction = json!({"metadata": {"name": format!("from-{cluster}")},
        "spec": {"placementName": "web", "clusterName": cluster}});
    fleet.observed.evictions.all.push(Arc::new(parse(eviction)));
}

fn outcomes(fleet: &mut Fleet) -> Vec<Outcome> {
    let verdicts = fleet.step().evictions.verdicts.into_iter();
    verdicts.map(|verdict| verdict.outcome).collect()
}

#[test]
fn eviction_waits_until_the_others_have_the_replicas() {
    let mut fleet = Fleet::settled(&[1, 1], 8);
    let budget = json!({"metadata": {"name": "web"}, "spec": {"minAvailable": 1}});
    fleet.observed.evictions.budget = Some(Arc::new(parse(budget)));
    evict(&mut fleet, "a");
    fleet.stuck.insert("b");
    assert_eq!(outcomes(&mut fleet), [Outcome::Waiting]);
    assert_eq!(fleet.settle(), ["4/8"]);
    assert_eq!(
        outcomes(&mut fleet),
        [Outcome::Waiting],
        "b uses the budget"
    );
    fleet.stuck.clear();
    assert_eq!(fleet.settle(), ["0/8"]);
    assert!(matches!(outcomes(&mut fleet)[..], [Outcome::Evict(_)]));
}

#[test]
fn budget_refuses_an_eviction_before_replicas_move() {
    let mut fleet = Fleet::settled(&[1, 1], 8);
    let budget = json!({"metadata": {"name": "web"}, "spec": {"minAvailable": 1}});
    fleet.observed.evictions.budget = Some(Arc::new(parse(budget)));
    evict(&mut fleet, "a");
    evict(&mut fleet, "b");
    assert_eq!(
        outcomes(&mut fleet),
        [Outcome::Waiting, Outcome::NotExecuted]
    );
    let annotations = fleet.binding("b").metadata.annotations.as_ref();
    assert!(!annotations.unwrap().contains_key(EVICTING));
}

#[test]
fn last_cluster_is_not_evicted() {
    let mut fleet = Fleet::settled(&[1], 8);
    evict(&mut fleet, "a");
    assert_eq!(fleet.settle(), ["8"]);
    assert_eq!(outcomes(&mut fleet), [Outcome::Waiting]);
}

#[test]
fn withdrawn_eviction_returns_the_replicas() {
    let mut fleet = Fleet::settled(&[1, 1], 8);
    evict(&mut fleet, "a");
    assert_eq!(fleet.settle(), ["4/8", "0/8"]);
    fleet.observed.evictions.all.clear();
    fleet.omits_evictions = true;
    assert_eq!(fleet.settle(), ["0/8"]);
    fleet.omits_evictions = false;
    assert_eq!(fleet.settle(), ["4/8", "4/4"]);
}
