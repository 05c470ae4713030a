//! The taint that `cordon` and `drain` set, and `uncordon` removes.

use kube::{Api, ResourceExt};
use windlass_api::eviction::ClusterResourcePlacementEviction as Eviction;
use windlass_api::member::{MemberCluster, Taint};
use windlass_api::placement::TaintEffect;
use windlass_api::{labels, text};
use windlass_cluster::Writer;
use windlass_cluster::cache::once;
use windlass_frontend::kubernetes::{ApiErrorContext, update};
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, api_failure, objects, suggest};
use windlass_rollout::is_over;

/// The taint of a cluster that is cordoned.
pub(crate) fn cordon_taint() -> Taint {
    Taint {
        key: labels::CORDON_KEY.to_owned(),
        value: Some(labels::CORDON_VALUE.to_owned()),
        effect: TaintEffect::NoSchedule,
    }
}

/// Sets the taint, and says so. It fails for a cluster that is leaving, and `action` says what can't be done with it.
pub async fn cordon(hub: &Writer, name: &str, action: &str) -> Result<(), Failure> {
    let mark = |cluster: &mut MemberCluster| {
        let taints = cluster.spec.taints.get_or_insert_default();
        let is_new = !taints.contains(&cordon_taint());
        if is_new {
            taints.push(cordon_taint());
        }
        is_new
    };
    let cluster = update::edit_with_retry(hub, None, name, mark)
        .await
        .context("tainting the MemberCluster")?;
    let cluster = cluster.ok_or_else(|| format!("{name} is not in the fleet"))?;
    if cluster.metadata.deletion_timestamp.is_some() {
        return Err(format!("{name} is leaving the fleet, so it can't be {action}").into());
    }
    print_line(&format!("{name} is cordoned: nothing new is placed there"));
    Ok(())
}

/// Removes the taint, and names the evictions from the cluster that still wait.
pub async fn uncordon(hub: &Writer, name: &str) -> Result<(), Failure> {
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
    update::edit_with_retry(hub, None, name, clear)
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
        .filter(|eviction| eviction.spec.cluster_name == name && !is_over(eviction))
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
