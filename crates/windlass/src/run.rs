//! `windlass run`: staged update runs, as a person watches and steers them. It asks for no more rights than
//! on the kinds of runs.

pub mod act;
pub mod text;
pub mod view;
mod watch;

use std::time::Duration;

use kube::Api;
use kube::api::ListParams;
use windlass_api::ObjectKey;
use windlass_api::collections::StableSort;
use windlass_api::scoped::{Placement, Scope, UpdateRun};
use windlass_cluster::{ApiError, Writer, clock};
use windlass_hub::caches::scoped::api_in;

use crate::cli::{self, Failure, api_failure};
use crate::connection::Connection;
use crate::listing::{self, Listing, Row};
use crate::output::Output;
use crate::same_hub;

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
        /// List only the runs of this placement.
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

    /// What another command about the same hub and namespace needs.
    pub fn flags(&self) -> String {
        let mut flags = String::new();
        if !self.namespace.is_empty() {
            flags += &format!(" -n {}", self.namespace);
        }
        flags + same_hub::flags()
    }
}

/// Which run a command is about.
#[derive(clap::Args)]
struct Which {
    /// Name of the run.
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
    let run = api_in::<UpdateRun>(hub.client().clone(), &key.namespace)
        .get_opt(&key.name)
        .await
        .map_err(ApiError::from_kube)
        .map_err(|error| refused("reading the run", &error, &key.namespace))?;
    let hint = hint(&key.namespace);
    run.ok_or_else(|| format!("there is no {}{hint}", text_of(key)).into())
}

pub async fn run(args: Args) -> Result<(), Failure> {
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
            match watch {
                true => watch_list(&at, placement.as_deref(), output).await,
                false => list(&at, placement.as_deref(), output).await,
            }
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

async fn list(at: &At, placement: Option<&str>, output: Output) -> Result<(), Failure> {
    let hub = at.hub(FIELD_MANAGER).await?;
    let mut runs = runs(&hub, &at.namespace).await?;
    runs.retain(|run| placement.is_none_or(|name| run.spec.placement_name == name));
    let views: Vec<view::View> = runs.iter().map(view::of).collect();
    output.print(
        &text::list(&views, output, clock::now()),
        &views,
        views.iter().map(text::name),
    )
}

async fn watch_list(at: &At, placement: Option<&str>, output: Output) -> Result<(), Failure> {
    let listing = Listing {
        kinds: listing::scopes::<UpdateRun>(&at.namespace),
        namespace: &at.namespace,
        name: None,
        heading: text::heading(output),
        describe: &|object, now| {
            let run = view::of(&listing::typed(object)?);
            let row = Row {
                name: text::name(&run),
                cells: text::list_row(&run, output, now),
                view: serde_json::to_value(&run)?,
            };
            Ok(placement
                .is_none_or(|name| run.placement == name)
                .then_some(row))
        },
        output,
    };
    listing
        .watch(at.hub(FIELD_MANAGER).await?.client(), None)
        .await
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

/// The runs of a namespace; without one, those of both scopes that one may see. The newest comes last.
pub async fn runs(hub: &Writer, namespace: &str) -> Result<Vec<UpdateRun>, Failure> {
    let scopes: &[Scope] = match namespace {
        "" => &Scope::BOTH,
        _ => &[Scope::Namespaced],
    };
    let mut all = Vec::new();
    let mut denied = Vec::new();
    for scope in scopes {
        let api: Api<UpdateRun> = match namespace {
            "" => Api::all_with(hub.client().clone(), scope),
            namespace => api_in(hub.client().clone(), namespace),
        };
        let list = api.list(&ListParams::default()).await;
        match list.map_err(ApiError::from_kube) {
            Ok(list) => all.extend(list.items),
            Err(error @ ApiError::Rejected(_)) => denied.push(error),
            Err(ApiError::NotFound(_)) => {
                let install = same_hub::install_crds();
                return Err(format!(
                    "this API server has no update run kinds; to install them, run: {install}"
                )
                .into());
            }
            Err(error) => return Err(api_failure("reading the runs", &error)),
        }
    }
    match denied.first() {
        Some(error) if denied.len() == scopes.len() => {
            Err(refused("reading the runs", error, namespace))
        }
        // Not in the output, which may be read by a program.
        Some(error) => {
            eprintln!("windlass: not all runs are shown: {}", error.message());
            Ok(sorted(all))
        }
        None => Ok(sorted(all)),
    }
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

fn sorted(mut runs: Vec<UpdateRun>) -> Vec<UpdateRun> {
    let created = |run: &UpdateRun| run.metadata.creation_timestamp.as_ref().map(|time| time.0);
    runs.stable_sort_by_key(|run| (Scope::of(run), created(run), run.metadata.name.clone()));
    runs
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
