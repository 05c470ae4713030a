//! Remembers what is in force, and when it has ended. The hub may act on something shortly after its end.

use std::collections::{BTreeMap, BTreeSet};

use windlass_cluster::clock::{self, Instant};

/// Each key has its end, or none while it is in force.
#[derive(Clone)]
pub(super) struct Terms<K>(BTreeMap<K, Option<Instant>>);

impl<K> Default for Terms<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Copy + Ord> Terms<K> {
    /// These are in force, and all others have ended by now.
    pub(super) fn update(&mut self, in_force: impl IntoIterator<Item = K>) {
        let in_force = BTreeSet::from_iter(in_force);
        for end in self.0.values_mut() {
            end.get_or_insert_with(clock::monotonic);
        }
        self.0.extend(in_force.into_iter().map(|key| (key, None)));
    }

    /// This is in force until the next update.
    pub(super) fn add(&mut self, key: K) {
        self.0.insert(key, None);
    }

    /// What has been in force at some moment since a time.
    pub(super) fn since(&self, time: Instant) -> impl Iterator<Item = K> {
        let all = self.0.iter();
        all.filter(move |(_, end)| end.is_none_or(|end| end >= time))
            .map(|(key, _)| *key)
    }

    pub(super) fn has(&self, key: K, since: Instant) -> bool {
        self.since(since).any(|it| it == key)
    }
}
