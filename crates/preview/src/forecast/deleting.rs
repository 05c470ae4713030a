//! What happens to a placement that is being deleted. The hub then decides nothing but its deletion.

use std::collections::BTreeMap;

use kube::ResourceExt;
use serde::Serialize;
use windlass_api::member::MemberCluster;
use windlass_api::placement::DeletePropagationPolicy;
use windlass_api::scoped::Binding;
use windlass_api::work::RemovalMode;
use windlass_api::{Condition, Time, labels, text};
use windlass_plan::planner::protection::is_protected;
use windlass_plan::planner::waiting::{wait_reason, waiting};
use windlass_plan::removal;
use windlass_plan::removal::Fate;

use super::HubState;
use super::simulate::places_resources;

/// The deletion of a placement.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Deleting {
    /// When the deletion was requested.
    pub since: Time,
    /// Whether the placed resources are removed or kept, according to the current spec. The rest of the spec no
    /// longer matters.
    pub delete_strategy: DeletePropagationPolicy,
    /// The placement's Deleting condition; `None` if it waits for no cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub condition: Option<Condition>,
    /// The clusters that are not finished yet, by name.
    pub clusters: Vec<Leaving>,
    /// Finalizers of other controllers. The hub does not wait for them, but the placement exists until they are
    /// removed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub finalizers: Vec<String>,
}

/// The effect of the deletion on a cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Leaving {
    /// Name of the cluster.
    pub name: String,
    /// What happens to the resources there.
    pub outcome: Outcome,
    /// What the removal from this cluster waits for.
    pub waits_for: String,
}

/// What happens to the placed resources on a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Outcome {
    /// The resources are deleted, except those that were taken over.
    Removed,
    /// The resources stay, without an owner.
    Left,
    /// No resources were placed, or the cluster is not in the fleet.
    Nothing,
}

/// The effect of deleting the placement; none if it is not being deleted.
pub(super) fn preview_deletion(live: &HubState, now: jiff::Timestamp) -> Option<Deleting> {
    let placement = &live.picture.placement;
    let since = placement.metadata.deletion_timestamp.clone()?;
    let known = placement.conditions();
    let condition = (!live.picture.bindings.is_empty())
        .then(|| waiting(placement, &live.picture.bindings).build(known, now));
    let members: BTreeMap<&str, &MemberCluster> = live
        .picture
        .clusters
        .iter()
        .filter_map(|member| Some((member.metadata.name.as_deref()?, &**member)))
        .collect();
    let bindings = live.picture.bindings.iter();
    let mut clusters: Vec<Leaving> = bindings
        .map(|binding| preview_cluster_removal(live, &members, binding))
        .collect();

    clusters.sort_by_cached_key(|leaving| text::natural(&leaving.name));
    let ours = [labels::PLACEMENT_FINALIZER, labels::SCHEDULER_FINALIZER];
    let foreign = placement.finalizers().iter();
    let foreign = foreign.filter(|finalizer| !ours.contains(&finalizer.as_str()));
    Some(Deleting {
        since,
        delete_strategy: if removal::abandons(placement) {
            DeletePropagationPolicy::Abandon
        } else {
            DeletePropagationPolicy::Delete
        },
        condition,
        clusters,
        finalizers: foreign.cloned().collect(),
    })
}

fn preview_cluster_removal(
    live: &HubState,
    members: &BTreeMap<&str, &MemberCluster>,
    binding: &Binding,
) -> Leaving {
    let cluster = &binding.spec.target_cluster;
    let member = members.get(cluster.as_str()).copied();
    let placement = &live.picture.placement;
    let leaves_all = is_protected(placement);
    let outcome = match member {
        _ if !places_resources(binding) => Outcome::Nothing,
        None => Outcome::Nothing,
        Some(member) => match removal::fate(member, Some(placement), binding) {
            Fate::Removed(RemovalMode::Placement) | Fate::Undecided if leaves_all => Outcome::Left,
            Fate::Removed(RemovalMode::Placement | RemovalMode::Purge) => Outcome::Removed,
            Fate::Undecided if !removal::abandons(placement) => Outcome::Removed,
            Fate::Removed(_) | Fate::Kept(_) | Fate::Undecided => Outcome::Left,
        },
    };
    let begun = binding.metadata.deletion_timestamp.is_some();
    let waits_for = match wait_reason(binding).filter(|_| begun) {
        Some(reason) => reason.to_owned(),
        None if member.is_some() && live.picture.unreachable.contains(cluster) => {
            format!("waiting for cluster {cluster} to be reachable")
        }
        None if begun => "removing".to_owned(),
        None => "not started yet".to_owned(),
    };
    Leaving {
        name: cluster.clone(),
        outcome,
        waits_for,
    }
}
