//! The requests that pull mode costs with our agent. `--nocapture` prints them.

use std::collections::BTreeMap;

use serde_json::json;

use super::crowd::{Crowd, Sent};
use crate::apps::path_of;
use crate::fleet::{HUB, ask};
use crate::scale::{start, write};

const CLUSTERS: usize = 3;

/// The number of requests that are not periodic, by sender, server, method and resource.
fn count(requests: &[Sent]) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for sent in requests.iter().filter(|sent| !sent.is_periodic()) {
        let who = match (&sent.agent, &*sent.server) {
            (None, _) => "hub",
            (Some(_), HUB) => "agent to hub",
            (Some(_), _) => "agent to member",
        };
        let skipped = if sent.uri.path().starts_with("/api/") {
            3
        } else {
            4
        };
        let parts = Vec::from_iter(sent.uri.path().split('/').skip(skipped));
        let resource = match parts[..] {
            ["namespaces", _, resource, _, sub] | [resource, _, sub @ "status"] => {
                format!("{resource}/{sub}")
            }
            ["namespaces", _, resource, ..] | [resource, ..] => resource.to_owned(),
            [] => "discovery".to_owned(),
        };
        *counts
            .entry(format!("{who}: {} {resource}", sent.method))
            .or_default() += 1;
    }
    counts
}

/// The requests per cluster that start with a prefix.
fn each(counts: &BTreeMap<String, usize>, prefix: &str) -> usize {
    let matching = counts.iter().filter(|(key, _)| key.starts_with(prefix));
    matching
        .map(|(_, count)| count)
        .sum::<usize>()
        .div_ceil(CLUSTERS)
}

#[test]
fn a_change_costs_one_write_per_work_in_each_direction() {
    let costs = Crowd::play(CLUSTERS, 3, async |crowd| {
        let mut costs = Vec::new();
        crowd.place("app-4");
        costs.push(count(&crowd.requests_within(30).await));
        write(&crowd.hub, "app-1", 1);
        costs.push(count(&crowd.requests_within(30).await));
        crowd.members.iter().for_each(|it| write(it, "app-1", 7));
        costs.push(count(&crowd.requests_within(30).await));
        assert_eq!(crowd.versions("app-1"), ["1"; CLUSTERS]);
        let (hub, type_) = (&crowd.hub, "application/json");
        let config = "/api/v1/namespaces/app-2/configmaps/app";
        for path in [config, &path_of("clusterresourceplacements", "app-3")] {
            ask(hub, "DELETE", path, type_, &json!({}));
            costs.push(count(&crowd.requests_within(60).await));
        }
        assert_eq!(crowd.versions("app-2"), [""; CLUSTERS]);
        assert_eq!(crowd.versions("app-3"), [""; CLUSTERS]);
        costs
    });
    // Columns: the most requests per cluster from the agent to the hub, and to the member.
    let limits = [
        ("a new placement", 1, 8),
        ("a changed object", 1, 4),
        ("drift", 0, 1),
        // The agent lists the claims and the Pods before it deletes a ConfigMap.
        ("a deleted object", 2, 8),
        // The agent lists each kind before it deletes a Namespace.
        ("a deleted placement", 2, 45),
    ];
    for (counts, (what, ..)) in costs.iter().zip(limits) {
        println!("{what} on {CLUSTERS} clusters: {counts:#?}");
    }
    for (counts, (what, to_hub, to_member)) in costs.iter().zip(limits) {
        assert!(
            each(counts, "agent to hub") <= to_hub,
            "{what}: {counts:#?}"
        );
        assert!(
            each(counts, "agent to member") <= to_member,
            "{what}: {counts:#?}"
        );
    }
    assert_eq!(each(&costs[1], "hub: PUT works"), 1);
}

#[test]
fn rest_and_restarts_write_nothing_and_reads_do_not_grow_with_placements() {
    let restart = async |crowd: &mut Crowd| {
        crowd.process.kill();
        crowd.process = start(&crowd.folder.join(HUB));
        crowd.restart_agents();
        let mut requests = crowd.requests_within(60).await;
        let writes = Vec::from_iter(requests.iter().filter(|it| it.is_write()));
        assert!(writes.is_empty(), "{writes:#?}");
        requests.retain(|it| it.agent.is_some());
        count(&requests)
    };
    Crowd::play(CLUSTERS, 1, async move |crowd| {
        let few = restart(crowd).await;
        (2..=6).for_each(|number| crowd.place(&format!("app-{number}")));
        crowd.requests_within(30).await;
        assert_eq!(few, restart(crowd).await);
        println!("a restart of {CLUSTERS} agents: {few:#?}");

        let requests = crowd.requests_within(600).await;
        assert_eq!(count(&requests), BTreeMap::new());
        let to_hub = requests.iter().filter(|it| it.is_from_agent_to_hub());
        let to_hub = to_hub.count().div_ceil(CLUSTERS);
        println!("in 10 minutes, an idle agent sends {to_hub} requests to the hub");
        assert!(to_hub <= 16, "{to_hub}");
    });
}
