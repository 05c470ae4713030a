//! Approves, stops, pauses, resumes and rolls back, with the same code as the commands.
//!
//! A confirmation page carries a digest of its question. The action runs only if the question is still the same, so
//! a page that stayed open can't approve another stage or roll back from or to another version.

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::decisions::{ApprovalTool, RollbackRequest};
use windlass_api::registry::keys;
use windlass_api::run::RunState;
use windlass_api::scoped::{Placement, UpdateRun};
use windlass_cluster::Writer;
use windlass_frontend::rollback::{self, NeedsIndex, Rollback, rolling};
use windlass_frontend::{Failure, checks, decisions, runs};
use windlass_plan::owner::placement_of_run;
use windlass_plan::planner::rollback::is_version_running;
use windlass_status::decisions::paused_condition;
use windlass_views::run::step::{self, Step};
use windlass_views::run::view;

use crate::model::decisions as prompts;
use crate::model::run::Confirmation;
use crate::route::{DashboardPage, PageRoute, PlacementAction, RunControlAction, Tab};

/// A user action that is possible in the object's current state.
pub(crate) struct PreparedAction {
    pub question: Confirmation,
    subject: ObjectKey,
    write: ActionWrite,
}

enum ActionWrite {
    Run(Box<UpdateRun>, RunWrite),
    Placement(Box<Placement>, PlacementWrite),
    Create(Box<UpdateRun>),
}

enum RunWrite {
    Approval(String),
    State(RunState),
}

enum PlacementWrite {
    Pause,
    RollBack(RollbackRequest),
    Resume,
}

/// Reads the run or placement of a confirmation page, and finds out what the action would do.
pub(crate) async fn prepare(hub: &Writer, route: &PageRoute) -> Result<PreparedAction, Failure> {
    let (subject, (mut question, write)) = match &route.page {
        DashboardPage::Confirm(name, action) => {
            let key = route.key(name);
            (key.clone(), prepare_for_run(hub, &key, action).await?)
        }
        DashboardPage::Decide(name, action) => {
            let key = route.key(name);
            (
                key.clone(),
                prepare_for_placement(hub, &key, *action).await?,
            )
        }
        _ => return Err("this page has no action".into()),
    };
    question
        .effects
        .extend(write.target_name(hub, &subject).await);
    Ok(PreparedAction {
        question,
        subject,
        write,
    })
}

async fn prepare_for_run(
    hub: &Writer,
    key: &ObjectKey,
    action: &RunControlAction,
) -> Result<(Confirmation, ActionWrite), Failure> {
    let run = runs::read(hub, key).await?;
    let state = |step: Step| step.into_state().map(RunWrite::State);
    let (question, write) = match action {
        RunControlAction::Approve(request) => {
            // The right to approve doesn't depend on the right to read checks or the placement.
            let checks = checks::list(hub.client(), &run).await.unwrap_or_default();
            let placement = rollback::read_placement(hub, &placement_of_run(&run))
                .await
                .ok();
            let view = view::with_checks(&run, &checks);
            let question = Confirmation::approve(&run, &view, placement.as_ref(), request);
            let late = || format!("{key} does not wait for approval request {request}");
            (
                question.ok_or_else(late)?,
                RunWrite::Approval(request.clone()),
            )
        }
        RunControlAction::Stop => (Confirmation::stop(&run), state(step::stopping(&run)?)?),
        RunControlAction::Resume => {
            let write = state(step::resuming(&run)?)?;
            (
                Confirmation::resume(&run, &runs::others(hub, &run).await),
                write,
            )
        }
        RunControlAction::Rollback => {
            let app = placement_of_run(&run);
            if !is_version_running(&rollback::read_placement(hub, &app).await?, &run) {
                return Err(format!(
                    "{app} has changed since you were asked: its clusters no longer run the version of {key}"
                )
                .into());
            }
            let plan = plan_rollback_run(hub, app).await?;
            let question = Confirmation::rollback(&run, &plan);
            return Ok((question, ActionWrite::Create(Box::new(plan.run))));
        }
    };
    Ok((question, ActionWrite::Run(Box::new(run), write)))
}

async fn plan_rollback_run(hub: &Writer, placement: ObjectKey) -> Result<Rollback, Failure> {
    let request = rollback::Request::new(placement);
    let plan = rollback::plan(hub, &request).await;
    let plan = plan.map_err(|it| with_rollback_command(it, &request.placement))?;
    plan.map_err(|same| {
        format!("{} already rolls back to version {}", same.name, same.index).into()
    })
}

/// Names the whole command in a refusal that recommends `--to`, because the dashboard has no such choice.
fn with_rollback_command(refusal: Failure, placement: &ObjectKey) -> Failure {
    match refusal.is::<NeedsIndex>() {
        true => format!(
            "{refusal}. To choose a version, add --to to this command: windlass rollback {placement}"
        )
        .into(),
        false => refusal,
    }
}

async fn prepare_for_placement(
    hub: &Writer,
    key: &ObjectKey,
    action: PlacementAction,
) -> Result<(Confirmation, ActionWrite), Failure> {
    let placement = rollback::read_placement(hub, key).await?;
    let is_paused = decisions::is_paused(&placement);
    let (question, write) = match action {
        PlacementAction::Rollback if placement.uses_runs() => {
            let plan = plan_rollback_run(hub, key.clone()).await?;
            let question = Confirmation::rollback(&placement, &plan);
            return Ok((question, ActionWrite::Create(Box::new(plan.run))));
        }
        PlacementAction::Rollback => {
            let plan = rolling::plan(hub, &placement, &rollback::Request::new(key.clone())).await;
            let plan = plan.map_err(|it| with_rollback_command(it, key))?;
            if plan.is_under_way {
                return Err(
                    format!("{key} already rolls back to version {}", plan.target.index).into(),
                );
            }
            (
                prompts::roll_back(&placement, &plan),
                PlacementWrite::RollBack(plan.target),
            )
        }
        // A second pause would end a rollback, and replace the first one's reason.
        PlacementAction::Pause if is_paused => {
            return Err(format!("{key} is already paused").into());
        }
        PlacementAction::Pause => (prompts::pause(&placement), PlacementWrite::Pause),
        // If a tool has just replaced the placement, only its status shows the pause.
        PlacementAction::Resume if !is_paused && paused_condition(&placement).is_none() => {
            return Err(format!("{key} is not paused").into());
        }
        PlacementAction::Resume => (prompts::resume(&placement), PlacementWrite::Resume),
    };
    Ok((question, ActionWrite::Placement(Box::new(placement), write)))
}

impl PreparedAction {
    /// Performs the action, and returns the page that shows its result. `reason` is for the log, and may be empty.
    pub(crate) async fn execute(
        self,
        hub: &Writer,
        confirmed: &str,
        reason: &str,
    ) -> Result<PageRoute, Failure> {
        let key = &self.subject;
        if self.question.digest() != confirmed {
            let name = &key.name;
            return Err(
                format!("{name} has changed since you were asked; check it and try again").into(),
            );
        }
        match &self.write {
            ActionWrite::Run(run, RunWrite::Approval(request)) => {
                runs::approve_request(hub, run, request, ApprovalTool::Dashboard).await?;
            }
            ActionWrite::Run(run, RunWrite::State(state)) => {
                runs::set_state(hub, run, *state).await?;
            }
            ActionWrite::Create(new) => {
                let mut run = new.clone();
                if !reason.is_empty() {
                    run.annotations_mut()
                        .insert(keys::REQUESTED_REASON.to_owned(), reason.to_owned());
                }
                rollback::create(hub, &run).await?;
                return Ok(PageRoute::run(&ObjectKey::of(&**new)));
            }
            ActionWrite::Placement(placement, write) => {
                write.send(hub, placement, reason).await?;
                return Ok(PageRoute::placement(key, Tab::Clusters));
            }
        }
        Ok(PageRoute::run(key))
    }
}

impl ActionWrite {
    /// Names the version that a rollback goes to.
    async fn target_name(&self, hub: &Writer, subject: &ObjectKey) -> Vec<String> {
        let (placement, index) = match self {
            Self::Create(run) => {
                let index = run.spec.resource_snapshot_index.as_ref();
                (placement_of_run(run), index.and_then(|it| it.parse().ok()))
            }
            Self::Placement(_, PlacementWrite::RollBack(target)) => {
                (subject.clone(), Some(target.index))
            }
            _ => return Vec::new(),
        };
        rollback::version_notes(hub, &placement, index.as_slice()).await
    }
}

impl PlacementWrite {
    async fn send(&self, hub: &Writer, placement: &Placement, reason: &str) -> Result<(), Failure> {
        match self {
            Self::Pause => decisions::pause(hub, placement, reason, None).await?,
            Self::RollBack(target) => decisions::roll_back(hub, placement, target, reason).await?,
            Self::Resume => decisions::resume(hub, placement, reason).await?,
        }
        // The placement's page warns if no hub is running, so an unconfirmed decision needs no message.
        let is_paused = !matches!(self, Self::Resume);
        decisions::confirm_pause(hub, &ObjectKey::of(placement), is_paused).await;
        Ok(())
    }
}
