//! Waits until the hub recognizes the versions that clusters have kept.

use std::sync::Arc;
use std::time::Duration;

use kube::runtime::watcher;
use kube::{Client, ResourceExt};
use tokio::sync::Notify;
use windlass_api::ObjectKey;
use windlass_api::conditions::Stage;
use windlass_api::labels::placement_selector;
use windlass_api::scoped::Binding;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::{ApiError, Cache, Writer};
use windlass_frontend::kubernetes::{ApiErrorContext, wait};
use windlass_frontend::{Failure, api_failure, suggest};
use windlass_hub::caches::scoped::api_in;
use windlass_plan::binding_status::kept::kept_record;
use windlass_plan::record::REPLACE_VERSION;
use windlass_plan::selection::rules::ApiFilter;
use windlass_status::conditions::find;

use super::RestoredObject;
use super::kept::{ClusterKeptVersion, binding_kind_and_name};
use super::snapshots::read_content;
use crate::restore;

/// How long the hub may take to detect that it has the same version as a cluster.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(3);

/// A cluster and its record of the version that it keeps.
pub(crate) struct KeptVersionRecord {
    pub cluster: String,
    pub record: String,
}

pub(crate) fn timeout_message(cluster: &str, placement: &ObjectKey) -> String {
    format!(
        "cluster {cluster} still keeps its version of placement {placement}; is the hub running, and does the \
         cluster answer? To check again: windlass recover {placement}{}",
        suggest::flags()
    )
}

/// Waits until the hub recognizes the clusters' versions. The hub detects an identical version by itself. If the
/// objects are the same but are applied differently, this function marks the binding for replacement.
pub(crate) async fn wait_until_recognized(
    hub: &Writer,
    placement: &ObjectKey,
    clusters: &[KeptVersionRecord],
    objects: &[RestoredObject],
    filter: &ApiFilter,
    until: Instant,
) -> Result<(), Failure> {
    let bindings = BindingWatch::start(hub.client(), placement);
    loop {
        let detection_deadline = until.min(clock::monotonic() + DETECTION_TIMEOUT);
        let states = bindings
            .wait_until_none_kept(clusters, detection_deadline)
            .await?;
        let waiting = clusters.iter().zip(states);
        let waiting: Vec<&KeptVersionRecord> = waiting
            .filter(|(_, state)| *state == ClusterState::Pending)
            .map(|(record, _)| record)
            .collect();
        let Some(first) = waiting.first() else {
            return Ok(());
        };
        if clock::monotonic() >= until {
            return Err(timeout_message(&first.cluster, placement).into());
        }
        for record in waiting {
            let kept = bindings.binding(&record.cluster);
            let Some(kept) = kept.and_then(|binding| ClusterKeptVersion::of((*binding).clone()))
            else {
                continue;
            };
            let content = read_content(hub.client(), &kept.binding, filter).await;
            if content.is_ok_and(|content| {
                let manifests = content.manifests.iter().map(|manifest| &**manifest);
                restore::matches_manifests(objects, manifests)
            }) {
                // After a conflict, the next round tries again.
                mark_for_replacement(hub, &[&kept]).await?;
            }
        }
    }
}

/// Annotates the bindings so that the hub replaces the kept versions. Stops at the first conflict, and returns the
/// number of bindings before it.
pub(crate) async fn mark_for_replacement(
    hub: &Writer,
    all: &[&ClusterKeptVersion],
) -> Result<usize, Failure> {
    for (marked, kept) in all.iter().enumerate() {
        let api = api_in::<Binding>(hub.client().clone(), &kept.placement.namespace);
        let live = api.get_opt(&kept.binding.name_any()).await;
        let doing = format!("updating {}", binding_kind_and_name(&kept.binding));
        let Some(mut live) = live.map_err(ApiError::from_kube).context(&doing)? else {
            continue;
        };
        if REPLACE_VERSION.raw_value(&live) == Some(&kept.record) {
            continue;
        }
        REPLACE_VERSION.set(&mut live, Some(&kept.record));
        match hub.replace(&live).await {
            Ok(_) => {}
            Err(ApiError::Conflict(_)) => return Ok(marked),
            Err(error) => return Err(api_failure(&doing, &error)),
        }
    }
    Ok(all.len())
}

/// The state of a cluster that kept a version.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ClusterState {
    /// The cluster still keeps its version.
    Pending,
    /// The cluster has a version that the hub knows.
    Known,
    /// The cluster has a known version, which is not available yet.
    NotAvailable,
    /// The placement no longer selects the cluster, and the hub has deleted its binding.
    Deselected,
    /// Some objects are not applied yet, for example until the hub has counted their replicas.
    Applying(String),
    /// Delivery failed, or the cluster now keeps a different version.
    Failed(String),
}

impl ClusterState {
    pub(crate) fn of(binding: Option<&Binding>, record: &str) -> Self {
        let kept = binding.and_then(kept_record);
        let progress = binding.map(|it| it.state().progress).unwrap_or_default();
        let stage = progress.stage();
        match (kept, stage) {
            (Some(kept), _) if kept == record => Self::Pending,
            (Some(_), _) => Self::Failed("it now keeps a different version".to_owned()),
            (None, Stage::RolloutStarted | Stage::Overridden) => Self::Pending,
            (None, Stage::WorkSynchronized | Stage::Applied) => {
                let shown = binding.and_then(|it| find(it.conditions(), stage.as_str()));
                Self::Failed(shown.map(|it| it.message.clone()).unwrap_or_default())
            }
            (None, Stage::Available | Stage::DiffReported) => Self::Known,
        }
    }
}

/// A watch on the bindings of a placement.
pub(crate) struct BindingWatch {
    pub cache: Cache<Binding>,
    changed: Arc<Notify>,
}

impl BindingWatch {
    pub(crate) fn start(hub: &Client, placement: &ObjectKey) -> Self {
        let changed = Arc::new(Notify::new());
        let notifier = Arc::clone(&changed);
        let on_change = move |_: &_| notifier.notify_one();
        let label = placement_selector(&placement.name);
        let only = watcher::Config::default().labels(&label);
        let api = api_in(hub.clone(), &placement.namespace);
        Self {
            cache: wait::watch_all("recover", api, only, on_change),
            changed,
        }
    }

    /// The cluster's binding, unless it is being deleted.
    pub(crate) fn binding(&self, cluster: &str) -> Option<Arc<Binding>> {
        let all = self.cache.list().into_iter();
        let mut live = all.filter(|binding| binding.metadata.deletion_timestamp.is_none());
        live.find(|binding| binding.spec.target_cluster == cluster)
    }

    /// Waits until no cluster keeps its version or the time is up, and returns their states.
    ///
    /// # Errors
    /// The watch on the bindings was rejected.
    async fn wait_until_none_kept(
        &self,
        clusters: &[KeptVersionRecord],
        until: Instant,
    ) -> Result<Vec<ClusterState>, Failure> {
        let state = |of: &KeptVersionRecord| {
            ClusterState::of(self.binding(&of.cluster).as_deref(), &of.record)
        };
        let check = || clusters.iter().map(state).collect::<Vec<_>>();
        self.wait_until(
            check,
            |states| !states.contains(&ClusterState::Pending),
            until,
        )
        .await
    }

    /// Returns the result of `check` once `is_enough` accepts it or the time is up.
    pub(crate) async fn wait_until<T>(
        &self,
        check: impl Fn() -> T,
        is_enough: impl Fn(&T) -> bool,
        until: Instant,
    ) -> Result<T, Failure> {
        loop {
            let seen = check();
            if is_enough(&seen) || clock::monotonic() >= until {
                return Ok(seen);
            }
            // A failed watch sends no notification, so check it regularly.
            let next = until.min(clock::monotonic() + DETECTION_TIMEOUT);
            if let Some(error) = self.cache.failure().filter(|error| !error.is_outage()) {
                return Err(api_failure("watching the bindings", &error));
            }
            tokio::select! {
                biased;
                () = self.changed.notified() => {}
                () = clock::sleep_until(next) => {}
            }
        }
    }
}

impl Drop for BindingWatch {
    fn drop(&mut self) {
        self.cache.stop();
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::restore::kept::tests::kept;

    #[test]
    fn cluster_state_follows_the_binding_conditions() {
        let of = |conditions: serde_json::Value| {
            let mut binding = kept("east", "d/u/5/h", "UnknownVersion").binding;
            binding.status = serde_json::from_value(json!({ "conditions": conditions })).unwrap();
            windlass_migrate::upgrade(&mut binding);
            ClusterState::of(Some(&binding), "d/u/5/h")
        };
        let condition = |type_: &str, status: &str, message: &str| {
            json!({"type": type_, "status": status, "reason": "R", "message": message,
                "lastTransitionTime": "2026-01-01T00:00:00Z"})
        };
        let keeping = |record| {
            let binding = kept("east", record, "UnknownVersion").binding;
            ClusterState::of(Some(&binding), "d/u/5/h")
        };
        assert_eq!(ClusterState::of(None, "d/u/5/h"), ClusterState::Pending);
        assert_eq!(of(json!([])), ClusterState::Pending, "it is new");
        assert_eq!(keeping("d/u/5/h"), ClusterState::Pending);
        assert!(matches!(keeping("e/u/6/i"), ClusterState::Failed(_)));
        let applied = |status| {
            json!([
                condition("WorkSynchronized", "True", ""),
                condition("Applied", status, "why")
            ])
        };
        assert_eq!(of(applied("True")), ClusterState::Known);
        assert_eq!(of(applied("False")), ClusterState::Failed("why".to_owned()));
    }
}
