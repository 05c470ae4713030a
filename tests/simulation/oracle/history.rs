//! What happened to an app, as its users, the API servers and the fake Prometheus saw it.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::script::{ClassState, Failure, Gate};
use crate::wish::Version;

/// The time since the simulation began.
pub(crate) type Time = Duration;
pub(crate) type Cluster = &'static str;

/// The hub needs at most this long to react to a change, if nothing fails.
pub(crate) const RACE: Duration = Duration::from_secs(2);

#[derive(Clone, Debug)]
pub(crate) struct Entry {
    /// When it happened. For a write, when the hub sent it.
    pub at: Time,
    /// The hub knew everything that happened before this time, and decided after it.
    pub since: Time,
    pub event: Event,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Event {
    /// A user has applied this image. A revert applies an image again.
    Published(u64),
    /// A user has applied this image again. `newest` is the highest tag so far.
    Reverted {
        image: u64,
        newest: u64,
    },
    /// A user has changed another part of the version.
    Edited,
    /// That part is an override, which sets this number.
    Overridden(u64),
    /// A user creates an object again, so the content is what it was before its deletion.
    Recreated,
    Class(ClassState),
    /// A user has approved a stage of the run with this name.
    Approved {
        run: String,
        stage: usize,
    },
    /// A user has skipped a check of the run with this name.
    Skipped(String),
    /// A user has paused the placement, or may have resumed it.
    Paused(bool),
    /// A user has paused or resumed this cluster.
    ClusterPaused(Cluster, bool),
    /// The labels of this cluster have stopped or started to match.
    Mislabelled(Cluster, bool),
    /// A user has asked for a rollback, or that command has failed without a trace.
    RollbackAsked(bool),
    /// A rollback may skip its waiting times and approvals.
    Hurried,
    /// A user lets the hub's version replace what this cluster has.
    Accepted(Cluster),
    /// A user lets the version with this image pass a gate. None if the hub may choose a later one.
    Passes {
        gate: Gate,
        image: Option<u64>,
    },
    /// A user has replaced the placement, which drops the hub's annotations.
    Replaced,
    /// A user has evicted the app from this cluster, has deleted its binding, or lets it leave the fleet.
    Dismissed(Cluster),
    /// The eviction or the leave has ended, and the cluster still has its binding.
    Stays(Cluster),
    /// A request to this server has hit a fault.
    Trouble(&'static str),
    /// The cluster has started or stopped to keep an unknown version. Meanwhile, it gets nothing.
    Kept(Cluster, bool),
    /// The wall clock has jumped forward by this much.
    Jumped(Duration),
    /// A cluster has failed, or has recovered.
    Failure(Cluster, Option<Failure>),
    HubDied,
    /// The hub's flags have started or stopped to exclude the app's hooks. Meanwhile, no version can be delivered.
    HooksExcluded(bool),
    /// The cluster's API server was restored from a backup.
    MemberRestored(Cluster),
    /// A user has told the hub that another cluster has this name now.
    NameTaken(Cluster),
    /// The hub's API server was restored under a hub process that goes on.
    RestoredUnnoticed,
    /// The hub's objects were restored one by one, without their statuses.
    Rebuilt,
    Assigned(Assigned),
    /// A binding has had this version, but a restore has made the hub forget that.
    Forgotten(Cluster, Version),
    /// The run with this UID has given a binding other snapshots with the same image and overrides.
    Renumbered {
        cluster: Cluster,
        run: String,
    },
    /// A renumbered binding has got other content that a [`Version`] doesn't show, such as a new Secret.
    Altered(Cluster),
    /// Other clusters have started or stopped to do the work of this one.
    FailedOver(Cluster, bool),
    /// The policy no longer selects this cluster.
    Deselected(Cluster),
    Reselected(Cluster),
    /// The binding of this cluster is deleted.
    Unbound(Cluster),
    /// The app has changed on a cluster.
    Deployed {
        cluster: Cluster,
        version: Version,
        is_ready: bool,
    },
    /// The workload on a cluster has got an earlier image.
    WentBack {
        cluster: Cluster,
        from: u64,
        to: u64,
    },
    Run(Run),
    Sample(Sample),
}

/// A binding has got another version.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Assigned {
    pub cluster: Cluster,
    pub version: Version,
    /// The binding's version until then.
    pub before: Option<Version>,
    /// Whether the binding reported that version as available.
    pub was_available: bool,
    /// Whether the hub has the snapshot of that version. A rebuilt one may not.
    pub is_reversible: bool,
    /// The cluster for which a move has added the binding.
    pub replaces: Option<Cluster>,
    pub by: Assigner,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Assigner {
    /// The run with this UID.
    Run(String),
    /// A move has added the binding, or lets it follow its replacement.
    Move,
    /// A user has restored the binding.
    Backup,
    /// The binding had no version, and gets the one that its cluster runs.
    Adoption,
    Other,
}

/// The state of an update run.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Run {
    pub uid: String,
    pub name: String,
    pub origin: Origin,
    /// The clusters that the run has not skipped. Empty until it is initialized.
    pub clusters: BTreeMap<Cluster, Turn>,
    /// The clusters that it has put into another stage than theirs, or has skipped or omitted without a cause.
    pub misplaced: Vec<Cluster>,
    /// The version with the latest overrides that any cluster gets.
    pub version: Option<Version>,
    /// The stages that it has finished.
    pub passed: Vec<usize>,
    pub phase: Phase,
    /// Whether it reports that it is stuck, which a rollback can be, too.
    pub is_stuck: bool,
    /// Whether a user has stopped it.
    pub is_stopped: bool,
    /// Whether its own snapshots have an override, an envelope or a hook that can't work.
    pub is_flawed: bool,
    /// Whether a user has approved that it skips its waiting times and approvals.
    pub is_hurried: bool,
    pub is_told_to_abort: bool,
    /// Whether it says that a user or a revert has ended it.
    pub is_aborted: bool,
    pub names_index: bool,
    /// Whether the run's conditions say that a check has failed.
    pub blames_check: bool,
}

/// A cluster's part in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Turn {
    pub stage: usize,
    pub version: Version,
}

impl Run {
    pub(crate) fn is_going_back(&self) -> bool {
        self.phase == Phase::RollingBack || self.origin.goes_back() && !self.phase.is_over()
    }

    pub(crate) fn in_stage(&self, stage: usize) -> impl Iterator<Item = Cluster> {
        let all = self
            .clusters
            .iter()
            .filter(move |(_, it)| it.stage == stage);
        all.map(|(cluster, _)| *cluster)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    NewVersion,
    CatchUp,
    /// An automatic run that says that its version has succeeded before.
    Return,
    User,
    Retry,
    Rollback,
}

impl Origin {
    pub(crate) const fn goes_back(self) -> bool {
        matches!(self, Self::Return | Self::Rollback)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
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
    pub(crate) const fn is_over(self) -> bool {
        !matches!(
            self,
            Self::Created | Self::Active | Self::Stuck | Self::RollingBack
        )
    }
}

/// What Prometheus has answered about one cluster.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Sample {
    pub check: &'static str,
    pub stage: usize,
    pub cluster: Cluster,
    /// What really ran there.
    pub version: Option<Version>,
    pub verdict: Verdict,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Good,
    Bad,
    NoData,
    Error,
}

/// The entries about one app, in the order in which the servers handled them.
#[derive(Clone, Copy)]
pub(crate) struct Past<'a>(pub &'a [Entry]);

impl<'a> Past<'a> {
    pub(crate) fn all(self) -> std::slice::Iter<'a, Entry> {
        self.0.iter()
    }

    pub(crate) fn has(self, event: &Event) -> bool {
        self.all().any(|entry| entry.event == *event)
    }

    pub(crate) fn events_since(self, time: Time) -> impl Iterator<Item = &'a Event> {
        let entries = self.all().filter(move |entry| entry.at >= time);
        entries.map(|entry| &entry.event)
    }

    /// How much the wall clock has skipped since a time. The hub's timers are shorter by that much.
    pub(crate) fn skipped_since(self, time: Time) -> Duration {
        let skipped = |event: &Event| match event {
            Event::Jumped(by) => *by,
            _ => Duration::ZERO,
        };
        self.events_since(time).map(skipped).sum()
    }

    pub(crate) fn runs(self) -> impl DoubleEndedIterator<Item = (Time, &'a Run)> {
        self.all().filter_map(|entry| match &entry.event {
            Event::Run(run) => Some((entry.at, run)),
            _ => None,
        })
    }

    /// The states of one run.
    pub(crate) fn run(self, uid: &str) -> impl DoubleEndedIterator<Item = (Time, &'a Run)> {
        self.runs().filter(move |(_, run)| run.uid == uid)
    }

    pub(crate) fn created(self, run: &Run) -> Time {
        self.run(&run.uid).next().map_or(Time::MAX, |(at, _)| at)
    }

    /// The run that was created last, in its current state.
    pub(crate) fn last_run(self) -> Option<&'a Run> {
        let runs = self.runs().map(|(_, run)| run);
        runs.max_by_key(|run| self.created(run))
    }

    pub(crate) fn assignments(self) -> impl DoubleEndedIterator<Item = (Time, &'a Assigned)> {
        self.all().filter_map(|entry| match &entry.event {
            Event::Assigned(assigned) => Some((entry.at, assigned)),
            _ => None,
        })
    }

    pub(crate) fn changes_by(
        self,
        run: &Run,
    ) -> impl DoubleEndedIterator<Item = (Time, &'a Assigned)> {
        let all = self.assignments();
        all.filter(|(_, it)| matches!(&it.by, Assigner::Run(uid) if *uid == run.uid))
    }

    pub(crate) fn publications(self) -> impl DoubleEndedIterator<Item = (Time, u64)> {
        self.all().filter_map(|entry| match entry.event {
            Event::Published(image) => Some((entry.at, image)),
            _ => None,
        })
    }

    pub(crate) fn samples(self) -> impl DoubleEndedIterator<Item = (&'a Entry, &'a Sample)> {
        self.all().filter_map(|entry| match &entry.event {
            Event::Sample(sample) => Some((entry, sample)),
            _ => None,
        })
    }

    pub(crate) fn was_ready(self, cluster: Cluster, version: Version) -> bool {
        self.has(&Event::Deployed {
            cluster,
            version,
            is_ready: true,
        })
    }

    /// The failures that a cluster has had since a time.
    pub(crate) fn failures(self, cluster: Cluster, since: Time) -> Vec<Option<Failure>> {
        let mut all = self.values_since(since, |event| match event {
            Event::Failure(of, how) if *of == cluster => Some(*how),
            _ => None,
        });
        let mut earlier = self.all().filter(|it| it.at < since);
        if !earlier.any(|it| matches!(it.event, Event::Failure(of, _) if of == cluster)) {
            all.push(None);
        }
        all
    }

    /// The values that something has had since a time, latest first. `read` says which events change it.
    pub(crate) fn values_since<T>(
        self,
        since: Time,
        read: impl Fn(&'a Event) -> Option<T>,
    ) -> Vec<T> {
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
