//! A rollback passes gates only with what was available on a cluster, or has succeeded in its stage.

use super::Case;
use crate::oracle::history::{Assigned, Assigner, Cluster, Event, Past, Phase, Run};
use crate::oracle::verdicts::{Rule, Situation};
use crate::script::Gate;
use crate::wish::Version;

impl Case<'_> {
    pub(super) fn is_earned(&self, cluster: Cluster, version: Version) -> bool {
        self.was_earned(self.past, cluster, version)
    }

    fn was_earned(&self, past: Past<'_>, cluster: Cluster, version: Version) -> bool {
        // A replacement has the stage of another cluster.
        let last = past
            .runs()
            .rev()
            .find_map(|(_, it)| it.clusters.get(cluster));
        let stage = last.map_or(self.wish.members[cluster].stage, |it| it.stage);
        let has_passed = |run: &Run| {
            let mut peers = run.in_stage(stage);
            run.phase == Phase::Succeeded
                && peers
                    .any(|it| run.clusters[it].version == version || run.version == Some(version))
        };
        // Without stages, the copies of a move share what has run on them.
        let moves = || {
            past.assignments()
                .filter_map(|(_, it)| Some((it.cluster, it.replaces?)))
        };
        let has_run_for = |home| {
            past.was_ready(home, version)
                || moves().any(|(copy, of)| of == home && past.was_ready(copy, version))
        };
        if !self.wish.app.is_staged()
            && moves().any(|(copy, home)| copy == cluster && has_run_for(home))
        {
            return true;
        }
        // A version from before users applied the workload has nothing that could be unready.
        version.image == 0
            || past.was_ready(cluster, version)
            || past.runs().any(|(_, it)| has_passed(it))
    }

    /// Whether a run has given a cluster a version that no shortcut covered at that time.
    pub(super) fn has_brought_new_content(&self, run: &Run) -> bool {
        let all = self.past.0;
        all.iter()
            .enumerate()
            .any(|(at, entry)| match &entry.event {
                Event::Assigned(it) if it.by == Assigner::Run(run.uid.clone()) => {
                    !self.is_lost(run, it.cluster)
                        && !self.was_earned(Past(&all[..at]), it.cluster, it.version)
                }
                _ => false,
            })
    }

    /// Whether a rollback has given a cluster new content, or will. It then waits for gates.
    pub(super) fn is_gated_rollback(&self, run: &Run) -> bool {
        let mut turns = run.clusters.iter();
        self.has_brought_new_content(run)
            || turns.any(|(cluster, it)| !self.is_earned(cluster, it.version))
    }

    /// Judges a rollback that somebody has asked for. A run that undoes itself only takes its own change back.
    pub(super) fn new_content_waits(&mut self, assigned: &Assigned) {
        let is_undoing = matches!(&assigned.by, Assigner::Run(uid)
            if self.past.run(uid).any(|(_, it)| it.phase == Phase::RollingBack));
        if is_undoing
            || self.is_replacement(assigned)
            || self.is_earned(assigned.cluster, assigned.version)
        {
            return;
        }
        let events = self.past.all().map(|it| &it.event);
        let is_skipped = self.passes(Gate::Windows, assigned)
            || events
                .skip_while(|it| **it != Event::RollbackAsked(true))
                .any(|it| {
                    matches!(
                        it,
                        Event::Passes {
                            gate: Gate::Windows,
                            ..
                        }
                    )
                });
        self.require_in(
            Some(Situation::RollbackWithNewContent),
            Rule::WindowClosed,
            self.is_open() || is_skipped,
            "a rollback brings new content outside a window",
        );
        self.class_is_usable(&assigned.by);
    }
}
