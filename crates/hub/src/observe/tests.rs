//! Compares the counters with a complete count, and checks their series and the page that lists them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use prometheus::proto::{MetricFamily, MetricType};
use proptest::prelude::*;
use windlass_api::conditions::{Stage, Status};

use super::collector::{FAILING_SERIES, INDEXES};
use super::*;

fn summary(placement: &str, cluster: &str, index: u64, applied: Status, behind: bool) -> Summary {
    Summary {
        placement: placement.into(),
        cluster: cluster.into(),
        index: Some(index),
        stages: vec![
            (Stage::WorkSynchronized, Status::True),
            (Stage::Applied, applied),
        ],
        failing: (applied == Status::False).then_some(Stage::Applied),
        is_behind: behind,
    }
}

fn facts(index: Option<u64>, latest: Option<u64>, is_complete: bool) -> PlacementFacts {
    PlacementFacts {
        index,
        latest,
        is_scheduled: true,
        is_complete,
    }
}

struct World {
    registry: Registry,
    observer: Observer,
}

impl World {
    fn new() -> Self {
        let registry = Registry::new();
        let events = Events::silent().unwrap();
        let observer = Observer::new(&registry, &Queues::default(), events).unwrap();
        observer.lead();
        Self { registry, observer }
    }

    /// Series of a family as `label=value … number`, labels in order of their names.
    fn series(&self, name: &str) -> Vec<String> {
        let families = self.registry.gather();
        let family = families.iter().find(|family| family.name() == name);
        let lines = family
            .map(MetricFamily::get_metric)
            .unwrap_or_default()
            .iter()
            .map(|metric| {
                let labels: String = metric
                    .get_label()
                    .iter()
                    .map(|l| format!("{} ", l.value()))
                    .collect();
                format!("{labels}{}", metric.get_gauge().get_value())
            });
        lines.collect()
    }
}

#[test]
fn series_are_created_and_removed_with_their_objects() {
    let world = World::new();
    let now = clock::monotonic();
    {
        let mut tally = world.observer.tally.lock();
        tally.cluster("east", true);
        tally.cluster("west", true);
        tally.placement("web", &facts(Some(4), Some(4), false), false, now);
        tally.binding(
            "web-east",
            Some(summary("web", "east", 4, Status::False, false)),
        );
        tally.binding(
            "web-west",
            Some(summary("web", "west", 3, Status::True, false)),
        );
    }
    assert_eq!(
        world.series("windlass_placement_clusters"),
        [
            "Applied web False 1",
            "Applied web True 1",
            "WorkSynchronized web True 2",
        ]
    );
    assert_eq!(
        world.series("windlass_placement_clusters_by_index"),
        ["3 web 1", "4 web 1"]
    );
    assert_eq!(world.series("windlass_failing"), ["east Applied web 1"]);
    assert_eq!(
        world.series("windlass_cluster_failed_placements"),
        ["east 1", "west 0"]
    );
    assert_eq!(
        world.series("windlass_cluster_lagging_placements"),
        ["east 0", "west 1"]
    );
    assert_eq!(world.series("windlass_placement_scheduled"), ["web 1"]);
    // The failure is fixed.
    world.observer.tally.lock().binding(
        "web-east",
        Some(summary("web", "east", 4, Status::True, false)),
    );
    assert_eq!(world.series("windlass_failing"), [""; 0]);
    assert_eq!(
        world.series("windlass_cluster_failed_placements"),
        ["east 0", "west 0"]
    );
    // With a new index, all clusters are behind.
    world
        .observer
        .tally
        .lock()
        .placement("web", &facts(Some(5), Some(5), false), false, now);
    assert_eq!(
        world.series("windlass_cluster_lagging_placements"),
        ["east 1", "west 1"]
    );
    // The placement and one cluster are deleted.
    {
        let mut tally = world.observer.tally.lock();
        tally.placement_gone("web");
        tally.binding("web-east", None);
        tally.binding("web-west", None);
        tally.cluster("west", false);
    }
    for name in [
        "windlass_placement_scheduled",
        "windlass_placement_clusters",
        "windlass_placement_clusters_by_index",
    ] {
        assert_eq!(world.series(name), [""; 0]);
    }
    assert_eq!(
        world.series("windlass_cluster_lagging_placements"),
        ["east 0"]
    );
}

#[test]
fn number_of_failing_and_index_series_is_limited() {
    let world = World::new();
    {
        let mut tally = world.observer.tally.lock();
        tally.placement(
            "web",
            &facts(Some(900), None, false),
            true,
            clock::monotonic(),
        );
        for n in 0..900 {
            let failed = summary("web", &format!("c{n:03}"), n, Status::False, false);
            tally.binding(&format!("b{n}"), Some(failed));
        }
    }
    assert_eq!(world.series("windlass_failing").len(), FAILING_SERIES);
    assert_eq!(world.series("windlass_failing_dropped"), ["400"]);
    let indexes = world.series("windlass_placement_clusters_by_index");
    assert_eq!(indexes.len(), INDEXES + 1);
    assert_eq!(indexes[0], "895 web 1");
    assert_eq!(indexes[INDEXES], "older web 895");
}

#[test]
fn rollout_duration_runs_from_new_index_to_completion() {
    const EXTERNAL: Option<u64> = None;
    /// Columns: index, whether the rollout is complete, the reported duration in seconds.
    type Row = (Option<u64>, bool, Option<u64>);
    let rows: [(&str, bool, &[Row]); 6] = [
        (
            "from its creation",
            false,
            &[
                (None, false, None),
                (Some(0), false, None),
                (Some(0), true, Some(20)),
            ],
        ),
        (
            "once",
            false,
            &[
                (Some(0), true, Some(0)),
                (Some(0), false, None),
                (Some(0), true, None),
            ],
        ),
        (
            "the next index",
            true,
            &[
                (Some(0), true, None),
                (Some(1), false, None),
                (Some(1), true, Some(10)),
            ],
        ),
        (
            "a later index starts anew",
            true,
            &[
                (Some(0), true, None),
                (Some(1), false, None),
                (Some(2), false, None),
                (Some(2), true, Some(10)),
            ],
        ),
        (
            "clusters disagree in between",
            true,
            &[
                (Some(0), true, None),
                (None, false, None),
                (None, false, None),
                (Some(1), true, Some(20)),
            ],
        ),
        (
            "begun before the process",
            true,
            &[(Some(3), false, None), (Some(3), true, None)],
        ),
    ];
    for (what, initial, steps) in rows {
        let mut tally = Tally::default();
        let mut now = clock::monotonic();
        for (step, (index, complete, reported)) in steps.iter().enumerate() {
            let took = tally.placement(
                "web",
                &facts(*index, EXTERNAL, *complete),
                initial && step == 0,
                now,
            );
            assert_eq!(
                took.map(|took| took.as_secs()),
                *reported,
                "{what}, step {step}"
            );
            now += Duration::from_secs(10);
        }
    }
}

#[derive(Clone, Debug)]
enum Step {
    Binding(u8, Option<(u8, u8, u64, u8, bool)>),
    Placement(u8, Option<Option<u64>>),
    Cluster(u8, bool),
}

fn step() -> impl Strategy<Value = Step> {
    let binding = (
        0..6u8,
        proptest::option::of((0..3u8, 0..3u8, 0..3u64, 0..3u8, any::<bool>())),
    );
    prop_oneof![
        4 => binding.prop_map(|(name, what)| Step::Binding(name, what)),
        2 => (0..3u8, proptest::option::of(proptest::option::of(0..3u64)))
            .prop_map(|(name, latest)| Step::Placement(name, latest)),
        1 => (0..3u8, any::<bool>()).prop_map(|(name, known)| Step::Cluster(name, known)),
    ]
}

proptest! {
    #[test]
    fn incremental_counters_equal_a_full_recount(steps in proptest::collection::vec(step(), 0..60)) {
        let mut tally = Tally::default();
        let now = clock::monotonic();
        let mut bindings: BTreeMap<u8, Summary> = BTreeMap::new();
        let mut placements: BTreeMap<String, Option<u64>> = BTreeMap::new();
        let mut clusters: BTreeSet<String> = BTreeSet::new();
        for step in steps {
            match step {
                Step::Binding(name, what) => {
                    let new = what.map(|(placement, cluster, index, applied, behind)| {
                        let applied = [Status::True, Status::False, Status::Unknown][usize::from(applied)];
                        summary(&format!("p{placement}"), &format!("c{cluster}"), index, applied, behind)
                    });
                    tally.binding(&name.to_string(), new.clone());
                    match new {
                        Some(new) => drop(bindings.insert(name, new)),
                        None => drop(bindings.remove(&name)),
                    }
                }
                Step::Placement(name, Some(latest)) => {
                    let name = format!("p{name}");
                    tally.placement(&name, &facts(latest, latest, false), false, now);
                    placements.insert(name, latest);
                }
                Step::Placement(name, None) => {
                    tally.placement_gone(&format!("p{name}"));
                    placements.remove(&format!("p{name}"));
                }
                Step::Cluster(name, known) => {
                    let name = format!("c{name}");
                    tally.cluster(&name, known);
                    if known { clusters.insert(name); } else { clusters.remove(&name); }
                }
            }
            let known: Vec<String> = tally.placements().map(|(name, _, _)| name.to_owned()).collect();
            prop_assert_eq!(known, placements.keys().cloned().collect::<Vec<_>>());
            for (name, _, counted) in tally.placements() {
                let own = bindings.values().filter(|summary| *summary.placement == *name);
                let mut by_stage: BTreeMap<(Stage, Status), usize> = BTreeMap::new();
                let mut by_index: BTreeMap<Option<u64>, usize> = BTreeMap::new();
                for summary in own {
                    for stand in &summary.stages { *by_stage.entry(*stand).or_default() += 1; }
                    *by_index.entry(summary.index).or_default() += 1;
                }
                prop_assert_eq!(&counted.by_stage, &by_stage);
                prop_assert_eq!(&counted.by_index, &by_index);
            }
            let known: BTreeSet<String> = tally.clusters().map(|(name, _)| name.to_owned()).collect();
            prop_assert_eq!(&known, &clusters);
            for (name, counted) in tally.clusters() {
                let own = || bindings.values().filter(|summary| *summary.cluster == *name);
                let lags = |summary: &&Summary| {
                    let latest = placements.get(&*summary.placement).copied().flatten();
                    summary.is_behind || latest.is_some_and(|latest| summary.index != Some(latest))
                };
                prop_assert_eq!(counted.failed, own().filter(|s| s.failing.is_some()).count());
                prop_assert_eq!(counted.lagging, own().filter(lags).count());
            }
            let failing: BTreeSet<_> = bindings.values().filter(|s| s.failing.is_some())
                .map(|s| (s.placement.clone(), s.cluster.clone())).collect();
            prop_assert_eq!(tally.failing().1, failing.len());
        }
        for name in bindings.keys() { tally.binding(&name.to_string(), None); }
        for name in placements.keys() { tally.placement_gone(name); }
        for name in &clusters { tally.cluster(name, false); }
        prop_assert!(tally.is_empty(), "nothing is kept of what is gone");
    }
}

/// A placement with strategy RollingUpdate at index 4. Each condition is written as `Type Status Reason`.
fn placement_with(conditions: &[&str]) -> Placement {
    let condition = |text: &&str| {
        let words: Vec<&str> = text.split(' ').collect();
        serde_json::json!({ "type": words[0], "status": words[1], "reason": words[2], "message": "",
                            "lastTransitionTime": "2026-01-01T00:00:00Z" })
    };
    let conditions: Vec<_> = conditions.iter().map(condition).collect();
    serde_json::from_value(serde_json::json!({
        "metadata": { "name": "web", "namespace": "shop" }, "spec": { "resourceSelectors": [] },
        "status": { "observedResourceIndex": "4", "conditions": conditions },
    }))
    .unwrap()
}

#[test]
fn held_placement_has_a_series_for_each_false_gate_condition() {
    let (world, key) = (World::new(), ObjectKey::namespaced("shop", "web"));
    let rows: [(&[&str], &[&str]); 9] = [
        (&["Paused True Paused"], &["shop/web Paused 1"]),
        (
            &["Paused True Paused", "AutoRun False Paused"],
            &["shop/web Paused 1"],
        ),
        (&["Paused False Resumed"], &[]),
        (
            &["ClassReady False ClassNotFound"],
            &["shop/web ClassNotFound 1"],
        ),
        (
            &["ClassReady True ClassValid", "AutoRun True UpToDate"],
            &[],
        ),
        (
            &[
                "WindowOpen False WindowClosed",
                "DependenciesReady False DependencyNotReady",
            ],
            &["shop/web DependencyNotReady 1", "shop/web WindowClosed 1"],
        ),
        (&["Ready False WindowClosed"], &[]),
        (&["AutoRun False OfALaterVersion"], &[]),
        (
            &["AutoRun False VersionNotRolledOut"],
            &["shop/web VersionNotRolledOut 1"],
        ),
    ];
    for (conditions, expected) in rows {
        world
            .observer
            .held
            .record(&key, Some(&placement_with(conditions)));
        assert_eq!(
            world.series("windlass_placement_held"),
            expected,
            "{conditions:?}"
        );
    }
    world.observer.held.record(&key, None);
    assert_eq!(world.series("windlass_placement_held"), [""; 0]);
}

#[test]
fn cluster_that_waits_for_a_window_or_a_pause_does_not_lag() {
    let world = World::new();
    let old = summary("web", "east", 3, Status::True, false);
    world.observer.tally.lock().cluster("east", true);
    world.observer.tally.lock().binding("web-east", Some(old));
    for (condition, expected) in [
        ("ClassReady True ClassValid", "east 1"),
        ("WindowOpen False WindowClosed", "east 0"),
        ("Paused False Resumed", "east 1"),
        ("Paused True Paused", "east 0"),
        ("DependenciesReady False DependencyNotReady", "east 1"),
    ] {
        let facts = PlacementFacts::of(&placement_with(&[condition]));
        world
            .observer
            .tally
            .lock()
            .placement("web", &facts, false, clock::monotonic());
        let lagging = world.series("windlass_cluster_lagging_placements");
        assert_eq!(lagging, [expected], "{condition}");
    }
}

/// Name, type and labels of each series in docs/reference/metrics.md.
fn documented() -> BTreeMap<String, (String, BTreeSet<String>)> {
    let page = include_str!("../../../../docs/reference/metrics.md");
    let unquoted = |cell: &str| cell.trim().trim_matches('`').to_owned();
    page.lines()
        .filter(|line| line.starts_with("| `"))
        .map(|line| {
            let cells: Vec<&str> = line.trim_matches('|').split('|').collect();
            let labels = cells[2]
                .split(',')
                .map(unquoted)
                .filter(|label| !label.is_empty());
            (
                unquoted(cells[0]),
                (cells[1].trim().to_owned(), labels.collect()),
            )
        })
        .collect()
}

#[test]
fn metrics_page_documents_every_series() {
    let registry = Registry::new();
    let queues = Queues::default();
    windlass_metrics::process(&registry).unwrap();
    let observer = Observer::new(&registry, &queues, Events::silent().unwrap()).unwrap();
    observer.lead();
    {
        let mut tally = observer.tally.lock();
        tally.cluster("east", true);
        tally.placement(
            "web",
            &facts(Some(1), None, false),
            true,
            clock::monotonic(),
        );
        tally.binding("b", Some(summary("web", "east", 1, Status::False, false)));
    }
    let held = placement_with(&["WindowOpen False WindowClosed"]);
    observer.held.record(&ObjectKey::of(&held), Some(&held));
    actors::reconciled("placement", Duration::from_millis(3), false);
    skipped(Skipped::Placement(Scope::Cluster));
    let page = documented();
    let found = registry.gather();
    assert!(found.len() >= 15, "{}", found.len());
    for family in &found {
        let reported = page
            .get(family.name())
            .unwrap_or_else(|| panic!("{} is not on the page", family.name()));
        let type_ = match family.get_field_type() {
            MetricType::COUNTER => "counter",
            MetricType::GAUGE => "gauge",
            MetricType::HISTOGRAM => "histogram",
            other => panic!("{other:?}"),
        };
        let labels: BTreeSet<String> = family.get_metric()[0]
            .get_label()
            .iter()
            .map(|label| label.name().to_owned())
            .collect();
        assert_eq!(
            (reported.0.as_str(), &reported.1),
            (type_, &labels),
            "{}",
            family.name()
        );
    }
}
