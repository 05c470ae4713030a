//! `windlass history`: lists the versions of a placement.

use kube::Resource;
use windlass_api::ObjectKey;
use windlass_api::scoped::{Scope, Snapshot};
use windlass_client::{Failure, history};
use windlass_cluster::clock;
use windlass_views::naming::fleet_name;

use crate::flags::placement::PlacementRefArgs;
use crate::terminal::output::Output;

#[derive(clap::Args)]
pub struct HistoryArgs {
    #[command(flatten)]
    of: PlacementRefArgs,
    /// Output format.
    #[arg(long, short, env = "WINDLASS_OUTPUT", default_value = "table")]
    output: Output,
}

pub async fn run(mut args: HistoryArgs) -> Result<(), Failure> {
    let (hub, placement) = args.of.read("windlass-history").await?;
    let history = history::read(&hub, &ObjectKey::of(&placement)).await?;
    let scope = Scope::of(&placement);
    let names = history
        .versions
        .iter()
        .map(|it| fleet_name(&Snapshot::kind(&scope), &it.snapshot));
    args.output.print(
        &history.text(args.output.is_wide(), clock::now()),
        &history,
        names,
    )
}
