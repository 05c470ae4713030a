//! Workloads whose ConfigMaps and Secrets change, with and without `restart-on-config-change`.

use windlass_tests::agents::Behaviour;
use windlass_tests::place::{App, NAMESPACE, config_map, has_all, workload};
use windlass_tests::{Fleet, Group, condition, eventually, fleets, scenarios};

use crate::deletions::agent::{Fixture, set_up_as};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const SETTING: &str = "windlass.dev/restart-on-config-change";
const ON: &str = r#"--set 'metadata.annotations["windlass.dev/restart-on-config-change"]=true'"#;
const ENV: &str = "envFrom: [{configMapRef: {name: settings}}],";
const NOTICE: &str = "keep an old value";

pub(crate) fn tests() -> Vec<Group> {
    let engine = scenarios! { || fleets::in_virtual_time::joined("config-changes", &MEMBERS);
        a_new_value_bakes_on_one_cluster_and_a_rollback_undoes_it,
        only_a_used_value_restarts_a_workload_and_that_is_no_drift,
        an_override_restarts_only_its_cluster,
        a_restart_waits_for_a_rejected_config_map,
        an_optional_object_restarts_even_a_broken_workload_when_it_comes_and_goes,
        commands_name_old_values_until_a_revert_or_a_new_template,
        the_notice_ends_when_the_last_old_pod_is_replaced,
    };
    vec![engine.build()]
}

pub(crate) fn kubefleet_tests() -> Vec<Group> {
    let list = scenarios! { || set_up_as("config-changes-agent");
        kubefleets_agent_restarts_only_after_it_has_applied_the_value,
    };
    vec![list.build()]
}

fn user(kind: &str, container: &str, pod: &str) -> String {
    workload(kind, "web", "", pod).replace("{name: c,", &format!("{{name: c, {container}"))
}

/// Places the Deployment `web` with a value, and returns the output.
fn place(app: App<'_>, value: &str, flags: &str) -> String {
    let objects = [
        NAMESPACE,
        &config_map("settings", value),
        &user("Deployment", ENV, ""),
    ];
    app.try_place(&objects, flags).unwrap()
}

fn templates(app: App<'_>, kind: &str) -> [String; 2] {
    MEMBERS.map(|it| app.on(it, &format!("{kind} web"), "{.spec.template}"))
}

fn changed(app: App<'_>, kind: &str, before: &[String; 2]) -> [bool; 2] {
    let now = templates(app, kind);
    [0, 1].map(|it| now[it] != before[it])
}

fn values(app: App<'_>) -> [String; 2] {
    MEMBERS.map(|it| app.on(it, "cm settings", "{.data.key}"))
}

fn a_new_value_bakes_on_one_cluster_and_a_rollback_undoes_it(fleet: &Fleet) {
    let app = App::new(fleet, "tried");
    place(app, "good", "");
    let good = templates(app, "deploy");
    place(
        app,
        "bad",
        &format!("{ON} --no-wait --set spec.strategy.rollingUpdate.unavailablePeriodSeconds=60"),
    );
    app.says("Baking");
    assert_eq!(values(app), ["bad", "good"]);
    assert_eq!(changed(app, "deploy", &good), [true, false]);
    let bad = templates(app, "deploy");
    app.run("windlass rollback $NS").unwrap();
    eventually("the first cluster restarts again", || {
        changed(app, "deploy", &bad) == [true, false]
    });
    assert_eq!(values(app), ["good", "good"]);
    assert!(!app.status().contains(NOTICE));
}

fn only_a_used_value_restarts_a_workload_and_that_is_no_drift(fleet: &Fleet) {
    let app = App::new(fleet, "used");
    let volume = "volumes: [{name: v, secret: {secretName: s, items: [{key: a, path: a}]}}],";
    let set = user(
        "StatefulSet",
        "volumeMounts: [{name: v, mountPath: /v}],",
        volume,
    );
    let send = |data: &str, set: &str, flags: &str| {
        let secret = format!(
            "{{apiVersion: v1, kind: Secret, metadata: {{name: s, namespace: $NS}}, stringData: {{{data}}}}}"
        );
        app.place(&[&secret, set], flags);
    };
    send(
        "a: one, b: one",
        &set,
        "--set 'spec.strategy.applyStrategy={type: ServerSideApply, whenToApply: IfNotDrifted}'",
    );
    let first = templates(app, "sts");
    send("a: one, b: two", &set, ON);
    assert_eq!(templates(app, "sts"), first);
    send("a: two, b: two", &set, "");
    assert_eq!(changed(app, "sts", &first), [true, true]);

    let newer = templates(app, "sts").map(|it| it.replace("app:1", "app:2"));
    let set = set.replace("app:1", "app:2");
    send("a: three", &set, "");
    assert_eq!(
        templates(app, "sts"),
        newer,
        "a new image is restart enough"
    );
    let set = set.replace("selector:", "replicas: 2, selector:");
    send("a: four", &set, &ON.replace("true", "false"));
    assert_eq!(templates(app, "sts"), newer);
    assert!(!app.status().contains(NOTICE), "mounted files are updated");
    send(
        "a: four",
        &set,
        "--set spec.strategy.applyStrategy.type=ReportDiff",
    );
    assert!(
        !app.status().contains("diffedPlacements"),
        "{}",
        app.status()
    );
}

fn an_override_restarts_only_its_cluster(fleet: &Fleet) {
    let app = App::new(fleet, "overridden");
    app.select(&[&config_map("settings", "one"), &user("DaemonSet", ENV, "")]);
    app.wait();
    let first = templates(app, "ds");
    fleet.kubectl("hub", &format!("annotate crp overridden {SETTING}=true"));
    fleet.kubectl("hub", "label cluster member-2 special=true");
    let change = "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceOverride, metadata: {name: o, namespace: $NS},
        spec: {resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: settings}], policy: {overrideRules: [{
        clusterSelector: {clusterSelectorTerms: [{labelSelector: {matchLabels: {special: 'true'}}}]},
        jsonPatchOverrides: [{op: replace, path: /data/key, value: two}]}]}}}";
    fleet.apply("hub", &app.text(&[change]));
    app.wait();
    assert_eq!(changed(app, "ds", &first), [false, true]);
}

fn a_restart_waits_for_a_rejected_config_map(fleet: &Fleet) {
    let app = App::new(fleet, "rejected");
    let web = user("Deployment", ENV, "");
    let fixed = |value| config_map("settings", value).replace(" data:", " immutable: true, data:");
    app.place(&[&fixed("one"), &web], ON);
    let first = templates(app, "deploy");
    app.place(&[&fixed("two"), &web], "--no-wait");
    app.says("immutable");
    assert_eq!(templates(app, "deploy"), first);
    fleet.kubectl(
        "hub",
        "annotate crp rejected windlass.dev/allow-recreate=true",
    );
    eventually("both restart", || {
        changed(app, "deploy", &first) == [true, true]
    });
    assert_eq!(values(app), ["two", "two"]);
}

fn an_optional_object_restarts_even_a_broken_workload_when_it_comes_and_goes(fleet: &Fleet) {
    let app = App::new(fleet, "optional");
    let web = user(
        "Deployment",
        &ENV.replace("settings", "settings, optional: true"),
        "",
    );
    let settings = config_map("settings", "one");
    app.place(&[&web], ON);
    for objects in [&[&*web, &*settings][..], &[&*web]] {
        let before = templates(app, "deploy");
        app.place(objects, "--prune");
        assert_eq!(changed(app, "deploy", &before), [true, true]);
    }
    let broken = web.replace("app:1", "crash-after-1:1");
    app.place(&[&broken, &settings], "--no-wait --max-unavailable 2");
    app.says("CrashLoop");
    let before = templates(app, "deploy");
    app.place(&[&broken], "--no-wait --prune");
    eventually("both restart", || {
        changed(app, "deploy", &before) == [true, true]
    });
    assert_eq!(values(app), ["", ""]);
    fleet.kubectl("hub", "delete crp optional");
}

fn commands_name_old_values_until_a_revert_or_a_new_template(fleet: &Fleet) {
    let app = App::new(fleet, "named");
    let words = [
        NOTICE,
        "Deployment named/web (on member-1, member-2)",
        SETTING,
    ];
    assert!(!place(app, "good", "").contains(NOTICE));
    let first = templates(app, "deploy");
    assert!(!place(app, "bad", &format!("--dry-run {ON}")).contains(NOTICE));
    has_all(&place(app, "bad", "--dry-run"), &words);
    has_all(&place(app, "bad", ""), &words);
    for command in ["windlass status $NS", "windlass plan $NS"] {
        has_all(&app.run(command).unwrap(), &words);
    }
    has_all(
        &place(app, "good", "--dry-run"),
        &["unless this change restores"],
    );
    assert!(!place(app, "good", "").contains(NOTICE));
    place(app, "bad", "");
    has_all(&place(app, "bad", ON), &words);
    assert_eq!(templates(app, "deploy"), first);
    let restart = r#"patch deploy web --type=merge -p {"spec":{"template":{"metadata":{"annotations":{"restartedAt":"now"}}}}}"#;
    app.kubectl(MEMBERS[0], restart);
    app.says("Deployment named/web (on member-2)");
}

fn the_notice_ends_when_the_last_old_pod_is_replaced(fleet: &mut Fleet) {
    // Simulated workloads have no Pods, and their status doesn't follow these.
    let start = |app: App<'_>, pod: &str, year: u32| {
        let uid = app.on(MEMBERS[0], "sts web", "{.metadata.uid}");
        let manifest = format!(
            "{{apiVersion: v1, kind: Pod, metadata: {{name: {pod}, namespace: $NS, labels: {{app: web}}, ownerReferences:
              [{{apiVersion: apps/v1, kind: StatefulSet, name: web, controller: true, uid: {uid}}}]}}, spec: {{containers: [{{name: c, image: i}}]}}}}"
        );
        app.fleet.apply(MEMBERS[0], &app.text(&[&manifest]));
        let state =
            serde_json::json!({"running": {"startedAt": format!("{year}-01-01T00:00:00Z")}});
        let status =
            serde_json::json!({"status": {"containerStatuses": [{"name": "c", "state": state}]}});
        app.kubectl(
            MEMBERS[0],
            &format!("patch pod {pod} --subresource=status --type=merge -p {status}"),
        );
        app.kubectl(
            MEMBERS[0],
            &format!("annotate sts web {pod}-{year}=started"),
        );
    };
    let (app, web) = (App::new(fleet, "pods"), user("StatefulSet", ENV, ""));
    app.place(
        &[&config_map("settings", "one"), &web],
        "--cluster-names member-1",
    );
    start(app, "a", 2001);
    start(app, "b", 2002);
    app.place(&[&config_map("settings", "two"), &web], "");
    start(app, "a", 2003);
    fleet.kill_hub();
    fleet.start_hub();
    let app = App::new(fleet, "pods");
    app.place(
        &[
            &config_map("settings", "two"),
            &config_map("other", "one"),
            &web,
        ],
        "",
    );
    has_all(&app.status(), &[NOTICE]);
    start(app, "b", 2003);
    eventually("the notice ends", || !app.status().contains(NOTICE));
}

fn kubefleets_agent_restarts_only_after_it_has_applied_the_value(
    Fixture { agents, fleet }: &Fixture,
) {
    let app = App::new(fleet, "pulled");
    let works = "works -n fleet-member-agent-1";
    let template = || {
        fleet.get(
            "hub",
            works,
            "{.items[*].spec.workload.manifests[*].spec.template}",
        )
    };
    place(app, "one", "");
    let first = template();
    // As an earlier release has written it.
    for name in fleet
        .get("hub", works, "{.items[*].metadata.name}")
        .split(' ')
    {
        fleet.kubectl(
            "hub",
            &format!("annotate {works} {name} windlass.dev/used-config-"),
        );
    }
    has_all(&place(app, "two", ""), &[NOTICE, "Deployment pulled/web"]);
    assert!(!place(app, "one", "").contains(NOTICE));
    agents.behave("agent-1", Behaviour::Silent);
    place(app, "two", &format!("{ON} --no-wait"));
    app.says("not reported by the agent");
    assert_eq!(template(), first);
    assert_ne!(condition(fleet, "pulled", "Available", "status"), "True");
    agents.behave("agent-1", Behaviour::Good);
    app.wait();
    let second = template();
    assert_ne!(second, first);
    place(app, "one", "");
    let third = template();
    assert_ne!(third, second);
    place(app, "three", &ON.replace("true", "false"));
    assert_eq!(template(), third);
}
