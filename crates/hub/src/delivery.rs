//! Delivery in push mode: applies the desired content of each binding on its cluster, and reports the result in the
//! binding's status. This is the only writer of a binding's status, and the only one that removes its `work-cleanup`
//! finalizer.
//!
//! A binding is reconciled when its spec or its replica counts change, when its cluster is added or removed, and when
//! an object that was placed there changes. Each reconcile is level-triggered: the member engine does what is missing,
//! and nothing if nothing is.

mod agent;
pub(crate) mod clock;
mod data;
mod demand;
mod dependents;
mod health_rules;
pub mod kept;
mod migrate;
mod pull;
mod remove;
mod retain;
mod running;
mod send;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use windlass_api::placement::ReportBackStrategy;
use windlass_api::scoped::Binding;
use windlass_api::{ObjectKey, finalizers, labels, names};
use windlass_cluster::clock::precise_now;
use windlass_cluster::{ApiError, Discovery, Writer};
use windlass_member::{Desired, Outcome};
use windlass_plan::binding_status::clock::About;
use windlass_plan::binding_status::refused::UNCHANGED;
use windlass_plan::binding_status::report::{Report, desired_digest, ignored};
use windlass_plan::cluster::is_push;
use windlass_plan::content::Content;
use windlass_plan::loaded::LoadedAssignment;
use windlass_plan::overrides::permission;
use windlass_plan::overrides::permission::Effect;
use windlass_plan::owner::placement_of;
use windlass_plan::placement::protection::is_protected;
use windlass_plan::render::Refusal;
use windlass_plan::report_back;
use windlass_plan::report_back::ReportBackMode;
use windlass_plan::shares;
use windlass_plan::works::meta::parent_of as owner_of;
use windlass_plan::works::names as works;
use windlass_render::Confinement;
use windlass_render::cause::Diagnoses;
use windlass_render::data::DEFAULT_RETENTION;
use windlass_render::manifest::Manifest;
use windlass_render::parent::{Parent, Rival};
use windlass_status::digest::Digest;

use self::agent::Sending;
use self::demand::{Occasion, Watched};
use self::dependents::Waiting;
use self::health_rules::Chosen;
use crate::caches::BY_CLUSTER;
use crate::contents::Contents;
use crate::lanes::Lanes;
use crate::members::Members;
use crate::mirror;
use crate::mirror::ReportBack;
use crate::observe::log_binding;
use crate::pull::deliver::Pull;
use crate::worker::{Next, work};
use crate::world::World;

/// Delivers bindings. Clones share their state.
#[derive(Clone)]
pub struct Delivery {
    world: World,
    contents: Contents,
    members: Members,
    writer: Writer,
    report_back: ReportBack,
    lanes: Lanes,
    confinement: Confinement,
    pull: Pull,
    watched: Watched,
    waiting: Waiting,
    discovery: Discovery,
    /// How long a cluster retains data, unless a person has deleted it on purpose.
    retention: Duration,
}

impl Delivery {
    /// Creates the controller without starting it.
    #[must_use]
    pub fn new(
        world: World,
        contents: Contents,
        members: Members,
        writer: Writer,
        report_back: ReportBack,
        confinement: Confinement,
    ) -> Self {
        let queue = world.queues.bindings.clone();
        Self {
            pull: Pull::new(world.pull.clone(), writer.clone()),
            discovery: Discovery::new(writer.client().clone()),
            world,
            contents,
            members,
            writer,
            report_back,
            lanes: Lanes::new(move |key| queue.add(key)),
            confinement,
            watched: Watched::default(),
            waiting: Waiting::default(),
            retention: DEFAULT_RETENTION,
        }
    }

    /// Sets how long data stays, and shares the hub's knowledge of its own kinds.
    pub(crate) fn retaining(self, retention: Duration, discovery: Discovery) -> Self {
        Self {
            discovery,
            retention,
            ..self
        }
    }

    /// Reconciles bindings until the queue is closed. Many workers run this at once, so they share `self`.
    pub async fn work(self: Arc<Self>) {
        let queue = self.world.queues.bindings.clone();
        let this = &self;
        work(
            queue,
            "binding",
            |key| async move { this.process(&key).await },
        )
        .await;
    }

    async fn process(self: &Arc<Self>, key: &ObjectKey) -> Result<Next, ApiError> {
        let Some(cluster) = self.world.bindings.index_value(key, BY_CLUSTER) else {
            return Ok(self.forget(key));
        };
        let Some(_place) = self.lanes.enter(&cluster, key) else {
            return Ok(Next::Event);
        };
        // Unpack the cached binding only after it has a place in its cluster's lane.
        let Some(binding) = self.world.bindings.get(key) else {
            return Ok(self.forget(key));
        };
        log_binding(&binding);
        let traces = &self.world.observer.traces;
        let step = traces.step(&parent(&binding), "deliver", precise_now());
        let step = step.on(&binding.spec.target_cluster);
        // The future is large, and many calls end before it is needed.
        step.finish(Box::pin(self.reconcile(key, binding)).await)
    }

    /// Cleans up after a deleted binding.
    fn forget(&self, key: &ObjectKey) -> Next {
        self.members.note_held(key, false);
        self.world.confirmed.forget(key);
        self.world.awaited.forget(key);
        self.pull.forget(key);
        self.lanes.skip(key);
        self.wake_dependencies(key);
        Next::Event
    }

    async fn reconcile(
        self: &Arc<Self>,
        key: &ObjectKey,
        binding: Arc<Binding>,
    ) -> Result<Next, ApiError> {
        if binding.metadata.deletion_timestamp.is_some() {
            return self.remove(&binding).await;
        }
        // An older binding that is being deleted may be waiting for the cluster. This binding ends that removal.
        for other in self
            .world
            .bindings_to(&parent(&binding), &binding.spec.target_cluster)
        {
            if other.metadata.deletion_timestamp.is_some() {
                self.world.queues.bindings.add(ObjectKey::of(&*other));
            }
        }
        // Nothing may be placed before the binding has the finalizer that removes it later. The placement's actor
        // sets it.
        if !finalizers::has(&*binding, labels::WORK_FINALIZER) {
            return Ok(Next::Event);
        }
        // Under External, a binding is delivered as soon as it refers to a snapshot.
        if binding.spec.resource_snapshot_name.is_empty() {
            return Ok(Next::Event);
        }
        let cluster = &binding.spec.target_cluster;
        let member = match self.world.cluster(cluster) {
            None => return Ok(Next::Event),
            Some(known) if !is_push(&known) => None,
            Some(_) => match self.members.get(cluster) {
                // Keep the last status. The MemberCluster's condition shows that the cluster is unreachable.
                None => return Ok(Next::Event),
                reachable => reachable,
            },
        };
        let placement = parent(&binding);
        // Without the placement, the hub can't tell whether the objects are still wanted, so it changes nothing.
        let Some(live) = self.world.placements.get(&placement) else {
            return Ok(Next::Event);
        };
        // The bindings of the placement are deleted next. Until then nothing is applied, so objects that are missing
        // on the cluster are not recreated.
        if live.metadata.deletion_timestamp.is_some() {
            // Without protection, the order to remove follows in a moment.
            if is_protected(&live) {
                self.pause_outdated_order(&binding, &live).await?;
            }
            return Ok(Next::Event);
        }
        if let Some(own) = self.members.own_cluster(cluster).await? {
            let refuse = |report: &mut Report<'_>| report.sync_failed(own.message);
            self.write_status(&binding, About::Nothing, refuse).await?;
            return Ok(Next::Event);
        }
        let master = ObjectKey::namespaced(&key.namespace, &binding.spec.resource_snapshot_name);
        let Some(content) = self.contents.get(&master).await? else {
            self.pause_outdated_order(&binding, &live).await?;
            let message = format!(
                "resource snapshot {} does not exist or is not complete; name an existing one; {UNCHANGED}",
                binding.spec.resource_snapshot_name
            );
            self.write_status(&binding, About::Nothing, |report| {
                report.sync_failed(message);
            })
            .await?;
            return Ok(Next::Backoff(Some(Duration::from_secs(1))));
        };
        // A user who can edit bindings must not get access to what other placements contain.
        if content.placement != placement {
            self.pause_outdated_order(&binding, &live).await?;
            let message = format!(
                "resource snapshot {} belongs to another placement; name one of {placement}; {UNCHANGED}",
                content.name
            );
            self.write_status(&binding, About::Nothing, |report| {
                report.sync_failed(message);
            })
            .await?;
            return Ok(Next::Event);
        }
        let overridden = self.overridden(&binding, &content);
        // The placement's actor updates the permission when it is this cluster's turn, and that triggers a reconcile.
        let waits = !overridden.incomplete && permission::must_wait(&binding, overridden.effect);
        self.members.note_held(key, waits);
        if waits || overridden.manifests.is_err() {
            self.pause_outdated_order(&binding, &live).await?;
        }
        if waits {
            // Confirm the status now, because the hub sends no request that could update it.
            self.confirm(&binding);
            return Ok(Next::Event);
        }
        let effect = permission::granted(&binding).unwrap_or(overridden.effect);
        let digest = desired_digest(&binding, &content.hash, effect);
        let manifests = match overridden.manifests {
            Ok(manifests) => manifests,
            Err(refusal) => return self.refused(&binding, digest, &content, refusal).await,
        };
        let Some(rules) = Chosen::of(&self.world.classes, &live, &binding).await else {
            return Ok(Next::After(Duration::from_secs(1)));
        };
        if member.is_none() && self.members.has_windlass_agent(cluster) {
            let sending = Sending {
                binding: &binding,
                placement: &live,
                content: &content,
                manifests: &manifests,
                digest,
                rules: &rules,
                known: self.known(&binding, &live, &content, (digest, effect)),
            };
            return Box::pin(self.deliver_to_agent(sending)).await;
        }
        let Some(member) = member else {
            return self
                .deliver_pull((&binding, &live), &content, &manifests, (digest, &rules))
                .await;
        };
        let mirror = self.is_mirrored(&placement);
        let parent = self.parent_of(cluster, placement);
        let named = match self.absorb(&member, &binding, &parent).await {
            Ok(()) => member.work_name(&parent).await,
            Err(error) => Err(error),
        };
        let desire = |work_name| Desired {
            work_name,
            parent,
            work_namespace: names::member_namespace(cluster),
            digest,
            strategy: binding.spec.apply_strategy.clone().unwrap_or_default(),
            mirror,
            ignored: ignored(&live),
            is_protected: is_protected(&live),
            manifests,
        };
        let known = self.known(&binding, &live, &content, (digest, effect));
        let demand = self.demand(
            Arc::clone(&binding),
            Occasion::Version(Arc::clone(&content)),
        );
        let work = named.as_ref().ok().cloned();
        if let Some(work) = &work {
            member.set_health_rules(work, rules.for_engine());
        }
        let mut outcome = match named {
            Ok(work_name) => match member
                .deliver_among(&desire(work_name), &known, &(Arc::clone(&demand) as _))
                .await
            {
                Ok(outcome) => outcome,
                Err(kept) => return self.keep_version(&binding, &content, digest, &kept).await,
            },
            Err(error) => Outcome {
                error: Some(error),
                ..Outcome::default()
            },
        };
        let diagnoses = work.map(|work| member.diagnoses(&work)).unwrap_or_default();
        let binding = self
            .record_data(&binding, demand.take_data().as_ref())
            .await?;
        rules.hold(&binding, digest, &mut outcome.manifests);
        self.report(&binding, &content, (digest, &rules), &outcome, &diagnoses)
            .await
    }

    /// The content of a snapshot after the binding's overrides.
    fn overridden(&self, binding: &Binding, content: &Content) -> Overridden {
        let cluster = self.world.cluster(&binding.spec.target_cluster);
        let none = BTreeMap::new();
        let labels = cluster.as_deref().map_or(&none, ResourceExt::labels);
        let find = |key| self.world.overrides.version_for(binding, key);
        let loaded = LoadedAssignment::of(binding, content, labels, &find);
        Overridden {
            effect: loaded.effect(),
            incomplete: !loaded.is_complete(),
            manifests: loaded.manifests(&self.confinement),
        }
    }

    /// Reports that nothing is sent to the cluster, which keeps running its current version.
    async fn refused(
        &self,
        binding: &Binding,
        digest: Digest,
        content: &Content,
        refusal: Refusal,
    ) -> Result<Next, ApiError> {
        let about = About::Refused(digest, content);
        self.write_status(binding, about, |report| report.refused(&refusal))
            .await?;
        Ok(Next::Event)
    }

    async fn report(
        &self,
        binding: &Binding,
        content: &Content,
        (digest, rules): (Digest, &Chosen<'_>),
        outcome: &Outcome,
        diagnoses: &Diagnoses,
    ) -> Result<Next, ApiError> {
        if let Some(error @ ApiError::Rejected(why)) = &outcome.error {
            let cluster = &binding.spec.target_cluster;
            let message = format!("cluster {cluster} rejected the hub's request: {why}");
            let about = About::NotTaken(digest);
            self.write_status(binding, about, |report| report.sync_failed(message))
                .await?;
            return Ok(Next::Backoff(error.retry_after()));
        }
        if let Some(error) = &outcome.error {
            tracing::debug!(%error, "can't reach the cluster");
            self.report_transient_error(binding, digest, error).await?;
            return Ok(Next::Backoff(
                error.retry_after().or(Some(Duration::from_secs(1))),
            ));
        }
        let copied = match self.is_mirrored(&content.placement) {
            true if outcome.unsupported.is_none() => {
                let key = ObjectKey::of(binding);
                let statuses = report_back::of_outcome(&outcome.manifests);
                let placed = shares::counted(binding, &content.manifests);
                Some(
                    self.report_back
                        .copy(&key, &content.placement, &placed, statuses)
                        .await,
                )
            }
            _ => None,
        };
        let late = self
            .write_status(binding, About::Given(digest, content), |report| {
                match &outcome.unsupported {
                    Some(why) => report.sync_failed(why.clone()),
                    None => {
                        let Outcome {
                            manifests,
                            differences,
                            leftovers,
                            stuck,
                            ..
                        } = outcome;
                        report.diagnosed(manifests, differences, leftovers, stuck, diagnoses);
                        rules.report_push(report, manifests);
                    }
                }
                report.reported_back(mirror::copy_result(copied.as_ref()));
            })
            .await?;
        let again = match copied {
            Some(Err(error)) => return Ok(Next::Backoff(error.retry_after())),
            Some(Ok((_, again))) => again,
            None => None,
        };
        let moments = outcome.retry.into_iter().chain(again).chain(late);
        Ok(Next::Event.sooner(moments.min()))
    }

    /// The placement's strategy for reporting statuses back, as passed to an agent.
    fn report_back_strategy(&self, placement: &ObjectKey) -> Option<ReportBackStrategy> {
        let placement = self.world.placements.get(placement)?;
        match report_back::mode_of(&placement) {
            ReportBackMode::Off | ReportBackMode::OfSeveralClusters => None,
            ReportBackMode::Mirror | ReportBackMode::InWorks => placement
                .spec
                .strategy
                .as_ref()
                .and_then(|strategy| strategy.report_back_strategy.clone()),
        }
    }

    /// Whether a placement's statuses are copied to the hub's objects.
    fn is_mirrored(&self, placement: &ObjectKey) -> bool {
        let placement = self.world.placements.get(placement);
        placement
            .is_some_and(|placement| report_back::mode_of(&placement) == ReportBackMode::Mirror)
    }

    /// A placement on a cluster. If there are Works for KubeFleet's agent, they show which placement owns a name.
    fn parent_of(&self, cluster: &str, placement: ObjectKey) -> Parent {
        let namespace = names::member_namespace(cluster);
        let work = ObjectKey::namespaced(namespace, works::name_of(&placement));
        let stated = self.world.pull.works.get(&work);
        // The Windlass agent labels AppliedWorks, as the hub does.
        let stated = stated.filter(|work| work.order().is_none());
        let mut parent = works::parent(placement, |key| self.world.placements.get(key).is_some());
        if let (Some(_), Some(work)) = (parent.rival, stated) {
            let is_ours = owner_of(&work) == parent.placement;
            parent.rival = Some(if is_ours { Rival::Loses } else { Rival::Wins });
        }
        parent
    }
}

/// The placement of a binding. A binding without a label has none, and matches no snapshot.
fn parent(binding: &Binding) -> ObjectKey {
    placement_of(binding).unwrap_or_else(|| ObjectKey::cluster(""))
}

/// The content of a snapshot for one cluster.
struct Overridden {
    effect: Effect,
    /// Whether an override snapshot that the binding refers to is missing.
    incomplete: bool,
    manifests: Result<Arc<[Arc<Manifest>]>, Refusal>,
}
