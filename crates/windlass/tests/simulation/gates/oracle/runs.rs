//! When an update run may start, continue and end.

use super::{Case, Judgement, Situation, require};
use crate::gates::history::{Assigned, Event, Phase, Run, Time, Version};

impl Case<'_> {
    pub(super) fn run(&mut self, run: &Run) -> Judgement {
        let Some((created, _)) = self.past.run(&run.uid).next() else {
            return self.only_stuck_runs_are_active();
        };
        let (_, before) = self.past.run(&run.uid).next_back().unwrap();
        if let (None, Some(version)) = (before.version, run.version) {
            self.may_start(run, version)?;
        }
        if before.phase == run.phase {
            return Ok(());
        }
        require(
            !before.phase.is_over() || run.phase == Phase::Deleted,
            "a run continues after its end",
        )?;
        match run.phase {
            Phase::Deleted => self.count(Situation::RunDeleted, !before.phase.is_over()),
            Phase::Abandoned => self.count(Situation::Superseded, before.phase == Phase::Stuck),
            Phase::RollingBack | Phase::Failed => self.failure_has_cause(run, created)?,
            Phase::Succeeded => {
                let died = self.events_since(created).any(|it| *it == Event::HubDied);
                self.count(Situation::HubDiedDuringRun, died);
                self.gates_are_open(run, None)?;
            }
            _ => {}
        }
        Ok(())
    }

    pub(super) fn assigned_by_run(&mut self, assigned: &Assigned, uid: &str) -> Judgement {
        let phases = self.phases(uid);
        let goes_on = phases
            .iter()
            .any(|it| matches!(it, Phase::Active | Phase::Stuck));
        require(goes_on, "a run that is not active changes a binding")?;
        let (_, run) = self.past.run(uid).next_back().unwrap();
        let is_its_own = run.version == Some(assigned.version);
        require(is_its_own, "a run assigns another version than its own")?;
        self.gates_are_open(run, Some(self.rules.stage_of(assigned.cluster)))
    }

    /// The phases in which the hub may have seen a run.
    fn phases(&self, uid: &str) -> Vec<Phase> {
        self.past
            .values_since(self.entry.since, |event| match event {
                Event::Run(run) if run.uid == uid => Some(run.phase),
                _ => None,
            })
    }

    fn only_stuck_runs_are_active(&self) -> Judgement {
        let is_busy = |phase: &Phase| matches!(phase, Phase::Active | Phase::RollingBack);
        let mut others = self
            .past
            .runs()
            .filter(|(_, run)| run.phase == Phase::Created);
        let is_free = others.all(|(_, run)| {
            let phases = self.phases(&run.uid);
            !is_busy(&phases[0]) || phases.contains(&Phase::Stuck)
        });
        require(
            is_free,
            "a run is created while another one is active and not stuck",
        )
    }

    fn may_start(&self, run: &Run, version: Version) -> Judgement {
        if run.is_catch_up {
            let is_right = self.is_last_success(version);
            return require(
                is_right,
                "a catch-up run has another version than the last success",
            );
        }
        let runs = self.past.runs();
        let same = runs.filter(|(_, it)| !it.is_catch_up && it.version == Some(version));
        let mut uids: Vec<_> = same.map(|(_, it)| &it.uid).collect();
        uids.sort();
        uids.dedup();
        let published = self.past.all().filter(
            |it| matches!(it.event, Event::Published { image, .. } if image == version.image),
        );
        require(
            uids.len() < published.count().max(1),
            "a version starts another run",
        )
    }

    fn events_since(&self, time: Time) -> impl Iterator<Item = &Event> {
        let entries = self.past.all().filter(move |entry| entry.at >= time);
        entries.map(|entry| &entry.event)
    }

    /// Only bad values, or a cluster that leaves or doesn't become available, may fail a run.
    fn failure_has_cause(&mut self, run: &Run, created: Time) -> Judgement {
        if self.has_failed_check(created) {
            self.count(Situation::FailedByCheck, run.phase == Phase::Failed);
            return Ok(());
        }
        let cannot_run = Event::Published {
            image: run.version.unwrap_or_default().image,
            can_run: false,
        };
        let is_disturbed = self
            .events_since(created)
            .any(|it| matches!(it, Event::Trouble(_) | Event::Unbound(_)));
        // A cluster that leaves before its first version has no binding in the history.
        let has_stage = |run: &Run, stage| {
            run.clusters
                .iter()
                .any(|it| self.rules.stage_of(it) == stage)
        };
        let mut named = self.rules.checks.iter().filter_map(|check| check.stage);
        let has_lost_named_stage = named.any(|stage| {
            !has_stage(run, stage) && self.past.run(&run.uid).any(|(_, it)| has_stage(it, stage))
        });
        require(
            !run.blames_check
                && (self.past.has(&cannot_run) || is_disturbed || has_lost_named_stage),
            "a run fails without a cause",
        )
    }
}
