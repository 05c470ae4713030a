//! Objects that selectors choose, as the watches report them.

use std::sync::Arc;

use kube_core::{ApiResource, DynamicObject, GroupVersionKind, PartialObjectMeta};

/// The metadata of an object that selectors may match.
pub type Meta = PartialObjectMeta<DynamicObject>;

/// The selected objects of one kind in one namespace (none: cluster-scoped).
pub struct Chosen {
    /// The group, version and kind of the objects.
    pub kind: Arc<GroupVersionKind>,
    /// The API resource of that kind, for requests.
    pub resource: ApiResource,
    /// The objects' namespace; `None` if they are cluster-scoped.
    pub namespace: Option<String>,
    /// The metadata of each selected object.
    pub metas: Vec<Arc<Meta>>,
    /// How many objects of the kind exist in the namespace, selected or not.
    pub population: usize,
}
