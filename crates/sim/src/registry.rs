//! The kinds of a server: the built-in ones, and those of CustomResourceDefinitions.

use std::sync::{Arc, OnceLock};

use windlass_api::collections::StableSort;

use crate::builtin;
use crate::kinds::Kind;

/// The kinds that a server has at the moment.
#[derive(Clone, Debug)]
pub(crate) struct Kinds {
    custom: Vec<Arc<Kind>>,
    /// What the server tells of all kinds at once: of the core group, and of the others.
    told: [Arc<OnceLock<String>>; 2],
}

impl Kinds {
    pub(crate) fn new() -> Self {
        Self {
            custom: Vec::new(),
            told: Default::default(),
        }
    }

    /// The discovery of all kinds, made when it is asked for first.
    pub(crate) fn told(&self, core: bool, make: impl FnOnce() -> String) -> String {
        let [others, own] = &self.told;
        let told = if core { own } else { others };
        told.get_or_init(make).clone()
    }

    /// Built-in ones first, then those of definitions by group and name.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<Kind>> {
        builtin::kinds().iter().chain(&self.custom)
    }

    pub(crate) fn find(&self, group: &str, plural: &str) -> Option<&Arc<Kind>> {
        let custom = || self.custom.iter().find(|kind| kind.is(group, plural));
        builtin::find(group, plural).or_else(custom)
    }

    /// By the name that objects are stored under: `deployments.apps`.
    pub(crate) fn of(&self, resource: &str) -> Option<&Arc<Kind>> {
        let (plural, group) = resource.split_once('.').unwrap_or((resource, ""));
        self.find(group, plural)
    }

    /// Puts the kind of a definition in place of what it was before.
    pub(crate) fn define(&mut self, kind: Kind) {
        self.undefine(&kind.group, &kind.plural);
        self.custom.push(Arc::new(kind));
        self.custom
            .stable_sort_by(|a, b| (&a.group, &a.plural).cmp(&(&b.group, &b.plural)));
    }

    pub(crate) fn undefine(&mut self, group: &str, plural: &str) {
        self.custom.retain(|kind| !kind.is(group, plural));
        self.told = Default::default();
    }
}
