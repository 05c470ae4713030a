//! Remembers since when a version has served. Each new Pod or count restarts the time of the condition Available, so
//! an app with a busy autoscaler would never pass a bake time.

use windlass_api::Condition;
use windlass_api::conditions::{Stage, Status};
use windlass_api::registry::condition_types::{STILL_SERVING, WORKLOAD_FAILING};
use windlass_render::replicas::ReplicaReport;
use windlass_status::conditions::{NewCondition, find, is_true, status};

use super::replicas::Reported;
use super::report::Report;
use crate::conditions::conditions_in;
use crate::record::REPLICAS;

/// The condition whose time says since when the version has served; none if it doesn't.
pub(crate) fn serving_condition(all: &[Condition]) -> Option<&Condition> {
    let found = find(all, STILL_SERVING).or_else(|| find(all, Stage::Available.as_str()));
    found.filter(|it| status(it) == Status::True)
}

impl Report<'_> {
    /// Keeps the time if the cluster still serves. Call it after the objects' results.
    pub fn set_serving(&mut self, replicas: &ReplicaReport) {
        self.status.down = replicas.is_down;
        let all = conditions_in(&self.status);
        if is_true(all, Stage::Available.as_str())
            || replicas.only_lacks_pods && !is_true(all, WORKLOAD_FAILING)
        {
            self.keep_serving();
        }
    }

    pub(super) fn keep_serving(&mut self) {
        let before =
            serving_condition(self.previous).or_else(|| self.serving_with_earlier_counts());
        let Some(since) = before.map(|it| it.last_transition_time.0) else {
            return;
        };
        let all = self.status.conditions.get_or_insert_default();
        if serving_condition(all).is_none_or(|it| it.last_transition_time.0 != since) {
            let new = NewCondition {
                type_: STILL_SERVING,
                status: Status::True,
                reason: STILL_SERVING,
                message: "This version has kept at least half of its Pods".to_owned(),
                observed_generation: self.binding.metadata.generation,
            };
            all.push(new.build_since(self.previous, since, self.now));
        }
    }

    /// A new count changes the digest, but not the generation. Time without replicas proves nothing.
    fn serving_with_earlier_counts(&self) -> Option<&Condition> {
        let binding = self.binding;
        let before = serving_condition(binding.conditions())?;
        let is_scaled = before.observed_generation == binding.metadata.generation
            && REPLICAS.raw_value(binding).is_some()
            && !Reported::of(binding)?.has_idle_workload();
        is_scaled.then_some(before)
    }
}
