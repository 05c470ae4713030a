//! The flags that set the policy, the strategy and the class of an app's placement. What no flag sets stays as it is.

use serde_json::{Value, json};
use windlass_api::registry::keys;
use windlass_api::registry::keys::CLASS;

use super::labels;
use crate::flags::cluster;

#[derive(clap::Args, Clone, Default)]
pub(crate) struct PolicyFlags {
    /// The labels of the clusters, such as env=prod,tier!=edge. A new placement without this flag uses all clusters.
    #[arg(long, value_name = "SELECTOR", value_parser = labels::parse_selector)]
    pub(super) clusters: Option<Value>,
    /// Use exactly these clusters, separated by commas.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = cluster::name_parser(),
        conflicts_with_all = ["clusters", "number_of_clusters"])]
    pub(super) cluster_names: Vec<String>,
    /// Use only so many of the clusters.
    #[arg(long, value_name = "N")]
    pub(super) number_of_clusters: Option<u32>,
    /// How many clusters a rolling update changes at once: a number or a percentage.
    #[arg(long, value_name = "N | N%")]
    pub(super) max_unavailable: Option<String>,
    /// The type of the strategy. With External, only update runs roll out a version.
    #[arg(long, value_name = "TYPE", value_parser = ["RollingUpdate", "External"])]
    pub(super) strategy: Option<String>,
    /// The PlacementClass. If it has autoRun, update runs roll out each version.
    #[arg(long, value_name = "NAME")]
    pub class: Option<String>,
    /// Let objects without data be deleted and created again when an immutable field changes.
    #[arg(long)]
    pub(super) allow_recreate: bool,
    /// Set any other field of the placement, such as spec.strategy.timeout=10m, or an annotation; can be repeated. The
    /// value is YAML.
    #[arg(long, value_name = "PATH=VALUE")]
    pub(super) set: Vec<String>,
}

impl PolicyFlags {
    /// Whether the user has said where the app runs.
    pub(crate) fn names_clusters(&self) -> bool {
        self.clusters.is_some()
            || !self.cluster_names.is_empty()
            || self.number_of_clusters.is_some()
            || self.set.iter().any(|it| it.starts_with("spec.policy"))
    }

    /// A policy either names its clusters or picks them, and the flags decide which.
    fn drop_other_way_to_pick(&self, spec: &mut Value) {
        let Some(Value::Object(policy)) = spec.get_mut("policy") else {
            return;
        };
        let is_fixed = policy.get("placementType") == Some(&json!("PickFixed"));
        let picks = self.clusters.is_some() || self.number_of_clusters.is_some();
        if is_fixed && picks || !is_fixed && !self.cluster_names.is_empty() {
            policy.clear();
        }
    }

    /// Writes the flags, except for `--set`, into the manifest of a placement.
    pub(crate) fn apply(&self, placement: &mut Value) {
        let spec = &mut placement["spec"];
        self.drop_other_way_to_pick(spec);
        if let Some(selector) = &self.clusters {
            let required = &mut spec["policy"]["affinity"]["clusterAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
            *required = json!({"clusterSelectorTerms": [{"labelSelector": selector}]});
        }
        if !self.cluster_names.is_empty() {
            spec["policy"]["placementType"] = json!("PickFixed");
            spec["policy"]["clusterNames"] = json!(self.cluster_names);
        }
        if let Some(number) = self.number_of_clusters {
            spec["policy"]["placementType"] = json!("PickN");
            spec["policy"]["numberOfClusters"] = json!(number);
        }
        if let Some(limit) = &self.max_unavailable {
            spec["strategy"]["rollingUpdate"]["maxUnavailable"] =
                limit.parse::<u32>().map_or(json!(limit), Value::from);
        }
        if let Some(type_) = &self.strategy {
            spec["strategy"]["type"] = json!(type_);
            if let Some(strategy) = spec["strategy"]
                .as_object_mut()
                .filter(|_| type_ == "External")
            {
                strategy
                    .retain(|name, _| name != "rollingUpdate" || self.max_unavailable.is_some());
            }
        }
        if let Some(class) = &self.class {
            placement["metadata"]["annotations"][CLASS] = json!(class);
        }
        if self.allow_recreate {
            placement["metadata"]["annotations"][keys::ALLOW_RECREATE] = json!("true");
        }
    }
}
