mod crashes;
mod pods;
mod stuck_pods;

use serde_json::{Value, json};

use super::*;

const NOW: i64 = 1_000_000;
const PULL: &str = "ImagePull: can't pull image \"example/web:3\" (ImagePullBackOff)";

fn ago(seconds: i64) -> String {
    Timestamp::from_second(NOW - seconds).unwrap().to_string()
}

fn with(mut object: Value, patch: &Value) -> Value {
    json_patch::merge(&mut object, patch);
    object
}

/// A workload that lacks one of its two Pods.
fn workload(kind: &str, patch: &Value) -> Workload {
    let id = ManifestId {
        group: if kind == "Job" { "batch" } else { "apps" }.into(),
        version: "v1".into(),
        kind: kind.into(),
        namespace: Some("web".into()),
        name: "app".into(),
    };
    let live = json!({"metadata": {"uid": "workload", "generation": 2},
        "spec": {"replicas": 2, "parallelism": 2},
        "status": {"observedGeneration": 2, "replicas": 1, "active": 1, "desiredNumberScheduled": 2,
            "updateRevision": "new"}});
    Workload::of(&id, &serde_json::from_value(with(live, patch)).unwrap()).unwrap()
}

fn owned(uid: &str, owner: &str, hash: &str) -> Value {
    json!({"metadata": {"uid": uid, "name": "app-x7k2p", "namespace": "web", "creationTimestamp": ago(100),
        "labels": {"controller-revision-hash": hash}, "ownerReferences": [{"uid": owner, "controller": true}]}})
}

/// A Pod of the newest revision whose container has this status.
fn pod(owner: &str, status: &Value) -> Value {
    let status = with(json!({"name": "app"}), status);
    let probe = json!({"httpGet": {"port": 80}});
    let rest = json!({"status": {"phase": "Pending", "containerStatuses": [status]},
        "spec": {"nodeName": "n", "containers": [{"name": "app", "image": "example/web:3",
            "resources": {"limits": {"memory": "64Mi"}},
            "readinessProbe": probe, "livenessProbe": probe, "startupProbe": probe}]}});
    with(owned("pod", owner, "new"), &rest)
}

fn waiting(reason: &str, message: &str) -> Value {
    json!({"state": {"waiting": {"reason": reason, "message": message}}})
}

fn event(uid: &str, reason: &str, message: &str) -> Value {
    json!({"involvedObject": {"uid": uid, "fieldPath": "spec.containers{app}"}, "reason": reason,
        "message": message, "count": 3, "lastTimestamp": ago(5), "eventTime": null})
}

/// The inputs of a diagnosis. The workload has an old and a new revision.
struct Case {
    workload: Workload,
    pods: Vec<Value>,
    events: Vec<Value>,
    claims: Vec<Value>,
    denied: Option<Source>,
    previous: Option<Finding>,
}

impl Case {
    fn of(kind: &str, pods: &[Value]) -> Self {
        Self {
            workload: workload(kind, &json!({})),
            pods: pods.to_vec(),
            events: Vec::new(),
            claims: Vec::new(),
            denied: None,
            previous: None,
        }
    }

    fn summary(&self) -> String {
        let revisions = |field: fn(i64) -> Value| {
            let revision = |(hash, number)| with(owned(hash, "workload", hash), &field(number));
            [("new", 10), ("old", 9)].map(revision).to_vec()
        };
        let sets = revisions(
            |n| json!({"metadata": {"annotations": {"deployment.kubernetes.io/revision": n.to_string()}}}),
        );
        let history = revisions(|n| json!({"revision": n}));
        let mut evidence = Evidence::about(&[&self.workload]);
        for (source, items) in [
            (Source::ReplicaSets, &sets),
            (Source::ControllerRevisions, &history),
            (Source::Pods, &self.pods),
            (Source::Claims, &self.claims),
            (Source::Events, &self.events),
        ] {
            if self.denied == Some(source) {
                evidence.deny(source);
            } else if evidence.needs(source, &self.workload) {
                let page = json!({"items": items}).to_string();
                assert_eq!(evidence.add(source, &page).unwrap(), None);
            }
        }
        let now = Timestamp::from_second(NOW).unwrap();
        match diagnose(&self.workload, &evidence, self.previous.as_ref(), now) {
            None => String::new(),
            Some(Diagnosis::Found(it)) => format!("{}: {}", it.cause, it.text),
            Some(other) => format!("{other:?}"),
        }
    }
}

#[test]
fn diagnosis_uses_only_pods_of_the_newest_revision() {
    let broken = waiting("ErrImagePull", "");
    let old = json!({"metadata": {"labels": {"controller-revision-hash": "old"}}});
    let deleted = json!({"metadata": {"deletionTimestamp": ago(1)}});
    let same = json!({});
    for (kind, owner, patch, expected) in [
        ("Deployment", "new", &same, PULL),
        ("Deployment", "old", &same, ""),
        ("Deployment", "stranger", &same, ""),
        ("Deployment", "new", &deleted, ""),
        ("StatefulSet", "workload", &same, PULL),
        ("StatefulSet", "workload", &old, ""),
        ("DaemonSet", "workload", &same, PULL),
        ("DaemonSet", "workload", &old, ""),
        ("Job", "workload", &same, PULL),
        ("Job", "earlier job", &same, ""),
    ] {
        let case = Case::of(kind, &[with(pod(owner, &broken), patch)]);
        assert_eq!(case.summary(), expected, "{kind} {owner} {patch}");
    }
    let mut unseen = Case::of("Deployment", &[pod("new", &broken)]);
    unseen.workload = workload("Deployment", &json!({"metadata": {"generation": 3}}));
    assert_eq!(unseen.summary(), "");
}

#[test]
fn rejected_pods_are_reported_without_their_names() {
    let quota = "exceeded quota: q, requested: pods=1, used: pods=7, limited: pods=7";
    let short = "exceeded quota: q, requested: pods=1, limited: pods=7";
    let webhook = "admission webhook \"a.example\" denied the request: no";
    for (kind, message, why) in [
        (
            "DaemonSet",
            format!("Error creating: pods \"app-x7k2p\" is forbidden: {quota}"),
            short,
        ),
        (
            "StatefulSet",
            format!("create Pod app-0 in StatefulSet app failed error: {webhook}."),
            webhook,
        ),
        (
            "Job",
            format!("(combined from similar events): Error creating: {webhook}\n"),
            webhook,
        ),
        (
            "Job",
            "Error creating: Pod \"app-x7k2p\" is invalid: spec: bad".to_owned(),
            "spec: bad",
        ),
    ] {
        let mut case = Case::of(kind, &[]);
        case.events = vec![event("workload", "FailedCreate", &message)];
        assert_eq!(
            case.summary(),
            format!("PodRejected: can't create Pods: {why}")
        );
        let later = json!({"metadata": {"creationTimestamp": ago(1)}});
        case.pods = vec![with(
            pod("workload", &waiting("ContainerCreating", "")),
            &later,
        )];
        assert_eq!(case.summary(), "", "a Pod was created after the event");
    }
    let failure = json!({"type": "ReplicaFailure", "status": "True",
        "message": format!("pods \"app-1-x7k2p\" is forbidden: {quota}")});
    let mut case = Case::of("Deployment", &[]);
    case.workload = workload("Deployment", &json!({"status": {"conditions": [failure]}}));
    assert_eq!(
        case.summary(),
        format!("PodRejected: can't create Pods: {short}")
    );
}

#[test]
fn progress_deadline_is_reported_only_if_no_pod_has_a_problem() {
    let late =
        json!({"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded"});
    let mut case = Case::of("Deployment", &[]);
    case.workload = workload("Deployment", &json!({"status": {"conditions": [late]}}));
    let failed =
        "ObjectFailed: has failed: its rollout makes no progress (ProgressDeadlineExceeded)";
    assert_eq!(case.summary(), failed);
    case.pods = vec![pod("new", &waiting("ImagePullBackOff", ""))];
    assert_eq!(case.summary(), PULL);
}

#[test]
fn failed_job_keeps_its_diagnosis_after_its_pods_are_deleted() {
    let mut case = Case::of("Job", &[]);
    case.previous = Some(Finding::new(Cause::CrashLoop, "crashes"));
    assert_eq!(case.summary(), "");
    let failed = json!({"status": {"conditions": [{"type": "Failed", "status": "True"}]}});
    case.workload = workload("Job", &failed);
    assert_eq!(case.summary(), "CrashLoop: crashes");
}

#[test]
fn missing_list_permission_is_reported_unless_the_cause_is_known() {
    for (denied, reason, expected) in [
        (Source::Pods, "ErrImagePull", "Denied(Pods)"),
        (Source::ReplicaSets, "ErrImagePull", "Denied(ReplicaSets)"),
        (Source::Events, "ErrImagePull", PULL),
        (Source::Events, "ContainerCreating", "Denied(Events)"),
        (Source::ControllerRevisions, "ContainerCreating", ""),
    ] {
        let mut case = Case::of("Deployment", &[pod("new", &waiting(reason, ""))]);
        case.denied = Some(denied);
        assert_eq!(case.summary(), expected, "{denied:?}");
    }
}

#[test]
fn failed_workload_message_names_the_missing_permission() {
    let mut case = Case::of("Deployment", &[]);
    let late = json!({"status": {"conditions": [
        {"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded"}]}});
    (case.workload, case.denied) = (workload("Deployment", &late), Some(Source::Pods));
    let summary = case.summary();
    assert!(
        summary.starts_with("ObjectFailed") && summary.contains("no right to list pods"),
        "{summary}"
    );
}

#[test]
fn failed_create_event_is_ignored_after_a_pod_is_created() {
    for (seconds_ago, is_rejected) in [(200, false), (5, true)] {
        let mut case = Case::of("DaemonSet", &[owned("pod", "workload", "old")]);
        let rejected = event("workload", "FailedCreate", "exceeded quota: q");
        case.events = vec![with(rejected, &json!({"lastTimestamp": ago(seconds_ago)}))];
        assert_eq!(
            case.summary().starts_with("PodRejected"),
            is_rejected,
            "{seconds_ago}"
        );
    }
}

#[test]
fn a_job_is_checked_only_while_pods_are_missing_or_not_ready() {
    let ended =
        |type_: &str| json!({"status": {"conditions": [{"type": type_, "status": "True"}]}});
    let last = json!({"spec": {"completions": 3}, "status": {"succeeded": 2, "ready": 1}});
    for (patch, expected) in [
        (json!({"status": {"active": 2, "ready": 2}}), State::Running),
        (last, State::Running),
        (json!({"status": {"active": 2, "ready": 1}}), State::Waiting),
        (json!({"status": {"ready": 1}}), State::Waiting),
        (json!({"spec": {"suspend": true}}), State::Healthy),
        (ended("Complete"), State::Healthy),
        (ended("Failed"), State::Failed),
    ] {
        assert_eq!(workload("Job", &patch).state(), expected, "{patch}");
    }
}
