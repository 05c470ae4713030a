//! A bounded queue for each receiver.

use std::collections::{BTreeMap, VecDeque};

/// What happened when an item was added.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum EnqueueOutcome<T> {
    /// The receiver has no task, so the caller must start one.
    First,
    /// The receiver's task will take the item.
    Behind,
    /// The queue was full, and has lost its oldest item. The newest says more about the present.
    Displaced(T),
}

/// A receiver has an entry for exactly as long as it has a task.
pub(super) struct Queues<T> {
    capacity: usize,
    waiting: BTreeMap<String, VecDeque<T>>,
}

impl<T> Queues<T> {
    pub(super) const fn new(capacity: usize) -> Self {
        Self {
            capacity,
            waiting: BTreeMap::new(),
        }
    }

    pub(super) fn add(&mut self, receiver: &str, item: T) -> EnqueueOutcome<T> {
        let Some(queue) = self.waiting.get_mut(receiver) else {
            self.waiting.insert(receiver.to_owned(), [item].into());
            return EnqueueOutcome::First;
        };
        queue.push_back(item);
        let oldest = (queue.len() > self.capacity).then(|| queue.pop_front());
        oldest
            .flatten()
            .map_or(EnqueueOutcome::Behind, EnqueueOutcome::Displaced)
    }

    /// The next item for a receiver's task. If there is none, the task must end.
    pub(super) fn next(&mut self, receiver: &str) -> Option<T> {
        let item = self.waiting.get_mut(receiver)?.pop_front();
        if item.is_none() {
            self.waiting.remove(receiver);
        }
        item
    }

    /// The receivers that have a task, and the number of their items, including the one that the task has taken.
    pub(crate) fn pending_counts(&self) -> impl Iterator<Item = (&str, usize)> {
        let all = self.waiting.iter();
        all.map(|(receiver, queue)| (receiver.as_str(), queue.len() + 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_loses_its_oldest_item_and_affects_no_other_receiver() {
        let mut queues = Queues::new(2);
        assert_eq!(queues.add("dead", 1), EnqueueOutcome::First);
        assert_eq!(queues.add("dead", 2), EnqueueOutcome::Behind);
        assert_eq!(queues.add("dead", 3), EnqueueOutcome::Displaced(1));
        assert_eq!(queues.add("chat", 4), EnqueueOutcome::First);
        assert_eq!(queues.next("chat"), Some(4));
        let left: Vec<_> = std::iter::from_fn(|| queues.next("dead")).collect();
        assert_eq!(left, [2, 3]);
    }

    #[test]
    fn a_receiver_gets_a_new_task_only_after_the_previous_one_has_ended() {
        let mut queues = Queues::new(2);
        assert_eq!(queues.add("chat", 1), EnqueueOutcome::First);
        assert_eq!(queues.next("chat"), Some(1));
        assert_eq!(queues.add("chat", 2), EnqueueOutcome::Behind);
        assert_eq!(queues.pending_counts().collect::<Vec<_>>(), [("chat", 2)]);
        assert_eq!((queues.next("chat"), queues.next("chat")), (Some(2), None));
        assert_eq!(queues.pending_counts().count(), 0);
        assert_eq!(queues.add("chat", 3), EnqueueOutcome::First);
    }
}
