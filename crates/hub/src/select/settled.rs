//! Completes a selection with what only the latest snapshot knows:
//!
//! - the listed envelopes that somebody is overwriting ([`listed`]),
//! - the values of the Secrets in envelopes ([`super::values`]),
//! - the Secrets that an app keeps or waits for ([`RequiredSecrets`]),
//! - the envelopes whose authors were checked ([`authors`]),
//! - the objects of a GitOps tool that the clusters already have,
//! - the counts of workloads that have dropped `replicas` ([`counts`]).

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use kube::Api;
use kube::ResourceExt;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_api::names::HUB_NAMESPACE;
use windlass_api::scoped::Placement;
use windlass_cluster::ApiError;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_plan::selection::app_secrets::{RequiredSecrets, redundant_namespace};
use windlass_plan::selection::authors::{self, AuthorCheckState};
use windlass_plan::selection::error::SelectError;
use windlass_plan::selection::outcome::{Selection, hash_of};
use windlass_plan::selection::{counts, listed, order};
use windlass_plan::snapshots::Group;

use super::values::{awaits_values, refuse_foreign_references};
use super::{Resources, SelectionCaller, to_select_error};

/// The last result for each placement. It is safe to lose.
#[derive(Default)]
pub(super) struct CompletedSelectionCache {
    last: Mutex<HashMap<ObjectKey, CompletedSelectionEntry>>,
    authors: Mutex<AuthorCheckState>,
}

#[derive(Clone)]
struct CompletedSelectionEntry {
    /// None while the result is being computed, or lacks values.
    input: Option<Arc<Selection>>,
    snapshot: Option<String>,
    /// None if no envelope needs a check.
    authors: Option<AuthorCheckState>,
    result: CompletedSelection,
}

#[derive(Clone)]
pub struct CompletedSelection {
    pub selection: Arc<Selection>,
    /// If the selection must not become a version yet, a message about the Secret that it waits for.
    pub secret_wait: Option<String>,
    /// Whether an envelope still has references. No watch reports when its values arrive.
    pub lacks_values: bool,
}

impl CompletedSelection {
    fn unchanged(input: &Arc<Selection>) -> Self {
        Self {
            selection: Arc::clone(input),
            secret_wait: None,
            lacks_values: false,
        }
    }
}

impl CompletedSelectionCache {
    pub(super) fn forget(&self, placement: &ObjectKey) {
        self.last.lock().remove(placement);
    }
}

impl Resources {
    /// Sets what the hub knows about the authors of envelopes, and wakes the placements that depend on it.
    pub(crate) fn set_authors(&self, authors: AuthorCheckState) {
        let settled = &self.inner.settled;
        let mut known = settled.authors.lock();
        if *known == authors {
            return;
        }
        *known = authors;
        drop(known);
        let last = settled.last.lock();
        let concerned = last.iter().filter(|(_, last)| last.authors.is_some());
        let concerned = BTreeSet::from_iter(concerned.map(|(key, _)| key.clone()));
        drop(last);
        self.inner.wake(concerned);
    }

    /// # Errors
    /// A version is not completely written, or the hub's API server did not answer.
    pub async fn complete_selection_cached(
        &self,
        placement: &Placement,
        latest: Option<&Group>,
        input: Arc<Selection>,
    ) -> Result<CompletedSelection, SelectError> {
        let (key, settled) = (ObjectKey::of(placement), &self.inner.settled);
        let snapshot = latest.and_then(|group| group.master.as_ref()?.uid());
        if let Some(last) = settled.last.lock().get(&key)
            && last
                .input
                .as_ref()
                .is_some_and(|it| Arc::ptr_eq(it, &input))
            && last.snapshot == snapshot
            && last
                .authors
                .as_ref()
                .is_none_or(|it| *it == *settled.authors.lock())
        {
            return Ok(last.result.clone());
        }
        let has_authors = key.namespace.is_empty()
            && input
                .manifests
                .iter()
                .any(|it| authors::needs_author_check(it));
        let mut last = CompletedSelectionEntry {
            input: None,
            snapshot,
            authors: has_authors.then_some(AuthorCheckState::Unknown),
            result: CompletedSelection::unchanged(&input),
        };
        if has_authors {
            // From now on, a change of the authors wakes the placement.
            settled.last.lock().insert(key.clone(), last.clone());
            last.authors = Some(
                self.envelope_authors()
                    .await
                    .map_err(|it| to_select_error(&it))?,
            );
        }
        let result = self
            .complete_selection(placement, latest, &input, last.authors.as_ref())
            .await?;
        (last.input, last.result) = ((!result.lacks_values).then_some(input), result.clone());
        settled.last.lock().insert(key, last);
        Ok(result)
    }

    async fn complete_selection(
        &self,
        placement: &Placement,
        latest: Option<&Group>,
        input: &Arc<Selection>,
        authors: Option<&AuthorCheckState>,
    ) -> Result<CompletedSelection, SelectError> {
        refuse_foreign_references(&input.manifests)?;
        let (key, selectors) = (ObjectKey::of(placement), &placement.spec.resource_selectors);
        let is_incomplete = listed::lacks_listed_envelope(selectors, &input.manifests);
        let defaulted = self.inner.store.default_replica_workloads(&key);
        let of_tool = self.inner.tool_objects.last(&key).unwrap_or_default();
        let secrets = RequiredSecrets::unmet(selectors, &input.manifests);
        if !is_incomplete
            && secrets.is_none()
            && !input.manifests.iter().any(|it| awaits_values(it))
            && redundant_namespace(&input.manifests).is_none()
            && of_tool.left_out.is_empty()
            && authors.is_none()
            && defaulted.is_empty()
        {
            return Ok(CompletedSelection::unchanged(input));
        }
        let stored = match latest {
            Some(group) => self.stored_objects(&key, group, input).await,
            None => Ok(Arc::default()),
        };
        let (stored, mut result) = (
            stored.map_err(|it| to_select_error(&it))?,
            Selection::clone(input),
        );
        let (manifests, notes) = (&mut result.manifests, &mut result.idle);
        if is_incomplete {
            notes.extend(listed::add_missing_envelopes(
                selectors, manifests, &stored,
            )?);
            manifests.sort_by_cached_key(|it| order::key(&it.id));
        }
        let values_wait = self.add_secret_values(manifests, &stored).await;
        let values_wait = values_wait.map_err(|it| to_select_error(&it))?;
        let secret_wait = secrets.and_then(|it| {
            notes.extend(it.keep_stored(manifests, &stored));
            it.wait_message(manifests, &stored)
        });
        while let Some(position) = redundant_namespace(manifests) {
            manifests.remove(position);
        }
        if let Some(known) = authors {
            notes.extend(authors::mark_checked_envelopes(manifests, &stored, known)?);
        }
        notes.extend(of_tool.already_placed_notes(&stored));
        notes.extend(counts::keep(manifests, &stored, &defaulted));
        let digests = |it: &Selection| Vec::from_iter(it.manifests.iter().map(|it| it.digest));
        if digests(&result) != digests(input) {
            result.hash = hash_of(&result.manifests);
        }
        Ok(CompletedSelection {
            lacks_values: result.manifests.iter().any(|it| awaits_values(it)),
            selection: Arc::new(result),
            secret_wait: values_wait.or(secret_wait),
        })
    }

    /// A command goes by the hub's record.
    async fn envelope_authors(&self) -> Result<AuthorCheckState, ApiError> {
        if matches!(self.inner.reader, SelectionCaller::Hub) {
            return Ok(self.inner.settled.authors.lock().clone());
        }
        let kind = ApiResource::from_gvk(&GroupVersionKind::gvk("", "v1", "ConfigMap"));
        let api: Api<DynamicObject> =
            Api::namespaced_with(self.inner.watches.client().clone(), HUB_NAMESPACE, &kind);
        let record =
            none_if_refused_or_missing(api.get(authors::NAME).await.map_err(ApiError::from_kube))?;
        Ok(record.map_or(AuthorCheckState::Unchecked, |it| {
            AuthorCheckState::of(&it.data["data"])
        }))
    }
}
