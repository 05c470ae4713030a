//! Division by what the clusters report as available.

use std::sync::Arc;

use serde_json::{Value, json};

use super::replicas::{counts, divided};
use super::world::{World, pick, pick_among, selector};

impl World {
    /// Reports the replicas of the Deployment, such as `6:2:Unschedulable` for 2 of 6.
    fn runs(&mut self, cluster: &str, replicas: &str) {
        let mut words = replicas.split(':');
        let [replicas, available] = [(); 2].map(|()| words.next().unwrap().parse::<u32>().ok());
        let mut workload =
            json!({"key": "Deployment.apps/web/web", "replicas": replicas, "available": available});
        for word in words {
            match (word, word.strip_prefix("Steady")) {
                (_, Some(steady)) => workload["steady"] = json!(steady.parse::<u32>().unwrap()),
                ("Unschedulable", _) => workload["unschedulable"] = json!(true),
                _ => workload["conflict"] = json!(word),
            }
        }
        let observed = json!({"divided": [workload]}).to_string();
        self.report_unavailable(cluster, &[("ReplicasAvailable", &observed)]);
    }

    fn scale(&mut self, total: u32) {
        Arc::make_mut(self.observed.workloads.as_mut().unwrap()).divided[0].total = total;
        self.settle();
    }

    fn set_rules(&mut self, rules: Value) {
        self.set_class(json!({"failover": {}, "replicas": {"clusters": rules}}));
        self.converge();
    }

    #[track_caller]
    fn divides(&self, expected: &str, state: &str) {
        let (found, message) = self.condition("ReplicasDivided");
        assert_eq!((&*counts(self), &*found), (expected, state), "{message}");
    }
}

/// `d` has 4 replicas, and `e` has 6.
fn pair() -> World {
    divided(json!({"policy": pick_among(2, &["d", "e"])}), json!({}), 10)
}

#[test]
fn lower_total_stops_the_replicas_that_do_not_serve_first() {
    for (of_e, expected) in [
        ("6:0", "d4 e3"),
        ("6:2", "d3 e3"),
        ("6:3", "d2 e3"),
        ("6:_", "d4 e3"),
    ] {
        let mut world = pair();
        world.runs("e", of_e);
        world.scale(5);
        assert_eq!(counts(&world), expected, "{of_e}");
        world.converge();
        world.divides("d2 e3", "True ReplicasDivided");
    }
}

#[test]
fn replicas_from_before_the_takeover_stay_until_the_others_are_available() {
    for earlier in [10, 14] {
        let mut world = pair();
        world.runs("d", "4:0");
        world.runs("e", &format!("{earlier}:{earlier}:Earlier"));
        world.divides(&format!("d4 e{earlier}"), "False ReplicasMoving");
        world.runs("e", &format!("{earlier}:{earlier}"));
        assert_eq!(counts(&world), "d4 e10");
        world.runs("d", "4:3");
        assert_eq!(counts(&world), "d4 e7");
        world.converge();
        world.divides("d4 e6", "True ReplicasDivided");
    }
}

#[test]
fn full_tier_overflows_into_the_next_and_takes_its_replicas_back_once_they_run() {
    let mut world = divided(
        json!({"policy": pick_among(3, &["c", "d", "e"])}),
        json!({}),
        6,
    );
    world.set_rules(json!([{"labelSelector": selector(&["e"])}, {"labelSelector": selector(&["d"]), "tier": 1}, {"tier": 2}]));
    world.runs("e", "6:2:Unschedulable");
    world.divides("c0 d4 e6", "False ReplicasUnavailable");
    world.runs("d", "4:1:Unschedulable");
    assert_eq!(counts(&world), "c3 d4 e6");
    world.converge();
    world.divides("c0 d0 e6", "True ReplicasDivided");
}

#[test]
fn replicas_that_are_not_available_within_the_timeout_overflow() {
    let mut world = pair();
    world.runs("e", "6:5");
    world.pass(299);
    world.divides("d4 e6", "True ReplicasDivided");
    assert!(
        world
            .condition("ReplicasDivided")
            .1
            .ends_with("9 of them available")
    );
    world.pass(1);
    world.divides("d5 e6", "False ReplicasUnavailable");
}

#[test]
fn replacement_is_a_cluster_that_may_run_the_replicas() {
    let rule = |name, max| json!({"labelSelector": selector(&[name]), "max": max});
    for (others, expected, state) in [
        (vec![rule("b", 6)], "b6 e6", "True FailedOver"),
        (vec![rule("d", 2), rule("a", 9)], "a6 e6", "True FailedOver"),
        (
            vec![rule("d", 0), rule("c", 2)],
            "c2 e6",
            "False NoCandidate",
        ),
        (vec![], "e6", "False NoCandidate"),
    ] {
        let mut world = divided(json!({"policy": super::world::pick(1)}), json!({}), 6);
        world.set_rules([vec![rule("e", 6)], others].concat().into());
        world.lose("e");
        world.converge();
        assert_eq!(
            (&*counts(&world), &*world.condition("Failover").0),
            (expected, state)
        );
    }
}

#[test]
fn others_have_not_taken_over_until_the_replicas_are_available() {
    let mut world = divided(
        json!({"policy": {"placementType": "PickFixed", "clusterNames": ["d", "e"]}}),
        json!({}),
        10,
    );
    world.set_rules(json!([{"labelSelector": selector(&["d"]), "max": 5}, {}]));
    world.lose("e");
    world.converge();
    assert_eq!(world.condition("Failover").0, "False NoCandidate");
    world.says("No other cluster can run 5 of the replicas of Deployment web/web");
    assert_eq!(world.steps, ["Started Failover e>"]);
    world.set_health("e", true);
    world.converge();
    assert_eq!(
        world.condition("Failover").0,
        "True NotNeeded",
        "nothing waits for returnAfter"
    );
}

#[test]
fn conflict_over_the_count_is_reported_while_the_counts_are_still_equal() {
    for (rival, words) in [
        ("Autoscaler", "HorizontalPodAutoscaler sets the count on e"),
        ("Override", "override changes"),
    ] {
        let mut world = pair();
        world.runs("e", &format!("6:6:{rival}"));
        world.divides("d4 e6", "False ReplicaCountConflict");
        assert!(world.condition("ReplicasDivided").1.contains(words));
    }
}

#[test]
fn tier_without_nodes_overflows_without_failover_settings() {
    let mut world = pair();
    world.set_class(
        json!({"replicas": {"clusters": [{"labelSelector": selector(&["e"])}, {"tier": 1}]}}),
    );
    world.converge();
    assert_eq!(counts(&world), "d0 e10");
    world.lose_nodes("e");
    assert_eq!(counts(&world), "d10 e10");
}

#[test]
fn replicas_that_keep_restarting_do_not_let_working_ones_stop() {
    let mut world = pair();
    world.runs("e", "6:0:Unschedulable");
    world.runs("d", "10:10");
    for report in ["6:6:Steady0", "6:2:Steady0", "6:6:Steady0"] {
        world.runs("e", report);
        assert_eq!(counts(&world), "d10 e6", "{report}");
    }
    world.converge();
    world.divides("d4 e6", "True ReplicasDivided");
}

#[test]
fn replacement_without_a_share_has_not_worked_while_replicas_are_missing() {
    let mut world = divided(json!({"policy": pick(2)}), json!({}), 10);
    world.set_rules(json!([{"labelSelector": selector(&["d", "e"])}, {"tier": 1}]));
    world.lose("e");
    world.report("c");
    world.settle();
    assert_eq!(counts(&world), "c0 d10 e5");
    world.runs("d", "10:5:Unschedulable");
    world.report_unavailable("c", &[("WorkloadFailing", "Unschedulable")]);
    assert_eq!(world.copies(), "b0 c0 d0 e0");
}
