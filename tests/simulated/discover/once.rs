//! `--once`: imports from the command line.

use serde_json::{Value, json};
use windlass_tests::discover::argo_secret;
use windlass_tests::{Fleet, Group, fleets, scenarios};

use super::{empty_fleet, has_hub_account, label, members, start};

pub(super) fn tests() -> Vec<Group> {
    let all = scenarios! {
        contexts_are_imported_without_the_hub_and_duplicates,
        entry_that_needs_a_program_is_imported_and_then_watched,
        invalid_flags_are_explained,
    };
    vec![all.build()]
}

fn once(fleet: &Fleet, flags: &str) -> Result<String, String> {
    let command = format!(
        "discover --once --kubeconfig {} {flags}",
        fleet.kubeconfig("hub").display()
    );
    fleet.windlass(&Vec::from_iter(command.split_whitespace()))
}

/// The table without its messages, with one space between cells.
fn results(output: &str) -> Vec<String> {
    let rows = output.lines().skip(1).filter(|line| line.contains("   "));
    let cells = |row: &str| {
        let cells = row
            .split("   ")
            .map(str::trim)
            .filter(|cell| !cell.is_empty());
        cells.take(3).collect::<Vec<_>>().join(" ")
    };
    rows.map(cells).collect()
}

/// Writes a kubeconfig as an editor on Windows would, and returns the flags that import it.
fn contexts(fleet: &Fleet, planes: &[(&str, &str)]) -> String {
    let (mut clusters, mut users, mut contexts) = (Vec::new(), Vec::new(), Vec::new());
    for (name, plane) in planes {
        let admin = fleet.admin_config(plane);
        clusters.push(json!({ "name": name, "cluster": admin["clusters"][0]["cluster"] }));
        users.push(json!({ "name": name, "user": admin["users"][0]["user"] }));
        contexts.push(json!({ "name": name, "context": { "cluster": name, "user": name } }));
    }
    let config = json!({ "clusters": clusters, "users": users, "contexts": contexts });
    let text = windlass_files::yaml::write(&config)
        .unwrap()
        .replace('\n', "\r\n");
    let path = fleet.kubeconfig("all");
    std::fs::write(&path, format!("\u{feff}{text}")).unwrap();
    format!("--from kubeconfig --source-kubeconfig {}", path.display())
}

fn contexts_are_imported_without_the_hub_and_duplicates() {
    let fleet = empty_fleet("discover-contexts", 4);
    fleets::join(&fleet, &["member-3"]);
    fleet.apply(
        "member-1",
        "{apiVersion: v1, kind: ServiceAccount, metadata: {name: viewer, namespace: default}}",
    );
    drop(fleet.account_of("member-1", "default", "viewer"));
    let flags = contexts(
        &fleet,
        &[
            ("admin@east", "member-1"),
            ("by-hand", "member-3"),
            ("down", "member-4"),
            ("gke_shop_West", "member-2"),
            ("hub", "hub"),
            ("root@east", "member-1"),
        ],
    );
    fleet.control("stop", "member-4");
    let expected = |result: &str| {
        [
            format!("admin@east east {result}"),
            "by-hand by-hand skipped".to_owned(),
            "down down failed".to_owned(),
            format!("gke_shop_West gke-shop-west {result}"),
            "hub hub skipped".to_owned(),
            "root@east east skipped".to_owned(),
        ]
    };
    let output = once(&fleet, &format!("{flags} --dry-run")).unwrap_err();
    assert_eq!(results(&output), expected("would join"), "{output}");
    assert!(members(&fleet) == "member-3" && !has_hub_account(&fleet, "member-1"));

    let error = once(&fleet, &format!("{flags} *east typo")).unwrap_err();
    assert!(error.contains("no context matches typo"), "{error}");
    let output = once(&fleet, &format!("{flags} --label env=prod")).unwrap_err();
    assert_eq!(results(&output), expected("joined"), "{output}");
    assert!(output.ends_with("can't import down\n"), "{output}");
    fleet.await_reason("east", "Healthy", "MemberClusterHealthy");
    assert_eq!(label(&fleet, "gke-shop-west", "env"), "prod");

    let output = once(&fleet, &format!("{flags} *east hub -o json")).unwrap();
    let rows: Vec<Value> = serde_json::from_str(&output).unwrap();
    let reasons = Vec::from_iter(rows.iter().map(|row| &row["reason"]));
    assert_eq!(reasons, ["SourceFound", "ClusterIsTheHub", "Duplicate"]);

    // A context of a user without rights does not keep its cluster out.
    fleet.leave("east", &[]).unwrap();
    let output = once(&fleet, &format!("{flags} *east")).unwrap();
    assert!(output.contains("somebody has removed east"), "{output}");
    fleet.kubectl(
        "hub",
        "delete configmaps -n fleet-system -l windlass.dev/inventory",
    );
    let flags = contexts(
        &fleet,
        &[("a@east", "member-1-viewer"), ("b@east", "member-1")],
    );
    let output = once(&fleet, &flags).unwrap();
    assert_eq!(
        results(&output),
        ["a@east east skipped", "b@east east joined"],
        "{output}"
    );
}

fn entry_that_needs_a_program_is_imported_and_then_watched() {
    let fleet = empty_fleet("discover-program", 1);
    let (server, config) = fleet.argo_access("member-1");
    let decoded = |value: &Value| {
        let bytes: Option<k8s_openapi::ByteString> = serde_json::from_value(value.clone()).unwrap();
        bytes.map(|bytes| String::from_utf8(bytes.0).unwrap())
    };
    let (tls, version) = (
        &config["tlsClientConfig"],
        "client.authentication.k8s.io/v1",
    );
    let status = json!({
        "token": config["bearerToken"],
        "clientCertificateData": decoded(&tls["certData"]),
        "clientKeyData": decoded(&tls["keyData"]),
    });
    let answer = json!({ "apiVersion": version, "kind": "ExecCredential", "status": status });
    let trace = fleet.kubeconfig("trace");
    let script = r#"touch "$TRACE"; printf %s "$ANSWER""#;
    let config = json!({
        "tlsClientConfig": { "caData": tls["caData"] },
        "execProviderConfig": { "apiVersion": version, "command": "sh", "args": ["-c", script],
                                "env": { "TRACE": trace, "ANSWER": answer.to_string() } },
    });
    let entries = [
        ("name", "east"),
        ("server", &server),
        ("config", &config.to_string()),
    ];
    fleet.apply("hub", &argo_secret("a", &entries));
    let _process = start(&fleet, "--from argo-cd --copy-label env");
    let note = fleet.await_source_event("hub", "a", "NeedsProgramOrFile");
    let flags = note.split_once("windlass discover --once").unwrap().1;

    let output = once(&fleet, &format!("{flags} --dry-run")).unwrap();
    assert!(
        output.contains("the program \"sh\"") && !trace.exists(),
        "{output}"
    );
    assert_eq!(
        results(&once(&fleet, flags).unwrap()),
        ["argocd/a east joined"]
    );
    std::fs::remove_file(&trace).unwrap();
    fleet.kubectl("hub", "label secret a -n argocd env=prod");
    fleet.await_discover("the label is copied", || {
        label(&fleet, "east", "env") == "prod"
    });
    fleet.await_reason("east", "Discovered", "SourceFound");
    assert!(!trace.exists());
}

fn invalid_flags_are_explained() {
    let fleet = fleets::with_crds("discover-flags", 0);
    for (flags, words) in [
        ("--from cluster-api", "--namespace"),
        ("--from cluster-api -n a", "install Cluster API"),
        ("--from cluster-api -n A", "name of a namespace"),
        ("--from kubeconfig -l a=b", "don't apply to a kubeconfig"),
        (
            "--from kubeconfig --source-kubeconfig /none",
            "does not exist",
        ),
        ("--from argo-cd --source-context none", "does not exist"),
        (
            "--from argo-cd -l a=(",
            "listing secrets in namespace argocd",
        ),
        ("--from argo-cd --copy-label a=b", "a key must have"),
        ("--from argo-cd --copy-label a --label a=b", "--copy-label"),
        (
            "--from argo-cd --copy-label kubernetes-fleet.io/member-name",
            "the hub sets",
        ),
        ("--from argo-cd --image a", "--pull"),
        ("--from argo-cd --rights /none", "--rights /none"),
        ("--from argo-cd --rights -", "must be a file"),
    ] {
        let error = once(&fleet, flags).unwrap_err();
        assert!(error.contains(words), "{flags}: {error}");
    }
    let file = fleet.kubeconfig("broken");
    for (text, words) in [
        ("", "has no context"),
        ("users:\n\t- token: hidden\n", "line 2"),
    ] {
        std::fs::write(&file, text).unwrap();
        let flags = format!("--from kubeconfig --source-kubeconfig {}", file.display());
        let error = once(&fleet, &flags).unwrap_err();
        assert!(
            error.contains(words) && !error.contains("hidden"),
            "{error}"
        );
    }
    assert_eq!(
        once(&fleet, "--from argo-cd").unwrap(),
        "No clusters found\n"
    );
}
