//! A hub that crashes repeatedly, at the writes that a failpoint selects (`crates/cluster/src/failpoint.rs`).

use std::time::{Duration, Instant};

use crate::{Fleet, HubProcess, eventually, within};

/// Disables leader election, so that a restarted hub doesn't wait for the previous lease to expire.
pub const ALONE: [&str; 1] = ["--leader-elect=false"];
/// The timeout for one step. It is long because the hub restarts dozens of times.
const LIMIT: Duration = Duration::from_secs(600);

/// The writes at which a hub crashes.
#[derive(Clone, Copy, Debug)]
pub struct Deaths {
    /// The failpoint's mode: `after`, `before` or `lost`.
    pub mode: &'static str,
    /// The write at which the first process crashes.
    pub first: usize,
    /// The write at which each later process crashes. Running with each `first` from 1 to `next` covers every write.
    pub next: usize,
}

/// A hub that crashes at its failpoint, and is restarted each time.
pub struct Mortal<'a> {
    fleet: &'a Fleet,
    deaths: Deaths,
    hub: HubProcess,
    before: usize,
    flags: Vec<String>,
}

/// Starts a hub without leader election.
#[must_use]
pub fn alone(fleet: &Fleet, failpoint: Option<&str>) -> HubProcess {
    alone_with(fleet, failpoint, &[])
}

fn alone_with(fleet: &Fleet, failpoint: Option<&str>, flags: &[String]) -> HubProcess {
    let variables: Vec<_> = failpoint
        .map(|value| ("WINDLASS_FAILPOINT", value))
        .into_iter()
        .collect();
    let mut hub = {
        let all: Vec<&str> = ALONE
            .into_iter()
            .chain(flags.iter().map(String::as_str))
            .collect();
        fleet.spawn_hub_with(&fleet.hub_kubeconfig(), &all, &variables)
    };
    eventually("the hub is ready, or has died", || {
        hub.is_ready() || hub.ended().is_some()
    });
    hub
}

fn count(fleet: &Fleet) -> usize {
    fleet.log().matches("failpoint mode").count()
}

impl<'a> Mortal<'a> {
    /// Starts the first process.
    #[must_use]
    pub fn start(fleet: &'a Fleet, deaths: Deaths) -> Self {
        Self::start_with(fleet, deaths, &[])
    }

    /// Like [`Self::start`], with extra flags for each process.
    #[must_use]
    pub fn start_with(fleet: &'a Fleet, deaths: Deaths, flags: &[&str]) -> Self {
        let flags: Vec<String> = flags.iter().map(|flag| (*flag).to_owned()).collect();
        let before = count(fleet);
        let failpoint = format!("{}:{}/{}", deaths.mode, deaths.first, deaths.next);
        Self {
            fleet,
            deaths,
            hub: alone_with(fleet, Some(&failpoint), &flags),
            before,
            flags,
        }
    }

    /// Waits for a condition, and restarts the hub whenever it crashes.
    ///
    /// # Panics
    /// If the wait times out.
    pub fn survive(&mut self, what: &str, mut holds: impl FnMut() -> bool) {
        let begin = Instant::now();
        within(LIMIT, &format!("{:?}: {what}", self.deaths), || {
            self.raise();
            holds()
        });
        println!("{:?}: {what}: {:?}", self.deaths, begin.elapsed());
    }

    /// Restarts the hub if it has crashed.
    pub fn raise(&mut self) {
        if self.hub.ended().is_some() {
            let Deaths { mode, next, .. } = self.deaths;
            let failpoint = format!("{mode}:{next}/{next}");
            self.hub = alone_with(self.fleet, Some(&failpoint), &self.flags);
        }
    }

    /// The number of crashes or lost responses so far.
    #[must_use]
    pub fn count(&self) -> usize {
        count(self.fleet) - self.before
    }
}
