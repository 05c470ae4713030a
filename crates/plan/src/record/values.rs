//! The types in a binding's record, and their stored forms.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::json;
use windlass_api::binding::BindingState;
use windlass_api::division::Shares;
use windlass_api::moves::{MoveReason, Replacement};
use windlass_api::overrides::ResourceOverrideSnapshotSpec;
use windlass_api::run::ClusterVersion;
use windlass_api::{Time, labels};
use windlass_status::assignment::Assignment;
use windlass_status::digest::Digest;

use crate::effect::Effect;

/// Stands for an effect or a version that doesn't exist.
const NONE: &str = "none";

/// A type that an annotation can store.
pub trait AnnotationValue: Sized {
    /// None if the text can't be read, and it is safe to ignore it.
    fn parse(text: &str) -> Option<Self>;
    fn text(&self) -> String;
}

macro_rules! stored_as_json {
    ($($type:ty),*) => {$(
        impl AnnotationValue for $type {
            fn parse(text: &str) -> Option<Self> {
                serde_json::from_str(text).ok()
            }

            fn text(&self) -> String {
                json!(self).to_string()
            }
        }
    )*};
}
stored_as_json!(
    Choice,
    ClusterVersion,
    PinnedLabels,
    Replacement,
    ReportingCluster,
    InheritedStage,
    Vec<CopiedOverride>
);

impl AnnotationValue for String {
    fn parse(text: &str) -> Option<Self> {
        Some(text.to_owned())
    }

    fn text(&self) -> String {
        self.clone()
    }
}

/// That something has happened counts even if its time can't be read.
impl AnnotationValue for Timestamp {
    fn parse(text: &str) -> Option<Self> {
        Some(text.parse().unwrap_or_default())
    }

    fn text(&self) -> String {
        format!("{self:.0}")
    }
}

impl AnnotationValue for MoveReason {
    fn parse(text: &str) -> Option<Self> {
        Self::parse(text)
    }

    fn text(&self) -> String {
        self.to_string()
    }
}

impl AnnotationValue for BindingState {
    fn parse(text: &str) -> Option<Self> {
        serde_json::from_value(text.into()).ok()
    }

    fn text(&self) -> String {
        self.as_str().to_owned()
    }
}

impl AnnotationValue for Effect {
    fn parse(text: &str) -> Option<Self> {
        match text {
            NONE => Some(Self::Nothing),
            digest => digest.parse().ok().map(Self::Something),
        }
    }

    fn text(&self) -> String {
        match self {
            Self::Nothing => NONE.to_owned(),
            Self::Something(digest) => digest.to_string(),
        }
    }
}

/// A resource snapshot's name, and the start of its hash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotHash {
    pub(super) name: String,
    prefix: String,
}

impl SnapshotHash {
    const DIGITS: usize = 16;

    pub(crate) fn new(name: &str, hash: &str) -> Option<Self> {
        Some(Self {
            name: name.to_owned(),
            prefix: hash.get(..Self::DIGITS)?.to_owned(),
        })
    }

    #[must_use]
    pub fn matches(&self, hash: &str) -> bool {
        hash.starts_with(&self.prefix)
    }
}

impl AnnotationValue for SnapshotHash {
    fn parse(text: &str) -> Option<Self> {
        let (name, hash) = text.split_once('/')?;
        Self::new(name, hash)
    }

    fn text(&self) -> String {
        format!("{}/{}", self.name, self.prefix)
    }
}

/// Short digests of the content of versions, the most recently used first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ContentHistory(Vec<String>);

impl ContentHistory {
    const CAPACITY: usize = 16;
    const DIGITS: usize = 16;

    fn entry(content: Digest) -> String {
        content.short(Self::DIGITS)
    }

    pub(crate) fn contains(&self, content: Digest) -> bool {
        self.0.contains(&Self::entry(content))
    }

    pub(crate) fn is_last(&self, content: Digest) -> bool {
        self.0.first() == Some(&Self::entry(content))
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn add(&mut self, content: Digest) {
        let entry = Self::entry(content);
        self.0.retain(|it| *it != entry);
        self.0.insert(0, entry);
        self.0.truncate(Self::CAPACITY);
    }
}

impl AnnotationValue for ContentHistory {
    fn parse(text: &str) -> Option<Self> {
        Some(Self(
            text.split_terminator(',').map(str::to_owned).collect(),
        ))
    }

    fn text(&self) -> String {
        self.0.join(",")
    }
}

/// A cluster that has taken its name from another one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReportingCluster {
    /// The annotation of its MemberCluster. That is by another clock, so only equality counts.
    pub cluster_since: String,
    /// When the hub discarded the other cluster's reports; none if the binding never had any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reset_at: Option<Time>,
}

/// Why a cluster was chosen. Unlike a policy snapshot, this survives every restore that brings the binding back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Choice {
    /// The policy snapshot that `hash` is about. KubeFleet's hub may have given the binding another one since.
    pub(crate) snapshot: String,
    pub(crate) hash: String,
    /// With PickN, the UID of the placement that first chose the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) placement: Option<String>,
    /// With PickN, how many clusters it asked for at that time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) number: Option<usize>,
    /// It is one of too many copies that all stay.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) surplus: bool,
}

/// Whether a cluster had taints when it was evicted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EvictionTaintState {
    Tainted,
    Untainted,
}

impl AnnotationValue for EvictionTaintState {
    fn parse(text: &str) -> Option<Self> {
        Some(match text {
            "Untainted" => Self::Untainted,
            _ => Self::Tainted,
        })
    }

    fn text(&self) -> String {
        match self {
            Self::Tainted => "Tainted",
            Self::Untainted => "Untainted",
        }
        .to_owned()
    }
}

/// The only delete strategy that needs a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AbandonMarker;

impl AnnotationValue for AbandonMarker {
    fn parse(text: &str) -> Option<Self> {
        (text == labels::ABANDON).then_some(Self)
    }

    fn text(&self) -> String {
        labels::ABANDON.to_owned()
    }
}

/// That the workloads of a binding's version have checksums.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChecksumMarker;

impl AnnotationValue for ChecksumMarker {
    fn parse(text: &str) -> Option<Self> {
        (text == "true").then_some(Self)
    }

    fn text(&self) -> String {
        "true".to_owned()
    }
}

/// That a rollback has given a binding its version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RollbackMarker;

impl AnnotationValue for RollbackMarker {
    fn parse(text: &str) -> Option<Self> {
        (text == "true").then_some(Self)
    }

    fn text(&self) -> String {
        "true".to_owned()
    }
}

/// A cluster's part in the bake time of a version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BakeRecord {
    pub role: BakeRole,
    /// Short digest of the resources, the overrides and the apply strategy. It is the same for all clusters.
    pub version: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BakeRole {
    /// It is in the first batch.
    Canary,
    /// The same, but it was not available before. Nothing waits for it to become available.
    Repair,
    /// It got the version after the wait.
    Follower,
}

impl BakeRole {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Canary => "Canary",
            Self::Repair => "Repair",
            Self::Follower => "Follower",
        }
    }
}

impl AnnotationValue for BakeRecord {
    fn parse(text: &str) -> Option<Self> {
        let (role, version) = text.split_once('/')?;
        let roles = [BakeRole::Canary, BakeRole::Repair, BakeRole::Follower];
        Some(Self {
            role: roles.into_iter().find(|it| it.as_str() == role)?,
            version: version.to_owned(),
        })
    }

    fn text(&self) -> String {
        format!("{}/{}", self.role.as_str(), self.version)
    }
}

/// What the hub expects on a cluster that gets a version without its turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Provisional {
    /// No copy of the app.
    Install,
    /// That very version.
    Recover,
}

impl AnnotationValue for Provisional {
    fn parse(text: &str) -> Option<Self> {
        Some(match text {
            "Recover" => Self::Recover,
            _ => Self::Install,
        })
    }

    fn text(&self) -> String {
        match self {
            Self::Install => "Install".to_owned(),
            Self::Recover => "Recover".to_owned(),
        }
    }
}

/// A binding's shares. Unreadable ones can't be ignored, because the cluster would then run the total.
pub type ParsedShares = Result<Shares, UnreadableShares>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnreadableShares {
    pub text: String,
    pub why: String,
}

impl AnnotationValue for ParsedShares {
    fn parse(text: &str) -> Option<Self> {
        Some(
            serde_json::from_str(text).map_err(|error| UnreadableShares {
                text: text.to_owned(),
                why: error.to_string(),
            }),
        )
    }

    fn text(&self) -> String {
        match self {
            Ok(shares) => serde_json::to_string(shares).unwrap_or_default(),
            Err(unreadable) => unreadable.text.clone(),
        }
    }
}

/// The labels of a cluster.
pub(crate) type Labels = BTreeMap<String, String>;

/// The labels that the overrides of a version see.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct PinnedLabels {
    /// Identifies the snapshots that the binding named. If another tool changes them, that is a rollout, too, and these
    /// labels no longer count.
    version: String,
    pub labels: Labels,
    /// The labels before the last run, for its rollback.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<Labels>,
}

impl PinnedLabels {
    /// None if nothing can depend on the labels.
    #[must_use]
    pub fn new(version: Assignment<'_>, labels: Labels, before: Option<Labels>) -> Option<Self> {
        let is_needed = version.overrides.keys().next().is_some() || before.is_some();
        is_needed.then(|| Self::for_version(version, labels, before))
    }

    pub(crate) fn for_version(
        version: Assignment<'_>,
        labels: Labels,
        before: Option<Labels>,
    ) -> Self {
        Self {
            version: Self::version_key(version),
            labels,
            before,
        }
    }

    #[must_use]
    pub(crate) fn is_for_version(&self, version: Assignment<'_>) -> bool {
        self.version == Self::version_key(version)
    }

    fn version_key(version: Assignment<'_>) -> String {
        let overrides = Vec::from_iter(version.overrides.keys().map(|key| key.to_string()));
        Digest::of_json(&json!([version.snapshot, overrides])).short(8)
    }
}

/// The cluster whose place in update runs a replacement has taken.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct InheritedStage {
    pub cluster: String,
    /// Its labels at the failover. They count after it has left the fleet.
    pub labels: Labels,
}

/// A copy of a ResourceOverride snapshot.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
pub struct CopiedOverride {
    pub namespace: String,
    pub name: String,
    pub spec: ResourceOverrideSnapshotSpec,
    /// The number of the snapshot's rules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rules: Option<String>,
}
