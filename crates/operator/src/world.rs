//! What the operator knows: caches over watches, and who is woken by what.
//!
//! | what changes | who is woken |
//! |---|---|
//! | a Runtime's generation; a Runtime comes, or is about to go | it |
//! | a Runtime's status or metadata alone | nobody: that is our own doing, or none of our business |
//! | an object that the operator has made | the Runtime of its name |
//! | a Secret comes or goes, or another one of its name is there | the Runtimes of its namespace that name it |
//! | what a Secret holds | nobody: it is not known here |

use std::sync::Arc;

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::{ConfigMap, Service, ServiceAccount};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::core::{ApiResource, DeserializeGuard, DynamicObject};
use kube::runtime::watcher;
use kube::{Api, Client, Resource};
use serde_json::Value;
use windlass_api::ObjectKey;
use windlass_api::runtime::Runtime;
use windlass_cluster::{ApiError, Cache, CacheOptions, CacheSet, Change, Queue, Writer};
use windlass_component::controller::references::{Kind as Referenced, ReferenceWatches, Wakes};
use windlass_component::controller::resources;

use crate::metrics::Metrics;
use crate::objects::{Kind, MANAGED_BY, OPERATOR};
use crate::owned::is_labelled;

/// Objects per page of a list: whole ones take much room until they are packed.
const PAGE: u32 = 50;

/// A Runtime, or why what is stored is none: it must not hide the others.
type Guarded = DeserializeGuard<Runtime>;

/// See the module. Clones share everything.
#[derive(Clone)]
pub(crate) struct World {
    runtimes: Cache<Guarded>,
    /// Whether Secrets exist: nobody here knows what they hold.
    pub(crate) secrets: Arc<ReferenceWatches>,
    owned: Arc<[Cache<DynamicObject>; 5]>,
    pub(crate) queue: Queue<ObjectKey>,
}

impl World {
    /// Starts the watches, in one namespace or in all.
    pub(crate) fn start(
        client: &Client,
        caches: &CacheSet,
        namespace: Option<&str>,
        metrics: &Metrics,
    ) -> Self {
        let queue = Queue::new();
        let all = watcher::Config::default;
        let options = runtime_options(&queue, metrics);
        let runtimes = resources::watch("runtimes", client, namespace, options);
        let runtimes = caches.add("runtimes", runtimes);
        let secrets =
            ReferenceWatches::new(client.clone(), namespace.map(str::to_owned), queue.clone())
                .wakes(Wakes::OnIdentity);
        // The operator asks the server for a Secret that the watch does not show.
        caches.add_optional("secrets", secrets.cache(Referenced::Secret));
        let ours = format!("{MANAGED_BY}={OPERATOR}");
        let owned = Kind::ALL.map(|kind| {
            let resource = resource(kind);
            let api = match namespace {
                Some(namespace) => Api::namespaced_with(client.clone(), namespace, &resource),
                None => Api::all_with(client.clone(), &resource),
            };
            let options = owned_options(kind, &queue, runtimes.clone());
            let config = all().labels(&ours).page_size(PAGE);
            caches.start(name_of(kind), api, config, options)
        });
        Self {
            runtimes,
            secrets: Arc::new(secrets),
            owned: Arc::new(owned),
            queue,
        }
    }

    /// The Runtime of a key; none where what is stored can't be read.
    pub(crate) fn runtime(&self, key: &ObjectKey) -> Option<Runtime> {
        let guarded = self.runtimes.get(key)?;
        guarded.0.as_ref().ok().cloned()
    }

    #[cfg(test)]
    pub(crate) fn observe_runtime(&self, runtime: Runtime) {
        self.runtimes.observe(DeserializeGuard(Ok(runtime)));
    }

    /// Writes the status of a Runtime.
    pub(crate) async fn write_status(
        &self,
        writer: &Writer,
        runtime: &Runtime,
    ) -> Result<(), ApiError> {
        let written = resources::write_status(writer, &self.runtimes, runtime).await;
        written.map(drop)
    }

    /// An object of a kind that the operator has made.
    pub(crate) fn owned(&self, kind: Kind, key: &ObjectKey) -> Option<DynamicObject> {
        let packed = self.cache(kind).get(key)?;
        unpacked(&packed)
    }

    /// Puts in the answer to a write, unless somebody takes the label off on its way: the watch would not tell
    /// when that object is gone.
    pub(crate) fn observe(&self, kind: Kind, object: DynamicObject) {
        if is_labelled(&object) {
            self.cache(kind).observe(object);
        }
    }

    fn cache(&self, kind: Kind) -> &Cache<DynamicObject> {
        &self.owned[kind as usize]
    }
}

/// How a kind is addressed.
pub(crate) fn resource(kind: Kind) -> ApiResource {
    match kind {
        Kind::ConfigMap => ApiResource::erase::<ConfigMap>(&()),
        Kind::ServiceAccount => ApiResource::erase::<ServiceAccount>(&()),
        Kind::Service => ApiResource::erase::<Service>(&()),
        Kind::Deployment => ApiResource::erase::<Deployment>(&()),
        Kind::PodDisruptionBudget => ApiResource::erase::<PodDisruptionBudget>(&()),
    }
}

const fn name_of(kind: Kind) -> &'static str {
    match kind {
        Kind::ConfigMap => "config maps",
        Kind::ServiceAccount => "service accounts",
        Kind::Service => "services",
        Kind::Deployment => "deployments",
        Kind::PodDisruptionBudget => "disruption budgets",
    }
}

fn runtime_options(queue: &Queue<ObjectKey>, metrics: &Metrics) -> CacheOptions<Guarded> {
    let metrics = metrics.clone();
    resources::options(queue.clone(), matters, move |change: &Change<Guarded>| {
        if let Some(DeserializeGuard(Err(why))) = change.new.as_deref() {
            tracing::error!(runtime = %change.key, %why, "the Runtime can't be read; it stays unchanged");
        }
        metrics.changed(change.old.as_deref(), change.new.as_deref());
    })
}

/// Whether somebody asks for something else than before.
fn matters(old: &Guarded, new: &Guarded) -> bool {
    let identity = |one: &Guarded| (one.meta().uid.clone(), one.meta().generation, one.0.is_ok());
    identity(old) != identity(new)
}

fn owned_options(
    kind: Kind,
    queue: &Queue<ObjectKey>,
    runtimes: Cache<Guarded>,
) -> CacheOptions<DynamicObject> {
    let queue = queue.clone();
    CacheOptions {
        // Only a Deployment's status tells anything.
        trim: Some(match kind {
            Kind::Deployment => pack,
            _ => pack_without_status,
        }),
        on_change: Arc::new(move |change: &Change<DynamicObject>| {
            // What is made of a Runtime has its name.
            if !change.initial && runtimes.get(&change.key).is_some() {
                queue.add(change.key.clone());
            }
        }),
        ..CacheOptions::default()
    }
}

/// What is in an object, as text: a tree of values takes ten times the room, and is looked at rarely.
fn pack(object: &mut DynamicObject) {
    object.data = Value::String(object.data.to_string());
}

fn pack_without_status(object: &mut DynamicObject) {
    if let Some(fields) = object.data.as_object_mut() {
        fields.remove("status");
    }
    pack(object);
}

fn unpacked(packed: &DynamicObject) -> Option<DynamicObject> {
    let data = serde_json::from_str(packed.data.as_str()?).ok()?;
    Some(DynamicObject {
        types: packed.types.clone(),
        metadata: packed.metadata.clone(),
        data,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn runtime(version: &str, generation: i64, uid: &str, keys: &str) -> Runtime {
        serde_json::from_value(json!({
            "apiVersion": "workloads.windlass.dev/v1alpha1", "kind": "Runtime",
            "metadata": {"name": "chat", "namespace": "ai", "uid": uid, "generation": generation,
                "resourceVersion": version},
            "spec": {"image": {"repository": "chat", "tag": "v1"}, "provider": {"type": "openai", "model": "m",
                "credentialsSecretRef": {"name": keys, "key": "k"}}},
        }))
        .unwrap()
    }

    fn runtimes(queue: &Queue<ObjectKey>) -> Cache<Guarded> {
        let metrics = Metrics::new(&prometheus::Registry::new()).unwrap();
        Cache::detached("runtimes", runtime_options(queue, &metrics))
    }

    async fn woken(queue: &Queue<ObjectKey>) -> bool {
        let is_woken = !queue.is_empty();
        if is_woken {
            let key = queue.next().await.unwrap();
            queue.done(&key);
        }
        is_woken
    }

    #[tokio::test]
    async fn only_a_new_generation_wakes_a_runtime() {
        let queue = Queue::new();
        let cache = runtimes(&queue);
        for (what, object, expected) in [
            ("it comes", runtime("1", 1, "u", "keys"), true),
            (
                "its status or its labels",
                runtime("2", 1, "u", "keys"),
                false,
            ),
            (
                "its spec, or it is to go",
                runtime("3", 2, "u", "keys"),
                true,
            ),
            (
                "another one of its name",
                runtime("4", 2, "v", "keys"),
                true,
            ),
        ] {
            cache.observe(DeserializeGuard(Ok(object)));
            assert_eq!(woken(&queue).await, expected, "{what}");
        }
        cache.observe_deleted(&DeserializeGuard(Ok(runtime("4", 2, "v", "keys"))));
        assert!(woken(&queue).await, "it is gone");
    }

    /// A schema of another version may let pass what this one does not take.
    #[tokio::test]
    async fn one_that_can_not_be_read_hides_no_other() {
        let queue = Queue::new();
        let metrics = Metrics::new(&prometheus::Registry::new()).unwrap();
        let cache = Cache::detached("runtimes", runtime_options(&queue, &metrics));
        let read = |version: &str, replicas: Value| -> Guarded {
            serde_json::from_value(json!({
                "apiVersion": "workloads.windlass.dev/v1alpha1", "kind": "Runtime",
                "metadata": {"name": "chat", "namespace": "ai", "uid": "u", "generation": 1,
                    "resourceVersion": version},
                "spec": {"image": {"repository": "chat", "tag": "v1"}, "replicas": replicas,
                    "provider": {"type": "openai", "model": "m"}},
            }))
            .unwrap()
        };
        let shown = || {
            let of = |state: &str| metrics.runtimes(state);
            (of("unreadable"), of("unknown"))
        };
        for (what, object, expected) in [
            ("it can't be read", read("1", json!("many")), (1, 0)),
            (
                "the same in a schema that takes it",
                read("2", json!(2)),
                (0, 1),
            ),
        ] {
            cache.observe(object);
            assert!(woken(&queue).await, "{what}");
            assert_eq!(shown(), expected, "{what}");
        }
    }

    #[test]
    fn what_is_packed_comes_out_again() {
        let whole: DynamicObject = serde_json::from_value(json!({"metadata": {"name": "chat"},
            "spec": {"a": [1, "x", null]}, "status": {"b": true}}))
        .unwrap();
        let mut packed = whole.clone();
        pack(&mut packed);
        assert_eq!(unpacked(&packed), Some(whole.clone()));
        let mut packed = whole.clone();
        pack_without_status(&mut packed);
        let mut expected = whole;
        expected.data.as_object_mut().unwrap().remove("status");
        assert_eq!(unpacked(&packed), Some(expected));
    }
}
