//! Makes a Service unavailable if a version has cut it off from its Pods ([`windlass_objects::services`]).

use std::borrow::Cow;
use std::sync::Arc;

use windlass_api::registry::keys;
use windlass_cluster::ApiError;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_objects::availability::Availability;
use windlass_objects::deletion::is_workload;
use windlass_objects::services::{
    PodEvidence, RouteRecord, RouteState, Topology, TopologyChange, is_service,
};

use crate::client::connection::MemberApiConnection;
use crate::client::works::AppliedWorkStore;
use crate::rules::inventory::id_of;
use crate::sync::facts::SyncContext;
use crate::sync::item::{COMPARE_INTERVAL, ItemAction, SyncItem};
use crate::sync::prune::cached_dropped_object;
use crate::watch::watchers::Watchers;

pub(crate) struct ServiceChecker<'a> {
    pub connection: &'a MemberApiConnection,
    pub works: &'a AppliedWorkStore,
    pub watchers: &'a Watchers,
}

impl ServiceChecker<'_> {
    /// Records the routes that the writes of this sync may break. Afterwards, nothing would show that they worked.
    pub(crate) async fn record_endangered(
        &self,
        items: &[SyncItem<'_>],
        facts: &mut SyncContext,
    ) -> Result<(), ApiError> {
        self.inherit_routes(items, facts).await?;
        // The repair of drift is no new version.
        let is_changing =
            |item: &SyncItem<'_>| matches!(&item.todo, ItemAction::Apply(it) if !it.put_back);
        if !items.iter().any(is_changing)
            || !items
                .iter()
                .any(|it| is_service(it.id()) && it.live.is_some())
        {
            return Ok(());
        }
        let obsolete = facts.obsolete_entries(items.iter().map(SyncItem::id));
        let dropped = obsolete.iter().map(id_of).filter(is_workload);
        let dropped = Vec::from_iter(dropped.filter_map(|id| {
            cached_dropped_object(self.connection, self.watchers, &id).map(|live| (id, live))
        }));
        let sent = Vec::from_iter(items.iter().map(|item| match item.live.as_deref() {
            Some(live) => is_changing(item).then(|| item.manifest_with_live_values(live)),
            None => Some(Cow::Borrowed(item.manifest)),
        }));
        let (mut before, mut after) = (Topology::default(), Topology::default());
        for (item, sent) in items.iter().zip(&sent) {
            if let Some(live) = item.live.as_deref() {
                before.add_live(item.id(), live);
            }
            match sent {
                Some(manifest) => after.add_manifest(manifest),
                None => add_current(&mut after, item),
            }
        }
        for (id, live) in &dropped {
            before.add_live(id, live);
        }
        if before.digest() == after.digest() {
            return Ok(());
        }
        let change = TopologyChange {
            before: &before,
            after: &after,
        };
        let mut pods = Vec::new();
        for query in change.pod_queries() {
            let list = self
                .connection
                .list_pods(&query.namespace, &query.labels, |it| Some(Arc::new(it)))
                .await;
            pods.extend(none_if_refused_or_missing(list)?.unwrap_or_default());
        }
        let mut record = RouteRecord::of(&facts.work.metadata);
        record.add_endangered(change, &Topology::of_pods(&pods));
        self.store(&record, facts).await
    }

    /// Judges the recorded routes, and forgets those that work again. Call it after the writes of a sync.
    pub(super) async fn judge(
        &self,
        items: &mut [SyncItem<'_>],
        facts: &mut SyncContext,
    ) -> Result<(), ApiError> {
        self.judge_sidecar_ports(items).await?;
        let watches = &self.watchers.unmarked.service_pods;
        let routes = RouteRecord::of(&facts.work.metadata).routes;
        if routes.is_empty() {
            watches.retain_watches(facts.work_name(), &[]);
            return Ok(());
        }
        let mut app = Topology::default();
        for item in &*items {
            add_current(&mut app, item);
        }
        let queries = Vec::from_iter(routes.iter().flat_map(|it| it.pod_queries(&app)));
        let pods = watches.watch_pods(facts.work_name(), &queries).await;
        let pods = pods.as_deref().map(Topology::of_pods);
        let evidence = pods
            .as_ref()
            .map_or(PodEvidence::Unknown, PodEvidence::Pods);
        let states = Vec::from_iter(routes.iter().map(|it| it.judge(&app, evidence)));
        // Until then, a route may rest on an object or a Pod of an earlier version.
        let is_settled = items.iter().all(|it| {
            it.outcome().problem.is_none() && !(is_workload(it.id()) && it.is_unavailable())
        });
        let mut record = RouteRecord::default();
        for (route, state) in routes.into_iter().zip(states) {
            let verdict = match state {
                RouteState::Resolved if is_settled => continue,
                RouteState::Resolved | RouteState::Idle => None,
                RouteState::Waiting(why) => Some(Availability::NotYet(why)),
                RouteState::CutOff(why) => Some(Availability::Failed(why)),
            };
            let service = items.iter_mut().find(|it| *it.id() == route.service);
            // A health rule replaces this check.
            if let Some(service) = service.filter(|it| verdict.is_some() && it.verdict.is_none()) {
                service.verdict = verdict;
                service.retry = service.retry.or(pods.is_none().then_some(COMPARE_INTERVAL));
            }
            record.routes.push(route);
        }
        if record.routes.is_empty() {
            watches.retain_watches(facts.work_name(), &[]);
        }
        self.store(&record, facts).await
    }

    async fn judge_sidecar_ports(&self, items: &mut [SyncItem<'_>]) -> Result<(), ApiError> {
        if !items.iter().any(|it| is_service(it.id())) {
            return Ok(());
        }
        let mut app = Topology::default();
        for item in &*items {
            add_current(&mut app, item);
        }
        let ports = app.sidecar_ports();
        if ports.is_empty() || self.connection.resolves_sidecar_ports().await? {
            return Ok(());
        }
        for port in ports {
            let service = items.iter_mut().find(|it| *it.id() == port.service);
            if let Some(service) = service.filter(|it| it.verdict.is_none()) {
                service.verdict = Some(Availability::Failed(port.why));
                // No watch reports the cluster's upgrade.
                service.retry = service.retry.or(Some(COMPARE_INTERVAL));
            }
        }
        Ok(())
    }

    async fn inherit_routes(
        &self,
        items: &[SyncItem<'_>],
        facts: &mut SyncContext,
    ) -> Result<(), ApiError> {
        if facts.terms.inherited_routes.is_empty() {
            return Ok(());
        }
        let mut record = RouteRecord::of(&facts.work.metadata);
        record.inherit(&facts.terms.inherited_routes, |id| {
            items.iter().any(|it| {
                it.id() == id && it.live.is_none() && matches!(it.todo, ItemAction::Apply(_))
            })
        });
        self.store(&record, facts).await
    }

    async fn store(&self, record: &RouteRecord, facts: &mut SyncContext) -> Result<(), ApiError> {
        self.works
            .put_annotation(&mut facts.work, keys::HAD_ENDPOINTS, record.text())
            .await
    }
}

/// An object that is being recreated must not look removed.
fn add_current<'a>(topology: &mut Topology<'a>, item: &'a SyncItem<'_>) {
    match item.live.as_deref() {
        Some(live) => topology.add_live(item.id(), live),
        None => topology.add_manifest(item.manifest),
    }
}
