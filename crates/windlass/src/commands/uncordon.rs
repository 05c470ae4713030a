//! `windlass uncordon`: removes the taint that `windlass cordon` or `windlass drain` has set.

use windlass_client::Failure;
use windlass_client::kubernetes::connect;
use windlass_lifecycle::taint::uncordon;

use crate::flags::connection::HubConnection;

#[derive(clap::Args)]
pub struct Args {
    /// Name of the cluster.
    name: String,
    #[command(flatten)]
    hub: HubConnection,
}

pub async fn run(args: Args) -> Result<(), Failure> {
    let hub = connect::hub(args.hub.files(), "windlass-uncordon").await?;
    uncordon(&hub, &args.name).await
}
