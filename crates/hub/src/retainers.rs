//! Knows which bindings still have objects that they no longer place, so that they hand one over as soon as another
//! placement wants it. Otherwise they would wait for a deadline, or keep giving an agent the same answer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_api::scoped::Binding;
use windlass_cluster::Change;
use windlass_plan::record::CLUSTER_LABELS;

/// The bindings that have such objects, by cluster. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct BindingsWithLeftovers(Arc<Mutex<BTreeMap<String, BTreeSet<ObjectKey>>>>);

impl BindingsWithLeftovers {
    /// Records a change of a binding. If it asks for something new, returns the others with such objects there.
    /// With its first leftovers, returns the binding itself: another one may have changed during its delivery.
    pub(crate) fn record_and_find_affected(&self, change: &Change<Binding>) -> Vec<ObjectKey> {
        let Some(binding) = change.new.as_ref().or(change.old.as_ref()) else {
            return Vec::new();
        };
        let retains = change.new.is_some() && has_leftovers(binding);
        let (mut all, cluster) = (self.0.lock(), &binding.spec.target_cluster);
        if retains {
            let keys = all.entry(cluster.clone()).or_default();
            keys.insert(change.key.clone());
        } else if let Some(keys) = all.get_mut(cluster) {
            keys.remove(&change.key);
            if keys.is_empty() {
                all.remove(cluster);
            }
        }
        let is_new = change.new.is_some()
            && !change.initial
            && change
                .old
                .as_ref()
                .is_none_or(|old| old.spec != binding.spec || CLUSTER_LABELS.differs(old, binding));
        let others = all.get(cluster).filter(|_| is_new).into_iter().flatten();
        let others = others.filter(|key| **key != change.key);
        let has_first_leftovers = retains
            && binding.metadata.deletion_timestamp.is_none()
            && change.old.as_deref().is_some_and(|old| !has_leftovers(old));
        let own = has_first_leftovers.then_some(&change.key);
        others.chain(own).cloned().collect()
    }
}

fn has_leftovers(binding: &Binding) -> bool {
    let status = binding.status.as_ref();
    binding.metadata.deletion_timestamp.is_some()
        || status.is_some_and(|status| status.leftover_placements.is_some())
}
