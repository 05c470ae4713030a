//! Which override snapshots a binding must refer to, and the effect of those that it refers to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;
use windlass_api::overrides::{ClusterResourceOverride, ResourceOverride};
use windlass_api::scoped::Binding;
use windlass_plan::overrides::copies::copy_of;
use windlass_plan::overrides::missing::{Missing, Pending};
use windlass_plan::overrides::resolved::{Resolved, placement_key};
use windlass_plan::overrides::version::Version;
use windlass_plan::owner::{named_by, parent_of_named};
use windlass_render::{ObjectId, PlacementKey};

use super::Overrides;
use super::cached::Cached;
use super::newest::{Newest, newest};

/// The overrides that apply to a placement.
#[derive(Default)]
struct Applicable {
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
        let seen = self.seen(placement, objects);
        self.resolved(placement, seen, bindings, clusters)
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
        let mut seen = self.seen(placement, objects);
        let pending = seen.pending.iter().map(Pending::of).collect();
        let due = seen.pending.drain(..).map(|pending| pending.version);
        seen.made.extend(due);
        let resolved = self.resolved(placement, seen, bindings, clusters);
        (resolved, pending)
    }

    fn seen(&self, placement: &ObjectKey, objects: &[ObjectId<'_>]) -> Applicable {
        let key = placement_key(placement);
        let mut seen = Applicable::default();
        for found in self.candidates::<ClusterResourceOverride>(placement, objects) {
            self.take(&*found, key, objects, &mut seen);
        }
        for found in self.candidates::<ResourceOverride>(placement, objects) {
            self.take(&*found, key, objects, &mut seen);
        }
        seen
    }

    fn resolved(
        &self,
        placement: &ObjectKey,
        seen: Applicable,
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

    fn take<K: Cached>(
        &self,
        found: &K,
        placement: PlacementKey<'_>,
        objects: &[ObjectId<'_>],
        seen: &mut Applicable,
    ) {
        let view = found.as_override();
        let concerns = found.meta().deletion_timestamp.is_none()
            && view.is_for(placement)
            && objects.iter().any(|id| view.selects(id));
        if !concerns {
            return;
        }
        match newest(found, K::caches(self).1) {
            Newest::Made(snapshot) => seen.made.push(K::into_version(snapshot)),
            Newest::Due(snapshot) => seen.pending.push(self.pending(found, snapshot)),
        }
    }

    fn pending<K: Cached>(&self, of: &K, due: K::Snapshot) -> Pending {
        Pending {
            version: K::into_version(Arc::new(due)),
            trouble: self.store_failure(of),
        }
    }

    /// The override whose pending snapshot will have this key, if any.
    pub(crate) fn due(&self, snapshot: &ObjectKey) -> Option<Pending> {
        fn of<K: Cached>(all: &Overrides, snapshot: &ObjectKey) -> Option<Pending> {
            let (overrides, snapshots) = K::caches(all);
            let found = overrides.get(&parent_of_named(snapshot)?)?;
            match newest(&*found, snapshots) {
                Newest::Due(due) if ObjectKey::of(&due) == *snapshot => {
                    Some(all.pending(&*found, due))
                }
                Newest::Due(_) | Newest::Made(_) => None,
            }
        }
        if snapshot.namespace.is_empty() {
            of::<ClusterResourceOverride>(self, snapshot)
        } else {
            of::<ResourceOverride>(self, snapshot)
        }
    }

    /// The version in an override snapshot, or the binding's own copy if the snapshot was deleted.
    ///
    /// # Errors
    /// Neither exists.
    pub fn version_for(&self, binding: &Binding, key: ObjectKey) -> Result<Version, Missing> {
        let found = self.version(&key).or_else(|| copy_of(binding, &key));
        found.ok_or_else(|| self.missing(key))
    }

    /// The deleted overrides that bindings still refer to, each with its newest referenced snapshot.
    pub(crate) fn deleted(
        &self,
        resolved: &Resolved,
        bindings: &[Arc<Binding>],
    ) -> BTreeMap<ObjectKey, ObjectKey> {
        fn is_deleted<K: Cached>(all: &Overrides, key: &ObjectKey) -> bool {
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
