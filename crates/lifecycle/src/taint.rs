//! The taint that `cordon` and `drain` set, and `uncordon` removes.

use windlass_api::labels;
use windlass_api::member::{MemberCluster, Taint};
use windlass_api::placement::TaintEffect;
use windlass_client::Failure;
use windlass_client::kubernetes::{Context, update};
use windlass_client::stdio::print_line;
use windlass_cluster::Writer;

/// The taint of a cluster that is cordoned.
pub fn cordon_taint() -> Taint {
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
    let cluster = update::change(hub, None, name, mark)
        .await
        .context("tainting the MemberCluster")?;
    let cluster = cluster.ok_or_else(|| format!("{name} is not in the fleet"))?;
    if cluster.metadata.deletion_timestamp.is_some() {
        return Err(format!("{name} is leaving the fleet, so it can't be {action}").into());
    }
    print_line(&format!(
        "{name} is cordoned: nothing new is placed there (taint {}={}:NoSchedule)",
        labels::CORDON_KEY,
        labels::CORDON_VALUE
    ));
    Ok(())
}
