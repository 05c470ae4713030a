//! The state of one manifest during a sync.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use kube::core::DynamicObject;
use windlass_api::conditions::ManifestReason;
use windlass_api::labels;
use windlass_api::work::{AppliedResourceMeta, Origin};
use windlass_cluster::discovery::KnownKind;
use windlass_cluster::{ApiError, clock};
use windlass_objects::availability::{Availability, HealthRules, assess, holds, known_cause};
use windlass_objects::cause::crash::WorkloadCrashes;
use windlass_objects::deletion::facts::OwnerFacts;
use windlass_objects::deletion::{Cause, is_crd, is_job, is_kept};
use windlass_objects::differences::{DiffKind, FieldDiffs, ObjectDiff};
use windlass_objects::hooks::Hook;
use windlass_objects::manifest::{Manifest, ManifestId, Problem, is_own};
use windlass_objects::report::ManifestOutcome;
use windlass_objects::sync::{Report, State, SyncedObjects};
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;
use windlass_status::kubefleet::manifest_hash;

use crate::client::applier::is_about_object;
use crate::rules::field_path::FieldSelection;
use crate::rules::ignored::{self, IgnoredFields};
use crate::rules::inventory::digest_of;
use crate::rules::jobs::JobState;
use crate::rules::marks::{annotation, co_owner, has_hash_of, state_of};
use crate::rules::released::ReleaseRecord;
use crate::rules::webhooks::{self, FailOpenState};
use crate::rules::{filled, kept_keys};
use crate::sync::deletion::SyncDeletion;
use crate::sync::facts::SyncContext;
use crate::sync::order::Desired;
use crate::watch::memory::{CachedComparison, Memory, ObjectFingerprint};
use crate::watch::placed::Watches;
use crate::watch::reverts::OngoingFight;

/// How long to wait for another object before the next sync, if no change is reported.
pub(crate) const WAIT: Duration = Duration::from_millis(500);
/// Interval between comparisons of objects that can't be watched.
pub(crate) const COMPARE_INTERVAL: Duration = Duration::from_secs(30);
/// How many server errors in a row about an object leave it in progress.
const TOLERATED_ERRORS: u32 = 2;

/// The reason to report after `earlier` failures. A lost request says nothing about the version, and must not end a
/// run or a rollback. No time limit can ensure that, because the retry may be slow, too.
fn reported_reason(reason: ManifestReason, error: &ApiError, earlier: u32) -> ManifestReason {
    let is_tolerated = matches!(error, ApiError::Transient { .. })
        && (earlier < TOLERATED_ERRORS || !is_about_object(error));
    // A report of differences takes an object in progress for one that lacks its kind.
    match is_tolerated && reason != ManifestReason::FailedToReportDiff {
        true => ManifestReason::PreparingToProcess,
        false => reason,
    }
}

/// The next action for an item.
pub(crate) enum ItemAction {
    /// The object is up to date, or no action is possible now.
    Nothing,
    /// The object itself must be read.
    Read,
    /// The action depends on how the object differs from its manifest.
    Compare,
    /// The manifest must be applied.
    Apply(PreApplyState),
    /// The object has drifted, and is left unchanged. Its origin must be recorded if the inventory lacks the object.
    KeepDrift(Option<Origin>),
}

/// The state of an object before an apply.
#[derive(Default)]
pub(crate) struct PreApplyState {
    /// The object does not exist.
    pub absent: bool,
    /// The object was not read, so the apply must fail if it exists ([`crate::sync::new_namespaces`]).
    pub is_presumed: bool,
    /// The origin to record in the inventory before the apply.
    pub note: Option<Origin>,
    /// A patch that first moves the ownership of fields to the hub.
    pub migration: Option<json_patch::Patch>,
    /// The apply reverts a change by another client.
    pub put_back: bool,
    /// Another client has removed or replaced the object's owner reference.
    pub disowned: bool,
    /// The object already existed, and the hub takes over the manifest's fields.
    pub takes_fields: bool,
    /// The apply is a takeover that must not change or remove a value.
    pub keeps_values: bool,
}

pub(crate) struct SyncItem<'a> {
    pub ordinal: usize,
    pub manifest: &'a Manifest,
    pub ignored: IgnoredFields,
    /// The manifest's webhooks that fail open for now.
    pub opening: FailOpenState,
    /// How the object differs from the manifest, if they were compared.
    pub comparison: Option<CachedComparison>,
    /// The list in which the status shows the differences.
    pub listed_as: Option<DiffKind>,
    /// The manifest may be applied only if the object has not changed since it was read.
    pub is_conditional: bool,
    /// The object lacks the hub's marks, but its changes matter.
    pub is_unmarked: bool,
    /// The object is a Namespace or CRD that another placement owns ([`crate::sync::share`]).
    pub is_shared: bool,
    pub hook: Option<Hook>,
    /// The final state of a Job that has run and was deleted.
    pub deleted_job: Option<JobState>,
    /// The availability according to a health rule, if one is for the object.
    pub verdict: Option<Availability>,
    /// The crashes that keep a workload from being available.
    pub crashes: Option<WorkloadCrashes>,
    pub kind: Option<KnownKind>,
    pub live: Option<Arc<DynamicObject>>,
    pub todo: ItemAction,
    /// The manifest was applied in this sync.
    pub applied: bool,
    /// The object existed although the hub expected to create it.
    pub met: bool,
    /// Other managers lost the manifest's fields.
    pub took_fields: bool,
    pub problem: Option<Problem>,
    /// Why the cluster refuses the manifest of a rollback. The object stays as it is, and that is no problem.
    pub refusal: Option<String>,
    /// Somebody keeps undoing the applies. That is reported also while the object is as desired.
    pub fight: Option<OngoingFight>,
    /// When to retry even if nothing changes.
    pub retry: Option<Duration>,
    /// Whether the item failed with an error that may mean that the cluster is unreachable.
    pub outage: bool,
    /// Why a request has failed that is only retried, and doesn't make the object fail.
    pub error: Option<String>,
}

/// One item per manifest. If two are for the same object, the first one counts.
pub(crate) fn build_sync_items<'a>(
    desired: &Desired,
    manifests: &'a [Arc<Manifest>],
) -> Vec<SyncItem<'a>> {
    let mut seen: HashMap<ManifestId, usize> = HashMap::new();
    let scaled = ignored::scaled(manifests.iter().map(|manifest| &**manifest));
    let mut items = Vec::with_capacity(manifests.len());
    for (ordinal, manifest) in manifests.iter().enumerate() {
        let mut item = SyncItem {
            ordinal,
            manifest,
            ignored: IgnoredFields::of(manifest, &desired.terms.ignored, &scaled),
            opening: FailOpenState::of(manifest, manifests),
            comparison: None,
            listed_as: None,
            is_conditional: false,
            is_unmarked: false,
            is_shared: false,
            hook: None,
            deleted_job: None,
            verdict: None,
            crashes: None,
            kind: None,
            live: None,
            todo: ItemAction::Nothing,
            applied: false,
            met: false,
            took_fields: false,
            problem: manifest.problem.clone(),
            refusal: None,
            fight: None,
            retry: None,
            outage: false,
            error: None,
        };
        if item.problem.is_none() {
            let first = *seen.entry(manifest.id.any_version()).or_insert(ordinal);
            if first != ordinal {
                let message = format!(
                    "{} is in the placement more than once; the hub uses the one at position {first}",
                    manifest.id
                );
                item.skip_with_problem(ManifestReason::Duplicated, message, None);
            }
        }
        if item.problem.is_none() && is_own(&manifest.id) {
            let message = format!(
                "{} is needed by the hub on the cluster and can't be placed; remove it from the placement",
                manifest.id
            );
            item.skip_with_problem(ManifestReason::ManifestApplyFailed, message, None);
        }
        // A hook with an invalid rule stays a hook, so that its event fails.
        item.hook = Hook::from_manifest(manifest).filter(|_| item.problem.is_none());
        if item.problem.is_none()
            && let Some(message) = item.ignored.rule_error(manifest)
        {
            item.skip_with_problem(ManifestReason::ManifestApplyFailed, message, None);
        }
        items.push(item);
    }
    items
}

/// The result of a sync. `again` is when to retry for a reason other than an item.
pub(crate) fn delivery_report(items: &[SyncItem<'_>], again: Option<Duration>) -> Report {
    let objects = SyncedObjects {
        manifests: items.iter().map(SyncItem::outcome).collect(),
        differences: items.iter().filter_map(SyncItem::object_diff).collect(),
        ..SyncedObjects::default()
    };
    let retries = items
        .iter()
        .flat_map(|item| [item.retry, item.fight.as_ref().map(|it| it.ends_in)]);
    Report::new(
        State::Delivered(objects),
        retries.flatten().chain(again).min(),
    )
}

/// See [`windlass_objects::sync::Findings::error`].
pub(crate) fn first_error(items: &[SyncItem<'_>]) -> Option<String> {
    let mut all = items.iter();
    all.find_map(|item| Some(format!("{}: {}", item.id(), item.error.as_ref()?)))
}

impl SyncItem<'_> {
    /// Skips the item in this sync.
    pub(crate) fn skip_with_problem(
        &mut self,
        reason: ManifestReason,
        message: String,
        retry: Option<Duration>,
    ) {
        self.problem = Some(Problem { reason, message });
        self.todo = ItemAction::Nothing;
        self.retry = retry;
    }

    /// Skips the item until another change has happened.
    pub(crate) fn mark_waiting(&mut self, message: String) {
        self.skip_with_problem(ManifestReason::PreparingToProcess, message, Some(WAIT));
    }

    /// Records a failed request for the item, and delays the retry.
    pub(super) fn fail(
        &mut self,
        memory: &Memory,
        facts: &SyncContext,
        reason: ManifestReason,
        error: &ApiError,
        message: String,
    ) {
        let earlier = memory.failure_count(facts.work_name(), self.id(), facts.attempt_digest());
        let reason = reported_reason(reason, error, earlier);
        let problem = Problem { reason, message };
        let wait = memory.failed(
            facts.work_name(),
            self.id(),
            facts.attempt_digest(),
            &problem,
            error.retry_after(),
            clock::monotonic(),
        );
        self.wait_after_failure(problem, wait);
        self.outage = error.is_outage();
    }

    /// Skips the item until its failed request may be sent again.
    pub(crate) fn wait_after_failure(&mut self, problem: Problem, wait: Duration) {
        let is_tolerated = problem.reason == ManifestReason::PreparingToProcess;
        self.error = is_tolerated.then(|| problem.message.clone());
        self.skip_with_problem(problem.reason, problem.message, Some(wait));
    }

    /// As [`Self::fail`], for a write. Returns the error if the cluster no longer accepts the credentials.
    pub(crate) fn fail_write(
        &mut self,
        memory: &Memory,
        facts: &SyncContext,
        error: ApiError,
        message: String,
    ) -> Result<(), ApiError> {
        if matches!(error, ApiError::Unauthorized(_)) {
            return Err(error);
        }
        let reason = ManifestReason::ManifestApplyFailed;
        self.fail(memory, facts, reason, &error, message);
        Ok(())
    }

    /// Whether the item is about to be taken over, and must keep its values.
    pub(crate) const fn keeps_values(&self) -> bool {
        matches!(&self.todo, ItemAction::Apply(basis) if basis.keeps_values)
    }

    /// Leaves an existing object alone, and reports its differences until it changes.
    pub(crate) fn leave_to_cluster(&mut self, reason: ManifestReason, message: String) {
        (self.listed_as, self.is_unmarked) = (Some(DiffKind::Diff), true);
        self.skip_with_problem(reason, message, None);
    }

    /// The deletion of the live object in order to create it again.
    pub(crate) fn deletion_for_recreate<'d>(
        &'d self,
        live: &'d DynamicObject,
        facts: &SyncContext,
    ) -> SyncDeletion<'d> {
        let entry = facts.inventory.get(self.id());
        SyncDeletion {
            id: self.id(),
            live,
            cause: Cause::Replaced,
            is_kept_on_hub: is_kept(&self.manifest.object),
            owners: OwnerFacts {
                is_adopted: entry.and_then(|entry| entry.origin) != Some(Origin::Created),
                is_inherited: false,
                co_owner: co_owner(live, |uid| uid == facts.work_uid),
            },
            is_running: is_job(self.id()) && !holds(live, "Complete") && !holds(live, "Failed"),
        }
    }

    /// The manifest to apply now. It differs from the placement's while a new webhook fails open.
    pub(crate) fn effective_manifest(&self) -> &Manifest {
        self.opening.manifest().unwrap_or(self.manifest)
    }

    /// Lets the webhooks that fail open on an existing object continue to do so.
    pub(crate) fn update_fail_open(&mut self, live: &DynamicObject, facts: &SyncContext) {
        if self.opening.is_empty() {
            return;
        }
        // The inventory shows if the real manifest was applied, so no edit of the object brings the open form back.
        let real = self.manifest.digest;
        let is_closed = facts.inventory.get(self.id()).is_some_and(|entry| {
            let is_real = |digest| real.is(digest) || self.ignored.digest(real).is(digest);
            entry.uid == live.metadata.uid && digest_of(entry).is_some_and(is_real)
        });
        match is_closed {
            true => self.opening.clear(),
            false => self.opening.update_from_live(self.manifest, Some(live)),
        }
    }

    /// The manifest with the live object's values in the ignored fields.
    pub(crate) fn manifest_with_live_values(&self, live: &DynamicObject) -> Cow<'_, Manifest> {
        let (wanted, extent) = (self.effective_manifest(), FieldSelection::InManifest);
        let mut sent = self.ignored.with_live_values(wanted, live, extent);
        webhooks::enforce_fail_closed(&mut sent, wanted, live);
        sent
    }

    /// Whether [`Self::manifest_with_live_values`] needs the managed fields of the live object.
    pub(crate) fn needs_managed_fields(&self) -> bool {
        !self.ignored.managers.is_empty() || filled::needs_managed_fields(self.manifest)
    }

    /// Whether a comparison needs what the cache drops: managed fields, or the schemas of a definition.
    pub(crate) fn needs_uncached_fields(&self, live: &DynamicObject) -> bool {
        is_crd(self.id())
            || self.needs_managed_fields()
            || kept_keys::needs_managed_fields(self.manifest, live)
            || ReleaseRecord::read(&live.metadata).is_some()
    }

    /// Whether the cluster has the object's kind, but no watch reports its changes.
    pub(crate) fn is_unwatched(&self, watches: &Watches) -> bool {
        self.kind
            .as_ref()
            .is_some_and(|kind| !watches.is_watched(kind))
    }

    /// Digest of the desired content: the manifest without the fields that the placement leaves to the cluster.
    pub(super) fn digest(&self) -> Digest {
        self.ignored.digest(self.effective_manifest().digest)
    }

    /// Whether an entry of the inventory records that this manifest was applied.
    pub(crate) fn is_recorded_in(&self, entry: &AppliedResourceMeta) -> bool {
        digest_of(entry).is_some_and(|digest| {
            self.effective_manifest().digest.is(digest) || self.digest().is(digest)
        })
    }

    /// The digest for the item's inventory entry. If drift is kept, the manifest's own digest comes first, so that a
    /// change of the ignore rules doesn't look like a new manifest.
    pub(crate) fn inventory_digest(&self, apply: EffectiveApply) -> String {
        match apply.keeps_drift() && self.ignored.has_rules() {
            true => format!("{}/{}", self.effective_manifest().digest, self.digest()),
            false => self.digest().to_string(),
        }
    }

    /// Whether this manifest is the last one that the hub or an agent applied to the object. The hash on the object is
    /// not enough: `kubectl replace` removes it, and `kubectl rollout undo` restores an older one.
    pub(crate) fn was_applied_to(&self, live: &DynamicObject, facts: &SyncContext) -> bool {
        let entry = facts.inventory.get(self.id());
        has_hash_of(live, self.effective_manifest())
            || entry
                .is_some_and(|entry| entry.uid == live.metadata.uid && self.is_recorded_in(entry))
            || annotation(live, labels::SPEC_HASH).is_some_and(|hash| {
                manifest_hash(&self.manifest.object).is(hash)
                    || manifest_hash(&self.manifest.without_tracking_marks().object).is(hash)
            })
    }

    /// Whether an apply would only undo what others have done. They may have removed the hash, or restored an older one.
    pub(crate) fn is_applied_already(&self, live: &DynamicObject, facts: &SyncContext) -> bool {
        has_hash_of(live, self.effective_manifest())
            || self.was_applied_to(live, facts)
                && (annotation(live, labels::SPEC_HASH).is_none() || facts.is_delivered())
    }

    /// Identifies a state of the object together with its desired content.
    pub(crate) fn state_fingerprint(&self, live: &DynamicObject) -> ObjectFingerprint {
        let (uid, version) = state_of(live);
        let version = match self.ignored.has_rules() {
            false => version,
            true => format!("{version} {}", self.digest()),
        };
        ObjectFingerprint { uid, version }
    }

    pub(super) fn id(&self) -> &ManifestId {
        &self.manifest.id
    }

    /// JSON pointer to the replica count, if that is the cluster's share of a divided workload.
    pub(crate) fn divided_replicas_pointer(&self) -> Option<&str> {
        windlass_objects::replicas::divided_field(&self.manifest.object)
    }

    /// Whether the item is a hook that is missing most of the time, so that nobody should miss it.
    pub(crate) fn is_transient_hook(&self) -> bool {
        self.hook.as_ref().is_some_and(Hook::is_transient)
    }

    pub(super) fn is_namespace(&self) -> bool {
        self.id().kind == "Namespace" && self.id().group.is_empty()
    }

    /// Evaluates the health rule for the object, if there is one. Call it after the writes of a sync.
    pub(crate) fn evaluate_health_rule(&mut self, rules: &dyn HealthRules) {
        let id = self.id();
        self.verdict = match self.live.as_deref() {
            _ if self.problem.is_some() || !rules.cover(id) => None,
            None => self.deleted_job.map(JobState::availability_by_rule),
            Some(live) => rules.assess(id, live).map(|mut verdict| {
                // A rule only decides. The built-in rules often know the cause.
                if let Availability::NotYet(why) | Availability::Failed(why) = &mut verdict
                    && let Some(cause) = known_cause(id, live)
                {
                    *why = format!("{why}; {cause}");
                }
                verdict
            }),
        };
    }

    /// Whether the item's object was applied, and is not available.
    pub(crate) fn is_unavailable(&self) -> bool {
        let available = self.outcome().available;
        matches!(
            available,
            Some(Availability::NotYet(_) | Availability::Failed(_))
        )
    }

    /// The item's result.
    pub(super) fn outcome(&self) -> ManifestOutcome {
        let live = self.live.as_deref();
        let mut problem = self.problem.clone().or_else(|| self.drift_problem());
        let mut generation = live.and_then(|live| live.metadata.generation).unwrap_or(0);
        // Each round of a fight changes the generation, and may make the item wait.
        if let Some(OngoingFight { fight, .. }) = &self.fight
            && problem
                .as_ref()
                .is_none_or(|it| it.reason == ManifestReason::PreparingToProcess)
        {
            let (reason, message) = (
                ManifestReason::ManifestApplyFailed,
                fight.dispute.message(self.id()),
            );
            (problem, generation) = (Some(Problem { reason, message }), fight.generation);
        }
        let verdict = self.opening.wait_message().map(Availability::NotYet);
        let available = match (&problem, verdict.or_else(|| self.verdict.clone())) {
            (Some(_), _) => None,
            (None, Some(verdict)) => Some(verdict),
            (None, None) => live.map(|live| assess(self.id(), live)),
        };
        ManifestOutcome {
            id: self.id().clone(),
            envelope: self.manifest.envelope.clone(),
            problem,
            available: available.or(self.deleted_job.map(JobState::availability)),
            generation,
            live: None,
        }
    }

    /// The drift to report in the result. In the inventory, a drifted object still counts as applied.
    fn drift_problem(&self) -> Option<Problem> {
        let fields = self
            .differences()
            .filter(|_| matches!(self.todo, ItemAction::KeepDrift(_)))?;
        Some(Problem {
            reason: match fields.is_degraded {
                true => ManifestReason::FoundDriftsInDegradedMode,
                false => ManifestReason::FoundDrifts,
            },
            message: format!(
                "it has drifted at {}; undo that on the cluster, change the object on the hub, or add the field to \
                 ignoreDifferences",
                fields.summary()
            ),
        })
    }

    /// The fields that differ, if the object was compared and any do.
    pub(super) fn differences(&self) -> Option<&Arc<FieldDiffs>> {
        let fields = &self.comparison.as_ref()?.fields;
        (!fields.is_empty()).then_some(fields)
    }

    /// The item's entry in the lists of drifted and differing objects.
    pub(crate) fn object_diff(&self) -> Option<ObjectDiff> {
        let kind = self.listed_as?;
        Some(ObjectDiff {
            fields: match self.live {
                Some(_) => {
                    let fields = &self.comparison.as_ref()?.fields;
                    (fields.is_degraded || !fields.is_empty()).then(|| Arc::clone(fields))?
                }
                None => Arc::new(FieldDiffs::missing()),
            },
            id: self.id().clone(),
            envelope: self.manifest.envelope.clone(),
            kind,
            generation: self
                .live
                .as_ref()
                .map(|live| live.metadata.generation.unwrap_or(0)),
        })
    }

    /// The object on the member after it was applied.
    pub(crate) fn applied_object(&self) -> Option<Arc<DynamicObject>> {
        self.live.clone().filter(|_| self.problem.is_none())
    }
}

#[cfg(test)]
pub(super) mod tests;
