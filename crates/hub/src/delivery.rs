//! Delivery: applies the desired content of each binding on its cluster, and reports the result in the
//! binding's status. This is the only writer of a binding's status, and the only one that removes its `work-cleanup`
//! finalizer.
//!
//! A binding is reconciled when its spec or its replica counts change, when its cluster is added or removed, and when
//! an object that was placed there changes. Each reconcile is level-triggered: the member engine does what is missing,
//! and nothing if nothing is.

mod agent;
mod budget;
pub(crate) mod clock;
mod data;
mod dependents;
mod errors;
mod found;
mod health_rules;
pub(crate) mod kept;
mod late_hooks;
mod migrate;
mod old_failures;
mod own_values;
mod prepare;
mod pull;
mod push;
mod references;
mod remove;
mod renames;
mod replaced;
mod report;
mod retain;
mod running;
mod send;
mod services;
mod sizes;
mod withheld;

use std::ops::ControlFlow;
use std::sync::Arc;

use windlass_api::placement::ReportBackStrategy;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{ObjectKey, finalizers, labels, names};
use windlass_cluster::clock::precise_now;
use windlass_cluster::worker::Next;
use windlass_cluster::{ApiError, Discovery, Writer};
use windlass_objects::Confinement;
use windlass_objects::manifest::Manifest;
use windlass_objects::parent::{Parent, Rival};
use windlass_objects::revision::ReplicaCountsRevision;
use windlass_objects::services::Route;
use windlass_plan::binding_status::errors::has_lasting_error;
use windlass_plan::binding_status::found::waiting_copy;
use windlass_plan::content::Content;
use windlass_plan::overrides::permission::Effect;
use windlass_plan::owner::placement_of;
use windlass_plan::report_back::ReportBackMode;
use windlass_plan::works::meta::parent_of as owner_of;
use windlass_plan::works::names as works;
use windlass_plan::{report_back, shares};
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;

use self::budget::{ByteReservation, DeliveryByteBudget};
use self::dependents::RemovalWaiters;
use self::errors::DeliveryErrors;
use self::health_rules::BindingHealthRules;
use self::references::LastPlacementCacheCheck;
use self::sizes::ManifestSizes;
use crate::caches::BY_CLUSTER;
use crate::contents::Contents;
use crate::lanes::PerClusterLimiter;
use crate::members::{DeliveryKind, Members};
use crate::mirror::ReportBack;
use crate::observe::log_binding;
use crate::pull::deliver::Pull;
use crate::pull::packs::COMPRESSION;
use crate::restores::WATCH_RETRY;
use crate::worker::run_worker;
use crate::world::World;

/// Delivers bindings. Clones share their state.
#[derive(Clone)]
pub(crate) struct Delivery {
    world: World,
    contents: Contents,
    members: Members,
    writer: Writer,
    report_back: ReportBack,
    lanes: PerClusterLimiter,
    budget: Arc<DeliveryByteBudget>,
    sizes: ManifestSizes,
    confinement: Confinement,
    pull: Pull,
    watched: LastPlacementCacheCheck,
    waiting: RemovalWaiters,
    errors: DeliveryErrors,
    discovery: Discovery,
}

impl Delivery {
    /// Creates the controller without starting it.
    #[must_use]
    pub(crate) fn new(
        world: World,
        contents: Contents,
        members: Members,
        writer: Writer,
        report_back: ReportBack,
        confinement: Confinement,
    ) -> Self {
        let queue = world.queues.bindings.clone();
        let resume = move |key| queue.add(key);
        Self {
            pull: Pull::new(world.pull.clone(), writer.clone()),
            discovery: report_back.discovery.clone(),
            world,
            contents,
            members,
            writer,
            report_back,
            lanes: PerClusterLimiter::new(resume.clone()),
            budget: DeliveryByteBudget::new(resume),
            sizes: ManifestSizes::default(),
            confinement,
            watched: LastPlacementCacheCheck::default(),
            waiting: RemovalWaiters::default(),
            errors: DeliveryErrors::default(),
        }
    }

    /// Reconciles bindings until the queue is closed. Many workers run this at once, so they share `self`.
    pub(crate) async fn work(self: Arc<Self>) {
        let queue = self.world.queues.bindings.clone();
        let this = &self;
        run_worker(
            queue,
            "binding",
            |key| async move { this.process(&key).await },
        )
        .await;
    }

    async fn process(self: &Arc<Self>, key: &ObjectKey) -> Result<Next, ApiError> {
        let share = self.budget.take_reservation(key);
        let Some(cluster) = self.world.bindings.index_value(key, BY_CLUSTER) else {
            return Ok(self.forget(key));
        };
        let Some(_place) = self.lanes.try_acquire(&cluster, key) else {
            return Ok(Next::Event);
        };
        // Unpack the cached binding only after it has a place in its cluster's lane.
        let Some(binding) = self.world.bindings.get(key) else {
            return Ok(self.forget(key));
        };
        let placement = placement_key_of(&binding);
        // A restored binding may name a snapshot that has other content in the cache.
        if self
            .world
            .restores
            .blocks(&self.world.placements, &placement)
        {
            return Ok(Next::After(WATCH_RETRY));
        }
        log_binding(&binding);
        let traces = &self.world.observer.traces;
        let step = traces.start_span(&placement, "deliver", precise_now());
        let step = step.with_cluster(&binding.spec.target_cluster);
        let had_error = has_lasting_error(&binding);
        // The future is large, and many calls end before it is needed.
        let result = step.finish(Box::pin(self.reconcile(binding, share)).await);
        if let Err(error) = &result {
            self.errors.note(key.clone(), error.message());
        }
        let reported = Box::pin(self.report_lasting_error(key, had_error)).await;
        result.and_then(|next| reported.map(|()| next))
    }

    /// Cleans up after a deleted binding.
    fn forget(&self, key: &ObjectKey) -> Next {
        self.members.note_held(key, false);
        self.world.confirmed.forget(key);
        self.world.awaited.forget(key);
        self.errors.forget(key);
        self.pull.forget(key);
        self.world.addons.own_values.forget(key);
        self.lanes.cancel_wait(key);
        self.wake_dependencies(key);
        Next::Event
    }

    async fn reconcile(
        self: &Arc<Self>,
        binding: Arc<Binding>,
        share: ByteReservation,
    ) -> Result<Next, ApiError> {
        let binding = self.reset_if_cluster_replaced(binding).await?;
        if binding.metadata.deletion_timestamp.is_some() {
            drop(share);
            self.members
                .note_evicted_orphan(&binding, &placement_key_of(&binding));
            return self.remove(&binding).await;
        }
        self.wake_predecessors(&binding);
        if let Some(copy) = waiting_copy(&binding) {
            return Box::pin(self.follow_found_copy(&binding, copy)).await;
        }
        if binding.spec.resource_snapshot_name.is_empty() {
            return self
                .report_running_version(&binding)
                .await
                .map(|()| Next::Event);
        }
        let Some(kind) = self.delivery_kind_of(&binding) else {
            return Ok(Next::Event);
        };
        // Without the placement, the hub can't tell whether the objects are still wanted, so it changes nothing.
        let Some(placement) = self.world.placements.get(&placement_key_of(&binding)) else {
            return Ok(Next::Event);
        };
        if let Some(pause) = self.members.protocol_pause(&binding.spec.target_cluster) {
            Box::pin(self.wait_for_agent_upgrade(&binding, &pause)).await?;
            return Ok(Next::Event);
        }
        let sending = match self.prepare(&binding, &placement, kind).await? {
            ControlFlow::Continue(sending) => sending,
            ControlFlow::Break(next) => return Ok(next),
        };
        if let Some(next) = Box::pin(self.withhold_if_labels_mismatch(&sending)).await? {
            return Ok(next);
        }
        if let Some(next) = self.withhold_if_hooks_unsupported(&sending, kind).await? {
            return Ok(next);
        }
        let delivery = Box::pin(async {
            match kind {
                DeliveryKind::Push => self.deliver_push(&sending).await,
                DeliveryKind::WindlassAgent => Box::pin(self.deliver_to_agent(&sending)).await,
                DeliveryKind::KubeFleetAgent => Box::pin(self.deliver_pull(&sending)).await,
            }
        });
        let (key, bytes) = (
            ObjectKey::of(&*binding),
            self.estimate_bytes(&sending, kind),
        );
        let delivered = share.run_within_budget(&key, bytes, delivery).await;
        delivered.unwrap_or_else(|| {
            self.errors.keep(&key);
            Ok(Next::Event)
        })
    }

    /// About how many bytes of JSON a delivery handles.
    fn estimate_bytes(&self, sending: &PreparedDelivery<'_>, kind: DeliveryKind) -> usize {
        let (cluster, all) = (
            &sending.binding.spec.target_cluster,
            sending.manifests.iter(),
        );
        let size = |manifest: &Arc<Manifest>| self.sizes.json_size(manifest);
        match kind {
            DeliveryKind::Push => {
                let member = self.members.get(cluster);
                let is_there = |it: &Manifest| {
                    member.as_ref().is_some_and(|on| on.has_cached_crd(it))
                        && !sending.needs_full_object(it)
                };
                all.filter(|it| !is_there(it)).map(size).sum()
            }
            DeliveryKind::WindlassAgent => all.map(size).sum::<usize>() / COMPRESSION,
            DeliveryKind::KubeFleetAgent => all.map(size).sum(),
        }
    }

    /// An older binding that is being deleted may be waiting for the cluster. This binding ends that removal.
    fn wake_predecessors(&self, binding: &Binding) {
        for other in self
            .world
            .bindings_to(&placement_key_of(binding), &binding.spec.target_cluster)
        {
            if other.metadata.deletion_timestamp.is_some() {
                self.world.queues.bindings.add(ObjectKey::of(&*other));
            }
        }
    }

    /// How a binding's objects reach its cluster; none while they can't.
    fn delivery_kind_of(&self, binding: &Binding) -> Option<DeliveryKind> {
        // Nothing may be placed before the binding has the finalizer that removes it later. The placement's actor
        // sets it.
        if !finalizers::has(binding, labels::WORK_FINALIZER) {
            return None;
        }
        let cluster = &binding.spec.target_cluster;
        match self.members.delivery_kind(&*self.world.cluster(cluster)?) {
            // Keep the last status. The MemberCluster's condition shows that the cluster is unreachable.
            DeliveryKind::Push if self.members.get(cluster).is_none() => None,
            kind => Some(kind),
        }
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
fn placement_key_of(binding: &Binding) -> ObjectKey {
    placement_of(binding).unwrap_or_else(|| ObjectKey::cluster(""))
}

/// A version for one cluster.
struct PreparedDelivery<'a> {
    binding: &'a Arc<Binding>,
    placement: &'a Placement,
    content: Arc<Content>,
    /// The content after the binding's overrides.
    manifests: Arc<[Arc<Manifest>]>,
    effect: Effect,
    digest: Digest,
    rules: BindingHealthRules<'a>,
    /// For a new copy: the routes that have worked on another cluster, and that this version may cut off.
    inherited_routes: Vec<Route>,
    /// The placements whose objects this version takes ([`windlass_plan::renames`]).
    predecessors: Vec<Parent>,
}

impl PreparedDelivery<'_> {
    /// Whether a delivery needs all of an object from the cluster, even if it is up to date.
    fn needs_full_object(&self, manifest: &Manifest) -> bool {
        let rules = self.rules.engine_rules();
        EffectiveApply::of(self.binding.spec.apply_strategy.as_ref()).reports_diff()
            || rules.is_some_and(|rules| rules.cover(&manifest.id))
    }

    /// What the cluster records about its divided replicas.
    fn replica_counts(&self) -> Option<ReplicaCountsRevision> {
        shares::revision_counts(self.binding, &self.manifests)
    }
}
