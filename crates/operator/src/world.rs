//! The operator's caches, and which change triggers which reconcile.
//!
//! | change | reconciles |
//! |---|---|
//! | a Runtime is created or deleted, or has a new generation | that Runtime |
//! | only the status or metadata of a Runtime | nothing |
//! | an object that the operator has created | the Runtime with its name |
//! | a Secret is created, deleted or replaced | the Runtimes in its namespace that refer to it |
//! | the data of a Secret | nothing: the operator never reads it |

use std::sync::Arc;

use kube::core::{DeserializeGuard, DynamicObject};
use kube::{Client, Resource};
use windlass_api::ObjectKey;
use windlass_api::runtime::Runtime;
use windlass_cluster::cache::OnChange;
use windlass_cluster::{ApiError, Cache, CacheOptions, CacheSet, Change, Queue, Writer};
use windlass_component::controller::references::{Kind as Referenced, ReferenceWatches, Wakes};
use windlass_component::controller::resources;
use windlass_component::owned::{OwnedKind, OwnedWatches, Selector};

use crate::metrics::Metrics;
use crate::objects::{Kind, MANAGED_BY, OPERATOR};

/// A Runtime or its parse error. An invalid Runtime must not hide the others.
type RuntimeOrParseError = DeserializeGuard<Runtime>;

/// The operator's caches and its queue. Clones share them.
#[derive(Clone)]
pub(crate) struct OperatorCaches {
    runtimes: Cache<RuntimeOrParseError>,
    /// Tracks whether Secrets exist. The operator never reads their data.
    pub(crate) secrets: Arc<ReferenceWatches>,
    pub(crate) owned: OwnedWatches,
    pub(crate) queue: Queue<ObjectKey>,
}

impl OperatorCaches {
    /// Starts the watches, in one namespace or in all.
    pub(crate) fn start(
        client: &Client,
        caches: &CacheSet,
        namespace: Option<&str>,
        metrics: &Metrics,
    ) -> Self {
        let queue = Queue::new();
        let options = runtime_options(&queue, metrics);
        let runtimes = resources::watch("runtimes", client, namespace, options);
        let runtimes = caches.add("runtimes", runtimes);
        let secrets =
            ReferenceWatches::new(client.clone(), namespace.map(str::to_owned), queue.clone())
                .wakes(Wakes::OnIdentity);
        // The operator asks the server for a Secret that the watch does not show.
        caches.add_optional("secrets", secrets.cache(Referenced::Secret));
        let selector = Selector {
            namespace,
            label: (MANAGED_BY, OPERATOR),
        };
        let kinds = Kind::ALL.map(|kind| OwnedKind {
            name: kind_plural_name(kind),
            resource: kind.resource(),
            has_status: kind == Kind::Deployment,
        });
        let on_change = enqueue_owner(queue.clone(), runtimes.clone());
        let owned = OwnedWatches::start(client, caches, selector, &kinds, &on_change);
        Self {
            runtimes,
            secrets: Arc::new(secrets),
            owned,
            queue,
        }
    }

    /// The Runtime with this key. `None` if it is missing or unreadable.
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

    /// An object that the operator has created.
    pub(crate) fn owned_object(&self, kind: Kind, key: &ObjectKey) -> Option<DynamicObject> {
        self.owned.get(&kind.resource(), key)
    }
}

const fn kind_plural_name(kind: Kind) -> &'static str {
    match kind {
        Kind::ConfigMap => "config maps",
        Kind::ServiceAccount => "service accounts",
        Kind::Service => "services",
        Kind::Deployment => "deployments",
        Kind::PodDisruptionBudget => "disruption budgets",
    }
}

fn runtime_options(
    queue: &Queue<ObjectKey>,
    metrics: &Metrics,
) -> CacheOptions<RuntimeOrParseError> {
    let metrics = metrics.clone();
    resources::options(
        queue.clone(),
        needs_reconcile,
        move |change: &Change<RuntimeOrParseError>| {
            if let Some(DeserializeGuard(Err(why))) = change.new.as_deref() {
                tracing::error!(runtime = %change.key, %why, "the Runtime can't be read; it stays unchanged");
            }
            metrics.on_runtime_change(change.old.as_deref(), change.new.as_deref());
        },
    )
}

/// Whether the spec has changed, or the Runtime was replaced.
fn needs_reconcile(old: &RuntimeOrParseError, new: &RuntimeOrParseError) -> bool {
    let identity =
        |one: &RuntimeOrParseError| (one.meta().uid.clone(), one.meta().generation, one.0.is_ok());
    identity(old) != identity(new)
}

/// Queues the Runtime that has the same name as the changed object.
fn enqueue_owner(
    queue: Queue<ObjectKey>,
    runtimes: Cache<RuntimeOrParseError>,
) -> OnChange<DynamicObject> {
    Arc::new(move |change| {
        if !change.initial && runtimes.get(&change.key).is_some() {
            queue.add(change.key.clone());
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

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

    fn runtimes(queue: &Queue<ObjectKey>) -> Cache<RuntimeOrParseError> {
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
    async fn runtime_is_queued_for_spec_changes_but_not_status_changes() {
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

    /// The schema of another version may accept values that this version rejects.
    #[tokio::test]
    async fn unreadable_runtime_is_queued_and_counted_in_the_metrics() {
        let queue = Queue::new();
        let metrics = Metrics::new(&prometheus::Registry::new()).unwrap();
        let cache = Cache::detached("runtimes", runtime_options(&queue, &metrics));
        let read = |version: &str, replicas: Value| -> RuntimeOrParseError {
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
            let of = |state: &str| metrics.runtime_count(state);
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
}
