//! The log says who has placed, approved, paused and rolled back, and outlives everything else.

use jiff::SignedDuration;
use serde_json::{Value, json};
use windlass_tests::manifests::{self, Placement};
use windlass_tests::place::{App, NAMESPACE, config_map, has_all};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios, time};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const STRATEGY: &str = "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateStrategy,
  metadata: {name: approved}, spec: {stages: [{name: canary, labelSelector: {matchLabels: {stage: canary}}},
  {name: prod, labelSelector: {matchLabels: {stage: prod}}, beforeStageTasks: [{type: Approval}]}]}}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        rollback_of_a_rolling_update_stays_in_the_history,
        approval_and_stages_outlive_their_run,
        restart_adds_only_what_has_happened_meanwhile after [rollback_of_a_rolling_update_stays_in_the_history],
        log_outlives_a_namespaced_placement after [rollback_of_a_rolling_update_stays_in_the_history],
        log_is_deleted_30_days_after_its_placement,
        refused_log_stops_no_rollout_and_catches_up,
        history_without_the_right_to_the_log_has_the_versions,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::joined("log", &MEMBERS);
    for (member, stage) in MEMBERS.into_iter().zip(["canary", "prod"]) {
        fleet.kubectl("hub", &format!("label cluster {member} stage={stage}"));
    }
    fleet.apply("hub", STRATEGY);
    fleet
}

/// The entries of a log, each with `hub`, `user` or `nobody`.
fn entries(fleet: &Fleet, log: &str) -> Vec<String> {
    let found = fleet.try_kubectl("hub", &format!("get {log} -o json"), None);
    let found: Value = serde_json::from_str(&found.unwrap_or_default()).unwrap_or_default();
    let line = |it: &Value| {
        let who = match (it["automatic"] == true, it["user"].is_string()) {
            (true, _) => "hub",
            (false, true) => "user",
            (false, false) => "nobody",
        };
        let late = if it["late"] == true { ", earlier" } else { "" };
        let reason = it["reason"].as_str().map(|it| format!(": {it}"));
        let message = it["message"].as_str().unwrap();
        format!("{who}{late}: {message}{}", reason.unwrap_or_default())
    };
    let all = found["spec"]["entries"].as_array().into_iter().flatten();
    all.map(line).collect()
}

fn until_last(fleet: &Fleet, log: &str, last: &str) {
    eventually(&format!("{log} ends with {last}"), || {
        entries(fleet, log)
            .last()
            .is_some_and(|it| it.contains(last))
    });
}

fn rollback_of_a_rolling_update_stays_in_the_history(fleet: &Fleet) {
    let (app, log) = (App::new(fleet, "pay"), "cplog pay");
    let at_once = "--set spec.strategy.rollingUpdate.maxUnavailable=2";
    app.place(&[&config_map("settings", "1")], at_once);
    until_last(fleet, log, "have version 0");
    app.place(&[&config_map("settings", "2")], at_once);
    until_last(fleet, log, "have version 1");
    app.run("windlass rollback $NS --reason slow").unwrap();
    until_last(fleet, log, "back on version 0");
    app.place(
        &[&config_map("settings", "3")],
        &format!("{at_once} --no-wait"),
    );
    until_last(fleet, log, "Placed version 2");
    app.run("windlass resume $NS --reason fixed").unwrap();
    until_last(fleet, log, "have version 2");
    assert_eq!(
        entries(fleet, log),
        [
            "user: Placed version 0",
            "hub: All clusters have version 0",
            "user: Placed version 1",
            "hub: All clusters have version 1",
            "user: Paused the placement, and rolled back to version 0: slow",
            "hub: All clusters are back on version 0",
            "user: Placed version 2",
            "user: Resumed the placement: fixed",
            "hub: All clusters have version 2",
        ]
    );
    let history = app.run("windlass history $NS").unwrap();
    let is_it = |it: &str| it.contains("(unverified)") && it.contains("rolled back to version 0");
    assert!(history.lines().any(is_it), "{history}");
    let json = app.run("windlass history $NS -o json").unwrap();
    let json: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(json["log"]["entries"][4]["action"], "RolledBack");
    assert_eq!(json["versions"][0]["index"], 0);
    for entry in json["log"]["entries"].as_array().unwrap() {
        let id = entry["id"].as_str().unwrap();
        assert_eq!(fleet.log().matches(id).count(), 1, "{entry}");
    }
}

fn approval_and_stages_outlive_their_run(fleet: &Fleet) {
    let (app, log) = (App::new(fleet, "shop"), "cplog shop");
    let class = manifests::class("shop", "autoRun: {strategyName: approved}");
    let placement = Placement::new("shop").class("shop");
    let placement = placement.fields("strategy: {type: External}").yaml();
    let objects = [NAMESPACE, &config_map("settings", "1"), &class, &placement];
    fleet.apply("hub", &app.text(&objects));
    until_last(fleet, log, "Stage canary");
    let run = fleet.get("hub", "csur", "{.items[0].metadata.name}");
    for command in ["stop", "resume", "approve"] {
        let command = format!("windlass run {command} {run}");
        eventually(&command, || app.run(&command).is_ok());
    }
    until_last(fleet, log, "succeeded");
    fleet.kubectl("hub", &format!("delete csur {run}"));
    let found = entries(fleet, log).into_iter();
    assert_eq!(
        Vec::from_iter(found.map(|it| it.replace(&run, "RUN"))),
        [
            "nobody: Placed version 0",
            "hub: Created run RUN to roll out version 0",
            "hub: Stage canary (1 cluster) has version 0",
            "user: Stopped run RUN",
            "user: Resumed run RUN",
            "user: Approved the start of stage prod for version 0",
            "hub: Stage prod (1 cluster) has version 0",
            "hub: Run RUN succeeded",
        ]
    );
}

fn restart_adds_only_what_has_happened_meanwhile(fleet: &mut Fleet) {
    let mut expected = entries(fleet, "cplog pay");
    fleet.kill_hub();
    let pause = "annotate --overwrite crp pay windlass.dev/pause=true windlass.dev/pause-by- windlass.dev/pause-reason-";
    fleet.kubectl("hub", pause);
    fleet.start_hub();
    until_last(fleet, "cplog pay", "Paused");
    expected.push("nobody, earlier: Paused the placement".to_owned());
    assert_eq!(entries(fleet, "cplog pay"), expected);
    let writes = fleet.settled(|line| line.contains("placementlogs"));
    assert!(
        matches!(&writes[..], [one] if one.ends_with(" 1")),
        "{writes:?}"
    );
}

fn log_outlives_a_namespaced_placement(fleet: &Fleet) {
    let (app, log) = (App::new(fleet, "pay"), "plog own -n pay");
    let placement = "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourcePlacement,
        metadata: {name: own, namespace: $NS}, spec: {policy: {placementType: PickFixed, clusterNames: [member-1]},
        resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: own}]}}";
    let manifests = app.text(&[NAMESPACE, &config_map("own", "1"), placement]);
    fleet.apply("hub", &manifests);
    until_last(fleet, log, "have version 0");
    fleet.kubectl("hub", "delete rp own -n pay");
    let unused = || fleet.get("hub", log, "{.spec.unusedSince}");
    eventually("the log is unused", || !unused().is_empty());
    until_last(fleet, log, "Deleted the placement");
    has_all(
        &app.run("windlass history pay/own").unwrap(),
        &[
            "pay/own was deleted",
            "Placed version 0",
            "Deleted the placement",
        ],
    );
    has_all(
        &app.run("windlass history pay/never").unwrap_err(),
        &["there is no ", "never"],
    );
    fleet.apply("hub", &manifests);
    until_last(fleet, log, "have version 0");
    let life = [
        "nobody: Placed version 0",
        "hub: All clusters have version 0",
    ];
    let expected = [&life[..], &["nobody: Deleted the placement"], &life].concat();
    assert_eq!(entries(fleet, log), expected);
    assert_eq!(unused(), "");
}

fn log_is_deleted_30_days_after_its_placement(fleet: &mut Fleet) {
    let month = SignedDuration::from_hours(30 * 24);
    let logs = [
        ("expired", -SignedDuration::from_hours(1)),
        ("expiring", SignedDuration::from_secs(30)),
        ("recent", SignedDuration::from_hours(24)),
    ];
    for (name, _) in logs {
        let log = format!("cplog {name}");
        App::new(fleet, name).place(&[], "");
        until_last(fleet, &log, "have version 0");
        fleet.kubectl("hub", &format!("delete crp {name}"));
        until_last(fleet, &log, "Deleted");
    }
    fleet.kill_hub();
    for (name, left) in logs {
        let patch = json!({"spec": {"unusedSince": time::now() - month + left}});
        fleet.kubectl(
            "hub",
            &format!("patch cplog {name} --type=merge -p {patch}"),
        );
    }
    fleet.start_hub();
    let exists = |name: &str| !entries(fleet, &format!("cplog {name}")).is_empty();
    eventually("the expired log is deleted", || !exists("expired"));
    assert!(exists("expiring"));
    eventually("the next log expires", || !exists("expiring"));
    assert!(exists("recent"));
}

fn refused_log_stops_no_rollout_and_catches_up(fleet: &mut Fleet) {
    let (app, log) = (App::new(fleet, "refused"), "cplog refused");
    app.place(&[&config_map("settings", "1")], "");
    until_last(fleet, log, "have version 0");
    let mut expected = entries(fleet, log);
    let only_read_logs = |rule: &mut Value| {
        if rule["resources"][0] == "clusterplacementlogs" {
            rule["verbs"] = json!(["list", "watch"]);
        }
    };
    fleet.with_rules("hub", "windlass-hub-write", only_read_logs, || {
        app.run("windlass pause $NS --reason lunch").unwrap();
        app.run("windlass resume $NS").unwrap();
        app.place(&[&config_map("settings", "2")], "");
        eventually("the hub warns", || {
            fleet.log().contains("can't write the placement's log")
        });
        assert_eq!(entries(fleet, log), expected);
    });
    until_last(fleet, log, "have version 1");
    let missed = [
        "user: Paused the placement: lunch",
        "user: Resumed the placement",
        "user: Placed version 1",
        "hub: All clusters have version 1",
    ];
    expected.extend(missed.map(str::to_owned));
    assert_eq!(entries(fleet, log), expected);
    for id in fleet.get("hub", log, "{.spec.entries[*].id}").split(' ') {
        assert_eq!(fleet.log().matches(id).count(), 1, "{id}");
    }
}

/// A role from before there were logs.
const READER: &str =
    "{apiVersion: v1, kind: ServiceAccount, metadata: {name: reader, namespace: fleet-system}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: reader},
 rules: [{apiGroups: [placement.kubernetes-fleet.io], resources: ['*'], verbs: [get, list]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: reader},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: reader},
 subjects: [{kind: ServiceAccount, name: reader, namespace: fleet-system}]}";

fn history_without_the_right_to_the_log_has_the_versions(fleet: &Fleet) {
    let app = App::new(fleet, "unread");
    app.place(&[], "--revision 3f2a9c1");
    fleet.apply("hub", READER);
    let kubeconfig = fleet.account("reader");
    let history = format!("windlass history $NS --kubeconfig {}", kubeconfig.display());
    has_all(
        &app.run(&history).unwrap(),
        &["3f2a9c1", "The log can't be shown", "clusterplacementlogs"],
    );
}
