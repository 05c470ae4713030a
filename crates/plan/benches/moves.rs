//! Measures one plan of a placement when a cluster is lost, with its status: `cargo bench -p windlass-plan`.
#![allow(missing_docs, clippy::unwrap_used)]

use std::sync::Arc;

use divan::Bencher;
use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use windlass_api::member::MemberCluster;
use windlass_gates::{Class, Problem};
use windlass_objects::manifest::Manifest;
use windlass_plan::brake::Brake;
use windlass_plan::content::{Content, hashes_of};
use windlass_plan::planner::forecast::add_snapshots;
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::planner::plan;
use windlass_plan::workloads::{Scale, Workloads};

/// The hub's allocator. With glibc's, a plan for the large fleet takes about a third longer.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const NOW: Timestamp = Timestamp::constant(1_750_000_000, 0);
/// One small fleet stays in the processor's cache between plans. Ten of them take as much memory as the large one.
const SIZES: [Size; 3] = [size(1, 1_000), size(10, 1_000), size(1, 10_000)];

/// The fleets take turns, so each plan is for one of them.
#[derive(Clone, Copy, Debug)]
struct Size {
    fleets: usize,
    clusters: usize,
}

const fn size(fleets: usize, clusters: usize) -> Size {
    Size { fleets, clusters }
}

fn main() {
    divan::main();
}

/// The scheduler searches the whole fleet for a replacement.
#[divan::bench(args = SIZES, sample_count = 50)]
fn pick_3_gets_a_replacement(bencher: Bencher<'_, '_>, size: Size) {
    let policy = json!({"placementType": "PickN", "numberOfClusters": 3});
    measure(bencher, size, &policy);
}

/// Each cluster has a binding and about ten replicas.
#[divan::bench(args = SIZES, sample_count = 50)]
fn pick_all_takes_over_replicas(bencher: Bencher<'_, '_>, size: Size) {
    measure(bencher, size, &json!({"placementType": "PickAll"}));
}

fn measure(bencher: Bencher<'_, '_>, size: Size, policy: &Value) {
    let fleets = Vec::from_iter((0..size.fleets).map(|_| after_a_loss(size.clusters, policy)));
    let mut turns = fleets.iter().cycle();
    bencher.bench_local(|| turns.next().map(plan));
}

fn after_a_loss(size: usize, policy: &Value) -> ObservedState {
    let placement = json!({"metadata": {"name": "web", "uid": "u", "annotations": {"windlass.dev/class": "c"}},
        "spec": {"resourceSelectors": [], "policy": policy}});
    let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"replicas": size * 10},
        "metadata": {"name": "web", "namespace": "web", "annotations": {"windlass.dev/divide-replicas": "true"}}});
    let mut observed = ObservedState::of(Arc::new(parse(placement)), NOW);
    observed.manifests = vec![Arc::new(Manifest::of_snapshot(deployment))];
    observed.clusters = (0..size).map(|number| cluster(number, true)).collect();
    observed.class = Some(class());
    observed.brake = Brake::of(&observed.clusters);
    let workloads = Workloads::of(&observed.placement, &observed.manifests, &|_| Scale::Absent);
    observed.workloads = Some(Arc::new(workloads));
    let first = plan(&observed);
    add_snapshots(&mut observed, &first);
    observed.bindings = first.bindings.after(&[], NOW);
    let content = Content {
        placement: observed.key(),
        name: first.latest.name.clone(),
        index: first.latest.index,
        hash: first.latest.hash,
        hashes: hashes_of(&[]),
        manifests: observed.manifests.clone().into(),
        selected: Vec::new(),
        problems: Vec::new(),
    };
    observed
        .contents
        .insert(first.latest.name, Some(Arc::new(content)));
    observed.clusters[size - 1] = cluster(size - 1, false);
    assert_eq!(plan(&observed).moves.steps.len(), 1);
    observed
}

fn parse<T: DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).unwrap()
}

fn cluster(number: usize, is_healthy: bool) -> Arc<MemberCluster> {
    let conditions = [
        ("Joined", true),
        ("Healthy", is_healthy),
        ("FailoverAllowed", !is_healthy),
    ];
    let conditions = conditions.map(|(type_, is_true)| {
        let status = if is_true { "True" } else { "False" };
        json!({"type": type_, "status": status, "reason": "R", "message": "", "lastTransitionTime": NOW})
    });
    let site = if number.is_multiple_of(2) {
        "own"
    } else {
        "cloud"
    };
    Arc::new(parse(json!({
        "metadata": {"name": format!("cluster-{number:05}"), "labels": {"site": site}},
        "spec": {"identity": {"kind": "User", "name": "x"}},
        "status": {"conditions": conditions,
            "agentStatus": [{"type": "MemberAgent", "lastReceivedHeartbeat": NOW, "conditions": conditions}]},
    })))
}

fn class() -> Result<Arc<Class>, Problem> {
    let rules =
        json!([{"labelSelector": {"matchLabels": {"site": "own"}}, "weight": 3, "min": 1}, {}]);
    let spec = json!({"failover": {"after": "0s"}, "replicas": {"clusters": rules}});
    let class = parse(json!({"metadata": {"name": "c"}, "spec": spec}));
    Class::new(Arc::new(class)).map(Arc::new)
}
