//! `windlass cordon`: keeps new placements off a cluster, and evicts nothing.

use windlass_frontend::kubernetes::connect;
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, suggest};
use windlass_lifecycle::taint::cordon;

use crate::flags::cluster;
use crate::flags::connection::HubConnectionFlags;

#[derive(clap::Args)]
pub(crate) struct CordonArgs {
    /// The cluster: NAME or cluster/NAME.
    #[arg(value_parser = cluster::name_parser())]
    name: String,
    #[command(flatten)]
    hub: HubConnectionFlags,
}

pub(crate) async fn run(args: CordonArgs) -> Result<(), Failure> {
    let hub = connect::hub(args.hub.files(), "windlass-cordon").await?;
    cordon(&hub, &args.name, "cordoned").await?;
    print_line(&format!(
        "Existing placements stay, and are still updated. To stop updates, too: windlass pause cluster/{name}{flags}\n\
         To allow new placements again: windlass uncordon {name}{flags}",
        name = args.name,
        flags = suggest::flags()
    ));
    Ok(())
}
