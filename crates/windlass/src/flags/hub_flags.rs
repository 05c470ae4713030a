//! Finds the flags that chose the hub, so that suggested commands can repeat them.

use clap::ArgMatches;
use windlass_frontend::suggest::set_flags;

pub(crate) fn remember(matches: &ArgMatches) {
    set_flags(format_hub_flags(
        matches,
        std::env::var("WINDLASS_KUBECONFIG").ok(),
    ));
}

fn format_hub_flags(matches: &ArgMatches, default_file: Option<String>) -> String {
    if let Some((_, inner)) = matches.subcommand() {
        return format_hub_flags(inner, default_file);
    }
    let value = |name: &str| {
        let raw = |id: &str| matches.try_get_raw(id).ok()??.next();
        let found = raw(name).or_else(|| raw(&format!("hub_{name}")))?;
        Some(found.to_string_lossy().into_owned())
    };
    let chosen = [
        ("kubeconfig", value("kubeconfig").or(default_file)),
        ("context", value("context")),
    ];
    chosen
        .into_iter()
        .filter_map(|(flag, value)| Some(format!(" --{flag} {}", shell_quote(&value?))))
        .collect()
}

/// Quotes a word for the shell, if it needs that.
pub(super) fn shell_quote(word: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "/._-:@+=,".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    #[test]
    fn a_suggested_command_reaches_the_same_hub() {
        for (line, variable, expected) in [
            ("leave|a", None, ""),
            ("leave|a|--hub-context|arn:a/b", None, " --context arn:a/b"),
            ("leave|a", Some("b"), " --kubeconfig b"),
            (
                "drain|a|--hub-kubeconfig|a b",
                Some("c"),
                " --kubeconfig 'a b'",
            ),
            ("run|show|a|--context|it's", None, r" --context 'it'\''s'"),
            ("join|a|--member-context|b", None, ""),
        ] {
            let words = ["windlass"].into_iter().chain(line.split('|'));
            let matches = crate::Cli::command().get_matches_from(words);
            assert_eq!(
                super::format_hub_flags(&matches, variable.map(str::to_owned)),
                expected,
                "{line}"
            );
        }
    }
}
