//! Workloads whose ConfigMaps and Secrets change.

use windlass_tests::agents::Behaviour;
use windlass_tests::place::{App, NAMESPACE, config_map, has_all, workload};
use windlass_tests::{Fleet, Group, condition, eventually, fleets, scenarios};

use crate::deletions::agent::{Fixture, set_up_as};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const SETTING: &str = "windlass.dev/restart-on-config-change";
const ON: &str = r#"--set 'metadata.annotations["windlass.dev/restart-on-config-change"]=true'"#;
const OFF: &str = r#"--set 'metadata.annotations["windlass.dev/restart-on-config-change"]=false'"#;
const ENV: &str = "envFrom: [{configMapRef: {name: settings}}],";
const ONCE: &str = "restart once";

pub(crate) fn tests() -> Vec<Group> {
    let engine = scenarios! { || fleets::in_virtual_time::joined("config-changes", &MEMBERS);
        a_new_value_bakes_on_one_cluster_and_a_rollback_undoes_it,
        only_a_used_value_restarts_a_workload_and_that_is_no_drift,
        an_override_restarts_only_its_cluster,
        a_restart_waits_for_a_rejected_config_map,
        an_optional_object_restarts_even_a_broken_workload_when_it_comes_and_goes,
        a_return_to_an_earlier_image_does_not_bring_back_its_value,
        the_app_the_workload_or_the_object_turns_restarts_off,
        a_running_workload_gets_its_checksum_with_the_next_version,
        a_takeover_restarts_a_workload_once_and_is_not_refused_for_that,
        ignored_annotations_stop_no_restart,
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
        "--no-wait --set spec.strategy.rollingUpdate.unavailablePeriodSeconds=60",
    );
    app.says("Baking");
    assert_eq!(values(app), ["bad", "good"]);
    assert_eq!(changed(app, "deploy", &good), [true, false]);
    app.run("windlass rollback $NS").unwrap();
    eventually("the first cluster restarts again", || {
        templates(app, "deploy") == good
    });
    assert_eq!(values(app), ["good", "good"]);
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
    send("a: one, b: two", &set, "");
    assert_eq!(templates(app, "sts"), first);
    send("a: two, b: two", &set, "");
    assert_eq!(changed(app, "sts", &first), [true, true]);

    send(
        "a: two, b: two",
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
    app.place(&[&fixed("one"), &web], "");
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
    app.place(&[&web], "");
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

fn a_return_to_an_earlier_image_does_not_bring_back_its_value(fleet: &Fleet) {
    let app = App::new(fleet, "returned");
    place(app, "soup", "");
    let first = templates(app, "deploy");
    let broken = user("Deployment", ENV, "").replace("app:1", "crash-after-1:1");
    app.place(&[&config_map("settings", "soup"), &broken], "--no-wait");
    app.says("CrashLoop");
    place(app, "salad", "");
    assert_eq!(changed(app, "deploy", &first), [true, true]);
}

fn the_app_the_workload_or_the_object_turns_restarts_off(fleet: &Fleet) {
    let off = |object: String, is_off: bool| match is_off {
        true => object.replacen(
            "metadata: {",
            &format!("metadata: {{annotations: {{{SETTING}: 'false'}}, "),
            1,
        ),
        false => object,
    };
    for name in ["off-app", "off-workload", "off-object"] {
        let app = App::new(fleet, name);
        place(app, "one", "");
        let first = templates(app, "deploy");
        let settings = off(config_map("settings", "two"), name == "off-object");
        let web = off(user("Deployment", ENV, ""), name == "off-workload");
        app.place(&[&settings, &web], if name == "off-app" { OFF } else { "" });
        assert_eq!(values(app), ["two", "two"]);
        assert_eq!(templates(app, "deploy"), first, "{name}");
        place(app, "three", ON);
        assert_eq!(changed(app, "deploy", &first), [true, true], "{name}");
    }
}

/// An earlier release has left such a binding, and such a Pod template.
fn a_running_workload_gets_its_checksum_with_the_next_version(fleet: &mut Fleet) {
    let app = App::new(fleet, "later");
    place(app, "one", OFF);
    let mark =
        r#"{"spec":{"template":{"metadata":{"annotations":{"windlass.dev/config-restart":"a"}}}}}"#;
    app.kubectl(
        MEMBERS[0],
        &format!("patch deploy web --field-manager=work-api-agent --type=merge -p {mark}"),
    );
    let first = templates(app, "deploy");
    fleet.kubectl("hub", &format!("annotate crp later {SETTING}-"));
    fleet.kill_hub();
    fleet.start_hub();
    let app = App::new(fleet, "later");
    assert!(!place(app, "one", &format!("{ON} --dry-run")).contains(ONCE));
    place(app, "one", ON);
    assert_eq!(templates(app, "deploy"), first);

    let (settings, web) = (config_map("settings", "one"), user("Deployment", ENV, ""));
    let next = [NAMESPACE, &settings, &web, &config_map("unused", "one")];
    has_all(
        &app.try_place(&next, "--dry-run").unwrap(),
        &["Deployment later/web", ONCE, "member-1, member-2"],
    );
    app.try_place(&next, "").unwrap();
    assert_eq!(changed(app, "deploy", &first), [true, true]);
    assert!(!place(app, "two", "--dry-run --prune").contains(ONCE));
}

fn a_takeover_restarts_a_workload_once_and_is_not_refused_for_that(fleet: &Fleet) {
    for (name, flags) in [
        ("taken", ""),
        (
            "equal",
            "--set spec.strategy.applyStrategy.whenToTakeOver=IfNoDiff",
        ),
    ] {
        let app = App::new(fleet, name);
        let (settings, web) = (config_map("settings", "one"), user("Deployment", ENV, ""));
        for member in MEMBERS {
            fleet.apply(member, &app.text(&[NAMESPACE, &settings, &web]));
        }
        let first = templates(app, "deploy");
        has_all(
            &place(app, "one", &format!("{flags} --dry-run")),
            &[&format!("Deployment {name}/web"), "restarts Pods"],
        );
        place(app, "one", flags);
        assert_eq!(changed(app, "deploy", &first), [true, true]);
        app.run("windlass diff $NS --cluster member-1 --member-kubeconfig member-1.kubeconfig")
            .unwrap();
    }
}

fn ignored_annotations_stop_no_restart(fleet: &Fleet) {
    let app = App::new(fleet, "ignoring");
    let rule =
        "{group: apps, kind: Deployment, jsonPointers: [/spec/template/metadata/annotations]}";
    place(
        app,
        "one",
        &format!("--set 'spec.strategy.ignoreDifferences=[{rule}]'"),
    );
    let first = templates(app, "deploy");
    place(app, "two", "");
    assert_eq!(changed(app, "deploy", &first), [true, true]);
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
    agents.behave("agent-1", Behaviour::Silent);
    place(app, "two", "--no-wait");
    app.says("not reported by the agent");
    assert_eq!(template(), first);
    assert_ne!(condition(fleet, "pulled", "Available", "status"), "True");
    agents.behave("agent-1", Behaviour::Good);
    app.wait();
    let second = template();
    assert_ne!(second, first);
    place(app, "one", "");
    assert_eq!(template(), first);
    place(app, "three", OFF);
    assert_eq!(template(), first);
}
