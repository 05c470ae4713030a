//! `windlass rollback`: creates the update run that brings back an earlier version.

use kube::ResourceExt;
use windlass_client::Failure;
use windlass_client::rollback::{Request, Rollback, UnderWay, create, plan};
use windlass_views::reference::PLACEMENTS;

use crate::flags::namespace::At;
use crate::terminal::stdio::print_line;

const FIELD_MANAGER: &str = "windlass-rollback";

#[derive(clap::Args)]
pub struct Args {
    /// The placement: NAME, crp/NAME, rp/NAME or NAMESPACE/NAME.
    placement: String,
    #[command(flatten)]
    at: At,
    /// Index of the resource snapshot to go back to. Default: the version that the clusters ran before, also if
    /// only overrides have changed since.
    #[arg(long)]
    to: Option<u64>,
    /// Update strategy, which defines the stages. Default: the strategy of the placement's newest run.
    #[arg(long)]
    strategy: Option<String>,
    /// Apply the current overrides to the earlier version. Default: the overrides that the clusters ran with it.
    #[arg(long)]
    current_overrides: bool,
}

pub async fn run(mut args: Args) -> Result<(), Failure> {
    let placement = args.at.enter(&args.placement, &PLACEMENTS)?;
    let hub = args.at.connection.writer(FIELD_MANAGER).await?;
    let mut request = Request::new(placement);
    (request.to, request.strategy) = (args.to, args.strategy);
    request.current_overrides = args.current_overrides;
    let flags = args.at.flags();
    let follow = |name: &str| format!("To follow it: windlass run watch {name}{flags}");
    let Rollback {
        run,
        from,
        to,
        ends,
        undoes,
        warning,
        ..
    } = match plan(&hub, &request).await? {
        Ok(rollback) => rollback,
        Err(UnderWay { name, index, .. }) => {
            print_line(&format!(
                "{name} already goes back to index {index}\n{}",
                follow(&name)
            ));
            return Ok(());
        }
    };
    if let Some(warning) = warning {
        print_line(&warning);
    }
    create(&hub, &run).await?;
    for other in ends {
        print_line(&format!(
            "{other} is in progress; it ends, because the rollback takes over"
        ));
    }
    let name = run.name_any();
    let way = match undoes {
        Some(undone) => format!("to the overrides that index {to} had before {undone}"),
        None => format!("from index {from} to {to}"),
    };
    print_line(&format!(
        "{} {name} rolls placement {} back {way}, with strategy {}\n{}",
        run.kind_text(),
        request.placement,
        run.spec.staged_rollout_strategy_name,
        follow(&name)
    ));
    Ok(())
}
