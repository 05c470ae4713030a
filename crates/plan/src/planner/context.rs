//! What all steps of a plan read.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::decisions::Pause;
use windlass_api::health::unhealthy_state;
use windlass_api::member::MemberCluster;
use windlass_api::moves::Rebalance;
use windlass_api::names::master_snapshot;
use windlass_api::run::ClusterStatus;
use windlass_api::scoped::{Binding, UpdateRun};
use windlass_api::values;
use windlass_gates::{Class, Failover};
use windlass_status::assignment::Assignment;
use windlass_status::processing::reachable_since;
use windlass_status::runs::index_used;

use super::choice::CurrentPolicy;
use super::gates::hold::RolloutHold;
use super::gates::windows::WindowStates;
use super::ledger::{Ledger, Version};
use super::mismatched;
use super::observed_state::ObservedState;
use super::replicas;
use super::scheduled_copies::{self, CopyHealth};
use super::stored::StoredBinding;
use super::version::{ResolvedVersion, VersionResolver};
use crate::binding_status::kept::kept_record;
use crate::record::Labels;
use crate::removal::is_selected;
use crate::snapshots::LatestSnapshot;

/// The input, and the facts that follow from it. No step changes them.
pub(crate) struct PlanContext<'a> {
    pub observed: &'a ObservedState,
    pub latest: &'a LatestSnapshot,
    /// Name of the latest policy snapshot.
    pub policy_snapshot: &'a str,
    pub(super) policy: CurrentPolicy<'a>,
    pub(super) windows: WindowStates<'a>,
    latest_version: OnceCell<Version>,
    /// The request for a rebalance, if it is valid.
    pub rebalance: Option<Rebalance>,
    pub(super) ledger: Ledger,
    pub(super) versions: VersionResolver<'a>,
    /// The bindings of `observed`.
    pub stored: Vec<StoredBinding<'a>>,
    /// The bindings that are being deleted, by cluster.
    ending: HashMap<&'a str, Vec<&'a Binding>>,
    /// The positions in `stored` of the bindings that are being deleted, by UID.
    ending_positions: HashMap<&'a str, usize>,
    members: HashMap<&'a str, &'a MemberCluster>,
    /// The pauses of the chosen clusters whose labels no longer match.
    pub(super) mismatched: BTreeMap<&'a str, Pause>,
}

impl<'a> PlanContext<'a> {
    pub(crate) fn new(
        observed: &'a ObservedState,
        latest: &'a LatestSnapshot,
        policy_snapshot: &'a str,
    ) -> Self {
        let versions = VersionResolver::new(observed, latest);
        let read = |binding: &'a Arc<Binding>| StoredBinding::of(observed, &versions, binding);
        let named = |it: &'a Arc<MemberCluster>| Some((it.metadata.name.as_deref()?, &**it));
        let mut ending: HashMap<&str, Vec<&Binding>> = HashMap::new();
        for binding in &observed.bindings {
            if binding.metadata.deletion_timestamp.is_some() {
                let cluster = &*binding.spec.target_cluster;
                ending.entry(cluster).or_default().push(binding);
            }
        }
        let positions = observed
            .bindings
            .iter()
            .enumerate()
            .filter(|(_, it)| it.metadata.deletion_timestamp.is_some());
        let positions = positions.filter_map(|(at, it)| Some((it.metadata.uid.as_deref()?, at)));
        Self {
            observed,
            latest,
            policy_snapshot,
            policy: CurrentPolicy::of(observed, policy_snapshot),
            windows: WindowStates::new(observed),
            latest_version: OnceCell::new(),
            rebalance: Rebalance::of(&observed.placement).and_then(Result::ok),
            ledger: observed.ledger.clone(),
            stored: observed.bindings.iter().map(read).collect(),
            versions,
            ending,
            ending_positions: positions.collect(),
            members: observed.clusters.iter().filter_map(named).collect(),
            mismatched: mismatched::pauses(observed),
        }
    }

    pub(super) fn member(&self, cluster: &str) -> Option<&'a MemberCluster> {
        self.members.get(cluster).copied()
    }

    pub(super) fn labels(&self, cluster: &str) -> &'a Labels {
        static NONE: Labels = Labels::new();
        self.member(cluster).map_or(&NONE, ResourceExt::labels)
    }

    /// What overrides and variants see of a cluster.
    pub(super) fn labels_and_values(&self, cluster: &str) -> Cow<'a, Labels> {
        self.member(cluster)
            .map(|it| values::labels_and_values(it))
            .unwrap_or_default()
    }

    /// Since when a cluster has been available and reachable, by the hub's clock. Scaling doesn't interrupt that.
    pub(super) fn available_since(&self, stored: &StoredBinding<'_>) -> Option<Timestamp> {
        let available = stored.binding.state().serving_since;
        let available = available.or_else(|| stored.has_only_old_failures_since())?;
        let member = self.member(stored.cluster);
        // After the hub's start, the report of an agent may be from before an outage. Other clusters are asked again.
        let has_agent = member.is_some_and(|it| !it.is_push());
        let started = self.observed.brake.since.filter(|_| has_agent);
        let heard = member.and_then(reachable_since).max(started);
        heard.max(Some(available))
    }

    /// Whether a cluster is in the fleet, and not unhealthy.
    pub(super) fn is_healthy(&self, cluster: &str) -> bool {
        let member = self.member(cluster);
        member.is_some_and(|it| unhealthy_state(it).is_none())
    }

    /// Whether a binding's cluster is unhealthy, and other clusters run its replicas. Update runs skip it.
    pub(super) fn is_down_with_replicas_moved(&self, stored: &StoredBinding<'_>) -> bool {
        scheduled_copies::is_down_with_replicas_moved(&stored.record, || {
            self.health(stored.cluster)
        })
    }

    pub(super) fn health(&self, cluster: &str) -> CopyHealth {
        CopyHealth::of(
            self.member(cluster),
            self.observed.unreachable.contains(cluster),
        )
    }

    /// See [`scheduled_copies::replacements_by_cluster`].
    pub(super) fn replacements_by_cluster(&self) -> BTreeMap<&'a str, &'a Arc<Binding>> {
        let observed = self.observed;
        scheduled_copies::replacements_by_cluster(&observed.placement, &observed.bindings, &|it| {
            self.health(it)
        })
    }

    /// Whether a cluster is leaving the fleet, or has left it.
    pub(super) fn is_leaving(&self, cluster: &str) -> bool {
        match self.member(cluster) {
            Some(member) => member.metadata.deletion_timestamp.is_some(),
            None => !self.observed.unreadable.contains(cluster),
        }
    }

    /// The bindings of a cluster that are being deleted.
    pub(super) fn deleting_bindings(&self, cluster: &str) -> &[&'a Binding] {
        self.ending.get(cluster).map_or(&[], Vec::as_slice)
    }

    /// The binding of a cluster that somebody has deleted by mistake, if a successor may take its version over.
    pub(super) fn predecessor(&self, cluster: &str) -> Option<&StoredBinding<'a>> {
        let mut deleting = self.deleting_bindings(cluster).iter();
        let binding = deleting.find(|it| it.spec.state == BindingState::Bound)?;
        let uid = binding.metadata.uid.as_deref()?;
        let stored = self.stored.get(*self.ending_positions.get(uid)?)?;
        // Another tool that writes bindings also decides about the next one.
        let is_hubs_choice = !self.observed.uses_runs()
            || stored.record.update_run.is_some()
            || stored.record.provisional.is_some()
            || self.observed.class.is_some();
        // An earlier placement had other content under the same names.
        let is_own = binding.creation_timestamp() >= self.observed.placement.creation_timestamp();
        let is_known = stored.version.as_ref()?.content.is_some() && kept_record(binding).is_none();
        (is_hubs_choice && is_own && is_known).then_some(stored)
    }

    /// The bindings that are neither unscheduled nor being deleted.
    pub(super) fn selected_bindings(&self) -> impl Iterator<Item = &StoredBinding<'a>> + Clone {
        self.stored.iter().filter(|it| is_selected(it.binding))
    }

    /// Those of them that have a version.
    pub(super) fn bindings_with_version(&self) -> impl Iterator<Item = &StoredBinding<'a>> + Clone {
        self.selected_bindings().filter(|it| it.version.is_some())
    }

    pub(super) fn selected_by_cluster(&self) -> HashMap<&'a str, &StoredBinding<'a>> {
        self.selected_bindings()
            .map(|it| (it.cluster, it))
            .collect()
    }

    /// Whether a binding asks for the latest snapshot, with the current overrides, labels and apply strategy.
    pub(super) fn is_up_to_date(&self, stored: &StoredBinding<'_>) -> bool {
        stored.version == Some(self.versions.latest(&stored.binding.spec))
    }

    /// Whether a binding asks for the content that is on the hub now, whatever its snapshots are called.
    pub(super) fn has_latest_content(&self, stored: &StoredBinding<'_>) -> bool {
        let latest = self.versions.latest(&stored.binding.spec);
        stored
            .version
            .as_ref()
            .is_some_and(|it| it.has_content_of(&latest))
    }

    /// The version that is on the hub now, for all clusters.
    pub(super) fn latest_version(&self) -> &Version {
        self.latest_version
            .get_or_init(|| self.observed.latest_version(self.latest))
    }

    /// Whether [`Self::latest_version`] has everything that users have applied.
    pub(super) fn is_latest_known(&self) -> bool {
        let observed = self.observed;
        observed.unselected.is_none()
            && !observed.snapshot_waits
            && observed.overrides.has_all_snapshots()
    }

    /// Whether the version on the hub is the last one that has succeeded.
    pub(super) fn is_latest_last_success(&self) -> bool {
        self.ledger.is_last_success(&self.latest_version().digest)
    }

    /// Whether the hub starts no further run for the version on the hub.
    pub(super) fn has_latest_had_run(&self) -> bool {
        self.ledger.has_had_run(&self.latest_version().digest)
    }

    /// The version that a run gives a cluster, with the cluster's current labels.
    pub(super) fn version_from_run(
        &self,
        run: &UpdateRun,
        entry: &ClusterStatus,
    ) -> Option<ResolvedVersion> {
        self.pinned_version_from_run(run, entry, &BTreeMap::new())
    }

    /// As [`Self::version_from_run`], with the labels that the run has `pinned` for its clusters.
    pub(super) fn pinned_version_from_run(
        &self,
        run: &UpdateRun,
        entry: &ClusterStatus,
        pinned: &BTreeMap<String, Labels>,
    ) -> Option<ResolvedVersion> {
        let snapshot = master_snapshot(&run.spec.placement_name, index_used(run)?);
        let apply = run.status.as_ref()?.applied_strategy.as_ref();
        let (name, assignment) = (
            &entry.cluster_name,
            Assignment::new(&snapshot, entry.into(), apply),
        );
        let labels = pinned
            .get(name)
            .map_or_else(|| self.labels_and_values(name), Cow::Borrowed);
        Some(self.versions.with_labels(name, assignment, &labels))
    }

    /// Whether a selected binding has the content that a run gives its cluster.
    pub(super) fn is_unchanged_by(
        &self,
        run: &UpdateRun,
        entry: &ClusterStatus,
        stored: &StoredBinding<'_>,
    ) -> bool {
        let has = stored
            .version
            .as_ref()
            .filter(|_| is_selected(stored.binding));
        has.is_some_and(|has| {
            self.version_from_run(run, entry)
                .is_some_and(|given| has.has_content_of(&given))
        })
    }

    /// The pause of a cluster, for all apps or for this one.
    pub(super) fn cluster_pause(&self, cluster: &str) -> Option<Pause> {
        Pause::of(self.member(cluster)?).or_else(|| self.mismatched.get(cluster).cloned())
    }

    pub(super) fn is_cluster_paused(&self, cluster: &str) -> bool {
        self.cluster_pause(cluster).is_some()
    }

    /// The gates that are closed for a cluster. Its pause hides its windows and dependencies, so that nobody is
    /// alerted about those.
    pub(super) fn cluster_holds(&self, cluster: &str, has_version: bool) -> Vec<RolloutHold> {
        if let Some(pause) = self.cluster_pause(cluster) {
            let own = RolloutHold::ClusterPaused(pause);
            return self.observed.placement_holds().chain([own]).collect();
        }
        self.gate_holds(cluster, has_version)
    }

    /// As [`Self::cluster_holds`], for a cluster that is not paused.
    pub(super) fn gate_holds(&self, cluster: &str, has_version: bool) -> Vec<RolloutHold> {
        let window = self.windows.hold_for_cluster(cluster, self.labels(cluster));
        self.observed.cluster_holds(cluster, has_version, window)
    }

    /// The failover settings of the class.
    pub(super) fn failover_settings(&self) -> Option<&'a Failover> {
        self.observed.class().and_then(Class::failover)
    }

    /// Whether a binding that is to be removed must stay until other clusters have its replicas.
    pub(super) fn are_replicas_still_needed(&self, stored: &StoredBinding<'_>) -> bool {
        replicas::are_replicas_still_needed(self.observed, stored.binding, stored.record.shares())
            && !replicas::asks_for_no_cluster(self.observed)
            && !self.is_removal_confirmed(stored)
    }

    /// Whether somebody has confirmed that an edit of the policy removes this copy without a replacement.
    fn is_removal_confirmed(&self, stored: &StoredBinding<'_>) -> bool {
        stored.binding.spec.scheduling_policy_snapshot_name != self.policy_snapshot
            && super::policy::is_confirmed(self.observed, self.policy_snapshot)
    }
}
