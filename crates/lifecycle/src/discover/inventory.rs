//! Watches the sources. Each namespace has its own watches, so one that can't be read does not affect the others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kube::Client;
use kube::api::{ApiResource, DynamicObject};
use kube::core::PartialObjectMeta;
use kube::runtime::watcher;
use parking_lot::Mutex;
use prometheus::IntGaugeVec;
use windlass_api::{ObjectKey, backoff};
use windlass_cluster::client::dynamic_api;
use windlass_cluster::signal::Signal;
use windlass_cluster::{ApiError, Cache, CacheOptions, Change, Queue, clock};

use super::origin;
use super::settings::Settings;
use super::source::{ClusterSource, SourceKind, SourcePhase};

const FIRST_RETRY: Duration = Duration::from_millis(500);
const LONGEST_RETRY: Duration = Duration::from_secs(30);

type Metadata = PartialObjectMeta<DynamicObject>;

/// The sources in all namespaces. A change puts the affected ones into the queue.
pub(crate) struct Inventory {
    settings: Settings,
    pub queue: Queue<ObjectKey>,
    /// Whether each namespace can be read.
    readable: IntGaugeVec,
    content: Mutex<InventoryState>,
    namespace_changes: Signal,
}

#[derive(Default)]
struct InventoryState {
    sources: BTreeMap<ObjectKey, ClusterSource>,
    /// The versions of Cluster API's Secrets, by the key of their Cluster.
    versions: BTreeMap<ObjectKey, String>,
    /// Clusters that were being deleted when they vanished, until a worker has seen that.
    deleted: BTreeSet<ObjectKey>,
    /// For each namespace after its first attempt: why it can't be read, if it can't.
    problems: BTreeMap<String, Option<String>>,
    /// Keys to decide about when their namespace can be read again.
    postponed: BTreeSet<ObjectKey>,
}

/// What the inventory has under a key.
pub(crate) struct InventoryEntry {
    pub source: Option<ClusterSource>,
    pub conflicting_source: Option<ObjectKey>,
}

impl Inventory {
    pub(super) fn new(settings: Settings, readable: IntGaugeVec) -> Arc<Self> {
        Arc::new(Self {
            settings,
            queue: Queue::new(),
            readable,
            content: Mutex::default(),
            namespace_changes: Signal::default(),
        })
    }

    /// Returns `None` while the namespace can't be read, because a missing source then proves nothing.
    pub(super) fn get(&self, key: &ObjectKey) -> Option<InventoryEntry> {
        let mut content = self.content.lock();
        let is_watched = self.settings.namespaces.contains(&key.namespace);
        if is_watched && content.problems.get(&key.namespace) != Some(&None) {
            content.postponed.insert(key.clone());
            return None;
        }
        let source = content.sources.get(key).cloned().map(|mut source| {
            let version = || content.versions.get(key).cloned();
            source.version = source.version.or_else(version);
            source
        });
        let conflicting_source = source.as_ref().and_then(|source| {
            let mut others = content.sources.values();
            Some(
                others
                    .find(|other| other.has_name_conflict_with(source))?
                    .key
                    .clone(),
            )
        });
        Some(InventoryEntry {
            source,
            conflicting_source,
        })
    }

    /// Drops a Cluster that has vanished, now that a worker has acted on its deletion.
    pub(crate) fn mark_deletion_handled(&self, key: &ObjectKey) {
        let mut content = self.content.lock();
        if content.deleted.remove(key) {
            content.sources.remove(key);
            self.queue.add(key.clone());
        }
    }

    pub(crate) fn enqueue_all(&self) {
        let content = self.content.lock();
        for key in content.sources.keys() {
            self.queue.add_initial(key.clone());
        }
    }

    /// Waits until each namespace was listed or has failed, so that clashes of names between them are known.
    pub(crate) async fn wait_for_first_lists(&self) {
        let mut waiter = self.namespace_changes.waiter();
        while self.content.lock().problems.len() < self.settings.namespaces.len() {
            waiter.changed().await;
        }
    }

    /// Watches a namespace for ever. After a failure it starts over, because the served version may have changed.
    pub(super) async fn watch(self: Arc<Self>, client: Client, namespace: String) {
        let mut retries = 0;
        loop {
            let started = clock::monotonic();
            let problem =
                match origin::find_served_resource(&client, &self.settings, &namespace).await {
                    Ok(resource) => self.watch_until_error(&client, &resource, &namespace).await,
                    Err(problem) => problem,
                };
            self.set_problem(&namespace, Some(problem));
            if clock::monotonic() > started + LONGEST_RETRY * 2 {
                retries = 0;
            }
            let delay = backoff::delay(FIRST_RETRY, retries, LONGEST_RETRY);
            retries = retries.saturating_add(1);
            clock::sleep(clock::jitter(delay, 0.2)).await;
        }
    }

    /// Watches until that fails, and returns why.
    async fn watch_until_error(
        self: &Arc<Self>,
        client: &Client,
        resource: &ApiResource,
        namespace: &str,
    ) -> String {
        let objects = self.watch_objects(client, resource, namespace);
        let secrets = (self.settings.kind == SourceKind::ClusterApi)
            .then(|| self.watch_secrets(client, namespace));
        let describe = |plural: &str, error: Option<ApiError>| {
            let error = error.unwrap_or_else(|| ApiError::transient("the watch has ended"));
            origin::list_error_message(plural, namespace, &error)
        };
        let secrets_fail = async {
            let Some(secrets) = &secrets else {
                return std::future::pending().await;
            };
            secrets.wait_failing(true).await;
            describe("secrets", secrets.failure())
        };
        let listed = async {
            objects.wait_synced().await;
            if let Some(secrets) = &secrets {
                secrets.wait_synced().await;
            }
            self.drop_unlisted(namespace, &objects, secrets.as_ref());
            self.set_problem(namespace, None);
            std::future::pending().await
        };
        let problem = tokio::select! {
            biased;
            () = objects.wait_failing(true) => describe(&resource.plural, objects.failure()),
            problem = secrets_fail => problem,
            never = listed => never,
        };
        objects.stop();
        secrets.iter().for_each(Cache::stop);
        problem
    }

    fn watch_objects(
        self: &Arc<Self>,
        client: &Client,
        resource: &ApiResource,
        namespace: &str,
    ) -> Cache<DynamicObject> {
        let (this, api_version) = (Arc::clone(self), resource.api_version.clone());
        let on_change = move |change: &Change<DynamicObject>| {
            let read = |object| origin::parse_source(this.settings.kind, &api_version, object);
            match change.new.as_deref() {
                Some(object) => this.set_source(&change.key, read(object)),
                None => this.on_source_removed(&change.key),
            }
        };
        let options = CacheOptions {
            indexes: Vec::new(),
            trim: origin::credential_redactor(self.settings.kind),
            on_change: Arc::new(on_change),
        };
        let selected = watcher::Config::default().labels(&origin::selector(&self.settings));
        let api = dynamic_api(client, resource, namespace);
        Cache::start("sources", api, selected, options)
    }

    fn watch_secrets(self: &Arc<Self>, client: &Client, namespace: &str) -> Cache<Metadata> {
        let this = Arc::clone(self);
        let on_change = move |change: &Change<Metadata>| {
            let state = change.new.as_deref().or(change.old.as_deref());
            let Some((key, version)) = state.and_then(origin::secret_version) else {
                return;
            };
            let mut content = this.content.lock();
            match change.new {
                Some(_) => content.versions.insert(key.clone(), version),
                None => content.versions.remove(&key),
            };
            this.queue.add(key);
        };
        let options = CacheOptions {
            indexes: Vec::new(),
            // kubectl keeps a copy of the data in an annotation.
            trim: Some(|secret: &mut Metadata| secret.metadata.annotations = None),
            on_change: Arc::new(on_change),
        };
        let (kind, all) = (origin::secret_resource(), watcher::Config::default());
        Cache::start_metadata("secrets", client, &kind, Some(namespace), all, options)
    }

    fn set_source(&self, key: &ObjectKey, new: Option<ClusterSource>) {
        let mut content = self.content.lock();
        content.deleted.remove(key);
        if content.sources.get(key) == new.as_ref() {
            return;
        }
        let old = match new {
            Some(new) => content.sources.insert(key.clone(), new),
            None => content.sources.remove(key),
        };
        self.queue.add(key.clone());
        let Some(old) = old else { return };
        // The old name may have become free.
        for other in content
            .sources
            .values()
            .filter(|other| old.has_name_conflict_with(other))
        {
            self.queue.add(other.key.clone());
        }
    }

    fn on_source_removed(&self, key: &ObjectKey) {
        let mut content = self.content.lock();
        let known = content.sources.get(key);
        if known.is_some_and(|source| source.phase == SourcePhase::Deleting) {
            content.deleted.insert(key.clone());
            return self.queue.add(key.clone());
        }
        drop(content);
        self.set_source(key, None);
    }

    /// Drops what has vanished between two watches.
    fn drop_unlisted(
        &self,
        namespace: &str,
        objects: &Cache<DynamicObject>,
        secrets: Option<&Cache<Metadata>>,
    ) {
        let mut content = self.content.lock();
        let mut gone = Vec::new();
        for key in content
            .sources
            .keys()
            .filter(|key| key.namespace == namespace)
        {
            self.queue.add_initial(key.clone());
            gone.extend(objects.get(key).is_none().then(|| key.clone()));
        }
        for key in gone {
            match content.sources[&key].phase {
                SourcePhase::Deleting => drop(content.deleted.insert(key)),
                _ => drop(content.sources.remove(&key)),
            }
        }
        let listed = secrets.map(Cache::list).unwrap_or_default();
        content.versions.retain(|key, _| key.namespace != namespace);
        let versions = listed
            .iter()
            .filter_map(|secret| origin::secret_version(&**secret));
        content.versions.extend(versions);
    }

    fn set_problem(&self, namespace: &str, problem: Option<String>) {
        let gauge = self.readable.with_label_values(&[namespace]);
        gauge.set(problem.is_none().into());
        let mut content = self.content.lock();
        let before = content
            .problems
            .insert(namespace.to_owned(), problem.clone());
        let is_same = before.as_ref() == Some(&problem);
        match problem {
            Some(_) if is_same => {}
            Some(problem) => tracing::warn!(namespace, "{problem}; will retry"),
            None => {
                tracing::info!(namespace, "watching the sources");
                for key in std::mem::take(&mut content.postponed) {
                    self.queue.add_initial(key);
                }
            }
        }
        drop(content);
        self.namespace_changes.notify();
    }
}
