//! Matches overrides against placements, objects and clusters.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use windlass_api::overrides::{
    ClusterResourceOverrideSpec, OverrideRule, OverrideType, PlacementRef, ResourceOverrideSpec,
    ResourceScope, ResourceSelector,
};
use windlass_api::placement::ResourceSelectorTerm;
use windlass_migrate::snapshot::Edition;
use windlass_scheduler::selector::{SelectorError, matches};
use windlass_status::digest::Digest;

use crate::error::{OverrideName, RenderError};
use crate::object::ObjectId;
use crate::subject::{PlacementKey, Subject};
use crate::variables::substitute;
use crate::{Cluster, View};

/// A ClusterResourceOverride or a ResourceOverride.
#[derive(Clone, Debug)]
pub struct Override<'a> {
    /// The namespace and name of the override's snapshot.
    pub name: OverrideName,
    pub(crate) placement: Option<&'a PlacementRef>,
    selectors: OverrideSelectors<'a>,
    pub(crate) rules: &'a [OverrideRule],
    /// Whether its author may have rights in only one namespace.
    pub(crate) is_confined: bool,
    /// The rules of its snapshot.
    pub(crate) edition: Edition,
}

#[derive(Clone, Copy, Debug)]
enum OverrideSelectors<'a> {
    Cluster(&'a [ResourceSelectorTerm]),
    Namespace(&'a str, &'a [ResourceSelector]),
}

impl<'a> Override<'a> {
    /// Wraps the spec of a ClusterResourceOverride. `snapshot` is the name of its snapshot.
    #[must_use]
    pub fn of_cluster(snapshot: &str, spec: &'a ClusterResourceOverrideSpec) -> Self {
        Self {
            name: OverrideName {
                namespace: None,
                name: snapshot.to_owned(),
            },
            placement: spec.placement.as_ref(),
            selectors: OverrideSelectors::Cluster(&spec.cluster_resource_selectors),
            rules: &spec.policy.override_rules,
            is_confined: false,
            edition: Edition::Latest,
        }
    }

    /// Wraps the spec of a ResourceOverride. `snapshot` is the name of its snapshot.
    #[must_use]
    pub fn of_namespace(
        namespace: &'a str,
        snapshot: &str,
        spec: &'a ResourceOverrideSpec,
    ) -> Self {
        Self {
            name: OverrideName {
                namespace: Some(namespace.to_owned()),
                name: snapshot.to_owned(),
            },
            placement: spec.placement.as_ref(),
            selectors: OverrideSelectors::Namespace(namespace, &spec.resource_selectors),
            rules: &spec.policy.override_rules,
            is_confined: true,
            edition: Edition::Latest,
        }
    }

    /// Whether the override applies to this placement:
    ///
    /// | `spec.placement` | ClusterResourceOverride | ResourceOverride |
    /// |---|---|---|
    /// | absent | every placement | every placement |
    /// | scope Cluster | the ClusterResourcePlacement of that name | the same |
    /// | scope Namespaced | none | the ResourcePlacement of that name in its own namespace |
    #[must_use]
    pub fn is_for(&self, placement: PlacementKey<'_>) -> bool {
        match self.placement {
            None => true,
            Some(reference) => self.resolve_placement_ref(reference) == Some(placement),
        }
    }

    /// Resolves `spec.placement` to a key. Returns `None` if a ClusterResourceOverride refers to a namespaced
    /// placement.
    pub(crate) fn resolve_placement_ref(
        &self,
        reference: &'a PlacementRef,
    ) -> Option<PlacementKey<'a>> {
        let namespace = match (
            reference.scope.unwrap_or(ResourceScope::Cluster),
            self.selectors,
        ) {
            (ResourceScope::Cluster, _) => None,
            (ResourceScope::Namespaced, OverrideSelectors::Cluster(_)) => return None,
            (ResourceScope::Namespaced, OverrideSelectors::Namespace(namespace, _)) => {
                Some(namespace)
            }
        };
        Some(PlacementKey {
            namespace,
            name: &reference.name,
        })
    }

    /// The namespace of a ResourceOverride.
    pub(crate) const fn namespace(&self) -> Option<&'a str> {
        match self.selectors {
            OverrideSelectors::Cluster(_) => None,
            OverrideSelectors::Namespace(own, _) => Some(own),
        }
    }

    /// Returns the override's index keys: the placement that it refers to, or else the objects that it selects.
    #[must_use]
    pub fn subjects(&self) -> Vec<Subject<'a>> {
        if let Some(reference) = self.placement {
            let named = self.resolve_placement_ref(reference);
            return named.map(Subject::Placement).into_iter().collect();
        }
        let terms = match self.selectors {
            OverrideSelectors::Namespace(own, _) => return vec![Subject::Namespace(own)],
            OverrideSelectors::Cluster(terms) => terms,
        };
        let mut subjects = Vec::with_capacity(terms.len());
        for term in terms {
            let Some(name) = term.name.as_deref() else {
                continue;
            };
            subjects.push(Subject::Object {
                group: &term.group,
                version: &term.version,
                kind: &term.kind,
                name,
            });
            if is_namespace(term) {
                subjects.push(Subject::Namespace(name));
            }
        }
        subjects
    }

    /// Whether the override selects this object:
    ///
    /// | selector of | selects |
    /// |---|---|
    /// | ClusterResourceOverride | the cluster-scoped object of that group, version, kind and name |
    /// | the same, a core/v1 Namespace | also everything in that namespace |
    /// | ResourceOverride | the object of that group, version, kind and name in the override's namespace |
    #[must_use]
    pub fn selects(&self, id: &ObjectId<'_>) -> bool {
        match (self.selectors, id.namespace) {
            (OverrideSelectors::Cluster(terms), None) => terms.iter().any(|term| {
                let same =
                    term.group == id.group && term.version == id.version && term.kind == id.kind;
                same && term.name.as_deref() == Some(id.name)
            }),
            (OverrideSelectors::Cluster(terms), Some(namespace)) => terms
                .iter()
                .any(|term| is_namespace(term) && term.name.as_deref() == Some(namespace)),
            (OverrideSelectors::Namespace(own, terms), namespace) => {
                namespace == Some(own)
                    && terms.iter().any(|term| {
                        (term.group.as_str(), term.version.as_str()) == (id.group, id.version)
                            && term.kind == id.kind
                            && term.name == id.name
                    })
            }
        }
    }

    /// Whether any rule matches the cluster. A rule with an invalid selector matches every cluster, so that the error
    /// is reported wherever the rule may have been meant to apply.
    #[must_use]
    pub fn matches(&self, cluster: Cluster<'_>) -> bool {
        self.rules
            .iter()
            .any(|rule| rule_matches(rule, cluster).unwrap_or(true))
    }

    /// The positions of the rules that match a cluster.
    #[must_use]
    pub fn matching_rules(&self, cluster: Cluster<'_>) -> Vec<usize> {
        let all = self.rules.iter().enumerate();
        let matching = all.filter(|(_, rule)| rule_matches(rule, cluster).unwrap_or(true));
        matching.map(|(at, _)| at).collect()
    }

    /// Whether a rule of type Delete keeps this object off the cluster.
    #[must_use]
    pub fn deletes(&self, id: &ObjectId<'_>, cluster: Cluster<'_>) -> bool {
        let deletes = |rule: &OverrideRule| {
            rule.override_type == Some(OverrideType::Delete)
                && rule_matches(rule, cluster).unwrap_or(false)
        };
        self.rules.iter().any(deletes) && self.selects(id)
    }

    /// Applies the override by the rules that its snapshot was made with.
    #[must_use]
    pub const fn in_edition(mut self, edition: Edition) -> Self {
        self.edition = edition;
        self
    }

    /// Marks an app's own override. The limits for tenants don't apply if an administrator has placed the app.
    pub(crate) const fn in_app_files(mut self, is_vouched: bool) -> Self {
        self.is_confined &= !is_vouched;
        self
    }

    /// Its `name` if a rule matches the cluster. If only some of its rules match, their indexes follow.
    #[must_use]
    pub fn describe_for(&self, name: &str, cluster: Cluster<'_>) -> Option<String> {
        let rules = self.rules.iter().enumerate();
        let matching = rules.filter(|it| rule_matches(it.1, cluster).unwrap_or_default());
        let indexes = Vec::from_iter(matching.map(|it| it.0.to_string()));
        match indexes.len() {
            0 => None,
            all if all == self.rules.len() => Some(name.to_owned()),
            _ => Some(format!("{name} (overrideRules[{}])", indexes.join(","))),
        }
    }

    /// Whether its author may have rights in only one namespace.
    #[must_use]
    pub const fn is_confined(&self) -> bool {
        self.is_confined
    }
}

fn is_namespace(term: &ResourceSelectorTerm) -> bool {
    term.group.is_empty() && term.version == "v1" && term.kind == "Namespace"
}

/// Whether any term of the rule's selector matches the cluster's labels. A missing selector matches no cluster, and an
/// empty list of terms matches all. A term without a label selector matches nothing, because overrides can't select by
/// properties.
fn rule_matches(rule: &OverrideRule, cluster: Cluster<'_>) -> Result<bool, SelectorError> {
    let Some(selector) = &rule.cluster_selector else {
        return Ok(false);
    };
    if selector.cluster_selector_terms.is_empty() {
        return Ok(true);
    }
    let mut any = false;
    for term in &selector.cluster_selector_terms {
        if let Some(labels) = &term.label_selector {
            any |= matches(labels, cluster.labels)?;
        }
    }
    Ok(any)
}

/// The rules of an override that match one cluster.
pub(crate) struct MatchedOverride<'a> {
    pub source: &'a Override<'a>,
    /// The matching rules, with their indexes.
    pub rules: Vec<(usize, &'a OverrideRule)>,
}

/// Returns the overrides with rules that match the cluster, in order. Adds an error for each invalid selector.
pub(crate) fn matching_overrides<'a>(
    view: &View<'a>,
    errors: &mut Vec<RenderError>,
) -> Vec<MatchedOverride<'a>> {
    let mut all = Vec::new();
    for source in view.overrides.iter().filter(|o| o.is_for(view.placement)) {
        let mut rules = Vec::new();
        for (position, rule) in source.rules.iter().enumerate() {
            match rule_matches(rule, view.cluster) {
                Ok(true) => rules.push((position, rule)),
                Ok(false) => {}
                Err(why) => errors.push(RenderError {
                    cluster: view.cluster.name.to_owned(),
                    object: None,
                    envelope: None,
                    by: Some(source.name.clone()),
                    rule: Some(position),
                    path: None,
                    why: format!("clusterSelector: {why}"),
                }),
            }
        }
        if !rules.is_empty() {
            all.push(MatchedOverride { source, rules });
        }
    }
    all
}

/// Summarizes the effect of the overrides on a cluster, as input for the binding's digest. The map is empty if no rule
/// matches. Equal maps give equal manifests, regardless of snapshot names and of rules for other clusters.
#[must_use]
pub fn effects(
    overrides: &[Override<'_>],
    placement: PlacementKey<'_>,
    cluster: Cluster<'_>,
) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    for source in overrides.iter().filter(|o| o.is_for(placement)) {
        let rules: Vec<Value> = source
            .rules
            .iter()
            .filter_map(|rule| rule_effect(rule, cluster))
            .collect();
        if rules.is_empty() {
            continue;
        }
        let digest = Digest::of_json(&json!([selectors_as_json(source.selectors), rules]));
        all.insert(format!("override {:05}", all.len()), digest.to_string());
    }
    all
}

fn rule_effect(rule: &OverrideRule, cluster: Cluster<'_>) -> Option<Value> {
    match rule_matches(rule, cluster) {
        Ok(true) => {}
        Ok(false) => return None,
        Err(why) => return Some(json!({ "unreadable": why.to_string() })),
    }
    if rule.override_type == Some(OverrideType::Delete) {
        return Some(json!("delete"));
    }
    let patches = rule.json_patch_overrides.as_deref().unwrap_or_default();
    let patches: Vec<Value> = patches
        .iter()
        .map(|patch| {
            let value = patch.value.as_ref().map(|value| &value.0);
            let value = value.map(|value| match substitute(value, cluster) {
                Ok(value) => json!([value]),
                Err(why) => json!({ "unreadable": why }),
            });
            json!([patch.op, patch.path, value])
        })
        .collect();
    Some(Value::Array(patches))
}

fn selectors_as_json(selectors: OverrideSelectors<'_>) -> Value {
    match selectors {
        OverrideSelectors::Cluster(terms) => json!(terms),
        OverrideSelectors::Namespace(namespace, terms) => json!([namespace, terms]),
    }
}
