//! Pauses and resumes a member cluster (docs/reference/decisions.md#pause-a-cluster).

use kube::ResourceExt;
use windlass_api::decisions::Pause;
use windlass_api::member::MemberCluster;
use windlass_api::registry::keys;
use windlass_cluster::Writer;

use super::user_name_or_default;
use crate::Failure;
use crate::kubernetes::{ApiErrorContext, update};

/// Pauses a cluster, unless it is paused. So a second pause keeps the first user and reason.
pub async fn pause(hub: &Writer, name: &str, reason: &str) -> Result<(), Failure> {
    record(hub, name, true, reason).await
}

/// Ends the pause of a cluster, if it has one.
pub async fn resume(hub: &Writer, name: &str, reason: &str) -> Result<(), Failure> {
    record(hub, name, false, reason).await
}

async fn record(hub: &Writer, name: &str, is_paused: bool, reason: &str) -> Result<(), Failure> {
    let (user, value) = (user_name_or_default(hub).await, is_paused.to_string());
    let values = [
        (keys::PAUSE, &*value),
        (keys::PAUSE_BY, &user),
        (keys::PAUSE_REASON, reason),
    ];
    let edit = |cluster: &mut MemberCluster| {
        let changes = Pause::by_user(cluster).is_some() != is_paused;
        if changes {
            let values = values.map(|(key, value)| (key.to_owned(), value.to_owned()));
            cluster.annotations_mut().extend(values);
        }
        changes
    };
    let doing = if is_paused { "pausing" } else { "resuming" };
    let written = update::edit_with_retry(hub, None, name, edit).await;
    let written = written.context(&format!("{doing} cluster {name}"))?;
    written
        .map(drop)
        .ok_or_else(|| format!("{name} has left the fleet").into())
}
