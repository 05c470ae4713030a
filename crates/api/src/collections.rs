//! Sorts and collects without another copy of the standard library's sort.
//!
//! That sort is large, and is compiled again for each call of `sort_by` and for each `collect` into a `BTreeMap`.
//! These functions give the same results with one copy.

use std::cmp::Ordering;

/// Stable sorts.
pub trait StableSort<T> {
    /// Like [`slice::sort_by`].
    fn stable_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Like [`slice::sort_by_cached_key`].
    fn stable_sort_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);
}

impl<T> StableSort<T> for [T] {
    fn stable_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let order = sorted_positions(self.len(), &mut |a, b| compare(&self[a], &self[b]));
        apply_permutation(self, order);
    }

    fn stable_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        let mut keys = Vec::with_capacity(self.len());
        for item in &*self {
            keys.push(key(item));
        }
        let order = sorted_positions(keys.len(), &mut |a, b| keys[a].cmp(&keys[b]));
        apply_permutation(self, order);
    }
}

fn sorted_positions(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut positions: Vec<usize> = (0..len).collect();
    positions.sort_by(|a, b| compare(*a, *b));
    positions
}

/// Moves the item at `order[n]` to position `n`, by following each cycle of the permutation.
fn apply_permutation<T>(items: &mut [T], mut order: Vec<usize>) {
    for start in 0..order.len() {
        let mut at = start;
        while order[at] != start {
            let from = std::mem::replace(&mut order[at], at);
            items.swap(at, from);
            at = from;
        }
        order[at] = at;
    }
}

/// Collects pairs into a map.
pub trait CollectMap<K, V>: Iterator<Item = (K, V)> + Sized {
    /// Like [`Iterator::collect`]: of two pairs with the same key, the later one stays.
    fn collect_map<M: Default + Extend<(K, V)>>(self) -> M {
        let mut map = M::default();
        map.extend(self);
        map
    }
}

impl<K, V, I: Iterator<Item = (K, V)>> CollectMap<K, V> for I {}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn sorting_and_collecting_match_the_standard_library(
            pairs in prop::collection::vec((0..8u8, any::<u16>()), 0..60),
        ) {
            let (mut expected, mut compared, mut keyed) = (pairs.clone(), pairs.clone(), pairs.clone());
            expected.sort_by_key(|pair| pair.0);
            compared.stable_sort_by(|a, b| a.0.cmp(&b.0));
            keyed.stable_sort_by_key(|pair| pair.0);
            prop_assert_eq!(&compared, &expected);
            prop_assert_eq!(&keyed, &expected);

            let map: BTreeMap<_, _> = pairs.iter().copied().collect_map();
            prop_assert_eq!(map, pairs.into_iter().collect::<BTreeMap<_, _>>());
        }
    }
}
