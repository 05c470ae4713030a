//! A change of an override is rolled out like a change of a resource.

use std::slice::from_ref;
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::binding::BindingStatus;
use windlass_api::binding::{Progress, Runs};
use windlass_api::conditions::Stage;
use windlass_api::member::{MemberCluster, MemberClusterSpec};
use windlass_api::overrides::{ClusterResourceOverrideSnapshot, ResourceOverrideSnapshot};
use windlass_api::placement::{
    ApplyStrategy, ApplyStrategyType, RolloutStrategy, RolloutStrategyType,
};
use windlass_api::{Condition, ObjectKey, Time};
use windlass_status::digest::Digest;

use super::bindings::{Fleet, is_quiet, snapshot};
use crate::binding_status::refused;
use crate::overrides::permission::{granted as given, must_wait};
use crate::overrides::pinned::labels_for;
use crate::overrides::resolved::Resolved;
use crate::overrides::version::Version;
use crate::planner::bindings::{Digests, behind};
use crate::render::Refusal;
use crate::snapshots::Groups;

/// A rule that sets a value on the clusters whose label `name` is one of these.
pub(crate) fn rule(clusters: &[&str], value: &str) -> serde_json::Value {
    let expression = json!({"key": "name", "operator": "In", "values": clusters});
    json!({"clusterSelector": {"clusterSelectorTerms": [{"labelSelector": {"matchExpressions": [expression]}}]},
        "jsonPatchOverrides": [{"op": "add", "path": "/data/a", "value": value}]})
}

pub(crate) fn cro(name: &str, rules: &[serde_json::Value]) -> Version {
    let selector = json!({"group": "", "version": "v1", "kind": "Namespace", "name": "app"});
    let snapshot: ClusterResourceOverrideSnapshot = serde_json::from_value(json!({
        "apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ClusterResourceOverrideSnapshot",
        "metadata": {"name": name}, "spec": {"overrideHash": "", "overrideSpec": {
            "clusterResourceSelectors": [selector], "policy": {"overrideRules": rules}}}}))
    .unwrap();
    Version::Cluster(Arc::new(snapshot))
}

fn ro(namespace: &str, name: &str, rules: &[serde_json::Value]) -> Version {
    let selector = json!({"group": "", "version": "v1", "kind": "ConfigMap", "name": "c"});
    let snapshot: ResourceOverrideSnapshot = serde_json::from_value(json!({
        "apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceOverrideSnapshot",
        "metadata": {"name": name, "namespace": namespace}, "spec": {"overrideHash": "", "overrideSpec": {
            "resourceSelectors": [selector], "policy": {"overrideRules": rules}}}}))
    .unwrap();
    Version::Namespaced(Arc::new(snapshot))
}

/// Clusters a, b and c, each with its name as a label.
pub(crate) fn resolved(current: &[Version], named: &[Version]) -> Resolved {
    resolved_on(current, named, "stable")
}

/// Like [`resolved`], with the label `track` set to the given value.
fn resolved_on(current: &[Version], named: &[Version], track: &str) -> Resolved {
    let clusters = ["a", "b", "c"].map(|name| {
        let mut cluster = MemberCluster::new(name, MemberClusterSpec::default());
        let labels = [("name", name), ("track", track)];
        cluster.metadata.labels = Some(
            labels
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .into(),
        );
        Arc::new(cluster)
    });
    Resolved::new(
        ObjectKey::cluster("p"),
        current.to_vec(),
        named.to_vec(),
        clusters.to_vec(),
        Vec::new(),
    )
}

/// The override snapshots that each binding refers to.
pub(crate) fn named(fleet: &Fleet) -> Vec<String> {
    let lists = fleet.live.values().map(|binding| {
        let spec = &binding.spec;
        let of_cluster = spec.cluster_resource_override_snapshots.clone();
        let of_namespace = spec.resource_override_snapshots.iter().flatten();
        let of_namespace = of_namespace.map(|named| format!("{}/{}", named.namespace, named.name));
        let all: Vec<String> = of_cluster
            .into_iter()
            .flatten()
            .chain(of_namespace)
            .collect();
        format!("{}: {}", spec.target_cluster, all.join(" "))
    });
    lists.collect()
}

pub(crate) fn rolling() -> Fleet {
    Fleet::new(RolloutStrategyType::RollingUpdate)
}

#[test]
fn binding_lists_matching_overrides_in_precedence_order() {
    let mut fleet = rolling();
    fleet.overrides = resolved(
        &[
            ro("z", "y-0", &[rule(&["a", "b"], "1")]),
            ro("app", "y-0", &[rule(&["a"], "1")]),
            cro("second-3", &[rule(&["a", "c"], "1")]),
            cro("first-12", &[rule(&["a"], "1"), rule(&["x"], "2")]),
            cro("nowhere-0", &[rule(&["x"], "1")]),
        ],
        &[],
    );
    let plan = fleet.carry_out();
    assert_eq!(
        plan.create.len(),
        3,
        "named as they are created: no further write"
    );
    assert_eq!(
        named(&fleet),
        [
            "a: first-12 second-3 app/y-0 z/y-0",
            "b: z/y-0",
            "c: second-3"
        ]
    );
    assert!(is_quiet(&fleet.plan()));
}

/// The precedence does not depend on how often an override was edited.
#[test]
fn precedence_follows_override_names_not_snapshot_names() {
    let everywhere = [rule(&["a", "b", "c"], "1")];
    // Versions of the overrides a, a-1 and a-1-0, in any order, as the bindings refer to them.
    for (of_a, of_second, of_third) in [(0, 0, 0), (1, 0, 0), (3, 2, 1), (12, 0, 9), (0, 10, 10)] {
        let names = [
            format!("a-{of_a}"),
            format!("a-1-{of_second}"),
            format!("a-1-0-{of_third}"),
        ];
        let [first, second, third] = &names;
        let mut fleet = rolling();
        fleet.overrides = resolved(
            &[
                ro("n", third, &everywhere),
                cro(second, &everywhere),
                ro("n", first, &everywhere),
                cro(third, &everywhere),
                ro("n", second, &everywhere),
                cro(first, &everywhere),
            ],
            &[],
        );
        fleet.carry_out();
        let expected = format!("a: {first} {second} {third} n/{first} n/{second} n/{third}");
        assert_eq!(named(&fleet)[0], expected);
    }
}

#[test]
fn override_change_respects_the_budget_and_spares_unaffected_clusters() {
    let mut fleet = rolling();
    fleet.carry_out();
    fleet.report(&["a", "b", "c"]);
    let v0 = cro("o-0", &[rule(&["a", "b"], "1"), rule(&["c"], "9")]);
    fleet.overrides = resolved(from_ref(&v0), &[]);
    let plan = fleet.carry_out();
    assert_eq!(
        (plan.replace.len(), plan.held.len()),
        (1, 2),
        "maxUnavailable is 1"
    );
    assert!(is_quiet(&fleet.plan()), "it waits");
    for ready in ["a", "b"] {
        fleet.report(&[ready]);
        assert_eq!(fleet.carry_out().replace.len(), 1);
    }
    fleet.report(&["c"]);
    assert_eq!(named(&fleet), ["a: o-0", "b: o-0", "c: o-0"]);
    // The next version changes the content of c, and nothing elsewhere. The others refer to it at once, and have
    // nothing to do.
    let digest = |fleet: &Fleet, cluster: &str| {
        let none = Groups::default();
        Digests::default().of(&fleet.live[cluster], &none, &fleet.latest, &fleet.overrides)
    };
    let before = ["a", "b", "c"].map(|cluster| digest(&fleet, cluster));
    let v1 = cro("o-1", &[rule(&["a", "b"], "1"), rule(&["c"], "10")]);
    fleet.overrides = resolved(from_ref(&v1), &[v0]);
    assert_eq!(fleet.carry_out().replace.len(), 3);
    assert_eq!(named(&fleet), ["a: o-1", "b: o-1", "c: o-1"]);
    let after = ["a", "b", "c"].map(|cluster| digest(&fleet, cluster));
    assert_eq!(before[..2], after[..2]);
    assert_ne!(before[2], after[2]);
    // A version that applies only to other clusters is used nowhere.
    fleet.report(&["a", "b", "c"]);
    fleet.overrides = resolved(&[v1.clone(), cro("p-0", &[rule(&["x"], "1")])], &[v1]);
    assert!(is_quiet(&fleet.plan()));
}

#[test]
fn deleted_override_is_removed_one_cluster_at_a_time() {
    let mut fleet = rolling();
    let version = ro("app", "o-0", &[rule(&["a", "b", "c"], "1")]);
    fleet.overrides = resolved(from_ref(&version), &[]);
    fleet.carry_out();
    fleet.report(&["a", "b", "c"]);
    fleet.overrides = resolved(&[], &[version]);
    assert_eq!(fleet.carry_out().replace.len(), 1);
    assert_eq!(named(&fleet), ["a: ", "b: app/o-0", "c: app/o-0"]);
    fleet.report(&["a"]);
    fleet.carry_out();
    assert_eq!(named(&fleet), ["a: ", "b: ", "c: app/o-0"]);
}

/// Reports that the override can't be applied on a cluster whose objects were available before.
fn refuse(fleet: &mut Fleet, cluster: &str) {
    refuse_with(fleet, cluster, &[(Stage::Available, "True")]);
}

/// Reports that the override can't be applied on the cluster. `left` is the rest of its status.
fn refuse_with(fleet: &mut Fleet, cluster: &str, left: &[(Stage, &str)]) {
    let none = Groups::default();
    let digest =
        Digests::default().of(&fleet.live[cluster], &none, &fleet.latest, &fleet.overrides);
    let binding = fleet.live.get_mut(cluster).unwrap();
    let condition = |stage: Stage, status: &str| Condition {
        type_: stage.to_string(),
        status: status.to_owned(),
        reason: "R".to_owned(),
        message: String::new(),
        observed_generation: binding.metadata.generation,
        last_transition_time: Time(Timestamp::UNIX_EPOCH),
    };
    binding.status = Some(BindingStatus {
        conditions: Some(
            [(Stage::Overridden, "False")]
                .iter()
                .chain(left)
                .map(|(stage, status)| condition(*stage, status))
                .collect(),
        ),
        observed_digest: digest.map(|digest: Digest| digest.to_string()),
        ..Default::default()
    });
    windlass_migrate::upgrade(binding);
}

#[test]
fn override_failure_on_one_cluster_does_not_block_others() {
    let mut fleet = rolling();
    fleet.carry_out();
    fleet.report(&["a", "b", "c"]);
    fleet.overrides = resolved(&[cro("o-0", &[rule(&["a", "b", "c"], "bad on a")])], &[]);
    fleet.carry_out();
    refuse(&mut fleet, "a");
    for next in ["b", "c"] {
        assert_eq!(fleet.carry_out().replace.len(), 1, "{next}");
        fleet.report(&[next]);
    }
    assert!(is_quiet(&fleet.plan()));
    // The next version fails on all clusters. After it is fixed, they are still updated one by one, because all of
    // them are serving.
    let v1 = cro("o-1", &[rule(&["a", "b", "c"], "bad")]);
    fleet.overrides = resolved(
        from_ref(&v1),
        &[cro("o-0", &[rule(&["a", "b", "c"], "bad on a")])],
    );
    for next in ["a", "b", "c"] {
        assert_eq!(fleet.carry_out().replace.len(), 1, "{next}");
        refuse(&mut fleet, next);
    }
    fleet.overrides = resolved(&[cro("o-2", &[rule(&["a", "b", "c"], "good")])], &[v1]);
    assert_eq!(fleet.carry_out().replace.len(), 1);
    assert!(is_quiet(&fleet.plan()));
}

/// The override is wrong from the beginning, so the cluster never had anything that could be available.
#[test]
fn override_failure_on_first_delivery_does_not_block_others() {
    for reports_diff in [false, true] {
        let mut fleet = rolling();
        if reports_diff {
            let apply = json!({"type": "ReportDiff"});
            fleet.strategy.apply_strategy = Some(serde_json::from_value(apply).unwrap());
        }
        let v0 = cro("o-0", &[rule(&["a"], "bad")]);
        fleet.overrides = resolved(from_ref(&v0), &[]);
        fleet.carry_out();
        fleet.report(&["b", "c"]);
        refuse_with(&mut fleet, "a", &[]);
        fleet.latest = snapshot(1);
        // Cluster a gets the new version first, and fails again.
        fleet.carry_out();
        refuse_with(&mut fleet, "a", &[]);
        for next in ["b", "c"] {
            assert_eq!(fleet.carry_out().replace.len(), 1, "{next} {reports_diff}");
            fleet.report(&[next]);
        }
        assert!(is_quiet(&fleet.plan()), "{reports_diff}");
        assert!(
            fleet.shown().iter().all(|b| b.ends_with("p-1-snapshot")),
            "{:?}",
            fleet.shown()
        );
    }
}

/// Sets the status that delivery writes if the content of a cluster can't be built.
pub(crate) fn say_refused(fleet: &mut Fleet, cluster: &str, refusal: &Refusal) {
    let none = Groups::default();
    let digest = Digests::default()
        .of(&fleet.live[cluster], &none, &fleet.latest, &fleet.overrides)
        .unwrap();
    let binding = fleet.live.get_mut(cluster).unwrap();
    let name = fleet.latest.name.clone();
    let now = Timestamp::UNIX_EPOCH;
    binding.status = Some(refused::status(binding, digest, &name, refusal, now));
}

fn breaks(fleet: &mut Fleet, cluster: &str) {
    fleet.report(&[cluster]);
    let status = fleet.live.get_mut(cluster).unwrap().status.as_mut();
    let status = status.unwrap();
    status.down = true;
    status.state.progress = Progress::ApplyFailed;
    status.state.runs = Runs::Unproven;
}

/// Content that can't be placed at all changes nothing on the first cluster that is assigned it: its old content
/// still serves, and counts. But the fault affects the whole version, and a hub with other flags may place it later.
#[test]
fn unplaceable_content_stops_the_rollout_without_reducing_availability() {
    let bad = Refusal::Content("envelope e: no".to_owned());
    let mut fleet = rolling();
    fleet.carry_out();
    fleet.report(&["a", "b", "c"]);
    fleet.latest = snapshot(1);
    assert_eq!(fleet.carry_out().replace.len(), 1);
    say_refused(&mut fleet, "a", &bad);
    let plan = fleet.plan();
    assert!(
        is_quiet(&plan),
        "all would get it at once when it may be placed"
    );
    assert_eq!(plan.held.len(), 2);

    // Another cluster goes down, and there is a new version. a and c are serving, and both are needed.
    breaks(&mut fleet, "b");
    fleet.latest = snapshot(2);
    fleet.carry_out();
    assert_eq!(
        fleet.shown(),
        [
            "a Bound p-1-snapshot",
            "b Bound p-2-snapshot",
            "c Bound p-0-snapshot"
        ]
    );
    for (ready, next) in [("b", "a"), ("a", "c")] {
        fleet.report(&[ready]);
        let plan = fleet.carry_out();
        let moved: Vec<_> = plan
            .replace
            .iter()
            .map(|b| &b.spec.target_cluster)
            .collect();
        assert_eq!(moved, [next]);
    }
}

/// A cluster on which one version has failed still counts against the budget if the next one can't be built. Otherwise,
/// each version would take down as many more clusters as the strategy allows.
#[test]
fn broken_cluster_still_uses_the_budget_after_an_override_fails() {
    let bad = Refusal::Override("cluster a: no such path".to_owned());
    let mut fleet = rolling();
    fleet.carry_out();
    fleet.report(&["a", "b", "c"]);
    fleet.latest = snapshot(1);
    fleet.carry_out();
    breaks(&mut fleet, "a");
    fleet.latest = snapshot(2);
    fleet.carry_out();
    assert_eq!(fleet.shown()[0], "a Bound p-2-snapshot");
    say_refused(&mut fleet, "a", &bad);
    assert!(is_quiet(&fleet.plan()), "b and c are all that serve");

    // The cluster also counts if it never reported on the intermediate version.
    let mut fleet = rolling();
    fleet.carry_out();
    fleet.report(&["a", "b", "c"]);
    for version in [1, 2] {
        fleet.latest = snapshot(version);
        fleet.carry_out();
    }
    assert_eq!(fleet.shown()[0], "a Bound p-2-snapshot");
    say_refused(&mut fleet, "a", &bad);
    assert!(is_quiet(&fleet.plan()), "nobody knows what runs on a");
}

/// A rule that writes the cluster's label `track` on all clusters.
fn track_rule() -> serde_json::Value {
    rule(&["a", "b", "c"], "${MEMBER-CLUSTER-LABEL-KEY-track}")
}

/// The clusters that delivery updates to their current labels.
fn delivered(fleet: &Fleet) -> Vec<&str> {
    let would = |binding| fleet.overrides.effect(binding).unwrap();
    let live = fleet.live.values();
    live.filter(|binding| !must_wait(binding, would(&binding.spec)))
        .map(|binding| &*binding.spec.target_cluster)
        .collect()
}

#[test]
fn simultaneous_label_changes_roll_out_one_cluster_at_a_time() {
    let mut fleet = rolling();
    let version = cro("o-0", &[track_rule()]);
    fleet.overrides = resolved(from_ref(&version), &[]);
    fleet.carry_out();
    fleet.report(&["a", "b", "c"]);
    assert!(is_quiet(&fleet.plan()));
    assert_eq!(delivered(&fleet), ["a", "b", "c"]);
    fleet.overrides = resolved_on(from_ref(&version), &[], "canary");
    assert_eq!(
        delivered(&fleet),
        [""; 0],
        "before the placement was looked at"
    );
    let mut there = Vec::new();
    for next in ["a", "b", "c"] {
        let plan = fleet.carry_out();
        assert_eq!(plan.replace.len(), 1, "maxUnavailable is 1");
        there.push(next);
        assert_eq!(delivered(&fleet), there);
        assert!(is_quiet(&fleet.plan()), "{next} is waited for");
        fleet.report(&[next]);
    }
    assert!(is_quiet(&fleet.plan()));
    // If the change is reverted before any cluster has it, nothing changes.
    fleet.overrides = resolved(from_ref(&version), &[]);
    assert_eq!(delivered(&fleet), [""; 0]);
    fleet.overrides = resolved_on(from_ref(&version), &[], "canary");
    assert_eq!(delivered(&fleet), ["a", "b", "c"]);
    assert!(is_quiet(&fleet.plan()));
}

#[test]
fn changing_a_label_that_no_override_uses_changes_nothing() {
    let mut fleet = rolling();
    let version = cro("o-0", &[rule(&["a", "b", "c"], "1")]);
    fleet.overrides = resolved(from_ref(&version), &[]);
    fleet.carry_out();
    fleet.report(&["a", "b", "c"]);
    fleet.overrides = resolved_on(from_ref(&version), &[], "canary");
    assert!(is_quiet(&fleet.plan()));
    assert_eq!(delivered(&fleet), ["a", "b", "c"]);
}

/// A binding of an earlier release records no permitted effect. It gets the record, and its digest stays the same.
#[test]
fn legacy_binding_gets_its_current_override_effect_recorded() {
    let mut fleet = rolling();
    let version = cro("o-0", &[track_rule()]);
    fleet.overrides = resolved(from_ref(&version), &[]);
    fleet.carry_out();
    fleet.report(&["a", "b", "c"]);
    let statuses = |fleet: &Fleet| -> Vec<_> {
        let live = fleet.live.values();
        live.map(|b| Digests::default().of(b, &Groups::default(), &fleet.latest, &fleet.overrides))
            .collect()
    };
    let before = statuses(&fleet);
    for binding in fleet.live.values_mut() {
        binding.metadata.annotations = None;
    }
    assert_eq!(fleet.carry_out().replace.len(), 3);
    assert_eq!(statuses(&fleet), before);
    assert!(is_quiet(&fleet.plan()));
}

/// A binding of an earlier release has no record of labels. It gets one, and nothing else happens.
#[test]
fn label_change_is_not_rolled_out_under_external_strategy() {
    let mut fleet = rolling();
    let version = cro("o-0", &[track_rule()]);
    fleet.overrides = resolved(from_ref(&version), &[]);
    fleet.carry_out();
    let asked = |fleet: &Fleet| -> Vec<_> {
        let live = fleet.live.values();
        live.map(|b| Digests::default().of(b, &Groups::default(), &fleet.latest, &fleet.overrides))
            .collect()
    };
    let before = asked(&fleet);
    for binding in fleet.live.values_mut() {
        binding.metadata.annotations = None;
    }
    fleet.strategy.type_ = Some(RolloutStrategyType::External);
    fleet.carry_out();
    assert_eq!(asked(&fleet), before);
    fleet.overrides = resolved_on(from_ref(&version), &[], "canary");
    assert!(is_quiet(&fleet.plan()));
    assert_eq!(asked(&fleet), before);
    // Another tool rolls out a version, which gets the current labels.
    fleet.latest = snapshot(1);
    let moved = &mut fleet.live.get_mut("a").unwrap().spec;
    moved.resource_snapshot_name = snapshot(1).name;
    assert_eq!(fleet.carry_out().replace.len(), 1);
    let track =
        |cluster: &str| labels_for(&fleet.live[cluster], &Default::default())["track"].clone();
    assert_eq!([track("a"), track("b")], ["canary", "stable"]);
}

#[test]
fn pending_label_change_still_waits_after_switching_to_external() {
    let mut fleet = rolling();
    let version = cro("o-0", &[track_rule()]);
    fleet.overrides = resolved(from_ref(&version), &[]);
    fleet.carry_out();
    fleet.report(&["a", "b", "c"]);
    fleet.overrides = resolved_on(from_ref(&version), &[], "canary");
    fleet.carry_out();
    fleet.strategy.type_ = Some(RolloutStrategyType::External);
    fleet.carry_out();
    assert_eq!(delivered(&fleet), ["a"]);
    assert_eq!(given(&fleet.live["a"]), None);
}

#[test]
fn clusters_wait_for_a_kept_override_whose_snapshot_is_lost() {
    let mut fleet = rolling();
    fleet.overrides = resolved(&[ro("app", "o-0", &[rule(&["a"], "1")])], &[]);
    fleet.carry_out();
    fleet.report(&["a", "b", "c"]);
    let bindings: Vec<_> = fleet.live.values().cloned().map(Arc::new).collect();
    fleet.overrides = resolved(&[], &[]);
    assert!(!is_quiet(&fleet.plan()));
    for (parent, snapshot) in &fleet.overrides.dropped(&bindings) {
        fleet.overrides.keep(parent, snapshot, &bindings);
    }
    assert!(is_quiet(&fleet.plan()));
}

/// While nothing is decided for a placement, its status lists the clusters that still need a change from the rollout.
#[test]
fn bindings_with_outdated_overrides_or_strategy_still_need_a_rollout() {
    let mut fleet = rolling();
    fleet.overrides = resolved(&[cro("o-0", &[rule(&["a", "b"], "1")])], &[]);
    fleet.carry_out();
    let report_diff = RolloutStrategy {
        apply_strategy: Some(ApplyStrategy {
            type_: Some(ApplyStrategyType::ReportDiff),
            ..Default::default()
        }),
        ..fleet.strategy.clone()
    };
    let old = fleet.overrides.clone();
    let new = resolved(
        &[cro("o-1", &[rule(&["a"], "2")])],
        &[cro("o-0", &[rule(&["a", "b"], "1")])],
    );
    for (what, index, overrides, strategy, expected) in [
        ("all as wanted", 0, &old, Some(&fleet.strategy), ""),
        ("a new override", 0, &new, Some(&fleet.strategy), "a b"),
        ("another way to apply", 0, &old, Some(&report_diff), "a b c"),
        ("which is not known", 0, &old, None, ""),
        (
            "a new snapshot, which tells by itself",
            1,
            &new,
            Some(&fleet.strategy),
            "",
        ),
    ] {
        let existing: Vec<_> = fleet.live.values().cloned().map(Arc::new).collect();
        let behind = behind(&existing, &snapshot(index), overrides, strategy.map(Some));
        let clusters: Vec<&str> = existing
            .iter()
            .filter(|binding| behind.contains(&binding.name_any()))
            .map(|binding| binding.spec.target_cluster.as_str())
            .collect();
        assert_eq!(clusters.join(" "), expected, "{what}");
    }
}
