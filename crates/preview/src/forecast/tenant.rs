//! What a user with rights in only one namespace can know about a ResourcePlacement.
//!
//! Such a user sees the selected objects, the snapshots and the bindings, but neither the member clusters nor the
//! ClusterResourceOverrides. So the state assumes that the placement stays on the clusters of its bindings.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::Client;
use serde::Serialize;
use serde_json::Value;
use windlass_api::placement::{PlacementPolicy, PlacementType, ResourceIdentifier};
use windlass_cluster::ApiError;
use windlass_plan::identifier::identifier;
use windlass_plan::owner::named_by;
use windlass_plan::planner::DesiredPlacement;
use windlass_plan::removal::selected;
use windlass_plan::selection::error::SelectError;
use windlass_status::freshness::lag;

use super::listed::UserReadScope;
use super::live::{self, Proposal};
use super::{HubState, Target, Version, variants};

/// The state of the hub, as far as the user can read it.
pub struct Visible {
    /// The hub's state. If `refusal` is set, the clusters are placeholders, and the policy names them.
    pub state: HubState,
    /// Why only the namespace was read; none if everything was.
    pub refusal: Option<String>,
}

/// The effects of a change that don't depend on the clusters.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Outline {
    /// The version of the resources that would be the latest.
    pub snapshot: Version,
    /// The selected resources, in the order in which they are applied.
    pub resources: Vec<ResourceIdentifier>,
    /// The objects before overrides.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub manifests: Option<Vec<Value>>,
    /// The clusters that are selected now.
    pub current_clusters: Vec<String>,
    /// Selectors that match nothing, and objects that the hub refuses to place.
    pub problems: Vec<String>,
}

/// Reads the hub. If the API server refuses that for a ResourcePlacement, reads only its namespace.
///
/// # Errors
/// As for [`super::read`].
pub async fn read(client: &Client, proposal: Proposal) -> Result<Visible, ApiError> {
    let namespace = proposal.placement.metadata.namespace.as_deref();
    let is_namespaced = namespace.is_some_and(|namespace| !namespace.is_empty());
    let refusal = match live::read(client, proposal.clone(), UserReadScope::Fleet).await {
        Err(ApiError::Rejected(why)) if is_namespaced => Some(why),
        whole => {
            return whole.map(|state| Visible {
                state,
                refusal: None,
            });
        }
    };
    let mut state = live::read(client, proposal, UserReadScope::Namespace).await?;
    let policy = PlacementPolicy {
        placement_type: Some(PlacementType::PickFixed),
        cluster_names: Some(current_clusters(&state)),
        ..PlacementPolicy::default()
    };
    Arc::make_mut(&mut state.picture.placement).spec.policy = Some(policy);
    Ok(Visible { state, refusal })
}

fn current_clusters(state: &HubState) -> Vec<String> {
    let names: BTreeSet<&String> = selected(&state.picture.bindings)
        .map(|b| &b.spec.target_cluster)
        .collect();
    names.into_iter().cloned().collect()
}

/// Whether overrides may change what a cluster gets. Their effect depends on labels that the user can't read.
#[must_use]
pub fn may_be_overridden(state: &HubState) -> bool {
    !state.meant.is_empty()
        || state.picture.overrides.has_cluster_rules()
        || selected(&state.picture.bindings).any(|binding| !named_by(&binding.spec).is_empty())
}

/// As [`super::targets`]. A status counts if it is about the latest snapshot and about the binding's overrides.
///
/// # Errors
/// Why the selected resources are unknown.
pub fn targets(state: &HubState) -> Result<BTreeMap<String, Target>, &SelectError> {
    let mut targets = super::targets(state)?;
    let goal = DesiredPlacement::of(&state.picture);
    let is_processed = !goal.is_new && state.pending.is_empty();
    for binding in selected(&state.picture.bindings) {
        let is_current = is_processed
            && binding.spec.resource_snapshot_name == goal.latest.name
            && lag(binding) == 0;
        if let Some(target) = targets.get_mut(&binding.spec.target_cluster) {
            target.status = binding.status.clone().filter(|_| is_current);
        }
    }
    Ok(targets)
}

/// Whether the placement's status is about the latest snapshot.
#[must_use]
pub fn is_status_current(state: &HubState) -> bool {
    let status = state.picture.placement.status.as_ref();
    let reported = status.and_then(|status| status.observed_resource_index.as_deref());
    let latest = DesiredPlacement::of(&state.picture)
        .latest
        .index
        .to_string();
    selected(&state.picture.bindings).all(|binding| reported == Some(&latest) && lag(binding) == 0)
}

/// The outline of a change; none if the selected resources are unknown.
#[must_use]
pub fn outline(state: &HubState) -> Option<Outline> {
    let selection = state.selection.as_ref().ok()?;
    let goal = DesiredPlacement::of(&state.picture);
    let content = variants::snapshot_content(state, &goal.latest, selection);
    let refused = super::rejection_messages(&content);
    let objects = content
        .manifests
        .iter()
        .map(|manifest| manifest.object.clone());
    Some(Outline {
        problems: selection.idle.iter().cloned().chain(refused).collect(),
        manifests: Some(objects.collect()),
        resources: selection
            .manifests
            .iter()
            .map(|manifest| identifier(manifest))
            .collect(),
        current_clusters: current_clusters(state),
        snapshot: Version {
            new: goal.is_new,
            name: goal.latest.name,
            index: goal.latest.index,
        },
    })
}
