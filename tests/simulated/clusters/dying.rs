//! The hub crashes at each write of a cluster's removal.

use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const ALONE: [&str; 1] = ["--leader-elect=false"];
/// An upper bound on the number of writes. The test ends at the first failpoint that is not reached.
const MOST_WRITES: usize = 12;

pub(super) fn tests() -> Group {
    scenarios! { cluster_leaves_cleanly_after_a_hub_crash_at_any_write }.build()
}

fn cluster_leaves_cleanly_after_a_hub_crash_at_any_write() {
    let fleet = fleets::with_crds("dying", 1);
    let walked = (1..=MOST_WRITES)
        .take_while(|number| leaves(&fleet, *number))
        .count();
    println!("{walked} writes");
    assert!((3..MOST_WRITES).contains(&walked), "{walked} writes");
}

/// Lets the cluster leave with a failpoint at write `number`, and returns whether the failpoint was reached. A rejected
/// write, such as a second attempt to revoke the hub's rights, doesn't crash the hub.
fn leaves(fleet: &Fleet, number: usize) -> bool {
    let reached = || fleet.log().matches("failpoint mode").count();
    let before = reached();
    fleet.join("member-1");
    let alone = |variables: &[(&str, &str)]| {
        let mut hub = fleet.spawn_hub_with(&fleet.hub_kubeconfig(), &ALONE, variables);
        eventually("the hub is ready, or has died", || {
            hub.is_ready() || hub.ended().is_some()
        });
        hub
    };
    let hub = alone(&[]);
    eventually("the cluster has joined", || {
        let healthy = "{.status.conditions[?(@.type==\"Healthy\")].status}";
        fleet.get("hub", "cluster member-1", healthy) == "True"
    });
    drop(hub);
    let failpoint = format!("after:{number}");
    let mut hub = alone(&[("WINDLASS_FAILPOINT", &failpoint)]);
    fleet.kubectl("hub", "delete cluster member-1 --wait=false");
    let is_gone = || fleet.get("hub", "cluster member-1", "{.kind}").is_empty();
    eventually(
        &format!("{failpoint}: it dies, or has nothing to do"),
        || hub.ended().is_some() || is_gone(),
    );
    if hub.ended().is_some() {
        hub = alone(&[]);
    }
    eventually(&format!("{failpoint}: the cluster is gone"), is_gone);
    drop(hub);
    let said = "events -A --field-selector=reason=MemberClusterLeftBehind";
    let said = fleet.get("hub", said, "{.items[*].note}{.items[*].message}");
    assert_eq!(said, "", "{failpoint}: nothing is left behind");
    let secret = "secret windlass-cluster-member-1 -n fleet-system";
    assert_eq!(fleet.get("hub", secret, "{.kind}"), "", "{failpoint}");
    for what in [
        "clusterrole windlass-hub",
        "clusterrolebinding windlass-hub",
    ] {
        eventually(&format!("{failpoint}: no {what}"), || {
            fleet.get("member-1", what, "{.kind}").is_empty()
        });
    }
    reached() > before
}
