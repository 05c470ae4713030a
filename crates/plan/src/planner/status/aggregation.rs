//! Passes the bindings to the aggregator.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_aggregator::{
    Aggregate, AggregateView, BindingView, Budget, Mode, SnapshotView, StatusForm,
    bindings_by_cluster, reachable,
};
use windlass_api::placement::{ResourceIdentifier, VersionStatus};
use windlass_api::raw::stored_size;
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_status::defaults::rollout_type;
use windlass_status::digest::Digest;
use windlass_status::freshness::Freshness;

use super::{Outcome, is_selected_by_policy};
use crate::binding_status::running;
use crate::planner::bindings::Digests;
use crate::planner::observed_state::ObservedState;

pub(super) fn aggregate(
    observed: &ObservedState,
    outcome: &Outcome<'_>,
    versions: &[VersionStatus],
) -> Aggregate {
    let spec = &observed.placement.spec;
    let mut digests = Digests::default();
    let facts = |binding: &Arc<Binding>| {
        let desired = digests.of(
            binding,
            &observed.groups,
            outcome.latest,
            &observed.overrides,
        );
        (
            desired,
            reported_resource_index(observed, outcome, binding, desired),
        )
    };
    let facts: Vec<_> = observed.bindings.iter().map(facts).collect();
    let views = observed
        .bindings
        .iter()
        .zip(&facts)
        .map(|(binding, (desired, index))| BindingView {
            binding,
            desired_digest: *desired,
            snapshot_index: index.as_deref(),
            current_policy: is_selected_by_policy(binding, outcome.policy_snapshot),
            held_back: outcome.held.contains(&binding.name_any()),
            unreachable: observed.unreachable.contains(&binding.spec.target_cluster),
        });
    let bindings: BTreeMap<&str, BindingView<'_>> = bindings_by_cluster(views);
    let index = outcome.latest.index.to_string();
    let latest = SnapshotView {
        name: &outcome.latest.name,
        index: &index,
        resources: outcome.resources,
    };
    let resources_of = |name: &str| -> Option<&[ResourceIdentifier]> {
        if name == outcome.latest.name {
            return Some(outcome.resources);
        }
        outcome.others.get(name).map(Vec::as_slice)
    };
    let view = AggregateView {
        scope: Scope::of(&*observed.placement),
        generation: observed.placement.metadata.generation.unwrap_or_default(),
        strategy: rollout_type(spec.strategy.as_ref()),
        mode: reported_mode(observed, outcome),
        policy: spec.policy.as_ref(),
        previous: observed.placement.status.as_ref(),
        scheduling: outcome.scheduling,
        in_force: outcome.in_force,
        decisions: outcome.decisions,
        bindings: &bindings,
        latest: (!outcome.latest.name.is_empty()).then_some(latest),
        resources_of: &resources_of,
        status_form: outcome.status_form,
        run: outcome.run,
        budget: Budget::for_clusters(
            bindings.keys().copied(),
            size_without_status(&observed.placement) + stored_size(&versions),
        ),
    };
    let unreachable = match outcome.status_form {
        StatusForm::Observed(_) => reachable::unreachable(&observed.clusters),
        StatusForm::KubeFleet => BTreeMap::new(),
    };
    windlass_aggregator::aggregate(&view, &unreachable, observed.now)
}

/// The mode (apply or report differences) that the status reports. An undecided new generation does not change it,
/// because the bindings have not changed.
fn reported_mode(observed: &ObservedState, outcome: &Outcome<'_>) -> Mode {
    let wanted = observed.apply_strategy();
    let generation = observed.placement.metadata.generation;
    if outcome.in_force.is_none() || outcome.in_force == generation {
        return Mode::of(wanted);
    }
    let bound = observed
        .bindings
        .iter()
        .find_map(|b| b.spec.apply_strategy.as_ref());
    Mode::of(bound.or(wanted))
}

/// The index that a cluster's entry shows: the one that it runs, or in KubeFleet's form the one that it should run.
fn reported_resource_index(
    observed: &ObservedState,
    outcome: &Outcome<'_>,
    binding: &Binding,
    desired: Option<Digest>,
) -> Option<String> {
    if outcome.status_form != StatusForm::KubeFleet {
        let index = running::index(
            &observed.placement.name_any(),
            binding,
            Freshness::of(binding, desired),
        );
        let index = index.filter(|_| !running::is_kept_index_ambiguous(binding, &observed.groups));
        return index.map(|index| index.to_string());
    }
    let snapshot = binding.spec.resource_snapshot_name.as_str();
    if snapshot == outcome.latest.name && !snapshot.is_empty() {
        return Some(outcome.latest.index.to_string());
    }
    observed
        .groups
        .by_name(snapshot)
        .map(|(index, _)| index.to_string())
}

/// Size of the object without its status, in bytes of JSON.
fn size_without_status(placement: &Placement) -> usize {
    let spec = serde_json::to_vec(&placement.spec).map_or(0, |text| text.len());
    let metadata = serde_json::to_vec(&placement.metadata).map_or(0, |text| text.len());
    spec + metadata
}
