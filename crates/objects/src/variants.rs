//! Chooses the variant of an Addon's render for one cluster, and fills in its variables.
//!
//! A render with `clusterValues` has a [`VariantTable`] among its objects. An object that all variants share, and that
//! has no placeholder, is stored as it is. Any other names its variants in the annotation
//! `addons.windlass.dev/variants`.

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_api::addon::render::{VariantState, variant_name};
use windlass_api::class;
use windlass_api::registry::keys;
use windlass_scheduler::selector::matches;
use windlass_status::digest::Digest;

use crate::Cluster;
use crate::fields::{self, annotation};
use crate::generated::GeneratedFields;
use crate::manifest::Manifest;
use crate::variables::ClusterVariable;

/// The placeholder for a digest of all of a cluster's variables.
pub const CHECKSUM: &str = "wlvchecksumx";
const KIND: &str = "ClusterValues";

/// The rules and the variants of one render. It is part of the version, so an old version chooses by its own rules.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct VariantTable {
    pub addon: String,
    pub rules: Vec<VariantRule>,
    pub variants: Vec<Variant>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct VariantRule {
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label_selector: Option<LabelSelector>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Variant {
    /// Names of the rules that its clusters match.
    pub rules: Vec<String>,
    pub variables: Vec<ClusterVariable>,
    pub state: VariantState,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Why the chart rejects the values of some clusters, by [`PlaceholderValues::checksum`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub rejected: BTreeMap<String, String>,
}

/// The text for each placeholder on one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct PlaceholderValues(BTreeMap<String, String>);

/// What one cluster gets of a render.
#[derive(Serialize)]
struct VariantChoice {
    variant: String,
    filling: PlaceholderValues,
}

/// What Helm sees instead of a variable. It is valid wherever YAML and Kubernetes expect a name.
#[must_use]
pub fn placeholder(variable: &ClusterVariable) -> String {
    let digest = Digest::of_bytes(variable.to_string().as_bytes()).to_string();
    format!("wlv{}x", &digest[..10])
}

/// False if filling in can't change an object.
#[must_use]
pub fn may_have_placeholder(object: &Value) -> bool {
    PlaceholderValues([("wlv".to_owned(), String::new())].into()).fill_placeholders(object)
        != *object
}

/// The names of the rules that a cluster matches.
///
/// # Errors
/// A selector is not valid.
pub fn matching_rule_names(
    rules: &[VariantRule],
    cluster: Cluster<'_>,
) -> Result<Vec<String>, String> {
    let mut names = Vec::new();
    for VariantRule {
        name,
        label_selector,
    } in rules
    {
        let selector = label_selector.as_ref();
        let is_match = selector.map_or(Ok(true), |it| matches(it, cluster.labels));
        if is_match.map_err(|why| format!("the labelSelector of rule {name}: {why}"))? {
            names.push(name.clone());
        }
    }
    Ok(names)
}

impl PlaceholderValues {
    /// # Errors
    /// The cluster lacks a label or value, or one could break a configuration file that a string contains.
    pub fn of(variables: &[ClusterVariable], cluster: Cluster<'_>) -> Result<Self, String> {
        let mut texts = BTreeMap::new();
        for variable in variables {
            let text = variable.value_for_cluster(cluster)?;
            if text.is_empty() || text.contains(|c: char| c.is_control() || "\"'\\".contains(c)) {
                return Err(format!(
                    "the value of {variable} is empty, or has a line break, a quote or a backslash; change it on the \
                     MemberCluster"
                ));
            }
            texts.insert(placeholder(variable), text.to_owned());
        }
        let checksum = Digest::of_json(&json!(texts)).to_string();
        texts.insert(CHECKSUM.to_owned(), checksum[..16].to_owned());
        Ok(Self(texts))
    }

    /// Identifies the texts.
    #[must_use]
    pub fn checksum(&self) -> &str {
        self.0.get(CHECKSUM).map_or("", String::as_str)
    }

    /// The texts of the variables.
    pub fn texts(&self) -> impl Iterator<Item = &str> {
        let variables = self.0.iter().filter(|(key, _)| *key != CHECKSUM);
        variables.map(|(_, text)| text.as_str())
    }

    /// Replaces the placeholders in strings and keys, and inside the `data` of a Secret.
    #[must_use]
    pub fn fill_placeholders(&self, object: &Value) -> Value {
        let mut filled = self.substitute_in_value(object);
        if fields::is_secret(&filled) {
            let data = Vec::from_iter(fields::leaves(&filled["data"]).into_keys());
            for key in data {
                fields::edit_text(&mut filled, &format!("/data{key}"), &|it| {
                    self.substitute_in_text(it)
                });
            }
        }
        filled
    }

    fn substitute_in_value(&self, value: &Value) -> Value {
        match value {
            Value::String(text) => self.substitute_in_text(text).into(),
            Value::Array(items) => items
                .iter()
                .map(|it| self.substitute_in_value(it))
                .collect(),
            Value::Object(fields) => {
                let filled = fields.iter();
                filled
                    .map(|(key, it)| (self.substitute_in_text(key), self.substitute_in_value(it)))
                    .collect()
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => value.clone(),
        }
    }

    /// One pass from left to right, so that an inserted value is never searched.
    fn substitute_in_text(&self, mut rest: &str) -> String {
        let mut done = String::with_capacity(rest.len());
        while let Some(at) = rest.find("wlv") {
            done.push_str(&rest[..at]);
            rest = &rest[at..];
            let found = self.0.iter().find(|(key, _)| rest.starts_with(*key));
            let (key, text) = found.map_or(("wlv", "wlv"), |(key, text)| (&**key, &**text));
            done.push_str(text);
            rest = &rest[key.len()..];
        }
        done + rest
    }
}

impl VariantTable {
    /// The form in which an envelope stores the table.
    #[must_use]
    pub fn to_object(&self) -> Value {
        json!({
            "apiVersion": format!("{}/v1alpha1", class::GROUP),
            "kind": KIND,
            "metadata": {"name": self.addon},
            "spec": self,
        })
    }

    /// Reverses [`Self::to_object`]; none for any other object.
    #[must_use]
    pub fn of(object: &Value) -> Option<Self> {
        Self::deserialize(is_table(object).then(|| &object["spec"])?).ok()
    }

    /// The tables in the envelopes among some selected objects.
    pub fn find_in_envelopes<'a>(selected: impl Iterator<Item = &'a Arc<Manifest>>) -> Vec<Self> {
        let envelopes = selected.filter(|it| fields::is_vouched(&it.object));
        let data = envelopes.filter_map(|it| it.object["data"].as_object());
        data.flat_map(|it| it.values())
            .filter_map(Self::of)
            .collect()
    }

    /// The tables among the manifests of an opened snapshot.
    #[must_use]
    pub fn find_in_manifests(manifests: &[Arc<Manifest>]) -> Vec<Self> {
        let vouched = manifests.iter().filter(|it| it.vouched);
        vouched.filter_map(|it| Self::of(&it.object)).collect()
    }

    /// What objects name a variant by. Several Addons can share a placement, so it depends on the Addon.
    #[must_use]
    pub fn variant_id(&self, rules: &[String]) -> String {
        Digest::of_json(&json!([self.addon, rules])).to_string()[..12].to_owned()
    }

    /// Identifies a cluster's variant and variables.
    pub(crate) fn effect(&self, cluster: Cluster<'_>) -> String {
        Digest::of_json(&json!(self.choose_variant(cluster))).to_string()
    }

    /// Whether the hub may still be rendering a cluster's variant. The version with it follows by itself.
    #[must_use]
    pub fn awaits_variant(&self, cluster: Cluster<'_>) -> bool {
        matching_rule_names(&self.rules, cluster).is_ok_and(|rules| {
            let variant = self.variants.iter().find(|it| it.rules == rules);
            variant.is_none_or(|it| it.state != VariantState::Rendered && it.error.is_none())
        })
    }

    fn choose_variant(&self, cluster: Cluster<'_>) -> Result<VariantChoice, String> {
        let rules = matching_rule_names(&self.rules, cluster)?;
        let name = variant_name(&rules);
        let absent = || {
            format!(
                "this version has no variant {name} of clusterValues; roll out the next version, or see why there is none: \
                 windlass status addon/{}",
                self.addon
            )
        };
        let variant = self.variants.iter().find(|it| it.rules == rules);
        let variant = variant.ok_or_else(absent)?;
        let filling = PlaceholderValues::of(&variant.variables, cluster)?;
        if let Some(why) = variant.rejected.get(filling.checksum()) {
            return Err(format!("the chart rejects the cluster's values: {why}"));
        }
        match (variant.state, &variant.error) {
            (VariantState::Rendered, _) => Ok(VariantChoice {
                variant: self.variant_id(&rules),
                filling,
            }),
            (_, Some(error)) => Err(format!("variant {name} has failed: {error}")),
            (_, None) => Err(absent()),
        }
    }
}

#[must_use]
pub(crate) fn is_table(object: &Value) -> bool {
    let group = object["apiVersion"]
        .as_str()
        .and_then(|it| it.split_once('/'));
    object["kind"] == KIND && group.is_some_and(|(group, _)| group == class::GROUP)
}

/// Whether an object of a render belongs to a variant.
#[must_use]
pub fn belongs_to_variant(object: &Value, variant: &str) -> bool {
    let named = annotation(object, keys::ADDON_VARIANTS);
    !is_table(object) && named.is_none_or(|all| all.split(' ').any(|it| it == variant))
}

/// The manifests of a cluster's variants, with its variables filled in.
///
/// # Errors
/// The cluster lacks a label or value, or the version lacks its variant. That never means "no objects".
pub fn manifests_for_cluster(
    manifests: &Arc<[Arc<Manifest>]>,
    cluster: Cluster<'_>,
) -> Result<Arc<[Arc<Manifest>]>, String> {
    let is_own_table = |it: &Manifest| it.vouched && is_table(&it.object);
    let mut choices = Vec::new();
    for manifest in manifests.iter().filter(|it| is_own_table(it)) {
        let table = VariantTable::of(&manifest.object);
        let choice = table.ok_or_else(|| "this hub can't read its clusterValues".to_owned());
        choices.push(
            choice
                .and_then(|it| it.choose_variant(cluster))
                .map_err(|why| {
                    format!(
                        "cluster {}, Addon {}: {why}",
                        cluster.name, manifest.id.name
                    )
                })?,
        );
    }
    if choices.is_empty() {
        return Ok(Arc::clone(manifests));
    }
    let chosen = |manifest: &Arc<Manifest>| {
        if !manifest.vouched || annotation(&manifest.object, keys::ADDON_VARIANTS).is_none() {
            return (!is_own_table(manifest)).then(|| Arc::clone(manifest));
        }
        let choice = choices
            .iter()
            .find(|it| belongs_to_variant(&manifest.object, &it.variant))?;
        let mut object = choice.filling.fill_placeholders(&manifest.object);
        fields::unannotate(&mut object, keys::ADDON_VARIANTS);
        // A variable may be in the same field as a generated value.
        if let Some(mut generated) = GeneratedFields::of(&object) {
            generated.record_value_digests(&object);
            generated.write_to(&mut object);
        }
        Some(Arc::new(manifest.with_object(object)))
    };
    Ok(manifests.iter().filter_map(chosen).collect())
}

#[cfg(test)]
mod tests;
