//! Update runs of a placement: reads what their next steps depend on, and writes these steps in an order of which each
//! prefix is a valid state. Each binding is written once, together with the other changes of the reconcile.

use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::names::master_snapshot;
use windlass_api::run::UpdateRunStatus;
use windlass_api::scoped::{UpdateRun, UpdateStrategy};
use windlass_api::{ObjectKey, finalizers, labels};
use windlass_cluster::{ApiError, clock};
use windlass_plan::overrides::resolved::Resolved;
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::planner::output::{RunStep, sooner};
use windlass_plan::planner::runs::overrides_for;
use windlass_plan::planner::runs::{ended, grace, named_index, request, with_labels};
use windlass_rollout::run::{available_since, is_initialized};
use windlass_status::conditions::NewCondition;

use super::actor::{Actor, duration_until};
use super::state::PlacementReconcileState;
use crate::caches::runs::fetch_strategy;
use crate::queues::CheckQueueKey;

impl Actor {
    /// Reads the inputs of new update runs. If a read fails, that run takes no step, and the others continue.
    pub(super) async fn read_new_runs(&self, state: &mut PlacementReconcileState) {
        let mut runs = std::mem::take(&mut state.observed.runs);
        for open in runs.iter_mut().filter(|open| !is_initialized(&open.run)) {
            match self.read_run_inputs(&state.observed, &open.run).await {
                Ok(read) => (open.strategy, open.overrides) = read,
                Err(error) => {
                    open.is_stuck = true;
                    state.record_failure("can't read what an update run needs", error);
                }
            }
        }
        state.observed.runs = runs;
    }

    /// Reads the strategy of a new run, and the effect of overrides on the snapshot that it names.
    async fn read_run_inputs(
        &self,
        observed: &ObservedState,
        run: &UpdateRun,
    ) -> Result<(Option<UpdateStrategy>, Option<Resolved>), ApiError> {
        let strategy = fetch_strategy(self.writer.client(), &observed.placement, run).await?;
        let index = named_index(run).and_then(|index| index.parse().ok());
        let index = index.filter(|index| observed.groups.complete().contains(index));
        let overrides = match index {
            Some(index) => {
                let name = master_snapshot(&observed.key().name, index);
                let current = self.resolve_overrides(observed, None, Some(&name)).await?;
                let runs = self.world.runs.of(&observed.key());
                let runs = Vec::from_iter(runs.iter().map(|run| &**run));
                let find = |key: &ObjectKey| self.world.overrides.version(key);
                Some(overrides_for(observed, run, &runs, current, &find))
            }
            None => None,
        };
        Ok((strategy, overrides))
    }

    /// Updates the runs with what this reconcile has written.
    pub(super) fn refresh_runs(&self, observed: &mut ObservedState) {
        let now = self.world.runs.open(&observed.key());
        observed.runs.retain_mut(|open| {
            let is_it = |run: &&Arc<UpdateRun>| run.metadata.uid == open.run.metadata.uid;
            let Some(run) = now.iter().find(is_it) else {
                return false;
            };
            open.run = Arc::clone(run);
            open.requests = self.world.runs.requests_for(run);
            true
        });
    }

    /// Writes everything that must be written before bindings change, in order. It uses the approval requests in the
    /// observed state, so accepting one fails if somebody has withdrawn the approval since.
    pub(super) async fn write_run(
        &self,
        observed: &ObservedState,
        step: &RunStep,
    ) -> Result<(), ApiError> {
        let RunStep { run, plan, .. } = step;
        let open = observed
            .runs
            .iter()
            .find(|open| open.run.metadata.uid == run.metadata.uid);
        let requests = open.map_or(&[][..], |open| &open.requests);
        let named = |name: &String| requests.iter().find(|request| request.name_any() == *name);
        for stale in plan.discard.iter().filter_map(named) {
            self.writer.delete(&**stale).await?;
            self.world.runs.observe_request_deleted(stale);
        }
        for ask in &plan.ask {
            // If the request exists, the next reconcile finds out which run owns it.
            let request = self.create_or_get(&request(run, ask)).await?;
            self.world.runs.observe_request(request);
        }
        for approved in plan.accept.iter().filter_map(named) {
            let mut accepted = (**approved).clone();
            let list = &mut accepted.status.get_or_insert_default().conditions;
            let new = NewCondition {
                type_: RunCondition::ApprovalAccepted.as_str(),
                status: Status::True,
                reason: RunReason::ApprovalRequestApprovalAccepted.as_str(),
                message: "The approval was accepted and can't be withdrawn".to_owned(),
                observed_generation: approved.metadata.generation,
            };
            let now = clock::now();
            windlass_status::conditions::set(list.get_or_insert_default(), new, now);
            let own = &self.world.queues.own;
            let _own = accepted
                .status
                .as_ref()
                .map(|status| own.begin_write(&accepted, status));
            let live = self.writer.replace_status(&accepted).await?;
            self.world.runs.observe_request(live);
        }
        let Some(labelled) = with_labels(observed, step) else {
            return self.put_run_status(run, plan.status.clone()).await;
        };
        let live = self.writer.replace(&labelled).await?;
        self.world.runs.observe(live.clone());
        self.put_run_status(&live, plan.status.clone()).await
    }

    async fn put_run_status(
        &self,
        run: &UpdateRun,
        status: UpdateRunStatus,
    ) -> Result<(), ApiError> {
        if run.status.as_ref() == Some(&status) {
            return Ok(());
        }
        let _own = self.world.queues.own.begin_write(run, &status);
        let mut changed = run.clone();
        changed.status = Some(status);
        let live = self.writer.replace_status(&changed).await?;
        self.world.observer.run_status(run, live.status.as_ref());
        self.notifier.notify_run_status(run, live.status.as_ref());
        let has_finished_stage = finished_stages(&live) != finished_stages(run);
        self.world.runs.observe(live);
        // A check that has measured the first clusters of the stage starts again with all of them.
        for check in self
            .world
            .classes
            .checks_of(run)
            .iter()
            .filter(|_| has_finished_stage)
        {
            self.world
                .queues
                .checks
                .add(CheckQueueKey::One(ObjectKey::of(&**check)));
        }
        Ok(())
    }

    /// Ends the runs of a placement that has been deleted or is being deleted.
    pub(super) async fn end_runs(&self, placement: &ObjectKey, why: &str) -> Result<(), ApiError> {
        for run in self.world.runs.open(placement) {
            let now = clock::now();
            self.put_run_status(&run, ended(&run, why, now)).await?;
        }
        Ok(())
    }

    /// Ends the runs of a missing placement. A new run gets a few seconds of grace; returns the remaining time.
    pub(super) async fn end_orphaned_runs(
        &self,
        placement: &ObjectKey,
    ) -> Result<Option<Duration>, ApiError> {
        let now = clock::now();
        let why = format!("placement {} does not exist", placement.name);
        let mut again = None;
        for run in self.world.runs.open(placement) {
            let end = grace(&run).filter(|end| *end > now && !is_initialized(&run));
            again = sooner(again, end);
            let status = match end {
                Some(_) => {
                    let why = format!("Waiting for a few seconds: {why}");
                    windlass_rollout::run::wait(&run, &why, now)
                }
                None => ended(&run, &why, now),
            };
            self.put_run_status(&run, status).await?;
        }
        Ok(again.map(|at| duration_until(at, now)))
    }

    /// Reports in the run that should take over why it does not start.
    pub(super) async fn report_successor_blocked(
        &self,
        state: &PlacementReconcileState,
        step: &RunStep,
        error: &ApiError,
    ) {
        let successor = state.observed.runs.iter().find(|open| {
            let name = open.run.metadata.name.as_ref();
            name.is_some() && name == step.taken_over_by.as_ref()
        });
        let Some(successor) = successor else { return };
        let why = format!(
            "can't record in update run {} that this run takes over: {}",
            step.run.name_any(),
            error.message()
        );
        let status = windlass_rollout::run::hold(&successor.run, &why, state.observed.now);
        if let Err(error) = self.put_run_status(&successor.run, status).await {
            tracing::warn!(
                error = error.message(),
                "can't report why an update run waits"
            );
        }
    }

    /// Removes the finalizers of runs that are being deleted, and deletes their approval requests. Their changes stay.
    pub(super) async fn remove_run_finalizers(
        &self,
        placement: &ObjectKey,
    ) -> Result<(), ApiError> {
        for run in self.world.runs.of(placement) {
            let is_held = finalizers::has(&*run, labels::RUN_FINALIZER);
            if run.metadata.deletion_timestamp.is_none() || !is_held {
                continue;
            }
            for request in self.world.runs.requests_of(&ObjectKey::of(&*run)) {
                self.writer.delete(&*request).await?;
                self.world.runs.observe_request_deleted(&request);
            }
            let ours = [labels::RUN_FINALIZER];
            if let Some(live) = self.writer.remove_finalizers(&*run, &ours).await? {
                self.world.runs.observe(live);
            }
        }
        Ok(())
    }
}

/// The number of stages whose clusters have all finished.
fn finished_stages(run: &UpdateRun) -> usize {
    let stages = run
        .status
        .iter()
        .flat_map(|it| it.stages_status.iter().flatten());
    stages.filter_map(available_since).count()
}
