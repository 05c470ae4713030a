//! Generates `docs/reference/commands` from the definitions that `--help` prints.

use std::collections::BTreeMap;

use clap::builder::StyledStr;
use clap::{Arg, Command};

use crate::help;
use crate::tests::repository::assert_generated;

const FOLDER: &str = "docs/reference/commands";
const UPDATE: &str = "WINDLASS_RECORD=1 hack/test command_pages";

/// Help text as one line of Markdown that ends with a full stop.
fn prose(text: Option<&StyledStr>) -> String {
    let text = text.map(ToString::to_string).unwrap_or_default();
    let text = Vec::from_iter(text.split_whitespace()).join(" ");
    let escape = |(position, part): (usize, &str)| match position % 2 {
        0 => part.replace('<', "&lt;").replace('*', "\\*"),
        _ => part.to_owned(),
    };
    let text = Vec::from_iter(text.split('`').enumerate().map(escape)).join("`");
    format!("{}.", text.replace('|', "\\|").trim_end_matches('.'))
}

fn codes(values: impl IntoIterator<Item = impl std::fmt::Display>) -> String {
    Vec::from_iter(values.into_iter().map(|value| format!("`{value}`"))).join(", ")
}

fn row(arg: &Arg) -> String {
    let short = arg.get_short().map(|short| format!("-{short}"));
    let aliases = arg
        .get_visible_aliases()
        .into_iter()
        .flatten()
        .map(|alias| format!("--{alias}"));
    let names = codes(short.into_iter().chain([arg.to_string()]).chain(aliases));
    let mut text = prose(arg.get_long_help().or(arg.get_help()));
    let mut add = |label: &str, codes: String| {
        if !codes.is_empty() {
            text.push_str(&format!(" {label}: {codes}."));
        }
    };
    if arg.get_action().takes_values() {
        let values = arg.get_possible_values();
        let shown = values
            .iter()
            .filter(|value| !value.is_hide_set() && !arg.is_hide_possible_values_set());
        add(
            "Values",
            codes(shown.map(clap::builder::PossibleValue::get_name)),
        );
        let defaults = arg
            .get_default_values()
            .iter()
            .filter(|value| !value.is_empty());
        add("Default", codes(defaults.map(|value| value.display())));
    }
    add("Variable", codes(arg.get_env().map(|name| name.display())));
    format!("| {names} | {text} |\n")
}

fn visible(command: &Command) -> impl Iterator<Item = &Command> {
    command
        .get_subcommands()
        .filter(|command| !command.is_hide_set() && command.get_name() != "help")
}

/// The description of a command, and then those of its subcommands.
fn section(command: &Command, level: &str) -> String {
    let usage = command.clone().render_usage().to_string();
    let usage =
        Vec::from_iter(usage.trim_start_matches("Usage:").lines().map(str::trim)).join("\n");
    let mut text = format!(
        "{level} {}\n\n{}\n\n```usage\n{usage}\n```\n",
        command.get_bin_name().unwrap(),
        prose(command.get_long_about().or(command.get_about()))
    );
    if let Some(more) = command.get_after_long_help().or(command.get_after_help()) {
        text.push_str(&format!("\n```text\n{more}\n```\n"));
    }
    let is_listed =
        |arg: &&Arg| !arg.is_hide_set() && !["help", "version"].contains(&arg.get_id().as_str());
    let flags = command.get_arguments().filter(|arg| !arg.is_positional());
    let rows = String::from_iter(
        command
            .get_positionals()
            .chain(flags)
            .filter(is_listed)
            .map(row),
    );
    if !rows.is_empty() {
        text.push_str(&format!("\n| argument | description |\n|---|---|\n{rows}"));
    }
    for subcommand in visible(command) {
        text.push_str(&format!("\n{}", section(subcommand, "##")));
    }
    text
}

fn pages() -> BTreeMap<String, String> {
    let notice =
        format!("<!-- Generated from the commands' help. To update it, run: {UPDATE} -->\n");
    let common = "[What commands have in common](../command-line.md)";
    let mut index = format!(
        "{notice}# Commands\n\nEach page has what `--help` prints. {common} has the contexts, output formats and exit \
         codes.\n"
    );
    let mut cli = crate::command();
    cli.build();
    for group in &help::COMMANDS {
        let heading = group.heading;
        index.push_str(&format!(
            "\n## {heading}\n\n| command | what it does |\n|---|---|\n"
        ));
        for command in group.commands(&cli) {
            let (name, about) = (command.get_name(), prose(command.get_about()));
            index.push_str(&format!("| [`{name}`]({name}.md) | {about} |\n"));
        }
    }
    let mut pages = BTreeMap::new();
    for command in visible(&cli) {
        let name = command.get_name();
        let page = format!(
            "{notice}{}\n[All commands](README.md) · {common}\n",
            section(command, "#")
        );
        pages.insert(format!("{name}.md"), page);
    }
    pages.insert("README.md".to_owned(), index);
    pages
}

#[test]
fn command_pages_match_the_help() {
    assert_generated(FOLDER, &pages(), UPDATE);
}

#[test]
fn row_shows_names_values_default_and_variable() {
    let arg = Arg::new("mode")
        .short('m')
        .long("mode")
        .value_name("MODE")
        .help("A <b> or\n`<c>` | *");
    let arg = arg.value_parser(["a", "b"]).default_value("a").env("MODE");
    let mut command = Command::new("x").arg(arg);
    command.build();
    assert_eq!(
        row(command.get_arguments().next().unwrap()),
        "| `-m`, `--mode <MODE>` | A &lt;b> or `<c>` \\| \\*. Values: `a`, `b`. Default: `a`. Variable: `MODE`. |\n"
    );
}
