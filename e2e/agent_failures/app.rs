//! The apps of the scenarios. Each has a Namespace and a placement of its own name.

use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, condition, eventually, manifests};

use super::{IN_WORKS, MEMBER};

const GROUP: &str = "placement.kubernetes-fleet.io/v1beta1";
const NAMES: &str = "{.items[*].metadata.name}";

fn namespace(name: &str) -> String {
    format!("---\n{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}\n")
}

fn config(namespace: &str, name: &str, value: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, namespace: {namespace}}},
          data: {{v: '{value}'}}}}\n"
    )
}

fn placement(name: &str, namespace: &str, when_to_apply: &str) -> String {
    let strategy = format!(
        "applyStrategy: {{whenToApply: {when_to_apply}, whenToTakeOver: Always}}, rollingUpdate: {{maxUnavailable: 100%}}"
    );
    let placement = Placement::new(name).select(&manifests::selector("Namespace", namespace));
    format!("---{}", placement.strategy(&strategy).yaml())
}

/// A Namespace with the ConfigMap `c`, whose value is 1, and its placement on all clusters.
pub(super) fn small(name: &str, when_to_apply: &str) -> String {
    let placement = placement(name, name, when_to_apply);
    format!(
        "{}---\n{}{placement}",
        namespace(name),
        config(name, "c", "1")
    )
}

/// Places [`small`], and waits until the fleet is at rest. The member has the Namespace already, because deleting one
/// takes seconds.
pub(super) fn place(fleet: &Fleet, name: &str, when_to_apply: &str) {
    fleet.apply(MEMBER, &namespace(name));
    fleet.apply("hub", &small(name, when_to_apply));
    eventually(&format!("{name} runs"), || runs(fleet, name, "1"));
    rest(fleet);
}

/// Waits until only heartbeats are written. They come too often here to leave a pause.
pub(super) fn rest(fleet: &Fleet) {
    drop(fleet.settled(|line| !line.contains("memberclusters/status")));
}

pub(super) fn delete(fleet: &Fleet, name: &str) {
    fleet.kubectl("hub", &format!("delete crp {name} --timeout=60s"));
}

/// Sets the value of the ConfigMap `c`.
pub(super) fn set(fleet: &Fleet, plane: &str, name: &str, value: &str) {
    let patch = format!(r#"--type=merge -p {{"data":{{"v":"{value}"}}}}"#);
    fleet.kubectl(plane, &format!("patch cm c -n {name} {patch}"));
}

pub(super) fn value(fleet: &Fleet, name: &str) -> String {
    fleet.get(MEMBER, &format!("cm c -n {name}"), "{.data.v}")
}

pub(super) fn drift_is_repaired(fleet: &Fleet, name: &str, expected: &str) {
    set(fleet, MEMBER, name, "edited");
    eventually("the edit is undone", || value(fleet, name) == expected);
}

/// Whether the cluster has this value, and the placement is ready.
pub(super) fn runs(fleet: &Fleet, name: &str, expected: &str) -> bool {
    value(fleet, name) == expected && is_ready(fleet, name)
}

pub(super) fn is_ready(fleet: &Fleet, placement: &str) -> bool {
    let ready = "{.status.conditions[?(@.type==\"Ready\")].status}";
    fleet.get("hub", &format!("crp {placement}"), ready) == "True"
        && condition(fleet, placement, "Available", "status") == "True"
}

/// The names of the Secrets in which the agent keeps its copies.
pub(super) fn copies(fleet: &Fleet) -> String {
    let secrets = "secrets -n fleet-system -l windlass.dev/work-copy";
    fleet.get(MEMBER, secrets, NAMES)
}

/// The ConfigMaps of a version: one that the member already has, one that it lacks, and one in an envelope.
fn configs(name: &str, value: &str) -> String {
    let [adopted, created, enveloped] =
        ["c", "created", "enveloped"].map(|it| config(name, it, value));
    format!(
        "---\n{adopted}---\n{created}---\n{{apiVersion: {GROUP}, kind: ResourceEnvelope,
          metadata: {{name: e, namespace: {name}}}, data: {{a.yaml: {enveloped}          }}}}\n"
    )
}

fn workload(name: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: Service, metadata: {{name: s, namespace: {name}}},
          spec: {{ports: [{{port: 80}}]}}}}
---\n{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web, namespace: {name}}},
          spec: {{selector: {{matchLabels: {{a: b}}}}, template: {{metadata: {{labels: {{a: b}}}},
          spec: {{terminationGracePeriodSeconds: 0, containers: [{{name: c, image: i}}]}}}}}}}}\n"
    )
}

/// Creates an app, changes it, drops an object, hands it over to another placement, and deletes it. `wait` waits for a
/// condition.
pub(super) fn live(fleet: &Fleet, name: &str, mut wait: impl FnMut(&str, &dyn Fn() -> bool)) {
    let get = |what: &str, path: &str| fleet.get(MEMBER, &format!("{what} -n {name}"), path);
    let has =
        |value: &str| get("cm c created enveloped", "{.items[*].data.v}") == [value; 3].join(" ");
    let lasting = ["cm c", "cm created", "cm enveloped", "deploy web"];
    let all = |path: &str| lasting.map(|what| get(what, path));
    let uids = || all("{.metadata.uid}{.metadata.deletionTimestamp}");
    let is_gone = |placement: &str| {
        let works = format!("works {IN_WORKS} -l kubernetes-fleet.io/parent-CRP={placement}");
        let applied = format!("appliedwork {placement}-work");
        fleet
            .get("hub", &format!("crp {placement}"), "{.kind}")
            .is_empty()
            && fleet.get("hub", &works, NAMES).is_empty()
            && fleet.get(MEMBER, &applied, "{.kind}").is_empty()
    };
    let existing = ["c", "foreign"]
        .map(|it| config(name, it, "0"))
        .join("---\n");
    fleet.apply(MEMBER, &format!("{}---\n{existing}", namespace(name)));
    let foreign = || get("cm foreign", "{.metadata.resourceVersion}");
    let untouched = foreign();

    let first = placement(name, name, "Always");
    fleet.apply(
        "hub",
        &[namespace(name), configs(name, "1"), workload(name), first].concat(),
    );
    wait("it runs", &|| has("1") && is_ready(fleet, name));
    let before = uids();
    fleet.apply("hub", &configs(name, "2"));
    wait("it is changed", &|| has("2") && is_ready(fleet, name));
    fleet.kubectl("hub", &format!("delete svc s -n {name}"));
    wait("the Service is pruned", &|| {
        get("svc s", "{.kind}").is_empty() && is_ready(fleet, name)
    });

    let heir = format!("{name}-heir");
    fleet.apply("hub", &placement(&heir, name, "Always"));
    fleet.kubectl("hub", &format!("delete crp {name} --wait=false"));
    wait("it is handed over", &|| {
        is_gone(name) && is_ready(fleet, &heir)
    });
    assert_eq!(uids(), before);
    for owners in all("{.metadata.ownerReferences[*].name}") {
        assert_eq!(owners, format!("{heir}-work"));
    }

    fleet.kubectl("hub", &format!("delete crp {heir} --wait=false"));
    wait("it is deleted", &|| is_gone(&heir));
    assert_eq!(
        uids(),
        [before[0].as_str(), "", "", ""],
        "only the adopted object stays"
    );
    assert_eq!(
        get("cm c", "{.metadata.ownerReferences}{.metadata.labels}"),
        ""
    );
    assert_eq!(foreign(), untouched);
}
