//! Ends the wait of new webhooks ([`crate::rules::webhooks`]) when their Service has a ready endpoint.
//!
//! | the Service | has a ready endpoint |
//! |---|---|
//! | does not exist on the cluster | no |
//! | has EndpointSlices that the hub may list | if they say so |
//! | otherwise | if one of its Pods is ready, or one of its workloads is available in this version |

use std::collections::BTreeMap;
use std::time::Duration;

use windlass_render::availability::{Availability, assess};
use windlass_render::manifest::ManifestId;
use windlass_status::health::is_custom;

use crate::pass::item::{Item, Todo, WAIT};
use crate::rules::marks::{has_hash_of, is_going};
use crate::rules::webhooks::Backend;
use crate::watch::unmarked::endpoints::{EndpointSource, Endpoints, Shown};

/// When to look again at endpoints whose watch does not work.
const POLL: Duration = Duration::from_secs(5);

/// Gives the webhooks whose Services are ready their own policy. An existing configuration must then be read again.
pub(crate) async fn close_served(endpoints: &Endpoints, work: &str, items: &mut [Item<'_>]) {
    let mut shown = BTreeMap::new();
    for backend in awaited(items) {
        if !shown.contains_key(&backend.service) {
            let found = look(endpoints, work, backend, items).await;
            shown.insert(backend.service.clone(), found);
        }
    }
    let is = |backend: &Backend, state| shown.get(&backend.service) == Some(&state);
    for item in items.iter_mut().filter(|item| item.problem.is_none()) {
        if item.opening.awaited().any(|it| is(it, Shown::Ready)) {
            item.opening.close(item.manifest, |it| is(it, Shown::Ready));
            if item.live.is_some() {
                (item.todo, item.retry) = (Todo::Read, None);
            }
        }
        if item.opening.awaited().any(|it| is(it, Shown::Unknown)) {
            item.retry = item.retry.or(Some(POLL));
        }
    }
}

/// Applies the module's table.
async fn look(endpoints: &Endpoints, work: &str, backend: &Backend, items: &[Item<'_>]) -> Shown {
    let live = |id: &ManifestId| {
        let item = items.iter().find(|item| item.id() == id)?;
        Some((item, item.live.as_deref().filter(|live| !is_going(live))?))
    };
    if live(&backend.service).is_none() {
        return Shown::NotReady;
    }
    let slices = endpoints.look(work, EndpointSource::Slices, backend).await;
    if slices != Shown::Nothing {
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
        true => Shown::Ready,
        false => endpoints.look(work, EndpointSource::Pods, backend).await,
    }
}

/// Ends the watches that the Work no longer needs. Returns a retry delay if this pass has written an awaited Service or
/// its workload: their watches may not exist yet, and the hub's own writes wake nothing.
pub(crate) fn follow_webhooks(
    endpoints: &Endpoints,
    work: &str,
    items: &[Item<'_>],
) -> Option<Duration> {
    let awaited = awaited(items);
    endpoints.keep_only(work, &awaited);
    let is_awaited = |id: &ManifestId| {
        let mut all = awaited.iter();
        all.any(|it| it.service == *id || it.workloads.contains(id))
    };
    let mut written = items.iter().filter(|item| item.applied);
    written.any(|item| is_awaited(item.id())).then_some(WAIT)
}

fn awaited<'a>(items: &'a [Item<'_>]) -> Vec<&'a Backend> {
    let each = items.iter().flat_map(|item| item.opening.awaited());
    each.collect()
}
