//! The objects in a version of a placement, without their content.

use std::collections::HashMap;
use std::sync::Arc;

use windlass_api::{ObjectKey, PLACEMENT_GROUP, class};
use windlass_objects::app_overrides::is_override;
use windlass_objects::chart_crds::may_be_minimum;
use windlass_objects::deletion::{holds_data, is_kept};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::{Part, Scope, refusal};

use crate::render;
use crate::selection::rules::ApiFilter;

/// One object of a [`Catalog`].
#[derive(Clone, Debug)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Listed {
    /// Whether the placement is allowed to place the object.
    pub is_allowed: bool,
    /// Whether an annotation keeps the object on the clusters.
    pub is_kept: bool,
    /// Whether deleting the object may delete data.
    pub holds_data: bool,
    /// Whether the object is in an envelope.
    pub is_enveloped: bool,
    /// The start of the UID of the hub's object.
    pub source_uid: Option<String>,
    /// Whether the object may be from a chart's folder `crds/`.
    pub may_be_minimum: bool,
}

impl Listed {
    /// What the manifest itself says. Only a [`Catalog`] also checks the placement's scope.
    #[must_use]
    pub fn of(manifest: &Manifest) -> Self {
        Self {
            may_be_minimum: may_be_minimum(manifest),
            is_allowed: manifest.problem.is_none(),
            is_kept: is_kept(&manifest.object),
            holds_data: holds_data(&manifest.id, &manifest.object),
            is_enveloped: manifest.envelope.is_some(),
            source_uid: manifest.source.as_ref().map(|source| source.uid.clone()),
        }
    }
}

/// The objects in one version of a placement, with the facts that decide whether they may be deleted.
#[derive(Debug, Default)]
pub struct Catalog {
    objects: HashMap<ManifestId, Listed>,
    /// The objects whose scope each cluster decides, by their IDs without a namespace.
    if_cluster_scoped: HashMap<ManifestId, ManifestId>,
    has_overrides: bool,
}

impl Catalog {
    /// The catalog of some manifests. Envelopes among them are opened.
    #[must_use]
    pub fn of(placement: &ObjectKey, manifests: &[Arc<Manifest>], filter: &ApiFilter) -> Self {
        let is_envelope = |manifest: &&Arc<Manifest>| {
            manifest.id.group == PLACEMENT_GROUP && manifest.envelope.is_none()
        };
        let envelopes = manifests
            .iter()
            .filter(is_envelope)
            .map(|envelope| envelope.object.clone());
        let opened = render::open(envelopes.collect(), &[], filter).manifests;
        let scope = match placement.namespace.as_str() {
            "" => Scope::Cluster,
            namespace => Scope::Namespace(namespace),
        };
        let mut all = Self::default();
        for manifest in manifests
            .iter()
            .filter(|manifest| !is_envelope(manifest))
            .chain(opened.iter())
        {
            let Manifest { id, object, .. } = &**manifest;
            if is_override(object) {
                all.has_overrides = true;
                continue;
            }
            let part = Part {
                object,
                envelope: manifest.envelope.as_deref(),
                vouched: manifest.vouched,
            };
            // A tenant must not inherit an object that it may not place.
            let is_refused = refusal(scope, filter.confinement(), &part).is_some();
            if let (Scope::Cluster, Some(other)) = (scope, manifest.id_if_cluster_scoped()) {
                all.if_cluster_scoped
                    .insert(other.any_version(), id.any_version());
            }
            all.objects
                .entry(id.any_version())
                .or_insert_with(|| Listed {
                    is_allowed: manifest.problem.is_none() && !is_refused,
                    ..Listed::of(manifest)
                });
        }
        all
    }

    /// Whether clusters get different objects, because an Addon has variants or an app has overrides.
    #[must_use]
    pub fn has_cluster_rules(&self) -> bool {
        self.has_overrides || self.objects.keys().any(|id| id.group == class::GROUP)
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = &ManifestId> {
        self.objects.keys()
    }

    /// The objects that have a keep mark.
    #[must_use]
    pub fn kept_objects(&self) -> Vec<ManifestId> {
        let kept = self.objects.iter().filter(|(_, listed)| listed.is_kept);
        kept.map(|(id, _)| id.clone()).collect()
    }

    /// Looks up an object, regardless of its API version.
    #[must_use]
    pub fn get(&self, id: &ManifestId) -> Option<&Listed> {
        let id = id.any_version();
        self.objects
            .get(&id)
            .or_else(|| self.objects.get(self.if_cluster_scoped.get(&id)?))
    }

    /// Whether the catalog contains the object and the placement is allowed to place.
    #[must_use]
    pub fn places(&self, id: &ManifestId) -> bool {
        self.get(id).is_some_and(|listed| listed.is_allowed)
    }
}
