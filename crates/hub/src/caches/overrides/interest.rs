//! Which placements a change of an override wakes: those that contain, or contained at their last reconcile, an
//! object that it applies to.
//!
//! A reconcile registers its interest *before* it reads the caches. So it either sees a change itself, or is woken
//! for it afterwards.
//!
//! A new version wakes placements only once, when its snapshot exists. Before that, it only makes the placement wait,
//! which every reconcile finds out by itself.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_cluster::{Cache, CacheOptions, Change, Index};
use windlass_objects::{ObjectId, Override, Subject};
use windlass_plan::overrides::resolved::placement_key;
use windlass_plan::selection::interest::{Placements, insert, take};

use super::Overrides;
use super::cached::CachedOverrideKind;
use super::newest::{CurrentOverrideSnapshot, find_or_build_snapshot};

/// Index of overrides: the objects that they apply to.
const BY_SUBJECT: &str = "subject";

/// The objects for which each placement needs overrides. Clones share their state.
#[derive(Clone, Default)]
pub struct OverrideSubscriptions(Arc<Mutex<OverrideSubscriptionState>>);

#[derive(Default)]
struct OverrideSubscriptionState {
    all: HashMap<ObjectKey, OverrideSubscription>,
    by_subject: HashMap<String, Placements>,
}

#[derive(Default)]
struct OverrideSubscription {
    /// Identifies the current content of the placement.
    content: String,
    subjects: Arc<BTreeSet<String>>,
}

impl OverrideSubscriptions {
    /// Registers the interest of a placement. `objects` are its current objects, and are read only if `content` has
    /// changed.
    fn subscribe<'a>(
        &self,
        placement: &ObjectKey,
        content: &str,
        objects: impl FnOnce() -> Vec<ObjectId<'a>>,
    ) -> Arc<BTreeSet<String>> {
        let mut known = self.0.lock();
        if let Some(asked) = known.all.get(placement)
            && asked.content == content
        {
            return Arc::clone(&asked.subjects);
        }
        known.forget(placement);
        let subjects = Arc::new(subject_index_keys(placement, &objects()));
        for subject in subjects.iter() {
            insert(&mut known.by_subject, subject.clone(), placement);
        }
        let asked = OverrideSubscription {
            content: content.to_owned(),
            subjects: Arc::clone(&subjects),
        };
        known.all.insert(placement.clone(), asked);
        subjects
    }

    fn forget(&self, placement: &ObjectKey) {
        self.0.lock().forget(placement);
    }

    /// The placements that are interested in the objects of an override.
    pub(crate) fn subscribers_of(&self, override_: &Override<'_>) -> Placements {
        let known = self.0.lock();
        let subjects = override_.subjects();
        let asking = subjects
            .iter()
            .filter_map(|subject| known.by_subject.get(&subject.to_string()));
        asking.flatten().cloned().collect()
    }
}

impl OverrideSubscriptionState {
    fn forget(&mut self, placement: &ObjectKey) {
        let asked = self.all.remove(placement).unwrap_or_default();
        for subject in asked.subjects.iter() {
            take(&mut self.by_subject, subject, placement);
        }
    }
}

/// Returns the index keys for a placement with these objects.
fn subject_index_keys(placement: &ObjectKey, objects: &[ObjectId<'_>]) -> BTreeSet<String> {
    let subjects = Subject::of(placement_key(placement), objects);
    subjects.iter().map(Subject::to_string).collect()
}

impl Overrides {
    /// Whether any override may apply to a placement with this content. From now on, changes of such overrides wake
    /// the placement. `content` identifies the content; `objects` are read only if it has changed since the last
    /// time.
    pub(crate) fn any_for<'a>(
        &self,
        placement: &ObjectKey,
        content: &str,
        objects: impl FnOnce() -> Vec<ObjectId<'a>>,
    ) -> bool {
        let subjects = self.asking.subscribe(placement, content, objects);
        let any = |subject: &String| {
            !self.of_cluster.by_index(BY_SUBJECT, subject).is_empty()
                || !self.of_namespace.by_index(BY_SUBJECT, subject).is_empty()
        };
        subjects.iter().any(any)
    }

    /// Stops waking a placement when overrides change.
    pub fn forget(&self, placement: &ObjectKey) {
        self.asking.forget(placement);
    }

    /// The overrides of a kind that may apply to a placement with these objects.
    pub(crate) fn candidates<K: CachedOverrideKind>(
        &self,
        placement: &ObjectKey,
        objects: &[ObjectId<'_>],
    ) -> Vec<Arc<K>> {
        let cache = K::caches(self).0;
        let found = subject_index_keys(placement, objects)
            .into_iter()
            .flat_map(|subject| cache.by_index(BY_SUBJECT, &subject))
            .map(|found| (ObjectKey::of(&*found), found));
        // The map sorts the overrides by name and removes duplicates.
        let found: BTreeMap<_, _> = found.collect();
        found.into_values().collect()
    }
}

/// Indexes overrides by the objects that they apply to.
pub(crate) fn subject_index_options<K: CachedOverrideKind>() -> CacheOptions<K> {
    CacheOptions {
        indexes: vec![Index {
            name: BY_SUBJECT,
            values: |object| {
                let subjects = object.as_override().subjects();
                subjects.iter().map(Subject::to_string).collect()
            },
        }],
        ..Default::default()
    }
}

/// Which placements a change of an override affects at once:
///
/// | old | new | affected |
/// |---|---|---|
/// | nothing, or being deleted | the same | none |
/// | a version | the same version | none: only a finalizer has changed, for example |
/// | a version | deleted, or being deleted | those that the old version applied to |
/// | nothing, or a version | a version with a snapshot | those that the old or the new version applies to |
/// | nothing, or a version | a version without a snapshot | only those that the old version applied to; the snapshot wakes the others |
pub(crate) fn affected_placements<K: CachedOverrideKind>(
    asking: &OverrideSubscriptions,
    snapshots: &Cache<K::Snapshot>,
    change: &Change<K>,
) -> Placements {
    let standing = |side: &'_ Option<Arc<K>>| {
        let side = side.as_ref().map(Arc::clone);
        side.filter(|found| found.meta().deletion_timestamp.is_none())
    };
    let (old, new) = (standing(&change.old), standing(&change.new));
    if let (Some(old), Some(new)) = (&old, &new)
        && old.meta().generation == new.meta().generation
        && old.meta().uid == new.meta().uid
    {
        return Placements::new();
    }
    let about = |side: &Option<Arc<K>>| {
        let about = side
            .as_ref()
            .map(|side| asking.subscribers_of(&side.as_override()));
        about.unwrap_or_default()
    };
    let (was, is) = (about(&old), about(&new));
    let is_made = |new: &Arc<K>| {
        matches!(
            find_or_build_snapshot(&**new, snapshots),
            CurrentOverrideSnapshot::Made(_)
        )
    };
    if new.as_ref().is_none_or(is_made) {
        &was | &is
    } else {
        &was - &is
    }
}

#[cfg(test)]
mod tests;
