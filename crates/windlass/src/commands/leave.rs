//! `windlass leave`: removes a cluster from the fleet.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use windlass_frontend::Failure;
use windlass_lifecycle::leave::{self, LeaveOptions};
use windlass_preview::forecast::deletions::eviction::DataRequest;

use crate::flags::connection::{self, HubConnectionFlags};
use crate::flags::{cluster, values};

#[derive(clap::Args)]
#[allow(clippy::struct_excessive_bools, reason = "they are flags")]
pub(crate) struct LeaveArgs {
    /// The cluster: NAME or cluster/NAME.
    #[arg(value_parser = cluster::name_parser())]
    name: String,
    #[command(flatten)]
    hub: HubConnectionFlags,
    /// Kubeconfig of the member, to uninstall its Windlass agent after it has left.
    #[arg(long)]
    member_kubeconfig: Option<PathBuf>,
    /// Context of the member. Without --member-kubeconfig, it comes from the hub's kubeconfig or from kubectl's.
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    member_context: Option<String>,
    /// Also delete what the hub created on the cluster. Data stays, and so does what was there before.
    #[arg(long)]
    purge: bool,
    /// With --purge: also delete the data of the cluster's apps, unless they are protected. It lists their claims, and
    /// asks.
    #[arg(long, requires = "purge")]
    delete_data: bool,
    /// With --delete-data: don't ask.
    #[arg(long, short)]
    yes: bool,
    /// Don't wait for a cluster that can't be reached: what runs there is left behind and listed. Without this flag,
    /// the hub waits for its --force-delete-wait-time.
    #[arg(long)]
    force: bool,
    /// Succeed if the cluster is not in the fleet, for example because it has already left.
    #[arg(long)]
    ignore_not_found: bool,
    /// How long to wait: 120, 120s or 2m.
    #[arg(long, env = "WINDLASS_TIMEOUT", default_value = "120s", value_parser = values::parse_positive_duration)]
    timeout: Duration,
}

pub(crate) async fn run(args: LeaveArgs) -> Result<(), Failure> {
    values::warn_if_env_var_set("purge", args.purge);
    values::warn_if_env_var_set("force", args.force);
    let (path, context) = (
        args.member_kubeconfig.as_deref(),
        args.member_context.as_deref(),
    );
    let member = connection::member_kubeconfig_files(&args.hub.files(), path, context);
    let options = LeaveOptions {
        name: args.name,
        purge: args.purge,
        data: DataRequest::of_flag(args.delete_data),
        asks: !args.yes,
        force: args.force,
        ignore_not_found: args.ignore_not_found,
        timeout: args.timeout,
    };
    leave::run(options, args.hub.files(), member).await
}
