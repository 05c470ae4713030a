//! `windlass resume`: ends a pause.

use windlass_api::ObjectKey;
use windlass_api::class::GateReason;
use windlass_client::stdio::print_line;
use windlass_client::{Failure, decisions};
use windlass_status::decisions::paused_condition;
use windlass_views::placement::gates::auto_run;
use windlass_views::table::line;

use crate::flags::placement::{PlacementRefArgs, UNCONFIRMED};

#[derive(clap::Args)]
pub struct ResumeArgs {
    #[command(flatten)]
    of: PlacementRefArgs,
    /// Why the placement is resumed. Its log shows this.
    #[arg(long)]
    reason: Option<String>,
}

pub async fn run(mut args: ResumeArgs) -> Result<(), Failure> {
    let (hub, placement) = args.of.read("windlass-resume").await?;
    let key = ObjectKey::of(&placement);
    // If a tool has just replaced the placement, only its status shows the pause.
    if !decisions::is_paused(&placement) && paused_condition(&placement).is_none() {
        print_line(&format!("placement {key} is not paused"));
        return Ok(());
    }
    decisions::resume_because(&hub, &placement, args.reason.as_deref().unwrap_or_default()).await?;
    let confirmed = decisions::confirm_pause(&hub, &key, false).await;
    print_line(&format!("placement {key} is resumed"));
    print_line(&match confirmed
        .as_ref()
        .map(|it| auto_run(it, GateReason::VersionNotRolledOut))
    {
        None => UNCONFIRMED.to_owned(),
        Some(Some(failed)) => line(&failed.message),
        Some(None) => format!(
            "To follow it: windlass status {}{} --watch",
            args.of.word(),
            args.of.at.suggested_flags()
        ),
    });
    Ok(())
}
