//! The `clusterValues` of Addons, by snapshot. A master repeats them in an annotation, so a plan reads no content.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::ObjectKey;
use windlass_api::collections::CollectMap;
use windlass_api::member::MemberCluster;
use windlass_api::registry::keys;
use windlass_render::manifest::Manifest;
use windlass_render::variants::VariantTable;

use super::Resolved;
use crate::snapshots::{Groups, annotation};

#[derive(Clone, Debug, Default)]
pub(super) struct SnapshotVariantTables {
    stored: BTreeMap<String, Vec<VariantTable>>,
    /// Those of the selection, whose snapshot may not exist yet.
    selected: Vec<VariantTable>,
}

impl SnapshotVariantTables {
    fn all(&self) -> impl Iterator<Item = &VariantTable> {
        self.stored.values().flatten().chain(&self.selected)
    }

    /// The selectors and variables of each table, as text.
    pub fn rules_text(&self) -> impl Iterator<Item = String> {
        self.all().flat_map(|table| {
            let variables = table.variants.iter().flat_map(|it| &it.variables);
            variables
                .map(ToString::to_string)
                .chain([json!(table.rules).to_string()])
        })
    }
}

impl Resolved {
    /// Adds the variants of a placement's snapshots, and of the objects that it selects now.
    #[doc(hidden)]
    #[must_use]
    pub fn with_variants(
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
        let selected = VariantTable::find_in_envelopes(selected.iter());
        if selected.is_empty()
            && masters().all(|it| annotation(it, keys::ADDON_CLUSTER_VALUES).is_none())
        {
            return self;
        }
        let stored = masters().map(|master| {
            let tables = annotation(master, keys::ADDON_CLUSTER_VALUES)
                .and_then(|it| serde_json::from_str(it).ok());
            (master.name_any(), tables.unwrap_or_default())
        });
        Self {
            tables: SnapshotVariantTables {
                stored: stored.collect_map(),
                selected,
            },
            ..self.with_placement_and_clusters(placement.clone(), clusters.to_vec())
        }
    }

    pub(crate) fn variant_tables(&self, snapshot: &str) -> &[VariantTable] {
        self.tables
            .stored
            .get(snapshot)
            .unwrap_or(&self.tables.selected)
    }
}
