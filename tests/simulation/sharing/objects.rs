//! The objects of an app, and their manifests.

use std::fmt;

use serde_json::{Value, json};
use windlass_simulator::text;

pub(crate) const PLACEMENT_API: &str = "placement.kubernetes-fleet.io/v1beta1";
pub(crate) const WIDGET_CRD: &str =
    "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/widgets.example.com";
/// The app that has the operator of Databases, and their CRD.
pub(crate) const OPERATOR: &str = "app-operator";
/// The operator's finalizer.
pub(crate) const FINALIZER: &str = "example.com/database";
const DATABASES: &str = "databases.example.com";
/// The values of the label `part`, by which ResourcePlacements select objects.
pub(crate) const PARTS: [&str; 2] = ["front", "back"];
/// The part that an app's envelopes belong to.
pub(crate) const PACKED_PART: &str = "back";
/// The number of replicas that an override sets.
pub(crate) const OVERRIDDEN_REPLICAS: u64 = 3;
const VERSION: &str = "example.com/version";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Namespace,
    Claim,
    Secret,
    ConfigMap,
    Deployment,
    StatefulSet,
    Widget,
    /// A custom resource with an operator.
    Database,
    /// The CustomResourceDefinition of Databases.
    Definition,
    Envelope,
}

impl Kind {
    /// The kinds that are delivered to member clusters.
    pub(crate) const PLACED: [Self; 9] = [
        Self::Namespace,
        Self::Claim,
        Self::Secret,
        Self::ConfigMap,
        Self::Deployment,
        Self::StatefulSet,
        Self::Widget,
        Self::Database,
        Self::Definition,
    ];

    /// Group, version and kind.
    fn names(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Namespace => ("", "v1", "Namespace"),
            Self::Claim => ("", "v1", "PersistentVolumeClaim"),
            Self::Secret => ("", "v1", "Secret"),
            Self::ConfigMap => ("", "v1", "ConfigMap"),
            Self::Deployment => ("apps", "v1", "Deployment"),
            Self::StatefulSet => ("apps", "v1", "StatefulSet"),
            Self::Widget => ("example.com", "v1", "Widget"),
            Self::Database => ("example.com", "v1", "Database"),
            Self::Definition => ("apiextensions.k8s.io", "v1", "CustomResourceDefinition"),
            Self::Envelope => (
                "placement.kubernetes-fleet.io",
                "v1beta1",
                "ResourceEnvelope",
            ),
        }
    }

    fn api_version(self) -> String {
        match self.names() {
            ("", version, _) => version.to_owned(),
            (group, version, _) => format!("{group}/{version}"),
        }
    }

    fn plural(self) -> String {
        format!("{}s", self.names().2.to_lowercase())
    }

    /// The name under which a simulated server stores the objects.
    pub(crate) fn resource(self) -> String {
        match self.names().0 {
            "" => self.plural(),
            group => format!("{}.{group}", self.plural()),
        }
    }

    /// A resource selector for all objects of the kind.
    pub(crate) fn selector(self) -> Value {
        let (group, version, kind) = self.names();
        json!({ "group": group, "version": version, "kind": kind })
    }
}

/// Identifies an object. An app is a namespace. The name's prefix gives the object's role in the simulation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key {
    pub app: String,
    pub kind: Kind,
    pub name: String,
}

impl Key {
    pub(crate) fn new(app: &str, kind: Kind, name: &str) -> Self {
        let (app, name) = (app.to_owned(), name.to_owned());
        Self { app, kind, name }
    }

    pub(crate) fn namespace(app: &str) -> Self {
        Self::new(app, Kind::Namespace, app)
    }

    pub(crate) fn operator() -> Self {
        Self::new(OPERATOR, Kind::Deployment, "operator")
    }

    pub(crate) fn definition() -> Self {
        Self::new(OPERATOR, Kind::Definition, DATABASES)
    }

    /// The claim that the operator creates for a Database.
    pub(crate) fn owned_claim(&self) -> Self {
        Self::new(&self.app, Kind::Claim, &format!("owned-by-{}", self.name))
    }

    /// The claim of a StatefulSet's only Pod.
    pub(crate) fn stateful_claim(&self) -> Self {
        Self::new(&self.app, Kind::Claim, &format!("volume-{}-0", self.name))
    }

    /// The object that users have written for a claim: its StatefulSet, its Database, or itself.
    pub(crate) fn holder(&self) -> Self {
        let set = self
            .name
            .strip_prefix("volume-")
            .and_then(|it| it.strip_suffix("-0"));
        match (set, self.name.strip_prefix("owned-by-")) {
            (Some(name), _) => Self::new(&self.app, Kind::StatefulSet, name),
            (_, Some(name)) => Self::new(&self.app, Kind::Database, name),
            _ => self.clone(),
        }
    }

    /// The key of an object on a cluster, if it is in an app and the cluster did not create it for every namespace.
    pub(crate) fn of(kind: Kind, object: &Value) -> Option<Self> {
        let name = text(object, "/metadata/name");
        let app = match kind {
            Kind::Namespace => name,
            Kind::Definition if name == DATABASES => OPERATOR,
            _ => text(object, "/metadata/namespace"),
        };
        (app.starts_with("app-") && name != "kube-root-ca.crt").then(|| Self::new(app, kind, name))
    }

    pub(crate) fn path(&self) -> String {
        let root = if self.kind.names().0.is_empty() {
            "api"
        } else {
            "apis"
        };
        let namespace = format!(
            "/{root}/{}/namespaces/{}",
            self.kind.api_version(),
            self.app
        );
        match self.kind {
            Kind::Namespace => namespace,
            Kind::Definition => format!(
                "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{}",
                self.name
            ),
            kind => format!("{namespace}/{}/{}", kind.plural(), self.name),
        }
    }

    /// Whether the object is in one of its app's envelopes.
    pub(crate) fn is_packed(&self) -> bool {
        self.name.starts_with("packed")
    }

    /// The kind by which placements select the object.
    pub(crate) fn selected_as(&self) -> Kind {
        match self.is_packed() {
            true => Kind::Envelope,
            false => self.kind,
        }
    }

    /// Whether the object never leaves its envelope, which can't be empty.
    pub(crate) fn is_anchor(&self) -> bool {
        ["packed", "packed-apart"].contains(&&*self.name)
    }

    pub(crate) fn may_hold_data(&self) -> bool {
        matches!(self.kind, Kind::Claim | Kind::Database)
    }

    /// Whether the claim never gets a volume.
    pub(crate) fn is_never_bound(&self) -> bool {
        self.name.starts_with("files")
    }

    /// Whether the operator created the object on a cluster.
    pub(crate) fn is_owned_claim(&self) -> bool {
        self.name.starts_with("owned-by-")
    }

    /// Whether the object has an annotation that keeps it on the clusters.
    pub(crate) fn is_kept(&self) -> bool {
        self.name.starts_with("kept")
    }

    /// Whether the object was created on a cluster by a client other than the hub.
    pub(crate) fn is_foreign(&self) -> bool {
        self.name.starts_with("foreign")
    }

    /// Whether a StatefulSet created the object on a cluster.
    pub(crate) fn is_stateful_claim(&self) -> bool {
        self.name.starts_with("volume-")
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            Kind::Namespace => write!(f, "Namespace {}", self.app),
            Kind::Definition => write!(f, "CustomResourceDefinition {}", self.name),
            kind => write!(f, "{} {}/{}", kind.names().2, self.app, self.name),
        }
    }
}

/// The content of an object on the hub.
#[derive(Clone, Debug, Default)]
pub(crate) struct Object {
    pub version: u64,
    pub part: &'static str,
    /// The value of an immutable field: a claim's storage class, or a label in a Deployment's selector.
    pub variant: u64,
    /// Whether the object's image is unsigned. Clusters with an admission policy reject such images.
    pub is_unsigned: bool,
    /// Whether the Pods of a workload crash.
    pub crashes: bool,
    /// Whether the object was deleted together with its CustomResourceDefinition.
    pub is_lost: bool,
    /// Whether a packed object is in the second of its app's envelopes.
    pub is_apart: bool,
}

impl Object {
    pub(crate) fn immutable_field(&self) -> String {
        format!("variant-{}", self.variant)
    }

    pub(crate) fn manifest(&self, key: &Key) -> Value {
        let mut manifest = match key.kind {
            Kind::Namespace | Kind::Envelope => json!({}),
            Kind::Claim => json!({ "spec": claim_spec(&self.immutable_field()) }),
            Kind::Secret => json!({ "data": { "password": "c2VjcmV0" } }),
            Kind::ConfigMap => json!({ "data": { "version": self.version.to_string() } }),
            Kind::Deployment | Kind::StatefulSet => json!({ "spec": self.workload_spec(key) }),
            Kind::Widget | Kind::Database => json!({ "spec": { "version": self.version } }),
            Kind::Definition => crd(Kind::Database),
        };
        manifest["apiVersion"] = json!(key.kind.api_version());
        manifest["kind"] = json!(key.kind.names().2);
        manifest["metadata"] = json!({ "name": key.name, "labels": { "part": self.part },
            "annotations": { VERSION: self.version.to_string() } });
        if !matches!(key.kind, Kind::Namespace | Kind::Definition) {
            manifest["metadata"]["namespace"] = json!(key.app);
        }
        let annotations = &mut manifest["metadata"]["annotations"];
        match &*key.name {
            "kept" => annotations["windlass.dev/keep"] = json!("true"),
            "kept-by-helm" => annotations["helm.sh/resource-policy"] = json!("keep"),
            // It must have no effect on the claim.
            "packed-worker" | "packed-data" => {
                annotations["windlass.dev/allow-recreate"] = json!("true");
            }
            _ => {}
        }
        manifest
    }

    fn workload_spec(&self, key: &Key) -> Value {
        let labels = json!({ "app": key.name, "variant": self.immutable_field() });
        let image = if self.is_unsigned {
            "unsigned"
        } else if self.crashes {
            "crash-after-1"
        } else {
            "signed"
        };
        let container = json!({ "name": "c", "image": format!("{image}:{}", self.version) });
        let mut spec = json!({ "replicas": 1, "selector": { "matchLabels": labels },
            "template": { "metadata": { "labels": labels }, "spec": { "containers": [container] } } });
        if key.kind == Kind::StatefulSet {
            spec["serviceName"] = json!(key.name);
            spec["volumeClaimTemplates"] =
                json!([{ "metadata": { "name": "volume" }, "spec": claim_spec("standard") }]);
        }
        spec
    }
}

pub(crate) fn claim_spec(class: &str) -> Value {
    json!({ "accessModes": ["ReadWriteOnce"], "storageClassName": class,
        "resources": { "requests": { "storage": "1Gi" } } })
}

pub(crate) fn crd(kind: Kind) -> Value {
    let (group, _, name) = kind.names();
    let schema = json!({ "type": "object", "x-kubernetes-preserve-unknown-fields": true });
    json!({ "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": { "name": kind.resource() },
        "spec": { "group": group, "scope": "Namespaced", "names": { "kind": name, "plural": kind.plural() },
            "versions": [{ "name": "v1", "served": true, "storage": true, "schema": { "openAPIV3Schema": schema } }] } })
}

/// The [`Object::version`] of an object on a cluster.
pub(crate) fn version_of(object: &Value) -> u64 {
    let version = object["metadata"]["annotations"][VERSION].as_str();
    version
        .and_then(|text| text.parse().ok())
        .unwrap_or_default()
}

/// The [`Object::immutable_field`] of an object on a cluster, if its kind has one.
pub(crate) fn immutable_field_of(object: &Value) -> Option<&str> {
    let spec = &object["spec"];
    let variant = &spec["selector"]["matchLabels"]["variant"];
    spec["storageClassName"].as_str().or(variant.as_str())
}

/// Whether all Pods of a workload run its current template.
pub(crate) fn is_available(workload: &Value) -> bool {
    let (status, replicas) = (&workload["status"], &workload["spec"]["replicas"]);
    status["observedGeneration"] == workload["metadata"]["generation"]
        && status["availableReplicas"] == *replicas
        && status["unavailableReplicas"].is_null()
}

pub(crate) fn is_bound(claim: &Value) -> bool {
    claim["status"]["phase"] == "Bound"
}

pub(crate) fn is_terminating(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}

/// Whether an object has the operator's finalizer.
pub(crate) fn is_guarded(object: &Value) -> bool {
    let finalizers = object["metadata"]["finalizers"].as_array();
    finalizers.is_some_and(|all| all.iter().any(|it| it == FINALIZER))
}

/// The placements that an object on a cluster names as its owners.
pub(crate) fn owners_of(object: &Value) -> Vec<&str> {
    let references = object["metadata"]["ownerReferences"].as_array();
    let works = references
        .into_iter()
        .flatten()
        .filter(|owner| owner["kind"] == "AppliedWork");
    let names = works.filter_map(|work| text(work, "/name").strip_suffix("-work"));
    names.filter_map(|name| name.rsplit('.').next()).collect()
}
