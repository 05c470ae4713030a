//! The hub's flags. The demo and the chart's hooks parse them, too.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args as _, Command, FromArgMatches};
use windlass_aggregator::{ExternalUnset, StatusForm};
use windlass_api::names::HUB_NAMESPACE;
use windlass_api::quantity;
use windlass_cluster::Rate;
use windlass_cluster::providers::Providers;
use windlass_frontend::Failure;
use windlass_hub::HubOptions;
use windlass_hub::installed::StartCheck;
use windlass_hub::run::DEFAULT_ETCD_QUOTA;

use super::kubefleet_flags::{self, IgnoredKubeFleetFlags};
use super::listen::{self, ListenAddress};
use super::log::LogFlags;
use super::{dashboard, election, otlp};
use crate::flags::providers::ProvidersFile;
use crate::flags::selection::SelectionFlags;
use crate::flags::values;

#[derive(clap::Args)]
pub(crate) struct HubArgs {
    /// Kubeconfig of the hub's API server. Default: the Pod's ServiceAccount; outside of a Pod, KUBECONFIG or
    /// ~/.kube/config.
    #[arg(long, env = "WINDLASS_KUBECONFIG")]
    kubeconfig: Option<PathBuf>,
    /// Context of the kubeconfig. Default: its current context.
    #[arg(long)]
    pub context: Option<String>,
    /// Address of /metrics, /healthz and /readyz, such as 127.0.0.1:8080 or :8080; 0 turns it off. Default: :8080 in
    /// a Pod, 127.0.0.1:8080 outside of one.
    #[arg(long, env = "WINDLASS_METRICS_BIND_ADDRESS", value_parser = ListenAddress::parse)]
    metrics_bind_address: Option<ListenAddress>,
    /// A second address for /metrics, /healthz and /readyz, for probes that use it. Default: :8081 in a Pod, none
    /// outside of one.
    #[arg(long, env = "WINDLASS_HEALTH_PROBE_BIND_ADDRESS", value_parser = ListenAddress::parse)]
    health_probe_bind_address: Option<ListenAddress>,
    /// What a placement's status shows for a cluster that waits for its turn in a rolling update. observed: the
    /// cluster's current version. kubefleet: the latest version, with RolloutStarted False, as in KubeFleet; this
    /// implies --external-unset-conditions=omit, and omits the conditions Ready, Reconciling and Stalled.
    #[arg(long, env = "WINDLASS_STATUS_FORM", default_value = "observed")]
    status_form: StatusFormFlag,
    /// With strategy External, while clusters have different versions: show the later conditions as Unknown, or omit
    /// them.
    #[arg(
        long,
        env = "WINDLASS_EXTERNAL_UNSET_CONDITIONS",
        default_value = "unknown"
    )]
    external_unset_conditions: UnsetConditionsFlag,
    /// How long a cluster can be silent before it is unhealthy: 60, 60s or 1m30s.
    #[arg(
        long,
        env = "WINDLASS_CLUSTER_UNHEALTHY_THRESHOLD",
        default_value = "60s",
        value_parser = values::parse_positive_duration
    )]
    cluster_unhealthy_threshold: Duration,
    /// How long the hub waits for a leaving cluster that it can't reach.
    #[arg(
        long,
        env = "WINDLASS_FORCE_DELETE_WAIT_TIME",
        default_value = "15m",
        value_parser = values::parse_positive_duration
    )]
    force_delete_wait_time: Duration,
    /// How much the etcd of the hub's cluster may hold. The alert WindlassEtcdFilling compares the hub's objects with
    /// it.
    #[arg(long, env = "WINDLASS_ETCD_QUOTA", default_value = DEFAULT_ETCD_QUOTA, value_parser = parse_byte_size)]
    pub etcd_quota: u64,
    /// Create a ClusterProfile (multicluster.x-k8s.io) for each member cluster, if that kind is installed.
    #[arg(long, env = "WINDLASS_ENABLE_CLUSTER_INVENTORY_APIS", default_value = "true", action = clap::ArgAction::Set,
        num_args = 0..=1, require_equals = true, default_missing_value = "true", value_parser = values::parse_bool)]
    enable_cluster_inventory_apis: bool,
    /// Average number of requests per second to the hub's API server; 0 or less means no limit.
    #[arg(
        long,
        env = "WINDLASS_HUB_API_QPS",
        default_value_t = 0.0,
        allow_negative_numbers = true
    )]
    hub_api_qps: f64,
    /// How many requests the hub can send to its API server at once; only with --hub-api-qps.
    #[arg(long, env = "WINDLASS_HUB_API_BURST", default_value_t = 1000)]
    hub_api_burst: u32,
    /// The hub works on a tenth of this number of placements at once.
    #[arg(long, env = "WINDLASS_MAX_CONCURRENT_CLUSTER_PLACEMENT", default_value_t = 100,
        value_parser = clap::value_parser!(u32).range(1..=10_000))]
    max_concurrent_cluster_placement: u32,
    #[command(flatten)]
    selection: SelectionFlags,
    /// Path of the Helm binary that renders the charts of Addons. Default: `helm` in PATH.
    #[arg(long, env = "WINDLASS_HELM_BINARY", value_name = "PATH")]
    helm_binary: Option<PathBuf>,
    #[command(flatten)]
    pub providers: ProvidersFile,
    #[command(flatten)]
    pub dashboard: dashboard::HubFlags,
    #[command(flatten)]
    election: election::LeaderElectionFlags,
    /// Namespace of the Lease windlass-hub. The hub needs rights on Leases there.
    #[arg(long, env = "WINDLASS_LEADER_ELECTION_NAMESPACE", default_value = HUB_NAMESPACE)]
    leader_election_namespace: String,
    #[command(flatten)]
    pub log: LogFlags,
    /// Send traces of rollouts to this OTLP/HTTP receiver, such as http://collector:4318. Default: no traces.
    #[arg(long, env = "WINDLASS_OTLP_ENDPOINT", value_name = "URL", value_parser = otlp::parse_endpoint)]
    pub otlp_endpoint: Option<url::Url>,
    #[command(flatten)]
    pub without_effect: IgnoredKubeFleetFlags,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum StatusFormFlag {
    Observed,
    Kubefleet,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum UnsetConditionsFlag {
    Unknown,
    Omit,
}

fn parse_byte_size(text: &str) -> Result<u64, String> {
    let bytes = quantity::parse_byte_size(text).filter(|bytes| *bytes > 0);
    bytes.ok_or_else(|| "use a size such as 2Gi or 8Gi".to_owned())
}

/// Fails if a hub would not start with these flags.
pub(crate) fn validate_flags(flags: &[String]) -> Result<(), Failure> {
    let words = ["windlass", "hub"]
        .into_iter()
        .chain(flags.iter().map(String::as_str));
    let words = kubefleet_flags::normalize_args(words.map(Into::into))
        .into_iter()
        .skip(1);
    let matches = HubArgs::augment_args(Command::new("hub")).try_get_matches_from(words);
    let args = matches.and_then(|matches| HubArgs::from_arg_matches(&matches));
    // Keep only the first line of the parser's error. The rest describes usage in a shell.
    let first_line = |error: clap::Error| {
        error
            .to_string()
            .lines()
            .take(1)
            .collect::<String>()
            .replace("error: ", "")
    };
    options(args.map_err(first_line)?, Providers::default()).map(drop)
}

pub(crate) fn options(args: HubArgs, providers: Providers) -> Result<HubOptions, Failure> {
    let rate = (args.hub_api_qps > 0.0).then(|| Rate::new(args.hub_api_qps, args.hub_api_burst));
    let rate = rate
        .transpose()
        .map_err(|error| format!("--hub-api-qps, --hub-api-burst: {error}"))?;
    Ok(HubOptions {
        leader_election: args.election.timing()?,
        kubeconfig: args.kubeconfig,
        context: args.context,
        leader_election_namespace: args.leader_election_namespace,
        metrics_bind_address: listen::address_or_default(
            args.metrics_bind_address,
            8080,
            Some(8080),
        ),
        health_probe_bind_address: listen::address_or_default(
            args.health_probe_bind_address,
            8081,
            None,
        ),
        hub_rate: rate,
        placement_workers: args.max_concurrent_cluster_placement.div_ceil(10) as usize,
        cluster_profiles: args.enable_cluster_inventory_apis,
        status_form: match (args.status_form, args.external_unset_conditions) {
            (StatusFormFlag::Kubefleet, _) => StatusForm::KubeFleet,
            (StatusFormFlag::Observed, UnsetConditionsFlag::Unknown) => {
                StatusForm::Observed(ExternalUnset::Unknown)
            }
            (StatusFormFlag::Observed, UnsetConditionsFlag::Omit) => {
                StatusForm::Observed(ExternalUnset::Omit)
            }
        },
        member_unhealthy_threshold: args.cluster_unhealthy_threshold,
        force_delete_wait: args.force_delete_wait_time,
        filter: args.selection.filter()?,
        helm_binary: args.helm_binary,
        providers,
        etcd_quota: args.etcd_quota,
        start_check: StartCheck::Full,
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn flags_are_checked_without_starting_a_hub() {
        for (flag, problem) in [
            ("--cluster-unhealthy-threshold=3m", None),
            ("-add_dir_header", None),
            ("--etcd-quota=8Gi", None),
            ("--etcd-quota=8589934592", None),
            ("--etcd-quota=8GB", Some("use a size")),
            ("--etcd-quota=0", Some("use a size")),
            ("--cluster-unhealty-threshold=3m", Some("unhealty")),
            ("--cluster-unhealthy-threshold=soon", Some("use a duration")),
            ("--leader-renew-deadline=1h", Some("renew")),
        ] {
            let error = super::validate_flags(&[flag.to_owned()])
                .err()
                .map(|error| error.to_string());
            let is_expected = match (&error, problem) {
                (Some(error), Some(part)) => error.contains(part),
                (error, part) => error.is_none() && part.is_none(),
            };
            assert!(is_expected, "{flag}: {error:?}");
        }
    }
}
