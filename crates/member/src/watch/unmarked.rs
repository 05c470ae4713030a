//! Watches on objects that lack the hub's label: those that are only compared, or that must not be taken over.
//!
//! No selector matches just these objects, and a watch for each would not scale. So there is one watch per kind, for
//! metadata only, while a Work needs it. A change of an object wakes the Works that read it, and they read it again.
//! Until then, what they read stays valid.

pub(crate) mod endpoints;

use std::collections::HashMap;
use std::sync::Arc;

use futures::future::join_all;
use kube::Client;
use kube::core::{DynamicObject, GroupVersionKind, ObjectMeta, PartialObjectMeta};
use kube::runtime::watcher;
use parking_lot::Mutex;
use serde_json::json;
use windlass_api::ObjectKey;
use windlass_cluster::cache::DeltaText;
use windlass_cluster::discovery::KnownKind;
use windlass_cluster::{Cache, CacheOptions, Change};
use windlass_objects::chart_crds::{CrdAction, KeepCause};
use windlass_objects::manifest::ManifestId;
use windlass_status::digest::Digest;

use self::endpoints::EndpointWatches;
use crate::rules::schema::has_reliable_generation;
use crate::watch::placed::{AT_ONCE, SYNC_TIMEOUT, Wake, gvk, key_of};

type UnlabelledObjectMeta = PartialObjectMeta<DynamicObject>;

pub(crate) struct UnlabelledWatches {
    /// The endpoints that new webhooks wait for. A selector matches just these.
    pub endpoints: EndpointWatches,
    /// The Pods that would show that a Service is not cut off.
    pub service_pods: EndpointWatches,
    client: Client,
    wake: Wake,
    kinds: Mutex<HashMap<GroupVersionKind, KindWatch>>,
}

/// The watch of one kind.
#[derive(Clone)]
struct KindWatch {
    cache: Cache<UnlabelledObjectMeta>,
    /// The objects that each Work has read, by the Work's name.
    readers: Arc<Mutex<HashMap<String, KindReads>>>,
}

/// What a Work has read of one kind.
struct KindReads {
    /// Digest of the desired state. A new desired state may cause writes, so it gets fresh reads.
    desired: Digest,
    /// None for objects that did not exist.
    objects: HashMap<ObjectKey, Option<LastReadObject>>,
}

/// An object as it was read.
struct LastReadObject {
    version: Option<String>,
    fingerprint: String,
    follows_status: bool,
    kept: Option<CrdAction>,
    /// The object as JSON. Its copies on other clusters share most of that memory.
    json: DeltaText,
}

impl LastReadObject {
    fn of(read: &ObjectRead<'_>, live: &DynamicObject) -> Self {
        let id = read.id;
        let json = serde_json::to_vec(live).unwrap_or_default();
        Self {
            version: live.metadata.resource_version.clone(),
            fingerprint: fingerprint(&live.metadata, has_reliable_generation(&id.kind)),
            follows_status: read.follows_status,
            kept: read.kept.cloned(),
            json: DeltaText::new(&json, id),
        }
    }
}

/// An object that a sync has read; `live` is none if it does not exist.
pub(crate) struct ObjectRead<'a> {
    pub kind: &'a KnownKind,
    pub id: &'a ManifestId,
    pub live: Option<&'a DynamicObject>,
    /// Whether a change of only its status wakes the Work, too.
    pub follows_status: bool,
    /// The decision to keep the object, if it is from a chart's folder `crds/`.
    pub kept: Option<&'a CrdAction>,
}

/// The cached state of an object that lacks the hub's label.
pub(crate) enum UnlabelledLookup {
    Unknown,
    Absent,
    Object(Box<DynamicObject>),
}

/// Whether watches report the next change of all objects of a Work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WatchCoverage {
    Complete,
    /// A kind can't be watched, or its first list is not complete.
    Unwatched,
    /// An object may have changed between the read and now.
    Raced,
}

impl UnlabelledWatches {
    pub(crate) fn new(client: Client, wake: Wake) -> Self {
        Self {
            endpoints: EndpointWatches::new(client.clone(), Arc::clone(&wake)),
            service_pods: EndpointWatches::new(client.clone(), Arc::clone(&wake)),
            client,
            wake,
            kinds: Mutex::default(),
        }
    }

    /// An object as the Work last read it, if it has not changed since.
    pub(crate) fn get(
        &self,
        work: &str,
        desired: Digest,
        kind: &KnownKind,
        id: &ManifestId,
    ) -> UnlabelledLookup {
        let kind = self.kinds.lock().get(&gvk(kind)).cloned();
        let Some(kind) = kind.filter(KindWatch::is_healthy) else {
            return UnlabelledLookup::Unknown;
        };
        let key = key_of(id);
        let current = kind.cache.get(&key);
        let readers = kind.readers.lock();
        let reads = readers.get(work).filter(|reads| reads.desired == desired);
        match (reads.and_then(|reads| reads.objects.get(&key)), current) {
            (Some(None), None) => UnlabelledLookup::Absent,
            (Some(Some(stored)), Some(current))
                if stored.version == current.metadata.resource_version =>
            {
                serde_json::from_slice(&stored.json.text())
                    .map_or(UnlabelledLookup::Unknown, UnlabelledLookup::Object)
            }
            _ => UnlabelledLookup::Unknown,
        }
    }

    /// An object that the Work has decided to keep, and why, if it has not changed since.
    pub(crate) fn kept_crd(
        &self,
        work: &str,
        desired: Digest,
        kind: &KnownKind,
        id: &ManifestId,
    ) -> Option<(DynamicObject, Option<KeepCause>)> {
        let UnlabelledLookup::Object(live) = self.get(work, desired, kind, id) else {
            return None;
        };
        let watch = self.kinds.lock().get(&gvk(kind)).cloned()?;
        let readers = watch.readers.lock();
        match &readers.get(work)?.objects.get(&key_of(id))?.as_ref()?.kept {
            Some(CrdAction::Keep(cause)) => Some((*live, cause.clone())),
            _ => None,
        }
    }

    /// Sets which objects wake a Work from now on. Starts missing watches, and ends unused ones.
    pub(crate) async fn watch_objects(
        &self,
        work: &str,
        desired: Digest,
        reads: &[ObjectRead<'_>],
    ) -> WatchCoverage {
        let used = self.register_reads(work, desired, reads);
        let starting = used.iter().filter(|kind| kind.cache.failure().is_none());
        let first_lists = join_all(starting.map(|kind| kind.cache.wait_synced()));
        // If a list takes too long, the result is `WatchCoverage::Unwatched`.
        drop(tokio::time::timeout(SYNC_TIMEOUT, first_lists).await);
        let unwatchable = reads.iter().any(|read| !read.kind.watchable);
        let each = used.iter().map(|kind| kind.coverage(work));
        each.chain(unwatchable.then_some(WatchCoverage::Unwatched))
            .max()
            .unwrap_or(WatchCoverage::Complete)
    }

    /// Forgets a deleted Work.
    pub(crate) fn forget_work(&self, work: &str) {
        self.endpoints.retain_watches(work, &[]);
        self.service_pods.retain_watches(work, &[]);
        self.kinds
            .lock()
            .retain(|_, kind| kind.set_reads(work, None));
    }

    /// Ends all watches.
    pub(crate) fn stop(&self) {
        self.endpoints.stop();
        self.service_pods.stop();
        self.kinds
            .lock()
            .values()
            .for_each(|kind| kind.cache.stop());
    }

    fn register_reads(
        &self,
        work: &str,
        desired: Digest,
        reads: &[ObjectRead<'_>],
    ) -> Vec<KindWatch> {
        let mut by_kind: HashMap<_, (&KnownKind, HashMap<_, _>)> = HashMap::new();
        for read in reads.iter().filter(|read| read.kind.watchable) {
            let stored = read.live.map(|live| LastReadObject::of(read, live));
            let (_, objects) = by_kind
                .entry(gvk(read.kind))
                .or_insert((read.kind, HashMap::new()));
            objects.insert(key_of(read.id), stored);
        }
        let mut kinds = self.kinds.lock();
        kinds.retain(|key, kind| by_kind.contains_key(key) || kind.set_reads(work, None));
        let mut used = Vec::new();
        for (key, (known, objects)) in by_kind {
            let kind = kinds.entry(key).or_insert_with(|| self.start(known));
            kind.set_reads(work, Some(KindReads { desired, objects }));
            used.push(kind.clone());
        }
        used
    }

    fn start(&self, kind: &KnownKind) -> KindWatch {
        let readers = Arc::<Mutex<HashMap<String, KindReads>>>::default();
        let (shared, wake) = (Arc::clone(&readers), Arc::clone(&self.wake));
        let on_change = move |change: &Change<UnlabelledObjectMeta>| {
            let readers = shared.lock();
            let outdated = readers.iter().filter(|(_, reads)| {
                let read = reads.objects.get(&change.key);
                read.is_some_and(|read| has_changed(read.as_ref(), change.new.as_deref()))
            });
            outdated.for_each(|(work, _)| wake(work, AT_ONCE));
        };
        let options = CacheOptions {
            trim: Some(match has_reliable_generation(&kind.resource.kind) {
                true => trim::<true>,
                false => trim::<false>,
            }),
            on_change: Arc::new(on_change),
            ..Default::default()
        };
        let all = watcher::Config::default();
        let cache =
            Cache::start_metadata("unmarked", &self.client, &kind.resource, None, all, options);
        KindWatch { cache, readers }
    }
}

impl KindWatch {
    fn is_healthy(&self) -> bool {
        self.cache.is_synced() && self.cache.failure().is_none()
    }

    /// Replaces what a Work has read. Returns whether the watch is still needed, and ends it if not.
    fn set_reads(&self, work: &str, reads: Option<KindReads>) -> bool {
        let mut readers = self.readers.lock();
        match reads {
            Some(reads) => readers.insert(work.to_owned(), reads),
            None => readers.remove(work),
        };
        if readers.is_empty() {
            self.cache.stop();
        }
        !readers.is_empty()
    }

    fn coverage(&self, work: &str) -> WatchCoverage {
        if !self.is_healthy() {
            return WatchCoverage::Unwatched;
        }
        let readers = self.readers.lock();
        let mut objects = readers
            .get(work)
            .into_iter()
            .flat_map(|reads| &reads.objects);
        match objects.any(|(key, read)| has_changed(read.as_ref(), self.cache.get(key).as_deref()))
        {
            true => WatchCoverage::Raced,
            false => WatchCoverage::Complete,
        }
    }
}

fn has_changed(read: Option<&LastReadObject>, current: Option<&UnlabelledObjectMeta>) -> bool {
    if let Some((read, current)) = read.filter(|it| it.follows_status).zip(current) {
        return read.version != current.metadata.resource_version;
    }
    read.map(|read| &read.fingerprint)
        != current.and_then(|current| current.metadata.self_link.as_ref())
}

/// Changes whenever an object changes. For kinds with a generation, the status does not count.
pub(crate) fn fingerprint(metadata: &ObjectMeta, by_generation: bool) -> String {
    let generation = metadata
        .generation
        .filter(|generation| by_generation && *generation > 0);
    let version = metadata
        .resource_version
        .as_ref()
        .filter(|_| generation.is_none());
    let parts = json!([
        metadata.uid,
        generation,
        version,
        metadata.labels,
        metadata.annotations,
        metadata.owner_references,
        metadata.deletion_timestamp,
    ]);
    Digest::of_json(&parts).to_string()
}

/// The cache has every object of the kind, so it keeps only a fingerprint, in a field that servers no longer use.
fn trim<const BY_GENERATION: bool>(object: &mut UnlabelledObjectMeta) {
    let all = std::mem::take(&mut object.metadata);
    object.types = None;
    object.metadata = ObjectMeta {
        self_link: Some(fingerprint(&all, BY_GENERATION)),
        name: all.name,
        namespace: all.namespace,
        uid: all.uid,
        resource_version: all.resource_version,
        ..ObjectMeta::default()
    };
}
