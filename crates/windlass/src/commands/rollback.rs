//! `windlass rollback`: brings back an earlier version, with an update run or in a paused rolling update.

use kube::ResourceExt;
use windlass_api::class::{GateCondition, class_of};
use windlass_api::conditions::Status;
use windlass_api::registry::{condition_types, keys};
use windlass_api::run::TaskType;
use windlass_api::scoped::{Placement, UpdateRun};
use windlass_api::{ObjectKey, text};
use windlass_cluster::Writer;
use windlass_frontend::rollback::{
    Request, Rollback, UnderWay, create, find_version, plan, rolling, version_notes,
};
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, decisions, runs};
use windlass_status::conditions;
use windlass_status::runs::find_custom_condition;
use windlass_views::run::state::{Phase, TaskState};
use windlass_views::run::{has_ended, is_under_way, view};
use windlass_views::table::line;

use crate::flags::placement::{PlacementRefArgs, UNCONFIRMED};
use crate::ready::rollback::RollbackWaitFlags;

const FIELD_MANAGER: &str = "windlass-rollback";
/// How many clusters or stages a message names.
const NAMED: usize = 3;

#[derive(clap::Args)]
pub(crate) struct RollbackArgs {
    #[command(flatten)]
    of: PlacementRefArgs,
    /// The version to go back to, by number or commit. Default: that of a rollback in progress, or else the version that the
    /// clusters ran before, also if only overrides have changed since. Without this flag, a cluster that has an even
    /// earlier version keeps it.
    #[arg(long, value_name = "VERSION")]
    to: Option<String>,
    /// Update strategy, which defines the stages. Default: the strategy of the placement's newest run.
    #[arg(long)]
    strategy: Option<String>,
    /// Apply the current overrides to the earlier version. Default: the overrides that the clusters ran with it.
    #[arg(long)]
    current_overrides: bool,
    /// Skip the waiting times and approvals of the stages, also of a rollback in progress. This needs the right to
    /// approve.
    #[arg(long)]
    now: bool,
    /// Why the placement goes back. Its log shows this.
    #[arg(long)]
    reason: Option<String>,
    #[command(flatten)]
    patience: RollbackWaitFlags,
}

pub(crate) async fn run(mut args: RollbackArgs) -> Result<(), Failure> {
    let (hub, placement) = args.of.read(FIELD_MANAGER).await?;
    start(&hub, &placement, &args).await?;
    if args.patience.wait {
        print_line(
            &args
                .patience
                .wait_until_back(hub.client(), &ObjectKey::of(&placement))
                .await?,
        );
    }
    Ok(())
}

async fn start(hub: &Writer, placement: &Placement, args: &RollbackArgs) -> Result<(), Failure> {
    let (key, flags) = (ObjectKey::of(placement), args.of.at.suggested_flags());
    let app = args.of.word();
    let request = Request {
        placement: key.clone(),
        to: match &args.to {
            Some(name) => Some(find_version(hub, &key, name).await?),
            None => None,
        },
        strategy: args.strategy.clone(),
        current_overrides: args.current_overrides,
    };
    if !placement.uses_runs() {
        if args.now {
            print_line(
                "A rolling update has no waiting times or approvals to skip; its maxUnavailable still applies",
            );
        }
        roll_back_rolling_update(hub, placement, &request, args.reason.as_deref(), &flags).await?;
        if !args.patience.wait {
            print_line(&format!(
                "To follow it: windlass status {app} --watch{flags}"
            ));
        }
        return Ok(());
    }
    if args.now {
        decisions::require_approver(hub, &key.namespace).await?;
    }
    let name = match plan(hub, &request).await? {
        Ok(mut rollback) => {
            rollback
                .run
                .annotations_mut()
                .extend(args.now.then(|| (keys::NOW.to_owned(), "true".to_owned())));
            let reason = args.reason.clone();
            let reason = reason.map(|it| (keys::REQUESTED_REASON.to_owned(), it));
            rollback.run.annotations_mut().extend(reason);
            create_run(hub, &key, rollback).await?
        }
        Err(UnderWay { name, index, .. }) => {
            print_line(&format!(
                "{name} already goes back to version {index}, and keeps its strategy; for another version, add --to"
            ));
            name
        }
    };
    let run = ObjectKey::namespaced(&key.namespace, &name);
    if args.now {
        decisions::expedite_rollback(hub, &run).await?;
        print_line("It skips all waiting times and approvals");
    }
    report_start(hub, placement, &run, args).await;
    if !args.patience.wait {
        print_line(&format!("To follow it: windlass run watch {app}{flags}"));
    }
    Ok(())
}

/// Creates the run, and returns its name.
async fn create_run(
    hub: &Writer,
    placement: &ObjectKey,
    rollback: Rollback,
) -> Result<String, Failure> {
    let Rollback { run, to, .. } = rollback;
    if let Some(warning) = rollback.warning {
        print_line(&warning);
    }
    create(hub, &run).await?;
    for other in rollback.ends {
        print_line(&format!(
            "{other} is in progress; it ends, because the rollback takes over"
        ));
    }
    let name = run.name_any();
    let way = describe_way(&rollback.from, to, &rollback.clusters);
    print_line(&format!(
        "{} {name} rolls placement {placement} back {way}, with strategy {}",
        run.kind_text(),
        run.spec.staged_rollout_strategy_name,
    ));
    print_version_names(hub, placement, &[&rollback.from[..], &[to]].concat()).await;
    Ok(name)
}

/// `from version 4 to 3 on member-7`.
fn describe_way(from: &[u64], to: u64, clusters: &[String]) -> String {
    match clusters {
        [] => format!("to the overrides and settings that version {to} had before"),
        _ => format!(
            "from version {} to {to} on {}",
            text::list(from),
            text::some_of(clusters, NAMED)
        ),
    }
}

async fn print_version_names(hub: &Writer, placement: &ObjectKey, indexes: &[u64]) {
    for note in version_notes(hub, placement, indexes).await {
        print_line(&line(&note));
    }
}

/// Says what the run waits for, and whether the placement is paused. The hub decides both in the run's first step.
async fn report_start(hub: &Writer, placement: &Placement, run: &ObjectKey, args: &RollbackArgs) {
    let (app, flags) = (args.of.word(), &args.of.at.suggested_flags());
    let may_pause = class_of(placement).is_some();
    let was_paused = decisions::is_paused(placement);
    let has_begun = async || {
        let run = runs::read(hub, run).await.ok()?;
        (has_ended(&run) || is_under_way(&run) && view::of(&run).state != Phase::Starting)
            .then_some(run)
    };
    let begun = decisions::poll_for_confirmation(has_begun).await;
    let gated = begun.as_ref().and_then(|it| gated_run_message(it, flags));
    if let Some(tasks) = begun.filter(|_| !args.now).and_then(|it| open_tasks(&it)) {
        // A run with gates may give a cluster a later version, and then skips nothing.
        print_line(&match gated {
            Some(_) => format!("It waits for {tasks}"),
            None => {
                format!("It waits for {tasks}. To skip that: windlass rollback {app} --now{flags}")
            }
        });
    }
    if let Some(message) = gated {
        print_line(&message);
        if was_paused {
            print_line(&format!(
                "Such content also waits for an earlier pause. To end that: windlass resume {}{flags}",
                placement.name_any()
            ));
        }
    }
    let key = ObjectKey::of(placement);
    let now = decisions::wait_for_placement(hub, &key, |_| true).await;
    if may_pause && now.is_some_and(|it| decisions::is_paused(&it)) {
        print_line(&paused_message(&key, flags));
    }
}

/// The approvals and waiting times that are still ahead of a run, in words.
fn open_tasks(run: &UpdateRun) -> Option<String> {
    let view = Some(view::of(run)).filter(|it| !it.is_over())?;
    let describe = |type_: TaskType, what: &str| {
        let stages = view.stages.iter().filter(|stage| {
            let mut own = stage.tasks.iter().filter(|it| it.type_ == type_);
            own.any(|it| matches!(it.state, TaskState::Pending | TaskState::Waiting))
        });
        let names = Vec::from_iter(stages.map(|it| &it.name));
        let noun = text::agree(names.len(), "stage", "stages");
        (!names.is_empty()).then(|| format!("{what} of {noun} {}", text::some_of(&names, NAMED)))
    };
    let all = [
        describe(TaskType::Approval, "the approval"),
        describe(TaskType::TimedWait, "the waiting time"),
    ];
    let all = Vec::from_iter(all.into_iter().flatten());
    (!all.is_empty()).then(|| all.join(", and for "))
}

fn gated_run_message(run: &UpdateRun, flags: &str) -> Option<String> {
    let why = find_custom_condition(run.status.as_ref()?, condition_types::GATES_APPLY)?;
    Some(format!(
        "{}. The run waits for them. To pass a closed window: windlass run skip {} --windows{flags}",
        why.message,
        run.name_any()
    ))
}

/// Names a closed gate of a rolling update.
fn closed_gate_message(placement: &Placement, flags: &str) -> Option<String> {
    let all = placement.status.as_ref()?.conditions.as_deref()?;
    let gates = [
        GateCondition::ClassReady,
        GateCondition::WindowOpen,
        GateCondition::DependenciesReady,
    ];
    let mut found = gates
        .iter()
        .filter_map(|it| conditions::find(all, it.as_str()));
    let closed = found.find(|it| conditions::status(it) == Status::False)?;
    Some(format!(
        "Clusters that have never run this version with these overrides wait for their gates. {}. To pass a closed \
         window: windlass run skip {} --windows{flags}",
        closed.message,
        placement.name_any()
    ))
}

fn paused_message(placement: &ObjectKey, flags: &str) -> String {
    format!(
        "The placement is paused, because the next version may have the same fault. After you have fixed or reverted \
         it: windlass resume {}{flags}",
        placement.name
    )
}

async fn roll_back_rolling_update(
    hub: &Writer,
    placement: &Placement,
    request: &Request,
    why: Option<&str>,
    flags: &str,
) -> Result<(), Failure> {
    let key = &request.placement;
    let rolling = rolling::plan(hub, placement, request).await?;
    let to = rolling.target.index;
    if rolling.is_under_way {
        print_line(&format!(
            "placement {key} already goes back to version {to}; to go further, name a version with --to"
        ));
        if let Some(message) = closed_gate_message(placement, flags) {
            print_line(&message);
        }
        return Ok(());
    }
    decisions::roll_back(hub, placement, &rolling.target, why.unwrap_or_default()).await?;
    let way = describe_way(&rolling.from, to, &rolling.clusters);
    let confirmed = decisions::confirm_pause(hub, key, true).await;
    print_line(&format!("placement {key} rolls back {way}"));
    print_version_names(hub, key, &[&rolling.from[..], &[to]].concat()).await;
    print_line(&paused_message(key, flags));
    if let Some(message) = confirmed
        .as_ref()
        .and_then(|it| closed_gate_message(it, flags))
    {
        print_line(&message);
    }
    if confirmed.is_none() {
        print_line(UNCONFIRMED);
    }
    Ok(())
}
