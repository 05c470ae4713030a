//! Accepts the command line of KubeFleet's hub-agent: Go's flag syntax, and flags that have no effect here.
//!
//! A hub-agent's arguments work unchanged. A flag without effect logs one warning that says why. A flag that KubeFleet
//! does not know either is an error. A test checks that docs/reference/flags.md lists them all.

use std::ffi::OsString;

use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Command, FromArgMatches};

use self::FlagArity::{Switch, Value};

/// Whether a flag needs a value.
#[derive(Clone, Copy, PartialEq)]
enum FlagArity {
    /// A boolean flag. It means true without a value; a value must follow `=`.
    Switch,
    Value,
}

/// A flag without effect: its name, its form, the values that match Windlass's behaviour and need no warning, and the
/// explanation for the user.
type IgnoredFlag = (
    &'static str,
    FlagArity,
    &'static [&'static str],
    &'static str,
);

const NO_WEBHOOK: &str = "there is no webhook; CRD schemas and admission policies validate instead";
const NO_KLOG: &str = "use --log-level and --log-format for the log";
const OWN_BACKOFF: &str = "the hub retries failures with its own backoff of up to a minute";
const OWN_CLIENT: &str =
    "leader election has its own connection, with one request per retry period";
const NO_PPROF: &str = "there is no pprof; /metrics shows memory, tasks and requests";
const APIS_ON: &str =
    "flags don't turn off APIs; to prevent use, remove the users' rights on the kind";
const NO_DELAY: &str =
    "there is no fixed delay; the hub collects changes while they keep coming, for 10 s at most";
const RAILS: &str =
    "guard rails are manifests; apply deploy/guard-rails (docs/operations/security.md)";
const ROWS: [IgnoredFlag; 44] = [
    ("leader-election-qps", Value, &[], OWN_CLIENT),
    ("leader-election-burst", Value, &[], OWN_CLIENT),
    ("enable-pprof", Switch, &["false"], NO_PPROF),
    ("pprof-port", Value, &[], NO_PPROF),
    (
        "resync-period",
        Value,
        &[],
        "there is no periodic resync; watches report every change",
    ),
    ("enable-webhook", Switch, &["false"], NO_WEBHOOK),
    ("webhook-client-connection-type", Value, &[], NO_WEBHOOK),
    ("webhook-service-name", Value, &[], NO_WEBHOOK),
    ("use-cert-manager", Switch, &["false"], NO_WEBHOOK),
    ("enable-guard-rail", Switch, &["false"], RAILS),
    ("whitelisted-users", Value, &[""], RAILS),
    (
        "deny-modify-member-cluster-labels",
        Switch,
        &["false"],
        RAILS,
    ),
    (
        "enable-pdbs",
        Switch,
        &["true"],
        "PodDisruptionBudgets can always be created on the hub",
    ),
    ("enable-admission-policy-manager", Switch, &["false"], RAILS),
    ("admission-policy-manager-config", Value, &[""], RAILS),
    (
        "enable-v1alpha1-apis",
        Switch,
        &["false"],
        "v1alpha1 is not served; use v1beta1 or v1",
    ),
    ("enable-staged-update-run-apis", Switch, &["true"], APIS_ON),
    ("enable-eviction-apis", Switch, &["true"], APIS_ON),
    ("enable-resource-placement", Switch, &["true"], APIS_ON),
    (
        "networking-agents-enabled",
        Switch,
        &["false"],
        "the hub does not wait for networking agents when a cluster joins or leaves",
    ),
    (
        "work-pending-grace-period",
        Value,
        &[],
        "KubeFleet does not use it either",
    ),
    (
        "concurrent-resource-change-syncs",
        Value,
        &[],
        "changes reach the placements that select them immediately, without workers",
    ),
    ("max-fleet-size", Value, &[], "the fleet has no size limit"),
    ("rate-limiter-base-delay", Value, &[], OWN_BACKOFF),
    ("rate-limiter-max-delay", Value, &[], OWN_BACKOFF),
    ("rate-limiter-qps", Value, &[], OWN_BACKOFF),
    ("rate-limiter-bucket-size", Value, &[], OWN_BACKOFF),
    (
        "resource-snapshot-creation-minimum-interval",
        Value,
        &["0", "0s"],
        NO_DELAY,
    ),
    (
        "resource-changes-collection-duration",
        Value,
        &["0", "0s"],
        NO_DELAY,
    ),
    ("v", Value, &[], NO_KLOG),
    ("vmodule", Value, &[], NO_KLOG),
    ("logtostderr", Switch, &["true"], NO_KLOG),
    ("alsologtostderr", Switch, &["true"], NO_KLOG),
    ("stderrthreshold", Value, &[], NO_KLOG),
    ("log_dir", Value, &[""], NO_KLOG),
    ("log_file", Value, &[""], NO_KLOG),
    ("log_file_max_size", Value, &[], NO_KLOG),
    ("log_backtrace_at", Value, &[""], NO_KLOG),
    ("add_dir_header", Switch, &["false"], NO_KLOG),
    ("skip_headers", Switch, &["false"], NO_KLOG),
    ("skip_log_headers", Switch, &["false"], NO_KLOG),
    ("one_output", Switch, &["false"], NO_KLOG),
    ("legacy_stderr_threshold_behavior", Switch, &[], NO_KLOG),
    (
        "enable-v1beta1-apis",
        Switch,
        &["true"],
        "v1beta1 is always served",
    ),
];

/// The KubeFleet flags on the command line that have no effect in Windlass.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct IgnoredKubeFleetFlags {
    given: Vec<(&'static str, String)>,
}

impl IgnoredKubeFleetFlags {
    /// One warning for each flag whose value differs from Windlass's behaviour.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let warning = |(name, value): &(&'static str, String)| {
            let (.., same, why) = ROWS.iter().find(|(row, ..)| row == name)?;
            let asks = !same.contains(&value.as_str());
            asks.then(|| format!("--{name}={value} has no effect: {why}"))
        };
        self.given.iter().filter_map(warning).collect()
    }
}

impl clap::Args for IgnoredKubeFleetFlags {
    fn augment_args(command: Command) -> Command {
        command.args(ROWS.map(|(name, form, ..)| {
            let arg = Arg::new(name)
                .long(name)
                .hide(true)
                .action(ArgAction::Append);
            match form {
                Value => arg.num_args(1).allow_hyphen_values(true),
                Switch => arg
                    .num_args(0..=1)
                    .require_equals(true)
                    .default_missing_value("true"),
            }
        }))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for IgnoredKubeFleetFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut given = Vec::new();
        for (name, form, ..) in ROWS {
            if matches.value_source(name) != Some(ValueSource::CommandLine) {
                continue;
            }
            // As in Go, the last occurrence of a flag wins.
            let Some(value) = matches.get_many::<String>(name).and_then(Iterator::last) else {
                continue;
            };
            let value = match form {
                Switch => crate::flags::values::parse_bool(value)
                    .map_err(|error| invalid_flag_error(name, &error))?
                    .to_string(),
                Value => value.clone(),
            };
            given.push((name, value));
        }
        Ok(Self { given })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

fn invalid_flag_error(name: &str, why: &str) -> clap::Error {
    clap::Error::raw(
        clap::error::ErrorKind::InvalidValue,
        format!("--{name}: {why}\n"),
    )
}

/// Rewrites Go-style arguments for clap. Go accepts one dash as well as two. The hub-agent has no subcommands, so a
/// command line that starts with a flag runs the hub.
pub(crate) fn normalize_args(args: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut args: Vec<OsString> = args.collect();
    let text = |index: usize| args.get(index).and_then(|arg| arg.to_str());
    let own = ["-h", "--help", "-V", "--version"];
    if text(1).is_some_and(|first| first.starts_with('-') && !own.contains(&first)) {
        args.insert(1, "hub".into());
    }
    if args.get(1).is_none_or(|command| command != "hub") {
        return args;
    }
    for arg in args.iter_mut().skip(2) {
        let Some(flag) = arg.to_str().and_then(|text| text.strip_prefix('-')) else {
            continue;
        };
        let is_flag =
            flag.starts_with(|c: char| c.is_ascii_alphabetic()) && !["h", "V"].contains(&flag);
        if is_flag {
            *arg = format!("--{flag}").into();
        }
    }
    args
}

#[cfg(test)]
mod tests;
