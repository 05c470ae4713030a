//! Applies objects that the garbage collector deletes together with their owner.
//!
//! Use this instead of [`crate::Controller`] if a resource always has the same objects, all in its own namespace, and
//! has its own form of status. Such an operator needs no inventory, no finalizer and no right to delete. Both write
//! their objects through the same engine.

mod watches;

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use kube::core::{ApiResource, DynamicObject};
use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_api::conditions::ManifestReason;
use windlass_cluster::{ApiError, Writer, clock};
use windlass_member::applier::Refusal;
use windlass_member::manifest::{Manifest, ManifestId, Problem};
use windlass_member::memory::ObjectFingerprint;
use windlass_member::ownership;

pub use self::watches::{OwnedKind, OwnedWatches, Selector};
use crate::decision::Need;
use crate::object::{
    DesiredObject, LiveObjectState, ObjectAddress, ObjectChange, ObjectWriteRequest, ObjectWriter,
};

/// The name under which mutations by the cluster are remembered.
const MUTATED: &str = "mutated";
/// How long a mutated object is left alone, unless it or its manifest changes.
const MUTATED_RETRY: Duration = Duration::from_secs(10 * 60);

/// An object that a custom resource owns, with the operator's rules for it.
pub trait OwnedObject: Sync {
    /// The object's API resource.
    fn kind(&self) -> ApiResource;
    /// The object's manifest, with the label of the [`Selector`] and an owner reference.
    fn manifest(&self) -> &Manifest;
    /// Decides the action for the object, using the table in [`windlass_member::decision`].
    fn need(&self, live: Option<&DynamicObject>) -> Need;
    /// A JSON pointer to a part that the next change replaces as a whole, with everything that others have added.
    fn reset(&self, live: &DynamicObject) -> Option<&'static str>;
    /// A JSON pointer to the first difference from the manifest.
    fn difference(&self, live: &DynamicObject) -> Option<String>;
}

/// Why an object is not in its desired state.
#[derive(Debug)]
pub enum Obstacle {
    /// An earlier object with its name is being deleted. The watch may not report when that ends.
    Terminating,
    /// Somebody must act, for this reason.
    Refused(String),
    /// A request failed.
    Failed(ApiError),
    /// Another client keeps changing the object. The next revert is allowed after this delay.
    Backoff(Duration),
    /// The cluster changes a field on each apply, for example by an admission webhook.
    Mutated {
        /// A JSON pointer to the field.
        path: String,
        /// When the next apply is allowed.
        retry: Duration,
    },
}

impl Obstacle {
    /// The retry delay, if the obstacle does not block the remaining objects.
    const fn retry_delay(&self) -> Option<Duration> {
        match self {
            Self::Backoff(retry) | Self::Mutated { retry, .. } => Some(*retry),
            Self::Terminating | Self::Refused(_) | Self::Failed(_) => None,
        }
    }
}

/// Not all objects are in their desired state.
#[derive(Debug)]
pub struct Incomplete {
    /// The object that stopped the rest, or else the first one with an obstacle.
    pub object: ManifestId,
    /// Why the object is not in its desired state.
    pub obstacle: Obstacle,
    /// When to retry. `None` means that the remaining objects were skipped: retry with backoff.
    pub retry: Option<Duration>,
}

/// Applies objects that the garbage collector deletes together with their owner.
pub struct OwnedObjects {
    watches: OwnedWatches,
    objects: ObjectWriter,
    field_manager: &'static str,
    /// Objects that exist although the watches don't show them. They are read instead of created.
    unwatched: Mutex<HashSet<ManifestId>>,
}

impl OwnedObjects {
    /// Use it only after the watches are in sync.
    #[must_use]
    pub fn new(watches: OwnedWatches, writer: Writer) -> Self {
        Self {
            watches,
            field_manager: writer.field_manager(),
            objects: ObjectWriter::new(writer, Arc::default()),
            unwatched: Mutex::default(),
        }
    }

    /// Applies objects in their order. Objects that need nothing cost no request.
    ///
    /// # Errors
    /// See [`Incomplete`].
    pub async fn apply(&self, all: &[impl OwnedObject]) -> Result<(), Box<Incomplete>> {
        let mut first: Option<Box<Incomplete>> = None;
        for one in all {
            let Err(obstacle) = self.apply_one(one).await else {
                continue;
            };
            let (object, retry) = (one.manifest().id.clone(), obstacle.retry_delay());
            let incomplete = Box::new(Incomplete {
                object,
                obstacle,
                retry,
            });
            if retry.is_none() {
                return Err(incomplete);
            }
            let first = first.get_or_insert(incomplete);
            first.retry = first.retry.min(retry);
        }
        first.map_or(Ok(()), Err)
    }

    /// Forgets an object of a deleted resource.
    pub fn forget(&self, id: &ManifestId) {
        self.objects.memory.erase(id);
        self.unwatched.lock().remove(&id.any_version());
    }

    async fn apply_one(&self, one: &dyn OwnedObject) -> Result<(), Obstacle> {
        let (kind, id) = (&one.kind(), &one.manifest().id);
        let target = ObjectAddress {
            kind,
            id,
            owner: MUTATED,
        };
        let key = ObjectKey::namespaced(id.namespace.clone().unwrap_or_default(), &id.name);
        if let Some(cached) = self.watches.get(kind, &key) {
            return self
                .apply_over_live(target, one, LiveObjectState::Cached(Arc::new(cached)))
                .await;
        }
        // Most names are free, so creating first saves a read.
        if !self.unwatched.lock().contains(&id.any_version()) {
            match self
                .apply_over_live(target, one, LiveObjectState::Absent)
                .await
            {
                Err(Obstacle::Failed(ApiError::AlreadyExists(_))) => {}
                other => return other,
            }
            self.unwatched.lock().insert(id.any_version());
        }
        let live = self.objects.read(target).await.map_err(Obstacle::Failed)?;
        self.apply_over_live(target, one, live).await?;
        self.unwatched.lock().remove(&id.any_version());
        Ok(())
    }

    async fn apply_over_live(
        &self,
        target: ObjectAddress<'_>,
        one: &dyn OwnedObject,
        live: LiveObjectState,
    ) -> Result<(), Obstacle> {
        if let Some(mutated) = live
            .object()
            .and_then(|live| self.known_mutation(one, live))
        {
            return Err(mutated);
        }
        let desired = DesiredOwnedObject {
            one,
            field_manager: self.field_manager,
        };
        let step = self.objects.apply(target, &desired, live).await;
        let sent = match step.map_err(Obstacle::Failed)? {
            ObjectChange::Kept(_) => return Ok(()),
            ObjectChange::Terminating => return Err(Obstacle::Terminating),
            ObjectChange::Refused(why) => return Err(Obstacle::Refused(why)),
            ObjectChange::Backoff(left) => return Err(Obstacle::Backoff(left)),
            ObjectChange::Recreate => {
                let why = format!(
                    "{} can't be changed: delete it, and the operator recreates it",
                    target.id
                );
                return Err(Obstacle::Refused(why));
            }
            ObjectChange::Sent(sent) => sent,
        };
        let after = sent.answer.map_err(|refusal| {
            Obstacle::Failed(match refusal {
                Refusal::Answer(error) => error,
                Refusal::Raced => ApiError::Conflict("it was changed in the meantime".to_owned()),
            })
        })?;
        // Some webhooks only mutate new objects, so a difference after a create gets one apply.
        let difference = sent.before.and_then(|_| one.difference(&after));
        self.watches.observe(target.kind, after);
        if let Some(path) = difference {
            return Err(self.record_mutation(one.manifest(), path));
        }
        tracing::info!(object = %target.id, "applied");
        Ok(())
    }

    /// Returns a remembered mutation of the object. Repeating the same apply would only cause it again.
    fn known_mutation(&self, one: &dyn OwnedObject, live: &DynamicObject) -> Option<Obstacle> {
        let (memory, manifest) = (&self.objects.memory, one.manifest());
        let (_, retry) = memory.held(MUTATED, &manifest.id, manifest.digest, clock::monotonic())?;
        let path = one.difference(live)?;
        memory
            .is_clean(&manifest.id, &ObjectFingerprint::of(live))
            .then_some(Obstacle::Mutated { path, retry })
    }

    fn record_mutation(&self, manifest: &Manifest, path: String) -> Obstacle {
        let problem = Problem {
            reason: ManifestReason::ManifestApplyFailed,
            message: format!("the cluster changes {path}"),
        };
        let (memory, wait, now) = (
            &self.objects.memory,
            Some(MUTATED_RETRY),
            clock::monotonic(),
        );
        let retry = memory.failed(MUTATED, &manifest.id, manifest.digest, &problem, wait, now);
        Obstacle::Mutated { path, retry }
    }
}

/// The policies of owned objects: server-side apply, and a deleted object is created again at once.
struct DesiredOwnedObject<'a> {
    one: &'a dyn OwnedObject,
    field_manager: &'static str,
}

impl DesiredObject for DesiredOwnedObject<'_> {
    fn need(&self, live: Option<&DynamicObject>) -> Need {
        self.one.need(live)
    }

    fn was_deleted(&self) -> bool {
        false
    }

    fn is_merged(&self) -> bool {
        true
    }

    fn request(&self, live: Option<&DynamicObject>) -> Result<ObjectWriteRequest, String> {
        let manifest = self.one.manifest();
        let mut object: DynamicObject = serde_json::from_value(manifest.object.clone())
            .map_err(|error| format!("{} can't be created: {error}", manifest.id))?;
        // The write must fail if another object has replaced the one that was read.
        object.metadata.uid = live.and_then(ResourceExt::uid);
        let migration = live.and_then(|live| match self.one.reset(live) {
            Some(path) => {
                let part = manifest.object.pointer(path).cloned().unwrap_or_default();
                ownership::force_replace(live, self.field_manager, path, &part)
            }
            None => ownership::migration(live, self.field_manager, &BTreeSet::new()),
        });
        Ok(ObjectWriteRequest { object, migration })
    }
}
