//! Reads and edits MemberClusters.

pub(crate) mod cleanup;

use windlass_api::Condition;
use windlass_api::member::MemberCluster;
use windlass_cluster::Writer;
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::{ApiErrorContext, update};
use windlass_hub::members::claims;
use windlass_status::conditions;

/// Reads a MemberCluster by name, if it exists.
pub(crate) async fn get_cluster(
    hub: &Writer,
    name: &str,
) -> Result<Option<MemberCluster>, Failure> {
    let found = hub.get(None, name).await;
    found.context("reading the MemberCluster")
}

/// Edits a MemberCluster as [`update::edit_with_retry`] does. Returns `None` if it does not exist.
pub(crate) async fn edit_cluster(
    hub: &Writer,
    name: &str,
    edit: impl Fn(&mut MemberCluster) -> bool,
) -> Result<Option<MemberCluster>, Failure> {
    let changed = update::edit_with_retry(hub, None, name, edit).await;
    changed.context("updating the MemberCluster")
}

pub(crate) fn condition<'a>(cluster: &'a MemberCluster, type_: &str) -> Option<&'a Condition> {
    conditions::find(cluster.status.as_ref()?.conditions.as_deref()?, type_)
}

/// The UID that identifies the hub in the ownership locks on its clusters.
pub(crate) async fn hub_uid(hub: &Writer) -> Result<String, Failure> {
    let uid = claims::hub_uid(hub).await;
    uid.context("reading the hub's namespace kube-system")
}
