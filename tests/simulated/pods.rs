//! Pods that crash after their start, and Pods that block their StatefulSet.

use std::time::Duration;

use serde_json::{Value, json};
use windlass_tests::manifests::{Placement, class};
use windlass_tests::place::{App, NAMESPACE, config_map, has_all, workload};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios, time, within};

const MEMBER: &str = "member-1";
const GOOD: &str = "example/app:1";
const BROKEN: &str = "example/crash-after-1:2";
const NO_NODE: &str = "nodeSelector: {disk: none},";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        crash_loop_is_never_available_and_writes_no_status_even_across_a_restart,
        one_restart_delays_only_a_workload_without_other_pods,
        clean_exits_are_a_crash_loop_only_if_a_probe_causes_them,
        health_rule_judges_a_workload_without_its_crashing_pods,
        crashing_pod_is_no_available_replica_of_a_divided_workload,
        rollback_brings_a_stateful_set_back,
        fix_replaces_each_crashing_pod_of_a_stateful_set,
        pause_names_a_cluster_whose_partition_keeps_a_broken_pod,
        no_hold_hides_an_unavailable_cluster,
        report_diff_deletes_no_pod,
        on_delete_leaves_the_pod_to_the_user,
        pod_that_comes_back_is_not_deleted_again,
        status_has_the_command_if_the_right_to_delete_is_missing,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::joined("pods", &[MEMBER]);
    fleet.apply(
        MEMBER,
        "{apiVersion: v1, kind: Node, metadata: {name: pool}}",
    );
    fleet
}

fn summary(app: App<'_>) -> String {
    app.fleet
        .condition(&format!("crp {}", app.name), "Ready", "message")
}

fn until_summary_has(app: App<'_>, words: &str) {
    within(
        Duration::from_secs(180),
        &format!("the summary has {words}"),
        || summary(app).contains(words),
    );
}

fn available(app: App<'_>, field: &str) -> String {
    let path =
        format!("{{.status.placementStatuses[*].conditions[?(@.type==\"Available\")].{field}}}");
    app.fleet.get("hub", &format!("crp {}", app.name), &path)
}

fn until_available(app: App<'_>, status: &str) {
    within(
        Duration::from_secs(180),
        &format!("Available is {status}"),
        || available(app, "status") == status,
    );
}

fn assert_unchanged(seconds: u64, read: impl Fn() -> String) {
    let (before, period, start) = (read(), Duration::from_secs(seconds), time::monotonic());
    assert_ne!(before, "");
    within(period * 2, "the period ends", || {
        assert_eq!(read(), before);
        time::monotonic() - start >= period
    });
}

fn restart(fleet: &mut Fleet) {
    fleet.kill_hub();
    fleet.restart_agents();
    fleet.start_hub();
}

/// `what` is an object in the app's namespace, and may have flags.
fn patch(app: App<'_>, cluster: &str, what: &str, change: &Value) {
    let args = format!(
        "patch {what} -n {} --type=merge --patch-file=/dev/stdin",
        app.name
    );
    app.fleet
        .try_kubectl(cluster, &args, Some(&change.to_string()))
        .unwrap();
}

fn set_available_replicas(app: App<'_>, count: u32) {
    let change = json!({"status": {"availableReplicas": count}});
    patch(app, MEMBER, "statefulset web --subresource=status", &change);
}

/// Creates a Pod of the current template of StatefulSet web, with the status of its container.
fn create_pod(app: App<'_>, container: &Value) {
    let revision = app.on(MEMBER, "statefulset web", "{.status.updateRevision}");
    create_pod_of(app, &revision, container);
}

fn create_pod_of(app: App<'_>, revision: &str, container: &Value) {
    let uid = app.on(MEMBER, "statefulset web", "{.metadata.uid}");
    let pod = json!({"apiVersion": "v1", "kind": "Pod",
        "spec": {"nodeName": "pool", "containers": [{"name": "c", "image": GOOD, "livenessProbe": {"tcpSocket": {"port": 80}}}]},
        "metadata": {"name": "web-1", "namespace": app.name, "labels": {"app": "web", "controller-revision-hash": revision},
            "ownerReferences": [{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "web", "uid": uid, "controller": true}]}});
    app.fleet.apply(MEMBER, &pod.to_string());
    let ready = if container["ready"] == true {
        "True"
    } else {
        "False"
    };
    let change = json!({"status": {"phase": "Running", "containerStatuses": [container], "conditions": [{"type": "Ready", "status": ready}]}});
    patch(app, MEMBER, "pod web-1 --subresource=status", &change);
}

/// A container that exits with this code every five minutes, and has just started again.
fn restarted(code: i32) -> Value {
    let ago = |seconds| (time::now() - Duration::from_secs(seconds)).to_string();
    json!({"name": "c", "ready": true, "restartCount": 9, "state": {"running": {"startedAt": ago(0)}},
        "lastState": {"terminated": {"exitCode": code, "startedAt": ago(600), "finishedAt": ago(300)}}})
}

fn crash_loop_is_never_available_and_writes_no_status_even_across_a_restart(fleet: &mut Fleet) {
    for (kind, ready) in [
        ("Deployment", "readyReplicas"),
        ("StatefulSet", "readyReplicas"),
        ("DaemonSet", "numberReady"),
    ] {
        let name = kind.to_lowercase();
        let app = App::new(fleet, &name);
        app.select(&[&workload(kind, "web", "", "").replace(GOOD, "example/crash-after-25:1")]);
        until_available(app, "True");
        until_summary_has(app, "container \"c\" has crashed");
        until_summary_has(app, "keeps crashing");
        eventually("the Pod is ready again", || {
            app.on(
                MEMBER,
                &format!("{name} web"),
                &format!("{{.status.{ready}}}"),
            )
            .parse::<u32>()
            .is_ok_and(|it| it > 0)
        });
        let version =
            |fleet: &Fleet| fleet.get("hub", &format!("crp {name}"), "{.metadata.resourceVersion}");
        let before = version(fleet);
        restart(fleet);
        assert_unchanged(100, || version(fleet));
        assert_eq!(version(fleet), before);
        let app = App::new(fleet, &name);
        app.select(&[&workload(kind, "web", "", "")]);
        until_available(app, "True");
    }
}

fn one_restart_delays_only_a_workload_without_other_pods(fleet: &mut Fleet) {
    for (name, replicas) in [("alone", 1), ("many", 5)] {
        let app = App::new(fleet, name);
        app.select(&[&workload(
            "StatefulSet",
            "web",
            &format!("replicas: {replicas},"),
            "",
        )]);
        until_available(app, "True");
        let running = json!({"running": {"startedAt": time::now().to_string()}});
        create_pod(
            app,
            &json!({"name": "c", "ready": true, "restartCount": 1, "state": running}),
        );
        if replicas == 1 {
            until_available(app, "False");
            until_available(app, "True");
        }
        restart(fleet);
        let app = App::new(fleet, name);
        assert_eq!(available(app, "status"), "True");
        assert_unchanged(70, || available(app, "lastTransitionTime"));
    }
}

fn clean_exits_are_a_crash_loop_only_if_a_probe_causes_them(fleet: &Fleet) {
    for (name, probe_failures, cause, expected) in [
        ("worker", 1, "exits with code 0", "True"),
        ("server", 27, "fails the liveness probe", "False"),
    ] {
        let app = App::new(fleet, name);
        app.select(&[&workload("StatefulSet", "web", "replicas: 2,", "")]);
        until_available(app, "True");
        let mut waiting = restarted(0);
        waiting["ready"] = json!(false);
        waiting["restartCount"] = json!(8);
        waiting["state"] = json!({"waiting": {"reason": "CrashLoopBackOff"}});
        create_pod(app, &waiting);
        let uid = app.on(MEMBER, "pod web-1", "{.metadata.uid}");
        let event = json!({"apiVersion": "v1", "kind": "Event", "metadata": {"name": "probe", "namespace": name},
            "type": "Warning", "reason": "Unhealthy", "message": "Liveness probe failed: timeout", "count": probe_failures,
            "involvedObject": {"kind": "Pod", "namespace": name, "name": "web-1", "uid": uid, "fieldPath": "spec.containers{c}"}});
        fleet.apply(MEMBER, &event.to_string());
        set_available_replicas(app, 1);
        until_summary_has(app, cause);
        create_pod(app, &restarted(0));
        set_available_replicas(app, 2);
        until_available(app, expected);
        assert_unchanged(100, || available(app, "status"));
    }
}

/// Places a workload with a class that has this spec.
fn place_with_class(app: App<'_>, object: &str, spec: &str) {
    let placement = Placement::new(app.name).class(app.name).yaml();
    app.fleet.apply(
        "hub",
        &app.text(&[&class(app.name, spec), NAMESPACE, object, &placement]),
    );
    until_available(app, "True");
}

fn health_rule_judges_a_workload_without_its_crashing_pods(fleet: &Fleet) {
    let set = workload("StatefulSet", "web", "replicas: 3,", "");
    for (name, needed, expected) in [("quorum", 2, "True"), ("strict", 3, "False")] {
        let app = App::new(fleet, name);
        let rule = json!({"group": "apps", "kind": "StatefulSet", "current": format!("status.readyReplicas >= {needed}")});
        place_with_class(app, &set, &format!("healthRules: [{rule}]"));
        create_pod(app, &restarted(1));
        until_available(app, expected);
        assert_unchanged(70, || available(app, "status"));
    }
}

fn crashing_pod_is_no_available_replica_of_a_divided_workload(fleet: &Fleet) {
    let app = App::new(fleet, "divided");
    let deployment = workload("Deployment", "web", "replicas: 3,", "")
        .replace(GOOD, "example/crash-after-25:1")
        .replace(
            "$NS",
            "$NS, annotations: {windlass.dev/divide-replicas: 'true'}",
        );
    place_with_class(app, &deployment, "replicas: {clusters: [{weight: 1}]}");
    let path = "{.items[*].status.observedReplicas.divided[*].available}";
    let replicas = || fleet.get("hub", "clusterresourcebindings", path);
    until_summary_has(app, "keeps crashing");
    eventually("no replica is available", || replicas() == "0");
    // The Pods are ready twice in this time.
    assert_unchanged(100, replicas);
}

/// Places a good StatefulSet and then a broken one, and rolls back.
fn roll_back<'a>(fleet: &'a Fleet, name: &'a str) -> App<'a> {
    let app = App::new(fleet, name);
    app.place(&[&workload("StatefulSet", "web", "", "")], "");
    app.place(&[&workload("StatefulSet", "web", "", NO_NODE)], "--no-wait");
    until_summary_has(app, "can't be scheduled");
    app.run("windlass rollback $NS").unwrap();
    app
}

fn rollback_brings_a_stateful_set_back(fleet: &Fleet) {
    let app = roll_back(fleet, "shop");
    until_available(app, "True");
    assert_eq!(app.on(MEMBER, "pod web-0", "{.kind}"), "");
    eventually("the summary names no cluster", || {
        !summary(app).contains(MEMBER)
    });
}

fn fix_replaces_each_crashing_pod_of_a_stateful_set(fleet: &Fleet) {
    let (app, set) = (
        App::new(fleet, "fix"),
        workload("StatefulSet", "web", "replicas: 3,", ""),
    );
    app.select(&[&set.replace(GOOD, BROKEN)]);
    until_summary_has(app, "keeps crashing");
    eventually("the Pods are down", || {
        app.on(MEMBER, "statefulset web", "{.status.readyReplicas}")
            .is_empty()
    });
    fleet.apply("hub", &app.text(&[NAMESPACE, &set]));
    until_available(app, "True");
    has_all(
        &(fleet.log() + &fleet.agent_log()),
        &["deleted Pod fix/web-0", "deleted Pod fix/web-2"],
    );
}

/// A StatefulSet with this strategy whose Pod has no node when it gets a good template.
fn fix_with_strategy<'a>(fleet: &'a Fleet, name: &'a str, strategy: &str) -> App<'a> {
    let (app, spec) = (
        App::new(fleet, name),
        format!("updateStrategy: {strategy},"),
    );
    app.select(&[&workload("StatefulSet", "web", &spec, NO_NODE)]);
    until_summary_has(app, "can't be scheduled");
    app.select(&[&workload("StatefulSet", "web", &spec, "")]);
    assert_unchanged(70, || app.on(MEMBER, "pod web-0", "{.metadata.uid}"));
    app
}

fn pause_names_a_cluster_whose_partition_keeps_a_broken_pod(fleet: &Fleet) {
    let app = fix_with_strategy(fleet, "partition", "{rollingUpdate: {partition: 1}}");
    app.run("windlass pause $NS").unwrap();
    app.select(&[&config_map("later", "1")]);
    until_summary_has(app, "is paused");
    let problem = "Not available on member-1: StatefulSet partition/web: 0 of 1";
    assert!(summary(app).starts_with(problem), "{}", summary(app));
    app.says(problem);
}

fn no_hold_hides_an_unavailable_cluster(fleet: &Fleet) {
    fleet.apply(
        "hub",
        &class("freeze", "windows: [{kind: Deny, end: '2999-01-01'}]"),
    );
    let with_class =
        |name: &str| json!({"metadata": {"annotations": {"windlass.dev/class": name}}});
    let external = json!({"spec": {"strategy": {"type": "External", "rollingUpdate": null}}});
    for (name, hold, words) in [
        ("frozen", with_class("freeze"), "window"),
        ("classless", with_class("no-such-class"), "no-such-class"),
        ("staged", external, " run"),
    ] {
        let app = fix_with_strategy(fleet, name, "{rollingUpdate: {partition: 1}}");
        patch(app, "hub", &format!("crp {name}"), &hold);
        fleet.apply("hub", &app.text(&[&config_map("later", "1")]));
        until_summary_has(app, "1 waiting");
        has_all(&summary(app), &["Not available on member-1", words]);
    }
}

fn report_diff_deletes_no_pod(fleet: &Fleet) {
    let app = App::new(fleet, "compared");
    app.select(&[&workload("StatefulSet", "web", "", NO_NODE)]);
    until_summary_has(app, "can't be scheduled");
    let compare = json!({"spec": {"strategy": {"applyStrategy": {"type": "ReportDiff"}}}});
    patch(app, "hub", "crp compared", &compare);
    eventually("the differences are reported", || {
        fleet.condition(
            "crp compared",
            "ClusterResourcePlacementDiffReported",
            "status",
        ) == "True"
    });
    let fix = json!({"spec": {"template": {"spec": {"nodeSelector": null}}}});
    for cluster in ["hub", MEMBER] {
        patch(app, cluster, "statefulset web", &fix);
    }
    assert_unchanged(130, || app.on(MEMBER, "pod web-0", "{.metadata.uid}"));
}

fn on_delete_leaves_the_pod_to_the_user(fleet: &Fleet) {
    let app = fix_with_strategy(fleet, "manual", "{type: OnDelete}");
    has_all(
        &summary(app),
        &["OnDelete", "kubectl -n manual delete pod web-0"],
    );
}

fn pod_that_comes_back_is_not_deleted_again(fleet: &Fleet) {
    let app = App::new(fleet, "again");
    app.select(&[&workload("StatefulSet", "web", "replicas: 2,", "")]);
    until_available(app, "True");
    set_available_replicas(app, 1);
    let broken = json!({"name": "c", "state": {"waiting": {"reason": "ErrImagePull"}}});
    let uid = || app.on(MEMBER, "pod web-1", "{.metadata.uid}");
    create_pod_of(app, "earlier", &broken);
    eventually("the Pod is deleted", || uid().is_empty());
    create_pod_of(app, "earlier", &broken);
    until_summary_has(app, "comes back when it is deleted");
    assert_unchanged(70, uid);
}

fn status_has_the_command_if_the_right_to_delete_is_missing(fleet: &Fleet) {
    let role = match windlass_tests::is_pull() {
        true => "clusterrole windlass-agent",
        false => "clusterrole windlass-hub",
    };
    let rules = fleet
        .get(MEMBER, role, "{.rules}")
        .replace("\"delete\"", "\"get\"");
    let args = format!("patch {role} --type=merge --patch-file=/dev/stdin");
    fleet
        .try_kubectl(MEMBER, &args, Some(&format!("{{\"rules\": {rules}}}")))
        .unwrap();
    let app = roll_back(fleet, "limited");
    until_summary_has(app, "kubectl -n limited delete pod web-0");
    has_all(
        &app.status(),
        &["Blocked on member-1", "no right to delete", "is paused"],
    );
    app.kubectl(MEMBER, "delete pod web-0");
    until_available(app, "True");
}
