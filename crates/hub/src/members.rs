//! Member clusters in push mode: the hub connects to them, monitors them, and removes them in an orderly way.
//!
//! Each reconcile of a cluster connects to it (again if its Secret has changed), probes it, renews its token, and
//! writes its status if that has changed. Liveness is kept in memory and measured with the monotonic clock. After a
//! restart, no cluster is unhealthy before a full threshold has passed (docs/development/design.md#heartbeats).

pub mod claims;
mod connect;
mod contact;
mod delivery_kind;
pub mod facts;
mod failover;
pub mod former;
mod kind;
pub(crate) mod leave;
pub(crate) mod left_behind;
pub(crate) mod migrate;
mod namespaces;
mod orphans;
mod own_cluster;
mod probe;
pub(crate) mod profile;
pub(crate) mod profiles;
pub mod pull;
mod replaced;
mod serving;
pub mod sidecars;
pub mod status;
mod tokens;
mod trial;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use dashmap::{DashMap, DashSet};
use jiff::Timestamp;
use kube::{Client, ResourceExt};
use parking_lot::Mutex;
use prometheus::{IntGaugeVec, Registry};
use tokio::sync::{OnceCell, Semaphore};
use windlass_api::member::LeftData;
use windlass_api::member::{MemberCluster, MemberClusterStatus};
use windlass_api::scoped::Binding;
use windlass_api::{ObjectKey, finalizers, labels};
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::lease::lead::Seat;
use windlass_cluster::providers::{Providers, TokenSource};
use windlass_cluster::worker::Next;
use windlass_cluster::{ApiError, RequestCounter, Writer};
use windlass_member::Member;
use windlass_member::claim::Elsewhere;
use windlass_member::lifetime::TokenLifetime;
use windlass_member::properties::Collector;
pub(crate) use windlass_plan::works::agent::DeliveryKind;
use windlass_status::digest::Digest;

use self::former::Former;
use self::migrate::Mode;
use self::probe::Liveness;
use self::profiles::Profiles;
use self::status::Endpoint;
use self::tokens::{RotationRefusal, TokenSeries};
use crate::heartbeat::align_probe_delay;
use crate::observe::gauges::register_gauge;
use crate::observe::{Skipped, skipped};
use crate::worker::run_worker;
use crate::world::World;

/// Maximum number of clusters that are prepared for their agents at the same time.
const PREPARING: usize = 32;

/// How clusters are monitored.
#[derive(Clone, Copy, Debug)]
pub struct MemberPolicy {
    /// A cluster is unhealthy if it has not answered for this long.
    pub unhealthy_threshold: Duration,
    /// The hub gives up a leaving cluster that it can't reach after this time.
    pub force_delete_wait: Duration,
    /// Whether members get ClusterProfiles, if that kind is installed.
    pub profiles: bool,
}

/// The controller of MemberClusters, which also owns the connections to them. Clones share their state.
#[derive(Clone)]
pub struct Members {
    world: World,
    writer: Writer,
    requests: RequestCounter,
    policy: MemberPolicy,
    started: Instant,
    connections: Arc<DashMap<String, PushConnection>>,
    revocations: Arc<DashMap<String, leave::RevocationProgress>>,
    /// Leaving clusters whose MemberClusters somebody has deleted, not only the CustomResourceDefinition.
    asked_to_leave: Arc<DashSet<String>>,
    /// Bindings that wait for their turn in the rollout, as reported by delivery.
    held: Arc<DashSet<ObjectKey>>,
    profiles: Profiles,
    agents: Arc<DashMap<String, pull::TrackedAgent>>,
    /// Limits how many clusters are prepared for their agents at a time, so that the first ones join early.
    preparing: Arc<Semaphore>,
    /// When the most recent new agent sent its first report.
    last_arrival: Arc<Mutex<Option<Instant>>>,
    /// The last contact with each cluster, as last passed on to placements.
    contacts: Arc<DashMap<String, Timestamp>>,
    /// Clusters whose bindings wait for the next contact.
    awaiting_contact: Arc<DashSet<String>>,
    /// The identity of this hub and of this process.
    identity: Arc<OnceLock<(String, Seat)>>,
    /// Which other hub manages a cluster, as of the last check.
    elsewhere: Arc<DashMap<String, Option<Elsewhere>>>,
    /// By cluster: the UID of its MemberCluster, and whether its agent runs on the hub's own cluster.
    agent_places: Arc<DashMap<String, (Option<String>, bool)>>,
    identities: Arc<DashMap<String, replaced::SeenIdentity>>,
    /// Whether the hub's rights are narrowed so that it can't let agents read Secrets.
    lacks_secret_rights: Arc<AtomicBool>,
    /// Set once a list has filled `agent_places`.
    agents_located: Arc<OnceCell<()>>,
    /// When this process saw its first ResourcePlacement.
    namespaces_asked: Arc<OnceLock<Instant>>,
    unlisted: Arc<Mutex<orphans::UnlistedClusters>>,
    orphans: Arc<Mutex<BTreeMap<String, orphans::ClusterOrphans>>>,
    healthy: IntGaugeVec,
    claimed: IntGaugeVec,
    token_series: TokenSeries,
    providers: Providers,
}

/// A connected cluster.
#[derive(Clone)]
struct PushConnection {
    member: Arc<Member>,
    client: Client,
    /// Digest of the stored kubeconfig, to detect a rotated one.
    secret: Digest,
    /// The cluster that the credentials are for, if `join` has recorded that.
    cluster_uid: Option<String>,
    lifetime: Option<TokenLifetime>,
    refusal: Arc<Mutex<Option<RotationRefusal>>>,
    /// The tokens of its credential provider, if it has one.
    tokens: Option<TokenSource>,
    endpoint: Option<Endpoint>,
    collector: Arc<Collector>,
    state: Arc<Mutex<Liveness>>,
}

impl Members {
    /// Creates the controller without starting it.
    ///
    /// # Errors
    /// A metric of the same name is already registered.
    pub fn new(
        world: World,
        writer: Writer,
        requests: RequestCounter,
        policy: MemberPolicy,
        providers: Providers,
        registry: &Registry,
    ) -> Result<Self, prometheus::Error> {
        let gauge = |name, help| register_gauge(registry, name, help, &["cluster"]);
        Ok(Self {
            profiles: Profiles::start(world.clone(), writer.clone(), policy.profiles),
            world,
            writer,
            requests,
            policy,
            started: clock::monotonic(),
            connections: Arc::default(),
            revocations: Arc::default(),
            asked_to_leave: Arc::default(),
            held: Arc::default(),
            agents: Arc::default(),
            preparing: Arc::new(Semaphore::new(PREPARING)),
            last_arrival: Arc::default(),
            contacts: Arc::default(),
            awaiting_contact: Arc::default(),
            identity: Arc::default(),
            elsewhere: Arc::default(),
            agent_places: Arc::default(),
            lacks_secret_rights: Arc::default(),
            identities: Arc::default(),
            agents_located: Arc::default(),
            namespaces_asked: Arc::default(),
            orphans: Arc::default(),
            unlisted: Arc::default(),
            healthy: gauge(
                "windlass_member_healthy",
                "1 if a member cluster answers, else 0.",
            )?,
            claimed: gauge(
                "windlass_member_claimed",
                "1 if this hub manages a member cluster, 0 if another hub does.",
            )?,
            token_series: TokenSeries::new(registry)?,
            providers,
        })
    }

    /// Reconciles clusters until the queue is closed.
    pub async fn work(self) {
        let queue = self.world.queues.clusters.clone();
        let this = &self;
        run_worker(queue, "cluster", |name| async move {
            let next = this.reconcile(&name).await;
            this.end_list_wait_if_due(&name);
            this.refresh_orphans(&name);
            next
        })
        .await;
    }

    /// The engine of a connected cluster. Returns `None` while the cluster does not answer; its bindings and placements
    /// are woken when it does.
    #[must_use]
    pub fn get(&self, cluster: &str) -> Option<Arc<Member>> {
        let connection = self.connections.get(cluster)?;
        let silent = connection.state.lock().healthy == Some(false);
        let is_replaced = self.has_cluster_uid_mismatch(cluster, connection.cluster_uid.as_ref());
        (!silent && !is_replaced).then(|| Arc::clone(&connection.member))
    }

    /// The clusters of these bindings that have stopped answering, or whose agents have stopped reporting.
    #[must_use]
    pub fn unreachable(&self, bindings: &[Arc<Binding>]) -> BTreeSet<String> {
        bindings
            .iter()
            .map(|binding| &binding.spec.target_cluster)
            .filter(|cluster| self.is_unreachable(cluster))
            .cloned()
            .collect()
    }

    /// Whether a cluster has stopped answering, or its agent has stopped reporting.
    fn is_unreachable(&self, name: &str) -> bool {
        let cluster = self.world.cluster(name);
        cluster.is_some_and(|cluster| self.is_cluster_unreachable(&cluster))
    }

    pub(crate) fn is_cluster_unreachable(&self, cluster: &MemberCluster) -> bool {
        let name = cluster.name_any();
        if !cluster.is_push() {
            return self.is_agent_silent(&name);
        }
        self.connections
            .get(&name)
            .is_none_or(|c| c.state.lock().healthy == Some(false))
    }

    /// Reconciles a cluster and its ClusterProfile. If the cluster leaves, the profile is deleted first.
    async fn reconcile(&self, name: &str) -> Result<Next, ApiError> {
        if self.is_leaving(name) {
            self.sync_profile(name).await;
            let withdrawn = self.update_failover_condition(name).await;
            let next = self.reconcile_cluster(name).await;
            return withdrawn.and(next);
        }
        let before = self.last_known_contact(name);
        let next = self.reconcile_cluster(name).await;
        self.record_contact(name, before);
        // A cluster whose reconcile fails must not block the line.
        let turn = self.update_failover_condition(name).await;
        let next = match (next?, self.sync_profile(name).await) {
            (Next::Event, Some(wait)) => Next::After(wait),
            (next, _) => next,
        };
        Ok(next.sooner(turn?))
    }

    async fn reconcile_cluster(&self, name: &str) -> Result<Next, ApiError> {
        let Some(cluster) = self.world.cluster(name) else {
            let known = self.agents.remove(name).is_some();
            if self.disconnect(name).is_some() || known {
                self.remove_metrics(name);
            }
            self.world.pull.forget(name);
            self.contacts.remove(name);
            self.asked_to_leave.remove(name);
            self.awaiting_contact.remove(name);
            self.world.triggers.on_cluster_contact(name);
            self.agent_places.remove(name);
            self.identities.remove(name);
            self.world.queues.failovers.set_lacks_nodes(name, false);
            return self.clear_orphaned_namespace(name).await;
        };
        let cluster = self.protect_sources(cluster).await?;
        let stays = cluster.metadata.deletion_timestamp.is_none();
        let migrates = self
            .changes_to(&cluster)
            .filter(|_| stays && self.writer.gate().is_open());
        let cluster = if migrates.is_none() {
            self.clear_cancelled_migration(cluster).await?
        } else {
            cluster
        };
        match (cluster.is_push(), migrates) {
            (true, None) => self.reconcile_push(cluster).await,
            (false, None) => self.reconcile_pull(cluster).await,
            (false, Some(Mode::Push)) => self.prepare_migration_to_push(&cluster).await,
            (true, Some(Mode::Push)) => {
                self.reconcile_push(cluster).await?;
                self.finish_migration_to_push(name).await
            }
            (true, Some(Mode::Pull)) => {
                self.reconcile_push(cluster).await?;
                self.prepare_migration_to_pull(name).await
            }
            (false, Some(Mode::Pull)) => {
                self.reconcile_pull(cluster).await?;
                self.finish_migration_to_pull(name).await
            }
        }
    }

    /// One reconcile of a cluster in push mode.
    async fn reconcile_push(&self, cluster: Arc<MemberCluster>) -> Result<Next, ApiError> {
        let name = &cluster.name_any();
        if !self.writer.gate().is_open() {
            return Ok(self.reconcile_as_standby(name, &cluster).await);
        }
        if cluster.metadata.deletion_timestamp.is_some() {
            return self.reconcile_leave(&cluster).await;
        }
        // Drop the state of an earlier membership that ended without this process.
        self.revocations.remove(name);
        self.asked_to_leave.remove(name);
        if cluster.status.is_none() && !self.connections.contains_key(name) {
            self.begin_list_wait(name);
        }
        let cluster = self.ensure_finalizer_and_labels(cluster).await?;
        let request = self.pending_provider_test(name);
        let invalid = self.connect(name).await.err();
        let mut failure = invalid.clone();
        let connection = self
            .connections
            .get(name)
            .map(|connection| connection.clone());
        if let Some(connection) = &connection {
            if let Some(request) = &request {
                connection.begin_provider_test(request);
            }
            failure = self.probe(name, connection).await;
            if failure.is_none() {
                self.check_ownership_lock(name, connection).await;
            }
            if let Err(error) = self.renew_token_if_due(&cluster, connection).await {
                tracing::warn!(error = error.message(), "can't renew the token; will retry");
            }
            if self.wants_namespaces(&cluster) {
                connection.collector.watch_namespaces().await;
            }
        }
        let uid = connection.as_ref().and_then(|it| it.member.cluster_uid());
        let cluster = self.track_identity(cluster, uid).await?;
        let facts = self.collect_status_facts(&cluster, connection.as_ref(), invalid);
        let left_data = match connection.as_ref().filter(|_| failure.is_none()) {
            Some(connection) => connection.member.left_data().await,
            None => None,
        };
        if let Some(status) =
            self.desired_push_status(&cluster, connection.as_ref(), &facts, left_data)
        {
            self.put_status(&cluster, status).await?;
        } else {
            skipped(Skipped::Cluster);
        }
        if let Some(request) = request {
            self.write_provider_test_result(&request, connection.as_ref(), failure)
                .await?;
        }
        let recheck = connection.and_then(|connection| connection.first_list_recheck_delay(&facts));
        Ok(Next::After(self.next_probe_delay(&cluster)).sooner(recheck))
    }

    /// The status to write for a cluster in push mode; none if it is up to date.
    fn desired_push_status(
        &self,
        cluster: &MemberCluster,
        connection: Option<&PushConnection>,
        facts: &status::Facts,
        left_data: Option<Vec<LeftData>>,
    ) -> Option<MemberClusterStatus> {
        let source = connection.map_or(status::MemberCredentialSource::Token, |it| {
            it.credential_source(cluster)
        });
        let mut next = status::desired_status(cluster, facts, source, clock::now());
        if let Some(PushConnection { collector, .. }) = connection {
            if let Some(custom) = collector.custom() {
                status::add_custom_properties(cluster, &mut next, &custom, clock::now());
            }
            collector.hosting_state().write_to_status(
                next.conditions.get_or_insert_default(),
                &mut next.namespaces,
                cluster.metadata.generation,
                clock::now(),
            );
        }
        next.left_data = left_data.unwrap_or_else(|| LeftData::on(cluster).to_vec());
        self.set_serving_condition(cluster, &mut next);
        self.status_with_ownership_lock(cluster, status::status_if_changed(cluster, next))
    }

    /// While another process is the leader: connects to the cluster and probes it, so that this process is ready to
    /// lead, but writes nothing.
    async fn reconcile_as_standby(&self, name: &str, cluster: &MemberCluster) -> Next {
        if let Err(problem) = self.connect(name).await {
            tracing::debug!(cluster = name, trouble = problem, "not connected");
        }
        let connection = self
            .connections
            .get(name)
            .map(|connection| connection.clone());
        if let Some(connection) = connection {
            self.probe(name, &connection).await;
        }
        Next::After(self.next_probe_delay(cluster))
    }

    /// Reconciles every cluster, because this process is now the leader.
    pub fn lead(&self) {
        self.world.triggers.on_started_leading();
        for cluster in self.world.clusters.list() {
            self.world.queues.clusters.add(cluster.name_any());
        }
        for name in self.terminating_namespace_clusters() {
            self.world.queues.clusters.add(name);
        }
    }

    /// Removes the metrics of a cluster that has left.
    fn remove_metrics(&self, name: &str) {
        self.requests.forget(name);
        // An error only means that the series is already gone.
        drop(self.healthy.remove_label_values(&[name]));
        drop(self.claimed.remove_label_values(&[name]));
        self.elsewhere.remove(name);
        self.token_series.set(name, None);
    }

    /// Sets the finalizer and the label with the cluster's own name in one write. A cluster that comes back gets its
    /// labels and taints with that write, before any placement can select it.
    async fn ensure_finalizer_and_labels(
        &self,
        cluster: Arc<MemberCluster>,
    ) -> Result<Arc<MemberCluster>, ApiError> {
        if finalizers::has(&*cluster, labels::MEMBER_FINALIZER)
            && cluster.labels().get(labels::MEMBER_NAME) == cluster.metadata.name.as_ref()
        {
            return Ok(cluster);
        }
        let mut changed = (*cluster).clone();
        let former = self.load_former_record(&cluster).await?;
        if let Some(former) = &former {
            former.restore(&mut changed);
        }
        finalizers::add(&mut changed, labels::MEMBER_FINALIZER);
        let name = cluster.name_any();
        changed
            .labels_mut()
            .insert(labels::MEMBER_NAME.to_owned(), name);
        let live = self.put_cluster(&changed).await?;
        if former.is_some() {
            tracing::info!("the cluster has its earlier labels and taints again");
            Former::forget(&self.writer, &live.name_any()).await?;
        }
        Ok(Arc::new(live))
    }

    fn probe_period(&self, cluster: &MemberCluster) -> Duration {
        let seconds = pull::objects::period(cluster);
        Duration::from_secs(seconds.unsigned_abs().into()).min(self.policy.unhealthy_threshold / 3)
    }

    fn next_probe_delay(&self, cluster: &MemberCluster) -> Duration {
        let wait = clock::jitter(self.probe_period(cluster), 0.1);
        align_probe_delay(
            wait,
            clock::monotonic().saturating_duration_since(self.started),
        )
    }

    /// Reconciles everything that depends on the cluster.
    fn wake_dependents(&self, cluster: &str) {
        self.world.triggers.health(cluster, &self.world.bindings);
    }

    /// Writes a cluster's spec and metadata, and puts the result into the cache.
    async fn put_cluster(&self, changed: &MemberCluster) -> Result<MemberCluster, ApiError> {
        let live = self.writer.replace(changed).await?;
        self.world.clusters.observe(live.clone());
        Ok(live)
    }

    async fn put_status(
        &self,
        cluster: &MemberCluster,
        status: MemberClusterStatus,
    ) -> Result<MemberCluster, ApiError> {
        // Leaving and migrating take several steps, and the status of each one triggers the next.
        let is_steady =
            cluster.metadata.deletion_timestamp.is_none() && self.changes_to(cluster).is_none();
        let _own = is_steady.then(|| self.world.queues.own.begin_write(cluster, &status));
        let mut changed = cluster.clone();
        changed.status = Some(status);
        let live = self.writer.replace_status(&changed).await?;
        let new = live.status.as_ref();
        self.world.observer.cluster_status(cluster, new);
        self.world.clusters.observe(live.clone());
        Ok(live)
    }
}
