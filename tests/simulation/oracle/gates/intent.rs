//! A version advances only while it is wanted, has not failed, and has its dependency. A person's decision holds.

use std::time::Duration;

use super::Case;
use crate::oracle::history::{Assigned, Assigner, Cluster, Event, Origin, Past, Phase, Run, Time};
use crate::oracle::rules::SOAK;
use crate::oracle::verdicts::{Rule, Situation};
use crate::script::{ClassState, Feature, Gate, Quality};
use crate::wish::Version;

/// The hub collects changes for a snapshot, and waits for further ones before it starts a run.
pub(super) const SETTLING: Duration = Duration::from_secs(10);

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

    /// Whether an image makes an automatic run pointless: it is a revert, the run has changed no cluster yet, or the
    /// class says so. The hub has no version with an invalid envelope. Image 0 is a rebuilt hub that lacks the workload.
    fn withdraws(&self, image: u64, run: &Run) -> bool {
        let is_revert = self.last_successes().iter().any(|it| it.image == image);
        // Another object may have changed. And without the old snapshots, the hub can't tell that none has.
        let is_renumbered = [Event::Rebuilt, Event::Edited]
            .iter()
            .any(|it| self.past.has(it))
            && self.past.all().any(
                |it| matches!(&it.event, Event::Renumbered { run: uid, .. } if *uid == run.uid),
            );
        run.origin == Origin::NewVersion
            && run
                .version
                .is_some_and(|it| it.image != image && it.image != 0)
            && self.wish.image().quality != Quality::BadEnvelope
            && (is_revert
                || self.wish.has(Feature::Replace)
                || self.past.changes_by(run).next().is_none() && !is_renumbered)
    }

    pub(super) fn is_still_wanted(&mut self, assigned: &Assigned, run: &Run) {
        if !self.has_usable_class() {
            return;
        }
        let (published, image) = self.past.publications().next_back().unwrap();
        let is_change = assigned
            .before
            .is_none_or(|it| it.image != assigned.version.image);
        if is_change && published + SETTLING < self.entry.since && self.withdraws(image, run) {
            let why = "a run spreads a version that its user has withdrawn";
            self.require(Rule::WithdrawnVersionSpreads, false, why);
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
            && !self
                .past
                .events_since(begun)
                .any(|it| *it == Event::Paused(false))
            && self
                .past
                .changes_by(rollback)
                .any(|(_, it)| it.before.is_some_and(|it| it.image == image))
            && self
                .past
                .runs()
                .all(|(at, it)| at < begun || !matches!(it.origin, Origin::User | Origin::Retry));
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

    /// Whether the placement has had its class whenever the hub may have decided.
    pub(super) fn has_usable_class(&self) -> bool {
        let classes = self.classes();
        classes
            .iter()
            .all(|it| matches!(it, ClassState::Sound | ClassState::Frozen))
    }

    /// Whether the placement was paused, at the moments when the hub may have decided. Empty if it never was.
    pub(super) fn pauses(&self) -> Vec<bool> {
        self.past
            .values_since(self.entry.since, |event| match event {
                Event::Paused(is_so) => Some(*is_so),
                _ => None,
            })
    }

    /// While a placement is paused, a cluster only gets the last success, the version of one that it replaces, or
    /// without a success the oldest that the others have.
    pub(super) fn respects_pause(&mut self, assigned: &Assigned) {
        let mut earlier = self.past.all().filter(|it| it.at < self.entry.since);
        if self.pauses().contains(&false) || !earlier.any(|it| it.event == Event::Paused(true)) {
            return;
        }
        let is_repair = match &assigned.by {
            Assigner::Run(uid) => self.past.run(uid).any(|(_, it)| {
                it.origin == Origin::CatchUp
                    && it.clusters.contains_key(assigned.cluster)
                    && !self.is_new_to_stage(assigned, it)
            }),
            Assigner::Move => true,
            _ => assigned.before.is_none(),
        };
        let is_known = self.is_replacement(assigned)
            || match self.wish.app.is_staged() && !self.last_successes().is_empty() {
                true => self.is_last_success(assigned),
                false => self.is_oldest(assigned),
            };
        let why = "a cluster gets a new version while its placement is paused";
        self.require_in(
            Some(Situation::ChangedWhilePaused),
            Rule::PauseIgnored,
            is_repair && is_known,
            why,
        );
    }

    /// Whether a run replaces a cluster's image by one that has not succeeded in its stage.
    fn is_new_to_stage(&self, assigned: &Assigned, run: &Run) -> bool {
        let (image, turn) = (assigned.version.image, run.clusters.get(assigned.cluster));
        assigned.before.is_some_and(|it| it.image != image)
            && turn.is_some_and(|it| !self.has_succeeded_in(it.stage, image))
    }

    /// A catch-up run that updates a stage is the version's one run there, until another run succeeds.
    pub(super) fn is_no_second_attempt(&mut self, assigned: &Assigned, run: &Run) {
        let events = self.past.all().rev().map(|it| &it.event);
        let mut recent = events.take_while(|event| match event {
            Event::Run(it) => it.origin == Origin::CatchUp && it.phase != Phase::Deleted,
            _ => !matches!(event, Event::Edited | Event::Rebuilt),
        });
        let has_failed = recent.any(|event| {
            matches!(event, Event::Run(it) if it.phase == Phase::Failed && it.uid != run.uid && self.is_new_to_stage(assigned, it))
        });
        let why = "a catch-up run repeats an update that has failed or was aborted";
        self.require(Rule::FailedVersionSpreads, !has_failed, why);
    }

    /// An image is as old as its last publication before a cluster got it. So a revert makes it newer than its tag says.
    fn is_oldest(&self, assigned: &Assigned) -> bool {
        let age = |cluster: Cluster, image: u64| {
            let mut changes = self.past.assignments();
            let given = changes.rfind(|(_, it)| (it.cluster, it.version.image) == (cluster, image));
            let reverts = self
                .past
                .all()
                .filter(|it| Some(it.at) <= given.map(|(at, _)| at));
            let mut last = reverts.filter_map(|entry| match entry.event {
                Event::Reverted { image: it, newest } if it == image => Some((newest, entry.at)),
                _ => None,
            });
            last.next_back().unwrap_or((image, Time::ZERO))
        };
        let (own, others) = (assigned.version.image, self.wish.members.keys().copied());
        let others = others.filter(|it| *it != assigned.cluster);
        let newest = |it| {
            self.images_of(it)
                .into_iter()
                .map(|image| age(it, image))
                .max()
        };
        let oldest = others.clone().filter_map(newest).min();
        let mut holders = others.filter(|it| self.images_of(it).contains(&own));
        holders.any(|it| Some(age(it, own)) <= oldest)
    }

    /// Whether a user's rollback of a rolling update may be in force, and explains a change to an earlier image.
    pub(super) fn is_rolled_back_by_user(&self, assigned: &Assigned) -> bool {
        let states = self
            .past
            .values_since(self.entry.since, |event| match event {
                Event::RollbackAsked(is_so) => Some(*is_so),
                Event::Paused(false) => Some(false),
                _ => None,
            });
        let mut entries = self.past.all();
        let asked = entries
            .rfind(|it| it.event == Event::RollbackAsked(true))
            .map(|it| it.at);
        let mut earlier = self
            .past
            .publications()
            .filter(|(at, _)| Some(*at) <= asked);
        // Image 0 is a version from before users had applied the workload.
        let image = assigned.version.image;
        // A rollback outlasts the resume until users apply another version.
        let is_replaced = self.past.all().any(|it| {
            Some(it.at) > asked
                && it.at + SETTLING < self.entry.since
                && matches!(it.event, Event::Published(_) | Event::Edited)
        });
        let last = self
            .past
            .all()
            .rfind(|it| matches!(it.event, Event::RollbackAsked(_)));
        let lasts = !is_replaced && last.is_some_and(|it| it.event == Event::RollbackAsked(true));
        (states.contains(&true) || lasts) && (image == 0 || earlier.any(|(_, it)| it == image))
    }

    /// Whether a user lets this image pass a gate.
    pub(super) fn passes(&self, gate: Gate, assigned: &Assigned) -> bool {
        let own = assigned.version.image;
        // The hub gives a skip without an image to the version that it sees when it is back.
        let is_published = |by: Time| {
            own == 0
                || self
                    .past
                    .all()
                    .any(|it| it.event == Event::Published(own) && it.since <= by)
        };
        self.past.all().any(|entry| match entry.event {
            Event::Passes { gate: it, image } if it == gate => {
                image.map_or_else(|| is_published(entry.at + SETTLING), |it| it == own)
            }
            _ => false,
        })
    }

    /// An automatic run may skip the gates only for an image that clusters have run, and that nobody has taken back since
    /// its last success.
    pub(super) fn may_return(&mut self, version: Version) {
        let has_it = |it: &Run| it.version.is_some_and(|it| it.image == version.image);
        let mut ends = self
            .past
            .runs()
            .filter(|(_, it)| it.phase == Phase::Succeeded && it.origin != Origin::CatchUp);
        let rejects = |run: &Run| {
            let mut changes = self.past.changes_by(run);
            run.origin.goes_back()
                && changes.any(|(_, it)| it.before.is_some_and(|it| it.image == version.image))
        };
        let last = ends.rfind(|(_, it)| has_it(it) || rejects(it));
        let has_run = || {
            self.past
                .assignments()
                .any(|(_, it)| it.version.image == version.image)
        };
        let is_good = last.map_or_else(has_run, |(_, it)| has_it(it));
        let why = "a run counts as a rollback, but its image has not succeeded, or was rolled back";
        self.require_in(Some(Situation::Returned), Rule::WrongVersion, is_good, why);
    }

    /// The rollback of an automatic run never ends on the image of an earlier run that has failed.
    pub(super) fn goes_to_last_success(&mut self, assigned: &Assigned) {
        let Assigner::Run(uid) = &assigned.by else {
            return;
        };
        let is_plain = self
            .past
            .run(uid)
            .all(|(_, it)| it.origin == Origin::NewVersion)
            && self
                .past
                .runs()
                .all(|(_, it)| !it.origin.goes_back() && it.phase != Phase::Deleted)
            && self.has_usable_class();
        let successes = self.last_successes();
        // It doesn't take the last success into a stage in which that has never run.
        if is_plain
            && successes
                .iter()
                .any(|it| self.is_earned(assigned.cluster, *it))
        {
            let is_right = successes
                .iter()
                .any(|it| it.image == assigned.version.image);
            self.require(
                Rule::WrongVersion,
                is_right,
                "a rollback misses the last version that succeeded",
            );
        }
    }

    /// A run that rolls itself back waits for nothing, but one that users have asked for does.
    pub(super) fn rollback_has_done_tasks(&mut self, assigned: &Assigned) {
        let Assigner::Run(uid) = &assigned.by else {
            return;
        };
        let run = self.past.run(uid).next_back().map(|(_, it)| it);
        let run = run.filter(|it| it.origin.goes_back() && it.phase != Phase::RollingBack);
        if let Some((run, turn)) = run.and_then(|it| Some((it, it.clusters.get(assigned.cluster)?)))
        {
            let why = "a rollback assigns another version than its own";
            self.require(Rule::WrongVersion, turn.version == assigned.version, why);
            let is_asked =
                run.origin == Origin::Return || self.past.has(&Event::RollbackAsked(true));
            self.require(
                Rule::UnsoundRun,
                is_asked,
                "a rollback runs that nobody has asked for",
            );
            self.has_done_tasks(run, turn.stage);
        }
    }

    /// `rollback --now` must not leave production on a broken version for the waiting time of the canaries.
    pub(super) fn rollback_is_prompt(&mut self, assigned: &Assigned) {
        let Assigner::Run(uid) = &assigned.by else {
            return;
        };
        let Some((created, _)) = self.past.run(uid).find(|(_, it)| it.origin.goes_back()) else {
            return;
        };
        let hurried = self
            .past
            .all()
            .find(|it| it.at >= created && it.event == Event::Hurried);
        let is_calm = self.past.all().all(|it| {
            !matches!(
                it.event,
                Event::Failure(..) | Event::Trouble(_) | Event::Kept(..) | Event::HubDied
            )
        }) && self
            .past
            .run(uid)
            .all(|(_, it)| !it.is_stopped && !it.is_stuck && !self.is_gated_rollback(it));
        let Some(hurried) = hurried.filter(|_| is_calm) else {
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
                self.entry.since < hurried.at + SOAK / 2,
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
