//! Tests how the previously selected objects are recovered from a status and a snapshot.

use serde_json::{Value, json};
use windlass_api::placement::ResourceIdentifier;
use windlass_api::scoped::Placement;
use windlass_cluster::ApiError;
use windlass_hub::select::previously_selected_objects;
use windlass_plan::selection::error::SelectError;

use super::hub::placement;

fn accounts(names: &[&str]) -> Vec<ResourceIdentifier> {
    let account = |name: &&str| json!({"version": "v1", "kind": "ServiceAccount", "name": name});
    serde_json::from_value(names.iter().map(account).collect()).unwrap()
}

/// A placement whose status lists the account `a`, and omits entries.
fn omitting(clusters: usize, resources: usize) -> Placement {
    let status = json!({"selectedResources": accounts(&["a"]), "omitted": {"clusters": clusters, "resources": resources}});
    let mut placement = placement(&Value::Null, &Value::Null, "External");
    placement.status = serde_json::from_value(status).unwrap();
    placement
}

#[tokio::test]
async fn snapshot_completes_a_truncated_status_without_duplicates() {
    let placement = omitting(0, 2);
    let all =
        previously_selected_objects(&placement, async { Ok(accounts(&["a", "b", "c"])) }).await;
    assert_eq!(all.unwrap().into_owned(), accounts(&["a", "b", "c"]));
}

#[tokio::test]
async fn unreadable_snapshot_fails_only_a_truncated_status() {
    let outage = || async { Err(ApiError::transient("no answer")) };
    let whole = omitting(2, 0);
    let listed = previously_selected_objects(&whole, outage()).await;
    assert_eq!(listed.unwrap().into_owned(), accounts(&["a"]));

    let truncated = omitting(0, 2);
    let expected = SelectError::Api {
        message: "can't read the latest version: no answer".to_owned(),
        retry: true,
    };
    assert_eq!(
        previously_selected_objects(&truncated, outage()).await,
        Err(expected)
    );
}
