//! Objects that a preview treats as applied on the hub.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube_core::{ApiResource, DynamicObject, GroupVersionKind, ResourceExt};
use windlass_api::ObjectKey;
use windlass_api::registry::keys;
use windlass_objects::manifest::ManifestId;
use windlass_objects::secret_values::SecretValues;

use super::chosen::{Chosen, Meta};
use super::renders::Listing;

/// The resourceVersion of such objects. It is later than any that a cache has.
pub const VERSION: &str = "9000000000000000000";

#[derive(Clone, Debug, Default)]
pub struct ProposedObjects {
    /// The objects as the API server would store them, with [`VERSION`].
    pub objects: Vec<DynamicObject>,
    /// The values for the envelopes among them, by their Secret.
    pub secret_values: BTreeMap<ObjectKey, SecretValues>,
    /// The lists of the Addons that were rendered, each with the name of its placement.
    pub renders: Vec<(String, Listing)>,
    /// The objects on the hub that are not among `objects` count as deleted.
    pub prunes: bool,
    /// The preview shows how each object changes.
    pub compares: bool,
}

impl ProposedObjects {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.objects.is_empty()
    }

    /// The objects of a kind, in any version.
    pub fn objects_of_kind<'a>(
        &'a self,
        group: &'a str,
        kind: &'a str,
    ) -> impl Iterator<Item = &'a DynamicObject> {
        self.objects.iter().filter(move |object| {
            object.types.as_ref().is_some_and(|it| it.kind == kind)
                && kind_of(object).group == group
        })
    }

    /// Whether the objects of a kind that the files lack count as deleted. Files often leave out Namespaces and CRDs.
    #[must_use]
    pub fn prunes_kind(&self, kind: &str) -> bool {
        self.prunes && !["Namespace", "CustomResourceDefinition"].contains(&kind)
    }

    /// Whether an object on the hub counts as deleted.
    #[must_use]
    pub fn deletes(&self, id: &ManifestId) -> bool {
        let mut same_kind = self.objects_of_kind(&id.group, &id.kind);
        self.prunes_kind(&id.kind)
            && !same_kind.any(|it| it.name_any() == id.name && it.namespace() == id.namespace)
    }
}

/// Whether an object can come from files at all.
#[must_use]
pub fn is_prunable(meta: &Meta) -> bool {
    ![keys::ADDON, keys::APP]
        .iter()
        .any(|it| meta.labels().contains_key(*it))
}

#[must_use]
pub fn kind_of(object: &DynamicObject) -> GroupVersionKind {
    let types = object.types.clone().unwrap_or_default();
    let (group, version) = types
        .api_version
        .split_once('/')
        .unwrap_or(("", &types.api_version));
    GroupVersionKind::gvk(group, version, &types.kind)
}

#[must_use]
pub fn meta_of(object: &DynamicObject) -> Meta {
    Meta {
        types: None,
        metadata: object.metadata.clone(),
        _phantom: std::marker::PhantomData,
    }
}

/// An object as a selector would choose it.
#[must_use]
pub fn chosen(object: &DynamicObject) -> Chosen {
    let kind = kind_of(object);
    Chosen {
        resource: ApiResource::from_gvk(&kind),
        kind: Arc::new(kind),
        namespace: object.namespace(),
        metas: vec![Arc::new(meta_of(object))],
        population: 1,
    }
}
