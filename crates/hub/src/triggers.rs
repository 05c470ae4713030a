//! Which change triggers which reconcile.
//!
//! | what changes | placements | bindings | others |
//! |---|---|---|---|
//! | placement | itself | its own, if delivery depends on the change | Addons that use it |
//! | its policy or resource snapshots, or the copy of its status | the one that owns it | | |
//! | binding | the one that owns it | itself | its overrides, if it no longer uses them; its cluster, if the binding was deleted, or if it has no ready node |
//! | member cluster | those that it can affect ([`ClusterChange`]); its own, if it becomes unreachable or comes back | those for it, if delivery depends on the change | itself |
//! | the failover rate limit, or the health of any cluster; a cluster's permission to fail over; a contact with it | those that can move; those of them that are on it; those whose move waits for it | | the clusters that wait for the failover rate limit |
//! | credentials of a cluster; objects of the hub in its namespace; its agent's report; its Nodes, ownership lock and ClusterProfile | | | the cluster |
//! | Work | | those of its placement and cluster | the cluster, if the Work was deleted |
//! | update run, approval request, eviction, disruption budget | the one that it refers to | | overrides that a run no longer needs |
//! | class; update strategy; metric check | those that name the class; those with a class; the one of its run | those of the placements that name the class | the status and the metric checks of the class; the metric check, if its spec has changed |
//! | a binding of a dependency; which placements exist, or their dependencies | those that depend on it; all with dependencies | | |
//! | override, snapshot of an override | those that select an object that it changes | those that use the snapshot | the override |
//! | Addon | its own, if the spec or the render has changed | | itself |
//! | AddonRepository, AddonChart, envelope of an Addon, Secret of a repository | | | the Addon, or the repository |
//! | an object that selectors choose | those that select it | theirs, if statuses are copied to it | |
//! | a placed object or AppliedWork on a member | | the one that it belongs to | |
//! | a cluster takes a step in leaving | | those for it | |
//! | a cluster answers for the first time, or after a silence, or stops answering | those that wait for it | those for it | |
//!
//! A status that this process has written triggers nothing for its own writer. For all others it is a normal change.
//! The exception is a cluster that leaves or changes its mode: the status of each step triggers the next one.

mod addons;
mod changes;
mod classes;
mod log;
mod moves;
mod overrides;
mod pull;
mod recovery;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use kube::{Resource, ResourceExt};
use windlass_aggregator::reachable::unreachable_since;
use windlass_api::class::class_of;
use windlass_api::eviction::{
    ClusterResourcePlacementDisruptionBudget, ClusterResourcePlacementEviction,
};
use windlass_api::member::LeftData;
use windlass_api::member::MemberCluster;
use windlass_api::profile::ClusterProfile;
use windlass_api::registry::keys;
use windlass_api::registry::keys::{CLASS, DELETE_HELD, DEPENDS_ON, REBALANCE};
use windlass_api::scoped::{ApprovalRequest, Binding, Placement, PolicySnapshot, UpdateRun};
use windlass_api::status_copy::ClusterResourcePlacementStatus;
use windlass_api::version::SIGNATURE_KEYS;
use windlass_api::{ObjectKey, decisions};
use windlass_cluster::cache::OnChange;
use windlass_cluster::queue::Depth;
use windlass_cluster::{Cache, Change, Queue};
use windlass_member::claim;
use windlass_member::watches::Wake;
use windlass_plan::cluster_change::ClusterChange;
use windlass_plan::overrides::permission;
use windlass_plan::owner::{named_by, parent_of_named, placement_of, placement_of_run};
use windlass_plan::planner::left_data::LeftOnCluster;
use windlass_plan::planner::mismatched::has_applied;
use windlass_plan::record::{CLUSTER_LABELS, OVERRIDE_COPIES, PROVISIONAL, REPLACE_VERSION};
use windlass_plan::removal::is_confirmed;
use windlass_plan::selection::tool_objects::ToolMarks;
use windlass_plan::shares;
use windlass_plan::works::names::placements_of;
use windlass_rollout::is_over;
use windlass_status::processing::reachable_since;

use self::changes::{
    affected_bindings, delivery_differs, may_have_processing_clock, placement_if_status_only,
};
use crate::caches::addons::AddonCaches;
use crate::caches::overrides::Overrides;
use crate::caches::overrides::cached::CachedOverrideKind;
use crate::caches::overrides::newest::{CurrentOverrideSnapshot, find_or_build_snapshot};
use crate::caches::runs::{overrides_of, run_of};
use crate::caches::scoped::ScopedCache;
use crate::caches::{self, BY_CLUSTER, BY_OVERRIDE, BY_PLACEMENT, BY_TARGET, target_index_key};
use crate::observe::Observer;
use crate::queues::{Queues, enqueue};

/// How long changes of Nodes are collected, because the Nodes of a cluster often change together.
const NODE_DEBOUNCE: Duration = Duration::from_millis(500);
/// How long changes of health are collected while more than [`MANY_CLUSTERS`] are being processed.
const HEALTH_DEBOUNCE: Duration = Duration::from_secs(5);
const MANY_CLUSTERS: usize = 64;

/// Turns changes into entries of the reconcile queues. Clones share their state.
#[derive(Clone)]
pub struct Triggers {
    queues: Queues,
    observer: Observer,
}

impl Triggers {
    /// Sends changes to these queues and to the observer.
    #[must_use]
    pub const fn new(queues: Queues, observer: Observer) -> Self {
        Self { queues, observer }
    }

    /// Creates triggers whose observer reports nothing.
    #[cfg(test)]
    pub(crate) fn silent(queues: &Queues) -> Self {
        let events = windlass_cluster::Events::silent().unwrap();
        let observer = Observer::new(&prometheus::Registry::new(), queues, events).unwrap();
        Self::new(queues.clone(), observer)
    }

    /// Handles changes of placements.
    pub fn placement(
        &self,
        bindings: ScopedCache<Binding>,
        addons: AddonCaches,
    ) -> OnChange<Placement> {
        let this = self.clone();
        Arc::new(move |change| {
            this.observer.placement_changed(change);
            log::placement_changed(&this.queues.log, change);
            this.on_dependency_graph_change(change, |_| None);
            if change.key.namespace.is_empty() {
                for addon in addons.of_placement(&change.key.name) {
                    enqueue(&this.queues.addons, addon.name_any(), change.initial);
                }
            }
            if !this.can_skip_reconcile(change) {
                enqueue(&this.queues.placements, change.key.clone(), change.initial);
            }
            for binding in affected_bindings(change, &bindings) {
                enqueue(&this.queues.bindings, binding, change.initial);
            }
            for parent in overrides::released_by_ledger(change) {
                this.queues.overrides.add(parent);
            }
        })
    }

    /// Whether a change of a placement is irrelevant to its own reconcile.
    fn can_skip_reconcile(&self, change: &Change<Placement>) -> bool {
        let (Some(old), Some(new)) = (&change.old, &change.new) else {
            return false;
        };
        let own = &self.queues.own;
        let status =
            old.status == new.status || own.has_own_status(change, |new| new.status.as_ref());
        status
            && old.metadata.generation == new.metadata.generation
            && old.metadata.deletion_timestamp == new.metadata.deletion_timestamp
            && old.metadata.finalizers == new.metadata.finalizers
            && old.metadata.uid == new.metadata.uid
            && [
                keys::DELETION_PROTECTION,
                DELETE_HELD,
                CLASS,
                DEPENDS_ON,
                keys::RETRY_OF,
                REBALANCE,
                keys::REMOVE_FROM,
                keys::SKIP_DELETE_HOOKS,
                keys::DISPOSABLE_DATA,
                keys::ALLOW_RECREATE,
            ]
            .iter()
            .chain(&SIGNATURE_KEYS)
            .chain(decisions::OF_PLACEMENT.into_iter().flatten())
            .all(|key| old.annotations().get(*key) == new.annotations().get(*key))
            && is_confirmed(old) == is_confirmed(new)
            && ToolMarks::of(&old.metadata) == ToolMarks::of(&new.metadata)
    }

    /// Handles changes of policy snapshots.
    pub fn policy(&self) -> OnChange<PolicySnapshot> {
        let queues = self.queues.clone();
        Arc::new(move |change| {
            if !queues
                .own
                .is_only_own_write(change, |policy| policy.status.as_ref())
            {
                enqueue_parents(&queues.placements, change);
            }
        })
    }

    /// Handles changes of the copy of a placement's status. If somebody changes or deletes it, it is written again.
    pub(crate) fn status_copy(&self) -> OnChange<ClusterResourcePlacementStatus> {
        let queues = self.queues.clone();
        Arc::new(move |change| {
            if !queues
                .own
                .has_own_status(change, |copy| Some(&copy.source_status))
            {
                let placement = ObjectKey::cluster(&change.key.name);
                enqueue(&queues.placements, placement, change.initial);
            }
        })
    }

    /// Handles changes of bindings.
    pub fn binding(&self, addons: AddonCaches) -> OnChange<Binding> {
        let this = self.clone();
        Arc::new(move |change| {
            let queues = &this.queues;
            this.observer.binding_changed(change);
            match placement_if_status_only(change) {
                Some(parent) => queues.enqueue_for_binding_status(parent),
                None => enqueue_parents(&queues.placements, change),
            }
            this.enqueue_dependents(change);
            if this.is_delivery_due(change) {
                enqueue(&queues.bindings, change.key.clone(), change.initial);
            }
            for retainer in queues.retainers.record_and_find_affected(change) {
                queues.bindings.add(retainer);
            }
            for parent in caches::overrides::dropped(change) {
                queues.overrides.add(parent);
            }
            // A cluster that is leaving waits until its last binding is deleted.
            if let (Some(old), None) = (&change.old, &change.new) {
                queues.clusters.add(old.spec.target_cluster.clone());
            }
            this.on_pending_pods_change(change);
            this.on_pending_status_change(change, &addons);
        })
    }

    fn is_delivery_due(&self, change: &Change<Binding>) -> bool {
        let (Some(old), Some(new)) = (&change.old, &change.new) else {
            return true;
        };
        let own = &self.queues.own;
        old.spec != new.spec
            || old.metadata.deletion_timestamp != new.metadata.deletion_timestamp
            || old.metadata.uid != new.metadata.uid
            // Delivery waits for its finalizer, which is missing after a reinstallation.
            || old.finalizers().len() < new.finalizers().len()
            || permission::granted(old) != permission::granted(new)
            || REPLACE_VERSION.differs(old, new)
            || PROVISIONAL.differs(old, new)
            || CLUSTER_LABELS.differs(old, new)
            || OVERRIDE_COPIES.differs(old, new)
            || shares::differ(old, new)
            // The hub must correct a status that somebody else wrote.
            || old.status != new.status && !own.has_own_status(change, |new| new.status.as_ref())
    }

    /// Handles changes of member clusters.
    pub fn cluster(
        &self,
        placements: ScopedCache<Placement>,
        bindings: ScopedCache<Binding>,
    ) -> OnChange<MemberCluster> {
        let this = self.clone();
        Arc::new(move |change| {
            let queues = &this.queues;
            this.observer.cluster_changed(change);
            this.trigger_moves(change, &bindings);
            if !queues
                .own
                .is_only_own_write(change, |cluster| cluster.status.as_ref())
            {
                enqueue(&queues.clusters, change.key.name.clone(), change.initial);
            }
            // At the start, every binding and placement is enqueued anyway.
            if change.initial {
                return;
            }
            let (old, new) = (change.old.as_deref(), change.new.as_deref());
            this.report_left_data(change, &placements);
            let concerns = ClusterChange::of(old, new);
            let is_reachable_again = new.and_then(reachable_since) > old.and_then(reachable_since);
            let relabelled = old.map(ResourceExt::labels) != new.map(ResourceExt::labels);
            let all = delivery_differs(old, new);
            let contact_differs =
                old.and_then(unreachable_since) != new.and_then(unreachable_since);
            let leaves = new.is_some_and(|new| new.metadata.deletion_timestamp.is_some());
            if all
                || is_reachable_again
                || contact_differs
                || relabelled
                || leaves && !concerns.to_none()
            {
                for binding in bindings.by_index(BY_CLUSTER, &change.key.name) {
                    // Overrides depend on the cluster's labels, and processing clocks stop while it is unreachable.
                    // A removal ignores an agent's report until its cluster is healthy.
                    if all
                        || contact_differs && binding.metadata.deletion_timestamp.is_some()
                        || relabelled
                            && (!named_by(&binding.spec).is_empty()
                                || permission::granted(&binding).is_some()
                                || !has_applied(&binding))
                        || is_reachable_again && may_have_processing_clock(&binding)
                    {
                        queues.bindings.add(ObjectKey::of(&*binding));
                    }
                    // A binding whose placement is missing must not stop a cluster from leaving.
                    // Windows can depend on labels.
                    let has_class = |key: &ObjectKey| {
                        placements
                            .get(key)
                            .is_some_and(|it| class_of(&*it).is_some())
                    };
                    if let Some(parent) = placement_of(&*binding)
                        .filter(|it| leaves || contact_differs || relabelled && has_class(it))
                    {
                        queues.placements.add(parent);
                    }
                }
            }
            if concerns.to_none() {
                return;
            }
            queues.fleet_changes.record(concerns);
            for placement in placements.list() {
                let key = ObjectKey::of(&*placement);
                let is_namespaced = !key.namespace.is_empty();
                if concerns.to(placement.spec.policy.as_ref(), is_namespaced) {
                    queues.placements.add(key);
                }
            }
        })
    }

    /// Enqueues a placement after an object that it selects has changed.
    pub fn selected(&self, placement: &ObjectKey) {
        self.queues.placements.add(placement.clone());
    }

    /// Enqueues a placement whose update run can take its next step at once.
    pub(crate) fn run_continues(&self, placement: &ObjectKey) {
        self.queues.placements.add(placement.clone());
    }

    /// Enqueues a placement that was waiting for a cluster to answer.
    pub fn answered(&self, placement: ObjectKey) {
        self.queues.placements.add(placement);
    }

    /// Call this when a member cluster becomes healthy or unhealthy.
    pub fn health(&self, cluster: &str, bindings: &ScopedCache<Binding>) {
        // After a start or an outage, many clusters change together. One reconcile of a placement then covers them.
        let Depth {
            live,
            initial,
            working,
            ..
        } = self.queues.clusters.depth();
        let wait = match live + initial + working > MANY_CLUSTERS {
            true => HEALTH_DEBOUNCE,
            false => Duration::ZERO,
        };
        for binding in bindings.keys_by_index(BY_CLUSTER, cluster) {
            self.queues.bindings.add(binding);
        }
        for placement in bindings.related_keys(BY_CLUSTER, cluster, BY_PLACEMENT) {
            self.queues.placements.add_after(placement, wait);
        }
    }

    /// Call this when a member cluster answers after its deadlines have passed while its state was unknown.
    pub fn overdue(&self, cluster: &str, bindings: &ScopedCache<Binding>) {
        let all = bindings.by_index(BY_CLUSTER, cluster);
        for binding in all
            .iter()
            .filter(|binding| may_have_processing_clock(binding))
        {
            self.queues.bindings.add(ObjectKey::of(&**binding));
        }
    }

    /// Call this when a member cluster reports again after a silence, because any placement may now select it.
    pub(crate) fn silence_ended(&self, placements: &ScopedCache<Placement>) {
        self.queues
            .fleet_changes
            .record(ClusterChange::of(None, None));
        for placement in placements.list() {
            self.queues.placements.add(ObjectKey::of(&*placement));
        }
    }

    /// Call this when the current version of an override can't be stored. The placements that wait for it report why.
    pub fn stuck<K: CachedOverrideKind>(
        &self,
        stuck: &K,
        overrides: &Overrides,
        bindings: &ScopedCache<Binding>,
    ) {
        for placement in overrides.asking.subscribers_of(&stuck.as_override()) {
            self.queues.placements.add(placement);
        }
        if let CurrentOverrideSnapshot::Due(due) =
            find_or_build_snapshot(stuck, K::caches(overrides).1)
        {
            for binding in bindings.by_index(BY_OVERRIDE, &ObjectKey::of(&due).to_string()) {
                self.queues.bindings.add(ObjectKey::of(&*binding));
            }
        }
    }

    /// Handles changes of placed objects and AppliedWorks on a member cluster.
    pub(crate) fn placed_object(&self, cluster: &str, bindings: &ScopedCache<Binding>) -> Wake {
        let (queues, cluster, bindings) =
            (self.queues.clone(), cluster.to_owned(), bindings.clone());
        Arc::new(move |work: &str, wait: Duration| {
            if work == claim::NAME {
                queues.clusters.add(cluster.clone());
            }
            for placement in placements_of(work) {
                for binding in
                    bindings.keys_by_index(BY_TARGET, &target_index_key(&placement, &cluster))
                {
                    queues.bindings.add_after(binding, wait);
                }
            }
        })
    }

    /// Handles changes of a member cluster's properties.
    pub(crate) fn properties_handler(&self, cluster: &str) -> Arc<dyn Fn() + Send + Sync> {
        let (queue, cluster) = (self.queues.clusters.clone(), cluster.to_owned());
        Arc::new(move || queue.add_after(cluster.clone(), NODE_DEBOUNCE))
    }

    /// Updates the status of each placement whose left data has changed, and tells its log about new data.
    fn report_left_data(
        &self,
        change: &Change<MemberCluster>,
        placements: &ScopedCache<Placement>,
    ) {
        let [old, new] =
            [&change.old, &change.new].map(|it| it.as_deref().map_or(&[][..], LeftData::on));
        for left in old
            .iter()
            .chain(new)
            .filter(|it| !old.contains(it) || !new.contains(it))
        {
            self.queues
                .placements
                .add_after(left.placement_key(), NODE_DEBOUNCE);
        }
        for mut left in new.iter().filter(|it| !old.contains(it)).cloned() {
            if let Some(before) = old.iter().find(|it| it.placement == left.placement) {
                left.objects.retain(|it| !before.objects.contains(it));
            }
            let Some(cluster) = change.new.as_ref().filter(|_| !left.objects.is_empty()) else {
                continue;
            };
            let left = LeftOnCluster::new(cluster, left);
            if let Some(placement) = placements.get(&left.data.placement_key()) {
                self.observer.report_left_data(&placement, &left);
            }
            self.queues.log.add_left_data(left);
        }
    }

    /// Handles changes of ClusterProfiles.
    pub fn profile(&self) -> OnChange<ClusterProfile> {
        let queues = self.queues.clone();
        Arc::new(move |change| {
            if !queues
                .own
                .is_only_own_write(change, |profile| profile.status.as_ref())
            {
                queues.clusters.add(change.key.name.clone());
            }
        })
    }

    /// Call this when a member cluster has taken a step in leaving, after which its bindings may be released.
    pub fn leaving(&self, cluster: &str, bindings: &ScopedCache<Binding>) {
        for binding in bindings.by_index(BY_CLUSTER, cluster) {
            self.queues.bindings.add(ObjectKey::of(&*binding));
        }
    }

    /// Enqueues a placement's bindings after a selected object's generation changed. Mirrored statuses contain it.
    pub(crate) fn mirrored(&self, placement: &ObjectKey, bindings: &ScopedCache<Binding>) {
        for binding in bindings.under(BY_PLACEMENT, placement) {
            self.queues.bindings.add(ObjectKey::of(&*binding));
        }
    }

    /// Handles changes of Secrets with the credentials of a member cluster.
    pub fn credentials(&self) -> OnChange<Secret> {
        let queue = self.queues.clusters.clone();
        Arc::new(move |change| {
            for secret in [&change.old, &change.new].into_iter().flatten() {
                if let Some(cluster) = secret.labels().get(keys::CLUSTER) {
                    enqueue(&queue, cluster.clone(), change.initial);
                }
            }
        })
    }
}

impl caches::runs::Triggers for Triggers {
    fn run(&self, bindings: &ScopedCache<Binding>) -> OnChange<UpdateRun> {
        let (this, bindings) = (self.clone(), bindings.clone());
        Arc::new(move |change| {
            this.observer.runs.on_run_change(change);
            log::run_changed(&this.queues.log, change);
            // A run's placement is immutable, but a recreated run of the same name may have another one.
            let of = [&change.old, &change.new].into_iter().flatten();
            let placements: BTreeSet<ObjectKey> = of.map(|run| placement_of_run(run)).collect();
            let is_own = this
                .queues
                .own
                .is_only_own_write(change, |run| run.status.as_ref());
            for placement in placements.into_iter().filter(|_| !is_own) {
                enqueue(&this.queues.placements, placement, change.initial);
            }
            let needs =
                |run: &Option<Arc<UpdateRun>>| run.as_deref().map(overrides_of).unwrap_or_default();
            // Override snapshots that the run no longer needs may be deleted.
            if change
                .new
                .as_ref()
                .and_then(|new| new.metadata.uid.as_ref())
                != change
                    .old
                    .as_ref()
                    .and_then(|old| old.metadata.uid.as_ref())
            {
                let unused = needs(&change.old);
                for parent in unused.iter().filter_map(parent_of_named) {
                    this.queues.overrides.add(parent);
                }
            }
            this.enqueue_recoveries(change, &bindings);
        })
    }

    fn approval_request(&self, runs: &ScopedCache<UpdateRun>) -> OnChange<ApprovalRequest> {
        let (queues, runs) = (self.queues.clone(), runs.clone());
        Arc::new(move |change| {
            let is_own = (queues.own).is_only_own_write(change, |request| request.status.as_ref());
            let request = change.new.as_deref().or(change.old.as_deref());
            // If the run is not cached yet, its own event enqueues the placement later.
            if let Some(run) = request.and_then(|request| runs.get(&run_of(request))) {
                log::request_changed(&queues.log, change, &run);
                if !is_own {
                    enqueue(&queues.placements, placement_of_run(&run), change.initial);
                }
            }
        })
    }
}

impl caches::evictions::Triggers for Triggers {
    fn eviction(&self) -> OnChange<ClusterResourcePlacementEviction> {
        let this = self.clone();
        Arc::new(move |change| {
            this.observer.eviction_changed(change);
            if this
                .queues
                .own
                .is_only_own_write(change, |eviction| eviction.status.as_ref())
            {
                return;
            }
            // Enqueue the placement even if it does not exist, so that the eviction gets a result.
            // If an unfinished one is deleted, the replicas that have moved for it must return.
            let last = change.new.as_deref().or(change.old.as_deref());
            if let Some(last) = last.filter(|last| !is_over(last)) {
                let placement = ObjectKey::cluster(&last.spec.placement_name);
                enqueue(&this.queues.placements, placement, change.initial);
            }
        })
    }

    fn budget(
        &self,
        evictions: &Cache<ClusterResourcePlacementEviction>,
    ) -> OnChange<ClusterResourcePlacementDisruptionBudget> {
        let (queues, evictions) = (self.queues.clone(), evictions.clone());
        Arc::new(move |change| {
            let name = &change.key.name;
            let of = evictions.by_index(BY_PLACEMENT, name);
            if of.iter().any(|eviction| !is_over(eviction))
                || queues.failovers.is_subscribed(&change.key)
            {
                enqueue(&queues.placements, ObjectKey::cluster(name), change.initial);
            }
        })
    }
}

fn enqueue_parents<K: Resource>(queue: &Queue<ObjectKey>, change: &Change<K>) {
    // An object whose label was changed has two parents.
    let both = [&change.old, &change.new].into_iter().flatten();
    let parents: BTreeSet<ObjectKey> = both.filter_map(|object| placement_of(&**object)).collect();
    for parent in parents {
        enqueue(queue, parent, change.initial);
    }
}

#[cfg(test)]
mod tests;
