//! Applying, stage by stage: a wave, and in it what provides kinds before their instances.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures::{FutureExt, StreamExt, stream};
use k8s_openapi::api::core::v1::Namespace;
use kube::ResourceExt;
use kube::core::{DynamicObject, ObjectMeta};
use serde_json::{Value, json};
use windlass_cluster::discovery::KnownKind;
use windlass_cluster::{ApiError, Propagation, clock};
use windlass_member::applier::{Application, Refusal, quotes_a_secret};
use windlass_member::manifest::ManifestId;
use windlass_member::object::{Marks, marked, state_of};
use windlass_member::ownership;

use crate::dependent::{Dependent, Rank, kind_of};
use crate::digest;
use crate::engine::{CONCURRENCY, Engine, Work};
use crate::error::Error;
use crate::look::{Facts, Need, is_recreated, need};
use crate::owner::{Owner, Whose};
use crate::policy::{DeletePolicy, MissingNamespaces, UpdatePolicy};
use crate::ready::{Stand, stand};
use crate::status::{InventoryItem, Phase};

/// When an object whose kind is not established yet is looked at again.
const NOT_ESTABLISHED: Duration = Duration::from_secs(1);

/// What a write came to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Written {
    /// It was not there.
    Created,
    /// It is another one than before.
    Changed,
    /// It was so already.
    Same,
    /// It was so already, and was due to be applied again.
    Again,
}

impl Written {
    fn is_news(self) -> bool {
        matches!(self, Self::Created | Self::Changed)
    }
}

/// What came of one object.
#[derive(Default)]
struct Done {
    /// None when nothing was sent.
    written: Option<Written>,
    /// Which object that is; none while it is not there.
    uid: Option<String>,
    /// How it stands; none while it is not there.
    stand: Option<Stand>,
    /// What is waited for, if it is not ready.
    waits_for: Option<String>,
}

/// What came of all of them.
#[derive(Debug, PartialEq)]
pub(crate) enum Applied {
    /// Everything is ready, and nothing had to be written.
    Ready,
    /// What is waited for.
    Waits(String),
}

impl Engine {
    /// Does what is missing, up to the first stage that is not ready. Redundant objects go when all is ready.
    ///
    /// # Errors
    /// Of the first stage in which something went wrong, the first; the rest of the stage is done all the same.
    pub async fn apply(
        &self,
        work: &mut Work<'_>,
        wanted: &[Dependent],
        kinds: &HashMap<ManifestId, KnownKind>,
    ) -> Result<Applied, Error> {
        let mut wrote = false;
        let mut waits = BTreeSet::new();
        let mut errors = Vec::new();
        let mut stage = None;
        for (rank, members) in ranked(wanted) {
            if stage.is_some_and(|stage| stage != rank.stage()) && !waits.is_empty() {
                break;
            }
            stage = Some(rank.stage());
            let requests = members.iter().map(|at| {
                let (one, item) = (&wanted[*at], &work.inventory[*at]);
                self.one(one, item, kinds, work).boxed()
            });
            let requests: Vec<_> = requests.collect();
            let results: Vec<_> = stream::iter(requests).buffered(CONCURRENCY).collect().await;
            for (at, result) in members.into_iter().zip(results) {
                let id = wanted[at].id();
                match result {
                    Ok(done) => {
                        wrote |= done.written.is_some_and(Written::is_news);
                        note(&mut work.inventory[at], &done, work.now);
                        waits.extend(done.waits_for.map(|what| format!("{id}: {what}")));
                    }
                    Err(error) => errors.push(error.context(&id.to_string())),
                }
            }
            // What is wrong keeps back what comes after it, as what is not ready does.
            if !errors.is_empty() {
                break;
            }
        }
        if let Some(error) = first_of(errors) {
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
        Ok(match said(&waits) {
            Some(text) => Applied::Waits(text),
            None if wrote => {
                Applied::Waits("checking the objects that were just applied".to_owned())
            }
            None => Applied::Ready,
        })
    }

    async fn one(
        &self,
        wanted: &Dependent,
        item: &InventoryItem,
        kinds: &HashMap<ManifestId, KnownKind>,
        work: &Work<'_>,
    ) -> Result<Done, Error> {
        let id = wanted.id();
        let Some(kind) = kinds.get(&kind_of(id)) else {
            return Err(Error::retriable(
                format!("the kind {} is not established yet", id.kind),
                NOT_ESTABLISHED,
            ));
        };
        let live = self.live(kind, id).await?;
        let facts = Facts {
            owner: work.owner,
            reconciler: self.reconciler,
            is_as_left: live.as_deref().is_some_and(|live| {
                self.is_as_left(id, live) || self.memory.is_clean(id, &state_of(live))
            }),
            now: work.now,
        };
        let needs = need(wanted, item, live.as_deref(), &facts);
        let (put_back, live) = match (needs, live) {
            (Need::Refused(why), _) => return Err(Error::Failed(why)),
            (Need::Nothing, Some(live)) => return Ok(standing(id, &live, None, work)),
            (Need::Wait, _) => return Ok(waiting("it is being deleted; it will be recreated")),
            (Need::Delete, Some(_)) => return self.make_room(wanted, kind, work).await,
            (Need::Again, Some(live)) => return self.again(wanted, kind, live, work).await,
            (Need::Change { put_back }, Some(live)) => (put_back, Some(live)),
            (_, live) => (is_taken_away(wanted, item), live),
        };
        if put_back && let Some((left, _)) = self.memory.revert_backoff(id, clock::monotonic()) {
            let message =
                "somebody else keeps changing it, so the operator resets it less and less often";
            return Err(Error::retriable(message, left));
        }
        let written = self.write_and_note(wanted, kind, live.clone(), put_back, work);
        match (written.await, live) {
            (Err(Error::Failed(_)), Some(live))
                if is_recreated(wanted, &work.owner.whose(&live.metadata)) =>
            {
                self.make_room(wanted, kind, work).await
            }
            (other, _) => other,
        }
    }

    /// Applies once more what is as wanted. Some kinds can't be replaced by what they were made from, a Pod by one
    /// without the volumes that the server has given it: then it stays as it is.
    async fn again(
        &self,
        wanted: &Dependent,
        kind: &KnownKind,
        live: Arc<DynamicObject>,
        work: &Work<'_>,
    ) -> Result<Done, Error> {
        let written = self.write_and_note(wanted, kind, Some(Arc::clone(&live)), false, work);
        match written.await {
            Err(Error::Failed(_)) => {
                // Not why: a refusal may quote what came from Secrets.
                tracing::debug!(object = %wanted.id(), "the object is up to date; it can't be applied again");
                Ok(standing(wanted.id(), &live, Some(Written::Again), work))
            }
            Ok(done) => Ok(Done {
                written: done.written.map(|written| match written {
                    Written::Same => Written::Again,
                    other => other,
                }),
                ..done
            }),
            other => other,
        }
    }

    async fn write_and_note(
        &self,
        wanted: &Dependent,
        kind: &KnownKind,
        live: Option<Arc<DynamicObject>>,
        put_back: bool,
        work: &Work<'_>,
    ) -> Result<Done, Error> {
        let id = wanted.id();
        let written = self.write(wanted, kind, live.as_deref(), work).await?;
        self.note_left(id, &written);
        let (state, now) = (state_of(&written), clock::monotonic());
        let key = work.key.to_string();
        let what = match &live {
            None => Written::Created,
            Some(live) if live.resource_version() == written.resource_version() => Written::Same,
            Some(_) => Written::Changed,
        };
        let put_back = put_back && what != Written::Same;
        self.memory.applied(&key, id, state, put_back, now);
        let done = standing(id, &written, Some(what), work);
        self.watches.observe(kind, written);
        Ok(done)
    }

    /// Sends an object as its policy says, and first makes the namespace that it misses, if that is wished.
    async fn write(
        &self,
        wanted: &Dependent,
        kind: &KnownKind,
        live: Option<&DynamicObject>,
        work: &Work<'_>,
    ) -> Result<DynamicObject, Error> {
        let id = wanted.id();
        let told = |refusal: Refusal| told(id, refusal);
        match self.send(wanted, kind, live, work).await? {
            Err(Refusal::Answer(ApiError::NotFound(message)))
                if id.namespace.is_some() && message.starts_with("namespaces ") =>
            {
                self.missing_namespace(wanted, work).await?;
                self.send(wanted, kind, live, work).await?.map_err(told)
            }
            other => other.map_err(told),
        }
    }

    /// Deletes an object, to be made anew. It is looked at itself before: the cache may be behind.
    async fn make_room(
        &self,
        wanted: &Dependent,
        kind: &KnownKind,
        work: &Work<'_>,
    ) -> Result<Done, Error> {
        if let Some(live) = self.read(kind, wanted.id()).await?
            && work.owner.whose(&live.metadata) == Whose::Ours
        {
            self.delete_live(kind, &live).await?;
        }
        Ok(waiting("it was deleted to recreate it"))
    }

    async fn send(
        &self,
        wanted: &Dependent,
        kind: &KnownKind,
        live: Option<&DynamicObject>,
        work: &Work<'_>,
    ) -> Result<Result<DynamicObject, Refusal>, Error> {
        let id = wanted.id();
        let (owner_key, digest_key) = (Owner::key(self.reconciler), digest::key(self.reconciler));
        let marks = Marks {
            labels: &[(&owner_key, work.owner.hash())],
            annotations: &[(&owner_key, work.owner.id()), (&digest_key, &wanted.digest)],
            owner: None,
        };
        let mut object = marked(&wanted.manifest.object, &marks)
            .ok_or_else(|| Error::Failed("its metadata is malformed".to_owned()))?;
        let policy = wanted.treatment.policies.update;
        let answer = match (policy, live) {
            // A create, not an apply: that would take over what somebody makes in this moment.
            (_, None) => self.writer.create_dyn(&kind.resource, &object).await,
            (UpdatePolicy::Replace | UpdatePolicy::Recreate, Some(live)) => {
                let object = in_place_of(object, id, live);
                self.writer.replace_dyn(&kind.resource, &object).await
            }
            (UpdatePolicy::SsaMerge | UpdatePolicy::SsaOverride, Some(live)) => {
                let takes = |manager: &str| {
                    policy == UpdatePolicy::SsaOverride && manager.starts_with("kubectl")
                };
                // Who owns which field is not kept in the cache.
                let whole = self.read(kind, id).await?;
                let manager = self.writer.field_manager();
                let migration = whole
                    .as_ref()
                    .and_then(|live| ownership::reclaim(live, manager, takes));
                // Meant for the very object that was looked at; a migration says so itself.
                if migration.is_none() {
                    object.metadata.resource_version = live.resource_version();
                }
                let application = Application {
                    kind: &kind.resource,
                    id,
                    object: &object,
                    live: Some(live),
                    migration: migration.as_ref(),
                    force: true,
                };
                return Ok(self.applier.apply(&application).await);
            }
        };
        Ok(answer.map_err(Refusal::from))
    }

    /// An object's namespace does not exist: it is made, if that is wished.
    async fn missing_namespace(&self, wanted: &Dependent, work: &Work<'_>) -> Result<(), Error> {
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

    /// Deletes an object as it was just read.
    pub(super) async fn delete_live(
        &self,
        kind: &KnownKind,
        live: &DynamicObject,
    ) -> Result<(), Error> {
        let (kind, how) = (&kind.resource, Propagation::Background);
        Ok(self.writer.delete_unchanged_dyn(kind, live, how).await?)
    }
}

/// The places of objects, in the order in which they are applied.
fn ranked(wanted: &[Dependent]) -> BTreeMap<Rank, Vec<usize>> {
    let mut ranks: BTreeMap<Rank, Vec<usize>> = BTreeMap::new();
    for (at, one) in wanted.iter().enumerate() {
        ranks.entry(one.rank()).or_default().push(at);
    }
    ranks
}

/// Whether an object that is not there was there as it is wanted: somebody has deleted it.
fn is_taken_away(wanted: &Dependent, item: &InventoryItem) -> bool {
    item.phase == Phase::Ready
        && item.applied_at().is_some()
        && wanted.treatment.policies.update != UpdatePolicy::Recreate
}

/// The server's words, without what nobody may read.
fn told(id: &ManifestId, refusal: Refusal) -> Error {
    let error = Error::from(refusal);
    if quotes_a_secret(id, &error.to_string()) {
        return Error::Failed(
            "it does not match the schema of a Secret; its values must be base64 strings"
                .to_owned(),
        );
    }
    error
}

/// A replacement for a live object: what others have hung on it stays, and so does what the cluster keeps there
/// for itself.
fn in_place_of(mut object: DynamicObject, id: &ManifestId, live: &DynamicObject) -> DynamicObject {
    object.metadata.resource_version = live.resource_version();
    let annotations = object.annotations_mut();
    for (key, value) in live.annotations() {
        if is_the_clusters(key) && !annotations.contains_key(key) {
            annotations.insert(key.clone(), value.clone());
        }
    }
    if let (Some(spec), Some(mut whole)) =
        (object.data.get_mut("spec"), fixed(id, &live.data["spec"]))
    {
        json_patch::merge(&mut whole, spec);
        *spec = whole;
    }
    object
        .metadata
        .owner_references
        .clone_from(&live.metadata.owner_references);
    let finalizers = object.metadata.finalizers.get_or_insert_default();
    for finalizer in live.finalizers() {
        if !finalizers.contains(finalizer) {
            finalizers.push(finalizer.clone());
        }
    }
    object
}

/// What the server has filled in in a spec, and lets nobody change or take out any more.
fn fixed(id: &ManifestId, spec: &Value) -> Option<Value> {
    let some = |from: &Value, keys: &[&str]| -> Value {
        let given = keys.iter().filter_map(|key| Some((*key, from.get(key)?)));
        given
            .map(|(key, value)| (key.to_owned(), value.clone()))
            .collect()
    };
    match (id.group.as_str(), id.kind.as_str()) {
        ("", "PersistentVolumeClaim") => Some(some(
            spec,
            &[
                "volumeName",
                "storageClassName",
                "volumeMode",
                "dataSource",
                "dataSourceRef",
            ],
        )),
        ("batch", "Job") => {
            let names = [
                "batch.kubernetes.io/controller-uid",
                "batch.kubernetes.io/job-name",
                "controller-uid",
                "job-name",
            ];
            let labels = some(&spec["template"]["metadata"]["labels"], &names);
            let mut whole = some(spec, &["selector"]);
            whole["template"] = json!({"metadata": {"labels": labels}});
            Some(whole)
        }
        _ => None,
    }
}

/// Whether controllers of the cluster keep an annotation, and set it anew when it is gone.
fn is_the_clusters(annotation: &str) -> bool {
    let domain = annotation.split_once('/').map_or("", |parts| parts.0);
    annotation == "deployment.kubernetes.io/revision"
        || matches!(domain, "pv.kubernetes.io" | "volume.kubernetes.io")
}

fn waiting(what: &str) -> Done {
    Done {
        waits_for: Some(what.to_owned()),
        ..Done::default()
    }
}

fn standing(
    id: &ManifestId,
    live: &DynamicObject,
    written: Option<Written>,
    work: &Work<'_>,
) -> Done {
    let stand = stand(id, live, work.now);
    let waits_for = (!stand.is_ready).then(|| match stand.message.as_str() {
        "" => stand.status.as_str().to_owned(),
        message => message.to_owned(),
    });
    Done {
        written,
        waits_for,
        uid: live.uid(),
        stand: Some(stand),
    }
}

fn note(item: &mut InventoryItem, done: &Done, now: jiff::Timestamp) {
    // A write that changes nothing, for a webhook has its way, is not worth one of the status.
    let is_first = item.phase == Phase::ScheduledForApplication || item.applied_at().is_none();
    let counts = |written: &Written| *written != Written::Same || is_first;
    if let Some(written) = done.written.filter(counts) {
        item.applied(written == Written::Created, now);
    }
    if done.uid.is_some() {
        item.uid.clone_from(&done.uid);
    }
    if let Some(stand) = &done.stand {
        item.stands(stand.status.as_str(), stand.is_ready);
    }
}

/// The first error; one that needs somebody to act goes before those that pass.
fn first_of(errors: Vec<Error>) -> Option<Error> {
    errors
        .into_iter()
        .min_by_key(|error| (error.passes(), error.to_string()))
}

/// What is waited for, in a few words; none when there is nothing.
pub(super) fn said(waits: &BTreeSet<String>) -> Option<String> {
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
    use super::*;

    /// Of objects as they come with a list, which do not say what they are.
    #[test]
    fn what_the_server_has_filled_in_stays_and_nothing_else() {
        let of = |group: &str, kind: &str, wanted: Value, live: Value| {
            let object = |spec: Value| -> DynamicObject {
                let metadata =
                    json!({"annotations": {"pv.kubernetes.io/x": spec["a"], "theirs": "1"}});
                serde_json::from_value(json!({"metadata": metadata, "spec": spec})).unwrap()
            };
            let id = ManifestId {
                group: group.into(),
                kind: kind.into(),
                ..ManifestId::default()
            };
            let made = in_place_of(object(wanted), &id, &object(live));
            assert_eq!(
                made.annotations()["pv.kubernetes.io/x"],
                "new",
                "what is asked for counts"
            );
            made.data["spec"].clone()
        };
        let claim =
            json!({"a": "old", "volumeName": "disk", "storageClassName": "fast", "more": 1});
        let wanted = json!({"a": "new", "storageClassName": "slow"});
        assert_eq!(
            of("", "PersistentVolumeClaim", wanted.clone(), claim.clone()),
            json!({"a": "new", "volumeName": "disk", "storageClassName": "slow"})
        );
        assert_eq!(
            of(
                "example.com",
                "PersistentVolumeClaim",
                wanted.clone(),
                claim
            ),
            wanted
        );
        let job = json!({"a": "old", "suspend": true, "selector": {"x": 1},
            "template": {"metadata": {"labels": {"job-name": "j", "old": "x"}}, "spec": {"nodeName": "n"}}});
        assert_eq!(
            of(
                "batch",
                "Job",
                json!({"a": "new", "template": {"spec": {}}}),
                job
            ),
            json!({"a": "new", "selector": {"x": 1},
                "template": {"metadata": {"labels": {"job-name": "j"}}, "spec": {}}})
        );
    }

    #[test]
    fn what_is_said_is_short_and_sorted() {
        assert_eq!(said(&BTreeSet::new()), None);
        let many: BTreeSet<String> = (0..7).map(|n| format!("o{n}")).collect();
        assert_eq!(said(&many).unwrap(), "o0; o1; o2; o3; o4; and 2 more");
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
            assert_eq!(first_of(errors), Some(lasting.clone()));
        }
    }
}
