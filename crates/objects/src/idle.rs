//! Explains why an override has no effect.

use std::fmt;

use windlass_api::overrides::ResourceScope;

use crate::Cluster;
use crate::object::ObjectId;
use crate::overrides::Override;
use crate::subject::PlacementKey;

/// The objects and clusters of a placement, against which overrides are checked.
#[derive(Clone, Debug)]
pub struct Placed<'a> {
    /// The placement's namespace and name.
    pub key: PlacementKey<'a>,
    /// The objects that the placement places. `None` if they are unknown.
    pub objects: Option<Vec<ObjectId<'a>>>,
    /// The clusters that the placement has selected.
    pub clusters: Vec<Cluster<'a>>,
}

impl fmt::Display for PlacementKey<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.namespace {
            Some(namespace) => write!(f, "ResourcePlacement {namespace}/{}", self.name),
            None => write!(f, "ClusterResourcePlacement {}", self.name),
        }
    }
}

impl Override<'_> {
    /// Whether the override may be intended for this placement: it refers to the placement, even if in the wrong
    /// scope, or selects one of its objects.
    #[must_use]
    pub fn may_mean(&self, placement: &Placed<'_>) -> bool {
        match self.placement {
            Some(reference) => {
                let own = self.namespace();
                let is_near = placement
                    .key
                    .namespace
                    .is_none_or(|other| own == Some(other));
                is_near && reference.name == placement.key.name
            }
            None => self.selects_any_object_in(placement),
        }
    }

    fn selects_any_object_in(&self, placement: &Placed<'_>) -> bool {
        let mut objects = placement.objects.iter().flatten();
        objects.any(|id| self.selects(id))
    }

    /// Explains why the override changes nothing on any cluster of these placements. Returns `None` if it may have an
    /// effect.
    #[must_use]
    pub fn idle(&self, placements: &[Placed<'_>]) -> Option<String> {
        let own: Vec<&Placed<'_>> = placements
            .iter()
            .filter(|placement| self.is_for(placement.key))
            .collect();
        if own.iter().any(|placement| placement.objects.is_none()) {
            return None;
        }

        let selected: Vec<&&Placed<'_>> = own
            .iter()
            .filter(|it| self.selects_any_object_in(it))
            .collect();
        let clusters = selected.iter().flat_map(|placement| &placement.clusters);
        if clusters.clone().any(|cluster| self.matches(*cluster)) {
            return None;
        }
        Some(match (own.as_slice(), selected.first()) {
            ([], _) => self.why_no_placement_matches(placements),
            (_, Some(_)) if clusters.count() == 0 => return None,
            (_, Some(placement)) => format!(
                "none of its rules matches a cluster that {} selected{}",
                placement.key,
                self.missing_selector_hint()
            ),
            ([placement], None) => {
                format!("its resource selectors match nothing in {}", placement.key)
            }
            (_, None) => "its resource selectors match nothing in any placement".to_owned(),
        })
    }

    /// Explains why the override applies to none of the placements.
    fn why_no_placement_matches(&self, placements: &[Placed<'_>]) -> String {
        let Some(reference) = self.placement else {
            return "there is no placement".to_owned();
        };
        let Some(named) = self.resolve_placement_ref(reference) else {
            return "a ClusterResourceOverride applies only to a ClusterResourcePlacement; set spec.placement.scope \
                    to Cluster, or create a ResourceOverride"
                .to_owned();
        };
        let mut same_name = placements.iter().filter(|other| self.may_mean(other));
        match same_name.next() {
            Some(other) => {
                let scope = match other.key.namespace {
                    Some(_) => ResourceScope::Namespaced,
                    None => ResourceScope::Cluster,
                };
                format!(
                    "it applies to {named}, not to {}; to change that, set spec.placement.scope to {scope:?}",
                    other.key
                )
            }
            None => format!("it applies to {named}, which does not exist"),
        }
    }

    fn missing_selector_hint(&self) -> &'static str {
        match self
            .rules
            .iter()
            .any(|rule| rule.cluster_selector.is_none())
        {
            true => {
                "; a rule without clusterSelector matches no cluster (to match all, write clusterSelector: \
                 {clusterSelectorTerms: []})"
            }
            false => "",
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::{Value, json};
    use windlass_api::overrides::{ClusterResourceOverrideSpec, ResourceOverrideSpec};

    use super::*;

    fn spec(placement: Value, name: &str, rule: Value) -> Value {
        let mut rule = rule;
        rule["jsonPatchOverrides"] = json!([{"op": "remove", "path": "/data/v"}]);
        let selector = json!({"group": "", "version": "v1", "kind": "ConfigMap", "name": name});
        let mut spec =
            json!({"resourceSelectors": [selector], "policy": {"overrideRules": [rule]}});
        if !placement.is_null() {
            spec["placement"] = placement;
        }
        spec
    }

    #[test]
    fn override_without_effect_reports_the_reason() {
        let objects = [
            ("Namespace", None, "rosc"),
            ("ConfigMap", Some("rosc"), "c"),
        ];
        let objects = objects.map(|(kind, namespace, name)| ObjectId {
            group: "",
            version: "v1",
            kind,
            namespace,
            name,
        });
        let labels = BTreeMap::from([("region".to_owned(), "north".to_owned())]);
        let placed = |namespace, name, objects: &[ObjectId<'static>]| Placed {
            key: PlacementKey { namespace, name },
            objects: Some(objects.to_vec()),
            clusters: vec![Cluster {
                name: "m",
                labels: &labels,
            }],
        };
        let placements = [
            placed(None, "rosc", &objects[..1]),
            placed(Some("rosc"), "app", &objects[1..]),
        ];
        let every = json!({"clusterSelector": {"clusterSelectorTerms": []}});
        let south = json!({"clusterSelector": {"clusterSelectorTerms": [
            {"labelSelector": {"matchLabels": {"region": "south"}}}]}});
        let app = json!({"name": "app", "scope": "Namespaced"});
        for (spec, expected) in [
            (spec(app.clone(), "c", every.clone()), None),
            (spec(Value::Null, "c", every.clone()), None),
            (
                spec(json!({"name": "app"}), "c", every.clone()),
                Some("set spec.placement.scope to Namespaced"),
            ),
            (
                spec(
                    json!({"name": "rosc", "scope": "Namespaced"}),
                    "c",
                    every.clone(),
                ),
                Some("set spec.placement.scope to Cluster"),
            ),
            (
                spec(json!({"name": "other"}), "c", every.clone()),
                Some("it applies to ClusterResourcePlacement other, which does not exist"),
            ),
            (
                spec(app.clone(), "d", every.clone()),
                Some("match nothing in ResourcePlacement rosc/app"),
            ),
            (
                spec(Value::Null, "d", every),
                Some("match nothing in any placement"),
            ),
            (
                spec(app.clone(), "c", south),
                Some("matches a cluster that ResourcePlacement rosc/app selected"),
            ),
            (
                spec(app, "c", json!({})),
                Some("a rule without clusterSelector matches no cluster"),
            ),
        ] {
            let spec: ResourceOverrideSpec = serde_json::from_value(spec).unwrap();
            let idle = Override::of_namespace("rosc", "o", &spec).idle(&placements);
            match expected {
                Some(expected) => assert!(idle.as_deref().unwrap().contains(expected), "{idle:?}"),
                None => assert_eq!(idle, None),
            }
        }
        let scoped = json!({"placement": {"name": "rosc", "scope": "Namespaced"},
            "clusterResourceSelectors": [], "policy": {"overrideRules": []}});
        let scoped: ClusterResourceOverrideSpec = serde_json::from_value(scoped).unwrap();
        let idle = Override::of_cluster("o", &scoped)
            .idle(&placements)
            .unwrap();
        assert!(
            idle.contains("ClusterResourceOverride applies only to"),
            "{idle}"
        );
    }

    #[test]
    fn override_is_not_reported_ineffective_if_objects_are_unknown() {
        let spec = spec(Value::Null, "c", json!({}));
        let spec: ResourceOverrideSpec = serde_json::from_value(spec).unwrap();
        let placement = Placed {
            key: PlacementKey {
                namespace: None,
                name: "web",
            },
            objects: None,
            clusters: Vec::new(),
        };
        assert_eq!(
            Override::of_namespace("rosc", "o", &spec).idle(&[placement]),
            None
        );
    }
}
