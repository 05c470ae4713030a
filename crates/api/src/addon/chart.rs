//! AddonChart: one chart that a repository offers.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube_derive::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::schema;

/// AddonChart lists the versions of one chart in an AddonRepository. Only the hub writes it.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "addons.windlass.dev",
    version = "v1alpha1",
    kind = "AddonChart",
    plural = "addoncharts",
    category = "windlass",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core"),
    printcolumn(name = "Repository", type_ = "string", json_path = ".spec.repository"),
    printcolumn(name = "Chart", type_ = "string", json_path = ".spec.chart"),
    printcolumn(name = "Latest", type_ = "string", json_path = ".spec.latest"),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    printcolumn(
        name = "Description",
        type_ = "string",
        json_path = ".spec.description",
        priority = 1
    )
)]
#[serde(rename_all = "camelCase")]
pub struct ChartSpec {
    /// Name of the AddonRepository.
    #[schemars(length(max = 253))]
    pub repository: String,
    /// Name of the chart, as it appears in the repository.
    #[schemars(length(max = 250))]
    pub chart: String,
    /// Description of the newest version, at most 500 characters.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2048))]
    pub description: Option<String>,
    /// The newest version that is neither a prerelease nor deprecated. If there is none, this is the newest version.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    pub latest: Option<String>,
    /// Versions of the chart, sorted by semantic version, newest first.
    #[schemars(length(max = 2000))]
    pub versions: Vec<ChartVersion>,
    /// Number of versions that do not fit in the list. The hub first keeps the versions that Addons use, then the
    /// newest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub omitted_versions: Option<i32>,
}

/// One version of a chart.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ChartVersion {
    /// The version, as it appears in the repository.
    #[schemars(length(max = 256))]
    pub version: String,
    /// SHA-256 of the chart's archive (classic), or digest of its manifest with the prefix `sha256:` (OCI).
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 140))]
    pub digest: Option<String>,
    /// Creation time that the repository reports.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub created: Option<Time>,
    /// Version of the application in the chart.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    pub app_version: Option<String>,
    /// Kubernetes versions that the chart declares support for.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    pub kube_version: Option<String>,
    /// Whether the repository marks this version as deprecated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deprecated: Option<bool>,
    /// Whether this is a library chart. You can't place a library chart by itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub library: Option<bool>,
    /// URLs of the archive, absolute or relative to the repository's URL. The hub uses the first one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 4), inner(length(max = 2048)))]
    pub urls: Option<Vec<String>>,
    /// Why this version can't be placed, although the repository lists it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unavailable: Option<Unavailable>,
}

/// Why a listed version can't be placed.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum Unavailable {
    /// An Addon uses the version, but the repository no longer offers it.
    RemovedFromRepository,
    /// The version's tag in the registry does not point to a Helm chart.
    UnsupportedMediaType,
    /// The hub has not fetched the version's details yet. The next read tries again.
    ResolvePending,
}
