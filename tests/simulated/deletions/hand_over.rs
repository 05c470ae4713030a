//! An object that some placement still wants keeps its UID.

use windlass_tests::{Fleet, condition, eventually};

use super::app::{
    CLUSTER, GROUP, app, applied, config, delete, is_deleted, namespace, owner, place, placed,
    placement, reports, uid, uids, whole,
};

pub(super) fn a_renamed_placement_keeps_its_objects(fleet: &Fleet) {
    let before = place(fleet, "rename");
    fleet.apply("hub", &whole("renamed", "rename"));
    delete(fleet, "rename");
    applied(fleet, "renamed");
    assert_eq!(uids(fleet, "rename"), before);
    assert_eq!(owner(fleet, "pvc data", "rename"), "renamed-work");
    // The new placement counts as the creator of the objects, so deleting it deletes them.
    delete(fleet, "renamed");
    assert_eq!(uid(fleet, "ns rename", "rename"), "");
}

pub(super) fn placement_renamed_while_the_hub_is_down_keeps_its_objects(fleet: &mut Fleet) {
    let before = place(fleet, "down");
    fleet.kill_hub();
    fleet.kubectl("hub", "delete crp down --wait=false");
    fleet.apply("hub", &whole("up", "down"));
    fleet.start_hub();
    applied(fleet, "up");
    eventually("the old placement is gone", || {
        fleet.get("hub", "crp down", "{.metadata.name}").is_empty()
    });
    assert_eq!(uids(fleet, "down"), before);
}

/// A ResourcePlacement. `rest` is appended to each selector.
fn inside(name: &str, namespace: &str, kinds: &[(&str, &str)], rest: &str) -> String {
    let selector = |(group, kind): &(&str, &str)| {
        format!("{{group: '{group}', version: v1, kind: {kind}, {rest}}}")
    };
    let selectors: Vec<String> = kinds.iter().map(selector).collect();
    format!(
        "---\n{{apiVersion: {GROUP}, kind: ResourcePlacement, metadata: {{name: {name}, namespace: {namespace}}},
          spec: {{resourceSelectors: [{}], {CLUSTER}}}}}\n",
        selectors.join(", ")
    )
}

pub(super) fn a_split_placement_keeps_its_objects(fleet: &Fleet) {
    let before = place(fleet, "split");
    let kinds = [
        ("", "ConfigMap"),
        ("", "PersistentVolumeClaim"),
        ("apps", "Deployment"),
    ];
    let narrowed = placement("split", "split", "NamespaceOnly", CLUSTER);
    fleet.apply("hub", &(inside("app", "split", &kinds, "") + &narrowed));
    eventually("the new placement is applied", || {
        let path = "{.status.conditions[?(@.type==\"ResourcePlacementApplied\")].status}";
        fleet.get("hub", "rp app -n split", path) == "True"
    });
    assert_eq!(uids(fleet, "split"), before);

    fleet.apply("hub", &whole("split", "split"));
    fleet.kubectl("hub", "delete rp app -n split --timeout=60s");
    assert_eq!(owner(fleet, "pvc data", "split"), "split-work");
    assert_eq!(uids(fleet, "split"), before);
}

pub(super) fn objects_swapped_between_placements_are_not_recreated(fleet: &Fleet) {
    let of = |side: &str| {
        inside(
            side,
            "swap",
            &[("", "ConfigMap")],
            &format!("labelSelector: {{matchLabels: {{side: {side}}}}}"),
        )
    };
    let objects = [namespace("swap"), config("swap", "x"), config("swap", "z")].concat();
    fleet.apply(
        "hub",
        &(objects + &placement("swap", "swap", "NamespaceOnly", CLUSTER)),
    );
    applied(fleet, "swap");
    fleet.apply("hub", &(of("a") + &of("b")));
    let assign = |x: &str, z: &str| {
        fleet.kubectl("hub", &format!("label cm x -n swap side={x} --overwrite"));
        fleet.kubectl("hub", &format!("label cm z -n swap side={z} --overwrite"));
        eventually("each has its owner", || {
            [owner(fleet, "cm x", "swap"), owner(fleet, "cm z", "swap")]
                == [x, z].map(|side| format!("swap.{side}-work"))
        });
        ["cm x", "cm z"].map(|what| uid(fleet, what, "swap"))
    };
    let before = assign("a", "b");
    assert_eq!(assign("b", "a"), before);
}

pub(super) fn objects_survive_until_their_new_placement_rolls_out(fleet: &Fleet) {
    let before = place(fleet, "rolling");
    let external = format!("{CLUSTER}, strategy: {{type: External}}");
    fleet.apply(
        "hub",
        &placement("staged", "rolling", "NamespaceWithResources", &external),
    );
    delete(fleet, "rolling");
    assert_eq!(uids(fleet, "rolling"), before);
    assert_eq!(owner(fleet, "deploy web", "rolling"), "staged-work");
    delete(fleet, "staged");
    assert_eq!(uid(fleet, "ns rolling", "rolling"), "");
}

pub(super) fn a_shared_namespace_is_deleted_with_the_last_placement(fleet: &Fleet) {
    let only = |name| placement(name, "shared", "NamespaceOnly", CLUSTER);
    fleet.apply("hub", &(namespace("shared") + &only("first")));
    applied(fleet, "first");
    let before = uid(fleet, "ns shared", "shared");
    let label = format!(
        "---\n{{apiVersion: {GROUP}, kind: ClusterResourceOverride, metadata: {{name: mesh}}, spec: {{placement: {{name: second}},
          clusterResourceSelectors: [{{group: '', version: v1, kind: Namespace, name: shared}}],
          policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: []}},
          jsonPatchOverrides: [{{op: add, path: /metadata/labels/mesh, value: enabled}}]}}]}}}}}}\n"
    );
    fleet.apply("hub", &[label, only("second"), only("third")].concat());
    let mesh = || fleet.get("member-1", "ns shared", "{.metadata.labels.mesh}");
    for name in ["second", "third"] {
        eventually("it is available", || {
            condition(fleet, name, "Available", "status") == "True"
        });
    }
    eventually("a placement that shares it adds its label", || {
        mesh() == "enabled"
    });
    for name in ["first", "second"] {
        delete(fleet, name);
        assert_eq!(uid(fleet, "ns shared", "shared"), before);
    }
    eventually("the label leaves with its placement", || mesh().is_empty());
    delete(fleet, "third");
    is_deleted(fleet, "ns shared", "shared");
}

pub(super) fn policy_typo_fixed_during_a_cluster_outage_deletes_nothing(fleet: &Fleet) {
    let on = |cluster: &str| {
        let policy = format!("policy: {{placementType: PickAll, affinity: {{clusterAffinity: {{
            requiredDuringSchedulingIgnoredDuringExecution: {{clusterSelectorTerms: [{{labelSelector:
            {{matchLabels: {{env: {cluster}}}}}}}]}}}}}}}}");
        placement("typo", "typo", "NamespaceWithResources", &policy)
    };
    fleet.kubectl("hub", "label cluster member-1 env=prod --overwrite");
    fleet.apply("hub", &(app("typo") + &on("prod")));
    let before = placed(fleet, "typo");
    let bindings = "clusterresourcebindings -l kubernetes-fleet.io/parent-CRP=typo";
    let deleted = || fleet.get("hub", bindings, "{.items[*].metadata.deletionTimestamp}");
    fleet.control("stop", "member-1");
    fleet.apply("hub", &on("prdo"));
    fleet.confirm_empty_policy("typo");
    reports(fleet, "typo", "remov");
    assert_ne!(deleted(), "");
    fleet.apply("hub", &on("prod"));
    eventually("the removal is called off", || deleted().is_empty());
    fleet.control("start", "member-1");
    applied(fleet, "typo");
    assert_eq!(uids(fleet, "typo"), before);
}

pub(super) fn deleting_an_orphan_hands_selected_objects_to_their_placement(fleet: &mut Fleet) {
    let before = place(fleet, "lost");
    fleet.kill_hub();
    fleet.kubectl(
        "hub",
        "patch crp lost --type=merge -p {\"metadata\":{\"finalizers\":null}}",
    );
    delete(fleet, "lost");
    fleet.apply("hub", &whole("found", "lost"));
    fleet.start_hub();
    reports(fleet, "found", "another placement also places");
    let hub = fleet.kubeconfig("hub").display().to_string();
    let member = fleet.kubeconfig("member-1").display().to_string();
    let mut command = vec![
        "orphans",
        "delete",
        "lost-work",
        "--cluster",
        "member-1",
        "--yes",
        "--kubeconfig",
        &hub,
    ];
    if windlass_tests::is_pull() {
        command.extend(["--member-kubeconfig", &member]);
    }
    let said = fleet.windlass(&command).unwrap();
    assert!(
        said.contains("PersistentVolumeClaim lost/data: placement found gets it"),
        "{said}"
    );
    applied(fleet, "found");
    assert_eq!(uids(fleet, "lost"), before);
}
