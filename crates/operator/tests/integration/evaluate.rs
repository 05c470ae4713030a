//! Tests each row of the status table, and the invariants of all rows.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use std::collections::BTreeSet;

use jiff::Timestamp;
use k8s_openapi::api::apps::v1::Deployment;
use proptest::prelude::*;
use serde_json::{Value, json};
use windlass_api::runtime::{Runtime, RuntimeStatus};
use windlass_operator::evaluate::{Failure, Pass, Row, View, evaluate, row};
use windlass_status::kstatus::Status::Current;
use windlass_status::{health, kstatus};

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

fn runtime(replicas: i32) -> Runtime {
    serde_json::from_value(json!({
        "apiVersion": "workloads.windlass.dev/v1alpha1", "kind": "Runtime",
        "metadata": {"name": "chat", "namespace": "ai", "uid": "u", "generation": 3},
        "spec": {"image": {"repository": "example.com/chat", "tag": "v1"}, "replicas": replicas,
            "provider": {"type": "openai", "model": "m"}},
    }))
    .unwrap()
}

/// `asked` is the desired replicas. `counts` has the total, updated, ready and available Pods.
fn deployment(
    generation: i64,
    observed: i64,
    asked: i32,
    counts: [i32; 4],
    conditions: &[(&str, &str, &str)],
) -> Deployment {
    let conditions: Vec<Value> = conditions
        .iter()
        .map(|(type_, status, reason)| json!({"type": type_, "status": status, "reason": reason, "message": "why"}))
        .collect();
    let [all, updated, ready, available] = counts;
    serde_json::from_value(json!({
        "metadata": {"name": "chat", "generation": generation},
        "spec": {"replicas": asked, "selector": {}, "template": {"spec": {"containers": [
            {"name": "runtime", "image": "example.com/chat:v1"}]}}},
        "status": {"observedGeneration": observed, "replicas": all, "updatedReplicas": updated,
            "readyReplicas": ready, "availableReplicas": available, "conditions": conditions},
    }))
    .unwrap()
}

const DONE: (&str, &str, &str) = ("Progressing", "True", "NewReplicaSetAvailable");
const GOING: (&str, &str, &str) = ("Progressing", "True", "ReplicaSetUpdated");
const LATE: (&str, &str, &str) = ("Progressing", "False", "ProgressDeadlineExceeded");
const PAUSED: (&str, &str, &str) = ("Progressing", "Unknown", "DeploymentPaused");
const NO_PODS: (&str, &str, &str) = ("ReplicaFailure", "True", "FailedCreate");

fn missing() -> Pass {
    Pass::Missing(vec!["keys".to_owned()])
}

fn unknown() -> Pass {
    Pass::CheckFailed("the server is down".to_owned())
}

fn failed() -> Pass {
    Pass::ApplyFailed(
        Failure::Passing,
        "Service chat can't be changed: the server is away".to_owned(),
    )
}

fn refused() -> Pass {
    Pass::ApplyFailed(
        Failure::Standing,
        "Service chat can't be changed: forbidden".to_owned(),
    )
}

fn quarrelled() -> Pass {
    Pass::Quarrelled("Deployment ai/chat".to_owned())
}

fn waiting() -> Pass {
    Pass::Waiting("Service ai/chat".to_owned())
}

/// The Runtime with its status, as the API server stores it.
fn stored(mut runtime: Runtime, status: RuntimeStatus) -> Value {
    runtime.status = Some(status);
    serde_json::to_value(runtime).unwrap()
}

/// Columns: row of the table in `src/evaluate.rs` (4s: somebody must act), ConfigurationValid, Progressing, Ready,
/// Degraded, the condition for kstatus, the result of kstatus, the result of the health check.
const TABLE: &str = "
2  | Unknown/ReferenceCheckFailed | False/ReconciliationFailed        | False/ReconciliationFailed | True/ReconciliationFailed     | Reconciling/ReconciliationFailed        | InProgress | InProgress
3  | False/SecretNotFound         | False/ConfigurationInvalid        | False/ConfigurationInvalid | True/ConfigurationInvalid     | Stalled/ConfigurationInvalid            | Failed     | Failed
4  | True/ReferencesResolved      | False/ReconciliationFailed        | False/ReconciliationFailed | True/ReconciliationFailed     | Reconciling/ReconciliationFailed        | InProgress | InProgress
4s | True/ReferencesResolved      | False/ReconciliationFailed        | False/ReconciliationFailed | True/ReconciliationFailed     | Stalled/ReconciliationFailed            | Failed     | Failed
5  | True/ReferencesResolved      | True/DeploymentProgressing        | False/RuntimeNotReady      | False/AsExpected              | Reconciling/DeploymentProgressing       | InProgress | InProgress
6  | True/ReferencesResolved      | False/ScaledToZero                | True/ScaledToZero          | False/AsExpected              | -                                       | Current    | Current
7  | True/ReferencesResolved      | True/DeploymentGenerationPending  | False/RuntimeNotReady      | False/AsExpected              | Reconciling/DeploymentGenerationPending | InProgress | InProgress
8  | True/ReferencesResolved      | False/DeploymentFailed            | False/DeploymentFailed     | True/ProgressDeadlineExceeded | Stalled/ProgressDeadlineExceeded        | Failed     | Failed
9  | True/ReferencesResolved      | False/DeploymentFailed            | False/DeploymentFailed     | True/ReplicaFailure           | Stalled/ReplicaFailure                  | Failed     | Failed
10 | True/ReferencesResolved      | True/DeploymentGenerationPending  | False/RuntimeNotReady      | False/AsExpected              | Reconciling/DeploymentGenerationPending | InProgress | InProgress
11 | True/ReferencesResolved      | True/DeploymentProgressing        | False/RuntimeNotReady      | False/AsExpected              | Reconciling/DeploymentProgressing       | InProgress | InProgress
12 | True/ReferencesResolved      | False/ReconciliationComplete      | True/RuntimeReady          | False/AsExpected              | -                                       | Current    | Current
";

/// Columns: description, the Runtime's replicas, the outcome of the reconcile, the Deployment, the expected row, and
/// Available. A Deployment is its generation and observed generation, its desired, total, updated, ready and available
/// Pods, and its conditions.
const CASES: &str = "
can't be told, running          | 3 | unknown | 2 2 3 3 3 3 3 DONE         | 2  | True/RuntimeAvailable
missing, nothing there          | 3 | missing | -                          | 3  | False/RuntimeUnavailable
missing, running on             | 3 | missing | 2 2 3 3 3 3 3 DONE         | 3  | True/RuntimeAvailable
missing, at zero                | 0 | missing | 2 2 0 0 0 0 0 DONE         | 3  | False/ScaledToZero
missing beats a failure         | 3 | missing | 2 2 3 3 1 2 2 LATE         | 3  | True/RuntimeAvailable
not applied                     | 3 | failed  | 2 2 3 3 3 3 3 DONE         | 4  | True/RuntimeAvailable
not applied, nothing there      | 3 | failed  | -                          | 4  | False/RuntimeUnavailable
refused                         | 3 | refused | 2 2 3 3 3 3 3 DONE         | 4s | True/RuntimeAvailable
somebody else's runs            | 3 | quarrel | 2 2 3 3 3 3 3 DONE         | 4  | True/RuntimeAvailable
somebody else's, at zero        | 0 | quarrel | 2 2 0 0 0 0 0 DONE         | 4  | False/ScaledToZero
one of before goes              | 3 | waiting | 2 2 3 3 3 3 3 DONE         | 5  | True/RuntimeAvailable
one of before goes, at zero     | 0 | waiting | 2 2 0 0 0 0 0 DONE         | 5  | False/ScaledToZero
no Deployment                   | 3 | applied | -                          | 5  | False/RuntimeUnavailable
no Deployment, none asked for   | 0 | applied | -                          | 5  | False/ScaledToZero
at zero                         | 0 | applied | 2 2 0 0 0 0 0 DONE         | 6  | False/ScaledToZero
at zero after a failure         | 0 | applied | 2 2 0 0 0 0 0 LATE,NO_PODS | 6  | False/ScaledToZero
to zero, not seen               | 0 | applied | 3 2 0 0 0 0 0 DONE         | 7  | False/RuntimeUnavailable
to zero, one ready              | 0 | applied | 3 3 0 1 1 1 0 DONE         | 7  | False/RuntimeUnavailable
to zero, one available          | 0 | applied | 3 3 0 1 1 0 1 DONE         | 7  | False/RuntimeUnavailable
to zero, scaled by others       | 0 | applied | 3 3 2 0 0 0 0 DONE         | 7  | False/RuntimeUnavailable
to zero after a failure         | 0 | applied | 3 2 0 1 1 1 1 LATE,NO_PODS | 7  | False/RuntimeUnavailable
too late                        | 3 | applied | 2 2 3 4 1 3 3 LATE         | 8  | True/RuntimeAvailable
too late beats no pods          | 3 | applied | 2 2 3 3 1 2 2 NO_PODS,LATE | 8  | True/RuntimeAvailable
not seen beats too late         | 3 | applied | 3 2 3 3 1 2 2 LATE         | 10 | True/RuntimeAvailable
too late, nothing serves        | 3 | applied | 2 2 3 3 3 0 0 LATE         | 8  | False/RuntimeUnavailable
no pods                         | 3 | applied | 2 2 3 0 0 0 0 GOING,NO_PODS | 9 | False/RuntimeUnavailable
not seen beats no pods          | 3 | applied | 3 2 3 2 1 2 2 GOING,NO_PODS | 10 | True/RuntimeAvailable
not seen                        | 3 | applied | 3 2 3 3 3 3 3 DONE         | 10 | True/RuntimeAvailable
too few                         | 3 | applied | 2 2 3 3 3 1 1 DONE         | 11 | True/RuntimeAvailable
too many                        | 3 | applied | 2 2 3 4 3 3 3 DONE         | 11 | True/RuntimeAvailable
ready, not available            | 3 | applied | 2 2 3 3 3 3 0 DONE         | 11 | False/RuntimeUnavailable
scaled by others                | 3 | applied | 2 2 2 3 3 3 3 DONE         | 11 | True/RuntimeAvailable
the old pods are all there      | 3 | applied | 2 2 3 3 0 3 3 GOING        | 11 | True/RuntimeAvailable
the old pods, and a new one     | 3 | applied | 2 2 3 4 1 3 3 GOING        | 11 | True/RuntimeAvailable
all there, not said to be       | 3 | applied | 2 2 3 3 3 3 3 GOING        | 11 | True/RuntimeAvailable
paused                          | 3 | applied | 2 2 3 3 3 3 3 PAUSED       | 11 | True/RuntimeAvailable
a Deployment that says nothing  | 3 | applied | 2 2 3 3 3 3 3              | 11 | True/RuntimeAvailable
done                            | 3 | applied | 2 2 3 3 3 3 3 DONE         | 12 | True/RuntimeAvailable
";

/// The lines of a table, each as its fields.
fn lines(table: &'static str) -> impl Iterator<Item = Vec<&'static str>> {
    let lines = table.lines().filter(|line| !line.is_empty());
    lines.map(|line| line.split('|').map(str::trim).collect())
}

struct Case {
    what: &'static str,
    runtime: Runtime,
    pass: Pass,
    deployment: Option<Deployment>,
    row: &'static str,
    available: &'static str,
}

impl Case {
    fn view(&self) -> View<'_> {
        View {
            runtime: &self.runtime,
            pass: &self.pass,
            deployment: self.deployment.as_ref(),
            has_service: true,
        }
    }
}

fn cases() -> impl Iterator<Item = Case> {
    lines(CASES).map(|fields| Case {
        what: fields[0],
        runtime: runtime(fields[1].parse().unwrap()),
        pass: match fields[2] {
            "unknown" => unknown(),
            "missing" => missing(),
            "failed" => failed(),
            "refused" => refused(),
            "quarrel" => quarrelled(),
            "waiting" => waiting(),
            _ => Pass::Applied,
        },
        deployment: parse(fields[3]),
        row: fields[4],
        available: fields[5],
    })
}

fn parse(text: &str) -> Option<Deployment> {
    let mut numbers: Vec<i32> = Vec::new();
    let mut conditions = Vec::new();
    for word in text.split([' ', ',']) {
        match word {
            "-" => return None,
            "DONE" => conditions.push(DONE),
            "GOING" => conditions.push(GOING),
            "LATE" => conditions.push(LATE),
            "PAUSED" => conditions.push(PAUSED),
            "NO_PODS" => conditions.push(NO_PODS),
            number => numbers.push(number.parse().unwrap()),
        }
    }
    let counts = [numbers[3], numbers[4], numbers[5], numbers[6]];
    let (generation, observed) = (i64::from(numbers[0]), i64::from(numbers[1]));
    Some(deployment(
        generation,
        observed,
        numbers[2],
        counts,
        &conditions,
    ))
}

#[test]
fn conditions_and_kstatus_match_the_documented_table() {
    for case in cases() {
        let what = case.what;
        let number = row(&case.view()).unwrap() as i32;
        assert_eq!(number.to_string(), case.row.trim_end_matches('s'), "{what}");
        let status = evaluate(&case.view(), at(10)).unwrap();
        let row = lines(TABLE).find(|row| row[0] == case.row).unwrap();
        let said = |type_: &str| {
            let mut all = status.conditions.as_deref().unwrap().iter();
            let found = all.find(|one| one.type_ == type_)?;
            Some(format!("{}/{}", found.status, found.reason))
        };
        for (type_, expected) in [
            ("ConfigurationValid", row[1]),
            ("Progressing", row[2]),
            ("Available", case.available),
            ("Ready", row[3]),
            ("Degraded", row[4]),
        ] {
            assert_eq!(said(type_).as_deref(), Some(expected), "{what}: {type_}");
        }
        for type_ in ["Reconciling", "Stalled"] {
            let reason = row[5].strip_prefix(&format!("{type_}/"));
            let expected = reason.map(|reason| format!("True/{reason}"));
            assert_eq!(said(type_), expected, "{what}: {type_}");
        }
        let object = stored(case.runtime.clone(), status);
        let by_kstatus = kstatus::compute(&object, at(10)).status;
        assert_eq!(by_kstatus.as_str(), row[6], "{what}");
        let by_health = health::assess(&object, at(10)).verdict.status;
        assert_eq!(by_health.as_str(), row[7], "{what}");
    }
}

#[test]
fn deleted_runtime_gets_no_status_in_any_state() {
    let rows: BTreeSet<&str> = cases().map(|case| case.row).collect();
    let listed: BTreeSet<&str> = lines(TABLE).map(|row| row[0]).collect();
    assert_eq!(rows, listed);
    assert_eq!(rows.len(), 12);
    for mut case in cases() {
        case.runtime.metadata.deletion_timestamp = Some(windlass_status::conditions::time(at(5)));
        assert_eq!(evaluate(&case.view(), at(10)), None, "{}", case.what);
    }
}

#[test]
fn terminating_deployment_counts_as_missing() {
    let runtime = runtime(3);
    let mut going = deployment(2, 2, 3, [3, 3, 3, 3], &[DONE]);
    going.metadata.deletion_timestamp = Some(windlass_status::conditions::time(at(5)));
    let view = View {
        runtime: &runtime,
        pass: &Pass::Applied,
        deployment: Some(&going),
        has_service: true,
    };
    assert_eq!(row(&view), Some(Row::NoDeployment));
}

#[test]
fn status_reports_replicas_image_and_endpoint() {
    let runtime = runtime(3);
    let full = deployment(2, 2, 3, [4, 1, 3, 2], &[GOING]);
    let view = View {
        runtime: &runtime,
        pass: &Pass::Applied,
        deployment: Some(&full),
        has_service: true,
    };
    let status = evaluate(&view, at(10)).unwrap();
    assert_eq!(status.observed_generation, Some(3));
    assert_eq!(
        (
            status.desired_replicas,
            status.ready_replicas,
            status.available_replicas
        ),
        (Some(3), Some(3), Some(2))
    );
    assert_eq!(status.current_image.as_deref(), Some("example.com/chat:v1"));
    assert_eq!(
        status.endpoint.as_deref(),
        Some("http://chat.ai.svc.cluster.local:9000")
    );
    let mut with_another = full.clone();
    let pod = with_another.spec.as_mut().unwrap().template.spec.as_mut();
    let containers = &mut pod.unwrap().containers;
    containers.insert(0, containers[0].clone());
    containers[0].name = "sidecar".to_owned();
    containers[0].image = Some("example.com/sidecar:v1".to_owned());
    let seen = View {
        deployment: Some(&with_another),
        ..view
    };
    let of_ours = evaluate(&seen, at(10)).unwrap().current_image;
    assert_eq!(of_ours, status.current_image);
    for condition in status.conditions.as_deref().unwrap() {
        assert_eq!(condition.observed_generation, Some(3));
        assert!(!condition.message.is_empty(), "{}", condition.type_);
    }
    let view = View {
        deployment: None,
        has_service: false,
        ..view
    };
    let status = evaluate(&view, at(10)).unwrap();
    assert_eq!(
        (status.ready_replicas, status.available_replicas),
        (Some(0), Some(0))
    );
    assert_eq!((status.current_image, status.endpoint), (None, None));
}

#[test]
fn ready_message_reports_a_paused_deployment() {
    let runtime = runtime(3);
    let mut paused = deployment(2, 2, 3, [3, 3, 3, 3], &[PAUSED]);
    paused.spec.as_mut().unwrap().paused = Some(true);
    let view = View {
        runtime: &runtime,
        pass: &Pass::Applied,
        deployment: Some(&paused),
        has_service: true,
    };
    let status = evaluate(&view, at(10)).unwrap();
    let ready = &status.conditions.as_deref().unwrap()[3];
    assert!(
        ready.message.ends_with("is paused: resume it"),
        "{}",
        ready.message
    );
}

#[test]
fn condition_messages_explain_the_problem() {
    let rows = [
        (
            missing(),
            "Secret keys is missing in namespace ai: create it",
        ),
        (
            Pass::Missing(vec!["keys".to_owned(), "pull".to_owned()]),
            "Secrets keys, pull are missing in namespace ai: create them",
        ),
        (unknown(), "the server is down"),
        (
            failed(),
            "Service chat can't be changed: the server is away",
        ),
        (refused(), "Service chat can't be changed: forbidden"),
        (
            quarrelled(),
            "somebody else keeps changing Deployment ai/chat, so the operator resets it less and less often",
        ),
        (
            waiting(),
            "Service ai/chat is being deleted; it will be recreated",
        ),
    ];
    let runtime = runtime(3);
    for (pass, words) in rows {
        let view = View {
            runtime: &runtime,
            pass: &pass,
            deployment: None,
            has_service: false,
        };
        let status = evaluate(&view, at(10)).unwrap();
        let said = |type_: &str| {
            let all = status.conditions.as_deref().unwrap();
            all.iter()
                .find(|one| one.type_ == type_)
                .unwrap()
                .message
                .clone()
        };
        let types = if pass == waiting() {
            vec!["Ready", "Progressing", "Reconciling"]
        } else {
            vec!["Ready", "Progressing", "Degraded"]
        };
        for type_ in types {
            assert!(said(type_).contains(words), "{type_}: {}", said(type_));
        }
    }
}

fn passes() -> impl Strategy<Value = Pass> {
    prop_oneof![
        6 => Just(Pass::Applied),
        1 => Just(missing()),
        1 => Just(unknown()),
        1 => Just(failed()),
        1 => Just(refused()),
        1 => Just(quarrelled()),
        1 => Just(waiting()),
    ]
}

fn deployments() -> impl Strategy<Value = Option<Deployment>> {
    let conditions = proptest::sample::subsequence(vec![DONE, GOING, LATE, PAUSED, NO_PODS], 0..4);
    let counts = proptest::array::uniform4(0..4_i32);
    let some = (1..4_i64, 0..4_i64, 0..4_i32, counts, conditions).prop_map(
        |(generation, seen, asked, counts, conditions)| {
            deployment(generation, seen, asked, counts, &conditions)
        },
    );
    proptest::option::weighted(0.9, some)
}

fn histories() -> impl Strategy<Value = Vec<(i32, Pass, Option<Deployment>, bool)>> {
    proptest::collection::vec((0..4_i32, passes(), deployments(), any::<bool>()), 1..8)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn conditions_stay_consistent_for_any_history(history in histories()) {
        let mut previous: Option<RuntimeStatus> = None;
        for (step, (replicas, pass, deployment, has_service)) in history.iter().enumerate() {
            let now = at(100 * (i64::try_from(step).unwrap() + 1));
            let mut runtime = runtime(*replicas);
            runtime.status.clone_from(&previous);
            let view = View { runtime: &runtime, pass, deployment: deployment.as_ref(), has_service: *has_service };
            let status = evaluate(&view, now).unwrap();
            let conditions = status.conditions.clone().unwrap();
            let is = |type_: &str, status: &str| conditions.iter().any(|one| one.type_ == type_ && one.status == status);

            // Each type appears once. At most one of Reconciling and Stalled is present, and it is always True.
            let types: Vec<&str> = conditions.iter().map(|one| one.type_.as_str()).collect();
            prop_assert_eq!(&types[..5], &["ConfigurationValid", "Progressing", "Available", "Ready", "Degraded"]);
            prop_assert!(types.len() <= 6);
            prop_assert_eq!(types.len() == 5, is("Ready", "True"));
            prop_assert!(types.get(5).is_none_or(|type_| is(type_, "True")));
            prop_assert_eq!(is("Stalled", "True"), is("Degraded", "True") && !is("Reconciling", "True"));

            // Ready requires a complete rollout.
            if is("Ready", "True") {
                let all = deployment.as_ref().unwrap();
                let seen = all.status.as_ref().unwrap();
                prop_assert_eq!(pass, &Pass::Applied);
                prop_assert!(seen.observed_generation >= all.metadata.generation);
                prop_assert_eq!(all.spec.as_ref().unwrap().replicas, Some(*replicas));
                prop_assert_eq!((seen.ready_replicas, seen.available_replicas), (Some(*replicas), Some(*replicas)));
                if *replicas > 0 {
                    prop_assert_eq!((seen.replicas, seen.updated_replicas), (Some(*replicas), Some(*replicas)));
                }
                prop_assert!(!is("Progressing", "True") && !is("Degraded", "True"));
            }
            let object = stored(runtime.clone(), status.clone());
            prop_assert_eq!(kstatus::compute(&object, now).status == Current, is("Ready", "True"));

            // A transition time changes only with its status.
            for one in &conditions {
                let old = previous.as_ref().and_then(|status| status.conditions.as_ref());
                let old = old.and_then(|all| all.iter().find(|old| old.type_ == one.type_));
                let expected = match old {
                    Some(old) if old.status == one.status => old.last_transition_time.clone(),
                    _ => windlass_status::conditions::time(now),
                };
                prop_assert_eq!(&one.last_transition_time, &expected, "{}", one.type_);
            }

            // A second evaluation changes nothing.
            let mut looked_at = runtime.clone();
            looked_at.status = Some(status.clone());
            let again = View { runtime: &looked_at, ..view };
            prop_assert_eq!(evaluate(&again, at(1_000_000)).unwrap(), status.clone());
            previous = Some(status);
        }
    }
}
