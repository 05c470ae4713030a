//! The commands of the one binary.

mod bring_back;
mod cli;
mod comparison;
mod completion;
mod connection;
mod convert;
mod crds;
mod dashboard;
mod demo;
mod diff;
mod drain;
mod election;
mod endpoint;
mod follow;
mod global_flags;
mod hook;
mod hub;
mod join;
mod leave;
mod left_out;
mod listen;
mod listing;
mod log;
mod members;
mod migrate;
mod operator;
mod orphans;
mod otlp;
mod output;
mod peer_flags;
mod placeable;
mod plan;
mod recover;
mod reference;
mod rollback;
mod run;
mod same_hub;
mod screen;
mod status;
#[cfg(test)]
mod suggestions_test;
mod table;
mod uncordon;
mod unreadable;
mod wait;

use std::panic::AssertUnwindSafe;
use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use windlass_cluster::clock;

/// Places Kubernetes resources on a fleet of clusters, and reports what really runs where.
#[derive(Parser)]
#[command(name = "windlass", version, propagate_version = true)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Print a script that completes commands, flags and names in your shell.
    Completion(completion::Args),
    /// Convert HelmClusterAddonRepository and TrussiumRuntime manifests to AddonRepositories and Runtimes.
    Convert(convert::Args),
    /// Print the CustomResourceDefinitions as YAML.
    Crds(crds::Args),
    /// Show the fleet in your browser, with the permissions of your kubeconfig.
    Dashboard(dashboard::Args),
    /// Try Windlass: a hub and simulated clusters in one process, with an app on them.
    Demo(demo::Args),
    /// Show how the objects of a placement on the clusters differ from those on the hub. Nothing is changed.
    Diff(diff::Args),
    /// Evict placements from a cluster, within their disruption budgets, and keep new ones off it. This deletes their
    /// objects there, including claims and their data.
    Drain(drain::Args),
    /// Run a step of the Helm chart: take over from KubeFleet, test, or clean up after uninstalling.
    Hook(hook::Args),
    /// Run the hub.
    Hub(Box<hub::Args>),
    /// Add a cluster to the fleet, so that the hub delivers to it.
    Join(join::Args),
    /// Remove a cluster from the fleet. What runs there stays, unless you use --purge.
    Leave(leave::Args),
    /// Change who delivers to a cluster: the hub or an agent. Nothing on the cluster is deleted.
    Migrate(migrate::Args),
    /// Run the operator for Runtimes, on the same cluster as the Runtimes.
    Operator(operator::Args),
    /// List, delete or adopt objects on member clusters that no longer belong to a placement.
    Orphans(orphans::Args),
    /// Preview what a new or changed placement would do. Nothing is changed.
    Plan(plan::Args),
    /// Compare versions that clusters keep because the hub does not know them, and choose which one to use.
    Recover(recover::Args),
    /// Roll a placement with strategy External back to an earlier version.
    Rollback(rollback::Args),
    /// Watch and control staged update runs.
    Run(run::Args),
    /// Serve simulated API servers for benchmarks.
    #[command(hide = true)]
    SimulateFleet(demo::fleet::Args),
    /// Show the status of placements, Addons or objects of other kinds: what they wait for and when that times out.
    Status(status::Args),
    /// Allow placements on a cluster again, after a drain.
    Uncordon(uncordon::Args),
    /// Wait until the version that you just applied is available on every selected cluster.
    Wait(wait::Args),
}

impl Command {
    /// Checks for required arguments that the parser does not know as such.
    fn check(&self) -> Result<(), cli::Failure> {
        match self {
            Self::Join(args) => args.check(),
            Self::Migrate(args) => args.check(),
            Self::Plan(args) => args.check(),
            _ => Ok(()),
        }
    }

    async fn run(self) -> Result<(), cli::Failure> {
        self.check()?;
        match self {
            Self::Completion(args) => completion::run(&args),
            Self::Convert(args) => convert::run(&args),
            Self::Crds(args) => crds::run(&args),
            Self::Dashboard(args) => dashboard::run(args).await,
            Self::Demo(args) => demo::run(args).await,
            Self::Diff(args) => diff::run(args).await,
            Self::Drain(args) => drain::run(args).await,
            Self::Hook(args) => hook::run(args).await,
            Self::Hub(args) => hub::run(*args).await,
            Self::Join(args) => join::run(args).await,
            Self::Leave(args) => leave::run(args).await,
            Self::Migrate(args) => migrate::run(args).await,
            Self::Operator(args) => operator::run(args).await,
            Self::Orphans(args) => orphans::run(args).await,
            Self::Plan(args) => plan::run(args).await,
            Self::Recover(args) => recover::run(args).await,
            Self::Rollback(args) => rollback::run(args).await,
            Self::Run(args) => run::run(args).await,
            Self::SimulateFleet(args) => demo::fleet::run(args).await,
            Self::Status(args) => status::run(args).await,
            Self::Uncordon(args) => uncordon::run(args).await,
            Self::Wait(args) => wait::run(args).await,
        }
    }
}

/// Runs a command within this process: `windlass join member-1 …`.
///
/// # Errors
/// What the command fails with.
pub async fn execute(args: &[&str]) -> Result<(), cli::Failure> {
    Cli::try_parse_from(args)?.command.run().await
}

/// Reads the process's command line, or exits with a message.
fn parse() -> Cli {
    let mut args =
        global_flags::command_first(std::env::args_os().collect(), Command::has_subcommand);
    let is_plugin = cli::program() == "kubectl-windlass";
    if is_plugin {
        args[0] = "kubectl windlass".into();
    }
    // The plugin never replaces KubeFleet's hub, so it runs a hub only on request.
    if !is_plugin || args.get(1).is_some_and(|command| command == "hub") {
        args = peer_flags::as_ours(args.into_iter());
    }
    let matches = Cli::command().get_matches_from(args);
    same_hub::remember(&matches);
    Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.format(&mut Cli::command()).exit())
}

/// The program.
#[must_use]
pub fn main() -> ExitCode {
    clock::install_crypto();
    completion::answer(Cli::command);
    let cli = parse();
    clock::end_on_panic();
    let runtime = match tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
    {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("windlass: {error}");
            return ExitCode::FAILURE;
        }
    };
    // A panic prints its own message; blocking work is not waited for then, either.
    let result = std::panic::catch_unwind(AssertUnwindSafe(|| runtime.block_on(cli.command.run())))
        .unwrap_or_else(|_| std::process::exit(clock::PANICKED));
    // Not dropped: that would wait for name look-ups that hang.
    runtime.shutdown_background();
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let exit = error.downcast_ref::<cli::Exit>();
            if exit.is_none_or(|exit| exit.cause.is_some()) {
                eprintln!("windlass: {error}");
            }
            exit.map_or(ExitCode::FAILURE, |exit| exit.code.into())
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::Cli;

    #[test]
    fn the_flags_of_every_command_go_together() {
        Cli::command().debug_assert();
    }
}
