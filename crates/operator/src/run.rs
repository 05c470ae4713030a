//! The operator's process: startup, watches, leader election, workers and shutdown.

use std::future::Future;
use std::net::SocketAddr;
use std::path::PathBuf;

use windlass_api::registry::keys;
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::lease::step::Timing;
use windlass_cluster::process::{Controllers, Identity, Process, ProcessError, Setup, Tasks};
use windlass_cluster::{ConnectOptions, testing};

use crate::controller::{Controller, FIELD_MANAGER};
use crate::metrics::Metrics;
use crate::objects::Deadline;
use crate::world::OperatorCaches;

const IDENTITY: Identity = Identity {
    field_manager: FIELD_MANAGER,
    reporter: keys::OPERATOR_REPORTER,
};
/// Maximum number of Runtimes processed at the same time.
const WORKERS: usize = 8;

/// How the operator runs.
#[derive(Clone, Debug)]
pub struct OperatorOptions {
    /// Path of the kubeconfig. Defaults to the in-cluster configuration, or to the user's kubeconfig outside a cluster.
    pub kubeconfig: Option<PathBuf>,
    /// A context of the kubeconfig other than the current one.
    pub context: Option<String>,
    /// The namespace to watch for Runtimes. `None` means all.
    pub namespace: Option<String>,
    /// Address for metrics and probes. `None` disables them.
    pub metrics_bind_address: Option<SocketAddr>,
    /// Namespace of the lease.
    pub leader_election_namespace: String,
    /// Timing of the leader election. With `None`, this process leads without an election.
    pub leader_election: Option<Timing>,
}

/// Why the operator could not run.
#[derive(Debug, thiserror::Error)]
pub enum OperatorError {
    #[error(transparent)]
    Process(ProcessError),
    /// Another process is or may be the leader. This one exits and must be restarted.
    #[error("this process is no longer the leader: {0}; it exits so that it can be restarted")]
    LeadershipLost(String),
}

impl From<ProcessError> for OperatorError {
    fn from(error: ProcessError) -> Self {
        match error {
            ProcessError::LeadershipLost(why) => Self::LeadershipLost(why),
            error => Self::Process(error),
        }
    }
}

/// Runs the operator until `shutdown` is done.
///
/// # Errors
/// The operator can't start, or it was the leader and no longer is.
pub async fn run(
    options: OperatorOptions,
    shutdown: impl Future<Output = ()> + Send,
) -> Result<(), OperatorError> {
    let files = Files::of_process(options.kubeconfig.as_deref(), options.context.as_deref());
    let connection = ConnectOptions::new("cluster");
    let setup = Setup::connect_to(IDENTITY, &files, connection).await?;
    let metrics = Metrics::new(&setup.registry).map_err(ProcessError::from)?;
    let namespace = options.namespace.as_deref();
    let world = OperatorCaches::start(&setup.client, &setup.caches, namespace, &metrics);
    let addresses = options.metrics_bind_address.as_slice();
    let namespace = &options.leader_election_namespace;
    let process = setup
        .start(addresses, namespace, options.leader_election)
        .await?;
    let (writer, events) = (process.writer.clone(), process.setup.events.clone());
    let controller = Controller::new(world, writer, events, metrics, deadline());
    process.run(&controller, shutdown).await
}

impl Controllers for Controller {
    type Error = OperatorError;

    async fn start(&self, process: &Process, workers: &mut Tasks) -> Result<(), OperatorError> {
        process.setup.caches.wait_synced().await;
        tracing::info!("the operator is in sync");
        process.lead.leads().await;
        tracing::info!("the operator leads");
        workers.spawn_many("runtimes", WORKERS, || self.clone().run_worker());
        Ok(())
    }

    fn close(&self) {
        self.world.queue.shutdown();
    }
}

/// The default deadline, unless a test overrides it.
fn deadline() -> Deadline {
    testing::setting("WINDLASS_PROGRESS_DEADLINE_SECONDS")
        .and_then(|seconds| seconds.parse().ok())
        .map_or_else(Deadline::default, Deadline)
}
