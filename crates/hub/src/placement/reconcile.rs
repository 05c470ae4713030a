//! One reconcile of a placement: reads the observed state, decides everything in one plan, and carries that out in its
//! order.
//!
//! If a write fails, the hub adds the failure to the observed state and plans again:
//!
//! | what can't be written | what happens |
//! |---|---|
//! | a resource snapshot | the latest existing one stays in use |
//! | a policy snapshot, or the first resource snapshot | the last decision stays in force, and the status reports why |
//! | the status of an update run | the run waits, and its clusters don't change |
//! | a binding | the others are written, and the status reports why |
//! | the ledger | update runs wait, unless they go back |
//! | an automatic run, a pause or a metric check | the rollout waits, and the status reports why |
//! | the status | a shorter one reports why |

use std::sync::Arc;
use std::time::Duration;

use kube::{Api, ResourceExt};
use windlass_api::names::is_name;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, labels};
use windlass_cluster::ApiError;
use windlass_cluster::clock::{self};
use windlass_cluster::worker::Next;
use windlass_plan::planner::observed_state::{ObservedState, Writes};
use windlass_plan::planner::output::{PlacementPlan, RunStep};
use windlass_plan::planner::{readiness_after_writes, summary_after};
use windlass_rollout::run::is_initialized;

use super::actor::{Actor, REFUSED_RETRY, duration_until};
use super::debounce::Debounce;
use super::observed_state::permanent_error;
use super::state::PlacementReconcileState;
use crate::caches::BY_PLACEMENT;
use crate::caches::scoped::api_in;
use crate::restores::WATCH_RETRY;
use crate::worker::run_worker;

/// A failed write that changes the plan.
enum FailedWrite {
    /// A new resource snapshot was rejected, for this reason.
    Snapshot(String),
    /// A write that the whole decision depends on has failed.
    Decision(ApiError),
    /// The status of the update run with this name can't be written.
    Run(String, ApiError),
}

/// Whether a plan reacts to a new spec, to new content, or to anything else that changes a cluster.
fn is_reacting_to_change(placement: &Placement, plan: &PlacementPlan) -> bool {
    let mut conditions = placement.conditions().iter();
    !conditions.any(|condition| condition.observed_generation == placement.metadata.generation)
        || plan.creates_snapshot()
        || !plan.bindings.is_empty()
}

impl Actor {
    /// Reconciles placements until the queue is closed.
    pub(crate) async fn work(self) {
        let queue = self.world.queues.placements.clone();
        let this = &self;
        run_worker(
            queue,
            "placement",
            |key| async move { this.process(&key).await },
        )
        .await;
    }

    /// Forgets the selected and stored content, but not when the next status may be written.
    pub(super) fn forget_content(&self, placement: &ObjectKey) {
        self.resources.forget(placement);
        self.contents.forget(placement);
        self.world.overrides.forget(placement);
        if let Some(mut memory) = self.memory.get_mut(placement) {
            (memory.sync_inputs, memory.sync_wait) = Default::default();
        }
    }

    async fn process(&self, key: &ObjectKey) -> Result<Next, ApiError> {
        let placements = &self.world.placements;
        if self.world.restores.blocks(placements, key) && placements.get(key).is_some() {
            return Ok(Next::After(WATCH_RETRY));
        }
        self.world.decisions.begin_reconcile(key);
        // A run whose finalizer can't be removed does not stop the reconcile.
        if let Err(error) = self.remove_run_finalizers(key).await {
            tracing::warn!(
                error = error.message(),
                "can't release a deleted update run"
            );
        }
        let Some(placement) = self.world.placements.get(key) else {
            return self.reconcile_missing_placement(key).await;
        };
        let bindings = self.world.bindings.count_by_parent(BY_PLACEMENT, key);
        self.world
            .queues
            .rate_limit
            .record_reconcile_start(key, bindings);
        if placement.metadata.deletion_timestamp.is_some() {
            self.world.decisions.forget(key);
            self.world.queues.dependents.forget(key);
            self.world.observer.forget_rollout(key);
            let next = self.reconcile_deletion(key, &placement).await;
            let evicted = self.reject_evictions_on_deletion(&placement).await;
            return Ok(next?.sooner(evicted?));
        }
        let held = self.ensure_finalizer(Arc::clone(&placement)).await;
        let placement = held.inspect_err(|_| self.publish_failure(&placement))?;
        if let Some(mut memory) = self.memory.get_mut(key) {
            memory.reported.clear();
        }
        let began = clock::precise_now();
        self.subscribe_to_fleet(&placement);
        let mut state = self.read_observed_state(&placement).await;
        if let Err(error) = self.record_what_stays_on_hub(&mut state).await {
            self.abort_decision(&mut state, error).await;
        }
        let plan = self.write_decisions(&mut state).await;
        let traces = &self.world.observer.traces;
        if is_reacting_to_change(&placement, &plan) {
            traces.begin(&placement, plan.latest.index, began);
        }
        let step = traces.start_span(key, "reconcile", began);
        step.finish(self.execute_plan(state, plan).await)
    }

    /// The record precedes the snapshot, so that no restart loses what a version has left out.
    async fn record_what_stays_on_hub(
        &self,
        state: &mut PlacementReconcileState,
    ) -> Result<(), ApiError> {
        let placement = &mut state.observed.placement;
        if let Some(changed) = self.resources.with_tool_objects_recorded(placement) {
            *placement = Arc::new(self.put_placement(&changed).await?);
        }
        Ok(())
    }

    async fn reconcile_deletion(
        &self,
        key: &ObjectKey,
        placement: &Placement,
    ) -> Result<Next, ApiError> {
        let why = format!("placement {} is being deleted", key.name);
        self.end_runs(key, &why).await?;
        self.advance_deletion(placement).await
    }

    /// Computes the plan, and sends the writes that must precede the changes of bindings.
    async fn write_decisions(&self, state: &mut PlacementReconcileState) -> PlacementPlan {
        let mut is_first = true;
        loop {
            let plan = self.plan(state).await;
            let written = self.try_write_decisions(state, &plan).await;
            // New runs take their first step at once, which saves one write of the placement's status.
            let is_new = |step: &RunStep| !is_initialized(&step.run);
            let has_started = std::mem::take(&mut is_first)
                && plan.runs.continues
                && plan.runs.steps.iter().all(is_new);
            if written.is_ok() && !has_started {
                return plan;
            }
            self.refresh_observed_state(state);
            self.refresh_runs(&mut state.observed);
            let Err(failed) = written else { continue };
            match failed {
                FailedWrite::Snapshot(why) => {
                    if let Err(error) = self.keep_snapshot(state, why).await {
                        self.abort_decision(state, error).await;
                    }
                }
                FailedWrite::Decision(error) => self.abort_decision(state, error).await,
                FailedWrite::Run(name, error) => {
                    state.record_failure("an update run could not continue", error);
                    let runs = state.observed.runs.iter_mut();
                    for open in runs.filter(|open| open.run.name_any() == name) {
                        open.is_stuck = true;
                    }
                }
            }
        }
    }

    async fn try_write_decisions(
        &self,
        state: &mut PlacementReconcileState,
        plan: &PlacementPlan,
    ) -> Result<(), FailedWrite> {
        let key = state.observed.key();
        if state.observed.unselected.is_none() {
            // A rejected snapshot is not sent again.
            if state.observed.refused.is_none() || !state.observed.snapshot_waits {
                self.store_resource_snapshots(&key, state, plan).await?;
            }
            let policy = self.write_policy(&key, &plan.policy).await;
            let policy = self.escalate_write_failure(&key, policy).await;
            policy.map_err(FailedWrite::Decision)?;
            if let Err(error) = self
                .ensure_policy_owner_reference(&key, &plan.policy.latest)
                .await
            {
                state.record_failure("can't set the owner of the policy snapshot", error);
            }
            if let Err(error) = self.record_name(state).await {
                state.record_failure("can't record the name of the version", error);
            }
        }
        // A step that ends a stage or a run must find its verdict in the ledger.
        state.annotation_error = self
            .write_annotations(&mut state.observed, plan)
            .await
            .err();
        for step in &plan.runs.steps {
            let name = step.run.name_any();
            if let Some(error) = state
                .annotation_error
                .as_ref()
                .filter(|_| plan.ledger.is_some())
                && step.needs_ledger(&state.observed)
            {
                return Err(FailedWrite::Run(name, error.clone()));
            }
            if let Err(error) = self.write_run(&state.observed, step).await {
                self.refresh_runs(&mut state.observed);
                self.report_successor_blocked(state, step, &error).await;
                return Err(FailedWrite::Run(name, error));
            }
        }
        Ok(())
    }

    /// Writes the resource snapshots.
    async fn store_resource_snapshots(
        &self,
        key: &ObjectKey,
        state: &PlacementReconcileState,
        plan: &PlacementPlan,
    ) -> Result<(), FailedWrite> {
        let Some(snapshots) = plan.snapshots.as_ref().filter(|plan| !plan.is_empty()) else {
            return Ok(());
        };
        if plan.creates_snapshot() {
            self.record_snapshot_time(key);
        }
        let written = self.write_snapshots(key, snapshots).await;
        if written.is_ok() {
            self.reset_write_failures(key);
        }
        match self.escalate_write_failure(key, written).await {
            // The policy applies even if the content is too large to be stored.
            Err(ApiError::Rejected(why)) if state.observed.groups.newest().is_some() => {
                Err(FailedWrite::Snapshot(why))
            }
            written => written.map_err(FailedWrite::Decision),
        }
    }

    /// Keeps the existing snapshot as the latest after the API server has rejected a new one.
    async fn keep_snapshot(
        &self,
        state: &mut PlacementReconcileState,
        why: String,
    ) -> Result<(), ApiError> {
        let observed = &mut state.observed;
        let key = observed.key();
        let latest = observed.groups.newest().unwrap_or_default();
        let selected = state.selected.as_ref();
        let selection = selected.map(|selected| &*selected.selection);
        let overrides = self.resolve_overrides(observed, selection, Some(&latest.name));
        observed.overrides = overrides.await?;
        observed.snapshot_waits = true;
        observed.refused = self.update_refusal_reason(&key, Some(why), true);
        state.timers.push(self.retry_after_refusal(&key));
        Ok(())
    }

    /// Writes bindings and status, and carries out evictions. Returns when to continue.
    async fn execute_plan(
        &self,
        mut state: PlacementReconcileState,
        mut plan: PlacementPlan,
    ) -> Result<Next, ApiError> {
        let key = state.observed.key();
        if plan.runs.continues {
            self.world.triggers.run_continues(&key);
        }
        // If one binding is rejected, the others are still written.
        let (failed, written) = self.write_bindings(&plan.bindings).await;
        self.handle_move_plan(&state.observed, &plan.moves, &failed);
        let written = self.escalate_write_failure(&key, written).await;
        let annotated = state.annotation_error.take().map_or(Ok(()), Err);
        if let Err(error) = self.write_gates(&state.observed, &plan, annotated).await {
            state.record_failure(
                "can't write the ledger, an automatic run or a metric check",
                error,
            );
        }
        if written.is_ok()
            && let Err(error) = self
                .clear_ended_requests(&mut state.observed, &plan.moves)
                .await
        {
            state.record_failure(
                "can't remove the request for a rebalance or a removal",
                error,
            );
        }
        if let Err(error) = written {
            self.refresh_observed_state(&mut state);
            self.refresh_runs(&mut state.observed);
            state.observed.writes = match &error {
                ApiError::Rejected(why) => Writes::Rejected(why.clone()),
                _ => Writes::Failed,
            };
            state.record_failure("some bindings could not be written", error);
            plan = self.plan(&mut state).await;
        }
        self.update_confirmation_wait(&state.observed, &plan.bindings.held);
        self.publish_decision(&state, &plan);
        self.free_contents(&state.observed, &plan);
        let is_decided = state.observed.unselected.is_none();
        let reported = self.report_status(&mut state, &plan).await;
        if reported.is_ok() {
            self.record_status_telemetry(&state, &plan);
        }
        let evicted = self.write_evictions(&mut state, &mut plan).await;
        if let Some(error) = state.aborted {
            return Err(error);
        }
        state.timers.extend(reported?);
        state.timers.extend(evicted?);
        let wake_at = plan.wake_at();
        state
            .timers
            .extend(wake_at.map(|at| duration_until(at, state.observed.now)));
        // A snapshot that is delayed by the debounce has not been written yet.
        if is_decided && state.failure.is_none() && self.snapshot_debounce_delay(&key).is_none() {
            self.reset_write_failures(&key);
        }
        Ok(self.next_requeue(&key, &state))
    }

    /// Frees the content of snapshots that neither a cluster nor the next plan needs.
    fn free_contents(&self, observed: &ObservedState, plan: &PlacementPlan) {
        // The observed state does not show which snapshots the written bindings name.
        if !plan.bindings.is_empty() {
            return;
        }
        self.contents.retain_used(&observed.key(), |name| {
            let mut bindings = observed.bindings.iter();
            name == plan.latest.name
                || observed.contents.contains_key(name)
                || bindings.any(|it| it.spec.resource_snapshot_name == name)
        });
    }

    /// Records a written status in traces, metrics and events.
    fn record_status_telemetry(&self, state: &PlacementReconcileState, plan: &PlacementPlan) {
        let Some(status) = &plan.status else { return };
        let (observer, observed) = (&self.world.observer, &state.observed);
        let result = || readiness_after_writes(observed, plan);
        observer.traces.end_if_finished(&observed.key(), result);
        let (placement, summary) = (&observed.placement, summary_after(observed, plan));
        if observer.report_rollout_blockers(placement, status, &summary) {
            self.notifier
                .notify_rollout_blocked(placement, &summary.to_string());
        }
    }

    fn next_requeue(&self, key: &ObjectKey, state: &PlacementReconcileState) -> Next {
        let timer = state.timers.iter().min().copied();
        match &state.failure {
            Some(error) => Next::Backoff(error.retry_after()),
            // The status still has to report why nothing changes.
            None if state.is_rejected && !state.observed.status_waits => {
                Next::Backoff(Some(self.retry_after_refusal(key)))
            }
            None => Next::Event.sooner(timer),
        }
    }

    /// Writes the status. If the API server rejects it, the decisions have still been carried out: only a part of the
    /// report is missing.
    async fn report_status(
        &self,
        state: &mut PlacementReconcileState,
        plan: &PlacementPlan,
    ) -> Result<Option<Duration>, ApiError> {
        let Some(status) = plan.status.clone() else {
            return Ok(None);
        };
        let placement = Arc::clone(&state.observed.placement);
        let written = match state.content_error.take() {
            // A status that reports why nothing is decided is written even without the content.
            Some(error) if state.observed.unselected.is_none() => Err(error),
            _ => self.write_status(&placement, status).await,
        };
        let why = match written {
            Err(ApiError::Rejected(why)) if state.observed.unselected.is_none() => why,
            other => return other,
        };
        self.refresh_observed_state(state);
        self.refresh_runs(&mut state.observed);
        self.keep_last_decision(state, permanent_error(why)).await;
        let again = match self.plan(state).await.status {
            Some(status) => self.write_status(&placement, status).await?,
            None => None,
        };
        Ok(Some(again.unwrap_or(REFUSED_RETRY)))
    }

    /// Whether the API server has a placement.
    pub(super) async fn exists_on_server(&self, key: &ObjectKey) -> Result<bool, ApiError> {
        if !is_name(&key.name) {
            return Ok(false);
        }
        let api: Api<Placement> = api_in(self.writer.client().clone(), &key.namespace);
        let live = api.get_metadata_opt(&key.name).await;
        Ok(live.map_err(ApiError::from_kube)?.is_some())
    }

    async fn ensure_finalizer(
        &self,
        placement: Arc<Placement>,
    ) -> Result<Arc<Placement>, ApiError> {
        let finalizer = labels::PLACEMENT_FINALIZER;
        let Some(live) = self.writer.add_finalizer(&*placement, finalizer).await? else {
            return Ok(placement);
        };
        self.world.placements.observe(live.clone());
        Ok(Arc::new(live))
    }

    /// Records that a snapshot is made now.
    fn record_snapshot_time(&self, placement: &ObjectKey) {
        let now = clock::monotonic();
        let mut memory = self.memory.entry(placement.clone()).or_default();
        memory.debounce = Some(match memory.debounce {
            None => Debounce::begin(now),
            Some(debounce) => debounce.next(now),
        });
    }
}
