//! Finds out whether an edit that selects nothing is held ([`windlass_plan::selection::emptied`]).
//!
//! The new selectors may need no watch of the kinds that were selected before. The placement gets those watches for as
//! long as the answer depends on them, so the deletion of the objects ends the hold.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use kube::core::GroupVersionKind;
use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_api::scoped::Placement;
use windlass_cluster::ApiError;
use windlass_cluster::discovery::KnownKind;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_plan::planner::protection::level;
use windlass_plan::selection::emptied::{
    DeselectedObjectsOnHub, EmptySelectionEdit, deselected_objects_on_hub,
};
use windlass_plan::selection::held::{Judge, Sighting};
use windlass_plan::selection::matcher;
use windlass_plan::selection::outcome::Selection;
use windlass_plan::snapshots::Group;

use super::held::PlacementWatches;
use super::reconcile::kind_of;
use super::{Resources, crd_kind};

/// How long to wait for the first list of a new watch. If it takes longer, the edit is held until the list is complete.
const FIRST_LIST: Duration = Duration::from_secs(3);

/// The kinds that each placement watches only because of such an edit.
#[derive(Default)]
pub(super) struct HeldEditKinds(Mutex<HashMap<ObjectKey, HashSet<GroupVersionKind>>>);

impl HeldEditKinds {
    /// The kinds that a placement must watch, if its selectors need the `selected` ones.
    pub(super) fn kinds_to_watch(
        &self,
        placement: &ObjectKey,
        mut selected: HashSet<GroupVersionKind>,
    ) -> HashSet<GroupVersionKind> {
        if let Some(kinds) = self.0.lock().get_mut(placement) {
            kinds.retain(|kind| !selected.contains(kind));
            selected.extend(kinds.iter().cloned());
        }
        selected
    }

    fn add(&self, placement: &ObjectKey, kind: GroupVersionKind) {
        let mut all = self.0.lock();
        all.entry(placement.clone()).or_default().insert(kind);
    }

    pub(super) fn take(&self, placement: &ObjectKey) -> Option<HashSet<GroupVersionKind>> {
        self.0.lock().remove(placement)
    }
}

impl Resources {
    /// The message about a held edit; none unless the selectors have `found` nothing while objects of the `latest`
    /// snapshot remain on the hub.
    ///
    /// # Errors
    /// The hub's API server did not answer. Then nothing may be decided.
    pub async fn held_edit_message(
        &self,
        placement: &Placement,
        latest: Option<&Group>,
        found: &Selection,
    ) -> Result<Option<String>, ApiError> {
        let key = ObjectKey::of(placement);
        let Some(group) = latest.filter(|_| found.manifests.is_empty()) else {
            self.unwatch_held_edit_kinds(&key);
            return Ok(None);
        };
        let snapshot = &group.name().unwrap_or_default();
        let edit = EmptySelectionEdit {
            placement,
            snapshot,
        };
        let stored = self.stored_objects(&key, group, found).await?;
        if stored.is_empty() || edit.is_confirmed() {
            self.unwatch_held_edit_kinds(&key);
            return Ok(None);
        }
        // Record the objects before reading the watches, so that every later change wakes the placement.
        self.inner.holds.record_missing_objects(&key, &stored);
        let is_held = self.any_object_remains(placement, &stored).await?;
        Ok(is_held.then(|| edit.message(&found.idle, &stored, level(placement))))
    }

    fn unwatch_held_edit_kinds(&self, placement: &ObjectKey) {
        let watches = &self.inner.watches;
        if let Some(earlier) = self.inner.earlier.take(placement) {
            let used = watches.used_by(placement).into_iter();
            let kinds = used.map(|(kind, ..)| kind);
            let needed = kinds.filter(|kind| !earlier.contains(kind)).collect();
            watches.leave_all_except(placement, &needed);
        }
    }

    /// Whether an object holds the edit. In doubt, one does.
    async fn any_object_remains(
        &self,
        placement: &Placement,
        stored: &[Arc<Manifest>],
    ) -> Result<bool, ApiError> {
        let (key, inner) = (ObjectKey::of(placement), &*self.inner);
        let terms = matcher::read(&placement.spec.resource_selectors).unwrap_or_default();
        let vanished = inner.holds.vanished_uids(&key);
        let judge = |undefined: &BTreeSet<ManifestId>| {
            let watched = PlacementWatches::only_synced(inner.watches.used_by(&key));
            let look = |id: &ManifestId| match undefined.contains(id) {
                true => Sighting::Gone,
                false => watched.look_up_object(id, &vanished),
            };
            deselected_objects_on_hub(&Judge::new(&key, &terms, &inner.filter, stored, &look))
        };
        let mut result = judge(&BTreeSet::new());
        if let DeselectedObjectsOnHub::Unknown(objects) = result {
            result = judge(&self.watch_held_edit_kinds(&key, objects).await?);
        }
        Ok(result != DeselectedObjectsOnHub::Nothing)
    }

    /// Watches the kinds of some objects, unless a flag excludes them. Returns the objects whose kinds no longer exist.
    async fn watch_held_edit_kinds(
        &self,
        placement: &ObjectKey,
        mut objects: BTreeSet<ManifestId>,
    ) -> Result<BTreeSet<ManifestId>, ApiError> {
        let inner = &*self.inner;
        let watched = PlacementWatches::all(inner.watches.used_by(placement));
        let kinds = objects.iter().map(|id| (&id.group, &id.version, &id.kind));
        let (mut undefined, mut started) = (HashSet::new(), Vec::new());
        for (group, version, name) in kinds.collect::<BTreeSet<_>>() {
            let kind = GroupVersionKind::gvk(group, version, name);
            if !inner.filter.allows(&kind) {
                continue;
            }
            match self.find_served_kind(&kind).await? {
                // The watch has not listed the kind yet, and wakes the placement when it has.
                Some(_) if watched.watch_for_kind(group, name).is_some() => {}
                Some(known) => {
                    let kind = kind_of(&known);
                    started.push(inner.watches.join(placement, &kind, &known.resource));
                    inner.earlier.add(placement, kind);
                }
                None if self.has_crd(&kind, &watched).await? => {}
                None => drop(undefined.insert(kind)),
            }
        }
        let lists = join_all(started.iter().map(windlass_cluster::Cache::wait_synced));
        drop(tokio::time::timeout(FIRST_LIST, lists).await);
        objects.retain(|id| undefined.contains(&id.gvk()));
        Ok(objects)
    }

    /// A kind in that version, or else in any version that the hub's API server serves.
    async fn find_served_kind(
        &self,
        kind: &GroupVersionKind,
    ) -> Result<Option<KnownKind>, ApiError> {
        let discovery = &self.inner.discovery;
        if let Some(known) = discovery.kind(kind).await? {
            return Ok(Some(known));
        }
        let mut all = discovery.preferred().await?.into_iter();
        Ok(all.find(|it| it.resource.group == kind.group && it.resource.kind == kind.kind))
    }

    /// Whether a CRD defines a kind. An API server that has just started may not serve it yet.
    async fn has_crd(
        &self,
        kind: &GroupVersionKind,
        watched: &PlacementWatches,
    ) -> Result<bool, ApiError> {
        let crds = crd_kind();
        let Some((_, crds)) = watched.watch_for_kind(&crds.group, &crds.kind) else {
            return Ok(true);
        };
        drop(tokio::time::timeout(FIRST_LIST, crds.wait_synced()).await);
        if !crds.is_synced() {
            return Ok(true);
        }
        let defines = self.inner.store.any_crd_defines_kind(crds, kind).await;
        defines.map_err(|error| ApiError::transient(error.to_string()))
    }
}
