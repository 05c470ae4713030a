//! Remembers since when a version has served. Each new Pod or count restarts the time of the condition Available, so
//! an app with a busy autoscaler would never pass a bake time.

use jiff::Timestamp;
use windlass_api::conditions::Status;
use windlass_api::registry::condition_types::STILL_SERVING;
use windlass_objects::replicas::ReplicaReport;
use windlass_status::conditions::NewCondition;

use super::replicas::Reported;
use super::report::Report;
use crate::record::REPLICAS;

impl Report<'_> {
    /// Keeps the time if the cluster still serves. Call it after the objects' results.
    pub fn set_serving(&mut self, replicas: &ReplicaReport) {
        self.status.down = replicas.is_down;
        let state = &self.status.state;
        if state.progress.is_available() || replicas.only_lacks_pods && state.failing.is_none() {
            self.keep_serving();
        }
    }

    pub(super) fn keep_serving(&mut self) {
        let before = self.before.serving_since;
        let Some(since) = before.or_else(|| self.serving_with_earlier_counts()) else {
            return;
        };
        // Without an interruption, the condition Available shows the time.
        if self.status.state.serving_since.replace(since) != Some(since) {
            let new = NewCondition {
                type_: STILL_SERVING,
                status: Status::True,
                reason: STILL_SERVING,
                message: "This version has kept at least half of its Pods".to_owned(),
                observed_generation: self.binding.metadata.generation,
            };
            let all = self.status.conditions.get_or_insert_default();
            all.push(new.build_since(&[], since, self.now));
        }
    }

    /// A new count changes the digest, but not the generation. Time without replicas proves nothing.
    fn serving_with_earlier_counts(&self) -> Option<Timestamp> {
        let binding = self.binding;
        let before = binding.state();
        let is_scaled = before.observed_generation == binding.metadata.generation
            && REPLICAS.raw_value(binding).is_some()
            && !Reported::of(binding)?.has_idle_workload();
        before.serving_since.filter(|_| is_scaled)
    }
}
