//! When a replacement is added, where, and with which version.

use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::binding::BindingState;
use windlass_api::registry::keys::{LOST, REPLACES};
use windlass_api::registry::reasons;
use windlass_api::{Condition, Time};

use super::super::overrides::{cro, rule};
use super::world::{AFTER, World, claim, frozen, parse, pick, pick_among, selector};
use crate::planner::observed_state::OtherClusters;

#[test]
fn replacement_is_added_after_the_delay_and_the_old_copy_stays_bound() {
    let mut world = World::running(1, json!({}));
    world.expect("e0", "True NotNeeded");
    world.set_health("e", false);
    world.pass(AFTER - 1);
    world.expect("e0", "False Waiting");
    assert!(world.asked.contains("e"));
    world.pass(1);
    world.expect("d0 e0", "False Moving");
    assert_eq!(world.binding("d").annotations()[REPLACES], "e");
    world.converge();
    // Silence proves nothing, however long it lasts (#5150).
    world.pass(1_000_000);
    world.expect("d0 e0", "True FailedOver");
    assert_eq!(world.binding("e").spec.state, BindingState::Bound);
    assert_eq!(
        world.steps,
        ["Started Failover e>d", "Finished Failover e>d"]
    );
}

#[test]
fn entry_of_each_cluster_names_its_part_in_the_move() {
    let world = World::failed_over(1, json!({}));
    let status = json!(world.observed.placement.status);
    let entries = status["placementStatuses"].as_array().unwrap().iter();
    let messages: Vec<_> = entries.map(|it| &it["conditions"][0]["message"]).collect();
    let failed_over = format!("Picked by policy; failed over at {}", world.observed.now);
    assert_eq!(
        messages,
        [
            "Picked by policy; replaces cluster e (reason Failover)",
            &failed_over
        ]
    );
}

#[test]
fn plan_wakes_when_the_delay_ends() {
    let mut world = World::running(1, json!({"after": "90s"}));
    world.set_health("e", false);
    let wake_at = world.plan().recheck_at.unwrap();
    assert_eq!(wake_at.duration_since(world.observed.now).as_secs(), 90);
}

/// opendatahub-io/ai-edge PR 170: an OCM cluster on a bad link drops out of its placements.
#[test]
fn nothing_moves_without_failover_in_the_class() {
    let mut world = World::new(json!({"policy": pick(1)}), json!({}));
    world.converge();
    world.lose("e");
    world.expect("e0", "");
    assert!(world.asked.is_empty());
}

/// PR 7426: a short outage is no failure, and several don't add up.
#[test]
fn outages_shorter_than_the_delay_move_nothing() {
    let mut world = World::running(1, json!({}));
    for _ in 0..10 {
        world.set_health("e", false);
        world.pass(AFTER - 1);
        world.set_health("e", true);
        world.pass(1);
    }
    world.expect("e0", "True NotNeeded");
    assert!(world.steps.is_empty());
}

/// #5150
#[test]
fn undivided_pick_all_and_pick_fixed_keep_everything_and_say_why() {
    let fixed = json!({"placementType": "PickFixed", "clusterNames": ["d", "e"]});
    for (policy, copies) in [(fixed, "d0 e0"), (json!({}), "a0 b0 c0 d0 e0")] {
        let mut world = World::new(json!({"policy": policy}), json!({"failover": {}}));
        world.converge();
        world.lose("e");
        world.expect(copies, "False NotApplicable");
        world.recover("e");
        world.expect(copies, "True NotNeeded");
    }
}

/// #7455, #6925, #6951
#[test]
fn without_a_candidate_only_the_condition_changes() {
    let mut world = World::new(
        json!({"policy": pick_among(1, &["c", "d", "e"])}),
        json!({"failover": {}}),
    );
    world.converge();
    let before = world.observed.bindings.clone();
    world.cluster("d").spec.taints = Some(vec![parse(json!({"key": "k", "effect": "NoSchedule"}))]);
    // The scheduler alone would still accept a cluster that has only just become unhealthy.
    world.set_health("e", false);
    world.pass(AFTER - 1);
    world.set_health("c", false);
    world.pass(1);
    world.expect("e0", "False NoCandidate");
    world.says("c (it is not healthy)");
    assert_eq!(world.observed.bindings, before);
    world.set_health("c", true);
    world.settle();
    world.expect("c0 e0", "False Moving");
}

#[test]
fn replacement_follows_the_topology_spread_without_the_lost_cluster() {
    let mut policy = pick(2);
    policy["topologySpreadConstraints"] = json!([{"topologyKey": "zone", "maxSkew": 1}]);
    let mut world = World::new(json!({"policy": policy}), json!({"failover": {}}));
    for (name, zone) in [("a", "x"), ("b", "y"), ("c", "y"), ("d", "y"), ("e", "x")] {
        world
            .cluster(name)
            .labels_mut()
            .insert("zone".to_owned(), zone.to_owned());
    }
    world.converge();
    world.lose("e");
    world.expect("a0 d0 e0", "True Moving");
}

#[test]
fn each_lost_cluster_gets_one_replacement_whatever_max_surge_says() {
    let strategy = json!({"rollingUpdate": {"maxSurge": 0}});
    let mut world = World::new(
        json!({"policy": pick(2), "strategy": strategy}),
        json!({"failover": {}}),
    );
    world.converge();
    world.set_health("d", false);
    world.lose("e");
    world.expect("b0 c0 d0 e0", "False Moving");
}

#[test]
fn replacement_that_fails_is_replaced_too() {
    let mut world = World::failed_over(1, json!({}));
    world.lose("d");
    world.converge();
    world.expect("c0 d0 e0", "True FailedOver");
    assert_eq!(
        world.steps,
        ["Started Failover d>c", "Finished Failover d>c"]
    );
    world.recover("d");
    world.expect("c0 e0", "True FailedOver");
    world.recover("e");
    world.expect("e0", "True NotNeeded");
}

#[test]
fn failover_limit_stops_failovers_unless_a_cluster_is_declared_lost() {
    let mut world = World::running(1, json!({}));
    world.set_health("a", false);
    world.set_health("b", false);
    world.lose("e");
    world.expect("e0", "False FleetUnhealthy");
    world.says("3 of 5 clusters are unhealthy");
    world
        .cluster("e")
        .annotations_mut()
        .insert(LOST.to_owned(), "true".to_owned());
    world.settle();
    world.expect("d0 e0", "False Moving");
}

#[test]
fn only_a_permission_from_this_outage_and_since_the_failover_limit_starts_the_delay() {
    type Change = fn(&mut World);
    fn condition<'a>(world: &'a mut World, type_: &str) -> &'a mut Condition {
        let status = world.cluster("e").status.as_mut().unwrap();
        let mut all = status.conditions.iter_mut().flatten();
        all.find(|it| it.type_ == type_).unwrap()
    }
    let rows: [(&str, Change, &str); 5] = [
        ("it is valid", |_| (), "d0 e0"),
        (
            "the cluster has recovered in between",
            |world| {
                let now = Time(world.observed.now);
                condition(world, "Healthy").last_transition_time = now;
            },
            "e0",
        ),
        (
            "the brake was engaged in between",
            |world| world.observed.brake.released = Some(world.observed.now),
            "e0",
        ),
        (
            "it is refused",
            |world| condition(world, "FailoverAllowed").status = "False".into(),
            "e0",
        ),
        (
            "only the credentials have failed",
            |world| {
                let permission = condition(world, "FailoverAllowed");
                (permission.status, permission.reason) =
                    ("False".into(), reasons::CREDENTIALS_INVALID.into());
            },
            "e0",
        ),
    ];
    for (name, change, copies) in rows {
        let mut world = World::running(1, json!({}));
        world.set_health("e", false);
        world.pass(AFTER - 1);
        change(&mut world);
        world.pass(2 * AFTER);
        assert_eq!(world.copies(), copies, "{name}");
    }
}

#[test]
fn new_hub_continues_the_timer_once_it_has_seen_the_failure() {
    let mut world = World::running(1, json!({}));
    world.set_health("e", false);
    world.pass(10);
    world.observed.brake.since = Some(world.observed.now);
    world.pass(AFTER - 10);
    world.expect("e0", "False Waiting");
    world.says("the hub has restarted");
    assert!(world.asked.contains("e"));
    world.observed.confirmed_failovers.insert("e".to_owned());
    world.settle();
    world.expect("d0 e0", "False Moving");
}

/// #4605
#[test]
fn volumes_move_only_with_consent_and_then_both_copies_stay() {
    for mode in ["Return", "Stay"] {
        let mut world = World::running(1, json!({}));
        world.select(claim());
        world.converge();
        world.lose("e");
        world.expect("e1", "False HasVolumes");
        world.set_class(json!({"failover": {"allowVolumes": true, "onReturn": mode}}));
        world.converge();
        world.expect("d1 e1", "True FailedOver");
        // The claim's data may outlast the version that has created it.
        world.edit();
        world.recover("e");
        world.expect("d2 e2", "False HasVolumes");
    }
}

#[test]
fn volumes_of_the_lost_version_count_although_the_hub_has_none() {
    let mut world = World::running(1, json!({}));
    world.select(claim());
    world.converge();
    world.set_health("e", false);
    world.edit();
    world.pass(AFTER);
    world.expect("e2", "False HasVolumes");
}

#[test]
fn replacement_gets_the_lost_version_during_a_freeze_and_nothing_is_removed() {
    let mut world = World::running(1, json!({}));
    world.set_class(frozen());
    world.edit();
    world.lose("e");
    world.converge();
    world.expect("d0 e0", "True FailedOver");
    world.recover("e");
    world.expect("d0 e0", "True Waiting");
    world.set_class(json!({"failover": {}}));
    world.converge();
    world.expect("e1", "True NotNeeded");
}

#[test]
fn replacement_keeps_its_first_version_until_that_is_available_or_a_newer_one_exists() {
    for (is_fixed, expected) in [(false, "d0"), (true, "d2")] {
        let mut world = World::running(1, json!({}));
        world.set_class(frozen());
        world.edit();
        world.lose("e");
        world.set_class(json!({"failover": {}}));
        world.pass(1);
        if is_fixed {
            world.edit();
        }
        world.settle();
        assert_eq!(world.copies(), format!("{expected} e0"));
    }
}

#[test]
fn replaced_cluster_no_longer_uses_max_unavailable() {
    let mut world = World::failed_over(2, json!({}));
    world.edit();
    world.settle();
    assert_eq!(world.copies(), "c1 d0 e0");
    world.converge();
    assert_eq!(world.copies(), "c1 d1 e0");
    // It catches up before its replacement is removed.
    world.recover("e");
    world.expect("d1 e1", "True NotNeeded");
}

#[test]
fn broken_class_or_report_diff_moves_nothing_and_says_why() {
    let mut world = World::failed_over(1, json!({}));
    world.set_class(json!({"failover": {"after": "soon"}}));
    world.recover("e");
    world.expect("d0 e0", "False Blocked");
    world.says("spec.failover.after \"soon\" is not a duration");

    let strategy = json!({"applyStrategy": {"type": "ReportDiff"}});
    let mut world = World::new(
        json!({"policy": pick(1), "strategy": strategy}),
        json!({"failover": {}}),
    );
    world.converge();
    world.lose("e");
    world.expect("e0", "False NotApplicable");
}

#[test]
fn changed_policy_counts_the_bindings_of_a_scheduled_copy_as_one() {
    for (policy, expected) in [
        (pick(3), "b0 c0 d0 e0"),
        (pick_among(2, &["a", "c", "d", "e"]), "c0 d0 e0"),
        (pick_among(2, &["a", "c", "d"]), "c0 d0"),
        (pick_among(2, &["a", "d", "e"]), "a0 d0 e0"),
        (pick(0), ""),
    ] {
        let mut world = World::failed_over(2, json!({}));
        world.set_policy(policy.clone());
        world.converge();
        assert_eq!(world.copies(), expected, "{policy}");
    }
}

#[test]
fn replacement_stays_for_good_when_the_lost_cluster_leaves() {
    let mut world = World::failed_over(1, json!({}));
    world.observed.clusters.retain(|it| it.name_any() != "e");
    world.settle();
    world.expect("d0", "True NotNeeded");
    assert!(!world.binding("d").annotations().contains_key(REPLACES));
}

#[test]
fn hub_reads_the_whole_fleet_only_while_a_scheduled_copy_has_no_working_binding() {
    let needs_fleet = |world: &mut World| {
        let plan = world.plan();
        OtherClusters::of(&world.observed, &plan, &[].into()).is_none()
    };
    let mut world = World::running(1, json!({}));
    assert!(!needs_fleet(&mut world));
    world.set_health("e", false);
    assert!(needs_fleet(&mut world));
    world.pass(AFTER);
    assert!(needs_fleet(&mut world));
    world.converge();
    assert!(!needs_fleet(&mut world));
}

#[test]
fn better_cluster_displaces_a_scheduled_copy_only_if_it_beats_all_copies_and_they_have_no_volumes()
{
    for (best, has_volumes, expected) in [
        (&["a", "e"][..], false, "d e"),
        (&["a"], true, "d e"),
        (&["a"], false, "a"),
    ] {
        let mut world = World::running(
            1,
            json!({"allowVolumes": true, "onReturn": "Stay", "returnAfter": "1h"}),
        );
        if has_volumes {
            world.select(claim());
            world.converge();
        }
        world.lose("e");
        world.converge();
        world.recover("e");
        let mut policy = pick(1);
        policy["affinity"] = json!({"clusterAffinity": {"preferredDuringSchedulingIgnoredDuringExecution":
            [{"weight": 10, "preference": {"labelSelector": selector(best)}}]}});
        world.set_policy(policy);
        world.converge();
        assert_eq!(
            world.copies().replace(char::is_numeric, ""),
            expected,
            "{best:?}"
        );
    }
}

#[test]
fn no_replacement_gets_an_override_of_its_own_that_was_created_during_the_freeze() {
    use crate::overrides::version::Version;
    for (snapshot, is_during, is_failover, expected) in [
        ("own-0", false, true, "web-0-snapshot own-0"),
        ("own-0", false, false, "web-0-snapshot own-0"),
        ("own-0", true, true, "web-0-snapshot "),
        ("own-0", true, false, "web-0-snapshot "),
        ("own-1", true, true, "web-0-snapshot own-1"),
        ("own-1", true, false, " "),
    ] {
        let mut world = World::running(2, json!({}));
        let now = world.observed.now;
        let after = |hours| now + jiff::SignedDuration::from_hours(hours);
        let mut own = cro(snapshot, &[rule(&["c"], "own")]);
        if let Version::Cluster(it) = &mut own {
            let written = after(if is_during { 72 } else { 1 });
            std::sync::Arc::make_mut(it).metadata.creation_timestamp =
                Some(windlass_api::Time(written));
        }
        world.pass(73 * 3600);
        let start = after(48).strftime("%F").to_string();
        world.set_class(json!({"failover": {}, "windows": [{"kind": "Deny", "start": start, "end": "2100-01-01"}]}));
        world.set_overrides(&[own]);
        if is_failover {
            world.lose("e");
        } else {
            world.cluster("e").metadata.deletion_timestamp = Some(windlass_api::Time(after(73)));
            world.settle();
        }
        let spec = &world.binding("c").spec;
        let overrides = spec
            .cluster_resource_override_snapshots
            .clone()
            .unwrap_or_default();
        assert_eq!(
            format!("{} {}", spec.resource_snapshot_name, overrides.join(" ")),
            expected,
            "{snapshot} {is_during} {is_failover}"
        );
    }
}

#[test]
fn replacement_does_not_get_an_override_that_a_freeze_holds_back() {
    let mut world = World::running(2, json!({}));
    let version = |name: &str| cro(name, &[rule(&["c", "d"], name)]);
    world.set_overrides(&[version("region-0")]);
    world.converge();
    world.set_class(frozen());
    world.set_overrides(&[version("region-1")]);
    world.lose("e");
    let named = world
        .binding("c")
        .spec
        .cluster_resource_override_snapshots
        .clone();
    assert_eq!(named.unwrap(), ["region-0"]);
}

/// #6925
#[test]
fn condition_stays_and_says_why_when_a_mistake_elsewhere_in_the_class_turns_failover_off() {
    let mut world = World::running(1, json!({}));
    world.set_class(json!({"failover": {}, "replicas": {"clusters": [{"min": 3, "max": 2}]}}));
    world.lose("e");
    world.expect("e0", "False Blocked");
    world.says("min 3 is more than max 2");
}

#[test]
fn second_copy_counts_on_its_own_only_if_the_policy_finds_no_other_cluster() {
    for (allowed, copies, state) in [
        (&["b", "c", "e"][..], "b0 c0 e0", "True FailedOver"),
        (&["c", "e"], "c0 e0", "True NotNeeded"),
    ] {
        let mut world = World::failed_over(2, json!({"onReturn": "Both"}));
        world.recover("e");
        world.set_policy(super::world::pick_among(2, allowed));
        world.converge();
        world.expect(copies, state);
    }
}

#[test]
fn recovered_cluster_counts_at_once_if_the_policy_needs_it() {
    for mode in ["Return", "Stay", "Both"] {
        for has_served in [true, false] {
            let mut world = World::running(4, json!({"onReturn": mode}));
            world.lose("e");
            if has_served {
                world.converge();
            }
            world.set_policy(pick(5));
            world.settle();
            world.says("Cluster a replaces e");
            world.set_health("e", true);
            world.settle();
            world.expect("a0 b0 c0 d0 e0", "True NotNeeded");
            assert!(world.plan().schedule.fulfilled, "{mode}");
        }
    }
}

#[test]
fn second_copy_counts_on_its_own_only_within_the_topology_spread() {
    for (zone, state) in [("west", "True NotNeeded"), ("east", "True FailedOver")] {
        let mut world = World::failed_over(1, json!({}));
        for (name, zone) in [("c", "west"), ("d", zone), ("e", "east")] {
            let labels = world.cluster(name).labels_mut();
            labels.insert("zone".to_owned(), zone.to_owned());
        }
        let mut policy = pick_among(2, &["c", "d", "e"]);
        policy["topologySpreadConstraints"] =
            json!([{"topologyKey": "zone", "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]);
        world.set_policy(policy);
        // A cordon says nothing against the copy that is there.
        world.cluster("d").spec.taints = parse(json!([{"key": "k", "effect": "NoSchedule"}]));
        world.set_health("c", false);
        world.set_health("e", true);
        world.converge();
        world.expect("d0 e0", state);
    }
}
