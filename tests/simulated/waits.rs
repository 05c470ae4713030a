//! Every wait names its cause at once, and one that can't succeed ends.

use windlass_tests::place::{App, NAMESPACE, config_map, has_all};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use crate::safety_settings::TENANT;

const API: &str = "apiVersion: placement.kubernetes-fleet.io/v1beta1";
const INGRESS: &str =
    "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: api, namespace: $NS},
    spec: {defaultBackend: {service: {name: api, port: {number: 80}}}}}";
/// No schema shows this mistake.
const INVALID: &str =
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: bad, namespace: $NS}, data: {'a b': c}}";

const LEASE_READER: [&str; 2] = [
    "{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: read-hub-lease, namespace: fleet-system},
      rules: [{apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [windlass-hub],
        verbs: [get, list, watch]}]}",
    "{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: dev, namespace: fleet-system},
      roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: read-hub-lease},
      subjects: [{kind: ServiceAccount, name: dev, namespace: watchful}]}",
];

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        what_needs_a_change_ends_the_wait,
        tenant_learns_that_no_cluster_matches,
        selector_without_clusters_is_named_without_a_wait,
        place_goes_on_if_a_script_brings_what_is_missing,
        what_may_end_by_itself_is_named_and_awaited,
        untracked_object_is_named_with_the_end_of_its_period,
        approval_is_named_with_a_command_that_works,
        failed_run_ends_the_wait_until_the_app_changes,
        place_refuses_what_exceeds_a_limit_before_it_writes,
        stopped_hub_is_named_and_its_last_status_ends_no_wait,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::joined("waits", &["member-1", "member-2"]);
    fleet.kubectl("hub", "label cluster member-1 env=staging");
    fleet.kubectl("hub", "label cluster member-2 env=prod");
    let (staging, prod) = (
        "name: staging, labelSelector: {matchLabels: {env: staging}}",
        "name: prod, labelSelector: {matchLabels: {env: prod}}",
    );
    for (name, task) in [("before", "beforeStageTasks"), ("after", "afterStageTasks")] {
        let stages = format!("[{{{staging}}}, {{{prod}, {task}: [{{type: Approval}}]}}]");
        let kind = "kind: ClusterStagedUpdateStrategy";
        fleet.apply(
            "hub",
            &format!("{{{API}, {kind}, metadata: {{name: {name}}}, spec: {{stages: {stages}}}}}"),
        );
    }
    for name in ["before", "after", "gone"] {
        fleet.apply(
            "hub",
            &class(name, &format!("autoRun: {{strategyName: {name}}}")),
        );
    }
    fleet
}

fn class(name: &str, spec: &str) -> String {
    let kind = "apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass";
    format!("{{{kind}, metadata: {{name: {name}}}, spec: {{{spec}}}}}")
}

/// Checks the exit code of a command, and its output.
#[track_caller]
fn expect(app: App<'_>, command: &str, code: u8, words: &[&str]) -> String {
    let output = app.run(&format!("{command} 2>&1; echo code $?")).unwrap();
    has_all(&output, &[&format!("code {code}\n")]);
    has_all(&output, words);
    output
}

/// The command that places a ConfigMap with this value, and these objects.
fn place(app: App<'_>, value: &str, objects: &[&str]) -> &'static str {
    app.write(&[&[NAMESPACE, &config_map("settings", value)], objects].concat());
    "windlass place $NS -f $NS.yaml"
}

/// A script that runs `step` as soon as `command` has printed `words`, and has the exit code of `command`.
fn in_parallel(command: &str, words: &str, step: &str) -> String {
    format!(
        "(set -o pipefail; {command} --timeout 90s 2>&1 | while read -r line; do echo \"$line\"
          case $line in *'{words}'*) {step} ;; esac; done)"
    )
}

fn what_needs_a_change_ends_the_wait(fleet: &Fleet) {
    let patch = format!(
        "{{{API}, kind: ClusterResourceOverride, metadata: {{name: patch}}, spec: {{placement: {{name: patched}},
          clusterResourceSelectors: [{{group: '', version: v1, kind: Namespace, name: patched}}],
          policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: []}},
          jsonPatchOverrides: [{{op: remove, path: /data/absent}}]}}]}}}}}}"
    );
    fleet.apply("hub", &patch);
    let frozen = App::new(fleet, "frozen");
    expect(frozen, place(frozen, "0", &[]), 0, &["is ready"]);
    let typo = "none matches env=stagin. The clusters have env: prod, staging. For each cluster's reason: windlass plan typo";
    let rows: [(&str, &[&str], &str, &str); 8] = [
        ("typo", &[], "--clusters env=stagin", typo),
        (
            "named",
            &[],
            "--cluster-names member-1,east",
            "east is not in the fleet",
        ),
        (
            "many",
            &[],
            "--number-of-clusters 3",
            "the fleet has only 2 clusters",
        ),
        (
            "classless",
            &[],
            "--class typo",
            "PlacementClass typo does not exist",
        ),
        ("lost", &[], "--class gone", "Strategy gone does not exist"),
        ("patched", &[], "", "/data/absent"),
        ("invalid", &[INVALID], "", "is invalid"),
        ("frozen", &[], "--max-unavailable 0", "maxUnavailable is 0"),
    ];
    // They run at the same time, because each takes some seconds.
    let commands = rows.map(|(name, objects, flags, _)| {
        let command = place(App::new(fleet, name), "1", objects).replace("$NS", name);
        format!(
            "({command} {flags} --timeout 90s; echo place $?; windlass wait {name} --timeout 9s; echo wait $?) \
             >{name}.log 2>&1 &"
        )
    });
    frozen.run(&format!("{} wait", commands.join(" "))).unwrap();
    for (name, .., cause) in rows {
        let output = frozen.run(&format!("cat {name}.log")).unwrap();
        let (placed, waited) = output.split_once("place 4").expect(&output);
        has_all(placed, &["is stalled", cause]);
        // Only `wait` expects that another step creates what is missing.
        let is_in_app = ["patched", "invalid", "frozen"].contains(&name);
        has_all(
            waited,
            &[cause, if is_in_app { "wait 4" } else { "wait 3" }],
        );
        // GitOps tools go on waiting.
        let reconciling = fleet.condition(&format!("crp {name}"), "Reconciling", "status");
        assert_eq!(reconciling, "True");
    }
    let fixed = App::new(fleet, "invalid");
    expect(
        fixed,
        &format!("{} --prune", place(fixed, "1", &[])),
        0,
        &["is ready"],
    );
    assert!(!fixed.status().contains("ChangeRequired"));
}

fn tenant_learns_that_no_cluster_matches(fleet: &Fleet) {
    let app = App::new(fleet, "team");
    app.select(&TENANT);
    app.wait();
    app.write(&[&config_map("settings", "1")]);
    let command = format!(
        "KUBECONFIG={} windlass place web -n team -f team.yaml --clusters stage=prod --timeout 90s",
        fleet.account_of("hub", "team", "dev").display()
    );
    expect(
        app,
        &command,
        4,
        &["No cluster has the label stage", "windlass plan team/web"],
    );
}

fn selector_without_clusters_is_named_without_a_wait(fleet: &Fleet) {
    let app = App::new(fleet, "hasty");
    for (flag, code) in [("--dry-run", 4), ("--no-wait", 0)] {
        let command = format!("{} --clusters env=prd {flag}", place(app, "1", &[]));
        expect(app, &command, code, &["none matches env=prd"]);
    }
}

fn place_goes_on_if_a_script_brings_what_is_missing(fleet: &Fleet) {
    let create = format!(
        "printf -- '---\\n{}' | kubectl apply -f -",
        class("late", "")
    );
    for (name, flags, cause, step) in [
        (
            "labelled",
            "--clusters tier=edge",
            "none matches",
            "kubectl label cluster member-1 tier=edge",
        ),
        ("classed", "--class late", "create it, or", &*create),
    ] {
        let app = App::new(fleet, name);
        let command = format!("{} {flags}", place(app, "1", &[]));
        expect(
            app,
            &in_parallel(&command, cause, step),
            0,
            &[cause, "is ready"],
        );
    }
}

fn what_may_end_by_itself_is_named_and_awaited(fleet: &Fleet) {
    let unknown = "{apiVersion: example.com/v1, kind: Site, metadata: {name: a, namespace: $NS}}";
    let depends = r#"--set 'metadata.annotations["windlass.dev/depends-on"]=db'"#;
    let rows: [(&str, &[&str], &str, &str); 3] = [
        (
            "manual",
            &[],
            "--strategy External",
            "Waiting for an update run",
        ),
        ("dependent", &[], depends, "ependency db does not exist"),
        ("early", &[unknown], "", "Site early/a"),
    ];
    for (name, objects, flags, cause) in rows {
        let app = App::new(fleet, name);
        app.run(&format!("{} {flags} --no-wait", place(app, "1", objects)))
            .unwrap();
        app.says(cause);
        assert!(!app.status().contains("ChangeRequired"), "{name}");
        let output = expect(app, "windlass wait $NS --timeout 3s", 3, &[]);
        // Once when the wait begins, and once when it ends.
        assert_eq!(output.matches(cause).count(), 2, "{output}");
    }
}

fn untracked_object_is_named_with_the_end_of_its_period(fleet: &Fleet) {
    let app = App::new(fleet, "orders");
    let period = "--set spec.strategy.rollingUpdate.unavailablePeriodSeconds=3600";
    expect(
        app,
        &format!("{} {period}", place(app, "1", &[INGRESS])),
        0,
        &[],
    );
    let cause = "the availability of some can't be tracked; the first is Ingress orders/api";
    let command = format!("{} --timeout 4s", place(app, "2", &[INGRESS]));
    let output = expect(
        app,
        &command,
        3,
        &["Waiting until 2", "0 of 2 clusters updated, 2 waiting."],
    );
    assert_eq!(output.matches(cause).count(), 2, "{output}");
    // A pipeline sets this variable for its waits.
    expect(app, "WINDLASS_TIMEOUT=5m windlass status $NS", 0, &[cause]);
}

fn approval_is_named_with_a_command_that_works(fleet: &Fleet) {
    const PRINTED: &str = "$(echo \"$line\" | grep -o 'windlass run approve [^ ]* prod')";
    for name in ["before", "after"] {
        let app = App::new(fleet, name);
        let command = format!("{} --class {name}", place(app, "1", &[]));
        let script = in_parallel(&command, "to approve: ", PRINTED);
        let hint = format!("to approve: windlass run approve {name}-0-");
        expect(app, &script, 0, &[&hint, "is ready"]);
    }
}

fn failed_run_ends_the_wait_until_the_app_changes(fleet: &Fleet) {
    let app = App::new(fleet, "staged");
    let start = |name: &str, strategy: &str| {
        let spec =
            format!("{{placementName: staged, stagedRolloutStrategyName: {strategy}, state: Run}}");
        let kind = "kind: ClusterStagedUpdateRun";
        fleet.apply(
            "hub",
            &format!("{{{API}, {kind}, metadata: {{name: {name}}}, spec: {spec}}}"),
        );
    };
    let send = |value| format!("{} --strategy External --no-wait", place(app, value, &[]));
    app.run(&send("1")).unwrap();
    app.says("Waiting for an update run");
    start("staged-1", "typo");
    expect(
        app,
        "windlass wait $NS --timeout 90s",
        4,
        &["Update run staged-1 has not rolled out", "typo"],
    );
    start("staged-2", "before");
    app.says("to approve");
    app.run("windlass run abort staged-2").unwrap();
    expect(
        app,
        "windlass wait $NS --timeout 90s",
        4,
        &["Update run staged-2 has not rolled out"],
    );
    let preview = "windlass place $NS -f $NS.yaml --dry-run";
    expect(app, preview, 4, &["Update run staged-2 has not rolled out"]);
    app.run(&send("2")).unwrap();
    expect(app, preview, 0, &[]);
    expect(
        app,
        "windlass wait $NS --timeout 7s",
        3,
        &["Waiting for an update run"],
    );
}

fn place_refuses_what_exceeds_a_limit_before_it_writes(fleet: &Fleet) {
    let app = App::new(fleet, "limits");
    let hook = |name: &str, event: &str, value: &str| {
        let annotations = format!("annotations: {{windlass.dev/hook: {event}}}, namespace:");
        config_map(name, value).replace("namespace:", &annotations)
    };
    let hooks =
        |count| Vec::from_iter((0..count).map(|it| hook(&format!("h{it}"), "pre-install", "")));
    let depends = |names: &str| {
        format!(r#"--set 'metadata.annotations["windlass.dev/depends-on"]="{names}"'"#)
    };
    let many = Vec::from_iter((0..33).map(|it| format!("d{it}"))).join(",");
    let large = "x".repeat(130 * 1024);
    for (objects, flags, why) in [
        (hooks(51), String::new(), "51 hooks, but at most 50"),
        (
            vec![hook("h", "pre-instal", "")],
            String::new(),
            "limits.yaml:6: ConfigMap limits/h: the annotation",
        ),
        (
            vec![hook("h", "pre-delete", &large)],
            String::new(),
            "at most 128 KiB",
        ),
        (Vec::new(), depends(&many), "at most 32 names"),
        (
            Vec::new(),
            depends("a/b/c"),
            "neither NAME nor NAMESPACE/NAME",
        ),
    ] {
        let command = place(
            app,
            "1",
            &Vec::from_iter(objects.iter().map(String::as_str)),
        );
        for mode in ["", "--print", "--dry-run"] {
            expect(app, &format!("{command} {flags} {mode}"), 1, &[why]);
        }
    }
    assert!(fleet.try_kubectl("hub", "get crp limits", None).is_err());
    let most = hooks(50);
    let command = place(app, "1", &Vec::from_iter(most.iter().map(String::as_str)));
    app.run(&format!("{command} --print")).unwrap();
}

fn stopped_hub_is_named_and_its_last_status_ends_no_wait(fleet: &mut Fleet) {
    let app = App::new(fleet, "stale");
    app.select(&[&format!(
        "{{{API}, kind: ResourceEnvelope, metadata: {{name: all, namespace: $NS}}, data: {{a: {INVALID}}}}}"
    )]);
    app.says("ChangeRequired");
    App::new(fleet, "steady").place(&[], "");
    let team = App::new(fleet, "watchful");
    team.select(&TENANT);
    team.write(&[&config_map("settings", "1")]);
    team.run("windlass place web -n $NS -f $NS.yaml").unwrap();
    fleet.kill_hub();
    let app = App::new(fleet, "stale");
    app.kubectl("hub", "delete resourceenvelope all");
    fleet.apply(
        "hub",
        "{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: windlass-hub, namespace: fleet-system},
          spec: {leaseDurationSeconds: 1, renewTime: '2020-01-01T00:00:00.000000Z'}}",
    );
    for (command, code) in [
        ("wait $NS --timeout 7s", 3),
        ("wait steady --timeout 2s", 3),
        ("wait steady --status-only --timeout 2s", 3),
        ("status $NS --watch --timeout 2s", 1),
    ] {
        let output = expect(app, &format!("windlass {command}"), code, &[]);
        assert_eq!(output.matches("No hub is running").count(), 1, "{output}");
    }
    let team = format!(
        "KUBECONFIG={} windlass wait watchful/web --timeout 2s",
        fleet.account_of("hub", "watchful", "dev").display()
    );
    expect(
        app,
        &team,
        0,
        &[
            "can't tell whether a hub runs",
            "Lease fleet-system/windlass-hub",
        ],
    );
    fleet.apply("hub", &app.text(&LEASE_READER));
    expect(app, &team, 3, &["No hub is running"]);
    fleet.start_hub();
    eventually("the fix is seen", || {
        !App::new(fleet, "stale").status().contains("ChangeRequired")
    });
    App::new(fleet, "steady").wait();
}
