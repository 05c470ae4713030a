//! A version advances only while it is wanted, has not failed, and has its dependency.

use std::time::Duration;

use super::Case;
use crate::oracle::history::{Assigned, Assigner, Event, Origin, Past, Phase, Run};
use crate::oracle::rules::SOAK;
use crate::oracle::verdicts::{Rule, Situation};
use crate::script::Feature;

/// The hub collects changes for a snapshot, and waits for further ones before it starts a run.
const SETTLING: Duration = Duration::from_secs(10);

impl Case<'_> {
    /// Counts the situations that begin with a user's change of the version.
    pub(super) fn edited(&mut self) {
        let Some(run) = self.past.last_run() else {
            return;
        };
        match self.entry.event {
            Event::Published(image) => {
                let is_withdrawn = !run.phase.is_over() && self.withdraws(image, run);
                self.count(Situation::VersionWithdrawn, is_withdrawn);
            }
            _ => self.count(Situation::EditAfterRollback, run.origin == Origin::Rollback),
        }
    }

    /// Whether an image makes an automatic run pointless: it is a revert, or the run has changed no cluster yet.
    fn withdraws(&self, image: u64, run: &Run) -> bool {
        let is_revert = self.last_successes().iter().any(|it| it.image == image);
        run.origin == Origin::NewVersion
            && run.version.is_some_and(|it| it.image != image)
            && (is_revert || self.past.changes_by(run).next().is_none())
    }

    pub(super) fn is_still_wanted(&mut self, assigned: &Assigned, run: &Run) {
        let (published, image) = self.past.publications().next_back().unwrap();
        let is_change = assigned
            .before
            .is_none_or(|it| it.image != assigned.version.image);
        if is_change && published + SETTLING < self.entry.since && self.withdraws(image, run) {
            let why = "a run spreads a version that its user has withdrawn";
            self.require_in(
                Some(Situation::VersionWithdrawn),
                Rule::WithdrawnVersionSpreads,
                false,
                why,
            );
        }
        let mut rollbacks = self.past.runs().map(|(_, it)| it);
        let rollback =
            rollbacks.rfind(|it| it.origin == Origin::Rollback && it.phase == Phase::Succeeded);
        let Some(rollback) = rollback.filter(|_| is_change && run.origin == Origin::NewVersion)
        else {
            return;
        };
        let begun = self.past.created(rollback);
        let is_undone = published <= begun
            && self
                .past
                .changes_by(rollback)
                .any(|(_, it)| it.before.is_some_and(|it| it.image == image))
            && self
                .past
                .runs()
                .all(|(at, it)| at < begun || it.origin != Origin::User);
        let is_edited = self
            .past
            .events_since(published)
            .any(|it| *it == Event::Edited);
        let situation = is_edited.then_some(Situation::EditAfterRollback);
        let why = "an automatic run brings back an image that a person has rolled back";
        self.require_in(
            situation,
            Rule::RollbackUndone,
            !is_undone || assigned.version.image != image,
            why,
        );
    }

    /// A person's rollback must not leave production on a broken version for the waiting time of the canaries.
    pub(super) fn rollback_is_prompt(&mut self, assigned: &Assigned) {
        let Assigner::Run(uid) = &assigned.by else {
            return;
        };
        let mut states = self.past.run(uid);
        let Some((created, _)) = states.find(|(_, it)| it.origin == Origin::Rollback) else {
            return;
        };
        let is_broken = assigned.before.is_some_and(|it| self.wish.is_bad(it));
        if is_broken
            && self.wish.has(Feature::Soak)
            && self.wish.members[assigned.cluster].stage > 0
        {
            self.require_in(
                Some(Situation::RollbackWithWaitingTime),
                Rule::RollbackWaits,
                self.entry.since < created + SOAK,
                "production keeps a broken version while its rollback waits",
            );
        }
    }

    /// A replacement must not get a version whose run has failed, if an earlier one has succeeded.
    pub(super) fn has_not_failed(&mut self, assigned: &Assigned) {
        let phases = self
            .past
            .values_since(self.entry.since, |event| match event {
                Event::Run(run)
                    if run
                        .clusters
                        .values()
                        .any(|it| it.version == assigned.version) =>
                {
                    Some(run.phase).filter(|it| *it != Phase::Deleted)
                }
                _ => None,
            });
        let has_failed = !phases.is_empty() && phases.iter().all(|it| *it == Phase::Failed);
        let mut own = self
            .past
            .assignments()
            .filter(|(_, it)| it.cluster == assigned.cluster);
        let spreads = own.all(|(_, it)| it.version != assigned.version);
        if has_failed && spreads && !self.last_successes().is_empty() {
            let why = "a replacement gets a version whose run has failed";
            self.require_in(
                Some(Situation::MoveAfterFailedRun),
                Rule::FailedVersionSpreads,
                false,
                why,
            );
        }
    }

    /// If users have changed the dependency first, each cluster must get that change first.
    pub(super) fn base_is_upgraded_first(&mut self, assigned: &Assigned, base: Past<'_>) {
        let image = assigned.version.image;
        let own = self.past.publications().rfind(|(_, it)| *it == image);
        let Some((published, _)) =
            own.filter(|_| assigned.before.is_some_and(|it| it.image != image))
        else {
            return;
        };
        let (changed, needed) = base.publications().next_back().unwrap();
        let is_upgrade = base.publications().count() > 1;
        if is_upgrade && changed <= published && changed < self.entry.since {
            let has_it = base.all().any(|it| {
                matches!(it.event, Event::Deployed { cluster, version, is_ready: true }
                    if cluster == assigned.cluster && version.image == needed)
            });
            let why = "a cluster is upgraded before its dependency";
            self.require_in(
                Some(Situation::DependencyChanged),
                Rule::DependencyOutdated,
                has_it,
                why,
            );
        }
    }
}
