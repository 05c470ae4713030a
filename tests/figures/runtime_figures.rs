//! Measures the operator's cost for a thousand Runtimes, with the release binary:
//!
//! ```text
//! cargo build --release --package windlass
//! WINDLASS_BINARY=target/release/windlass cargo run --package windlass-tests --example runtime_figures
//! ```
//!
//! Every tenth Runtime has a Pod. The others are scaled to zero, because the operator doesn't manage Pods. Requests,
//! memory and CPU time come from the operator's own metrics.
#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a program for people who measure"
)]

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use windlass_tests::{Fleet, HubProcess, within};

const PLANE: &str = "member-1";
const RUNTIMES: usize = 1000;
const REST: Duration = Duration::from_secs(30);
const LIMIT: Duration = Duration::from_secs(1200);

fn main() {
    let fleet = Fleet::real("runtime-figures", 1);
    fleet.install_operator(PLANE);
    fleet.kubectl(PLANE, "create namespace ai");
    let begun = Instant::now();
    let operator = start(&fleet);
    tell("started", &operator, begun);
    let items: Vec<Value> = (0..RUNTIMES).map(runtime).collect();
    let begun = Instant::now();
    let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
    fleet.apply(PLANE, &list.to_string());
    println!("applied by kubectl in {:.1?}", begun.elapsed());
    within(LIMIT, "all are ready", || ready(&operator) == RUNTIMES);
    tell("all are ready", &operator, begun);
    let before = operator.writes();
    // This sleep is the idle period to measure.
    std::thread::sleep(REST);
    tell("after a rest of 30 s", &operator, begun);
    println!("writes at rest: {}", changed(&before, &operator.writes()));
    drop(operator);
    let begun = Instant::now();
    let operator = start(&fleet);
    within(LIMIT, "all are looked at", || looks(&operator) >= RUNTIMES);
    tell("started anew", &operator, begun);
}

fn start(fleet: &Fleet) -> HubProcess {
    // The Runtimes saturate the machine, and the operator would exit if it couldn't renew its lease.
    let operator = fleet.spawn_operator(PLANE, &["--leader-elect=false"], &[]);
    within(LIMIT, "the operator leads", || {
        operator.is_ready() && operator.leads()
    });
    operator
}

fn runtime(at: usize) -> Value {
    json!({"apiVersion": "workloads.windlass.dev/v1alpha1", "kind": "Runtime",
        "metadata": {"name": format!("r-{at:04}"), "namespace": "ai"},
        "spec": {"image": {"repository": "registry.example.com/chat", "tag": "v1"},
            "replicas": i32::from(at.is_multiple_of(10)),
            "provider": {"type": "openai", "model": "m"}}})
}

fn metric(operator: &HubProcess, start: &str) -> f64 {
    let text = operator.http("/metrics").unwrap_or_default();
    let values = text.lines().filter(|line| line.starts_with(start));
    values
        .filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok())
        .sum()
}

fn ready(operator: &HubProcess) -> usize {
    metric(operator, "windlass_runtimes{state=\"ready\"}") as usize
}

fn looks(operator: &HubProcess) -> usize {
    metric(
        operator,
        "windlass_runtime_reconcile_duration_seconds_count",
    ) as usize
}

fn tell(when: &str, operator: &HubProcess, begun: Instant) {
    println!(
        "{when}: {:.1?}; memory {:.1} MiB, CPU {:.1} s, {} looks, requests {} of which writes {}",
        begun.elapsed(),
        metric(operator, "process_resident_memory_bytes") / 1024.0 / 1024.0,
        windlass_tests::programs::cpu_time(operator.pid()).as_secs_f64(),
        looks(operator),
        metric(operator, "windlass_api_requests_total"),
        sum(&operator.writes()),
    );
}

fn sum(lines: &[String]) -> f64 {
    let values = lines.iter();
    values
        .filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok())
        .sum()
}

fn changed(before: &[String], after: &[String]) -> f64 {
    sum(after) - sum(before)
}
