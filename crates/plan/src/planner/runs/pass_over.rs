//! An automatic run passes over a stage whose clusters keep their content, if that has passed there. The stage then has
//! no checks and no waiting times. Its approvals stay while a later cluster changes.

use std::borrow::Cow;
use std::collections::HashMap;

use windlass_api::Condition;
use windlass_api::conditions::{RunCondition, RunReason};
use windlass_api::run::{ClusterStatus, StageStatus, TaskType};
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::ConditionStamp;
use windlass_status::runs::{self, emptied_clusters, has_started_rollback, is_changed_by_run};

use crate::planner::context::PlanContext;
use crate::planner::evidence::Evidence;
use crate::planner::gates::automatic::{is_automatic, is_catch_up};
use crate::planner::gates::is_rollback;
use crate::planner::stages::configured_stages;

const WHY: &str = "The clusters keep content that has already passed this stage";

/// What a run needs of a stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::planner) enum StageGates {
    All,
    Approvals,
    None,
}

impl StageGates {
    pub(in crate::planner) fn keeps(self, task: TaskType) -> bool {
        self == Self::All || self == Self::Approvals && task == TaskType::Approval
    }
}

/// One value for each stage of a run, in order.
pub(in crate::planner) fn gates_of_stages<'a>(
    context: &'a PlanContext<'a>,
    run: &'a UpdateRun,
) -> Vec<StageGates> {
    let stages = Vec::from_iter(configured_stages(run).map(|(_, it)| it));
    let mut all = vec![StageGates::All; stages.len()];
    if !is_automatic(run) || is_catch_up(run) || is_rollback(run, &[]) {
        return all;
    }
    let evidence = Evidence::for_run(context, run);
    let bindings =
        HashMap::<_, _>::from_iter(context.selected_bindings().map(|it| (it.cluster, it)));
    let labels = crate::overrides::pinned::run_pinned_labels(run);
    let stays = |entry: &ClusterStatus| {
        let stored = bindings.get(&*entry.cluster_name);
        stored
            .filter(|_| !is_changed_by_run(entry))
            .is_some_and(|stored| {
                let given = context.pinned_version_from_run(run, entry, &labels);
                stored
                    .version
                    .as_ref()
                    .zip(given)
                    .is_some_and(|(has, given)| {
                        has.has_content_of(&given) && evidence.has_passed(stored, has)
                    })
            })
    };
    let mut status = run.status.iter();
    let mut is_change_ahead = status.any(|it| emptied_clusters(it).next().is_some());
    let both = stages.into_iter().zip(&mut all).rev();
    for (stage, gates) in both.filter(|(it, _)| !it.clusters.is_empty()) {
        match (stage.clusters.iter().all(stays), is_change_ahead) {
            (false, _) => is_change_ahead = true,
            (true, true) => *gates = StageGates::Approvals,
            (true, false) => *gates = StageGates::None,
        }
    }
    all
}

/// The run with the condition Skipped on what it doesn't need. Until a stage has ended, that follows its clusters.
pub(super) fn with_skipped_gates<'r>(
    context: &PlanContext<'_>,
    run: &'r UpdateRun,
) -> Cow<'r, UpdateRun> {
    let all = gates_of_stages(context, run);
    let has_marks = configured_stages(run).any(|(_, it)| has_mark(it));
    let mut marked = Cow::Borrowed(run);
    if has_started_rollback(run) || !has_marks && all.iter().all(|it| *it == StageGates::All) {
        return marked;
    }
    let stamp = ConditionStamp::of(run, context.observed.now);
    let status = marked.to_mut().status.iter_mut();
    let stages = status.flat_map(|it| it.stages_status.iter_mut().flatten());
    for (stage, gates) in stages.zip(all) {
        if runs::find(&stage.conditions, RunCondition::Succeeded).is_some() {
            continue;
        }
        // A stage without conditions has not begun.
        if stage.conditions.is_some() {
            set_mark(stamp, &mut stage.conditions, gates != StageGates::All);
        }
        let tasks = [
            &mut stage.before_stage_task_status,
            &mut stage.after_stage_task_status,
        ];
        for task in tasks.into_iter().flatten().flatten() {
            set_mark(stamp, &mut task.conditions, !gates.keeps(task.type_));
        }
    }
    marked
}

fn is_mark(condition: &Condition) -> bool {
    condition.type_ == RunCondition::Skipped.as_str()
        && condition.reason == RunReason::StageAlreadyPassed.as_str()
}

fn has_mark(stage: &StageStatus) -> bool {
    let tasks = [
        &stage.before_stage_task_status,
        &stage.after_stage_task_status,
    ];
    let lists = tasks
        .into_iter()
        .flatten()
        .flatten()
        .map(|it| &it.conditions);
    lists
        .chain([&stage.conditions])
        .flatten()
        .flatten()
        .any(is_mark)
}

fn set_mark(stamp: ConditionStamp, list: &mut Option<Vec<Condition>>, is_skipped: bool) {
    if !is_skipped {
        list.iter_mut()
            .for_each(|all| all.retain(|it| !is_mark(it)));
    } else if !runs::is(list, RunCondition::Skipped) {
        stamp.set_true(
            list,
            RunCondition::Skipped,
            RunReason::StageAlreadyPassed,
            WHY,
        );
    }
}
