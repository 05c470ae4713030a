//! With encryption at rest for Secrets only, etcd's files never have a placed value. Neither has anything that a team
//! can read.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::json;
use windlass_objects::fields::{decode_base64_text, encode_base64};
use windlass_tests::charts::{Chart, Helm, Web};
use windlass_tests::pages::examples;
use windlass_tests::place::{App, NAMESPACE, config_map, has_all};
use windlass_tests::programs::documents;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
/// Every value starts with this. It has 12 bytes, so its base64 starts every value's.
const MARK: &str = "marked-value";
/// A ConfigMap has this, which shows that the search works.
const PUBLIC: &str = "in-plain-sight";
const CHART: &str = r#"
{{- $old := (lookup "v1" "Secret" .Release.Namespace "db").data | default dict }}
apiVersion: v1
kind: Secret
metadata: {name: db}
data:
  password: {{ $old.password | default (print "marked" "-value-" (randAlphaNum 16) | b64enc) }}
  fixed: {{ print "marked" "-value-" .Chart.Version | b64enc }}
"#;
const OVERRIDE: &str = "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceOverride,
    metadata: {name: own, namespace: $NS}, spec: {resourceSelectors: [{group: '', version: v1, kind: Secret, name: db}],
    policy: {overrideRules: [{clusterSelector: {clusterSelectorTerms: []}, jsonPatchOverrides: [
    {op: add, path: /stringData/own, value: 'marked-value-${MEMBER-CLUSTER-NAME}'}]}]}}}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up; values_are_only_in_secrets_through_a_change_a_rollback_and_a_removal, };
    vec![list.build()]
}

struct Bed {
    fleet: Fleet,
    /// They serve the chart for as long as they live.
    _repository: (Helm, Web),
}

fn set_up() -> Bed {
    let (helm, web) = (Helm::new("secret-values"), Web::start());
    std::fs::create_dir_all(helm.path("charts")).unwrap();
    web.serve("/charts", &helm.path("charts"));
    for version in ["1.0.0", "2.0.0"] {
        helm.pack(
            "charts",
            &Chart::new("db", version).file("templates/a.yaml", CHART),
        );
    }
    helm.index("charts");
    let key = json!({"name": "a", "secret": encode_base64(&"k".repeat(32))});
    let encryption = json!({"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration",
        "resources": [{"resources": ["secrets"], "providers": [{"secretbox": {"keys": [key]}}]}]});
    std::fs::write(helm.path("encryption.json"), encryption.to_string()).unwrap();
    let flag = format!(
        "--encryption-provider-config={}",
        helm.path("encryption.json").display()
    );
    let fleet = Fleet::real_with(
        "secret-values",
        2,
        &[("WINDLASS_FLAGS_KUBE_APISERVER", &flag)],
    );
    let mut fleet = fleets::install_crds(fleet);
    fleet.start_hub_with(&[&format!("--helm-binary={}", Helm::binary().display())]);
    fleet.join(MEMBERS[0]);
    fleet.join_pull(MEMBERS[1], &[]);
    fleet.kubectl("hub", "label memberclusters --all stage=prod");
    let repository = json!({"apiVersion": "addons.windlass.dev/v1alpha1", "kind": "AddonRepository",
        "metadata": {"name": "charts"}, "spec": {"url": format!("{}/charts", web.url())}});
    fleet.apply("hub", &repository.to_string());
    set_up_team(&fleet);
    Bed {
        fleet,
        _repository: (helm, web),
    }
}

/// The team has the rights of its guide, and `team.kubeconfig`.
fn set_up_team(fleet: &Fleet) {
    let app = App::new(fleet, "blue");
    for example in &examples("guides/set-up-a-team.md")[..2] {
        app.run(&format!(
            "set -e\n{}",
            example.script.replace(" /tmp/", " ./")
        ))
        .unwrap();
    }
    let mut config = documents(&std::fs::read_to_string(fleet.kubeconfig("hub")).unwrap());
    config[0]["users"][0]["user"]["as"] = json!("alice");
    config[0]["users"][0]["user"]["as-groups"] = json!(["blue"]);
    std::fs::write(fleet.kubeconfig("team"), config[0].to_string()).unwrap();
    eventually("the Role is in force", || {
        as_team(app, "kubectl auth can-i create rp -n blue").is_ok()
    });
}

fn as_team(app: App<'_>, command: &str) -> Result<String, String> {
    app.run(&format!("export KUBECONFIG=team.kubeconfig; {command}"))
}

fn secret(name: &str, version: usize) -> String {
    format!(
        "{{apiVersion: v1, kind: Secret, metadata: {{name: {name}, namespace: $NS}}, stringData: {{password: {MARK}-{version}}}}}"
    )
}

fn values(app: App<'_>, name: &str, key: &str) -> [String; 2] {
    let path = format!("{{.data.{key}}}");
    MEMBERS.map(|it| decode_base64_text(&app.on(it, &format!("secret {name}"), &path)).unwrap())
}

/// Places a version in every way. Returns what the commands have printed, and the Works, which etcd has compressed.
fn place_all(fleet: &Fleet, version: usize) -> String {
    let db = secret("db", version);
    let mut printed = String::new();
    let files = [NAMESPACE, &db, OVERRIDE, &config_map("public", PUBLIC)];
    printed += &App::new(fleet, "files").try_place(&files, "").unwrap();
    let large = config_map("large", &"x".repeat(30_000));
    let git = App::new(fleet, "git");
    git.write(&[NAMESPACE, &db, &large]);
    printed += &git
        .run("windlass place $NS -f $NS.yaml --print | kubectl apply -f - && windlass wait $NS")
        .unwrap();
    let selected = App::new(fleet, "selected");
    selected.select(&[&db]);
    selected.wait();
    let addon = json!({"apiVersion": "addons.windlass.dev/v1alpha1", "kind": "Addon", "metadata": {"name": "chart"},
        "spec": {"chart": {"repository": "charts", "name": "db", "version": format!("{version}.0.0")},
            "namespace": "chart", "placement": {"inline": {}}}});
    fleet.apply("hub", &addon.to_string());
    printed += &App::new(fleet, "chart")
        .run("windlass wait addon/chart")
        .unwrap();
    printed + &place_as_team(App::new(fleet, "blue"), version) + &fleet.objects_in_works()
}

/// The team places a Secret of its own, and selects one that it may not read.
fn place_as_team(app: App<'_>, version: usize) -> String {
    let placement = "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourcePlacement,
        metadata: {name: others, namespace: $NS}, spec: {resourceSelectors: [{group: '', version: v1, kind: Secret}]}}";
    app.fleet
        .apply("hub", &app.text(&[&secret("admins-only", version)]));
    app.write(&[placement]);
    as_team(app, "kubectl apply -f blue.yaml").unwrap();
    app.run("windlass wait others -n blue").unwrap();
    app.write(&[&secret("db", version), OVERRIDE]);
    let place = "windlass place quiz -n blue -f blue.yaml";
    as_team(
        app,
        &format!("{place} --dry-run -o wide && {place} && {place} && windlass wait quiz -n blue"),
    )
    .unwrap()
}

fn read_as_team(app: App<'_>) -> String {
    for command in [
        "get secret admins-only",
        "get secrets",
        "delete secret admins-only --dry-run=server",
    ] {
        has_all(
            &as_team(app, &format!("kubectl -n blue {command}")).unwrap_err(),
            &["Forbidden"],
        );
    }
    let kinds = "kubectl api-resources --namespaced --api-group placement.kubernetes-fleet.io -o name | paste -sd,";
    let objects = as_team(app, &format!("kubectl get -n blue -o json $({kinds})")).unwrap();
    let views = "for app in quiz others; do windlass history $app -n blue; windlass diff $app 0 1 -n blue; done; true";
    let views = as_team(app, views).unwrap();
    has_all(&objects, &["admins-only", "secret-value:"]);
    has_all(
        &views,
        &[
            "v1.Secret.blue.admins-only",
            "v1.Secret.blue.db",
            "*** (after)",
        ],
    );
    objects + &views + &compare_as_team(app)
}

/// Without overrides, only the values keep the team from comparing an app with the clusters.
fn compare_as_team(app: App<'_>) -> String {
    app.write(&[&secret("compared", 1)]);
    as_team(app, "windlass place plain -n blue -f blue.yaml").unwrap();
    let diff = "windlass diff plain -n blue --member-kubeconfig '{cluster}.kubeconfig'";
    let shown = as_team(app, diff).unwrap_or_else(|it| it);
    has_all(&shown, &["you may not get their Secret"]);
    assert!(!shown.contains("@@"), "{shown}");
    shown
}

/// The value as text, and as base64 at each of the three offsets.
fn spellings(value: &str) -> Vec<String> {
    let shifted = (0..3).map(|at| encode_base64(&value[at..at + 9]));
    Vec::from_iter(shifted.chain([value.to_owned()]))
}

/// Those of the texts that are in a file below a folder.
fn search(folder: &Path, texts: &[String]) -> BTreeSet<String> {
    let mut grep = std::process::Command::new("grep");
    grep.args(["-rahoF", &texts.join("\n")]).arg(folder);
    let found = String::from_utf8(windlass_tests::programs::output(grep).stdout).unwrap();
    found.lines().map(str::to_owned).collect()
}

fn values_are_only_in_secrets_through_a_change_a_rollback_and_a_removal(bed: &Bed) {
    let fleet = &bed.fleet;
    let apps = [
        ("files", "files"),
        ("git", "git"),
        ("selected", "selected"),
        ("blue", "blue/quiz"),
    ];
    let (chart, team) = (App::new(fleet, "chart"), App::new(fleet, "blue"));
    let mut shown = place_all(fleet, 1) + &place_all(fleet, 2) + &read_as_team(team);
    let generated = values(chart, "db", "password");
    assert!(generated[0].starts_with(MARK) && generated[0] != generated[1]);
    assert_eq!(
        values(team, "db", "own"),
        MEMBERS.map(|it| format!("{MARK}-{it}"))
    );
    for (namespace, name) in apps {
        let app = App::new(fleet, namespace);
        assert_eq!(
            values(app, "db", "password"),
            ["marked-value-2"; 2],
            "{name}"
        );
        shown += &app
            .run(&format!(
                "windlass rollback {name} --wait && windlass status {name}"
            ))
            .unwrap();
        assert_eq!(
            values(app, "db", "password"),
            ["marked-value-1"; 2],
            "{name}"
        );
    }
    shown += &chart.run("windlass rollback addon/chart --wait").unwrap();
    assert_eq!(values(chart, "db", "fixed"), ["marked-value-1.0.0"; 2]);
    assert_eq!(values(chart, "db", "password"), generated);
    for name in apps
        .map(|it| it.1)
        .into_iter()
        .chain(["blue/others", "blue/plain", "addon/chart"])
    {
        shown += &chart.run(&format!("windlass remove {name} --yes")).unwrap();
    }
    let prune = "windlass place git -f git.yaml --print | kubectl delete --ignore-not-found -f -";
    shown += &chart.run(prune).unwrap();
    eventually("no Secret with placed values is left", || {
        let left = fleet.get(
            "hub",
            "secrets -A -l windlass.dev/values-for",
            "{..metadata.name}",
        );
        println!("left: {left}");
        left.is_empty()
    });

    shown += &[
        fleet.log(),
        fleet.agent_log(),
        fleet.metrics(),
        fleet.kubectl("hub", "get events -A -o json"),
    ]
    .concat();
    let mut texts = spellings(MARK);
    assert_eq!(texts.iter().find(|it| shown.contains(*it)), None, "{shown}");
    texts.push(PUBLIC.to_owned());
    let etcd = fleet.kubeconfig("hub").with_file_name("data");
    assert_eq!(search(&etcd, &texts), [PUBLIC.to_owned()].into());
}
