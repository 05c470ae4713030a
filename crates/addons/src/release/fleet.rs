//! Groups the clusters by the rules of `clusterValues` that they match. Pure.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use windlass_api::addon::render::{RenderDetails, ValuesRule, VariantState, variant_name};
use windlass_api::registry::reasons;
use windlass_objects::Cluster;
use windlass_objects::variables::{ClusterVariable, substitute_with};
use windlass_objects::variants::{
    PlaceholderValues, Variant, VariantRule, VariantTable, matching_rule_names, placeholder,
};
use windlass_status::Digest;

use super::MOST_VARIANTS;
use crate::placed::{Outcome, Why};

/// What the clusters need of an Addon.
#[derive(Debug, Default)]
pub struct FleetVariants {
    pub(super) rules: Vec<VariantRule>,
    pub(super) groups: Vec<VariantGroup>,
}

/// The clusters of one variant.
#[derive(Debug, Default)]
pub(super) struct VariantGroup {
    pub rules: Vec<String>,
    /// The values of those rules, with placeholders.
    pub values: Vec<Value>,
    pub variables: Vec<ClusterVariable>,
    /// Up to three clusters with different values. A chart may cut long ones, so the longest comes first.
    pub samples: Vec<SampleCluster>,
    clusters: usize,
    /// Why the first cluster is no sample.
    lack: Option<String>,
}

#[derive(Debug)]
pub(super) struct SampleCluster {
    pub cluster: String,
    pub filling: PlaceholderValues,
}

impl FleetVariants {
    /// # Errors
    /// A rule is not valid, or there are too many variants.
    pub fn of(rules: &[ValuesRule], clusters: &[Cluster<'_>]) -> Result<Self, Why> {
        let invalid = |why: String| {
            Why::new(
                reasons::INVALID_CLUSTER_VALUES,
                format!("spec.clusterValues: {why}"),
            )
        };
        let mut fleet = Self::default();
        let mut variables = BTreeSet::new();
        let mut values = BTreeMap::new();
        for rule in rules {
            let replaced = substitute_with(&rule.values, &mut |variable| {
                variables.insert(variable.clone());
                Ok(placeholder(variable))
            });
            values.insert(
                &rule.name,
                replaced.map_err(|why| invalid(format!("rule {}: {why}", rule.name)))?,
            );
            fleet.rules.push(VariantRule {
                name: rule.name.clone(),
                label_selector: rule.label_selector.clone(),
            });
        }
        let mut members = BTreeMap::<_, Vec<_>>::new();
        for cluster in clusters.iter().filter(|_| !rules.is_empty()) {
            let matched = matching_rule_names(&fleet.rules, *cluster).map_err(invalid)?;
            members.entry(matched).or_default().push(*cluster);
        }
        if members.len() > MOST_VARIANTS {
            let message = format!(
                "The clusters match {} combinations of spec.clusterValues, but at most {MOST_VARIANTS} are allowed, \
                 so the hub renders nothing new; replace rules for single clusters with variables",
                members.len()
            );
            return Err(Why::new(reasons::TOO_MANY_VARIANTS, message));
        }
        for (rules, clusters) in members {
            let values = Vec::from_iter(rules.iter().filter_map(|it| values.get(it)).cloned());
            fleet
                .groups
                .push(VariantGroup::of(rules, values, &variables, clusters));
        }
        Ok(fleet)
    }

    pub(super) fn group(&self, rules: &[String]) -> Option<&VariantGroup> {
        self.groups.iter().find(|it| it.rules == rules)
    }

    /// The rendered variant of an earlier table that the clusters with these rules had, if the rules leave no doubt. A
    /// rule is the same if it has the same name, or else the same selector.
    pub(super) fn previous_variant<'t>(
        &self,
        table: &'t VariantTable,
        rules: &[String],
    ) -> Option<&'t Variant> {
        let fits = |variant: &&Variant| {
            table.rules.iter().all(|old| {
                let mut all = self.rules.iter();
                let named = all.clone().find(|it| it.name == old.name);
                let same = named.or_else(|| all.find(|it| it.label_selector == old.label_selector));
                same.is_none_or(|it| rules.contains(&it.name) == variant.rules.contains(&old.name))
            })
        };
        let mut candidates = table.variants.iter().filter(fits);
        let first = candidates.next().filter(|_| candidates.next().is_none());
        first.filter(|it| it.state == VariantState::Rendered)
    }

    /// A digest of what a render would try that the last one lacks; none if it lacks nothing.
    #[must_use]
    pub fn missing_variants_digest(&self, last: &RenderDetails) -> Option<Digest> {
        let is_missing = |group: &&VariantGroup| {
            let found = last
                .variants
                .iter()
                .flatten()
                .find(|it| it.rules == group.rules);
            found.is_none_or(|it| it.state != VariantState::Rendered && group.can_render())
        };
        let missing = self.groups.iter().filter(is_missing);
        let missing = missing.map(|it| {
            json!([
                it.rules,
                Vec::from_iter(it.samples.iter().map(|it| &it.filling))
            ])
        });
        let missing = Vec::from_iter(missing);
        (!missing.is_empty()).then(|| Digest::of_json(&json!(missing)))
    }

    /// Updates the number of clusters of each variant.
    pub fn update_cluster_counts(&self, details: &mut RenderDetails) {
        for variant in details.variants.iter_mut().flatten() {
            let clusters = self.group(&variant.rules).map_or(0, |it| it.clusters);
            variant.clusters = i32::try_from(clusters).unwrap_or(i32::MAX);
        }
    }

    /// The outcome while no variant can be rendered.
    pub(super) fn waiting_outcome(&self) -> Outcome {
        let lack = self
            .groups
            .iter()
            .find_map(|it| Some((&it.rules, it.lack.as_ref()?)));
        let message = match lack {
            Some((rules, lack)) => format!(
                "No cluster has all that variant {} needs. {lack}",
                variant_name(rules)
            ),
            None => {
                "The hub renders spec.clusterValues when the first cluster has joined.".to_owned()
            }
        };
        Outcome::Waits(Why::new(reasons::WAITING_FOR_VALUES, message))
    }
}

impl VariantGroup {
    /// For values without placeholders.
    pub(super) fn of_values(values: Vec<Value>) -> Self {
        Self {
            values,
            ..Self::default()
        }
    }

    fn of(
        rules: Vec<String>,
        values: Vec<Value>,
        all: &BTreeSet<ClusterVariable>,
        mut clusters: Vec<Cluster<'_>>,
    ) -> Self {
        // A later rule may replace a variable, precisely because its clusters have no value for it.
        let merged = values.iter().fold(json!({}), merge_helm_values).to_string();
        let variables = Vec::from_iter(
            all.iter()
                .filter(|it| merged.contains(&placeholder(it)))
                .cloned(),
        );
        let mut group = Self {
            rules,
            values,
            clusters: clusters.len(),
            ..Self::default()
        };
        if !variables.is_empty() {
            let length = |cluster| {
                variables
                    .iter()
                    .map(|it| it.value_for_cluster(cluster).map_or(0, str::len))
                    .sum::<usize>()
            };
            clusters.sort_by_cached_key(|it| (length(*it), it.name));
            group.variables = variables;
            group.take_sample(clusters.iter().rev());
            group.take_sample(clusters.iter());
            group.take_sample(clusters[clusters.len() / 2..].iter());
        }
        group
    }

    fn take_sample<'a>(&mut self, candidates: impl Iterator<Item = &'a Cluster<'a>>) {
        for cluster in candidates {
            match PlaceholderValues::of(&self.variables, *cluster) {
                Ok(filling) if self.samples.iter().any(|it| it.filling == filling) => return,
                Ok(filling) => {
                    return self.samples.push(SampleCluster {
                        cluster: cluster.name.to_owned(),
                        filling,
                    });
                }
                Err(why) => drop(
                    self.lack
                        .get_or_insert_with(|| format!("Cluster {}: {why}", cluster.name)),
                ),
            }
        }
    }

    /// Variables can't be checked without a sample.
    pub(crate) fn can_render(&self) -> bool {
        self.variables.is_empty() || !self.samples.is_empty()
    }

    pub(crate) fn unrendered_variant(&self) -> Variant {
        Variant {
            rules: self.rules.clone(),
            variables: self.variables.clone(),
            state: VariantState::WaitingForValues,
            error: None,
            rejected: BTreeMap::new(),
        }
    }
}

/// Merges values as Helm merges its files: maps by key, and anything else as a whole.
fn merge_helm_values(below: Value, above: &Value) -> Value {
    match (below, above) {
        (Value::Object(mut below), Value::Object(above)) => {
            for (key, value) in above {
                let merged = merge_helm_values(below.remove(key).unwrap_or_default(), value);
                below.insert(key.clone(), merged);
            }
            below.into()
        }
        _ => above.clone(),
    }
}

#[cfg(test)]
mod tests;
