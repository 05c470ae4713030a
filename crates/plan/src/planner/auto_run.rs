//! Automatic update runs (docs/reference/classes.md#automatic-runs). The first matching row applies:
//!
//! | situation | what happens |
//! |---|---|
//! | the ledger changes | nothing else |
//! | a run is active, and no newer version may replace it ([`wanted`]) | it continues, unless it is stuck, or is a rollback that waits |
//! | the latest version has not had its run | a run for it, unless the placement is paused |
//! | clusters lack the last version that succeeded, or are no longer selected | one catch-up run for only these clusters |
//!
//! A cluster without the app needs no run for a version that has passed its stage. Nor does one that has the content of
//! the last success under another index.

mod progress;

use std::collections::{BTreeMap, BTreeSet, HashSet};

use jiff::{SignedDuration, Timestamp};
use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::binding::BindingState;
use windlass_api::class::{AutoRun, GateCondition, GateReason};
use windlass_api::conditions::{RunCondition, RunReason};
use windlass_api::run::{OnExceeded, RunState, UpdateRunSpec};
use windlass_api::scoped::UpdateRun;
use windlass_api::text;
use windlass_gates::{Class, SETTLE_TIME};
use windlass_rollout::run::{Init, is_initialized};
use windlass_status::conditions::time;
use windlass_status::duration;
use windlass_status::runs::{clusters, clusters_in, find, has_started_rollback, index_used};

use self::progress::AutoRunProgress;
use super::cluster::ClusterPlans;
use super::context::PlanContext;
use super::desired::{Turn, VersionRules};
use super::draft::PlanDraft;
use super::gates::automatic::AutoRunIntent;
use super::gates::hold::RolloutChange;
use super::gates::report::GateNote;
use super::gates::runs::unknown_stage_error;
use super::last_copy::LastCopy;
use super::ledger::{Entry, Ledger, Outcome, Version, digest};
use super::observed_state::{Due, Writes};
use super::output::{RunsPlan, sooner};
use super::protection::is_kept_if_deselected;
use super::rollback::is_users_rollback;
use super::runs::{RunFacts, RunPlanner, is_initialized_by, to_run_binding, unresolved};
use super::stored::StoredBinding;
use super::succeeded::LastSucceededVersion;
use super::summary::is_in_progress;
use super::wanted::{self, RunDisposition};
use crate::effect::Effect;
use crate::owner::owner_reference;
use crate::removal::is_selected;

/// The settle time of a placement that a backup has brought back, possibly before its resources and overrides.
const QUIET_AFTER_RESTORE: SignedDuration = SignedDuration::from_mins(2);
/// Maximum length of a run's name.
const LONGEST_NAME: usize = 63;

/// Maximum number of clusters that a message names.
const NAMED: usize = 3;
/// Maximum length of the cause of a failure in a message, in bytes.
const LONGEST_CAUSE: usize = 200;

/// The inputs of the decision.
struct AutoRunPlanner<'a> {
    context: &'a PlanContext<'a>,
    facts: &'a RunFacts<'a>,
    settings: &'a AutoRun,
    progress: AutoRunProgress<'a>,
    succeeded: Option<LastSucceededVersion<'a>>,
}

/// The result of the decision.
#[derive(Default)]
struct NextAutoRun {
    due: Option<Due>,
    /// The run to create now.
    run: Option<UpdateRun>,
    /// Set instead while the run waits for further changes.
    starts_at: Option<Timestamp>,
    /// Says that a newer version waits.
    newer: Option<String>,
}

/// The next run must follow from a ledger that is stored.
fn wait_for_ledger(context: &PlanContext<'_>, draft: &mut PlanDraft<'_>) {
    draft.plan.due.clone_from(&context.observed.due);
    draft.plan.report.kept.push(GateCondition::AutoRun);
    draft.plan.report.auto_run = context
        .observed
        .gate_write_error
        .as_deref()
        .map(run_not_started_note);
}

/// Decides about the next automatic run, and gives clusters their turn between runs.
pub(super) fn plan_auto_run<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    let observed = context.observed;
    let is_admitting = draft.ledger.iter().any(|it| it.run != context.ledger.run);
    if is_admitting {
        return wait_for_ledger(context, draft);
    } else if observed.unselected.is_some() {
        return;
    }
    let Some(settings) = observed
        .auto_run_settings()
        .filter(|_| observed.class_problem().is_none())
    else {
        return;
    };
    let facts = &RunFacts::decided(context, &draft.plan.schedule);
    let lasting = unresolved(&observed.overrides, &facts.selected, &observed.bindings);
    let lasting = lasting.or_else(|| observed.refused.clone());
    let is_changing = observed.snapshot_waits
        || observed.overrides.has_pending_snapshot()
        || observed.writes != Writes::Expected
        || draft.clusters.iter().any(|it| it.stored.is_none());
    if lasting.is_some() || is_changing {
        draft.plan.report.auto_run = lasting.as_deref().map(run_not_started_note);
        draft.plan.report.kept.push(GateCondition::AutoRun);
        return;
    }
    let auto = AutoRunPlanner {
        context,
        facts,
        settings,
        progress: AutoRunProgress::of(context, &draft.plan.runs),
        succeeded: LastSucceededVersion::of(context),
    };
    let catch_up = auto.catch_up_digest();
    if let Some(ledger) = &mut draft.ledger {
        if auto.progress.active_run().is_none() && *ledger == context.ledger {
            ledger.catch_up.take_if(|_| catch_up.is_none());
            accept_without_run(context, ledger);
        }
        if *ledger != context.ledger {
            return wait_for_ledger(context, draft);
        }
    }
    draft.plan.expired_runs = auto.progress.expired_runs();
    let mut next = NextAutoRun::default();
    draft.plan.report.auto_run = Some(auto.plan_next_run(catch_up, &mut next));
    draft.plan.report.newer = next.newer.or(draft.plan.report.newer.take());
    draft.plan.recheck_at = sooner(draft.plan.recheck_at, next.starts_at);
    (draft.plan.due, draft.plan.auto_run) = (next.due, next.run);
    let rules = VersionRules::new(context);
    start_new_clusters(&rules, &draft.plan.runs, &mut draft.clusters);
    let idle = auto
        .succeeded
        .iter()
        .filter(|_| auto.progress.active_run().is_none());
    for stored in idle.flat_map(LastSucceededVersion::bindings_for_runs) {
        let cluster = draft.clusters.get_mut(stored.cluster);
        if let Some(cluster) = cluster.filter(|it| it.update.is_none() && it.has_app()) {
            rules.apply(cluster, Turn::BetweenRuns);
        }
    }
}

/// The version on the hub needs no run if the clusters run a success, and it is that one or changes none of them.
fn accept_without_run<'a>(context: &'a PlanContext<'a>, ledger: &mut Ledger) {
    let latest = context.latest_version();
    if ledger.has_had_run(&latest.digest)
        && !ledger
            .entry(&latest.digest)
            .is_none_or(Entry::has_succeeded)
        || ledger.started.as_ref() == Some(&latest.digest) && context.is_latest_last_success()
    {
        return;
    }
    let mut all = context.bindings_with_version().peekable();
    let running = context.ledger.running().filter(|_| all.peek().is_some());
    let is_good = running.is_none_or(Entry::has_succeeded);
    let changes_nothing = running.is_some() && all.all(|it| context.has_latest_content(it));
    if !is_good || !(changes_nothing || context.is_latest_last_success()) {
        return;
    }
    ledger.started = Some(latest.digest.clone());
    let entry = ledger.make_newest(latest);
    if !entry.has_succeeded() {
        entry.outcome = Outcome::Succeeded;
        // The proof of the same content would be lost with the snapshot of a deleted override.
        let has_fewer = |it: &&Entry| {
            latest
                .overrides
                .iter()
                .all(|key| it.version.overrides.contains(key))
        };
        entry.stages = running
            .filter(has_fewer)
            .map_or_else(|| Some(BTreeMap::new()), |it| it.stages.clone());
    }
}

/// A cluster without the app doesn't wait for a run, which may be days away.
fn start_new_clusters(rules: &VersionRules<'_>, runs: &RunsPlan, all: &mut ClusterPlans<'_>) {
    let (evidence, context) = (rules.evidence(), rules.evidence().context);
    let stored = context
        .observed
        .runs
        .iter()
        .flat_map(|open| clusters(&open.run));
    let next = runs
        .steps
        .iter()
        .flat_map(|it| clusters_in(&it.plan.status));
    let updating = stored.chain(next).filter(|it| is_in_progress(it));
    let mut busy: HashSet<&str> = updating.map(|it| &*it.cluster_name).collect();
    // The removal of an earlier binding would delete the new content, too.
    busy.extend(
        context
            .stored
            .iter()
            .filter(|it| it.is_deleting())
            .map(|it| it.cluster),
    );
    for cluster in all
        .iter_mut()
        .filter(|it| it.role.is_selected() && !it.has_app())
    {
        if cluster.stored.is_some_and(|it| is_selected(it.binding))
            && !busy.contains(&*cluster.name)
        {
            rules.apply(cluster, Turn::BetweenRuns);
        }
        // The run of that version goes on without the cluster, and may still take it back.
        let given = cluster.version_after_plan();
        if given.is_some_and(|it| evidence.is_unverified(&cluster.name, it)) {
            cluster.record.paused_since = Some(time(context.observed.now).0);
        }
    }
}

fn run_not_started_note(why: &str) -> GateNote {
    let message = format!("No update run can start: {why}");
    GateNote::new(GateReason::RunNotStarted, &message)
}

impl AutoRunPlanner<'_> {
    fn plan_next_run(&self, catch_up: Option<String>, plan: &mut NextAutoRun) -> GateNote {
        let (observed, ledger) = (self.context.observed, &self.context.ledger);
        let latest = self.context.latest_version();
        let is_new = !self.context.has_latest_had_run() && self.has_work();
        let (active, is_behind) = (self.progress.active_run(), catch_up.is_some());
        let is_held = is_new && !observed.allows_change(RolloutChange::NewTarget);
        let next = match &self.succeeded {
            _ if is_new && !is_held => Some(self.intent(latest, None)),
            Some(succeeded)
                if active.is_none()
                    && is_behind
                    && catch_up != ledger.catch_up
                    && self.can_catch_up(succeeded) =>
            {
                Some(self.intent(succeeded.version, catch_up))
            }
            _ => None,
        };
        let known = observed.due.as_ref();
        plan.due = next
            .as_ref()
            .map(|it| Due::for_digest(known, digest(&json!(it)), observed.now));
        let yields = |run| {
            is_progressing_with(run, RunReason::UpdateRunStuck)
                || self.is_waiting_rollback(run)
                || wanted::rollback_yields_early(self.context, run)
                || wanted::run_disposition(self.context, run) == RunDisposition::Replaced
        };
        match (active, next) {
            (Some(run), _) if has_started_rollback(run) && (is_held || !is_new || !yields(run)) => {
                self.rollback_note(run, plan)
            }
            (Some(run), None) if !is_held => run_in_progress_note(run, &self.clusters_behind(run)),
            (Some(run), _) if is_held || !yields(run) => {
                let index = latest.index;
                plan.newer = Some(wanted::newer_version_message(self.context));
                run_in_progress_note(
                    run,
                    &format!("; version {index} with the current overrides is next"),
                )
            }
            (None, None) if is_held => {
                plan.newer = Some(wanted::newer_version_message(self.context));
                let message = format!(
                    "Version {} waits until the placement is resumed",
                    latest.index
                );
                GateNote::new(GateReason::Paused, &message)
            }
            (_, Some(next)) => self.plan_run_creation(&next, plan),
            (_, None) => self.idle_note(is_behind),
        }
    }

    /// A fix replaces a person's rollback, except while that is updating clusters.
    fn is_waiting_rollback(&self, run: &UpdateRun) -> bool {
        is_progressing_with(run, RunReason::UpdateRunWaiting)
            && wanted::is_fix_waiting(self.context)
            && is_users_rollback(run, &self.context.observed.bindings)
            && !has_started_rollback(run)
    }

    fn intent(&self, version: &Version, catch_up: Option<String>) -> AutoRunIntent {
        let is_return = catch_up.is_none() && wanted::is_revert_to_good_version(self.context);
        AutoRunIntent {
            after: self.context.ledger.last_uid(self.context.observed),
            version: version.clone(),
            catch_up,
            is_return,
            on_failure: match is_return {
                true => OnExceeded::Stop,
                false => OnExceeded::Rollback,
            },
        }
    }

    /// The note while a run takes its clusters back. It names a fix that waits.
    fn rollback_note(&self, run: &UpdateRun, plan: &mut NextAutoRun) -> GateNote {
        let mut message = format!("Update run {} takes its clusters back", run.name_any());
        if wanted::is_fix_waiting(self.context) {
            let mut newer = wanted::newer_version_message(self.context);
            if self
                .context
                .observed
                .allows_change(RolloutChange::NewTarget)
            {
                newer += &format!(
                    "; to start it before the rollback ends, delete {} {}",
                    run.kind_text(),
                    run.name_any()
                );
            }
            message = format!("{message}. {newer}");
            plan.newer = Some(newer);
        }
        GateNote::new(GateReason::RunInProgress, &message)
    }

    /// Names the first clusters of a stage that a run lacks, as the end of a sentence about that run.
    fn clusters_behind(&self, run: &UpdateRun) -> String {
        let is_first = |stored: &&StoredBinding<'_>| {
            stored.version.is_none()
                && self
                    .succeeded
                    .as_ref()
                    .is_some_and(|it| it.is_first_in_stage(stored))
        };
        let first = self.context.selected_bindings().filter(is_first);
        let mut names = BTreeSet::from_iter(first.map(|it| it.cluster));
        for entry in clusters(run) {
            names.remove(&*entry.cluster_name);
        }
        if names.is_empty() || !is_initialized(run) {
            return String::new();
        }
        format!(
            "; a run for the first clusters of a stage follows: {}",
            text::some_of(names, NAMED)
        )
    }

    /// Whether a version has anything to change. A placement is often created before its resources, and a run without
    /// any would only make them wait.
    fn has_work(&self) -> bool {
        let observed = self.context.observed;
        self.context.selected_bindings().next().is_some()
            && (!observed.manifests.is_empty()
                || self.context.bindings_with_version().next().is_some())
    }

    /// Plans the creation of a run, unless it could not be initialized. That would use up the version's only run.
    fn plan_run_creation(&self, intent: &AutoRunIntent, plan: &mut NextAutoRun) -> GateNote {
        let run = self.new_run(intent);
        if let Some(why) = self.why_run_cannot_start(&run) {
            return run_not_started_note(&why);
        }
        let is_restored = self.context.ledger.last_success().is_some()
            && self.succeeded.is_none()
            && self.context.bindings_with_version().next().is_none();
        let settle_time = self
            .context
            .observed
            .class()
            .map_or(SETTLE_TIME, Class::settle_time);
        let quiet = match intent {
            _ if is_restored => QUIET_AFTER_RESTORE.max(settle_time),
            // A version that has succeeded is complete, so a long settle time would only delay it.
            AutoRunIntent {
                is_return: true, ..
            }
            | AutoRunIntent {
                catch_up: Some(_), ..
            } => settle_time.min(SETTLE_TIME),
            _ => settle_time,
        };
        let at = plan.due.as_ref().and_then(|due| due.settle_deadline(quiet));
        let at =
            at.filter(|at| *at > self.context.observed.now && !self.context.observed.skips_delay);
        let start = at.map(|at| format!(" (at {at:.0})")).unwrap_or_default();
        let when = format!(
            " when it has not changed for {}{start}",
            duration::show(quiet)
        );
        let note = match &self.context.observed.gate_write_error {
            Some(why) => run_not_started_note(why),
            None if is_restored => run_in_progress_note(
                &run,
                &format!("{when}, because a restore may be in progress"),
            ),
            None if quiet > SETTLE_TIME => run_in_progress_note(&run, &when),
            None => run_in_progress_note(&run, ""),
        };
        plan.starts_at = at;
        plan.run = at.is_none().then_some(run);
        note
    }

    fn why_run_cannot_start(&self, run: &UpdateRun) -> Option<String> {
        let (observed, name) = (self.context.observed, &self.settings.strategy_name);
        let class = observed.class()?;
        let Some(strategy) = observed.auto_run_strategy.as_deref() else {
            return Some(format!(
                "ClusterStagedUpdateStrategy {name} does not exist; create it, or correct PlacementClass {}",
                class.name()
            ));
        };
        if let Some(why) = unknown_stage_error(class, name, &strategy.spec) {
            return Some(why);
        }
        let planner = RunPlanner::new(self.context, self.facts);
        match planner.initialize(run, Some(strategy), &observed.overrides) {
            Init::Status(status) if is_initialized_by(&status) => None,
            other => {
                let status = other.into_status();
                find(&status.conditions, RunCondition::Initialized).map(|it| it.message.clone())
            }
        }
    }

    fn new_run(&self, intent: &AutoRunIntent) -> UpdateRun {
        let (observed, index) = (self.context.observed, intent.version.index);
        let key = observed.key();
        let mut suffix = digest(&json!(intent));
        let name = loop {
            let end = format!("-{index}-{}", &suffix[..5]);
            let start = text::start(&key.name, LONGEST_NAME - end.len());
            let name = format!("{}{end}", start.trim_end_matches(['-', '.']));
            if observed.all_runs.iter().all(|run| run.name_any() != name) {
                break name;
            }
            suffix = digest(&json!(suffix));
        };
        let spec = UpdateRunSpec {
            placement_name: key.name.clone(),
            resource_snapshot_index: Some(index.to_string()),
            staged_rollout_strategy_name: self.settings.strategy_name.clone(),
            state: Some(RunState::Run),
            // One cluster's problem must not leave the others on the version that was reverted.
            failure_threshold: self
                .settings
                .failure_threshold
                .clone()
                .filter(|_| !intent.is_return),
            membership_changes: None,
        };
        let mut run = UpdateRun::new(&name, spec).within(&key.namespace);
        intent.write_to(&mut run);
        let mut owner = owner_reference(&key, &observed.uid());
        // The runs of a placement end when it is deleted, so they need not delay that.
        owner.block_owner_deletion = None;
        run.metadata.owner_references = Some(vec![owner]);
        run
    }

    /// A digest of what a catch-up run would do; none if there is nothing to do.
    fn catch_up_digest(&self) -> Option<String> {
        let (observed, succeeded) = (self.context.observed, self.succeeded.as_ref()?);
        let update = |stored: &StoredBinding<'_>| {
            let effect = observed.overrides.effect(&stored.binding.spec);
            // The first clusters of a stage must count the same before and after their update.
            let effect = effect.filter(|_| succeeded.has_passed_stage_of(stored));
            json!([stored.binding.metadata.uid, effect.map(Effect::variables)])
        };
        let mut work: Vec<_> = succeeded.bindings_needing_catch_up().map(update).collect();
        let removals: Vec<_> = self
            .bindings_to_remove()
            .map(|it| json!(it.binding.metadata.uid))
            .collect();
        if !removals.is_empty() && (!work.is_empty() || self.are_replacements_ready()) {
            work.extend(removals);
        }
        (!work.is_empty()).then(|| digest(&json!([succeeded.snapshot, work])))
    }

    fn bindings_to_remove(&self) -> impl Iterator<Item = &StoredBinding<'_>> {
        self.context.stored.iter().filter(|it| {
            it.binding.spec.state == BindingState::Unscheduled
                && !it.is_deleting()
                && it.version.is_some()
                && !self.context.is_cluster_paused(it.cluster)
                && !is_kept_if_deselected(&self.context.observed.placement, it.binding)
        })
    }

    /// Whether a catch-up run has anything to do that doesn't wait for a user's retry.
    fn can_catch_up(&self, succeeded: &LastSucceededVersion<'_>) -> bool {
        succeeded.bindings_for_next_catch_up().next().is_some()
            || self.bindings_to_remove().next().is_some() && self.are_replacements_ready()
    }

    /// Whether the clusters that got their version without a run are ready, so that those they replace can be removed.
    fn are_replacements_ready(&self) -> bool {
        let bindings = self
            .context
            .stored
            .iter()
            .map(|it| to_run_binding(self.context, it));
        let mut new = bindings.filter(|binding| {
            let is_selected = self.facts.selected.contains(&*binding.spec.target_cluster);
            let is_paused = self.context.is_cluster_paused(&binding.spec.target_cluster);
            is_selected && !is_paused && !binding.deleting && binding.moved_by.is_none()
        });
        new.all(|it| it.is_ready())
            && LastCopy::among_deselected(self.context, &self.facts.selected).is_none()
    }

    /// The note while no run is active or due.
    fn idle_note(&self, is_behind: bool) -> GateNote {
        let latest = self.context.latest_version();
        let what = if !self.context.is_latest_last_success() && self.has_work() {
            // Whoever has rejected a version most likely wants a fix, so a retry comes last.
            if let Some(message) = self.progress.rolled_back_message() {
                return GateNote::new(GateReason::VersionNotRolledOut, &message);
            }
            format!("Version {} was not rolled out", latest.index)
        } else if is_behind {
            "Some clusters could not catch up".to_owned()
        } else if self.has_work() {
            return GateNote::new(GateReason::UpToDate, "No update run is needed");
        } else {
            let message = "An update run starts when the placement selects objects and clusters";
            return GateNote::new(GateReason::UpToDate, message);
        };
        let cause = text::shortened(&self.progress.last_attempt_message(), LONGEST_CAUSE);
        let mut letters = cause.trim_end_matches('.').chars();
        let first = letters.next().unwrap_or_default().to_uppercase();
        let message = format!(
            "{first}{}. {what}; to try again: windlass run retry {}",
            letters.as_str(),
            self.progress.retry_target()
        );
        GateNote::new(GateReason::VersionNotRolledOut, &message)
    }
}

fn run_in_progress_note(run: &UpdateRun, rest: &str) -> GateNote {
    let index = index_used(run).map(|index| index.to_string());
    let index = index.or_else(|| run.spec.resource_snapshot_index.clone());
    let what = index.map_or("the latest version".to_owned(), |it| {
        format!("version {it}")
    });
    let message = format!("Update run {} rolls out {what}{rest}", run.name_any());
    GateNote::new(GateReason::RunInProgress, &message)
}

/// A run that a user has stopped has no such reason, so that decision always holds.
fn is_progressing_with(run: &UpdateRun, reason: RunReason) -> bool {
    let status = run.status.as_ref();
    let progressing = status.and_then(|it| find(&it.conditions, RunCondition::Progressing));
    run.spec.state == Some(RunState::Run)
        && progressing.is_some_and(|it| it.reason == reason.as_str())
}
