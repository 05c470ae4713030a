//! Limits the lists of objects in a binding's status, so that it can be stored. Messages of agents and API servers
//! can have any length, and etcd rejects objects of more than 1.5 MiB.

use serde::Serialize;
use windlass_api::binding::BindingStatus;
use windlass_api::placement::{
    DiffedResourcePlacement, DriftedResourcePlacement, FailedResourcePlacement,
    LeftoverResourcePlacement, PatchDetail,
};
use windlass_api::raw::stored_size;
use windlass_api::registry::condition_types;
use windlass_api::registry::condition_types::STATUS_REPORTED_BACK;
use windlass_api::text::{count, cut, cut_counted, fit_middle, shortened};
use windlass_objects::manifest::ManifestId;

use crate::identifier::identifier_of;
use crate::omission::{self, DiffOmissionReason};

/// Limit for the three lists of a binding together, in bytes of JSON.
pub(crate) const BUDGET: usize = 256 * 1024;
/// How a condition's message ends if the lists are incomplete.
pub(crate) const OMITTED: &str = "omitted from the lists to limit the size of the status";
/// Maximum number of objects in each list.
pub const LIMIT: usize = 100;
/// Bytes that are kept of each message if the lists are too large.
const MESSAGE: usize = 1024;
/// Bytes that are kept of each value, and of the path to it, if shorter messages are not enough.
const VALUE: usize = 256;
/// Bytes that are kept of the reason why an object can't be deleted.
const LEFTOVER: usize = 512;
/// Differences that are kept per object.
const DIFFERENCES: usize = 16;
/// Bytes that are kept of a condition's message if something must be added to it.
const MAX_MESSAGE_BYTES: usize = 8 * 1024;

/// How much was omitted from a binding's status lists.
#[derive(Clone, Copy, Default)]
pub(crate) struct OmittedCounts {
    pub objects: usize,
    pub differences: usize,
}

/// The lists of failed, drifted and differing objects in a binding's status.
pub struct Lists<'a> {
    /// Objects that failed.
    pub failed: &'a mut Vec<FailedResourcePlacement>,
    /// Objects that drifted.
    pub drifted: &'a mut Vec<DriftedResourcePlacement>,
    /// Objects that differ.
    pub diffed: &'a mut Vec<DiffedResourcePlacement>,
}

impl Lists<'_> {
    /// Shortens messages, then values, then omits differences and objects, but only as much as [`BUDGET`] requires.
    /// Returns a text about what was omitted, if anything was. The result does not depend on the times in the lists.
    /// `before` counts what was already left out.
    pub(crate) fn fit(self, before: OmittedCounts) -> Option<String> {
        let surplus = truncate(self.failed) + truncate(self.drifted) + truncate(self.diffed);
        let more = self.shrink().unwrap_or_default();
        let counts = [
            (before.objects + surplus + more.objects, "object"),
            (before.differences + more.differences, "difference"),
        ];
        let counts = counts.into_iter().filter(|(number, _)| *number > 0);
        let words: Vec<String> = counts.map(|(number, what)| count(number, what)).collect();
        let words = Some(words.join(" and ")).filter(|words| !words.is_empty())?;
        Some(format!("{words} {OMITTED}"))
    }

    fn shrink(self) -> Option<OmittedCounts> {
        let size =
            |lists: &Lists<'_>| size(&*lists.failed) + size(&*lists.drifted) + size(&*lists.diffed);
        if size(&self) <= BUDGET {
            return None;
        }
        for failure in &mut *self.failed {
            fit_middle(&mut failure.condition.message, MESSAGE);
        }
        if size(&self) <= BUDGET {
            return None;
        }
        let drifts = self.drifted.iter_mut().map(|of| &mut of.observed_drifts);
        let diffs = self.diffed.iter_mut().map(|of| &mut of.observed_diffs);
        for difference in drifts.chain(diffs).flatten().flatten() {
            truncate_difference(difference);
        }
        if size(&self) <= BUDGET {
            return None;
        }
        let mut differences = 0;
        let drifts = self.drifted.iter_mut().map(|of| &mut of.observed_drifts);
        let diffs = self.diffed.iter_mut().map(|of| &mut of.observed_diffs);
        for list in drifts.chain(diffs).flatten() {
            differences += list.len().saturating_sub(DIFFERENCES);
            list.truncate(DIFFERENCES);
        }
        Some(OmittedCounts {
            objects: self.drop_excess_entries(),
            differences,
        })
    }

    /// Omits the last entry of the largest list until the lists are small enough. Returns the number of omitted
    /// entries.
    fn drop_excess_entries(self) -> usize {
        let sizes = |list: Vec<usize>| (list.iter().sum::<usize>(), list);
        let mut lists = [
            sizes(self.failed.iter().map(size).collect()),
            sizes(self.drifted.iter().map(size).collect()),
            sizes(self.diffed.iter().map(size).collect()),
        ];
        let before = lists.iter().map(|(_, list)| list.len()).sum::<usize>();
        while lists.iter().map(|(sum, _)| sum).sum::<usize>() > BUDGET {
            let Some((sum, list)) = lists.iter_mut().max_by_key(|(sum, _)| *sum) else {
                break;
            };
            *sum -= list.pop().unwrap_or(*sum);
        }
        let [(_, failed), (_, drifted), (_, diffed)] = &lists;
        self.failed.truncate(failed.len());
        self.drifted.truncate(drifted.len());
        self.diffed.truncate(diffed.len());
        before - failed.len() - drifted.len() - diffed.len()
    }
}

/// Returns the number of omitted objects.
fn truncate<T>(list: &mut Vec<T>) -> usize {
    list.drain(list.len().min(LIMIT)..).count()
}

/// Converts objects that can't be deleted to status entries.
#[must_use]
pub(crate) fn leftovers(stuck: &[(ManifestId, String)]) -> Vec<LeftoverResourcePlacement> {
    let listed = stuck.iter().take(LIMIT);
    listed
        .map(|(id, why)| LeftoverResourcePlacement {
            identifier: identifier_of(id),
            message: shortened(why, LEFTOVER),
        })
        .collect()
}

/// Appends `more` to a condition's message.
#[must_use]
pub(crate) fn and(message: &str, more: &str) -> String {
    format!("{}; {more}", shortened(message, MAX_MESSAGE_BYTES))
}

/// The status without its lists, if it has any.
#[must_use]
pub fn bare(mut status: BindingStatus, why: &str) -> Option<BindingStatus> {
    let lists = [
        status.failed_placements.take().is_some(),
        status.drifted_placements.take().is_some(),
        status.diffed_placements.take().is_some(),
        status.leftover_placements.take().is_some(),
    ];
    if !lists.contains(&true) {
        return None;
    }
    let mut list = status.conditions.iter_mut().flatten().rev();
    let last = list.find(|condition| {
        ![
            STATUS_REPORTED_BACK,
            condition_types::DIFF_INCOMPLETE,
            condition_types::DELIVERY_FAILING,
        ]
        .contains(&&*condition.type_)
    });
    if let Some(last) = last {
        let why = shortened(why, MESSAGE);
        let more = format!(
            "the lists of objects are omitted because the API server rejected the status with them: {why}"
        );
        last.message = and(&last.message, &more);
    }
    omission::add_omission_condition(&mut status, DiffOmissionReason::StatusRejected);
    Some(status)
}

fn size<T: Serialize>(what: &T) -> usize {
    // One more byte for the comma.
    stored_size(what) + 1
}

fn truncate_difference(difference: &mut PatchDetail) {
    cut(&mut difference.path, VALUE);
    let values = [
        &mut difference.value_in_hub,
        &mut difference.value_in_member,
    ];
    for value in values.into_iter().flatten() {
        cut_counted(value, VALUE);
    }
}

#[cfg(test)]
mod tests;
