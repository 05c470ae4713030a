//! The flags that an app keeps from one run of `windlass place` to the next, so that a forgotten flag changes nothing.
//! An annotation of the placement has them. Pure.
//!
//! | flag | stays until |
//! |---|---|
//! | one about how the files are read | it is given again |
//! | one that sets a part of the policy | a flag sets that part again, or the placement in the files changes it |

use std::collections::BTreeMap;

use kube::ResourceExt;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_api::ObjectKey;
use windlass_api::registry::keys::KEPT_FLAGS;
use windlass_api::scoped::Placement;
use windlass_views::naming::placement_text;

/// The flags about the namespaces of the objects.
#[derive(clap::Args, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct NamespaceFlags {
    /// The namespace of objects that have none. Default: default.
    #[arg(long, value_name = "NAMESPACE", conflicts_with = "namespace")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) default_namespace: Option<String>,
    /// Also place the Namespaces that the objects are in, if the files lack them.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true",
        hide_possible_values = true, conflicts_with = "namespace")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) create_namespace: Option<bool>,
    /// Reserved namespaces, such as kube-system, that objects may be in; separated by commas.
    #[arg(
        long,
        value_name = "NAMESPACES",
        value_delimiter = ',',
        conflicts_with = "namespace"
    )]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) reserved_namespaces: Vec<String>,
    /// Custom kinds that are cluster-scoped, if the files lack their CRDs; separated by commas.
    #[arg(
        long,
        value_name = "KINDS",
        value_delimiter = ',',
        conflicts_with = "namespace"
    )]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) cluster_scoped: Vec<String>,
    /// Custom kinds that are namespaced although their names suggest otherwise; separated by commas.
    #[arg(
        long,
        value_name = "KINDS",
        value_delimiter = ',',
        conflicts_with = "namespace"
    )]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) namespaced: Vec<String>,
}

impl NamespaceFlags {
    pub(super) fn usual_namespace(&self) -> &str {
        self.default_namespace.as_deref().unwrap_or("default")
    }

    /// These flags, and the `kept` ones that they don't replace.
    fn or(&self, mut kept: Self) -> Self {
        let kind_of = |text: &str| text.split('.').next().unwrap_or_default().to_lowercase();
        let lacks = |list: &[String], it: &str| list.iter().all(|one| kind_of(one) != kind_of(it));
        kept.cluster_scoped.retain(|it| lacks(&self.namespaced, it));
        kept.namespaced.retain(|it| lacks(&self.cluster_scoped, it));
        // An empty value clears a list.
        let list = |given: &[String], kept: Vec<String>| match given {
            [] => kept,
            _ => Vec::from_iter(given.iter().filter(|it| !it.is_empty()).cloned()),
        };
        Self {
            default_namespace: self.default_namespace.clone().or(kept.default_namespace),
            create_namespace: self.create_namespace.or(kept.create_namespace),
            reserved_namespaces: list(&self.reserved_namespaces, kept.reserved_namespaces),
            cluster_scoped: list(&self.cluster_scoped, kept.cluster_scoped),
            namespaced: list(&self.namespaced, kept.namespaced),
        }
    }
}

/// A part of a policy that flags and files set as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum PolicyPart {
    PlacementType,
    ClusterNames,
    NumberOfClusters,
    RequiredAffinity,
    PreferredAffinity,
    Tolerations,
    TopologySpread,
}

impl PolicyPart {
    const ALL: [Self; 7] = [
        Self::PlacementType,
        Self::ClusterNames,
        Self::NumberOfClusters,
        Self::RequiredAffinity,
        Self::PreferredAffinity,
        Self::Tolerations,
        Self::TopologySpread,
    ];

    #[rustfmt::skip]
    const fn path(self) -> &'static [&'static str] {
        match self {
            Self::PlacementType => &["placementType"],
            Self::ClusterNames => &["clusterNames"],
            Self::NumberOfClusters => &["numberOfClusters"],
            Self::RequiredAffinity => &["affinity", "clusterAffinity", "requiredDuringSchedulingIgnoredDuringExecution"],
            Self::PreferredAffinity => &["affinity", "clusterAffinity", "preferredDuringSchedulingIgnoredDuringExecution"],
            Self::Tolerations => &["tolerations"],
            Self::TopologySpread => &["topologySpreadConstraints"],
        }
    }

    /// Null if the policy leaves the part out, or has its default.
    fn get(self, policy: &Value) -> &Value {
        let found = self.path().iter().fold(policy, |it, name| &it[name]);
        match self == Self::PlacementType && found == "PickAll" {
            true => &Value::Null,
            false => found,
        }
    }

    fn copy(self, from: &Value, to: &mut Value) {
        if self.get(from) != self.get(to) {
            *self.path().iter().fold(to, |it, name| &mut it[name]) = self.get(from).clone();
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct KeptFlags {
    #[serde(flatten)]
    pub(super) reading: NamespaceFlags,
    /// The parts of the policy that don't come from the files, each with what the files had in its place. The
    /// placement has the values.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    policy_instead_of: BTreeMap<PolicyPart, Value>,
}

impl KeptFlags {
    /// The `given` flags, and those that the `existing` app keeps.
    pub(crate) fn of(given: &NamespaceFlags, existing: Option<&Placement>) -> Result<Self, String> {
        let stored = existing.and_then(|it| Some((it, it.annotations().get(KEPT_FLAGS)?)));
        let mut kept: Self = match stored {
            None => Self::default(),
            Some((placement, text)) => serde_json::from_str(text).map_err(|why| {
                format!(
                    "the annotation {KEPT_FLAGS} of {} is invalid: {why}. Remove it, and pass all of the app's flags",
                    placement_text(&ObjectKey::of(placement))
                )
            })?,
        };
        kept.reading = given.or(kept.reading);
        Ok(kept)
    }

    /// The policy of the `files`, with what flags have set in the `existing` one. Both must be valid.
    pub(super) fn merge_policy(&self, files: &Value, existing: &Value) -> Value {
        let is_fixed = |policy: &Value| policy["placementType"] == "PickFixed";
        let mut merged = files.clone();
        for (part, replaced) in &self.policy_instead_of {
            if part.get(files) == replaced {
                part.copy(existing, &mut merged);
            }
        }
        // A policy that names its clusters shares no part with one that picks them.
        match is_fixed(&merged) == is_fixed(files) {
            true => merged,
            false => existing.clone(),
        }
    }

    /// Writes the annotation. `policy` is that of the placement before its defaults, and `files` that of the
    /// placement in the files, if they have one.
    pub(super) fn record(&self, placement: &mut Placement, policy: &Value, files: Option<&Value>) {
        let mut next = self.clone();
        for part in PolicyPart::ALL {
            let earlier = next.policy_instead_of.remove(&part).unwrap_or_default();
            let replaced = files.map_or(earlier, |it| part.get(it).clone());
            if *part.get(policy) != replaced {
                next.policy_instead_of.insert(part, replaced);
            }
        }
        let all = placement.annotations_mut();
        // A retry after a conflict writes changed annotations, but removes none.
        if next != Self::default() || all.contains_key(KEPT_FLAGS) {
            all.insert(KEPT_FLAGS.to_owned(), json!(next).to_string());
        }
    }
}
