//! What the hub tells the apply engine about a version, and what the engine reports. In push mode they are passed as
//! they are, and with our agent they travel as JSON, so the names of fields and variants are a storage format.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use windlass_api::placement::{ApplyStrategy, IgnoredDifferences};

use crate::cause::Diagnoses;
use crate::chart_crds::KeptCrd;
use crate::data::DataReport;
use crate::differences::ObjectDiff;
use crate::forward::KeptValue;
use crate::found::{FoundCopy, MayReplace};
use crate::hooks::HookReport;
use crate::hooks::record::RolloutDirection;
use crate::manifest::ManifestId;
use crate::outdated_pods::OutdatedPods;
use crate::parent::Parent;
use crate::replicas::ReplicaReport;
use crate::report::ManifestOutcome;
use crate::revision::{Kept, ReplicaCountsRevision};
use crate::services::Route;

/// How the manifests of a version are applied.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ApplyTerms {
    pub strategy: ApplyStrategy,
    /// The report must contain the objects. Every change of their status is then reported.
    pub mirror: bool,
    /// Fields that are left to the cluster.
    pub ignored: Vec<IgnoredDifferences>,
    /// The counts of divided replicas.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counts: Option<ReplicaCountsRevision>,
    /// Decides which hooks run, and whether an object that the cluster refuses stays with a note. None counts as forward.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub direction: Option<RolloutDirection>,
    /// Objects may be recreated when an immutable field changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allows_recreation: bool,
    /// A takeover may change or remove the values of an existing object.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allows_overwrite: bool,
    /// The objects that belong to the app, and that the version lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub related: Vec<ManifestId>,
    /// For a new copy: the routes that have worked on another cluster, and that the version may cut off.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inherited_routes: Vec<Route>,
    /// The placements whose objects the version takes, because this placement is their new name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub predecessors: Vec<Parent>,
    /// Which copies the version may change that its binding has not placed.
    #[serde(default, skip_serializing_if = "MayReplace::is_anything")]
    pub may_replace: MayReplace,
}

/// The result of one sync: a delivery, or a step of a removal.
#[derive(Debug)]
pub struct Report {
    pub state: State,
    pub findings: Findings,
    /// When to sync again even if nothing changes. After an error, how long the cluster has asked to wait.
    pub retry: Option<Duration>,
}

impl Report {
    /// A report without findings.
    #[must_use]
    pub fn new(state: State, retry: Option<Duration>) -> Self {
        Self {
            state,
            findings: Findings::default(),
            retry,
        }
    }
}

impl From<State> for Report {
    fn from(state: State) -> Self {
        Self::new(state, None)
    }
}

/// How a sync has ended. An agent sends an abridged form of the objects.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum State<Objects = SyncedObjects> {
    /// The engine has applied or compared the objects.
    Delivered(Objects),
    /// The cluster keeps a version that the hub does not know.
    Kept(Kept),
    /// Why nothing was changed, for example because the cluster is not prepared, or another hub manages it.
    Unsupported(String),
    /// The cluster has rejected a request, with this message.
    Rejected(String),
    /// The cluster did not answer, with this message.
    Unreachable(String),
    /// The removal makes progress, and waits for these things.
    Removing(Vec<String>),
    /// The removal is blocked by these things, and a user may have to act.
    Blocked(Vec<String>),
    /// No placed object is left.
    Removed,
    /// The objects belong to another placement of the same name, so they stay.
    OtherPlacement,
}

impl<Objects> State<Objects> {
    /// Converts the objects of a delivery, and keeps any other state.
    pub fn and_then<T>(self, convert: impl FnOnce(Objects) -> State<T>) -> State<T> {
        match self {
            Self::Delivered(objects) => convert(objects),
            Self::Kept(kept) => State::Kept(kept),
            Self::Unsupported(why) => State::Unsupported(why),
            Self::Rejected(why) => State::Rejected(why),
            Self::Unreachable(why) => State::Unreachable(why),
            Self::Removing(waits) => State::Removing(waits),
            Self::Blocked(waits) => State::Blocked(waits),
            Self::Removed => State::Removed,
            Self::OtherPlacement => State::OtherPlacement,
        }
    }

    /// Whether a removal has nothing left to do.
    pub const fn ends_removal(&self) -> bool {
        matches!(self, Self::Removed | Self::OtherPlacement)
    }
}

/// The results for the objects of a version.
#[derive(Debug, Default)]
pub struct SyncedObjects {
    /// One result per manifest, in order.
    pub manifests: Vec<ManifestOutcome>,
    /// Objects that have drifted or differ, in order.
    pub differences: Vec<ObjectDiff>,
    /// Objects that are no longer desired but still exist, with the reason; sorted.
    pub leftovers: Vec<String>,
    /// The leftovers that have existed for a while, or whose deletion the cluster rejects; in order.
    pub stuck: Vec<(ManifestId, String)>,
    /// Why workloads are not available.
    pub diagnoses: Diagnoses,
}

/// What a sync has learned about the cluster, as far as it got.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Findings {
    /// The placement's data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub data: Option<DataReport>,
    /// What the cluster runs, if replicas are divided or a workload is not available.
    #[serde(skip_serializing_if = "is_default")]
    pub replicas: ReplicaReport,
    /// The state of the version's hooks, if it has any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hooks: Option<HookReport>,
    /// Those of [`ApplyTerms::related`] that the cluster lacks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<ManifestId>,
    /// The available workloads that keep Pods of an earlier version.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub outdated_pods: Vec<OutdatedPods>,
    /// The placed objects that the cluster's own Argo CD or Flux tracks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tracked: Vec<ManifestId>,
    /// The CRDs that stay although the chart's have more.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kept_crds: Vec<KeptCrd>,
    /// What stays because it can only go forward.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kept_values: Vec<KeptValue>,
    /// The first custom resource that has no status although its kind has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub without_status: Option<ManifestId>,
    /// The copy because of which the sync has changed nothing ([`ApplyTerms::may_replace`]).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub found: Option<FoundCopy>,
    /// The first request about an object that has failed, although the object doesn't count as failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

fn is_default(replicas: &ReplicaReport) -> bool {
    *replicas == ReplicaReport::default()
}

impl Findings {
    /// Drops what is said about objects that the version lacks. An agent can write anything.
    pub fn retain_placed(&mut self, is_placed: impl Fn(&ManifestId) -> bool) {
        // Every field is named, so that a new one must be considered here.
        let Self {
            data: _,
            replicas: _,
            hooks: _,
            missing: _,
            outdated_pods,
            tracked,
            kept_crds,
            kept_values,
            without_status,
            found: _,
            error: _,
        } = self;
        outdated_pods.retain(|it| is_placed(&it.id));
        tracked.retain(&is_placed);
        kept_crds.retain(|it| is_placed(&it.id));
        kept_values.retain(|it| is_placed(&it.id));
        without_status.take_if(|id| !is_placed(id));
    }
}
