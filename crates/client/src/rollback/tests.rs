use serde_json::json;

use super::*;

fn placement(name: &str, strategy: &serde_json::Value) -> Placement {
    serde_json::from_value(json!({
        "metadata": { "name": name, "uid": "p" },
        "spec": { "resourceSelectors": [], "strategy": strategy },
    }))
    .unwrap()
}

fn run_of(index: Option<&str>, state: &str, uid: &str) -> UpdateRun {
    serde_json::from_value(json!({
        "metadata": { "name": uid, "uid": uid },
        "spec": { "placementName": "web", "stagedRolloutStrategyName": "s",
                  "resourceSnapshotIndex": index, "state": state },
    }))
    .unwrap()
}

#[test]
fn rollback_target_is_the_requested_or_last_deployed_index() {
    type Row = (
        Option<u64>,
        &'static [u64],
        &'static [u64],
        &'static [u64],
        Result<u64, &'static str>,
    );
    // Columns: requested index, existing snapshots, running indexes, indexes that have run, result.
    let rows: [Row; 10] = [
        (None, &[1, 2, 3], &[3], &[1, 2, 3], Ok(2)),
        (None, &[1, 3, 5], &[5], &[3, 5], Ok(3)),
        // Version 4 was replaced before any run used it, so it is skipped.
        (None, &[3, 4, 5], &[5], &[3, 5], Ok(3)),
        // An unfinished rollout returns to its previous version.
        (None, &[1, 2, 3], &[2, 3], &[2, 3], Ok(2)),
        (
            None,
            &[2, 3, 4],
            &[3],
            &[3],
            Err("is known to have run on a cluster; choose one with --to; available: 2, 3, 4"),
        ),
        (
            None,
            &[0, 1],
            &[],
            &[],
            Err("placement web has not been deployed to any cluster"),
        ),
        (Some(1), &[1, 2, 3], &[3], &[3], Ok(1)),
        (
            Some(7),
            &[1, 3],
            &[3],
            &[3],
            Err("no version 7; available: 1, 3"),
        ),
        (Some(3), &[1, 3], &[3], &[3], Err("already run version 3")),
        (Some(2), &[1, 2, 3], &[2, 3], &[2, 3], Ok(2)),
    ];
    for (to, there, running, ran, expected) in rows {
        let set = |list: &[u64]| list.iter().copied().collect();
        let found = choose_target_index("web", to, &set(there), &set(running), &set(ran));
        let found = found.map_err(|error| error.to_string());
        match expected {
            Ok(index) => assert_eq!(found, Ok(index)),
            Err(text) => assert!(found.as_ref().is_err_and(|e| e.contains(text)), "{found:?}"),
        }
    }
}

#[test]
fn deployed_indexes_come_from_started_runs_and_previous_snapshots() {
    let run = |used: &str, started: bool, had: Option<&str>| -> UpdateRun {
        let mut run = run_of(None, "Run", used);
        let status = if started { "True" } else { "False" };
        run.status = serde_json::from_value(json!({
            "resourceSnapshotIndexUsed": used,
            "stagesStatus": [{ "stageName": "a", "clusters": [{
                "clusterName": "east",
                "previous": had.map(|name| json!({ "resourceSnapshotName": name })),
                "conditions": [{ "type": "Started", "status": status, "reason": "R", "message": "",
                                 "lastTransitionTime": "2026-01-01T00:00:00Z" }],
            }] }],
        }))
        .unwrap();
        run
    };
    let runs = [
        run("3", true, Some("web-1-snapshot")),
        run("4", false, None),
        run("5", true, Some("other-2-snapshot")),
        run_of(Some("6"), "Initialize", "new"),
    ];
    assert_eq!(
        ever_deployed_indexes("web", &runs, &[7].into()),
        [1, 3, 5, 7].into()
    );
}

#[test]
fn failure_and_membership_settings_come_from_the_last_run() {
    let mut runs = [run_of(None, "Run", "a"), run_of(None, "Run", "b")];
    assert_eq!(inherited_spec(&[]), UpdateRunSpec::default());
    runs[1].spec.failure_threshold =
        serde_json::from_value(json!({ "maxFailures": 1, "onExceeded": "Stop" })).unwrap();
    runs[1].spec.membership_changes = serde_json::from_value(json!("Fail")).unwrap();
    let like = inherited_spec(&runs);
    assert_eq!(like.failure_threshold, runs[1].spec.failure_threshold);
    assert_eq!(like.membership_changes, runs[1].spec.membership_changes);
    assert_eq!(like.state, None, "nothing else");
}

#[test]
fn rolling_update_placement_is_rejected_with_advice() {
    for strategy in [json!(null), json!({}), json!({ "type": "RollingUpdate" })] {
        let error = require_runs(&placement("web", &strategy)).unwrap_err();
        assert!(
            error.to_string().contains("use windlass rollback web"),
            "{error}"
        );
    }
    require_runs(&placement("web", &json!({ "type": "External" }))).unwrap();
}

#[test]
fn incomplete_and_misnamed_snapshots_are_ignored() {
    let snapshot = |index: &str, of: Option<&str>| -> PartialObjectMeta<Snapshot> {
        let mut meta = json!({ "name": "s", "labels": { labels::RESOURCE_INDEX: index } });
        if let Some(of) = of {
            meta["annotations"] = json!({ labels::NUMBER_OF_RESOURCE_SNAPSHOTS: of });
        }
        serde_json::from_value(json!({ "metadata": meta })).unwrap()
    };
    let all = [
        snapshot("0", Some("1")),
        snapshot("1", None),
        snapshot("1", Some("2")),
        snapshot("2", Some("2")),
        snapshot("3", None),
        snapshot("x", Some("1")),
    ];
    assert_eq!(complete_indexes(&all), [0, 1].into());
    for (name, expected) in [
        ("web-3-snapshot", Some(3)),
        ("web-3-1", None),
        ("web-03-snapshot", None),
        ("other-3-snapshot", None),
        ("", None),
    ] {
        assert_eq!(master_snapshot_index("web", name), expected, "{name}");
    }
}

#[test]
fn run_name_is_deterministic_distinct_and_short_enough() {
    let web = placement("web", &json!({}));
    let runs = [run_of(None, "Run", "a"), run_of(None, "Run", "b")];
    let first = rollback_run_name(&web, 4, &runs);
    assert!(first.starts_with("web-rollback-4-"), "{first}");
    assert_eq!(first, rollback_run_name(&web, 4, &runs));
    assert_ne!(first, rollback_run_name(&web, 4, &runs[..1]));
    assert_ne!(first, rollback_run_name(&web, 3, &runs));
    let long = rollback_run_name(
        &placement(&format!("{}-x", "n".repeat(44)), &json!({})),
        1234,
        &[],
    );
    assert!(long.len() <= LONGEST_NAME && !long.contains("--"), "{long}");
}

#[test]
fn rollback_reuses_only_an_active_run_with_the_target_index() {
    for (index, state, expected) in [
        (Some("4"), "Run", true),
        (Some("4"), "Stop", false),
        (Some("3"), "Run", false),
        (None, "Run", false),
    ] {
        assert_eq!(is_rolling_out(&run_of(index, state, "a"), 4), expected);
    }
}

#[test]
fn an_index_is_unused_until_a_cluster_reports_it_or_a_run_rolls_it_out() {
    // No cluster had a report when index 3 appeared, but one ran index 0 before.
    let snapshots = [None, None, Some("1"), Some("0")].into_iter().zip(0..);
    let snapshots: Vec<PartialObjectMeta<Snapshot>> = Vec::from_iter(snapshots.map(|(first, index): (Option<&str>, u64)| {
        let annotations = json!({ labels::NUMBER_OF_RESOURCE_SNAPSHOTS: "1", keys::FIRST_UNUSED_INDEX: first.unwrap_or_default() });
        let meta = json!({ "labels": { labels::RESOURCE_INDEX: index.to_string() }, "annotations": annotations });
        serde_json::from_value(json!({ "metadata": meta })).unwrap()
    }));
    // Columns: the snapshot that a binding of index 1 reports, the index of a run, and the result.
    for (reported, used, expected) in [
        (None, "3", vec![1, 2]),
        (Some("web-1-snapshot"), "3", vec![2]),
        (None, "2", vec![1]),
    ] {
        let (mut binding, mut run) = (Binding::default(), run_of(None, "Run", "a"));
        binding
            .labels_mut()
            .insert(labels::PARENT_PLACEMENT.into(), "web".into());
        binding.spec.resource_snapshot_name = "web-1-snapshot".into();
        binding.status =
            serde_json::from_value(json!({ "observedResourceSnapshotName": reported })).unwrap();
        run.status = serde_json::from_value(json!({ "resourceSnapshotIndexUsed": used })).unwrap();
        assert_eq!(
            Vec::from_iter(unused_indexes(&snapshots, &[binding], &[run])),
            expected
        );
    }
}
