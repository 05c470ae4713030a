//! Reads the conditions of bindings, and writes those of a placement.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use windlass_api::Condition;
use windlass_api::binding::BindingStatus;
use windlass_api::conditions::Status;
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_status::conditions::{NewCondition, find, remove, set};

pub(crate) fn conditions_in(status: &BindingStatus) -> &[Condition] {
    status.conditions.as_deref().unwrap_or_default()
}

/// The clusters of the bindings that have a condition of this type, by its message.
pub(crate) fn clusters_by_message<'a>(
    bindings: &[&'a Arc<Binding>],
    type_: &str,
) -> BTreeMap<&'a str, Vec<&'a str>> {
    let mut clusters = BTreeMap::<&str, Vec<&str>>::new();
    for &binding in bindings {
        if let Some(found) = find(binding.conditions(), type_) {
            let same = clusters.entry(&found.message).or_default();
            same.push(&binding.spec.target_cluster);
        }
    }
    clusters
}

/// The conditions of a placement's next status.
pub(crate) struct PlacementConditions<'a> {
    pub placement: &'a Placement,
    pub list: &'a mut Vec<Condition>,
    pub now: Timestamp,
}

impl PlacementConditions<'_> {
    /// Sets a condition. Returns whether that has changed the list.
    fn set(&mut self, type_: &str, status: Status, reason: &str, message: String) -> bool {
        let new = NewCondition {
            type_,
            status,
            reason,
            message,
            observed_generation: self.placement.metadata.generation,
        };
        set(self.list, new, self.now)
    }

    /// Sets a condition, and sorts the list if it has changed. The next roll-up sorts it, too, and another order would
    /// cause a write.
    pub(crate) fn put(&mut self, type_: &str, status: Status, reason: &str, message: &str) {
        if self.set(type_, status, reason, message.to_owned()) {
            self.sort();
        }
    }

    /// Sets a condition that is true while there is a message, and absent otherwise. Returns whether that has changed
    /// the list.
    pub(crate) fn notice(&mut self, type_: &str, reason: &str, message: Option<String>) -> bool {
        match message {
            Some(message) => self.set(type_, Status::True, reason, message),
            None => remove(self.list, type_),
        }
    }

    pub(crate) fn remove(&mut self, type_: &str) {
        remove(self.list, type_);
    }

    pub(crate) fn sort(&mut self) {
        windlass_aggregator::order(Scope::of(self.placement), self.list);
    }
}
