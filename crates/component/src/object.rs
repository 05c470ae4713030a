//! Brings one object to its desired state. Every operator on this library writes its objects through this module.
//!
//! The caller's [`DesiredObject`] has the ownership marks and policies, and decides with the table of
//! [`windlass_member::decision`]. This module carries out the decision, and backs off if somebody else keeps changing
//! the object.

use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use kube::core::{ApiResource, DynamicObject};
use serde_json::{Value, json};
use windlass_cluster::{ApiError, Writer, clock};
use windlass_member::applier::{Application, Applier, Refusal};
use windlass_member::manifest::ManifestId;
use windlass_member::memory::{Memory, ObjectFingerprint};

use crate::decision::Need;

/// An object with its ownership marks and policies.
pub(crate) trait DesiredObject: Sync {
    /// What the object needs, given its state on the cluster.
    fn need(&self, live: Option<&DynamicObject>) -> Need;
    /// Whether creating the object reverts a deletion by another client.
    fn was_deleted(&self) -> bool;
    /// Whether changes use server-side apply. Otherwise they replace the object.
    fn is_merged(&self) -> bool;
    /// The content of the next write, or why the manifest is invalid.
    fn request(&self, live: Option<&DynamicObject>) -> Result<ObjectWriteRequest, String>;
}

/// The content of a write.
pub(crate) struct ObjectWriteRequest {
    pub object: DynamicObject,
    /// Takes over fields before a server-side apply.
    pub migration: Option<json_patch::Patch>,
}

/// Where an object is, and who it belongs to.
#[derive(Clone, Copy)]
pub(crate) struct ObjectAddress<'a> {
    pub kind: &'a ApiResource,
    pub id: &'a ManifestId,
    /// The name under which failures are remembered.
    pub owner: &'a str,
}

/// The state of an object on the cluster.
pub(crate) enum LiveObjectState {
    /// The object from a watch. It may be outdated, and lacks the field managers.
    Cached(Arc<DynamicObject>),
    /// The object as read from the server.
    Read(Arc<DynamicObject>),
    /// The object does not exist, as far as the caller knows.
    Absent,
}

impl LiveObjectState {
    pub(crate) fn object(&self) -> Option<&Arc<DynamicObject>> {
        match self {
            Self::Cached(object) | Self::Read(object) => Some(object),
            Self::Absent => None,
        }
    }
}

/// What happened to an object.
pub(crate) enum ObjectChange {
    /// The object is up to date.
    Kept(Arc<DynamicObject>),
    /// The object is being deleted, and can be created afterwards.
    Terminating,
    /// The caller must delete the object, so that it can be created again.
    Recreate,
    /// Somebody must act, for this reason.
    Refused(String),
    /// Another client keeps changing the object. The next revert is allowed after this delay.
    Backoff(Duration),
    /// A write was sent.
    Sent(Box<CompletedWrite>),
}

/// A write and its answer.
pub(crate) struct CompletedWrite {
    pub need: Need,
    /// The object before the write; `None` for a create.
    pub before: Option<Arc<DynamicObject>>,
    pub answer: Result<DynamicObject, Refusal>,
}

/// Writes single objects, and backs off if somebody else keeps changing one.
pub(crate) struct ObjectWriter {
    writer: Writer,
    applier: Applier,
    pub memory: Arc<Memory>,
}

impl ObjectWriter {
    pub(crate) fn new(writer: Writer, memory: Arc<Memory>) -> Self {
        Self {
            applier: Applier::new(writer.clone()),
            writer,
            memory,
        }
    }

    /// Reads an object from the server.
    pub(crate) async fn read(
        &self,
        ObjectAddress { kind, id, .. }: ObjectAddress<'_>,
    ) -> Result<LiveObjectState, ApiError> {
        let found = self
            .writer
            .get_dyn(kind, id.namespace.as_deref(), &id.name)
            .await?;
        Ok(found.map_or(LiveObjectState::Absent, |found| {
            LiveObjectState::Read(Arc::new(found))
        }))
    }

    /// Takes the next step. A cached object that needs nothing costs no request.
    ///
    /// # Errors
    /// The object can't be read. A failed write is a part of [`ObjectChange::Sent`].
    pub(crate) async fn apply(
        &self,
        target: ObjectAddress<'_>,
        desired: &dyn DesiredObject,
        mut live: LiveObjectState,
    ) -> Result<ObjectChange, ApiError> {
        let need_of = |live: &LiveObjectState| desired.need(live.object().map(Arc::as_ref));
        let mut need = need_of(&live);
        let acts = matches!(need, Need::Change { .. } | Need::Again | Need::Refused(_));
        if acts && desired.is_merged() && matches!(live, LiveObjectState::Cached(_)) {
            live = self.read(target).await?;
            need = need_of(&live);
        }
        let before = live.object().cloned();
        let reverts = match (&need, &before) {
            (Need::Refused(why), _) => return Ok(ObjectChange::Refused(why.clone())),
            (Need::Wait, _) => return Ok(ObjectChange::Terminating),
            (_, None) | (Need::Create, _) => desired.was_deleted(),
            (Need::Nothing, Some(live)) => return Ok(ObjectChange::Kept(Arc::clone(live))),
            (Need::Delete, _) => return Ok(ObjectChange::Recreate),
            (Need::Again, _) => false,
            (Need::Change { put_back }, _) => *put_back,
        };
        if reverts
            && let Some((left, _)) = self.memory.revert_backoff(target.id, clock::monotonic())
        {
            return Ok(ObjectChange::Backoff(left));
        }
        let request = match desired.request(before.as_deref()) {
            Ok(request) => request,
            Err(why) => return Ok(ObjectChange::Refused(why)),
        };
        let answer = self
            .send(target, desired, &request, before.as_deref())
            .await;
        if let Ok(after) = &answer {
            let reverted = reverts
                && before
                    .as_ref()
                    .is_none_or(|before| has_content_changed(before, after));
            let now = clock::monotonic();
            self.memory.applied(
                target.owner,
                target.id,
                ObjectFingerprint::of(after),
                reverted,
                now,
            );
        }
        Ok(ObjectChange::Sent(Box::new(CompletedWrite {
            need,
            before,
            answer,
        })))
    }

    async fn send(
        &self,
        ObjectAddress { kind, id, .. }: ObjectAddress<'_>,
        desired: &dyn DesiredObject,
        ObjectWriteRequest { object, migration }: &ObjectWriteRequest,
        live: Option<&DynamicObject>,
    ) -> Result<DynamicObject, Refusal> {
        if live.is_none() {
            // An apply would take over an object that somebody else creates at the same moment.
            return Ok(self.writer.create_dyn(kind, object).await?);
        }
        if !desired.is_merged() {
            return Ok(self.writer.replace_dyn(kind, object).await?);
        }
        let application = Application {
            kind,
            id,
            object,
            live,
            migration: migration.as_ref(),
            force: true,
        };
        self.applier.apply(&application).await
    }
}

/// Whether a write has changed more than the status and the field managers.
fn has_content_changed(before: &DynamicObject, after: &DynamicObject) -> bool {
    before.resource_version() != after.resource_version()
        && comparable_content(before) != comparable_content(after)
}

fn comparable_content(object: &DynamicObject) -> Value {
    let mut content = object.data.clone();
    if let Some(fields) = content.as_object_mut() {
        fields.remove("status");
    }
    let metadata = (object.labels(), object.annotations(), object.finalizers());
    json!([content, metadata, object.owner_references()])
}
