//! `windlass pause`: keeps a placement from rolling out new versions.

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::decisions::by_user_suffix;
use windlass_api::registry::keys;
use windlass_client::stdio::print_line;
use windlass_client::{Failure, decisions};
use windlass_views::table::line;

use crate::flags::placement::{PlacementRefArgs, UNCONFIRMED};

#[derive(clap::Args)]
pub struct PauseArgs {
    #[command(flatten)]
    of: PlacementRefArgs,
    /// Why the placement is paused. Its status shows this.
    #[arg(long)]
    reason: Option<String>,
}

pub async fn run(mut args: PauseArgs) -> Result<(), Failure> {
    let (hub, placement) = args.of.read("windlass-pause").await?;
    let key = ObjectKey::of(&placement);
    let resume = format!(
        "To continue: windlass resume {}{}",
        args.of.word(),
        args.of.at.suggested_flags()
    );
    if decisions::is_paused(&placement) {
        let user = by_user_suffix(
            placement
                .annotations()
                .get(keys::PAUSE_BY)
                .map(String::as_str),
        );
        print_line(&line(&format!("placement {key} is already paused{user}")));
        print_line(&resume);
        return Ok(());
    }
    decisions::pause(
        &hub,
        &placement,
        args.reason.as_deref().unwrap_or_default(),
        None,
    )
    .await?;
    let is_confirmed = decisions::confirm_pause(&hub, &key, true).await.is_some();
    print_line(&format!(
        "placement {key} is paused: no cluster gets a new version\n{resume}"
    ));
    if !is_confirmed {
        print_line(UNCONFIRMED);
    }
    Ok(())
}
