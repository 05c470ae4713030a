//! A user writes one object and then another, and the watches report them in the other order.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use windlass_cluster::{clock, simulated};

use crate::alone;
use crate::apps::{API, path};
use crate::fleet::{Fleet, HUB, Template, epoch, merge};
use crate::net::{Net, Observer, Write};
use crate::oracle::view::{self, items};
use crate::scale::{start, write};
use crate::scenes::until;
use crate::script::Setting;

/// It is longer than a delivery, and shorter than the time that clusters wait after the deletion of an override.
const LAG: Duration = Duration::from_secs(4);
const CONFIG: &str = "/api/v1/namespaces/web/configmaps/app";

struct Nobody;

impl Observer for Nobody {
    fn written(&self, _: &Fleet, _: &Write<'_>) {}
}

/// Plays a scene with three members. Another app has started all watches, and the reports of namespaces.
fn play(scene: impl AsyncFnOnce(&Fleet, &Net) + Send + 'static) {
    let played = alone(async move || {
        let template = Template::new();
        simulated::begin(epoch(), 0, BTreeMap::new());
        let (fleet, net) = (
            template.fleet(),
            Arc::new(Net::new(&Setting::default(), false)),
        );
        simulated::begin(epoch(), 1, net.wires(&fleet, &Arc::new(Nobody)));
        let _hub = start(&template.kubeconfig());
        write(fleet.server(HUB), "other", 0);
        apply(&fleet, &placement("other", &[named("Namespace", "other")]));
        apply(&fleet, &tenant("other", "absent"));
        rest().await;
        scene(&fleet, &net).await;
        Ok(())
    });
    assert_eq!(played, Ok(()));
}

async fn rest() {
    clock::sleep(Duration::from_secs(30)).await;
}

async fn until_ready(fleet: &Fleet, name: &str) {
    let placement = || view::placement(fleet.server(HUB), name).unwrap();
    until(name, || view::is_ready(&placement())).await;
}

fn apply(fleet: &Fleet, object: &Value) {
    fleet.apply(&path(object), object);
}

fn named(kind: &str, name: &str) -> Value {
    json!({ "group": "", "version": "v1", "kind": kind, "name": name })
}

/// Selects the Namespace `web`.
fn scoped(scope: &str) -> Value {
    let mut selector = named("Namespace", "web");
    selector["selectionScope"] = scope.into();
    selector
}

fn placement(name: &str, selectors: &[Value]) -> Value {
    json!({ "apiVersion": API, "kind": "ClusterResourcePlacement", "metadata": { "name": name },
        "spec": { "resourceSelectors": selectors } })
}

/// A ResourcePlacement of a ConfigMap.
fn tenant(namespace: &str, name: &str) -> Value {
    let mut placement = placement(name, &[named("ConfigMap", name)]);
    placement["kind"] = "ResourcePlacement".into();
    placement["metadata"]["namespace"] = namespace.into();
    placement
}

/// Sets the version of the app `web` to `prod`.
fn prod_override() -> Value {
    let patch = json!({ "op": "replace", "path": "/data/version", "value": "prod" });
    json!({ "apiVersion": API, "kind": "ResourceOverride", "metadata": { "name": "prod", "namespace": "web" },
        "spec": { "resourceSelectors": [named("ConfigMap", "app")], "policy": { "overrideRules": [
            { "clusterSelector": { "clusterSelectorTerms": [] }, "jsonPatchOverrides": [patch] }] } } })
}

/// Rolls out the placement `web`, and leaves its next versions to update runs.
async fn start_with_runs(fleet: &Fleet, web: &mut Value) {
    apply(fleet, web);
    until_ready(fleet, "web").await;
    web["spec"]["strategy"] = json!({ "type": "External" });
    apply(fleet, web);
    let strategy = json!({ "apiVersion": API, "kind": "ClusterStagedUpdateStrategy", "metadata": { "name": "all" },
        "spec": { "stages": [{ "name": "all", "labelSelector": {} }] } });
    apply(fleet, &strategy);
    rest().await;
}

fn run_of_latest() -> Value {
    json!({ "apiVersion": API, "kind": "ClusterStagedUpdateRun", "metadata": { "name": "run" },
        "spec": { "placementName": "web", "stagedRolloutStrategyName": "all", "state": "Run" } })
}

/// The version of the app `web` on each member that has it.
fn versions(fleet: &Fleet) -> Vec<Value> {
    let on = |member| view::object(fleet.server(member), "configmaps", "web", "app");
    let copies = fleet.members().into_iter().filter_map(on);
    copies.map(|it| it["data"]["version"].clone()).collect()
}

#[test]
fn first_version_has_everything_that_was_written_before_its_placement() {
    let by_label = json!({ "group": "", "version": "v1", "kind": "Namespace",
        "labelSelector": { "matchLabels": { "kubernetes.io/metadata.name": "web" } } });
    let parts = [
        scoped("NamespaceWithResourceSelectors"),
        named("ConfigMap", "app"),
    ];
    for (placement, objects) in [
        (placement("app", &[named("Namespace", "web")]), 2),
        (placement("app", &[by_label]), 2),
        (
            placement(
                "app",
                &[named("Namespace", "web"), named("Namespace", "shop")],
            ),
            4,
        ),
        (placement("app", &parts), 2),
        (tenant("web", "app"), 1),
    ] {
        for slow in ["configmaps", "namespaces"] {
            let placement = placement.clone();
            play(async move |fleet, net| {
                net.lag(HUB, slow, LAG);
                write(fleet.server(HUB), "web", 1);
                write(fleet.server(HUB), "shop", 1);
                apply(fleet, &placement);
                rest().await;
                let snapshots = view::of_both_scopes(fleet.server(HUB), "resourcesnapshots");
                let own = snapshots
                    .iter()
                    .filter(|it| view::name_of(it).starts_with("app-"));
                let sizes = own.map(|it| items(&it["spec"]["selectedResources"]).count());
                assert_eq!(Vec::from_iter(sizes), [objects], "{slow}: {placement}");
            });
        }
    }
}

#[test]
fn first_version_has_the_override_that_was_written_before_its_placement() {
    let mut of_cluster = prod_override();
    of_cluster["kind"] = "ClusterResourceOverride".into();
    of_cluster["metadata"] = json!({ "name": "prod" });
    let rule =
        json!({ "clusterSelector": { "clusterSelectorTerms": [] }, "overrideType": "Delete" });
    of_cluster["spec"] = json!({ "clusterResourceSelectors": [named("Namespace", "web")], "policy": { "overrideRules": [rule] } });
    for (object, expected) in [(prod_override(), vec!["prod"; 3]), (of_cluster, Vec::new())] {
        play(async move |fleet, net| {
            net.lag(HUB, "resourceoverrides", LAG);
            write(fleet.server(HUB), "web", 1);
            apply(fleet, &object);
            apply(fleet, &placement("web", &[named("Namespace", "web")]));
            until_ready(fleet, "web").await;
            assert_eq!(versions(fleet), expected, "{object}");
        });
    }
}

/// An envelope with a hook that migrates to a version.
fn migration(version: u64) -> Value {
    let container = json!({ "name": "migrate", "image": format!("migrate:{version}") });
    let job = json!({ "apiVersion": "batch/v1", "kind": "Job",
        "metadata": { "name": "migrate", "namespace": "web", "annotations": { "windlass.dev/hook": "pre-upgrade" } },
        "spec": { "template": { "spec": { "restartPolicy": "Never", "containers": [container] } } } });
    json!({ "apiVersion": API, "kind": "ResourceEnvelope",
        "metadata": { "name": "hook", "namespace": "web" }, "data": { "job": job } })
}

/// For each snapshot of the app `web`, its version and the image of its hook.
fn versions_and_hooks(fleet: &Fleet) -> Vec<String> {
    let snapshots = view::of_both_scopes(fleet.server(HUB), "resourcesnapshots");
    let own = snapshots.iter().filter(|it| view::parent_of(it) == "web");
    Vec::from_iter(own.map(|snapshot| {
        let objects = || items(&snapshot["spec"]["selectedResources"]);
        let field = |path| objects().find_map(|it| it.pointer(path)?.as_str());
        let image = field("/data/job/spec/template/spec/containers/0/image");
        [field("/data/version"), image]
            .map(|it| it.unwrap_or("-"))
            .join(" ")
    }))
}

#[test]
fn change_never_overtakes_the_hook_that_was_written_or_deleted_before_it() {
    let envelopes = json!({ "group": "placement.kubernetes-fleet.io", "version": "v1beta1",
        "kind": "ResourceEnvelope", "labelSelector": {} });
    let parts = vec![
        scoped("NamespaceWithResourceSelectors"),
        named("ConfigMap", "app"),
        envelopes,
    ];
    for selectors in [vec![named("Namespace", "web")], parts] {
        // After the short lag, the watch reports after the selection, but before the hub lists the envelopes.
        for lag in [Duration::from_millis(2), LAG] {
            let selectors = selectors.clone();
            play(async move |fleet, net| {
                write(fleet.server(HUB), "web", 1);
                apply(fleet, &placement("web", &selectors));
                for version in 2..=4 {
                    rest().await;
                    net.lag(HUB, "resourceenvelopes", lag);
                    match version {
                        4 => fleet.delete(&path(&migration(3))),
                        _ => apply(fleet, &migration(version)),
                    }
                    write(fleet.server(HUB), "web", version);
                }
                rest().await;
                let expected = ["1 -", "2 migrate:2", "3 migrate:3", "4 -"];
                assert_eq!(versions_and_hooks(fleet), expected, "{lag:?} {selectors:?}");
                assert_eq!(versions(fleet), ["4"; 3]);
            });
        }
    }
}

#[test]
fn new_run_does_not_overtake_a_hook() {
    play(async |fleet, net| {
        let mut web = placement("web", &[named("Namespace", "web")]);
        write(fleet.server(HUB), "web", 1);
        start_with_runs(fleet, &mut web).await;
        net.lag(HUB, "resourceenvelopes", LAG);
        apply(fleet, &migration(2));
        write(fleet.server(HUB), "web", 2);
        apply(fleet, &run_of_latest());
        rest().await;
        assert_eq!(versions_and_hooks(fleet), ["1 -", "2 migrate:2"]);
        assert_eq!(versions(fleet), ["2"; 3]);
    });
}

#[test]
fn envelope_that_is_not_selected_delays_no_change() {
    play(async |fleet, net| {
        let envelope = json!({ "group": "placement.kubernetes-fleet.io", "version": "v1beta1",
            "kind": "ResourceEnvelope", "name": "another" });
        let selectors = [
            scoped("NamespaceWithResourceSelectors"),
            named("ConfigMap", "app"),
            envelope,
        ];
        write(fleet.server(HUB), "web", 1);
        apply(fleet, &placement("web", &selectors));
        rest().await;
        net.lag(HUB, "resourceenvelopes", LAG);
        apply(fleet, &migration(2));
        write(fleet.server(HUB), "web", 2);
        clock::sleep(LAG / 4).await;
        assert_eq!(versions_and_hooks(fleet), ["1 -", "2 -"]);
    });
}

#[test]
fn generated_envelope_holds_up_no_run() {
    play(async |fleet, _| {
        let mut web = placement("web", &[named("Namespace", "web")]);
        write(fleet.server(HUB), "web", 1);
        let owner = view::object(fleet.server(HUB), "configmaps", "web", "app").unwrap();
        let mut generated = migration(1);
        generated["metadata"]["ownerReferences"] = json!([{ "apiVersion": "v1", "kind": "ConfigMap", "name": "app",
            "uid": owner["metadata"]["uid"], "controller": true }]);
        apply(fleet, &generated);
        start_with_runs(fleet, &mut web).await;
        write(fleet.server(HUB), "web", 2);
        apply(fleet, &run_of_latest());
        clock::sleep(LAG).await;
        assert_eq!(versions_and_hooks(fleet), ["1 -", "2 -"]);
        assert_eq!(versions(fleet), ["2"; 3]);
    });
}

#[test]
fn invalid_namespace_in_an_envelope_does_not_hold_up_the_first_version() {
    play(async |fleet, _| {
        let odd = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "odd", "namespace": "a b/?" } });
        let envelope = json!({ "apiVersion": API, "kind": "ResourceEnvelope",
            "metadata": { "name": "odd", "namespace": "web" }, "data": { "odd": odd } });
        write(fleet.server(HUB), "web", 1);
        apply(fleet, &envelope);
        apply(fleet, &placement("web", &[named("Namespace", "web")]));
        rest().await;
        let snapshots = view::of_both_scopes(fleet.server(HUB), "resourcesnapshots");
        assert!(snapshots.iter().any(|it| view::parent_of(it) == "web"));
    });
}

#[test]
fn new_run_does_not_overtake_protection() {
    play(async |fleet, net| {
        let mut web = placement("web", &[named("Namespace", "web")]);
        write(fleet.server(HUB), "web", 1);
        start_with_runs(fleet, &mut web).await;
        net.lag(HUB, "clusterresourceplacements", LAG);
        web["metadata"]["annotations"] = json!({ "windlass.dev/deletion-protection": "true" });
        apply(fleet, &web);
        fleet.delete(CONFIG);
        apply(fleet, &run_of_latest());
        rest().await;
        assert_eq!(versions(fleet), ["1"; 3]);
        let runs = view::of_both_scopes(fleet.server(HUB), "stagedupdateruns");
        assert_eq!(view::condition(&runs[0]["status"], "Succeeded"), "True");
    });
}

#[test]
fn deletion_never_overtakes_the_edit_that_guards_against_it() {
    let prod = prod_override();
    let web = placement("web", &[named("Namespace", "web")]);
    let abandon =
        json!({ "spec": { "strategy": { "deleteStrategy": { "propagationPolicy": "Abandon" } } } });
    let protect =
        json!({ "metadata": { "annotations": { "windlass.dev/deletion-protection": "true" } } });
    for (edit, deleted) in [
        (abandon, vec![path(&prod), path(&web)]),
        (protect.clone(), vec![path(&prod), CONFIG.to_owned()]),
        (protect.clone(), vec![CONFIG.to_owned()]),
        (protect, vec!["/api/v1/namespaces/web".to_owned()]),
    ] {
        let (web, prod) = (web.clone(), prod.clone());
        play(async move |fleet, net| {
            write(fleet.server(HUB), "web", 1);
            apply(fleet, &prod);
            apply(fleet, &web);
            rest().await;
            net.lag(HUB, "clusterresourceplacements", LAG);
            assert!(merge(fleet.server(HUB), &path(&web), &edit));
            for path in &deleted {
                fleet.delete(path);
                clock::sleep(LAG / 2).await;
            }
            rest().await;
            assert_eq!(versions(fleet), ["prod"; 3], "{edit}, then {deleted:?}");
        });
    }
}

#[test]
fn new_resource_placement_waits_a_while_for_the_report_of_a_delivered_namespace() {
    for (lag, clusters, seconds) in [(2 * LAG, 3, 12), (20 * LAG, 2, 20)] {
        play(async move |fleet, net| {
            let begun = clock::monotonic();
            net.lag("member-2", "namespaces", lag);
            write(fleet.server(HUB), "web", 1);
            apply(fleet, &placement("namespace", &[scoped("NamespaceOnly")]));
            until_ready(fleet, "namespace").await;
            apply(fleet, &tenant("web", "app"));
            until_ready(fleet, "app").await;
            assert_eq!(versions(fleet).len(), clusters);
            assert!(begun.elapsed().as_secs() < seconds, "{:?}", begun.elapsed());
        });
    }
}
