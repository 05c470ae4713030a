//! Applies the objects that need it, wave by wave.

use std::borrow::Cow;
use std::sync::Arc;

use futures::FutureExt;
use kube::core::DynamicObject;
use windlass_cluster::{ApiError, clock};
use windlass_objects::chart_crds::may_be_minimum;
use windlass_objects::deletion::is_crd;
use windlass_objects::immutable::{RecreateOption, add_immutable_field_advice};
use windlass_objects::manifest::ManifestId;

use crate::client::applier::{Application, Refusal, quotes_a_secret};
use crate::client::connection::MemberApiConnection;
use crate::rules::completed::record_applied_values;
use crate::rules::daemon_sets;
use crate::rules::field_path::FieldSelection;
use crate::rules::filled::omit_cluster_filled_fields;
use crate::rules::marks::{is_written_by_others, prepared, state_of};
use crate::rules::waves::wave;
use crate::sync::facts::SyncContext;
use crate::sync::item::{COMPARE_INTERVAL, ItemAction, SyncItem};
use crate::sync::new_namespaces::{SyncInterruption, UNUSED_VERSION, retract_namespace_assumption};
use crate::sync::overwrite::overwrite;
use crate::sync::recreate::{ApplyFailure, RejectedUpdate};
use crate::sync::restarts::hold_restarts;
use crate::sync::update::{PendingUpdate, malformed_metadata_error};
use crate::watch::placed::trim_crd;
use crate::watch::watchers::Watchers;

/// The result of an apply.
struct ApplyResponse {
    /// The stored object. A definition has no schemas, unless a health rule needs them.
    live: DynamicObject,
    has_other_writers: bool,
}

/// Applies the objects of one sync.
pub(crate) struct WaveApplier<'a> {
    pub connection: &'a MemberApiConnection,
    pub watchers: &'a Watchers,
    pub facts: &'a SyncContext,
}

impl WaveApplier<'_> {
    /// Applies the objects that need it. If one fails, the others are still applied, unless they use its values.
    ///
    /// # Errors
    /// The cluster no longer accepts the credentials, or did not create a Namespace that was presumed to be new.
    pub(super) async fn run(&self, items: &mut [SyncItem<'_>]) -> Result<(), SyncInterruption> {
        let is_due = |item: &SyncItem<'_>| matches!(item.todo, ItemAction::Apply(_));
        let mut waves: Vec<u16> = items
            .iter()
            .filter(|item| is_due(item))
            .map(|item| wave(item.id()))
            .collect();
        waves.sort_unstable();
        waves.dedup();
        for number in waves {
            hold_restarts(items, |item| wave(item.id()) == number);
            let batch: Vec<&mut SyncItem<'_>> = items
                .iter_mut()
                .filter(|item| is_due(item) && wave(item.id()) == number)
                .collect();
            let requests = batch.iter().map(|item| self.apply_and_trim(item).boxed());
            let answers = self.connection.send_concurrently(requests.collect()).await;
            for (item, answer) in batch.into_iter().zip(answers) {
                self.record_apply_result(item, answer)?;
            }
        }
        Ok(())
    }

    fn record_apply_result(
        &self,
        item: &mut SyncItem<'_>,
        answer: Result<ApplyResponse, ApplyFailure>,
    ) -> Result<(), SyncInterruption> {
        let ItemAction::Apply(basis) = std::mem::replace(&mut item.todo, ItemAction::Nothing)
        else {
            return Ok(());
        };
        match answer {
            Ok(ApplyResponse {
                live,
                has_other_writers,
            }) => {
                let before = item.live.as_deref().map(state_of);
                let changed = before.as_ref() != Some(&state_of(&live));
                let (memory, now) = (&self.watchers.memory, clock::monotonic());
                let (state, put_back) = (item.state_fingerprint(&live), basis.put_back && changed);
                memory.applied(self.facts.work_name(), item.id(), state, put_back, now);
                memory.reverts.record_apply(item.id(), now);
                item.met = basis.absent && has_other_writers;
                item.applied = true;
                item.comparison = None;
                item.took_fields = basis.takes_fields;
                item.live = Some(Arc::new(live.clone()));
                if let Some(kind) = &item.kind {
                    self.watchers.placed.observe(kind, live);
                }
                Ok(())
            }
            Err(_) if basis.is_presumed => {
                Err(retract_namespace_assumption(&self.watchers.memory, item))
            }
            Err(ApplyFailure {
                refusal: Refusal::Raced,
                ..
            }) => {
                item.mark_waiting(
                    "the object has changed or is being replaced on the cluster; the hub will retry".to_owned(),
                );
                Ok(())
            }
            Err(ApplyFailure {
                refusal: Refusal::Answer(error),
                recreation,
            }) => {
                if is_unknown_kind(&error) {
                    self.connection.discovery.invalidate();
                }
                let message = explain_with_recreate_hint(item.id(), &error, recreation);
                Ok(item.fail_write(&self.watchers.memory, self.facts, error, message)?)
            }
        }
    }

    /// Drops the schemas of a definition at once. They are large, and each answer stays in memory until the sync ends.
    async fn apply_and_trim(&self, item: &SyncItem<'_>) -> Result<ApplyResponse, ApplyFailure> {
        let mut live = self.apply(item).await?;
        let has_other_writers = is_written_by_others(&live);
        let placed = &self.watchers.placed;
        if is_crd(item.id()) && !placed.needs_schema(self.facts.work_name(), item.id()) {
            trim_crd(&mut live);
        }
        Ok(ApplyResponse {
            live,
            has_other_writers,
        })
    }

    async fn apply(&self, item: &SyncItem<'_>) -> Result<DynamicObject, ApplyFailure> {
        let (Some(kind), ItemAction::Apply(basis)) =
            (item.kind.as_ref().map(|kind| &kind.resource), &item.todo)
        else {
            return Err(Refusal::Raced.into());
        };
        let (id, force, work) = (
            item.id(),
            self.facts.forces_field_ownership(),
            &self.facts.work,
        );
        let Some(live) = item.live.as_deref().filter(|_| !basis.absent) else {
            let manifest = omit_cluster_filled_fields(
                item.effective_manifest(),
                None,
                FieldSelection::InManifest,
            );
            let mut object = prepared(&manifest, work).ok_or_else(malformed_metadata_error)?;
            record_applied_values(item.effective_manifest(), &mut object, None);
            let must_be_new = basis.is_presumed || self.must_not_meet_other(item);
            object.metadata.resource_version = must_be_new.then(|| UNUSED_VERSION.to_owned());
            let application = Application {
                kind,
                id,
                object: &object,
                live: item.live.as_deref(),
                migration: basis.migration.as_ref(),
                force,
            };
            return Ok(retry_if_modified(
                overwrite(self.connection, item, &application).await,
            )?);
        };
        let mut update = PendingUpdate {
            writer: &self.connection.writer,
            kind,
            item,
            work,
            live: Cow::Borrowed(live),
            migration: basis.migration.as_ref(),
            is_disowned: basis.disowned,
        };
        let object = &update.prepare().await?;
        let application = &Application {
            kind,
            id,
            object,
            live: Some(&update.live),
            migration: update.migration,
            force,
        };
        let answer = match update.check_dropped_fields(object).await {
            Ok(()) => overwrite(self.connection, item, application).await,
            Err(error) => Err(error.into()),
        };
        match retry_if_modified(answer) {
            Err(Refusal::Answer(ApiError::Rejected(why))) => {
                let rejected = RejectedUpdate {
                    connection: self.connection,
                    facts: self.facts,
                    item,
                    application,
                    live: &update.live,
                };
                Err(Box::pin(rejected.try_delete_to_recreate(why)).await?)
            }
            answer => Ok(answer?),
        }
    }

    /// Whether an apply must fail if somebody has created the object since it was read. Two Addons often bring different
    /// forms of a CRD to a new cluster at once. A retry is unconditional, in case the server refuses [`UNUSED_VERSION`].
    fn must_not_meet_other(&self, item: &SyncItem<'_>) -> bool {
        let (work, attempt) = (self.facts.work_name(), self.facts.attempt_digest());
        may_be_minimum(item.manifest)
            && self.watchers.memory.failure_count(work, item.id(), attempt) == 0
    }

    /// Removes the record of earlier Pods from each DaemonSet that matches nodes again. A failure is retried.
    pub(crate) async fn unmark_daemon_sets(&self, items: &mut [SyncItem<'_>]) {
        for item in items.iter_mut().filter(|item| item.problem.is_none()) {
            let live = item.live.as_deref();
            let patch = live.and_then(|live| daemon_sets::had_pods_removal_patch(item.id(), live));
            let (Some(patch), Some(kind)) = (patch, &item.kind) else {
                continue;
            };
            let writer = &self.connection.writer;
            match writer
                .json_patch_dyn(&kind.resource, item.id(), &patch)
                .await
            {
                Ok(live) => {
                    // The answer may have a newer status, and its event wakes nobody.
                    self.watchers.placed.observe(kind, live.clone());
                    item.live = Some(Arc::new(live));
                }
                Err(_) => item.retry = Some(COMPARE_INTERVAL),
            }
        }
    }
}

/// How API servers report that an object no longer has the resourceVersion in a write.
pub(crate) const MODIFIED: &str = "the object has been modified";

fn retry_if_modified(answer: Result<DynamicObject, Refusal>) -> Result<DynamicObject, Refusal> {
    match answer {
        Err(Refusal::Answer(ApiError::Conflict(why))) if why.contains(MODIFIED) => {
            Err(Refusal::Raced)
        }
        answer => answer,
    }
}

/// Whether the server no longer knows a kind that it knew before.
fn is_unknown_kind(error: &ApiError) -> bool {
    matches!(error, ApiError::NotFound(message) if message.contains("could not find the requested resource"))
}

/// The server's message with the next step, and without secret values.
pub(crate) fn explain_apply_error(id: &ManifestId, error: &ApiError) -> String {
    explain_with_recreate_hint(id, error, RecreateOption::NeedsAnnotation)
}

fn explain_with_recreate_hint(
    id: &ManifestId,
    error: &ApiError,
    recreation: RecreateOption,
) -> String {
    let message = error.message();
    if quotes_a_secret(id, message) {
        return "the manifest does not match the schema of a Secret; its values must be base64-encoded strings".to_owned();
    }
    match error {
        ApiError::NotFound(_) if id.namespace.is_some() && message.starts_with("namespaces ") => {
            format!("{message} on this cluster; place the Namespace too, or create it there")
        }
        ApiError::Conflict(_) => {
            format!(
                "{message}; set serverSideApplyConfig.force to take over the fields, or remove them from the \
                 manifest"
            )
        }
        _ => add_immutable_field_advice(id, message, "the hub", recreation),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::id_for;

    fn id(kind: &str) -> ManifestId {
        ManifestId {
            namespace: Some("n".into()),
            ..id_for("v1", kind)
        }
    }

    #[test]
    fn apply_errors_give_advice_and_omit_secret_values() {
        let typed = "failed to create typed patch object (n/a; /v1, Kind=Secret): .data.k: expected string, got 12345";
        let rows = [
            (
                "ConfigMap",
                ApiError::NotFound("namespaces \"n\" not found".into()),
                "namespaces \"n\" not found on this cluster; place the Namespace too, or create it there",
            ),
            (
                "Secret",
                ApiError::transient(typed),
                "the manifest does not match the schema of a Secret; its values must be base64-encoded strings",
            ),
            (
                "ConfigMap",
                ApiError::Rejected("field is immutable".into()),
                "field is immutable; annotate the placement with windlass.dev/allow-recreate=true \
                 (under Flux: in Git, or with --field-manager=flux-client-side-apply), or delete the object on the cluster",
            ),
        ];
        for (kind, error, expected) in rows {
            assert_eq!(explain_apply_error(&id(kind), &error), expected);
        }
    }
}
