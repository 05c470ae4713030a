//! One module per command. No command imports another; shared code lives in the other folders of this crate.

pub(crate) mod agent;
pub(crate) mod completion;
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
pub(crate) mod hub;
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
mod remove;
mod resume;
mod rollback;
mod run;
mod simulate_fleet;
mod status;
mod uncordon;
mod wait;

use clap::Subcommand;
use windlass_frontend::Failure;

#[derive(Subcommand)]
pub(crate) enum CliCommand {
    /// Run the agent on a member cluster.
    ///
    /// It fetches the placements of its cluster from the hub, and applies them.
    Agent(agent::AgentArgs),
    /// Print a script that completes commands, flags and names in your shell.
    Completion(completion::CompletionArgs),
    /// Convert the manifests of other projects to AddonRepositories and Runtimes.
    ///
    /// It reads HelmClusterAddonRepository and TrussiumRuntime manifests.
    Convert(convert::ConvertArgs),
    /// Keep new apps off a cluster.
    ///
    /// Those that are there stay, and are still updated.
    Cordon(cordon::CordonArgs),
    /// Print the CustomResourceDefinitions as YAML.
    Crds(crds::CrdsArgs),
    /// Show the fleet in your browser.
    ///
    /// The dashboard has the permissions of your kubeconfig.
    Dashboard(dashboard::DashboardArgs),
    /// Try Windlass with a hub, simulated clusters and two apps in one process.
    Demo(demo::DemoArgs),
    /// Compare an app on the clusters with the hub, or compare two of its versions.
    Diff(diff::DiffArgs),
    /// Join the clusters that Cluster API, Argo CD, ClusterProfiles or a kubeconfig list.
    Discover(Box<discover::DiscoverArgs>),
    /// Evict all apps from a cluster.
    ///
    /// It keeps to their disruption budgets, and keeps new apps off the cluster. Their data stays there, unless you use
    /// --delete-data.
    Drain(drain::DrainArgs),
    /// List an app's versions, and who did what.
    ///
    /// For each version, it shows what changes, where it runs, and how its update run ended.
    History(history::HistoryArgs),
    /// Run a step of the Helm chart: take over from KubeFleet, test, or clean up.
    Hook(hook::HookArgs),
    /// Run the hub.
    Hub(Box<hub::HubArgs>),
    /// Add a cluster to the fleet.
    ///
    /// The hub or an agent then delivers to it.
    Join(join::JoinArgs),
    /// Remove a cluster from the fleet.
    ///
    /// What runs there stays, unless you use --purge.
    Leave(leave::LeaveArgs),
    /// Change who delivers to a cluster: the hub or an agent.
    ///
    /// Nothing on the cluster is deleted.
    Migrate(migrate::MigrateArgs),
    /// Test the notifications of a placement class.
    Notify(notify::NotifyArgs),
    /// Run the operator for Runtimes.
    ///
    /// It runs on the same cluster as the Runtimes.
    Operator(operator::OperatorArgs),
    /// List, delete or adopt objects on clusters that no longer belong to an app.
    Orphans(orphans::OrphansArgs),
    /// Hold back new versions of an app, or keep them off a cluster.
    ///
    /// Nothing is deleted. For an app, repairs, failovers and rollbacks go on.
    Pause(pause::PauseArgs),
    /// Deploy an app from files, a folder or a pipe, and wait until it runs.
    Place(Box<place::PlaceArgs>),
    /// Preview what a change would do on which cluster.
    ///
    /// It takes a new or changed placement, app, override or Addon.
    Plan(plan::PlanArgs),
    /// Move an app to the clusters that its PickN policy would choose now.
    ///
    /// It adds before it removes.
    Rebalance(rebalance::RebalanceArgs),
    /// Choose a version after a restore, if clusters run one that the hub does not know.
    Recover(recover::RecoverArgs),
    /// Remove an app from the hub and from all its clusters.
    ///
    /// It shows what goes, asks, and waits. The app's data stays on the clusters, unless you use --delete-data.
    Remove(remove::RemoveArgs),
    /// Let an app or a cluster get new versions again, after pause or rollback.
    Resume(resume::ResumeArgs),
    /// Take an app back to an earlier version.
    ///
    /// The app is paused if it would roll forward again by itself.
    Rollback(rollback::RollbackArgs),
    /// Show, approve and control an app's rollout in stages.
    ///
    /// Each such rollout is an update run.
    Run(run::RunArgs),
    /// Serve simulated API servers for benchmarks.
    #[command(hide = true)]
    SimulateFleet(simulate_fleet::SimulateFleetArgs),
    /// Show the state of apps and clusters, and what they wait for.
    ///
    /// It also shows objects of other kinds, and when a wait times out.
    Status(status::StatusArgs),
    /// Allow new apps on a cluster again, after cordon or drain.
    Uncordon(uncordon::UncordonArgs),
    /// Wait until an app's latest version is available on all its clusters.
    Wait(wait::WaitArgs),
}

impl CliCommand {
    /// The runtime for the command.
    pub(crate) fn runtime(&self) -> std::io::Result<tokio::runtime::Runtime> {
        match self {
            Self::Agent(_) => agent::runtime(),
            _ => tokio::runtime::Runtime::new(),
        }
    }

    /// Checks the required arguments that clap can't enforce.
    pub(crate) fn check(&self) -> Result<(), Failure> {
        match self {
            Self::Discover(args) => args.check(),
            Self::Join(args) => args.check(),
            Self::Migrate(args) => args.check(),
            Self::Plan(args) => args.check(),
            _ => Ok(()),
        }
    }

    pub(crate) async fn run(self) -> Result<(), Failure> {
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
            Self::Remove(args) => Box::pin(remove::run(args)).await,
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
