//! Accepts kubectl's flags before the command, as in `windlass --context hub status`.

use std::ffi::OsString;

const CONTEXTS: [&str; 2] = ["--context", "--hub-context"];
const OTHERS: [&str; 6] = [
    "--kubeconfig",
    "--hub-kubeconfig",
    "--namespace",
    "-n",
    "--output",
    "-o",
];

/// Moves these flags to after the command. If a context has no command after it, only the program's name is left, so
/// that the user gets the list of commands. Otherwise, the flags would start a hub on that cluster.
pub(crate) fn move_flags_after_command(
    mut args: Vec<OsString>,
    is_command: impl Fn(&str) -> bool,
) -> Vec<OsString> {
    let has_command = args
        .iter()
        .skip(1)
        .filter_map(|word| word.to_str())
        .any(is_command);
    let (mut command, mut has_context) = (1, false);
    while let Some(word) = args.get(command).and_then(|word| word.to_str()) {
        let (flag, length) = word
            .split_once('=')
            .map_or((word, 2), |(flag, _)| (flag, 1));
        has_context |= CONTEXTS.contains(&flag);
        if CONTEXTS.contains(&flag) || OTHERS.contains(&flag) {
            command += length;
        } else if has_command && ["-n", "-o"].iter().any(|short| flag.starts_with(short)) {
            command += 1;
        } else if flag.starts_with('-') {
            // Any other flag belongs to KubeFleet's hub, which has no subcommands.
            return args;
        } else {
            let rest = args.iter().skip(command).take_while(|word| *word != "--");
            let end = command + rest.count();
            args[1..end].rotate_left(command - 1);
            return args;
        }
    }
    if has_context {
        args.truncate(1);
    }
    args
}

#[cfg(test)]
mod tests {
    #[test]
    fn global_flags_can_precede_the_subcommand() {
        let words = |line: &str| line.split(' ').map(Into::into).collect::<Vec<_>>();
        for (given, expected) in [
            ("w --context=a -n b run list", "w run list --context=a -n b"),
            ("w -n b status -- web", "w status -n b -- web"),
            ("w -nb -o json status", "w status -nb -o json"),
            ("w -ojson status", "w status -ojson"),
            ("w --kubeconfig a", "w --kubeconfig a"),
            ("w --kubeconfig a --v 5", "w --kubeconfig a --v 5"),
            ("w -otlp-endpoint a", "w -otlp-endpoint a"),
            ("w --context a --v 5", "w --context a --v 5"),
            ("w --context a --kubeconfig b", "w"),
            ("w --context", "w"),
        ] {
            let is_command = |word: &str| ["run", "status"].contains(&word);
            assert_eq!(
                super::move_flags_after_command(words(given), is_command),
                words(expected)
            );
        }
    }
}
