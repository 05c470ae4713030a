//! Which update run a placement with automatic runs waits for, and what to say about the last one.

use std::borrow::Cow;
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::run::RunState;
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::{holder, is_initialized, is_over};
use windlass_status::runs::{has_succeeded, index_used};

use crate::planner::context::PlanContext;
use crate::planner::gates::automatic::{is_automatic, is_catch_up};
use crate::planner::gates::runs::{end_condition, write_order};
use crate::planner::output::RunsPlan;
use crate::planner::recording::is_for_latest;
use crate::planner::rollback::is_users_rollback;
use crate::planner::runs::grace;

/// How many automatic runs are kept after they have ended.
const KEPT: usize = 10;

/// The runs of a placement after the steps of a plan.
pub(super) struct AutoRunProgress<'a> {
    context: &'a PlanContext<'a>,
    /// In the order in which they ended. Those that have not come last.
    runs: Vec<Arc<UpdateRun>>,
}

impl<'a> AutoRunProgress<'a> {
    pub(super) fn of(context: &'a PlanContext<'a>, steps: &RunsPlan) -> Self {
        let observed = context.observed;
        let after = |run: &Arc<UpdateRun>| match steps.after_step(run) {
            Cow::Borrowed(_) => Arc::clone(run),
            Cow::Owned(changed) => Arc::new(changed),
        };
        let mut runs = Vec::from_iter(observed.runs.iter().map(|it| after(&it.run)));
        let created = observed.placement.creation_timestamp().map(|time| time.0);
        for run in &observed.all_runs {
            // The runs of an earlier placement of the same name don't count.
            if run.metadata.deletion_timestamp.is_none()
                && grace(run) >= created
                && runs.iter().all(|it| it.metadata.uid != run.metadata.uid)
            {
                runs.push(Arc::clone(run));
            }
        }
        runs.sort_by_cached_key(|run| {
            let written = write_order(run);
            let end = ended_at(run).unwrap_or(Timestamp::MAX);
            (end, run.creation_timestamp().map(|time| time.0), written)
        });
        Self { context, runs }
    }

    /// The run that controls the placement, or is about to.
    pub(crate) fn active_run(&self) -> Option<&UpdateRun> {
        let open: Vec<&UpdateRun> = self.runs.iter().map(|run| &**run).collect();
        let is_coming = |run: &&UpdateRun| {
            !is_initialized(run) && !is_over(run) && run.spec.state == Some(RunState::Run)
        };
        open.iter()
            .copied()
            .find(is_coming)
            .or_else(|| holder(&open))
            .or_else(|| self.run_stopped_before_start())
    }

    /// The last automatic run, if a user has stopped it before its first cluster, and has not created a run since. No
    /// other run would take over from it.
    fn run_stopped_before_start(&self) -> Option<&UpdateRun> {
        let mut runs = self.runs.iter().map(|run| &**run);
        let uid = self.context.ledger.run.as_ref()?;
        let last = runs
            .clone()
            .find(|run| run.metadata.uid.as_ref() == Some(uid))?;
        let is_followed = runs
            .any(|run| !is_automatic(run) && run.creation_timestamp() >= last.creation_timestamp());
        (last.spec.state == Some(RunState::Stop) && !is_over(last) && !is_followed).then_some(last)
    }

    fn last_successful_run(&self) -> Option<&Arc<UpdateRun>> {
        let mut runs = self.runs.iter();
        runs.rfind(|run| has_succeeded(run) && !is_catch_up(run))
    }

    /// What `windlass run retry` needs for the latest version: its automatic run if that has failed last, because
    /// `windlass run show` has its details, or else the placement.
    pub(crate) fn retry_target(&self) -> ObjectKey {
        let last = self.runs.iter().rfind(|run| is_over(run));
        let failed = last.filter(|run| {
            is_automatic(run)
                && !is_catch_up(run)
                && !has_succeeded(run)
                && is_for_latest(self.context, run)
        });
        failed.map_or_else(|| self.context.observed.key(), |run| ObjectKey::of(&**run))
    }

    /// Says that a user has taken the latest version off the clusters, if that is the last thing that has happened.
    pub(crate) fn rolled_back_message(&self) -> Option<String> {
        let mut runs = self.runs.iter();
        let last = runs.rfind(|run| is_over(run) && !is_catch_up(run))?;
        let bindings = &self.context.observed.bindings;
        if !has_succeeded(last) || !is_users_rollback(last, bindings) {
            return None;
        }
        let (name, index, latest) = (
            last.name_any(),
            index_used(last)?,
            self.context.latest.index,
        );
        let (target, rejected) = match index == latest {
            true => (
                "earlier overrides".to_owned(),
                "The current overrides stay".to_owned(),
            ),
            false => (
                format!("version {index}"),
                format!("Version {latest} stays"),
            ),
        };
        Some(format!(
            "Update run {name} has rolled back to {target}. {rejected} off the clusters; place a fix or a revert. To \
             undo the rollback: windlass run retry {}",
            self.retry_target()
        ))
    }

    /// Why the last attempt has not left its version on the clusters. This is the first part of the run's message.
    pub(crate) fn last_attempt_message(&self) -> String {
        if self.context.ledger.rollback.is_some() {
            return "the rolling update was rolled back".to_owned();
        }
        let last = self.runs.iter().rfind(|run| is_over(run));
        let recorded = self.context.ledger.run.as_ref();
        let exists = recorded.is_none_or(|uid| {
            self.runs
                .iter()
                .any(|it| it.metadata.uid.as_ref() == Some(uid))
        });
        let Some(run) = last.filter(|run| exists || !is_automatic(run)) else {
            return "the update run no longer exists".to_owned();
        };
        let name = run.name_any();
        match end_condition(run).filter(|_| !has_succeeded(run)) {
            Some(end) => end
                .message
                .split("; ")
                .next()
                .unwrap_or_default()
                .to_owned(),
            None => format!("update run {name} has rolled out another version"),
        }
    }

    /// The oldest automatic runs beyond the limit. The last success stays, because it keeps its override snapshots.
    pub(super) fn expired_runs(&self) -> Vec<Arc<UpdateRun>> {
        let success = self.last_successful_run().map(|run| &run.metadata.uid);
        let ended = self
            .runs
            .iter()
            .filter(|run| is_automatic(run) && is_over(run));
        let surplus = ended.clone().count().saturating_sub(KEPT);
        let others = ended.filter(|run| Some(&run.metadata.uid) != success);
        others.take(surplus).cloned().collect()
    }
}

fn ended_at(run: &UpdateRun) -> Option<Timestamp> {
    let end = end_condition(run).filter(|_| is_over(run))?;
    Some(end.last_transition_time.0)
}
