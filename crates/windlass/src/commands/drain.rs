//! `windlass drain`: cordons a cluster and evicts its placements.

use std::time::Duration;

use windlass_frontend::Failure;
use windlass_lifecycle::drain::{self, DrainOptions};
use windlass_preview::forecast::deletions::eviction::DataRequest;

use crate::flags::connection::HubConnectionFlags;
use crate::flags::{cluster, values};

#[derive(clap::Args)]
#[allow(clippy::struct_excessive_bools, reason = "they are flags")]
pub(crate) struct DrainArgs {
    /// The cluster: NAME or cluster/NAME.
    #[arg(value_parser = cluster::name_parser())]
    name: String,
    #[command(flatten)]
    hub: HubConnectionFlags,
    /// Change nothing. Show what would be evicted, what would stay, and what would happen to data.
    #[arg(long)]
    dry_run: bool,
    /// Also delete the data of the evicted apps, unless they are protected. It lists their claims, and asks.
    #[arg(long)]
    delete_data: bool,
    /// With --delete-data: don't ask.
    #[arg(long, short)]
    yes: bool,
    /// Has no effect.
    #[arg(long = "prune", hide = true)]
    _prune: bool,
    /// Succeed even if placements that name their clusters (PickFixed) stay.
    #[arg(long)]
    ignore_fixed: bool,
    /// Succeed even if ResourcePlacements stay: they can't be evicted. Their namespaces stay with them.
    #[arg(long)]
    ignore_namespaced: bool,
    /// How long to wait: 120, 120s or 2m. After that, the hub continues the drain; run the command again to follow
    /// it.
    #[arg(long, env = "WINDLASS_TIMEOUT", default_value = "10m", value_parser = values::parse_positive_duration)]
    timeout: Duration,
}

pub(crate) async fn run(args: DrainArgs) -> Result<(), Failure> {
    let options = DrainOptions {
        name: args.name,
        dry_run: args.dry_run,
        data: DataRequest::of_flag(args.delete_data),
        asks: !args.yes,
        ignore_fixed: args.ignore_fixed,
        ignore_namespaced: args.ignore_namespaced,
        timeout: args.timeout,
    };
    drain::run(options, args.hub.files()).await
}
