//! The metrics about objects that clusters retain because they hold data. They come from the records on bindings.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use jiff::Timestamp;
use parking_lot::Mutex;
use prometheus::{IntGaugeVec, Registry};
use windlass_api::ObjectKey;
use windlass_api::collections::StableSort;
use windlass_api::scoped::Binding;
use windlass_plan::owner::placement_of;
use windlass_render::data::DataRecord;

use super::gauges::{ScrapedGauges, set_gauge};

/// Maximum number of deadlines with their own series. One mistake can retain many objects on each of 5,000 clusters.
const DEADLINES: usize = 500;

/// What one binding retains.
struct RetainedByBinding {
    placement: String,
    cluster: String,
    /// Each object with its deadline.
    objects: Vec<(String, Timestamp)>,
}

impl RetainedByBinding {
    fn of(binding: &Binding) -> Option<Self> {
        let retained = Some(DataRecord::of(binding).retained).filter(|all| !all.is_empty())?;
        let objects = retained.iter().map(|it| (it.id.to_string(), it.until));
        Some(Self {
            placement: placement_of(binding)?.to_string(),
            cluster: binding.spec.target_cluster.clone(),
            objects: objects.collect(),
        })
    }
}

/// Records what bindings retain. Other bindings have no entry. Clones share their state.
#[derive(Clone, Default)]
pub(super) struct RetainedObjects {
    bindings: Arc<Mutex<BTreeMap<ObjectKey, RetainedByBinding>>>,
}

impl RetainedObjects {
    /// Adds its metrics to a registry.
    pub(super) fn new(registry: &Registry, leads: Arc<AtomicBool>) -> prometheus::Result<Self> {
        let mut gauges = ScrapedGauges::default();
        let deadlines = gauges.add(
                "windlass_retained_deadline_timestamp_seconds",
                "When a retained object is deleted on a cluster, with its data. In a large fleet, each object has \
                 only its next deadlines.",
                &["placement", "cluster", "object"],
            )?;
        let counts = gauges.add(
                "windlass_placement_retained_objects",
                "Objects that a placement's clusters retain because they hold data, counted once per cluster.",
                &["placement"],
            )?;
        let this = Self::default();
        let known = this.clone();
        gauges.register_for_leader(registry, leads, move || {
            known.fill_gauges(&deadlines, &counts);
        })?;
        Ok(this)
    }

    /// Records the current state of a binding; none if it was deleted.
    pub(super) fn record(&self, key: &ObjectKey, binding: Option<&Binding>) {
        let entry = binding.and_then(RetainedByBinding::of);
        let mut all = self.bindings.lock();
        match entry {
            None => all.remove(key),
            Some(entry) => all.insert(key.clone(), entry),
        };
    }

    fn fill_gauges(&self, deadlines: &IntGaugeVec, per_placement: &IntGaugeVec) {
        let bindings = self.bindings.lock();
        let mut objects: BTreeMap<(&str, &str), Vec<(Timestamp, &str)>> = BTreeMap::new();
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for entry in bindings.values() {
            *counts.entry(&entry.placement).or_default() += entry.objects.len();
            for (object, until) in &entry.objects {
                let copies = objects.entry((&entry.placement, object)).or_default();
                copies.push((*until, &entry.cluster));
            }
        }
        for (placement, count) in counts {
            set_gauge(per_placement, &[placement], count);
        }
        // Every object gets its first series before any gets a second, so that a large placement hides no other.
        let mut ranked = Vec::new();
        for ((placement, object), mut copies) in objects {
            copies.stable_sort_by_key(|copy| *copy);
            for (rank, (until, cluster)) in copies.into_iter().take(DEADLINES).enumerate() {
                ranked.push((rank, until, [placement, cluster, object]));
            }
        }
        ranked.stable_sort_by_key(|(rank, until, _)| (*rank, *until));
        // In reverse, so that the earlier deadline stays if two series have the same labels.
        for (_, until, labels) in ranked.iter().take(DEADLINES).rev() {
            let series = deadlines.with_label_values(labels);
            series.set(until.as_second());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use prometheus::TextEncoder;
    use serde_json::json;
    use windlass_api::labels;
    use windlass_api::registry::keys;

    use super::*;

    fn binding(placement: &str, cluster: &str, until: i64) -> (ObjectKey, Binding) {
        let id = json!({"group": "", "version": "v1", "kind": "Namespace", "name": placement});
        let until = Timestamp::from_second(until).unwrap();
        let record =
            json!({"retained": [{"id": id, "since": Timestamp::UNIX_EPOCH, "until": until}]});
        let mut binding = Binding::new(&format!("{placement}-{cluster}"), Default::default());
        binding.spec.target_cluster = cluster.to_owned();
        let parent = (labels::PARENT_PLACEMENT.to_owned(), placement.to_owned());
        binding.metadata.labels = Some([parent].into());
        binding.metadata.annotations = Some([(keys::DATA.to_owned(), record.to_string())].into());
        (ObjectKey::of(&binding), binding)
    }

    fn series(registry: &Registry) -> Vec<String> {
        let text = TextEncoder::new().encode_to_string(&registry.gather());
        let text = text.unwrap();
        let lines = text.lines().filter(|line| !line.starts_with('#'));
        lines.map(str::to_owned).collect()
    }

    #[test]
    fn only_the_leader_shows_a_deadline_and_only_while_the_object_is_retained() {
        let (registry, leads) = (Registry::new(), Arc::<AtomicBool>::default());
        let retained = RetainedObjects::new(&registry, Arc::clone(&leads)).unwrap();
        let (key, mut binding) = binding("shop", "east", 90);
        retained.record(&key, Some(&binding));
        assert_eq!(series(&registry), [""; 0]);
        leads.store(true, Ordering::Relaxed);
        let expected = [
            r#"windlass_placement_retained_objects{placement="shop"} 1"#,
            r#"windlass_retained_deadline_timestamp_seconds{cluster="east",object="Namespace shop",placement="shop"} 90"#,
        ];
        assert_eq!(series(&registry), expected);
        binding.metadata.annotations = None;
        retained.record(&key, Some(&binding));
        assert_eq!(series(&registry), [""; 0]);
    }

    #[test]
    fn a_large_placement_keeps_its_next_deadlines_and_hides_no_other() {
        let registry = Registry::new();
        let retained = RetainedObjects::new(&registry, Arc::new(true.into())).unwrap();
        let large = (0..5000).map(|at| binding("large", &format!("c{at}"), 9000 - at));
        for (key, binding) in large.chain([binding("small", "c0", 99_999)]) {
            retained.record(&key, Some(&binding));
        }
        let series = series(&registry);
        assert_eq!(series.len(), DEADLINES + 2);
        for end in [r#""large"} 5000"#, r#""large"} 4001"#, r#""small"} 99999"#] {
            assert!(series.iter().any(|line| line.ends_with(end)), "{end}");
        }
    }
}
