//! What each cluster runs. A binding only refers to a version and its images, which the placement's status has once.

#[cfg(test)]
pub(crate) mod example;
pub mod groups;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde::Serialize;
use windlass_api::Time;
use windlass_api::binding::RunningVersion;
use windlass_api::placement::VersionStatus;
use windlass_api::scoped::Binding;
use windlass_api::version::VersionName;
use windlass_plan::binding_status::workloads::running_of;
use windlass_plan::images::expand_cluster_name;

use crate::table::line;

/// What the clusters of one placement run, by their names.
pub type RunningByCluster = BTreeMap<String, ClusterRunning>;

/// What one cluster runs.
#[derive(Serialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct ClusterRunning {
    #[serde(flatten)]
    pub version: VersionOnCluster,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    pub started: bool,
    /// The earlier versions whose Pods may still run. Oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub earlier: Vec<ReplacedVersion>,
}

#[derive(Serialize, Clone, Debug, PartialEq, Eq)]
pub struct ReplacedVersion {
    #[serde(flatten)]
    pub version: VersionOnCluster,
    /// Whether it had started before it was replaced.
    pub started: bool,
}

#[derive(Clone, Copy)]
pub struct VersionWithState<'a> {
    pub version: &'a VersionOnCluster,
    pub state: PodState,
    pub since: Option<&'a Time>,
}

/// A version with the images that it has on one cluster.
#[derive(Serialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct VersionOnCluster {
    pub index: u64,
    #[serde(flatten)]
    pub name: VersionName,
    /// None if the hub doesn't know them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub images: Option<Vec<String>>,
}

/// The state of a version's Pods on a cluster.
#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PodState {
    Started,
    NotStarted,
    /// It had started. A later version is applied, but these Pods may still run.
    BeingReplaced,
}

impl PodState {
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::Started => "started",
            Self::NotStarted => "not started",
            Self::BeingReplaced => "being replaced",
        }
    }
}

/// The whole name of a version on one line.
pub(crate) fn describe_with_link(name: &VersionName) -> Option<String> {
    let whole = match (name.describe(), &name.link) {
        (Some(words), Some(link)) => format!("{words} ({link})"),
        (words, link) => words.or_else(|| link.clone())?,
    };
    Some(line(&whole))
}

impl VersionOnCluster {
    fn of(versions: &[VersionStatus], cluster: &str, running: &RunningVersion) -> Self {
        let mut sets = versions.iter().flat_map(|it| &it.image_sets);
        let set = sets.find(|it| Some(&it.id) == running.image_set.as_ref());
        let expand = |image: &String| expand_cluster_name(image, cluster);
        let version = VersionStatus::find(versions, running.index);
        Self {
            index: running.index,
            name: version.map(|it| it.name.clone()).unwrap_or_default(),
            images: set.map(|it| it.images.iter().map(expand).collect()),
        }
    }
}

impl ClusterRunning {
    /// All versions whose Pods may run, oldest first.
    pub fn versions(&self) -> impl Iterator<Item = VersionWithState<'_>> {
        let state = |started, if_so| if started { if_so } else { PodState::NotStarted };
        let earlier = self.earlier.iter().map(move |it| VersionWithState {
            version: &it.version,
            state: state(it.started, PodState::BeingReplaced),
            since: None,
        });
        earlier.chain([VersionWithState {
            version: &self.version,
            state: state(self.started, PodState::Started),
            since: self.since.as_ref(),
        }])
    }

    /// None if the cluster has applied no version that the hub knows.
    #[must_use]
    pub fn of(versions: &[VersionStatus], binding: &Binding) -> Option<Self> {
        let running = running_of(binding)?;
        let cluster = &binding.spec.target_cluster;
        let version = |it| VersionOnCluster::of(versions, cluster, it);
        Some(Self {
            version: version(&running.version),
            since: running.since.clone(),
            started: running.started,
            earlier: Vec::from_iter(running.earlier.iter().map(|it| ReplacedVersion {
                version: version(&it.version),
                started: it.started,
            })),
        })
    }
}

/// Joins the bindings of a placement with its status.
#[must_use]
pub fn by_cluster<'a>(
    versions: &[VersionStatus],
    bindings: impl IntoIterator<Item = &'a Binding>,
) -> RunningByCluster {
    let entry = |binding: &Binding| {
        let cluster = binding.spec.target_cluster.clone();
        Some((cluster, ClusterRunning::of(versions, binding)?))
    };
    // A cluster that was selected again has two bindings for a moment, and the newer one counts.
    let is_deleted = |it: &&Binding| it.metadata.deletion_timestamp.is_some();
    let (deleted, others): (Vec<_>, Vec<_>) = bindings.into_iter().partition(is_deleted);
    deleted
        .into_iter()
        .chain(others)
        .filter_map(entry)
        .collect()
}
