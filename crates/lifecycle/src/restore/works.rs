//! Reads the Works of a placement on the hub.

use kube::{Api, Client, ResourceExt};
use windlass_api::labels::placement_selector;
use windlass_api::pull::Work;
use windlass_api::registry::keys;
use windlass_api::{ObjectKey, labels, names};
use windlass_frontend::objects::list;

/// The Works of a placement for a cluster.
///
/// # Errors
/// The Works can't be listed.
pub(crate) async fn list_for_cluster(
    hub: &Client,
    placement: &ObjectKey,
    cluster: &str,
) -> Result<Vec<Work>, String> {
    let namespace = names::member_namespace(cluster);
    let api: Api<Work> = Api::namespaced(hub.clone(), &namespace);
    let label = placement_selector(&placement.name);
    let mut works = list(&api, Some(&label)).await.map_err(|error| {
        format!(
            "reading the Works in namespace {namespace} failed: {}",
            error.message()
        )
    })?;
    works.retain(|work| {
        let parent = work.labels().get(labels::PARENT_NAMESPACE);
        parent.map_or("", String::as_str) == placement.namespace
    });
    Ok(works)
}

/// Whether these Works are for the Windlass agent.
pub(crate) fn have_desired_state(works: &[Work]) -> bool {
    let mut all = works.iter();
    all.any(|work| work.annotations().contains_key(keys::ORDER))
}
