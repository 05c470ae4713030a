//! Overrides that were deleted while bindings still name their snapshots.
//!
//! Deleting an override is usually a change like any other. But it may be the first of several deletions: a Namespace
//! and `kubectl delete -f` delete their objects one by one. The first matching row applies:
//!
//! | the placement | the deleted override | result |
//! |---|---|---|
//! | is protected | changes an object that protection keeps | it still applies |
//! | is protected, or has deleteStrategy Abandon | was deleted a moment ago | its clusters wait |
//! | is protected | was in a Namespace that is deleted | it still applies |
//! | any | any | its deletion rolls out |
//!
//! A deselected cluster counts, because the same plan may select it again. But an override that only such clusters have
//! doesn't return to the others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::names::snapshot_index;
use windlass_api::scoped::Binding;
use windlass_objects::ObjectId;

use super::Resolved;
use crate::overrides::version::Version;
use crate::owner::{named_by, parent_of_named};
use crate::removal::selected;

impl Resolved {
    /// The overrides that no longer apply but that bindings still name, each with its last named snapshot.
    #[must_use]
    pub fn dropped(&self, bindings: &[Arc<Binding>]) -> BTreeMap<ObjectKey, ObjectKey> {
        let pending = self.pending.iter().map(|pending| &pending.version);
        let applying: BTreeSet<_> = pending.chain(&self.current).map(Version::parent).collect();
        let mut dropped = BTreeMap::new();
        for snapshot in undeleted(bindings).flat_map(|binding| named_by(&binding.spec)) {
            let Some(parent) = parent_of_named(&snapshot).filter(|key| !applying.contains(key))
            else {
                continue;
            };
            let index = |key: &ObjectKey| snapshot_index(&parent.name, &key.name);
            if dropped
                .get(&parent)
                .is_none_or(|last| index(last) < index(&snapshot))
            {
                dropped.insert(parent, snapshot);
            }
        }
        dropped
    }

    /// Whether a snapshot selects any of these objects. If it is lost, it may select any object in its namespace.
    #[must_use]
    pub fn selects_any(&self, snapshot: &ObjectKey, objects: &[ObjectId<'_>]) -> bool {
        let known = self.known.get(snapshot).map(Version::as_override);
        objects.iter().any(|id| match &known {
            Some(known) => known.selects(id),
            None => id.namespace == Some(&snapshot.namespace),
        })
    }

    /// Keeps applying a deleted override from the given snapshot. If the snapshot is lost, its clusters wait.
    pub fn keep(&mut self, parent: &ObjectKey, snapshot: &ObjectKey, bindings: &[Arc<Binding>]) {
        if !selected(bindings).any(|it| names_override(it, parent)) {
            self.hold_clusters_using_override(parent, bindings);
            return;
        }
        let Some(version) = self.known.get(snapshot).cloned() else {
            self.hold_clusters_using_override(parent, bindings);
            self.remarks.push(format!(
                "override {parent} was deleted with its snapshot, so its clusters stay as they are until you create \
                 it again"
            ));
            return;
        };
        self.remarks.push(format!(
            "{} was deleted, but still applies because the placement is protected",
            version.parent_text()
        ));
        self.current.push(version);
        self.current.sort_by_cached_key(Version::precedence);
    }

    /// Postpones changes to the clusters that still use a deleted override.
    pub fn defer(&mut self, parent: &ObjectKey, bindings: &[Arc<Binding>]) {
        self.hold_clusters_using_override(parent, bindings);
        self.remarks.push(format!(
            "override {parent} was deleted; its clusters wait for a few seconds, in case its objects or the placement \
             are deleted, too"
        ));
    }

    fn hold_clusters_using_override(&mut self, parent: &ObjectKey, bindings: &[Arc<Binding>]) {
        let naming = undeleted(bindings).filter(|it| names_override(it, parent));
        self.waiting
            .extend(naming.map(|binding| binding.spec.target_cluster.clone()));
    }
}

fn undeleted(bindings: &[Arc<Binding>]) -> impl Iterator<Item = &Arc<Binding>> {
    bindings
        .iter()
        .filter(|it| it.metadata.deletion_timestamp.is_none())
}

fn names_override(binding: &Binding, parent: &ObjectKey) -> bool {
    let named = named_by(&binding.spec);
    named
        .iter()
        .any(|key| parent_of_named(key).as_ref() == Some(parent))
}
