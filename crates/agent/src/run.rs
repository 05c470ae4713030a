//! The agent's process: startup, watches, leader election, workers and shutdown.

use std::future::Future;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use prometheus::IntGauge;
use windlass_api::registry::keys;
use windlass_api::{ObjectKey, names};
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::lease::step::Timing;
use windlass_cluster::process::{Controllers, Identity, Process, ProcessError, Setup, Tasks};
use windlass_cluster::signal::Signal;
use windlass_cluster::{ConnectOptions, Writer};

use crate::connection::{HubCredentialManager, HubLink};
use crate::delivery::{Delivery, DeliveryOptions};
use crate::instructions::InternalMemberClusterWatch;
use crate::membership::{AgentParts, MembershipController};

const IDENTITY: Identity = Identity {
    field_manager: names::AGENT,
    reporter: keys::AGENT_REPORTER,
};
/// The Lease under which KubeFleet's agent applies Works, in the namespace that its chart uses.
const KUBEFLEET_LEASE: (&str, &str) = ("kube-system", "136224848560.hub.fleet.azure.com");
const KUBEFLEET_ADVICE: &str = "KubeFleet's agent runs on this cluster. Scale its Deployment to 0, and this agent \
    takes over. Don't delete the CustomResourceDefinition of AppliedWorks, because that deletes all placed objects";

/// How the agent runs.
#[derive(Clone, Debug)]
pub struct AgentOptions {
    /// The cluster's name in the fleet.
    pub name: String,
    /// Path of the hub's kubeconfig. The agent waits for it, and reads it again when it changes.
    pub hub_kubeconfig: PathBuf,
    /// Path of the member's kubeconfig. Defaults to the Pod's ServiceAccount, or to the user's kubeconfig outside a Pod.
    pub kubeconfig: Option<PathBuf>,
    /// Context of the member's kubeconfig. Defaults to its current context.
    pub context: Option<String>,
    /// Address for metrics and probes. `None` disables them.
    pub metrics_bind_address: Option<SocketAddr>,
    /// Timing of the leader election on the member. With `None`, this process leads without an election.
    pub leader_election: Option<Timing>,
}

/// Runs the agent until `shutdown` is done. Several agents can run in one process.
///
/// # Errors
/// The agent can't start, or it was the leader and no longer is.
pub async fn run(
    options: AgentOptions,
    shutdown: impl Future<Output = ()> + Send,
) -> Result<(), ProcessError> {
    serve_boxed(options, shutdown.boxed()).await
}

/// A future is compiled in the crate that polls or boxes it. Boxing it here keeps the agent's code together in the
/// binary, so the process loads fewer pages.
#[inline(never)]
fn serve_boxed(
    options: AgentOptions,
    shutdown: BoxFuture<'_, ()>,
) -> BoxFuture<'_, Result<(), ProcessError>> {
    serve(options, shutdown).boxed()
}

async fn serve(options: AgentOptions, shutdown: BoxFuture<'_, ()>) -> Result<(), ProcessError> {
    let files = Files::of_process(options.kubeconfig.as_deref(), options.context.as_deref());
    let mut setup = Setup::connect_to(IDENTITY, &files, ConnectOptions::new("member")).await?;
    let (namespace, lease) = KUBEFLEET_LEASE;
    setup.yield_to(ObjectKey::namespaced(namespace, lease), KUBEFLEET_ADVICE);
    let connected = IntGauge::new(
        "windlass_agent_hub_connected",
        "1 while the agent's watches on the hub work, else 0.",
    )?;
    setup.registry.register(Box::new(connected.clone()))?;
    let (link, changed) = (HubLink::new(), Signal::default());
    let hub = link.client();
    let credentials =
        HubCredentialManager::load(options.hub_kubeconfig, link, &setup, changed.clone()).await?;
    let instructions = InternalMemberClusterWatch::watch(&options.name, &hub, &setup.caches);
    let addresses = options.metrics_bind_address.as_slice();
    let process = setup
        .start(addresses, names::HUB_NAMESPACE, options.leader_election)
        .await?;
    let (member, gate) = (process.setup.client.clone(), process.lead.gate());
    let writer = Writer::new(hub.clone(), names::AGENT).with_gate(gate.clone());
    let delivery = DeliveryOptions {
        cluster: options.name,
        hub,
        member,
        gate,
        changed: changed.clone(),
    };
    let agent = AgentParts {
        delivery: Delivery::new(&delivery, &process.setup.registry)?,
        instructions,
        hub: writer,
        member: process.writer.clone(),
        validity: credentials.validity(),
        changed,
    };
    // A standby runs these, too, so that it is connected when it takes over.
    let mut tasks = Tasks::default();
    tasks.spawn("credentials", credentials.run(process.writer.clone()));
    let monitor = agent
        .instructions
        .clone()
        .monitor_hub_connection(Arc::clone(&agent.delivery), connected);
    tasks.spawn("monitor of the hub", monitor);
    let result = process.run(&agent, shutdown).await;
    agent.delivery.stop();
    result
}

impl Controllers for AgentParts {
    type Error = ProcessError;

    async fn start(&self, process: &Process, workers: &mut Tasks) -> Result<(), ProcessError> {
        process.lead.leads().await;
        tracing::info!("the agent leads");
        let changed = self.changed.clone();
        let collector = self
            .delivery
            .member()
            .start_collector(Arc::new(move || changed.notify()));
        self.delivery.run(workers);
        let membership = MembershipController::run(self.clone(), collector);
        workers.spawn("membership", membership);
        Ok(())
    }

    fn close(&self) {
        self.delivery.close();
    }
}
