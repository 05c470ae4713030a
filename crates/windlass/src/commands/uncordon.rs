//! `windlass uncordon`: removes the taint that `windlass cordon` or `windlass drain` has set.

use windlass_frontend::Failure;
use windlass_frontend::kubernetes::connect;
use windlass_lifecycle::taint::uncordon;

use crate::flags::cluster;
use crate::flags::connection::HubConnectionFlags;

#[derive(clap::Args)]
pub(crate) struct UncordonArgs {
    /// The cluster: NAME or cluster/NAME.
    #[arg(value_parser = cluster::name_parser())]
    name: String,
    #[command(flatten)]
    hub: HubConnectionFlags,
}

pub(crate) async fn run(args: UncordonArgs) -> Result<(), Failure> {
    let hub = connect::hub(args.hub.files(), "windlass-uncordon").await?;
    uncordon(&hub, &args.name).await
}
