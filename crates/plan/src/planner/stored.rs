//! A binding as it is stored, and what its cluster reports. A plan reads each binding once, into this form.

mod service;

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use windlass_api::Condition;
use windlass_api::binding::ObservedWorkload;
use windlass_api::conditions::Stage;
use windlass_api::division::Share;
use windlass_api::scoped::{Binding, UpdateRun};
use windlass_objects::found::FoundCopy;
use windlass_objects::revision::{Record, ReplicaCountsRevision};
use windlass_status::assignment::Assignment;
use windlass_status::digest::Digest;
use windlass_status::freshness::lag;
use windlass_status::ready::{Facts, Readiness, classify};

pub(crate) use self::service::Service;
use super::observed_state::ObservedState;
use super::version::{ResolvedVersion, VersionResolver};
use crate::binding_status::found::waiting_copy;
use crate::binding_status::replicas::Reported;
use crate::binding_status::{old_failures, proven, refused};
use crate::overrides::resolved::Lists;
use crate::record::{BindingRecord, ContentHistory, PinnedLabels};
use crate::shares;

pub(crate) struct StoredBinding<'a> {
    pub binding: &'a Arc<Binding>,
    pub name: &'a str,
    pub cluster: &'a str,
    pub record: BindingRecord,
    /// The version that the cluster was given; none until its first rollout, or if it has declined that.
    pub version: Option<ResolvedVersion>,
    /// The copy that its cluster runs although it has no version.
    pub found: Option<FoundCopy>,
    /// The digest that a current status refers to: of that version, and of the cluster's counts.
    pub digest: Option<Digest>,
    pub served: ServingState<'a>,
    /// The last report about its replicas.
    pub reported: Option<Reported>,
    /// The last version that was available on the cluster. That may be the current one.
    pub last_available: Option<ResolvedVersion>,
}

/// What a cluster serves, according to its last report.
#[derive(Clone, Copy)]
pub(crate) struct ServingState<'a> {
    /// Name of the resource snapshot that it runs. That is an earlier one until the given version has arrived.
    pub snapshot: Option<&'a str>,
    /// How far it is with the version and the counts that it was given.
    pub readiness: Readiness,
}

impl ServingState<'_> {
    /// Stands in for a report that doesn't count.
    pub(crate) const UNKNOWN: Self = Self {
        snapshot: None,
        readiness: Readiness::InProgress,
    };

    /// The replicas of its share that the other clusters may rely on. Those that a move adds must be available first.
    pub(crate) fn reliable_replicas(self, share: &Share) -> u32 {
        let before = share.from.filter(|_| self.readiness != Readiness::Ready);
        before.map_or(share.count, |before| before.min(share.count))
    }
}

impl<'a> StoredBinding<'a> {
    pub(crate) fn of(
        observed: &ObservedState,
        versions: &VersionResolver<'_>,
        binding: &'a Arc<Binding>,
    ) -> Self {
        let found = waiting_copy(binding);
        let (record, version) = (
            BindingRecord::of(binding),
            versions
                .resolve_binding(binding)
                .filter(|_| found.is_none()),
        );
        let content = version.as_ref().and_then(|version| version.content);
        let digest =
            content.map(|content| shares::digest_with_shares(content, record.replicas.as_ref()));
        let status = binding.status.as_ref();
        let mut stored = Self {
            binding,
            name: binding.metadata.name.as_deref().unwrap_or_default(),
            cluster: &binding.spec.target_cluster,
            record,
            version,
            found,
            digest,
            served: ServingState {
                snapshot: status.and_then(|it| it.observed_resource_snapshot_name.as_deref()),
                readiness: observed.binding_readiness(binding, digest),
            },
            reported: Reported::of(binding),
            last_available: None,
        };
        let earlier = stored.record.last_available.as_ref();
        stored.last_available = match stored.has_proven_version(observed) {
            true => stored.version.clone(),
            false => earlier.and_then(|it| versions.resolve_record(stored.cluster, it)),
        };
        stored
    }

    /// Whether the last report shows that the given version works. A cluster that has fallen silent since is no
    /// evidence against it, and one that runs no replica is none for it. Nor is it the version's fault if others keep
    /// it from being applied again after it was available.
    fn has_proven_version(&self, observed: &ObservedState) -> bool {
        let is_disturbed = self.served.readiness == Readiness::Failed(Stage::Applied)
            && proven::was_available(self.binding);
        (self.is_available(observed) || is_disturbed)
            && !self.reports_diff()
            && !self.has_any_zero_share()
    }

    /// The content that was available on the cluster before it was given its version.
    pub(crate) fn earlier_content(&self, versions: &VersionResolver<'_>) -> ContentHistory {
        if let Some(history) = &self.record.available_digests {
            return history.clone();
        }
        // The history begins with the version that the binding's other record proves.
        let (mut history, last) = (
            ContentHistory::default(),
            self.record.last_available.as_ref(),
        );
        if let Some(content) =
            last.and_then(|it| versions.resolve_record(self.cluster, it)?.content)
        {
            history.add(content);
        }
        history
    }

    /// Whether this content was available on the cluster before it was given its version.
    pub(crate) fn had_available(
        &self,
        versions: &VersionResolver<'_>,
        version: &ResolvedVersion,
    ) -> bool {
        version
            .content
            .is_some_and(|it| self.earlier_content(versions).contains(it))
    }

    /// Whether its cluster has the app, as far as the hub knows.
    pub(crate) const fn has_copy(&self) -> bool {
        self.version.is_some() || self.found.is_some()
    }

    /// The index of the copy that was found, if it is of this placement.
    pub(crate) fn found_index(&self, observed: &ObservedState) -> Option<u64> {
        Some(self.found.as_ref()?.revision_of(&observed.uid())?.index)
    }

    /// Whether the record of that copy fits a version. Works have no digest, and that of a divided app includes counts.
    /// The index then stands for the version, unless there are overrides.
    pub(crate) fn may_run(&self, observed: &ObservedState, version: &ResolvedVersion) -> bool {
        let Some(FoundCopy { record, .. }) = &self.found else {
            return false;
        };
        let digest = Record::parse(record).digest;
        if let Some(digest) = digest.filter(|_| ReplicaCountsRevision::of(record).is_none()) {
            return version.content.is_some_and(|it| it.is(&digest));
        }
        let group = observed.groups.by_name(&version.snapshot);
        group.is_some_and(|(index, _)| Some(index) == self.found_index(observed))
            && version.overrides == Lists::default()
            && observed.overrides.lists(&self.binding.spec) == Lists::default()
    }

    /// The given version, if its snapshot is lost and another one has the same content.
    pub(crate) fn renumbered_version(
        &self,
        versions: &VersionResolver<'_>,
    ) -> Option<ResolvedVersion> {
        let lost = self.version.as_ref().filter(|it| it.content.is_none())?;
        let snapshot = versions.renumbered_snapshot(self.binding)?;
        let mut assignment = lost.assignment();
        assignment.snapshot = &snapshot;
        Some(match self.pinned_labels() {
            Some(pinned) => versions.with_labels(self.cluster, assignment, &pinned.labels),
            None => versions.with_current_labels(self.cluster, assignment),
        })
    }

    pub(crate) fn reported_replicas(&self, workload: &str) -> Option<&ObservedWorkload> {
        self.reported.as_ref()?.get(workload)
    }

    /// How many replicas of its share were available at the last report; none if that does not say.
    pub(crate) fn available_replicas(
        &self,
        observed: &ObservedState,
        workload: &str,
    ) -> Option<u32> {
        let share = self.record.shares()?.workloads.get(workload)?.count;
        match self
            .reported_replicas(workload)
            .and_then(ObservedWorkload::serving_replicas)
        {
            Some(available) => Some(available.min(share)),
            None => (share == 0 || self.is_available(observed)).then_some(share),
        }
    }

    /// Since when all objects have been available, except some that had failed before, and that the version keeps.
    pub(crate) fn has_only_old_failures_since(&self) -> Option<Timestamp> {
        let counts = matches!(
            self.served.readiness,
            Readiness::Failed(_) | Readiness::InProgress
        );
        old_failures::has_only_old_failures_since(self.binding)
            .filter(|_| counts && self.is_status_current())
    }

    /// The readiness in the last report, without a period for objects that can't be tracked.
    pub(crate) fn last_reported_readiness(&self, observed: &ObservedState) -> Readiness {
        let facts = Facts {
            binding: self.binding,
            desired_digest: self.digest,
            unreachable: false,
            unavailable_period: SignedDuration::ZERO,
        };
        classify(&facts, observed.now)
    }

    /// Whether the status is about the last change of the spec. If that goes A → B → A, an old report about A is not.
    pub(crate) fn is_status_current(&self) -> bool {
        lag(self.binding) == 0
    }

    pub(crate) fn conditions(&self) -> &'a [Condition] {
        self.binding.conditions()
    }

    pub(crate) fn is_deleting(&self) -> bool {
        self.binding.metadata.deletion_timestamp.is_some()
    }

    pub(crate) fn reports_diff(&self) -> bool {
        Assignment::of(&self.binding.spec).apply.reports_diff()
    }

    /// Whether it has no replica of a divided workload.
    pub(crate) fn has_any_zero_share(&self) -> bool {
        let shares = self.record.shares();
        shares.is_some_and(|it| it.workloads.values().any(|share| share.count == 0))
    }

    /// Whether it has no replica of any divided workload.
    pub(crate) fn has_only_zero_shares(&self) -> bool {
        let shares = self.record.shares();
        shares.is_some_and(|it| it.workloads.values().all(|share| share.count == 0))
    }

    pub(crate) fn is_updated_by(&self, run: &UpdateRun) -> bool {
        self.record.update_run == run.metadata.uid
    }

    /// The labels that its overrides see instead of the current ones.
    pub(crate) fn pinned_labels(&self) -> Option<&PinnedLabels> {
        let pinned = self.record.cluster_labels.as_ref();
        pinned.filter(|it| it.is_for_version(Assignment::of(&self.binding.spec)))
    }

    /// Whether the given version has failed before it reached the cluster, which still runs the one before it.
    pub(crate) fn still_runs_previous(&self) -> bool {
        let runs = self.served.snapshot;
        // If only overrides changed, the snapshot name is the same, so only a version that can't be built counts.
        let has_failed = match runs == Some(&self.binding.spec.resource_snapshot_name) {
            true => refused::is_refused(self.binding),
            false => refused::was_not_sent(self.binding),
        } || self.binding.state().is_blocked_by_pre_hook();
        let previous = self.record.previous_version.as_ref();
        has_failed && previous.is_some_and(|it| it.resource_snapshot_name.as_deref() == runs)
    }
}
