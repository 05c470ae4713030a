//! Tests that the plan shows the run that a change starts, and the gates that hold clusters back.

use std::path::Path;

use serde_json::{Value, json};
use windlass_tests::dashboard::Dashboard;
use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, eventually, manifests, root, scenarios};

use super::{file, fleet_of, json, plan, steps};

const STRATEGY: &str = "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterStagedUpdateStrategy
metadata: {name: careful}
spec:
  stages:
  - name: canary
    labelSelector: {matchLabels: {env: canary}}
    afterStageTasks: [{type: TimedWait, waitTime: 1h}]
  - name: rest
    labelSelector: {matchLabels: {env: rest}}
    beforeStageTasks: [{type: Approval}]
";
/// The freeze lets no cluster start, so the hub never measures the check.
const PRODUCTION: &str = "{
  autoRun: {strategyName: careful, failureThreshold: {maxFailures: 0, onExceeded: Rollback}},
  checks: [{name: errors, stages: [canary], prometheus: {url: 'http://127.0.0.1:1'}, query: errors, max: '0.01',
    initialDelay: 5m, passes: 3, maxFailures: 1}],
  windows: [{kind: Deny, end: '2099-01-01T00:00:00Z'}]}";
const FROZEN: &str = "{windows: [{kind: Deny, end: '2099-01-01T00:00:00Z'}]}";
const INVALID: &str =
    "{windows: [{kind: Allow, from: '09:00', duration: 1h, timeZone: Mars/Base}]}";

pub(super) fn tests() -> Group {
    scenarios! { set_up;
        plan_predicts_the_run_of_a_new_placement,
        rolling_update_waits_for_the_class_in_the_file_or_on_the_hub,
        dependencies_come_from_the_hub_and_from_the_file,
        invalid_class_is_reported_although_no_placement_names_it,
        tenant_who_cannot_read_classes_gets_a_warning,
        dashboard_shows_the_run_and_its_gates,
    }
    .build()
}

fn set_up() -> Fleet {
    let fleet = fleet_of("plan-gates", 3);
    for (cluster, env) in [(1, "canary"), (2, "rest"), (3, "rest")] {
        fleet.kubectl(
            "hub",
            &format!("label membercluster member-{cluster} env={env}"),
        );
    }
    fleet
}

fn class(name: &str, spec: &str) -> String {
    format!(
        "{{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {{name: {name}}}, spec: {spec}}}"
    )
}

/// Creates a Namespace, and returns the manifest of its placement.
fn placement(fleet: &Fleet, name: &str, annotations: &str, more: &str) -> String {
    fleet.apply("hub", &manifests::namespace(name));
    Placement::new(name)
        .annotations(annotations)
        .select_scope(name, "NamespaceOnly")
        .spec(more)
        .yaml()
}

fn manifests(fleet: &Fleet, documents: &[&str]) -> String {
    let path = file(fleet, "gates.yaml", &documents.join("\n---\n"));
    path.to_str().unwrap().to_owned()
}

fn ready(fleet: &Fleet, placement: &str, reason: &str) {
    eventually(&format!("{placement} reports {reason}"), || {
        fleet.get(
            "hub",
            placement,
            "{.status.conditions[?(@.type==\"Ready\")].reason}",
        ) == reason
    });
}

fn external(fleet: &Fleet, name: &str) -> String {
    let placement = placement(
        fleet,
        name,
        "windlass.dev/class: production",
        "strategy: {type: External}",
    );
    [&class("production", PRODUCTION), STRATEGY, &placement].join("\n---\n")
}

fn plan_predicts_the_run_of_a_new_placement(fleet: &Fleet) {
    let all = external(fleet, "shop");
    let path = manifests(fleet, &[&all]);
    let text = plan(fleet, &["-f", &path]).unwrap();
    let shown = &text[text.find("ROLLOUT").unwrap()..text.find("\nTo see the rest").unwrap()];
    let page = std::fs::read_to_string(root().join("docs/reference/plan.md")).unwrap();
    assert!(
        page.replace("\n    ", "\n").contains(shown),
        "the page lacks: {shown}"
    );

    let predicted = json(fleet, &["-f", &path])["gates"]["run"]["stages"].clone();
    let predicted = predicted.as_array().unwrap().iter();
    let predicted = predicted.flat_map(|stage| stage["clusters"].as_array().unwrap());
    let predicted: Vec<_> = predicted.filter_map(Value::as_str).collect();
    fleet.apply("hub", &all);
    ready(fleet, "crp shop", "WindowClosed");
    let clusters = "{.items[*].status.stagesStatus[*].clusters[*].clusterName}";
    assert_eq!(
        fleet.get("hub", "clusterstagedupdateruns", clusters),
        predicted.join(" ")
    );

    let told = json(fleet, &["shop"]);
    assert_eq!(told["gates"]["noRun"]["reason"], "RunInProgress", "{told}");
    let step = &told["decided"]["updateRuns"][0];
    assert_eq!(step["clusters"], Value::Null, "{step}");
    assert!(
        step["message"].as_str().unwrap().contains("2099-01-01"),
        "{step}"
    );
}

fn rolling_update_waits_for_the_class_in_the_file_or_on_the_hub(fleet: &Fleet) {
    let app = placement(fleet, "rolling", "windlass.dev/class: frozen", "");
    let told = json(fleet, &["-f", &manifests(fleet, &[&app])]);
    assert_eq!(told["gates"]["problems"][0]["reason"], "ClassNotFound");
    assert!(steps(&told).is_empty());

    fleet.apply("hub", &[class("frozen", FROZEN), app].join("\n---\n"));
    ready(fleet, "crp rolling", "WindowClosed");
    let text = plan(fleet, &["rolling"]).unwrap();
    let expected = "\nNothing changes now: the rollout waits for its gates.\n  waiting: member-1, member-2, member-3\n";
    assert!(
        text.contains(expected) && text.contains("opens at 2099-01-01T00:00:00Z"),
        "{text}"
    );

    let told = json(
        fleet,
        &[
            "rolling",
            "-f",
            &manifests(fleet, &[&class("frozen", "{}")]),
        ],
    );
    assert_eq!(steps(&told), ["add member-1, add member-2, add member-3"]);
    assert_eq!(told["gates"]["holdsBack"], false);
}

fn dependencies_come_from_the_hub_and_from_the_file(fleet: &Fleet) {
    let on_first = "policy: {placementType: PickFixed, clusterNames: [member-1]}";
    let app = placement(fleet, "app", "windlass.dev/depends-on: base", "");
    let base = placement(fleet, "base", "", on_first);
    let cyclic = placement(fleet, "base", "windlass.dev/depends-on: app", on_first);
    let addon = "{apiVersion: addons.windlass.dev/v1alpha1, kind: Addon, metadata: {name: base},
        spec: {chart: {repository: r, name: c}, namespace: base, placement: {inline: {}}}}";
    for (other, path, expected) in [
        ("", "/problems/0/reason", "DependencyNotFound"),
        (&cyclic, "/problems/0/reason", "DependencyCycle"),
        (
            &base,
            "/dependencies/0/waits",
            "for dependency base to be placed",
        ),
        (
            addon,
            "/dependencies/0/waits",
            "for dependency addon-base to be placed",
        ),
    ] {
        let told = json(fleet, &["app", "-f", &manifests(fleet, &[&app, other])]);
        assert_eq!(
            told["gates"].pointer(path),
            Some(&json!(expected)),
            "{told}"
        );
        assert!(steps(&told).is_empty());
    }
    fleet.apply("hub", &base);
    ready(fleet, "crp base", "ResourceAvailable");
    let told = json(fleet, &["-f", &manifests(fleet, &[&app])]);
    assert_eq!(steps(&told), ["add member-1"]);
    assert_eq!(
        told["gates"]["dependencies"][0]["clusters"],
        json!(["member-2", "member-3"])
    );
}

fn invalid_class_is_reported_although_no_placement_names_it(fleet: &Fleet) {
    let (app, invalid) = (placement(fleet, "plain", "", ""), class("new", INVALID));
    let words = "PlacementClass new is invalid: spec.windows[0]";
    let error = plan(fleet, &["-f", &manifests(fleet, &[&invalid])]).unwrap_err();
    assert!(error.contains(words), "{error}");
    let told = json(fleet, &["-f", &manifests(fleet, &[&app, &invalid])]);
    assert!(
        told["warnings"][0].as_str().unwrap().contains(words),
        "{told}"
    );
    assert_eq!(told.get("gates"), None);

    // Only a placement that names a class costs a request for it.
    fleet.apply("hub", &class("empty", "{}"));
    let named = placement(fleet, "plain", "windlass.dev/class: empty", "");
    let gets = |placement: &str| {
        let told = json(fleet, &["-f", &manifests(fleet, &[placement])]);
        told["requests"]["get"].as_u64().unwrap()
    };
    assert_eq!(gets(&named), gets(&app) + 1);
}

const TENANT: &str = "
{apiVersion: v1, kind: ServiceAccount, metadata: {name: tenant, namespace: team}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: team}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: all, namespace: team},
 rules: [{apiGroups: ['*'], resources: ['*'], verbs: [get, list, watch]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: all, namespace: team},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: all},
 subjects: [{kind: ServiceAccount, name: tenant, namespace: team}]}
";
const OF_TENANT: &str = "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourcePlacement
metadata: {name: mine, namespace: team, annotations: {windlass.dev/class: closed, windlass.dev/depends-on: team}}
spec:
  resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: c}]
  strategy: {type: External}
";

fn tenant_who_cannot_read_classes_gets_a_warning(fleet: &Fleet) {
    fleet.apply("hub", &placement(fleet, "team", "", ""));
    fleet.apply("hub", TENANT);
    fleet.apply("hub", &class("closed", "{allowedNamespaces: [other]}"));
    let path = manifests(fleet, &[OF_TENANT]);
    assert_eq!(
        json(fleet, &["-f", &path])["gates"]["problems"][0]["reason"],
        "ClassNotAllowed"
    );

    let tenant = fleet.account_of("hub", "team", "tenant");
    let text = fleet
        .windlass(&[
            "plan",
            "--kubeconfig",
            tenant.to_str().unwrap(),
            "-f",
            &path,
        ])
        .unwrap();
    for words in [
        "warning: can't read PlacementClass closed",
        "warning: can't read the placement's dependencies",
    ] {
        assert!(text.contains(words), "{words}: {text}");
    }
    assert!(!text.contains("does not exist"), "{text}");
}

fn dashboard_shows_the_run_and_its_gates(fleet: &Fleet) {
    let dashboard = Dashboard::start(&fleet.kubeconfig("hub"), &["--port=0"], Path::new("true"));
    let (_, form) = dashboard.http.get("/preview", &[]);
    let (_, token) = form.rsplit_once("name=\"form-token\" value=\"").unwrap();
    let (token, _) = token.split_once('"').unwrap();
    let preview = |manifest: &str| {
        let manifest = String::from_iter(manifest.bytes().map(|byte| format!("%{byte:02X}")));
        let form = format!("form-token={token}&manifest={manifest}");
        let own = ("sec-fetch-site", "same-origin");
        dashboard.http.post("/preview", &[own], &form).1
    };
    let manifest = external(fleet, "shown");
    let page = preview(&manifest.replace("windlass.dev/class: ", "windlass.dev/class: no-"));
    assert!(page.contains("No cluster is updated: "), "{page}");
    assert!(!page.contains("ClassNotFound"), "{page}");
    let page = preview(&manifest);
    assert!(!page.contains("PlacementScheduled"), "{page}");
    for words in [
        "Updates wait for the next window",
        "stage canary: member-1",
        "check errors: at most 0.01",
    ] {
        assert!(page.contains(words), "{words}: {page}");
    }
}
