//! The agent's requests, counted by its own metrics.

use std::collections::BTreeMap;

use windlass_tests::metrics::unwritten_bytes;
use windlass_tests::{Fleet, eventually};

use super::{MEMBER, roll_out};
use crate::deletions::app::{
    CLUSTER, app, config, delete, place, placed, placement, reports, whole,
};

/// The agent's requests by verb and resource, without heartbeats and watches.
fn requests(fleet: &Fleet) -> BTreeMap<String, u64> {
    let text = fleet.with_agent(MEMBER, |agent| agent.http("/metrics").unwrap_or_default());
    let mut counts = BTreeMap::new();
    for line in text
        .lines()
        .filter(|it| it.starts_with("windlass_api_requests_total"))
    {
        let label = |key: &str| {
            line.split(&format!("{key}=\""))
                .nth(1)
                .unwrap()
                .split('"')
                .next()
                .unwrap()
        };
        let (verb, resource) = (label("verb"), label("resource"));
        let is_heartbeat =
            resource == "internalmemberclusters/status" || resource.contains("readyz");
        if verb != "watch" && !is_heartbeat {
            let count: u64 = line.rsplit(' ').next().unwrap().parse().unwrap();
            *counts.entry(format!("{verb} {resource}")).or_default() += count;
        }
    }
    counts
}

/// The agent's requests during an action, and until the fleet is at rest again.
fn cost_of(fleet: &Fleet, action: impl FnOnce()) -> Vec<String> {
    drop(fleet.settled(|_| true));
    let before = requests(fleet);
    action();
    drop(fleet.settled(|_| true));
    let added = requests(fleet).into_iter().filter_map(|(what, count)| {
        let added = count - before.get(&what).copied().unwrap_or_default();
        (added > 0).then(|| format!("{what}: {added}"))
    });
    added.collect()
}

pub(super) fn change_costs_one_write_per_work_and_rest_costs_none(fleet: &Fleet) {
    place(fleet, "cheap");
    assert_eq!(cost_of(fleet, || {}), [""; 0]);
    let change = cost_of(fleet, || roll_out(fleet, "cheap", "1"));
    println!("one change: {change:?}");
    let on_hub: Vec<&String> = change.iter().filter(|it| it.contains(" works")).collect();
    assert_eq!(on_hub, ["update works/status: 1"]);
    delete(fleet, "cheap");
}

pub(super) fn restarts_of_hub_and_agent_write_nothing(fleet: &mut Fleet) {
    place(fleet, "restarted");
    drop(fleet.settled(|_| true));
    let served = |fleet: &Fleet| [fleet.served_writes("hub"), fleet.served_writes(MEMBER)];
    let before = served(fleet);
    fleet.kill_hub();
    fleet.start_agent(MEMBER);
    fleet.start_hub();
    eventually("the agent has made a pass", || {
        let metrics = fleet.with_agent(MEMBER, |agent| agent.http("/metrics").unwrap_or_default());
        metrics.contains("windlass_agent_reconciles_total{result=\"success\"}")
    });
    drop(fleet.settled(|_| true));
    assert_eq!(served(fleet), before);
    delete(fleet, "restarted");
}

pub(super) fn held_deletion_causes_no_further_writes(fleet: &Fleet) {
    let objects = app("held") + &config("held", "old") + &whole("held", "held");
    fleet.apply("hub", &objects);
    eventually("it is placed", || {
        !fleet
            .get(MEMBER, "cm old -n held", "{.metadata.uid}")
            .is_empty()
    });
    let hold = r#"--type=merge -p {"metadata":{"finalizers":["example.com/hold"]}}"#;
    fleet.kubectl(MEMBER, &format!("patch cm old -n held {hold}"));
    fleet.kubectl("hub", "delete cm old -n held");
    reports(fleet, "held", "example.com/hold");
    let waiting = cost_of(fleet, || {});
    assert!(
        waiting.iter().all(|it| it.starts_with("get ")),
        "{waiting:?}"
    );
    let free = r#"--type=merge -p {"metadata":{"finalizers":null}}"#;
    fleet.kubectl(MEMBER, &format!("patch cm old -n held {free}"));
    delete(fleet, "held");
}

/// About the size of [`large_app`].
const TEXT: usize = 100_000;

fn large_app(name: &str) -> String {
    let (head, text) = (format!("name: large, namespace: {name}"), "x".repeat(TEXT));
    app(name)
        + &format!(
            "---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{{head}}}, data: {{a: {text}}}}}\n"
        )
}

pub(super) fn stored_bytes_follow_the_objects_on_the_hub(fleet: &mut Fleet) {
    let stored = |resource: &str| {
        let (metrics, series) = (
            fleet.metrics(),
            format!("windlass_stored_bytes{{resource=\"{resource}\"}} "),
        );
        let value = metrics.lines().find_map(|line| line.strip_prefix(&series));
        value.map_or(0, |it| it.parse::<usize>().unwrap())
    };
    let listed = || fleet.get("hub", "works -A", "{.items}").len();
    let before = stored("clusterresourcesnapshots");
    fleet.apply("hub", &(large_app("stored") + &whole("stored", "stored")));
    drop(fleet.settled(|_| true));
    roll_out(fleet, "stored", "1");
    assert_eq!((stored("clusterresourcesnapshots") - before) / TEXT, 2);
    // kubectl omits the managed fields.
    let (works, listed) = (stored("works"), listed());
    assert!(
        (listed * 9 / 10..listed * 2).contains(&works),
        "{works} for {listed}"
    );
    assert!(
        fleet
            .metrics()
            .contains("windlass_etcd_quota_bytes 2147483648")
    );
    delete(fleet, "stored");
    eventually("deleted objects no longer count", || {
        stored("works") < works && stored("clusterresourcesnapshots") <= before
    });
}

pub(super) fn expected_bytes_include_works_before_they_are_written(fleet: &mut Fleet) {
    let waiting = format!("{CLUSTER}, strategy: {{type: External}}");
    let waiting = placement("expected", "expected", "NamespaceWithResources", &waiting);
    fleet.apply(
        "hub",
        &(large_app("written") + &whole("written", "written")),
    );
    placed(fleet, "written");
    eventually("a delivered app expects nothing", || {
        unwritten_bytes(&fleet.metrics()) == 0
    });
    fleet.apply("hub", &(large_app("expected") + &waiting));
    eventually("the packs count as an eighth of the app", || {
        (TEXT / 8..TEXT / 7).contains(&unwritten_bytes(&fleet.metrics()))
    });
    delete(fleet, "expected");
    delete(fleet, "written");
    eventually("a deleted placement expects nothing", || {
        unwritten_bytes(&fleet.metrics()) == 0
    });
}
