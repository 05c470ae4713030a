//! Carries an event forward (docs/reference/hooks.md#order-on-a-cluster). It never waits: the watch of a hook starts
//! the next sync. Each step is recorded before the write that depends on it.

use std::slice;

use windlass_api::conditions::ManifestReason::{
    FailedToTakeOver, NotTakenOver, PreparingToProcess,
};
use windlass_api::registry::keys;
use windlass_api::work::Origin;
use windlass_cluster::ApiError;
use windlass_objects::deletion::{is_container, is_workload};
use windlass_objects::hooks::record::{
    HookRecord, PriorInstallState, RolloutDirection, manifests_digest,
};
use windlass_objects::hooks::{
    HookEvent, HookPhase, State, awaits_workloads, is_runnable_kind, objects_created_on_delete,
};
use windlass_objects::revision::Record;

use crate::rules::marks::{annotation, is_going};
use crate::sync::apply::WaveApplier;
use crate::sync::facts::SyncContext;
use crate::sync::hook_objects::{HookObjects, LiveHook, POLL};
use crate::sync::hooks::{EventHooks, HookBlocker};
use crate::sync::inspect::{Inspector, rule_out_outage};
use crate::sync::item::{ItemAction, SyncItem};
use crate::sync::new_namespaces::SyncInterruption;
use crate::sync::order::Desired;
use crate::sync::record::write_ahead_of_hooks;

pub(crate) struct HookRunner<'a> {
    pub objects: HookObjects<'a>,
}

impl HookRunner<'_> {
    /// Decides the event, and takes its hooks out of the resolved items. None if the placement has never had hooks on
    /// this cluster. This writes nothing.
    pub(crate) async fn begin_event<'m>(
        &self,
        desired: &Desired,
        items: &mut Vec<SyncItem<'m>>,
        facts: &mut SyncContext,
    ) -> Result<Option<EventHooks<'m>>, ApiError> {
        let last = HookRecord::of(&facts.work);
        if last.is_none() && items.iter().all(|item| item.hook.is_none()) {
            return Ok(None);
        }
        let content = manifests_digest(&desired.manifests);
        let mut hooks = match last {
            Some(last) if last.content == content => {
                EventHooks::extract_from_items(items, last, facts)
            }
            last => {
                let applied = Record::read(&facts.work);
                let was_removed = last
                    .as_ref()
                    .is_some_and(|it| it.event == HookEvent::Delete);
                let before = match was_removed || applied == Record::default() {
                    true => self.detect_existing_workloads(items).await?,
                    false => PriorInstallState::Version,
                };
                let versions = applied.revision.as_ref().zip(facts.revision.as_ref());
                let direction = facts.terms.direction.unwrap_or(RolloutDirection::Forward);
                let direction = direction.for_revisions(versions);
                let event = HookRecord::next_event(last.as_ref(), before, direction);
                let mut record = HookRecord::start_event(last.clone(), content, event);
                // No hook is due for a version that is already complete, unless the cluster comes back to it. A restored
                // hub has only forgotten the next one.
                let is_unchanged = last.is_none()
                    || versions.is_some_and(|(has, wanted)| has.generation == wanted.generation);
                if is_unchanged
                    && !was_removed
                    && applied.digest.is_some_and(|it| facts.digest.is(&it))
                {
                    record.phase = None;
                }
                self.begin_next_event(last, record, items, facts).await?
            }
        };
        hooks.on_delete = objects_created_on_delete(&desired.manifests)
            .cloned()
            .collect();
        Ok(Some(hooks))
    }

    /// The hooks of a new event, which first waits for the hook that the last one has started.
    pub(crate) async fn begin_next_event<'m>(
        &self,
        last: Option<HookRecord>,
        record: HookRecord,
        items: &mut Vec<SyncItem<'m>>,
        facts: &mut SyncContext,
    ) -> Result<EventHooks<'m>, ApiError> {
        let mut hooks = EventHooks::extract_from_items(items, record, facts);
        if let Some(id) = last.and_then(|it| it.started) {
            let kind = self.objects.connection.discovery.kind(&id.gvk()).await?;
            hooks.earlier = kind.map(|kind| (kind, id));
        }
        Ok(hooks)
    }

    async fn detect_existing_workloads(
        &self,
        items: &[SyncItem<'_>],
    ) -> Result<PriorInstallState, ApiError> {
        for item in items
            .iter()
            .filter(|it| it.hook.is_none() && is_workload(it.id()))
        {
            if let Some(kind) = &item.kind
                && self.objects.read(kind, item.id()).await?.is_some()
            {
                return Ok(PriorInstallState::Workload);
            }
        }
        Ok(PriorInstallState::Nothing)
    }

    /// Runs the pre hooks. The inspected `items` may change only if there is no obstacle afterwards.
    pub(crate) async fn run_pre_hooks<'m>(
        &self,
        hooks: &mut EventHooks<'m>,
        items: &mut Vec<SyncItem<'m>>,
        facts: &mut SyncContext,
    ) -> Result<(), ApiError> {
        let is_pre = hooks.record.phase == Some(HookPhase::Pre);
        let earlier = self.wait_for_earlier_hook(hooks, facts).await?;
        hooks.obstacle = earlier.or_else(|| takeover_blocker(hooks, items).filter(|_| is_pre));
        if hooks.obstacle.is_some() {
            let poll = items.iter_mut().chain(&mut hooks.items).next();
            poll.into_iter()
                .for_each(|it| it.retry = it.retry.or(Some(POLL)));
            return Ok(());
        }
        if is_pre {
            if hooks.has_hooks_in_phase() {
                self.objects
                    .works
                    .put_hooks(&mut facts.work, &hooks.record)
                    .await?;
                self.create_namespaces_and_crds(items, facts).await?;
            }
            self.run_phase(hooks, items, facts).await?;
        }
        if hooks.record.event == HookEvent::Delete && hooks.record.phase.is_none() {
            hooks.record.on_delete.clear();
        }
        self.objects
            .works
            .put_hooks(&mut facts.work, &hooks.record)
            .await
    }

    /// Runs the post hooks once all ordinary objects are applied, and deletes the hooks that are used up.
    pub(crate) async fn run_post_hooks<'m>(
        &self,
        hooks: &mut EventHooks<'m>,
        items: &mut Vec<SyncItem<'m>>,
        facts: &mut SyncContext,
    ) -> Result<(), ApiError> {
        let is_running = are_workloads_applied(items);
        // A `pre-delete` hook must not run against workloads that the placement has failed to take over.
        if is_running {
            hooks.record.on_delete.clone_from(&hooks.on_delete);
        }
        // If a refused object kept the install from ending, the next version would run no migration.
        let may_end = is_running && !hooks.has_hooks_in_phase();
        if may_end || items.iter().all(|it| it.problem.is_none()) {
            self.run_phase(hooks, items, facts).await?;
        }
        self.objects
            .works
            .put_hooks(&mut facts.work, &hooks.record)
            .await?;
        for item in &mut hooks.items {
            if EventHooks::needs_cleanup(&hooks.record, item, facts) {
                self.delete_spent_hook(item, facts).await?;
            }
        }
        Ok(())
    }

    /// The running hook of an earlier event. One that can't start is deleted, or it could start at any later time.
    async fn wait_for_earlier_hook(
        &self,
        hooks: &EventHooks<'_>,
        facts: &SyncContext,
    ) -> Result<Option<HookBlocker>, ApiError> {
        let Some((kind, id)) = &hooks.earlier else {
            return Ok(None);
        };
        let is_running = |live: &_| facts.owns(id, live) && State::of(id, live) == State::Running;
        let Some(live) = self
            .objects
            .read(kind, id)
            .await?
            .filter(|it| is_running(it))
        else {
            return Ok(None);
        };
        if !is_going(&live)
            && self
                .objects
                .delete_finished_hook(
                    LiveHook {
                        kind,
                        id,
                        live: &live,
                    },
                    facts,
                )
                .await?
                .is_none()
        {
            return Ok(None);
        }
        Ok(Some(HookBlocker {
            id: id.clone(),
            state: State::Running,
            what: format!("Waiting for the hook {id} of the earlier version"),
            why: "it has not finished; to stop it, delete it on the cluster".to_owned(),
            live: Some(live),
        }))
    }

    /// Creates the missing Namespaces and CRDs, which hooks may need.
    async fn create_namespaces_and_crds(
        &self,
        items: &mut Vec<SyncItem<'_>>,
        facts: &mut SyncContext,
    ) -> Result<(), ApiError> {
        let is_missing = |item: &mut SyncItem<'_>| {
            is_container(item.id())
                && matches!(&item.todo, ItemAction::Apply(basis) if basis.absent)
        };
        let mut missing = Vec::from_iter(items.extract_if(.., is_missing));
        self.apply(&mut missing, facts).await?;
        items.append(&mut missing);
        Ok(())
    }

    /// Applies inspected items. The cluster keeps its version meanwhile.
    pub(super) async fn apply(
        &self,
        items: &mut [SyncItem<'_>],
        facts: &mut SyncContext,
    ) -> Result<(), ApiError> {
        let HookObjects {
            connection,
            works,
            watchers,
        } = self.objects;
        write_ahead_of_hooks(works, items, facts).await?;
        WaveApplier {
            connection,
            watchers,
            facts,
        }
        .run(items)
        .await
        .map_err(SyncInterruption::into_error)
    }

    /// Takes the hooks of the current phase one at a time, until one has not succeeded.
    async fn run_phase<'m>(
        &self,
        hooks: &mut EventHooks<'m>,
        items: &mut Vec<SyncItem<'m>>,
        facts: &mut SyncContext,
    ) -> Result<(), ApiError> {
        let HookObjects {
            connection,
            works,
            watchers,
        } = self.objects;
        let (Some(trigger), record) = (hooks.record.next_trigger(), &mut hooks.record) else {
            return Ok(());
        };
        for item in &mut hooks.items {
            if !EventHooks::is_in_current_phase(record, item)
                || record.succeeded.contains(item.id())
            {
                continue;
            }
            // The workloads say why they are not available, and their watches start the next sync.
            if trigger.phase == HookPhase::Post
                && record.started.as_ref() != Some(item.id())
                && awaits_workloads(item.manifest)
                && has_unavailable_workload(items)
            {
                return Ok(());
            }
            if item.problem.is_none() && is_runnable_kind(item.id()) {
                self.objects.run(item, record, facts).await?;
            } else {
                let inspector = Inspector {
                    connection,
                    works,
                    watchers,
                    facts,
                };
                inspector.inspect(slice::from_mut(item)).await?;
                self.apply(slice::from_mut(item), facts).await?;
            }
            rule_out_outage(connection, slice::from_mut(item)).await?;
            if let Some(problem) = &item.problem {
                let id = item.id().clone();
                let (state, what) = match problem.reason {
                    PreparingToProcess => (
                        State::Running,
                        format!("Waiting for the {trigger} hook {id}"),
                    ),
                    _ => (State::Failed, format!("The {trigger} hook {id} has failed")),
                };
                let (why, live) = (problem.message.clone(), item.live.clone());
                hooks.obstacle = Some(HookBlocker {
                    id,
                    state,
                    what,
                    why,
                    live,
                });
                return Ok(());
            }
        }
        record.complete_phase();
        hooks.return_permanent_hooks(items);
        Ok(())
    }

    /// Deletes a hook that is used up. A Job that has not succeeded stays, so that its logs do.
    async fn delete_spent_hook(
        &self,
        item: &mut SyncItem<'_>,
        facts: &mut SyncContext,
    ) -> Result<(), ApiError> {
        let (id, entry) = (&item.manifest.id, facts.inventory.get(item.id()));
        let is_created = entry.is_some_and(|it| it.origin != Some(Origin::Adopted));
        let Some(kind) = item.kind.as_ref().filter(|_| is_created) else {
            return Ok(());
        };
        let live = self.objects.read(kind, id).await?;
        if let Some(live) = live.filter(|it| facts.owns(id, it) && !is_going(it)) {
            if annotation(&live, keys::HOOK).is_none()
                || is_runnable_kind(id) && State::of(id, &live) != State::Succeeded
            {
                return Ok(());
            }
            match self
                .objects
                .delete_finished_hook(
                    LiveHook {
                        kind,
                        id,
                        live: &live,
                    },
                    facts,
                )
                .await
            {
                Ok(None) => {}
                Ok(Some(_)) => return Ok(()),
                Err(ApiError::Rejected(why)) => {
                    tracing::warn!(object = %id, why, "can't delete a hook that has succeeded");
                    item.retry = Some(POLL * 12);
                    return Ok(());
                }
                Err(error) => return Err(error),
            }
        }
        facts.inventory = std::mem::take(&mut facts.inventory).without(slice::from_ref(id));
        Ok(())
    }
}

/// Whether the built-in workloads are applied, and no custom resource is somebody else's. Without such workloads, all
/// objects must be applied.
fn are_workloads_applied(items: &[SyncItem<'_>]) -> bool {
    let is_built_in = |it: &SyncItem<'_>| is_workload(it.id()) && !it.id().group.contains('.');
    let has_any = items.iter().any(is_built_in);
    items.iter().all(|it| match is_built_in(it) || !has_any {
        true => it.problem.is_none(),
        false => !(is_workload(it.id()) && is_not_taken_over(it)),
    })
}

fn has_unavailable_workload(items: &[SyncItem<'_>]) -> bool {
    let mut workloads = items.iter().filter(|it| it.id().group == "apps");
    workloads.any(SyncItem::is_unavailable)
}

fn is_not_taken_over(item: &SyncItem<'_>) -> bool {
    let problem = item.problem.as_ref();
    problem.is_some_and(|it| matches!(it.reason, FailedToTakeOver | NotTakenOver))
}

/// No hook starts for a version that can't take its objects over: a migration would run under the old Pods.
fn takeover_blocker(hooks: &EventHooks<'_>, items: &[SyncItem<'_>]) -> Option<HookBlocker> {
    let record = &hooks.record;
    let refused = items
        .iter()
        .find(|it| is_not_taken_over(it))
        .filter(|_| record.started.is_none())?;
    let first = hooks
        .items
        .iter()
        .find(|it| EventHooks::is_in_current_phase(record, it))?;
    Some(HookBlocker {
        id: first.id().clone(),
        state: State::Running,
        what: format!("The {} hooks have not started", record.next_trigger()?),
        why: refused.problem.as_ref()?.message.clone(),
        live: None,
    })
}
