//! What placements and commands say about a cluster that does not answer.

use windlass_tests::{Fleet, condition, eventually};

use super::{HUB_FLAGS, app, assert_contains, cli, placement, ready, series, try_cli};

const TENANT: &str = "
{apiVersion: v1, kind: ConfigMap, metadata: {name: own, namespace: bare}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourcePlacement
metadata: {name: own, namespace: bare}
spec:
  resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: own}]
  policy: {placementType: PickFixed, clusterNames: [member-3]}
";

/// `wait` returns at once if `--max-unreachable` is high enough, and otherwise says why it keeps waiting.
fn expect_waits(fleet: &Fleet, placement: &str, flags: &str, limits: [&str; 2]) {
    let wait = |limit: &str, timeout: &str| {
        let command =
            format!("wait {placement} --max-unreachable {limit} --timeout {timeout}{flags}");
        try_cli(fleet, &command)
    };
    let [too_low, enough] = limits;
    assert_contains(&wait(enough, "90s").unwrap(), "unreachable since");
    assert_contains(&wait(too_low, "3s").unwrap_err(), "--max-unreachable 1");
}

fn expect_status(fleet: &Fleet) {
    let text = cli(fleet, "status shop");
    assert_contains(&text, "shop: Unreachable, not ready for ");
    assert_contains(&text, "last report: ready");
    let text = cli(fleet, "status shop -o wide");
    assert_contains(&text, "available on 2/3, Unreachable");
    let row = text
        .lines()
        .find(|line| line.starts_with("member-3 ") && line.contains("Unreachable"));
    assert_contains(row.unwrap_or_default(), "; last report: Available");
    assert_contains(&cli(fleet, "status"), "unreachable since");
}

pub(super) fn unreachable_cluster_is_not_ready_despite_its_last_report(fleet: &mut Fleet) {
    let two_at_once = placement("shop", "strategy: {rollingUpdate: {maxUnavailable: 2}}");
    fleet.apply("hub", &app("shop", ""));
    fleet.apply("hub", &two_at_once);
    cli(fleet, "wait shop --timeout 90s");
    fleet.apply(
        "hub",
        &placement("bare", "").replace("Namespace,", "Namespace, selectionScope: NamespaceOnly,"),
    );
    fleet.apply(
        "hub",
        "{apiVersion: v1, kind: Namespace, metadata: {name: bare}}",
    );
    fleet.apply("hub", TENANT);
    cli(fleet, "wait own -n bare --timeout 90s");

    fleet.control("stop", "member-3");
    for placement in ["crp shop", "rp own -n bare"] {
        eventually("only the cluster is missing", || {
            ready(fleet, placement, "reason") == "ReadyWhereReachable"
        });
        assert_eq!(ready(fleet, placement, "status"), "False");
        assert_contains(
            &ready(fleet, placement, "message"),
            "member-3 has been unreachable since 20",
        );
    }
    assert_eq!(condition(fleet, "shop", "Available", "status"), "True");
    assert_contains(&series(fleet, "shop").join(""), "cause=\"Unreachable\"");
    let table = fleet.kubectl("hub", "get cluster member-3");
    let last: Vec<_> = table
        .lines()
        .filter_map(|line| line.split_whitespace().last())
        .collect();
    assert_eq!(last, ["HEALTHY", "False"]);
    expect_status(fleet);
    expect_waits(fleet, "shop", "", ["0", "34%"]);
    expect_waits(fleet, "own -n bare", " --status-only", ["99%", "1"]);

    // The unreachable cluster can't get the new version.
    fleet.apply(
        "hub",
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: new, namespace: shop}}",
    );
    cli(fleet, "wait shop --max-unreachable 1 --timeout 90s");
    assert_eq!(
        fleet.get("member-2", "cm new -n shop", "{.kind}"),
        "ConfigMap"
    );
    eventually("nothing claims that the others are blocked", || {
        let summary = ready(fleet, "crp shop", "message");
        summary.starts_with("member-3 has been")
            && summary.ends_with("2 of 3 clusters updated, 1 unreachable.")
    });

    in_kubefleet_form(fleet);
    fleet.control("start", "member-3");
    cli(fleet, "wait shop --timeout 90s");
    cli(fleet, "wait own -n bare --timeout 90s");
    assert!(!cli(fleet, "status shop").contains("nreachable"));
}

fn in_kubefleet_form(fleet: &mut Fleet) {
    fleet.kill_hub();
    fleet.start_hub_with(&[HUB_FLAGS[0], "--status-form=kubefleet"]);
    eventually("the status has no summary", || {
        ready(fleet, "rp own -n bare", "status").is_empty()
    });
    assert_contains(
        &cli(fleet, "status own -n bare"),
        "bare/own: Unreachable, not ready for ",
    );
    expect_waits(fleet, "own -n bare", "", ["0", "1"]);
    fleet.kill_hub();
    fleet.start_hub_with(&HUB_FLAGS);
}
