//! Gives [`windlass_rollout::run`] its view of a placement.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::conditions::RunCondition;
use windlass_api::placement::ApplyStrategy;
use windlass_api::registry::keys::ROLLBACK_TO;
use windlass_api::run::{MembershipChanges, OnExceeded};
use windlass_api::scoped::{ApprovalRequest, Scope, UpdateRun, UpdateStrategy};
use windlass_rollout::run::{
    Init, InitView, Member, RunBinding, RunPlan, RunView, Snapshot, UnstagedClusters, init,
    next_step,
};
use windlass_status::defaults::EffectiveApply;
use windlass_status::freshness::Freshness;
use windlass_status::health_rules;
use windlass_status::processing::reachable_since;
use windlass_status::ready::{Readiness, pending_status};
use windlass_status::runs::find;

use super::facts::{
    RunFacts, first_unmet_condition, members, unfit, unfulfilled, unknown_strategy, unresolved,
    wants_latest,
};
use super::gates::GatedRun;
use super::{
    fallback, found, input, notes, only_back, pass_over, replacements, version_of_rollback,
};
use crate::overrides::resolved::Resolved;
use crate::planner::bindings::{apply_strategy, on};
use crate::planner::cluster::ClusterPlans;
use crate::planner::context::PlanContext;
use crate::planner::gates::automatic::{default_action, is_catch_up};
use crate::planner::gates::is_rollback;
use crate::planner::output::sooner;
use crate::planner::protection::is_kept_if_deselected;
use crate::planner::stored::StoredBinding;
use crate::planner::succeeded::LastSucceededVersion;
use crate::record::UPDATE_RUN;

/// The bindings and clusters of a placement, in the form that its runs need.
pub(crate) struct RunPlanner<'a> {
    pub(super) context: &'a PlanContext<'a>,
    pub(super) facts: &'a RunFacts<'a>,
    bindings: Vec<RunBinding<'a>>,
    members: Vec<Member<'a>>,
    apply: ApplyStrategy,
    /// Deselected clusters that protection keeps.
    protected: BTreeSet<&'a str>,
}

impl<'a> RunPlanner<'a> {
    pub(crate) fn new(context: &'a PlanContext<'a>, facts: &'a RunFacts<'a>) -> Self {
        let (observed, stored) = (context.observed, context.stored.iter());
        let protected = stored.clone().filter(|it| {
            is_kept_if_deselected(&observed.placement, it.binding)
                && !facts.selected.contains(it.cluster)
        });
        let mut members = members(&observed.clusters);
        replacements::inherit_original_labels(context, &mut members);
        Self {
            context,
            facts,
            bindings: stored.map(|it| to_run_binding(context, it)).collect(),
            members,
            apply: apply_strategy(observed.strategy()),
            protected: protected.map(|it| it.cluster).collect(),
        }
    }

    /// The ClusterStagedUpdateStrategy of the class, if a namespaced run names it. It comes before a tenant's own.
    pub(super) fn shared_strategy(&self, run: &UpdateRun) -> Option<&'a UpdateStrategy> {
        self.context
            .observed
            .auto_run_strategy
            .as_deref()
            .filter(|strategy| {
                Scope::of(*strategy) != Scope::of(run)
                    && strategy.name_any() == run.spec.staged_rollout_strategy_name
            })
    }

    /// The version of a catch-up run, and the clusters that it updates; none for any other run.
    fn catch_up_version_and_clusters(
        &self,
        run: &UpdateRun,
    ) -> Option<(LastSucceededVersion<'a>, BTreeSet<&'a str>)> {
        let succeeded = is_catch_up(run)
            .then(|| LastSucceededVersion::of(self.context))?
            .filter(|it| Some(it.version.index) == self.facts.index_for(run))?;
        let lagging = succeeded.bindings_for_next_catch_up().map(|it| it.cluster);
        let lagging = lagging
            .filter(|it| self.facts.selected.contains(it))
            .collect();
        Some((succeeded, lagging))
    }

    /// What a new run does about mismatched clusters. A strict run fails instead of leaving one out, as in KubeFleet.
    fn unstaged_clusters(
        &self,
        run: &UpdateRun,
        strategy: Option<&UpdateStrategy>,
    ) -> UnstagedClusters<'a> {
        let mismatched = BTreeSet::from_iter(self.context.mismatched.keys().copied());
        let is_strict = run.spec.membership_changes == Some(MembershipChanges::Fail);
        let strategy = strategy.filter(|_| !is_strict && !mismatched.is_empty());
        let of = |it: &UpdateStrategy| {
            UnstagedClusters::of(&it.spec, &self.members, &self.facts.selected, &mismatched)
        };
        strategy.map(of).unwrap_or_default()
    }

    /// A rollback needs no trial, so it waits only if it has no cluster at all.
    fn wait_for_labels(&self, run: &UpdateRun, unstaged: &UnstagedClusters<'_>) -> Option<String> {
        let goes_back = || is_rollback(run, &self.context.observed.bindings);
        let has_others = unstaged.left_out.len() < self.facts.selected.len();
        let cluster = unstaged.awaited.filter(|_| !(has_others && goes_back()))?;
        let pause = self.context.mismatched.get(cluster)?;
        Some(format!("Waiting because {}", pause.explain(cluster)))
    }

    /// Initializes a run, or says what it waits for. `overrides` apply to the snapshot that it rolls out.
    #[must_use]
    pub(crate) fn initialize(
        &self,
        run: &UpdateRun,
        strategy: Option<&UpdateStrategy>,
        overrides: &Resolved,
    ) -> Init {
        let (facts, observed) = (self.facts, self.facts.picture);
        let catch_up = self.catch_up_version_and_clusters(run);
        let is_outdated = is_catch_up(run) && catch_up.is_none();
        let outdated = is_outdated.then_some("this is no longer the last version that succeeded");
        let unfit =
            unfit(observed).or_else(|| overrides.restore_error().or(outdated).map(str::to_owned));
        let unstaged = self.unstaged_clusters(run, strategy);
        let staged = &facts.selected - &unstaged.left_out;
        let selected = catch_up.as_ref().map_or(&staged, |(_, some)| some);
        let known = facts.snapshot_indexes();
        let index = facts.index_for(run);
        let waits = facts
            .outdated
            .as_ref()
            .filter(|_| wants_latest(run) || !facts.is_settled)
            .cloned()
            .or_else(|| unresolved(overrides, &facts.selected, &observed.bindings))
            .or_else(|| unknown_strategy(run, strategy, observed.now))
            .or_else(|| unfulfilled(run, facts))
            .or_else(|| {
                self.wait_for_labels(run, &unstaged)
                    .filter(|_| catch_up.is_none())
            });
        // The run must not list protected clusters for removal, nor selected ones that it leaves out.
        let mut bindings = self.bindings.clone();
        bindings.retain(|binding| {
            let cluster = &*binding.spec.target_cluster;
            !self.protected.contains(cluster)
                && selected.contains(cluster) == facts.selected.contains(cluster)
        });
        let earlier_apply = catch_up
            .as_ref()
            .map(|(succeeded, _)| succeeded.apply_strategy())
            .or_else(|| self.apply_of_rollback(run));
        let view = InitView {
            run: &self.run_with_class_threshold(run),
            unfit: unfit.as_deref(),
            waits: waits.as_deref(),
            strategy: strategy.map(|strategy| &strategy.spec),
            apply_strategy: earlier_apply.as_ref().unwrap_or(&self.apply),
            policy_index: &facts.policy_index,
            unfulfilled: facts.unfulfilled,
            snapshot: index.map_or(Snapshot::Missing(&known), Snapshot::Found),
            members: &self.members,
            selected,
            bindings: &bindings,
            overrides: &|cluster| {
                let lists = match &catch_up {
                    Some((succeeded, _)) => succeeded.version_for_cluster(cluster).overrides,
                    None => overrides.lists(&on(cluster)),
                };
                (lists.cluster, lists.namespaced)
            },
        };
        let mut result = init(&view, observed.now);
        if let Init::Status(status) = &mut result {
            only_back::skip_earlier_clusters(self.context, run, status);
            notes::report_changes(self.context, run, overrides, status);
        }
        result
    }

    /// The apply strategy of the version that a run goes back to.
    fn apply_of_rollback(&self, run: &UpdateRun) -> Option<ApplyStrategy> {
        let target = version_of_rollback(self.context.observed, &self.context.ledger, run)?;
        let current = EffectiveApply::of(Some(&self.apply));
        Some(target.apply_for_rollback(current).written())
    }

    /// The run with its class's threshold, unless it has its own. The check of its size must leave room for a rollback.
    fn run_with_class_threshold<'r>(&self, run: &'r UpdateRun) -> Cow<'r, UpdateRun> {
        let mut run = Cow::Borrowed(run);
        let threshold = self
            .context
            .observed
            .auto_run_settings()
            .and_then(|it| it.failure_threshold.as_ref());
        if threshold.is_some() && run.spec.failure_threshold.is_none() {
            run.to_mut().spec.failure_threshold = threshold.cloned();
        }
        if default_action(&run) == OnExceeded::Rollback {
            let own = &mut run.to_mut().spec.failure_threshold;
            let own = own.get_or_insert_default();
            own.on_exceeded.get_or_insert(OnExceeded::Rollback);
        }
        run
    }

    /// The next step of a run.
    #[must_use]
    pub(crate) fn advance(
        &self,
        clusters: &ClusterPlans<'a>,
        run: &UpdateRun,
        requests: &[Arc<ApprovalRequest>],
        superseded_by: Option<&str>,
    ) -> RunPlan {
        let run = &*found::with_found_copies(self.context, run, clusters);
        let run = &*pass_over::with_skipped_gates(self.context, run);
        let requests: Vec<&ApprovalRequest> = requests.iter().map(|request| &**request).collect();
        let unfit = unfit(self.facts.picture);
        // A rollback has its own apply strategy, so a strict run doesn't fail for that of the placement.
        let status = run
            .status
            .as_ref()
            .filter(|_| run.annotations().contains_key(ROLLBACK_TO));
        let earlier_apply = status.and_then(|it| it.applied_strategy.as_ref());
        let view = RunView {
            run,
            bindings: &self.bindings,
            requests: &requests,
            members: &self.members,
            selected: &self.facts.selected,
            is_settled: self.facts.is_settled,
            policy_index: &self.facts.policy_index,
            apply_strategy: earlier_apply.unwrap_or(&self.apply),
            unfit: unfit.as_deref(),
            superseded_by,
        };
        let (context, now) = (self.context, self.facts.picture.now);
        let gated = GatedRun::of(context, run);
        let mut input = input::build_run_input(context, &view, gated.as_ref(), clusters);
        for name in &self.protected {
            input.cluster_mut(name).is_protected = true;
        }
        let mut wake_at = None;
        if let Some((gated, status)) = gated.as_ref().zip(run.status.as_ref()) {
            (input.gates, wake_at) = gated.gates(status, clusters);
        }
        let mut plan = next_step(&view, &input, now);
        // This reads all runs of the placement, so it waits until the run goes back or fails.
        if plan.status.rollback_status.is_some()
            || find(&plan.status.conditions, RunCondition::Succeeded).is_some()
        {
            fallback::note_partial_installs(context, run, &mut input);
            fallback::note(context, run, &mut input);
            plan = next_step(&view, &input, now);
        }
        notes::report_unproven_clusters(context, run, gated.as_ref(), &mut plan.status);
        notes::report_version_name(context, run, &mut plan.status);
        notes::report_newer_version(context, run, &mut plan.status);
        plan.wake_at = sooner(plan.wake_at, wake_at);
        plan
    }
}

/// A binding in the form that runs need.
pub(crate) fn to_run_binding<'a>(
    context: &PlanContext<'_>,
    stored: &StoredBinding<'a>,
) -> RunBinding<'a> {
    let is_unknown = context.observed.is_unknown(stored.cluster);
    // A hub that has just started has no connections yet. The clusters' last written status still applies.
    let unheard = is_unknown
        && context
            .member(stored.cluster)
            .and_then(reachable_since)
            .is_some();
    let (binding, fresh) = (stored.binding, Freshness::of(stored.binding, stored.digest));
    RunBinding {
        name: stored.name,
        spec: &binding.spec,
        deleting: stored.is_deleting(),
        moved_by: UPDATE_RUN.raw_value(binding),
        unheard,
        readiness: match is_unknown {
            true if !unheard => Readiness::Unreachable,
            false if stored.is_status_current() => stored.last_reported_readiness(context.observed),
            _ => Readiness::InProgress,
        },
        state: fresh.state(binding),
        why: first_unmet_condition(binding, fresh)
            .map(|it| health_rules::failure_behind(binding, it))
            .or_else(|| pending_status(binding).filter(|it| fresh.covers(it))),
    }
}
