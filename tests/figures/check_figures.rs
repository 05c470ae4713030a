//! Measures the cost of metric checks, with the release binary, fake agents and a fake Prometheus:
//!
//! ```text
//! cargo build --release --package windlass
//! WINDLASS_BINARY=target/release/windlass cargo run --package windlass-tests --example check_figures
//! ```
//!
//! One stage has 100 clusters, and one check with a query per cluster. The program counts the queries and writes of its
//! measurements. Then it takes the time from a bad answer until it sees the run's rollback and the first binding with
//! the previous version. With `WINDLASS_REAL=1`, the API server is a real one.
#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a program for people who measure"
)]

mod hundred;

use std::time::Instant;

use windlass_tests::agents::Agents;
use windlass_tests::checks::{CheckedApp, FakePrometheus, Sample};
use windlass_tests::{Fleet, eventually, fleets};

use self::hundred::{CLUSTERS, join, time_until};

const MEASUREMENTS: usize = 10;
const ROLLBACKS: usize = 9;
/// The last cluster that a measurement asks for.
const LAST: &str = "c-099";

fn main() {
    let mut fleet = fleets::with_crds("check-figures", 1);
    fleet.start_hub_with(&["--leader-elect=false"]);
    let (_agents, prometheus) = (Agents::start(&fleet), FakePrometheus::start());
    join(&fleet);
    let app = CheckedApp::new(&fleet, "shop");
    let check = |passes: usize| {
        format!(
            "name: errors, prometheus: {{url: '{}'}}, query: 'errors{{cluster=\"${{MEMBER-CLUSTER-NAME}}\"}}', \
             max: '0.01', interval: 1s, passes: {passes}",
            prometheus.url()
        )
    };
    app.set_checks(&[check(1)]);
    app.place("[{name: all, labelSelector: {}, maxConcurrency: 100%}]");
    app.start_run("");
    app.wait_for("Succeeded", "True");
    app.set_checks(&[check(10_000)]);
    let (mut started, mut written) = (Vec::new(), Vec::new());
    for version in 0..ROLLBACKS {
        prometheus.script(LAST, &[Sample::Value("0")]);
        app.set_version(&format!("bad-{version}"));
        app.start_run("failureThreshold: {maxFailures: 0, onExceeded: Rollback}");
        let check = app.check("errors");
        eventually("it measures", || {
            !fleet.get("hub", &check, "{.status.passes}").is_empty()
        });
        if version == 0 {
            cost(&fleet, &prometheus);
        }
        hold_after(&prometheus, 0);
        let begun = Instant::now();
        prometheus.script(LAST, &[Sample::Value("1")]);
        started.push(time_until(begun, || {
            !app.of_run("{.status.rollbackStatus}").is_empty()
        }));
        let snapshots = || fleet.get("hub", "crb", "{.items[*].spec.resourceSnapshotName}");
        written.push(time_until(begun, || {
            snapshots().contains("shop-0-snapshot")
        }));
        app.wait_for("RolledBack", "True");
    }
    for (what, mut took) in [
        ("the rollback in the run's status", started),
        ("the first binding", written),
    ] {
        took.sort();
        let (median, longest) = (took[ROLLBACKS / 2], took[ROLLBACKS - 1]);
        println!("from a bad answer to {what}: median {median:.0?}, longest {longest:.0?}");
    }
}

/// Lets this many measurements end, and holds the last query of the next one.
fn hold_after(prometheus: &FakePrometheus, measurements: usize) {
    let before = prometheus.asked(LAST).len();
    let mut script = vec![Sample::Value("0"); measurements];
    script.push(Sample::Held);
    prometheus.script(LAST, &script);
    eventually("a query is held", || {
        prometheus.asked(LAST).len() >= before + measurements.max(1)
    });
}

fn cost(fleet: &Fleet, prometheus: &FakePrometheus) {
    let spent = || {
        (
            prometheus.asked("").len() as f64,
            fleet.writes_on_hub() as f64,
        )
    };
    hold_after(prometheus, 0);
    // The placement's status may still follow the update.
    hold_after(prometheus, MEASUREMENTS);
    let before = spent();
    hold_after(prometheus, MEASUREMENTS);
    let after = spent();
    let (queries, writes) = (after.0 - before.0, after.1 - before.1);
    println!(
        "a measurement of {CLUSTERS} clusters: {:.2} queries per cluster, {:.2} writes on the hub in total",
        queries / (MEASUREMENTS * CLUSTERS) as f64,
        writes / MEASUREMENTS as f64
    );
    prometheus.script(LAST, &[Sample::Value("0")]);
}
