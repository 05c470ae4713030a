//! `windlass run`: watches and controls staged update runs. It needs rights only on the kinds for update runs.

mod act;
mod checks;
mod decide;
mod due;
mod list;
mod subject;
mod watch;

use std::time::Duration;

use windlass_api::ObjectKey;
use windlass_api::decisions::SkippableGate;
use windlass_cluster::clock;
use windlass_frontend::Failure;
use windlass_plan::owner::placement_of_run;
use windlass_views::run::{text, view};

use self::subject::{CurrentRun, RunOrApp, RunRefArgs};
use crate::flags::namespace::HubNamespaceFlags;
use crate::flags::values;
use crate::terminal::follow::with_timeout;
use crate::terminal::output::Output;

const FIELD_MANAGER: &str = "windlass-run";
/// How long the first output of a watch waits for objects that only add details.
const DETAILS_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(clap::Args)]
pub(crate) struct RunArgs {
    #[command(subcommand)]
    command: RunCommand,
}

#[derive(clap::Subcommand)]
enum RunCommand {
    /// List update runs.
    List {
        #[command(flatten)]
        at: HubNamespaceFlags,
        /// List only the runs of this app: NAME, NAMESPACE/NAME, or KIND/NAME with crp, rp or addon.
        #[arg(value_name = "APP")]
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
    /// recorded. For windows and dependencies, an app means its latest version, also in a rolling update.
    #[command(override_usage = "windlass run skip <APP> <CHECK> [STAGE]\n       \
                          windlass run skip <APP> --windows\n       \
                          windlass run skip <APP> --dependencies")]
    Skip {
        #[command(flatten)]
        of: RunRefArgs,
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
    Abort(RunRefArgs),
    /// Start another run for the version of one that has failed, with all gates. An app means the version on the hub.
    Retry(RunRefArgs),
    /// Stop a run: it starts no more clusters, and waits for those in progress.
    Stop(RunRefArgs),
    /// Resume a stopped run, or start an initialized one.
    Resume(RunRefArgs),
    /// Start an initialized run, or resume a stopped one.
    Start(RunRefArgs),
}

pub(crate) async fn run(args: RunArgs) -> Result<(), Failure> {
    match args.command {
        RunCommand::List {
            mut at,
            placement,
            all_namespaces,
            watch,
            output,
        } => {
            let of = list::RunFilter::parse(&mut at, placement.as_deref(), all_namespaces)?;
            list::run(at, of, output, watch).await
        }
        RunCommand::Show {
            of,
            output,
            watch: true,
        } => follow(of, output, None).await,
        RunCommand::Show { of, output, .. } => show(of, output).await,
        RunCommand::Watch {
            of,
            output,
            timeout,
        } => follow(of, output, timeout).await,
        RunCommand::Approve { of, stage } => act::approve(of, stage.as_deref()).await,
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
        RunCommand::Stop(of) => act::stop(of).await,
        RunCommand::Resume(of) | RunCommand::Start(of) => act::resume(of).await,
    }
}

async fn show(mut of: RunRefArgs, output: Output) -> Result<(), Failure> {
    let (hub, run) = of.read(CurrentRun::Latest).await?;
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

async fn follow(
    mut of: RunRefArgs,
    output: Output,
    timeout: Option<Duration>,
) -> Result<(), Failure> {
    let (hub, subject) = of.read_subject().await?;
    let run = match subject {
        RunOrApp::Run(run) => *run,
        RunOrApp::App(app) => {
            let waiting = due::wait_for_automatic_run(&hub, &app.placement);
            let late = |seconds| format!("the hub did not start an update run within {seconds} s");
            with_timeout(timeout, waiting, late).await?;
            let run = of.current_run(&hub, &app, CurrentRun::Latest).await?;
            due::refuse_earlier_run(&hub, &app, &run).await?;
            run
        }
    };
    let target = watch::FollowedRun {
        key: ObjectKey::of(&run),
        placement: placement_of_run(&run),
        flags: of.at.suggested_flags(),
    };
    watch::follow(hub.client(), &target, output, timeout).await
}
