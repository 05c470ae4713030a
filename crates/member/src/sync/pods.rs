//! What a sync does about the Pods of its workloads: it counts their crashes, and deletes those that block a StatefulSet.

use std::time::Duration;

use windlass_cluster::ApiError;
use windlass_objects::availability::{Availability, assess};

use crate::client::writer::MemberWriter;
use crate::join::lock_client::{AccessIntent, OwnershipLockClient};
use crate::sync::item::{ItemAction, SyncItem};
use crate::watch::causes::PodDeletion;
use crate::watch::watchers::Watchers;

/// When to look again whether the cluster's Pods are listed. This sends no request.
const LIST_RETRY: Duration = Duration::from_secs(5);

/// Judges workloads without the Pods that are between two crashes. Call it after the health rules.
pub(crate) async fn judge_crashes(watchers: &Watchers, work: &str, items: &mut [SyncItem<'_>]) {
    watchers.crashes.forget_work(work);
    for item in items {
        let Some(live) = item.applied_object().filter(|_| item.id().group == "apps") else {
            continue;
        };
        if watchers.crashes.is_listing().await && !item.applied {
            watchers.crashes.add_unchecked(work, item.id().clone());
            item.retry = item.retry.into_iter().chain([LIST_RETRY]).min();
        }
        let cause = watchers.causes.last_cause(work, item.id());
        let crashes = watchers.crashes.of_workload(item.id(), &live, cause);
        let Some(crashes) =
            crashes.filter(|_| !matches!(item.verdict, Some(Availability::Failed(_))))
        else {
            continue;
        };
        let (rest, rules) = (
            crashes.subtract_from(&live),
            watchers.placed.health_rules().get(work),
        );
        let by_rule = rules.and_then(|it| it.assess(item.id(), &rest));
        if let Availability::NotYet(why) | Availability::Failed(why) =
            by_rule.unwrap_or_else(|| assess(item.id(), &rest))
        {
            item.verdict = Some(Availability::NotYet(format!(
                "container {:?} has crashed, and has not run long enough since; {why}",
                crashes.container
            )));
            item.retry = item.retry.into_iter().chain(crashes.next_recovery).min();
            item.crashes = Some(crashes);
        }
    }
}

/// Deletes the stuck Pods that the last check has found. Call it after the workloads are recorded, which drops the
/// results for an earlier spec.
pub(crate) async fn delete_stuck_pods(
    writer: &MemberWriter,
    lock_client: &OwnershipLockClient,
    watchers: &Watchers,
    work: &str,
    items: &[SyncItem<'_>],
) -> Result<(), ApiError> {
    for item in items {
        // The template of a drifted StatefulSet may not be ours.
        if item.id().kind != "StatefulSet" || matches!(item.todo, ItemAction::KeepDrift(_)) {
            continue;
        }
        let Some(pod) = watchers.causes.take_stuck_pod(work, item.id()) else {
            continue;
        };
        if lock_client
            .check_ownership(AccessIntent::Write)
            .await?
            .is_some()
        {
            break;
        }
        let result = writer.delete_stuck_pod(&pod).await;
        let answer = match &result {
            Ok(()) => PodDeletion::Accepted,
            Err(ApiError::Rejected(why)) => PodDeletion::Refused(why),
            Err(error) => {
                tracing::debug!(%error, pod = %pod.name, "can't delete a Pod; the next check decides again");
                continue;
            }
        };
        watchers
            .causes
            .record_pod_deletion(work, item.id(), pod, answer);
    }
    Ok(())
}
