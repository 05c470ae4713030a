use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::json;

use super::super::changes::{ChangeAction, ClusterChangeGroup, ObjectChangeView};
use super::*;
use crate::forecast::moves::Moves;
use crate::forecast::{
    Blame, Change, Cluster, Fate, Fault, Kind, Preview, Resource, Rollout, Variant, Version,
};

fn prod(size: usize) -> Vec<String> {
    (1..=size).map(|it| format!("prod-{it}")).collect()
}

fn id(kind: &str, name: &str) -> ResourceIdentifier {
    ResourceIdentifier {
        kind: kind.to_owned(),
        namespace: Some("shop".to_owned()),
        name: name.to_owned(),
        ..ResourceIdentifier::default()
    }
}

fn cluster(name: &str, fate: Fate, reason: &str) -> Cluster {
    Cluster {
        name: name.to_owned(),
        fate,
        affinity_score: Some(7),
        topology_spread_score: Some(0),
        reason: reason.to_owned(),
        why_not: None,
    }
}

/// A new version that reaches one cluster after the other.
fn update(clusters: &[String]) -> View {
    let step = |cluster: &String| {
        vec![Change {
            cluster: cluster.clone(),
            kind: Kind::Update,
        }]
    };
    let resource = |kind| Resource {
        id: id(kind, "web"),
        changed: false,
    };
    let decided = Decided {
        snapshot: Version {
            name: "shop-2-snapshot".to_owned(),
            index: 2,
            new: true,
        },
        resources: vec![id("ResourceEnvelope", "shop-part0")],
        clusters: Vec::from_iter(clusters.iter().map(|it| cluster(it, Fate::Kept, ""))),
        variants: vec![Variant {
            clusters: clusters.to_vec(),
            resources: ["Deployment", "Ingress"].map(resource).into(),
            left_out: Vec::new(),
            manifests: None,
            fault: None,
        }],
        pending: Vec::new(),
        idle_overrides: Vec::new(),
        rollout: Rollout {
            bake_seconds: None,
            endless_wait: None,
            steps: clusters.iter().map(step).collect(),
            end: End::Complete,
        },
        update_runs: Vec::new(),
        conditions: Vec::new(),
    };
    let scheduled = json!({"type": "ClusterResourcePlacementScheduled", "status": "True", "reason": "Fulfilled",
        "message": "found all", "lastTransitionTime": "2026-01-01T00:00:00Z"});
    View {
        preview: Preview {
            has_scheduling_notes: false,
            held_edit: None,
            kind: "ClusterResourcePlacement".to_owned(),
            namespace: None,
            name: "shop".to_owned(),
            exists: true,
            deleting: None,
            scheduled: serde_json::from_value(scheduled).unwrap(),
            decided: Some(decided),
        },
        outline: None,
        gates: None,
        moves: Moves::default(),
        switch_to_apply: Vec::new(),
        takeovers: Vec::new(),
        hooks: Vec::new(),
        changes: Vec::new(),
        override_names: BTreeMap::new(),
        deletions: Vec::new(),
        warnings: Vec::new(),
        left_out: Vec::new(),
        scheduling: SchedulingProblems::default(),
        obstacles: Default::default(),
        placement: Arc::default(),
    }
}

fn changed(kind: &str, diff: String) -> ObjectChangeView {
    ObjectChangeView {
        id: id(kind, "web"),
        action: ChangeAction::Change,
        diff,
    }
}

#[test]
fn a_change_has_the_same_lines_for_any_number_of_clusters() {
    for size in [40, 1000] {
        let clusters = prod(size);
        let mut view = update(&clusters);
        // Overrides give each cluster its own host, and its own number of replicas.
        view.changes.extend(
            clusters
                .iter()
                .enumerate()
                .map(|(at, name)| ClusterChangeGroup {
                    clusters: vec![name.clone()],
                    is_new: false,
                    unread: false,
                    objects: vec![
                        changed(
                            "Deployment",
                            format!("@@ -1 +1 @@\n replicas: {at}\n-image: a\n+image: b\n"),
                        ),
                        changed("Ingress", format!("-host: {name}.old\n+host: {name}.new\n")),
                    ],
                }),
        );
        let (more, later) = (size - 3, size - 2);
        let expected = format!(
            "\
ClusterResourcePlacement shop: exists
Version 2 is new, with 2 objects: Deployment shop/web, Ingress shop/web

OBJECTS
on {size} clusters (prod-1, prod-2, prod-3 and {more} more):
  change Deployment shop/web
    -image: a
    +image: b
  change Ingress shop/web
    -host: <cluster>.old
    +host: <cluster>.new

CHOICE   COUNT   CLUSTERS
kept     {size:<5}   prod-1, prod-2, prod-3 and {more} more

ROLLOUT
1. update prod-1
2. update prod-2
3-{size}. update {later} clusters (prod-3, prod-4, prod-5 and {} more); 1 at a time
In the end, version 2 is on {size} clusters, if every step becomes ready.
",
            later - 3
        );
        let found = view.summary(false);
        assert_eq!((found.text, found.warnings), (expected, vec![]));
    }
}

#[test]
fn a_cluster_that_cannot_be_updated_is_a_warning_and_has_its_own_row() {
    let mut view = update(&prod(40));
    let decided = view.preview.decided.as_mut().unwrap();
    decided
        .variants
        .extend(["prod-7", "prod-9"].map(|name| Variant {
            clusters: vec![name.to_owned()],
            resources: Vec::new(),
            left_out: Vec::new(),
            manifests: None,
            fault: Some(Fault {
                error: format!("cluster {name}, Service a: {name} has no label region"),
                error_in: Blame::Overrides,
            }),
        }));
    decided.clusters.extend(["a", "b"].map(|name| {
        let why = format!("cluster \"{name}\" does not score high enough (affinity score: 7)");
        Cluster {
            why_not: Some("the policy prefers other clusters".to_owned()),
            ..cluster(name, Fate::Unpicked, &why)
        }
    }));
    let found = view.summary(false);
    assert_eq!(
        found.warnings,
        [
            "prod-7, prod-9 can't get this version, because the overrides can't be applied: Service a: <cluster> has no label region"
        ]
    );
    let expected = "
CHOICE       COUNT   CLUSTERS                             WHY
kept         2       prod-7, prod-9                       can't get this version
kept         38      prod-1, prod-2, prod-3 and 35 more
not picked   2       a, b                                 the policy prefers other clusters
";
    assert!(found.text.contains(expected), "{}", found.text);
}

#[test]
fn new_clusters_share_a_line_only_if_they_have_the_same_overrides() {
    let mut view = update(&prod(5));
    for (cluster, overrides) in [
        ("prod-1", &[][..]),
        ("prod-2", &["shop/host"]),
        ("prod-3", &["shop/host", "shop/replicas"]),
        ("prod-4", &["shop/host", "shop/replicas"]),
    ] {
        let names = overrides.iter().map(ToString::to_string).collect();
        view.override_names.insert(cluster.to_owned(), names);
        view.changes.push(ClusterChangeGroup {
            clusters: vec![cluster.to_owned()],
            is_new: true,
            unread: false,
            objects: vec![ObjectChangeView {
                action: ChangeAction::Add,
                ..changed("Deployment", String::new())
            }],
        });
    }
    let expected = "
on prod-3, prod-4:
  add 1 object, with overrides shop/host, shop/replicas
on prod-1:
  add 1 object
on prod-2:
  add 1 object, with override shop/host
";
    let text = view.summary(false).text;
    assert!(text.contains(expected), "{text}");
}

#[test]
fn a_cluster_that_has_failed_is_not_among_the_healthy_ones() {
    let failed = json!({"type": "Available", "status": "False", "reason": "Timeout", "message": "",
        "lastTransitionTime": "2026-01-01T00:00:00Z"});
    let placement = json!({"metadata": {"name": "shop"}, "spec": {"resourceSelectors": []},
        "status": {"placementStatuses": [{"clusterName": "prod-7", "conditions": [failed]}]}});
    let mut view = update(&prod(40));
    view.placement = Arc::new(serde_json::from_value(placement).unwrap());
    let text = view.summary(false).text;
    let row = text.lines().find(|it| it.starts_with("kept")).unwrap();
    assert!(
        row.contains(" prod-7 ") && row.ends_with("has failed"),
        "{text}"
    );
}

#[test]
fn only_a_problem_of_the_scheduler_is_a_warning() {
    let notes = ["selector \"a; b\" is idle", "rule 2 is idle"];
    for (status, message, notes, expected) in [
        ("True", "found all; really", &[][..], &[][..]),
        ("True", "found all", &notes[..], &notes[..]),
        ("False", "found 1 of 2", &[][..], &["found 1 of 2"][..]),
    ] {
        let mut view = update(&prod(1));
        view.scheduling.notes = notes.iter().map(ToString::to_string).collect();
        let scheduled = view.preview.scheduled.as_mut().unwrap();
        (scheduled.status, scheduled.message) = (status.to_owned(), message.to_owned());
        assert_eq!(view.summary(false).warnings, expected);
    }
}

#[test]
fn many_changes_and_long_diffs_are_counted() {
    let clusters = prod(40);
    let mut view = update(&clusters);
    let objects = (0..100).map(|it| changed(&format!("Kind{it}"), "-a\n+b\n".repeat(50)));
    view.changes.push(ClusterChangeGroup {
        clusters,
        is_new: false,
        unread: false,
        objects: objects.collect(),
    });
    let text = view.summary(false).text;
    assert!(
        text.contains("  change Kind0 shop/web (100 lines differ)\n"),
        "{text}"
    );
    assert!(
        text.contains("\nand 94 more changes\n") && text.lines().count() <= 24,
        "{text}"
    );
}
