//! Applies objects wave by wave. Within a wave, objects that provide kinds come before their instances.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use futures::{FutureExt, StreamExt, stream};
use k8s_openapi::api::core::v1::Namespace;
use kube::ResourceExt;
use kube::core::{DynamicObject, ObjectMeta};
use windlass_cluster::discovery::KnownKind;
use windlass_cluster::{ApiError, Propagation};
use windlass_member::applier::{Refusal, quotes_a_secret};
use windlass_member::manifest::ManifestId;
use windlass_member::memory::ObjectFingerprint;
use windlass_member::object::{Marks, marked};
use windlass_member::ownership;

use super::replacement::build_replacement;
use crate::decision::{Facts, Need, need, should_recreate};
use crate::dependent::{Dependent, Rank, kind_of};
use crate::digest;
use crate::engine::{CONCURRENCY, Engine, EngineContext};
use crate::error::Error;
use crate::object::{
    CompletedWrite, DesiredObject, LiveObjectState, ObjectAddress, ObjectChange, ObjectWriteRequest,
};
use crate::owner::{OwnedBy, Owner};
use crate::policy::{DeletePolicy, MissingNamespaces, UpdatePolicy};
use crate::ready::{Readiness, readiness};
use crate::status::{InventoryItem, Phase};

/// Retry delay for an object whose kind is not established yet.
const NOT_ESTABLISHED: Duration = Duration::from_secs(1);

/// The effect of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WriteEffect {
    /// The write created the object.
    Created,
    /// The write changed the object.
    Changed,
    /// The write changed nothing.
    Same,
    /// The write was a periodic reapply of an object that was up to date.
    Again,
}

impl WriteEffect {
    /// The effect of a write that succeeded.
    ///
    /// A reapply never counts as a change. It can cause a new resourceVersion, for example when it moves fields to
    /// another manager or a webhook adds a time. If it makes the object unready, the answer or the watch shows that.
    fn of(need: &Need, before: Option<&DynamicObject>, after: &DynamicObject) -> Self {
        match before {
            None => Self::Created,
            Some(_) if *need == Need::Again => Self::Again,
            Some(before) if before.resource_version() == after.resource_version() => Self::Same,
            Some(_) => Self::Changed,
        }
    }

    fn is_change(self) -> bool {
        matches!(self, Self::Created | Self::Changed)
    }
}

/// The result for one object.
#[derive(Default)]
struct ObjectResult {
    /// None when nothing was sent.
    written: Option<WriteEffect>,
    /// `None` if the object does not exist.
    uid: Option<String>,
    /// `None` if the object does not exist.
    readiness: Option<Readiness>,
    /// The wait reason, if the object is not ready.
    waits_for: Option<String>,
}

/// The result for all objects.
#[derive(Debug, PartialEq)]
pub(crate) enum ComponentApplyOutcome {
    /// Everything is ready, and nothing had to be changed.
    Ready,
    /// Some objects are not ready. The text says what the component waits for.
    Waits(String),
}

impl Engine {
    /// Applies objects up to the first stage that is not ready. Prunes obsolete objects once all others are ready.
    ///
    /// # Errors
    /// Returns the first error of the first stage that fails. The rest of that stage is still applied.
    pub(crate) async fn apply(
        &self,
        work: &mut EngineContext<'_>,
        wanted: &[Dependent],
        kinds: &HashMap<ManifestId, KnownKind>,
    ) -> Result<ComponentApplyOutcome, Error> {
        let mut wrote = false;
        let mut waits = BTreeSet::new();
        let mut errors = Vec::new();
        let mut stage = None;
        for (rank, members) in group_by_rank(wanted) {
            if stage.is_some_and(|stage| stage != rank.stage()) && !waits.is_empty() {
                break;
            }
            stage = Some(rank.stage());
            let requests = members.iter().map(|at| {
                let (one, item) = (&wanted[*at], &work.inventory[*at]);
                self.apply_one(one, item, kinds, work).boxed()
            });
            let requests: Vec<_> = requests.collect();
            let results: Vec<_> = stream::iter(requests).buffered(CONCURRENCY).collect().await;
            for (at, result) in members.into_iter().zip(results) {
                let id = wanted[at].id();
                match result {
                    Ok(done) => {
                        wrote |= done.written.is_some_and(WriteEffect::is_change);
                        update_item(&mut work.inventory[at], &done, work.now);
                        waits.extend(done.waits_for.map(|what| format!("{id}: {what}")));
                    }
                    Err(error) => errors.push(error.context(&id.to_string())),
                }
            }
            // An error blocks later objects, just like an object that is not ready.
            if !errors.is_empty() {
                break;
            }
        }
        if let Some(error) = first_error(errors) {
            return Err(error);
        }
        if waits.is_empty() {
            let deletes = DeletePolicy::deletes_surplus;
            let left = self
                .remove(work, InventoryItem::is_leaving, deletes)
                .await?;
            wrote |= left.wrote;
            waits.extend(left.waits_for);
        }
        Ok(match summarize_waits(&waits) {
            Some(text) => ComponentApplyOutcome::Waits(text),
            None if wrote => ComponentApplyOutcome::Waits(
                "checking the objects that were just applied".to_owned(),
            ),
            None => ComponentApplyOutcome::Ready,
        })
    }

    async fn apply_one(
        &self,
        wanted: &Dependent,
        item: &InventoryItem,
        kinds: &HashMap<ManifestId, KnownKind>,
        work: &EngineContext<'_>,
    ) -> Result<ObjectResult, Error> {
        let id = wanted.id();
        let Some(kind) = kinds.get(&kind_of(id)) else {
            return Err(Error::retriable(
                format!("the kind {} is not established yet", id.kind),
                NOT_ESTABLISHED,
            ));
        };
        let owner = work.key.to_string();
        let target = ObjectAddress {
            kind: &kind.resource,
            id,
            owner: &owner,
        };
        let desired = MarkedDependent {
            engine: self,
            wanted,
            item,
            work,
        };
        // Objects without our label are not in the cache.
        let live = match self.watches.get(kind, id) {
            Some(cached) => LiveObjectState::Cached(cached),
            None => self.objects.read(target).await?,
        };
        let mut step = self.objects.apply(target, &desired, live).await?;
        if id.namespace.is_some() && lacks_namespace(&step) {
            self.create_missing_namespace(wanted, work).await?;
            step = self
                .objects
                .apply(target, &desired, LiveObjectState::Absent)
                .await?;
        }
        match step {
            ObjectChange::Kept(live) => Ok(assess_readiness(id, &live, None, work)),
            ObjectChange::Terminating => {
                Ok(waiting_result("it is being deleted; it will be recreated"))
            }
            ObjectChange::Recreate => self.delete_to_recreate(wanted, kind, work).await,
            ObjectChange::Refused(why) => Err(Error::Failed(why)),
            ObjectChange::Backoff(left) => {
                let message = "somebody else keeps changing it, so the operator resets it less and less often";
                Err(Error::retriable(message, left))
            }
            ObjectChange::Sent(sent) => self.handle_write_result(*sent, wanted, kind, work).await,
        }
    }

    /// Handles the answer to a write.
    async fn handle_write_result(
        &self,
        sent: CompletedWrite,
        wanted: &Dependent,
        kind: &KnownKind,
        work: &EngineContext<'_>,
    ) -> Result<ObjectResult, Error> {
        let (id, is_refresh) = (wanted.id(), sent.need == Need::Again);
        if let Some(live) = live_if_reapply_raced(&sent) {
            return Ok(assess_readiness(id, live, None, work));
        }
        match (
            sent.answer.map_err(|refusal| redacted_error(id, refusal)),
            sent.before,
        ) {
            (Ok(after), before) => {
                self.record_write(id, &after);
                let written = WriteEffect::of(&sent.need, before.as_deref(), &after);
                let done = assess_readiness(id, &after, Some(written), work);
                self.watches.observe(kind, after);
                Ok(done)
            }
            // Some kinds can't be replaced by their own manifest, such as a Pod to which the server has added volumes.
            (Err(Error::Failed(_)), Some(live)) if is_refresh => {
                // The reason is not logged, because it may quote values from Secrets.
                tracing::debug!(object = %id, "the object is up to date; it can't be applied again");
                Ok(assess_readiness(id, &live, Some(WriteEffect::Again), work))
            }
            (Err(Error::Failed(_)), Some(live))
                if should_recreate(wanted, &work.owner.owned_by(&live.metadata)) =>
            {
                self.delete_to_recreate(wanted, kind, work).await
            }
            (Err(error), _) => Err(error),
        }
    }

    /// Deletes an object to create it again. It reads the object first, because the cache may be outdated.
    async fn delete_to_recreate(
        &self,
        wanted: &Dependent,
        kind: &KnownKind,
        work: &EngineContext<'_>,
    ) -> Result<ObjectResult, Error> {
        if let Some(live) = self.read(kind, wanted.id()).await?
            && work.owner.owned_by(&live.metadata) == OwnedBy::Ours
        {
            self.delete_live(kind, &live).await?;
        }
        Ok(waiting_result("it was deleted to recreate it"))
    }

    /// Creates an object's missing namespace, if the policy allows it.
    async fn create_missing_namespace(
        &self,
        wanted: &Dependent,
        work: &EngineContext<'_>,
    ) -> Result<(), Error> {
        let name = wanted.id().namespace.clone().unwrap_or_default();
        if wanted.treatment.policies.missing_namespaces == MissingNamespaces::DoNotCreate {
            return Err(Error::retriable(
                format!("there is no namespace {name}; create it"),
                None,
            ));
        }
        let namespace = Namespace {
            metadata: ObjectMeta {
                name: Some(name.clone()),
                ..ObjectMeta::default()
            },
            ..Namespace::default()
        };
        match self.writer.create(&namespace).await {
            Ok(_) | Err(ApiError::AlreadyExists(_)) => {
                tracing::info!(component = %work.key, namespace = name, "created a missing namespace");
                Ok(())
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Deletes an object, unless it has changed since it was read.
    pub(super) async fn delete_live(
        &self,
        kind: &KnownKind,
        live: &DynamicObject,
    ) -> Result<(), Error> {
        let (kind, how) = (&kind.resource, Propagation::Background);
        Ok(self.writer.delete_unchanged_dyn(kind, live, how).await?)
    }
}

/// An object of a component, with the component's marks and policies.
struct MarkedDependent<'a> {
    engine: &'a Engine,
    wanted: &'a Dependent,
    item: &'a InventoryItem,
    work: &'a EngineContext<'a>,
}

impl DesiredObject for MarkedDependent<'_> {
    fn need(&self, live: Option<&DynamicObject>) -> Need {
        let (engine, id) = (self.engine, self.wanted.id());
        let facts = Facts {
            owner: self.work.owner,
            reconciler: engine.reconciler,
            is_as_left: live.is_some_and(|live| {
                engine.is_unchanged_since_write(id, live)
                    || engine
                        .objects
                        .memory
                        .is_clean(id, &ObjectFingerprint::of(live))
            }),
            now: self.work.now,
        };
        need(self.wanted, self.item, live, &facts)
    }

    fn was_deleted(&self) -> bool {
        self.item.phase == Phase::Ready
            && self.item.last_applied_at.is_some()
            && self.wanted.treatment.policies.update != UpdatePolicy::Recreate
    }

    fn is_merged(&self) -> bool {
        let policy = self.wanted.treatment.policies.update;
        matches!(policy, UpdatePolicy::SsaMerge | UpdatePolicy::SsaOverride)
    }

    fn request(&self, live: Option<&DynamicObject>) -> Result<ObjectWriteRequest, String> {
        let (wanted, owner, reconciler) = (self.wanted, self.work.owner, self.engine.reconciler);
        let (owner_key, digest_key) = (Owner::key(reconciler), digest::key(reconciler));
        let marks = Marks {
            labels: &[(&owner_key, owner.hash())],
            annotations: &[(&owner_key, owner.id()), (&digest_key, &wanted.digest)],
            owner: None,
        };
        let mut object =
            marked(&wanted.manifest.object, &marks).ok_or("its metadata is malformed")?;
        let mut migration = None;
        match live {
            Some(live) if self.is_merged() => {
                let overrides = wanted.treatment.policies.update == UpdatePolicy::SsaOverride;
                let takes = |manager: &str| overrides && manager.starts_with("kubectl");
                migration = ownership::reclaim(live, reconciler, takes);
                // The write must fail if the object has changed. A migration checks that itself.
                if migration.is_none() {
                    object.metadata.resource_version = live.resource_version();
                }
            }
            Some(live) => object = build_replacement(object, wanted.id(), live),
            None => {}
        }
        Ok(ObjectWriteRequest { object, migration })
    }
}

fn lacks_namespace(step: &ObjectChange) -> bool {
    let ObjectChange::Sent(sent) = step else {
        return false;
    };
    matches!(&sent.answer, Err(Refusal::Answer(ApiError::NotFound(why))) if why.starts_with("namespaces "))
}

/// The live object, if its reapply lost a race with another write. That is not an error: the object was up to date, the
/// watch reports the other write if it matters, and the reapply stays due.
fn live_if_reapply_raced(sent: &CompletedWrite) -> Option<&DynamicObject> {
    match (&sent.need, &sent.answer) {
        (Need::Again, Err(Refusal::Raced | Refusal::Answer(ApiError::Conflict(_)))) => {
            sent.before.as_deref()
        }
        _ => None,
    }
}

/// The indexes of the objects, in apply order.
fn group_by_rank(wanted: &[Dependent]) -> BTreeMap<Rank, Vec<usize>> {
    let mut ranks: BTreeMap<Rank, Vec<usize>> = BTreeMap::new();
    for (at, one) in wanted.iter().enumerate() {
        ranks.entry(one.rank()).or_default().push(at);
    }
    ranks
}

/// The server's error, without values of Secrets.
fn redacted_error(id: &ManifestId, refusal: Refusal) -> Error {
    let error = Error::from(refusal);
    if quotes_a_secret(id, &error.to_string()) {
        return Error::Failed(
            "it does not match the schema of a Secret; its values must be base64 strings"
                .to_owned(),
        );
    }
    error
}

fn waiting_result(what: &str) -> ObjectResult {
    ObjectResult {
        waits_for: Some(what.to_owned()),
        ..ObjectResult::default()
    }
}

fn assess_readiness(
    id: &ManifestId,
    live: &DynamicObject,
    written: Option<WriteEffect>,
    work: &EngineContext<'_>,
) -> ObjectResult {
    let readiness = readiness(id, live, work.now);
    let waits_for = (!readiness.is_ready).then(|| match readiness.message.as_str() {
        "" => readiness.status.as_str().to_owned(),
        message => message.to_owned(),
    });
    ObjectResult {
        written,
        waits_for,
        uid: live.uid(),
        readiness: Some(readiness),
    }
}

fn update_item(item: &mut InventoryItem, done: &ObjectResult, now: jiff::Timestamp) {
    // A write can change nothing because a webhook reverts it. That needs no status update.
    let is_first = item.phase == Phase::ScheduledForApplication || item.last_applied_at.is_none();
    let counts = |written: &WriteEffect| *written != WriteEffect::Same || is_first;
    if let Some(written) = done.written.filter(counts) {
        item.record_applied(written == WriteEffect::Created, now);
    }
    if done.uid.is_some() {
        item.uid.clone_from(&done.uid);
    }
    if let Some(readiness) = &done.readiness {
        item.set_readiness(readiness.status.as_str(), readiness.is_ready);
    }
}

/// The first error. Permanent errors come before transient ones.
fn first_error(errors: Vec<Error>) -> Option<Error> {
    errors
        .into_iter()
        .min_by_key(|error| (error.is_transient(), error.to_string()))
}

/// Summarizes the wait reasons. `None` if there are none.
pub(super) fn summarize_waits(waits: &BTreeSet<String>) -> Option<String> {
    const SHOWN: usize = 5;
    if waits.is_empty() {
        return None;
    }
    let mut text = waits
        .iter()
        .take(SHOWN)
        .cloned()
        .collect::<Vec<_>>()
        .join("; ");
    if waits.len() > SHOWN {
        text.push_str(&format!("; and {} more", waits.len() - SHOWN));
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn in_version(version: &str) -> DynamicObject {
        serde_json::from_value(json!({"metadata": {"resourceVersion": version}})).unwrap()
    }

    #[test]
    fn reapply_never_counts_as_a_change() {
        let change = |put_back| Need::Change { put_back };
        // Columns: the need, the resourceVersions before and after, the effect, and whether it counts as a change.
        let rows = [
            (Need::Create, None, "1", WriteEffect::Created, true),
            (change(false), Some("1"), "2", WriteEffect::Changed, true),
            (change(true), Some("1"), "2", WriteEffect::Changed, true),
            (change(true), Some("1"), "1", WriteEffect::Same, false),
            (Need::Again, Some("1"), "1", WriteEffect::Again, false),
            (Need::Again, Some("1"), "2", WriteEffect::Again, false),
        ];
        for (need, before, after, expected, is_change) in rows {
            let written =
                WriteEffect::of(&need, before.map(in_version).as_ref(), &in_version(after));
            assert_eq!(
                (written, written.is_change()),
                (expected, is_change),
                "{need:?}, from {before:?} to {after}"
            );
        }
    }

    #[test]
    fn conflict_is_ignored_only_for_a_reapply() {
        let conflict = || Err(ApiError::Conflict("changed".into()).into());
        let rows = [
            (Need::Again, conflict(), true),
            (Need::Again, Err(Refusal::Raced), true),
            (Need::Again, Err(ApiError::transient("down").into()), false),
            (Need::Again, Ok(in_version("2")), false),
            (Need::Change { put_back: false }, conflict(), false),
            (Need::Change { put_back: true }, Err(Refusal::Raced), false),
        ];
        for (row, (need, answer, expected)) in rows.into_iter().enumerate() {
            let sent = CompletedWrite {
                need,
                before: Some(in_version("1").into()),
                answer,
            };
            assert_eq!(
                live_if_reapply_raced(&sent).is_some(),
                expected,
                "row {row}"
            );
        }
    }

    #[test]
    fn wait_summary_is_capped_and_permanent_errors_come_first() {
        assert_eq!(summarize_waits(&BTreeSet::new()), None);
        let many: BTreeSet<String> = (0..7).map(|n| format!("o{n}")).collect();
        assert_eq!(
            summarize_waits(&many).unwrap(),
            "o0; o1; o2; o3; o4; and 2 more"
        );
        let lasting = Error::Failed("z".into());
        for passing in [
            Error::retriable("a", None),
            Error::Missing("a".into()),
            Error::Outage {
                message: "a".into(),
                after: None,
            },
        ] {
            let errors = vec![passing, lasting.clone()];
            assert_eq!(first_error(errors), Some(lasting.clone()));
        }
    }
}
