//! Reads what only some previews need: the content of snapshots, and the disruption budget.

use std::collections::BTreeSet;
use std::sync::Arc;

use kube::{Api, Client, ResourceExt};
use serde_json::Value;
use windlass_api::ObjectKey;
use windlass_api::eviction::ClusterResourcePlacementDisruptionBudget as Budget;
use windlass_api::scoped::Snapshot;
use windlass_cluster::ApiError;
use windlass_cluster::cache::once;
use windlass_hub::caches::scoped::api_in;
use windlass_plan::content::{Content, hashes_of, sources_of};
use windlass_plan::planner::DesiredPlacement;
use windlass_plan::render::{self, Origin};
use windlass_plan::selection::rules::ApiFilter;
use windlass_plan::snapshots::Group;

use super::listed::read_groups;
use super::{HubState, variants};

/// Adds what moves depend on: the versions on the clusters, which may have volumes, and the budget. Returns a warning
/// for each of them that the user may not read.
pub(super) async fn read_move_inputs(
    client: &Client,
    live: &mut HubState,
) -> Result<Vec<String>, ApiError> {
    let mut warnings = read_versions(client, live).await?;
    let key = live.picture.key();
    if key.namespace.is_empty() {
        match once::get::<Budget>(&Api::all(client.clone()), &key.name).await {
            Ok(mut found) => live.picture.evictions.budget = found.objects.pop().map(Arc::new),
            Err(ApiError::Rejected(why)) => warnings.push(format!(
                "can't read the disruption budget, so this preview ignores it. The reason: {why}"
            )),
            Err(error) => return Err(error),
        }
    }
    Ok(warnings)
}

/// Adds the content of the latest version, and of those on the clusters. Returns warnings about moves.
pub(super) async fn read_versions(
    client: &Client,
    live: &mut HubState,
) -> Result<Vec<String>, ApiError> {
    let mut warnings = Vec::new();
    if let Ok(selection) = &live.selection {
        let latest = DesiredPlacement::of(&live.picture).latest;
        let content = Arc::new(variants::snapshot_content(live, &latest, selection).concealed());
        live.picture.contents.insert(latest.name, Some(content));
    }
    for name in unread_cluster_snapshots(live) {
        let group = live.picture.groups.by_name(&name);
        let found = match group.filter(|(_, group)| group.is_complete()) {
            Some((index, group)) => read_snapshot_content(client, live, index, group)
                .await
                .map(Some),
            None => Ok(None),
        };
        let found = match found {
            Err(ApiError::Rejected(why) | ApiError::NotFound(why)) => {
                warnings.push(format!(
                    "can't read snapshot {name}, so this preview assumes that it has volumes. The reason: {why}"
                ));
                None
            }
            other => other?,
        };
        live.picture.contents.insert(name, found.map(Arc::new));
    }
    Ok(warnings)
}

/// The snapshots that clusters have or are getting, and whose content the observed state lacks.
fn unread_cluster_snapshots(live: &HubState) -> BTreeSet<String> {
    let names = live.picture.bindings.iter().flat_map(|binding| {
        let status = binding.status.as_ref();
        let runs = status.and_then(|it| it.observed_resource_snapshot_name.as_ref());
        runs.into_iter()
            .chain([&binding.spec.resource_snapshot_name])
    });
    let is_missing =
        |name: &&String| !name.is_empty() && !live.picture.contents.contains_key(*name);
    names.filter(is_missing).cloned().collect()
}

/// The content of a complete snapshot group, without the values of Secrets.
pub(super) async fn read_snapshot_content(
    client: &Client,
    live: &HubState,
    index: u64,
    group: &Group,
) -> Result<Content, ApiError> {
    read_group_content(client, &live.picture.key(), &live.filter, index, group).await
}

/// As [`read_snapshot_content`], without the rest of the hub's state.
pub(super) async fn read_group_content(
    client: &Client,
    key: &ObjectKey,
    filter: &ApiFilter,
    index: u64,
    group: &Group,
) -> Result<Content, ApiError> {
    let api: Api<Snapshot> = api_in(client.clone(), &key.namespace);
    let (mut objects, mut origins) = (Vec::new(), Vec::new());
    let names: Vec<String> = group.objects().map(|part| part.name_any()).collect();
    for (part, name) in names.iter().enumerate() {
        let snapshot = api.get(name).await.map_err(ApiError::from_kube)?;
        let sources = sources_of(&snapshot).into_iter();
        origins.extend(sources.map(|source| Origin { part, source }));
        let selected = snapshot.spec.selected_resources.into_iter();
        objects.extend(selected.map(|raw| raw.0));
    }
    let hashes = hashes_of(&objects);
    let opened = render::open_stored(group, objects, &origins, filter);
    Ok(opened
        .into_content(key.clone(), index, group, hashes)
        .concealed())
}

/// The selected objects of a placement's latest version; none if it has no version.
///
/// # Errors
/// The hub did not answer, or refused.
pub async fn latest_objects(client: &Client, key: &ObjectKey) -> Result<Vec<Value>, ApiError> {
    let groups = read_groups(client, key).await?;
    let api: Api<Snapshot> = api_in(client.clone(), &key.namespace);
    let mut objects = Vec::new();
    for part in groups.latest().into_iter().flat_map(|it| it.1.objects()) {
        let part = api
            .get(&part.name_any())
            .await
            .map_err(ApiError::from_kube)?;
        objects.extend(part.spec.selected_resources.into_iter().map(|raw| raw.0));
    }
    Ok(objects)
}
