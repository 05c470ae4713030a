//! Which of the objects that a selector matches are placed, and why the others are not.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use kube::ResourceExt;
use kube::core::GroupVersionKind;
use windlass_api::ObjectKey;
use windlass_api::placement::ResourceIdentifier;
use windlass_cluster::discovery::KnownKind;
use windlass_migrate::snapshot::Former;
use windlass_objects::fields::app_of;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_plan::selection::chosen::{Chosen, Meta};
use windlass_plan::selection::error::SelectError;
use windlass_plan::selection::left_out::{self, LeftOut, Reason};
use windlass_plan::selection::local::Certificates;
use windlass_plan::selection::matcher::{Choice, Term};
use windlass_plan::selection::rules::is_endpoints;
use windlass_plan::selection::skipped::{is_helm_release, needs_author};
use windlass_plan::selection::tool_objects::ToolSearch;
use windlass_plan::selection::written::is_created_for;

use super::super::fetch::FetchedObject;
use super::super::id_of;
use super::{SelectionAttempt, kind_of, service_kind};

impl SelectionAttempt<'_> {
    /// The objects of a kind that a selector chooses, without those that are skipped.
    pub(super) fn pick_objects(
        &mut self,
        known: &KnownKind,
        namespace: Option<&str>,
        term: &Term,
        choice: &Choice,
    ) -> Option<Chosen> {
        let kind = Arc::new(kind_of(known));
        let mut metas = self.matching_objects(&kind, namespace, choice);
        metas.retain(|meta| {
            if matches!(choice, Choice::Name(_)) {
                self.named.insert(id_of(&kind, meta));
            }
            match self.inner.filter.skips(&kind, &meta.metadata) {
                None => self.mark_selected(&kind, meta, term),
                Some(reason) => self.record_omission(id_of(&kind, meta), reason),
            }
        });
        let cache = self.used.get(&kind)?;
        let population = namespace.map_or_else(|| cache.len(), |n| cache.in_namespace(n).len());
        (!metas.is_empty()).then(|| Chosen {
            kind,
            resource: known.resource.clone(),
            namespace: namespace.map(str::to_owned),
            metas,
            population,
        })
    }

    /// Notes that a selector chooses an object. Returns whether it is the first one to do so.
    fn mark_selected(&mut self, kind: &GroupVersionKind, meta: &Meta, term: &Term) -> bool {
        let key = ObjectKey::of(meta);
        let has_service = || {
            let services = self.used.get(&service_kind());
            is_endpoints(kind) && services.is_some_and(|services| services.get(&key).is_some())
        };
        let doubt = needs_author(kind, &meta.metadata)
            .or_else(|| has_service().then_some(Reason::ByController));
        self.doubtful
            .extend(doubt.map(|reason| (id_of(kind, meta), reason)));
        let what = format!("{} {key}", kind.kind);
        let claim = (kind.group.clone(), kind.kind.clone(), key);
        let Some(other) = self.claims.insert(claim, term.clone()) else {
            return true;
        };
        // Allow overlaps for objects that earlier rules skipped, so that existing selectors stay valid.
        if doubt.is_none() {
            self.twice.insert(format!(
                "{what} is selected by both {other} and {term}; selectors must not overlap, so narrow one of them"
            ));
        }
        false
    }

    /// Notes that an object is not placed. Returns false, for use in filters.
    fn record_omission(&mut self, id: ManifestId, reason: Reason) -> bool {
        if reason != Reason::Deleting {
            self.left_out.push(LeftOut::object(id, reason));
        }
        false
    }

    /// The objects of a kind that a selector matches.
    pub(super) fn matching_objects(
        &self,
        kind: &GroupVersionKind,
        namespace: Option<&str>,
        choice: &Choice,
    ) -> Vec<Arc<Meta>> {
        let Some(cache) = self.used.get(kind) else {
            return Vec::new();
        };
        let mut objects = match (choice, namespace) {
            (Choice::Name(name), _) => {
                let key = ObjectKey::namespaced(namespace.unwrap_or_default(), name);
                cache.get(&key).into_iter().collect()
            }
            (_, Some(namespace)) => cache.in_namespace(namespace),
            (_, None) => cache.list(),
        };
        objects.retain(|meta| choice.picks(&meta.name_any(), meta.labels()));
        objects
    }

    /// Omits objects that controllers or Helm created on the hub, unless they are already placed.
    pub(super) fn omit_generated_objects(&mut self, mut chosen: Vec<Chosen>) -> Vec<Chosen> {
        let metas = chosen.iter().flat_map(|of_kind| &of_kind.metas);
        let uids: HashSet<String> = metas.filter_map(|meta| meta.uid()).collect();
        let certificates = Certificates::among(&chosen);
        for of_kind in &mut chosen {
            let kind = Arc::clone(&of_kind.kind);
            of_kind.metas.retain(|meta| {
                let is_created = is_created_for(meta.owner_references(), |uid| uids.contains(uid))
                    || certificates.make(&kind, meta);
                let reason = match is_helm_release(&kind, &meta.metadata) {
                    true if !self.named.contains(&id_of(&kind, meta)) => Reason::HelmRelease,
                    _ if is_created => Reason::ByController,
                    _ => return true,
                };
                let id = id_of(&kind, meta);
                was_selected(self.remembered, &id) || self.record_omission(id, reason)
            });
        }
        chosen
    }

    /// The fetched objects that are placed, and their forms under other rules.
    pub(in crate::select) fn manifests_to_place(
        &mut self,
        entries: &[Arc<FetchedObject>],
    ) -> (Vec<Arc<Manifest>>, BTreeMap<ManifestId, Former>) {
        let (mut manifests, mut formers) = (Vec::new(), BTreeMap::new());
        for entry in entries {
            let Some(manifest) = &entry.manifest else {
                continue;
            };
            let id = &manifest.id;
            let doubt = self.doubtful.get(id).copied();
            let skipped = match doubt {
                Some(_) if entry.is_hand_written => None,
                // A ServiceAccount stays placed after its last setting is removed, so that clusters lose it, too.
                Some(Reason::Everywhere) if was_selected(self.remembered, id) => None,
                Some(reason) => Some(reason),
                None => (entry.is_by_controllers && !was_selected(self.remembered, id))
                    .then_some(Reason::ByController),
            };
            if let Some(reason) = skipped {
                self.record_omission(id.clone(), reason);
                continue;
            }
            let former = doubt
                .map(|_| Former::of_hand_written(manifest.digest))
                .or(entry.former);
            formers.extend(former.map(|former| (id.clone(), former)));
            manifests.push(Arc::clone(manifest));
            self.left_out.extend(entry.left_out.iter().cloned());
        }
        (manifests, formers)
    }

    /// Omits the objects and hooks of GitOps tools. Those that are already placed are then held, so that no new key
    /// follows the old one.
    pub(in crate::select) async fn omit_tool_objects(
        &mut self,
        manifests: &mut Vec<Arc<Manifest>>,
        formers: &mut BTreeMap<ManifestId, Former>,
    ) -> Result<(), SelectError> {
        let memory = &self.inner.tool_objects;
        let marks = memory.marks(self.placement, manifests);
        let mut search = ToolSearch::new(&marks, manifests);
        while let Some(id) = search.next_to_read() {
            let answer = self.inner.read_tool_object(&id).await;
            let answer = answer.map_err(|error| SelectError::Api {
                message: format!(
                    "can't read the GitOps tool's {id} on the hub: {}",
                    error.message()
                ),
                retry: true,
            })?;
            search.add(id, answer);
        }
        let found = search.finish(&self.named, &|id| was_selected(self.remembered, id));
        memory.store(self.placement, manifests, &found);
        let staying: HashSet<&ManifestId> = found.left_out.iter().map(|it| &it.id).collect();
        manifests.retain(|it| !staying.contains(&it.id));
        formers.retain(|id, _| !staying.contains(id));
        self.left_out.retain(|it| !staying.contains(&it.id));
        self.left_out.extend(found.left_out);
        self.idle.extend(found.warnings);
        Ok(())
    }

    /// Records the envelopes in `found` that were omitted because their Addons, or the selectors, don't list them.
    pub(in crate::select) fn record_unlisted_envelopes(
        &mut self,
        found: &[Arc<Manifest>],
        settled: &[Arc<Manifest>],
    ) {
        if found.len() == settled.len() {
            return;
        }
        let settled: HashSet<&ManifestId> = settled.iter().map(|manifest| &manifest.id).collect();
        for manifest in found.iter().filter(|found| !settled.contains(&found.id)) {
            let reason = app_of(&manifest.object).map_or(Reason::OfAddon, |_| Reason::OfApp);
            self.record_omission(manifest.id.clone(), reason);
        }
    }

    /// Returns the notes for the status, and everything that was omitted. The notes name omissions that a user would
    /// not expect, except objects that the clusters already have, which the message about held objects names.
    pub(in crate::select) fn into_notes_and_omissions(mut self) -> (Vec<String>, Vec<LeftOut>) {
        self.left_out.sort_by(Ord::cmp);
        self.left_out.dedup();
        let missed = self.left_out.iter().filter(|left_out| {
            (left_out.reason.is_surprising() || self.named.contains(&left_out.id))
                && (left_out.field.is_some() || !was_selected(self.remembered, &left_out.id))
        });
        self.idle.extend(left_out::note(missed));
        (self.idle, self.left_out)
    }
}

/// Whether an object is in the earlier selection, in any version.
fn was_selected(remembered: &[ResourceIdentifier], id: &ManifestId) -> bool {
    remembered.iter().any(|before| {
        before.name == id.name
            && before.kind == id.kind
            && before.group.as_deref().unwrap_or_default() == id.group
            && before.namespace.as_deref().unwrap_or_default()
                == id.namespace.as_deref().unwrap_or_default()
    })
}
