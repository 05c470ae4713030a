//! A gate that can't apply is closed, and so is one that was removed while a version waited for it.

use std::time::Duration;

use super::Case;
use crate::oracle::history::{Assigned, Assigner, Entry, Event};
use crate::oracle::verdicts::Rule;
use crate::script::{ClassState, Gate};

/// How long the hub may take to report that a version waits.
const REPORTED: Duration = Duration::from_secs(15);

impl Case<'_> {
    /// For an update that is no rollback. With runs, the rule `WrongVersion` says the same.
    pub(super) fn stays_closed(&mut self, assigned: &Assigned) {
        if self.wish.app.is_staged() || assigned.by == Assigner::Move {
            return;
        }
        let classes = self.classes();
        let has_checks = self.wish.app.has_checks() && !classes.contains(&ClassState::Detached);
        let why = "a rolling update passes checks that nothing has measured";
        self.require(Rule::ChecksIgnored, !has_checks, why);
        let is_new_image = assigned
            .before
            .is_some_and(|it| it.image != assigned.version.image);
        if is_new_image && classes == [ClassState::Detached] {
            let is_released = self.has_waited_for_class() && !self.passes(Gate::Windows, assigned);
            let why = "removing the class releases a version that waited for it";
            self.require(Rule::ReleasedWithClass, !is_released, why);
        }
    }

    /// Whether the hub had seen the latest version wait for the class, when that was removed.
    fn has_waited_for_class(&self) -> bool {
        let mut changes = self.past.all().rev().filter(|it| changes_the_wait(it));
        let Some(removal) = changes
            .next()
            .filter(|it| it.event == Event::Class(ClassState::Detached))
        else {
            return false;
        };
        let is_seen = changes
            .clone()
            .next()
            .is_some_and(|it| it.at + REPORTED <= removal.since);
        let before = changes.find_map(|it| match it.event {
            Event::Class(state) => Some(state),
            _ => None,
        });
        is_seen
            && !matches!(
                before,
                None | Some(ClassState::Sound | ClassState::Detached)
            )
    }
}

/// Whether an event changes the class or the version, or makes the hub lose its status.
const fn changes_the_wait(entry: &Entry) -> bool {
    matches!(
        entry.event,
        Event::Class(_)
            | Event::Published(_)
            | Event::Reverted { .. }
            | Event::Edited
            | Event::Overridden(_)
            | Event::Recreated
            | Event::HooksExcluded(_)
            | Event::Rebuilt
            | Event::RestoredUnnoticed
    )
}
