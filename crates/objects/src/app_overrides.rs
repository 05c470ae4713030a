//! The overrides in the envelopes of an app from `windlass place`. They are part of its version, so they start, end and
//! roll back with it, and they need no namespace on the hub. They are never placed.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_api::overrides::{
    ClusterResourceOverrideSpec, JsonPatchOperator, JsonPatchOverride, OverrideRule,
    ResourceOverrideSpec,
};
use windlass_api::raw::RawValue;
use windlass_api::{ObjectKey, PLACEMENT_GROUP};

use crate::fields::{app_of, is_vouched};
use crate::manifest::Manifest;
use crate::object::ObjectId;
use crate::overrides::Override;
use crate::pods::items;
use crate::variables::substitute_with;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AppOverride {
    name: String,
    /// Empty for a ClusterResourceOverride.
    namespace: String,
    spec: AppOverrideSpec,
    /// An administrator has placed the app, so the limits for tenants don't apply.
    #[serde(skip)]
    is_vouched: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum AppOverrideSpec {
    Cluster(ClusterResourceOverrideSpec),
    Namespaced(ResourceOverrideSpec),
}

#[must_use]
pub fn is_override(object: &Value) -> bool {
    (object["kind"] == "ResourceOverride" || object["kind"] == "ClusterResourceOverride")
        && ObjectId::of(object).group == PLACEMENT_GROUP
}

/// The resource selectors of an override.
pub fn selectors_of(one: &Value) -> impl Iterator<Item = &Value> {
    let lists =
        ["resourceSelectors", "clusterResourceSelectors"].map(|it| one["spec"][it].as_array());
    lists.into_iter().flatten().flatten()
}

/// Whether an object is an override that may set the values of a Secret.
#[must_use]
pub fn may_set_secret_values(object: &Value) -> bool {
    !secret_patches(object).is_empty()
}

/// Whether an object is an override whose selectors name only Secrets, or their Namespaces.
pub(crate) fn selects_only_secrets(object: &Value) -> bool {
    is_override(object) && selectors_of(object).all(may_select_secret)
}

fn may_select_secret(selector: &Value) -> bool {
    selector["kind"] == "Secret" || selector["kind"] == "Namespace"
}

/// The pointers to what an override writes into `data` and `stringData`, if it may select a Secret.
pub(crate) fn secret_patches(object: &Value) -> Vec<String> {
    if !is_override(object) || !selectors_of(object).any(may_select_secret) {
        return Vec::new();
    }
    let rules = items(&object["spec"]["policy"]["overrideRules"]);
    let mut pointers = Vec::new();
    for (rule, patches) in rules.map(|it| &it["jsonPatchOverrides"]).enumerate() {
        for (at, patch) in items(patches).enumerate() {
            let path = patch["path"].as_str().unwrap_or_default();
            if path.starts_with("/data") || path.starts_with("/stringData") {
                pointers.push(format!(
                    "/spec/policy/overrideRules/{rule}/jsonPatchOverrides/{at}/value"
                ));
            }
        }
    }
    pointers
}

/// The manifests of an opened snapshot that are no overrides.
#[must_use]
pub fn without_overrides(manifests: &Arc<[Arc<Manifest>]>) -> Arc<[Arc<Manifest>]> {
    let is_placed = |it: &&Arc<Manifest>| !is_override(&it.object);
    match manifests.iter().all(|it| is_placed(&it)) {
        true => Arc::clone(manifests),
        false => manifests.iter().filter(is_placed).cloned().collect(),
    }
}

impl AppOverride {
    /// Reads an override. `limit` is the namespace of a tenant's envelope.
    ///
    /// # Errors
    /// It is malformed, or beyond that limit.
    pub fn read(object: &Value, limit: Option<&str>, is_vouched: bool) -> Result<Self, String> {
        let (id, spec) = (ObjectId::of(object), &object["spec"]);
        if !is_vouched && (limit.is_none() || id.namespace != limit) {
            return Err(format!(
                "{id}: a ResourcePlacement can have only ResourceOverrides of its own namespace"
            ));
        }
        let spec = match (id.kind, id.namespace) {
            ("ResourceOverride", Some(_)) => {
                Deserialize::deserialize(spec).map(AppOverrideSpec::Namespaced)
            }
            ("ClusterResourceOverride", None) => {
                Deserialize::deserialize(spec).map(AppOverrideSpec::Cluster)
            }
            _ => return Err(format!("{id} has the wrong scope for its kind")),
        };
        Ok(Self {
            name: id.name.to_owned(),
            namespace: id.namespace.unwrap_or_default().to_owned(),
            // The parser's message may quote a value.
            spec: spec.map_err(|_| format!("the spec of {id} is not valid"))?,
            is_vouched,
        })
    }

    /// The overrides in an envelope.
    pub(crate) fn find_in_envelope(envelope: &Value) -> impl Iterator<Item = Self> {
        let data = envelope["data"]
            .as_object()
            .filter(|_| app_of(envelope).is_some());
        let all = data.into_iter().flat_map(|it| it.values());
        all.filter(|it| is_override(it)).filter_map(|it| {
            Self::read(it, ObjectId::of(envelope).namespace, is_vouched(envelope)).ok()
        })
    }

    /// The overrides among the manifests of an opened snapshot.
    pub fn find_in_manifests(manifests: &[Arc<Manifest>]) -> impl Iterator<Item = Self> {
        let all = manifests.iter().filter(|it| is_override(&it.object));
        all.filter_map(|it| {
            let limit = it.envelope.as_ref()?.namespace.as_deref();
            Self::read(&it.object, limit, it.vouched).ok()
        })
    }

    #[must_use]
    pub fn key(&self) -> ObjectKey {
        ObjectKey::namespaced(&self.namespace, &self.name)
    }

    #[must_use]
    pub fn as_override(&self) -> Override<'_> {
        let view = match &self.spec {
            AppOverrideSpec::Cluster(spec) => Override::of_cluster(&self.name, spec),
            AppOverrideSpec::Namespaced(spec) => {
                Override::of_namespace(&self.namespace, &self.name, spec)
            }
        };
        view.in_app_files(self.is_vouched)
    }

    /// Replaces each rule's patches by the variables that they use. The result is small and has no secrets, but it
    /// still shows whether two clusters get the same objects from this version.
    #[must_use]
    pub fn into_outline(mut self) -> Self {
        let policy = match &mut self.spec {
            AppOverrideSpec::Cluster(spec) => &mut spec.policy,
            AppOverrideSpec::Namespaced(spec) => &mut spec.policy,
        };
        for (position, rule) in policy.override_rules.iter_mut().enumerate() {
            keep_only_variables(position, rule);
        }
        self
    }
}

impl fmt::Display for AppOverride {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.spec {
            AppOverrideSpec::Cluster(_) => write!(f, "ClusterResourceOverride {}", self.key()),
            AppOverrideSpec::Namespaced(_) => write!(f, "ResourceOverride {}", self.key()),
        }
    }
}

fn keep_only_variables(position: usize, rule: &mut OverrideRule) {
    let mut variables = BTreeSet::new();
    let patches = rule.json_patch_overrides.take().into_iter().flatten();
    for value in patches.filter_map(|it| it.value) {
        // A malformed variable fails on every cluster alike.
        drop(substitute_with(&value.0, &mut |variable| {
            variables.insert(variable.to_string());
            Ok(String::new())
        }));
    }
    rule.json_patch_overrides = Some(vec![JsonPatchOverride {
        op: JsonPatchOperator::Add,
        path: format!("/{position}"),
        value: Some(RawValue(json!(variables))),
    }]);
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::{Cluster, PlacementKey, effects};

    #[test]
    fn outline_tells_the_same_clusters_apart_as_its_override_and_has_no_values() {
        let rule = |env: &str, value: &str| {
            json!({"clusterSelector": {"clusterSelectorTerms": [{"labelSelector": {"matchLabels": {"env": env}}}]},
                "jsonPatchOverrides": [{"op": "add", "path": "/data/a", "value": value}]})
        };
        let rules = [
            rule("a", "secret-1"),
            rule("b", "secret-2"),
            rule("c", "secret-${MEMBER-CLUSTER-NAME}"),
        ];
        let object = json!({"kind": "ResourceOverride", "metadata": {"name": "o", "namespace": "n"},
            "spec": {"resourceSelectors": [], "policy": {"overrideRules": rules}}});
        let whole = AppOverride::read(&object, Some("n"), false).unwrap();
        let stored = json!(whole.clone().into_outline());
        assert!(!stored.to_string().contains("secret"), "{stored}");
        let alike = |one: &AppOverride| {
            let clusters = [
                ("1", "a"),
                ("2", "a"),
                ("3", "b"),
                ("4", "c"),
                ("5", "c"),
                ("6", "d"),
            ];
            let all = clusters.map(|(name, env)| {
                let labels = &BTreeMap::from([("env".to_owned(), env.to_owned())]);
                let placement = PlacementKey {
                    namespace: None,
                    name: "p",
                };
                effects(&[one.as_override()], placement, Cluster { name, labels })
            });
            all.each_ref()
                .map(|it| all.iter().position(|other| other == it))
        };
        assert_eq!(alike(&whole), [0, 0, 2, 3, 4, 5].map(Some));
        assert_eq!(
            alike(&AppOverride::deserialize(stored).unwrap()),
            alike(&whole)
        );
    }
}
