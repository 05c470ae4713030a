//! Which placements to reconcile when one of their dependencies changes. A reconcile subscribes before it reads, and
//! a change ends the subscription. So no change is missed, and no subscription has to be cleaned up.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_plan::planner::observed_state::RolloutLag;

#[derive(Default)]
struct Subscriptions {
    /// By the placement whose bindings they have read.
    bindings: BTreeMap<ObjectKey, BTreeSet<ObjectKey>>,
    graph: BTreeSet<ObjectKey>,
    /// What each dependency has last said about its clusters. Other placements don't compute it.
    lags: BTreeMap<ObjectKey, Arc<RolloutLag>>,
}

/// The subscriptions of placements with dependencies. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct Dependents(Arc<Mutex<Subscriptions>>);

impl Dependents {
    /// Subscribes a placement to the bindings of a dependency, or of a dependent that may keep one of its copies.
    pub(crate) fn subscribe_to_bindings(&self, dependent: &ObjectKey, dependency: &ObjectKey) {
        let mut all = self.0.lock();
        let followers = all.bindings.entry(dependency.clone()).or_default();
        followers.insert(dependent.clone());
    }

    /// Subscribes a placement to which placements and Addons exist, and what they depend on.
    pub(crate) fn subscribe_to_graph(&self, dependent: &ObjectKey) {
        self.0.lock().graph.insert(dependent.clone());
    }

    /// Where a dependency lacks its latest version. The first call runs `ask`, which must cause its reconcile.
    pub(crate) fn lag_of(&self, dependency: &ObjectKey, ask: impl FnOnce()) -> Arc<RolloutLag> {
        let mut all = self.0.lock();
        let is_new = !all.lags.contains_key(dependency);
        let lag = Arc::clone(
            all.lags
                .entry(dependency.clone())
                .or_insert_with(|| Arc::new(RolloutLag::unknown())),
        );
        drop(all);
        if is_new {
            ask();
        }
        lag
    }

    pub(crate) fn is_dependency(&self, placement: &ObjectKey) -> bool {
        self.0.lock().lags.contains_key(placement)
    }

    /// Records the result of a dependency's plan. Returns the placements to reconcile.
    pub(crate) fn publish_lag(
        &self,
        dependency: &ObjectKey,
        lag: &RolloutLag,
    ) -> BTreeSet<ObjectKey> {
        let mut all = self.0.lock();
        let Some(known) = all
            .lags
            .get_mut(dependency)
            .filter(|known| ***known != *lag)
        else {
            return BTreeSet::new();
        };
        *known = Arc::new(lag.clone());
        all.bindings.remove(dependency).unwrap_or_default()
    }

    /// Forgets a placement that is deleted.
    pub(crate) fn forget(&self, placement: &ObjectKey) {
        self.0.lock().lags.remove(placement);
    }

    /// The placements to reconcile after a binding has changed. `placement` is called only if there are any.
    pub(crate) fn take_binding_subscribers(
        &self,
        placement: impl FnOnce() -> Option<ObjectKey>,
    ) -> BTreeSet<ObjectKey> {
        let bindings = &mut self.0.lock().bindings;
        let placement = (!bindings.is_empty()).then(placement).flatten();
        placement
            .and_then(|key| bindings.remove(&key))
            .unwrap_or_default()
    }

    /// The placements to reconcile after a placement or an Addon has appeared, disappeared or changed its dependencies.
    pub(crate) fn take_graph_subscribers(&self) -> BTreeSet<ObjectKey> {
        let mut all = self.0.lock();
        all.bindings.clear();
        std::mem::take(&mut all.graph)
    }
}
