//! What can only go forward stays with a note, and stops no way back.

use windlass_tests::manifests;
use windlass_tests::place::{App, NAMESPACE, config_map, crd, deployment, has_all};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const STRATEGY: &str = "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateStrategy,
    metadata: {name: staged}, spec: {stages: [{name: canary, labelSelector: {matchLabels: {stage: canary}}},
    {name: prod, labelSelector: {matchLabels: {stage: prod}}}]}}";
const VERSIONS: &str = "{.spec.versions[*].name} {.spec.versions[*].storage}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        definition_keeps_its_storage_version_on_every_way_back,
        failed_run_takes_back_all_but_the_storage_version,
        dropped_version_goes_when_it_is_no_longer_stored,
        claim_keeps_its_size_and_configuration_stays_immutable,
        object_that_refuses_a_rollback_stays_and_fails_the_next_version,
        cluster_that_is_not_back_yet_waits_for_the_rollback,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::joined("forward_only", &MEMBERS);
    for (member, stage) in MEMBERS.into_iter().zip(["canary", "prod"]) {
        fleet.kubectl("hub", &format!("label cluster {member} stage={stage}"));
    }
    fleet.apply("hub", STRATEGY);
    let class =
        "autoRun: {strategyName: staged, failureThreshold: {maxFailures: 0, onExceeded: Rollback}}";
    fleet.apply("hub", &manifests::class("staged", class));
    fleet
}

fn queues(app: App<'_>, versions: &[&str]) -> String {
    crd("Queue", &format!("{}.example.com", app.name), versions)
}

fn on_all(app: App<'_>, what: &str, path: &str) -> [String; 2] {
    MEMBERS.map(|it| app.on(it, &what.replace("$NS", app.name), path))
}

fn versions(app: App<'_>) -> [String; 2] {
    on_all(app, "crd queues.$NS.example.com", VERSIONS)
}

fn settings(app: App<'_>) -> [String; 2] {
    on_all(app, "cm settings", "{.data.key}")
}

fn status(app: App<'_>) -> String {
    app.run("windlass status $NS").unwrap_or_else(|it| it)
}

fn definition_keeps_its_storage_version_on_every_way_back(fleet: &Fleet) {
    let rollback = "windlass rollback $NS --wait --timeout 90s";
    for (name, flags, command) in [
        ("rolling", "", Some(rollback)),
        ("run", "--class staged", Some(rollback)),
        ("revert", "", None),
    ] {
        let app = App::new(fleet, name);
        let (old, new) = (queues(app, &["v1alpha1"]), queues(app, &["v1alpha1", "v1"]));
        let old = [NAMESPACE, &old, &config_map("settings", "1")];
        app.try_place(&old, flags).unwrap();
        app.place(&[&new, &config_map("settings", "2")], flags);
        let said = command.map_or_else(|| app.try_place(&old, ""), |it| app.run(it));
        let note = format!(
            "On member-1, member-2: CustomResourceDefinition queues.{name}.example.com keeps v1 as"
        );
        has_all(&said.unwrap(), &["warning", &note]);
        has_all(&status(app), &[&note]);
        assert_eq!(settings(app), ["1"; 2], "{name}");
        assert_eq!(versions(app), ["v1alpha1 v1 false true"; 2], "{name}");
        if command.is_none() {
            app.place(&[&new, &config_map("settings", "3")], "");
            assert!(!app.status().contains("ValuesKept"), "{}", app.status());
        }
    }
}

fn failed_run_takes_back_all_but_the_storage_version(fleet: &Fleet) {
    let app = App::new(fleet, "undo");
    app.place(
        &[&queues(app, &["v1alpha1"]), &config_map("settings", "1")],
        "--class staged",
    );
    let unknown =
        "{apiVersion: example.org/v1, kind: Unknown, metadata: {name: a, namespace: $NS}}";
    let new = queues(app, &["v1alpha1", "v1"]);
    app.place(&[&new, &config_map("settings", "2"), unknown], "--no-wait");
    app.says("keeps v1 as its storage version");
    fleet.wait_for_reason("crp undo", "RollbackComplete", "RolledBack");
    assert_eq!(settings(app), ["1"; 2]);
    assert_eq!(versions(app), ["v1alpha1 v1 false true", "v1alpha1 true"]);
}

fn dropped_version_goes_when_it_is_no_longer_stored(fleet: &Fleet) {
    let app = App::new(fleet, "dropped");
    for all in [&["v1alpha1"][..], &["v1alpha1", "v1"], &["v1"]] {
        app.place(&[&queues(app, all)], "");
    }
    has_all(
        &status(app),
        &["remove v1alpha1 from its status.storedVersions"],
    );
    assert_eq!(versions(app), ["v1alpha1 v1 false true"; 2]);
    let patch = r#"--subresource=status --type=merge -p {"status":{"storedVersions":["v1"]}}"#;
    for member in MEMBERS {
        app.kubectl(
            member,
            &format!("patch crd queues.dropped.example.com {patch}"),
        );
    }
    eventually("the version and its note are gone", || {
        versions(app) == ["v1 true"; 2] && !app.status().contains("ValuesKept")
    });
}

fn sealed(value: &str) -> String {
    config_map("sealed", value).replace(" data:", " immutable: true, data:")
}

fn claim_keeps_its_size_and_configuration_stays_immutable(fleet: &Fleet) {
    let app = App::new(fleet, "grown");
    let claim = |size: &str| {
        format!(
            "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data, namespace: $NS}},
            spec: {{accessModes: [ReadWriteOnce], volumeName: grown, resources: {{requests: {{storage: {size}}}}}}}}}"
        )
    };
    let size = || on_all(app, "pvc data", "{.spec.resources.requests.storage}");
    app.place(&[&claim("1Gi"), &config_map("sealed", "1")], "--no-wait");
    eventually("a cluster has the claim", || size() == ["1Gi"; 2]);
    for member in MEMBERS {
        app.kubectl(
            member,
            r#"patch pvc data --subresource=status --type=merge -p {"status":{"phase":"Bound"}}"#,
        );
    }
    app.place(&[&claim("2Gi"), &sealed("1")], "");
    let said = app
        .run("windlass rollback $NS --wait --timeout 90s")
        .unwrap();
    has_all(
        &said,
        &["ConfigMap grown/sealed", "PersistentVolumeClaim grown/data"],
    );
    assert_eq!(size(), ["2Gi"; 2]);
}

fn object_that_refuses_a_rollback_stays_and_fails_the_next_version(fleet: &Fleet) {
    let app = App::new(fleet, "refusing");
    let rule = "properties: {spec: {type: object, properties: {major: {type: integer,
        x-kubernetes-validations: [{rule: 'self >= oldSelf', message: no downgrade}]}}}}";
    let definition = queues(app, &["v1"])
        .replace("x-kubernetes-preserve-unknown-fields: true", rule)
        .replace("subresources: {status: {}},", "");
    let queue = |major: u8| {
        format!(
            "{{apiVersion: $NS.example.com/v1, kind: Queue, metadata: {{name: a, namespace: $NS}}, spec: {{major: {major}}}}}"
        )
    };
    let first = config_map("sealed", "1");
    app.place(
        &[&definition, &queue(1), &first, &config_map("settings", "1")],
        "",
    );
    app.place(
        &[
            &definition,
            &queue(2),
            &sealed("2"),
            &config_map("settings", "2"),
        ],
        "",
    );
    let said = app
        .run("windlass rollback $NS --wait --timeout 90s")
        .unwrap();
    has_all(
        &said,
        &[
            "is not rolled back",
            "ConfigMap refusing/sealed",
            "Queue refusing/a",
        ],
    );
    assert_eq!(settings(app), ["1"; 2]);
    assert_eq!(on_all(app, "cm sealed", "{.data.key}"), ["2"; 2]);

    app.place(
        &[
            &definition,
            &queue(1),
            &sealed("2"),
            &config_map("settings", "3"),
        ],
        "--no-wait",
    );
    app.run("windlass resume $NS").unwrap();
    app.says("not applied; the first is Queue refusing/a");
}

fn cluster_that_is_not_back_yet_waits_for_the_rollback(fleet: &Fleet) {
    let app = App::new(fleet, "behind");
    let web = |version: &str| {
        let text = deployment("web", "", "");
        text.replace("app: web", &format!("app: v{version}"))
    };
    app.place(&[&web("1")], "");
    app.place(&[&web("2")], "--allow-recreate");
    app.kubectl("hub", "annotate crp behind windlass.dev/allow-recreate-");
    app.run("windlass rollback $NS").unwrap();
    // A workload that can't go back is a failure.
    app.says("field is immutable");
    let said = status(app);
    has_all(&said, &["waits for the rollback"]);
    assert!(!said.contains("overrides"), "{said}");
}
