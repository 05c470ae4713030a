//! `windlass run`: staged update runs, as a person watches and steers them. It asks for no more rights than
//! on the kinds of runs.

pub mod act;
mod list;
pub mod text;
pub mod view;
mod watch;

use std::time::Duration;

use kube::Api;
use windlass_api::ObjectKey;
use windlass_api::scoped::{Placement, Scope, UpdateRun};
use windlass_cluster::cache::once;
use windlass_cluster::{ApiError, Writer, clock};
use windlass_hub::caches::scoped::api_in;

use crate::cli::{self, Failure, api_failure};
use crate::connection::Connection;
use crate::output::Output;
use crate::reference::{Kinds, PLACEMENTS, RUNS, Reference};
use crate::same_hub;
use crate::table::line;

/// How we appear in managedFields.
const FIELD_MANAGER: &str = "windlass-run";

#[derive(clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand)]
enum Command {
    /// List update runs.
    List {
        #[command(flatten)]
        at: At,
        /// List only the runs of this placement: NAME, crp/NAME, rp/NAME or NAMESPACE/NAME.
        placement: Option<String>,
        /// List all namespaces, even if one is set.
        #[arg(long, short = 'A')]
        all_namespaces: bool,
        /// After the list, print each run that changes.
        #[arg(long, short)]
        watch: bool,
        /// Output format.
        #[arg(long, short, env = "WINDLASS_OUTPUT", default_value = "table")]
        output: Output,
    },
    /// Show a run: its stages, what they wait for, and its clusters.
    Show {
        /// Follow the run, as `run watch` does.
        #[arg(long, short)]
        watch: bool,
        #[command(flatten)]
        of: Which,
        /// Output format.
        #[arg(long, short, env = "WINDLASS_OUTPUT", default_value = "table")]
        output: Output,
    },
    /// Follow a run until it ends; fails if the run does not succeed. On a terminal, the output is updated in place.
    /// Otherwise, each change is a line with the time in UTC.
    Watch {
        #[command(flatten)]
        of: Which,
        /// Output format.
        #[arg(long, short, env = "WINDLASS_OUTPUT", default_value = "table")]
        output: Output,
        /// Fail if the run takes longer: 60, 60s, 5m or 1h.
        #[arg(long, env = "WINDLASS_TIMEOUT", value_parser = cli::seconds)]
        timeout: Option<Duration>,
    },
    /// Approve a stage of a run that waits for approval.
    Approve {
        #[command(flatten)]
        of: Which,
        /// Name of the stage; not needed if only one approval is pending.
        stage: Option<String>,
    },
    /// Stop a run: it starts no more clusters, and waits for those in progress.
    Stop(Which),
    /// Resume a stopped run, or start an initialized one.
    Resume(Which),
    /// Start an initialized run, or resume a stopped one.
    Start(Which),
}

/// Where runs are looked for.
#[derive(clap::Args)]
pub struct At {
    /// Namespace of StagedUpdateRuns. Without it, commands use ClusterStagedUpdateRuns, and lists show both.
    #[arg(
        long,
        short,
        env = "WINDLASS_NAMESPACE",
        default_value = "",
        hide_default_value = true
    )]
    pub namespace: String,
    #[command(flatten)]
    pub connection: Connection,
}

impl At {
    /// A writer on the hub. Whether it is one shows by what it answers: people who steer runs may not be
    /// allowed to look at anything else.
    pub async fn hub(&self, field_manager: &'static str) -> Result<Writer, Failure> {
        let kubeconfig = self.connection.files().read()?;
        let client = cli::client(kubeconfig).await?;
        Ok(Writer::new(client, field_manager))
    }

    /// The object that a word names. Its namespace becomes that of the command.
    pub fn enter(&mut self, word: &str, kinds: &'static Kinds) -> Result<ObjectKey, Failure> {
        let key = Reference::parse(word, kinds)?.key(&self.namespace, &self.connection)?;
        self.namespace.clone_from(&key.namespace);
        Ok(key)
    }

    /// What another command about the same hub and namespace needs.
    pub fn flags(&self) -> String {
        let mut flags = String::new();
        if !self.namespace.is_empty() {
            flags += &format!(" -n {}", self.namespace);
        } else if std::env::var_os("WINDLASS_NAMESPACE").is_some_and(|name| !name.is_empty()) {
            flags += " --namespace=";
        }
        flags + same_hub::flags()
    }
}

/// Which run a command is about.
#[derive(clap::Args)]
struct Which {
    /// The run: NAME, csur/NAME, sur/NAME or NAMESPACE/NAME.
    run: String,
    #[command(flatten)]
    at: At,
}

impl Which {
    fn key(&self) -> ObjectKey {
        ObjectKey::namespaced(&self.at.namespace, &self.run)
    }

    fn api(&self, hub: &Writer) -> Api<UpdateRun> {
        api_in(hub.client().clone(), &self.at.namespace)
    }

    async fn read(&self, hub: &Writer) -> Result<UpdateRun, Failure> {
        read(hub, &self.key()).await
    }
}

/// The run with that key.
pub async fn read(hub: &Writer, key: &ObjectKey) -> Result<UpdateRun, Failure> {
    let run = once::get(
        &api_in::<UpdateRun>(hub.client().clone(), &key.namespace),
        &key.name,
    )
    .await
    .map_err(|error| refused("reading the run", &error, &key.namespace))?;
    let run = run.complete().map_err(|error| line(error.message()))?.pop();
    let hint = hint(&key.namespace);
    run.ok_or_else(|| format!("there is no {}{hint}", text_of(key)).into())
}

pub async fn run(mut args: Args) -> Result<(), Failure> {
    if let Command::Show { of, .. }
    | Command::Watch { of, .. }
    | Command::Approve { of, .. }
    | Command::Stop(of)
    | Command::Resume(of)
    | Command::Start(of) = &mut args.command
    {
        of.run = of.at.enter(&of.run, &RUNS)?.name;
    }
    match args.command {
        Command::List {
            mut at,
            placement,
            all_namespaces,
            watch,
            output,
        } => {
            if all_namespaces {
                at.namespace.clear();
            }
            let of = placement
                .map(|word| Reference::parse(&word, &PLACEMENTS))
                .transpose()?;
            // A name alone, and `rp/NAME` with -A, mean the placements of that name in all namespaces.
            let is_one =
                |of: &&Reference| !of.is_bare() && (!all_namespaces || of.namespace.is_some());
            if let Some(of) = of.as_ref().filter(is_one) {
                at.namespace = of.key(&at.namespace, &at.connection)?.namespace;
            }
            list::run(&at, of.as_ref(), output, watch).await
        }
        Command::Show {
            of,
            output,
            watch: true,
        } => follow(&of, output, None).await,
        Command::Show { of, output, .. } => {
            let hub = of.at.hub(FIELD_MANAGER).await?;
            let mut view = view::of(&of.read(&hub).await?);
            let placements: Api<Placement> = api_in(hub.client().clone(), &of.at.namespace);
            // Who may read runs alone sees what they say.
            if let Ok(Some(placement)) = placements.get_opt(&view.placement).await {
                view.explain(&placement);
            }
            let text = text::show(&view, &of.at.flags(), clock::now(), None);
            output.print(&text, &view, [text::name(&view)])
        }
        Command::Watch {
            of,
            output,
            timeout,
        } => follow(&of, output, timeout).await,
        Command::Approve { of, stage } => act::approve(&of, stage.as_deref()).await,
        Command::Stop(of) => act::stop(&of).await,
        Command::Resume(of) | Command::Start(of) => act::resume(&of).await,
    }
}

async fn follow(of: &Which, output: Output, timeout: Option<Duration>) -> Result<(), Failure> {
    let hub = of.at.hub(FIELD_MANAGER).await?;
    let name = of.read(&hub).await?.spec.placement_name;
    let placements = api_in(hub.client().clone(), &of.at.namespace);
    let about = watch::About {
        key: of.key(),
        placement: ObjectKey::namespaced(&of.at.namespace, &name),
        flags: of.at.flags(),
    };
    watch::follow(of.api(&hub), placements, &about, output, timeout).await
}

/// What may be missing where no namespace was given.
fn hint(namespace: &str) -> &'static str {
    match namespace {
        "" => " (for a StagedUpdateRun, add -n NAMESPACE)",
        _ => "",
    }
}

/// What failed, and why; a user with rights in only one namespace gets a hint.
fn refused(doing: &str, error: &ApiError, namespace: &str) -> Failure {
    let why = api_failure(doing, error);
    match error {
        ApiError::Rejected(_) => format!("{why}{}", hint(namespace)).into(),
        _ => why,
    }
}

/// A run the way messages name it.
fn text_of(key: &ObjectKey) -> String {
    match Scope::of_namespace(Some(&key.namespace)) {
        Scope::Cluster => format!("ClusterStagedUpdateRun {key}"),
        Scope::Namespaced => format!("StagedUpdateRun {key}"),
    }
}

/// Whether a run goes on, or stands and could go on: another one that starts takes over from it.
pub fn is_under_way(run: &UpdateRun) -> bool {
    let view = view::of(run);
    !view.ended
        && !matches!(
            view.state,
            view::Phase::Pending
                | view::Phase::Initializing
                | view::Phase::Initialized
                | view::Phase::Deleting
        )
}

/// Whether a run has ended.
pub fn has_ended(run: &UpdateRun) -> bool {
    run.status.as_ref().is_some_and(view::has_ended)
}

#[cfg(test)]
mod tests;
