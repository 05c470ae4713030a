//! Adds the objects to a selection that must stay although the selectors no longer find them: all of them under
//! protection, and otherwise those that nobody has deleted or deselected.
//!
//! The watches answer almost every question. Only the deletion of a custom object costs a request: the watch of its
//! kind may be ahead of the watch of CRDs, so the API server must confirm that the CRD stays.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use kube::api::ListParams;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::{Api, ResourceExt};
use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_api::registry::keys;
use windlass_api::scoped::{Placement, Snapshot};
use windlass_cluster::client::dynamic_api;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_cluster::{ApiError, Cache};
use windlass_migrate::snapshot::Edition;
use windlass_objects::is_vouched;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_plan::content::sources_of;
use windlass_plan::planner::protection::{Protected, is_protected, missing};
use windlass_plan::planner::status::selected_before;
use windlass_plan::selection::chosen::Meta;
use windlass_plan::selection::held::{self, Judge, Sighting, Verdict, Why};
use windlass_plan::selection::outcome::Selection;
use windlass_plan::selection::{matcher, sanitise};
use windlass_plan::snapshots::Group;

use super::stored::is_hash_of;
use super::{Resources, crd_kind};

/// The state for holding each placement's missing objects. It is safe to lose, because the latest snapshot records it.
#[derive(Default)]
pub(super) struct HeldObjectTracker {
    entries: Mutex<HashMap<ObjectKey, HeldObjectsEntry>>,
    /// The missing objects of the placements that have any.
    missing: Mutex<HashMap<ObjectKey, HashSet<ManifestId>>>,
}

#[derive(Default)]
struct HeldObjectsEntry {
    /// The objects of the latest snapshot and of the next one, by hash.
    contents: BTreeMap<String, Arc<[Arc<Manifest>]>>,
    /// The CRDs of custom objects.
    definitions: HashMap<ManifestId, ObjectAndCrdUids>,
    /// UIDs of objects that the watches still showed when the last selection found them deleted.
    vanished: HashSet<String>,
    /// The kind that the last selection has failed to find.
    unserved: Option<GroupVersionKind>,
    /// The last result, and what it depends on besides the selection.
    last: Option<(HoldInputs, Protected)>,
}

/// An object and its CRD, each by the start of its UID.
struct ObjectAndCrdUids {
    object: Option<String>,
    definition: String,
}

#[derive(PartialEq)]
struct HoldInputs {
    snapshot: Option<String>,
    is_protected: bool,
    confirmation: Option<String>,
}

impl HeldObjectTracker {
    fn with_entry<T>(
        &self,
        placement: &ObjectKey,
        use_it: impl FnOnce(&mut HeldObjectsEntry) -> T,
    ) -> T {
        use_it(self.entries.lock().entry(placement.clone()).or_default())
    }

    pub(super) fn record_vanished_uids(&self, placement: &ObjectKey, uids: HashSet<String>) {
        self.with_entry(placement, |entry| entry.vanished = uids);
    }

    pub(super) fn vanished_uids(&self, placement: &ObjectKey) -> HashSet<String> {
        self.with_entry(placement, |entry| entry.vanished.clone())
    }

    pub(super) fn record_unserved_kind(
        &self,
        placement: &ObjectKey,
        kind: Option<GroupVersionKind>,
    ) {
        self.with_entry(placement, |entry| entry.unserved = kind);
    }

    /// The placements whose selection lacks this object. Its changes matter to them even if the rules skip it.
    pub(super) fn placements_missing_object(
        &self,
        kind: &GroupVersionKind,
        key: &ObjectKey,
    ) -> Vec<ObjectKey> {
        let missing = self.missing.lock();
        if missing.is_empty() {
            return Vec::new();
        }
        let id = ManifestId {
            group: kind.group.clone(),
            version: String::new(),
            kind: kind.kind.clone(),
            namespace: Some(key.namespace.clone()).filter(|namespace| !namespace.is_empty()),
            name: key.name.clone(),
        };
        let missing = missing.iter().filter(|(_, ids)| ids.contains(&id));
        missing.map(|(placement, _)| placement.clone()).collect()
    }

    pub(super) fn record_missing_objects(&self, placement: &ObjectKey, objects: &[Arc<Manifest>]) {
        let mut missing = self.missing.lock();
        if objects.is_empty() {
            missing.remove(placement);
        } else {
            let ids = objects.iter().map(|manifest| manifest.id.any_version());
            missing.insert(placement.clone(), ids.collect());
        }
    }

    pub(super) fn forget(&self, placement: &ObjectKey) {
        self.entries.lock().remove(placement);
        self.missing.lock().remove(placement);
    }
}

/// The watches of a placement.
pub(super) struct PlacementWatches(Vec<WatchedKindCache>);

type WatchedKindCache = (GroupVersionKind, ApiResource, Cache<Meta>);

impl PlacementWatches {
    pub(super) const fn all(watches: Vec<WatchedKindCache>) -> Self {
        Self(watches)
    }

    /// Only the watches whose first list is complete, because the others don't show that an object is gone.
    pub(super) fn only_synced(mut watches: Vec<WatchedKindCache>) -> Self {
        watches.retain(|(.., cache)| cache.is_synced());
        Self(watches)
    }

    /// The watch of a kind, in any version.
    pub(super) fn watch_for_kind(
        &self,
        group: &str,
        kind: &str,
    ) -> Option<(&ApiResource, &Cache<Meta>)> {
        let mut all = self.0.iter();
        let found = all.find(|(known, ..)| known.group == group && known.kind == kind);
        found.map(|(_, resource, cache)| (resource, cache))
    }

    fn crd_watch(&self) -> Option<(&ApiResource, &Cache<Meta>)> {
        let kind = crd_kind();
        self.watch_for_kind(&kind.group, &kind.kind)
    }

    /// The CRD of an object, as far as the watch has reported it.
    fn crd_of(&self, id: &ManifestId) -> Option<Arc<Meta>> {
        let (resource, _) = self.watch_for_kind(&id.group, &id.kind)?;
        let key = ObjectKey::cluster(crd_name(resource));
        self.crd_watch()?.1.get(&key)
    }

    pub(super) fn look_up_object(&self, id: &ManifestId, vanished: &HashSet<String>) -> Sighting {
        let Some((_, cache)) = self.watch_for_kind(&id.group, &id.kind) else {
            return Sighting::Unwatched;
        };
        let key = ObjectKey::namespaced(id.namespace.as_deref().unwrap_or_default(), &id.name);
        let stands = |meta: &Arc<Meta>| {
            meta.metadata.deletion_timestamp.is_none()
                && meta.uid().is_none_or(|uid| !vanished.contains(&uid))
        };
        let meta = cache.get(&key).filter(stands);
        meta.map_or(Sighting::Gone, Sighting::Present)
    }
}

fn crd_name(resource: &ApiResource) -> String {
    format!("{}.{}", resource.plural, resource.group)
}

/// The state of a kind's CRD, according to the API server.
enum CrdState {
    Found(Arc<Meta>),
    /// The CRD does not exist, and no other server provides the kind.
    Gone,
    /// The CRD does not exist or the hub may not read it, but the kind is served.
    Served,
}

impl Resources {
    /// The objects to place: those that the selectors have `found`, and those of the `latest` snapshot that stay. That
    /// snapshot is read only after a restart, and only if it differs from the selection.
    ///
    /// # Errors
    /// The hub's API server did not answer. Then nothing may be decided.
    pub async fn selection_with_held_objects(
        &self,
        placement: &Placement,
        latest: Option<&Group>,
        found: Arc<Selection>,
    ) -> Result<Protected, ApiError> {
        let (key, holds) = (ObjectKey::of(placement), &self.inner.holds);
        let basis = HoldInputs {
            snapshot: latest.and_then(|group| group.master.as_ref()?.uid()),
            is_protected: is_protected(placement),
            confirmation: placement.annotations().get(keys::DELETE_HELD).cloned(),
        };
        let known = holds.with_entry(&key, |entry| {
            let (then, last) = entry.last.as_ref()?;
            (*then == basis && Arc::ptr_eq(&last.found, &found)).then(|| last.clone())
        });
        if let Some(known) = known {
            return Ok(known);
        }
        let watched = PlacementWatches::all(self.inner.watches.used_by(&key));
        holds.with_entry(&key, |entry| entry.record_crds(&found, &watched));
        let stored = match latest {
            Some(group) => self.stored_objects(&key, group, &found).await?,
            None => Arc::default(),
        };
        let result = match latest {
            Some(group) if !basis.is_protected => {
                self.hold_missing_objects(placement, group, &stored, &watched, found)
                    .await?
            }
            _ => Protected::of(found, &stored),
        };
        holds.with_entry(&key, |entry| {
            entry.retain_latest_and_next(latest.and_then(Group::hash), &result.selection);
            entry.last = Some((basis, result.clone()));
        });
        Ok(result)
    }

    /// Records the CRDs of custom objects on new snapshots, for later decisions about holding those objects.
    pub(crate) fn record_crds_on_snapshots(&self, placement: &ObjectKey, parts: &mut [Snapshot]) {
        self.inner.holds.with_entry(placement, |entry| {
            let known = &entry.definitions;
            for part in parts.iter_mut().filter(|_| !known.is_empty()) {
                held::record_definitions(part, |id| Some(known.get(id)?.definition.as_str()));
            }
        });
    }

    /// A message about the objects that stay on clusters while a flag or a deleted CRD makes the selectors unusable.
    pub(crate) fn stuck_selection_message(&self, placement: &Placement) -> Option<String> {
        let key = ObjectKey::of(placement);
        let unserved = self
            .inner
            .holds
            .with_entry(&key, |entry| entry.unserved.clone());
        let placed = selected_before(placement);
        held::message_while_stuck(&key, placed, &self.inner.filter, unserved.as_ref())
    }

    /// The objects of a placement's latest snapshot. It is read only if it differs from what was `found`.
    pub(super) async fn stored_objects(
        &self,
        placement: &ObjectKey,
        group: &Group,
        found: &Selection,
    ) -> Result<Arc<[Arc<Manifest>]>, ApiError> {
        let (holds, hash) = (&self.inner.holds, group.hash().unwrap_or_default());
        if let Some(known) = holds.with_entry(placement, |entry| entry.contents.get(hash).cloned())
        {
            return Ok(known);
        }
        let objects: Arc<[_]> = if hash.parse().is_ok_and(|hash| is_hash_of(hash, found)) {
            found.manifests.as_slice().into()
        } else {
            let parts = self.fetch_and_cache_parts(placement, group).await?;
            let edition = Edition::of(group.master.as_deref());
            holds
                .with_entry(placement, |entry| {
                    entry.unpack_snapshot(parts, edition, found)
                })
                .into()
        };
        holds.with_entry(placement, |entry| {
            entry.contents.insert(hash.to_owned(), Arc::clone(&objects));
        });
        Ok(objects)
    }

    /// Adds the missing objects that nobody has deleted or deselected.
    async fn hold_missing_objects(
        &self,
        placement: &Placement,
        group: &Group,
        stored: &[Arc<Manifest>],
        watched: &PlacementWatches,
        found: Arc<Selection>,
    ) -> Result<Protected, ApiError> {
        let (key, holds) = (ObjectKey::of(placement), &self.inner.holds);
        let missing = missing(&found.manifests, stored);
        // Record the missing objects before reading the watches, so that every later change wakes the placement.
        holds.record_missing_objects(&key, &missing);
        let verdicts: Vec<Verdict> = {
            let terms = matcher::read(&placement.spec.resource_selectors).unwrap_or_default();
            let vanished = holds.vanished_uids(&key);
            let look = |id: &ManifestId| watched.look_up_object(id, &vanished);
            let judge = Judge::new(&key, &terms, &self.inner.filter, stored, &look);
            missing.iter().map(|object| judge.verdict(object)).collect()
        };
        let (mut kept, mut reasons, mut asked) = (Vec::new(), Vec::new(), HashMap::new());
        for (object, verdict) in missing.into_iter().zip(verdicts) {
            let why = match verdict {
                Verdict::Stays(why) => Some(why),
                Verdict::AskDefinition => self
                    .was_deleted_with_crd(&key, group, &object.id, watched, &mut asked)
                    .await?
                    .then_some(Why::Definition),
                _ => None,
            };
            let Some(why) = why else { continue };
            if why == Why::Definition {
                holds.with_entry(&key, |entry| entry.record_lost_crd(&object.id));
            }
            reasons.push((object.id.clone(), why));
            kept.push(object);
        }
        let snapshot = group.name().unwrap_or_default();
        Ok(match held::message(placement, &snapshot, &reasons) {
            Some(message) => Protected::keeping(found, kept, message),
            None => Protected::nothing(found),
        })
    }

    /// Whether an object was deleted together with its CRD. `asked` caches the API server's answers by CRD name.
    async fn was_deleted_with_crd(
        &self,
        placement: &ObjectKey,
        group: &Group,
        id: &ManifestId,
        watched: &PlacementWatches,
        asked: &mut HashMap<String, CrdState>,
    ) -> Result<bool, ApiError> {
        let recorded = self.inner.holds.with_entry(placement, |entry| {
            let known = entry.definitions.get(&id.any_version());
            known.map(|known| known.definition.clone())
        });
        let master = group.master.as_ref();
        let stored_at = master.and_then(|master| master.metadata.creation_timestamp.as_ref());
        let went =
            |crd: &Meta| held::went_with_definition(&crd.metadata, recorded.as_deref(), stored_at);
        let seen = watched.crd_of(id);
        let Some((resource, _)) = watched.watch_for_kind(&id.group, &id.kind) else {
            return Ok(true);
        };
        if seen.is_some_and(|crd| went(&crd)) {
            return Ok(true);
        }
        let name = crd_name(resource);
        if !asked.contains_key(&name) {
            let answer = self.fetch_crd_state(resource, id, recorded.is_some());
            asked.insert(name.clone(), answer.await?);
        }
        Ok(match asked.get(&name) {
            Some(CrdState::Found(crd)) => went(crd),
            Some(CrdState::Served) => false,
            Some(CrdState::Gone) | None => true,
        })
    }

    async fn fetch_crd_state(
        &self,
        resource: &ApiResource,
        id: &ManifestId,
        had_one: bool,
    ) -> Result<CrdState, ApiError> {
        let client = self.inner.watches.client();
        let crds = ApiResource::from_gvk(&crd_kind());
        let crds: Api<DynamicObject> = Api::all_with(client.clone(), &crds);
        let crd = crds.get_metadata(&crd_name(resource)).await;
        let crd = crd.map_err(ApiError::from_kube);
        if had_one && matches!(crd, Err(ApiError::NotFound(_))) {
            return Ok(CrdState::Gone);
        }
        if let Some(crd) = none_if_refused_or_missing(crd)? {
            return Ok(CrdState::Found(Arc::new(crd)));
        }
        let objects = dynamic_api(
            client,
            resource,
            id.namespace.as_deref().unwrap_or_default(),
        );
        let first = objects.list_metadata(&ListParams::default().limit(1)).await;
        match first.map_err(ApiError::from_kube) {
            Ok(_) => Ok(CrdState::Served),
            Err(ApiError::NotFound(_)) => Ok(CrdState::Gone),
            Err(error) => Err(error),
        }
    }
}

impl HeldObjectsEntry {
    /// An object keeps the CRD under which it was first seen: the watch of CRDs may show a new one while the watch of
    /// the kind still shows the old objects.
    fn record_crds(&mut self, found: &Selection, watched: &PlacementWatches) {
        let manifests = found.manifests.iter();
        for manifest in manifests.filter(|manifest| held::may_be_custom(&manifest.id)) {
            let id = manifest.id.any_version();
            let object = manifest.source.as_ref().map(|source| source.uid.clone());
            let known = self.definitions.get(&id);
            if known.is_some_and(|known| known.object == object) {
                continue;
            }
            let crd = watched.crd_of(&id);
            match crd.and_then(|crd| held::definition_uid(&crd.metadata)) {
                Some(definition) => self
                    .definitions
                    .insert(id, ObjectAndCrdUids { object, definition }),
                None => self.definitions.remove(&id),
            };
        }
    }

    /// Without a record, the next snapshot would be younger than a new CRD, and the object would count as deleted.
    fn record_lost_crd(&mut self, id: &ManifestId) {
        let lost = || ObjectAndCrdUids {
            object: None,
            definition: held::LOST_DEFINITION.to_owned(),
        };
        self.definitions
            .entry(id.any_version())
            .or_insert_with(lost);
    }

    /// The objects in the parts of a snapshot. Those that have not changed are shared with the selection.
    fn unpack_snapshot(
        &mut self,
        parts: Vec<Snapshot>,
        edition: Edition,
        found: &Selection,
    ) -> Vec<Arc<Manifest>> {
        let found: HashMap<_, _> = found.manifests.iter().map(|m| (&m.id, m)).collect();
        let mut objects = Vec::new();
        for part in parts {
            let records = sources_of(&part)
                .into_iter()
                .zip(held::definitions_of(&part));
            for (raw, (source, definition)) in part.spec.selected_resources.into_iter().zip(records)
            {
                let mut object = raw.0;
                // Other hubs store more fields. Strip them like `hash_in`, so that a held object makes no new version.
                if !edition.places_what_authors_wrote() && !is_vouched(&object) {
                    sanitise::selected(&mut object);
                }
                let manifest = Manifest::of_snapshot(object).made_from(source);
                let now = found.get(&manifest.id);
                if let (Some(definition), None) = (definition, now) {
                    let object = manifest.source.as_ref().map(|source| source.uid.clone());
                    let entry = self.definitions.entry(manifest.id.any_version());
                    entry.or_insert(ObjectAndCrdUids { object, definition });
                }
                let same = now.filter(|now| now.digest == manifest.digest);
                objects.push(same.map_or_else(|| Arc::new(manifest), |same| Arc::clone(same)));
            }
        }
        objects
    }

    /// Forgets everything that is neither in the latest snapshot nor in the next one.
    fn retain_latest_and_next(&mut self, latest: Option<&str>, next: &Selection) {
        self.contents.retain(|hash, _| Some(&**hash) == latest);
        let known = self.contents.entry(next.hash.to_string());
        known.or_insert_with(|| next.manifests.as_slice().into());
        if !self.definitions.is_empty() {
            let objects = self.contents.values().flat_map(|objects| objects.iter());
            let ids: HashSet<_> = objects.map(|object| object.id.any_version()).collect();
            self.definitions.retain(|id, _| ids.contains(id));
        }
    }
}
