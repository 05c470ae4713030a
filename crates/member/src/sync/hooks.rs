//! The hooks of one sync, and what they mean for its result. [`crate::sync::hook_runner`] sends the requests.

use std::sync::Arc;

use kube::core::DynamicObject;
use serde_json::Value;
use windlass_api::conditions::ManifestReason;
use windlass_cluster::discovery::KnownKind;
use windlass_objects::availability::Availability;
use windlass_objects::cause::{Diagnoses, Diagnosis, Workload};
use windlass_objects::hooks::record::HookRecord;
use windlass_objects::hooks::{Hook, HookLifetime, HookPhase, HookReport, State, awaits_workloads};
use windlass_objects::manifest::ManifestId;

use crate::rules::waves::wave;
use crate::sync::facts::SyncContext;
use crate::sync::item::{ItemAction, SyncItem};
use crate::watch::causes::WorkloadState;

/// The event of a sync.
pub(crate) struct EventHooks<'a> {
    pub record: HookRecord,
    /// The hooks in their order. A permanent one joins the ordinary items once its phase has finished.
    pub items: Vec<SyncItem<'a>>,
    /// The hook of an earlier event that may still run.
    pub earlier: Option<(KnownKind, ManifestId)>,
    /// The `pre-delete` hooks of the desired version.
    pub on_delete: Vec<Value>,
    pub obstacle: Option<HookBlocker>,
}

/// Why an event doesn't go on.
pub(crate) struct HookBlocker {
    pub id: ManifestId,
    /// Running or Failed.
    pub state: State,
    /// The start of the sentence that the status shows.
    pub what: String,
    pub why: String,
    pub live: Option<Arc<DynamicObject>>,
}

impl<'a> EventHooks<'a> {
    /// Takes the hooks out of the items.
    pub(crate) fn extract_from_items(
        items: &mut Vec<SyncItem<'a>>,
        record: HookRecord,
        facts: &mut SyncContext,
    ) -> Self {
        let mut own = Vec::from_iter(items.extract_if(.., |item| item.hook.is_some()));
        own.sort_by_cached_key(|item| {
            let position = item.hook.as_ref().map(|hook| hook.sort_key(item.id()));
            // The workloads may need the other hooks to become available.
            (awaits_workloads(item.manifest), position, wave(item.id()))
        });
        facts.hooks = own.iter().map(|item| item.id().clone()).collect();
        let mut hooks = Self {
            record,
            items: own,
            earlier: None,
            on_delete: Vec::new(),
            obstacle: None,
        };
        hooks.return_permanent_hooks(items);
        hooks
    }

    /// Whether the event still has to run or apply a hook.
    pub(crate) fn is_pending(record: &HookRecord, item: &SyncItem<'_>) -> bool {
        let is_due = |hook: &Hook| record.remaining_triggers().any(|at| hook.is_due(at));
        item.hook.as_ref().is_some_and(is_due)
    }

    /// Whether a hook belongs to the current phase.
    pub(crate) fn is_in_current_phase(record: &HookRecord, item: &SyncItem<'_>) -> bool {
        let hook = item.hook.as_ref().zip(record.next_trigger());
        hook.is_some_and(|(hook, at)| hook.is_due(at))
    }

    /// Whether a hook of the current phase starts only when the workloads are available.
    pub(crate) fn awaits_workloads(&self) -> bool {
        let mut all = self.items.iter();
        all.any(|it| Self::is_in_current_phase(&self.record, it) && awaits_workloads(it.manifest))
    }

    /// Whether the current phase has any hook.
    pub(crate) fn has_hooks_in_phase(&self) -> bool {
        self.items
            .iter()
            .any(|it| Self::is_in_current_phase(&self.record, it))
    }

    /// Whether a hook was created, and must be deleted now that nothing needs it.
    pub(crate) fn needs_cleanup(
        record: &HookRecord,
        item: &SyncItem<'_>,
        facts: &SyncContext,
    ) -> bool {
        let is_temporary = |hook: &Hook| hook.lifetime == HookLifetime::Temporary;
        item.hook.as_ref().is_some_and(is_temporary)
            && !Self::is_pending(record, item)
            && facts.inventory.get(item.id()).is_some()
    }

    /// Makes the permanent hooks ordinary items, unless they wait for their phase.
    pub(crate) fn return_permanent_hooks(&mut self, items: &mut Vec<SyncItem<'a>>) {
        let record = &self.record;
        let is_free =
            |item: &mut SyncItem<'_>| !item.is_transient_hook() && !Self::is_pending(record, item);
        items.extend(self.items.extract_if(.., is_free));
    }

    /// Whether the sync writes something for the hooks.
    pub(crate) fn needs_writes(&self, facts: &SyncContext) -> bool {
        self.record.phase.is_some() || self.record.on_delete != self.on_delete || {
            let mut items = self.items.iter();
            items.any(|item| Self::needs_cleanup(&self.record, item, facts))
        }
    }

    /// The kinds whose changes the event waits for.
    pub(crate) fn awaited_kinds(&self, facts: &SyncContext) -> impl Iterator<Item = KnownKind> {
        let matters = move |item: &&SyncItem<'_>| {
            Self::is_pending(&self.record, item) || Self::needs_cleanup(&self.record, item, facts)
        };
        let own = self.items.iter().filter(matters);
        let own = own.filter_map(|item| item.kind.as_ref());
        own.chain(self.earlier.iter().map(|(kind, _)| kind))
            .cloned()
    }

    /// The Job that the event waits for, so that the hub looks for what is wrong with its Pods.
    pub(crate) fn awaited_job(&self) -> Option<WorkloadState> {
        let HookBlocker { id, live, .. } = self.obstacle.as_ref()?;
        Some(WorkloadState {
            workload: Workload::of(id, live.as_deref()?)?,
            id: id.clone(),
            is_applied_now: true,
        })
    }

    /// None if there is nothing to say: the version has no hooks, or ordinary objects hold the event up.
    pub(super) fn report(&self, facts: &SyncContext, diagnoses: &Diagnoses) -> Option<HookReport> {
        let Some(obstacle) = &self.obstacle else {
            let has_succeeded = self.record.phase.is_none() && !facts.hooks.is_empty();
            return has_succeeded.then(|| HookReport {
                state: State::Succeeded,
                message: format!("The hooks of the {} have succeeded", self.record.event),
                hook: None,
                finding: None,
            });
        };
        let finding = diagnoses.get(&obstacle.id).and_then(Diagnosis::finding);
        let cause = finding
            .map(|it| format!("it {}; ", it.text))
            .unwrap_or_default();
        Some(HookReport {
            state: obstacle.state,
            message: format!("{}: {cause}{}", obstacle.what, obstacle.why),
            hook: Some(obstacle.id.clone()),
            finding: finding.cloned(),
        })
    }

    /// Returns the hooks to the items, in the order of the manifests. A pre hook keeps the version from being applied,
    /// and a post hook keeps it from being available.
    pub(crate) fn return_to_items(self, items: &mut Vec<SyncItem<'a>>) {
        // Outside an event, only the running hook of another version is an obstacle. It holds objects like a pre hook.
        let is_pre = self.record.phase != Some(HookPhase::Post);
        for mut item in self.items {
            let obstacle = self.obstacle.as_ref().filter(|it| it.id == *item.id());
            match obstacle {
                Some(_) if is_pre && item.problem.is_some() => {}
                Some(HookBlocker { state, why, .. }) => {
                    item.problem = None;
                    item.verdict = Some(match state {
                        State::Failed => Availability::Failed(why.clone()),
                        _ => Availability::NotYet(why.clone()),
                    });
                }
                None => {
                    let waits = Self::is_pending(&self.record, &item)
                        && !item.applied
                        && item.live.is_none()
                        && !self.record.succeeded.contains(item.id());
                    item.retry = item.retry.filter(|_| item.problem.is_none());
                    (item.problem, item.listed_as, item.todo) = (None, None, ItemAction::Nothing);
                    item.verdict = Some(match waits {
                        true => Availability::NotYet("the hook waits for its turn".to_owned()),
                        false => Availability::Available,
                    });
                }
            }
            items.push(item);
        }
        items.sort_by_key(|item| item.ordinal);
        if let Some(obstacle) = self.obstacle.filter(|_| is_pre) {
            mark_waiting_for_hook(items, &obstacle);
        }
    }
}

/// Reports the objects that wait for a pre hook. At least one does, or the version would count as applied.
fn mark_waiting_for_hook(items: &mut [SyncItem<'_>], obstacle: &HookBlocker) {
    let is_due = |item: &SyncItem<'_>| matches!(item.todo, ItemAction::Apply(_));
    let is_unnoticed = !items.iter().any(|it| it.problem.is_some() || is_due(it));
    for (at, item) in items.iter_mut().enumerate() {
        if is_due(item) || is_unnoticed && at == 0 {
            let message = format!("it waits for the hook {}", obstacle.id);
            item.skip_with_problem(ManifestReason::PreparingToProcess, message, item.retry);
        }
    }
}
