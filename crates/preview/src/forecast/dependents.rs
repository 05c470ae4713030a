//! What a preview of one placement needs to know about the others.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::{Api, Client, ResourceExt};
use windlass_api::ObjectKey;
use windlass_api::addon::Addon;
use windlass_api::class::dependencies_of;
use windlass_api::labels::placement_selector;
use windlass_api::moves::Route;
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_cluster::ApiError;
use windlass_gates::dependencies::{Placements, depends_on};
use windlass_hub::caches::addons::addon_placement_name;
use windlass_hub::caches::scoped::api_in;
use windlass_plan::planner::gates::clusters_with_a_version;

use super::HubState;
use super::listed::list_visible;

#[derive(Default)]
struct PlacementsAndAddons {
    placements: BTreeMap<ObjectKey, Arc<Placement>>,
    addons: Vec<Arc<Addon>>,
}

impl Placements for PlacementsAndAddons {
    fn placement(&self, key: &ObjectKey) -> Option<Arc<Placement>> {
        self.placements.get(key).cloned()
    }

    fn placement_of_addon(&self, addon: &str) -> Option<String> {
        self.addons
            .iter()
            .find(|it| it.name_any() == addon)
            .map(|it| addon_placement_name(it))
    }
}

/// The placements that depend on this one, as far as the user may see them.
///
/// # Errors
/// The hub did not answer.
pub async fn list_dependents(client: &Client, key: &ObjectKey) -> Result<Vec<ObjectKey>, ApiError> {
    let mut found: Vec<Arc<Placement>> = list_visible(&api_in(client.clone(), ""), None).await?;
    let namespaced = match key.namespace.is_empty() {
        true => Api::all_with(client.clone(), &Scope::Namespaced),
        false => api_in(client.clone(), &key.namespace),
    };
    found.extend(list_visible(&namespaced, None).await?);
    let mut all = PlacementsAndAddons::default();
    if found
        .iter()
        .any(|it| dependencies_of(&**it).next().is_some())
    {
        all.addons = list_visible(&Api::all(client.clone()), None).await?;
        all.placements
            .extend(found.into_iter().map(|it| (ObjectKey::of(&*it), it)));
    }
    let dependents = all
        .placements
        .iter()
        .filter(|(_, it)| depends_on(it, key, &all));
    Ok(dependents.map(|(key, _)| key.clone()).collect())
}

/// A warning for each move of a rebalance whose old copy a dependent would keep.
///
/// # Errors
/// The hub did not answer.
pub async fn rebalance_warnings(
    client: &Client,
    key: &ObjectKey,
    routes: &[Route],
) -> Result<Vec<String>, ApiError> {
    let mut warnings = Vec::new();
    for dependent in list_dependents(client, key).await? {
        let label = placement_selector(&dependent.name);
        let bindings: Vec<Arc<Binding>> =
            list_visible(&api_in(client.clone(), &dependent.namespace), Some(&label)).await?;
        let runs_on = |cluster: &String| clusters_with_a_version(&bindings).any(|it| it == cluster);
        warnings.extend(routes.iter().filter(|it| runs_on(&it.from)).map(|Route { from, .. }| {
            format!("the copy on cluster {from} stays while placement {dependent} runs there, because that depends on it")
        }));
    }
    Ok(warnings)
}

/// Whether a ClusterResourcePlacement selects a namespace by its name, or has selected it.
#[must_use]
pub fn may_place_namespace(placement: &Placement, namespace: &str) -> bool {
    let mut selectors = placement.spec.resource_selectors.iter();
    let mut selected = placement
        .status
        .iter()
        .flat_map(|it| it.selected_resources.iter().flatten());
    placement.metadata.namespace.is_none()
        && !namespace.is_empty()
        && (selectors.any(|it| it.kind == "Namespace" && it.name.as_deref() == Some(namespace))
            || selected.any(|it| it.kind == "Namespace" && it.name == namespace))
}

/// Lets some clusters have the namespace of the placement.
pub(super) fn add_namespace(live: &mut HubState, has_it: &dyn Fn(&str) -> bool) {
    let namespace = live.picture.key().namespace;
    for cluster in live
        .picture
        .clusters
        .iter_mut()
        .filter(|it| has_it(&it.name_any()))
    {
        let status = Arc::make_mut(cluster).status.as_mut();
        if let Some(all) = status.and_then(|it| it.namespaces.as_mut()) {
            all.entry(namespace.clone()).or_default();
        }
    }
}
