//! The health rules that the Works on a cluster use. Syncs and watches share them.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use kube::core::DynamicObject;
use parking_lot::{Mutex, RwLock};
use windlass_cluster::clock::{self, Instant};
use windlass_objects::availability::{HealthRules, is_status_generation_stale};

/// How long a controller may take to observe a write if its rule has `ignoreObservedGeneration`.
const PATIENCE: Duration = Duration::from_secs(10);

/// The rules, by the name of the Work. Works without rules have no entry.
#[derive(Default)]
pub(crate) struct RulesByWork {
    rules: RwLock<HashMap<String, Arc<dyn HealthRules>>>,
    /// Until when the objects that were just written wait for their controllers, by UID.
    deadlines: Mutex<HashMap<String, Instant>>,
}

impl RulesByWork {
    pub(crate) fn set(&self, work: &str, rules: Option<Arc<dyn HealthRules>>) {
        let mut all = self.rules.write();
        match rules {
            Some(rules) => all.insert(work.to_owned(), rules),
            None => all.remove(work),
        };
    }

    pub(crate) fn get(&self, work: &str) -> Option<Arc<dyn HealthRules>> {
        self.rules.read().get(work).cloned()
    }

    /// How much longer to wait for the status of an object's current generation. Right after a write, the status of the
    /// previous version would make the new one available.
    pub(crate) fn remaining_status_wait(
        &self,
        live: &DynamicObject,
        is_written_now: bool,
    ) -> Option<Duration> {
        is_status_generation_stale(live)
            .then(|| self.remaining_grace_period(live, is_written_now))?
    }

    /// How much is left of the time that a controller gets after the last write of an object.
    pub(crate) fn remaining_grace_period(
        &self,
        live: &DynamicObject,
        is_written_now: bool,
    ) -> Option<Duration> {
        let uid = live.metadata.uid.as_ref()?;
        let (now, mut deadlines) = (clock::monotonic(), self.deadlines.lock());
        if is_written_now {
            deadlines.retain(|_, deadline| *deadline > now);
            deadlines.insert(uid.clone(), now + PATIENCE);
        }
        let left = deadlines.get(uid)?.saturating_duration_since(now);
        (!left.is_zero()).then_some(left)
    }

    /// Those of some Works that have rules. `works` is not called if no Work has any.
    pub(crate) fn works_with_rules(
        &self,
        works: impl FnOnce() -> Vec<String>,
    ) -> Vec<(String, Arc<dyn HealthRules>)> {
        if self.rules.read().is_empty() {
            return Vec::new();
        }
        let with_rules = |work: String| self.get(&work).map(|rules| (work, rules));
        works().into_iter().filter_map(with_rules).collect()
    }
}
