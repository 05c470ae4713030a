//! Under strategy External, the step that lets a cluster catch up with the runs that have ended during its pause
//! (docs/reference/decisions.md#pause-a-cluster). An open run takes a resumed cluster back by itself.
//!
//! The binding records since when the cluster is paused, until it gets a version or has missed none. So the status of
//! an old run never takes back a later change. The newest run that has ended since then decides:
//!
//! | the run | the cluster |
//! |---|---|
//! | has succeeded without it, and its stage has passed | gets the run's version |
//! | has taken its other clusters back | goes back, too |
//! | has failed without changing it, and was no rollback | follows the run before |
//! | otherwise | stays |

use std::collections::{BTreeMap, HashMap};

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::collections::StableSort;
use windlass_api::conditions::RunCondition;
use windlass_api::run::{ClusterStatus, StageConfig, StageStatus};
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::{concurrency_limit, is_over};
use windlass_status::assignment::Assignment;
use windlass_status::conditions::time;
use windlass_status::runs::{self, has_started_rollback, has_succeeded, skipped_for_pause_at};

use super::cluster::admission::{Admission, asked_change};
use super::cluster::{ClusterPlan, RunDirection, RunOrigin, VersionOrigin};
use super::context::PlanContext;
use super::draft::PlanDraft;
use super::evidence::Evidence;
use super::gates::hold::{RolloutChange, RolloutHold};
use super::gates::runs::{has_skipped_gates, write_order};
use super::ledger::StageId;
use super::runs::to_run_binding;
use super::stages::{configured_stages, rollback_clusters};
use super::stored::StoredBinding;
use super::version::ResolvedVersion;
use crate::overrides::pinned::run_pinned_labels;
use crate::record::Labels;

pub(super) fn catch_up_after_pause<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    let is_concerned =
        |it: &ClusterPlan<'_>| it.pause().is_some() || it.record.paused_since.is_some();
    if !draft.clusters.iter().any(is_concerned) {
        return;
    }
    let mut catch_up = CatchUp::of(context);
    let clusters = draft.clusters.iter_mut();
    for cluster in clusters.filter(|it| is_concerned(it) && it.has_binding_after_plan()) {
        let before = cluster.record.paused_since;
        if !context.observed.uses_runs() {
            cluster.record.paused_since = None;
        } else if cluster.pause().is_some() {
            cluster.record.paused_since = before.or(Some(time(context.observed.now).0));
            report_if_behind(context, cluster);
        } else if !catch_up.advance(cluster) {
            cluster.record.paused_since = None;
        }
        draft.continues |= cluster.record.paused_since != before;
    }
    draft.plan.report.is_catching_up = catch_up.has_work;
}

fn report_if_behind(context: &PlanContext<'_>, cluster: &mut ClusterPlan<'_>) {
    let is_behind = cluster
        .stored
        .is_none_or(|it| !context.has_latest_content(it));
    let mut open = context.observed.runs.iter();
    let is_awaited = open.any(|it| has_passed_over(&it.run, &cluster.name));
    if (is_behind || is_awaited) && cluster.role.is_selected() {
        // The other holds matter only once the cluster is resumed.
        let pause = cluster.pause().cloned().map(RolloutHold::ClusterPaused);
        cluster.waits_for.extend(pause);
    }
}

/// A stage of a run, with the entry of a cluster.
#[derive(Clone, Copy)]
struct Seat<'a> {
    config: &'a StageConfig,
    stage: &'a StageStatus,
    entry: &'a ClusterStatus,
}

/// A run that has ended, by cluster.
struct FinishedRun<'a> {
    run: &'a UpdateRun,
    labels: BTreeMap<String, Labels>,
    seats: HashMap<&'a str, Seat<'a>>,
    /// The entries of its own rollback.
    back: HashMap<&'a str, &'a ClusterStatus>,
}

impl<'a> FinishedRun<'a> {
    fn of(run: &'a UpdateRun) -> Self {
        let seats = configured_stages(run).flat_map(|(config, stage)| {
            let seat = move |entry: &'a ClusterStatus| {
                (
                    &*entry.cluster_name,
                    Seat {
                        config,
                        stage,
                        entry,
                    },
                )
            };
            stage.clusters.iter().map(seat)
        });
        let back = rollback_clusters(run);
        Self {
            run,
            labels: run_pinned_labels(run),
            seats: seats.collect(),
            back: back.map(|it| (&*it.cluster_name, it)).collect(),
        }
    }

    /// When it passed over a cluster, on its way to the version that it has left the others with.
    fn passed_over_at(&self, cluster: &str) -> Option<Timestamp> {
        match has_succeeded(self.run) {
            true => skipped_for_pause_at(self.seats.get(cluster)?.entry),
            false => skipped_for_pause_at(self.back.get(cluster)?),
        }
    }

    /// Whether the runs before it no longer say what a cluster should have.
    fn decides_about(&self, context: &PlanContext<'_>, cluster: &str) -> bool {
        self.seats.get(cluster).is_some_and(|seat| {
            has_succeeded(self.run)
                || seat.entry.previous.is_some()
                || self.back.contains_key(cluster)
                || asked_change(context, self.run) == RolloutChange::Rollback
        })
    }
}

/// What a cluster has missed during its pause.
struct MissedChange<'a> {
    run: &'a UpdateRun,
    seat: Seat<'a>,
    version: ResolvedVersion,
    origin: RunOrigin,
    /// How many of the other paused clusters of its stage are being updated.
    under_way: usize,
}

struct CatchUp<'a> {
    context: &'a PlanContext<'a>,
    /// The newest first.
    ended: Vec<FinishedRun<'a>>,
    /// The bindings that have their version from a run, and are not ready with it, although they could be.
    unready: Vec<&'a StoredBinding<'a>>,
    /// How many clusters of each stage this plan has started.
    started: HashMap<&'a str, usize>,
    /// Whether a resumed cluster has missed a change.
    has_work: bool,
}

impl<'a> CatchUp<'a> {
    fn of(context: &'a PlanContext<'a>) -> Self {
        let is_resumed = |it: &StoredBinding<'_>| {
            it.record.paused_since.is_some() && !context.is_cluster_paused(it.cluster)
        };
        let is_needed = context.stored.iter().any(is_resumed);
        let ended = context
            .observed
            .all_runs
            .iter()
            .filter(|run| is_needed && is_over(run));
        let mut ended = Vec::from_iter(ended.map(|run| FinishedRun::of(run)));
        ended.stable_sort_by_key(|it| {
            // Times have whole seconds.
            let written = write_order(it.run);
            (end_of(it.run), it.run.creation_timestamp(), written)
        });
        ended.reverse();
        let unready = context.selected_bindings().filter(|it| {
            is_needed
                && context.is_healthy(it.cluster)
                && !context.is_cluster_paused(it.cluster)
                && !to_run_binding(context, it).is_ready()
        });
        Self {
            context,
            ended,
            unready: unready.collect(),
            started: HashMap::new(),
            has_work: false,
        }
    }

    /// Gives a resumed cluster what it has missed, if it is its turn. Returns whether it may still have missed anything.
    fn advance(&mut self, cluster: &mut ClusterPlan<'_>) -> bool {
        let context = self.context;
        let Some(stored) = cluster.stored else {
            return false;
        };
        if cluster.update.is_some() {
            cluster.missed_version = self.missed_change(cluster, stored).map(|it| it.version);
            return false;
        }
        if !cluster.role.is_decided() || context.observed.is_unknown(&cluster.name) {
            return true;
        }
        let open = || context.observed.runs.iter().map(|it| &*it.run);
        let Some(missed) = self.missed_change(cluster, stored) else {
            return open().any(|run| has_passed_over(run, &cluster.name));
        };
        self.has_work = true;
        let (config, size) = (missed.seat.config, missed.seat.stage.clusters.len());
        let started = self.started.entry(&config.name).or_default();
        if missed.under_way + *started >= concurrency_limit(config, size).unwrap_or(1)
            || open().any(|run| comes_first(context, run, &cluster.name))
        {
            return true;
        }
        let asked = match missed.origin.direction {
            RunDirection::Forward => RolloutChange::Update,
            RunDirection::Back => RolloutChange::Rollback,
            RunDirection::Undoing => RolloutChange::Undo,
        };
        let admission = Admission::for_run(context, missed.run, Vec::new());
        let Some(permit) = cluster.request_version(&admission, missed.version, asked) else {
            return true;
        };
        cluster.assign_version(permit, VersionOrigin::Run(missed.origin));
        *started += 1;
        open().any(|run| has_passed_over(run, &cluster.name))
    }

    fn missed_change(
        &self,
        cluster: &ClusterPlan<'_>,
        stored: &StoredBinding<'_>,
    ) -> Option<MissedChange<'a>> {
        let (context, name) = (self.context, &*cluster.name);
        let ended = self
            .ended
            .iter()
            .find(|it| it.decides_about(context, name))?;
        if !cluster.role.is_selected() || ended.passed_over_at(name)? < stored.record.paused_since?
        {
            return None;
        }
        let (run, seat) = (ended.run, *ended.seats.get(name)?);
        let labels = ended.labels.get(name).cloned();
        let origin = RunOrigin {
            uid: run.uid()?,
            direction: match asked_change(context, run) {
                _ if has_started_rollback(run) => RunDirection::Undoing,
                RolloutChange::Rollback => RunDirection::Back,
                _ => RunDirection::Forward,
            },
            labels: labels.unwrap_or_else(|| context.labels_and_values(name).into_owned()),
        };
        let version = match ended.back.get(name) {
            Some(back) => {
                let record = back.previous.as_ref().or(seat.entry.previous.as_ref())?;
                let apply = run.status.as_ref()?.applied_strategy.as_ref()?;
                let (had, labels) = (
                    Assignment::from_record(record, apply)?,
                    cluster.labels_for_run(&origin),
                );
                context.versions.with_labels(name, had, labels)
            }
            None => context
                .pinned_version_from_run(run, seat.entry, &ended.labels)
                .filter(|it| self.has_passed_stage(run, seat, stored, it))?,
        };
        let is_under_way = |it: &&&StoredBinding<'_>| {
            it.is_updated_by(run)
                && it.record.paused_since.is_none()
                && ended.passed_over_at(it.cluster).is_some()
                && ended
                    .seats
                    .get(it.cluster)
                    .is_some_and(|it| it.config.name == seat.config.name)
        };
        (exists(context, &version) && stored.version.as_ref() != Some(&version)).then(|| {
            MissedChange {
                under_way: self.unready.iter().filter(is_under_way).count(),
                run,
                seat,
                version,
                origin,
            }
        })
    }

    /// Whether a run has taken a version through the gates of the stage that the cluster is in now, or needs none.
    fn has_passed_stage(
        &self,
        run: &UpdateRun,
        seat: Seat<'_>,
        stored: &StoredBinding<'_>,
        version: &ResolvedVersion,
    ) -> bool {
        let mut peers = seat.stage.clusters.iter();
        let evidence = Evidence::for_run(self.context, run);
        !has_skipped_gates(run, &[])
            && peers.any(|it| runs::is(&it.conditions, RunCondition::Succeeded))
            && evidence.selectors().stage_of(stored) == Some(&StageId::of(seat.config))
            || evidence.proves_rollback(stored, version)
    }
}

/// Whether the hub still has the snapshots of a version.
fn exists(context: &PlanContext<'_>, version: &ResolvedVersion) -> bool {
    let mut overrides = version.overrides.keys().into_iter();
    context.observed.groups.by_name(&version.snapshot).is_some()
        && overrides.all(|key| context.observed.override_snapshot(&key).is_some())
}

fn end_of(run: &UpdateRun) -> Option<Timestamp> {
    let end = runs::find(&run.status.as_ref()?.conditions, RunCondition::Succeeded)?;
    Some(end.last_transition_time.0)
}

fn has_passed_over(run: &UpdateRun, cluster: &str) -> bool {
    let mut entries = runs::clusters(run).chain(rollback_clusters(run));
    entries.any(|it| it.cluster_name == cluster && runs::is_skipped_for_pause(it))
}

/// Whether an open run decides about a cluster: it is a rollback, or has begun the cluster's stage.
fn comes_first(context: &PlanContext<'_>, run: &UpdateRun, cluster: &str) -> bool {
    let mut begun = configured_stages(run).filter(|(_, it)| it.start_time.is_some());
    asked_change(context, run) == RolloutChange::Rollback
        || begun.any(|(_, stage)| stage.clusters.iter().any(|it| it.cluster_name == cluster))
}
