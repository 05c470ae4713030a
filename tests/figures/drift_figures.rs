//! The time from a manual edit on a cluster to its report or revert, and the requests of 100 placements at rest, on
//! real control planes:
//!
//! ```text
//! cargo build --workspace
//! cargo run --package windlass-tests --example drift_figures
//! ```
#![allow(
    clippy::unwrap_used,
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "a program for people who measure"
)]

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use windlass_tests::{Fleet, eventually, manifests, unchanged_for};

const MEMBER: &str = "member-1";
/// The apply strategies to measure. Each is used by a quarter of the placements.
const STRATEGIES: [&str; 4] = [
    "type: ReportDiff",
    "whenToApply: IfNotDrifted",
    "whenToTakeOver: IfNoDiff",
    REVERTS,
];
const REVERTS: &str = "whenToApply: Always";
const EACH: usize = 25;
const REST: Duration = Duration::from_secs(120);

fn config(name: &str, value: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: c, namespace: {name}}}, data: {{k: {value}}}}}"
    )
}

fn place(fleet: &Fleet, name: &str, strategy: &str) {
    for plane in ["hub", MEMBER] {
        fleet.apply(plane, &manifests::namespace(name));
        fleet.apply(plane, &config(name, plane));
    }
    let placement = format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacement, metadata: {{name: {name}}},
          spec: {{resourceSelectors: [{{group: '', version: v1, kind: Namespace, name: {name}}}],
            strategy: {{applyStrategy: {{{strategy}}}}}}}}}"
    );
    fleet.apply("hub", &placement);
    eventually("it is delivered", || {
        status(fleet, name).contains("AllWorkSynced")
    });
}

fn status(fleet: &Fleet, name: &str) -> String {
    fleet.get(
        "hub",
        &format!("crp {name}"),
        "{.status.placementStatuses[0]}",
    )
}

/// Measures the hub's reaction to a manual edit. The time includes running kubectl.
fn edit(fleet: &Fleet, name: &str, strategy: &str) -> Duration {
    let start = Instant::now();
    fleet.kubectl(
        MEMBER,
        &format!(r#"patch cm c -n {name} -p {{"data":{{"k":"edited"}}}}"#),
    );
    let is_done = || match strategy {
        REVERTS => fleet.get(MEMBER, &format!("cm c -n {name}"), "{.data.k}") == "hub",
        _ => status(fleet, name).contains("edited"),
    };
    while !is_done() {
        assert!(
            start.elapsed() < REST,
            "the hub has missed the edit of {name}"
        );
        std::thread::sleep(Duration::from_millis(5));
    }
    start.elapsed()
}

/// The hub's requests so far, by their labels.
fn requests(fleet: &Fleet) -> BTreeMap<String, u64> {
    let count = |line: &str| {
        let (labels, count) = line
            .strip_prefix("windlass_api_requests_total")?
            .rsplit_once(' ')?;
        Some((labels.to_owned(), count.parse().ok()?))
    };
    fleet
        .http("/metrics")
        .unwrap()
        .lines()
        .filter_map(count)
        .collect()
}

fn main() {
    let mut fleet = Fleet::real("drift-figures", 1);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.start_hub();
    fleet.join(MEMBER);
    let names = |group: usize| (0..EACH).map(move |number| format!("app-{group}-{number}"));
    for (group, strategy) in STRATEGIES.iter().enumerate() {
        names(group).for_each(|name| place(&fleet, &name, strategy));
    }
    for (group, strategy) in STRATEGIES.iter().enumerate() {
        let mut times: Vec<_> = names(group)
            .map(|name| edit(&fleet, &name, strategy))
            .collect();
        times.sort();
        println!(
            "{strategy}: median {:.0?}, longest {:.0?}",
            times[EACH / 2],
            times[EACH - 1]
        );
    }
    // Events are rate-limited, so wait until the hub has sent the remaining ones.
    unchanged_for(Duration::from_secs(5), || {
        Vec::from_iter(
            requests(&fleet)
                .into_iter()
                .filter(|(labels, _)| labels.contains("events")),
        )
    });
    let before = requests(&fleet);
    std::thread::sleep(REST);
    println!("requests in {REST:?} at rest:");
    for (labels, count) in requests(&fleet) {
        let more = count - before.get(&labels).unwrap_or(&0);
        if more > 0 {
            println!("  {more} {labels}");
        }
    }
}
