//! The content of resource snapshots. It is fetched when a binding needs it, unless the hub has just written it. It
//! is shared while it is in use. It has the values of its Secrets, or references in place of those that are missing.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use kube::ResourceExt;
use kube::core::ObjectMeta;
use parking_lot::Mutex;
use serde_json::Value;
use windlass_api::ObjectKey;
use windlass_api::raw::stored_size;
use windlass_api::scoped::{Snapshot, SnapshotMeta};
use windlass_cluster::{ApiError, Writer};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::secret_values::{SecretValues, has_references};
use windlass_plan::catalog::{Catalog, Listed};
use windlass_plan::content::{Content, hashes_of, sources_of};
use windlass_plan::identifier::id_of;
use windlass_plan::owner::placement_of;
use windlass_plan::packing::Places;
use windlass_plan::render;
use windlass_plan::render::Origin;
use windlass_plan::selection::order;
use windlass_plan::selection::rules::ApiFilter;
use windlass_plan::snapshots::Group;

use crate::caches::scoped::api_in;
use crate::decisions::ReconcileDecision;
use crate::history::StoredObjectVersion;
use crate::secret_values;
use crate::world::World;

/// How many contents stay in memory for a placement whose clusters run many versions.
const MOST_KEPT: usize = 3;

/// Fetches and shares contents. Clones share the fetched contents.
#[derive(Clone)]
pub(crate) struct Contents {
    world: World,
    writer: Writer,
    /// The filter for objects that envelopes must not contain.
    filter: Arc<ApiFilter>,
    /// Contents by the UID of their master snapshot. They are freed when they are no longer used.
    shared: Arc<Mutex<HashMap<String, Weak<Content>>>>,
    /// The contents that each placement has used or written last, newest use first.
    kept: Arc<Mutex<HashMap<ObjectKey, Vec<Arc<Content>>>>>,
    /// Current fetches by UID, because all clusters of a placement need the same content at the same time.
    flights: Arc<Mutex<HashMap<String, FetchLock>>>,
    /// For each placement, the size of the newest snapshot that was loaded.
    sizes: Arc<Mutex<HashMap<ObjectKey, SnapshotSize>>>,
}

/// The bytes of the objects in a snapshot. A later snapshot compares as greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SnapshotSize {
    index: u64,
    bytes: usize,
}

/// Locked while a content is being fetched.
type FetchLock = Arc<tokio::sync::Mutex<()>>;

impl Contents {
    /// Creates an empty store.
    #[must_use]
    pub(crate) fn new(world: World, writer: Writer, filter: Arc<ApiFilter>) -> Self {
        Self {
            world,
            writer,
            filter,
            shared: Arc::default(),
            kept: Arc::default(),
            flights: Arc::default(),
            sizes: Arc::default(),
        }
    }

    /// The content of the snapshot group with this master, or `None` if the group is missing or incomplete.
    ///
    /// # Errors
    /// The hub's API server did not answer.
    pub(crate) async fn get(&self, master: &ObjectKey) -> Result<Option<Arc<Content>>, ApiError> {
        let content = self.get_without_caching(master).await?;
        content
            .iter()
            .for_each(|content| self.add_to_cache(content));
        Ok(content)
    }

    fn add_to_cache(&self, content: &Arc<Content>) {
        let mut kept = self.kept.lock();
        let own = kept.entry(content.placement.clone()).or_default();
        own.retain(|it| it.name != content.name);
        own.insert(0, Arc::clone(content));
        own.truncate(MOST_KEPT);
    }

    /// Frees the contents of a placement, except for those of the snapshots that are still in use.
    pub(crate) fn retain_used(&self, placement: &ObjectKey, is_used: impl Fn(&str) -> bool) {
        if let Some(own) = self.kept.lock().get_mut(placement) {
            own.retain(|content| is_used(&content.name));
        }
    }

    /// Like [`Self::get`], for content that is probably not needed again.
    pub(crate) async fn get_without_caching(
        &self,
        master: &ObjectKey,
    ) -> Result<Option<Arc<Content>>, ApiError> {
        self.get_or_load(master, Vec::new()).await
    }

    /// Keeps the content of a group that the hub has just created, so that delivery doesn't fetch it. `created` are
    /// the API server's answers, with the master last.
    pub(crate) async fn cache_created_snapshots(
        &self,
        created: Vec<Snapshot>,
    ) -> Result<(), ApiError> {
        if let Some(master) = created.last().map(ObjectKey::of)
            && let Some(content) = self.get_or_load(&master, created).await?
        {
            self.add_to_cache(&content);
        }
        Ok(())
    }

    async fn get_or_load(
        &self,
        master: &ObjectKey,
        created: Vec<Snapshot>,
    ) -> Result<Option<Arc<Content>>, ApiError> {
        let Some(meta) = self.world.snapshots.get(master) else {
            return Ok(None);
        };
        let uid = meta.uid().unwrap_or_default();
        if let Some(content) = self.find_shared(&uid) {
            return Ok(Some(content));
        }
        let flight = Arc::clone(self.flights.lock().entry(uid.clone()).or_default());
        let landed = flight.lock().await;
        let content = match self.find_shared(&uid) {
            Some(content) => Ok(Some(content)),
            None => self.load(master, &meta, &uid, created).await,
        };
        self.flights.lock().remove(&uid);
        drop(landed);
        content
    }

    fn find_shared(&self, uid: &str) -> Option<Arc<Content>> {
        self.shared.lock().get(uid).and_then(Weak::upgrade)
    }

    async fn load(
        &self,
        master: &ObjectKey,
        meta: &SnapshotMeta,
        uid: &str,
        mut created: Vec<Snapshot>,
    ) -> Result<Option<Arc<Content>>, ApiError> {
        let Some(placement) = placement_of(meta) else {
            return Ok(None);
        };
        let groups = self.world.groups_of(&placement);
        let Some((index, group)) = groups
            .by_name(&master.name)
            .filter(|(_, group)| group.is_complete())
        else {
            return Ok(None);
        };
        let mut objects = Vec::new();
        let mut origins = Vec::new();
        for (number, part) in group.objects().enumerate() {
            let is_same = |it: &Snapshot| it.metadata.uid == part.metadata.uid;
            let part = match created.iter().position(is_same) {
                Some(at) => Some(created.swap_remove(at)),
                None => self.fetch_with_values(&placement, part).await?,
            };
            let Some(part) = part else { return Ok(None) };
            let sources = sources_of(&part);
            origins.extend(sources.into_iter().map(|source| Origin {
                part: number,
                source,
            }));
            objects.extend(part.spec.selected_resources.into_iter().map(|raw| raw.0));
        }
        let is_whole = !objects.iter().any(has_references);
        let (hashes, bytes) = (hashes_of(&objects), stored_size(&objects));
        self.record_size(&placement, SnapshotSize { index, bytes });
        let mut opened = render::open_stored(group, objects, &origins, &self.filter);
        // Sort the objects, because the parts of a snapshot don't keep the order of the selection.
        opened
            .selected
            .sort_by_cached_key(|object| order::key(&id_of(object)));
        let content = Arc::new(opened.into_content(placement, index, group, hashes));
        // The next reader looks for missing values again.
        if is_whole {
            self.register_shared(uid, &content);
        }
        Ok(Some(content))
    }

    /// Maps each object of a snapshot group to the part that contains it. Parts that were deleted are omitted.
    ///
    /// # Errors
    /// The hub's API server did not answer.
    pub(crate) async fn places(&self, group: &Group) -> Result<Places, ApiError> {
        let mut places = Places::new();
        for (number, part) in group.objects().enumerate() {
            let part = self.fetch(part).await?;
            let objects = part.map(|part| part.spec.selected_resources);
            for raw in objects.unwrap_or_default() {
                places.insert(Manifest::of_snapshot(raw.0).id.any_version(), number);
            }
        }
        Ok(places)
    }

    /// The objects of a snapshot group as they were selected. Envelopes are not unpacked.
    ///
    /// # Errors
    /// The hub's API server did not answer.
    pub(crate) async fn objects(
        &self,
        placement: &ObjectKey,
        group: &Group,
    ) -> Result<Vec<Value>, ApiError> {
        let mut objects = Vec::new();
        for part in group.objects() {
            let part = self.fetch_with_values(placement, part).await?;
            let raw = part.map(|part| part.spec.selected_resources);
            objects.extend(raw.unwrap_or_default().into_iter().map(|raw| raw.0));
        }
        Ok(objects)
    }

    /// The objects that a placement selects according to a decision; none if that is unknown.
    pub(crate) fn selected_objects(
        &self,
        placement: &ObjectKey,
        decision: &ReconcileDecision,
    ) -> Option<Arc<Catalog>> {
        let manifests = &decision.selection.as_ref()?.manifests;
        let make = || Arc::new(self.catalog_of(placement, manifests));
        Some(Arc::clone(decision.catalog.get_or_init(make)))
    }

    pub(crate) fn catalog_of(&self, placement: &ObjectKey, selected: &[Arc<Manifest>]) -> Catalog {
        Catalog::of(placement, selected, &self.filter)
    }

    /// Whether `placement` would select an object of `owner` if the hub's flags didn't exclude it.
    pub(crate) async fn is_excluded_by_flags(
        &self,
        id: &ManifestId,
        placement: &ObjectKey,
        owner: &ObjectKey,
    ) -> Result<bool, ApiError> {
        let kind = id.gvk();
        let is_allowed = placement.namespace.is_empty()
            || self.filter.confinement().kind(&id.group, &id.kind).is_ok();
        if !(is_allowed
            && (self.filter.is_left_out(&kind)
                || self.filter.passes_over(&kind, &ObjectMeta::default())))
        {
            return Ok(false);
        }
        let last = self.last_version(owner, id, |_, _| true).await?;
        Ok(last.is_none_or(|last| !last.listed.is_enveloped))
    }

    /// The objects of a snapshot. The catalog is empty if the snapshot is missing or belongs to another placement.
    pub(crate) async fn catalog(
        &self,
        placement: &ObjectKey,
        name: &str,
    ) -> Result<Arc<Catalog>, ApiError> {
        let master = ObjectKey::namespaced(&placement.namespace, name);
        let Some(uid) = self
            .world
            .snapshots
            .get(&master)
            .and_then(|meta| meta.uid())
        else {
            return Ok(Arc::default());
        };
        let catalogs = &mut self.world.history.lock(placement).await.catalogs;
        if let Some(known) = catalogs.get(&uid) {
            return Ok(Arc::clone(known));
        }
        let Some(content) = self
            .get_without_caching(&master)
            .await?
            .filter(|content| content.placement == *placement)
        else {
            return Ok(Arc::default());
        };
        let groups = self.world.groups_of(placement);
        catalogs.retain(|uid, _| {
            groups
                .objects()
                .any(|meta| meta.metadata.uid.as_ref() == Some(uid))
        });
        let catalog = Arc::new(Catalog::of(placement, &content.manifests, &self.filter));
        catalogs.insert(uid, Arc::clone(&catalog));
        Ok(catalog)
    }

    /// The newest stored version of an object that `matches` accepts. `matches` gets the index of the snapshot.
    pub(crate) async fn last_version(
        &self,
        placement: &ObjectKey,
        id: &ManifestId,
        matches: impl Fn(u64, &Listed) -> bool,
    ) -> Result<Option<StoredObjectVersion>, ApiError> {
        let groups = self.world.groups_of(placement);
        let names: Vec<(u64, String)> = groups
            .iter()
            .filter_map(|(index, group)| Some((*index, group.name()?)))
            .collect();
        for (index, name) in names.into_iter().rev() {
            let catalog = self.catalog(placement, &name).await?;
            if let Some(listed) = catalog.get(id).filter(|listed| matches(index, listed)) {
                let snapshot = ObjectKey::namespaced(&placement.namespace, name);
                return Ok(Some(StoredObjectVersion {
                    snapshot,
                    listed: listed.clone(),
                }));
            }
        }
        Ok(None)
    }

    /// Forgets a deleted placement.
    pub(crate) fn forget(&self, placement: &ObjectKey) {
        self.kept.lock().remove(placement);
        self.sizes.lock().remove(placement);
    }

    /// The bytes of the objects in each placement's newest snapshot that was loaded.
    pub(crate) fn version_bytes(&self) -> HashMap<ObjectKey, usize> {
        let all = self.sizes.lock();
        all.iter()
            .map(|(key, it)| (key.clone(), it.bytes))
            .collect()
    }

    fn record_size(&self, placement: &ObjectKey, size: SnapshotSize) {
        let mut all = self.sizes.lock();
        let known = all.entry(placement.clone()).or_insert(size);
        *known = size.max(*known);
    }

    fn register_shared(&self, uid: &str, content: &Arc<Content>) {
        let mut shared = self.shared.lock();
        shared.retain(|_, weak| weak.strong_count() > 0);
        shared.insert(uid.to_owned(), Arc::downgrade(content));
    }

    /// If the copy of the values is lost, the placement's selection may still have them, and they are copied again.
    async fn fetch_with_values(
        &self,
        placement: &ObjectKey,
        meta: &SnapshotMeta,
    ) -> Result<Option<Snapshot>, ApiError> {
        let Some(mut part) = self.fetch(meta).await? else {
            return Ok(None);
        };
        secret_values::reveal_snapshot(self.writer.client(), &mut part).await?;
        let is_whole = |part: &Snapshot| {
            !part
                .spec
                .selected_resources
                .iter()
                .any(|it| has_references(&it.0))
        };
        if !is_whole(&part)
            && let Some(decision) = self.world.decisions.last(placement)
            && let Some(selection) = &decision.selection
        {
            let values = SecretValues::of(selection.manifests.iter().map(|it| &it.object));
            secret_values::objects_mut(&mut part).for_each(|it| values.reveal(it));
            if is_whole(&part)
                && let Some(split) = secret_values::split_snapshot(placement, &part)
            {
                secret_values::write(&self.writer, &split.values).await?;
            }
        }
        Ok(Some(part))
    }

    async fn fetch(&self, meta: &SnapshotMeta) -> Result<Option<Snapshot>, ApiError> {
        let namespace = meta.metadata.namespace.as_deref().unwrap_or_default();
        api_in(self.writer.client().clone(), namespace)
            .get_opt(&meta.name_any())
            .await
            .map_err(ApiError::from_kube)
    }
}
