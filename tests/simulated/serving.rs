//! Failover and division go by what serves. Each scenario has its own app, and leaves all clusters healthy.

use windlass_tests::shop::{PICK_ONE, Shop};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];
const TWO: &str = "{placementType: PickFixed, clusterNames: [member-1, member-2]}";
const FAILOVER: &str = "failover: {after: 1s, returnAfter: 1s}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        lost_cluster_fails_over_past_a_full_candidate,
        cluster_without_a_ready_node_fails_over,
        tenant_fails_over_to_a_cluster_with_its_namespace,
        takeover_keeps_the_replicas_until_the_others_serve,
        autoscaler_and_budget_are_reported_at_once_and_hold_back_no_image,
        dependency_stays_under_its_app_and_the_preview_moves_both,
    };
    let restored = restored_counts_wait_for_recover;
    vec![
        list.then("restored_counts_wait_for_recover", &[], restored)
            .build(),
    ]
}

fn set_up() -> Fleet {
    fleets::in_virtual_time::joined("serving", &MEMBERS)
}

fn windlass(fleet: &Fleet, words: &str) -> Result<String, String> {
    let hub = fleet.kubeconfig("hub").display().to_string();
    fleet.windlass(&Vec::from_iter(
        words.split(' ').chain(["--kubeconfig", &hub]),
    ))
}

fn declare_lost(fleet: &Fleet, is_lost: bool) {
    fleet.kubectl(
        "hub",
        &format!("annotate cluster member-3 --overwrite windlass.dev/lost={is_lost}"),
    );
    let (path, expected) = (
        "{.status.conditions[?(@.type==\"Serving\")].status}",
        if is_lost { "False" } else { "True" },
    );
    eventually("the cluster's status follows the annotation", || {
        fleet.get("hub", "cluster member-3", path) == expected
    });
}

/// An app on member-3 that fails over.
fn running<'a>(fleet: &'a Fleet, name: &'a str, room: &[&str], dependencies: &str) -> Shop<'a> {
    let shop = Shop { fleet, name };
    shop.make_room(room);
    shop.deploy("hub", 1, "web:1", false);
    shop.set_class(FAILOVER);
    shop.place(PICK_ONE, dependencies);
    shop.wait_for("Ready", "True");
    shop.wait_for_counts("- - 1");
    shop
}

/// An app whose 6 replicas are divided between member-1 and member-2.
fn divide(shop: &Shop<'_>) {
    shop.deploy("hub", 6, "web:1", true);
    shop.set_class("replicas: {}");
    shop.place(TWO, "");
}

fn remove(shop: &Shop<'_>) {
    shop.fleet
        .kubectl("hub", &format!("delete crp {}", shop.name));
    shop.wait_for_counts("- - -");
}

fn lost_cluster_fails_over_past_a_full_candidate(fleet: &Fleet) {
    let shop = running(fleet, "full", &["member-1", "member-3"], "");
    // The full cluster's copy goes after the next heartbeat of member-1, and the default period equals our timeout.
    let period = r#"{"spec":{"heartbeatPeriodSeconds":15}}"#;
    fleet.kubectl(
        "hub",
        &format!("patch cluster member-1 --type=merge -p {period}"),
    );
    declare_lost(fleet, true);
    shop.wait_for_counts("1 - 1");
    assert!(
        shop.wait_for("Failover", "True FailedOver")
            .contains("member-1 replaces member-3")
    );
    declare_lost(fleet, false);
    shop.wait_for_counts("- - 1");
    remove(&shop);
}

fn cluster_without_a_ready_node_fails_over(fleet: &Fleet) {
    let shop = running(fleet, "nodes", &MEMBERS, "");
    let patch = |object: &str, status: &str| {
        let args =
            format!("patch {object} --subresource=status --type=merge --patch-file=/dev/stdin");
        fleet
            .try_kubectl(
                "member-3",
                &args,
                Some(&format!(r#"{{"status": {status}}}"#)),
            )
            .unwrap();
    };
    let set_nodes = |ready: &str| {
        for node in fleet
            .get("member-3", "nodes", "{.items[*].metadata.name}")
            .split(' ')
        {
            patch(
                &format!("node {node}"),
                &format!(r#"{{"conditions": [{{"type": "Ready", "status": "{ready}"}}]}}"#),
            );
        }
    };
    set_nodes("Unknown");
    patch(
        "-n nodes deploy web",
        r#"{"availableReplicas": null, "unavailableReplicas": 1}"#,
    );
    shop.wait_for("Failover", "True FailedOver");
    assert!(
        fleet
            .get("hub", "cluster member-3", "{.status.conditions}")
            .contains("placed Pods wait for one")
    );
    set_nodes("True");
    patch(
        "-n nodes deploy web",
        r#"{"availableReplicas": 1, "unavailableReplicas": null}"#,
    );
    shop.wait_for_counts("- - 1");
    remove(&shop);
}

fn tenant_fails_over_to_a_cluster_with_its_namespace(fleet: &Fleet) {
    let shop = Shop {
        fleet,
        name: "tenant",
    };
    shop.make_room(&MEMBERS);
    for member in ["member-1", "member-3"] {
        fleet.apply(
            member,
            "{apiVersion: v1, kind: Namespace, metadata: {name: tenant}}",
        );
    }
    shop.deploy("hub", 1, "web:1", false);
    shop.set_class(FAILOVER);
    fleet.apply("hub", &format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourcePlacement,
           metadata: {{name: web, namespace: tenant, annotations: {{windlass.dev/class: tenant}}}},
           spec: {{resourceSelectors: [{{group: apps, version: v1, kind: Deployment, name: web}}], policy: {PICK_ONE}}}}}"
    ));
    shop.wait_for_counts("- - 1");
    declare_lost(fleet, true);
    shop.wait_for_counts("1 - 1");
    assert!(
        !fleet
            .get(
                "hub",
                "-n tenant resourcebindings",
                "{.items[*].spec.targetCluster}"
            )
            .contains("member-2")
    );
    declare_lost(fleet, false);
    shop.wait_for_counts("- - 1");
    fleet.kubectl("hub", "-n tenant delete rp web");
}

fn takeover_keeps_the_replicas_until_the_others_serve(fleet: &Fleet) {
    let shop = Shop {
        fleet,
        name: "taken",
    };
    shop.make_room(&["member-1"]);
    shop.deploy("member-1", 6, "web:1", false);
    divide(&shop);
    let overwrite = r#"{"spec":{"strategy":{"applyStrategy":{"whenToTakeOver":"Always"}}}}"#;
    fleet.kubectl(
        "hub",
        &format!("patch crp taken --type=merge -p {overwrite}"),
    );
    eventually("the status names the full cluster", || {
        assert_eq!(shop.field("member-1", "{.spec.replicas}"), "6");
        shop.wait_for("ReplicasDivided", "False")
            .contains("3 on member-2 can't run there")
    });
    eventually("the status shows the available replicas", || {
        let status = windlass(fleet, "status taken").unwrap();
        status.contains(" 6/6 ") && status.contains(" 0/3 ")
    });
    shop.make_room(&["member-2"]);
    shop.deploy("hub", 6, "web:2", true);
    shop.wait_for_counts("3 3 -");
    shop.wait_for("ReplicasDivided", "True");
    fleet.kubectl("hub", "annotate crp taken windlass.dev/class-");
    assert!(
        shop.wait_for("ReplicasDivided", "False NoReplicaRules")
            .contains("keeps its 6 replicas")
    );
    windlass(fleet, "wait taken").unwrap();
    shop.wait_for_counts("3 3 -");
}

fn autoscaler_and_budget_are_reported_at_once_and_hold_back_no_image(fleet: &Fleet) {
    let shop = Shop {
        fleet,
        name: "scaled",
    };
    shop.make_room(&MEMBERS);
    divide(&shop);
    shop.wait_for("Ready", "True");
    fleet.apply("member-1", "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web, namespace: scaled},
        spec: {maxReplicas: 9, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}");
    assert!(
        shop.wait_for("ReplicasDivided", "False ReplicaCountConflict")
            .contains("on member-1")
    );
    fleet.kubectl("member-1", "-n scaled scale deploy web --replicas 5");
    shop.deploy("hub", 6, "web:2", true);
    eventually("the image arrives", || {
        shop.field("member-1", "{.spec.template.spec.containers[0].image}") == "web:2"
    });
    shop.wait_for_counts("5 3 -");
    // KEDA scales to 0, and only a new share starts the workload again.
    fleet.kubectl("member-1", "-n scaled scale deploy web --replicas 0");
    shop.wait_for_counts("0 6 -");
    shop.deploy("hub", 8, "web:2", true);
    shop.wait_for_counts("4 4 -");
    shop.deploy("hub", 6, "web:2", true);
    shop.wait_for_counts("4 3 -");
    fleet.kubectl("member-1", "-n scaled scale deploy web --replicas 2");
    shop.wait_for_counts("2 4 -");
    fleet.kubectl("member-1", "-n scaled delete hpa web");
    shop.wait_for_counts("3 3 -");
    shop.wait_for("ReplicasDivided", "True");
    fleet.apply("hub", "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web, namespace: scaled},
        spec: {minAvailable: 4, selector: {matchLabels: {app: web}}}}");
    assert!(
        shop.wait_for("ReplicasDivided", "False DisruptionBudgetNotDivided")
            .contains("web needs 4")
    );
    remove(&shop);
}

fn dependency_stays_under_its_app_and_the_preview_moves_both(fleet: &Fleet) {
    let base = running(fleet, "base", &MEMBERS, "");
    let shop = running(fleet, "shop", &MEMBERS, "base");
    let preview = windlass(fleet, "plan --without member-3 -o wide").unwrap();
    assert_eq!(
        preview.matches("member-3 to member-2").count(),
        2,
        "{preview}"
    );
    assert!(
        preview.contains("Every placement keeps a copy"),
        "{preview}"
    );
    let preferred = "{weight: 9, preference: {labelSelector: {matchLabels: {site: main}}}}";
    base.place(&format!(
        "{{placementType: PickN, numberOfClusters: 1,
           affinity: {{clusterAffinity: {{preferredDuringSchedulingIgnoredDuringExecution: [{preferred}]}}}}}}"
    ), "");
    windlass(fleet, "wait base").unwrap();
    fleet.kubectl("hub", "label cluster member-1 site=main");
    let dry = windlass(fleet, "rebalance base --dry-run -o json").unwrap();
    assert!(dry.contains("member-1"), "{dry}");
    let refused = windlass(fleet, "rebalance base --timeout 10s").unwrap_err();
    assert!(
        refused.contains("stays while placement shop runs there"),
        "{refused}"
    );
    base.wait_for("Rebalance", "False RemovalBlocked");
    base.wait_for_counts("1 - 1");
    remove(&shop);
    base.wait_for_counts("1 - -");
    remove(&base);
}

fn restored_counts_wait_for_recover(fleet: &mut Fleet) {
    let name = "restored";
    let shop = Shop { fleet, name };
    shop.make_room(&MEMBERS);
    divide(&shop);
    shop.wait_for("Ready", "True");
    let path =
        r"{range .items[*]}{.metadata.name} {.metadata.annotations.windlass\.dev/replicas};{end}";
    let saved = fleet.get(
        "hub",
        "crb -l kubernetes-fleet.io/parent-CRP=restored",
        path,
    );
    shop.deploy("hub", 12, "web:1", true);
    shop.wait_for_counts("6 6 -");
    shop.wait_for("Ready", "True");

    fleet.kill_hub();
    Shop { fleet, name }.deploy("hub", 6, "web:1", true);
    for (binding, counts) in saved.split(';').filter_map(|it| it.split_once(' ')) {
        fleet.kubectl(
            "hub",
            &format!("annotate crb {binding} --overwrite windlass.dev/replicas={counts}"),
        );
    }
    fleet.start_hub();
    let shop = Shop { fleet, name };
    eventually("both clusters keep their counts", || {
        fleet
            .get("hub", "crb", "{.items[*].status.conditions[*].type}")
            .matches("VersionKept")
            .count()
            == 2
    });
    shop.wait_for_counts("6 6 -");
    let members = fleet
        .kubeconfig("member-1")
        .with_file_name("{cluster}.kubeconfig");
    let recover = format!(
        "recover restored --accept cluster --member-kubeconfig {}",
        members.display()
    );
    windlass(fleet, &recover).unwrap();
    assert_eq!(shop.field("hub", "{.spec.replicas}"), "12");
    shop.wait_for("Ready", "True");
    shop.wait_for_counts("6 6 -");
}
