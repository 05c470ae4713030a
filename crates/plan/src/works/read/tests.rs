use serde_json::json;

use super::*;

/// A Work at generation 2 with conditions (type, status, reason, generation).
fn work(
    name: &str,
    conditions: &[(&str, &str, &str, i64)],
    manifests: &serde_json::Value,
) -> WorkMeta {
    let condition = |(type_, status, reason, generation): &(&str, &str, &str, i64)| {
        json!({"type": type_, "status": status, "reason": reason, "message": "m",
               "observedGeneration": generation, "lastTransitionTime": "2026-01-01T00:00:00Z"})
    };
    let conditions: Vec<_> = conditions.iter().map(condition).collect();
    serde_json::from_value(json!({"metadata": {"name": name, "generation": 2},
        "status": {"conditions": conditions, "manifestConditions": manifests}}))
    .unwrap()
}

fn object(name: &str, type_: &str, status: &str, reason: &str) -> serde_json::Value {
    json!({"identifier": {"ordinal": 0, "version": "v1", "kind": "ConfigMap", "name": name, "namespace": "n"},
           "conditions": [{"type": type_, "status": status, "reason": reason, "message": format!("why {name}"),
                           "lastTransitionTime": "2026-01-01T00:00:00Z"}]})
}

fn read_all(works: &[WorkMeta], report_diff: bool) -> Reading {
    let names: Vec<String> = works
        .iter()
        .map(|work| work.metadata.name.clone().unwrap())
        .collect();
    let seen: Vec<_> = works
        .iter()
        .zip(&names)
        .map(|(live, name)| Seen {
            name,
            live: Some(live),
            is_current: true,
        })
        .collect();
    read(&seen, report_diff)
}

const APPLIED: (&str, &str, &str, i64) = ("Applied", "True", "AllManifestsApplied", 2);
const AVAILABLE: (&str, &str, &str, i64) = ("Available", "True", "AllManifestsAvailable", 2);
const NOT_APPLIED: (&str, &str, &str, i64) = ("Applied", "False", "SomeManifestsAreNotApplied", 2);
const NOT_AVAILABLE: (&str, &str, &str, i64) =
    ("Available", "False", "SomeManifestsAreNotAvailable", 2);
const UNTRACKED: (&str, &str, &str, i64) = ("Available", "True", "WorkNotTrackable", 2);
const STALE: (&str, &str, &str, i64) = ("Applied", "True", "AllManifestsApplied", 1);
const STALE_FAILURE: (&str, &str, &str, i64) =
    ("Applied", "False", "SomeManifestsAreNotApplied", 1);

/// Conditions of one Work, in a row of the table.
type Row = &'static [(&'static str, &'static str, &'static str, i64)];

#[test]
fn progress_aggregates_the_work_conditions() {
    let rows: [(&[Row], Progress, bool); 11] = [
        (&[&[APPLIED, AVAILABLE]], Progress::Available, true),
        (
            &[&[APPLIED, AVAILABLE], &[APPLIED, UNTRACKED]],
            Progress::Untracked,
            true,
        ),
        (
            &[&[APPLIED, UNTRACKED], &[APPLIED, NOT_AVAILABLE]],
            Progress::Applied,
            true,
        ),
        (
            &[&[APPLIED, AVAILABLE], &[APPLIED]],
            Progress::Applied,
            false,
        ),
        (
            &[&[APPLIED, AVAILABLE], &[NOT_APPLIED]],
            Progress::ApplyFailed,
            true,
        ),
        (&[&[APPLIED, AVAILABLE], &[]], Progress::Applying, false),
        (&[&[STALE, AVAILABLE]], Progress::Applying, false),
        (&[&[STALE_FAILURE]], Progress::Applying, false),
        // A known failure is reported even while other reports are missing.
        (&[&[NOT_APPLIED], &[]], Progress::ApplyFailed, false),
        (
            &[&[APPLIED, NOT_AVAILABLE], &[NOT_APPLIED]],
            Progress::ApplyFailed,
            true,
        ),
        (&[], Progress::Available, true),
    ];
    for (works, expected, is_complete) in rows {
        let works: Vec<_> = works
            .iter()
            .enumerate()
            .map(|(n, conditions)| work(&format!("w{n}"), conditions, &json!(null)))
            .collect();
        let reading = read_all(&works, false);
        assert_eq!(reading.reached.progress, expected, "{works:?}");
        assert_eq!(reading.is_complete, is_complete, "{works:?}");
    }
}

#[test]
fn differences_are_listed_only_when_the_diff_report_is_complete() {
    const REPORTED: (&str, &str, &str, i64) =
        ("DiffReported", "True", "AllManifestsDiffReported", 2);
    const NOT: (&str, &str, &str, i64) = (
        "DiffReported",
        "False",
        "SomeManifestsHaveNotReportedDiff",
        2,
    );
    let mut differs = object("a", "DiffReported", "True", "FoundDiff");
    differs["diffDetails"] = json!({"observationTime": "2026-01-01T00:00:00Z",
        "firstDiffedObservedTime": "2026-01-01T00:00:00Z",
        "observedDiffs": [{"path": "/data/a", "valueInHub": "1"}]});
    let rows: [(Row, Progress, usize); 3] = [
        (&[REPORTED], Progress::Compared, 1),
        (&[NOT], Progress::CompareFailed, 0),
        (&[], Progress::Comparing, 0),
    ];
    for (conditions, progress, differing) in rows {
        let reading = read_all(&[work("w", conditions, &json!([differs]))], true);
        assert_eq!(reading.reached.progress, progress);
        assert_eq!(reading.diffed.len(), differing, "{conditions:?}");
    }
}

#[test]
fn preparing_agent_counts_as_in_progress_not_failed() {
    let prepares = object("a", "Applied", "False", "PreparingToProcess");
    let fails = object("b", "Applied", "False", "ManifestApplyFailed");
    for (manifests, progress) in [
        (json!([prepares]), Progress::Applying),
        (json!([prepares, fails]), Progress::ApplyFailed),
    ] {
        let reading = read_all(&[work("w", &[NOT_APPLIED], &manifests)], false);
        assert_eq!(reading.reached.progress, progress);
    }
}

#[test]
fn failed_objects_are_sorted_across_works_before_truncation() {
    let objects = |numbers: std::ops::Range<usize>| -> serde_json::Value {
        let object = |n| {
            object(
                &format!("m{n:03}"),
                "Applied",
                "False",
                "ManifestApplyFailed",
            )
        };
        numbers.rev().map(object).collect()
    };
    let works = [
        work("w0", &[NOT_APPLIED], &objects(80..150)),
        work("w1", &[NOT_APPLIED], &objects(0..80)),
    ];
    let reading = read_all(&works, false);
    assert_eq!(reading.failed.len(), LIMIT);
    assert_eq!(reading.failed[0].identifier.name, "m000");
    assert_eq!(reading.failed[99].identifier.name, "m099");
    assert_eq!(
        reading.reached.message,
        "150 objects are not applied; the first is ConfigMap n/m000: why m000; 50 objects omitted from the \
         lists to limit the size of the status"
    );
}

#[test]
fn failed_object_names_its_envelope() {
    let mut live = work(
        "w",
        &[NOT_APPLIED],
        &json!([object("a", "Applied", "False", "X")]),
    );
    for (key, value) in [
        (
            windlass_api::labels::ENVELOPE_KIND,
            "ClusterResourceEnvelope",
        ),
        (windlass_api::labels::ENVELOPE_NAME, "e"),
    ] {
        live.metadata
            .labels
            .get_or_insert_default()
            .insert(key.into(), value.into());
    }
    let reading = read_all(&[live], false);
    let envelope = reading.failed[0].identifier.envelope.clone().unwrap();
    assert_eq!((envelope.name.as_str(), envelope.namespace), ("e", None));
}

#[test]
fn outdated_or_missing_work_counts_as_not_reported() {
    let live = work("w", &[APPLIED, AVAILABLE], &json!(null));
    for (live, is_current) in [(Some(&live), false), (None, true)] {
        let seen = [Seen {
            name: "w",
            live,
            is_current,
        }];
        let reading = read(&seen, false);
        assert_eq!(reading.reached.progress, Progress::Applying);
        assert_eq!(
            reading.reached.message,
            "1 of 1 Work is not reported by the agent yet; the first is w"
        );
    }
}

/// An object was observed at 01:00 and again later. Each row expects the hour that the status shows.
#[test]
fn unchanged_drift_keeps_its_observation_time() {
    let object = |name: &str, hour: u8, first: u8, generation: i64, value: &str| {
        let mut object = object(name, "Applied", "True", "Applied");
        let at = |hour: u8| format!("2026-01-01T0{hour}:00:00Z");
        let difference = json!([{"path": "/data/a", "valueInMember": value}]);
        object["driftDetails"] = json!({"observationTime": at(hour), "firstDriftedObservedTime": at(first),
            "observedInMemberClusterGeneration": generation, "observedDrifts": difference});
        object["diffDetails"] = json!({"observationTime": at(hour), "firstDiffedObservedTime": at(first),
            "observedInMemberClusterGeneration": generation, "observedDiffs": difference});
        object
    };
    let reported = |object: serde_json::Value, report_diff: bool| {
        let type_ = if report_diff {
            "DiffReported"
        } else {
            "Applied"
        };
        read_all(
            &[work("w", &[(type_, "True", "X", 2)], &json!([object]))],
            report_diff,
        )
    };
    for (about, again, expected) in [
        ("nothing", object("a", 2, 0, 5, "x"), 1),
        (
            "nothing, and the clock went back",
            object("a", 0, 0, 5, "x"),
            1,
        ),
        ("the value", object("a", 2, 0, 5, "y"), 2),
        ("the member's object", object("a", 2, 0, 6, "x"), 2),
        ("it is a new drift", object("a", 2, 2, 5, "x"), 2),
        ("it is another object", object("b", 2, 0, 5, "x"), 2),
    ] {
        let expected = format!("2026-01-01T0{expected}:00:00Z");
        for report_diff in [false, true] {
            let before = reported(object("a", 1, 0, 5, "x"), report_diff);
            let before = BindingStatus {
                drifted_placements: Some(before.drifted),
                diffed_placements: Some(before.diffed),
                ..BindingStatus::default()
            };
            let mut reading = reported(again.clone(), report_diff);
            reading.keep_times(&before);
            let drifted = reading.drifted.iter().map(|d| &d.observation_time);
            let diffed = reading.diffed.iter().map(|d| &d.observation_time);
            let times: Vec<String> = drifted
                .chain(diffed)
                .map(|time| time.0.to_string())
                .collect();
            assert_eq!(
                times,
                std::slice::from_ref(&expected),
                "{about}, {report_diff}"
            );
        }
    }
}

#[test]
fn immutable_field_error_is_shortened_and_gets_advice() {
    let mut job = object("migrate", "Applied", "False", "ManifestApplyFailed");
    job["identifier"]["group"] = json!("batch");
    job["identifier"]["kind"] = json!("Job");
    let template = json!({"command": "x".repeat(40_000)});
    job["conditions"][0]["message"] = json!(format!(
        "spec.template: Invalid value: {template}: field is immutable"
    ));
    let reading = read_all(&[work("w", &[NOT_APPLIED], &json!([job]))], false);
    let expected = "spec.template: Invalid value: …: field is immutable; give the Job a new name, or delete it on the \
                    cluster, and the agent will recreate it";
    assert_eq!(reading.failed[0].condition.message, expected);
    assert!(reading.reached.message.ends_with(expected));
}
