//! `windlass pause`: keeps an app from rolling out new versions, or new versions off a cluster.

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::decisions::{Pause, by_user_suffix};
use windlass_api::member::MemberCluster;
use windlass_api::registry::keys;
use windlass_cluster::Writer;
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, decisions, suggest};
use windlass_views::table::line;

use crate::flags::pausable::{self, Pausable};
use crate::flags::placement::{PlacementRefArgs, UNCONFIRMED};

#[derive(clap::Args)]
#[command(mut_arg("placement", |it| it.help(pausable::HELP).value_name("APP|cluster/NAME")))]
pub(crate) struct PauseArgs {
    #[command(flatten)]
    of: PlacementRefArgs,
    /// Why it is paused. The status shows this.
    #[arg(long)]
    reason: Option<String>,
}

pub(crate) async fn run(mut args: PauseArgs) -> Result<(), Failure> {
    let reason = args.reason.unwrap_or_default();
    let (hub, placement) = match Pausable::read(&mut args.of, "pause", "windlass-pause").await? {
        (hub, Pausable::App(placement)) => (hub, *placement),
        (hub, Pausable::Cluster(cluster)) => return pause_cluster(&hub, &cluster, &reason).await,
    };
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
    decisions::pause(&hub, &placement, &reason, None).await?;
    let is_confirmed = decisions::confirm_pause(&hub, &key, true).await.is_some();
    print_line(&format!(
        "placement {key} is paused: no cluster gets a new version\n{resume}"
    ));
    if !is_confirmed {
        print_line(UNCONFIRMED);
    }
    Ok(())
}

async fn pause_cluster(hub: &Writer, cluster: &MemberCluster, reason: &str) -> Result<(), Failure> {
    let name = cluster.name_any();
    if let Some(pause) = Pause::by_user(cluster) {
        print_line(&line(&format!("cluster {name} is already {pause}")));
    } else {
        decisions::cluster::pause(hub, &name, reason).await?;
        print_line(&format!(
            "cluster {name} is paused: its apps keep their versions, and rollouts go on without it"
        ));
    }
    print_line(&format!(
        "To continue: windlass resume cluster/{name}{}",
        suggest::flags()
    ));
    Ok(())
}
