//! Delivers a desired state: creates the AppliedWork, records the objects, applies them by waves, prunes, records the
//! result, and reports.

use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use windlass_api::work::{
    AppliedResourceMeta, AppliedWork, AppliedWorkSpec, AppliedWorkStatus, Origin,
};
use windlass_cluster::ApiError;
use windlass_cluster::discovery::KnownKind;
use windlass_render::availability::Availability;
use windlass_render::parent::{Parent, Rival, whose};
pub use windlass_render::revision::Kept;
use windlass_render::revision::{Known, Standing, Unknown, judge, text_of};
use windlass_status::defaults::EffectiveApply;

use crate::join::claim::Intent;
use crate::member::{Member, belongs_to_another};
use crate::pass::item::{Facts, Item, Todo, WAIT, items, outcome};
use crate::pass::outcome::{Desired, Outcome};
use crate::removal::demand::Demand;
use crate::removal::release::is_being_released;
use crate::removal::remover::Fate;
use crate::rules::inventory::{HANDED_OVER, Inventory};
use crate::rules::jobs::JobState;

/// How often to check for a kind that is not available and can't be watched.
const POLL: Duration = Duration::from_secs(5);
/// How long to wait for a cluster that is not prepared.
const UNPREPARED: Duration = Duration::from_secs(30);

/// How a pass ended.
enum Passed {
    Done(Outcome),
    Kept(Kept),
}

impl Member {
    /// Does what is missing. This is level-triggered: call it whenever something may have changed.
    pub async fn deliver(&self, desired: &Desired) -> Outcome {
        match self.deliver_if_known(desired, None, None).await {
            Ok(outcome) => outcome,
            // Without a comparison, no version can be unknown.
            Err(Kept { record, .. }) => Outcome {
                unsupported: Some(format!("the cluster runs an unknown version: {record}")),
                ..Outcome::default()
            },
        }
    }

    /// As [`Self::deliver`], unless the cluster runs a version of the placement that the caller does not know.
    ///
    /// # Errors
    /// The version that is kept, and why.
    pub async fn deliver_known(&self, desired: &Desired, known: &Known) -> Result<Outcome, Kept> {
        self.deliver_if_known(desired, Some(known), None).await
    }

    /// As [`Self::deliver_known`], for one of several placements. Objects that another one wants are handed over.
    ///
    /// # Errors
    /// The version that is kept, and why.
    pub async fn deliver_among(
        &self,
        desired: &Desired,
        known: &Known,
        demand: &Arc<dyn Demand>,
    ) -> Result<Outcome, Kept> {
        self.deliver_if_known(desired, Some(known), Some(demand))
            .await
    }

    async fn deliver_if_known(
        &self,
        desired: &Desired,
        known: Option<&Known>,
        demand: Option<&Arc<dyn Demand>>,
    ) -> Result<Outcome, Kept> {
        let work_lock = self.work_lock(&desired.work_name);
        let _guard = work_lock.lock().await;
        let mut result = self.pass(desired, known, demand).await;
        if let Err(ApiError::Conflict(_) | ApiError::NotFound(_)) = result {
            // The AppliedWork has changed. It is read again, and everything is checked once more.
            result = match self.read_work(&desired.work_name).await {
                Ok(_) => self.pass(desired, known, demand).await,
                Err(error) => Err(error),
            };
        }
        match result {
            Ok(passed) => {
                self.note_contact();
                match passed {
                    Passed::Done(outcome) => Ok(outcome),
                    Passed::Kept(kept) => Err(kept),
                }
            }
            Err(error) => Ok(self.failure(error)),
        }
    }

    fn failure(&self, error: ApiError) -> Outcome {
        match error {
            ApiError::NotFound(_) => Outcome {
                unsupported: Some(format!(
                    "cluster {} lacks the CustomResourceDefinition of AppliedWork; run windlass join {0} --member-context CONTEXT",
                    self.cluster
                )),
                retry: Some(UNPREPARED),
                ..Outcome::default()
            },
            error => Outcome {
                error: Some(error),
                ..Outcome::default()
            },
        }
    }

    async fn comparing_pass(
        &self,
        desired: &Desired,
        known: Option<&Known>,
    ) -> Result<Passed, ApiError> {
        if let Some(refused) = self.refused(Intent::Read).await? {
            return Ok(Passed::Done(refused));
        }
        let work = self.work_or_empty(desired).await?;
        // Only the binding's status records an unknown version. A report of differences would erase that record.
        let why = Unknown::Version;
        if known.is_some_and(|known| judge(&work, desired.digest, known) == Standing::Kept(why)) {
            let record = text_of(&work).unwrap_or_default().to_owned();
            return Ok(Passed::Kept(Kept { why, record }));
        }
        let facts = Facts::new(desired, None, work);
        self.report_diff(desired, &facts).await.map(Passed::Done)
    }

    async fn pass(
        &self,
        desired: &Desired,
        known: Option<&Known>,
        demand: Option<&Arc<dyn Demand>>,
    ) -> Result<Passed, ApiError> {
        if EffectiveApply::of(Some(&desired.strategy)).reports_diff() {
            self.causes.end(&desired.work_name);
            return self.comparing_pass(desired, known).await;
        }
        // Two copies of a hub with the same desired state don't conflict, because a process signs the claim only if
        // it must write.
        let intent = if self.has_work(&desired.work_name) {
            Intent::Read
        } else {
            Intent::Write
        };
        if let Some(refused) = self.refused(intent).await? {
            return Ok(Passed::Done(refused));
        }
        let work = match self.work_for(desired).await? {
            Ok(work) => work,
            Err(outcome) => return Ok(Passed::Done(outcome)),
        };
        let standing = known.map_or(Standing::Ours, |known| judge(&work, desired.digest, known));
        if let Standing::Kept(why) = standing {
            let record = text_of(&work).unwrap_or_default().to_owned();
            return Ok(Passed::Kept(Kept { why, record }));
        }
        let items = items(desired);
        if work.metadata.deletion_timestamp.is_some() {
            return Ok(Passed::Done(ending(&work, items)));
        }
        let mut facts = Facts::new(desired, known.map(|known| known.wanted.clone()), work);
        facts.is_taken = standing == Standing::Taken;
        if let Some(demand) = demand {
            facts.demand = Arc::clone(demand);
        }
        self.converge(desired, items, facts).await.map(Passed::Done)
    }

    /// Applies, prunes and records.
    async fn converge(
        &self,
        desired: &Desired,
        mut items: Vec<Item<'_>>,
        mut facts: Facts,
    ) -> Result<Outcome, ApiError> {
        self.resolve(&mut items, &facts).await?;
        self.watches.mirror(&desired.work_name, desired.mirror);
        self.claim(&desired.work_name, &items).await;
        self.inspect(&mut items, &facts).await?;
        self.leave_to_autoscalers(&mut items, &facts).await;
        self.rule_out_outage(&mut items).await?;
        self.rule_out_deletion(&items, &facts).await?;
        if writes(&items, &facts)
            && let Some(refused) = self.refused(Intent::Write).await?
        {
            return Ok(refused);
        }
        self.write_ahead(&items, &mut facts).await?;
        self.replace_jobs(&mut items, &facts).await?;
        self.apply_waves(&mut items, &facts).await?;
        self.share(&mut items, &facts).await?;
        self.rule_out_outage(&mut items).await?;
        let pruned = self.prune(&mut items, &mut facts).await?;
        self.record(&items, &mut facts).await?;
        self.find_additions(&mut items, &facts).await?;
        self.rule_out_outage(&mut items).await?;
        self.poll(&mut items);
        self.causes.note(&desired.work_name, &items);
        let again = self.follow(&items, &facts).await;
        let mut outcome = Outcome {
            leftovers: pruned.waits,
            stuck: pruned.stuck,
            ..outcome(&items, again.into_iter().chain(pruned.retry).min())
        };
        if desired.mirror {
            for (item, manifest) in items.iter().zip(&mut outcome.manifests) {
                manifest.live = item.applied_object();
            }
        }
        Ok(outcome)
    }

    /// The AppliedWork of a placement. It is created if it does not exist.
    pub(crate) async fn ensure_work(
        &self,
        parent: &Parent,
        name: &str,
        namespace: &str,
    ) -> Result<AppliedWork, ApiError> {
        let mut known = self.find_work(name).await?;
        if let Some(work) = known.take_if(|work| is_being_released(work)) {
            // The process that started the release may no longer exist.
            self.release_all(work, Fate::Left).await?;
            known = self.read_work(name).await?;
        }
        self.own_or_create(known, parent, (name, namespace)).await
    }

    /// The AppliedWork that was found, labelled with its placement, or else a new one.
    pub(crate) async fn own_or_create(
        &self,
        known: Option<AppliedWork>,
        parent: &Parent,
        (name, namespace): (&str, &str),
    ) -> Result<AppliedWork, ApiError> {
        if let Some(work) = known {
            if whose(&work).is_none() || parent.rival == Some(Rival::Loses) {
                return self.marked(work, parent).await;
            }
            return Ok(work);
        }
        let spec = AppliedWorkSpec {
            work_name: name.to_owned(),
            work_namespace: namespace.to_owned(),
        };
        let mut work = AppliedWork::new(name, spec);
        parent.mark(&mut work.metadata);
        let work = self.writer.create(&work).await?;
        self.observe_work(work.clone());
        Ok(work)
    }

    /// The AppliedWork for the desired state, or why there can't be one.
    async fn work_for(&self, desired: &Desired) -> Result<Result<AppliedWork, Outcome>, ApiError> {
        let work = self
            .ensure_work(&desired.parent, &desired.work_name, &desired.work_namespace)
            .await?;
        let refused = |message, retry| {
            Ok(Err(Outcome {
                unsupported: Some(message),
                retry: Some(retry),
                ..Outcome::default()
            }))
        };
        if let Some(message) = belongs_to_another(&work, &desired.work_namespace) {
            return refused(message, UNPREPARED);
        }
        if whose(&work).is_some_and(|placement| placement != desired.parent.placement) {
            // Another placement got the name at the same moment. The next look uses the other name.
            let message = format!(
                "AppliedWork {} belongs to another placement",
                work.name_any()
            );
            return refused(message, WAIT);
        }
        Ok(Ok(work))
    }

    async fn claim(&self, work: &str, items: &[Item<'_>]) {
        let kinds: Vec<&KnownKind> = items.iter().filter_map(|item| item.kind.as_ref()).collect();
        self.watches.claim(work, &kinds).await;
    }

    /// A failed request may be due to that object (its webhook is down) or to the whole cluster.
    pub(crate) async fn rule_out_outage(&self, items: &mut [Item<'_>]) -> Result<(), ApiError> {
        let mut any = false;
        for item in items {
            any |= std::mem::take(&mut item.outage);
        }
        if any { self.answers().await } else { Ok(()) }
    }

    /// If somebody deletes an AppliedWork and keeps its objects, the cluster removes their owner references. The hub
    /// may see that before the deletion. If it restored the owner references then, the cluster would delete the
    /// objects with the AppliedWork. Likewise, after a restore of the cluster, the hub may see that objects are missing
    /// before it sees that their AppliedWork is. An object that must be recorded first needs no check: that write fails.
    async fn rule_out_deletion(&self, items: &[Item<'_>], facts: &Facts) -> Result<(), ApiError> {
        let gets_owner_again = |item: &Item<'_>| match &item.todo {
            Todo::Apply(basis) => basis.disowned || basis.absent && basis.note.is_none(),
            _ => false,
        };
        if !items.iter().any(gets_owner_again) {
            return Ok(());
        }
        let work = self.read_work(facts.work_name()).await?;
        let is_there = work.is_some_and(|work| {
            work.uid().as_ref() == Some(&facts.work_uid)
                && work.metadata.deletion_timestamp.is_none()
        });
        match is_there {
            true => Ok(()),
            false => Err(ApiError::Conflict(format!(
                "AppliedWork {} is being deleted",
                facts.work_name()
            ))),
        }
    }

    /// Records what is about to be applied, so that a crash leaves no unknown objects.
    async fn write_ahead(&self, items: &[Item<'_>], facts: &mut Facts) -> Result<(), ApiError> {
        let mut any = false;
        for item in items {
            let note = match &item.todo {
                Todo::Apply(basis) => basis.note,
                Todo::KeepDrift(note) => *note,
                Todo::Nothing | Todo::Read | Todo::Compare => continue,
            };
            if let (Some(origin), Some(kind)) = (note, &item.kind) {
                any |=
                    facts
                        .inventory
                        .record(item.ordinal, item.id(), &kind.resource.plural, origin);
            }
            let Some(entry) = facts.inventory.get_mut(item.id()) else {
                continue;
            };
            // After a crash, the old digest would make the hub's own change look like drift, or a Job that was never
            // created look finished.
            let misleads = match &item.live {
                Some(_) => facts.apply.keeps_drift() && !item.is_conditional,
                None => JobState::recorded(entry, item.manifest).is_some(),
            };
            any |= misleads && entry.digest.take().is_some();
        }
        if any {
            facts.work = self
                .put(&facts.work, facts.inventory.clone(), facts.begun())
                .await?;
        }
        Ok(())
    }

    /// Records what was applied, if that has changed.
    async fn record(&self, items: &[Item<'_>], facts: &mut Facts) -> Result<(), ApiError> {
        for item in items
            .iter()
            .filter(|item| item.problem.is_none() && !item.is_shared)
        {
            if let Some(entry) = facts.inventory.get_mut(item.id()) {
                update_entry(entry, item, facts.apply);
            }
        }
        let previous = facts.work.status.clone().unwrap_or_default();
        // Otherwise objects that must be released would be deleted once the cluster's version counts as that of this
        // placement.
        let is_released = || {
            let surplus = facts.inventory.surplus(items.iter().map(Item::id));
            !facts.is_taken || surplus.is_empty()
        };
        let complete = items.iter().all(|item| item.problem.is_none()) && is_released();
        let is_same =
            facts.inventory.entries() == previous.applied_resources.as_deref().unwrap_or_default();
        let digest = match (complete, is_same) {
            (true, _) => Some(facts.record()),
            (false, true) => previous.digest.clone(),
            (false, false) => facts.begun(),
        };
        if !is_same || digest != previous.digest {
            self.put(&facts.work, facts.inventory.clone(), digest)
                .await?;
        }
        Ok(())
    }

    async fn put(
        &self,
        work: &AppliedWork,
        inventory: Inventory,
        digest: Option<String>,
    ) -> Result<AppliedWork, ApiError> {
        let mut changed = work.clone();
        changed.status = Some(AppliedWorkStatus {
            applied_resources: inventory.into_status(),
            digest,
        });
        self.put_work_status(&changed).await
    }

    /// Kinds that can't be watched don't report when they become available.
    fn poll(&self, items: &mut [Item<'_>]) {
        for item in items.iter_mut().filter(|item| item.retry.is_none()) {
            let waits = matches!(
                item.outcome().available,
                Some(Availability::NotYet(_) | Availability::Failed(_))
            );
            if waits
                && item
                    .kind
                    .as_ref()
                    .is_some_and(|kind| !self.watches.is_watched(kind))
            {
                item.retry = Some(POLL);
            }
        }
    }
}

/// Records the result of an item without a problem.
fn update_entry(entry: &mut AppliedResourceMeta, item: &Item<'_>, apply: EffectiveApply) {
    let live = item.live.as_deref();
    let job = live.map_or(item.deleted_job, |live| JobState::of(item.id(), live));
    let job = job.map(|state| state.record(item.manifest));
    let Some(live) = live else {
        entry.digest = job.or(entry.digest.take());
        return;
    };
    let digest = job.or_else(|| Some(item.record(apply)));
    let is_known = entry.uid == live.metadata.uid && entry.digest == digest;
    let source = item.manifest.source.as_ref();
    let source = source.map(|source| source.uid.clone());
    // After a restore, the hub's object has another UID and the same content. A later change must not look like a
    // replacement.
    let is_known = is_known
        && entry.ordinal != HANDED_OVER
        && (entry.source_uid.is_none() || entry.source_uid == source);
    // Others may change fields that the manifest does not set, which also changes the generation. That does not concern
    // this placement.
    if is_known && (!item.applied || entry.generation == live.metadata.generation) {
        return;
    }
    if item.met {
        entry.origin = Some(Origin::Adopted);
    }
    if item.took_fields {
        entry.manages_fields = Some(true);
    }
    entry.source_uid = source;
    entry.uid.clone_from(&live.metadata.uid);
    entry.version = Some(item.id().version.clone());
    entry.digest = digest;
    // The recorded generation proves that an object matches its manifest.
    let matches = item.differences().is_none() && item.retry.is_none();
    entry.generation = live.metadata.generation.filter(|_| matches);
    entry.ordinal = i32::try_from(item.ordinal).unwrap_or(i32::MAX);
}

/// Makes all manifests wait while their AppliedWork is being deleted.
fn ending(work: &AppliedWork, mut items: Vec<Item<'_>>) -> Outcome {
    let message = format!(
        "AppliedWork {} is being deleted on the cluster; waiting for the deletion to finish",
        work.name_any()
    );
    items
        .iter_mut()
        .filter(|item| item.problem.is_none())
        .for_each(|item| item.wait(message.clone()));
    outcome(&items, None)
}

/// Whether something will be written on the cluster.
fn writes(items: &[Item<'_>], facts: &Facts) -> bool {
    let applies = |item: &Item<'_>| matches!(item.todo, Todo::Apply(_) | Todo::KeepDrift(Some(_)));
    let is_complete = items.iter().all(|item| item.problem.is_none());
    items.iter().any(applies)
        || is_complete && text_of(&facts.work) != Some(&facts.record())
        || !facts
            .inventory
            .surplus(items.iter().map(Item::id))
            .is_empty()
}
