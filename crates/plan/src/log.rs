//! The entries of a placement's log (docs/reference/log.md).
//!
//! Objects state [`Fact`]s, and [`record`] adds those that the log lacks. Recording the same facts again changes
//! nothing, so neither a restart nor a write whose answer was lost repeats an entry.
//!
//! | fact | it is new if |
//! |---|---|
//! | an event with a stored time, such as a snapshot | no entry has its ID, and it is later than all dropped entries |
//! | a value without one, such as a pause | it differs from its mark in the log, and is from a later resource version |

mod fact;
pub mod placement;
pub mod renamed;
pub mod run;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::json;
use windlass_api::log::{DroppedEntries, LogAction, LogEntry, PlacementLogSpec};
use windlass_api::scoped::UpdateRun;
use windlass_api::version::VersionName;

pub use self::fact::{Fact, GuardRail, Sighting};
use self::fact::{Mark, Novelty, uid_digest};

/// The limits of a log. The hub caches all logs, and each write sends a whole one.
pub const MOST_ENTRIES: usize = 200;
pub(crate) const MOST_BYTES: usize = 64 << 10;

/// Adds the new facts, and drops the oldest entries for which there is no room. Returns the facts that it has added.
///
/// `is_guarded` says whether a guard rail has been in force since a time.
pub fn record<'a>(
    log: &mut PlacementLogSpec,
    facts: impl IntoIterator<Item = &'a Fact>,
    is_guarded: &dyn Fn(GuardRail, Timestamp) -> bool,
) -> Vec<Fact> {
    let mut added = Vec::new();
    for fact in facts {
        let known = log.entries.iter().position(|it| it.id == fact.entry.id);
        let is_new = match &fact.mark {
            _ if known.is_some() => false,
            Some(mark) => update_mark(log, mark),
            None => log.dropped.iter().all(|it| fact.entry.time.0 > it.until.0),
        };
        if let Some(known) = known.and_then(|at| log.entries.get_mut(at)) {
            // A tool may name a version a moment after it has written the content. A user's entry stays as it is.
            if fact.entry.version.is_some() && known.user.is_none() {
                known.version.clone_from(&fact.entry.version);
            }
        } else if is_new && let Some(mut fact) = without_leftovers(log, fact) {
            let entry = &mut fact.entry;
            entry.verified = fact
                .claim
                .is_some_and(|it| is_guarded(it.rail, it.earliest));
            if entry.action() != Some(LogAction::Placed) {
                entry.version = entry.index.and_then(|index| short_name(log, index));
            }
            if entry.action() == Some(LogAction::Deleted) {
                log.marks.clear();
            }
            let at = log.entries.partition_point(|it| it.time.0 <= entry.time.0);
            log.entries.insert(at, entry.clone());
            added.push(fact);
        }
    }
    drop_oldest(log);
    added
}

/// An edit by hand can leave the user and the reason of the last pause on the placement. They don't belong in the new
/// entry. Returns none if the edit has only removed the user.
fn without_leftovers(log: &PlacementLogSpec, fact: &Fact) -> Option<Fact> {
    use LogAction::{Deleted, Paused, Resumed, RolledBack};
    let is_of_pause = |it: &&LogEntry| {
        it.run.is_none() && matches!(it.action(), Some(Paused | Resumed | RolledBack | Deleted))
    };
    let (mut fact, last) = (fact.clone(), log.entries.iter().rfind(is_of_pause));
    let entry = &mut fact.entry;
    let Some(last) = last.filter(|it| fact.mark.is_some() && it.reason == entry.reason) else {
        return Some(fact);
    };
    let is_same = last.action == entry.action && last.index == entry.index;
    if entry.user.is_none() && last.user.is_some() && is_same {
        return None;
    }
    if entry.action() == Some(Resumed) && entry.reason.take().is_some() && entry.user == last.user {
        (entry.user, fact.claim) = (None, None);
    }
    Some(fact)
}

/// Stores a value, and returns whether that deserves an entry.
fn update_mark(log: &mut PlacementLogSpec, mark: &Mark) -> bool {
    let known = log.marks.get(&mark.slot);
    let is_same_object = known.is_some_and(|it| it.object == mark.state.object);
    let before = known.map(|it| it.value.as_str());
    let is_covered = matches!(&mark.novelty, Novelty::PartOf(whole) if before == Some(whole));
    // A placement that is restored from a backup has its decisions, and another UID.
    if before == Some(&mark.state.value)
        || is_covered
        || is_same_object && known.is_some_and(|it| it.version > mark.state.version)
    {
        return false;
    }
    let is_new = match &mark.novelty {
        Novelty::Always | Novelty::PartOf(_) => true,
        Novelty::Continues(earlier) => before != Some(earlier),
        Novelty::IfUnknown => before.is_none(),
        Novelty::IfKnown => before.is_some(),
    };
    log.marks.insert(mark.slot.clone(), mark.state.clone());
    is_new
}

/// The commit and chart of the last version with this index.
fn short_name(log: &PlacementLogSpec, index: u64) -> Option<VersionName> {
    let is_it = |it: &&LogEntry| it.action() == Some(LogAction::Placed) && it.index == Some(index);
    let name = log.entries.iter().rfind(is_it)?.version.as_ref()?;
    name.label().map(|_| VersionName {
        revision: name.revision.clone(),
        chart_version: name.chart_version.clone(),
        ..VersionName::default()
    })
}

fn drop_oldest(log: &mut PlacementLogSpec) {
    let mut bytes = 0;
    let newest = log.entries.iter().rev().take(MOST_ENTRIES);
    let kept = newest.take_while(|entry| {
        bytes += json!(entry).to_string().len() + 1;
        bytes <= MOST_BYTES
    });
    let excess = log.entries.len() - kept.count();
    if let Some(last) = log.entries.drain(..excess).next_back() {
        let before = log.dropped.take();
        let until = before.as_ref().map(|it| it.until.0).max(Some(last.time.0));
        log.dropped = Some(DroppedEntries {
            count: before.map_or(0, |it| it.count) + excess as u64,
            until: until.map_or(last.time, windlass_api::Time),
        });
    }
}

/// Removes the marks of all other runs.
pub fn forget_marks(log: &mut PlacementLogSpec, open: &[Arc<UpdateRun>]) {
    let runs = BTreeSet::from_iter(open.iter().map(|it| uid_digest(&it.metadata)));
    log.marks
        .retain(|slot, mark| !slot.contains('/') || runs.contains(&mark.object));
}
