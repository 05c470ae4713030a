//! A hub or an agent that crashes repeatedly, at the writes that a failpoint selects
//! (`crates/cluster/src/failpoint.rs`).

use std::path::PathBuf;
use std::time::{Duration, Instant};

use crate::{Fleet, HubProcess, eventually, within};

/// Disables leader election, so that a restarted hub doesn't wait for the previous lease to expire.
pub const ALONE: [&str; 1] = ["--leader-elect=false"];
/// The timeout for one step. It is long because the hub restarts dozens of times.
const LIMIT: Duration = Duration::from_secs(600);

/// The writes at which a process crashes.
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

/// An agent that crashes at its failpoint, and is restarted each time.
///
/// An agent removes an object only after the hub has answered a question of the same process. So while processes keep
/// dying at the same writes, each gets one write more than the last.
pub struct MortalAgent<'a> {
    fleet: &'a Fleet,
    name: &'a str,
    deaths: Deaths,
    /// The kubeconfigs for the hub and for the member.
    kubeconfigs: (PathBuf, PathBuf),
    agent: Option<HubProcess>,
    /// The number of failpoints in the log before the first process.
    before: usize,
    /// The paths of the fatal writes in the current step.
    fatal: Vec<String>,
    extra_writes: usize,
}

/// The paths of the writes at which agents have reached a failpoint.
fn failed_paths(fleet: &Fleet) -> Vec<String> {
    let path = |line: &str| {
        let (_, fields) = line.split_once("failpoint mode")?;
        let (_, path) = fields.split_once("path=")?;
        Some(path.trim_matches('"').split('?').next()?.to_owned())
    };
    fleet.agent_log().lines().filter_map(path).collect()
}

impl<'a> MortalAgent<'a> {
    /// Starts the first process of an installed agent, in place of the one that the fleet runs.
    #[must_use]
    pub fn start(fleet: &'a Fleet, name: &'a str, deaths: Deaths) -> Self {
        fleet.kill_agent(name);
        let mut mortal = Self {
            fleet,
            name,
            deaths,
            kubeconfigs: fleet.agent_kubeconfigs(name),
            agent: None,
            before: failed_paths(fleet).len(),
            fatal: Vec::new(),
            extra_writes: 0,
        };
        mortal.spawn(deaths.first);
        mortal
    }

    fn spawn(&mut self, write: usize) {
        let Deaths { mode, next, .. } = self.deaths;
        let failpoint = format!("{mode}:{write}/{next}");
        let (hub, member) = &self.kubeconfigs;
        let hub = hub.to_string_lossy();
        let flags = ["--name", self.name, "--hub-kubeconfig", &hub, ALONE[0]];
        let variables = [("WINDLASS_FAILPOINT", failpoint.as_str())];
        self.agent = Some(self.fleet.spawn("agent", member, &flags, &variables));
    }

    /// Waits for a condition, and restarts the agent whenever it crashes.
    ///
    /// # Panics
    /// If the wait times out, or the agent exits by itself.
    pub fn survive(&mut self, what: &str, mut holds: impl FnMut() -> bool) {
        let (begin, before) = (Instant::now(), self.paths().len());
        self.fatal.clear();
        within(LIMIT, &format!("{:?}: {what}", self.deaths), || {
            self.raise();
            holds()
        });
        let (count, time) = (self.paths().len() - before, begin.elapsed());
        println!("{:?}: {what}: {count} failures in {time:?}", self.deaths);
    }

    fn raise(&mut self) {
        let Some(status) = self.agent.as_mut().and_then(HubProcess::ended) else {
            return;
        };
        assert!(status.code().is_none(), "the agent has exited: {status}");
        let path = self.paths().pop().expect("the failpoint is logged");
        if !self.fatal.contains(&path) {
            self.extra_writes = 0;
        } else if path.contains("/works/") || self.fatal.last() == Some(&path) {
            self.extra_writes += 1;
        }
        self.fatal.push(path);
        self.spawn(self.deaths.next + self.extra_writes);
    }

    /// The paths of the writes that have failed so far.
    #[must_use]
    pub fn paths(&self) -> Vec<String> {
        failed_paths(self.fleet).split_off(self.before)
    }
}
