//! Addon: a chart that is rendered and placed.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube_derive::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::render::{RenderDetails, RenderOptions};
use crate::placement::{PlacementPolicy, RolloutStrategy};
use crate::raw::any_object_schema;
use crate::schema;

/// Addon renders a chart from an AddonRepository with the given values and places it on member clusters.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "addons.windlass.dev",
    version = "v1alpha1",
    kind = "Addon",
    plural = "addons",
    category = "windlass",
    status = "AddonStatus",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core"),
    printcolumn(name = "Chart", type_ = "string", json_path = ".spec.chart.name"),
    printcolumn(
        name = "Version",
        type_ = "string",
        json_path = ".status.runningVersion"
    ),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].status"#
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].reason"#
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    printcolumn(
        name = "Rendered Version",
        type_ = "string",
        json_path = ".status.version",
        priority = 1
    ),
    printcolumn(
        name = "Available Version",
        type_ = "string",
        json_path = ".status.availableVersion",
        priority = 1
    ),
    printcolumn(
        name = "Message",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].message"#,
        priority = 1
    )
)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    {"rule": "has(self.releaseName) == has(oldSelf.releaseName) && (!has(self.releaseName) || self.releaseName == oldSelf.releaseName)",
     "message": "releaseName is immutable; create another Addon"}]))]
pub struct AddonSpec {
    /// The chart to render.
    pub chart: ChartChoice,
    /// Namespace to render the chart for, on the hub and on the members. The hub creates it if it does not exist, and
    /// never deletes it.
    #[schemars(length(min = 1, max = 63), regex(pattern = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"),
        extend("x-kubernetes-validations" = [
        {"rule": "self == oldSelf", "message": "namespace is immutable; create another Addon"}]))]
    pub namespace: String,
    /// Helm release name to render the chart with. Defaults to the name of the Addon.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(min = 1, max = 53),
        regex(pattern = r"^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$")
    )]
    pub release_name: Option<String>,
    /// Values that override the chart's defaults.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "any_object_schema")]
    pub values: Option<Value>,
    /// How the hub handles a newer version in the range, or a republished version. Defaults to Manual.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub update_policy: Option<UpdatePolicy>,
    /// Cluster capabilities to render the chart with. Defaults to the newest Kubernetes version that the hub knows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub capabilities: Option<Capabilities>,
    /// Reserved namespaces that the chart may write to, such as `kube-system`. The hub's own namespaces (`fleet-*`,
    /// `windlass-*`) are not allowed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 10),
        inner(length(min = 1, max = 63), regex(pattern = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$")),
        extend("x-kubernetes-validations" = [
            {"rule": "self.all(n, !n.startsWith('fleet-') && !n.startsWith('windlass-'))",
             "message": "reservedNamespaces must not name the hub's own namespaces (fleet-*, windlass-*)"}])
    )]
    pub reserved_namespaces: Option<Vec<String>>,
    /// Time limit for the Addon to become available on every cluster, such as `30m`. After that, Ready is False with
    /// reason `Timeout` and Stalled reports the timeout, but the hub keeps trying. Must be from 1s to 168h. If unset,
    /// there is no limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 32),
        extend("x-kubernetes-validations" = [
            {"rule": "self.matches('^((0|[1-9][0-9]*)(\\\\.[0-9]+)?(s|m|h))+$') && duration(self) >= duration('1s') && duration(self) <= duration('168h')",
             "message": "timeout must be a duration from 1s to 168h, such as 30m"}])
    )]
    pub timeout: Option<String>,
    /// Where to place the rendered chart.
    pub placement: AddonPlacement,
    #[serde(flatten)]
    pub options: RenderOptions,
}

/// Selects a chart and its version or version range.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ChartChoice {
    /// Name of the AddonRepository.
    #[schemars(length(min = 1, max = 253))]
    pub repository: String,
    /// Name of the chart, as it appears in the repository.
    #[schemars(length(min = 1, max = 250))]
    pub name: String,
    /// One version, such as `1.2.3`, or a range, such as `^1.2`, `~1.2.0`, `>=1.2 <2` or `1.2.x`. Defaults to the
    /// newest version that is not a prerelease.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    pub version: Option<String>,
}

/// How the hub handles newer versions of the chart.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum UpdatePolicy {
    /// The status reports newer versions. The placed version stays until the spec asks for another one.
    Manual,
    /// The hub rolls out newer versions.
    Automatic,
}

/// What a chart sees in `.Capabilities`.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Capabilities {
    /// Version of Kubernetes, such as `1.34` or `v1.34.1+k3s1`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 32),
        regex(pattern = r"^v?[0-9]+\.[0-9]+(\.[0-9]+)?([-+][0-9A-Za-z.+-]+)?$")
    )]
    pub kubernetes_version: Option<String>,
    /// API versions that the clusters serve in addition to the built-in ones, such as `monitoring.coreos.com/v1`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 200),
        inner(length(min = 1, max = 256), regex(pattern = r"^[^,]+$"))
    )]
    pub api_versions: Option<Vec<String>>,
}

/// Where to place an Addon. Set exactly one of the two fields.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    {"rule": "has(self.ref) != has(self.inline)", "message": "exactly one of ref and inline must be set"},
    {"rule": "has(self.ref) == has(oldSelf.ref) && (!has(self.ref) || self.ref.name == oldSelf.ref.name)",
     "message": "the choice of placement is immutable because a change would remove the placed resources; \
        create another Addon"}]))]
pub struct AddonPlacement {
    /// Your own ClusterResourcePlacement, which selects the Addon's objects by the label `addons.windlass.dev/addon`.
    #[serde(skip_serializing_if = "Option::is_none", rename = "ref")]
    pub reference: Option<PlacementReference>,
    /// Settings for a ClusterResourcePlacement that the hub creates. It has the Addon's name with the prefix `addon-`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inline: Option<InlinePlacement>,
}

/// Names a ClusterResourcePlacement.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
pub struct PlacementReference {
    /// Name of the ClusterResourcePlacement.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
}

/// Selects the clusters and the rollout strategy, as in a ClusterResourcePlacement.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct InlinePlacement {
    /// Policy that selects the clusters. Defaults to all clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policy: Option<PlacementPolicy>,
    /// How a change rolls out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub strategy: Option<RolloutStrategy>,
}

/// Only the hub writes the status of an Addon.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AddonStatus {
    /// Ready, Rendered, and at most one of Reconciling and Stalled. The last two are absent when they do not apply.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<schema::Condition>>")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Option<Vec<Condition>>,
    /// Generation that this status describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Chart version that the hub rendered and passed to the placement, as it appears in the repository.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The repository, chart and range for which the hub chose `version`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub chosen_for: Option<ChartChoice>,
    /// SHA-256 of the chart's archive, or digest of its manifest (OCI).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub chart_digest: Option<String>,
    /// Version that `updatePolicy: Manual` holds back: a newer one in the range, or the current one if it was
    /// republished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub available_version: Option<String>,
    /// Digest of all rendering inputs: chart, values, names, Helm version and capabilities.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub render_digest: Option<String>,
    /// When the hub rendered the chart.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub rendered_at: Option<Time>,
    /// Version of Helm that rendered the chart. Another version alone causes no render.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub helm_version: Option<String>,
    /// Envelopes that hold the rendered objects. The hub places their content only if it matches this list. Until every
    /// envelope matches, the placement keeps its current resources.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    pub envelopes: Option<Vec<RenderedEnvelope>>,
    /// Number of rendered objects of each kind.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub objects: Option<BTreeMap<String, i32>>,
    /// Chart hooks that the hub skipped, as `kind/name (events)`. Lists at most 50.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skipped_hooks: Option<Vec<String>>,
    /// Rendered kinds, as `kind.group`, whose scope the hub does not know. Each cluster decides it, but KubeFleet's
    /// agent treats them as namespaced. To define the scope, install their CRDs on the hub. Lists at most 20.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub assumed_kinds: Option<Vec<String>>,
    /// Whether the chart renders differently each time because it contains random values or dates. These values change
    /// only when something else changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub not_reproducible: Option<bool>,
    /// Number of consecutive attempts that failed with a transient error.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub consecutive_failures: Option<i32>,
    /// When the hub retries after a failed attempt.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub next_attempt_time: Option<Time>,
    /// Name of the ClusterResourcePlacement.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub placement: Option<String>,
    /// Time since which the Addon has not been ready in its desired state. Unset while it is ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub processing_since: Option<Time>,
    /// Digest (hex SHA-256) of the current or most recent desired state: the spec, the chart chosen for it and the
    /// rendered output.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub processing_digest: Option<String>,
    /// Why the Addon is not ready, as commands print it: the message of Ready without a reason, and without the name of
    /// the placement that the hub has created.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    #[serde(flatten)]
    pub details: RenderDetails,
    /// The chart versions that clusters run, for people: `1.0.0`, or `1.0.0, 1.1.0` during a rollout.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub running_version: Option<String>,
    /// The same for each version that clusters run. Oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub running: Vec<RunningChart>,
}

/// A version of the Addon that clusters run.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RunningChart {
    /// Number of the placement's version.
    pub index: u64,
    /// The chart's version. Unset if the app's version doesn't record it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
}

/// An envelope created for an Addon: a ResourceEnvelope, or a ClusterResourceEnvelope if it has no namespace.
#[derive(
    Serialize, Deserialize, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Default, JsonSchema,
)]
pub struct RenderedEnvelope {
    /// Namespace of the envelope.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Name of the envelope.
    pub name: String,
    /// SHA-256 of the envelope's content.
    pub digest: String,
}
