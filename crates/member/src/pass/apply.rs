//! Applies the objects that need it, wave by wave.

use std::borrow::Cow;
use std::sync::Arc;

use futures::FutureExt;
use kube::core::DynamicObject;
use windlass_cluster::{ApiError, clock};
use windlass_render::data::Volumes;
use windlass_render::deletion::{Cause, Permit, Verdict, is_job};
use windlass_render::immutable::{is_immutable, with_advice};
use windlass_render::manifest::ManifestId;

use crate::client::applier::{Application, Refusal, quotes_a_secret};
use crate::client::connection::Connection;
use crate::client::survey::Survey;
use crate::pass::facts::PassFacts;
use crate::pass::item::{Item, Todo};
use crate::pass::overwrite::overwrite;
use crate::rules::field_path::Extent;
use crate::rules::filled::left_to_cluster;
use crate::rules::marks::{is_written_by_others, prepared, probe_name, state_of};
use crate::rules::waves::wave;
use crate::watch::watchers::Watchers;

/// Applies the objects of one pass.
pub(crate) struct WaveApplier<'a> {
    pub connection: &'a Connection,
    pub watchers: &'a Watchers,
    pub facts: &'a PassFacts,
}

impl WaveApplier<'_> {
    /// Applies the objects that need it. If one fails, the others are still applied.
    ///
    /// # Errors
    /// The cluster no longer accepts the credentials.
    pub async fn run(&self, items: &mut [Item<'_>]) -> Result<(), ApiError> {
        let is_due = |item: &Item<'_>| matches!(item.todo, Todo::Apply(_));
        let mut waves: Vec<u16> = items
            .iter()
            .filter(|item| is_due(item))
            .map(|item| wave(item.id()))
            .collect();
        waves.sort_unstable();
        waves.dedup();
        for number in waves {
            let batch: Vec<&mut Item<'_>> = items
                .iter_mut()
                .filter(|item| is_due(item) && wave(item.id()) == number)
                .collect();
            let requests = batch.iter().map(|item| self.apply(item).boxed());
            let answers = self.connection.all(requests.collect()).await;
            for (item, answer) in batch.into_iter().zip(answers) {
                self.settle(item, answer)?;
            }
        }
        Ok(())
    }

    fn settle(
        &self,
        item: &mut Item<'_>,
        answer: Result<DynamicObject, Refusal>,
    ) -> Result<(), ApiError> {
        let Todo::Apply(basis) = std::mem::replace(&mut item.todo, Todo::Nothing) else {
            return Ok(());
        };
        match answer {
            Ok(live) => {
                let before = item.live.as_deref().map(state_of);
                let changed = before.as_ref() != Some(&state_of(&live));
                self.watchers.memory.applied(
                    self.facts.work_name(),
                    item.id(),
                    item.state_of(&live),
                    basis.put_back && changed,
                    clock::monotonic(),
                );
                item.met = basis.absent && is_written_by_others(&live);
                item.applied = true;
                item.comparison = None;
                item.took_fields = basis.takes_fields;
                item.live = Some(Arc::new(live.clone()));
                if let Some(kind) = &item.kind {
                    self.watchers.placed.observe(kind, live);
                }
                Ok(())
            }
            Err(Refusal::Raced) => {
                item.wait(
                    "the object has changed or is being replaced on the cluster; the hub will retry".to_owned(),
                );
                Ok(())
            }
            Err(Refusal::Answer(error)) => {
                if is_unknown_kind(&error) {
                    self.connection.discovery.invalidate();
                }
                let message = explain(item.id(), &error);
                item.fail_write(&self.watchers.memory, self.facts, error, message)
            }
        }
    }

    async fn apply(&self, item: &Item<'_>) -> Result<DynamicObject, Refusal> {
        let (Some(kind), Todo::Apply(basis)) =
            (item.kind.as_ref().map(|kind| &kind.resource), &item.todo)
        else {
            return Err(Refusal::Raced);
        };
        let live = item.live.as_deref().filter(|_| !basis.absent);
        let manifest = live.map_or_else(
            || left_to_cluster(item.wanted(), None, Extent::InManifest),
            |live| item.manifest_for(live),
        );
        let mut object = prepared(&manifest, &self.facts.work)
            .ok_or_else(|| ApiError::Rejected("the manifest's metadata is malformed".to_owned()))?;
        let depends_on_live =
            matches!(manifest, Cow::Owned(_)) || item.opening.manifest().is_some();
        if item.is_conditional || depends_on_live {
            // Make the apply conditional: the object or its ignored fields may have changed since it was read.
            object.metadata.resource_version =
                live.and_then(|live| live.metadata.resource_version.clone());
        }
        let application = Application {
            kind,
            id: item.id(),
            object: &object,
            live: item.live.as_deref(),
            migration: basis.migration.as_ref(),
            force: self.facts.takes_fields(),
        };
        let answer = overwrite(self.connection, item, &application).await;
        match (answer, live) {
            (Err(Refusal::Answer(ApiError::Conflict(why))), _) if why.contains(MODIFIED) => {
                Err(Refusal::Raced)
            }
            (Err(Refusal::Answer(error @ ApiError::Rejected(_))), Some(live))
                if is_immutable(error.message()) =>
            {
                let taken = Survey::new(self.connection).taken(item.id(), live).await?;
                let permit = recreation(item, live, taken.volumes, self.facts).await;
                Err(match (permit, taken.claims.first()) {
                    (Some(permit), _) => self.delete_former(&application, &permit, error).await,
                    (None, Some((claim, _))) => Refusal::Answer(ApiError::Rejected(format!(
                        "{}; deleting it also deletes {claim}, with its data",
                        error.message()
                    ))),
                    (None, None) => Refusal::Answer(error),
                })
            }
            (answer, _) => answer,
        }
    }

    /// Deletes an object so that it can be recreated with a new value in an immutable field. A dry run under another
    /// name first checks that the cluster would accept the new object.
    async fn delete_former(
        &self,
        application: &Application<'_>,
        permit: &Permit,
        refused: ApiError,
    ) -> Refusal {
        let mut probe = application.object.clone();
        probe.metadata.name = Some(probe_name(application.id));
        let writer = &self.connection.writer;
        if writer
            .check_create_dyn(application.kind, &probe)
            .await
            .is_err()
        {
            return Refusal::Answer(refused);
        }
        match writer.delete(application.kind, permit).await {
            Ok(()) => {
                self.facts.demand.deleted(permit);
                // The next pass creates the new object.
                Refusal::Raced
            }
            Err(error) => Refusal::Answer(error),
        }
    }
}

/// The permit to delete an object whose immutable field differs. Somebody must have replaced the hub's object since
/// this one was applied. Jobs have their own rules ([`crate::pass::replace_jobs`]).
async fn recreation(
    item: &Item<'_>,
    live: &DynamicObject,
    volumes: Volumes,
    facts: &PassFacts,
) -> Option<Permit> {
    let (entry, demand) = (facts.inventory.get(item.id())?, &facts.demand);
    let (applied, source) = (entry.source_uid.as_ref()?, item.manifest.source.as_ref()?);
    let is_replaced = !is_job(item.id())
        && entry.uid == live.metadata.uid
        && *applied != source.uid
        && demand.is_replaced(item.id(), applied).await;
    let cause = is_replaced.then_some(Cause::Replaced);
    match item.replacement_verdict(live, facts, cause, volumes, false) {
        Verdict::Delete(permit) => Some(permit),
        _ => None,
    }
}

/// How API servers report that an object no longer has the resourceVersion in a write.
pub(crate) const MODIFIED: &str = "the object has been modified";

/// Whether the server no longer knows a kind that it knew before.
fn is_unknown_kind(error: &ApiError) -> bool {
    matches!(error, ApiError::NotFound(message) if message.contains("could not find the requested resource"))
}

/// The server's message with the next step, and without secret values.
pub(crate) fn explain(id: &ManifestId, error: &ApiError) -> String {
    let message = error.message();
    if quotes_a_secret(id, message) {
        return "the manifest does not match the schema of a Secret; its values must be base64-encoded strings".to_owned();
    }
    match (error, &id.namespace) {
        (ApiError::NotFound(_), Some(namespace)) if message.starts_with("namespaces ") => {
            format!(
                "namespace {namespace} does not exist on this cluster; place it too, or create it there"
            )
        }
        (ApiError::Conflict(_), _) => {
            format!(
                "{message}; set serverSideApplyConfig.force to take over the fields, or remove them from the \
                 manifest"
            )
        }
        _ => with_advice(id, message, "the hub"),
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
                "namespace n does not exist on this cluster; place it too, or create it there",
            ),
            (
                "Secret",
                ApiError::transient(typed),
                "the manifest does not match the schema of a Secret; its values must be base64-encoded strings",
            ),
            (
                "ConfigMap",
                ApiError::Rejected("field is immutable".into()),
                "field is immutable; delete the object on the cluster, and the hub will recreate it",
            ),
        ];
        for (kind, error, expected) in rows {
            assert_eq!(explain(&id(kind), &error), expected);
        }
    }
}
