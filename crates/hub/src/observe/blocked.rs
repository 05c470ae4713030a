//! The metric and the event about what blocks rollouts. Both come from the summary in a placement's status.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use parking_lot::Mutex;
use prometheus::{IntGaugeVec, Registry};
use windlass_aggregator::reachable::mark_of;
use windlass_aggregator::summary::Summary;
use windlass_api::ObjectKey;
use windlass_api::cause::Cause;
use windlass_api::placement::PlacementStatus;
use windlass_api::registry::condition_types::WORKLOAD_FAILING;
use windlass_api::registry::reasons;
use windlass_api::scoped::Placement;
use windlass_status::conditions::find;
use windlass_status::digest::Digest;
use windlass_status::transitions::{Transition, failing_entry};

use super::gauges::{register_gauge, set_gauge};

/// What was last reported about one placement.
#[derive(Default)]
struct ReportedBlockers {
    causes: BTreeMap<Cause, usize>,
    /// The causes for which an event was sent.
    announced: BTreeSet<Cause>,
}

/// Reports blocked rollouts. Clones share their state. Only the leader reconciles, so a standby has no series.
#[derive(Clone)]
pub(crate) struct BlockedRolloutObserver {
    clusters: IntGaugeVec,
    reported: Arc<Mutex<HashMap<ObjectKey, ReportedBlockers>>>,
}

impl BlockedRolloutObserver {
    pub(super) fn new(registry: &Registry) -> Result<Self, prometheus::Error> {
        let clusters = register_gauge(
            registry,
            "windlass_placement_blocked_clusters",
            "Clusters that keep a placement from being ready, by cause.",
            &["placement", "cause"],
        )?;
        Ok(Self {
            clusters,
            reported: Arc::default(),
        })
    }

    /// Updates the metric. Returns an event if the rollout is blocked by a new cause.
    pub(super) fn record(
        &self,
        old: &Placement,
        new: &PlacementStatus,
        summary: &Summary,
    ) -> Option<Transition> {
        let now = ReportedBlockers {
            causes: summary.causes(),
            announced: summary.blocking().collect(),
        };
        let before = self.replace_series(&ObjectKey::of(old), Some(now));
        // After a restart, don't repeat the event that the previous process sent.
        if before.is_none()
            && (old.status.as_ref() == Some(new) || are_problems_in_status(old, new))
        {
            return None;
        }
        let announced = before.unwrap_or_default().announced;
        summary
            .blocking()
            .find(|cause| !announced.contains(cause))?;
        Some(Transition {
            // Key the event by its message, so that a different problem does not count as a repetition.
            index: Digest::of_bytes(summary.blocked()?.as_bytes()).to_string(),
            ..Transition::warning(reasons::ROLLOUT_BLOCKED, "RollOut", summary.to_string())
        })
    }

    /// Deletes the series of a placement.
    pub(super) fn forget(&self, placement: &ObjectKey) {
        self.replace_series(placement, None);
    }

    fn replace_series(
        &self,
        key: &ObjectKey,
        now: Option<ReportedBlockers>,
    ) -> Option<ReportedBlockers> {
        let name = key.to_string();
        let mut reported = self.reported.lock();
        let before = reported.remove(key);
        let lasts = |cause| {
            now.as_ref()
                .is_some_and(|now| now.causes.contains_key(cause))
        };
        for cause in before.iter().flat_map(|before| before.causes.keys()) {
            if !lasts(cause) {
                drop(self.clusters.remove_label_values(&[&name, cause.as_str()]));
            }
        }
        for (cause, clusters) in now.iter().flat_map(|now| &now.causes) {
            set_gauge(&self.clusters, &[&name, cause.as_str()], *clusters);
        }
        reported.extend(now.map(|now| (key.clone(), now)));
        before
    }
}

/// Whether the stored status already has every problem of the new one.
fn are_problems_in_status(old: &Placement, new: &PlacementStatus) -> bool {
    let known = old
        .status
        .as_ref()
        .map(problem_conditions)
        .unwrap_or_default();
    let now = problem_conditions(new);
    !now.is_empty() && now.is_subset(&known)
}

/// The cluster, the type and the reason of each condition that reports a problem.
fn problem_conditions(status: &PlacementStatus) -> HashSet<[&str; 3]> {
    let mut all = HashSet::new();
    for entry in status.placement_statuses.iter().flatten() {
        let cluster = entry.cluster_name.as_deref().unwrap_or_default();
        let workload = find(
            entry.conditions.as_deref().unwrap_or_default(),
            WORKLOAD_FAILING,
        );
        let failed = failing_entry(entry).map(|(_, condition)| condition);
        let found = [failed, workload, mark_of(entry)].into_iter().flatten();
        all.extend(found.map(|it| [cluster, &it.type_, &it.reason]));
    }
    all
}
