//! Limits the size of the placement object, so that etcd accepts it (docs/development/design.md#size-of-a-status).
//!
//! If the full entries don't fit, each starts in its minimal form. The space is then used in this order:
//!
//! 1. the minimal entries, by class; beyond [`ALWAYS_LISTED`] clusters, only those that are not done
//! 2. the messages of failing clusters, then their full entries
//! 3. the full entries of clusters that list objects
//! 4. the full entries of changing clusters if all fit, and else their messages
//! 5. the remaining minimal entries

use serde::Serialize;
use windlass_api::conditions::Stage;
use windlass_api::placement::PerClusterPlacementStatus as Entry;
use windlass_api::raw::stored_size;
use windlass_status::conditions::is_true;

use crate::view::ALWAYS_LISTED;
use crate::{reachable, short};

/// The priority of an entry when space is short. Earlier classes come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum EntryPriority {
    /// A requested cluster that the scheduler did not find. There are few, and each is a failure.
    Unfilled,
    /// A stage has failed, or a workload can't run.
    Failing,
    /// A stage is in progress, or the cluster is unreachable or waits for its turn.
    Changing,
    /// Every condition is True, but objects have drifted, differ or are left over.
    Differing,
    /// Every condition is True.
    Settled,
}

/// An entry and its class. [`fit_entries`] takes a list in the order of the status.
pub(crate) struct PrioritizedEntry {
    class: EntryPriority,
    entry: Entry,
    full: usize,
}

impl PrioritizedEntry {
    pub(crate) fn new(class: EntryPriority, entry: Entry) -> Self {
        let full = size(&entry);
        Self { class, entry, full }
    }

    /// The entry in a shorter form; none if it stays as it is.
    fn shortened_entry(&self, form: EntryDetailLevel) -> Option<Entry> {
        match form {
            _ if self.class == EntryPriority::Unfilled => None,
            EntryDetailLevel::Minimal => Some(short::minimal_entry(&self.entry)),
            EntryDetailLevel::Brief => Some(short::brief_entry(&self.entry)),
            EntryDetailLevel::Full => None,
        }
    }

    fn size(&self, form: EntryDetailLevel) -> usize {
        self.shortened_entry(form).as_ref().map_or(self.full, size)
    }

    fn is_available(&self) -> bool {
        let conditions = self.entry.conditions.as_deref().unwrap_or_default();
        is_true(conditions, Stage::Available.as_str()) && reachable::mark_of(&self.entry).is_none()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum EntryDetailLevel {
    Minimal,
    Brief,
    Full,
}

/// The entries that fit, in their order, and how many clusters were omitted or shortened.
#[derive(Default)]
pub(crate) struct FittedEntries {
    pub entries: Vec<Entry>,
    pub shortened: usize,
    pub omitted: usize,
    pub omitted_available: usize,
}

/// The stored size of an entry, including the comma that follows it.
fn size(entry: &Entry) -> usize {
    1 + stored_size(entry)
}

/// How many bytes of `room` the selected resources may use: the space left after the minimal entries and the details of
/// some failures, but between 1/32 and half of `room`.
pub(crate) fn bytes_for_resources(entries: &[PrioritizedEntry], room: usize) -> usize {
    let full: usize = entries.iter().map(|ranked| ranked.full).sum();
    if full <= room / 2 {
        return room / 2;
    }
    let least: usize = entries
        .iter()
        .map(|one| one.size(EntryDetailLevel::Minimal))
        .sum();
    let failing = entries
        .iter()
        .filter(|one| one.class == EntryPriority::Failing);
    let details = failing.map(|one| one.full).sum::<usize>().min(room / 8);
    let name = r#","selectedResources":[]"#.len();
    room.saturating_sub(least + details + name)
        .clamp(room / 32, room / 2)
}

/// Fits the entries into `room` bytes. A form that is too large for the remaining space is skipped, but later, smaller
/// ones are still included.
pub(crate) fn fit_entries(entries: Vec<PrioritizedEntry>, room: usize) -> FittedEntries {
    let forms = match entries.iter().map(|ranked| ranked.full).sum::<usize>() <= room {
        true => vec![Some(EntryDetailLevel::Full); entries.len()],
        false => choose_detail_levels(&entries, room),
    };
    let mut fitted = FittedEntries::default();
    for (ranked, form) in entries.into_iter().zip(forms) {
        match form.map(|form| ranked.shortened_entry(form)) {
            Some(None) => fitted.entries.push(ranked.entry),
            Some(Some(entry)) => {
                fitted.shortened += 1;
                fitted.entries.push(entry);
            }
            None if ranked.class == EntryPriority::Unfilled => {}
            None => {
                fitted.omitted += 1;
                fitted.omitted_available += usize::from(ranked.is_available());
            }
        }
    }
    fitted
}

/// The form of each entry; none if it is omitted.
fn choose_detail_levels(
    entries: &[PrioritizedEntry],
    room: usize,
) -> Vec<Option<EntryDetailLevel>> {
    let mut order: Vec<usize> = (0..entries.len()).collect();
    order.sort_by_key(|at| entries[*at].class); // Entries stay sorted by name within a class.
    let of = |class: EntryPriority| {
        let all = order.iter().copied();
        all.filter(move |at| entries[*at].class == class)
    };
    let mut space = StatusSizeBudget {
        entries,
        taken: vec![None; entries.len()],
        room,
    };
    let first = order.iter().enumerate().take_while(|(place, at)| {
        *place < ALWAYS_LISTED || entries[**at].class < EntryPriority::Differing
    });
    let first: Vec<usize> = first.map(|(_, at)| *at).collect();
    space.add_minimal_entries(&first);
    space.raise_detail_level(of(EntryPriority::Failing), EntryDetailLevel::Brief);
    space.raise_detail_level(of(EntryPriority::Failing), EntryDetailLevel::Full);
    space.raise_detail_level(of(EntryPriority::Differing), EntryDetailLevel::Full);
    let more =
        of(EntryPriority::Changing).map(|at| entries[at].full.saturating_sub(space.size_of(at)));
    match more.sum::<usize>() <= space.room {
        true => space.raise_detail_level(of(EntryPriority::Changing), EntryDetailLevel::Full),
        false => {
            // Only the minimal form says that objects differ without listing them.
            let lists_nothing = |at: &usize| short::listed_objects(&entries[*at].entry).is_none();
            space.raise_detail_level(
                of(EntryPriority::Changing).filter(lists_nothing),
                EntryDetailLevel::Brief,
            );
        }
    }
    space.add_minimal_entries(&order[first.len()..]);
    let forms = space.taken.into_iter();
    forms.map(|taken| Some(taken?.0)).collect()
}

/// The form and size that each entry has so far, and the remaining bytes.
struct StatusSizeBudget<'a> {
    entries: &'a [PrioritizedEntry],
    taken: Vec<Option<(EntryDetailLevel, usize)>>,
    room: usize,
}

impl StatusSizeBudget<'_> {
    fn size_of(&self, at: usize) -> usize {
        self.taken[at].map_or(0, |(_, size)| size)
    }

    fn allocate_if_fits(&mut self, at: usize, form: EntryDetailLevel) {
        let size = self.entries[at].size(form);
        if let Some(left) = (self.room + self.size_of(at)).checked_sub(size) {
            self.room = left;
            self.taken[at] = Some((form, size));
        }
    }

    fn add_minimal_entries(&mut self, positions: &[usize]) {
        for at in positions {
            self.allocate_if_fits(*at, EntryDetailLevel::Minimal);
        }
    }

    fn raise_detail_level(
        &mut self,
        positions: impl Iterator<Item = usize>,
        form: EntryDetailLevel,
    ) {
        for at in positions {
            if self.taken[at].is_some() {
                self.allocate_if_fits(at, form);
            }
        }
    }
}

/// How many of the first `items` fit into `room` bytes as JSON.
pub(crate) fn fitting_prefix_len<T: Serialize>(items: &[T], room: usize) -> usize {
    let mut room = room;
    items
        .iter()
        .take_while(|item| match room.checked_sub(1 + stored_size(item)) {
            Some(left) => {
                room = left;
                true
            }
            None => false,
        })
        .count()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ranked(class: EntryPriority, name: &str) -> PrioritizedEntry {
        let cluster_name = (class != EntryPriority::Unfilled).then(|| name.to_owned());
        let entry = Entry {
            cluster_name,
            ..Entry::default()
        };
        PrioritizedEntry::new(class, entry)
    }

    fn names(room: usize) -> (Vec<String>, usize) {
        let entries = vec![
            ranked(EntryPriority::Settled, "a"),
            ranked(EntryPriority::Changing, "b"),
            ranked(EntryPriority::Failing, "c-with-a-long-name"),
            ranked(EntryPriority::Settled, "d"),
            ranked(EntryPriority::Failing, "e"),
            ranked(EntryPriority::Unfilled, ""),
        ];
        let FittedEntries {
            entries, omitted, ..
        } = fit_entries(entries, room);
        let names = entries
            .into_iter()
            .map(|entry| entry.cluster_name.unwrap_or_default());
        (names.collect(), omitted)
    }

    #[test]
    fn truncation_keeps_failing_clusters_in_order() {
        assert_eq!(stored_size(&"a<b"), 10);
        let one = 1 + stored_size(&ranked(EntryPriority::Settled, "a").entry);
        let long = one + "c-with-a-long-name".len() - 1;
        let rows = [
            (1_000, vec!["a", "b", "c-with-a-long-name", "d", "e", ""], 0),
            (
                4 * one + long + 3,
                vec!["a", "b", "c-with-a-long-name", "d", "e", ""],
                0,
            ),
            (
                3 * one + long + 3,
                vec!["a", "b", "c-with-a-long-name", "e", ""],
                1,
            ),
            (
                2 * one + long + 3,
                vec!["b", "c-with-a-long-name", "e", ""],
                2,
            ),
            (one + long + 3, vec!["c-with-a-long-name", "e", ""], 3),
            // The long entry doesn't fit, but later entries still do.
            (one + 3, vec!["e", ""], 4),
            (3, vec![""], 5),
            (0, vec![], 5),
        ];
        for (room, expected, omitted) in rows {
            let (kept, left_out) = names(room);
            assert_eq!(
                (kept, left_out),
                (expected.iter().map(|n| (*n).to_owned()).collect(), omitted),
                "{room}"
            );
        }
    }

    #[test]
    fn prefix_counts_the_items_that_fit_the_byte_limit() {
        let items = ["a", "bb", "c"];
        for (room, count) in [(0, 0), (3, 0), (4, 1), (8, 1), (9, 2), (13, 3), (99, 3)] {
            assert_eq!(fitting_prefix_len(&items, room), count, "{room}");
        }
    }
}
