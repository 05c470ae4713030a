//! Approves, stops, resumes and rolls back, with the same code as the commands.
//!
//! A confirmation page carries a digest of its question. The action runs only if the question is still the same, so
//! a page that stayed open can't approve another stage or roll back to another version.

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::run::RunState;
use windlass_api::scoped::UpdateRun;
use windlass_client::{Failure, checks, rollback, runs};
use windlass_cluster::Writer;
use windlass_plan::owner::placement_of_run;
use windlass_views::run::step::{self, Step};
use windlass_views::run::view;

use crate::model::run::Confirmation;
use crate::route::RunControlAction;

/// A user action that is possible in the run's current state.
pub struct PreparedAction {
    pub question: Confirmation,
    run: UpdateRun,
    write: ActionWrite,
}

enum ActionWrite {
    Approval(String),
    State(RunState),
    Create(Box<UpdateRun>),
}

/// Reads the run, and finds out what the action would do.
pub async fn prepare(
    hub: &Writer,
    key: &ObjectKey,
    action: RunControlAction,
) -> Result<PreparedAction, Failure> {
    let run = runs::read(hub, key).await?;
    let state = |step: Step| step.into_state().map(ActionWrite::State);
    let (question, write) = match action {
        RunControlAction::Approve(request) => {
            // The right to approve doesn't depend on the right to read checks.
            let checks = checks::list(hub.client(), &run).await.unwrap_or_default();
            let question = Confirmation::approve(&run, &view::with_checks(&run, &checks), &request);
            let late = || format!("{key} does not wait for approval request {request}");
            (question.ok_or_else(late)?, ActionWrite::Approval(request))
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
            let request = rollback::Request::new(placement_of_run(&run));
            let plan = rollback::plan(hub, &request).await?.map_err(|same| {
                format!("{} already rolls back to version {}", same.name, same.index)
            })?;
            (
                Confirmation::rollback(&run, &plan),
                ActionWrite::Create(Box::new(plan.run)),
            )
        }
    };
    Ok(PreparedAction {
        question,
        run,
        write,
    })
}

impl PreparedAction {
    /// Performs the action, and returns the update run that shows its result.
    pub async fn execute(self, hub: &Writer, confirmed: &str) -> Result<ObjectKey, Failure> {
        if self.question.digest() != confirmed {
            return Err(format!(
                "{} has changed since you were asked; check it and try again",
                self.run.name_any()
            )
            .into());
        }
        match &self.write {
            ActionWrite::Approval(request) => {
                runs::approve_request(hub, &self.run, request, "the dashboard").await?;
            }
            ActionWrite::State(state) => runs::set_state(hub, &self.run, *state).await?,
            ActionWrite::Create(new) => {
                rollback::create(hub, new).await?;
                return Ok(ObjectKey::of(&**new));
            }
        }
        Ok(ObjectKey::of(&self.run))
    }
}
