//! Several hub processes: one is the leader, and another takes over when it stops for any reason.

use std::cell::RefCell;
use std::process::ExitStatus;

use jiff::Timestamp;
use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, HubProcess, eventually, fleets, is_available_at, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];

/// Flags for a lease that expires sooner than the default one.
const SHORT: [&str; 6] = [
    "--leader-lease-duration",
    "4",
    "--leader-renew-deadline",
    "3",
    "--leader-retry-period",
    "1",
];

/// A lease that doesn't expire during a test, so another process gets it only if its holder releases it.
const LONG: [&str; 2] = ["--leader-lease-duration", "600"];

/// Flags for a standby that doesn't poll during a test, so only its watch can report that the lease is free.
const PATIENT: [&str; 6] = [
    "--leader-lease-duration",
    "900",
    "--leader-renew-deadline",
    "600",
    "--leader-retry-period",
    "120",
];

fn placed(name: &str, data: &str) -> String {
    format!(
        "
{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}
---
{{apiVersion: v1, kind: ConfigMap, metadata: {{name: c, namespace: {name}}}, data: {{v: '{data}'}}}}
---{}",
        Placement::new(name).yaml()
    )
}

fn data_is(fleet: &Fleet, name: &str, data: &str) -> bool {
    let what = format!("cm c -n {name}");
    MEMBERS
        .iter()
        .all(|member| fleet.get(member, &what, "{.data.v}") == data)
}

fn lease(fleet: &Fleet, field: &str) -> String {
    fleet.get(
        "hub",
        "lease windlass-hub -n fleet-system",
        &format!("{{.spec.{field}}}"),
    )
}

fn holder(fleet: &Fleet) -> String {
    lease(fleet, "holderIdentity")
}

/// The number of times that a process has read the lease, according to its metrics.
fn lease_reads(metrics: &str) -> u64 {
    let parts = [
        "windlass_api_requests_total{",
        "resource=\"leases\"",
        "verb=\"get\"",
        "code=\"200\"",
    ];
    metrics
        .lines()
        .filter(|line| parts.iter().all(|part| line.contains(part)))
        .filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok())
        .sum()
}

fn exit_status(hub: &mut HubProcess) -> ExitStatus {
    eventually("the process ends", || hub.ended().is_some());
    hub.ended().unwrap()
}

/// Starts a standby, and waits until it is ready and connected to the members.
fn standby(fleet: &Fleet, flags: &[&str]) -> HubProcess {
    let hub = fleet.spawn_hub(flags);
    eventually("the standby is ready", || hub.is_ready());
    eventually("the standby has connected the members", || {
        let metrics = hub.http("/metrics").unwrap_or_default();
        MEMBERS.iter().all(|member| {
            metrics.contains(&format!(
                "windlass_member_healthy{{cluster=\"{member}\"}} 1"
            ))
        })
    });
    assert!(!hub.leads());
    assert_eq!(
        hub.writes(),
        Vec::<String>::new(),
        "a standby writes nothing"
    );
    hub
}

fn leads_alone(fleet: &Fleet, flags: &[&str]) -> HubProcess {
    let hub = fleet.spawn_hub(flags);
    eventually("the first process leads", || hub.is_ready() && hub.leads());
    hub
}

struct Fixture {
    leader: HubProcess,
    fleet: Fleet,
}

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        a_killed_leader_is_replaced,
        leader_hands_over_immediately_on_sigterm after [a_killed_leader_is_replaced],
        paused_former_leader_exits_without_writing,
        no_hub_acts_while_kubefleet_holds_its_lease,
    };
    vec![list.build()]
}

fn set_up() -> Fixture {
    let fleet = fleets::with_crds("replicas", MEMBERS.len());
    let leader = leads_alone(&fleet, &[]);
    fleets::join(&fleet, &MEMBERS);
    fleet.apply("hub", &placed("web", "1"));
    eventually("the app is everywhere", || {
        is_available_at(&fleet, "web", "0")
    });
    Fixture { leader, fleet }
}

/// The standby takes over when the default lease expires: not earlier, and not much later.
fn a_killed_leader_is_replaced(Fixture { leader, fleet }: &mut Fixture) {
    let other = standby(fleet, &LONG);
    let before = holder(fleet);
    assert_eq!(lease(fleet, "leaseDurationSeconds"), "10");
    let renewed: Timestamp = lease(fleet, "renewTime").parse().unwrap();
    leader.signal("KILL");
    let first = lease_reads(&other.http("/metrics").unwrap());
    let mut last = first;
    fleet.apply("hub", &placed("web", "2"));
    eventually("the standby leads", || {
        let metrics = other.http("/metrics").unwrap_or_default();
        if metrics.contains("\nwindlass_leader 0") {
            last = lease_reads(&metrics);
        }
        metrics.contains("\nwindlass_leader 1")
    });
    // A standby reads the lease every 2 s, and when it changes. Load can only make it read less often.
    let reads = last - first;
    assert!((1..=8).contains(&reads), "it waited for {reads} reads");
    let acquired: Timestamp = lease(fleet, "acquireTime").parse().unwrap();
    assert!(
        acquired.duration_since(renewed).as_secs() >= 10,
        "renewed at {renewed}, taken at {acquired}"
    );
    eventually("the change is everywhere", || data_is(fleet, "web", "2"));
    assert!(other.leads());
    assert_ne!(holder(fleet), before);
    *leader = other;
}

/// The standby waits for no timer: neither for the end of the lease, nor for its next poll.
fn leader_hands_over_immediately_on_sigterm(Fixture { leader, fleet }: &mut Fixture) {
    let other = standby(fleet, &PATIENT);
    assert_eq!(lease(fleet, "leaseDurationSeconds"), LONG[1]);
    // Stop the leader while it handles a change.
    fleet.apply("hub", &placed("web", "3"));
    leader.signal("TERM");
    eventually("another process leads", || other.leads());
    assert!(exit_status(leader).success());
    eventually("the change is everywhere", || data_is(fleet, "web", "3"));
    eventually("the status says so", || is_available_at(fleet, "web", "2"));
    *leader = other;
}

fn paused_former_leader_exits_without_writing(Fixture { leader, fleet }: &mut Fixture) {
    leader.signal("KILL");
    exit_status(leader);
    // Another scenario tests the wait for the lease.
    fleet.kubectl("hub", "delete lease windlass-hub -n fleet-system");
    let mut old = leads_alone(fleet, &SHORT);
    fleet.apply("hub", &placed("gone", "1"));
    eventually("there is something to delete", || {
        is_available_at(fleet, "gone", "0")
    });
    let new = standby(fleet, &SHORT);
    // The old leader is stopped in the middle of a change.
    fleet.apply("hub", &placed("web", "4"));
    old.signal("STOP");
    fleet.apply("hub", &placed("web", "5"));
    eventually("the standby leads", || new.leads());
    eventually("the last change is everywhere", || {
        data_is(fleet, "web", "5")
    });
    fleet.kubectl("hub", "delete crp gone --timeout=60s");
    eventually("what it placed is gone", || {
        MEMBERS
            .iter()
            .all(|member| fleet.get(member, "ns gone", "{.status.phase}").is_empty())
    });
    eventually("the status says so", || {
        let path = "{.status.conditions[?(@.type==\"ClusterResourcePlacementAvailable\")].status}";
        fleet.get("hub", "crp web", path) == "True"
    });
    let last = RefCell::new(String::new());
    eventually("all is quiet", || {
        let now = state(fleet);
        last.replace(now.clone()) == now
    });
    let before = last.take();
    let holds = holder(fleet);

    let losses = || fleet.log().matches("has taken the lease").count();
    let earlier = losses();
    old.signal("CONT");
    let status = exit_status(&mut old);
    assert_eq!(status.code(), Some(1), "so that it is started again");
    assert!(
        losses() > earlier,
        "it ends because it sees the new leader, not after a timeout"
    );
    // Wait for a change by the new leader, so that any request from the old one has arrived.
    fleet.apply("hub", &placed("mark", "1"));
    eventually("the leader works", || is_available_at(fleet, "mark", "0"));
    fleet.kubectl("hub", "delete crp mark --timeout=60s");
    fleet.kubectl("hub", "delete ns mark --timeout=60s");
    assert_eq!(state(fleet), before);
    assert_eq!(holder(fleet), holds);
    assert!(new.leads());
    *leader = new;
}

/// The resourceVersions of our objects on the hub and on the members. MemberClusters are left out, because heartbeats
/// change them.
fn state(fleet: &Fleet) -> String {
    let versions = "{.items[*].metadata.name}={.items[*].metadata.resourceVersion}";
    let mut state = fleet.get("hub", "crp,crb,crs,csps", versions);
    for member in MEMBERS {
        state += &fleet.get(member, "ns,cm,appliedworks -A", versions);
    }
    assert!(state.contains("web"), "{state}");
    state
}

fn kubefleet_lease(renewed: Timestamp) -> String {
    format!(
        "
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {{name: 136224848560.hub.fleet.azure.com, namespace: fleet-system}}
spec: {{holderIdentity: hub-agent-1, leaseDurationSeconds: 600, renewTime: '{renewed:.6}'}}
"
    )
}

fn no_hub_acts_while_kubefleet_holds_its_lease(Fixture { leader, fleet }: &mut Fixture) {
    let objection = "hub-agent-1 holds the Lease fleet-system/136224848560.hub.fleet.azure.com";
    fleet.apply("hub", &kubefleet_lease(windlass_cluster::clock::now()));
    assert_eq!(exit_status(leader).code(), Some(1));

    for flags in [&SHORT[..], &["--leader-elect=false"]] {
        fleet.apply("hub", &kubefleet_lease(windlass_cluster::clock::now()));
        let mut hub = fleet.spawn_hub(flags);
        eventually("the hub is not ready, and says why", || {
            hub.http("/readyz")
                .is_ok_and(|page| page.contains(objection))
        });
        let data = flags.len().to_string();
        fleet.apply("hub", &placed("beside", &data));
        assert_eq!((hub.writes(), holder(fleet)), (Vec::new(), String::new()));
        fleet.kubectl(
            "hub",
            "delete lease 136224848560.hub.fleet.azure.com -n fleet-system",
        );
        eventually("the hub acts", || data_is(fleet, "beside", &data));
        hub.signal("TERM");
        assert!(exit_status(&mut hub).success());
    }

    fleet.apply("hub", &kubefleet_lease(Timestamp::UNIX_EPOCH));
    *leader = leads_alone(fleet, &SHORT);
}
