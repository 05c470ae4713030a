//! Objects that stay although no placement wants them.

use serde_json::{Value, json};
use windlass_tests::place::crd;
use windlass_tests::{Fleet, eventually, is_pull};

use super::app::{
    CLUSTER, GROUP, app, applied, claim, config, delete, deployment, is_deleted, namespace, owner,
    place, placed, placement, reports, uid, uids, whole,
};
use crate::retention::app::is_left;

pub(super) fn stateful_set_pvc_blocks_neither_eviction_nor_rescheduling(fleet: &Fleet) {
    let set = "---\n{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db, namespace: set}, spec: {replicas: 0,
        selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}}}}\n";
    let all = placement(
        "set",
        "set",
        "NamespaceWithResources",
        "policy: {placementType: PickAll}",
    );
    fleet.apply("hub", &(namespace("set") + set + &all));
    applied(fleet, "set");
    fleet.apply("member-1", &claim("set", "data-db-0"));
    let before = ["ns set", "pvc data-db-0"].map(|what| uid(fleet, what, "set"));
    let taint = |taints: &str| {
        fleet.kubectl(
            "hub",
            &format!(
                "patch cluster member-1 --type=merge -p {{\"spec\":{{\"taints\":[{taints}]}}}}"
            ),
        )
    };
    taint(r#"{"key":"cordon-key","value":"cordon-value","effect":"NoSchedule"}"#);
    fleet.apply("hub", &format!("{{apiVersion: {GROUP}, kind: ClusterResourcePlacementEviction, metadata: {{name: set}},
        spec: {{placementName: set, clusterName: member-1}}}}"));
    eventually("the removal ends", || {
        fleet
            .get(
                "hub",
                "clusterresourcebindings -l kubernetes-fleet.io/parent-CRP=set",
                "{.items[*].metadata.name}",
            )
            .is_empty()
    });
    assert_eq!(uid(fleet, "statefulset db", "set"), "");
    taint("");
    eventually("the app returns", || {
        !uid(fleet, "statefulset db", "set").is_empty()
    });
    assert_eq!(
        ["ns set", "pvc data-db-0"].map(|what| uid(fleet, what, "set")),
        before
    );
    assert_eq!(owner(fleet, "ns set", "set"), "set-work");
}

/// An override of one object on all clusters.
fn override_of(namespace: &str, group: &str, kind: &str, name: &str, rule: &str) -> String {
    format!(
        "---\n{{apiVersion: {GROUP}, kind: ResourceOverride, metadata: {{name: {name}, namespace: {namespace}}}, spec: {{
          placement: {{name: {namespace}}}, resourceSelectors: [{{group: '{group}', version: v1, kind: {kind}, name: {name}}}],
          policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: []}}, {rule}}}]}}}}}}\n"
    )
}

pub(super) fn pvc_and_deployment_recreated_on_the_hub_are_not_replaced(fleet: &mut Fleet) {
    let before = place(fleet, "moved");
    fleet.kill_hub();
    fleet.kubectl(
        "hub",
        "patch pvc data -n moved --type=merge -p {\"metadata\":{\"finalizers\":null}}",
    );
    for what in ["pvc data", "deploy web"] {
        fleet.kubectl("hub", &format!("delete {what} -n moved --timeout=60s"));
    }
    let class = "jsonPatchOverrides: [{op: replace, path: /spec/storageClassName, value: b}]";
    let selector =
        "jsonPatchOverrides: [{op: replace, path: /spec/selector/matchLabels/a, value: c},
        {op: replace, path: /spec/template/metadata/labels/a, value: c}]";
    let changes = [
        app("moved"),
        config("moved", "later"),
        override_of("moved", "", "PersistentVolumeClaim", "data", class),
        override_of("moved", "apps", "Deployment", "web", selector),
    ];
    fleet.apply("hub", &changes.concat());
    fleet.start_hub();
    reports(fleet, "moved", "2 of 5 objects are not applied");
    reports(fleet, "moved", "its data is lost");
    assert_eq!(uids(fleet, "moved"), before);
}

pub(super) fn old_objects_stay_while_the_cluster_refuses_the_new_ones(fleet: &Fleet) {
    let before = place(fleet, "refused");
    fleet.apply("member-1", "
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: refused}, spec: {
  matchConstraints: {resourceRules: [{apiGroups: [apps], apiVersions: ['*'], operations: [CREATE], resources: [deployments]}]},
  validations: [{expression: \"object.metadata.name != 'refused'\"}]}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: refused},
  spec: {policyName: refused, validationActions: [Deny]}}");
    let new = deployment("refused", "refused");
    eventually("the policy is in force", || {
        fleet
            .try_kubectl("member-1", "create --dry-run=server -f -", Some(&new))
            .is_err()
    });
    fleet.apply("hub", &new);
    reports(fleet, "refused", "1 of 5 objects is not applied");
    for what in ["cm c", "deploy web"] {
        fleet.kubectl("hub", &format!("delete {what} -n refused"));
    }
    reports(fleet, "refused", "1 of 3 objects is not applied");
    assert_eq!(uids(fleet, "refused"), before);
    fleet.kubectl(
        "member-1",
        "delete validatingadmissionpolicybinding refused",
    );
    is_deleted(fleet, "deploy web", "refused");
    is_deleted(fleet, "cm c", "refused");
}

pub(super) fn a_config_map_stays_until_the_new_workload_is_available(fleet: &Fleet) {
    let before = place(fleet, "slow");
    // The new Deployment's Pods fit on no node.
    let stuck = deployment("slow", "new").replace("replicas: 0", "replicas: 1");
    fleet.apply(
        "hub",
        &stuck.replace("image: i}]", "image: i}], nodeSelector: {pool: none}"),
    );
    reports(fleet, "slow", "Deployment slow/new");
    for what in ["cm c", "deploy web"] {
        fleet.kubectl("hub", &format!("delete {what} -n slow"));
    }
    reports(
        fleet,
        "slow",
        "ConfigMap slow/c, which stays until the workloads of the new version are available and updated and 1 more",
    );
    assert_eq!(uids(fleet, "slow"), before);
    fleet.apply("hub", &deployment("slow", "new"));
    is_deleted(fleet, "deploy web", "slow");
    is_deleted(fleet, "cm c", "slow");
}

pub(super) fn cascade_orphan_leaves_the_app_running(fleet: &mut Fleet) {
    let before = ["orphan", "unseen"].map(|name| place(fleet, name));
    fleet.kubectl("hub", "delete crp orphan --cascade=orphan --timeout=60s");
    fleet.kill_hub();
    fleet.kubectl("hub", "delete crp unseen --cascade=orphan --wait=false");
    eventually("the garbage collector has finished", || {
        !fleet
            .get("hub", "crp unseen", "{.metadata.finalizers}")
            .contains("orphan")
    });
    fleet.start_hub();
    eventually("the placement is gone", || {
        fleet
            .get("hub", "crp unseen", "{.metadata.name}")
            .is_empty()
    });
    assert_eq!(["orphan", "unseen"].map(|name| uids(fleet, name)), before);
    assert_eq!(owner(fleet, "pvc data", "unseen"), "");
}

pub(super) fn pvc_with_an_external_owner_blocks_namespace_deletion(fleet: &Fleet) {
    let before = place(fleet, "owned");
    fleet.apply(
        "member-1",
        "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: operator}}",
    );
    let role = fleet.get("member-1", "clusterrole operator", "{.metadata.uid}");
    let owners = format!(
        "name: theirs, ownerReferences: [{{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, name: operator, uid: '{role}'}}]"
    );
    fleet.apply(
        "member-1",
        &claim("owned", "theirs").replace("name: theirs", &owners),
    );
    delete(fleet, "owned");
    assert_eq!(uid(fleet, "ns owned", "owned"), before[0]);
}

/// Lets a Namespace go with whatever it contains, and waits for that.
fn allow_cascade(fleet: &Fleet, name: &str) {
    fleet.kubectl(
        "member-1",
        &format!("annotate ns {name} windlass.dev/allow-cascade=true"),
    );
    is_deleted(fleet, &format!("ns {name}"), name);
}

pub(super) fn an_object_on_a_later_page_blocks_namespace_deletion(fleet: &Fleet) {
    let before = place(fleet, "paged");
    // These fill the first page of a list, and may go with their owner.
    let owners = format!(
        "ownerReferences: [{{apiVersion: v1, kind: Namespace, name: paged, uid: '{}'}}]",
        before[0]
    );
    let owned = (0..500).map(|number| config("paged", &format!("a{number}, {owners}")));
    fleet.apply(
        "member-1",
        &(owned.collect::<String>() + &config("paged", "theirs")),
    );
    delete(fleet, "paged");
    assert_eq!(uid(fleet, "ns paged", "paged"), before[0]);
    assert!(is_left(fleet, "ns paged", "paged"));
}

pub(super) fn a_kind_that_cannot_be_listed_blocks_namespace_deletion(fleet: &Fleet) {
    let before = place(fleet, "unlisted");
    let groups = fleet.api_groups("member-1");
    fleet.apply("member-1", &crd("Vault", "unlisted.example.com", &["v1"]));
    fleet.kubectl(
        "member-1",
        "wait --for=condition=Established crd/vaults.unlisted.example.com",
    );
    let role = match is_pull() {
        true => "windlass-agent",
        false => "windlass-hub",
    };
    let without_the_kind = |rule: &mut Value| {
        if rule["apiGroups"] == json!(["*"]) {
            rule["apiGroups"] = json!(groups);
        }
    };
    fleet.with_rules("member-1", role, without_the_kind, || {
        fleet.kubectl("hub", "delete crp unlisted --wait=false");
        reports(fleet, "unlisted", "can't check whether it holds any vaults");
        assert_eq!(uid(fleet, "ns unlisted", "unlisted"), before[0]);
        allow_cascade(fleet, "unlisted");
    });
}

pub(super) fn a_config_map_stays_while_a_workload_keeps_its_drift(fleet: &Fleet) {
    let rest = format!("{CLUSTER}, strategy: {{applyStrategy: {{whenToApply: IfNotDrifted}}}}");
    let keeps_drift = placement("drifted", "drifted", "NamespaceWithResources", &rest);
    fleet.apply("hub", &(app("drifted") + &keeps_drift));
    applied(fleet, "drifted");
    let before = placed(fleet, "drifted");
    let set_image = |image: &str| {
        let patch = json!([{"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": image}]);
        fleet.kubectl(
            "member-1",
            &format!("patch deploy web -n drifted --type=json -p {patch}"),
        );
    };
    set_image("hotfix");
    reports(fleet, "drifted", "1 of 4 objects is not applied");
    fleet.kubectl("hub", "delete cm c -n drifted");
    reports(fleet, "drifted", "1 of 3 objects is not applied");
    drop(fleet.settled(|_| true));
    assert_eq!(uids(fleet, "drifted"), before);
    set_image("i");
    is_deleted(fleet, "cm c", "drifted");
}

pub(super) fn annotated_objects_outlive_their_placement(fleet: &mut Fleet) {
    let before = place(fleet, "keep");
    fleet.kubectl("hub", "annotate cm c -n keep helm.sh/resource-policy=keep");
    eventually("the annotation is placed", || {
        fleet
            .get("member-1", "cm c -n keep", "{.metadata.annotations}")
            .contains("resource-policy")
    });
    fleet.kubectl("hub", "delete cm c -n keep");
    eventually("the ConfigMap is released", || {
        owner(fleet, "cm c", "keep").is_empty()
    });
    // Stop the hub, so that the keep annotation never reaches a snapshot.
    fleet.kill_hub();
    fleet.kubectl("hub", "annotate pvc data -n keep windlass.dev/keep=true");
    fleet.kubectl("hub", "delete crp keep --wait=false");
    fleet.start_hub();
    eventually("the placement is gone", || {
        fleet.get("hub", "crp keep", "{.metadata.name}").is_empty()
    });
    assert_eq!(
        uids(fleet, "keep"),
        [&before[0], &before[1], &before[2], ""]
    );
}

pub(super) fn full_protection_blocks_deletions_by_envelopes_and_overrides(fleet: &Fleet) {
    let envelope = |name: &str| {
        format!(
            "---\n{{apiVersion: {GROUP}, kind: ResourceEnvelope, metadata: {{name: e, namespace: all}},
              data: {{k: {{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, namespace: all}}}}}}}}\n"
        )
    };
    fleet.apply(
        "hub",
        &[app("all"), envelope("old"), whole("all", "all")].concat(),
    );
    let before = placed(fleet, "all");
    eventually("the envelope is placed", || {
        !uid(fleet, "cm old", "all").is_empty()
    });
    fleet.kubectl(
        "hub",
        "annotate crp all windlass.dev/deletion-protection=all",
    );
    let leave_out = override_of("all", "apps", "Deployment", "web", "overrideType: Delete");
    fleet.apply("hub", &(envelope("new") + &leave_out));
    reports(fleet, "all", "ConfigMap all/old, which is protected");
    reports(fleet, "all", "Deployment all/web, which is protected");
    assert_eq!(uids(fleet, "all"), before);
    fleet.kubectl(
        "hub",
        "annotate crp all windlass.dev/deletion-protection=true --overwrite",
    );
    is_deleted(fleet, "cm old", "all");
    is_deleted(fleet, "deploy web", "all");
}

pub(super) fn deletions_are_logged_and_pvc_deletion_emits_an_event(fleet: &Fleet) {
    place(fleet, "logged");
    fleet.kubectl("hub", "delete pvc data -n logged --wait=false");
    is_deleted(fleet, "pvc data", "logged");
    eventually("there is an event", || {
        let notes = fleet.get(
            "hub",
            "events.events.k8s.io -n default",
            "{.items[?(@.reason==\"ClaimDeleted\")].note}",
        );
        notes.contains(
            "PersistentVolumeClaim logged/data on cluster member-1: it was deleted on the hub",
        )
    });
    delete(fleet, "logged");
    assert!(
        fleet
            .log()
            .contains("deleted Deployment logged/web: its placement was deleted")
    );
}

pub(super) fn override_expands_a_bound_pvc_in_place(fleet: &Fleet) {
    fleet.apply("member-1", "
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: growing}, provisioner: example.com/disk, allowVolumeExpansion: true}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: growing}, spec: {storageClassName: growing,
  accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /data}}}");
    let growing = app("grow").replace("storageClassName: a", "storageClassName: growing");
    fleet.apply("hub", &(growing + &whole("grow", "grow")));
    let before = placed(fleet, "grow");
    let bound = "{\"status\":{\"phase\":\"Bound\",\"capacity\":{\"storage\":\"1Gi\"}}}";
    fleet.kubectl(
        "member-1",
        &format!("patch pvc data -n grow --subresource=status --type=merge -p {bound}"),
    );
    let larger =
        "jsonPatchOverrides: [{op: replace, path: /spec/resources/requests/storage, value: 2Gi}]";
    fleet.apply(
        "hub",
        &override_of("grow", "", "PersistentVolumeClaim", "data", larger),
    );
    eventually("the claim asks for more", || {
        fleet.get(
            "member-1",
            "pvc data -n grow",
            "{.spec.resources.requests.storage}",
        ) == "2Gi"
    });
    assert_eq!(uids(fleet, "grow"), before);
}
