//! Whether the checks of a run's stages have passed, according to the answers of Prometheus.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{Case, Judgement, Situation};
use crate::fleet::HUB;
use crate::gates::history::{Cluster, Entry, Event, RACE, Run, Time, Verdict};
use crate::gates::rules::Check;

/// A pass counts this long after the next measurement is due.
const GRACE: Duration = Duration::from_secs(5);
/// The hub stores times in whole seconds, and a query takes a moment.
const ROUNDING: Duration = Duration::from_millis(1100);

/// The answers about one cluster that the hub may have counted, oldest first.
type Series = Vec<(Time, Verdict)>;

impl Case<'_> {
    /// Judges a run that changes a cluster of the stage `next`, or that succeeds.
    pub(super) fn gates_are_open(&mut self, run: &Run, next: Option<usize>) -> Judgement {
        let changes = self.past.all().filter_map(|entry| {
            let (cluster, uid) = match &entry.event {
                Event::Assigned(it) => (it.cluster, it.run.as_ref()?),
                Event::Renumbered { cluster, run } => (*cluster, run),
                _ => return None,
            };
            (*uid == run.uid).then(|| (self.rules.stage_of(cluster), entry.at))
        });
        let changes: Vec<_> = changes.collect();
        let (created, _) = self.past.run(&run.uid).next().unwrap();
        // The checks of a stage apply until a later stage changes a cluster.
        let first = changes.iter().map(|(stage, _)| *stage).max().unwrap_or(0);
        for stage in first..next.unwrap_or(self.rules.stages.len()) {
            let changed = changes.iter().rfind(|(of, _)| *of == stage);
            let changed = changed.map_or(created, |(_, at)| *at);
            let checks = self.rules.checks.iter();
            for check in checks.filter(|it| it.stage.is_none_or(|only| only == stage)) {
                for cluster in self.measured(run, stage, created) {
                    let series = self.series(run, check, cluster, changed);
                    self.gate_is_open(check, &series, next.is_some())
                        .map_err(|why| format!("check {} {why} on {cluster}", check.name))?;
                }
            }
        }
        Ok(())
    }

    /// The clusters of a stage. Those that have left count only if no other remains.
    fn measured(&self, run: &Run, stage: usize, created: Time) -> Vec<Cluster> {
        let all = run.clusters.iter().copied();
        let all = all.filter(|cluster| self.rules.stage_of(cluster) == stage);
        let (left, remain): (Vec<_>, Vec<_>) = all.partition(|cluster| {
            let mut entries = self.past.all();
            entries.any(|it| it.at >= created && it.event == Event::Unbound(cluster))
        });
        if remain.is_empty() { left } else { remain }
    }

    fn series(&self, run: &Run, check: &Check, cluster: Cluster, changed: Time) -> Series {
        let samples = self.past.samples().filter(|(entry, sample)| {
            let is_due = entry.at + ROUNDING >= changed + check.initial_delay;
            is_due && sample.check == check.name && sample.cluster == cluster
        });
        let counted = samples.filter(|(entry, sample)| match sample.verdict {
            Verdict::Good => sample.version == run.version,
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
    fn gate_is_open(&mut self, check: &Check, series: &Series, needs_fresh: bool) -> Judgement {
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
                let is_it =
                    sample.check == check.name && self.rules.stage_of(sample.cluster) == stage;
                is_it && entry.at >= since && sample.verdict == Verdict::Bad
            });
            // The queries of one measurement arrive together.
            let measurements: BTreeSet<_> = bad.map(|(entry, _)| entry.at).collect();
            measurements.len() as u64 > check.max_failures
        };
        let mut checks = self.rules.checks.iter();
        checks.any(|check| {
            self.rules
                .stages
                .iter()
                .any(|stage| has_failed(check, *stage))
        })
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
