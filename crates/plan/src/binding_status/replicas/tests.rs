use serde_json::{Value, json};

use super::*;
use crate::binding_status::refused::filled;
use windlass_api::registry::keys::DIVIDED_FIELD;

const NOW: Timestamp = Timestamp::constant(100, 0);
const RUNNING: RunningReplicas = RunningReplicas {
    replicas: 6,
    available: Some(4),
    rival: None,
    is_between_crashes: false,
};

fn key(number: usize) -> String {
    format!("Deployment.apps/web/w{number}")
}

/// The stored status of a cluster with that many divided workloads.
fn stored(workloads: usize) -> Value {
    let manifests = Vec::from_iter((0..workloads).map(|number| {
        let object = json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"replicas": 6}, "metadata": {
            "namespace": "web", "name": format!("w{number}"), "annotations": {DIVIDED_FIELD: "/spec/replicas"}}});
        Arc::new(Manifest::of_snapshot(object))
    }));
    let report = ReplicaReport {
        divided: manifests
            .iter()
            .map(|it| (it.id.clone(), RUNNING))
            .collect(),
        ..ReplicaReport::default()
    };
    let fill =
        |it: &mut Report<'_>| it.set_observed_replicas(&manifests, &report, &Diagnoses::new());
    json!(filled(&Binding::default(), None, NOW, fill))
}

fn binding(status: Value) -> Binding {
    let mut stored = json!(Binding::default());
    stored["status"] = status;
    serde_json::from_value(stored).unwrap()
}

fn reported(status: Value) -> Reported {
    Reported::of(&binding(status)).unwrap()
}

#[test]
fn replicas_are_a_field_and_the_reason_is_one_word() {
    let status = stored(1);
    let field = json!({"divided": [{"key": key(0), "replicas": 6, "available": 4}]});
    assert_eq!(status["observedReplicas"], field);
    assert_eq!(status["conditions"][0]["reason"], "Reported");
    let read = reported(status).get(&key(0)).cloned().unwrap();
    assert_eq!(
        (read.replicas, read.available, read.conflict),
        (RUNNING.replicas, RUNNING.available, RUNNING.rival)
    );
}

#[test]
fn replicas_stay_while_the_agent_has_not_answered() {
    let fill = |it: &mut Report<'_>| it.keep_replicas();
    let last = binding(stored(2));
    assert_eq!(json!(filled(&last, None, NOW, fill)), stored(2));
}

#[test]
fn workloads_are_reported_up_to_the_limit() {
    for (workloads, expected) in [(100, 100), (MAX_WORKLOADS + 1, MAX_WORKLOADS)] {
        let reported = reported(stored(workloads));
        let found = (0..workloads).filter_map(|it| reported.get(&key(it)));
        assert_eq!(found.count(), expected);
    }
}
