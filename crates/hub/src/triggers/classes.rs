//! The triggers of classes, metric checks, update strategies and dependencies.

use std::sync::Arc;

use kube::{Resource, ResourceExt};
use windlass_api::ObjectKey;
use windlass_api::registry::keys::DEPENDS_ON;
use windlass_api::scoped::{Binding, MetricCheck, Placement};
use windlass_cluster::Change;
use windlass_plan::owner::{placement_of, placement_of_run};

use super::{Triggers, log};
use crate::caches::BY_PLACEMENT;
use crate::caches::classes::{BY_CLASS, ClassChangeHandlers, run_of};
use crate::caches::runs::Runs;
use crate::caches::scoped::ScopedCache;
use crate::queues::CheckQueueKey;

impl Triggers {
    /// The handlers of the caches that classes need.
    pub(crate) fn class_handlers(
        &self,
        placements: &ScopedCache<Placement>,
        bindings: &ScopedCache<Binding>,
        runs: &Runs,
    ) -> ClassChangeHandlers {
        let deliver = self.class_bindings_enqueuer(placements, bindings);
        let deliver_all = deliver.clone();
        let (checks, named) = (self.queues.checks.clone(), placements.clone());
        let (class_checks, all_checks) = (checks.clone(), checks.clone());
        let (queue, placements) = (self.queues.placements.clone(), placements.clone());
        let users = Arc::new(move |class: Option<&str>| {
            let classes = match class {
                Some(class) => vec![class.to_owned()],
                None => placements.index_values(BY_CLASS),
            };
            for class in classes {
                let users = placements.keys_by_index(BY_CLASS, &class);
                users.into_iter().for_each(|key| queue.add(key));
            }
        });
        let (of_class, of_any, at_start) = (Arc::clone(&users), Arc::clone(&users), users);
        let (queue, runs) = (self.queues.placements.clone(), runs.clone());
        let inbox = self.queues.log.clone();
        let notifications = self.observer.notifications.clone();
        ClassChangeHandlers {
            class: Arc::new(move |change| {
                class_checks.add(CheckQueueKey::OfClass(change.key.name.clone()));
                let [old, new] = [&change.old, &change.new].map(|it| it.as_deref());
                notifications.class_changed(&change.key.name, old, new);
                let is_status = old.zip(new).is_some_and(|(old, new)| old.spec == new.spec);
                if !is_status {
                    of_class(Some(&change.key.name));
                    deliver(Some(&change.key.name));
                }
            }),
            check: Arc::new(move |change| {
                if has_check_spec_changed(change) {
                    checks.add(CheckQueueKey::One(change.key.clone()));
                }
                let check = change.new.as_deref().or(change.old.as_deref());
                if let Some(run) = check.and_then(|check| runs.get(&run_of(check))) {
                    log::check_changed(&inbox, change, &run);
                    queue.add(placement_of_run(&run));
                }
            }),
            strategy: Arc::new(move |change| {
                if !change.initial {
                    of_any(None);
                }
            }),
            synced: Arc::new(move || {
                at_start(None);
                for class in named.index_values(BY_CLASS) {
                    all_checks.add(CheckQueueKey::OfClass(class));
                }
                deliver_all(None);
            }),
        }
    }

    /// Returns a function that enqueues the bindings of the placements that name a class, or any class. Their
    /// availability depends on its health rules.
    fn class_bindings_enqueuer(
        &self,
        placements: &ScopedCache<Placement>,
        bindings: &ScopedCache<Binding>,
    ) -> impl Fn(Option<&str>) + Clone + use<> {
        let (queue, placements, bindings) = (
            self.queues.bindings.clone(),
            placements.clone(),
            bindings.clone(),
        );
        move |class| {
            let classes = class.map_or_else(
                || placements.index_values(BY_CLASS),
                |class| vec![class.to_owned()],
            );
            let users = classes
                .iter()
                .flat_map(|class| placements.keys_by_index(BY_CLASS, class));
            for binding in
                users.flat_map(|user| bindings.keys_by_index(BY_PLACEMENT, &user.to_string()))
            {
                queue.add(binding);
            }
        }
    }

    /// Enqueues the placements that depend on the placement of a binding.
    pub(super) fn enqueue_dependents(&self, change: &Change<Binding>) {
        let placement = || placement_of(change.new.as_deref().or(change.old.as_deref())?);
        for dependent in self.queues.dependents.take_binding_subscribers(placement) {
            self.queues.enqueue_for_binding_status(dependent);
        }
    }

    /// Call this when a binding's status in memory appears, changes or ends. No watch reports that.
    pub(crate) fn on_unwritten_status_change(&self, placement: ObjectKey) {
        let dependents = &self.queues.dependents;
        for dependent in dependents.take_binding_subscribers(|| Some(placement.clone())) {
            self.queues.enqueue_for_binding_status(dependent);
        }
        self.queues.enqueue_for_binding_status(placement);
    }

    /// Enqueues all placements with dependencies if a change can add or remove a dependency or a cycle. `alias` returns
    /// the placement that the name of an Addon stands for.
    pub(super) fn on_dependency_graph_change<K: Resource>(
        &self,
        change: &Change<K>,
        alias: fn(&K) -> Option<String>,
    ) {
        let node = |object: &Option<Arc<K>>| {
            let object = object.as_deref()?;
            let is_deleted = object.meta().deletion_timestamp.is_some();
            Some((
                object.annotations().get(DEPENDS_ON).cloned(),
                is_deleted,
                alias(object),
            ))
        };
        if node(&change.old) != node(&change.new) {
            for dependent in self.queues.dependents.take_graph_subscribers() {
                self.queues.placements.add(dependent);
            }
        }
    }
}

/// Whether a metric check is new or gone, or has another spec. Its status is the actor's own work.
fn has_check_spec_changed(change: &Change<MetricCheck>) -> bool {
    let [old, new] = [&change.old, &change.new]
        .map(|check| check.as_deref().map(|it| (&it.metadata.uid, &it.spec)));
    old != new
}
