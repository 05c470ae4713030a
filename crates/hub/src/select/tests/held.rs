//! How many requests the decision about a deleted object costs, and that it trusts the API server over the watch.

use std::sync::Arc;

use serde_json::{Value, json};
use windlass_api::labels;
use windlass_api::scoped::Placement;
use windlass_plan::planner::protection::Protected;
use windlass_plan::snapshots::{Group, meta_of};

use super::{Fixture, WIDGET, namespace};

const CRDS: &str = "customresourcedefinitions";
const CRD: &str = "widgets.example.com";

async fn placed(f: &Fixture, latest: Option<&Group>) -> Protected {
    let spec = json!({"resourceSelectors": namespace("web")});
    let placement = Placement::new("p", serde_json::from_value(spec).unwrap());
    let found = Arc::new(f.select("p", &namespace("web")).await.unwrap());
    let all = f
        .resources
        .selection_with_held_objects(&placement, latest, found);
    all.await.unwrap()
}

/// Deletes a placed object after a change of the CRD that no watch has reported. Returns whether the object stays,
/// and the requests for that decision.
async fn delete(plural: &str, change: impl FnOnce(&mut Value)) -> (bool, Vec<String>) {
    let f = Fixture::new().await;
    f.server.add_kind(WIDGET);
    f.put("namespaces", "", "web");
    f.put(CRDS, "", CRD);
    f.put(plural, "web", "a");
    let hash = placed(&f, None).await.selection.hash.to_string();
    let master =
        json!({"name": "p-0-snapshot", "uid": "s", "annotations": {labels::RESOURCE_HASH: hash}});
    let latest = Group {
        master: Some(Arc::new(meta_of(serde_json::from_value(master).unwrap()))),
        ..Group::default()
    };
    f.until_watched(plural).await;
    f.server.change_unseen(CRDS, CRD, change);
    f.server.requests();
    f.server.delete(plural, "web", "a");
    loop {
        f.until_woken("p").await;
        let all = placed(&f, Some(&latest)).await;
        if all.found.manifests.len() == 1 {
            let mut requests = f.server.requests();
            requests.retain(|request| !request.starts_with("WATCH"));
            return (all.selection.manifests.len() == 2, requests);
        }
    }
}

#[tokio::test]
async fn the_deletion_of_a_built_in_object_costs_no_request() {
    assert_eq!(delete("configmaps", |_| {}).await, (false, Vec::new()));
}

#[tokio::test]
async fn the_deletion_of_a_custom_object_costs_one_request() {
    let asked = vec![format!("GET metadata {CRDS} /{CRD}")];
    assert_eq!(delete("widgets", |_| {}).await, (false, asked));
}

#[tokio::test]
async fn object_deleted_with_its_crd_stays_despite_a_lagging_watch() {
    for (field, value) in [
        ("deletionTimestamp", "2026-01-01T00:00:00Z"),
        ("uid", "another"),
    ] {
        let change = |crd: &mut Value| crd["metadata"][field] = json!(value);
        assert!(delete("widgets", change).await.0, "{field}");
    }
}
