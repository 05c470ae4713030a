//! The long-running process: startup, leader election and workers.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use kube::Client;
use parking_lot::Mutex;
use prometheus::Registry;
use windlass_api::ObjectKey;
use windlass_api::names::HUB_NAMESPACE;
use windlass_api::registry::{keys, reasons};
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::lease::step::Timing;
use windlass_cluster::process::{Controllers, Identity, Process, ProcessError, Setup, Tasks};
use windlass_cluster::signals::shutdown_signal;
use windlass_cluster::worker::{self, Next};
use windlass_cluster::{ApiError, ConnectOptions, Events, Writer, clock, events};
use windlass_frontend::Failure;

use super::access::ProcessCredentials;
use super::hub::{AffectedSources, Caches, DiscoveryHub, OnChange};
use super::inventory::Inventory;
use super::origin::{self, SourceReader};
use super::outcome::{SourceOutcome, SourceState};
use super::report::{Metrics, Reporter};
use super::settings::{FIELD_MANAGER, Settings};
use super::settle::{Discoverer, JoinLocks, ObservedSource, SourceProgress, SourceReconcileResult};
use super::source::SourcePhase;
use crate::fleet;
use crate::join::unattended::UnattendedOptions;

/// A cluster that does not answer occupies a worker until its timeout, so there are many. An idle one costs nothing.
const WORKERS: usize = 128;
/// How long the first decisions wait for a namespace that does not answer.
const START_TIMEOUT: Duration = Duration::from_secs(5);

pub struct Options {
    /// The source cluster, unless it is the hub.
    pub source: Option<Files>,
    pub keys: ProcessCredentials,
    pub metrics: Option<SocketAddr>,
    pub election: Option<Timing>,
}

pub async fn run(
    settings: Settings,
    join: UnattendedOptions,
    options: Options,
) -> Result<(), Failure> {
    let shutdown = shutdown_signal()?;
    let identity = Identity {
        // This names the Lease. Processes for different inventories must not wait for each other.
        field_manager: format!("{FIELD_MANAGER}-{}", settings.id).leak(),
        reporter: keys::DISCOVER_REPORTER,
    };
    let setup = Setup::connect_to(identity, &join.hub, ConnectOptions::new("hub")).await?;
    let mut tasks = Tasks::default();
    let (client, events) = connect_source_cluster(&setup, options.source, &mut tasks).await?;
    let metrics = Metrics::new(&setup.registry)?;
    options.keys.providers.register_metrics(&setup.registry)?;
    let inventory = Inventory::new(settings.clone(), metrics.readable.clone());
    for namespace in &settings.namespaces {
        let watch = Arc::clone(&inventory).watch(client.clone(), namespace.clone());
        tasks.spawn("sources", watch);
    }
    let on_change = hub_change_handler(settings.clone(), Arc::clone(&inventory));
    let caches = Caches::start(&setup.client, &setup.caches, &settings.id, &on_change);
    let process = setup
        .start(options.metrics.as_slice(), HUB_NAMESPACE, options.election)
        .await?;

    let (writer, leads) = (process.writer.clone(), process.lead.leads());
    let synced = process.setup.caches.clone();
    let work = async {
        synced.wait_synced().await;
        leads.await;
        tracing::info!("this process leads");
        drop(tokio::time::timeout(START_TIMEOUT, inventory.wait_for_first_lists()).await);
        let uid = hub_uid(&writer).await;
        let controller = Controller {
            reporter: Reporter {
                kind: settings.kind,
                metrics,
                events,
            },
            discoverer: Discoverer {
                settings,
                origin: SourceReader::Server(client),
                keys: options.keys,
                hub: DiscoveryHub {
                    writer,
                    caches,
                    uid,
                },
                join,
                turns: JoinLocks::default(),
            },
            inventory: Arc::clone(&inventory),
            known: Mutex::default(),
        };
        join_all((0..WORKERS).map(|_| controller.run_worker())).await;
        std::future::pending().await
    };
    let lifecycle = QueueCloser(Arc::clone(&inventory));
    // The future of a join is not `Send`, so the workers run in this task.
    tokio::select! {
        biased;
        result = process.run(&lifecycle, shutdown) => Ok(result?),
        never = work => never,
    }
}

/// A client for the cluster that has the sources, and the sender of events to it.
async fn connect_source_cluster(
    setup: &Setup,
    files: Option<Files>,
    tasks: &mut Tasks,
) -> Result<(Client, Events), Failure> {
    let Some(files) = files else {
        return Ok((setup.client.clone(), setup.events.clone()));
    };
    let options = ConnectOptions::new("source");
    let client =
        windlass_cluster::connect(origin::read_kubeconfig(&files)?, &options, &setup.requests)
            .await?;
    let (writer, instance) = (
        Writer::new(client.clone(), FIELD_MANAGER),
        events::instance(FIELD_MANAGER),
    );
    // The process's registry already has counters of these names.
    let (events, sender) =
        Events::start(writer, keys::DISCOVER_REPORTER, &instance, &Registry::new())?;
    tasks.spawn("events", async move { drop(sender.await) });
    Ok((client, events))
}

fn hub_change_handler(settings: Settings, inventory: Arc<Inventory>) -> OnChange {
    Arc::new(move |affected: AffectedSources<'_>| match affected {
        AffectedSources::All => inventory.enqueue_all(),
        AffectedSources::Source(mark) => {
            if let Some(key) = settings.parse_source_ref(mark) {
                inventory.queue.add(key);
            }
        }
    })
}

async fn hub_uid(hub: &Writer) -> String {
    loop {
        match fleet::hub_uid(hub).await {
            Ok(uid) => return uid,
            Err(error) => tracing::warn!("{error}; will retry"),
        }
        clock::sleep(START_TIMEOUT).await;
    }
}

/// Closes the queue when the process ends.
struct QueueCloser(Arc<Inventory>);

impl Controllers for QueueCloser {
    type Error = ProcessError;

    async fn start(&self, _: &Process, _: &mut Tasks) -> Result<(), ProcessError> {
        std::future::pending().await
    }

    fn close(&self) {
        self.0.queue.shutdown();
    }
}

struct Controller {
    discoverer: Discoverer,
    inventory: Arc<Inventory>,
    reporter: Reporter,
    /// For each source that no worker has: what is known about it, and its last outcome.
    known: Mutex<HashMap<ObjectKey, (SourceProgress, SourceOutcome)>>,
}

impl Controller {
    async fn run_worker(&self) {
        let span = |key: &ObjectKey| tracing::info_span!("discover", source = %key);
        let queue = self.inventory.queue.clone();
        worker::work(queue, span, |_, _| {}, |key| self.reconcile(key)).await;
    }

    async fn reconcile(&self, key: ObjectKey) -> Result<Next, ApiError> {
        let Some(entry) = self.inventory.get(&key) else {
            return Ok(Next::Event);
        };
        let (memory, last) = self.known.lock().remove(&key).unzip();
        let (mut memory, mut settled) =
            (memory.unwrap_or_default(), SourceReconcileResult::default());
        let source = entry.source.as_ref();
        let subject = ObservedSource {
            key: &key,
            source,
            conflicting_source: entry.conflicting_source.as_ref(),
        };
        let result = self
            .discoverer
            .reconcile_source(subject, &mut memory, &mut settled)
            .await;
        memory.connected = None;

        if let Some(result) = settled.join {
            self.reporter.count_join(result);
        }
        // A join that fails as before has the same warnings.
        let is_news = settled.outcome != last;
        for warning in settled.warnings.into_iter().filter(|_| is_news) {
            self.reporter.send(
                source,
                &SourceState::Refused.to_outcome(reasons::JOIN_WARNING, warning),
            );
        }
        let outcome = match &result {
            Ok(()) => settled.outcome,
            // The hub also writes MemberClusters, so a conflict is no news.
            Err(ApiError::Conflict(_)) => settled.outcome.or_else(|| last.clone()),
            Err(error) => Some(SourceState::Failed.to_outcome(
                reasons::HUB_WRITE_FAILED,
                format!("updating the hub failed: {}", error.message()),
            )),
        };
        self.reporter
            .report_if_changed(source, last.as_ref(), outcome.as_ref());
        let next = Next::Event.sooner(memory.retry_delay());
        if let Some(outcome) = outcome {
            self.known.lock().insert(key.clone(), (memory, outcome));
        }
        result?;
        if source.is_some_and(|source| source.phase == SourcePhase::Deleting) {
            self.inventory.mark_deletion_handled(&key);
        }
        Ok(next)
    }
}
