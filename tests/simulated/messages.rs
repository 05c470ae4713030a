//! Messages keep their cause and their advice on the way from a cluster to the user.

use windlass_tests::manifests::Placement;
use windlass_tests::pages::run;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        immutable_job_error_keeps_its_advice_when_truncated,
        outdated_status_messages_are_updated_without_a_rollout,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    fleets::in_virtual_time::joined("messages", &["member-1"])
}

/// A placement of a Job whose Pod template is longer than any message. An annotation keeps the Job from being
/// replaced.
fn job(name: &str, version: u8) -> String {
    let script = "echo a; ".repeat(500);
    format!(
        r"
{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourceEnvelope
metadata: {{name: job, namespace: {name}}}
data:
  job.yaml:
    apiVersion: batch/v1
    kind: Job
    metadata: {{name: migrate, namespace: {name}, annotations: {{windlass.dev/keep: 'true'}}}}
    spec:
      template:
        spec:
          restartPolicy: Never
          containers: [{{name: c, image: 'example/app:{version}', args: ['{script}']}}]
---{}",
        Placement::new(name)
            .strategy("rollingUpdate: {unavailablePeriodSeconds: 0}")
            .yaml()
    )
}

fn immutable_job_error_keeps_its_advice_when_truncated(fleet: &Fleet) {
    let expected = "spec.template: Invalid value: …: field is immutable; give the Job a new name, or delete it on the \
                    cluster, and the hub will recreate it";
    let image = || {
        fleet.get(
            "member-1",
            "job migrate -n image",
            "{.spec.template.spec.containers[0].image}",
        )
    };
    fleet.apply("hub", &job("image", 1));
    eventually("the Job is placed", || image() == "example/app:1");
    fleet.apply("hub", &job("image", 2));
    eventually("the list of failures has the advice", || {
        let path = "{.status.placementStatuses[0].failedPlacements[0].condition.message}";
        fleet.get("hub", "crp image", path).ends_with(expected)
    });
    let status = run(fleet, "windlass status image");
    assert!(status.contains(expected), "{status}");

    fleet.kubectl("member-1", "delete job migrate -n image");
    eventually("the advice works", || image() == "example/app:2");
}

fn outdated_status_messages_are_updated_without_a_rollout(fleet: &mut Fleet) {
    fleet.apply("hub", &job("upgrade", 1));
    drop(run(fleet, "windlass wait upgrade --timeout 1m"));
    drop(fleet.settled(|line| !line.contains("memberclusters/status")));
    fleet.kill_hub();
    let of_placement = "crb -l kubernetes-fleet.io/parent-CRP=upgrade";
    let binding = format!(
        "crb {}",
        fleet.get("hub", of_placement, "{.items[0].metadata.name}")
    );
    let state = |fleet: &Fleet| {
        [
            fleet.get(
                "hub",
                &binding,
                "{.metadata.generation} {.status.conditions[*].status}",
            ),
            fleet.get(
                "hub",
                "crp upgrade",
                "{.status.observedResourceIndex} {.status.conditions[*].lastTransitionTime}",
            ),
            fleet.get(
                "member-1",
                "job migrate -n upgrade",
                "{.metadata.uid} {.metadata.generation}",
            ),
        ]
    };
    let before = state(fleet);
    for object in [binding.as_str(), "crp upgrade"] {
        let conditions = fleet.get("hub", object, "{.status.conditions[*].type}");
        for at in 0..conditions.split(' ').count() {
            let patch = format!(
                r#"[{{"op":"replace","path":"/status/conditions/{at}/message","value":"earlier"}}]"#
            );
            fleet.kubectl(
                "hub",
                &format!("patch {object} --subresource status --type json -p {patch}"),
            );
        }
    }

    fleet.start_hub();
    eventually("the placement has the current messages", || {
        !fleet
            .get("hub", "crp upgrade", "{.status.conditions[*].message}")
            .contains("earlier")
    });
    // `settled` returns only if the hub stops writing.
    drop(fleet.settled(|line| !line.contains("memberclusters/status")));
    assert_eq!(state(fleet), before);
}
