//! Tells the hub what the cluster runs, so that it divides replicas and fails over by that.

use std::cmp::Ordering;

use kube::ResourceExt;
use kube::core::DynamicObject;
use windlass_api::conditions::ManifestReason;
use windlass_api::division::DIVIDED_FIELD;
use windlass_render::availability::{Availability, assess};
use windlass_render::replicas::{ReplicaConflict, ReplicaReport, Running};

use crate::pass::facts::PassFacts;
use crate::pass::item::{Item, Todo};

fn number(live: &DynamicObject, pointer: &str) -> Option<u32> {
    u32::try_from(live.data.pointer(pointer)?.as_u64()?).ok()
}

/// How the replicas of a workload that is not divided yet compare with the cluster's share.
fn earlier(item: &Item<'_>) -> Option<(u32, Ordering)> {
    let (field, live) = (item.divided_field()?, item.live.as_deref()?);
    let (runs, share) = (
        number(live, field)?,
        item.manifest.object.pointer(field)?.as_u64()?,
    );
    let is_divided = live.annotations().contains_key(DIVIDED_FIELD);
    (!is_divided && !item.ignored.is_scaled).then(|| (runs, u64::from(runs).cmp(&share)))
}

/// Leaves the workloads alone that their first share would shrink. The hub then raises the share, and lowers it when
/// the other clusters are available.
pub(crate) fn keep_earlier(items: &mut [Item<'_>], facts: &PassFacts) {
    if facts.demand.counts().is_none() {
        return;
    }
    for item in items
        .iter_mut()
        .filter(|it| matches!(it.todo, Todo::Apply(_)))
    {
        if let Some((runs, Ordering::Greater)) = earlier(item) {
            let message =
                format!("it already runs {runs} replicas; waiting for the hub to count them");
            item.stop(ManifestReason::PreparingToProcess, message, None);
        }
    }
}

/// What the cluster runs after the writes of a pass.
pub(crate) fn report(items: &[Item<'_>]) -> ReplicaReport {
    let (divided, others): (Vec<_>, Vec<_>) =
        items.iter().partition(|it| it.divided_field().is_some());
    let others = others.into_iter().filter(|it| is_built_in(it));
    let serves = |it: &Item<'_>| available(it).is_some_and(|it| it > 0);
    let is_short = |it: &Item<'_>| it.problem.is_some() || it.is_unavailable();
    ReplicaReport {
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

fn is_built_in(item: &Item<'_>) -> bool {
    item.id().group == "apps" && ["Deployment", "StatefulSet"].contains(&&*item.id().kind)
}

/// The available Pods of a workload, of any version. A built-in workload omits a zero.
fn available(item: &Item<'_>) -> Option<u32> {
    let live = item.live.as_deref()?;
    let stated = number(live, "/status/availableReplicas");
    match is_built_in(item) {
        true => stated.or(Some(0)),
        false => stated.or_else(|| number(live, "/status/readyReplicas")),
    }
}

fn running(item: &Item<'_>) -> Option<Running> {
    let live = item.live.as_deref()?;
    let replicas = number(live, item.divided_field()?)?;
    let available = match item
        .verdict
        .clone()
        .unwrap_or_else(|| assess(item.id(), live))
    {
        Availability::Available | Availability::ScaledToZero => Some(replicas),
        // Its health rule objects to more than the number of Pods.
        _ if item.verdict.is_some() => available(item).filter(|it| *it < replicas),
        _ => available(item).map(|it| it.min(replicas)),
    };
    // That lasts until the share is applied. Otherwise the hub would lower and raise it while the apply fails.
    let rival = match earlier(item).filter(|(_, order)| order.is_ge() && item.problem.is_some()) {
        Some(_) => Some(ReplicaConflict::Earlier),
        None => item
            .ignored
            .is_scaled
            .then_some(ReplicaConflict::Autoscaler),
    };
    Some(Running {
        replicas,
        available,
        rival,
        is_between_crashes: false,
    })
}
