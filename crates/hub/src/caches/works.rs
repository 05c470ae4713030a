//! Caches of the members' namespaces: the agents' reports, and the objects that the hub has created for them.

use std::sync::Arc;

use dashmap::DashMap;
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::api::rbac::v1::{ClusterRole, Role, RoleBinding};
use kube::core::PartialObjectMeta;
use kube::runtime::watcher;
use kube::{Api, Client, Resource, ResourceExt};
use windlass_api::pull::InternalMemberCluster;
use windlass_api::{ObjectKey, Time, labels, names};
use windlass_cluster::cache::OnChange;
use windlass_cluster::{Cache, CacheOptions, CacheSet, Change, Index, version};
use windlass_plan::cluster::MEMBER_AGENT;
use windlass_plan::works::meta::{WorkMeta, parent_of, trim};

use crate::caches::unindexed_options;
use crate::heartbeat::{Heartbeat, Moment};

/// Index of Works: their placement and cluster.
const BY_OWNER: &str = "owner";
/// The ClusterRole that exempts its subjects from the guard rails, if these are installed.
pub(crate) const BYPASS_ROLE: &str = "windlass-guard-rails-bypass";

/// Heartbeats of an agent, by the hub's clock.
pub(crate) type Heartbeats = Heartbeat<Option<Time>>;

/// Provides the change handlers for the caches of clusters in pull mode.
pub(crate) trait Triggers {
    /// Handles changes of InternalMemberClusters, which contain the agents' reports.
    fn agent(&self) -> OnChange<InternalMemberCluster>;
    /// Handles changes of a member's namespace, and of the objects that the hub created in it.
    fn prepared<K: Resource + 'static>(
        &self,
        namespace: impl Fn(&K) -> String + Send + Sync + 'static,
    ) -> OnChange<K>;
    /// Handles changes of the ClusterRole of the guard rails.
    fn guard_rails(
        &self,
        namespaces: &Cache<PartialObjectMeta<Namespace>>,
    ) -> OnChange<PartialObjectMeta<ClusterRole>>;
}

/// The caches that the hub needs for clusters in pull mode. Clones share their state.
#[derive(Clone)]
pub struct PullCaches {
    /// The Works, reduced to their metadata and the problems in their statuses.
    pub works: Cache<WorkMeta>,
    /// The instructions for agents, and their reports.
    pub internal: Cache<InternalMemberCluster>,
    /// The fleet's namespaces.
    pub namespaces: Cache<PartialObjectMeta<Namespace>>,
    /// Roles of agents.
    pub roles: Cache<Role>,
    /// Bindings of these Roles, and of the exemption from the guard rails.
    pub role_bindings: Cache<RoleBinding>,
    /// The ClusterRole of the guard rails, which exists only if they are installed.
    pub guard_rails: Cache<PartialObjectMeta<ClusterRole>>,
    last_heartbeat: Arc<DashMap<String, Heartbeats>>,
}

impl PullCaches {
    /// Starts the watches.
    pub(crate) fn start(
        client: &Client,
        caches: &CacheSet,
        triggers: &impl Triggers,
        on_work: OnChange<WorkMeta>,
    ) -> Self {
        let all = watcher::Config::default;
        let ours = || all().labels(&format!("{}=true", labels::IS_FLEET_RESOURCE));
        let last_heartbeat = Arc::default();
        let namespaces = caches.start(
            "members' namespaces",
            Api::all(client.clone()),
            ours(),
            unindexed_options(
                triggers.prepared(|namespace: &PartialObjectMeta<Namespace>| namespace.name_any()),
            ),
        );
        Self {
            works: caches.start(
                "works",
                Api::all(client.clone()),
                all(),
                CacheOptions {
                    indexes: vec![Index {
                        name: BY_OWNER,
                        values: |work| {
                            let member = work.namespace().unwrap_or_default();
                            vec![owner_index_key(&member, &parent_of(work))]
                        },
                    }],
                    trim: Some(trim),
                    on_change: on_work,
                },
            ),
            internal: caches.start(
                "internal member clusters",
                Api::all(client.clone()),
                all(),
                internal_cluster_options(triggers, Arc::clone(&last_heartbeat)),
            ),
            roles: caches.start(
                "members' roles",
                Api::all(client.clone()),
                ours(),
                unindexed_options(
                    triggers.prepared(|role: &Role| role.namespace().unwrap_or_default()),
                ),
            ),
            role_bindings: caches.start(
                "members' role bindings",
                Api::all(client.clone()),
                ours(),
                unindexed_options(
                    triggers
                        .prepared(|binding: &RoleBinding| binding.namespace().unwrap_or_default()),
                ),
            ),
            guard_rails: caches.start(
                "guard rails",
                Api::all(client.clone()),
                all().fields(&format!("metadata.name={BYPASS_ROLE}")),
                unindexed_options(triggers.guard_rails(&namespaces)),
            ),
            namespaces,
            last_heartbeat,
        }
    }

    /// Works of a placement for a cluster, by name.
    #[must_use]
    pub(crate) fn works_of(&self, cluster: &str, placement: &ObjectKey) -> Vec<Arc<WorkMeta>> {
        let member = names::member_namespace(cluster);
        self.works
            .by_index(BY_OWNER, &owner_index_key(&member, placement))
    }

    /// The instructions for a cluster's agent, and its report.
    #[must_use]
    pub fn agent(&self, cluster: &str) -> Option<Arc<InternalMemberCluster>> {
        self.internal.get(&ObjectKey::namespaced(
            names::member_namespace(cluster),
            cluster,
        ))
    }

    /// When the cluster's agent last sent a heartbeat.
    #[must_use]
    pub fn last_heartbeat(&self, cluster: &str) -> Heartbeats {
        let last_heartbeat = self.last_heartbeat.get(cluster);
        last_heartbeat
            .map(|last_heartbeat| last_heartbeat.clone())
            .unwrap_or_default()
    }

    /// Discards the recorded heartbeats of a cluster's agent.
    pub fn forget(&self, cluster: &str) {
        self.last_heartbeat.remove(cluster);
    }

    /// Whether guard rails are installed.
    #[must_use]
    pub(crate) fn has_guard_rails(&self) -> bool {
        !self.guard_rails.is_empty()
    }
}

fn owner_index_key(member_namespace: &str, placement: &ObjectKey) -> String {
    format!("{member_namespace}/{placement}")
}

/// Whether two versions of a Work are equivalent for the hub. The agent's finalizer makes no difference.
pub(crate) fn is_equivalent(old: &WorkMeta, new: &WorkMeta) -> bool {
    old.status == new.status
        && old.metadata.generation == new.metadata.generation
        && old.metadata.deletion_timestamp == new.metadata.deletion_timestamp
        && old.metadata.uid == new.metadata.uid
        && old.is_marked_as(new)
        && old.has_messages_of(new)
}

/// The placement and the cluster of a Work, as a value of the bindings' index.
pub(crate) fn target_index_key_of(work: &WorkMeta) -> Option<String> {
    let cluster = names::cluster_of_namespace(work.metadata.namespace.as_deref()?)?;
    Some(super::target_index_key(&parent_of(work), cluster))
}

/// Key of the binding that a Work belongs to.
pub(crate) fn binding_of(work: &WorkMeta) -> Option<ObjectKey> {
    let name = work.mark(labels::PARENT_BINDING)?;
    Some(ObjectKey::namespaced(parent_of(work).namespace, name))
}

fn internal_cluster_options(
    triggers: &impl Triggers,
    last_heartbeat: Arc<DashMap<String, Heartbeats>>,
) -> CacheOptions<InternalMemberCluster> {
    let trigger = triggers.agent();
    CacheOptions {
        on_change: Arc::new(move |change: &Change<InternalMemberCluster>| {
            let Some(cluster) = names::cluster_of_namespace(&change.key.namespace) else {
                return;
            };
            // Deleting the InternalMemberCluster does not count as a heartbeat.
            if let Some(agent) = &change.new {
                let now = Moment::now();
                let mut last_heartbeat = last_heartbeat.entry(cluster.to_owned()).or_default();
                // A restore has brought this heartbeat back, so it is no sign of life.
                if version(&**agent) < change.old.as_deref().and_then(version) {
                    *last_heartbeat = Heartbeats::default();
                }
                last_heartbeat.observe_report(heartbeat(agent), now);
            }
            trigger(change);
        }),
        ..Default::default()
    }
}

/// The time of the last heartbeat, by the agent's clock.
pub(crate) fn heartbeat(agent: &InternalMemberCluster) -> Option<Time> {
    let agents = agent.status.as_ref()?.agent_status.as_deref()?;
    let agent = agents.iter().find(|agent| agent.type_ == MEMBER_AGENT)?;
    agent.last_received_heartbeat.clone()
}
