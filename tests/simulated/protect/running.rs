//! Tests that protection keeps running apps with their overrides, and with the value `all` on deselected clusters.

use windlass_tests::{Fleet, Group, condition, eventually, fleets, scenarios};

use super::{PROTECT, app, owned, place, placement, protect, value};

pub(super) fn tests() -> Group {
    let list = scenarios! { set_up;
        overrides_still_apply_after_their_namespace_is_deleted,
        overrides_survive_namespace_deletion_during_hub_downtime,
        override_deleted_just_before_its_object_still_applies,
        deleting_only_the_override_reverts_it,
        abandoned_app_keeps_an_override_deleted_just_before,
        a_deselected_cluster_keeps_the_app_until_it_is_evicted,
    };
    list.build()
}

fn set_up() -> Fleet {
    fleets::in_virtual_time::joined("protect-running", &["member-1", "member-2"])
}

fn prod(name: &str) -> String {
    format!(
        "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourceOverride
metadata: {{name: prod, namespace: {name}}}
spec:
  resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: c}}]
  policy:
    overrideRules:
      - clusterSelector: {{clusterSelectorTerms: []}}
        jsonPatchOverrides: [{{op: replace, path: /data/a, value: prod}}]
"
    )
}

/// A value that changes with every write to the ConfigMap on the first cluster.
fn written(fleet: &Fleet, name: &str) -> String {
    let path = "{.metadata.resourceVersion} {.data.a}";
    fleet.get("member-1", &format!("cm c -n {name}"), path)
}

fn place_with_override(fleet: &Fleet, name: &str, is_protected: bool) -> String {
    place(fleet, name);
    fleet.apply("hub", &prod(name));
    eventually("the override applies", || value(fleet, name) == "prod");
    protect(fleet, name, is_protected);
    drop(fleet.settled(|_| true));
    written(fleet, name)
}

fn until_noted(fleet: &Fleet, name: &str, note: &str) {
    eventually(&format!("the status says {note:?}"), || {
        condition(fleet, name, "Scheduled", "message").contains(note)
    });
}

fn until_kept(fleet: &Fleet, name: &str) {
    until_noted(fleet, name, "prod was deleted, but still applies");
    drop(fleet.settled(|_| true));
}

fn overrides_still_apply_after_their_namespace_is_deleted(fleet: &mut Fleet) {
    let name = "shop";
    let before = place_with_override(fleet, name, true);
    fleet.kubectl("hub", "delete ns shop --timeout=60s");
    until_kept(fleet, name);
    fleet.kill_hub();
    fleet.start_hub();
    drop(fleet.settled(|_| true));
    assert_eq!(written(fleet, name), before);
    assert_eq!(condition(fleet, name, "Available", "status"), "True");
    fleet.kubectl("member-1", "delete cm c -n shop");
    eventually("the hub repairs it, with the override", || {
        value(fleet, name) == "prod"
    });
    let before = written(fleet, name);
    fleet.apply("hub", &format!("{}---{}", app(name, "1"), prod(name)));
    eventually("the new override takes over", || {
        owned(
            fleet,
            "crb",
            name,
            ".spec.resourceOverrideSnapshots[*].name",
        ) == "prod-1 prod-1"
    });
    drop(fleet.settled(|_| true));
    assert_eq!(written(fleet, name), before);
}

fn overrides_survive_namespace_deletion_during_hub_downtime(fleet: &mut Fleet) {
    let name = "unseen";
    let before = place_with_override(fleet, name, true);
    fleet.kill_hub();
    fleet.kubectl("hub", "delete ns unseen --wait=false");
    eventually("the override's snapshot is gone", || {
        let snapshots = "resourceoverridesnapshots -n unseen";
        fleet.get("hub", snapshots, "{.items[*].kind}").is_empty()
    });
    fleet.start_hub();
    until_kept(fleet, name);
    assert_eq!(written(fleet, name), before);
}

fn override_deleted_just_before_its_object_still_applies(fleet: &Fleet) {
    let name = "first";
    let before = place_with_override(fleet, name, true);
    fleet.kubectl("hub", "delete resourceoverride prod -n first");
    until_noted(fleet, name, "wait for a few seconds");
    fleet.kubectl("hub", "delete cm c -n first");
    until_kept(fleet, name);
    assert_eq!(written(fleet, name), before);
}

fn deleting_only_the_override_reverts_it(fleet: &Fleet) {
    let name = "alone";
    place_with_override(fleet, name, true);
    fleet.kubectl("hub", "delete resourceoverride prod -n alone");
    eventually("its deletion rolls out", || value(fleet, name) == "1");
}

fn abandoned_app_keeps_an_override_deleted_just_before(fleet: &Fleet) {
    let name = "left";
    place_with_override(fleet, name, false);
    let abandon = "strategy: {deleteStrategy: {propagationPolicy: Abandon}, ";
    fleet.apply("hub", &placement(name).replace("strategy: {", abandon));
    fleet.kubectl("hub", "delete resourceoverride prod -n left");
    until_noted(fleet, name, "wait for a few seconds");
    fleet.kubectl("hub", "delete crp left --timeout=60s");
    assert_eq!(value(fleet, name), "prod");
}

fn a_deselected_cluster_keeps_the_app_until_it_is_evicted(fleet: &Fleet) {
    const EVICTION: &str = "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacementEviction
metadata: {name: all}
spec: {placementName: all, clusterName: member-1}
";
    let name = "all";
    place(fleet, name);
    protect(fleet, name, true);
    let before = written(fleet, name);
    fleet.kubectl(
        "hub",
        &format!("annotate crp all {PROTECT}=all --overwrite"),
    );
    fleet.kubectl("hub", "label cluster member-2 env=prod");
    let select = |env: &str| {
        let policy = format!(
            "PickAll, affinity: {{clusterAffinity: {{requiredDuringSchedulingIgnoredDuringExecution:
               {{clusterSelectorTerms: [{{labelSelector: {{matchLabels: {{env: {env}}}}}}}]}}}}}}"
        );
        fleet.apply("hub", &placement(name).replace("PickAll", &policy));
    };
    let held = || condition(fleet, name, "DeletionHeld", "message");
    select("prdo");
    fleet.confirm_empty_policy(name);
    eventually("both are held", || held().contains("member-1, member-2."));
    select("prod");
    fleet.apply("hub", &app(name, "2"));
    let second = || fleet.get("member-2", "cm c -n all", "{.data.a}");
    eventually("the rollout goes on", || {
        second() == "2" && held().contains("member-1.")
    });
    assert_eq!(written(fleet, name), before);
    fleet.kubectl("member-1", "delete cm c -n all");
    eventually("the hub still repairs it", || value(fleet, name) == "1");
    fleet.apply("hub", EVICTION);
    eventually("an eviction removes it", || {
        value(fleet, name).is_empty() && held().is_empty()
    });
    select("prdo");
    fleet.confirm_empty_policy(name);
    eventually("the other one is held", || held().contains("member-2."));
    fleet.kubectl(
        "hub",
        &format!("annotate crp all {PROTECT}=true --overwrite"),
    );
    eventually("only the value all holds it", || second().is_empty());
}
