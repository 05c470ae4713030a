//! Initializes a run, which determines its stages, clusters and overrides.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::placement::{ApplyStrategy, NamespacedName};
use windlass_api::run::{
    ClusterStatus, DELETION_STAGE, RunState, StageConfig, StageStatus, StageTask, TaskStatus,
    TaskType, UpdateRunStatus, UpdateStrategySpec,
};
use windlass_api::scoped::UpdateRun;
use windlass_api::text;
use windlass_scheduler::selector::Selector;
use windlass_status::duration;

use super::room;
use super::stage::concurrency_limit;
use super::stamp::ConditionStamp;
use super::tasks::request_name;
use super::view::{Member, RunBinding, has_no_version};

/// Maximum number of clusters that a message names.
const NAMED: usize = 10;
/// Everything that determines the stages of a run.
#[derive(Clone, Copy)]
pub struct InitView<'a> {
    /// The update run to initialize.
    pub run: &'a UpdateRun,
    /// Why the placement can't have runs, if it can't.
    pub unfit: Option<&'a str>,
    /// What the run must wait for before it can be initialized, if anything.
    pub waits: Option<&'a str>,
    /// The strategy; none if it does not exist.
    pub strategy: Option<&'a UpdateStrategySpec>,
    /// The apply strategy of the placement.
    pub apply_strategy: &'a ApplyStrategy,
    /// Index of the latest policy snapshot.
    pub policy_index: &'a str,
    /// Why the policy is not fulfilled, if it is not.
    pub unfulfilled: Option<&'a str>,
    /// The resource snapshot that is rolled out.
    pub snapshot: Snapshot<'a>,
    /// The member clusters.
    pub members: &'a [Member<'a>],
    /// The clusters that the placement selects.
    pub selected: &'a BTreeSet<&'a str>,
    /// The bindings of the placement.
    pub bindings: &'a [RunBinding<'a>],
    /// Override snapshots for a cluster.
    pub overrides: &'a dyn Fn(&str) -> Overrides,
}

/// ClusterResourceOverride snapshots, and ResourceOverride snapshots.
pub(crate) type Overrides = (Option<Vec<String>>, Option<Vec<NamespacedName>>);

/// The resource snapshot that a run should roll out.
#[derive(Clone, Copy, Debug)]
pub enum Snapshot<'a> {
    /// The snapshot with that index.
    Found(u64),
    /// The requested snapshot does not exist. Contains the indexes that do.
    Missing(&'a [u64]),
}

/// The result of initializing a run.
#[derive(Clone, Debug, PartialEq)]
pub enum Init {
    /// The status to write, whether the initialization succeeded or failed.
    Status(Box<UpdateRunStatus>),
    /// The run must wait for a prerequisite, and the status says so.
    Waits(Box<UpdateRunStatus>),
}

impl Init {
    /// The status to write.
    #[must_use]
    pub fn into_status(self) -> UpdateRunStatus {
        match self {
            Self::Status(status) | Self::Waits(status) => *status,
        }
    }
}

/// The status of a run that can't be initialized, for that reason.
#[must_use]
pub fn refuse(run: &UpdateRun, why: &str, now: Timestamp) -> UpdateRunStatus {
    let reason = RunReason::UpdateRunInitializedFailed;
    with_initialized_condition(run, Status::False, reason, why, now)
}

/// The status of a run that must wait before it can be initialized, for that reason.
#[must_use]
pub fn wait(run: &UpdateRun, why: &str, now: Timestamp) -> UpdateRunStatus {
    let reason = RunReason::UpdateRunInitializing;
    with_initialized_condition(run, Status::Unknown, reason, why, now)
}

/// Initializes a run. If its author must fix something, the run fails, as in KubeFleet. If something will exist in a
/// moment, the run waits.
#[must_use]
pub fn init(view: &InitView<'_>, now: Timestamp) -> Init {
    if let Some(why) = view.unfit {
        return Init::Status(Box::new(refuse(view.run, why, now)));
    }
    if let Some(waits) = view.waits {
        return Init::Waits(Box::new(wait(view.run, waits, now)));
    }
    match initial_status(view) {
        Err(why) => Init::Status(Box::new(refuse(view.run, &why, now))),
        Ok(status) => {
            let clusters = status.policy_observed_cluster_count.unwrap_or_default();
            // The message stays after the start, so it must remain true.
            let start = match view.run.spec.state.unwrap_or_default() {
                RunState::Run => "",
                _ => "; the run starts when its state is Run",
            };
            let message = format!(
                "{} in {}{start}",
                text::count(clusters, "cluster"),
                text::count(status.stages_status.iter().flatten().count(), "stage")
            );
            let reason = RunReason::UpdateRunInitializedSuccessfully;
            let UpdateRunStatus { conditions, .. } =
                with_initialized_condition(view.run, Status::True, reason, &message, now);
            Init::Status(Box::new(UpdateRunStatus {
                conditions,
                ..status
            }))
        }
    }
}

/// The stored status of a run with a new condition Initialized.
fn with_initialized_condition(
    run: &UpdateRun,
    how: Status,
    reason: RunReason,
    message: &str,
    now: Timestamp,
) -> UpdateRunStatus {
    let mut status = run.status.clone().unwrap_or_default();
    let list = &mut status.conditions;
    ConditionStamp::of(run, now).set(list, RunCondition::Initialized, how, reason, message);
    status
}

fn initial_status(view: &InitView<'_>) -> Result<UpdateRunStatus, String> {
    let run = view.run.metadata.name.as_deref().unwrap_or_default();
    if let Some(why) = view.unfulfilled {
        return Err(format!(
            "the placement's policy is not fulfilled ({why}); start another run when it is"
        ));
    }
    let strategy = view.strategy.ok_or_else(|| {
        format!(
            "strategy {} does not exist; create it, then start another run",
            view.run.spec.staged_rollout_strategy_name
        )
    })?;
    validate_strategy(strategy)?;
    let removed = clusters_to_remove(view);
    if view.selected.is_empty() && removed.is_empty() {
        return Err("the placement has no cluster".to_owned());
    }
    let index = match view.snapshot {
        Snapshot::Found(index) => index,
        Snapshot::Missing(known) => return Err(missing_snapshot_message(view.run, known)),
    };
    let assigned = assign_clusters_to_stages(strategy, view.members, view.selected)?;
    let stages: Vec<StageStatus> = strategy
        .stages
        .iter()
        .zip(&assigned)
        .map(|(config, clusters)| initial_stage_status(view, run, config, clusters))
        .collect();
    let status = UpdateRunStatus {
        policy_snapshot_index_used: Some(view.policy_index.to_owned()),
        policy_observed_cluster_count: i64::try_from(view.selected.len()).ok(),
        resource_snapshot_index_used: Some(index.to_string()),
        applied_strategy: Some(view.apply_strategy.clone()),
        strategy_snapshot: Some(strategy.clone()),
        stages_status: Some(stages),
        deletion_stage_status: Some(StageStatus {
            stage_name: DELETION_STAGE.to_owned(),
            clusters: removed.into_iter().map(new_cluster_status).collect(),
            ..StageStatus::default()
        }),
        ..UpdateRunStatus::default()
    };
    let bindings = view.bindings.iter();
    let has = bindings.map(|binding| (binding.spec.target_cluster.as_str(), binding.spec));
    if room::fits_in_one_object(view.run, &status, &has.collect()) {
        return Ok(status);
    }
    Err(format!(
        "{} clusters are too many for one run, because its status must fit into one object; split the placement",
        view.selected.len()
    ))
}

fn new_cluster_status(cluster: &str) -> ClusterStatus {
    ClusterStatus {
        cluster_name: cluster.to_owned(),
        ..ClusterStatus::default()
    }
}

/// Clusters that still have resources that are no longer placed there, by name. Right after a change of the policy,
/// their bindings do not show that yet.
fn clusters_to_remove<'a>(view: &InitView<'a>) -> BTreeSet<&'a str> {
    let members: BTreeSet<&str> = view.members.iter().map(|member| member.name).collect();
    let unwanted = view.bindings.iter().filter(|binding| {
        let cluster = binding.spec.target_cluster.as_str();
        !binding.deleting
            && !has_no_version(binding.spec)
            && members.contains(cluster)
            && !view.selected.contains(cluster)
    });
    unwanted
        .map(|binding| binding.spec.target_cluster.as_str())
        .collect()
}

fn missing_snapshot_message(run: &UpdateRun, known: &[u64]) -> String {
    match run.spec.resource_snapshot_index.as_deref() {
        None | Some("") => "the placement has no version yet".to_owned(),
        Some(text) if text.parse::<u64>().is_err() => {
            format!("resourceSnapshotIndex {text:?} is not a whole number of 0 or more")
        }
        Some(text) if known.is_empty() => {
            format!("there is no complete version {text}, nor any other")
        }
        Some(text) => {
            let known: Vec<String> = known.iter().map(u64::to_string).collect();
            format!(
                "there is no complete version {text}; available: {}",
                known.join(", ")
            )
        }
    }
}

fn initial_stage_status(
    view: &InitView<'_>,
    run: &str,
    config: &StageConfig,
    clusters: &[&str],
) -> StageStatus {
    let clusters = clusters.iter().map(|name| {
        let (cluster, namespaced) = (view.overrides)(name);
        ClusterStatus {
            cluster_resource_override_snapshots: cluster,
            resource_override_snapshots: namespaced,
            ..new_cluster_status(name)
        }
    });
    let tasks = |tasks: &Option<Vec<StageTask>>, before| {
        let tasks = tasks.as_ref().filter(|tasks| !tasks.is_empty())?;
        let status = |task: &StageTask| TaskStatus {
            type_: task.type_,
            approval_request_name: (task.type_ == TaskType::Approval)
                .then(|| request_name(run, &config.name, before)),
            conditions: None,
        };
        Some(tasks.iter().map(status).collect())
    };
    StageStatus {
        stage_name: config.name.clone(),
        clusters: clusters.collect(),
        before_stage_task_status: tasks(&config.before_stage_tasks, true),
        after_stage_task_status: tasks(&config.after_stage_tasks, false),
        ..StageStatus::default()
    }
}

/// Validates a strategy, and returns its first error.
fn validate_strategy(strategy: &UpdateStrategySpec) -> Result<(), String> {
    let mut names = BTreeSet::new();
    for stage in &strategy.stages {
        let at = |what: String| format!("stage {}: {what}", stage.name);
        if !names.insert(&stage.name) {
            return Err(at("another stage has the same name".to_owned()));
        }
        if concurrency_limit(stage, 100).is_none() {
            return Err(at(
                "maxConcurrency is neither a number nor a percentage".to_owned()
            ));
        }
        let mut types = BTreeSet::new();
        for task in stage.after_stage_tasks.iter().flatten() {
            if !types.insert(task.type_) {
                return Err(at("afterStageTasks contains a type twice".to_owned()));
            }
            let wait = task.wait_time.as_deref().and_then(duration::parse);
            if task.type_ == TaskType::TimedWait && wait.unwrap_or_default().is_zero() {
                return Err(at("a TimedWait needs a waitTime of more than 0".to_owned()));
            }
        }
        let before = stage.before_stage_tasks.as_deref().unwrap_or_default();
        if before.len() > 1 || before.iter().any(|task| task.type_ != TaskType::Approval) {
            return Err(at(
                "beforeStageTasks can contain only one task, of type Approval".to_owned(),
            ));
        }
    }
    Ok(())
}

/// The selected clusters of each stage, in the order in which they are updated.
///
/// # Errors
/// An invalid selector, a cluster in two stages or in none, or a label that is not a whole number.
pub(super) fn assign_clusters_to_stages<'a>(
    strategy: &UpdateStrategySpec,
    members: &[Member<'a>],
    selected: &BTreeSet<&str>,
) -> Result<Vec<Vec<&'a str>>, String> {
    let chosen: Vec<&Member<'a>> = members
        .iter()
        .filter(|member| selected.contains(member.name))
        .collect();
    let mut stage_of: BTreeMap<&str, &str> = BTreeMap::new();
    let mut stages = Vec::with_capacity(strategy.stages.len());
    for stage in &strategy.stages {
        let mut clusters: Vec<(i64, &'a str)> = Vec::new();
        if let Some(selector) = &stage.label_selector {
            let selector = Selector::new(selector)
                .map_err(|error| format!("stage {}: labelSelector: {error}", stage.name))?;
            for member in chosen
                .iter()
                .filter(|member| selector.matches(member.labels))
            {
                if let Some(other) = stage_of.insert(member.name, &stage.name) {
                    return Err(format!(
                        "cluster {} is in two stages, {other} and {}",
                        member.name, stage.name
                    ));
                }
                clusters.push((sorting_label_value(stage, member)?, member.name));
            }
        }
        clusters.sort_unstable();
        stages.push(clusters.into_iter().map(|(_, name)| name).collect());
    }
    let unplaced: Vec<&str> = selected
        .iter()
        .copied()
        .filter(|name| !stage_of.contains_key(name))
        .collect();

    if unplaced.is_empty() {
        return Ok(stages);
    }
    let count = unplaced.len();

    Err(format!(
        "{} of the placement {} in no stage: {}",
        text::count(count, "cluster"),
        text::agree(count, "is", "are"),
        text::some_of(unplaced, NAMED)
    ))
}

/// The position of a cluster according to the sorting label.
fn sorting_label_value(stage: &StageConfig, member: &Member<'_>) -> Result<i64, String> {
    let Some(key) = stage
        .sorting_label_key
        .as_deref()
        .filter(|key| !key.is_empty())
    else {
        return Ok(0);
    };
    let value = member.labels.get(key).map(String::as_str);
    value.and_then(|text| text.parse().ok()).ok_or_else(|| {
        let found = value.map_or("has none".to_owned(), |text| format!("has {text:?}"));
        format!(
            "stage {}: label {key} of cluster {} must be a whole number, but the cluster {found}",
            stage.name, member.name
        )
    })
}
