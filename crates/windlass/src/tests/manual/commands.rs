//! The manual names only commands and flags that exist. A command in a code block must also be complete.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Parser, Subcommand};

use super::page::{Page, pages};
use crate::Cli;
use crate::commands::CliCommand;
use crate::flags::global::move_flags_after_command;
use crate::serve::kubefleet_flags::normalize_args;
use crate::tests::suggestions::suggestions;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Usage {
    /// A line that users run.
    Example,
    /// A part of a sentence, such as `windlass join --pull`. It can leave out arguments and values.
    Mention,
}

/// The words of each `windlass` command in a line for a shell.
fn commands(line: &str) -> Vec<Vec<String>> {
    let is_command = |&(at, _): &(usize, &str)| {
        let before = line[..at].rsplit(['|', '&', ';', '(']).next().unwrap();
        let is_prefix = |word: &str| {
            ["$", "kubectl", "sudo", "watch"].contains(&word)
                || word.contains('=')
                || word.starts_with("target/")
        };
        let folder = before.rsplit(' ').next().unwrap();
        (folder.is_empty() || folder.starts_with("target/"))
            && before.split_whitespace().all(is_prefix)
    };
    let words = |(at, _)| {
        let rest: &str = &line[at..];
        // These end the command, unless they are in quotes.
        let mut parts = rest.match_indices([')', ';']).map(|(end, _)| &rest[..end]);
        let command = parts.find(|it| shlex::split(it).is_some()).unwrap_or(rest);
        // Brackets mark what is optional.
        let words = shlex::Shlex::new(&command.replace(['[', ']'], "")).collect::<Vec<_>>();
        let is_operator = |word: &String| {
            word.trim_start_matches('2')
                .starts_with(['|', '&', '>', '<'])
        };
        words
            .into_iter()
            .take_while(|word| !is_operator(word))
            .collect()
    };
    line.match_indices("windlass ")
        .filter(is_command)
        .map(words)
        .collect()
}

/// A mention without the program's name, such as `recover --accept hub`.
fn short_mention(span: &str) -> Option<String> {
    let (command, rest) = span.split_once(' ')?;
    CliCommand::has_subcommand(command).then(|| format!("windlass {command} {rest}"))
}

fn is_left_out(error: &clap::Error) -> bool {
    let is_placeholder = |value: &str| value.is_empty() || value.contains(char::is_uppercase);
    match (error.kind(), error.get(ContextKind::InvalidValue)) {
        (
            ErrorKind::InvalidValue | ErrorKind::ValueValidation,
            Some(ContextValue::String(value)),
        ) => is_placeholder(value),
        (kind, _) => [
            ErrorKind::MissingRequiredArgument,
            ErrorKind::MissingSubcommand,
            ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand,
        ]
        .contains(&kind),
    }
}

fn problem(words: &[String], usage: Usage) -> Option<String> {
    let args = move_flags_after_command(
        words.iter().map(OsString::from).collect(),
        CliCommand::has_subcommand,
    );
    let args = normalize_args(args.into_iter());
    let why = match Cli::try_parse_from(args) {
        Ok(_) if usage == Usage::Mention => return None,
        Ok(cli) => cli.command.check().err()?.to_string(),
        Err(error) if error.exit_code() == 0 || usage == Usage::Mention && is_left_out(&error) => {
            return None;
        }
        Err(error) => error.to_string(),
    };
    Some(format!(
        "{}: {}",
        words.join(" "),
        why.lines().next().unwrap()
    ))
}

/// All commands on a page.
fn usages(page: &Page) -> Vec<(Vec<String>, Usage)> {
    let scripts = Vec::from_iter(
        page.scripts
            .iter()
            .map(|script| script.replace("\\\n", " ")),
    );
    let examples = scripts
        .iter()
        .flat_map(|script| script.lines())
        .flat_map(commands);
    let in_full = |span: &String| short_mention(span).unwrap_or_else(|| span.clone());
    let spans = page.spans.iter().flat_map(|span| commands(&in_full(span)));
    let printed = page
        .listings
        .iter()
        .flat_map(|listing| suggestions(listing));
    let mentions = spans.chain(printed).map(|words| (words, Usage::Mention));
    examples
        .map(|words| (words, Usage::Example))
        .chain(mentions)
        .collect()
}

fn problems(page: &Page) -> Vec<String> {
    let check = |(words, usage): &(Vec<String>, Usage)| {
        Some(format!("{}: {}", page.path, problem(words, *usage)?))
    };
    usages(page).iter().filter_map(check).collect()
}

#[test]
fn every_command_on_every_page_exists() {
    let found = Vec::from_iter(pages().iter().flat_map(problems));
    assert!(found.is_empty(), "{found:#?}");
    let checked = pages().iter().flat_map(usages).count();
    assert!(checked > 300, "only {checked} commands were found");
}

#[test]
fn wrong_commands_on_a_page_are_found() {
    for (text, expected) in [
        (
            "`windlass cordon` and `windlass join --pull` and `windlass plan -f`",
            0,
        ),
        (
            "`windlass run skip RUN CHECK [STAGE]`, `windlass rollback --to INDEX`",
            0,
        ),
        (
            "`windlass --leader-elect`, `windlass help`, `helm test windlass -n x`",
            0,
        ),
        (
            "```\nwindlass crds | kubectl apply -f -   # all\nwindlass hub 2>log &\n```",
            0,
        ),
        (
            "```\nwindlass place a -f a --clusters 'env in (a,b)'\n```",
            0,
        ),
        ("`windlass fence`", 1),
        ("```\nA=b sudo target/demo/windlass fence\n```", 1),
        ("`kubectl windlass fence east`", 1),
        ("`windlass run pause`", 1),
        ("`windlass leave --froce`", 1),
        ("`migrate --to sideways`", 1),
        ("| a |\n|---|\n| `windlass status -o xml \\| less` |", 1),
        ("```\nwindlass join east\n```", 1),
        ("1. a\n\n   ```sh\n   true && windlass drain\n   ```", 1),
        ("```\nwindlass wait web \\\n  --forever\n```", 1),
        ("```\nsource <(windlass completion cobol)\n```", 1),
        ("    to undo it: windlass uncordon a --all", 1),
    ] {
        assert_eq!(problems(&Page::new("a.md", text)).len(), expected, "{text}");
    }
}

/// On a hub that has Cluster API, `cluster` names that project's kind.
fn has_ambiguous_kind(line: &str) -> bool {
    let verbs = [
        "get", "describe", "label", "annotate", "patch", "edit", "delete", "wait",
    ];
    line.split("kubectl ").skip(1).any(|command| {
        let words = command
            .split([' ', ','])
            .skip_while(|word| !verbs.contains(word));
        let kinds = words.take_while(|word| !["|", "&&", "#"].contains(word));
        kinds
            .map(|word| word.split('/').next().unwrap())
            .any(|kind| ["cluster", "clusters"].contains(&kind))
    })
}

#[test]
fn examples_say_membercluster() {
    assert!(has_ambiguous_kind(
        "kubectl label --overwrite cluster a b=c"
    ));
    assert!(has_ambiguous_kind("kubectl get crp,cluster"));
    for page in pages() {
        let lines = page
            .scripts
            .iter()
            .chain(&page.spans)
            .flat_map(|code| code.lines());
        let found = Vec::from_iter(lines.filter(|line| has_ambiguous_kind(line)));
        assert!(found.is_empty(), "{}: {found:#?}", page.path);
    }
}
