//! What a run must know besides the specs of its bindings. The value of each cluster comes from its [`ClusterPlan`].

use std::collections::{BTreeMap, BTreeSet, HashMap};

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::binding::Progress;
use windlass_api::class::class_of;
use windlass_api::conditions::{RunCondition, Stage};
use windlass_api::decisions::{Pause, by_user_suffix};
use windlass_api::registry::{keys, reasons};
use windlass_api::run::{ClusterStatus, ClusterVersion, OnExceeded};
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::{
    ClusterUnavailability, MAX_BAKE_TIME, PausedCluster, RunAbortReason, RunBinding, RunCluster,
    RunInput, RunView, Stability, Wait,
};
use windlass_status::freshness::Freshness;
use windlass_status::processing::reachable_since;
use windlass_status::ready::{Readiness, only_drifted};
use windlass_status::runs::{clusters, find, is_changed_by_run};

use super::gates::GatedRun;
use super::{failures, replacements};
use crate::binding_status::kept::kept_record;
use crate::overrides::pinned;
use crate::planner::cluster::{ClusterPlan, ClusterPlans};
use crate::planner::context::PlanContext;
use crate::planner::gates::automatic::{default_action, is_automatic, is_catch_up};
use crate::planner::gates::hold::RolloutChange;
use crate::planner::gates::runs::gives_later_index;
use crate::planner::last_copy::LastCopy;
use crate::planner::stored::StoredBinding;
use crate::planner::wanted::{self, RunDisposition};
use crate::planner::{division, summary};
use crate::record::Labels;
use crate::renames::awaits_hand_over;

/// The bindings of `view` are those of the context, in the same order. `gated` is none for a proven rollback.
pub(super) fn build_run_input<'a>(
    context: &PlanContext<'a>,
    view: &RunView<'a>,
    gated: Option<&GatedRun<'_>>,
    plans: &ClusterPlans<'a>,
) -> RunInput<'a> {
    let (run, goes_back) = (view.run, gated.is_none_or(GatedRun::asks_for_rollback));
    // A run that a user has written as a manifest does what it says, as in KubeFleet.
    let is_ours = [keys::REQUESTED_BY, keys::NOW].map(|key| run.annotations().contains_key(key));
    // `--to` can name a version that has only reached the first stages. Nobody may hurry it through the others.
    let is_advance = || gated.is_some() && gives_later_index(run, &context.observed.bindings);
    let of_class = context
        .observed
        .auto_run_settings()
        .filter(|_| gated.is_some());
    let mut input = RunInput {
        blocked: summary::run_blockers_message(context.observed, context.latest, run),
        is_partial: is_catch_up(run),
        is_rollback: goes_back && (is_automatic(run) || is_ours.contains(&true) && !is_advance()),
        has_new_content: gated.is_some(),
        needs_new_cluster: division::needs_new_cluster(context, plans),
        abort: abort_reason(context, run),
        threshold: of_class.and_then(|it| it.failure_threshold.clone()),
        on_failure: default_action(run),
        ..RunInput::default()
    };
    let compares_content = input.is_rollback || context.observed.class().is_some();
    let needs_all = compares_content || plans.iter().any(|it| it.pause().is_some());
    let entries = clusters(run).filter(|it| needs_all || it.previous.is_some());
    let reader = RunClusterReader {
        context,
        run,
        gated,
        selected: view.selected,
        entries: entries.map(|it| (&*it.cluster_name, it)).collect(),
        labels: pinned::run_pinned_labels(run),
        compares_content,
        judges_again: checks_for_regressions(context, run),
        counts_failures: input.on_failure == OnExceeded::Rollback,
    };
    for (plan, binding) in plans.iter().zip(view.bindings) {
        let name = binding.spec.target_cluster.as_str();
        let mut new = RunCluster::default();
        // A cluster has several plans while it has several bindings.
        reader.fill_run_cluster(
            plan,
            binding,
            input.clusters.get_mut(name).unwrap_or(&mut new),
        );
        if new != RunCluster::default() {
            input.clusters.insert(name, new);
        }
    }
    // No check or report covers a cluster between its deleted binding and the successor that this plan creates.
    let rebound = plans.iter().filter(|it| {
        reader.judges_again && it.stored.is_none() && it.version_after_plan().is_some()
    });
    for deleted in rebound.filter_map(|it| context.predecessor(&it.name)) {
        input.cluster_mut(deleted.cluster).unavailable =
            Some(ClusterUnavailability { since: None });
    }
    replacements::add_replacements_to_input(context, run, &mut input);
    keep_last_copy(context, view, &mut input);
    input
}

/// A run waits only for a replacement that is starting. Any other may need the next run, which it would hold back.
fn keep_last_copy<'a>(context: &PlanContext<'_>, view: &RunView<'a>, input: &mut RunInput<'a>) {
    let Some(last) = LastCopy::among_deselected(context, view.selected).filter(|_| view.is_settled)
    else {
        return;
    };
    for binding in view
        .bindings
        .iter()
        .filter(|it| it.name == last.stored.name)
    {
        let name = binding.spec.target_cluster.as_str();
        let cluster = input.cluster_mut(name);
        cluster.lacks_replacement = !last.has_starting_replacement(context);
        let wait = Wait::on_cluster("for the replacement of the last serving copy", name);
        cluster.removal_wait.get_or_insert(wait);
    }
}

/// Reads the plans of clusters for one run.
struct RunClusterReader<'a> {
    context: &'a PlanContext<'a>,
    run: &'a UpdateRun,
    gated: Option<&'a GatedRun<'a>>,
    selected: &'a BTreeSet<&'a str>,
    /// The run's entries, as far as they are needed.
    entries: HashMap<&'a str, &'a ClusterStatus>,
    /// The labels of the clusters when the run started.
    labels: BTreeMap<String, Labels>,
    compares_content: bool,
    judges_again: bool,
    /// Whether the failures that clusters report count without a threshold.
    counts_failures: bool,
}

impl RunClusterReader<'_> {
    fn fill_run_cluster(
        &self,
        plan: &ClusterPlan<'_>,
        binding: &RunBinding<'_>,
        cluster: &mut RunCluster,
    ) {
        let (context, Some(stored)) = (self.context, plan.stored) else {
            return;
        };
        self.add_versions(stored, cluster);
        cluster.keeps_unknown_version |= kept_record(stored.binding).is_some();
        cluster.is_failing |= is_failing(stored, binding);
        cluster.awaits_hand_over |=
            !stored.is_deleting() && stored.is_status_current() && awaits_hand_over(stored.binding);
        if self.counts_failures && !stored.is_deleting() {
            cluster.failures = failures::reported_failures(stored, binding);
        }
        cluster.unapplied_since = cluster.unapplied_since.max(unapplied_since(stored));
        let reset_at = stored
            .record
            .reporter
            .as_ref()
            .and_then(|it| it.reset_at.as_ref());
        cluster.reports_since = cluster.reports_since.max(reset_at.map(|it| it.0));
        cluster.lacks_replicas |= stored.has_any_zero_share();
        cluster.is_absent |= context.is_down_with_replicas_moved(stored);
        cluster.is_draining |= context.are_replicas_still_needed(stored);
        if !stored.is_deleting() && stored.version.is_some() {
            cluster.stability = cluster.stability.max(stability(context, stored, binding));
        }
        if self.judges_again && !stored.is_deleting() {
            cluster.unavailable =
                cluster_unavailability(context, stored, binding).or(cluster.unavailable);
        }
        if let Some(gated) = self
            .gated
            .filter(|_| !plan.holds.is_empty() && plan.has_binding_after_plan())
        {
            cluster.update_wait = gated
                .wait_for_cluster(plan, gated.change_on(&plan.name))
                .or(cluster.update_wait.take());
            if !self.selected.contains(stored.cluster) {
                cluster.removal_wait = gated
                    .wait_for_cluster(plan, RolloutChange::Removal)
                    .or(cluster.removal_wait.take());
            }
        }
        if let Some(pause) = plan.pause().filter(|_| plan.has_binding_after_plan()) {
            self.add_pause(pause, stored, binding, cluster);
        }
    }

    fn add_pause(
        &self,
        pause: &Pause,
        stored: &StoredBinding<'_>,
        binding: &RunBinding<'_>,
        cluster: &mut RunCluster,
    ) {
        let entry = self.entries.get(stored.cluster);
        let given = entry.and_then(|it| {
            self.context
                .pinned_version_from_run(self.run, it, &self.labels)
        });
        let both = stored.version.as_ref().zip(given);
        let has_content = both.is_some_and(|(has, given)| has.has_content_of(&given));
        let paused = PausedCluster {
            pause: pause.clone(),
            is_up_to_date: has_content
                && binding.is_ready()
                && !entry.is_some_and(|it| is_changed_by_run(it)),
        };
        cluster.is_unchanged |= has_content;
        // The run may end in the step that skips the cluster, and only this record lets the cluster catch up then.
        if stored.record.paused_since.is_some() {
            cluster.paused = Some(paused);
        } else {
            let wait = paused.wait(stored.cluster);
            (cluster.update_wait, cluster.removal_wait) = (Some(wait.clone()), Some(wait));
        }
    }

    /// Adds how the version of a binding differs from those that the run and its rollback give it.
    fn add_versions(&self, stored: &StoredBinding<'_>, cluster: &mut RunCluster) {
        let (name, overrides) = (stored.cluster, &self.context.observed.overrides);
        let entry = || self.entries.get(name).copied();
        let effect = stored.version.as_ref().and_then(|it| it.effect);
        let changes =
            |labels: &Labels| effect != overrides.effect_with_labels(&stored.binding.spec, labels);
        if stored.is_updated_by(self.run) {
            let before = stored.pinned_labels().and_then(|it| it.before.as_ref());
            cluster.is_relabelled_back |= before.is_some_and(changes);
            if let Some(ran) = &stored.record.previous_version
                && stored.found.is_none()
                && entry().and_then(|it| it.previous.as_ref()) != Some(ran)
                && !entry().is_some_and(|it| is_recreated(stored, it, ran))
            {
                cluster.rollback_version = Some(Box::new(ran.clone()));
            }
        } else {
            cluster.is_relabelled |=
                changes(self.labels.get(name).unwrap_or(overrides.labels(name)));
        }
        cluster.is_unchanged |= self.compares_content
            && entry().is_some_and(|it| self.context.is_unchanged_by(self.run, it, stored));
    }
}

/// Whether a binding is younger than its cluster's update. Only the run then knows what the cluster had before.
fn is_recreated(stored: &StoredBinding<'_>, entry: &ClusterStatus, ran: &ClusterVersion) -> bool {
    let created = stored.binding.creation_timestamp().map(|it| it.0);
    find(&entry.conditions, RunCondition::Started).is_some_and(|it| {
        let started = Some(it.last_transition_time.0);
        // Times have whole seconds. Within the same one, a binding that knows an earlier version came first.
        created > started || created == started && ran.resource_snapshot_name.is_none()
    })
}

fn is_failing(stored: &StoredBinding<'_>, binding: &RunBinding<'_>) -> bool {
    binding.readiness.has_failed()
        || stored.is_status_current() && stored.binding.state().failing.is_some()
}

fn unapplied_since(stored: &StoredBinding<'_>) -> Option<Timestamp> {
    let failed = stored.binding.status.as_ref()?.failed_placements.as_ref()?;
    let unapplied = failed
        .iter()
        .filter(|it| it.condition.type_ == Stage::Applied.as_str());
    unapplied
        .map(|it| it.condition.last_transition_time.0)
        .min()
}

fn abort_reason(context: &PlanContext<'_>, run: &UpdateRun) -> Option<RunAbortReason> {
    if let Some(user) = run.annotations().get(keys::ABORT_BY) {
        return Some(RunAbortReason {
            reason: reasons::ABORTED_BY_USER,
            message: format!("the run was aborted{}", by_user_suffix(Some(user))),
        });
    }
    (wanted::run_disposition(context, run) == RunDisposition::Withdrawn).then(|| RunAbortReason {
        reason: reasons::VERSION_WITHDRAWN,
        message: match wanted::is_latest_due_for_run(context) {
            true => "the version was reverted on the hub".to_owned(),
            false => "the hub has another version, which has succeeded".to_owned(),
        },
    })
}

/// Whether a run keeps judging its finished clusters. A plain run doesn't, as in KubeFleet.
fn checks_for_regressions(context: &PlanContext<'_>, run: &UpdateRun) -> bool {
    let strategy = run.status.iter().flat_map(|it| &it.strategy_snapshot);
    let mut stages = strategy.flat_map(|it| &it.stages);
    is_automatic(run)
        || class_of(&*context.observed.placement).is_some()
        || run.spec.failure_threshold.is_some()
        || stages.any(|it| it.failure_threshold.is_some())
}

fn stability(
    context: &PlanContext<'_>,
    stored: &StoredBinding<'_>,
    binding: &RunBinding<'_>,
) -> Stability {
    if cluster_unavailability(context, stored, binding).is_some() {
        return Stability::Unavailable;
    }
    context
        .available_since(stored)
        .filter(|it| context.observed.now.duration_since(*it) < MAX_BAKE_TIME)
        .map_or(Stability::Stable, Stability::AvailableSince)
}

/// None if a cluster is available. An unreachable one is if its last report doesn't deny it, and so is one that has
/// only drifted.
fn cluster_unavailability(
    context: &PlanContext<'_>,
    stored: &StoredBinding<'_>,
    binding: &RunBinding<'_>,
) -> Option<ClusterUnavailability> {
    let state = Freshness::of(stored.binding, stored.digest).state(stored.binding);
    let is_unmet = state.progress != Progress::Unknown && !state.progress.is_done();
    let since = match binding.readiness {
        Readiness::Ready | Readiness::ReadyAt(_) => return None,
        Readiness::Unreachable if !is_unmet || state.progress.stage() == Stage::Applied => {
            return None;
        }
        Readiness::Unreachable => None,
        _ if binding.unheard => None,
        _ if only_drifted(stored.binding) == Some(0) => return None,
        _ => {
            let reachable = context.member(stored.cluster).and_then(reachable_since);
            state
                .since
                .filter(|_| is_unmet)
                .and_then(|it| reachable.max(Some(it)))
        }
    };
    Some(ClusterUnavailability { since })
}
