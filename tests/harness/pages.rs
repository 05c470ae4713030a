//! Extracts the commands from pages in `docs/`, so that suites can run them unchanged.

use std::process::Command;

use crate::programs::{on_the_hubs_clock, output};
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
pub struct Example {
    /// The commands in one fenced code block.
    pub script: String,
    /// The indented lines after the code block; empty if there are none.
    pub output: String,
}

impl Example {
    /// Whether a command has printed the output. Ages and the widths of columns can differ, a line with only `…`
    /// stands for any lines, and `…` within a line for any words.
    #[must_use]
    pub fn is_shown_in(&self, printed: &str) -> bool {
        let words_fit = |shown: &str, printed: &str| {
            let [shown, printed] = [shown, printed].map(|line| Vec::from_iter(line.split(' ')));
            fits(&shown, &printed, |shown, printed| shown == printed)
        };
        fits(
            &words_by_line(&self.output),
            &words_by_line(printed),
            words_fit,
        )
    }
}

fn words_by_line(text: &str) -> Vec<String> {
    let is_age = |word: &str| {
        let word = word.trim_end_matches([',', ';', '.', ')']);
        word.starts_with(|c: char| c.is_ascii_digit())
            && word.ends_with(['s', 'm', 'h'])
            && word
                .chars()
                .all(|c| c.is_ascii_digit() || "smh".contains(c))
    };
    let line = |line: &str| {
        let words = line.split_whitespace();
        Vec::from_iter(words.map(|word| if is_age(word) { "AGE" } else { word })).join(" ")
    };
    text.lines()
        .map(line)
        .filter(|line| !line.is_empty())
        .collect()
}

/// Whether the printed lines or words are those that are shown.
fn fits<T: AsRef<str>>(shown: &[T], printed: &[T], matches: fn(&str, &str) -> bool) -> bool {
    match shown.split_first() {
        None => printed.is_empty(),
        Some((first, rest)) if first.as_ref() == "…" => {
            (0..=printed.len()).any(|skip| fits(rest, &printed[skip..], matches))
        }
        Some((first, rest)) => printed.split_first().is_some_and(|(found, others)| {
            matches(first.as_ref(), found.as_ref()) && fits(rest, others, matches)
        }),
    }
}

/// The examples of a page, in order. A code block with a language is not one.
///
/// # Panics
/// If there is no such page.
#[must_use]
pub fn examples(page: &str) -> Vec<Example> {
    let text = std::fs::read_to_string(root().join("docs").join(page)).expect("the page exists");
    let parts: Vec<&str> = text.split("\n```").skip(1).collect();
    let example = |pair: &[&str]| {
        let after = pair[1].trim_start_matches('\n').lines();
        let indented =
            after.map_while(|line| line.strip_prefix("    ").or(line.is_empty().then_some("")));
        Some(Example {
            script: pair[0].strip_prefix('\n')?.to_owned(),
            output: Vec::from_iter(indented).join("\n").trim_end().to_owned(),
        })
    };
    parts.chunks_exact(2).filter_map(example).collect()
}

/// Runs a shell command in the folder of the kubeconfigs, with `KUBECONFIG` set to the hub.
///
/// # Panics
/// If the command fails.
#[must_use]
pub fn run(fleet: &Fleet, command: &str) -> String {
    stdout(shell(fleet, command))
}

/// Runs a command, and returns its standard output.
///
/// # Panics
/// If the command fails.
#[must_use]
pub fn stdout(command: Command) -> String {
    let line = format!("{command:?}");
    let out = output(command);
    let text = String::from_utf8_lossy(&out.stdout).into_owned();
    let trouble = String::from_utf8_lossy(&out.stderr);
    assert!(out.status.success(), "{line}: {text}{trouble}");
    text
}

/// Builds the shell command for [`run`].
#[must_use]
pub fn shell(fleet: &Fleet, command: &str) -> Command {
    let hub = fleet.kubeconfig("hub");
    let mut shell = on_the_hubs_clock("bash");
    shell
        .args(["-c", command])
        .current_dir(hub.with_file_name(""));
    shell
        .env("PATH", fleet.path())
        .env("KUBECONFIG", &hub)
        .env("REPO", root());
    shell
}

#[cfg(test)]
mod tests {
    use super::Example;

    #[test]
    fn only_ages_widths_and_elided_parts_can_differ() {
        for (output, printed, expected) in [
            ("web  5s  in 9m", "web 1m2s in 10m\n", true),
            ("web 1", "web 2", false),
            ("2 clusters", "3 clusters", false),
            ("a", "a\nb", false),
            ("a\nb", "a", false),
            ("…\nb\n…", "a\nb", true),
            ("a\n…\nb", "b\na", false),
            ("… alice Paused …", "09:00 alice Paused the app", true),
            ("a … d", "a b\nc d", false),
        ] {
            let example = Example {
                script: String::new(),
                output: output.to_owned(),
            };
            assert_eq!(example.is_shown_in(printed), expected, "{output}");
        }
    }
}
