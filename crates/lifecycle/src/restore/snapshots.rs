//! Reads the resource snapshots of a placement.

use kube::{Api, Client, ResourceExt};
use windlass_api::ObjectKey;
use windlass_api::scoped::{Binding, Snapshot};
use windlass_cluster::ApiError;
use windlass_frontend::version_diff::list_versions;
use windlass_hub::caches::scoped::api_in;
use windlass_hub::secret_values;
use windlass_migrate::snapshot::ResourceHashes;
use windlass_plan::content::Content;
use windlass_plan::owner::placement_of;
use windlass_plan::render::{self, Origin};
use windlass_plan::selection::rules::ApiFilter;

/// The snapshot that a binding names.
pub(crate) fn master_snapshot_key(binding: &Binding) -> ObjectKey {
    ObjectKey::namespaced(
        binding.namespace().unwrap_or_default(),
        &binding.spec.resource_snapshot_name,
    )
}

/// Reads the content of a binding's snapshot, and unpacks its envelopes.
///
/// # Errors
/// The snapshot is missing, incomplete or can't be read.
pub(crate) async fn read_content(
    hub: &Client,
    binding: &Binding,
    filter: &ApiFilter,
) -> Result<Content, String> {
    let master = master_snapshot_key(binding);
    let placement =
        placement_of(binding).ok_or_else(|| "the binding names no placement".to_owned())?;
    let failed = |error: ApiError| format!("reading snapshot {master} failed: {}", error.message());
    let missing = || format!("resource snapshot {master} does not exist or is not complete");
    let api: Api<Snapshot> = api_in(hub.clone(), &master.namespace);
    let groups = list_versions(hub, &placement).await.map_err(failed)?;
    let group = groups.by_name(&master.name);
    let (index, group) = group
        .filter(|(_, group)| group.is_complete())
        .ok_or_else(missing)?;
    let (mut objects, mut origins) = (Vec::new(), Vec::new());
    for (number, part) in group.objects().enumerate() {
        let part = api.get_opt(&part.name_any()).await;
        let part = part.map_err(ApiError::from_kube).map_err(failed)?;
        let mut part = part.ok_or_else(missing)?;
        secret_values::reveal_snapshot(hub, &mut part)
            .await
            .map_err(failed)?;
        let selected = part.spec.selected_resources;
        origins.extend(selected.iter().map(|_| Origin::in_part(number)));
        objects.extend(selected.into_iter().map(|raw| raw.0));
    }
    let hashes = ResourceHashes::of(&objects);
    let opened = render::open_stored(group, objects, &origins, filter);
    Ok(opened.into_content(placement, index, group, hashes))
}
