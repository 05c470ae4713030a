//! `windlass resume`: ends a pause.

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::class::GateReason;
use windlass_api::decisions::Pause;
use windlass_api::member::MemberCluster;
use windlass_cluster::Writer;
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, decisions, suggest};
use windlass_status::decisions::paused_condition;
use windlass_views::placement::gates::auto_run;
use windlass_views::table::line;

use crate::flags::pausable::{self, Pausable};
use crate::flags::placement::{PlacementRefArgs, UNCONFIRMED};

#[derive(clap::Args)]
#[command(mut_arg("placement", |it| it.help(pausable::HELP).value_name("APP|cluster/NAME")))]
pub(crate) struct ResumeArgs {
    #[command(flatten)]
    of: PlacementRefArgs,
    /// Why it is resumed. An app's log shows this.
    #[arg(long)]
    reason: Option<String>,
}

pub(crate) async fn run(mut args: ResumeArgs) -> Result<(), Failure> {
    let reason = args.reason.unwrap_or_default();
    let (hub, placement) = match Pausable::read(&mut args.of, "resume", "windlass-resume").await? {
        (hub, Pausable::App(placement)) => (hub, *placement),
        (hub, Pausable::Cluster(cluster)) => return resume_cluster(&hub, &cluster, &reason).await,
    };
    let key = ObjectKey::of(&placement);
    // If a tool has just replaced the placement, only its status shows the pause.
    if !decisions::is_paused(&placement) && paused_condition(&placement).is_none() {
        print_line(&format!("placement {key} is not paused"));
        return Ok(());
    }
    decisions::resume(&hub, &placement, &reason).await?;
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

async fn resume_cluster(
    hub: &Writer,
    cluster: &MemberCluster,
    reason: &str,
) -> Result<(), Failure> {
    let name = cluster.name_any();
    let is_paused_by_user = Pause::by_user(cluster).is_some();
    if is_paused_by_user {
        decisions::cluster::resume(hub, &name, reason).await?;
    }
    if let Some(protocol) = cluster.other_agent_protocol() {
        let pause = Pause::for_protocol(cluster, protocol);
        let advice = pause.advice(&name);
        return Err(format!("cluster {name} stays {pause}; {advice}{}", suggest::flags()).into());
    }
    if !is_paused_by_user {
        print_line(&format!("cluster {name} is not paused"));
        return Ok(());
    }
    print_line(&format!(
        "cluster {name} is resumed, and catches up with its apps\nTo see them: windlass status cluster/{name}{}",
        suggest::flags()
    ));
    Ok(())
}
