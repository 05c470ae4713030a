//! A failover checks that it has worked: which version the replacement gets, and what happens if it doesn't start.

use serde_json::json;
use windlass_api::ObjectKey;
use windlass_api::registry::keys::{LOST, REBALANCE};

use super::world::{AFTER, World, claim, parse, pick, pick_among};

const FULL: &[(&str, &str)] = &[("WorkloadFailing", "Unschedulable")];

impl World {
    /// Lets a cluster's Pods wait for a node. It gets its permission to fail over at once.
    pub(super) fn lose_nodes(&mut self, name: &str) {
        let now = self.observed.now;
        let list = self
            .cluster(name)
            .status
            .as_mut()
            .unwrap()
            .conditions
            .as_mut()
            .unwrap();
        for (type_, status) in [("Serving", "False"), ("FailoverAllowed", "True")] {
            list.push(parse(json!({"type": type_, "status": status, "reason": "R", "message": "", "lastTransitionTime": now})));
        }
        self.report_unavailable(
            name,
            &[("ReplicasAvailable", r#"{"undividedServing": false}"#)],
        );
    }
}

#[test]
fn replacement_that_finds_no_node_gives_way_to_the_next_cluster_and_is_removed() {
    let mut world = World::running(1, json!({}));
    world.lose("e");
    world.report_unavailable("d", FULL);
    world.expect("c0 d0 e0", "False Moving");
    world.report("c");
    world.settle();
    world.expect("c0 e0", "True FailedOver");
    let expected = [
        "Started Failover e>d",
        "Started Failover e>c",
        "Finished Failover e>c",
        "Cancelled Failover d>c",
    ];
    assert_eq!(world.steps, expected);
    world.recover("e");
    world.expect("e0", "True NotNeeded");
}

#[test]
fn each_replacement_has_the_timeout_and_the_first_available_one_stays() {
    for (winner, left) in [("d", "d0 e0"), ("c", "c0 e0"), ("b", "b0 e0")] {
        let mut world = World::running(1, json!({"timeout": "2m"}));
        world.lose("e");
        world.pass(119);
        world.expect("d0 e0", "False Moving");
        world.pass(1);
        world.pass(120);
        world.expect("b0 c0 d0 e0", "False Moving");
        world.report(winner);
        world.settle();
        world.expect(left, "True FailedOver");
    }
}

#[test]
fn last_candidate_stays_and_the_condition_says_why_it_does_not_work() {
    let mut world = World::new(
        json!({"policy": pick_among(1, &["d", "e"])}),
        json!({"failover": {}}),
    );
    world.converge();
    world.lose("e");
    world.report_unavailable("d", FULL);
    world.expect("d0 e0", "False NoCandidate");
    world.says("but d can't schedule the Pods, and no other cluster can replace it");
    world.converge();
    world.expect("d0 e0", "True FailedOver");
}

#[test]
fn replacement_on_a_cluster_without_nodes_is_given_up_and_removed() {
    let mut world = World::running(1, json!({}));
    world.lose("e");
    world.lose_nodes("d");
    world.expect("c0 d0 e0", "False Moving");
    world.report("c");
    world.settle();
    world.expect("c0 e0", "True FailedOver");
}

#[test]
fn app_with_volumes_gets_only_one_more_attempt_because_its_copies_stay() {
    let mut world = World::running(1, json!({"allowVolumes": true}));
    world.select(claim());
    world.converge();
    world.lose("e");
    (0..4).for_each(|_| world.pass(AFTER));
    world.expect("c1 d1 e1", "False NoCandidate");
    world.says("the hub stops at 3 copies");
}

#[test]
fn replacement_keeps_the_stage_of_its_original_cluster_even_after_that_has_left() {
    for has_left in [false, true] {
        let spec = json!({"policy": pick(2), "strategy": {"type": "External"}});
        let mut world = World::new(spec, json!({"failover": {"onReturn": "Stay"}}));
        world.start_run(&[&["e"], &["d"]], json!({}));
        world.converge();
        world.lose("e");
        world.converge();
        match has_left {
            true => world
                .observed
                .clusters
                .retain(|it| it.metadata.name.as_deref() != Some("e")),
            false => world.recover("e"),
        }
        world.edit();
        world.start_run(&[&["e"], &["c", "d"]], json!({}));
        assert_eq!(world.copies(), "c1 d0");
        let stages = world.observed.runs[0]
            .run
            .status
            .as_ref()
            .unwrap()
            .stages_status
            .as_ref()
            .unwrap();
        assert_eq!(stages[0].clusters[0].cluster_name, "c");
    }
}

#[test]
fn recovery_of_the_original_cluster_removes_all_replacements_that_have_not_worked() {
    let mut world = World::running(1, json!({"onReturn": "Stay"}));
    world.lose("e");
    world.report_unavailable("d", FULL);
    world.report_unavailable("c", FULL);
    world.set_health("e", true);
    world.settle();
    world.expect("e0", "True NotNeeded");
}

#[test]
fn replacement_gets_the_last_version_that_was_available() {
    for (more, expected) in [
        (&[][..], "d0 e1"),
        (&[("WasAvailable", "WasAvailable")], "d1 e1"),
    ] {
        let mut world = World::running(1, json!({}));
        world.edit();
        world.settle();
        world.report_unavailable("e", more);
        world.lose("e");
        world.expect(expected, "False Moving");
    }
}

#[test]
fn cluster_that_answers_fails_over_if_it_is_declared_lost_or_has_no_nodes() {
    let mut world = World::running(1, json!({}));
    world.cluster("e").metadata.annotations = Some([(LOST.to_owned(), "true".to_owned())].into());
    world.settle();
    world.expect("d0 e0", "True Moving");

    let mut world = World::running(1, json!({}));
    world.lose_nodes("e");
    world.expect("e0", "False Waiting");
    world.says("has had no ready node since");
    world.pass(AFTER);
    world.expect("d0 e0", "False Moving");
}

#[test]
fn edit_of_the_policy_leaves_the_app_on_a_silent_cluster() {
    let mut world = World::new(json!({"policy": pick_among(1, &["d", "e"])}), json!({}));
    world.converge();
    world.lose("e");
    world.pass(AFTER);
    world.set_policy(pick_among(1, &["c", "d", "e"]));
    world.converge();
    assert_eq!(world.copies(), "e0");
}

#[test]
fn no_move_removes_a_copy_under_a_dependent() {
    let mut returning = World::failed_over(1, json!({}));
    returning
        .observed
        .dependents
        .insert("d".to_owned(), ObjectKey::cluster("shop"));
    returning.recover("e");
    let mut rebalanced = World::running(1, json!({}));
    rebalanced
        .observed
        .dependents
        .insert("e".to_owned(), ObjectKey::cluster("shop"));
    rebalanced.annotate(REBALANCE, r#"{"moves": [{"from": "e", "to": "d"}]}"#);
    for (mut world, condition, left) in [
        (returning, "Failover", "e0"),
        (rebalanced, "Rebalance", "d0"),
    ] {
        world.converge();
        assert_eq!(
            (&*world.copies(), &*world.condition(condition).0),
            ("d0 e0", "False RemovalBlocked")
        );
        world.says("because placement shop depends on the one on");
        world.observed.dependents.clear();
        world.converge();
        assert_eq!(world.copies(), left);
    }
}

#[test]
fn loss_during_a_stalled_rebalance_fails_over_to_a_third_cluster() {
    let mut world = World::running(1, json!({}));
    world.annotate(REBALANCE, r#"{"moves":[{"from":"e","to":"d"}]}"#);
    world.settle();
    world.report_unavailable("d", FULL);
    assert_eq!(world.copies(), "d0 e0");
    world.lose("e");
    world.expect("c0 d0 e0", "False Moving");
    world.report("c");
    world.settle();
    world.expect("c0 e0", "True FailedOver");
}

#[test]
fn attempts_go_on_after_the_lost_cluster_has_left_the_fleet() {
    let mut world = World::running(1, json!({}));
    world.lose("e");
    world
        .observed
        .clusters
        .retain(|it| it.metadata.name.as_deref() != Some("e"));
    world.settle();
    world.expect("d0", "False Moving");
    world.report_unavailable("d", FULL);
    world.report_unavailable("c", FULL);
    world.expect("b0 c0 d0", "False Moving");
    world.report("b");
    world.settle();
    world.expect("b0", "True NotNeeded");
}

#[test]
fn second_replacement_gets_the_version_that_served_if_the_first_one_never_did() {
    let mut world = World::running(1, json!({}));
    world.lose("e");
    world.pass(1);
    world.edit();
    world.report_unavailable("d", &[]);
    assert_eq!(world.copies(), "d1 e0");
    world.lose("d");
    assert_eq!(world.copies(), "c0 d1 e0");
}

#[test]
fn healthy_original_cluster_that_has_lost_its_binding_does_not_replace_itself() {
    let mut world = World::running(1, json!({}));
    world.lose("e");
    world.set_health("e", true);
    let bindings = &mut world.observed.bindings;
    bindings.retain(|it| it.spec.target_cluster != "e");
    world.report_unavailable("d", FULL);
    assert!(!crate::record::REPLACES.is_set(world.binding("e")));
    world.report("e");
    world.settle();
    world.expect("e0", "True NotNeeded");
}
