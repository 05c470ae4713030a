//! Ends the wait of new webhooks ([`crate::rules::webhooks`]) when their Service has a ready endpoint.
//!
//! | the Service | has a ready endpoint |
//! |---|---|
//! | does not exist on the cluster | no |
//! | has EndpointSlices that the hub may list | if they say so |
//! | otherwise | if one of its Pods is ready, or one of its workloads is available in this version |

use std::collections::BTreeMap;
use std::time::Duration;

use windlass_objects::availability::{Availability, assess};
use windlass_objects::manifest::ManifestId;
use windlass_status::health::is_custom;

use crate::rules::marks::{has_hash_of, is_going};
use crate::rules::webhooks::WebhookBackend;
use crate::sync::item::{ItemAction, SyncItem, WAIT};
use crate::watch::unmarked::endpoints::{EndpointReadiness, EndpointSource, EndpointWatches};

/// When to look again at endpoints whose watch does not work.
const POLL: Duration = Duration::from_secs(5);

/// Gives the webhooks whose Services are ready their own policy. An existing configuration must then be read again.
pub(crate) async fn enforce_ready_webhooks(
    endpoints: &EndpointWatches,
    work: &str,
    items: &mut [SyncItem<'_>],
) {
    let mut shown = BTreeMap::new();
    for backend in awaited_backends(items) {
        if !shown.contains_key(&backend.service) {
            let found = backend_readiness(endpoints, work, backend, items).await;
            shown.insert(backend.service.clone(), found);
        }
    }
    let is = |backend: &WebhookBackend, state| shown.get(&backend.service) == Some(&state);
    for item in items.iter_mut().filter(|item| item.problem.is_none()) {
        if item
            .opening
            .awaited_backends()
            .any(|it| is(it, EndpointReadiness::Ready))
        {
            item.opening
                .restore_failure_policy(item.manifest, |it| is(it, EndpointReadiness::Ready));
            if item.live.is_some() {
                (item.todo, item.retry) = (ItemAction::Read, None);
            }
        }
        if item
            .opening
            .awaited_backends()
            .any(|it| is(it, EndpointReadiness::Unknown))
        {
            item.retry = item.retry.or(Some(POLL));
        }
    }
}

/// Applies the module's table.
async fn backend_readiness(
    endpoints: &EndpointWatches,
    work: &str,
    backend: &WebhookBackend,
    items: &[SyncItem<'_>],
) -> EndpointReadiness {
    let live = |id: &ManifestId| {
        let item = items.iter().find(|item| item.id() == id)?;
        Some((item, item.live.as_deref().filter(|live| !is_going(live))?))
    };
    if live(&backend.service).is_none() {
        return EndpointReadiness::NotReady;
    }
    let slices = endpoints
        .watch_readiness(work, EndpointSource::Slices, backend)
        .await;
    if slices != EndpointReadiness::Nothing {
        return slices;
    }
    // Simulated clusters have no Pods. The status of a custom resource may not be about its Pods.
    let builtin = backend.workloads.iter().filter(|id| !is_custom(&id.group));
    let is_available = builtin.filter_map(live).any(|(item, live)| {
        has_hash_of(live, item.manifest)
            && live.data["spec"]["replicas"] != 0
            && live.data["status"]["desiredNumberScheduled"] != 0
            && assess(item.id(), live) == Availability::Available
    });
    match is_available {
        true => EndpointReadiness::Ready,
        false => {
            endpoints
                .watch_readiness(work, EndpointSource::Pods, backend)
                .await
        }
    }
}

/// Ends the watches that the Work no longer needs. Returns a retry delay if this sync has written an awaited Service or
/// its workload: their watches may not exist yet, and the hub's own writes wake nothing.
pub(crate) fn update_endpoint_watches(
    endpoints: &EndpointWatches,
    work: &str,
    items: &[SyncItem<'_>],
) -> Option<Duration> {
    let awaited = awaited_backends(items);
    endpoints.retain_watches(work, &awaited);
    let is_awaited = |id: &ManifestId| {
        let mut all = awaited.iter();
        all.any(|it| it.service == *id || it.workloads.contains(id))
    };
    let mut written = items.iter().filter(|item| item.applied);
    written.any(|item| is_awaited(item.id())).then_some(WAIT)
}

fn awaited_backends<'a>(items: &'a [SyncItem<'_>]) -> Vec<&'a WebhookBackend> {
    let each = items
        .iter()
        .flat_map(|item| item.opening.awaited_backends());
    each.collect()
}
