//! The rules within a version that make its objects differ between clusters. A snapshot repeats them in an annotation,
//! so a plan knows their effect on a cluster without reading any content.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::Cluster;
use crate::app_overrides::AppOverride;
use crate::manifest::Manifest;
use crate::overrides::effects;
use crate::subject::PlacementKey;
use crate::variants::VariantTable;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum ClusterRules {
    /// The `clusterValues` of an Addon.
    Variants(VariantTable),
    /// The outline of an app's own override.
    Override(AppOverride),
}

impl ClusterRules {
    /// The rules in the envelopes among some selected objects.
    #[must_use]
    pub fn find_in_envelopes(selected: &[Arc<Manifest>]) -> Vec<Self> {
        let overrides = selected
            .iter()
            .flat_map(|it| AppOverride::find_in_envelope(&it.object));
        Self::all_of(VariantTable::find_in_envelopes(selected.iter()), overrides)
    }

    /// The rules among the manifests of an opened snapshot.
    #[must_use]
    pub fn find_in_manifests(manifests: &[Arc<Manifest>]) -> Vec<Self> {
        Self::all_of(
            VariantTable::find_in_manifests(manifests),
            AppOverride::find_in_manifests(manifests),
        )
    }

    fn all_of(
        tables: Vec<VariantTable>,
        overrides: impl Iterator<Item = AppOverride>,
    ) -> Vec<Self> {
        let outlines = overrides.map(|it| Self::Override(it.into_outline()));
        let tables = tables.into_iter().map(Self::Variants);
        tables.chain(outlines).collect()
    }

    /// The selectors and variables, as text.
    #[must_use]
    pub fn rules_text(&self) -> String {
        match self {
            Self::Variants(table) => {
                let variables = table.variants.iter().flat_map(|it| &it.variables);
                let variables = variables.map(ToString::to_string);
                variables.chain([json!(table.rules).to_string()]).collect()
            }
            Self::Override(outline) => json!(outline.as_override().rules).to_string(),
        }
    }

    /// Adds the effect on a cluster to those of its override snapshots ([`effects`]).
    pub fn add_effect(
        &self,
        placement: PlacementKey<'_>,
        cluster: Cluster<'_>,
        all: &mut BTreeMap<String, String>,
    ) {
        match self {
            Self::Variants(table) => {
                all.insert(format!("variant {}", table.addon), table.effect(cluster));
            }
            Self::Override(outline) => {
                let own = effects(&[outline.as_override()], placement, cluster);
                all.extend(own.into_values().map(|it| (outline.to_string(), it)));
            }
        }
    }

    #[must_use]
    pub const fn outline(&self) -> Option<&AppOverride> {
        match self {
            Self::Variants(_) => None,
            Self::Override(outline) => Some(outline),
        }
    }
}
