//! Metrics, events and log lines about placements and clusters.
//!
//! Caches report every change, and counters change by the difference ([`tally`]). Metrics are computed from the
//! counters on request ([`collector`]). The writer of a status reports its old and new value here. New facts become
//! an event and a log line. Nothing in this module waits or fails.

pub(crate) mod actors;
mod addons;
mod blocked;
pub(crate) mod checks;
pub(crate) mod collector;
pub(crate) mod evictions;
pub(crate) mod gauges;
mod held;
mod left_data;
mod moves;
pub(crate) mod notifications;
mod runs;
pub(crate) mod summary;
pub(crate) mod tally;
#[cfg(test)]
mod tests;
mod traces;
mod versions;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::Resource;
use parking_lot::Mutex;
use prometheus::Registry;
use windlass_api::ObjectKey;
use windlass_api::addon::{Addon, AddonRepository, AddonStatus, RepositoryStatus};
use windlass_api::decisions::Pause;
use windlass_api::eviction::ClusterResourcePlacementEviction;
use windlass_api::member::{MemberCluster, MemberClusterStatus};
use windlass_api::placement::PlacementStatus;
use windlass_api::registry::reasons;
use windlass_api::run::UpdateRunStatus;
use windlass_api::scoped::{Binding, Placement, Scope, UpdateRun};
use windlass_cluster::events::{Severity, reference_to};
use windlass_cluster::{Change, Events, KindOf, NewEvent, clock};
use windlass_objects::deletion;
use windlass_objects::manifest::ManifestId;
use windlass_plan::owner::placement_of;
use windlass_plan::planner::left_data::{LeftOnCluster, message};
use windlass_rollout::{Outcome, Verdict};
use windlass_status::addon_transitions::{of_addon, of_repository};
use windlass_status::digest::Digest;
use windlass_status::run_transitions::of_run;
use windlass_status::transitions::{NAMED, Transition, of_member, of_placement};

pub(crate) use self::actors::{Skipped, rolled_up, selects, skipped};
use self::addons::AddonObserver;
use self::blocked::BlockedRolloutObserver;
use self::evictions::{EvictionTally, State};
use self::held::HeldPlacementMetrics;
use self::left_data::LeftDataMetric;
use self::moves::MoveMetrics;
use self::notifications::NotificationCounts;
use self::runs::RunObserver;
use self::summary::Summary;
use self::tally::{PlacementFacts, Tally};
use self::traces::Traces;
use crate::queues::Queues;

/// Records changes and reports them. Clones share their state.
#[derive(Clone)]
pub struct Observer {
    tally: Arc<Mutex<Tally>>,
    evictions: EvictionTally,
    leads: Arc<AtomicBool>,
    events: Events,
    pub(crate) runs: RunObserver,
    pub(crate) addons: AddonObserver,
    blocked: BlockedRolloutObserver,
    held: HeldPlacementMetrics,
    left_data: LeftDataMetric,
    moves: MoveMetrics,
    /// When the last events about joining clusters were sent.
    joins: Arc<Mutex<Vec<clock::Instant>>>,
    pub(crate) traces: Traces,
    pub(crate) notifications: NotificationCounts,
}

impl Observer {
    /// Adds its metrics to a registry, and sends events through `events`.
    ///
    /// # Errors
    /// The registry already has metrics of the same names.
    pub fn new(
        registry: &Registry,
        queues: &Queues,
        events: Events,
    ) -> Result<Self, prometheus::Error> {
        let tally = Arc::default();
        let leads: Arc<AtomicBool> = Arc::default();
        collector::register_fleet(registry, Arc::clone(&leads), Arc::clone(&tally))?;
        collector::register_queues(registry, queues.clone())?;
        actors::register(registry)?;
        Ok(Self {
            tally,
            events,
            evictions: EvictionTally::new(registry, Arc::clone(&leads))?,
            runs: RunObserver::new(registry, Arc::clone(&leads))?,
            addons: AddonObserver::new(registry, Arc::clone(&leads))?,
            blocked: BlockedRolloutObserver::new(registry)?,
            held: HeldPlacementMetrics::new(registry, Arc::clone(&leads))?,
            left_data: LeftDataMetric::new(registry, Arc::clone(&leads))?,
            leads,
            moves: MoveMetrics::new(registry)?,
            joins: Arc::default(),
            traces: Traces::default(),
            notifications: NotificationCounts::new(registry)?,
        })
    }

    /// Starts exposing the fleet's metrics when this process becomes the leader. A standby omits them, so that sums
    /// over all processes are correct.
    pub fn lead(&self) {
        self.leads.store(true, Ordering::Relaxed);
    }

    /// Updates the metrics after a placement has changed.
    pub(crate) fn placement_changed(&self, change: &Change<Placement>) {
        self.held.record(&change.key, change.new.as_deref());
        let name = change.key.to_string();
        let mut tally = self.tally.lock();
        let Some(new) = &change.new else {
            tally.placement_gone(&name);
            self.forget_rollout(&change.key);
            self.traces.end(&change.key, "Deleted");
            return;
        };
        let facts = PlacementFacts::of(new);
        let took = tally.placement(&name, &facts, change.initial, clock::monotonic());
        if let Some(took) = took
            && self.leads.load(Ordering::Relaxed)
        {
            actors::rolled_out(took);
        }
    }

    /// Updates the metrics after a binding has changed.
    pub(crate) fn binding_changed(&self, change: &Change<Binding>) {
        let new = change.new.as_deref().and_then(Summary::of);
        self.tally.lock().binding(&change.key.to_string(), new);
    }

    /// Updates the metrics after a member cluster has changed.
    pub(crate) fn cluster_changed(&self, change: &Change<MemberCluster>) {
        self.left_data
            .record(&change.key.name, change.new.as_deref());
        let (mut tally, new) = (self.tally.lock(), change.new.as_deref());
        tally.cluster(&change.key.name, new.is_some());
        tally.set_cluster_paused(&change.key.name, new.and_then(Pause::of).is_some());
    }

    /// Updates the metrics after an eviction has changed.
    pub(crate) fn eviction_changed(&self, change: &Change<ClusterResourcePlacementEviction>) {
        self.evictions
            .eviction(&change.key.name, change.new.as_deref());
    }

    /// Reports the decision that the hub has just written to an eviction's status.
    pub(crate) fn eviction_status_changed(
        &self,
        old: &ClusterResourcePlacementEviction,
        new: &ClusterResourcePlacementEviction,
        verdict: &Verdict,
    ) {
        // Don't report the write that only records the binding to delete, or new numbers in a waiting eviction.
        let noted = matches!(verdict.outcome, Outcome::Evict(_));
        if noted || State::of(old) == State::of(new) && State::of(new) == State::Waiting {
            return;
        }
        let conditions = verdict.conditions(None);
        let Some(reported) = conditions.last() else {
            return;
        };
        let transition = Transition {
            is_warning: matches!(verdict.outcome, Outcome::Invalid | Outcome::NotExecuted),
            reason: reported.reason.to_owned(),
            action: "Evict",
            note: verdict.why.to_string(),
            cluster: Some(new.spec.cluster_name.clone()),
            index: String::new(),
        };
        self.record_event(new, transition);
    }

    /// Reports the transitions from a placement's old status to its new one.
    pub(crate) fn placement_status(&self, old: &Placement, new: Option<&PlacementStatus>) {
        let Some(new) = new else { return };
        for transition in of_placement(Scope::of(old), old.status.as_ref(), new) {
            self.record_event(old, transition);
        }
    }

    /// Reports what blocks a placement's rollout, from the summary of its new status. Returns whether a new cause
    /// blocks it.
    pub(crate) fn report_rollout_blockers(
        &self,
        old: &Placement,
        new: &PlacementStatus,
        summary: &windlass_aggregator::summary::Summary,
    ) -> bool {
        let Some(transition) = self.blocked.record(old, new, summary) else {
            return false;
        };
        self.record_event(old, transition);
        true
    }

    /// Stops reporting on the rollout of a placement that is being deleted or is gone.
    pub(crate) fn forget_rollout(&self, placement: &ObjectKey) {
        self.blocked.forget(placement);
    }

    /// Reports the transitions from a member cluster's old status to its new one.
    pub(crate) fn cluster_status(&self, old: &MemberCluster, new: Option<&MemberClusterStatus>) {
        let Some(new) = new else { return };
        for transition in of_member(old.status.as_ref(), new) {
            if transition.action == "Join" && !self.admit_join_event() {
                tracing::info!(reason = transition.reason, "{}", transition.note);
            } else {
                self.record_event(old, transition);
            }
        }
    }

    /// Limits the events about joins. When a whole fleet joins, an event per cluster would add a sixth to the writes.
    /// The log has every join.
    fn admit_join_event(&self) -> bool {
        let (mut joins, now) = (self.joins.lock(), clock::monotonic());
        joins.retain(|at| now.saturating_duration_since(*at) < Duration::from_secs(60));
        let has_room = joins.len() < NAMED;
        joins.extend(has_room.then_some(now));
        has_room
    }

    /// Reports the transitions from an update run's old status to its new one.
    pub(crate) fn run_status(&self, old: &UpdateRun, new: Option<&UpdateRunStatus>) {
        let Some(new) = new else { return };
        self.runs.record_step_durations(old.status.as_ref(), new);
        for transition in of_run(old.status.as_ref(), new) {
            self.record_event(old, transition);
        }
    }

    /// Reports the transitions from an add-on repository's old status to its new one.
    pub(crate) fn repository_status(&self, old: &AddonRepository, new: &RepositoryStatus) {
        let before = old
            .status
            .as_ref()
            .and_then(|status| status.conditions.as_deref());
        let after = new.conditions.as_deref().unwrap_or_default();
        for transition in of_repository(before.unwrap_or_default(), after) {
            self.record_event(old, transition);
        }
    }

    /// Reports the transitions from an Addon's old status to its new one.
    pub(crate) fn addon_status(&self, old: &Addon, new: &AddonStatus) {
        let before = old.status.clone().unwrap_or_default();
        for transition in of_addon(&before, new) {
            self.record_event(old, transition);
        }
    }

    /// Reports that resources stay on a binding's cluster, because the hub has no record that somebody wants them
    /// changed or removed.
    pub fn kept(&self, binding: &Binding, reason: &str, note: &str) {
        actors::kept(reason);
        let transition = Transition {
            cluster: Some(binding.spec.target_cluster.clone()),
            index: Digest::of_bytes(note.as_bytes()).to_string(),
            ..Transition::warning(reason, "Keep", note.to_owned())
        };
        self.record_event(binding, transition);
    }

    /// Sends the event for a deleted PersistentVolumeClaim with this UID, on its placement if that still exists.
    pub(crate) fn report_pvc_deleted(
        &self,
        placement: Option<&Placement>,
        binding: &Binding,
        id: &ManifestId,
        uid: &str,
        cause: deletion::Cause,
    ) {
        let cluster = &binding.spec.target_cluster;
        if id.kind != "PersistentVolumeClaim" {
            return;
        }
        let note = format!("Deleted {id} on cluster {cluster}: {cause}");
        let transition = Transition {
            cluster: Some(cluster.clone()),
            index: format!("{id}/{uid}"),
            ..Transition::normal(reasons::CLAIM_DELETED, "Delete", note)
        };
        match placement {
            Some(placement) => self.record_event(placement, transition),
            None => self.record_event(binding, transition),
        }
    }

    /// Reports that a cluster keeps data which the placement no longer places.
    pub(crate) fn report_left_data(&self, placement: &Placement, left: &LeftOnCluster) {
        let note = message(&[(left.cluster.clone(), left.clone())].into());
        let transition = Transition {
            cluster: Some(left.cluster.clone()),
            index: left.data.objects.join(","),
            ..Transition::warning(reasons::DATA_RETAINED, "Keep", note.unwrap_or_default())
        };
        self.record_event(placement, transition);
    }

    /// Reports that an override changes nothing on any cluster.
    pub(crate) fn override_idle<K: Resource<DynamicType = ()>>(&self, about: &K, note: String) {
        let transition = Transition {
            index: about.meta().generation.unwrap_or_default().to_string(),
            ..Transition::warning(reasons::OVERRIDE_WITHOUT_EFFECT, "Override", note)
        };
        self.record_event(about, transition);
    }

    /// Reports that objects of the hub stay on a member cluster that leaves. `note` lists them.
    pub(crate) fn cluster_left_behind(&self, cluster: &MemberCluster, reason: &str, note: &str) {
        let transition = Transition {
            // Key the event by its message, so that different leftovers don't count as repetitions.
            index: Digest::of_bytes(note.as_bytes()).to_string(),
            ..Transition::warning(reason, "Leave", note.to_owned())
        };
        self.record_event(cluster, transition);
    }

    /// Reports that a member cluster has left the fleet.
    pub(crate) fn cluster_left(&self, cluster: &MemberCluster) {
        let note = "The cluster has left the fleet".to_owned();
        let transition = Transition::normal(reasons::MEMBER_CLUSTER_GONE, "Leave", note);
        self.record_event(cluster, transition);
    }

    /// Logs a transition and records it as an event. The span of the reconcile already names the object in the log.
    pub(crate) fn record_event<K: Resource<DynamicType: KindOf<K>>>(
        &self,
        about: &K,
        transition: Transition,
    ) {
        let (cluster, reason) = (transition.cluster.as_deref(), transition.reason.as_str());
        if transition.is_warning {
            tracing::warn!(cluster, reason, "{}", transition.note);
        } else {
            tracing::info!(cluster, reason, "{}", transition.note);
        }
        let related = transition.cluster.as_ref().map(|cluster| ObjectReference {
            api_version: Some(MemberCluster::api_version(&()).into_owned()),
            kind: Some(MemberCluster::kind(&()).into_owned()),
            name: Some(cluster.clone()),
            ..ObjectReference::default()
        });
        self.events.send(NewEvent {
            regarding: reference_to(about),
            related,
            severity: if transition.is_warning {
                Severity::Warning
            } else {
                Severity::Normal
            },
            reason: transition.reason,
            action: transition.action,
            note: transition.note,
            about: transition.index,
            annotations: std::collections::BTreeMap::new(),
        });
    }
}

/// Adds the placement and cluster of a binding to the log lines of the current reconcile.
pub(crate) fn log_binding(binding: &Binding) {
    let span = tracing::Span::current();
    span.record(
        "placement",
        placement_of(binding).map(|key| key.to_string()),
    );
    span.record("cluster", binding.spec.target_cluster.as_str());
}
