//! Watches on the metadata of the ConfigMaps and Secrets that specs refer to. A change of such an object queues the
//! components that refer to it. Contents are read when they are needed, and not kept.
//!
//! An operator that only needs to know whether they exist uses [`Wakes::OnIdentity`] and [`ReferenceWatches::missing`].

use std::collections::{HashMap, HashSet};
use std::future::Future;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::core::{ApiResource, DynamicObject, PartialObjectMeta};
use kube::runtime::watcher;
use kube::{Api, Client};
use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_cluster::{ApiError, Cache, CacheOptions, Change, Queue};

use crate::reference::walk::Found;
use crate::reference::{CONFIG_MAP, CONFIG_MAP_KEY, SECRET, SECRET_KEY};

/// Kind of an object that specs refer to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    /// ConfigMap.
    ConfigMap,
    /// Secret.
    Secret,
}

impl Kind {
    fn resource(self) -> ApiResource {
        match self {
            Self::ConfigMap => ApiResource::erase::<ConfigMap>(&()),
            Self::Secret => ApiResource::erase::<Secret>(&()),
        }
    }
}

/// The changes of an object that queue the components that refer to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Wakes {
    /// Every change.
    #[default]
    OnChange,
    /// Only the object's creation, deletion, or replacement by another object of the same name.
    OnIdentity,
}

/// Metadata of an object that specs refer to.
pub type Metadata = PartialObjectMeta<DynamicObject>;

/// A referenced object.
type ReferencedObject = (Kind, ObjectKey);
type ReferrersByObject = Arc<Mutex<HashMap<ReferencedObject, HashSet<ObjectKey>>>>;

/// Watches the ConfigMaps and Secrets that components refer to, and queues those components when they change.
pub struct ReferenceWatches {
    client: Client,
    namespace: Option<String>,
    queue: Queue<ObjectKey>,
    wakes: Wakes,
    users: ReferrersByObject,
    /// The inverse of `users`, so that the cost of a reconcile depends only on that component's references.
    uses: Mutex<HashMap<ObjectKey, HashSet<ReferencedObject>>>,
    /// Components that may still be missing a referenced object.
    waiting: Arc<Mutex<HashSet<ObjectKey>>>,
    caches: Mutex<HashMap<Kind, Cache<Metadata>>>,
}

impl ReferenceWatches {
    /// Watches one namespace, or all. Every change adds the affected components to `queue`.
    #[must_use]
    pub fn new(client: Client, namespace: Option<String>, queue: Queue<ObjectKey>) -> Self {
        Self {
            client,
            namespace,
            queue,
            wakes: Wakes::default(),
            users: ReferrersByObject::default(),
            uses: Mutex::default(),
            waiting: Arc::default(),
            caches: Mutex::default(),
        }
    }

    /// Sets which changes trigger a reconcile. Call it before the first watch starts.
    #[must_use]
    pub fn wakes(mut self, wakes: Wakes) -> Self {
        self.wakes = wakes;
        self
    }

    /// Registers the references of a component. Call it before you load them. Returns whether the watches will report
    /// every later change.
    pub fn claim(&self, component: &ObjectKey, found: &[Found]) -> bool {
        self.waits(component, !found.is_empty());
        let used = found.iter().filter_map(|reference| {
            let kind = match reference.kind {
                CONFIG_MAP | CONFIG_MAP_KEY => Kind::ConfigMap,
                SECRET | SECRET_KEY => Kind::Secret,
                _ => return None,
            };
            Some((kind, reference.value.get("name")?.as_str()?))
        });
        self.register_references(component, used)
    }

    /// Like [`Self::claim`], but takes the kinds and names of objects in the component's namespace.
    fn register_references<'a>(
        &self,
        component: &ObjectKey,
        used: impl Iterator<Item = (Kind, &'a str)>,
    ) -> bool {
        let key = |name: &str| ObjectKey::namespaced(component.namespace.clone(), name);
        let used: HashSet<ReferencedObject> = used.map(|(kind, name)| (kind, key(name))).collect();
        let kinds: HashSet<Kind> = used.iter().map(|(kind, _)| *kind).collect();
        // No short-circuit: the call also starts the watch of each kind.
        let unwatched = kinds
            .into_iter()
            .filter(|kind| !self.ensure_watch(*kind))
            .count();
        let is_watched = unwatched == 0;
        let before = {
            let mut uses = self.uses.lock();
            if used.is_empty() {
                uses.remove(component)
            } else {
                uses.insert(component.clone(), used.clone())
            }
        };
        let before = before.unwrap_or_default();
        let mut users = self.users.lock();
        for target in before.difference(&used) {
            if let Some(of_target) = users.get_mut(target) {
                of_target.remove(component);
                if of_target.is_empty() {
                    users.remove(target);
                }
            }
        }
        for target in used.difference(&before) {
            let of_target = users.entry(target.clone()).or_default();
            of_target.insert(component.clone());
        }
        is_watched
    }

    /// Records whether a component waits for an object that it refers to.
    pub fn waits(&self, component: &ObjectKey, waits: bool) {
        let mut waiting = self.waiting.lock();
        if waits {
            waiting.insert(component.clone());
        } else {
            waiting.remove(component);
        }
    }

    /// Stops all watches.
    pub fn stop(&self) {
        let caches = self.caches.lock();
        caches.values().for_each(Cache::stop);
    }

    /// Returns the cache of a kind. The first call starts its watch.
    pub fn cache(&self, kind: Kind) -> Cache<Metadata> {
        let mut caches = self.caches.lock();
        let cache = caches.entry(kind).or_insert_with(|| {
            let name = match kind {
                Kind::ConfigMap => "config maps",
                Kind::Secret => "secrets",
            };
            let (resource, namespace) = (kind.resource(), self.namespace.as_deref());
            let config = watcher::Config::default();
            let options = self.cache_options(kind);
            Cache::start_metadata(name, &self.client, &resource, namespace, config, options)
        });
        cache.clone()
    }

    /// Whether the watch of a kind is up.
    fn ensure_watch(&self, kind: Kind) -> bool {
        self.cache(kind).is_synced()
    }

    fn cache_options(&self, kind: Kind) -> CacheOptions<Metadata> {
        let (users, waiting) = (Arc::clone(&self.users), Arc::clone(&self.waiting));
        let (queue, wakes) = (self.queue.clone(), self.wakes);
        CacheOptions {
            trim: Some(trim as fn(&mut Metadata)),
            on_change: Arc::new(move |change: &Change<Metadata>| {
                if wakes == Wakes::OnIdentity && has_same_uid(change) {
                    return;
                }
                let (users, waiting) = (users.lock(), waiting.lock());
                let concerned = users.get(&(kind, change.key.clone()));
                // Components have read the objects of the first list, unless they were reconciled before it arrived.
                let concerned = concerned
                    .into_iter()
                    .flatten()
                    .filter(|user| !change.initial || waiting.contains(*user));
                concerned.for_each(|user| queue.add(user.clone()));
            }),
            ..CacheOptions::default()
        }
    }

    /// Whether the watch of a kind reports what is created and deleted from now on.
    #[must_use]
    pub fn is_healthy(&self, kind: Kind) -> bool {
        let cache = self.cache(kind);
        cache.is_synced() && cache.failure().is_none()
    }

    /// Returns the objects that a component names and that don't exist, in the order given. The component is queued
    /// when that changes.
    ///
    /// The watch may lag behind or be down. An object that it does not show is therefore read from the server, as
    /// metadata only, before it counts as missing.
    ///
    /// # Errors
    /// If the server can't be read.
    pub async fn missing(
        &self,
        component: &ObjectKey,
        kind: Kind,
        names: &[&str],
    ) -> Result<Vec<String>, ApiError> {
        self.waits(component, !names.is_empty());
        let is_watched =
            self.register_references(component, names.iter().map(|name| (kind, *name)));
        let cache = Some(self.cache(kind)).filter(|_| self.is_healthy(kind));
        let is_cached = |name: &str| {
            let key = ObjectKey::namespaced(component.namespace.clone(), name);
            cache
                .as_ref()
                .is_some_and(|cache| cache.get(&key).is_some())
        };
        let api: Api<DynamicObject> =
            Api::namespaced_with(self.client.clone(), &component.namespace, &kind.resource());
        let ask = |name: String| {
            let api = api.clone();
            async move {
                let found = api.get_metadata_opt(&name).await;
                Ok(found.map_err(ApiError::from_kube)?.is_some())
            }
        };
        let missing = find_missing(names, is_cached, ask).await?;
        if is_watched {
            self.waits(component, false);
        }
        Ok(missing)
    }
}

async fn find_missing<F: Future<Output = Result<bool, ApiError>>>(
    names: &[&str],
    is_cached: impl Fn(&str) -> bool,
    ask: impl Fn(String) -> F,
) -> Result<Vec<String>, ApiError> {
    let mut missing = Vec::new();
    for name in names {
        if !is_cached(name) && !ask((*name).to_owned()).await? {
            missing.push((*name).to_owned());
        }
    }
    Ok(missing)
}

/// Whether the object has the same UID after a change.
fn has_same_uid(change: &Change<Metadata>) -> bool {
    let identity = |one: &Option<Arc<Metadata>>| one.as_ref().map(|one| one.metadata.uid.clone());
    identity(&change.old) == identity(&change.new)
}

/// Keeps only the name and the version of an object.
fn trim(object: &mut Metadata) {
    object.metadata.labels = None;
    object.metadata.annotations = None;
    object.metadata.owner_references = None;
}

#[cfg(test)]
mod tests;
