//! The life of a controller's process: it connects, starts its watches, serves metrics, leads, and ends.
//!
//! 1. [`Setup::connect`] returns the client, and the caller starts its watches in [`Setup::caches`].
//! 2. [`Setup::start`] serves metrics and probes, and joins the leader election once the caches are in sync.
//! 3. [`Process::run`] runs the [`Controllers`], and ends everything in order.

use std::future::Future;
use std::net::SocketAddr;
use std::time::Duration;

use kube::Client;
use kube::config::Kubeconfig;
use prometheus::Registry;
use tokio::task::JoinHandle;
use windlass_api::ObjectKey;
use windlass_metrics::Readiness;

use crate::cache::CacheSet;
use crate::client::{ConnectError, ConnectOptions, connect};
use crate::events::{Events, instance};
use crate::lease::conflict::ConflictingLease;
use crate::lease::lead::Lead;
use crate::lease::step::Timing;
use crate::requests::RequestCounter;
use crate::writer::Writer;
use crate::{clock, kubeconfig};

/// How long shutdown waits for pending events.
const EVENTS_TIMEOUT: Duration = Duration::from_millis(300);

/// Why a process can't start or continue.
#[derive(Debug, thiserror::Error)]
pub enum ProcessError {
    /// The kubeconfig can't be read.
    #[error("the kubeconfig can't be read: {0}")]
    Kubeconfig(String),
    /// No connection to the API server is possible.
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// A metric is registered twice: a bug.
    #[error(transparent)]
    Metrics(#[from] prometheus::Error),
    /// Metrics can't be served.
    #[error("metrics can't be served on {0}: {1}")]
    Serve(SocketAddr, std::io::Error),
    /// Another process is the leader, or may be.
    #[error("this process can't continue: {0}; it exits and must be restarted")]
    LeadershipLost(String),
}

/// The names of a controller.
#[derive(Clone, Copy, Debug)]
pub struct Identity {
    /// The field manager of the controller's writes, and the name of its lease.
    pub field_manager: &'static str,
    /// The `reportingController` of the controller's events.
    pub reporter: &'static str,
}

/// Tasks that end when this is dropped.
#[derive(Default)]
pub struct Tasks(Vec<JoinHandle<()>>);

impl Tasks {
    /// Starts a task.
    pub fn spawn(&mut self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        self.0.push(clock::spawn(name, task));
    }

    /// Starts `count` workers.
    pub fn spawn_many<F>(&mut self, name: &'static str, count: usize, worker: impl Fn() -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        (0..count).for_each(|_| self.spawn(name, worker()));
    }

    /// Waits until all tasks have ended. Call it only once.
    pub async fn join(&mut self) {
        futures::future::join_all(&mut self.0).await;
    }
}

impl Drop for Tasks {
    fn drop(&mut self) {
        self.0.iter().for_each(JoinHandle::abort);
    }
}

/// A process that is connected, but has not started yet.
pub struct Setup {
    /// The client of the API server.
    pub client: Client,
    /// The metrics that the process serves.
    pub registry: Registry,
    /// Counts requests, including those of additional clients.
    pub requests: RequestCounter,
    /// Sends events.
    pub events: Events,
    /// The process is ready when these caches are in sync. It stops them at shutdown.
    pub caches: CacheSet,
    identity: Identity,
    kubeconfig: Kubeconfig,
    connection: ConnectOptions,
    background: Tasks,
    conflicting_lease: Option<ConflictingLease>,
}

impl Setup {
    /// Connects to the cluster that the files name.
    ///
    /// # Errors
    /// The kubeconfig is not usable.
    pub async fn connect_to(
        identity: Identity,
        files: &kubeconfig::Files,
        connection: ConnectOptions,
    ) -> Result<Self, ProcessError> {
        let registry = Registry::new();
        let requests = RequestCounter::new(&registry)?;
        let kubeconfig = files.read().map_err(ProcessError::Kubeconfig)?;
        let client = connect(&kubeconfig, &connection, &requests).await?;
        let writer = Writer::new(client.clone(), identity.field_manager);
        let instance = instance(identity.field_manager);
        let (events, sender) = Events::start(writer, identity.reporter, &instance, &registry)?;
        windlass_metrics::process(&registry)?;
        Ok(Self {
            client,
            registry,
            requests,
            events,
            caches: CacheSet::default(),
            identity,
            kubeconfig,
            connection,
            background: Tasks(vec![sender]),
            conflicting_lease: None,
        })
    }

    /// Names the Lease of another program that does the same work. While that is held, this process is not ready and
    /// does not lead; if it becomes held, the process ends. `advice` says what a user must do then.
    pub fn yield_to(&mut self, lease: ObjectKey, advice: &'static str) {
        self.conflicting_lease = Some(ConflictingLease::watch(self.client.clone(), lease, advice));
    }

    /// Serves metrics and probes on the addresses, and joins the election for the lease in a namespace. Without
    /// `timing`, the process leads without an election.
    ///
    /// # Errors
    /// An address can't be bound.
    pub async fn start(
        mut self,
        addresses: &[SocketAddr],
        namespace: &str,
        timing: Option<Timing>,
    ) -> Result<Process, ProcessError> {
        for &address in addresses {
            let (caches, conflicting_lease) = (self.caches.clone(), self.conflicting_lease.clone());
            let readiness = Readiness::new(move || {
                let mut waits_for = caches.unsynced();
                waits_for.extend(
                    conflicting_lease
                        .as_ref()
                        .and_then(ConflictingLease::blocking_reason),
                );
                waits_for
            });
            let server = windlass_metrics::serve(address, self.registry.clone(), readiness).await;
            let server = server.map_err(|error| ProcessError::Serve(address, error))?;
            self.background.spawn("metrics", server);
        }
        // A separate connection, so that a renewal does not wait behind other requests.
        self.connection.rate = None;
        let client = connect(&self.kubeconfig, &self.connection, &self.requests).await?;
        let (caches, conflicting_lease) = (self.caches.clone(), self.conflicting_lease.clone());
        let ready = async move {
            caches.wait_synced().await;
            if let Some(conflicting_lease) = conflicting_lease {
                conflicting_lease.wait_until_free().await;
            }
        };
        let name = self.identity.field_manager;
        let lead = Lead::start(client, name, namespace, timing, &self.registry, ready)?;
        Ok(Process {
            writer: Writer::new(self.client.clone(), name).with_gate(lead.gate()),
            lead,
            setup: self,
        })
    }
}

/// The controllers that a process runs.
pub trait Controllers {
    /// Why the process can't run.
    type Error: From<ProcessError>;

    /// Checks that the process can work at all, before it waits for anything that may need a right.
    fn check(&self, _process: &Process) -> impl Future<Output = Result<(), Self::Error>> + Send {
        async { Ok(()) }
    }

    /// Starts the workers. It may first wait for the caches, and until the process leads.
    fn start(
        &self,
        process: &Process,
        workers: &mut Tasks,
    ) -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// Closes the queues, so that no new reconcile starts.
    fn close(&self);
}

/// A process that has started.
pub struct Process {
    /// The process's client, metrics, events and caches.
    pub setup: Setup,
    /// The process's leader election state.
    pub lead: Lead,
    /// A writer that works only while the process is the leader.
    pub writer: Writer,
}

impl Process {
    /// Runs until `shutdown` is done. Then it closes the queues, waits briefly for current writes, and releases the
    /// lease.
    ///
    /// # Errors
    /// The controllers can't start, or the process was the leader and no longer is.
    pub async fn run<C: Controllers>(
        self,
        controllers: &C,
        shutdown: impl Future<Output = ()>,
    ) -> Result<(), C::Error> {
        let mut workers = Tasks::default();
        let work = async {
            controllers.start(&self, &mut workers).await?;
            workers.join().await;
            tracing::error!("the workers have ended");
            Ok(())
        };
        let work = async {
            controllers.check(&self).await?;
            let Some(conflicting_lease) = &self.setup.conflicting_lease else {
                return work.await;
            };
            conflicting_lease.log_state().await;
            conflicting_lease.wait_until_free().await;
            tokio::select! {
                biased;
                why = conflicting_lease.wait_until_held() => {
                    self.lead.drain().await;
                    Err(ProcessError::LeadershipLost(why).into())
                }
                result = work => result,
            }
        };
        let result = tokio::select! {
            biased;
            why = self.lead.lost() => {
                tracing::error!(why, "this process is no longer the leader; it exits");
                Err(ProcessError::LeadershipLost(why).into())
            }
            result = work => result,
            () = shutdown => {
                tracing::info!("ending");
                Ok(())
            }
        };
        controllers.close();
        if result.is_ok() {
            self.lead.drain().await;
        }
        drop(workers);
        self.lead.release().await;
        self.setup.events.drain(EVENTS_TIMEOUT).await;
        self.setup.caches.stop();
        self.setup
            .conflicting_lease
            .iter()
            .for_each(ConflictingLease::stop);
        result
    }
}
