//! `windlass history`: lists the versions of a placement, and its log.

use kube::Resource;
use windlass_api::ObjectKey;
use windlass_api::names::ADDON_PLACEMENT_PREFIX;
use windlass_api::scoped::{Scope, Snapshot};
use windlass_cluster::clock;
use windlass_frontend::{Failure, history};
use windlass_views::history::History;
use windlass_views::naming::{fleet_name, placement_text};

use crate::flags::app::AppName;
use crate::flags::placement::PlacementRefArgs;
use crate::terminal::output::Output;

const FIELD_MANAGER: &str = "windlass-history";

#[derive(clap::Args)]
pub(crate) struct HistoryArgs {
    #[command(flatten)]
    of: PlacementRefArgs,
    /// Output format.
    #[arg(long, short, env = "WINDLASS_OUTPUT", default_value = "table")]
    output: Output,
}

pub(crate) async fn run(mut args: HistoryArgs) -> Result<(), Failure> {
    let (hub, placement) = match args.of.read(FIELD_MANAGER).await {
        Ok(found) => found,
        Err(missing) => {
            let (key, all) = read_deleted(&args.of).await.ok_or(missing)?;
            let text = format!(
                "{} was deleted; only its log is left\n\n{}",
                placement_text(&key),
                all.log.text(args.output.is_wide())
            );
            return args.output.print(&text, &all, []);
        }
    };
    let all = history::read(&hub, &ObjectKey::of(&placement)).await?;
    let scope = Scope::of(&placement);
    let names = all
        .versions
        .iter()
        .map(|it| fleet_name(&Snapshot::kind(&scope), &it.snapshot));
    let wide = args.output.is_wide();
    let (versions, log) = (all.text(wide, clock::now()), all.log.text(wide));
    args.output
        .print(&format!("{versions}\n{log}"), &all, names)
}

/// The log that a deleted app has left, with the name of its placement.
async fn read_deleted(of: &PlacementRefArgs) -> Option<(ObjectKey, History)> {
    let name = AppName::parse(of.word(), &of.at.namespace, &of.at.connection).ok()?;
    let hub = of.at.connection.writer(FIELD_MANAGER).await.ok()?;
    for key in former_placements(name) {
        if let Some(all) = history::read_deleted(&hub, &key).await.ok()? {
            return Some((key, all));
        }
    }
    None
}

/// The placements that an app of this name may have had, the likeliest first.
fn former_placements(name: AppName) -> Vec<ObjectKey> {
    let of_addon = |name: &str| ObjectKey::cluster(format!("{ADDON_PLACEMENT_PREFIX}{name}"));
    match name {
        AppName::Bare(name) => vec![ObjectKey::cluster(&name), of_addon(&name)],
        AppName::Placement(key) => vec![key],
        AppName::Addon { name, namespace } => {
            vec![of_addon(&name), ObjectKey::namespaced(namespace, name)]
        }
    }
}
