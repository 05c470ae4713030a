//! Checks the API servers after each write of a hub or an agent.
//!
//! | write | what must hold |
//! |---|---|
//! | deletes the binding of an available, undivided copy | another cluster has a binding and an available copy, and has not been down for long |
//! | deletes an available, undivided copy | another copy is available |
//! | lowers the sum of the bindings' counts | it is still the promised number |
//! | lowers the sum of the available replicas on the clusters | it is still the promised number |
//!
//! The promised number is the last total that was available as a whole, or any lower one that a user has set since.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use windlass_cluster::clock::{self, Instant};

use super::app::{App, Bound, Deployed, bindings, deployed};
use crate::fleet::{Fleet, HUB, MEMBERS};
use crate::net::{Net, Observer, Write};

/// How long the hub may act on a total after a user has changed it again. A request takes up to 40 seconds.
const STALE: Duration = Duration::from_secs(120);
/// How long a cluster may have been down when the hub relies on it. This allows for a late answer to a probe, and for
/// the delay of the write that precedes the deletion.
const UNNOTICED: Duration = Duration::from_secs(55);

/// What a seed has exercised.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Situation {
    ReplacementAdded,
    CopyRemoved,
    DividedCopyRemoved,
    ReplicasTakenOver,
    CountLowered,
    FailoverDuringRun,
    FailoverDuringRollingUpdate,
}

impl Situation {
    pub const ALL: [Self; 7] = [
        Self::ReplacementAdded,
        Self::CopyRemoved,
        Self::DividedCopyRemoved,
        Self::ReplicasTakenOver,
        Self::CountLowered,
        Self::FailoverDuringRun,
        Self::FailoverDuringRollingUpdate,
    ];
    /// Those that the default seeds must reach.
    pub const COMMON: [Self; 4] = [
        Self::ReplacementAdded,
        Self::CopyRemoved,
        Self::ReplicasTakenOver,
        Self::CountLowered,
    ];
}

/// An app, and what the servers had of it after the last write.
struct Watched {
    app: App,
    scaled_at: Instant,
    promised: u64,
    bindings: Vec<Bound>,
    copies: BTreeMap<&'static str, Deployed>,
}

#[derive(Default)]
struct State {
    apps: BTreeMap<String, Watched>,
    down_since: BTreeMap<&'static str, Instant>,
    counts: BTreeMap<Situation, u64>,
    broken: Option<String>,
}

pub struct Oracle {
    net: Arc<Net>,
    state: Mutex<State>,
}

impl Oracle {
    pub fn new(net: Arc<Net>) -> Self {
        let state = Mutex::default();
        Self { net, state }
    }

    /// Notes what a user is about to apply.
    pub fn expect(&self, app: &App) {
        let apps = &mut self.state.lock().apps;
        let watched = apps.entry(app.name.clone()).or_insert_with(|| Watched {
            app: app.clone(),
            scaled_at: clock::monotonic(),
            promised: 0,
            bindings: Vec::new(),
            copies: BTreeMap::new(),
        });
        if watched.app.total != app.total {
            watched.scaled_at = clock::monotonic();
        }
        watched.promised = watched.promised.min(app.total);
        watched.app = app.clone();
    }

    pub fn set_down(&self, member: &'static str, is_down: bool) {
        let all = &mut self.state.lock().down_since;
        match is_down {
            true => all.insert(member, clock::monotonic()),
            false => all.remove(member),
        };
    }

    /// Takes note of replicas that have become available without a write.
    pub fn look(&self, fleet: &Fleet) {
        for watched in self.state.lock().apps.values_mut() {
            watched.copies = copies(fleet, &watched.app);
            watched.renew_promise();
        }
    }

    /// How often each situation occurred, or the first violation.
    pub fn verdict(&self) -> Result<BTreeMap<Situation, u64>, String> {
        let state = self.state.lock();
        state
            .broken
            .clone()
            .map_or_else(|| Ok(state.counts.clone()), Err)
    }
}

impl Observer for Oracle {
    fn written(&self, fleet: &Fleet, write: &Write<'_>) {
        let is_binding =
            write.path.contains("resourcebindings") && !write.path.ends_with("/status");
        if write.server == HUB && !is_binding {
            return;
        }
        let state = &mut *self.state.lock();
        let is_long_down = |member: &str| {
            let since = state.down_since.get(member);
            since.is_some_and(|since| *since + UNNOTICED < write.sent)
        };
        for (name, watched) in &mut state.apps {
            let copies = copies(fleet, &watched.app);
            let checked = if write.server == HUB {
                let bindings = bindings(fleet.server(HUB), name);
                if bindings != watched.bindings {
                    self.net.note(|| format!("SEEN {name}: {bindings:?}"));
                }
                for situation in watched.situations(fleet, &bindings) {
                    *state.counts.entry(situation).or_default() += 1;
                }
                let checked = watched.check_bindings(&bindings, &copies, &is_long_down);
                watched.bindings = bindings;
                checked
            } else {
                watched.check_copies(&copies)
            };
            if let Err(why) = checked {
                let why = format!(
                    "{name}, after {} {} on {}: {why}",
                    write.method, write.path, write.server
                );
                self.net.note(|| format!("BROKEN {why}"));
                state.broken.get_or_insert(why);
            }
            watched.copies = copies;
        }
    }
}

fn copies(fleet: &Fleet, app: &App) -> BTreeMap<&'static str, Deployed> {
    let copy = |member| Some((member, deployed(fleet.server(member), &app.name)?));
    MEMBERS.into_iter().filter_map(copy).collect()
}

fn sum(bindings: &[Bound]) -> u64 {
    bindings.iter().map(|it| it.count).sum()
}

fn available(copies: &BTreeMap<&str, Deployed>) -> u64 {
    copies.values().map(|it| it.available).sum()
}

impl Watched {
    fn renew_promise(&mut self) {
        let is_delivered = |it: &Bound| {
            let copy = self.copies.get(&*it.cluster);
            copy.is_some_and(|copy| (copy.replicas, copy.available) == (it.count, it.count))
        };
        let is_whole =
            sum(&self.bindings) >= self.app.total && self.bindings.iter().all(is_delivered);
        if is_whole
            && (self.promised == 0 && self.app.version == 1 || self.scaled_at.elapsed() > STALE)
        {
            self.promised = self.app.total;
        }
    }

    /// The bindings that are no longer among `now`.
    fn removed<'a>(&'a self, now: &'a [Bound]) -> impl Iterator<Item = &'a Bound> {
        let before = self.bindings.iter();
        before.filter(|old| now.iter().all(|it| it.cluster != old.cluster))
    }

    fn check_bindings(
        &self,
        now: &[Bound],
        copies: &BTreeMap<&str, Deployed>,
        is_long_down: &dyn Fn(&str) -> bool,
    ) -> Result<(), String> {
        let (before, after) = (sum(&self.bindings), sum(now));
        if after < before.min(self.promised) {
            return Err(format!(
                "the counts drop from {before} to {after} of {}",
                self.promised
            ));
        }
        let serves = |it: &Bound| copies.get(&*it.cluster).is_some_and(|it| it.available > 0);
        let survives = now
            .iter()
            .any(|it| serves(it) && !is_long_down(&it.cluster));
        if !self.app.is_divided && !survives && self.removed(now).any(serves) {
            return Err(format!("the last available copy is given up: {copies:?}"));
        }
        Ok(())
    }

    fn check_copies(&self, now: &BTreeMap<&'static str, Deployed>) -> Result<(), String> {
        let least = if self.app.is_divided {
            self.promised
        } else {
            1
        };
        match available(now) < available(&self.copies).min(least) {
            true => Err(format!(
                "fewer than {least} replicas are available: {:?} became {now:?}",
                self.copies
            )),
            false => Ok(()),
        }
    }

    fn situations(&self, fleet: &Fleet, now: &[Bound]) -> Vec<Situation> {
        let before = |new: &Bound| self.bindings.iter().find(|it| it.cluster == new.cluster);
        let is_added = now
            .iter()
            .any(|it| it.is_replacement && before(it).is_none());
        let has_failed =
            |it: &Bound| it.is_failed_over && before(it).is_some_and(|it| !it.is_failed_over);
        let fails = now.iter().any(has_failed);
        let is_removed = self.removed(now).any(|it| it.has_version);
        let is_updating = self
            .copies
            .values()
            .any(|it| it.version != self.app.version);
        let app = &self.app;
        let found = [
            is_added,
            is_removed && !app.is_divided,
            is_removed && app.is_divided,
            fails && app.is_divided,
            sum(now) < sum(&self.bindings),
            fails && app.open_run(fleet).is_some(),
            fails && !app.is_staged && is_updating,
        ];
        let all = Situation::ALL.into_iter().zip(found);
        all.filter_map(|(it, is_found)| is_found.then_some(it))
            .collect()
    }
}
