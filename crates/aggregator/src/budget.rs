//! Limits the size of the placement object, so that etcd accepts it (docs/design.md#size-of-a-status).

use serde::Serialize;
use windlass_api::collections::StableSort;
use windlass_api::placement::PerClusterPlacementStatus;
use windlass_api::raw::stored_size;

/// The importance of entries. Earlier classes come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// A slot without a cluster. There are few, and each is a failure.
    Unfilled,
    /// A condition is False.
    Failing,
    /// A condition is Unknown, or the cluster is unreachable or waits for its turn.
    Changing,
    /// Every condition is True.
    Settled,
}

/// An entry and its class. [`fit`] takes a list in the order of the status.
pub struct Ranked {
    /// Class.
    pub class: Class,
    /// Entry.
    pub entry: PerClusterPlacementStatus,
}

/// The entries that fit into `room` bytes, in their order, and the number of omitted clusters. An entry that is too
/// large for the remaining space is skipped, but later, smaller ones are still included.
pub fn fit(entries: Vec<Ranked>, room: usize) -> (Vec<PerClusterPlacementStatus>, usize) {
    let sizes: Vec<usize> = entries
        .iter()
        .map(|ranked| 1 + stored_size(&ranked.entry))
        .collect();
    if sizes.iter().sum::<usize>() <= room {
        return (entries.into_iter().map(|ranked| ranked.entry).collect(), 0);
    }
    let mut order: Vec<usize> = (0..entries.len()).collect();
    order.stable_sort_by_key(|at| entries[*at].class); // Entries stay sorted by name within a class.
    let mut room = room;
    let mut taken = vec![false; entries.len()];
    for at in order {
        if let Some(left) = room.checked_sub(sizes[at]) {
            room = left;
            taken[at] = true;
        }
    }
    let mut kept = Vec::new();
    let mut omitted = 0;
    for (ranked, taken) in entries.into_iter().zip(taken) {
        if taken {
            kept.push(ranked.entry);
        } else if ranked.class != Class::Unfilled {
            omitted += 1;
        }
    }
    (kept, omitted)
}

/// How many of the first `items` fit into `room` bytes as JSON.
pub fn prefix<T: Serialize>(items: &[T], room: usize) -> usize {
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

    fn ranked(class: Class, name: &str) -> Ranked {
        let cluster_name = (class != Class::Unfilled).then(|| name.to_owned());
        Ranked {
            class,
            entry: PerClusterPlacementStatus {
                cluster_name,
                ..PerClusterPlacementStatus::default()
            },
        }
    }

    fn names(room: usize) -> (Vec<String>, usize) {
        let entries = vec![
            ranked(Class::Settled, "a"),
            ranked(Class::Changing, "b"),
            ranked(Class::Failing, "c-with-a-long-name"),
            ranked(Class::Settled, "d"),
            ranked(Class::Failing, "e"),
            ranked(Class::Unfilled, ""),
        ];
        let (kept, omitted) = fit(entries, room);
        let names = kept
            .into_iter()
            .map(|entry| entry.cluster_name.unwrap_or_default());
        (names.collect(), omitted)
    }

    #[test]
    fn the_neediest_stay_and_the_order_is_kept() {
        assert_eq!(stored_size(&"a<b"), 10);
        let one = 1 + stored_size(&ranked(Class::Settled, "a").entry);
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
            // It is too long for the room, but later entries can still fit.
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
    fn prefixes() {
        let items = ["a", "bb", "c"];
        for (room, count) in [(0, 0), (3, 0), (4, 1), (8, 1), (9, 2), (13, 3), (99, 3)] {
            assert_eq!(prefix(&items, room), count, "{room}");
        }
    }
}
