//! Outages of the hub and of members, and many agents that return at once.

use std::collections::BTreeMap;

use jiff::SignedDuration;
use serde_json::json;
use windlass_cluster::simulated;

use super::crowd::{Crowd, Sent};
use crate::fleet::{HUB, MEMBER_CLUSTERS, merge};
use crate::oracle::view::condition;
use crate::scale::{PLACEMENTS, is_available, start, write};

const HOUR: u64 = 3600;

impl Crowd {
    fn stop_hub(&self) {
        self.process.kill();
        self.hub.set_up(false);
    }

    fn start_hub(&mut self) {
        self.hub.compact();
        self.hub.set_up(true);
        self.process = start(&self.folder.join(HUB));
    }

    /// Whether the hub reports its only cluster as healthy.
    fn is_healthy(&self) -> bool {
        let clusters = self
            .hub
            .objects("memberclusters.cluster.kubernetes-fleet.io");
        condition(&clusters[0]["status"], "Healthy") == "True"
    }

    /// Changes the first app, and checks that all clusters get the change.
    async fn roll_out(&self) {
        write(&self.hub, "app-1", 1);
        self.requests_within(10).await;
        assert!(self.versions("app-1").iter().all(|it| it == "1"));
        assert!(is_available(&self.hub.objects(PLACEMENTS)[0], "1"));
    }
}

fn assert_no_writes(requests: &[Sent]) {
    let is_event = |it: &Sent| it.uri.path().contains("/events");
    let write = requests.iter().find(|it| it.is_write() && !is_event(it));
    assert!(write.is_none(), "{write:?}");
}

/// Stops the hub for two days. Of each, `hours` pass in virtual time, and the wall clock skips the others.
fn away_for_days(hours: u8) {
    Crowd::play(1, 2, async move |crowd| {
        crowd.stop_hub();
        for restarts in [false, true] {
            let requests = crowd.requests_within(u64::from(hours) * HOUR).await;
            simulated::jump(SignedDuration::from_hours((24 - hours).into()));
            let other = requests
                .iter()
                .find(|it| it.server != HUB && !it.is_periodic());
            assert!(other.is_none(), "{other:?}");
            let attempts =
                requests.iter().filter(|it| it.server == HUB).count() / usize::from(hours);
            println!("an agent sends {attempts} requests per hour to a hub that is down");
            assert!(attempts <= 600, "{attempts}");
            if restarts {
                crowd.restart_agents();
            }
            write(&crowd.members[0], "app-1", 7);
            crowd.requests_within(if restarts { 10 } else { 1 }).await;
            assert_eq!(crowd.versions("app-1"), ["0"]);
            assert_eq!(crowd.versions("app-2"), ["0"]);
        }
        crowd.start_hub();
        assert_no_writes(&crowd.requests_within(120).await);
        crowd.roll_out().await;
    });
}

#[test]
fn agent_repairs_drift_while_the_hub_is_away_for_days() {
    away_for_days(2);
}

#[test]
#[ignore = "it is slow: hack/test --nightly runs it"]
fn agent_repairs_drift_while_the_hub_is_away_for_days_of_virtual_time() {
    away_for_days(24);
}

#[test]
fn an_outage_right_after_another_is_reported_before_the_next_heartbeat() {
    Crowd::play(1, 1, async |crowd| {
        crowd.members[0].set_up(false);
        crowd.requests_within(200).await;
        assert!(!crowd.is_healthy());
        // A new period brings a heartbeat at once, while the watches still pause.
        crowd.members[0].set_up(true);
        let period = json!({"spec": {"heartbeatPeriodSeconds": 300}});
        merge(&crowd.hub, &format!("{MEMBER_CLUSTERS}/member-1"), &period);
        crowd.requests_within(1).await;
        assert!(crowd.is_healthy());
        crowd.members[0].set_up(false);
        crowd.requests_within(10).await;
        assert!(!crowd.is_healthy());
    });
}

/// Stops the hub for some minutes, and checks the requests of the agents after its return.
fn reconnect(agents: usize) {
    let requests = Crowd::play(agents, 1, async |crowd| {
        crowd.stop_hub();
        crowd.requests_within(300).await;
        crowd.start_hub();
        let requests = crowd.requests_within(60).await;
        crowd.roll_out().await;
        requests
    });
    assert_no_writes(&requests);
    let (mut by_agent, mut by_second) = (BTreeMap::new(), BTreeMap::new());
    let mut beats = BTreeMap::new();
    for sent in requests.iter().filter(|it| it.is_from_agent_to_hub()) {
        let second = (sent.at - requests[0].at).as_secs();
        *by_agent.entry(&sent.agent).or_insert(0) += 1;
        *by_second.entry(second).or_insert(0) += 1;
        if sent.uri.path().ends_with("/status") {
            beats.entry(&sent.agent).or_insert(second);
        }
    }
    let total: usize = by_agent.values().sum();
    let (most, peak) = (
        by_agent.values().max().unwrap(),
        by_second.values().max().unwrap(),
    );
    let last = beats.values().max().unwrap();
    println!(
        "{agents} agents reconnect: {total} requests, at most {most} per agent and {peak} per second; the last \
         heartbeat arrives after {last} s"
    );
    assert_eq!(beats.len(), agents, "each agent sends a heartbeat");
    assert!(*most <= 8, "{most} requests of one agent");
    // Without jitter, one second would have all requests.
    assert!(*peak <= total / 8, "{by_second:?}");
}

#[test]
fn fifty_agents_reconnect_without_writes_and_spread_their_requests() {
    reconnect(50);
}

#[test]
#[ignore = "it is slow: hack/test --nightly runs it"]
fn a_thousand_agents_reconnect_without_writes_and_spread_their_requests() {
    reconnect(1000);
}
