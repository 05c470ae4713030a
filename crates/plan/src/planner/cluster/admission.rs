//! The one decision whether a cluster may get some content (docs/development/design.md#gates).

use std::cell::OnceCell;
use std::collections::BTreeSet;

use kube_core::ResourceExt;
use windlass_api::conditions::RunCondition;
use windlass_api::decisions::SkippableGate;
use windlass_api::registry::keys;
use windlass_api::run::ClusterStatus;
use windlass_api::scoped::UpdateRun;
use windlass_rollout::touches_no_object;
use windlass_status::decisions::paused_condition;
use windlass_status::runs::{self, is_changed_by_run};

use super::ClusterPlan;
use crate::overrides::pinned;
use crate::planner::context::PlanContext;
use crate::planner::evidence::Evidence;
use crate::planner::gates::automatic::is_catch_up;
use crate::planner::gates::hold::{HoldScope, RolloutChange, RolloutHold};
use crate::planner::gates::is_rollback;
use crate::planner::succeeded::LastSucceededVersion;
use crate::planner::version::ResolvedVersion;

/// A version that a cluster may get now. Only [`Admission::admit`] makes one.
pub(in crate::planner) struct Permit(ResolvedVersion);

impl Permit {
    pub(crate) const fn version(&self) -> &ResolvedVersion {
        &self.0
    }
}

/// Decides for the clusters of one step, or of one update run.
pub(in crate::planner) struct Admission<'a> {
    context: &'a PlanContext<'a>,
    pub evidence: Evidence<'a>,
    last_success: OnceCell<Option<LastSucceededVersion<'a>>>,
    run: Option<&'a UpdateRun>,
    /// The gates that a user lets that run pass.
    skipped: Vec<SkippableGate>,
}

impl<'a> Admission<'a> {
    pub(crate) fn new(context: &'a PlanContext<'a>) -> Self {
        Self {
            context,
            evidence: Evidence::new(context),
            last_success: OnceCell::new(),
            run: None,
            skipped: Vec::new(),
        }
    }

    /// The run itself waits for the approvals, waiting times and checks of its stages.
    pub(crate) fn for_run(
        context: &'a PlanContext<'a>,
        run: &'a UpdateRun,
        skipped: Vec<SkippableGate>,
    ) -> Self {
        Self {
            evidence: Evidence::for_run(context, run),
            run: Some(run),
            skipped,
            ..Self::new(context)
        }
    }

    /// Whether a cluster may get a version now. [`RolloutHold::blocks_change`] says which holds stop a kind of change.
    /// Users can ask for these kinds, so the hub's records must prove them:
    ///
    /// | asked for | proof |
    /// |---|---|
    /// | `Settings` | no object on the cluster changes |
    /// | `Rollback`, `Revert` | the content was available on the cluster, or has passed its stage |
    /// | `CatchUp`, by a run | the cluster is empty, or the version has passed its stage |
    ///
    /// Without its proof, a change waits at all gates, and needs a run if the placement uses runs. A rollback still
    /// passes the pause that it has caused. A paused cluster gets only what changes no object there.
    ///
    /// # Errors
    /// What the cluster waits for.
    pub(crate) fn admit(
        &self,
        cluster: &ClusterPlan<'_>,
        version: ResolvedVersion,
        asked: RolloutChange,
    ) -> Result<Permit, Vec<RolloutHold>> {
        let change = match self.run {
            _ if self.is_proven(cluster, &version, asked) => asked,
            Some(run) => gated_change(self.context, run, asked),
            None if self.context.observed.uses_runs() => return Err(vec![RolloutHold::Stage]),
            // The pause is a part of the rollback.
            None if asked == RolloutChange::Rollback => RolloutChange::CatchUp,
            None => RolloutChange::Update,
        };
        // A run has its own order, so only gates hold the clusters that it has started.
        let applies = |hold: &RolloutHold| match hold {
            RolloutHold::ClusterPaused(_) => {
                !self.is_proven(cluster, &version, RolloutChange::Settings)
            }
            _ if self.run.is_none() => true,
            _ => {
                hold.scope() != HoldScope::Run
                    && hold
                        .to_run_wait(self.context.observed, &cluster.name)
                        .is_some()
            }
        };
        let holds = cluster
            .holds
            .iter()
            .filter(|it| it.blocks_change(change) && !it.is_skipped(&self.skipped) && applies(it));
        let holds = Vec::from_iter(holds.cloned());
        match holds.is_empty() {
            true => Ok(Permit(version)),
            false => Err(holds),
        }
    }

    pub(crate) fn last_success(&self) -> Option<&LastSucceededVersion<'a>> {
        let read = || LastSucceededVersion::of(self.context);
        self.last_success.get_or_init(read).as_ref()
    }

    fn is_proven(
        &self,
        cluster: &ClusterPlan<'_>,
        version: &ResolvedVersion,
        asked: RolloutChange,
    ) -> bool {
        let (has, stored) = (cluster.version_after_plan(), cluster.stored);
        match asked {
            RolloutChange::Settings => {
                has.is_some_and(|it| changes_no_object(it, version))
                    || !self.context.observed.uses_runs() && version.apply.reports_diff()
            }
            RolloutChange::Rollback | RolloutChange::Revert => {
                has.is_some_and(|it| it.has_content_of(version))
                    || stored.is_some_and(|it| self.evidence.proves_rollback(it, version))
            }
            RolloutChange::CatchUp if self.run.is_some() => {
                let known = self.last_success().zip(stored);
                known.is_none_or(|(last, stored)| !last.is_update_for(stored))
            }
            _ => true,
        }
    }
}

fn changes_no_object(has: &ResolvedVersion, next: &ResolvedVersion) -> bool {
    let is_quiet = || {
        has.apply == next.apply
            || touches_no_object(
                Some(&has.apply.to_strategy()),
                Some(&next.apply.to_strategy()),
            )
    };
    has.has_content_of(next)
        || has.snapshot == next.snapshot && has.effect == next.effect && is_quiet()
}

/// Whether `windlass rollback` has created a run.
pub(in crate::planner) fn is_requested_rollback(run: &UpdateRun) -> bool {
    let all = run.annotations();
    all.contains_key(keys::REQUESTED_BY) && !all.contains_key(keys::RETRY_OF)
}

/// Whether the placement is paused for a rollback to another version than that of this run.
pub(in crate::planner) fn is_paused_for_other_target(
    context: &PlanContext<'_>,
    run: &UpdateRun,
) -> bool {
    let named = context.observed.decided.paused_for();
    named.is_some_and(|index| Some(index) != runs::index_used(run))
}

/// Whether the pause is the one that the hub has written for this very run. Whoever can imitate that can also resume.
fn is_paused_for(context: &PlanContext<'_>, run: &UpdateRun) -> bool {
    let initialized = run
        .status
        .as_ref()
        .and_then(|it| runs::find(&it.conditions, RunCondition::Initialized));
    let times = paused_condition(&context.observed.placement).zip(initialized);
    context.observed.decided.paused_for() == Some(runs::index_used(run).unwrap_or_default())
        && times
            .is_none_or(|(pause, run)| pause.last_transition_time.0 >= run.last_transition_time.0)
}

/// The change of a run on a cluster for which it has no shortcut.
pub(in crate::planner) fn gated_change(
    context: &PlanContext<'_>,
    run: &UpdateRun,
    asked: RolloutChange,
) -> RolloutChange {
    match asked {
        RolloutChange::Rollback if is_paused_for(context, run) => RolloutChange::CatchUp,
        _ => RolloutChange::Update,
    }
}

/// The change that a run asks for, by its spec, labels and annotations.
pub(in crate::planner) fn asked_change(
    context: &PlanContext<'_>,
    run: &UpdateRun,
) -> RolloutChange {
    if is_rollback(run, &context.observed.bindings) {
        RolloutChange::Rollback
    } else if is_catch_up(run) {
        RolloutChange::CatchUp
    } else {
        RolloutChange::Update
    }
}

/// The clusters for which a run lacks the proof of a `Rollback`. If there are any, its checks apply. A cluster stays
/// among them after its update, because the checks come after that.
pub(in crate::planner) fn unproven_clusters<'r>(
    context: &PlanContext<'_>,
    run: &'r UpdateRun,
) -> BTreeSet<&'r str> {
    let (evidence, labels) = (
        Evidence::for_run(context, run),
        pinned::run_pinned_labels(run),
    );
    let bindings = context.selected_by_cluster();
    let is_unproven = |entry: &&ClusterStatus| {
        let stored = bindings.get(&*entry.cluster_name);
        // A paused cluster gets the version later, so the gates of its stage must apply now.
        let is_out = runs::is(&entry.conditions, RunCondition::Skipped)
            && !runs::is_skipped_for_pause(entry);
        let Some(stored) = stored.filter(|_| !is_out) else {
            return false;
        };
        context
            .pinned_version_from_run(run, entry, &labels)
            .is_none_or(|version| {
                let has_it = stored
                    .version
                    .as_ref()
                    .is_some_and(|it| it.has_content_of(&version));
                (is_changed_by_run(entry) || !has_it) && !evidence.proves_rollback(stored, &version)
            })
    };
    runs::clusters(run)
        .filter(is_unproven)
        .map(|it| &*it.cluster_name)
        .collect()
}
