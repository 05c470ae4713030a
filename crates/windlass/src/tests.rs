//! Checks the command line, and the texts that name its commands.

mod manual;
mod repository;
mod suggestions;

use clap::CommandFactory;

use crate::Cli;

#[test]
fn command_definitions_pass_clap_validation() {
    Cli::command().debug_assert();
}
