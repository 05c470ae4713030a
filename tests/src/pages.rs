//! Extracts the commands from pages in `docs/`, so that suites can run them unchanged.

use std::process::Command;

use crate::{Fleet, root};

/// The commands of a page, in order: the lines between fences.
///
/// # Panics
/// If there is no such page.
#[must_use]
pub fn commands(page: &str) -> Vec<String> {
    let text = std::fs::read_to_string(root().join("docs").join(page)).expect("the page exists");
    let mut inside = false;
    let mut commands = Vec::new();
    for line in text.lines() {
        if line.trim_start().starts_with("```") {
            inside = !inside;
        } else if inside {
            commands.push(line.trim().to_owned());
        }
    }
    commands
}

/// A block of commands, and the output that the page shows for its last line.
#[derive(Debug)]
#[non_exhaustive]
pub struct Example {
    /// The commands in one fenced code block.
    pub script: String,
    /// The indented lines after the code block; empty if there are none.
    pub output: String,
}

/// The examples of a page whose commands span several lines, in order.
///
/// # Panics
/// If there is no such page.
#[must_use]
pub fn examples(page: &str) -> Vec<Example> {
    let text = std::fs::read_to_string(root().join("docs").join(page)).expect("the page exists");
    let parts: Vec<&str> = text.split("```\n").skip(1).collect();
    let example = |pair: &[&str]| {
        let after = pair[1].trim_start_matches('\n').lines();
        let output: Vec<&str> = after.map_while(|line| line.strip_prefix("    ")).collect();
        Example {
            script: pair[0].trim_end().to_owned(),
            output: output.join("\n"),
        }
    };
    parts.chunks_exact(2).map(example).collect()
}

/// Runs a shell command in the folder of the kubeconfigs, with `KUBECONFIG` set to the hub.
///
/// # Panics
/// If the command fails.
#[must_use]
pub fn run(fleet: &Fleet, command: &str) -> String {
    let out = shell(fleet, command).output().expect("there is a shell");
    let text = String::from_utf8_lossy(&out.stdout).into_owned();
    let trouble = String::from_utf8_lossy(&out.stderr);
    assert!(out.status.success(), "{command}: {text}{trouble}");
    text
}

/// Builds the shell command for [`run`].
#[must_use]
pub fn shell(fleet: &Fleet, command: &str) -> Command {
    let hub = fleet.kubeconfig("hub");
    let mut shell = Command::new("bash");
    shell
        .args(["-c", command])
        .current_dir(hub.with_file_name(""));
    shell
        .env("PATH", fleet.path())
        .env("KUBECONFIG", &hub)
        .env("REPO", root());
    shell
}
