//! The status of a placement on a large fleet.

use windlass_aggregator::{Aggregate, Budget, is_change_pending, unlisted_objects};
use windlass_api::placement::PerClusterPlacementStatus as Entry;
use windlass_api::raw::stored_size;
use windlass_api::scoped::Scope;
use windlass_status::omissions::{omitted_available, omitted_entries, selected_clusters};
use windlass_status::transitions::of_placement;

use crate::common::World;

const AVAILABLE: &str = "snap=1 RS=T OV=T WS=T AP=T AV=T";
const FAILED: &str = "snap=1 RS=T OV=T WS=T AP=F failed";

/// Aggregates a fleet of `size` clusters. The last cluster is in state `last`, all others are in state `most`.
fn run(mut world: World, size: usize, name_length: usize, [most, last]: [&str; 2]) -> Aggregate {
    let names = Vec::from_iter((0..size).map(|number| format!("{number:0name_length$}")));
    for (at, name) in names.iter().enumerate() {
        let state = if at + 1 == size { last } else { most };
        world = world.bound(&format!("{name} {state}"));
    }
    world.budget = Budget::for_clusters(names.iter().map(String::as_str), 5_000);
    let result = world.run(1_000);

    assert!(stored_size(&result.status) + 5_000 <= world.budget.total);
    result
}

fn entries(result: &Aggregate) -> &[Entry] {
    result
        .status
        .placement_statuses
        .as_deref()
        .unwrap_or_default()
}

fn types(entry: &Entry) -> Vec<&str> {
    let conditions = entry.conditions.iter().flatten();
    conditions.map(|condition| &*condition.type_).collect()
}

#[test]
fn four_thousand_clusters_are_listed_in_every_state() {
    let pending = format!("{AVAILABLE} held");
    for (state, name_length, last) in [
        (AVAILABLE, 12, "Available"),
        (AVAILABLE, 63, "Available"),
        ("snap=0 RS=T OV=T WS=T AP=T AV=T cro ro", 30, "Available"),
        (&pending, 12, "Available"),
        ("snap=1", 12, "RolloutStarted"),
        (FAILED, 63, "Applied"),
    ] {
        let result = run(World::rolling("1"), 4_000, name_length, [state; 2]);
        let entries = entries(&result);
        assert_eq!(
            (entries.len(), result.omitted_clusters),
            (4_000, 0),
            "{state}"
        );
        assert_eq!(types(&entries[3_999]).pop(), Some(last), "{state}");
        assert_eq!(
            is_change_pending(&entries[3_999]),
            state == pending,
            "{state}"
        );
        assert!(entries[3_999].observed_resource_index.is_some());
        assert!(result.status.selected_resources.is_some(), "{state}");
    }
}

#[test]
fn entries_of_healthy_clusters_are_shortened_first() {
    let drifted = format!("{AVAILABLE} drifted");
    for (size, last, conditions) in [
        (800, AVAILABLE, [6, 6]),
        (1_100, AVAILABLE, [1, 1]),
        (4_000, FAILED, [1, 5]),
        (4_000, &drifted, [1, 6]),
        (5_000, FAILED, [1, 5]),
    ] {
        let result = run(World::rolling("1"), size, 12, [AVAILABLE, last]);
        let [first, .., last] = entries(&result) else {
            panic!("{size}: no entries")
        };
        assert_eq!(
            [first, last].map(|entry| types(entry).len()),
            conditions,
            "{size}"
        );
        assert_eq!(first.observed_resource_index.as_deref(), Some("1"));
    }
}

#[test]
fn short_report_diff_entry_keeps_diff_reported() {
    let state = "snap=1 RS=T OV=T WS=T DR=T";
    let result = run(World::rolling("1").report_diff(), 4_000, 12, [state; 2]);
    assert_eq!(types(&entries(&result)[0]), ["DiffReported"]);
}

#[test]
fn omitted_clusters_are_counted() {
    let complete = run(World::rolling("1"), 5_000, 12, [AVAILABLE; 2]);
    assert!(complete.omitted_clusters > 0);
    assert_eq!(selected_clusters(&complete.status), 5_000);
    let events = of_placement(Scope::Cluster, None, &complete.status);
    let notes: Vec<_> = events.iter().map(|event| &*event.note).collect();
    let expected = [
        "Rolling out version 1 to 5000 clusters",
        "Available: version 1, on 5000 clusters",
    ];
    assert_eq!(notes, expected);
    let failing = run(World::rolling("1"), 5_000, 12, [AVAILABLE, FAILED]);
    assert_eq!(
        omitted_available(&failing.status),
        Some(failing.omitted_clusters)
    );
}

#[test]
fn a_short_entry_says_that_objects_differ_or_have_drifted() {
    let (compared, drifted) = ("snap=1 RS=T OV=T WS=T DR=T", format!("{AVAILABLE} drifted"));
    let differing = format!("{compared} diffed");
    let comparing = || World::rolling("1").report_diff();
    for (world, state, expected) in [
        (comparing(), compared, None),
        (comparing(), &differing, Some("objects differ")),
        (World::rolling("1"), AVAILABLE, None),
        (World::rolling("1"), &drifted, Some("objects have drifted")),
    ] {
        let result = run(world, 4_000, 12, [state; 2]);
        assert_eq!(entries(&result).len(), 4_000, "{state}");
        let text = unlisted_objects(&entries(&result)[3_999]);
        assert_eq!(text.and_then(|text| text.split(';').next()), expected);
    }
}

#[test]
fn failing_cluster_keeps_its_details_while_all_others_are_starting() {
    let starting = "snap=1 RS=T OV=T WS=T AP=T AV=F";
    let result = run(World::rolling("1"), 4_000, 12, [starting, FAILED]);
    assert!(entries(&result)[3_999].failed_placements.is_some());
}

#[test]
fn failing_cluster_keeps_its_details_despite_many_selected_resources() {
    let mut world = World::rolling("1");
    world.more_resources = 5_000;
    let result = run(world, 4_000, 12, [AVAILABLE, FAILED]);
    assert!(entries(&result)[3_999].failed_placements.is_some());
    assert!(result.omitted_resources > 0);
    assert_eq!(
        omitted_entries(&result.status).resources,
        result.omitted_resources
    );
}

#[test]
fn omissions_are_counted_without_messages() {
    let mut world = World::rolling("1");
    world.more_resources = 5_000;
    let result = run(world, 5_000, 12, [AVAILABLE, FAILED]);
    assert!(result.omitted_clusters > 0 && result.omitted_resources > 0);
    let mut status = result.status;
    for condition in status.conditions.iter_mut().flatten() {
        condition.message.clear();
    }
    assert_eq!(
        status.conditions.iter().flatten().last().unwrap().reason,
        "SizeLimit"
    );
    assert_eq!(selected_clusters(&status), 5_000);
    assert_eq!(omitted_available(&status), Some(result.omitted_clusters));
    assert_eq!(omitted_entries(&status).resources, result.omitted_resources);
}

#[test]
fn selected_clusters_are_counted_with_any_budget() {
    let mut world = World::rolling("1").bound(&format!("a {AVAILABLE}"));
    let mut with_field = 0;
    for total in (0..4_000).step_by(10) {
        world.budget = Budget { total, rest: 0 };
        let status = world.run(1_000).status;
        assert_eq!(selected_clusters(&status), 1);
        with_field += usize::from(status.omitted.is_some_and(|it| it.clusters == 1));
    }
    assert!(with_field > 0);
}
