//! Which override snapshots a binding must refer to, and the effect of those that it refers to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;
use windlass_api::overrides::{ClusterResourceOverride, ResourceOverride};
use windlass_api::scoped::Binding;
use windlass_objects::{ObjectId, PlacementKey};
use windlass_plan::overrides::copies::copy_of;
use windlass_plan::overrides::missing::{Missing, Pending};
use windlass_plan::overrides::resolved::{Resolved, placement_key};
use windlass_plan::overrides::version::Version;
use windlass_plan::owner::{named_by, parent_of_named};

use super::Overrides;
use super::cached::CachedOverrideKind;
use super::newest::{CurrentOverrideSnapshot, find_or_build_snapshot};

/// The overrides that apply to a placement.
#[derive(Default)]
struct ApplicableOverrides {
    /// Current versions with a snapshot.
    made: Vec<Version>,
    /// Current versions whose snapshot the hub has not created yet.
    pending: Vec<Pending>,
}

impl Overrides {
    /// How the overrides apply to a placement with these objects.
    #[must_use]
    pub fn resolve(
        &self,
        placement: &ObjectKey,
        objects: &[ObjectId<'_>],
        bindings: &[Arc<Binding>],
        clusters: &[Arc<MemberCluster>],
    ) -> Resolved {
        let seen = self.find_applicable(placement, objects);
        self.resolve_applicable(placement, seen, bindings, clusters)
    }

    /// Like [`Self::resolve`], as if every current version had a snapshot. Also returns the overrides that have none
    /// yet.
    #[must_use]
    pub fn resolve_with_pending(
        &self,
        placement: &ObjectKey,
        objects: &[ObjectId<'_>],
        bindings: &[Arc<Binding>],
        clusters: &[Arc<MemberCluster>],
    ) -> (Resolved, Vec<String>) {
        let mut seen = self.find_applicable(placement, objects);
        let pending = seen.pending.iter().map(Pending::of).collect();
        let due = seen.pending.drain(..).map(|pending| pending.version);
        seen.made.extend(due);
        let resolved = self.resolve_applicable(placement, seen, bindings, clusters);
        (resolved, pending)
    }

    fn find_applicable(
        &self,
        placement: &ObjectKey,
        objects: &[ObjectId<'_>],
    ) -> ApplicableOverrides {
        let key = placement_key(placement);
        let mut seen = ApplicableOverrides::default();
        for found in self.candidates::<ClusterResourceOverride>(placement, objects) {
            self.add_if_applicable(&*found, key, objects, &mut seen);
        }
        for found in self.candidates::<ResourceOverride>(placement, objects) {
            self.add_if_applicable(&*found, key, objects, &mut seen);
        }
        seen
    }

    fn resolve_applicable(
        &self,
        placement: &ObjectKey,
        seen: ApplicableOverrides,
        bindings: &[Arc<Binding>],
        clusters: &[Arc<MemberCluster>],
    ) -> Resolved {
        let named: BTreeSet<ObjectKey> = bindings
            .iter()
            .flat_map(|binding| named_by(&binding.spec))
            .collect();
        if seen.made.is_empty() && named.is_empty() && seen.pending.is_empty() {
            return Resolved::default();
        }
        let named = named.iter().filter_map(|key| {
            let copy = || bindings.iter().find_map(|binding| copy_of(binding, key));
            self.version(key).or_else(copy)
        });
        Resolved::new(
            placement.clone(),
            seen.made,
            named,
            clusters.to_vec(),
            seen.pending,
        )
    }

    fn add_if_applicable<K: CachedOverrideKind>(
        &self,
        found: &K,
        placement: PlacementKey<'_>,
        objects: &[ObjectId<'_>],
        seen: &mut ApplicableOverrides,
    ) {
        let view = found.as_override();
        let concerns = found.meta().deletion_timestamp.is_none()
            && view.is_for(placement)
            && objects.iter().any(|id| view.selects(id));
        if !concerns {
            return;
        }
        match find_or_build_snapshot(found, K::caches(self).1) {
            CurrentOverrideSnapshot::Made(snapshot) => seen.made.push(K::into_version(snapshot)),
            CurrentOverrideSnapshot::Due(snapshot) => {
                seen.pending.push(self.describe_pending(found, snapshot));
            }
        }
    }

    fn describe_pending<K: CachedOverrideKind>(&self, of: &K, due: K::Snapshot) -> Pending {
        Pending {
            version: K::into_version(Arc::new(due)),
            trouble: self.store_failure(of),
        }
    }

    /// The override whose pending snapshot will have this key, if any.
    pub(crate) fn find_pending_by_snapshot(&self, snapshot: &ObjectKey) -> Option<Pending> {
        fn find_pending_of_kind<K: CachedOverrideKind>(
            all: &Overrides,
            snapshot: &ObjectKey,
        ) -> Option<Pending> {
            let (overrides, snapshots) = K::caches(all);
            let found = overrides.get(&parent_of_named(snapshot)?)?;
            match find_or_build_snapshot(&*found, snapshots) {
                CurrentOverrideSnapshot::Due(due) if ObjectKey::of(&due) == *snapshot => {
                    Some(all.describe_pending(&*found, due))
                }
                CurrentOverrideSnapshot::Due(_) | CurrentOverrideSnapshot::Made(_) => None,
            }
        }
        if snapshot.namespace.is_empty() {
            find_pending_of_kind::<ClusterResourceOverride>(self, snapshot)
        } else {
            find_pending_of_kind::<ResourceOverride>(self, snapshot)
        }
    }

    /// The version in an override snapshot, or the binding's own copy if the snapshot was deleted.
    ///
    /// # Errors
    /// Neither exists.
    pub fn version_for(&self, binding: &Binding, key: ObjectKey) -> Result<Version, Missing> {
        let found = self.version(&key).or_else(|| copy_of(binding, &key));
        found.ok_or_else(|| self.explain_missing_snapshot(key))
    }

    /// The deleted overrides that bindings still refer to, each with its newest referenced snapshot.
    pub fn deleted_but_referenced(
        &self,
        resolved: &Resolved,
        bindings: &[Arc<Binding>],
    ) -> BTreeMap<ObjectKey, ObjectKey> {
        fn is_deleted<K: CachedOverrideKind>(all: &Overrides, key: &ObjectKey) -> bool {
            let found = K::caches(all).0.get(key);
            found.is_none_or(|found| found.meta().deletion_timestamp.is_some())
        }
        let mut dropped = resolved.dropped(bindings);
        dropped.retain(|key, _| match key.namespace.is_empty() {
            true => is_deleted::<ClusterResourceOverride>(self, key),
            false => is_deleted::<ResourceOverride>(self, key),
        });
        dropped
    }
}
