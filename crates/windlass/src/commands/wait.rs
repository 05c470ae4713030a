//! `windlass wait`: waits until the objects that are on the hub now run on every selected cluster, or until their
//! rollback is complete.

use futures::TryStreamExt;
use futures::stream::FuturesUnordered;
use windlass_api::ObjectKey;
use windlass_client::{Failure, lease, stdio};

use crate::flags::connection::ConnectionFlags;
use crate::flags::reference;
use crate::flags::selection::SelectionFlags;
use crate::ready::WaitFlags;
use crate::ready::rollback::AcceptedRollbacks;

#[derive(clap::Args)]
#[command(after_help = "Example:
  kubectl apply -f app.yaml && windlass wait web --timeout 10m

After a rollback, it waits until the clusters are back, unless the hub has a newer version.

Exit codes: 0 if all are ready or rolled back, 1 after an error, 3 after the timeout, 4 if one is stalled or
can't succeed without a change.")]
pub struct WaitArgs {
    /// The placements: NAME, crp/NAME, rp/NAME or NAMESPACE/NAME.
    #[arg(required = true)]
    placement: Vec<String>,
    /// Namespace of ResourcePlacements.
    #[arg(long, short, env = "WINDLASS_NAMESPACE")]
    namespace: Option<String>,
    #[command(flatten)]
    patience: WaitFlags,
    #[command(flatten)]
    connection: ConnectionFlags,
    #[command(flatten, next_help_heading = "Use the same values as the hub")]
    selection: SelectionFlags,
}

pub async fn run(args: WaitArgs) -> Result<(), Failure> {
    let namespace = args.namespace.as_deref().unwrap_or_default();
    let keys = args
        .placement
        .iter()
        .map(|what| reference::resolve_placement(what, namespace, &args.connection));
    let keys = keys.collect::<Result<Vec<_>, _>>()?;
    let filter = args.selection.filter()?;
    let hub = args.connection.client().await?;
    let wait_for = async |key: ObjectKey| -> Result<(), Failure> {
        let rollbacks = AcceptedRollbacks::OfLatestVersion;
        stdio::print_line(
            &args
                .patience
                .wait_accepting(&hub, &key, &filter, rollbacks)
                .await?,
        );
        Ok(())
    };
    let all: FuturesUnordered<_> = keys.into_iter().map(wait_for).collect();
    lease::warn_during(&hub, all.try_collect()).await
}
