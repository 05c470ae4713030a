//! Counts the hub's reconciles for one change of an app on three clusters:
//!
//! ```text
//! cargo build --workspace
//! cargo run --package windlass-tests --example reconciles
//! ```
#![allow(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a program for people who measure"
)]

use std::collections::BTreeMap;

use windlass_tests::{Fleet, eventually, fleets, is_available_at};

const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];

const APP: &str = r"
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: shop}
data: {a: 'VALUE'}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: shop}
spec:
  resourceSelectors: [{group: '', version: v1, kind: Namespace, name: shop}]
  policy: {placementType: PickAll}
  strategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 3}}
";

/// Reconciles so far, by actor.
fn reconciles(fleet: &Fleet) -> BTreeMap<String, u32> {
    let page = fleet.http("/metrics").unwrap_or_default();
    let count = |line: &str| {
        let rest = line.strip_prefix("windlass_reconcile_duration_seconds_count{actor=\"")?;
        let (actor, count) = rest.split_once("\"} ")?;
        Some((actor.to_owned(), count.parse().ok()?))
    };
    page.lines().filter_map(count).collect()
}

/// Whether a write belongs to the placement. Excludes heartbeats and lease renewals, which never stop.
fn is_of_placement(write: &str) -> bool {
    write.contains("placement.kubernetes-fleet.io") || write.contains("member-")
}

fn main() {
    let mut fleet = fleets::with_crds("reconciles", MEMBERS.len());
    fleet.start_hub();
    for member in MEMBERS {
        fleet.join(member);
    }
    fleet.apply("hub", &APP.replace("VALUE", "0"));
    eventually("the app is available", || {
        is_available_at(&fleet, "shop", "0")
    });
    for value in ["1", "2", "3", "4"] {
        let _ = fleet.settled(is_of_placement);
        let before = reconciles(&fleet);
        fleet.apply("hub", &APP.replace("VALUE", value));
        eventually("the change is available", || {
            is_available_at(&fleet, "shop", value)
        });
        let _ = fleet.settled(is_of_placement);
        let after = reconciles(&fleet);
        let cost = |actor: &str| after[actor] - before[actor];
        println!(
            "placement {} binding {}",
            cost("placement"),
            cost("binding")
        );
    }
}
