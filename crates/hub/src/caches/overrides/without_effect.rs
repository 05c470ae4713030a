//! Overrides without effect, as reported by `windlass status`, `windlass plan` and an event.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use parking_lot::Mutex;
use windlass_api::placement::{PlacementStatus, ResourceIdentifier};
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, PLACEMENT_GROUP};
use windlass_cluster::clock::Instant;
use windlass_cluster::{Cache, clock};
use windlass_objects::{Cluster, ObjectId, Placed};
use windlass_plan::overrides::kind::Kind;
use windlass_plan::overrides::resolved::placement_key;
use windlass_plan::overrides::version::Version;
use windlass_status::omissions::is_truncated;

use super::Overrides;

/// How long placements get to apply a new version of an override before it counts as one without effect.
const SETTLED: Duration = Duration::from_secs(15);

/// Labels of clusters, by name.
pub type Labels = HashMap<String, BTreeMap<String, String>>;

/// A message if an override has no effect on any of these placements, with the reason.
#[must_use]
pub fn idle<K: Kind>(of: &K, placements: &[Placed<'_>]) -> Option<String> {
    let why = of.as_override().idle(placements)?;
    Some(no_effect_message(&override_display_name(of), &why))
}

fn override_display_name<K: Kind>(of: &K) -> String {
    format!("{} {}", K::kind(&()), ObjectKey::of(of))
}

fn no_effect_message(name: &str, why: &str) -> String {
    format!("{name} has no effect: {why}")
}

/// Describes a placement from its status. `labels` has the labels of all clusters.
#[must_use]
pub fn placed<'a>(placement: &'a Placement, key: &'a ObjectKey, labels: &'a Labels) -> Placed<'a> {
    let status = placement.status.as_ref();
    let entries = status.and_then(|status| status.placement_statuses.as_ref());
    let chosen = entries.into_iter().flatten();
    Placed {
        key: placement_key(key),
        objects: status.and_then(|status| objects_in_status(placement, status)),
        clusters: chosen
            .filter_map(|entry| {
                let (name, labels) = labels.get_key_value(entry.cluster_name.as_deref()?)?;
                Some(Cluster { name, labels })
            })
            .collect(),
    }
}

/// Returns the objects that the status lists. Returns `None` if the status is outdated or incomplete, or lists
/// envelopes, whose content it does not show.
fn objects_in_status<'a>(
    placement: &Placement,
    status: &'a PlacementStatus,
) -> Option<Vec<ObjectId<'a>>> {
    let mut conditions = status.conditions.iter().flatten();
    let is_decided = conditions.any(|condition| {
        condition.type_.ends_with("PlacementScheduled")
            && condition.observed_generation == placement.metadata.generation
    });
    let selected = status.selected_resources.as_deref().unwrap_or_default();
    let is_envelope = |id: &ResourceIdentifier| {
        id.group.as_deref() == Some(PLACEMENT_GROUP) && id.kind.ends_with("Envelope")
    };
    // Under External, the status lists nothing while the clusters have different versions.
    let is_listed = status.observed_resource_index.is_some() || !selected.is_empty();
    let is_whole = !is_truncated(status);
    (is_decided && is_listed && is_whole && !selected.iter().any(is_envelope))
        .then(|| selected.iter().map(id_of).collect())
}

fn id_of(id: &ResourceIdentifier) -> ObjectId<'_> {
    ObjectId {
        group: id.group.as_deref().unwrap_or_default(),
        version: &id.version,
        kind: &id.kind,
        namespace: id.namespace.as_deref(),
        name: &id.name,
    }
}

/// An override that may be intended for a placement.
#[derive(Clone)]
pub struct Meant {
    /// The override's kind and key.
    name: String,
    version: Version,
}

impl Meant {
    /// Explains why the override has no effect on a placement. Returns `None` if it has an effect.
    #[must_use]
    pub fn idle(&self, placement: &Placed<'_>) -> Option<String> {
        let why = self
            .version
            .as_override()
            .idle(std::slice::from_ref(placement))?;
        Some(no_effect_message(&self.name, &why))
    }
}

impl Overrides {
    /// The overrides that may be intended for a placement.
    #[must_use]
    pub fn meant(&self, placement: &Placed<'_>) -> Vec<Meant> {
        let mut meant = overrides_targeting_placement(&self.of_cluster, placement);
        meant.extend(overrides_targeting_placement(&self.of_namespace, placement));
        meant
    }
}

fn overrides_targeting_placement<K: Kind>(
    overrides: &Cache<K>,
    placement: &Placed<'_>,
) -> Vec<Meant> {
    let all = overrides.list().into_iter();
    let live = all.filter(|found| found.meta().deletion_timestamp.is_none());
    live.filter(|found| found.as_override().may_mean(placement))
        .map(|found| Meant {
            name: override_display_name(&*found),
            version: K::into_version(Arc::new(found.snapshot(&found.name_any()))),
        })
        .collect()
}

/// When to check whether new versions of overrides have an effect.
#[derive(Clone, Default)]
pub(crate) struct EffectCheckSchedule(Arc<Mutex<HashMap<ObjectKey, Instant>>>);

impl EffectCheckSchedule {
    /// Schedules the check for a new version.
    pub(crate) fn schedule_check(&self, key: &ObjectKey) {
        self.0
            .lock()
            .insert(key.clone(), clock::monotonic() + SETTLED);
    }

    pub(crate) fn forget(&self, key: &ObjectKey) {
        self.0.lock().remove(key);
    }

    /// How long until the effect of an override's new version is checked. Each version is checked once.
    pub(crate) fn poll_check_delay(&self, key: &ObjectKey) -> Option<Duration> {
        let mut all = self.0.lock();
        let left = all.get(key)?.saturating_duration_since(clock::monotonic());
        if left.is_zero() {
            all.remove(key);
        }
        Some(left)
    }
}
