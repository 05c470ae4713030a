//! The definition of a metric check in a class.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::addon::SecretReference;
use crate::run::DURATION_PATTERN;

const NUMBER_PATTERN: &str = r"^[-+]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][-+]?[0-9]+)?$";

/// A Prometheus query whose results must be within limits. It is measured from when the first updated cluster of a
/// stage is available until the next stage changes its first cluster.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    {"rule": "has(self.min) || has(self.max)", "message": "set min, max or both"},
    {"rule": "!has(self.min) || !has(self.max) || double(self.min) <= double(self.max)", "message": "min must not be above max"},
    {"rule": "!has(self.initialDelay) || duration(self.initialDelay) <= duration('168h')", "message": "initialDelay must be at most 168h"},
    {"rule": "!has(self.interval) || duration(self.interval) >= duration('1s') && duration(self.interval) <= duration('24h')",
     "message": "interval must be from 1s to 24h"}]))]
#[non_exhaustive]
pub struct Check {
    /// Name of the check.
    #[schemars(
        length(min = 1, max = 63),
        regex(pattern = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$")
    )]
    pub name: String,
    /// Names of the stages whose clusters are measured. The run's strategy must have all of them. If one of them
    /// changes no cluster, the check also measures the first stage that does. Defaults to all stages.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 31), inner(length(min = 1, max = 63)))]
    pub stages: Option<Vec<String>>,
    /// The server to ask.
    pub prometheus: Prometheus,
    /// An instant query. Its quoted strings can contain `${MEMBER-CLUSTER-NAME}`, `${MEMBER-CLUSTER-LABEL-KEY-key}`,
    /// `${PLACEMENT-NAME}`, `${PLACEMENT-NAMESPACE}`, `${PLACEMENT-LABEL-KEY-key}` and `${STAGE-NAME}`. With a variable
    /// of the cluster, the hub asks once for each updated cluster.
    #[schemars(length(min = 1, max = 4096))]
    pub query: String,
    /// The lowest value that passes, such as `"0.99"`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 32), extend("pattern" = NUMBER_PATTERN))]
    pub min: Option<String>,
    /// The highest value that passes, such as `"0.01"`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 32), extend("pattern" = NUMBER_PATTERN))]
    pub max: Option<String>,
    /// Time from when an updated cluster is available to its first measurement. Set it to at least the range of the
    /// query, or the check measures the previous version. At most 168h. Defaults to 0s.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32), extend("pattern" = DURATION_PATTERN))]
    pub initial_delay: Option<String>,
    /// Time between measurements, from 1s to 24h. Defaults to 1m.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32), extend("pattern" = DURATION_PATTERN))]
    pub interval: Option<String>,
    /// Number of consecutive measurements that must pass. Defaults to 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 10000))]
    pub passes: Option<i32>,
    /// Number of measurements that may fail. One more fails the run. Defaults to 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 10000))]
    pub max_failures: Option<i32>,
    /// How a result counts that is empty, or has only NaN. Defaults to Wait.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_no_data: Option<OnNoData>,
    /// Measures without effect: the check neither holds nor fails a run. Use it to try a query.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// A server with the HTTP API of Prometheus.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Prometheus {
    /// URL of the server, without `/api/v1/query`. Put credentials in the Secret that `secretRef` names.
    #[schemars(
        length(min = 1, max = 2048),
        regex(pattern = r"^https?://[^/?#@\s]+(/[^?#\s]*)?$")
    )]
    pub url: String,
    /// Secret in the hub's namespace with `token`, or `username` and `password`. It can also have `ca.crt`, and
    /// `tls.crt` and `tls.key`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretReference>,
}

/// How a measurement without data counts.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema)]
#[non_exhaustive]
pub enum OnNoData {
    /// The measurement neither passes nor fails, and the count of passes restarts.
    #[default]
    Wait,
    /// The measurement passes. Use this for a query that returns nothing if there are no errors.
    Pass,
    /// The measurement fails.
    Fail,
}
