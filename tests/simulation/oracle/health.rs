//! What the script and the network have done to each server. The hub's conditions play no part.
//!
//! The hub notices a failure with a delay. So a rule that excuses asks what the hub *may* believe, and a rule that
//! demands asks what it *must* know.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use windlass_cluster::clock::{self, Instant};

use super::history::{Cluster, RACE};
use super::outages::RECOVERY;
use super::rules::FAILOVER_AFTER;
use super::view;
use crate::fleet::{Delivery, Fleet, HUB};
use crate::script::Failure;

/// The threshold is 60 s from the last answer, and that may have come 22 s before the failure.
const SOONEST: Duration = Duration::from_secs(38);
/// The hub doubles the pause between the runs of a credential provider that fails, up to this.
pub(crate) const PROVIDER_BACKOFF: Duration = Duration::from_mins(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trouble {
    Failure(Failure),
    /// A request is lost or late, a process restarts, or the clock has gone back.
    Fault,
    /// A server rejects the credentials of the hub or of an agent.
    Rejection,
    /// The cluster is leaving, or has left.
    Absence,
    Migration,
    /// A user has declared the cluster lost.
    Lost,
    Cordon,
    Pause,
    /// Its labels match no policy. It then counts as paused, too.
    Mislabel,
}

impl Trouble {
    /// Whether it keeps the hub from seeing what a server has.
    const fn blinds(self) -> bool {
        match self {
            Self::Failure(how) => how.is_silent(),
            Self::Fault | Self::Rejection | Self::Absence | Self::Migration => true,
            Self::Lost | Self::Cordon | Self::Pause | Self::Mislabel => false,
        }
    }

    /// Whether it can make a cluster unhealthy.
    const fn sickens(self) -> bool {
        self.blinds() || matches!(self, Self::Lost | Self::Failure(Failure::Nodes))
    }
}

/// A period of trouble.
#[derive(Clone, Copy, Debug)]
struct Spell {
    trouble: Trouble,
    from: Instant,
    until: Option<Instant>,
}

impl Spell {
    /// Whether the hub may still feel it at this time.
    fn covers(&self, time: Instant) -> bool {
        self.from <= time && self.until.is_none_or(|until| time <= until + RECOVERY)
    }
}

/// A failure that lasts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Failing {
    pub how: Failure,
    pub since: Instant,
}

/// Both clocks at one moment.
#[derive(Clone, Copy)]
struct Reading(Instant, Timestamp);

pub(crate) struct Health {
    begun: Instant,
    spells: BTreeMap<&'static str, Vec<Spell>>,
    clocks: Option<Reading>,
    /// When the wall clock has jumped forward, and by how much.
    jumps: BTreeMap<Instant, Duration>,
}

impl Default for Health {
    fn default() -> Self {
        Self {
            begun: clock::monotonic(),
            spells: BTreeMap::new(),
            clocks: None,
            jumps: BTreeMap::new(),
        }
    }
}

/// The start of the overlapping spells that cover a time, or else that time.
fn start_of<'a>(spells: &(impl Iterator<Item = &'a Spell> + Clone), time: Instant) -> Instant {
    let earlier = |time: &Instant| {
        let covering = spells.clone().filter(|it| it.covers(*time));
        covering.map(|it| it.from).filter(|it| it < time).min()
    };
    std::iter::successors(Some(time), earlier).last().unwrap()
}

impl Health {
    fn of(&self, server: &str) -> std::slice::Iter<'_, Spell> {
        self.spells.get(server).map_or([].iter(), |it| it.iter())
    }

    fn open(&self, server: &str) -> impl Iterator<Item = &Spell> {
        self.of(server).filter(|it| it.until.is_none())
    }

    /// Starts or ends a trouble.
    pub(crate) fn set(&mut self, server: &'static str, trouble: Trouble, is_there: bool) {
        let (spells, from) = (self.spells.entry(server).or_default(), clock::monotonic());
        let open = spells
            .iter_mut()
            .find(|it| it.trouble == trouble && it.until.is_none());
        match (open, is_there) {
            (Some(open), false) if trouble == Trouble::Failure(Failure::LockedOut) => {
                open.until = Some(from + (from - open.from).min(PROVIDER_BACKOFF));
            }
            (Some(open), false) => open.until = Some(from),
            (None, true) => spells.push(Spell {
                trouble,
                from,
                until: None,
            }),
            _ => {}
        }
    }

    /// Adds a trouble that ends by itself.
    pub(crate) fn add(&mut self, server: &'static str, trouble: Trouble, lasts: Duration) {
        let (spells, from) = (self.spells.entry(server).or_default(), clock::monotonic());
        let until = Some(from + lasts);
        match spells.iter_mut().rfind(|it| it.trouble == trouble) {
            Some(last) if last.covers(from) => last.until = last.until.max(until),
            _ => spells.push(Spell {
                trouble,
                from,
                until,
            }),
        }
    }

    /// Reads what users have written about the clusters.
    pub(crate) fn look(&mut self, fleet: &Fleet) {
        for member in fleet.members() {
            let cluster = view::member_cluster(fleet.server(HUB), member);
            let cluster = cluster.filter(|it| !view::is_deleted(it));
            self.set(member, Trouble::Absence, cluster.is_none());
            let cluster = cluster.unwrap_or_default();
            let is_lost = cluster["metadata"]["annotations"]["windlass.dev/lost"] == "true";
            self.set(member, Trouble::Lost, is_lost);
            self.set(member, Trouble::Cordon, view::is_cordoned(&cluster));
            let is_mislabelled = cluster["metadata"]["labels"]["name"] == "other";
            self.set(member, Trouble::Mislabel, is_mislabelled);
            let is_paused = is_mislabelled || view::is_paused(&cluster);
            self.set(member, Trouble::Pause, is_paused);
        }
    }

    /// Returns how far the wall clock has jumped forward since the last call. If it has gone back, the hub's timers are late.
    pub(crate) fn read_clocks(&mut self) -> Option<Duration> {
        let now = Reading(clock::monotonic(), clock::now());
        let last = self.clocks.replace(now)?;
        let jump = now.1.duration_since(last.1 + (now.0 - last.0));
        // The wall clock has whole seconds.
        let length = Some(jump.unsigned_abs()).filter(|it| *it > Duration::from_secs(1))?;
        if jump.is_negative() {
            self.add(HUB, Trouble::Fault, length);
            return None;
        }

        *self.jumps.entry(now.0).or_default() += length;
        Some(length)
    }

    pub(crate) fn failing(&self, server: &str) -> Option<Failing> {
        self.open(server).find_map(|it| match it.trouble {
            Trouble::Failure(how) => Some(Failing {
                how,
                since: it.from,
            }),
            _ => None,
        })
    }

    /// The failures of members that last.
    pub(crate) fn failures(&self) -> impl Iterator<Item = Failing> {
        let members = self.spells.keys().filter(|it| **it != HUB);
        members.filter_map(|it| self.failing(it))
    }

    pub(crate) fn has(&self, server: &str, trouble: Trouble) -> bool {
        self.open(server).any(|it| it.trouble == trouble)
    }

    /// Whether a server has had a trouble at some moment since a time.
    pub(crate) fn has_had(&self, server: &str, trouble: Trouble, since: Instant) -> bool {
        let mut all = self.of(server).filter(|it| it.trouble == trouble);
        all.any(|it| it.until.is_none_or(|until| until >= since))
    }

    /// Whether a server has had a trouble at every moment since a time.
    pub(crate) fn has_lasted(&self, server: &str, trouble: Trouble, since: Instant) -> bool {
        self.open(server)
            .any(|it| it.trouble == trouble && it.from <= since)
    }

    /// Whether the hub feels no trouble of this server at all.
    pub(crate) fn is_calm(&self, server: &str, at: Instant) -> bool {
        !self.of(server).any(|it| it.covers(at))
    }

    /// Whether a trouble of a server has ended so recently that the hub may still feel it.
    pub(crate) fn is_recovering(&self, server: &str, at: Instant) -> bool {
        self.of(server)
            .any(|it| it.until.is_some() && it.covers(at))
    }

    fn blinding(&self, server: &str) -> impl Iterator<Item = &Spell> + Clone {
        let all = self.of(server).chain(self.of(HUB));
        all.filter(|it| it.trouble.blinds())
    }

    /// Whether the hub certainly has a current view of a server.
    pub(crate) fn is_heard(&self, server: &str, at: Instant) -> bool {
        !self.blinding(server).any(|it| it.covers(at))
    }

    pub(crate) fn is_heard_since(&self, server: &str, since: Instant) -> bool {
        self.blinding(server)
            .all(|it| it.until.is_some_and(|until| until + RECOVERY < since))
    }

    /// The last moment up to `at` when the hub certainly had a current view of a server.
    pub(crate) fn last_heard(&self, server: &str, at: Instant) -> Instant {
        start_of(&self.blinding(server), at)
    }

    /// Whether a cluster's own trouble may make the hub take it for unhealthy.
    pub(crate) fn may_be_unhealthy(&self, cluster: &str, at: Instant) -> bool {
        let mut own = self.of(cluster);
        own.any(|it| it.trouble.sickens() && it.covers(at))
    }

    /// Whether a cluster may have been unhealthy for `after`, or is declared lost.
    pub(crate) fn may_fail_over(&self, fleet: &Fleet, cluster: Cluster, at: Instant) -> bool {
        let own = self.of(cluster).filter(|it| it.trouble.sickens());
        let start = start_of(&own.clone().chain(self.of(HUB)), at);
        let own = own.filter(|it| (start..=at).contains(&it.from));
        let delivery = fleet.delivery(cluster);
        let is_cause = |it: &Spell| match it.trouble {
            Trouble::Failure(Failure::LockedOut) => false,
            // A rejected agent is just silent.
            Trouble::Rejection => delivery != Delivery::Push,
            _ => true,
        };
        // Our agent reports at once that its API server doesn't answer.
        let needs_threshold = |it: &Spell| match it.trouble {
            Trouble::Failure(Failure::Cut) => true,
            Trouble::Failure(Failure::Down | Failure::Hangs) | Trouble::Fault => {
                delivery != Delivery::Agent
            }
            _ => false,
        };
        let Some(first) = own.clone().map(|it| it.from).min() else {
            return false;
        };
        let delay = SOONEST * u32::from(own.clone().all(needs_threshold));
        let skipped: Duration = self.jumps.range(first..).map(|(_, by)| *by).sum();
        let is_due = first + delay + FAILOVER_AFTER <= at + skipped + RACE;
        own.clone().any(|it| it.trouble == Trouble::Lost) || is_due && own.clone().any(is_cause)
    }

    /// Whether nothing gets through to a cluster. In push mode, a cut only hits one of the hub's processes.
    pub(crate) fn is_unreachable(&self, fleet: &Fleet, cluster: &str) -> bool {
        let is_pull =
            fleet.delivery(cluster) != Delivery::Push && !self.has(cluster, Trouble::Migration);
        self.failing(cluster).is_some_and(|it| {
            matches!(it.how, Failure::Down | Failure::Hangs) || it.how == Failure::Cut && is_pull
        })
    }

    /// From when on the hub must know that a cluster is unreachable.
    pub(crate) fn known_unreachable(&self, fleet: &Fleet, cluster: &str) -> Option<Instant> {
        let is_member = !self.has(cluster, Trouble::Absence);
        let is_so = is_member && self.is_unreachable(fleet, cluster);
        self.known(fleet, cluster).filter(|_| is_so)
    }

    /// From when on the hub must know of a cluster's failure. A new process starts to count again.
    pub(crate) fn known(&self, fleet: &Fleet, cluster: &str) -> Option<Instant> {
        let limit = match fleet.delivery(cluster) {
            _ if self.has(cluster, Trouble::Migration) => return None,
            // The threshold, the time between two probes, and the timeout of one.
            Delivery::Push => 60 + 22 + 10,
            // Three heartbeats.
            Delivery::Agent => 3 * 60,
            Delivery::KubeFleet => 60,
        };
        let joined = self.of(cluster).filter(|it| it.trouble == Trouble::Absence);
        let joined = joined.filter_map(|it| it.until).max();
        let since = self.failing(cluster)?.since.max(self.hub_calm_from()?);
        Some(joined.map_or(since, |it| it.max(since)) + Duration::from_secs(limit) + RACE)
    }

    /// From when on the hub feels none of its own troubles so far. None while one lasts.
    pub(crate) fn hub_calm_from(&self) -> Option<Instant> {
        let mut ends = self.of(HUB).map(|it| Some(it.until? + RECOVERY));
        ends.try_fold(self.begun, |latest, end| Some(latest.max(end?)))
    }
}
