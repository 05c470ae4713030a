//! One module per command. No command imports another; shared code lives in the other folders of this crate.

pub mod agent;
pub mod completion;
mod convert;
mod cordon;
mod crds;
mod dashboard;
mod demo;
mod diff;
mod discover;
mod drain;
mod history;
mod hook;
pub mod hub;
mod join;
mod leave;
mod migrate;
mod notify;
mod operator;
mod orphans;
mod pause;
mod place;
mod plan;
mod rebalance;
mod recover;
mod resume;
mod rollback;
mod run;
mod simulate_fleet;
mod status;
mod uncordon;
mod wait;

use clap::Subcommand;
use windlass_client::Failure;

#[derive(Subcommand)]
pub enum CliCommand {
    /// Run the agent, which fetches the placements of a member cluster from the hub and applies them.
    Agent(agent::AgentArgs),
    /// Print a script that completes commands, flags and names in your shell.
    Completion(completion::CompletionArgs),
    /// Convert HelmClusterAddonRepository and TrussiumRuntime manifests to AddonRepositories and Runtimes.
    Convert(convert::ConvertArgs),
    /// Keep new placements off a cluster. Those that are there stay, and are still updated.
    Cordon(cordon::CordonArgs),
    /// Print the CustomResourceDefinitions as YAML.
    Crds(crds::CrdsArgs),
    /// Show the fleet in your browser, with the permissions of your kubeconfig.
    Dashboard(dashboard::DashboardArgs),
    /// Try Windlass: a hub and simulated clusters in one process, with two apps on them.
    Demo(demo::DemoArgs),
    /// Show how the objects of a placement on the clusters differ from those on the hub. Nothing is changed.
    Diff(diff::DiffArgs),
    /// Join the clusters that Cluster API, Argo CD or ClusterProfiles list, or import those of a kubeconfig.
    Discover(Box<discover::DiscoverArgs>),
    /// Evict placements from a cluster, within their disruption budgets, and keep new ones off it. This deletes their
    /// objects there, including claims and their data.
    Drain(drain::DrainArgs),
    /// List the versions of a placement: what each changes, where it runs, and how its update run ended.
    History(history::HistoryArgs),
    /// Run a step of the Helm chart: take over from KubeFleet, test, or clean up after uninstalling.
    Hook(hook::HookArgs),
    /// Run the hub.
    Hub(Box<hub::HubArgs>),
    /// Add a cluster to the fleet, so that the hub or an agent delivers to it.
    Join(join::JoinArgs),
    /// Remove a cluster from the fleet. What runs there stays, unless you use --purge.
    Leave(leave::LeaveArgs),
    /// Change who delivers to a cluster: the hub or an agent. Nothing on the cluster is deleted.
    Migrate(migrate::MigrateArgs),
    /// Test the notifications of a placement class.
    Notify(notify::NotifyArgs),
    /// Run the operator for Runtimes, on the same cluster as the Runtimes.
    Operator(operator::OperatorArgs),
    /// List, delete or adopt objects on member clusters that no longer belong to a placement.
    Orphans(orphans::OrphansArgs),
    /// Keep a placement from rolling out new versions. Repairs, failovers and rollbacks go on.
    Pause(pause::PauseArgs),
    /// Place the manifests in files, a folder or a pipe on clusters, and wait until they run.
    Place(Box<place::PlaceArgs>),
    /// Preview what a new or changed placement, app, override or Addon would do. Nothing is changed.
    Plan(plan::PlanArgs),
    /// Move a PickN placement to the clusters that its policy would choose now. It adds before it removes.
    Rebalance(rebalance::RebalanceArgs),
    /// Compare versions that clusters keep because the hub does not know them, and choose which one to use.
    Recover(recover::RecoverArgs),
    /// Let a placement roll out the version on the hub again, after pause or rollback.
    Resume(resume::ResumeArgs),
    /// Roll a placement back to an earlier version. It is paused if it would roll forward again by itself.
    Rollback(rollback::RollbackArgs),
    /// Watch and control staged update runs.
    Run(run::RunArgs),
    /// Serve simulated API servers for benchmarks.
    #[command(hide = true)]
    SimulateFleet(simulate_fleet::SimulateFleetArgs),
    /// Show the status of placements, Addons or objects of other kinds: what they wait for and when that times out.
    Status(status::StatusArgs),
    /// Allow placements on a cluster again, after cordon or drain.
    Uncordon(uncordon::UncordonArgs),
    /// Wait until the version that you just applied is available on every selected cluster.
    Wait(wait::WaitArgs),
}

impl CliCommand {
    /// The runtime for the command.
    pub fn runtime(&self) -> std::io::Result<tokio::runtime::Runtime> {
        match self {
            Self::Agent(_) => agent::runtime(),
            _ => tokio::runtime::Runtime::new(),
        }
    }

    /// Checks the required arguments that clap can't enforce.
    pub fn check(&self) -> Result<(), Failure> {
        match self {
            Self::Discover(args) => args.check(),
            Self::Join(args) => args.check(),
            Self::Migrate(args) => args.check(),
            Self::Plan(args) => args.check(),
            _ => Ok(()),
        }
    }

    pub async fn run(self) -> Result<(), Failure> {
        self.check()?;
        match self {
            Self::Agent(args) => agent::run(args).await,
            Self::Completion(args) => completion::run(&args),
            Self::Convert(args) => convert::run(&args),
            Self::Cordon(args) => cordon::run(args).await,
            Self::Crds(args) => crds::run(&args),
            Self::Dashboard(args) => dashboard::run(args).await,
            Self::Demo(args) => demo::run(args).await,
            Self::Diff(args) => diff::run(args).await,
            Self::Discover(args) => discover::run(*args).await,
            Self::Drain(args) => drain::run(args).await,
            Self::History(args) => history::run(args).await,
            Self::Hook(args) => hook::run(args).await,
            Self::Hub(args) => hub::run(*args).await,
            Self::Join(args) => join::run(args).await,
            Self::Leave(args) => leave::run(args).await,
            Self::Migrate(args) => migrate::run(args).await,
            Self::Notify(args) => notify::run(args).await,
            Self::Operator(args) => operator::run(args).await,
            Self::Orphans(args) => orphans::run(args).await,
            Self::Pause(args) => pause::run(args).await,
            Self::Place(args) => place::run(*args).await,
            Self::Plan(args) => plan::run(args).await,
            Self::Rebalance(args) => rebalance::run(args).await,
            Self::Recover(args) => recover::run(args).await,
            Self::Resume(args) => resume::run(args).await,
            Self::Rollback(args) => rollback::run(args).await,
            Self::Run(args) => run::run(args).await,
            Self::SimulateFleet(args) => simulate_fleet::run(args).await,
            Self::Status(args) => status::run(args).await,
            Self::Uncordon(args) => uncordon::run(args).await,
            Self::Wait(args) => wait::run(args).await,
        }
    }
}
