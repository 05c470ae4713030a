//! Placements and overrides, and their manifests.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::objects::{Key, Kind, OPERATOR, OVERRIDDEN_REPLICAS, PARTS, PLACEMENT_API};

pub(crate) const PROTECTION: &str = "windlass.dev/deletion-protection";
/// The values of the clusters' label `env`.
pub(crate) const ENVS: [&str; 2] = ["prod", "test"];

/// The part of its app that a placement selects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// A ClusterResourcePlacement of the Namespace with its contents. The operator's also selects its CRD.
    Whole,
    /// A ClusterResourcePlacement of the Namespace alone.
    NamespaceOnly,
    /// A ResourcePlacement of the objects with these values of the label `part`.
    Parts(BTreeSet<&'static str>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Policy {
    /// PickAll, of the clusters that have had this value of the label `env`, or of all clusters.
    All(Option<&'static str>),
    Fixed(Vec<&'static str>),
}

impl Policy {
    /// Returns a policy of the same type, with a typo that selects no cluster.
    pub(crate) fn mistyped(&self) -> Self {
        match self {
            Self::All(_) => Self::All(Some("prdo")),
            Self::Fixed(_) => Self::Fixed(vec!["membre-1"]),
        }
    }

    fn manifest(&self) -> Value {
        match self {
            Self::All(None) => json!({ "placementType": "PickAll" }),
            // A cluster that lost this label would be paused, and the model doesn't cover pauses.
            Self::All(Some(env)) => {
                let term =
                    json!({ "labelSelector": { "matchLabels": { format!("had-{env}"): "true" } } });
                json!({ "placementType": "PickAll", "affinity": { "clusterAffinity": {
                "requiredDuringSchedulingIgnoredDuringExecution": { "clusterSelectorTerms": [term] } } } })
            }
            Self::Fixed(names) => json!({ "placementType": "PickFixed", "clusterNames": names }),
        }
    }
}

fn cluster_selector(env: Option<&str>) -> Value {
    let terms = env.map(|env| json!({ "labelSelector": { "matchLabels": { "env": env } } }));
    json!({ "clusterSelectorTerms": Vec::from_iter(terms) })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protection {
    Off,
    True,
    All,
}

/// The user's settings for a placement.
#[derive(Clone, Debug)]
pub(crate) struct Spec {
    pub app: String,
    pub scope: Scope,
    pub policy: Policy,
    pub protection: Protection,
    pub max_unavailable: u64,
    /// Whether a typo keeps all selectors from matching.
    pub has_typo: bool,
}

impl Spec {
    pub(crate) fn new(app: &str, scope: Scope, policy: Policy) -> Self {
        Self {
            app: app.to_owned(),
            scope,
            policy,
            protection: Protection::Off,
            max_unavailable: 1,
            has_typo: false,
        }
    }

    /// Whether the placement selects all parts of an app, and could do without some.
    pub(crate) fn is_divisible(&self) -> bool {
        self.app != OPERATOR && [Scope::Whole, Scope::Parts(PARTS.into())].contains(&self.scope)
    }

    pub(crate) fn is_namespaced(&self) -> bool {
        matches!(self.scope, Scope::Parts(_))
    }

    pub(crate) fn kind(&self) -> &'static str {
        match self.is_namespaced() {
            true => "ResourcePlacement",
            false => "ClusterResourcePlacement",
        }
    }

    pub(crate) fn path(&self, name: &str) -> String {
        match self.is_namespaced() {
            true => format!(
                "/apis/{PLACEMENT_API}/namespaces/{}/resourceplacements/{name}",
                self.app
            ),
            false => format!("/apis/{PLACEMENT_API}/clusterresourceplacements/{name}"),
        }
    }

    /// Builds the placement's manifest. A ResourcePlacement has one selector for each of `kinds`.
    pub(crate) fn manifest(&self, name: &str, kinds: &BTreeSet<Kind>) -> Value {
        let mut namespace = Kind::Namespace.selector();
        let typed = |word: &str| format!("{word}{}", if self.has_typo { "x" } else { "" });
        namespace["name"] = json!(typed(&self.app));
        let selectors = match &self.scope {
            Scope::Whole if self.app == OPERATOR => {
                let mut definition = Kind::Definition.selector();
                definition["name"] = json!(typed(&Key::definition().name));
                vec![namespace, definition]
            }
            Scope::Whole => vec![namespace],
            Scope::NamespaceOnly => {
                namespace["selectionScope"] = json!("NamespaceOnly");
                vec![namespace]
            }
            Scope::Parts(parts) => kinds.iter().map(|kind| {
                let mut selector = kind.selector();
                selector["labelSelector"] =
                    json!({ "matchExpressions": [{ "key": typed("part"), "operator": "In", "values": parts }] });
                selector
            }).collect(),
        };
        let rolling =
            json!({ "maxUnavailable": self.max_unavailable, "unavailablePeriodSeconds": 1 });
        let mut manifest = json!({ "apiVersion": PLACEMENT_API, "kind": self.kind(), "metadata": { "name": name },
            "spec": { "resourceSelectors": selectors, "policy": self.policy.manifest(),
                "strategy": { "type": "RollingUpdate", "rollingUpdate": rolling } } });
        match self.protection {
            Protection::Off => {}
            Protection::True => manifest["metadata"]["annotations"] = json!({ PROTECTION: "true" }),
            Protection::All => manifest["metadata"]["annotations"] = json!({ PROTECTION: "all" }),
        }
        manifest
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Sets the replicas of a Deployment.
    Replicas,
    /// Sets the storage class of a PVC, which is immutable.
    StorageClass,
    Delete,
}

/// A ResourceOverride of one object, for all placements.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Override {
    pub effect: Effect,
    /// The `env` label of the clusters that the override applies to. `None` means all clusters.
    pub env: Option<&'static str>,
}

impl Override {
    pub(crate) fn path(key: &Key) -> String {
        format!(
            "/apis/{PLACEMENT_API}/namespaces/{}/resourceoverrides/{}",
            key.app, key.name
        )
    }

    pub(crate) fn manifest(&self, key: &Key) -> Value {
        let patch = |path: &str, value: Value| json!({ "jsonPatchOverrides": [{ "op": "replace", "path": path, "value": value }] });
        let mut rule = match self.effect {
            Effect::Replicas => patch("/spec/replicas", json!(OVERRIDDEN_REPLICAS)),
            Effect::StorageClass => patch("/spec/storageClassName", json!("overridden")),
            Effect::Delete => json!({ "overrideType": "Delete" }),
        };
        rule["clusterSelector"] = cluster_selector(self.env);
        let mut selector = key.kind.selector();
        selector["name"] = json!(key.name);
        json!({ "apiVersion": PLACEMENT_API, "kind": "ResourceOverride", "metadata": { "name": key.name },
            "spec": { "resourceSelectors": [selector], "policy": { "overrideRules": [rule] } } })
    }
}
