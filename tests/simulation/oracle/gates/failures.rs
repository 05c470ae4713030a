//! A run fails or is aborted only for a cause on one of its own clusters, and then rolls back as its class says.

use std::time::Duration;

use super::Case;
use super::intent::SETTLING;
use crate::fleet::Delivery;
use crate::oracle::history::{Assigned, Assigner, Cluster, Event, Origin, Phase, Run, Time};
use crate::oracle::rules::{STAGES, UNAVAILABLE_AFTER};
use crate::oracle::verdicts::{Rule, Situation};
use crate::script::{Failure, Feature, OnExceeded};

/// How long a cluster that answers may take to report that its Pods run, or that they don't.
const REPORTED: Duration = Duration::from_secs(25);

impl Case<'_> {
    /// Only bad values, a deleted placement, or a cluster that leaves or doesn't become available, may fail a run.
    pub(super) fn failed(&mut self, run: &Run, created: Time) {
        if self.has_failed_check(created) {
            self.count(Situation::FailedByCheck, true);
            return self.rolls_back(run);
        }
        let mut states = self.past.run(&run.uid);
        let is_struck = |it: &Cluster| {
            self.has_left(it, created)
                || self.was_unavailable(run, it)
                || self.is_silent_for_long(it)
        };
        let has_cause = !run.blames_check
            && (run.is_flawed
                || self.lacks_image(run)
                || self.were_hooks_excluded()
                || !self.wish.is_placed
                || self.has_lost_stage(run)
                || states.any(|(_, it)| it.clusters.keys().any(is_struck)));
        let situation = match self.wish.has(Feature::DoubtingOperator) && !run.blames_check {
            true => Situation::OperatorDoubts,
            false => Situation::FailedByCluster,
        };
        let why = "a run fails without a cause";
        self.require_in(Some(situation), Rule::FailsWithoutCause, has_cause, why);
    }

    /// Without a threshold, a run doesn't wait for an image that no cluster can pull.
    fn lacks_image(&self, run: &Run) -> bool {
        self.wish.app.on_exceeded.is_none()
            && self.goes_back_after_failure(run)
            && run.version.is_some_and(|it| self.wish.is_missing(it.image))
    }

    /// Whether the clusters' reports may say that the hub withholds every version.
    fn were_hooks_excluded(&self) -> bool {
        let since = self.entry.since.saturating_sub(REPORTED);
        let states = self.past.values_since(since, |event| match event {
            Event::HooksExcluded(is_so) => Some(*is_so),
            _ => None,
        });
        states.contains(&true)
    }

    /// Whether somebody has taken a cluster's binding from the run.
    fn has_left(&self, cluster: Cluster, created: Time) -> bool {
        let mut events = self.past.events_since(created);
        let is_dismissed = self
            .past
            .values_since(self.entry.since, |event| match event {
                Event::Dismissed(of) if *of == cluster => Some(true),
                Event::Stays(of) if *of == cluster => Some(false),
                _ => None,
            });
        events.any(|it| {
            *it == Event::Unbound(cluster)
                || *it == Event::Dismissed(cluster) && is_dismissed.contains(&true)
        })
    }

    /// The hub may take longer than `unavailableAfter` to notice that an agent is silent.
    fn is_silent_for_long(&self, cluster: Cluster) -> bool {
        let since = (self.entry.at + REPORTED).saturating_sub(UNAVAILABLE_AFTER);
        let failures = self.past.failures(cluster, since);
        self.wish.members[cluster].delivery == Delivery::Agent
            && failures.iter().all(|it| it.is_some_and(Failure::is_silent))
    }

    /// Whether the hub may have seen a cluster without ready Pods of the run's version for `unavailableAfter`.
    fn was_unavailable(&self, run: &Run, cluster: Cluster) -> bool {
        let mut turns = self
            .past
            .run(&run.uid)
            .filter_map(|(_, it)| it.clusters.get(cluster));
        let Some(version) = turns.next().map(|it| it.version) else {
            return false;
        };
        // The periods in which it has had the version in its binding, but not on the cluster.
        let (mut is_asked, mut is_ready, mut since, mut last) = (false, false, None, None);
        for entry in self.past.all() {
            match &entry.event {
                Event::Assigned(it) if it.cluster == cluster => {
                    is_asked = it.version == version;
                    // The run's clock starts with its decision, and a fault may delay the write.
                    since = since.or((is_asked && !is_ready).then_some(entry.since));
                }
                Event::Deployed {
                    cluster: of,
                    version: has,
                    is_ready: is_so,
                } if *of == cluster => {
                    is_ready = *is_so && *has == version;
                }
                // What has changed doesn't show in the workload.
                Event::Renumbered { cluster: of, .. } | Event::Kept(of, _) if *of == cluster => {
                    last = Some((since.unwrap_or(entry.at), entry.at));
                }
                _ => continue,
            }
            match is_asked && !is_ready {
                true => drop(since.get_or_insert(entry.at)),
                false => last = since.take().map(|from| (from, entry.at)).or(last),
            }
        }
        let heard = (self.heard)(cluster).saturating_sub(REPORTED);
        let periods = since
            .map(|from| (from, self.entry.at))
            .into_iter()
            .chain(last);
        let mut periods = periods.filter(|(_, until)| *until >= heard);
        self.was_kept(cluster, heard)
            || periods.any(|(from, _)| {
                from + UNAVAILABLE_AFTER <= self.entry.at + self.past.skipped_since(from) + REPORTED
            })
    }

    /// Whether a cluster has kept an unknown version at some moment since a time.
    fn was_kept(&self, cluster: Cluster, since: Time) -> bool {
        let is_kept = self.past.values_since(since, |event| match event {
            Event::Kept(of, is_so) if *of == cluster => Some(*is_so),
            Event::Unbound(of) if *of == cluster => Some(false),
            _ => None,
        });
        is_kept.contains(&true)
    }

    /// A cluster that leaves before its first version has no binding in the history.
    fn has_lost_stage(&self, run: &Run) -> bool {
        let has = |run: &Run, stage| run.in_stage(stage).next().is_some();
        let is_lost =
            |stage| !has(run, stage) && self.past.run(&run.uid).any(|(_, it)| has(it, stage));
        self.wish.app.has_checks() && (0..STAGES.len()).any(is_lost)
    }

    fn can_go_back(&self, change: &Assigned) -> bool {
        let has_run = |old| self.past.was_ready(change.cluster, old);
        change.is_reversible && change.before.is_some_and(has_run)
    }

    /// The clusters that have the version of a run, and can go back.
    pub(super) fn not_rolled_back(&self, run: &Run) -> Vec<Cluster> {
        let stays = |cluster: &&Cluster| {
            let last = self
                .past
                .assignments()
                .rfind(|(_, it)| it.cluster == **cluster);
            last.is_some_and(|(_, it)| {
                it.by == Assigner::Run(run.uid.clone())
                    && it.version == run.clusters[*cluster].version
                    && self.can_go_back(it)
                    && !self.is_last_success(it)
            }) && !self.is_lost(run, cluster)
                && !self.has_left(cluster, self.past.created(run))
        };
        run.clusters.keys().filter(stays).copied().collect()
    }

    /// The replacements that have taken a run's image from a cluster that could go back, and still have it.
    fn escaped_replacements(&self, run: &Run) -> Vec<Cluster> {
        let has_escaped = |cluster: &Cluster| {
            let last = self
                .past
                .assignments()
                .rfind(|(_, it)| it.cluster == *cluster);
            last.is_some_and(|(at, copy)| {
                let source = self
                    .past
                    .changes_by(run)
                    .find(|(_, it)| Some(it.cluster) == copy.replaces);
                source.is_some_and(|(changed, it)| {
                    (changed..self.entry.since).contains(&at)
                        && it.version.image == copy.version.image
                        && it.before.is_some_and(|old| old.image != copy.version.image)
                        && self.can_go_back(it)
                }) && copy.by == Assigner::Move
                    && !self.is_last_success(copy)
                    && !self.is_lost(run, cluster)
                    && !self.has_left(cluster, at)
            })
        };
        self.wish
            .members
            .keys()
            .copied()
            .filter(has_escaped)
            .collect()
    }

    /// A rollback ends only after each cluster that can go back has done so.
    pub(super) fn has_rolled_back(&mut self, run: &Run) {
        let staying = [self.not_rolled_back(run), self.escaped_replacements(run)].concat();
        let why = format!("a rollback ends, and leaves the version on {staying:?}");
        let is_kept = run
            .clusters
            .keys()
            .any(|it| self.was_kept(it, self.entry.since));
        self.require_in(
            is_kept.then_some(Situation::RollbackMeetsKeptVersion),
            Rule::NotRolledBack,
            staying.is_empty() || self.were_hooks_excluded() || !self.wish.is_placed,
            &why,
        );
    }

    /// An automatic run does so by default.
    pub(super) fn goes_back_after_failure(&self, run: &Run) -> bool {
        match self.wish.app.on_exceeded {
            Some(action) => action == OnExceeded::Rollback,
            None => matches!(run.origin, Origin::NewVersion | Origin::CatchUp),
        }
    }

    /// A failed check takes the version back, unless the class says otherwise.
    fn rolls_back(&mut self, run: &Run) {
        if self
            .past
            .changes_by(run)
            .any(|(_, it)| self.can_go_back(it))
            && self.goes_back_after_failure(run)
            && self.wish.has(Feature::AutoRuns)
            && !run.origin.goes_back()
            && (run.origin == Origin::NewVersion || self.has_usable_class())
        {
            let is_unbound = |(at, it): (Time, &Assigned)| {
                self.past
                    .events_since(at)
                    .any(|event| *event == Event::Unbound(it.cluster))
            };
            let mut reversible = self
                .past
                .changes_by(run)
                .filter(|(_, it)| self.can_go_back(it));
            let situation = match reversible.all(is_unbound) {
                true => Some(Situation::UpdatedClusterDismissed),
                false => matches!(run.origin, Origin::User | Origin::Retry)
                    .then_some(Situation::RetryFailed),
            };
            let why = "a run fails its check, and leaves the version on its clusters";
            self.require_in(
                situation,
                Rule::NotRolledBack,
                run.phase == Phase::RollingBack,
                why,
            );
        }
    }

    /// Only a user, a return to an earlier version, or a run that has overtaken it, aborts a run.
    pub(super) fn was_aborted(&mut self, run: &Run, created: Time) {
        let first = self.past.all().find(|it| it.at >= created);
        let begun = first.map_or(created, |it| it.since);
        let mut events = self.past.events_since(begun.saturating_sub(SETTLING));
        let has_cause = events.any(|it| match it {
            Event::Reverted { .. } => true,
            // After a restore, users apply their version again.
            Event::Published(image) => {
                run.version.is_none_or(|it| it.image != *image)
                    && self
                        .past
                        .publications()
                        .filter(|(_, it)| it == image)
                        .count()
                        > 1
            }
            Event::Run(other) => {
                other.phase == Phase::Succeeded && self.past.changes_by(run).next().is_none()
            }
            // A run may begin before all objects are back.
            Event::Rebuilt => !self
                .past
                .events_since(created)
                .any(|it| *it == Event::Rebuilt),
            other => *other == Event::Recreated,
        });
        let why = format!("run {} is aborted without a cause", run.name);
        let holds = run.is_told_to_abort || has_cause;
        self.require_in(
            Some(Situation::Aborted),
            Rule::FailsWithoutCause,
            holds,
            &why,
        );
    }
}
