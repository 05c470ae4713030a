//! Whether a version cuts a Service off from its Pods (docs/reference/readiness.md#services).
//!
//! A Service without endpoints may be healthy, so only its past shows a mistake. Before a change is applied,
//! [`RouteRecord::add_endangered`] records each port that leads to Pods and may stop doing so. [`Route::judge`] then
//! decides until the port leads to Pods again. It never reads EndpointSlices, because nothing shows whether they are
//! about the current version. A [`SidecarPort`] needs no past, because the cluster's version decides.

mod route;
mod sidecars;
#[cfg(test)]
mod tests;
mod topology;

use kube_core::ObjectMeta;
use serde_json::json;
use windlass_api::registry::keys;

pub use self::route::{PodEvidence, PodQuery, Route, RouteState};
pub use self::sidecars::{SidecarPort, resolves_sidecar_ports};
pub use self::topology::{Topology, is_service};
use crate::manifest::ManifestId;

/// Bytes of a record. All annotations of an object share 256 KiB, and one route is enough to stop a rollout.
const MAX_BYTES: usize = 64 * 1024;

/// An app on one cluster, before and after a change.
#[derive(Clone, Copy)]
pub struct TopologyChange<'a> {
    pub before: &'a Topology<'a>,
    pub after: &'a Topology<'a>,
}

impl TopologyChange<'_> {
    /// The routes that the change cuts off, unless Pods serve them that the manifests don't show.
    #[must_use]
    pub fn broken_routes(self) -> Vec<Route> {
        let mut record = RouteRecord::default();
        record.add_endangered(self, &Topology::default());
        record
            .routes
            .retain(|it| it.judge(self.after, PodEvidence::Unknown) != RouteState::Resolved);
        record.routes
    }

    /// The Pods to read before the change: it concerns their Service, and no template shows where that leads.
    #[must_use]
    pub fn pod_queries(self) -> Vec<PodQuery> {
        let services = self.before.services.iter().filter(|old| {
            let Some(new) = self.after.service(&old.id) else {
                return false;
            };
            let loses_label = self.before.workloads_beside(old).any(|was| {
                let now = self.after.workload(&was.pods.owner);
                now.is_some_and(|now| was.pods.loses_label(&now.pods, &old.selector))
            });
            old.ports.iter().any(|port| {
                (loses_label || new.selector != old.selector || !new.ports.contains(port))
                    && Route::find(old, port, self.before).is_none()
            })
        });
        Vec::from_iter(services.filter_map(|it| PodQuery::of(&it.id, &it.selector)))
    }
}

/// The routes that a change has put at risk on one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RouteRecord {
    pub routes: Vec<Route>,
}

impl RouteRecord {
    /// Reads the record of an AppliedWork or a binding.
    #[must_use]
    pub fn of(metadata: &ObjectMeta) -> Self {
        let annotations = metadata.annotations.as_ref();
        let text = annotations.and_then(|it| it.get(keys::HAD_ENDPOINTS));
        let routes = text.and_then(|it| serde_json::from_str(it).ok());
        Self {
            routes: routes.unwrap_or_default(),
        }
    }

    /// The value of the annotation; none without routes.
    #[must_use]
    pub fn text(&self) -> Option<String> {
        (!self.routes.is_empty()).then(|| json!(self.routes).to_string())
    }

    pub fn write_to(&self, metadata: &mut ObjectMeta) {
        let (all, key) = (
            metadata.annotations.get_or_insert_default(),
            keys::HAD_ENDPOINTS,
        );
        match self.text() {
            None => all.remove(key),
            Some(text) => all.insert(key.to_owned(), text),
        };
    }

    /// Gives each Service that is new on the cluster the routes that it has had on another one.
    pub fn inherit(&mut self, routes: &[Route], is_new: impl Fn(&ManifestId) -> bool) {
        let open = routes.iter().filter(|route| {
            is_new(&route.service) && self.routes.iter().all(|it| it.service != route.service)
        });
        let open = Vec::from_iter(open.cloned());
        self.routes.extend(open);
    }

    /// Adds the routes that a change may break, also if it is only partly applied. `pods` answers
    /// [`TopologyChange::pod_queries`].
    pub fn add_endangered(&mut self, change: TopologyChange<'_>, pods: &Topology<'_>) {
        for route in &mut self.routes {
            route.add_successors(change);
        }
        for old in &change.before.services {
            let Some(new) = change.after.service(&old.id) else {
                continue;
            };
            let recorded = self.routes.iter().filter(|it| it.service == old.id);
            let recorded = Vec::from_iter(recorded.filter_map(|it| it.port_in(old)));
            let open = old.ports.iter().filter(|it| !recorded.contains(it));
            for port in open.filter(|it| !old.loses_port(new, it)) {
                let found = Route::find(old, port, change.before)
                    .or_else(|| Some(Route::find(old, port, pods)?.with_owners(change.before)));
                if let Some(mut route) = found {
                    route.add_successors(change);
                    self.routes
                        .extend(route.is_endangered(change).then_some(route));
                }
            }
        }
        self.truncate(change.after);
    }

    fn truncate(&mut self, after: &Topology<'_>) {
        if json!(self.routes).to_string().len() <= MAX_BYTES {
            return;
        }
        let mut bytes = 0;
        self.routes
            .retain(|it| it.judge(after, PodEvidence::Unknown) != RouteState::Resolved);
        self.routes.retain(|it| {
            bytes += json!(it).to_string().len() + 1;
            bytes < MAX_BYTES
        });
    }
}
