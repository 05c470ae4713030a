//! Asks the API server whether a deletion counts as one by Argo CD or Flux. The caches have no field managers.

use k8s_openapi::api::core::v1::Namespace;
use kube::core::{ApiResource, DynamicObject, ObjectMeta};
use kube::{Api, Client, ResourceExt};
use windlass_api::ObjectKey;
use windlass_api::addon::Addon;
use windlass_api::gitops::GitOpsTool;
use windlass_api::scoped::{Placement, Scope};
use windlass_cluster::ApiError;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_plan::planner::protection::holds_deletion;
use windlass_plan::removal::is_confirmed;
use windlass_plan::removal::tools::note_tool_deletion;

/// Notes on a placement if a tool manages it, its Addon, or the Namespace that takes it along. The answer is final once
/// the deletion is confirmed, unless protection holds it: nothing is deleted yet, so a late answer still saves the data.
pub(crate) async fn note_if_by_tool(
    client: &Client,
    placement: &mut Placement,
) -> Result<(), ApiError> {
    let is_open = !is_confirmed(placement) || holds_deletion(placement);
    if is_open && is_managed_by_tool(client, placement).await? {
        note_tool_deletion(placement);
    }
    Ok(())
}

async fn is_managed_by_tool(client: &Client, placement: &Placement) -> Result<bool, ApiError> {
    let key = ObjectKey::of(placement);
    let kind = ApiResource::erase::<Placement>(&Scope::of(placement));
    if GitOpsTool::of(&live_metadata(client, &kind, &key).await?).is_some() {
        return Ok(true);
    }
    for owner in placement.owner_references() {
        if owner.kind == "Addon" && is_addon_managed(client, &owner.name).await? {
            return Ok(true);
        }
    }
    is_namespace_pruned(client, &key.namespace).await
}

/// Whether a tool manages an Addon.
pub(crate) async fn is_addon_managed(client: &Client, name: &str) -> Result<bool, ApiError> {
    let kind = ApiResource::erase::<Addon>(&());
    let metadata = live_metadata(client, &kind, &ObjectKey::cluster(name)).await?;
    Ok(GitOpsTool::of(&metadata).is_some())
}

/// Whether a Namespace that a tool manages is being deleted. The name is empty for the cluster scope.
pub(crate) async fn is_namespace_pruned(client: &Client, name: &str) -> Result<bool, ApiError> {
    if name.is_empty() {
        return Ok(false);
    }
    let kind = ApiResource::erase::<Namespace>(&());
    let metadata = live_metadata(client, &kind, &ObjectKey::cluster(name)).await?;
    Ok(metadata.deletion_timestamp.is_some() && GitOpsTool::of(&metadata).is_some())
}

/// The preview of [`note_if_by_tool`], for a user who may not be allowed to read the Addon or the Namespace.
pub(crate) async fn predict_note(
    client: &Client,
    placement: &mut Placement,
) -> Result<(), ApiError> {
    if placement.metadata.deletion_timestamp.is_some() {
        none_if_refused_or_missing(note_if_by_tool(client, placement).await)?;
    }
    Ok(())
}

/// Empty if the object doesn't exist.
pub(crate) async fn live_metadata(
    client: &Client,
    kind: &ApiResource,
    key: &ObjectKey,
) -> Result<ObjectMeta, ApiError> {
    let api: Api<DynamicObject> = match key.namespace.as_str() {
        "" => Api::all_with(client.clone(), kind),
        namespace => Api::namespaced_with(client.clone(), namespace, kind),
    };
    let live = api
        .get_metadata_opt(&key.name)
        .await
        .map_err(ApiError::from_kube)?;
    Ok(live.map(|it| it.metadata).unwrap_or_default())
}
