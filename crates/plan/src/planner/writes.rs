//! Turns the values of the clusters into the writes of bindings. No step follows, and nothing else gives a binding its
//! version. A binding that gets its version at once is created with it, which saves a write.

use std::collections::BTreeMap;
use std::sync::Arc;

use windlass_api::binding::BindingSpec;
use windlass_api::scoped::Binding;
use windlass_api::{finalizers, labels};
use windlass_status::assignment::Assignment;

use super::bindings::{BindingPlan, apply_strategy, on};
use super::checksums;
use super::cluster::{
    ClusterPlan, RoleInPlacement, RunDirection, RunOrigin, VersionOrigin, VersionUpdate,
};
use super::context::PlanContext;
use super::draft::PlanDraft;
use super::gates::hold::{RolloutChange, RolloutHold};
use super::observed_state::Writes;
use super::protection::is_protected;
use super::stored::StoredBinding;
use crate::binding_status::found::{has_delivered, is_provisional};
use crate::overrides::copies;
use crate::record::{
    AbandonMarker, BindingRecord, Labels, PinnedLabels, Provisional, RollbackMarker,
};
use crate::removal::wants_abandon;
use crate::replaced::reporter_of;

/// The bindings to create, replace and delete.
pub(crate) fn plan_binding_writes(context: &PlanContext<'_>, draft: &PlanDraft<'_>) -> BindingPlan {
    let mut plan = BindingPlan::default();
    for cluster in draft.clusters.iter() {
        if cluster.waits_for.contains(&RolloutHold::Turn) || is_update_unwritten(context, cluster) {
            plan.held.insert(cluster.binding_name.clone());
        }
        match (cluster.stored, cluster.role) {
            (Some(stored), _) if stored.is_deleting() => {}
            (Some(stored), RoleInPlacement::Removed) => {
                plan.delete.push(Arc::clone(stored.binding));
            }
            (Some(stored), _) => plan
                .replace
                .extend(NextBinding::of(context, cluster).into_updated_binding(stored)),
            (None, RoleInPlacement::Removed) => {}
            (None, _) => plan
                .create
                .push(NextBinding::of(context, cluster).into_new_binding()),
        }
    }
    plan.wake_at = match draft.continues && !plan.is_empty() {
        true => Some(context.observed.now),
        false => draft.wake_at,
    };
    plan
}

/// Whether a cluster has its turn in a rolling update, but a write has failed. The status then shows the stored
/// binding, which looks up to date if only its overrides or its apply strategy change.
fn is_update_unwritten(context: &PlanContext<'_>, cluster: &ClusterPlan<'_>) -> bool {
    context.observed.writes != Writes::Expected
        && !context.observed.uses_runs()
        && cluster.update.is_some()
}

/// The spec and the record of a binding after a plan.
struct NextBinding<'a> {
    context: &'a PlanContext<'a>,
    cluster: &'a ClusterPlan<'a>,
    spec: BindingSpec,
    record: BindingRecord,
}

impl<'a> NextBinding<'a> {
    fn of(context: &'a PlanContext<'a>, cluster: &'a ClusterPlan<'a>) -> Self {
        let observed = context.observed;
        let new = || BindingSpec {
            apply_strategy: Some(apply_strategy(observed.strategy())),
            ..on(&cluster.name)
        };
        let mut next = Self {
            context,
            cluster,
            spec: cluster
                .stored
                .map_or_else(new, |it| it.binding.spec.clone()),
            record: cluster.record.clone(),
        };
        next.spec.state = cluster.state();
        if let Some(decision) = &cluster.decision {
            next.spec.scheduling_policy_snapshot_name = context.policy_snapshot.to_owned();
            next.spec.cluster_decision = decision.clone();
        }
        if cluster.has_found_copy() {
            next.clear_declined_version();
        }
        if let Some(update) = &cluster.update {
            next.write_version(update);
        }
        let is_decided = cluster.role.is_decided();
        if is_decided {
            next.record.delete_strategy =
                wants_abandon(observed.strategy()).then_some(AbandonMarker);
        }
        if is_decided && observed.uses_runs() {
            next.pin_labels();
        }
        if is_decided || cluster.update.is_some() {
            next.copy_overrides();
        }
        next
    }

    fn clear_declined_version(&mut self) {
        self.spec.resource_snapshot_name.clear();
        self.spec.cluster_resource_override_snapshots = None;
        self.spec.resource_override_snapshots = None;
        if self.record.update_run.take().is_some() {
            (self.record.previous_version, self.record.rolled_back) = (None, None);
        }
        self.record.lost_version = None;
        self.record.config_checksums = None;
    }

    /// Whether a version is meant for an empty cluster. A move must not wait.
    fn assumes_empty_cluster(&self, update: &VersionUpdate) -> bool {
        match (&update.origin, self.cluster.stored) {
            _ if self.cluster.has_found_copy() || self.record.is_moving() => false,
            (VersionOrigin::Adopted, _) => false,
            // The cluster has its turn, but the run must learn which of the hub's versions it replaces.
            (VersionOrigin::Run(run), _) => {
                let has_other_versions = self.context.observed.groups.iter().nth(1).is_some()
                    || !update.permit.version().overrides.keys().is_empty();
                has_other_versions
                    && run.direction != RunDirection::Undoing
                    && self.cluster.version_before_plan().is_none()
            }
            (_, None) => true,
            (VersionOrigin::RollingUpdate(_), Some(stored)) => !has_delivered(stored.binding),
            (VersionOrigin::Inherited, Some(stored)) => {
                stored.version.is_none() || is_provisional(stored.binding)
            }
        }
    }

    /// Gives the binding a version, and records where it came from.
    fn write_version(&mut self, update: &VersionUpdate) {
        let version = update.permit.version();
        if self.spec.resource_snapshot_name != version.snapshot {
            self.record.snapshot_hash = self.context.versions.snapshot_hash(&version.snapshot);
        }
        let has_apply = Assignment::of(&self.spec).apply == version.apply;
        let apply = self.spec.apply_strategy.take().filter(|_| has_apply);
        version.assignment().write_to(&mut self.spec);
        // KubeFleet's hub writes fewer defaults. Rewriting a strategy with the same meaning would apply everything
        // again.
        if apply.is_some() {
            self.spec.apply_strategy = apply;
        }
        if !matches!(update.origin, VersionOrigin::Adopted) {
            self.record_update(update);
        } else if let Some(pinned) = self
            .cluster
            .stored
            .filter(|it| it.version.is_some())
            .and_then(StoredBinding::pinned_labels)
        {
            // Only the snapshot's name changes, so a changed label still waits for its run.
            self.record.cluster_labels =
                self.pinned_labels_record(pinned.labels.clone(), pinned.before.clone());
        }
    }

    fn record_update(&mut self, update: &VersionUpdate) {
        let (version, stored) = (update.permit.version(), self.cluster.stored);
        self.record.provisional = self
            .assumes_empty_cluster(update)
            .then_some(Provisional::Install);
        let is_new = !self
            .cluster
            .version_before_plan()
            .is_some_and(|it| it.has_content_of(version));
        if let Some(last) = stored.and_then(|it| it.last_available.as_ref())
            && is_new
        {
            self.record.last_available = Some(last.to_record());
        }
        if is_new {
            self.record_available_content(update);
            self.record.rolled_back = self.is_rollback(update).then_some(RollbackMarker);
        }
        if is_new || self.cluster.has_found_copy() {
            self.record.config_checksums =
                checksums::for_new_version(self.context.observed, version.apply);
        }
        let is_rolling = !self.context.observed.uses_runs();
        self.record.overrides_may = version.effect.filter(|_| is_rolling);
        self.record.cluster_labels = None;
        match &update.origin {
            VersionOrigin::RollingUpdate(_) => {}
            VersionOrigin::Run(run) => self.record_run(run),
            VersionOrigin::Inherited | VersionOrigin::Adopted => self.record.update_run = None,
        }
    }

    /// Remembers the version that the cluster leaves, if it has been available.
    fn record_available_content(&mut self, update: &VersionUpdate) {
        let Some(stored) = self.cluster.stored else {
            return;
        };
        let mut history = stored.earlier_content(&self.context.versions);
        // The proof of a rollback must not expire while its run goes on.
        let returning = update
            .permit
            .version()
            .content
            .filter(|it| history.contains(*it));
        let left = stored.version.as_ref().and_then(|it| it.content);
        let left = left.filter(|_| stored.has_been_available(self.context.observed));
        for content in returning.into_iter().chain(left) {
            history.add(content);
        }
        // A rollback always gets the record, because only then does delivery delete what the bad version has added.
        self.record.available_digests =
            Some(history).filter(|it| !it.is_empty() || self.is_rollback(update));
    }

    /// Whether the gates call an update a rollback. A copy that follows another one to an earlier index shares its.
    fn is_rollback(&self, update: &VersionUpdate) -> bool {
        let index = |snapshot: &str| self.context.observed.groups.index_of(snapshot);
        match (&update.origin, self.cluster.version_before_plan()) {
            (VersionOrigin::Adopted, _) | (VersionOrigin::Inherited, None) => false,
            (VersionOrigin::RollingUpdate(change), _) => *change == RolloutChange::Rollback,
            (VersionOrigin::Run(run), _) => run.direction != RunDirection::Forward,
            (VersionOrigin::Inherited, Some(had)) => index(&update.permit.version().snapshot)
                .is_some_and(|it| Some(it) < index(&had.snapshot)),
        }
    }

    /// The record of the labels that its version sees; none if nothing can depend on them.
    fn pinned_labels_record(&self, labels: Labels, before: Option<Labels>) -> Option<PinnedLabels> {
        let version = Assignment::of(&self.spec);
        match self
            .context
            .observed
            .overrides
            .cluster_rules(version.snapshot)
        {
            [_, ..] if !version.snapshot.is_empty() => {
                Some(PinnedLabels::for_version(version, labels, before))
            }
            _ => PinnedLabels::new(version, labels, before),
        }
    }

    /// Records a run, and what its rollback needs.
    fn record_run(&mut self, run: &RunOrigin) {
        let Some(stored) = self.cluster.stored else {
            return;
        };
        let pinned = stored.pinned_labels();
        let old = pinned.map(|it| &it.labels);
        let before = if run.direction == RunDirection::Undoing {
            None
        } else if stored.still_runs_previous() {
            pinned.and_then(|it| it.before.as_ref()).or(old)
        } else {
            let apply = self.spec.apply_strategy.clone().unwrap_or_default();
            let ran = match &self.cluster.found_version {
                Some(version) => version.assignment(),
                None => Assignment::of(&stored.binding.spec),
            };
            self.record.previous_version = Some(ran.to_record(&apply));
            old
        };
        self.record.cluster_labels =
            self.pinned_labels_record(self.cluster.labels_for_run(run).clone(), before.cloned());
        self.record.overrides_may = None;
        self.record.update_run = Some(run.uid.clone());
    }

    /// Under strategy External, pins the labels of a binding that has no record of them. Its effect stays the same.
    fn pin_labels(&mut self) {
        let overrides = &self.context.observed.overrides;
        // The placement had strategy RollingUpdate, and a changed label was waiting for its turn. The old labels are
        // unknown, so the recorded permission keeps it waiting. If the spec has changed instead, another tool has
        // rolled it out.
        let granted = self.record.overrides_may;
        let is_reported = self
            .cluster
            .stored
            .is_some_and(StoredBinding::is_status_current);
        if granted.is_some() && granted != overrides.effect(&self.spec) && is_reported {
            return;
        }
        self.record.overrides_may = None;
        let (version, pinned) = (Assignment::of(&self.spec), &self.record.cluster_labels);
        if !pinned.as_ref().is_some_and(|it| it.is_for_version(version)) {
            let labels = overrides.labels(&self.cluster.name).clone();
            self.record.cluster_labels = self.pinned_labels_record(labels, None);
        }
    }

    /// Copies the overrides of a protected placement. Without protection, a copy stays while the binding names it,
    /// because the original may be gone.
    fn copy_overrides(&mut self) {
        let observed = self.context.observed;
        let is_protected = is_protected(&observed.placement);
        let copied = self.record.override_copies.take().unwrap_or_default();
        if observed.placement.metadata.namespace.is_none() && (is_protected || !copied.is_empty()) {
            let named = observed
                .overrides
                .versions(&self.spec)
                .into_iter()
                .flatten();
            let kept =
                named.filter(|it| is_protected || copies::find(&copied, &it.key()).is_some());
            self.record.override_copies = copies::copy_override_snapshots(kept);
        }
    }

    fn into_new_binding(mut self) -> Binding {
        self.record.reporter = self
            .context
            .member(&self.cluster.name)
            .and_then(reporter_of);
        let key = self.context.observed.key();
        let mut binding =
            Binding::new(&self.cluster.binding_name, self.spec).within(&key.namespace);
        let parent = (labels::PARENT_PLACEMENT.to_owned(), key.name);
        binding.metadata.labels = Some(BTreeMap::from([parent]));
        finalizers::add(&mut binding, labels::WORK_FINALIZER);
        self.record
            .write_changes(&BindingRecord::default(), &mut binding);
        binding
    }

    /// None if the stored binding is up to date.
    fn into_updated_binding(self, stored: &StoredBinding<'_>) -> Option<Binding> {
        let lacks_finalizer = self.cluster.role.is_decided()
            && !finalizers::has(&**stored.binding, labels::WORK_FINALIZER);
        if self.spec == stored.binding.spec && self.record == stored.record && !lacks_finalizer {
            return None;
        }
        let mut binding = Binding::clone(stored.binding);
        binding.spec = self.spec;
        self.record.write_changes(&stored.record, &mut binding);
        if lacks_finalizer {
            finalizers::add(&mut binding, labels::WORK_FINALIZER);
        }
        Some(binding)
    }
}
