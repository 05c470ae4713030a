//! No cluster gets a version past a gate that has failed or was not measured.
//!
//! A cluster may only run what its binding has had. A fault can delay that for any time, so the other rules judge the
//! moment when the hub changed the binding.

mod back;
mod checks;
mod closed;
mod failures;
mod intent;
mod paused;
mod runs;
mod shortcuts;
mod stages;
pub(super) mod tests;

use super::history::{
    Assigned, Assigner, Cluster, Entry, Event, Origin, Past, Phase, RACE, Run, Time,
};
use super::rules::Rules;
use super::situations;
use super::verdicts::{Rule, Situation, Verdicts};
use crate::script::{ClassState, Feature, Gate};
use crate::wish::{Version, Wish};

/// One entry, and what came before it.
pub(super) struct Case<'a> {
    pub rules: &'a Rules,
    pub wish: &'a Wish,
    pub past: Past<'a>,
    /// The history of the app's dependency.
    pub base: Option<Past<'a>>,
    pub entry: &'a Entry,
    /// The last time up to the entry when the hub certainly had a current view of a cluster.
    pub heard: &'a dyn Fn(Cluster) -> Time,
    pub verdicts: Verdicts,
}

impl Case<'_> {
    fn count(&mut self, situation: Situation, occurs: bool) {
        self.verdicts.count(situation, occurs);
    }

    fn require(&mut self, rule: Rule, holds: bool, otherwise: &str) {
        self.require_in(None, rule, holds, otherwise);
    }

    fn require_in(
        &mut self,
        situation: Option<Situation>,
        rule: Rule,
        holds: bool,
        otherwise: &str,
    ) {
        let text = || format!("{otherwise}: {:?}", self.entry.event);
        self.verdicts.require_in(situation, rule, holds, text);
    }

    pub(super) fn judge(mut self) -> Verdicts {
        situations::count_event(self.wish, self.past, &self.entry.event, &mut self.verdicts);
        match &self.entry.event {
            Event::Assigned(assigned)
                if !matches!(assigned.by, Assigner::Backup | Assigner::Adoption) =>
            {
                self.assigned(assigned);
            }
            Event::Unbound(cluster) => self.paused_cluster_keeps_app(cluster),
            Event::Run(run) => self.run(run),
            Event::Renumbered { cluster, run } => self.renumbered(cluster, run),
            Event::Deployed {
                cluster, version, ..
            } => {
                let is_known = self.was_assigned(cluster, *version);
                self.require(
                    Rule::NeverAssigned,
                    is_known,
                    "a cluster has a version that its binding never had",
                );
            }
            Event::WentBack { cluster, from, to } => self.went_back(cluster, *from, *to),
            Event::Sample(sample) => self.measures_what_is_there(sample),
            Event::FailedOver(cluster, true) => self.failed_over(cluster),
            Event::Published(_) | Event::Edited => self.edited(),
            _ => {}
        }
        self.verdicts
    }

    fn was_assigned(&self, cluster: Cluster, version: Version) -> bool {
        let mut all = self.past.assignments();
        all.any(|(_, it)| it.cluster == cluster && it.version == version)
            || self.past.has(&Event::Forgotten(cluster, version))
    }

    /// The states in which the hub may have seen the class.
    fn classes(&self) -> Vec<ClassState> {
        self.classes_since(self.entry.since)
    }

    fn classes_since(&self, since: Time) -> Vec<ClassState> {
        self.past.values_since(since, |event| match event {
            Event::Class(state) => Some(*state),
            _ => None,
        })
    }

    fn is_open(&self) -> bool {
        let is_open = self.rules.is_open(self.entry.since, self.entry.at);
        self.classes().iter().any(|class| match class {
            ClassState::Frozen => false,
            ClassState::Detached => true,
            _ => is_open,
        })
    }

    fn assigned(&mut self, assigned: &Assigned) {
        self.leaves_paused_cluster_alone(assigned);
        if let Some(run) = self.missed_run(assigned) {
            return self.catches_up_after_pause(assigned, &run);
        }
        let (is_open, is_staged) = (self.is_open(), self.wish.app.is_staged());
        let goes_back = if is_staged {
            self.is_rollback(assigned)
                || self.is_overtaken() && self.is_earned(assigned.cluster, assigned.version)
        } else {
            self.is_return(assigned) || self.is_rolled_back_by_user(assigned)
        };
        self.rollback_only_goes_back(assigned);
        self.count(Situation::RolledBack, goes_back && is_staged);
        let is_replacement = self.is_replacement(assigned);
        self.count(
            Situation::ExceptionOutsideWindow,
            !is_open && (goes_back || is_replacement),
        );
        if goes_back {
            self.new_content_waits(assigned);
            self.goes_to_last_success(assigned);
            self.rollback_has_done_tasks(assigned);
            return self.rollback_is_prompt(assigned);
        }
        self.respects_pause(assigned);
        self.stays_closed(assigned);
        let is_let_through = self.passes(Gate::Windows, assigned);
        self.count(Situation::GateSkipped, !is_open && is_let_through);
        self.require(
            Rule::WindowClosed,
            is_open || is_let_through || is_replacement && !self.brings_frozen_override(assigned),
            "a binding changes outside a window",
        );
        let before = self.entry.at.saturating_sub(RACE);
        self.count(
            Situation::WaitedForWindow,
            is_open && !self.rules.is_open(before, before),
        );
        let retunes = assigned
            .before
            .is_some_and(|it| it.tuning != assigned.version.tuning);
        self.count(Situation::OverrideRolledOut, retunes);
        // A lost cluster follows its replacement, which has passed the gates.
        if assigned.by != Assigner::Move || assigned.before.is_none() {
            self.class_is_usable(&assigned.by);
            self.base_is_ready(assigned);
        }
        if is_staged && is_replacement {
            self.brings_no_untried_override(assigned);
        }
        match &assigned.by {
            _ if !is_staged => {}
            Assigner::Run(uid) => self.assigned_by_run(assigned, uid),
            _ if is_replacement && !self.is_last_success(assigned) => self.has_not_failed(assigned),
            Assigner::Move => {
                let why = "a move gives a version that none of its copies has had";
                self.require(Rule::WrongVersion, is_replacement, why);
            }
            _ => self.assigned_without_run(assigned, is_replacement),
        }
    }

    fn assigned_without_run(&mut self, assigned: &Assigned, is_replacement: bool) {
        self.count(Situation::FirstVersionWithoutRun, true);
        let why = "a binding changes without a run";
        self.require(Rule::WrongVersion, assigned.before.is_none(), why);
        let is_right = self.is_last_success(assigned);
        let why = "a new cluster gets another version than the last success";
        self.require(Rule::WrongVersion, is_right, why);
        if is_right && !is_replacement {
            self.has_passed_its_stage(assigned);
        }
    }

    /// Whether a run gives a cluster a version from before that run, because it has failed or because a user rolls back.
    fn is_rollback(&self, assigned: &Assigned) -> bool {
        let Assigner::Run(uid) = &assigned.by else {
            return false;
        };
        let Some((created, run)) = self.past.run(uid).next() else {
            return false;
        };
        let may_go_back = |it: &Run| it.is_aborted || self.goes_back_after_failure(it);
        let mut states = self.past.run(uid);
        let has_failed = states.any(|(_, it)| it.phase == Phase::RollingBack && may_go_back(it));
        let earlier = || self.past.assignments().filter(|(at, _)| *at <= created);
        let mut own = earlier()
            .filter(|(_, it)| it.cluster == assigned.cluster)
            .peekable();
        // A cluster that has come during the run has no version of its own to go back to.
        let is_new = own.peek().is_none() || self.past.events_since(created).any(|it| {
            matches!(it, Event::Assigned(it) if it.cluster == assigned.cluster && it.before.is_none())
        });
        let was_anywhere = earlier().any(|(_, it)| it.version.image == assigned.version.image);
        let was_here = own.any(|(_, it)| it.version == assigned.version);
        run.origin.goes_back()
            || has_failed && (was_here || is_new && was_anywhere || self.is_last_success(assigned))
    }

    /// Whether a rolling update returns a cluster to its previous available version.
    fn is_return(&self, assigned: &Assigned) -> bool {
        if assigned.before.is_none() || !self.past.was_ready(assigned.cluster, assigned.version) {
            return false;
        }
        let changes = self.past.assignments().rev();
        for (_, change) in changes.filter(|(_, it)| it.cluster == assigned.cluster) {
            if change.before == Some(assigned.version) {
                return true;
            }
            if change.was_available || change.before.is_none() {
                break;
            }
        }
        false
    }

    /// Whether a binding gets the version of one that was lost, on its own cluster or on another one.
    fn is_replacement(&self, assigned: &Assigned) -> bool {
        let of = |cluster| {
            let all = self.past.assignments().map(|(_, it)| it);
            all.filter(move |it| it.cluster == cluster)
        };
        let is_success = self.wish.app.is_staged() && self.is_last_success(assigned);
        match (&assigned.by, assigned.before) {
            // Each copy of a move may follow another one.
            (Assigner::Move, Some(_)) => self
                .images_of_move(assigned)
                .contains(&assigned.version.image),
            (_, Some(_)) => false,
            // The lost cluster may have had no version yet.
            (Assigner::Move, None) if assigned.replaces.is_none() => {
                is_success
                    || self
                        .images_of_move(assigned)
                        .contains(&assigned.version.image)
            }
            (Assigner::Move, None) => {
                let is_copy = |it: &Cluster| {
                    Some(*it) == assigned.replaces
                        || of(*it)
                            .next_back()
                            .is_some_and(|it| it.replaces == assigned.replaces)
                };
                let mut copies = self.wish.members.keys().copied().filter(is_copy);
                is_success
                    || copies.any(|it| self.recent_images(it).contains(&assigned.version.image))
            }
            _ if self.is_dismissed(assigned.cluster)
                && of(assigned.cluster).next_back().is_some_and(|it| {
                    it.version == assigned.version
                        || it.before == Some(assigned.version)
                            && !self.past.was_ready(it.cluster, it.version)
                }) =>
            {
                true
            }
            _ => {
                let mut vacancies = self.vacancies().into_iter();
                // With runs, the cluster that has left may have had a version that has not passed all gates.
                let is_own = |it| {
                    !self.wish.app.is_staged()
                        && self.recent_images(it).contains(&assigned.version.image)
                };
                vacancies.any(|it| self.may_fill_vacancy(assigned, it) || is_own(it))
            }
        }
    }

    /// Whether users have taken a cluster from the app, or have rebuilt the hub, since its last binding began.
    fn is_dismissed(&self, cluster: Cluster) -> bool {
        let events = self.past.all().rev().map(|it| &it.event);
        let mut later = events.take_while(
            |it| !matches!(it, Event::Assigned(it) if it.cluster == cluster && it.before.is_none()),
        );
        later.any(|it| [Event::Dismissed(cluster), Event::Rebuilt].contains(it))
    }

    /// The images that a cluster's binding has had since the last one that it reported as available, and the one before.
    fn recent_images(&self, cluster: Cluster) -> Vec<u64> {
        let changes = self.past.assignments().rev().map(|(_, it)| it);
        let mut images = Vec::new();
        for change in changes.filter(|it| it.cluster == cluster) {
            images.extend(
                change
                    .before
                    .into_iter()
                    .chain([change.version])
                    .map(|it| it.image),
            );
            if change.was_available {
                break;
            }
        }
        images
    }

    /// The clusters that users have taken from a PickN placement, and that no new binding has replaced yet.
    fn vacancies(&self) -> Vec<Cluster> {
        let (mut bound, mut vacant) = (Vec::new(), Vec::new());
        let mut open = 0_usize;
        for entry in self.past.all().filter(|_| self.wish.picks().is_some()) {
            match &entry.event {
                Event::Dismissed(cluster) if bound.contains(cluster) => {
                    vacant.push(*cluster);
                    open += 1;
                }
                Event::Stays(cluster) if vacant.contains(cluster) => {
                    vacant.retain(|it| it != cluster);
                    open = open.saturating_sub(1);
                }
                Event::Assigned(it)
                    if it.before.is_none()
                        && (self.was_selected_beside(it, &vacant)
                            || it.replaces.is_some_and(|home| !vacant.contains(&home))) =>
                {
                    bound.push(it.cluster);
                }
                Event::Assigned(it) if it.before.is_none() => {
                    bound.push(it.cluster);
                    open = open.saturating_sub(1);
                    vacant.retain(|_| open > 0);
                }
                _ => {}
            }
        }
        vacant
    }

    /// Whether a run that had all the `vacant` clusters reaches another one. That fills no vacancy.
    fn was_selected_beside(&self, assigned: &Assigned, vacant: &[Cluster]) -> bool {
        let Assigner::Run(uid) = &assigned.by else {
            return false;
        };
        let had_all = |run: &Run| vacant.iter().all(|it| run.clusters.contains_key(it));
        !vacant.contains(&assigned.cluster) && self.past.run(uid).any(|(_, it)| had_all(it))
    }

    /// The images that the other copies of a move may have had when the hub decided. All clusters share divided replicas.
    fn images_of_move(&self, assigned: &Assigned) -> Vec<u64> {
        let home = assigned.replaces.unwrap_or(assigned.cluster);
        let is_copy = |cluster: Cluster| {
            let mut all = self.past.assignments();
            self.wish.is_divided()
                || cluster == home
                || all.any(|(_, it)| it.cluster == cluster && it.replaces == Some(home))
        };
        let others = self
            .wish
            .members
            .keys()
            .filter(|it| **it != assigned.cluster && is_copy(it));
        others.flat_map(|it| self.images_of(it)).collect()
    }

    fn images_of(&self, cluster: Cluster) -> Vec<u64> {
        let images = self
            .past
            .values_since(self.entry.since, |event| match event {
                Event::Assigned(it) if it.cluster == cluster => Some(Some(it.version.image)),
                Event::Unbound(of) if *of == cluster => Some(None),
                _ => None,
            });
        images.into_iter().flatten().collect()
    }

    fn class_is_usable(&mut self, by: &Assigner) {
        use ClassState::{Deleted, Invalid, Misnamed};
        // A move goes on with the last valid settings.
        let is_usable = |it: &ClassState| match it {
            Invalid => *by == Assigner::Move,
            _ => !matches!(it, Deleted | Misnamed),
        };
        let states = Vec::from_iter(self.classes().iter().map(is_usable));
        self.count(Situation::WaitedForClass, states == [true, false]);
        self.require(
            Rule::ClassUnusable,
            states.contains(&true),
            "a binding changes while its class can't be used",
        );
    }

    /// The dependency must have been ready on the cluster with the version that its binding has.
    fn base_is_ready(&mut self, assigned: &Assigned) {
        let waits = self.wish.has(Feature::Dependent) && !self.passes(Gate::Dependencies, assigned);
        let Some(base) = self.base.filter(|_| waits) else {
            return;
        };
        let (cluster, since) = (assigned.cluster, self.entry.since);
        let versions = base.values_since(since, |event| match event {
            Event::Assigned(it) if it.cluster == cluster => Some(Some(it.version)),
            Event::Unbound(of) if *of == cluster => Some(None),
            _ => None,
        });
        let states = base.values_since(since, |event| match event {
            Event::Deployed {
                cluster: of,
                is_ready,
                ..
            } if *of == cluster => Some(*is_ready),
            _ => None,
        });
        self.count(Situation::WaitedForDependency, states == [true, false]);
        let is_ready = versions
            .iter()
            .flatten()
            // A version from before users applied the workload has nothing that could be unready.
            .any(|it| it.image == 0 || base.was_ready(cluster, *it));
        self.require(
            Rule::DependencyNotReady,
            is_ready,
            "a binding changes before its dependency is ready",
        );
        self.base_is_upgraded_first(assigned, base);
    }

    /// The versions that the hub may have known as the last one that succeeded.
    fn last_successes(&self) -> Vec<Version> {
        let mut versions = self
            .past
            .values_since(self.entry.since, |event| match event {
                Event::Run(run)
                    if run.phase == Phase::Succeeded && run.origin != Origin::CatchUp =>
                {
                    run.version
                }
                _ => None,
            });
        versions.extend(self.reverted_without_run());
        versions
    }

    fn is_last_success(&self, assigned: &Assigned) -> bool {
        self.is_last_version(assigned.version) || self.is_last_of_its_stage(assigned)
    }

    /// An override may spare a cluster, or apply to no cluster of the run. An administrator's override applies to a
    /// tenant's placement in its current version.
    fn is_last_version(&self, version: Version) -> bool {
        let is_uneven = self.wish.tuning.is_some()
            || self.wish.cluster_tuning > 0 && self.wish.has(Feature::Namespaced);
        self.last_successes()
            .iter()
            .any(|it| *it == version || is_uneven && it.image == version.image)
    }
}
