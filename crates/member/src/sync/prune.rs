//! Removes the objects that a new version drops. This is the last step of a sync, so that the old version keeps
//! running if the cluster refuses the new one.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use kube::core::DynamicObject;
use windlass_api::conditions::ManifestReason;
use windlass_api::work::AppliedResourceMeta;
use windlass_cluster::discovery::KnownKind;
use windlass_cluster::{ApiError, Discovery, clock};
use windlass_objects::availability::{Availability, has_earlier_pods};
use windlass_objects::cause::Diagnosis;
use windlass_objects::config::is_optional_for;
use windlass_objects::deletion::{Rollout, holds_data, is_workload};
use windlass_objects::manifest::ManifestId;
use windlass_objects::services::is_service;
use windlass_objects::succession::{WorkloadSuccession, message_blames_old_workload};

use crate::client::connection::MemberApiConnection;
use crate::removal::leave::leave_for_successor;
use crate::removal::remover::{
    NewVersionState, RemovalIntent, RemovalProgress, RemovalTask, Remover,
};
use crate::rules::inventory::id_of;
use crate::rules::waves::{LAST, wave};
use crate::sync::facts::SyncContext;
use crate::sync::item::{SyncItem, WAIT};
use crate::watch::memory::LINGERING;
use crate::watch::placed::{Watches, gvk};
use crate::watch::watchers::Watchers;

/// The kinds of the objects that are no longer desired. They stay watched, because a person may keep or delete one.
pub(crate) async fn dropped_kinds(
    discovery: &Discovery,
    items: &[SyncItem<'_>],
    facts: &SyncContext,
) -> Vec<KnownKind> {
    let mut kinds = Vec::new();
    for entry in facts.obsolete_entries(items.iter().map(SyncItem::id)) {
        let kind = id_of(&entry).gvk();
        if kinds.iter().all(|known| gvk(known) != kind) {
            // An API that is down must not keep the version from being applied.
            kinds.extend(discovery.kind(&kind).await.ok().flatten());
        }
    }
    kinds
}

/// Removes objects that are no longer desired. Returns those that can't be removed yet, and when to try again.
pub(crate) async fn prune(
    remover: &Remover<'_>,
    watchers: &Watchers,
    items: &mut [SyncItem<'_>],
    facts: &mut SyncContext,
) -> Result<RemovalProgress, ApiError> {
    // The inventory may refer to an object that can't be read, so nothing is removed
    // (docs/development/design.md#no-deletion-in-doubt).
    let is_unreadable = |item: &SyncItem<'_>| {
        let problem = item.manifest.problem.as_ref();
        problem.is_some_and(|problem| problem.reason == ManifestReason::DecodingErred)
    };
    let surplus = facts.obsolete_entries(items.iter().map(SyncItem::id));
    if surplus.is_empty() {
        return Ok(RemovalProgress::default());
    } else if items.iter().any(is_unreadable) {
        return Ok(RemovalProgress::undecided());
    }
    let (successor, again) = new_version_state(remover, watchers, items, &surplus, facts);
    let task = RemovalTask {
        work: &facts.work,
        // Orphan objects that another placement placed: their absence from this one is no reason to delete them.
        intent: match facts.is_taken {
            true => RemovalIntent::Orphaned,
            false => RemovalIntent::Pruned(&*facts.wants, &successor),
        },
        about: facts.digest,
    };
    let mut removed = match remove_or_leave(remover, &surplus, task, facts).await {
        Err(error @ ApiError::Unauthorized(_)) => return Err(error),
        Err(error) => {
            remover.connection.check_reachable().await?;
            return Ok(RemovalProgress::failed(&error, WAIT));
        }
        Ok(removed) => removed,
    };
    facts.inventory = std::mem::take(&mut facts.inventory).without(&removed.gone);
    let left = facts.obsolete_entries(items.iter().map(SyncItem::id));
    for item in items {
        append_conflict_advice(&watchers.placed, item, &left);
    }
    removed.retry = removed.retry.into_iter().chain(again).min();
    Ok(removed)
}

/// What is left stays in the inventory until nothing waits any more, because each step derives from it what must stay.
async fn remove_or_leave(
    remover: &Remover<'_>,
    surplus: &[AppliedResourceMeta],
    task: RemovalTask<'_>,
    facts: &SyncContext,
) -> Result<RemovalProgress, ApiError> {
    let mut removed = remover.remove_entries(surplus, task).await?;
    if removed.waits.is_empty() && !removed.left.is_empty() {
        let mut left = surplus.to_vec();
        left.retain(|it| removed.left.contains(&id_of(it)));
        Box::pin(leave_for_successor(*remover, task, &*facts.wants, &left)).await?;
        removed.gone.append(&mut removed.left);
    }
    Ok(removed)
}

/// Whether the item is a Service that has failed. A workload that the version drops may be all that still serves it.
pub(super) fn is_cut_off(item: &SyncItem<'_>) -> bool {
    is_service(item.id()) && matches!(item.verdict, Some(Availability::Failed(_)))
}

/// A dropped object, if its kind is watched.
pub(super) fn cached_dropped_object(
    connection: &MemberApiConnection,
    watchers: &Watchers,
    id: &ManifestId,
) -> Option<Arc<DynamicObject>> {
    let kind = connection.discovery.known(&id.gvk())?;
    watchers.placed.get(&kind, id)
}

/// The state of the desired version, and when to look at it again. This sends no request.
fn new_version_state(
    remover: &Remover<'_>,
    watchers: &Watchers,
    items: &[SyncItem<'_>],
    surplus: &[AppliedResourceMeta],
    facts: &SyncContext,
) -> (NewVersionState, Option<Duration>) {
    let workloads = || items.iter().filter(|item| is_workload(item.id()));
    let mut successor = NewVersionState {
        rollout: rollout_progress(items),
        first: HashSet::new(),
        has_workloads: workloads().any(|item| wave(item.id()) != LAST),
    };
    if successor.rollout != Rollout::Applied {
        return (successor, None);
    }
    // Its value may be why the workload is not available.
    let is_optional = |id: &ManifestId| workloads().any(|it| is_optional_for(it.manifest, id));
    successor
        .first
        .extend(surplus.iter().map(id_of).filter(is_optional));
    // A workload that keeps its drift may not have the version yet.
    let is_behind =
        |item: &&SyncItem<'_>| item.is_unavailable() || item.outcome().problem.is_some();
    let behind: Vec<&SyncItem<'_>> = workloads().filter(is_behind).collect();
    let version: Vec<_> = items
        .iter()
        .map(|it| (it.id(), &it.manifest.object))
        .collect();
    let (diagnoses, mut again) = (watchers.causes.diagnoses(facts.work_name()), None);
    let serves = behind.is_empty() && !items.iter().any(is_cut_off);
    for old in surplus.iter().map(id_of).filter(is_workload) {
        let live = cached_dropped_object(remover.connection, watchers, &old);
        let mut is_in_the_way = |new: &&SyncItem<'_>| {
            let pair = live.as_deref().and_then(|live| {
                WorkloadSuccession::of(
                    (&old, &live.data),
                    (new.id(), &new.manifest.object),
                    &version,
                )
            });
            match (pair, diagnoses.get(new.id()).and_then(Diagnosis::finding)) {
                (Some(pair), Some(finding)) => pair.explains_finding(finding),
                // The search for a cause gets some time first.
                (Some(pair), None) if pair.may_conflict() => {
                    again = Some(LINGERING);
                    remover.memory.is_stuck(&old, false, clock::monotonic())
                }
                (None, Some(finding)) => message_blames_old_workload(new.id(), &finding.text, &old),
                (_, None) => matches!(
                    new.outcome().available,
                    Some(Availability::NotYet(why) | Availability::Failed(why))
                        if wave(new.id()) == LAST && message_blames_old_workload(new.id(), &why, &old)
                ),
            }
        };
        // Old Pods that remain because of OnDelete or a partition need their configuration, but no other workload.
        if serves || behind.iter().any(&mut is_in_the_way) {
            successor.first.insert(old);
        }
    }
    (successor, again)
}

/// Extends a rejected object's message with the dropped object that may conflict with it.
fn append_conflict_advice(
    watches: &Watches,
    item: &mut SyncItem<'_>,
    left: &[AppliedResourceMeta],
) {
    let refused = item.problem.as_mut();
    let (Some(problem), Some(kind)) = (refused, &item.kind) else {
        return;
    };
    if problem.reason != ManifestReason::ManifestApplyFailed {
        return;
    }
    let new = &item.manifest.id;
    let same_kind = left
        .iter()
        .map(id_of)
        .filter(|old| old.kind == new.kind && old.group == new.group);
    let mut advice = same_kind.filter_map(|old| {
        let live = watches.get(kind, &old)?;
        conflict_advice(&problem.message, new, &old, &live)
    });
    if let Some(advice) = advice.next() {
        problem.message = format!("{}; {advice}", problem.message);
    }
}

/// The rollout progress of the desired state.
fn rollout_progress(items: &[SyncItem<'_>]) -> Rollout {
    // Ignore duplicates: only the first manifest for an object counts.
    let is_refused = |item: &SyncItem<'_>| {
        let problem = item.problem.as_ref();
        problem.is_some_and(|problem| problem.reason != ManifestReason::Duplicated)
    };
    let is_unavailable = |item: &SyncItem<'_>| is_workload(item.id()) && item.is_unavailable();
    // A workload that keeps its drift may still use the dropped objects.
    let has_drifted = |item: &SyncItem<'_>| {
        is_workload(item.id()) && item.problem.is_none() && item.outcome().problem.is_some()
    };
    // Old Pods that remain because of OnDelete or a partition may still use the dropped objects.
    let is_mixed = |item: &SyncItem<'_>| {
        let live = item.live.as_deref();
        live.is_some_and(|live| has_earlier_pods(item.id(), live))
    };
    if items.iter().any(is_refused) {
        Rollout::Applying
    } else if items
        .iter()
        .any(|item| is_unavailable(item) || is_cut_off(item) || has_drifted(item) || is_mixed(item))
    {
        Rollout::Applied
    } else {
        Rollout::Available
    }
}

/// Advice for the user, if a rejection shows that a dropped object conflicts with the new one.
fn conflict_advice(
    refusal: &str,
    new: &ManifestId,
    old: &ManifestId,
    live: &DynamicObject,
) -> Option<String> {
    let ports = live.data["spec"]["ports"].as_array().into_iter().flatten();
    let mut ports = ports.filter_map(|port| port["nodePort"].as_i64());
    let what = if refusal.contains("port is already allocated") {
        let port = ports.find(|port| refusal.contains(&format!(" {port}:")))?;
        format!("has node port {port}. Choose another port")
    } else if refusal.contains("exceeded quota") && old.namespace == new.namespace {
        "counts against the quota. Raise the quota".to_owned()
    } else if refusal.contains("already") && refusal.contains(&old.name) {
        "may be in its way. Remove the conflict".to_owned()
    } else {
        return None;
    };
    let data = if holds_data(old, &live.data) {
        ", which deletes its data"
    } else {
        ""
    };
    let namespace = old.namespace.as_ref().map(|name| format!(" -n {name}"));
    Some(format!(
        "{old}, which this version drops, stays until the version is applied, and {what}, or delete it on the \
         cluster{data}: kubectl delete {} {}{}",
        old.kind.to_lowercase(),
        old.name,
        namespace.unwrap_or_default()
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_objects::manifest::Manifest;

    use super::*;
    use crate::sync::item::build_sync_items;
    use crate::sync::item::tests::desired;

    #[test]
    fn version_counts_as_available_only_if_no_old_pod_or_refused_object_is_left() {
        let set = json!({"apiVersion": "apps/v1", "kind": "StatefulSet",
            "metadata": {"name": "db", "namespace": "n", "generation": 1},
            "spec": {"replicas": 2, "updateStrategy": {"type": "OnDelete"}}});
        let desired = desired(&[Arc::new(Manifest::of_snapshot(set.clone()))]);
        for (available, updated, problem, expected) in [
            (2, 2, None, Rollout::Available),
            (1, 2, None, Rollout::Applied),
            (2, 1, None, Rollout::Applied),
            (
                2,
                2,
                Some(ManifestReason::ManifestApplyFailed),
                Rollout::Applying,
            ),
            (
                2,
                2,
                Some(ManifestReason::PreparingToProcess),
                Rollout::Applying,
            ),
            (2, 2, Some(ManifestReason::Duplicated), Rollout::Available),
        ] {
            let mut live = set.clone();
            live["status"] = json!({"observedGeneration": 1, "replicas": 2,
                "availableReplicas": available, "updatedReplicas": updated});
            let mut items = build_sync_items(&desired, &desired.manifests);
            items[0].live = Some(Arc::new(serde_json::from_value(live).unwrap()));
            if let Some(reason) = problem {
                items[0].skip_with_problem(reason, String::new(), None);
            }
            assert_eq!(
                rollout_progress(&items),
                expected,
                "{available} {updated} {problem:?}"
            );
        }
    }

    #[test]
    fn apply_error_names_a_dropped_object_only_if_it_conflicts() {
        let port = |port| {
            format!(
                "spec.ports[0].nodePort: Invalid value: {port}: provided port is already allocated"
            )
        };
        let quota = || "exceeded quota: q".to_owned();
        let rows = [
            (
                "Service",
                port(30080),
                "n",
                Some(
                    "node port 30080. Choose another port, or delete it on the cluster: kubectl delete service old -n n",
                ),
            ),
            ("Service", port(30081), "n", None),
            (
                "PersistentVolumeClaim",
                quota(),
                "n",
                Some("Raise the quota, or delete it on the cluster, which deletes its data"),
            ),
            ("PersistentVolumeClaim", quota(), "other", None),
            (
                "Ingress",
                "host is already defined in ingress n/old".to_owned(),
                "n",
                Some("may be in its way"),
            ),
            ("Service", "denied by a policy".to_owned(), "n", None),
        ];
        for (kind, refusal, namespace, expected) in rows {
            let object = json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": "old", "namespace": "n"},
                "spec": {"ports": [{"nodePort": 30080}]}});
            let old = Manifest::of_snapshot(object.clone()).id;
            let new = ManifestId {
                name: "new".into(),
                namespace: Some(namespace.into()),
                ..old.clone()
            };
            let advice = conflict_advice(
                &refusal,
                &new,
                &old,
                &serde_json::from_value(object).unwrap(),
            );
            assert_eq!(advice.is_some(), expected.is_some(), "{refusal}");
            assert!(
                advice
                    .unwrap_or_default()
                    .contains(expected.unwrap_or_default()),
                "{refusal}"
            );
        }
    }
}
