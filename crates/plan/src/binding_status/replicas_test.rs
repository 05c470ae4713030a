use serde_json::{Value, json};
use windlass_api::division::DIVIDED_FIELD;
use windlass_api::extension::Extended;

use super::*;
use crate::binding_status::refused::rebuild;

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
    json!(rebuild(
        &Binding::default(),
        &BindingExtension::default(),
        None,
        NOW,
        fill
    ))
}

fn binding(status: Value) -> Extended<Binding> {
    let mut stored = json!(Binding::default());
    stored["status"] = status;
    serde_json::from_value(stored).unwrap()
}

fn reported(status: Value) -> Reported {
    let binding = binding(status);
    Reported::of(&binding.released, &binding.extension).unwrap()
}

#[test]
fn replicas_are_read_from_the_reason_if_the_field_is_absent_or_stale() {
    let field = |available: u32| json!({"divided": [{"key": key(0), "replicas": 6, "available": available}]});
    let mut status = stored(1);
    assert_eq!(status["observedReplicas"], field(4));
    for field in [field(4), Value::Null, field(6)] {
        status["observedReplicas"] = field;
        let reported = reported(status.clone());
        assert_eq!(reported.get(&key(0)).unwrap().running, RUNNING, "{status}");
    }
}

#[test]
fn reason_has_the_form_that_earlier_releases_read() {
    let field = |key: &str| -> ObservedReplicas {
        let all = json!({"key": key, "replicas": 6, "available": 4, "steady": 2, "unschedulable": true,
            "conflict": "Earlier"});
        let field =
            json!({"divided": [all, {"key": key, "replicas": 1}], "undividedServing": false});
        serde_json::from_value(field).unwrap()
    };
    let reason = "Reported,Others:0,W5feceb66:6:4:Unschedulable:Earlier:Steady2,W5feceb66:1:_";
    assert_eq!(legacy::format_reason(&field("0")), reason);
    assert_eq!(legacy::parse(reason), field("W5feceb66"));
}

#[test]
fn replicas_stay_while_the_agent_has_not_answered() {
    let fill = |it: &mut Report<'_>| it.keep_replicas();
    let last = binding(stored(2));
    assert_eq!(
        json!(rebuild(&last.released, &last.extension, None, NOW, fill)),
        stored(2)
    );
}

#[test]
fn workloads_that_do_not_fit_into_the_reason_count_as_reported() {
    for (workloads, expected) in [(100, 100), (MAX_WORKLOADS + 1, MAX_WORKLOADS)] {
        let status = stored(workloads);
        assert!(status["conditions"][0]["reason"].as_str().unwrap().len() <= 1024);
        let reported = reported(status);
        let found = (0..workloads).filter_map(|it| reported.get(&key(it)));
        assert_eq!(found.count(), expected);
    }
}
