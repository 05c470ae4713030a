//! Tells the hub what the cluster runs, so that it divides replicas and fails over by that.

use std::cmp::Ordering;

use kube::ResourceExt;
use windlass_api::binding::ReplicaConflict;
use windlass_api::conditions::ManifestReason;
use windlass_api::registry::keys::DIVIDED_FIELD;
use windlass_objects::availability::{Availability, assess};
use windlass_objects::replicas::{ReplicaReport, RunningReplicas};

use crate::sync::down::is_down;
use crate::sync::facts::SyncContext;
use crate::sync::item::{ItemAction, SyncItem};
use crate::sync::pod_counts::{PodCounts, count_at};
use crate::sync::prune::is_cut_off;

/// How the replicas of a workload that the hub has not counted yet compare with the cluster's share.
fn compare_uncounted_replicas(item: &SyncItem<'_>, facts: &SyncContext) -> Option<(u32, Ordering)> {
    let (field, live) = (item.divided_replicas_pointer()?, item.live.as_deref()?);
    let (runs, share) = (
        count_at(&live.data, field)?,
        item.manifest.object.pointer(field)?.as_u64()?,
    );
    let is_counted = live.annotations().contains_key(DIVIDED_FIELD) && !facts.has_found_copy;
    (!is_counted && !item.ignored.is_scaled).then(|| (runs, u64::from(runs).cmp(&share)))
}

/// Leaves the workloads alone that their first share would shrink. The hub then raises the share, and lowers it when
/// the other clusters are available. Returns whether there are any.
pub(crate) fn keep_uncounted_replicas(items: &mut [SyncItem<'_>], facts: &SyncContext) -> bool {
    if facts.terms.counts.is_none() {
        return false;
    }
    let mut any = false;
    for item in items
        .iter_mut()
        .filter(|it| matches!(it.todo, ItemAction::Apply(_)))
    {
        if let Some((runs, Ordering::Greater)) = compare_uncounted_replicas(item, facts) {
            let message =
                format!("it already runs {runs} replicas; waiting for the hub to count them");
            item.skip_with_problem(ManifestReason::PreparingToProcess, message, None);
            any = true;
        }
    }
    any
}

/// What the cluster runs after the writes of a sync.
pub(crate) fn replica_report(items: &[SyncItem<'_>], facts: &SyncContext) -> ReplicaReport {
    let (divided, others): (Vec<_>, Vec<_>) = items
        .iter()
        .partition(|it| it.divided_replicas_pointer().is_some());
    let others = others.into_iter().filter(|it| is_built_in(it));
    let serves = |it: &SyncItem<'_>| available_replicas(it).is_some_and(|it| it > 0);
    let is_short = |it: &SyncItem<'_>| it.problem.is_some() || it.is_unavailable();
    let has_cut_off_service = items.iter().any(is_cut_off);
    let running = |item: &SyncItem<'_>| {
        let mut running = running_replicas(item, facts)?;
        // Unknown, and not zero: the Pods may still answer on another port, so they must not be stopped first.
        running
            .available
            .take_if(|it| has_cut_off_service && *it > 0);
        Some(running)
    };
    let mut unready = items.iter().filter(|it| is_short(it)).peekable();
    ReplicaReport {
        only_lacks_pods: unready.peek().is_some() && unready.all(only_lacks_pods),
        is_down: is_down(items, facts),
        divided: Vec::from_iter(
            divided
                .into_iter()
                .filter_map(|it| Some((it.id().clone(), running(it)?))),
        ),
        others_serve: others
            .clone()
            .any(is_short)
            .then(|| others.clone().any(serves)),
    }
}

/// Whether a workload has at least half of its Pods, and neither a crash nor a health rule speaks against it.
fn only_lacks_pods(item: &SyncItem<'_>) -> bool {
    let live = item.live.as_deref();
    let counts = live.map(|it| PodCounts::of(item.id(), &it.data));
    let counts = counts.and_then(|it| it.available.zip(it.wanted));
    item.id().group == "apps"
        && item.problem.is_none()
        && item.verdict.is_none()
        && counts.is_some_and(|(available, wanted)| available >= wanted.div_ceil(2).max(1))
}

fn is_built_in(item: &SyncItem<'_>) -> bool {
    item.id().group == "apps" && ["Deployment", "StatefulSet"].contains(&&*item.id().kind)
}

/// The available Pods of a workload, of any version, without those in a crash loop.
pub(super) fn available_replicas(item: &SyncItem<'_>) -> Option<u32> {
    let stated = PodCounts::of(item.id(), &item.live.as_deref()?.data).available?;
    let most = item.crashes.as_ref().and_then(|it| it.outside_loop);
    Some(stated.min(most.unwrap_or(u32::MAX)))
}

fn running_replicas(item: &SyncItem<'_>, facts: &SyncContext) -> Option<RunningReplicas> {
    let live = item.live.as_deref()?;
    let replicas = count_at(&live.data, item.divided_replicas_pointer()?)?;
    let available = match item
        .verdict
        .clone()
        .unwrap_or_else(|| assess(item.id(), live))
    {
        Availability::Available | Availability::ScaledToZero => Some(replicas),
        // Its health rule objects to more than the number of Pods.
        _ if item.verdict.is_some() && item.crashes.is_none() => {
            available_replicas(item).filter(|it| *it < replicas)
        }
        _ => available_replicas(item).map(|it| it.min(replicas)),
    };
    // That lasts until the share is applied. Otherwise the hub would lower and raise it while the apply fails.
    let rival = match compare_uncounted_replicas(item, facts)
        .filter(|(_, order)| order.is_ge() && item.problem.is_some())
    {
        Some(_) => Some(ReplicaConflict::Earlier),
        None => item
            .ignored
            .is_scaled
            .then_some(ReplicaConflict::Autoscaler),
    };
    Some(RunningReplicas {
        replicas,
        available,
        rival,
        is_between_crashes: false,
    })
}
