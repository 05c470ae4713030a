//! How fast the hub finds out why a workload fails, and what that costs. `--nocapture` prints the figures.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use serde_json::{Value, json};
use windlass_cluster::clock;
use windlass_cluster::simulated::{self, Process, Wire};
use windlass_simulator::{Server, text};

use crate::alone;
use crate::apps::rolling;
use crate::fleet::options;
use crate::fleet::{Fleet, HUB, Template, address, apply, ask, epoch};
use crate::oracle::view::BINDINGS;

const MEMBER: &str = "member-1";
const PULL: &str = "can't pull image \"missing:1\" (ImagePullBackOff)";

struct Scene {
    fleet: Fleet,
    template: Arc<Template>,
    hub: Process,
    /// The number of list requests that the hub has sent to diagnose workloads.
    lists: Arc<AtomicU64>,
}

fn play(steps: impl AsyncFnOnce(&mut Scene) + Send + 'static) {
    let template = Arc::new(Template::new());
    let played = alone(async move || {
        simulated::begin(epoch(), 1, BTreeMap::new());
        let (fleet, lists) = (template.fleet(), Arc::default());
        let wires = fleet
            .servers()
            .map(|(name, server)| (address(name), wire(name, server, &lists)));
        simulated::begin(epoch(), 1, wires.collect());
        let hub = Process::default();
        let mut scene = Scene {
            fleet,
            template,
            hub,
            lists,
        };
        scene.restart_hub().await;
        steps(&mut scene).await;
        scene.hub.kill();
        simulated::end();
        Ok(())
    });
    assert_eq!(played, Ok(()));
}

fn wire(name: &str, server: &Server, lists: &Arc<AtomicU64>) -> Wire {
    let (server, lists, is_member) = (server.clone(), Arc::clone(lists), name == MEMBER);
    Arc::new(move |request| {
        let kinds = [
            "/pods",
            "/replicasets",
            "/controllerrevisions",
            "/persistentvolumeclaims",
            "/events",
        ];
        let is_list = kinds
            .iter()
            .any(|kind| request.uri().path().ends_with(kind));
        // The hub always watches the Pods that have a node, for the properties of the cluster.
        let is_for_usage = request
            .uri()
            .query()
            .is_some_and(|it| it.contains("nodeName"));
        // It also watches all claims, to know which objects hold data.
        let is_for_data = request.uri().path() == "/api/v1/persistentvolumeclaims";
        lists.fetch_add(
            (is_member && is_list && !is_for_usage && !is_for_data).into(),
            Ordering::Relaxed,
        );
        let server = server.clone();
        Box::pin(async move { server.exchange(request).await })
    })
}

async fn pass(seconds: u64) {
    clock::sleep(Duration::from_secs(seconds)).await;
}

/// Waits for a condition, and returns how many seconds that took.
async fn until(what: &str, holds: impl Fn() -> bool) -> u64 {
    for second in 0..120 {
        if holds() {
            return second;
        }
        pass(1).await;
    }
    panic!("{what}: in vain");
}

impl Scene {
    async fn restart_hub(&mut self) {
        self.hub.kill();
        self.hub = Process::default();
        let options = options(&self.template.kubeconfig());
        drop(
            self.hub
                .run(windlass_hub::run(options, std::future::pending())),
        );
        pass(60).await;
    }

    fn write(&self, namespace: &str, kind: &str, name: &str, image: &str) {
        let labels = json!({ "placed": "yes" });
        let object = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": namespace, "labels": labels } });
        self.fleet
            .apply(&format!("/api/v1/namespaces/{namespace}"), &object);
        let mut spec = json!({ "template": { "metadata": { "labels": { "app": name } },
            "spec": { "containers": [{ "name": "app", "image": image }] } } });
        let version = if kind == "Job" {
            spec["template"]["spec"]["restartPolicy"] = json!("Never");
            "batch/v1"
        } else {
            spec["selector"] = json!({ "matchLabels": { "app": name } });
            "apps/v1"
        };
        let path = format!(
            "/apis/{version}/namespaces/{namespace}/{}s/{name}",
            kind.to_lowercase()
        );
        let object = json!({ "apiVersion": version, "kind": kind, "metadata": { "name": name }, "spec": spec });
        self.fleet.apply(&path, &object);
    }

    fn place(&self) {
        let selector = json!({ "group": "", "version": "v1", "kind": "Namespace",
            "labelSelector": { "matchLabels": { "placed": "yes" } } });
        let placement = json!({ "apiVersion": "placement.kubernetes-fleet.io/v1beta1",
            "kind": "ClusterResourcePlacement", "metadata": { "name": "all" },
            "spec": { "resourceSelectors": [selector], "strategy": rolling(&json!(1)),
                "policy": { "placementType": "PickFixed", "clusterNames": [MEMBER] } } });
        let path = crate::apps::path_of("clusterresourceplacements", "all");
        apply(self.fleet.server(HUB), &path, &placement);
    }

    fn binding(&self) -> Arc<Value> {
        self.fleet
            .server(HUB)
            .objects(BINDINGS)
            .pop()
            .unwrap_or_default()
    }

    /// The reason and the message of one of the binding's conditions.
    fn says(&self, type_: &str) -> String {
        let binding = self.binding();
        let mut all = binding["status"]["conditions"]
            .as_array()
            .into_iter()
            .flatten();
        let found = all.find(|condition| condition["type"] == type_);
        found.map_or(String::new(), |it| {
            format!("{}: {}", text(it, "/reason"), text(it, "/message"))
        })
    }

    fn lists(&self) -> u64 {
        self.lists.swap(0, Ordering::Relaxed)
    }

    /// Sets the state of the only Pod's container, as a kubelet does.
    fn container_is(&self, state: &Value, restarts: u64) {
        let member = self.fleet.server(MEMBER);
        let pod = member.objects("pods").pop().unwrap();
        let path = format!(
            "/api/v1/namespaces/web/pods/{}/status",
            text(&pod, "/metadata/name")
        );
        let status = json!({ "status": { "containerStatuses": [{ "name": "app", "restartCount": restarts,
            "state": state, "lastState": { "terminated": { "exitCode": 3, "message": "hunter2" } } }] } });
        let (is_refused, answer) = ask(
            member,
            "PATCH",
            &path,
            "application/merge-patch+json",
            &status,
        );
        assert!(!is_refused, "{answer}");
    }
}

#[test]
fn image_pull_failure_is_reported_for_each_workload_kind() {
    for kind in ["Deployment", "StatefulSet", "DaemonSet", "Job"] {
        play(async move |scene| {
            scene.write("web", kind, "app", "missing:1");
            scene.place();
            until("a Pod fails", || {
                !scene.fleet.server(MEMBER).objects("pods").is_empty()
            })
            .await;
            let sentence = format!("{kind} web/app {PULL}");
            let is_told = || scene.says("WorkloadFailing") == format!("ImagePull: {sentence}");
            let seconds = until(&sentence, is_told).await;
            assert!(scene.says("Available").contains(&sentence));
            let first = scene.lists();
            pass(600).await;
            let later = scene.lists();
            println!("{kind}: {seconds} s, {first} requests, {later} more in 10 minutes");
            assert!(seconds <= 6 && first <= 2 && later <= 26);
        });
    }
}

#[test]
fn failure_cause_stays_reported_until_a_new_version_is_applied() {
    play(async |scene| {
        scene.write("web", "Deployment", "app", "missing:1");
        scene.place();
        until("the image", || scene.says("WorkloadFailing").contains(PULL)).await;
        let phases = [
            json!({ "waiting": { "reason": "CrashLoopBackOff" } }),
            json!({ "running": {} }),
            json!({ "terminated": { "exitCode": 3, "message": "hunter2" } }),
        ];
        scene.container_is(&phases[0], 1);
        let crash = "Deployment web/app keeps crashing: container \"app\" exits with code 3 (CrashLoopBackOff)";
        until("the crash", || {
            scene.says("WorkloadFailing") == format!("CrashLoop: {crash}")
        })
        .await;
        let before = scene.binding();
        for (restarts, phase) in (1..7).zip(phases.iter().cycle()) {
            scene.container_is(phase, restarts);
            pass(61).await;
        }
        scene.restart_hub().await;
        assert_eq!(scene.binding(), before, "no write");

        pass(300).await;
        let late = scene.says("Available");
        assert!(
            late.starts_with("Timeout: ") && late.ends_with(crash),
            "{late}"
        );
        let before = scene.binding();
        scene.restart_hub().await;
        assert_eq!(scene.binding(), before, "no write");

        scene.write("web", "Deployment", "app", "web:2");
        until("it is applied", || {
            scene.binding()["status"]["observedDigest"] != before["status"]["observedDigest"]
        })
        .await;
        assert_eq!(scene.says("WorkloadFailing"), "");
    });
}

#[test]
fn healthy_workloads_cause_no_diagnostic_requests() {
    play(async |scene| {
        for kind in ["Deployment", "StatefulSet", "DaemonSet", "Job"] {
            scene.write("web", kind, "app", "web:1");
        }
        scene.place();
        pass(600).await;
        assert!(
            scene.says("Available").contains("AllWorkAreAvailable"),
            "{}",
            scene.says("Available")
        );
        assert_eq!(scene.lists(), 0);
    });
}

#[test]
fn diagnosing_a_thousand_failing_workloads_takes_few_requests() {
    play(async |scene| {
        for number in 0..1000 {
            scene.write(
                &format!("web-{}", number % 20),
                "Deployment",
                &format!("app-{number}"),
                "missing:1",
            );
        }
        scene.place();
        until("the image", || scene.says("WorkloadFailing").contains(PULL)).await;
        let binding = scene.binding();
        let listed = binding["status"]["failedPlacements"].as_array().unwrap();
        assert!(listed.iter().all(|it| it["condition"]["message"] == PULL));
        let first = scene.lists();
        pass(300).await;
        let later = scene.lists();
        println!("1,000 Deployments: {first} requests, {later} more in 5 minutes");
        assert!(first <= 4 && later <= 32);
    });
}
