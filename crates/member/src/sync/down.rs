//! Whether an app is known to be down on the cluster. Only then does a rolling update skip the cluster's turn.

use serde_json::Value;
use windlass_api::conditions::ManifestReason;
use windlass_objects::availability::holds;
use windlass_objects::deletion::is_workload;
use windlass_objects::manifest::ManifestId;
use windlass_objects::operated::stands_for_pods;

use crate::rules::inventory::id_of;
use crate::sync::facts::SyncContext;
use crate::sync::item::SyncItem;
use crate::sync::pod_counts::PodCounts;

/// What an object contributes to its app. The greatest value among the objects counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Pods {
    NotWanted,
    Missing,
    /// Some are available, or that is unknown.
    MayServe,
}

/// Whether the workloads want Pods, and have none available.
pub(super) fn is_down(items: &[SyncItem<'_>], facts: &SyncContext) -> bool {
    // A workload that the version has dropped serves until its successor does.
    let has_dropped_workload = || {
        let dropped = facts.obsolete_entries(items.iter().map(SyncItem::id));
        dropped.iter().any(|it| is_workload(&id_of(it)))
    };
    let workloads = items.iter().filter(|it| runs_for_good(it));
    workloads.map(|it| pods_of(it, facts)).max() == Some(Pods::Missing) && !has_dropped_workload()
}

fn runs_for_good(item: &SyncItem<'_>) -> bool {
    is_workload(item.id()) && item.id().group != "batch" && item.hook.is_none()
}

fn pods_of(item: &SyncItem<'_>, facts: &SyncContext) -> Pods {
    let (id, manifest) = (item.id(), &item.manifest.object);
    let Some(live) = item.live.as_deref() else {
        let has_pods = ["", "apps"].contains(&id.group.as_str()) || stands_for_pods(manifest);
        return match (has_pods, is_absent(item, facts)) {
            (true, false) => Pods::MayServe,
            (true, true) if manifest["spec"]["replicas"] != 0 => Pods::Missing,
            _ => Pods::NotWanted,
        };
    };
    let pods = match (id.group.as_str(), id.kind.as_str()) {
        ("", "Pod") if holds(live, "Ready") => Pods::MayServe,
        ("", "Pod") => Pods::Missing,
        _ => counted_pods(id, manifest, &live.data),
    };
    // A container in a crash loop is available now and then.
    match item.crashes.as_ref().and_then(|it| it.outside_loop) {
        Some(0) => pods.min(Pods::Missing),
        _ => pods,
    }
}

/// Whether an object that the sync hasn't seen is known not to exist.
fn is_absent(item: &SyncItem<'_>, facts: &SyncContext) -> bool {
    let reason = item.problem.as_ref().map(|it| it.reason);
    let was_read = item.kind.is_some()
        && !item.outage
        && reason != Some(ManifestReason::FailedToFindObjInMemberCluster);
    let entry = facts.inventory.get(item.id());
    was_read && entry.is_none_or(|it| it.uid.is_none())
}

fn counted_pods(id: &ManifestId, manifest: &Value, live: &Value) -> Pods {
    let counts = PodCounts::of(id, live);
    match (counts.wanted, counts.available) {
        (_, Some(1..)) => Pods::MayServe,
        (Some(1..), Some(0)) => Pods::Missing,
        (Some(0), Some(0)) => Pods::NotWanted,
        _ if counts.wanted.is_some() || stands_for_pods(manifest) => Pods::MayServe,
        _ => Pods::NotWanted,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_objects::manifest::Manifest;

    use super::*;

    #[test]
    #[rustfmt::skip]
    fn pods_are_missing_only_if_some_are_wanted_and_none_is_available() {
        use Pods::{MayServe, Missing, NotWanted};
        for (kind, spec, status, expected) in [
            ("Deployment", json!({"replicas": 3}), json!({}), Missing),
            ("Deployment", json!({"replicas": 3}), json!({"availableReplicas": 1}), MayServe),
            ("Deployment", json!({"replicas": 0}), json!({}), NotWanted),
            ("StatefulSet", json!({"replicas": 0}), json!({"availableReplicas": 1}), MayServe),
            ("DaemonSet", json!({}), json!({"desiredNumberScheduled": 2}), Missing),
            ("DaemonSet", json!({}), json!({"desiredNumberScheduled": 2, "numberAvailable": 1}), MayServe),
            ("DaemonSet", json!({}), json!({"desiredNumberScheduled": 0}), NotWanted),
            ("Custom", json!({"replicas": 2}), json!({"readyReplicas": 0}), Missing),
            ("Custom", json!({"replicas": 2}), json!({"availableReplicas": 2}), MayServe),
            ("Custom", json!({"template": {}}), json!({}), MayServe),
            ("Custom", json!({"instances": 3}), json!({"readyInstances": 3}), MayServe),
            ("Custom", json!({"port": 8080}), json!({}), NotWanted),
        ] {
            let version = if kind == "Custom" { "example.com/v1" } else { "apps/v1" };
            let object = json!({"apiVersion": version, "kind": kind, "metadata": {"name": "web"},
                "spec": spec, "status": status});
            let found = counted_pods(&Manifest::of_snapshot(object.clone()).id, &object, &object);
            assert_eq!(found, expected, "{kind} {object}");
        }
    }
}
