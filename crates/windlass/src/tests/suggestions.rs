//! Every command that a message suggests must be complete. The test finds them in the sources of all crates;
//! `manual::commands` does the same for all pages.
//!
//! A suggestion starts with `windlass` and a command. It ends with its text, at punctuation, or at two spaces. So write
//! "to see why: windlass plan NAME", and not "windlass plan NAME says why".

use clap::{Parser, Subcommand};

use super::repository::{files, root};
use crate::Cli;
use crate::commands::CliCommand;

/// Texts that name a command without suggesting it.
const MENTIONS: [&str; 2] = [
    "Approved with windlass run approve",
    r"windlass dashboard form\0",
];

fn is_product_source(path: &str) -> bool {
    let parts = Vec::from_iter(path.split('/'));
    let is_test = |name: &&str| ["tests", "tests.rs"].contains(name);
    matches!(parts[..], ["crates", _, "src", ..])
        && path.ends_with(".rs")
        && !parts.iter().any(is_test)
}

/// The string literals of a source before its tests, with continued lines joined.
fn literals(source: &str) -> Vec<String> {
    let ends = ["\nmod tests {", "\npub mod tests {"].map(|start| source.find(start));
    let mut rest = &source[..ends.into_iter().flatten().min().unwrap_or(source.len())];
    let mut found = Vec::new();
    while let Some(first) = rest.chars().next() {
        if rest.starts_with("//") {
            rest = rest.split_once('\n').map_or("", |(_, after)| after);
        } else if let Some(after) = [r#"'"'"#, r#"'\"'"#]
            .iter()
            .find_map(|quote| rest.strip_prefix(quote))
        {
            rest = after;
        } else if let Some((raw, after)) = rest
            .strip_prefix("r#\"")
            .and_then(|raw| raw.split_once("\"#"))
        {
            found.push(raw.to_owned());
            rest = after;
        } else if let Some(inside) = rest.strip_prefix('"') {
            let (text, after) = literal(inside);
            found.push(text);
            rest = after;
        } else {
            rest = &rest[first.len_utf8()..];
        }
    }
    found
}

/// The text up to the closing quote, and what follows it.
fn literal(inside: &str) -> (String, &str) {
    let (mut text, mut chars) = (String::new(), inside.chars());
    loop {
        match chars.next() {
            None | Some('"') => return (text, chars.as_str()),
            Some('\\') => match chars.next() {
                Some('\n') => chars = chars.as_str().trim_start().chars(),
                Some('n') => text.push('\n'),
                other => text.extend(['\\'].into_iter().chain(other)),
            },
            Some(other) => text.push(other),
        }
    }
}

/// Splits each suggested command into words. A placeholder, such as `{name}` or `NAME`, stands for a name. At the end
/// of a word, it stands for optional flags.
pub(crate) fn suggestions(text: &str) -> Vec<Vec<String>> {
    let ends = [";", ", ", ": ", ". ", ")", "`", "\n", "  ", " |"];
    let one = |(at, _)| {
        let line: &str = &text[at..];
        let end = ends.iter().filter_map(|end| line.find(end)).min();
        let line = line[..end.unwrap_or(line.len())].trim_end_matches(['.', ' ']);
        let word = |word: &str| match word.split_once('{') {
            Some((start, _)) if start.is_empty() || start.ends_with(['/', '=']) => {
                format!("{start}name")
            }
            Some((start, _)) => start.to_owned(),
            None if word.chars().all(|c| c.is_ascii_uppercase()) => word.to_lowercase(),
            None => word.to_owned(),
        };
        let words: Vec<String> = line.split(' ').map(word).collect();
        CliCommand::has_subcommand(words.get(1)?).then_some(words)
    };
    text.match_indices("windlass ").filter_map(one).collect()
}

fn problem(words: &[String]) -> Option<String> {
    match Cli::try_parse_from(words) {
        Ok(cli) => cli.command.check().err().map(|error| error.to_string()),
        Err(error) => Some(error.to_string()),
    }
}

#[test]
fn every_suggested_command_is_complete() {
    let (mut checked, mut problems) = (0, Vec::new());
    for file in files().iter().filter(|it| is_product_source(it)) {
        let texts = literals(&std::fs::read_to_string(root().join(file)).unwrap());
        let texts = texts
            .iter()
            .filter(|text| !MENTIONS.contains(&text.as_str()));
        for words in texts.flat_map(|text| suggestions(text)) {
            checked += 1;
            let place = format!("{file}: {}", words.join(" "));
            problems.extend(
                problem(&words).map(|why| format!("{place}\n  {}", why.lines().next().unwrap())),
            );
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
    assert!(checked > 70, "only {checked} suggestions were found");
}

#[test]
fn incomplete_suggested_command_is_detected() {
    for (source, expected) in [
        (
            r#"f("to join: windlass join {name} --member-context C{flags}; or not")"#,
            Some(true),
        ),
        (r#"f('"', "run windlass join {name}")"#, Some(false)),
        ("\"windlass migrate \\\n    {} --to push\"", Some(false)),
        (r#""(windlass migrate a --to pull)""#, Some(false)),
        (r#""see windlass plan.""#, Some(false)),
        (r#""windlass diff web says why""#, Some(false)),
        (r#""windlass leave a --froce""#, Some(false)),
        (r#"// "windlass join""#, None),
        (r#""windlass is ready""#, None),
    ] {
        let found = literals(source)
            .iter()
            .find_map(|text| suggestions(text).pop());
        assert_eq!(
            found.map(|words| problem(&words).is_none()),
            expected,
            "{source}"
        );
    }
}
