//! The registry of a server's built-in and custom kinds.

use std::sync::{Arc, OnceLock};

use crate::builtin;
use crate::kinds::Kind;

#[derive(Clone, Debug, Default)]
pub(crate) struct KindRegistry {
    custom: Vec<Arc<Kind>>,
    /// The cached aggregated discovery documents for `/apis` and `/api`.
    discovery: [Arc<OnceLock<String>>; 2],
}

impl KindRegistry {
    /// Returns a cached aggregated discovery document, and builds it on first use.
    pub(crate) fn cached_discovery(&self, core: bool, make: impl FnOnce() -> String) -> String {
        let [others, own] = &self.discovery;
        let discovery = if core { own } else { others };
        discovery.get_or_init(make).clone()
    }

    /// Returns the built-in kinds, then the custom kinds sorted by group and plural.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<Kind>> {
        builtin::kinds().iter().chain(&self.custom)
    }

    pub(crate) fn find(&self, group: &str, plural: &str) -> Option<&Arc<Kind>> {
        let custom = || {
            self.custom
                .iter()
                .find(|kind| kind.is_resource(group, plural))
        };
        builtin::find(group, plural).or_else(custom)
    }

    /// Finds a kind by its group-qualified resource name, such as `deployments.apps`.
    pub(crate) fn find_by_resource(&self, resource: &str) -> Option<&Arc<Kind>> {
        let (plural, group) = resource.split_once('.').unwrap_or((resource, ""));
        self.find(group, plural)
    }

    /// Adds or replaces a custom kind.
    pub(crate) fn define(&mut self, kind: Kind) {
        self.undefine(&kind.group, &kind.plural);
        self.custom.push(Arc::new(kind));
        self.custom
            .sort_by(|a, b| (&a.group, &a.plural).cmp(&(&b.group, &b.plural)));
    }

    pub(crate) fn undefine(&mut self, group: &str, plural: &str) {
        self.custom.retain(|kind| !kind.is_resource(group, plural));
        self.discovery = Default::default();
    }
}
