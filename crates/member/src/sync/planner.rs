//! Decides the action for each manifest from the known state of its object. This sends no request.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::core::DynamicObject;
use serde_json::json;
use windlass_api::conditions::ManifestReason;
use windlass_api::placement::ComparisonOption::FullComparison;
use windlass_api::placement::WhenToTakeOver;
use windlass_api::registry::keys;
use windlass_api::work::{AppliedResourceMeta, Origin};
use windlass_cluster::{ApiError, clock};
use windlass_objects::deletion::{is_container, is_crd};
use windlass_objects::differences::DiffKind;
use windlass_objects::manifest::Manifest;
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;

use crate::client::left_objects::origin_if_left;
use crate::client::works::AppliedWorkStore;
use crate::rules::decision::{Action, Content, DesiredState, Found, Ownership, Refusal, decide};
use crate::rules::inventory::{HANDED_OVER, origin_of_absent};
use crate::rules::jobs::JobState;
use crate::rules::marks::{
    FIELD_MANAGER, annotation, as_json, finalizers, has_hash_of, has_lost_its_work,
    has_watch_label, is_going, is_ours, is_owned_by, lacks_work, prepared,
};
use crate::rules::ownership::{migration, takeover_fields_except};
use crate::rules::reclaim::{inherits_creation, with_reclaimed_fields};
use crate::rules::released::ReleaseRecord;
use crate::rules::schema::has_reliable_generation;
use crate::rules::subset::{covers_spec, first_difference, lists_differ, metadata_difference};
use crate::rules::{forward, kept_keys, takeover};
use crate::sync::facts::SyncContext;
use crate::sync::fights::{recall_fight, schedule_apply};
use crate::sync::item::{ItemAction, PreApplyState, SyncItem};
use crate::watch::memory::Memory;
use crate::watch::placed::Watches;

/// Sets the [`ItemAction`] of the items of one sync.
pub(crate) struct SyncPlanner<'a> {
    pub works: &'a AppliedWorkStore,
    pub watches: &'a Watches,
    pub memory: &'a Memory,
    pub facts: &'a SyncContext,
}

impl SyncPlanner<'_> {
    /// Decides from the caches alone, or marks the item for a read.
    pub(crate) fn decide_cached(&self, item: &mut SyncItem<'_>) {
        let Some(kind) = item.kind.as_ref() else {
            return;
        };
        item.live = self.facts.cached_object(self.watches, kind, item.id());
        if let Some(live) = item.live.clone() {
            item.update_fail_open(&live, self.facts);
        }
        item.ignored.is_scaled = self.memory.is_scaled(item.id());
        recall_fight(&self.memory.reverts, self.facts, item);
        let now = clock::monotonic();
        let held = self.memory.held(
            self.facts.work_name(),
            item.id(),
            self.facts.attempt_digest(),
            now,
        );
        // The cache has no managed fields, and no schemas. So an object is read completely if it is not in the
        // inventory, or if it must change and one of those matters.
        let entry = self.facts.inventory.get(item.id());
        let needs_all = entry.is_some_and(|entry| entry.ordinal == HANDED_OVER)
            || self.memory.reverts.is_tense(item.id(), now)
            || shares_fields(item, self.facts)
            || item
                .live
                .as_deref()
                .is_some_and(|live| lacks_work(live) || item.needs_uncached_fields(live));
        let needs_schema = self.watches.needs_schema(self.facts.work_name(), item.id());
        if let Some(live) = item.live.clone()
            && entry.is_some_and(|entry| entry.uid.is_some() || !lacks_work(&live))
            && self.facts.owns(item.id(), &live)
            && !is_going(&live)
            && (held.is_none() && !needs_all || self.is_up_to_date(item, &live))
            && !needs_schema
        {
            self.decide_or_compare(
                item,
                &live,
                ExistingOwnership::ours(PreApplyState::default(), self.facts),
            );
        } else if let Some((problem, left)) =
            held.filter(|_| item.is_namespace() || !self.mark_if_shared(item))
        {
            item.wait_after_failure(problem, left);
        } else if needs_schema || !self.mark_if_shared(item) {
            (item.todo, item.is_shared) = (ItemAction::Read, false);
        }
    }

    /// Whether another placement owns the item's Namespace, or a CRD that defines all that the item's does. Then
    /// nothing is applied.
    fn mark_if_shared(&self, item: &mut SyncItem<'_>) -> bool {
        let Some(live) = item.live.as_deref().filter(|_| is_container(item.id())) else {
            return false;
        };
        let owned = &self.works.with_rightful_owners(live);
        let has_conflict = !is_going(live)
            && !is_owned_by(owned, &self.facts.work_uid)
            && takeover::ownership(owned, &self.dead_owners(live)) == Ownership::Rivals;
        item.is_shared =
            has_conflict && (item.is_namespace() || self.crd_covers_manifest(item.manifest, live));
        if has_conflict {
            self.memory
                .record_sharing_work(item.id(), self.facts.work_name());
        }
        if item.is_shared {
            item.todo = ItemAction::Nothing;
        }
        item.is_shared
    }

    /// Whether a CRD defines all that a manifest does. The result is remembered, because the cache has no schemas.
    fn crd_covers_manifest(&self, manifest: &Manifest, live: &DynamicObject) -> bool {
        let (id, work, metadata) = (&manifest.id, self.facts.work_name(), &live.metadata);
        let inputs = Digest::of_json(&json!([metadata.uid, metadata.generation, manifest.digest]));
        let covers = self.memory.has_crd_coverage(id, work, inputs) || {
            let mut possible = Cow::Borrowed(manifest);
            forward::keep(&mut possible, live);
            covers_spec(&possible, live)
        };
        if covers {
            self.memory.record_crd_coverage(id, work, inputs);
        }
        covers
    }

    /// Decides the action for an existing object, or requests a comparison first if the apply strategy needs one.
    fn decide_or_compare(
        &self,
        item: &mut SyncItem<'_>,
        live: &Arc<DynamicObject>,
        existing: ExistingOwnership,
    ) {
        item.live = Some(Arc::clone(live));
        let is_ours = existing.is_ours();
        let has_ended =
            JobState::of(item.id(), live).is_some_and(|state| state != JobState::Unfinished);
        if is_ours && has_ended && is_going(live) && has_hash_of(live, item.effective_manifest()) {
            item.todo = ItemAction::Nothing;
            return;
        }
        let if_changed = existing.action(live, || Content::Changed);
        item.is_conditional = match if_changed {
            Action::Restore => {
                self.facts.apply.keeps_drift() && item.was_applied_to(live, self.facts)
            }
            action => action == Action::Refuse(Refusal::Differs),
        };
        // Only the server knows whether an apply would remove what others have added to a list.
        let is_doubtful = || {
            if_changed == Action::Restore
                && has_hash_of(live, item.effective_manifest())
                && first_difference(&item.manifest_with_live_values(live), live).is_none()
        };
        let is_clean = is_ours && self.is_up_to_date(item, live);
        if item.comparison.is_none() && !is_clean && (item.is_conditional || is_doubtful()) {
            item.todo = ItemAction::Compare;
        } else if is_ours && item.is_conditional && item.differences().is_some() {
            item.todo = ItemAction::KeepDrift(existing.basis.note);
            item.listed_as = Some(DiffKind::Drift);
            item.is_unmarked = !has_watch_label(live) || !self.facts.owns(item.id(), live);
        } else {
            self.set_required_action(item, live, existing, is_clean);
        }
    }

    /// Decides the action for an existing object. An up-to-date object needs none.
    fn set_required_action(
        &self,
        item: &mut SyncItem<'_>,
        live: &Arc<DynamicObject>,
        existing: ExistingOwnership,
        is_clean: bool,
    ) {
        let basis = &existing.basis;
        let is_reverting = || item.is_applied_already(live, self.facts);
        let content = || {
            if !existing.is_ours() {
                item.differences()
                    .map_or(Content::Equal, |_| Content::Changed)
            } else if is_clean && basis.note.is_none() && basis.migration.is_none() {
                Content::Equal
            } else if is_reverting() {
                Content::Changed
            } else {
                Content::Outdated
            }
        };
        match existing.action(live, content) {
            Action::Keep => {
                item.todo = ItemAction::Nothing;
                if item.needs_managed_fields()
                    || item.comparison.is_some() && self.facts.apply.comparison == FullComparison
                {
                    // The next sync need not read the managed fields, or send the dry run, again.
                    let (state, now) = (item.state_fingerprint(live), clock::monotonic());
                    self.memory
                        .applied(self.facts.work_name(), item.id(), state, false, now);
                } else if is_crd(item.id()) {
                    // The next sync need not read the schemas again.
                    let state = item.state_fingerprint(live);
                    self.memory
                        .record_up_to_date(item.id(), &state.uid, &state.version);
                }
            }
            Action::Wait => item.mark_waiting(format!(
                "it is being deleted on the cluster{}; it will be recreated",
                finalizers(live)
            )),
            Action::Refuse(why) => self.refuse_takeover(item, why, &existing),
            action => {
                let basis = PreApplyState {
                    put_back: action == Action::Restore && is_reverting(),
                    disowned: existing.is_ours() && !is_owned_by(live, &self.facts.work_uid),
                    ..existing.basis
                };
                schedule_apply(&self.memory.reverts, self.facts, item, basis);
            }
        }
    }

    /// Decides the action for an object again, after more of its fields became ignored.
    pub(crate) fn decide_again(&self, item: &mut SyncItem<'_>) {
        let todo = std::mem::replace(&mut item.todo, ItemAction::Nothing);
        if let (ItemAction::Apply(basis), Some(live)) = (todo, item.live.clone()) {
            let existing = ExistingOwnership::ours(basis, self.facts);
            self.set_required_action(item, &live, existing, self.is_up_to_date(item, &live));
        }
    }

    /// Whether an object of this placement needs no request.
    fn is_up_to_date(&self, item: &SyncItem<'_>, live: &DynamicObject) -> bool {
        let manifest = &*item.manifest_with_live_values(live);
        // An autoscaler that is gone may have left its count in the last apply.
        let lacks_share = item
            .divided_replicas_pointer()
            .is_some_and(|it| live.data.pointer(it) != manifest.object.pointer(it));
        let lacks_marks = !has_watch_label(live) || kept_keys::is_record_outdated(manifest, live);
        if !has_hash_of(live, manifest)
            || lacks_marks
            || lacks_share
            || forward::has_spare_version(manifest, live)
        {
            return false;
        }
        if self.has_generation_of_last_apply(manifest, item, live)
            || self
                .memory
                .is_clean(&manifest.id, &item.state_fingerprint(live))
        {
            return true;
        }
        match &item.comparison {
            Some(found) => found.fields.is_empty(),
            None => {
                first_difference(manifest, live).is_none()
                    && !lists_differ(&manifest.object, &live.data)
            }
        }
    }

    /// If the generation is still that of the last apply, the spec has not changed since then. That saves comparing it,
    /// and also holds if the server writes a value in another form. Labels and annotations don't affect the generation.
    fn has_generation_of_last_apply(
        &self,
        manifest: &Manifest,
        item: &SyncItem<'_>,
        live: &DynamicObject,
    ) -> bool {
        self.facts.inventory.get(&manifest.id).is_some_and(|entry| {
            let digest = entry
                .digest
                .as_deref()
                .and_then(|record| record.rsplit('/').next());
            has_reliable_generation(&manifest.id.kind)
                && live
                    .metadata
                    .generation
                    .is_some_and(|generation| generation > 0)
                && entry.generation == live.metadata.generation
                && entry.uid == live.metadata.uid
                && digest.is_some_and(|digest| item.digest().is(digest))
                && metadata_difference(manifest, live).is_none()
        })
    }

    /// Decides the action for an object after it was read.
    pub(crate) fn decide_after_read(
        &self,
        item: &mut SyncItem<'_>,
        found: Result<Option<DynamicObject>, ApiError>,
    ) {
        let live = match found {
            Err(error) => {
                let message = error.message().to_owned();
                let reason = ManifestReason::FailedToFindObjInMemberCluster;
                item.fail(self.memory, self.facts, reason, &error, message);
                return;
            }
            Ok(None) => return self.decide_absent(item),
            Ok(Some(live)) => Arc::new(live),
        };
        item.live = Some(Arc::clone(&live));
        item.update_fail_open(&live, self.facts);
        if !self.mark_if_shared(item) {
            self.decide_existing(item, &live);
        }
    }

    /// Decides the action for an object that exists and is not shared.
    pub(crate) fn decide_existing(&self, item: &mut SyncItem<'_>, live: &Arc<DynamicObject>) {
        self.decide_or_compare(item, live, self.classify_existing(item, live));
    }

    /// Determines who owns an existing object, and its state before an apply.
    fn classify_existing(&self, item: &SyncItem<'_>, live: &DynamicObject) -> ExistingOwnership {
        let entry = self.facts.inventory.get(item.id());
        let owned = &self.works.with_rightful_owners(live);
        let Some(ownership) = self.ownership_if_ours(entry, live, owned) else {
            return self.classify_foreign(item, live, owned);
        };
        if lacks_work(live) {
            self.watches.wake_for(live, self.facts.work_name());
        }
        let takes_fields = shares_fields(item, self.facts);
        let released = ReleaseRecord::of(&live.metadata, &self.facts.lineage);
        let basis = takeover_state(
            item,
            live,
            released,
            &BTreeSet::new(),
            self.facts,
            takes_fields,
        );
        let note = (entry.is_none() && ownership == Ownership::Ours).then_some(Origin::Created);
        ExistingOwnership {
            ownership,
            ..ExistingOwnership::ours(PreApplyState { note, ..basis }, self.facts)
        }
    }

    /// Whether an object that was read is this placement's. `owned` is the object with its rightful owners.
    ///
    /// It is `Unmarked` if it needs an apply for that to last: the inventory lacks its UID, or the cluster would delete
    /// it with an AppliedWork that is gone.
    fn ownership_if_ours(
        &self,
        entry: Option<&AppliedResourceMeta>,
        live: &DynamicObject,
        owned: &DynamicObject,
    ) -> Option<Ownership> {
        let is_work = |name: &str, uid: &str| self.works.may_have_uid(name, uid);
        let (work, noted) = (&self.facts.work_uid, entry.and_then(|it| it.uid.as_deref()));
        // The process may have died between the apply and the record of its result.
        let is_unrecorded =
            entry.is_some() && has_lost_its_work(&live.metadata) && lacks_work(owned);
        let lasts =
            is_owned_by(live, work) || lacks_work(live) && noted == live.metadata.uid.as_deref();
        (is_ours(owned, work, noted, is_work) || is_unrecorded).then_some(match lasts {
            true => Ownership::Ours,
            false => Ownership::Unmarked,
        })
    }

    /// `owned` is the object with its rightful owners.
    fn classify_foreign(
        &self,
        item: &SyncItem<'_>,
        live: &DynamicObject,
        owned: &DynamicObject,
    ) -> ExistingOwnership {
        let dead = self.dead_owners(live);
        let mut apply = self.facts.apply;
        let mut origin = Origin::Adopted;
        // The placement created the object, and left it here: the cluster left the fleet, or the object had to stay.
        let creator = annotation(live, keys::CREATED_BY);
        let placement = self
            .facts
            .revision
            .as_ref()
            .map(|revision| &*revision.placement_uid);
        let mut released = ReleaseRecord::of(&live.metadata, &self.facts.lineage);
        let former = origin_if_left(self.works, live);
        let is_creator = creator.is_some() && creator == placement;
        if let Some(former) = former {
            (apply.when_to_take_over, origin) = (WhenToTakeOver::Always, former);
            released = ReleaseRecord::read(&live.metadata);
        } else if is_creator {
            (apply.when_to_take_over, origin) = (WhenToTakeOver::Always, Origin::Created);
        } else if inherits_creation(item.id(), live, &self.facts.lineage) {
            origin = Origin::Created;
        }
        let returns = former.is_some() || is_creator;
        ExistingOwnership {
            ownership: match returns {
                true => takeover::ownership_on_return(owned, &dead),
                false => takeover::ownership(owned, &dead),
            },
            apply,
            basis: PreApplyState {
                note: Some(origin),
                // IfNoDiff has its own, stricter comparison.
                keeps_values: !returns
                    && !self.facts.terms.allows_overwrite
                    && apply.when_to_take_over == WhenToTakeOver::Always,
                ..takeover_state(
                    item,
                    live,
                    released,
                    &dead,
                    self.facts,
                    self.facts.forces_field_ownership(),
                )
            },
            other_owner: takeover::deciding_owner(owned, &dead).cloned(),
        }
    }

    fn dead_owners(&self, live: &DynamicObject) -> BTreeSet<String> {
        takeover::dead_owners(live, |name, uid| self.works.may_have_uid(name, uid))
    }

    /// How a missing Job has ended, if it must not run again.
    pub(crate) fn deleted_job_state(&self, item: &SyncItem<'_>) -> Option<JobState> {
        let entry = self.facts.inventory.get(item.id())?;
        let recorded = JobState::from_inventory_entry(entry, item.manifest)?;
        let seen = self
            .memory
            .deleted_job_state(item.id(), entry.uid.as_deref()?);
        Some(seen.unwrap_or(recorded)).filter(|state| *state != JobState::Unfinished)
    }

    fn decide_absent(&self, item: &mut SyncItem<'_>) {
        item.live = None;
        item.deleted_job = self.deleted_job_state(item);
        if item.deleted_job.is_some() {
            item.todo = ItemAction::Nothing;
            return;
        }
        let entry = self.facts.inventory.get(item.id());
        // The object existed before with its applied content, so somebody has deleted it.
        let was_there = |item: &SyncItem<'_>| {
            entry.is_some_and(|entry| entry.uid.is_some() && item.is_recorded_in(entry))
        };
        let had_real_manifest = was_there(item);
        item.opening.update_from_live(item.manifest, None);
        let found = if had_real_manifest || was_there(item) {
            Found::Deleted
        } else {
            Found::Nothing
        };
        let policy = DesiredState::Present(takeover::policy(self.facts.apply));
        let put_back = decide(found, policy, || Content::Equal) == Action::Restore;
        let note = origin_of_absent(entry);
        let basis = PreApplyState {
            absent: true,
            note,
            put_back,
            ..PreApplyState::default()
        };
        schedule_apply(&self.memory.reverts, self.facts, item, basis);
    }

    /// Reports an object that must not be taken over.
    fn refuse_takeover(&self, item: &mut SyncItem<'_>, why: Refusal, existing: &ExistingOwnership) {
        let paths = item
            .differences()
            .map(|fields| fields.summary())
            .unwrap_or_default();
        let owner = existing.other_owner.as_ref();
        let problem = takeover::explain_refusal(why, item.id(), &paths, owner, existing.apply);
        if existing.ownership != Ownership::Rivals {
            return item.leave_to_cluster(problem.reason, problem.message);
        }
        // The other AppliedWork may be deleted without a change of the object.
        let now = clock::monotonic();
        let wait = self.memory.failed(
            self.facts.work_name(),
            item.id(),
            self.facts.attempt_digest(),
            &problem,
            None,
            now,
        );
        item.skip_with_problem(problem.reason, problem.message, Some(wait));
    }
}

/// The ownership and apply settings of an existing object.
struct ExistingOwnership {
    ownership: Ownership,
    /// The placement's apply strategy for the object.
    apply: EffectiveApply,
    /// The state of the object before an apply.
    basis: PreApplyState,
    /// The owner that a refusal names.
    other_owner: Option<OwnerReference>,
}

impl ExistingOwnership {
    /// Describes an object that the AppliedWork owns.
    fn ours(basis: PreApplyState, facts: &SyncContext) -> Self {
        Self {
            ownership: Ownership::Ours,
            apply: facts.apply,
            basis,
            other_owner: None,
        }
    }

    fn action(&self, live: &DynamicObject, content: impl FnOnce() -> Content) -> Action {
        let found = Found::Object {
            ownership: self.ownership,
            is_going: is_going(live),
        };
        decide(
            found,
            DesiredState::Present(takeover::policy(self.apply)),
            content,
        )
    }

    fn is_ours(&self) -> bool {
        matches!(self.ownership, Ownership::Ours | Ownership::Unmarked)
    }
}

/// Whether other field managers may still own fields of an object that was taken over.
fn shares_fields(item: &SyncItem<'_>, facts: &SyncContext) -> bool {
    facts.forces_field_ownership()
        && facts.inventory.get(item.id()).is_some_and(|entry| {
            entry.origin == Some(Origin::Adopted) && entry.manages_fields != Some(true)
        })
}

/// The starting point of an apply that makes the AppliedWork the owner of an object. `takes_fields`: the hub also
/// takes over the manifest's fields, regardless of their owner.
fn takeover_state(
    item: &SyncItem<'_>,
    live: &DynamicObject,
    released: Option<ReleaseRecord>,
    dead_owners: &BTreeSet<String>,
    facts: &SyncContext,
    takes_fields: bool,
) -> PreApplyState {
    let live = &*with_reclaimed_fields(live, released, &item.effective_manifest().object);
    let sent =
        prepared(&item.manifest_with_live_values(live), &facts.work).filter(|_| takes_fields);
    PreApplyState {
        migration: match &sent {
            Some(sent) => takeover_fields_except(
                live,
                FIELD_MANAGER,
                dead_owners,
                &as_json(sent),
                &item.ignored.managers,
            ),
            None => migration(live, FIELD_MANAGER, dead_owners),
        },
        takes_fields,
        ..PreApplyState::default()
    }
}
