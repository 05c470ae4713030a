//! An edit of the policy that leaves an app without a cluster is more often a typo than a request to remove the app
//! everywhere. The hub holds it, as it holds one that selects no object ([`crate::selection::emptied`]). The first
//! matching row applies:
//!
//! | the policy | is held |
//! |---|---|
//! | is that of the latest policy snapshot, so the hub has accepted it | no |
//! | takes the app from no cluster | no |
//! | has `numberOfClusters: 0`, or `clusterNames: []` | no |
//! | selects a cluster, or would if that were up and had the namespace | no; `last_copy` waits for that cluster |
//! | is confirmed | no |
//! | otherwise | yes |
//!
//! A held policy gets no snapshot, so a restarted hub finds the same edit.

use windlass_api::gitops::LASTING_HINT;
use windlass_api::placement::PlacementType;
use windlass_api::registry::keys::{DELETE_HELD, DELETION_PROTECTION};
use windlass_api::text;
use windlass_scheduler::{ClusterView, Membership, Namespaces};

use super::observed_state::{ClusterShortage, ObservedState};
use super::protection::protects_all;
use super::{policy, replicas, scheduling};
use crate::selection::emptied::EmptySelectionEdit;

/// How many of the app's clusters the message names.
const NAMED: usize = 10;

/// The message about a held edit of the policy; none if the hub may follow the policy.
#[must_use]
pub fn held_policy_message(observed: &ObservedState) -> Option<String> {
    // Most plans have this, and it lasts only while the policy does.
    if observed.other_clusters.is_some() {
        return None;
    }
    let planned = policy::plan(observed);
    planned.create.as_ref()?;
    let clusters = clusters_with_app(observed);
    if clusters.is_empty() || is_empty_on_purpose(observed) {
        return None;
    }
    let schedule = scheduling::select(observed, &planned.latest);
    if !schedule.selected.is_empty()
        || matches_absent_cluster(observed)
        || policy::is_confirmed(observed, &planned.latest)
        || is_empty_selection_confirmed(observed)
    {
        return None;
    }
    let shortage = ClusterShortage::of(observed, &schedule);
    let unprotect = match protects_all(&observed.placement) {
        true => format!("remove the annotation {DELETION_PROTECTION} and "),
        false => String::new(),
    };
    Some(format!(
        "{}. This edit of the policy is held, and the app stays on {}. Correct the policy, or the labels of the \
         clusters. Or, to remove the app from all clusters, {unprotect}annotate the placement {LASTING_HINT} with \
         {DELETE_HELD}={}",
        shortage
            .as_ref()
            .map_or("No cluster is selected", |it| &it.cause),
        text::some_of(clusters, NAMED),
        policy::confirmation_code(observed, &planned.latest)
    ))
}

/// The annotation has room for one code. Without this, two held edits would each undo the other's confirmation.
fn is_empty_selection_confirmed(observed: &ObservedState) -> bool {
    observed.groups.newest().is_some_and(|latest| {
        let edit = EmptySelectionEdit {
            placement: &observed.placement,
            snapshot: &latest.name,
        };
        edit.is_confirmed()
    })
}

/// A deselected cluster counts until its removal begins, because it may have the last serving copy.
fn clusters_with_app(observed: &ObservedState) -> Vec<&str> {
    let bindings = observed.bindings.iter();
    let staying = bindings.filter(|it| it.metadata.deletion_timestamp.is_none());
    staying.map(|it| &*it.spec.target_cluster).collect()
}

/// A list of names that is left out, as by a template with an unset variable, is not an empty one.
fn is_empty_on_purpose(observed: &ObservedState) -> bool {
    let omits_names = observed.policy().is_some_and(|it| {
        it.placement_type == Some(PlacementType::PickFixed) && it.cluster_names.is_none()
    });
    replicas::asks_for_no_cluster(observed) && !omits_names
}

fn matches_absent_cluster(observed: &ObservedState) -> bool {
    let views = scheduling::cluster_views(observed).map(|it| ClusterView {
        membership: Membership::healthy(observed.now),
        namespaces: Namespaces::NotCollected,
        ..it
    });
    let views = Vec::from_iter(views);
    let schedule = scheduling::schedule_with_policy(observed, observed.policy(), &views, &[]);
    !schedule.selected.is_empty()
}
