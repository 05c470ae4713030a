//! `windlass history`: lists the versions of a placement, and its log.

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
    let all = history::read(&hub, &ObjectKey::of(&placement)).await?;
    let scope = Scope::of(&placement);
    let names = all
        .history
        .versions
        .iter()
        .map(|it| fleet_name(&Snapshot::kind(&scope), &it.snapshot));
    let wide = args.output.is_wide();
    let (versions, log) = (all.history.text(wide, clock::now()), all.log.text(wide));
    args.output
        .print(&format!("{versions}\n{log}"), &all, names)
}
