//! `windlass completion`. The script calls the program again for each Tab, so it can complete names from the hub.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::Path;
use std::time::Duration;

use clap::{Arg, Command};
use clap_complete::env::{EnvCompleter, Fish, Zsh};
use clap_complete::{ArgValueCandidates, CompleteEnv, CompletionCandidate};
use k8s_openapi::api::core::v1::Namespace;
use kube::ResourceExt;
use kube::api::ApiResource;
use windlass_api::addon::Addon;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{Placement, Scope, UpdateRun, UpdateStrategy};
use windlass_cluster::client::dynamic_api;
use windlass_cluster::clock;
use windlass_frontend::{Failure, objects, stdio};
use windlass_views::reference::{PLACEMENTS, RUNS, Reference, addon_name};

use crate::flags::connection;

/// The script sets this variable to the name of its shell.
const VARIABLE: &str = "WINDLASS_COMPLETE";
/// kubectl runs a program of this name to complete the arguments of the plugin.
const FOR_KUBECTL: &str = "kubectl_complete-windlass";
/// Bash splits words at `=`, `:` and `@`, which names of contexts contain, and the library's script doesn't join them.
/// This one splits the line itself, and asks in fish's format: one candidate per line.
const BASH: &str = r#"_windlass() {
  local line=${COMP_LINE:0:COMP_POINT} words candidate
  read -ra words <<<"$line"
  [[ $line != *' ' ]] || words+=('')
  local typed=${words[${#words[@]} - 1]%"$2"}
  COMPREPLY=()
  while IFS=$'\t' read -r candidate _; do
    COMPREPLY+=("${candidate#"$typed"}")
  done < <(WINDLASS_COMPLETE=fish PROGRAM -- "${words[@]}" 2>/dev/null)
  [[ ${COMPREPLY[0]-} != */ ]] || compopt -o nospace
}
complete -o default -F _windlass PROGRAM
"#;

/// How the name of a cluster starts where that of an app can stand, too.
const CLUSTER: &str = "cluster/";
/// How long one completion request may block the shell.
const TIMEOUT: Duration = Duration::from_secs(3);

#[derive(clap::Args)]
#[command(after_help = "Add one of these lines to your shell's startup file:
  source <(windlass completion bash)
  source <(windlass completion zsh)
  windlass completion fish | source")]
pub(crate) struct CompletionArgs {
    /// Your shell.
    shell: Shell,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Shell {
    Bash,
    Zsh,
    Fish,
}

pub(crate) fn run(args: &CompletionArgs) -> Result<(), Failure> {
    let shell: &dyn EnvCompleter = match args.shell {
        Shell::Bash => return stdio::print(&BASH.replace("PROGRAM", &stdio::program_name())),
        Shell::Zsh => &Zsh,
        Shell::Fish => &Fish,
    };
    let (mut script, program) = (Vec::new(), stdio::program_name());
    shell.write_registration(VARIABLE, &program, &program, &program, &mut script)?;
    stdio::print(&String::from_utf8(script)?)
}

/// If a shell or kubectl asks for candidates, prints them and exits.
pub(crate) fn complete_if_requested(command: fn() -> Command) {
    // Accept the global flags, which may come before the command.
    let flag = |name: &'static str| Arg::new(name).long(name);
    let command = || {
        command().args([
            flag("context"),
            flag("kubeconfig"),
            flag("namespace").short('n'),
        ])
    };
    CompleteEnv::with_factory(|| add_name_completers(command()))
        .var(VARIABLE)
        .complete();
    if stdio::program_name() == FOR_KUBECTL {
        let words: Vec<OsString> = std::env::args_os().collect();
        let (last, here) = (words.len() - 1, std::env::current_dir().ok());
        let found = clap_complete::engine::complete(
            &mut add_name_completers(command()),
            words,
            last,
            here.as_deref(),
        );
        for candidate in found.unwrap_or_default() {
            stdio::print_line(&candidate.get_value().to_string_lossy());
        }
        // This directive tells kubectl not to add file names.
        stdio::print_line(":4");
        std::process::exit(0);
    }
}

/// The kind of name that an argument takes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NameKind {
    Apps,
    AppsAndClusters,
    /// Those, and the word `clusters`.
    StatusSubjects,
    AppsAndRuns,
    Clusters,
    Strategies,
    Namespaces,
    Contexts,
}

fn add_name_completers(command: Command) -> Command {
    let name = command.get_name().to_owned();
    // The environment variables that the command reads, in order of precedence.
    let is_about_members = command
        .get_arguments()
        .any(|arg| arg.get_id() == "hub_kubeconfig");
    let variables: &[&str] = if is_about_members {
        &["WINDLASS_HUB_KUBECONFIG", "WINDLASS_KUBECONFIG"]
    } else {
        &["WINDLASS_KUBECONFIG"]
    };
    let complete = |arg: Arg| {
        let names = match (name.as_str(), arg.get_id().as_str()) {
            (_, "what") => NameKind::StatusSubjects,
            ("pause" | "resume", "placement") => NameKind::AppsAndClusters,
            (_, "placement") => NameKind::Apps,
            (_, "cluster" | "without")
            | ("cordon" | "drain" | "leave" | "migrate" | "uncordon", "name") => NameKind::Clusters,
            (_, "run") => NameKind::AppsAndRuns,
            (_, "strategy") => NameKind::Strategies,
            (_, "namespace") => NameKind::Namespaces,
            (_, "context" | "hub_context" | "member_context") => NameKind::Contexts,
            _ => return arg,
        };
        // An error message would garble the prompt, so a failure means no candidates.
        arg.add(ArgValueCandidates::new(move || {
            names
                .list_names(variables)
                .unwrap_or_default()
                .into_iter()
                .map(CompletionCandidate::new)
                .collect()
        }))
    };
    command
        .mut_args(complete)
        .mut_subcommands(add_name_completers)
}

impl NameKind {
    /// The kinds and namespaces whose names can follow `prefix`, which is empty or ends with a slash. `chosen` is the
    /// value of `-n`.
    fn sources(self, prefix: &str, chosen: Option<&str>) -> Vec<(ApiResource, String)> {
        let word = format!("{prefix}name");
        // The scope and the namespace, if the word can name one of these kinds.
        let locate = |kinds| {
            let reference = Reference::parse(&word, kinds).ok()?;
            let namespace = match reference.scope {
                Some(Scope::Cluster) => None,
                _ if prefix.is_empty() => chosen,
                _ => Some(reference.namespace.as_deref().or(chosen)?),
            };
            Some((
                Scope::of_namespace(namespace),
                namespace.unwrap_or_default().to_owned(),
            ))
        };
        let only = |kind| vec![(kind, String::new())];
        match self {
            Self::AppsAndClusters | Self::StatusSubjects | Self::Clusters if prefix == CLUSTER => {
                Self::Clusters.sources("", None)
            }
            Self::Apps | Self::AppsAndClusters | Self::StatusSubjects | Self::AppsAndRuns => {
                let is_addon = addon_name(&word).is_some() || prefix.is_empty() && chosen.is_none();
                let addons = is_addon.then(|| (ApiResource::erase::<Addon>(&()), String::new()));
                let placements = locate(&PLACEMENTS)
                    .map(|(scope, namespace)| (ApiResource::erase::<Placement>(&scope), namespace));
                let runs = locate(&RUNS)
                    .filter(|_| self == Self::AppsAndRuns)
                    .map(|(scope, namespace)| (ApiResource::erase::<UpdateRun>(&scope), namespace));
                [placements, addons, runs].into_iter().flatten().collect()
            }
            Self::Strategies => {
                let kind = ApiResource::erase::<UpdateStrategy>(&Scope::of_namespace(chosen));
                vec![(kind, chosen.unwrap_or_default().to_owned())]
            }
            Self::Clusters if !prefix.is_empty() => Vec::new(),
            Self::Clusters => only(ApiResource::erase::<MemberCluster>(&())),
            Self::Namespaces => only(ApiResource::erase::<Namespace>(&())),
            Self::Contexts => Vec::new(),
        }
    }

    /// The candidates that are not the name of an object.
    const fn fixed_words(self) -> &'static [&'static str] {
        match self {
            Self::AppsAndClusters => &[CLUSTER],
            Self::StatusSubjects => &[CLUSTER, "clusters"],
            _ => &[],
        }
    }

    /// Reads the names from the hub that the command line has chosen so far.
    fn list_names(self, file_variables: &[&str]) -> Result<Vec<String>, Failure> {
        let words: Vec<String> = std::env::args_os()
            .map(|word| word.to_string_lossy().into_owned())
            .collect();
        let setting = |flags: &[&str], variables: &[&str]| {
            flag_value(&words, flags)
                .or_else(|| variables.iter().find_map(|name| std::env::var(name).ok()))
        };
        let path = setting(&["--kubeconfig", "--hub-kubeconfig"], file_variables);
        // Expand the path, because the shell passes unexpanded words during completion.
        let path = path.map(
            |path| match (path.strip_prefix("~/"), std::env::home_dir()) {
                (Some(rest), Some(home)) => home.join(rest),
                _ => Path::new(&path).to_owned(),
            },
        );
        let files = connection::kubeconfig_files(path.as_deref(), None);
        let namespace = setting(&["--namespace", "-n"], &["WINDLASS_NAMESPACE"])
            .filter(|name| !name.is_empty());
        if self == Self::Contexts {
            let contexts = files.read()?.contexts.into_iter();
            return Ok(contexts.map(|context| context.name).collect());
        }
        let typed = words.last().and_then(|word| word.rsplit_once('/'));
        let typed = typed.filter(|_| !matches!(self, Self::Strategies | Self::Namespaces));
        let prefix = typed
            .map(|(start, _)| format!("{start}/"))
            .unwrap_or_default();
        let sources = self.sources(&prefix, namespace.as_deref());
        let config = files
            .with_context(setting(&["--context", "--hub-context"], &[]).as_deref())
            .read()?;
        let list = async move {
            let client = windlass_frontend::connect(config).await?;
            let mut names = BTreeSet::new();
            if prefix.is_empty() {
                names.extend(self.fixed_words().iter().map(|it| (*it).to_owned()));
            }
            for (kind, namespace) in sources {
                // The user may have the rights for only some of the kinds.
                let found = objects::list_metadata(&dynamic_api(&client, &kind, &namespace)).await;
                names.extend(
                    found
                        .iter()
                        .flatten()
                        .map(|it| format!("{prefix}{}", it.name_any())),
                );
            }
            Ok(Vec::from_iter(names))
        };
        // List the names in a separate task, because a credential plugin can block its thread.
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()?;
        let names = runtime.block_on(async {
            tokio::time::timeout(TIMEOUT, clock::spawn("completion", list)).await
        });
        runtime.shutdown_background();
        names??
    }
}

/// The value of a flag in an unfinished command line.
fn flag_value(words: &[String], flags: &[&str]) -> Option<String> {
    let mut words = words.iter().map(String::as_str);
    while let Some(word) = words.next() {
        let (flag, value) = word
            .split_once('=')
            .map_or((word, None), |(flag, value)| (flag, Some(value)));
        if flags.contains(&flag) {
            return Some(
                value
                    .or_else(|| words.next())?
                    .trim_matches(['"', '\''])
                    .to_owned(),
            );
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::NameKind::{Apps, AppsAndClusters, AppsAndRuns, Clusters};

    #[test]
    fn completion_offers_the_names_that_a_command_takes() {
        for (names, prefix, chosen, expected) in [
            (Apps, "", None, "ClusterResourcePlacement, Addon"),
            (Apps, "", Some("team"), "ResourcePlacement team"),
            (Apps, "crp/", Some("team"), "ClusterResourcePlacement"),
            (Apps, "rp/", None, ""),
            (Apps, "team/", None, "ResourcePlacement team"),
            (Apps, "addon/", None, "ResourcePlacement addon, Addon"),
            (AppsAndClusters, "cluster/", None, "MemberCluster"),
            (Clusters, "cluster/", None, "MemberCluster"),
            (Clusters, "crp/", None, ""),
            (
                AppsAndRuns,
                "",
                None,
                "ClusterResourcePlacement, Addon, ClusterStagedUpdateRun",
            ),
            (
                AppsAndRuns,
                "team/",
                None,
                "ResourcePlacement team, StagedUpdateRun team",
            ),
        ] {
            let sources = names.sources(prefix, chosen).into_iter();
            let found =
                sources.map(|(it, namespace)| format!("{} {namespace}", it.kind).trim().to_owned());
            assert_eq!(
                Vec::from_iter(found).join(", "),
                expected,
                "{prefix} {chosen:?}"
            );
        }
    }

    #[test]
    fn flag_value_follows_a_space_or_equals_sign() {
        for (line, expected) in [
            ("status --context hub w", Some("hub")),
            ("status --context='hub' w", Some("hub")),
            ("status --member-context a --context", None),
        ] {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            assert_eq!(
                super::flag_value(&words, &["--context"]).as_deref(),
                expected,
                "{line}"
            );
        }
    }
}
