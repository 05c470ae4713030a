//! How the gates of a class apply to update runs.

use std::collections::HashMap;
use std::sync::Arc;

use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::binding::BindingSpec;
use windlass_api::class::CheckPhase;
use windlass_api::conditions::RunCondition;
use windlass_api::decisions::RollbackRequest;
use windlass_api::registry::{condition_types, keys};
use windlass_api::run::UpdateStrategySpec;
use windlass_api::scoped::{Binding, MetricCheck, UpdateRun};
use windlass_api::{Condition, names};
use windlass_gates::Class;
use windlass_rollout::run::has_nothing_to_go_back_to;
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::runs::{clusters, find, find_custom_condition, index_used};

use super::automatic::{AutoRunIntent, is_automatic};
use crate::planner::ledger::digest;
use crate::removal::selected;

/// Whether a run asks to take clusters back. It passes gates only where the hub's records prove that. An automatic run
/// asks if it returns to a version that has succeeded. A user's run asks if it names a version of the ledger. Otherwise
/// it must give no cluster a later index, and without a request no other overrides.
#[must_use]
pub fn is_rollback(run: &UpdateRun, bindings: &[Arc<Binding>]) -> bool {
    if is_automatic(run) {
        return AutoRunIntent::of(run).is_some_and(|intent| intent.is_return);
    }
    let Some(index) = index_used(run).filter(|_| !run.annotations().contains_key(keys::RETRY_OF))
    else {
        return false;
    };
    // A run without an index has asked for the latest version. That stays new if a later run overtakes it.
    let named = run.spec.resource_snapshot_index.as_deref();
    if named.is_none_or(str::is_empty) {
        return false;
    }
    let request = RollbackRequest::of_run(run);
    if request.as_ref().is_some_and(|it| it.version.is_some()) {
        return true;
    }
    let mut goes_back = request.is_some();
    for before in changes(run, bindings) {
        let is_new = before.index.is_none() || before.has_other_overrides;
        if before.index.is_some_and(|had| had < index) || is_new && request.is_none() {
            return false;
        }
        goes_back |= before.index > Some(index);
    }
    goes_back
}

/// Whether a run gives a cluster a later index than it had.
pub(crate) fn gives_later_index(run: &UpdateRun, bindings: &[Arc<Binding>]) -> bool {
    changes(run, bindings).any(|it| it.index.is_some() && it.index < index_used(run))
}

/// What a cluster had before a run.
struct BeforeRun {
    index: Option<u64>,
    has_other_overrides: bool,
}

fn changes<'a>(
    run: &'a UpdateRun,
    bindings: &'a [Arc<Binding>],
) -> impl Iterator<Item = BeforeRun> + 'a {
    let specs = selected(bindings).map(|it| (&*it.spec.target_cluster, &it.spec));
    let specs: HashMap<&str, &BindingSpec> = specs.collect();
    let entries = clusters(run).filter(|it| !has_nothing_to_go_back_to(it));
    entries.filter_map(move |cluster| {
        let (snapshot, overrides) = match (&cluster.previous, specs.get(&*cluster.cluster_name)) {
            (Some(it), _) => (
                it.resource_snapshot_name.as_deref(),
                OverrideSnapshots::from(it),
            ),
            (None, Some(&it)) => (Some(&*it.resource_snapshot_name), it.into()),
            (None, None) => return None,
        };
        Some(BeforeRun {
            index: snapshot
                .and_then(|it| names::master_snapshot_index(&run.spec.placement_name, it)),
            has_other_overrides: overrides != cluster.into(),
        })
    })
}

/// Whether a run is a rollback without gates. It adds nothing to what was proven before.
pub(crate) fn has_skipped_gates(run: &UpdateRun, bindings: &[Arc<Binding>]) -> bool {
    let mut status = run.status.iter();
    is_rollback(run, bindings)
        && status.all(|it| find_custom_condition(it, condition_types::GATES_APPLY).is_none())
}

/// Why a class can't gate the runs of a strategy.
pub(crate) fn unknown_stage_error(
    class: &Class,
    name: &str,
    strategy: &UpdateStrategySpec,
) -> Option<String> {
    let is_unknown = |stage: &&String| strategy.stages.iter().all(|it| it.name != **stage);
    let of_check = class.checks().iter().find_map(|check| {
        let stage = check.stages().iter().find(is_unknown)?;
        Some((format!("check {}", check.name()), stage))
    });
    let of_window = || {
        Some((
            "a window".to_owned(),
            class.windows().stages().find(is_unknown)?,
        ))
    };
    let (part, stage) = of_check.or_else(of_window)?;
    Some(format!(
        "{part} of PlacementClass {} names stage {stage}, but strategy {name} has no such stage",
        class.name()
    ))
}

/// The name of a run's metric check. It depends on the run's UID, so that a later run of the same name gets its own
/// measurements.
/// A dry run has another name, so a check that gets its effect during a run is measured anew.
#[must_use]
pub fn metric_check_name(run: &UpdateRun, stage: &str, check: &str, is_dry_run: bool) -> String {
    let hash = digest(&json!([run.metadata.uid, stage, check]));
    let suffix = if is_dry_run { "-dry" } else { "" };
    format!("{}-{stage}-{check}-{}{suffix}", run.name_any(), &hash[..6])
}

/// Whether a check has let its stage go on, or has stopped it. A dry run does neither, so it only has to exist.
#[must_use]
pub(crate) fn has_verdict(object: &MetricCheck) -> bool {
    let phase = object
        .status
        .as_ref()
        .map(|it| it.phase)
        .unwrap_or_default();
    phase != CheckPhase::Measuring || object.spec.skipped_by.is_some() || object.spec.dry_run
}

/// Orders the runs whose times are the same second.
pub(crate) fn write_order(run: &UpdateRun) -> Option<u64> {
    run.resource_version()?.parse().ok()
}

/// The condition that says how a run has ended, if it has: a run that was refused has only Initialized.
pub(crate) fn end_condition(run: &UpdateRun) -> Option<&Condition> {
    let list = &run.status.as_ref()?.conditions;
    find(list, RunCondition::Succeeded).or_else(|| find(list, RunCondition::Initialized))
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    /// A cluster that gets the override `new`. `had` is its index and override before the run.
    fn cluster(had: &str) -> Value {
        let (index, name) = had.split_once(' ').unwrap();
        let snapshot = (index != "-").then(|| format!("p-{index}-snapshot"));
        let previous =
            json!({"resourceSnapshotName": snapshot, "clusterResourceOverrideSnapshots": [name]});
        json!({"clusterName": had, "clusterResourceOverrideSnapshots": ["new"], "previous": previous})
    }

    #[test]
    fn only_a_run_that_brings_nothing_new_is_a_rollback() {
        let (earlier, named) = (r#"{"index":1}"#, r#"{"index":1,"version":"d"}"#);
        // Columns: the request of a run of index 1, what its clusters had, and the result.
        for (request, had, expected) in [
            ("", ["2 new", "1 new"], true),
            ("", ["1 new", "1 new"], false),
            ("", ["2 new", "0 new"], false),
            ("", ["2 new", "1 old"], false),
            ("", ["2 new", "- new"], false),
            (earlier, ["2 old", "1 old"], true),
            (earlier, ["1 old", "1 new"], true),
            (earlier, ["2 new", "- new"], true),
            (earlier, ["2 new", "0 new"], false),
            (named, ["2 new", "0 new"], true),
        ] {
            let annotations = json!({keys::ROLLBACK_TO: request});
            let stages = json!([{"stageName": "a", "clusters": had.map(cluster)}]);
            let run = json!({"metadata": {"annotations": annotations},
                "spec": {"placementName": "p", "stagedRolloutStrategyName": "s", "resourceSnapshotIndex": "1"},
                "status": {"resourceSnapshotIndexUsed": "1", "stagesStatus": stages}});
            let mut run: UpdateRun = serde_json::from_value(run).unwrap();
            assert_eq!(is_rollback(&run, &[]), expected, "{request} {had:?}");
            for latest in [None, Some(String::new())] {
                run.spec.resource_snapshot_index = latest;
                assert!(!is_rollback(&run, &[]), "{request} {had:?}");
            }
        }
    }
}
