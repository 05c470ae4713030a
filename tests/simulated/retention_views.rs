//! What the clusters report about data, as moves, rollouts, the status, the metrics, the commands and the dashboard use
//! it.

use std::path::Path;

use serde_json::Value;
use windlass_tests::dashboard::Dashboard;
use windlass_tests::manifests::class;
use windlass_tests::{Fleet, Group, condition, eventually, fleets, scenarios};

use crate::moving::{assert_has, cli, pick, place, prefer, try_cli, wait_for_series};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const BOTH: &str = "{placementType: PickFixed, clusterNames: [member-1, member-2]}";
const FIRST: &str = "{placementType: PickFixed, clusterNames: [member-1]}";
const CRD: &str = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
  metadata: {name: databases.example.com},
  spec: {group: example.com, scope: Namespaced, names: {kind: Database, plural: databases}, versions: [{name: v1,
    served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}";

pub(crate) fn tests() -> Vec<Group> {
    let timers = scenarios! { || set_up(fleets::in_virtual_time::joined("retention-views", &MEMBERS));
        plan_knows_that_a_database_holds_its_claim,
        a_run_ends_although_a_deselected_cluster_keeps_data,
        a_rebalance_of_an_operators_claim_needs_consent,
        an_operators_claim_stops_a_failover_and_a_return,
    };
    let dashboard = scenarios! { || set_up(fleets::joined("retention-views", &MEMBERS));
        left_data_is_shown_and_nothing_waits_for_it,
    };
    vec![timers.build(), dashboard.build()]
}

fn set_up(fleet: Fleet) -> Fleet {
    for cluster in ["hub", "member-1", "member-2"] {
        fleet.apply(cluster, CRD);
        eventually("Databases are served", || {
            let path = r#"{.status.conditions[?(@.type=="Established")].status}"#;
            fleet.get(cluster, "crd databases.example.com", path) == "True"
        });
    }
    fleet
}

fn database(app: &str) -> String {
    format!(
        "{{apiVersion: example.com/v1, kind: Database, metadata: {{name: main, namespace: {app}}}, spec: {{size: 1}}}}"
    )
}

fn uid(fleet: &Fleet, member: &str, app: &str) -> String {
    let object = format!("databases.example.com main -n {app}");
    fleet.get(
        member,
        &object,
        "{.metadata.uid}{.metadata.deletionTimestamp}",
    )
}

/// What the clusters of a placement have reported about its data.
fn records(fleet: &Fleet, app: &str, member: &str) -> String {
    let list =
        format!("get clusterresourcebindings -l kubernetes-fleet.io/parent-CRP={app} -o json");
    let list: Value = serde_json::from_str(&fleet.kubectl("hub", &list)).unwrap();
    let all = list["items"].as_array().unwrap().iter();
    all.filter(|it| it["spec"]["targetCluster"] == member)
        .filter_map(|it| it["metadata"]["annotations"]["windlass.dev/data"].as_str())
        .collect()
}

/// Creates the claim of a database, as its operator would, and waits until the hub knows it.
fn create_claim(fleet: &Fleet, member: &str, app: &str) {
    eventually("the database exists", || {
        !uid(fleet, member, app).is_empty()
    });
    let owner = uid(fleet, member, app);
    let claim = format!(
        "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: main-1, namespace: {app},
            ownerReferences: [{{apiVersion: example.com/v1, kind: Database, name: main, uid: '{owner}', controller: true}}]}},
          spec: {{accessModes: [ReadWriteOnce], storageClassName: manual, resources: {{requests: {{storage: 1Gi}}}}}}}}"
    );
    fleet.apply(member, &claim);
    let bound = r#"{"status":{"phase":"Bound"}}"#;
    let patch = format!("patch pvc main-1 -n {app} --subresource status --type merge -p {bound}");
    fleet.kubectl(member, &patch);
    eventually("the hub knows the claim", || {
        records(fleet, app, member).contains("\"Bound\"")
    });
}

fn set_clusters(fleet: &Fleet, app: &str, clusters: &[&str]) {
    let patch = serde_json::json!({"spec": {"policy": {"clusterNames": clusters}}});
    fleet.kubectl("hub", &format!("patch crp {app} --type merge -p {patch}"));
}

fn json(fleet: &Fleet, command: &str) -> Value {
    serde_json::from_str(&cli(fleet, &format!("{command} -o json"))).unwrap()
}

fn plan_knows_that_a_database_holds_its_claim(fleet: &Fleet) {
    let envelope = format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceEnvelope,
          metadata: {{name: db, namespace: shop}}, data: {{main.yaml: {}}}}}",
        database("shop")
    );
    place(fleet, "shop", "", FIRST, &envelope);
    let command = "plan shop --set spec.resourceSelectors[0].selectionScope=NamespaceOnly";
    let wide = &format!("{command} -o wide");
    assert_has(&cli(fleet, wide), &["This would delete no data"]);

    create_claim(fleet, "member-1", "shop");
    for command in [wide, "plan shop --delete -o wide"] {
        let text = cli(fleet, command);
        assert_has(&text, &["keep Database shop/main holds data member-1"]);
        assert!(!text.contains("can't restore"), "{text}");
    }
    fleet.kubectl("hub", "annotate crp shop windlass.dev/disposable-data=true");
    let parts = [
        "delete Database shop/main holds data",
        "delete PersistentVolumeClaim shop/main-1 holds data",
        "can't restore",
    ];
    assert_has(&cli(fleet, "plan shop --delete -o wide"), &parts);
}

/// Places a database on both members with an update run.
fn place_by_run(fleet: &Fleet, app: &str) {
    let all = format!(
        "{{apiVersion: v1, kind: Namespace, metadata: {{name: {app}}}}}\n---\n{}\n---\n\
         {{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateStrategy, metadata: {{name: all}},
           spec: {{stages: [{{name: all, labelSelector: {{}}, maxConcurrency: 2}}]}}}}\n---\n\
         {{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacement, metadata: {{name: {app}}},
           spec: {{resourceSelectors: [{{group: '', version: v1, kind: Namespace, name: {app}}}], policy: {BOTH},
             strategy: {{type: External}}}}}}",
        database(app)
    );
    fleet.apply("hub", &all);
    run(fleet, app, 1);
}

fn run(fleet: &Fleet, app: &str, number: u8) {
    let run = format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateRun, metadata: {{name: {app}-{number}}},
          spec: {{placementName: {app}, stagedRolloutStrategyName: all, state: Run}}}}"
    );
    fleet.apply("hub", &run);
    let object = format!("clusterstagedupdateruns {app}-{number}");
    eventually("the run succeeds", || {
        fleet.condition(&object, "Succeeded", "status") == "True"
    });
}

fn wait_for_left_data(fleet: &Fleet, app: &str, status: &str) {
    eventually(&format!("DataRetained is {status:?}"), || {
        condition(fleet, app, "DataRetained", "status") == status
    });
}

fn left_data_is_shown_and_nothing_waits_for_it(fleet: &Fleet) {
    place(fleet, "bank", "", BOTH, &database("bank"));
    create_claim(fleet, "member-2", "bank");
    let before = uid(fleet, "member-2", "bank");
    set_clusters(fleet, "bank", &["member-1"]);
    wait_for_left_data(fleet, "bank", "True");
    cli(fleet, "wait bank --timeout 60s");

    let (claim, advice) = (
        "PersistentVolumeClaim bank/main-1",
        "orphans delete bank --cluster member-2",
    );
    assert_eq!(
        json(fleet, "status bank")["leftData"][0]["objects"][0],
        claim
    );
    for command in ["status bank", "status bank --unhealthy", "status"] {
        let text = cli(fleet, command);
        assert_has(&text, &[&format!("bank member-2 {claim}"), advice]);
        assert!(!text.contains("being removed"), "{text}");
    }
    wait_for_series(
        fleet,
        r#"windlass_placement_retained_objects{cluster="member-2",placement="bank"} 1"#,
    );

    let dashboard = Dashboard::start(&fleet.kubeconfig("hub"), &["--port=0"], Path::new("true"));
    for (path, parts) in [
        ("/placements/bank", [claim, advice]),
        ("/clusters/member-2", [claim, advice]),
        ("/", ["data left by bank", "member-2"]),
    ] {
        eventually(&format!("{path} shows the left data"), || {
            let (_, page) = dashboard.http.get(path, &[]);
            parts.iter().all(|it| page.contains(it))
        });
    }

    let drained = cli(fleet, "drain member-2 --ignore-fixed --timeout 60s");
    assert_has(&drained, &["Data of bank stays on member-2", advice]);
    cli(fleet, "uncordon member-2");

    set_clusters(fleet, "bank", &MEMBERS);
    wait_for_left_data(fleet, "bank", "");
    cli(fleet, "wait bank --timeout 60s");
    assert_eq!(uid(fleet, "member-2", "bank"), before);
}

fn a_run_ends_although_a_deselected_cluster_keeps_data(fleet: &Fleet) {
    place_by_run(fleet, "staged");
    create_claim(fleet, "member-2", "staged");
    let before = uid(fleet, "member-2", "staged");
    set_clusters(fleet, "staged", &["member-1"]);
    run(fleet, "staged", 2);
    wait_for_left_data(fleet, "staged", "True");
    cli(fleet, "wait staged --timeout 60s");

    set_clusters(fleet, "staged", &MEMBERS);
    run(fleet, "staged", 3);
    wait_for_left_data(fleet, "staged", "");
    assert_eq!(uid(fleet, "member-2", "staged"), before);
}

fn a_rebalance_of_an_operators_claim_needs_consent(fleet: &Fleet) {
    prefer(fleet, "orders", &[], &["member-1"]);
    place(fleet, "orders", "", &pick("orders", 1), &database("orders"));
    prefer(fleet, "orders", &["member-1"], &["member-2"]);
    assert_has(&cli(fleet, "rebalance orders --dry-run"), &["would move"]);

    create_claim(fleet, "member-1", "orders");
    let before = uid(fleet, "member-1", "orders");
    for command in ["rebalance orders --dry-run", "rebalance orders"] {
        assert_has(&try_cli(fleet, command).unwrap_err(), &["--allow-volumes"]);
    }
    let text = cli(fleet, "rebalance orders --allow-volumes");
    assert_has(&text, &["added member-2, but member-1 still has its copy"]);
    assert_eq!(uid(fleet, "member-1", "orders"), before);
}

/// `stays` has its claim from the start. `late` gets one only on its replacement, and `plain` never.
fn an_operators_claim_stops_a_failover_and_a_return(fleet: &mut Fleet) {
    fleet.apply(
        "hub",
        &class("quick", "failover: {after: 2s, returnAfter: 2s}"),
    );
    for member in MEMBERS {
        let patch = r#"{"spec":{"heartbeatPeriodSeconds":1}}"#;
        fleet.kubectl(
            "hub",
            &format!("patch cluster {member} --type merge -p {patch}"),
        );
    }
    for app in ["stays", "late", "plain"] {
        prefer(fleet, app, &[], &["member-1"]);
        place(fleet, app, "quick", &pick(app, 1), &database(app));
    }
    create_claim(fleet, "member-1", "stays");
    let original = uid(fleet, "member-1", "stays");

    fleet.control("stop", "member-1");
    fleet.wait_for_reason("crp stays", "Failover", "HasVolumes");
    fleet.wait_for_reason("crp late", "Failover", "FailedOver");
    fleet.wait_for_reason("crp plain", "Failover", "FailedOver");
    assert_eq!(uid(fleet, "member-2", "stays"), "");
    create_claim(fleet, "member-2", "late");
    let replacement = uid(fleet, "member-2", "late");

    fleet.control("start", "member-1");
    eventually("the app without a claim returns", || {
        uid(fleet, "member-2", "plain").is_empty()
    });
    fleet.wait_for_reason("crp late", "Failover", "HasVolumes");
    assert_eq!(uid(fleet, "member-2", "late"), replacement);
    assert_ne!(uid(fleet, "member-1", "late"), "");
    assert_eq!(uid(fleet, "member-1", "stays"), original);
}
