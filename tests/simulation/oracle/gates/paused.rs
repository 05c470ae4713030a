//! A paused cluster gets no version, and loses no app to a rollout. Afterwards it gets only what has passed its stage.

use super::Case;
use crate::oracle::history::{Assigned, Assigner, Cluster, Event, Phase, Run, Time};
use crate::oracle::verdicts::{Rule, Situation};
use crate::script::Gate;

impl Case<'_> {
    /// Whether a cluster was paused, in each state that the hub may have seen since a time.
    fn pauses_since(&self, cluster: Cluster, since: Time) -> Vec<bool> {
        self.past.values_since(since, |event| match event {
            Event::ClusterPaused(of, is_paused) if *of == cluster => Some(*is_paused),
            _ => None,
        })
    }

    fn is_known_paused(&self, cluster: Cluster) -> bool {
        self.pauses_since(cluster, self.entry.since) == [true]
    }

    /// Whether a cluster had wrong labels, in each state that the hub may have seen.
    fn mislabels(&self, cluster: Cluster) -> Vec<bool> {
        let since = self.entry.since;
        self.past.values_since(since, |event| match event {
            Event::Mislabelled(of, is_so) if *of == cluster => Some(*is_so),
            _ => None,
        })
    }

    pub(super) fn was_paused_during(&self, run: &Run, cluster: Cluster) -> bool {
        let created = self.past.created(run);
        let first = self.past.all().find(|it| it.at >= created);
        let since = first.map_or(created, |it| it.since);
        self.pauses_since(cluster, since).contains(&true)
    }

    pub(super) fn leaves_paused_cluster_alone(&mut self, assigned: &Assigned) {
        let mut members = self.wish.members.keys();
        let goes_on = members.any(|it| self.is_known_paused(it));
        self.count(Situation::WentOnWithoutPausedCluster, goes_on);
        let mut members = self.wish.members.keys();
        let goes_on = members.any(|it| self.mislabels(it) == [true]);
        self.count(Situation::WentOnWithoutMislabelledCluster, goes_on);
        self.require(
            Rule::MislabelledClusterChanged,
            self.mislabels(assigned.cluster) != [true],
            "a cluster whose labels no longer match gets a version",
        );
        let is_paused = self.is_known_paused(assigned.cluster);
        self.require(
            Rule::PausedClusterChanged,
            !is_paused,
            "a paused cluster gets a version",
        );
    }

    /// Only what a user has asked for by name removes an app from a paused cluster.
    pub(super) fn paused_cluster_keeps_app(&mut self, cluster: Cluster) {
        let deselections = self
            .past
            .values_since(self.entry.since, |event| match event {
                Event::Deselected(of) if *of == cluster => Some(true),
                Event::Reselected(of) if *of == cluster => Some(false),
                Event::Assigned(it) if it.cluster == cluster && it.before.is_none() => Some(false),
                _ => None,
            });
        let is_asked = !self.wish.is_placed || self.is_dismissed(cluster);
        // Wrong labels hold no removal.
        let is_held = self.is_known_paused(cluster) && !self.mislabels(cluster).contains(&true);
        let must_stay = is_held && deselections == [true] && !is_asked;
        self.require(
            Rule::PausedClusterChanged,
            !must_stay,
            "a rollout empties a paused cluster",
        );
    }

    /// The run that has ended without a paused cluster, if this is the change that the cluster has missed.
    pub(super) fn missed_run(&self, assigned: &Assigned) -> Option<Run> {
        let is_its = |run: &Run| match &assigned.by {
            Assigner::Run(uid) => run.uid == *uid,
            // Nothing says which run has given a binding its first version, once that run has ended.
            Assigner::Other => {
                run.phase == Phase::Succeeded
                    && !run.clusters.contains_key(assigned.cluster)
                    && !self.is_replacement(assigned)
                    && run
                        .version
                        .is_some_and(|it| it.image == assigned.version.image)
                    && self.has_succeeded_in(
                        self.wish.members[assigned.cluster].stage,
                        assigned.version.image,
                    )
            }
            _ => false,
        };
        let mut runs = self.past.runs().map(|(_, run)| run);
        let ended =
            runs.rfind(|it| matches!(it.phase, Phase::Succeeded | Phase::Failed) && is_its(it));
        ended
            .filter(|it| {
                self.was_paused_during(it, assigned.cluster) || self.has_joined_during(it, assigned)
            })
            .cloned()
    }

    /// Whether a cluster has got its first version while a run went on without it.
    fn has_joined_during(&self, run: &Run, assigned: &Assigned) -> bool {
        let mut own = self
            .past
            .assignments()
            .filter(|(_, it)| it.cluster == assigned.cluster);
        assigned.before.is_some()
            && own.any(|(at, it)| {
                at >= self.past.created(run) && it.before.is_none() && it.by == Assigner::Other
            })
    }

    pub(super) fn catches_up_after_pause(&mut self, assigned: &Assigned, run: &Run) {
        let (cluster, image) = (assigned.cluster, assigned.version.image);
        let is_own = run.version.is_some_and(|it| it.image == image);
        if run.phase == Phase::Failed {
            self.count(Situation::WentBackAfterPause, true);
            let mut earlier = self
                .past
                .assignments()
                .filter(|(at, _)| *at <= self.past.created(run));
            let goes_back = earlier.any(|(_, it)| it.version.image == image);
            let why = "a resumed cluster gets the version of a run that has failed";
            return self.require(Rule::FailedVersionSpreads, goes_back, why);
        }
        self.count(Situation::CaughtUpAfterRun, true);
        self.require(
            Rule::WrongVersion,
            is_own,
            "a resumed cluster gets another version than its run's",
        );
        if run.origin.goes_back() {
            return;
        }
        let stage = self.wish.members[cluster].stage;
        let why = "a resumed cluster gets a version that has not passed its stage";
        let has_passed =
            run.in_stage(stage).next().is_some() || self.is_earned(cluster, assigned.version);
        self.require(Rule::StageSkipped, has_passed, why);
        let is_open = self.is_open() || self.passes(Gate::Windows, assigned);
        self.require(
            Rule::WindowClosed,
            is_open,
            "a resumed cluster changes outside a window",
        );
        self.respects_pause(assigned);
        self.class_is_usable(&assigned.by);
        self.base_is_ready(assigned);
    }
}
