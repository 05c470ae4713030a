//! A workload goes back to an earlier image only if that very step has a cause.

use super::Case;
use super::intent::SETTLING;
use crate::oracle::history::{Assigned, Assigner, Cluster, Entry, Event, Origin, Past, Phase};
use crate::oracle::verdicts::{Rule, Situation, Verdicts};

impl Case<'_> {
    /// A rollback without `--to` gives no cluster a newer image. Tags tell the age, unless users have applied one again.
    pub(super) fn rollback_only_goes_back(&mut self, assigned: &Assigned) {
        let is_users = match &assigned.by {
            Assigner::Run(uid) => {
                let last = self.past.run(uid).next_back();
                last.is_some_and(|(_, it)| {
                    it.origin == Origin::Rollback && it.phase != Phase::RollingBack
                })
            }
            Assigner::Other => {
                let mut earlier = self.past.all().filter(|it| it.at < self.entry.at);
                let is_in_force = earlier.any(|it| it.event == Event::Paused(true))
                    && !self.pauses().contains(&false);
                // A cluster that recovers follows its replacement.
                let mut recent = self.past.events_since(self.entry.since);
                is_in_force
                    && !self.wish.app.is_staged()
                    && self.is_rolled_back_by_user(assigned)
                    && !recent.any(|it| *it == Event::FailedOver(assigned.cluster, false))
                    // Otherwise the hub may not have seen the pause yet.
                    && self.past.publications().any(|(at, it)| it > assigned.version.image && at + SETTLING < self.entry.since)
            }
            _ => false,
        };
        // Image 0 is a version without the workload, of any age.
        let had = assigned.before.map(|it| it.image).filter(|it| *it != 0);
        if let Some(had) = had.filter(|_| is_users) {
            let is_reapplied = self
                .past
                .all()
                .any(|it| matches!(it.event, Event::Reverted { image, .. } if image == had));
            let why = "a rollback gives a cluster a newer image than it has";
            self.require(
                Rule::RollbackGoesForward,
                assigned.version.image <= had || is_reapplied,
                why,
            );
        }
    }

    pub(super) fn went_back(&mut self, cluster: Cluster, from: u64, to: u64) {
        let gives = |entry: &Entry, image| match &entry.event {
            Event::Assigned(it) => (it.cluster, it.version.image) == (cluster, image),
            Event::Forgotten(of, version) => (*of, version.image) == (cluster, image),
            _ => false,
        };
        let all = self.past.0;
        let is_forgotten = |at: usize| matches!(all[at].event, Event::Forgotten(..));
        let asked = all.iter().rposition(|it| gives(it, to)).unwrap_or(0);
        let given = all[..asked].iter().rposition(|it| gives(it, from));
        // Otherwise the hub has lost its record of the later image, and must leave the cluster alone.
        let is_known = given.is_some_and(|at| {
            is_forgotten(at) <= is_forgotten(asked) && !Past(&all[at..asked]).has(&Event::Rebuilt)
        });
        let last = all.iter().rposition(|it| gives(it, from)).unwrap_or(0);
        // A replacement gets the version that served, whatever its cluster had before.
        let replaces = last <= asked
            && matches!(&all[asked].event, Event::Assigned(it) if it.before.is_none() && it.by == Assigner::Move);
        let has_cause = replaces
            || self.is_reverted(cluster, from, to)
            || Past(&all[last..]).has(&Event::Accepted(cluster))
            || is_known && self.has_cause_at(asked);
        let why = "a workload goes back, although nobody has asked for that";
        self.count(Situation::WentBack, true);
        self.require(Rule::Downgraded, has_cause, why);
    }

    /// Whether users have applied the earlier image again, and the cluster has got nothing that they applied after it.
    fn is_reverted(&self, cluster: Cluster, from: u64, to: u64) -> bool {
        let is_revert = |it: &Entry| matches!(it.event, Event::Reverted { image, newest } if image == to && from <= newest);
        let Some(at) = self.past.0.iter().rposition(is_revert) else {
            return false;
        };
        let later = Past(&self.past.0[at..]);
        let is_later = |entry: &Entry, image| {
            let mut publications = later.publications();
            image != to && publications.any(|(at, it)| it == image && at < entry.since)
        };
        !later.all().any(|entry| {
            matches!(&entry.event, Event::Assigned(it)
                if it.cluster == cluster && it.version.image == from && is_later(entry, from))
        })
    }

    /// Judges an earlier assignment by what had happened until then.
    fn has_cause_at(&self, at: usize) -> bool {
        let entry = &self.past.0[at];
        let then = Case {
            past: Past(&self.past.0[..at]),
            entry,
            verdicts: Verdicts::default(),
            ..*self
        };
        match &entry.event {
            Event::Assigned(assigned) => then.may_go_back(assigned),
            // It was judged before the restore.
            _ => true,
        }
    }

    /// The other rules say which version each of these may give.
    fn may_go_back(&self, assigned: &Assigned) -> bool {
        match &assigned.by {
            Assigner::Run(uid) => {
                let mut states = self.past.run(uid);
                self.is_rollback(assigned)
                    || self
                        .missed_run(assigned)
                        .is_some_and(|it| it.phase == Phase::Failed)
                    || states.any(|(_, it)| {
                        matches!(it.origin, Origin::User | Origin::Retry | Origin::CatchUp)
                    })
            }
            Assigner::Move => true,
            Assigner::Backup | Assigner::Adoption => false,
            Assigner::Other if assigned.before.is_some() => self.is_rolled_back_by_user(assigned),
            Assigner::Other => {
                self.is_last_success(assigned)
                    || self.is_replacement(assigned)
                    || self.is_rolled_back_by_user(assigned)
                    || self.pauses().contains(&true)
            }
        }
    }
}
