//! A rollback in progress keeps its target, unless the user names another one. The default target comes from what the
//! clusters have, and that changes while they go back.
//!
//! | the placement's deciding run | `rollback` without `--to` |
//! |---|---|
//! | goes back | leaves it to that run |
//! | the same, but is stopped, or the user wants other overrides | starts another run to the same version |
//! | has gone back, and a paused cluster is still to follow | leaves it to that run |
//! | is undoing itself, and no binding has its version any more | fails |

use std::collections::BTreeSet;
use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::decisions::RollbackRequest;
use windlass_api::names::master_snapshot_index;
use windlass_api::registry::{keys, reasons};
use windlass_api::run::RunState;
use windlass_api::scoped::{Binding, Placement, UpdateRun};
use windlass_plan::planner::gates::is_rollback;
use windlass_plan::planner::rollback::{deciding_run, is_users_rollback};
use windlass_status::decisions::rollback_condition;
use windlass_status::runs::{clusters, has_started_rollback, has_succeeded, index_used};
use windlass_views::run::has_ended;
use windlass_views::run::state::AutoRun;

use super::{NeedsIndex, Request, UnderWay, running_indexes};
use crate::Failure;

pub(super) enum InProgress<'a> {
    /// The run does what the user asks for.
    Continues(UnderWay),
    /// A new run must take over from this one, and go to its index.
    NeedsSuccessor(&'a UpdateRun, u64),
}

/// `runs` are those of the placement.
pub(super) fn find<'a>(
    placement: &Placement,
    runs: &'a [UpdateRun],
    bindings: &[Binding],
    request: &Request,
) -> Result<Option<InProgress<'a>>, Failure> {
    let run = deciding_run(placement, runs).filter(|_| request.to.is_none());
    let Some((run, index)) = run.and_then(|run| Some((run, target_of(run)?))) else {
        return Ok(None);
    };
    let (name, running) = (
        run.name_any(),
        running_indexes(&run.spec.placement_name, bindings),
    );
    if !goes_back(run, index, bindings, &running) {
        return match has_started_rollback(run) && !has_ended(run) && !running.contains(&index) {
            true => Err(NeedsIndex(format!(
                "update run {name} already takes its clusters back; to go further, choose a version with --to"
            ))
            .into()),
            false => Ok(None),
        };
    }
    let continues = Ok(Some(InProgress::Continues(UnderWay { name, index })));
    if has_ended(run) {
        let is_open =
            rollback_condition(placement).is_some_and(|it| it.reason == reasons::ROLLING_BACK);
        return match has_succeeded(run) && is_open && running.last() > Some(&index) {
            true => continues,
            false => Ok(None),
        };
    }
    if run.annotations().contains_key(keys::ABORT_BY) || has_started_rollback(run) {
        return Ok(None);
    }
    let is_stopped = run.spec.state != Some(RunState::Run);
    // The run of a revert has the index of that revert, and no user's run to that index is a rollback.
    if is_stopped && AutoRun::of(run).is_some() {
        let run = ObjectKey::of(run);
        return Err(NeedsIndex(format!(
            "update run {run} goes back to version {index}, but is stopped; choose a version with --to, or continue: \
             windlass run resume {run}"
        ))
        .into());
    }
    let has_earlier_overrides =
        RollbackRequest::of_run(run).is_some_and(|it| !it.current_overrides);
    match is_stopped || request.current_overrides && has_earlier_overrides {
        true => Ok(Some(InProgress::NeedsSuccessor(run, index))),
        false => continues,
    }
}

/// The versions that the run's clusters had before it.
fn previous_indexes(run: &UpdateRun) -> impl Iterator<Item = u64> {
    clusters(run).filter_map(|it| {
        let snapshot = it.previous.as_ref()?.resource_snapshot_name.as_deref()?;
        master_snapshot_index(&run.spec.placement_name, snapshot)
    })
}

/// The status of a new run has no index yet.
fn target_of(run: &UpdateRun) -> Option<u64> {
    index_used(run).or_else(|| run.spec.resource_snapshot_index.as_ref()?.parse().ok())
}

/// Whether a run is a rollback. `--to` can also name a later version, and a rollback may undo that.
fn goes_back(run: &UpdateRun, index: u64, bindings: &[Binding], running: &BTreeSet<u64>) -> bool {
    if AutoRun::of(run).is_some() {
        return is_rollback(run, &[]);
    }
    let had = BTreeSet::from_iter(previous_indexes(run).chain(running.iter().copied()));
    let goes_forward = had.last() <= Some(&index)
        && had.first() < Some(&index)
        && !RollbackRequest::of_run(run).is_some_and(|it| it.only_back);
    let bindings = Vec::from_iter(bindings.iter().cloned().map(Arc::new));
    !goes_forward && is_users_rollback(run, &bindings)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn condition(type_: &str, status: &str, reason: &str) -> Value {
        json!({ "type": type_, "status": status, "reason": reason, "message": "",
                "lastTransitionTime": "2026-01-01T00:00:00Z" })
    }

    /// A run to version 3. Without the word `rollout`, `windlass rollback --to 3` has created it.
    fn run(words: &str) -> UpdateRun {
        let has = |word| words.contains(word);
        let mut conditions = vec![
            condition("Initialized", "True", "R"),
            condition("Progressing", "False", "UpdateRunWaiting"),
        ];
        conditions.extend(has("succeeded").then(|| condition("Succeeded", "True", "R")));
        conditions.extend(has("failed").then(|| condition("Succeeded", "False", "R")));
        let status = json!({ "resourceSnapshotIndexUsed": "3", "conditions": conditions,
                             "rollbackStatus": has("undoing").then(|| json!([])) });
        let mut run: UpdateRun = serde_json::from_value(json!({
            "metadata": { "name": "r" },
            "spec": { "placementName": "web", "stagedRolloutStrategyName": "s", "resourceSnapshotIndex": "3",
                      "state": if has("stopped") { "Stop" } else { "Run" } },
            "status": (!has("new")).then_some(status),
        }))
        .unwrap();
        for (is_set, key) in [
            (!has("rollout"), keys::ROLLBACK_TO),
            (has("aborted"), keys::ABORT_BY),
        ] {
            run.annotations_mut()
                .extend(is_set.then(|| (key.to_owned(), r#"{"index":3}"#.to_owned())));
        }
        run
    }

    fn binding(index: &u64) -> Binding {
        let mut binding = Binding::default();
        binding.spec.state = windlass_api::binding::BindingState::Bound;
        binding.spec.resource_snapshot_name = format!("web-{index}-snapshot");
        binding
    }

    #[test]
    fn a_rollback_in_progress_keeps_its_target_unless_the_user_names_one() {
        // Columns: words about the run, the command and the placement; the clusters' versions; the result.
        for (words, running, expected) in [
            ("", &[3, 6][..], "continues to 3"),
            ("new", &[6], "continues to 3"),
            ("", &[3], "continues to 3"),
            ("", &[2, 3, 6], "continues to 3"),
            ("--to", &[3, 6], ""),
            ("stopped", &[3, 6], "another run to 3"),
            ("--current-overrides", &[3, 6], "another run to 3"),
            ("succeeded", &[3], ""),
            ("succeeded lagging", &[3], ""),
            ("succeeded lagging", &[3, 6], "continues to 3"),
            ("failed", &[3, 6], ""),
            ("aborted", &[3, 6], ""),
            ("", &[2, 3], ""),
            ("rollout", &[2, 3], ""),
            ("rollout undoing", &[2, 3], ""),
            ("rollout undoing", &[2], "refused"),
            ("rollout undoing failed", &[2], ""),
        ] {
            let lags = words.contains("lagging");
            let status = lags.then(
                || json!({ "conditions": [condition("RollbackComplete", "False", "RollingBack")] }),
            );
            let placement = json!({ "metadata": { "name": "web" }, "spec": { "resourceSelectors": [] }, "status": status });
            let placement: Placement = serde_json::from_value(placement).unwrap();
            let mut request = Request::new(ObjectKey::cluster("web"));
            request.to = words.contains("--to").then_some(5);
            request.current_overrides = words.contains("--current-overrides");
            let (runs, bindings) = ([run(words)], Vec::from_iter(running.iter().map(binding)));
            let found = match find(&placement, &runs, &bindings, &request) {
                Ok(Some(InProgress::Continues(it))) => format!("continues to {}", it.index),
                Ok(Some(InProgress::NeedsSuccessor(_, index))) => format!("another run to {index}"),
                Ok(None) => String::new(),
                Err(_) => "refused".to_owned(),
            };
            assert_eq!(found, expected, "{words} {running:?}");
        }
    }
}
