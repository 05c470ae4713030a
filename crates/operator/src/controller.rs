//! One reconcile of a Runtime: checks its Secrets, applies its objects, writes its status, and sends events.

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::apps::v1::Deployment;
use kube::ResourceExt;
use kube::core::DynamicObject;
use windlass_api::ObjectKey;
use windlass_api::runtime::{Runtime, RuntimeStatus};
use windlass_cluster::events::{Severity, reference_to};
use windlass_cluster::worker::{self, Next};
use windlass_cluster::{ApiError, Events, NewEvent, Writer, clock};
use windlass_component::controller::references::Kind as Referenced;
use windlass_component::owned::{Obstacle, OwnedObjects};
use windlass_member::manifest::{Manifest, ManifestId};
use windlass_status::transitions::Transition;

use crate::evaluate::{Failure, Pass, View, deployment, evaluate};
use crate::events;
use crate::metrics::Metrics;
use crate::objects::{Deadline, Kind};
use crate::owned::{Owner, RuntimeObject, desired_objects};
use crate::world::OperatorCaches;

/// Field manager of every write, and name of the lease.
pub(crate) const FIELD_MANAGER: &str = "windlass-operator";

/// Reconciles Runtimes. Clones share their state.
#[derive(Clone)]
pub(crate) struct Controller {
    pub(crate) world: OperatorCaches,
    writer: Writer,
    objects: Arc<OwnedObjects>,
    events: Events,
    metrics: Metrics,
    deadline: Deadline,
}

impl Controller {
    pub(crate) fn new(
        world: OperatorCaches,
        writer: Writer,
        events: Events,
        metrics: Metrics,
        deadline: Deadline,
    ) -> Self {
        Self {
            objects: Arc::new(OwnedObjects::new(world.owned.clone(), writer.clone())),
            world,
            writer,
            events,
            metrics,
            deadline,
        }
    }

    /// Reconciles Runtimes until the queue is closed.
    pub(crate) async fn run_worker(self) {
        let span_of = |key: &ObjectKey| tracing::error_span!("work", runtime = %key);
        let on_done = |took, has_failed| self.metrics.record_reconcile(took, has_failed);
        let queue = self.world.queue.clone();
        worker::work(queue, span_of, on_done, |key| self.reconcile(key)).await;
    }

    async fn reconcile(&self, key: ObjectKey) -> Result<Next, ApiError> {
        let Some(runtime) = self.world.runtime(&key) else {
            for id in Kind::ALL.map(|kind| id_of(kind, &key)) {
                self.objects.forget(&id);
            }
            self.world.secrets.claim(&key, &[]);
            return Ok(Next::Event);
        };
        if runtime.metadata.deletion_timestamp.is_some() {
            return Ok(Next::Event);
        }
        let (pass, next) = self.apply_objects(&runtime).await?;
        let deployment = self.owned_deployment(&runtime);
        let view = View {
            runtime: &runtime,
            pass: &pass,
            deployment: deployment.as_ref(),
            has_service: self.has_service(&runtime),
        };
        if let Some(status) = evaluate(&view, clock::now()) {
            self.write_status_and_events(&runtime, status).await?;
        }
        if let Pass::CheckFailed(why) | Pass::ApplyFailed(_, why) = &pass {
            self.metrics.record_failure();
            tracing::warn!(why, "reconciling the Runtime failed; will retry");
            self.report_failure(&runtime, why);
        }
        Ok(next)
    }

    /// Applies the objects of a Runtime, if its Secrets exist.
    async fn apply_objects(&self, runtime: &Runtime) -> Result<(Pass, Next), ApiError> {
        let backoff = Next::Backoff(None);
        let (key, secrets) = (ObjectKey::of(runtime), &self.world.secrets);
        let is_healthy = secrets.is_healthy(Referenced::Secret);
        let names = runtime.spec.secrets();
        match secrets.missing(&key, Referenced::Secret, &names).await {
            Err(error) => return Ok((Pass::CheckFailed(error.to_string()), backoff)),
            Ok(names) if !names.is_empty() => {
                let next = if is_healthy { Next::Event } else { backoff };
                return Ok((Pass::Missing(names), next));
            }
            Ok(_) => {}
        }
        let deployment = self.world.owned_object(Kind::Deployment, &key);

        let owner = Owner {
            name: &key.name,
            uid: runtime.metadata.uid.as_deref().unwrap_or_default(),
        };
        let objects: Vec<_> = desired_objects(runtime, self.deadline, deployment.as_ref())
            .into_iter()
            .map(|owned| RuntimeObject {
                kind: owned.kind,
                manifest: Manifest::of_snapshot(owned.manifest),
                owner,
            })
            .collect();
        let Err(incomplete) = self.objects.apply(&objects).await else {
            return Ok((Pass::Applied, Next::Event));
        };
        let next = incomplete.retry.map_or(backoff, Next::After);
        Ok((
            outcome_of_obstacle(&incomplete.object, incomplete.obstacle)?,
            next,
        ))
    }

    /// The Runtime's object of a kind. `None` if it has another owner.
    fn owned_object(&self, runtime: &Runtime, kind: Kind) -> Option<DynamicObject> {
        let found = self.world.owned_object(kind, &ObjectKey::of(runtime))?;
        let uid = runtime.metadata.uid.as_deref();
        let mut owners = found.owner_references().iter();
        let is_own =
            owners.any(|owner| owner.controller == Some(true) && Some(owner.uid.as_str()) == uid);
        is_own.then_some(found)
    }

    /// Whether the Runtime has a Service that is not terminating.
    fn has_service(&self, runtime: &Runtime) -> bool {
        self.owned_object(runtime, Kind::Service)
            .is_some_and(|service| service.metadata.deletion_timestamp.is_none())
    }

    fn owned_deployment(&self, runtime: &Runtime) -> Option<Deployment> {
        let found = self.owned_object(runtime, Kind::Deployment)?;
        match deployment::decode_deployment(found) {
            Ok(deployment) => Some(deployment),
            Err(error) => {
                tracing::error!(%error, "the Deployment can't be read");
                None
            }
        }
    }

    /// Writes the status if it has changed, and then sends the events.
    async fn write_status_and_events(
        &self,
        runtime: &Runtime,
        status: RuntimeStatus,
    ) -> Result<(), ApiError> {
        if runtime.status.as_ref() == Some(&status) {
            return Ok(());
        }
        let mut changed = runtime.clone();
        let transitions = events::transitions(runtime.status.as_ref(), &status);
        changed.status = Some(status);
        match self.world.write_status(&self.writer, &changed).await {
            Ok(()) => {}
            Err(ApiError::NotFound(_)) => return Ok(()),
            Err(error @ ApiError::Conflict(_)) => return Err(error),
            Err(error) => {
                self.report_failure(runtime, &format!("its status can't be written: {error}"));
                return Err(error);
            }
        }
        for one in transitions {
            self.send_event(runtime, one);
        }
        Ok(())
    }

    /// Reports a failed reconcile. A former leader reports nothing, because the new leader continues the work.
    fn report_failure(&self, runtime: &Runtime, why: &str) {
        if self.writer.gate().is_open() {
            self.send_event(runtime, events::failure(why));
        }
    }

    fn send_event(&self, runtime: &Runtime, transition: Transition) {
        self.events.send(NewEvent {
            regarding: reference_to(runtime),
            related: None,
            severity: if transition.is_warning {
                Severity::Warning
            } else {
                Severity::Normal
            },
            reason: transition.reason,
            action: transition.action,
            note: transition.note,
            about: transition.index,
            annotations: BTreeMap::new(),
        });
    }
}

/// How the status reports an obstacle.
///
/// # Errors
/// The object has changed since it was read, so the next reconcile decides.
fn outcome_of_obstacle(id: &ManifestId, obstacle: Obstacle) -> Result<Pass, ApiError> {
    Ok(match obstacle {
        Obstacle::Terminating => Pass::Waiting(id.to_string()),
        Obstacle::Backoff(_) => Pass::Quarrelled(id.to_string()),
        Obstacle::Refused(why) => Pass::ApplyFailed(Failure::Standing, why),
        Obstacle::Mutated { path, .. } => {
            let why = format!(
                "the cluster changes {path} of {id} after the operator applies it (an admission webhook or policy?). \
                 Exempt the object there, or change the Runtime to what is allowed"
            );
            Pass::ApplyFailed(Failure::Standing, why)
        }
        Obstacle::Failed(error) => {
            let failure = match error {
                ApiError::Conflict(_) | ApiError::AlreadyExists(_) => return Err(error),
                ApiError::Rejected(_) => Failure::Standing,
                _ => Failure::Passing,
            };
            Pass::ApplyFailed(failure, format!("{id} can't be applied: {error}"))
        }
    })
}

/// The identifier of a Runtime's object.
fn id_of(kind: Kind, runtime: &ObjectKey) -> ManifestId {
    ManifestId {
        group: kind.resource().group,
        kind: kind.as_str().to_owned(),
        namespace: Some(runtime.namespace.clone()),
        name: runtime.name.clone(),
        ..ManifestId::default()
    }
}

#[cfg(test)]
mod tests;
