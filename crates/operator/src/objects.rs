//! Builds the objects of a Runtime. This is a pure function of its name, UID and spec: the same Runtime produces the
//! same objects, byte for byte.
//!
//! | object | what it is for |
//! |---|---|
//! | ConfigMap | the environment of the pods; they carry its checksum, so a change restarts them |
//! | ServiceAccount | the pods' own identity, without a token |
//! | Service | its port leads to the port `http` of the pods |
//! | Deployment | the pods |
//! | PodDisruptionBudget | one pod at a time is evicted |
//!
//! All objects have the Runtime's name and namespace, a controller owner reference to it, and no finalizer.
//! Dependencies are applied first.

mod pods;

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::{ConfigMap, Service, ServiceAccount};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::core::ApiResource;
use serde_json::{Map, Value, json};
use windlass_api::registry::keys;
use windlass_api::runtime::{self, Runtime, RuntimeSpec, ServiceType};
use windlass_status::Digest;

/// Label on every object that the operator creates. Its watches select on this label.
pub(crate) const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
/// Value of [`MANAGED_BY`].
pub(crate) const OPERATOR: &str = "windlass-operator";
/// Value of the label `app.kubernetes.io/name`.
pub(crate) const NAME: &str = "windlass-runtime";
/// Name of the pods' container.
pub(crate) const CONTAINER: &str = "runtime";

/// The kinds of a Runtime's objects, in apply order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Kind {
    /// ConfigMap.
    ConfigMap,
    /// ServiceAccount.
    ServiceAccount,
    /// Service.
    Service,
    /// Deployment.
    Deployment,
    /// PodDisruptionBudget.
    PodDisruptionBudget,
}

impl Kind {
    /// All kinds, in apply order.
    pub const ALL: [Self; 5] = [
        Self::ConfigMap,
        Self::ServiceAccount,
        Self::Service,
        Self::Deployment,
        Self::PodDisruptionBudget,
    ];

    /// The kind's name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ConfigMap => "ConfigMap",
            Self::ServiceAccount => "ServiceAccount",
            Self::Service => "Service",
            Self::Deployment => "Deployment",
            Self::PodDisruptionBudget => "PodDisruptionBudget",
        }
    }

    /// The kind's API resource.
    pub(crate) fn resource(self) -> ApiResource {
        match self {
            Self::ConfigMap => ApiResource::erase::<ConfigMap>(&()),
            Self::ServiceAccount => ApiResource::erase::<ServiceAccount>(&()),
            Self::Service => ApiResource::erase::<Service>(&()),
            Self::Deployment => ApiResource::erase::<Deployment>(&()),
            Self::PodDisruptionBudget => ApiResource::erase::<PodDisruptionBudget>(&()),
        }
    }
}

/// An object that a Runtime needs.
#[derive(Clone, Debug, PartialEq)]
pub struct Owned {
    /// The object's kind.
    pub kind: Kind,
    /// The object's desired state.
    pub manifest: Value,
}

/// How long a Deployment may make no progress before it counts as failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deadline(
    /// The deadline in seconds.
    pub i32,
);

impl Default for Deadline {
    fn default() -> Self {
        Self(600)
    }
}

/// Returns the objects of a Runtime, in apply order. The list is empty if the Runtime has no name, namespace or UID. A
/// Runtime from the API server has all three.
#[must_use]
pub fn objects(runtime: &Runtime, deadline: Deadline) -> Vec<Owned> {
    objects_with(runtime, deadline, |_| true)
}

/// Whether the Pods get the operator's variable with this name.
type VariableFilter = fn(&str) -> bool;

/// As [`objects`], with only some of the operator's variables.
pub(crate) fn objects_with(
    runtime: &Runtime,
    deadline: Deadline,
    has_variable: VariableFilter,
) -> Vec<Owned> {
    let Some(parent) = OwningRuntime::new(runtime, has_variable) else {
        return Vec::new();
    };
    let data = parent.environment(&runtime.spec);
    let checksum = Digest::of_json(&data).to_string();
    let selector = Value::Object(parent.selector());
    let service = json!({
        "type": service_type(&runtime.spec).as_str(),
        "selector": selector,
        "ports": [{ "name": "http", "port": runtime.spec.port(), "protocol": "TCP", "targetPort": "http" }],
    });
    let deployment = pods::deployment_spec(&parent, &runtime.spec, &checksum, deadline);
    let budget = json!({ "maxUnavailable": 1, "selector": { "matchLabels": selector } });
    Kind::ALL
        .into_iter()
        .map(|kind| {
            let (field, content) = match kind {
                Kind::ConfigMap => ("data", data.clone()),
                Kind::ServiceAccount => ("automountServiceAccountToken", json!(false)),
                Kind::Service => ("spec", service.clone()),
                Kind::Deployment => ("spec", deployment.clone()),
                Kind::PodDisruptionBudget => ("spec", budget.clone()),
            };
            parent.build_object(kind, field, content)
        })
        .collect()
}

/// The Runtime that owns the objects.
struct OwningRuntime<'a> {
    name: &'a str,
    namespace: &'a str,
    uid: &'a str,
    has_variable: VariableFilter,
}

impl<'a> OwningRuntime<'a> {
    fn new(runtime: &'a Runtime, has_variable: VariableFilter) -> Option<Self> {
        Some(Self {
            name: runtime.metadata.name.as_deref()?,
            namespace: runtime.metadata.namespace.as_deref()?,
            uid: runtime.metadata.uid.as_deref()?,
            has_variable,
        })
    }

    /// The selector labels. Selectors are immutable, so the set is minimal.
    fn selector(&self) -> Map<String, Value> {
        json_map([
            ("app.kubernetes.io/name", NAME),
            ("app.kubernetes.io/instance", self.name),
        ])
    }

    fn labels(&self) -> Map<String, Value> {
        let mut labels = self.selector();
        labels.extend(json_map([
            ("app.kubernetes.io/component", "runtime"),
            (MANAGED_BY, OPERATOR),
        ]));
        labels
    }

    /// The non-secret environment of the Pods. The image's defaults apply to anything that the spec omits.
    fn environment(&self, spec: &RuntimeSpec) -> Value {
        let provider = &spec.provider;
        let timeouts = spec.timeouts.unwrap_or_default();
        let seconds = |number: Option<i32>| number.map(|number| number.to_string());
        // Each entry has the generic name, the name for Trussium's image, and the value.
        let entries = [
            (
                "RUNTIME_PORT",
                "TRUSSIUM_RUNTIME__PORT",
                Some(RuntimeSpec::PORT.to_string()),
            ),
            (
                "RUNTIME_PROVIDER_TYPE",
                "TRUSSIUM_PROVIDER__NAME",
                Some(provider.type_.as_str().to_owned()),
            ),
            ("RUNTIME_PROVIDER_MODEL", "", Some(provider.model.clone())),
            (
                "RUNTIME_PROVIDER_BASE_URL",
                "TRUSSIUM_PROVIDER__BASE_URL",
                provider.base_url.clone(),
            ),
            (
                "RUNTIME_PROVIDER_REQUEST_TIMEOUT_SECONDS",
                "TRUSSIUM_TIMEOUTS__PROVIDER_REQUEST_SECONDS",
                seconds(timeouts.provider_request_seconds),
            ),
            (
                "RUNTIME_STREAM_IDLE_TIMEOUT_SECONDS",
                "TRUSSIUM_TIMEOUTS__STREAM_IDLE_SECONDS",
                seconds(timeouts.stream_idle_seconds),
            ),
            (
                "RUNTIME_SHUTDOWN_DRAIN_TIMEOUT_SECONDS",
                "TRUSSIUM_RUNTIME__GRACEFUL_SHUTDOWN_SECONDS",
                Some(spec.drain_seconds().to_string()),
            ),
            // Trussium listens on the loopback interface by default.
            ("", "TRUSSIUM_RUNTIME__HOST", Some("0.0.0.0".to_owned())),
            ("", "TRUSSIUM_ENVIRONMENT", Some("production".to_owned())),
        ];
        let mut given = Map::new();
        for (neutral, trussium, value) in entries {
            let Some(value) = value else { continue };
            let names = [neutral, trussium].into_iter();
            for name in names.filter(|name| !name.is_empty() && (self.has_variable)(name)) {
                given.insert(name.to_owned(), value.as_str().into());
            }
        }
        Value::Object(given)
    }

    fn build_object(&self, kind: Kind, field: &str, content: Value) -> Owned {
        let owner = OwnerReference {
            api_version: format!("{}/{}", runtime::GROUP, runtime::VERSION),
            kind: "Runtime".to_owned(),
            name: self.name.to_owned(),
            uid: self.uid.to_owned(),
            controller: Some(true),
            block_owner_deletion: Some(true),
        };
        let mut manifest = json!({
            "apiVersion": kind.resource().api_version,
            "kind": kind.as_str(),
            "metadata": {
                "name": self.name,
                "namespace": self.namespace,
                "labels": self.labels(),
                "ownerReferences": [owner],
            },
        });
        manifest[field] = content;
        let digest = Digest::of_json(&manifest).to_string();
        manifest["metadata"]["annotations"] = json!({ keys::RUNTIME_APPLIED: digest });
        Owned { kind, manifest }
    }
}

fn json_map<const N: usize>(entries: [(&str, &str); N]) -> Map<String, Value> {
    let entry = |(key, value): (&str, &str)| (key.to_owned(), Value::from(value));
    entries.into_iter().map(entry).collect()
}

fn service_type(spec: &RuntimeSpec) -> ServiceType {
    spec.service
        .and_then(|service| service.type_)
        .unwrap_or(ServiceType::ClusterIP)
}
