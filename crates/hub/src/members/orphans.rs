//! Finds where an app runs whose placement was restored without its bindings.
//! The hub watches the AppliedWorks in push mode, and our agent reports them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;
use windlass_api::placement::PlacementType;
use windlass_api::registry::condition_types;
use windlass_api::scoped::{Binding, Placement};
use windlass_cluster::clock::{self, Instant};
use windlass_member::Member;
use windlass_plan::cluster::is_cordoned;
use windlass_plan::record::EVICTED;
use windlass_plan::works::agent::orphans;
use windlass_plan::works::names::parent;
use windlass_status::conditions::is_true;

use super::status::conditions_of;
use super::{DeliveryKind, Members};
use crate::caches::BY_PLACEMENT;

/// How long answers are collected before a status names the next cluster that its placement waits for.
const STATUS_DEBOUNCE: Duration = Duration::from_secs(1);

/// The clusters in push mode whose apps the hub is about to learn.
#[derive(Default)]
pub(super) struct UnlistedClusters {
    /// When the hub gives up on each.
    deadlines: BTreeMap<String, Instant>,
    /// The placements that wait for them.
    waiting: BTreeSet<ObjectKey>,
}

/// What the hub remembers about the orphans of one cluster.
#[derive(Default, PartialEq, Eq)]
pub(super) struct ClusterOrphans {
    /// What the placements have last been woken for, while the cluster is cordoned.
    announced: Option<KnownOrphans>,
    /// The UIDs of the placements that were evicted while the agent still reported their orphan.
    evicted: BTreeSet<String>,
}

/// How the hub knows the orphans of a cluster.
#[derive(PartialEq, Eq)]
enum KnownOrphans {
    Listed,
    Reported(String),
}

impl Members {
    /// The clusters that run the app of an earlier placement with this name.
    pub(crate) fn clusters_with_orphan(&self, placement: &Placement) -> BTreeSet<String> {
        let parent = parent(ObjectKey::of(placement), |key| {
            self.world.placements.get(key).is_some()
        });
        let uid = placement.uid().unwrap_or_default();
        let has_orphan = |cluster: &&Arc<MemberCluster>| {
            let name = cluster.name_any();
            match self.delivery_kind(cluster) {
                DeliveryKind::Push => self
                    .connections
                    .get(&name)
                    .is_some_and(|it| it.member.runs_earlier_placement(&parent, &uid)),
                DeliveryKind::WindlassAgent => {
                    let is_evicted = self
                        .orphans
                        .lock()
                        .get(&name)
                        .is_some_and(|it| it.evicted.contains(&uid));
                    !is_evicted
                        && self.reports_orphan(&name, &parent.placement, &uid)
                        && !self.awaits_new_agent(&name)
                }
                DeliveryKind::KubeFleetAgent => false,
            }
        };
        let all = self.world.clusters.list();
        all.iter()
            .filter(has_orphan)
            .map(|it| it.name_any())
            .collect()
    }

    fn reports_orphan(&self, cluster: &str, placement: &ObjectKey, uid: &str) -> bool {
        let agent = self.world.pull.agent(cluster);
        let listed = agent.as_deref().and_then(orphans::reported);
        listed.is_some_and(|it| orphans::has_earlier_placement(it, placement, uid))
    }

    /// An agent's report may lag behind an eviction. It must not bring the placement back past a cordon.
    pub(crate) fn note_evicted_orphan(&self, binding: &Binding, placement: &ObjectKey) {
        let cluster = &binding.spec.target_cluster;
        if EVICTED.is_set(binding)
            && let Some(uid) = self.world.placements.get(placement).and_then(|it| it.uid())
            && self.reports_orphan(cluster, placement, &uid)
        {
            let mut all = self.orphans.lock();
            all.entry(cluster.clone()).or_default().evicted.insert(uid);
        }
    }

    /// Wakes the placements when the hub learns what a cordoned cluster runs; they have passed it over until then.
    /// Forgets evictions once the cluster reports no orphans.
    pub(super) fn refresh_orphans(&self, name: &str) {
        let cordoned = self.world.cluster(name).filter(|it| is_cordoned(it));
        let known = cordoned.and_then(|it| self.known_orphans(&it));
        let agent = self.world.pull.agent(name);
        let mut all = self.orphans.lock();
        let mut record = all.remove(name).unwrap_or_default();
        if known.is_some() && known != record.announced {
            self.world.triggers.silence_ended(&self.world.placements);
        }
        record.announced = known;
        if agent.as_deref().and_then(orphans::reported).is_none() {
            record.evicted.clear();
        }
        if record != ClusterOrphans::default() {
            all.insert(name.to_owned(), record);
        }
    }

    fn known_orphans(&self, cluster: &MemberCluster) -> Option<KnownOrphans> {
        let name = cluster.name_any();
        match self.delivery_kind(cluster) {
            DeliveryKind::Push => {
                let running = self.connections.get(&name)?.member.running_placements();
                running.map(|_| KnownOrphans::Listed)
            }
            DeliveryKind::WindlassAgent if !self.awaits_new_agent(&name) => {
                let agent = self.world.pull.agent(&name)?;
                orphans::reported(&agent).map(|it| KnownOrphans::Reported(it.to_owned()))
            }
            DeliveryKind::WindlassAgent | DeliveryKind::KubeFleetAgent => None,
        }
    }

    /// A cluster for which a placement must wait with its first picks, or it would get those that answer first. The
    /// placement is woken when that changes.
    pub(crate) fn awaited_cluster(&self, placement: &Placement) -> Option<String> {
        let (key, policy) = (ObjectKey::of(placement), placement.spec.policy.as_ref()?);
        if policy.placement_type != Some(PlacementType::PickN)
            || self.world.bindings.count_by_parent(BY_PLACEMENT, &key) > 0
        {
            return None;
        }
        let mut unlisted = self.unlisted.lock();
        let cluster = unlisted.deadlines.keys().next()?.clone();
        unlisted.waiting.insert(key);
        Some(cluster)
    }

    /// Makes first picks wait for a cluster. Its list may take as long as any answer of a healthy cluster.
    pub(super) fn begin_list_wait(&self, name: &str) -> Instant {
        let deadline = clock::monotonic() + self.policy.unhealthy_threshold;
        let mut unlisted = self.unlisted.lock();
        *unlisted
            .deadlines
            .entry(name.to_owned())
            .or_insert(deadline)
    }

    /// Follows the first list of a new connection.
    pub(super) fn watch_first_list(&self, name: &str, member: Arc<Member>) {
        let (deadline, this, name) = (self.begin_list_wait(name), self.clone(), name.to_owned());
        clock::spawn("first list of applied works", async move {
            tokio::select! {
                biased;
                () = member.wait_for_works() => {}
                () = clock::sleep_until(deadline) => {}
            }
            this.end_list_wait_if_due(&name);
            this.refresh_orphans(&name);
        });
    }

    /// Call this when a cluster's list has ended, and after each of its reconciles.
    pub(super) fn end_list_wait_if_due(&self, name: &str) {
        let deadline = self.unlisted.lock().deadlines.get(name).copied();
        if deadline.is_none_or(|it| clock::monotonic() < it && self.is_answer_expected(name)) {
            return;
        }
        let mut unlisted = self.unlisted.lock();
        unlisted.deadlines.remove(name);
        let queue = &self.world.queues.placements;
        if unlisted.deadlines.is_empty() {
            for placement in std::mem::take(&mut unlisted.waiting) {
                queue.add(placement);
            }
        } else if unlisted.deadlines.keys().next().map(String::as_str) > Some(name) {
            for placement in &unlisted.waiting {
                queue.add_after(placement.clone(), STATUS_DEBOUNCE);
            }
        }
    }

    /// Whether a cluster has yet to show its apps, or whether the scheduler may pick it.
    fn is_answer_expected(&self, name: &str) -> bool {
        let cluster = self.world.cluster(name);
        let cluster = cluster.filter(|it| it.metadata.deletion_timestamp.is_none());
        let connection = self.connections.get(name).map(|it| it.clone());
        let Some((cluster, connection)) = cluster.zip(connection) else {
            return false;
        };
        let state = connection.state.lock().clone();
        match is_true(conditions_of(&cluster), condition_types::HEALTHY) {
            true => state.answered.is_none() || connection.member.is_listing_works(),
            false => state.healthy == Some(true) || !state.has_failed,
        }
    }
}
