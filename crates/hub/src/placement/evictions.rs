//! Carries out the planner's decisions about the evictions of a placement.
//!
//! For each eviction, the hub records the binding in the eviction's status, marks and deletes the binding if it has
//! not changed since, and then reports the result. If the hub dies in between, the next one finds the record: once
//! that binding is deleted, the eviction is executed, and it never evicts another binding. A finished eviction is not
//! written again.

use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::conditions::{EvictionCondition, Status};
use windlass_api::eviction::{
    ClusterResourcePlacementDisruptionBudget as Budget,
    ClusterResourcePlacementEviction as Eviction,
};
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement};
use windlass_cluster::{ApiError, clock};
use windlass_plan::planner::evictions;
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::planner::output::PlacementPlan;
use windlass_plan::snapshots::LatestSnapshot;
use windlass_rollout::{EvictionPlan, Outcome, Verdict, is_over};
use windlass_status::conditions::{find, status};

use super::actor::Actor;
use super::state::PlacementReconcileState;

/// How often the numbers in the message of a waiting eviction are updated.
const MESSAGE_INTERVAL: Duration = Duration::from_secs(5);

impl Actor {
    /// Carries out the evictions of a plan. A verdict that can't be undone is checked first against the current
    /// bindings and budget: a cluster may have failed during the writes before, and the watch may report an eviction
    /// before a budget that was created first.
    pub(super) async fn write_evictions(
        &self,
        state: &mut PlacementReconcileState,
        plan: &mut PlacementPlan,
    ) -> Result<Option<Duration>, ApiError> {
        if evictions::is_final(&plan.evictions) {
            let observed = &mut state.observed;
            let budget = self
                .writer
                .get::<Budget>(None, &observed.key().name)
                .await?;
            observed.evictions.budget = budget.map(Arc::new);
            observed.now = clock::now();
            self.refresh_observed_state(state);
            if let Some(wait) = self.eviction_decision_delay(&state.observed) {
                return Ok(Some(wait));
            }
            self.read_gates(state, None);
            plan.evictions = evictions::plan(&state.observed, &plan.latest);
        }
        let observed = &state.observed;
        let open = &observed.evictions.all;
        self.execute_eviction_plan(&observed.key(), &plan.evictions, open, &observed.bindings)
            .await
    }

    /// Reports in the evictions of a placement that it is being deleted.
    pub(super) async fn reject_evictions_on_deletion(
        &self,
        placement: &Arc<Placement>,
    ) -> Result<Option<Duration>, ApiError> {
        let mut observed = ObservedState::of(Arc::clone(placement), clock::now());
        observed.evictions.all = self.open_evictions(&observed.key());
        let plan = evictions::verdicts(&observed, &LatestSnapshot::default());
        self.execute_eviction_plan(&observed.key(), &plan, &observed.evictions.all, &[])
            .await
    }

    /// Reports in the evictions of a placement that it does not exist, but only after the API server has confirmed
    /// that. The watch of evictions may be ahead of that of placements, which then triggers a reconcile.
    pub(super) async fn reject_evictions_if_missing(
        &self,
        key: &ObjectKey,
    ) -> Result<(), ApiError> {
        let open = self.open_evictions(key);
        if open.is_empty() {
            return Ok(());
        }
        if self.exists_on_server(key).await? {
            return Ok(());
        }
        let plan = evictions::of_missing(&open, clock::now());
        self.execute_eviction_plan(key, &plan, &open, &[])
            .await
            .map(drop)
    }

    pub(super) fn open_evictions(&self, key: &ObjectKey) -> Vec<Arc<Eviction>> {
        let mut all = self.world.evictions.of(key);
        all.retain(|eviction| !is_over(eviction));
        all
    }

    /// Carries out the decisions about evictions. Returns when to reconcile again even if nothing changes. If one
    /// eviction is rejected, the others are still carried out. The planner counts its binding as gone, which uses up
    /// the budget.
    async fn execute_eviction_plan(
        &self,
        key: &ObjectKey,
        plan: &EvictionPlan,
        open: &[Arc<Eviction>],
        bindings: &[Arc<Binding>],
    ) -> Result<Option<Duration>, ApiError> {
        let hold = self.eviction_message_delay(key);
        let (mut again, mut all) = (None, Ok(()));
        for verdict in &plan.verdicts {
            let Some(eviction) = open.iter().find(|e| e.name_any() == verdict.eviction) else {
                continue;
            };
            let done = match &verdict.outcome {
                Outcome::Evict(uid) => match bindings
                    .iter()
                    .find(|b| b.metadata.uid.as_ref() == Some(uid))
                {
                    Some(binding) => self.execute_eviction(eviction, verdict, binding).await,
                    None => Ok(()),
                },
                Outcome::Waiting if hold.is_some() && is_reported_as_waiting(eviction) => {
                    again = hold
                        .filter(|_| has_outdated_message(eviction, verdict))
                        .or(again);
                    Ok(())
                }
                _ => self.write_verdict(eviction, verdict).await.map(drop),
            };
            all = all.and(done);
        }
        all.map(|()| again)
    }

    /// Executes an eviction: records the binding in its status, deletes the binding, and reports the result.
    async fn execute_eviction(
        &self,
        eviction: &Eviction,
        verdict: &Verdict,
        binding: &Binding,
    ) -> Result<(), ApiError> {
        // An eviction that was withdrawn at the last moment evicts nothing.
        let Some(noted) = self.write_verdict(eviction, verdict).await? else {
            return Ok(());
        };
        let marked = self
            .mark_binding_for_removal(binding, Some(&eviction.metadata))
            .await?;
        self.writer.delete_unchanged(&marked).await?;
        self.observe_binding_deletion(&marked).await;
        let executed = Verdict {
            outcome: Outcome::Executed,
            ..verdict.clone()
        };
        self.write_verdict(&noted, &executed).await.map(drop)
    }

    /// Writes the status of an eviction if it has changed; none if the eviction no longer exists.
    async fn write_verdict(
        &self,
        eviction: &Eviction,
        verdict: &Verdict,
    ) -> Result<Option<Arc<Eviction>>, ApiError> {
        let old = eviction.status.clone().unwrap_or_default();
        let before = old.conditions.as_deref().unwrap_or_default();
        let now = clock::now();
        let conditions = verdict.conditions(eviction.metadata.generation);
        let conditions: Vec<_> = conditions
            .into_iter()
            .map(|condition| condition.build(before, now))
            .collect();
        let mut new = old.clone();
        new.evicting = match &verdict.outcome {
            Outcome::Evict(uid) => Some(uid.clone()),
            Outcome::Executed => old.evicting.clone(),
            Outcome::Invalid | Outcome::NotExecuted | Outcome::Waiting => None,
        };
        new.conditions = Some(conditions);
        if new == old {
            return Ok(Some(Arc::new(eviction.clone())));
        }
        let Some(mut changed) = self.annotate_eviction_uid(eviction).await? else {
            return Ok(None);
        };
        let _own = self.world.queues.own.begin_write(&changed, &new);
        changed.status = Some(new);
        let live = match self.writer.replace_status(&changed).await {
            Ok(live) => live,
            Err(ApiError::NotFound(_)) => return Ok(None),
            Err(error) => return Err(error),
        };
        self.world
            .observer
            .eviction_status_changed(eviction, &live, verdict);
        self.world.evictions.all.observe(live.clone());
        let key = ObjectKey::cluster(&eviction.spec.placement_name);
        if old.evicting.is_some()
            && !matches!(verdict.outcome, Outcome::Evict(_) | Outcome::Executed)
        {
            // The eviction no longer claims the binding. A status that the hub writes triggers no plan, so ask for one
            // that removes the mark.
            self.world.queues.placements.add(key.clone());
        }
        if verdict.outcome == Outcome::Waiting {
            let stated = clock::monotonic() + MESSAGE_INTERVAL;
            self.memory.entry(key).or_default().numbers_from = Some(stated);
        }
        Ok(Some(Arc::new(live)))
    }

    /// Annotates an eviction with its own UID, so that the hub recognizes it after a restore. Returns `None` if it no
    /// longer exists, and the unchanged eviction if the hub may not write the annotation.
    async fn annotate_eviction_uid(
        &self,
        eviction: &Eviction,
    ) -> Result<Option<Eviction>, ApiError> {
        let mut changed = eviction.clone();
        let Some(uid) = eviction.uid().filter(|_| !has_uid_annotation(eviction)) else {
            return Ok(Some(changed));
        };
        let mark = (keys::EVICTION_UID.to_owned(), uid);
        changed.annotations_mut().extend([mark]);
        match self.writer.replace(&changed).await {
            Ok(live) => Ok(Some(live)),
            Err(ApiError::NotFound(_)) => Ok(None),
            Err(ApiError::Rejected(why)) => {
                tracing::warn!(
                    why,
                    "the hub has no right to annotate evictions; apply the current deploy/base/rights.yaml"
                );
                Ok(Some(eviction.clone()))
            }
            Err(error) => Err(error),
        }
    }

    /// How long until the numbers in the messages of waiting evictions may be updated.
    fn eviction_message_delay(&self, placement: &ObjectKey) -> Option<Duration> {
        let from = self.memory.get(placement)?.numbers_from?;
        let wait = from.saturating_duration_since(clock::monotonic());
        (!wait.is_zero()).then_some(wait)
    }
}

fn has_uid_annotation(eviction: &Eviction) -> bool {
    eviction.annotations().contains_key(keys::EVICTION_UID)
}

fn executed_condition(eviction: &Eviction) -> Option<&windlass_api::Condition> {
    let conditions = eviction.status.as_ref()?.conditions.as_deref()?;
    find(conditions, EvictionCondition::Executed.as_str())
}

/// Whether the status of an eviction already reports that it waits.
fn is_reported_as_waiting(eviction: &Eviction) -> bool {
    let noted = eviction.status.as_ref().and_then(|s| s.evicting.as_ref());
    noted.is_none() && executed_condition(eviction).is_some_and(|c| status(c) == Status::Unknown)
}

fn has_outdated_message(eviction: &Eviction, verdict: &Verdict) -> bool {
    executed_condition(eviction).is_none_or(|condition| condition.message != verdict.why.message)
}
