//! Wakes tasks that wait for a change, in the order in which they started to wait. Tokio's `watch` uses a random order,
//! but a simulation must run in the same way every time.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use tokio::sync::Notify;

/// Notifies waiters of a change, in the order in which they started to wait. Clones share the signal.
#[derive(Clone, Debug, Default)]
pub struct Signal(Arc<SignalState>);

#[derive(Debug, Default)]
struct SignalState {
    changes: AtomicU64,
    notify: Notify,
}

/// A waiter for a signal.
#[derive(Debug)]
pub struct Waiter {
    signal: Signal,
    seen: u64,
}

impl Signal {
    /// Wakes all waiters.
    pub fn notify(&self) {
        self.0.changes.fetch_add(1, Ordering::SeqCst);
        self.0.notify.notify_waiters();
    }

    /// Waits for changes from now on.
    #[must_use]
    pub fn waiter(&self) -> Waiter {
        Waiter {
            signal: self.clone(),
            seen: self.0.changes.load(Ordering::SeqCst),
        }
    }
}

impl Waiter {
    /// Marks all changes so far as seen.
    pub fn mark_seen(&mut self) {
        self.seen = self.signal.0.changes.load(Ordering::SeqCst);
    }

    /// Waits for a change that this waiter has not seen yet.
    pub async fn changed(&mut self) {
        let before = self.seen;
        loop {
            let mut notified = pin!(self.signal.0.notify.notified());
            // From here on, no change is missed.
            notified.as_mut().enable();
            if self.signal.0.changes.load(Ordering::SeqCst) != before {
                break;
            }
            notified.await;
        }
        self.mark_seen();
    }
}

/// A boolean value whose changes can be awaited.
#[derive(Debug, Default)]
pub struct Flag {
    is_set: AtomicBool,
    changes: Signal,
}

impl Flag {
    /// The current value.
    #[must_use]
    pub fn get(&self) -> bool {
        self.is_set.load(Ordering::SeqCst)
    }

    /// Sets the value.
    pub fn set(&self, is_set: bool) {
        self.is_set.store(is_set, Ordering::SeqCst);
        self.changes.notify();
    }

    /// Waits until the flag has this value.
    pub async fn wait_for(&self, is_set: bool) {
        let mut waiter = self.changes.waiter();
        while self.get() != is_set {
            waiter.changed().await;
        }
    }
}
