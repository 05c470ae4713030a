//! Shorter forms of a cluster's entry. The cluster's binding has the details.

use windlass_api::Condition;
use windlass_api::conditions::{BindingReason, SCHEDULED, Stage, Status};
use windlass_api::placement::PerClusterPlacementStatus as Entry;
use windlass_api::registry::condition_types;
use windlass_status::conditions::status;

use crate::cluster::is_change_pending;
use crate::reachable;

/// The objects that a full entry lists.
#[derive(Clone, Copy)]
pub(crate) enum ObjectListKind {
    Diffed,
    Drifted,
    Leftovers,
}

impl ObjectListKind {
    /// The first kind of object list that the entry contains.
    pub(crate) fn of(entry: &Entry) -> Option<Self> {
        let lists = [
            (Self::Diffed, entry.diffed_placements.is_some()),
            (Self::Drifted, entry.drifted_placements.is_some()),
            (Self::Leftovers, entry.leftover_placements.is_some()),
        ];
        lists
            .into_iter()
            .find_map(|(list, has)| has.then_some(list))
    }

    /// The message that replaces the list in a minimal entry, and what it means.
    const fn marker_and_meaning(self) -> (&'static str, &'static str) {
        match self {
            Self::Diffed => ("Differs", "objects differ; the binding lists them"),
            Self::Drifted => ("Drifted", "objects have drifted; the binding lists them"),
            Self::Leftovers => (
                "Leftovers",
                "objects are not deleted yet; the binding lists them",
            ),
        }
    }
}

/// Says which objects a short entry would list if it had the space. None if there are none, or the entry is not short.
#[must_use]
pub fn unlisted_objects(entry: &Entry) -> Option<&'static str> {
    let [only] = entry.conditions.as_deref()? else {
        return None;
    };
    let mut all = [
        ObjectListKind::Diffed,
        ObjectListKind::Drifted,
        ObjectListKind::Leftovers,
    ]
    .map(ObjectListKind::marker_and_meaning)
    .into_iter();
    all.find_map(|(word, text)| (word == only.message).then_some(text))
}

/// Shortens or removes the messages of True conditions that only repeat the reason or the entry's index.
pub(crate) fn trim_redundant_messages(entry: &mut Entry) {
    let is_pending = is_change_pending(entry);
    let conditions = entry.conditions.as_deref_mut().unwrap_or_default();
    let is_done = !is_pending && conditions.iter().all(|c| status(c) == Status::True);
    for condition in conditions {
        let message = match BindingReason::parse(&condition.reason) {
            Some(BindingReason::AllWorkSynced) => "Version has been sent",
            Some(BindingReason::NoOverrideSpecified) => "",
            Some(BindingReason::RolloutStarted) if is_done => "",
            _ => continue,
        };
        if status(condition) == Status::True {
            condition.message = message.to_owned();
        }
    }
}

/// A shortened entry: the name, the index, the last condition, and the conditions that KubeFleet does not have.
pub(crate) fn brief_entry(entry: &Entry) -> Entry {
    let Some((last, earlier)) = entry.conditions.as_deref().and_then(<[_]>::split_last) else {
        return entry_with_conditions(entry, None);
    };
    let is_extension = |c: &&Condition| c.type_ != SCHEDULED && Stage::parse(&c.type_).is_none();
    let kept = earlier.iter().filter(is_extension).chain([last]);
    entry_with_conditions(entry, Some(kept.cloned().collect()))
}

/// The name, the index and one condition without its message: Reachable if that is False, and else the last one.
/// There is no room for the condition ChangePending or for lists of objects, so one word in the message stands for them.
pub(crate) fn minimal_entry(entry: &Entry) -> Entry {
    let last = entry.conditions.iter().flatten().next_back();
    let kept = reachable::mark_of(entry).or(last).map(|kept| Condition {
        type_: kept.type_.clone(),
        status: kept.status.clone(),
        reason: kept.reason.clone(),
        message: match is_change_pending(entry) {
            true => condition_types::CHANGE_PENDING.to_owned(),
            false => ObjectListKind::of(entry)
                .map_or("", |list| list.marker_and_meaning().0)
                .to_owned(),
        },
        observed_generation: kept.observed_generation,
        last_transition_time: kept.last_transition_time.clone(),
    });
    entry_with_conditions(entry, kept.map(|kept| vec![kept]))
}

fn entry_with_conditions(entry: &Entry, conditions: Option<Vec<Condition>>) -> Entry {
    Entry {
        cluster_name: entry.cluster_name.clone(),
        observed_resource_index: entry.observed_resource_index.clone(),
        conditions,
        ..Entry::default()
    }
}
