//! Records that a DaemonSet had Pods before a version chose its nodes differently. Pure.
//!
//! A DaemonSet without Pods is healthy on a cluster without matching nodes. So only the record shows that a version has
//! taken them. It is written with the version, and removed when the version has found a node: later, the cluster may
//! scale such nodes to zero.

use kube::ResourceExt;
use kube::core::DynamicObject;
use serde_json::{Value, json};
use windlass_api::registry::keys;
use windlass_objects::manifest::ManifestId;
use windlass_objects::pointer;

use crate::rules::marks::annotation;
use crate::rules::schema::is_empty;

/// The fields of a Pod that choose its node.
const CHOICE: [&str; 4] = ["nodeSelector", "affinity", "tolerations", "nodeName"];

fn is_daemon_set(id: &ManifestId) -> bool {
    id.group == "apps" && id.kind == "DaemonSet"
}

fn desired_pod_count(live: &DynamicObject) -> u64 {
    let desired = live.data["status"]["desiredNumberScheduled"].as_u64();
    desired.unwrap_or(0)
}

/// Adds the record to an object that is about to be applied, if it needs one.
pub(crate) fn mark_had_pods(id: &ManifestId, sent: &mut DynamicObject, live: &DynamicObject) {
    if !is_daemon_set(id) || annotation(sent, keys::ALLOW_NO_PODS) == Some("true") {
        return;
    }
    let differs = |field: &&str| {
        let [new, old]: [&Value; 2] =
            [&*sent, live].map(|it| &it.data["spec"]["template"]["spec"][*field]);
        new != old && !(is_empty(new) && is_empty(old))
    };
    let had = match desired_pod_count(live) {
        1.. if CHOICE.iter().any(differs) => Some(desired_pod_count(live).to_string()),
        _ => annotation(live, keys::HAD_PODS).map(str::to_owned),
    };
    sent.annotations_mut()
        .extend(had.map(|it| (keys::HAD_PODS.to_owned(), it)));
}

/// The patch that removes the record, if the DaemonSet's current spec has found a node.
pub(crate) fn had_pods_removal_patch(
    id: &ManifestId,
    live: &DynamicObject,
) -> Option<json_patch::Patch> {
    annotation(live, keys::HAD_PODS)
        .filter(|_| is_daemon_set(id) && desired_pod_count(live) > 0)?;
    if live.data["status"]["observedGeneration"].as_i64() != live.metadata.generation {
        return None;
    }
    let path = pointer::child("/metadata/annotations", keys::HAD_PODS);
    let unchanged =
        json!({"op": "test", "path": "/metadata/generation", "value": live.metadata.generation});
    serde_json::from_value(json!([unchanged, {"op": "remove", "path": path}])).ok()
}
