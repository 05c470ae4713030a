//! Runs one Job or Pod as a hook, and deletes hooks. The first matching row counts:
//!
//! | the object of that name | what happens |
//! |---|---|
//! | doesn't exist | it is recorded, and then created |
//! | is being deleted | the hook waits |
//! | was created for this phase of this event | its state is the hook's |
//! | is neither the placement's nor a hook, or has another owner | the hook fails, and the object stays |
//! | still runs | the hook waits |
//! | any other | it is deleted, and the next sync creates the hook |

use std::sync::Arc;
use std::time::Duration;

use kube::core::DynamicObject;
use windlass_api::cause::Cause as Trouble;
use windlass_api::conditions::ManifestReason::{ManifestApplyFailed, PreparingToProcess};
use windlass_api::gitops::objects::ARGO_CD_HOOK;
use windlass_api::hooks::HELM_HOOK;
use windlass_api::placement::WhenToTakeOver;
use windlass_api::registry::keys;
use windlass_api::work::Origin;
use windlass_cluster::discovery::KnownKind;
use windlass_cluster::{ApiError, Propagation, clock};
use windlass_objects::availability::{Availability, assess};
use windlass_objects::cause::Diagnosis;
use windlass_objects::deletion::facts::{OwnerFacts, SurveyFacts};
use windlass_objects::deletion::{Cause, Hold, Verdict};
use windlass_objects::fields::annotate;
use windlass_objects::hooks::record::HookRecord;
use windlass_objects::hooks::{HookEvent, State, is_runnable_kind, is_unstarted_pod};
use windlass_objects::manifest::ManifestId;

use crate::client::applier::{Application, Refusal};
use crate::client::connection::MemberApiConnection;
use crate::client::survey::DeletionSurvey;
use crate::client::works::AppliedWorkStore;
use crate::rules::marks::{annotation, co_owner, finalizers, is_going, prepared};
use crate::rules::takeover::dead_owners;
use crate::sync::apply::explain_apply_error;
use crate::sync::deletion::SyncDeletion;
use crate::sync::facts::SyncContext;
use crate::sync::item::{ItemAction, PreApplyState, SyncItem};
use crate::sync::record::write_ahead_of_hooks;
use crate::watch::watchers::Watchers;

/// When to look again at an object that no watch reports.
pub(crate) const POLL: Duration = Duration::from_secs(5);

/// An object on the cluster.
#[derive(Clone, Copy)]
pub(crate) struct LiveHook<'a> {
    pub kind: &'a KnownKind,
    pub id: &'a ManifestId,
    pub live: &'a DynamicObject,
}

pub(crate) struct HookObjects<'a> {
    pub connection: &'a MemberApiConnection,
    pub works: &'a AppliedWorkStore,
    pub watchers: &'a Watchers,
}

impl HookObjects<'_> {
    /// The object, from the cache if it is there.
    pub(super) async fn read(
        &self,
        kind: &KnownKind,
        id: &ManifestId,
    ) -> Result<Option<Arc<DynamicObject>>, ApiError> {
        match self.watchers.placed.get(kind, id) {
            Some(live) => Ok(Some(live)),
            None => Ok(self
                .connection
                .writer
                .get_dyn(&kind.resource, id)
                .await?
                .map(Arc::new)),
        }
    }

    /// Takes the next step by the module's table. The hook has succeeded if its item has no problem afterwards.
    ///
    /// # Errors
    /// The cluster did not answer, or its AppliedWork has changed.
    pub(super) async fn run(
        &self,
        item: &mut SyncItem<'_>,
        record: &mut HookRecord,
        facts: &mut SyncContext,
    ) -> Result<(), ApiError> {
        let Some(kind) = item.kind.clone() else {
            return Ok(());
        };
        item.live = match facts.cached_object(&self.watchers.placed, &kind, item.id()) {
            None => self.read(&kind, item.id()).await?,
            cached => cached,
        };
        if item.live.is_none() {
            self.create(item, &kind, record, facts).await?;
        }
        let Some(live) = item.live.clone() else {
            return Ok(());
        };
        let is_current = facts.owns(item.id(), &live)
            && annotation(&live, keys::HOOK_RUN) == Some(&record.phase_annotation());
        let poll = (!self.watchers.placed.is_watched(&kind)).then_some(POLL);
        match State::of(item.id(), &live) {
            State::Succeeded if is_current => record.succeeded.push(item.id().clone()),
            _ if is_going(&live) => {
                let why = format!("its earlier run is being deleted{}", finalizers(&live));
                item.skip_with_problem(PreparingToProcess, why, Some(POLL));
            }
            State::Running if is_current => {
                let why = match is_unstarted_pod(item.id(), &live) {
                    true => "it has not started; kubectl describe on the cluster shows why",
                    false => "it has not finished",
                };
                item.skip_with_problem(PreparingToProcess, why.to_owned(), poll);
            }
            State::Failed if is_current => {
                let why = match assess(item.id(), &live) {
                    Availability::Failed(why) => why,
                    _ => "the Pod has failed".to_owned(),
                };
                let advice = match record.event {
                    HookEvent::Delete => "to run it again, delete it on the cluster",
                    _ => "to run it again, delete it on the cluster, or roll out a new version",
                };
                item.skip_with_problem(ManifestApplyFailed, format!("{why}; {advice}"), poll);
            }
            _ => {
                self.delete_conflicting_object(item, &kind, &live, facts)
                    .await?;
            }
        }
        Ok(())
    }

    async fn create(
        &self,
        item: &mut SyncItem<'_>,
        kind: &KnownKind,
        record: &mut HookRecord,
        facts: &mut SyncContext,
    ) -> Result<(), ApiError> {
        let (memory, id) = (&self.watchers.memory, &item.manifest.id);
        if let Some((problem, left)) = memory.held(
            facts.work_name(),
            id,
            facts.attempt_digest(),
            clock::monotonic(),
        ) {
            item.wait_after_failure(problem, left);
            return Ok(());
        }
        item.todo = ItemAction::Apply(PreApplyState {
            absent: true,
            note: Some(Origin::Created),
            ..PreApplyState::default()
        });
        write_ahead_of_hooks(self.works, std::slice::from_ref(item), facts).await?;
        item.todo = ItemAction::Nothing;
        record.started = Some(id.clone());
        self.works.put_hooks(&mut facts.work, record).await?;

        let mut object = item.manifest.object.clone();
        annotate(&mut object, keys::HOOK_RUN, &record.phase_annotation());
        // The cluster would delete the Job before its result is recorded.
        if let Some(spec) = object.get_mut("spec").and_then(|it| it.as_object_mut()) {
            spec.remove("ttlSecondsAfterFinished");
        }
        let Some(object) = prepared(&item.manifest.with_object(object), &facts.work) else {
            item.skip_with_problem(
                ManifestApplyFailed,
                "the manifest's metadata is malformed".to_owned(),
                None,
            );
            return Ok(());
        };
        let application = Application {
            kind: &kind.resource,
            id,
            object: &object,
            live: None,
            migration: None,
            force: true,
        };
        match self.connection.applier.apply(&application).await {
            Ok(live) => {
                tracing::info!(object = %id, "started the {} hook {id}", record.event);
                self.watchers.placed.observe(kind, live.clone());
                item.live = Some(Arc::new(live));
            }
            Err(Refusal::Raced) => {
                item.mark_waiting("the object has changed on the cluster".to_owned());
            }
            Err(Refusal::Answer(error)) => {
                let message = explain_apply_error(id, &error);
                item.fail_write(memory, facts, error, message)?;
            }
        }
        Ok(())
    }

    /// Deletes what has the hook's name. Helm and Argo CD leave their hooks behind, so a takeover finds them.
    async fn delete_conflicting_object(
        &self,
        item: &mut SyncItem<'_>,
        kind: &KnownKind,
        live: &DynamicObject,
        facts: &SyncContext,
    ) -> Result<(), ApiError> {
        let id = &item.manifest.id;
        match self
            .delete_finished_hook(LiveHook { kind, id, live }, facts)
            .await
        {
            Ok(None) => item.mark_waiting("its earlier run is being deleted".to_owned()),
            Ok(Some(Hold::Dependents)) => {
                let why =
                    "its earlier run has not finished; to stop that, delete it on the cluster";
                item.skip_with_problem(PreparingToProcess, why.to_owned(), Some(POLL));
            }
            Ok(Some(hold)) => {
                let whose = match hold {
                    Hold::CoOwned(owner) => format!("belongs to {owner}"),
                    _ => "holds data, or is not an earlier hook that the placement may take over"
                        .to_owned(),
                };
                let why = format!(
                    "an object of that name {whose}; rename the hook, or delete that object on the cluster"
                );
                item.skip_with_problem(ManifestApplyFailed, why, Some(POLL));
            }
            Err(error) => {
                let message = format!("deleting its earlier run failed: {}", error.message());
                item.fail_write(&self.watchers.memory, facts, error, message)?;
            }
        }
        Ok(())
    }

    /// Deletes a hook that has ended. Returns why it stays, if it does.
    pub(crate) async fn delete_finished_hook(
        &self,
        found: LiveHook<'_>,
        facts: &SyncContext,
    ) -> Result<Option<Hold>, ApiError> {
        let LiveHook { kind, id, live } = found;
        let is_hook = [keys::HOOK, HELM_HOOK, ARGO_CD_HOOK]
            .iter()
            .any(|key| annotation(live, key).is_some());
        let may_take_over = facts.apply.when_to_take_over != WhenToTakeOver::Never;
        let is_created = facts.owns(id, live)
            && facts
                .inventory
                .get(id)
                .is_none_or(|it| it.origin != Some(Origin::Adopted));
        let dead = dead_owners(live, |name, uid| self.works.may_have_uid(name, uid));
        let deletion = SyncDeletion {
            id,
            live,
            cause: Cause::HookEnded,
            is_kept_on_hub: false,
            owners: OwnerFacts {
                is_adopted: !(is_created || is_runnable_kind(id) && is_hook && may_take_over),
                is_inherited: false,
                co_owner: co_owner(live, |uid| uid == facts.work_uid || dead.contains(uid)),
            },
            is_running: self.is_hook_running(found, facts),
        };
        let mut verdict = deletion.verdict(facts, SurveyFacts::UNKNOWN);
        if verdict == Verdict::Inspect {
            let taken = DeletionSurvey::new(self.connection)
                .volumes_deleted_with(id, live)
                .await?;
            verdict = deletion.verdict(facts, taken);
        }
        match verdict {
            Verdict::Delete(permit) => {
                self.connection
                    .writer
                    .delete(&kind.resource, &permit, Propagation::Background)
                    .await?;
                Ok(None)
            }
            Verdict::Hold(hold) => Ok(Some(hold)),
            _ => Ok(Some(Hold::Immutable)),
        }
    }

    /// Whether deleting an object would interrupt a hook. A Job whose Pods can't start never ends, and would keep the
    /// version that fixes it from every cluster.
    pub(crate) fn is_hook_running(&self, found: LiveHook<'_>, facts: &SyncContext) -> bool {
        use Trouble::{ClaimNotBound, ConfigMissing, ImagePull, PodRejected, Unschedulable};
        if !is_runnable_kind(found.id) || State::of(found.id, found.live) != State::Running {
            return false;
        }
        if is_unstarted_pod(found.id, found.live) {
            return false;
        }
        let diagnoses = self.watchers.causes.diagnoses(facts.work_name());
        let finding = diagnoses.get(found.id).and_then(Diagnosis::finding);
        let cannot_start = finding.is_some_and(|it| {
            matches!(
                it.cause,
                PodRejected | ClaimNotBound | Unschedulable | ImagePull | ConfigMissing
            )
        });
        !cannot_start || found.live.data["status"]["ready"].as_i64() > Some(0)
    }
}
