//! Add-ons (`addons.windlass.dev/v1alpha1`, a Windlass extension): Helm chart repositories, their charts, and the
//! charts that are placed.
//!
//! The hub watches each [`AddonRepository`], and records each of its charts as an [`AddonChart`], which only the hub
//! writes. An [`Addon`](placed::Addon) renders one chart and places the result. Credentials are stored only in Secrets
//! in the hub's own namespace, never in objects of these kinds.

pub mod chart;
pub mod placed;
pub mod render;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube_derive::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::schema;

pub use self::chart::{AddonChart, ChartSpec, ChartVersion};
pub use self::placed::{Addon, AddonSpec, AddonStatus, RenderedEnvelope};

/// API group of the three kinds.
pub const GROUP: &str = "addons.windlass.dev";
/// The only API version of these kinds.
pub const VERSION: &str = "v1alpha1";

/// AddonRepository is a Helm chart repository that the hub watches, either classic (`https://`, `http://`) or OCI
/// (`oci://`). The hub lists its charts as AddonCharts.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "addons.windlass.dev",
    version = "v1alpha1",
    kind = "AddonRepository",
    plural = "addonrepositories",
    shortname = "addonrepo",
    category = "windlass",
    status = "RepositoryStatus",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core"),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].status"#
    ),
    printcolumn(
        name = "Synced",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Synced")].status"#
    ),
    printcolumn(name = "Charts", type_ = "integer", json_path = ".status.chartCount"),
    printcolumn(
        name = "Last Sync",
        type_ = "date",
        json_path = ".status.lastSuccessfulSyncTime"
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    printcolumn(
        name = "Message",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].message"#
    ),
    printcolumn(
        name = "Next Sync",
        type_ = "string",
        json_path = ".status.nextSyncTime",
        priority = 1
    )
)]
#[serde(rename_all = "camelCase")]
pub struct RepositorySpec {
    /// URL of the repository. For a classic repository, use the `https://host/path` or `http://host/path` that contains
    /// `index.yaml`. For a registry, use `oci://host/path/chart` for one chart, or `oci://host/path` with `charts` for
    /// several. Put the user name and password in the Secret that `secretRef` names, not in the URL.
    #[schemars(
        length(min = 1, max = 2048),
        regex(pattern = r"^(https?|oci)://.+$"),
        extend("x-kubernetes-validations" = [
            {"rule": "!self.matches('^[a-z]+://[^/?#]*@')",
             "message": "url must not hold a user name or password; put them into the Secret that secretRef names"}])
    )]
    pub url: String,
    /// Secret in the hub's namespace with `username` and `password`, or `token`, or `.dockerconfigjson`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretReference>,
    /// Secret in the hub's namespace with `ca.crt`. Add `tls.crt` and `tls.key` if the server requires a client
    /// certificate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cert_secret_ref: Option<SecretReference>,
    /// If true, the hub does not verify the server's certificate. Defaults to false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub insecure_skip_verify: Option<bool>,
    /// Whether the registry uses plain HTTP (OCI only). Defaults to true for a loopback host, and to false otherwise.
    #[serde(skip_serializing_if = "Option::is_none", rename = "plainHTTP")]
    pub plain_http: Option<bool>,
    /// Names of the charts. For a classic repository, the hub keeps only these charts. For OCI, it looks them up under
    /// the URL. Defaults to all charts of a classic repository, or to the one chart that an OCI URL names.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 500), inner(length(min = 1, max = 250)),
        extend("x-kubernetes-list-type" = "set"))]
    pub charts: Option<Vec<String>>,
    /// How often the hub reads the repository, such as `10m`. Must be from 30s to 24h. Defaults to 5m.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 32),
        extend("x-kubernetes-validations" = [
            {"rule": "self.matches('^((0|[1-9][0-9]*)(\\\\.[0-9]+)?(s|m|h))+$') && duration(self) >= duration('30s') && duration(self) <= duration('24h')",
             "message": "interval must be a duration from 30s to 24h, such as 5m"}])
    )]
    pub interval: Option<String>,
    /// Time limit for one read of the repository, such as `2m`. Must be from 1s to 10m. Defaults to 60s.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 32),
        extend("x-kubernetes-validations" = [
            {"rule": "self.matches('^((0|[1-9][0-9]*)(\\\\.[0-9]+)?(s|m|h))+$') && duration(self) >= duration('1s') && duration(self) <= duration('10m')",
             "message": "timeout must be a duration from 1s to 10m, such as 60s"}])
    )]
    pub timeout: Option<String>,
    /// If true, the hub stops reading the repository. Placed resources stay unchanged.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suspend: Option<bool>,
    /// Number of versions to keep for each chart, newest first. Defaults to 250. The hub also keeps the versions that
    /// Addons use.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1000))]
    pub max_versions: Option<i32>,
}

/// Names a Secret in the hub's own namespace.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
pub struct SecretReference {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
}

/// Only the hub writes the status of a repository.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RepositoryStatus {
    /// Ready, Synced, and at most one of Reconciling and Stalled. The last two are absent when they do not apply.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<schema::Condition>>")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Option<Vec<Condition>>,
    /// Generation that this status describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// When the hub last read the repository.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub last_successful_fetch_time: Option<Time>,
    /// Digest of the settings of the last successful read: url, charts, TLS options and Secrets. It reveals nothing
    /// about the content of the Secrets. A read with other settings does not prove that the current ones work.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fetched_spec_digest: Option<String>,
    /// Digest of the settings of the last attempt, successful or not. If they change, the hub tries again immediately.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attempted_spec_digest: Option<String>,
    /// When the hub last read the repository and wrote all AddonCharts.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub last_successful_sync_time: Option<Time>,
    /// When the next attempt is due. If unset, it is due now.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub next_sync_time: Option<Time>,
    /// Number of consecutive failed attempts to read the repository. The count stops at 5.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub consecutive_fetch_failures: Option<i32>,
    /// Value of the annotation `windlass.dev/sync-requested-at` that the last attempt handled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_handled_sync_request: Option<String>,
    /// Number of charts in the repository. Unset until the first successful read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub chart_count: Option<i32>,
    /// Number of entries that the last read skipped because they have no valid name or version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skipped_entries: Option<i32>,
    /// Chart and version of the first skipped entries. The hub's log lists more.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 5))]
    pub first_skipped_entries: Option<Vec<String>>,
}
