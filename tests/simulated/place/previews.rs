//! Previews of an app's own files.

use serde_json::Value;
use windlass_tests::place::{App, NAMESPACE, config_map, crd, deployment, has_all};
use windlass_tests::{Fleet, is_pull};

use super::exists;

fn secret(password: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Secret, metadata: {{name: db, namespace: $NS}}, stringData: {{password: {password}}}}}"
    )
}

/// Nobody can tell the preview which objects a cluster with an agent has.
fn adds(objects: &str) -> String {
    let verb = if is_pull() { "add or take over" } else { "add" };
    format!("{verb} {objects}")
}

pub(super) fn objects_and_overrides_are_previewed_without_a_placement_in_the_files(fleet: &Fleet) {
    let (app, web) = (
        App::new(fleet, "reviewed"),
        deployment("web", "minReadySeconds: 1,", ""),
    );
    let service = "{apiVersion: v1, kind: Service, metadata: {name: web, namespace: $NS}, spec: {ports: [{port: 80}]}}";
    let all = [
        NAMESPACE,
        &web,
        service,
        &secret("first"),
        &config_map("a", "1"),
    ];
    app.select(&all[1..]);
    app.wait();
    app.write(&all);
    assert_eq!(
        app.run("windlass plan -f $NS.yaml").unwrap(),
        "No placement would change.\n"
    );

    let next = deployment("web", "", "").replace("app:1", "app:2");
    app.write(&[&next, service, &secret("second")]);
    let text = app.run("windlass plan -f $NS.yaml").unwrap();
    has_all(
        &text,
        &[
            "1. update member-",
            "change Deployment reviewed/web",
            "+      - image: example/app:2",
            "-  minReadySeconds: 1",
            "change Secret",
        ],
    );
    for hidden in [
        "second",
        "c2Vjb25k",
        "Zmlyc3Q",
        "change Service",
        "DELETIONS",
    ] {
        assert!(!text.contains(hidden), "{text}");
    }
    has_all(
        &app.run("windlass plan -f $NS.yaml --prune").unwrap(),
        &["drop ConfigMap reviewed/a", "DELETIONS"],
    );

    app.write(&["{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceOverride, metadata: {name: a, namespace: $NS},
        spec: {placement: {name: $NS}, resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: a}],
        policy: {overrideRules: [{clusterSelector: {clusterSelectorTerms: [{labelSelector: {matchLabels: {env: prod}}}]},
        jsonPatchOverrides: [{op: replace, path: /data/key, value: prod}]}]}}}"]);
    let plan: Value =
        serde_json::from_str(&app.run("windlass plan -f $NS.yaml -o json").unwrap()).unwrap();
    assert_eq!(plan["changes"].as_array().unwrap().len(), 1, "{plan}");
    assert_eq!(
        plan["changes"][0]["clusters"],
        serde_json::json!(["member-1"])
    );
    has_all(
        plan["changes"][0]["objects"][0]["diff"].as_str().unwrap(),
        &["+  key: prod"],
    );
    assert_eq!(
        (
            app.index(),
            app.on("hub", "deploy web", "{.spec.minReadySeconds}")
        ),
        ("0".into(), "1".into())
    );
}

pub(super) fn new_clusters_are_grouped_by_their_overrides(fleet: &Fleet) {
    let app = App::new(fleet, "grouped");
    let preview = |path: &str, value: &str| {
        let scaled = format!(
            "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceOverride,
              metadata: {{name: scaled, namespace: $NS}},
              spec: {{resourceSelectors: [{{group: apps, version: v1, kind: Deployment, name: web}}],
              policy: {{overrideRules: [{{jsonPatchOverrides: [{{op: replace, path: {path}, value: {value}}}],
                clusterSelector: {{clusterSelectorTerms: [{{labelSelector: {{matchLabels: {{env: prod}}}}}}]}}}}]}}}}}}"
        );
        let objects = [NAMESPACE, &deployment("web", "replicas: 1,", ""), &scaled];
        app.try_place(&objects, "--dry-run")
    };
    has_all(
        &preview("/spec/replicas", "3").unwrap(),
        &[
            &format!(
                "on member-1:\n  {}, with override grouped/scaled\n",
                adds("2 objects")
            ),
            &format!("on member-2:\n  {}\n", adds("2 objects")),
        ],
    );
    has_all(
        &preview("/spec/replica", "3").unwrap_err(),
        &["did you mean /spec/replicas?"],
    );
    has_all(
        &preview("/spec/replicas", "'${MEMBER-CLUSTER-LABEL-KEY-absent}'").unwrap_err(),
        &["of the app's files, Deployment grouped/web, overrideRules[0]"],
    );
    let json = app.run("windlass place $NS -f $NS.yaml --dry-run -o json 2>/dev/null");
    let plan: Value = serde_json::from_str(&json.unwrap_err()).unwrap();
    let variants = plan["decided"]["variants"].as_array().unwrap();
    assert!(variants.iter().any(|it| it["error"].is_string()), "{plan}");
}

pub(super) fn manifests_follow_the_short_preview(fleet: &Fleet) {
    let app = App::new(fleet, "shown");
    app.place(&[&config_map("a", "1")], "--clusters env=prod");
    for (flags, is_wide) in [("", false), ("-o wide", true)] {
        let text = app
            .run(&format!("windlass plan $NS --manifests {flags}"))
            .unwrap();
        has_all(
            &text,
            &["\nMANIFESTS\non member-1:\n---\n", "kind: ConfigMap"],
        );
        assert_eq!(text.contains("STATUS AT THE END"), is_wide, "{text}");
    }
}

pub(super) fn new_namespace_and_kind_are_previewed(fleet: &Fleet) {
    let app = App::new(fleet, "unborn");
    app.write(&[
        NAMESPACE,
        &deployment("web", "", ""),
        "{apiVersion: v1, kind: ServiceAccount, metadata: {name: operator, namespace: $NS}}",
        &crd("Egg", "unborn.example.com", &["v1"]),
        "{apiVersion: unborn.example.com/v1, kind: Egg, metadata: {name: a, namespace: $NS}}",
        "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacement, metadata: {name: $NS},
          spec: {resourceSelectors: [{group: '', version: v1, kind: Namespace, name: $NS}]}}",
    ]);
    let text = app.run("windlass plan -f $NS.yaml").unwrap();
    has_all(
        &text,
        &[
            "would be new",
            "Egg unborn/a",
            &adds("4 objects"),
            "eggs.unborn.example.com",
            "belongs to the app, but is not selected",
        ],
    );
    assert!(!exists(fleet, "hub", "ns unborn"));
}

pub(super) fn dry_run_shows_changes_and_deletions_as_a_comment(fleet: &Fleet) {
    let app = App::new(fleet, "comment");
    let first = [
        NAMESPACE,
        &deployment("web", "", ""),
        &secret("first"),
        &config_map("a", "1"),
    ];
    has_all(
        &app.try_place(&first, "--dry-run").unwrap(),
        &["would be new", &adds("4 objects")],
    );
    assert!(!exists(fleet, "hub", "crp comment"));
    app.try_place(&first, "").unwrap();
    let next = [NAMESPACE, &secret("second"), &config_map("a", "``` @all")];
    let text = app.try_place(&next, "--dry-run -o markdown").unwrap();
    has_all(
        &text,
        &[
            "### ClusterResourcePlacement `comment`",
            "Objects would change on 2 clusters.",
            "- delete `Deployment comment/web` on `member-1, member-2`",
            "````diff\n# ConfigMap comment/a\n",
            "- change `Secret comment/db`",
        ],
    );
    assert!(
        !text.contains("second") && !text.contains("first"),
        "{text}"
    );
    let printed = "windlass place $NS -f $NS.yaml --print --set spec.strategy.rollingUpdate.unavailablePeriodSeconds=1 2>/dev/null";
    assert_eq!(
        app.run(&format!("{printed} | windlass plan -f - -o markdown"))
            .unwrap(),
        text
    );
    let of_files = app.run("windlass plan $NS -f $NS.yaml").unwrap();
    has_all(
        &of_files,
        &["change ConfigMap comment/a", "change Secret comment/db"],
    );
    assert_eq!(app.index(), "0");
}
