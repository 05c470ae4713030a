//! Which clusters keep a placement through cordons, edits of its policy and restores.

use std::sync::Arc;

use kube_core::ResourceExt;
use serde_json::{Value, json};
use windlass_api::registry::keys;
use windlass_api::scoped::Binding;

use super::replicas::{counts, divided};
use super::world::{World, all_among, parse, pick, pick_among};
use crate::record::CHOSEN_BY;

fn placed(policy: Value) -> World {
    let mut world = World::new(json!({"policy": policy}), json!({}));
    world.converge();
    world
}

fn with_toleration(mut policy: Value) -> Value {
    policy["tolerations"] = json!([{"key": "gpu", "operator": "Exists"}]);
    policy
}

fn taint(world: &mut World, cluster: &str) {
    world.cluster(cluster).spec.taints = parse(json!([{"key": "k", "effect": "NoSchedule"}]));
}

fn binding_mut<'a>(world: &'a mut World, cluster: &str) -> &'a mut Binding {
    let mut all = world.observed.bindings.iter_mut();
    Arc::make_mut(all.find(|it| it.spec.target_cluster == cluster).unwrap())
}

fn bind_claims(world: &mut World, clusters: &[&str]) {
    let id = json!({"group": "", "version": "v1", "kind": "PersistentVolumeClaim", "namespace": "n", "name": "c"});
    let data = json!({"hasVolumes": true, "holders": [{"id": id, "volumes": "Bound"}]});
    for cluster in clusters {
        let annotations = binding_mut(world, cluster).annotations_mut();
        annotations.insert(keys::DATA.to_owned(), data.to_string());
    }
}

/// PickN 1 has run on `a`. A rebuilt hub has picked `e`, and the earlier binding has just come back.
fn rebuilt(with_claims: &[&str]) -> World {
    let mut before = World::new(json!({"policy": pick(1)}), json!({}));
    Arc::make_mut(&mut before.observed.placement).metadata.uid = Some("earlier".to_owned());
    before.observed.clusters.truncate(1);
    before.converge();
    let mut world = placed(pick(1));
    world.observed.bindings.extend(before.observed.bindings);
    binding_mut(&mut world, "a").status = None;
    bind_claims(&mut world, with_claims);
    world
}

#[test]
fn a_tainted_cluster_loses_the_placement_only_if_the_edit_is_about_it() {
    for (before, after, expected) in [
        (pick(1), with_toleration(pick(1)), "e0"),
        (pick(1), pick_among(2, &["c", "d", "e"]), "c0 e0"),
        (pick(1), pick_among(1, &["c", "d"]), "c0"),
        (all_among(&["e"]), all_among(&["c", "d", "e"]), "c0 e0"),
        (all_among(&["e"]), all_among(&["c", "d"]), "c0"),
    ] {
        let mut world = placed(before);
        taint(&mut world, "d");
        taint(&mut world, "e");
        world.set_policy(after.clone());
        world.converge();
        assert_eq!(world.copies(), expected, "{after}");
    }
}

fn preferring(mut policy: Value, label: &str) -> Value {
    policy["affinity"]["clusterAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"] =
        json!([{"weight": 9, "preference": {"labelSelector": {"matchLabels": {label: "yes"}}}}]);
    policy
}

fn label(world: &mut World, cluster: &str, key: &str) {
    world
        .cluster(cluster)
        .labels_mut()
        .insert(key.to_owned(), "yes".to_owned());
}

#[test]
fn a_better_cluster_displaces_a_chosen_one_only_if_the_ranking_is_edited() {
    let same = |policy| preferring(policy, "best");
    let mut spread = same(pick(2));
    spread["topologySpreadConstraints"] = json!([{"topologyKey": "name", "maxSkew": 1}]);
    for (after, expected) in [
        (same(with_toleration(pick(2))), "d0 e0"),
        (same(pick_among(2, &["a", "b", "d", "e"])), "d0 e0"),
        (same(pick_among(2, &["a", "b", "d"])), "b0 d0"),
        (same(with_toleration(pick(3))), "b0 d0 e0"),
        (same(with_toleration(pick(1))), "e0"),
        (preferring(pick(2), "cheap"), "c0 e0"),
        (spread, "a0 b0"),
    ] {
        for has_record in [true, false] {
            let mut world = placed(same(pick(2)));
            label(&mut world, "a", "best");
            label(&mut world, "b", "best");
            label(&mut world, "c", "cheap");
            taint(&mut world, "d");
            if !has_record {
                CHOSEN_BY.set(binding_mut(&mut world, "d"), None);
                CHOSEN_BY.set(binding_mut(&mut world, "e"), None);
            }
            world.set_policy(after.clone());
            world.converge();
            assert_eq!(world.copies(), expected, "{after} {has_record}");
        }
    }
}

#[test]
fn a_better_cluster_that_was_excluded_by_mistake_returns_while_it_has_the_app() {
    for (is_removed, expected) in [(false, "e0"), (true, "d0")] {
        let policy = preferring(pick(1), "best");
        let spec = json!({"policy": policy, "strategy": {"rollingUpdate": {"maxUnavailable": 0}}});
        let mut world = World::new(spec, json!({}));
        label(&mut world, "e", "best");
        world.converge();
        world.set_policy(preferring(pick_among(1, &["d"]), "best"));
        world.settle();
        assert!(world.copies().contains('e'));
        if is_removed {
            world.converge();
        }
        world.set_policy(policy);
        world.converge();
        assert_eq!(world.copies(), expected);
    }
}

#[test]
fn a_policy_with_properties_waits_for_a_first_report_that_will_come() {
    let mut sorted = pick(1);
    sorted["affinity"] = json!({"clusterAffinity": {"preferredDuringSchedulingIgnoredDuringExecution":
        [{"weight": 9, "preference": {"propertySorter": {"name": "cost", "sortOrder": "Ascending"}}}]}});
    for (policy, delivery, usage, expected) in [
        (&sorted, "push", Value::Null, "d0"),
        (&sorted, "push", json!({}), "e0"),
        (&sorted, "pull", Value::Null, "e0"),
        (&pick(1), "push", Value::Null, "e0"),
    ] {
        let mut world = World::new(json!({"policy": policy}), json!({}));
        let cluster = world.cluster("e");
        cluster.metadata.annotations = parse(json!({"windlass.dev/delivery": delivery}));
        cluster.status.as_mut().unwrap().resource_usage = parse(usage);
        world.converge();
        assert_eq!(world.copies(), expected, "{delivery} {policy}");
    }
}

#[test]
fn without_policy_snapshots_only_an_edit_drops_a_relabelled_cluster() {
    for (names, expected) in [(&["d", "e"][..], "d0 e0"), (&["d"], "d0")] {
        let mut world = placed(all_among(&["d", "e"]));
        world.cluster("e").labels_mut().clear();
        world.observed.policies.clear();
        world.set_policy(all_among(names));
        world.converge();
        assert_eq!(world.copies(), expected);
    }
}

#[test]
fn an_upgrade_adds_no_record_of_the_choice() {
    let mut world = placed(pick(1));
    CHOSEN_BY.set(binding_mut(&mut world, "e"), None);
    assert!(world.plan().bindings.is_empty());
}

#[test]
fn a_rebuilt_hub_keeps_the_copies_with_claims_or_else_the_earlier_one() {
    for (claims, expected) in [
        (&[][..], "a0"),
        (&["a"], "a0"),
        (&["e"], "e0"),
        (&["a", "e"], "a0 e0"),
    ] {
        for has_record in [true, false] {
            let mut world = rebuilt(claims);
            if !has_record {
                CHOSEN_BY.set(binding_mut(&mut world, "a"), None);
            }
            world.settle();
            assert!(world.copies().contains('a'), "it has not reported yet");
            world.converge();
            assert_eq!(world.copies(), expected, "{claims:?} {has_record}");
        }
    }
}

#[test]
fn copies_with_claims_stay_until_an_edit_decides() {
    for (policy, expected, is_open) in [
        (with_toleration(pick(1)), "a0 e0", true),
        (pick_among(1, &["a", "d"]), "a0", false),
        (pick_among(1, &["d", "e"]), "e0", false),
        (pick(2), "a0 e0", false),
        (pick(0), "", false),
    ] {
        let mut world = rebuilt(&["a", "e"]);
        world.converge();
        world.set_policy(policy.clone());
        world.converge();
        let (_, message) = world.condition("ClusterResourcePlacementScheduled");
        let found = (world.copies(), message.contains("to remove a copy"));
        assert_eq!(found, (expected.to_owned(), is_open), "{policy}");
    }
}

#[test]
fn surplus_copies_are_updated_one_at_a_time() {
    let mut world = rebuilt(&["a", "e"]);
    world.converge();
    world.edit();
    world.settle();
    assert_eq!(world.copies(), "a1 e0");
}

#[test]
fn a_lower_number_drops_the_copies_without_claims_first() {
    for (claims, expected) in [(&[][..], "e0"), (&["c"], "c0"), (&["c", "d"], "d0")] {
        for policy in [pick(1), with_toleration(pick(1))] {
            let mut world = placed(pick(3));
            bind_claims(&mut world, claims);
            world.set_policy(policy);
            world.converge();
            assert_eq!(world.copies(), expected, "{claims:?}");
        }
    }
}

#[test]
fn divided_replicas_exceed_max_surge_only_if_they_cannot_move_within_it() {
    for (surge, from, at_first) in [
        (1, &["d", "e"][..], "a0 b- d0 e0"),
        (0, &["d", "e"], "a0 b0 d0 e0"),
        (1, &["c", "d", "e"], "a0 b0 c0 d0 e0"),
    ] {
        let spec =
            json!({"policy": all_among(from), "strategy": {"rollingUpdate": {"maxSurge": surge}}});
        let mut world = divided(spec, json!({}), 12);
        world.set_policy(all_among(&["a", "b"]));
        world.settle();
        assert_eq!(world.copies(), at_first);
        world.converge();
        assert_eq!(counts(&world), "a6 b6");
    }
}
