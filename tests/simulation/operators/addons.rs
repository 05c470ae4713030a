//! An Addon with an inline placement. Helm can't run in a simulation, so the tests write what the hub would after a
//! render: the list in the status, the envelopes and the placement.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use windlass_addons::pack::{Mark, Rules, pack_for_namespace};
use windlass_api::registry::keys;
use windlass_simulator::{Server, text};
use windlass_status::Digest;

use super::{APP, BOTH_MODES, Trial, Verdict, ensure, is_ready, live, placement, play};
use crate::apps::{API, path, rolling};
use crate::fleet::{Fleet, HUB, apply, merge};
use crate::net::once_in;
use crate::oracle::view::{self, name_of};

/// Namespaces that a chart may render.
const OWN: [&str; 2] = ["own-1", "own-2"];
/// Namespaces of others, in which it may have a Role.
const FOREIGN: [&str; 2] = ["team-1", "team-2"];
/// One of others that the clusters lack at first.
const LATE: &str = "late";

fn addon() -> Value {
    json!({ "apiVersion": "addons.windlass.dev/v1alpha1", "kind": "Addon", "metadata": { "name": APP },
        "spec": { "chart": { "repository": "none", "name": "none" }, "namespace": APP, "hooks": "RunWithDelete",
            "placement": { "inline": {} } } })
}

fn namespace(name: &str) -> Value {
    json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name } })
}

fn role(namespace: &str) -> Value {
    json!({ "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role",
        "metadata": { "name": "reader", "namespace": namespace },
        "rules": [{ "apiGroups": [""], "resources": ["secrets"], "verbs": ["get"] }] })
}

fn workload(image: &str) -> Value {
    let labels = json!({ "app": APP });
    json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": APP, "namespace": APP },
        "spec": { "selector": { "matchLabels": labels }, "template": { "metadata": { "labels": labels },
            "spec": { "containers": [{ "name": "c", "image": image }] } } } })
}

fn hook() -> Value {
    json!({ "apiVersion": "batch/v1", "kind": "Job",
        "metadata": { "name": "uninstall", "namespace": APP, "annotations": { "windlass.dev/hook": "pre-delete" } },
        "spec": { "template": { "spec": { "restartPolicy": "Never",
            "containers": [{ "name": "c", "image": "app:1" }] } } } })
}

fn write_render(trial: &Trial, objects: Vec<Value>, strategy: &Value) {
    // A hub whose cache still has the earlier list would restore its envelopes, and can't render these again.
    trial.restart_hub();
    let hub = trial.fleet.server(HUB);
    for object in [namespace(APP), addon()] {
        apply(hub, &path(&object), &object);
    }
    let owner = json!({ "apiVersion": addon()["apiVersion"], "kind": "Addon", "name": APP, "controller": true,
        "uid": live(hub, &addon()).unwrap()["metadata"]["uid"] });
    let mark = Mark {
        addon: APP.to_owned(),
        render: Digest::of_json(&json!(objects)),
        owner: serde_json::from_value(owner.clone()).unwrap(),
    };
    let rules = Rules {
        refuses: &|_| None,
        is_reserved: &|_| false,
        permitted: &[],
    };
    let envelopes = pack_for_namespace(APP, objects, &rules, APP).unwrap();
    let mut listed = Vec::new();
    for envelope in &envelopes {
        let object = envelope.object(&mark, envelopes.len());
        apply(hub, &path(&object), &object);
        let digest = Digest::of_json(&object["data"]).to_string();
        listed.push(
            json!({ "namespace": envelope.namespace, "name": envelope.name, "digest": digest }),
        );
    }
    assert!(merge(
        hub,
        &(path(&addon()) + "/status"),
        &json!({ "status": { "envelopes": listed } })
    ));
    write_placement(hub, &owner, strategy);
}

fn write_placement(hub: &Server, owner: &Value, strategy: &Value) {
    let envelopes = |kind| {
        json!({ "group": "placement.kubernetes-fleet.io", "version": "v1beta1", "kind": kind,
            "labelSelector": { "matchLabels": { keys::ADDON: APP } } })
    };
    let release = json!({ "group": "", "version": "v1", "kind": "Namespace", "name": APP,
        "selectionScope": "NamespaceWithResourceSelectors" });
    let selectors = [
        release,
        envelopes("ClusterResourceEnvelope"),
        envelopes("ResourceEnvelope"),
    ];
    let placement = json!({ "apiVersion": API, "kind": "ClusterResourcePlacement",
        "metadata": { "name": format!("addon-{APP}"), "ownerReferences": [owner], "labels": { keys::ADDON: APP },
            "annotations": { keys::DELETION_CONFIRMED: "false" } },
        "spec": { "resourceSelectors": selectors, "strategy": strategy } });
    apply(hub, &path(&placement), &placement);
}

async fn uninstall(trial: &mut Trial) -> Verdict {
    trial.fleet.delete(&path(&addon()));
    for _ in 0..4 {
        trial.crash();
        trial.pause().await;
    }
    let is_gone =
        |fleet: &Fleet| live(fleet.server(HUB), &addon()).is_none() && have_exactly(fleet, &[]);
    trial
        .until("the Addon and its objects are gone", is_gone)
        .await
}

/// Whether the members have these objects, and no other that a chart may render.
fn have_exactly(fleet: &Fleet, objects: &[Value]) -> bool {
    let roles = OWN.into_iter().chain(FOREIGN).chain([LATE]).map(role);
    let mut all = roles.chain(OWN.map(namespace)).chain([workload("app:1")]);
    all.all(|object| {
        let is_right = |member: &&str| {
            live(fleet.server(member), &object).is_some() == objects.contains(&object)
        };
        fleet.members().iter().all(is_right)
    })
}

/// The namespaces of others must stay as they are now, and the hub needs none but the release's.
fn protect_namespaces(trial: &Trial) {
    let state = |fleet: &Fleet| {
        let all = fleet.servers().flat_map(|(name, server)| {
            let is_guarded = move |it: &str| {
                it == LATE || FOREIGN.contains(&it) || name == HUB && OWN.contains(&it)
            };
            server
                .objects("namespaces")
                .into_iter()
                .filter(move |it| is_guarded(name_of(it)))
        });
        Vec::from_iter(all)
    };
    let before = state(&trial.fleet);
    trial.require(move |fleet| {
        let now = state(fleet);
        ensure(now == before, || format!("{before:?} became {now:?}"))
    });
}

fn create_namespaces(trial: &Trial, names: &[&str]) {
    for member in trial.fleet.members() {
        for object in names.iter().copied().map(namespace) {
            apply(trial.fleet.server(member), &path(&object), &object);
        }
    }
    protect_namespaces(trial);
}

async fn spread_over_namespaces(trial: &mut Trial) -> Verdict {
    create_namespaces(trial, &FOREIGN);
    trial.start_faults();
    let mut objects = Vec::new();
    for _ in 0..6 {
        objects = vec![workload("app:1"), role(LATE)];
        for name in OWN.into_iter().chain(FOREIGN) {
            if once_in(&mut trial.random, 2) {
                objects.push(role(name));
                objects.extend(OWN.contains(&name).then(|| namespace(name)));
            }
        }
        write_render(trial, objects.clone(), &rolling(&json!("100%")));
        if live(
            trial.fleet.server(trial.fleet.members()[0]),
            &namespace(LATE),
        )
        .is_none()
        {
            let is_named = |fleet: &Fleet| {
                placement(fleet)
                    .to_string()
                    .contains(r#"namespaces \"late\" not found"#)
            };
            trial
                .until("the missing namespace is named", is_named)
                .await?;
            create_namespaces(trial, &[LATE]);
        }
        let has_begun = |fleet: &Fleet| {
            objects.iter().all(|it| {
                fleet
                    .servers()
                    .any(|(_, server)| live(server, it).is_some())
            })
        };
        trial.until("a cluster has the objects", has_begun).await?;
        trial.crash();
        trial.pause().await;
    }
    trial
        .until("the clusters have the last render", |fleet| {
            have_exactly(fleet, &objects)
        })
        .await?;
    trial.rest().await?;
    trial.start_faults();
    uninstall(trial).await
}

#[test]
fn chart_comes_and_goes_in_other_namespaces_and_leaves_those_of_others_alone() {
    play(BOTH_MODES, spread_over_namespaces);
}

/// Installs a render without the hook. The next one has it and this image, but waits for a run.
async fn hold_hook_back(trial: &mut Trial, image: &str) -> Verdict {
    trial.start_faults();
    write_render(trial, vec![workload("app:1")], &rolling(&json!("100%")));
    let is_installed = |fleet: &Fleet| is_ready(fleet) && have_exactly(fleet, &[workload("app:1")]);
    trial.until("it is installed", is_installed).await?;
    write_render(
        trial,
        vec![workload(image), hook()],
        &json!({ "type": "External" }),
    );
    trial.pause().await;
    Ok(())
}

async fn run_late_hook(trial: &mut Trial) -> Verdict {
    hold_hook_back(trial, "app:1").await?;
    let (mut jobs, mut finished) = (BTreeMap::new(), BTreeSet::new());
    trial.require(move |fleet| {
        fleet.members().into_iter().try_for_each(|member| {
            if let Some(job) = live(fleet.server(member), &hook()) {
                let uid = text(&job, "/metadata/uid");
                let first = jobs.entry(member).or_insert_with(|| uid.to_owned());
                ensure(first == uid, || format!("the hook runs twice on {member}"))?;
                finished.extend((job["status"]["succeeded"] == 1).then_some(member));
            }
            let stays = live(fleet.server(member), &workload("app:1"))
                .is_some_and(|it| !view::is_deleted(&it));
            ensure(stays || finished.contains(member), || {
                format!("the workload leaves {member} before the hook has succeeded")
            })
        })
    });
    uninstall(trial).await
}

#[test]
fn late_hook_runs_once_before_the_workload_goes() {
    play(BOTH_MODES, run_late_hook);
}

#[test]
fn late_hook_of_another_version_of_the_workload_never_runs() {
    play(BOTH_MODES, async |trial| {
        hold_hook_back(trial, "app:2").await?;
        trial.require(|fleet| {
            let runs = fleet
                .servers()
                .find(|(_, server)| live(server, &hook()).is_some());
            runs.map_or(Ok(()), |(name, _)| Err(format!("the hook runs on {name}")))
        });
        uninstall(trial).await
    });
}
