//! When an update run may start, continue and end.

use std::time::Duration;

use super::Case;
use crate::oracle::history::{Assigned, Assigner, Cluster, Event, Origin, Phase, Run, Time};
use crate::oracle::rules::STAGES;
use crate::oracle::verdicts::{Rule, Situation};
use crate::script::{ClassState, Failure, Feature, OnExceeded, Quality};
use crate::wish::Version;

/// After this time, a cluster has reported that its Pods are gone.
const REPORTED: Duration = Duration::from_secs(10);

impl Case<'_> {
    pub(super) fn run(&mut self, run: &Run) {
        let Some((_, before)) = self.past.run(&run.uid).next_back() else {
            return self.may_replace(run);
        };
        let created = self.past.created(run);
        if let (None, Some(version)) = (before.version, run.version) {
            self.may_start(run, version);
        }
        if before.phase == run.phase {
            return;
        }
        let may_change = !before.phase.is_over() || run.phase == Phase::Deleted;
        self.require(
            Rule::UnsoundRun,
            may_change,
            "a run continues after its end",
        );
        match run.phase {
            Phase::Deleted => self.count(Situation::RunDeleted, !before.phase.is_over()),
            Phase::Abandoned => {
                self.count(Situation::Superseded, before.phase == Phase::Stuck);
                self.count(
                    Situation::Replaced,
                    before.phase == Phase::Active && run.origin == Origin::NewVersion,
                );
            }
            Phase::RollingBack | Phase::Failed if run.is_aborted => self.was_aborted(run, created),
            Phase::RollingBack | Phase::Failed if before.phase != Phase::RollingBack => {
                self.failed(run, created);
            }
            Phase::Succeeded if !run.origin.goes_back() => {
                let died = self
                    .past
                    .events_since(created)
                    .any(|it| *it == Event::HubDied);
                self.count(Situation::HubDiedDuringRun, died);
                self.gates_are_open(run, None);
                self.was_measured(run);
            }
            _ => {}
        }
    }

    pub(super) fn renumbered(&mut self, cluster: Cluster, uid: &str) {
        let run = self.past.run(uid).next_back().map(|(_, run)| run);
        let run = run.filter(|it| it.phase != Phase::RollingBack && !it.origin.goes_back());
        if let Some((run, turn)) = run.and_then(|run| Some((run, run.clusters.get(cluster)?))) {
            self.gates_are_open(run, Some(turn.stage));
        }
    }

    pub(super) fn assigned_by_run(&mut self, assigned: &Assigned, uid: &str) {
        let goes_on = self
            .phases(uid)
            .iter()
            .any(|it| matches!(it, Phase::Active | Phase::Stuck));
        self.require(
            Rule::UnsoundRun,
            goes_on,
            "a run that is not active changes a binding",
        );
        let Some((_, run)) = self.past.run(uid).next_back() else {
            return;
        };
        let turn = run
            .clusters
            .get(assigned.cluster)
            .filter(|it| it.version == assigned.version);
        self.require(
            Rule::WrongVersion,
            turn.is_some(),
            "a run assigns another version than its own",
        );
        let Some(turn) = turn else { return };
        self.gates_are_open(run, Some(turn.stage));
        self.is_measured_in_time(run, assigned);
        self.is_approved(run, turn.stage);
        self.is_still_wanted(assigned, run);
        let changed = self.past.changes_by(run).map(|(_, it)| it.cluster);
        let beside = changed
            .filter(|it| *it != assigned.cluster && run.in_stage(turn.stage).any(|of| of == *it));
        let earlier = (0..turn.stage).flat_map(|stage| run.in_stage(stage));
        for earlier in Vec::from_iter(earlier.chain(beside)) {
            self.works(run, earlier);
        }
    }

    /// A cluster that came earlier in the run must have been ready with the version, and must still be.
    fn works(&mut self, run: &Run, cluster: Cluster) {
        if self.is_lost(run, cluster) {
            return;
        }
        let (version, is_ready) = (run.clusters[cluster].version, false);
        let has_pods = self.past.has(&Event::Deployed {
            cluster,
            version,
            is_ready,
        }) && !self.wish.is_missing(version.image);
        let lags =
            (has_pods && self.wish.has(Feature::SlowOperator)).then_some(Situation::OperatorLags);
        let was_ready = self.past.was_ready(cluster, version);
        let why = format!("{cluster} has never been ready with the version");
        self.require_in(lags, Rule::EarlierStageNotReady, was_ready, &why);
        let failures = self
            .past
            .failures(cluster, self.entry.since.saturating_sub(REPORTED));
        if was_ready
            && failures
                .iter()
                .all(|it| matches!(it, Some(Failure::Pods | Failure::Nodes)))
        {
            let states = self
                .past
                .values_since(self.entry.since, |event| match event {
                    Event::Deployed {
                        cluster: of,
                        is_ready,
                        ..
                    } if *of == cluster => Some(*is_ready),
                    _ => None,
                });
            let why = format!("the Pods of {cluster} have died");
            self.require_in(
                Some(Situation::CanaryCrashed),
                Rule::EarlierStageNotReady,
                states.contains(&true),
                &why,
            );
        }
    }

    /// Whether a cluster has lost the app or was replaced during a run.
    pub(super) fn is_lost(&self, run: &Run, cluster: Cluster) -> bool {
        let mut events = self.past.events_since(self.past.created(run));
        let losses = [
            Event::Unbound(cluster),
            Event::Deselected(cluster),
            Event::FailedOver(cluster, true),
        ];
        events.any(|it| losses.contains(it))
    }

    fn is_approved(&mut self, run: &Run, stage: usize) {
        let past = self.past;
        let is_approved = |stage| {
            past.has(&Event::Approved {
                run: run.name.clone(),
                stage,
            })
        };
        if self.wish.has(Feature::ApproveBefore) {
            self.require(
                Rule::Unapproved,
                is_approved(stage),
                "a stage starts without its approval",
            );
        }
        if !self.wish.has(Feature::ApproveAfter) || stage == 0 || run.origin == Origin::CatchUp {
            return;
        }
        // A placement that selects no canary asks for no approval of one.
        let is_empty = run.in_stage(0).next().is_none();
        if !is_empty || self.has_lost_canary() {
            let situation = is_empty.then_some(Situation::CanaryLostBeforeApproval);
            let why = "a version passes the first stage without its approval";
            self.require_in(situation, Rule::Unapproved, is_approved(0), why);
        }
    }

    /// Whether a canary has failed over, and no user has removed the app from a cluster or rebuilt the hub since.
    fn has_lost_canary(&self) -> bool {
        let events = self.past.all().rev().map(|it| &it.event);
        let mut recent = events.take_while(|it| !matches!(it, Event::Dismissed | Event::Rebuilt));
        let is_canary = |name| self.wish.members.get(name).is_some_and(|it| it.stage == 0);
        recent.any(|it| matches!(it, Event::FailedOver(name, true) if is_canary(name)))
    }

    /// Why a run has no cluster in its first stage, if it has none.
    pub(super) fn missing_canary(&self, run: &Run) -> Option<Situation> {
        run.in_stage(0)
            .next()
            .is_none()
            .then(|| match self.has_lost_canary() {
                true => Situation::CanaryFailedOver,
                false => Situation::CanaryNotSelected,
            })
    }

    pub(super) fn failed_over(&mut self, cluster: Cluster) {
        let Some(run) = self.past.last_run() else {
            return;
        };
        let is_updated = self
            .past
            .changes_by(run)
            .any(|(_, it)| it.cluster == cluster);
        let is_open = !run.phase.is_over();
        self.count(Situation::FailoverDuringRun, is_open);
        self.count(
            Situation::MoveAfterFailedRun,
            is_updated && run.phase == Phase::Failed,
        );
        self.count(
            Situation::FailoverOfMeasuredCluster,
            is_updated && is_open && self.wish.app.has_checks(),
        );
    }

    /// The phases in which the hub may have seen a run.
    fn phases(&self, uid: &str) -> Vec<Phase> {
        self.past
            .values_since(self.entry.since, |event| match event {
                Event::Run(run) if run.uid == uid => Some(run.phase),
                _ => None,
            })
    }

    /// An automatic run replaces one that is stuck, or whose version is no longer wanted.
    fn may_replace(&mut self, new: &Run) {
        let is_busy = |uid: &str| {
            let states = self
                .past
                .values_since(self.entry.since, |event| match event {
                    Event::Run(run) if run.uid == uid => Some(run),
                    _ => None,
                });
            let yields = |it: &Run| {
                let is_unwanted = new.origin == Origin::Return
                    || self.wish.has(Feature::Replace)
                    || self
                        .past
                        .changes_by(it)
                        .all(|(at, _)| at >= self.entry.since);
                it.phase == Phase::Active
                    && !it.is_stopped
                    && !matches!(it.origin, Origin::User | Origin::Rollback)
                    && new.origin != Origin::CatchUp
                    && is_unwanted
            };
            // A run that was stopped before it began holds nothing if it is a user's, or a user has created one since.
            let is_idle = |it: &Run| {
                let mut later = self
                    .past
                    .runs()
                    .filter(|(at, _)| *at >= self.past.created(it));
                it.is_stopped
                    && self.past.changes_by(it).next().is_none()
                    && later.any(|(_, it)| {
                        it.phase == Phase::Created
                            && matches!(it.origin, Origin::User | Origin::Retry | Origin::Rollback)
                    })
            };
            states.iter().all(|it| {
                !is_idle(it)
                    && matches!(it.phase, Phase::Active | Phase::RollingBack)
                    && !it.is_stuck
                    && !yields(it)
            })
        };
        let mut others = self
            .past
            .runs()
            .filter(|(_, run)| run.phase == Phase::Created);
        let is_free = others.all(|(_, run)| !is_busy(&run.uid));
        let is_automatic = matches!(
            new.origin,
            Origin::NewVersion | Origin::CatchUp | Origin::Return
        );
        self.require(
            Rule::UnsoundRun,
            is_free || !is_automatic,
            "a run is created while another one is active and wanted",
        );
    }

    fn may_start(&mut self, run: &Run, version: Version) {
        if run.origin == Origin::Return {
            self.may_return(version);
        }
        if run.origin == Origin::CatchUp {
            let (cluster, before, was_available, by) = ("", None, false, Assigner::Other);
            let is_right = self.is_last_success(&Assigned {
                cluster,
                version,
                before,
                was_available,
                by,
            });
            self.require(
                Rule::WrongVersion,
                is_right,
                "a catch-up run has another version than the last success",
            );
        }
        let mut runs = self.past.runs().map(|(_, it)| it);
        let same = runs.rfind(|it| it.origin == Origin::NewVersion && it.version == Some(version));
        if let Some(same) = same.filter(|_| run.origin == Origin::NewVersion) {
            // The earlier run may have started with the first of several changes.
            let since = self
                .past
                .run(&same.uid)
                .next()
                .and_then(|(at, _)| self.past.all().find(|it| it.at >= at));
            let mut events = self
                .past
                .events_since(since.unwrap().since.saturating_sub(REPORTED));
            let is_edited = events.any(|it| matches!(it, Event::Published(_) | Event::Edited));
            let is_first = self.past.publications().count() == 1 && !self.past.has(&Event::Edited);
            // Without a class, the total of replicas is part of the version.
            let is_recounted =
                self.wish.is_divided() && self.past.has(&Event::Class(ClassState::Detached));
            // Neither the run nor the placement's record shows that the version has had its run.
            let is_forgotten = same.phase == Phase::Deleted
                && self
                    .past
                    .events_since(self.past.created(same))
                    .any(|it| matches!(it, Event::Replaced | Event::Rebuilt));
            self.require(
                Rule::UnsoundRun,
                is_edited && !is_first || is_recounted || is_forgotten,
                "a version starts another run",
            );
        }
    }

    /// Only bad values, or a cluster that leaves or doesn't become available, may fail a run.
    fn failed(&mut self, run: &Run, created: Time) {
        if self.has_failed_check(created) {
            self.count(Situation::FailedByCheck, true);
            return self.rolls_back(run);
        }
        let cannot_run = self.past.assignments().any(|(_, it)| {
            self.wish.is_missing(it.version.image)
                && run.version.is_some_and(|own| own.image == it.version.image)
        });
        // The override or the envelope of a later image may have reached the hub first. After an outage, the hub may also
        // see an image before the deletion of the preceding one's override.
        let is_invalid = self.wish.images.iter().any(|it| {
            let last = it.tag + u64::from(it.quality == Quality::BadOverride);
            matches!(it.quality, Quality::BadOverride | Quality::BadEnvelope)
                && run.version.is_some_and(|own| own.image <= last)
        });
        let has_failure = |cluster| {
            self.past
                .failures(cluster, created)
                .iter()
                .any(Option::is_some)
        };
        let is_disturbed = self.wish.members.keys().copied().any(has_failure)
            || self
                .past
                .events_since(created)
                .any(|it| matches!(it, Event::Trouble(_) | Event::Unbound(_) | Event::Dismissed));
        let has_cause = !run.blames_check
            && (cannot_run || is_invalid || is_disturbed || self.has_lost_stage(run));
        let doubts = (self.wish.has(Feature::DoubtingOperator) && !run.blames_check)
            .then_some(Situation::OperatorDoubts);
        self.require_in(
            doubts,
            Rule::FailsWithoutCause,
            has_cause,
            "a run fails without a cause",
        );
    }

    /// A cluster that leaves before its first version has no binding in the history.
    fn has_lost_stage(&self, run: &Run) -> bool {
        let has = |run: &Run, stage| run.in_stage(stage).next().is_some();
        let is_lost =
            |stage| !has(run, stage) && self.past.run(&run.uid).any(|(_, it)| has(it, stage));
        self.wish.app.has_checks() && (0..STAGES.len()).any(is_lost)
    }

    /// The class's threshold promises a rollback after a failed check.
    fn rolls_back(&mut self, run: &Run) {
        let has_run = |it: &Assigned| {
            it.before
                .is_some_and(|old| self.past.was_ready(it.cluster, old))
        };
        let has_changed = self.past.changes_by(run).any(|(_, it)| has_run(it));
        // A rebuilt hub may have bindings, but not their snapshots.
        let is_rebuilt = self
            .past
            .assignments()
            .any(|(_, it)| it.by == Assigner::Backup);
        if has_changed
            && !is_rebuilt
            && self.wish.app.on_exceeded == Some(OnExceeded::Rollback)
            && self.wish.has(Feature::AutoRuns)
            && (run.origin == Origin::NewVersion || self.has_usable_class())
        {
            let situation = matches!(run.origin, Origin::User | Origin::Retry)
                .then_some(Situation::RetryFailed);
            let why = "a run fails its check, and leaves the version on its clusters";
            self.require_in(
                situation,
                Rule::NotRolledBack,
                run.phase == Phase::RollingBack,
                why,
            );
        }
    }
}
