//! Ends a wait that can't succeed until a user changes something (docs/reference/readiness.md#when-waiting-doesnt-help).

use std::sync::Arc;
use std::time::Duration;

use kube::{Api, Client};
use windlass_api::class::GateReason;
use windlass_api::conditions::Reason;
use windlass_api::member::MemberCluster;
use windlass_api::placement::PlacementStatus;
use windlass_api::registry::condition_types::CHANGE_REQUIRED;
use windlass_api::registry::reasons;
use windlass_api::scoped::Placement;
use windlass_cluster::clock::{self, Instant};
use windlass_frontend::objects;
use windlass_plan::planner::DesiredPlacement;
use windlass_plan::planner::observed_state::{ClusterShortage, ObservedState};
use windlass_status::conditions::find;

/// The next step of a script, or of the same apply, may bring what is missing.
const GRACE: Duration = Duration::from_secs(5);

/// What a wait does if the placement needs a cluster, a class or another object that doesn't exist.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum IfMissing {
    /// The user has just named it, so that is probably a typo.
    Fail,
    /// Another step of a pipeline may take minutes to create it.
    Wait,
}

impl IfMissing {
    /// Whether a dead end with this reason ends the wait.
    pub(crate) fn ends_wait(self, reason: &str) -> bool {
        const MISSING: [&str; 6] = [
            reasons::NO_CLUSTER_SELECTED,
            Reason::SchedulingPolicyUnfulfilled.as_str(),
            reasons::NO_RESOURCE_SELECTED,
            GateReason::ClassNotFound.as_str(),
            GateReason::RunNotStarted.as_str(),
            GateReason::ClusterPaused.as_str(),
        ];
        self == Self::Fail || !MISSING.contains(&reason)
    }
}

/// Whether a status says that the placement's current generation needs a change.
pub(super) fn is_in(status: Option<&PlacementStatus>, placement: &Placement) -> bool {
    let conditions = status.and_then(|it| it.conditions.as_deref());
    let marked = find(conditions.unwrap_or_default(), CHANGE_REQUIRED);
    marked.is_some_and(|it| it.observed_generation >= placement.metadata.generation)
}

/// Since when the wait is in a dead end, and its reason.
#[derive(Default)]
pub(super) struct GracePeriod(Option<(String, Instant)>);

impl GracePeriod {
    /// How long to go on waiting in a dead end with this reason. Any other state starts the time again.
    pub(super) fn remaining(&mut self, reason: Option<&str>, now: Instant) -> Option<Duration> {
        let known = self.0.take().filter(|it| Some(&*it.0) == reason);
        let (_, since) = self.0.insert(known.or(Some((reason?.to_owned(), now)))?);
        Some((*since + GRACE).saturating_duration_since(now))
    }
}

/// Says that the fleet lacks the clusters that a policy asks for. That is for a command that doesn't wait for the hub's
/// report. None if the user may not read the clusters.
pub(crate) async fn missing_clusters_warning(
    hub: &Client,
    placement: &Placement,
) -> Option<String> {
    placement.spec.policy.as_ref()?;
    let api: Api<MemberCluster> = Api::all(hub.clone());
    let clusters = objects::list(&api, None).await.ok()?;
    let mut observed = ObservedState::of(Arc::new(placement.clone()), clock::now());
    observed.clusters = Vec::from_iter(clusters.into_iter().map(Arc::new));
    let shortage = ClusterShortage::of(&observed, &DesiredPlacement::of(&observed).schedule)?;
    shortage.needs_change.then_some(shortage.message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dead_end_must_last_before_it_ends_the_wait() {
        let (start, mut grace) = (clock::monotonic(), GracePeriod::default());
        for (second, reason, expected) in [
            (0, Some("ClassNotFound"), Some(5)),
            (3, Some("ClassNotFound"), Some(2)),
            (4, Some("RunNotStarted"), Some(5)),
            (5, None, None),
            (6, Some("RunNotStarted"), Some(5)),
            (12, Some("RunNotStarted"), Some(0)),
        ] {
            let left = grace.remaining(reason, start + Duration::from_secs(second));
            assert_eq!(left.map(|it| it.as_secs()), expected, "{second}");
        }
    }
}
