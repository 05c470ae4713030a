//! What happened in a simulation, as the API servers and the fake Prometheus saw it.

use std::collections::BTreeSet;
use std::time::Duration;

/// The time since the simulation began.
pub type Time = Duration;
pub type Cluster = &'static str;

/// The hub needs at most this long to react to a change, if nothing fails.
pub const RACE: Duration = Duration::from_secs(2);

/// What a cluster gets: the tag of the image, and the number in the override. 0 means none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Version {
    pub image: u64,
    pub tuning: u64,
}

#[derive(Clone, Debug)]
pub struct Entry {
    /// When it happened. For a write, when the hub sent it.
    pub at: Time,
    /// The hub knew everything that happened before this time, and decided after it.
    pub since: Time,
    /// Empty if the event concerns all apps.
    pub app: &'static str,
    pub event: Event,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// A user has applied an image. A revert applies an image again.
    Published {
        image: u64,
        can_run: bool,
    },
    Class {
        exists: bool,
    },
    /// A request to this server has hit a fault.
    Trouble(&'static str),
    HubDied,
    Assigned(Assigned),
    /// The run with this UID has given a binding other snapshots with the same content.
    Renumbered {
        cluster: Cluster,
        run: String,
    },
    /// The binding of this cluster is deleted.
    Unbound(Cluster),
    /// The Deployment on a cluster has changed.
    Deployed {
        cluster: Cluster,
        version: Version,
        is_ready: bool,
    },
    Run(Run),
    Sample(Sample),
}

/// A binding has got another version.
#[derive(Clone, Debug, PartialEq)]
pub struct Assigned {
    pub cluster: Cluster,
    pub version: Version,
    /// The binding's version until then.
    pub before: Option<Version>,
    /// Whether the binding reported that version as available.
    pub was_available: bool,
    /// The UID of the update run that has changed the binding last.
    pub run: Option<String>,
}

/// The state of an update run.
#[derive(Clone, Debug, PartialEq)]
pub struct Run {
    pub uid: String,
    pub is_catch_up: bool,
    /// None until the run is initialized.
    pub version: Option<Version>,
    /// The clusters that the run has not skipped.
    pub clusters: BTreeSet<Cluster>,
    pub phase: Phase,
    /// Whether the run's conditions say that a check has failed.
    pub blames_check: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    Created,
    Active,
    Stuck,
    RollingBack,
    Succeeded,
    Failed,
    /// Another run has taken over, or the run could not be initialized.
    Abandoned,
    Deleted,
}

impl Phase {
    pub const fn is_over(self) -> bool {
        !matches!(
            self,
            Self::Created | Self::Active | Self::Stuck | Self::RollingBack
        )
    }
}

/// What Prometheus has answered about one cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    pub check: &'static str,
    pub cluster: Cluster,
    /// What really ran there.
    pub version: Option<Version>,
    pub verdict: Verdict,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Good,
    Bad,
    NoData,
    Error,
}

/// The entries about one app and those about all apps, in the order in which the servers handled them.
#[derive(Clone, Copy)]
pub struct Past<'a> {
    pub entries: &'a [Entry],
    pub app: &'static str,
}

impl<'a> Past<'a> {
    pub fn all(self) -> impl DoubleEndedIterator<Item = &'a Entry> {
        let entries = self.entries.iter();
        entries.filter(move |entry| entry.app.is_empty() || entry.app == self.app)
    }

    pub fn has(self, event: &Event) -> bool {
        self.all().any(|entry| entry.event == *event)
    }

    pub fn runs(self) -> impl DoubleEndedIterator<Item = (Time, &'a Run)> {
        self.all().filter_map(|entry| match &entry.event {
            Event::Run(run) => Some((entry.at, run)),
            _ => None,
        })
    }

    /// The states of one run.
    pub fn run(self, uid: &str) -> impl DoubleEndedIterator<Item = (Time, &'a Run)> {
        self.runs().filter(move |(_, run)| run.uid == uid)
    }

    pub fn assignments(self) -> impl DoubleEndedIterator<Item = (Time, &'a Assigned)> {
        self.all().filter_map(|entry| match &entry.event {
            Event::Assigned(assigned) => Some((entry.at, assigned)),
            _ => None,
        })
    }

    pub fn samples(self) -> impl DoubleEndedIterator<Item = (&'a Entry, &'a Sample)> {
        self.all().filter_map(|entry| match &entry.event {
            Event::Sample(sample) => Some((entry, sample)),
            _ => None,
        })
    }

    pub fn was_ready(self, cluster: Cluster, version: Version) -> bool {
        self.has(&Event::Deployed {
            cluster,
            version,
            is_ready: true,
        })
    }

    /// The values that something has had since a time, latest first. `read` says which events change it.
    pub fn values_since<T>(self, since: Time, read: impl Fn(&'a Event) -> Option<T>) -> Vec<T> {
        let mut values = Vec::new();
        for entry in self.all().rev() {
            if let Some(value) = read(&entry.event) {
                values.push(value);
                if entry.at < since {
                    break;
                }
            }
        }
        values
    }
}
