//! Arranges the help: the commands by job, and the flags of long commands under headings.

use std::fmt::Write;

use clap::error::ErrorKind;
use clap::{Arg, Command};

/// Commands or flags that belong together.
pub(crate) struct Group {
    pub heading: &'static str,
    /// Names of commands, or long names of flags, separated by spaces.
    names: &'static str,
}

impl Group {
    const fn new(heading: &'static str, names: &'static str) -> Self {
        Self { heading, names }
    }

    /// The group's commands among those of `parent`, in the group's order.
    pub(crate) fn commands<'a>(&self, parent: &'a Command) -> impl Iterator<Item = &'a Command> {
        let names = self.names.split(' ');
        names.filter_map(|name| parent.find_subcommand(name))
    }
}

/// What people do every day comes first.
pub(crate) const COMMANDS: [Group; 7] = [
    Group::new("Deploy apps", "place plan wait remove"),
    Group::new("See what runs", "status history diff dashboard"),
    Group::new("Control a rollout", "run rollback pause resume"),
    Group::new(
        "Manage clusters",
        "join discover cordon drain uncordon leave",
    ),
    Group::new("Try out and set up", "demo completion notify"),
    Group::new(
        "Rare repairs and migrations",
        "rebalance recover orphans migrate convert",
    ),
    Group::new("For the Helm chart", "hub agent operator hook crds"),
];

const HUB: Group = Group::new("Choose the hub", "kubeconfig context");
const HUB_AND_MEMBER: Group = Group::new(
    "Choose the hub and the member",
    "hub-kubeconfig hub-context member-kubeconfig member-context",
);
const ADDRESS: Group = Group::new(
    "How the hub reaches the member",
    "server certificate-authority",
);
const ELECTION: Group = Group::new(
    "Leader election",
    "leader-elect leader-lease-duration leader-renew-deadline leader-retry-period",
);

/// The headings of flags, for the commands that have many. Other flags stay under "Options", which comes first.
const FLAGS: [(&str, &[Group]); 6] = [
    (
        "place",
        &[
            Group::new(
                "Choose clusters",
                "clusters cluster-names number-of-clusters",
            ),
            Group::new("Roll out", "class strategy max-unavailable allow-recreate"),
            Group::new("Wait", "no-wait timeout status-only max-unreachable"),
            Group::new("Name the version", "revision author message link"),
            Group::new(
                "Read the files",
                "default-namespace create-namespace reserved-namespaces cluster-scoped namespaced",
            ),
            HUB,
        ],
    ),
    (
        "plan",
        &[
            Group::new("Output", "output all manifests"),
            Group::new(
                "Choose the hub and the members",
                "kubeconfig context member-kubeconfig member-context",
            ),
        ],
    ),
    (
        "join",
        &[
            HUB_AND_MEMBER,
            Group::new("Describe the cluster", "label value taint"),
            ADDRESS,
        ],
    ),
    ("migrate", &[HUB_AND_MEMBER, ADDRESS]),
    (
        "discover",
        &[
            Group::new(
                "Choose the hub and the source",
                "hub-kubeconfig hub-context source-kubeconfig source-context",
            ),
            Group::new(
                "Describe the clusters",
                "label value taint copy-label copy-value",
            ),
            Group::new(
                "Options for the agent",
                "pull image image-pull-secret hub-server hub-certificate-authority",
            ),
            Group::new(
                "Metrics and log",
                "metrics-bind-address log-format log-level",
            ),
            ELECTION,
        ],
    ),
    (
        "hub",
        &[
            Group::new(
                "What can be placed",
                "skipped-propagating-apis allowed-propagating-apis skipped-propagating-namespaces \
                 allowed-in-namespaced-placements enable-workload",
            ),
            Group::new(
                "Limits",
                "etcd-quota hub-api-qps hub-api-burst max-concurrent-cluster-placement",
            ),
            Group::new(
                "Dashboard",
                "dashboard dashboard-bind-address dashboard-hosts",
            ),
            Group::new(
                "Metrics, probes, log and traces",
                "metrics-bind-address health-probe-bind-address log-format log-level otlp-endpoint",
            ),
            ELECTION,
            Group::new(ELECTION.heading, "leader-election-namespace"),
        ],
    ),
];

/// Changes only what the help prints, and not what the command line accepts.
pub(crate) fn arrange(cli: Command) -> Command {
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n{}\n\
         Add --help to a command to see its flags and examples. --version prints the version of this program.\n",
        list_commands(&cli)
    );
    cli.help_template(template).mut_subcommands(|command| {
        match FLAGS.iter().find(|(name, _)| *name == command.get_name()) {
            Some((_, groups)) => group_flags(command, groups),
            None => command,
        }
    })
}

/// The error for a word that users try in order to remove an app. By its spelling, clap would suggest `leave`.
pub(crate) fn removal_advice(word: &str) -> Option<clap::Error> {
    ["delete", "rm", "uninstall"].contains(&word).then(|| {
        let message = format!(
            "there is no command '{word}'

To remove an app: windlass remove APP
To remove a cluster from the fleet: windlass leave CLUSTER
"
        );
        clap::Error::raw(ErrorKind::InvalidSubcommand, message)
    })
}

fn list_commands(cli: &Command) -> String {
    let (header, literal) = (
        cli.get_styles().get_header(),
        cli.get_styles().get_literal(),
    );
    let all = COMMANDS.iter().flat_map(|group| group.commands(cli));
    let width = all.map(|it| it.get_name().len()).max().unwrap_or_default();
    let mut text = String::new();
    for group in &COMMANDS {
        let _ = writeln!(text, "\n{header}{}:{header:#}", group.heading);
        for command in group.commands(cli) {
            let (name, about) = (command.get_name(), command.get_about());
            let about = about.map(ToString::to_string).unwrap_or_default();
            let _ = writeln!(text, "  {literal}{name:width$}{literal:#}  {about}");
        }
    }
    text
}

/// Headings appear in the order of their first flags, and `mut_arg` moves a flag to the end.
fn group_flags(mut command: Command, groups: &[Group]) -> Command {
    let is_grouped = |arg: &Arg| {
        let mut names = groups.iter().flat_map(|group| group.names.split(' '));
        names.any(|name| arg.get_long() == Some(name))
    };
    let own = command.get_arguments();
    let own = own.filter(|arg| arg.get_help_heading().is_some() && !is_grouped(arg));
    let with_own_heading = Vec::from_iter(own.map(|arg| arg.get_id().clone()));
    for group in groups {
        for name in group.names.split(' ') {
            let found = command
                .get_arguments()
                .find(|arg| arg.get_long() == Some(name));
            if let Some(id) = found.map(|arg| arg.get_id().clone()) {
                // A flag that a command has among its own groups is not one of the rare ones.
                command = command.mut_arg(id, |arg| {
                    arg.help_heading(group.heading).hide_short_help(false)
                });
            }
        }
    }
    for id in with_own_heading {
        command = command.mut_arg(id, |arg| arg);
    }
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    fn help(line: &str) -> String {
        let error = crate::command().try_get_matches_from(line.split(' '));
        error.unwrap_err().to_string()
    }

    #[test]
    fn every_command_is_in_exactly_one_group() {
        let cli = crate::command();
        let visible = cli.get_subcommands().filter(|it| !it.is_hide_set());
        let mut commands = Vec::from_iter(visible.map(Command::get_name));
        let mut grouped = Vec::from_iter(COMMANDS.iter().flat_map(|it| it.names.split(' ')));
        commands.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, commands);
    }

    #[test]
    fn every_way_to_ask_for_help_lists_the_jobs_first_within_100_columns() {
        for line in [
            "windlass",
            "windlass -h",
            "windlass --help",
            "windlass help",
        ] {
            let text = help(line);
            let at = |name| text.find(&format!("\n  {name} ")).unwrap();
            let order = ["place", "status", "run", "join", "recover", "hub"].map(at);
            assert!(order.is_sorted(), "{line}: {text}");
            assert!(text.lines().all(|it| it.len() <= 100), "{line}: {text}");
        }
    }

    #[test]
    fn every_grouped_flag_exists_and_has_its_heading() {
        let cli = crate::command();
        for (name, groups) in FLAGS {
            let command = cli.find_subcommand(name).unwrap();
            for group in groups {
                for flag in group.names.split(' ') {
                    let arg = command
                        .get_arguments()
                        .find(|it| it.get_long() == Some(flag));
                    let heading = arg.and_then(Arg::get_help_heading);
                    assert_eq!(heading, Some(group.heading), "{name} --{flag}");
                }
            }
        }
    }

    #[test]
    fn only_the_hub_has_its_selection_flags_in_the_short_help() {
        let has_them = |line: &str| help(line).contains("--skipped-propagating-apis");
        assert!(has_them("windlass hub -h"));
        for command in [
            "place",
            "status",
            "diff",
            "plan",
            "wait",
            "dashboard",
            "orphans adopt",
        ] {
            assert!(!has_them(&format!("windlass {command} -h")), "{command}");
            assert!(has_them(&format!("windlass {command} --help")), "{command}");
        }
    }
}
