//! Removes placed objects: created objects are deleted, adopted ones released
//! (docs/design.md#created-and-adopted-objects). Dependent objects are removed first: custom resources before the
//! controllers that remove their finalizers, and everything before the Namespace or CustomResourceDefinition that
//! contains it.

use std::time::Duration;

use futures::FutureExt;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt;
use kube::core::{ApiResource, DynamicObject};
use windlass_api::conditions::ManifestReason;
use windlass_api::labels;
pub use windlass_api::work::RemovalMode;
use windlass_api::work::{AppliedResourceMeta, AppliedWork, Origin};
use windlass_cluster::{ApiError, Propagation, clock};
use windlass_render::manifest::{ManifestId, Problem, is_own};
use windlass_render::revision::Record;
use windlass_status::digest::Digest;

use crate::decision::{
    self, Action, Content, DesiredState, Found, Inside, Ownership, Refusal, decide,
};
use crate::inventory::id_of;
use crate::member::{Member, gvk_of};
use crate::object::{OWNER_KIND, finalizers, is_going, is_ours, release};
use crate::watches::is_container;
use crate::waves::{LAST, wave};

/// How long to wait before the next look if no change is reported.
const WAIT: Duration = Duration::from_secs(2);

/// The state of a removal.
#[derive(Debug)]
pub enum Removal {
    /// No placed object is left.
    Done,
    /// The objects belong to another placement of the same name, so they stay.
    OtherPlacement,
    /// Something must still happen.
    Waiting {
        /// What the removal waits for, sorted.
        for_what: Vec<String>,
        /// When to look again even if nothing changes.
        retry: Option<Duration>,
    },
    /// The cluster did not answer.
    Failed(ApiError),
}

/// Whether a removal that waits makes progress.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Progress {
    /// The requests were sent, and nothing blocks them.
    #[default]
    Routine,
    /// Something blocks it that somebody may have to check.
    Blocked,
}

/// The state of a removal after a step.
#[derive(Debug)]
pub struct RemovalStep {
    /// What is done, or what it waits for.
    pub removal: Removal,
    /// Whether it makes progress while it waits.
    pub progress: Progress,
}

impl From<Removal> for RemovalStep {
    fn from(removal: Removal) -> Self {
        let progress = Progress::Routine;
        Self { removal, progress }
    }
}

/// What happens to objects that are no longer desired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// Created objects are deleted. Objects that were adopted, or that others own, too, are released.
    Removed,
    /// The same, but an object that others own, too, stays in the inventory until they release it, because somebody
    /// must know about it.
    Pruned,
    /// They stay, without an owner.
    Released,
    /// The same, but their placement can recognize the objects that it created.
    Left,
}

impl Fate {
    const fn keeps(self) -> bool {
        matches!(self, Self::Released | Self::Left)
    }
}

/// The progress of removing some objects.
#[derive(Default)]
pub(crate) struct Removed {
    /// Objects that were deleted or released.
    pub gone: Vec<ManifestId>,
    /// What the removal waits for, sorted.
    pub waits: Vec<String>,
    /// Whether all of that makes progress.
    pub progress: Progress,
    /// The parts of it that are stuck.
    pub stuck: Vec<(ManifestId, String)>,
    /// When to look again even if nothing changes.
    pub retry: Option<Duration>,
    /// Objects that stay without an owner, with their UIDs.
    pub kept: Vec<(ManifestId, String)>,
    /// How many of those had marks of the hub.
    pub released: usize,
}

/// The state of one object.
enum ObjectState {
    Gone,
    /// It stays without an owner. `changed`: it was released just now.
    Kept {
        uid: String,
        changed: bool,
    },
    /// It is being deleted. The text lists the finalizers that block it.
    Deleting(String),
    Waits(String, Duration, Progress),
}

impl Removed {
    fn wait(&mut self, what: String, retry: Duration, progress: Progress) {
        self.waits.push(what);
        if progress == Progress::Blocked {
            self.progress = progress;
        }
        self.retry = self.retry.into_iter().chain([retry]).min();
    }
}

impl Member {
    /// Removes or releases the objects of some entries. `about` is the digest under which failures are stored.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub(crate) async fn remove_entries(
        &self,
        entries: &[AppliedResourceMeta],
        work: &AppliedWork,
        fate: Fate,
        about: Digest,
    ) -> Result<Removed, ApiError> {
        let mut removed = Removed::default();
        let mut waves: Vec<u16> = entries.iter().map(|entry| wave(&id_of(entry))).collect();
        waves.sort_unstable();
        waves.dedup();
        for number in waves.into_iter().rev() {
            // An object that contains others waits until they are deleted.
            let may_go =
                |id: &ManifestId| fate.keeps() || removed.waits.is_empty() || !is_container(id);
            let batch: Vec<&AppliedResourceMeta> = entries
                .iter()
                .filter(|entry| wave(&id_of(entry)) == number && may_go(&id_of(entry)))
                .collect();
            let requests = batch
                .iter()
                .map(|entry| self.remove_entry(entry, work, fate, about).boxed());
            let answers = self.all(requests.collect()).await;
            for (entry, state) in batch.into_iter().zip(answers) {
                self.note_removed(&mut removed, work, id_of(entry), state, about)?;
            }
            // The controllers that remove the finalizers of custom resources must still exist.
            if number == LAST && !removed.waits.is_empty() && !fate.keeps() {
                break;
            }
        }
        removed.waits.sort();
        removed.stuck.sort();
        Ok(removed)
    }

    fn note_removed(
        &self,
        removed: &mut Removed,
        work: &AppliedWork,
        id: ManifestId,
        state: Result<ObjectState, ApiError>,
        about: Digest,
    ) -> Result<(), ApiError> {
        match state {
            Ok(ObjectState::Gone) => {
                self.memory.erase(&id);
                removed.gone.push(id);
            }
            Ok(ObjectState::Kept { uid, changed }) => {
                self.memory.erase(&id);
                removed.released += usize::from(changed);
                removed.kept.push((id.clone(), uid));
                removed.gone.push(id);
            }
            Ok(ObjectState::Deleting(finalizers)) => {
                if self.memory.is_stuck(&id, false, clock::monotonic()) {
                    let why = format!("{id} is still being deleted{finalizers}");
                    removed.stuck.push((id.clone(), why));
                }
                let progress = match finalizers.is_empty() {
                    true => Progress::Routine,
                    false => Progress::Blocked,
                };
                removed.wait(format!("{id} to be gone{finalizers}"), WAIT, progress);
            }
            Ok(ObjectState::Waits(what, wait, progress)) => {
                if self.memory.is_stuck(&id, false, clock::monotonic()) {
                    removed.stuck.push((id, what.clone()));
                }
                removed.wait(what, wait, progress);
            }
            Err(error) if error.is_outage() => return Err(error),
            Err(error) => {
                let problem = Problem {
                    reason: ManifestReason::Failed,
                    message: format!("{id} can't be deleted: {}", error.message()),
                };
                let wait = self.memory.failed(
                    name_of(work),
                    &id,
                    about,
                    &problem,
                    None,
                    clock::monotonic(),
                );
                self.memory.is_stuck(&id, true, clock::monotonic());
                removed.stuck.push((id, problem.message.clone()));
                removed.wait(problem.message, wait, Progress::Blocked);
            }
        }
        Ok(())
    }

    async fn remove_entry(
        &self,
        entry: &AppliedResourceMeta,
        work: &AppliedWork,
        fate: Fate,
        about: Digest,
    ) -> Result<ObjectState, ApiError> {
        let id = id_of(entry);
        let held = self
            .memory
            .held(name_of(work), &id, about, clock::monotonic());
        if let Some((problem, left)) = held {
            return Ok(ObjectState::Waits(problem.message, left, Progress::Blocked));
        }
        let Some(kind) = self.kind_of(entry, &id).await? else {
            return Ok(ObjectState::Gone);
        };
        let Some(live) = self
            .writer
            .get_dyn(&kind, id.namespace.as_deref(), &id.name)
            .await?
        else {
            return Ok(ObjectState::Gone);
        };
        let (action, held) = self.removal_of(entry, &live, work, fate).await?;
        match action {
            Action::Release => {
                let creator = creator(&id, entry, work, fate);
                self.release(&kind, live, uid_of(work), creator).await
            }
            Action::Refuse(Refusal::Shared) => {
                let other = other_owner(&live, uid_of(work));
                let whose = other.map(|other| format!("{} {}", other.kind, other.name));
                let why = format!("it is also owned by {}", whose.unwrap_or_default());
                Err(ApiError::Rejected(why))
            }
            Action::Refuse(_) => {
                let problem = Problem {
                    reason: ManifestReason::Failed,
                    message: held,
                };
                let now = clock::monotonic();
                let name = name_of(work);
                let wait = self.memory.failed(name, &id, about, &problem, None, now);
                Ok(ObjectState::Waits(problem.message, wait, Progress::Blocked))
            }
            Action::Wait => Ok(ObjectState::Deleting(finalizers(&live))),
            Action::Delete => self.delete(&kind, &id, &live).await,
            _ => Ok(ObjectState::Gone),
        }
    }

    /// Decides about an object that is no longer desired. The text names objects of others that it contains.
    async fn removal_of(
        &self,
        entry: &AppliedResourceMeta,
        live: &DynamicObject,
        work: &AppliedWork,
        fate: Fate,
    ) -> Result<(Action, String), ApiError> {
        let (id, work_uid) = (id_of(entry), uid_of(work));
        let is_work = |name: &str, uid: &str| self.is_work(name, uid);
        let is_ours = is_ours(live, work_uid, entry.uid.as_deref(), is_work);
        let other = other_owner(live, work_uid);
        let found = Found::Object {
            ownership: match (is_ours, other) {
                (false, _) => Ownership::Unowned,
                (true, None) => Ownership::Ours,
                (true, Some(_)) => Ownership::Shared,
            },
            is_going: is_going(live),
        };
        let removal = removal(&id, entry, fate, other);
        let action = |inside| {
            decide(found, DesiredState::Absent(removal, inside), || {
                Content::Equal
            })
        };
        Ok(match action(Inside::Unknown) {
            Action::Inspect => match self.held_by_contents(&id, live, work_uid).await? {
                Some(held) => (action(Inside::Others), held),
                None => (action(Inside::Nothing), String::new()),
            },
            action => (action, String::new()),
        })
    }

    async fn delete(
        &self,
        kind: &ApiResource,
        id: &ManifestId,
        live: &DynamicObject,
    ) -> Result<ObjectState, ApiError> {
        let (namespace, uid) = (id.namespace.as_deref(), live.metadata.uid.as_deref());
        self.writer
            .delete_dyn(kind, namespace, &id.name, uid, Propagation::Background)
            .await?;
        // An object without finalizers or content is deleted when the server answers.
        let lingers = !live.finalizers().is_empty() || is_container(id) || id.kind == "Pod";
        if lingers
            && self
                .writer
                .get_dyn(kind, namespace, &id.name)
                .await?
                .is_some()
        {
            return Ok(ObjectState::Deleting(finalizers(live)));
        }
        Ok(ObjectState::Gone)
    }

    async fn release(
        &self,
        kind: &ApiResource,
        mut live: DynamicObject,
        work_uid: &str,
        creator: Option<String>,
    ) -> Result<ObjectState, ApiError> {
        let before = live.clone();
        release(&mut live, work_uid);
        if let Some(uid) = creator {
            live.annotations_mut()
                .insert(labels::CREATED_BY.to_owned(), uid);
        }
        let uid = live.uid().unwrap_or_default();
        if live == before {
            // It was released before, but that was not recorded.
            let changed = false;
            return Ok(ObjectState::Kept { uid, changed });
        }
        match self.writer.replace_dyn(kind, &live).await {
            Ok(_) => Ok(ObjectState::Kept { uid, changed: true }),
            Err(ApiError::NotFound(_)) => Ok(ObjectState::Gone),
            // Somebody else has changed the object. The next step reads it again.
            Err(ApiError::Conflict(_)) => Ok(ObjectState::Waits(
                format!("{} {} to be released", kind.kind, live.name_any()),
                Duration::from_millis(200),
                Progress::Routine,
            )),
            Err(error) => Err(error),
        }
    }

    /// The API resource of an entry's kind. An earlier answer of the server is enough, and safer than a new request:
    /// if the server of a kind is down for a while, the kind still exists.
    pub(crate) async fn kind_of(
        &self,
        entry: &AppliedResourceMeta,
        id: &ManifestId,
    ) -> Result<Option<ApiResource>, ApiError> {
        match entry
            .resource
            .as_deref()
            .filter(|plural| !plural.is_empty())
        {
            Some(plural) => Ok(Some(ApiResource::from_gvk_with_plural(&gvk_of(id), plural))),
            None => Ok(self
                .discovery
                .kind(&gvk_of(id))
                .await?
                .map(|known| known.resource)),
        }
    }
}

fn name_of(work: &AppliedWork) -> &str {
    work.metadata.name.as_deref().unwrap_or_default()
}

fn uid_of(work: &AppliedWork) -> &str {
    work.metadata.uid.as_deref().unwrap_or_default()
}

/// An owner of an object besides the AppliedWork.
fn other_owner<'a>(live: &'a DynamicObject, work_uid: &str) -> Option<&'a OwnerReference> {
    let mut owners = live.metadata.owner_references.iter().flatten();
    owners.find(|owner| owner.uid != work_uid)
}

/// Decides how an object is removed. It stays if it existed before it was placed, or if the fate of its placement keeps
/// it. If something other than a placement also owns an object that is no longer desired, a user must decide.
fn removal(
    id: &ManifestId,
    entry: &AppliedResourceMeta,
    fate: Fate,
    other: Option<&OwnerReference>,
) -> decision::Removal {
    // Earlier versions placed the hub's own objects. They are released, because they would be deleted with their owner.
    if is_own(id) || fate.keeps() || entry.origin == Some(Origin::Adopted) {
        decision::Removal::Release
    } else if fate == Fate::Pruned && other.is_some_and(|other| other.kind != OWNER_KIND) {
        decision::Removal::DeleteUnshared
    } else {
        decision::Removal::Delete
    }
}

/// The placement that a released object names as its creator. That placement may take the object over later.
fn creator(
    id: &ManifestId,
    entry: &AppliedResourceMeta,
    work: &AppliedWork,
    fate: Fate,
) -> Option<String> {
    let record = Record::of(work);
    let is_created = entry.origin != Some(Origin::Adopted) && !record.is_taking;
    let creator = record.revision.map(|revision| revision.placement_uid);
    creator.filter(|_| fate == Fate::Left && is_created && !is_own(id))
}
