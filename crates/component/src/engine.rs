//! Applies and removes the objects of a component. It carries out the decisions of [`crate::decision`] and
//! [`crate::inventory`] with the apply engine of `crates/member`.

mod apply;
mod remove;
mod replacement;

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

pub(crate) use apply::ComponentApplyOutcome;
use jiff::Timestamp;
use kube::Client;
use kube::core::{DynamicObject, GroupVersionKind};
use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_cluster::discovery::KnownKind;
use windlass_cluster::{Discovery, Writer};
use windlass_member::manifest::ManifestId;
use windlass_member::memory::Memory;
use windlass_member::watches::{Scope, Wake, Watches};

use crate::dependent::{ProvidedType, kind_of};
use crate::error::Error;
use crate::object::ObjectWriter;
use crate::owner::Owner;
use crate::ready;
use crate::status::InventoryItem;

/// Maximum number of concurrent requests per component.
const CONCURRENCY: usize = 8;

/// Applies and removes the objects of all components of one controller.
pub(crate) struct Engine {
    reconciler: &'static str,
    writer: Writer,
    objects: ObjectWriter,
    discovery: Discovery,
    watches: Watches,
    /// UID and generation of each object after our last write.
    last_written: Mutex<HashMap<ManifestId, (String, i64)>>,
}

/// A component that is being reconciled.
pub(crate) struct EngineContext<'a> {
    pub key: &'a ObjectKey,
    pub owner: &'a Owner,
    pub now: Timestamp,
    /// Kinds that the component provides besides those of its CRDs and APIServices.
    pub managed: &'a [ProvidedType],
    /// Starts as the stored inventory, and tracks the progress.
    pub inventory: Vec<InventoryItem>,
}

impl Engine {
    /// The engine calls `wake` with the key of a component whose objects have changed.
    pub(crate) fn new(
        reconciler: &'static str,
        client: Client,
        writer: Writer,
        wake: Wake,
    ) -> Self {
        let memory = Arc::<Memory>::default();
        let key = Owner::key(reconciler);
        let scope = Scope {
            selector: key,
            owners: Arc::new(move |object: &DynamicObject| {
                let component = Owner::component_of(reconciler, &object.metadata);
                component.iter().map(ObjectKey::to_string).collect()
            }),
            stands_otherwise: ready::readiness_changed,
        };
        Self {
            reconciler,
            objects: ObjectWriter::new(writer.clone(), Arc::clone(&memory)),
            writer,
            discovery: Discovery::new(client.clone()),
            watches: Watches::new(client, scope, wake, memory),
            last_written: Mutex::default(),
        }
    }

    /// Stops all watches.
    pub(crate) fn stop(&self) {
        self.watches.stop();
    }

    /// Discovers the kinds of objects. Omits kinds that the cluster does not serve.
    ///
    /// # Errors
    /// Discovery fails.
    pub(crate) async fn discover_kinds(
        &self,
        ids: impl Iterator<Item = &ManifestId>,
    ) -> Result<HashMap<ManifestId, KnownKind>, Error> {
        let kinds: BTreeSet<ManifestId> = ids.map(kind_of).collect();
        let mut known = HashMap::new();
        for kind in kinds {
            let gvk = GroupVersionKind::gvk(&kind.group, &kind.version, &kind.kind);
            if let Some(found) = self.discovery.kind(&gvk).await? {
                known.insert(kind, found);
            }
        }
        Ok(known)
    }

    /// Registers the kinds that a component uses.
    pub(crate) async fn register_kinds(
        &self,
        key: &ObjectKey,
        kinds: &HashMap<ManifestId, KnownKind>,
    ) {
        let kinds: Vec<&KnownKind> = kinds.values().collect();
        self.watches.claim(&key.to_string(), &kinds).await;
    }

    /// Forgets a deleted component.
    pub(crate) async fn forget(&self, key: &ObjectKey) {
        let name = key.to_string();
        self.watches.claim(&name, &[]).await;
        self.objects.memory.end(&name);
    }

    async fn read(
        &self,
        kind: &KnownKind,
        id: &ManifestId,
    ) -> Result<Option<DynamicObject>, Error> {
        let namespace = id.namespace.as_deref();
        let live = self.writer.get_dyn(&kind.resource, namespace, &id.name);
        Ok(live.await?)
    }

    fn record_write(&self, id: &ManifestId, live: &DynamicObject) {
        let state = live.metadata.uid.clone().zip(live.metadata.generation);
        let mut last_written = self.last_written.lock();
        match state.filter(|(_, generation)| *generation > 0) {
            Some(state) => last_written.insert(id.any_version(), state),
            None => last_written.remove(&id.any_version()),
        };
    }

    /// Whether an object's spec is unchanged since our last write, regardless of how the server normalizes values.
    fn is_unchanged_since_write(&self, id: &ManifestId, live: &DynamicObject) -> bool {
        let last_written = self.last_written.lock();
        last_written
            .get(&id.any_version())
            .is_some_and(|(uid, generation)| {
                live.metadata.uid.as_ref() == Some(uid)
                    && live.metadata.generation == Some(*generation)
            })
    }

    fn forget_object(&self, id: &ManifestId) {
        self.objects.memory.erase(id);
        let mut last_written = self.last_written.lock();
        last_written.remove(&id.any_version());
    }
}
