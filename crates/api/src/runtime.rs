//! Runtimes (`workloads.windlass.dev/v1alpha1`, a Windlass extension). A Runtime describes a server that connects to an
//! AI model provider, and everything needed to run it.
//!
//! For each [`Runtime`], `windlass operator` creates a ConfigMap, a ServiceAccount, a Service, a Deployment and a
//! PodDisruptionBudget on the cluster that it runs on. A hub may have the kind too, but it only places Runtimes.

pub(crate) mod pod;
pub(crate) mod status;

use kube_derive::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub(crate) use self::pod::{PodMetadata, Scheduling};
pub use self::pod::{Quantity, Resources, Toleration};
pub use self::status::RuntimeStatus;

/// API group.
pub const GROUP: &str = "workloads.windlass.dev";
/// The only API version of the kind.
pub const VERSION: &str = "v1alpha1";

/// Runtime is a server that connects to an AI model provider. It specifies the image, replicas, provider and pod
/// requirements. The operator creates the objects for it and reports their state in the status.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "workloads.windlass.dev",
    version = "v1alpha1",
    kind = "Runtime",
    plural = "runtimes",
    shortname = "rt",
    category = "windlass",
    namespaced,
    status = "RuntimeStatus",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core"),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].status"#
    ),
    printcolumn(
        name = "Desired",
        type_ = "integer",
        json_path = ".status.desiredReplicas"
    ),
    printcolumn(
        name = "Available",
        type_ = "integer",
        json_path = ".status.availableReplicas"
    ),
    printcolumn(name = "Provider", type_ = "string", json_path = ".spec.provider.type"),
    printcolumn(name = "Model", type_ = "string", json_path = ".spec.provider.model"),
    printcolumn(name = "Image", type_ = "string", json_path = ".status.currentImage"),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].reason"#,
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
pub struct RuntimeSpec {
    /// The container image to run.
    pub image: Image,
    /// Number of pods. Defaults to 1. A Runtime with 0 replicas runs nothing and counts as ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 1000))]
    pub replicas: Option<i32>,
    /// The model provider and its credentials.
    pub provider: Provider,
    /// Secrets in the same namespace for pulling the image. While one is missing, the operator creates and changes
    /// nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 20),
        extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub image_pull_secrets: Option<Vec<SecretName>>,
    /// Timeouts of the server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeouts: Option<Timeouts>,
    /// The Service that exposes the Runtime.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<ServicePart>,
    /// Resource requests and limits of each pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
    /// Labels and annotations for the pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod_metadata: Option<PodMetadata>,
    /// Which nodes the pods may run on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scheduling: Option<Scheduling>,
}

/// A container image. Set the repository, and either a tag or a digest.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    {"rule": "has(self.tag) != has(self.digest)", "message": "image needs exactly one of tag and digest"}]))]
pub struct Image {
    /// Image repository without tag or digest, such as `registry.example.com/ai/gateway`.
    #[schemars(
        length(min = 1, max = 255),
        regex(
            pattern = r"^([A-Za-z0-9]([-A-Za-z0-9]*[A-Za-z0-9])?(\.[A-Za-z0-9]([-A-Za-z0-9]*[A-Za-z0-9])?)*(:[0-9]+)?/)?[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*$"
        )
    )]
    pub repository: String,
    /// Image tag.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128), regex(pattern = r"^[A-Za-z0-9_][-A-Za-z0-9_.]*$"))]
    pub tag: Option<String>,
    /// Image digest: `sha256:` and 64 hexadecimal digits. A push can't change the image that a digest refers to.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 71), regex(pattern = r"^sha256:[0-9a-f]{64}$"))]
    pub digest: Option<String>,
    /// When a node pulls the image. Defaults to IfNotPresent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pull_policy: Option<PullPolicy>,
}

/// When to pull the image.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum PullPolicy {
    /// The node pulls the image each time it starts a container.
    Always,
    /// The node pulls the image only if it does not have it yet.
    IfNotPresent,
    /// The node never pulls the image.
    Never,
}

impl PullPolicy {
    /// The string in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Always => "Always",
            Self::IfNotPresent => "IfNotPresent",
            Self::Never => "Never",
        }
    }
}

/// The provider of models.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Provider {
    /// Type of the provider's API.
    #[serde(rename = "type")]
    pub type_: ProviderType,
    /// Model to use if a request does not name one.
    #[schemars(length(min = 1, max = 256))]
    pub model: String,
    /// URL of the provider, `http://…` or `https://…`, without a user name or password. If unset, the image uses its
    /// default.
    #[serde(rename = "baseURL", skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(min = 1, max = 2048),
        regex(pattern = r"^https?://[^/?#@ ]+([/?#][^ ]*)?$"),
        extend("x-kubernetes-validations" = [
            {"rule": "isURL(self) && url(self).getHostname() != ''",
             "message": "baseURL must be a URL with a host, such as https://models.example.com/v1"}])
    )]
    pub base_url: Option<String>,
    /// Secret key that holds the credentials. The pod receives them as `RUNTIME_PROVIDER_CREDENTIALS`. The operator
    /// never reads them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub credentials_secret_ref: Option<SecretKey>,
    /// Additional values from Secrets. The pod receives each as an environment variable.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 20),
        extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["env"]))]
    pub secret_refs: Option<Vec<SecretVariable>>,
}

/// The API that a provider offers.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ProviderType {
    /// An OpenAI-compatible API.
    #[default]
    Openai,
    /// An Ollama-compatible API.
    Ollama,
}

impl ProviderType {
    /// The string in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Openai => "openai",
            Self::Ollama => "ollama",
        }
    }
}

/// A value in a Secret of the Runtime's namespace.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
pub struct SecretKey {
    /// Name of the Secret.
    #[schemars(
        length(min = 1, max = 253),
        regex(pattern = r"^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$")
    )]
    pub name: String,
    /// Key in the Secret. The operator does not read the Secret's data, so a missing key shows up only when a pod
    /// starts.
    #[schemars(length(min = 1, max = 253), regex(pattern = r"^[-._a-zA-Z0-9]+$"))]
    pub key: String,
}

/// Maps a value in a Secret to an environment variable.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
pub struct SecretVariable {
    /// Name of the Secret.
    #[schemars(
        length(min = 1, max = 253),
        regex(pattern = r"^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$")
    )]
    pub name: String,
    /// Key in the Secret. The operator does not read the Secret's data, so a missing key shows up only when a pod
    /// starts.
    #[schemars(length(min = 1, max = 253), regex(pattern = r"^[-._a-zA-Z0-9]+$"))]
    pub key: String,
    /// Name of the variable. The prefix `RUNTIME_` is reserved for the operator.
    #[schemars(
        length(min = 1, max = 128),
        regex(pattern = r"^[A-Za-z_][A-Za-z0-9_]*$"),
        extend("x-kubernetes-validations" = [
            {"rule": "!self.startsWith('RUNTIME_')",
             "message": "env must not begin with RUNTIME_, which is reserved for the operator"}])
    )]
    pub env: String,
}

/// Names a Secret in the Runtime's namespace.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
pub struct SecretName {
    /// Name of the Secret.
    #[schemars(
        length(min = 1, max = 253),
        regex(pattern = r"^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$")
    )]
    pub name: String,
}

/// Timeouts in seconds. If one is unset, the image uses its own default, except for `shutdownDrainSeconds`.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Timeouts {
    /// Seconds to wait for a response from the provider.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 3600))]
    pub provider_request_seconds: Option<i32>,
    /// Seconds to wait between two parts of a streaming response.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 3600))]
    pub stream_idle_seconds: Option<i32>,
    /// Seconds to wait for in-flight requests when a pod terminates. Defaults to 30. The pod's grace period is 6
    /// seconds longer.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 3600))]
    pub shutdown_drain_seconds: Option<i32>,
}

/// The Service.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default, JsonSchema)]
pub struct ServicePart {
    /// Type of the Service. Defaults to ClusterIP.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub type_: Option<ServiceType>,
    /// Port of the Service. Defaults to 9000. The pods always listen on 9000.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 65535))]
    pub port: Option<i32>,
}

/// Type of a Service.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum ServiceType {
    /// Reachable from inside the cluster.
    ClusterIP,
    /// Also reachable at a port of each node.
    NodePort,
    /// Also reachable through a load balancer.
    LoadBalancer,
}

impl ServiceType {
    /// The string in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ClusterIP => "ClusterIP",
            Self::NodePort => "NodePort",
            Self::LoadBalancer => "LoadBalancer",
        }
    }
}

/// Accessors that fill in the defaults of unset fields.
impl RuntimeSpec {
    /// Port of the pods, and the default port of the Service.
    pub const PORT: i32 = 9000;

    /// Desired number of pods.
    #[must_use]
    pub fn desired_replicas(&self) -> i32 {
        self.replicas.unwrap_or(1)
    }

    /// Port of the Service.
    #[must_use]
    pub fn port(&self) -> i32 {
        self.service
            .and_then(|service| service.port)
            .unwrap_or(Self::PORT)
    }

    /// How many seconds in-flight requests may take when a pod terminates.
    #[must_use]
    pub fn drain_seconds(&self) -> i32 {
        self.timeouts
            .and_then(|timeouts| timeouts.shutdown_drain_seconds)
            .unwrap_or(30)
    }

    /// The names of all required Secrets, sorted and without duplicates.
    #[must_use]
    pub fn secrets(&self) -> Vec<&str> {
        let provider = &self.provider;
        let credentials = provider.credentials_secret_ref.iter().map(|key| &key.name);
        let variables = provider.secret_refs.iter().flatten().map(|key| &key.name);
        let pull = self
            .image_pull_secrets
            .iter()
            .flatten()
            .map(|key| &key.name);
        let mut names: Vec<&str> = credentials
            .chain(variables)
            .chain(pull)
            .map(String::as_str)
            .collect();
        names.sort_unstable();
        names.dedup();
        names
    }
}

impl Image {
    /// The image reference for a container.
    #[must_use]
    pub fn reference(&self) -> String {
        match (&self.digest, &self.tag) {
            (Some(digest), _) => format!("{}@{digest}", self.repository),
            (None, Some(tag)) => format!("{}:{tag}", self.repository),
            // The schema requires a tag or a digest.
            (None, None) => self.repository.clone(),
        }
    }
}
