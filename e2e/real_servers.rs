//! Features that simulated servers lack: conversion webhooks, quotas, and drains that take time.

#[path = "../tests/simulated/lifecycle/app.rs"]
mod app;
#[path = "../tests/simulated/evictions/apps.rs"]
mod apps;
mod drains;

use windlass_tests::manifests::placement;
use windlass_tests::{Fleet, Group, condition, eventually, is_available, scenarios};

use self::app::{content, value};

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! { set_up;
            // This scenario must run first. A placement of a namespace makes the hub watch all kinds, and for a kind
            // that it has listed before, the hub reports that the object can't be read.
            broken_conversion_webhook_blocks_only_affected_placements,
            drains::drain_lists_remaining_placements_and_can_be_resumed,
            drains::documented_commands_drain_a_cluster after [drain_lists_remaining_placements_and_can_be_resumed],
            quota_error_for_pods_appears_in_the_placement_status,
        }.build(),
    ]
}

fn set_up() -> Fleet {
    let mut fleet = Fleet::real("real-servers", 3);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.start_hub();
    for member in ["member-1", "member-2", "member-3"] {
        fleet.join(member);
    }
    fleet
}

fn quota_error_for_pods_appears_in_the_placement_status(fleet: &Fleet) {
    let namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: full}}";
    let quota = "{apiVersion: v1, kind: ResourceQuota, metadata: {name: q, namespace: full}, spec: {hard: {pods: '0'}}}";
    fleet.apply("member-1", &format!("{namespace}\n---\n{quota}"));
    eventually("the quota is known there", || {
        fleet.get("member-1", "quota q -n full", "{.status.hard.pods}") == "0"
    });
    let deployment = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: full}
spec:
  replicas: 1
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}
";
    fleet.apply("hub", &format!("{namespace}\n---\n{deployment}"));
    fleet.apply("hub", &placement("full", ""));
    eventually("the placement says why", || {
        let path = "{.status.placementStatuses[?(@.clusterName==\"member-1\")].failedPlacements[*].condition.message}";
        let told = fleet.get("hub", "crp full", path);
        told.contains("0 of 1 replica is available") && told.contains("exceeded quota: q")
    });
}

/// If a kind's conversion webhook is down, only the placement with an object of that kind stops, and it reports why.
fn broken_conversion_webhook_blocks_only_affected_placements(fleet: &Fleet) {
    let broken = |webhook: &str| {
        format!(
            "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {{name: relics.example.com}}
spec:
  group: example.com
  names: {{kind: Relic, plural: relics}}
  scope: Namespaced
  conversion: {webhook}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}
  - name: v2
    served: true
    storage: false
    schema: {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}
"
        )
    };
    fleet.apply("hub", &broken("{strategy: None}"));
    for name in ["relic", "whole"] {
        fleet.apply("hub", &content(name, "1"));
    }
    eventually("an object of the kind can be made", || {
        let object =
            "{apiVersion: example.com/v1, kind: Relic, metadata: {name: r, namespace: relic}}";
        fleet
            .try_kubectl("hub", "apply --server-side -f -", Some(object))
            .is_ok()
    });
    let down = "{strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: {url: 'https://127.0.0.1:1/convert'}}}";
    fleet.apply("hub", &broken(down));
    eventually("it can't be converted", || {
        fleet
            .try_kubectl("hub", "get relics.v2.example.com -A", None)
            .is_err()
    });
    fleet.apply("hub", &placement("relic", ""));
    fleet.apply("hub", &placement("whole", ""));
    eventually("who selects it says why nothing is placed", || {
        condition(fleet, "relic", "Scheduled", "status") == "Unknown"
            && condition(fleet, "relic", "Scheduled", "message")
                .contains("Relic (example.com/v2) can't be listed")
    });
    eventually("another placement goes on", || {
        is_available(fleet, "whole") && value(fleet, "member-1", "whole") == "1"
    });
    fleet.kubectl("hub", "delete crd relics.example.com --wait=false");
    drop(fleet.try_kubectl("hub", "patch relics.v1.example.com r -n relic --type merge -p {\"metadata\":{\"finalizers\":null}}", None));
    eventually("without the kind it goes on", || {
        value(fleet, "member-1", "relic") == "1"
    });
    for name in ["relic", "whole"] {
        fleet.kubectl("hub", &format!("delete crp {name} --timeout=60s"));
    }
}
