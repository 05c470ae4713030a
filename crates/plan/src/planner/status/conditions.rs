//! The conditions about statuses that are reported back, missing resources, held deletions and retained objects.

use std::collections::BTreeSet;

use windlass_api::binding::BindingState;
use windlass_api::conditions::Status;
use windlass_api::placement::PlacementStatus;
use windlass_api::scoped::Scope;
use windlass_status::conditions::{NewCondition, remove, set};
use windlass_status::transitions::{
    DELETION_NOT_REQUESTED, DELETION_PROTECTED, placement_deletion_held,
};

use crate::cluster::is_push;
use crate::kept_crds::set_kept_crds_condition;
use crate::outdated_pods::set_outdated_pods_condition;
use crate::planner::gates::report::Report;
use crate::planner::observed_state::ObservedState;
use crate::planner::protection::{held_clusters_message, is_protected};
use crate::planner::retention;
use crate::related;
use crate::removal::selected;
use crate::report_back::{self, ReportBackMode};
use crate::restarts::set_restart_required_condition;
use crate::tracked::set_tracked_condition;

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
    let in_push_mode = observed.clusters.iter().filter(|cluster| is_push(cluster));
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
    let list = status.conditions.get_or_insert_default();
    let clusters = held_clusters_message(&observed.placement, &observed.bindings);
    let held = observed.kept.iter().cloned().chain(clusters);
    match held.reduce(|objects, clusters| format!("{objects}; {clusters}")) {
        None => drop(remove(list, type_)),
        Some(message) => {
            let condition = NewCondition {
                type_,
                status: Status::True,
                reason: match is_protected(&observed.placement) {
                    true => DELETION_PROTECTED,
                    false => DELETION_NOT_REQUESTED,
                },
                message,
                observed_generation: observed.placement.metadata.generation,
            };
            set(list, condition, observed.now);
        }
    }
}

pub(super) fn set_from_bindings(observed: &ObservedState, status: &mut PlacementStatus) {
    set_reported_back(observed, status);
    let (list, generation) = (
        status.conditions.get_or_insert_default(),
        observed.placement.metadata.generation,
    );
    related::set_missing_resources_condition(
        selected(&observed.bindings),
        list,
        generation,
        observed.now,
    );
    set_tracked_condition(
        &observed.placement,
        selected(&observed.bindings),
        list,
        observed.now,
    );
    set_kept_crds_condition(
        &observed.placement,
        selected(&observed.bindings),
        list,
        observed.now,
    );
    set_outdated_pods_condition(
        &observed.placement,
        selected(&observed.bindings),
        list,
        observed.now,
    );
    set_restart_required_condition(
        &observed.placement,
        selected(&observed.bindings),
        list,
        observed.now,
    );
}

pub(super) fn set_retained(observed: &ObservedState, gates: &Report, status: &mut PlacementStatus) {
    let (message, list) = (
        gates.retained.clone(),
        status.conditions.get_or_insert_default(),
    );
    retention::report(&observed.placement, message, list, observed.now);
}
