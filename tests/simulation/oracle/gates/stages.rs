//! A cluster is in the stage of its labels, and gets a version only after that stage's approvals and waiting times.

use std::time::Duration;

use super::Case;
use crate::oracle::history::{Assigned, Assigner, Cluster, Event, Origin, Past, Phase, Run};
use crate::oracle::rules::SOAK;
use crate::oracle::verdicts::{Rule, Situation};
use crate::script::Feature;

/// The oracle sees a ready Pod up to a second late, and the hub stores times in whole seconds.
const ROUNDING: Duration = Duration::from_millis(2100);

impl Case<'_> {
    pub(super) fn has_right_stages(&mut self, run: &Run) {
        let why = format!(
            "a run moves, skips or omits {:?} without a cause",
            run.misplaced
        );
        self.require(Rule::WrongStage, run.misplaced.is_empty(), &why);
    }

    /// Judges a run that changes a cluster of this stage. A rollback only waits in the stages that it changes.
    pub(super) fn has_done_tasks(&mut self, run: &Run, stage: usize) {
        if run.origin.goes_back() && run.is_hurried {
            return;
        }
        let past = self.past;
        let is_approved = |stage| {
            let run = run.name.clone();
            past.has(&Event::Approved { run, stage })
        };
        if self.wish.has(Feature::ApproveBefore) {
            let why = "a stage starts without its approval";
            self.require_in(
                Some(Situation::StageApproved),
                Rule::Unapproved,
                is_approved(stage),
                why,
            );
        }
        let changes_canary = past
            .changes_by(run)
            .any(|(_, it)| self.is_canary(run, it.cluster));
        if stage == 0 || run.origin == Origin::CatchUp || run.origin.goes_back() && !changes_canary
        {
            return;
        }
        self.has_waited(run);
        // A placement that selects no canary asks for no approval of one.
        let is_empty = run.in_stage(0).next().is_none();
        let mut changes = past.changes_by(run);
        let has_canary = !is_empty
            || self.has_lost_canary()
            || changes.any(|(_, it)| self.was_canary(run, it.cluster));
        if self.wish.has(Feature::ApproveAfter) && has_canary {
            let situation = match is_empty {
                true => Situation::CanaryLostBeforeApproval,
                false => Situation::StageApproved,
            };
            let why = "a version passes the first stage without its approval";
            self.require_in(Some(situation), Rule::Unapproved, is_approved(0), why);
        }
    }

    /// An automatic run needs no checks in a stage that it doesn't change, unless the stage has its content from a run
    /// that has not got through it.
    pub(super) fn may_pass_over(&self, run: &Run, stage: usize) -> bool {
        let has_passed = |cluster| {
            let version = run.clusters[cluster].version;
            let others = self.past.runs().map(|(_, it)| it);
            let mut tried = others
                .filter(|it| {
                    it.uid != run.uid
                        && it
                            .in_stage(stage)
                            .any(|of| it.clusters[of].version == version)
                })
                .peekable();
            tried.peek().is_none() || tried.any(|it| it.passed.contains(&stage))
        };
        let mut changes = self.past.changes_by(run);
        run.origin == Origin::NewVersion
            && !changes.any(|(_, it)| run.in_stage(stage).any(|of| of == it.cluster))
            && run.in_stage(stage).all(has_passed)
    }

    fn is_canary(&self, run: &Run, cluster: Cluster) -> bool {
        run.in_stage(0).any(|it| it == cluster) && !self.is_lost(run, cluster)
    }

    fn was_canary(&self, run: &Run, cluster: Cluster) -> bool {
        let mut states = self.past.run(&run.uid);
        states.any(|(_, it)| it.in_stage(0).any(|it| it == cluster))
    }

    /// The waiting time begins when the last canary is ready. For one that is lost, it begins with its update at the earliest.
    pub(super) fn has_waited(&mut self, run: &Run) {
        if !self.wish.has(Feature::Soak) {
            return;
        }
        // A replacement may bring the run's version along.
        let moved = self.past.assignments().filter(|(at, it)| {
            it.by == Assigner::Move
                && it.before.is_none()
                && *at >= self.past.created(run)
                && it.replaces.is_some()
                && run
                    .clusters
                    .get(it.cluster)
                    .is_some_and(|turn| turn.version == it.version)
        });
        // A canary that catches up after its pause doesn't repeat the time that another one has waited.
        let is_late = |it: &Assigned| self.was_paused_during(run, it.cluster);
        let first = self.past.changes_by(run).next().map(|(at, _)| at);
        let changes = self.past.changes_by(run).chain(moved);
        let changes = changes.filter(|(at, it)| Some(*at) == first || !is_late(it));
        let ends = changes
            .filter(|(_, it)| self.was_canary(run, it.cluster))
            .map(|(at, it)| {
                let ready = Event::Deployed {
                    cluster: it.cluster,
                    version: it.version,
                    is_ready: true,
                };
                // The class has the health rule, so without it the hub may take a copy for ready earlier.
                let is_plain = !self.wish.app.has_gadget()
                    && self.is_canary(run, it.cluster)
                    && !self.past.all().any(|it| it.at < at && it.event == ready);
                let mut entries = self.past.all().filter(|_| is_plain);
                entries.find(|it| it.event == ready).map_or(at, |it| it.at)
            });
        if let Some(end) = ends.max() {
            let skipped = self.past.skipped_since(end.saturating_sub(ROUNDING));
            let is_over = end + SOAK <= self.entry.at + skipped + ROUNDING;
            let why = "a run goes on before the waiting time of its first stage is over";
            self.require_in(
                Some(Situation::WaitedAfterStage),
                Rule::WaitSkipped,
                is_over,
                why,
            );
        }
    }

    /// Whether a canary has failed over, and it or its replacement has had its binding ever since.
    pub(super) fn has_lost_canary(&self) -> bool {
        let all = self.past.0;
        let stays = |cluster, from: usize| {
            let ends = [
                Event::Unbound(cluster),
                Event::Deselected(cluster),
                Event::Dismissed(cluster),
                Event::Rebuilt,
            ];
            !ends.iter().any(|it| Past(&all[from..]).has(it))
        };
        // A move after the end of a failover is a rebalance. The hub may write the replacement before the mark.
        let is_failover = |home: Cluster, at: usize| {
            let mark = Event::FailedOver(home, true);
            let mut earlier = all[..at].iter().map(|it| &it.event);
            let last = earlier.rfind(|it| matches!(it, Event::FailedOver(of, _) if *of == home));
            let mut later = all[at..]
                .iter()
                .take_while(|it| it.event != Event::Unbound(home));
            last == Some(&mark) || later.any(|it| it.event == mark)
        };
        let is_canary = |name| self.wish.members[name].stage == 0;
        all.iter()
            .enumerate()
            .any(|(at, entry)| match &entry.event {
                Event::FailedOver(canary, true) => is_canary(*canary) && stays(*canary, at),
                Event::Assigned(it) => {
                    it.replaces
                        .is_some_and(|home| is_canary(home) && is_failover(home, at))
                        && stays(it.cluster, at)
                }
                _ => false,
            })
    }

    /// Whether a cluster without the app gets the last image that has passed its stage, and has not failed since.
    pub(super) fn is_last_of_its_stage(&self, assigned: &Assigned) -> bool {
        let stage = self.wish.members[assigned.cluster].stage;
        let has_passed =
            |it: &Run| it.passed.contains(&stage) && it.in_stage(stage).next().is_some();
        let has_image = |it: &Run| {
            it.version
                .is_some_and(|it| it.image == assigned.version.image)
        };
        let has_failed = |it: &Run| matches!(it.phase, Phase::RollingBack | Phase::Failed);
        // A stage whose clusters have left may have ended before its checks had a verdict.
        let has_witness = |run: &Run| {
            let later = || self.past.events_since(self.past.created(run));
            run.in_stage(stage).any(|cluster| {
                later().all(|it| *it != Event::Dismissed(cluster) && *it != Event::Unbound(cluster))
            })
        };
        // A rollback rejects the later images when it begins.
        let mut back = self.past.runs();
        let back = back.rfind(|(_, it)| it.origin == Origin::Rollback && has_image(it));
        let mut runs = self.past.runs();
        let own = runs.rfind(|(_, it)| {
            has_passed(it) && has_image(it) && !has_failed(it) && it.phase != Phase::Deleted
        });
        let is_first = assigned.before.is_none() && !matches!(assigned.by, Assigner::Run(_));
        own.filter(|_| is_first).is_some_and(|(passed, own)| {
            let mut known = self.past.runs().filter(|(at, _)| {
                passed.max(back.map_or(passed, |it| it.0)) < *at && *at < self.entry.since
            });
            !known.any(|(_, it)| match it.uid == own.uid {
                true => has_failed(it),
                false => {
                    it.phase == Phase::Succeeded
                        && it.origin != Origin::CatchUp
                        && has_passed(it)
                        && has_witness(it)
                        && !has_image(it)
                }
            })
        })
    }

    /// A version has succeeded only in the stages that it has run in. Elsewhere, their approvals and checks still apply.
    pub(super) fn has_passed_its_stage(&mut self, assigned: &Assigned) {
        let stage = self.wish.members[assigned.cluster].stage;
        let is_gated = self.wish.has(Feature::ApproveBefore)
            || stage == 0 && self.wish.has(Feature::ApproveAfter)
            || self.checks_of(stage).next().is_some();
        let has_passed = self.has_succeeded_in(stage, assigned.version.image)
            || self.is_last_of_its_stage(assigned);
        if is_gated && self.has_usable_class() {
            let situation = match has_passed {
                true => Situation::JoinedPassedStage,
                false => Situation::JoinedNewStage,
            };
            let why = "a cluster gets a version that has not passed the gates of its stage";
            self.require_in(Some(situation), Rule::StageSkipped, has_passed, why);
        }
    }
}
