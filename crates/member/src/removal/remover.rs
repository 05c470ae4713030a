//! Removes placed objects, stage by stage ([`super::order`]), and sums up what the removal waits for.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::time::Duration;

use futures::FutureExt;
use kube::core::DynamicObject;
use windlass_api::conditions::ManifestReason;
use windlass_api::work::{AppliedResourceMeta, RemovalMode};
use windlass_cluster::{ApiError, clock};
use windlass_objects::deletion::{Hold, contains, is_container, is_crd};
use windlass_objects::hooks::late::LateHooks;
use windlass_objects::manifest::{ManifestId, Problem};
use windlass_objects::sync::{Report, State};

use crate::client::connection::MemberApiConnection;
use crate::client::survey::DeletionSurvey;
use crate::client::works::AppliedWorkStore;
use crate::removal::examiner::{DeletionExaminer, RemovalCandidate};
use crate::removal::operators::{OperatorCandidate, custom_group, operator_objects};
use crate::removal::order::{
    ObjectsWithFinalizers, RemovalBarrier, RemovalStage, has_controller_finalizer,
};
use crate::removal::ownership_transfer::{InventoryObject, OwnershipTransferrer};
use crate::removal::settle::StageRemover;
pub(crate) use crate::removal::task::{NewVersionState, RemovalIntent, RemovalTask};
use crate::removal::task::{ObjectRemovalState, ObjectRemovalStates, SOON, WAIT};
use crate::rules::inventory::id_of;
use crate::rules::marks::is_ours;
use crate::rules::removal_delay::{DependencyNeed, RemovalDelay, RemovalWaitReason};
use crate::watch::memory::Memory;
use crate::watch::placed::Wake;

/// Retry delay for an object that a later version contains. Usually that version arrives first.
const LATER: Duration = Duration::from_secs(60);

/// The order to take a placement from a cluster. Objects that another placement wants are handed over.
#[derive(Debug)]
pub struct Removal {
    /// Name of the Work ([`crate::Member::work_name`]).
    pub work_name: String,
    /// If it is known, the objects of another placement with the same name are not deleted.
    pub placement_uid: Option<String>,
    pub mode: RemovalMode,
    /// The cluster itself leaves, so [`crate::Member::kept`] must check the released objects.
    pub is_cluster_leaving: bool,
    /// A user has told the removal to run no hooks.
    pub skips_delete_hooks: bool,
    /// A command has listed the placement's data for deletion, also what it has left earlier.
    pub deletes_data: bool,
    /// The `pre-delete` hooks of a deleted Addon, if the cluster's version lacks them.
    pub late_hooks: Option<LateHooks>,
}

/// Whether a removal that waits makes progress.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Progress {
    /// The requests were sent, and nothing blocks them.
    #[default]
    Routine,
    /// The removal is blocked, and a user may have to act.
    Blocked,
}

impl Progress {
    /// The report on a removal that waits for these things.
    pub(crate) fn report(self, waits: Vec<String>, retry: Option<Duration>) -> Report {
        let state = match self {
            Self::Routine => State::Removing(waits),
            Self::Blocked => State::Blocked(waits),
        };
        Report::new(state, retry)
    }
}

/// The report on a sync that a failed request has ended.
#[must_use]
pub fn failure_report(error: &ApiError) -> Report {
    let state = match error {
        ApiError::Rejected(why) => State::Rejected(why.clone()),
        error => State::Unreachable(error.message().to_owned()),
    };
    Report::new(state, error.retry_after())
}

/// The progress of removing some objects.
#[derive(Default)]
pub(crate) struct RemovalProgress {
    /// Objects that were deleted or orphaned.
    pub gone: Vec<ManifestId>,
    /// What the removal waits for, sorted.
    pub waits: Vec<String>,
    /// Whether the removal makes progress or is blocked.
    pub progress: Progress,
    /// The objects whose removal is stuck, with the reasons.
    pub stuck: Vec<(ManifestId, String)>,
    /// When to retry even if nothing changes.
    pub retry: Option<Duration>,
    /// The error of a request that the cluster has failed to answer.
    pub error: Option<String>,
    /// Objects that stay without an owner, with their UIDs.
    pub kept: Vec<(ManifestId, String)>,
    /// How many of the kept objects had the hub's marks.
    pub released: usize,
    /// Objects that stay for a successor, and are not released yet.
    pub left: Vec<ManifestId>,
    /// The API groups whose operators stay with the left objects.
    operated: BTreeSet<String>,
    waits_for_placement: bool,
    /// Whether an object could not be decided, so that `waits_for_placement` is unknown.
    is_incomplete: bool,
}

impl RemovalProgress {
    /// The result if nothing could be decided.
    pub(crate) fn undecided() -> Self {
        Self {
            is_incomplete: true,
            ..Self::default()
        }
    }

    /// The result if the cluster has failed to answer a request.
    pub(crate) fn failed(error: &ApiError, retry: Duration) -> Self {
        Self {
            waits: vec![error.message().to_owned()],
            error: Some(error.message().to_owned()),
            retry: Some(error.retry_after().unwrap_or(retry)),
            ..Self::undecided()
        }
    }

    /// Whether the removal waits for another placement's objects; none if that is unknown.
    pub(crate) fn waits_for_placement(&self) -> Option<bool> {
        (!self.is_incomplete).then_some(self.waits_for_placement)
    }

    fn record_wait(&mut self, what: String, retry: Option<Duration>, progress: Progress) {
        self.waits.push(what);
        if progress == Progress::Blocked {
            self.progress = progress;
        }
        self.retry = self.retry.into_iter().chain(retry).min();
    }
}

/// The object of an entry, or its state if there is nothing to decide now.
type EntryReadResult<'a> = Result<Result<InventoryObject<'a>, ObjectRemovalState>, ApiError>;

/// One step of a removal, while it runs.
struct StepInProgress<'a> {
    task: RemovalTask<'a>,
    survey: DeletionSurvey<'a>,
    barrier: RemovalBarrier,
    removed: RemovalProgress,
    /// Objects that were read before their stage.
    read: HashMap<ManifestId, EntryReadResult<'a>>,
    /// The operators of the left objects, and what they need.
    operators: HashSet<ManifestId>,
}

/// Carries out the verdicts about objects that a placement no longer wants.
#[derive(Clone, Copy)]
pub(crate) struct Remover<'a> {
    pub connection: &'a MemberApiConnection,
    pub works: &'a AppliedWorkStore,
    pub memory: &'a Memory,
    pub wake: &'a Wake,
}

impl Remover<'_> {
    /// Deletes, orphans or hands over the objects of some entries.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub(crate) async fn remove_entries(
        &self,
        entries: &[AppliedResourceMeta],
        task: RemovalTask<'_>,
    ) -> Result<RemovalProgress, ApiError> {
        let ids: Vec<ManifestId> = entries.iter().map(id_of).collect();
        let mut step = StepInProgress {
            task,
            survey: DeletionSurvey::new(self.connection),
            barrier: RemovalBarrier::new(&ids, task.intent.max_need()),
            removed: RemovalProgress::default(),
            read: HashMap::new(),
            operators: HashSet::new(),
        };
        let is_early = |entry: &&_| RemovalStage::of_kind(&id_of(entry)) < RemovalStage::Finalized;
        let (early, late): (Vec<_>, Vec<_>) = entries.iter().partition(is_early);
        let (definitions, resources) = early.into_iter().partition(|it| is_crd(&id_of(it)));
        let by_kind = ObjectsWithFinalizers::default();
        self.run_stages(&mut step, resources, &by_kind).await?;
        Box::pin(self.find_operators(&mut step, entries)).await?;
        self.run_stages(&mut step, definitions, &by_kind).await?;
        Box::pin(self.find_operators(&mut step, entries)).await?;
        if step.barrier.depends_on_finalizers() {
            step.read = self.read_all(&late, task).await.into_iter().collect();
        }
        let finalized = step.read.iter().filter(|(_, read)| match read {
            Ok(Ok(object)) => has_controller_finalizer(&object.live),
            Ok(Err(ObjectRemovalState::BackingOff(_, delay, _))) => delay.is_finalized,
            // An object that can't be read may have a finalizer.
            Err(_) => true,
            Ok(Err(_)) => false,
        });
        let finalized =
            ObjectsWithFinalizers::new(finalized.map(|(id, _)| id.clone()).collect(), &ids);
        self.run_stages(&mut step, late, &finalized).await?;
        step.removed.waits.sort();
        step.removed.stuck.sort();
        Ok(step.removed)
    }

    async fn run_stages<'a>(
        &self,
        step: &mut StepInProgress<'a>,
        entries: Vec<&'a AppliedResourceMeta>,
        finalized: &ObjectsWithFinalizers,
    ) -> Result<(), ApiError> {
        let mut stages: BTreeMap<RemovalStage, Vec<&AppliedResourceMeta>> = BTreeMap::new();
        for entry in entries {
            let stage = finalized.stage(&id_of(entry));
            stages.entry(stage).or_default().push(entry);
        }
        for (stage, batch) in stages {
            for (id, state) in Box::pin(self.run_stage(step, batch)).await {
                let need = self.record_object_state(step, id, stage, state)?;
                step.barrier.record_need(stage, need);
            }
        }
        Ok(())
    }

    async fn run_stage<'a>(
        &self,
        step: &mut StepInProgress<'a>,
        batch: Vec<&'a AppliedResourceMeta>,
    ) -> ObjectRemovalStates {
        let (barrier, removed) = (&step.barrier, &step.removed);
        let has_dependents = |id: &ManifestId| {
            barrier.blocks_removal(id) || !removed.waits.is_empty() && is_container(id)
        };
        let batch = entries_to_read(batch, has_dependents, step.task.intent).await;
        let is_read = |entry: &&_| step.read.contains_key(&id_of(entry));
        let (known, unread): (Vec<_>, Vec<_>) = batch.into_iter().partition(is_read);
        let mut reads = self.read_all(&unread, step.task).await;
        reads.extend(
            known
                .into_iter()
                .filter_map(|entry| step.read.remove_entry(&id_of(entry))),
        );
        let (mut found, mut states) = (Vec::new(), Vec::new());
        for (id, read) in reads {
            match read {
                Ok(Ok(object)) => {
                    let is_inside = |inner| contains(&id, &object.live.data, inner);
                    found.push(RemovalCandidate {
                        has_dependents: has_dependents(&id),
                        serves_left: is_container(&id) && removed.left.iter().any(is_inside)
                            || step.operators.contains(&id),
                        object,
                        id,
                    });
                }
                Ok(Err(state)) => states.push((id, Ok(state))),
                Err(error) => states.push((id, Err(error))),
            }
        }
        let settler = StageRemover {
            hand_over: OwnershipTransferrer {
                connection: self.connection,
                works: self.works,
                memory: self.memory,
                wake: self.wake,
            },
            examiner: DeletionExaminer {
                survey: &step.survey,
                task: step.task,
            },
            barrier,
        };
        settler.process_all(found, states).await
    }

    /// Records the state of an object, and returns what it still needs.
    fn record_object_state(
        &self,
        step: &mut StepInProgress<'_>,
        id: ManifestId,
        stage: RemovalStage,
        state: Result<ObjectRemovalState, ApiError>,
    ) -> Result<DependencyNeed, ApiError> {
        let removed = &mut step.removed;
        let state = match state {
            Ok(state) => state,
            Err(error) if error.is_outage() => return Err(error),
            Err(error) => {
                self.memory.is_stuck(&id, true, clock::monotonic());
                // A webhook that rejects the deletion must still be able to go.
                let mut delay = RemovalDelay::of(DependencyNeed::Workloads);
                delay.is_finalized =
                    !matches!(stage, RemovalStage::Rest(_) | RemovalStage::Webhooks);
                ObjectRemovalState::Blocked(
                    format!("{id} can't be deleted: {}", error.message()),
                    delay,
                )
            }
        };
        Ok(match state {
            ObjectRemovalState::Gone => {
                self.memory.erase(&id);
                removed.gone.push(id);
                DependencyNeed::Nothing
            }
            ObjectRemovalState::Kept { uid, changed } => {
                self.memory.erase(&id);
                removed.released += usize::from(changed);
                removed.kept.push((id.clone(), uid));
                removed.gone.push(id);
                DependencyNeed::Nothing
            }
            ObjectRemovalState::Deleting(finalizers, need) => {
                self.record_deleting(removed, id, &finalizers);
                // Whatever keeps a custom resource or a webhook, what serves it must stay.
                match stage {
                    RemovalStage::Resources
                    | RemovalStage::Definitions
                    | RemovalStage::Webhooks => DependencyNeed::Everything,
                    _ => need,
                }
            }
            ObjectRemovalState::Busy(what) => {
                self.record_if_stuck(removed, id, &what, false);
                removed.record_wait(what, Some(SOON), Progress::Routine);
                DependencyNeed::Everything
            }
            ObjectRemovalState::Blocked(what, delay) => {
                let left = self.back_off(&id, &what, delay, step.task);
                self.record_blocked(removed, id, what, delay, left)
            }
            ObjectRemovalState::BackingOff(what, delay, left) => {
                self.record_blocked(removed, id, what, delay, left)
            }
            ObjectRemovalState::Held(hold) => self.record_held(removed, id, &hold),
            ObjectRemovalState::Left { needs_operator } => {
                let group = custom_group(&id).filter(|_| needs_operator);
                removed.operated.extend(group.map(str::to_owned));
                removed.left.push(id);
                DependencyNeed::Nothing
            }
            ObjectRemovalState::Skipped => DependencyNeed::Nothing,
            ObjectRemovalState::Unassessed => {
                let what = format!("{id}, which stays until the hub confirms its removal");
                removed.record_wait(what, None, Progress::Routine);
                removed.is_incomplete = true;
                DependencyNeed::Everything
            }
        })
    }

    fn record_deleting(&self, removed: &mut RemovalProgress, id: ManifestId, finalizers: &str) {
        let progress = match finalizers.is_empty() {
            true => Progress::Routine,
            false => Progress::Blocked,
        };
        removed.record_wait(format!("{id} to be gone{finalizers}"), Some(WAIT), progress);
        let why = format!("{id} is still being deleted{finalizers}");
        self.record_if_stuck(removed, id, &why, false);
    }

    fn record_blocked(
        &self,
        removed: &mut RemovalProgress,
        id: ManifestId,
        what: String,
        delay: RemovalDelay,
        left: Duration,
    ) -> DependencyNeed {
        removed.waits_for_placement |= delay.waits_for == RemovalWaitReason::Placement;
        self.record_if_stuck(removed, id, &what, false);
        removed.record_wait(what, Some(left), Progress::Blocked);
        delay.need
    }

    fn record_held(
        &self,
        removed: &mut RemovalProgress,
        id: ManifestId,
        hold: &Hold,
    ) -> DependencyNeed {
        let what = hold.explain(&id);
        let is_lasting = *hold == Hold::Protected;
        let advice = match hold {
            Hold::NotAvailable => {
                "; if it is in their way, delete it on the cluster, with any data in it"
            }
            _ => "",
        };
        self.record_if_stuck(removed, id, &format!("{what}{advice}"), is_lasting);
        let retry = (*hold == Hold::Wanted).then_some(LATER);
        removed.record_wait(what, retry, Progress::Blocked);
        match hold {
            // Later objects have their own rules for these, and some of them must be able to go.
            Hold::NotAvailable | Hold::Dependents => DependencyNeed::Nothing,
            _ => DependencyNeed::Everything,
        }
    }

    fn record_if_stuck(
        &self,
        removed: &mut RemovalProgress,
        id: ManifestId,
        why: &str,
        is_lasting: bool,
    ) {
        if self.memory.is_stuck(&id, is_lasting, clock::monotonic()) {
            removed.stuck.push((id, why.to_owned()));
        }
    }

    /// Records that an object can't be removed now. Returns the delay before the next attempt.
    fn back_off(
        &self,
        id: &ManifestId,
        why: &str,
        delay: RemovalDelay,
        task: RemovalTask<'_>,
    ) -> Duration {
        let problem = Problem {
            reason: ManifestReason::Failed,
            message: why.to_owned(),
        };
        let (work, now) = (task.work_name(), clock::monotonic());
        let left = self
            .memory
            .failed(work, id, task.about, &problem, None, now);
        self.memory.record_removal_delay(work, id, delay);
        left
    }

    /// Finds the operators of the objects that the last stages have left.
    async fn find_operators(
        &self,
        step: &mut StepInProgress<'_>,
        entries: &[AppliedResourceMeta],
    ) -> Result<(), ApiError> {
        let groups = std::mem::take(&mut step.removed.operated);
        if groups.is_empty() || !step.barrier.may_have_operator() {
            return Ok(());
        }
        let mut candidates = Vec::new();
        for entry in entries {
            let id = id_of(entry);
            if OperatorCandidate::is_relevant(&id)
                && let Some((_, live)) = self.connection.read_entry_object(entry).await?
            {
                candidates.push(OperatorCandidate {
                    id,
                    object: live.data,
                });
            }
        }
        let ids = Vec::from_iter(entries.iter().map(id_of));
        let mut needed = operator_objects(&groups, &candidates, &ids);
        let is_defined =
            |id: &ManifestId| is_crd(id) && custom_group(id).is_some_and(|it| groups.contains(it));
        // An app with the definition has the operator, too. If no role tells which workload that is, any may be.
        if needed.is_empty()
            && matches!(step.task.intent, RemovalIntent::Removed(_))
            && ids.iter().any(is_defined)
        {
            needed.extend(ids);
        }
        step.operators.extend(needed);
        Ok(())
    }

    async fn read_all<'a>(
        &self,
        entries: &[&'a AppliedResourceMeta],
        task: RemovalTask<'_>,
    ) -> Vec<(ManifestId, EntryReadResult<'a>)> {
        let reads = entries
            .iter()
            .map(|entry| self.read_entry(entry, task).boxed());
        let reads = self.connection.send_concurrently(reads.collect()).await;
        entries.iter().map(|it| id_of(it)).zip(reads).collect()
    }

    /// Whether the object that has an entry's name is the one that the AppliedWork placed.
    pub(crate) fn is_placed_object(
        &self,
        entry: &AppliedResourceMeta,
        live: &DynamicObject,
        task: RemovalTask<'_>,
    ) -> bool {
        let is_work = |name: &str, uid: &str| self.works.may_have_uid(name, uid);
        is_ours(live, task.work_uid(), entry.uid.as_deref(), is_work)
    }

    async fn read_entry<'a>(
        &self,
        entry: &'a AppliedResourceMeta,
        task: RemovalTask<'_>,
    ) -> EntryReadResult<'a> {
        let (id, work) = (id_of(entry), task.work_name());
        if let Some((problem, left)) = self.memory.held(work, &id, task.about, clock::monotonic()) {
            let delay = self.memory.removal_delay(work, &id);
            return Ok(Err(ObjectRemovalState::BackingOff(
                problem.message,
                delay,
                left,
            )));
        }
        let found = self.connection.read_entry_object(entry).await?;
        let found = found.filter(|(_, live)| self.is_placed_object(entry, live, task));
        let found = found.map(|(kind, live)| InventoryObject { entry, kind, live });
        Ok(found.ok_or(ObjectRemovalState::Gone))
    }
}

/// Skips the entries that must wait anyway, because other objects depend on them and no placement wants them. Pruning
/// skips none, because it reports on each dropped object.
async fn entries_to_read<'a>(
    batch: Vec<&'a AppliedResourceMeta>,
    has_dependents: impl Fn(&ManifestId) -> bool,
    intent: RemovalIntent<'_>,
) -> Vec<&'a AppliedResourceMeta> {
    let RemovalIntent::Removed(wants) = intent else {
        return batch;
    };
    let (waiting, mut free): (Vec<_>, Vec<_>) = batch
        .into_iter()
        .partition(|entry| has_dependents(&id_of(entry)));
    if !waiting.is_empty() {
        let ids: Vec<ManifestId> = waiting.iter().map(|entry| id_of(entry)).collect();
        let assessed = waiting.into_iter().zip(wants.assess(&ids).await);
        free.extend(
            assessed.filter_map(|(entry, assessment)| assessment.is_wanted().then_some(entry)),
        );
    }
    free
}
