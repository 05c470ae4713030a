//! `windlass run`: watches and controls staged update runs. It needs rights only on the kinds for update runs.

mod act;
mod checks;
mod decide;
mod list;
mod watch;

use std::time::Duration;

use kube::Api;
use windlass_api::ObjectKey;
use windlass_api::decisions::SkippableGate;
use windlass_api::scoped::{Placement, UpdateRun};
use windlass_client::Failure;
use windlass_client::runs::read;
use windlass_cluster::{Writer, clock};
use windlass_hub::caches::scoped::api_in;
use windlass_views::reference::{PLACEMENTS, RUNS, Reference};
use windlass_views::run::{text, view};

use self::decide::RunOrPlacementArgs;
use crate::flags::namespace::HubNamespaceFlags;
use crate::flags::{reference, values};
use crate::terminal::output::Output;

const FIELD_MANAGER: &str = "windlass-run";

#[derive(clap::Args)]
pub struct RunArgs {
    #[command(subcommand)]
    command: RunCommand,
}

#[derive(clap::Subcommand)]
enum RunCommand {
    /// List update runs.
    List {
        #[command(flatten)]
        at: HubNamespaceFlags,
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
    /// Show a run: its stages, what they wait for, its metric checks and its clusters.
    Show {
        /// Follow the run, as `run watch` does.
        #[arg(long, short)]
        watch: bool,
        #[command(flatten)]
        of: RunRefArgs,
        /// Output format.
        #[arg(long, short, env = "WINDLASS_OUTPUT", default_value = "table")]
        output: Output,
    },
    /// Follow a run until it ends; fails if the run does not succeed. On a terminal, the output is updated in place.
    /// Otherwise, each change is a line with the time in UTC.
    Watch {
        #[command(flatten)]
        of: RunRefArgs,
        /// Output format.
        #[arg(long, short, env = "WINDLASS_OUTPUT", default_value = "table")]
        output: Output,
        /// Fail if the run takes longer: 60, 60s, 5m or 1h.
        #[arg(long, env = "WINDLASS_TIMEOUT", value_parser = values::parse_positive_duration)]
        timeout: Option<Duration>,
    },
    /// Approve a stage of a run that waits for approval.
    Approve {
        #[command(flatten)]
        of: RunRefArgs,
        /// Name of the stage; not needed if only one approval is pending.
        stage: Option<String>,
    },
    /// Let one version pass a gate: a metric check in one stage, the windows or the dependencies. Your user name is
    /// recorded. For windows and dependencies, a placement means its latest version, also in a rolling update.
    #[command(override_usage = "windlass run skip <RUN> <CHECK> [STAGE]\n       \
                          windlass run skip <RUN> --windows\n       \
                          windlass run skip <RUN> --dependencies")]
    Skip {
        #[command(flatten)]
        of: RunOrPlacementArgs,
        /// Name of the check.
        #[arg(required_unless_present_any = ["windows", "dependencies"], conflicts_with_all = ["windows", "dependencies"])]
        check: Option<String>,
        /// Name of the stage; not needed if the check applies to only one stage now.
        stage: Option<String>,
        /// Pass closed windows and freezes.
        #[arg(long)]
        windows: bool,
        /// Don't wait for dependencies.
        #[arg(long)]
        dependencies: bool,
    },
    /// End a run, and take its clusters back to the version that they had.
    Abort(RunOrPlacementArgs),
    /// Start another run for the version of one that has failed, with all gates. A placement means the version on the hub.
    Retry(RunOrPlacementArgs),
    /// Stop a run: it starts no more clusters, and waits for those in progress.
    Stop(RunRefArgs),
    /// Resume a stopped run, or start an initialized one.
    Resume(RunRefArgs),
    /// Start an initialized run, or resume a stopped one.
    Start(RunRefArgs),
}

/// Which run a command is about.
#[derive(clap::Args)]
struct RunRefArgs {
    /// The run: NAME, csur/NAME, sur/NAME or NAMESPACE/NAME.
    run: String,
    #[command(flatten)]
    at: HubNamespaceFlags,
}

impl RunRefArgs {
    fn key(&self) -> ObjectKey {
        ObjectKey::namespaced(&self.at.namespace, &self.run)
    }

    fn api(&self, hub: &Writer) -> Api<UpdateRun> {
        api_in(hub.client().clone(), &self.at.namespace)
    }

    async fn read(&self, hub: &Writer) -> Result<UpdateRun, Failure> {
        read(hub, &self.key()).await
    }

    /// The run's placement. Users who can't read it still see the run's own status.
    async fn read_placement(&self, hub: &Writer, run: &UpdateRun) -> Option<Placement> {
        let api: Api<Placement> = api_in(hub.client().clone(), &self.at.namespace);
        api.get_opt(&run.spec.placement_name).await.ok()?
    }
}

pub async fn run(mut args: RunArgs) -> Result<(), Failure> {
    if let RunCommand::Show { of, .. }
    | RunCommand::Watch { of, .. }
    | RunCommand::Approve { of, .. }
    | RunCommand::Stop(of)
    | RunCommand::Resume(of)
    | RunCommand::Start(of) = &mut args.command
    {
        of.run = of.at.resolve_and_set_namespace(&of.run, &RUNS)?.name;
    }
    match args.command {
        RunCommand::List {
            mut at,
            placement,
            all_namespaces,
            watch,
            output,
        } => {
            let of = resolve_placement_filter(&mut at, placement.as_deref(), all_namespaces)?;
            list::run(&at, of.as_ref(), output, watch).await
        }
        RunCommand::Show {
            of,
            output,
            watch: true,
        } => follow(&of, output, None).await,
        RunCommand::Show { of, output, .. } => show(&of, output).await,
        RunCommand::Watch {
            of,
            output,
            timeout,
        } => follow(&of, output, timeout).await,
        RunCommand::Approve { of, stage } => act::approve(&of, stage.as_deref()).await,
        RunCommand::Skip {
            of,
            check: Some(check),
            stage,
            ..
        } => checks::skip(of, &check, stage.as_deref()).await,
        RunCommand::Skip {
            of,
            windows,
            dependencies,
            ..
        } => {
            let gates = [
                windows.then_some(SkippableGate::Windows),
                dependencies.then_some(SkippableGate::Dependencies),
            ];
            decide::skip(of, &Vec::from_iter(gates.into_iter().flatten())).await
        }
        RunCommand::Abort(of) => decide::abort(of).await,
        RunCommand::Retry(of) => decide::retry(of).await,
        RunCommand::Stop(of) => act::stop(&of).await,
        RunCommand::Resume(of) | RunCommand::Start(of) => act::resume(&of).await,
    }
}

/// The placement whose runs are listed. Sets the namespace to list.
fn resolve_placement_filter(
    at: &mut HubNamespaceFlags,
    placement: Option<&str>,
    all_namespaces: bool,
) -> Result<Option<Reference>, Failure> {
    if all_namespaces {
        at.namespace.clear();
    }
    let of = placement
        .map(|word| reference::parse(word, &PLACEMENTS))
        .transpose()?;
    // A name alone, and `rp/NAME` with -A, mean the placements of that name in all namespaces.
    let is_one = |of: &&Reference| !of.is_bare() && (!all_namespaces || of.namespace.is_some());
    if let Some(of) = of.as_ref().filter(is_one) {
        at.namespace = reference::resolve_key(of, &at.namespace, &at.connection)?.namespace;
    }
    Ok(of)
}

async fn show(of: &RunRefArgs, output: Output) -> Result<(), Failure> {
    let hub = of.at.connection.writer(FIELD_MANAGER).await?;
    let run = of.read(&hub).await?;
    let placement = of.read_placement(&hub, &run).await;
    let checks = checks::read(hub.client(), &run, placement.as_ref()).await;
    let mut view = view::with_checks(&run, &checks);
    if let Some(placement) = &placement {
        view.explain(placement);
    }
    let (flags, now) = (of.at.suggested_flags(), clock::now());
    let text = match output.is_wide() {
        true => text::show(&view, &flags, now, None),
        false => text::summary(&view, &flags, now),
    };
    output.print(&text, &view, [text::name(&view)])
}

async fn follow(of: &RunRefArgs, output: Output, timeout: Option<Duration>) -> Result<(), Failure> {
    let hub = of.at.connection.writer(FIELD_MANAGER).await?;
    let name = of.read(&hub).await?.spec.placement_name;
    let placements = api_in(hub.client().clone(), &of.at.namespace);
    let target = watch::FollowedRun {
        key: of.key(),
        placement: ObjectKey::namespaced(&of.at.namespace, &name),
        flags: of.at.suggested_flags(),
    };
    watch::follow(of.api(&hub), placements, &target, output, timeout).await
}
