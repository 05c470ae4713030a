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
    /// A second query, with the same variables, that shows that the server has current metrics, such as
    /// `max_over_time(up{job="web"}[1m])` with the range of `query`. While it returns no value other than 0, a
    /// measurement can't pass, and `onNoData` does not apply.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 4096))]
    pub required_query: Option<String>,
    /// The lowest value that passes, such as `"0.99"`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 32), extend("pattern" = NUMBER_PATTERN))]
    pub min: Option<String>,
    /// The highest value that passes, such as `"0.01"`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 32), extend("pattern" = NUMBER_PATTERN))]
    pub max: Option<String>,
    /// Time from when an updated cluster is available to its first measurement. At most 168h. Defaults to the longest
    /// range in the queries, including its offset and the subqueries around it, so that only the new version counts.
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
    /// Whether a result with warnings can pass. A value outside the limits always fails. Defaults to Wait.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_warnings: Option<OnWarnings>,
    /// Measures without effect: the check neither holds nor fails a run. Use it to try a query.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// A server with the HTTP API of Prometheus.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Prometheus {
    /// URL of the server, without `/api/v1/query`. It can have parameters, such as `?namespace=web`, and the variables
    /// of a query. Put credentials in the Secret that `secretRef` names.
    #[schemars(
        length(min = 1, max = 2048),
        regex(pattern = r"^https?://[^/?#@\s]+([/?][^#\s]*)?$")
    )]
    pub url: String,
    /// Headers of each request, such as `X-Scope-OrgID`. Put those with credentials in the Secret.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub headers: Vec<Header>,
    /// Secret in the hub's namespace with `token`, or `username` and `password`, or OAuth's `tokenURL`, `clientID` and
    /// `clientSecret`. It can also have `headers`, `ca.crt`, and `tls.crt` and `tls.key`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretReference>,
    /// Name of one of the hub's credential providers. Each request gets its token.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub credential_provider: Option<String>,
    /// Hosts that `url` may lead to, such as `*.example.com` or `10.0.0.0/16`. Required if the check has a Secret and a
    /// variable in the host or port, or if a variable is the whole host.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64), inner(length(min = 1, max = 300)))]
    pub allowed_hosts: Option<Vec<String>>,
}

/// An HTTP header.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
pub struct Header {
    /// Name of the header.
    #[schemars(length(min = 1, max = 128), regex(pattern = r"^[-_.A-Za-z0-9]+$"))]
    pub key: String,
    /// Its value, which can have the variables of a query.
    #[schemars(length(min = 1, max = 1024))]
    pub value: String,
}

/// How a result counts that has warnings, or that the server marks as partial.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema)]
pub enum OnWarnings {
    /// The measurement can't pass, because the bad values may be missing.
    #[default]
    Wait,
    /// The result counts like any other.
    Ignore,
}

/// How a measurement without data counts.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema)]
pub enum OnNoData {
    /// The measurement neither passes nor fails, and the count of passes restarts.
    #[default]
    Wait,
    /// The measurement passes. Use this for a query that returns nothing if there are no errors.
    Pass,
    /// The measurement fails.
    Fail,
}
