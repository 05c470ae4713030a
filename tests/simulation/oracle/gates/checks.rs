//! Whether the checks of a run's stages have passed, according to the answers of Prometheus.

use std::collections::BTreeSet;
use std::time::Duration;

use super::Case;
use crate::fleet::{Delivery, HUB};
use crate::oracle::history::{
    Assigned, Assigner, Cluster, Entry, Event, Origin, RACE, Run, Sample, Time, Verdict,
};
use crate::oracle::ready::{NOTICED, POLL};
use crate::oracle::rules::{Check, ERRORS, STAGES};
use crate::oracle::verdicts::{Rule, Situation};
use crate::script::{ClassState, Failure};

/// After this time, no query that was planned before a failover is under way.
const REPLANNED: Duration = Duration::from_secs(20);
/// The longest time that the hub needs to notice a silent cluster: three heartbeats of our agent.
const SILENCE_NOTICED: Duration = Duration::from_mins(3);
/// A pass counts this long after the next measurement is due.
const GRACE: Duration = Duration::from_secs(5);
/// The hub stores times in whole seconds, and a query takes a moment.
const ROUNDING: Duration = Duration::from_millis(1100);

/// The answers about one cluster that the hub may have counted, oldest first.
type Series = Vec<(Time, Verdict)>;

impl<'a> Case<'a> {
    /// Judges a run that changes a cluster of the stage `next`, or that succeeds.
    pub(super) fn gates_are_open(&mut self, run: &Run, next: Option<usize>) {
        if !self.is_checked(run, self.entry.since) {
            return;
        }
        let changes = self.past.all().filter_map(|entry| {
            let (cluster, uid) = match &entry.event {
                Event::Assigned(Assigned {
                    cluster,
                    by: Assigner::Run(run),
                    ..
                })
                | Event::Renumbered { cluster, run } => (*cluster, run),
                _ => return None,
            };
            let mut states = self.past.run(uid).filter(|_| *uid == run.uid);
            states.find_map(|(_, it)| Some((it.clusters.get(cluster)?.stage, entry.at, cluster)))
        });
        let changes: Vec<_> = changes.collect();
        // The checks of a stage apply until a later stage changes a cluster.
        let first = changes.iter().map(|(stage, ..)| *stage).max().unwrap_or(0);
        for stage in first..next.unwrap_or(STAGES.len()) {
            if self.may_pass_over(run, stage) {
                continue;
            }
            let mut own = changes.iter().filter(|(of, ..)| *of == stage);
            let kept = own.clone().rfind(|(.., it)| run.clusters.contains_key(it));
            let [kept, changed] = [kept, own.next_back()]
                .map(|it| it.map_or(self.past.created(run), |(_, at, _)| *at));
            for check in self.checks_in(run, stage) {
                self.has_not_failed_on_lost(run, check, stage, changed);
                // A cluster that is skipped after its start restarts the passes, but not the delay.
                let since = kept.max(changed.saturating_sub(check.initial_delay));
                self.has_passed(run, check, stage, since, next.is_some());
            }
        }
    }

    fn has_passed(
        &mut self,
        run: &Run,
        check: &Check,
        stage: usize,
        changed: Time,
        needs_fresh: bool,
    ) {
        let (remain, all) = (self.remaining(run, stage), run.in_stage(stage));
        if remain.is_empty() {
            // The first clusters that change stand in for a stage that is gone.
            return;
        }
        // A query for the whole stage has no series for a cluster without Pods, and goes on with a replacement.
        let needs_each = check.name == ERRORS;
        let clusters = if needs_each { remain } else { all.collect() };
        let judged = clusters.into_iter().map(|cluster| {
            let mut series = self.series(run, check, cluster, changed);
            self.drop_inherited_passes(check, cluster, &mut series);
            let is_open = self.gate_is_open(check, &series, needs_fresh);
            is_open.map_err(|why| format!("check {} {why} on {cluster}", check.name))
        });
        let judged = judged.reduce(if needs_each { Result::and } else { Result::or });
        let why = judged.and_then(Result::err);
        self.require(
            Rule::CheckNotPassed,
            why.is_none(),
            why.as_deref().unwrap_or_default(),
        );
    }

    /// Whether a member was restored so recently that nobody can have told the hub.
    fn is_restore_unseen(&self, cluster: Cluster, at: Time) -> bool {
        let earlier = || self.past.all().filter(|it| it.at <= at);
        let Some(restore) = earlier().rfind(|it| it.event == Event::MemberRestored(cluster)) else {
            return false;
        };
        let lag = match self.wish.members[cluster].delivery {
            Delivery::KubeFleet => POLL,
            _ => NOTICED,
        };
        let since = || earlier().filter(|it| it.at >= restore.at);
        let (mut is_silent, mut last_fault) = (false, None);
        for it in since() {
            match it.event {
                Event::Failure(of, how) if of == cluster => {
                    last_fault = last_fault.max(is_silent.then_some(it.at));
                    is_silent = matches!(how, Some(how) if how.is_silent());
                }
                Event::Trouble(of) if of == cluster || of == HUB => last_fault = Some(it.at),
                _ => {}
            }
        }
        // A watch backs off before it lists again.
        let is_disturbed = is_silent || last_fault.is_some_and(|it| at <= it + 4 * lag);
        let is_repaired = since().any(|it| {
            it.at > restore.at && it.at + RACE < at && matches!(it.event, Event::Deployed { cluster: of, is_ready: false, .. } if of == cluster)
        });
        is_disturbed || !is_repaired && at <= restore.at + lag
    }

    /// A cluster that takes a name before the check has passed starts without passes.
    fn drop_inherited_passes(&self, check: &Check, cluster: Cluster, series: &mut Series) {
        let mut known = self.past.all().filter(|it| it.at < self.entry.since);
        let Some(taken) = known.rfind(|it| it.event == Event::NameTaken(cluster)) else {
            return;
        };
        let inherited = series.partition_point(|(at, _)| *at < taken.at);
        if (0..=inherited).all(|end| passes(check, &series[..end]) < check.passes) {
            series.retain(|(at, verdict)| *at >= taken.at || *verdict != Verdict::Good);
        }
    }

    /// The checks of a stage. If a run changes nothing in the stage that a check names, it measures the first that changes.
    fn checks_in(&self, run: &Run, stage: usize) -> Vec<&'a Check> {
        let has_changed = |stage| {
            let mut states = self.past.run(&run.uid);
            // A cluster that is lost before any measurement shows nothing.
            let is_measured = |cluster| {
                let mut samples = self.past.samples();
                samples.any(|(entry, it)| {
                    it.cluster == cluster
                        && entry.at >= self.past.created(run)
                        && matches!(it.verdict, Verdict::Good | Verdict::Bad)
                })
            };
            let counts =
                |it| self.has_change(run, it) && (!self.is_lost(run, it) || is_measured(it));
            states.any(|(_, it)| it.in_stage(stage).any(counts))
        };
        let mut changes = self.past.changes_by(run);
        let stands_in = run.origin != Origin::CatchUp
            && !(0..stage).any(has_changed)
            && changes.any(|(_, it)| run.in_stage(stage).any(|of| of == it.cluster));
        let checks = self.rules.checks.iter();
        checks
            .filter(|it| {
                it.stage
                    .is_none_or(|only| only == stage || only < stage && stands_in)
            })
            .collect()
    }

    /// Whether a run has changed a cluster. A replacement counts if the run has changed the cluster that it replaces.
    fn has_change(&self, run: &Run, cluster: Cluster) -> bool {
        let (created, uid) = (self.past.created(run), run.uid.clone());
        let is_updated = |of| self.past.changes_by(run).any(|(_, it)| it.cluster == of);
        let mut own = self
            .past
            .assignments()
            .filter(|(at, it)| *at >= created && it.cluster == cluster);
        self.past.has(&Event::Renumbered { cluster, run: uid })
            || is_updated(cluster)
            || own.any(|(_, it)| it.replaces.is_some_and(is_updated))
    }

    /// A failure counts even if the cluster is lost afterwards.
    fn has_not_failed_on_lost(&mut self, run: &Run, check: &Check, stage: usize, changed: Time) {
        let lost = run.in_stage(stage).filter(|it| self.is_lost(run, it));
        let mut counts = lost.map(|it| {
            let mut series = self.series(run, check, it, changed);
            series.retain(|(at, _)| *at <= self.entry.since);
            failures(&series)
        });
        let has_failed = counts.any(|it| it > check.max_failures);
        let why = format!("check {} has failed on a cluster that is lost", check.name);
        self.require(Rule::CheckNotPassed, !has_failed, &why);
    }

    /// Whether the class's checks have applied to a run at every moment since a time.
    fn is_checked(&self, run: &Run, since: Time) -> bool {
        let classes = self.past.values_since(since, |event| match event {
            Event::Class(state) => Some(*state),
            _ => None,
        });
        // A rebuilt hub may start a run before it has the workload. The oracle knows a version only by that.
        self.wish.app.has_checks()
            && run.version.is_none_or(|it| it.image != 0)
            && !classes.contains(&ClassState::Detached)
            && !self.past.has(&Event::Skipped(run.name.clone()))
    }

    /// A run that has changed a cluster may succeed only if each check has seen that change.
    pub(super) fn was_measured(&mut self, run: &Run) {
        let changes = self
            .past
            .changes_by(run)
            .filter_map(|(_, it)| Some((it.before?, it.version)));
        let changes = Vec::from_iter(changes);
        if changes.is_empty()
            || run.origin == Origin::CatchUp
            || !self.is_checked(run, self.past.created(run))
        {
            return;
        }
        let changes_image = changes.iter().any(|(old, new)| old.image != new.image);
        let shows_change = |sample: &Sample| {
            let seen = sample.version.filter(|_| sample.verdict == Verdict::Good);
            let mut versions = changes.iter().map(|(_, new)| *new);
            seen.is_some_and(|seen| {
                versions.any(|it| it == seen || changes_image && it.image == seen.image)
            })
        };
        let created = self.past.created(run);
        let samples = || self.past.samples().filter(|(entry, _)| entry.at >= created);
        // A first version or a new Secret also changes the clusters that an override spares.
        let is_changed = |cluster| {
            let is_new = self
                .past
                .changes_by(run)
                .any(|(_, it)| it.cluster == cluster && it.before.is_none());
            is_new
                || self
                    .past
                    .events_since(created)
                    .any(|it| *it == Event::Altered(cluster))
        };
        let is_measured = self.rules.checks.iter().all(|check| {
            let own = samples().filter(|(_, it)| it.check == check.name);
            let good = own.filter(|(entry, it)| {
                shows_change(it)
                    || it.verdict == Verdict::Good
                        && (is_changed(it.cluster) || self.is_restore_unseen(it.cluster, entry.at))
            });
            // The queries of one measurement arrive together.
            BTreeSet::from_iter(good.map(|(entry, _)| entry.at)).len() as u64 >= check.passes
        });
        let situation = self
            .why_unmeasured(run)
            .or_else(|| self.unchanged_canary(run).filter(|_| !changes_image));
        self.require_in(
            situation,
            Rule::Unmeasured,
            is_measured,
            "a run succeeds, and a check has not seen its change",
        );
    }

    /// Why a run has no cluster to measure, if it has none.
    fn why_unmeasured(&self, run: &Run) -> Option<Situation> {
        let created = self.past.created(run);
        let is_deselected = |cluster| {
            self.past
                .events_since(created)
                .any(|it| *it == Event::Deselected(cluster))
                && self.is_lost(run, cluster)
        };
        let is_emptied = self
            .past
            .changes_by(run)
            .all(|(_, it)| is_deselected(it.cluster));
        is_emptied
            .then_some(Situation::UpdatedClustersDeselected)
            .or_else(|| self.missing_canary(run))
    }

    /// Why no canary has the overrides of a run, if none has.
    fn unchanged_canary(&self, run: &Run) -> Option<Situation> {
        let is_unchanged = |canary| {
            self.past.changes_by(run).all(|(_, it)| {
                it.cluster != canary || it.version.tuning < run.version.unwrap().tuning
            })
        };
        run.in_stage(0)
            .all(is_unchanged)
            .then_some(Situation::CanaryUnchanged)
    }

    /// A version with bad metrics must not reach a second cluster of a stage before the first one was measured.
    pub(super) fn is_measured_in_time(&mut self, run: &Run, assigned: &Assigned) {
        let stage = run.clusters[assigned.cluster].stage;
        let is_beside = |it: &Assigned| {
            it.cluster != assigned.cluster
                && run.in_stage(stage).any(|of| of == it.cluster)
                && self.wish.is_bad(it.version)
        };
        let mut changes = self.past.changes_by(run);
        let first = changes.find(|(_, it)| is_beside(it) && !self.is_lost(run, it.cluster));
        let is_first_stage = (0..stage).all(|earlier| run.in_stage(earlier).next().is_none());
        let has_checks = self.checks_of(stage).next().is_some()
            || is_first_stage && run.origin != Origin::CatchUp;
        if let Some((changed, _)) =
            first.filter(|_| self.is_checked(run, self.past.created(run)) && has_checks)
        {
            let is_measured = self
                .past
                .samples()
                .any(|(entry, it)| entry.at > changed && it.stage == stage);
            let why = "a bad version reaches a second cluster of a stage before the first one was measured";
            self.require(Rule::MeasuredTooLate, is_measured, why);
        }
    }

    /// A check must not wait for a cluster whose work others have taken over.
    pub(super) fn measures_what_is_there(&mut self, sample: &Sample) {
        let since = self.entry.since.saturating_sub(REPLANNED);
        let states = self.past.values_since(since, |event| match event {
            Event::FailedOver(of, is_so) if *of == sample.cluster => Some(*is_so),
            Event::Unbound(of) if *of == sample.cluster => Some(false),
            _ => None,
        });
        let is_old = self
            .past
            .events_since(since)
            .all(|it| !matches!(it, Event::FailedOver(..)));
        let is_gone = self.is_known_silent(sample.cluster, since);
        if sample.check == ERRORS && states == [true] && is_old && is_gone {
            let why = "a check asks for a cluster that has failed over";
            self.require_in(
                Some(Situation::FailoverOfMeasuredCluster),
                Rule::MeasuresLostCluster,
                false,
                why,
            );
        }
    }

    /// Whether the hub must have known at this time that a cluster that has failed over is silent. If that has answered
    /// in between, the hub must first notice the new failure, and counts again after a fault of its own.
    fn is_known_silent(&self, cluster: Cluster, at: Time) -> bool {
        let is_silent_since = |time: Time| {
            let failures = self.past.failures(cluster, time);
            failures.iter().all(|it| it.is_some_and(Failure::is_silent))
        };
        let failover = self
            .past
            .all()
            .rfind(|it| it.event == Event::FailedOver(cluster, true));
        let start = at.saturating_sub(SILENCE_NOTICED);
        let is_fault = |it: &Event| matches!(it, Event::HubDied | Event::Trouble(HUB));
        failover.is_some_and(|it| is_silent_since(it.at))
            || is_silent_since(start) && !self.past.events_since(start).any(is_fault)
    }

    pub(super) fn checks_of(&self, stage: usize) -> impl Iterator<Item = &'a Check> + use<'a> {
        let checks = self.rules.checks.iter();
        checks.filter(move |it| it.stage.is_none_or(|only| only == stage))
    }

    /// The clusters of a stage that were not lost.
    fn remaining(&self, run: &Run, stage: usize) -> Vec<Cluster> {
        let all = run.in_stage(stage);
        all.filter(|it| !self.is_lost(run, it)).collect()
    }

    fn series(&self, run: &Run, check: &Check, cluster: Cluster, changed: Time) -> Series {
        let samples = self.past.samples().filter(|(entry, sample)| {
            let is_due = entry.at + ROUNDING >= changed + check.initial_delay;
            is_due && sample.check == check.name && sample.cluster == cluster
        });
        let counted = samples.filter(|(entry, sample)| match sample.verdict {
            Verdict::Good => {
                sample.version == Some(run.clusters[cluster].version)
                    || self.is_restore_unseen(cluster, entry.at)
            }
            _ => entry.at > changed && !self.may_be_lost(entry),
        });
        counted
            .map(|(entry, sample)| (entry.at, sample.verdict))
            .collect()
    }

    /// Whether a fault may have kept the hub from storing a measurement.
    fn may_be_lost(&self, sample: &Entry) -> bool {
        let soon = sample.at..=sample.at + RACE;
        sample.since + RACE < sample.at
            || self.past.all().any(|it| {
                soon.contains(&it.at) && matches!(it.event, Event::HubDied | Event::Trouble(HUB))
            })
    }

    /// The gate must have been open at some moment at which the hub may have decided. The end of a run needs no fresh
    /// pass, because the run removes deselected clusters after its last stage.
    fn gate_is_open(
        &mut self,
        check: &Check,
        series: &Series,
        needs_fresh: bool,
    ) -> Result<(), &'static str> {
        let since = self.entry.since;
        let known = series.partition_point(|(at, _)| *at <= since);
        let verdict = |end: usize| {
            let is_fresh =
                |at: Time| !needs_fresh || at + check.interval + GRACE + ROUNDING >= since;
            match series[..end].last() {
                _ if failures(&series[..end]) > check.max_failures => Err("has failed"),
                _ if passes(check, &series[..end]) < check.passes => Err("has too few passes"),
                Some((at, Verdict::Good)) if is_fresh(*at) => Ok(()),
                _ => Err("has no fresh pass"),
            }
        };
        (known..=series.len())
            .map(verdict)
            .reduce(Result::or)
            .unwrap()?;
        let has = |verdict| series.iter().any(|(_, it)| *it == verdict);
        self.count(Situation::PassedGate, true);
        self.count(Situation::PassedGateAfterFailure, has(Verdict::Bad));
        self.count(Situation::PassedGateAfterNoData, has(Verdict::NoData));
        self.count(Situation::PassedGateAfterOutage, has(Verdict::Error));
        Ok(())
    }

    /// Whether a check of one stage has had more bad measurements than it allows.
    pub(super) fn has_failed_check(&self, since: Time) -> bool {
        let has_failed = |check: &Check, stage: usize| {
            let bad = self.past.samples().filter(|(entry, sample)| {
                let is_it = sample.check == check.name && sample.stage == stage;
                is_it && entry.at >= since && sample.verdict == Verdict::Bad
            });
            // The queries of one measurement arrive together.
            let measurements: BTreeSet<_> = bad.map(|(entry, _)| entry.at).collect();
            measurements.len() as u64 > check.max_failures
        };
        let mut checks = self.rules.checks.iter();
        checks.any(|check| (0..STAGES.len()).any(|stage| has_failed(check, stage)))
    }
}

fn failures(series: &[(Time, Verdict)]) -> u64 {
    series.iter().filter(|(_, it)| *it == Verdict::Bad).count() as u64
}

/// The consecutive passes at the end of a series that are an interval apart. A failed query doesn't interrupt them.
fn passes(check: &Check, series: &[(Time, Verdict)]) -> u64 {
    let answers = series.iter().rev().filter(|(_, it)| *it != Verdict::Error);
    let (mut count, mut later) = (0, Time::MAX);
    for (at, _) in answers.take_while(|(_, it)| *it == Verdict::Good) {
        if *at + check.interval <= later.saturating_add(ROUNDING) {
            (count, later) = (count + 1, *at);
        }
    }
    count
}
