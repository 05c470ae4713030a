//! Hooks where they meet other features.

use std::time::Duration;

use serde_json::{Value, json};
use windlass_tests::agents::Agents;
use windlass_tests::pages::run;
use windlass_tests::{Fleet, QUIET, condition, eventually, unchanged_for, within};

use super::app::{API, App, MEMBER, core, deployment, job, slow, temporary, with};
use super::{BEFORE, with_delete_hook};

/// helm#5098.
pub(super) fn timeout_names_the_hook_that_hangs(fleet: &Fleet) {
    let app = App(fleet, "hangs");
    app.send(&[deployment("app:1"), slow(job("sidecar", BEFORE, "app:1"))]);
    app.set_strategy(&json!({"timeout": "1s"}));
    // A timeout needs a sign of life after the deadline, and an agent sends one about once a minute.
    within(Duration::from_mins(2), "the timeout names the hook", || {
        let all = fleet.get(
            "hub",
            "crp hangs",
            "{.status.placementStatuses[0].conditions}",
        );
        let all: Vec<Value> = serde_json::from_str(&all).unwrap_or_default();
        all.iter()
            .map(Value::to_string)
            .any(|it| it.contains("Timeout") && it.contains("Job hangs/sidecar"))
    });
}

/// A chart's hook creates a Secret, and fills in a field of a placed object.
pub(super) fn what_a_hook_writes_is_no_drift_and_holds_no_removal(fleet: &Fleet) {
    let app = App(fleet, "writes");
    for image in ["app:1", "app:2"] {
        app.send(&[
            deployment(image),
            core("ConfigMap", "ca"),
            temporary(job("a", BEFORE, image)),
        ]);
        app.ready(image);
        if image == "app:1" {
            fleet.kubectl(
                MEMBER,
                r#"patch configmap ca -n writes --type=merge -p {"data":{"ca":"own"}}"#,
            );
            let mut secret = core("Secret", "ca");
            secret["metadata"]["namespace"] = json!("writes");
            fleet.apply(MEMBER, &secret.to_string());
        }
    }
    assert_eq!(app.get("configmap ca", "{.data.ca}"), "own");
    app.delete("writes");
    app.gone("writes");
    assert_eq!(
        [
            app.uid("deployment web").is_empty(),
            app.uid("secret ca").is_empty()
        ],
        [true, false]
    );
}

pub(super) fn placement_that_returns_during_its_removal_runs_its_hooks_again(fleet: &Fleet) {
    let app = App(fleet, "returns");
    app.send(&[
        deployment("app:1"),
        core("ConfigMap", "slow"),
        job("init", BEFORE, "app:1"),
    ]);
    app.ready("app:1");
    let first = app.uid("job init");
    let finalizers = |list: &str| {
        let patch = format!(r#"{{"metadata":{{"finalizers":{list}}}}}"#);
        fleet.kubectl(
            MEMBER,
            &format!("patch configmap slow -n returns --type=merge -p {patch}"),
        );
    };
    let select = |terms: Value| {
        let required = json!({"requiredDuringSchedulingIgnoredDuringExecution": {"clusterSelectorTerms": terms}});
        let patch = json!({"spec": {"policy": {"placementType": "PickAll", "affinity": {"clusterAffinity": required}}}});
        fleet.kubectl("hub", &format!("patch crp returns --type=merge -p {patch}"));
    };
    finalizers(r#"["example.com/slow"]"#);
    select(json!([{"labelSelector": {"matchLabels": {"no": "cluster"}}}]));
    fleet.confirm_empty_policy("returns");
    eventually("the removal waits", || {
        !app.get("configmap slow", "{.metadata.deletionTimestamp}")
            .is_empty()
    });
    select(json!([]));
    eventually("the hook runs again", || {
        ![String::new(), first.clone()].contains(&app.uid("job init"))
    });
    finalizers("null");
    app.ready("app:1");
}

/// The hooks would never finish.
pub(super) fn abandon_and_report_diff_run_no_hook(fleet: &Fleet) {
    let app = with_delete_hook(fleet, "abandoned");
    app.set_strategy(&json!({"deleteStrategy": {"propagationPolicy": "Abandon"}}));
    app.delete("abandoned");
    app.gone("abandoned");
    assert_eq!(
        [app.image("deployment web"), app.uid("job clean")],
        ["app:1", ""]
    );

    let app = App(fleet, "compared");
    app.send(&[deployment("app:1"), temporary(job("a", BEFORE, "app:1"))]);
    app.ready("app:1");
    eventually("the hook is deleted", || app.uid("job a").is_empty());
    app.set_strategy(&json!({"applyStrategy": {"type": "ReportDiff"}}));
    eventually("differences are reported", || {
        condition(fleet, "compared", "DiffReported", "status") == "True"
    });
    assert_eq!(
        fleet.get(
            "hub",
            "crp compared",
            "{.status.placementStatuses[0].diffedPlacements}"
        ),
        ""
    );
}

/// Velero and kube-prometheus-stack upgrade their CRDs with a hook, because Helm doesn't.
pub(super) fn hook_that_applies_a_placed_crd_starts_no_fight(fleet: &Fleet) {
    let (app, name) = (App(fleet, "defines"), "backups.hooks.example.com");
    let definition = |description: &str| {
        let schema = json!({"type": "object", "description": description});
        json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": name},
            "spec": {"group": "hooks.example.com", "scope": "Namespaced", "names": {"kind": "Backup", "plural": "backups"},
                "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}]}})
    };
    let placed = || {
        let path = "{.spec.versions[0].schema.openAPIV3Schema.description}";
        fleet.get(MEMBER, &format!("crd {name}"), path)
    };
    let version = |image| [deployment(image), slow(job("crds", BEFORE, image))];
    let hook_applies = |image: &str| {
        app.started("crds", image);
        let apply = "apply --server-side --force-conflicts --field-manager=hook -f -";
        let input = definition(image).to_string();
        fleet.try_kubectl(MEMBER, apply, Some(&input)).unwrap();
        app.finish("crds");
        app.ready(image);
    };
    app.write(&version("app:1"));
    fleet.apply("hub", &definition("app:1").to_string());
    let selectors = json!([{"group": "", "version": "v1", "kind": "Namespace", "name": app.1},
        {"group": "apiextensions.k8s.io", "version": "v1", "kind": "CustomResourceDefinition", "name": name}]);
    app.place_with(app.1, &json!({"resourceSelectors": selectors}));
    app.started("crds", "app:1");
    assert_eq!(placed(), "app:1", "a missing CRD is created before hooks");
    hook_applies("app:1");

    // The running hook holds the next version back, so that it has the CRD and the hook together.
    app.write(&version("app:2"));
    app.started("crds", "app:2");
    fleet.apply("hub", &definition("app:3").to_string());
    app.write(&version("app:3"));
    app.says("of the earlier version");
    assert_eq!(placed(), "app:1", "an existing CRD waits for the hooks");
    // The cluster may first get a version with only the new CRD, whose hook must finish too.
    eventually("the last version's hook has started", || {
        let resume = r#"patch job crds -n defines --type=merge -p {"spec":{"suspend":false}}"#;
        let image = app.image("job crds");
        if image == "app:2" {
            drop(fleet.try_kubectl(MEMBER, resume, None));
        }
        image == "app:3"
    });
    hook_applies("app:3");
    let revision = || {
        fleet.get(
            MEMBER,
            &format!("crd {name}"),
            "{.metadata.resourceVersion}",
        )
    };
    unchanged_for(QUIET, revision);
    assert_eq!(placed(), "app:3");
    assert!(app.is_ready("app:3"));
}

/// A hook that has failed for good doesn't get the time that an unavailable workload does.
pub(super) fn failed_hook_counts_at_once_for_a_failure_threshold(fleet: &Fleet) {
    let strategy = json!({"apiVersion": API, "kind": "ClusterStagedUpdateStrategy", "metadata": {"name": "all"},
        "spec": {"stages": [{"name": "all", "labelSelector": {}}]}});
    fleet.apply("hub", &strategy.to_string());
    for (name, event) in [("pre-fails", "pre-upgrade"), ("post-fails", "post-upgrade")] {
        let app = App(fleet, name);
        let start = |index: &str| {
            let snapshot = format!("clusterresourcesnapshot {name}-{index}-snapshot");
            eventually("the version has a snapshot", || {
                !fleet.get("hub", &snapshot, "{.metadata.uid}").is_empty()
            });
            let threshold =
                json!({"maxFailures": 0, "unavailableAfter": "1h", "onExceeded": "Rollback"});
            let run = json!({"apiVersion": API, "kind": "ClusterStagedUpdateRun", "metadata": {"name": format!("{name}-{index}")},
                "spec": {"placementName": name, "resourceSnapshotIndex": index, "stagedRolloutStrategyName": "all",
                    "state": "Run", "failureThreshold": threshold}});
            fleet.apply("hub", &run.to_string());
        };
        let ends = |index: &str, status: &str| {
            let path = r#"{.status.conditions[?(@.type=="Succeeded")].status}"#;
            eventually("the run has ended", || {
                fleet.get("hub", &format!("csur {name}-{index}"), path) == status
            });
        };
        app.write(&[deployment("app:1"), job("undo", "pre-rollback", "app:1")]);
        app.place_with(name, &json!({"strategy": {"type": "External"}}));
        start("0");
        ends("0", "True");
        app.write(&[deployment("app:2"), slow(job("migrate", event, "app:2"))]);
        start("1");
        app.started("migrate", "app:2");
        app.fail("migrate");
        ends("1", "False");
        app.started("undo", "app:1");
        eventually("the cluster has the earlier version", || {
            app.image("deployment web") == "app:1" && app.hooks("reason") == "HooksSucceeded"
        });
    }
}

pub(super) fn plan_lists_the_hooks_of_an_install(fleet: &Fleet) {
    let app = App(fleet, "planned");
    app.send(&[
        job("init", "pre-install", "app:1"),
        job("migrate", "pre-upgrade", "app:1"),
    ]);
    let placement = fleet.kubectl("hub", "get crp planned -o json");
    let spec = serde_json::from_str::<Value>(&placement).unwrap()["spec"].take();
    let other = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ClusterResourcePlacement",
        "metadata": {"name": "unapplied"}, "spec": spec});
    let plan = run(
        fleet,
        &format!("echo '{other}' | windlass plan -f - || true"),
    );
    assert!(
        plan.contains("HOOKS\non member-1: pre-install: Job planned/init\n")
            && !plan.contains("pre-upgrade"),
        "{plan}"
    );
}

pub(super) fn kubefleets_agent_gets_no_hooks_and_keeps_generated_values(fleet: &Fleet) {
    let _agents = Agents::start(fleet);
    let cluster = json!({"apiVersion": "cluster.kubernetes-fleet.io/v1beta1", "kind": "MemberCluster",
        "metadata": {"name": "theirs"}, "spec": {"identity": {"kind": "User", "name": "theirs"}}});
    fleet.apply("hub", &cluster.to_string());
    let (app, works) = (App(fleet, "theirs"), || {
        fleet.kubectl("hub", "get works -n fleet-member-theirs -o json")
    });
    let secret = |password: &str| {
        let mut secret = with(
            core("ConfigMap", "db"),
            "generated",
            r#"{"kept":["/data/password"]}"#,
        );
        secret["data"] = json!({"password": password});
        secret
    };
    for (image, password) in [("app:1", "first-password"), ("app:2", "other-password")] {
        app.send(&[deployment(image), secret(password)]);
        eventually("the Work has the version", || works().contains(image));
    }
    assert!(works().contains("first-password") && !works().contains("other-password"));
    app.send(&[deployment("app:3"), job("migrate", BEFORE, "app:3")]);
    app.says("this version has hooks");
    assert!(!works().contains("app:3"));
}
