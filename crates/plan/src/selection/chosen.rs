//! Objects that selectors choose, as the watches report them.

use std::sync::Arc;

use kube_core::{ApiResource, DynamicObject, GroupVersionKind, PartialObjectMeta};

/// The metadata that is known of candidates.
pub type Meta = PartialObjectMeta<DynamicObject>;

/// The selected objects of one kind in one namespace (none: cluster-scoped).
pub struct Chosen {
    /// The group, version and kind of the objects.
    pub kind: Arc<GroupVersionKind>,
    /// The API resource of that kind, for requests.
    pub resource: ApiResource,
    /// Their namespace; `None` if they are cluster-scoped.
    pub namespace: Option<String>,
    /// The metadata of each selected object.
    pub metas: Vec<Arc<Meta>>,
    /// How many there are, selected or not.
    pub population: usize,
}
