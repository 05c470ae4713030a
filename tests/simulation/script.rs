//! A script says what a simulation does: the set-up, and then the steps. It is plain data.
//!
//! | module | what it does |
//! |---|---|
//! | `text` | writes and reads its text form |
//! | `synced` | has the words for the app that a GitOps tool syncs |
//! | `draw` | turns a seed into a script |
//! | `shrink` | makes a failing script shorter |
//!
//! A step that is not possible, such as one for a cluster that doesn't exist, does nothing. So every part of a script
//! is a script, too. In the scripts of the folder `scripts`, every step must be possible.

pub(crate) mod draw;
pub(crate) mod shrink;
pub(crate) mod synced;
pub(crate) mod text;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use self::synced::{GitAct, SyncedApp};
use crate::fleet::Delivery;
use crate::oracle::verdicts::Situation;

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Script {
    /// What must occur while it is played. Otherwise it no longer tests what it was written for.
    pub reaches: BTreeSet<Situation>,
    pub fleet: Setting,
    pub members: Vec<Member>,
    pub apps: BTreeMap<Name, App>,
    pub synced: Option<SyncedApp>,
    pub steps: Vec<Step>,
}

impl Script {
    /// Whether it has apps besides those with shared objects, which come to rest in their own way.
    pub(crate) fn has_apps(&self) -> bool {
        !self.apps.is_empty() || self.synced.is_some()
    }
}

/// What concerns the whole fleet.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Setting {
    /// Decides the delays and the faults of requests, and small choices of users.
    pub dice: u64,
    /// One in this many requests hits a fault. 0 means none.
    pub faults: u64,
    /// Users approve a stage after this many seconds.
    pub approval: u64,
    pub with: BTreeSet<Trait>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Trait {
    /// Two hubs, which elect a leader. So does an agent with two replicas. Leases make a simulation much slower.
    Elections,
    /// Agents are killed and cut off at random.
    AgentFaults,
    /// The wall clock may jump, or skip hours. Windows and checks can't be judged then.
    LooseClock,
    /// There are apps with several placements, which users rearrange.
    Sharing,
    /// Users apply their manifests in a random order, with pauses in between.
    AnyOrder,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Member {
    pub delivery: Delivery,
    /// Its stage in update runs. 0 is the canary.
    pub stage: usize,
    /// The most replicas of a divided app that it may get. With 0, no rule of the class matches it.
    pub max: Option<u64>,
}

/// The apps that have one placement each, with any features.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Name {
    Db,
    Web,
}

impl Name {
    pub(crate) const ALL: [Self; 2] = [Self::Db, Self::Web];

    /// The name of the app's namespace, placement, class and strategy.
    pub(crate) const fn text(self) -> &'static str {
        match self {
            Self::Db => "db",
            Self::Web => "web",
        }
    }

    pub(crate) fn of(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.text() == text)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct App {
    pub with: BTreeSet<Feature>,
    /// The N of PickN, which prefers low numbers. Without it, the type is PickAll.
    pub pick: Option<usize>,
    /// At first, the policy selects no cluster of a later stage than this one.
    pub last_stage: Option<usize>,
    /// Turns failover on.
    pub on_return: Option<OnReturn>,
    /// Gives automatic runs a failure threshold.
    pub on_exceeded: Option<OnExceeded>,
    /// The total of replicas to divide.
    pub divide: Option<u64>,
    /// How many passes a check needs after the first one.
    pub more_passes: u64,
    pub max_failures: u64,
    pub initial_delay: u64,
}

impl App {
    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.with.contains(&feature)
    }

    /// Whether update runs roll it out.
    pub(crate) fn is_staged(&self) -> bool {
        self.has(Feature::ManualRuns) || self.has(Feature::AutoRuns)
    }

    pub(crate) fn has_checks(&self) -> bool {
        self.has(Feature::ClusterCheck) || self.has(Feature::StageCheck)
    }

    pub(crate) fn has_windows(&self) -> bool {
        self.has(Feature::AllowWindows) || self.has(Feature::DenyWindows)
    }

    /// Whether the app has a custom resource, with a health rule.
    pub(crate) fn has_gadget(&self) -> bool {
        self.has(Feature::SlowOperator) || self.has(Feature::DoubtingOperator)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Feature {
    /// A ResourcePlacement.
    Namespaced,
    /// PickFixed, of the clusters that PickN or PickAll would choose.
    Fixed,
    /// The policy excludes the canaries.
    NoCanary,
    ManualRuns,
    AutoRuns,
    /// Its placement names no strategy, so only the class asks for runs.
    NoStrategy,
    /// `onNewVersion: Replace`.
    Replace,
    ApproveBefore,
    ApproveAfter,
    /// The first stage has a waiting time.
    Soak,
    ClusterCheck,
    StageCheck,
    /// The checks name the first stage.
    CheckCanary,
    AllowWindows,
    DenyWindows,
    /// It depends on `db`.
    Dependent,
    Claim,
    /// Its placement declares its data disposable.
    Disposable,
    /// It fails over although it has a claim.
    AllowVolumes,
    Envelope,
    Budget,
    /// `whenToApply: IfNotDrifted`. Nobody edits the members, so no fault may make the hub see drift.
    KeepsDrift,
    /// The operator of its custom resource takes 20 s to notice a change.
    SlowOperator,
    /// That operator reports `Ready: False` for 20 s after a change.
    DoubtingOperator,
    /// An operator makes the Namespace the only owner of its Deployment, ConfigMap and Secret.
    ReplacedOwners,
    /// It already runs on the first cluster, without a placement.
    Running,
    /// Jobs run before and after each change. KubeFleet's agent gets no such app.
    Hooks,
    /// It includes the render of an Addon with variants and a variable. That needs a ClusterResourcePlacement.
    Variants,
    /// It includes envelopes as `windlass place` writes them. Each new image then also changes the placement.
    Listed,
    /// As `Listed`, with the Deployment in an envelope. Each image also changes the source of the Secret, a tool edits
    /// some envelopes at first, and the post hook is a PostSync hook.
    Folder,
    /// A Service selects its Pods.
    Service,
    /// Its Pods use its Secret, and restart when that changes.
    Restarts,
    /// A step places it.
    Late,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum OnReturn {
    Return,
    Stay,
    Both,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum OnExceeded {
    Stop,
    Rollback,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Step {
    App(Name, Act),
    Synced(GitAct),
    /// Members have numbers from 1.
    Member(usize, Incident),
    Fleet(Happening),
    /// The number decides the details, such as which placement is renamed.
    Shared(Rearrangement, u64),
}

/// What a user does with an app.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "verb", rename_all = "kebab-case")]
pub(crate) enum Act {
    Place,
    Remove,
    /// The same, with `delete-data`.
    RemoveWithData,
    /// Declares its data disposable, or takes that back.
    ToggleDisposable,
    Publish {
        quality: Quality,
    },
    /// Applies the image before the current one.
    Revert,
    /// Changes only a Secret.
    Rotate,
    Override {
        kind: Tuning,
        quality: Quality,
    },
    Scale {
        total: u64,
    },
    Weigh {
        member: usize,
        weight: u64,
    },
    /// Lets the policy exclude a cluster. With 0, it excludes none.
    Exclude {
        member: usize,
    },
    /// Lets the policy select the clusters of these stages.
    Select {
        first: usize,
        last: usize,
    },
    /// Changes the N of PickN, or the number of names of PickFixed.
    Pick {
        count: usize,
    },
    DropConfig,
    /// Deletes an object on the hub and then creates it again, as a tool does that prunes first.
    Recreate {
        what: Pruned,
        seconds: u64,
    },
    /// Deletes what `windlass orphans` lists.
    DeleteOrphans,
    /// Creates somebody else's object in the app's namespace.
    Stranger {
        member: usize,
    },
    Class {
        edit: ClassState,
    },
    /// Creates a run for the latest version.
    Run,
    /// Creates a run that names the latest index.
    RunIndex,
    Rollback,
    RollbackNow,
    Pause,
    Resume,
    Abort,
    Retry,
    Skip {
        gate: Gate,
    },
    History,
    /// A GitOps tool replaces the placement, which drops the annotations of others.
    Sync,
    StopRun,
    ResumeRun,
    DeleteRun,
    DeleteBinding {
        member: usize,
    },
    Evict {
        member: usize,
    },
    EvictWithData {
        member: usize,
    },
    Rebalance {
        from: usize,
        to: usize,
    },
    /// Waits until a cluster is ready with the latest version.
    Await {
        member: usize,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Pruned {
    Config,
    Claim,
    Placement,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Gate {
    Windows,
    Dependencies,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Quality {
    Good,
    /// The Pods become ready, but their metrics are bad.
    Bad,
    /// No cluster can pull the image.
    Missing,
    /// The Pods become ready, and crash within the bake time.
    Crashing,
    /// The Pods become ready, but lack the label that the app's Service selects.
    CutOff,
    /// The version comes with an override that fails.
    BadOverride,
    /// The version comes with an invalid envelope.
    BadEnvelope,
    /// The version comes with an object of a kind that no cluster has.
    Refused,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Tuning {
    /// A ResourceOverride for all clusters.
    All,
    /// The same override, but not for canaries.
    Production,
    /// A ClusterResourceOverride.
    Namespace,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ClassState {
    Sound,
    /// It has a Deny window without an end in sight.
    Frozen,
    Deleted,
    /// A time zone has a typo.
    Invalid,
    /// The placement's annotation has a typo.
    Misnamed,
    /// The placement names no class.
    Detached,
}

/// What happens to a member.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "verb", rename_all = "kebab-case")]
pub(crate) enum Incident {
    Fail {
        how: Failure,
        seconds: u64,
    },
    /// Ends its failure early.
    Recover,
    /// Somebody sets `windlass.dev/lost`.
    DeclareLost,
    Cordon,
    /// `windlass drain`, which the user follows only for a moment.
    Drain,
    Uncordon,
    Pause,
    Resume,
    /// It loses the label by which policies choose it.
    Mislabel,
    /// All clusters get their right labels.
    Relabel,
    Leave,
    /// It leaves, and the hub deletes what it has placed there.
    Purge,
    PurgeWithData,
    Join,
    Migrate {
        to: Delivery,
    },
    /// Restores its API server from the last backup.
    Restore,
    /// An empty cluster takes its address and its name, also after it has left.
    Replace,
    /// Prometheus has a fault. Some faults concern only this cluster.
    Metrics {
        fault: MetricFault,
        seconds: u64,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Failure {
    Down,
    Hangs,
    /// Its agent, or else one hub process, is cut off.
    Cut,
    /// No new Pod fits.
    Full,
    /// The Pods die, and no new one fits.
    Pods,
    /// All nodes are gone, but the API server answers.
    Nodes,
    /// The hub gets its tokens from a credential provider from now on, and that fails for a while.
    LockedOut,
    /// The server answers, but a webhook that is down keeps it from accepting writes.
    Refuses,
}

impl Failure {
    pub(crate) const fn is_silent(self) -> bool {
        matches!(
            self,
            Self::Down | Self::Hangs | Self::Cut | Self::LockedOut | Self::Refuses
        )
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum MetricFault {
    Unavailable,
    Refuses,
    Hangs,
    Empty,
    NotANumber,
    /// The values of the cluster are bad, whatever runs there.
    Spike,
    /// The values are right, but the answer has a warning.
    Warns,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "verb", rename_all = "kebab-case")]
pub(crate) enum Happening {
    Wait {
        seconds: u64,
    },
    /// Waits until nothing changes any more, and judges that state.
    Rest,
    /// A hub dies at a write, after this many more.
    Crash {
        writes: u64,
    },
    /// A hub dies in a delivery, right after this write. Unlike a number of writes, that keeps its meaning.
    CrashAfter {
        write: Delivered,
    },
    /// The next such write of a hub or an agent hangs for this long, and is then lost.
    Lose {
        write: LostWrite,
        seconds: u64,
    },
    /// The hubs restart at once.
    Restart,
    /// The hub's API server fails.
    Outage {
        how: Failure,
        seconds: u64,
    },
    Jump {
        seconds: i64,
    },
    /// Hours pass at once. All hubs and agents restart, because their timers don't follow the wall clock.
    Pass {
        hours: i64,
    },
    /// Takes etcd backups of all servers.
    BackUp,
    /// Restores the hub's API server from the last backup. After this long, users apply their manifests.
    Restore {
        seconds: u64,
    },
    /// The same, but nobody stops a hub without leader election.
    RestoreUnnoticed,
    /// Replaces the hub's API server with an empty one, and creates its objects again.
    Rebuild {
        from: Saved,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Delivered {
    /// An AppliedWork's record of what the hub is about to apply.
    Secret,
    Record,
    Workload,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum LostWrite {
    Run,
    Workload,
}

/// What a backup of objects contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Saved {
    /// What the manual lists.
    Manifests,
    /// Also bindings, snapshots, runs and evictions.
    Everything,
}

/// What a user does with apps whose placements share objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Rearrangement {
    ChangeObject,
    AddObject,
    DeleteObject,
    Release,
    BreakStatefulSet,
    RecreateClaim,
    ReplaceObject,
    ToggleOverride,
    DeleteApp,
    RestoreApp,
    Rename,
    Split,
    Merge,
    MoveObject,
    ShareNamespace,
    ChangePolicy,
    MistypePolicy,
    DeletePlacement,
    Orphan,
    Unprotect,
    RelabelCluster,
    Drain,
    ToggleCrd,
    ChangeFlags,
    AddForeignObject,
    MistypeSelectors,
    Narrow,
    Repack,
    Mislabel,
    OverrideData,
    DeleteOperator,
    DeleteWithData,
}
