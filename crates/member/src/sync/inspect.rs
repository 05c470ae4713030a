//! Decides the action for each manifest. The caches suffice for most objects; the others are read and compared.

mod chart_crds;

use std::collections::HashSet;

use futures::FutureExt;
use kube::core::DynamicObject;
use windlass_api::conditions::ManifestReason;
use windlass_cluster::ApiError;

use self::chart_crds::ChartCrdInspector;
use crate::client::connection::MemberApiConnection;
use crate::client::works::AppliedWorkStore;
use crate::rules::takeover::explain_overwrite;
use crate::sync::autoscalers::ignore_autoscaled_replicas;
use crate::sync::dry_run::{DriftComparer, schedule_comparison_retry};
use crate::sync::facts::SyncContext;
use crate::sync::item::{ItemAction, SyncItem};
use crate::sync::planner::SyncPlanner;
use crate::sync::related::UnplacedObject;
use crate::sync::resolve::resolve_kinds;
use crate::sync::webhooks::enforce_ready_webhooks;
use crate::watch::unmarked::UnlabelledLookup;
use crate::watch::watchers::Watchers;

/// Reads the objects of one sync. It writes nothing.
pub(crate) struct Inspector<'a> {
    pub connection: &'a MemberApiConnection,
    pub works: &'a AppliedWorkStore,
    pub watchers: &'a Watchers,
    pub facts: &'a SyncContext,
}

impl Inspector<'_> {
    /// Finds the kind of each item on the cluster.
    pub(crate) async fn resolve_kinds(&self, items: &mut [SyncItem<'_>]) -> Result<(), ApiError> {
        let (discovery, memory) = (&self.connection.discovery, &self.watchers.memory);
        resolve_kinds(discovery, memory, items, self.facts).await
    }

    /// Decides the action for each item.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub(super) async fn inspect(&self, items: &mut [SyncItem<'_>]) -> Result<(), ApiError> {
        self.inspect_cached(items);
        self.inspect_uncached(items).await?;
        self.refuse_overwrites(items).await
    }

    /// The first step of [`Self::inspect`], which sends no request.
    pub(crate) fn inspect_cached(&self, items: &mut [SyncItem<'_>]) {
        for item in items.iter_mut().filter(|item| item.problem.is_none()) {
            self.planner().decide_cached(item);
        }
    }

    /// The second step of [`Self::inspect`]. Returns the objects from a chart's folder `crds/` that stay as they are.
    pub(crate) async fn inspect_uncached(
        &self,
        items: &mut [SyncItem<'_>],
    ) -> Result<Vec<UnplacedObject>, ApiError> {
        let planner = self.planner();
        let kept = Box::pin(ChartCrdInspector(self).inspect(items)).await?;
        // Namespaces come first: a missing namespace is empty, so its objects need no request.
        self.inspect_live(items, |item| item.manifest.id.kind == "Namespace")
            .await?;
        let absent: HashSet<String> = items
            .iter()
            .filter(|item| item.is_namespace())
            .filter(|item| matches!(&item.todo, ItemAction::Apply(basis) if basis.absent))
            .map(|item| item.manifest.id.name.clone())
            .collect();
        for item in items
            .iter_mut()
            .filter(|item| matches!(item.todo, ItemAction::Read))
        {
            if item
                .id()
                .namespace
                .as_ref()
                .is_some_and(|namespace| absent.contains(namespace))
            {
                planner.decide_after_read(item, Ok(None));
            }
        }
        self.inspect_live(items, |_| true).await?;
        let endpoints = &self.watchers.unmarked.endpoints;
        enforce_ready_webhooks(endpoints, self.facts.work_name(), items).await;
        self.inspect_live(items, |_| true).await?;
        self.inspect_differences(items).await?;
        ignore_autoscaled_replicas(self.connection.writer.client(), &planner, items).await;
        Ok(kept)
    }

    /// The last step of [`Self::inspect`]: leaves the objects alone whose takeover would overwrite a value unasked.
    pub(crate) async fn refuse_overwrites(
        &self,
        items: &mut [SyncItem<'_>],
    ) -> Result<(), ApiError> {
        let (comparer, reason) = (self.comparer(), ManifestReason::FailedToTakeOver);
        let is_due = |item: &SyncItem<'_>| item.problem.is_none() && item.keeps_values();
        for (item, answer) in comparer.compare_all(items, is_due).await? {
            item.is_conditional = true;
            if let Err(error) = answer {
                comparer.record_comparison_failure(item, reason, &error);
            } else if let Some(fields) = item.differences() {
                let message = explain_overwrite(item.id(), &fields.summary());
                item.leave_to_cluster(reason, message);
            }
        }
        Ok(())
    }

    async fn inspect_live(
        &self,
        items: &mut [SyncItem<'_>],
        which: impl Fn(&SyncItem<'_>) -> bool,
    ) -> Result<(), ApiError> {
        let chosen: Vec<&mut SyncItem<'_>> = items
            .iter_mut()
            .filter(|item| matches!(item.todo, ItemAction::Read) && which(item))
            .collect();
        let requests = chosen.iter().map(|item| self.read(item).boxed());
        let answers = self.connection.send_concurrently(requests.collect()).await;
        for (item, found) in chosen.into_iter().zip(answers) {
            if let Err(error @ ApiError::Unauthorized(_)) = found {
                return Err(error);
            }
            self.planner().decide_after_read(item, found);
        }
        Ok(())
    }

    /// The complete object of an item, with its managed fields.
    pub(super) async fn read(
        &self,
        item: &SyncItem<'_>,
    ) -> Result<Option<DynamicObject>, ApiError> {
        let Some(kind) = &item.kind else {
            return Ok(None);
        };
        let id = item.id();
        match self
            .watchers
            .unmarked
            .get(self.facts.work_name(), self.facts.digest, kind, id)
        {
            UnlabelledLookup::Absent => Ok(None),
            UnlabelledLookup::Object(live) => Ok(Some(*live)),
            UnlabelledLookup::Unknown => self.connection.writer.get_dyn(&kind.resource, id).await,
        }
    }

    /// Compares the objects that need a comparison, and decides the action for each.
    async fn inspect_differences(&self, items: &mut [SyncItem<'_>]) -> Result<(), ApiError> {
        let is_due = |item: &SyncItem<'_>| matches!(item.todo, ItemAction::Compare);
        let comparer = self.comparer();
        for (item, answer) in comparer.compare_all(items, is_due).await? {
            let Some(live) = item.live.clone() else {
                continue;
            };

            let reason = ManifestReason::FailedToRunDriftDetection;
            match answer {
                Ok(()) => self.planner().decide_existing(item, &live),
                // The object has everything in its manifest, so it still counts as applied.
                Err(error) if !item.is_conditional => schedule_comparison_retry(item, &error),
                Err(error) => comparer.record_comparison_failure(item, reason, &error),
            }
        }
        Ok(())
    }

    pub(super) fn planner(&self) -> SyncPlanner<'_> {
        SyncPlanner {
            works: self.works,
            watches: &self.watchers.placed,
            memory: &self.watchers.memory,
            facts: self.facts,
        }
    }

    pub(crate) fn comparer(&self) -> DriftComparer<'_> {
        DriftComparer {
            connection: self.connection,
            memory: &self.watchers.memory,
            facts: self.facts,
        }
    }
}

/// Checks whether a request failed because of one object (its webhook is down) or because the cluster is down.
pub(crate) async fn rule_out_outage(
    connection: &MemberApiConnection,
    items: &mut [SyncItem<'_>],
) -> Result<(), ApiError> {
    let mut any = false;
    for item in items {
        any |= std::mem::take(&mut item.outage);
    }
    if any {
        connection.check_reachable().await
    } else {
        Ok(())
    }
}
