//! Finds drift: compares objects on the cluster with their manifests, usually by a dry run of the apply.
//!
//! | comparisonOption | the live object is compared with |
//! |---|---|
//! | PartialComparison | the result of a dry run of the apply, so the cluster's defaults and webhooks don't count |
//! | PartialComparison, if the cluster rejects the dry run | an estimate of that result |
//! | FullComparison | the manifest |
//!
//! A takeover that must keep the object's values always uses the dry run, and ignores what that adds.
//!
//! A result is remembered until the object or the manifest changes.

use std::borrow::Cow;
use std::sync::Arc;

use crate::sync::update::malformed_metadata_error;
use futures::FutureExt;
use kube::core::DynamicObject;
use serde_json::{Value, json};
use windlass_api::conditions::ManifestReason;
use windlass_api::placement::ComparisonOption;
use windlass_cluster::ApiError;
use windlass_cluster::error::is_schema_mismatch;
use windlass_cluster::retry::ConflictRetry;
use windlass_objects::config::set_checksum;
use windlass_objects::differences::{DiffKind, FieldDiffs};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_status::digest::Digest;

use crate::client::applier::{is_conversion_error, is_duplicate_key_error};
use crate::client::connection::MemberApiConnection;
use crate::rules::additions::AddedFields;
use crate::rules::changed_fields::{between, comparable, estimate_apply_result};
use crate::rules::field_path::FieldSelection;
use crate::rules::ignored::REPLICAS;
use crate::rules::marks::{FIELD_MANAGER, Marks, as_json, is_managed_only_by, prepare_for_apply};
use crate::rules::overwritten::overwritten;
use crate::rules::schema::{Schema, has_reliable_generation};
use crate::rules::stamps::{ValueVersions, reset_webhook_stamps};
use crate::sync::apply::{MODIFIED, explain_apply_error};
use crate::sync::autoscalers::list_autoscaler_targets;
use crate::sync::facts::SyncContext;
use crate::sync::item::{COMPARE_INTERVAL, ItemAction, SyncItem};
use crate::sync::overwrite::DryRunTarget;
use crate::watch::memory::{CachedComparison, Memory};
use crate::watch::unmarked::fingerprint;

/// How often a comparison starts again because the object has changed.
const TRIES: usize = 8;

/// What a live object is compared with.
#[derive(Clone, Copy)]
pub(crate) enum ComparisonBaseline {
    Manifest,
    DryRun { force: bool },
}

impl From<ComparisonOption> for ComparisonBaseline {
    fn from(option: ComparisonOption) -> Self {
        match option {
            ComparisonOption::PartialComparison => Self::DryRun { force: true },
            ComparisonOption::FullComparison => Self::Manifest,
        }
    }
}

/// The hub's and the cluster's version of an object, in [`comparable`] form.
pub(crate) struct ComparisonSides {
    pub hub: Value,
    pub member: Value,
    /// Why the cluster rejected the dry run.
    pub rejection: Option<ApiError>,
}

impl ComparisonSides {
    /// A checksum is neither drift nor a difference: it only repeats what other objects have.
    pub(crate) fn without_checksums(mut self) -> Self {
        set_checksum(&mut self.hub, None);
        set_checksum(&mut self.member, None);
        self
    }
}

/// Compares the objects of one sync with their manifests.
pub(crate) struct DriftComparer<'a> {
    pub connection: &'a MemberApiConnection,
    pub memory: &'a Memory,
    pub facts: &'a SyncContext,
}

impl DriftComparer<'_> {
    /// Compares items with their live objects. Returns each item with the result of its comparison.
    ///
    /// # Errors
    /// The cluster no longer accepts the credentials.
    pub(crate) async fn compare_all<'i, 'm>(
        &self,
        items: &'i mut [SyncItem<'m>],
        which: impl Fn(&SyncItem<'_>) -> bool,
    ) -> Result<Vec<(&'i mut SyncItem<'m>, Result<(), ApiError>)>, ApiError> {
        let mut chosen: Vec<_> = items.iter_mut().filter(|item| which(item)).collect();
        let requests = chosen.iter_mut().map(|item| self.compare(item).boxed());
        let answers = self.connection.send_concurrently(requests.collect()).await;
        let pairs = chosen.into_iter().zip(answers);
        pairs
            .map(|pair| match pair {
                (_, Err(error @ ApiError::Unauthorized(_))) => Err(error),
                pair => Ok(pair),
            })
            .collect()
    }

    async fn compare(&self, item: &mut SyncItem<'_>) -> Result<(), ApiError> {
        let Some(live) = item.live.clone() else {
            return Ok(());
        };
        // With whenToApply Always, this comparison only decides whether an apply is needed.
        let option = match matches!(item.todo, ItemAction::Compare) && !item.is_conditional {
            true => ComparisonOption::PartialComparison,
            false => self.facts.apply.comparison,
        };
        let inputs = json!([
            fingerprint(&live.metadata, has_reliable_generation(&item.id().kind)),
            item.digest().to_string(),
            option,
            item.keeps_values()
        ]);
        let inputs = Digest::of_json(&inputs);
        item.comparison = self
            .memory
            .comparison(self.facts.work_name(), item.id(), inputs);
        if item.comparison.is_none() {
            let fields = match item.keeps_values() {
                true => self.overwritten_fields(item, &live).await?,
                false => self.differing_fields(item, &live, option).await?,
            };
            item.comparison = Some(CachedComparison {
                inputs,
                fields: Arc::new(fields),
            });
        }
        Ok(())
    }

    async fn differing_fields(
        &self,
        item: &SyncItem<'_>,
        live: &DynamicObject,
        option: ComparisonOption,
    ) -> Result<FieldDiffs, ApiError> {
        let sides = self.comparison_sides(item, live, option.into()).await?;
        let sides = sides.without_checksums();
        Ok(FieldDiffs {
            is_degraded: sides.rejection.is_some(),
            ..between(item.id(), &sides.hub, &sides.member)
        })
    }

    async fn overwritten_fields(
        &self,
        item: &SyncItem<'_>,
        live: &DynamicObject,
    ) -> Result<FieldDiffs, ApiError> {
        let sides = self
            .comparison_sides(item, live, self.real_apply(live))
            .await?
            .without_checksums();
        let mut fields = overwritten(item.id(), &sides.hub, &sides.member, live);
        // Whoever divides replicas asks the hub to choose the count.
        let divided = item.divided_replicas_pointer();
        fields.listed.retain(|it| Some(&*it.path) != divided);
        Ok(fields)
    }

    /// The dry run of the apply that a delivery would send.
    pub(crate) fn real_apply(&self, live: &DynamicObject) -> ComparisonBaseline {
        ComparisonBaseline::DryRun {
            force: self.facts.forces_field_ownership() || is_managed_only_by(live, FIELD_MANAGER),
        }
    }

    /// The hub's and the cluster's version of an object. If the object changes meanwhile, its newer state is used.
    pub(crate) async fn comparison_sides(
        &self,
        item: &SyncItem<'_>,
        live: &DynamicObject,
        against: ComparisonBaseline,
    ) -> Result<ComparisonSides, ApiError> {
        let changing = || ApiError::transient("it is changing on the cluster");
        let (id, kind) = (
            item.id(),
            &item.kind.as_ref().ok_or_else(changing)?.resource,
        );
        let (writer, mut live) = (&self.connection.writer, Cow::Borrowed(live));
        let mut needs_read =
            live.metadata.managed_fields.is_none() && item.needs_uncached_fields(&live);
        let is_forced = matches!(against, ComparisonBaseline::DryRun { force: true });
        let mut retry = ConflictRetry::immediate().with_max_attempts(TRIES);
        loop {
            if needs_read {
                live = Cow::Owned(writer.get_dyn(kind, id).await?.ok_or_else(changing)?);
            }
            let manifest = self.mask_ignored_fields(item, &live, against).await?;
            let answer = match against {
                ComparisonBaseline::Manifest => Ok(manifest.object.clone()),
                ComparisonBaseline::DryRun { force } => {
                    let subject = DryRunTarget {
                        writer,
                        kind,
                        id,
                        live: &live,
                    };
                    dry_run(subject, item, &manifest, force).await
                }
            };
            let (hub, rejection) = match answer {
                Ok(hub) => (hub, None),
                // A forced dry run has no conflicts with other managers.
                Err(ApiError::Conflict(why)) if is_forced || why.contains(MODIFIED) => {
                    if !retry.next_attempt().await {
                        return Err(changing());
                    }
                    needs_read = true;
                    continue;
                }
                // A real apply works around these two errors.
                Err(error) if is_duplicate_key_error(&error) || is_conversion_error(&error) => {
                    (estimate_apply_result(&manifest, &live), None)
                }
                Err(error) if is_rejection(&error) => {
                    (estimate_apply_result(&manifest, &live), Some(error))
                }
                Err(error) => return Err(error),
            };
            return Ok(ComparisonSides {
                hub: comparable(&manifest, &hub),
                member: comparable(&manifest, &as_json(&live)),
                rejection,
            });
        }
    }

    /// The manifest with the cluster's values in all fields that must not count as differences.
    async fn mask_ignored_fields<'m>(
        &self,
        item: &'m SyncItem<'_>,
        live: &DynamicObject,
        against: ComparisonBaseline,
    ) -> Result<Cow<'m, Manifest>, ApiError> {
        let (id, mut ignored) = (item.id(), item.ignored.clone());
        let wanted = item.manifest.object.pointer(REPLICAS);
        let differs = !ignored.pointers.contains(REPLICAS) && live.data.pointer(REPLICAS) != wanted;
        if differs && wanted.is_none() && matches!(against, ComparisonBaseline::DryRun { .. }) {
            // An apply leaves a count that the manifest has dropped.
            ignored.is_scaled = true;
        } else if differs {
            let scaled =
                list_autoscaler_targets(self.connection.writer.client(), id.namespace.as_deref())
                    .await?;
            ignored.is_scaled = scaled.contains(&id.any_version());
        }
        let extent = match against {
            ComparisonBaseline::Manifest => FieldSelection::All,
            ComparisonBaseline::DryRun { .. } => FieldSelection::InManifest,
        };
        Ok(ignored.with_live_values(item.effective_manifest(), live, extent))
    }

    pub(crate) fn record_comparison_failure(
        &self,
        item: &mut SyncItem<'_>,
        reason: ManifestReason,
        error: &ApiError,
    ) {
        let message = explain_comparison_error(item.id(), error);
        item.fail(self.memory, self.facts, reason, error, message);
    }

    /// With FullComparison, an applied object has drifted if it has fields that the manifest lacks.
    pub(crate) async fn find_added_fields(
        &self,
        items: &mut [SyncItem<'_>],
    ) -> Result<(), ApiError> {
        if self.facts.apply.comparison != ComparisonOption::FullComparison {
            return Ok(());
        }
        let is_applied = |item: &SyncItem<'_>| {
            item.problem.is_none()
                && matches!(item.todo, ItemAction::Nothing)
                && item.live.is_some()
                && !item.is_shared
                && item.fight.is_none()
        };
        for (item, answer) in self.compare_all(items, is_applied).await? {
            match answer {
                Ok(()) => item.listed_as = Some(DiffKind::Drift),
                Err(error) if self.facts.apply.keeps_drift() => {
                    self.record_comparison_failure(
                        item,
                        ManifestReason::FailedToRunDriftDetection,
                        &error,
                    );
                }
                Err(error) => schedule_comparison_retry(item, &error),
            }
            if self.facts.apply.keeps_drift() && item.differences().is_some() {
                item.todo = ItemAction::KeepDrift(None);
            }
        }
        Ok(())
    }
}

/// Returns the object that an apply would produce.
async fn dry_run(
    subject: DryRunTarget<'_>,
    item: &SyncItem<'_>,
    manifest: &Manifest,
    force: bool,
) -> Result<Value, ApiError> {
    let live = subject.live;
    let mut object =
        prepare_for_apply(manifest, &Marks::default()).ok_or_else(malformed_metadata_error)?;
    // The dry run must start from the same resourceVersion that its result is compared with.
    object
        .metadata
        .resource_version
        .clone_from(&live.metadata.resource_version);
    let answer = subject.writer.check_apply_dyn(subject.kind, &object, force);
    let mut answer = answer.await.map(|answer| as_json(&answer));
    if force {
        let additions = AddedFields::of(manifest, &object, live, &item.ignored.managers);
        answer = subject.predict_overwrite(&additions, answer).await;
    }
    strip_webhook_stamps(subject, manifest, &answer?).await
}

/// The answer to a dry run in [`comparable`] form, without what webhooks add to every write.
async fn strip_webhook_stamps(
    subject: DryRunTarget<'_>,
    manifest: &Manifest,
    answer: &Value,
) -> Result<Value, ApiError> {
    let [answer, wanted, live] = [answer, &manifest.object, &as_json(subject.live)]
        .map(|object| comparable(manifest, object));
    let without = |touched: Option<&Value>| {
        let versions = ValueVersions {
            manifest: &wanted,
            live: &live,
            touched,
        };
        reset_webhook_stamps(Schema::of(subject.id), "", "", &answer, versions)
    };
    // Most responses have no field that a webhook could have added, so they need no second dry run.
    if without(None) == answer {
        return Ok(answer);
    }
    match subject.dry_run_patch(json_patch::Patch::default()).await {
        Ok(touched) => Ok(without(Some(&comparable(manifest, &as_json(&touched))))),
        // A policy may reject the object as it is, and accept the manifest.
        Err(ApiError::Rejected(_)) => Ok(answer),
        Err(error) => Err(error),
    }
}

/// Whether the cluster would reject the same dry run again. A manifest that does not match the schema gets a 500.
fn is_rejection(error: &ApiError) -> bool {
    matches!(error, ApiError::Rejected(_) | ApiError::Conflict(_))
        || is_schema_mismatch(error.message())
}

/// Schedules a retry of a failed comparison. The object still counts as applied.
pub(crate) fn schedule_comparison_retry(item: &mut SyncItem<'_>, error: &ApiError) {
    item.error = Some(explain_comparison_error(item.id(), error));
    item.todo = ItemAction::Nothing;
    item.retry = Some(COMPARE_INTERVAL);
    item.outage = error.is_outage();
}

fn explain_comparison_error(id: &ManifestId, error: &ApiError) -> String {
    format!(
        "can't compare it with its manifest: {}",
        explain_apply_error(id, error)
    )
}
