use proptest::prelude::*;
use serde_json::{Value, json};
use windlass_api::pull::ManifestCondition;

use super::*;
use crate::works::meta::WorkMeta;
use crate::works::read::{Seen, read};

const AT: &str = "2026-01-01T00:00:00Z";

/// An object in a Work, with a reason of that many bytes, and its differences.
fn object(name: &str, message: &str, differences: &[(usize, usize)]) -> ManifestCondition {
    let details: Vec<Value> = differences
        .iter()
        .map(|(path, value)| {
            json!({"path": format!("/{}", "p".repeat(*path)), "valueInHub": "v".repeat(*value),
                   "valueInMember": "\u{1}".repeat(*value)})
        })
        .collect();
    serde_json::from_value(json!({
        "identifier": {"ordinal": 0, "version": "v1", "kind": "ConfigMap", "name": name, "namespace": "n"},
        "conditions": [{"type": "Applied", "status": "False", "reason": "ManifestApplyFailed",
                        "message": message, "lastTransitionTime": AT}],
        "driftDetails": {"observationTime": AT, "firstDriftedObservedTime": AT, "observedDrifts": details,
                         "observedInMemberClusterGeneration": 1},
        "diffDetails": {"observationTime": AT, "firstDiffedObservedTime": AT, "observedDiffs": details},
    }))
    .unwrap()
}

/// The status of a binding whose Work reports these objects, and the message of its last condition.
fn status(objects: Vec<ManifestCondition>, report_diff: bool) -> (BindingStatus, String) {
    let (type_, said) = if report_diff {
        ("DiffReported", "True")
    } else {
        ("Applied", "False")
    };
    let mut live: WorkMeta =
        serde_json::from_value(json!({"metadata": {"name": "w", "generation": 2},
        "status": {"conditions": [{"type": type_, "status": said, "reason": "R", "message": "m",
                                   "observedGeneration": 2, "lastTransitionTime": AT}]}}))
        .unwrap();
    live.status.as_mut().unwrap().manifest_conditions = Some(objects);
    let seen = [Seen {
        name: "w",
        live: Some(&live),
        is_current: true,
    }];
    let reading = read(&seen, report_diff);
    let message = reading.reached.message;
    let status = BindingStatus {
        failed_placements: Some(reading.failed),
        drifted_placements: Some(reading.drifted),
        diffed_placements: Some(reading.diffed),
        ..BindingStatus::default()
    };
    (status, message)
}

fn objects(
    number: usize,
    message: usize,
    differences: &[(usize, usize)],
) -> Vec<ManifestCondition> {
    (0..number)
        .map(|n| object(&format!("m{n:03}"), &"é".repeat(message), differences))
        .collect()
}

/// Checks how many objects remain in the list, and the message about the omitted ones.
#[test]
fn large_lists_truncate_messages_then_values_then_objects() {
    let (kib, cm) = (1024, objects);
    for (about, given, left, cut, said) in [
        ("all is small", cm(100, 10, &[(5, 10)]), 100, false, None),
        ("messages", cm(100, 10 * kib, &[]), 100, true, None),
        ("values", cm(20, 10, &[(5, 100 * kib)]), 20, true, None),
        (
            "many differences of one object",
            cm(1, 10, &[(5, 10); 5000]),
            1,
            false,
            Some("9968 differences omitted"),
        ),
        (
            "all of it",
            cm(100, kib, &[(300, kib); 8]),
            72,
            true,
            Some("objects omitted"),
        ),
    ] {
        let (status, message) = status(given, false);
        let failed = status.failed_placements.as_ref().unwrap();
        assert_eq!(failed.len(), left, "{about}");
        let text = serde_json::to_string(&status).unwrap();
        assert_eq!(text.contains('…'), cut, "{about}");
        match said {
            None => assert!(!message.contains("omitted"), "{about}: {message}"),
            Some(said) => assert!(message.contains(said), "{about}: {message}"),
        }
    }
}

/// An agent updates the observation times regularly. That alone must not cause a write.
#[test]
fn truncation_does_not_depend_on_observation_times() {
    let at = |time: &str| {
        let mut objects = objects(100, 10, &[(300, 2048); 20]);
        for object in &mut objects {
            let time: windlass_api::Time = serde_json::from_value(json!(time)).unwrap();
            object.drift_details.as_mut().unwrap().observation_time = time.clone();
            object.diff_details.as_mut().unwrap().observation_time = time;
        }
        objects
    };
    let (before, _) = status(at(AT), true);
    let (after, _) = status(at("2026-01-01T09:00:00Z"), true);
    let names = |status: &BindingStatus| {
        let list = status.diffed_placements.iter().flatten();
        list.map(|of| (of.identifier.name.clone(), of.observed_diffs.clone()))
            .collect::<Vec<_>>()
    };
    assert!(names(&before).len() < 100);
    assert_eq!(names(&before), names(&after));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    /// Whatever the Works contain, the status can be stored, and omitted objects are always mentioned.
    #[test]
    fn status_fits_the_size_budget_and_mentions_omissions(
        given in proptest::collection::vec(
            (0usize..20_000, 0usize..4, proptest::collection::vec((0usize..500, 0usize..3000), 0..30)),
            0..30,
        ),
        report_diff: bool,
    ) {
        let number = given.len();
        let objects = given
            .iter()
            .enumerate()
            .map(|(n, (bytes, wide, differences))| {
                object(&format!("m{n:03}"), &["m", "é", "\u{1}", "\""][*wide].repeat(*bytes), differences)
            })
            .collect();
        let (status, message) = status(objects, report_diff);
        let lists = BindingStatus { conditions: None, ..status.clone() };
        prop_assert!(size(&lists) <= BUDGET + 1024, "{}", size(&lists));
        let shown = if report_diff { &status.diffed_placements.map(|list| list.len()) }
            else { &status.failed_placements.map(|list| list.len()) };
        prop_assert!(shown.unwrap_or(0) == number || message.contains("omitted"), "{message}");
    }
}
