//! Shorter forms of a cluster's entry. The cluster's binding has the details.

use windlass_api::Condition;
use windlass_api::conditions::{BindingReason, Stage, Status};
use windlass_api::placement::{OmittedDetail, PerClusterPlacementStatus as Entry};
use windlass_api::registry::condition_types::SCHEDULED;
use windlass_status::conditions::status;

use crate::cluster::is_change_pending;
use crate::reachable;

/// The first kind of object list that the entry contains.
pub(crate) fn listed_objects(entry: &Entry) -> Option<OmittedDetail> {
    let lists = [
        (OmittedDetail::Diffs, entry.diffed_placements.is_some()),
        (OmittedDetail::Drift, entry.drifted_placements.is_some()),
        (
            OmittedDetail::Leftovers,
            entry.leftover_placements.is_some(),
        ),
    ];
    lists
        .into_iter()
        .find_map(|(list, has)| has.then_some(list))
}

/// Says which objects a short entry would list if it had the space. None if there are none, or the entry is not short.
#[must_use]
pub fn unlisted_objects(entry: &Entry) -> Option<&'static str> {
    match entry.omits? {
        OmittedDetail::Change => None,
        OmittedDetail::Diffs => Some("objects differ; the binding lists them"),
        OmittedDetail::Drift => Some("objects have drifted; the binding lists them"),
        OmittedDetail::Leftovers => Some("objects are not deleted yet; the binding lists them"),
    }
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
    Entry {
        scaled_to_zero: entry.scaled_to_zero,
        ..entry_with_conditions(entry, Some(kept.cloned().collect()))
    }
}

/// The name, the index and one condition without its message: Reachable if that is False, and else the last one.
/// There is no room for the condition ChangePending or for lists of objects, so `omits` stands for them.
pub(crate) fn minimal_entry(entry: &Entry) -> Entry {
    let last = entry.conditions.iter().flatten().next_back();
    let kept = reachable::mark_of(entry).or(last).map(|kept| Condition {
        message: String::new(),
        ..kept.clone()
    });
    Entry {
        omits: match is_change_pending(entry) {
            true => Some(OmittedDetail::Change),
            false => listed_objects(entry),
        },
        ..entry_with_conditions(entry, kept.map(|kept| vec![kept]))
    }
}

fn entry_with_conditions(entry: &Entry, conditions: Option<Vec<Condition>>) -> Entry {
    Entry {
        cluster_name: entry.cluster_name.clone(),
        observed_resource_index: entry.observed_resource_index.clone(),
        conditions,
        ..Entry::default()
    }
}
