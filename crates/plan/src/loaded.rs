//! A binding's [`Assignment`], with the objects that its names refer to.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::scoped::Binding;
use windlass_objects::cluster_rules::ClusterRules;
use windlass_objects::manifest::Manifest;
use windlass_objects::{Cluster, Confinement, hooks};
use windlass_status::assignment::Assignment;

use crate::content::Content;
use crate::overrides::missing::Missing;
use crate::overrides::permission::Effect;
use crate::overrides::pinned::labels_for;
use crate::overrides::resolved::effect_on_cluster;
use crate::overrides::version::Version;
use crate::record::{ParsedShares, REPLICAS};
use crate::render::{self, Refusal};
use crate::shares;

/// The input for rendering. Delivery, previews, `recover` and the dashboard all use it, so they get the same manifests.
pub struct LoadedAssignment<'a> {
    content: &'a Content,
    overrides: Vec<Result<Version, Missing>>,
    shares: Option<ParsedShares>,
    cluster: &'a str,
    labels: Cow<'a, BTreeMap<String, String>>,
}

impl<'a> LoadedAssignment<'a> {
    /// Loads each override snapshot with `find`. `content` is that of the resource snapshot. `labels` are the cluster's
    /// current labels and values; those that an update run has recorded on the binding take precedence.
    #[must_use]
    pub fn of(
        binding: &'a Binding,
        content: &'a Content,
        labels: &'a BTreeMap<String, String>,
        find: &dyn Fn(ObjectKey) -> Result<Version, Missing>,
    ) -> Self {
        Self {
            content,
            overrides: Assignment::of(&binding.spec)
                .overrides
                .keys()
                .map(find)
                .collect(),
            shares: REPLICAS.get(binding),
            cluster: &binding.spec.target_cluster,
            labels: labels_for(binding, labels),
        }
    }

    /// Whether every override snapshot exists.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.overrides.iter().all(Result::is_ok)
    }

    /// The effect of the overrides and variants on the cluster, which is part of the digest.
    #[must_use]
    pub fn effect(&self) -> Effect {
        let (placement, tables) = (
            &self.content.placement,
            ClusterRules::find_in_manifests(&self.content.manifests),
        );
        let effect = effect_on_cluster(
            placement,
            &self.overrides,
            &tables,
            Cluster {
                name: self.cluster,
                labels: &self.labels,
            },
        );
        effect.unwrap_or(Effect::Nothing)
    }

    /// The names of the overrides that apply to the cluster.
    #[must_use]
    pub fn override_names(&self) -> Vec<String> {
        let cluster = Cluster {
            name: self.cluster,
            labels: &self.labels,
        };
        render::override_names(self.content, &self.overrides, cluster)
    }

    /// Renders the cluster's manifests, with its share of divided replicas.
    ///
    /// # Errors
    /// An override can't be applied, or an object can't be placed.
    pub fn manifests(&self, confinement: &Confinement) -> Result<Arc<[Arc<Manifest>]>, Refusal> {
        self.manifests_from(&self.variant()?, confinement)
    }

    /// The manifests of the cluster's variant, before overrides.
    ///
    /// # Errors
    /// The cluster lacks a label or value, or the version lacks its variant.
    pub fn variant(&self) -> Result<Arc<[Arc<Manifest>]>, Refusal> {
        render::variant_manifests(self.content, self.cluster, &self.labels)
    }

    /// As [`Self::manifests`], for a caller that has the [variant](Self::variant).
    ///
    /// # Errors
    /// As [`Self::manifests`].
    pub fn manifests_from(
        &self,
        variant: &Arc<[Arc<Manifest>]>,
        confinement: &Confinement,
    ) -> Result<Arc<[Arc<Manifest>]>, Refusal> {
        let overridden = |manifests: &Arc<[Arc<Manifest>]>| {
            render::apply_overrides(
                self.content,
                manifests,
                &self.overrides,
                self.cluster,
                &self.labels,
                confinement,
            )
        };
        let manifests = match &self.shares {
            Some(record) => shares::render_with_shares(record, self.cluster, variant, overridden),
            None => overridden(variant),
        }?;
        hooks::validate_hooks(&manifests).map_err(Refusal::Content)?;
        Ok(manifests)
    }
}
