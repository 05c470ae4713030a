//! Makes sure that a change on the cluster causes another sync: by a watch, or else by polling.

use std::time::Duration;

use windlass_cluster::discovery::KnownKind;
use windlass_cluster::{ApiError, Discovery};
use windlass_objects::availability::{Availability, UNOBSERVED, holds, lacks_status};
use windlass_objects::cause::Workload;
use windlass_objects::manifest::ManifestId;
use windlass_objects::outdated_pods::OutdatedPods;

use crate::sync::facts::SyncContext;
use crate::sync::item::{COMPARE_INTERVAL, SyncItem, WAIT};
use crate::sync::order::Desired;
use crate::sync::related::UnplacedObject;
use crate::sync::webhooks::update_endpoint_watches;
use crate::watch::causes::WorkloadState;
use crate::watch::placed::Watches;
use crate::watch::unmarked::{ObjectRead, WatchCoverage};
use crate::watch::watchers::Watchers;

/// How often to check for a kind that is not available and can't be watched.
const POLL: Duration = Duration::from_secs(5);

/// Watches the kinds of the items, and some others, from now on.
pub(crate) async fn watch_kinds(
    watches: &Watches,
    desired: &Desired,
    items: &[SyncItem<'_>],
    others: &[KnownKind],
) {
    watches.mirror(&desired.work_name, desired.terms.mirror);
    let kinds = items.iter().filter_map(|item| item.kind.as_ref());
    let kinds: Vec<&KnownKind> = kinds.chain(others).collect();
    watches.claim(&desired.work_name, &kinds).await;
}

/// Evaluates the health rules of a Work. Call it after the writes of a sync.
pub(crate) fn evaluate_health_rules(watches: &Watches, work: &str, items: &mut [SyncItem<'_>]) {
    let all = watches.health_rules();
    let rules = all.get(work);
    for item in items {
        rules
            .iter()
            .for_each(|rules| item.evaluate_health_rule(&**rules));
        // The status of an APIService names no generation, so right after a write it may be about the earlier Service.
        let aggregated = item.live.as_deref().filter(|live| {
            item.id().group == "apiregistration.k8s.io"
                && item.verdict.is_none()
                && holds(live, "Available")
        });
        if let Some(left) =
            aggregated.and_then(|live| all.remaining_grace_period(live, item.applied))
        {
            item.verdict = Some(Availability::NotYet(
                "the API server has not checked its Service again yet".to_owned(),
            ));
            item.retry = item.retry.into_iter().chain([left]).min();
            continue;
        }
        let live = item.live.as_deref().filter(|_| item.verdict.is_some());
        let left = live.and_then(|live| all.remaining_status_wait(live, item.applied));
        let is_decided = matches!(
            item.verdict,
            Some(Availability::Available | Availability::Failed(_))
        );
        if left.is_some() && is_decided {
            item.verdict = Some(Availability::NotYet(UNOBSERVED.to_owned()));
            item.retry = item.retry.into_iter().chain(left).min();
        }
    }
}

/// The first custom resource that has no status although its kind has one, and that no rule judges.
pub(crate) async fn first_without_status(
    discovery: &Discovery,
    items: &[SyncItem<'_>],
) -> Result<Option<ManifestId>, ApiError> {
    for item in items {
        if item
            .live
            .as_deref()
            .is_some_and(|live| lacks_status(item.id(), live))
            && item.outcome().available == Some(Availability::NotTrackable)
            && Box::pin(discovery.has_status(&item.id().gvk())).await?
        {
            return Ok(Some(item.id().clone()));
        }
    }
    Ok(None)
}

/// The available workloads that keep Pods of an earlier version.
pub(crate) fn outdated_pods(items: &[SyncItem<'_>]) -> Vec<OutdatedPods> {
    let of = |item: &SyncItem<'_>| OutdatedPods::of(item.id(), item.live.as_deref()?);
    items.iter().filter_map(of).collect()
}

/// Polls unavailable objects whose kinds can't be watched, and starts the search for the causes.
pub(crate) fn track_availability(
    watchers: &Watchers,
    work: &str,
    items: &mut [SyncItem<'_>],
    hook: Option<WorkloadState>,
) {
    for item in items.iter_mut().filter(|item| item.retry.is_none()) {
        if item.is_unavailable() && item.is_unwatched(&watchers.placed) {
            item.retry = Some(POLL);
        }
    }
    // A workload that its health rule accepts needs no cause.
    let doubtful = items
        .iter()
        .filter(|item| item.verdict != Some(Availability::Available));
    let seen = doubtful.filter_map(|item| {
        let workload = Workload::of(item.id(), item.applied_object()?.as_ref())?;
        Some(WorkloadState {
            workload: match &item.crashes {
                Some(crashes) => workload.between_crashes(crashes.outside_loop),
                None => workload,
            },
            id: item.id().clone(),
            is_applied_now: item.applied,
        })
    });
    watchers
        .causes
        .record_workloads(work, seen.chain(hook).collect());
}

/// Remembers the comparisons of a sync, and watches the objects that lack the hub's label. Returns a retry delay if the
/// watches may miss a change.
pub(crate) async fn watch_unlabelled_objects(
    watchers: &Watchers,
    items: &[SyncItem<'_>],
    unplaced: &[UnplacedObject],
    facts: &SyncContext,
) -> Option<Duration> {
    let comparisons = items.iter().filter_map(|item| {
        item.comparison
            .clone()
            .map(|found| (item.id().clone(), found))
    });
    watchers
        .memory
        .set_comparisons(facts.work_name(), comparisons.collect());
    let unmarked = items.iter().filter(|item| item.is_unmarked);
    let reads: Vec<_> = unmarked
        .filter_map(|item| {
            Some(ObjectRead {
                kind: item.kind.as_ref()?,
                id: item.id(),
                live: item.live.as_deref(),
                follows_status: false,
                kept: None,
            })
        })
        .chain(unplaced.iter().map(UnplacedObject::as_read))
        .collect();
    let needs_polling = |item: &SyncItem<'_>| {
        let reports_drift = !item.is_unmarked && (item.is_conditional || item.listed_as.is_some());
        reports_drift && item.is_unwatched(&watchers.placed)
    };
    let soon = update_endpoint_watches(&watchers.unmarked.endpoints, facts.work_name(), items);
    let again = match watchers
        .unmarked
        .watch_objects(facts.work_name(), facts.digest, &reads)
        .await
    {
        WatchCoverage::Complete => items.iter().any(needs_polling).then_some(COMPARE_INTERVAL),
        WatchCoverage::Unwatched => Some(COMPARE_INTERVAL),
        WatchCoverage::Raced => Some(WAIT),
    };
    again.into_iter().chain(soon).min()
}
