//! Pods that crash after their start, and Pods that block their StatefulSet.

use std::time::Duration;

use serde_json::json;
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
        rollback_brings_a_stateful_set_back,
        fix_replaces_each_crashing_pod_of_a_stateful_set,
        pause_names_a_cluster_whose_partition_keeps_a_broken_pod,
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

/// Creates a Pod of StatefulSet web, with the status of its container.
fn create_pod(app: App<'_>, container: &serde_json::Value) {
    let uid = app.on(MEMBER, "statefulset web", "{.metadata.uid}");
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": "pool", "containers": [{"name": "c", "image": GOOD}]},
        "metadata": {"name": "web-1", "namespace": app.name, "labels": {"app": "web", "controller-revision-hash": "earlier"},
            "ownerReferences": [{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "web", "uid": uid, "controller": true}]}});
    app.fleet.apply(MEMBER, &pod.to_string());
    let ready = if container["ready"] == true {
        "True"
    } else {
        "False"
    };
    let patch = json!({"status": {"phase": "Running", "containerStatuses": [container], "conditions": [{"type": "Ready", "status": ready}]}});
    let args = format!(
        "patch pod web-1 -n {} --subresource=status --type=merge --patch-file=/dev/stdin",
        app.name
    );
    app.fleet
        .try_kubectl(MEMBER, &args, Some(&patch.to_string()))
        .unwrap();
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
    let short = r#"{"status": {"availableReplicas": 1}}"#;
    let args =
        "patch statefulset web -n again --subresource=status --type=merge --patch-file=/dev/stdin";
    fleet.try_kubectl(MEMBER, args, Some(short)).unwrap();
    let broken = json!({"name": "c", "state": {"waiting": {"reason": "ErrImagePull"}}});
    let uid = || app.on(MEMBER, "pod web-1", "{.metadata.uid}");
    create_pod(app, &broken);
    eventually("the Pod is deleted", || uid().is_empty());
    create_pod(app, &broken);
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
