//! CRDs and statuses without the fields that earlier releases have only in reasons and digests.

use http::Method;
use serde_json::{Value, json};
use windlass_sim::Server;

use super::{BINDINGS, EACH, Fleet, in_app, on_fleet};
use crate::apps::{annotate, path_of, write_class};
use crate::fleet::{HUB, apply, ask, merge};
use crate::scale::start;

const APPLIED_WORKS: &str = "appliedworks.placement.kubernetes-fleet.io";

/// Each server, with its CRD and the field that earlier releases lack there.
fn fields(fleet: &Fleet) -> impl Iterator<Item = (&Server, &str, &str)> {
    let members = fleet
        .members
        .iter()
        .map(|it| (it, APPLIED_WORKS, "appliedVersion"));
    members.chain([(&fleet.hub, BINDINGS, "observedReplicas")])
}

fn objects_with_fields(fleet: &Fleet) -> usize {
    let counts = fields(fleet).map(|(server, crd, field)| {
        let objects = server.objects(crd);
        objects
            .iter()
            .filter(|it| it["status"][field].is_object())
            .count()
    });
    counts.sum()
}

fn crd_path(crd: &str) -> String {
    format!("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{crd}")
}

/// Removes a field of the status from a CRD. Returns the patch that undoes this.
fn remove_field(server: &Server, crd: &str, field: &str) -> Value {
    let (_, live) = ask(
        server,
        "GET",
        &crd_path(crd),
        "application/json",
        &Value::Null,
    );
    let undo = json!({ "spec": { "versions": live["spec"]["versions"] } });
    let mut patch = undo.clone();
    for version in patch["spec"]["versions"].as_array_mut().unwrap() {
        let status = &mut version["schema"]["openAPIV3Schema"]["properties"]["status"];
        status["properties"]
            .as_object_mut()
            .unwrap()
            .remove(field)
            .unwrap();
    }
    assert!(merge(server, &crd_path(crd), &patch));
    undo
}

/// Divides a Deployment so that each cluster has that many replicas.
async fn scale(fleet: &Fleet, each: usize) {
    let labels = json!({ "app": "web" });
    let pod = json!({ "containers": [{ "name": "c", "image": "web:1" }] });
    let deployment = json!({ "apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": { "annotations": { "windlass.dev/divide-replicas": "true" } },
        "spec": { "replicas": each * EACH, "selector": { "matchLabels": labels },
            "template": { "metadata": { "labels": labels }, "spec": pod } } });
    let path = in_app("apis/apps/v1", "deployments", "web");
    apply(&fleet.hub, &path, &deployment);
    fleet.requests_within(180).await;
    for member in &fleet.members {
        let (_, live) = ask(member, "GET", &path, "application/json", &Value::Null);
        assert_eq!(live["spec"]["replicas"], each);
    }
}

async fn assert_restart_writes_nothing(fleet: &mut Fleet) {
    fleet.process.kill();
    fleet.process = start(&fleet.folder.join(HUB));
    let requests = fleet.requests_within(60).await;
    let write = requests
        .iter()
        .find(|it| !it.is_periodic() && it.method != Method::GET);
    assert_eq!(write.map(|it| &it.path), None);
}

#[test]
fn missing_status_fields_cause_no_write_before_or_after_an_update_of_the_crds() {
    on_fleet(EACH, 0, async |fleet| {
        let undo = Vec::from_iter(
            fields(fleet).map(|(server, crd, field)| remove_field(server, crd, field)),
        );
        write_class(&fleet.hub, "divided", &json!({ "replicas": {} }));
        fleet.place("app-1");
        let placement = path_of("clusterresourceplacements", "app-1");
        annotate(
            &fleet.hub,
            &placement,
            "windlass.dev/class",
            &json!("divided"),
        );
        scale(fleet, 2).await;
        assert_restart_writes_nothing(fleet).await;
        scale(fleet, 1).await;

        for ((server, crd, _), patch) in fields(fleet).zip(&undo) {
            assert!(merge(server, &crd_path(crd), patch));
        }
        assert_restart_writes_nothing(fleet).await;
        assert_eq!(objects_with_fields(fleet), 0);

        scale(fleet, 3).await;
        assert_eq!(objects_with_fields(fleet), 2 * EACH);
        assert_restart_writes_nothing(fleet).await;
    });
}
