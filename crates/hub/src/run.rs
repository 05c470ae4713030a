//! The hub's process: connects, starts, serves and ends.

use std::future::Future;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use windlass_addons::render::{self, Renderer};
use windlass_aggregator::StatusForm;
use windlass_api::ObjectKey;
use windlass_api::names::HUB_NAMESPACE;
use windlass_api::registry::keys;
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::lease::step::Timing;
use windlass_cluster::lease::unused;
use windlass_cluster::process::{Controllers, Identity, Process, ProcessError, Setup, Tasks};
use windlass_cluster::providers::Providers;
use windlass_cluster::{ConnectOptions, Discovery, Rate, Writer, testing};
use windlass_plan::selection::rules::ApiFilter;

use crate::addons::addon::AddonActor;
use crate::addons::repository::RepositoryActor;
use crate::authors::AuthorPolicyMonitor;
use crate::checks::CheckActor;
use crate::contents::Contents;
use crate::delivery::Delivery;
use crate::installed::{self, InstalledError, StartCheck};
use crate::log::LogActor;
use crate::members::{MemberPolicy, Members};
use crate::mirror::ReportBack;
use crate::observe::Observer;
use crate::override_snapshots::OverrideActor;
use crate::placement::actor::Actor;
use crate::queues::Queues;
use crate::secret_values;
use crate::select::{Resources, SelectionCaller};
use crate::storage::StorageMetricSource;
use crate::world::World;

/// Field manager of every write on the hub, and name of the lease.
pub const FIELD_MANAGER: &str = "windlass-hub";
/// The Lease of KubeFleet's hub.
pub const KUBEFLEET_LEASE: &str = "136224848560.hub.fleet.azure.com";
/// Why a hub without leader election ends.
const RESTORED: &str = "the API server was restored to an earlier state, so its caches are wrong";
/// Maximum number of bindings processed at the same time. It is high because each waits for its cluster, and few of
/// them belong to the same cluster. An idle worker costs little.
const DELIVERY_WORKERS: usize = 1024;
/// Maximum number of overrides processed at the same time.
const OVERRIDE_WORKERS: usize = 4;
/// Maximum number of add-on repositories read at the same time. Each may take a minute.
const REPOSITORY_WORKERS: usize = 16;
/// Maximum number of Addons processed at the same time. Each may wait for its repository. An idle worker costs
/// little.
const ADDON_WORKERS: usize = 256;
/// Maximum number of metric checks measured at the same time. Each may wait for its server.
const CHECK_WORKERS: usize = 256;
/// Maximum number of clusters processed at the same time. The probe of a cluster that hangs takes 10 s.
const CLUSTER_WORKERS: usize = 512;
/// Maximum number of writes to the hub at the same time, for delivery and for member clusters each.
const PARALLEL_WRITES: usize = 64;

/// Options of the hub.
#[derive(Clone, Debug)]
pub struct HubOptions {
    /// Kubeconfig of the hub's API server. If there is none, the process uses the cluster in which it runs, or
    /// outside a cluster the user's kubeconfig.
    pub kubeconfig: Option<PathBuf>,
    /// A context of the kubeconfig other than the current one.
    pub context: Option<String>,
    /// Address for metrics and probes; none: they are not served.
    pub metrics_bind_address: Option<SocketAddr>,
    /// A second address for metrics and probes.
    pub health_probe_bind_address: Option<SocketAddr>,
    /// Limit for the requests to the hub's API server; none: no limit.
    pub hub_rate: Option<Rate>,
    /// Maximum number of placements processed at the same time.
    pub placement_workers: usize,
    /// Whether members get ClusterProfiles, if that kind is installed.
    pub cluster_profiles: bool,
    /// The form of the status while clusters run different versions under the External strategy.
    pub status_form: StatusForm,
    /// A cluster is unhealthy if it has not answered for this long.
    pub member_unhealthy_threshold: Duration,
    /// The hub gives up a leaving cluster that it can't reach after this time.
    pub force_delete_wait: Duration,
    /// Kinds, objects and namespaces that can be placed.
    pub filter: ApiFilter,
    /// Namespace of the lease.
    pub leader_election_namespace: String,
    /// Path of Helm; none: `helm` in `PATH`.
    pub helm_binary: Option<PathBuf>,
    /// Times of the leader election; none: this process leads without an election.
    pub leader_election: Option<Timing>,
    /// The programs that may supply the credentials of member clusters.
    pub providers: Providers,
    /// How many bytes the etcd of the hub's cluster may hold.
    pub etcd_quota: u64,
    /// How much the hub checks of its own cluster before it starts.
    pub start_check: StartCheck,
}

/// Why the hub could not run.
#[derive(Debug, thiserror::Error)]
pub enum HubError {
    /// The process can't start or continue.
    #[error(transparent)]
    Process(#[from] ProcessError),
    /// The hub's cluster lacks a field of a CRD, or a right.
    #[error(transparent)]
    Installed(#[from] InstalledError),
    /// A metric is registered twice: a bug.
    #[error(transparent)]
    Metrics(#[from] prometheus::Error),
}

/// The default of etcd's `--quota-backend-bytes`, and of the hub's `--etcd-quota`.
pub const DEFAULT_ETCD_QUOTA: &str = "2Gi";

/// Runs the hub until `shutdown` is done.
///
/// # Errors
/// The hub can't start, or it was the leader and no longer is.
pub async fn run(
    options: HubOptions,
    shutdown: impl Future<Output = ()> + Send,
) -> Result<(), HubError> {
    run_boxed(options, Box::pin(shutdown)).await
}

/// The body of [`run`]. It has no type parameters and is not inlined, so that a crate that starts a hub does not
/// compile the whole hub again.
#[inline(never)]
fn run_boxed(
    options: HubOptions,
    shutdown: BoxFuture<'_, ()>,
) -> BoxFuture<'_, Result<(), HubError>> {
    Box::pin(run_until_shutdown(options, shutdown))
}

async fn run_until_shutdown(
    options: HubOptions,
    shutdown: BoxFuture<'_, ()>,
) -> Result<(), HubError> {
    let files = Files::of_process(options.kubeconfig.as_deref(), options.context.as_deref());
    let identity = Identity {
        field_manager: FIELD_MANAGER,
        reporter: keys::HUB_REPORTER,
    };
    let connection = ConnectOptions {
        rate: options.hub_rate,
        ..ConnectOptions::new("hub")
    };
    let mut setup = Setup::connect_to(identity, &files, connection).await?;
    setup.yield_to(
        ObjectKey::namespaced(HUB_NAMESPACE, KUBEFLEET_LEASE),
        "That is KubeFleet's hub, and two hubs would undo each other's work. Stop it, or install the chart with \
         kubefleet.takeOver=true (docs/operations/move-from-kubefleet.md)",
    );
    let queues = Queues::default();
    let observer = Observer::new(&setup.registry, &queues, setup.events.clone())?;
    let world = World::start(&setup.client, &setup.caches, queues, observer);
    let placements = world.placements.clone();
    world
        .observer
        .register_versions(&setup.registry, move || placements.list())?;
    let addresses = [
        options.metrics_bind_address,
        options.health_probe_bind_address,
    ];
    let addresses: Vec<SocketAddr> = addresses.into_iter().flatten().collect();
    let namespace = &options.leader_election_namespace;
    let process = setup
        .start(&addresses, namespace, options.leader_election)
        .await?;
    // The commands and the dashboard look for the lease only in the hub's namespace.
    let renews_lease = options.leader_election.is_some() && namespace == HUB_NAMESPACE;
    let client = process.setup.client.clone();
    let restores = options
        .leader_election
        .is_none()
        .then(|| world.restores.clone());
    let hub = HubControllers::new(options, &process, world)?;
    let mut is_restored = false;
    let end = async {
        let Some(restores) = restores else {
            return shutdown.await;
        };
        tokio::select! {
            biased;
            () = restores.arm_and_wait_for_restore() => is_restored = true,
            () = shutdown => {}
        }
    };
    let work = process.run(&hub, end);
    let result = match renews_lease {
        true => work.await,
        false => unused::mark_during(client, FIELD_MANAGER, HUB_NAMESPACE, work).await,
    };
    hub.actor.notifier.shut_down().await;
    match is_restored {
        true => Err(ProcessError::LeadershipLost(RESTORED.to_owned()).into()),
        false => result,
    }
}

/// The controllers of a hub, wired together.
struct HubControllers {
    world: World,
    members: Members,
    actor: Actor,
    overrides: OverrideActor,
    repositories: RepositoryActor,
    addons: AddonActor,
    checks: CheckActor,
    authors: Arc<AuthorPolicyMonitor>,
    delivery: Arc<Delivery>,
    placement_workers: usize,
    start_check: StartCheck,
}

impl HubControllers {
    /// Creates the actors and wires them together, without starting them.
    fn new(options: HubOptions, process: &Process, world: World) -> Result<Self, HubError> {
        let (setup, writer) = (
            &process.setup,
            process.writer.clone().skipping_managed_fields(),
        );
        let client = setup.client.clone();
        let policy = MemberPolicy {
            unhealthy_threshold: options.member_unhealthy_threshold,
            force_delete_wait: options.force_delete_wait,
            profiles: options.cluster_profiles,
        };
        let members = Members::new(
            world.clone(),
            writer.clone().with_concurrency(PARALLEL_WRITES),
            setup.requests.clone(),
            policy,
            options.providers.clone(),
            &setup.registry,
        )?;
        options.providers.register_metrics(&setup.registry)?;
        let confinement = options.filter.confinement().clone();
        let filter = options.filter.with_renders(world.addons.renders());
        let filter = Arc::new(filter);
        let contents = Contents::new(world.clone(), writer.clone(), Arc::clone(&filter));
        let storage = StorageMetricSource {
            caches: setup.caches.clone(),
            world: world.clone(),
            contents: contents.clone(),
            members: members.clone(),
        };
        storage.register(&setup.registry, options.etcd_quota)?;
        let triggers = world.triggers.clone();
        let discovery = Discovery::new(client.clone());
        let resources = Resources::new(
            SelectionCaller::Hub,
            client,
            discovery.clone(),
            (*filter).clone(),
            Arc::new(move |placement: &ObjectKey| triggers.selected(placement)),
        );
        let authors = Arc::new(AuthorPolicyMonitor::new(
            writer.clone(),
            resources.clone(),
            &confinement,
        ));
        let report_back = ReportBack::new(writer.clone(), discovery.clone(), resources.clone());
        let renderer = Renderer::new(options.helm_binary, render_limits());
        renderer.sweep();
        let addons = AddonActor::new(
            world.clone(),
            writer.clone(),
            resources.clone(),
            contents.clone(),
            discovery,
            Arc::clone(&filter),
            Arc::new(renderer),
        );
        let actor = Actor::new(
            world.clone(),
            writer.clone(),
            contents.clone(),
            resources,
            members.clone(),
            options.status_form,
            filter,
        );
        Ok(Self {
            overrides: OverrideActor::new(world.clone(), writer.clone()),
            repositories: RepositoryActor::new(world.clone(), writer.clone()),
            addons,
            authors,
            checks: CheckActor::new(
                world.clone(),
                members.clone(),
                writer.clone(),
                options.providers.clone(),
                &setup.registry,
            )?,
            delivery: Arc::new(Delivery::new(
                world.clone(),
                contents,
                members.clone(),
                writer.with_concurrency(PARALLEL_WRITES),
                report_back,
                confinement,
            )),
            world,
            members,
            actor,
            placement_workers: options.placement_workers.max(1),
            start_check: options.start_check,
        })
    }
}

impl Controllers for HubControllers {
    type Error = HubError;

    async fn check(&self, process: &Process) -> Result<(), HubError> {
        if self.start_check == StartCheck::Full {
            let client = process.setup.client.clone();
            let hub = Writer::new(client, FIELD_MANAGER);
            installed::check_rights(&hub).await?;
            self.members
                .set_may_read_secrets(installed::may_read_secrets(&hub).await);
        }
        Ok(())
    }

    /// Every process connects to the members; only the leader does the rest.
    async fn start(&self, process: &Process, workers: &mut Tasks) -> Result<(), HubError> {
        let (lead, client) = (&process.lead, process.setup.client.clone());
        installed::check_crds(&Writer::new(client, FIELD_MANAGER), self.start_check).await?;
        installed::report_missing_apis(&process.setup.client).await;
        self.members.identify(lead.seat()).await;
        process.setup.caches.wait_synced().await;
        tracing::info!("the hub is in sync");
        self.members.connect_all().await;
        workers.spawn_many("clusters", CLUSTER_WORKERS, || self.members.clone().work());
        lead.leads().await;
        process.setup.caches.wait_until_healthy().await;
        // A GitOps tool needs the namespace before it can apply the first app with a Secret.
        if self.start_check == StartCheck::Full
            && let Err(error) = secret_values::create_namespace(&process.writer).await
        {
            tracing::warn!(%error, "can't create the namespace for the values of Secrets");
        }
        self.members.lead();
        self.world.addons.lead();
        self.world.observer.lead();
        // Heartbeats that arrived while this process could not write have had no effect yet.
        let members = self.members.clone();
        workers.spawn(
            "leads again",
            lead.each_time_again(Box::new(move || members.lead())),
        );
        let (world, writer) = (self.world.clone(), process.writer.clone());
        let log = LogActor::start(world, writer, &process.setup.caches);
        workers.spawn("logs", log.run());
        workers.spawn_many("overrides", OVERRIDE_WORKERS, || {
            self.overrides.clone().work()
        });
        workers.spawn_many("repositories", REPOSITORY_WORKERS, || {
            self.repositories.clone().work()
        });
        workers.spawn_many("addons", ADDON_WORKERS, || self.addons.clone().work());
        workers.spawn("envelope authors", Arc::clone(&self.authors).run());
        workers.spawn_many("checks", CHECK_WORKERS, || self.checks.clone().run_worker());
        workers.spawn_many("placements", self.placement_workers, || {
            self.actor.clone().work()
        });
        workers.spawn_many("delivery", DELIVERY_WORKERS, || {
            Arc::clone(&self.delivery).work()
        });
        Ok(())
    }

    fn close(&self) {
        let queues = &self.world.queues;
        queues.placements.shutdown();
        queues.bindings.shutdown();
        queues.clusters.shutdown();
        queues.overrides.shutdown();
        queues.repositories.shutdown();
        queues.addons.shutdown();
        queues.checks.shutdown();
        queues.log.queue.shutdown();
        self.world.classes.stop();
    }
}

/// The usual limits, unless a test sets another timeout.
fn render_limits() -> render::Limits {
    let mut limits = render::Limits::default();
    let given = testing::setting("WINDLASS_RENDER_SECONDS");
    if let Some(seconds) = given.and_then(|seconds| seconds.parse().ok()) {
        limits.time = std::time::Duration::from_secs(seconds);
    }
    limits
}
