//! What the open runs of a placement add to its ledger. Each plan may repeat it.

use std::collections::{BTreeMap, HashMap};

use windlass_api::conditions::{RunCondition, Status};
use windlass_api::registry::{condition_types, reasons};
use windlass_api::run::{RunState, StageConfig, StageStatus};
use windlass_api::scoped::UpdateRun;
use windlass_gates::Class;
use windlass_rollout::run::{is_initialized, is_over};
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::conditions::time;
use windlass_status::defaults::EffectiveApply;
use windlass_status::runs::{self, clusters, has_started_rollback, has_succeeded, index_used};

use crate::planner::context::PlanContext;
use crate::planner::evidence::LoadedVersion;
use crate::planner::gates::automatic::{AutoRunIntent, RunAdmission, is_automatic, is_catch_up};
use crate::planner::gates::runs::{has_skipped_gates, is_rollback};
use crate::planner::ledger::{Entry, Ledger, Outcome, StageId, Target, Verdict, Version};
use crate::planner::output::RunsPlan;
use crate::planner::rollback::{deciding_run, is_users_rollback};
use crate::planner::runs::{is_only_back, version_of_rollback};
use crate::planner::stages::{StageSelectors, configured_stages};
use crate::removal::selected;

pub(super) fn record_runs<'a>(context: &'a PlanContext<'a>, plan: &RunsPlan, ledger: &mut Ledger) {
    let observed = context.observed;
    // What the ledger says about a run whose status can't be written stays, or each attempt would write it twice.
    let open = observed.runs.iter().filter(|it| !it.is_stuck);
    let all = Vec::from_iter(open.map(|it| plan.after_step(&it.run)));
    let deciding = deciding_run(&observed.placement, all.iter().map(|it| &**it));
    for run in &all {
        let is_prepared = run.spec.state.unwrap_or_default() == RunState::Initialize;
        if is_initialized(run)
            && !is_prepared
            && let Some(version) = version_of(context, ledger, run)
        {
            let entry = ledger.entry_mut(&version.digest);
            if let Some(entry) =
                entry.filter(|it| it.run == run.metadata.uid && !has_succeeded(run))
            {
                (entry.outcome, entry.run) = (Outcome::Open, None);
            }
            if deciding.is_some_and(|it| it.metadata.uid == run.metadata.uid) {
                record_start(context, run, &version, ledger);
            }
            record_verdicts(context, run, ledger.add(&version));
            record_end(context, run, &version, ledger);
            record_target(context, run, &version, ledger);
        }
    }
    admit_created_run(context, ledger);
}

/// Names the automatic run that the hub has created last.
fn admit_created_run(context: &PlanContext<'_>, ledger: &mut Ledger) {
    let runs = context.observed.runs.iter().map(|open| &*open.run);
    let next = runs.filter(|run| !is_initialized(run)).filter_map(|run| {
        match context.ledger.admission(context.observed, run) {
            RunAdmission::Next(intent) => Some((run, intent)),
            _ => None,
        }
    });
    if let Some((run, intent)) = next.max_by_key(|(run, _)| &run.metadata.creation_timestamp) {
        ledger.admit(run, intent);
    }
}

fn record_start(
    context: &PlanContext<'_>,
    run: &UpdateRun,
    version: &Version,
    ledger: &mut Ledger,
) {
    if has_started_rollback(run) || is_over(run) && !has_succeeded(run) {
        return;
    }
    if is_users_rollback(run, &context.observed.bindings) {
        let is_new = ledger.entry(&version.digest).is_none();
        ledger.go_back(version);
        // The version before, with other overrides or another apply strategy, stands for it.
        if is_new && is_only_back(run) && ledger.previous().is_some_and(Entry::has_succeeded) {
            ledger.add(version).outcome = Outcome::Succeeded;
        }
        return;
    }
    if !is_automatic(run) && version.digest == context.latest_version().digest {
        ledger.started = Some(version.digest.clone());
    }
    // A revert that fails must not have made the ledger forget what the clusters still run.
    if !ledger.is_recent_success(&version.digest) {
        ledger.make_newest(version).reopen();
    }
}

fn record_verdicts<'a>(context: &'a PlanContext<'a>, run: &'a UpdateRun, entry: &mut Entry) {
    if !entry.has_succeeded() {
        entry.stages.get_or_insert_default();
    }
    let has_gates = !has_skipped_gates(run, &context.observed.bindings);
    let has_failed = has_failed(run);
    for (config, stage) in configured_stages(run).filter(|_| has_gates) {
        let id = StageId::of(config);
        let is_known = entry.verdict(&id) == Some(Verdict::Passed);
        let mut results = stage.clusters.iter().map(|it| &it.conditions);
        // A cluster can fail after its stage has ended.
        let is_bad = has_failed
            && !stage.clusters.is_empty()
            && (!runs::is(&stage.conditions, RunCondition::Succeeded)
                || results.any(|it| {
                    runs::find(it, RunCondition::Succeeded)
                        .is_some_and(|it| it.status == Status::False.as_str())
                }));
        if is_bad && !(is_known && entry.has_succeeded()) {
            let all = entry.stages.get_or_insert_default();
            all.insert(id, Verdict::Failed);
        } else if !is_known && runs::is(&stage.conditions, RunCondition::Succeeded) {
            for id in passed_stages(context, run, config, stage) {
                let all = entry.stages.get_or_insert_default();
                all.insert(id, Verdict::Passed);
            }
        }
    }
}

/// The stages for which the end of one in a run counts. They are those of the class, even if the run has others.
fn passed_stages<'a>(
    context: &'a PlanContext<'a>,
    run: &'a UpdateRun,
    config: &StageConfig,
    stage: &StageStatus,
) -> Vec<StageId> {
    let mut bound = context.selected_by_cluster();
    bound.retain(|_, it| it.version.is_some());
    let finished = stage.clusters.iter();
    let finished = finished.filter(|it| runs::is(&it.conditions, RunCondition::Succeeded));
    let mut witnesses = finished.map(|it| bound.get(&*it.cluster_name));
    let (id, selectors) = (StageId::of(config), StageSelectors::for_run(context, run));
    if selectors.config(&id).is_none() && !is_catch_up(run) {
        return Vec::from_iter(witnesses.filter_map(|it| selectors.stage_of(it?).cloned()));
    }
    // A stage that loses its clusters may end before its checks have a verdict.
    let mut checks = context.observed.class().into_iter().flat_map(Class::checks);
    let is_checked = checks.any(|it| it.applies_to(&config.name));
    Vec::from_iter(
        witnesses
            .any(|it| it.is_some() || !is_checked)
            .then_some(id),
    )
}

fn record_end(context: &PlanContext<'_>, run: &UpdateRun, version: &Version, ledger: &mut Ledger) {
    if has_succeeded(run) && !is_catch_up(run) {
        // Clusters that this run has skipped get another catch-up run.
        ledger.catch_up = None;
        // Such a rollback leaves out the clusters that the version has not reached, so it proves nothing new.
        if is_only_back(run) {
            return;
        }
        let entry = match is_users_rollback(run, &context.observed.bindings) {
            true => ledger.add(version),
            false => ledger.make_newest(version),
        };
        if !entry.has_succeeded() {
            (entry.outcome, entry.run) = (Outcome::Succeeded, run.metadata.uid.clone());
        }
        if let Some(all) = &mut entry.stages {
            all.retain(|_, it| *it == Verdict::Passed);
        }
    } else if is_withdrawn(run) {
        // It has not failed, so it gets another run if it comes back. Until then, no new cluster gets it.
        let is_last = ledger.run == run.metadata.uid && !ledger.is_last_success(&version.digest);
        ledger
            .started
            .take_if(|it| is_last && *it == version.digest);
        let entry = ledger.add(version);
        if !entry.has_succeeded() {
            entry.stages = Some(BTreeMap::new());
        }
    } else if has_failed(run) {
        let entry = ledger.add(version);
        let mut verdicts = entry.stages.iter().flatten();
        if !entry.has_succeeded() && verdicts.any(|(_, it)| *it == Verdict::Failed) {
            entry.outcome = Outcome::Rejected;
        }
    }
}

/// Notes where a run leaves its clusters, for those that it has passed over.
fn record_target(
    context: &PlanContext<'_>,
    run: &UpdateRun,
    version: &Version,
    ledger: &mut Ledger,
) {
    let is_own = |it: &&Entry| it.version.digest == version.digest;
    let (entry, is_back) = match has_started_rollback(run) {
        _ if is_catch_up(run) => return,
        true => {
            let earlier = ledger.last_success().or_else(|| ledger.previous());
            (earlier.filter(|it| !is_own(it)), true)
        }
        false if !has_succeeded(run) => return,
        false => (
            ledger.entry(&version.digest),
            is_rollback(run, &context.observed.bindings),
        ),
    };
    let Some(version) = entry.map(|it| it.version.digest.clone()) else {
        return;
    };
    let mut known = ledger.target.iter();
    if known.any(|it| it.run == run.metadata.uid && it.version == version) {
        return;
    }
    let stages = configured_stages(run).filter(|_| context.observed.auto_run_settings().is_none());
    let stages = stages.map(|(it, _)| StageConfig {
        name: it.name.clone(),
        label_selector: it.label_selector.clone(),
        max_concurrency: it.max_concurrency.clone(),
        ..StageConfig::default()
    });
    ledger.target = Some(Target {
        version,
        run: run.metadata.uid.clone(),
        since: Some(time(context.observed.now).0),
        is_back,
        stages: stages.collect(),
    });
}

/// Whether a run has failed or was aborted. One that is taken over or withdrawn says nothing against its version.
fn has_failed(run: &UpdateRun) -> bool {
    let mut status = run.status.iter();
    let is_taken_over = status.any(|it| runs::is(&it.conditions, RunCondition::Superseded));
    !is_withdrawn(run)
        && (has_started_rollback(run) || is_over(run) && !has_succeeded(run) && !is_taken_over)
}

fn is_withdrawn(run: &UpdateRun) -> bool {
    let status = run.status.as_ref();
    let aborted = status.and_then(|it| runs::find_custom_condition(it, condition_types::ABORTED));
    aborted.is_some_and(|it| it.reason == reasons::VERSION_WITHDRAWN)
}

/// The version of a run. A user's run names only snapshots, which several versions may give its clusters.
fn version_of<'a>(
    context: &'a PlanContext<'a>,
    ledger: &'a Ledger,
    run: &UpdateRun,
) -> Option<Version> {
    let (latest, index) = (context.latest_version(), index_used(run)?);
    let intended = AutoRunIntent::of(run).filter(|_| is_automatic(run));
    let requested = || version_of_rollback(context.observed, ledger, run).cloned();
    let intended = intended.map(|it| it.version).or_else(requested);
    let fits = |version: &Version| is_given_by(context, version, run);
    if let Some(version) = intended
        .filter(|it| is_catch_up(run) || (it.index == index || !is_automatic(run)) && fits(it))
    {
        return Some(version);
    }
    let known = ledger.versions.iter().filter(|it| fits(&it.version));
    let known = known.max_by_key(|it| (it.version.digest == latest.digest, !it.is_rejected()));
    let own = || {
        let apply = run.status.as_ref()?.applied_strategy.as_ref();
        let each = clusters(run).map(|it| (&*it.cluster_name, it.into()));
        context.observed.version_on_clusters(index, apply, each)
    };
    known
        .map(|it| it.version.clone())
        .or_else(|| is_for_latest(context, run).then(|| latest.clone()))
        .or_else(own)
}

/// Whether a run gives its clusters a version. An automatic run only has to name none of another version's overrides.
fn is_given_by<'a>(context: &'a PlanContext<'a>, version: &'a Version, run: &UpdateRun) -> bool {
    let group = index_used(run).and_then(|it| context.observed.groups.get(it));
    let apply = run.status.as_ref();
    let apply = apply.and_then(|it| it.applied_strategy.as_ref());
    if !group.is_some_and(|it| it.hash().is_some_and(|it| version.has_resources(it)))
        || EffectiveApply::of(apply) != EffectiveApply::of(version.apply.as_ref())
    {
        return false;
    }
    let loaded = LoadedVersion::new(context, version);
    clusters(run).all(|entry| {
        let (name, given) = (&entry.cluster_name, OverrideSnapshots::from(entry));
        let is_named = || given.keys().all(|key| version.has_override(&key));
        match is_automatic(run) || context.member(name).is_none() {
            true => is_named(),
            false => context
                .version_from_run(run, entry)
                .is_some_and(|it| loaded.is(name, &it)),
        }
    })
}

/// Whether a run gives its clusters what the latest version would give them.
pub(in crate::planner) fn is_for_latest(context: &PlanContext<'_>, run: &UpdateRun) -> bool {
    let observed = context.observed;
    let applied = run.status.as_ref();
    let applied = applied.and_then(|it| it.applied_strategy.as_ref());
    if index_used(run) != Some(context.latest.index)
        || EffectiveApply::of(applied) != EffectiveApply::of(observed.apply_strategy())
    {
        return false;
    }
    let specs = selected(&observed.bindings).map(|it| (&it.spec.target_cluster, &it.spec));
    let specs: HashMap<_, _> = specs.collect();
    clusters(run).all(|cluster| {
        let lists = specs
            .get(&cluster.cluster_name)
            .map(|it| observed.overrides.lists(it));
        lists.is_none_or(|lists| lists.as_snapshots() == OverrideSnapshots::from(cluster))
    })
}
