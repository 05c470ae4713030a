//! The conditions about statuses that are reported back, missing resources, held deletions and left data.

use std::collections::BTreeSet;

use windlass_api::binding::BindingState;
use windlass_api::conditions::placement_data_retained;
use windlass_api::placement::PlacementStatus;
use windlass_api::registry::condition_types::{
    CRDS_KEPT, LABELS_MISMATCHED, PODS_OUTDATED, RESOURCES_MISSING, TRACKED_ON_CLUSTER, VALUES_KEPT,
};
use windlass_api::registry::reasons;
use windlass_api::registry::reasons::{DATA_LEFT, DELETION_NOT_REQUESTED, DELETION_PROTECTED};
use windlass_api::scoped::Scope;
use windlass_status::conditions::set;
use windlass_status::transitions::placement_deletion_held;

use crate::planner::observed_state::ObservedState;
use crate::planner::protection::{held_clusters_message, is_protected};
use crate::planner::{left_data, mismatched};
use crate::removal::selected;
use crate::report_back::{self, ReportBackMode};
use crate::{kept_crds, outdated_pods, related, tracked};

/// Reports whether the statuses have been copied to where the reportBackStrategy wants them.
fn set_reported_back(observed: &ObservedState, status: &mut PlacementStatus) {
    let placement = &observed.placement;
    let type_ = report_back::condition_type(placement);
    let list = status.conditions.get_or_insert_default();
    let pushed = match report_back::mode_of(placement) {
        ReportBackMode::InWorks => push_mode_clusters(observed),
        _ => Vec::new(),
    };
    match report_back::of_placement(placement, &observed.bindings, &pushed) {
        None => list.retain(|condition| condition.type_ != type_),
        Some(reported) => {
            let condition = reported.condition(type_, placement.metadata.generation);
            set(list, condition, observed.now);
        }
    }
}

/// The selected clusters in push mode.
fn push_mode_clusters(observed: &ObservedState) -> Vec<&str> {
    let in_push_mode = observed.clusters.iter().filter(|cluster| cluster.is_push());
    let in_push_mode: BTreeSet<&str> = in_push_mode
        .filter_map(|cluster| cluster.metadata.name.as_deref())
        .collect();
    let bound = observed.bindings.iter();
    bound
        .filter(|binding| binding.spec.state == BindingState::Bound)
        .map(|binding| binding.spec.target_cluster.as_str())
        .filter(|cluster| in_push_mode.contains(cluster))
        .collect()
}

/// Sets the condition that reports objects that are kept on the clusters, if there are any.
pub(super) fn set_deletion_held(observed: &ObservedState, status: &mut PlacementStatus) {
    let type_ = placement_deletion_held(Scope::of(&*observed.placement));
    let clusters = held_clusters_message(&observed.placement, &observed.bindings);
    let held = observed.kept.iter().cloned().chain(clusters);
    let message = held.reduce(|objects, clusters| format!("{objects}; {clusters}"));
    let reason = match is_protected(&observed.placement) {
        true => DELETION_PROTECTED,
        false => DELETION_NOT_REQUESTED,
    };
    observed.conditions(status).notice(type_, reason, message);
}

pub(super) fn set_from_bindings(observed: &ObservedState, status: &mut PlacementStatus) {
    set_reported_back(observed, status);
    let bindings = &Vec::from_iter(selected(&observed.bindings));
    let mut list = observed.conditions(status);
    let missing = related::placement_message(bindings);
    list.notice(RESOURCES_MISSING, reasons::NOT_SELECTED, missing);
    let mismatched = mismatched::message(&mismatched::pauses(observed));
    list.notice(LABELS_MISMATCHED, reasons::CLUSTER_RELABELLED, mismatched);
    let tracked = tracked::placement_message(bindings);
    list.notice(TRACKED_ON_CLUSTER, reasons::TRACKING_MARKS_FOUND, tracked);
    let kept = kept_crds::placement_message(bindings, CRDS_KEPT);
    list.notice(CRDS_KEPT, reasons::CHART_CRD_NOT_APPLIED, kept);
    let values = kept_crds::placement_message(bindings, VALUES_KEPT);
    list.notice(VALUES_KEPT, reasons::ONLY_FORWARD, values);
    let outdated = outdated_pods::placement_message(bindings);
    list.notice(PODS_OUTDATED, reasons::UPDATE_STRATEGY_KEEPS_PODS, outdated);
}

pub(super) fn set_left_data(observed: &ObservedState, status: &mut PlacementStatus) {
    let type_ = placement_data_retained(Scope::of(&*observed.placement));
    let message = left_data::message(&observed.left_data);
    observed
        .conditions(status)
        .notice(type_, DATA_LEFT, message);
}
