//! Which of a cluster's failed objects are no fault of its version. A failure is *old* if all of this holds:
//!
//! - Under the previous version, the object was refused, had failed, or was not available for the whole timeout.
//! - This version has the same content for it.
//! - So have most other clusters, with their overrides. Otherwise a broken object would reach one more batch with each
//!   version that leaves it as it is.
//! - It is no hook, because that runs again, and no Service that is cut off, because other objects cause that.
//!
//! KubeFleet's agent doesn't report all objects once one is refused, so its clusters have no record.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use windlass_api::binding::{FailureRecord, MAX_FAILURES, RecordedFailure};
use windlass_api::conditions::{ManifestReason, Stage};
use windlass_api::scoped::Binding;
use windlass_objects::Cluster;
use windlass_objects::availability::Availability;
use windlass_objects::hooks::Hook;
use windlass_objects::manifest::Manifest;
use windlass_objects::report::ManifestOutcome;
use windlass_objects::services::is_service;
use windlass_status::conditions::time;
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;
use windlass_status::duration::saturating_add;
use windlass_status::processing::running_since;

use super::report::Report;
use crate::identifier::id_of;
use crate::overrides::resolved::Lists;
use crate::overrides::version::Version;

/// Digits of the digests in a record.
const DIGITS: usize = 16;

/// Since when a binding's current version is available, apart from objects with old failures. None without those.
pub(crate) fn has_only_old_failures_since(binding: &Binding) -> Option<Timestamp> {
    let state = binding.state();
    let is_current = matches!(state.progress.stage(), Stage::Applied | Stage::Available)
        && state.observed_generation == binding.metadata.generation
        && state.hook.is_none();
    let since = record_of(binding)?.only_old_since.as_ref()?;
    is_current.then_some(since.0)
}

fn record_of(binding: &Binding) -> Option<&FailureRecord> {
    binding.status.as_ref()?.failures.as_ref()
}

/// The record in a status that has no results for objects.
pub(super) fn without_report(record: FailureRecord) -> FailureRecord {
    FailureRecord {
        only_old_since: None,
        ..record
    }
}

/// Whether the next report on a version decides which failures are old.
#[must_use]
pub fn has_failures_before(binding: &Binding, version: Digest) -> bool {
    record_of(binding).is_some_and(|it| it.version != version.short(DIGITS))
}

/// The overrides that a cluster would have with the version of another one: the other's, and those of its own that
/// are not for the other cluster anyway.
#[must_use]
pub fn overrides_in_place_of(other: Cluster<'_>, theirs: &[Version], own: &[Version]) -> Lists {
    let only_own = own.iter().filter(|version| {
        !version.as_override().matches(other)
            && theirs.iter().all(|it| it.parent() != version.parent())
    });
    let mut all = Vec::from_iter(theirs.iter().chain(only_own));
    all.sort_by_key(|it| it.precedence());
    Lists::from_versions(all)
}

/// The objects that more than half of some other versions have, too. None without such versions.
#[must_use]
pub fn common_objects(
    own: &[Arc<Manifest>],
    others: &[Arc<[Arc<Manifest>]>],
) -> Option<Vec<Arc<Manifest>>> {
    let mut counts = BTreeMap::<Digest, usize>::new();
    for manifest in others.iter().flat_map(|it| it.iter()) {
        *counts.entry(manifest.digest).or_default() += 1;
    }
    let common = own.iter().filter(|it| {
        counts
            .get(&it.digest)
            .is_some_and(|count| count * 2 > others.len())
    });
    (!others.is_empty()).then(|| common.cloned().collect())
}

/// The version that a cluster reports on.
pub struct DeliveredVersion<'a> {
    /// Its digest without the counts of divided replicas, because scaling makes no failure old.
    pub version: Digest,
    /// The digest that the binding's clock is about.
    pub desired: Digest,
    pub manifests: &'a [Arc<Manifest>],
    /// The result of [`common_objects`] for the other clusters.
    pub elsewhere: Option<&'a [Arc<Manifest>]>,
    pub timeout: Option<SignedDuration>,
}

impl Report<'_> {
    /// Sets the record. `outcomes` are in the order of the manifests. Call it after the objects' results.
    pub fn record_failures(&mut self, sent: &DeliveredVersion<'_>, outcomes: &[ManifestOutcome]) {
        let results = sent.manifests.iter().zip(outcomes);
        let open = results.filter(|(_, outcome)| self.is_open(outcome));
        let mut objects =
            Vec::from_iter(open.map(|(manifest, outcome)| self.failure(sent, manifest, outcome)));
        let is_only_old = objects.iter().all(|it| it.old);
        objects.truncate(MAX_FAILURES);
        let before =
            record_of(self.binding).filter(|_| !has_failures_before(self.binding, sent.version));
        let since = before.and_then(|it| it.only_old_since.clone());
        let compares = EffectiveApply::of(self.binding.spec.apply_strategy.as_ref()).reports_diff();
        self.status.failures = (!objects.is_empty() && !compares).then(|| FailureRecord {
            version: sent.version.short(DIGITS),
            objects,
            only_old_since: is_only_old.then(|| since.unwrap_or_else(|| time(self.now))),
        });
    }

    /// Whether an object is not applied or not available. After a restart, only the list has a workload that is
    /// between two crashes.
    fn is_open(&self, outcome: &ManifestOutcome) -> bool {
        let mut listed = self.status.failed_placements.iter().flatten();
        outcome.problem.is_some()
            || matches!(
                outcome.available,
                Some(Availability::NotYet(_) | Availability::Failed(_))
            )
            || listed.any(|it| {
                it.identifier.name == outcome.id.name && id_of(&it.identifier) == outcome.id
            })
    }

    fn failure(
        &self,
        sent: &DeliveredVersion<'_>,
        manifest: &Manifest,
        outcome: &ManifestOutcome,
    ) -> RecordedFailure {
        let content = manifest.digest.short(DIGITS);
        let mut recorded = record_of(self.binding)
            .into_iter()
            .flat_map(|it| &it.objects);
        let before = recorded.find(|it| it.content == content);
        let reports_failure = matches!(outcome.available, Some(Availability::Failed(_)));
        let has_failed = match &outcome.problem {
            Some(problem) => problem.reason != ManifestReason::PreparingToProcess,
            None => reports_failure,
        };
        let may_be_old = Hook::from_manifest(manifest).is_none()
            && !(reports_failure && is_service(&manifest.id));
        let old = match has_failures_before(self.binding, sent.version) {
            false => before.is_some_and(|it| it.old),
            true => {
                let is_same =
                    |all: &[Arc<Manifest>]| all.iter().any(|it| it.digest == manifest.digest);
                before.is_some_and(|it| self.had_failed(it, sent.timeout))
                    && sent.elsewhere.is_none_or(is_same)
            }
        };
        let waiting_since = before.and_then(|it| it.waiting_since.clone());
        RecordedFailure {
            content,
            waiting_since: (!has_failed)
                .then(|| waiting_since.unwrap_or_else(|| time(self.start_of_wait(sent)))),
            old: old && may_be_old,
        }
    }

    fn had_failed(&self, failure: &RecordedFailure, timeout: Option<SignedDuration>) -> bool {
        let is_over =
            |since: Timestamp| timeout.is_some_and(|it| saturating_add(since, it) <= self.now);
        failure.old
            || failure
                .waiting_since
                .as_ref()
                .is_none_or(|it| is_over(it.0))
    }

    /// An agent's first report comes after the binding's clock has started, and both must end together.
    fn start_of_wait(&self, sent: &DeliveredVersion<'_>) -> Timestamp {
        let is_first =
            record_of(self.binding).is_none() || has_failures_before(self.binding, sent.version);
        let status = self.binding.status.as_ref().filter(|_| is_first);
        status
            .and_then(|it| running_since(it, sent.desired))
            .unwrap_or(self.now)
    }
}
