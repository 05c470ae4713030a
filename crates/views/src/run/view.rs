//! The view model of an update run, built from the run and its metric checks.

use jiff::Timestamp;
use serde::Serialize;
use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::decisions::{SkippableGate, by_user_suffix};
use windlass_api::registry::{condition_types, keys};
use windlass_api::run::{
    ClusterStatus, RunState, StageStatus, TaskStatus, TaskType, UpdateRunStatus,
};
use windlass_api::scoped::{MetricCheck, Placement, UpdateRun};
use windlass_api::{Condition, ObjectKey, Time};
use windlass_rollout::run::measured_stages;
use windlass_status::runs::{find, find_custom_condition};
use windlass_status::{conditions, duration};

use super::check::Check;
use super::state::{AutoRun, CheckState, ClusterState, Phase, StageState, TaskState};
use crate::placement::progress::why_unfinished;

type OptionalConditions = Option<Vec<Condition>>;

/// An update run, as the CLI and the dashboard show it.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct View {
    /// The run's name.
    pub run: String,
    /// The run's namespace. Absent for a ClusterStagedUpdateRun.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Name of the placement that the run updates.
    pub placement: String,
    /// Name of the run's update strategy.
    pub strategy: String,
    /// Why the hub has created the run. Absent if a user has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub auto_run: Option<AutoRun>,
    /// Index of the resource snapshot that the run rolls out; null until it is known.
    pub index: Option<String>,
    /// The state of the whole run.
    pub state: Phase,
    /// Whether the run has ended.
    pub ended: bool,
    /// The message of the condition that decides the state.
    pub message: String,
    /// When the run entered its current state.
    pub since: Option<Time>,
    /// The number of stages that have started.
    pub stage: usize,
    /// The number of update stages, excluding the removal stage.
    pub stages_total: usize,
    /// The cluster counts of all stages, excluding the removal stage.
    #[serde(flatten)]
    pub counts: Counts,
    /// The update stages in order, followed by the removal stage if it has clusters.
    pub stages: Vec<Stage>,
    /// Clusters that were selected during this run, and wait for the next run.
    pub joined_clusters: Vec<String>,
    /// The stages of the rollback.
    pub rollback: Vec<Stage>,
    /// The images that the run changes, in words.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) changes: Option<String>,
    /// The name of the run's version, in one line.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Says that a newer version waits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub newer_version: Option<String>,
    /// What users have decided about the run, one sentence each.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) decisions: Vec<String>,
}

/// The numbers of clusters, by result.
#[derive(Serialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Clusters that were changed successfully.
    #[serde(rename = "doneClusters")]
    pub done: usize,
    #[serde(rename = "failedClusters")]
    pub(crate) failed: usize,
    #[serde(rename = "skippedClusters")]
    pub(crate) skipped: usize,
    /// All clusters, including those that wait.
    #[serde(rename = "totalClusters")]
    pub total: usize,
}

impl Counts {
    fn of<'a>(clusters: impl IntoIterator<Item = &'a Cluster>) -> Self {
        let mut counts = Self::default();
        for cluster in clusters {
            counts.done += usize::from(cluster.state.is_done());
            counts.failed += usize::from(cluster.state == ClusterState::Failed);
            counts.skipped += usize::from(cluster.state == ClusterState::Skipped);
            counts.total += 1;
        }
        counts
    }

    pub(super) fn of_stages(stages: &[Stage]) -> Self {
        Self::of(stages.iter().flat_map(|stage| &stage.clusters))
    }
}

/// The kind of change that a stage makes to its clusters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StageChangeKind {
    Forward,
    Removal,
    Back,
}

/// A stage of a run or of its rollback.
#[derive(Serialize)]
pub struct Stage {
    /// The stage's name from the strategy, or `(removal)`.
    pub name: String,
    /// The state of the whole stage.
    pub state: StageState,
    pub(crate) since: Option<Time>,
    pub(crate) message: String,
    /// The numbers of the stage's clusters, by result.
    #[serde(flatten)]
    pub counts: Counts,
    /// The tasks before the stage, and then those after it.
    pub tasks: Vec<Task>,
    /// The stage's metric checks that have started, sorted by name.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<Check>,
    /// The stage's clusters, in the order of the run's status.
    pub clusters: Vec<Cluster>,
}

impl Stage {
    /// Why the stage has failed, if a check is the cause. Its clusters don't show that, because they are updated.
    pub fn failed_check(&self) -> Option<&str> {
        let mut checks = self.checks.iter();
        let is_cause = checks.any(|check| check.state == CheckState::Failed && !check.dry_run);
        (self.state == StageState::Failed && is_cause).then_some(&self.message)
    }
}

/// An approval or a timed wait, before or after a stage.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Task {
    /// Whether the task runs `before` or `after` its stage.
    pub when: &'static str,
    /// An approval or a timed wait.
    #[serde(rename = "type")]
    pub type_: TaskType,
    /// Whether the task is pending, in progress or done.
    pub state: TaskState,
    /// Name of the approval request. Only approvals have one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub approval_request: Option<String>,
    /// When a timed wait ends. Absent until it has begun.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Time>,
    /// The duration of a timed wait.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wait_time: Option<String>,
    /// The message about the task's result. Empty until the task is done.
    pub message: String,
}

/// A cluster in a stage.
#[derive(Serialize)]
pub struct Cluster {
    /// Name of the MemberCluster.
    pub name: String,
    /// The state of the cluster's update.
    pub state: ClusterState,
    pub(crate) since: Option<Time>,
    pub(crate) reason: String,
    /// The message of the condition that decides the state.
    pub message: String,
}

impl View {
    /// The run's namespace and name.
    pub fn key(&self) -> ObjectKey {
        ObjectKey::namespaced(self.namespace.as_deref().unwrap_or_default(), &self.run)
    }

    /// Whether the run has ended or is being deleted, so that users can't control it.
    pub fn is_over(&self) -> bool {
        self.ended || self.state == Phase::Deleting
    }

    /// What people should know before they approve: the version, its images, a newer one, and decisions of users.
    pub fn notes_for_approvers(&self) -> Vec<&str> {
        let all = self
            .version
            .iter()
            .chain(&self.changes)
            .chain(&self.newer_version)
            .chain(&self.decisions);
        all.map(String::as_str).collect()
    }

    /// Each metric check, with the name of its stage.
    pub fn checks(&self) -> impl Iterator<Item = (&str, &Check)> {
        let stages = self.stages.iter();
        stages.flat_map(|stage| stage.checks.iter().map(|check| (&*stage.name, check)))
    }

    /// Whether the run waits for a metric check.
    pub fn waits_for_check(&self) -> bool {
        let mut checks = self.checks();
        let is_measuring =
            checks.any(|(_, check)| check.state == CheckState::Measuring && !check.dry_run);
        matches!(self.state, Phase::Waiting | Phase::Stuck) && is_measuring
    }

    /// Whether a skip of this check would help the run: it is stuck, and the check can't be measured.
    pub fn is_stuck_on(&self, check: &Check) -> bool {
        self.state == Phase::Stuck && check.active && check.is_inconclusive && !check.dry_run
    }

    /// Gives each updating cluster the message from the placement's status, which says what it waits for.
    pub fn explain(&mut self, placement: &Placement) {
        let index = self.index.as_deref();
        for cluster in self.stages.iter_mut().flat_map(|stage| &mut stage.clusters) {
            if cluster.state == ClusterState::Updating
                && let Some(why) = why_unfinished(placement, &cluster.name, index)
            {
                cluster.message = why;
            }
        }
    }
}

/// Builds the view of a run with its metric checks. Checks of other runs, also of the same name, are ignored.
pub fn with_checks<'a>(run: &UpdateRun, checks: impl IntoIterator<Item = &'a MetricCheck>) -> View {
    let mut view = of(run);
    let status = run.status.as_ref().filter(|_| !view.is_over());
    let measured = status.map(measured_stages).unwrap_or_default();
    let mut own = Vec::from_iter(checks);
    own.retain(|check| run.metadata.uid.as_ref() == Some(&check.spec.run_uid));
    own.sort_by_key(|check| &check.spec.check_name);
    for stage in &mut view.stages {
        let applies = measured.iter().any(|it| it.stage_name == stage.name);
        let own = own.iter().filter(|it| it.spec.stage_name == stage.name);
        stage.checks = own.map(|check| Check::of(check, applies)).collect();
    }
    view
}

/// Builds the view of a run, without its metric checks.
pub fn of(run: &UpdateRun) -> View {
    let empty = UpdateRunStatus::default();
    let status = run.status.as_ref().unwrap_or(&empty);
    let (state, deciding) = phase(run, status);
    let of_stages = |stages: &Option<Vec<StageStatus>>, direction| {
        let stages = stages.iter().flatten();
        Vec::from_iter(stages.map(|stage| stage_view(stage, status, direction)))
    };
    let mut stages = of_stages(&status.stages_status, StageChangeKind::Forward);
    let counts = Counts::of_stages(&stages);
    let stages_total = stages.len();
    let begun = |stage: &&Stage| stage.state != StageState::Pending;
    let stage = stages.iter().filter(begun).count();
    let removal = status.deletion_stage_status.as_ref();
    let removal = removal.filter(|stage| !stage.clusters.is_empty());
    stages.extend(removal.map(|stage| stage_view(stage, status, StageChangeKind::Removal)));
    let index = status.resource_snapshot_index_used.clone();
    View {
        run: run.metadata.name.clone().unwrap_or_default(),
        namespace: run.metadata.namespace.clone(),
        placement: run.spec.placement_name.clone(),
        strategy: run.spec.staged_rollout_strategy_name.clone(),
        auto_run: AutoRun::of(run),
        index: index
            .or_else(|| run.spec.resource_snapshot_index.clone())
            .filter(|index| !index.is_empty()),
        state,
        ended: has_ended(status),
        message: deciding.map(|c| c.message.clone()).unwrap_or_default(),
        since: deciding.map(|c| c.last_transition_time.clone()),
        stage,
        stages_total,
        counts,
        stages,
        joined_clusters: status.joined_clusters.clone().unwrap_or_default(),
        rollback: of_stages(&status.rollback_status, StageChangeKind::Back),
        changes: find_custom_condition(status, condition_types::CHANGES)
            .map(|it| it.message.clone()),
        version: find_custom_condition(status, condition_types::VERSION)
            .map(|it| it.message.clone()),
        newer_version: find_custom_condition(status, condition_types::NEWER_VERSION)
            .filter(|_| !has_ended(status))
            .map(|it| it.message.clone()),
        decisions: describe_decisions(run, status),
    }
}

fn describe_decisions(run: &UpdateRun, status: &UpdateRunStatus) -> Vec<String> {
    let annotations = run.metadata.annotations.as_ref();
    let user = |key: &str| Some(by_user_suffix(Some(annotations?.get(key)?)));
    let requested = user(keys::REQUESTED_BY).filter(|it| !it.is_empty());
    let skips = SkippableGate::ALL.map(|gate| {
        Some(format!(
            "The run passes the {}, as decided{}",
            gate.display_name(),
            user(gate.skipped_by_annotation())?
        ))
    });
    let now =
        find_custom_condition(status, condition_types::TASKS_SKIPPED).map(|it| it.message.clone());
    let all = [requested.map(|by| format!("Requested{by}")), now]
        .into_iter()
        .chain(skips);
    all.flatten().collect()
}

fn status_of(list: &OptionalConditions, type_: RunCondition) -> Option<Status> {
    find(list, type_).map(conditions::status)
}

fn find_true_condition(list: &OptionalConditions, type_: RunCondition) -> Option<&Condition> {
    find(list, type_).filter(|found| conditions::status(found) == Status::True)
}

/// Whether a run has succeeded or failed.
pub(crate) fn has_ended(status: &UpdateRunStatus) -> bool {
    let list = &status.conditions;
    status_of(list, RunCondition::Initialized) == Some(Status::False)
        || matches!(
            status_of(list, RunCondition::Succeeded),
            Some(Status::True | Status::False)
        )
}

/// The phase of a run, and the condition that determines it.
fn phase<'a>(run: &UpdateRun, status: &'a UpdateRunStatus) -> (Phase, Option<&'a Condition>) {
    let list = &status.conditions;
    let initialized = find(list, RunCondition::Initialized);
    let progressing = find(list, RunCondition::Progressing);
    let succeeded = find(list, RunCondition::Succeeded);
    let back = find(list, RunCondition::RolledBack);
    if run.metadata.deletion_timestamp.is_some() && !has_ended(status) {
        return (Phase::Deleting, progressing.or(initialized));
    }
    if let Some(condition) = initialized.filter(|c| conditions::status(c) == Status::False) {
        return (Phase::InitializationFailed, Some(condition));
    }
    match succeeded.map(|c| (c, conditions::status(c))) {
        Some((condition, Status::True)) => return (Phase::Succeeded, Some(condition)),
        Some((condition, Status::False)) => {
            if let Some(by) = find(list, RunCondition::Superseded) {
                return (Phase::Superseded, Some(by));
            }
            return match back.map(|c| (c, conditions::status(c))) {
                Some((back, _)) if back.reason == RunReason::UpdateRunRollbackFailed.as_str() => {
                    (Phase::RollbackFailed, Some(back))
                }
                _ if find_custom_condition(status, condition_types::ABORTED).is_some() => {
                    (Phase::Aborted, Some(condition))
                }
                Some((back, Status::True)) => (Phase::RolledBack, Some(back)),
                _ => (Phase::Failed, Some(condition)),
            };
        }
        _ => {}
    }
    let Some(progressing) = progressing else {
        let should_run = run.spec.state.unwrap_or_default() == RunState::Run;
        return match initialized.map(conditions::status) {
            None => (Phase::Pending, None),
            Some(Status::True) if should_run => (Phase::Starting, initialized),
            Some(Status::True) => (Phase::Initialized, initialized),
            Some(_) => (Phase::Initializing, initialized),
        };
    };
    (
        started_phase(run, progressing, back.is_some()),
        Some(progressing),
    )
}

/// The phase of a started run. A change of `spec.state` that the hub has not observed yet takes precedence.
fn started_phase(run: &UpdateRun, progressing: &Condition, is_rolling_back: bool) -> Phase {
    let is_unobserved = progressing.observed_generation < run.metadata.generation;
    let requested = is_unobserved.then(|| run.spec.state.unwrap_or_default());
    match (requested, RunReason::parse(&progressing.reason)) {
        (Some(RunState::Run), Some(RunReason::UpdateRunStopped)) => Phase::Starting,
        (_, Some(RunReason::UpdateRunStopped)) => Phase::Stopped,
        (Some(RunState::Stop), _) | (_, Some(RunReason::UpdateRunStopping)) => Phase::Stopping,
        (_, Some(RunReason::UpdateRunWaiting)) => Phase::Waiting,
        (_, Some(RunReason::UpdateRunStuck)) => Phase::Stuck,
        _ if is_rolling_back => Phase::RollingBack,
        _ => Phase::Running,
    }
}

fn stage_view(stage: &StageStatus, status: &UpdateRunStatus, direction: StageChangeKind) -> Stage {
    let clusters: Vec<Cluster> = stage
        .clusters
        .iter()
        .map(|cluster| cluster_view(cluster, direction))
        .collect();
    let (state, deciding) = stage_state(stage);
    let name = match direction {
        StageChangeKind::Removal => "(removal)".to_owned(),
        _ => stage.stage_name.clone(),
    };
    Stage {
        name,
        state,
        since: deciding.map(|c| c.last_transition_time.clone()),
        message: deciding.map(|c| c.message.clone()).unwrap_or_default(),
        counts: Counts::of(&clusters),
        tasks: task_views(stage, status),
        checks: Vec::new(),
        clusters,
    }
}

fn stage_state(stage: &StageStatus) -> (StageState, Option<&Condition>) {
    let end = find(&stage.conditions, RunCondition::Succeeded);
    let deciding = end.or_else(|| find(&stage.conditions, RunCondition::Progressing));
    let reason = deciding.and_then(|condition| RunReason::parse(&condition.reason));
    let state = match (end.map(conditions::status), reason) {
        (Some(Status::False), _) => StageState::Failed,
        (Some(_), Some(RunReason::StageUpdatingSkippedNoClusters)) => StageState::Empty,
        (Some(_), _) => StageState::Done,
        (None, _) if deciding.is_none() => StageState::Pending,
        (None, Some(RunReason::StageUpdatingWaiting)) => StageState::Waiting,
        (None, Some(RunReason::StageUpdatingStopping)) => StageState::Stopping,
        (None, Some(RunReason::StageUpdatingStopped)) => StageState::Stopped,
        (None, _) => StageState::Updating,
    };
    (state, deciding)
}

fn cluster_view(cluster: &ClusterStatus, direction: StageChangeKind) -> Cluster {
    let list = &cluster.conditions;
    let skipped = find_true_condition(list, RunCondition::Skipped);
    let ended = find(list, RunCondition::Succeeded);
    let started = find(list, RunCondition::Started);
    let deciding = skipped.or(ended).or(started);
    let (in_progress, done) = match direction {
        StageChangeKind::Forward => (ClusterState::Updating, ClusterState::Updated),
        StageChangeKind::Removal => (ClusterState::Removing, ClusterState::Removed),
        StageChangeKind::Back => (ClusterState::GoingBack, ClusterState::Back),
    };
    let state = match (skipped, ended.map(conditions::status), started) {
        (Some(_), ..) => ClusterState::Skipped,
        (_, Some(Status::False), _) => ClusterState::Failed,
        (_, Some(_), _) => done,
        (_, None, Some(_)) => in_progress,
        (_, None, None) => ClusterState::Pending,
    };
    Cluster {
        name: cluster.cluster_name.clone(),
        state,
        since: deciding.map(|c| c.last_transition_time.clone()),
        reason: deciding.map(|c| c.reason.clone()).unwrap_or_default(),
        message: deciding.map(|c| c.message.clone()).unwrap_or_default(),
    }
}

fn task_views(stage: &StageStatus, status: &UpdateRunStatus) -> Vec<Task> {
    let before = stage.before_stage_task_status.iter().flatten();
    let after = stage.after_stage_task_status.iter().flatten();
    let before = before.map(|task| task_view("before", task, stage, status));
    let after = after.map(|task| task_view("after", task, stage, status));
    before.chain(after).collect()
}

fn task_view(
    when: &'static str,
    task: &TaskStatus,
    stage: &StageStatus,
    status: &UpdateRunStatus,
) -> Task {
    let list = &task.conditions;
    let done = find_true_condition(list, RunCondition::ApprovalRequestApproved)
        .or_else(|| find_true_condition(list, RunCondition::WaitTimeElapsed))
        .or_else(|| find_true_condition(list, RunCondition::Skipped));
    let asked = find_true_condition(list, RunCondition::ApprovalRequestCreated).is_some();
    let wait_time = (task.type_ == TaskType::TimedWait)
        .then(|| wait_time(&stage.stage_name, status))
        .flatten();
    let has_failed = status_of(&stage.conditions, RunCondition::Succeeded) == Some(Status::False);
    let until = match (&wait_time, done) {
        (Some(length), None) if !has_failed => wait_end_time(stage, length),
        _ => None,
    };
    let state = match done {
        Some(it) if it.type_ == RunCondition::Skipped.as_str() => TaskState::Skipped,
        Some(_) => TaskState::Done,
        None if has_failed => TaskState::Pending,
        None if asked || until.is_some() => TaskState::Waiting,
        None => TaskState::Pending,
    };
    Task {
        when,
        type_: task.type_,
        state,
        approval_request: task.approval_request_name.clone(),
        until,
        wait_time,
        message: done.map(|c| c.message.clone()).unwrap_or_default(),
    }
}

/// The duration of the timed wait after a stage, from the strategy.
fn wait_time(stage: &str, status: &UpdateRunStatus) -> Option<String> {
    let stages = &status.strategy_snapshot.as_ref()?.stages;
    let config = stages.iter().find(|config| config.name == stage)?;
    let mut tasks = config.after_stage_tasks.iter().flatten();
    let wait = tasks.find(|task| task.type_ == TaskType::TimedWait)?;
    wait.wait_time.clone()
}

/// When a timed wait ends. It begins when the last cluster of the stage is done.
fn wait_end_time(stage: &StageStatus, length: &str) -> Option<Time> {
    let finished = |cluster: &ClusterStatus| -> Option<Timestamp> {
        let list = &cluster.conditions;
        let ends = [RunCondition::Succeeded, RunCondition::Skipped];
        ends.into_iter()
            .filter_map(|type_| find(list, type_))
            .map(|condition| condition.last_transition_time.0)
            .max()
    };
    let each: Option<Vec<Timestamp>> = stage.clusters.iter().map(finished).collect();
    let last = each?.into_iter().max()?;
    last.checked_add(duration::parse(length)?).ok().map(Time)
}

/// The stage name and request name of each pending approval.
pub fn pending_approvals(view: &View) -> Vec<(&str, &str)> {
    let mut all = Vec::new();
    for stage in &view.stages {
        for task in &stage.tasks {
            if let (TaskType::Approval, TaskState::Waiting, Some(request)) =
                (task.type_, task.state, &task.approval_request)
            {
                all.push((stage.name.as_str(), request.as_str()));
            }
        }
    }
    all
}
