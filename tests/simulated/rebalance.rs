//! `windlass rebalance`, and the moves and replicas in `windlass plan`.

use serde_json::{Value, json};
use windlass_tests::manifests::class;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use crate::moving::{
    assert_has, cli, deployment, pick, place, prefer, try_cli, wait_for_event, wait_for_series,
};

const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];
const ALL: &str = "{placementType: PickAll}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { || fleets::in_virtual_time::joined("rebalance", &MEMBERS);
        a_rebalance_reports_the_moves_that_happened,
        a_rebalance_waits_for_the_disruption_budget,
        a_rebalance_of_volumes_needs_consent_and_keeps_the_old_copy,
        a_resource_placement_is_rebalanced,
        plan_without_a_cluster_covers_every_placement_on_it,
        plan_shows_the_replicas_after_a_change after [plan_without_a_cluster_covers_every_placement_on_it],
    };
    vec![list.build()]
}

fn settings(namespace: &str) -> String {
    format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: app, namespace: {namespace}}}}}")
}

fn claim(namespace: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data, namespace: {namespace}}}, \
         spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}}}"
    )
}

/// Places an app on member-2, and then makes its policy prefer member-3.
fn misplace(fleet: &Fleet, name: &str, objects: &str) {
    prefer(fleet, name, &[], &["member-2"]);
    place(fleet, name, "", &pick(name, 1), objects);
    prefer(fleet, name, &["member-2"], &["member-3"]);
}

fn wait_for_copies(fleet: &Fleet, object: &str, expected: &[&str]) {
    eventually(&format!("{object} is on {expected:?}"), || {
        let has = |member: &&&str| !fleet.get(member, object, "{.kind}").is_empty();
        MEMBERS.iter().filter(has).eq(expected)
    });
}

fn data(fleet: &Fleet, command: &str) -> Value {
    serde_json::from_str(&cli(fleet, &format!("{command} -o json"))).unwrap()
}

/// Writes a manifest, and returns its path.
fn file(fleet: &Fleet, manifest: &str) -> String {
    let path = fleet.kubeconfig("hub").with_file_name("proposed.yaml");
    std::fs::write(&path, manifest).unwrap();
    path.to_str().unwrap().to_owned()
}

fn a_rebalance_reports_the_moves_that_happened(fleet: &Fleet) {
    misplace(fleet, "web", &settings("web"));
    assert_has(
        &cli(fleet, "rebalance web --dry-run"),
        &["would move from member-2 to member-3"],
    );
    let moves = json!([{"from": "member-2", "to": "member-3", "state": "notStarted"}]);
    assert_eq!(data(fleet, "rebalance web --dry-run")["moves"], moves);
    assert!(
        !fleet
            .kubectl("hub", "get crp web -o json")
            .contains("windlass.dev/rebalance")
    );

    assert_has(
        &cli(fleet, "rebalance web"),
        &["moved from member-2 to member-3"],
    );
    wait_for_copies(fleet, "cm app -n web", &["member-3"]);
    wait_for_event(fleet, "web", "Normal MoveFinished Rebalance");
    wait_for_series(
        fleet,
        r#"windlass_moves_total{phase="Started",reason="Rebalance"} 1"#,
    );
    assert_has(&cli(fleet, "rebalance web"), &["nothing needs to move"]);
    assert_has(
        &try_cli(fleet, "rebalance nothing").unwrap_err(),
        &["does not exist"],
    );
}

fn a_rebalance_waits_for_the_disruption_budget(fleet: &Fleet) {
    misplace(fleet, "cart", &settings("cart"));
    fleet.apply(
        "hub",
        "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacementDisruptionBudget, \
         metadata: {name: cart}, spec: {minAvailable: 2}}",
    );
    let mut error = String::new();
    eventually("the command names the budget", || {
        error = try_cli(fleet, "rebalance cart --timeout 2s").unwrap_err();
        error.contains("DisruptionBudget cart")
    });
    assert_has(
        &error,
        &[
            "added member-3, but member-2 still has its copy",
            "The hub continues",
        ],
    );
    assert_has(&cli(fleet, "plan cart"), &["DisruptionBudget cart"]);
    fleet.kubectl("hub", "delete crpdb cart");
    wait_for_copies(fleet, "cm app -n cart", &["member-3"]);
}

fn a_rebalance_of_volumes_needs_consent_and_keeps_the_old_copy(fleet: &Fleet) {
    misplace(fleet, "files", &claim("files"));
    assert_has(
        &try_cli(fleet, "rebalance files").unwrap_err(),
        &["--allow-volumes"],
    );
    let text = cli(fleet, "rebalance files --allow-volumes");
    assert_has(&text, &["added member-3, but member-2 still has its copy"]);
    wait_for_copies(fleet, "pvc data -n files", &["member-2", "member-3"]);
}

fn a_resource_placement_is_rebalanced(fleet: &Fleet) {
    let namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: team}}";
    for cluster in MEMBERS.iter().chain(&["hub"]) {
        fleet.apply(cluster, namespace);
    }
    prefer(fleet, "team", &[], &["member-2"]);
    let placement = format!(
        "{}\n---\n{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourcePlacement, \
         metadata: {{name: app, namespace: team}}, spec: {{policy: {}, \
         resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: app}}]}}}}",
        settings("team"),
        pick("team", 1)
    );
    fleet.apply("hub", &placement);
    cli(fleet, "wait team/app --timeout 90s");
    prefer(fleet, "team", &["member-2"], &["member-3"]);
    assert_has(
        &cli(fleet, "rebalance team/app"),
        &["moved from member-2 to member-3"],
    );
    wait_for_copies(fleet, "cm app -n team", &["member-3"]);
}

fn plan_without_a_cluster_covers_every_placement_on_it(fleet: &Fleet) {
    fleet.apply("hub", &class("safe", "failover: {}"));
    fleet.apply(
        "hub",
        &class("shared", "failover: {after: 1m}, replicas: {}"),
    );
    fleet.apply("hub", &class("plain", ""));
    prefer(fleet, "first", &[], &["member-1"]);
    let one = pick("first", 1);
    for (name, class, policy, objects) in [
        ("shop", "safe", &*one, settings("shop")),
        ("db", "safe", &one, claim("db")),
        ("blog", "plain", &one, settings("blog")),
        ("cache", "safe", &pick("first", 3), settings("cache")),
        ("logs", "safe", ALL, settings("logs")),
        ("api", "shared", ALL, deployment("api")),
    ] {
        place(fleet, name, class, policy, &objects);
    }
    let text = cli(fleet, "plan --without member-1 -o wide");
    assert_has(
        &text,
        &[
            "1 of 3 clusters is unhealthy: the brake does not engage",
            "shop FailedOver member-1 to member-",
            "api FailedOver member-1 to the others in 1m member-2, member-3",
            "api Deployment api/app member-2 4 6",
            "db HasVolumes - none",
            "db: Cluster member-1 is unhealthy, but the app has persistent volumes",
            "blog NoFailover - none",
            "cache NoCandidate - member-2, member-3",
            "logs NotApplicable - member-2, member-3",
            "2 placements without any copy: blog, db",
        ],
    );
    let two = data(fleet, "plan shop --without member-1 --without member-2");
    let shop = &two["placements"][0];
    assert_eq!(
        [&shop["copies"], &shop["moves"][0]["inSeconds"]],
        [&json!(["member-3"]), &json!(300)]
    );
    let proposed = file(fleet, &class("plain", "failover: {}"));
    let changed = data(fleet, &format!("plan --without member-1 -f {proposed}"));
    assert_eq!(changed["withoutCopy"], json!(["db"]));
    assert_has(
        &try_cli(fleet, "plan --without mars").unwrap_err(),
        &["mars is not in the fleet"],
    );
    assert_has(
        &try_cli(fleet, "rebalance logs").unwrap_err(),
        &["only a PickN placement"],
    );
}

fn plan_shows_the_replicas_after_a_change(fleet: &Fleet) {
    assert_has(
        &cli(fleet, "plan api -o wide"),
        &["nothing changes on any cluster", "sum 12 12"],
    );
    let spec = "replicas: {clusters: [{labelSelector: {matchLabels: {first: 'yes'}}, weight: 4}, {labelSelector: {}}]}";
    let text = cli(
        fleet,
        &format!(
            "plan api -o wide -f {}",
            file(fleet, &class("shared", spec))
        ),
    );
    assert!(!text.contains("changed by overrides"), "{text}");
    assert_has(
        &text,
        &[
            "1. update member-1\n2. update member-2, member-3",
            "member-1 4 8",
            "member-2 4 2",
            "sum 12 12",
        ],
    );
}
