//! Clusters whose current state is not known. This matters when resources are to be removed from a placement's
//! clusters.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use windlass_api::binding::BindingState;
use windlass_api::scoped::Binding;
use windlass_cluster::clock;
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::record::{REPLACES, REPLICAS};
use windlass_plan::selection::error::SelectError;

use super::actor::Actor;

/// How long an eviction waits for clusters that have not answered this process yet.
const EVICTIONS_WAIT: Duration = Duration::from_secs(60);

impl Actor {
    /// Clusters of a placement's bindings that have not answered this process yet. For a cluster in pull mode, the hub
    /// knows only what its agent has written.
    pub(super) fn unconfirmed_clusters(&self, bindings: &[Arc<Binding>]) -> BTreeSet<String> {
        let mut missing = self.world.confirmed.unconfirmed_clusters(bindings);
        missing.retain(|cluster| {
            let cluster = self.world.cluster(cluster);
            cluster.is_some_and(|cluster| cluster.is_push())
        });
        missing
    }

    /// Lets the answers of clusters wake the placement only while a rollout, an eviction or a move may wait for them.
    pub(super) fn update_confirmation_wait(
        &self,
        observed: &ObservedState,
        held: &BTreeSet<String>,
    ) {
        if !observed.unanswered.is_empty() && self.needs_confirmations(observed, held) {
            self.subscribe_to_confirmations(observed);
        } else {
            self.world.confirmed.stop_waiting(&observed.key());
        }
    }

    fn subscribe_to_confirmations(&self, observed: &ObservedState) {
        self.world.confirmed.start_waiting(&observed.key());
        // An answer since the observed state was read has woken nobody.
        if self.unconfirmed_clusters(&observed.bindings) != observed.unanswered {
            self.world.triggers.answered(observed.key());
        }
    }

    fn needs_confirmations(&self, observed: &ObservedState, held: &BTreeSet<String>) -> bool {
        let is_unscheduled =
            |binding: &Arc<Binding>| binding.spec.state == BindingState::Unscheduled;
        let may_move =
            |binding: &Arc<Binding>| REPLICAS.is_set(binding) || REPLACES.is_set(binding);
        let mut active = observed.bindings.iter();
        !held.is_empty()
            || active.any(|binding| is_unscheduled(binding) || may_move(binding))
            || !observed.runs.is_empty()
            || !self.open_evictions(&observed.key()).is_empty()
            // A plan without a selection does not say what it holds back. A pending one triggers another plan.
            || !matches!(observed.unselected, None | Some(SelectError::Pending(_)))
    }

    /// How long the decision about evictions is postponed. A rejected eviction is final, so clusters get time to
    /// answer first.
    pub(super) fn eviction_decision_delay(&self, observed: &ObservedState) -> Option<Duration> {
        let now = clock::monotonic();
        let mut memory = self.memory.entry(observed.key()).or_default();
        if observed.unanswered.is_empty() {
            memory.unanswered_since = None;
            return None;
        }
        let since = *memory.unanswered_since.get_or_insert(now);
        drop(memory);
        self.subscribe_to_confirmations(observed);
        let left = EVICTIONS_WAIT.saturating_sub(now.saturating_duration_since(since));
        (!left.is_zero()).then_some(left)
    }
}
