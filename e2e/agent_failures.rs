//! Our agent under failures: crashes, outages, a wrong clock, a slow link, and many agents that reconnect at once.

mod app;
mod crowd;
mod link;
mod outages;

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use windlass_tests::deaths::{ALONE, Deaths, MortalAgent};
use windlass_tests::metrics::Requests;
use windlass_tests::{Fleet, Group, HubProcess, eventually, scenarios};

use self::link::Link;

const MEMBER: &str = "member-1";
const IN_WORKS: &str = "-n fleet-member-member-1";
/// The verbs of requests that change something.
const WRITE: &str = "create|update|patch|delete";
/// Schedules that fail every write once, and let the retry succeed.
pub(crate) const EVERY_WRITE: [Deaths; 3] = [
    schedule("after", 1, 1),
    schedule("before", 2, 2),
    schedule("lost", 1, 2),
];

const fn schedule(mode: &'static str, first: usize, next: usize) -> Deaths {
    Deaths { mode, first, next }
}

pub(crate) fn name_of(deaths: Deaths) -> String {
    match deaths.mode {
        "lost" => "survives_losing_every_second_response".to_owned(),
        mode => format!("survives_a_crash_{mode}_every_write"),
    }
}

pub(crate) fn tests() -> Vec<Group> {
    let mut list = scenarios! { set_up;
        outages::agent_repairs_drift_without_the_hub_and_then_sends_only_the_newest_status,
        outages::webhook_for_secrets_that_is_down_blocks_no_delivery,
        slow_link_causes_no_retries_and_no_delay_of_repairs,
        clock_that_is_ten_minutes_off_changes_nothing,
    };
    for deaths in EVERY_WRITE {
        let name = format!("lifecycle_{}", name_of(deaths));
        list = list.then(&name, &[], move |it| live_and_die(&it.fleet, deaths));
    }
    // These need their own fleet, because a member's controllers take minutes to recover from two restarts.
    let restarts = scenarios! { set_up;
        outages::one_agent_leads_after_an_outage_that_outlasts_the_lease,
        outages::leader_stays_through_a_restart_of_the_member,
    };
    vec![list.build(), restarts.build(), crowd::tests()]
}

struct Fixture {
    fleet: Fleet,
    /// The agent reaches the hub only through this link.
    link: Arc<Link>,
}

fn set_up() -> Fixture {
    let mut fleet = Fleet::real("agent-failures", 1);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    // A leader would exit while its API server is down.
    fleet.start_hub_with(&ALONE);
    let (link, url) = Link::to(&fleet.kubeconfig("hub"));
    let flags = ["--hub-server", &url, "--heartbeat-period-seconds=4"];
    fleet.join_pull(MEMBER, &flags);
    Fixture { fleet, link }
}

fn requests(fleet: &Fleet) -> Requests {
    fleet.with_agent(MEMBER, Requests::of)
}

fn healthy(fleet: &Fleet, field: &str) -> String {
    let path = format!("{{.status.conditions[?(@.type==\"Healthy\")].{field}}}");
    fleet.get("hub", "cluster member-1", &path)
}

/// Replaces the fleet's agent with a leader and a standby, each with its own environment variables.
fn elect(fleet: &Fleet, flags: &[&str], variables: [&[(&str, &str)]; 2]) -> [HubProcess; 2] {
    fleet.kill_agent(MEMBER);
    let lease = "delete lease windlass-agent -n fleet-system --ignore-not-found";
    fleet.kubectl(MEMBER, lease);
    let leader = fleet.spawn_agent(MEMBER, flags, variables[0]);
    eventually("the first agent leads", || leader.leads());
    let standby = fleet.spawn_agent(MEMBER, flags, variables[1]);
    eventually("the standby is ready", || standby.is_ready());
    [leader, standby]
}

fn live_and_die(fleet: &Fleet, deaths: Deaths) {
    let mut agent = MortalAgent::start(fleet, MEMBER, deaths);
    app::live(fleet, deaths.mode, |what, holds| agent.survive(what, holds));
    let paths = agent.paths();
    assert!(paths.len() > 30, "{paths:#?}");
    drop(agent);
    fleet.start_agent(MEMBER);
    eventually("no copy is left", || app::copies(fleet).is_empty());
}

fn slow_link_causes_no_retries_and_no_delay_of_repairs(Fixture { fleet, link }: &Fixture) {
    link.set_delay(Duration::from_millis(300));
    fleet.start_agent(MEMBER);
    app::live(fleet, "slow", |what, holds| eventually(what, holds));
    app::place(fleet, "far", "Always");
    let before = requests(fleet);
    // Each Work has one list and one watch.
    assert_eq!(before.count("hub list works"), 1, "{before:#?}");
    assert_eq!(before.count("hub error|timeout"), 0, "{before:#?}");

    app::drift_is_repaired(fleet, "far", "1");
    app::rest(fleet);
    let repair = requests(fleet).since(&before);
    assert_eq!(repair.count("hub works|works/status"), 0, "{repair:#?}");
    app::set(fleet, "hub", "far", "2");
    eventually("the change is reported", || app::runs(fleet, "far", "2"));
    app::rest(fleet);
    let change = requests(fleet).since(&before);
    assert_eq!(change.count("hub works|works/status"), 1, "{change:#?}");
    app::delete(fleet, "far");
    link.set_delay(Duration::ZERO);
}

/// The standby's clock is off in the other direction, so it differs from the leader's by twenty minutes.
fn clock_that_is_ten_minutes_off_changes_nothing(Fixture { fleet, .. }: &Fixture) {
    const SKEW: &str = "WINDLASS_CLOCK_SKEW_SECONDS";
    for (name, own, other) in [("ahead", "600", "-600"), ("behind", "-600", "600")] {
        let [leader, standby] = elect(fleet, &[], [&[(SKEW, own)], &[(SKEW, other)]]);
        eventually("the hub accepts the heartbeats", || {
            let path = "{.items[0].status.agentStatus[0].lastReceivedHeartbeat}";
            let sent = fleet.get("hub", &format!("internalmemberclusters {IN_WORKS}"), path);
            let sent = sent.parse::<Timestamp>().unwrap();
            let skew = sent.duration_since(windlass_cluster::clock::now());
            (skew.as_secs() - own.parse::<i64>().unwrap()).abs() < 300
                && healthy(fleet, "status") == "True"
        });
        let since = healthy(fleet, "lastTransitionTime");
        app::live(fleet, name, |what, holds| eventually(what, holds));
        // This takes longer than a Lease lasts, and than the hub waits for a heartbeat.
        eventually("the agent has sent six heartbeats", || {
            Requests::of(&leader).count("internalmemberclusters/status 200") >= 6
        });
        assert_eq!(healthy(fleet, "lastTransitionTime"), since, "{name}");
        assert!(leader.leads(), "{name}");
        assert_eq!(Requests::of(&standby).count(WRITE), 0, "{name}");
        let tokens = Requests::of(&leader).count("serviceaccounts/token");
        assert_eq!(tokens, 0, "{name}: the token is still new");

        drop(leader);
        eventually("the standby takes over", || standby.leads());
        drop(standby);
        eventually("the hub misses the heartbeats", || {
            healthy(fleet, "status") != "True"
        });
    }
    fleet.start_agent(MEMBER);
    eventually("the cluster is healthy", || {
        healthy(fleet, "status") == "True"
    });
}
