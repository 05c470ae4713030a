//! The objects and hooks of GitOps tools stay on the hub.

use windlass_tests::{Fleet, Group, condition, eventually, fleets, scenarios};

const APP: &str = r"
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: v1, kind: Secret, metadata: {name: git-auth, namespace: shop}, data: {key: b2xk}}
---
{apiVersion: v1, kind: Secret, metadata: {name: sops-age, namespace: shop}, data: {key: b2xk}}
---
{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: shop}, data: {key: b2xk}}
";
const FLUX: &str = r"
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: apps, namespace: shop}
spec: {secretRef: {name: git-auth}}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: shop, namespace: shop}
spec: {sourceRef: {kind: GitRepository, name: apps}, decryption: {secretRef: {name: sops-age}}}
";
const HOOK: &str = r"
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, namespace: shop, annotations: {argocd.argoproj.io/hook: PreSync}}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}
";
const MARKS: &str =
    "kustomize.toolkit.fluxcd.io/name: shop, kustomize.toolkit.fluxcd.io/namespace: shop";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! {
        status_and_plan_name_what_stays_on_the_hub,
        keys_stay_after_their_references_are_gone,
        namespaced_placement_of_all_secrets_leaves_out_the_keys,
        key_that_one_sync_rotates_stays_on_the_hub,
        placed_keys_are_reported_and_go_only_on_request,
    };
    vec![list.build()]
}

fn set_up(name: &str) -> Fleet {
    let fleet = fleets::in_virtual_time::joined(name, &["member-1"]);
    for (group, kind, plural) in [
        ("source", "GitRepository", "gitrepositories"),
        ("kustomize", "Kustomization", "kustomizations"),
    ] {
        let crd = format!(
            "apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {{name: {plural}.{group}.toolkit.fluxcd.io}}
spec:
  group: {group}.toolkit.fluxcd.io
  names: {{kind: {kind}, plural: {plural}}}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    schema: {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}"
        );
        fleet.apply("hub", &crd);
        eventually("the kind is served", || {
            fleet
                .try_kubectl("hub", &format!("get {plural} -A"), None)
                .is_ok()
        });
    }
    fleet.apply("hub", APP);
    fleet
}

fn placement(name: &str, labels: &str, scope: &str) -> String {
    format!(
        "apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {{name: {name}, labels: {{{labels}}}}}
spec:
  resourceSelectors: [{{group: '', version: v1, kind: Namespace, name: shop, selectionScope: {scope}}}]
  strategy: {{rollingUpdate: {{unavailablePeriodSeconds: 1}}}}"
    )
}

fn place(fleet: &Fleet, name: &str, labels: &str) {
    fleet.apply("hub", &placement(name, labels, "NamespaceWithResources"));
    command(fleet, &["wait", name]);
}

fn command(fleet: &Fleet, args: &[&str]) -> String {
    let hub = fleet.kubeconfig("hub");
    let all = [args, &["--kubeconfig", hub.to_str().unwrap()]].concat();
    fleet.windlass(&all).unwrap()
}

fn on_member(fleet: &Fleet, kind: &str) -> String {
    fleet.get(
        "member-1",
        &format!("{kind} -n shop"),
        "{.items[*].metadata.name}",
    )
}

fn version(fleet: &Fleet) -> String {
    fleet.get("hub", "crp shop", "{.status.observedResourceIndex}")
}

fn status_and_plan_name_what_stays_on_the_hub() {
    let fleet = set_up("tool-objects-named");
    fleet.apply("hub", FLUX);
    fleet.apply("hub", HOOK);
    place(&fleet, "shop", MARKS);
    assert_eq!(on_member(&fleet, "secrets"), "db");
    assert_eq!(on_member(&fleet, "jobs"), "");
    for name in ["status", "plan"] {
        let output = command(&fleet, &[name, "shop"]);
        for part in [
            "shop/git-auth",
            "shop/sops-age",
            "shop/apps",
            "shop/migrate",
            "windlass.dev/hook",
        ] {
            assert!(output.contains(part), "{name} lacks {part}: {output}");
        }
    }
    fleet.kubectl(
        "hub",
        "annotate kustomizations shop -n shop reconcile.fluxcd.io/requestedAt=1",
    );
    command(&fleet, &["wait", "shop"]);
    assert_eq!(version(&fleet), "0");
}

fn keys_stay_after_their_references_are_gone() {
    let mut fleet = set_up("tool-objects-gone");
    fleet.apply("hub", FLUX);
    place(&fleet, "shop", MARKS);
    fleet.kill_hub();
    fleet.apply(
        "hub",
        &FLUX.replace("git-auth", "a").replace("sops-age", "b"),
    );
    fleet.apply("hub", &APP.replace("b2xk", "bmV3"));
    fleet.start_hub();
    command(&fleet, &["wait", "shop"]);
    assert_eq!(on_member(&fleet, "secrets"), "db", "after a restart");
    fleet.kubectl("hub", "delete crp shop");
    fleet.apply(
        "hub",
        &placement("renamed", MARKS, "NamespaceWithResources"),
    );
    eventually("the successor is ready", || {
        fleet.get(
            "hub",
            "crp renamed",
            "{.status.conditions[?(@.type==\"Ready\")].status}",
        ) == "True"
    });
    assert_eq!(on_member(&fleet, "secrets"), "db", "after a rename");
    fleet.kubectl("hub", "delete kustomizations shop -n shop");
    fleet.apply("hub", APP);
    command(&fleet, &["wait", "renamed"]);
    assert_eq!(on_member(&fleet, "secrets"), "db", "without the applier");
}

fn namespaced_placement_of_all_secrets_leaves_out_the_keys() {
    let fleet = set_up("tool-objects-tenant");
    fleet.apply("hub", FLUX);
    fleet.apply("hub", &placement("shop", "", "NamespaceOnly"));
    for (selector, expected) in [("", "db"), (", name: git-auth", "git-auth")] {
        fleet.apply("hub", &placement_of_secrets(selector));
        eventually(expected, || on_member(&fleet, "secrets") == expected);
    }
}

fn placement_of_secrets(selector: &str) -> String {
    format!(
        "apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourcePlacement
metadata: {{name: keys, namespace: shop, labels: {{{MARKS}}}}}
spec: {{resourceSelectors: [{{group: '', version: v1, kind: Secret{selector}}}]}}"
    )
}

/// Flux writes the Secret first, and the placement watches no sources.
fn key_that_one_sync_rotates_stays_on_the_hub() {
    let fleet = set_up("tool-objects-rotated");
    let ready = |field: &str| fleet.condition("rp keys -n shop", "Ready", field);
    fleet.apply("hub", FLUX);
    fleet.apply("hub", &placement("shop", "", "NamespaceOnly"));
    fleet.apply("hub", &placement_of_secrets(""));
    eventually("it is ready", || ready("status") == "True");
    let key = "{apiVersion: v1, kind: Secret, metadata: {name: git-new, namespace: shop}, data: {key: bmV3}}";
    let apply = "apply --server-side --field-manager=kustomize-controller -f -";
    fleet.try_kubectl("hub", apply, Some(key)).unwrap();
    eventually("it waits", || ready("reason") == "SnapshotPending");
    fleet.apply("hub", &FLUX.replace("git-auth", "git-new"));
    eventually("it is ready again", || ready("status") == "True");
    assert_eq!(on_member(&fleet, "secrets"), "db");
}

/// The hub starts with a snapshot that has the keys, as after an upgrade.
fn placed_keys_are_reported_and_go_only_on_request() {
    let mut fleet = set_up("tool-objects-placed");
    place(&fleet, "shop", "");
    fleet.kill_hub();
    fleet.apply("hub", FLUX);
    fleet.apply("hub", &placement("shop", MARKS, "NamespaceWithResources"));
    fleet.start_hub();
    eventually("the status reports the keys", || {
        condition(&fleet, "shop", "Scheduled", "message")
            .contains("already have the GitOps tool's own Secret shop/git-auth")
    });
    command(&fleet, &["wait", "shop"]);
    assert_eq!(version(&fleet), "0");
    fleet.apply("hub", &APP.replace("b2xk", "bmV3"));
    command(&fleet, &["wait", "shop"]);
    let values = fleet.get("member-1", "secrets -n shop", "{.items[*].data.key}");
    assert_eq!(values, "bmV3 b2xk b2xk");
    let held = condition(&fleet, "shop", "DeletionHeld", "message");
    let mark = held
        .split(' ')
        .find(|it| it.starts_with("windlass.dev/delete-held="));
    fleet.kubectl("hub", &format!("annotate crp shop {}", mark.expect(&held)));
    eventually("the keys and the warning go", || {
        on_member(&fleet, "secrets") == "db"
            && !condition(&fleet, "shop", "Scheduled", "message").contains("already have")
    });
}
