//! The `windlass` binary: parses the command line and runs a command.
//!
//! | module | what it has |
//! |---|---|
//! | `commands` | one module per command: its flags, its output, and code that only it needs |
//! | `flags` | flags that several commands share, and parsers for their values |
//! | `help` | the groups of commands and flags in the help |
//! | `terminal` | output formats, lists, prompts, and screens that redraw |
//! | `serve` | the flags, log, traces, leader election and ports of the hub, the operator and the dashboard |
//! | `simulated` | the simulated fleet, for `demo` and `simulate-fleet` |
//! | `app` | an app from files, for `place` and `plan`: its objects, envelopes and placement |
//! | `plans` | printing plans, for `plan` and `place --dry-run` |
//! | `ready` | waiting until an app is ready, for `wait` and `place` |
//!
//! # Add a command
//!
//! 1. Create `commands/NAME.rs` with a `clap::Args` struct `NameArgs` and a function `run`. To choose the hub, flatten
//!    `ConnectionFlags` or `HubConnectionFlags` from `flags/connection.rs`.
//! 2. In `commands.rs`, add the module, a variant of `Command` and an arm in `Command::run`. The variant's doc comment
//!    is the help text; its first paragraph is one short line. Add the command to a group in `help.rs`.
//! 3. Print results with `terminal::output::Output`. End a suggested command with `windlass_frontend::suggest::flags()`,
//!    so that it reaches the same hub.
//! 4. Move code that another command needs to one of the other folders. If the dashboard needs it too, put requests in
//!    `crates/frontend` and view models in `crates/views`.
//! 5. Name arguments `placement`, `cluster`, `run` or `strategy`, so that the shell completes them. For other names,
//!    extend `commands/completion.rs`. Find an app with `flags::app::AppName`.
//! 6. Add a suite to `tests/simulated`. Generate the command's page (CONTRIBUTING.md#generated-files), and add it
//!    to `docs/SUMMARY.md`. Use the command in the guide for its task, and list new exit codes in
//!    docs/reference/command-line.md#exit-codes.
//!
//! # Where a change goes
//!
//! - **What `place` accepts; the order of its writes:** `app/objects.rs`; `commands/place/store.rs`.
//! - **The hub's flags; what `status` and `run show` print; what `plan` prints:** `serve/hub.rs`; `crates/views`;
//!   `crates/preview/src/plan`.

mod app;
mod commands;
mod crds;
mod exit;
mod flags;
mod help;
mod plans;
mod ready;
mod serve;
mod simulated;
mod terminal;
#[cfg(test)]
#[path = "../../views/src"]
mod views_crate {
    pub(crate) mod testing;
}
#[cfg(test)]
use views_crate::testing;
#[cfg(test)]
mod tests;

use std::panic::AssertUnwindSafe;
use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use futures::future::BoxFuture;
use tokio::runtime::Runtime;
use windlass_cluster::clock;
use windlass_frontend::Failure;

use self::commands::{CliCommand, agent, hub};
use self::exit::ExitError;

/// Places Kubernetes resources on a fleet of clusters, and reports what really runs where.
#[derive(Parser)]
#[command(name = "windlass", version = env!("WINDLASS_VERSION"), propagate_version = true)]
struct Cli {
    #[command(subcommand)]
    command: CliCommand,
}

/// The command line as users see it.
fn command() -> clap::Command {
    help::arrange(Cli::command())
}

/// Runs a command within this process: `windlass join member-1 …`.
///
/// # Errors
/// The arguments are invalid, or the command fails.
pub async fn execute(args: &[&str]) -> Result<(), Failure> {
    Cli::try_parse_from(args)?.command.run().await
}

/// Runs `windlass hub …` or `windlass agent …` as a task of a test, which keeps its own log and signal handlers.
#[inline(never)]
pub fn serve(args: Vec<String>) -> BoxFuture<'static, Result<(), Failure>> {
    Box::pin(async move {
        let forever = Box::pin(std::future::pending());
        let command = Cli::try_parse_from(args)?.command;
        match command {
            CliCommand::Hub(args) => hub::serve(*args, forever).await,
            CliCommand::Agent(args) => agent::serve(args, forever).await,
            _ => Err("only the hub and the agent can run as a task".into()),
        }
    })
}

/// Reads the process's command line, or exits with a message.
fn parse() -> Cli {
    let mut args = flags::global::move_flags_after_command(
        std::env::args_os().collect(),
        CliCommand::has_subcommand,
    );
    let is_plugin = windlass_frontend::stdio::program_name() == "kubectl-windlass";
    if is_plugin {
        args[0] = "kubectl windlass".into();
    }
    // The kubectl plugin never replaces KubeFleet's hub, so it runs a hub only with the `hub` command.
    if !is_plugin || args.get(1).is_some_and(|command| command == "hub") {
        args = serve::kubefleet_flags::normalize_args(args.into_iter());
    }
    if let Some(error) = args
        .get(1)
        .and_then(|it| help::removal_advice(it.to_str()?))
    {
        error.exit();
    }
    let matches = command().get_matches_from(args);
    flags::hub_flags::remember(&matches);
    Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.format(&mut Cli::command()).exit())
}

/// Runs the command from the process's arguments, and returns its exit code.
#[must_use]
pub fn main() -> ExitCode {
    clock::install_crypto();
    if let Some(args) = agent::AgentArgs::parse_if_agent_command(std::env::args_os()) {
        return run_to_exit_code(agent::runtime(), agent::run(args));
    }
    commands::completion::complete_if_requested(Cli::command);
    let command = parse().command;
    run_to_exit_code(command.runtime(), command.run())
}

fn run_to_exit_code(
    runtime: std::io::Result<Runtime>,
    command: impl Future<Output = Result<(), Failure>>,
) -> ExitCode {
    clock::end_on_panic();
    let runtime = match runtime {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("windlass: {error}");
            return ExitCode::FAILURE;
        }
    };
    // A panic prints its own message. Exit without waiting for blocking tasks.
    let result = std::panic::catch_unwind(AssertUnwindSafe(|| runtime.block_on(command)))
        .unwrap_or_else(|_| std::process::exit(clock::PANICKED));
    // Dropping the runtime would wait for DNS lookups that hang.
    runtime.shutdown_background();
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let exit = error.downcast_ref::<ExitError>();
            if exit.is_none_or(|exit| exit.cause.is_some()) {
                eprintln!("windlass: {error}");
            }
            exit.map_or(ExitCode::FAILURE, |exit| exit.code.into())
        }
    }
}
