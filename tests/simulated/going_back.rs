//! A rollback undoes the change: what it removes, which version it chooses, and when it gives way to a fix.

mod progress;

use windlass_tests::checks::{FakePrometheus, Sample};
use windlass_tests::manifests::{self, Placement};
use windlass_tests::place::{App, NAMESPACE, config_map, crd, deployment, has_all};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const API: &str = "apiVersion: placement.kubernetes-fleet.io/v1beta1";
const EXTERNAL: &str = "strategy: {type: External}";
const ROLLING: &str = "strategy: {rollingUpdate: {maxUnavailable: 1, unavailablePeriodSeconds: 1}}";
const DENY_ALL: &str = "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny-all, namespace: $NS},
    spec: {podSelector: {}, policyTypes: [Ingress]}}";
const PURGE: &str = "{apiVersion: batch/v1, kind: CronJob, metadata: {name: purge, namespace: $NS}, spec: {schedule: '0 3 * * *',
    jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: 'example/purge:2'}]}}}}}}";
const CLAIM: &str =
    "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: $NS},
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, volumeName: disk}}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        rollback_removes_what_the_bad_version_added_except_data,
        run_removes_an_object_that_an_even_earlier_version_had,
        rollback_removes_what_an_override_has_let_in,
        rollback_passes_over_a_version_that_no_cluster_ran,
        lagging_cluster_gets_the_target_only_with_to,
        run_skips_a_lagging_cluster,
        fix_takes_over_from_a_rollback_that_cannot_start,
        rolling_update_names_the_fix_and_takes_it_after_a_resume,
        definition_that_a_rollback_leaves_holds_nothing_else_back,
        rollback_removes_definitions_and_namespaces_only_where_they_are_empty,
        leftovers_of_an_earlier_release_stay_until_the_next_version,
        first_run_does_not_go_back_to_a_version_with_only_a_hook,
        rollback_goes_further_after_its_target_was_applied_again,
        progress::rolling_rollback_is_counted_and_awaited,
        progress::rollback_run_counts_the_clusters_that_are_back,
        progress::wait_never_takes_a_rollback_for_the_success_of_a_version,
        progress::aborted_rollback_is_a_failure,
        progress::aborted_run_counts_back_and_is_no_success,
        progress::rollback_of_an_override_in_a_namespace_is_counted,
        progress::rollback_that_fails_or_is_slow_fails_its_wait,
        progress::run_of_an_earlier_index_counts_towards_that_index,
        progress::pause_is_one_series_and_no_lag,
        progress::unreachable_cluster_keeps_a_rollback_open,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::joined("going_back", &MEMBERS);
    for (member, stage) in MEMBERS.into_iter().zip(["canary", "prod"]) {
        fleet.kubectl("hub", &format!("label cluster {member} stage={stage}"));
        fleet.apply(
            member,
            "{apiVersion: v1, kind: Node, metadata: {name: pool}}",
        );
    }
    for (name, tasks) in [("plain", ""), ("approved", "{type: Approval}")] {
        let strategy = format!(
            "{{{API}, kind: ClusterStagedUpdateStrategy, metadata: {{name: {name}}}, spec: {{stages: [
              {{name: canary, labelSelector: {{matchLabels: {{stage: canary}}}}}},
              {{name: prod, labelSelector: {{matchLabels: {{stage: prod}}}}, beforeStageTasks: [{tasks}]}}]}}}}"
        );
        fleet.apply("hub", &strategy);
    }
    fleet
}

fn apply(app: App<'_>, object: &str) {
    app.fleet.apply("hub", &app.text(&[NAMESPACE, object]));
}

fn push(app: App<'_>, version: &str) {
    apply(app, &config_map("settings", version));
}

/// Places the app's Namespace, with a class of its own.
fn place(app: App<'_>, class: &str, strategy: &str) {
    apply(app, &manifests::class(app.name, class));
    apply(
        app,
        &Placement::new(app.name)
            .class(app.name)
            .fields(strategy)
            .yaml(),
    );
}

fn until_on(app: App<'_>, what: &str, path: &str, expected: [&str; 2]) {
    eventually(
        &format!("{}: {path} of {what} is {expected:?}", app.name),
        || MEMBERS.map(|it| app.on(it, what, path)) == expected,
    );
}

fn until_versions(app: App<'_>, expected: [&str; 2]) {
    until_on(app, "cm settings", "{.data.key}", expected);
}

fn until_indexes(app: App<'_>, expected: &str) {
    let path = "{.status.placementStatuses[*].observedResourceIndex}";
    eventually(&format!("{} has the indexes {expected}", app.name), || {
        app.on("hub", &format!("crp {}", app.name), path) == expected
    });
}

fn until_gone(app: App<'_>, what: &str) {
    until_on(app, what, "{.kind}", [""; 2]);
}

fn rollback_removes_what_the_bad_version_added_except_data(fleet: &Fleet) {
    let app = App::new(fleet, "shop");
    app.place(&[&config_map("settings", "1")], "");
    let at_once = "--no-wait --set spec.strategy.rollingUpdate.maxUnavailable=2";
    app.place(
        &[&config_map("settings", "2"), DENY_ALL, PURGE, CLAIM],
        at_once,
    );
    until_indexes(app, "1 1");
    until_on(app, "cronjob purge", "{.kind}", ["CronJob"; 2]);
    until_on(
        app,
        "networkpolicy deny-all",
        "{.kind}",
        ["NetworkPolicy"; 2],
    );
    app.run("windlass rollback $NS").unwrap();
    until_versions(app, ["1"; 2]);
    until_gone(app, "networkpolicy deny-all");
    until_gone(app, "cronjob purge");
    app.says("Data stays without its app: PersistentVolumeClaim shop/data");
    until_on(app, "pvc data", "{.metadata.name}", ["data"; 2]);
}

fn run_removes_an_object_that_an_even_earlier_version_had(fleet: &Fleet) {
    let app = App::new(fleet, "again");
    apply(app, DENY_ALL);
    push(app, "1");
    place(app, "autoRun: {strategyName: plain}", EXTERNAL);
    until_indexes(app, "0 0");
    app.kubectl("hub", "delete networkpolicy deny-all");
    until_indexes(app, "1 1");
    apply(app, DENY_ALL);
    until_indexes(app, "2 2");
    // The last version is a revert, so the one before it counts as rejected.
    app.run("windlass rollback $NS --to 1").unwrap();
    until_gone(app, "networkpolicy deny-all");
}

fn rollback_removes_what_an_override_has_let_in(fleet: &Fleet) {
    let app = App::new(fleet, "spared");
    let leave_out_of = |stages: &str| {
        format!(
            "{{{API}, kind: ResourceOverride, metadata: {{name: o, namespace: $NS}}, spec: {{
              resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: settings}}],
              policy: {{overrideRules: [{{overrideType: Delete, clusterSelector: {{clusterSelectorTerms: [
                {{labelSelector: {{matchExpressions: [{{key: stage, operator: In, values: [{stages}]}}]}}}}]}}}}]}}}}}}"
        )
    };
    app.select(&[&config_map("settings", "1"), &leave_out_of("canary, prod")]);
    app.wait();
    apply(app, &leave_out_of("prod"));
    until_versions(app, ["1", ""]);
    app.wait();
    app.run("windlass rollback $NS").unwrap();
    until_gone(app, "cm settings");
}

fn rollback_passes_over_a_version_that_no_cluster_ran(fleet: &Fleet) {
    let app = App::new(fleet, "draft");
    app.place(&[&config_map("settings", "0")], "");
    app.run("windlass pause $NS").unwrap();
    for version in ["1", "2"] {
        app.place(&[&config_map("settings", version)], "--no-wait");
        eventually("the version has a snapshot", || app.index() == version);
    }
    app.run("windlass resume $NS").unwrap();
    until_indexes(app, "2 2");
    app.place(&[&config_map("settings", "3")], "");
    for expected in ["2 2", "0 0"] {
        app.run("windlass rollback $NS --wait").unwrap();
        until_indexes(app, expected);
    }
}

fn lagging_cluster_gets_the_target_only_with_to(fleet: &Fleet) {
    let app = App::new(fleet, "lagging");
    push(app, "0");
    place(app, "windows: []", ROLLING);
    app.wait();
    let freeze = "windows: [{kind: Deny, start: '2000-01-01', end: '2100-01-01',
        clusterSelector: {matchLabels: {stage: prod}}}]";
    place(app, freeze, ROLLING);
    for version in ["1", "2"] {
        push(app, version);
        until_indexes(app, &format!("{version} 0"));
    }
    app.run("windlass rollback $NS").unwrap();
    until_indexes(app, "1 0");
    // No cluster waits for the freeze, so its end would change none.
    assert_eq!(fleet.condition("crp lagging", "WindowOpen", "status"), "");
    app.run("windlass rollback $NS --to 1").unwrap();
    fleet.wait_for_reason("crp lagging", "WindowOpen", "WindowClosed");
    place(app, "windows: []", ROLLING);
    until_versions(app, ["1"; 2]);
}

fn run_skips_a_lagging_cluster(fleet: &Fleet) {
    let app = App::new(fleet, "skipped");
    push(app, "0");
    apply(app, &Placement::new(app.name).fields(EXTERNAL).yaml());
    for (version, strategy) in [("0", "plain"), ("1", "approved"), ("2", "approved")] {
        push(app, version);
        let run = format!(
            "{{{API}, kind: ClusterStagedUpdateRun, metadata: {{name: skipped-{version}}},
              spec: {{placementName: $NS, stagedRolloutStrategyName: {strategy}, state: Run}}}}"
        );
        apply(app, &run);
        until_indexes(app, &format!("{version} 0"));
    }
    let output = app.run("windlass rollback $NS").unwrap();
    let run = output
        .split_whitespace()
        .find(|it| it.contains("-rollback-"));
    let summary = fleet.wait_for_reason(
        &format!("csur {}", run.unwrap()),
        "Succeeded",
        "UpdateRunSucceeded",
    );
    assert_eq!(summary, "1 cluster updated, 1 skipped");
    until_versions(app, ["1", "0"]);
}

/// Version 1 of a workload. Its Pods need a node with a label that is named like the app.
fn push_first_image(app: App<'_>) {
    for member in MEMBERS {
        app.fleet
            .kubectl(member, &format!("label node pool {}=old", app.name));
    }
    apply(app, &deployment("web", "", "nodeSelector: {$NS: old},"));
}

fn push_image(app: App<'_>, tag: &str) {
    apply(
        app,
        &deployment("web", "", "").replace("app:1", &format!("app:{tag}")),
    );
}

fn until_image(app: App<'_>, tag: &str) {
    let path = "{.spec.template.spec.containers[0].image}";
    until_on(
        app,
        "deploy web",
        path,
        [format!("example/app:{tag}").as_str(); 2],
    );
}

fn fix_takes_over_from_a_rollback_that_cannot_start(fleet: &Fleet) {
    let prometheus = FakePrometheus::start();
    for (name, on_new_version) in [("finish", "Finish"), ("replace", "Replace")] {
        let (app, url) = (App::new(fleet, name), prometheus.url());
        let class = format!(
            "autoRun: {{strategyName: plain, onNewVersion: {on_new_version}, failureThreshold: {{maxFailures: 0, onExceeded: Rollback}}}},
             checks: [{{name: errors, stages: [canary], prometheus: {{url: '{url}'}}, query: {name}, max: '0.01', interval: 1s}}]"
        );
        prometheus.script(name, &[Sample::Value("0")]);
        push_first_image(app);
        place(app, &class, EXTERNAL);
        until_image(app, "1");
        app.wait();
        fleet.kubectl(MEMBERS[0], &format!("label node pool {name}-"));
        prometheus.script(name, &[Sample::Value("1")]);
        push_image(app, "2");
        app.says("takes its clusters back");
        prometheus.script(name, &[Sample::Value("0")]);
        let start = windlass_tests::time::monotonic();
        push_image(app, "3");
        let mut limit = 20;
        if on_new_version == "Finish" {
            limit += 30;
            app.says("A newer version waits");
            has_all(
                &app.run("windlass status $NS").unwrap(),
                &["A newer version waits: version 2", "to start it"],
            );
        }
        until_image(app, "3");
        assert!((windlass_tests::time::monotonic() - start).as_secs() < limit);
    }
}

fn rolling_update_names_the_fix_and_takes_it_after_a_resume(fleet: &Fleet) {
    let app = App::new(fleet, "rolling");
    push_first_image(app);
    app.select(&[]);
    app.wait();
    push_image(app, "2");
    until_image(app, "2");
    app.wait();
    for member in MEMBERS {
        fleet.kubectl(member, "label node pool rolling-");
    }
    app.run("windlass rollback $NS").unwrap();
    app.says("Blocked on");
    push_image(app, "3");
    app.says("A newer version waits: version 2");
    app.run("windlass resume $NS").unwrap();
    until_image(app, "3");
}

fn definition_that_a_rollback_leaves_holds_nothing_else_back(fleet: &Fleet) {
    let app = App::new(fleet, "defined");
    app.place(&[&config_map("settings", "1")], "");
    let definition = crd("Widget", "example.com", &["v1"]);
    app.place(&[&config_map("settings", "2"), &definition, PURGE], "");
    for member in MEMBERS {
        fleet.apply(member, "{apiVersion: example.com/v1, kind: Widget, metadata: {name: theirs, namespace: defined}}");
    }
    app.run("windlass rollback $NS").unwrap();
    until_gone(app, "cronjob purge");
    until_on(app, "widget theirs", "{.kind}", ["Widget"; 2]);
}

fn leftovers_of_an_earlier_release_stay_until_the_next_version(fleet: &Fleet) {
    let app = App::new(fleet, "upgraded");
    let annotate = |text: &str| fleet.kubectl("hub", &format!("annotate {text}"));
    app.place(&[&config_map("settings", "1")], "");
    app.place(&[&config_map("settings", "2"), DENY_ALL], "");
    // Protection keeps the object until the bindings look like those of that release.
    annotate("crp upgraded windlass.dev/deletion-protection=all");
    app.run("windlass rollback $NS").unwrap();
    until_indexes(app, "0 0");
    app.says("which is protected");
    let names = fleet.get(
        "hub",
        "clusterresourcebindings",
        "{.items[*].metadata.name}",
    );
    for name in names.split(' ').filter(|it| it.starts_with(app.name)) {
        annotate(&format!(
            "clusterresourcebinding {name} windlass.dev/available-digests-"
        ));
    }
    annotate("crp upgraded windlass.dev/deletion-protection-");
    app.says("deny-all, which stays because");
    app.place(&[&config_map("settings", "3")], "--no-wait --prune");
    app.run("windlass resume $NS").unwrap();
    until_gone(app, "networkpolicy deny-all");
}

fn first_run_does_not_go_back_to_a_version_with_only_a_hook(fleet: &Fleet) {
    let app = App::new(fleet, "hooked");
    let hook = "{apiVersion: batch/v1, kind: Job, metadata: {name: migrate, namespace: $NS, annotations: {windlass.dev/hook: pre-install}},
        spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: 'example/app:1'}]}}}}";
    apply(
        app,
        &format!(
            "{{{API}, kind: ResourceEnvelope, metadata: {{name: hooks, namespace: $NS}}, data: {{job: {hook}}}}}"
        ),
    );
    push(app, "1");
    place(
        app,
        "autoRun: {strategyName: approved, onNewVersion: Replace}",
        EXTERNAL,
    );
    until_versions(app, ["1", ""]);
    push_image(app, "1");
    until_on(app, "deploy web", "{.kind}", ["Deployment", ""]);
    let runs = fleet.get("hub", "csur", "{.items[*].metadata.name}");
    let run = runs
        .split(' ')
        .find(|it| it.starts_with("hooked-1-"))
        .unwrap();
    app.run(&format!("windlass run abort {run}")).unwrap();
    fleet.wait_for_reason(&format!("csur {run}"), "RolledBack", "NothingToGoBackTo");
}

fn rollback_goes_further_after_its_target_was_applied_again(fleet: &Fleet) {
    let app = App::new(fleet, "further");
    for version in ["0", "1", "2"] {
        app.place(&[&config_map("settings", version)], "");
    }
    app.run("windlass rollback $NS").unwrap();
    until_indexes(app, "1 1");
    app.place(&[&config_map("settings", "1")], "--no-wait");
    until_indexes(app, "3 3");
    fleet.wait_for_reason("crp further", "RollbackComplete", "OnLatestVersion");
    app.run("windlass rollback $NS").unwrap();
    until_versions(app, ["0"; 2]);
}

fn rollback_removes_definitions_and_namespaces_only_where_they_are_empty(fleet: &Fleet) {
    let app = App::new(fleet, "grown");
    app.place(&[&config_map("settings", "1")], "");
    let inside = |name: &str| config_map(name, "1").replace("$NS", "annex");
    let (definition, namespace) = (
        crd("Gadget", "example.com", &["v1"]),
        manifests::namespace("annex"),
    );
    app.place(
        &[
            &config_map("settings", "2"),
            &definition,
            &namespace,
            &inside("ours"),
        ],
        "",
    );
    fleet.apply(MEMBERS[1], &inside("theirs"));
    app.run("windlass rollback $NS").unwrap();
    until_gone(app, "crd gadgets.example.com");
    until_on(app, "namespace annex", "{.kind}", ["", "Namespace"]);
}
