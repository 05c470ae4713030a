//! Measures our agent on real control planes, with the binary of the image:
//!
//! ```text
//! hack/image
//! export WINDLASS_BINARY=$PWD/target/x86_64-unknown-linux-musl/production/windlass
//! cargo run --package windlass-tests --example agent_figures -- 100 60
//! ```
//!
//! The arguments are the number of placements, and the seconds of each rest. Each placement has a Namespace, a
//! ConfigMap, a Service and a Deployment. The agent runs with leader election, as in its Pod. For the comparison with
//! push mode, a second cluster gets the placements that are edited.
#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a program for people who measure"
)]

use std::time::{Duration, Instant};

use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{Api, Patch, PatchParams};
use kube::config::Kubeconfig;
use serde_json::json;
use tokio::runtime::Runtime;
use windlass_cluster::{ConnectOptions, RequestCounter, connect};
use windlass_tests::deaths::ALONE;
use windlass_tests::metrics::{Requests, sum};
use windlass_tests::{Fleet, HubProcess, condition, eventually, unchanged_for};

const PULL: &str = "member-1";
const PUSH: &str = "member-2";
/// The most placements that are edited. Each is edited once per cluster, because repeated repairs are slowed down.
const EDITED: usize = 40;
/// The values of `whenToApply`, for even and odd placements.
const WHEN: [&str; 2] = ["Always", "IfNotDrifted"];
const QUIET: Duration = Duration::from_secs(5);

fn main() {
    let argument = |at, default| {
        std::env::args()
            .nth(at)
            .map_or(default, |it| it.parse().unwrap())
    };
    let placements: usize = argument(1, 100).max(2);
    let pause = Duration::from_secs(argument(2, 60) as u64);
    let mut fleet = Fleet::real("agent-figures", 2);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.start_hub_with(&ALONE);
    fleet.join(PUSH);
    fleet.join_pull(PULL, &[]);
    fleet.kill_agent(PULL);
    let agent = start(&fleet);
    rest("without placements", &agent, pause);
    (0..placements).for_each(|number| place(&fleet, number));
    rest(&format!("with {placements} placements"), &agent, pause);

    change(&fleet, &agent);
    let runtime = Runtime::new().unwrap();
    for (mode, cluster) in [("pull", PULL), ("push", PUSH)] {
        for (first, what) in ["its repair", "the placement's status"]
            .into_iter()
            .enumerate()
        {
            let numbers = (first..placements.min(EDITED)).step_by(2);
            let mut times = edit(&fleet, &runtime, cluster, numbers);
            times.sort();
            let (count, median, longest) =
                (times.len(), times[times.len() / 2], times[times.len() - 1]);
            println!(
                "{mode}: from an edit to {what}: median {median:.0?}, longest {longest:.0?} of {count}"
            );
        }
    }

    agent.signal("TERM");
    let restarted = start(&fleet);
    rest(
        &format!("with {placements} placements, after a restart"),
        &restarted,
        pause,
    );
}

fn start(fleet: &Fleet) -> HubProcess {
    // As in the agent's Deployment.
    let variables = [("MIMALLOC_ALLOW_THP", "0"), ("MIMALLOC_PURGE_DELAY", "0")];
    let agent = fleet.spawn_agent(PULL, &[], &variables);
    eventually("the agent leads", || agent.is_ready() && agent.leads());
    agent
}

fn place(fleet: &Fleet, number: usize) {
    let (name, when) = (format!("app-{number}"), WHEN[number % 2]);
    let clusters = &[PULL, PUSH][..=usize::from(number < EDITED)];
    let metadata = format!("metadata: {{name: web, namespace: {name}}}");
    let objects = format!(
        "{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}
---
{{apiVersion: v1, kind: ConfigMap, {metadata}, data: {{k: placed}}}}
---
{{apiVersion: v1, kind: Service, {metadata}, spec: {{selector: {{app: web}}, ports: [{{port: 80}}]}}}}
---
{{apiVersion: apps/v1, kind: Deployment, {metadata}, spec: {{selector: {{matchLabels: {{app: web}}}},
  template: {{metadata: {{labels: {{app: web}}}},
    spec: {{containers: [{{name: web, image: registry.example.com/web}}]}}}}}}}}
---
{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacement, metadata: {{name: {name}}},
  spec: {{resourceSelectors: [{{group: '', version: v1, kind: Namespace, name: {name}}}],
    policy: {{placementType: PickFixed, clusterNames: {clusters:?}}},
    strategy: {{applyStrategy: {{whenToApply: {when}}}, rollingUpdate: {{maxUnavailable: 100%}}}}}}}}"
    );
    fleet.apply("hub", &objects);
    eventually("it is available", || {
        condition(fleet, &name, "Available", "status") == "True"
    });
}

/// Waits until the agent has no more work.
fn settle(agent: &HubProcess) {
    let metrics = || agent.http("/metrics").unwrap();
    unchanged_for(QUIET, || sum(&metrics(), "windlass_agent_reconciles_total"));
}

/// The resident memory without mapped files, which the kernel shares and can reclaim.
fn anonymous_bytes(process: &HubProcess) -> f64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", process.pid())).unwrap();
    let line = status
        .lines()
        .find(|it| it.starts_with("RssAnon:"))
        .unwrap();
    line.split_whitespace()
        .nth(1)
        .unwrap()
        .parse::<f64>()
        .unwrap()
        * 1024.0
}

fn rest(when: &str, agent: &HubProcess, pause: Duration) {
    settle(agent);
    let cpu_time = || windlass_tests::programs::cpu_time(agent.pid());
    let (requests, cpu) = (Requests::of(agent), cpu_time());
    std::thread::sleep(pause);
    let millicores = cpu_time().saturating_sub(cpu).div_duration_f64(pause) * 1000.0;
    let memory = sum(
        &agent.http("/metrics").unwrap(),
        "process_resident_memory_bytes",
    );
    println!(
        "at rest {when}: {:.1} MB of its own, {:.1} MB with the binary's pages, {millicores:.2} millicores",
        anonymous_bytes(agent) / 1e6,
        memory / 1e6
    );
    list(
        &format!("requests in {pause:?}"),
        &Requests::of(agent).since(&requests),
    );
}

fn list(title: &str, requests: &Requests) {
    println!("  {title}:");
    for (what, count) in &requests.0 {
        println!("  {count:5} {what}");
    }
}

/// Prints the requests for one change of a ConfigMap, without those that depend on time.
fn change(fleet: &Fleet, agent: &HubProcess) {
    let of_hub = || Requests::parse(&fleet.http("/metrics").unwrap());
    let before = (of_hub(), Requests::of(agent));
    fleet.kubectl("hub", r#"patch cm web -n app-0 -p {"data":{"added":"1"}}"#);
    eventually("the change has arrived", || {
        [PULL, PUSH].map(|it| fleet.get(it, "cm web -n app-0", "{.data.added}")) == ["1"; 2]
    });
    settle(agent);
    println!("one change of a ConfigMap on both clusters:");
    let added = [
        of_hub().since(&before.0),
        Requests::of(agent).since(&before.1),
    ];
    for (title, mut requests) in ["requests of the hub", "requests of the agent"]
        .into_iter()
        .zip(added)
    {
        let periodic = [
            "watch",
            "leases",
            "memberclusters/status",
            "version",
            "readyz",
        ];
        requests
            .0
            .retain(|what, _| !periodic.iter().any(|it| what.contains(it)));
        list(title, &requests);
    }
}

/// Edits the ConfigMaps of some placements on a cluster, and returns how long each reaction took.
fn edit(
    fleet: &Fleet,
    runtime: &Runtime,
    cluster: &str,
    numbers: impl Iterator<Item = usize>,
) -> Vec<Duration> {
    let counter = RequestCounter::new(&prometheus::Registry::new()).unwrap();
    let kubeconfig = Kubeconfig::read_from(fleet.kubeconfig(cluster)).unwrap();
    let options = ConnectOptions::new(cluster);
    let client = runtime
        .block_on(connect(kubeconfig, &options, &counter))
        .unwrap();
    let value = format!("edited-on-{cluster}");
    let (patch, params) = (
        Patch::Merge(json!({"data": {"k": value}})),
        PatchParams::default(),
    );
    let measure = |number: usize| {
        let name = format!("app-{number}");
        let is_done = || match WHEN[number % 2] {
            "Always" => fleet.get(cluster, &format!("cm web -n {name}"), "{.data.k}") == "placed",
            _ => fleet
                .get("hub", &format!("crp {name}"), "{.status.placementStatuses}")
                .contains(&value),
        };
        let configs = Api::<ConfigMap>::namespaced(client.clone(), &name);
        let begin = Instant::now();
        runtime
            .block_on(configs.patch("web", &params, &patch))
            .unwrap();
        while !is_done() {
            assert!(
                begin.elapsed().as_secs() < 60,
                "the edit of {name} on {cluster} was missed"
            );
            std::thread::sleep(Duration::from_millis(5));
        }
        begin.elapsed()
    };
    numbers.map(measure).collect()
}
