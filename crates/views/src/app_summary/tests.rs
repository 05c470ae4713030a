use serde_json::{Value, json};
use windlass_api::addon::Addon;

use super::*;
use crate::running::example::now;
use crate::testing::placements::{condition, placement};
use crate::timeouts::{Ends, Running};

fn entry(cluster: &str, version: &str, last: &[Value]) -> Value {
    let mut conditions = vec![condition("Scheduled", "True", "Scheduled", "")];
    conditions.extend_from_slice(last);
    json!({"clusterName": cluster, "observedResourceIndex": version, "conditions": conditions})
}

fn available() -> Value {
    let reason = "NotAllWorkAreAvailabilityTrackable";
    condition("Available", "True", reason, "All objects are available")
}

fn rejected(why: &str) -> Value {
    condition("Applied", "False", "NotAllWorkHaveBeenApplied", why)
}

/// A placement at version 2, with `healthy` ready clusters beside the others.
fn fleet(ready: &Value, healthy: usize, others: Vec<Value>) -> Placement {
    let healthy = (1..=healthy).map(|it| entry(&format!("prod-{it}"), "2", &[available()]));
    let scheduled = condition("ClusterResourcePlacementScheduled", "True", "Found", "");
    let status = json!({"observedResourceIndex": "2", "conditions": [scheduled, ready],
        "placementStatuses": Vec::from_iter(healthy.chain(others))});
    placement("web", &status)
}

fn blocked() -> Value {
    condition("Ready", "False", "ApplyFailed", "Blocked on 2 clusters.")
}

#[test]
fn a_healthy_fleet_of_any_size_has_one_row() {
    for (size, names, is_abridged) in [
        (2, "2       prod-1, prod-2", false),
        (40, "40      prod-1, prod-2, prod-3 and 37 more", true),
        (1000, "1000    prod-1, prod-2, prod-3 and 997 more", true),
    ] {
        let ready = condition("Ready", "True", "ResourceAvailable", "All is well");
        let found = of_placement(&fleet(&ready, size, vec![]), &Default::default(), now());
        let expected = format!(
            "web: Ready for 5m; version 2, available on {size}/{size} clusters

STATE   VERSION   AGE   COUNT   CLUSTERS
Ready   2         5m    {names}
"
        );
        assert_eq!((found.text, found.is_abridged), (expected, is_abridged));
    }
}

#[test]
fn problems_come_first_and_share_a_row_only_if_they_are_the_same() {
    let silent = condition("Reachable", "False", "ClusterUnreachable", "is silent");
    let starting = condition("Available", "False", "NotAllWorkAreAvailable", "0 of 2");
    let others = vec![
        entry("old", "1", &[available()]),
        entry("slow", "2", &[starting]),
        entry("dark", "2", &[silent, available()]),
        entry("x", "2", &[rejected("host x.example is taken")]),
        entry("y", "2", &[rejected("host y.example is taken")]),
        entry("z", "2", &[rejected("no\nquota")]),
    ];
    let clock = Running {
        since: now(),
        digest: None,
        ends: Ends::At("2026-01-01T00:12:00Z".parse().unwrap()),
    };
    let evidence = ClusterEvidence {
        clocks: Some([("slow".to_owned(), clock)].into()),
        ..ClusterEvidence::default()
    };
    let expected = "\
web: Blocked, not ready for 5m; version 2 is on 39/40 clusters, and the app is available on 35/40
  Blocked on 2 clusters.

STATE         VERSION   AGE   COUNT   CLUSTERS                             DETAILS
Failed        2         5m    2       x, y                                 host <cluster>.example is taken
Failed        2         5m    1       z                                    no quota
Unreachable   2         5m    1       dark                                 last report: ready
Updating      2         5m    1       slow                                 0 of 2; times out in 7m
Behind        1         5m    1       old
Ready         2         5m    34      prod-1, prod-2, prod-3 and 31 more
";
    let found = of_placement(&fleet(&blocked(), 34, others), &evidence, now());
    assert_eq!(found.text, expected);
}

#[test]
fn many_different_failures_fit_on_a_screen_and_none_counts_as_ready() {
    let failing = (0..500).map(|it| entry(&format!("f{it}"), "2", &[rejected(&format!("#{it}"))]));
    let placement = fleet(&blocked(), 500, failing.collect());
    let text = of_placement(&placement, &Default::default(), now()).text;
    let rows = text.lines().skip(4).map(|it| {
        let words = Vec::from_iter(it.split_whitespace());
        format!("{} {}", words[0], words[3])
    });
    assert_eq!(
        Vec::from_iter(rows),
        [
            "Failed 1",
            "Failed 1",
            "Failed 1",
            "Failed 497",
            "Ready 500"
        ]
    );
}

#[test]
fn a_closed_gate_is_named_once_without_its_reason() {
    let ready = condition("Ready", "False", "WindowClosed", "0 of 2. It opens at 9.");
    let mut placement = fleet(&ready, 2, vec![]);
    for (type_, message) in [("WindowOpen", "It opens at 9"), ("ClassReady", "No class")] {
        let gate = serde_json::from_value(condition(type_, "False", "Internal", message));
        let status = placement.status.as_mut().unwrap();
        status.conditions.as_mut().unwrap().push(gate.unwrap());
    }
    let text = of_placement(&placement, &Default::default(), now()).text;
    for (words, count) in [("It opens", 1), ("No class", 1), ("Internal", 0), ("=", 0)] {
        assert_eq!(text.matches(words).count(), count, "{words}: {text}");
    }
}

#[test]
fn the_first_line_tells_the_latest_version_from_what_is_available() {
    let frozen = condition("Ready", "False", "WindowClosed", "It opens at 9.");
    for (updated, behind, expected) in [
        (
            0,
            5,
            "version 2 is on 0/5 clusters, and the app is available on 5/5",
        ),
        (
            2,
            3,
            "version 2 is on 2/5 clusters, and the app is available on 5/5",
        ),
        (5, 0, "version 2, available on 5/5 clusters"),
    ] {
        let old = (0..behind).map(|it| entry(&format!("old-{it}"), "1", &[available()]));
        let placement = fleet(&frozen, updated, old.collect());
        let text = of_placement(&placement, &Default::default(), now()).text;
        assert!(text.lines().next().unwrap().ends_with(expected), "{text}");
    }
}

#[test]
fn an_addon_has_the_words_of_a_placement() {
    for (status, reason, expected) in [
        ("True", "Available", "Ready for 5m; chart web 1.0\n"),
        (
            "False",
            "PlacementProgressing",
            "Progressing, not ready for 5m; chart web\n  why\n",
        ),
        (
            "False",
            "RolledBack",
            "Rolled back, not ready for 5m; chart web\n  why\n",
        ),
        (
            "False",
            "PlacementFailing",
            "Blocked, not ready for 5m; chart web\n  why\n",
        ),
    ] {
        let running = (status == "True").then_some("1.0");
        let addon: Addon = serde_json::from_value(json!({
            "apiVersion": "addons.windlass.dev/v1alpha1", "kind": "Addon", "metadata": {"name": "web"},
            "spec": {"chart": {"repository": "stable", "name": "web"}, "namespace": "web", "placement": {}},
            "status": {"version": "1.0", "runningVersion": running, "conditions": [condition("Ready", status, reason, "why")]},
        }))
        .unwrap();
        let found = of_addon(&addon, None, &Default::default(), now());
        assert_eq!(found.text, format!("Addon web: {expected}"));
    }
}

#[test]
fn the_first_line_gives_no_state_the_age_of_another() {
    let mut deleted = fleet(&blocked(), 1, vec![]);
    deleted.metadata.deletion_timestamp =
        serde_json::from_value(json!("2026-01-01T00:04:30Z")).unwrap();
    let mut recovered = condition("Ready", "True", "ResourceAvailable", "All is well");
    recovered["lastTransitionTime"] = json!("2026-01-01T00:04:50Z");
    for (placement, expected) in [
        (fleet(&blocked(), 1, vec![]), "Blocked, not ready for 5m;"),
        (fleet(&recovered, 1, vec![]), "Ready for 10s;"),
        (deleted, "Deleting for 30s\n"),
        // In KubeFleet's form, no condition has been False since the rollout began.
        (crate::testing::placements::rolling(), "Progressing;"),
    ] {
        let text = of_placement(&placement, &Default::default(), now()).text;
        assert!(text.starts_with(&format!("web: {expected}")), "{text}");
    }
}
