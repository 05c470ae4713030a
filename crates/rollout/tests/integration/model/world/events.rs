//! The events that can happen to a world.

use jiff::SignedDuration;
use windlass_api::binding::BindingState::{Scheduled, Unscheduled};
use windlass_rollout::Readiness;
use windlass_rollout::Readiness::{Failed, InProgress, Ready, ReadyAt, Refused, Withheld};

use super::{Answer, Quality, Said, World};

impl World {
    /// The member reports on its content, or the hub reports on content that it could not send.
    pub(crate) fn report(&mut self, index: usize) {
        let b = &self.bindings[index];
        if b.state == Scheduled || b.deleting || !b.delivered || !self.members[b.member].up {
            return;
        }
        match self.answer(b) {
            Answer::Takes(quality) => self.turns_out(index, quality),
            Answer::Refuses => self.refuse(index, Ready, Refused),
            Answer::Withholds => self.refuse(index, Withheld, Failed),
        }
    }

    fn turns_out(&mut self, index: usize, quality: Quality) {
        let b = &mut self.bindings[index];
        let member = &mut self.members[b.member];
        b.report = match quality {
            Quality::Good => Ready,
            Quality::Untrackable => ReadyAt(self.now + SignedDuration::from_secs(60)),
            Quality::Bad => Failed,
            _ => InProgress,
        };
        member.serving = matches!(quality, Quality::Good | Quality::Untrackable);
        member.disturbed &= !member.serving;
        b.said = if member.serving {
            Said::Available(b.changes)
        } else {
            Said::Unavailable
        };
    }

    /// Reports that nothing was sent. The readiness depends on the known state of the cluster.
    fn refuse(&mut self, index: usize, serving: Readiness, nothing: Readiness) {
        let b = &mut self.bindings[index];
        (b.said, b.report) = match b.said {
            Said::Available(when) if b.changes - when <= 1 => (Said::Available(b.changes), serving),
            Said::Available(_) | Said::Unavailable => (Said::Unavailable, Failed),
            Said::Nothing => (Said::Nothing, nothing),
        };
    }

    /// The running content changes its state by itself. The hub does not check it if it has sent nothing.
    fn suffer(&mut self, index: usize, quality: Quality) {
        let b = &self.bindings[index];
        let watched = matches!(self.answer(b), Answer::Takes(_));
        let told = b.state != Scheduled && !b.deleting && b.delivered;
        if watched && told && self.members[b.member].up {
            self.turns_out(index, quality);
        }
    }

    /// The hub's flags now allow what could not be placed, without any change of the bindings.
    fn allow(&mut self, version: usize, quality: Quality) {
        if self.versions[version] != Quality::Unplaceable {
            return;
        }
        self.versions[version] = quality;
        for index in 0..self.bindings.len() {
            let b = &mut self.bindings[index];
            if b.version == version && b.state != Scheduled && !b.deleting {
                b.delivered = false;
                b.report = InProgress;
                self.deliver(index);
            }
        }
    }

    /// The finalizer of a binding that is being deleted is removed.
    pub(crate) fn finish(&mut self, index: usize) {
        let (member, deleting) = (self.bindings[index].member, self.bindings[index].deleting);
        if deleting && self.members[member].up {
            self.deliver(index);
            self.members[member].serving = false;
            self.members[member].disturbed = false;
            self.bindings.remove(index);
        }
    }

    /// One member replaces another.
    pub(crate) fn swap(&mut self, index: usize, member: usize) {
        let free = self
            .bindings
            .iter()
            .all(|b| b.member != member || b.deleting);
        let b = &mut self.bindings[index];
        if free && !b.deleting && b.state != Unscheduled {
            b.state = Unscheduled;
            self.in_place = false;
            self.schedule(member);
        }
    }

    pub(crate) fn happen(&mut self, kind: u8, index: usize) {
        let size = self.members.len();
        let pick = index % self.bindings.len();
        match kind {
            0..=5 => self.report(pick),
            6 => {
                self.connect(index % size, false);
                self.notice();
            }
            7 | 8 => {
                self.connect(index % size, true);
                self.notice();
            }
            9 => self.versions.push(match index % 9 {
                0..=2 => Quality::Good,
                3 => Quality::Untrackable,
                4 => Quality::Stuck,
                5 => Quality::Bad,
                6 | 7 => Quality::Patchy,
                _ => Quality::Unplaceable,
            }),
            // The running content breaks by itself.
            10 => self.suffer(
                pick,
                if index.is_multiple_of(2) {
                    Quality::Stuck
                } else {
                    Quality::Bad
                },
            ),
            11 | 12 => self.finish(pick),
            13 => self.pass(40),
            14 => self.allow(
                index % self.versions.len(),
                if index.is_multiple_of(2) {
                    Quality::Good
                } else {
                    Quality::Stuck
                },
            ),
            15 => self.members[index % size].waits ^= true,
            // Half of the fleet loses or gets its connection, and nobody has noticed yet.
            16 | 17 => {
                for member in (index % 2..size).step_by(2) {
                    self.connect(member, kind == 17);
                }
            }
            18 => self.notice(),
            19 => self.pass(200),
            // The member connects, and the hub doesn't notice because it is not running.
            20 => self.connect(index % size, true),
            _ => {
                if self.wanted < size {
                    self.swap(pick, index % size);
                }
            }
        }
    }

    /// From now on everything works: all members are reachable, and the desired version is good. Failures of old
    /// versions stay until they are replaced.
    pub(crate) fn heal(&mut self) {
        for i in 0..self.members.len() {
            self.connect(i, true);
            self.members[i].waits = false;
        }
        self.notice();
        if self.latest() == 0 || self.versions[self.latest()] != Quality::Good {
            self.versions.push(Quality::Good);
        }
        for i in 0..self.bindings.len() {
            self.deliver(i);
        }
        for _ in 0..20 * self.bindings.len() + 20 {
            self.settle();
            self.pass(61);
            for i in (0..self.bindings.len()).rev() {
                if self.bindings[i].version == self.latest() {
                    self.report(i);
                }
                self.finish(i);
            }
        }
    }
}
