//! Finds drift: compares objects on the cluster with their manifests, usually by a dry run of the apply.
//!
//! | comparisonOption | the live object is compared with |
//! |---|---|
//! | PartialComparison | the result of a dry run of the apply, so the cluster's defaults and webhooks don't count |
//! | PartialComparison, if the cluster rejects the dry run | an estimate of that result |
//! | FullComparison | the manifest |
//!
//! A result is remembered until the object or the manifest changes.

use std::borrow::Cow;
use std::sync::Arc;

use futures::FutureExt;
use kube::core::DynamicObject;
use serde_json::{Value, json};
use windlass_api::conditions::ManifestReason;
use windlass_api::placement::ComparisonOption;
use windlass_cluster::ApiError;
use windlass_cluster::error::is_schema_mismatch;
use windlass_render::differences::DiffKind;
use windlass_render::manifest::Manifest;
use windlass_status::digest::Digest;

use crate::client::applier::{needs_last_version, repeats_a_key};
use crate::client::connection::Connection;
use crate::pass::apply::{MODIFIED, explain};
use crate::pass::autoscalers::scaled_in;
use crate::pass::facts::PassFacts;
use crate::pass::item::{Item, Todo};
use crate::pass::overwrite::Subject;
use crate::rules::additions::Additions;
use crate::rules::changed_fields::{between, comparable, estimate};
use crate::rules::field_path::Extent;
use crate::rules::ignored::REPLICAS;
use crate::rules::marks::{Marks, as_json, sendable};
use crate::rules::schema::{Schema, counts_generations};
use crate::rules::stamps::{Versions, unstamped};
use crate::watch::memory::{Comparison, Memory};
use crate::watch::unmarked::fingerprint;

/// How often a comparison starts again because the object has changed.
const TRIES: usize = 8;

/// What a live object is compared with.
#[derive(Clone, Copy)]
pub(crate) enum Against {
    Manifest,
    DryRun { force: bool },
}

impl From<ComparisonOption> for Against {
    fn from(option: ComparisonOption) -> Self {
        match option {
            ComparisonOption::PartialComparison => Self::DryRun { force: true },
            ComparisonOption::FullComparison => Self::Manifest,
        }
    }
}

/// The hub's and the cluster's version of an object, in [`comparable`] form.
pub(crate) struct Sides {
    pub hub: Value,
    pub member: Value,
    /// Why the cluster rejected the dry run.
    pub rejection: Option<ApiError>,
}

/// Compares the objects of one pass with their manifests.
pub(crate) struct Comparer<'a> {
    pub connection: &'a Connection,
    pub memory: &'a Memory,
    pub facts: &'a PassFacts,
}

impl Comparer<'_> {
    /// Compares items with their live objects. Returns each item with the result of its comparison.
    ///
    /// # Errors
    /// The cluster no longer accepts the credentials.
    pub async fn compare_all<'i, 'm>(
        &self,
        items: &'i mut [Item<'m>],
        which: impl Fn(&Item<'_>) -> bool,
    ) -> Result<Vec<(&'i mut Item<'m>, Result<(), ApiError>)>, ApiError> {
        let mut chosen: Vec<_> = items.iter_mut().filter(|item| which(item)).collect();
        let requests = chosen.iter_mut().map(|item| self.compare(item).boxed());
        let answers = self.connection.all(requests.collect()).await;
        let pairs = chosen.into_iter().zip(answers);
        pairs
            .map(|pair| match pair {
                (_, Err(error @ ApiError::Unauthorized(_))) => Err(error),
                pair => Ok(pair),
            })
            .collect()
    }

    async fn compare(&self, item: &mut Item<'_>) -> Result<(), ApiError> {
        let Some(live) = item.live.clone() else {
            return Ok(());
        };
        // With whenToApply Always, this comparison only decides whether an apply is needed.
        let option = match matches!(item.todo, Todo::Compare) && !item.is_conditional {
            true => ComparisonOption::PartialComparison,
            false => self.facts.apply.comparison,
        };
        let inputs = json!([
            fingerprint(&live.metadata, counts_generations(&item.id().kind)),
            item.digest().to_string(),
            option
        ]);
        let inputs = Digest::of_json(&inputs);
        item.comparison = self
            .memory
            .comparison(self.facts.work_name(), item.id(), inputs);
        if item.comparison.is_none() {
            let sides = self.sides(item, &live, option.into()).await?;
            let mut fields = between(item.id(), &sides.hub, &sides.member);
            fields.is_degraded = sides.rejection.is_some();
            item.comparison = Some(Comparison {
                inputs,
                fields: Arc::new(fields),
            });
        }
        Ok(())
    }

    /// The hub's and the cluster's version of an object. If the object changes meanwhile, its newer state is used.
    pub async fn sides(
        &self,
        item: &Item<'_>,
        live: &DynamicObject,
        against: Against,
    ) -> Result<Sides, ApiError> {
        let changing = || ApiError::transient("it is changing on the cluster");
        let (id, kind) = (
            item.id(),
            &item.kind.as_ref().ok_or_else(changing)?.resource,
        );
        let (writer, mut live) = (&self.connection.writer, Cow::Borrowed(live));
        let is_incomplete =
            live.metadata.managed_fields.is_none() && item.needs_uncached_fields(&live);
        let is_forced = matches!(against, Against::DryRun { force: true });
        for attempt in 0..TRIES {
            if attempt > 0 || is_incomplete {
                live = Cow::Owned(writer.get_dyn(kind, id).await?.ok_or_else(changing)?);
            }
            let manifest = self.without_ignored(item, &live, against).await?;
            let answer = match against {
                Against::Manifest => Ok(manifest.object.clone()),
                Against::DryRun { force } => {
                    let subject = Subject {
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
                Err(ApiError::Conflict(why)) if is_forced || why.contains(MODIFIED) => continue,
                // A real apply works around these two errors.
                Err(error) if repeats_a_key(&error) || needs_last_version(&error) => {
                    (estimate(&manifest, &live), None)
                }
                Err(error) if is_rejection(&error) => (estimate(&manifest, &live), Some(error)),
                Err(error) => return Err(error),
            };
            return Ok(Sides {
                hub: comparable(&manifest, &hub),
                member: comparable(&manifest, &as_json(&live)),
                rejection,
            });
        }
        Err(changing())
    }

    /// The manifest with the cluster's values in all fields that must not count as differences.
    async fn without_ignored<'m>(
        &self,
        item: &'m Item<'_>,
        live: &DynamicObject,
        against: Against,
    ) -> Result<Cow<'m, Manifest>, ApiError> {
        let (id, mut ignored) = (item.id(), item.ignored.clone());
        let wanted = item.manifest.object.pointer(REPLICAS);
        let differs = !ignored.pointers.contains(REPLICAS) && live.data.pointer(REPLICAS) != wanted;
        if differs && wanted.is_none() && matches!(against, Against::DryRun { .. }) {
            // An apply leaves a count that the manifest has dropped.
            ignored.is_scaled = true;
        } else if differs {
            let scaled =
                scaled_in(self.connection.writer.client(), id.namespace.as_deref()).await?;
            ignored.is_scaled = scaled.contains(&id.any_version());
        }
        let extent = match against {
            Against::Manifest => Extent::All,
            Against::DryRun { .. } => Extent::InManifest,
        };
        Ok(ignored.with_live_values(item.wanted(), live, extent))
    }

    pub fn comparison_failed(&self, item: &mut Item<'_>, reason: ManifestReason, error: &ApiError) {
        let message = format!(
            "can't compare it with its manifest: {}",
            explain(item.id(), error)
        );
        item.fail(self.memory, self.facts, reason, error, message);
    }

    /// With FullComparison, an applied object has drifted if it has fields that the manifest lacks.
    pub async fn find_additions(&self, items: &mut [Item<'_>]) -> Result<(), ApiError> {
        if self.facts.apply.comparison != ComparisonOption::FullComparison {
            return Ok(());
        }
        let is_applied = |item: &Item<'_>| {
            item.problem.is_none()
                && matches!(item.todo, Todo::Nothing)
                && item.live.is_some()
                && !item.is_shared
        };
        for (item, answer) in self.compare_all(items, is_applied).await? {
            match answer {
                Ok(()) => item.listed_as = Some(DiffKind::Drift),
                Err(error) if self.facts.apply.keeps_drift() => {
                    self.comparison_failed(item, ManifestReason::FailedToRunDriftDetection, &error);
                }
                Err(error) => item.compare_later(&error),
            }
            if self.facts.apply.keeps_drift() && item.differences().is_some() {
                item.todo = Todo::KeepDrift(None);
            }
        }
        Ok(())
    }
}

/// Returns the object that an apply would produce.
async fn dry_run(
    subject: Subject<'_>,
    item: &Item<'_>,
    manifest: &Manifest,
    force: bool,
) -> Result<Value, ApiError> {
    let live = subject.live;
    let mut object = sendable(manifest, &Marks::default())
        .ok_or_else(|| ApiError::Rejected("the manifest's metadata is malformed".to_owned()))?;
    // The dry run must start from the same resourceVersion that its result is compared with.
    object
        .metadata
        .resource_version
        .clone_from(&live.metadata.resource_version);
    let answer = subject.writer.check_apply_dyn(subject.kind, &object, force);
    let mut answer = answer.await.map(|answer| as_json(&answer));
    if force {
        let additions = Additions::of(manifest, &object, live, &item.ignored.managers);
        answer = subject.overwritten(&additions, answer).await;
    }
    without_stamps(subject, manifest, &answer?).await
}

/// The answer to a dry run in [`comparable`] form, without what webhooks add to every write.
async fn without_stamps(
    subject: Subject<'_>,
    manifest: &Manifest,
    answer: &Value,
) -> Result<Value, ApiError> {
    let [answer, wanted, live] = [answer, &manifest.object, &as_json(subject.live)]
        .map(|object| comparable(manifest, object));
    let without = |touched: Option<&Value>| {
        let versions = Versions {
            manifest: &wanted,
            live: &live,
            touched,
        };
        unstamped(Schema::of(subject.id), "", "", &answer, versions)
    };
    // Most responses have no field that a webhook could have added, so they need no second dry run.
    if without(None) == answer {
        return Ok(answer);
    }
    match subject.try_patch(json_patch::Patch::default()).await {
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
