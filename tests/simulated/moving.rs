//! Apps that can move, for the suites `brake` and `rebalance`.

use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, eventually, manifests};

/// Runs a command on the hub.
pub(crate) fn try_cli(fleet: &Fleet, command: &str) -> Result<String, String> {
    let kubeconfig = fleet.kubeconfig("hub");
    let mut args: Vec<&str> = command.split(' ').collect();
    args.extend(["--kubeconfig", kubeconfig.to_str().unwrap()]);
    fleet.windlass(&args)
}

pub(crate) fn cli(fleet: &Fleet, command: &str) -> String {
    try_cli(fleet, command).unwrap_or_else(|error| panic!("{command}: {error}"))
}

/// Checks that a text has these parts. Any run of spaces counts as one.
#[track_caller]
pub(crate) fn assert_has(text: &str, parts: &[&str]) {
    let words = Vec::from_iter(text.split(' ').filter(|word| !word.is_empty())).join(" ");
    for part in parts {
        assert!(words.contains(part), "no {part:?} in:\n{text}");
    }
}

/// A PickN policy that prefers the clusters with the label `NAME=yes`.
pub(crate) fn pick(name: &str, number: usize) -> String {
    format!(
        "{{placementType: PickN, numberOfClusters: {number}, affinity: {{clusterAffinity: \
         {{preferredDuringSchedulingIgnoredDuringExecution: [{{weight: 50, preference: \
         {{labelSelector: {{matchLabels: {{{name}: 'yes'}}}}}}}}]}}}}}}"
    )
}

/// Moves the label that [`pick`] prefers.
pub(crate) fn prefer(fleet: &Fleet, name: &str, old: &[&str], new: &[&str]) {
    for cluster in old {
        fleet.kubectl("hub", &format!("label cluster {cluster} {name}-"));
    }
    for cluster in new {
        fleet.kubectl("hub", &format!("label cluster {cluster} {name}=yes"));
    }
}

/// A Deployment with 12 replicas that a class may divide.
pub(crate) fn deployment(namespace: &str) -> String {
    format!(
        "
apiVersion: apps/v1
kind: Deployment
metadata: {{name: app, namespace: {namespace}, annotations: {{windlass.dev/divide-replicas: 'true'}}}}
spec:
  replicas: 12
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec: {{containers: [{{name: web, image: 'example/web:1'}}]}}
"
    )
}

/// Places a namespace with these objects. The class may be empty.
pub(crate) fn place(fleet: &Fleet, name: &str, class: &str, policy: &str, objects: &str) {
    let placement = Placement::new(name)
        .class(class)
        .spec(&format!("policy: {policy}"))
        .strategy("rollingUpdate: {unavailablePeriodSeconds: 1}");
    let all = [&manifests::namespace(name), objects, &placement.yaml()];
    fleet.apply("hub", &all.join("\n---\n"));
    cli(fleet, &format!("wait {name} --timeout 90s"));
}

pub(crate) fn wait_for_series(fleet: &Fleet, series: &str) {
    eventually(series, || {
        fleet
            .http("/metrics")
            .unwrap()
            .lines()
            .any(|line| line == series)
    });
}

/// Waits for an event about a cluster-scoped placement, given as `TYPE REASON ACTION`.
pub(crate) fn wait_for_event(fleet: &Fleet, placement: &str, expected: &str) {
    eventually(&format!("{placement} has the event {expected}"), || {
        let list = fleet.kubectl("hub", "get events.events.k8s.io -n default -o json");
        let list: serde_json::Value = serde_json::from_str(&list).unwrap();
        list["items"].as_array().unwrap().iter().any(|event| {
            let words = ["type", "reason", "action"].map(|key| event[key].as_str().unwrap());
            event["regarding"]["name"] == placement && words.join(" ") == expected
        })
    });
}
