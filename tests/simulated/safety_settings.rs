//! Users learn at once if a class doesn't apply, or a run empties clusters.

use windlass_tests::place::{App, NAMESPACE, config_map, has_all};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const STRATEGY: &str = "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateStrategy,
    metadata: {name: pipeline}, spec: {stages: [{name: staging, labelSelector: {matchLabels: {env: staging}}},
    {name: prod, labelSelector: {matchLabels: {env: prod}}, beforeStageTasks: [{type: Approval}]}]}}";
/// The account `dev`, which may use only the placement API of its namespace.
pub(crate) const TENANT: [&str; 3] = [
    "{apiVersion: v1, kind: ServiceAccount, metadata: {name: dev, namespace: $NS}}",
    "{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: dev, namespace: $NS},
      rules: [{apiGroups: [placement.kubernetes-fleet.io], resources: ['*'], verbs: ['*']}]}",
    "{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: dev, namespace: $NS},
      roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: dev},
      subjects: [{kind: ServiceAccount, name: dev, namespace: $NS}]}",
];
const TYPE: &str = "{.spec.strategy.type}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        new_placement_waits_for_the_approval_of_its_class,
        class_applies_to_the_version_that_comes_with_it,
        place_warns_about_a_class_that_does_not_apply,
        tenant_who_may_not_read_the_class_gets_its_runs,
        summary_and_wait_name_each_part_that_does_not_apply,
        status_approval_and_history_name_the_clusters_that_a_run_empties,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::joined("safety-settings", &["member-1", "member-2"]);
    fleet.kubectl("hub", "label cluster member-1 env=staging");
    fleet.kubectl("hub", "label cluster member-2 env=prod");
    fleet.apply("hub", STRATEGY);
    for (name, spec) in [
        ("pipeline", "autoRun: {strategyName: pipeline}"),
        (
            "checked",
            "checks: [{name: up, prometheus: {url: 'http://127.0.0.1:1'}, query: up, min: '1'}]",
        ),
        ("lost", "autoRun: {strategyName: gone}"),
        ("mobile", "failover: {}"),
        ("divided", "replicas: {}"),
        (
            "broken",
            "windows: [{kind: Deny, from: '09:00', duration: 1h, timeZone: Nowhere}]",
        ),
    ] {
        let kind = "apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass";
        fleet.apply(
            "hub",
            &format!("{{{kind}, metadata: {{name: {name}}}, spec: {{{spec}}}}}"),
        );
    }
    fleet
}

fn place(app: App<'_>, value: &str, flags: &str) -> Result<String, String> {
    app.write(&[NAMESPACE, &config_map("settings", value)]);
    app.run(&format!(
        "windlass place $NS -f $NS.yaml --timeout 90s {flags}"
    ))
}

fn values(app: App<'_>) -> [String; 2] {
    ["member-1", "member-2"].map(|it| app.on(it, "cm settings", "{.data.key}"))
}

fn wait_for_approval_request(fleet: &Fleet, placement: &str) {
    eventually("production waits for its approval", || {
        fleet
            .condition(placement, "Ready", "message")
            .contains("Stage prod waits")
    });
}

fn new_placement_waits_for_the_approval_of_its_class(fleet: &Fleet) {
    let app = App::new(fleet, "gift");
    let printed = place(app, "1", "--class pipeline --print").unwrap();
    assert!(!printed.contains("warning"), "{printed}");
    has_all(
        &place(app, "1", "--class pipeline --dry-run").unwrap(),
        &["staging", "prod"],
    );
    place(app, "1", "--class pipeline --no-wait").unwrap();
    wait_for_approval_request(fleet, "crp gift");
    assert_eq!(values(app), ["1", ""]);
    place(app, "2", "--no-wait").unwrap();
    assert_ne!(fleet.get("hub", "crp gift", TYPE), "External");
}

fn class_applies_to_the_version_that_comes_with_it(fleet: &Fleet) {
    let app = App::new(fleet, "rolling");
    has_all(
        &place(app, "1", "--max-unavailable 2").unwrap(),
        &["created"],
    );
    let output = place(app, "2", "--class pipeline --no-wait").unwrap();
    assert!(!output.contains("warning"), "{output}");
    wait_for_approval_request(fleet, "crp rolling");
    assert_eq!(values(app), ["2", "1"]);
}

fn place_warns_about_a_class_that_does_not_apply(fleet: &Fleet) {
    let app = App::new(fleet, "early");
    let output = place(app, "1", "--class later --no-wait").unwrap();
    has_all(&output, &["created", "later does not exist"]);
    assert_eq!(values(app), ["", ""]);
    fleet.kubectl(
        "hub",
        "annotate crp early --overwrite windlass.dev/class=pipeline",
    );
    wait_for_approval_request(fleet, "crp early");
    assert_eq!(values(app), ["1", ""]);
    let output = place(app, "2", "--class mobile").unwrap();
    assert!(
        output.contains("its failover") && !output.contains("autoRun"),
        "{output}"
    );

    let output = place(App::new(fleet, "lost"), "1", "--class lost --no-wait").unwrap();
    has_all(&output, &["warning", "gone does not exist"]);
}

fn tenant_who_may_not_read_the_class_gets_its_runs(fleet: &Fleet) {
    let app = App::new(fleet, "team");
    app.select(&TENANT);
    app.wait();
    let account = fleet.account_of("hub", "team", "dev");
    let place = |name: &str, class: &str| {
        app.write(&[&config_map(name, class)]);
        let account = account.display();
        app.run(&format!("KUBECONFIG={account} windlass place {name} -n team -f team.yaml --class {class} --no-wait"))
    };
    has_all(&place("settings", "pipeline").unwrap(), &["created"]);
    wait_for_approval_request(fleet, "rp settings -n team");
    assert_eq!(values(app), ["pipeline", ""]);
    for outcome in ["created", "unchanged"] {
        has_all(
            &place("other", "mobile").unwrap(),
            &[outcome, "can't apply its failover"],
        );
    }
    assert_ne!(app.on("hub", "rp other", TYPE), "External");
    has_all(&place("other", "divided").unwrap(), &["configured"]);
    has_all(&place("other", "pipeline").unwrap(), &["configured"]);
    wait_for_approval_request(fleet, "rp other -n team");
    has_all(
        &place("third", "typo").unwrap(),
        &["created", "typo does not exist"],
    );
}

fn summary_and_wait_name_each_part_that_does_not_apply(fleet: &Fleet) {
    let app = App::new(fleet, "partial");
    place(app, "1", "").unwrap();
    let summary = || fleet.condition("crp partial", "Ready", "message");
    let plain = summary();
    for (class, words) in [
        ("checked", "which a rolling update can't measure"),
        ("mobile", "can't apply its failover"),
        ("divided", "windlass.dev/divide-replicas"),
        ("broken", "broken is invalid"),
        ("typo", "typo does not exist"),
    ] {
        fleet.kubectl(
            "hub",
            &format!("annotate crp partial --overwrite windlass.dev/class={class}"),
        );
        eventually(words, || summary().contains(words));
        let warnings = app
            .run("windlass wait partial --timeout 30s >/dev/null")
            .unwrap();
        assert_eq!(warnings.matches(words).count(), 1, "{warnings}");
    }
    fleet.kubectl("hub", "annotate crp partial windlass.dev/class-");
    eventually("the warning is gone", || summary() == plain);
}

fn status_approval_and_history_name_the_clusters_that_a_run_empties(fleet: &Fleet) {
    let app = App::new(fleet, "till");
    let start = |name: &str, state: &str| {
        let run = format!(
            "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateRun, metadata: {{name: {name}}},
              spec: {{placementName: till, stagedRolloutStrategyName: pipeline, state: {state}}}}}"
        );
        fleet.apply("hub", &run);
    };
    let request = |run: &str| {
        let read = || {
            fleet.get(
                "hub",
                &format!("careq {run}-before-prod"),
                "{.metadata.annotations}",
            )
        };
        eventually("the run asks for approval", || !read().is_empty());
        read()
    };
    let says = |command: &str, words: &str| {
        has_all(&app.run(&format!("windlass {command}")).unwrap(), &[words]);
    };
    place(app, "1", "--strategy External --no-wait").unwrap();
    app.says("Waiting for an update run");
    start("till-1", "Run");
    assert!(!request("till-1").contains("Removes"));
    says("run approve till-1", "No image changes");
    says("run watch till-1", "2 clusters updated");

    place(app, "1", "--clusters env=prod --prune --no-wait").unwrap();
    for command in ["wait till", "status till"] {
        says(
            command,
            "The next update run will remove the app from member-1",
        );
    }
    start("till-aborted", "Run");
    request("till-aborted");
    app.run("windlass run abort till-aborted").unwrap();
    fleet.wait_for_reason("csur till-aborted", "Succeeded", "UpdateRunFailed");
    let history = app.run("windlass history till -o wide").unwrap();
    assert!(!history.contains("the app from"), "{history}");
    start("till-2", "Initialize");
    app.says("Update run till-2 will remove the app from member-1");
    start("till-2", "Run");
    let announced = "Removes the app from 1 cluster: member-1";
    has_all(&request("till-2"), &[announced]);
    says("history till", announced);
    says("run approve till-2", announced);
    for command in ["run watch till-2", "history till"] {
        says(
            command,
            "0 clusters updated, 1 unchanged; the app was removed from 1 cluster: member-1",
        );
    }
    assert_eq!(values(app), ["", "1"]);
    eventually("the announcement is gone", || {
        !app.status().contains("will remove")
    });
}
