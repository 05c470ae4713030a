use serde_json::Value;
use windlass_api::moves::MoveReason;
use windlass_api::scoped::{ApprovalRequest, MetricCheck, Placement, SnapshotMeta};

use super::*;
use crate::move_plan::{Phase, Step};

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

fn object<K: serde::de::DeserializeOwned>(version: u64, marks: &Value, mut rest: Value) -> K {
    let marks = marks.as_object().unwrap().iter();
    let marks =
        Value::from_iter(marks.map(|(key, it)| (format!("windlass.dev/{key}"), it.clone())));
    rest["metadata"] = json!({"name": "web", "uid": "u", "resourceVersion": version.to_string(), "generation": 2,
        "creationTimestamp": at(10), "annotations": marks});
    serde_json::from_value(rest).unwrap()
}

fn condition(type_: &str, status: &str, reason: &str, second: i64) -> Value {
    json!({"type": type_, "status": status, "reason": reason, "message": "why", "observedGeneration": 2,
        "lastTransitionTime": at(second)})
}

fn placement(version: u64, marks: &Value, status: &Value) -> Placement {
    let rest = json!({"spec": {"resourceSelectors": []}, "status": status});
    object(version, marks, rest)
}

fn snapshot(index: i64) -> Fact {
    let snapshot: SnapshotMeta = serde_json::from_value(json!({"metadata": {
        "uid": index.to_string(), "creationTimestamp": at(index),
        "labels": {windlass_api::labels::RESOURCE_INDEX: index.to_string()},
        "annotations": {"windlass.dev/placed-by": "ann", "windlass.dev/revision": "v2"}}}))
    .unwrap();
    placement::of_snapshot(&snapshot).unwrap()
}

/// Records the facts twice, as after a lost answer, and returns the entries.
fn lines(facts: &[Fact]) -> Vec<String> {
    let mut log = PlacementLogSpec::default();
    record(&mut log, facts, &|_, _| true);
    let once = log.clone();
    assert!(record(&mut log, facts, &|_, _| true).is_empty());
    assert_eq!(log, once);
    let line = |it: &LogEntry| {
        let nobody = if it.automatic { "hub" } else { "?" };
        format!(
            "{}: {}",
            it.user.as_deref().unwrap_or(nobody),
            it.sentence()
        )
    };
    log.entries.iter().map(line).collect()
}

fn lines_of_states(states: &[Value], make: impl Fn(u64, &Value) -> Placement) -> Vec<String> {
    let all = (1..).zip(states).map(|(version, it)| make(version, it));
    let facts = all.flat_map(|it| placement::facts(&it, None, Sighting::Live(at(20))));
    lines(&Vec::from_iter(facts))
}

#[test]
fn log_has_each_decision_once() {
    let pause = json!({"pause": "true", "pause-by": "ann", "pause-reason": "a\nb"});
    let resume = json!({"pause": "false", "pause-by": "bob", "pause-reason": "fixed"});
    let unnamed = json!({"pause": "false", "pause-reason": "a\nb"});
    let back = |reason| json!({"pause": "true", "pause-by": "ann", "pause-reason": reason, "rollback-to": r#"{"index":1,"hash":"h"}"#});
    let skip = |value| json!({"skip-windows": value, "skip-windows-by": "ann"});
    let (paused, resumed, skipped) = (
        "ann: Paused the placement: a b",
        "bob: Resumed the placement: fixed",
        "ann: Skipped the windows for one version",
    );
    let went_back = "ann: Paused the placement, and rolled back to version 1";
    let with_reason = format!("{went_back}: slow");
    for (states, expected) in [
        (
            vec![pause.clone(), resume, pause.clone()],
            vec![paused, resumed, paused],
        ),
        // Edits by hand leave the reason, or remove the name.
        (
            vec![
                pause.clone(),
                json!({"pause": "false", "pause-by": "ann", "pause-reason": "a b"}),
            ],
            vec![paused, "?: Resumed the placement"],
        ),
        (
            vec![
                pause.clone(),
                json!({"pause": "false", "pause-by": "bob", "pause-reason": "a b"}),
            ],
            vec![paused, "bob: Resumed the placement"],
        ),
        (
            vec![
                pause.clone(),
                json!({"pause": "true", "pause-reason": "a b"}),
            ],
            vec![paused],
        ),
        // A tool drops the annotations, and the hub puts them back.
        (vec![pause.clone(), json!({}), pause.clone()], vec![paused]),
        (
            vec![pause, unnamed.clone()],
            vec![paused, "?: Resumed the placement"],
        ),
        (vec![unnamed], vec![]),
        (vec![back("rollback to version 1")], vec![went_back]),
        (
            vec![back("rollback to version 1: slow")],
            vec![&with_reason],
        ),
        (
            ["latest", "digest", "ended", "latest"].map(skip).into(),
            vec![skipped, skipped],
        ),
        // No hub has written the log while the skip was in force.
        (vec![skip("digest"), skip("ended")], vec![skipped]),
        (vec![skip("ended")], vec![skipped]),
    ] {
        let make = |version, marks: &Value| placement(version, marks, &Value::Null);
        assert_eq!(lines_of_states(&states, make), expected, "{states:?}");
    }
}

#[test]
fn log_says_when_a_rolling_update_has_reached_all_clusters() {
    let status = |(index, ready, reason): (&str, &str, &str)| {
        json!({"observedResourceIndex": index, "conditions": [condition("Ready", ready, reason, 1),
            condition("ClusterResourcePlacementAvailable", ready, "Any", 1)]})
    };
    let states = [
        ("0", "True", "Ready"),
        ("0", "False", "ReadyWhereReachable"),
        ("0", "True", "Ready"),
        ("1", "False", "Progressing"),
        ("2", "False", "ReadyWhereReachable"),
        ("2", "True", "Ready"),
    ];
    let make = |version, status: &Value| placement(version, &json!({}), status);
    assert_eq!(
        lines_of_states(&states.map(status), make),
        [
            "hub: All clusters have version 0",
            "hub: All reachable clusters have version 2",
            "hub: All clusters have version 2"
        ]
    );
}

#[test]
fn log_verifies_only_names_that_were_written_under_a_guard_rail() {
    for (user, seen, since, expected) in [
        ("ann", Sighting::Live(at(20)), 15, (true, false)),
        ("ann", Sighting::Live(at(20)), 21, (false, false)),
        ("ann", Sighting::Late(at(20)), 15, (false, true)),
        ("ann", Sighting::Late(at(20)), 5, (true, true)),
        ("", Sighting::Live(at(20)), 5, (false, false)),
    ] {
        let marks = json!({"pause": "true", "pause-by": user});
        let facts = placement::facts(&placement(1, &marks, &Value::Null), None, seen);
        let mut log = PlacementLogSpec::default();
        record(&mut log, &facts, &|_, written| at(since) <= written);
        let entry = &log.entries[0];
        assert_eq!((entry.verified, entry.late), expected, "{seen:?} {since}");
    }
}

#[test]
fn log_drops_the_oldest_entries_for_good() {
    for (reason, kept) in [
        (String::new(), MOST_ENTRIES..=MOST_ENTRIES),
        ("\"".repeat(999), 60..=99),
    ] {
        let facts = Vec::from_iter((1..=250).map(|it| snapshot(it).because(&reason)));
        let mut log = PlacementLogSpec::default();
        for end in [100, 230, 250, 250] {
            record(&mut log, &facts[..end], &|_, _| false);
        }
        let dropped = log.dropped.as_ref().unwrap().count;
        assert!(kept.contains(&log.entries.len()), "{}", log.entries.len());
        assert!(json!(log.entries).to_string().len() <= MOST_BYTES + 1);
        let indexes = Vec::from_iter(log.entries.iter().filter_map(|it| it.index));
        assert_eq!(indexes, Vec::from_iter(dropped + 1..=250));
    }
}

#[test]
fn log_of_a_new_placement_with_the_same_name_has_its_own_decisions() {
    let marks = json!({"pause": "true", "pause-by": "ann"});
    let [first, mut deleted, mut second] = [1, 2, 3].map(|it| placement(it, &marks, &Value::Null));
    deleted.metadata.deletion_timestamp = Some(windlass_api::Time(at(20)));
    second.metadata.uid = Some("other".to_owned());
    let of = |all: &[&Placement]| {
        let facts = all
            .iter()
            .flat_map(|it| placement::facts(it, None, Sighting::Live(at(20))));
        lines(&Vec::from_iter(facts))
    };
    let paused = "ann: Paused the placement";
    assert_eq!(
        of(&[&first, &deleted, &second]),
        [paused, "?: Deleted the placement", paused]
    );
    assert_eq!(
        of(&[&first, &second]),
        [paused],
        "a restore decides nothing"
    );
}

fn update_run(marks: &Value, state: &str, conditions: &Value, stage: &Value) -> UpdateRun {
    let spec = json!({"placementName": "web", "stagedRolloutStrategyName": "s", "state": state});
    let status = json!({"resourceSnapshotIndexUsed": "3", "conditions": conditions, "stagesStatus": [stage]});
    object(1, marks, json!({"spec": spec, "status": status}))
}

#[test]
fn log_has_what_a_run_says() {
    let idle = json!({"stageName": "prod", "clusters": [{"clusterName": "a"}]});
    let cluster = |type_, status| json!({"clusterName": "a", "conditions": [condition(type_, status, "Any", 12)]});
    let clusters = [
        ("Succeeded", "True"),
        ("Succeeded", "False"),
        ("Skipped", "True"),
    ];
    let clusters = clusters.map(|(type_, status)| cluster(type_, status));
    let done = json!({"stageName": "prod", "clusters": clusters});
    let going = condition("Progressing", "True", "Any", 11);
    let after = |more: Value| json!([going, more]);
    let created = after(condition("Initialized", "True", "Any", 11));
    let failed = condition("Succeeded", "False", "Any", 13);
    let (none, plain) = (json!({}), json!([going]));
    #[rustfmt::skip]
    let rows = [
        (none.clone(), "Run", created.clone(), &idle, "?: Created run web to roll out version 3"),
        (json!({"requested-by": "ann", "requested-reason": "slow"}), "Run", created.clone(), &idle, "ann: Created run web to roll back to version 3: slow"),
        (json!({"requested-by": "ann", "retry-of": ""}), "Run", created, &idle, "ann: Created run web to retry version 3"),
        (json!({"state-by": "2/ann"}), "Stop", plain.clone(), &idle, "ann: Stopped run web"),
        (json!({"state-by": "1/ann"}), "Stop", plain.clone(), &idle, "?: Stopped run web"),
        (json!({"state-by": "2/ann"}), "Run", plain.clone(), &idle, "ann: Resumed run web"),
        (json!({"state-by": "2/ann"}), "Run", json!([]), &idle, "ann: Started run web"),
        (json!({"skip-dependencies-by": "ann"}), "Run", plain.clone(), &idle, "ann: Skipped the dependencies for run web"),
        (none.clone(), "Run", plain, &done, "hub: Stage prod (1 of 3 clusters) has version 3"),
        (json!({"abort-by": "ann"}), "Run", after(condition("Aborted", "True", "AbortedByUser", 12)), &idle, "ann: Aborted run web"),
        (none.clone(), "Run", after(condition("Aborted", "True", "VersionWithdrawn", 12)), &idle, "hub: Aborted run web: why"),
        (none.clone(), "Run", after(condition("RolledBack", "Unknown", "Any", 12)), &idle, "hub: Started to roll back run web: why"),
        (none.clone(), "Run", after(failed.clone()), &idle, "hub: Run web ended without success: why"),
        (none, "Run", json!([going, failed, condition("Superseded", "True", "Any", 13)]), &idle, "hub: Run web was superseded: why"),
    ];
    for (marks, state, conditions, stage, expected) in rows {
        let run = update_run(&marks, state, &conditions, stage);
        let facts = run::facts(&run, Vec::new(), Sighting::Live(at(20)));
        assert_eq!(lines(&facts), [expected]);
    }
}

#[test]
fn log_has_accepted_approvals_and_the_results_of_checks() {
    let stage = json!({"stageName": "prod", "clusters": []});
    let (run, seen) = (
        update_run(&json!({}), "Run", &json!([]), &stage),
        Sighting::Live(at(20)),
    );
    let mut facts = vec![snapshot(3)];
    for (name, type_, user) in [
        ("web-before-prod", "Approved", "withdrawn"),
        ("web-before-prod", "ApprovalAccepted", "ann"),
        ("web-after-prod", "ApprovalAccepted", ""),
        ("web-now", "ApprovalAccepted", "bob"),
    ] {
        let request: ApprovalRequest =
            serde_json::from_value(json!({"metadata": {"name": name, "uid": name},
            "spec": {"parentStageRollout": "web", "targetStage": "prod"},
            "status": {"approvedBy": user, "conditions": [condition(type_, "True", "Any", 15)]}}))
            .unwrap();
        facts.extend(run::of_request(&run, &request, seen));
    }
    let check: MetricCheck = serde_json::from_value(json!({"metadata": {"creationTimestamp": at(16)},
        "spec": {"runName": "web", "runUID": "u", "stageName": "prod", "checkName": "errors", "skippedBy": "cy"},
        "status": {"phase": "Failed", "message": "too high"}}))
    .unwrap();
    facts.extend(run::of_check(&run, &check, seen));
    assert_eq!(
        lines(&facts),
        [
            "ann: Placed version 3 (v2)",
            "ann: Approved the start of stage prod for version 3 (v2)",
            "?: Approved the result of stage prod for version 3 (v2)",
            "bob: Skipped the waiting times and approvals of run web",
            "hub: The check \"errors\" failed in stage prod for version 3 (v2): too high",
            "cy: Skipped the check \"errors\" in stage prod for version 3 (v2)",
        ]
    );
}

#[test]
fn log_lets_a_tool_name_only_a_version_without_a_user() {
    for (user, expected) in [
        ("ann", "ann: Placed version 3"),
        ("", "?: Placed version 3 (v2)"),
    ] {
        let named = snapshot(3).by(user, GuardRail::Decisions, at(3));
        let mut first = named.clone();
        first.entry.version = None;
        assert_eq!(lines(&[first, named]), [expected]);
    }
}

#[test]
fn log_has_the_deletion_of_a_run_only_before_its_end() {
    let stage = json!({"stageName": "prod", "clusters": []});
    let begun = condition("Initialized", "True", "Any", 11);
    for (conditions, expected) in [
        (json!([begun]), vec!["?: Deleted run web before its end"]),
        (
            json!([begun, condition("Succeeded", "True", "Any", 12)]),
            vec![],
        ),
        (json!([]), vec![]),
    ] {
        let run = update_run(&json!({}), "Run", &conditions, &stage);
        assert_eq!(
            lines(&Vec::from_iter(run::deletion(&run, at(20)))),
            expected
        );
    }
}

#[test]
fn log_has_one_entry_for_the_failovers_of_many_clusters() {
    let step = |it| Step {
        phase: Phase::Started,
        reason: MoveReason::Failover,
        from: format!("m-{it}"),
        to: Some("spare".to_owned()),
        binding: String::new(),
        message: String::new(),
    };
    assert_eq!(
        lines(&placement::of_moves(
            &Vec::from_iter((1..=40).map(step)),
            at(1)
        )),
        ["hub: Started a failover from m-1, m-2, m-3 and 37 more to spare"]
    );
}
