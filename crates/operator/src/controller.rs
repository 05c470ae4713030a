//! One look at a Runtime: are its Secrets there; apply what is not as it should be; say how it stands; tell the news.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::apps::v1::Deployment;
use kube::ResourceExt;
use kube::core::DynamicObject;
use parking_lot::{Mutex, MutexGuard};
use serde_json::{Value, json};
use windlass_api::ObjectKey;
use windlass_api::conditions::ManifestReason;
use windlass_api::runtime::{Runtime, RuntimeStatus};
use windlass_cluster::events::{Severity, reference_to};
use windlass_cluster::worker::{self, Next};
use windlass_cluster::{ApiError, Events, NewEvent, Writer, clock};
use windlass_component::controller::references::Kind as Referenced;
use windlass_member::applier::{Application, Applier, Refusal};
use windlass_member::manifest::{Manifest, ManifestId, Problem};
use windlass_member::memory::Memory;
use windlass_member::object::{annotation, state_of};
use windlass_member::ownership;
use windlass_status::transitions::Transition;

use crate::evaluate::{Failure, Pass, View, evaluate};
use crate::events;
use crate::metrics::Metrics;
use crate::objects::{APPLIED, Deadline, Kind, Owned, objects_with};
use crate::owned::{Decision, Owner, astray, decide, variables};
use crate::world::{World, resource};

/// Field manager of every write, and name of the lease.
pub const FIELD_MANAGER: &str = "windlass-operator";
/// What failures are filed under where the cluster alters what is applied.
const ALTERED: &str = "altered";
/// How long such an object is left as it is.
const ALTERED_AGAIN: Duration = Duration::from_secs(10 * 60);
/// Where a Deployment says what runs. Put in place as a whole, a change is one rollout.
const PODS: &str = "/spec/template";

/// See the module. Clones share everything.
#[derive(Clone)]
pub(crate) struct Controller {
    pub(crate) world: World,
    writer: Writer,
    applier: Applier,
    /// Who keeps changing what, and how long that is left alone.
    memory: Arc<Memory>,
    /// Under which names there are objects that the watches do not show: they are looked at, not made again.
    taken: Arc<Mutex<HashSet<ManifestId>>>,
    events: Events,
    metrics: Metrics,
    deadline: Deadline,
}

/// Why an object is not as it should be.
enum Trouble {
    /// Somebody may have to act, or the server is away: it is said, and tried again.
    Said(Failure, String),
    /// What was looked at has changed meanwhile: another look does.
    Again(ApiError),
    /// Somebody else has a hand in it: it is put right after a while, and the rest goes on.
    Theirs(Duration, Pass),
    /// One of before has to go first.
    Goes,
}

impl Trouble {
    fn of(about: &Manifest, error: ApiError) -> Self {
        match error {
            ApiError::Conflict(_) | ApiError::AlreadyExists(_) => Self::Again(error),
            other => {
                let failure = match other {
                    ApiError::Rejected(_) => Failure::Standing,
                    _ => Failure::Passing,
                };
                Self::Said(failure, format!("{} can't be applied: {other}", about.id))
            }
        }
    }
}

impl Controller {
    pub(crate) fn new(
        world: World,
        writer: Writer,
        events: Events,
        metrics: Metrics,
        deadline: Deadline,
    ) -> Self {
        Self {
            applier: Applier::new(writer.clone()),
            memory: Arc::default(),
            taken: Arc::default(),
            world,
            writer,
            events,
            metrics,
            deadline,
        }
    }

    /// Works until the queue is closed.
    pub(crate) async fn work(self) {
        let span_of = |key: &ObjectKey| tracing::error_span!("work", runtime = %key);
        let looked = |took, has_failed| self.metrics.looked(took, has_failed);
        let queue = self.world.queue.clone();
        worker::work(queue, span_of, looked, |key| self.look(key)).await;
    }

    async fn look(&self, key: ObjectKey) -> Result<Next, ApiError> {
        let Some(runtime) = self.world.runtime(&key) else {
            for id in Kind::ALL.map(|kind| id_of(kind, &key)) {
                self.memory.erase(&id);
                self.taken().remove(&id);
            }
            self.world.secrets.claim(&key, &[]);
            return Ok(Next::Event);
        };
        if runtime.metadata.deletion_timestamp.is_some() {
            return Ok(Next::Event);
        }
        let (pass, next) = self.pass(&runtime).await?;
        let deployment = self.own_deployment(&runtime);
        let view = View {
            runtime: &runtime,
            pass: &pass,
            deployment: deployment.as_ref(),
            has_service: self.has_service(&runtime),
        };
        if let Some(status) = evaluate(&view, clock::now()) {
            self.record(&runtime, status).await?;
        }
        if let Pass::CheckFailed(why) | Pass::ApplyFailed(_, why) = &pass {
            self.metrics.failed();
            tracing::warn!(why, "reconciling the Runtime failed; will retry");
            self.tell_failure(&runtime, why);
        }
        Ok(next)
    }

    /// Applies what is not as it should be, in order, up to the first that can't be or has to go first. What
    /// somebody else keeps changing is left for a while, and the rest goes on.
    async fn pass(&self, runtime: &Runtime) -> Result<(Pass, Next), ApiError> {
        let again = Next::Backoff(None);
        let (key, secrets) = (ObjectKey::of(runtime), &self.world.secrets);
        let tells = secrets.tells(Referenced::Secret);
        let names = runtime.spec.secrets();
        match secrets.missing(&key, Referenced::Secret, &names).await {
            Err(error) => return Ok((Pass::CheckFailed(error.to_string()), again)),
            Ok(names) if !names.is_empty() => {
                let next = if tells { Next::Event } else { again };
                return Ok((Pass::Missing(names), next));
            }
            Ok(_) => {}
        }
        let (mut pass, mut rest) = (Pass::Applied, None);
        let deployment = self.world.owned(Kind::Deployment, &ObjectKey::of(runtime));
        let variables = variables(runtime, self.deadline, deployment.as_ref());
        for owned in objects_with(runtime, self.deadline, variables) {
            let id = id_of(owned.kind, &ObjectKey::of(runtime)).to_string();
            match self.ensure(runtime, owned).await {
                Ok(()) => {}
                Err(Trouble::Theirs(left, told)) => {
                    rest = rest.into_iter().chain([left]).min();
                    if pass == Pass::Applied {
                        pass = told;
                    }
                }
                // The watch may not cover it, and tell nothing when it is gone.
                Err(Trouble::Goes) => return Ok((Pass::Waiting(id), again)),
                Err(Trouble::Said(failure, why)) => {
                    return Ok((Pass::ApplyFailed(failure, why), again));
                }
                Err(Trouble::Again(error)) => return Err(error),
            }
        }
        Ok((pass, rest.map_or(Next::Event, Next::After)))
    }

    /// Sees to it that one object is as it should be. What the cache shows to be so costs no request; before
    /// anything that is there is changed, the server is asked.
    async fn ensure(&self, runtime: &Runtime, owned: Owned) -> Result<(), Trouble> {
        let kind = owned.kind;
        let wanted = Manifest::of_snapshot(owned.manifest);
        let owner = Owner {
            name: &wanted.id.name,
            uid: runtime.metadata.uid.as_deref().unwrap_or_default(),
        };
        let cached = self.world.owned(kind, &ObjectKey::of(runtime));
        let changed = match decide(kind, &wanted, cached.as_ref(), owner) {
            Decision::Leave => return Ok(()),
            Decision::Wait => return Err(Trouble::Goes),
            Decision::Create => self.make(kind, &wanted, owner).await?,
            Decision::Apply | Decision::Reclaim | Decision::Refuse(_) => {
                self.change(kind, &wanted, owner).await?
            }
        };
        let Some(changed) = changed else {
            return Ok(());
        };
        tracing::info!(object = %wanted.id, "applied");
        self.world.observe(kind, changed);
        Ok(())
    }

    /// Makes one, or changes the one without our label, which the cache does not show. None where nothing has to be
    /// done.
    async fn make(
        &self,
        kind: Kind,
        wanted: &Manifest,
        owner: Owner<'_>,
    ) -> Result<Option<DynamicObject>, Trouble> {
        let id = wanted.id.any_version();
        let is_taken = self.taken().contains(&id);
        if !is_taken && let Some(made) = self.create(kind, wanted).await? {
            return Ok(Some(made));
        }
        self.taken().insert(id.clone());
        let changed = self.change(kind, wanted, owner).await;
        if matches!(changed, Ok(_) | Err(Trouble::Again(_))) {
            self.taken().remove(&id);
        }
        changed
    }

    fn taken(&self) -> MutexGuard<'_, HashSet<ManifestId>> {
        self.taken.lock()
    }

    /// A create, not an apply: that would take over what somebody makes in this moment. None where there is an
    /// object of that name.
    async fn create(
        &self,
        kind: Kind,
        wanted: &Manifest,
    ) -> Result<Option<DynamicObject>, Trouble> {
        let object = sendable(wanted, None)?;
        match self.writer.create_dyn(&resource(kind), &object).await {
            Ok(made) => Ok(Some(made)),
            Err(ApiError::AlreadyExists(_)) => Ok(None),
            Err(error) => Err(Trouble::of(wanted, error)),
        }
    }

    /// Changes what the server shows under the object's name, if it is this Runtime's. None where nothing has to be
    /// done; what the server showed then goes into no cache, since the watch may not cover it.
    async fn change(
        &self,
        kind: Kind,
        wanted: &Manifest,
        owner: Owner<'_>,
    ) -> Result<Option<DynamicObject>, Trouble> {
        let (resource, id) = (resource(kind), &wanted.id);
        let live = self
            .writer
            .get_dyn(&resource, id.namespace.as_deref(), &id.name);
        let live = live.await.map_err(|error| Trouble::of(wanted, error))?;
        let decision = decide(kind, wanted, live.as_ref(), owner);
        let (Some(live), Decision::Apply | Decision::Reclaim) = (&live, &decision) else {
            return match decision {
                Decision::Refuse(why) => Err(Trouble::Said(Failure::Standing, why)),
                Decision::Create => Err(Trouble::Again(meanwhile())),
                Decision::Wait => Err(Trouble::Goes),
                Decision::Leave | Decision::Apply | Decision::Reclaim => Ok(None),
            };
        };
        self.leave(wanted, live)?;
        let migration = if decision == Decision::Reclaim {
            let pods = wanted.object.pointer(PODS).cloned().unwrap_or_default();
            ownership::force_replace(live, FIELD_MANAGER, PODS, &pods)
        } else {
            ownership::migration(live, FIELD_MANAGER, &BTreeSet::new())
        };
        let what = Application {
            kind: &resource,
            id,
            object: &sendable(wanted, Some(live))?,
            live: Some(live),
            migration: migration.as_ref(),
            force: true,
        };
        match self.applier.apply(&what).await {
            Ok(changed) => self.applied(kind, wanted, live, changed),
            Err(Refusal::Answer(error)) => Err(Trouble::of(wanted, error)),
            Err(Refusal::Raced) => Err(Trouble::Again(meanwhile())),
        }
    }

    /// Whether an object that is not as it should be is left so for now.
    fn leave(&self, wanted: &Manifest, live: &DynamicObject) -> Result<(), Trouble> {
        let (id, now) = (&wanted.id, clock::monotonic());
        if self.memory.is_clean(id, &state_of(live))
            && let Some((problem, left)) = self.memory.held(ALTERED, id, wanted.digest, now)
        {
            let told = Pass::ApplyFailed(Failure::Standing, problem.message);
            return Err(Trouble::Theirs(left, told));
        }
        match self.memory.revert_backoff(id, now) {
            Some((left, _)) if is_as_asked(wanted, live) => {
                Err(Trouble::Theirs(left, Pass::Quarrelled(id.to_string())))
            }
            _ => Ok(()),
        }
    }

    /// Takes note of the server's answer to an apply. What is altered on its way would be so each time.
    fn applied(
        &self,
        kind: Kind,
        wanted: &Manifest,
        live: &DynamicObject,
        changed: DynamicObject,
    ) -> Result<Option<DynamicObject>, Trouble> {
        let (id, now) = (&wanted.id, clock::monotonic());
        let put_back = is_as_asked(wanted, live) && content(live) != content(&changed);
        self.memory
            .applied(ALTERED, id, state_of(&changed), put_back, now);
        let Some(path) = astray(kind, wanted, &changed) else {
            return Ok(Some(changed));
        };
        self.world.observe(kind, changed);
        let problem = Problem {
            reason: ManifestReason::ManifestApplyFailed,
            message: format!(
                "the cluster changes {path} of {id} after the operator applies it (an admission webhook or policy?). \
                 Exempt the object there, or change the Runtime to what is allowed"
            ),
        };
        let left = self.memory.failed(
            ALTERED,
            id,
            wanted.digest,
            &problem,
            Some(ALTERED_AGAIN),
            now,
        );
        let told = Pass::ApplyFailed(Failure::Standing, problem.message);
        Err(Trouble::Theirs(left, told))
    }

    /// The object of a kind that is this Runtime's own; none while it is another's.
    fn own(&self, runtime: &Runtime, kind: Kind) -> Option<DynamicObject> {
        let found = self.world.owned(kind, &ObjectKey::of(runtime))?;
        let uid = runtime.metadata.uid.as_deref();
        let mut owners = found.owner_references().iter();
        let is_own =
            owners.any(|owner| owner.controller == Some(true) && Some(owner.uid.as_str()) == uid);
        is_own.then_some(found)
    }

    /// Whether a Service of this Runtime's is there to stay.
    fn has_service(&self, runtime: &Runtime) -> bool {
        self.own(runtime, Kind::Service)
            .is_some_and(|service| service.metadata.deletion_timestamp.is_none())
    }

    fn own_deployment(&self, runtime: &Runtime) -> Option<Deployment> {
        let found = self.own(runtime, Kind::Deployment)?;
        let json = serde_json::to_value(found).unwrap_or_default();
        match serde_json::from_value(json) {
            Ok(deployment) => Some(deployment),
            Err(error) => {
                tracing::error!(%error, "the Deployment can't be read");
                None
            }
        }
    }

    /// Writes the status if it says something else, and then tells what is new.
    async fn record(&self, runtime: &Runtime, status: RuntimeStatus) -> Result<(), ApiError> {
        if runtime.status.as_ref() == Some(&status) {
            return Ok(());
        }
        let mut changed = runtime.clone();
        let news = events::transitions(runtime.status.as_ref(), &status);
        changed.status = Some(status);
        match self.world.write_status(&self.writer, &changed).await {
            Ok(()) => {}
            Err(ApiError::NotFound(_)) => return Ok(()),
            Err(error @ ApiError::Conflict(_)) => return Err(error),
            Err(error) => {
                self.tell_failure(runtime, &format!("its status can't be written: {error}"));
                return Err(error);
            }
        }
        for one in news {
            self.tell(runtime, one);
        }
        Ok(())
    }

    /// Who may not write any more tells of no failure: another process goes on.
    fn tell_failure(&self, runtime: &Runtime, why: &str) {
        if self.writer.gate().is_open() {
            self.tell(runtime, events::failure(why));
        }
    }

    fn tell(&self, runtime: &Runtime, news: Transition) {
        self.events.send(NewEvent {
            regarding: reference_to(runtime),
            related: None,
            severity: if news.is_warning {
                Severity::Warning
            } else {
                Severity::Normal
            },
            reason: news.reason,
            action: news.action,
            note: news.note,
            about: news.index,
            annotations: BTreeMap::new(),
        });
    }
}

/// What the object of a kind of a Runtime is remembered under.
fn id_of(kind: Kind, runtime: &ObjectKey) -> ManifestId {
    ManifestId {
        group: resource(kind).group,
        kind: kind.as_str().to_owned(),
        namespace: Some(runtime.namespace.clone()),
        name: runtime.name.clone(),
        ..ManifestId::default()
    }
}

/// Whether an object was last applied with what is asked of it now: what differs then is somebody else's doing.
fn is_as_asked(wanted: &Manifest, live: &DynamicObject) -> bool {
    let asked = wanted
        .object
        .pointer("/metadata/annotations")
        .and_then(|all| all.get(APPLIED))
        .and_then(Value::as_str);
    asked.is_some() && annotation(live, APPLIED) == asked
}

/// What somebody can change in an object.
fn content(object: &DynamicObject) -> Value {
    let mut content = object.data.clone();
    if let Some(fields) = content.as_object_mut() {
        fields.remove("status");
    }
    let metadata = (object.labels(), object.annotations());
    json!([content, metadata, object.owner_references()])
}

/// The object as it is sent: meant for the very one that was looked at.
fn sendable(wanted: &Manifest, live: Option<&DynamicObject>) -> Result<DynamicObject, Trouble> {
    let mut object = wanted.object.clone();
    if let Some(uid) = live.and_then(ResourceExt::uid) {
        object["metadata"]["uid"] = Value::from(uid);
    }
    serde_json::from_value(object).map_err(|error| {
        Trouble::Said(
            Failure::Standing,
            format!("{} can't be created: {error}", wanted.id),
        )
    })
}

fn meanwhile() -> ApiError {
    ApiError::Conflict("it was changed in the meantime".to_owned())
}

#[cfg(test)]
#[path = "controller_test.rs"]
mod tests;
