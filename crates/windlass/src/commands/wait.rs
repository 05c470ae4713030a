//! `windlass wait`: waits until the objects that are on the hub now run on every selected cluster.

use futures::TryStreamExt;
use futures::stream::FuturesUnordered;
use windlass_frontend::{Failure, lease, stdio};

use crate::flags::app::AppName;
use crate::flags::connection::ConnectionFlags;
use crate::flags::selection::SelectionFlags;
use crate::ready::WaitFlags;

#[derive(clap::Args)]
#[command(after_help = "Example:
  kubectl apply -f app.yaml && windlass wait web --timeout 10m

Exit codes: 0 if all are ready, 1 after an error, 3 after the timeout, 4 if one is stalled, was rolled back, or
can't succeed without a change. To wait for a rollback, use windlass rollback APP --wait.")]
pub(crate) struct WaitArgs {
    /// The apps: NAME, NAMESPACE/NAME, or KIND/NAME with crp, rp or addon.
    #[arg(required = true, value_name = "APP")]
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

pub(crate) async fn run(args: WaitArgs) -> Result<(), Failure> {
    let namespace = args.namespace.as_deref().unwrap_or_default();
    let names = args.placement.iter();
    let names = names.map(|word| AppName::parse(word, namespace, &args.connection));
    let names = names.collect::<Result<Vec<_>, _>>()?;
    let filter = args.selection.filter()?;
    let hub = args.connection.client().await?;
    let wait_for = async |name: AppName| -> Result<(), Failure> {
        stdio::print_line(&args.patience.wait_for_app(&hub, &name, &filter).await?);
        Ok(())
    };
    let all: FuturesUnordered<_> = names.into_iter().map(wait_for).collect();
    lease::warn_during(&hub, all.try_collect()).await
}
