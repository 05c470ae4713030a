//! `windlass agent`: runs the agent of a member cluster.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Parser;
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::runtime::{Builder, Runtime};
use windlass_agent::AgentOptions;
use windlass_cluster::signals::shutdown_signal;
use windlass_frontend::Failure;

use crate::serve::election;
use crate::serve::listen::{self, ListenAddress};
use crate::serve::log::{self, LogFlags};

/// With a second thread, a long pass does not delay the renewal of the Lease.
const THREADS: usize = 2;

#[derive(Parser)]
pub(crate) struct AgentArgs {
    /// The cluster's name in the fleet.
    #[arg(long, env = "WINDLASS_NAME", value_parser = parse_name)]
    name: String,
    /// Kubeconfig of the hub. The agent waits for this file, and reads it again when it changes.
    #[arg(long, env = "WINDLASS_HUB_KUBECONFIG", value_name = "FILE")]
    hub_kubeconfig: PathBuf,
    /// Kubeconfig of the member. Default: the Pod's ServiceAccount; outside of a Pod, KUBECONFIG or ~/.kube/config.
    #[arg(long, env = "WINDLASS_KUBECONFIG", value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// Context of the member's kubeconfig. Default: its current context.
    #[arg(long)]
    context: Option<String>,
    /// Address of /metrics, /healthz and /readyz, such as 127.0.0.1:8080 or :8080; 0 turns it off. Default: :8080 in
    /// a Pod, 127.0.0.1:8080 outside of one.
    #[arg(long, env = "WINDLASS_METRICS_BIND_ADDRESS", value_parser = ListenAddress::parse)]
    metrics_bind_address: Option<ListenAddress>,
    #[command(flatten)]
    election: election::LeaderElectionFlags,
    #[command(flatten)]
    log: LogFlags,
}

impl AgentArgs {
    /// Parses `windlass agent …` without building the parsers of the other commands, whose code would stay in memory.
    /// Returns `None` for other commands, for help and for invalid flags: the complete parser handles those.
    pub(crate) fn parse_if_agent_command(words: impl Iterator<Item = OsString>) -> Option<Self> {
        let mut words = words.skip(1).peekable();
        words.peek().filter(|command| *command == "agent")?;
        Self::try_parse_from(words).ok()
    }
}

fn parse_name(text: &str) -> Result<String, String> {
    match windlass_api::names::is_object_name(text) {
        true => Ok(text.to_owned()),
        false => Err(
            "use the name of the MemberCluster: lower-case letters, digits and hyphens".to_owned(),
        ),
    }
}

/// Keeps the process small on nodes of any size. Each thread has its own heap, and huge pages would more than double
/// the memory of an idle agent.
pub(crate) fn runtime() -> std::io::Result<Runtime> {
    // The agent also works if the kernel refuses.
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::disable_transparent_huge_pages(true);
    Builder::new_multi_thread()
        .worker_threads(THREADS)
        .enable_all()
        .build()
}

pub(crate) async fn run(args: AgentArgs) -> Result<(), Failure> {
    log::start(args.log.log_format, &args.log.log_level)?;
    serve(args, shutdown_signal()?.boxed()).await
}

/// Runs the agent until `shutdown` is done.
pub(crate) async fn serve(
    args: AgentArgs,
    shutdown: BoxFuture<'static, ()>,
) -> Result<(), Failure> {
    let options = AgentOptions {
        name: args.name,
        hub_kubeconfig: args.hub_kubeconfig,
        kubeconfig: args.kubeconfig,
        context: args.context,
        metrics_bind_address: listen::address_or_default(
            args.metrics_bind_address,
            8080,
            Some(8080),
        ),
        leader_election: args.election.timing()?,
    };
    Ok(windlass_agent::run(options, shutdown).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_valid_agent_command_skips_the_complete_parser() {
        for (line, expected) in [
            ("w agent --name a --hub-kubeconfig f", Some("a")),
            ("w agent --name a --hub-kubeconfig f --help", None),
            ("w agent --name A --hub-kubeconfig f", None),
            ("w join --name a --hub-kubeconfig f", None),
            ("w", None),
        ] {
            let args = AgentArgs::parse_if_agent_command(line.split(' ').map(Into::into));
            assert_eq!(args.map(|it| it.name).as_deref(), expected, "{line}");
        }
    }
}
