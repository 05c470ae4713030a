//! The watch of the cluster's InternalMemberCluster, which also shows whether the hub answers.

use std::mem::discriminant;
use std::sync::Arc;
use std::time::Duration;

use kube::runtime::watcher;
use kube::{Api, Client};
use prometheus::IntGauge;
use windlass_api::pull::InternalMemberCluster;
use windlass_api::{ObjectKey, names};
use windlass_cluster::signal::Signal;
use windlass_cluster::{ApiError, Cache, CacheOptions, CacheSet, clock};

use crate::delivery::Delivery;

/// How often the state of the watches is checked. This sends no request.
const CHECK: Duration = Duration::from_secs(1);

/// The hub's instructions for the agent. Clones share the watch.
#[derive(Clone)]
pub(crate) struct InternalMemberClusterWatch {
    key: ObjectKey,
    pub cache: Cache<InternalMemberCluster>,
    pub changed: Signal,
}

impl InternalMemberClusterWatch {
    /// Starts the watch. The process is ready after its first list, but leads without it. So a rolling update keeps
    /// the old Pod until the new one has reached the hub, and a later outage of the hub changes nothing.
    pub(crate) fn watch(name: &str, hub: &Client, caches: &CacheSet) -> Self {
        let key = ObjectKey::namespaced(names::member_namespace(name), name);
        let changed = Signal::default();
        let notifier = changed.clone();
        let options = CacheOptions {
            on_change: Arc::new(move |_| notifier.notify()),
            ..CacheOptions::default()
        };
        let api = Api::namespaced(hub.clone(), &key.namespace);
        let only = watcher::Config::default().fields(&format!("metadata.name={name}"));
        let cache = Cache::start("internalmemberclusters", api, only, options);
        caches.add_optional("the hub", cache.clone());
        Self {
            key,
            cache,
            changed,
        }
    }

    /// The InternalMemberCluster, if it is known.
    pub(crate) fn get(&self) -> Option<Arc<InternalMemberCluster>> {
        self.cache.get(&self.key)
    }

    /// Shows in a metric and in the log whether the watches on the hub work.
    pub(crate) async fn monitor_hub_connection(self, delivery: Arc<Delivery>, connected: IntGauge) {
        let mut logged = None;
        loop {
            let failure = self.cache.failure().or_else(|| delivery.hub_failure());
            let is_known = failure.is_some() || self.cache.is_synced();
            connected.set(i64::from(is_known && failure.is_none()));
            let state = (failure.as_ref().map(discriminant), self.get().is_some());
            if is_known && logged.replace(state) != Some(state) {
                self.log_connection_state(failure.as_ref());
            }
            clock::sleep(CHECK).await;
        }
    }

    fn log_connection_state(&self, failure: Option<&ApiError>) {
        let name = &self.key.name;
        let advice = format!("run windlass join {name} --pull --member-context CONTEXT");
        match failure {
            None if self.get().is_some() => tracing::info!("the agent is connected to the hub"),
            None => tracing::warn!(
                "the hub has no InternalMemberCluster {}; the agent waits for it, and deletes nothing",
                self.key
            ),
            Some(error @ ApiError::Unauthorized(_)) => tracing::warn!(
                %error,
                "the hub does not accept the agent's credentials; the agent deletes nothing; if the cluster belongs \
                 in the fleet, {advice}"
            ),
            Some(error @ ApiError::Rejected(_)) => tracing::warn!(
                %error,
                "the hub denies the agent access; the agent deletes nothing; if this lasts, check that the hub runs \
                 and has MemberCluster {name}, or {advice}"
            ),
            Some(error) => tracing::warn!(%error, "the agent can't reach the hub; will retry"),
        }
    }
}
