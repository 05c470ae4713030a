//! The control loop: watches components, reconciles them, writes their status, and requeues them.

mod reconcile;
pub mod references;
pub mod resources;
mod unreadable;

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use dashmap::DashMap;
use k8s_openapi::api::core::v1::Namespace;
use kube::core::DeserializeGuard;
use kube::{Client, Resource, ResourceExt};
use prometheus::Registry;
use references::ReferenceWatches;
use windlass_api::ObjectKey;
use windlass_cluster::events::{Severity, instance, reference_to};
use windlass_cluster::{ApiError, Cache, Events, Gate, NewEvent, Queue, Writer, clock, worker};
use windlass_status::Digest;

use crate::backoff::Backoff;
use crate::component::{Component, Generator, Hook, Moment};
use crate::digest;
use crate::engine::Engine;
use crate::reference::Reference;
use crate::reference::load::Loaders;
use crate::state::Next;
use crate::status::{ComponentStatus, Reason, State};

/// Maximum number of concurrent reconciles.
const WORKERS: usize = 8;
/// How long running reconciles may continue during shutdown.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(5);

/// Why a controller could not run.
#[derive(Debug, thiserror::Error)]
pub enum ControllerError {
    /// The cluster's identity, the UID of its namespace `kube-system`, can't be read.
    #[error("can't read the namespace kube-system, whose UID identifies the cluster: {0}")]
    Cluster(ApiError),
    /// A metric is registered twice.
    #[error(transparent)]
    Metrics(#[from] prometheus::Error),
}

/// Runs the operator of one kind.
pub struct Controller<C: Component> {
    reconciler: &'static str,
    client: Client,
    generator: Arc<dyn Generator<C>>,
    hooks: Vec<(Moment, Hook<C>)>,
    loaders: Loaders,
    namespace: Option<String>,
    gate: Gate,
    registry: Registry,
}

impl<C: Component> Controller<C> {
    /// Creates a controller. `reconciler` is a domain such as `sites.example.com`. It is the field manager of every
    /// write, and the prefix of the labels, annotations and finalizer. Never change it once the operator is deployed.
    #[must_use]
    pub fn new(reconciler: &'static str, client: Client, generator: impl Generator<C>) -> Self {
        Self {
            reconciler,
            client,
            generator: Arc::new(generator),
            hooks: Vec::new(),
            loaders: Loaders::default(),
            namespace: None,
            gate: Gate::default(),
            registry: Registry::new(),
        }
    }

    /// Registers a custom reference type.
    #[must_use]
    pub fn reference<R: Reference>(mut self) -> Self {
        self.loaders.add::<R>();
        self
    }

    /// Adds a hook. Hooks with the same [`Moment`] run in the order in which you add them.
    #[must_use]
    pub fn hook(mut self, moment: Moment, hook: Hook<C>) -> Self {
        self.hooks.push((moment, hook));
        self
    }

    /// Reconciles only the components in one namespace. Their objects can be anywhere, so the controller still watches
    /// those in all namespaces.
    #[must_use]
    pub fn in_namespace(mut self, namespace: impl Into<String>) -> Self {
        self.namespace = Some(namespace.into());
        self
    }

    /// Sets the gate for writes. With several replicas, pass the gate of the lease. Run the controller only on the
    /// leader: a standby would still run generators and hooks.
    #[must_use]
    pub fn gate(mut self, gate: Gate) -> Self {
        self.gate = gate;
        self
    }

    /// Sets the registry for the event counters.
    #[must_use]
    pub fn registry(mut self, registry: Registry) -> Self {
        self.registry = registry;
        self
    }

    /// Runs until `shutdown` completes, then lets running reconciles finish.
    ///
    /// # Errors
    /// The controller can't start.
    pub async fn run(self, shutdown: impl Future<Output = ()>) -> Result<(), ControllerError> {
        let running = RunningController::start(self).await?;
        shutdown.await;
        running.stop().await;
        Ok(())
    }
}

struct RunningController<C: Component> {
    shared: Arc<ComponentReconciler<C>>,
    workers: Vec<tokio::task::JoinHandle<()>>,
    sender: tokio::task::JoinHandle<()>,
}

/// State that the workers share.
struct ComponentReconciler<C: Component> {
    reconciler: &'static str,
    /// Identity of the cluster that components are on.
    cluster: String,
    writer: Writer,
    generator: Arc<dyn Generator<C>>,
    hooks: Vec<(Moment, Hook<C>)>,
    loaders: Loaders,
    components: Cache<DeserializeGuard<C>>,
    queue: Queue<ObjectKey>,
    engine: Engine,
    references: ReferenceWatches,
    backoffs: DashMap<ObjectKey, Backoff>,
    events: Events,
}

impl<C: Component> RunningController<C> {
    async fn start(controller: Controller<C>) -> Result<Self, ControllerError> {
        let writer = Writer::new(controller.client.clone(), controller.reconciler)
            .with_gate(controller.gate);
        let system = writer.get::<Namespace>(None, "kube-system").await;
        let cluster = system
            .map_err(ControllerError::Cluster)?
            .and_then(|namespace| namespace.uid())
            .unwrap_or_default();
        let queue = Queue::new();
        let (events, sender) = Events::start(
            writer.clone(),
            controller.reconciler,
            &instance(controller.reconciler),
            &controller.registry,
        )?;
        let options = resources::options(queue.clone(), needs_reconcile, |_| {});
        let namespace = controller.namespace.as_deref();
        let components = resources::watch("components", &controller.client, namespace, options);
        let wake = {
            let queue = queue.clone();
            Arc::new(move |name: &str, wait: Duration| {
                if let Some((namespace, name)) = name.split_once('/') {
                    queue.add_after(ObjectKey::namespaced(namespace, name), wait);
                }
            })
        };
        let engine = Engine::new(
            controller.reconciler,
            controller.client.clone(),
            writer.clone(),
            wake,
        );
        let references =
            ReferenceWatches::new(controller.client, controller.namespace, queue.clone());
        let shared = Arc::new(ComponentReconciler {
            reconciler: controller.reconciler,
            cluster,
            writer,
            generator: controller.generator,
            hooks: controller.hooks,
            loaders: controller.loaders,
            components,
            queue,
            engine,
            references,
            backoffs: DashMap::new(),
            events,
        });
        shared.components.wait_synced().await;
        let workers =
            (0..WORKERS).map(|_| clock::spawn("components", Arc::clone(&shared).run_worker()));
        Ok(Self {
            workers: workers.collect(),
            shared,
            sender,
        })
    }

    async fn stop(self) {
        self.shared.queue.shutdown();
        let workers = futures::future::join_all(self.workers);
        drop(tokio::time::timeout(SHUTDOWN_GRACE, workers).await);
        self.shared.components.stop();
        self.shared.engine.stop();
        self.shared.references.stop();
        self.shared.events.drain(Duration::from_secs(1)).await;
        self.sender.abort();
    }
}

/// A change of the spec, annotations or lifecycle triggers a reconcile. A status change does not.
fn needs_reconcile<C: Resource>(old: &C, new: &C) -> bool {
    let (before, after) = (old.meta(), new.meta());
    before.uid != after.uid
        || before.generation != after.generation
        || before.annotations != after.annotations
        || before.deletion_timestamp != after.deletion_timestamp
        || before.finalizers != after.finalizers
}

impl<C: Component> ComponentReconciler<C> {
    async fn run_worker(self: Arc<Self>) {
        let span_of = |key: &ObjectKey| tracing::error_span!("work", component = %key);
        let reconcile = |key: ObjectKey| {
            let shared = Arc::clone(&self);
            async move {
                let next = shared.reconcile_component(&key).await?;
                Ok(next.map_or(worker::Next::Event, |next| shared.requeue(&key, next)))
            }
        };
        worker::work(self.queue.clone(), span_of, |_, _| {}, reconcile).await;
    }

    /// Converts the result of a reconcile to a requeue.
    fn requeue(&self, key: &ObjectKey, next: Next) -> worker::Next {
        let delay = match next {
            Next::Backoff(hint) => return worker::Next::Backoff(hint),
            Next::Now => {
                self.backoffs.remove(key);
                self.queue.add(key.clone());
                return worker::Next::Event;
            }
            Next::After(delay) => {
                self.backoffs.remove(key);
                delay
            }
            Next::Ladder { activity, restart } => {
                let mut backoff = self.backoffs.entry(key.clone()).or_default();
                backoff.next(activity, restart)
            }
        };
        // Add 1 to 5% of jitter, so that components do not all reconcile at once.
        let percent = u32::try_from(1 + clock::random() % 5).unwrap_or(1);
        worker::Next::After(delay.saturating_add(delay / 100 * percent))
    }

    /// Logs and sends an event if the state or the reason has changed.
    fn report_transition<K: Resource<DynamicType = ()>>(
        &self,
        component: &K,
        before: &ComponentStatus,
        after: &ComponentStatus,
        digest: Option<Digest>,
    ) {
        let reason = |status: &ComponentStatus| status.ready().map(|ready| ready.reason.clone());
        let (Some(state), Some(ready)) = (after.state, after.ready()) else {
            return;
        };
        if before.state == after.state && reason(before) == reason(after) {
            return;
        }
        let severity = match state {
            State::Error => Severity::Warning,
            _ if ready.reason == Reason::Timeout.as_str() => Severity::Warning,
            _ => Severity::Normal,
        };
        let key = digest::key(self.reconciler);
        let annotations = digest.map(|digest| (key, digest.to_string()));
        tracing::info!(
            component = %ObjectKey::of(component), state = state.as_str(), reason = ready.reason,
            message = ready.message, "the state or reason changed"
        );
        self.events.send(NewEvent {
            regarding: reference_to(component),
            related: None,
            severity,
            reason: ready.reason.clone(),
            action: "Reconcile",
            note: ready.message.clone(),
            about: digest.map(|digest| digest.to_string()).unwrap_or_default(),
            annotations: annotations.into_iter().collect::<BTreeMap<_, _>>(),
        });
    }
}
