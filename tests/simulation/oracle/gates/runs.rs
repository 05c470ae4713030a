//! When an update run may start, continue and end.

use std::time::Duration;

use super::Case;
use crate::oracle::history::{Assigned, Assigner, Cluster, Entry, Event, Origin, Past, Phase, Run};
use crate::oracle::verdicts::{Rule, Situation};
use crate::script::{ClassState, Failure, Feature};
use crate::wish::Version;

/// After this time, a cluster has reported that its Pods are gone.
const REPORTED: Duration = Duration::from_secs(10);

impl Case<'_> {
    pub(super) fn run(&mut self, run: &Run) {
        self.has_right_stages(run);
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
        if (before.phase, run.phase) == (Phase::RollingBack, Phase::Failed) {
            self.has_rolled_back(run);
        }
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
            Phase::Succeeded if run.origin.goes_back() && self.has_brought_new_content(run) => {
                self.gates_are_open(run, None);
            }
            Phase::Succeeded if self.is_overtaken() && !self.has_brought_new_content(run) => {}
            Phase::Succeeded if !run.origin.goes_back() => {
                let died = self
                    .past
                    .events_since(created)
                    .any(|it| *it == Event::HubDied);
                self.count(Situation::HubDiedDuringRun, died);
                self.gates_are_open(run, None);
                if run.origin != Origin::CatchUp {
                    self.has_waited(run);
                }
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
            self.has_done_tasks(run, turn.stage);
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
        let is_overtaken = run.origin == Origin::User && assigned.before > Some(assigned.version);
        self.count(Situation::OvertakenRunResumed, is_overtaken);
        self.count(Situation::OvertakenIndexResumed, self.is_overtaken());
        self.count(
            Situation::JoinedNewStage,
            run.origin == Origin::CatchUp && assigned.before.is_none(),
        );
        self.gates_are_open(run, Some(turn.stage));
        self.is_measured_in_time(run, assigned);
        self.has_done_tasks(run, turn.stage);
        self.is_still_wanted(assigned, run);
        self.is_no_second_attempt(assigned, run);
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
        // A version from before users applied the workload has nothing that could be unready.
        if self.is_lost(run, cluster) || run.clusters[cluster].version.image == 0 {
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

    /// Whether the hub may have seen a cluster deselected, replaced, paused, or without the binding that it had in a run.
    pub(super) fn is_lost(&self, run: &Run, cluster: Cluster) -> bool {
        let since = self.entry.since;
        let is_replaced = self.past.values_since(since, |event| match event {
            Event::FailedOver(of, is_so) if *of == cluster => Some(*is_so),
            Event::Unbound(of) if *of == cluster => Some(false),
            _ => None,
        });
        let is_deselected = self.past.values_since(since, |event| match event {
            Event::Deselected(of) if *of == cluster => Some(true),
            Event::Reselected(of) | Event::Unbound(of) if *of == cluster => Some(false),
            _ => None,
        });
        let is_its = |it: &Entry| matches!(&it.event, Event::Run(it) if it.uid == run.uid);
        let first = self.past.0.iter().position(is_its).unwrap_or(0);
        let is_unbound = Past(&self.past.0[first..]).values_since(since, |event| match event {
            Event::Unbound(of) if *of == cluster => Some(true),
            Event::Assigned(it)
                if it.cluster == cluster && it.by == Assigner::Run(run.uid.clone()) =>
            {
                Some(false)
            }
            _ => None,
        });
        [is_replaced, is_deselected, is_unbound]
            .concat()
            .contains(&true)
            || self.was_paused_during(run, cluster)
    }

    /// Whether the placement may have lost its record of a run.
    pub(super) fn has_lost_record(&self, run: &Run) -> bool {
        let mut events = self.past.events_since(self.past.created(run));
        events.any(|it| matches!(it, Event::Replaced | Event::Rebuilt))
    }

    /// Whether the entry is about a user's run that names its index, and has started after the run of a later image.
    pub(super) fn is_overtaken(&self) -> bool {
        let (Event::Run(Run { uid, .. })
        | Event::Assigned(Assigned {
            by: Assigner::Run(uid),
            ..
        })) = &self.entry.event
        else {
            return false;
        };
        let Some((_, run)) = self
            .past
            .run(uid)
            .next_back()
            .filter(|(_, it)| it.origin == Origin::User && it.names_index)
        else {
            return false;
        };
        let (created, image) = (self.past.created(run), run.version.map(|it| it.image));
        let started = self
            .past
            .changes_by(run)
            .next()
            .map_or(self.entry.at, |(at, _)| at);
        self.past.assignments().any(|(at, it)| {
            (created..started).contains(&at)
                && Some(it.version.image) > image
                && matches!(it.by, Assigner::Run(_))
        })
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

    /// With `Replace`, a fix may take over from a rollback that leaves no binding on the failed version.
    fn rollback_may_yield(&self, run: &Run) -> bool {
        run.phase == Phase::RollingBack
            && !run.is_stopped
            && self.wish.has(Feature::Replace)
            && self.not_rolled_back(run).is_empty()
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
                let yields_to_fix = new.origin == Origin::NewVersion && self.rollback_may_yield(it);
                !is_idle(it)
                    && matches!(it.phase, Phase::Active | Phase::RollingBack)
                    && !it.is_stuck
                    && !yields(it)
                    && !yields_to_fix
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
            let is_right = self.is_last_version(version);
            self.require(
                Rule::WrongVersion,
                is_right,
                "a catch-up run has another version than the last success",
            );
        }
        // The run of an earlier placement of this name may be deleted late.
        let is_own = |run: &&Run| {
            self.past
                .run(&run.uid)
                .any(|(_, it)| it.phase != Phase::Deleted)
        };
        let mut runs = self.past.runs().map(|(_, it)| it).filter(is_own);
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
            let classes = self
                .past
                .values_since(since.unwrap().since, |event| match event {
                    Event::Class(state) => Some(*state),
                    _ => None,
                });
            let is_recounted = self.wish.is_divided() && classes.contains(&ClassState::Detached);
            // Neither the run nor the placement's record shows that the version has had its run.
            let is_forgotten = same.phase == Phase::Deleted && self.has_lost_record(same);
            self.require(
                Rule::UnsoundRun,
                is_edited && !is_first || is_recounted || is_forgotten,
                "a version starts another run",
            );
        }
    }
}
