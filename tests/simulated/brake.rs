//! The fleet-wide brake on failovers, and how moves are reported. member-3 has an agent.

use jiff::Timestamp;
use windlass_tests::manifests::class;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use crate::moving::{assert_has, cli, pick, place, prefer, wait_for_event, wait_for_series};
use crate::notifications::receiver::Receiver;

const HUB_FLAGS: [&str; 1] = ["--leader-elect=false"];
const ALLOWED: &str = "FailoverAllowed";

struct Bed {
    fleet: Fleet,
    receiver: Receiver,
}

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        permissions_are_limited_in_rate_and_outlast_a_restart,
        the_brake_stops_failovers_except_from_a_lost_cluster after [
            permissions_are_limited_in_rate_and_outlast_a_restart,
        ],
        a_recovery_releases_the_brake_and_the_app_returns after [
            permissions_are_limited_in_rate_and_outlast_a_restart,
            the_brake_stops_failovers_except_from_a_lost_cluster,
        ],
    };
    let small = scenarios! { || fleets::in_virtual_time::with_crds("brake-restart", 2);
        a_new_hub_moves_nothing_before_the_agent_has_had_time_to_report,
    };
    vec![list.build(), small.build()]
}

fn set_up() -> Bed {
    let (mut fleet, receiver) = (
        fleets::in_virtual_time::with_crds("brake", 5),
        Receiver::start(&[]),
    );
    fleet.start_hub_with(&HUB_FLAGS);
    fleet.join_pull("member-3", &[]);
    fleet.kubectl(
        "hub",
        r#"patch cluster member-3 --type=merge -p {"spec":{"heartbeatPeriodSeconds":2}}"#,
    );
    fleets::join(&fleet, &["member-1", "member-2", "member-4", "member-5"]);
    let secret = format!(
        "{{apiVersion: v1, kind: Secret, metadata: {{name: chat, namespace: fleet-system}}, stringData: {{url: '{}'}}}}",
        receiver.url()
    );
    fleet.apply("hub", &secret);
    let quick =
        "failover: {after: 1s, returnAfter: 1h}, notifications: [{secretRef: {name: chat}}]";
    fleet.apply("hub", &class("quick", quick));
    fleet.apply("hub", &class("slow", "failover: {after: 1h}"));
    prefer(&fleet, "batch", &[], &["member-1", "member-3"]);
    prefer(&fleet, "web", &[], &["member-2"]);
    place(&fleet, "batch", "slow", &pick("batch", 2), "");
    place(&fleet, "web", "quick", &pick("web", 1), "");
    Bed { fleet, receiver }
}

/// Waits until member-1 and member-3 have permissions, and returns the time of the later one.
fn permissions(fleet: &Fleet) -> Timestamp {
    let time = |cluster: &str| {
        let path = format!("{{.status.conditions[?(@.reason==\"{ALLOWED}\")].lastTransitionTime}}");
        let time = fleet.get("hub", &format!("cluster {cluster}"), &path);
        time.parse::<Timestamp>().ok()
    };
    let both = || time("member-1").zip(time("member-3"));
    eventually("both clusters have a permission", || both().is_some());
    let (first, second) = both().unwrap();
    // Both times are rounded down.
    assert!(
        first.duration_since(second).abs().as_secs() >= 9,
        "{first}, {second}"
    );
    first.max(second)
}

fn permissions_are_limited_in_rate_and_outlast_a_restart(Bed { fleet, .. }: &mut Bed) {
    fleet.control("stop", "member-1");
    fleet.kill_agent("member-3");
    let last = permissions(fleet);
    assert_eq!(
        fleet.condition("crp batch", "Failover", "reason"),
        "Waiting"
    );
    let text = cli(fleet, "plan batch");
    println!("{text}");
    assert_has(
        &text,
        &[
            "MOVES\nFailover in ",
            "because cluster member-3 is unhealthy",
            "1. add member-",
        ],
    );

    // The new process must not trust the stored health: the agent may be back. But the time so far counts.
    let message = |fleet: &Fleet| fleet.condition("crp batch", "Failover", "message");
    eventually("both failovers have a time", || {
        !message(fleet).contains("rate limit")
    });
    let before = message(fleet);
    fleet.kill_hub();
    eventually("the permissions are from an earlier second", || {
        windlass_tests::time::now().as_second() > last.as_second()
    });
    fleet.start_hub_with(&HUB_FLAGS);
    eventually("the hub waits for the agent", || {
        message(fleet).contains("waits to see that itself")
    });
    eventually("the failovers have their old times", || {
        message(fleet) == before
    });
    assert_eq!(permissions(fleet), last);
    assert_eq!(fleet.condition("cluster member-2", ALLOWED, "status"), "");
    wait_for_series(fleet, "windlass_failover_brake_engaged 0");
}

fn the_brake_stops_failovers_except_from_a_lost_cluster(Bed { fleet, receiver }: &mut Bed) {
    assert_has(
        &cli(fleet, "plan --without member-2 -o wide"),
        &[
            "3 of 5 clusters are unhealthy: the brake engages",
            "web FleetUnhealthy - none",
        ],
    );
    fleet.control("stop", "member-2");
    fleet.wait_for_reason("crp web", "Failover", "FleetUnhealthy");
    fleet.wait_for_reason("cluster member-2", ALLOWED, "FleetUnhealthy");
    wait_for_series(fleet, "windlass_failover_brake_engaged 1");
    wait_for_event(fleet, "web", "Warning MoveBlocked Move");
    assert_eq!(
        receiver.wait_for("MoveBlocked").json()["data"]["reason"],
        "FleetUnhealthy"
    );
    assert_has(&fleet.log(), &["the failover brake is engaged"]);

    fleet.kubectl("hub", "annotate cluster member-2 windlass.dev/lost=true");
    let data = receiver.wait_for("MoveStarted").json()["data"].take();
    assert_eq!([&data["reason"], &data["from"]], ["Failover", "member-2"]);
    let replacement = data["to"].as_str().unwrap();
    eventually("the replacement has the app", || {
        fleet.get(replacement, "ns web", "{.kind}") == "Namespace"
    });
    fleet.wait_for_reason("crp web", "Failover", "FailedOver");
    wait_for_event(fleet, "web", "Normal MoveStarted Failover");
    wait_for_series(
        fleet,
        r#"windlass_moves_total{phase="Started",reason="Failover"} 1"#,
    );
    assert_eq!(
        fleet.condition("crp batch", "Failover", "reason"),
        "FleetUnhealthy"
    );
}

fn a_recovery_releases_the_brake_and_the_app_returns(Bed { fleet, receiver }: &mut Bed) {
    fleet.control("start", "member-1");
    fleet.control("start", "member-2");
    fleet.start_agent("member-3");
    fleet.kubectl("hub", "annotate cluster member-2 windlass.dev/lost-");
    for cluster in ["member-1", "member-2", "member-3"] {
        fleet.wait_for_reason(&format!("cluster {cluster}"), ALLOWED, "");
    }
    wait_for_series(fleet, "windlass_failover_brake_engaged 0");
    let text = cli(fleet, "plan web");
    println!("{text}");
    assert_has(
        &text,
        &[
            "MOVES\nReturn in ",
            "and the one on member-2 stays",
            "remove member-",
        ],
    );
    fleet.kubectl(
        "hub",
        r#"patch pclass quick --type=merge -p {"spec":{"failover":{"returnAfter":"1s"}}}"#,
    );
    wait_for_event(fleet, "web", "Normal MoveFinished Return");
    receiver.wait_for("The return of placement web");
    for placement in ["crp web", "crp batch"] {
        fleet.wait_for_reason(placement, "Failover", "NotNeeded");
    }
}

/// The stored permission is old enough, but the cluster may have recovered while no hub was running.
fn a_new_hub_moves_nothing_before_the_agent_has_had_time_to_report(fleet: &mut Fleet) {
    fleet.start_hub_with(&HUB_FLAGS);
    fleet.join_pull("member-1", &[]);
    fleet.kubectl(
        "hub",
        r#"patch cluster member-1 --type=merge -p {"spec":{"heartbeatPeriodSeconds":2}}"#,
    );
    fleets::join(fleet, &["member-2"]);
    fleet.apply("hub", &class("quick", "failover: {after: 20s}"));
    prefer(fleet, "web", &[], &["member-1"]);
    place(fleet, "web", "quick", &pick("web", 1), "");
    let clusters = |fleet: &Fleet| fleet.get("hub", "crb", "{.items[*].spec.targetCluster}");
    assert_eq!(clusters(fleet), "member-1");

    fleet.kill_agent("member-1");
    fleet.wait_for_reason("cluster member-1", ALLOWED, ALLOWED);
    fleet.kill_hub();
    let allowed = windlass_tests::time::now();
    eventually("the delay has passed", || {
        windlass_tests::time::now()
            .duration_since(allowed)
            .as_secs()
            > 20
    });
    fleet.start_hub_with(&HUB_FLAGS);
    drop(fleet.settled(|_| true));
    assert_eq!(clusters(fleet), "member-1");
    fleet.start_agent("member-1");
    fleet.wait_for_reason("crp web", "Failover", "NotNeeded");
    assert_eq!(clusters(fleet), "member-1");
}
