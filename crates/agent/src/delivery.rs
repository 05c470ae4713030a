//! Carries out the hub's desired states ([`windlass_plan::works::agent`]) with the apply engine, and reports the
//! results.
//!
//! The first matching row applies to a placement:
//!
//! | the hub | what the agent does |
//! |---|---|
//! | has asked the agent to leave | nothing |
//! | has not answered since the agent started | repairs the version in its copy, if the AppliedWork exists |
//! | has paused a desired state that the agent has declined | only reports whether the copy that runs is available |
//! | has no Work, or has paused its desired state | forgets the placement, and leaves its objects unchanged |
//! | has a desired state, and all Works that it lists | carries it out, and reports |
//! | has a desired state, but not the values of its Secrets | repairs the last version, and reports that |
//! | is still writing the Works, or they have no desired state in the agent's protocol | repairs the last version |
//!
//! Syncs and reports have separate queues, so a hub that hangs does not delay a repair.

mod copies;
mod inquiry;
mod loaded;
mod reporter;
mod status;
mod sync;
mod values;
mod work;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use kube::runtime::watcher;
use kube::{Api, Client};
use parking_lot::Mutex;
use prometheus::{IntCounterVec, IntGauge, Opts, Registry};
use tokio::sync::{RwLock, watch};
use windlass_api::member::LeftData;
use windlass_api::{ObjectKey, names};
use windlass_cluster::cache::OnChange;
use windlass_cluster::process::Tasks;
use windlass_cluster::signal::Signal;
use windlass_cluster::worker::{self, Next};
use windlass_cluster::{ApiError, Cache, CacheOptions, Gate, Queue, Writer, clock};
use windlass_member::watches::Wake;
use windlass_member::{Member, MemberOptions};
use windlass_objects::sync::{State, SyncedObjects};
use windlass_plan::works::agent::report::AgentReport;
use windlass_plan::works::names::placements_of;

use self::copies::LocalCopyStore;
use self::loaded::{CompiledRulesCache, LoadedDesiredState};
use self::reporter::Reporter;
use self::sync::{AgentSyncEngine, AgentSyncResult, PlacementSyncState};
use self::work::{BY_PLACEMENT, HubWork, StoredDesiredState};

/// How long a new leader waits for the hub before it uses its copies, which may be outdated.
const HUB_WAIT: Duration = Duration::from_secs(5);
/// Number of placements that are delivered at once.
const WORKERS: usize = 4;
/// Number of reports that are sent at once.
const REPORTERS: usize = 2;

/// The Secret on the member that exists while the agent may repair the objects of an AppliedWork.
#[must_use]
pub fn copy_name(applied_work: &str) -> String {
    copies::copy_secret_name(applied_work, 0)
}

/// What a [`Delivery`] needs.
pub(crate) struct DeliveryOptions {
    /// The cluster's name in the fleet.
    pub cluster: String,
    /// The client for the hub's API server.
    pub hub: Client,
    /// The client for the member's API server.
    pub member: Client,
    /// The gate that all writes must pass.
    pub gate: Gate,
    /// Notified when the orphans may have changed.
    pub changed: Signal,
}

/// The hub's last instruction about the cluster's membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DesiredMembership {
    Unknown,
    Joined,
    Left,
}

#[derive(PartialEq, Eq)]
enum Loading {
    /// Also if the agent waits for a Work, because its watch reports that.
    Done,
    LacksValues,
}

/// Delivers the placements of one cluster. Placements are known by the name of their first Work.
pub(crate) struct Delivery {
    namespace: String,
    works: Cache<HubWork>,
    /// Those in the same namespace on the hub.
    secrets: Api<Secret>,
    engine: AgentSyncEngine,
    copies: LocalCopyStore,
    reporter: Arc<Reporter>,
    rules: CompiledRulesCache,
    queue: Queue<String>,
    placements: Mutex<BTreeMap<String, PlacementSyncState>>,
    /// The AppliedWorks of the copies that wait for their turn, by the name of the first Work.
    waiting_copies: Mutex<BTreeMap<String, String>>,
    membership: watch::Sender<DesiredMembership>,
    /// Whether the copies are loaded, and the hub has answered or is overdue.
    is_started: AtomicBool,
    /// Syncs share this lock, so that leaving can wait for them.
    syncs: RwLock<()>,
    changed: Signal,
    count: IntGauge,
    reconciles: IntCounterVec,
}

impl Delivery {
    /// Starts the watches on the hub and on the member. Nothing is written before [`Self::run`].
    ///
    /// # Errors
    /// A metric is registered twice.
    pub(crate) fn new(
        options: &DeliveryOptions,
        registry: &Registry,
    ) -> prometheus::Result<Arc<Self>> {
        let count = IntGauge::new(
            "windlass_agent_placements",
            "Placements that the agent manages",
        )?;
        let about = "Passes of the agent over a placement, by result";
        let opts = Opts::new("windlass_agent_reconciles_total", about);
        let reconciles = IntCounterVec::new(opts, &["result"])?;
        registry.register(Box::new(count.clone()))?;
        registry.register(Box::new(reconciles.clone()))?;
        let writer = |client: &Client| {
            Writer::new(client.clone(), names::AGENT).with_gate(options.gate.clone())
        };
        let (queue, namespace) = (Queue::new(), names::member_namespace(&options.cluster));
        let reporter = Arc::new(Reporter::new(writer(&options.hub), namespace.clone()));
        let cache = CacheOptions {
            indexes: vec![HubWork::placement_index()],
            on_change: on_work_change(queue.clone(), Arc::clone(&reporter)),
            ..CacheOptions::default()
        };
        let api = Api::namespaced(options.hub.clone(), &namespace);
        let member = Member::start(MemberOptions {
            cluster: options.cluster.clone(),
            client: options.member.clone(),
            gate: options.gate.clone(),
            wake: on_object_change(queue.clone()),
            concurrency: 8,
        });
        Ok(Arc::new(Self {
            works: Cache::start("works", api, watcher::Config::default(), cache),
            secrets: Api::namespaced(options.hub.clone(), &namespace),
            engine: AgentSyncEngine::new(member, namespace.clone()),
            copies: LocalCopyStore::new(
                writer(&options.member),
                &options.cluster,
                queue.clone(),
                registry,
            )?,
            rules: CompiledRulesCache::default(),
            placements: Mutex::default(),
            waiting_copies: Mutex::default(),
            membership: watch::Sender::new(DesiredMembership::Unknown),
            is_started: AtomicBool::new(false),
            syncs: RwLock::default(),
            changed: options.changed.clone(),
            namespace,
            reporter,
            queue,
            count,
            reconciles,
        }))
    }

    /// Starts the workers. Call it once, when the process leads.
    pub(crate) fn run(self: &Arc<Self>, tasks: &mut Tasks) {
        tasks.spawn(
            "start of delivery",
            Arc::clone(self).start_from_local_copies(),
        );
        tasks.spawn_many("delivery", WORKERS, || Arc::clone(self).run_worker());
        tasks.spawn_many("reports", REPORTERS, || {
            Arc::clone(&self.reporter).run_worker(self.works.clone())
        });
    }

    /// Records that the hub wants the cluster in the fleet. The agent uses the hub's Works only after this call.
    pub(crate) fn join(&self) {
        if self.membership.send_replace(DesiredMembership::Joined) != DesiredMembership::Joined {
            self.wake_all();
        }
    }

    /// Stops all deliveries and deletes the copies. The placed objects stay unchanged. Safe to repeat.
    ///
    /// # Errors
    /// The member did not answer.
    pub(crate) async fn leave(&self) -> Result<(), ApiError> {
        self.membership.send_replace(DesiredMembership::Left);
        let _exclusive = self.syncs.write().await;
        let mut names: Vec<String> = self.placements.lock().keys().cloned().collect();
        names.extend(self.waiting_copies.lock().keys().cloned());
        for name in names {
            self.forget(&name).await;
        }
        self.copies.delete_all().await
    }

    /// Why the watch of the hub's Works does not work, if it does not.
    #[must_use]
    pub(crate) fn hub_failure(&self) -> Option<ApiError> {
        self.works.failure()
    }

    /// Waits for the first lists of AppliedWorks and Works.
    pub(crate) async fn wait_listed(&self) {
        self.engine.member.wait_for_works().await;
        self.works.wait_synced_or_failed().await;
    }

    pub(crate) fn has_current_works(&self) -> bool {
        self.works.is_synced() && self.works.failure().is_none()
    }

    /// See [`windlass_member::Member::left_data`].
    pub(crate) async fn left_data(&self) -> Option<Vec<LeftData>> {
        self.engine.member.left_data().await
    }

    /// The placements that run here and are not known to have a Work, with their UIDs; none before the first list.
    pub(crate) fn possible_orphans(&self) -> Option<BTreeMap<ObjectKey, String>> {
        let mut all = self.engine.member.running_placements()?;
        if self.has_current_works() {
            all.retain(|it, _| {
                self.works
                    .keys_by_index(BY_PLACEMENT, &it.to_string())
                    .is_empty()
            });
        }
        Some(all)
    }

    pub(crate) fn member(&self) -> &Member {
        &self.engine.member
    }

    /// Closes the queues, so that no new sync starts.
    pub(crate) fn close(&self) {
        self.queue.shutdown();
        self.reporter.close();
    }

    /// Ends the watches.
    pub(crate) fn stop(&self) {
        self.works.stop();
        self.copies.stop();
        self.engine.member.stop();
    }

    /// Loads the copies, and starts with them if the hub does not answer.
    async fn start_from_local_copies(self: Arc<Self>) {
        let exclusive = self.syncs.write().await;
        for (name, stored) in self.copies.load().await {
            if let Some(loaded) = LoadedDesiredState::of(&stored, &self.rules) {
                self.placements
                    .lock()
                    .insert(name, PlacementSyncState::new(loaded));
            }
        }
        drop(exclusive);
        let online = || async {
            self.works.wait_synced().await;
            let mut membership = self.membership.subscribe();
            drop(
                membership
                    .wait_for(|it| *it != DesiredMembership::Unknown)
                    .await,
            );
        };
        if tokio::time::timeout(HUB_WAIT, online()).await.is_err() {
            let placements = self.placements.lock().len();
            tracing::warn!(
                placements,
                "the hub does not answer; the agent uses its copies"
            );
            self.is_started.store(true, Ordering::SeqCst);
            self.wake_all();
            online().await;
        }
        self.is_started.store(true, Ordering::SeqCst);
        self.wake_all();
    }

    fn wake_all(&self) {
        let works = self.works.list();
        let heads = works
            .iter()
            .filter(|work| work.desired_state_json().is_some());
        let mut names: Vec<String> = heads.map(|work| work.name().to_owned()).collect();
        names.extend(self.copies.names());
        names.extend(self.placements.lock().keys().cloned());
        for name in names {
            self.queue.add_initial(name);
        }
    }

    async fn run_worker(self: Arc<Self>) {
        let span = |name: &String| tracing::error_span!("work", work = name);
        let count = |_, failed| {
            let result = if failed { "error" } else { "success" };
            self.reconciles.with_label_values(&[result]).inc();
        };
        let this = &self;
        let process = |name: String| async move { this.sync_placement(&name).await };
        worker::work(self.queue.clone(), span, count, process).await;
    }

    async fn sync_placement(&self, name: &str) -> Result<Next, ApiError> {
        let _shared = self.syncs.read().await;
        let membership = *self.membership.borrow();
        if membership == DesiredMembership::Left || !self.is_started.load(Ordering::SeqCst) {
            return Ok(Next::Event);
        }
        let is_online = membership == DesiredMembership::Joined && self.works.is_synced();
        let key = ObjectKey::namespaced(&self.namespace, name);
        let head = self.works.get(&key).filter(|_| is_online);
        let is_withdrawn = match &head {
            Some(head) => head.is_paused(),
            None => is_online && !self.works.is_unreadable(&key),
        };
        if let Some(head) = head.as_deref().filter(|_| is_withdrawn)
            && let Some(report) = head.declining_report()
        {
            return self.follow_waiting_copy(head, report).await;
        }
        if is_withdrawn {
            self.changed.notify();
            self.forget(name).await;
            self.copies.delete(name).await?;
            return Ok(Next::Event);
        }
        let synced = self.carry_out(name, head.clone()).await;
        if let (Err(error), Some(head)) = (&synced, &head) {
            self.report_error(head, error);
        }
        synced
    }

    /// Tells the hub why a desired state can't be carried out, for example because its copy can't be stored.
    fn report_error(&self, head: &HubWork, error: &ApiError) {
        let known = self.placements.lock().get(head.name()).cloned();
        let progress = known.filter(|it| it.loaded.matches_work(head)).or_else(|| {
            let loaded = LoadedDesiredState::of(&self.stored_desired_state(head)?, &self.rules)?;
            Some(PlacementSyncState::new(loaded))
        });
        if let Some(progress) = progress {
            let result = self.engine.result_of_error(&progress, error);
            self.reporter.enqueue_result(head.name(), result);
        }
    }

    /// Runs a sync for the desired state on `head`, or else for the last one.
    async fn carry_out(&self, name: &str, head: Option<Arc<HubWork>>) -> Result<Next, ApiError> {
        if let Some(head) = &head
            && self.load_desired_state(head).await? == Loading::LacksValues
        {
            return self
                .sync_loaded(name, None)
                .await
                .map(|_| Next::Backoff(None));
        }
        self.sync_loaded(name, head).await
    }

    /// Reports the result only if `head` has the loaded desired state.
    async fn sync_loaded(&self, name: &str, head: Option<Arc<HubWork>>) -> Result<Next, ApiError> {
        let Some(mut progress) = self.placements.lock().get(name).cloned() else {
            return Ok(Next::Event);
        };
        let head = head.filter(|head| progress.loaded.matches_work(head));
        // Only the hub can tell whether somebody has deleted the AppliedWork on purpose.
        let is_confirmed = head.is_some() && self.works.failure().is_none();
        let parent = &progress.loaded.desired_state.parent;
        progress.work = self.engine.applied_work_name(name, parent).await?;
        if !is_confirmed && !self.engine.member.has_work(&progress.work).await? {
            return Ok(Next::Backoff(Some(HUB_WAIT)));
        }
        let others = head.iter().flat_map(|head| self.sibling_work_names(head));
        let others: Vec<String> = others.collect();
        let sync = self.engine.sync(&mut progress, head.as_deref(), &others);
        let (result, next) = Box::pin(sync).await;
        self.replace_sync_state(name, Some(progress));
        if head.is_some() {
            self.reporter.enqueue_result(name, result);
        }
        Ok(next)
    }

    /// Keeps the availability in the report on a declined desired state up to date.
    async fn follow_waiting_copy(
        &self,
        head: &HubWork,
        mut report: AgentReport,
    ) -> Result<Next, ApiError> {
        let name = head.name();
        if self.placements.lock().contains_key(name) {
            self.forget(name).await;
        }
        self.copies.delete(name).await?;
        let stored = self.stored_desired_state(head);
        let Some(loaded) = stored.and_then(|it| LoadedDesiredState::of(&it, &self.rules)) else {
            return Ok(Next::Event);
        };
        let parent = &loaded.desired_state.parent;
        let work = self.engine.applied_work_name(name, parent).await?;
        self.waiting_copies
            .lock()
            .insert(name.to_owned(), work.clone());
        let ids = loaded.manifests.iter().map(|it| it.id.clone()).collect();
        let observed = self.engine.member.observe_copy(&work, ids).await?;
        if let Some(copy) = &mut report.findings.found {
            copy.is_available = observed.is_available == Some(true);
        }
        let result = AgentSyncResult {
            loaded,
            report,
            objects: SyncedObjects::default(),
            resources: BTreeMap::new(),
            not_before: None,
        };
        self.reporter.enqueue_result(name, result);
        Ok(Next::Event.sooner(observed.retry))
    }

    fn stored_desired_state(&self, head: &HubWork) -> Option<StoredDesiredState> {
        let key = |name: &str| ObjectKey::namespaced(&self.namespace, name);
        work::assemble_desired_state(head, |name| self.works.get(&key(name)))
    }

    /// The names of the placement's other Works.
    fn sibling_work_names(&self, head: &HubWork) -> impl Iterator<Item = String> {
        let placement = head.placement().to_string();
        let keys = self.works.keys_by_index(BY_PLACEMENT, &placement);
        let names = keys.into_iter().map(|key| key.name);
        names.filter(|name| name != head.name())
    }

    /// Takes a new desired state if all its Works have arrived. The copy is stored first, so that it is never older
    /// than the objects on the cluster.
    async fn load_desired_state(&self, head: &HubWork) -> Result<Loading, ApiError> {
        let name = head.name();
        let previous = self.placements.lock().get(name).cloned();
        if previous
            .as_ref()
            .is_some_and(|it| it.loaded.matches_work(head))
            && !self.copies.is_due(name)
        {
            return Ok(Loading::Done);
        }
        let Some(mut stored) = self.stored_desired_state(head) else {
            return Ok(Loading::Done);
        };
        let Some(loaded) = LoadedDesiredState::of(&stored, &self.rules) else {
            return Ok(Loading::Done);
        };
        let Some(loaded) = self.load_values(head, &mut stored, loaded).await else {
            return Ok(Loading::LacksValues);
        };
        match loaded.writes_objects() {
            true => self.copies.store(name, &stored).await?,
            false => self.copies.delete(name).await?,
        }
        let progress =
            PlacementSyncState::for_new_desired_state(previous, loaded, clock::monotonic());
        self.replace_sync_state(name, Some(progress));
        Ok(Loading::Done)
    }

    /// The desired state with the values of its Secrets. If one is missing, the hub gets a report instead.
    async fn load_values(
        &self,
        head: &HubWork,
        stored: &mut StoredDesiredState,
        loaded: Arc<LoadedDesiredState>,
    ) -> Option<Arc<LoadedDesiredState>> {
        if loaded.lacking.is_empty() {
            return Some(loaded);
        }
        let (loaded, cause) = match values::read(&self.secrets, head, &loaded).await {
            Ok(values) => {
                stored.values = values;
                (
                    LoadedDesiredState::of(stored, &self.rules)?,
                    "the hub writes them again".to_owned(),
                )
            }
            Err(ApiError::Rejected(why)) => (loaded, why),
            Err(error) => {
                tracing::warn!(%error, "can't read the values of a Work; will retry");
                return None;
            }
        };
        let Some(why) = values::missing_message(head, &loaded, &cause) else {
            return Some(loaded);
        };
        let mut result = self.engine.result_of_error(
            &PlacementSyncState::new(loaded),
            &ApiError::Rejected(why.clone()),
        );
        (result.report.state, result.report.lacks_values) = (State::Unsupported(why), true);
        self.reporter.enqueue_result(head.name(), result);
        None
    }

    /// Stops managing a placement, and leaves its objects unchanged.
    async fn forget(&self, name: &str) {
        let waiting = self.waiting_copies.lock().remove(name);
        let delivered = self.replace_sync_state(name, None).map(|it| it.work);
        if let Some(work) = delivered.or(waiting) {
            self.engine.member.forget(&work).await;
        }
        self.reporter.forget(name);
    }

    /// Sets or removes the state of a placement. Returns the previous one.
    fn replace_sync_state(
        &self,
        name: &str,
        progress: Option<PlacementSyncState>,
    ) -> Option<PlacementSyncState> {
        let mut placements = self.placements.lock();
        let previous = match progress {
            Some(progress) => placements.insert(name.to_owned(), progress),
            None => placements.remove(name),
        };
        self.count
            .set(i64::try_from(placements.len()).unwrap_or(i64::MAX));
        previous
    }
}

/// Wakes the placement of an AppliedWork. Only a name with a dot may differ from that of the placement's first Work.
fn on_object_change(queue: Queue<String>) -> Wake {
    Arc::new(move |work, delay| {
        let conflicts = work.contains('.').then(|| placements_of(work));
        let others = conflicts
            .into_iter()
            .flatten()
            .flat_map(work::first_work_names);
        for name in others.chain([work.to_owned()]) {
            match delay.is_zero() {
                true => queue.add(name),
                false => queue.add_after(name, delay),
            }
        }
    })
}

/// Wakes the placement of a Work, unless the change is the agent's own report.
fn on_work_change(queue: Queue<String>, reporter: Arc<Reporter>) -> OnChange<HubWork> {
    Arc::new(move |change| {
        if let (Some(old), Some(new)) = (&change.old, &change.new)
            && old.equals_ignoring_status(new)
            && (old.status == new.status || reporter.has_sent(new))
        {
            return;
        }
        if change.new.is_none() {
            reporter.forget(&change.key.name);
        }
        queue.add(change.key.name.clone());
        for work in [&change.old, &change.new].into_iter().flatten() {
            work::first_work_names(work.placement())
                .into_iter()
                .for_each(|name| queue.add(name));
        }
    })
}
