//! Passes the images that delivery has rendered to the placement's actor, which stores each set once in the status.
//! After a restart, the status has the known sets, and delivery adds the others when it renders them again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use dashmap::DashMap;
use windlass_api::ObjectKey;
use windlass_api::placement::ImageSet;
use windlass_cluster::clock;
use windlass_objects::manifest::Manifest;
use windlass_plan::images::{Images, image_set_of_cluster, images_that_stay};
use windlass_status::digest::Digest;

/// How long a set is kept after its last delivery. The status has it long before.
const KEPT_FOR: Duration = Duration::from_secs(3600);
/// The images of all manifests are forgotten when there are more than this.
const MOST_MANIFESTS: usize = 100_000;

struct DeliveredSet {
    set: Arc<ImageSet>,
    at: clock::Instant,
}

/// Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct ImageSets {
    by_placement: Arc<DashMap<ObjectKey, BTreeMap<String, DeliveredSet>>>,
    /// All clusters get mostly the same manifests, and searching a large app would take longer than its delivery.
    by_manifest: Arc<DashMap<Digest, Images>>,
}

/// A version as one cluster gets it.
#[derive(Clone, Copy)]
pub(crate) struct RenderedVersion<'a> {
    pub placement: &'a ObjectKey,
    pub cluster: &'a str,
    /// The manifests of the snapshot.
    pub stored: &'a [Arc<Manifest>],
    /// The manifests after overrides.
    pub sent: &'a [Arc<Manifest>],
}

impl ImageSets {
    /// Remembers the images of a version. Returns their ID, and whether they are new.
    pub(crate) fn record(&self, version: RenderedVersion<'_>) -> RecordedImageSet {
        let set = image_set_of_cluster(self.images(version.sent), version.cluster, || {
            self.images(version.stored)
        });
        let (id, at) = (set.id.clone(), clock::monotonic());
        let set = Arc::new(set);
        let mut own = self
            .by_placement
            .entry(version.placement.clone())
            .or_default();
        let is_new = own.insert(id.clone(), DeliveredSet { set, at }).is_none();
        RecordedImageSet { id, is_new }
    }

    fn images(&self, manifests: &[Arc<Manifest>]) -> Images {
        if self.by_manifest.len() >= MOST_MANIFESTS {
            self.by_manifest.clear();
        }
        let mut all = Images::new();
        for manifest in manifests {
            let known = self.by_manifest.entry(manifest.digest);
            all.extend(
                known
                    .or_insert_with(|| images_that_stay(manifest))
                    .iter()
                    .cloned(),
            );
        }
        all
    }

    /// The sets that were delivered lately.
    pub(crate) fn of(&self, placement: &ObjectKey) -> Vec<Arc<ImageSet>> {
        let Some(mut own) = self.by_placement.get_mut(placement) else {
            return Vec::new();
        };
        let (now, all) = (
            clock::monotonic(),
            own.values().map(|it| Arc::clone(&it.set)).collect(),
        );
        own.retain(|_, it| now - it.at < KEPT_FOR);
        all
    }

    pub(crate) fn forget(&self, placement: &ObjectKey) {
        self.by_placement.remove(placement);
    }
}

pub(crate) struct RecordedImageSet {
    pub id: String,
    pub is_new: bool,
}
