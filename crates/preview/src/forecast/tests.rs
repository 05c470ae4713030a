//! Compares the preview with a simulated hub that carries out the plan.

mod gates;
pub(super) mod hub;
mod many;
mod remembered;

use std::collections::BTreeSet;
use std::sync::Arc;

use hub::*;
use kube::ResourceExt;
use proptest::prelude::*;
use serde_json::{Value, json};
use windlass_api::binding::BindingState;
use windlass_api::member::MemberCluster;
use windlass_api::placement::DeletePropagationPolicy;
use windlass_api::{Time, labels};
use windlass_objects::manifest::Manifest;
use windlass_plan::selection::error::SelectError;

use super::gates::GateState;
use super::{Blame, Change, Deleting, End, Fate, Outcome, timing_warning};

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn preview_matches_the_rollout_of_a_simulated_hub(hub in any_hub(), order in prop::collection::vec(any::<prop::sample::Index>(), 64)) {
        let reported = preview(&hub.live(), NOW).decided.unwrap();

        // If all updated clusters become ready before the next plan, the steps are identical.
        let mut in_waves = hub.clone();
        prop_assert_eq!(&in_waves.run(|all| all), &reported.rollout.steps);

        // The clusters that have the placement in the end are the predicted ones.
        let fated: BTreeSet<&str> = reported
            .clusters
            .iter()
            .filter(|c| matches!(c.fate, Fate::Picked | Fate::Kept))
            .map(|c| c.name.as_str())
            .collect();
        let selected: BTreeSet<&str> = in_waves
            .bindings
            .values()
            .filter(|b| b.metadata.deletion_timestamp.is_none())
            .filter(|b| b.spec.state != BindingState::Unscheduled)
            .map(|b| b.spec.target_cluster.as_str())
            .collect();
        prop_assert!(fated.iter().all(|c| selected.contains(c)) || reported.rollout.end != End::Complete);
        prop_assert!(selected.iter().all(|c| fated.contains(c)));

        // If clusters become ready one by one, in any order, the set of changes and the first step are the same.
        let mut one_by_one = hub.clone();
        let mut turn = 0;
        let steps = one_by_one.run(|all| {
            turn += 1;
            if all.is_empty() { all } else { vec![order[turn % order.len()].get(&all).clone()] }
        });
        // If the rollout first waits for clusters, their order decides its first step, as it does later ones.
        let mut at_first = hub.clone();
        let (changes, latest, ..) = at_first.look();
        if !changes.is_empty() || at_first.under_way(&latest).len() < 2 {
            prop_assert_eq!(steps.first(), reported.rollout.steps.first());
        }
        let set = |steps: &[Vec<Change>]| -> BTreeSet<Change> { steps.iter().flatten().cloned().collect() };
        // The set of changes is also the same if failing clusters use up the budget: the update order is fixed, and a
        // failing cluster uses its share whenever its failure is found. The preview warns of the only exception.
        let is_any_late = hub.bindings.values().any(|binding| binding.status.is_none());
        let is_open = is_any_late && timing_warning(&hub.live(), &GateState::default(), &reported.rollout).is_some();
        prop_assert!(is_open || set(&steps) == set(&reported.rollout.steps), "{:?}: {:?}", steps, reported.rollout);

        // After the rollout, another preview shows no changes.
        if reported.rollout.end == End::Complete {
            let again = preview(&in_waves.live(), in_waves.now).decided.unwrap();
            prop_assert_eq!(again.rollout.steps, Vec::<Vec<Change>>::new());
            prop_assert!(!again.snapshot.new);
            prop_assert!(again.clusters.iter().all(|c| matches!(c.fate, Fate::Kept | Fate::Unpicked)));
        }
    }
}

fn fates(hub: &Hub) -> Vec<(String, Fate)> {
    let decided = preview(&hub.live(), NOW).decided.unwrap();
    let clusters = decided.clusters.into_iter();
    clusters
        .map(|cluster| (cluster.name, cluster.fate))
        .collect()
}

fn steps(hub: &Hub) -> Vec<String> {
    let rollout = preview(&hub.live(), NOW).decided.unwrap().rollout;
    let step = |step: &Vec<Change>| {
        let changes = step.iter().map(|c| format!("{:?} {}", c.kind, c.cluster));
        changes.collect::<Vec<_>>().join(", ")
    };
    rollout.steps.iter().map(step).collect()
}

#[test]
fn preview_lists_the_steps_of_policy_and_content_changes() {
    let clusters = vec![
        cluster("a", "prod"),
        cluster("b", "prod"),
        cluster("c", "dev"),
    ];
    let fixed = |names: &[&str]| json!({"placementType": "PickFixed", "clusterNames": names});
    let one = json!({"maxUnavailable": 1, "maxSurge": 1});
    let mut hub = Hub::new(
        placement(&fixed(&["a", "b"]), &one, "RollingUpdate"),
        clusters,
    );
    assert_eq!(steps(&hub), ["Add a, Add b"]);
    hub.run(|all| all);
    assert_eq!(steps(&hub), Vec::<String>::new());
    hub.version = 1;
    assert_eq!(steps(&hub), ["Update a", "Update b"]);
    hub.placement = placement(&fixed(&["b", "c", "z"]), &one, "RollingUpdate");
    hub.version = 0;
    assert_eq!(
        fates(&hub),
        [
            ("c", Fate::Picked),
            ("b", Fate::Kept),
            ("a", Fate::Dropped),
            ("z", Fate::Unpicked)
        ]
        .map(|(name, fate)| (name.to_owned(), fate))
    );
    assert_eq!(steps(&hub), ["Add c", "Remove a"]);
    let reported = preview(&hub.live(), NOW);
    let condition = reported.scheduled.unwrap();
    assert_eq!(
        (condition.status.as_str(), condition.reason.as_str()),
        ("False", "SchedulingPolicyUnfulfilled")
    );
}

/// The cluster becomes ready with its earlier content. Updating it then counts against the budget as usual.
#[test]
fn bad_override_does_not_fail_clusters_that_lack_it() {
    let clusters =
        ["a", "b", "c"].map(|name| cluster(name, if name == "a" { "dev" } else { "prod" }));
    let one = json!({"maxUnavailable": 1, "maxSurge": 0});
    let mut hub = Hub::new(
        placement(&Value::Null, &one, "RollingUpdate"),
        clusters.to_vec(),
    );
    hub.run(|all| all);
    let binding = |hub: &Hub, cluster: &str| {
        let mut all = hub.bindings.values();
        let found = all.find(|binding| binding.spec.target_cluster == cluster);
        found.unwrap().name_any()
    };
    let (_, latest, ..) = hub.look();
    let (b, c) = (binding(&hub, "b"), binding(&hub, "c"));
    hub.report(&c, &latest, "Applied", "False");
    let status = hub.bindings.get_mut(&c).unwrap().status.as_mut();
    status.unwrap().down = true;
    hub.bindings.get_mut(&b).unwrap().status = None;
    hub.overridden = Some(("prod", bad_patch()));
    assert_eq!(steps(&hub), ["Update c"]);
    assert_eq!(hub.run(|all| all).len(), 1);
}

#[test]
fn the_preview_warns_if_timing_decides_whether_a_cluster_is_updated() {
    let clusters = ["a", "b", "c"].map(|name| cluster(name, "prod")).to_vec();
    let none = json!({"maxUnavailable": 0, "maxSurge": 1});
    let mut hub = Hub::new(placement(&Value::Null, &none, "RollingUpdate"), clusters);
    hub.run(|all| all);
    hub.overridden = Some(("prod", label("tier", "gold")));
    let warning = |hub: &Hub| {
        let rollout = preview(&hub.live(), NOW).decided.unwrap().rollout;
        timing_warning(&hub.live(), &GateState::default(), &rollout)
    };
    assert_eq!(warning(&hub), None, "all are ready, so the end is certain");

    for binding in hub.bindings.values_mut().skip(1) {
        binding.status = None;
    }
    assert_eq!(steps(&hub), ["Update b"]);
    let said = warning(&hub).unwrap();
    assert!(said.starts_with("cluster c is not ready yet"), "{said}");
    assert_eq!(hub.clone().run(|all| all).len(), 1, "c is ready in time");
    let b_first = hub.clone().run(|all| all.into_iter().take(1).collect());
    assert_eq!(b_first.len(), 2, "c is still in progress after b");

    let one = json!({"maxUnavailable": 1, "maxSurge": 1});
    hub.placement = placement(&Value::Null, &one, "RollingUpdate");
    assert_eq!(warning(&hub), None, "all are updated in any order");
}

#[test]
fn same_clusters_are_updated_in_any_order_of_readiness() {
    let clusters = vec![
        cluster("a", "dev"),
        cluster("b", "prod"),
        cluster("c", "prod"),
    ];
    let one = json!({"maxUnavailable": 1, "maxSurge": 0});
    let mut hub = Hub::new(placement(&Value::Null, &one, "RollingUpdate"), clusters);
    hub.run(|all| all);
    hub.overridden = Some(("prod", label("tier", "gold")));
    for binding in hub.bindings.values_mut() {
        binding
            .status
            .take_if(|_| binding.spec.target_cluster != "b");
    }
    assert_eq!(steps(&hub), ["Update c", "Update b"]);
    let a_first = hub.run(|all| all.into_iter().take(1).collect());
    let updated: Vec<_> = a_first.iter().flatten().map(|c| &c.cluster).collect();
    assert_eq!(updated, ["c", "b"]);
}

#[test]
fn external_strategy_or_a_silent_cluster_stops_the_rollout() {
    let clusters = vec![
        cluster("a", "prod"),
        cluster("b", "prod"),
        cluster("c", "prod"),
    ];
    let one = json!({"maxUnavailable": 1});
    let mut hub = Hub::new(placement(&Value::Null, &one, "External"), clusters);
    let decided = preview(&hub.live(), NOW).decided.unwrap();
    assert_eq!(
        (decided.rollout.steps, decided.rollout.end),
        (vec![], End::External)
    );
    hub.placement = placement(&Value::Null, &one, "RollingUpdate");
    hub.run(|all| all);
    hub.version = 1;
    hub.silent.insert("b".to_owned());
    let rollout = preview(&hub.live(), NOW).decided.unwrap().rollout;
    assert!(
        matches!(&rollout.end, End::Stuck { silent, .. } if silent == &["b"]),
        "{rollout:?}"
    );
}

#[test]
fn overrides_are_applied_and_fail_only_on_matching_clusters() {
    let clusters = vec![
        cluster("a", "prod"),
        cluster("b", "dev"),
        cluster("c", "prod"),
    ];
    let one = json!({"maxUnavailable": 1});
    let mut hub = Hub::new(placement(&Value::Null, &one, "RollingUpdate"), clusters);
    let variants = |hub: &Hub| preview(&hub.live(), NOW).decided.unwrap().variants;
    let alike = variants(&hub);
    assert_eq!(alike.len(), 1);
    assert_eq!(alike[0].clusters, ["a", "b", "c"]);

    hub.overridden = Some(("prod", label("tier", "gold")));
    let different = variants(&hub);
    let clusters: Vec<_> = different.iter().map(|v| v.clusters.join(" ")).collect();
    assert_eq!(clusters, ["a c", "b"]);
    assert!(different[0].resources[0].changed && !different[1].resources[0].changed);
    let manifest = &different[0].manifests.as_ref().unwrap()[0];
    assert_eq!(manifest["metadata"]["labels"]["tier"], "gold");

    hub.overridden = Some(("prod", bad_patch()));
    let decided = preview(&hub.live(), NOW).decided.unwrap();
    let fault = decided.variants[0].fault.as_ref().unwrap();
    assert!(
        fault.error.contains("o-0") && fault.error.contains("/data/none"),
        "{fault:?}"
    );
    assert_eq!(fault.error_in, Blame::Overrides);
    assert_eq!(decided.variants[1].fault, None);
    let stuck = |waiting: &[&str], failing: &[&str]| {
        let list = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        End::Stuck {
            waiting: list(waiting),
            silent: Vec::new(),
            failing: list(failing),
            refusing: Vec::new(),
        }
    };
    assert_eq!(decided.rollout.end, stuck(&[], &["a", "c"]));

    // If the old version is running, a bad override does no harm, and the rollout continues.
    hub.overridden = None;
    hub.run(|all| all);
    hub.version = 1;
    hub.overridden = Some(("prod", bad_patch()));
    assert_eq!(steps(&hub), ["Update a", "Update b", "Update c"]);
    let decided = preview(&hub.live(), NOW).decided.unwrap();
    assert_eq!(decided.rollout.end, stuck(&[], &["a", "c"]));
}

#[test]
fn invalid_envelope_is_blamed_on_resources_not_overrides() {
    let one = json!({"maxUnavailable": 1});
    let mut hub = Hub::new(
        placement(&Value::Null, &one, "RollingUpdate"),
        vec![cluster("a", "prod"), cluster("b", "prod")],
    );
    hub.run(|all| all);
    hub.version = 1;
    let mut live = hub.live();
    let mut chosen = selection(1);
    let envelope = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1",
        "kind": "ClusterResourceEnvelope", "metadata": {"name": "e"},
        "data": {"x": {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "x", "namespace": "web"}}}});
    chosen.manifests = vec![Arc::new(Manifest::of_snapshot(envelope))];
    live.selection = Ok(chosen);
    let decided = preview(&live, NOW).decided.unwrap();
    let fault = decided.variants[0].fault.as_ref().unwrap();
    assert_eq!(fault.error_in, Blame::Resources, "{fault:?}");
    let End::Stuck {
        waiting,
        failing,
        refusing,
        ..
    } = &decided.rollout.end
    else {
        panic!("{:?}", decided.rollout);
    };
    // The first failure stops the rollout to the other clusters.
    assert_eq!(
        (waiting.as_slice(), failing.as_slice(), refusing.as_slice()),
        (
            ["b".to_owned()].as_slice(),
            [].as_slice(),
            ["a".to_owned(), "b".to_owned()].as_slice()
        )
    );
    let reported = serde_json::to_value(&decided.variants[0]).unwrap();
    assert_eq!(reported["errorIn"], "resources");
    assert!(reported["error"].is_string(), "{reported}");
}

#[test]
fn selection_error_appears_in_the_scheduled_condition() {
    let mut live = Hub::new(placement(&Value::Null, &json!({}), "RollingUpdate"), vec![]).live();
    live.selection = Err(SelectError::User("there is no kind Gadget".to_owned()));
    let reported = preview(&live, NOW);
    let condition = reported.scheduled.unwrap();
    assert_eq!(condition.type_, "ClusterResourcePlacementScheduled");
    assert_eq!(condition.status, "False");
    assert_eq!(condition.reason, "InvalidResourceSelectors");
    assert!(
        condition.message.contains("there is no kind Gadget"),
        "{}",
        condition.message
    );
    assert_eq!(reported.decided, None);
}

#[test]
fn deleted_placement_shows_the_outcome_for_each_cluster() {
    let clusters = ["a", "b", "c"].map(|name| cluster(name, "prod")).to_vec();
    let all = json!({"maxUnavailable": 3});
    let mut hub = Hub::new(placement(&Value::Null, &all, "RollingUpdate"), clusters);
    hub.run(|all| all);
    hub.placement.metadata.deletion_timestamp = Some(windlass_api::Time(NOW));
    hub.placement.metadata.finalizers = Some(vec![
        labels::PLACEMENT_FINALIZER.to_owned(),
        "x/y".to_owned(),
    ]);
    hub.silent.insert("b".to_owned());
    hub.clusters.retain(|cluster| cluster.name_any() != "c");

    let reported = preview(&hub.live(), NOW);
    assert_eq!((&reported.scheduled, &reported.decided), (&None, &None));
    let deleting = reported.deleting.unwrap();
    let leaving = |deleting: &Deleting| -> Vec<(String, Outcome, String)> {
        let clusters = deleting.clusters.iter().cloned();
        clusters.map(|c| (c.name, c.outcome, c.waits_for)).collect()
    };
    let row = |name: &str, outcome, waits: &str| (name.to_owned(), outcome, waits.to_owned());
    let silent = "waiting for cluster b to be reachable";
    assert_eq!(
        leaving(&deleting),
        [
            row("a", Outcome::Removed, "not started yet"),
            row("b", Outcome::Removed, silent),
            row("c", Outcome::Nothing, "not started yet"),
        ]
    );
    assert_eq!(deleting.finalizers, ["x/y"]);
    assert_eq!(deleting.delete_strategy, DeletePropagationPolicy::Delete);
    let condition = deleting.condition.unwrap();
    assert_eq!(condition.type_, "ClusterResourcePlacementDeleting");
    assert!(
        condition
            .message
            .starts_with("Waiting for 3 clusters to remove")
    );

    // The deletion has started, and the spec changes in the meantime. The change still applies.
    for binding in hub.bindings.values_mut() {
        binding.metadata.deletion_timestamp = Some(windlass_api::Time(NOW));
    }
    let strategy = json!({"propagationPolicy": "Abandon"});
    hub.placement
        .spec
        .strategy
        .get_or_insert_default()
        .delete_strategy = serde_json::from_value(strategy).unwrap();
    let reported = preview(&hub.live(), NOW);
    let json = serde_json::to_value(&reported).unwrap();
    assert_eq!(json["deleting"]["deleteStrategy"], "Abandon");
    assert_eq!(
        json["deleting"]["clusters"][0],
        json!({"name": "a", "outcome": "left", "waitsFor": "removing"})
    );
    assert_eq!(json["decided"], Value::Null);

    // There is nothing to wait for.
    hub.bindings.clear();
    let deleting = preview(&hub.live(), NOW).deleting.unwrap();
    assert_eq!((deleting.clusters, deleting.condition), (Vec::new(), None));
}

/// After a restore without the policy snapshots, no other clusters are selected, even if a selected cluster now has a
/// taint, or others have the same score. A change of the policy works as usual.
#[test]
fn lost_policy_snapshot_does_not_change_the_selected_clusters() {
    let pick_one = json!({"placementType": "PickN", "numberOfClusters": 1});
    for policy in [Value::Null, pick_one] {
        let clusters = ["a", "b"].map(|name| cluster(name, "x")).to_vec();
        let mut hub = Hub::new(placement(&policy, &Value::Null, "RollingUpdate"), clusters);
        hub.look();
        let chosen: Vec<String> = hub.reported().into_keys().collect();
        assert!(!chosen.is_empty(), "{policy}");
        for known in &mut hub.clusters {
            if known.name_any() == chosen[0] {
                let taint = json!([{"key": "maintenance", "effect": "NoSchedule"}]);
                let mut tainted = MemberCluster::clone(known);
                tainted.spec.taints = serde_json::from_value(taint).unwrap();
                *known = Arc::new(tainted);
            }
        }
        hub.policies.clear();
        for look in ["the snapshot is made anew", "it is there"] {
            let (changes, ..) = hub.look();
            assert_eq!(changes, [], "{policy}: {look}");
        }
        hub.placement.spec.policy =
            serde_json::from_value(json!({"placementType": "PickFixed", "clusterNames": []}))
                .unwrap();
        hub.look();
        assert_eq!(hub.reported().len(), 0, "{policy}: another one counts");
    }
}

/// The bindings, or their CustomResourceDefinition, are deleted by mistake. The app stays on its clusters, even if
/// others would now rank higher. A cluster that was evicted is not preferred.
#[test]
fn lost_bindings_are_recreated_for_the_same_clusters() {
    let pick_two = json!({"placementType": "PickN", "numberOfClusters": 2});
    let clusters = ["b", "c"].map(|name| cluster(name, "x")).to_vec();
    let mut hub = Hub::new(
        placement(&pick_two, &Value::Null, "RollingUpdate"),
        clusters,
    );
    hub.look();
    let chosen: Vec<String> = hub.reported().into_keys().collect();
    assert_eq!(chosen, ["b", "c"]);
    hub.clusters
        .extend(["a", "d"].map(|name| cluster(name, "x")));
    hub.bindings.clear();
    hub.look();
    assert_eq!(hub.reported().into_keys().collect::<Vec<_>>(), chosen);
    let evicted = hub.bindings.values_mut();
    for binding in evicted.filter(|binding| binding.spec.target_cluster == "b") {
        binding.spec.state = BindingState::Unscheduled;
        binding.metadata.deletion_timestamp = Some(Time(NOW));
    }
    hub.look();
    assert_eq!(hub.reported().into_keys().collect::<Vec<_>>(), ["c", "d"]);
}
