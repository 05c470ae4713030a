//! Restarts or reports the workloads whose ConfigMaps and Secrets change ([`crate::rules::restarts`]).
//!
//! A sync records a change, writes the objects, and then settles the record. The first matching row applies:
//!
//! | the workload | with the setting | without it |
//! |---|---|---|
//! | has another Pod template by now | done | done when that is rolled out |
//! | or a changing object can't be applied | waits | as below |
//! | has values that differ from the recorded ones | restarted | reported until its Pods are replaced |
//! | has a change still to come | waits | waits |
//! | otherwise | done | done |

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use kube::core::{ApiResource, DynamicObject};
use serde_json::json;
use windlass_api::conditions::ManifestReason::{
    FailedToFindObjInMemberCluster, PreparingToProcess,
};
use windlass_api::registry::keys;
use windlass_cluster::{ApiError, clock};
use windlass_render::availability::{Availability, has_earlier_pods, has_on_delete_strategy};
use windlass_render::cause::Workload;
use windlass_render::config::{self, ConfigUse, Reads, is_config, is_restartable};
use windlass_render::manifest::ManifestId;

use crate::client::connection::MemberApiConnection;
use crate::client::works::AppliedWorkStore;
use crate::removal::remover::RemovalProgress;
use crate::rules::inventory::id_of;
use crate::rules::marks::{has_hash_of, is_going};
use crate::rules::restarts::{
    ConfigChange, ConfigChanges, FollowUp, fingerprint, recorded_changes, restart_patch, start_of,
    wants_no_pods,
};
use crate::rules::subset::first_difference;
use crate::sync::facts::SyncContext;
use crate::sync::item::{ItemAction, SyncItem};
use crate::watch::memory::LINGERING;
use crate::watch::watchers::Watchers;

/// A ConfigMap or Secret that a sync is about to write or delete.
struct ConfigWrite {
    before: Option<Arc<DynamicObject>>,
    after: Option<serde_json::Value>,
}

/// Where the recorded change of one ConfigMap or Secret stands.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ChangeState {
    Undone,
    Made,
    NotApplied,
    NotDeleted,
}

/// The restarts of one sync.
pub(crate) struct Restarter<'a> {
    pub connection: &'a MemberApiConnection,
    pub works: &'a AppliedWorkStore,
    pub watchers: &'a Watchers,
    pub changes: ConfigChanges,
}

impl Restarter<'_> {
    /// Records the changes that the applies will make. The repair of drift is none.
    pub(crate) async fn before_applies(
        &mut self,
        items: &mut [SyncItem<'_>],
        facts: &mut SyncContext,
    ) -> Result<(), ApiError> {
        if facts.terms.restarts_on_config_change {
            hold_config_of_unread_workloads(items);
        }
        let mut writes = BTreeMap::new();
        for item in items.iter().filter(|it| is_config(it.id())) {
            if matches!(&item.todo, ItemAction::Apply(basis) if !basis.put_back) {
                let after = match &item.live {
                    Some(live) => item.manifest_with_live_values(live).object.clone(),
                    None => item.manifest.object.clone(),
                };
                let (before, after) = (item.live.clone(), Some(after));
                writes.insert(item.id().clone(), ConfigWrite { before, after });
            }
        }
        self.record(&writes, items, facts).await
    }

    /// Records the changes that pruning may make.
    pub(crate) async fn before_pruning(
        &mut self,
        items: &[SyncItem<'_>],
        facts: &mut SyncContext,
    ) -> Result<(), ApiError> {
        let mut writes = BTreeMap::new();
        for entry in facts.obsolete_entries(items.iter().map(SyncItem::id)) {
            let id = id_of(&entry);
            if is_config(&id)
                && items
                    .iter()
                    .any(|it| config::is_optional_for(it.manifest, &id))
            {
                let before = self.read(&id).await?.map(Arc::new);
                writes.insert(
                    id,
                    ConfigWrite {
                        before,
                        after: None,
                    },
                );
            }
        }
        self.record(&writes, items, facts).await
    }

    /// Settles the changes that pruning has made. A workload whose restart is still to come is not available.
    pub(crate) async fn after_pruning(
        &mut self,
        items: &mut [SyncItem<'_>],
        facts: &mut SyncContext,
        pruned: &RemovalProgress,
    ) -> Result<(), ApiError> {
        for id in pruned.gone.iter().filter(|id| is_config(id)) {
            let name = id.to_string();
            let is_recorded = self
                .changes
                .values()
                .any(|it| it.earlier.contains_key(&name));
            // It was released or handed over, so its values stay.
            if is_recorded && self.read(id).await?.is_some_and(|it| !is_going(&it)) {
                self.changes
                    .values_mut()
                    .for_each(|it| drop(it.earlier.remove(&name)));
            }
        }
        if pruned.gone.iter().any(is_config) {
            self.settle(items, facts).await?;
        }
        if pruned.waits.len() > pruned.stuck.len() {
            for item in items {
                let change = self.changes.get(&item.id().to_string());
                let due =
                    change.filter(|it| it.follow_up == FollowUp::Restart && !item.is_unavailable());
                if let Some(name) = due.and_then(|it| it.earlier.keys().next()) {
                    let why = format!("its restart waits for the change of {name}");
                    item.verdict = Some(Availability::NotYet(why));
                    item.retry = item.retry.or(Some(LINGERING));
                }
            }
        }
        Ok(())
    }

    async fn record(
        &mut self,
        writes: &BTreeMap<ManifestId, ConfigWrite>,
        items: &[SyncItem<'_>],
        facts: &mut SyncContext,
    ) -> Result<(), ApiError> {
        if writes.is_empty() {
            return Ok(());
        }
        for item in items {
            let live = item.live.as_deref();
            let Some(live) = live.filter(|it| is_restartable(item.id()) && !wants_no_pods(it))
            else {
                continue;
            };
            let name = item.id().to_string();
            let known = self
                .changes
                .get(&name)
                .filter(|it| it.has_template_of(live));
            let restarts = facts.terms.restarts_on_config_change
                || known.is_some_and(|it| it.follow_up == FollowUp::Restart);
            let follow_up = match restarts && !has_on_delete_strategy(&item.manifest.object) {
                true => FollowUp::Restart,
                false => FollowUp::Report,
            };
            let used = config::uses(item.id(), &live.data, follow_up.reads());
            let replaced = Vec::from_iter(used.iter().filter_map(|used| {
                let write = writes.get(&used.id)?;
                let before = write.before.as_deref();
                // The object may have been deleted since the Pods started.
                let is_back = before.is_none()
                    && write.after.is_some()
                    && !used.is_optional
                    && (follow_up == FollowUp::Restart || !item.is_unavailable());
                (is_back || used.differs(before.map(|it| &it.data), write.after.as_ref()))
                    .then(|| (used.id.to_string(), fingerprint(live, used, before)))
            }));
            if replaced.is_empty() || follow_up == FollowUp::Report && gets_new_pods(item, live) {
                continue;
            }
            let known = known.filter(|it| it.follow_up == follow_up).cloned();
            let mut change = known.unwrap_or_else(|| ConfigChange::new(follow_up, live));
            let starts = match follow_up {
                FollowUp::Restart => None,
                FollowUp::Report => self.pod_starts(item.id(), live).await,
            };
            change.add(replaced, starts.into_iter().flatten().max());
            self.changes.insert(name, change);
        }
        if facts.terms.restarts_on_config_change
            && let Some(why) = config::overflow_message(&self.changes)
        {
            return Err(ApiError::Rejected(why));
        }
        self.store(facts).await
    }

    /// Applies the module's table.
    pub(super) async fn settle(
        &mut self,
        items: &mut [SyncItem<'_>],
        facts: &mut SyncContext,
    ) -> Result<(), ApiError> {
        let mut open = std::mem::take(&mut self.changes);
        for at in 0..items.len() {
            if open.is_empty() {
                break;
            }
            let Some((name, change)) = open.remove_entry(&items[at].id().to_string()) else {
                continue;
            };
            let states = change_states(&change, &items[at], items, facts);
            let item = &mut items[at];
            let is_done = match (item.live.clone(), change.follow_up) {
                (None, _) => false,
                _ if states.iter().all(|it| *it == ChangeState::Undone) => true,
                (Some(live), FollowUp::Report) => self.has_new_pods(&change, item, &live).await,
                (Some(live), FollowUp::Restart) => {
                    let is_due = states.contains(&ChangeState::Made)
                        && !states.contains(&ChangeState::NotApplied)
                        && item.outcome().problem.is_none();
                    !change.has_template_of(&live)
                        || is_due && self.restart(item, &live, facts).await?
                }
            };
            if !is_done {
                self.changes.insert(name, change);
            }
        }
        self.store(facts).await
    }

    /// Returns whether it has succeeded. Otherwise the item has the problem.
    async fn restart(
        &self,
        item: &mut SyncItem<'_>,
        live: &DynamicObject,
        facts: &SyncContext,
    ) -> Result<bool, ApiError> {
        let Some(kind) = &item.kind else {
            return Ok(false);
        };
        let (writer, memory) = (&self.connection.writer, &self.watchers.memory);
        match writer
            .json_patch_dyn(&kind.resource, item.id(), &restart_patch(live))
            .await
        {
            Ok(live) => {
                tracing::info!(object = %item.id(), "restarted {}: a value that it uses has changed", item.id());
                // With a retry, the object may have drift that is still to be repaired.
                if item.retry.is_none() {
                    let state = item.state_fingerprint(&live);
                    memory.applied(
                        facts.work_name(),
                        item.id(),
                        state,
                        false,
                        clock::monotonic(),
                    );
                }
                self.watchers.placed.observe(kind, live.clone());
                item.live = Some(Arc::new(live));
                (item.applied, item.comparison, item.verdict) = (true, None, None);
            }
            Err(ApiError::Conflict(_) | ApiError::NotFound(_)) => {
                item.mark_waiting(
                    "it has changed on the cluster; the hub will retry its restart".to_owned(),
                );
            }
            Err(error) => {
                let message = format!(
                    "can't restart it for a changed ConfigMap or Secret: {}",
                    error.message()
                );
                item.fail_write(memory, facts, error, message)?;
            }
        }
        Ok(item.problem.is_none())
    }

    /// Whether no Pod from before a change is left. A restart of a Pod changes the status of its workload, so the
    /// Pods of an unchanged workload are not listed again.
    async fn has_new_pods(
        &self,
        change: &ConfigChange,
        item: &SyncItem<'_>,
        live: &DynamicObject,
    ) -> bool {
        let is_rolled_out = !item.is_unavailable() && !has_earlier_pods(item.id(), live);
        if wants_no_pods(live) || !change.has_template_of(live) && is_rolled_out {
            return true;
        }
        let is_listed = self
            .watchers
            .memory
            .has_listed_pods(item.id(), &live.metadata);
        let Some(newest) = change.newest_pod.filter(|_| !is_listed) else {
            return false;
        };
        let starts = self.pod_starts(item.id(), live).await;
        let are_new = starts.is_some_and(|all| all.iter().all(|it| *it > newest));
        if are_new {
            // The write of the record may still fail.
            self.watchers.memory.set_listed_pods(item.id(), None);
        }
        are_new
    }

    /// When the Pods of a workload have started. None if they can't be listed: a notice must not block a delivery.
    async fn pod_starts(&self, id: &ManifestId, live: &DynamicObject) -> Option<Vec<Timestamp>> {
        let workload = Workload::of(id, live)?;
        let starts = self
            .connection
            .list_pods(workload.namespace(), workload.labels(), |pod| {
                start_of(&pod, id)
            })
            .await
            .ok()?;
        self.watchers
            .memory
            .set_listed_pods(id, Some(&live.metadata));
        Some(starts)
    }

    async fn read(&self, id: &ManifestId) -> Result<Option<DynamicObject>, ApiError> {
        self.connection
            .writer
            .get_dyn(&ApiResource::from_gvk(&id.gvk()), id)
            .await
    }

    async fn store(&self, facts: &mut SyncContext) -> Result<(), ApiError> {
        let text =
            (!self.changes.is_empty()).then(|| config::bounded_record(&self.changes).to_string());
        self.works
            .put_annotation(&mut facts.work, keys::CONFIG_CHANGES, text)
            .await
    }
}

/// The workloads whose Pods keep an old value until somebody restarts them.
pub(crate) fn workloads_with_old_values(
    items: &[SyncItem<'_>],
    facts: &SyncContext,
) -> Vec<ManifestId> {
    let changes = recorded_changes(&facts.work);
    let keeps = |item: &&SyncItem<'_>| {
        changes.get(&item.id().to_string()).is_some_and(|it| {
            it.follow_up == FollowUp::Report
                && change_states(it, item, items, facts).contains(&ChangeState::Made)
        })
    };
    let workloads = items.iter().filter(|it| is_restartable(it.id()));
    workloads.filter(keeps).map(|it| it.id().clone()).collect()
}

fn change_states(
    change: &ConfigChange,
    workload: &SyncItem<'_>,
    items: &[SyncItem<'_>],
    facts: &SyncContext,
) -> Vec<ChangeState> {
    let Some(live) = workload.live.as_deref() else {
        return Vec::new();
    };
    let state = |used: ConfigUse| {
        let earlier = change.earlier.get(&used.id.to_string())?;
        let item = items.iter().find(|it| *it.id() == used.id);
        let current = fingerprint(live, &used, item.and_then(|it| it.live.as_deref()));
        Some(match item {
            Some(item) if item.problem.is_some() => ChangeState::NotApplied,
            None if facts.inventory.get(&used.id).is_some() => ChangeState::NotDeleted,
            _ if *earlier == Some(current) => ChangeState::Undone,
            _ => ChangeState::Made,
        })
    };
    let used = config::uses(workload.id(), &live.data, change.follow_up.reads());
    used.into_iter().filter_map(state).collect()
}

/// Whether this sync replaces the Pods anyway, so that nothing is worth a record.
fn gets_new_pods(item: &SyncItem<'_>, live: &DynamicObject) -> bool {
    let sent = item.manifest_with_live_values(live);
    let template = sent.with_object(json!({"spec": {"template": sent.object["spec"]["template"]}}));
    matches!(item.todo, ItemAction::Apply(_))
        && !has_hash_of(live, item.manifest)
        && !has_on_delete_strategy(&sent.object)
        && first_difference(&template, live).is_some()
}

/// A change can't be recorded for a workload that could not be read, so its restart would be lost.
fn hold_config_of_unread_workloads(items: &mut [SyncItem<'_>]) {
    let mut held = BTreeMap::new();
    for item in items.iter().filter(|it| it.live.is_none()) {
        let reason = item.problem.as_ref().map(|it| it.reason);
        if matches!(
            reason,
            Some(FailedToFindObjInMemberCluster | PreparingToProcess)
        ) {
            let used = config::uses(item.id(), &item.manifest.object, Reads::All);
            held.extend(used.into_iter().map(|it| (it.id, item.id().clone())));
        }
    }
    for item in items
        .iter_mut()
        .filter(|it| matches!(it.todo, ItemAction::Apply(_)))
    {
        if let Some(workload) = held.get(item.id()) {
            // The workload has its own retry.
            item.skip_with_problem(
                PreparingToProcess,
                format!("waiting for {workload}, which uses it"),
                None,
            );
        }
    }
}
