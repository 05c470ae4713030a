//! Checks the command line, and the texts that name its commands.

mod manual;
mod repository;
mod suggestions;

use clap::CommandFactory;

use crate::Cli;

#[test]
fn command_definitions_pass_clap_validation() {
    crate::command().debug_assert();
}

#[test]
fn the_version_names_the_commit_of_the_build() {
    let head = std::process::Command::new("git")
        .args(["rev-parse", "--short=8", "HEAD"])
        .output()
        .map(|git| String::from_utf8(git.stdout).unwrap());
    let commit = match (option_env!("WINDLASS_COMMIT"), head.as_deref()) {
        (Some(commit), _) => commit,
        (None, Ok("") | Err(_)) => "unknown",
        (None, Ok(head)) => head.trim(),
    };
    let expected = format!("windlass {} (commit {commit}", env!("CARGO_PKG_VERSION"));
    let version = Cli::command().render_version();
    assert!(version.starts_with(&expected), "{version}");
}
