//! Tracks the periods in which a hub's view of a server may be outdated. The oracle then allows longer races.

use std::time::Duration;

use windlass_cluster::clock::{self, Instant};

/// How long a hub may need after a fault to retry its requests and restart its watches.
pub(crate) const RECOVERY: Duration = Duration::from_secs(45);

#[derive(Default)]
pub(crate) struct Outages(Vec<(&'static str, Instant, Instant)>);

impl Outages {
    /// Records a fault that starts now.
    pub(crate) fn add(&mut self, server: &'static str, lasts: Duration) {
        let now = clock::monotonic();
        self.0.push((server, now, now + lasts + RECOVERY));
    }

    /// The last moment up to `at` when hubs certainly had a current view of the server.
    pub(crate) fn last_clear(&self, server: &str, at: Instant) -> Instant {
        // Faults are ordered by their start, so one pass follows a chain of overlapping ones.
        let faults = self.0.iter().rev().filter(|(of, ..)| *of == server);
        faults.fold(at, |clear, (_, from, until)| {
            if (*from..=*until).contains(&clear) {
                *from
            } else {
                clear
            }
        })
    }
}
