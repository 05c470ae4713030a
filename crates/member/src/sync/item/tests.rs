use windlass_api::ObjectKey;
use windlass_objects::parent::Parent;
use windlass_objects::revision::Known;
use windlass_objects::sync::ApplyTerms;

use serde_json::json;

use super::*;

pub(crate) fn desired(manifests: &[Arc<Manifest>]) -> Desired {
    Desired {
        parent: Parent {
            placement: ObjectKey::cluster("w"),
            rival: None,
        },
        work_name: "w".into(),
        work_namespace: "n".into(),
        digest: Digest::of_bytes(b""),
        known: Known::default(),
        health_rules: None,
        terms: ApplyTerms::default(),
        manifests: manifests.into(),
    }
}

#[test]
fn server_error_is_a_failure_from_the_third_attempt_and_a_lost_request_never() {
    use ManifestReason::{FailedToReportDiff, ManifestApplyFailed, PreparingToProcess};
    let (lost, refused) = (ApiError::transient("m"), ApiError::Rejected("m".into()));
    let webhook = ApiError::transient("Internal error occurred: failed calling webhook");
    for (reason, error, earlier, expected) in [
        (ManifestApplyFailed, &lost, 100, PreparingToProcess),
        (ManifestApplyFailed, &webhook, 1, PreparingToProcess),
        (ManifestApplyFailed, &webhook, 2, ManifestApplyFailed),
        (ManifestApplyFailed, &refused, 0, ManifestApplyFailed),
        (FailedToReportDiff, &lost, 0, FailedToReportDiff),
    ] {
        assert_eq!(reported_reason(reason, error, earlier), expected);
    }
}

#[test]
fn second_manifest_for_the_same_object_is_a_duplicate() {
    let object = |version: &str, name: &str| {
        Arc::new(Manifest::of_snapshot(
            json!({"apiVersion": format!("example.com/{version}"), "kind": "Thing",
                "metadata": {"name": name}}),
        ))
    };
    let nameless = Arc::new(Manifest::of_snapshot(
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {}}),
    ));
    let desired = desired(&[
        object("v1", "a"),
        object("v1", "b"),
        object("v2", "a"),
        Arc::clone(&nameless),
        nameless,
    ]);
    let reasons: Vec<_> = build_sync_items(&desired, &desired.manifests)
        .iter()
        .map(|item| item.problem.as_ref().map(|p| p.reason))
        .collect();
    let erred = Some(ManifestReason::DecodingErred);
    assert_eq!(
        reasons,
        [None, None, Some(ManifestReason::Duplicated), erred, erred]
    );
}

#[test]
fn hubs_own_cluster_role_cannot_be_placed() {
    let role = |name: &str| {
        Arc::new(Manifest::of_snapshot(
            json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
                "metadata": {"name": name}}),
        ))
    };
    let desired = desired(&[role("windlass-hub"), role("web")]);
    let items = build_sync_items(&desired, &desired.manifests);
    let refused = items[0].problem.as_ref().unwrap();
    assert_eq!(refused.reason, ManifestReason::ManifestApplyFailed);
    assert!(
        refused.message.starts_with("ClusterRole windlass-hub is "),
        "{}",
        refused.message
    );
    assert_eq!(items[1].problem, None);
}
