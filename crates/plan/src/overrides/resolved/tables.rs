//! The [`ClusterRules`] of each snapshot, from the annotation of its master.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;
use windlass_api::registry::keys;
use windlass_objects::cluster_rules::ClusterRules;
use windlass_objects::manifest::Manifest;

use super::Resolved;
use crate::snapshots::{Groups, annotation, cluster_rules_of};

#[derive(Clone, Debug, Default)]
pub(super) struct SnapshotClusterRules {
    stored: BTreeMap<String, Vec<ClusterRules>>,
    /// Those of the selection, whose snapshot may not exist yet.
    selected: Vec<ClusterRules>,
}

impl SnapshotClusterRules {
    /// The selectors and variables of all rules, as text.
    pub(crate) fn rules_text(&self) -> impl Iterator<Item = String> {
        let all = self.stored.values().flatten().chain(&self.selected);
        all.map(ClusterRules::rules_text)
    }
}

impl Resolved {
    /// Adds the rules within a placement's snapshots, and within the objects that it selects now.
    #[must_use]
    pub fn with_cluster_rules(
        self,
        placement: &ObjectKey,
        groups: &Groups,
        selected: &[Arc<Manifest>],
        clusters: &[Arc<MemberCluster>],
    ) -> Self {
        let masters = || {
            groups
                .iter()
                .filter_map(|(_, group)| group.master.as_deref())
        };
        let selected = ClusterRules::find_in_envelopes(selected);
        if selected.is_empty()
            && masters().all(|it| annotation(it, keys::ADDON_CLUSTER_VALUES).is_none())
        {
            return self;
        }
        let stored = masters().map(|it| (it.name_any(), cluster_rules_of(it)));
        Self {
            tables: SnapshotClusterRules {
                stored: stored.collect(),
                selected,
            },
            ..self.with_placement_and_clusters(placement.clone(), clusters.to_vec())
        }
    }

    /// Whether the selection or any snapshot has rules.
    #[must_use]
    pub fn has_cluster_rules(&self) -> bool {
        self.tables.rules_text().next().is_some()
    }

    #[must_use]
    pub fn cluster_rules(&self, snapshot: &str) -> &[ClusterRules] {
        self.tables
            .stored
            .get(snapshot)
            .unwrap_or(&self.tables.selected)
    }
}
