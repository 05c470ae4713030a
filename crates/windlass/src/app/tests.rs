mod folders;
mod kept;
mod mistakes;

use std::path::PathBuf;

use serde_json::{Value, json};
use windlass_files::located::LocatedManifest;
use windlass_files::yaml;
use windlass_objects::ObjectId;
use windlass_plan::selection::rules::ApiFilter;

use super::kept::{KeptFlags, NamespaceFlags};
use super::labels::parse_selector;
use super::objects::{AppObjects, ManifestFiles};
use super::placement::RequestedApp;

const A: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n";

/// Reads a folder with these files. Returns the objects' names.
fn read(case: &str, files: &[(&str, &str)], flags: &NamespaceFlags) -> Result<Vec<String>, String> {
    let asked = RequestedApp {
        name: Some("web"),
        namespace: None,
    };
    let objects = read_app(case, files, asked, flags)?.objects;
    Ok(objects
        .iter()
        .map(|it| ObjectId::of(it).to_string())
        .collect())
}

/// The objects of one file.
pub(crate) fn located(case: &str, text: &str) -> Vec<LocatedManifest> {
    let (process, thread) = (std::process::id(), std::thread::current().id());
    let file =
        std::env::temp_dir().join(format!("windlass-place-{process}-{thread:?}-{case}.yaml"));
    std::fs::write(&file, text).unwrap();
    let all = ManifestFiles::default().into_app_manifests(std::slice::from_ref(&file));
    std::fs::remove_file(&file).unwrap();
    all.unwrap()
}

/// The error lacks the folder's path.
fn read_app(
    case: &str,
    files: &[(&str, &str)],
    asked: RequestedApp<'_>,
    flags: &NamespaceFlags,
) -> Result<AppObjects, String> {
    let folder = std::env::temp_dir().join(format!("windlass-place-{}-{case}", std::process::id()));
    std::fs::create_dir_all(&folder).unwrap();
    for (name, text) in files {
        let path: PathBuf = folder.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    let all = ManifestFiles::default().into_app_manifests(std::slice::from_ref(&folder));
    let flags = KeptFlags::of(flags, None).unwrap();
    let app = all.and_then(|all| AppObjects::of(all, asked, &flags, &ApiFilter::default()));
    std::fs::remove_dir_all(&folder).unwrap();
    app.map_err(|it| it.replace(&format!("{}/", folder.display()), ""))
}

#[test]
fn files_are_read_as_people_save_them() {
    let list = r#"{"apiVersion": "v1", "kind": "SecretList", "items": [{"metadata": {"name": "b", "namespace": "x"}}]}"#;
    let files = [
        (
            "a.YAML",
            &*format!(
                "\u{feff}---\r\n# nothing\r\n---\r\n{}---\r\n{{}}\r\n",
                A.replace('\n', "\r\n")
            ),
        ),
        ("sub/deeper/b.json", list),
        (
            "sub/c.yml",
            "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: c, namespace: x}}",
        ),
        ("README.md", "# not YAML: ["),
        (".github/workflow.yaml", "on: push"),
    ];
    assert_eq!(
        read("saved", &files, &NamespaceFlags::default()).unwrap(),
        ["ConfigMap default/a", "ClusterRole c", "Secret x/b"]
    );
}

#[test]
fn refusal_names_the_file_and_the_line() {
    let second = |text: &str| format!("{A}---\n# a comment\n\n{text}");
    let named = |kind: &str, metadata: &str| {
        second(&format!(
            "{{apiVersion: v1, kind: {kind}, metadata: {{{metadata}}}}}"
        ))
    };
    for (at, (name, text, expected)) in [
        (
            "a.yaml",
            second(A),
            "a.yaml:7: ConfigMap default/a is also at a.yaml:1",
        ),
        (
            "a.yaml",
            named("ConfigMap", "name: a, namespace: default"),
            "a.yaml:7: ConfigMap default/a is also at",
        ),
        (
            "sub/kustomization.yaml",
            "resources: [a.yaml]".to_owned(),
            "sub/kustomization.yaml:1: this Kustomization is not built",
        ),
        (
            "a.yaml",
            second("{apiVersion: kustomize.config.k8s.io/v1beta1, kind: Kustomization}"),
            "a.yaml:7: this Kustomization",
        ),
        (
            "a.yaml",
            named("Pod", "name: wipe, annotations: {helm.sh/hook: pre-delete}"),
            "a.yaml:7: Pod wipe is a Helm hook for pre-delete",
        ),
        (
            "a.yaml",
            "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\napiVersion: v1\nkind: Secret\nmetadata: {name: b}".to_owned(),
            "a.yaml:5: this is a second kind",
        ),
        (
            "a.yaml",
            second("{apiVersion: v1, kind: List, items: [{apiVersion: v1, kind: Secret, metadata: {name: b}}, {}, 1]}"),
            "a.yaml:7, item 3: this is not",
        ),
        (
            "Chart.yaml",
            "name: web".to_owned(),
            "Chart.yaml:1: this is a Helm chart",
        ),
        (
            "a.yaml",
            second("replicas: 3"),
            "a.yaml:7: an object has no apiVersion or no kind",
        ),
        (
            "a.yaml",
            second("Error: no such file"),
            "a.yaml:7: an object has no apiVersion",
        ),
        (
            "a.yaml",
            second("just text"),
            "a.yaml:7: this is not a Kubernetes object",
        ),
        (
            "a.yaml",
            named("Pod", "generateName: a-"),
            "a.yaml:7: a Pod has generateName",
        ),
        (
            "a.yaml",
            named("Secret", "name: a, labels: {port: 80}"),
            "a.yaml:7: Secret a: metadata.labels.port must be a string",
        ),
        (
            "a.yaml",
            named("Secret", "name: a, namespace: fleet-system"),
            "a.yaml:7: Secret fleet-system/a: the hub itself uses",
        ),
        (
            "a.yaml",
            second("{apiVersion: addons.windlass.dev/v1alpha1, kind: Addon, metadata: {name: a}}"),
            "a.yaml:7: Addon a is for the hub",
        ),
        (
            "a.json",
            "\n\n{\"kind\": \"Secret\"}".to_owned(),
            "a.json:3: ",
        ),
        ("a.yaml", "# nothing\n---\n".to_owned(), "-f "),
        (
            "a.yaml",
            "{apiVersion: v1, kind: List, items: []}".to_owned(),
            "-f ",
        ),
    ]
    .into_iter()
    .enumerate()
    {
        let error = read(
            &format!("refused-{at}"),
            &[(name, &text)],
            &NamespaceFlags::default(),
        )
        .unwrap_err();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn scope_of_an_unknown_kind_comes_from_a_flag_or_its_name() {
    let object = |kind: &str| {
        format!("---\n{{apiVersion: example.com/v1, kind: {kind}, metadata: {{name: a}}}}\n")
    };
    let text = [
        "Issuer",
        "ClusterIssuer",
        "Cluster",
        "GatewayClass",
        "Tenant",
    ]
    .map(object)
    .concat();
    let flags = NamespaceFlags {
        default_namespace: Some("shop".to_owned()),
        cluster_scoped: vec!["tenant.example.com".to_owned()],
        ..NamespaceFlags::default()
    };
    let expected = [
        "Issuer shop/a",
        "ClusterIssuer a",
        "Cluster shop/a",
        "GatewayClass a",
        "Tenant a",
    ];
    assert_eq!(
        read("scopes", &[("a.yaml", &text)], &flags).unwrap(),
        expected
    );
}

#[test]
fn selector_has_the_syntax_of_kubectl() {
    let expression = |operator: &str, values: &[&str]| json!({"matchExpressions": [{"key": "a", "operator": operator, "values": values}]});
    for (text, expected) in [
        ("a=1, b==2", json!({"matchLabels": {"a": "1", "b": "2"}})),
        ("a!=1", expression("NotIn", &["1"])),
        ("a in (1, 2)", expression("In", &["1", "2"])),
        ("a notin (1)", expression("NotIn", &["1"])),
        (
            "!a",
            json!({"matchExpressions": [{"key": "a", "operator": "DoesNotExist"}]}),
        ),
    ] {
        assert_eq!(parse_selector(text).unwrap(), expected, "{text}");
    }
    for wrong in ["", "a=1,", "a in (1", "a is (1)", "a b", "a=1 b=2", "=1"] {
        assert!(parse_selector(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn printed_text_is_read_as_the_same_value() {
    let texts = [
        "yes",
        "No",
        "on",
        "y",
        "0777",
        "1_000",
        "1e3",
        "0x1F",
        "12:30",
        "2026-01-01",
        "null",
        "~",
        "",
        " a",
        "a\nb: on\n",
        "quoted-1",
        "1.5",
        "-1",
        ".5",
    ];
    let keys = Value::Object(
        texts
            .iter()
            .map(|it| ((*it).to_owned(), json!([it, {*it: it}])))
            .collect(),
    );
    let value = json!({"texts": keys, "number": 1, "flag": true, "none": null});
    assert_eq!(
        windlass_files::values(&yaml::write(&value).unwrap()).unwrap(),
        [value]
    );
}
