//! What the hub and `windlass rollback` must agree on.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::conditions::{RunCondition, Stage};
use windlass_api::decisions::{RollbackRequest, is_pausing_value};
use windlass_api::labels;
use windlass_api::names::master_snapshot_index;
use windlass_api::placement::UndoneVersion;
use windlass_api::registry::keys;
use windlass_api::run::RunState;
use windlass_api::scoped::{Binding, Placement, SnapshotMeta, UpdateRun};
use windlass_rollout::run::{holder, is_initialized, is_over};
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::runs::{self, index_used};

use super::gates::automatic::{AutoRunIntent, is_automatic, is_catch_up};
use super::gates::is_rollback;
use super::gates::runs::{end_condition, write_order};
use super::ledger::{Ledger, Version, digest};
use super::observed_state::ObservedState;
use crate::owner::placement_of;
use crate::snapshots::LatestSnapshot;

/// The rollback of a rolling update, according to the placement's own annotations.
#[must_use]
pub fn rollback_target_of(placement: &Placement) -> Option<RollbackRequest> {
    let all = placement.annotations();
    let is_paused = is_pausing_value(all.get(keys::PAUSE)?);
    serde_json::from_str(all.get(keys::ROLLBACK_TO).filter(|_| is_paused)?).ok()
}

/// As [`rollback_target_of`], but also after the pause, until a new version replaces the target.
#[must_use]
pub fn rollback_in_force(placement: &Placement) -> Option<RollbackRequest> {
    rollback_target_of(placement).or_else(|| Ledger::of(placement).rollback)
}

/// Whether a rollback would leave the version of this run.
#[must_use]
pub fn is_version_running(placement: &Placement, run: &UpdateRun) -> bool {
    let ledger = Ledger::of(placement);
    let is_of_run = |running: &Version| match AutoRunIntent::of(run) {
        Some(intent) => intent.version.digest == running.digest,
        None => {
            let mut given = runs::clusters(run).flat_map(|it| OverrideSnapshots::from(it).keys());
            index_used(run) == Some(running.index) && given.all(|key| running.has_override(&key))
        }
    };
    !runs::has_started_rollback(run) && ledger.running().is_some_and(|it| is_of_run(&it.version))
}

/// The id of a rolling update's rollback in the status.
#[must_use]
pub fn rolling_rollback_id(target: &RollbackRequest) -> String {
    digest(&serde_json::json!(target))
}

/// The version on the hub, as the status of a rollback names it.
#[must_use]
pub fn undone_version(observed: &ObservedState, latest: &LatestSnapshot) -> UndoneVersion {
    UndoneVersion {
        index: latest.index,
        digest: observed.latest_version(latest).digest,
    }
}

/// The run that says which version the clusters should have: the one that controls the placement or is about to, or
/// else the last one that has ended. A catch-up run only follows the others.
#[must_use]
pub fn deciding_run<'a>(
    placement: &Placement,
    all: impl IntoIterator<Item = &'a UpdateRun>,
) -> Option<&'a UpdateRun> {
    let counts = |run: &&UpdateRun| {
        run.metadata.deletion_timestamp.is_none()
            && !is_catch_up(run)
            && run.spec.state.unwrap_or_default() != RunState::Initialize
    };
    let all = Vec::from_iter(all.into_iter().filter(counts));
    let coming = all.iter().copied().filter(|run| {
        !is_initialized(run) && !is_over(run) && run.spec.state == Some(RunState::Run)
    });
    // Times have whole seconds, and a run can end in the second in which it has taken over.
    let end = |run: &&UpdateRun| {
        let list = &run.status.as_ref()?.conditions;
        let end = end_condition(run)?;
        let written = write_order(run);
        let is_last = !runs::is(list, RunCondition::Superseded);
        Some((
            end.last_transition_time.0,
            is_last,
            run.creation_timestamp(),
            written,
        ))
    };
    // An earlier placement may have had the same name.
    let ended = all
        .iter()
        .copied()
        .filter(|run| is_over(run) && run.creation_timestamp() >= placement.creation_timestamp());
    coming
        .max_by_key(|run| run.creation_timestamp())
        .or_else(|| holder(&all))
        .or_else(|| ended.max_by_key(end))
}

/// Whether a user has created a run to go back.
#[must_use]
pub fn is_users_rollback(run: &UpdateRun, bindings: &[Arc<Binding>]) -> bool {
    let has = |key| run.annotations().contains_key(key);
    !is_automatic(run)
        && !has(keys::RETRY_OF)
        && (has(keys::ROLLBACK_TO) || is_rollback(run, bindings))
}

/// The index that a binding's cluster runs. The spec alone proves nothing: a binding from a backup may name a snapshot
/// that the hub has made of a half-restored app.
pub(super) fn reported_index(binding: &Binding) -> Option<u64> {
    let status = binding.status.as_ref()?;
    // KubeFleet's statuses name no snapshot.
    let is_applied = binding.state().progress.has_passed(Stage::Applied);
    let applied = is_applied.then_some(&binding.spec.resource_snapshot_name);
    let snapshot = status
        .observed_resource_snapshot_name
        .as_ref()
        .or(applied)?;
    master_snapshot_index(&placement_of(binding)?.name, snapshot)
}

/// The indexes that a later one has replaced while no cluster ran them, and that have no cluster or run now. They may
/// be drafts, or lack the objects that a restore had not brought back yet.
pub(super) fn unused_indexes<'a>(
    snapshots: impl IntoIterator<Item = &'a SnapshotMeta>,
    bindings: impl IntoIterator<Item = &'a Binding>,
    runs: impl IntoIterator<Item = &'a UpdateRun>,
) -> BTreeSet<u64> {
    let masters = snapshots.into_iter().filter(|it| {
        it.annotations()
            .contains_key(labels::NUMBER_OF_RESOURCE_SNAPSHOTS)
    });
    let gaps = BTreeMap::from_iter(masters.filter_map(|it| {
        let index: u64 = it.labels().get(labels::RESOURCE_INDEX)?.parse().ok()?;
        let first = it
            .annotations()
            .get(keys::FIRST_UNUSED_INDEX)
            .and_then(|it| it.parse().ok());
        Some((index, first.unwrap_or(index)..index))
    }));
    // A cluster has run the index before a gap, even if that lies in another gap.
    let mut used = BTreeSet::from_iter(gaps.values().filter_map(|it| it.start.checked_sub(1)));
    used.extend(bindings.into_iter().filter_map(reported_index));
    used.extend(runs.into_iter().filter_map(index_used));
    let is_unused =
        |index: &u64| !used.contains(index) && gaps.values().any(|it| it.contains(index));
    gaps.keys().copied().filter(is_unused).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_index_is_unused_until_a_cluster_reports_it_or_a_run_rolls_it_out() {
        // No cluster had a report when index 3 appeared, but one ran index 0 before.
        let snapshots = [None, None, Some("1"), Some("0")].into_iter().zip(0..);
        let snapshots: Vec<SnapshotMeta> = Vec::from_iter(snapshots.map(|(first, index): (Option<&str>, u64)| {
        let annotations = json!({ labels::NUMBER_OF_RESOURCE_SNAPSHOTS: "1", keys::FIRST_UNUSED_INDEX: first.unwrap_or_default() });
        let meta = json!({ "labels": { labels::RESOURCE_INDEX: index.to_string() }, "annotations": annotations });
        serde_json::from_value(json!({ "metadata": meta })).unwrap()
    }));
        // Columns: the snapshot that a binding of index 1 reports, the index of a run, and the result.
        for (reported, used, expected) in [
            (None, "3", vec![1, 2]),
            (Some("web-1-snapshot"), "3", vec![2]),
            (None, "2", vec![1]),
        ] {
            let (mut binding, mut run) = (Binding::default(), UpdateRun::default());
            binding
                .labels_mut()
                .insert(labels::PARENT_PLACEMENT.into(), "web".into());
            binding.spec.resource_snapshot_name = "web-1-snapshot".into();
            binding.status =
                serde_json::from_value(json!({ "observedResourceSnapshotName": reported }))
                    .unwrap();
            run.status =
                serde_json::from_value(json!({ "resourceSnapshotIndexUsed": used })).unwrap();
            assert_eq!(
                Vec::from_iter(unused_indexes(&snapshots, &[binding], &[run])),
                expected
            );
        }
    }
}
