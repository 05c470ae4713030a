//! Placement classes (`placement.windlass.dev/v1alpha1`, a Windlass extension): the gates of a rollout.
//!
//! A placement names a [`PlacementClass`] in the annotation [`keys::CLASS`]. For each check of the class, an update run
//! gets a [`MetricCheck`](crate::scoped::MetricCheck) per stage, in which the hub records its measurements.

mod check;
mod failover;
mod metric_check;
mod replicas;
pub(crate) mod status;

use kube_core::{Resource, ResourceExt};
use kube_derive::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use self::check::{Check, OnNoData, OnWarnings, Prometheus};
pub use self::failover::{Failover, OnReturn};
pub(crate) use self::metric_check::ClusterMetricCheck;
pub use self::metric_check::{
    CheckLimits, CheckPhase, Measurement, MetricCheckSpec, MetricCheckStatus, Outcome,
};
pub use self::replicas::{ReplicaRule, Replicas};
use self::status::ClassStatus;
use crate::addon::SecretReference;
use crate::registry::keys;
use crate::run::{DURATION_PATTERN, FailureThreshold};
use crate::words::words;
use crate::{LabelSelector, schema};

/// API group of classes and metric checks.
pub const GROUP: &str = "placement.windlass.dev";
/// The only API version of these kinds.
pub const VERSION: &str = "v1alpha1";

/// The name of the class that a placement or an Addon names.
#[must_use]
pub fn class_of<K: Resource>(object: &K) -> Option<&str> {
    let name = object.annotations().get(keys::CLASS)?.trim();
    (!name.is_empty()).then_some(name)
}

/// The names in the annotation [`keys::DEPENDS_ON`]. Commas and white space separate them.
pub fn dependencies_of<K: Resource>(object: &K) -> impl Iterator<Item = &str> {
    let text = object.annotations().get(keys::DEPENDS_ON);
    let names = text.map_or("", String::as_str);
    let names = names.split(|letter: char| letter == ',' || letter.is_whitespace());
    names.filter(|name| !name.is_empty())
}

/// PlacementClass defines how the placements that name it roll out: automatic update runs, metric checks, windows,
/// health rules, notifications, failover and the division of replicas. A placement names it in the annotation
/// `windlass.dev/class`.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "placement.windlass.dev",
    version = "v1alpha1",
    kind = "PlacementClass",
    plural = "placementclasses",
    shortname = "pclass",
    status = "ClassStatus",
    category = "windlass",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core"),
    printcolumn(
        name = "Strategy",
        type_ = "string",
        json_path = ".spec.autoRun.strategyName"
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    printcolumn(
        name = "Valid",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Valid")].status"#
    ),
    printcolumn(
        name = "Message",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Valid")].message"#
    )
)]
#[serde(rename_all = "camelCase")]
pub struct ClassSpec {
    /// Namespaces whose ResourcePlacements may use the class. A name that ends with `*` is a prefix. If unset, all
    /// may use it; if empty, none. ClusterResourcePlacements may use every class.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 1000),
        inner(length(min = 1, max = 64), regex(pattern = r"^[-a-z0-9]*\*?$"))
    )]
    pub allowed_namespaces: Option<Vec<String>>,
    /// Starts an update run for each new version of a placement, whatever the type of its strategy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub auto_run: Option<AutoRun>,
    /// Prometheus queries that must pass before an update run changes further clusters. They hold a rolling update,
    /// which can't measure them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 20))]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub checks: Vec<Check>,
    /// Times at which the update of a cluster may or may not start. If Allow windows apply to a cluster, one of them
    /// must be active. An active Deny window wins. Repairs, and rollbacks to what has run, are never limited.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub windows: Vec<Window>,
    /// Rules that decide whether placed objects are available. They replace the built-in rules for their kinds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub health_rules: Vec<HealthRule>,
    /// Webhooks that receive events about rollouts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 10))]
    pub notifications: Vec<Notification>,
    /// Moves placements away from unhealthy clusters. If unset, nothing moves.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failover: Option<Failover>,
    /// Divides the replicas of annotated workloads among the selected clusters. If unset, each cluster runs all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<Replicas>,
}

/// The settings of automatic update runs.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    {"rule": "!has(self.settleTime) || duration(self.settleTime) <= duration('24h')", "message": "settleTime must be at most 24h"},
    {"rule": "!has(self.failureThreshold) || type(self.failureThreshold.maxFailures) != int || self.failureThreshold.maxFailures >= 0",
     "message": "maxFailures must not be negative"}]))]
pub struct AutoRun {
    /// Name of a ClusterStagedUpdateStrategy. If there is none of that name, a ResourcePlacement uses the
    /// StagedUpdateStrategy in its namespace.
    #[schemars(length(min = 1, max = 253))]
    pub strategy_name: String,
    /// How many clusters of a run may fail, and whether a run that fails rolls back. It also applies to the runs that
    /// users create. If unset, an automatic run goes back when a check fails or a cluster reports a failure of its
    /// version, and waits for a cluster that is only slow.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure_threshold: Option<FailureThreshold>,
    /// What a new version does to a run that has already changed a cluster. Defaults to Finish.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_new_version: Option<OnNewVersion>,
    /// How long a version must stay unchanged before its run starts. At most 24h. Defaults to 2s.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32), extend("pattern" = DURATION_PATTERN))]
    pub settle_time: Option<String>,
}

/// What a new version does to an automatic run that has already changed a cluster.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema)]
pub enum OnNewVersion {
    /// The run finishes, and then the newest version gets its run.
    #[default]
    Finish,
    /// The run starts no more clusters, and the run of the new version takes over.
    Replace,
}

/// The beginning of a date or a time in ISO 8601.
const DATE_PATTERN: &str = "^[-+]?[0-9]{4,6}-?(0[1-9]|1[0-2])-?(0[1-9]|[12][0-9]|3[01])";
/// The name of a time zone, or a variable.
const ZONE_PATTERN: &str =
    r"^([A-Za-z][-+_/A-Za-z0-9]*|\$\{MEMBER-CLUSTER-LABEL-KEY-[-_./A-Za-z0-9]+\})$";

/// A period that either repeats (`from` and `duration`) or occurs once (`start` and `end`).
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    {"rule": "has(self.start) || has(self.end) ? !has(self.from) && !has(self.duration) && !has(self.days) : has(self.from) && has(self.duration)",
     "message": "set either from and duration (and days), or start and end"},
    {"rule": "!has(self.duration) || duration(self.duration) >= duration('1s') && duration(self.duration) <= duration('168h')",
     "message": "duration must be from 1s to 168h"}]))]
pub struct Window {
    /// Whether updates may start during the window.
    pub kind: WindowKind,
    /// Days on which the window begins. Defaults to every day.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 7))]
    pub days: Option<Vec<Day>>,
    /// Time of day at which the window begins, such as `09:00`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = r"^([01]?[0-9]|2[0-3]):[0-5][0-9](:[0-5][0-9])?$"))]
    pub from: Option<String>,
    /// Length of the window, such as `8h`. At most 168h.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32), extend("pattern" = DURATION_PATTERN))]
    pub duration: Option<String>,
    /// When the window begins, such as `2027-12-20T00:00:00Z`. A time without an offset, or a date, is in `timeZone`.
    /// If unset, the window has begun.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), extend("pattern" = DATE_PATTERN))]
    pub start: Option<String>,
    /// When the window ends, in the form of `start`. A date means the beginning of that day. If unset, it never ends.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), extend("pattern" = DATE_PATTERN))]
    pub end: Option<String>,
    /// Name of an IANA time zone, such as `Europe/London`. With `${MEMBER-CLUSTER-LABEL-KEY-key}`, each cluster's label
    /// names it, with a dot for each slash: `Europe.London`. Defaults to UTC.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 350), extend("pattern" = ZONE_PATTERN))]
    pub time_zone: Option<String>,
    /// Names of the stages whose clusters the window applies to. The run's strategy must have all of them. Defaults to
    /// all stages.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 31), inner(length(min = 1, max = 63)))]
    pub stages: Option<Vec<String>>,
    /// Labels of the MemberClusters that the window applies to. Defaults to all clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::LabelSelector>")]
    pub cluster_selector: Option<LabelSelector>,
}

/// Whether updates may start during a window.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum WindowKind {
    /// Updates start only during Allow windows.
    Allow,
    /// No update starts during the window.
    Deny,
}

/// A day of the week.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum Day {
    /// Monday.
    Mon,
    /// Tuesday.
    Tue,
    /// Wednesday.
    Wed,
    /// Thursday.
    Thu,
    /// Friday.
    Fri,
    /// Saturday.
    Sat,
    /// Sunday.
    Sun,
}

/// CEL expressions for the health of one kind, as in Flux's `healthCheckExprs`. The object's top-level fields are the
/// variables. The first true one of `inProgress`, `failed` and `current` decides. If none is true, the object is not
/// available yet.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HealthRule {
    /// API group of the objects. Defaults to the group of `apiVersion`, or else to the core group.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253), regex(pattern = r"^[^/]*$"))]
    pub group: Option<String>,
    /// An alternative to `group`, for rules that are written for Flux. The version is ignored.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 317))]
    pub api_version: Option<String>,
    /// Kind of the objects. If unset, the rule applies to the kinds of the group that have no rule of their own.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub kind: Option<String>,
    /// True if the object is not available yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 2048))]
    pub in_progress: Option<String>,
    /// True if the object has failed. An update run gives it `unavailableAfter` to recover, unless `failedIsFinal` is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 2048))]
    pub failed: Option<String>,
    /// True if the object is available.
    #[schemars(length(min = 1, max = 2048))]
    pub current: String,
    /// Says that an object never recovers once `failed` is true, so that an update run counts it after 5s.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub failed_is_final: bool,
    /// Evaluates the expressions although `status.observedGeneration` lags. Set it only for a controller that doesn't
    /// update that field. The status of the previous version then counts 10s after a change.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ignore_observed_generation: bool,
}

/// A webhook, and the events that it receives.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Notification {
    /// Events to send. Defaults to all.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 16))]
    pub events: Option<Vec<NotificationEvent>>,
    /// Format of the request's body. Defaults to CloudEvents.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub format: Option<NotificationFormat>,
    /// Channel of a message in the format Slack. Slack's API needs one. Defaults to the Secret's `channel`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 255))]
    pub channel: Option<String>,
    /// Secret in the hub's namespace with the webhook's `url`. It can also have `bearerToken` and `headers`. With a
    /// `signingKey`, the hub signs each request.
    pub secret_ref: SecretReference,
}

/// An event that a webhook can receive.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum NotificationEvent {
    /// An update run has started.
    RunStarted,
    /// An update run waits for an approval.
    ApprovalNeeded,
    /// A metric check has failed.
    CheckFailed,
    /// An update run takes longer than expected.
    RunStuck,
    /// An update run has started to roll back.
    RollbackStarted,
    /// The clusters of an update run have their previous versions again.
    RolledBack,
    /// An update run has failed.
    RunFailed,
    /// An update run has succeeded.
    RunSucceeded,
    /// A problem on a cluster, in the class or in a dependency blocks a rollout of either strategy.
    RolloutBlocked,
    /// A placement has started to move from one cluster to another.
    MoveStarted,
    /// A move has ended.
    MoveFinished,
    /// A move was cancelled, because it is no longer needed.
    MoveCancelled,
    /// A failover or a rebalance is needed, but can't continue.
    MoveBlocked,
}

/// Format of a notification.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema)]
pub enum NotificationFormat {
    /// A CloudEvent in JSON.
    #[default]
    CloudEvents,
    /// Text for a Slack-compatible incoming webhook, or for Slack's `chat.postMessage`.
    Slack,
    /// An Adaptive Card for a workflow of Microsoft Teams.
    Teams,
    /// Text for a webhook of Discord.
    Discord,
}

words! {
    /// Condition types of a placement that has a class or dependencies.
    GateCondition {
        /// The class exists, is valid, and may be used.
        ClassReady = "ClassReady",
        /// The latest version has its update run, or needs none.
        AutoRun = "AutoRun",
        /// Present, and False, only while clusters wait for a window.
        WindowOpen = "WindowOpen",
        /// No cluster waits for a dependency.
        DependenciesReady = "DependenciesReady",
        /// Present, and False, only while a part of the class can't apply to the placement.
        ClassApplied = "ClassApplied",
    }
}

words! {
    /// Reasons of a [`GateCondition`].
    GateReason {
        /// The class applies.
        ClassValid = "ClassValid",
        /// The class does not exist.
        ClassNotFound = "ClassNotFound",
        /// The class has a mistake.
        ClassInvalid = "ClassInvalid",
        /// The class does not allow the placement's namespace.
        ClassNotAllowed = "ClassNotAllowed",
        /// The hub can't read classes or what they need.
        ClassUnreadable = "ClassUnreadable",
        /// The class was removed while the rollout waited for it.
        ClassRemoved = "ClassRemoved",
        /// The class has checks, but no update run would measure them.
        ChecksNeedRuns = "ChecksNeedRuns",
        /// No update run is needed.
        UpToDate = "UpToDate",
        /// An update run is in progress, or starts in a moment.
        RunInProgress = "RunInProgress",
        /// The update run that is needed can't start.
        RunNotStarted = "RunNotStarted",
        /// The latest version has failed or was rolled back, or its run was deleted.
        VersionNotRolledOut = "VersionNotRolledOut",
        /// The windows of the class allow no update now.
        WindowClosed = "WindowClosed",
        /// All dependencies exist, and no cluster waits for one.
        DependenciesMet = "DependenciesMet",
        /// A cluster waits until a dependency is ready there.
        DependencyNotReady = "DependencyNotReady",
        /// A dependency does not exist.
        DependencyNotFound = "DependencyNotFound",
        /// A dependency has an invalid name, or is in another namespace.
        DependencyNotAllowed = "DependencyNotAllowed",
        /// The placement depends on itself.
        DependencyCycle = "DependencyCycle",
        /// A cluster waits for a newer version of a dependency, and that version has failed.
        DependencyFailed = "DependencyFailed",
        /// A user has paused the placement.
        Paused = "Paused",
        /// A cluster that the rollout would change is paused, or its labels no longer match.
        ClusterPaused = "ClusterPaused",
    }
}
