//! The one reader of an [`ObservedState`], for the hub and for previews.
//!
//! [`read`] takes the stored objects from a source. The selection costs requests that depend on them, so
//! the caller adds it. [`ObservedState::read_gates`] comes last, before each plan.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_aggregator::StatusForm;
use windlass_api::ObjectKey;
use windlass_api::conditions::{EvictionCondition, RunCondition};
use windlass_api::eviction::{
    ClusterResourcePlacementDisruptionBudget as Budget,
    ClusterResourcePlacementEviction as Eviction,
};
use windlass_api::member::MemberCluster;
use windlass_api::names;
use windlass_api::run::ClusterStatus;
use windlass_api::scoped::{ApprovalRequest, Binding, Placement, PolicySnapshot, UpdateRun};
use windlass_rollout::run::is_over;
use windlass_status::conditions::is_true;
use windlass_status::runs::{clusters, index_used, is};

use super::left_data::LeftOnCluster;
use super::observed_state::{ObservedState, OtherClusters};
use super::open::{OpenEvictions, OpenRun};
use crate::replaced::discard_outdated_reports;
use crate::snapshots::Groups;

/// The inputs of one placement's observed state, from caches or from lists. No method has a default, so that no source
/// can forget one.
pub trait ObservedStateSource {
    /// The placement's resource snapshots.
    fn groups(&self) -> Groups;
    /// Its policy snapshots.
    fn policies(&self) -> Vec<Arc<PolicySnapshot>>;
    /// Its bindings.
    fn bindings(&self) -> Vec<Arc<Binding>>;
    /// Its update runs, including those that have ended.
    fn runs(&self) -> Vec<Arc<UpdateRun>>;
    /// The approval requests that matter for a run.
    fn approval_requests(&self, run: &UpdateRun) -> Vec<Arc<ApprovalRequest>>;
    /// The placement's evictions, including those that have ended.
    fn evictions(&self) -> Vec<Arc<Eviction>>;
    /// Whether the unfinished evictions can't be decided yet. It is asked only if there are any.
    fn postpones_evictions(&mut self, observed: &ObservedState) -> bool;
    /// The placement's disruption budget, for evictions and moves.
    fn budget(&self) -> Option<Arc<Budget>>;
    /// The clusters that an observed state with these bindings, runs and evictions needs, and what is known about the
    /// others.
    fn clusters(
        &mut self,
        observed: &ObservedState,
    ) -> (Vec<Arc<MemberCluster>>, Option<Arc<OtherClusters>>);
    /// The value of [`ObservedState::left_data`].
    fn left_data(&self, placement: &ObjectKey) -> BTreeMap<String, LeftOnCluster>;
    /// The value of [`ObservedState::unreadable`].
    fn unreadable(&self) -> BTreeSet<String>;
    /// The unreachable clusters, at least among those of these bindings.
    fn unreachable(&self, bindings: &[Arc<Binding>]) -> BTreeSet<String>;
    /// The value of [`ObservedState::unanswered`].
    fn unanswered(&self, bindings: &[Arc<Binding>]) -> BTreeSet<String>;
    /// The value of [`ObservedState::is_current`].
    fn is_current(&self) -> Option<bool>;
    /// The value of [`ObservedState::status_waits`].
    fn status_waits(&mut self, placement: &Placement) -> bool;
    /// The value of [`ObservedState::status_form`].
    fn status_form(&self) -> StatusForm;
}

/// Reads an observed state without its selection and its gates.
pub fn read(
    placement: Arc<Placement>,
    source: &mut impl ObservedStateSource,
    now: Timestamp,
) -> ObservedState {
    let (groups, policies, bindings) = (source.groups(), source.policies(), source.bindings());
    let mut observed = ObservedState {
        unreachable: source.unreachable(&bindings),
        unanswered: source.unanswered(&bindings),
        left_data: source.left_data(&ObjectKey::of(&*placement)),
        unreadable: source.unreadable(),
        is_current: source.is_current(),
        status_form: source.status_form(),
        status_waits: source.status_waits(&placement),
        groups,
        policies,
        bindings,
        ..ObservedState::of(placement, now)
    };
    let open = |run: Arc<UpdateRun>| OpenRun {
        requests: source.approval_requests(&run),
        run,
        strategy: None,
        overrides: None,
        is_stuck: false,
    };
    let runs = add_snapshots_of_runs(&mut observed, source.runs());
    observed.runs = runs.into_iter().map(open).collect();
    observed.evictions = read_open_evictions(&observed, source);
    (observed.clusters, observed.other_clusters) = source.clusters(&observed);
    discard_outdated_reports(&mut observed.bindings, &observed.clusters);
    observed
}

/// Reads the parts of an observed state again that the writes of a reconcile change.
pub fn refresh_observed_state(observed: &mut ObservedState, source: &impl ObservedStateSource) {
    observed.groups = source.groups();
    observed.policies = source.policies();
    observed.bindings = source.bindings();
    discard_outdated_reports(&mut observed.bindings, &observed.clusters);
    observed.unreachable = source.unreachable(&observed.bindings);
    observed.unanswered = source.unanswered(&observed.bindings);
    add_snapshots_of_runs(observed, source.runs());
}

fn read_open_evictions(
    observed: &ObservedState,
    source: &mut impl ObservedStateSource,
) -> OpenEvictions {
    let (known, budget) = (source.evictions(), source.budget());
    let open = known.iter().filter(|it| !windlass_rollout::is_over(it));
    let open = Vec::from_iter(open.cloned());
    let (all, evicted) = match open.is_empty() || source.postpones_evictions(observed) {
        true => Default::default(),
        false => (
            open,
            known
                .iter()
                .filter_map(|it| evicted_binding_uid(it))
                .collect(),
        ),
    };
    OpenEvictions {
        all,
        evicted,
        budget,
    }
}

/// UID of the binding that was deleted for a finished eviction.
fn evicted_binding_uid(eviction: &Eviction) -> Option<String> {
    let status = eviction.status.as_ref()?;
    let is_executed = is_true(
        status.conditions.as_deref()?,
        EvictionCondition::Executed.as_str(),
    );
    status.evicting.clone().filter(|_| is_executed)
}

/// Adds the names of the snapshots that runs refer to. Returns the unfinished runs.
fn add_snapshots_of_runs(
    observed: &mut ObservedState,
    runs: Vec<Arc<UpdateRun>>,
) -> Vec<Arc<UpdateRun>> {
    let placement = observed.placement.name_any();
    observed.brought = snapshots_used_by_runs(&runs, &placement);
    let open = unfinished_runs(runs);
    observed.pinned = pinned(&open, &placement);
    open
}

/// The runs that have not ended, by name.
#[must_use]
pub fn unfinished_runs(mut runs: Vec<Arc<UpdateRun>>) -> Vec<Arc<UpdateRun>> {
    runs.retain(|run| run.metadata.deletion_timestamp.is_none() && !is_over(run));
    runs.sort_by_key(|run| run.name_any());
    runs
}

/// Names of the resource snapshots that unfinished runs roll out, or may roll clusters back to.
#[must_use]
pub(crate) fn pinned(open: &[Arc<UpdateRun>], placement: &str) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for run in open {
        let status = run.status.as_ref();
        let index = status
            .and_then(|status| status.resource_snapshot_index_used.as_ref())
            .or(run.spec.resource_snapshot_index.as_ref());
        if let Some(index) = index.and_then(|text| text.parse().ok()) {
            names.insert(names::master_snapshot(placement, index));
        }
        for version in clusters(run).filter_map(|cluster| cluster.previous.as_ref()) {
            names.extend(version.resource_snapshot_name.clone());
        }
    }
    names
}

/// Names of the resource snapshots that runs have rolled out or found on clusters.
#[must_use]
pub(crate) fn snapshots_used_by_runs(runs: &[Arc<UpdateRun>], placement: &str) -> BTreeSet<String> {
    runs.iter()
        .flat_map(|run| snapshots_used_by_run(run, placement))
        .collect()
}

fn snapshots_used_by_run(run: &UpdateRun, placement: &str) -> BTreeSet<String> {
    let found = clusters(run).filter_map(|cluster| cluster.previous.as_ref());
    // Remove duplicates first, because most clusters had the same snapshot.
    let found: BTreeSet<&str> = found
        .filter_map(|version| version.resource_snapshot_name.as_deref())
        .collect();
    let has_started = |cluster: &ClusterStatus| is(&cluster.conditions, RunCondition::Started);
    let used = index_used(run).filter(|_| clusters(run).any(has_started));
    let used = used.map(|index| names::master_snapshot(placement, index));
    found.into_iter().map(str::to_owned).chain(used).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn run_snapshots_include_the_target_once_a_cluster_starts() {
        let cluster = |conditions: serde_json::Value| {
            json!({"clusterName": "east", "conditions": conditions,
                "previous": {"resourceSnapshotName": "web-2-snapshot"}})
        };
        let started = json!([{"type": "Started", "status": "True", "reason": "R", "message": "",
            "lastTransitionTime": "2026-01-01T00:00:00Z"}]);
        for (clusters, expected) in [
            (vec![], &[][..]),
            (vec![cluster(json!([]))], &["web-2-snapshot"]),
            (
                vec![cluster(json!([])), cluster(started)],
                &["web-2-snapshot", "web-5-snapshot"],
            ),
        ] {
            let run: UpdateRun = serde_json::from_value(json!({"metadata": {"name": "r"}, "spec": {"placementName": "web", "stagedRolloutStrategyName": "s"},
                "status": {"resourceSnapshotIndexUsed": "5", "stagesStatus": [{"stageName": "s", "clusters": clusters}]}}))
            .unwrap();
            let found = snapshots_used_by_run(&run, "web");
            assert_eq!(found.iter().collect::<Vec<_>>(), expected);
        }
    }
}
