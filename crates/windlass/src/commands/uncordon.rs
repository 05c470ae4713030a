//! `windlass uncordon`: removes the taint that `windlass cordon` or `windlass drain` has set.

use kube::{Api, ResourceExt};
use windlass_api::eviction::ClusterResourcePlacementEviction as Eviction;
use windlass_api::member::MemberCluster;
use windlass_api::text;
use windlass_client::kubernetes::{Context, connect, update};
use windlass_client::stdio::print_line;
use windlass_client::{Failure, api_failure, objects, suggest};
use windlass_cluster::cache::once;
use windlass_lifecycle::taint::cordon_taint;
use windlass_rollout::is_over;

use crate::flags::connection::HubConnection;

#[derive(clap::Args)]
pub struct Args {
    /// Name of the cluster.
    name: String,
    #[command(flatten)]
    hub: HubConnection,
}

pub async fn run(args: Args) -> Result<(), Failure> {
    let (hub, name) = (
        connect::hub(args.hub.files(), "windlass-uncordon").await?,
        &args.name,
    );
    let clear = |cluster: &mut MemberCluster| {
        let taints = cluster.spec.taints.get_or_insert_default();
        let before = taints.len();
        taints.retain(|has| *has != cordon_taint());
        let is_less = taints.len() < before;
        if taints.is_empty() {
            cluster.spec.taints = None;
        }
        is_less
    };
    update::change(&hub, None, name, clear)
        .await
        .context("removing the taint from the MemberCluster")?
        .ok_or_else(|| format!("{name} is not in the fleet"))?;
    print_line(&format!(
        "{name} is not cordoned and accepts placements. Evicted placements return only if they select every cluster \
         or need more clusters than they have"
    ));
    let api: Api<Eviction> = Api::all(hub.client().clone());
    let all = match once::list(&api, None).await {
        Ok(all) => all,
        // The command still succeeds, because the taint is already removed.
        Err(error) => {
            let why = api_failure("listing evictions", &error);
            print_line(&format!(
                "Can't check whether evictions from it still wait: {why}"
            ));
            return Ok(());
        }
    };
    objects::warn_unreadable(&all.unreadable);
    let waiting: Vec<String> = all
        .objects
        .iter()
        .filter(|eviction| eviction.spec.cluster_name == *name && !is_over(eviction))
        .map(ResourceExt::name_any)
        .collect();
    if !waiting.is_empty() {
        print_line(&format!(
            "{} from it still {}:\n  kubectl delete crpe {}{}",
            text::count(waiting.len(), "eviction"),
            text::agree(
                waiting.len(),
                "waits, and will run once it is allowed; to cancel it",
                "wait, and will run once they are allowed; to cancel them"
            ),
            waiting.join(" "),
            suggest::flags()
        ));
    }
    Ok(())
}
