//! When to check which workloads, and what the last checks have found. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use windlass_api::cause::Cause;
use windlass_cluster::clock::Instant;
use windlass_objects::cause::stuck::StuckPod;
use windlass_objects::cause::{Diagnoses, Diagnosis, Finding, State, Workload};
use windlass_objects::manifest::ManifestId;

use super::stuck::{PodDeletion, StuckPods};

/// How long a workload may be unavailable before its first check.
const GRACE: Duration = Duration::from_secs(5);
/// The shortest pause between two checks of a workload.
const SHORTEST_PAUSE: Duration = Duration::from_secs(2);
/// The longest pause while the cause is unknown.
const LONGEST_SEARCH_PAUSE: Duration = Duration::from_secs(30);
/// The longest pause once the cause is known.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// Up to this many workloads are checked one by one. More are all checked in the same round.
pub(super) const FEW: usize = 8;
/// The shortest pause after a round that checks more than [`FEW`] workloads.
const SHARED_PAUSE: Duration = Duration::from_secs(10);
/// How long a diagnosis is kept while only its details change, such as the exit code.
const HOLD: Duration = Duration::from_secs(300);
/// How long a crash loop is remembered while its workload looks healthy.
const REGRESSION_WINDOW: Duration = Duration::from_secs(300);
/// How long Pods must run after a crash until a Job counts as healthy, or their replicas as steady.
const CALM: Duration = Duration::from_secs(60);
/// After this time without a delivery, a Work is woken. If it still gets none, the hub has stopped delivering it.
const RENEWAL: Duration = Duration::from_secs(600);

/// The state of a workload at the end of a sync.
pub(crate) struct WorkloadState {
    pub id: ManifestId,
    pub workload: Workload,
    pub is_applied_now: bool,
}

/// A workload to check in a round.
pub(super) struct WorkloadCheck {
    work: String,
    id: ManifestId,
    pub workload: Workload,
    pub previous: Option<Finding>,
    pub stuck: Option<StuckPod>,
}

#[derive(Default)]
pub(super) struct DiagnosisSchedule {
    /// The Works that have had a sync, and have workloads.
    known: BTreeSet<String>,
    /// The known Works that have workloads to track.
    works: BTreeMap<String, ScheduledWork>,
    not_before: Option<Instant>,
}

struct ScheduledWork {
    noted: Instant,
    entries: BTreeMap<ManifestId, ScheduledWorkload>,
}

struct ScheduledWorkload {
    workload: Workload,
    /// When the workload became unavailable.
    since: Instant,
    /// When to check the workload next; none if its state is final.
    due: Option<Instant>,
    diagnosis: Option<Diagnosis>,
    diagnosed: Instant,
    /// Since when the workload has looked healthy. It may still crash again.
    recovered: Option<Instant>,
    stuck: StuckPods,
}

impl DiagnosisSchedule {
    /// Records the workloads of a Work. Returns when its diagnoses change without a check.
    pub(crate) fn record_workloads(
        &mut self,
        work: &str,
        seen: Vec<WorkloadState>,
        now: Instant,
    ) -> Option<Duration> {
        let is_first = !seen.is_empty() && self.known.insert(work.to_owned());
        let old = self.works.remove(work).map(|work| work.entries);
        let (mut old, mut entries) = (old.unwrap_or_default(), BTreeMap::new());
        for seen in seen {
            let known = old.remove(&seen.id);
            let entry = match known.filter(|it| it.continues_with(&seen.workload, now)) {
                Some(known) => known.with_new_state(seen.workload, now),
                None => {
                    ScheduledWorkload::new(seen.workload, is_first && !seen.is_applied_now, now)
                }
            };
            entries.extend(entry.map(|entry| (seen.id, entry)));
        }
        let again = entries
            .values()
            .filter_map(|it| {
                it.time_until_diagnosis_clears(now)
                    .or(it.time_until_stable(now))
            })
            .min();
        if !entries.is_empty() {
            let noted = now;
            self.works
                .insert(work.to_owned(), ScheduledWork { noted, entries });
        }
        again
    }

    pub(crate) fn forget_work(&mut self, work: &str) {
        self.known.remove(work);
        self.works.remove(work);
    }

    pub(crate) fn diagnoses(&self, work: &str, now: Instant) -> Diagnoses {
        let mut diagnoses = Diagnoses::new();
        for (id, entry) in self.works.get(work).into_iter().flat_map(|it| &it.entries) {
            if entry.recovered.is_none() || entry.time_until_diagnosis_clears(now).is_some() {
                let obstacle = entry.stuck.obstacle.clone().map(Diagnosis::Found);
                let diagnosis = obstacle.or_else(|| entry.diagnosis.clone());
                diagnoses.extend(diagnosis.map(|it| (id.clone(), it)));
            }
        }
        diagnoses
    }

    /// What the last check of a workload has found, even if it looks healthy now.
    pub(crate) fn last_cause(&self, work: &str, id: &ManifestId) -> Option<Cause> {
        Some(self.works.get(work)?.entries.get(id)?.finding()?.cause)
    }

    /// Whether a workload looks healthy, but has crashed a moment ago.
    pub(crate) fn is_between_crashes(&self, work: &str, id: &ManifestId, now: Instant) -> bool {
        let entry = self.works.get(work).and_then(|it| it.entries.get(id));
        entry.is_some_and(|it| it.time_until_stable(now).is_some())
    }

    fn entry_mut(&mut self, work: &str, id: &ManifestId) -> Option<&mut ScheduledWorkload> {
        self.works.get_mut(work)?.entries.get_mut(id)
    }

    pub(crate) fn take_stuck_pod(&mut self, work: &str, id: &ManifestId) -> Option<StuckPod> {
        self.entry_mut(work, id)?.stuck.due.take()
    }

    pub(crate) fn record_pod_deletion(
        &mut self,
        work: &str,
        id: &ManifestId,
        pod: StuckPod,
        answer: PodDeletion<'_>,
        now: Instant,
    ) {
        let Some(entry) = self.entry_mut(work, id) else {
            return;
        };
        entry.stuck.record_deletion(pod, answer);
        if answer == PodDeletion::Accepted {
            // The next Pod may be stuck, too.
            (entry.since, entry.due) = (now, Some(now + GRACE));
        }
    }

    /// When the next round is due; none if no workload needs one.
    pub(crate) fn next_round(&self) -> Option<Instant> {
        let entries = self.works.values().flat_map(|work| work.entries.values());
        let first = entries.filter_map(ScheduledWorkload::next_check).min()?;
        Some(self.not_before.map_or(first, |at| at.max(first)))
    }

    /// The workloads of a round that starts now.
    pub(crate) fn begin_round(&mut self, now: Instant) -> Vec<WorkloadCheck> {
        let abandoned = |work: &ScheduledWork| now > work.noted + RENEWAL + LONGEST_PAUSE * 3;
        let mut ripe = Vec::new();
        self.works.retain(|name, work| {
            if abandoned(work) {
                self.known.remove(name);
            }
            !abandoned(work)
        });
        for (name, work) in &self.works {
            let entries = work.entries.iter();
            let entries = entries.filter(|(_, it)| it.since + GRACE <= now);
            ripe.extend(entries.filter_map(|(id, it)| Some((it.next_check()?, name, id, it))));
        }
        if ripe.len() <= FEW {
            ripe.retain(|(due, ..)| *due <= now);
        }
        let checks = ripe.into_iter().map(|(_, work, id, entry)| WorkloadCheck {
            work: work.clone(),
            id: id.clone(),
            workload: entry.workload.clone(),
            previous: entry.finding().cloned(),
            stuck: None,
        });
        checks.collect()
    }

    /// Records the results of a round; none if its requests have failed. Returns the Works to wake.
    pub(crate) fn finish_round(
        &mut self,
        checks: Vec<WorkloadCheck>,
        results: Option<Vec<Option<Diagnosis>>>,
        now: Instant,
    ) -> BTreeSet<String> {
        let is_shared = checks.len() > FEW;
        self.not_before = Some(
            now + if is_shared {
                SHARED_PAUSE
            } else {
                SHORTEST_PAUSE
            },
        );
        let (mut results, mut woken) = (results.into_iter().flatten(), BTreeSet::new());
        for check in checks {
            let result = results.next();
            let Some(work) = self.works.get_mut(&check.work) else {
                continue;
            };
            let entry = work.entries.get_mut(&check.id);
            let Some(entry) = entry.filter(|it| it.workload.has_spec_of(&check.workload)) else {
                continue;
            };
            let is_final = result.is_some() && check.workload.state() == State::Failed;
            // A Pod that is ready between two crashes is still stuck.
            let is_conclusive = result.as_ref().is_some_and(|diagnosis| {
                check.stuck.is_some() || diagnosis.is_some() || !entry.workload.is_crash_looping()
            });
            let needs_sync = is_conclusive && entry.stuck.record_check(check.stuck);
            let has_changed = result.is_some_and(|result| entry.record_diagnosis(result, now));
            entry.due = (!is_final).then(|| now + entry.check_interval(now));
            if has_changed || needs_sync || now > work.noted + RENEWAL {
                woken.insert(check.work);
            }
        }
        woken
    }
}

const fn needs_diagnosis(workload: &Workload) -> bool {
    matches!(workload.state(), State::Waiting | State::Failed)
}

impl ScheduledWorkload {
    /// `is_inherited`: an earlier process has applied the workload, and may have reported a cause.
    fn new(workload: Workload, is_inherited: bool, now: Instant) -> Option<Self> {
        needs_diagnosis(&workload).then(|| Self {
            workload,
            since: now,
            due: Some(now + GRACE),
            diagnosis: is_inherited.then_some(Diagnosis::Unchecked),
            diagnosed: now,
            recovered: None,
            stuck: StuckPods::default(),
        })
    }

    fn finding(&self) -> Option<&Finding> {
        self.diagnosis.as_ref()?.finding()
    }

    fn next_check(&self) -> Option<Instant> {
        self.due.filter(|_| self.recovered.is_none())
    }

    fn continues_with(&self, workload: &Workload, now: Instant) -> bool {
        self.workload.has_spec_of(workload)
            && self.recovered.is_none_or(|at| now < at + REGRESSION_WINDOW)
    }

    fn with_new_state(mut self, workload: Workload, now: Instant) -> Option<Self> {
        if needs_diagnosis(&workload) {
            self.recovered = None;
        } else if self.finding().is_some_and(Finding::is_intermittent) {
            self.recovered.get_or_insert(now);
            self.stuck = StuckPods::default();
        } else {
            return None;
        }
        // A Job that has failed may be deleted soon, with its Pods.
        if workload.state() == State::Failed && self.workload.state() != State::Failed {
            self.due = Some(now.max(self.since + GRACE));
        }
        self.workload = workload;
        Some(self)
    }

    /// How much longer a Job whose Pods run again keeps its diagnosis.
    fn time_until_diagnosis_clears(&self, now: Instant) -> Option<Duration> {
        let calm = self.recovered? + CALM;
        (self.workload.state() == State::Running && now < calm).then(|| calm - now)
    }

    /// How much longer the Pods must run after a crash. A probe also fails while a healthy app starts.
    fn time_until_stable(&self, now: Instant) -> Option<Duration> {
        let (calm, cause) = (self.recovered? + CALM, self.finding()?.cause);
        (cause != Cause::ProbeFailed && now < calm).then(|| calm - now)
    }

    /// Returns whether the diagnosis has changed.
    fn record_diagnosis(&mut self, result: Option<Diagnosis>, now: Instant) -> bool {
        let new = result.as_ref().and_then(Diagnosis::finding);
        let is_held = self.finding().zip(new).is_some_and(|(old, new)| {
            old.is_intermittent() && old.cause == new.cause && now < self.diagnosed + HOLD
        });
        if is_held || result == self.diagnosis {
            return false;
        }
        (self.diagnosis, self.diagnosed) = (result, now);
        true
    }

    /// The pause grows with the time that the workload has been unavailable.
    fn check_interval(&self, now: Instant) -> Duration {
        let age = now - self.since;
        match self.diagnosis {
            _ if self.stuck.obstacle.is_some() => age.min(LONGEST_PAUSE),
            Some(Diagnosis::Found(_) | Diagnosis::Denied(_)) => age.min(LONGEST_PAUSE),
            _ => (age / 3).clamp(SHORTEST_PAUSE, LONGEST_SEARCH_PAUSE),
        }
    }
}

#[cfg(test)]
mod tests;
