//! `windlass operator`: runs the operator for Runtimes.

use std::path::PathBuf;

use windlass_cluster::signals::shutdown_signal;
use windlass_frontend::Failure;
use windlass_operator::OperatorOptions;

use crate::serve::election;
use crate::serve::listen::{self, ListenAddress};
use crate::serve::log::{self, LogFlags};

/// Namespace of the lease, as in deploy/operator.
const NAMESPACE: &str = "runtime-operator";

#[derive(clap::Args)]
pub(crate) struct OperatorArgs {
    /// Kubeconfig of the cluster. Default: the Pod's ServiceAccount; outside of a Pod, KUBECONFIG or ~/.kube/config.
    #[arg(long, env = "WINDLASS_KUBECONFIG")]
    kubeconfig: Option<PathBuf>,
    /// Context of the kubeconfig. Default: its current context.
    #[arg(long)]
    context: Option<String>,
    /// Manage only the Runtimes in this namespace. Default: all namespaces.
    #[arg(long, env = "WINDLASS_NAMESPACE")]
    namespace: Option<String>,
    /// Address of /metrics, /healthz and /readyz, such as 127.0.0.1:8080 or :8080; 0 turns it off. Default: :8080 in
    /// a Pod, 127.0.0.1:8080 outside of one.
    #[arg(long, env = "WINDLASS_METRICS_BIND_ADDRESS", value_parser = ListenAddress::parse)]
    metrics_bind_address: Option<ListenAddress>,
    #[command(flatten)]
    election: election::LeaderElectionFlags,
    /// Namespace of the Lease windlass-operator. Default: the namespace in --namespace, or runtime-operator.
    #[arg(long, env = "WINDLASS_LEADER_ELECTION_NAMESPACE")]
    leader_election_namespace: Option<String>,
    #[command(flatten)]
    log: LogFlags,
}

pub(crate) async fn run(args: OperatorArgs) -> Result<(), Failure> {
    log::start(args.log.log_format, &args.log.log_level)?;
    let lease_in = args
        .leader_election_namespace
        .or_else(|| args.namespace.clone())
        .unwrap_or_else(|| NAMESPACE.to_owned());
    let options = OperatorOptions {
        leader_election: args.election.timing()?,
        kubeconfig: args.kubeconfig,
        context: args.context,
        namespace: args.namespace,
        metrics_bind_address: listen::address_or_default(
            args.metrics_bind_address,
            8080,
            Some(8080),
        ),
        leader_election_namespace: lease_in,
    };
    Ok(windlass_operator::run(options, shutdown_signal()?).await?)
}
